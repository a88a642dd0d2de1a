//! The list `events`: what happens to the cluster, and when.

use super::cluster::{COUNT_MAX, select};
use super::document::{Node, Result, Section};
use super::{DURATION_MAX, MS, Machine, Mix, Network, Role, Script, Workload, workload};
use std::collections::BTreeSet;
use std::ops::Range;

const KINDS: [&str; 4] = ["partition", "crash", "masters_lost", "schema_change"];
const EVENTS_MAX: usize = 100;

#[derive(Clone, Debug)]
pub struct Event {
    pub during: Range<i64>,
    pub what: Happening,
}

/// What an event does. Numbers are indexes of machines.
#[derive(Clone, Debug)]
pub enum Happening {
    /// These machines reach only each other.
    Partition(BTreeSet<usize>),
    Crash(BTreeSet<usize>),
    MastersLost(BTreeSet<usize>),
    /// The client `by` runs `change`. As soon as that has returned, every client runs `probe`.
    SchemaChange {
        by: usize,
        change: Script,
        probe: Script,
    },
}

impl Happening {
    pub fn name(&self) -> &'static str {
        match self {
            Happening::Partition(_) => "partition",
            Happening::Crash(_) => "crash",
            Happening::MastersLost(_) => "masters lost",
            Happening::SchemaChange { .. } => "schema change",
        }
    }
}

pub fn read(
    top: Section<'_>,
    network: &Network,
    machines: &[Machine],
    workload: &Workload,
    duration_ns: i64,
) -> Result<Vec<Event>> {
    let event = |node: &Node| {
        let event = node.section(&[&KINDS[..], &["at", "for", "by", "probe"]].concat())?;
        let kinds: Vec<&Node> = KINDS.iter().filter_map(|kind| event.get(kind)).collect();
        let [kind] = kinds[..] else {
            return Err(node.invalid(format!("an event needs exactly one of {}", KINDS.join(", "))));
        };
        let others: &[&str] = if kind.key == "schema_change" { &["by", "probe"] } else { &["for"] };
        node.section(&[&["at", &kind.key], others].concat())?;
        let start = event.require("at")?.moment(duration_ns)?;
        let end = event.or("for", i64::MAX, |it| Ok(start + it.duration(MS..=DURATION_MAX)?))?;
        Ok(Event { during: start..end, what: happening(event, kind, network, machines, workload)? })
    };
    top.or("events", &[][..], |it| it.items(EVENTS_MAX))?.iter().map(event).collect()
}

fn happening(
    event: Section<'_>,
    kind: &Node,
    network: &Network,
    machines: &[Machine],
    workload: &Workload,
) -> Result<Happening> {
    let targets = |role| {
        let mut targets = BTreeSet::new();
        for item in kind.items(COUNT_MAX)? {
            targets.extend(select(item.text()?, item, role, network, machines)?);
        }
        if targets.is_empty() {
            Err(kind.invalid(format!("`{}` is empty", kind.key)))
        } else {
            Ok(targets)
        }
    };
    match &*kind.key {
        "partition" if targets(None)?.len() == machines.len() => {
            Err(kind.invalid("`partition` names all machines; name only those on one side"))
        }
        "partition" => Ok(Happening::Partition(targets(None)?)),
        "crash" => Ok(Happening::Crash(targets(Some(Role::Server))?)),
        "masters_lost" if machines.iter().all(|machine| machine.clock.poll_ns.is_none()) => {
            Err(kind.invalid("no clock asks the masters; set `poll` in [clocks.all]"))
        }
        "masters_lost" => Ok(Happening::MastersLost(targets(Some(Role::Master))?)),
        _ if matches!(workload.mix, Mix::Named(_)) => {
            Err(kind
                .invalid("a named workload has no tables; a schema change needs a workload in SQL"))
        }
        _ => {
            let by = event.or("by", "c1", Node::text)?;
            Ok(Happening::SchemaChange {
                by: select(
                    by,
                    event.get("by").unwrap_or(kind),
                    Some(Role::Client),
                    network,
                    machines,
                )?[0],
                change: workload::script(kind)?,
                probe: event.or("probe", Script::new(), workload::script)?,
            })
        }
    }
}
