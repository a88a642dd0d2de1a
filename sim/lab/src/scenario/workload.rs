//! The section `workload`: what the clients do.

use super::document::{Node, Origin, Result, Section, Value};
use super::{DURATION_MAX, MS, Machine, Network, Role};
use std::ops::RangeInclusive;

pub const KEYS: &[&str] = &["name", "clients", "pause", "rounds", "rows", "setup", "transactions"];

/// The most rounds of all clients together. A run keeps every transaction and message in memory.
const ROUNDS_MAX: usize = 100_000;
const ITEMS_MAX: usize = 1_000;

#[derive(Clone, Debug)]
pub struct Workload {
    pub mix: Mix,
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
    Sql { setup: Script, transactions: Vec<Transaction> },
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
}

/// How a parameter gets its value in each round.
#[derive(Clone, Debug)]
pub enum Draw {
    Between(RangeInclusive<i64>),
    OneOf(Vec<sql::Value>),
    /// A number that no other round gets, from this one upwards.
    Unique(i64),
}

pub fn read(
    top: Section<'_>,
    section: Section<'_>,
    machines: &[Machine],
    network: &Network,
    duration_ns: i64,
) -> Result<Workload> {
    let workload = Workload {
        mix: mix(section)?,
        pause_ns: section.or("pause", 50 * MS, |it| it.duration(0..=DURATION_MAX))?,
        rounds: section.or("rounds", usize::MAX, |it| it.count(ROUNDS_MAX))?,
        rows: section.or("rows", 6, |it| it.integer(2..=ITEMS_MAX as i64))? as usize,
        warm_up: None,
    };
    let clients = machines.iter().filter(|machine| machine.role == Role::Client).count();
    if matches!(workload.mix, Mix::Named(Named::CausalReverse)) && clients < 3 {
        return Err(section
            .blame("clients")
            .invalid("the workload causal-reverse needs at least 3 clients"));
    }
    let shortest_ns = network.delays_ns.iter().flatten().copied().min().unwrap_or(0);
    let round_ns = workload.pause_ns + (2 * shortest_ns).max(MS);
    let rounds = clients * workload.rounds.min((duration_ns / round_ns) as usize);
    if rounds > ROUNDS_MAX {
        let origin = top.get("duration").map_or(section.blame("pause"), |it| &it.origin);
        return Err(origin.invalid(format!(
            "the clients would run up to {rounds} rounds; the limit is {ROUNDS_MAX}\n\
             Hint: shorten `duration`, lengthen `pause`, or set `rounds`"
        )));
    }
    Ok(workload)
}

fn mix(section: Section<'_>) -> Result<Mix> {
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
    let transactions: Vec<Transaction> =
        (1..).zip(list.items(ITEMS_MAX)?).map(transaction).collect::<Result<_>>()?;
    if transactions.is_empty() {
        return Err(list.invalid("`transactions` is empty"));
    }
    Ok(Mix::Sql { setup: script(section.require("setup")?)?, transactions })
}

fn transaction((number, node): (usize, &Node)) -> Result<Transaction> {
    let section = node.section(&["name", "sql", "parameters", "weight", "locks"])?;
    let parameters = section.or("parameters", &[][..], Node::entries)?.iter();
    Ok(Transaction {
        name: section
            .or("name", format!("transaction {number}"), |it| it.name().map(String::from))?,
        script: script(section.require("sql")?)?,
        parameters: parameters
            .map(|it| Ok((it.key.to_lowercase(), draw(it)?)))
            .collect::<Result<_>>()?,
        locks: section.or("locks", false, Node::flag)?,
        weight: section.or("weight", 1, |it| it.count(1_000_000))?,
    })
}

fn draw(node: &Node) -> Result<Draw> {
    if node.entries().is_err() {
        let values: Vec<sql::Value> =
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

fn constant(node: &Node) -> Result<sql::Value> {
    let text = node.text()?;
    let typed = text.parse().map(sql::Value::Int64).ok();
    let typed = typed.or(text.parse().map(sql::Value::Float64).ok());
    let typed = typed.or(text.parse().map(sql::Value::Bool).ok());
    Ok(typed.filter(|_| matches!(node.value, Value::Bare(_))).unwrap_or_else(|| text.into()))
}

/// Reads a text of statements, or a list of such texts.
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
