//! Commit latency as ε grows, and as replication takes longer.

use super::support::stage::{Stage, in_turn, steady};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{as_ms, mean, ms_ns, ms_us};
use crate::report::{Axis, Chart, Report, Style, Table};
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use rand::RngExt;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use sim::world::stream;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use truetime::providers::Skew;
use txn::client::ClientConfig;

/// Duration of a disk sync, in milliseconds.
const SYNC_MS: f64 = 0.1;

/// The lease and the client's time-out. Both outlast the slowest commit that can be asked for.
const PATIENCE_MS: u64 = 4_000;

const PARAMETERS: &[Parameter] = &[
    Parameter::measure(
        "epsilon_max",
        "ms",
        20.0,
        (2.0, 100.0),
        "the largest half-width of a clock",
    ),
    Parameter::count("points", "", 20, (4, 200), "steps from no ε to the largest"),
    Parameter::measure("client_delay", "ms", 0.5, (0.01, 50.0), "one-way client-server delay"),
    Parameter::measure(
        "replica_delay",
        "ms",
        2.0,
        (0.05, 50.0),
        "one-way delay between servers; a quarter of it and four times it are also tried",
    ),
    Parameter::count(
        "commits",
        "",
        40,
        (5, 10_000),
        "commits measured at each point, one after the other",
    ),
];

/// The experiment that measures the cost of commit wait.
pub struct CommitWait;

/// One data point. All times are in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Point {
    /// The half-width of every clock's interval.
    pub epsilon_ms: f64,
    /// The one-way delay between servers.
    pub replica_delay_ms: f64,
    /// The one-way delay between client and server.
    pub client_delay_ms: f64,
    /// The number of commits.
    pub commits: u32,
    /// The seed of the world.
    pub seed: u64,
}

impl Point {
    /// The time until a quorum holds a write: the message to a follower, the follower's disk sync,
    /// and the answer. The leader's own sync ends earlier.
    pub fn replication_ms(&self) -> f64 {
        2.0 * self.replica_delay_ms + SYNC_MS
    }

    /// The predicted commit latency: the round trip to the leader, plus replication (X5) or commit
    /// wait (X8), whichever is longer. The commit timestamp is the leader's `latest` when the
    /// request arrives (X7). The wait ends 2ε later, when the leader's `earliest` has passed that
    /// timestamp.
    pub fn predicted_ms(&self) -> f64 {
        2.0 * self.client_delay_ms + self.replication_ms().max(2.0 * self.epsilon_ms)
    }

    /// Whether a commit waits longer for the clock than for replication.
    pub fn waits(&self) -> bool {
        2.0 * self.epsilon_ms > self.replication_ms()
    }
}

/// Measures the mean commit latency of a client that commits transactions back to back, in
/// milliseconds of absolute time.
///
/// # Errors
/// Fails if a checker finds a violation, or if the commits do not finish.
pub fn measure(point: Point) -> Result<f64, Violation> {
    let options = Options {
        epsilon_us: ms_us(point.epsilon_ms),
        latency_us: (ms_us(point.replica_delay_ms), ms_us(point.replica_delay_ms)),
        client_latency_us: (ms_us(point.client_delay_ms), ms_us(point.client_delay_ms)),
        sync_us: (ms_us(SYNC_MS), ms_us(SYNC_MS)),
        lease_ms: PATIENCE_MS,
        ..Options::quiet()
    };
    let mut rng = stream(point.seed, 40);
    let epsilon_ns = ms_ns(point.epsilon_ms);
    let clocks: Vec<Skew> = (0..options.nodes)
        .map(|_| steady((rng.random_range(-0.9..=0.9) * epsilon_ns as f64) as i64, epsilon_ns))
        .collect();
    let leaders = in_turn(options.groups, options.nodes);
    let mut stage = Stage::open(point.seed, options, &clocks, &leaders)?;
    let config = ClientConfig { attempt_ms: PATIENCE_MS, ..ClientConfig::default() };
    let (client, _) = stage.client_of(stage.world.nodes(), config);
    let absolute = stage.world.absolute();
    let took = Arc::new(Mutex::new(Vec::new()));
    let taken = took.clone();
    let work = async move {
        for number in 0..=point.commits {
            let began_ns = absolute.load(Ordering::Relaxed);
            let Ok(txn) = client.begin() else { return };
            txn.put(Bytes::from_static(b"row"), Bytes::from(number.to_string()));
            // The first commit is not measured, because the client has to find the leader.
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
    Ok(mean(&took))
}

/// The slope of a least-squares line.
fn slope(points: &[(f64, f64)]) -> f64 {
    let (xs, ys): (Vec<f64>, Vec<f64>) = points.iter().copied().unzip();
    let x = mean(&xs);
    let y = mean(&ys);
    let rise: f64 = points.iter().map(|(a, b)| (a - x) * (b - y)).sum();
    rise / points.iter().map(|(a, _)| (a - x) * (a - x)).sum::<f64>()
}

impl Experiment for CommitWait {
    fn name(&self) -> &'static str {
        "commit-wait"
    }

    fn question(&self) -> &'static str {
        "What does an uncertain clock cost: how does commit latency grow with ε?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let steps = setup.count("points");
        let delays: Vec<f64> =
            [0.25, 1.0, 4.0].iter().map(|times| times * setup.get("replica_delay")).collect();
        let mut points = Vec::new();
        for delay in &delays {
            for step in 0..=steps {
                points.push(Point {
                    epsilon_ms: setup.get("epsilon_max") * step as f64 / steps as f64,
                    replica_delay_ms: *delay,
                    client_delay_ms: setup.get("client_delay"),
                    commits: setup.count("commits") as u32,
                    seed: seed_of(setup.seed(), points.len() as u64),
                });
            }
        }
        progress.begin(points.len() as u64);
        let took = sweep(&points, progress, |point| guarded(|| measure(*point)).map_err(failed))?;
        let measured: Vec<(Point, f64)> = points.into_iter().zip(took).collect();
        Ok(self.report(setup, &delays, &measured))
    }
}

impl CommitWait {
    fn report(&self, setup: &Setup, delays: &[f64], measured: &[(Point, f64)]) -> Report {
        let mut report = Report::new(self, "Commit wait: hidden, then 2ε̄", setup);
        let error = |(point, ms): &(Point, f64)| (ms / point.predicted_ms() - 1.0).abs() * 100.0;
        let worst = measured.iter().map(error).fold(0.0, f64::max);
        let waiting: Vec<_> = measured.iter().filter(|(point, _)| point.waits()).copied().collect();
        let hidden: Vec<_> = measured.iter().filter(|(point, _)| !point.waits()).copied().collect();
        let worst_waiting = waiting.iter().map(error).fold(0.0, f64::max);
        let mut slopes = Vec::new();
        let epsilon = Axis::new("ε̄", "ms");
        let latency = Axis::new("commit latency", "ms");
        let mut chart = Chart::new("Commit latency against ε", epsilon, latency).caption(
            "Flat while replication takes longer than the wait, which runs beside it; then two \
             milliseconds more for each millisecond of ε.",
        );
        let columns =
            ["replication (ms)", "ε̄ (ms)", "measured (ms)", "predicted (ms)", "difference (%)"];
        let mut table = Table::new("Commit latency", &columns);
        for (delay, reach) in delays.iter().zip(["near", "given", "far"]) {
            let mine: Vec<_> =
                measured.iter().filter(|(point, _)| point.replica_delay_ms == *delay).collect();
            let line = |y: fn(&(Point, f64)) -> f64| {
                mine.iter().map(|at| (at.0.epsilon_ms, y(at))).collect::<Vec<_>>()
            };
            let took = line(|at| at.1);
            let said = line(|at| at.0.predicted_ms());
            let replication = mine.first().map_or(0.0, |at| at.0.replication_ms());
            let name = format!("replication {replication:.1} ms");
            chart = chart.series(&name, Style::Points, took);
            chart = chart.series(format!("{name}, predicted"), Style::Dashed, said);
            let beyond: Vec<(f64, f64)> =
                mine.iter().filter(|at| at.0.waits()).map(|at| (at.0.epsilon_ms, at.1)).collect();
            if beyond.len() > 1 {
                slopes.push(slope(&beyond));
            }
            let longest = mine.last().map_or(f64::NAN, |at| at.1);
            report.figure(format!("commit at the largest ε, {reach} replicas"), "ms", longest);
            for at in mine.iter().rev().step_by((mine.len() / 5).max(1)).rev() {
                let (point, ms) = at;
                let cells = [replication, point.epsilon_ms, *ms, point.predicted_ms(), error(at)];
                table.row(cells.iter().map(|cell| format!("{cell:.2}")).collect());
            }
        }
        report.draw(chart);
        report.tabulate(table);
        let steepness = mean(&slopes);
        let flat = hidden.iter().map(error).fold(0.0, f64::max);
        report.summarize(if slopes.is_empty() {
            "The wait is shorter than replication at all points, and costs nothing.".into()
        } else {
            format!(
                "A commit waits 2ε̄, beside its replication: the wait costs nothing until 2ε̄ is \
                 longer than that, and {steepness:.2} ms for each ms of ε from there."
            )
        });
        if !waiting.is_empty() {
            report.find(
                "commit latency where the wait is longer than replication",
                format!("at most {worst_waiting:.1} % off"),
                "round trip + 2ε̄, within 10 %",
                worst_waiting <= 10.0,
            );
        }
        if !hidden.is_empty() {
            report.find(
                "commit latency where replication is longer than the wait",
                format!("at most {flat:.1} % off"),
                "round trip + replication, within 10 %",
                flat <= 10.0,
            );
        }
        report.find(
            "commit latency at all points",
            format!("at most {worst:.1} % off"),
            "round trip + max(replication, 2ε̄), within 10 %",
            worst <= 10.0,
        );
        if !slopes.is_empty() {
            report.figure("increase with each ms of ε", "ms", steepness);
            report.find(
                "increase with each ms of ε where the wait is longer",
                format!("{steepness:.3} ms"),
                "2 ms, within 5 %",
                (steepness - 2.0).abs() <= 0.1,
            );
        }
        report.note(
            "One client commits blind writes to one group of three replicas, one after the other. \
             The prediction is the round trip to the leader, plus replication (to a follower, its \
             disk sync, and back) or commit wait, whichever is longer. The commit timestamp s is \
             the leader's latest when the request arrives, so its earliest passes s 2ε later. A \
             request that finds an earlier s still in the future would wait longer, but this \
             client waits for each commit before the next.",
        );
        report.note(
            "The error of every clock is constant and within ε. The error itself costs nothing: a \
             commit waits for the possible error of its leader's clock, not for the actual one.",
        );
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn the_wait_is_hidden_by_replication_and_then_twice_epsilon() {
        let overrides = [("points".into(), "10".into()), ("commits".into(), "10".into())];
        let setup = Setup::new(PARAMETERS, 1, &overrides).unwrap();
        let report = CommitWait.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        let point = |epsilon_ms| Point {
            epsilon_ms,
            replica_delay_ms: 2.0,
            client_delay_ms: 0.5,
            commits: 10,
            seed: 3,
        };
        let took = |epsilon_ms| measure(point(epsilon_ms)).unwrap();
        let none = took(0.0);
        let little = took(1.0);
        let much = took(10.0);
        assert!((none - 5.1).abs() < 0.1, "{none}");
        assert!((little - none).abs() < 0.05, "{little} is {none}: hidden");
        assert!((much - 21.0).abs() < 0.1, "{much}: 1 ms of round trip, 20 ms of wait");
    }
}
