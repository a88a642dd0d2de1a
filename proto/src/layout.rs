//! The layout: which group holds which keys (S2). A fragment is a range of keys that one group
//! holds. The fragments cover all keys.
//!
//! ```text
//!   ""             00000001            k                  m
//!   ├── root group ─┼──── g1 ──────────┼──── g3 ──────────┼──── g1 ─────▶  no end
//! ```
//! Each fragment ends where the next one begins, so there can be no gaps or overlaps. The layout is
//! stored as rows in the root group. These rows are updated by the same transaction that moves the
//! keys ([`Handover`](crate::command::Handover), S3), so each key belongs to exactly one group at
//! any timestamp. Nodes and clients keep copies, which may be out of date. This is safe because a
//! group rejects requests for keys that it does not hold.

use crate::codec;
use crate::error::Error;
use crate::ids::GroupId;
use crate::keys::{Key, KeyRange, Row, prefix_end};
use crate::root_rows;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The prefix of the keys that always stay in the root group: the catalog and the universe map.
pub const ROOT_PREFIX: [u8; 4] = [0; 4];

/// The key prefix for layout rows. A row's key is this prefix followed by the fragment's first key,
/// and its value is the group.
fn prefix() -> Key {
    root_rows::key(root_rows::LAYOUT, b"")
}

/// A range of keys that one group holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fragment {
    /// The keys.
    pub range: KeyRange,
    /// The group that holds the keys.
    pub group: GroupId,
    /// The commit timestamp of the transaction that moved these keys (or adjacent ones) to this
    /// group. `MIN` means that the group has held them since the universe was created.
    pub since: Timestamp,
}

/// Maps every key to its group; see the [module documentation](self).
///
/// Invariant: there is a fragment that begins with the empty key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    /// Maps each fragment's first key to its group and [`Fragment::since`].
    fragments: BTreeMap<Key, (GroupId, Timestamp)>,
}

impl Default for Layout {
    /// The layout of a new universe: the root group holds the keys that begin with [`ROOT_PREFIX`],
    /// and `g1` holds all other keys.
    fn default() -> Layout {
        let of = |group| (GroupId(group), Timestamp::MIN);
        Layout { fragments: [(Key::new(), of(0)), (prefix_end(&ROOT_PREFIX), of(1))].into() }
    }
}

impl Layout {
    /// Returns the range of root group keys under which the layout is stored.
    pub fn rows() -> KeyRange {
        KeyRange::prefix(&prefix())
    }

    /// Returns the row key for the fragment that begins at `start`.
    pub fn row_of(start: &[u8]) -> Key {
        root_rows::key(root_rows::LAYOUT, start)
    }

    /// Builds the layout from the root group's rows.
    ///
    /// # Errors
    /// `FailedPrecondition` if a row cannot be read.
    pub fn from_rows<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Result<Layout, Error> {
        let mut layout = Layout::default();
        let prefix = prefix();
        for row in rows {
            let unreadable =
                |why| Error::FailedPrecondition(format!("a row of the layout was {why}"));
            let start = row.key.strip_prefix(&prefix[..]);
            let start = start.ok_or_else(|| unreadable("damaged: its key".to_owned()))?;
            let group: GroupId =
                codec::decode(&row.value).map_err(|error| unreadable(error.to_string()))?;
            layout.fragments.insert(Key::copy_from_slice(start), (group, row.written));
        }
        Ok(layout)
    }

    /// Returns the changes to the layout rows when group `to` takes over `range`. The result maps
    /// the first key of each changed fragment to its group, or to `None` if no fragment begins at
    /// that key any more. If an adjacent fragment belongs to the same group, it is merged with the
    /// range.
    ///
    /// If a fragment grows, its row is rewritten, so that the row gets a new timestamp. With the
    /// old timestamp, [`learn`](Self::learn) could regard the row as outdated and ignore the added
    /// keys.
    pub fn assign(&self, range: &KeyRange, to: GroupId) -> BTreeMap<Key, Option<GroupId>> {
        let mut rows = BTreeMap::new();
        let inside = self.fragments.range(range.start.clone()..).map(|(start, _)| start);
        for start in inside.filter(|start| range.contains(start)) {
            rows.insert(start.clone(), None);
        }
        // The boundary between the root group's keys and all other keys never moves.
        let first = prefix_end(&ROOT_PREFIX);
        let before = self.fragments.range(first.clone()..range.start.clone()).next_back();
        match before.filter(|(_, (group, _))| *group == to && range.start > first) {
            Some((start, _)) => {
                rows.insert(start.clone(), Some(to));
            }
            None => {
                rows.insert(range.start.clone(), Some(to));
            }
        }
        if !range.end.is_empty() {
            let behind = self.group_of(&range.end);
            let begins = self.fragments.contains_key(&range.end);
            match (behind == to, begins) {
                (true, true) => rows.insert(range.end.clone(), None),
                (false, false) => rows.insert(range.end.clone(), Some(behind)),
                (true, false) | (false, true) => None,
            };
        }
        rows.retain(|start, group| group.is_some() || *start != first);
        rows
    }

    /// The group that holds a key.
    pub fn group_of(&self, key: &[u8]) -> GroupId {
        self.at(key).1.0
    }

    /// The fragment that contains a key.
    pub fn fragment_of(&self, key: &[u8]) -> Fragment {
        let (start, (group, since)) = self.at(key);
        let next = (std::ops::Bound::Excluded(start), std::ops::Bound::Unbounded);
        let end = self.fragments.range::<Key, _>(next).next().map(|(next, _)| next.clone());
        let range = KeyRange { start: start.clone(), end: end.unwrap_or_default() };
        Fragment { range, group: *group, since: *since }
    }

    fn at(&self, key: &[u8]) -> (&Key, &(GroupId, Timestamp)) {
        let upto = (std::ops::Bound::Unbounded, std::ops::Bound::Included(key));
        self.fragments.range::<[u8], _>(upto).next_back().expect("one begins with the empty key")
    }

    /// Returns the fragments that cover `range`, in key order. The first and last are clipped to
    /// the range.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<Fragment> {
        let mut pieces = Vec::new();
        let mut rest = range.clone();
        while !rest.is_empty() {
            let Fragment { range: whole, group, since } = self.fragment_of(&rest.start);
            let is_last = whole.end.is_empty() || (!rest.end.is_empty() && rest.end <= whole.end);
            let end = if is_last { rest.end.clone() } else { whole.end.clone() };
            let part = KeyRange { start: rest.start.clone(), end };
            pieces.push(Fragment { range: part, group, since });
            if is_last {
                break;
            }
            rest.start = whole.end;
        }
        pieces
    }

    /// All fragments, in key order.
    pub fn fragments(&self) -> Vec<Fragment> {
        self.pieces_of(&KeyRange::all())
    }

    /// Returns all fragments in key order. Adjacent fragments in the same group are merged, because
    /// a copy of the layout may have learned about a single fragment in several pieces.
    pub fn joined(&self) -> Vec<Fragment> {
        let mut joined: Vec<Fragment> = Vec::new();
        for next in self.fragments() {
            match joined.last_mut() {
                Some(last) if last.group == next.group => {
                    last.range.end = next.range.end;
                    last.since = last.since.max(next.since);
                }
                _ => joined.push(next),
            }
        }
        joined
    }

    /// Records which group holds the range of `heard`, skipping keys for which this layout already
    /// has newer information. Returns whether anything changed.
    pub fn learn(&mut self, heard: &Fragment) -> bool {
        let mut news = false;
        for old in self.pieces_of(&heard.range) {
            if old.since < heard.since {
                self.cut(&old.range);
                self.fragments.insert(old.range.start, (heard.group, heard.since));
                news = true;
            }
        }
        news
    }

    /// Merges `other` into this layout, keeping the newer information for each key. Returns whether
    /// anything changed.
    pub fn merge(&mut self, other: &Layout) -> bool {
        other.fragments().iter().fold(false, |news, fragment| self.learn(fragment) | news)
    }

    /// Starts a new fragment at the end of the range, so that later keys keep their group.
    fn cut(&mut self, range: &KeyRange) {
        if !range.end.is_empty() && !self.fragments.contains_key(&range.end) {
            let behind = *self.at(&range.end).1;
            self.fragments.insert(range.end.clone(), behind);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        let key = |text: &'static str| Key::from_static(text.as_bytes());
        KeyRange { start: key(start), end: key(end) }
    }

    fn fragment(range: KeyRange, group: u32, since: u64) -> Fragment {
        Fragment { range, group: GroupId(group), since: Timestamp::from_micros(since) }
    }

    #[test]
    fn a_new_universe_has_two_holders() {
        let layout = Layout::default();
        assert_eq!(layout.group_of(&[0, 0, 0, 0, b'u']), GroupId::ROOT);
        assert_eq!(layout.group_of(&[0, 0, 0, 1]), GroupId(1));
        assert_eq!(layout.fragments().len(), 2);
    }

    #[test]
    fn what_moves_leaves_its_neighbours_where_they_are() {
        let mut layout = Layout::default();
        assert!(layout.learn(&fragment(range("k", "m"), 3, 7)));
        let groups = ["j", "k", "l", "m", "z"].map(|key| layout.group_of(key.as_bytes()).0);
        assert_eq!(groups, [1, 3, 3, 1, 1]);
        assert!(!layout.learn(&fragment(range("k", "m"), 2, 7)), "no news");
        assert!(layout.learn(&fragment(range("l", ""), 2, 6)), "old, but news for a part");
        let groups = ["j", "k", "l", "m", "z"].map(|key| layout.group_of(key.as_bytes()).0);
        assert_eq!(groups, [1, 3, 3, 2, 2]);
        let pieces = layout.pieces_of(&range("a", "mm"));
        let pieces: Vec<u32> = pieces.iter().map(|piece| piece.group.0).collect();
        assert_eq!(pieces, [1, 3, 2]);
    }

    #[test]
    fn neighbours_of_one_group_are_one() {
        let mut layout = Layout::default();
        layout.learn(&fragment(range("k", "m"), 3, 7));
        layout.learn(&fragment(range("m", "p"), 3, 9));
        layout.learn(&fragment(range("p", "q"), 1, 8));
        assert_eq!(layout.fragments().len(), 6, "as they were heard of");
        let joined = layout.joined();
        assert_eq!(joined[2], fragment(range("k", "p"), 3, 9));
        let groups: Vec<u32> = joined.iter().map(|held| held.group.0).collect();
        assert_eq!(groups, [0, 1, 3, 1]);
        assert_eq!(joined[3], fragment(range("p", ""), 1, 8));
    }

    proptest! {
        /// Rebuilds the layout from its rows after each move. Finally merges the last layout into
        /// an older copy, after which both must assign every key to the same group.
        #[test]
        fn rows_follow_what_moves(
            moves in proptest::collection::vec((1u8..30, 0u8..30, 1u32..5), 1..40),
            seen in 0usize..40,
        ) {
            let key = |n: u8| if n == 0 { Key::new() } else { Key::from(vec![0, 0, 0, 1, n]) };
            let mut rows: BTreeMap<Key, Row> = BTreeMap::new();
            let mut twin = [1u32; 40];
            let mut copy = Layout::default();
            for (turn, (start, end, group)) in moves.into_iter().enumerate() {
                let range = KeyRange { start: key(start), end: key(end) };
                if range.is_empty() {
                    continue;
                }
                let written = Timestamp::from_micros(turn as u64 + 1);
                let layout = Layout::from_rows(rows.values()).unwrap();
                for (start, group) in layout.assign(&range, GroupId(group)) {
                    let key = Layout::row_of(&start);
                    match group {
                        Some(group) => {
                            let value = codec::encode(&group).into();
                            rows.insert(key.clone(), Row { key, value, written });
                        }
                        None => drop(rows.remove(&key)),
                    }
                }
                let layout = Layout::from_rows(rows.values()).unwrap();
                for n in 1..40u8 {
                    if range.contains(&key(n)) {
                        twin[usize::from(n)] = group;
                    }
                    prop_assert_eq!(layout.group_of(&key(n)).0, twin[usize::from(n)], "{}", n);
                }
                prop_assert_eq!(layout.group_of(&ROOT_PREFIX), GroupId::ROOT);
                let all = layout.fragments();
                prop_assert!(all.windows(2).all(|two| two[0].group != two[1].group), "{:?}", all);
                if turn == seen {
                    copy = layout;
                }
            }
            copy.merge(&Layout::from_rows(rows.values()).unwrap());
            for n in 1..40u8 {
                prop_assert_eq!(copy.group_of(&key(n)).0, twin[usize::from(n)]);
            }
        }

        /// Compares the layout with a per-key lookup table. Whatever the order of the updates, each
        /// key must map to its newest group. The pieces of a range must cover exactly that range.
        #[test]
        fn copies_agree_with_a_table_of_keys(
            heard in proptest::collection::vec((0u8..30, 0u8..30, 1u32..6, 1u64..50), 0..40),
            from in 0u8..30, to in 0u8..30,
        ) {
            let key = |n: u8| if n == 0 { Key::new() } else { Key::from(vec![n]) };
            let mut layout = Layout::default();
            let mut twin: Vec<(u32, u64)> = (0..40).map(|n| (u32::from(n > 0), 0)).collect();
            for (start, end, group, since) in heard {
                let range = KeyRange { start: key(start), end: key(end) };
                layout.learn(&fragment(range.clone(), group, since));
                for n in 0..40u8 {
                    let known = &mut twin[usize::from(n)];
                    if range.contains(&key(n)) && known.1 < since {
                        *known = (group, since);
                    }
                }
            }
            for n in 0..40u8 {
                prop_assert_eq!(layout.group_of(&key(n)).0, twin[usize::from(n)].0);
            }
            let range = KeyRange { start: key(from), end: key(to) };
            let pieces = layout.pieces_of(&range);
            if range.is_empty() {
                prop_assert!(pieces.is_empty());
            } else {
                prop_assert_eq!(&pieces[0].range.start, &range.start);
                prop_assert_eq!(&pieces[pieces.len() - 1].range.end, &range.end);
                prop_assert!(pieces.windows(2).all(|two| two[0].range.end == two[1].range.start));
            }
        }
    }
}
