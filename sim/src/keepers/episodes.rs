//! Episodes of the scenario `keepers`: wrong dates, paused machines and lost zones (T15 to T22).
//!
//! Each begins with three keepers on right hosts, and states what the time may do afterwards.

use super::alone::{Alone, Fault, Finding, MS, Step};
use super::fleet::{HOUR, SECOND};
use crate::surroundings::Party;
use proto::NodeId;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use truetime::Timestamp;

const S: i64 = SECOND as i64;
const DAY: i64 = 24 * HOUR;
const YEAR: i64 = 365 * DAY;
/// A cold start may begin this far ahead, at a ceiling.
const CEILING: i64 = 7 * S;
/// A keeper does not jump over a smaller lag.
const LAG: i64 = 6 * S;

type Verdict = Result<(), Finding>;

fn require(holds: bool, rule: &'static str, what: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(("cluster_time", rule, what())) }
}

impl Alone {
    /// Plays the episode with this number.
    pub fn play(&mut self, number: u64) -> Verdict {
        let all = [
            Self::one_wrong_host,
            Self::lag,
            Self::wrong_year,
            Self::wrong_month,
            Self::lost_zone,
            Self::pauses,
        ];
        self.found_calmly()?;
        all[number as usize % all.len()](self)
    }

    fn draw(&mut self, range: RangeInclusive<i64>) -> i64 {
        self.fleet.rng.random_range(range)
    }

    fn note(&mut self, fault: Fault, node: NodeId) {
        self.faults.push((self.elapsed_ns(), fault, node));
    }

    /// How far the time is ahead of true time.
    fn ahead_ns(&self) -> i64 {
        (self.fleet.highest.micros() * 1_000).cast_signed() - self.fleet.now_ns.cast_signed()
    }

    fn require_ahead(&self, allowed: RangeInclusive<i64>, rule: &'static str) -> Verdict {
        let ahead_ns = self.ahead_ns();
        require(allowed.contains(&ahead_ns), rule, || {
            format!("the time is {ahead_ns} ns ahead, not {allowed:?}")
        })
    }

    /// Runs, and returns the seconds in which some running server had no bound. No server may let
    /// anything expire that is still due by true time (T19).
    fn watch(&mut self, seconds: i64) -> Result<i64, Finding> {
        let mut unbounded = 0;
        for _ in 0..seconds {
            self.run_for(SECOND)?;
            let (true_us, mut has_gap) = ((self.fleet.now_ns + SECOND) / 1_000, false);
            for node in Vec::from_iter(self.fleet.servers.keys().copied()) {
                let limit = self.fleet.with(node, |time, local_ns| time.expiry_limit(local_ns));
                let Some(limit) = limit else { continue };
                require(limit.micros() < true_us, "T19", || {
                    format!("{node} lets rows expire by {limit}")
                })?;
                has_gap |= self.fleet.read(Party::Server(node)).is_err();
            }
            unbounded += i64::from(has_gap);
        }
        Ok(unbounded)
    }

    /// Restarts all servers.
    fn restart_all(&mut self) {
        for node in Vec::from_iter(self.fleet.servers.keys().copied()) {
            self.fleet.crash(node);
            let down_ns = self.fleet.rng.random_range(0..3 * SECOND);
            self.schedule(down_ns, Step::Boot(node));
        }
        self.note(Fault::PowerCut, NodeId(1));
    }

    /// T17: the wall clock and the `after` of one keeper move neither the time nor expiry.
    fn one_wrong_host(&mut self) -> Verdict {
        use Fault::{CutLink, OneWay, Partition, PowerCut, Reboot, Stop, Voters};
        let node = NodeId(self.fleet.rng.random_range(1..=3));
        let most = *[HOUR, 100 * DAY, 10 * YEAR].choose(&mut self.fleet.rng).expect("not empty");
        let (error_ns, after_ns) = (self.draw(-most..=most), self.draw(-most..=most));
        self.fleet.set_wall(Party::Server(node), error_ns);
        self.note(Fault::WallStep, node);
        let after_us = self.fleet.now_ns.saturating_add_signed(after_ns) / 1_000;
        self.fleet.servers.entry(node).or_default().after = Timestamp::from_micros(after_us);
        let kinds = [PowerCut, PowerCut, Reboot, Partition, OneWay, Stop, CutLink, Voters];
        for count in 1..=6 {
            let fault = *kinds.choose(&mut self.fleet.rng).expect("not empty");
            self.inject(fault)?;
            let seconds = self.draw(1..=12);
            self.watch(seconds)?;
            self.require_ahead(i64::MIN..=2 * count * CEILING, "T17")?;
        }
        self.cut_link.clear();
        self.watch(60)?;
        self.recover()?;
        self.require_ahead(-LAG..=12 * CEILING, "T18")
    }

    /// T18: the time jumps to the wall range, and service stops only for seconds.
    fn lag(&mut self) -> Verdict {
        let lag_ns = self.draw(10 * S..=20 * HOUR);
        self.fleet.set_walls(lag_ns);
        self.note(Fault::WallStep, NodeId(1));
        let is_cut = self.fleet.rng.random();
        if is_cut {
            let slow = NodeId(self.fleet.rng.random_range(1..=4));
            self.fleet.set_wall(Party::Server(slow), 0);
            self.inject(Fault::CutLink)?;
        }
        let mut unbounded = 0;
        for second in 0..100 {
            if second == 55 {
                self.cut_link.clear();
            }
            self.run_for(SECOND)?;
            let servers =
                [1, 2, 3].map(|node| self.fleet.read(Party::Server(NodeId(node))).is_err());
            unbounded += u32::from(servers.contains(&true));
        }
        let most = if is_cut { 25 } else { 8 };
        require(unbounded <= most, "T18", || format!("a keeper had no bound for {unbounded} s"))?;
        self.recover()?;
        self.require_ahead(lag_ns - LAG..=lag_ns + CEILING, "T18")
    }

    /// T18: a start in a wrong year waits for right dates, or for a confirmation.
    fn wrong_year(&mut self) -> Verdict {
        let error_ns = self.draw(YEAR..=10 * YEAR);
        self.fleet.set_walls(error_ns);
        self.restart_all();
        self.watch(20)?;
        self.require_ahead(i64::MIN..=CEILING, "T18")?;
        let kept_ns = if self.fleet.rng.random() { error_ns } else { 0 };
        let after =
            Timestamp::from_micros(self.fleet.now_ns.saturating_add_signed(kept_ns - DAY) / 1_000);
        self.fleet.servers.values_mut().for_each(|server| server.after = after);
        self.fleet.set_walls(kept_ns);
        self.restart_all();
        self.recover()?;
        self.require_ahead(kept_ns - LAG..=kept_ns + CEILING, "T18")
    }

    /// T19, T20: after a start with wrong dates, nothing expires early, and the lead shrinks.
    fn wrong_month(&mut self) -> Verdict {
        const SECONDS: i64 = 60;
        /// Half of what steering gains on the fastest oscillator.
        const SHRINKS_NS: i64 = SECONDS * 150_000;
        let error_ns = self.draw(2 * DAY..=200 * DAY);
        self.fleet.set_walls(error_ns);
        self.restart_all();
        self.watch(20)?;
        self.restart_all();
        self.watch(20)?;
        self.fleet.set_walls(0);
        self.recover()?;
        let before_ns = self.ahead_ns();
        self.watch(SECONDS)?;
        let shrinks_ns = if self.trip_ns < MS { SHRINKS_NS } else { -S };
        self.require_ahead(error_ns - S..=before_ns - shrinks_ns, "T20")
    }

    /// T15: at any moment of a change, the time survives the loss of a zone with an old and a new voter.
    fn lost_zone(&mut self) -> Verdict {
        let (old, new) = (self.fleet.rng.random_range(1..=3), 4);
        let changed: &[u32] = if self.fleet.rng.random() { &[old, new] } else { &[new, 5] };
        self.voters = &self.voters ^ &BTreeSet::from_iter(changed.iter().copied());
        self.note(Fault::Voters, NodeId(new));
        let wait_ns = self.fleet.rng.random_range(0..10 * SECOND);
        self.run_for(wait_ns)?;
        [old, new].map(NodeId).into_iter().for_each(|node| self.fleet.crash(node));
        self.note(Fault::LostZone, NodeId(old));
        self.watch(2)?;
        let unbounded = self.watch(15)?;
        require(unbounded <= 2, "T15", || format!("a server had no bound for {unbounded} s"))
    }

    /// T22: machines are paused. A time daemon steps their wall clocks at once, later, or never.
    fn pauses(&mut self) -> Verdict {
        for _ in 0..4 {
            let count = self.fleet.rng.random_range(1..=2);
            let parties = self.fleet.machines.keys().copied().sample(&mut self.fleet.rng, count);
            let for_ns = self.fleet.rng.random_range(20 * MS..6 * SECOND);
            let end_ns = self.fleet.now_ns + for_ns;
            for &party in &parties {
                let step = self.fleet.rng.random_range(0..4);
                self.fleet.pause(party, for_ns, end_ns, step < 2);
                self.until(party).stopped = end_ns;
                if step == 2 {
                    let late_ns = self.fleet.rng.random_range(0..5 * SECOND);
                    self.schedule(for_ns + late_ns, Step::Correct(party, for_ns));
                }
                if let Party::Server(node) = party {
                    self.note(Fault::Pause, node);
                }
            }
            if self.fleet.rng.random() {
                self.part(&parties);
            }
            self.run_for(for_ns + SECOND)?;
            self.recover()?;
        }
        Ok(())
    }
}
