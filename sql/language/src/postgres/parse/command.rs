//! The statements about a connection: transactions, settings, prepared statements, cursors, `COPY`.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

use super::{Ddl, Kind, Parser, TypeName, command};
use crate::syntax::dml::Name;
use crate::syntax::session::Level;
use crate::syntax::session::{Characteristics, TransactionKind};
use crate::syntax::{Ast, SchemaCommand, SessionCommand};
use proto::locking::TableMode;
use scalar::postgres::text::read_bool;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The statements of PostgreSQL that Meridian lacks.
const ABSENT: &str = "call cluster do import listen load merge notify reassign security";

/// A statement that only PostgreSQL's dialect has.
#[derive(Clone)]
#[expect(clippy::large_enum_variant, reason = "a statement boxes it")]
pub enum Command {
    /// An empty statement, or one without an effect here, such as `VACUUM`.
    Nothing,
    /// `SET` and `RESET`. No value means the default.
    Set {
        name: String,
        value: Option<String>,
        is_local: bool,
    },
    /// `SET SESSION CHARACTERISTICS`.
    SetDefaults(Characteristics),
    /// `None` means `SHOW ALL`.
    Show(Option<String>),
    /// No names mean `ALL`.
    SetConstraints {
        names: Vec<Name>,
        defers: bool,
    },
    ResetAll,
    DiscardAll,
    DiscardSequences,
    DiscardTemporary,
    Prepare {
        name: String,
        types: Vec<TypeName>,
        statement: String,
    },
    /// The arguments are the texts of expressions.
    Execute {
        name: String,
        arguments: Vec<String>,
    },
    /// `None` means all, here and in `Close`.
    Deallocate(Option<String>),
    Declare {
        name: String,
        holds: bool,
        is_binary: bool,
        query: String,
    },
    /// `FETCH` and `MOVE`. `None` means all rows.
    Fetch {
        name: String,
        count: Option<u64>,
        is_move: bool,
    },
    Close(Option<String>),
    Copy(Copy),
    Truncate {
        tables: Vec<Name>,
        cascades: bool,
        restarts: bool,
    },
    /// `LOCK TABLE`.
    Lock {
        tables: Vec<Name>,
        mode: TableMode,
        may_wait: bool,
    },
    /// `ALTER DATABASE … SET` and `RESET`. No database means the current one.
    SetForDatabase {
        database: Option<Name>,
        name: String,
        value: Option<String>,
    },
    CreateDatabase(String),
    Ddl(Ddl),
}

#[derive(Clone)]
pub enum Copy {
    From {
        table: Name,
        columns: Option<Vec<Name>>,
        options: CopyOptions,
    },
    /// A table is given as the text of a query too. `table` is set if no columns are named.
    To {
        query: String,
        table: Option<Name>,
        options: CopyOptions,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFormat {
    Text,
    Csv,
    Binary,
}

#[derive(Clone, Debug)]
pub struct CopyOptions {
    pub format: CopyFormat,
    pub delimiter: u8,
    pub null: String,
    pub has_header: bool,
    /// `HEADER MATCH`.
    pub checks_header: bool,
    pub quote: u8,
    pub escape: u8,
    /// Lists of columns. `*` stands for all.
    pub force_quote: Vec<String>,
    pub force_not_null: Vec<String>,
    pub force_null: Vec<String>,
}

impl Parser<'_> {
    pub(super) fn command(&mut self) -> Result<Ast> {
        self.refuse("prepare transaction").and(self.refuse_any(ABSENT))?;
        let word = self.next_word().to_owned();
        let unknown = self.unexpected();
        self.at += 1;
        let name_or_all =
            |parser: &mut Self| (!parser.eat("all")).then(|| parser.word()).transpose();
        let (tag, ast) = match &word[..] {
            "begin" | "start" | "commit" | "end" | "rollback" | "abort" | "savepoint"
            | "release" => {
                self.transaction(&word).map(|(tag, control)| (tag, Ast::Session(control)))?
            }
            "set" if self.eat("constraints") => {
                let names = if self.eat("all") { Vec::new() } else { self.list(Self::name)? };
                let defers = self.eat("deferred") || self.expect("immediate").map(|()| false)?;
                ("SET CONSTRAINTS", command(Command::SetConstraints { names, defers }))
            }
            "set" => ("SET", self.set()?),
            "reset" if self.eat("all") => ("RESET", command(Command::ResetAll)),
            "reset" if self.eat("role") || self.eat("session authorization") => {
                ("RESET", Ast::Session(SessionCommand::SetRole(None)))
            }
            "reset" => (
                "RESET",
                command(Command::Set { name: self.setting()?, value: None, is_local: false }),
            ),
            "show" => (
                "SHOW",
                command(Command::Show((!self.eat("all")).then(|| self.setting()).transpose()?)),
            ),
            "discard" if self.eat("all") => ("DISCARD ALL", command(Command::DiscardAll)),
            "discard" if self.eat("plans") => ("DISCARD PLANS", command(Command::Nothing)),
            "discard" if self.eat("sequences") => {
                ("DISCARD SEQUENCES", command(Command::DiscardSequences))
            }
            "discard" if self.eat_any("temp temporary") => {
                ("DISCARD TEMP", command(Command::DiscardTemporary))
            }
            "prepare" => ("PREPARE", command(self.prepare()?)),
            "execute" => {
                let (name, argument) =
                    (self.word()?, |parser: &mut Self| Ok(parser.with_text(Self::expr)?.1));
                let arguments = self
                    .is("(")
                    .then(|| self.enclosed(|parser| parser.list(argument)))
                    .transpose()?;
                (
                    "EXECUTE",
                    command(Command::Execute { name, arguments: arguments.unwrap_or_default() }),
                )
            }
            "deallocate" => match (self.eat("prepare"), name_or_all(self)?).1 {
                None => ("DEALLOCATE ALL", command(Command::Deallocate(None))),
                name => ("DEALLOCATE", command(Command::Deallocate(name))),
            },
            "declare" => ("DECLARE CURSOR", command(self.declare()?)),
            "fetch" => ("FETCH", command(self.fetch_rows(false)?)),
            "move" => ("MOVE", command(self.fetch_rows(true)?)),
            "close" => name_or_all(self).map(|name| {
                (
                    if name.is_some() { "CLOSE CURSOR" } else { "CLOSE CURSOR ALL" },
                    command(Command::Close(name)),
                )
            })?,
            "copy" => ("COPY", command(Command::Copy(self.copy()?))),
            "lock" => ("LOCK TABLE", command(self.lock_tables()?)),
            "truncate" => ("TRUNCATE TABLE", command(self.truncate()?)),
            "analyze" | "analyse" => {
                ("ANALYZE", (self.skip_rest(), Ast::Schema(SchemaCommand::Analyze)).1)
            }
            "reindex" => ("REINDEX", command(Command::Ddl(self.reindex()?))),
            "vacuum" => ("VACUUM", self.skip_rest()),
            "checkpoint" => ("CHECKPOINT", self.skip_rest()),
            "unlisten" => ("UNLISTEN", self.skip_rest()),
            _ => return Err(unknown),
        };
        self.facts.tag = tag;
        Ok(ast)
    }

    pub(super) fn skip_rest(&mut self) -> Ast {
        while self.token().kind != Kind::End && !self.is(";") {
            self.at += 1;
        }
        command(Command::Nothing)
    }

    fn transaction(&mut self, word: &str) -> Result<(&'static str, SessionCommand)> {
        self.refuse("prepared")?;
        let has_noun = self.eat_any("work transaction");
        let savepoint = |parser: &mut Self| (parser.eat("savepoint"), parser.column_name()).1;
        let found = match word {
            "begin" => ("BEGIN", SessionCommand::Begin(self.modes()?)),
            "start" if has_noun => ("START TRANSACTION", SessionCommand::Begin(self.modes()?)),
            "commit" | "end" => ("COMMIT", SessionCommand::Commit),
            "rollback" if self.eat("to") => {
                ("ROLLBACK", SessionCommand::RollbackTo(savepoint(self)?))
            }
            "rollback" | "abort" => ("ROLLBACK", SessionCommand::Rollback),
            "savepoint" => ("SAVEPOINT", SessionCommand::Savepoint(self.column_name()?)),
            "release" => ("RELEASE", SessionCommand::Release(savepoint(self)?)),
            _ => return Err(self.unexpected()),
        };
        self.eat("and no chain");
        self.facts.chains = matches!(found.1, SessionCommand::Commit | SessionCommand::Rollback)
            && self.eat("and chain");
        Ok(found)
    }

    fn modes(&mut self) -> Result<Characteristics> {
        let mut modes = Characteristics::default();
        loop {
            if self.eat("isolation level") {
                modes.level = Some(if self.eat("repeatable read") {
                    Level::RepeatableRead
                } else if self.eat("read committed") || self.eat("read uncommitted") {
                    Level::ReadCommitted
                } else {
                    self.expect("serializable").map(|()| Level::Serializable)?
                });
            } else if self.eat("read") {
                modes.kind = Some(if self.eat("only") {
                    TransactionKind::ReadOnly
                } else {
                    self.expect("write").map(|()| TransactionKind::ReadWrite)?
                });
            } else if !(self.eat("deferrable") || self.eat("not deferrable") || self.eat(",")) {
                return Ok(modes);
            }
        }
    }

    pub(super) fn setting(&mut self) -> Result<String> {
        let phrases = [
            ("time zone", "timezone"),
            ("transaction isolation level", "transaction_isolation"),
            ("session authorization", "session_authorization"),
        ];
        if let Some((_, name)) = phrases.iter().find(|(words, _)| self.eat(words)) {
            return Ok((*name).to_owned());
        }
        let mut name = self.label()?.value;
        while self.eat(".") {
            name = format!("{name}.{}", self.label()?.value);
        }
        Ok(name.to_ascii_lowercase())
    }

    fn set(&mut self) -> Result<Ast> {
        if self.eat("session characteristics as transaction") {
            return Ok(command(Command::SetDefaults(self.modes()?)));
        }
        if self.eat("session authorization default") {
            return Ok(Ast::Session(SessionCommand::SetRole(None)));
        }
        self.refuse("session authorization").and(self.refuse("transaction snapshot"))?;
        let is_local = !self.eat("session") && self.eat("local");
        if self.eat("transaction") {
            return Ok(Ast::Session(SessionCommand::SetTransaction(self.modes()?)));
        }
        if self.eat("role") {
            if is_local {
                return Err(self.refusal("SET LOCAL ROLE"));
            }
            self.eat_any("to =");
            let role = (!self.eat_any("none default")).then(|| self.plain_value()).transpose()?;
            return Ok(Ast::Session(SessionCommand::SetRole(
                role.map(|text| Name { text, position: None }),
            )));
        }
        let (name, value) = self.assignment_of_setting()?;
        Ok(command(Command::Set { name, value, is_local }))
    }

    /// `name = value`, or one of its short forms.
    pub(super) fn assignment_of_setting(&mut self) -> Result<(String, Option<String>)> {
        let short =
            [("time zone", "timezone"), ("names", "client_encoding"), ("schema", "search_path")]
                .into_iter()
                .find(|(words, _)| self.eat(words));
        let name = short.map_or_else(|| self.setting(), |(_, name)| Ok(name.to_owned()))?;
        if short.is_none() && !self.eat_any("to =") {
            return Err(self.unexpected());
        }
        if matches!(&name[..], "transaction_isolation" | "transaction_read_only") {
            return Err(self.refusal("this setting").with_hint("write SET TRANSACTION"));
        }
        let value = match &name[..] {
            _ if self.eat("default") || name == "timezone" && self.eat("local") => None,
            "timezone" if self.eat("interval") => {
                let text = self.string()?;
                let is_in_hours = !self.eat("hour to minute") && self.eat("hour");
                let hours =
                    text.split(':').next().and_then(|hours| hours.trim().parse::<i32>().ok());
                Some(
                    hours
                        .filter(|_| is_in_hours)
                        .map_or(format!("INTERVAL '{text}'"), |hours| hours.to_string()),
                )
            }
            "search_path" => Some(
                Vec::from_iter(
                    self.list(Self::plain_value)?
                        .iter()
                        .map(|name| scalar::postgres::strings::quote_ident(name)),
                )
                .join(", "),
            ),
            _ => Some(self.list(Self::plain_value)?.join(", ")),
        };
        Ok((name, value))
    }

    /// A word, a string or a number.
    pub(super) fn plain_value(&mut self) -> Result<String> {
        let sign = if self.is_any("+ -") { self.take().text } else { String::new() };
        if matches!(self.token().kind, Kind::Word | Kind::Quoted | Kind::String | Kind::Number) {
            Ok(sign + &self.take().text)
        } else {
            Err(self.unexpected())
        }
    }

    /// `(name value, name = value, name)`.
    pub(super) fn options(&mut self) -> Result<Vec<(String, Option<String>)>> {
        self.enclosed(|parser| {
            parser.list(|parser| {
                let (name, _) = (parser.setting()?, parser.eat("="));
                Ok((name, (!parser.is_any(", )")).then(|| parser.plain_value()).transpose()?))
            })
        })
    }

    fn prepare(&mut self) -> Result<Command> {
        let name = self.word()?;
        let types = self
            .is("(")
            .then(|| self.enclosed(|parser| parser.list(Self::type_name)))
            .transpose()?;
        let (_, statement) =
            self.expect("as").and_then(|()| self.with_text(Self::query_or_change))?;
        self.facts = super::Facts::default();
        Ok(Command::Prepare { name, types: types.unwrap_or_default(), statement })
    }

    fn declare(&mut self) -> Result<Command> {
        let (name, is_binary) = (self.word()?, self.eat("binary"));
        while self.eat_any("insensitive asensitive") || self.eat("no scroll") {}
        self.refuse("scroll").and_then(|()| self.expect("cursor"))?;
        let holds = !self.eat("without hold") && self.eat("with hold");
        let (_, query) = self.expect("for").and_then(|()| self.with_text(Self::query))?;
        Ok(Command::Declare { name, holds, is_binary, query })
    }

    fn fetch_rows(&mut self, is_move: bool) -> Result<Command> {
        self.refuse_any("prior first last absolute relative backward -")?;
        self.eat_any("next forward");
        let count = match self.token().kind {
            Kind::Number => Some(
                Some(self.integer()? as u64)
                    .filter(|count| *count > 0)
                    .ok_or_else(|| self.refusal("a count of 0"))?,
            ),
            _ => (!self.eat("all")).then_some(1),
        };
        self.eat_any("from in");
        Ok(Command::Fetch { name: self.word()?, count, is_move })
    }

    fn truncate(&mut self) -> Result<Command> {
        self.eat("table");
        let tables = self.list(|parser| (parser.eat("only"), parser.name()).1)?;
        self.eat("continue identity");
        Ok(Command::Truncate {
            tables,
            restarts: self.eat("restart identity"),
            cascades: self.cascades(),
        })
    }

    fn lock_tables(&mut self) -> Result<Command> {
        self.eat("table");
        let tables = self.list(|parser| (parser.eat("only"), parser.name()).1)?;
        let modes = [
            ("in access share mode", TableMode::AccessShare),
            ("in row share mode", TableMode::RowShare),
            ("in row exclusive mode", TableMode::RowExclusive),
            ("in share update exclusive mode", TableMode::ShareUpdateExclusive),
            ("in share mode", TableMode::Share),
            ("in share row exclusive mode", TableMode::ShareRowExclusive),
            ("in exclusive mode", TableMode::Exclusive),
            ("in access exclusive mode", TableMode::AccessExclusive),
        ];
        let mode = modes
            .into_iter()
            .find(|(words, _)| self.eat(words))
            .map_or(TableMode::AccessExclusive, |(_, mode)| mode);
        Ok(Command::Lock { tables, mode, may_wait: !self.eat("nowait") })
    }

    pub(super) fn cascades(&mut self) -> bool {
        !self.eat("restrict") && self.eat("cascade")
    }

    fn copy(&mut self) -> Result<Copy> {
        if self.is("(") {
            let (_, query) = self.enclosed(|parser| parser.with_text(Self::query_or_change))?;
            return Ok(Copy::To {
                table: None,
                query,
                options: self.expect("to").and_then(|()| self.copy_options())?,
            });
        }
        let (table, written) = self.with_text(Self::name)?;
        let columns = self
            .is("(")
            .then(|| {
                self.enclosed(|parser| parser.with_text(|parser| parser.list(Self::column_name)))
            })
            .transpose()?;
        if self.eat("from") {
            return Ok(Copy::From {
                table,
                columns: columns.map(|(names, _)| names),
                options: self.copy_options()?,
            });
        }
        let query =
            format!("SELECT {} FROM {written}", columns.as_ref().map_or("*", |(_, text)| text));
        Ok(Copy::To {
            table: columns.is_none().then_some(table),
            query,
            options: self.expect("to").and_then(|()| self.copy_options())?,
        })
    }

    /// Reads the options in parentheses, or their older form without them.
    fn copy_options(&mut self) -> Result<CopyOptions> {
        if !self.eat_any("stdin stdout") {
            return Err(self
                .refusal("COPY with a file or a program")
                .with_hint("use \\copy in psql"));
        }
        self.eat("with");
        let mut given = Vec::new();
        let is_enclosed = self.eat("(");
        while self.token().kind == Kind::Word && !self.is("where") {
            let phrase = ["force quote", "force not null", "force null"]
                .into_iter()
                .find(|words| self.eat(words));
            let name = phrase.map_or_else(|| self.take().text, |words| words.replace(' ', "_"));
            self.eat("as");
            let values = match &name[..] {
                _ if self.eat("*") => vec!["*".to_owned()],
                _ if self.is("(") => self.words()?,
                _ if phrase.is_some() => self.list(Self::word)?,
                _ if self.token().kind == Kind::String || is_enclosed && !self.is_any(", )") => {
                    vec![self.plain_value()?]
                }
                _ => Vec::new(),
            };
            given.push(if matches!(&name[..], "csv" | "binary") {
                ("format".to_owned(), vec![name])
            } else {
                (name, values)
            });
            self.eat(",");
        }
        is_enclosed.then(|| self.expect(")")).transpose()?;
        self.refuse("where").and_then(|()| copy_options(&given))
    }
}

fn copy_options(given: &[(String, Vec<String>)]) -> Result<CopyOptions> {
    const KNOWN: &str = "format delimiter null header quote escape force_quote force_not_null force_null freeze encoding";
    let invalid = |why: &str| SqlState::InvalidParameterValue.error(format!("COPY {why}"));
    for (index, (name, _)) in given.iter().enumerate() {
        if !super::is_among(KNOWN, name)
            || given[..index].iter().any(|(earlier, _)| earlier == name)
        {
            return Err(Error::syntax(format!("option \"{name}\" is unknown or redundant")));
        }
    }
    let list = |name: &str| {
        given.iter().find(|(known, _)| known == name).map(|(_, values)| values.clone())
    };
    let value =
        |name: &str| list(name).map(|values| values.first().cloned().unwrap_or("on".into()));
    let byte = |name: &str, default: u8| match value(name).as_deref().map(str::as_bytes) {
        None => Ok(default),
        Some(&[byte]) if !matches!(byte, b'\n' | b'\r') => Ok(byte),
        Some(_) => {
            Err(Error::unsupported(format!("COPY {name} must be a single one-byte character")))
        }
    };
    let format = match value("format").as_deref() {
        None | Some("text") => CopyFormat::Text,
        Some("csv") => CopyFormat::Csv,
        Some("binary") => CopyFormat::Binary,
        Some(_) => return Err(invalid("format is not recognized")),
    };
    let is_csv = format == CopyFormat::Csv;
    let has_any = |names: &str| given.iter().any(|(name, _)| super::is_among(names, name));
    if format == CopyFormat::Binary && has_any("delimiter null") {
        return Err(Error::syntax("cannot specify DELIMITER or NULL in BINARY mode"));
    }
    if !is_csv && has_any("quote escape force_quote force_not_null force_null") {
        return Err(Error::unsupported("this option of COPY is available only in CSV mode"));
    }
    if value("encoding").is_some_and(|name| !name.replace('-', "").eq_ignore_ascii_case("utf8")) {
        return Err(Error::unsupported("encodings other than UTF8 are not supported"));
    }
    let (delimiter, quote) =
        (byte("delimiter", if is_csv { b',' } else { b'\t' })?, byte("quote", b'"')?);
    let null = value("null").unwrap_or(if is_csv { "" } else { "\\N" }.into());
    let is_special = if is_csv {
        delimiter == quote
    } else {
        matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9')
    };
    if is_special || null.as_bytes().contains(&delimiter) {
        return Err(invalid("cannot have this delimiter"));
    }
    let header = value("header").unwrap_or("off".into());
    let checks_header = header == "match";
    Ok(CopyOptions {
        format,
        delimiter,
        null,
        has_header: checks_header
            || read_bool(&header)
                .ok_or_else(|| Error::syntax("header requires a Boolean value or \"match\""))?,
        checks_header,
        quote,
        escape: byte("escape", quote)?,
        force_quote: list("force_quote").unwrap_or_default(),
        force_not_null: list("force_not_null").unwrap_or_default(),
        force_null: list("force_null").unwrap_or_default(),
    })
}
