//! Tests `REPEATABLE READ` (X29) and lost locks (X30) with two sessions that take turns.

use client::api::SessionCalls;
use client::{
    Database, Error, ErrorKind, Mutation, MutationKind, Queries, Scripts, Session, Universe,
};
use std::cell::Cell;
use std::sync::Arc;

const SCHEMA: &str = "
    ALTER DATABASE SET OPTIONS (snapshot_isolation = true);
    CREATE TABLE t (id INT64, n INT64, name STRING(9)) PRIMARY KEY (id);
    CREATE INDEX by_n ON t (n);
    CREATE UNIQUE INDEX by_name ON t (name);
    CREATE TABLE child (c INT64, id INT64, FOREIGN KEY (id) REFERENCES t (id)) PRIMARY KEY (c);
    INSERT INTO t (id, n, name) VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c');
    MOVE DIRECTORY t (3) TO GROUP 2;
";
const SUM: &str = "SELECT SUM(n) FROM t@{FORCE_INDEX=_BASE_TABLE}";
const ADD: &str = "UPDATE t SET n = n + 1 WHERE id = 1";
const DELETE: &str = "DELETE FROM t WHERE id = 1";

fn with_rows<Fut: Future<Output = Result<(), Error>>>(test: impl FnOnce(Arc<Database>) -> Fut) {
    let run = Universe::simulated(1).run(|universe| async move {
        let db = universe.database();
        db.run_script(SCHEMA).await?;
        test(db).await
    });
    run.unwrap().value.unwrap();
}

async fn number(session: &mut Session, sql: &str) -> Result<i64, Error> {
    session.query_scalar(sql).await
}

/// A transaction that has taken its snapshot.
async fn begun(db: &Arc<Database>) -> Result<Session, Error> {
    let mut session = db.session();
    session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
    assert_eq!(number(&mut session, SUM).await?, 60);
    Ok(session)
}

async fn locks(db: &Arc<Database>) -> Result<i64, Error> {
    number(&mut db.session(), "SELECT COUNT(*) FROM spanner_sys.locks").await
}

#[test]
fn queries_see_the_snapshot_and_own_writes_without_locks() {
    with_rows(async |db| {
        let mut open = begun(&db).await?;
        assert_eq!(locks(&db).await?, 0);
        db.run_script("DELETE FROM t WHERE id = 3; INSERT INTO t (id, n) VALUES (4, 400)").await?;
        open.execute("UPDATE t SET n = n + 1 WHERE n < 15").await?;
        for query in [SUM, "SELECT SUM(n) FROM t@{FORCE_INDEX=by_n}"] {
            assert_eq!(number(&mut open, query).await?, 61);
        }
        assert_eq!(number(&mut open, "SELECT id FROM t ORDER BY id DESC LIMIT 1").await?, 3);
        open.execute("COMMIT").await?;
        assert_eq!(number(&mut open, SUM).await?, 431);
        Ok(())
    });
}

#[test]
fn a_statement_fails_if_another_transaction_has_changed_what_it_relies_on() {
    let new_row = "INSERT INTO t (id) VALUES (4)";
    for (other, own, kind) in [
        (ADD, ADD, ErrorKind::Aborted),
        (ADD, "UPDATE t SET name = 'z' WHERE n = 10", ErrorKind::Aborted),
        (ADD, DELETE, ErrorKind::Aborted),
        (DELETE, DELETE, ErrorKind::Aborted),
        (DELETE, ADD, ErrorKind::Aborted),
        (ADD, "INSERT OR UPDATE INTO t (id, n) VALUES (1, 0)", ErrorKind::Aborted),
        (new_row, new_row, ErrorKind::Aborted),
        (new_row, "INSERT INTO t (id) VALUES (4) ON CONFLICT DO NOTHING", ErrorKind::Aborted),
        (
            new_row,
            "INSERT INTO t (id) VALUES (4) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE false",
            ErrorKind::Aborted,
        ),
        (
            "UPDATE t SET name = 'z' WHERE id = 1",
            "INSERT INTO t (id, name) VALUES (5, 'z') ON CONFLICT (name) DO NOTHING",
            ErrorKind::Aborted,
        ),
        (
            "DELETE FROM t WHERE id = 1; UPDATE t SET name = 'z' WHERE id = 2",
            "UPDATE t SET name = 'z' WHERE id = 1",
            ErrorKind::Aborted,
        ),
        (ADD, "SELECT n FROM t WHERE id = 1 FOR UPDATE", ErrorKind::Aborted),
        (DELETE, "SELECT n FROM t WHERE id < 3 FOR UPDATE", ErrorKind::Aborted),
        (new_row, "SELECT n FROM t WHERE id > 2 FOR UPDATE", ErrorKind::Aborted),
        (DELETE, "INSERT INTO child (c, id) VALUES (1, 1)", ErrorKind::ForeignKey),
        ("INSERT INTO child (c, id) VALUES (1, 1)", DELETE, ErrorKind::ForeignKey),
    ] {
        with_rows(async |db| {
            let mut open = begun(&db).await?;
            db.run_script(other).await?;
            let done = async { open.execute(own).await?.collect().await };
            assert_eq!(done.await.err().map(|error| error.kind()), Some(kind), "{other}; {own}");
            Ok(())
        });
    }
}

#[test]
fn write_skew_commits() {
    with_rows(async |db| {
        let mut one = begun(&db).await?;
        let mut other = begun(&db).await?;
        one.execute("UPDATE t SET n = -50 WHERE id = 1").await?;
        other.execute("UPDATE t SET n = -40 WHERE id = 2").await?;
        one.execute("COMMIT").await?;
        other.execute("COMMIT").await?;
        assert_eq!(number(&mut one, SUM).await?, -60);
        Ok(())
    });
}

#[test]
fn without_the_option_queries_take_locks() {
    with_rows(async |db| {
        db.run_script("ALTER DATABASE SET OPTIONS (snapshot_isolation = false)").await?;
        let _open = begun(&db).await?;
        assert!(locks(&db).await? > 0);
        Ok(())
    });
}

#[test]
fn a_closure_runs_again_with_a_new_snapshot() {
    with_rows(async |db| {
        let (db, attempts) = (&db, &Cell::new(0));
        let run = db.transaction().repeatable_read().run(|txn| async move {
            let (sum,): (i64,) = txn.query_one(SUM).await?;
            if attempts.replace(attempts.get() + 1) == 0 {
                db.run_script(ADD).await?;
            }
            txn.execute(ADD, &client::Params::new()).await?;
            Ok::<i64, client::Error>(sum)
        });
        assert_eq!((run.await?.0, attempts.get()), (61, 2));
        Ok(())
    });
}

/// Two tables in two groups. `issued` has one row for each number below `counter.n`.
const NUMBERS: &str = "
    CREATE TABLE counter (id INT64, n INT64) PRIMARY KEY (id);
    CREATE TABLE issued (n INT64) PRIMARY KEY (n);
    INSERT INTO counter (id, n) VALUES (0, 0);
    MOVE TABLE counter TO GROUP 1;
    MOVE TABLE issued TO GROUP 2;
";
const NEXT: &str = "SELECT n FROM counter WHERE id = 0";
const ISSUE: &str = "INSERT INTO issued (n) VALUES (0)";

async fn reading_next(db: &Arc<Database>) -> Result<Session, Error> {
    let mut session = db.session();
    session.execute("BEGIN").await?;
    assert_eq!(number(&mut session, NEXT).await?, 0);
    Ok(session)
}

/// Commits the first number, and so takes the locks of younger readers in group 1 only.
async fn issue(mut older: Session) -> Result<(), Error> {
    for statement in [ISSUE, "UPDATE counter SET n = 1 WHERE id = 0", "COMMIT"] {
        older.execute(statement).await?;
    }
    Ok(())
}

#[test]
fn a_statement_that_fails_after_a_lost_lock_aborts_its_transaction() {
    for statement in [
        ISSUE,
        "SELECT DIV(1, n) FROM issued",
        "SELECT DIV(1, n) FROM issued WHERE n = 0",
        "SELECT DIV(1, 50000 - x + n) FROM issued, UNNEST(GENERATE_ARRAY(1, 50000)) AS x",
        "DELETE FROM issued WHERE true ASSERT_ROWS_MODIFIED 0",
    ] {
        with_rows(async |db| {
            db.run_script(NUMBERS).await?;
            let older = reading_next(&db).await?;
            let mut younger = reading_next(&db).await?;
            younger.execute("SAVEPOINT a").await?;
            issue(older).await?;
            let done = async { younger.execute(statement).await?.collect().await };
            assert_eq!(done.await.unwrap_err().kind(), ErrorKind::Aborted, "{statement}");
            assert!(younger.execute("ROLLBACK TO a").await.is_err() && younger.is_failed());
            Ok(())
        });
    }
}

#[test]
fn a_mutation_that_fails_after_a_lost_lock_reports_an_abort() {
    with_rows(async |db| {
        db.run_script(NUMBERS).await?;
        let older = reading_next(&db).await?;
        let younger = db.begin_transaction(None).await?;
        let (next,): (i64,) = younger.query_one(NEXT).await?;
        issue(older).await?;
        let insertion = Mutation::new(MutationKind::Insert, "issued", &["n"], vec![next.into()]);
        assert_eq!(younger.buffer(insertion).await.unwrap_err().kind(), ErrorKind::Aborted);
        Ok(())
    });
}

#[test]
fn a_closure_that_fails_after_a_lost_lock_runs_again() {
    with_rows(async |db| {
        db.run_script(NUMBERS).await?;
        let older = &Cell::new(Some(reading_next(&db).await?));
        let run = db.run(|txn| async move {
            let (next,): (i64,) = txn.query_one(NEXT).await?;
            if let Some(older) = older.take() {
                issue(older).await?;
            }
            let (count,): (i64,) = txn.query_one("SELECT COUNT(*) FROM issued").await?;
            Err::<(), _>(Error::new(ErrorKind::Limit, format!("{next} and {count}")))
        });
        assert_eq!(run.await.unwrap_err().message(), "1 and 1");
        Ok(())
    });
}
