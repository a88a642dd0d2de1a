//! Keeps an item unless enough others are certainly nearer (N9).

use super::Bounds;

/// The items that may be among the nearest.
pub struct Shortlist<T> {
    wanted: usize,
    /// The lowest upper bounds so far, in ascending order. There are at most `wanted`.
    highs: Vec<f64>,
    /// The items with their lower bounds.
    items: Vec<(f64, T)>,
    /// The number of items after the last pruning.
    pruned: usize,
}

impl<T> Shortlist<T> {
    /// Begins a list for the `wanted` nearest, which must be at least 1.
    pub fn new(wanted: usize) -> Shortlist<T> {
        Shortlist { wanted, highs: Vec::new(), items: Vec::new(), pruned: 0 }
    }

    /// The rank beyond which an item is not wanted.
    #[inline]
    pub fn horizon(&self) -> f64 {
        self.highs.get(self.wanted - 1).copied().unwrap_or(f64::INFINITY)
    }

    /// Adds an item, if it may be wanted.
    #[inline]
    pub fn offer(&mut self, bounds: Bounds, item: impl FnOnce() -> T) {
        if bounds.low <= self.horizon() {
            self.add(bounds, item());
        }
    }

    fn add(&mut self, Bounds { low, high }: Bounds, item: T) {
        self.highs.insert(self.highs.partition_point(|other| *other <= high), high);
        self.highs.truncate(self.wanted);
        self.items.push((low, item));
        if self.items.len() / 2 >= self.pruned.max(self.wanted) {
            self.prune();
        }
    }

    fn prune(&mut self) {
        let horizon = self.horizon();
        self.items.retain(|(low, _)| *low <= horizon);
        self.pruned = self.items.len();
    }

    /// The items so far. Some of them may be out of reach already.
    pub fn items(&self) -> impl ExactSizeIterator<Item = &T> {
        self.items.iter().map(|(_, item)| item)
    }

    /// Keeps the `count` items with the lowest bounds. Returns the lowest bound of the others.
    pub fn truncate(&mut self, count: usize) -> f64 {
        self.items.sort_by(|one, other| one.0.total_cmp(&other.0));
        let dropped = self.items.get(count).map_or(f64::INFINITY, |(low, _)| *low);
        self.items.truncate(count);
        dropped
    }

    /// Returns the items that may be wanted.
    pub fn finish(mut self) -> Vec<T> {
        self.prune();
        self.items.into_iter().map(|(_, item)| item).collect()
    }
}
