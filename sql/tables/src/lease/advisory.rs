//! Advisory locks: rows that a session leases (G26).
//!
//! An ordinary lock cannot serve, because a wound or a new leader would give it a second holder.
//! Each commit of the session precedes the end of all its leases. The next holder takes a row only
//! after that end, or after a release. So two holders never commit at the same time.
//!
//! Usually neither a take nor a release reads the row (K16).

use super::{Schema, plus};
use crate::error::{Error, Result, SqlState};
use crate::plants;
use parking_lot::Mutex;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, TxnId, root_rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{CommitLease, ReadWrite};

const LEASE: Duration = Duration::from_secs(10);
const RENEWED_EVERY: Duration = Duration::from_secs(2);
/// The first and the longest pause between two looks at a lock that is held.
const POLLS: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(100)];
/// The most locks of a session. One transaction renews them all.
const LOCKS_MAX: usize = 10_000;

/// The row of a lock.
#[derive(Serialize, Deserialize)]
struct Lease {
    holder: TxnId,
    until: Timestamp,
}

impl Lease {
    fn decode(row: &[u8]) -> Result<Lease> {
        serde_json::from_slice(row).map_err(|_| Error::internal("an advisory lock is damaged"))
    }

    fn write(&self, txn: &ReadWrite, key: &Key) {
        txn.put(key.clone(), serde_json::to_vec(self).expect("a lease has text keys").into());
    }
}

/// A lock that the session holds.
struct Held {
    until: Timestamp,
    /// How often the session has taken it for itself.
    count: usize,
    /// The number of savepoints when its transaction took it.
    level: Option<usize>,
}

#[derive(Default)]
struct State {
    held: BTreeMap<Key, Held>,
    is_renewing: bool,
    /// The bound of the commit that is under way.
    committing: Timestamp,
    /// The latest bound of an earlier commit with an unknown outcome.
    doubtful: Timestamp,
    /// The keys that a release with an unknown outcome may still delete, and until when.
    releasing: BTreeMap<Key, Timestamp>,
}

/// The advisory locks of one session. A lock has one number of 64 bits, or two of 32.
pub struct AdvisoryLocks {
    schema: Arc<Schema>,
    holder: TxnId,
    state: Mutex<State>,
}

impl AdvisoryLocks {
    /// Begins without locks.
    ///
    /// # Errors
    /// `Unavailable` without a clock bound.
    pub fn new(schema: Arc<Schema>) -> Result<Arc<AdvisoryLocks>> {
        let holder = schema.client.begin()?.id();
        Ok(Arc::new(AdvisoryLocks { schema, holder, state: Mutex::default() }))
    }

    fn key(&self, numbers: &[i64]) -> Key {
        let name = Vec::from_iter(numbers.iter().flat_map(|number| number.to_be_bytes()));
        self.schema.prefix.key(&root_rows::key(root_rows::ADVISORY, &name))
    }

    /// Takes a lock, and returns whether it did. With the number of a transaction's savepoints as
    /// `level`, the lock belongs to that transaction.
    ///
    /// # Errors
    /// `Limit` for too many locks, and those of a commit.
    pub async fn lock(
        self: &Arc<Self>,
        numbers: &[i64],
        level: Option<usize>,
        waits: bool,
    ) -> Result<bool> {
        let (key, mut pause) = (self.key(numbers), POLLS[0]);
        loop {
            if let Some(held) = self.state.lock().held.get_mut(&key) {
                held.count += usize::from(level.is_none());
                held.level = held.level.or(level);
                return Ok(true);
            }
            if self.take(&key, pause == POLLS[0]).await? {
                continue;
            }
            if !waits {
                return Ok(false);
            }
            self.schema.client.pause(pause).await;
            pause = POLLS[1].min(pause * 2);
        }
    }

    async fn take(self: &Arc<Self>, key: &Key, is_first: bool) -> Result<bool> {
        if self.state.lock().held.len() >= LOCKS_MAX {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("a session can hold {LOCKS_MAX} advisory locks")));
        }
        let (client, holder) = (&self.schema.client, self.holder);
        let now = client.now()?;
        self.state.lock().releasing.retain(|_, until| !now.after(*until));
        if self.state.lock().releasing.contains_key(key) {
            return Ok(false);
        }
        let take = |txn: ReadWrite| async move {
            if is_first {
                txn.assume_new_keys();
            }
            let found = if txn.assumes_new_keys() {
                txn.read_new(std::slice::from_ref(key)).await?.remove(0)
            } else {
                txn.get(key).await?
            };
            let found = found.map(|row| Lease::decode(&row)).transpose()?;
            let now = client.now()?;
            if found.as_ref().is_some_and(|lease| lease.holder != holder && !now.after(lease.until))
            {
                return Ok(None);
            }
            let until =
                plus(now.latest(), LEASE).max(found.map_or(Timestamp::MIN, |own| own.until));
            Lease { holder, until }.write(&txn, key);
            Ok::<_, Error>(Some(until))
        };
        let (Some(until), _) = client.run(take).await? else { return Ok(false) };
        self.state.lock().held.insert(key.clone(), Held { until, count: 0, level: None });
        if !std::mem::replace(&mut self.state.lock().is_renewing, true) {
            self.schema.spawn(Box::pin(keep_renewing(Arc::downgrade(self))));
        }
        Ok(true)
    }

    /// Undoes one [`lock`](Self::lock) of the session itself. Returns whether there was one. In a
    /// statement that `may_repeat`, the lock stays until [`settle`](Self::settle) (G50).
    pub async fn unlock(&self, numbers: &[i64], may_repeat: bool) -> bool {
        match self.state.lock().held.get_mut(&self.key(numbers)) {
            Some(held) if held.count > 0 => held.count -= 1,
            _ => return false,
        }
        if !may_repeat {
            self.settle().await;
        }
        true
    }

    /// Releases the locks that the last statement has unlocked.
    pub async fn settle(&self) {
        if !self.state.lock().held.is_empty() {
            self.release(|_| {}).await;
        }
    }

    /// How often the session has taken each lock for itself.
    pub fn counts(&self) -> BTreeMap<Key, usize> {
        self.state.lock().held.iter().map(|(key, held)| (key.clone(), held.count)).collect()
    }

    /// Undoes the locks and unlocks since [`counts`](Self::counts), before a statement runs again.
    pub async fn restore(&self, counts: &BTreeMap<Key, usize>) {
        for (key, held) in &mut self.state.lock().held {
            held.count = counts.get(key).copied().unwrap_or(0);
        }
        self.release(|_| {}).await;
    }

    /// Like [`unlock`](Self::unlock), for all locks of the session itself.
    pub async fn unlock_all(&self, may_repeat: bool) {
        self.state.lock().held.values_mut().for_each(|held| held.count = 0);
        if !may_repeat {
            self.settle().await;
        }
    }

    /// Releases the locks that the transaction took while it had at least so many savepoints.
    pub async fn unlock_from(&self, level: usize) {
        if self.state.lock().held.is_empty() {
            return;
        }
        self.release(|held| held.level = held.level.filter(|own| *own < level)).await;
    }

    /// Notes that the transaction has only so many savepoints left.
    pub fn merge_into(&self, level: usize) {
        self.state
            .lock()
            .held
            .values_mut()
            .for_each(|held| held.level = held.level.min(Some(level)));
    }

    /// Deletes the rows that have no use after `change`. A row that stays lapses.
    async fn release(&self, change: impl Fn(&mut Held)) {
        let (unused, doubtful) = {
            let state = &mut *self.state.lock();
            state.held.values_mut().for_each(change);
            let unused =
                state.held.extract_if(.., |_, held| held.count == 0 && held.level.is_none());
            let unused = Vec::from_iter(unused.map(|(key, held)| (key, held.until)));
            (unused, state.doubtful.max(state.committing))
        };
        if !unused.is_empty() && self.schema.client.now().is_ok_and(|now| now.after(doubtful)) {
            Box::pin(self.delete(&unused)).await;
        }
    }

    /// Deletes rows without reading them. Each is this session's own until its lease ends.
    async fn delete(&self, leases: &[(Key, Timestamp)]) {
        let client = &self.schema.client;
        self.state.lock().releasing.extend(leases.iter().cloned());
        let delete = |txn: ReadWrite| async move {
            let (now, is_fenced) = (client.now()?, !has_fault(plants::LATE_RELEASE));
            let own = leases.iter().filter(|(_, until)| now.before(*until) || !is_fenced);
            own.clone().for_each(|(key, _)| txn.delete(key.clone()));
            let end = own.map(|(_, until)| *until).min().filter(|_| is_fenced);
            end.into_iter().for_each(|end| txn.commit_before(end));
            Ok(())
        };
        if !matches!(client.run(delete).await, Err(proto::Error::OutcomeUnknown { .. })) {
            let releasing = &mut self.state.lock().releasing;
            leases.iter().for_each(|(key, _)| _ = releasing.remove(key));
        }
    }

    /// Extends those rows that still name this session, and returns their keys.
    async fn extend(&self, keys: &[Key], until: Timestamp) -> Result<Vec<Key>> {
        let extend = |txn: ReadWrite| async move {
            let mut own = Vec::new();
            for (key, row) in keys.iter().zip(txn.get_many(keys, LockMode::Exclusive).await?) {
                let found = row.map(|row| Lease::decode(&row)).transpose()?;
                if let Some(lease) = found.filter(|lease| lease.holder == self.holder) {
                    Lease { until: until.max(lease.until), ..lease }.write(&txn, key);
                    own.push(key.clone());
                }
            }
            Ok::<_, Error>(own)
        };
        Ok(self.schema.client.run(extend).await?.0)
    }

    async fn renew(&self) -> Result<()> {
        let keys = Vec::from_iter(self.state.lock().held.keys().cloned());
        let until = plus(self.schema.client.now()?.latest(), LEASE);
        for key in self.extend(&keys, until).await? {
            self.state.lock().held.entry(key).and_modify(|held| held.until = held.until.max(until));
        }
        Ok(())
    }

    /// The end of the first lease, if the session holds a lock.
    pub fn until(&self) -> Option<Timestamp> {
        self.state.lock().held.values().map(|held| held.until).min()
    }

    /// The numbers of each lock that the session holds.
    pub fn numbers(&self) -> Vec<Vec<i64>> {
        let start = self.key(&[]).len();
        let numbers = |key: &Key| {
            key[start..].as_chunks().0.iter().map(|of| i64::from_be_bytes(*of)).collect()
        };
        self.state.lock().held.keys().map(numbers).collect()
    }

    /// Whether the session holds a lock.
    pub fn has_any(&self) -> bool {
        self.until().is_some()
    }

    /// Checks that no lease has ended. After an error, the session must end.
    ///
    /// # Errors
    /// If another session may hold one of the locks.
    pub fn check(&self) -> Result<()> {
        match self.until() {
            Some(until) if !self.schema.client.now()?.before(until) => Err(SqlState::AdminShutdown
                .error("terminating connection because an advisory lock could not be renewed")),
            _ => Ok(()),
        }
    }
}

impl CommitLease for AdvisoryLocks {
    fn begin_commit(&self) -> Option<Timestamp> {
        let until = self.until().filter(|_| !has_fault(plants::LAPSED_HOLDER_COMMITS))?;
        let state = &mut *self.state.lock();
        state.doubtful = state.doubtful.max(std::mem::replace(&mut state.committing, until));
        Some(until)
    }

    fn end_commit(&self) {
        self.state.lock().committing = Timestamp::MIN;
    }
}

async fn keep_renewing(locks: Weak<AdvisoryLocks>) {
    let Some(client) = locks.upgrade().map(|locks| locks.schema.client.clone()) else { return };
    loop {
        client.pause(RENEWED_EVERY).await;
        let Some(locks) = locks.upgrade() else { return };
        {
            let mut state = locks.state.lock();
            state.is_renewing = !state.held.is_empty();
            if !state.is_renewing {
                return;
            }
        }
        // After too many failures, `check` ends the session.
        let _ = locks.renew().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_lease_keeps_its_bytes() {
        let row = include_str!("../../../../tests/levels/7/advisory.json").trim();
        assert_eq!(serde_json::to_string(&Lease::decode(row.as_bytes()).unwrap()).unwrap(), row);
    }
}
