//! Rows that only one client has, such as those of temporary tables (G51).
//!
//! No server sees them. A transaction reads them as they were when it began, and its commit moves
//! its writes of their keys here.
//!
//! The rows lie in immutable layers, each less than half as large as the one before. So a reader
//! keeps its state at no cost, and a row is copied a logarithmic number of times.

use super::buffer::size;
use super::{ReadWrite, Snapshot};
use futures::lock::OwnedMutexGuard;
use parking_lot::Mutex;
use proto::keys::Value;
use proto::operation::Selection;
use proto::ranges::RangeRead;
use proto::request::ReadSet;
use proto::{Error, Key, KeyRange, Page};
use std::collections::BTreeMap;
use std::sync::Arc;
use truetime::Timestamp;

/// The memory of a row, without its key and value.
const ROW_BYTES: usize = 96;
/// The most rows that a page takes from one layer.
const PAGE_ROWS_MAX: usize = 1_024;

/// Changes the memory that the rows may take, or refuses to.
pub type Reserve = Box<dyn Fn(usize) -> Result<(), Error> + Send + Sync>;

/// The rows of a range of keys.
pub struct PrivateRows {
    keys: KeyRange,
    newest: Mutex<Layers>,
    /// The keys whose rows end with their transaction.
    transient: Mutex<Vec<KeyRange>>,
    /// Held from the check of a commit to its outcome.
    committing: Arc<futures::lock::Mutex<()>>,
    reserve: Reserve,
}

/// The oldest layer comes first.
type Layers = Arc<[Arc<Layer>]>;

/// Writes in the order of their keys. One without a value hides the rows of older layers.
struct Layer {
    writes: Vec<(Key, Option<Value>)>,
    bytes: usize,
}

/// The rows at one moment.
#[derive(Clone)]
pub(super) struct Seen {
    rows: Arc<PrivateRows>,
    layers: Layers,
}

/// The rows as a commit will leave them. Dropping this leaves them unchanged.
pub(super) struct Pending {
    next: Seen,
    _committing: OwnedMutexGuard<()>,
}

impl Layer {
    fn of(writes: impl Iterator<Item = (Key, Option<Value>)>) -> Arc<Layer> {
        let writes = Vec::from_iter(writes);
        let bytes = writes.iter().map(|(key, value)| ROW_BYTES + size(key, value)).sum();
        Arc::new(Layer { writes, bytes })
    }

    fn within(&self, range: &KeyRange) -> &[(Key, Option<Value>)] {
        let rest = &self.writes[self.writes.partition_point(|(key, _)| *key < range.start)..];
        &rest[..rest.partition_point(|(key, _)| range.contains(key))]
    }
}

/// The newest write of each key.
fn merged(layers: &[Arc<Layer>]) -> impl Iterator<Item = (Key, Option<Value>)> + use<> {
    // The stable sort merges the sorted layers, and leaves the newest write of a key first.
    let mut all = Vec::from_iter(layers.iter().rev().flat_map(|layer| layer.writes.clone()));
    all.sort_by(|(one, _), (other, _)| one.cmp(other));
    all.dedup_by(|(one, _), (other, _)| one == other);
    all.into_iter()
}

fn bytes(layers: &[Arc<Layer>]) -> usize {
    layers.iter().map(|layer| layer.bytes).sum()
}

impl PrivateRows {
    /// Begins without rows.
    pub fn new(keys: KeyRange, reserve: Reserve) -> Arc<PrivateRows> {
        let (newest, transient, committing) = Default::default();
        Arc::new(PrivateRows { keys, newest, transient, committing, reserve })
    }

    /// Removes all rows outside `kept`. From now on, no commit keeps its writes within `transient`.
    pub fn retain(&self, mut kept: Vec<KeyRange>, transient: Vec<KeyRange>) {
        *self.transient.lock() = transient;
        kept.sort_by(|one, other| one.start.cmp(&other.start));
        let is_kept = |key: &Key| {
            let before = &kept[..kept.partition_point(|range| range.start <= *key)];
            before.last().is_some_and(|range| range.contains(key))
        };
        let mut newest = self.newest.lock();
        let rows = merged(&newest).filter(|(key, value)| value.is_some() && is_kept(key));
        *newest = Arc::new([Layer::of(rows)]);
        let _ = (self.reserve)(bytes(&newest)); // less memory is never refused
    }

    fn seen(self: &Arc<Self>) -> Seen {
        Seen { rows: self.clone(), layers: self.newest.lock().clone() }
    }
}

impl Seen {
    pub fn has(&self, key: &[u8]) -> bool {
        self.rows.keys.contains(key)
    }

    /// The value of a key, or `None` if it is not private.
    pub fn get(&self, key: &Key) -> Option<Option<Value>> {
        let write = |layer: &Arc<Layer>| {
            let at = layer.writes.binary_search_by(|(own, _)| own.cmp(key)).ok()?;
            Some(layer.writes[at].1.clone())
        };
        self.has(key).then(|| self.layers.iter().rev().find_map(write).flatten())
    }

    /// Answers a read of ranges, if they are private.
    pub fn select(&self, what: &Selection) -> Option<Page> {
        match what {
            Selection::Ranges(read) => self.page(read),
            Selection::Plain(ReadSet::Range { range, max_rows }) => {
                self.page(&RangeRead::new(vec![range.clone()], (*max_rows).max(1)))
            }
            Selection::Plain(_) => None,
        }
    }

    /// The page ends where the first layer has given its share.
    pub fn page(&self, read: &RangeRead) -> Option<Page> {
        read.ranges.first().filter(|range| self.has(&range.start))?;
        let share = PAGE_ROWS_MAX.min(read.rows as usize);
        let (mut found, mut resume) = (BTreeMap::new(), None);
        for layer in self.layers.iter() {
            let mut writes = read.in_order().flat_map(|range| {
                let mut writes = layer.within(range).iter();
                std::iter::from_fn(move || {
                    if read.is_backward { writes.next_back() } else { writes.next() }
                })
            });
            let last = writes.by_ref().take(share).fold(None, |_, (key, value)| {
                found.insert(key, value);
                Some(key)
            });
            resume = read.nearer(resume, writes.next().and(last).map(|key| read.past(key)));
        }
        let mut page = Page { resume, ..Page::default() };
        for (key, value) in found {
            if let Some(value) = value.as_ref().filter(|_| read.reaches(page.resume.as_ref(), key))
            {
                page.rows.push(key, value, Timestamp::MIN);
            }
        }
        if read.is_backward {
            page.rows = page.rows.reversed();
        }
        Some(read.finish(page))
    }

    fn with(&self, writes: Arc<Layer>) -> Seen {
        let mut layers = [&self.layers[..], &[writes]].concat();
        while let [.., older, newer] = &layers[..]
            && newer.writes.len() * 2 >= older.writes.len()
        {
            let two = layers.split_off(layers.len() - 2);
            let is_oldest = layers.is_empty();
            layers.push(Layer::of(merged(&two).filter(|(_, value)| value.is_some() || !is_oldest)));
        }
        Seen { rows: self.rows.clone(), layers: layers.into() }
    }
}

impl Pending {
    pub fn apply(self) {
        *self.next.rows.newest.lock() = self.next.layers.clone();
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        let rows = &self.next.rows;
        let _ = (rows.reserve)(bytes(&rows.newest.lock())); // this much is reserved already
    }
}

impl Snapshot {
    /// Shows private rows as they are now, whatever the timestamp. Only the first call has an effect.
    pub fn use_private(&self, rows: &Arc<PrivateRows>) {
        self.private_slot().get_or_init(|| Box::new(rows.seen()));
    }
}

impl ReadWrite {
    /// Reads and writes private rows. Only the first call has an effect.
    pub fn use_private(&self, rows: &Arc<PrivateRows>) {
        self.shared.private.get_or_init(|| Box::new(rows.seen()));
    }

    pub(super) fn private(&self) -> Option<&Seen> {
        self.shared.private.get().map(Box::as_ref)
    }

    /// Takes the private writes out of the commit.
    pub(super) async fn take_private(&self, seen: &Seen) -> Result<Option<Pending>, Error> {
        let PrivateRows { keys, newest, transient, committing, reserve } = &*seen.rows;
        let committing = committing.clone().lock_owned().await;
        let mut state = self.open_state()?;
        let mut writes = Vec::new();
        for write in state.buffer.own_in(keys, false, usize::MAX) {
            writes.push(write.map(|write| (write.key, write.value))?);
        }
        if writes.is_empty() {
            return Ok(None);
        }
        // No lock protects these rows.
        if !Arc::ptr_eq(&newest.lock(), &seen.layers) {
            return Err(Error::aborted("another transaction has changed a temporary table"));
        }
        let transient = transient.lock();
        writes.retain(|(key, _)| !transient.iter().any(|range| range.contains(key)));
        let next = seen.with(Layer::of(writes.into_iter()));
        reserve(bytes(&next.layers).max(bytes(&seen.layers)))?;
        state.buffer.discard(keys.clone());
        Ok(Some(Pending { next, _committing: committing }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use truetime::SeededRng;

    #[test]
    fn layers_give_the_pages_of_one_map() {
        let key = |number: u8| Key::copy_from_slice(&[1, number]);
        for seed in 0..20 {
            let mut random = SeededRng::seed_from_u64(seed);
            let rows = PrivateRows::new(KeyRange::prefix(&[1]), Box::new(|_| Ok(())));
            let (mut seen, mut model) = (rows.seen(), BTreeMap::new());
            for step in 0..60_u8 {
                let writes = BTreeMap::from_iter((0..random.random_range(1..20)).map(|_| {
                    let value = random.random_bool(0.7).then(|| Value::from(vec![step]));
                    (key(random.random_range(0..200)), value)
                }));
                model.extend(writes.clone());
                seen = seen.with(Layer::of(writes.into_iter()));
                assert!(seen.layers.len() <= 8, "seed {seed}");
                let ranges = [(5, 60), (90, 190)]
                    .map(|(start, end)| KeyRange { start: key(start), end: key(end) });
                let mut read = RangeRead::new(ranges.to_vec(), random.random_range(1..9));
                read.is_backward = random.random();
                let mut found = Vec::new();
                while let Some(page) = seen.page(&read) {
                    found.extend(
                        page.rows.iter().map(|row| row.to_row()).map(|of| (of.key, of.value)),
                    );
                    read = read.of(page.resume.map_or(Vec::new(), |resume| read.rest(&resume)));
                }
                if read.is_backward {
                    found.reverse();
                }
                let live =
                    model.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
                let right = live.filter(|(key, _)| ranges.iter().any(|range| range.contains(key)));
                assert_eq!(found, Vec::from_iter(right), "seed {seed}, step {step}");
                assert!(model.iter().all(|(key, value)| seen.get(key) == Some(value.clone())));
            }
        }
    }
}
