use super::*;
use crate::Silent;
use crate::scenario::{Named, TEMPLATE};
use history::Anomaly;

const SEED: u64 = 1;

pub(super) fn outcome(text: &str) -> Outcome {
    println!("seed {SEED}:\n{text}");
    let outcome = play(&Scenario::read(text, &[]).unwrap(), SEED, &Silent).unwrap();
    assert_eq!(outcome.breakdown, None);
    outcome
}

/// The longest time in which no transaction ended, in seconds.
fn longest_gap_s(outcome: &Outcome) -> f64 {
    let samples = outcome.journal.timings.values().flat_map(|timing| &timing.samples);
    let mut ends: Vec<f64> = samples.map(|sample| sample.ended_s).collect();
    ends.sort_by(f64::total_cmp);
    crate::statistics::highest(ends.windows(2).map(|pair| pair[1] - pair[0]))
}

#[test]
fn every_ordering_keeps_its_promise_through_a_crash_and_a_partition() {
    for (ordering, _) in Ordering::ALL {
        for (workload, _) in &Named::ALL[..4] {
            let outcome = outcome(&format!(
                "duration = '4s'
                 ordering = '{ordering}'
                 cluster = {{ servers = 6, lease = '300ms' }}
                 workload = {{ name = '{workload}', pause = '20ms' }}
                 clocks = {{ all.epsilon = '10ms', a.offset = '9ms', c.offset = '-9ms' }}
                 events = [{{ at = '1s', crash = 'n1', for = '0.7s' }},
                           {{ at = '2s', partition = 'b', for = '0.7s' }}]"
            ));
            assert!(outcome.done() > 50 && outcome.keeps_promise(), "{:?}", outcome.anomalies);
        }
    }
}

#[test]
fn events_and_pauses_stop_the_work_for_their_time() {
    let gap_s = |more: &str| {
        longest_gap_s(&outcome(&format!("duration = '6s'\ncluster.lease = '200ms'\n{more}")))
    };
    assert!(gap_s("") < 0.1);
    for more in [
        "events = [{ at = '1s', crash = ['n1', 'b'], for = '2s' }]",
        "events = [{ at = '1s', partition = 'clients', for = '2s' }]",
        "clocks.servers.pauses = { at = '1s', for = '2s', clock = 'runs' }",
        "clocks.clients.pauses = { at = '1s', for = '2s', clock = 'runs' }",
    ] {
        assert!((1.7..4.0).contains(&gap_s(more)), "{more}");
    }
}

#[test]
fn a_daemon_widens_its_bound_without_masters_and_evicts_a_drifting_clock() {
    let polled = "clocks.all.poll = '1s'\nworkload.pause = '0.5s'\n";
    let last_epsilon_ms = |more: &str| outcome(&format!("{polled}{more}")).clocks[0].epsilon[490].1;
    assert!(last_epsilon_ms("") < 1.0);
    assert!(last_epsilon_ms("events = [{ at = '0s', masters_lost = ['m1', 'm2'] }]") > 2.0);
    assert!(last_epsilon_ms("clocks.n1.drift = '9000ppm'").is_nan());
    assert!(last_epsilon_ms("clocks.n1 = { drift = '9000ppm', evict = false }") < 1.0);
}

#[test]
fn the_template_runs_with_all_its_examples() {
    let lines = TEMPLATE.lines().skip_while(|line| !line.is_empty());
    let lines = lines.filter(|line| !line.starts_with("preset") && !line.starts_with("name"));
    let is_example = |line: &&str| !line.starts_with(' ') || line.starts_with("  ");
    let text: Vec<&str> =
        lines.map(|line| line.strip_prefix('#').filter(is_example).unwrap_or(line)).collect();
    let journal = outcome(&text.join("\n")).journal;
    assert!(journal.timings.keys().eq(["balance", "deposit"]));
    assert!(journal.schema_changes[0].is_done);
    assert_eq!(journal.index_differences, Some(Ok(0)));
}

const SQL: &str = "duration = '1s'
[workload]
pause = '10ms'
setup = '''
CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
INSERT INTO t (id, n) VALUES (1, 0), (2, 0);
MOVE DIRECTORY t (2) TO GROUP 2'''
[[workload.transactions]]
sql = 'UPDATE t SET n = n + 1 WHERE id = @id'
parameters.id = [1, 2]
[[workload.transactions]]
sql = 'SELECT SUM(n) FROM t'
";

#[test]
fn sql_has_stale_reads_only_with_a_wrong_clock_and_repeats_from_its_seed() {
    assert_eq!(outcome(SQL).all_anomalies(), 0);
    let [one, again] = [(); 2].map(|()| outcome(&format!("{SQL}[clocks.n2]\noffset = '30ms'")));
    assert!(one.count(Anomaly::StaleRead) > 0);
    assert!(one.stories[0].0.why.contains("t(2)"));
    assert_eq!(one.exhibit.pictures[0].svg(), again.exhibit.pictures[0].svg());
}

#[test]
fn a_probe_that_fails_with_honest_clocks_is_the_headline() {
    let event = "[[events]]\nat = '0.1s'\nschema_change = 'ALTER TABLE t ADD COLUMN m INT64'\n";
    let text = format!("{SQL}{event}probe = 'SELECT typo FROM t'");
    let scenario = Scenario::read(&text, &[]).unwrap();
    let study = crate::report::scenario::study(&scenario, &outcome(&text), SEED, String::new());
    assert!(!study.holds(), "{:#?}", study.findings);
    assert!(study.summary.ends_with("Failed probes of a schema change: 3."), "{}", study.summary);
}

#[test]
fn a_wrong_statement_names_its_line() {
    for (right, wrong, line) in [
        ("INTO t", "INTO u", "line 6: "),
        ("@id", "@other", "line 9: "),
        ("SUM(n)", "SUM(m)", "line 12: "),
    ] {
        let halt =
            play(&Scenario::read(&SQL.replace(right, wrong), &[]).unwrap(), SEED, &Silent).err();
        assert!(
            matches!(&halt, Some(Halt::Invalid(error)) if error.to_string().starts_with(line)),
            "{halt:?}"
        );
    }
}

#[test]
fn clients_draw_different_uuids_and_groups_need_not_share_a_server() {
    let table = "CREATE TABLE u (id STRING(36)) PRIMARY KEY (id);\nCREATE TABLE t";
    let text = SQL
        .replace("CREATE TABLE t", table)
        .replace("SELECT SUM(n) FROM t", "INSERT INTO u (id) VALUES (GENERATE_UUID())");
    let outcome = outcome(&format!("cluster.servers = 9\n{text}"));
    assert!(outcome.done() > 50 && outcome.failed() == 0);
}

#[test]
fn distant_transfers_do_not_abort_and_a_strong_join_asks_the_leader_once() {
    for (round_trip_ms, region) in [(150, "b"), (300, "a"), (400, "c")] {
        let journal = outcome(&format!(
            "duration = '60s'
             network.distance = '{}ms'
             cluster.leaders = ['a', 'b']
             [workload]
             clients = ['{region}']
             pause = '1s'
             setup = '''
             CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
             INSERT INTO t (id, n) VALUES (1, 0), (2, 0), (3, 4), (4, 5), (5, 3);
             MOVE DIRECTORY t (2) TO GROUP 2'''
             [[workload.transactions]]
             name = 'transfer'
             sql = 'UPDATE t SET n = n + 1 WHERE id IN (1, 2)'
             [[workload.transactions]]
             name = 'join'
             sql = 'SELECT c.n FROM t a JOIN t b ON b.id = a.n JOIN t c ON c.id = b.n WHERE a.id = 3'",
            round_trip_ms / 2
        ))
        .journal;
        let transfers = &journal.timings["transfer"];
        assert!(
            transfers.samples.len() > 5 && transfers.failures + journal.retries == 0,
            "{transfers:?}"
        );
        let joins = journal.timings["join"].latencies_ms();
        let slow = joins.iter().filter(|ms| **ms > 1.5 * f64::from(round_trip_ms));
        assert!(joins.len() > 3 && slow.count() <= 1, "{joins:?}");
    }
}

#[test]
fn a_crash_of_the_leader_hits_the_server_that_leads_then() {
    let events = "[{ at = '0.1s', crash = 'leader' }, { at = '1.5s', crash = 'leader' }]";
    let cluster = "{ servers = 5, replicas = 5, leaders = ['n2'], lease = '200ms' }";
    let outcome = outcome(&format!("duration = '3s'\ncluster = {cluster}\nevents = {events}"));
    assert_eq!(outcome.leader_changes, 2);
    assert!(outcome.journal.down.len() == 2 && outcome.journal.down.contains(&1));
}

#[test]
fn lost_messages_delay_transactions_and_harm_none() {
    for fault in [
        "network.loss = '5%'",
        "events = [{ at = '1s', loss = '100%', for = '0.5s' }]",
        "events = [{ at = '1s', cut = ['clients', 'n1'], for = '0.5s' }]",
    ] {
        let outcome = outcome(&format!("duration = '4s'\n{fault}"));
        assert!(longest_gap_s(&outcome) > 0.3 && outcome.all_anomalies() == 0, "{fault}");
    }
}

#[test]
fn a_moved_or_replayed_clock_and_a_missing_wait_give_stale_reads() {
    for cause in [
        "commit_wait = false\nclocks.n1.offset = '3ms'",
        "events = [{ at = '0.5s', clock = 'n1', by = '20ms' }]",
        "clocks.n1.replay = { data = \"0,0\\n100,30\", unit = 'ms', speed = 100 }",
    ] {
        assert!(outcome(&format!("duration = '2s'\n{cause}")).count(Anomaly::StaleRead) > 0);
    }
}

#[test]
fn a_script_goes_on_while_a_step_waits_for_a_lock() {
    let steps = outcome(
        "workload.script = [
           { client = 'c1', do = 'begin' },
           { client = 'c1', read = 'x' },
           { client = 'c2', write = { x = 2, y = 2 } },
           { client = 'c1', write = { x = 1 } },
           { client = 'c1', do = 'commit' },
           { client = 'c3', read = ['x', 'y'] }]",
    )
    .journal
    .steps;
    assert_eq!([&steps[&1].1, &steps[&5].1], ["x = no row", "x = 2, y = 2"]);
    assert!(steps[&2].0.end > steps[&4].0.start && steps[&5].0.end < 100 * MS);
}

#[test]
fn only_snapshot_isolation_breaks_an_invariant_by_write_skew() {
    for (isolation, broken) in [("serializable", 0), ("snapshot", 1)] {
        let outcome = outcome(&format!(
            "invariants = [{{ sql = 'SELECT SUM(n) > 0 FROM t' }}]
             [workload]
             isolation = '{isolation}'
             setup = 'CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT t VALUES (1, 1), (2, 1)'
             script = [
               {{ client = 'c1', do = 'begin' }},
               {{ client = 'c2', do = 'begin' }},
               {{ client = 'c1', sql = 'SELECT SUM(n) FROM t' }},
               {{ client = 'c2', sql = 'SELECT SUM(n) FROM t' }},
               {{ client = 'c1', sql = 'UPDATE t SET n = 0 WHERE id = 1' }},
               {{ client = 'c2', sql = 'UPDATE t SET n = 0 WHERE id = 2' }},
               {{ client = 'c1', do = 'commit' }},
               {{ client = 'c2', do = 'commit' }},
               {{ client = 'c3', sql = 'UPDATE t SET n = 1 WHERE true' }}]"
        ));
        let checked = &outcome.journal.invariants[0];
        assert_eq!((checked.broken_ns.len(), checked.read), (broken, 3 + broken), "{checked:?}");
        assert_eq!([outcome.count(Anomaly::WriteSkew), outcome.all_anomalies()], [broken; 2]);
        assert!(outcome.keeps_promise() && outcome.failed() == 1 - broken as u64);
    }
}

#[test]
fn a_reader_shows_the_read_only_anomaly_of_snapshot_isolation() {
    for (rows, anomalies) in [("['x', 'y']", 1), ("'y'", 0)] {
        let outcome = outcome(&format!(
            "workload.isolation = 'snapshot'
             workload.script = [
               {{ client = 'c2', do = 'begin' }},
               {{ client = 'c2', read = ['x', 'y'] }},
               {{ client = 'c1', write.y = 20 }},
               {{ client = 'c3', read = {rows} }},
               {{ client = 'c2', write.x = -11 }},
               {{ client = 'c2', do = 'commit' }}]"
        ));
        assert_eq!([outcome.count(Anomaly::WriteSkew), outcome.all_anomalies()], [anomalies; 2]);
    }
}

#[test]
fn a_client_repeats_a_lost_call_whatever_the_lease() {
    let outcome = outcome(
        "duration = '3s'
         cluster = { leaders = ['n1'], lease = '10s' }
         workload = { name = 'writes', clients = 1 }
         events = [{ at = '1s', cut = ['c1', 'n1'], for = '100ms' }]",
    );
    assert!(matches!(&outcome.outages[..], [outage] if outage.end - outage.start < SECOND));
}

#[test]
fn with_cluster_time_a_lease_lasts_at_a_round_trip_of_400_ms() {
    let text = "time = 'cluster'\nnetwork.distance = '200ms'\nworkload.name = 'mixed'";
    let scenario = Scenario { lease_ns: 500 * MS, ..Scenario::read(text, &[]).unwrap() };
    let outcome = play(&scenario, 0, &Silent).unwrap();
    assert_eq!((&outcome.breakdown, outcome.failed(), outcome.leader_changes), (&None, 0, 0));
    assert!(outcome.done() > 20 && outcome.keeps_promise() && outcome.outages.is_empty());
}

#[test]
fn cluster_time_ignores_steps_of_wall_clocks_and_a_rolling_restart() {
    let outcome = outcome(
        "time = 'cluster'
         duration = '14s'
         compare_clocks = true
         cluster.leaders = ['n1']
         clocks.n1.steps = [{ at = '1s', by = '60s' }, { at = '3s', by = '-60s' }]
         events = [{ at = '1s', crash = 'n2', for = '100ms' }, { at = '6s', crash = 'n3', for = '100ms' }]",
    );
    assert_eq!((outcome.failed(), outcome.all_anomalies(), outcome.clocks[0].miss_ms), (0, 0, 0.0));
    assert_eq!(outcome.clocks.iter().filter(|clock| clock.notes.loss.is_some()).count(), 2);
}

#[test]
fn cluster_time_jumps_to_wall_clocks_that_stay_ahead() {
    let outcome = outcome(
        "time = 'cluster'\nduration = '40s'\nworkload.pause = '1s'\nclocks.all.steps = [{ at = '1s', by = '60s' }]",
    );
    let seconds = Vec::from_iter(
        outcome
            .jumps
            .iter()
            .map(|(at_ns, by_ns)| [at_ns, by_ns].map(|ns| (ns + SECOND / 2) / SECOND)),
    );
    assert!(matches!(seconds[..], [[35..=37, 60]]) && outcome.all_anomalies() == 0, "{seconds:?}");
}
