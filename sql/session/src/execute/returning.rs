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
use tables::catalog::Table;
use tables::{Error, ErrorKind, Field, Row, Type, Value};

/// A compiled `THEN RETURN` clause.
pub(crate) struct Returned {
    pub(super) program: Arc<Program>,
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
        Statement { parsed, catalog, params }: Statement<'_>,
        table: &Arc<Table>,
        alias: Option<&str>,
        clause: Option<&Returning>,
        action: &'static str,
    ) -> Result<Option<Returned>> {
        let Some(clause) = clause else { return Ok(None) };
        let name = Some(alias.or(parsed.alias()).unwrap_or(short_name(table)));
        let given =
            [Given { name, columns: table.columns(), table: Some(table), needs_name: false }];
        let bind = |of: Environment<'_>| bind::over_rows(of, &given, &clause.items, &[]);
        let program = parsed.program(Part::Returning, catalog, params, bind);
        // PostgreSQL would also return the columns of the other tables.
        if parsed.postgres.is_some()
            && parsed.clauses().is_some_and(|clauses| !clauses.from.is_empty())
        {
            let is_unknown = |error: &Error| {
                matches!(error.kind(), ErrorKind::UnknownTable | ErrorKind::UnknownColumn)
            };
            if program.as_ref().is_err_and(is_unknown)
                || clause.items.iter().any(|item| matches!(item, SelectItem::Wildcard(_)))
            {
                let error =
                    Error::unsupported("RETURNING can name only the columns of the changed table");
                return Err(error.with_hint("name them, or write table.*"));
            }
        }
        let program = program?;
        if parsed.postgres.is_none()
            && program.columns.iter().any(|column| column.field.data_type == Type::Struct)
        {
            let error = Error::unsupported("a STRUCT cannot be returned as a column value");
            return Err(
                error.with_hint("return its fields as columns, or an array of STRUCTs: [value]")
            );
        }
        let action = clause.action.clone().map(|name| (name, action));
        Ok(Some(Returned { program, action, updates: Vec::new() }))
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
