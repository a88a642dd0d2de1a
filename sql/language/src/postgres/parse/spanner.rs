//! What Cloud Spanner adds to this dialect: change streams, search and vector indexes, locality
//! groups, options of a database, and hints (G36).

use super::{Command, command};
use super::{Ddl, Kind, Parser};
use crate::googlesql::parse::hints::Hints;
use crate::googlesql::parse::options::{OF_SEARCH_INDEX, OF_VECTOR_INDEX};
use crate::googlesql::parse::placement::{Setting, alter_database};
use crate::googlesql::parse::position;
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use tables::catalog::ElementKind;
use tables::change::CreateIndex;
use tables::change::{Change, Element, NewOptions, NewSearchIndex, Watched};
use tables::{Error, Result};

impl Parser<'_> {
    pub(super) fn create_stream(&mut self) -> Result<Ddl> {
        let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
        let watched = self.clause("for", Self::watched)?.unwrap_or(Watched::Tables(Vec::new()));
        let options = self.clause("with", Self::stream_options)?.unwrap_or_default();
        Ok(Ddl::CreateStream { name, if_not_exists, watched, options })
    }

    pub(super) fn alter_stream(&mut self) -> Result<Ddl> {
        let name = self.name()?;
        let (watched, options) = match () {
            _ if self.eat("set for") => (Some(self.watched()?), Vec::new()),
            _ if self.eat("drop for all") => (Some(Watched::Tables(Vec::new())), Vec::new()),
            _ if self.eat("reset") => {
                (None, self.words()?.into_iter().map(|name| (name, None)).collect())
            }
            _ => (None, self.expect("set").and_then(|()| self.stream_options())?),
        };
        Ok(Ddl::AlterStream { name, watched, options })
    }

    fn watched(&mut self) -> Result<Watched> {
        let table = |parser: &mut Self| {
            let name = parser.name()?.text;
            if parser.eat("( )") {
                return Ok((name, Some(Vec::new())));
            }
            Ok((name, parser.is("(").then(|| parser.words()).transpose()?))
        };
        if self.eat("all") { Ok(Watched::All) } else { self.list(table).map(Watched::Tables) }
    }

    pub(super) fn stream_options(&mut self) -> Result<NewOptions> {
        let option = |parser: &mut Self| {
            let name = parser.word()?;
            parser.expect("=").and_then(|()| parser.option_value()).map(|value| (name, value))
        };
        self.enclosed(|parser| parser.list(option))
    }

    /// `WITH (name = value, …)`, if that comes next.
    pub(super) fn options_among(&mut self, known: &str) -> Result<NewOptions> {
        let options = self.clause("with", Self::stream_options)?.unwrap_or_default();
        match options.iter().find(|(name, _)| known.split(", ").all(|own| own != name)) {
            Some((other, _)) => Err(self.refusal(&format!("the option {other}"))),
            None => Ok(options),
        }
    }

    /// `LOCALITY GROUP g` and `COLUMNAR POLICY p`, as far as they come next.
    pub(super) fn tuning(&mut self) -> Result<NewOptions> {
        let mut options = Vec::new();
        for clause in ["locality group", "columnar policy"] {
            let value =
                |parser: &mut Self| (!parser.eat("null")).then(|| parser.plain_value()).transpose();
            options
                .extend(self.clause(clause, value)?.map(|value| (clause.replace(' ', "_"), value)));
        }
        Ok(options)
    }

    /// Consumes `SET` if one of the clauses of [`tuning`](Self::tuning) follows it.
    pub(super) fn sets_tuning(&mut self) -> bool {
        (self.is("set locality group") || self.is("set columnar policy")) && self.eat("set")
    }

    pub(super) fn locality_group(&mut self, verb: &str) -> Result<(&'static str, Ddl)> {
        let if_exists = verb == "drop" && self.eat("if exists");
        let (name, mut options) = (self.plain_value()?, Vec::new());
        while verb != "drop" && self.is_any("storage ssd_to_hdd_spill_timespan") {
            options.push((self.take().text, self.option_value()?));
            self.eat(",");
        }
        let (tag, change) = match verb {
            "create" => ("CREATE LOCALITY GROUP", Change::CreateLocalityGroup(name, options)),
            "alter" => {
                ("ALTER LOCALITY GROUP", Change::SetOptions(Element::LocalityGroup(name), options))
            }
            _ => {
                let what = ElementKind::LocalityGroup;
                ("DROP LOCALITY GROUP", Change::DropObject { what, name, if_exists })
            }
        };
        Ok((tag, Ddl::Spanner(change)))
    }

    pub(super) fn create_search_index(&mut self) -> Result<Ddl> {
        let (if_not_exists, name) = (self.eat("if not exists"), self.word()?);
        let table = self.expect("on").and_then(|()| self.name())?.text;
        let columns = self.words()?.into_iter().map(|name| (name, false)).collect();
        let mut index = CreateIndex { name, if_not_exists, table, columns, ..Default::default() };
        index.storing = self.clause("include", Self::words)?.unwrap_or_default();
        let partition = self.clause("partition by", |parser| parser.list(Self::word))?;
        let key =
            |parser: &mut Self| Ok((parser.word()?, !parser.eat("asc") && parser.eat("desc")));
        let order = self.clause("order by", |parser| parser.list(key))?;
        index.interleave_in = self.clause("interleave in", Self::name)?.map(|name| name.text);
        index.not_null = self.columns_with_values()?;
        let (partition, order) = (partition.unwrap_or_default(), order.unwrap_or_default());
        let options = self.options_among(OF_SEARCH_INDEX)?;
        let new = NewSearchIndex { index, partition, order, options };
        Ok(Ddl::Spanner(Change::CreateSearchIndex(new)))
    }

    /// Parses what follows `USING scann`.
    pub(super) fn create_vector_index(&mut self, mut index: CreateIndex) -> Result<Ddl> {
        if index.unique || index.name.is_empty() {
            return Err(self.refusal("a vector index that is unique or has no name"));
        }
        index.columns = self.words()?.into_iter().map(|name| (name, false)).collect();
        index.storing = self.clause("include", Self::words)?.unwrap_or_default();
        let options = [self.options_among(OF_VECTOR_INDEX)?, self.tuning()?].concat();
        index.not_null = self.columns_with_values()?;
        Ok(Ddl::Spanner(Change::CreateVectorIndex(index, options)))
    }

    /// The columns of `WHERE a IS NOT NULL AND …`, if that comes next.
    fn columns_with_values(&mut self) -> Result<Vec<String>> {
        let Some(condition) = self.clause("where", Self::expr)? else { return Ok(Vec::new()) };
        super::indexes::not_null(&condition)
            .ok_or_else(|| self.refusal("a condition other than IS NOT NULL for this index"))
    }

    /// `None` removes an option.
    fn option_value(&mut self) -> Result<Option<String>> {
        (!self.eat_any("null default")).then(|| self.plain_value()).transpose()
    }

    /// `name SET setting = value` and `name RESET setting`. A dump leaves the name out.
    pub(super) fn alter_database(&mut self) -> Result<Ast> {
        let is_unnamed = self.is("set") && !matches!(self.word_at(1), "set" | "reset");
        let database = (!is_unnamed).then(|| self.column_name()).transpose()?;
        let refusal = self.refusal("this form of ALTER DATABASE");
        self.facts.tag = "ALTER DATABASE";
        if self.eat("owner to") {
            return self.label().map(|_| command(Command::Nothing));
        }
        let is_set = self.is("set");
        if !self.eat_any("set reset") {
            return Err(refusal);
        }
        if !self.token().text.starts_with("spanner") {
            self.refuse("all")?;
            let (name, value) =
                if is_set { self.assignment_of_setting()? } else { (self.setting()?, None) };
            return Ok(command(Command::SetForDatabase { database, name, value }));
        }
        let position = position(self.token().span);
        let text = self.setting()?.strip_prefix("spanner.").ok_or(refusal)?.to_owned();
        if is_set && !self.eat_any("to =") {
            return Err(self.unexpected());
        }
        let value = is_set.then(|| self.option_value()).transpose()?.flatten();
        alter_database(database, vec![Setting { name: Name { text, position }, value, position }])
    }

    /// The hints in a comment `/*@ … */` before the next token.
    pub(super) fn hints(&self) -> Result<Hints> {
        let Some(bytes) = self.token().hints.clone() else { return Ok(Hints::default()) };
        Hints::of_text(&self.text[bytes]).map_err(|error| {
            self.here(Error::unsupported(format!(
                "this hint is not supported: {}",
                error.message()
            )))
        })
    }

    /// Applies the hints after `JOIN` to the table that comes next.
    pub(super) fn hint_join(&mut self) -> Result<()> {
        let is_word = |token: &&super::Token| matches!(token.kind, Kind::Word | Kind::Quoted);
        let start = self.tokens[self.at.min(self.tokens.len())..].iter().find(is_word);
        let (start, hints) = (start.and_then(|token| position(token.span)), self.hints()?);
        self.facts.hints.add_join(start, &hints);
        Ok(())
    }
}
