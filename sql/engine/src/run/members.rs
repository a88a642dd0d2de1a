//! `IN`, in three values.

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use scalar::Datum;
use scalar::order::{Comparison, write_key};

/// Byte keys in the order of their arrival. The seed of the run keeps users from choosing keys that
/// collide.
pub(super) type KeySet = IndexSet<Box<[u8]>, FixedState>;

/// The capacity with which a byte key begins. Most keys need no more.
const KEY_BYTES: usize = 32;

/// An array of at most this many elements is searched without a hash set.
pub(super) const SHORT: usize = 8;

/// The elements of an array, prepared for many searches.
pub(super) struct Members {
    keys: KeySet,
    /// The elements that equal nothing for certain, because they hold a NULL or a NaN.
    doubtful: Vec<Datum>,
}

impl Members {
    pub fn new(elements: &[Datum], seed: u64) -> Members {
        let mut keys = KeySet::with_hasher(FixedState::with_seed(seed));
        let mut doubtful = Vec::new();
        let mut has_null = false;
        let mut key = Vec::new();
        for element in elements {
            match equality_key(&mut key, std::slice::from_ref(element)) {
                Some(key) if keys.contains(key) => {}
                Some(key) => _ = keys.insert(key.into()),
                None if element.is_null() => has_null = true,
                None => doubtful.push(element.clone()),
            }
        }
        doubtful.extend(has_null.then_some(Datum::Null));
        Members { keys, doubtful }
    }

    /// `elements` are those from which the set was built.
    pub fn contain(&self, value: &Datum, elements: &[Datum]) -> Option<bool> {
        match equality_key(&mut Vec::with_capacity(KEY_BYTES), std::slice::from_ref(value)) {
            Some(key) if self.keys.contains(key) => Some(true),
            Some(_) => search(value, &self.doubtful),
            None => search(value, elements),
        }
    }
}

/// True if an element equals the value, or else NULL if one might.
pub(super) fn search(value: &Datum, elements: &[Datum]) -> Option<bool> {
    if value.is_null() && !elements.is_empty() {
        return None;
    }
    let mut result = Some(false);
    for element in elements {
        match Comparison::Equal.holds(value, element) {
            Some(true) => return Some(true),
            Some(false) => {}
            None => result = None,
        }
    }
    result
}

/// Returns a key that equals the keys of equal values, or `None` if the values equal nothing. The
/// key is written to `buffer`.
pub(super) fn equality_key<'k>(buffer: &'k mut Vec<u8>, values: &[Datum]) -> Option<&'k [u8]> {
    buffer.clear();
    for value in values {
        let is_plain = matches!(value, Datum::Int64(_) | Datum::String(_));
        if !is_plain && Comparison::Equal.holds(value, value) != Some(true) {
            return None;
        }
        write_key(buffer, value);
    }
    Some(buffer)
}
