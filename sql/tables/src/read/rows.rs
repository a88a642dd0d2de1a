//! Reads a table's rows or an index's entries in key order, using bounded memory.

use super::reader::Reader;
use crate::catalog::{Path, Table};
use crate::read::pages;
use crate::value::{Row, Value};
use crate::{Error, Result};
use proto::keys::prefix_end;
use proto::{Key, KeyRange};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use txn::client::Snapshot;

/// The maximum number of rows per page, and of keys per point-read request.
const PAGE_ROWS: u32 = 1_024;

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

impl Span {
    /// All rows.
    pub fn all() -> Span {
        let start = Row::new();
        let end = Row::new();
        Span::Between { start, start_included: true, end, end_included: true }
    }
}

/// The next keys to read.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Keys(Vec<Key>),
    Range(KeyRange),
}

/// Rows in key order. All of them are read at one timestamp, or under locks.
pub struct TableRows {
    reader: Reader,
    table: Arc<Table>,
    /// The position of the index to read, or `None` to read the table's rows.
    index: Option<usize>,
    rest: VecDeque<Part>,
}

impl TableRows {
    /// All rows of a table.
    pub fn new(snapshot: Snapshot, table: Arc<Table>) -> TableRows {
        let rest = VecDeque::from([Part::Range(table.range())]);
        TableRows { reader: Reader::Snapshot(snapshot), table, index: None, rest }
    }

    /// Creates a reader for the rows in `spans`. It returns each row only once.
    ///
    /// If `index` is the position of an index, the entries of that index are read. The returned
    /// rows then have values in the indexed, stored and primary key columns, and NULL in all other
    /// columns.
    ///
    /// # Errors
    /// A key has too many values, or a single-row key has too few.
    pub fn within(
        reader: Reader,
        table: Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
    ) -> Result<TableRows> {
        let rest = parts(path_of(&table, index), spans)?;
        Ok(TableRows { reader, table, index, rest })
    }

    /// Leaves out the rows whose stored keys lie outside a range.
    #[must_use]
    pub fn clipped(mut self, to: &KeyRange) -> TableRows {
        self.rest.retain_mut(|part| match part {
            Part::Keys(keys) => {
                keys.retain(|key| to.contains(key));
                !keys.is_empty()
            }
            Part::Range(range) => range.common(to).map(|common| *range = common).is_some(),
        });
        self
    }

    /// Returns the next page of rows, with all columns, or `None` after the last row. A page can be
    /// empty even if more rows follow.
    ///
    /// # Errors
    /// A read failed, or a row is damaged (`Internal`).
    pub async fn next_page(&mut self) -> Result<Option<Vec<Row>>> {
        self.next_page_of(PAGE_ROWS).await
    }

    /// Like [`next_page`](Self::next_page), but asks each group for at most `rows` rows from a
    /// range. A read-write transaction locks only the keys that it has read.
    ///
    /// # Errors
    /// A read failed, or a row is damaged (`Internal`).
    pub async fn next_page_of(&mut self, rows: u32) -> Result<Option<Vec<Row>>> {
        let Some(found) = self.next_stored(rows).await? else { return Ok(None) };
        let path = path_of(&self.table, self.index);
        let columns = self.table.columns();
        let row = |(key, value): &(Key, proto::Value)| path.decode(columns, key, value).transpose();
        found.iter().filter_map(row).collect::<Result<Vec<Row>>>().map(Some)
    }

    /// Reads the remaining rows, and returns their count and the total length of their keys and
    /// values in bytes.
    ///
    /// # Errors
    /// A read failed.
    pub async fn measure(mut self) -> Result<(u64, u64)> {
        let mut rows = 0;
        let mut bytes = 0;
        while let Some(found) = self.next_stored(PAGE_ROWS).await? {
            rows += found.len() as u64;
            bytes += found.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
        }
        Ok((rows, bytes))
    }

    /// Returns the next rows in their stored form, or `None` after the last row.
    async fn next_stored(&mut self, rows: u32) -> Result<Option<Vec<(Key, proto::Value)>>> {
        let path = path_of(&self.table, self.index);
        let found = match self.rest.pop_front() {
            None => return Ok(None),
            Some(Part::Keys(keys)) => {
                let values = self.reader.get_many(&keys).await?;
                let found = keys.into_iter().zip(values);
                found.filter_map(|(key, value)| Some((key, value?))).collect()
            }
            Some(Part::Range(range)) => {
                let page = pages::within(&self.reader, path, &range, rows).await?;
                if let Some(start) = page.next {
                    self.rest.push_front(Part::Range(KeyRange { start, end: range.end }));
                }
                page.rows.into_iter().map(|row| (row.key, row.value)).collect()
            }
        };
        Ok(Some(found))
    }
}

fn path_of(table: &Table, index: Option<usize>) -> &Path {
    index.map_or(table.path(), |index| table.indexes()[index].path())
}

/// Returns the keys that `spans` cover, in ascending order and without duplicates.
fn parts(path: &Path, spans: &[Span]) -> Result<VecDeque<Part>> {
    let mut keys = BTreeSet::new();
    let mut ranges = Vec::new();
    for span in spans {
        match span {
            Span::Row(values) => {
                check_length(path, values, true)?;
                keys.insert(path.layout().encode(values)?);
            }
            Span::Between { start, start_included, end, end_included } => {
                check_length(path, start, false)?;
                check_length(path, end, false)?;
                let bound = |values: &[Value], is_behind| {
                    if is_behind {
                        prefix_end(&path.layout().encode_prefix(values))
                    } else {
                        Key::from(path.layout().encode_prefix(values))
                    }
                };
                let start = bound(start, !start_included);
                let end = bound(end, *end_included);
                ranges.push(KeyRange { start, end });
            }
        }
    }
    Ok(in_order(keys, disjoint(ranges)))
}

fn check_length(path: &Path, values: &[Value], is_whole: bool) -> Result<()> {
    let expected = path.parts().len();
    let found = values.len();
    if found > expected || (is_whole && found < expected) {
        return Err(Error::type_error(format!(
            "wrong number of key parts: expected {expected}, found {found}"
        )));
    }
    Ok(())
}

/// Sorts ranges, and merges those that overlap.
fn disjoint(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by(|one, other| one.start.cmp(&other.start));
    let mut united: Vec<KeyRange> = Vec::with_capacity(ranges.len());
    for range in ranges {
        match united.last_mut() {
            Some(last) if range.start <= last.end => last.end = range.end.max(last.end.clone()),
            _ => united.push(range),
        }
    }
    united
}

/// Merges individual keys and ranges into key order. Keys that fall inside a range are omitted.
fn in_order(keys: BTreeSet<Key>, ranges: Vec<KeyRange>) -> VecDeque<Part> {
    let mut parts = VecDeque::new();
    let mut keys = keys.into_iter().peekable();
    for range in ranges {
        let before: Vec<Key> =
            std::iter::from_fn(|| keys.next_if(|key| *key < range.start)).collect();
        while keys.next_if(|key| range.contains(key)).is_some() {}
        parts.extend(requests(&before));
        parts.push_back(Part::Range(range));
    }
    let after: Vec<Key> = keys.collect();
    parts.extend(requests(&after));
    parts
}

/// Splits keys into requests of limited size.
fn requests(keys: &[Key]) -> impl Iterator<Item = Part> {
    keys.chunks(PAGE_ROWS as usize).map(|keys| Part::Keys(keys.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> Key {
        Key::copy_from_slice(text.as_bytes())
    }

    fn range(start: &str, end: &str) -> KeyRange {
        KeyRange { start: key(start), end: key(end) }
    }

    #[test]
    fn overlapping_ranges_are_united() {
        let all = vec![range("m", "p"), range("a", "c"), range("b", "d"), range("d", "e")];
        assert_eq!(disjoint(all), [range("a", "e"), range("m", "p")]);
        assert_eq!(disjoint(vec![range("c", "b")]), []);
        assert_eq!(disjoint(vec![range("a", "z"), range("b", "c")]), [range("a", "z")]);
    }

    #[test]
    fn keys_and_ranges_are_read_in_order_and_once() {
        let keys = ["a", "c", "n", "q", "r"].map(key).into_iter().collect();
        let found = in_order(keys, vec![range("b", "d"), range("m", "p")]);
        let expected = [
            Part::Keys(vec![key("a")]),
            Part::Range(range("b", "d")),
            Part::Range(range("m", "p")),
            Part::Keys(vec![key("q"), key("r")]),
        ];
        assert_eq!(found, expected);
    }
}
