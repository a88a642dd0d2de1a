//! Jobs that process stored rows after a schema change: their records and their cancellation.

use crate::universe::{Groups, database, result_text, run_script};
use proto::root_rows;
use sql::Session;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// Enough rows for many pages.
const ROWS: usize = 1_000;

/// Creates a table with `ROWS` rows.
async fn fill(session: &mut Session) {
    run_script(session, "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)").await;
    let rows: Vec<String> = (0..ROWS).map(|id| format!("({id}, {})", id % 50)).collect();
    run_script(session, &format!("INSERT INTO t VALUES {}", rows.join(", "))).await;
}

/// Advances the clock whenever the other tasks yield, so that each page of a job takes a long time
/// on the simulated clock.
fn keep_clock_advancing(groups: &Arc<Groups>) -> JoinHandle<()> {
    let groups = groups.clone();
    tokio::spawn(async move {
        loop {
            groups.time.advance(Duration::from_millis(300));
            tokio::task::yield_now().await;
        }
    })
}

#[tokio::test]
async fn a_long_job_gets_a_record() {
    let (groups, database) = database().await;
    let mut s = database.session();
    fill(&mut s).await;
    let records = root_rows::key(root_rows::JOB, b"");
    let clock = keep_clock_advancing(&groups);
    assert!(!groups.has_written(&records));
    run_script(&mut s, "CREATE INDEX ByV ON t (v)").await;
    assert!(groups.has_written(&records), "the job took longer than a second");
    assert_eq!(result_text(&mut s, "SHOW JOBS").await, "", "and has ended");
    clock.abort();
}

/// Runs a statement, and cancels its job before the job has read a row. Returns the results of the
/// statement and of `CANCEL JOB`.
async fn cancel(groups: &Groups, session: &mut Session, sql: &str, job: &str) -> [String; 2] {
    let mut other = session.database().session();
    groups.hold_scans(true);
    let cancelled = async {
        while !result_text(&mut other, "SHOW JOBS").await.contains(job) {
            tokio::task::yield_now().await;
        }
        let cancelled = result_text(&mut other, &format!("CANCEL JOB {job}")).await;
        groups.hold_scans(false);
        cancelled
    };
    tokio::join!(result_text(session, sql), cancelled).into()
}

#[tokio::test]
async fn a_cancelled_job_leaves_the_schema_as_it_was() {
    let (groups, database) = database().await;
    let mut s = database.session();
    fill(&mut s).await;
    let rows = groups.rows();
    let answers = cancel(&groups, &mut s, "CREATE INDEX ByV ON t (v)", "fill_2").await;
    assert_eq!(answers, ["Schema: job fill_2 was cancelled: index `ByV` is dropped again", "OK"]);
    let not_null = "ALTER TABLE t ALTER COLUMN v INT64 NOT NULL";
    let answers = cancel(&groups, &mut s, not_null, "check_1_2").await;
    assert_eq!(
        answers[0],
        "Schema: job check_1_2 was cancelled: column `t.v` has its former rule again"
    );
    assert_eq!(result_text(&mut s, "DESCRIBE t").await, "id|INT64|NO|1\nv|INT64|YES|NULL");
    // The records of both cancelled jobs are kept, and the index entries are deleted.
    while groups.rows() > rows + 2 {
        tokio::task::yield_now().await;
    }
    let jobs = result_text(&mut s, "SHOW JOBS").await;
    let ends: Vec<&str> = jobs.lines().filter_map(|job| job.rsplit('|').next()).collect();
    assert_eq!(ends, ["cancelled", "cancelled"], "{jobs}");
    assert_eq!(result_text(&mut s, "SHOW INDEXES").await, "");
    // The same statements succeed when they are run again.
    run_script(&mut s, &format!("{not_null}; CREATE INDEX ByV ON t (v)")).await;
    assert_eq!(result_text(&mut s, "DESCRIBE t").await, "id|INT64|NO|1\nv|INT64|NO|NULL");
}

#[tokio::test]
async fn some_jobs_cannot_be_cancelled() {
    let (groups, database) = database().await;
    let mut s = database.session();
    fill(&mut s).await;
    let [dropped, refused] = cancel(&groups, &mut s, "DROP TABLE t", "clear_1").await;
    assert_eq!(dropped, "OK");
    assert!(
        refused.starts_with("Schema: job clear_1 cannot be cancelled: `t` is dropped"),
        "{refused}"
    );
    let refused = result_text(&mut s, "CANCEL JOB fill_9").await;
    assert_eq!(
        refused,
        "Schema: there is no job fill_9\n  CANCEL JOB fill_9\n             ^\nHint: SHOW JOBS lists the jobs"
    );
    assert!(result_text(&mut s, "CANCEL fill_9").await.starts_with("Syntax: expected JOB"));
    run_script(&mut s, "BEGIN").await;
    assert!(result_text(&mut s, "CANCEL JOB fill_9").await.starts_with("TransactionState"));
}
