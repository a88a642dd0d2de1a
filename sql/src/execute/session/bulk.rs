//! Statements that can write more than one commit holds: `CREATE TABLE … AS`, `TRUNCATE` and
//! `PARTITIONED`.

use super::Session;
use crate::execute::database::Database;
use crate::parser::{Ast, CreateTableAs};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{ResultSet, Tag};
use language::strict;
use std::sync::Arc;
use tables::catalog::Sequence;
use tables::change::{self, ColumnDefinition, CreateTable};
use tables::internal::Result;
use tables::write::{Mutation, MutationKind};
use tables::{Code, Error, Row, Type, Value};

/// The most rows that one transaction copies.
const COPY_ROWS: usize = 4_096;

impl Session {
    /// Runs an `UPDATE` or `DELETE` as one transaction for each range of keys.
    pub(super) async fn partitioned(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        self.check_idle()?;
        let rows = self.database.run_partitioned(parsed, params).await?;
        self.token.observe(self.database.client.now()?.latest());
        Ok(ResultSet::changed(parsed.changed_table().map_or(Tag::Update, |(tag, _)| tag), rows))
    }

    /// Runs `TRUNCATE` outside a transaction. It is atomic if one commit can delete all rows.
    pub(super) async fn truncate(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        match self.autocommit(parsed, params).await {
            Err(error) if error.code() == Code::Limit => {
                let hint =
                    "the table is too large for one commit, so some of its rows may be deleted";
                self.partitioned(parsed, params).await.map_err(|error| error.with_hint(hint))
            }
            result => result,
        }
    }

    /// Creates a table and copies a query's rows into it. If that fails, drops the table.
    pub(super) async fn create_table_as(
        &mut self,
        statement: &CreateTableAs,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        self.check_idle()?;
        if self.database.is_strict() {
            return Err(strict::refusal(
                "CREATE TABLE … AS",
                "write CREATE TABLE, then INSERT … SELECT",
            ));
        }
        let CreateTable { name, if_not_exists, .. } = &statement.table;
        if *if_not_exists && self.database.catalog().await.find(name).is_some() {
            return Ok(ResultSet::done(Tag::CreateTable));
        }
        let query = parsed.part(&Ast::Query(statement.query.clone()));
        let reads = self.database.begin_read_only(self.bound()).await?;
        let mut rows = reads.run_any(&query, params).await?;
        let table = definition(&statement.table, &rows)?;
        let mut receipt =
            self.apply_changes(&[change::Statement::CreateTable(table.clone())]).await?;
        let mut unfinished =
            Unfinished { database: self.database.clone(), table: Some(name.clone()) };
        let columns: Vec<&str> = table.columns.iter().map(|column| &column.name[..]).collect();
        let mut count: i64 = 0;
        let copied = async {
            while let Some(batch) = rows.try_next_batch().await? {
                let mutation = |mut row: Row| {
                    count += 1;
                    row.resize(columns.len(), Value::Int64(count));
                    Mutation::new(MutationKind::Insert, name, &columns, row)
                };
                let mutations: Vec<Mutation> = batch.into_iter().map(mutation).collect();
                let mut parts: Vec<&[Mutation]> = mutations.chunks(COPY_ROWS).rev().collect();
                while let Some(part) = parts.pop() {
                    match self.database.try_apply(part.to_vec()).await {
                        Err(error) if error.code() == Code::Limit && part.len() > 1 => {
                            parts.extend(part.chunks(part.len().div_ceil(2)).rev());
                        }
                        applied => receipt = applied?,
                    }
                }
            }
            Ok::<(), Error>(())
        };
        let copied = copied.await;
        unfinished.table = None;
        if let Err(error) = copied {
            return Err(match drop_table(&self.database, name.clone()).await {
                Ok(()) => error,
                Err(_) => error.with_hint(format!("table `{name}` is incomplete; drop it")),
            });
        }
        self.has_committed(receipt.clone());
        Ok(ResultSet::changed(Tag::CreateTable, count.unsigned_abs()).committed(receipt))
    }
}

/// Completes a table with the columns of a result. Without a key, it gets one that numbers the rows.
fn definition(declared: &CreateTable, rows: &ResultSet) -> Result<CreateTable> {
    let mut table = CreateTable { if_not_exists: false, ..declared.clone() };
    for (index, column) in rows.columns.iter().enumerate() {
        if !rows.is_named(index) {
            return Err(Error::new(
                Code::InvalidDefinition,
                format!("`{}` has no name", column.name),
            )
            .with_hint("name each column with AS"));
        }
        if matches!(column.data_type, Type::Struct | Type::Array(tables::Element::Struct)) {
            return Err(Error::unsupported(format!(
                "column `{}` cannot store a STRUCT",
                column.name
            ))
            .with_hint("convert it with TO_JSON"));
        }
        table.columns.push(ColumnDefinition::new(&column.name, column.data_type, false));
    }
    if table.primary_key.is_none() {
        let mut name = "rowid".to_owned();
        while table.columns.iter().any(|column| column.name.eq_ignore_ascii_case(&name)) {
            name.push('_');
        }
        let identity = Some(Sequence { start: 1, ..Sequence::default() });
        let key = ColumnDefinition::new(&name, Type::Int64, true);
        table.columns.push(ColumnDefinition { identity, hidden: true, ..key });
        table.primary_key = Some(vec![(name, false)]);
    }
    Ok(table)
}

async fn drop_table(database: &Arc<Database>, name: String) -> Result<()> {
    let change = change::Statement::DropTable { name, if_exists: true };
    database.session().apply_changes(&[change]).await.map(drop)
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
            let database = self.database.clone();
            // Nobody waits for the result. If it is an error, the table stays.
            runtime.spawn(async move { drop_table(&database, name).await });
        }
    }
}
