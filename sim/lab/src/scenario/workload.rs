//! The section `workload`: what the clients do.

use super::document::{Node, Origin, Result, Section, Value};
use super::{MS, Machine, Quantity, Role, Scenario, Step, steps};
use std::ops::RangeInclusive;

pub const KEYS: &[&str] =
    &["name", "clients", "pause", "rounds", "rows", "setup", "transactions", "isolation", "script"];

/// The most rounds of all clients together. A run keeps every transaction and message in memory.
const ROUNDS_MAX: usize = 100_000;
pub(super) const ITEMS_MAX: usize = 1_000;
const INVARIANTS_MAX: usize = 20;

#[derive(Clone, Debug)]
pub struct Workload {
    pub mix: Mix,
    /// The statements that create the tables, if the workload is in SQL.
    pub setup: Option<Script>,
    pub isolation: Isolation,
    /// The mean pause before each round of a client.
    pub pause_ns: i64,
    /// The number of rounds after which a client stops.
    pub rounds: usize,
    /// The number of rows of a named workload.
    pub rows: usize,
    /// A query that each SQL client runs under locks before time zero, so that it knows the leaders.
    pub warm_up: Option<&'static str>,
}

#[derive(Clone, Debug)]
pub enum Mix {
    Named(Named),
    Sql(Vec<Transaction>),
    Steps(Vec<Step>),
    /// Only the clocks and their daemons run.
    Idle,
}

impl Workload {
    pub fn has_snapshot_isolation(&self) -> bool {
        match &self.mix {
            Mix::Idle => false,
            Mix::Named(_) => self.isolation == Isolation::Snapshot,
            Mix::Sql(all) => all.iter().any(|it| it.isolation == Isolation::Snapshot),
            Mix::Steps(all) => all.iter().any(|it| it.isolation == Isolation::Snapshot),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    Serializable,
    Snapshot,
}

impl Isolation {
    pub(super) fn read(node: &Node) -> Result<Isolation> {
        node.one_of(&[
            ("serializable", Isolation::Serializable),
            ("snapshot", Isolation::Snapshot),
            ("repeatable read", Isolation::Snapshot),
            ("repeatable-read", Isolation::Snapshot),
        ])
    }
}

/// A query that must return only true values, at every timestamp.
#[derive(Clone, Debug)]
pub struct Invariant {
    pub name: String,
    pub origin: Origin,
    pub sql: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Named {
    CausalReverse,
    Bank,
    HotRow,
    Mixed,
    Writes,
    Reads,
    SnapshotReads,
}

impl Named {
    pub const ALL: [(&str, Named); 7] = [
        ("causal-reverse", Named::CausalReverse),
        ("bank", Named::Bank),
        ("hot-row", Named::HotRow),
        ("mixed", Named::Mixed),
        ("writes", Named::Writes),
        ("reads", Named::Reads),
        ("snapshot-reads", Named::SnapshotReads),
    ];
}

/// Statements, each with its line.
pub type Script = Vec<(Origin, String)>;

#[derive(Clone, Debug)]
pub struct Transaction {
    pub name: String,
    pub script: Script,
    pub parameters: Vec<(String, Draw)>,
    pub weight: usize,
    /// Whether it takes locks even if it only reads.
    pub locks: bool,
    pub isolation: Isolation,
}

/// How a parameter gets its value in each round.
#[derive(Clone, Debug)]
pub enum Draw {
    Between(RangeInclusive<i64>),
    OneOf(Vec<Constant>),
    /// A number that no other round gets, from this one upwards.
    Unique(i64),
}

#[derive(Clone, Debug)]
pub struct Constant {
    pub text: String,
    pub is_quoted: bool,
}

pub fn read(section: Section<'_>, machines: &[Machine], duration_ns: i64) -> Result<Workload> {
    let isolation = section.or("isolation", Isolation::Serializable, Isolation::read)?;
    let clients = machines.iter().filter(|machine| machine.role == Role::Client).count();
    let workload = Workload {
        mix: match section.get("script") {
            Some(_) => Mix::Steps(steps::read(section, isolation, clients, duration_ns)?),
            None => mix(section, isolation)?,
        },
        setup: section.get("setup").map(script).transpose()?,
        isolation,
        pause_ns: section.or("pause", 50 * MS, |it| Ok(Quantity::Pause.read(it)? as i64))?,
        rounds: section.or("rounds", usize::MAX, |it| it.count(ROUNDS_MAX))?,
        rows: section.or("rows", 6, |it| it.integer(2..=ITEMS_MAX as i64))? as usize,
        warm_up: None,
    };
    if matches!(workload.mix, Mix::Named(Named::CausalReverse)) && clients < 3 {
        return Err(section
            .blame("clients")
            .invalid("the workload causal-reverse needs at least 3 clients"));
    }
    Ok(workload)
}

pub fn is_idle(section: Section<'_>) -> bool {
    section.get("name").is_some_and(|name| name.is("none"))
}

impl Scenario {
    /// The most rounds or steps that all clients together can run.
    pub fn rounds(&self) -> usize {
        if let Mix::Steps(steps) = &self.workload.mix {
            return steps.len();
        }
        let least = |quantity, base| {
            let changes = self.network.changes.iter().filter(|it| it.quantity == quantity);
            changes.map(|it| it.to as i64).fold(base, i64::min)
        };
        let shortest_ns = self.network.delays_ns.iter().flatten().copied().min().unwrap_or(0);
        let round_ns = least(Quantity::Pause, self.workload.pause_ns)
            + (2 * least(Quantity::Delay, shortest_ns)).max(MS);
        let each = usize::try_from(self.duration_ns / round_ns).unwrap_or(usize::MAX);
        self.all(Role::Client).count().saturating_mul(self.workload.rounds.min(each))
    }
}

pub fn check_rounds(top: Section<'_>, section: Section<'_>, rounds: usize) -> Result<()> {
    if rounds > ROUNDS_MAX {
        let origin = top.get("duration").map_or(section.blame("pause"), |it| &it.origin);
        return Err(origin.invalid(format!(
            "the clients would run up to {rounds} rounds; the limit is {ROUNDS_MAX}\n\
             Hint: shorten `duration`, lengthen `pause`, or set `rounds`"
        )));
    }
    Ok(())
}

fn mix(section: Section<'_>, isolation: Isolation) -> Result<Mix> {
    if is_idle(section) {
        return match KEYS[1..].iter().find_map(|key| section.get(key)) {
            Some(node) => Err(node.invalid(format!("the workload none has no `{}`", node.key))),
            None => Ok(Mix::Idle),
        };
    }
    if section.get("transactions").or(section.get("setup")).is_none() {
        return section
            .or("name", Named::CausalReverse, |it| it.one_of(&Named::ALL))
            .map(Mix::Named);
    }
    if let Some(node) = section.get("name").or(section.get("rows")) {
        return Err(node.invalid(format!(
            "`{}` is for a named workload, but this one has SQL; remove it",
            node.key
        )));
    }
    let list = section.require("transactions")?;
    let transactions: Vec<Transaction> = (1..)
        .zip(list.items(ITEMS_MAX)?)
        .map(|(number, node)| transaction(number, node, isolation))
        .collect::<Result<_>>()?;
    if transactions.is_empty() {
        return Err(list.invalid("`transactions` is empty"));
    }
    section.require("setup").map(|_| Mix::Sql(transactions))
}

fn transaction(number: usize, node: &Node, isolation: Isolation) -> Result<Transaction> {
    let section = node.section(&["name", "sql", "parameters", "weight", "locks", "isolation"])?;
    let parameters = section.or("parameters", &[][..], Node::entries)?.iter();
    Ok(Transaction {
        name: section
            .or("name", format!("transaction {number}"), |it| it.name().map(String::from))?,
        script: script(section.require("sql")?)?,
        parameters: parameters
            .map(|it| Ok((it.key.to_lowercase(), draw(it)?)))
            .collect::<Result<_>>()?,
        locks: section.or("locks", false, Node::flag)?,
        isolation: section.or("isolation", isolation, Isolation::read)?,
        weight: section.or("weight", 1, |it| it.count(1_000_000))?,
    })
}

fn draw(node: &Node) -> Result<Draw> {
    if node.entries().is_err() {
        let values: Vec<Constant> =
            node.items(ITEMS_MAX)?.iter().map(constant).collect::<Result<_>>()?;
        let empty = node.invalid(format!("`{}` has no values", node.key));
        return if values.is_empty() { Err(empty) } else { Ok(Draw::OneOf(values)) };
    }
    let section = node.section(&["min", "max", "unique_from"])?;
    if let Some(first) = section.get("unique_from") {
        node.section(&["unique_from"])?;
        return Ok(Draw::Unique(first.integer(i64::MIN..=i64::MAX / 2)?));
    }
    let min = section.require("min")?.integer(i64::MIN..=i64::MAX)?;
    Ok(Draw::Between(min..=section.require("max")?.integer(min..=i64::MAX)?))
}

fn constant(node: &Node) -> Result<Constant> {
    Ok(Constant { text: node.text()?.into(), is_quoted: !matches!(node.value, Value::Bare(_)) })
}

pub fn invariants(top: Section<'_>, workload: &Workload) -> Result<Vec<Invariant>> {
    let invariant = |(number, node): (usize, &Node)| {
        if workload.setup.is_none() {
            return Err(node.invalid("an invariant needs a workload in SQL, with `setup`"));
        }
        let section = node.section(&["name", "sql"])?;
        let (origin, sql) = statement(section.require("sql")?)?;
        let name =
            section.or("name", format!("invariant {number}"), |it| it.name().map(String::from))?;
        Ok(Invariant { name, origin, sql })
    };
    (1..)
        .zip(top.or("invariants", &[][..], |it| it.items(INVARIANTS_MAX))?)
        .map(invariant)
        .collect()
}

pub fn statement(node: &Node) -> Result<(Origin, String)> {
    let several = |_| node.invalid(format!("`{}` must be one statement here", node.key));
    script(node)?.try_into().map(|[only]: [_; 1]| only).map_err(several)
}

/// Reads a text of statements, or a list of such texts.
#[cfg(not(target_family = "wasm"))]
pub fn script(node: &Node) -> Result<Script> {
    let mut script = Script::new();
    for item in node.items(ITEMS_MAX)? {
        for statement in sql::split(item.text()?) {
            script.push((item.origin.below(statement.line as usize - 1), statement.sql.into()));
        }
    }
    if script.is_empty() {
        Err(node.invalid(format!("`{}` has no statement", node.key)))
    } else {
        Ok(script)
    }
}

#[cfg(target_family = "wasm")]
pub fn script(node: &Node) -> Result<Script> {
    Err(node
        .invalid("this site runs no SQL; save the scenario, and open it with `meridian lab serve`"))
}
