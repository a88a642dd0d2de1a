//! `CREATE`, `ALTER` and `DROP`. The names are as written, because only a session knows its
//! `search_path`.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

use super::{Command, Kind, Parser, command};
use crate::syntax::dml::Name;
use crate::syntax::{Ast, DatabaseCommand, no_effect, stored};
use scalar::postgres::text::read_bool;
use sqlparser::ast::Query;
use tables::Result;
use tables::catalog::{Dialect, OnDelete, Sequence};
use tables::change::edit::{Part, SequenceOption, TableEdit};
use tables::change::{
    AlterIndex, Change, CreateIndex, CreateTable, GrantOrRevoke, NewUnique, Skip, TableChange,
};
use tables::change::{Clauses, ColumnDefinition, Expression};
use tables::change::{IndexKind, NewOptions, Watched};
use tables::postgres::SqlState;

/// The functions for random UUIDs, and pgvector's type, exist without their extensions.
const EXTENSIONS: [&str; 3] = ["pgcrypto", "uuid-ossp", "vector"];

/// Unlike `security_invoker`, that clause gives way to an enclosing view with all rights.
const INVOKER_HINT: &str = "For the rights of its reader, write CREATE OR REPLACE VIEW name SQL SECURITY INVOKER AS query.";

/// A change of the schema.
#[derive(Clone)]
pub enum Ddl {
    CreateTable(CreateTable),
    CreateTableAs {
        name: Name,
        if_not_exists: bool,
        columns: Vec<String>,
        query: Box<Query>,
        has_data: bool,
        /// The text of the query, for `CREATE MATERIALIZED VIEW`.
        materialized: Option<String>,
    },
    /// A creation with the word `TEMP` or the clause `ON COMMIT`. Its name has the temporary schema.
    Temporary(Box<Ddl>, tables::catalog::OnCommit),
    Refresh {
        name: Name,
        has_data: bool,
    },
    CreateType {
        name: Name,
        labels: Vec<String>,
    },
    AlterType(Name, LabelChange),
    Comment {
        class: ObjectClass,
        name: String,
        part: Part,
        text: Option<String>,
    },
    CreateIndex(CreateIndex),

    CreateView {
        name: Name,
        or_replace: bool,
        is_definer: bool,
        query: String,
    },
    CreateSequence {
        name: Name,
        if_not_exists: bool,
        sequence: Sequence,
        ascends: bool,
        options: Vec<SequenceOption>,
    },
    CreateSchema {
        name: String,
        if_not_exists: bool,
    },
    Drop {
        class: ObjectClass,
        names: Vec<Name>,
        if_exists: bool,
        cascades: bool,
    },
    AlterTable {
        /// The kind of relation that the statement asks for. `ALTER TABLE` and `ALTER INDEX` take any.
        class: Option<ObjectClass>,
        name: Name,
        if_exists: bool,
        alterations: Vec<Alteration>,
    },
    AlterIndex(AlterIndex),
    AlterSequence {
        name: Name,
        if_exists: bool,
        options: Vec<SequenceOption>,
        skip: Option<Skip>,
    },
    CreateStream {
        name: Name,
        if_not_exists: bool,
        watched: Watched,
        options: NewOptions,
    },
    AlterStream {
        name: Name,
        watched: Option<Watched>,
        options: NewOptions,
    },
    Grant(GrantOrRevoke),
    /// A statement that only Cloud Spanner has, as the change that GoogleSQL makes of it.
    Spanner(Change),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectClass {
    Table,
    Index,
    View,
    Sequence,
    Schema,
    Stream,
    Type,
    MaterializedView,
}

#[derive(Clone)]
pub enum LabelChange {
    /// `beside` is another label, and whether the new one follows it.
    Add {
        label: String,
        if_not_exists: bool,
        beside: Option<(String, bool)>,
    },
    Rename(String, String),
}

/// A clause of `ALTER TABLE`.
#[derive(Clone)]

pub enum Alteration {
    Change(TableChange),
    AddPrimaryKey(NewUnique),
    /// A foreign key or a check, with its further clauses.
    AddConstraint(TableChange, Clauses),
    /// `ALTER COLUMN … TYPE`, with the text after `USING`.
    Retype(ColumnDefinition, Option<String>),
    /// The same through the Cloud Spanner API, where `text` and `bytea` keep their bytes.
    Recode(ColumnDefinition),
    /// `RENAME WITH SYNONYM TO`: the old name becomes a synonym.
    RenameWithSynonym(String),
    /// Options of the table, or of a column.
    SetOptions(Option<String>, NewOptions),
    /// `SET INTERLEAVE IN`: the parent table and its `ON DELETE` action, or `None` without `PARENT`.
    SetInterleave(String, Option<OnDelete>),
    /// A column, and a default that computes with this sequence.
    SetNumberedDefault(String, Expression, String),
    /// `DROP IDENTITY` or `DROP EXPRESSION`, with `IF EXISTS`.
    IfExists(TableEdit),
    /// `ADD COLUMN IF NOT EXISTS`, with the constraints of that column.
    UnlessColumn(String, Vec<Alteration>),
    /// `OWNER TO`, with the name of the new owner.
    Owner(String),
    /// A clause without an effect, whose column must exist.
    Mention(String),
    DropConstraint {
        name: String,
        if_exists: bool,
        cascades: bool,
    },
    DropColumn {
        name: String,
        if_exists: bool,
        cascades: bool,
    },
}

impl Parser<'_> {
    pub(super) fn ddl(&mut self) -> Result<Ast> {
        let verb = self.take().text;
        let or_replace = self.eat("or replace");
        if verb == "create" {
            let is_unlogged = self.eat("unlogged");
            self.note_foreign(is_unlogged, "UNLOGGED", "leave it out");
            self.eat_any("global local");
        }
        let is_temporary = self.eat_any("temp temporary");
        if is_temporary && !(verb == "create" && self.is_any("table view recursive sequence")) {
            return Err(self.unexpected());
        }
        let is_unique = self.eat("unique");
        let is_recursive = self.eat("recursive");
        let feature = self.refusal(&format!("{verb} {}", self.next_word()).to_uppercase());
        let is_misplaced =
            |is_given: bool, class: &str| is_given && !(verb == "create" && self.is(class));
        if self.is_any("table index view sequence schema database")
            && (is_misplaced(or_replace || is_recursive, "view")
                || is_misplaced(is_unique, "index"))
        {
            return Err(self.unexpected());
        }
        let (tag, ddl) = match (&verb[..], &self.take().text[..]) {
            ("create", "database") => return self.create_database(),
            ("drop", "database") => return self.drop_database(),
            ("create", "extension") => return self.create_extension(),
            ("create", "table") => ("CREATE TABLE", self.create_table(is_temporary)?),
            ("create", "materialized") if self.eat("view") => {
                ("CREATE MATERIALIZED VIEW", self.create_materialized()?)
            }
            ("alter", "materialized") if self.eat("view") => {
                ("ALTER MATERIALIZED VIEW", self.alter_table(Some(ObjectClass::MaterializedView))?)
            }
            ("drop", "materialized") if self.eat("view") => {
                ("DROP MATERIALIZED VIEW", self.drop(ObjectClass::MaterializedView)?)
            }
            (_, "property") if self.is("graph") => return Err(self.refusal(super::GRAPHS)),
            ("create", "type") => ("CREATE TYPE", self.create_type()?),
            ("alter", "type") => {
                ("ALTER TYPE", self.alter_object(Some(ObjectClass::Type), Self::alter_type)?)
            }
            ("drop", "type") => ("DROP TYPE", self.drop(ObjectClass::Type)?),
            ("alter", "view") => {
                let other = |parser: &mut Self, _, _| {
                    if parser.is("set (") && parser.eat("set") {
                        parser.skip_parameters()?;
                    }
                    Err(feature)
                };
                ("ALTER VIEW", self.alter_object(Some(ObjectClass::View), other)?)
            }
            ("alter", "schema") if self.word_at(1) == "owner" => {
                self.facts.tag = "ALTER SCHEMA";
                return Ok(self.skip_rest());
            }
            // No such object can exist.
            ("drop", class @ ("function" | "procedure" | "trigger")) if self.eat("if exists") => {
                self.facts.tag = match class {
                    "function" => "DROP FUNCTION",
                    "procedure" => "DROP PROCEDURE",
                    _ => "DROP TRIGGER",
                };
                return Ok(self.skip_rest());
            }
            ("drop", "extension") if self.eat("if exists") => {
                let names = self.list(Self::word)?;
                if self.cascades() && names.iter().any(|name| EXTENSIONS.contains(&&name[..])) {
                    return Err(self.refusal("DROP EXTENSION with CASCADE"));
                }
                self.facts.tag = "DROP EXTENSION";
                return Ok(command(Command::Nothing));
            }
            ("create", "index") => ("CREATE INDEX", self.create_index(is_unique)?),
            ("create", "view") => ("CREATE VIEW", self.create_view(or_replace, is_recursive)?),
            ("create", "sequence") => {
                let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
                let (sequence, ascends, options) = self.new_sequence()?;
                (
                    "CREATE SEQUENCE",
                    Ddl::CreateSequence { name, if_not_exists, sequence, ascends, options },
                )
            }
            ("create", "schema") => (
                "CREATE SCHEMA",
                Ddl::CreateSchema {
                    if_not_exists: self.eat("if not exists"),
                    name: self.schema_name()?,
                },
            ),
            ("alter", "table") => ("ALTER TABLE", self.alter_table(None)?),
            ("alter", "database") => return self.alter_database(),
            ("alter", "index") => ("ALTER INDEX", self.alter_object(None, Self::alter_index)?),
            ("alter", "sequence") => (
                "ALTER SEQUENCE",
                self.alter_object(Some(ObjectClass::Sequence), Self::alter_sequence)?,
            ),
            ("create", "change") if self.eat("stream") => {
                ("CREATE CHANGE STREAM", self.create_stream()?)
            }
            ("alter", "change") if self.eat("stream") => {
                ("ALTER CHANGE STREAM", self.alter_stream()?)
            }
            ("drop", "change") if self.eat("stream") => {
                ("DROP CHANGE STREAM", self.drop(ObjectClass::Stream)?)
            }
            ("create", "search") if self.eat("index") => {
                ("CREATE SEARCH INDEX", self.create_search_index()?)
            }
            ("alter", "search") if self.eat("index") => {
                ("ALTER SEARCH INDEX", self.alter_object(None, Self::alter_index)?)
            }
            ("drop", "search") if self.eat("index") => {
                let (if_exists, name) = (self.eat("if exists"), self.name()?.text);
                let kind = Some(IndexKind::Search);
                ("DROP SEARCH INDEX", Ddl::Spanner(Change::DropIndex { name, if_exists, kind }))
            }
            (verb, "locality") if self.eat("group") => self.locality_group(verb)?,
            ("drop", "table") => ("DROP TABLE", self.drop(ObjectClass::Table)?),
            ("drop", "index") => ("DROP INDEX", self.drop(ObjectClass::Index)?),
            ("drop", "view") => ("DROP VIEW", self.drop(ObjectClass::View)?),
            ("drop", "sequence") => ("DROP SEQUENCE", self.drop(ObjectClass::Sequence)?),
            ("drop", "schema") => ("DROP SCHEMA", self.drop(ObjectClass::Schema)?),
            _ => return Err(feature),
        };
        self.facts.tag = tag;
        let ddl = match ddl {
            Ddl::CreateView { .. } | Ddl::CreateSequence { .. } if is_temporary => {
                super::tables::temporary(ddl, Default::default())?
            }
            ddl => ddl,
        };
        Ok(command(Command::Ddl(ddl)))
    }

    /// Objects have no owners, so `AUTHORIZATION` has no effect.
    fn schema_name(&mut self) -> Result<String> {
        self.eat("authorization");
        let name = self.word()?;
        self.clause("authorization", Self::label)?;
        self.refuse_any("create grant").map(|()| name)
    }

    /// The options must ask for what a database can have.
    fn create_database(&mut self) -> Result<Ast> {
        let name = self.word()?;
        self.eat("with");
        while self.token().kind == Kind::Word {
            let (option, _) = (self.take().text, self.eat("="));
            let value = self.token().text.to_ascii_lowercase().replace('-', "");
            if option != "owner"
                && !super::is_among(
                    "template0 template1 utf8 unicode c c.utf8 libc posix default",
                    &value,
                )
            {
                return Err(self.refusal(&format!("this {} of a database", option.to_uppercase())));
            }
            if matches!(&option[..], "locale" | "lc_ctype") {
                self.facts.has_ascii_letters = matches!(&value[..], "c" | "posix");
            }
            self.at += 1;
        }
        self.facts.tag = "CREATE DATABASE";
        Ok(command(Command::CreateDatabase(name)))
    }

    fn drop_database(&mut self) -> Result<Ast> {
        let (if_exists, name) = (self.eat("if exists"), self.column_name()?);
        self.eat("with");
        self.facts.is_forced = self.eat("( force )");
        self.facts.tag = "DROP DATABASE";
        Ok(Ast::Database(DatabaseCommand::Drop { name, if_exists }))
    }

    fn create_extension(&mut self) -> Result<Ast> {
        self.eat("if not exists");
        if !EXTENSIONS.contains(&&self.token().text[..]) {
            return Err(self.refusal(&format!("the extension {}", self.token().text)));
        }
        self.facts.tag = "CREATE EXTENSION";
        Ok(self.skip_rest())
    }

    fn drop(&mut self, class: ObjectClass) -> Result<Ddl> {
        self.facts.is_concurrent = self.eat("concurrently");
        Ok(Ddl::Drop {
            class,
            if_exists: self.eat("if exists"),
            names: self.list(Self::name)?,
            cascades: self.cascades(),
        })
    }

    /// Returns whether a clause names the collation C.
    pub(super) fn collation(&mut self) -> Result<bool> {
        match self.clause("collate", Self::path)?.and_then(|mut path| path.pop()) {
            Some(name) if !matches!(&name.value[..], "C" | "POSIX" | "default") => {
                Err(self.refusal("a collation other than C"))
            }
            name => Ok(name.is_some_and(|name| name.value != "default")),
        }
    }

    /// `WITH (…)` after a table, an index or a constraint.
    pub(super) fn storage_parameters(&mut self) -> Result<()> {
        self.note_foreign(self.is("with ("), "storage parameters", "leave them out");
        if self.is("with (") && self.eat("with") { self.skip_parameters() } else { Ok(()) }
    }

    /// Skips a list of storage parameters, and refuses each one that could have an effect.
    pub(super) fn skip_parameters(&mut self) -> Result<()> {
        for (name, value) in self.options()? {
            let is_off = value.as_deref().and_then(read_bool) == Some(false);
            let own = name.strip_prefix("toast.").unwrap_or(&name);
            if no_effect::lists(no_effect::STORAGE_PARAMETERS, own) || name == "oids" && is_off {
                continue;
            }
            return Err(match &name[..] {
                "security_invoker" => {
                    self.refusal("the option security_invoker").with_hint(INVOKER_HINT)
                }
                "check_option" | "oids" | "security_barrier" => {
                    self.refusal(&format!("the option {name}"))
                }
                _ => SqlState::InvalidParameterValue
                    .error(format!("unrecognized parameter \"{name}\"")),
            });
        }
        Ok(())
    }

    fn create_view(&mut self, or_replace: bool, is_recursive: bool) -> Result<Ddl> {
        let name = self.name()?;
        let (_, columns) =
            self.with_text(|parser| parser.is("(").then(|| parser.words()).transpose())?;
        self.refuse("with").map_err(|error| error.with_hint(INVOKER_HINT))?;
        let hint = "write SQL SECURITY INVOKER before AS";
        self.note_foreign(!self.is("sql security"), "a view without SQL SECURITY", hint);
        self.note_foreign(is_recursive || !columns.is_empty(), "this form of a view", "write AS");
        let is_definer = self.eat("sql security definer") || !self.eat("sql security invoker");
        let (mut tree, mut query) = self.expect("as").and_then(|()| self.with_text(Self::query))?;
        stored::refuse_dropped(&mut tree, Dialect::Postgres)?;
        self.refuse("with")?;

        let own = scalar::postgres::strings::quote_ident(
            name.text.rsplit('.').next().unwrap_or_default(),
        );
        if is_recursive {
            query = format!("WITH RECURSIVE {own} {columns} AS ({query}) SELECT * FROM {own}");
        } else if !columns.is_empty() {
            query = format!("SELECT * FROM ({query}) AS {own} {columns}");
        }
        Ok(Ddl::CreateView { name, or_replace, is_definer, query })
    }
}
