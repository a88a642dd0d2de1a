//! Tries every schedule of three wild servers, and checks T7. Their time may jump, and their list change.
//!
//! The same world runs the scripts in `tests/scripts/time/`, and a failure is printed as one.

#[path = "../../../tests/tests/support/search.rs"]
mod search;

use super::{DRIFT_PPM, Keepers, MS, SILENCE_NS, ServerTime, Stored, Trial};
use crate::plant::Fault;
use crate::plants;
use search::{Broken, Failure, Searched, World};
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::{self, Write as _};
use std::hash::{Hash, Hasher};

/// Two steps outlast a silence, even on a slow oscillator.
const STEP_NS: u64 = SILENCE_NS / 2 + MS;
const WALL_NS: u64 = 10_000_000 * MS;
/// The rounds of probes in a step. A cold start needs all of them.
const ROUNDS: usize = 4;
/// The errors of the oscillators, in units of [`DRIFT_PPM`].
const RATES: [i64; 3] = [1, -1, 0];

#[derive(Clone, Debug, PartialEq, goldenscript::Command)]
enum Command {
    /// 2.05 s pass, and the keepers probe each other. `cut` reaches nobody.
    Step {
        #[arg(key)]
        cut: Option<u32>,
    },
    /// The last two bits of `run` choose how the keeper steers and resumes.
    Restart {
        node: u32,
        #[arg(key)]
        run: u32,
    },
    /// All wall clocks step by so many seconds.
    Wall(i64),
    /// The list has these keepers, as digits, instead of all three. Only before the first step.
    Found(u32),
    /// A leader commits the next list towards these voters, or learns one whose commit wait has ended.
    Lead {
        node: u32,
        #[arg(key)]
        voters: u32,
    },
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Step { cut: None } => f.write_str("step"),
            Command::Step { cut: Some(node) } => write!(f, "step cut={node}"),
            Command::Restart { node, run } => write!(f, "restart {node} run={run}"),
            Command::Wall(seconds) => write!(f, "wall '{seconds}'"),
            Command::Found(keepers) => write!(f, "found {keepers}"),
            Command::Lead { node, voters } => write!(f, "lead {node} voters={voters}"),
        }
    }
}

/// How often each command may still happen.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct Bounds {
    steps: u8,
    restarts: u8,
    walls: u8,
    /// The first keepers and the voters, as digits, if the list changes.
    change: Option<(u32, u32)>,
}

fn digits(nodes: u32) -> BTreeSet<u32> {
    nodes.to_string().chars().filter_map(|digit| digit.to_digit(10)).collect()
}

#[derive(Clone)]
struct Cluster {
    keepers: Vec<ServerTime>,
    disks: Vec<Stored>,
    now_ns: u64,
    wall_ns: u64,
    left: Bounds,
    /// The root group's row, with its commit timestamp.
    row: (Keepers, crate::Timestamp),
    /// The highest `earliest` of all readings so far, and how a later one has broken T7.
    passed_us: u64,
    wrong: Option<Broken>,
}

impl Hash for Cluster {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.left, self.wall_ns, self.passed_us, &self.wrong).hash(hasher);
        format!("{:?}", (&self.keepers, &self.row)).hash(hasher);
    }
}

fn server(node: u32, run: u32, disk: Stored, trial: Trial, local_ns: u64) -> ServerTime {
    let mut time = ServerTime::new(node, run, disk, trial, local_ns);
    time.set_servers((1..=3).map(|node| (node, String::new())).collect());
    time
}

impl Cluster {
    /// Three servers that have just started.
    fn new(fault: Option<Fault>, left: Bounds) -> Cluster {
        let first = digits(left.change.map_or(123, |(first, _)| first));
        let members = first.iter().map(|node| (*node, String::new())).collect();
        let keepers = Keepers { number: 1, members, ..Keepers::default() };
        let row = (keepers.clone(), crate::Timestamp::MIN);
        let disk = Stored { keepers, ..Stored::default() };
        let trial = Trial { fault, is_wild: true, is_hasty: true };
        let start = |node| server(node, node + 1, disk.clone(), trial, 0);
        let (keepers, disks) = ((1..=3).map(start).collect(), vec![disk; 3]);
        let mut cluster = Cluster {
            keepers,
            disks,
            now_ns: 0,
            wall_ns: WALL_NS,
            left,
            row,
            passed_us: 0,
            wrong: None,
        };
        cluster.probe(None);
        cluster
    }

    fn local_ns(&self, index: usize) -> u64 {
        self.now_ns.saturating_add_signed(RATES[index] * (self.now_ns / MS * DRIFT_PPM) as i64)
    }

    fn perform(&mut self, command: &Command) {
        match *command {
            Command::Step { cut } => {
                (self.now_ns, self.wall_ns) = (self.now_ns + STEP_NS, self.wall_ns + STEP_NS);
                self.probe(cut);
            }
            Command::Restart { node, run } => {
                let index = node as usize - 1;
                let (disk, trial) = (self.disks[index].clone(), self.keepers[index].trial);
                self.keepers[index] = server(node, run, disk, trial, self.local_ns(index));
            }
            Command::Wall(seconds) => {
                self.wall_ns = self.wall_ns.saturating_add_signed(seconds * 1_000 * MS as i64);
            }
            Command::Found(first) => {
                let left = Bounds { change: Some((first, 0)), ..self.left };
                *self = Cluster::new(self.keepers[0].trial.fault, left);
            }
            Command::Lead { node, voters } => self.lead(node as usize - 1, voters),
        }
    }

    fn lead(&mut self, index: usize, voters: u32) {
        let (now, reading) = (self.local_ns(index), self.readings()[index]);
        let (leader, (row, at)) = (&mut self.keepers[index], &self.row);
        leader.committed(row, *at, now);
        let next = leader.next_list(&digits(voters), now);
        if let (Some(next), Some(reading)) = (next.filter(|next| next.number > row.number), reading)
        {
            self.row = (next, reading.latest());
        }
    }

    /// Probes and syncs take no time. All keepers are read before each round, and after the last.
    fn probe(&mut self, cut: Option<u32>) {
        let local_ns = [0, 1, 2].map(|index| self.local_ns(index));
        for (keeper, now) in self.keepers.iter_mut().zip(local_ns) {
            keeper.tick(self.wall_ns, now);
        }
        for _ in 0..ROUNDS {
            self.read();
            for (from, node) in (0..3).zip(1..) {
                let report = self.keepers[from].report(local_ns[from]);
                for (keeper, now) in self.keepers.iter_mut().zip(local_ns) {
                    if keeper.node == node
                        || cut.is_none_or(|cut| cut != node && cut != keeper.node)
                    {
                        keeper.answered(node, now, report.clone(), now);
                    }
                }
            }
            for ((keeper, disk), now) in self.keepers.iter_mut().zip(&mut self.disks).zip(local_ns)
            {
                if let Some(stored) = keeper.begin_write() {
                    disk.clone_from(&stored);
                    keeper.written(stored, now);
                }
            }
        }
        self.read();
    }

    fn readings(&self) -> [Option<crate::Interval>; 3] {
        [0, 1, 2].map(|index| {
            let now = self.local_ns(index);
            self.keepers[index].bounds(now).read(now).ok().map(|reading| reading.interval)
        })
    }

    /// The readings may have any order.
    fn read(&mut self) {
        let readings = self.readings();
        let earliest = readings.iter().flatten().map(|now| now.earliest().micros());
        self.passed_us = earliest.fold(self.passed_us, u64::max);
        for (node, now) in (1..).zip(readings) {
            let late_us = now.map_or(0, |now| self.passed_us.saturating_sub(now.latest().micros()));
            if late_us > 0 {
                self.wrong =
                    Some(("T7", format!("n{node} reads {late_us} µs before an earlier reading")));
            }
        }
    }
}

impl goldenscript::Runner for Cluster {
    type Command = Command;

    /// After a step, prints each keeper's interval in seconds since the start.
    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        self.perform(command);
        self.check().map_err(|(_, case)| case)?;
        let mut output = String::new();
        let seconds = |at: crate::Timestamp| at.micros() as f64 / 1e6 - WALL_NS as f64 / 1e9;
        for (node, now) in (1..).zip(self.readings()) {
            match now {
                _ if !matches!(command, Command::Step { .. }) => {}
                Some(now) => {
                    let [earliest, latest] = [now.earliest(), now.latest()].map(seconds);
                    write!(output, "n{node} {earliest:.3} to {latest:.3}; ")?;
                }
                None => write!(output, "n{node} has no bound; ")?,
            }
        }
        Ok(output.trim_end_matches("; ").into())
    }
}

impl World for Cluster {
    type Step = Command;

    fn opening(&self) -> String {
        self.left.change.map_or(String::new(), |(first, _)| format!("found {first}\n"))
    }

    fn steps(&self) -> Vec<Command> {
        let Bounds { steps, restarts, walls, change } = self.left;
        if steps == 0 {
            return Vec::new();
        }
        let mut all = Vec::from([None, Some(1), Some(2), Some(3)].map(|cut| Command::Step { cut }));
        // The new run steers the other way.
        let restart =
            |keeper: &ServerTime| Command::Restart { node: keeper.node, run: keeper.run + 5 };
        all.extend(self.keepers.iter().filter(|_| restarts > 0).map(restart));
        all.extend([-3_600, 3_600].into_iter().filter(|_| walls > 0).map(Command::Wall));
        for (node, (_, voters)) in (1..=3).zip(change.into_iter().cycle()) {
            let (mut next, index) = (self.clone(), node as usize - 1);
            next.lead(index, voters);
            let has_effect =
                next.row != self.row || next.keepers[index].wanted != self.keepers[index].wanted;
            all.extend(has_effect.then_some(Command::Lead { node, voters }));
        }
        all
    }

    fn take(&mut self, command: &Command) {
        match command {
            Command::Step { .. } => self.left.steps -= 1,
            Command::Restart { .. } => self.left.restarts -= 1,
            Command::Wall(_) => self.left.walls -= 1,
            Command::Found(_) | Command::Lead { .. } => {}
        }
        self.perform(command);
    }

    fn check(&self) -> Result<(), Broken> {
        self.wrong.clone().map_or(Ok(()), Err)
    }

    fn phases(&self) -> Vec<String> {
        let phase = |(index, keeper): (usize, &ServerTime)| match keeper.course {
            Some(_) if !keeper.keepers().sides.is_empty() => "joint",
            Some(_) if !keeper.keepers().sides_before.is_empty() => "changed",
            None if keeper.distance.jumps_since_ns.is_some() => "jumping",
            Some(_) if keeper.silent_until_ns == 0 => "running",
            Some(_) => "resumed",
            None if self.local_ns(index) < keeper.silent_until_ns => "silent",
            None => "rested",
        };
        self.keepers.iter().enumerate().map(phase).map(String::from).collect()
    }
}

fn search(fault: Option<Fault>, bounds: Bounds) -> Result<Searched, Failure> {
    search::search(vec![Cluster::new(fault, bounds)], || {})
}

fn verify(bounds: Bounds, phases: &[&str]) {
    let searched = search(None, bounds).unwrap();
    println!("cluster time, {bounds:?}: {} states", searched.states);
    let missing = phases.iter().find(|phase| !searched.phases.iter().any(|found| found == *phase));
    assert_eq!(missing, None);
}

const SMALL: Bounds = Bounds { steps: 3, restarts: 2, walls: 1, change: None };
const JOINT: Bounds = Bounds { steps: 5, restarts: 0, walls: 0, change: Some((1, 23)) };
const PHASES: [&str; 5] = ["jumping", "rested", "resumed", "running", "silent"];

#[test]
fn every_schedule_keeps_the_order_of_readings() {
    verify(SMALL, &PHASES);
    verify(JOINT, &["joint"]);
}

#[test]
fn every_schedule_keeps_the_order_of_readings_within_wide_bounds() {
    verify(Bounds { steps: 5, ..SMALL }, &PHASES);
    verify(Bounds { restarts: 1, walls: 1, ..JOINT }, &["joint", "jumping"]);
    for change in [(1, 23), (123, 1)].map(Some) {
        verify(Bounds { steps: 7, change, ..JOINT }, &["joint", "changed"]);
    }
}

#[test]
fn the_planted_faults_are_caught_and_their_scripts_run() {
    let faults = [
        (plants::ONE_KEEPER_SUFFICES, SMALL),
        (plants::CEILING_FORGOTTEN, SMALL),
        (plants::LOUD_JUMP, SMALL),
        (plants::ONE_SIDE_SUFFICES, JOINT),
    ];
    for (fault, bounds) in faults {
        let Failure { rule: broken, reason, script } = search(Some(fault), bounds).unwrap_err();
        println!("# {fault:?}: {reason}\n{script}");
        let run = |fault| {
            goldenscript::generate(&mut Cluster::new(fault, SMALL), &format!("{script}---\n"))
        };
        assert!(broken == "T7" && run(Some(fault)).is_err(), "{fault:?}: {reason}");
        run(None).unwrap();
    }
}

#[test]
fn a_majority_restarts_with_wall_clocks_that_went_back() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/scripts/time/ceiling.script");
    goldenscript::run(&mut Cluster::new(None, Bounds::default()), path).unwrap();
}
