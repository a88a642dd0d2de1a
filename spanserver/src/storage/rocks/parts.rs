//! The parts of a tablet. All keys in a part have the same generation.
//!
//! A dropped range becomes a part without keys. The first version written to it starts a new
//! generation, so that its keys differ from all old ones. Without a new generation, old deletions
//! could hide new data. In RocksDB a deletion hides all versions with older timestamps, and a range
//! that moves back to this group brings such old versions.
//!
//! ```text
//!     generation of the keys     ""          d           m
//!       at first                 0───────────────────────────────▶
//!       d..m dropped             0──────────┬─ none ────┬0───────▶     g5/0/d.. to g5/0/m: garbage
//!       f written                0──────────┬1──────────┬0───────▶     g5/1/f
//! ```
//!
//! Adjacent empty parts are merged, so the number of parts is the number of ranges that were
//! filled, dropped, and perhaps refilled, which is small in practice. Installing a tablet leaves a
//! single part.

use super::keys::{TabletId, bounds};
use proto::keys::prefix_end;
use proto::{Key, KeyRange};
use rocksdb::ReadOptions;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A range of keys with the same generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub tablet: TabletId,
    pub range: KeyRange,
}

impl Part {
    /// The part that covers a whole tablet.
    pub fn whole(tablet: TabletId) -> Part {
        Part { tablet, range: KeyRange::all() }
    }

    /// Returns the part's range as stored keys (start and end). An empty end means unbounded.
    pub fn stored_range(&self) -> (Vec<u8>, Key) {
        let end = if self.range.end.is_empty() {
            prefix_end(&self.tablet.prefix())
        } else {
            Key::from(self.tablet.key(&self.range.end))
        };
        (self.tablet.key(&self.range.start), end)
    }

    /// The cursor bounds for this part.
    pub fn bounds(&self) -> ReadOptions {
        let (start, end) = self.stored_range();
        let mut options = bounds(&start, &end);
        options.set_total_order_seek(true);
        options
    }
}

/// One group's tablets.
///
/// Invariants:
/// 1. The parts of the live tablet cover all keys; adjacent parts have different generations.
/// 2. `incoming` is not the generation of any live part, and no generation is above `newest`.
/// 3. Every generation that may have stored keys is at or below `newest`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generations {
    /// The generation of each part, keyed by the part's first key; `None` if the part has no keys.
    live: BTreeMap<Key, Option<u32>>,
    pub incoming: Option<u32>,
    newest: u32,
}

impl Default for Generations {
    fn default() -> Generations {
        Generations { live: BTreeMap::from([(Key::new(), Some(0))]), incoming: None, newest: 0 }
    }
}

/// The sentinel generation for a part without keys.
const NONE: u32 = u32::MAX;

impl Generations {
    pub fn fresh(&mut self) -> u32 {
        self.newest += 1;
        assert!(self.newest < NONE, "generations do not run out");
        self.newest
    }

    /// The generation of a key in the live tablet.
    pub fn at(&self, key: &[u8]) -> Option<u32> {
        *self.part_at(key).1
    }

    fn part_at(&self, key: &[u8]) -> (&Key, &Option<u32>) {
        let mut upto = self.live.range::<[u8], _>((Bound::Unbounded, Bound::Included(key)));
        upto.next_back().expect("the first part begins with the empty key")
    }

    /// The generation for a new version of a key. Starts a new one if the part has no keys.
    pub fn begin_at(&mut self, key: &[u8]) -> u32 {
        let (start, generation) = self.part_at(key);
        let start = start.clone();
        generation.unwrap_or_else(|| {
            let fresh = self.fresh();
            self.live.insert(start, Some(fresh));
            fresh
        })
    }

    /// The parts of a range that may have keys, in key order.
    pub fn parts(&self, range: &KeyRange) -> Vec<(u32, KeyRange)> {
        if range.is_empty() {
            return Vec::new();
        }
        let end =
            if range.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&range.end[..]) };
        let mut parts = Vec::new();
        let mut start = &range.start;
        let mut generation = self.at(&range.start);
        let mut add = |generation: Option<u32>, start: &Key, end: &Key| {
            let range = KeyRange { start: start.clone(), end: end.clone() };
            parts.extend(generation.map(|generation| (generation, range)));
        };
        for (next, of) in self.live.range::<[u8], _>((Bound::Excluded(&range.start[..]), end)) {
            add(generation, start, next);
            (start, generation) = (next, *of);
        }
        add(generation, start, &range.end);
        parts
    }

    /// Removes all keys in a range; returns the parts that may have had keys.
    pub fn drop_range(&mut self, range: &KeyRange) -> Vec<(u32, KeyRange)> {
        let dropped = self.parts(range);
        if dropped.is_empty() {
            return dropped;
        }
        if !range.end.is_empty() {
            self.live.insert(range.end.clone(), self.at(&range.end));
        }
        self.live.retain(|start, _| !range.contains(start));
        self.live.insert(range.start.clone(), None);
        let mut last = Some(NONE);
        self.live.retain(|_, generation| std::mem::replace(&mut last, *generation) != *generation);
        dropped
    }

    /// Makes the incoming tablet live, or an empty tablet if none is incoming. Returns the parts of the
    /// old tablet that may have had keys.
    pub fn install(&mut self) -> Vec<(u32, KeyRange)> {
        let old = self.parts(&KeyRange::all());
        self.live = BTreeMap::from([(Key::new(), self.incoming.take())]);
        old
    }

    /// Encodes the generations. Three numbers come first: the generation of the first part, the
    /// incoming generation, and the newest generation. An incoming generation of 0 means none, because
    /// generation 0 is never incoming. Each further part follows as the length of its first key, that
    /// key, and its generation.
    pub fn encode(&self) -> Vec<u8> {
        let first = self.at(&[]).unwrap_or(NONE);
        let mut bytes =
            [first, self.incoming.unwrap_or(0), self.newest].map(u32::to_be_bytes).concat();
        for (start, generation) in self.live.iter().skip(1) {
            bytes.extend((start.len() as u32).to_be_bytes());
            bytes.extend_from_slice(start);
            bytes.extend(generation.unwrap_or(NONE).to_be_bytes());
        }
        bytes
    }

    pub fn decode(mut bytes: &[u8]) -> Option<Generations> {
        let number = |bytes: &mut &[u8]| {
            let (number, rest) = bytes.split_first_chunk()?;
            *bytes = rest;
            Some(u32::from_be_bytes(*number))
        };
        let part = |number: u32| (number != NONE).then_some(number);
        let mut live = BTreeMap::from([(Key::new(), part(number(&mut bytes)?))]);
        let incoming = number(&mut bytes)?;
        let newest = number(&mut bytes)?;
        while !bytes.is_empty() {
            let length = number(&mut bytes)? as usize;
            let (start, rest) = bytes.split_at_checked(length)?;
            bytes = rest;
            live.insert(Key::copy_from_slice(start), part(number(&mut bytes)?));
        }
        Some(Generations { live, incoming: (incoming != 0).then_some(incoming), newest })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        KeyRange { start: Key::from(start), end: Key::from(end) }
    }

    fn drawn(of: &Generations) -> String {
        let parts = of.live.iter().map(|(start, generation)| {
            let generation = generation.map_or("-".into(), |number| number.to_string());
            format!("{}:{generation}", start.escape_ascii())
        });
        assert_eq!(Generations::decode(&of.encode()).as_ref(), Some(of));
        parts.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn parts_split_and_join() {
        let mut of = Generations::default();
        assert_eq!(of.drop_range(&range("d", "m")), [(0, range("d", "m"))]);
        assert_eq!(drawn(&of), ":0 d:- m:0");
        assert_eq!(of.drop_range(&range("e", "f")), [], "the range is already empty");
        assert_eq!((of.begin_at(b"c"), of.begin_at(b"f"), of.begin_at(b"d")), (0, 1, 1));
        assert_eq!(drawn(&of), ":0 d:1 m:0");
        assert_eq!(of.drop_range(&range("f", "n")), [(1, range("f", "m")), (0, range("m", "n"))]);
        assert_eq!(drawn(&of), ":0 d:1 f:- n:0");
        assert_eq!(of.drop_range(&range("b", "f")), [(0, range("b", "d")), (1, range("d", "f"))]);
        assert_eq!(drawn(&of), ":0 b:- n:0", "adjacent empty parts are merged");
        assert_eq!(of.parts(&range("a", "")), [(0, range("a", "b")), (0, range("n", ""))]);
        assert_eq!(of.drop_range(&range("n", "")), [(0, range("n", ""))]);
        assert_eq!(of.drop_range(&range("", "")), [(0, range("", "b"))]);
        assert_eq!(drawn(&of), ":-");
        assert_eq!(of.begin_at(b"x"), 2);
        of.incoming = Some(of.fresh());
        assert_eq!(of.install(), [(2, range("", ""))]);
        assert_eq!((drawn(&of).as_str(), of.incoming), (":3", None));
    }

    #[test]
    fn records_cut_short_are_refused() {
        let mut of = Generations::default();
        of.drop_range(&range("d", "m"));
        let bytes = of.encode();
        let whole = [12, 12 + 9, bytes.len()];
        for length in 0..=bytes.len() {
            let decoded = Generations::decode(&bytes[..length]);
            assert_eq!(decoded.is_some(), whole.contains(&length), "{length} bytes");
        }
    }
}
