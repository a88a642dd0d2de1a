//! The list `events`: what happens to the cluster, and when.

use super::clocks::OFFSET_MAX;
use super::cluster::{COUNT_MAX, select};
use super::document::{Node, Result, Section};
use super::values::duration_text;
use super::{DURATION_MAX, MS, Machine, Network, Role, Script, Workload, workload};
use proto::GroupId;
use std::collections::BTreeSet;
use std::ops::Range;

/// Each kind of event, with its keys other than `at`.
const KINDS: [(&str, &[&str]); 7] = [
    ("partition", &["for", "group"]),
    ("crash", &["for", "group"]),
    ("masters_lost", &["for"]),
    ("schema_change", &["by", "probe"]),
    ("cut", &["for"]),
    ("loss", &["for"]),
    ("clock", &["for", "by"]),
];
const EVENTS_MAX: usize = 100;

#[derive(Clone, Debug)]
pub struct Event {
    pub during: Range<i64>,
    pub what: Happening,
    /// The event also hits the leader of this group. A run replaces it with that server.
    pub leader_of: Option<GroupId>,
}

/// Indexes of machines.
type Targets = BTreeSet<usize>;

/// What an event does.
#[derive(Clone, Debug)]
pub enum Happening {
    /// These machines reach only each other.
    Partition(Targets),
    /// No message passes between the two ends.
    Cut([Targets; 2]),
    /// This share of all messages is lost.
    Loss(f64),
    Crash(Targets),
    /// These clocks jump by so many nanoseconds, and back at the end.
    Clock(Targets, i64),
    MastersLost(Targets),
    /// The client `by` runs `change`. As soon as that has returned, every client runs `probe`.
    SchemaChange {
        by: usize,
        change: Script,
        probe: Script,
    },
}

impl Happening {
    /// A few words for a chart.
    pub fn label(&self, machines: &[Machine]) -> String {
        let names = |targets: &Targets| match targets.len() {
            0 => "no machine".to_owned(),
            1..=3 => Vec::from_iter(targets.iter().map(|at| machines[*at].to_string())).join(", "),
            many => format!("{many} machines"),
        };
        match self {
            Happening::Partition(side) => format!("{} cut off", names(side)),
            Happening::Cut([one, other]) => format!("no link {} – {}", names(one), names(other)),
            Happening::Loss(share) => format!("{} % lost", (share * 1e6).round() / 1e4),
            Happening::Crash(servers) => format!("{} down", names(servers)),
            Happening::Clock(clocks, ns) => {
                format!("{} moved by {}", names(clocks), duration_text(*ns))
            }
            Happening::MastersLost(_) => "masters lost".into(),
            Happening::SchemaChange { .. } => "schema change".into(),
        }
    }

    /// The machines that it concerns, unless it concerns all.
    pub fn targets(&self) -> Vec<usize> {
        match self {
            Happening::Crash(all)
            | Happening::Partition(all)
            | Happening::Clock(all, _)
            | Happening::MastersLost(all) => all.iter().copied().collect(),
            Happening::Cut([one, other]) => one.union(other).copied().collect(),
            Happening::Loss(_) => Vec::new(),
            Happening::SchemaChange { by, .. } => vec![*by],
        }
    }

    pub fn separates(&self, one: usize, other: usize) -> bool {
        match self {
            Happening::Partition(side) => side.contains(&one) != side.contains(&other),
            Happening::Cut([left, right]) => {
                left.contains(&one) && right.contains(&other)
                    || left.contains(&other) && right.contains(&one)
            }
            _ => false,
        }
    }
}

impl Event {
    pub(super) fn move_clocks(&self, machines: &mut [Machine]) {
        let Happening::Clock(clocks, by_ns) = &self.what else { return };
        for index in clocks {
            machines[*index]
                .clock
                .steps
                .extend([(self.during.start, *by_ns), (self.during.end, -by_ns)]);
        }
    }
}

/// The parts of a scenario that events refer to.
pub struct Setting<'s> {
    pub network: &'s Network,
    pub machines: &'s [Machine],
    pub workload: &'s Workload,
    pub groups: usize,
    pub duration_ns: i64,
}

impl Setting<'_> {
    pub fn read(&self, top: Section<'_>) -> Result<Vec<Event>> {
        let list = top.or("events", &[][..], |it| it.items(EVENTS_MAX))?;
        list.iter().map(|node| self.event(node)).collect()
    }

    fn event(&self, node: &Node) -> Result<Event> {
        let names = KINDS.map(|(name, _)| name);
        let event = node.section(&[&names[..], &["at", "for", "by", "probe", "group"]].concat())?;
        let kinds = KINDS.iter().filter_map(|(name, others)| Some((event.get(name)?, *others)));
        let [(kind, others)] = kinds.collect::<Vec<_>>()[..] else {
            return Err(node.invalid(format!("an event needs exactly one of {}", names.join(", "))));
        };
        node.section(&[&["at", &kind.key], others].concat())?;
        let start = event.require("at")?.moment(self.duration_ns)?;
        let end = event.or("for", i64::MAX, |it| Ok(start + it.duration(MS..=DURATION_MAX)?))?;
        let hits_leader = kind.items(usize::MAX)?.iter().any(|item| self.is_leader(item));
        if let Some(group) = event.get("group").filter(|_| !hits_leader) {
            return Err(group.invalid(format!("`group` needs {} = \"leader\"", kind.key)));
        }
        let group = GroupId(event.or("group", 1, |it| it.count(self.groups))? as u32);
        Ok(Event {
            during: start..end,
            what: self.happening(event, kind)?,
            leader_of: hits_leader.then_some(group),
        })
    }

    /// A region with this name comes first.
    fn is_leader(&self, item: &Node) -> bool {
        matches!(&*item.key, "crash" | "partition")
            && item.is("leader")
            && self.network.region(item).is_err()
    }

    fn targets(&self, list: &Node, role: Option<Role>) -> Result<Targets> {
        let items = list.items(COUNT_MAX)?;
        if items.is_empty() {
            return Err(list.invalid(format!("`{}` is empty", list.key)));
        }
        let mut targets = Targets::new();
        for item in items.iter().filter(|item| !self.is_leader(item)) {
            targets.extend(select(item.text()?, item, role, self.network, self.machines)?);
        }
        Ok(targets)
    }

    fn happening(&self, event: Section<'_>, kind: &Node) -> Result<Happening> {
        let targets = |role| self.targets(kind, role);
        match &*kind.key {
            "partition" if targets(None)?.len() == self.machines.len() => {
                Err(kind.invalid("`partition` names all machines; name only those on one side"))
            }
            "partition" => Ok(Happening::Partition(targets(None)?)),
            "cut" => match kind.items(COUNT_MAX)? {
                [one, other] => {
                    Ok(Happening::Cut([self.targets(one, None)?, self.targets(other, None)?]))
                }
                _ => Err(kind.invalid("`cut` needs two ends, such as [\"n1\", \"n2\"]")),
            },
            "loss" => Ok(Happening::Loss(kind.share()?)),
            "crash" => Ok(Happening::Crash(targets(Some(Role::Server))?)),
            "clock" => Ok(Happening::Clock(
                targets(None)?,
                event.require("by")?.duration(-OFFSET_MAX..=OFFSET_MAX)?,
            )),
            "masters_lost" if self.machines.iter().all(|it| it.clock.poll_ns.is_none()) => {
                Err(kind.invalid("no clock asks the masters; set `poll` in [clocks.all]"))
            }
            "masters_lost" => Ok(Happening::MastersLost(targets(Some(Role::Master))?)),
            _ if self.workload.setup.is_none() => Err(kind.invalid(
                "a named workload has no tables; a schema change needs a workload in SQL",
            )),
            _ => {
                let (by, at) = (event.or("by", "c1", Node::text)?, event.get("by").unwrap_or(kind));
                Ok(Happening::SchemaChange {
                    by: select(by, at, Some(Role::Client), self.network, self.machines)?[0],
                    change: workload::script(kind)?,
                    probe: event.or("probe", Script::new(), workload::script)?,
                })
            }
        }
    }
}
