//! Figure 6 of the paper: percentiles of ε over a fleet of time daemons.

use super::prepared::Prepared;
use crate::Report;
use crate::experiments::support::sweep::{seed_of, sweep};
use crate::experiments::support::{as_ms, ms_ns};
use crate::poller::{Content, Environment, Poller};
use crate::report::scenario::cell;
use crate::report::{Axis, Chart, Style, Table, number};
use crate::statistics::percentile;
use crate::{LabError, Parameter, Progress, Setup};
use rand::RngExt;
use sim::world::stream;
use std::ops::Range;
use truetime::SeededRng;
use truetime::daemon::{Daemon, DaemonConfig};

pub const EXPERIMENT: Prepared = Prepared {
    name: "epsilon-fleet",
    title: "ε over a fleet (Figure 6)",
    question: "How large is ε on thousands of machines, and what makes its tail?",
    parameters: &[
        Parameter::count(
            "machines",
            "",
            3_000,
            (1_000, 50_000),
            "time daemons, in 12 data centres",
        ),
        Parameter::measure("poll", "s", 30.0, (10.0, 60.0), "interval between polls"),
        Parameter::measure(
            "span",
            "km",
            2_200.0,
            (1_000.0, 20_000.0),
            "distance of the outermost data centres",
        ),
        Parameter::measure(
            "congestion",
            "ms",
            2.0,
            (0.5, 20.0),
            "mean queueing delay of a poll on a congested link",
        ),
    ],
    run,
};

const CENTRES: u64 = 12;
/// A daemon polls three masters in its own data centre, and two this many centres away.
const MASTER_DISTANCES: [f64; 5] = [0.0, 0.0, 0.0, 2.0, 6.0];
const FIBRE_MS_PER_KM: f64 = 0.005;
/// The least delay inside a data centre, and the mean of what comes on top.
const LOCAL_MS: (f64, f64) = (0.2, 0.1);

const MINUTE_NS: u64 = 60_000_000_000;
/// The absolute time of minute 0. The daemons start five minutes earlier.
const ZERO_NS: u64 = 1_000 * MINUTE_NS;

/// The phases, in minutes.
const CONGESTED: Range<u64> = 0..10;
const REPAIRED: Range<u64> = 10..20;
const MAINTENANCE: Range<u64> = 20..26;
const MINUTES: u64 = 32;
/// The part of the polls that meet congestion, before and after the repair.
const CONGESTED_POLLS: (f64, f64) = (0.03, 0.002);

const PERCENTILES: [f64; 3] = [90.0, 99.0, 99.9];

struct Host<'s> {
    setup: &'s Setup,
    centre: u64,
    drift: f64,
    /// The queueing delay of the current poll. Its requests share the machine's link.
    queue_ms: f64,
    rng: SeededRng,
}

impl Host<'_> {
    fn exponential(&mut self, mean: f64) -> f64 {
        -mean * (1.0 - self.rng.random::<f64>()).ln()
    }
}

impl Environment for Host<'_> {
    fn local_ns(&self, at_ns: u64) -> u64 {
        at_ns.saturating_add_signed((at_ns as f64 * self.drift) as i64)
    }

    fn ask(&mut self, master: usize, at_ns: u64) -> Option<(u64, Content)> {
        let minute = at_ns.saturating_sub(ZERO_NS) / MINUTE_NS;
        if master == 0 {
            let part =
                if CONGESTED.contains(&minute) { CONGESTED_POLLS.0 } else { CONGESTED_POLLS.1 };
            let mean_ms =
                if self.rng.random_bool(part) { self.setup.get("congestion") } else { 0.0 };
            self.queue_ms = self.exponential(mean_ms);
        }
        if self.centre == 0 && (1..=2).contains(&master) && MAINTENANCE.contains(&minute) {
            return None;
        }
        let km = MASTER_DISTANCES[master] * self.setup.get("span") / (CENTRES - 1) as f64;
        let fixed_ms = LOCAL_MS.0 + km * FIBRE_MS_PER_KM + self.queue_ms;
        let asked_ns = at_ns + ms_ns(fixed_ms + self.exponential(LOCAL_MS.1));
        Some((
            asked_ns + ms_ns(fixed_ms + self.exponential(LOCAL_MS.1)),
            Some((asked_ns, asked_ns)),
        ))
    }
}

/// A clock right after a poll.
struct Sample {
    minute: u64,
    epsilon_ms: f64,
    is_true: bool,
}

fn measure(machine: u64, setup: &Setup) -> Vec<Sample> {
    let mut rng = stream(seed_of(setup.seed(), machine), 0);
    let masters = (1..=MASTER_DISTANCES.len()).map(|number| format!("m{number}")).collect();
    let poll_ns = ms_ns(1e3 * setup.get("poll"));
    let config = DaemonConfig { poll_ns, ..DaemonConfig::new(masters, rng.random()) };
    let mut poller =
        Poller::new(Daemon::new(config), ZERO_NS - 5 * MINUTE_NS - rng.random_range(0..poll_ns));
    let drift = rng.random_range(-50e-6..50e-6);
    let mut host = Host { setup, centre: machine % CENTRES, drift, queue_ms: 0.0, rng };
    let mut samples = Vec::new();
    while let Some(at_ns) = poller.next_bound(ZERO_NS + MINUTES * MINUTE_NS - 1, &mut host) {
        let Some(since_ns) = at_ns.checked_sub(ZERO_NS) else { continue };
        let now =
            poller.bound.read(host.local_ns(at_ns), "fleet").ok().map(|reading| reading.interval);
        samples.push(Sample {
            minute: since_ns / MINUTE_NS,
            epsilon_ms: now.map_or(f64::INFINITY, |now| as_ms(now.epsilon_us() * 1_000)),
            is_true: now.is_some_and(|now| {
                (now.earliest().micros()..=now.latest().micros()).contains(&(at_ns / 1_000))
            }),
        });
    }
    samples
}

fn run(study: &mut Report, setup: &Setup, progress: &dyn Progress) -> Result<(), LabError> {
    let machines: Vec<u64> = (0..setup.count("machines")).collect();
    progress.begin(machines.len() as u64);
    let samples = sweep(&machines, progress, |machine| Ok(measure(*machine, setup)))?;
    let samples: Vec<Sample> = samples.into_iter().flatten().collect();
    let percentiles = |minutes: Range<u64>| {
        let within = samples.iter().filter(|sample| minutes.contains(&sample.minute));
        let epsilons: Vec<f64> = within.map(|sample| sample.epsilon_ms).collect();
        PERCENTILES.map(|percent| percentile(&epsilons, percent))
    };
    let phases = [CONGESTED, REPAIRED, MAINTENANCE].map(percentiles);
    present(
        study,
        phases,
        &(0..MINUTES).map(|minute| percentiles(minute..minute + 1)).collect::<Vec<_>>(),
    );
    let [congested, repaired, maintenance] = phases;
    let usual = study.figure("90th percentile", "ms", repaired[0]);
    let tail = study.figure("99.9th percentile", "ms", repaired[2]);
    let long_tail = study.figure("99.9th percentile with congestion", "ms", congested[2]);
    let risen = study.figure("99th percentile without two masters", "ms", maintenance[1]);
    study.summarize(format!(
        "Right after a poll, ε is at most {usual:.2} ms on nine of ten machines. Congestion makes \
         the tail: its repair brings the 99.9th percentile from {long_tail:.2} to {tail:.2} ms. \
         While one data centre lacks two masters, the 99th percentile is {risen:.2} ms."
    ));
    let change = |from: f64, to: f64| format!("from {from:.2} to {to:.2} ms");
    study.find(
        "99.9th percentile when the network is repaired",
        change(long_tail, tail),
        "falls, as in the paper",
        tail < long_tail,
    );
    study.find(
        "99th percentile when two masters are shut down",
        change(repaired[1], risen),
        "rises, as in the paper",
        risen > repaired[1],
    );
    let wrong = samples.iter().filter(|sample| !sample.is_true).count();
    study.find(
        "polls without a true interval",
        format!("{wrong} of {}", number(samples.len() as f64, 0)),
        "none",
        wrong == 0,
    );
    study.note(
        "Each machine runs the production time daemon. As in the paper, ε is sampled right after a \
         poll, which leaves out the sawtooth. A majority of five masters must agree, so without two \
         of the three near ones, ε depends on far ones. The paper prints curves and no numbers. \
         The delays and the congestion here are assumptions: compare the shapes.",
    );
    Ok(())
}

fn present(study: &mut Report, phases: [[f64; 3]; 3], minutes: &[[f64; 3]]) {
    let row = |label: String, values: &[f64; 3]| {
        [vec![label], values.map(|ms| cell(ms, 2)).into()].concat()
    };
    let published = [
        ("congested network", "drawn on an axis of 0 to 10 ms"),
        ("repaired network", "the tail falls after 30 March"),
        ("two masters shut down", "a rise on 13 April, on an axis of 0 to 6 ms"),
    ];
    let mut table =
        Table::new("Percentiles of ε (ms)", &["phase", "90th", "99th", "99.9th", "Figure 6"]);
    for ((phase, paper), values) in published.into_iter().zip(&phases) {
        table.row([row(phase.into(), values), vec![paper.into()]].concat());
    }
    study.tabulate(table);
    let mut table = Table::new("By minute (ms)", &["minute", "90th", "99th", "99.9th"]);
    minutes
        .iter()
        .enumerate()
        .for_each(|(minute, values)| table.row(row(minute.to_string(), values)));
    study.tabulate(table);
    let mut chart =
        Chart::new("ε right after a poll", Axis::new("time", "min"), Axis::new("ε", "ms"))
            .mark(REPAIRED.start as f64, "network repaired")
            .mark(MAINTENANCE.start as f64, "masters down")
            .mark(MAINTENANCE.end as f64, "masters back");
    for (index, percent) in PERCENTILES.iter().enumerate() {
        let points = (0..).zip(minutes).map(|(minute, values)| (f64::from(minute), values[index]));
        chart = chart.series(format!("{percent}th percentile"), Style::Step, points.collect());
    }
    study.draw(chart);
}
