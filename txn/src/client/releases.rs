//! Numbers requests, so that an attempt can free their locks before it ends (G48).

use super::ReadWrite;
use super::read_write::State;
use futures::future::{BoxFuture, try_join_all};
use proto::locking::{Aim, Detail, Part, Release};
use proto::operation::Operation;
use proto::{Error, GroupId, Key};
use std::collections::BTreeMap;

/// A point among the requests of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark(pub(super) u32);

/// The numbers of an attempt's requests.
#[derive(Default)]
pub(super) struct Numbers {
    /// The number of the next requests, if they need one.
    current: u32,
    /// Before the first mark, only conditional requests have numbers. Other requests then cost what they did.
    has_mark: bool,
    /// The leaders refuse numbers from 1 to this one.
    freed_upto: u32,
    /// The first number of a release that a group may not have got.
    unanswered: Option<u32>,
    /// The highest number that each group has got.
    sent: BTreeMap<GroupId, u32>,
    /// The first key of each table with locks that a statement has asked for, and their first number.
    pub tables: BTreeMap<Key, u32>,
    /// The same for the running statement, which may still run again under another schema.
    pub statement_tables: BTreeMap<Key, u32>,
}

impl Numbers {
    pub fn next(&self) -> u32 {
        if self.has_mark { self.current } else { 0 }
    }

    /// Whether a release has overtaken the request with this number.
    pub fn is_freed(&self, number: u32) -> bool {
        (1..=self.freed_upto).contains(&number)
    }

    fn advance(&mut self) -> u32 {
        self.current = self.current.saturating_add(1);
        self.current
    }
}

impl State {
    /// The detail of a request that a handle sends now.
    pub(super) fn detail(
        &mut self,
        group: GroupId,
        (aim, number): (Aim, u32),
    ) -> Result<Detail, Error> {
        if self.numbers.unanswered.is_some() {
            // The request could rely on a lock that the release still frees.
            return Err(self.note_abort(Error::aborted("a release of its locks has no answer")));
        }
        let number = if aim.is_conditional() { number } else { self.numbers.next() };
        if number > 0 {
            let sent = self.numbers.sent.entry(group).or_default();
            *sent = number.max(*sent);
        }
        let snapshot = self.statement_time().filter(|_| aim != Aim::Table);
        Ok(Detail { number, aim, snapshot })
    }
}

impl ReadWrite {
    /// Returns the point from which [`free_since`](Self::free_since) frees locks. All writes so far
    /// must have theirs.
    pub fn mark(&self) -> Mark {
        let numbers = &mut self.shared.state.lock().numbers;
        numbers.has_mark = true;
        Mark(numbers.advance())
    }

    /// Returns a handle for one read of keys that should have no rows. Below SERIALIZABLE at the
    /// PostgreSQL port, it locks only those that have none (G47).
    #[must_use]
    pub fn inserting(self) -> ReadWrite {
        self.aiming(Aim::Insert)
    }

    pub(super) fn aiming(mut self, aim: Aim) -> ReadWrite {
        let mut state = self.shared.state.lock();
        if state.is_eager() {
            self.aim = (aim, state.numbers.advance());
            state.numbers.advance();
        }
        drop(state);
        self
    }

    /// Frees the locks that the attempt has requested since a mark, and ends those waits. Its writes
    /// since then must be undone.
    ///
    /// # Errors
    /// As for a read. The attempt can then take no further lock.
    pub async fn free_since(&self, mark: Mark) -> Result<(), Error> {
        self.shared.state.lock().numbers.tables.retain(|_, first| *first < mark.0);
        self.free(mark.0, None, Part::All).await
    }

    /// Like [`free_since`](Self::free_since), for some keys.
    ///
    /// # Errors
    /// The same.
    pub async fn free_keys_since(&self, mark: Mark, keys: Vec<Key>) -> Result<(), Error> {
        self.free(mark.0, None, Part::Keys(keys)).await
    }

    /// Frees the locks that a read through this [`inserting`](Self::inserting) handle has got on keys.
    ///
    /// # Errors
    /// As for [`free_since`](Self::free_since).
    pub async fn free_unused(&self, keys: Vec<Key>) -> Result<(), Error> {
        match self.aim {
            (Aim::Insert, number) if !keys.is_empty() => {
                self.free(number, Some(number), Part::Keys(keys)).await
            }
            _ => Ok(()),
        }
    }

    pub(super) async fn free(
        &self,
        first: u32,
        last: Option<u32>,
        part: Part,
    ) -> Result<(), Error> {
        let (last, groups) = {
            let state = &mut *self.open_state()?;
            let numbers = &mut state.numbers;
            let sent = numbers.sent.iter().filter(|(_, sent)| **sent >= first);
            let groups = Vec::from_iter(sent.map(|(group, _)| *group));
            if groups.is_empty() {
                return Ok(());
            }
            let last = last.unwrap_or(numbers.current);
            numbers.advance();
            numbers.freed_upto = numbers.freed_upto.max(last);
            numbers.unanswered = Some(numbers.unanswered.map_or(first, |own| own.min(first)));
            let keys = if let Part::Keys(keys) = &part { Some(&keys[..]) } else { None };
            state.cache.forget(keys);
            state.isolated.iter_mut().for_each(|isolated| isolated.forget_locks(keys));
            (last, groups)
        };
        self.send_release(groups, first, last, &part).await?;
        let numbers = &mut self.shared.state.lock().numbers;
        numbers.unanswered = numbers.unanswered.filter(|own| *own < first);
        if part == Part::All {
            numbers.sent.values_mut().for_each(|sent| *sent = (first - 1).min(*sent));
        }
        Ok(())
    }

    pub(super) fn send_release<'a>(
        &'a self,
        groups: Vec<GroupId>,
        first: u32,
        last: u32,
        part: &'a Part,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let send = move |group| {
            let part = part.clone();
            let release = move |holds_locks| {
                Operation::Release(self.id(), Release { holds_locks, first, last, part })
            };
            self.call_locking(group, release, self.shared.limits)
        };
        Box::pin(async move { try_join_all(groups.into_iter().map(send)).await.map(drop) })
    }
}
