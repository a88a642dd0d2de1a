//! Jobs that wait for a lock on a stored row. A job can continue in the background after its
//! statement has returned, and a job can be cancelled.

use client::{Database, Error, JobProgress, Session, Universe, Value};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(30);

/// Runs a statement and returns the result rows, one per line.
async fn run(session: &mut Session, sql: &str) -> String {
    let result = session.execute(sql).await.unwrap_or_else(|e| panic!("{}", e.render(sql)));
    let rows = result.collect().await.expect("the rows come");
    let line = |row: &Vec<Value>| row.iter().map(ToString::to_string).collect::<Vec<_>>().join("|");
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Repeats a query until the result is as expected.
async fn until(session: &mut Session, sql: &str, is_so: impl Fn(&str) -> bool) -> String {
    let began = Instant::now();
    loop {
        let seen = run(session, sql).await;
        if is_so(&seen) {
            return seen;
        }
        assert!(began.elapsed() < PATIENCE, "{sql}: {seen}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Creates a table, and locks one of its rows, so that every job on the table has to wait.
async fn locked(database: &Arc<Database>) -> Session {
    let mut holder = database.session();
    run(&mut holder, "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)").await;
    run(&mut holder, "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)").await;
    run(&mut holder, "BEGIN").await;
    run(&mut holder, "UPDATE t SET v = 7 WHERE id = 2").await;
    holder
}

type Creating = tokio::task::JoinHandle<Result<(), Error>>;

/// Creates an index in a spawned task. Returns the task, the most recently reported progress, and a
/// flag. Setting the flag makes the statement return while its job continues in the background.
fn create(
    database: &Arc<Database>,
) -> (Creating, Arc<Mutex<Option<JobProgress>>>, Arc<AtomicBool>) {
    let seen = Arc::new(Mutex::new(None));
    let leave = Arc::new(AtomicBool::new(false));
    let note = seen.clone();
    let told = leave.clone();
    let mut session = database.session();
    session.watch_jobs(Some(Arc::new(move |progress| {
        *note.lock().expect("no panic") = Some(progress.clone());
        if told.load(Ordering::Relaxed) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })));
    let creating =
        tokio::spawn(async move { session.execute("CREATE INDEX ByV ON t (v)").await.map(drop) });
    (creating, seen, leave)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_statement_can_leave_its_work_to_the_background() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let database = universe.database();
    let mut holder = locked(&database).await;
    let mut s = database.session();
    let (creating, seen, leave) = create(&database);
    let jobs = until(&mut s, "SHOW JOBS", |jobs| !jobs.is_empty()).await;
    assert!(jobs.starts_with("fill_2|fill|ByV|"), "{jobs}");
    leave.store(true, Ordering::Relaxed);
    creating.await.expect("no panic").expect("the statement has ended without an error");
    let progress = seen.lock().expect("no panic").clone().expect("it was told");
    assert_eq!(
        (&progress.id[..], &progress.element[..], progress.total),
        ("fill_2", "ByV", Some(3))
    );
    assert!(run(&mut s, "SHOW INDEXES").await.ends_with("|building"), "the row is still locked");
    run(&mut holder, "ROLLBACK").await;
    until(&mut s, "SHOW INDEXES", |indexes| indexes.ends_with("|public")).await;
    let by_index = "SELECT id FROM t@{FORCE_INDEX=ByV} WHERE v > 0";
    assert_eq!(run(&mut s, by_index).await, "1\n2\n3");
    drop((holder, s));
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_statement_ends_when_its_work_is_cancelled() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let database = universe.database();
    let mut holder = locked(&database).await;
    let mut s = database.session();
    let (creating, _, _) = create(&database);
    until(&mut s, "SHOW JOBS", |jobs| !jobs.is_empty()).await;
    run(&mut s, "CANCEL JOB fill_2").await;
    // The statement must fail now, although the job's worker still waits for the lock and has not
    // noticed the cancellation.
    let error = creating.await.expect("no panic").expect_err("it was cancelled");
    assert_eq!(error.message(), "job fill_2 was cancelled: index `ByV` is dropped again");
    run(&mut holder, "ROLLBACK").await;
    until(&mut s, "SHOW INDEXES", str::is_empty).await;
    let jobs = run(&mut s, "SHOW JOBS").await;
    assert!(jobs.starts_with("fill_2|fill|ByV|") && jobs.ends_with("|cancelled"), "{jobs}");
    drop((holder, s));
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_universe_that_opens_again_completes_the_work() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let database = universe.database();
    let holder = locked(&database).await;
    let mut s = database.session();
    let (creating, _, _) = create(&database);
    until(&mut s, "SHOW JOBS", |jobs| !jobs.is_empty()).await;
    drop((holder, s, database));
    universe.close();
    creating.abort();
    assert!(!matches!(creating.await, Ok(Ok(()))), "the statement has not succeeded");
    let universe = Universe::open(dir.path()).await.expect("it opens again");
    let mut s = universe.database().session();
    until(&mut s, "SHOW INDEXES", |indexes| indexes.ends_with("|public")).await;
    let verified = universe.database().verify_indexes(&|_, _| {}).await.expect("it reads");
    assert_eq!((verified[0].1.rows, verified[0].1.differences), (3, 0));
    drop(s);
    universe.close();
}

/// I4: more than a page of rows is read from a snapshot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sorted_fill_does_not_wait_for_a_locked_row() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let database = universe.database();
    let mut holder = locked(&database).await;
    let mut s = database.session();
    run(&mut s, "INSERT INTO t SELECT id, -id FROM UNNEST(GENERATE_ARRAY(4, 600)) AS id").await;
    run(&mut s, "CREATE UNIQUE INDEX ByV ON t (v)").await;
    run(&mut holder, "ROLLBACK").await;
    let verified = database.verify_indexes(&|_, _| {}).await.expect("it reads");
    assert_eq!((verified[0].1.rows, verified[0].1.differences), (600, 0));
    drop((holder, s));
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rows_of_a_dropped_table_are_deleted_although_they_are_locked() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let database = universe.database();
    let holder = locked(&database).await;
    let mut s = database.session();
    run(&mut s, "DROP TABLE t").await;
    until(&mut s, "SHOW JOBS", str::is_empty).await;
    drop((holder, s));
    universe.close();
}

/// One session drops a column while another creates an index on it. Only one of them succeeds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_column_is_not_dropped_and_indexed() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let mut one = universe.database().session();
    let mut two = universe.database().session();
    run(&mut one, "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id)").await;
    run(&mut one, "INSERT INTO t VALUES (1), (2)").await;
    for round in 0..20 {
        run(&mut one, "ALTER TABLE t ADD COLUMN v INT64").await;
        let (dropped, indexed) = tokio::join!(
            one.execute("ALTER TABLE t DROP COLUMN v"),
            two.execute("CREATE INDEX ByV ON t (v)"),
        );
        let answers = [dropped.map(drop), indexed.map(drop)]
            .map(|done| done.map_err(|e| e.message().to_owned()));
        match &answers {
            [Ok(()), Err(why)] => {
                assert_eq!(why, "column `v` of index `ByV` does not exist", "round {round}");
            }
            [Err(why), Ok(())] => {
                assert_eq!(why, "cannot drop column `v`: index `ByV` contains it", "round {round}");
                run(&mut one, "DROP INDEX ByV").await;
                run(&mut one, "ALTER TABLE t DROP COLUMN v").await;
            }
            _ => panic!("round {round}: {answers:?}"),
        }
        assert_eq!(run(&mut one, "SHOW INDEXES").await, "");
    }
    drop((one, two));
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_universe_deletes_old_rows_in_the_background() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let mut s = universe.database().session();
    let create = "CREATE TABLE t (id INT64 NOT NULL, at TIMESTAMP) PRIMARY KEY (id),
                  ROW DELETION POLICY (OLDER_THAN(at, INTERVAL 30 DAY))";
    run(&mut s, create).await;
    run(&mut s, "INSERT INTO t VALUES (1, '1960-01-01'), (2, NULL), (3, '2999-01-01')").await;
    drop(s);
    universe.close();
    // Reopen the universe, because the background worker applies row deletion policies at startup,
    // and then not again for an hour.
    let universe = Universe::open(dir.path()).await.expect("it opens again");
    let mut s = universe.database().session();
    until(&mut s, "SELECT id FROM t ORDER BY id", |ids| ids == "2\n3").await;
    drop(s);
    universe.close();
}
