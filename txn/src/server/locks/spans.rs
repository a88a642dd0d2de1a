//! [`SpanMap`]: a map from spans to values that finds all entries overlapping a span.
//!
//! Keys are stored in an ordered map. Ranges are stored in a treap, a binary tree ordered by range.
//! Each node has a pseudo-random priority, so the tree stays shallow for any insertion order. Each
//! node also stores the largest end key in its subtree, so a search can skip subtrees that end too
//! early.
//!
//! ```text
//!                   [d, f)  ..m          "..m": the farthest end in this subtree
//!                  /       \
//!          [a, c) ..m      [k, l) ..l    What overlaps [g, h)? Search left, where an end
//!               \                        reaches m: [b, m). Skip right: [k, l) begins too late.
//!              [b, m) ..m
//! ```

use proto::keys::Span;
use proto::{Key, KeyRange};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A map from spans to values. Invariants: no range is empty, and each span occurs at most once.
#[derive(Clone, Debug)]
pub(in crate::server) struct SpanMap<V> {
    points: BTreeMap<Key, V>,
    root: Link<V>,
    /// The counter used to generate the next node's pseudo-random priority.
    drawn: u64,
}

type Link<V> = Option<Box<Node<V>>>;

/// A treap node. Invariants: ranges in `left` are smaller and ranges in `right` are larger, no
/// child has a higher priority, and `farthest` is the largest end key in this subtree.
#[derive(Clone, Debug)]
struct Node<V> {
    range: KeyRange,
    value: V,
    priority: u64,
    farthest: Key,
    left: Link<V>,
    right: Link<V>,
}

/// The span of an entry, as it is stored in a map.
#[derive(Clone, Copy, Debug)]
pub(in crate::server) enum Place<'a> {
    Key(&'a Key),
    Range(&'a KeyRange),
}

impl Place<'_> {
    /// Whether this entry contains all keys of `span`.
    pub fn covers(&self, span: &Span) -> bool {
        match (self, span) {
            (Place::Key(key), Span::Key(k)) => *key == k,
            (Place::Key(_), Span::Range(_)) => false,
            (Place::Range(range), Span::Key(key)) => range.contains(key),
            (Place::Range(range), Span::Range(r)) => {
                range.start <= r.start && !ends_before(&range.end, &r.end)
            }
        }
    }

    pub fn span(&self) -> Span {
        match self {
            Place::Key(key) => Span::Key((*key).clone()),
            Place::Range(range) => Span::Range((*range).clone()),
        }
    }
}

/// Whether end key `a` comes before end key `b`. An empty end key means unbounded, so it sorts
/// last.
fn ends_before(a: &Key, b: &Key) -> bool {
    match (a.is_empty(), b.is_empty()) {
        (true, _) => false,
        (false, true) => true,
        (false, false) => a < b,
    }
}

impl<V> Default for SpanMap<V> {
    fn default() -> Self {
        SpanMap { points: BTreeMap::new(), root: None, drawn: 0 }
    }
}

impl<V> SpanMap<V> {
    pub fn get(&self, span: &Span) -> Option<&V> {
        let range = match span {
            Span::Key(key) => return self.points.get(key),
            Span::Range(range) => range,
        };
        let mut link = &self.root;
        while let Some(node) = link {
            link = match range.cmp(&node.range) {
                Ordering::Less => &node.left,
                Ordering::Equal => return Some(&node.value),
                Ordering::Greater => &node.right,
            };
        }
        None
    }

    pub fn get_mut(&mut self, span: &Span) -> Option<&mut V> {
        let range = match span {
            Span::Key(key) => return self.points.get_mut(key),
            Span::Range(range) => range,
        };
        let mut link = &mut self.root;
        while let Some(node) = link {
            link = match range.cmp(&node.range) {
                Ordering::Less => &mut node.left,
                Ordering::Equal => return Some(&mut node.value),
                Ordering::Greater => &mut node.right,
            };
        }
        None
    }

    /// Returns the value for `span`, inserting the default if there is none.
    pub fn get_or_default(&mut self, span: &Span) -> &mut V
    where
        V: Default,
    {
        self.get_or(span, V::default)
    }

    /// Returns the value for `span`, inserting a new one if there is none.
    pub fn get_or(&mut self, span: &Span, new: impl FnOnce() -> V) -> &mut V {
        let range = match span {
            Span::Key(key) => return self.points.entry(key.clone()).or_insert_with(new),
            Span::Range(range) => range,
        };
        assert!(!range.is_empty(), "an empty range cannot be locked");
        if self.get(span).is_none() {
            self.drawn += 1;
            let node = Node {
                range: range.clone(),
                value: new(),
                priority: scramble(self.drawn),
                farthest: range.end.clone(),
                left: None,
                right: None,
            };
            insert(&mut self.root, Box::new(node));
        }
        self.get_mut(span).expect("present or just inserted")
    }

    pub fn remove(&mut self, span: &Span) -> Option<V> {
        match span {
            Span::Key(key) => self.points.remove(key),
            Span::Range(range) => remove(&mut self.root, range),
        }
    }

    /// All entries that overlap the span: first the keys, then the ranges, both in ascending order.
    pub fn overlapping<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = (Place<'a>, &'a V)> {
        self.first_overlapping(span, usize::MAX)
    }

    /// The entries that contain all keys of the span. The keys inside a range cost nothing.
    pub fn covering<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = (Place<'a>, &'a V)> {
        let point = if let Span::Key(key) = span { self.points.get_key_value(key) } else { None };
        let ranges = Ranges::new(&self.root, span).filter(|(place, _)| place.covers(span));
        point.map(|(key, value)| (Place::Key(key), value)).into_iter().chain(ranges)
    }

    /// Like [`overlapping`](Self::overlapping), with at most `max` keys and at most `max` ranges.
    pub fn first_overlapping<'a>(
        &'a self,
        span: &'a Span,
        max: usize,
    ) -> impl Iterator<Item = (Place<'a>, &'a V)> {
        let (point, points) = match span {
            Span::Key(key) => (self.points.get_key_value(key), None),
            Span::Range(range) if range.is_empty() => (None, None),
            Span::Range(range) => {
                let end = if range.end.is_empty() {
                    Bound::Unbounded
                } else {
                    Bound::Excluded(&range.end)
                };
                (None, Some(self.points.range::<Key, _>((Bound::Included(&range.start), end))))
            }
        };
        let points = point.into_iter().chain(points.into_iter().flatten());
        let points = points.map(|(key, value)| (Place::Key(key), value));
        points.take(max).chain(Ranges::new(&self.root, span).take(max))
    }

    /// All entries: first the keys, then the ranges, both in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (Place<'_>, &V)> {
        self.points
            .iter()
            .map(|(key, value)| (Place::Key(key), value))
            .chain(Ranges::new(&self.root, &EVERYWHERE))
    }
}

static EVERYWHERE: Span = Span::Range(KeyRange { start: Key::new(), end: Key::new() });

/// Returns a pseudo-random priority for the `n`th inserted range (the finalizer of SplitMix64).
fn scramble(n: u64) -> u64 {
    let mut z = n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

impl<V> Node<V> {
    /// Recomputes `farthest` after a child has changed.
    fn reckon(&mut self) {
        let mut farthest = &self.range.end;
        for child in [&self.left, &self.right].into_iter().flatten() {
            if ends_before(farthest, &child.farthest) {
                farthest = &child.farthest;
            }
        }
        if self.farthest != *farthest {
            self.farthest = farthest.clone();
        }
    }
}

fn insert<V>(link: &mut Link<V>, mut new: Box<Node<V>>) {
    match link {
        Some(node) if node.priority >= new.priority => {
            let side = if new.range < node.range { &mut node.left } else { &mut node.right };
            insert(side, new);
            node.reckon();
        }
        _ => {
            (new.left, new.right) = split(link.take(), &new.range);
            new.reckon();
            *link = Some(new);
        }
    }
}

/// Splits a tree into the ranges smaller than `at` and the rest.
fn split<V>(link: Link<V>, at: &KeyRange) -> (Link<V>, Link<V>) {
    let Some(mut node) = link else { return (None, None) };
    if node.range < *at {
        let (smaller, larger) = split(node.right.take(), at);
        node.right = smaller;
        node.reckon();
        (Some(node), larger)
    } else {
        let (smaller, larger) = split(node.left.take(), at);
        node.left = larger;
        node.reckon();
        (smaller, Some(node))
    }
}

/// Joins two trees. Every range in `a` is smaller than every range in `b`.
fn join<V>(a: Link<V>, b: Link<V>) -> Link<V> {
    match (a, b) {
        (None, rest) | (rest, None) => rest,
        (Some(mut a), Some(mut b)) => {
            if a.priority >= b.priority {
                a.right = join(a.right.take(), Some(b));
                a.reckon();
                Some(a)
            } else {
                b.left = join(Some(a), b.left.take());
                b.reckon();
                Some(b)
            }
        }
    }
}

fn remove<V>(link: &mut Link<V>, range: &KeyRange) -> Option<V> {
    let node = link.as_mut()?;
    let side = match range.cmp(&node.range) {
        Ordering::Less => &mut node.left,
        Ordering::Greater => &mut node.right,
        Ordering::Equal => {
            let node = *link.take()?;
            *link = join(node.left, node.right);
            return Some(node.value);
        }
    };
    let removed = remove(side, range);
    node.reckon();
    removed
}

/// An iterator over the ranges that overlap a span, in ascending order.
struct Ranges<'a, V> {
    span: &'a Span,
    /// The nodes still to be visited, after their left subtrees. The last one is visited next.
    stack: Vec<&'a Node<V>>,
}

impl<'a, V> Ranges<'a, V> {
    fn new(root: &'a Link<V>, span: &'a Span) -> Ranges<'a, V> {
        let mut ranges = Ranges { span, stack: Vec::new() };
        ranges.descend(root);
        ranges
    }

    /// Descends to the smallest range that may overlap the span.
    fn descend(&mut self, mut link: &'a Link<V>) {
        while let Some(node) = link {
            if !node.farthest.is_empty() && node.farthest <= *self.span.start() {
                return; // the whole subtree ends before the span begins
            }
            self.stack.push(node);
            link = &node.left;
        }
    }
}

impl<'a, V> Iterator for Ranges<'a, V> {
    type Item = (Place<'a>, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        while let Some(node) = self.stack.pop() {
            let late = match self.span {
                Span::Key(key) => node.range.start > *key,
                Span::Range(range) => !range.end.is_empty() && node.range.start >= range.end,
            };
            if late {
                self.stack.clear(); // all later ranges begin after the span
                return None;
            }
            self.descend(&node.right);
            let overlaps = match self.span {
                Span::Key(key) => node.range.contains(key),
                Span::Range(range) => node.range.overlaps(range),
            };
            if overlaps {
                return Some((Place::Range(&node.range), &node.value));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn any_key() -> impl Strategy<Value = Key> {
        proptest::collection::vec(0u8..4, 0..3).prop_map(Key::from)
    }

    fn any_span() -> impl Strategy<Value = Span> {
        prop_oneof![
            any_key().prop_map(Span::Key),
            (any_key(), any_key()).prop_map(|(start, end)| Span::Range(KeyRange { start, end })),
        ]
    }

    fn is_empty(span: &Span) -> bool {
        matches!(span, Span::Range(range) if range.is_empty())
    }

    /// Checks the invariants of the tree and returns its depth.
    fn check<V>(link: &Link<V>) -> usize {
        let Some(node) = link else { return 0 };
        let mut farthest = &node.range.end;
        for child in [&node.left, &node.right].into_iter().flatten() {
            assert!(child.priority <= node.priority);
            if ends_before(farthest, &child.farthest) {
                farthest = &child.farthest;
            }
        }
        assert_eq!(node.farthest, *farthest);
        assert!(node.left.as_ref().is_none_or(|left| left.range < node.range));
        assert!(node.right.as_ref().is_none_or(|right| right.range > node.range));
        1 + check(&node.left).max(check(&node.right))
    }

    proptest! {
        /// Compares the map with a naive implementation that searches all spans.
        #[test]
        fn finds_what_a_search_from_end_to_end_finds(
            steps in proptest::collection::vec((any_span(), any::<bool>(), any_span()), 1..80)
        ) {
            let mut map: SpanMap<usize> = SpanMap::default();
            let mut twin: BTreeMap<Span, usize> = BTreeMap::new();
            for (n, (span, add, wanted)) in steps.into_iter().enumerate() {
                if add && !is_empty(&span) {
                    *map.get_or_default(&span) = n;
                    twin.insert(span, n);
                } else {
                    prop_assert_eq!(map.remove(&span), twin.remove(&span));
                }
                check(&map.root);
                prop_assert_eq!(map.get(&wanted), twin.get(&wanted));
                let found: Vec<_> =
                    map.overlapping(&wanted).map(|(place, n)| (place.span(), *n)).collect();
                let expected: Vec<_> = twin
                    .iter()
                    .filter(|(span, _)| !is_empty(&wanted) && span.overlaps(&wanted))
                    .map(|(span, n)| (span.clone(), *n))
                    .collect();
                prop_assert_eq!(found, expected);
                prop_assert_eq!(map.iter().count(), twin.len());
            }
        }
    }

    #[test]
    fn stays_shallow_when_ranges_come_in_order() {
        let mut map: SpanMap<()> = SpanMap::default();
        for n in 0u32..10_000 {
            let key = |n: u32| Key::copy_from_slice(&n.to_be_bytes());
            map.get_or_default(&Span::Range(KeyRange { start: key(n), end: key(n + 1) }));
        }
        let depth = check(&map.root);
        assert!(depth < 60, "{depth} levels for 10,000 ranges");
    }
}
