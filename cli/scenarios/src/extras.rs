//! Draws the sizes and the clock of a plan, the work that the model does not judge, and the faults of
//! disks and portions. They have a random stream of their own.

use crate::chores::{Chore, PLOTS};
use crate::drills::Request;
use crate::plan::{Actor, Front, Noise, Plan, Script, Task, Work};
use crate::{SETUP_STREAM, pick};
use rand::RngExt;
use sim::options::Lasting;
use sim::tally::Fault;
use sim::world::stream;
use sim::{Death, RESERVE_BYTES};
use sql::catalog::Dialect;
use std::time::Duration;
use truetime::SeededRng;
use txn::sizes::Sizes;

pub const EXTRAS_STREAM: u64 = SETUP_STREAM + 2;
const NEIGHBOURS: u8 = 2;
/// The transactions of the neighbours, and those at READ COMMITTED, begin together so many times.
const ROUNDS: u32 = 4;
/// The rows and the width of a load that exceeds the reserve. Its portions in flight do not (Z22).
const WIDE_LOAD: (i64, usize) = (60, RESERVE_BYTES as usize / 50);

/// Most seeds have the real sizes. The others draw each one separately (Z18).
pub fn sizes(rng: &mut SeededRng) -> Sizes {
    let real = Sizes::REAL;
    if rng.random_bool(0.6) {
        return real;
    }
    let (spans, spilled) = (rng.random_range(2..=6), rng.random_range(0..1_000));
    Sizes {
        portion_keys: pick(rng, &[1, 1, 2, 2, real.portion_keys]),
        portion_bytes: pick(rng, &[100, real.portion_bytes]),
        large_portions: pick(rng, &[1, 1, 2, real.large_portions]),
        lock_bytes: 0,
        escalation_spans: pick(rng, &[spans, real.escalation_spans]),
        spill_bytes: pick(rng, &[spilled, real.spill_bytes]),
        lifts_limits: rng.random_bool(0.3),
    }
}

impl Plan {
    pub(super) fn add_extras(&mut self) {
        let rng = &mut stream(self.seed, EXTRAS_STREAM);
        (self.sizes, self.has_cluster_time) = (sizes(rng), rng.random_bool(0.2));
        for task in &mut self.tasks {
            if let Work::Script(Script { front: Front::Api(style), .. }) = &mut task.work {
                [style.directs, style.has_low_priority] = rng.random();
            }
        }
        if self.is_calm() {
            return;
        }
        let first_chore = self.tasks.len();
        self.add_chores(rng);
        if self.tasks.iter().any(|task| task.death.is_some()) {
            for task in &mut self.tasks[first_chore..] {
                let death =
                    (rng.random_range(1..20), pick(rng, &[Death::OfTheProcess, Death::OfTheTask]));
                task.death = rng.random_bool(0.15).then_some(death);
            }
        }
        if self.has_chores() {
            self.add_rare_work(rng, first_chore);
        }
        self.add_later_faults(rng);
        if self.has_chores() {
            self.aim_faults(rng, first_chore);
        }
    }

    /// Adds a dump or a rare fault beside a chore. Otherwise these pairs would seldom meet.
    fn add_rare_work(&mut self, rng: &mut SeededRng, first_chore: usize) {
        let at = self.tasks[rng.random_range(first_chore..self.tasks.len())].at;
        let task = |actor, work, at| Task { actor, at, work, death: None };
        self.tasks.extend(rng.random_bool(0.4).then(|| task(Actor::Archivist, Work::Dump, at)));
        let soon = (at + Duration::from_millis(12)).min(self.span);
        let is_safe = !self.risks_a_quorum();
        let has_outage = self.tasks.iter().any(|task| matches!(task.work, Work::Blackout));
        let (noise, actor, work) = match rng.random_range(0..12) {
            0 | 1 if is_safe => (vec![Noise::Rot, Noise::PowerCuts], Actor::Chance, Fault::Crash),
            2 if is_safe => (Vec::new(), Actor::Operator, Fault::LostDisk),
            3 if !has_outage => return self.tasks.push(task(Actor::Chance, Work::Blackout, soon)),
            _ => return,
        };
        self.noise.extend(noise);
        self.tasks.push(task(actor, Work::Fault(work, rng.random()), soon));
    }

    /// Whether a further damaged disk or change of members could cost a group its quorum.
    fn risks_a_quorum(&self) -> bool {
        let is_risk =
            |task: &Task| matches!(task.work, Work::Fault(Fault::Members | Fault::LostDisk, _));
        self.noise.iter().any(|noise| matches!(noise, Noise::Rot)) || self.tasks.iter().any(is_risk)
    }

    /// Most chores are short. So some of the plan's faults strike again, just after one has begun.
    fn aim_faults(&mut self, rng: &mut SeededRng, first_chore: usize) {
        let is_repeatable =
            |task: &&Task| matches!(task.work, Work::Fault(..)) && task.actor != Actor::Planner;
        let faults = Vec::from_iter(self.tasks.iter().filter(is_repeatable).cloned());
        let starts = Vec::from_iter(self.tasks[first_chore..].iter().map(|task| task.at));
        for mut fault in faults {
            let delay = rng.random_range(0..3_000 + 2 * self.servers.one_way_us);
            fault.at = (pick(rng, &starts) + Duration::from_micros(delay)).min(self.span);
            if let Work::Fault(_, seed) = &mut fault.work {
                *seed = rng.random();
            }
            self.tasks.push(fault);
        }
    }

    fn add_later_faults(&mut self, rng: &mut SeededRng) {
        let fault =
            |actor, fault| move |rng: &mut SeededRng| (actor, Work::Fault(fault, rng.random()));
        if self.has_faults() {
            self.scatter(rng, 0.25, 3, fault(Actor::Chance, Fault::FullDisks));
            self.scatter(rng, 0.25, 3, fault(Actor::Chance, Fault::BusyDisk));
            let chance = if self.sizes == Sizes::REAL { 0.0 } else { 0.6 };
            self.scatter(rng, chance, 3, fault(Actor::Chance, Fault::BetweenPortions));
        }
        if !self.risks_a_quorum() && self.lasting != Lasting::Chain {
            self.scatter(rng, 0.25, 1, fault(Actor::Planner, Fault::Placement));
        }
    }

    fn add_chores(&mut self, rng: &mut SeededRng) {
        let is_postgres = self.dialect == Dialect::Postgres;
        if !rng.random_bool(if is_postgres { 0.8 } else { 0.3 }) {
            return;
        }
        let is_wide = self.sizes.is_large(12, 0) && self.seed.is_multiple_of(2);
        let (rows, width) = if is_wide { WIDE_LOAD } else { (12, 20) };
        self.scatter_chores(rng, 0, 4, |rng| Chore::Load { batch: rng.random(), rows, width });
        self.scatter_chores(rng, 1, 3, |_| Chore::Truncate);
        self.scatter_chores(rng, 2, 4, |_| Chore::Ticket);
        self.scatter_chores(rng, 3, 3, |rng| Chore::Mark(rng.random_range(1..100)));
        if is_postgres {
            self.add_read_committed(rng);
        }
        self.scatter_chores(rng, 2, 2, |_| Chore::Analyze);
    }

    fn add_read_committed(&mut self, rng: &mut SeededRng) {
        let pause = Duration::from_millis(pick(rng, &[0, 10, 100]));
        let has_requests = rng.random_bool(0.6);
        if has_requests {
            self.add_rounds(rng, [4, 5].map(Actor::Clerk), |rng, _, id| {
                let mut draws = std::iter::repeat_with(|| Request::draw(rng, id));
                let (usual, rare) = (draws.next(), draws.find(|of| of.kind.features().len() > 1));
                Work::Request(pick(rng, &[&usual, &rare]).clone().expect("the draws have no end"))
            });
        }
        if rng.random_bool(0.6) {
            self.add_rounds(rng, [6, 7].map(Actor::Clerk), |_, _, _| {
                Work::Chore(Chore::Invoice(pause))
            });
        }
        self.scatter_chores(rng, 8, 3, |_| Chore::Archive(2 * pause));
        if rng.random_bool(0.6) || has_requests {
            self.add_neighbours(rng, pause);
        }
    }

    /// Adds changes of different rows. Their locks must stay exact, so memory is not scarce (Z23).
    pub(crate) fn add_neighbours(&mut self, rng: &mut SeededRng, pause: Duration) {
        self.sizes.lock_bytes = Sizes::REAL.lock_bytes;
        let plot = |rng: &mut SeededRng, own: u8, _| {
            let mut id = || rng.random_range(0..PLOTS / NEIGHBOURS) * NEIGHBOURS + own;
            Work::Chore(Chore::Plot(vec![id(), id(), id(), id()], pause))
        };
        self.add_rounds(rng, [0, 1].map(Actor::Neighbour), plot);
    }

    fn scatter_chores(
        &mut self,
        rng: &mut SeededRng,
        clerk: u8,
        count: u32,
        draw: impl Fn(&mut SeededRng) -> Chore,
    ) {
        self.scatter(rng, 0.6, count, |rng| (Actor::Clerk(clerk), Work::Chore(draw(rng))));
    }

    /// `draw` gets the index of the actor, and a number that no other task has.
    fn add_rounds(
        &mut self,
        rng: &mut SeededRng,
        actors: [Actor; 2],
        draw: impl Fn(&mut SeededRng, u8, usize) -> Work,
    ) {
        for round in 0..ROUNDS {
            let start =
                self.span / ROUNDS * round + rng.random_range(Duration::ZERO..self.span / ROUNDS);
            for (index, actor) in (0..).zip(actors) {
                let at = start + Duration::from_millis(rng.random_range(0..10));
                let work = draw(rng, index, self.tasks.len());
                self.tasks.push(Task { actor, at, work, death: None });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Servers;
    use sim::Trace;

    /// Runs chores that begin at whole tenths of a second. Returns the checker and the broken rule.
    fn broken(sizes: Sizes, work: Vec<(Actor, u32, Work)>) -> Option<(&'static str, String)> {
        let task = |(actor, tenths, work)| Task {
            actor,
            at: Duration::from_millis(100) * tenths,
            work,
            death: None,
        };
        let drawn = Plan::draw(2);
        let plan = Plan {
            servers: Servers { nodes: 3, one_way_us: 0, outage_us: 3_000_000, ..drawn.servers },
            sizes,
            has_cluster_time: false,
            parts: Default::default(),
            stream: None,
            noise: Vec::new(),
            tasks: work.into_iter().map(task).collect(),
            span: Duration::from_secs(4),
            lasting: Lasting::Nothing,
            ..drawn
        };
        crate::run(&plan, Trace::Off).err().map(|found| (found.checker, found.rule))
    }

    const STAGING: Sizes = Sizes { portion_keys: 1, large_portions: 1, ..Sizes::REAL };

    fn load(width: usize) -> Work {
        Work::Chore(Chore::Load { batch: 1, rows: 12, width })
    }

    #[test]
    fn neighbours_wait_only_if_memory_for_locks_is_scarce() {
        let plot = |own: u8| {
            let ids = vec![own, own + 10, own + 4, own + 6];
            (Actor::Neighbour(own), 1, Work::Chore(Chore::Plot(ids, Duration::from_millis(100))))
        };
        let sizes = Sizes { escalation_spans: 2, ..Sizes::REAL };
        assert_eq!(broken(sizes, vec![plot(0), plot(1)]), None);
        let sizes = Sizes { lock_bytes: 0, ..sizes };
        assert_eq!(broken(sizes, vec![plot(0), plot(1)]), Some(("neighbours", "G23".into())));
    }

    #[test]
    fn truncate_of_a_large_table_waits_for_a_table_lock() {
        let archive = Work::Chore(Chore::Archive(Duration::from_millis(1_500)));
        let work = vec![
            (Actor::Clerk(0), 0, load(1)),
            (Actor::Clerk(0), 5, archive),
            (Actor::Clerk(1), 6, Work::Chore(Chore::Truncate)),
        ];
        assert_eq!(broken(STAGING, work), None);
    }

    #[test]
    fn a_staged_commit_fills_no_disk_unless_its_debt_is_ignored() {
        let (rows, width) = WIDE_LOAD;
        let load = |batch| (Actor::Clerk(0), 1, Work::Chore(Chore::Load { batch, rows, width }));
        let run = |seed| {
            let full = (Actor::Chance, 0, Work::Fault(Fault::FullDisks, seed));
            broken(STAGING, vec![full, load(1), load(2)])
        };
        proto::plant::plant_in_thread(Some(txn::plants::DEBT_IGNORED));
        let (seed, found) = (0..50).find_map(|seed| Some((seed, run(seed)?))).unwrap();
        println!("seed {seed}");
        assert_eq!(found, ("servers", "Z22".into()));
        proto::plant::plant_in_thread(None);
        assert_eq!(run(seed), None);
    }
}
