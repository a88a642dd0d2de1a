//! The rows that a scan reads, and the planner's estimates.

use crate::universe::{database, result_text, run_script, text};
use sql::{Database, Session};
use std::sync::Arc;

/// The `VALUES` list for a table with the columns `(id, n)`.
fn rows(ids: impl Iterator<Item = i64>) -> String {
    ids.map(|id| format!("({id}, {})", id % 3)).collect::<Vec<_>>().join(", ")
}

/// Returns the table that a join hashes, which comes last in the plan.
async fn hashed(session: &mut Session, join: &str) -> String {
    let plan = result_text(session, &format!("EXPLAIN SELECT COUNT(*) FROM {join}")).await;
    let (_, below) = plan.split_once("HashJoin").unwrap_or_else(|| panic!("{plan}"));
    let (_, table) = below.rsplit_once("TabletScan: table=").expect("a join has two sides");
    table.split(',').next().unwrap_or_default().to_owned()
}

#[tokio::test]
async fn a_join_hashes_the_smaller_table() {
    let (_, database) = database().await;
    let mut s = database.session();
    let (small, large) = (rows(0..20), rows(0..210));
    run_script(
        &mut s,
        &format!(
            "CREATE TABLE a (id INT64, n INT64) PRIMARY KEY (id);
             CREATE TABLE b (id INT64, n INT64) PRIMARY KEY (id);
             INSERT INTO a VALUES {small};
             INSERT INTO b VALUES {large};"
        ),
    )
    .await;
    for join in ["a JOIN b USING (n)", "b JOIN a USING (n)"] {
        assert_eq!(hashed(&mut s, join).await, "a", "{join}");
    }
    // The sample shows how few rows a condition keeps.
    assert_eq!(hashed(&mut s, "a JOIN b USING (n) WHERE b.id > 205").await, "b");
    // `ANALYZE` replaces the kept plans.
    let change = format!("DELETE FROM b WHERE id > 9; INSERT INTO a VALUES {}", rows(20..210));
    run_script(&mut s, &format!("{change}; ANALYZE")).await;
    assert_eq!(hashed(&mut s, "a JOIN b USING (n)").await, "b");
}

#[tokio::test]
async fn a_transaction_locks_no_rows_to_plan() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE a (id INT64) PRIMARY KEY (id); CREATE TABLE b (id INT64) PRIMARY KEY (id); BEGIN",
    )
    .await;
    run_script(&mut s, "EXPLAIN SELECT * FROM a JOIN b USING (id)").await;
    groups.request_counts();
    run_script(&mut s, "COMMIT").await;
    assert_eq!(groups.request_counts().2, 0, "no group has locks of the transaction");
}

const QUERIES: &[&str] = &[
    "SELECT COUNT(*) FROM grown",
    "SELECT COUNT(*), COUNT(n), MIN(id), MAX(id), SUM(id) FROM shrunk",
    "SELECT MIN(id), MAX(n) FROM grown",
    "SELECT id FROM grown ORDER BY id LIMIT 20",
    "SELECT COUNT(*) FROM (SELECT id FROM grown LIMIT 100)",
    "SELECT COUNT(*) FROM (SELECT id FROM grown LIMIT 5 OFFSET 290)",
    "SELECT n, COUNT(*) FROM grown GROUP BY n",
    "SELECT id FROM grown WHERE EXISTS (SELECT 1 FROM emptied WHERE emptied.id = grown.id)",
    "SELECT COUNT(*) FROM grown, shrunk",
    "SELECT COUNT(*) FROM grown JOIN shrunk ON grown.n < shrunk.n",
    "SELECT grown.id, shrunk.id FROM grown JOIN shrunk ON grown.id = shrunk.id",
    "SELECT grown.id, shrunk.id FROM grown LEFT JOIN shrunk ON grown.id = shrunk.id",
    "SELECT grown.id, shrunk.id FROM shrunk RIGHT JOIN grown ON grown.id = shrunk.id",
    "SELECT grown.id, shrunk.id FROM shrunk FULL JOIN grown ON grown.id = shrunk.id + 299",
    "SELECT grown.id, emptied.id FROM emptied FULL JOIN grown ON grown.id = emptied.id",
    "SELECT id FROM grown WHERE id IN (SELECT id FROM shrunk)",
    "SELECT id FROM grown WHERE id NOT IN (SELECT id FROM shrunk)",
    "SELECT id FROM shrunk WHERE NOT EXISTS (SELECT 1 FROM grown WHERE grown.id = shrunk.id + 299)",
    "SELECT id FROM grown UNION ALL SELECT id FROM shrunk UNION ALL SELECT id FROM emptied",
];

async fn answers_of_queries(database: &Arc<Database>) -> Vec<String> {
    let mut session = database.session();
    let mut answers = Vec::new();
    for query in QUERIES {
        answers.push(answer(&mut session, query).await);
    }
    answers
}

/// Runs a query, and returns its text followed by its sorted rows.
async fn answer(session: &mut Session, query: &str) -> String {
    let answer = text(session.execute(query).await.expect(query)).await.expect(query);
    let mut rows: Vec<&str> = answer.lines().collect();
    rows.sort_unstable();
    format!("{query}\n{}", rows.join("\n"))
}

#[tokio::test]
async fn a_wrong_estimate_changes_no_answer() {
    let (_, counted) = database().await;
    let mut s = counted.session();
    let many = rows(0..300);
    run_script(
        &mut s,
        &format!(
            "CREATE TABLE grown (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             CREATE TABLE shrunk (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             CREATE TABLE emptied (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             INSERT INTO grown VALUES (0, 0);
             INSERT INTO shrunk VALUES {many};
             INSERT INTO emptied VALUES {many};"
        ),
    )
    .await;
    run_script(&mut s, "ANALYZE").await;
    // Each `Database` has its own row count estimates. Writes through another `Database` do not
    // update them.
    let other = Database::open(counted.client().clone()).await.expect("opens");
    let more = rows(1..300);
    let change = format!(
        "INSERT INTO grown VALUES {more}; DELETE FROM shrunk WHERE id > 1; DELETE FROM emptied WHERE true"
    );
    run_script(&mut other.session(), &change).await;
    let fresh = Database::open(counted.client().clone()).await.expect("opens");
    assert_eq!(answers_of_queries(&counted).await, answers_of_queries(&fresh).await);
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM grown").await, "300");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_that_are_read_side_by_side_change_no_answer() {
    let (groups, database) = database().await;
    let mut s = database.session();
    let (many, more) = (rows(0..300), rows(200..250));
    run_script(
        &mut s,
        &format!(
            "CREATE TABLE grown (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             CREATE TABLE shrunk (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             CREATE TABLE emptied (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
             INSERT INTO grown VALUES {many};
             INSERT INTO shrunk VALUES {more};
             INSERT INTO emptied VALUES {many};
             DELETE FROM emptied WHERE true;"
        ),
    )
    .await;
    let whole = answers_of_queries(&database).await;
    groups.cut_ranges();
    for (query, whole) in QUERIES.iter().zip(whole) {
        assert_eq!(answer(&mut s, query).await, whole);
    }
}

const FAMILY: &str = "
    CREATE TABLE singers (id INT64 NOT NULL, name STRING(9)) PRIMARY KEY (id);
    CREATE TABLE albums (id INT64 NOT NULL, no INT64 NOT NULL) PRIMARY KEY (id, no), INTERLEAVE IN PARENT singers;
    CREATE TABLE prizes (id INT64 NOT NULL, year INT64 NOT NULL) PRIMARY KEY (id, year), INTERLEAVE IN PARENT singers;
    INSERT INTO singers VALUES (1, 'ann'), (2, 'bob'), (3, 'eve');
    INSERT INTO prizes VALUES (1, 2001), (3, 2003), (3, 2004);";

/// The expected request counts assume that the simulated groups return seven rows per page.
/// Keys are distributed by hash, so each page takes a request to each of the four groups.
#[tokio::test]
async fn a_scan_skips_interleaved_rows() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, FAMILY).await;
    for singer in 1..=3 {
        let albums: Vec<String> = (0..100).map(|no| format!("({singer}, {no})")).collect();
        run_script(&mut s, &format!("INSERT INTO albums VALUES {}", albums.join(", "))).await;
    }
    for (query, answer, scans_max) in [
        ("SELECT name FROM singers ORDER BY id", "ann\nbob\neve", 24),
        ("SELECT year FROM prizes ORDER BY year", "2001\n2003\n2004", 40),
        ("SELECT COUNT(*) FROM albums", "300", 220),
    ] {
        groups.request_counts();
        assert_eq!(result_text(&mut s, query).await, answer);
        let (_, scans, _) = groups.request_counts();
        assert!(scans <= scans_max, "{query}: {scans} pages");
    }
    // Repeat the scan under locks, with the transaction's uncommitted rows mixed in with the stored
    // rows.
    run_script(
        &mut s,
        "BEGIN; INSERT INTO singers VALUES (4, 'joe'); DELETE FROM prizes WHERE id = 1",
    )
    .await;
    assert_eq!(
        result_text(&mut s, "SELECT name FROM singers ORDER BY id").await,
        "ann\nbob\neve\njoe"
    );
    assert_eq!(result_text(&mut s, "SELECT year FROM prizes ORDER BY year").await, "2003\n2004");
}

#[tokio::test]
async fn a_chain_of_equalities_joins_its_ends() {
    let (_, database) = database().await;
    let mut s = database.session();
    for (table, count) in [("a", 30), ("b", 600), ("c", 30)] {
        let create = format!("CREATE TABLE {table} (id INT64, {table}n INT64) PRIMARY KEY (id)");
        let insert = format!("INSERT INTO {table} VALUES {}", rows(0..count));
        run_script(&mut s, &format!("{create}; {insert}")).await;
    }
    let query =
        "SELECT COUNT(*) FROM a, b, c WHERE an = bn AND bn = cn AND a.id > 27 AND c.id > 27";
    let plan = result_text(&mut s, &format!("EXPLAIN {query}")).await;
    assert!(plan.contains("an = cn") || plan.contains("cn = an"), "{plan}");
    assert_eq!(result_text(&mut s, query).await, "400");
}
