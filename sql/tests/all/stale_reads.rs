//! Reads whose staleness bound allows several timestamps: which requests they send, and which rows
//! and schema they see (R4, R6).

use crate::universe::{GROUPS, Groups, database, result_text, run_script};
use sql::{Database, Session, Value, timestamp_text};
use std::sync::Arc;
use std::time::Duration;
use txn::client::TimestampBound;

const STALENESS: Duration = Duration::from_secs(10);
/// Rows 1 to 8 are spread across all groups.
const ROWS: &str = "CREATE TABLE t (k INT64, v STRING(9)) PRIMARY KEY (k);
    INSERT INTO t VALUES (1, 'old'), (2, 'old'), (3, 'old'), (4, 'old'), (5, 'old'), (6, 'old'),
        (7, 'old'), (8, 'old')";
const ONE: &str = "SELECT v FROM t WHERE k = 1";

/// Creates a table that is older than the staleness bound, and a session that uses that bound.
async fn filled() -> (Arc<Groups>, Arc<Database>, Session) {
    let (groups, database) = database().await;
    database.fix_samples();
    let mut session = database.session();
    run_script(&mut session, ROWS).await;
    groups.time.advance(2 * STALENESS);
    run_script(&mut session, "SET READ_ONLY_STALENESS = 'MAX_STALENESS 10s'").await;
    groups.snapshot_requests();
    (groups, database, session)
}

#[tokio::test]
async fn a_row_is_read_in_one_call() {
    let (groups, database, mut session) = filled().await;
    assert_eq!(result_text(&mut session, ONE).await, "old");
    assert_eq!(groups.snapshot_requests(), ["newest"]);
    let read =
        database.begin_read_only(TimestampBound::MaxStaleness(STALENESS)).await.expect("a bound");
    let row = read.read("t", &[Value::from(2)]).await.expect("it is read");
    assert_eq!(row, Some(vec![Value::from(2), Value::from("old")]));
    assert_eq!(groups.snapshot_requests(), ["newest"]);
    assert_eq!(read.settle().await.expect("it is fixed"), read.timestamp());
    assert!(groups.snapshot_requests().is_empty(), "the read has fixed the timestamp");

    // Scans, and statements that read nothing, contact all groups to choose the timestamp.
    for (sql, rows) in [("SELECT COUNT(*) FROM t", "8"), ("SELECT v FROM t WHERE k = NULL", "")] {
        assert_eq!(result_text(&mut session, sql).await, rows);
        let safe =
            groups.snapshot_requests().into_iter().take_while(|asked| *asked == "safe").count();
        assert_eq!(safe, GROUPS as usize + 1, "{sql}");
    }
}

/// R6: the first statement fixes the timestamp for all later ones, in every group.
#[tokio::test]
async fn all_statements_of_a_transaction_see_one_snapshot() {
    let (groups, database, mut session) = filled().await;
    run_script(&mut session, "BEGIN READ ONLY").await;
    assert_eq!(result_text(&mut session, ONE).await, "old");
    let at = result_text(&mut session, "SHOW VARIABLE READ_TIMESTAMP").await;
    run_script(&mut database.session(), "UPDATE t SET v = 'new' WHERE true").await;
    for k in 2..=8 {
        let row = format!("SELECT v FROM t WHERE k = {k}");
        assert_eq!(result_text(&mut session, &row).await, "old", "row {k}");
    }
    assert_eq!(groups.snapshot_requests(), [&["newest"][..], &["at"; 7]].concat());
    run_script(&mut database.session(), "DROP TABLE t").await;
    assert_eq!(
        result_text(&mut session, "SELECT DISTINCT v FROM t").await,
        "old",
        "and one schema"
    );
    assert_eq!(result_text(&mut session, "SHOW VARIABLE READ_TIMESTAMP").await, at);
}

/// R4: the bound holds even if the replicas are lagging.
#[tokio::test]
async fn nothing_older_is_read_than_the_bound_permits() {
    let (groups, _, mut session) = filled().await;
    run_script(&mut session, "UPDATE t SET v = 'older' WHERE k = 1").await;
    let older = session.last_commit().expect("it has committed").timestamp;
    run_script(&mut session, "UPDATE t SET v = 'newer' WHERE k = 1").await;
    let newer = session.last_commit().expect("it has committed").timestamp;
    groups.hold_safe_time(older);
    for (bound, found) in [
        ("MAX_STALENESS 10s".to_owned(), "older"),
        (format!("MIN_READ_TIMESTAMP {}", timestamp_text(older)), "older"),
        (format!("MIN_READ_TIMESTAMP {}", timestamp_text(newer)), "newer"),
        (format!("SESSION {}", session.token()), "newer"),
    ] {
        run_script(&mut session, &format!("SET READ_ONLY_STALENESS = '{bound}'")).await;
        groups.snapshot_requests();
        assert_eq!(result_text(&mut session, ONE).await, found, "{bound}");
        assert_eq!(groups.snapshot_requests(), ["newest"], "{bound}");
    }
}

/// R6: the bound allows timestamps with different schemas, so the timestamp is fixed before the
/// first read.
#[tokio::test]
async fn a_schema_change_within_the_bound_makes_the_read_settle_first() {
    let (groups, _, mut session) = filled().await;
    run_script(&mut session, "UPDATE t SET v = 'last' WHERE k = 1").await;
    let last = session.last_commit().expect("it has committed").timestamp;
    run_script(&mut session, "DROP TABLE t; CREATE TABLE t (k INT64, n INT64) PRIMARY KEY (k)")
        .await;
    run_script(&mut session, "INSERT INTO t VALUES (1, 7)").await;
    let whole = "SELECT * FROM t WHERE k = 1";
    for (safe, found) in [(Some(last), "1|last"), (None, "1|7")] {
        groups.release_safe_time();
        safe.into_iter().for_each(|at| groups.hold_safe_time(at));
        groups.snapshot_requests();
        assert_eq!(result_text(&mut session, whole).await, found);
        assert_eq!(groups.snapshot_requests()[..=GROUPS as usize], ["safe"; GROUPS as usize + 1]);
    }
    groups.time.advance(2 * STALENESS);
    assert_eq!(result_text(&mut session, whole).await, "1|7");
    assert_eq!(groups.snapshot_requests(), ["newest"], "only the new schema counts");
}
