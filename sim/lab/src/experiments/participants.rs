//! Commit latency as more groups take part in a transaction.

use super::support::stage::{Stage, key_in, steady};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{as_ms, mean, ms_ns, ms_us};
use crate::report::{Axis, Chart, Report, Style, Table, number};
use crate::statistics::{deviation, percentile};
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use proto::request::LockMode;
use proto::{GroupId, Key, NodeId};
use rand::RngExt;
use sim::Replicas;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use sim::world::{World, stream};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Table 4 of the Spanner paper: groups, and the mean and 99th percentile of a commit in ms.
const TABLE_4: [(u32, f64, f64); 8] = [
    (1, 17.0, 75.0),
    (2, 24.5, 87.6),
    (5, 31.5, 104.5),
    (10, 30.0, 95.6),
    (25, 35.5, 100.4),
    (50, 42.7, 93.7),
    (100, 71.4, 131.2),
    (200, 150.5, 320.3),
];

/// The paper's cluster. A group has one replica in each zone.
const ZONES: u32 = 3;
const SERVERS_PER_ZONE: u32 = 25;

const PARAMETERS: &[Parameter] = &[
    Parameter::measure("epsilon", "ms", 4.0, (0.0, 50.0), "half-width of every clock"),
    Parameter::measure("client_delay", "ms", 0.5, (0.01, 50.0), "one-way client-server delay"),
    Parameter::measure(
        "replica_delay",
        "ms",
        1.0,
        (0.05, 50.0),
        "shortest one-way delay between servers; the usual maximum is three times that",
    ),
    Parameter::measure(
        "sync",
        "ms",
        2.0,
        (0.1, 50.0),
        "longest disk sync; the shortest takes a tenth of it",
    ),
    Parameter::count("commits", "", 100, (3, 1_000), "commits measured at each point"),
];

/// The experiment that varies the number of groups in a transaction.
pub struct Participants;

#[derive(Clone, Copy, Debug)]
struct Point {
    /// The number of groups that take part in a transaction.
    groups: u32,
    /// Whether the transaction writes to one group and only reads from the others.
    only_read: bool,
    epsilon_ms: f64,
    client_delay_ms: f64,
    replica_delay_ms: f64,
    sync_ms: f64,
    commits: u32,
    seed: u64,
}

/// Spreads the replicas and the leaders evenly. Servers without a replica are left out.
fn open(point: Point) -> Result<Stage, Violation> {
    let delay_us = ms_us(point.replica_delay_ms);
    let options = Options {
        nodes: ZONES * point.groups.min(SERVERS_PER_ZONE),
        groups: point.groups,
        epsilon_us: ms_us(point.epsilon_ms),
        latency_us: (delay_us, 3 * delay_us),
        client_latency_us: (ms_us(point.client_delay_ms), ms_us(point.client_delay_ms)),
        sync_us: (ms_us(point.sync_ms / 10.0), ms_us(point.sync_ms)),
        ..Options::quiet()
    };
    let mut rng = stream(point.seed, 40);
    let epsilon_ns = ms_ns(point.epsilon_ms);
    let server = |index: u32, zone: u32| NodeId(1 + index % SERVERS_PER_ZONE * ZONES + zone);
    let members =
        |index| (GroupId(index + 1), (0..ZONES).map(|zone| server(index, zone)).collect());
    let replicas: Replicas = (0..point.groups).map(members).collect();
    let mut world = World::with_replicas(point.seed, options, replicas);
    world.allow_events(u64::MAX);
    world.measure_only();
    for node in world.nodes() {
        let offset_ns = (rng.random_range(-0.9..=0.9) * epsilon_ns as f64) as i64;
        world.skew(node).set(|skew| *skew = steady(offset_ns, epsilon_ns));
    }
    let leaders: Vec<NodeId> =
        (0..point.groups).map(|index| server(index, index % ZONES)).collect();
    world.run_for(500_000)?; // a transfer needs a leader
    let mut stage = Stage::around(point.seed, world, &leaders)?;
    stage.world.measure_only();
    Ok(stage)
}

/// Measures the latency of each commit, in milliseconds of absolute time. Commits run one at a
/// time.
fn measure(point: Point) -> Result<Vec<f64>, Violation> {
    let mut stage = open(point)?;
    let keys: Vec<Key> = (1..=point.groups)
        .map(|group| key_in(GroupId(group), point.groups, &format!("row-{group}")))
        .collect();
    let client = stage.client();
    let absolute = stage.world.absolute();
    let took = Arc::new(Mutex::new(Vec::new()));
    let taken = took.clone();
    let work = async move {
        for number in 0..=point.commits {
            let Ok(txn) = client.begin() else { return };
            let (first, others) = keys.split_first().expect("a group at least");
            let value = Bytes::from(number.to_string());
            txn.put(first.clone(), value.clone());
            if point.only_read {
                if txn.get_many(others, LockMode::Shared).await.is_err() {
                    return;
                }
            } else {
                others.iter().for_each(|key| txn.put(key.clone(), value.clone()));
            }
            let began_ns = absolute.load(Ordering::Relaxed);
            // The first commit is not measured, because the client has to find the leaders.
            if txn.commit().await.is_ok() && number > 0 {
                taken.lock().push(as_ms(absolute.load(Ordering::Relaxed) - began_ns));
            }
        }
    };
    stage.world.spawn(work.boxed());
    let ended = stage.world.run(600_000_000)?;
    let took = took.lock();
    if !ended || took.len() != point.commits as usize {
        let message = format!("{} of {} commits ended", took.len(), point.commits);
        return Err(Violation::new("progress", "P8", message));
    }
    Ok(took.clone())
}

impl Experiment for Participants {
    fn name(&self) -> &'static str {
        "participants"
    }

    fn question(&self) -> &'static str {
        "How does commit latency grow with the number of groups?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let mut points = Vec::new();
        for only_read in [false, true] {
            for (groups, ..) in TABLE_4 {
                points.push(Point {
                    groups,
                    only_read,
                    epsilon_ms: setup.get("epsilon"),
                    client_delay_ms: setup.get("client_delay"),
                    replica_delay_ms: setup.get("replica_delay"),
                    sync_ms: setup.get("sync"),
                    // Only the 99th percentile needs many commits.
                    commits: setup.count("commits").div_ceil(if only_read { 5 } else { 1 }) as u32,
                    seed: seed_of(setup.seed(), points.len() as u64),
                });
            }
        }
        progress.begin(points.len() as u64);
        let took = sweep(&points, progress, |point| guarded(|| measure(*point)).map_err(failed))?;
        let (written, read) = took.split_at(TABLE_4.len());
        Ok(self.report(setup, written, read))
    }
}

/// Draws and tabulates the latencies for each row of Table 4.
fn present(report: &mut Report, written: &[Vec<f64>], read: &[Vec<f64>]) {
    let columns = [
        "groups",
        "mean",
        "±",
        "99th percentile",
        "mean, one group written",
        "paper: mean",
        "paper: 99th percentile",
    ];
    let mut table = Table::new("Commit latency (ms)", &columns);
    let mut lines: [Vec<(f64, f64)>; 6] = Default::default();
    for (((groups, paper, paper_tail), all), one) in TABLE_4.into_iter().zip(written).zip(read) {
        let row = [mean(all), deviation(all), percentile(all, 99.0), mean(one), paper, paper_tail];
        table.row([groups.to_string()].into_iter().chain(row.map(|ms| number(ms, 1))).collect());
        lines.iter_mut().zip(row).for_each(|(line, ms)| line.push((f64::from(groups), ms)));
    }
    report.tabulate(table);
    let [all, _, tail, one, paper, paper_tail] = lines;
    let chart =
        |title| Chart::new(title, Axis::new("groups", ""), Axis::new("commit latency", "ms"));
    report.draw(
        chart("Commit latency against groups that take part")
            .caption(
                "Prepares run in parallel, so a commit waits for the slowest one. Each further \
                 group adds a little, not a round trip.",
            )
            .series("all groups written", Style::Line, all)
            .series("one written, the others read", Style::Line, one)
            .series("the paper's Table 4", Style::Dashed, paper),
    );
    report.draw(
        chart("The 99th percentile").series("all groups written", Style::Line, tail).series(
            "the paper's Table 4",
            Style::Dashed,
            paper_tail,
        ),
    );
}

impl Participants {
    fn report(&self, setup: &Setup, written: &[Vec<f64>], read: &[Vec<f64>]) -> Report {
        let mut report = Report::new(self, "Two-phase commit over many groups (Table 4)", setup);
        present(&mut report, written, read);
        let row = |groups: u32| TABLE_4.partition_point(|(fewer, ..)| *fewer < groups);
        let one = report.figure("commit over 1 group", "ms", mean(&written[row(1)]));
        let [two, fifty, most] = [2, 50, 200].map(|groups| {
            report.figure(format!("commit over {groups} groups"), "ms", mean(&written[row(groups)]))
        });
        let tail = percentile(&written[row(200)], 99.0);
        report.figure("99th percentile over 200 groups", "ms", tail);
        let is_hidden = fifty <= 1.05 * one;
        let lesson = if is_hidden {
            "Commit wait or the client's delay hides the second phase."
        } else if two <= 1.05 * one {
            "Commit wait hides the second phase of a few groups."
        } else {
            "The second phase has a fixed cost, and each further group costs very little."
        };
        report.summarize(format!(
            "One group commits in {one:.1} ms, two in {two:.1}, fifty in {fifty:.1} and 200 in \
             {most:.1} (99th percentile: {tail:.1}). {lesson}"
        ));
        report.find(
            "fifty groups, compared with one",
            format!("{:.1} times", fifty / one),
            "at most 3 times (the paper: 2.5)",
            fifty <= 3.0 * one,
        );
        report.find(
            "fifty groups, compared with two",
            format!("{:.1} times", fifty / two),
            "at most 2 times (the paper: 1.7)",
            fifty <= 2.0 * two,
        );
        let read = mean(&read[row(50)]);
        report.find(
            "fifty groups of which one is written, compared with all written",
            format!("{:.2} times", read / fifty),
            if is_hidden {
                "any: the second phase is hidden"
            } else {
                "less: read-only participants log nothing"
            },
            read < fifty || is_hidden,
        );
        report.note(
            "One client commits one transaction after the other. The latency is the time from the \
             call to its answer. Delays between servers and durations of syncs vary, so with more \
             groups the slowest one is slower. As in the paper, there are three zones of 25 \
             servers. Simulated servers need no processor time and never stall, so the paper's \
             rise beyond 50 groups and its long tail do not appear.",
        );
        report
    }
}
