//! Enums, comments, materialized views, and the changes that all objects share.

use super::ddl::ObjectClass;
use super::{Command, Ddl, LabelChange, Parser, command};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use tables::Result;
use tables::change::edit::Part;

impl Parser<'_> {
    /// Any object gets another name, owner or schema as a table does. `own` parses other changes.
    pub(super) fn alter_object(
        &mut self,
        class: Option<ObjectClass>,
        own: impl FnOnce(&mut Self, Name, bool) -> Result<Ddl>,
    ) -> Result<Ddl> {
        let (if_exists, name) = (self.eat("if exists"), self.name()?);
        if !["rename to", "owner to", "set schema"].iter().any(|words| self.is(words)) {
            return own(self, name, if_exists);
        }
        Ok(Ddl::AlterTable { name, class, if_exists, alterations: self.alteration()? })
    }

    pub(super) fn create_type(&mut self) -> Result<Ddl> {
        let name = self.name()?;
        if !self.eat("as enum") {
            return Err(self.refusal("a type other than an enum"));
        }
        let labels = if self.eat("( )") {
            Vec::new()
        } else {
            self.enclosed(|parser| parser.list(Self::string))?
        };
        Ok(Ddl::CreateType { name, labels })
    }

    pub(super) fn alter_type(&mut self, name: Name, _: bool) -> Result<Ddl> {
        if self.eat("rename value") {
            return Ok(Ddl::AlterType(
                name,
                LabelChange::Rename(
                    self.string()?,
                    self.expect("to").and_then(|()| self.string())?,
                ),
            ));
        }
        if !self.eat("add value") {
            return Err(self.refusal("this form of ALTER TYPE"));
        }
        let (if_not_exists, label, follows) =
            (self.eat("if not exists"), self.string()?, self.is("after"));
        let beside = self
            .eat_any("before after")
            .then(|| self.string())
            .transpose()?
            .map(|other| (other, follows));
        Ok(Ddl::AlterType(name, LabelChange::Add { label, if_not_exists, beside }))
    }

    /// `table.column`, perhaps with a schema.
    pub(super) fn column_of_table(&mut self) -> Result<(String, String)> {
        let (first, second) = (self.word()?, self.expect(".").and_then(|()| self.label())?.value);
        Ok(match self.clause(".", Self::label)? {
            Some(third) => (format!("{first}.{second}"), third.value),
            None => (first, second),
        })
    }

    pub(super) fn comment(&mut self) -> Result<Ast> {
        use ObjectClass as C;
        self.expect("comment on")?;
        self.facts.tag = "COMMENT";
        let classes = [
            ("table", C::Table),
            ("materialized view", C::MaterializedView),
            ("view", C::View),
            ("index", C::Index),
            ("sequence", C::Sequence),
            ("schema", C::Schema),
            ("type", C::Type),
        ];
        let (class, name, part) = match classes.into_iter().find(|(words, _)| self.eat(words)) {
            Some((_, class)) => (class, self.name()?.text, Part::Table),
            None if self.eat("column") => self
                .column_of_table()
                .map(|(table, column)| (C::Table, table, Part::Column(column)))?,
            None if self.eat("constraint") => {
                let part = Part::Constraint(self.word()?);
                (C::Table, self.expect("on").and_then(|()| self.name())?.text, part)
            }
            // Like `CREATE EXTENSION`, this stores nothing.
            None if self.is("extension") => return Ok(self.skip_rest()),
            None => {
                return Err(
                    self.refusal(&format!("COMMENT ON {}", self.next_word().to_uppercase()))
                );
            }
        };
        self.expect("is")?;
        let text =
            (!self.eat("null")).then(|| self.string()).transpose()?.filter(|text| !text.is_empty());
        Ok(command(Command::Ddl(Ddl::Comment { class, name, part, text })))
    }

    pub(super) fn create_materialized(&mut self) -> Result<Ddl> {
        let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
        let columns = self.is("(").then(|| self.words()).transpose()?.unwrap_or_default();
        self.storage_parameters().and_then(|()| self.expect("as"))?;
        let (query, mut text) = self.with_text(Self::query)?;
        if !columns.is_empty() {
            let names =
                Vec::from_iter(columns.iter().map(|name| tables::postgres::quote_ident(name)));
            text = format!("SELECT * FROM ({text}) AS query ({})", names.join(", "));
        }
        Ok(Ddl::CreateTableAs {
            name,
            if_not_exists,
            columns,
            query,
            has_data: self.has_data(),
            materialized: Some(text),
        })
    }

    pub(super) fn has_data(&mut self) -> bool {
        self.eat("with data") || !self.eat("with no data")
    }

    /// Queries without locks continue during every refresh, so `CONCURRENTLY` adds nothing.
    pub(super) fn refresh(&mut self) -> Result<Ast> {
        self.expect("refresh materialized view")?;
        self.eat("concurrently");
        self.facts.tag = "REFRESH MATERIALIZED VIEW";
        Ok(command(Command::Ddl(Ddl::Refresh { name: self.name()?, has_data: self.has_data() })))
    }
}
