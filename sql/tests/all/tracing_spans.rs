//! The `tracing` spans for transactions and their attempts, and the warnings of background work.

use crate::universe::database;
use sql::catalog::store;
use sql::{Error, Prefix, params};
use std::io::{self, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};
use tracing_subscriber::fmt::format::FmtSpan;
use txn::client::TimestampBound;

/// An in-memory log.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    /// Records this thread's events until the result is dropped.
    fn record(&self) -> (DefaultGuard, Dispatch) {
        let log = self.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_span_events(FmtSpan::CLOSE)
            .with_ansi(false)
            .with_writer(move || log.clone())
            .finish();
        // If there is only one subscriber, `tracing` decides whether a span is enabled on the first
        // thread that reaches it, and caches the decision. That thread could belong to another
        // test, so register a second subscriber.
        let second = Dispatch::new(NoSubscriber::default());
        (tracing::subscriber::set_default(subscriber), second)
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock().expect("no panic")).into_owned()
    }
}

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("no panic").write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn only_a_large_change_warns_when_it_runs_again() {
    let (groups, database) = database().await;
    database.fix_samples();
    let mut session = database.session();
    session.execute("CREATE TABLE t (s STRING(MAX)) PRIMARY KEY (s)").await.expect("new");
    let insert = "INSERT INTO t (s) SELECT CAST(n AS STRING) || REPEAT('x', 1000)
                  FROM UNNEST(GENERATE_ARRAY(1, 1100)) AS n";
    session.execute(insert).await.expect("new");
    for (condition, rows, warns) in [("s LIKE '7x%'", 1, false), ("true", 1_099, true)] {
        let log = Log::default();
        let _logged = log.record();
        let before = database.rows_changed();
        groups.abort_next(1);
        session.execute(&format!("DELETE FROM t WHERE {condition}")).await.expect("run again");
        let log = log.text();
        let warning = log.lines().find(|line| line.contains("attempt 2 of a transaction begins"));
        assert_eq!(warning.is_some_and(|line| line.contains("aborted")), warns, "{log}");
        assert_eq!(database.rows_changed() - before, 2 * rows);
    }
}

#[tokio::test]
async fn each_attempt_has_a_span() {
    let (groups, database) = database().await;
    database.session().execute("CREATE TABLE t (id INT64) PRIMARY KEY (id)").await.expect("new");
    let (log, insert) = (Log::default(), "INSERT INTO t (id) VALUES (1)");
    {
        let _logged = log.record();
        groups.abort_next(1);
        let run = database.transaction().tag("order");
        run.run(|txn| async move { txn.execute(insert, &params(&[])).await }).await.expect("new");
        let run = database.transaction().retries_max(0);
        let failed = run.run(|txn| async move { txn.execute(insert, &params(&[])).await });
        failed.await.expect_err("the row exists");
        let endless = database.run(|_| std::future::pending::<Result<(), Error>>());
        assert!(futures::poll!(Box::pin(endless)).is_pending());
    }
    let log = log.text();
    let ended: Vec<&str> = log.lines().filter(|line| line.contains(": close ")).collect();
    let expected = [
        r#"transaction{tag="order"}:attempt{number=1 outcome="aborted"}:"#,
        r#"transaction{tag="order"}:attempt{number=2 outcome="committed" commit_timestamp=""#,
        r#"transaction{tag="order" outcome="committed" commit_timestamp=""#,
        r#"transaction:attempt{number=1 outcome="failed"}:"#,
        r#"transaction{outcome="failed"}:"#,
        r#"transaction:attempt{number=1 outcome="dropped"}:"#,
        r#"transaction{outcome="dropped"}:"#,
    ];
    assert_eq!(ended.len(), expected.len(), "{log}");
    for (line, expected) in ended.iter().zip(expected) {
        assert!(line.contains(expected), "{line}\ndoes not contain\n{expected}");
    }
}

#[tokio::test]
async fn background_work_that_keeps_failing_is_reported_once() {
    let (groups, database) = database().await;
    database.session().execute("CREATE TABLE t (id INT64) PRIMARY KEY (id)").await.expect("new");
    let client = database.client();
    let snapshot = client.snapshot(TimestampBound::Strong).expect("the clock runs");
    let catalog = snapshot.scan_all(&store::rows_range(Prefix::MAIN)).await.expect("readable");
    let damage = client.run(|txn| {
        catalog.iter().for_each(|row| txn.put(row.key.clone(), "damaged".into()));
        async { Ok::<(), Error>(()) }
    });
    damage.await.expect("it commits");

    let (log, databases) = (Log::default(), database.databases());
    let _logged = log.record();
    groups.time.skip_pauses_of(Duration::from_secs(5));
    let end = snapshot.timestamp().plus_micros(60_000_000);
    let minute = async {
        while client.now().expect("the clock runs").latest() < end {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = databases.work() => unreachable!("the worker does not end"),
        () = minute => {}
    }
    let log = log.text();
    assert_eq!(log.matches("cannot finish the jobs of database `main`: ").count(), 1, "{log}");
}
