//! `STATEMENT_TIMEOUT`. A statement times out when the test calls `fire_alarm`.

use crate::universe::{ALARM, Groups, assert_answers, database, result_text, run_script};
use futures::FutureExt;
use sql::{ErrorKind, ProfileStep, Result, ResultSet, Session, params};
use std::sync::Arc;
use tokio::task::yield_now;
use txn::client::TimestampBound;

/// It reads its key, buffers its row, and only then reads the unique index.
const INSERT: &str = "INSERT OR IGNORE t VALUES (3, 30)";
const INSERTED: &str = "SELECT n FROM t WHERE id = 3";

async fn limited() -> (Arc<Groups>, Session) {
    let (groups, database) = database().await;
    let mut session = database.session();
    // With the index, an INSERT has another await point after it has buffered its row.
    let script = format!(
        "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
         CREATE UNIQUE INDEX by_n ON t (n);
         INSERT t VALUES (1, 10), (2, 20);
         SET STATEMENT_TIMEOUT = '{}s'",
        ALARM.as_secs()
    );
    run_script(&mut session, &script).await;
    (groups, session)
}

/// Runs [`INSERT`], and lets it time out after it has been polled `steps` times.
async fn late_insert(groups: &Groups, session: &mut Session, steps: u32) -> Result<ResultSet> {
    let mut running = session.execute(INSERT).boxed();
    for _ in 0..steps {
        if let Some(done) = (&mut running).now_or_never() {
            return done;
        }
        yield_now().await;
    }
    groups.time.fire_alarm();
    running.await
}

#[tokio::test]
async fn the_timeout_is_a_variable_of_the_session() {
    let mut s = database().await.1.session();
    assert_answers(
        &mut s,
        &[
            ("SHOW VARIABLE STATEMENT_TIMEOUT", "NULL"),
            ("set statement_timeout = '1500ms';", "OK"),
            ("SET STATEMENT_TIMEOUT = '5'", "Syntax: cannot read '5' as a duration"),
            ("SET STATEMENT_TIMEOUT = 5", "Syntax: expected a duration such as '5s', or NULL"),
            ("SET STATEMENT_TIMEOUT = '0s'", "Syntax: STATEMENT_TIMEOUT must be longer than zero"),
            ("SET STATEMENT_TIMEOUT = '5s' now", "Syntax: unexpected `now` after the statement"),
        ],
    )
    .await;
    assert_eq!(result_text(&mut s.successor(), "SHOW STATEMENT_TIMEOUT").await, "1500ms");
    run_script(&mut s, "SET STATEMENT_TIMEOUT = NULL").await;
    assert_eq!(result_text(&mut s, "SHOW STATEMENT_TIMEOUT").await, "NULL");
}

#[tokio::test]
async fn a_query_ends_while_its_rows_are_read() {
    let (groups, mut s) = limited().await;
    let query = "SELECT id + n FROM t ORDER BY 1";
    // A short result would be complete when the statement returns.
    let long = "SELECT n FROM UNNEST(GENERATE_ARRAY(1, 10000)) AS n";
    let result = s.execute(long).await.expect("it begins in time");
    groups.time.fire_alarm();
    yield_now().await;
    let error = result.collect().await.expect_err("it is late");
    assert_eq!(error.kind(), ErrorKind::DeadlineExceeded);
    assert_eq!(error.message(), "the statement took longer than 7777s");
    assert_eq!(result_text(&mut s, query).await, "11\n22");
}

#[tokio::test]
async fn a_query_ends_while_it_waits_for_a_scan() {
    let (groups, mut s) = limited().await;
    groups.hold_scans(true);
    let mut running = result_text(&mut s, "SELECT SUM(id + n) FROM t").boxed();
    for _ in 0..100 {
        assert_eq!((&mut running).now_or_never(), None);
        yield_now().await;
    }
    groups.time.fire_alarm();
    let actual = running.await;
    assert!(actual.starts_with("DeadlineExceeded: "), "{actual}");
}

/// These queries join 500⁵ rows without reading any table. The test is single-threaded, so it makes
/// progress only if the queries yield. A query counts as stopped once it has freed its memory.
#[tokio::test]
async fn joins_groups_and_sorts_stop_after_a_timeout_and_when_they_are_dropped() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, &format!("SET STATEMENT_TIMEOUT = '{}s'", ALARM.as_secs())).await;
    let [a, b, c, d, e] =
        ["a", "b", "c", "d", "e"].map(|name| format!("UNNEST(GENERATE_ARRAY(1, 500)) AS {name}"));
    let product = format!("{a}, {b}, {c}, {d}, {e}");
    let equal = format!(
        "{a} JOIN {b} ON DIV(a, 999) = DIV(b, 999) JOIN {c} ON DIV(b, 999) = DIV(c, 999)
         JOIN {d} ON DIV(c, 999) = DIV(d, 999) JOIN {e} ON DIV(d, 999) = DIV(e, 999)"
    );
    for (sql, is_late) in [
        (format!("SELECT SUM(a + b + c + d + e) FROM {product}"), true),
        (format!("SELECT SUM(a + b + c + d + e) FROM {product}"), false),
        (format!("SELECT a + b + c + d + e AS n FROM {product} ORDER BY n LIMIT 1"), true),
        (format!("SELECT a, COUNT(*) FROM {equal} GROUP BY a"), true),
    ] {
        let result = s.execute(&sql).await.expect(&sql);
        while database.databases().query_memory().used() == 0 {
            yield_now().await;
        }
        if is_late {
            groups.time.fire_alarm();
            let error = result.collect().await.expect_err("it is late");
            assert_eq!(error.kind(), ErrorKind::DeadlineExceeded, "{sql}");
        } else {
            drop(result);
        }
        while database.databases().query_memory().used() > 0 {
            yield_now().await;
        }
    }
}

/// These joins compare 300,000² pairs, which takes many minutes, and return no rows. A timeout
/// stops a query by dropping its row stream, so this test does the same.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_join_that_rejects_all_pairs_stops_when_it_is_dropped() {
    let (_, database) = database().await;
    let snapshot = database.read_only(TimestampBound::Strong).await.expect("it begins");
    let (none, numbers) = (params(&[]), "UNNEST(GENERATE_ARRAY(1, 300000))");
    let has_begun =
        |step: &ProfileStep| !step.line.contains("Unnest") || step.rows.unwrap_or(0) > 0;
    for rest in [
        format!("JOIN {numbers} AS b ON a + b < 0"),
        format!("JOIN {numbers} AS b ON DIV(a, 999999) = DIV(b, 999999) AND a + b < 0"),
        format!("WHERE EXISTS (SELECT 1 FROM {numbers} AS b WHERE a + b < 0)"),
    ] {
        let sql = format!("SELECT COUNT(*) FROM {numbers} AS a {rest}");
        let mut result = snapshot.profile(&sql, &none).await.expect("valid");
        let profile = result.profile().expect("it was asked for");
        // The join starts comparing pairs as soon as it has rows from both sides.
        while !profile.steps().iter().all(has_begun) {
            assert!(result.next_batch().now_or_never().is_none(), "{sql}");
            yield_now().await;
        }
        assert!(database.databases().query_memory().used() > 0, "{sql}");
        drop((result, profile));
        while database.databases().query_memory().used() > 0 {
            yield_now().await;
        }
    }
}

#[tokio::test]
async fn a_late_change_has_no_effect_at_any_step() {
    for is_in_transaction in [false, true] {
        let (groups, mut s) = limited().await;
        for steps in 1..=100 {
            if is_in_transaction {
                let before = format!("BEGIN; UPDATE t SET n = {} WHERE id = 1", 100 + steps);
                run_script(&mut s, &before).await;
            }
            let outcome = late_insert(&groups, &mut s, steps).await;
            if is_in_transaction {
                run_script(&mut s, "COMMIT").await;
                let kept = result_text(&mut s, "SELECT n FROM t WHERE id = 1").await;
                assert_eq!(kept, (100 + steps).to_string());
            }
            let Err(error) = outcome else {
                // A lone statement leaves the index to its commit.
                let reads = if is_in_transaction { 2 } else { 1 };
                assert!(steps > reads, "the statement waits for each read");
                break;
            };
            assert_eq!(error.kind(), ErrorKind::DeadlineExceeded, "{error}");
            assert_eq!(result_text(&mut s, INSERTED).await, "", "after {steps} steps");
        }
        assert_eq!(result_text(&mut s, INSERTED).await, "30");
    }
}

#[tokio::test]
async fn a_commit_under_way_reports_its_outcome() {
    let (groups, mut s) = limited().await;
    groups.request_counts();
    groups.hold_receipts(true);
    let mut running = s.execute(INSERT).boxed();
    while groups.request_counts().2 == 0 {
        assert!((&mut running).now_or_never().is_none());
        yield_now().await;
    }
    groups.time.fire_alarm();
    assert!((&mut running).now_or_never().is_none(), "the commit has taken effect");
    groups.hold_receipts(false);
    assert_eq!(running.await.expect("it commits").affected, Some(1));
    assert_eq!(result_text(&mut s, INSERTED).await, "30");
}
