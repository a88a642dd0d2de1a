//! Keeps parsed statements by their texts.
//!
//! Many programs write values into their texts, which then never return. Those pass through a short
//! queue, so they take little memory and displace no other statement.
//!
//! ```text
//!   new text ──▶ queue ── asked for again ──▶ kept
//!                  └── its hash is remembered ── parsed again ──┘
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

const KEPT_MAX: usize = 1_024;
const QUEUED_MAX: usize = 32;
const HASHES_MAX: usize = 4 * KEPT_MAX;

pub(super) struct Texts<T> {
    kept: BTreeMap<String, T>,
    queue: VecDeque<(String, T)>,
    hashes: BTreeSet<u64>,
}

impl<T: Clone> Texts<T> {
    pub fn new() -> Texts<T> {
        Texts { kept: BTreeMap::new(), queue: VecDeque::new(), hashes: BTreeSet::new() }
    }

    pub fn get(&mut self, text: &str) -> Option<T> {
        if let Some(kept) = self.kept.get(text) {
            return Some(kept.clone());
        }
        let place = self.queue.iter().position(|(queued, _)| queued == text)?;
        let (text, statement) = self.queue.remove(place)?;
        self.keep(text, statement.clone());
        Some(statement)
    }

    pub fn insert(&mut self, text: &str, statement: T) {
        if self.hashes.remove(&hash(text)) {
            return self.keep(text.to_owned(), statement);
        }
        self.queue.push_back((text.to_owned(), statement));
        if self.queue.len() > QUEUED_MAX {
            if self.hashes.len() >= HASHES_MAX {
                self.hashes.clear();
            }
            self.hashes.extend(self.queue.pop_front().map(|(oldest, _)| hash(&oldest)));
        }
    }

    fn keep(&mut self, text: String, statement: T) {
        if self.kept.len() >= KEPT_MAX {
            self.kept.clear();
        }
        self.kept.insert(text, statement);
    }
}

fn hash(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_return_stay_beside_any_number_that_do_not() {
        let mut texts = Texts::new();
        let mut misses = |numbers: std::ops::Range<usize>| {
            let is_miss = |number: &usize| {
                let text = number.to_string();
                let found = texts.get(&text);
                found
                    .map_or_else(|| texts.insert(&text, *number), |kept| assert_eq!(kept, *number));
                found.is_none()
            };
            numbers.filter(is_miss).count()
        };
        assert_eq!([0..5, 0..5].map(&mut misses), [5, 0]);
        assert_eq!([5..505, 5..505, 5..505].map(&mut misses), [500, 500 - QUEUED_MAX, 0]);
        assert_eq!([1_000..11_000, 0..505].map(&mut misses), [10_000, 0]);
        assert!(texts.kept.len() == 505 && texts.hashes.len() <= HASHES_MAX);
    }
}
