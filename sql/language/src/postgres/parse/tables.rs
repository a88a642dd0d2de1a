//! `CREATE TABLE` and `ALTER TABLE`: columns and constraints.

use super::expr::Power;
use super::{Alteration, Ddl, Kind, Parser, TypeName};
use crate::syntax::dml::Name;
use crate::syntax::walk;
use sqlparser::ast::{self, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Value};
use std::ops::ControlFlow;
use tables::catalog::{Numbering, OnDelete, Restrict, Sequence};
use tables::change::{
    ColumnDefinition, CreateTable, Expression, NewCheck, NewForeignKey, NewUnique, TableChange,
};
use tables::postgres::{BaseType, Modifier, SqlState};
use tables::{Error, Result, Type};

const SERIALS: [(&str, BaseType); 3] = [
    ("smallserial serial2", BaseType::Int2),
    ("serial serial4", BaseType::Int4),
    ("bigserial serial8", BaseType::Int8),
];

enum Constraint {
    PrimaryKey(NewUnique),
    Unique(NewUnique),
    Check(NewCheck),
    ForeignKey(NewForeignKey, Restrict),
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
                B::Void
                | B::Int2Vector
                | B::OidVector
                | B::RegClass
                | B::RegNamespace
                | B::RegProc
                | B::RegType,
                _,
            ) => None,
            (_, Some(Modifier::Length(length))) => Some(Type::String(
                Some(length).filter(|length| *length <= tables::change::STRING_CHARS_MAX),
            )),
            (base, _) => Some(base.facts().stored),
        };
        let stored = stored.and_then(|stored| {
            if self.is_array { stored.as_element().map(Type::Array) } else { Some(stored) }
        });
        let stored = stored.ok_or_else(|| {
            Error::unsupported(format!("a column of type {} is not supported", self.declared))
        })?;
        Ok(ColumnDefinition {
            declared: Some(self.declared),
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

impl Parser<'_> {
    pub(super) fn create_table(&mut self) -> Result<Ddl> {
        let (if_not_exists, name) = (self.eat("if not exists"), self.name()?);
        if !self.is("(") || self.word_at(1) != ")" && matches!(self.word_at(2), "," | ")") {
            return self.create_table_as(name, if_not_exists);
        }
        let mut table = CreateTable { name: name.text, if_not_exists, ..CreateTable::default() };
        let mut constraints = Vec::new();
        self.enclosed(|parser| {
            if parser.is(")") {
                return Err(parser.refusal("a table without columns"));
            }
            parser.list(|parser| {
                parser.refuse("like")?;
                match parser.constraint(None)? {
                    Some(constraint) => constraints.push(constraint),
                    None => table.columns.push(parser.column(&mut constraints)?),
                }
                Ok(())
            })
        })?;
        constraints.into_iter().try_for_each(|constraint| add(&mut table, constraint))?;
        self.refuse_any("inherits partition tablespace using on")?;
        self.storage_parameters()?;
        self.eat("without oids");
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
        Ok(Ddl::CreateTable(table))
    }

    fn create_table_as(&mut self, name: Name, if_not_exists: bool) -> Result<Ddl> {
        let columns = self.is("(").then(|| self.words()).transpose()?.unwrap_or_default();
        self.refuse_any("of partition")
            .and_then(|()| self.storage_parameters())
            .and_then(|()| self.expect("as"))
            .and_then(|()| self.refuse("execute"))?;
        let query = self.query()?;
        let has_data = self.eat("with data") || !self.eat("with no data");
        Ok(Ddl::CreateTableAs { name, if_not_exists, columns, query, has_data })
    }

    /// `INTERVAL '3 days' ON column`.
    fn time_to_live(&mut self) -> Result<(String, u32)> {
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
            let column = TypeName { declared: BaseType::Timestamptz.into(), is_array: false }
                .column(name)?;
            return Ok(ColumnDefinition { commit_timestamp: true, ..column });
        }
        let Some((_, base)) = SERIALS.iter().find(|(names, _)| self.eat_any(names)) else {
            return self.type_name()?.column(name);
        };
        let base = if self.widened.is_some() { BaseType::Int8 } else { *base };
        let column = TypeName { declared: base.into(), is_array: false }.column(name)?;
        let identity = Some(Sequence { start: 1, ..Sequence::default() });
        Ok(ColumnDefinition {
            identity,
            ascends: true,
            numbering: Some(Numbering::Serial),
            not_null: true,
            ..column
        })
    }

    fn column(&mut self, constraints: &mut Vec<Constraint>) -> Result<ColumnDefinition> {
        let name = self.word()?;
        let mut column = self.column_type(&name)?;
        loop {
            self.collation()?;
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
            } else if self.eat("generated") {
                self.generation(&mut column)?;
            } else if !self.eat("null") {
                return Ok(column);
            }
        }
    }

    /// A default is an expression or a sequence.
    fn default(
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
            None => (Some(expression(&expr, text)), None),
        })
    }

    fn enclosed_expression(&mut self) -> Result<Expression> {
        self.enclosed(|parser| parser.with_text(Self::expr))
            .map(|(expr, text)| expression(&expr, text))
    }

    fn generation(&mut self, column: &mut ColumnDefinition) -> Result<()> {
        let numbering = if self.eat("always") {
            Numbering::Always
        } else {
            self.expect("by default").map(|()| Numbering::ByDefault)?
        };
        self.expect("as")?;
        if !self.eat("identity") {
            (column.generated, column.is_stored) = (Some(self.enclosed_expression()?), true);
            return self.refuse("virtual").and_then(|()| self.expect("stored"));
        }
        let (sequence, ascends) = if self.is("(") {
            self.enclosed(Self::sequence_options)?
        } else {
            (Sequence { start: 1, ..Sequence::default() }, true)
        };
        (column.identity, column.ascends, column.numbering, column.not_null) =
            (Some(sequence), ascends, Some(numbering), true);
        Ok(())
    }

    /// Parses a constraint of the table or of this column, if one comes next.
    fn constraint(&mut self, column: Option<&str>) -> Result<Option<Constraint>> {
        let name = self.clause("constraint", Self::word)?;
        let columns = |parser: &mut Self| {
            column.map_or_else(|| parser.words(), |name| Ok(vec![name.to_owned()]))
        };
        if column.is_none() && (self.is("exclude (") || self.is("exclude using")) {
            return Err(self.refusal("an exclusion constraint"));
        }
        let constraint = if self.eat("primary key") {
            Constraint::PrimaryKey(NewUnique { name, columns: columns(self)? })
        } else if self.eat("unique") {
            self.eat("nulls distinct");
            self.refuse_any("nulls using")?;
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
        while self.eat("not deferrable") || self.eat("initially immediate") {}
        self.refuse_any("deferrable initially include")
            .and(self.refuse("not valid"))
            .map(|()| Some(constraint))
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
        self.eat("match simple");
        self.refuse("match")?;
        let mut restrict = Restrict::default();
        while self.eat("on") {
            restrict.delete |= self.is("delete restrict");
            restrict.update |= self.is("update restrict");
            if self.eat("delete") {
                key.on_delete = self.action()?;
            } else if self.expect("update").and_then(|()| self.action())? == OnDelete::Cascade {
                return Err(self.refusal("ON UPDATE CASCADE"));
            }
        }
        Ok(Constraint::ForeignKey(key, restrict))
    }

    fn action(&mut self) -> Result<OnDelete> {
        self.refuse("set null").and(self.refuse("set default"))?;
        if self.eat("no action") || self.eat("restrict") {
            Ok(OnDelete::NoAction)
        } else {
            self.expect("cascade").map(|()| OnDelete::Cascade)
        }
    }

    pub(super) fn alter_table(&mut self) -> Result<Ddl> {
        let if_exists = self.eat("if exists");
        self.eat("only");
        Ok(Ddl::AlterTable {
            name: self.name()?,
            if_exists,
            alterations: self.list(Self::alteration)?.concat(),
        })
    }

    fn alteration(&mut self) -> Result<Vec<Alteration>> {
        let change = if self.eat("add ttl") || self.eat("alter ttl") {
            TableChange::SetDeletion(Some(self.time_to_live()?))
        } else if self.eat("drop ttl") {
            TableChange::SetDeletion(None)
        } else if self.eat("set on delete") {
            TableChange::SetOnDelete(self.action()?)
        } else if self.eat("add") {
            return self.addition();
        } else if self.eat("drop constraint") {
            let (if_exists, name) = (self.eat("if exists"), self.word()?);
            return Ok(vec![Alteration::DropConstraint {
                name,
                if_exists,
                cascades: self.cascades(),
            }]);
        } else if self.eat("drop") {
            self.eat("column");
            return Ok(vec![Alteration::DropColumn {
                if_exists: self.eat("if exists"),
                name: self.word()?,
                cascades: self.cascades(),
            }]);
        } else if self.eat("alter") {
            self.eat("column");
            self.column_change()?
        } else if self.eat("rename to") {
            TableChange::Rename { to: self.word()?, synonym: None }
        } else if !self.is("rename constraint") && self.eat("rename") {
            self.eat("column");
            TableChange::RenameColumn {
                name: self.word()?,
                to: self.expect("to").and_then(|()| self.word())?,
            }
        } else if self.eat("owner to") {
            return self.label().map(|_| Vec::new());
        } else if self.token().kind == Kind::Word {
            return Err(self.refusal(
                &format!("ALTER TABLE … {} {}", self.word_at(0), self.word_at(1)).to_uppercase(),
            ));
        } else {
            return Err(self.unexpected());
        };
        Ok(vec![Alteration::Change(change)])
    }

    fn addition(&mut self) -> Result<Vec<Alteration>> {
        let (mut all, mut constraints) = (Vec::new(), Vec::from_iter(self.constraint(None)?));
        if constraints.is_empty() {
            self.eat("column");
            let if_not_exists = self.eat("if not exists");
            all.push(Alteration::Change(TableChange::AddColumn {
                column: self.column(&mut constraints)?,
                if_not_exists,
            }));
        }
        all.extend(constraints.into_iter().map(|constraint| match constraint {
            Constraint::PrimaryKey(key) => Alteration::AddPrimaryKey(key),
            Constraint::Unique(key) => Alteration::Change(TableChange::AddUnique(key)),
            Constraint::Check(check) => Alteration::Change(TableChange::AddCheck(check)),
            Constraint::ForeignKey(key, restrict) => Alteration::AddForeignKey(key, restrict),
        }));
        if let Alteration::Change(TableChange::AddColumn { column, if_not_exists: true }) = &all[0]
        {
            return Ok(vec![Alteration::UnlessColumn(column.name.clone(), all)]);
        }
        Ok(all)
    }

    fn column_change(&mut self) -> Result<TableChange> {
        let name = self.word()?;
        if self.eat("type") || self.eat("set data type") {
            let column = self.type_name()?.column(&name)?;
            return self
                .collation()
                .and(self.refuse("using"))
                .map(|()| TableChange::SetType(column));
        }
        if self.eat("set default") {
            return Ok(match self.default(Self::expr)? {
                (_, Some(sequence)) => TableChange::SetSequence { name, sequence },
                (default, None) => TableChange::SetDefault { name, default },
            });
        }
        match () {
            _ if self.eat("drop default") => Ok(TableChange::SetDefault { name, default: None }),
            _ if self.eat("restart") => {
                self.eat("with");
                Ok(TableChange::AlterIdentity { name, start: Some(self.start()?), skip: None })
            }
            _ if self.eat("set not null") => Ok(TableChange::SetNotNull { name, not_null: true }),
            _ if self.eat("drop not null") => Ok(TableChange::SetNotNull { name, not_null: false }),
            _ => Err(self.refusal(
                &format!("ALTER COLUMN … {} {}", self.word_at(0), self.word_at(1)).to_uppercase(),
            )),
        }
    }
}

fn expression(expr: &Expr, text: String) -> Expression {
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
    Expression { text, columns }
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
        Constraint::ForeignKey(key, restrict) => {
            table.foreign_keys.push(key);
            if restrict != Restrict::default() || !table.clauses.restricts.is_empty() {
                table.clauses.restricts.push(restrict);
            }
        }
    }
    Ok(())
}
