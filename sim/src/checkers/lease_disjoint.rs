//! L3 to L6: the leases of a group's leaders do not overlap in absolute time, and neither do their
//! timestamps. A leader releases its voters from their lease votes only after its last timestamp
//! has passed. Once a lease has expired, the leader sends no answer that depends on it.

use crate::history::Violation;
use proto::{Ballot, GroupId, NodeId};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// A lease as seen by the leader that holds it.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The start of the lease. All timestamps assigned under the lease are greater.
    pub start: Timestamp,
    /// The end of the lease.
    pub end: Timestamp,
    /// The highest timestamp that the leader has assigned under the lease, or has promised not to
    /// use. `None` if the leader is not serving requests yet.
    pub s_max: Option<Timestamp>,
}

/// Each group's last known lease, and the range of timestamps used under each ballot.
#[derive(Debug, Default)]
pub struct Leases {
    in_force: BTreeMap<GroupId, (Ballot, Timestamp)>,
    handed_out: BTreeMap<GroupId, BTreeMap<Ballot, (Timestamp, Timestamp)>>,
}

fn broken(rule: &str, message: String) -> Result<(), Violation> {
    Err(Violation::new("lease_disjoint", rule, message))
}

impl Leases {
    /// Checks the lease that a leader believes it holds at `now`.
    ///
    /// # Errors
    /// Fails if another leader's lease is still valid (L3), or if two leaders' timestamps overlap
    /// (L4, L5).
    pub fn check(
        &mut self,
        absolute_ns: u64,
        now: Interval,
        group: GroupId,
        lease: Lease,
    ) -> Result<(), Violation> {
        let Lease { ballot, end, .. } = lease;
        if !now.before(end) {
            return Ok(());
        }
        if let Some((other, until)) = self.in_force.get(&group).copied()
            && other != ballot
            && absolute_ns / 1_000 < until.micros()
        {
            let message = format!(
                "{group}: {ballot} holds a lease at {} µs, that of {other} runs until {until}",
                absolute_ns / 1_000
            );
            return broken("L3", message);
        }
        self.in_force.insert(group, (ballot, end));
        self.check_timestamps(group, lease)
    }

    fn check_timestamps(&mut self, group: GroupId, lease: Lease) -> Result<(), Violation> {
        let Lease { ballot, start, s_max, .. } = lease;
        let ballots = self.handed_out.entry(group).or_default();
        let s_max = s_max.unwrap_or(start);
        if ballots.insert(ballot, (start, s_max)) == Some((start, s_max)) {
            return Ok(());
        }
        for (other, (other_start, other_s_max)) in ballots.iter() {
            let overlap = (*other < ballot && *other_s_max > start)
                || (*other > ballot && s_max > *other_start);
            if overlap {
                let message = format!(
                    "{group}: {ballot} hands out timestamps in {start}..{s_max}, {other} in \
                     {other_start}..{other_s_max}"
                );
                return broken("L4/L5", message);
            }
        }
        Ok(())
    }

    /// Checks a message that releases a leader's voters from their lease votes, at the moment the
    /// leader sends it (L5).
    ///
    /// # Errors
    /// Fails if an assigned timestamp has not passed yet.
    pub fn released(
        &self,
        absolute_ns: u64,
        group: GroupId,
        ballot: Ballot,
    ) -> Result<(), Violation> {
        let ballots = self.handed_out.get(&group);
        let Some((start, s_max)) = ballots.and_then(|ballots| ballots.get(&ballot)) else {
            return Ok(());
        };
        // If `s_max` equals `start`, no timestamp was assigned.
        if s_max == start || absolute_ns / 1_000 > s_max.micros() {
            return Ok(());
        }
        let now_us = absolute_ns / 1_000;
        broken("L5", format!("{group}: {ballot} releases its votes at {now_us} µs, before {s_max}"))
    }

    /// Ends the lease recorded for `node` if the node has stopped being the leader under that
    /// lease's ballot. P10 allows a leader to step down early. `leading` is the node's current
    /// ballot if it is a leader.
    pub fn gone(&mut self, group: GroupId, node: NodeId, leading: Option<Ballot>) {
        if self
            .in_force
            .get(&group)
            .is_some_and(|(held, _)| held.node == node && Some(*held) != leading)
        {
            self.in_force.remove(&group);
        }
    }
}

/// Checks a successful answer that depends on a lease. The node sends the answer at `absolute_ns`
/// (L6).
///
/// # Errors
/// The violation, if there is one.
pub fn leaves(absolute_ns: u64, node: NodeId, lease_end: Timestamp) -> Result<(), Violation> {
    if absolute_ns / 1_000 < lease_end.micros() {
        return Ok(());
    }
    let now_us = absolute_ns / 1_000;
    broken("L6", format!("{node} answers at {now_us} µs under a lease that ended at {lease_end}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn t(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    fn lease(round: u64, start: u64, end: u64, s_max: u64) -> Lease {
        let ballot = Ballot { round, node: NodeId(1) };
        Lease { ballot, start: t(start), end: t(end), s_max: Some(t(s_max)) }
    }

    fn at(leases: &mut Leases, us: u64, group: u32, lease: Lease) -> Result<(), Violation> {
        leases.check(us * 1_000, Interval::new(t(us - 1), t(us + 1)), GroupId(group), lease)
    }

    #[test]
    fn catches_two_leaders() {
        let mut leases = Leases::default();
        assert!(at(&mut leases, 10, 1, lease(1, 5, 50, 5)).is_ok());
        assert!(at(&mut leases, 20, 2, lease(2, 5, 90, 5)).is_ok());
        assert_eq!(at(&mut leases, 30, 1, lease(2, 29, 90, 29)).unwrap_err().rule, "L3");
        assert!(at(&mut leases, 60, 1, lease(2, 55, 90, 55)).is_ok());
        leases.gone(GroupId(1), NodeId(1), None);
        assert!(at(&mut leases, 70, 1, lease(3, 65, 95, 65)).is_ok());
    }

    #[test]
    fn catches_timestamps_that_overlap() {
        let mut leases = Leases::default();
        assert!(at(&mut leases, 10, 1, lease(1, 5, 50, 40)).is_ok());
        assert!(at(&mut leases, 60, 1, lease(2, 41, 90, 50)).is_ok());
        assert!(at(&mut leases, 95, 1, lease(3, 49, 99, 90)).is_err());
        let mut leases = Leases::default();
        assert!(at(&mut leases, 60, 1, lease(2, 41, 90, 50)).is_ok());
        leases.gone(GroupId(1), NodeId(1), None);
        assert!(at(&mut leases, 61, 1, lease(1, 20, 70, 42)).is_err());
    }

    #[test]
    fn catches_votes_that_are_released_before_the_last_timestamp() {
        let mut leases = Leases::default();
        let group = GroupId(1);
        let ballot = lease(1, 5, 50, 40).ballot;
        assert!(at(&mut leases, 10, 1, lease(1, 5, 50, 40)).is_ok());
        assert_eq!(leases.released(40_999, group, ballot).unwrap_err().rule, "L5");
        assert!(leases.released(41_000, group, ballot).is_ok());
        assert!(at(&mut leases, 60, 1, lease(2, 60, 90, 60)).is_ok());
        let next = lease(2, 60, 90, 60).ballot;
        assert!(leases.released(60_000, group, next).is_ok(), "no timestamp was assigned");
    }

    #[test]
    fn catches_an_answer_after_the_lease() {
        assert!(leaves(49_000, NodeId(1), t(50)).is_ok());
        assert_eq!(leaves(50_000, NodeId(1), t(50)).unwrap_err().rule, "L6");
    }
}
