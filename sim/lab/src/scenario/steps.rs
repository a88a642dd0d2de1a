//! The list `workload.script`: steps that several clients take in a fixed order.

use super::DURATION_MAX;
use super::document::{Node, Origin, Result, Section};
use super::workload::{ITEMS_MAX, Isolation, statement};
use proto::Key;
use std::collections::BTreeMap;
use std::fmt;

const ACTIONS: [&str; 4] = ["do", "read", "write", "sql"];
const BOUNDS: [&str; 3] = ["staleness", "max_staleness", "as_of"];

#[derive(Clone, Debug)]
pub struct Step {
    pub origin: Origin,
    pub client: u32,
    /// `None` if the step follows the earlier ones.
    pub at_ns: Option<i64>,
    pub action: Action,
    /// The name and the isolation of the transaction, if the step begins one.
    pub name: String,
    pub isolation: Isolation,
    /// The time that the transaction reads at, unless it is strong or writes.
    pub past: Option<Past>,
}

#[derive(Clone, Copy, Debug)]
pub enum Past {
    /// Exactly so long ago.
    Stale(i64),
    /// The newest time that needs no wait, but at most so long ago.
    Bounded(i64),
    /// This time of the scenario.
    At(i64),
}

#[derive(Clone, Debug)]
pub enum Action {
    Begin { only_reads: bool },
    End { commits: bool },
    Read(Vec<Key>),
    Write(Vec<(Key, i64)>),
    Sql(String),
}

impl Action {
    pub fn rows(&self) -> Vec<&Key> {
        match self {
            Action::Read(rows) => rows.iter().collect(),
            Action::Write(values) => values.iter().map(|(row, _)| row).collect(),
            _ => Vec::new(),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |row: &Key| String::from_utf8_lossy(row).into_owned();
        match self {
            Action::Begin { only_reads } => {
                f.write_str(if *only_reads { "begin read only" } else { "begin" })
            }
            Action::End { commits } => f.write_str(if *commits { "commit" } else { "rollback" }),
            Action::Read(rows) => {
                write!(f, "read {}", Vec::from_iter(rows.iter().map(name)).join(", "))
            }
            Action::Write(values) => {
                let values = values.iter().map(|(row, value)| format!("{} = {value}", name(row)));
                write!(f, "write {}", Vec::from_iter(values).join(", "))
            }
            Action::Sql(sql) => f.write_str(sql),
        }
    }
}

pub fn read(
    workload: Section<'_>,
    isolation: Isolation,
    clients: usize,
    duration_ns: i64,
) -> Result<Vec<Step>> {
    let unused = ["name", "transactions", "rows", "rounds", "pause"];
    if let Some(node) = unused.iter().find_map(|key| workload.get(key)) {
        return Err(node.invalid(format!("a workload with a `script` has no `{}`", node.key)));
    }
    let names: Vec<String> = (1..=clients).map(|number| format!("c{number}")).collect();
    let clients: Vec<(&str, u32)> = names.iter().map(String::as_str).zip(1..).collect();
    let step = |(number, node): (usize, &Node)| {
        let section = node
            .section(&[&ACTIONS[..], &BOUNDS, &["client", "at", "name", "isolation"]].concat())?;
        let [kind] = ACTIONS.iter().filter_map(|key| section.get(key)).collect::<Vec<_>>()[..]
        else {
            return Err(node.invalid(format!("a step needs exactly one of {}", ACTIONS.join(", "))));
        };
        let action = action(kind, workload.get("setup").is_some())?;
        Ok(Step {
            past: past(section, &action, duration_ns)?,
            origin: kind.origin.clone(),
            client: section.require("client")?.one_of(&clients)?,
            at_ns: section.get("at").map(|it| it.moment(duration_ns)).transpose()?,
            action,
            name: section.or("name", format!("step {number}"), |it| it.name().map(String::from))?,
            isolation: section.or("isolation", isolation, Isolation::read)?,
        })
    };
    let list = workload.require("script")?;
    let nodes = list.items(ITEMS_MAX)?;
    let steps: Vec<Step> = (1..).zip(nodes).map(step).collect::<Result<_>>()?;
    if steps.is_empty() {
        return Err(list.invalid("`script` is empty"));
    }
    check_order(&steps, nodes).map(|()| steps)
}

fn past(step: Section<'_>, action: &Action, duration_ns: i64) -> Result<Option<Past>> {
    let mut bounds = BOUNDS.iter().filter_map(|key| step.get(key));
    let Some(node) = bounds.next() else { return Ok(None) };
    if let Some(other) = bounds.next() {
        return Err(other.invalid(format!("a step has at most one of {}", BOUNDS.join(", "))));
    }
    if !matches!(action, Action::Read(_) | Action::Sql(_) | Action::Begin { only_reads: true }) {
        return Err(
            node.invalid(format!("`{}` is for a read, or for \"begin read only\"", node.key))
        );
    }
    Ok(Some(match &*node.key {
        "staleness" => Past::Stale(node.duration(0..=DURATION_MAX)?),
        "max_staleness" => Past::Bounded(node.duration(0..=DURATION_MAX)?),
        _ => Past::At(node.moment(duration_ns)?),
    }))
}

fn action(node: &Node, has_sql: bool) -> Result<Action> {
    let row = |name: &str| Key::from(name.to_owned());
    let action = match (&*node.key, has_sql) {
        ("do", _) => {
            return node
                .one_of(&[
                    ("begin", &Action::Begin { only_reads: false }),
                    ("begin read only", &Action::Begin { only_reads: true }),
                    ("commit", &Action::End { commits: true }),
                    ("rollback", &Action::End { commits: false }),
                ])
                .cloned();
        }
        ("sql", true) => return Ok(Action::Sql(statement(node)?.1)),
        ("sql", false) => return Err(node.invalid("`sql` needs tables; create them in `setup`")),
        (key, true) => {
            return Err(node.invalid(format!("with `setup`, write `sql` instead of `{key}`")));
        }
        ("read", false) => Action::Read(
            node.items(ITEMS_MAX)?.iter().map(|it| it.name().map(row)).collect::<Result<_>>()?,
        ),
        (_, false) => {
            let value = |entry: &Node| Ok((row(&entry.key), entry.integer(i64::MIN..=i64::MAX)?));
            Action::Write(node.entries()?.iter().map(value).collect::<Result<_>>()?)
        }
    };
    if action.rows().is_empty() {
        Err(node.invalid(format!("`{}` names no row", node.key)))
    } else {
        Ok(action)
    }
}

/// Checks that each transaction begins and ends, and that time does not go back.
fn check_order(steps: &[Step], nodes: &[Node]) -> Result<()> {
    let mut open: BTreeMap<u32, (&Origin, bool)> = BTreeMap::new();
    let mut latest_ns = 0;
    for (Step { origin, client, action, at_ns, .. }, node) in steps.iter().zip(nodes) {
        let wrong = |what: &str| Err(origin.invalid(format!("c{client} {what}")));
        if at_ns.is_some_and(|at_ns| std::mem::replace(&mut latest_ns, at_ns) > at_ns) {
            return Err(origin.invalid("this step's `at` is before that of an earlier step"));
        }
        match (action, open.get(client)) {
            (Action::Begin { .. }, Some(_)) => return wrong("is already in a transaction"),
            (_, Some(_)) if node.get("name").or(node.get("isolation")).is_some() => {
                return wrong("is in a transaction; move `name` and `isolation` to its \"begin\"");
            }
            (_, Some(_)) if BOUNDS.iter().any(|key| node.get(key).is_some()) => {
                return wrong(
                    "is in a transaction; only its \"begin read only\" can choose a time",
                );
            }
            (Action::Begin { only_reads }, None) => _ = open.insert(*client, (origin, *only_reads)),
            (Action::End { .. }, None) => return wrong("has no transaction; add do = \"begin\""),
            (Action::End { .. }, Some(_)) => _ = open.remove(client),
            (Action::Write(_), Some((_, true))) => return wrong("is in a read-only transaction"),
            _ => {}
        }
    }
    let unended = "this transaction never ends; add do = \"commit\" or \"rollback\"";
    open.values().next().map_or(Ok(()), |(origin, _)| Err(origin.invalid(unended)))
}
