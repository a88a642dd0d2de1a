//! The voter, which keeps promises, accepted entries and timed votes. Every replica has one,
//! whatever its current role.

use crate::ballot::Position;
use crate::lease::TimedVote;
use crate::log::Log;
use crate::message::{Entry, Output, Payload, Write};
use crate::plants;
use proto::plant::has_fault;
use proto::{Ballot, Slot};
use serde::{Deserialize, Serialize};
use truetime::{Interval, Timestamp};

/// The most by which the vote on disk outlasts the granted one. A restart waits that much longer.
const AHEAD_US_MAX: u64 = 1_000_000;

/// The state that a voter keeps on disk besides its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HardState {
    /// The highest ballot promised.
    pub promised: Ballot,
    /// The ballot that holds the timed vote, or the default ballot if no vote has been granted.
    pub vote: Ballot,
    /// An upper bound on the expiry time of every timed vote that this voter has granted. After a
    /// restart, the voter treats its vote as granted until this time (L1).
    pub vote_until: Timestamp,
    /// Set while entries that this replica once accepted are damaged on its disk; see [`Repair`].
    pub repair: Option<Repair>,
}

/// A log repair in progress. A replica with a damaged log has lost entries that it accepted. Until
/// the log is complete again, the replica only promises to candidates whose logs reach the last
/// entry it ever accepted. This keeps it from helping to elect a candidate that may be missing the
/// lost entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Repair {
    /// The first slot that may be damaged. This entry and all later ones stay on disk, unused,
    /// until a leader has resent them.
    pub from: Slot,
    /// The last slot that this replica ever accepted. If that is unknown, this is the highest
    /// possible slot, and only an entry from a newer ballot ends the repair.
    pub until: Slot,
    /// The ballot that was promised at the time the damage was found. A log that contains an entry
    /// from a newer ballot is complete.
    pub promised: Ballot,
}

/// The voter's part of a replica. Invariants:
/// 1. `promised` never decreases, and nothing is accepted under a lower ballot (P1).
/// 2. `vote.granted ≤ hard.vote_until`: a vote is sent only after an equal or later expiry time is
///    on disk (L1).
/// 3. Every entry up to `held` is either chosen or matches the log of the leader that owns
///    `promised`.
/// 4. The log is a prefix of the log of the leader that proposed its last entry. So in a promise
///    quorum, the log with the highest last position holds every value that may be chosen. Only a
///    candidate with such a log gets promises (P3, P8).
#[derive(Clone, Debug)]
pub(crate) struct Acceptor {
    pub hard: HardState,
    pub vote: TimedVote,
    pub log: Log,
    /// This log matches the leader's log up to this slot; see invariant 3.
    pub held: Slot,
    /// How many times the log's tail has been removed or replaced by a snapshot.
    pub cuts: u64,
    /// The log is on disk up to this slot.
    pub durable: Slot,
    /// Whether the last installed snapshot, or the last new seat, is on disk.
    pub settled: bool,
    pub lease_us: u64,
}

impl Acceptor {
    pub fn new(hard: HardState, log: Log, chosen: Slot, lease_us: u64) -> Acceptor {
        let durable = log.last_slot();
        let vote = TimedVote { granted: hard.vote_until, released: Ballot::default() };
        Acceptor { vote, hard, log, held: chosen, cuts: 0, durable, settled: true, lease_us }
    }

    /// Returns whether the voter may promise `ballot`. Four conditions must hold. First, the ballot
    /// is higher than the last one promised. Second, the timed vote has expired or was handed over
    /// (L1, P10). Third, the candidate's log is at least as complete as the voter's (P3, P8).
    /// Fourth, the candidate's log contains every entry that the voter has lost.
    pub fn may_promise(
        &self,
        now: Interval,
        ballot: Ballot,
        last: Position,
        released: Option<Ballot>,
    ) -> bool {
        let free = now.after(self.vote.granted) || released == Some(self.hard.vote);
        let complete = last >= self.log.last();
        // A replica under repair may have lost entries up to (`repair.promised`, `repair.until`),
        // so the candidate's log must reach that position.
        let remembered = self
            .hard
            .repair
            .is_none_or(|repair| last >= Position { ballot: repair.promised, slot: repair.until });
        ballot > self.hard.promised && free && complete && remembered
    }

    /// Promises a higher ballot. The log may differ from the new leader's log, so `held` is reset
    /// to the last chosen slot.
    pub fn promise(&mut self, ballot: Ballot, chosen: Slot, out: &mut Output) {
        assert!(ballot > self.hard.promised, "P1: promise {ballot} after {}", self.hard.promised);
        self.hard.promised = ballot;
        self.held = chosen;
        out.writes.push(Write::HardState(self.hard));
    }

    /// Whether the promised ballot has released its votes. It then gets no more.
    pub fn is_released(&self) -> bool {
        self.hard.promised <= self.vote.released
    }

    /// Grants the timed vote to the promised ballot until `now().latest + lease` (L1).
    pub fn grant(&mut self, now: Interval, out: &mut Output) {
        if self.is_released() {
            return; // the leader has released the vote, so this is an old message
        }
        let until = now.latest().plus_micros(self.lease_us);
        self.vote.granted = self.vote.granted.max(until);
        if has_fault(plants::LEASE_VOTE_UNSYNCED) {
            return;
        }
        let covered =
            self.hard.vote == self.hard.promised && self.vote.granted <= self.hard.vote_until;
        if !covered {
            self.hard.vote = self.hard.promised;
            // Persist a later expiry time than the one granted, so that the next heartbeats can
            // extend the vote without a disk write.
            self.hard.vote_until =
                self.vote.granted.plus_micros((self.lease_us / 2).min(AHEAD_US_MAX));
            out.writes.push(Write::HardState(self.hard));
        }
        assert!(self.vote.granted <= self.hard.vote_until, "L1: a grant the disk does not cover");
    }

    /// Releases the vote granted to the leader of `ballot`, which has given up its lease (P10). The
    /// persisted expiry time is set to the current time, which is later than every timestamp that
    /// leader assigned. After a restart, the voter makes no promises before that time, so the next
    /// leader cannot assign lower timestamps even if the clock was set back (L4).
    pub fn release(&mut self, now: Interval, ballot: Ballot, out: &mut Output) {
        let held = self.hard.vote == ballot;
        self.vote.release(ballot, self.hard.vote);
        if held {
            self.hard.vote = Ballot::default();
            self.hard.vote_until = now.latest();
            out.writes.push(Write::HardState(self.hard));
        }
    }

    /// Extends the vote to `until`. The server has already persisted this time (L1).
    pub fn extend(&mut self, until: Timestamp) {
        if !self.is_released() && self.hard.vote == self.hard.promised {
            self.vote.granted = self.vote.granted.max(until);
            self.hard.vote_until = self.hard.vote_until.max(until);
        }
    }

    /// Accepts the entries that follow `prev` in the leader's log.
    ///
    /// # Errors
    /// If `prev` is not in this log, returns the highest position at which the logs may agree (P6).
    pub fn accept(
        &mut self,
        prev: Position,
        entries: Vec<Entry>,
        chosen: Slot,
        out: &mut Output,
    ) -> Result<(), Position> {
        let base = self.log.base().slot;
        // Skip the entries that this log has truncated. They were chosen, so both logs agree about
        // them.
        let known = usize::try_from(base.0.saturating_sub(prev.slot.0)).unwrap_or(usize::MAX);
        if known == 0 && self.log.ballot_at(prev.slot) != Some(prev.ballot) {
            let before = prev.slot.prev().min(self.log.last_slot());
            return Err(self.log.may_agree(before, prev.ballot).unwrap_or(self.log.base()));
        }
        let end = Slot(prev.slot.0 + entries.len() as u64);
        let mut slot = Slot(prev.slot.0.max(base.0)).next();
        for entry in entries.into_iter().skip(known) {
            match self.log.ballot_at(slot) {
                Some(ballot) if ballot == entry.ballot => {}
                Some(_) => {
                    assert!(slot > chosen, "P2: {slot} is chosen, the leader has another value");
                    self.cut_tail(slot.prev(), out);
                    self.put(entry, out);
                }
                None => {
                    self.put(entry, out);
                }
            }
            slot = slot.next();
        }
        self.held = self.held.max(end);
        self.check_repaired(out);
        Ok(())
    }

    /// Appends an entry under the promised ballot, as the leader.
    pub fn propose(&mut self, payload: Payload, out: &mut Output) -> Slot {
        let slot = self.put(Entry { ballot: self.hard.promised, payload }, out);
        self.held = slot;
        slot
    }

    fn put(&mut self, entry: Entry, out: &mut Output) -> Slot {
        let slot = self.log.append(entry.clone());
        out.writes.push(Write::Entry { slot, entry });
        slot
    }

    fn cut_tail(&mut self, after: Slot, out: &mut Output) {
        self.log.cut_tail(after);
        out.writes.push(Write::CutTail { after });
        self.cuts += 1;
        self.durable = self.durable.min(after);
    }

    /// Starts a [`Repair`]. Entries past the end of this log, up to `until` at most, are damaged on
    /// disk. They are left in place.
    pub fn damaged(&mut self, until: Slot) {
        let from = self.log.last_slot().next();
        let (until, promised) = match self.hard.repair {
            Some(repair) => (until.max(repair.until), repair.promised),
            None => (until, self.hard.promised),
        };
        self.hard.repair = Some(Repair { from, until, promised });
    }

    /// Ends the repair if the log is complete. That is the case once all accepted entries have been
    /// resent, or once the log contains an entry from a newer leader, because that leader has all
    /// chosen entries.
    fn check_repaired(&mut self, out: &mut Output) {
        let Some(repair) = &mut self.hard.repair else { return };
        let last = self.log.last();
        if self.held == last.slot && (last.slot >= repair.until || last.ballot > repair.promised) {
            self.hard.repair = None;
            out.writes.push(Write::CutTail { after: last.slot });
        } else if self.held >= repair.from {
            repair.from = self.held.next();
        } else {
            return;
        }
        out.writes.push(Write::HardState(self.hard));
    }

    /// Installs a snapshot. Log entries after the snapshot are kept only if the log contains the
    /// snapshot's last position.
    pub fn install(&mut self, base: crate::message::Base, out: &mut Output) {
        let position = base.position;
        let keep_log = self.log.ballot_at(position.slot) == Some(position.ballot);
        out.writes.push(Write::Install { base: base.clone(), keep_log });
        if keep_log {
            self.log.truncate(position.slot);
        } else {
            self.log = Log::empty(base);
        }
        self.cuts += 1;
        // Apply nothing until the snapshot is in place on disk.
        self.durable = position.slot;
        self.settled = false;
        self.held = self.held.max(position.slot);
        self.check_repaired(out);
    }

    /// Handles a completed disk write, which made the log durable up to `last`. `cuts` is the value
    /// that `self.cuts` had when the write started. Does nothing if the log's tail has been cut
    /// since then.
    pub fn disk_answered(&mut self, cuts: u64, last: Slot) {
        if cuts == self.cuts {
            self.durable = self.durable.max(last);
            self.settled = true;
        }
    }
}
