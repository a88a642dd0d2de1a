//! `THEN RETURN`, which evaluates expressions over the rows that a statement changed.

use super::dml::search::Statement;
use super::dml::{Change, short_name};
use crate::parser::dml::Returning;
use crate::query::cache::Part;
use crate::query::program::Program;
use crate::query::result::{Command, ResultSet, RowStream};
use language::bind::{self, Environment, Given};
use sqlparser::ast::SelectItem;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Column;
use tables::catalog::Table;
use tables::{Error, ErrorKind, Field, Row, Type, Value};

/// A compiled `THEN RETURN` clause.
pub(crate) struct Returned {
    pub(super) program: Arc<Program>,
    /// How many columns of other tables follow those of a changed row.
    pub(super) joined: usize,
    /// The name and value of the extra column that `WITH ACTION` adds. The value is, for example,
    /// `INSERT`.
    action: Option<(String, &'static str)>,
    /// For each row in an `INSERT`, whether to report its action as `UPDATE` instead.
    updates: Vec<bool>,
}

impl Returned {
    /// Compiles the clause, if the statement has one.
    ///
    /// # Errors
    /// An expression is invalid.
    pub(crate) fn new(
        statement: Statement<'_>,
        table: &Arc<Table>,
        alias: Option<&str>,
        clause: Option<&Returning>,
        action: &'static str,
    ) -> Result<Option<Returned>> {
        let Some(clause) = clause else { return Ok(None) };
        let others = if reads_others(statement, table, alias, Some(clause)) {
            other_tables(&statement.table_and_search()?.1)
        } else {
            Vec::new()
        };
        let program = compile(statement, table, alias, clause, &others)?;
        let joined = others.iter().map(|(_, columns)| columns.len()).sum();
        if statement.parsed.postgres.is_none()
            && program.columns.iter().any(|column| column.field.data_type == Type::Struct)
        {
            let error = Error::unsupported("a STRUCT cannot be returned as a column value");
            return Err(
                error.with_hint("return its fields as columns, or an array of STRUCTs: [value]")
            );
        }
        let action = clause.action.clone().map(|name| (name, action));
        Ok(Some(Returned { program, joined, action, updates: Vec::new() }))
    }

    /// Records which rows an `INSERT` updated.
    pub(crate) fn with_updates(self, updates: Vec<bool>) -> Returned {
        Returned { updates, ..self }
    }

    /// The result columns.
    pub(crate) fn columns(&self) -> Vec<Field> {
        let own = self.program.fields().into_iter();
        let action = self.action.iter();
        own.chain(action.map(|(name, _)| Field::new(name, Type::String(None)))).collect()
    }

    /// Builds the statement's result from `rows`, the rows that it changed.
    ///
    /// # Errors
    /// Fails if an expression cannot be evaluated.
    pub(crate) async fn result(
        self,
        change: &Change<'_>,
        command: Command,
        rows: Vec<Row>,
    ) -> Result<ResultSet> {
        let affected = rows.len() as u64;
        let mut values = change.over_rows(&self.program, &rows).await?;
        if let Some((_, action)) = &self.action {
            for (index, row) in values.iter_mut().enumerate() {
                let is_update = self.updates.get(index) == Some(&true);
                row.push(Value::from(if is_update { "UPDATE" } else { *action }));
            }
        }
        let mut result = ResultSet::of_query(command, self.columns(), RowStream::Ready(values));
        result.affected = Some(affected);
        Ok(result.of_program(&self.program))
    }
}

fn compile(
    Statement { parsed, catalog, params }: Statement<'_>,
    table: &Arc<Table>,
    alias: Option<&str>,
    clause: &Returning,
    others: &[(String, Vec<Column>)],
) -> Result<Arc<Program>> {
    let part = if others.is_empty() { Part::Returning } else { Part::JoinedReturning };
    parsed.program(part, catalog, params, |environment: Environment<'_>| {
        let name = Some(alias.or(parsed.alias()).unwrap_or(short_name(table)));
        let mut given =
            vec![Given { name, columns: table.columns(), table: Some(table), needs_name: false }];
        given.extend(others.iter().map(|(name, columns)| Given {
            name: Some(name),
            columns,
            table: None,
            needs_name: false,
        }));
        bind::over_rows(environment, &given, &clause.items, &[])
    })
}

/// Whether the clause needs the tables after `FROM` or `USING`.
pub(super) fn reads_others(
    statement: Statement<'_>,
    table: &Arc<Table>,
    alias: Option<&str>,
    clause: Option<&Returning>,
) -> bool {
    let parsed = statement.parsed;
    let joins = parsed.postgres.is_some()
        && parsed.clauses().is_some_and(|clauses| !clauses.from.is_empty());
    let is_unknown =
        |error: Error| matches!(error.kind(), ErrorKind::UnknownTable | ErrorKind::UnknownColumn);
    clause.filter(|_| joins).is_some_and(|clause| {
        clause.items.iter().any(|item| matches!(item, SelectItem::Wildcard(_)))
            || compile(statement, table, alias, clause, &[]).is_err_and(is_unknown)
    })
}

/// The names and the columns of the other tables, with which the rows of a search end.
fn other_tables(search: &Program) -> Vec<(String, Vec<Column>)> {
    let named = search
        .columns
        .iter()
        .rev()
        .map_while(|column| Some((column.field.name.split_once('.')?, &column.field)));
    let mut all = Vec::from_iter(named.map(|((table, name), field)| {
        (table, Column { declared: field.declared, ..Column::new(0, name, field.data_type, false) })
    }));
    all.reverse();
    let tables = all.chunk_by(|one, next| one.0 == next.0);
    tables
        .map(|same| (same[0].0.to_owned(), same.iter().map(|(_, column)| column.clone()).collect()))
        .collect()
}
