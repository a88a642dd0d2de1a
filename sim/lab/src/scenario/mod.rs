//! The settings of a run. Times are in nanoseconds since the workload started.
//!
//! `document` turns a file and the flags into a tree whose values know their line, and `values`
//! reads numbers with units from it. The other modules each read one section.

mod changes;
mod clocks;
mod cluster;
mod document;
mod edit;
mod events;
mod masters;
mod network;
mod quantities;
mod replay;
mod steps;
#[cfg(test)]
mod tests;
mod values;
mod variables;
mod workload;

pub use clocks::ClockSettings;
pub use cluster::{Group, Machine, Role};
pub use document::{Invalid, Origin, with_event};
pub use edit::{value_of, with_choice};
pub use events::{Event, Happening};
pub use network::{Network, Route, THREE_CONTINENTS};
pub use quantities::Quantity;
pub use steps::{Action, Past, Step};
pub use values::{MS, SECOND, quantity};
pub use workload::{
    Constant, Draw, Invariant, Isolation, Mix, Named, Script, Transaction, Workload,
};

use crate::Choice;
use document::Section;
use document::{Node, Result};
use std::collections::BTreeSet;

/// The scenario that `meridian lab new` writes.
pub const TEMPLATE: &str = include_str!("template.toml");

/// The size of the largest scenario file.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// Returns the text of a file that a scenario names, or why it cannot.
pub type Files = dyn Fn(&str) -> std::result::Result<String, String> + Send + Sync;

/// The [`Files`] of a scenario that is not in a folder.
pub fn no_files(_: &str) -> std::result::Result<String, String> {
    Err("this page reads no further files; paste the lines into `replay = { data = '''…''' }`"
        .into())
}

const DURATION_MAX: i64 = 7 * 24 * HOUR;
/// Beyond an hour, the seconds of a workload times the square of its servers: two days of three.
const IDLE_MAX: i64 = 48 * 3_600 * 9;
const HOUR: i64 = 3_600 * SECOND;
/// The most answers of time masters in a run that is longer than an hour, or has no workload.
const ANSWERS_MAX: i64 = 30_000_000;
const KEYS: &[&str] = &[
    "title",
    "duration",
    "ordering",
    "commit_wait",
    "compare_clocks",
    "time",
    "network",
    "cluster",
    "clocks",
    "workload",
    "events",
    "invariants",
    "values",
];

/// How transactions get their timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ordering {
    TrueTime,
    Hybrid,
    Oracle,
    Plain,
}

impl Ordering {
    /// Each ordering with its name in a file.
    pub const ALL: [(&str, Ordering); 4] = [
        ("truetime", Ordering::TrueTime),
        ("hybrid", Ordering::Hybrid),
        ("oracle", Ordering::Oracle),
        ("plain", Ordering::Plain),
    ];

    /// The name in a report.
    pub fn title(self) -> &'static str {
        match self {
            Ordering::TrueTime => "TrueTime",
            Ordering::Hybrid => "hybrid clocks",
            Ordering::Oracle => "timestamp oracle",
            Ordering::Plain => "plain clocks",
        }
    }
}

/// A checked scenario.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub title: String,
    pub duration_ns: i64,
    pub ordering: Ordering,
    /// Only TrueTime has one.
    pub has_commit_wait: bool,
    /// Whether servers probe each other, and evict a clock that contradicts the others (Y13).
    pub compares_clocks: bool,
    /// Whether the bounds come from keepers (T7).
    pub has_cluster_time: bool,
    /// Whether the ordering leaves out the step that its promise rests on. No file can ask for it.
    pub has_planted_fault: bool,
    pub network: Network,
    /// The servers, then the clients, then the time masters.
    pub machines: Vec<Machine>,
    pub groups: Vec<Group>,
    pub oracle_region: usize,
    pub lease_ns: i64,
    pub sync_ns: i64,
    pub workload: Workload,
    pub events: Vec<Event>,
    pub invariants: Vec<Invariant>,
    /// Warnings for the report.
    pub remarks: Vec<String>,
}

impl Scenario {
    /// Reads the text of a file. `choices` replace its values.
    pub fn read(text: &str, choices: &[Choice]) -> Result<Scenario> {
        Scenario::read_with(text, choices, &no_files, 0)
    }

    /// Like [`read`](Self::read), for a scenario that may name other files, or draw values.
    pub fn read_with(text: &str, choices: &[Choice], files: &Files, seed: u64) -> Result<Scenario> {
        let mut document = Node::parse(text)?;
        variables::check(&document, &short_keys())?;
        for (key, value) in choices {
            for path in paths_of(key, &document)? {
                document.set(&path, key, value)?;
            }
        }
        variables::substitute(&mut document)?;
        let top = document.section(KEYS)?;
        let scenario = Scenario::of(top, (files, seed))?;
        scenario.check_size(top).map(|()| scenario)
    }

    fn of(top: Section<'_>, sources: (&Files, u64)) -> Result<Scenario> {
        let duration_ns = top.or("duration", 10 * SECOND, |it| it.duration(MS..=DURATION_MAX))?;
        let ordering = top.or("ordering", Ordering::TrueTime, |it| it.one_of(&Ordering::ALL))?;
        let mut network = network::read(top.section("network", network::KEYS)?)?;
        let cluster = top.section("cluster", cluster::KEYS)?;
        let work = top.section("workload", workload::KEYS)?;
        let mut machines = cluster::machines(cluster, work, &network)?;
        let mut remarks =
            clocks::read(top, &network, ordering, duration_ns, sources, &mut machines)?;
        let [has_commit_wait, compares_clocks, has_cluster_time] =
            switches(top, ordering, &mut remarks)?;
        if has_cluster_time {
            remarks.extend(clocks::for_cluster_time(top, &mut machines)?);
        }
        remarks.extend(clocks::remarks(top, &machines, compares_clocks)?);
        let workload = workload::read(work, &machines, duration_ns)?;
        if matches!(workload.mix, Mix::Idle) {
            remarks.extend(without_servers(top, ordering == Ordering::TrueTime, has_cluster_time)?);
        }
        if matches!(ordering, Ordering::Hybrid | Ordering::Oracle)
            && (workload.setup.is_some() || workload.has_snapshot_isolation())
        {
            return Err(top.blame("ordering").invalid(
                "this ordering runs named workloads only, and steps; snapshot isolation or SQL needs truetime or plain",
            ));
        }
        let groups = cluster::groups(cluster, &network, &machines)?;
        let setting = events::Setting {
            network: &network,
            machines: &machines,
            workload: &workload,
            groups: groups.len(),
            duration_ns,
        };
        let events = setting.read(top)?;
        events.iter().for_each(|event| event.move_clocks(&mut machines));
        network.changes = events::distribute_changes(&events, &mut machines);
        remarks.extend(network.changes.iter().filter_map(|change| {
            Some(format!(
                "“{}” has no effect, because {}.",
                change.label,
                network.idle_because(change)?
            ))
        }));
        let sync_ns = cluster.or("sync", MS / 10, |it| Ok(Quantity::Sync.read(it)? as i64))?;
        Ok(Scenario {
            title: top.or("title", "A scenario", Node::name)?.into(),
            duration_ns,
            ordering,
            has_planted_fault: false,
            has_commit_wait,
            compares_clocks,
            has_cluster_time,
            groups,
            oracle_region: cluster.or("oracle", 0, |it| network.region(it))?,
            lease_ns: cluster::lease(cluster, &network, &machines, sync_ns)?,
            sync_ns,
            events,
            invariants: workload::invariants(top, &workload)?,
            remarks,
            workload,
            machines,
            network,
        })
    }

    /// Refuses a run that would take too long.
    fn check_size(&self, top: Section<'_>) -> Result<()> {
        workload::check_rounds(top, top.section("workload", workload::KEYS)?, self.rounds())?;
        let polls = self.machines.iter().filter_map(|it| it.clock.shortest_poll_ns());
        let answers = polls.map(|ns| self.duration_ns / ns).sum::<i64>()
            * self.all(Role::Master).count() as i64;
        if answers > ANSWERS_MAX
            && (self.duration_ns > HOUR || matches!(self.workload.mix, Mix::Idle))
        {
            return Err(top.blame("duration").invalid(format!(
                "the masters would answer {answers} polls; the limit is {ANSWERS_MAX}\n\
                 Hint: shorten `duration`, or lengthen `poll`"
            )));
        }
        let servers = self.all(Role::Server).count() as i64;
        let idle = self.duration_ns / SECOND * servers * servers;
        if self.duration_ns > HOUR
            && idle > IDLE_MAX
            && !matches!(self.workload.mix, Mix::Idle | Mix::Steps(_))
        {
            return Err(top.blame("duration").invalid(
                "these servers would need too many events for this `duration`\n\
                 Hint: shorten it, take fewer servers, or choose the workload none",
            ));
        }
        Ok(())
    }

    /// The value of `sync` or `pause` at a time.
    pub fn value_at(&self, quantity: Quantity, base: i64, at_ns: i64) -> i64 {
        let changes = self.network.changes.iter().filter(|it| it.quantity == quantity);
        changes::value_at(base as f64, at_ns, changes) as i64
    }

    /// The machines with a role, each with its index in `machines`.
    pub fn all(&self, role: Role) -> impl Iterator<Item = (usize, &Machine)> {
        self.machines.iter().enumerate().filter(move |(_, machine)| machine.role == role)
    }

    /// Whether each process takes the latest time of its interval for certain.
    pub fn is_hasty(&self) -> bool {
        self.ordering == Ordering::TrueTime && (self.has_planted_fault || !self.has_commit_wait)
    }

    /// The times at which an event begins or ends, or a clock changes its course.
    pub fn turning_points(&self) -> BTreeSet<i64> {
        let events = self.events.iter().flat_map(|event| [event.during.start, event.during.end]);
        let clocks = self.machines.iter().flat_map(|machine| machine.clock.turning_points());
        let ramps = self.events.iter().filter_map(|event| match &event.what {
            Happening::Change(change) => Some([
                change.during.start + change.ramp_ns,
                change.during.end.saturating_sub(1_000),
            ]),
            _ => None,
        });
        let ramps = ramps.flatten().filter(|at_ns| *at_ns <= self.duration_ns);
        events.chain(ramps).chain(clocks).filter(|at_ns| *at_ns < i64::MAX).collect()
    }

    /// The time of the longest round trip, a sync, and a commit wait.
    pub fn renewal_ns(&self) -> i64 {
        cluster::renewal_ns(&self.network, &self.machines, self.sync_ns)
    }
}

/// Reads `commit_wait`, `compare_clocks` and `time`.
fn switches(top: Section<'_>, ordering: Ordering, remarks: &mut Vec<String>) -> Result<[bool; 3]> {
    let has_commit_wait =
        top.or("commit_wait", true, Node::flag)? && ordering == Ordering::TrueTime;
    let compares = top.or("compare_clocks", false, Node::flag)?;
    if compares && !has_commit_wait {
        remarks.push("`compare_clocks` has no effect: only TrueTime with commit wait has intervals to compare.".into());
    }
    let has_cluster_time =
        top.or("time", false, |it| it.one_of(&[("own", false), ("cluster", true)]))?;
    if has_cluster_time && ordering != Ordering::TrueTime {
        return Err(top.blame("time").invalid("cluster time needs the ordering truetime"));
    }
    Ok([has_commit_wait, compares && has_commit_wait, has_cluster_time])
}

/// Refuses or names the settings that need running servers.
fn without_servers(
    top: Section<'_>,
    has_truetime: bool,
    has_cluster_time: bool,
) -> Result<Vec<String>> {
    for (key, is_refused) in [("ordering", !has_truetime), ("time", has_cluster_time)] {
        if is_refused {
            return Err(top.blame(key).invalid(format!("this `{key}` needs a workload")));
        }
    }
    let cluster = top.section("cluster", cluster::KEYS)?;
    let of_cluster = ["leaders", "replicas", "oracle", "lease", "sync"].map(|key| cluster.get(key));
    let unused = ["commit_wait", "compare_clocks"]
        .map(|key| top.get(key))
        .into_iter()
        .chain(of_cluster)
        .chain([top.section("network", network::KEYS)?.get("loss")]);
    let remark = |Node { key, origin, .. }: &Node| {
        format!("`{key}` ({origin}) has no effect without a workload.")
    };
    Ok(unused.flatten().map(remark).collect())
}

/// The keys that `--set` takes without their section.
fn short_keys() -> Vec<&'static str> {
    [&KEYS[..6], network::KEYS, cluster::KEYS, workload::KEYS, clocks::KEYS, clocks::MASTER_KEYS]
        .concat()
}

/// The keys that `--set key=…` reaches in the end, without their sections.
pub fn keys_behind(text: &str, key: &str) -> Vec<String> {
    let last = key.rsplit('.').next().unwrap_or(key);
    let users =
        Node::parse(text).map(|document| variables::users(&document, last)).unwrap_or_default();
    if users.is_empty() { vec![last.into()] } else { users }
}

/// The paths that a key of `--set` would change.
pub fn places_of(text: &str, key: &str) -> Vec<String> {
    let paths = Node::parse(text).and_then(|document| paths_of(key, &document));
    paths.into_iter().flatten().map(|path| path.join(".")).collect()
}

/// The places in the document that `--set key=…` changes. A key without its section is looked up.
/// A clock's key then means every clock that has it, and all clocks if none has.
fn paths_of(key: &str, document: &Node) -> Result<Vec<Vec<String>>> {
    let path = |parts: &[&str]| parts.iter().map(|part| part.to_string()).collect::<Vec<_>>();
    if key.contains('.') || KEYS.contains(&key) {
        return Ok(vec![key.split('.').map(String::from).collect()]);
    }
    let sections =
        [("network", network::KEYS), ("cluster", cluster::KEYS), ("workload", workload::KEYS)];
    if let Some((section, _)) = sections.iter().find(|(_, keys)| keys.contains(&key)) {
        return Ok(vec![path(&[section, key])]);
    }
    if document.get("values").is_some_and(|values| values.get(key).is_some()) {
        return Ok(vec![path(&["values", key])]);
    }
    let of_masters = clocks::MASTER_KEYS.contains(&key);
    if !clocks::KEYS.contains(&key) && !of_masters {
        return Err(Origin::Flag(key.into()).unknown("key", key, &short_keys()));
    }
    let clocks = document.get("clocks").map_or(Ok(&[][..]), Node::entries)?;
    let with_key = clocks
        .iter()
        .filter(|it| it.get(key).is_some() && clocks::is_of_masters(&it.key) == of_masters);
    let mut paths: Vec<_> = with_key.map(|clock| path(&["clocks", &clock.key, key])).collect();
    // Every clock claims a bound, whether the file says so or not.
    if paths.is_empty() || key == "epsilon" {
        paths.push(path(&["clocks", if of_masters { "masters" } else { "all" }, key]));
    }
    Ok(paths)
}
