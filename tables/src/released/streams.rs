//! What a reader of a change stream gets.

use crate::Value;
use crate::convert::{FromLive, Release};
use live::ChangeKind;
use truetime::Timestamp;

/// All changes that have committed at one timestamp. A batch without changes says that the
/// stream has no other change up to its timestamp.
#[derive(Clone, Debug)]
pub struct ChangeBatch {
    timestamp: Timestamp,
    records: Vec<Changed>,
}

/// Neighbouring changes of one transaction in one table.
#[derive(Clone, Debug)]
struct Changed {
    transaction: String,
    tag: String,
    table: String,
    kind: ChangeKind,
    columns: Vec<String>,
    /// For each row its key, new values and old values, with their positions in `columns`.
    rows: Vec<[Vec<(usize, Value)>; 3]>,
}

/// The net change of one row in one transaction.
#[derive(Clone, Copy, Debug)]
pub struct RowChange<'b> {
    record: &'b Changed,
    row: usize,
}

impl FromLive<live::ChangeBatch> for ChangeBatch {
    fn from_live(live: live::ChangeBatch) -> ChangeBatch {
        let timestamp = live.timestamp();
        let values = |values: Vec<(usize, live::Value)>| {
            values.into_iter().map(|(column, value)| (column, value.release())).collect()
        };
        let record = |record: live::internal::ChangeRecord| Changed {
            transaction: record.transaction,
            tag: record.tag,
            table: record.table,
            kind: record.kind,
            columns: record.columns.into_iter().map(|column| column.name).collect(),
            rows: record.rows.into_iter().map(|row| row.map(values)).collect(),
        };
        ChangeBatch { timestamp, records: live.into_records().into_iter().map(record).collect() }
    }
}

impl ChangeBatch {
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
        record.rows[row][part].iter().map(|(column, value)| (&record.columns[*column][..], value))
    }
}
