//! Two clients share one database, as two processes would, and each picks up the other's schema
//! changes (S1). This test uses real groups, locks and clocks. `sql/tests/all/schema_leases.rs`
//! tests the possible event orderings in simulated time.

use client::{Database, ErrorKind, Session, Universe};
use sql::Options;
use std::sync::Arc;
use std::time::Duration;

const LEASE: Duration = Duration::from_millis(200);
const SCHEMA: &str = "
    CREATE TABLE account (id INT64 NOT NULL) PRIMARY KEY (id);
    INSERT INTO account VALUES (1), (2), (3)";
const CHILD: &str = "CREATE TABLE entry (id INT64 NOT NULL, n INT64 NOT NULL) PRIMARY KEY (id, n),
    INTERLEAVE IN PARENT account ON DELETE NO ACTION";

async fn open(universe: &Universe, lease: Duration) -> Arc<Database> {
    let options = Options { schema_lease: Some(lease), ..Options::default() };
    Database::open_with(universe.client(), options).await.expect("it opens")
}

async fn all(session: &mut Session, script: &str) {
    for statement in sql::split(script) {
        let done = session.execute(statement.sql).await;
        done.unwrap_or_else(|error| panic!("{}", error.render(statement.sql)));
    }
}

async fn refusal(session: &mut Session, sql: &str) -> (ErrorKind, String) {
    let error = session.execute(sql).await.err().unwrap_or_else(|| panic!("{sql} was done"));
    (error.kind(), error.message().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_schema_change_reaches_the_other_client() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let a = open(&universe, LEASE).await;
    let b = open(&universe, LEASE).await;
    let mut a = a.session();
    let mut b = b.session();
    for _ in 0..2 {
        all(&mut a, SCHEMA).await;
        all(&mut b, "SELECT * FROM account; BEGIN; DELETE FROM account WHERE id = 1").await;
        // `b` deletes a parent row under a schema without child tables. Its commit must fail once a
        // child table exists.
        all(&mut a, CHILD).await;
        all(&mut a, "INSERT INTO entry VALUES (2, 1)").await;
        let (kind, message) = refusal(&mut b, "COMMIT").await;
        assert_eq!(kind, ErrorKind::Aborted);
        assert_eq!(message, "the schema has changed since the transaction began");
        let (kind, _) = refusal(&mut b, "DELETE FROM account WHERE id = 2").await;
        assert_eq!(kind, ErrorKind::ChildrenExist);
        all(&mut b, "DROP TABLE entry; DELETE FROM account WHERE id = 2").await;
        let (kind, _) = refusal(&mut a, "SELECT * FROM entry").await;
        assert_eq!(kind, ErrorKind::UnknownTable);
        all(&mut a, "DROP TABLE account").await;
    }
    universe.close();
}

/// Shows that schema changes must wait for other clients' leases. In the second round, `b` keeps
/// its schema for an hour, but `a` waits only for `LEASE`. So `b` can delete a row that has a child
/// row.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_schema_change_that_ignores_leases_leaves_an_orphan() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    for (lease, orphans) in [(LEASE, false), (Duration::from_secs(3_600), true)] {
        let a = open(&universe, LEASE).await;
        let mut a = a.session();
        all(&mut a, SCHEMA).await;
        let mut b = open(&universe, lease).await.session();
        all(&mut a, CHILD).await;
        all(&mut a, "INSERT INTO entry VALUES (2, 1)").await;
        let deleted = b.execute("DELETE FROM account WHERE id = 2").await;
        assert_eq!(deleted.is_ok(), orphans, "{lease:?}: {deleted:?}");
        all(&mut a, "DROP TABLE entry; DROP TABLE account").await;
    }
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_clients_change_the_schema_under_load() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::builder().replicas(3).open(dir.path()).await.expect("it opens");
    let a = open(&universe, LEASE).await;
    let b = open(&universe, LEASE).await;
    all(&mut a.session(), SCHEMA).await;
    let change = async |database: &Arc<Database>, table: &str| {
        let mut session = database.session();
        for _ in 0..3 {
            let child = CHILD.replace("entry", table);
            let insert = format!("INSERT OR UPDATE INTO {table} VALUES (1, 1), (2, 1)");
            all(&mut session, &child).await;
            all(&mut session, &insert).await;
            all(&mut session, &format!("DROP TABLE {table}")).await;
        }
    };
    let changes = async { tokio::join!(change(&a, "entry"), change(&b, "note")) };
    let mut changes = std::pin::pin!(changes);
    let mut session = b.session();
    let mut done = 0;
    loop {
        let work = session.execute("INSERT OR UPDATE INTO account VALUES (3)");
        tokio::select! {
            biased;
            result = work => {
                result.expect("an open schema change does not block it");
                done += 1;
            }
            _ = &mut changes => break,
        }
    }
    assert!(done > 0);
    universe.close();
}

/// Each process has read the catalog during the fill, and its lease still runs afterwards.
#[test]
fn other_processes_use_an_index_as_soon_as_it_is_filled() {
    const QUERY: &str = "SELECT id FROM t@{FORCE_INDEX=by_n} WHERE n = 1";
    let run = client::Universe::simulated(1).run(|universe| async move {
        let mut session = universe.database().session();
        session.execute("CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id)").await?;
        session.execute("INSERT INTO t (id, n) VALUES (1, 1)").await?;
        let connect = async {
            universe.database().client().pause(sql::SCHEMA_LEASE).await;
            futures::future::try_join_all([(); 4].map(|()| universe.connect())).await
        };
        let (_, others) =
            futures::try_join!(session.execute("CREATE INDEX by_n ON t (n)"), connect)?;
        for other in &others {
            let table = other.begin_transaction(None).await?.table("t").await?;
            assert!(!table.indexes()[0].is_public(), "the catalog is outdated");
        }
        others[0].session().execute(QUERY).await?;
        others[1].begin_transaction(None).await?.run_statement(QUERY, &client::params! {}).await?;
        others[2].begin_transaction(None).await?.source("t", Some("by_n")).await?;
        others[3]
            .begin_read_only(client::TimestampBound::Strong)
            .await?
            .source("t", Some("by_n"))
            .await?;
        Ok::<(), client::Error>(())
    });
    run.unwrap().value.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_gets_the_rows_of_a_copied_table_only_if_the_query_succeeds() {
    use client::Writes;
    let universe = client::Universe::temporary().await.expect("it opens");
    let db = universe.database();
    db.exec("CREATE CHANGE STREAM everything FOR ALL").await.expect("a stream");
    let mut watch = db.watch("everything").start().await.expect("it opens");
    // The key repeats only after the first commit.
    let repeated = "CREATE TABLE copied PRIMARY KEY (n) AS
        SELECT MOD(x, 4200) AS n FROM UNNEST(GENERATE_ARRAY(0, 4200)) AS x";
    assert_eq!(db.exec(repeated).await.expect_err("two rows").code(), client::Code::AlreadyExists);
    db.exec("CREATE TABLE copied AS SELECT 'a' AS letter").await.expect("a table");
    db.exec("UPDATE copied SET letter = 'b' WHERE true").await.expect("a change");
    let mut lines = Vec::new();
    while lines.len() < 2 {
        for change in watch.next().await.expect("it reads").expect("no end").changes() {
            let values: String = change.new_values().map(|(_, value)| value.to_string()).collect();
            lines.push(format!("{} {} {values}", change.kind().name(), change.table()));
        }
    }
    assert_eq!(lines, ["INSERT copied a", "UPDATE copied b"]);
}
