//! `CREATE TABLE … AS` outside a transaction. It takes no locks: it fills a table with another name, and
//! renames that when it is complete.
//!
//! A change stream must not get rows of a query that fails later. So the first pass leaves no
//! records. If a stream watches the table, a second pass records its rows under the final name.

use super::Session;
use crate::execute::database::Database;
use crate::execute::transaction::Transaction;
use crate::parser::{Ast, CreateTableAs};
use crate::postgres::declared_of;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use language::bind::ResultColumn;
use language::googlesql::strict;
use language::postgres::parse::TypeName;
use std::sync::Arc;
use tables::Author;
use tables::Result;
use tables::catalog::Table;
use tables::change::Plan;
use tables::change::{Change, ColumnDefinition, CreateTable, TableChange};
use tables::write::{Mutation, MutationKind};
use tables::{Code, Element, Error, Row, Type, Value};
use txn::client::TimestampBound;

/// The most rows that one transaction copies.
const COPY_ROWS: usize = 4_096;

impl Session {
    /// The first columns get the `names`. Without `has_rows`, the table stays empty.
    pub(super) async fn create_table_as(
        &mut self,
        statement: &CreateTableAs,
        names: &[String],
        has_rows: bool,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        if self.database.is_strict_googlesql() {
            let hint = "write CREATE TABLE, then INSERT … SELECT";
            return Err(strict::refusal("CREATE TABLE … AS", hint));
        }
        let CreateTable { name, if_not_exists, .. } = &statement.table;
        let catalog = self.database.schema.newest().await;
        if *if_not_exists && catalog.find(name).is_some() {
            return Ok(ResultSet::done(Command::CreateTable));
        }
        if parsed.is_postgres() && catalog.find(name).is_some() {
            return Err(Error::duplicate_name("table", name));
        }
        let query = parsed.part(&Ast::Query(statement.query.clone()));
        let reads = self.database.begin_read_only(self.bound()).await?;
        let rows = reads.run_any(&query, params).await?;
        let rows = if has_rows { rows } else { rows.emptied() };
        let mut table = for_rows(statement, names, &rows, parsed)?;
        // The copy numbers its rows itself, so an ascending sequence would repeat their keys.
        table.ensure_key(false);
        // Errors of the definition come before the copy, and name the final table.
        let formulas = self.database.schema.formulas();
        Plan::new(catalog).add(&creation(&table)?, formulas)?;
        table.name = format!("unfinished_{}", self.database.client.now()?.latest().micros());
        self.apply_noted(
            &[creation(&table)?],
            std::slice::from_ref(&parsed.text),
            Default::default(),
        )
        .await?;
        let mut unfinished =
            Unfinished { database: self.database.clone(), table: Some(table.name.clone()) };
        let result = self.fill(&table, rows, name).await;
        if let Some(table) = unfinished.table.take().filter(|_| result.is_err()) {
            drop_table(self.database.clone(), table).await;
        }
        result
    }

    /// Copies the rows, and gives the table its name.
    async fn fill(
        &mut self,
        table: &CreateTable,
        mut rows: ResultSet,
        name: &str,
    ) -> Result<ResultSet> {
        let reads = self.database.begin_read_only(TimestampBound::Strong).await?;
        let target = reads.table(&table.name).await?;
        let first = Pass { database: self.database.clone(), table: target, recorded_as: None };
        let mut count: i64 = 0;
        while let Some(mut batch) = rows.next_batch().await? {
            for row in &mut batch {
                count += 1;
                row.resize(table.columns.len(), Value::Int64(count));
            }
            let written = first.clone().write(batch).await;
            written.map_err(|error| match error.code() {
                Code::AlreadyExists => {
                    let message =
                        format!("two rows of the query have the same key of table `{name}`");
                    Error::new(Code::AlreadyExists, message).with_table(name)
                }
                _ => error,
            })?;
        }
        self.record_rows(&table.name, name).await?;
        let change = TableChange::Rename { to: name.to_owned(), synonym: None };
        let receipt = self
            .apply_changes(&[Change::AlterTable {
                name: table.name.clone(),
                change,
                clauses: Default::default(),
            }])
            .await?;
        Ok(ResultSet::changed(Command::CreateTable, count.unsigned_abs()).committed(receipt))
    }

    /// Gives change streams the rows of a complete table, as inserts into the table `name`.
    async fn record_rows(&self, unfinished: &str, name: &str) -> Result<()> {
        let reads = self.database.stored().begin_read_only(TimestampBound::Strong).await?;
        let table = reads.table(unfinished).await?;
        if !table.is_watched() {
            return Ok(());
        }
        if reads.current_catalog().await?.find(name).is_some() {
            return Err(Error::duplicate_name("table", name));
        }
        let mut rows = reads.rows(&table)?;
        let second =
            Pass { database: self.database.clone(), table, recorded_as: Some(name.into()) };
        while let Some(page) = rows.next_page().await? {
            second.clone().write(page).await?;
        }
        Ok(())
    }
}

/// The table for the rows of a query.
pub(crate) fn for_rows(
    statement: &CreateTableAs,
    names: &[String],
    rows: &ResultSet,
    parsed: &Parsed,
) -> Result<CreateTable> {
    let mut table = CreateTable { if_not_exists: false, ..statement.table.clone() };
    table.columns.extend(match &rows.bound {
        Some(bound) if parsed.is_postgres() => declared_columns(bound, names)?,
        _ => columns(rows)?,
    });
    Ok(table)
}

pub(crate) fn creation(table: &CreateTable) -> Result<Change> {
    let change = Ast::from(Change::CreateTable(table.clone())).schema_change();
    change.ok_or_else(|| Error::internal("not a schema change"))
}

/// One pass over the rows of an unfinished table.
#[derive(Clone)]
struct Pass {
    database: Arc<Database>,
    table: Arc<Table>,
    /// In the second pass, the final name of the table.
    recorded_as: Option<String>,
}

impl Pass {
    /// Writes rows in as many commits as they need.
    async fn write(self, rows: Vec<Row>) -> Result<()> {
        // A schema change waits long for an abandoned commit, so a task sees each one through.
        let task = tokio::spawn(async move {
            let mut parts: Vec<&[Row]> = rows.chunks(COPY_ROWS).rev().collect();
            while let Some(part) = parts.pop() {
                match self.database.run(|txn| self.buffer(txn, part)).await {
                    Err(error) if error.code() == Code::Limit && part.len() > 1 => {
                        parts.extend(part.chunks(part.len().div_ceil(2)).rev());
                    }
                    applied => drop(applied?),
                }
            }
            Ok(())
        });
        task.await.map_err(|error| Error::internal(error.to_string()))?
    }

    async fn buffer(&self, txn: Transaction, rows: &[Row]) -> Result<()> {
        let Pass { table, recorded_as, .. } = self;
        let mut author = Author::default();
        let mut mutations = Vec::new();
        if recorded_as.is_some() {
            author.table.clone_from(recorded_as);
            // A deletion and an insert give the record of an insert (F4).
            mutations
                .extend(rows.iter().map(|row| Mutation::deletion(table, table.key_values(row))));
        } else {
            author.is_provisional = true;
            txn.inner().assume_new_keys();
        }
        txn.active.set_author(author);
        let columns: Vec<&str> = table.columns().iter().map(|column| &column.name[..]).collect();
        let insert =
            |row: &Row| Mutation::new(MutationKind::Insert, table.name(), &columns, row.clone());
        mutations.extend(rows.iter().map(insert));
        txn.buffer_all(&mutations).await
    }
}

/// The columns for a result in PostgreSQL's dialect.
fn declared_columns(bound: &[ResultColumn], names: &[String]) -> Result<Vec<ColumnDefinition>> {
    if names.len() > bound.len() {
        return Err(Error::syntax("too many column names were specified"));
    }
    let column = |(index, bound): (usize, &ResultColumn)| {
        let (name, data_type) =
            (names.get(index).unwrap_or(&bound.field.name), scalar::Type::of_field(&bound.field));
        let declared = declared_of(bound)
            .ok_or_else(|| Error::unsupported(format!("column \"{name}\" cannot store a row")))?;
        let is_array = data_type.element().is_some();
        let column = TypeName { own: None, declared, is_array }.column(name)?;
        Ok(ColumnDefinition { has_collation_c: bound.has_collation_c, ..column })
    };
    bound.iter().enumerate().map(column).collect()
}

/// The columns for a result in GoogleSQL.
fn columns(rows: &ResultSet) -> Result<Vec<ColumnDefinition>> {
    let mut columns: Vec<ColumnDefinition> = Vec::new();
    for (index, column) in rows.columns.iter().enumerate() {
        let name = if rows.is_named(index) {
            column.name.clone()
        } else {
            let given = rows.columns.iter().map(|column| &column.name);
            name_for(&column.name, given.chain(columns.iter().map(|made| &made.name)))
        };
        if matches!(column.data_type, Type::Struct | Type::Array(Element::Struct)) {
            return Err(Error::unsupported(format!(
                "column `{}` cannot store a STRUCT",
                column.name
            ))
            .with_hint("convert it with TO_JSON"));
        }
        // No column has the type INTERVAL, so the table gets its text.
        let data_type = match column.data_type {
            Type::Interval => Type::String(None),
            Type::Array(Element::Interval) => Type::Array(Element::String(None)),
            other => other,
        };
        let precision = rows.bound.as_ref().and_then(|bound| bound[index].precision);
        columns
            .push(ColumnDefinition { precision, ..ColumnDefinition::new(&name, data_type, false) });
    }
    Ok(columns)
}

/// Names a column after the first word of its expression, with a number if that is `taken`.
fn name_for<'t>(expression: &str, taken: impl Iterator<Item = &'t String> + Clone) -> String {
    let words = expression.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let word = words.take(1).find(|word| word.starts_with(char::is_alphabetic) && word.len() < 64);
    let word = word.unwrap_or("column").to_lowercase();
    let (mut name, mut number) = (word.clone(), 1);
    while taken.clone().any(|other| other.eq_ignore_ascii_case(&name)) {
        number += 1;
        name = format!("{word}_{number}");
    }
    name
}

/// Drops an unfinished table. If that fails, the table stays, and its name says what it is.
async fn drop_table(database: Arc<Database>, name: String) {
    let change = Change::DropTable { name: name.clone(), if_exists: true };
    if let Err(error) = database.session().apply_changes(&[change]).await {
        tracing::warn!(
            target: "sql::execute::session::create_as",
            %error, table = name, "cannot drop an unfinished table"
        );
    }
}

/// Drops a table whose statement is cancelled before all rows are copied.
struct Unfinished {
    database: Arc<Database>,
    table: Option<String>,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let (Some(name), Ok(runtime)) =
            (self.table.take(), tokio::runtime::Handle::try_current())
        {
            runtime.spawn(drop_table(self.database.clone(), name));
        }
    }
}
