//! The keys that a group holds, and how ranges move between groups (S2, S3).
//!
//! ```text
//!   giver   │ … holds R ───────────────────────┤ Give R, at s: dropped; requests are redirected
//!           │      │ copies, history included  │
//!   taker   │      └──▶ Copy … Copy … Copy ────┤ Take R, at s: holds R ──▶
//! ```
//! The giver and the taker are participants in the same transaction, so they share one commit
//! timestamp, s. Each replica serves only the keys that the group holds *as of the replica's last
//! applied entry*. A lagging replica of the giver still serves the range, and its replies are
//! correct because its safe time for the range is before s. A lagging replica of the taker replies
//! that it does not have the range. A request that waits for a lock or a timestamp is checked after
//! the wait, because the range may have moved in the meantime.
//!
//! Invariants:
//! 1. Held ranges are non-empty, and are neither overlapping nor adjacent.
//! 2. No key that the group holds is also in a range that is being copied to the group.

use super::scans::Wanted;
use super::{Effects, Leader, Manager, RequestId, StateChange};
use crate::plants;
use proto::command::{CopyPart, Handover, PrepareRecord, Progress};
use proto::keys::{Span, Write};
use proto::operation::Prepare;
use proto::plant::has_fault;
use proto::request::{ReadSet, ReplyBody};
use proto::stamp::{self, Stamps};
use proto::{Command, Error, Fragment, GroupId, Key, KeyRange, Layout};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// How long a range copy may go without progress before it is dropped.
const ABANDONED_US: u64 = 600_000_000;

/// A range copy that has made progress within this period cannot be replaced by another copy of the
/// same keys.
const COPIED_FOR_US: u64 = 5_000_000;

/// The number of outgoing moves for which a group remembers the destination. For older moves,
/// clients must read the layout.
const GIVEN_MAX: usize = 256;

/// The keys that groups hold before any key has moved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Origin {
    /// Every group holds every key. For callers that assign keys to groups themselves and never
    /// move them.
    #[default]
    Everything,
    /// Each group holds the ranges that [`Layout::default`] assigns to it.
    Layout,
}

impl Origin {
    pub(super) fn holdings(self, group: GroupId) -> Holdings {
        let mut holdings = Holdings::default();
        match self {
            Origin::Everything => holdings.add(KeyRange::all()),
            Origin::Layout => {
                let all = Layout::default().fragments().into_iter();
                let mine = all.filter(|fragment| fragment.group == group);
                mine.for_each(|fragment| holdings.add(fragment.range));
            }
        }
        holdings
    }
}

/// The keys that a group holds; see the [module documentation](self).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holdings {
    /// The ranges that the group holds, as a map from start key to end key.
    held: BTreeMap<Key, Key>,
    /// Ranges that the group gave to other groups, newest last.
    given: Vec<Fragment>,
    /// Ranges that are being copied to this group, with their progress.
    copies: Vec<(KeyRange, Progress)>,
}

impl Holdings {
    /// The ranges that the group holds, in key order.
    pub fn ranges(&self) -> impl Iterator<Item = KeyRange> {
        self.held.iter().map(|(start, end)| KeyRange { start: start.clone(), end: end.clone() })
    }

    /// Whether the group holds the entire range.
    pub fn covers(&self, range: &KeyRange) -> bool {
        let before = self.held.range(..=range.start.clone()).next_back();
        let held = before.map(|(start, end)| KeyRange { start: start.clone(), end: end.clone() });
        range.is_empty() || held.is_some_and(|held| held.covers(range))
    }

    fn has(&self, key: &Key) -> bool {
        let before = self.held.range::<Key, _>(..=key).next_back();
        before.is_some_and(|(_, end)| end.is_empty() || key < end)
    }

    /// Whether the group holds any part of the range.
    pub fn overlaps(&self, range: &KeyRange) -> bool {
        self.ranges().any(|held| held.overlaps(range))
    }

    /// The parts of a span that the group holds.
    pub(super) fn parts_of(&self, span: &Span) -> Vec<Span> {
        match span {
            Span::Key(key) => Some(span.clone()).into_iter().filter(|_| self.has(key)).collect(),
            Span::Range(range) => {
                let parts = self.ranges().filter_map(|held| held.common(range));
                parts.map(Span::Range).collect()
            }
        }
    }

    /// How far the copy of `range` has progressed.
    pub fn copied(&self, range: &KeyRange) -> Progress {
        let copy = self.copies.iter().find(|(of, _)| of == range);
        copy.map(|(_, progress)| progress.clone()).unwrap_or_default()
    }

    /// Finds an existing copy to resume. It may cover only the first part of `range`, because a
    /// copy may be smaller than requested. Returns the copy's range and progress.
    pub fn begun(&self, range: &KeyRange) -> (KeyRange, Progress) {
        let first = |of: &KeyRange| of.start == range.start && range.covers(of);
        let begun = self.copies.iter().find(|(of, _)| first(of));
        begun.cloned().unwrap_or_else(|| (range.clone(), Progress::default()))
    }

    fn add(&mut self, range: KeyRange) {
        let mut range = range;
        let touching = self.ranges().filter(|held| {
            held.overlaps(&range)
                || (!held.end.is_empty() && held.end == range.start)
                || (!range.end.is_empty() && range.end == held.start)
        });
        for held in touching.collect::<Vec<_>>() {
            self.held.remove(&held.start);
            range.start = range.start.min(held.start);
            let unbounded = range.end.is_empty() || held.end.is_empty();
            range.end = if unbounded { Key::new() } else { range.end.max(held.end) };
        }
        self.held.insert(range.start, range.end);
    }

    fn remove(&mut self, range: &KeyRange) {
        for held in self.ranges().filter(|held| held.overlaps(range)).collect::<Vec<_>>() {
            self.held.remove(&held.start);
            self.held.extend(held.without(range).into_iter().map(|left| (left.start, left.end)));
        }
    }

    /// Removes a range and remembers its new group.
    fn give(&mut self, given: Fragment) {
        self.remove(&given.range);
        self.given.push(given);
        self.forget_the_oldest();
    }

    /// Adds a range to the holdings, and forgets where its keys were previously moved to.
    fn take(&mut self, range: &KeyRange) {
        self.copies.retain(|(of, _)| of != range);
        let given = std::mem::take(&mut self.given).into_iter();
        let elsewhere = given.flat_map(|given| {
            let left = given.range.without(range).into_iter();
            left.map(move |range| Fragment { range, ..given.clone() })
        });
        self.given = elsewhere.collect();
        self.forget_the_oldest();
        self.add(range.clone());
    }

    fn forget_the_oldest(&mut self) {
        self.given.drain(..self.given.len().saturating_sub(GIVEN_MAX));
    }

    /// Returns the most recent fragment that this group gave away and that overlaps `range`, if the
    /// group still remembers one.
    fn whither(&self, range: &KeyRange) -> Option<Box<Fragment>> {
        let given = self.given.iter().rev().find(|given| given.range.overlaps(range));
        given.cloned().map(Box::new)
    }

    /// Checks that the group holds these keys and this range.
    ///
    /// # Errors
    /// Returns `Moved` if the group does not hold all of them.
    pub(super) fn judge<'a>(
        &self,
        keys: impl Iterator<Item = &'a Key>,
        range: Option<&KeyRange>,
    ) -> Result<(), Error> {
        if has_fault(plants::STALE_GENERATION_ACCEPTED) {
            return Ok(());
        }
        let mut keys = keys;
        let missing = keys.find(|key| !self.has(key)).map(alone);
        let missing = missing.or_else(|| range.filter(|range| !self.covers(range)).cloned());
        match missing {
            Some(range) => Err(Error::Moved { fragment: self.whither(&range) }),
            None => Ok(()),
        }
    }

    /// Checks that the group holds all the keys that a read asks for.
    ///
    /// # Errors
    /// Returns `Moved` if the group does not hold all of them.
    pub(super) fn holds(&self, what: &Wanted) -> Result<(), Error> {
        match what {
            Wanted::Plain(ReadSet::Keys(keys)) => self.holds_parts(keys, &[]),
            _ => self.holds_parts(&[], &what.ranges()),
        }
    }

    pub(super) fn holds_parts(&self, keys: &[Key], ranges: &[KeyRange]) -> Result<(), Error> {
        self.judge(keys.iter(), None)?;
        ranges.iter().try_for_each(|range| self.judge(std::iter::empty(), Some(range)))
    }
}

fn alone(key: &Key) -> KeyRange {
    KeyRange { start: key.clone(), end: proto::keys::key_after(key) }
}

impl Manager {
    /// The keys that the group holds, as of the last applied entry.
    pub fn holdings(&self) -> &Holdings {
        self.replicated.holdings.as_ref().unwrap_or(&self.at_first)
    }

    /// The earliest time at which a range copy is due to be dropped. Until then, a sleeping group
    /// need not wake up for its copies.
    pub(super) fn copies_until(&self) -> Timestamp {
        let copies = self.leading.iter().flat_map(|leading| leading.copies.values());
        let given_up = copies.map(|(_, since)| since.plus_micros(ABANDONED_US));
        given_up.min().unwrap_or(Timestamp::MAX)
    }

    pub(super) fn apply_copy(&mut self, part: CopyPart, out: &mut Effects) -> Vec<StateChange> {
        let CopyPart { range, before, versions, after, upto } = part;
        let copied = match &upto {
            Some(end) => KeyRange { start: range.start.clone(), end: end.clone() },
            None => range.clone(),
        };
        let mut holdings = self.holdings().clone();
        let taken = self.replicated.prepared.values().any(|record| {
            record.handover.as_ref().is_some_and(|handover| handover.range().overlaps(&range))
        });
        let mut changes = Vec::new();
        if !taken && !holdings.overlaps(&range) && holdings.copied(&range) == before {
            if after.id != before.id {
                // A new copy replaces all other copies that overlap its range. Drop each of them
                // completely.
                let others = holdings.copies.extract_if(.., |(of, _)| of.overlaps(&range));
                let others = others.map(|(of, _)| of).filter(|of| *of != range);
                changes.extend(others.map(StateChange::Dropped));
                changes.push(StateChange::Dropped(range.clone()));
            }
            holdings.copies.retain(|(of, _)| *of != range);
            if after.id != 0 {
                holdings.copies.push((copied.clone(), after));
            }
            if let Some(start) = upto {
                changes.push(StateChange::Dropped(KeyRange { start, end: range.end.clone() }));
            }
            changes.extend(versions.into_iter().map(|version| {
                let write = Write { key: version.key, value: version.value };
                StateChange::Version { write, at: version.at }
            }));
            changes.push(self.now_holds(holdings));
        }
        let (copied, progress) = self.holdings().begun(&range);
        let waits = self.leading.as_mut().and_then(|leading| leading.copying.pop_front());
        if let Some((_, Some(id))) = waits {
            out.reply.push((id, Ok(ReplyBody::Copied(copied, progress))));
        }
        changes
    }

    /// Applies a range move when its transaction commits.
    pub(super) fn apply_handover(
        &mut self,
        record: &PrepareRecord,
        at: Timestamp,
    ) -> Vec<StateChange> {
        let Some(handover) = &record.handover else { return Vec::new() };
        let mut holdings = self.holdings().clone();
        let mut changes = Vec::new();
        match handover {
            Handover::Give { range, to } => {
                holdings.give(Fragment { range: range.clone(), group: *to, since: at });
                changes.push(StateChange::Dropped(range.clone()));
                self.reads.dropped(); // reads in progress could miss rows in the range
            }
            Handover::Take { range, copied } => {
                // R5: the group cannot serve reads older than the copy's horizon.
                let horizon = self.replicated.horizon.max(copied.horizon);
                changes.push(self.now_kept_from(horizon));
                holdings.take(range);
            }
        }
        changes.push(self.now_holds(holdings));
        changes
    }

    fn now_holds(&mut self, holdings: Holdings) -> StateChange {
        self.replicated.holdings = Some(holdings.clone());
        StateChange::Holdings(holdings)
    }
}

impl Leader<'_> {
    /// Checks whether a read may request locks. A read must not lock keys that the group does not
    /// hold, because the locks could block a later move of these keys to this group. The exception
    /// is a move that is already prepared: the read may wait for that move.
    ///
    /// # Errors
    /// `Moved` if the group does not hold all of the keys, and none of them is about to arrive.
    pub(super) fn may_lock(&self, what: &Wanted) -> Result<(), Error> {
        self.holdings.holds(what).or_else(|moved| {
            let spans = what.spans();
            let coming = self.replicated.prepared.values().any(|record| match &record.handover {
                Some(Handover::Take { range, .. }) => {
                    let range = Span::Range(range.clone());
                    spans.iter().any(|span| span.overlaps(&range))
                }
                _ => false,
            });
            if coming { Ok(()) } else { Err(moved) }
        })
    }

    /// Checks that the group holds the written keys. A key that contains the commit timestamp is
    /// not final yet, so the group must hold the whole range of possible keys.
    ///
    /// # Errors
    /// Returns `Moved` if the group does not hold all of them.
    pub(super) fn holds_all(&self, writes: &[Write], stamps: &[Stamps]) -> Result<(), Error> {
        let from = self.leading.s_max.next();
        stamp::spans(writes, stamps, from).try_for_each(|span| match &span {
            Span::Key(key) => self.holdings.judge(std::iter::once(key), None),
            Span::Range(range) => self.holdings.judge(std::iter::empty(), Some(range)),
        })
    }

    /// Checks whether a transaction that has its locks may prepare.
    ///
    /// # Errors
    /// Returns `Moved`, or `Aborted` if the group is receiving a range and the copy's progress is
    /// not what the request expects.
    pub(super) fn may_prepare(&self, request: &Prepare) -> Result<(), Error> {
        self.holds_all(&request.writes.rows, &request.writes.stamps)?;
        match &request.handover {
            None => Ok(()),
            Some(Handover::Give { range, .. }) => {
                self.holdings.judge(std::iter::empty(), Some(range))
            }
            Some(Handover::Take { range, copied }) => {
                let holdings = self.holdings;
                let busy = self.leading.copying.iter().any(|(part, _)| part.overlaps(range));
                if holdings.copied(range) == *copied && !holdings.overlaps(range) && !busy {
                    Ok(())
                } else {
                    Err(Error::aborted("the copy of the range has changed"))
                }
            }
        }
    }

    /// Handles one part of a range that is being copied to this group.
    pub(super) fn on_copy(
        &mut self,
        now: Interval,
        id: RequestId,
        part: CopyPart,
        out: &mut Effects,
    ) {
        let holdings = self.holdings;
        let in_the_way = |(of, _): &(KeyRange, Progress)| {
            let since = self.leading.copies.get(&of.start);
            let goes_on = since.is_none_or(|(_, at)| !now.after(at.plus_micros(COPIED_FOR_US)));
            goes_on && *of != part.range && of.overlaps(&part.range)
        };
        let begins = part.before.id == 0 && part.after.id != 0;
        let refused = if holdings.overlaps(&part.range) {
            Some("already holds keys of this range")
        } else if begins && holdings.copies.iter().any(in_the_way) {
            Some("is receiving some of these keys in another copy")
        } else {
            None
        };
        if let Some(why) = refused {
            let message = format!("{} {why}", self.group);
            return out.reply.push((id, Err(Error::FailedPrecondition(message))));
        }
        self.leading.copying.push_back((part.range.clone(), Some(id)));
        out.propose.push(Command::Copy(part));
    }

    /// Drops range copies that have made no progress for [`ABANDONED_US`].
    pub(super) fn forget_copies(&mut self, now: Interval, out: &mut Effects) {
        let copies = self.replicated.holdings.as_ref().map_or(&[][..], |held| &held.copies);
        self.leading.copies.retain(|start, _| copies.iter().any(|(of, _)| of.start == *start));
        for (range, before) in copies {
            let seen = self.leading.copies.entry(range.start.clone());
            let (copied, since) = seen.or_insert_with(|| (before.clone(), now.latest()));
            if copied != before {
                (*copied, *since) = (before.clone(), now.latest());
            } else if now.after(since.plus_micros(ABANDONED_US)) && self.leading.copying.is_empty()
            {
                self.leading.copying.push_back((range.clone(), None));
                let versions = Vec::new();
                let after = Progress::default();
                let range = range.clone();
                let before = before.clone();
                let part = CopyPart { range, before, versions, after, upto: None };
                out.propose.push(Command::Copy(part));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        let key = |text: &'static str| Key::from_static(text.as_bytes());
        KeyRange { start: key(start), end: key(end) }
    }

    /// If part of a range moves back to the group, only requests for the rest of the range are
    /// redirected.
    #[test]
    fn what_came_back_went_nowhere() {
        let given = |range, group, at| Fragment {
            range,
            group: GroupId(group),
            since: Timestamp::from_micros(at),
        };
        let mut holdings = Holdings::default();
        holdings.add(range("a", "z"));
        holdings.give(given(range("b", "h"), 2, 10));
        holdings.take(&range("d", "e"));
        assert_eq!(holdings.whither(&range("d", "e")), None);
        assert_eq!(
            holdings.whither(&range("b", "c")),
            Some(Box::new(given(range("b", "d"), 2, 10)))
        );
        assert_eq!(
            holdings.whither(&range("d", "f")),
            Some(Box::new(given(range("e", "h"), 2, 10)))
        );
        assert!(holdings.covers(&range("d", "e")) && !holdings.overlaps(&range("e", "h")));
    }

    proptest! {
        /// Compares the holdings with a per-key table, and checks that no held ranges are adjacent.
        #[test]
        fn ranges_agree_with_a_table_of_keys(
            changes in proptest::collection::vec((any::<bool>(), 0u8..20, 0u8..20), 0..30),
        ) {
            let key = |n: u8| if n == 0 { Key::new() } else { Key::from(vec![n]) };
            let mut holdings = Holdings::default();
            let mut twin = [false; 30];
            for (add, start, end) in changes {
                let range = KeyRange { start: key(start), end: key(end) };
                if range.is_empty() {
                    continue;
                }
                if add { holdings.add(range.clone()) } else { holdings.remove(&range) }
                for n in 0..30u8 {
                    twin[usize::from(n)] = if range.contains(&key(n)) { add } else { twin[usize::from(n)] };
                }
                let ranges: Vec<KeyRange> = holdings.ranges().collect();
                prop_assert!(ranges.iter().all(|range| !range.is_empty()));
                prop_assert!(ranges.windows(2).all(|two| two[0].end < two[1].start && !two[0].end.is_empty()));
                for n in 0..30u8 {
                    prop_assert_eq!(holdings.has(&key(n)), twin[usize::from(n)]);
                }
            }
            for (start, end) in (0..20u8).flat_map(|start| (start + 1..20).map(move |end| (start, end))) {
                let range = KeyRange { start: key(start), end: key(end) };
                let all = (start..end).all(|n| twin[usize::from(n)]);
                prop_assert_eq!(holdings.covers(&range), all);
                let some = (start..end).any(|n| twin[usize::from(n)]);
                prop_assert_eq!(holdings.overlaps(&range), some);
            }
        }
    }
}
