//! Checks that `ORDER BY` sorts the rows of a query.
//!
//! The planner omits a sort if it believes that the rows are already in order. Conditions,
//! functions, window frames, groups, joins and earlier sorts could all mislead it. This check
//! needs no evaluator, so its queries can use all of these, even where ties leave values undefined.

mod generate;
mod kinds;

use super::patiently;
use super::random::Random;
use super::relations::{Verdict, compare};
use super::statement::lines_in_order;
use generate::{COLUMNS, Generator};
use kinds::{KINDS, Kind};
use sql::execute::Session;
use std::cmp::Ordering;
use std::fmt;
use tables::{Row, Value};

/// A query that is sorted by all of its columns, from left to right.
#[derive(Clone, Debug, PartialEq)]
pub struct Sorted {
    /// The type to which the INT64 columns of table `a` are converted first.
    kind: &'static Kind,
    keys: Vec<Key>,
    /// The [steps](Generator::step) that the converted rows pass through.
    steps: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
struct Key {
    expr: String,
    is_descending: bool,
}

impl fmt::Display for Sorted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut columns = Vec::new();
        let mut order = Vec::new();
        for (index, key) in self.keys.iter().enumerate() {
            columns.push(format!("{} AS c{index}", key.expr));
            order.push(format!("c{index}{}", if key.is_descending { " DESC" } else { "" }));
        }
        let table = self.table();
        let wrap = |input: String, step: &String| {
            format!("({})", step.replace("{input}", &input).replace("{table}", &table))
        };
        let from = self.steps.iter().fold(table.clone(), wrap);
        write!(f, "SELECT {} FROM {from} AS t ORDER BY {}", columns.join(", "), order.join(", "))
    }
}

impl Sorted {
    /// Generates a query.
    pub fn random(random: &mut Random) -> Sorted {
        let kind = random.pick(&KINDS);
        let steps = random.below(4);
        let keys = 1 + random.below(3);
        let mut generator = Generator { kind, random };
        let steps = (0..steps).map(|_| generator.step()).collect();
        let key = |_| Key { expr: generator.key(), is_descending: generator.random.percent(35) };
        Sorted { kind, keys: (0..keys).map(key).collect(), steps }
    }

    /// Returns table `a` with converted columns. `LIMIT` keeps conditions from being moved below
    /// the conversions, so that they see plain columns.
    fn table(&self) -> String {
        let Some(conversion) = self.kind.conversion else { return "a".to_owned() };
        let convert =
            |name| format!("{} AS {name}", conversion.replace("{A}", &format!("a.{name}")));
        format!("(SELECT {}, a.f FROM a LIMIT 99)", COLUMNS.map(convert).join(", "))
    }

    /// Runs the query, and compares its rows with the same rows in the right order.
    pub async fn judge(&self, session: &mut Session) -> Verdict {
        let statement = self.to_string();
        let got = patiently(session, async |session: &mut Session| {
            session.execute(&statement).await?.collect().await
        });
        let got = got.await;
        let mut expected: Vec<Row> = got.clone().unwrap_or_default();
        expected.sort_by(|one, other| self.order(one, other));
        let got = got.map(|rows| lines_in_order(&rows));
        compare(statement, lines_in_order(&expected), got).err().unwrap_or(Verdict::Agrees)
    }

    fn order(&self, one: &Row, other: &Row) -> Ordering {
        let by_key = self.keys.iter().zip(one.iter().zip(other)).map(|(key, (one, other))| {
            let order = ascending(one, other);
            if key.is_descending { order.reverse() } else { order }
        });
        by_key.fold(Ordering::Equal, Ordering::then)
    }

    /// Returns all queries that have one key or one step less.
    pub fn simpler(&self) -> Vec<Sorted> {
        let mut all = Vec::new();
        for index in 0..self.steps.len() {
            let mut simpler = self.clone();
            simpler.steps.remove(index);
            all.push(simpler);
        }
        for index in (0..self.keys.len()).filter(|_| self.keys.len() > 1) {
            let mut simpler = self.clone();
            simpler.keys.remove(index);
            all.push(simpler);
        }
        all
    }
}

/// Compares two values of one type in `ORDER BY` order, with NULLs first. No value is NaN.
fn ascending(one: &Value, other: &Value) -> Ordering {
    match (one, other) {
        (Value::Bool(one), Value::Bool(other)) => one.cmp(other),
        (Value::Int64(one), Value::Int64(other)) => one.cmp(other),
        (Value::Timestamp(one), Value::Timestamp(other)) => one.cmp(other),
        (Value::Date(one), Value::Date(other)) => one.cmp(other),
        (Value::Numeric(one), Value::Numeric(other)) => one.cmp(other),
        (Value::String(one), Value::String(other)) => one.cmp(other),
        (Value::Bytes(one), Value::Bytes(other)) => one.cmp(other),
        // Adding zero turns `-0.0` into `0.0`.
        (Value::Float64(one), Value::Float64(other)) => (one + 0.0).total_cmp(&(other + 0.0)),
        (Value::Float32(one), Value::Float32(other)) => (one + 0.0).total_cmp(&(other + 0.0)),
        _ => other.is_null().cmp(&one.is_null()),
    }
}
