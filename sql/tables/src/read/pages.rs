//! Reads a key range page by page.

use crate::catalog::Path;
use crate::error::{Error, Result};

use crate::read::Pages;
use futures::future::try_join_all;
use proto::keys::Row;
use proto::{Key, KeyRange};
use txn::client::{Client, Snapshot, TimestampBound};

/// Rows in key order.
pub(crate) struct Page {
    pub rows: Vec<Row>,
    /// Whether these rows are contiguous, with no rows from other tables between them.
    pub is_dense: bool,
    /// The key at which the next page begins, or `None` if this is the last page.
    pub next: Option<Key>,
}

impl Page {
    /// Ends the page before its first marker. The next page begins after the retired keys (Z13).
    pub fn skip_retired(&mut self) {
        let marked =
            |(index, row): (usize, &Row)| Some((index, proto::retired::range_of(&row.key)?));
        if let Some((index, range)) = self.rows.iter().enumerate().find_map(marked) {
            self.rows.truncate(index);
            self.next = Some(range.end);
        }
    }
}

/// Reads the next page of a path's rows, starting at `from`. Each page uses its own snapshot, so a
/// long job does not depend on how long old versions are kept.
pub(crate) async fn next(client: &Client, path: &Path, from: &Key, rows: u32) -> Result<Page> {
    at(&client.snapshot(TimestampBound::Strong)?, path, from, rows).await
}

/// Reads the next page of a path's rows, starting at `from`.
pub(crate) async fn at(snapshot: &Snapshot, path: &Path, from: &Key, rows: u32) -> Result<Page> {
    within(snapshot, path, &KeyRange { start: from.clone(), end: path.range().end }, rows).await
}

/// Reads the first page of a path's rows within a range.
pub(crate) async fn within(
    reader: &impl Pages,
    path: &Path,
    range: &KeyRange,
    rows: u32,
) -> Result<Page> {
    let end = &range.end;
    let page = first(reader, range, rows).await?;
    // Rows from related tables are interleaved with this table's rows, so start the next page after
    // them.
    let next_own = page.rows.last().and_then(|row| path.layout().next_own(&row.key));
    let next = page.next.map(|next| next_own.map_or(next.clone(), |own| own.max(next)));
    let next = next.filter(|next| end.is_empty() || next < end);
    let read = page.rows.len();
    let is_own = |row: &Row| path.layout().is_own(&row.key);
    let rows: Vec<Row> = page.rows.into_iter().filter(is_own).collect();
    Ok(Page { is_dense: rows.len() == read, rows, next })
}

/// Reads the first rows in a range. If several groups hold rows at the start of the range, their
/// rows are merged.
pub(crate) async fn first(reader: &impl Pages, range: &KeyRange, rows: u32) -> Result<Page> {
    let pieces = reader.pieces(range).into_iter();
    let here = pieces.filter(|(_, piece)| piece.start == range.start);
    let read = |(group, piece): (_, KeyRange)| async move {
        let page = reader.page(group, &piece, rows).await?;
        let next = page.resume.or_else(|| (piece.end != range.end).then(|| piece.end.clone()));
        Ok::<_, Error>((page.rows, next))
    };
    let (rows, ends): (Vec<_>, Vec<_>) = try_join_all(here.map(read)).await?.into_iter().unzip();
    let next = ends.into_iter().flatten().min();
    let mut rows: Vec<Row> = rows.into_iter().flatten().collect();
    rows.retain(|row| next.as_ref().is_none_or(|next| row.key < *next));
    rows.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(Page { rows, is_dense: true, next })
}

/// The keys at which the second and all later pages of a range begin, but at most `most`.
///
/// # Errors
/// A group is unavailable.
pub async fn marks(
    snapshot: &Snapshot,
    range: &KeyRange,
    rows: u32,
    most: usize,
) -> Result<Vec<Key>> {
    let mut marks: Vec<Key> = Vec::new();
    while marks.len() < most {
        let start = marks.last().unwrap_or(&range.start).clone();
        let page = first(snapshot, &KeyRange { start, end: range.end.clone() }, rows).await?;
        let Some(next) = page.next.filter(|next| range.contains(next)) else { break };
        marks.push(next);
    }
    Ok(marks)
}

/// Whether a range has more rows than a commit without staging. Reads only that many.
pub(crate) async fn is_large(client: &Client, mut range: KeyRange) -> Result<bool> {
    let (snapshot, sizes) = (client.snapshot(TimestampBound::Strong)?, client.sizes());
    let (mut keys, mut bytes) = (0, 0);
    loop {
        let page = first(&snapshot, &range, sizes.portion_keys as u32).await?;
        keys += page.rows.len();
        bytes += page.rows.iter().map(|row| row.key.len() + row.value.len()).sum::<usize>();
        match page.next {
            Some(next) if !sizes.is_large(keys, bytes) => range.start = next,
            _ => return Ok(sizes.is_large(keys, bytes)),
        }
    }
}
