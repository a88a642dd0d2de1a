//! Draws the plan of a drill from a seed.

use super::exercise::{Exercise, Reading};
use super::migrations::{Kind, Request};
use super::model::{ACCOUNTS, OWNERS};
use super::statements::Arguments;
use super::{Drill, streams};
use crate::draw::{servers, subset};
use crate::extras::{EXTRAS_STREAM, sizes};
use crate::plan::{Actor, Noise, Plan, Servers, Task, Work};
use crate::{GROUPS, SETUP_STREAM, pick};
use rand::RngExt;
use sim::Death;
use sim::options::Lasting;
use sim::tally::Fault;
use sim::world::stream;
use sql::catalog::Dialect;
use std::time::Duration;
use truetime::SeededRng;

const ROUND_TRIP: Duration = Duration::from_millis(1);
/// A new change stream waits for the schema leases. The writers go on for so much longer.
const STREAM_BEGINS_MS: u32 = 1_200;
/// One of so many seeds of `migrations` has healthy servers.
const HEALTHY_EVERY: u64 = 5;

fn disturbs(task: &Task) -> bool {
    match &task.work {
        _ if task.death.is_some() => true,
        Work::Request(request) => matches!(request.kind, Kind::Turn { has_outage: true, .. }),
        work => matches!(work, Work::Fault(..) | Work::Move { .. } | Work::Blackout),
    }
}

impl Plan {
    /// Draws the plan of a seed for a drill.
    pub fn of_drill(drill: Drill, seed: u64) -> Plan {
        let rng = &mut stream(seed, SETUP_STREAM);
        // A deadlock and a pause take about a second each.
        let round_ms = pick(rng, &[100, 300]) * if drill == Drill::Migrations { 3 } else { 1 };
        let lead_in = if drill == Drill::Streams { STREAM_BEGINS_MS / round_ms } else { 0 };
        let rounds = lead_in + rng.random_range(8..=16);
        let mut plan = Plan {
            seed,
            drill: Some(drill),
            dialect: if drill == Drill::Migrations {
                Dialect::Postgres
            } else {
                Dialect::GoogleSql
            },
            servers: Servers { nodes: 3, ..servers(rng, ROUND_TRIP) },
            sizes: sizes(&mut stream(seed, EXTRAS_STREAM)),
            has_cluster_time: false,
            has_near_clients: false,
            parts: Default::default(),
            stream: None,
            noise: subset(rng, &[Noise::Loss, Noise::Stragglers], 0.6),
            tasks: Vec::new(),
            span: rounds * Duration::from_millis(round_ms.into()),
            lasting: Lasting::Nothing,
        };
        plan.add_exercises(rng, drill, rounds);
        plan.add_trouble(rng);
        if drill == Drill::Streams {
            plan.add_replication(rng);
        }
        if drill == Drill::Migrations {
            plan.add_deaths(rng);
            plan.add_neighbours(rng, ROUND_TRIP * 20);
        }
        if drill == Drill::Vectors {
            plan.add_balancing(rng);
        }
        if drill == Drill::Migrations && seed % HEALTHY_EVERY == HEALTHY_EVERY - 1 {
            plan.noise.clear();
            plan.tasks.retain(|task| !disturbs(task));
        }
        plan.tasks.sort_by_key(|task| task.at);
        plan
    }

    /// Whether this is a drill without faults and moves, in which only transactions meet each other.
    pub(super) fn is_healthy(&self) -> bool {
        self.drill.is_some() && self.noise.is_empty() && !self.tasks.iter().any(disturbs)
    }

    /// Narrow locks matter only while transactions overlap, so all writers begin a round together.
    fn add_exercises(&mut self, rng: &mut SeededRng, drill: Drill, rounds: u32) {
        let (writers, spreads_ms) = match drill {
            Drill::Sql | Drill::Migrations | Drill::Vectors => (2..=4, [2, 10, 50]),
            Drill::Streams => (1..=3, [2, 10, 50]),
            Drill::Columns | Drill::Upserts => (4..=6, [1, 3, 10]),
        };
        let spread = Duration::from_millis(pick(rng, &spreads_ms));
        for writer in 0..rng.random_range(writers) {
            for round in 0..rounds {
                let at = self.span / rounds * round + rng.random_range(Duration::ZERO..spread);
                let work = match drill {
                    Drill::Migrations => Work::Request(Request::draw(rng, self.tasks.len())),
                    _ => Work::Exercise(Exercise::draw(rng, drill)),
                };
                self.tasks.push(Task { actor: Actor::Writer(writer), at, work, death: None });
            }
        }
    }

    /// Each fault and each move interrupts a transaction.
    fn add_trouble(&mut self, rng: &mut SeededRng) {
        let starts = Vec::from_iter(self.tasks.iter().map(|task| task.at));
        let mut interrupt = |actor, counts: &[u32], draw: &dyn Fn(&mut SeededRng) -> Work| {
            for _ in 0..pick(rng, counts) {
                let at = pick(rng, &starts) + rng.random_range(Duration::ZERO..10 * ROUND_TRIP);
                self.tasks.push(Task { actor, at, work: draw(rng), death: None });
            }
        };
        interrupt(Actor::Chance, &[1, 3], &|rng| Work::Fault(Fault::Crash, rng.random()));
        interrupt(Actor::Chance, &[0, 1], &|rng| Work::Fault(Fault::Cut, rng.random()));
        interrupt(Actor::Operator, &[0, 6, 20], &|rng| Work::Fault(Fault::Transfer, rng.random()));
        interrupt(Actor::Mover, &[3, 8, 20], &|rng| Work::Move {
            first: rng.random_range(0..100),
            count: rng.random_range(1..=5),
            group: rng.random_range(1..=GROUPS),
        });
    }

    /// Some clients die in their transactions, and the holder of an advisory lock may be cut off.
    fn add_deaths(&mut self, rng: &mut SeededRng) {
        for task in &mut self.tasks {
            let Work::Request(Request { kind, .. }) = task.work else { continue };
            let (chance, messages) =
                if matches!(kind, Kind::Migration { .. }) { (0.15, 60) } else { (0.01, 15) };
            task.death = rng.random_bool(chance).then(|| {
                (rng.random_range(1..messages), pick(rng, &[Death::OfTheProcess, Death::OfTheTask]))
            });
        }
        if rng.random_bool(0.25) {
            let mut request = Request::draw(rng, self.tasks.len());
            request.kind = Kind::Turn { is_local: rng.random(), has_outage: true };
            self.tasks.push(Task {
                actor: Actor::Chance,
                at: self.span / 3,
                work: Work::Request(request),
                death: None,
            });
        }
    }

    /// Two processes run the job beside the writers, and one may rebuild the index.
    fn add_balancing(&mut self, rng: &mut SeededRng) {
        self.sizes.portion_keys = self.sizes.portion_keys.min(16);
        let starts = Vec::from_iter(self.tasks.iter().map(|task| task.at));
        for at in starts.iter().step_by(3) {
            let actor = pick(rng, &[Actor::Archivist, Actor::Archivist, Actor::Follower]);
            self.tasks.push(Task {
                actor,
                at: *at,
                work: Work::Balance { rebuilds: false },
                death: None,
            });
        }
        if rng.random_bool(0.25) {
            let (at, work) = (pick(rng, &starts), Work::Balance { rebuilds: true });
            self.tasks.push(Task { actor: Actor::Follower, at, work, death: None });
        }
    }

    /// The stream begins among the first writes, and gets lanes while they go on. Its reader stops and
    /// resumes a few times.
    fn add_replication(&mut self, rng: &mut SeededRng) {
        let at = rng.random_range(Duration::ZERO..self.span / 8);
        for _ in 0..rng.random_range(2..=4) {
            let work = Work::Replicate { batches: rng.random_range(1..20) };
            self.tasks.push(Task { actor: Actor::Follower, at, work, death: None });
        }
        for step in 1..10 {
            let (at, work) = (self.span / 10 * step, Work::AddLanes);
            self.tasks.push(Task { actor: Actor::Archivist, at, work, death: None });
        }
    }
}

impl Exercise {
    /// Draws a few statements. Except in `sql`, most are about the same row, and some changes are undone.
    fn draw(rng: &mut SeededRng, drill: Drill) -> Exercise {
        let is_focused = drill != Drill::Sql;
        let reading = (!rng.random_bool(if is_focused { 0.9 } else { 0.6 })).then(|| {
            let earlier = rng.random_range(0..100);
            pick(
                rng,
                &[Reading::Strong, Reading::Strong, Reading::At(earlier), Reading::From(earlier)],
            )
        });
        let (queries, changes) = (drill.queries().len(), drill.changes().len());
        let first = draw_arguments(rng);
        if drill == Drill::Streams && reading.is_none() && rng.random_bool(0.01) {
            let large = (queries + changes - streams::LARGE..queries + changes)
                .map(|number| (number, first, false));
            return Exercise { drill, reading, steps: large.collect() };
        }
        let ordinary = if drill == Drill::Streams { changes - streams::LARGE } else { changes };
        let mut steps = Vec::new();
        for _ in 0..rng.random_range(1..=3 + usize::from(is_focused)) {
            let is_change = reading.is_none() && rng.random_bool(0.6);
            let number =
                rng.random_range(if is_change { queries..queries + ordinary } else { 0..queries });
            let mut arguments = draw_arguments(rng);
            if is_focused && rng.random_bool(0.7) {
                arguments = match drill {
                    Drill::Streams => first,
                    _ => Arguments { owner: first.owner, ..arguments },
                };
            }
            steps.push((number, arguments, is_focused && is_change && rng.random_bool(0.25)));
        }
        Exercise { drill, reading, steps }
    }

    pub(super) fn of_all_queries(drill: Drill, seed: u64) -> Exercise {
        let rng = &mut stream(seed, SETUP_STREAM + 1);
        let steps = (0..drill.queries().len()).map(|number| (number, draw_arguments(rng), false));
        Exercise { drill, reading: Some(Reading::Strong), steps: steps.collect() }
    }
}

fn draw_arguments(rng: &mut SeededRng) -> Arguments {
    let source = rng.random_range(0..ACCOUNTS);
    let target = (source + rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
    Arguments { owner: rng.random_range(0..OWNERS), source, target }
}
