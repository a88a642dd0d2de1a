//! The rows that an attempt has read under locks, so that it does not ask for them again (X28).
//!
//! Only the claimed columns of a cached row are current: another transaction may have changed the
//! others. A wounded attempt may read outdated rows from here, but they fit its earlier reads, and
//! its commit fails (X3).

use super::ReadWrite;
use crate::plants;
use proto::claim::{Claim, Columns, Need};
use proto::plant::has_fault;
use proto::{Error, Key, Value};
use std::collections::BTreeMap;

/// The size at which the cache takes no more rows.
const BYTES_MAX: usize = 4 << 20;
/// The memory of an entry, without its key and value.
const ENTRY_BYTES: usize = 160;

/// Stored rows and absent keys, each with the claim that the attempt held when it read them.
#[derive(Default)]
pub(super) struct Cache {
    rows: BTreeMap<Key, (Claim, Option<Value>)>,
    bytes: usize,
}

impl Cache {
    /// Returns what a read would find, if the cached claim makes a request unnecessary.
    pub fn get(&self, key: &Key, need: &Need) -> Option<&Option<Value>> {
        let (held, value) = self.rows.get(key)?;
        let only_reads = need.claim.reading(need.claim.reads()) == need.claim;
        let enough = match value {
            // `FOR UPDATE` asks for the lock itself.
            _ if !only_reads && !need.is_change => need.claim,
            Some(_) if !has_fault(plants::CACHE_IGNORES_CLAIM) => {
                need.claim.reading(need.claim.reads())
            }
            _ => need.claim.reading(Columns::NONE),
        };
        held.covers(&enough).then_some(value)
    }

    /// The claim that the attempt will hold on a key once a request for `claim` is answered. Call
    /// this before the request: a claim from a concurrent read may be younger than its answer.
    pub fn claim_after(&self, key: &Key, claim: Claim) -> Claim {
        self.rows.get(key).and_then(|(held, _)| held.union(&claim)).unwrap_or(claim)
    }

    /// Whether the attempt is known to hold a claim on a key.
    pub fn holds(&self, key: &Key, claim: &Claim) -> bool {
        self.rows.get(key).is_some_and(|(held, _)| held.covers(claim))
    }

    /// Forgets these keys, or all.
    pub fn forget(&mut self, keys: Option<&[Key]>) {
        match keys {
            Some(keys) => keys.iter().for_each(|key| drop(self.rows.remove(key))),
            None => *self = Cache::default(),
        }
    }

    /// Whether many more rows fit.
    pub fn has_room(&self) -> bool {
        self.bytes < BYTES_MAX * 3 / 4
    }

    pub fn put(&mut self, key: Key, claim: Claim, value: Option<Value>) {
        let bytes = self.bytes + ENTRY_BYTES + key.len() + value.as_ref().map_or(0, Value::len);
        if bytes <= BYTES_MAX {
            self.bytes = bytes;
            self.rows.insert(key, (claim, value));
        }
    }
}

impl ReadWrite {
    /// Locks keys, and reads their rows into the cache (W10). Returns the keys that have no row.
    ///
    /// # Errors
    /// The read fails.
    pub async fn read_ahead(&self, keys: Vec<Key>, need: Need) -> Result<Vec<Key>, Error> {
        if has_fault(plants::PREFETCH_UNLOCKED) {
            let rows = Box::pin(self.strong_snapshot()?.get_many(&keys)).await?;
            let cache = &mut self.shared.state.lock().cache;
            keys.into_iter().zip(rows).for_each(|(key, row)| cache.put(key, need.claim, row));
            return Ok(Vec::new());
        }
        let reader =
            ReadWrite { may_wait: !self.isolation().locks_writes_at_once(), ..self.claiming(need) };
        let rows = reader.get_many(&keys, need.claim.mode()).await?;
        Ok(keys
            .into_iter()
            .zip(rows)
            .filter_map(|(key, row)| row.is_none().then_some(key))
            .collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_serves_only_the_reads_that_its_claim_protects() {
        let [title, score] = [1, 2].map(|id| Columns::of([id]));
        let key = Key::from("post");
        let serves = |held: Claim, exists: bool, need: Need| {
            let mut cache = Cache::default();
            cache.put(key.clone(), held, exists.then(|| "row".into()));
            cache.get(&key, &need).is_some()
        };
        let some = Claim::reader(7, title);
        let all = Claim::reader(7, Columns::ALL);
        assert!(serves(some, true, some.into()));
        assert!(!serves(some, true, Claim::reader(7, score).into()));
        assert!(!serves(some, true, Claim::reader(8, title).into()));
        assert!(!serves(some, true, Need::change(7, title)));
        assert!(serves(all, true, Need::change(7, title)));
        assert!(!serves(all, true, Claim::writer(7, title).into()));
        assert!(serves(some, false, all.into()) && serves(some, false, Need::change(7, score)));
        assert!(!serves(some, false, Claim::EXCLUSIVE.into()));
    }

    #[test]
    fn the_cache_is_bounded() {
        let mut cache = Cache::default();
        for number in 0..9_u8 {
            cache.put(vec![number].into(), Claim::SHARED, Some(vec![0; 1 << 20].into()));
        }
        assert_eq!(cache.rows.len(), 3);
    }
}
