//! Runs the statements of `costs.sql`, and compares what they need with its bounds.

use crate::database::{CATALOG, Database};
use crate::host::{Statement, Usage, statistics};
use engine::Settings;
use language::bind::Params;
use proto::request::LockMode;
use std::collections::BTreeSet;
use tables::{Value, numeric};

/// The stack that `sql` gives to the parser and the planner, in bytes.
pub const STACK: usize = 64 << 20;

/// Returns a report for each statement that misses one of its figures.
pub fn failures(is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/rules/costs.sql");
    let script = std::fs::read_to_string(path).expect(path);
    let database = database();
    let lines = script.lines().filter(|line| !line.starts_with("--"));
    let script = lines.collect::<Vec<_>>().join("\n");
    let cases = script.split_terminator(';').filter(|case| !case.trim().is_empty());
    let check = |case: &str| {
        let (figures, sql) = case.trim().split_once('\n').expect("figures, and then a statement");
        check(&database, figures, &expanded(sql)).err().map(|why| format!("{}\n{why}", case.trim()))
    };
    cases.filter(|case| is_wanted(case)).filter_map(check).collect()
}

fn check(database: &Database, figures: &str, sql: &str) -> Result<(), String> {
    let list = Value::Array(vec![7.into(), 8.into(), Value::Null]);
    let params = [("seven", 7.into()), ("null", Value::Null), ("list", list)];
    let params: Params = params.map(|(name, value)| (name.to_owned(), value)).into();
    let mut statement = Statement::new(sql, &params).map_err(|error| error.to_string())?;
    let sampled = figures.strip_prefix("sampled ");
    let figures = sampled.unwrap_or(figures);
    if sampled.is_some() {
        statement.statistics = statistics(database, |rows| rows);
    }
    let at_snapshot = figures.strip_prefix("snapshot");
    let figures = at_snapshot.unwrap_or(figures);
    let run = statement.run(database, Settings::default(), at_snapshot.is_none());
    let (rows, usage) = run.map_err(|error| error.to_string())?;
    let found = [
        ("answer", rows.len()),
        ("rows", usage.rows),
        ("requests", usage.requests),
        ("tasks", usage.tasks),
        ("locks", usage.locks.len()),
        ("locked", locked(database, &usage, |_| true)),
        ("exclusive", locked(database, &usage, |mode| mode == LockMode::Exclusive)),
    ];
    let holds = |figure: &str| {
        let (name, bound) = figure.split_once('=').expect(figure);
        let bound: usize = bound.parse().expect(figure);
        let own = name.trim_end_matches('<');
        let (_, count) = found.iter().find(|(known, _)| *known == own).expect(figure);
        *count == bound || name != own && *count < bound
    };
    if figures.split_whitespace().all(holds) {
        return Ok(());
    }
    let plan: String = statement.explain(Settings::default()).chars().take(2_000).collect();
    Err(format!("{found:?}\n{plan}"))
}

/// Counts the stored keys under locks of some modes.
fn locked(database: &Database, usage: &Usage, is_wanted: impl Fn(LockMode) -> bool) -> usize {
    let spans = usage.locks.iter().filter(|(_, mode)| is_wanted(*mode));
    let stored = spans.flat_map(|(span, _)| database.0.range(span.start.clone()..span.end.clone()));
    stored.map(|(key, _)| key).collect::<BTreeSet<_>>().len()
}

/// Replaces `«3|text»` with three copies of the text, in which `#` counts from 1.
fn expanded(sql: &str) -> String {
    let Some((before, rest)) = sql.split_once('«') else { return sql.to_owned() };
    let (repeated, after) = rest.split_once('»').expect(sql);
    let (count, text) = repeated.split_once('|').expect(sql);
    let copies = 1..=count.parse::<usize>().expect(sql);
    let copies: String = copies.map(|number| text.replace('#', &number.to_string())).collect();
    format!("{before}{copies}{}", expanded(after))
}

/// The rows that `costs.sql` describes.
fn database() -> Database {
    let mut database = Database::default();
    for (name, first) in [("a", 0), ("child", 900), ("pairs", 0), ("triples", 0)] {
        for number in 0..1_000_i64 {
            let id = if name == "child" { first + number / 10 } else { number };
            let row = vec![
                id.into(),
                (if name == "child" { number % 10 } else { number / 10 }).into(),
                (number % 100).into(),
                Value::Float64(number as f64),
                Value::Float32(number as f32),
                Value::Numeric(numeric::from_int(number)),
                format!("k{number:03}").into(),
                Value::Bool(number < 10),
                Value::Date(number as i32),
            ];
            database.put(CATALOG.table(name).unwrap(), row);
        }
    }
    database
}
