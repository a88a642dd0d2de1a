//! What the hosts' wall clocks decide: starts and jumps (T17, T18), and expiry (T19).
//!
//! T7 relies on nothing in this file. Its rules keep one wrong host from moving the time.

use super::bounds::saturated;
use super::quorum::Quorums;
use super::{MS, Peer, ServerTime};
use crate::Timestamp;
use crate::plants;
use std::ops::RangeInclusive;

const SECOND_NS: u64 = 1_000 * MS;
const HOUR_NS: u64 = 3_600 * SECOND_NS;
const DAY_NS: i128 = 24 * HOUR_NS as i128;
/// A running clock jumps over such a lag, once that has lasted for [`LAG_TOLERATED_NS`].
const LAGS: RangeInclusive<i128> = 5 * SECOND_NS as i128..=DAY_NS;
const LAG_TOLERATED_NS: u64 = 30 * SECOND_NS;
/// A keeper waits this long for others to fall silent too.
const ALONE_NS: u64 = 10 * SECOND_NS;
/// A cold start goes at most this far without a confirmation.
const LEAP_MAX_NS: i128 = 300 * DAY_NS;
/// What a server remembers about the distance between the time and the wall range.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Distance {
    /// Since when the lag has been among [`LAGS`].
    lags_since_ns: Option<u64>,
    /// Since when the keeper has been silent for a jump.
    pub jumps_since_ns: Option<u64>,
    /// The others have not followed its last try.
    barred_until_ns: u64,
    /// The last known time, at first the ceiling. It is 0 on a new disk.
    pub last_ns: u64,
}

/// What a rested keeper does about its jump.
pub(super) enum Jump {
    To(i128),
    Wait,
    None,
}

impl ServerTime {
    /// The servers whose wall clocks count, with their quorums. The only keeper of a first list
    /// asks all servers that answer.
    fn witnesses(&self, local_ns: u64) -> (Vec<(u32, &Peer)>, Quorums) {
        let is_first = self.keepers().members.len() == 1 && self.keepers().before.is_empty();
        let asked = if is_first { &self.servers } else { &self.keepers().members };
        let mut heard = Vec::from_iter(
            asked.keys().filter_map(|node| Some((*node, self.heard(*node, local_ns)?))),
        );
        let is_alone = self.trial.has(plants::ONE_WALL_DECIDES);
        heard.retain(|(node, _)| !is_alone || *node == self.node);
        let quorums = if is_first || is_alone {
            Quorums::of(vec![heard.iter().map(|(node, _)| *node).collect()])
        } else {
            self.keepers().quorums()
        };
        (heard, quorums)
    }

    /// From the time that a quorum of the wall clocks has passed, to the time that a quorum has
    /// not (T17).
    pub(super) fn wall_range(&self, local_ns: u64) -> Option<[i128; 2]> {
        let (heard, quorums) = self.witnesses(local_ns);
        let walls = heard.iter().map(|(node, peer)| (*node, [peer.wall_ns(local_ns); 2]));
        quorums.span(&Vec::from_iter(walls))
    }

    /// How far a time is ahead of the wall range. It is negative below the range, and 0 within it.
    pub(super) fn lead(&self, time: i128, local_ns: u64) -> Option<i128> {
        let [low, high] = self.wall_range(local_ns)?;
        Some(time - time.min(high).max(low))
    }

    /// The least time of a cold start, and the lower end of the wall range.
    pub(super) fn starting_times(&self, local_ns: u64) -> Option<(u64, i128)> {
        let (heard, quorums) = self.witnesses(local_ns);
        let afters = heard.iter().map(|(node, peer)| (*node, peer.report.after_ns.into()));
        let after_ns = saturated(quorums.reached(afters)?);
        Some((self.highest_ceiling_ns(local_ns).max(after_ns), self.wall_range(local_ns)?[0]))
    }

    fn highest_ceiling_ns(&self, local_ns: u64) -> u64 {
        let ceilings = self.heard_keepers(local_ns).map(|(_, peer)| peer.report.ceiling_ns);
        ceilings.fold(self.wanted.ceiling_ns, u64::max)
    }

    /// The stored time and that of the wall clocks, if a cold start waits because they are too far
    /// apart (T18).
    pub fn doubted_start(&self, local_ns: u64) -> Option<[Timestamp; 2]> {
        if self.trial.has(plants::ANY_YEAR)
            || self.course.is_some()
            || self.some_keeper_runs(local_ns)
        {
            return None;
        }
        let (least_ns, wall) = self.starting_times(local_ns)?;
        let is_first = self.highest_ceiling_ns(local_ns) == 0;
        (!is_first && wall - i128::from(least_ns) > LEAP_MAX_NS)
            .then(|| [least_ns, saturated(wall)].map(|ns| Timestamp::from_micros(ns / 1_000)))
    }

    /// The lower end of the wall range, if this keeper may jump there from `time`.
    fn target(&self, time: i128, local_ns: u64) -> Option<i128> {
        let may_jump = self.keepers().members.contains_key(&self.node);
        let [low, _] = self.wall_range(local_ns).filter(|_| may_jump)?;
        LAGS.contains(&(low - time)).then_some(low)
    }

    /// The time to which a running clock must now jump. It joins another keeper's jump at once,
    /// because their timers may be far apart.
    pub(super) fn due_jump(&mut self, own: i128, local_ns: u64) -> Option<i128> {
        let target = self.target(own, local_ns);
        let Distance { lags_since_ns, barred_until_ns, .. } = self.distance;
        let since_ns = target.map(|_| lags_since_ns.unwrap_or(local_ns));
        self.distance.lags_since_ns = since_ns;
        let tolerated_ns = if self.trial.hastens() { 0 } else { LAG_TOLERATED_NS };
        let is_due = local_ns >= barred_until_ns.max(since_ns? + tolerated_ns);
        let is_joined = |(node, peer): (u32, &Peer)| node != self.node && peer.report.is_jumping;
        target.filter(|_| is_due || self.heard_keepers(local_ns).any(is_joined))
    }

    /// Decides for a rested clock, while other keepers run at `time`.
    pub(super) fn pending_jump(&mut self, time: i128, local_ns: u64) -> Jump {
        let Some((since_ns, target)) =
            self.distance.jumps_since_ns.zip(self.target(time, local_ns))
        else {
            return Jump::None;
        };
        if !self.keepers().quorums().holds(|node| self.says_it_runs(node, local_ns)) {
            return Jump::To(target);
        }
        if local_ns < since_ns + ALONE_NS {
            return Jump::Wait;
        }
        (self.distance.jumps_since_ns, self.distance.barred_until_ns) = (None, local_ns + HOUR_NS);
        Jump::None
    }

    /// Notes that the clock runs again.
    pub(super) fn end_jump(&mut self) {
        (self.distance.jumps_since_ns, self.distance.lags_since_ns) = (None, None);
    }

    /// Delays expiry if the time has leapt. An operator then has an hour to notice a wrong date.
    pub(super) fn note_time(&mut self, time: i128) {
        let time_ns = saturated(time);
        let last_ns = std::mem::replace(&mut self.distance.last_ns, time_ns);
        if last_ns > 0 && time - i128::from(last_ns) > DAY_NS {
            self.wanted.expires_from_ns = Some(time_ns.saturating_add(HOUR_NS));
        }
        self.wanted.expires_from_ns.take_if(|from_ns| *from_ns <= time_ns);
    }

    /// Whether the time has leapt within the last hour.
    pub fn delays_expiry(&self) -> bool {
        self.wanted.expires_from_ns.is_some()
    }

    /// Whether this keeper is silent for a jump.
    pub fn is_jumping(&self) -> bool {
        self.distance.jumps_since_ns.is_some()
    }

    /// Nothing may expire by a later time than this (T19).
    pub fn expiry_limit(&self, local_ns: u64) -> Timestamp {
        let limit = || {
            let now = self.bounds(local_ns).lasting(local_ns, 0).ok()?.earliest();
            let lead = i128::from(now.micros()) * 1_000 - self.wall_range(local_ns)?[0];
            if self.trial.has(plants::EXPIRY_BY_TIME) {
                return Some(now);
            }
            (!self.delays_expiry()).then(|| now.minus_micros(saturated(lead).div_ceil(1_000)))
        };
        limit().unwrap_or(Timestamp::MIN)
    }
}
