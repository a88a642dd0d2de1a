//! Access paths, and the rows that they find.

use crate::catalog::{Path, Table, TableIndex};
use crate::convert::{FromLive, Release, ToLive};
use crate::{Result, Row, Value};
use proto::request::LockMode;
use proto::{GroupId, Key, KeyRange, Page};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use txn::client::{ReadWrite, Snapshot};

pub use live::read::{BASE_TABLE, Comparison, KeySet};

/// How a scan reads a table's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// The primary key.
    Table,
    /// Reads only the entries of the index at this position in the table. They contain all needed
    /// columns.
    Entries(usize),
    /// Reads the index entries, and then the rows that they point to.
    Rows(usize),
}

impl Way {
    /// Returns the path that is scanned.
    pub fn path(self, table: &Table) -> &Path {
        match self {
            Way::Table => table.path(),
            Way::Entries(index) | Way::Rows(index) => table.indexes()[index].path(),
        }
    }

    /// Returns the index that is scanned.
    pub fn index(self, table: &Table) -> Option<&TableIndex> {
        match self {
            Way::Table => None,
            Way::Entries(index) | Way::Rows(index) => Some(&table.indexes()[index]),
        }
    }
}

/// A query's constraints, keyed by column position.
pub type Constraints = BTreeMap<usize, Constraint>;

/// The conditions on one column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Constraint {
    /// The column has one of these values.
    pub among: Option<Vec<Value>>,
    /// The lower bound, and whether it is inclusive.
    pub lower: Option<(Value, bool)>,
    /// The upper bound, and whether it is inclusive.
    pub upper: Option<(Value, bool)>,
    /// Whether the filter has `IS NOT NULL`.
    pub not_null: bool,
}

/// The transaction through which a query reads rows.
#[derive(Clone)]
pub enum Reader {
    /// A snapshot at one timestamp, without locks.
    Snapshot(Snapshot),
    /// The newest rows and the transaction's own writes, with locks taken in this mode.
    ReadWrite(ReadWrite, LockMode),
}

/// A set of keys in a table or index. Values are given in key column order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Span {
    /// The row with this key, which has a value for every key column.
    Row(Row),
    /// The rows between two keys. A bound may specify only the leading key columns, in which case
    /// it stands for all keys that begin with these values.
    Between {
        /// The first key.
        start: Row,
        /// Whether rows with the key `start` are included.
        start_included: bool,
        /// The last key.
        end: Row,
        /// Whether rows with the key `end` are included.
        end_included: bool,
    },
}

/// Rows in key order. All of them are read at one timestamp, or under locks.
pub struct TableRows {
    live: live::read::TableRows,
    keeps_nanos: bool,
}

impl FromLive<live::read::AccessPath> for Way {
    fn from_live(live: live::read::AccessPath) -> Way {
        match live {
            live::read::AccessPath::Table => Way::Table,
            live::read::AccessPath::Entries(index) => Way::Entries(index),
            live::read::AccessPath::Rows(index) => Way::Rows(index),
        }
    }
}

impl ToLive for Constraint {
    type Live = live::read::Constraint;
    fn to_live(&self) -> Self::Live {
        let Constraint { among, lower, upper, not_null } = self;
        live::read::Constraint {
            among: among.to_live(),
            lower: lower.to_live(),
            upper: upper.to_live(),
            not_null: *not_null,
        }
    }
}

impl FromLive<live::read::Constraint> for Constraint {
    fn from_live(live: live::read::Constraint) -> Constraint {
        let live::read::Constraint { among, lower, upper, not_null } = live;
        Constraint {
            among: among.release(),
            lower: lower.release(),
            upper: upper.release(),
            not_null,
        }
    }
}

impl ToLive for Reader {
    type Live = live::read::Reader;
    fn to_live(&self) -> Self::Live {
        match self.clone() {
            Reader::Snapshot(snapshot) => live::read::Reader::Snapshot(snapshot),
            Reader::ReadWrite(txn, mode) => live::read::Reader::ReadWrite(txn, mode),
        }
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_live().fmt(f)
    }
}

impl ToLive for Span {
    type Live = live::read::Span;
    fn to_live(&self) -> Self::Live {
        match self {
            Span::Row(key) => live::read::Span::Row(key.to_live()),
            Span::Between { start, start_included, end, end_included } => {
                live::read::Span::Between {
                    start: start.to_live(),
                    start_included: *start_included,
                    end: end.to_live(),
                    end_included: *end_included,
                }
            }
        }
    }
}

impl FromLive<live::read::TableRows> for TableRows {
    fn from_live(live: live::read::TableRows) -> TableRows {
        TableRows { live, keeps_nanos: false }
    }
}

impl Constraint {
    /// Adds the condition that the column has one of these values.
    pub fn narrow(&mut self, values: Vec<Value>) {
        let mut live = self.to_live();
        live.narrow(values.to_live());
        *self = live.release();
    }

    /// Adds a comparison. If there are several lower bounds, or several upper bounds, only the
    /// first is used.
    pub fn compare(&mut self, comparison: Comparison, value: Value) {
        let mut live = self.to_live();
        live.compare(comparison, value.to_live());
        *self = live.release();
    }

    /// Whether the filters reject every row that has NULL in the column.
    pub fn excludes_null(&self) -> bool {
        self.to_live().excludes_null()
    }
}

impl Reader {
    /// Returns the values for `keys`, in the same order.
    pub async fn get_many(&self, keys: &[Key]) -> Result<Vec<Option<proto::Value>>> {
        Ok(self.to_live().get_many(keys).await?)
    }

    /// Returns a page of a range. `group` is the last known owner of the range; another group may
    /// hold the range by now.
    pub async fn scan_page(&self, group: GroupId, range: &KeyRange, rows: u32) -> Result<Page> {
        Ok(self.to_live().scan_page(group, range, rows).await?)
    }

    /// Whether this is a snapshot whose timestamp is fixed. Only such a reader may read more rows
    /// than a query needs. In other readers, the extra reads would take more locks (X1), or fix the
    /// timestamp (R4).
    pub fn is_fixed(&self) -> bool {
        self.to_live().is_fixed()
    }

    /// Splits a range by the groups that hold it.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.to_live().pieces_of(range)
    }
}

impl Span {
    /// All rows.
    pub fn all() -> Span {
        let start = Row::new();
        let end = Row::new();
        Span::Between { start, start_included: true, end, end_included: true }
    }
}

impl TableRows {
    /// All rows of a table.
    pub fn new(snapshot: Snapshot, table: Arc<Table>) -> TableRows {
        live::read::TableRows::new(snapshot, table.live().clone()).release()
    }

    /// Creates a reader for the rows in `spans`. It returns each row only once.
    pub fn within(
        reader: Reader,
        table: Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
    ) -> Result<TableRows> {
        live::read::TableRows::within(
            reader.to_live(),
            table.live().clone(),
            index,
            &spans.to_live(),
        )
        .release()
    }

    /// Keeps the nanoseconds of timestamps; see [`Value::timestamp_with_nanos`].
    #[must_use]
    pub fn with_nanos(self) -> TableRows {
        TableRows { keeps_nanos: true, ..self }
    }

    /// Returns the next page of rows, with all columns, or `None` after the last row. A page can be
    /// empty even if more rows follow.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Row>>> {
        let page = self.live.next_page().await?;
        Ok(self.released(page))
    }

    /// Like [`next_page`](Self::next_page), but asks each group for at most `rows` rows from a
    /// range. A read-write transaction locks only the keys that it has read.
    pub async fn next_page_of(&mut self, rows: u32) -> Result<Option<Vec<Row>>> {
        let page = self.live.next_page_of(rows).await?;
        Ok(self.released(page))
    }

    /// Reads the remaining rows, and returns their count and the total length of their keys and
    /// values in bytes.
    pub async fn measure(self) -> Result<(u64, u64)> {
        Ok(self.live.measure().await?)
    }

    fn released(&self, page: Option<Vec<live::Row>>) -> Option<Vec<Row>> {
        let mut rows: Vec<Row> = page?.release();
        if !self.keeps_nanos {
            rows.iter_mut().flatten().for_each(Value::drop_nanos);
        }
        Some(rows)
    }
}

/// Chooses how to read the rows that satisfy the constraints. `columns` are the needed columns, and
/// `forced` is the name of the index to use.
pub fn choose(
    table: &Table,
    known: &Constraints,
    columns: &[usize],
    forced: Option<&str>,
) -> Result<Way> {
    live::read::choose(table.live(), &known.to_live(), columns, forced).release()
}

/// Returns the keys in a path that a scan must read to find all rows that satisfy the constraints.
pub fn keys(path: &Path, known: &Constraints) -> KeySet {
    live::read::keys(path.live(), &known.to_live())
}

/// Plants or removes the `null-filter-ignored` fault in this thread.
#[cfg(feature = "plants")]
pub fn plant_null_filter_ignored(is_planted: bool) {
    proto::plant::plant_in_thread(is_planted.then_some(live::plants::NULL_FILTER_IGNORED));
}
