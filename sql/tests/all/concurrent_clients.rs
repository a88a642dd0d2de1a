//! Two clients of the same database, as if in two processes. Each must see the other's schema
//! changes (S1, R6). The simulated clock barely advances while a task runs.

use crate::universe::Groups;
use crate::universe::drop_table;
use sql::catalog::store;
use sql::{Database, Error, Options, Prefix, Session, Value, params, timestamp_text};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::TimestampBound;

const LEASE: Duration = Duration::from_millis(600);
const LEASE_US: u64 = 600_000;

async fn open(groups: &Arc<Groups>, id: u64) -> Arc<Database> {
    let options = Options { schema_lease: Some(LEASE), ..Options::default() };
    Database::open_with(groups.client(id), options).await.expect("it opens")
}

/// Runs a test on fresh groups, with two clients, `a` and `b`, that open the same database.
async fn with<F: Future<Output = ()>>(
    test: impl FnOnce(Arc<Groups>, Arc<Database>, Arc<Database>) -> F,
) {
    let groups = Groups::delayed(1, 500, true);
    let time = groups.time.clone();
    let work = async {
        let (a, b) = (open(&groups, 1).await, open(&groups, 2).await);
        test(groups.clone(), a, b).await;
    };
    time.drive(work).await;
}

/// Returns the rows as text, the number of changed rows, or the error.
async fn result_text(session: &mut Session, sql: &str) -> String {
    let result = match session.execute(sql).await {
        Ok(result) => result,
        Err(error) => return format!("{:?}: {error}", error.kind()),
    };
    if let Some(count) = result.affected {
        return format!("({count} rows)");
    }
    let rows = result.collect().await.unwrap_or_else(|error| panic!("{sql}: {error}"));
    let line = |row: &Vec<Value>| row.iter().map(Value::to_string).collect::<Vec<_>>().join("|");
    rows.iter().map(line).collect::<Vec<_>>().join(" ")
}

async fn run_script(session: &mut Session, script: &str) {
    for statement in sql::split(script) {
        let actual = session.execute(statement.sql).await;
        actual.unwrap_or_else(|error| panic!("{}: {error}", statement.sql));
    }
}

const PARENT: &str = "CREATE TABLE p (k INT64) PRIMARY KEY (k)";
const CHILD: &str = "CREATE TABLE c (k INT64, n INT64) PRIMARY KEY (k, n),
    INTERLEAVE IN PARENT p ON DELETE NO ACTION";

#[tokio::test]
async fn every_client_sees_an_acknowledged_schema_change() {
    with(async |_, a, b| {
        let (mut a, mut b) = (a.session(), b.session());
        run_script(&mut a, PARENT).await;
        assert_eq!(result_text(&mut b, "INSERT INTO p VALUES (1), (2)").await, "(2 rows)");
        run_script(&mut a, CHILD).await;
        assert_eq!(result_text(&mut b, "SHOW TABLES").await, "c|k, n|p|NO ACTION p|k|NULL|NULL");
        run_script(&mut a, "INSERT INTO c VALUES (1, 1)").await;
        let refused = result_text(&mut b, "DELETE FROM p WHERE k = 1").await;
        assert!(refused.starts_with("ChildrenExist"), "{refused}");
        assert_eq!(result_text(&mut b, "SELECT COUNT(*) FROM c").await, "1");
        run_script(&mut a, "DROP TABLE c").await;
        assert_eq!(
            result_text(&mut b, "SELECT n FROM c").await,
            "UnknownTable: table `c` does not exist"
        );
        assert_eq!(result_text(&mut b, "DELETE FROM p WHERE k = 1").await, "(1 rows)");
        run_script(&mut b, "CREATE TABLE c (word STRING(9)) PRIMARY KEY (word)").await;
        assert_eq!(result_text(&mut a, "INSERT INTO c VALUES ('new')").await, "(1 rows)");
        assert_eq!(result_text(&mut a, "DESCRIBE c").await, "word|STRING(9)|YES|1");
    })
    .await;
}

#[tokio::test]
async fn a_transaction_survives_the_creation_of_a_table() {
    with(async |groups, a, b| {
        let (mut a, mut b) = (a.session(), b.session());
        run_script(&mut a, PARENT).await;
        run_script(&mut b, "BEGIN; INSERT INTO p VALUES (1)").await;
        groups.time.sleep(5 * LEASE_US).await;
        run_script(&mut a, "CREATE TABLE q (k INT64) PRIMARY KEY (k)").await;
        assert_eq!(
            result_text(&mut b, "INSERT INTO q VALUES (1)").await,
            "(1 rows)",
            "and uses it"
        );
        assert_eq!(result_text(&mut b, "SHOW TABLES").await, "p|k|NULL|NULL q|k|NULL|NULL");
        groups.time.sleep(5 * LEASE_US).await;
        assert_eq!(result_text(&mut b, "COMMIT").await, "");
        assert_eq!(result_text(&mut a, "SELECT p.k, q.k FROM p JOIN q ON p.k = q.k").await, "1|1");
    })
    .await;
}

#[tokio::test]
async fn a_transaction_ends_when_the_schema_changes_under_it() {
    with(async |groups, a, b| {
        let (mut one, mut two) = (b.session(), b.session());
        let mut a = a.session();
        run_script(&mut a, &format!("{PARENT}; CREATE TABLE q (k INT64) PRIMARY KEY (k)")).await;
        run_script(&mut one, "BEGIN; INSERT INTO p VALUES (1)").await;
        run_script(&mut two, "BEGIN; SELECT k FROM q").await;
        run_script(&mut a, "DROP TABLE q").await;
        let aborted = "Aborted: the schema has changed since the transaction began";
        assert_eq!(result_text(&mut one, "COMMIT").await, aborted);
        assert_eq!(result_text(&mut two, "SELECT k FROM q").await, aborted);
        assert!(two.is_failed());
        run_script(&mut two, "ROLLBACK").await;
        assert_eq!(
            result_text(&mut two, "SELECT COUNT(*) FROM p").await,
            "0",
            "nothing was written"
        );

        // A closure's second attempt uses the current schema.
        run_script(&mut a, "CREATE TABLE q (k INT64) PRIMARY KEY (k)").await;
        let (mut attempts, time) = (0, groups.time.clone());
        let run = b.run(|txn| {
            attempts += 1;
            let (first, time) = (attempts == 1, time.clone());
            async move {
                txn.execute("INSERT INTO q VALUES (1)", &params(&[])).await?;
                if first {
                    time.sleep(5 * LEASE_US).await;
                }
                Ok::<(), Error>(())
            }
        });
        let (done, ()) = futures::join!(run, run_script(&mut a, "DROP TABLE q"));
        let error = done.expect_err("it is gone");
        assert_eq!((attempts, error.message()), (2, "table `q` does not exist"));
    })
    .await;
}

#[tokio::test]
async fn a_read_uses_the_schema_of_its_timestamp() {
    with(async |_, a, b| {
        let (mut writer, mut reader) = (a.session(), b.session());
        run_script(&mut writer, PARENT).await;
        run_script(&mut writer, CHILD).await;
        let snapshot = a.client().snapshot(TimestampBound::Strong).expect("a good bound");
        let written = store::written(&snapshot, Prefix::MAIN).await.expect("it was written");
        let from = writer.last_commit().expect("it took effect").timestamp;
        assert_eq!(writer.token().timestamp(), from);
        assert!(from > written.plus_micros(LEASE_US), "S1: in use too early after {written}");
        for (at, found) in [
            (written, "UnknownTable: table `c` does not exist"),
            (from.prev(), "UnknownTable: table `c` does not exist"),
            (from, "0"),
        ] {
            let bound =
                format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {}'", timestamp_text(at));
            run_script(&mut reader, &bound).await;
            assert_eq!(result_text(&mut reader, "SELECT COUNT(*) FROM c").await, found, "at {at}");
        }
        // A reader that has the writer's session token sees the new table.
        let bound = TimestampBound::Session(writer.token());
        let read = b.read_only(bound).await.expect("a good bound");
        assert!(read.catalog().find("c").is_some());
    })
    .await;
}

/// S1, R6: the read chooses its timestamp after the cached schema's lease has expired.
#[tokio::test]
async fn a_read_beyond_the_lease_looks_the_schema_up() {
    with(async |groups, a, b| {
        let (mut a, mut b) = (a.session(), b.session());
        run_script(&mut a, "CREATE TABLE t (k INT64, v STRING(9)) PRIMARY KEY (k)").await;
        run_script(&mut a, "INSERT INTO t VALUES (1, 'old')").await;
        groups.time.sleep(50 * LEASE_US).await;
        let row = "SELECT * FROM t WHERE k = 1";
        assert_eq!(result_text(&mut b, row).await, "1|old");
        run_script(&mut b, "SET READ_ONLY_STALENESS = 'MAX_STALENESS 10s'").await;
        groups.time.sleep(2 * LEASE_US).await;
        let before = groups.root_reads();
        assert_eq!(result_text(&mut b, row).await, "1|old");
        assert_eq!(groups.root_reads() - before, 1, "the lease was over");
        assert_eq!(result_text(&mut b, row).await, "1|old");
        assert_eq!(groups.root_reads() - before, 1, "and is valid again");

        run_script(&mut a, "DROP TABLE t; CREATE TABLE t (k INT64, n INT64) PRIMARY KEY (k)").await;
        run_script(&mut a, "INSERT INTO t VALUES (1, 7)").await;
        assert_eq!(result_text(&mut b, row).await, "1|7");
    })
    .await;
}

#[tokio::test]
async fn changes_at_the_same_time_are_one_after_the_other() {
    with(async |_, a, b| {
        let (mut a, mut b) = (a.session(), b.session());
        let actual = futures::join!(result_text(&mut a, PARENT), result_text(&mut b, PARENT));
        let exists = "Schema: table `p` already exists".to_string();
        assert!(
            [("".into(), exists.clone()), (exists.clone(), "".into())].contains(&actual),
            "{actual:?}"
        );
        let actual =
            futures::join!(result_text(&mut a, CHILD), result_text(&mut b, "DROP TABLE p"));
        let orphan = ("UnknownTable: table `p` does not exist".into(), "".into());
        let parent = (
            "".into(),
            "Schema: cannot drop table `p` while other tables are interleaved in it: c".into(),
        );
        assert!([orphan.clone(), parent].contains(&actual), "{actual:?}");
        if actual == orphan {
            run_script(&mut a, PARENT).await;
            run_script(&mut a, CHILD).await;
        }
        let actual = futures::join!(
            result_text(&mut a, "DROP TABLE c"),
            result_text(&mut b, "DROP TABLE c")
        );
        let gone = "UnknownTable: table `c` does not exist".to_string();
        assert!([("".into(), gone.clone()), (gone, "".into())].contains(&actual), "{actual:?}");
        let actual = futures::join!(
            result_text(&mut a, CHILD),
            result_text(&mut b, "CREATE TABLE IF NOT EXISTS q (k INT64) PRIMARY KEY (k)")
        );
        assert_eq!(actual, ("".into(), "".into()));
    })
    .await;
}

#[tokio::test]
async fn statements_use_the_cached_schema_during_its_lease() {
    with(async |groups, a, _| {
        let mut a = a.session();
        run_script(&mut a, PARENT).await;
        let (before, begun) = (groups.root_reads(), groups.time.tick());
        for _ in 0..2_000 {
            run_script(&mut a, "INSERT OR UPDATE INTO p VALUES (1); SELECT k FROM p WHERE k = 1")
                .await;
        }
        let leases = groups.time.tick().since(begun).as_micros() as u64 / LEASE_US;
        let reads = groups.root_reads() - before;
        assert!(leases >= 2 && reads <= 3 * leases + 3, "{reads} reads in {leases} leases");
        // After a pause, the first statement must read the schema.
        let before = groups.root_reads();
        groups.time.sleep(5 * LEASE_US).await;
        run_script(&mut a, "SELECT k FROM p WHERE k = 1; SELECT k FROM p WHERE k = 2").await;
        assert_eq!(groups.root_reads() - before, 1);
    })
    .await;
}

#[tokio::test]
async fn rows_of_others_in_the_root_group_are_not_the_catalog() {
    with(async |groups, a, b| {
        let mut a = a.session();
        run_script(&mut a, PARENT).await;
        let client = groups.client(3);
        let at = || async {
            let snapshot = client.snapshot(TimestampBound::Strong).expect("a good bound");
            let written = store::written(&snapshot, Prefix::MAIN).await.expect("it is read");
            (written, store::load(&snapshot, Prefix::MAIN).await.expect("it is whole").since())
        };
        let before = at().await;
        for key in [&b"a"[..], b"mm", b"u", b"uuu", b"z"] {
            let key = [&sql::CATALOG_PREFIX[..], key].concat();
            let put = client.run(|txn| {
                txn.put(key.clone().into(), "no descriptor".into());
                async { Ok::<(), Error>(()) }
            });
            put.await.expect("it commits");
        }
        assert_eq!(at().await, before);
        let mut b = b.session();
        run_script(&mut b, CHILD).await;
        run_script(&mut a, "DROP TABLE c").await;
    })
    .await;
}

/// Fills table `p`, and drops it like a client that crashes before it deletes the rows. Returns the
/// timestamp until which the table stays usable.
async fn abandon_a_drop(
    groups: &Arc<Groups>,
    database: &Arc<Database>,
    after_us: u64,
) -> Timestamp {
    run_script(&mut database.session(), &format!("{PARENT}; INSERT INTO p VALUES (1), (2), (3)"))
        .await;
    let client = groups.client(3);
    let until = client.now().expect("exact").latest().plus_micros(after_us);
    let half = client.run(|txn| async move {
        let locked = store::lock(&txn, Prefix::MAIN).await?;
        drop_table(&txn, &locked, "p", until)
    });
    half.await.expect("it commits");
    until
}

/// The number of stored rows, including those of the catalog.
fn stored_rows(groups: &Groups) -> usize {
    let history = groups.history();
    history.values().filter(|row| row.values().next_back().is_some_and(Option::is_some)).count()
}

/// A client such as `meridian sql -e` exits at once, and would leave the job's locks behind.
#[tokio::test]
async fn a_client_does_not_take_over_the_job_of_another() {
    with(async |groups, a, _| {
        abandon_a_drop(&groups, &a, 2 * LEASE_US).await;
        let before = stored_rows(&groups);
        let _client = open(&groups, 4).await;
        groups.time.sleep(20 * LEASE_US).await;
        assert_eq!(stored_rows(&groups), before);
    })
    .await;
}

#[tokio::test]
async fn servers_delete_the_rows_of_a_dropped_table_once_it_is_unused() {
    with(async |groups, a, b| {
        let until = abandon_a_drop(&groups, &a, 30 * LEASE_US).await;
        for id in [4, 5] {
            let server = open(&groups, id).await;
            tokio::spawn(async move { server.databases().work().await });
        }
        // By then, the servers have found the job.
        groups.time.sleep(20 * LEASE_US).await;
        let mut b = b.session();
        assert_eq!(result_text(&mut b, "SELECT COUNT(*) FROM p").await, "3", "it counts");
        assert_eq!(result_text(&mut b, "INSERT INTO p VALUES (4)").await, "(1 rows)");
        a.client().passed(until).await.expect("exact");
        assert_eq!(
            result_text(&mut b, "SELECT COUNT(*) FROM p").await,
            "UnknownTable: table `p` does not exist"
        );
        while stored_rows(&groups) > 1 {
            groups.time.sleep(LEASE_US / 10).await;
        }
        let read = b.database().read_only(TimestampBound::ReadTimestamp(until.prev())).await;
        let rows = read.expect("a good bound").query("SELECT k FROM p", &params(&[])).await;
        assert_eq!(rows.expect("it was there").collect().await.expect("rows").len(), 4, "R6");
    })
    .await;
}

#[tokio::test]
async fn frequent_schema_changes_do_not_keep_servers_from_a_job() {
    with(async |groups, a, server| {
        abandon_a_drop(&groups, &a, 2 * LEASE_US).await;
        tokio::spawn(async move { server.databases().work().await });
        let mut a = a.session();
        for no in 0..20 {
            run_script(&mut a, &format!("CREATE TABLE t{no} (k INT64) PRIMARY KEY (k)")).await;
            groups.time.sleep(2 * LEASE_US).await;
        }
        assert_eq!(result_text(&mut a, "SHOW JOBS").await, "");
    })
    .await;
}
