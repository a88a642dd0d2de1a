//! Reads one page from a list of ranges, in either direction (R7, R8).
//!
//! A page comes from the group that holds the first keys. It ends at the latest where the keys of
//! another group begin, so a read locks nothing in groups that its caller may never reach.

use super::Placement;
use futures::future::try_join_all;
use proto::operation::Selection;
use proto::page::RowRef;
use proto::ranges::{RANGES_MAX, RangeRead};
use proto::{Error, GroupId, Key, KeyRange, Page, Rows};
use std::collections::BTreeMap;
use std::future::Future;

/// A request takes no further range once the bounds of its ranges have this many bytes.
const BOUNDS_BYTES_MAX: usize = 256 << 10;

/// A snapshot or a read-write transaction.
pub(super) trait Source: Sync {
    /// Reads a page of stored rows.
    fn stored(
        &self,
        group: GroupId,
        what: Selection,
    ) -> impl Future<Output = Result<Page, Error>> + Send;

    /// Applies the transaction's own writes to a page of stored rows.
    fn with_own_writes(&self, group: GroupId, read: &RangeRead, page: Page) -> Result<Page, Error>;
}

/// The requests for one page.
pub(super) struct Plan {
    /// The groups that hold the first keys, each with its part of the read. There are several only
    /// if keys are distributed by hash.
    pub parts: Vec<(GroupId, RangeRead)>,
    /// Where the parts end, or `None` if they cover all ranges.
    pub resume: Option<Key>,
}

impl Plan {
    /// Plans the first page of a read.
    ///
    /// # Errors
    /// `InvalidArgument` if the read is not valid.
    pub fn new(placement: &dyn Placement, read: &RangeRead) -> Result<Plan, Error> {
        read.check()?;
        let mut groups: BTreeMap<GroupId, Vec<KeyRange>> = BTreeMap::new();
        let mut resume = None;
        let mut bytes = 0;
        for (index, range) in read.in_order().enumerate() {
            if index == RANGES_MAX || bytes >= BOUNDS_BYTES_MAX {
                resume = Some(read.before(range));
                break;
            }
            bytes += range.start.len() + range.end.len();
            let is_first = groups.is_empty();
            for (group, piece) in placement.pieces_of(range) {
                let edge = read.before(&piece);
                if edge == read.before(range) && (is_first || groups.contains_key(&group)) {
                    groups.entry(group).or_default().push(piece);
                } else {
                    resume = read.nearer(resume, Some(edge));
                }
            }
            if resume.is_some() {
                break;
            }
        }
        let part = |(group, mut ranges): (GroupId, Vec<KeyRange>)| {
            if read.is_backward {
                ranges.reverse();
            }
            (group, read.of(read.of(ranges).covered(resume.as_ref())))
        };
        let mut parts: Vec<(GroupId, RangeRead)> = groups.into_iter().map(part).collect();
        if parts.len() > 1 {
            // Their pages are merged up to the end of the shortest.
            parts.iter_mut().for_each(|(_, part)| part.unfold());
        }
        Ok(Plan { parts, resume })
    }

    /// Reads the page.
    pub async fn run(self, source: &impl Source, read: &RangeRead) -> Result<Page, Error> {
        let pages = self.parts.iter().map(|(group, part)| async move {
            let Some(what) = Selection::ranges(part.clone()) else { return Ok(Page::default()) };
            let page = source.stored(*group, what).await?;
            source.with_own_writes(*group, part, page)
        });
        let mut pages = try_join_all(pages).await?;
        let ends = pages.iter().map(|page| page.resume.clone());
        let resume = ends.fold(self.resume, |one, other| read.nearer(one, other));
        let rows = match &mut pages[..] {
            [only] => std::mem::take(&mut only.rows),
            several => merge(read, several, resume.as_ref()),
        };
        Ok(read.finish(Page { rows, resume }))
    }
}

/// Merges the rows of several groups, up to `resume`.
fn merge(read: &RangeRead, pages: &[Page], resume: Option<&Key>) -> Rows {
    let all = pages.iter().flat_map(|page| page.rows.iter());
    let mut all: Vec<RowRef<'_>> = all.filter(|row| read.reaches(resume, row.key)).collect();
    all.sort_by_key(|row| row.key);
    if read.is_backward {
        all.reverse();
    }
    let mut rows = Rows::default();
    all.into_iter().for_each(|row| rows.push(row.key, row.value, row.written));
    rows
}
