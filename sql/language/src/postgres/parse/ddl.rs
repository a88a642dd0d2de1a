//! `CREATE`, `ALTER` and `DROP`. The names are as written, because only a session knows its
//! `search_path`.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

use super::{Command, Kind, Parser, command};
use crate::syntax::dml::Name;
use crate::syntax::{Ast, DatabaseCommand};
use sqlparser::ast::Query;
use tables::Result;
use tables::catalog::{Restrict, Sequence};
use tables::change::{
    AlterIndex, CreateIndex, CreateTable, GrantOrRevoke, NewForeignKey, NewUnique, Skip,
    TableChange,
};
use tables::internal::{NewOptions, Watched};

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
        name: Name,
        if_exists: bool,
        alterations: Vec<Alteration>,
    },
    AlterIndex(AlterIndex),
    AlterSequence {
        name: Name,
        if_exists: bool,
        start: Option<u64>,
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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectClass {
    Table,
    Index,
    View,
    Sequence,
    Schema,
    Stream,
}

/// A clause of `ALTER TABLE`.
#[derive(Clone)]
#[expect(clippy::large_enum_variant, reason = "most clauses have the large variant")]
pub enum Alteration {
    Change(TableChange),
    AddPrimaryKey(NewUnique),
    AddForeignKey(NewForeignKey, Restrict),
    /// `ADD COLUMN IF NOT EXISTS`, with the constraints of that column.
    UnlessColumn(String, Vec<Alteration>),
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
        self.eat("unlogged");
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
            ("create", "table") => ("CREATE TABLE", self.create_table()?),
            ("create", "index") => ("CREATE INDEX", self.create_index(is_unique)?),
            ("create", "view") => ("CREATE VIEW", self.create_view(or_replace, is_recursive)?),
            ("create", "sequence") => {
                let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
                let (sequence, ascends) = self.sequence_options()?;
                ("CREATE SEQUENCE", Ddl::CreateSequence { name, if_not_exists, sequence, ascends })
            }
            ("create", "schema") => (
                "CREATE SCHEMA",
                Ddl::CreateSchema { if_not_exists: self.eat("if not exists"), name: self.word()? },
            ),
            ("alter", "table") => ("ALTER TABLE", self.alter_table()?),
            ("alter", "database") => return self.alter_database(),
            ("alter", "index") => ("ALTER INDEX", self.alter_index()?),
            ("alter", "sequence") => ("ALTER SEQUENCE", self.alter_sequence()?),
            ("create", "change") if self.eat("stream") => {
                ("CREATE CHANGE STREAM", self.create_stream()?)
            }
            ("alter", "change") if self.eat("stream") => {
                ("ALTER CHANGE STREAM", self.alter_stream()?)
            }
            ("drop", "change") if self.eat("stream") => {
                ("DROP CHANGE STREAM", self.drop(ObjectClass::Stream)?)
            }
            ("drop", "table") => ("DROP TABLE", self.drop(ObjectClass::Table)?),
            ("drop", "index") => ("DROP INDEX", self.drop(ObjectClass::Index)?),
            ("drop", "view") => ("DROP VIEW", self.drop(ObjectClass::View)?),
            ("drop", "sequence") => ("DROP SEQUENCE", self.drop(ObjectClass::Sequence)?),
            ("drop", "schema") => ("DROP SCHEMA", self.drop(ObjectClass::Schema)?),
            _ => return Err(feature),
        };
        self.facts.tag = tag;
        Ok(command(Command::Ddl(ddl)))
    }

    /// The options must ask for what every database has.
    fn create_database(&mut self) -> Result<Ast> {
        let name = self.word()?;
        self.eat("with");
        while self.token().kind == Kind::Word {
            let (option, _) = (self.take().text, self.eat("="));
            let value = self.token().text.to_ascii_lowercase().replace('-', "");
            if option != "owner"
                && !super::is_among("template0 template1 utf8 unicode c posix default", &value)
            {
                return Err(self.refusal(&format!("this {} of a database", option.to_uppercase())));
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

    /// The functions for random UUIDs exist without their extensions.
    fn create_extension(&mut self) -> Result<Ast> {
        self.eat("if not exists");
        if !matches!(&self.token().text[..], "uuid-ossp" | "pgcrypto") {
            return Err(self.refusal(&format!("the extension {}", self.token().text)));
        }
        self.facts.tag = "CREATE EXTENSION";
        Ok(self.skip_rest())
    }

    fn drop(&mut self, class: ObjectClass) -> Result<Ddl> {
        self.eat("concurrently");
        Ok(Ddl::Drop {
            class,
            if_exists: self.eat("if exists"),
            names: self.list(Self::name)?,
            cascades: self.cascades(),
        })
    }

    fn create_index(&mut self, unique: bool) -> Result<Ddl> {
        self.eat("concurrently");
        let if_not_exists = self.eat("if not exists");
        let name = if self.is("on") { String::new() } else { self.word()? };
        self.expect("on")?;
        self.eat("only");
        let table = self.name()?.text;
        if !self.eat("using btree") && self.is("using") {
            return Err(self.refusal("an index other than btree"));
        }
        let columns = self.enclosed(|parser| parser.list(Self::index_column))?;
        let storing = self.clause("include", Self::words)?.unwrap_or_default();
        self.eat("nulls distinct");
        self.refuse("nulls not distinct")?;
        self.storage_parameters()?;
        let interleave_in = self.clause("interleave in", Self::name)?.map(|name| name.text);
        let mut not_null = Vec::new();
        while self.eat(if not_null.is_empty() { "where" } else { "and" }) {
            let is_enclosed = self.eat("(");
            not_null.push(
                self.word()
                    .ok()
                    .filter(|_| self.eat("is not null"))
                    .ok_or_else(|| self.refusal("a partial index with this condition"))?,
            );
            is_enclosed.then(|| self.expect(")")).transpose()?;
        }
        // NULLs are distinct, so a unique index has no entries for them (G11).
        Ok(Ddl::CreateIndex(CreateIndex {
            name,
            if_not_exists,
            table,
            columns,
            storing,
            unique,
            null_filtered: unique,
            not_null,
            interleave_in,
            ..CreateIndex::default()
        }))
    }

    fn alter_index(&mut self) -> Result<Ddl> {
        let (name, is_added) = (self.name()?.text, self.is("add"));
        if !self.eat("add include column") && !self.eat("drop include column") {
            return Err(self.refusal("this form of ALTER INDEX"));
        }
        Ok(Ddl::AlterIndex(AlterIndex { name, column: self.word()?, is_added }))
    }

    fn alter_sequence(&mut self) -> Result<Ddl> {
        let (if_exists, name) = (self.eat("if exists"), self.name()?);
        let (mut start, mut skip) = (None, None);
        loop {
            if self.eat("restart with") || self.eat("restart counter with") {
                start = Some(self.start()?);
            } else if self.eat("skip range") {
                skip = Some(Skip::Range(self.integer()?, self.integer()?));
            } else if self.eat("no skip range") {
                skip = Some(Skip::Nothing);
            } else if self.token().kind == Kind::Word || (start, skip) == (None, None) {
                return Err(self.refusal("this form of ALTER SEQUENCE"));
            } else {
                return Ok(Ddl::AlterSequence { name, if_exists, start, skip });
            }
        }
    }

    /// The first value of a counter.
    pub(super) fn start(&mut self) -> Result<u64> {
        let start = u64::try_from(self.integer()?).ok().filter(|start| *start > 0);
        start.ok_or_else(|| self.refusal("a start below 1"))
    }

    fn index_column(&mut self) -> Result<(String, bool)> {
        if self.is("(") || self.word_at(1) == "(" {
            return Err(self.refusal("an index on an expression"));
        }
        let name = self.word()?;
        self.collation()?;
        // With the collation C, all operator classes of a type have one order.
        self.at += usize::from(self.next_word().ends_with("_ops"));
        let is_descending = !self.eat("asc") && self.eat("desc");
        self.eat(if is_descending { "nulls first" } else { "nulls last" });
        if self.is("nulls") {
            Err(self.refusal("this order of NULL in an index"))
        } else {
            Ok((name, is_descending))
        }
    }

    pub(super) fn collation(&mut self) -> Result<()> {
        match self.clause("collate", Self::path)?.and_then(|mut path| path.pop()) {
            Some(name) if !matches!(&name.value[..], "C" | "POSIX" | "default") => {
                Err(self.refusal("a collation other than C"))
            }
            _ => Ok(()),
        }
    }

    /// They have no effect.
    pub(super) fn storage_parameters(&mut self) -> Result<()> {
        (self.is("with (") && self.eat("with")).then(|| self.options()).transpose().map(drop)
    }

    fn create_view(&mut self, or_replace: bool, is_recursive: bool) -> Result<Ddl> {
        let name = self.name()?;
        let (_, columns) =
            self.with_text(|parser| parser.is("(").then(|| parser.words()).transpose())?;
        self.refuse("with")?;
        let is_definer = self.eat("sql security definer") || !self.eat("sql security invoker");
        let (_, mut query) = self.expect("as").and_then(|()| self.with_text(Self::query))?;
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

    /// Also returns whether the sequence counts 1, 2, 3.
    pub(super) fn sequence_options(&mut self) -> Result<(Sequence, bool)> {
        let (mut sequence, mut ascends) = (Sequence { start: 1, ..Sequence::default() }, true);
        let without_effect = [
            "no minvalue",
            "no maxvalue",
            "no cycle",
            "increment by 1",
            "increment 1",
            "minvalue 1",
            "as bigint",
            "owned by none",
        ];
        while self.token().kind == Kind::Word {
            let is_one = |parser: &Self, distance: usize| parser.ahead(distance).text == "1";
            if let Some(words) = without_effect.iter().find(|words| {
                words.strip_suffix(" 1").map_or(self.is(words), |before| {
                    self.is(before) && is_one(self, before.split(' ').count())
                })
            }) {
                self.at += words.split(' ').count();
            } else if self.eat("start") {
                self.eat("counter");
                self.eat("with");
                sequence.start = self.start()?;
            } else if self.eat("as integer") {
                if self.widened.is_none() {
                    sequence.skip = sequence.skip.or(Some((1 << 31, i64::MAX)));
                }
            } else if self.eat("cache") {
                self.integer()?;
            } else if self.eat("bit_reversed_positive") {
                ascends = false;
            } else if self.eat("skip range") {
                sequence.skip = Some((self.integer()?, self.integer()?));
            } else {
                return Err(self
                    .refusal(&format!("this {} of a sequence", self.next_word().to_uppercase())));
            }
        }
        // Nearly all bit-reversed numbers need 64 bits.
        if !ascends && sequence.skip == Some((1 << 31, i64::MAX)) {
            return Err(self.refusal("a bit-reversed sequence AS integer"));
        }
        Ok((sequence, ascends))
    }
}
