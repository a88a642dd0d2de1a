//! Tests transactions that are dropped early, panic, or never finish. Each one must leave no locks
//! behind, and take effect either completely or not at all.

use client::{Database, Error, ErrorKind, Transaction, TransactionOptions, Value, params};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// How long a transaction waits for locks. This is less than the ten seconds after which servers
/// release a silent client's locks, so a leaked lock makes the transaction fail.
const PATIENCE: Duration = Duration::from_secs(8);

/// Creates two counters in different groups.
async fn create_counters(db: &Arc<Database>) {
    let mut session = db.session();
    for sql in [
        "CREATE TABLE here (id INT64 NOT NULL, n INT64 NOT NULL) PRIMARY KEY (id)",
        "CREATE TABLE there (id INT64 NOT NULL, n INT64 NOT NULL) PRIMARY KEY (id)",
        "MOVE TABLE there TO GROUP 2",
        "INSERT INTO here (id, n) VALUES (1, 0)",
        "INSERT INTO there (id, n) VALUES (1, 0)",
    ] {
        session.execute(sql).await.unwrap_or_else(|error| panic!("{}", error.render(sql)));
    }
}

/// Pauses after each statement, because an embedded one may end without a wait (P16).
async fn count_up(txn: &Transaction) -> Result<(), Error> {
    for table in ["here", "there"] {
        txn.execute(&format!("UPDATE {table} SET n = n + 1 WHERE id = 1"), &params! {}).await?;
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Locks and reads both counters.
async fn counters(db: &Database, timeout: Duration) -> Result<(i64, i64), Error> {
    let options = TransactionOptions { timeout: Some(timeout), ..Default::default() };
    let read = db.run_with(options, |txn| async move {
        Ok::<_, Error>((counter(&txn, "here").await?, counter(&txn, "there").await?))
    });
    read.await.map(|(found, _)| found)
}

async fn counter(txn: &Transaction, table: &str) -> Result<i64, Error> {
    let key: &[Value] = &[Value::Int64(1)];
    let rows = txn.read_to_change(table, &[key]).await?;
    match rows.first().and_then(|row| row.as_ref()?.get(1)) {
        Some(Value::Int64(n)) => Ok(*n),
        _ => panic!("{table} has lost its row: {rows:?}"),
    }
}

/// When a future is dropped, relative to its last poll.
#[derive(Clone, Copy, Debug)]
enum Dropped {
    /// Immediately after the poll, while the future's requests are in flight.
    Early,
    /// When the future is woken again, because an answer has arrived.
    Late,
}

/// Polls a future up to `polls` times, and drops it. Returns its result if it has completed.
async fn poll_times<F: Future>(future: F, polls: u32, dropped: Dropped) -> Option<F::Output> {
    let mut future = Box::pin(future);
    let mut polled = 0;
    poll_fn(move |context| {
        if polled == polls {
            return Poll::Ready(None);
        }
        polled += 1;
        match (future.as_mut().poll(context), dropped) {
            (Poll::Ready(output), _) => Poll::Ready(Some(output)),
            (Poll::Pending, Dropped::Early) if polled == polls => Poll::Ready(None),
            (Poll::Pending, _) => Poll::Pending,
        }
    })
    .await
}

pub async fn a_transaction_can_be_dropped_at_any_await(db: Arc<Database>) {
    create_counters(&db).await;
    let mut before = 0;
    let mut polls = 0;
    let mut is_complete = false;
    while !is_complete {
        polls += 1;
        for dropped in [Dropped::Early, Dropped::Late] {
            let run = db.run(|txn| async move { count_up(&txn).await });
            let done = poll_times(run, polls, dropped).await;
            let found = counters(&db, PATIENCE).await;
            let found = found.unwrap_or_else(|error| panic!("{polls} polls, {dropped:?}: {error}"));
            let (here, there) = found;
            assert_eq!(here, there, "half a transaction after {polls} polls, {dropped:?}");
            assert!((before..=before + 1).contains(&here), "{before} became {here}");
            if let Some(done) = done {
                done.expect("it commits");
                assert_eq!(here, before + 1, "the commit has no effect");
                is_complete = true;
            }
            before = here;
        }
    }
    assert!(polls > 2, "only {polls} polls");
}

/// Shows that the other tests in this file would notice leaked locks. An open transaction stands in
/// for one that has leaked its locks.
pub async fn a_lock_that_is_left_is_noticed(db: Arc<Database>) {
    create_counters(&db).await;
    let open = db.begin_transaction(None).await.expect("it begins");
    // The clock's bound can shrink. The next transaction must be younger, or it takes the locks.
    let begun = db.client().now().expect("the clock has a bound").latest();
    db.client().passed(begun).await.expect("the clock has a bound");
    count_up(&open).await.expect("it has the locks");
    let refused = counters(&db, Duration::from_millis(200)).await.expect_err("the rows are locked");
    assert_eq!(refused.kind(), ErrorKind::DeadlineExceeded, "{refused}");
    drop(open);
    assert_eq!(counters(&db, PATIENCE).await.expect("the rows are free"), (0, 0));
}

pub async fn a_closure_that_panics_leaves_no_locks(db: Arc<Database>) {
    async fn fail(txn: Transaction) -> Result<(), Error> {
        count_up(&txn).await?;
        panic!("this panic belongs to the test");
    }
    create_counters(&db).await;
    let program = db.clone();
    let ended = tokio::spawn(async move { program.run(fail).await }).await;
    assert!(ended.expect_err("the closure has panicked").is_panic());
    assert_eq!(counters(&db, PATIENCE).await.expect("the rows are free"), (0, 0));
}

/// The deadline interrupts the closure even while it is not running a statement.
pub async fn a_closure_that_never_ends_leaves_no_locks(db: Arc<Database>) {
    create_counters(&db).await;
    let timeout = Some(Duration::from_millis(500));
    let options = TransactionOptions { timeout, ..Default::default() };
    let ended = db.run_with(options, |txn| async move {
        count_up(&txn).await?;
        std::future::pending::<Result<(), Error>>().await
    });
    let late = ended.await.expect_err("the closure never returns");
    assert_eq!(late.kind(), ErrorKind::DeadlineExceeded, "{late}");
    assert_eq!(counters(&db, PATIENCE).await.expect("the rows are free"), (0, 0));
}
