//! Errors and notices. Those about constraints and names get PostgreSQL's words, which clients parse.

use crate::system::postgres::key_name;
use language::postgres::PUBLIC;
use tables::Subject;
use tables::catalog::{Catalog, Table};
use tables::postgres::SqlState;
use tables::{Code, Error, Position};

/// The kind of object in the error for a prepared statement whose columns have changed.
pub(super) const CACHED_PLAN: &str = "cached plan";

/// The fields of an error or a notice.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "PostgreSQL defines the fields")]
pub struct Report {
    pub severity: &'static str,
    pub state: SqlState,
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// The number of a character of the text, from 1.
    pub position: Option<usize>,
    pub context: Option<String>,
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub constraint: Option<String>,
    pub routine: Option<&'static str>,
}

impl Report {
    /// A report with the state, the message and the hint of an error.
    pub fn new(severity: &'static str, error: &Error) -> Report {
        Report {
            severity,
            state: error.state(),
            message: error.message().to_owned(),
            detail: None,
            hint: error.hint().map(str::to_owned),
            position: None,
            context: None,
            schema: None,
            table: None,
            column: None,
            constraint: None,
            // Drivers prepare a statement again only if its error has this routine.
            routine: error
                .object()
                .filter(|(kind, _)| *kind == CACHED_PLAN)
                .map(|_| "RevalidateCachedQuery"),
        }
    }

    /// `before` is the number of characters that the client sent ahead of the statement's `text`.
    pub(super) fn of_statement(
        error: &Error,
        catalog: &Catalog,
        text: &str,
        before: usize,
    ) -> Report {
        let mut report = Report::new("ERROR", error);
        report.position = error.position().map(|at| before + offset(text, at));
        match (error.code(), error.table(), error.column()) {
            (Code::UnknownTable, Some(name), _) if error.state() == SqlState::UndefinedTable => {
                report.message = format!("relation \"{name}\" does not exist");
            }
            (Code::UnknownColumn, _, Some(name)) if error.state() == SqlState::UndefinedColumn => {
                report.message = format!("column \"{name}\" does not exist");
            }
            (_, Some(name), _) if let Some(table) = catalog.find(name) => {
                report.describe_violation(error, table, catalog)
            }
            _ => {}
        }
        report
    }

    fn describe_violation(&mut self, error: &Error, table: &Table, catalog: &Catalog) {
        let (schema, name) = table.name().split_once('.').unwrap_or((PUBLIC, table.name()));
        let constraint =
            error.constraint().map_or_else(|| key_name(table), |name| short(name).to_owned());
        let key = |table: &Table, columns: &[u32]| {
            let columns = columns.iter().filter_map(|id| table.definition().column(*id));
            let names = columns.map(|column| {
                column
                    .generated
                    .as_ref()
                    .filter(|_| column.serves_index)
                    .map_or(&column.name[..], |formula| &formula.text)
            });
            format!("Key ({})={}", Vec::from_iter(names).join(", "), error.key().unwrap_or("(…)"))
        };
        let foreign = table
            .definition()
            .foreign_keys
            .iter()
            .find(|key| Some(&key.name[..]) == error.constraint());
        let foreign = foreign.and_then(|key| Some((key, catalog.by_id(key.table)?)));
        (self.message, self.detail) = match (error.state(), foreign) {
            (SqlState::UniqueViolation, _) if error.key().is_some() => {
                let index = error.constraint().and_then(|name| table.index(name));
                let parts = index.map_or(&table.definition().key, |index| &index.definition().key);
                let columns = Vec::from_iter(parts.iter().map(|part| part.column));
                (
                    format!("duplicate key value violates unique constraint \"{constraint}\""),
                    // The catalog lacks an index that the failed statement would have created.
                    (index.is_some() || error.constraint().is_none())
                        .then(|| format!("{} already exists.", key(table, &columns))),
                )
            }
            (SqlState::ForeignKeyViolation, Some((foreign, to)))
                if error.subject() != Some(&Subject::Referenced) =>
            {
                (
                    format!(
                        "update or delete on table \"{}\" violates foreign key constraint \"{constraint}\" on table \"{name}\"",
                        short(to.name())
                    ),
                    Some(format!(
                        "{} is still referenced from table \"{name}\".",
                        key(to, &foreign.referenced)
                    )),
                )
            }
            (SqlState::ForeignKeyViolation, Some((foreign, to))) => (
                format!(
                    "insert or update on table \"{name}\" violates foreign key constraint \"{constraint}\""
                ),
                Some(format!(
                    "{} is not present in table \"{}\".",
                    key(table, &foreign.columns),
                    short(to.name())
                )),
            ),
            (SqlState::CheckViolation, _) if error.constraint().is_some() => (
                format!(
                    "new row for relation \"{name}\" violates check constraint \"{constraint}\""
                ),
                None,
            ),
            (SqlState::NotNullViolation, _) if let Some(column) = error.column() => {
                self.column = Some(column.to_owned());
                (
                    format!(
                        "null value in column \"{column}\" of relation \"{name}\" violates not-null constraint"
                    ),
                    None,
                )
            }
            _ => return,
        };
        (self.schema, self.table) = (Some(schema.to_owned()), Some(name.to_owned()));
        (self.constraint, self.hint) = (self.column.is_none().then_some(constraint), None);
    }
}

fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn offset(text: &str, Position { line, column }: Position) -> usize {
    let earlier = text.split_inclusive('\n').take((line as usize).saturating_sub(1));
    earlier.map(|line| line.chars().count()).sum::<usize>() + column as usize
}
