//! Tests the benchmarks of SQL statements and transactions, with small tables.

use crate::support::servers::Servers;
use crate::support::{Universe, meridian, run};
use std::process::Command;

const SMALL_TPCC: &str = "tpcc --warehouses 1 --customers 10 --items 100 --seconds 1 --clients 2";

fn bench(universe: &Universe, words: &str) -> Command {
    let mut command = meridian();
    command.arg("bench").args(words.split(' ')).arg("--data").arg(universe.data());
    command
}

#[test]
fn tpcc_fails_if_the_tables_are_inconsistent() {
    let universe = Universe::new(1);
    let report = run(&mut bench(&universe, SMALL_TPCC)).ok();
    assert!(report.contains("not comparable with published results"), "{report}");
    assert!(report.contains("consistent      yes"), "{report}");

    let mut sql = universe.command("sql");
    let plant = "UPDATE district SET d_ytd = d_ytd + 1 WHERE d_id = 4";
    run(sql.args(["--database", "bench-tpcc", "-e", plant])).ok();
    run(&mut bench(&universe, SMALL_TPCC)).fails(&[
        "condition 1 is false for warehouse (1)",
        "condition 9 is false for district (1, 4)",
    ]);
}

#[test]
fn statements_have_processor_times_and_checked_results() {
    let universe = Universe::new(1);
    let results = universe.beside("results");
    let mut all = bench(&universe, "statements --rows 300 --seconds 1");
    run(all.arg("--results").arg(&results)).ok();
    let results = std::fs::read_to_string(results).expect("written");
    assert_eq!(results.matches("\"cpu_us\":").count(), 5, "{results}");

    let mut sql = universe.command("sql");
    let plant = "UPDATE teams SET name = 'other' WHERE TRUE";
    run(sql.args(["--database", "bench-statements", "-e", plant])).ok();
    let join = "statements --statements join --seconds 1 --rows";
    run(&mut bench(&universe, &format!("{join} 300"))).fails(&["`join` returned wrong rows"]);
    // Another size replaces the tables.
    run(&mut bench(&universe, &format!("{join} 200"))).ok();
}

#[test]
fn a_stream_adds_no_second_phase_and_a_search_is_checked() {
    let universe = Universe::new(1);
    let report = run(&mut bench(&universe, "streams --seconds 1 --clients 2")).ok();
    assert!(report.contains("the stream, 0 of ") && !report.contains(" of 0 "), "{report}");

    let search = "search --rows 50 --seconds 1";
    run(&mut bench(&universe, search)).ok();
    let plant = "UPDATE notes SET body = 'other' WHERE TRUE";
    run(universe.command("sql").args(["--database", "bench-search", "-e", plant])).ok();
    run(&mut bench(&universe, search)).fails(&["a search returned wrong rows"]);
}

#[test]
fn a_sustained_load_is_drawn_and_checked() {
    let universe = Universe::new(1);
    let chart = universe.beside("chart.svg");
    let words = "sustain --rows 50 --seconds 2 --every 1 --clients 2";
    let report = run(bench(&universe, words).arg("--chart").arg(&chart)).ok();
    let seconds =
        report.lines().rev().skip(2).take(2).filter_map(|line| line.split_whitespace().next());
    assert_eq!(seconds.collect::<Vec<_>>(), ["2", "1"], "{report}");
    assert!(std::fs::read_to_string(chart).expect("drawn").contains("99th percentile, ms"));

    let plant = "UPDATE records SET body = 'other' WHERE TRUE";
    run(universe.command("sql").args(["--database", "bench-sustain", "-e", plant])).ok();
    run(&mut bench(&universe, words)).fails(&["a read returned a wrong row"]);
}

#[test]
fn both_workloads_run_at_servers() {
    let servers = Servers::one();
    for words in [SMALL_TPCC, "statements --statements update --rows 100 --seconds 1"] {
        let words: Vec<&str> = ["bench"].into_iter().chain(words.split(' ')).collect();
        run(&mut servers.command(&words, &servers.all())).ok();
    }
}

#[test]
fn wrong_flags_are_refused() {
    for (words, message) in [
        ("tpcc", "--postgres"),
        ("tpcc --postgres host=a --connect a:1", "cannot be used with"),
        ("tpcc --postgres host=a --replicas 3", "cannot be used with"),
        ("tpcc --postgres host=a --cache-mib 64", "cannot be used with"),
        ("tpcc --connect a:1 --row-cache-percent 0", "a server sets its own"),
        ("statements --postgres nonsense", "invalid connection string"),
    ] {
        let refused = run(meridian().arg("bench").args(words.split(' ')));
        assert_eq!(refused.code, Some(2), "{words}: {}", refused.stderr);
        assert!(refused.stderr.contains(message), "{words}: {}", refused.stderr);
    }
}
