//! Everything that a run does, as data. A plan with some of it left out is still a plan.

use super::chores::Chore;
use super::drills::{Drill, Exercise};
use super::judge::model::{Part, Parts, Statement};
use super::judge::records::Mode;
use super::stored;
use crate::GROUPS;
use serde::{Deserialize, Serialize};
use sim::crash_points::Point;
use sim::options::{Lasting, Options};
use sim::tally::Fault;
use sim::{Case, Death, edited, shorter};
use sql::catalog::Dialect;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use txn::sizes::Sizes;

/// Clients give up before this time has passed, and do not learn the outcomes of their commits.
pub const BLACKOUT: Duration = Duration::from_secs(75);

/// The servers, the schema and the tasks of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    pub(super) seed: u64,
    /// `everything` has none.
    pub(super) drill: Option<Drill>,
    pub(super) servers: Servers,
    #[serde(default, with = "stored::SizesByName")]
    pub(super) sizes: Sizes,
    #[serde(default)]
    pub(super) has_cluster_time: bool,
    pub(super) has_near_clients: bool,
    pub(super) dialect: Dialect,
    /// The parts that the schema has at first.
    pub(super) parts: Parts,
    /// The `value_capture_type` of the change stream, if there is one.
    pub(super) stream: Option<String>,
    pub(super) noise: Vec<Noise>,
    pub(super) tasks: Vec<Task>,
    /// The time in which the tasks begin.
    pub(super) span: Duration,
    /// The fault that follows when the cluster is quiet again.
    #[serde(with = "stored::LastingName")]
    pub(super) lasting: Lasting,
}

/// The servers and their distances.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Servers {
    pub nodes: u32,
    pub epsilon_us: u64,
    pub one_way_us: u64,
    pub outage_us: u64,
    pub early_release: bool,
    /// With a short log, a replica that was away needs a snapshot.
    pub has_short_log: bool,
}

impl Servers {
    /// The options of the world, without faults.
    pub fn options(self) -> Options {
        let Servers { nodes, epsilon_us, one_way_us, outage_us, early_release, has_short_log } =
            self;
        let latency_us = ((one_way_us * 9 / 10).max(10), one_way_us.max(100));
        let mut options = Options {
            epsilon_us,
            latency_us,
            client_latency_us: latency_us,
            straggler: 0.0,
            outage_us,
            early_release,
            ..Options::program(nodes, GROUPS)
        };
        if has_short_log {
            options.limits.log_slots = 4;
        }
        options
    }
}

/// A fault that strikes by chance until the faults end.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Noise {
    Loss,
    Duplicates,
    Stragglers,
    PowerCuts,
    Rot,
    Ambushes,
    /// Ambushes that always cut the leader off.
    Plots,
    CrashesAt(#[serde(with = "stored::point")] Point),
}

/// The client or the force behind a task. Each actor does its tasks in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Actor {
    Writer(u8),
    /// Shares the process of the writer with its number.
    Reader(u8),
    /// Changes the schema. Each part belongs to one of them.
    Designer(u8),
    /// Does chores, or the requests of the drill `migrations`.
    Clerk(u8),
    /// Changes only its own rows.
    Neighbour(u8),
    Archivist,
    Follower,
    Mover,
    Planner,
    Operator,
    Chance,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Task {
    pub actor: Actor,
    /// The earliest start.
    pub at: Duration,
    pub work: Work,
    /// The number of messages after which the actor dies.
    #[serde(with = "stored::death")]
    pub death: Option<(u32, Death)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Work {
    Script(Script),
    Exercise(Exercise),
    Request(crate::drills::Request),
    Chore(Chore),
    /// Drops a part if the schema has it, and adds it otherwise.
    Toggle(Part, Front),
    /// Moves the keys between some of the places at which tables can be split.
    Move {
        first: usize,
        count: usize,
        group: u32,
    },
    /// Takes a backup, based on the last one if there is one, and restores it.
    Backup {
        failing_write: u32,
    },
    Dump,
    /// Resumes the change stream, and reads it up to a later time.
    Follow(Duration),
    /// Applies the next batches of a drill's change stream to a copy of its tables.
    Replicate {
        batches: usize,
    },
    /// Gives the change stream its lanes, as a server's worker does.
    AddLanes,
    /// A pass over the leaves of a vector index, or its rebuild.
    Balance {
        rebuilds: bool,
    },
    Fault(#[serde(with = "stored::fault")] Fault, u64),
    /// All servers are down for [`BLACKOUT`].
    Blackout,
}

/// A transaction or a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Script {
    pub front: Front,
    pub dialect: Dialect,
    pub mode: Mode,
    pub statements: Vec<Statement>,
    /// The pause after each statement.
    pub pause: Duration,
    /// How old a past snapshot is.
    pub age: Duration,
}

/// The way into the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Front {
    /// SQL statements, as from the shell.
    Session,
    /// The closures of a Rust program.
    Library,
    Api(ApiStyle),
    /// A connection of the PostgreSQL port.
    Port(Manners),
}

/// How a client of PostgreSQL makes its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manners {
    pub is_extended: bool,
    /// Plain inserts use `COPY`.
    pub copies: bool,
}

/// How a client of the Cloud Spanner API makes its calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApiStyle {
    /// The first statement begins the transaction.
    pub begins_inline: bool,
    pub streams: bool,
    pub batches: bool,
    pub marks_last: bool,
    /// Changes and commits are sent twice, as if an answer was lost.
    pub repeats: bool,
    /// Snapshots avoid the leaders.
    pub directs: bool,
    pub has_low_priority: bool,
}

impl Script {
    /// The statement that opens its transaction, if it needs one.
    pub fn begin(&self) -> Option<&'static str> {
        match self.mode {
            Mode::Serializable => Some("BEGIN"),
            Mode::RepeatableRead => Some("BEGIN ISOLATION LEVEL REPEATABLE READ"),
            _ => (self.statements.len() > 1).then_some("BEGIN READ ONLY"),
        }
    }
}

impl Plan {
    /// Whether there are neither faults nor conflicts, so that nothing may abort (P15).
    pub(super) fn is_calm(&self) -> bool {
        let is_harmless = |task: &Task| {
            matches!(task.actor, Actor::Writer(0) | Actor::Reader(_)) && task.death.is_none()
        };
        self.noise.is_empty() && self.tasks.iter().all(is_harmless)
    }

    pub(super) fn has_faults(&self) -> bool {
        let is_fault = |task: &Task| {
            task.death.is_some() || matches!(task.work, Work::Fault(..) | Work::Blackout)
        };
        !self.noise.is_empty() || self.tasks.iter().any(is_fault)
    }

    pub(super) fn has_chores(&self) -> bool {
        self.tasks.iter().any(|task| matches!(task.work, Work::Chore(_) | Work::Request(_)))
            && self.drill.is_none()
    }

    /// The same plan, with the timing of the next seed.
    #[must_use]
    pub fn with_next_seed(&self) -> Plan {
        Plan { seed: self.seed + 1, ..self.clone() }
    }

    /// Describes the plan in one line.
    pub fn summary(&self) -> String {
        let Options { nodes, groups, epsilon_us, latency_us, .. } = self.servers.options();
        let clients = if self.has_near_clients { "near one server" } else { "far from all" };
        let stream = self.stream.as_deref().unwrap_or("none");
        let schema = match self.drill {
            Some(drill) => format!("tables of `{}`", drill.name()),
            None => format!("dialect {:?}, parts {:?}, stream {stream}", self.dialect, self.parts),
        };
        let clock = if self.has_cluster_time {
            "cluster time".into()
        } else {
            format!("ε {epsilon_us} µs")
        };
        let sizes = if self.sizes == Sizes::REAL {
            "real sizes".into()
        } else {
            format!("{:?}", self.sizes)
        };
        format!(
            "{nodes} nodes, {groups} groups, {clock}, round trip {} ms, clients {clients}, {sizes}, \
             {schema}, noise {:?}, lasting: {:?}, {} tasks",
            latency_us.1 / 500,
            self.noise,
            self.lasting,
            self.tasks.len()
        )
    }
}

impl Case for Plan {
    fn simpler(&self) -> Vec<Plan> {
        let with_tasks = |tasks| Plan { tasks, ..self.clone() };
        let mut plans =
            Vec::from_iter(shorter(&self.noise).map(|noise| Plan { noise, ..self.clone() }));
        for actor in BTreeSet::from_iter(self.tasks.iter().map(|task| task.actor)).iter().rev() {
            plans.push(with_tasks(
                self.tasks.iter().filter(|task| task.actor != *actor).cloned().collect(),
            ));
        }
        plans.extend(edited(
            self,
            &[
                |plan| plan.stream = None,
                |plan| plan.sizes = Sizes::REAL,
                |plan| plan.has_cluster_time = false,
                |plan| plan.lasting = Lasting::Nothing,
                |plan| plan.tasks.iter_mut().for_each(|task| task.death = None),
            ],
        ));
        plans.extend(shorter(&self.tasks).map(with_tasks));
        let parts = Vec::from_iter(self.parts.clone());
        plans.extend(
            shorter(&parts).map(|parts| Plan { parts: Parts::from_iter(parts), ..self.clone() }),
        );
        for (index, task) in self.tasks.iter().enumerate() {
            for work in task.work.simpler() {
                let mut plan = self.clone();
                plan.tasks[index].work = work;
                plans.push(plan);
            }
        }
        plans
    }
}

impl Work {
    /// The same work without some of its statements.
    fn simpler(&self) -> Vec<Work> {
        match self {
            Work::Script(script) => shorter(&script.statements)
                .filter(|rest| is_whole(rest))
                .map(|statements| Work::Script(Script { statements, ..script.clone() }))
                .collect(),
            Work::Exercise(exercise) => exercise.simpler().map(Work::Exercise).collect(),
            _ => Vec::new(),
        }
    }
}

/// Whether statements can be a script.
fn is_whole(statements: &[Statement]) -> bool {
    let has = |statement| statements.contains(&statement);
    !statements.is_empty() && (has(Statement::Savepoint) || !has(Statement::RollBackToSavepoint))
}

impl Noise {
    pub fn add_to(self, options: &mut Options) {
        match self {
            Noise::Loss => options.loss = 0.01,
            Noise::Duplicates => (options.duplication, options.echo_us) = (0.05, 200_000),
            Noise::Stragglers => options.straggler = 0.01,
            Noise::PowerCuts => options.power_cuts = true,
            Noise::Rot => options.rot = 0.4,
            Noise::Ambushes => options.ambush = 0.2,
            Noise::Plots => options.plot = true,
            Noise::CrashesAt(point) => options.crash_point = Some(point),
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary())?;
        self.tasks.iter().try_for_each(|task| write!(f, "\n{task}"))
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {:.3} s, {:?}", self.at.as_secs_f64(), self.actor)?;
        if let Some((messages, death)) = self.death {
            write!(f, ", with death {death:?} after {messages} messages")?;
        }
        match &self.work {
            Work::Script(Script { front, dialect, mode, statements, .. }) => {
                write!(f, ": {mode:?} through {front}")?;
                statements
                    .iter()
                    .try_for_each(|statement| write!(f, "\n    {}", statement.sql(*dialect)))
            }
            Work::Exercise(exercise) => write!(f, ": {exercise}"),
            Work::Toggle(part, front) => write!(f, ": adds or drops {part:?} through {front}"),
            Work::Fault(fault, _) => write!(f, ": {fault:?}"),
            other => write!(f, ": {other:?}"),
        }
    }
}

impl fmt::Display for Front {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let style = match self {
            Front::Session => return f.write_str("a session"),
            Front::Library => return f.write_str("the library"),
            Front::Port(manners) => return write!(f, "the port, with {manners:?}"),
            Front::Api(style) => style,
        };
        let style = [
            (true, "the API"),
            (style.begins_inline, ", inline begin"),
            (style.streams, ", streams"),
            (style.batches, ", batches"),
            (style.marks_last, ", last_statement"),
            (style.repeats, ", repeated calls"),
            (style.directs, ", directed reads"),
            (style.has_low_priority, ", low priority"),
        ];
        style.iter().filter(|(has, _)| *has).try_for_each(|(_, text)| f.write_str(text))
    }
}
