//! The list `events`: what happens to the cluster, and when.

use super::changes::{Change, Place};
use super::clocks::{OFFSET_MAX, is_of_masters};
use super::cluster::{COUNT_MAX, select};
use super::document::{Node, Result, Section};
use super::values::duration_text;
use super::{DURATION_MAX, MS, Machine, Mix, Network, Quantity, Role, Script, Workload, workload};
use proto::GroupId;
use std::collections::BTreeSet;
use std::ops::Range;

/// Each kind of event, with its keys other than `at`.
const KINDS: [(&str, &[&str]); 9] = [
    ("partition", &["for", "group"]),
    ("crash", &["for", "group"]),
    ("masters_lost", &["for"]),
    ("schema_change", &["by", "probe"]),
    ("cut", &["for", "one_way"]),
    ("loss", &["for"]),
    ("clock", &["for", "by"]),
    ("signal_lost", &["for"]),
    ("change", &["for", "to", "over", "of", "link", "one_way"]),
];
/// What an event can change, and the keys that say where.
const QUANTITIES: [(&str, (Quantity, &[&str])); 14] = [
    ("drift", (Quantity::Drift, OF_CLOCKS)),
    ("offset", (Quantity::Offset, OF_CLOCKS)),
    ("epsilon", (Quantity::Epsilon, OF_CLOCKS)),
    ("poll", (Quantity::Poll, OF_CLOCKS)),
    ("applied_drift", (Quantity::AppliedDrift, OF_CLOCKS)),
    ("growth", (Quantity::Growth, OF_CLOCKS)),
    ("delay", (Quantity::Delay, OF_LINKS)),
    ("jitter", (Quantity::Jitter, OF_LINKS)),
    ("loss", (Quantity::Loss, OF_LINKS)),
    ("queue", (Quantity::Queue, OF_LINKS)),
    ("congested", (Quantity::Congested, OF_LINKS)),
    ("distance", (Quantity::Delay, &[])),
    ("sync", (Quantity::Sync, &[])),
    ("pause", (Quantity::Pause, &[])),
];
const OF_CLOCKS: &[&str] = &["of"];
const OF_LINKS: &[&str] = &["link", "one_way"];
const EVENTS_MAX: usize = 100;

#[derive(Clone, Debug)]
pub struct Event {
    pub during: Range<i64>,
    pub what: Happening,
    /// The event also hits the leader of this group. A run replaces it with that server.
    pub leader_of: Option<GroupId>,
}

/// Indexes of machines.
pub type Targets = BTreeSet<usize>;

/// The messages between two sets of machines.
#[derive(Clone, Debug)]
pub struct Link {
    ends: [Targets; 2],
    /// Whether only those from the first end to the second count.
    is_one_way: bool,
}

impl Link {
    pub fn joins(&self, from: usize, to: usize) -> bool {
        let leads = |from, to| self.ends[0].contains(&from) && self.ends[1].contains(&to);
        leads(from, to) || !self.is_one_way && leads(to, from)
    }

    fn label(&self, machines: &[Machine]) -> String {
        let [one, other] = self.ends.each_ref().map(|end| names(end, machines));
        format!("{one} {} {other}", if self.is_one_way { '→' } else { '–' })
    }
}

fn names(targets: &Targets, machines: &[Machine]) -> String {
    match targets.len() {
        0 => "no machine".to_owned(),
        1..=3 => Vec::from_iter(targets.iter().map(|at| machines[*at].to_string())).join(", "),
        many => format!("{many} machines"),
    }
}

/// What an event does.
#[derive(Clone, Debug)]
pub enum Happening {
    /// These machines reach only each other.
    Partition(Targets),
    /// No message passes between the two ends.
    Cut(Link),
    /// This share of all messages is lost.
    Loss(f64),
    Crash(Targets),
    /// These clocks jump by so many nanoseconds, and back at the end.
    Clock(Targets, i64),
    MastersLost(Targets),
    /// These GPS masters answer that they have no time.
    SignalLost(Targets),
    Change(Change),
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
        let names = |targets| names(targets, machines);
        match self {
            Happening::Partition(side) => format!("{} cut off", names(side)),
            Happening::Cut(link) => format!("no link {}", link.label(machines)),
            Happening::Loss(share) => format!("{} % lost", (share * 1e6).round() / 1e4),
            Happening::Crash(servers) => format!("{} down", names(servers)),
            Happening::Clock(clocks, ns) => {
                format!("{} moved by {}", names(clocks), duration_text(*ns))
            }
            Happening::MastersLost(_) => "masters lost".into(),
            Happening::SignalLost(_) => "GPS lost".into(),
            Happening::Change(change) => change.label.clone(),
            Happening::SchemaChange { .. } => "schema change".into(),
        }
    }

    /// The machines that it concerns, unless it concerns all.
    pub fn targets(&self) -> Vec<usize> {
        match self {
            Happening::Crash(all)
            | Happening::Partition(all)
            | Happening::Clock(all, _)
            | Happening::MastersLost(all)
            | Happening::SignalLost(all)
            | Happening::Change(Change { place: Place::Clocks(all), .. }) => {
                all.iter().copied().collect()
            }
            Happening::Cut(link) | Happening::Change(Change { place: Place::Link(link), .. }) => {
                link.ends[0].union(&link.ends[1]).copied().collect()
            }
            Happening::Loss(_) | Happening::Change(_) => Vec::new(),
            Happening::SchemaChange { by, .. } => vec![*by],
        }
    }

    /// Whether it stops a message.
    pub fn separates(&self, from: usize, to: usize) -> bool {
        match self {
            Happening::Partition(side) => side.contains(&from) != side.contains(&to),
            Happening::Cut(link) => link.joins(from, to),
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

/// Hands each clock its changes. Returns the others, in the order of their starts.
pub fn distribute_changes(events: &[Event], machines: &mut [Machine]) -> Vec<Change> {
    let mut changes = Vec::from_iter(events.iter().filter_map(|event| match &event.what {
        Happening::Change(change) => Some(change.clone()),
        _ => None,
    }));
    changes.sort_by_key(|change| change.during.start);
    for (index, machine) in machines.iter_mut().enumerate() {
        let is_own = |it: &&Change| matches!(&it.place, Place::Clocks(all) if all.contains(&index));
        machine.clock.follow(changes.iter().filter(is_own).cloned().collect());
    }
    changes.retain(|change| !matches!(change.place, Place::Clocks(_)));
    changes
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
        let others = ["at", "for", "by", "probe", "group", "to", "over", "of", "link", "one_way"];
        let event = node.section(&[&names[..], &others].concat())?;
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
        let what = match &*kind.key {
            "change" => Happening::Change(self.change(node, event, start..end)?),
            _ => self.happening(event, kind)?,
        };
        let needs_servers = match &what {
            Happening::Change(change) => {
                matches!(change.quantity, Quantity::Sync | Quantity::Pause)
            }
            other => hits_leader || matches!(other, Happening::Crash(_) | Happening::Loss(_)),
        };
        if needs_servers && matches!(self.workload.mix, Mix::Idle) {
            return Err(kind.invalid(format!("this `{}` needs a workload", kind.key)));
        }
        Ok(Event { during: start..end, what, leader_of: hits_leader.then_some(group) })
    }

    fn change(&self, node: &Node, event: Section<'_>, during: Range<i64>) -> Result<Change> {
        let kind = event.require("change")?;
        let (name, (quantity, places)) =
            (kind.text()?.trim().to_lowercase(), kind.one_of(&QUANTITIES)?);
        node.section(&[&["at", "for", "change", "to", "over"], places].concat())?;
        let to = event.require("to")?;
        let longest_ns = during.end.min(self.duration_ns) - during.start;
        let (place, of) = match (event.get("link"), event.get("one_way")) {
            _ if places == OF_CLOCKS => {
                let clocks = self.clocks(event, quantity, &name)?;
                let of = format!(" of {}", names(&clocks, self.machines));
                (Place::Clocks(clocks), of)
            }
            (Some(ends), _) => {
                let link = self.link(event, ends)?;
                let of = format!(" {}", link.label(self.machines));
                (Place::Link(link), of)
            }
            (None, Some(one_way)) => return Err(one_way.invalid("`one_way` needs a `link`")),
            _ if name == "distance" => (Place::BetweenRegions, String::new()),
            _ if quantity == Quantity::Pause && matches!(self.workload.mix, Mix::Steps(_)) => {
                return Err(kind.invalid("a workload with a `script` has no `pause`"));
            }
            _ => (Place::Everywhere, String::new()),
        };
        Ok(Change {
            quantity,
            to: quantity.read(&Node { key: name.clone(), ..to.clone() })?,
            ramp_ns: event.or("over", 0, |it| it.duration(0..=longest_ns))?,
            during,
            place,
            label: format!("{name}{of} to {}", to.text()?.trim()),
        })
    }

    /// The clocks of `of` that have a quantity. As in `[clocks]`, masters must be named as such.
    fn clocks(&self, event: Section<'_>, quantity: Quantity, name: &str) -> Result<Targets> {
        let has = |index: &usize, of_masters: bool| {
            let Machine { role, clock, .. } = &self.machines[*index];
            (*role == Role::Master) == of_masters && clock.has(quantity)
        };
        let missing = format!("no such clock has a fixed `{name}`");
        let Some(list) = event.get("of") else {
            let all = (0..self.machines.len()).filter(|it| has(it, quantity == Quantity::Growth));
            return Some(Targets::from_iter(all))
                .filter(|all| !all.is_empty())
                .ok_or_else(|| event.origin.invalid(missing));
        };
        self.targets(list, None)?;
        let mut clocks = Targets::new();
        for item in list.items(COUNT_MAX)? {
            let of_masters = is_of_masters(item.text()?);
            let own = Vec::from_iter(
                self.targets(item, None)?.into_iter().filter(|it| has(it, of_masters)),
            );
            if own.is_empty() {
                return Err(item.invalid(missing));
            }
            clocks.extend(own);
        }
        Ok(clocks)
    }

    fn link(&self, event: Section<'_>, ends: &Node) -> Result<Link> {
        let [one, other] = ends.items(COUNT_MAX)? else {
            let message = format!("`{}` needs two ends, such as [\"n1\", \"n2\"]", ends.key);
            return Err(ends.invalid(message));
        };
        let ends = [self.targets(one, None)?, self.targets(other, None)?];
        Ok(Link { ends, is_one_way: event.or("one_way", false, Node::flag)? })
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
            "cut" => self.link(event, kind).map(Happening::Cut),
            "loss" => Ok(Happening::Loss(kind.share()?)),
            "crash" => Ok(Happening::Crash(targets(Some(Role::Server))?)),
            "clock" => Ok(Happening::Clock(
                targets(None)?,
                event.require("by")?.duration(-OFFSET_MAX..=OFFSET_MAX)?,
            )),
            "masters_lost" | "signal_lost"
                if self.machines.iter().all(|it| it.clock.poll_ns.is_none()) =>
            {
                Err(kind.invalid("no clock asks the masters; set `poll` in [clocks.all]"))
            }
            "masters_lost" => Ok(Happening::MastersLost(targets(Some(Role::Master))?)),
            "signal_lost" => {
                let mut lost = targets(Some(Role::Master))?;
                lost.retain(|master| !self.machines[*master].clock.is_atomic);
                let none = || kind.invalid("`signal_lost` names no master of the kind gps");
                (!lost.is_empty()).then_some(Happening::SignalLost(lost)).ok_or_else(none)
            }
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
