//! A server's own clock: how it steers (T8, T20), jumps (T10, T18) and resumes (T11).
//!
//! T7 needs only three facts from this file. The clock steers by at most `SLEW_PPM`. It starts only
//! after a silence, and never below the ceiling. All else makes the keepers agree, so that ε is small.

use super::bounds::saturated;
use super::walls::Jump;
use super::{LIFE_NS, MS, SILENCE_NS, SLEW_PPM, ServerTime};
use crate::plants;
use std::collections::BTreeMap;

/// How far beyond an answer a reader's `earliest` can get.
pub(super) const REACH_NS: u64 = LIFE_NS + LIFE_NS / 100;
/// A new ceiling lasts this long. The next write begins after half of it.
const RESERVE_NS: u64 = 2_000 * MS;
/// A clock that is farther from the others jumps.
const FAR_NS: i128 = 5 * MS as i128;
/// The same in a wild trial. Two such clocks just give a bound.
const WILDLY_FAR_NS: i128 = 900 * MS as i128;
/// While no keeper is spare, a silence stops the universe. Steering over this distance costs less.
const GRACE_NS: i128 = 50 * MS as i128;
/// The wall clocks pull with the full rate only while the keepers are this close (T20).
const CLOSE_NS: i128 = MS as i128 / 2;
const SECOND_NS: i128 = 1_000 * MS as i128;
/// The fastest steering, in nanoseconds per second.
const SLEW_MAX: i128 = SLEW_PPM as i128 * 1_000;

/// A running clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Course {
    since_ns: u64,
    time_ns: u64,
    /// The nanoseconds that it gains on the oscillator in a second.
    slew: i128,
}

impl Course {
    pub fn at(self, local_ns: u64) -> u64 {
        let passed = i128::from(local_ns) - i128::from(self.since_ns);
        saturated(i128::from(self.time_ns) + passed + passed * self.slew / SECOND_NS)
    }
}

/// Where the running keepers stand.
struct Standing {
    median: i128,
    /// The time of a quorum that agrees, or else the latest one.
    aim: i128,
    has_quorum: bool,
    /// Whether this clock is near the answers of them all.
    is_close: bool,
    /// A clock within this distance agrees.
    tolerance: i128,
    /// How much farther this clock may be before it jumps.
    grace: i128,
}

impl ServerTime {
    pub(super) fn fall_silent(&mut self, local_ns: u64) {
        (self.course, self.has_new_ceiling) = (None, false);
        self.silent_until_ns =
            local_ns + if self.trial.has(plants::JUMP_WITHOUT_SILENCE) { 0 } else { SILENCE_NS };
    }

    pub(super) fn steer(&mut self, local_ns: u64) {
        if self.is_evicted(local_ns) {
            return self.fall_silent(local_ns);
        }
        let own = self.course.map(|course| i128::from(course.at(local_ns)));
        let all = self.standing(own, local_ns);
        if let Some(time) = own.or(all.as_ref().map(|all| all.aim)) {
            self.note_time(time);
        }
        let next = match own {
            Some(own) => self.continuation(own, all, local_ns),
            None if local_ns < self.silent_until_ns => None,
            None => self.beginning(all, local_ns).map(|time| (time, 0)),
        };
        let Some((time, slew)) = next else { return };
        if own.is_none() {
            self.note_time(time);
            self.end_jump();
        }
        self.course = Some(Course { since_ns: local_ns, time_ns: saturated(time), slew });
        let ceiling_ns = saturated(time).saturating_add(REACH_NS + RESERVE_NS);
        if self.wanted.ceiling_ns < ceiling_ns - RESERVE_NS / 2 {
            self.wanted.ceiling_ns = ceiling_ns;
        }
    }

    /// The time and the slew of a running clock, unless it falls silent.
    fn continuation(
        &mut self,
        own: i128,
        all: Option<Standing>,
        local_ns: u64,
    ) -> Option<(i128, i128)> {
        let is_far = |all: &Standing| (all.aim - own).abs() > all.tolerance + all.grace;
        match self.due_jump(own, local_ns) {
            _ if all.as_ref().is_some_and(is_far) => {}
            Some(target) if self.trial.has(plants::LOUD_JUMP) => return Some((target, 0)),
            Some(_) => self.distance.jumps_since_ns = Some(local_ns),
            None => return Some((own, self.slew(own, all, local_ns))),
        }
        self.fall_silent(local_ns);
        None
    }

    /// The time at which a rested clock starts, unless it must wait.
    fn beginning(&mut self, all: Option<Standing>, local_ns: u64) -> Option<i128> {
        let Some(all) = all else { return self.cold_start(local_ns) };
        match self.pending_jump(all.aim, local_ns) {
            Jump::To(target) => not_below(self.wanted.ceiling_ns, target),
            Jump::Wait => None,
            Jump::None => self.resumption(&all, local_ns),
        }
    }

    /// Returns `None` if no keeper runs.
    fn standing(&self, own: Option<i128>, local_ns: u64) -> Option<Standing> {
        let clock = |node: &u32| {
            let is_own = *node == self.node;
            let ends =
                if is_own { own.map(|time| [time; 2]) } else { self.clock_of(*node, local_ns) };
            Some((*node, ends?))
        };
        let clocks = BTreeMap::from_iter(self.keepers().members.keys().filter_map(clock));
        let blur = clocks.values().map(|[low, high]| (high - low).max(0) / 2).max()?;
        let tolerance = blur + if self.trial.runs_wild() { WILDLY_FAR_NS } else { FAR_NS };
        let middle = |[low, high]: &[i128; 2]| low.midpoint(*high);
        let mut times = Vec::from_iter(clocks.values().map(middle));
        times.sort_unstable();
        let [lower, upper, latest] =
            [(times.len() - 1) / 2, times.len() / 2, times.len() - 1].map(|place| times[place]);
        let quorums = self.keepers().quorums();
        let agrees = |ends: &[i128; 2]| (middle(ends) - upper).abs() <= tolerance;
        let has_quorum = quorums.holds(|node| clocks.get(&node).is_some_and(agrees));
        let runs_without =
            |spare| quorums.holds(|node| Some(node) != spare && clocks.contains_key(&node));
        let is_needed = runs_without(None) && !runs_without(Some(self.node));
        let is_near = |[low, high]: &[i128; 2]| {
            own.is_some_and(|own| (low - CLOSE_NS..=high + CLOSE_NS).contains(&own))
        };
        Some(Standing {
            grace: if is_needed && !self.trial.runs_wild() { GRACE_NS } else { 0 },
            median: lower.midpoint(upper),
            aim: if has_quorum { upper } else { latest },
            has_quorum,
            is_close: clocks.values().all(is_near),
            tolerance,
        })
    }

    /// The rate that would reach the median and the wall range in a second. While the keepers
    /// differ, the range pulls a fifth as hard, so that a slow oscillator can follow.
    fn slew(&self, own: i128, all: Option<Standing>, local_ns: u64) -> i128 {
        if self.trial.runs_wild() {
            return if self.run & 1 == 0 { SLEW_MAX } else { -SLEW_MAX };
        }
        let (median, is_close) = all.map_or((own, false), |all| (all.median, all.is_close));
        let most =
            if is_close && !self.trial.has(plants::WEAK_PULL) { SLEW_MAX } else { SLEW_MAX / 5 };
        let pull = -self.lead(own, local_ns).unwrap_or(0).clamp(-most, most);
        (median - own + pull).clamp(-SLEW_MAX, SLEW_MAX)
    }

    /// The time at which the clock joins running keepers, unless it must wait.
    fn resumption(&mut self, all: &Standing, local_ns: u64) -> Option<i128> {
        // All readings with its answers have ended, so T7 puts this one above them. That also
        // repairs a ceiling from an old disk.
        if !self.has_new_ceiling
            && let Ok(now) = self.bounds(local_ns).lasting(local_ns, 0)
        {
            self.wanted.ceiling_ns = now.latest().micros().saturating_mul(1_000);
            self.has_new_ceiling = true;
        }
        let lag = if self.trial.runs_wild() && self.run & 2 == 0 {
            WILDLY_FAR_NS - 10 * FAR_NS
        } else {
            0
        };
        let time = not_below(self.wanted.ceiling_ns, all.aim - lag)?;
        (time <= all.aim || !all.has_quorum && self.keepers().members.contains_key(&self.node))
            .then_some(time)
    }

    /// The time at which this keeper starts while none runs, if it is the one to do so.
    fn cold_start(&self, local_ns: u64) -> Option<i128> {
        let (first, _) = self.heard_keepers(local_ns).find(|(_, peer)| peer.report.can_start)?;
        let is_rested = |node| self.heard(node, local_ns).is_some_and(|peer| peer.report.is_rested);
        if first != self.node
            || !self.keepers().is_quorum(is_rested)
            || self.some_keeper_runs(local_ns)
            || self.doubted_start(local_ns).is_some()
        {
            return None;
        }
        let (least_ns, wall) = self.starting_times(local_ns)?;
        not_below(least_ns, wall)
    }
}

/// The later of the two. Returns `None` if `time` will soon reach the ceiling, as it does after an
/// ordinary restart. That wait keeps the universe near UTC.
fn not_below(ceiling_ns: u64, time: i128) -> Option<i128> {
    let gap = i128::from(ceiling_ns) - time;
    (gap <= 0 || gap > RESERVE_NS.into()).then_some(time + gap.max(0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Keepers, Stored, Trial};

    const WALL_NS: u64 = 1_000_000 * MS;

    /// Three keepers that have restarted together, after ten seconds.
    fn restarted() -> Vec<ServerTime> {
        let members = (1..=3).map(|node| (node, String::new())).collect();
        let keepers = Keepers { number: 1, members, ..Keepers::default() };
        let stored =
            Stored { ceiling_ns: WALL_NS + REACH_NS + RESERVE_NS, keepers, expires_from_ns: None };
        let start = |node| ServerTime::new(node, node, stored.clone(), Trial::default(), 0);
        let mut all = Vec::from_iter((1..=3).map(start));
        run(&mut all, 0..10_000);
        all
    }

    /// The disks sync after all probes of a round.
    fn run(all: &mut [ServerTime], ms: std::ops::Range<u64>) {
        for now in ms.step_by(250).map(|ms| ms * MS) {
            all.iter_mut().for_each(|time| time.tick(WALL_NS + now, now));
            for from in 0..all.len() {
                let (node, report) = (all[from].node, all[from].report(now));
                all.iter_mut().for_each(|time| time.answered(node, now, report.clone(), now));
            }
            for time in &mut *all {
                time.begin_write().into_iter().for_each(|stored| time.written(stored, now));
            }
        }
    }

    #[test]
    fn a_restart_of_all_keepers_stays_near_the_wall_clocks() {
        for time in restarted() {
            let view = time.overview(10_000 * MS);
            assert!(view.answering.len() == 3 && view.ahead_us.unwrap().abs() < 1_000, "{view:?}");
        }
    }

    #[test]
    fn after_a_leap_and_a_restart_expiry_waits_an_hour_and_then_follows_the_wall_clocks() {
        const HOUR_MS: u64 = 3_600_000;
        let keepers = restarted().remove(0).wanted.keepers;
        let start = |stored| ServerTime::new(1, 1, stored, Trial::default(), 0);
        let keepers = Keepers { members: [(1, String::new())].into(), ..keepers };
        let mut all = [start(Stored { ceiling_ns: WALL_NS, keepers, expires_from_ns: None })];
        all[0].set_servers([(1, String::new())].into());
        run(&mut all, 48 * HOUR_MS..48 * HOUR_MS + 10_000);
        // The wall clock is right again.
        all = [start(all[0].wanted.clone())];
        all[0].set_servers([(1, String::new())].into());
        run(&mut all, 0..10_000);
        assert!(
            all[0].delays_expiry() && all[0].bounds(10_000 * MS).lasting(10_000 * MS, 0).is_ok()
        );
        assert_eq!(all[0].expiry_limit(10_000 * MS), crate::Timestamp::MIN);
        run(&mut all, 10_000..HOUR_MS + 20_000);
        let limit_ms = all[0].expiry_limit((HOUR_MS + 20_000) * MS).micros() / 1_000;
        assert!(limit_ms.abs_diff(WALL_NS / MS + HOUR_MS + 20_000) < 1_000, "{limit_ms}");
    }

    #[test]
    fn a_needed_keeper_steers_where_a_spare_one_jumps() {
        for (running, late_ms, jumps) in [(3, 20, true), (2, 20, false), (2, 80, true)] {
            let all = &mut restarted()[..running];
            run(all, 10_000..13_000);
            all[0].course.as_mut().unwrap().time_ns -= late_ms * MS;
            run(all, 13_000..13_001);
            assert_eq!(all[0].course.is_none(), jumps, "{running} run, {late_ms} ms late");
        }
    }
}
