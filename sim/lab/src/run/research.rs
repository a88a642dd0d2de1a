//! Tests of the settings that change during a run, of reads of the past, and of fleets.

use super::tests::outcome;
use crate::Report;
use crate::{Question, Silent};

fn study(text: &str) -> Report {
    Question::text("", text).answer(1, &[], &Silent).unwrap()
}

#[test]
fn a_change_acts_from_its_time_and_in_its_direction() {
    // A write takes a round trip to n1, one from there to a follower, and a sync.
    for (change, added_ms) in [
        ("change = 'delay', link = ['c1', 'n1'], to = '10.1ms'", 20.0),
        ("change = 'delay', link = ['n1', 'c1'], one_way = true, to = '10.1ms'", 10.0),
        ("change = 'delay', link = ['c1', 'n2'], to = '10.1ms'", 0.0),
        ("change = 'distance', to = '10.5ms'", 20.0),
        ("change = 'sync', to = '5.1ms'", 5.0),
        ("change = 'epsilon', to = '10ms'", 19.0),
        ("change = 'queue', link = ['c1', 'n1'], to = '3ms'", 6.0),
    ] {
        let outcome = outcome(&format!(
            "duration = '6s'\ncluster.leaders = ['n1']\nnetwork.jitter = 0\nclocks.all.epsilon = 0
             workload = {{ name = 'writes', clients = 1, pause = '20ms' }}
             events = [{{ at = '1s', {change} }}]"
        ));
        let [before, after] = [0.0..1.0, 1.1..6.0].map(|during| {
            let samples = outcome.journal.timings["write"].samples.iter();
            let own = samples.filter(|it| during.contains(&it.ended_s)).map(|it| it.latency_ms);
            crate::statistics::mean(&Vec::from_iter(own))
        });
        assert!((after - before - added_ms).abs() < 1.0, "{change}: {before} to {after}");
    }
}

#[test]
fn a_cut_in_one_direction_lets_the_request_through() {
    for (ends, value) in [("'n1', 'c1'", "x = 1"), ("'c1', 'n1'", "x = no row")] {
        let outcome = outcome(&format!(
            "cluster.leaders = ['n1']
             events = [{{ at = '0s', cut = [{ends}], one_way = true, for = '0.5s' }}]
             workload.script = [{{ client = 'c1', write.x = 1 }}, {{ client = 'c2', read = 'x', at = '0.3s' }}]"
        ));
        assert_eq!(outcome.journal.steps[&1].1, value);
    }
}

#[test]
fn a_script_reads_the_past_without_an_anomaly() {
    let table =
        "workload.setup = 'CREATE TABLE t (id INT PRIMARY KEY, x INT); INSERT t VALUES (1, 0)'";
    for (setup, write, read, values) in [
        ("", "write.x = ", "read = 'x'", ["x = 1", "x = 1", "x = 2"]),
        (table, "sql = 'UPDATE t SET x = ", "sql = 'SELECT x FROM t'", ["(1)", "(1)", "(2)"]),
    ] {
        let end = if setup.is_empty() { "" } else { " WHERE id = 1'" };
        let outcome = outcome(&format!(
            "{setup}\nworkload.script = [
               {{ client = 'c1', {write}1{end} }},
               {{ client = 'c1', at = '1s', {write}2{end} }},
               {{ client = 'c2', at = '2s', staleness = '1.5s', {read} }},
               {{ client = 'c2', as_of = '0.5s', {read} }},
               {{ client = 'c2', max_staleness = '0.5s', {read} }}]"
        ));
        assert_eq!([2, 3, 4].map(|step| &*outcome.journal.steps[&step].1), values);
        assert!(outcome.all_anomalies() == 0 && outcome.keeps_promise());
    }
}

#[test]
fn only_a_span_outlives_two_of_four_masters_that_smear() {
    let text = "duration = '2h'\ncluster.masters = 4\nworkload.name = 'none'\n[clocks]\nall.poll = '30s'
                m1.leap_second = { at = '0s', smear = '24h' }\nm2.leap_second = { at = '0s', smear = '24h' }";
    let waiting = study(text);
    let minutes = waiting.value("first loss of a bound").unwrap() / 60.0;
    assert!((41.0..45.0).contains(&minutes), "{minutes}");
    let spanning = study(&format!("{text}\nall.span = true"));
    assert_eq!(spanning.value("clocks without a bound"), Some(0.0));
    // While the camps still overlap, the liars and one honest master are a majority in both runs.
    let [miss_ms, usual_ms] = [&spanning, &waiting].map(|it| it.value("error beyond the bound"));
    assert!(miss_ms == usual_ms && miss_ms < Some(1.0), "{miss_ms:?}, {usual_ms:?}");
    assert!(spanning.summary.contains("spans masters without a majority"), "{}", spanning.summary);
}

#[test]
fn congestion_makes_the_tail_of_a_fleet() {
    let study = study(
        "duration = '20min'\ncluster.servers = 50\nworkload.name = 'none'\nnetwork.congested = '10%'
         clocks.all = { poll = '30s', drift = { mean = 0, deviation = '20ppm' } }
         events = [{ at = '10min', change = 'queue', to = '3ms' }]",
    );
    let tail = &study.charts[0].series[1].points;
    assert!(tail[2].1 < 0.6 && tail[8].1 > 1.0 && study.holds(), "{tail:?}");
}

#[test]
fn a_bounded_read_needs_no_leader() {
    let outcome = outcome(
        "cluster.leaders = ['n1']\nevents = [{ at = '1s', crash = ['n1', 'n2'] }]
         workload.script = [{ client = 'c1', write.x = 1 }, { client = 'c3', at = '2s', read = 'x', max_staleness = '10s' }]",
    );
    assert_eq!(outcome.journal.steps[&1].1, "x = 1");
}

#[test]
fn a_period_does_not_hide_between_the_regular_looks() {
    let fleet = "duration = '500s'\nworkload.name = 'none'\n";
    let waving =
        study(&format!("{fleet}clocks.all.wave = {{ amplitude = '31416ppm', period = '1s' }}"));
    assert_eq!(waving.value("error beyond the bound").map(f64::round), Some(6.0));
    let atomic = "clocks = { all.poll = '30s', m1 = { kind = 'atomic', sync_every = '1s', drift = '20000ppm' } }";
    let summary = study(&format!("{fleet}{atomic}")).summary;
    assert!(summary.contains("1 of 3 time masters missed true time, by up to 20.0"), "{summary}");
}

#[test]
fn a_changed_value_counts_like_a_fixed_one() {
    for change in ["change = 'delay', to = '20ms'", "change = 'epsilon', to = '1.5s', over = '1s'"]
    {
        let study =
            study(&format!("workload.name = 'mixed'\nevents = [{{ at = '0s', {change} }}]"));
        assert_eq!(study.value("outage"), Some(0.0), "{change}");
    }
}
