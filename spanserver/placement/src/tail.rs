//! Predicts the next keys of a range that grows at one end.
//!
//! If the key is a counter or a time, all new rows go to the group at one end of the range. For a
//! `DESC` key, that is the lower end. After a cut at the median, all further writes would still go
//! to one group. So the range is split ahead of the writes:
//!
//! ```text
//!   ───── rows ─────│last      │ b1     │ b2     │ b3     │ b4
//!         g1        │    g1    │   g2   │   g3   │   g1   │   g2 …
//!                   └── stay ──▶ the last key advances this far within `Limits::tail_stay`
//! ```
//! The ranges between the cuts are empty, so moving each one takes one small transaction.
//!
//! The *place* of a key is a number formed from the bytes that follow the common prefix of all
//! written keys. Places increase in the direction of the writes. For descending keys, the diagram
//! is mirrored.

use crate::situation::{Fragment, Limits, Sample};
use proto::{Key, KeyRange};
use std::cmp::{Ordering, Reverse};
use std::time::Duration;

/// The minimum number of samples needed for a prediction.
pub(crate) const SAMPLES_MIN: usize = 16;
/// The maximum number of ranges that one plan splits off ahead of a tail.
pub(crate) const PIECES: u32 = 4;
/// How many key bytes after the prefix make up a key's position (its *place*). The high half is the
/// same in all sampled keys. It is included so that the low half can carry into it.
const DIGITS: usize = 16;

/// The growing end of a range: where the writes are now, and how fast they advance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tail {
    /// The prefix that a key must have for its position to be computed.
    prefix: Key,
    /// The length of the written keys, in bytes.
    length: usize,
    /// Whether the keys are descending.
    pub down: bool,
    /// The recently written key that is furthest in the direction of the writes.
    pub newest: Key,
    /// The position of `newest`, as returned by `place`.
    pub last: u128,
    /// How far the tail's position advances within [`Limits::tail_stay`].
    pub stay: u128,
}

/// If the fragment seems to grow at one end, returns the range that the writes will reach after
/// [`Limits::tail_stay`]. The caller must check whether that range already has rows, and set
/// [`Fragment::swept`] if it does.
pub fn expected(fragment: &Fragment, limits: &Limits) -> Option<KeyRange> {
    let tail = Tail::new(fragment, limits)?;
    let near = tail.key(tail.last.checked_add(tail.stay)?);
    let far = tail.key(tail.last.checked_add(tail.stay.checked_mul(u128::from(PIECES) + 1)?)?);
    Some(tail.range(near, far)).filter(|range| range.start < range.end)
}

impl Tail {
    /// Returns a fragment's tail, or `None` if the samples show no growth.
    pub fn new(fragment: &Fragment, limits: &Limits) -> Option<Tail> {
        let writes = in_order(fragment)?;
        let down = goes_down(&writes)?;
        let quarter = writes.len() / 4;
        let (early, first) = middle(&writes[..quarter]);
        let (late, second) = middle(&writes[writes.len() - quarter..]);
        let millis = first.checked_sub(second)?.as_millis();
        let keys = writes.iter().map(|write| &write.key);
        let newest = if down { keys.min() } else { keys.max() }?.clone();
        let common = early.iter().zip(newest.iter()).take_while(|(a, b)| a == b).count();
        let prefix = early.slice(..common.saturating_sub(DIGITS / 2));
        let length = newest.len().max(prefix.len() + 1);
        let mut tail = Tail { length, down, newest, last: 0, stay: 0, prefix };
        let way = tail.place(late).checked_sub(tail.place(early))?;
        tail.stay = way.checked_mul(limits.tail_stay.as_millis())?.checked_div(millis)?;
        tail.last = tail.place(&tail.newest);
        // If the tail advances by less than one key within `tail_stay`, no cut is possible.
        let left_out = DIGITS.saturating_sub(length - tail.prefix.len());
        (tail.stay >= 1 << (8 * left_out)).then_some(tail)
    }

    /// Returns a key's place, which is its position in the direction of the writes.
    pub fn place(&self, key: &Key) -> u128 {
        self.turned(number(&self.prefix, key))
    }

    /// Returns the positions at which the writes enter and leave a range. A bound that does not
    /// start with the prefix maps to the lowest position if it lies behind the writes, and to the
    /// highest if it lies ahead of them.
    pub fn places(&self, range: &KeyRange) -> (u128, u128) {
        let start = number(&self.prefix, &range.start);
        let end = if range.end.is_empty() { u128::MAX } else { number(&self.prefix, &range.end) };
        if self.down { (self.turned(end), self.turned(start)) } else { (start, end) }
    }

    /// Returns the key at the position `place`. The key is no longer than the written keys.
    pub fn key(&self, place: u128) -> Key {
        let mut key = self.prefix.to_vec();
        key.extend(self.turned(place).to_be_bytes());
        key.truncate(self.length);
        Key::from(key)
    }

    /// Returns the range between two keys. The writes reach `near` first.
    pub fn range(&self, near: Key, far: Key) -> KeyRange {
        if self.down {
            KeyRange { start: far, end: near }
        } else {
            KeyRange { start: near, end: far }
        }
    }

    fn turned(&self, number: u128) -> u128 {
        if self.down { u128::MAX - number } else { number }
    }
}

fn number(prefix: &Key, key: &Key) -> u128 {
    let Some(rest) = key.strip_prefix(&prefix[..]) else {
        return if key < prefix { 0 } else { u128::MAX };
    };
    let mut digits = [0; DIGITS];
    let count = rest.len().min(DIGITS);
    digits[..count].copy_from_slice(&rest[..count]);
    u128::from_be_bytes(digits)
}

/// Returns whether the writes move through the keys in one direction. If they do, all writes soon
/// end up on one side of any cut.
pub(crate) fn drifts(fragment: &Fragment) -> bool {
    in_order(fragment).is_some_and(|writes| goes_down(&writes).is_some())
}

/// Returns the sampled writes, oldest first. Returns `None` if there are too few writes, or more
/// than three times as many reads as writes.
fn in_order(fragment: &Fragment) -> Option<Vec<&Sample>> {
    let mut writes: Vec<&Sample> = fragment.writes.iter().collect();
    writes.sort_by_key(|write| Reverse(write.age));
    let counts = writes.len() >= SAMPLES_MIN && fragment.reads.len() <= 3 * writes.len();
    counts.then_some(writes)
}

/// Returns `true` if the keys descend, `false` if they ascend, and `None` if they do neither. Each
/// sample is compared with the one `writes.len() / 4` samples earlier. At least 90% of the
/// comparisons must show the same direction. Adjacent samples are not compared, because concurrent
/// clients write out of order.
fn goes_down(writes: &[&Sample]) -> Option<bool> {
    let lag = writes.len() / 4;
    let count = |order| {
        let pairs = writes.iter().zip(&writes[lag..]);
        pairs.filter(|(before, after)| after.key.cmp(&before.key) == order).count()
    };
    let most = |count| 10 * count >= 9 * (writes.len() - lag);
    [false, true]
        .into_iter()
        .find(|down| most(count(if *down { Ordering::Less } else { Ordering::Greater })))
}

/// Returns the median key, and the median age of the writes.
fn middle<'s>(writes: &[&'s Sample]) -> (&'s Key, Duration) {
    let mut keys: Vec<&Key> = writes.iter().map(|write| &write.key).collect();
    keys.sort();
    (keys[keys.len() / 2], writes[writes.len() / 2].age)
}
