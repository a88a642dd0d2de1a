//! Reads of keys under locks (X1), and the call to a group that every locking read makes.

use super::Inner;
use super::batch::{KEYS_MAX, Values, counted};
use super::options::Limits;
use super::read_only::unexpected;
use super::read_write::ReadWrite;
use super::views::{Reads, View};
use crate::plants;
use futures::future::BoxFuture;
use futures::future::try_join_all;
use proto::claim::{Claim, Need};
use proto::keys::Value;
use proto::locking::Aim;
use proto::operation::{Operation, Read, Selection};
use proto::plant::has_fault;
use proto::request::{Found, LockMode, ReadSet, ReplyBody};
use proto::{Conflict, Error, GroupId, Key};
use std::collections::BTreeMap;

/// How many requests of one read are in flight, unless it has more groups (Z6).
const READS_AT_ONCE: usize = 4;

impl Inner {
    /// Partitions keys by group, keeping each key's index in the caller's list.
    pub(super) fn split_keys<'a>(
        &self,
        keys: impl Iterator<Item = (usize, &'a Key)>,
    ) -> BTreeMap<GroupId, (Vec<usize>, Vec<Key>)> {
        let mut by_group: BTreeMap<GroupId, (Vec<usize>, Vec<Key>)> = BTreeMap::new();
        for (index, key) in keys {
            let entry = by_group.entry(self.placement.group_of(key)).or_default();
            entry.0.push(index);
            entry.1.push(key.clone());
        }
        by_group
    }
}

impl ReadWrite {
    /// Reads a key under a shared lock. Returns `None` if it has no value.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn get(&self, key: &Key) -> Result<Option<Value>, Error> {
        let mut values = self.get_many(std::slice::from_ref(key), LockMode::Shared).await?;
        Ok(values.pop().flatten())
    }

    /// Reads keys and returns their values in the same order, including the transaction's own
    /// writes. Concurrent reads are batched into one message per group, with up to 1,024 keys each.
    /// A key that the transaction has already read and locked needs no message.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn get_many(
        &self,
        keys: &[Key],
        mode: LockMode,
    ) -> Result<Vec<Option<Value>>, Error> {
        let shared = &self.shared;
        shared.inner.follow(shared.limits, || self.get_where_known(keys, mode)).await
    }

    fn get_where_known<'a>(
        &'a self,
        keys: &'a [Key],
        mode: LockMode,
    ) -> BoxFuture<'a, Result<Vec<Option<Value>>, Error>> {
        Box::pin(async move {
            let mut found: Vec<Option<Value>> = vec![None; keys.len()];
            let mut missing = Vec::new();
            let need = self.need(mode);
            let view = &self.view(mode)?;
            // After the deadline, a read must fail.
            let may_repeat =
                matches!(view, View::Newest) && (self.deadline().is_none() || !self.is_late());
            let is_optimistic = {
                let mut state = self.open_state()?;
                if let Some(key) = keys.first().filter(|_| may_repeat && self.notes_table(need)) {
                    let at = state.numbers.next();
                    state.locked_tables.note_key(key, at);
                }
                state.prefetched.note_keys(keys);
                // Where writes are locked at once, no claim is left to the commit (G25).
                let may_lock_later = !self.isolation().locks_writes_at_once();
                let need = Need { is_change: need.is_change && may_lock_later, ..need };
                let cache = may_repeat.then_some(&state.cache);
                for (index, key) in keys.iter().enumerate() {
                    let own = state.buffer.own(key, self.visible)?;
                    let cached = || cache?.get(key, &need);
                    let own = own.as_ref().filter(|_| {
                        !has_fault(plants::PREFETCH_HIDES_OWN_WRITE) || cached().is_none()
                    });
                    match own.map(|own| &own.value).or_else(cached) {
                        Some(value) => found[index] = value.clone(),
                        None => match self.private().and_then(|private| private.get(key)) {
                            Some(value) => found[index] = value,
                            None => missing.push((index, key)),
                        },
                    }
                }
                matches!(state.reads, Reads::Optimistic(_)) && matches!(view, View::Snapshot(_))
            };
            if is_optimistic {
                let stored = Vec::from_iter(missing.iter().map(|(_, key)| (*key).clone()));
                Box::pin(self.note_read(&stored, &[])).await?;
            }
            if let [(index, key)] = missing[..] {
                let group = self.shared.inner.placement.group_of(key);
                found[index] =
                    self.stored_values(group, vec![key.clone()], mode, view).await?.pop().flatten();
                return Ok(found);
            }
            let by_group = self.shared.inner.split_keys(missing.into_iter());
            let messages = by_group.iter().flat_map(|(group, (places, keys))| {
                let parts = places.chunks(KEYS_MAX).zip(keys.chunks(KEYS_MAX));
                parts.map(|(places, keys)| (*group, places, keys.to_vec()))
            });
            let calls = messages.map(|(group, places, keys)| async move {
                Ok::<_, Error>((places, self.stored_values(group, keys, mode, view).await?))
            });
            let mut calls = Vec::from_iter(calls).into_iter();
            while calls.len() > 0 {
                for (places, values) in
                    try_join_all(calls.by_ref().take(by_group.len().max(READS_AT_ONCE))).await?
                {
                    for (index, value) in places.iter().zip(values) {
                        found[*index] = value;
                    }
                }
            }
            Ok(found)
        })
    }

    /// Reads keys of one group, without the transaction's own writes.
    async fn stored_values(
        &self,
        group: GroupId,
        keys: Vec<Key>,
        mode: LockMode,
        view: &View,
    ) -> Result<Vec<Option<Value>>, Error> {
        let known = self.changed_rows(&keys, mode, view);
        let verify = match view {
            View::Newest => None,
            View::Snapshot(_) if known.is_some() => None,
            View::Snapshot(snapshot) if !self.gathers => {
                return Box::pin(snapshot.clone().alone().get_many(&keys)).await;
            }
            View::Snapshot(snapshot) => return Box::pin(snapshot.get_many(&keys)).await,
            View::Unchanged(snapshot) => Some((snapshot, keys.clone())),
        };
        let values = if let Some(known) = known {
            known
        } else if self.may_wait && self.gathers && self.aim.0 == Aim::Rows {
            let txn = self.clone();
            let send = move |keys| async move { txn.read_keys(group, mode, keys).await };
            self.shared.batches.read((group, self.need(mode).claim), keys, send).await?
        } else {
            self.read_keys(group, mode, keys).await?
        };
        if let Some((snapshot, keys)) = verify {
            Box::pin(self.verify_keys(snapshot, keys, mode, &values)).await?;
        }
        Ok(values.into_iter().map(|found| found.map(|(_, value)| value)).collect())
    }

    /// The rows that a read would find, if an earlier run of the statement has locked them all.
    fn changed_rows(&self, keys: &[Key], mode: LockMode, view: &View) -> Option<Values> {
        if !self.isolation().is_read_committed() {
            return None;
        }
        let Reads::Snapshot(reads) = &self.shared.state.lock().reads else { return None };
        reads.changed_rows(keys, self.need(mode).claim, view)
    }

    /// Whether a read asks for a lock, such as `FOR UPDATE`, that a schema change must respect (G31).
    fn notes_table(&self, need: Need) -> bool {
        need.is_asked_for() && self.aim.0 == Aim::Rows && self.isolation().locks_writes_at_once()
    }

    async fn read_keys(
        &self,
        group: GroupId,
        mode: LockMode,
        keys: Vec<Key>,
    ) -> Result<Values, Error> {
        let claim = self.need(mode).claim;
        let cached: Vec<(Key, Claim)> = {
            let cache = &self.shared.state.lock().cache;
            keys.iter().map(|key| (key.clone(), cache.claim_after(key, claim))).collect()
        };
        let values = match self.read(group, mode, ReadSet::Keys(keys)).await? {
            ReplyBody::Read { found: Found::Values(values), .. } => counted(values, cached.len())?,
            other => return Err(unexpected(&other)),
        };
        let cache = &mut self.shared.state.lock().cache;
        let is_locked = |(_, found): &(_, &Option<_>)| {
            self.aim.0 != if found.is_some() { Aim::Insert } else { Aim::Present }
        };
        for ((key, claim), found) in cached.into_iter().zip(&values).filter(is_locked) {
            cache.put(key, claim, found.as_ref().map(|(_, value)| value.clone()));
        }
        Ok(values)
    }

    /// Whether a second read of a key needs no request (X28).
    pub fn keeps_rows(&self) -> bool {
        let state = self.shared.state.lock();
        state.reads.are_of_newest_rows() && state.cache.has_room()
    }

    pub(super) async fn read(
        &self,
        group: GroupId,
        mode: LockMode,
        read_set: ReadSet,
    ) -> Result<ReplyBody, Error> {
        self.call(group, mode, read_set.into(), self.shared.limits).await
    }

    /// Sends a locking read.
    pub(super) async fn call(
        &self,
        group: GroupId,
        mode: LockMode,
        what: Selection,
        limits: Limits,
    ) -> Result<ReplyBody, Error> {
        let (txn, age, claim) = (self.id(), self.age(), self.need(mode).claim);
        if self.notes_table(self.need(mode))
            && let Some(key) = what.first_key()
        {
            let state = &mut *self.shared.state.lock();
            state.locked_tables.note_key(key, state.numbers.next());
        }
        let (manner, mut what) = (self.manner(), Some(what));
        loop {
            let detail = self.shared.state.lock().detail(group, self.aim)?;
            let may_be_freed = detail.number > 0 && detail.aim == Aim::Rows;
            let what = if may_be_freed { what.clone() } else { what.take() };
            let what = what.expect("only a request that may be freed is repeated");
            let read = |holds_locks| {
                Operation::Read(Read { txn, age, holds_locks, claim, what, manner, detail })
            };
            let answer = self.call_locking(group, read, limits).await;
            let is_refused = match &answer {
                Err(Error::Conflict(Conflict::Busy)) => !self.may_wait,
                answer => matches!(answer, Err(Error::FailedPrecondition(_))),
            };
            match answer {
                // Another part of the statement has freed locks meanwhile.
                _ if may_be_freed
                    && (answer.is_ok() || is_refused)
                    && self.open_state()?.numbers.is_freed(detail.number) => {}
                Ok(ReplyBody::SafeTime(_)) => return Err(self.outdated()), // G45
                answer => return answer,
            }
        }
    }

    /// Sends an operation that takes locks. `operation` learns whether the group has some already.
    pub(super) async fn call_locking(
        &self,
        group: GroupId,
        operation: impl FnOnce(bool) -> Operation,
        limits: Limits,
    ) -> Result<ReplyBody, Error> {
        let (held, operation) = {
            let mut state = self.open_state()?;
            let held = state.participants.ask(group);
            let operation = operation(held.is_some());
            if let Some(selection) = operation.selection() {
                state.prefetched.note_request(selection);
            }
            match operation.selection() {
                Some(Selection::Plain(ReadSet::Keys(keys))) => {
                    keys.iter().for_each(|key| state.uses.touch(key))
                }
                Some(Selection::Plain(ReadSet::Range { range, .. })) => {
                    state.uses.touch(&range.start)
                }
                Some(Selection::Ranges(read)) => {
                    read.ranges.iter().for_each(|range| state.uses.touch(&range.start))
                }
                _ => {}
            }
            (held, operation)
        };
        let may_wait = !matches!(operation, Operation::Release(..));
        let call = self.shared.inner.router.call_within(group, operation, held, limits);
        let trip = self.shared.trips.get().map(|trips| trips.begin());
        let answer = if may_wait { self.await_locks(group, call).await } else { call.await };
        trip.into_iter().for_each(super::Trips::end);
        let mut state = self.shared.state.lock();
        let is_unanswered = match &answer {
            Err(Error::Conflict(_)) => self.may_wait,
            answer => {
                matches!(answer, Err(Error::DeadlineExceeded(_) | Error::ClockUnavailable { .. }))
            }
        };
        state.failures.note_read(is_unanswered);
        let answer = answer
            .map_err(|error| if error.is_aborted() { state.note_abort(error) } else { error });
        let reply = answer?;
        if let ReplyBody::Read { ahead, .. } | ReplyBody::SafeTime(ahead) = &reply.body {
            state.seen = state.seen.max(*ahead);
        }
        if state.participants.note_locks(group, reply.ballot) != reply.ballot {
            // X3: the group's leader changed between two reads, so the first read's locks are gone.
            return Err(state.note_abort(Error::aborted(format!("{group} changed its leader"))));
        }
        Ok(reply.body)
    }
}
