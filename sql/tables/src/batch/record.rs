//! The record of a batch: its statements, and how far it has come (J10).
//!
//! ```text
//! 00000000 'm' database:u32 name      in the root group; JSON
//! ```
//! Backups and copies omit these rows.

use crate::catalog::spelling::Spellings;
use crate::catalog::stored::meaning::Conversion;
use crate::catalog::{Catalog, Dialect, Phase, Unknown};
use crate::change::Change;
use crate::encoding::Prefix;
use crate::error::{Error, Result};
use crate::jobs::{Job, Kind};
use crate::value::{Type, type_text};
use futures::future::BoxFuture;
use proto::keys::{Row, Write};
use proto::{Key, KeyRange, root_rows};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

/// How long the record of a finished batch is kept.
pub const RESULT_KEPT: Duration = Duration::from_secs(24 * 3_600);
/// The maximum number of old records that one transaction deletes.
const DELETED_MAX: usize = 1_000;

/// The state of a batch after one of its changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    /// The name of the database, which is empty for `main`. A prefix can be reused (D3).
    pub database: String,
    /// All statements. They are removed when the batch has finished.
    #[serde(with = "crate::change::codec::list")]
    pub statements: Vec<Change>,
    /// The number of statements that are in the catalog. The last may still wait for `jobs`.
    pub applied: usize,
    /// The timestamps at which these statements took effect. A stored record lacks those that equal
    /// the timestamp of its row.
    pub commits: Vec<Timestamp>,
    /// The jobs that must end before the next change.
    pub jobs: Vec<AwaitedJob>,
    /// Whether `jobs` fill the indexes that the next statement needs.
    pub is_preparing: bool,
    /// Why the batch has stopped.
    pub failure: Option<Failure>,
    /// In a stored record, the spellings of each statement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spellings: Vec<Spellings>,
    /// Fields written by newer programs.
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// The error of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub message: String,
    pub hint: Option<String>,
}

/// A job that a change of the batch has started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AwaitedJob {
    pub kind: Kind,
    pub table: u32,
    pub element: Option<u32>,
    /// For a check, the rule that the column has if the check succeeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<ColumnRule>,
}

/// The properties of a column that a failed check reverts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ColumnRule {
    #[serde(rename = "type", with = "type_text")]
    data_type: Type,
    not_null: bool,
    commit_timestamp: bool,
}

/// A stored batch that has work left.
pub(crate) struct Unfinished {
    pub key: Key,
    pub(super) record: Record,
}

impl Record {
    /// Reads a row, and leaves its statements as they are stored.
    fn parse(row: &Row) -> Result<Record> {
        serde_json::from_slice(&row.value).map_err(|error| {
            Error::internal(format!("the record of a batch cannot be read: {error}"))
        })
    }

    pub fn decode(row: &Row, dialect: Dialect) -> Result<Record> {
        let mut record = Record::parse(row)?;
        record.commits.resize(record.applied, row.written);
        let spellings = std::mem::take(&mut record.spellings);
        for (change, spellings) in record.statements.iter_mut().zip(spellings) {
            if let Some(clauses) = change.clauses_mut() {
                clauses.spellings = spellings;
            }
        }
        for change in &mut record.statements {
            Conversion::Decode(dialect).change(change);
        }
        Ok(record)
    }

    /// Returns the write that stores the record.
    pub fn write(&self, key: &Key, dialect: Dialect) -> Write {
        let mut stored = self.clone();
        if self.is_finished() {
            stored.statements.clear();
        }
        for change in &mut stored.statements {
            Conversion::Encode(dialect).change(change);
        }
        let spellings = |change: &Change| Some(change.clauses()?.spellings.clone());
        stored.spellings =
            stored.statements.iter().map(spellings).map(Option::unwrap_or_default).collect();
        if stored.spellings.iter().all(Spellings::is_empty) {
            stored.spellings.clear();
        }
        let value = serde_json::to_vec(&stored);
        Write { key: key.clone(), value: Some(value.expect("a record has text keys only").into()) }
    }

    /// Whether no further statement will be applied.
    pub fn is_exhausted(&self) -> bool {
        self.failure.is_some() || self.applied >= self.statements.len()
    }

    pub fn is_finished(&self) -> bool {
        self.is_exhausted() && self.jobs.is_empty()
    }

    /// Whether a statement takes effect when `jobs` succeed. It does not if they only prepare it,
    /// or delete what it has dropped.
    pub fn awaits_proof(&self) -> bool {
        !self.is_preparing && self.jobs.iter().any(|job| job.kind != Kind::Clear)
    }

    /// Records that `jobs` have succeeded in the change that takes effect at `at`.
    pub fn prove(&mut self, at: Timestamp) {
        let decides = self.awaits_proof();
        if let Some(last) = self.commits.last_mut().filter(|_| decides) {
            *last = at;
        }
    }

    /// The index of the statement that waits for `jobs`.
    pub fn waiting(&self) -> usize {
        if self.is_preparing { self.applied } else { self.applied.saturating_sub(1) }
    }
}

impl ColumnRule {
    pub fn of(column: &crate::catalog::Column) -> ColumnRule {
        let data_type = column.data_type.stored();
        let not_null = column.not_null;
        ColumnRule { data_type, not_null, commit_timestamp: column.commit_timestamp }
    }
}

impl AwaitedJob {
    /// Returns the job, or `None` if its table has left the catalog.
    pub fn job(&self, catalog: &Catalog) -> Option<Job> {
        let dropped = || catalog.dropping().into_iter().find(|table| table.id() == self.table);
        let table = catalog.by_id(self.table).cloned().or_else(dropped)?;
        Some(Job { kind: self.kind, table, element: self.element })
    }

    /// Whether the job may still fail. The deletion of what was dropped cannot fail.
    pub fn is_undecided(&self, catalog: &Catalog) -> bool {
        let (Some(table), Some(element)) = (catalog.by_id(self.table), self.element) else {
            return false;
        };
        self.kind != Kind::Clear
            && crate::catalog::work::pending(table.definition()).contains(&(self.kind, element))
    }

    /// Whether a job that has ended has succeeded. The catalog decides, because the job's own
    /// record expires.
    pub fn has_succeeded(&self, catalog: &Catalog) -> bool {
        let table = catalog.by_id(self.table).map(|table| table.definition());
        let (Some(table), Some(id)) = (table, self.element) else {
            return self.kind == Kind::Clear;
        };
        match self.kind {
            Kind::Clear => true,
            Kind::Fill => table.indexes.iter().any(|i| i.id == id && i.phase == Phase::Public),
            Kind::Compute => table.column(id).is_some(),
            Kind::Check => table.column(id).map(ColumnRule::of) == self.rule,
            Kind::Validate => {
                table.checks.iter().any(|check| check.id == id)
                    || table.foreign_keys.iter().any(|key| key.id == id)
                    || table.parent_rule.is_some_and(|rule| rule.id == id)
            }
        }
    }
}

/// Returns the key of a batch. With an empty name, this is the prefix of all batches of a database.
pub(super) fn key(database: Prefix, name: &str) -> Key {
    let database = database.as_bytes().first_chunk::<4>().copied().unwrap_or_default();
    root_rows::key(root_rows::BATCH, &[&database[..], name.as_bytes()].concat())
}

/// Returns the unfinished batches of the database with this prefix and name.
pub(crate) fn unfinished<'a>(
    client: &'a Client,
    prefix: Prefix,
    database: &'a str,
    dialect: Dialect,
) -> BoxFuture<'a, Result<Vec<Unfinished>>> {
    Box::pin(async move {
        let range = KeyRange::prefix(&key(prefix, ""));
        let mut found = Vec::new();
        for row in client.snapshot(TimestampBound::Strong)?.scan_all(&range).await? {
            let record = Record::decode(&row, dialect)?;
            if record.database == database && !record.is_finished() {
                found.push(Unfinished { key: row.key, record });
            }
        }
        Ok(found)
    })
}

/// Deletes the records that have not changed for [`RESULT_KEPT`], if their batch has finished, or
/// if their database is not among `databases`.
pub(crate) fn expire<'a>(client: &'a Client, databases: &'a [Prefix]) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let oldest = snapshot.timestamp().minus(RESULT_KEPT);
        let is_unused = |row: &Row| {
            Record::parse(row).is_ok_and(|record| record.is_finished())
                || !databases.iter().any(|prefix| row.key.starts_with(&key(*prefix, "")))
        };
        let mut rows =
            snapshot.scan_all(&KeyRange::prefix(&root_rows::key(root_rows::BATCH, b""))).await?;
        rows.retain(|row| row.written < oldest && is_unused(row));
        for rows in rows.chunks(DELETED_MAX) {
            let delete = |txn: ReadWrite| async move {
                rows.iter().for_each(|row| txn.delete(row.key.clone()));
                Ok::<(), Error>(())
            };
            client.run(delete).await?;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::{Expression, TableChange};

    fn with_default(text: &str) -> Record {
        let default = Some(Expression::new(text.into()));
        let change = TableChange::SetDefault { name: "d".into(), default };
        let alter = Change::AlterTable { name: "t".into(), change, clauses: Default::default() };
        Record { statements: vec![alter], ..Record::default() }
    }

    #[test]
    fn the_statements_of_an_unfinished_batch_keep_their_meaning() {
        let (key, dialect) = (Key::default(), Dialect::GoogleSql);
        let decode = |value| {
            let row = Row { key: key.clone(), value, written: Timestamp::MIN };
            Record::decode(&row, dialect).unwrap()
        };
        let record = with_default("s::DATE");
        assert_eq!(decode(record.write(&key, dialect).value.unwrap()), record);
        // Before level 7, a text was stored without a mark.
        let unmarked = serde_json::to_vec(&record).unwrap();
        assert_eq!(decode(unmarked.into()), with_default("s::PLAIN_DATE"));
    }
}
