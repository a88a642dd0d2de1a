//! The newest versions of the rows that were read by key.

use super::Heat;
use foldhash::fast::RandomState;
use indexmap::{Equivalent, IndexMap};
use proto::request::Versioned;
use proto::{GroupId, Value};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The memory of an entry besides its key and its value, with the free room of the map.
const ENTRY_BYTES: usize = 224;

/// A group, and how often it was forgotten.
type Tablet = (GroupId, u32);
type Place = (Tablet, Box<[u8]>);

#[derive(Hash)]
struct Sought<'k>(Tablet, &'k [u8]);

impl Equivalent<Place> for Sought<'_> {
    fn equivalent(&self, (tablet, key): &Place) -> bool {
        self.0 == *tablet && *self.1 == **key
    }
}

#[derive(Default)]
pub(super) struct Points {
    /// Users choose the keys, so the hash has a secret. The order does not depend on it.
    rows: IndexMap<Place, (Versioned, Heat), RandomState>,
    forgotten: BTreeMap<GroupId, u32>,
    /// The next candidate for eviction.
    hand: usize,
    pub bytes: usize,
}

impl Points {
    pub fn size(key: &[u8], value: &[u8]) -> usize {
        ENTRY_BYTES + key.len() + value.len()
    }

    fn tablet(&self, group: GroupId) -> Tablet {
        (group, self.forgotten.get(&group).copied().unwrap_or(0))
    }

    pub fn get(&self, group: GroupId, key: &[u8]) -> Option<&Versioned> {
        let (row, heat) = self.rows.get(&Sought(self.tablet(group), key))?;
        heat.raise();
        Some(row)
    }

    pub fn insert(&mut self, group: GroupId, key: Box<[u8]>, row: Versioned) {
        let bytes = Points::size(&key, &row.1);
        self.rows.entry((self.tablet(group), key)).or_insert_with(|| {
            self.bytes += bytes;
            (row, Heat::default())
        });
    }

    /// Replaces a kept row by a newer one. Any other version removes it.
    pub fn written(&mut self, group: GroupId, key: &[u8], at: Timestamp, value: Option<&Value>) {
        match (self.rows.get_full_mut(&Sought(self.tablet(group), key)), value) {
            (Some((.., (row, _))), Some(value)) if at > row.0 => {
                self.bytes = self.bytes + value.len() - row.1.len();
                // The value may be a slice of a whole log entry.
                *row = (at, Value::copy_from_slice(value));
            }
            (Some((index, ..)), _) => self.remove(index),
            (None, _) => {}
        }
    }

    /// Hides the rows of a group, until eviction takes them.
    pub fn forget(&mut self, group: GroupId) {
        *self.forgotten.entry(group).or_default() += 1;
    }

    /// Evicts the next row, or else cools it. Returns whether it did the first.
    pub fn evict(&mut self, cooling: u8) -> bool {
        self.hand = if self.hand + 1 < self.rows.len() { self.hand + 1 } else { 0 };
        let is_cold =
            self.rows.get_index(self.hand).is_some_and(|(_, (_, heat))| !heat.lower(cooling));
        if is_cold {
            self.remove(self.hand);
        }
        is_cold
    }

    #[cfg(not(target_family = "wasm"))]
    pub fn heats(&self) -> impl Iterator<Item = &Heat> {
        self.rows.values().map(|(_, heat)| heat)
    }

    fn remove(&mut self, index: usize) {
        if let Some(((_, key), ((_, value), _))) = self.rows.swap_remove_index(index) {
            self.bytes -= Points::size(&key, &value);
        }
        if self.rows.len() < self.rows.capacity() / 4 {
            self.rows.shrink_to(2 * self.rows.len());
        }
    }
}
