//! Shows that each repair (a DataFusion workaround) is needed: without it, random queries or fixed
//! statements return wrong results. Also checks that the access path tests detect a planted fault.

use crate::access_paths;
use crate::ddl_batches::first_difference;
use crate::fake_groups::{database, result_text, run_script};
use sql::check::codings::CODINGS;
use sql::check::engines::Engine;
use sql::check::generate::Generator;
use sql::check::orders::Sorted;
use sql::check::relations::{Case, Relation, Verdict};
use sql::check::statement::Expr;
use sql::check::tables::Tables;
use sql::check::{self, random::Random};
use sql::query::rules::repairs::{Repair, switch_off};
use sql::{Session, Type};
use tables::read::plant_null_filter_ignored;

/// A seed for each repair that is not in `STATEMENTS`. With the repair on, all of the seed's
/// queries return correct results. With it off, at least one result is wrong.
const CONTROLS: [(Repair, u64); Repair::ALL.len() - STATEMENTS.len()] = [
    (Repair::Membership, 3),
    (Repair::NullNotIn, 246),
    (Repair::CorrelatedNotIn, 65),
    (Repair::Values, 67),
    (Repair::Names, 2568),
    (Repair::Aggregates, 137),
    (Repair::Fences, 4),
    (Repair::Keys, 800_941),
    (Repair::Refusals, 22),
];
/// How many seeds to try as replacements when a seed no longer detects that its repair is switched
/// off.
const SEEDS_MAX: u64 = 400;

/// Returns a session that runs every statement on DataFusion, whose rules the repairs correct.
async fn on_datafusion() -> Session {
    let mut session = database().await.1.session();
    Engine::DataFusion.pin(&mut session);
    session
}

#[tokio::test]
async fn each_repair_is_needed() {
    let mut session = on_datafusion().await;
    check::create(&mut session).await.expect("creates");
    let mut useless = Vec::new();
    for (repair, seed) in CONTROLS {
        if detects(&mut session, repair, seed).await {
            continue;
        }
        let mut other = None;
        for seed in 0..SEEDS_MAX {
            if detects(&mut session, repair, seed).await {
                other = Some(seed);
                break;
            }
        }
        println!("{repair:?}: not seed {seed}, but {other:?}");
        useless.push((repair, other));
    }
    assert!(
        useless.is_empty(),
        "the generator has changed: write these seeds into CONTROLS (None: raise SEEDS_MAX, or let \
         the generator draw such statements more often): {useless:?}"
    );
}

/// Whether the queries of `seed` return correct results with all repairs on, and a wrong result
/// with `repair` off.
async fn detects(session: &mut Session, repair: Repair, seed: u64) -> bool {
    switch_off(Some(repair));
    let without = check::first_difference(session, seed).await.expect("fills");
    switch_off(None);
    without.is_some() && check::first_difference(session, seed).await.expect("fills").is_none()
}

/// Statements and their expected results, for repairs that random queries rarely exercise.
const STATEMENTS: [(Repair, &str, &str); 14] = [
    (Repair::Zeros, "SELECT COUNT(*) OVER (PARTITION BY x) FROM UNNEST([0.0, -0.0]) AS x", "2\n2"),
    (
        Repair::Distinct,
        "SELECT 1 NOT IN (SELECT (SELECT 0 FROM v AS t) FROM v WHERE 2 IN (SELECT 0 FROM v) OR id >= 0 UNION DISTINCT SELECT 0 FROM v) FROM v",
        "true",
    ),
    (
        Repair::Merges,
        "SELECT y, x FROM (SELECT * FROM (SELECT y, x FROM u UNION ALL SELECT id, x FROM t) ORDER BY y LIMIT 20) ORDER BY y, x",
        "1|0\n1|1\n1|9\n2|5\n3|NULL\n3|NULL",
    ),
    (
        Repair::Ranges,
        "SELECT id FROM (SELECT id FROM t ORDER BY id LIMIT 3) WHERE CAST(id > 2 AS INT64) = 0 ORDER BY id DESC",
        "2\n1",
    ),
    (
        Repair::Orders,
        "SELECT id >= 2 AND CAST(NULL AS BOOL) FROM (SELECT id FROM t ORDER BY id LIMIT 3) ORDER BY 1",
        "NULL\nNULL\nfalse",
    ),
    (Repair::Windows, "SELECT MIN(x) OVER (ORDER BY x) FROM t ORDER BY 1 DESC", "0\n0\nNULL"),
    (
        Repair::Padding,
        "SELECT c FROM t LEFT JOIN (SELECT id, x AS c FROM u WHERE x = 9) AS p ON p.id = t.id ORDER BY c",
        "NULL\nNULL\n9",
    ),
    (
        Repair::Dependencies,
        "SELECT DISTINCT g.id, t.id FROM (SELECT id FROM v GROUP BY id) AS g CROSS JOIN t ORDER BY 1, 2 DESC",
        "3|3\n3|2\n3|1",
    ),
    (
        Repair::Correlation,
        "SELECT id FROM t WHERE EXISTS (SELECT * FROM v CROSS JOIN u WHERE v.id != t.id AND u.id = t.id) ORDER BY id",
        "1\n2",
    ),
    (
        Repair::Comparisons,
        "SELECT id FROM (SELECT id, x, 0 AS zero FROM t WHERE x >= 0) WHERE zero < x ORDER BY id",
        "2",
    ),
    (
        Repair::JoinOrder,
        "SELECT u.id FROM t CROSS JOIN (SELECT 1 AS one) AS p JOIN u ON u.y = t.id AND u.x = t.x + p.one ORDER BY u.id",
        "1",
    ),
    (
        Repair::JoinKeys,
        "SELECT u.id FROM t JOIN u ON t.id IS NOT DISTINCT FROM u.y WHERE t.x = u.x - 1 ORDER BY u.id",
        "1",
    ),
    (
        Repair::Attempts,
        "SELECT x, MAX(c) OVER (PARTITION BY ABS(c), id) FROM (SELECT x, x AS c, id FROM t) ORDER BY 1",
        "NULL|NULL\n0|0\n5|5",
    ),
    (
        Repair::Projections,
        "SELECT b.x + a.x, u.y FROM u LEFT JOIN u AS a ON u.id = a.id FULL JOIN u AS b ON u.id = b.id WHERE 5 > NULLIF(3, b.y) ORDER BY 1",
        "2|1\n18|1",
    ),
];

#[tokio::test]
async fn statements_need_the_other_repairs() {
    let mut session = on_datafusion().await;
    let tables = "
        CREATE TABLE t (id INT64 NOT NULL, x INT64) PRIMARY KEY (id);
        CREATE TABLE u (id INT64 NOT NULL, y INT64, x INT64) PRIMARY KEY (id);
        CREATE TABLE v (id INT64 NOT NULL) PRIMARY KEY (id);
        INSERT INTO t (id, x) VALUES (1, 0), (2, 5), (3, NULL);
        INSERT INTO u (id, y, x) VALUES (1, 1, 1), (2, 1, 9), (3, 3, NULL);
        INSERT INTO v (id) VALUES (3);";
    run_script(&mut session, tables).await;
    for (repair, statement, answer) in STATEMENTS {
        assert_eq!(result_text(&mut session, statement).await, answer, "{statement}");
        switch_off(Some(repair));
        let without = result_text(&mut session, statement).await;
        switch_off(None);
        assert_ne!(without, answer, "{repair:?}: {statement}");
    }
}

/// Queries over the coded tables detect a fault that only floats have: two different zeros.
#[tokio::test]
async fn a_fault_of_another_type_is_caught() {
    let mut session = on_datafusion().await;
    check::create(&mut session).await.expect("creates");
    let floats = CODINGS.iter().find(|coding| coding.data_type == Type::Float64).expect("floats");
    for seed in 0..20_000 {
        let mut random = Random::new(seed);
        let query = Generator::new(&mut random).query();
        let is_window = |column: &Expr| column.to_string().contains("PARTITION BY");
        if query.filter.is_some() || !query.columns.iter().any(is_window) {
            continue;
        }
        let tables = Tables::random(&mut random).coded(floats);
        check::fill(&mut session, &tables).await.expect("fills");
        let case = Case::Query(Relation::Answer, Box::new(query));
        switch_off(Some(Repair::Zeros));
        let without = case.judge(&mut session, &tables).await;
        switch_off(None);
        if matches!(without, Verdict::Differs(_)) {
            assert_eq!(case.judge(&mut session, &tables).await, Verdict::Agrees, "seed {seed}");
            return;
        }
    }
    panic!("no seed detects the fault");
}

/// The `order` relation detects a sort that DataFusion omits after a condition on a cast.
#[tokio::test]
async fn an_omitted_sort_is_caught() {
    let mut session = on_datafusion().await;
    check::create(&mut session).await.expect("creates");
    let rows = "INSERT INTO a (id, x, y, n, f) VALUES
        (0, NULL, 2, 1, true), (1, 3, NULL, 0, NULL), (2, 0, 1, 0, false), (3, 1, -1, 2, true)";
    run_script(&mut session, rows).await;
    for seed in 0..50_000 {
        let query = Sorted::random(&mut Random::new(seed));
        if !query.to_string().contains("WHERE DATE(") {
            continue;
        }
        switch_off(Some(Repair::Ranges));
        let without = query.judge(&mut session).await;
        switch_off(None);
        if matches!(without, Verdict::Differs(_)) {
            assert_eq!(query.judge(&mut session).await, Verdict::Agrees, "seed {seed}: {query}");
            return;
        }
    }
    panic!("no seed detects the fault");
}

/// `NOT IN` has two repairs. Switching one off breaks only the query that needs that repair.
#[tokio::test]
async fn the_faults_of_not_in_have_separate_switches() {
    let mut session = on_datafusion().await;
    let tables = "
        CREATE TABLE t (id INT64 NOT NULL, x INT64) PRIMARY KEY (id);
        CREATE TABLE u (id INT64 NOT NULL, y INT64) PRIMARY KEY (id);
        INSERT INTO t (id, x) VALUES (1, 1), (2, NULL);
        INSERT INTO u (id, y) VALUES (7, 1), (9, 5);";
    run_script(&mut session, tables).await;
    let faults = [
        (Repair::NullNotIn, "IF(id > 9, id, NULL) NOT IN (SELECT id FROM u)", ""),
        (Repair::CorrelatedNotIn, "9 NOT IN (SELECT u.id FROM u WHERE u.y = t.x)", "1\n2"),
    ];
    for (off, ..) in faults {
        for (repair, condition, answer) in faults {
            switch_off(Some(off));
            let statement = format!("SELECT id FROM t WHERE {condition} ORDER BY id");
            let actual = result_text(&mut session, &statement).await;
            switch_off(None);
            assert_eq!(actual == answer, off != repair, "without {off:?}: {statement}: {actual}");
        }
    }
}

/// Comparing all access paths detects the planted fault `null-filter-ignored`.
#[tokio::test]
async fn an_ignored_null_filter_is_caught() {
    let mut compared = access_paths::Compared::default();
    for seed in 0..access_paths::SEEDS {
        plant_null_filter_ignored(true);
        let difference = access_paths::first_difference(seed, &mut compared).await;
        plant_null_filter_ignored(false);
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
    use tables::internal::{Fault, plant};
    // Each fault with a text that shows its symptom, and the seed at which the search begins.
    let symptoms = [
        (Fault::PrerequisitesShared, "would damage the catalog", 107),
        (Fault::JobsShared, "still lacks an index", 26),
        (Fault::LastDefaultWins, "found: rows of", 22),
        (Fault::RestUnchecked, "expected: 0 statements", 5),
        (Fault::FailureIgnored, "sent one by one", 0),
        (Fault::RestUnstored, "after a kill", 4),
    ];
    let mut missed = Vec::new();
    for (fault, symptom, seed) in symptoms {
        plant(Some(fault));
        match first_difference(seed..seed + SEEDS_MAX, symptom).await {
            Some(failure) => println!("{fault:?}, {symptom}: {failure}"),
            None => missed.push((fault, symptom)),
        }
    }
    plant(None);
    assert_eq!(missed, []);
}
