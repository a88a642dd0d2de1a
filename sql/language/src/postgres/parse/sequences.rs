//! The options of sequences and identity columns (G39).

use super::lexer::Kind;
use super::{Ddl, Parser};
use crate::syntax::dml::Name;
use tables::Result;
use tables::catalog::Sequence;
use tables::change::Skip;
use tables::change::edit::SequenceOption as O;
use tables::postgres::{BaseType, SqlState};

impl Parser<'_> {
    fn positive(&mut self, otherwise: &str) -> Result<u64> {
        u64::try_from(self.integer()?)
            .ok()
            .filter(|number| *number > 0)
            .ok_or_else(|| self.refusal(otherwise))
    }

    /// Parses one option. Returns `None` for one without an effect.
    pub(super) fn sequence_option(&mut self) -> Result<Option<O>> {
        let low = "a start below 1";
        Ok(Some(match () {
            _ if self.eat("no cycle") => return Ok(None),
            _ if self.eat("cache") => {
                return (self.integer()? > 0).then_some(None).ok_or_else(|| {
                    SqlState::InvalidParameterValue.error("CACHE must be greater than zero")
                });
            }
            _ if self.eat("no minvalue") => O::Min(None),
            _ if self.eat("no maxvalue") => O::Max(None),
            _ if self.eat("minvalue") => O::Min(Some(self.integer()?)),
            _ if self.eat("maxvalue") => O::Max(Some(self.integer()?)),
            _ if self.eat("increment") => {
                self.eat("by");
                if self.token().text == "0" {
                    return Err(SqlState::InvalidParameterValue.error("INCREMENT must not be zero"));
                }
                O::Increment(self.positive("a sequence that descends")?)
            }
            _ if self.eat("start") => {
                while self.eat_any("counter with") {}
                O::Start(self.positive(low)?)
            }
            _ if self.eat("restart") => {
                while self.eat_any("counter with") {}
                O::Restart(
                    (self.token().kind == Kind::Number || self.is("-"))
                        .then(|| self.positive(low))
                        .transpose()?,
                )
            }
            _ if self.eat("as") => match self.base_type(false)?.base {
                base @ (BaseType::Int2 | BaseType::Int4 | BaseType::Int8) => O::As(base),
                _ => {
                    return Err(SqlState::InvalidParameterValue
                        .error("sequence type must be smallint, integer, or bigint"));
                }
            },
            _ if self.eat("owned by none") => O::OwnedBy(None),
            _ if self.eat("owned by") => O::OwnedBy(Some(self.column_of_table()?)),
            _ if self.eat("sequence name") => {
                O::Name(self.path()?.pop().map(|name| name.value).unwrap_or_default())
            }
            _ => {
                return Err(self
                    .refusal(&format!("this {} of a sequence", self.next_word().to_uppercase())));
            }
        }))
    }

    /// Also returns whether the sequence may ascend, and the options that differ from the defaults.
    /// `START` without `COUNTER` is among them, because it asks for a sequence that ascends.
    pub(super) fn new_sequence(&mut self) -> Result<(Sequence, bool, Vec<O>)> {
        let (mut sequence, mut ascends, mut options) = (Sequence::default(), true, Vec::new());
        while self.token().kind == Kind::Word {
            if self.eat("bit_reversed_positive") {
                ascends = false;
            } else if self.eat("skip range") {
                sequence.skip = Some((self.integer()?, self.integer()?));
            } else {
                let is_counter = self.is("start counter");
                match self.sequence_option()? {
                    Some(O::Start(start)) => {
                        sequence.start = start;
                        options.extend((!is_counter).then_some(O::Start(start)));
                    }
                    Some(
                        O::Min(None | Some(1))
                        | O::Max(None | Some(i64::MAX))
                        | O::Increment(1)
                        | O::As(BaseType::Int8)
                        | O::OwnedBy(None),
                    ) => {}
                    option => options.extend(option),
                }
            }
        }
        if sequence.start == 0 {
            let min = options
                .iter()
                .find_map(|option| if let O::Min(min) = option { *min } else { None });
            sequence.start = u64::try_from(min.unwrap_or(1))
                .ok()
                .filter(|start| *start > 0)
                .ok_or_else(|| self.refusal("a start below 1"))?;
        }
        Ok((sequence, ascends, options))
    }

    pub(super) fn alter_sequence(&mut self, name: Name, if_exists: bool) -> Result<Ddl> {
        let (mut options, mut skip) = (Vec::new(), None);
        loop {
            if self.eat("skip range") {
                skip = Some(Skip::Range(self.integer()?, self.integer()?));
            } else if self.eat("no skip range") {
                skip = Some(Skip::Nothing);
            } else {
                options.extend(self.sequence_option()?);
            }
            if self.token().kind != Kind::Word {
                return Ok(Ddl::AlterSequence { name, if_exists, options, skip });
            }
        }
    }
}
