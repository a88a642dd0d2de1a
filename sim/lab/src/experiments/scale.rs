//! Throughput with 3, 9, 27 and 81 servers, and the part that stops growing first.

use super::prepared::{Prepared, play_all, scenario};
use crate::Report;
use crate::report::scenario::cell;
use crate::report::{Axis, Chart, Style, Table};
use crate::run::Outcome;
use crate::scenario::Scenario;
use crate::statistics::highest;
use crate::{LabError, Parameter, Progress, Setup};
use proto::{GroupId, NodeId};
use sim::Party;

pub const EXPERIMENT: Prepared = Prepared {
    name: "scale",
    title: "From 3 to 81 servers",
    question: "Does throughput grow with the servers, and which part stops growing first?",
    parameters: &[
        Parameter::count(
            "servers",
            "",
            81,
            (9, 81),
            "the most; each point has three times as many",
        ),
        Parameter::count("rounds", "", 100, (30, 1_000), "transactions of each client"),
    ],
    run,
};

const SERVERS: [usize; 4] = [3, 9, 27, 81];
const ROOT_LEADER: NodeId = NodeId(1);
const ACCOUNTS_PER_BRANCH: usize = 30;

fn scenario_of(servers: usize, has_index: bool, setup: &Setup) -> Scenario {
    let mut script = vec![
        "CREATE TABLE account (branch INT64, id INT64, units INT64) PRIMARY KEY (branch, id)"
            .into(),
    ];
    script.extend(has_index.then(|| "CREATE INDEX by_units ON account (units)".into()));
    script.push(format!(
        "INSERT INTO account (branch, id, units) SELECT branch, id, 0 FROM \
         UNNEST(GENERATE_ARRAY(1, {servers})) AS branch, \
         UNNEST(GENERATE_ARRAY(1, {ACCOUNTS_PER_BRANCH})) AS id"
    ));
    script.extend((2..=servers).map(|at| format!("MOVE DIRECTORY account ({at}) TO GROUP {at}")));
    let [a, b] = ["a", "b"].map(|name| format!("WHERE branch = @{name} AND id = @id"));
    let branch = format!("{{ min = 1, max = {servers} }}");
    let id = format!("id = {{ min = 1, max = {ACCOUNTS_PER_BRANCH} }}");
    let add = "UPDATE account SET units = units + 1";
    let transactions = format!(
        r#"
        [[workload.transactions]]
        name = "read"
        weight = 5
        sql = "SELECT units FROM account {a}"
        parameters = {{ a = {branch}, {id} }}
        [[workload.transactions]]
        name = "deposit"
        weight = 4
        sql = "{add} {a}"
        parameters = {{ a = {branch}, {id} }}
        [[workload.transactions]]
        name = "transfer"
        sql = "{add} {a}; UPDATE account SET units = units - 1 {b}"
        parameters = {{ a = {branch}, b = {branch}, {id} }}"#
    );
    let text = format!("{}setup = {script:?}\n{transactions}", include_str!("scale.toml"));
    let counts = ["servers", "leaders", "clients"].map(|key| (key, servers.to_string()));
    let rounds = ("rounds", setup.count("rounds").to_string());
    let mut scenario = scenario(&text, &[&counts[..], &[rounds]].concat());
    scenario.workload.warm_up =
        Some("SELECT SUM(units + id) FROM account@{FORCE_INDEX=_BASE_TABLE}");
    scenario
}

/// What one run shows.
struct Point {
    servers: usize,
    per_second: f64,
    /// The transactions for each message of the busiest server, without those of the root group.
    capacity: f64,
    /// The requests for each transaction, without those to the root group.
    requests: f64,
    root_requests_per_second: f64,
}

fn point(servers: usize, outcome: &Outcome) -> Point {
    let samples = outcome.journal.timings.values().flat_map(|timing| &timing.samples);
    // Clients end at different times, so count only the time in which each was busy.
    let seconds = samples.map(|sample| sample.latency_ms / 1_000.0).sum::<f64>() / servers as f64;
    let done = outcome.done() as f64;
    let to_root = outcome.requests.get(&GroupId::ROOT).copied().unwrap_or(0) as f64;
    let messages = outcome.traffic.iter().filter_map(|(party, messages)| match party {
        Party::Server(ROOT_LEADER) => Some(*messages as f64 - 2.0 * to_root),
        Party::Server(_) => Some(*messages as f64),
        _ => None,
    });
    Point {
        servers,
        per_second: done / seconds,
        capacity: done / highest(messages),
        requests: (outcome.requests.values().sum::<u64>() as f64 - to_root) / done,
        root_requests_per_second: to_root / seconds,
    }
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let counts = SERVERS.into_iter().filter(|count| *count as u64 <= setup.count("servers"));
    let runs: Vec<_> = counts.flat_map(|count| [(count, false), (count, true)]).collect();
    let scenarios = runs.iter().map(|(count, has_index)| scenario_of(*count, *has_index, setup));
    let outcomes = play_all(&scenarios.collect::<Vec<_>>(), setup, progress)?;
    let points = runs.iter().zip(&outcomes).map(|((count, _), outcome)| point(*count, outcome));
    let points: Vec<Point> = points.collect();
    let pairs = points.as_chunks::<2>().0;
    present(study, pairs);
    let ([first, first_indexed], [last, last_indexed]) = (&pairs[0], &pairs[pairs.len() - 1]);
    let [throughput, capacity, with_index] = [
        ("growth of throughput", last.per_second / first.per_second),
        ("growth of capacity", last.capacity / first.capacity),
        ("growth of capacity with the index", last_indexed.capacity / first_indexed.capacity),
    ]
    .map(|(name, growth)| study.figure(name, "times", growth));
    study.summarize(format!(
        "{} servers have {throughput:.1} times the throughput of 3, and {capacity:.1} times their \
         capacity. With an index that stays in one group, they have {with_index:.1} times.",
        last.servers
    ));
    let times = |value: f64| format!("{value:.1} times");
    let least = 0.75 * (last.servers / first.servers) as f64;
    let expected = format!("over {}: three quarters of the growth of the servers", times(least));
    study.find("throughput", times(throughput), expected, throughput > least);
    let requests = last.requests / first.requests;
    let expected = "below 1.5 times: no request for each group";
    study.find("requests for a transaction", times(requests), expected, requests < 1.5);
    let more_requests = last.root_requests_per_second - first.root_requests_per_second;
    let root = more_requests / (last.servers - first.servers) as f64;
    let expected = "at most 10: a client only renews its schema lease";
    let measured = format!("{root:.1} a second for each further client");
    study.find("requests to the root group", measured, expected, root <= 10.0);
    let expected = "less than without the index";
    study.find("capacity with the index", times(with_index), expected, with_index < capacity);
    study.note(
        "Each client runs SQL without a pause: five reads, four deposits and one transfer between \
         two groups in ten. Simulated servers need no processor time, so throughput shows only the \
         protocol's waits. Capacity is the transactions for each message of the busiest server. In \
         a short run, chance makes one of many servers busier than the rest. A real cluster splits \
         a busy index; the laboratory moves no range by itself.",
    );
    study.note(
        "The requests to the root group grow with the client processes, not with their \
         transactions. They have a column of their own, and do not count for the capacity.",
    );
    Ok(())
}

/// Each pair has a run without the index, and one with it.
fn present(study: &mut Report, pairs: &[[Point; 2]]) {
    let columns = [
        "servers",
        "transactions/s",
        "capacity",
        "capacity, index in one group",
        "requests for a transaction",
        "root requests/s",
    ];
    let mut table = Table::new("Growth", &columns);
    let mut lines: [Vec<(f64, f64)>; 3] = Default::default();
    let [first, first_indexed] = &pairs[0];
    for [plain, indexed] in pairs {
        let growth = [
            plain.per_second / first.per_second,
            plain.capacity / first.capacity,
            indexed.capacity / first_indexed.capacity,
        ];
        lines.iter_mut().zip(growth).for_each(|(line, y)| line.push((plain.servers as f64, y)));
        table.row(vec![
            plain.servers.to_string(),
            cell(plain.per_second, 0),
            cell(growth[1], 1),
            cell(growth[2], 1),
            cell(plain.requests, 1),
            cell(plain.root_requests_per_second, 0),
        ]);
    }
    study.tabulate(table);
    let [throughput, capacity, with_index] = lines;
    study.draw(
        Chart::new("Growth", Axis::new("servers", ""), Axis::new("", "times that of 3 servers"))
            .series("throughput", Style::Line, throughput)
            .series("capacity", Style::Line, capacity)
            .series("capacity, index in one group", Style::Line, with_index),
    );
}
