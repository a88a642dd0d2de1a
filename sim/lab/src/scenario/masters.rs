//! The two kinds of time masters (section 3 of the paper).
//!
//! A GPS master knows the time while it has its signal. An atomic one synchronises with those now
//! and then. In between, its error grows by its drift, and its bound by its `growth`.

use super::{Happening, Role, Scenario};

impl Scenario {
    /// The error and the ε of a master, if it knows the time.
    pub fn time_of_master(&self, master: usize, at_ns: i64) -> Option<(i64, i64)> {
        let clock = &self.machines[master].clock;
        let error_ns = clock.offset_ns(at_ns) + clock.gained_ns(at_ns);
        let epsilon_ns = clock.epsilon_at(at_ns)?;
        if !clock.is_atomic {
            return self
                .signal_lost_since(master, at_ns)
                .is_none()
                .then_some((error_ns, epsilon_ns));
        }
        let synchronised_ns = self.last_synchronisation(clock.sync_every_ns, at_ns.max(0));
        let corrected_ns = if synchronised_ns > 0 { clock.gained_ns(synchronised_ns) } else { 0 };
        let grown = clock.growth.sum(at_ns.max(0)) - clock.growth.sum(synchronised_ns);
        Some((error_ns - corrected_ns, epsilon_ns + (grown / 1e6).ceil() as i64))
    }

    /// The times between regular looks at which a machine's error or ε may be largest.
    pub fn peaks(&self, machine: usize) -> Vec<i64> {
        let clock = &self.machines[machine].clock;
        let mut peaks = Vec::from_iter(clock.crests(self.duration_ns));
        if clock.is_atomic {
            // Between two turning points, the first and the last interval are the extremes.
            let every_ns = clock.sync_every_ns;
            let points = self.turning_points().into_iter().chain([0, self.duration_ns]);
            let ends =
                points.flat_map(|at_ns| [0, 1, 2].map(|more| (at_ns / every_ns + more) * every_ns));
            peaks.extend(ends.map(|at_ns| at_ns - 1_000));
        }
        peaks.retain(|at_ns| (0..=self.duration_ns).contains(at_ns));
        peaks
    }

    fn signal_lost_since(&self, master: usize, at_ns: i64) -> Option<i64> {
        let events = self.events.iter().filter(|event| event.during.contains(&at_ns));
        let hits = |what: &_| matches!(what, Happening::SignalLost(lost) if lost.contains(&master));
        events.filter(|event| hits(&event.what)).map(|event| event.during.start).min()
    }

    /// The last multiple of the interval at which a GPS master had its signal, or else time zero.
    fn last_synchronisation(&self, every_ns: i64, mut at_ns: i64) -> i64 {
        while at_ns >= every_ns {
            at_ns -= at_ns % every_ns;
            let receivers = self.all(Role::Master).filter(|(_, master)| !master.clock.is_atomic);
            let mut losses = receivers.map(|(index, _)| self.signal_lost_since(index, at_ns));
            match losses.try_fold(0, |latest_ns, since_ns| Some(since_ns?.max(latest_ns))) {
                None => return at_ns,
                Some(since_ns) => at_ns = since_ns - 1,
            }
        }
        0
    }
}
