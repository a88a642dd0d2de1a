//! What Cloud Spanner adds to this dialect: change streams, options of a database, and hints (G36).

use super::{Command, command};
use super::{Ddl, Kind, Parser};
use crate::googlesql::parse::hints::Hints;
use crate::googlesql::parse::placement::{Setting, alter_database};
use crate::googlesql::parse::position;
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use tables::internal::{NewOptions, Watched};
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

    fn stream_options(&mut self) -> Result<NewOptions> {
        let option = |parser: &mut Self| {
            let name = parser.word()?;
            parser.expect("=").and_then(|()| parser.option_value()).map(|value| (name, value))
        };
        self.enclosed(|parser| parser.list(option))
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
