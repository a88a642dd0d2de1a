//! Compares a group's replicas while they are serving requests (P2).
//!
//! A replica serves a read at a timestamp from its own tablet, once it has applied all commits up
//! to that timestamp (R1). A page read at one timestamp must therefore be identical on all
//! replicas. The majority's page is taken to be correct. A replica that returns a different page
//! has lost or altered agreed data.
//!
//! ```text
//!   n1   a b c d │ resume at e      the length of a page depends on the program's version,
//!   n2   a b c d │ resume at e      so only the rows before the first `resume` are compared:
//!   n3   a b │ resume at c          a b; the next comparison starts at c
//! ```
//!
//! A replica returns no page if it is restarting, has not reached the timestamp, or has already
//! collected the versions. A missing page does not count as a difference, but a majority must
//! return pages.
//!
//! Only the versions that are visible at that timestamp are compared, not older versions or locks.

use super::Client;
use super::read_only::unexpected;
use futures::future::join_all;
use proto::operation::Operation;
use proto::request::{Found, ReadAt, ReadSet, ReplyBody};
use proto::{Error, GroupId, Key, KeyRange, NodeId, Page};
use std::time::Duration;
use truetime::Timestamp;

/// How far in the past the compared snapshot is. Replicas have usually caught up to that point and
/// need not wait.
const AGE: Duration = Duration::from_secs(1);

/// The result of [`Client::compare`] for one page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compared {
    /// The timestamp at which the replicas were read.
    pub at: Timestamp,
    /// The replicas that returned different rows from the majority.
    pub differing: Vec<NodeId>,
    /// The first key that was not compared, or `None` if the end of the range was reached.
    pub resume: Option<Key>,
}

impl Client {
    /// Reads the first page of a range from each of `replicas` and compares the pages. `replicas`
    /// must contain all the group's voters that have a tablet, because a majority of them must
    /// agree.
    ///
    /// # Errors
    /// Returns `FailedPrecondition` unless a majority of the replicas return the same rows, and
    /// `ClockUnavailable` if the client has no clock bound.
    pub async fn compare(
        &self,
        group: GroupId,
        range: &KeyRange,
        replicas: &[NodeId],
    ) -> Result<Compared, Error> {
        let at = self.now()?.earliest().minus(AGE);
        let pages_of = join_all(
            replicas
                .iter()
                .map(|node| async move { (*node, self.page_of(*node, group, range, at).await) }),
        );
        let mut pages = Vec::new();
        let mut silent = String::new();
        for (node, page) in pages_of.await {
            match page {
                Ok(page) => pages.push((node, page)),
                Err(error) => silent += &format!("; {node}: {error}"),
            }
        }
        let resume = align(&mut pages);
        let Some(differing) = judge(&pages, replicas.len()) else {
            let answered = pages.len();
            let all = replicas.len();
            return Err(Error::FailedPrecondition(format!(
                "no majority of {all} replicas of {group} holds the same; {answered} answered{silent}"
            )));
        };
        Ok(Compared { at, differing, resume })
    }

    async fn page_of(
        &self,
        node: NodeId,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
    ) -> Result<Page, Error> {
        let what = ReadSet::Range { range: range.clone(), max_rows: u32::MAX };
        let body = Operation::Snapshot { at: ReadAt::Exactly(at), what: what.into() };
        match self.inner.router.call_node(node, group, body).await?.body {
            ReplyBody::Snapshot { found: Found::Page(page), .. } => Ok(page),
            other => Err(unexpected(&other)),
        }
    }
}

/// Truncates all pages to the end of the shortest one. Returns the first key that was cut off, or
/// `None` if all pages reach the end of the range.
fn align(pages: &mut [(NodeId, Page)]) -> Option<Key> {
    let end = pages.iter().filter_map(|(_, page)| page.resume.as_ref()).min()?.clone();
    for (_, page) in pages {
        let kept = page.rows.iter().take_while(|row| *row.key < end[..]).count();
        page.rows.truncate(kept);
    }
    Some(end)
}

/// Returns the replicas that disagree with the majority, or `None` if no majority of `replicas` has
/// the same rows.
fn judge(pages: &[(NodeId, Page)], replicas: usize) -> Option<Vec<NodeId>> {
    let alike = |page: &Page| pages.iter().filter(|(_, other)| other.rows == page.rows).count();
    let (_, right) = pages.iter().find(|(_, page)| alike(page) > replicas / 2)?;
    let differing = pages.iter().filter(|(_, page)| page.rows != right.rows);
    Some(differing.map(|(node, _)| *node).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::keys::Row;

    /// Returns a single-row page for each value, from nodes n1, n2 and so on.
    fn pages(values: &[&'static str]) -> Vec<(NodeId, Page)> {
        let page = |value: &&'static str| page(&[("k", *value)], None);
        (1..).map(NodeId).zip(values.iter().map(page)).collect()
    }

    fn page(rows: &[(&'static str, &'static str)], resume: Option<&'static str>) -> Page {
        let row = |(key, value): &(&'static str, &'static str)| Row {
            key: (*key).into(),
            value: (*value).into(),
            written: Timestamp::MIN,
        };
        Page { rows: rows.iter().map(row).collect(), resume: resume.map(Key::from) }
    }

    #[test]
    fn the_majority_is_right() {
        let differing = |values: &[&'static str], replicas| judge(&pages(values), replicas);
        assert_eq!(differing(&["a", "a", "a"], 3), Some(vec![]));
        assert_eq!(differing(&["b", "a", "a"], 3), Some(vec![NodeId(1)]));
        assert_eq!(differing(&["a", "b", "a", "a", "c"], 5), Some(vec![NodeId(2), NodeId(5)]));
        assert_eq!(differing(&["a", "a"], 3), Some(vec![]), "one is silent");
        assert_eq!(differing(&["a", "b"], 3), None);
        assert_eq!(differing(&["a", "b"], 2), None);
        assert_eq!(differing(&["a", "b", "c"], 3), None);
        assert_eq!(differing(&["a", "a", "b"], 5), None, "two of five are no majority");
        assert_eq!(differing(&["a", "a", "b", "b"], 4), None);
    }

    #[test]
    fn the_length_of_pages_does_not_matter() {
        let compared = |pages: [Page; 3]| {
            let mut pages: Vec<_> = (1..).map(NodeId).zip(pages).collect();
            let resume = align(&mut pages);
            (judge(&pages, 3), resume)
        };
        let long = || page(&[("a", "1"), ("b", "2"), ("c", "3")], None);
        let short = || page(&[("a", "1")], Some("b"));
        assert_eq!(compared([long(), long(), long()]), (Some(vec![]), None));
        assert_eq!(compared([long(), long(), short()]), (Some(vec![]), Some("b".into())));
        assert_eq!(compared([long(), short(), short()]), (Some(vec![]), Some("b".into())));
        let middle = page(&[("a", "1"), ("b", "2")], Some("c"));
        assert_eq!(compared([long(), middle, short()]), (Some(vec![]), Some("b".into())));
        // A difference within the shortest page is detected. One beyond the end of that page is
        // left for the next comparison.
        let changed = page(&[("a", "?"), ("b", "2"), ("c", "3")], None);
        assert_eq!(compared([changed, long(), short()]), (Some(vec![NodeId(1)]), Some("b".into())));
        let changed = page(&[("a", "1"), ("b", "?"), ("c", "3")], None);
        assert_eq!(compared([changed, long(), short()]), (Some(vec![]), Some("b".into())));
        // A replica without rows returns an empty page that covers the whole range. It is reported
        // as different.
        assert_eq!(
            compared([page(&[], None), short(), short()]),
            (Some(vec![NodeId(1)]), Some("b".into()))
        );
    }
}
