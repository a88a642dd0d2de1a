//! Draws a plan from a seed. Each seed has only some of the features and faults, so that those meet
//! often (swarm testing).

use super::judge::model::{Part, Table};
use super::judge::records::Mode;
use super::plan::{Actor, Noise, Plan, Servers, Task, Work};
use super::scripts::{CHANGES, Scripts};
use crate::{GROUPS, SETUP_STREAM, pick};
use rand::RngExt;
use sim::Death;
use sim::crash_points::Point;
use sim::options::Lasting;
use sim::tally::Fault;
use sim::world::stream;
use sql::catalog::Dialect;
use std::time::Duration;
use truetime::SeededRng;
use txn::sizes::Sizes;

/// The transactions of all writers begin together, so many times.
const ROUNDS: u32 = 10;
/// One in so many seeds has a database with PostgreSQL's dialect.
const SEEDS_PER_POSTGRES: u64 = 4;

impl Plan {
    /// Draws the plan of a seed for `everything`.
    pub fn draw(seed: u64) -> Plan {
        let rng = &mut stream(seed, SETUP_STREAM);
        let round_trip = Duration::from_millis(pick(rng, &[0, 0, 2, 2, 20, 80, 200, 400]));
        let dialect =
            if seed % SEEDS_PER_POSTGRES == 2 { Dialect::Postgres } else { Dialect::GoogleSql };
        let parts = Vec::from_iter(Part::ALL.into_iter().filter(|part| part.is_known_to(dialect)));
        let mut plan = Plan {
            seed,
            drill: None,
            dialect,
            servers: servers(rng, round_trip),
            sizes: Sizes::REAL,
            has_cluster_time: false,
            has_near_clients: rng.random_bool(0.6),
            parts: subset(rng, &parts, 0.4).into_iter().collect(),
            stream: pick(rng, &[None, None, Some("OLD_AND_NEW_VALUES"), Some("NEW_ROW")])
                .map(Into::into),
            noise: Vec::new(),
            tasks: Vec::new(),
            span: ROUNDS * (Duration::from_millis(400) + 6 * round_trip),
            lasting: pick(rng, &[Lasting::Crashed, Lasting::CutOff, Lasting::Chain]),
        };
        let modes = [Mode::Single, Mode::Serializable, Mode::RepeatableRead, Mode::Import];
        let changing = some(rng, &parts, 0.3);
        let mut tables = subset(rng, &Table::ALL, 0.4);
        tables.extend(changing.iter().flat_map(|part| tables_of(*part)));
        let scripts = Scripts {
            dialect,
            tables,
            modes: some(rng, &modes, 0.6),
            changing,
            favourite: rng.random_range(0..CHANGES),
            ids: pick(rng, &[2, 4, 6]),
            pause: Duration::from_millis(pick(rng, &[0, 5, 100])),
        };
        let is_calm = rng.random_bool(0.1);
        let writers = if is_calm { 1 } else { rng.random_range(2..=4) };
        plan.add_scripts(rng, &scripts, writers, round_trip);
        if !is_calm {
            plan.add_administration(rng, &scripts);
            plan.add_faults(rng);
        }
        plan.add_extras();
        plan.tasks.sort_by_key(|task| task.at);
        plan
    }

    fn add_scripts(
        &mut self,
        rng: &mut SeededRng,
        scripts: &Scripts,
        writers: u8,
        round_trip: Duration,
    ) {
        let spread = Duration::from_millis(pick(rng, &[2, 20, 400])) + round_trip;
        for writer in 0..writers {
            for round in 0..ROUNDS {
                let at = self.span / ROUNDS * round + rng.random_range(Duration::ZERO..spread);
                let work = Work::Script(scripts.transaction(rng));
                self.tasks.push(Task { actor: Actor::Writer(writer), at, work, death: None });
            }
            self.scatter(rng, 1.0, 6, |rng| {
                (Actor::Reader(writer), Work::Script(scripts.snapshot(rng)))
            });
        }
    }

    fn add_administration(&mut self, rng: &mut SeededRng, scripts: &Scripts) {
        self.scatter(rng, 0.8, 6, |rng| {
            let part = pick(rng, &scripts.changing);
            (Actor::Designer(part as u8 % 2), Work::Toggle(part, scripts.front(rng)))
        });
        self.scatter(rng, 0.5, 6, |rng| {
            let (first, count) = (rng.random_range(0..100), rng.random_range(1..4));
            (Actor::Mover, Work::Move { first, count, group: rng.random_range(1..=GROUPS) })
        });
        self.scatter(rng, 0.25, 2, |rng| {
            (Actor::Archivist, Work::Backup { failing_write: rng.random_range(1..16) })
        });
        self.scatter(rng, 0.2, 1, |_| (Actor::Archivist, Work::Dump));
        if self.stream.is_some() {
            let longest = self.span / 3;
            self.scatter(rng, 1.0, 3, |rng| {
                (Actor::Follower, Work::Follow(rng.random_range(Duration::ZERO..longest)))
            });
        }
    }

    fn add_faults(&mut self, rng: &mut SeededRng) {
        use Fault::*;
        let chance = pick(rng, &[0.0, 0.2, 0.2, 0.5]);
        let point = pick(rng, &[&Point::COORDINATOR[..], &Point::PARTICIPANT[..]].concat());
        let noise = [
            Noise::Loss,
            Noise::Duplicates,
            Noise::Stragglers,
            Noise::PowerCuts,
            Noise::Ambushes,
            Noise::CrashesAt(point),
        ];
        self.noise = subset(rng, &noise, chance);
        self.noise.extend(subset(rng, &[Noise::Plots], chance / 4.0));
        if rng.random_bool(chance / 4.0) {
            // It interrupts a task.
            let delay = Duration::from_micros(
                rng.random_range(0..3_000 + 10 * self.servers.options().latency_us.1),
            );
            let at = (self.tasks[rng.random_range(0..self.tasks.len())].at + delay).min(self.span);
            self.tasks.push(Task { actor: Actor::Chance, at, work: Work::Blackout, death: None });
        }
        let mut faults = vec![
            Crash, Crash, Cut, Pause, SlowDisk, ClockStep, ClockLoss, Closing, Lease, Transfer,
        ];
        // Any two of these, or other members in a chain, could cost a group its quorum.
        match rng.random_range(0..3) {
            0 if self.lasting != Lasting::Chain => faults.push(Members),
            1 => faults.push(LostDisk),
            _ => self.noise.extend(subset(rng, &[Noise::Rot], chance)),
        }
        for fault in faults {
            let actor = if matches!(fault, Transfer | Members | LostDisk) {
                Actor::Operator
            } else {
                Actor::Chance
            };
            self.scatter(rng, chance, 3, |rng| (actor, Work::Fault(fault, rng.random())));
        }
        let mortality = if rng.random_bool(chance) { 0.1 } else { 0.0 };
        for task in &mut self.tasks {
            let (factor, messages) = match task.actor {
                Actor::Writer(_) => (1.0, 20),
                Actor::Designer(_) => (3.0, 100),
                _ => continue,
            };
            let death = (
                rng.random_range(1..messages),
                pick(rng, &[Death::OfTheProcess, Death::OfTheTask]),
            );
            task.death = rng.random_bool(factor * mortality).then_some(death);
        }
    }

    /// With the given probability, adds up to `count` tasks at random times.
    pub(super) fn scatter(
        &mut self,
        rng: &mut SeededRng,
        probability: f64,
        count: u32,
        draw: impl Fn(&mut SeededRng) -> (Actor, Work),
    ) {
        if rng.random_bool(probability) {
            for _ in 0..rng.random_range(1..=count) {
                let (actor, work) = draw(rng);
                let at = rng.random_range(Duration::ZERO..self.span);
                self.tasks.push(Task { actor, at, work, death: None });
            }
        }
    }
}

/// The tables whose writes meet a part.
fn tables_of(part: Part) -> &'static [Table] {
    match part {
        Part::Unique | Part::Generated | Part::Synonym | Part::View => &[Table::Owners],
        Part::Index | Part::Check => &[Table::Items],
        Part::Search | Part::NotNull => &[Table::Orders],
        Part::Cascade => &[Table::Owners, Table::Orders],
        Part::Reference => &[Table::Orders, Table::Items],
    }
}

pub fn servers(rng: &mut SeededRng, round_trip: Duration) -> Servers {
    let one_way_us = round_trip.as_micros() as u64 / 2;
    Servers {
        one_way_us,
        epsilon_us: pick(rng, &[50, 1_000, 7_000]),
        outage_us: pick(rng, &[300_000, 1_500_000]) + 8 * one_way_us,
        early_release: rng.random_bool(0.8),
        nodes: pick(rng, &[3, 3, 3, 5]),
        has_short_log: pick(rng, &[true, false]),
    }
}

pub fn subset<T: Copy>(rng: &mut SeededRng, all: &[T], probability: f64) -> Vec<T> {
    all.iter().copied().filter(|_| rng.random_bool(probability)).collect()
}

/// A subset that is not empty.
fn some<T: Copy>(rng: &mut SeededRng, all: &[T], probability: f64) -> Vec<T> {
    let subset = subset(rng, all, probability);
    if subset.is_empty() { vec![pick(rng, all)] } else { subset }
}
