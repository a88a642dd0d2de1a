//! Runs the clocks and the daemons of a scenario without a workload.
//!
//! No daemon affects another, so each machine runs by itself from the start to the end.

use super::clock::{PhysicalClock, Schedule};
use super::course::Look;
use super::network::{FIRST_CLOCK_STREAM, party};
use super::{ClockCourse, Halt, SAMPLES, exhibit};
use crate::Progress;
use crate::scenario::{Role, Scenario};
use crate::timeline::{Exhibit, Timeline};
use sim::Recording;
use sim::world::stream;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The absolute time of the start. The daemons begin earlier.
const ZERO_NS: u64 = 1_000_000_000_000_000;
/// The timeline shows so many of the worst clocks.
const LANES_MAX: usize = 6;

pub struct Fleet {
    /// The clocks, the worst first.
    pub clocks: Vec<ClockCourse>,
    pub masters: Vec<ClockCourse>,
    /// What each clock said right after each of its polls.
    pub polls: Vec<Look>,
    pub exhibit: Exhibit,
}

pub fn watch(scenario: &Scenario, seed: u64, progress: &dyn Progress) -> Result<Fleet, Halt> {
    progress.begin(scenario.all(Role::Server).count() as u64);
    let schedule = Arc::new(Schedule::new(scenario, Arc::new(AtomicU64::new(ZERO_NS))));
    schedule.zero_ns.get_or_init(|| ZERO_NS);
    let regular = Vec::from_iter((0..=SAMPLES).map(|step| scenario.duration_ns * step / SAMPLES));
    let mut common = scenario.turning_points();
    common.extend(&regular);
    let (mut clocks, mut polls) = (Vec::new(), Vec::new());
    for (index, _) in scenario.all(Role::Server) {
        schedule.absolute_ns.store(ZERO_NS, Relaxed);
        let rng = stream(seed, FIRST_CLOCK_STREAM + index as u64);
        let (mut clock, mut looks) = (PhysicalClock::new(schedule.clone(), index, rng), Vec::new());
        let mut times = common.clone();
        times.extend(scenario.peaks(index));
        for &at_ns in times.range(..=scenario.duration_ns) {
            if progress.stopped() {
                return Err(Halt::Stopped);
            }
            schedule.absolute_ns.store(ZERO_NS + at_ns.unsigned_abs(), Relaxed);
            polls.extend(clock.polls_until(schedule.now_ns()));
            let claim = clock.claim();
            clock.note(claim.as_ref().copied());
            looks.extend(regular.binary_search(&at_ns).is_ok().then_some((at_ns, claim.ok())));
        }
        clocks.push(ClockCourse::new(scenario, index, looks, clock.notes));
        progress.step();
    }
    ClockCourse::sort(&mut clocks);
    let masters = ClockCourse::of_masters(scenario, scenario.duration_ns);
    let timeline = timeline(scenario, &clocks, &masters);
    Ok(Fleet { clocks, masters, polls, exhibit: Exhibit { timeline, pictures: Vec::new() } })
}

fn timeline(scenario: &Scenario, clocks: &[ClockCourse], masters: &[ClockCourse]) -> Timeline {
    let is_shown = |name: String| clocks.iter().take(LANES_MAX).any(|clock| clock.name == name);
    let shown = scenario.machines.iter().filter(|machine| is_shown(machine.to_string()));
    let end_ns = ZERO_NS + scenario.duration_ns.unsigned_abs();
    let mut timeline = Timeline::new(ZERO_NS..end_ns, shown.filter_map(party).collect());
    timeline.duration = scenario.duration_ns / 1_000;
    timeline.add_clocks(clocks, masters);
    timeline.faults = exhibit::faults(scenario, &scenario.events, &timeline);
    exhibit::show_clocks(&mut timeline, scenario, clocks);
    timeline.finish(&Recording::default())
}
