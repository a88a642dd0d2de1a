//! Runs time masters on the loopback interface, and a universe that uses them (T3–T5).

use crate::support::{Process, Universe, meridian, run};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const POLL_MS: f64 = 1_000.0;
/// The growth rate of ε (200 µs/s), in microseconds per millisecond.
const GROWTH: f64 = 0.2;
const PATIENCE: Duration = Duration::from_secs(60);

/// Starts one time master per list of flags. Returns the processes, their addresses, and the
/// specification for a clock that polls them.
fn masters(faults: &[&[&str]]) -> (Vec<Process>, Vec<String>, String) {
    let mut running = Vec::new();
    let mut addresses = Vec::new();
    for fault in faults {
        let mut command = meridian();
        command.args(["timemaster", "--kind", "gps", "--listen", "127.0.0.1:0"]).args(*fault);
        let mut process = Process::start(&mut command);
        let line = process.line().expect("it tells its address");
        let address = line.strip_prefix("listening on ").expect("that is the first line");
        addresses.push(address.to_owned());
        running.push(process);
    }
    let clock = format!("masters:{},poll=1s", addresses.join(","));
    (running, addresses, clock)
}

/// A clock reading parsed from a line of JSON.
#[derive(Debug)]
struct Seen {
    at_ms: f64,
    node: String,
    status: String,
    epsilon_us: f64,
    /// The largest oscillator rate error that is consistent with the measurements, in µs/s.
    worst_ppm: f64,
    ago_ms: f64,
}

impl Seen {
    fn parse(line: &str) -> Seen {
        let field = |name: &str| {
            let rest =
                line.split(&format!("\"{name}\":")).nth(1).unwrap_or_else(|| panic!("{line}"));
            rest.trim_start_matches(['[', '"'])
                .split([',', '"', ']', '}'])
                .next()
                .unwrap_or_default()
        };
        let number = |name: &str| field(name).parse().unwrap_or(f64::NAN);
        let measured = line.split("\"drift_measured_ppm\":[").nth(1);
        let measured = measured.and_then(|rest| rest.split(']').next()).unwrap_or("");
        let worst = measured.split(',').filter_map(|n| n.parse::<f64>().ok()).map(f64::abs);
        Seen {
            at_ms: number("at_ms"),
            node: field("node").to_owned(),
            status: field("status").to_owned(),
            epsilon_us: number("epsilon_us"),
            worst_ppm: worst.fold(f64::NAN, f64::max),
            ago_ms: number("synchronized_ago_ms"),
        }
    }
}

/// Runs a command that keeps printing a universe's clocks until it is killed.
fn look(universe: &Universe, clock: &str) -> Process {
    let mut command: Command = meridian();
    command.args(["admin", "clock", "--format", "json", "--for", "120s", "--every", "50ms"]);
    command.arg("--data").arg(universe.data()).args(["--clock", clock]).stdin(Stdio::null());
    Process::start(&mut command)
}

/// The next reading from `node`.
fn next(process: &mut Process, node: &str) -> Seen {
    loop {
        let seen = Seen::parse(&process.line().expect("it prints readings"));
        if seen.node == node {
            return seen;
        }
    }
}

#[test]
fn epsilon_is_a_sawtooth_and_grows_when_the_masters_are_gone() {
    let (running, _, clock) = masters(&[&[], &[], &[]]);
    let universe = Universe::new(3);
    universe.sql("SELECT 1 AS one").ok();
    let mut looking = look(&universe, &clock);
    let began = Instant::now();

    // Wait until the clock has measured its own rate. Until then, ε grows faster than 200 µs/s.
    while next(&mut looking, "n2").worst_ppm.is_nan() || next(&mut looking, "n2").worst_ppm > 150.0
    {
        assert!(began.elapsed() < PATIENCE, "the rate is not measured");
    }
    let (mut teeth, mut rises) = (0, 0);
    let mut last = next(&mut looking, "n2");
    while teeth < 4 {
        assert!(began.elapsed() < PATIENCE, "{teeth} teeth, then {last:?}");
        let seen = next(&mut looking, "n2");
        let passed_ms = seen.ago_ms - last.ago_ms;
        // Check that no synchronisation happened between the two readings, in which case the
        // bound's age has grown by the elapsed time. Allow 20 ms, because a reading may be delayed.
        let same_tooth = (seen.at_ms - last.at_ms - passed_ms).abs() < 20.0;
        if seen.ago_ms < last.ago_ms || seen.epsilon_us < last.epsilon_us {
            teeth += 1;
        } else if seen.status == "synchronized" && same_tooth {
            // The value of ε immediately after the latest synchronisation, excluding its growth
            // since then.
            let floor_us = seen.epsilon_us - seen.ago_ms * GROWTH;
            assert!((0.0..5_000.0).contains(&floor_us), "{seen:?}");
            let grew_us = seen.epsilon_us - last.epsilon_us;
            assert!((grew_us - passed_ms * GROWTH).abs() < 10.0, "{last:?}, then {seen:?}");
            rises += 1;
        }
        last = seen;
    }
    assert!(rises > teeth, "ε rises between synchronisations");

    drop(running);
    let gone = Instant::now();
    let old = loop {
        let seen = next(&mut looking, "n2");
        assert!(gone.elapsed() < PATIENCE, "{seen:?}");
        if seen.status == "holdover" {
            break seen;
        }
    };
    assert!(old.ago_ms > POLL_MS, "{old:?}");
    let older = loop {
        let seen = next(&mut looking, "n2");
        if seen.at_ms > old.at_ms + 2_000.0 {
            break seen;
        }
    };
    assert_eq!(older.status, "holdover");
    let grew_us = older.epsilon_us - old.epsilon_us;
    let expected_us = (older.at_ms - old.at_ms) * GROWTH;
    assert!((grew_us - expected_us).abs() < 100.0, "{old:?}, then {older:?}");
}

#[test]
fn a_liar_is_rejected_and_named_and_statements_run() {
    let (_running, addresses, clock) = masters(&[&[], &[], &["--lie-offset-us", "5000000"]]);
    let universe = Universe::new(3);
    let one = run(universe.command("sql").args(["--clock", &clock, "-e", "SELECT 1 AS one"])).ok();
    assert!(one.contains('1'), "{one}");
    let looks = [vec![], vec!["--data".into(), universe.data().display().to_string()]];
    for look in looks {
        let clocks = if look.is_empty() { 1 } else { 4 };
        let began = Instant::now();
        // If an accurate master answers late, it counts as silent for one round, so retry.
        loop {
            let mut command = meridian();
            let ended = run(command.args(["admin", "clock", "--clock", &clock]).args(&look));
            let say = |verdict: &str, address: &str| {
                let lines = ended.stdout.lines().filter(|line| line.contains(address));
                lines.filter(|line| line.contains(verdict)).count()
            };
            assert_eq!(say("accepted", &addresses[2]), 0, "a wrong master is accepted: {ended:?}");
            let honest = addresses[..2].iter().all(|address| say("accepted", address) == clocks);
            if ended.code == Some(0) && honest && say("rejected", &addresses[2]) == clocks {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "{ended:?}");
        }
    }
}

#[test]
fn without_masters_a_universe_does_not_open_and_says_why() {
    // No process listens on these ports.
    let silent = "masters:127.0.0.1:9,127.0.0.1:10,127.0.0.1:11,poll=1s";
    let universe = Universe::new(3);
    let ended = run(universe.command("sql").args(["--clock", silent, "-e", "SELECT 1"]));
    let said = ended.fails(&[
        "waiting up to 15 s for a clock bound",
        "no clock bound within 15 s",
        "admin clock",
    ]);
    assert!(said.contains("masters clock is unsynchronized"), "{said}");
    let shown = run(meridian().args(["admin", "clock", "--clock", silent]));
    assert_eq!(shown.stdout.matches("silent").count(), 3, "{}", shown.stdout);
    shown.fails(&["the clock of client has no bound"]);
}
