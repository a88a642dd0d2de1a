//! `THEN RETURN`, which evaluates expressions over the rows that a statement changed.

use super::dml::search::Statement;
use super::dml::{Change, short_name};
use crate::parser::dml::Returning;
use crate::query::cache::Part;
use crate::query::kept::Kept;
use crate::query::memory::Share;
use crate::query::program::Program;
use crate::query::result::{Command, ResultSet};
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
        if !statement.parsed.is_postgres()
            && program.columns.iter().any(|column| column.field.data_type == Type::Struct)
        {
            let error = Error::unsupported("a STRUCT cannot be returned as a column value");
            return Err(
                error.with_hint("return its fields as columns, or an array of STRUCTs: [value]")
            );
        }
        let action = clause.action.clone().map(|name| (name, action));
        Ok(Some(Returned { program, joined, action }))
    }

    /// The result columns.
    pub(crate) fn columns(&self) -> Vec<Field> {
        let own = self.program.fields().into_iter();
        let action = self.action.iter();
        own.chain(action.map(|(name, _)| Field::new(name, Type::String(None)))).collect()
    }

    /// Begins to collect the result.
    pub(crate) fn collect(self, change: &Change<'_>) -> Collected {
        let (held, results) = (change.engine.memory.share(), Kept::new(change.engine));
        Collected { clause: self, rows: Vec::new(), updates: Vec::new(), held, results, count: 0 }
    }
}

/// The result of a clause so far.
pub(crate) struct Collected {
    clause: Returned,
    /// The changed rows that are not evaluated yet, which `held` counts.
    rows: Vec<Row>,
    /// For each of those of an `INSERT`, whether to report its action as `UPDATE` instead.
    updates: Vec<bool>,
    held: Share,
    results: Kept,
    count: u64,
}

impl Collected {
    /// Adds changed rows. Many are evaluated at once, and few only at the end of the statement.
    ///
    /// # Errors
    /// An expression cannot be evaluated, or there is no room.
    pub(crate) async fn add(
        &mut self,
        change: &Change<'_>,
        rows: Vec<Row>,
        updates: Vec<bool>,
    ) -> Result<()> {
        self.held.hold_for_change(&rows)?;
        self.count += rows.len() as u64;
        self.rows.extend(rows);
        self.updates.extend(updates);
        if self.held.is_large() { Box::pin(self.evaluate(change)).await } else { Ok(()) }
    }

    async fn evaluate(&mut self, change: &Change<'_>) -> Result<()> {
        let (rows, updates) = (std::mem::take(&mut self.rows), std::mem::take(&mut self.updates));
        let mut values = change.over_rows(&self.clause.program, &rows).await?;
        if let Some((_, action)) = &self.clause.action {
            for (index, row) in values.iter_mut().enumerate() {
                let is_update = updates.get(index) == Some(&true);
                row.push(Value::from(if is_update { "UPDATE" } else { *action }));
            }
        }
        self.held.clear();
        self.results.extend(values)
    }

    /// Builds the statement's result.
    ///
    /// # Errors
    /// As for [`add`](Self::add).
    pub(crate) async fn result(
        mut self,
        change: &Change<'_>,
        command: Command,
    ) -> Result<ResultSet> {
        self.evaluate(change).await?;
        let mut result =
            ResultSet::of_query(command, self.clause.columns(), self.results.finish()?);
        result.affected = Some(self.count);
        Ok(result.of_program(&self.clause.program))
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
    let joins =
        parsed.is_postgres() && parsed.clauses().is_some_and(|clauses| !clauses.from.is_empty());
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
