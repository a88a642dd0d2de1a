//! Formats clock readings from remote servers as tables, objects and lines. A remote server reports
//! less than an in-process clock does: only the provider, status and interval.

use crate::commands::admin::ClusterState;
use command::output::{Format, Heading, Printer};
use proto::units;
use proto::universe::NodeState;
use serde_json::json;
use sql::{Type, timestamp_text};
use std::io::{self, Write};
use std::time::Duration;
use truetime::Interval;

/// The CSV column names.
pub const CSV_HEADER: &str = "at_ms,node,zone,clock,earliest_us,latest_us,epsilon_us,remark";

/// One server's clock.
struct Clock<'s> {
    node: String,
    zone: &'s str,
    /// The provider and status. Empty if the server does not respond.
    clock: &'s str,
    interval: Option<Interval>,
    /// Either `no bound` or the reason the server did not respond. Empty if neither applies.
    remark: &'s str,
}

fn clocks(cluster: &ClusterState) -> Vec<Clock<'_>> {
    let clocks = cluster.answers.iter().map(|(node, answer)| {
        let (clock, interval, remark) = match answer {
            Ok(answer) => {
                let remark = if answer.now.is_none() { "no bound" } else { "" };
                (answer.report.clock.as_str(), answer.now, remark)
            }
            Err(reason) => ("", None, reason.as_str()),
        };
        Clock { node: node.to_string(), zone: cluster.zone(*node), clock, interval, remark }
    });
    clocks.collect()
}

/// Prints the readings. `at` is the time since the command's first reading.
///
/// # Errors
/// The output cannot be written.
pub fn print(
    out: &mut (dyn Write + Send),
    format: Format,
    at: Duration,
    cluster: &ClusterState,
) -> io::Result<()> {
    match format {
        Format::Table => table(out, cluster),
        Format::Json => {
            clocks(cluster).iter().try_for_each(|clock| writeln!(out, "{}", object(at, clock)))
        }
        Format::Csv => {
            clocks(cluster).iter().try_for_each(|clock| writeln!(out, "{}", line(at, clock)))
        }
    }
}

fn table(out: &mut (dyn Write + Send), cluster: &ClusterState) -> io::Result<()> {
    let names = ["node", "zone", "clock", "ε", "earliest", "latest", "remark"];
    let headings = names.into_iter().map(|name| Heading::new(name, Type::String(None))).collect();
    let mut printer = Printer::new(out, Format::Table, headings)?;
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    for clock in clocks(cluster) {
        let interval = clock.interval;
        let width = interval.map(|now| units::time(Duration::from_micros(now.epsilon_us())));
        printer.row(vec![
            clock.node.into(),
            clock.zone.into(),
            clock.clock.into(),
            or_dash(width).into(),
            or_dash(interval.map(|now| timestamp_text(now.earliest()))).into(),
            or_dash(interval.map(|now| timestamp_text(now.latest()))).into(),
            clock.remark.into(),
        ])?;
    }
    printer.end().map(|_| ())
}

fn object(at: Duration, clock: &Clock<'_>) -> serde_json::Value {
    json!({
        "at_ms": at.as_secs_f64() * 1e3,
        "node": clock.node,
        "zone": clock.zone,
        "clock": clock.clock,
        "earliest_us": clock.interval.map(|now| now.earliest().micros()),
        "latest_us": clock.interval.map(|now| now.latest().micros()),
        "epsilon_us": clock.interval.map(|now| now.epsilon_us()),
        "remark": clock.remark,
    })
}

fn line(at: Duration, clock: &Clock<'_>) -> String {
    let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\"\""));
    let cell = |number: Option<u64>| number.map_or(String::new(), |number| number.to_string());
    let interval = clock.interval;
    [
        at.as_millis().to_string(),
        clock.node.clone(),
        quoted(clock.zone),
        quoted(clock.clock),
        cell(interval.map(|now| now.earliest().micros())),
        cell(interval.map(|now| now.latest().micros())),
        cell(interval.map(|now| now.epsilon_us())),
        quoted(clock.remark),
    ]
    .join(",")
}

/// Checks that every server's clock has a bound. A draining server may already have stopped, so it
/// need not respond.
///
/// # Errors
/// A server has no bound, or does not answer.
pub fn all_bounded(cluster: &ClusterState) -> Result<(), String> {
    let draining =
        |node| cluster.map.nodes.get(node).is_some_and(|info| info.state == NodeState::Draining);
    for (node, answer) in &cluster.answers {
        match answer {
            Ok(answer) if answer.now.is_none() => {
                return Err(format!("the clock of {node} has no bound"));
            }
            Err(_) if !draining(node) => return Err(format!("{node} does not answer")),
            _ => {}
        }
    }
    Ok(())
}
