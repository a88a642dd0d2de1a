//! What a reader of a change stream gets.

use crate::catalog::stream::Capture;
use crate::value::{Type, Value, type_text};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// All changes that have committed at one timestamp (F18). A batch without changes says that the
/// stream has no other change up to its timestamp.
#[derive(Clone, Debug)]
pub struct ChangeBatch {
    pub(crate) timestamp: Timestamp,
    pub(crate) records: Vec<ChangeRecord>,
    pub(crate) continues: bool,
}

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The row is new, or replaces one that the transaction has deleted.
    Insert,
    /// The transaction has assigned a watched column.
    Update,
    /// The row is gone.
    Delete,
}

/// The net change of one row in one transaction.
#[derive(Clone, Copy, Debug)]
pub struct RowChange<'b> {
    record: &'b ChangeRecord,
    row: usize,
}

/// Neighbouring changes of one transaction, as the Cloud Spanner API groups them (F4).
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are those of the API's record")]
pub struct ChangeRecord {
    pub transaction: String,
    pub tag: String,
    pub is_system: bool,
    /// The position among the `total` records of the transaction.
    pub number: u32,
    pub total: u32,
    pub table: String,
    pub kind: ChangeKind,
    pub capture: Capture,
    pub columns: Vec<ChangedColumn>,
    /// For each row its key, new values and old values, with their positions in `columns`.
    pub rows: Vec<[Vec<(usize, Value)>; 3]>,
}

/// A column of a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedColumn {
    /// The name at the time of the change.
    pub name: String,
    /// The type.
    #[serde(with = "type_text")]
    pub data_type: Type,
    /// The name of its protocol buffer type.
    pub proto: Option<String>,
    /// Whether it is part of the primary key.
    pub is_key: bool,
    /// The position in its table, from 1.
    pub position: u32,
}

impl ChangeKind {
    /// `INSERT`, `UPDATE` or `DELETE`.
    pub fn name(self) -> &'static str {
        match self {
            ChangeKind::Insert => "INSERT",
            ChangeKind::Update => "UPDATE",
            ChangeKind::Delete => "DELETE",
        }
    }
}

impl ChangeBatch {
    /// A batch without changes.
    pub fn empty(timestamp: Timestamp) -> ChangeBatch {
        ChangeBatch { timestamp, records: Vec::new(), continues: false }
    }

    /// The commit timestamp. A reader that resumes after it loses and repeats nothing.
    pub fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    /// The changes, one transaction after the other. Each has its tables with parents first, and
    /// their rows in key order.
    pub fn changes(&self) -> impl Iterator<Item = RowChange<'_>> {
        self.records
            .iter()
            .flat_map(|record| (0..record.rows.len()).map(move |row| RowChange { record, row }))
    }

    /// Whether the next batch has the same timestamp. Only a reader in pages gets such a batch.
    pub fn continues(&self) -> bool {
        self.continues
    }

    /// The same changes as records.
    pub fn records(&self) -> &[ChangeRecord] {
        &self.records
    }
}

impl<'b> RowChange<'b> {
    /// The name of the table at the time of the change.
    pub fn table(self) -> &'b str {
        &self.record.table
    }

    /// The kind.
    pub fn kind(self) -> ChangeKind {
        self.record.kind
    }

    /// The id of the transaction.
    pub fn transaction(self) -> &'b str {
        &self.record.transaction
    }

    /// The tag of the transaction, which may be empty.
    pub fn tag(self) -> &'b str {
        &self.record.tag
    }

    /// The names and values of the primary key, in its order.
    pub fn key(self) -> impl Iterator<Item = (&'b str, &'b Value)> {
        self.part(0)
    }

    /// The new values that the stream's `value_capture_type` keeps.
    pub fn new_values(self) -> impl Iterator<Item = (&'b str, &'b Value)> {
        self.part(1)
    }

    /// The old values that the stream's `value_capture_type` keeps.
    pub fn old_values(self) -> impl Iterator<Item = (&'b str, &'b Value)> {
        self.part(2)
    }

    fn part(self, part: usize) -> impl Iterator<Item = (&'b str, &'b Value)> {
        let RowChange { record, row } = self;
        record.rows[row][part]
            .iter()
            .map(|(column, value)| (&record.columns[*column].name[..], value))
    }
}
