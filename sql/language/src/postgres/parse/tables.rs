//! `CREATE TABLE`: columns and constraints.

use super::expr::Power;
use super::{Ddl, Parser, TypeName};
use crate::syntax::dml::Name;
use crate::syntax::walk;
use sqlparser::ast::{self, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Value};
use std::ops::ControlFlow;
use tables::catalog::clauses::{Action, Conduct, Deferral};
use tables::catalog::{Numbering, OnDelete, Sequence};
use tables::catalog::{OnCommit, TEMPORARY};
use tables::change::edit::SequenceOption;
use tables::change::{
    ColumnDefinition, CreateTable, Expression, Like, NewCheck, NewForeignKey, NewOptions, NewUnique,
};
use tables::postgres::{BaseType, Modifier, SqlState};
use tables::{Error, Result, Type};

const SERIALS: [(&str, BaseType); 3] = [
    ("smallserial serial2", BaseType::Int2),
    ("serial serial4", BaseType::Int4),
    ("bigserial serial8", BaseType::Int8),
];

pub(super) enum Constraint {
    PrimaryKey(NewUnique),
    Unique(NewUnique),
    Check(NewCheck),
    ForeignKey(NewForeignKey, Conduct),
    /// The locality group of a column, which stands among its constraints.
    Options(String, NewOptions),
}

impl TypeName {
    /// Declares a column of this type.
    ///
    /// # Errors
    /// No column can have the type.
    pub fn column(self, name: &str) -> Result<ColumnDefinition> {
        use BaseType as B;
        let stored = match (self.declared.base, self.declared.modifier) {
            (
                B::Trigger
                | B::RegProcedure
                | B::Void
                | B::Int2Vector
                | B::OidVector
                | B::RegClass
                | B::RegNamespace
                | B::RegProc
                | B::RegType,
                _,
            ) => None,
            (B::Enum, None) if self.own.is_none() => None,
            (_, Some(Modifier::Length(length))) => Some(Type::String(
                Some(length).filter(|length| *length <= tables::change::STRING_CHARS_MAX),
            )),
            (base, _) => Some(base.facts().stored),
        };
        let stored = stored.and_then(|stored| {
            if self.is_array { stored.as_element().map(Type::Array) } else { Some(stored) }
        });
        let stored = stored.ok_or_else(|| {
            let brackets = if self.is_array && self.declared.is_vector() { "[]" } else { "" };
            Error::unsupported(format!(
                "a column of type {}{brackets} is not supported",
                self.declared
            ))
        })?;
        Ok(ColumnDefinition {
            declared: Some(self.declared),
            proto: self.own,
            ..ColumnDefinition::new(name, stored, false)
        })
    }
}

/// The name of the sequence, if an expression is `nextval('name')`.
pub fn sequence_of(expr: &Expr) -> Option<String> {
    fn bare(expr: &Expr) -> &Expr {
        if let Expr::Nested(inner) | Expr::Cast { expr: inner, .. } = expr {
            bare(inner)
        } else {
            expr
        }
    }
    if let Expr::Function(ast::Function { name, args: FunctionArguments::List(list), .. }) = expr
        && name.0.last()?.as_ident()?.value == "nextval"
        && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(argument))] = &list.args[..]
        && let Expr::Value(literal) = bare(argument)
        && let Value::SingleQuotedString(text) = &literal.value
    {
        return Some(scalar::postgres::session::name_parts(text).join("."));
    }
    None
}

/// The name of the schema that has none in the catalog.
pub const PUBLIC: &str = "public";
/// The name of a new table, view or sequence that is declared as temporary.
pub(crate) fn temporary_name(written: &str) -> Result<String> {
    match written.split_once('.') {
        None => Ok(format!("{TEMPORARY}.{written}")),
        Some((TEMPORARY, _)) => Ok(written.to_owned()),
        Some(_) => Err(SqlState::InvalidTableDefinition
            .error("cannot create temporary relation in non-temporary schema")),
    }
}

/// The name that a statement gives to its new table, view or sequence.
fn created_name(creation: &mut Ddl) -> Option<&mut String> {
    match creation {
        Ddl::CreateTable(table) => Some(&mut table.name),
        Ddl::CreateTableAs { name, .. }
        | Ddl::CreateView { name, .. }
        | Ddl::CreateSequence { name, .. } => Some(&mut name.text),
        _ => None,
    }
}

/// Makes a new table, view or sequence temporary.
pub(super) fn temporary(mut creation: Ddl, on_commit: OnCommit) -> Result<Ddl> {
    if let Some(name) = created_name(&mut creation) {
        *name = temporary_name(name)?;
    }
    Ok(Ddl::Temporary(creation.into(), on_commit))
}

impl Parser<'_> {
    pub(super) fn create_table(&mut self, is_temporary: bool) -> Result<Ddl> {
        let (mut ddl, on_commit) = self.table_and_end()?;
        let schema = created_name(&mut ddl).and_then(|name| Some(name.split_once('.')?.0));
        if is_temporary || schema == Some(TEMPORARY) && on_commit.is_some() {
            return temporary(ddl, on_commit.unwrap_or_default());
        }
        if on_commit.is_some() {
            return Err(SqlState::InvalidTableDefinition
                .error("ON COMMIT can only be used on temporary tables"));
        }
        Ok(ddl)
    }

    fn on_commit(&mut self) -> Option<OnCommit> {
        let clauses = [
            ("on commit preserve rows", OnCommit::PreserveRows),
            ("on commit delete rows", OnCommit::DeleteRows),
            ("on commit drop", OnCommit::Drop),
        ];
        clauses.into_iter().find(|(words, _)| self.eat(words)).map(|(_, clause)| clause)
    }

    fn table_and_end(&mut self) -> Result<(Ddl, Option<OnCommit>)> {
        let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
        if !self.is("(")
            || !matches!(self.word_at(1), ")" | "like") && matches!(self.word_at(2), "," | ")")
        {
            return self.create_table_as(name, if_not_exists);
        }
        let mut table = CreateTable { name: name.text, if_not_exists, ..CreateTable::default() };
        let mut constraints = Vec::new();
        self.enclosed(|parser| {
            if parser.is(")") {
                return Ok(Vec::new());
            }
            parser.list(|parser| {
                if parser.eat("like") {
                    table.clauses.likes.push(parser.like(table.columns.len())?);
                    return Ok(());
                }
                if parser.is("synonym (") && parser.eat("synonym") {
                    table.synonyms.extend(parser.words()?);
                    return Ok(());
                }
                match parser.constraint(None)? {
                    // A new table has no rows, so its constraints are valid.
                    Some(constraint) => {
                        constraints.push(constraint);
                        parser.eat("not valid");
                    }
                    None => table.columns.push(parser.column(&mut constraints)?),
                }
                Ok(())
            })
        })?;
        constraints.into_iter().try_for_each(|constraint| add(&mut table, constraint))?;
        self.refuse_any("inherits partition tablespace using")?;
        self.storage_parameters()?;
        self.eat("without oids");
        let options = self.tuning()?;
        table.clauses.options.extend((!options.is_empty()).then_some((None, options)));
        if self.eat("interleave in") {
            table.clauses.is_loose = !self.eat("parent");
            table.interleave = Some((
                self.name()?.text,
                self.clause("on delete", Self::action)?.unwrap_or(OnDelete::NoAction),
            ));
        }
        if table.clauses.is_loose && matches!(table.interleave, Some((_, OnDelete::Cascade))) {
            return Err(self.refusal("ON DELETE CASCADE without PARENT"));
        }
        table.deletion = self.clause("ttl", Self::time_to_live)?;
        Ok((Ddl::CreateTable(table), self.on_commit()))
    }

    fn like(&mut self, position: usize) -> Result<Like> {
        self.note_foreign(true, "LIKE", "list the columns");
        let mut like = Like { position, source: self.name()?.text, ..Like::default() };
        while self.is_any("including excluding") {
            let includes = self.take().text == "including";
            match ["defaults", "constraints", "generated"].iter().position(|part| self.eat(part)) {
                Some(part) => like.includes[part] = includes,
                None if includes && self.is_any("all comments identity indexes") => {
                    return Err(self
                        .refusal(&format!("LIKE … INCLUDING {}", self.word_at(0).to_uppercase())));
                }
                None if self.eat("all") => like.includes = [false; 3],
                None if self
                    .eat_any("comments identity indexes compression statistics storage") => {}
                None => return Err(self.unexpected()),
            }
        }
        Ok(like)
    }

    fn create_table_as(
        &mut self,
        name: Name,
        if_not_exists: bool,
    ) -> Result<(Ddl, Option<OnCommit>)> {
        let columns = self.is("(").then(|| self.words()).transpose()?.unwrap_or_default();
        let on_commit = self.on_commit();
        self.refuse_any("of partition")
            .and_then(|()| self.storage_parameters())
            .and_then(|()| self.expect("as"))
            .and_then(|()| self.refuse("execute"))?;
        let query = self.query()?;
        Ok((
            Ddl::CreateTableAs {
                name,
                if_not_exists,
                columns,
                query,
                has_data: self.has_data(),
                materialized: None,
            },
            on_commit,
        ))
    }

    /// `INTERVAL '3 days' ON column`.
    pub(super) fn time_to_live(&mut self) -> Result<(String, u32)> {
        use scalar::postgres::time::{DAY, SECOND, intervals};
        let span =
            self.expect("interval").and_then(|()| intervals::read(&self.string()?, SECOND))?;
        let days = u32::try_from(span.length() / 1_000 / i128::from(DAY))
            .ok()
            .filter(|_| span.micros() % DAY == 0);
        let days = days.ok_or_else(|| {
            SqlState::InvalidParameterValue.error("TTL needs a whole number of days")
        })?;
        Ok((self.expect("on").and_then(|()| self.word())?, days))
    }

    fn column_type(&mut self, name: &str) -> Result<ColumnDefinition> {
        if self.eat("spanner . commit_timestamp") {
            let column =
                TypeName { own: None, declared: BaseType::Timestamptz.into(), is_array: false }
                    .column(name)?;
            return Ok(ColumnDefinition { commit_timestamp: true, ..column });
        }
        if self.eat("spanner . tokenlist") {
            let column = ColumnDefinition::new(name, Type::TokenList, false);
            return Ok(ColumnDefinition { declared: Some(BaseType::Bytea.into()), ..column });
        }
        let Some((_, base)) = SERIALS.iter().find(|(names, _)| self.eat_any(names)) else {
            return self.type_name()?.column(name);
        };
        let base = if self.widened.is_some() { BaseType::Int8 } else { *base };
        let column = TypeName { own: None, declared: base.into(), is_array: false }.column(name)?;
        let identity = Some(Sequence { start: 1, ..Sequence::default() });
        Ok(ColumnDefinition {
            identity,
            ascends: true,
            numbering: Some(Numbering::Serial),
            not_null: true,
            ..column
        })
    }

    pub(super) fn column(&mut self, constraints: &mut Vec<Constraint>) -> Result<ColumnDefinition> {
        let name = self.word()?;
        let mut column = self.column_type(&name)?;
        let mut is_nullable = false;
        loop {
            column.has_collation_c |= self.collation()?;
            if let Some(constraint) = self.constraint(Some(&name))? {
                constraints.push(constraint);
            } else if self.eat("not null") {
                column.not_null = true;
            } else if self.eat("default") {
                if column.default.is_some() || column.sequence.is_some() {
                    return Err(Error::syntax(format!(
                        "multiple default values specified for column \"{name}\""
                    )));
                }
                (column.default, column.sequence) =
                    self.default(|parser| parser.above(Power::Is))?;
            } else if self.eat("on update") {
                column.on_update = self.default(|parser| parser.above(Power::Is))?.0;
            } else if self.eat("vector length") {
                let length = u32::try_from(self.integer()?);
                column.vector_length =
                    Some(length.map_err(|_| self.refusal("this VECTOR LENGTH"))?);
            } else if self.is("locality group") {
                constraints.push(Constraint::Options(name.clone(), self.tuning()?));
            } else if column.generated.is_some() && self.eat("hidden") {
                column.hidden = true;
            } else if self.eat("generated") {
                self.generation(&mut column)?;
            } else if self.eat("null") {
                is_nullable = true;
            } else if is_nullable && column.not_null {
                return Err(Error::syntax(format!(
                    "conflicting NULL/NOT NULL declarations for column \"{name}\""
                )));
            } else {
                return Ok(column);
            }
        }
    }

    /// A default is an expression or a sequence.
    pub(super) fn default(
        &mut self,
        parse: fn(&mut Self) -> Result<Expr>,
    ) -> Result<(Option<Expression>, Option<String>)> {
        let (expr, mut text) = self.with_text(parse)?;
        // A dump adds these parentheses.
        if let (Expr::Nested(_), Some(inner)) =
            (&expr, text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')))
        {
            text = inner.to_owned();
        }
        Ok(match sequence_of(&expr) {
            Some(sequence) => (None, Some(sequence)),
            None if matches!(&expr, Expr::Value(literal) if literal.value == Value::Null) => {
                (None, None)
            }
            None => {
                let mut sequences = Vec::new();
                let _ = walk::expressions(&expr, |part| {
                    sequences.extend(sequence_of(part));
                    ControlFlow::<()>::Continue(())
                });
                let reads_number = |part: &Expr| matches!(part, Expr::Function(call) if call.name.0.last().and_then(|name| name.as_ident()).is_some_and(|name| name.value == "currval"));
                if walk::expressions(&expr, |part| {
                    if reads_number(part) {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                })
                .is_break()
                {
                    return Err(self.refusal("currval in a default"));
                }
                if sequences.len() > 1 {
                    return Err(self.refusal("a default with several calls of nextval"));
                }
                (Some(expression(&expr, text)), sequences.pop())
            }
        })
    }

    fn enclosed_expression(&mut self) -> Result<Expression> {
        self.enclosed(|parser| parser.with_text(Self::expr))
            .map(|(expr, text)| expression(&expr, text))
    }

    pub(super) fn numbering(&mut self) -> Result<Numbering> {
        if self.eat("always") {
            Ok(Numbering::Always)
        } else {
            self.expect("by default").map(|()| Numbering::ByDefault)
        }
    }

    pub(super) fn identity_options(&mut self) -> Result<(Sequence, bool, Vec<SequenceOption>)> {
        if self.is("(") {
            self.enclosed(Self::new_sequence)
        } else {
            Ok((Sequence { start: 1, ..Sequence::default() }, true, Vec::new()))
        }
    }

    fn generation(&mut self, column: &mut ColumnDefinition) -> Result<()> {
        let numbering = self.numbering()?;
        self.expect("as")?;
        if column.generated.is_some()
            || column.identity.is_some()
            || numbering != Numbering::Always && !self.is("identity")
        {
            return Err(self.unexpected());
        }
        if !self.eat("identity") {
            column.generated = Some(self.enclosed_expression()?);
            column.is_stored = !self.eat("virtual");
            return if column.is_stored { self.expect("stored") } else { Ok(()) };
        }
        let (sequence, ascends, options) = self.identity_options()?;
        column.counting = options;
        (column.identity, column.ascends, column.numbering, column.not_null) =
            (Some(sequence), ascends, Some(numbering), true);
        Ok(())
    }

    /// Parses a constraint of the table or of this column, if one comes next.
    pub(super) fn constraint(&mut self, column: Option<&str>) -> Result<Option<Constraint>> {
        let name = self.clause("constraint", Self::word)?;
        let columns = |parser: &mut Self| {
            column.map_or_else(|| parser.words(), |name| Ok(vec![name.to_owned()]))
        };
        if column.is_none() && (self.is("exclude (") || self.is("exclude using")) {
            return Err(self.refusal("an exclusion constraint"));
        }
        let mut constraint = if self.eat("primary key") {
            Constraint::PrimaryKey(NewUnique { name, columns: columns(self)? })
        } else if self.eat("unique") {
            self.eat("nulls distinct");
            self.refuse("nulls not distinct")
                .map_err(|error| error.with_hint("CREATE UNIQUE INDEX has that clause"))?;
            self.refuse("using")?;
            Constraint::Unique(NewUnique { name, columns: columns(self)? })
        } else if self.eat("check") {
            Constraint::Check(NewCheck { name, condition: self.enclosed_expression()? })
        } else if self.eat("foreign key") || self.is("references") {
            let columns = columns(self)?;
            self.references(name, columns)?
        } else {
            return Ok(None);
        };
        self.storage_parameters()?;
        match (self.deferral()?, &mut constraint) {
            (deferral, Constraint::ForeignKey(_, conduct)) => conduct.deferral = deferral,
            (Deferral::NotDeferrable, _) => {}
            _ => return Err(self.refusal("a deferrable constraint other than a foreign key")),
        }
        self.refuse("include").and(self.refuse("no inherit")).map(|()| Some(constraint))
    }

    pub(super) fn deferral(&mut self) -> Result<Deferral> {
        let (mut may_defer, mut defers) = (None, false);
        loop {
            match () {
                _ if self.eat("deferrable") => may_defer = Some(true),
                _ if self.eat("not deferrable") => may_defer = Some(false),
                _ if self.eat("initially deferred") => defers = true,
                _ if self.eat("initially immediate") => {}
                _ => break,
            }
        }
        match (may_defer, defers) {
            (Some(false), true) => {
                Err(Error::syntax("constraint declared INITIALLY DEFERRED must be DEFERRABLE"))
            }
            (_, true) => Ok(Deferral::Deferred),
            (Some(true), _) => Ok(Deferral::Immediate),
            _ => Ok(Deferral::NotDeferrable),
        }
    }

    fn references(&mut self, name: Option<String>, columns: Vec<String>) -> Result<Constraint> {
        let table = self.expect("references").and_then(|()| self.name())?.text;
        let referenced = self.is("(").then(|| self.words()).transpose()?.unwrap_or_default();
        let mut key = NewForeignKey {
            name,
            columns,
            table,
            referenced,
            on_delete: OnDelete::NoAction,
            is_enforced: true,
        };
        let is_full = !self.eat("match simple") && self.eat("match full");
        self.refuse("match")?;
        let mut actions = [Action::NoAction; 2];
        while let Some(event) = ["on update", "on delete"].iter().position(|words| self.eat(words))
        {
            actions[event] = Action::ALL
                .into_iter()
                .find(|action| self.eat(&action.words().to_lowercase()))
                .ok_or_else(|| self.unexpected())?;
            if self.is("(") {
                return Err(self.refusal("an action on some columns of a foreign key"));
            }
        }
        if actions[1] == Action::Cascade {
            key.on_delete = OnDelete::Cascade;
        }
        let mut conduct = Conduct::new(actions[0], actions[1]);
        conduct.is_full = is_full;
        Ok(Constraint::ForeignKey(key, conduct))
    }

    pub(super) fn action(&mut self) -> Result<OnDelete> {
        self.refuse("set null").and(self.refuse("set default"))?;
        if self.eat("no action") || self.eat("restrict") {
            Ok(OnDelete::NoAction)
        } else {
            self.expect("cascade").map(|()| OnDelete::Cascade)
        }
    }
}

pub(super) fn expression(expr: &Expr, text: String) -> Expression {
    let mut columns = Vec::new();
    let _ = walk::expressions(expr, |part| {
        match part {
            Expr::Identifier(name) => columns.push(name.value.clone()),
            Expr::CompoundIdentifier(path) => {
                columns.extend(path.last().map(|name| name.value.clone()))
            }
            _ => {}
        }
        ControlFlow::<()>::Continue(())
    });
    Expression { columns, ..Expression::new(text) }
}

fn add(table: &mut CreateTable, constraint: Constraint) -> Result<()> {
    match constraint {
        Constraint::PrimaryKey(_) if table.primary_key.is_some() => {
            return Err(SqlState::InvalidTableDefinition.error(format!(
                "multiple primary keys for table \"{}\" are not allowed",
                table.name
            )));
        }
        Constraint::PrimaryKey(NewUnique { name, columns }) => {
            table
                .columns
                .iter_mut()
                .for_each(|column| column.not_null |= columns.contains(&column.name));
            (table.key_name, table.primary_key) =
                (name, Some(columns.into_iter().map(|name| (name, false)).collect()));
        }
        Constraint::Unique(key) => table.uniques.push(key),
        Constraint::Check(check) => table.checks.push(check),
        Constraint::Options(column, options) => table.clauses.options.push((Some(column), options)),
        Constraint::ForeignKey(key, restrict) => {
            table.foreign_keys.push(key);
            if restrict != Conduct::default() || !table.clauses.restricts.is_empty() {
                table.clauses.restricts.push(restrict);
            }
        }
    }
    Ok(())
}
