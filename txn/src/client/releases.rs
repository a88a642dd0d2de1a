//! Numbers requests, so that an attempt can free their locks before it ends (G48).

use super::read_write::State;
use super::views::Reads;
use super::{ReadWrite, Snapshot};
use futures::future::{BoxFuture, try_join_all};
use proto::locking::{Aim, Detail, Part, Release};
use proto::operation::Operation;
use proto::{Error, GroupId, Key, TxnId};
use std::collections::BTreeMap;

/// A point among the requests of an attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark(u32);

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
}

impl Numbers {
    /// The point of the next requests. Before the first mark, it precedes all marks.
    pub fn next(&self) -> Mark {
        Mark(if self.has_mark { self.current } else { 0 })
    }

    fn mark(&mut self) -> Mark {
        self.has_mark = true;
        Mark(self.advance())
    }

    /// Returns a number that only one conditional request has.
    fn reserve(&mut self) -> u32 {
        let number = self.advance();
        self.advance();
        number
    }

    fn note_sent(&mut self, group: GroupId, number: u32) {
        if number > 0 {
            let sent = self.sent.entry(group).or_default();
            *sent = number.max(*sent);
        }
    }

    /// Begins to free the requests from `first` to `last`, or to the newest. Returns that last number,
    /// and the groups that have got such a request, if there are any.
    fn begin_release(&mut self, first: u32, last: Option<u32>) -> Option<(u32, Vec<GroupId>)> {
        let sent = self.sent.iter().filter(|(_, sent)| **sent >= first);
        let groups = Vec::from_iter(sent.map(|(group, _)| *group));
        if groups.is_empty() {
            return None;
        }
        let last = last.unwrap_or(self.current);
        self.advance();
        self.freed_upto = self.freed_upto.max(last);
        self.unanswered = Some(self.unanswered.map_or(first, |earlier| earlier.min(first)));
        Some((last, groups))
    }

    /// Notes that all groups have answered a release.
    fn end_release(&mut self, first: u32, part: &Part) {
        self.unanswered = self.unanswered.filter(|earlier| *earlier < first);
        if *part == Part::All {
            self.sent.values_mut().for_each(|sent| *sent = (first - 1).min(*sent));
        }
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
        let number = if aim.is_conditional() { number } else { self.numbers.next().0 };
        self.numbers.note_sent(group, number);
        let snapshot = self.reads.statement_snapshot().filter(|_| aim != Aim::Table);
        let snapshot = snapshot.map(Snapshot::timestamp);
        Ok(Detail { number, aim, snapshot })
    }
}

impl ReadWrite {
    /// Returns the point from which [`free_since`](Self::free_since) frees locks. All writes so far
    /// must have theirs.
    pub fn mark(&self) -> Mark {
        self.shared.state.lock().numbers.mark()
    }

    /// Returns a handle for one read of keys that should have no rows. Where writes are locked
    /// at once, it locks only those that have none (G47).
    #[must_use]
    pub fn inserting(self) -> ReadWrite {
        self.aiming(Aim::Insert)
    }

    pub(super) fn aiming(mut self, aim: Aim) -> ReadWrite {
        if self.isolation().locks_writes_at_once() {
            let number = self.shared.state.lock().numbers.reserve();
            self.aim = (aim, number);
        }
        self
    }

    /// Frees the locks that the attempt has requested since a mark, and ends those waits. Its writes
    /// since then must be undone.
    ///
    /// # Errors
    /// As for a read. The attempt can then take no further lock.
    pub async fn free_since(&self, mark: Mark) -> Result<(), Error> {
        self.shared.state.lock().locked_tables.forget_since(mark);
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

    /// Frees the locks since a mark, so that these waiters get them first (G49).
    pub(super) async fn yield_since(&self, mark: Mark, passing: Vec<TxnId>) -> Result<(), Error> {
        self.free(mark.0, None, Part::Yielded(passing)).await
    }

    async fn free(&self, first: u32, last: Option<u32>, part: Part) -> Result<(), Error> {
        let (last, groups) = {
            let state = &mut *self.open_state()?;
            let Some(release) = state.numbers.begin_release(first, last) else { return Ok(()) };
            let keys = if let Part::Keys(keys) = &part { Some(&keys[..]) } else { None };
            state.cache.forget(keys);
            if let Reads::Snapshot(reads) = &mut state.reads {
                reads.forget_locks(keys);
            }
            release
        };
        self.send_release(groups, first, last, &part).await?;
        self.shared.state.lock().numbers.end_release(first, &part);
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
