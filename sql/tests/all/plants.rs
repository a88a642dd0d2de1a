//! Shows that the checkers of this crate detect planted faults.

use crate::ddl_batches::first_difference;
use crate::random_queries::first_disagreement;
use crate::universe::{database, result_text, run_script};
use crate::{access_paths, graph_patterns};
use fuzz::postgres::{Answer, Pair, Server};
use proto::plant::{Fault, plant_in_thread};
use sql::postgres::{Connection, Start};

/// How many seeds may pass before a checker detects a fault.
const SEEDS_MAX: u64 = 400;

/// Returns the first of the seeds whose random queries have a wrong result. Each call has its own
/// database, because a database keeps its plans.
async fn first_wrong(seeds: impl Iterator<Item = u64>) -> Option<u64> {
    let mut session = crate::universe::database().await.1.session();
    fuzz::create(&mut session).await.expect("creates");
    fuzz::create_indexes(&mut session).await.expect("creates");
    for seed in seeds {
        if fuzz::first_difference(&mut session, seed).await.expect("fills").is_some() {
            return Some(seed);
        }
    }
    None
}

#[tokio::test]
async fn random_queries_catch_wrong_rules_of_the_planner() {
    for fault in [engine::plants::WRONG_INNER_JOIN, engine::plants::WRONG_HASH] {
        plant_in_thread(Some(fault));
        let seed = first_wrong(0..SEEDS_MAX).await;
        plant_in_thread(None);
        let seed = seed.unwrap_or_else(|| panic!("no seed detects {fault:?}"));
        println!("{fault:?}: seed {seed}");
        assert_eq!(first_wrong(seed..=seed).await, None, "without {fault:?}");
    }
}

#[tokio::test]
async fn the_enumerator_of_paths_catches_a_wrong_rule_to_keep_them() {
    plant_in_thread(Some(engine::plants::WRONG_KEEP));
    let found = graph_patterns::first_difference(graph_patterns::SEEDS).await;
    plant_in_thread(None);
    let (seed, difference) = found.expect("a seed detects the fault");
    println!("{difference}");
    assert_eq!(graph_patterns::first_difference(seed..seed + 1).await, None, "without the fault");
}

/// A connection that plants a fault before each statement.
struct Planted(Connection, Option<Fault>);

impl Server for Planted {
    async fn answer(&mut self, sql: &str) -> Answer {
        plant_in_thread(self.1);
        self.0.answer(sql).await
    }
}

#[tokio::test]
async fn the_comparison_of_two_servers_catches_a_wrong_rule() {
    let connect = async |fault| {
        let database =
            database().await.1.databases().create_postgres("postgres").await.expect("creates");
        let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
        Planted(Connection::new(database, &start).expect("connects"), fault)
    };
    let mut pair =
        Pair::new(connect(Some(engine::plants::WRONG_INNER_JOIN)).await, connect(None).await);
    for seed in 0..SEEDS_MAX {
        if let Err(difference) = pair.run(seed).await.expect("fills") {
            println!("{difference}");
            let mut sound = Pair::new(connect(None).await, connect(None).await);
            let without = sound.run(seed).await.expect("fills");
            assert!(without.is_ok_and(|summary| summary.agreed > 20), "seed {seed}");
            return;
        }
    }
    panic!("no seed detects the fault");
}

#[tokio::test]
async fn the_forms_of_a_query_catch_faults_of_its_clauses() {
    use fuzz::forms::{Failure, Symptom};
    for (fault, symptom, text) in [
        (
            engine::plants::HINT_FIXES,
            Symptom::Error,
            "a plan wrongly claims that a column has one value",
        ),
        (engine::plants::HINT_FIXES_UNVERIFIED, Symptom::Answer, "PARTITION BY"),
        (language::plants::WITH_IS_OUTER, Symptom::Answer, "a WITH query"),
        (language::plants::WITH_IS_OUTER, Symptom::RowsRead, "a WITH query"),
        (engine::plants::SPILL_DROPS_TIES, Symptom::Answer, "/* spilling */"),
        (sql::plants::UPSERT_UNFILTERED, Symptom::Answer, "ON CONFLICT"),
    ] {
        let is_wanted =
            |found: &Failure| found.symptom == symptom && found.to_string().contains(text);
        plant_in_thread(Some(fault));
        let failure = first_disagreement(0..SEEDS_MAX, is_wanted).await;
        plant_in_thread(None);
        let seed = failure.unwrap_or_else(|| panic!("no seed detects {fault:?}, {symptom:?}")).seed;
        println!("{fault:?}, {symptom:?}: seed {seed}");
        let without = first_disagreement(seed..seed + 1, |_| true).await;
        assert!(without.is_none(), "without {fault:?}: {without:?}");
    }
}

/// A run fails on a false order, although `COUNT` hides it from the answer.
#[tokio::test]
async fn a_run_catches_a_false_order() {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t VALUES (NULL), (1)";
    run_script(&mut session, script).await;
    plant_in_thread(Some(engine::plants::SCAN_RUNS_FORWARD));
    let answer = result_text(
        &mut session,
        "SELECT COUNT(id) FROM (SELECT id FROM t ORDER BY id DESC LIMIT 9)",
    )
    .await;
    plant_in_thread(None);
    assert!(answer.contains("a plan wrongly claims that rows are sorted"), "{answer}");
}

#[tokio::test]
async fn an_index_finds_rows_whose_key_has_other_directions() {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE t (a INT64, b STRING(9), n INT64) PRIMARY KEY (a, b DESC);
        CREATE INDEX turned ON t (b, a DESC);
        INSERT INTO t VALUES (NULL, 'x', 1), (-1, NULL, 2), (1, '', 4)";
    run_script(&mut session, script).await;
    let query = "SELECT SUM(n) FROM t@{FORCE_INDEX = turned}";
    assert_eq!(result_text(&mut session, query).await, "7");
    plant_in_thread(Some(tables::plants::SPLICE_KEEPS_INVERSION));
    assert!(result_text(&mut session, query).await.contains("has an entry without a row"));
}

/// Comparing all access paths detects the planted fault `null-filter-ignored`.
#[tokio::test]
async fn an_ignored_null_filter_is_caught() {
    let mut compared = access_paths::Compared::default();
    for seed in 0..access_paths::SEEDS {
        plant_in_thread(Some(tables::plants::NULL_FILTER_IGNORED));
        let difference = access_paths::first_difference(seed, &mut compared).await;
        plant_in_thread(None);
        if difference.is_some() {
            let without = access_paths::first_difference(seed, &mut compared).await;
            assert_eq!(without, None, "seed {seed} without the fault");
            return;
        }
    }
    panic!("no seed detects the fault");
}

#[tokio::test]
async fn the_checker_of_batches_catches_each_planted_fault() {
    // Each fault with a text that shows its symptom, and the seed at which the search begins.
    let symptoms = [
        (tables::plants::PREREQUISITES_SHARED, "would damage the catalog", 116),
        (tables::plants::JOBS_SHARED, "still lacks an index", 224),
        (tables::plants::LAST_DEFAULT_WINS, "found: rows of", 108),
        (tables::plants::REST_UNCHECKED, "expected: 0 statements", 15),
        (tables::plants::FAILURE_IGNORED, "sent one by one", 4),
        (tables::plants::REST_UNSTORED, "after a kill", 8),
        (tables::plants::UNPROVEN_DUMPED, "the dump does not load", 4),
        (tables::plants::DEPENDENTS_IGNORED, "is invalid", 10),
    ];
    let mut missed = Vec::new();
    for (fault, symptom, seed) in symptoms {
        plant_in_thread(Some(fault));
        match first_difference(seed..seed + SEEDS_MAX, symptom).await {
            Some(failure) => println!("{fault:?}, {symptom}: {failure}"),
            None => missed.push((fault, symptom)),
        }
    }
    plant_in_thread(None);
    assert_eq!(missed, []);
}

#[test]
fn a_stack_that_ignores_views_overflows() {
    let mut test = std::process::Command::new(std::env::current_exe().expect("the test's path"));
    test.args(["--exact", "long_expressions::a_short_text_may_use_a_deep_view_or_function"]);
    let ended = test.env(crate::long_expressions::PLANTED, "1").output().expect("it starts");
    assert_eq!(ended.status.code(), None, "a signal ends the process: {ended:?}");
}

/// The last rows for which `COPY` and `INSERT` have different effects, after 2,000 unsorted ones.
async fn differences_of_copy() -> Vec<&'static str> {
    let database =
        database().await.1.databases().create_postgres("postgres").await.expect("creates");
    let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
    let mut connection = Connection::new(database, &start).expect("connects");
    let table = "CREATE TABLE t (id bigint PRIMARY KEY, name varchar(4) NOT NULL UNIQUE); INSERT INTO t VALUES (-1, 'old')";
    assert!(connection.ask(table, "").await.error.is_none());
    let first = String::from_iter((0..2_000).map(|n| format!("{},'{n}'\n", n * 7 % 2_000)));
    let mut differences = Vec::new();
    for last in ["2000,'new'", "9000,'new   '", "2000,NULL", "-1,'new'", "5,'new'", "9000,'old'"] {
        let rows = first.clone() + last;
        let insert = format!("INSERT INTO t VALUES ({})", rows.replace('\n', "), ("));
        let mut effects = Vec::new();
        for sql in [&insert, "COPY t FROM STDIN (FORMAT csv, QUOTE '''', NULL 'NULL')"] {
            let answer = connection.ask(&format!("BEGIN; {sql}; TABLE t ORDER BY id"), &rows).await;
            effects.push((answer.error.map(|error| error.state), answer.rows));
            connection.ask("ROLLBACK", "").await;
        }
        differences.extend((effects[0] != effects[1]).then_some(last));
    }
    differences
}

#[tokio::test]
async fn copy_checks_its_rows_as_insert_does() {
    assert_eq!(differences_of_copy().await, [""; 0]);
    plant_in_thread(Some(tables::plants::LATE_CELL_UNCHECKED));
    assert_eq!(differences_of_copy().await, ["9000,'new   '", "2000,NULL"]);
}

#[tokio::test]
async fn the_check_of_plans_catches_wrong_answers() {
    use engine::plants::{CLASS_IGNORES_CONSTANT, FALLBACK_KEEPS_ROWS, PREDICATE_IGNORED};
    for (fault, seed) in
        [(FALLBACK_KEEPS_ROWS, 0), (PREDICATE_IGNORED, 0), (CLASS_IGNORES_CONSTANT, 3)]
    {
        plant_in_thread(Some(fault));
        let failure = crate::plans::wrong_answer(seed).await;
        plant_in_thread(None);
        println!("{}", failure.unwrap_or_else(|| panic!("seed {seed} misses {fault:?}")));
    }
}

#[tokio::test]
async fn the_check_of_plans_catches_slow_plans() {
    use engine::plants::{NO_FALLBACK, ONE_CLASS, RULE_BEATS_COST};
    for (fault, seed, query) in [(RULE_BEATS_COST, 0, 2), (ONE_CLASS, 0, 0), (NO_FALLBACK, 4, 9)] {
        plant_in_thread(Some(fault));
        let tally = crate::plans::costs(seed, query..query + 1).await;
        plant_in_thread(None);
        assert!(!tally.is_good(), "query {query} of seed {seed} misses {fault:?}");
    }
}
