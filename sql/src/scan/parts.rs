//! Divides the keys of a scan into partitions, which are read in parallel. A range scan has one
//! partition per group, or several if the group has many rows. A scan of single keys has one
//! partition.
//!
//! ```text
//!   keys     a ─────────────────────────────────────────────▶ z
//!   groups   │ g1                        │ g2  │ g1         │
//!   g1       │ first part     ┊ second ──┤     ├─ part      │
//! ```
//! The keys of a partition are in order. A snapshot reads all partitions at one timestamp (R6).

use super::Reader;
use futures::future::try_join_all;
use proto::{GroupId, Key, KeyRange};
use std::collections::BTreeMap;
use tables::read::KeySet;
use tables::{Error, Result};

/// The maximum number of partitions per group. A server has two threads for scans.
const PARTS_PER_GROUP: u32 = 2;

/// The keys that one partition of a scan reads, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// Individual keys, which may be in any group.
    Points(Vec<Key>),
    /// The portions of these ranges that are stored in this group.
    Ranges(GroupId, Vec<KeyRange>),
}

/// Divides keys into partitions. `is_long` says whether there may be enough rows to justify asking
/// the groups for equal-sized parts.
///
/// # Errors
/// A group did not answer.
pub async fn divide(reader: &Reader, keys: KeySet, is_long: bool) -> Result<Vec<Part>> {
    let ranges = match keys {
        KeySet::Points(points) => return Ok(vec![Part::Points(points)]),
        KeySet::Ranges(ranges) => ranges,
    };
    let mut by_group: BTreeMap<GroupId, Vec<KeyRange>> = BTreeMap::new();
    for range in ranges {
        for (group, piece) in reader.pieces_of(&range) {
            by_group.entry(group).or_default().push(piece);
        }
    }
    let parts = by_group.into_iter().map(|(group, ranges)| async move {
        let cuts = match (is_long, reader, hull(&ranges)) {
            (true, Reader::Snapshot(snapshot), Some(hull)) => {
                snapshot.cuts(group, &hull, PARTS_PER_GROUP).await?
            }
            _ => Vec::new(),
        };
        let parts = cut(ranges, &cuts).into_iter();
        Ok::<Vec<Part>, Error>(parts.map(|ranges| Part::Ranges(group, ranges)).collect())
    });
    Ok(try_join_all(parts).await?.concat())
}

/// The smallest range that covers all of `ranges`, which must be sorted.
fn hull(ranges: &[KeyRange]) -> Option<KeyRange> {
    let first = ranges.first()?;
    let last = ranges.last()?;
    Some(KeyRange { start: first.start.clone(), end: last.end.clone() })
}

/// Splits `ranges` at each of `keys`, and omits empty parts.
fn cut(ranges: Vec<KeyRange>, keys: &[Key]) -> Vec<Vec<KeyRange>> {
    let mut parts = Vec::new();
    let mut rest = ranges;
    for key in keys {
        let before = KeyRange { start: Key::new(), end: key.clone() };
        let part: Vec<KeyRange> = rest.iter().filter_map(|range| range.common(&before)).collect();
        rest = rest.iter().flat_map(|range| range.without(&before)).collect();
        parts.push(part);
    }
    parts.push(rest);
    parts.retain(|part| !part.is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        KeyRange { start: start.into(), end: end.into() }
    }

    #[test]
    fn ranges_are_cut_in_order() {
        let cut = |keys: &[&'static str]| {
            let keys: Vec<Key> = keys.iter().map(|key| Key::from(*key)).collect();
            cut(vec![range("b", "f"), range("h", "k"), range("m", "")], &keys)
        };
        let all = vec![range("b", "f"), range("h", "k"), range("m", "")];
        assert_eq!(cut(&[]), std::slice::from_ref(&all));
        assert_eq!(cut(&["a", "b"]), std::slice::from_ref(&all), "no rows are before these keys");
        assert_eq!(
            cut(&["d"]),
            [vec![range("b", "d")], vec![range("d", "f"), range("h", "k"), range("m", "")]]
        );
        assert_eq!(cut(&["g"]), [vec![range("b", "f")], vec![range("h", "k"), range("m", "")]]);
        assert_eq!(
            cut(&["i", "z"]),
            [
                vec![range("b", "f"), range("h", "i")],
                vec![range("i", "k"), range("m", "z")],
                vec![range("z", "")]
            ]
        );
    }
}
