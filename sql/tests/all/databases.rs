//! Several databases in one universe.

use crate::universe::{groups, result_text, run_script};
use proto::{KeyRange, root_rows};
use sql::catalog::store;
use sql::{Database, Error, ErrorKind, Prefix, SavedDatabase, Session};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use txn::client::{ReadWrite, TimestampBound};

const SCHEMA: &str = "
    CREATE TABLE t (id INT64 NOT NULL, v STRING(MAX)) PRIMARY KEY (id);
    CREATE UNIQUE INDEX ByV ON t (v);
    INSERT INTO t VALUES (1, 'main')";

async fn refusal(session: &mut Session, sql: &str) -> String {
    let error = session.execute(sql).await.err().unwrap_or_else(|| panic!("{sql} was done"));
    format!("{:?}: {}", error.kind(), error.message())
}

#[tokio::test]
async fn a_dropped_database_is_gone() {
    let (groups, client) = groups();
    let database = Database::open(client).await.expect("opens");
    let (mut s, mut other) = (database.session(), database.session());
    run_script(&mut s, SCHEMA).await;
    let before = groups.rows();
    run_script(&mut s, "CREATE DATABASE shop; CREATE DATABASE IF NOT EXISTS SHOP; USE shop").await;
    run_script(&mut s, SCHEMA).await;
    run_script(&mut other, "USE shop; BEGIN; INSERT INTO t VALUES (7, 'late')").await;
    let refused = refusal(&mut s, "DROP DATABASE shop").await;
    assert_eq!(refused, "Schema: this session uses database `shop`");
    run_script(&mut s, "USE main; DROP DATABASE shop; DROP DATABASE IF EXISTS shop").await;
    let refused = refusal(&mut other, "COMMIT").await;
    assert!(refused.starts_with("Aborted: the schema has changed"), "{refused}");
    let refused = refusal(&mut other, "SELECT * FROM t").await;
    assert_eq!(refused, "Schema: the database was dropped");
    assert_eq!(result_text(&mut s, "SHOW DATABASES").await, "main|YES");
    while groups.rows() > before {
        tokio::task::yield_now().await; // the rows are deleted in the background
    }
    run_script(&mut s, "CREATE DATABASE shop; USE shop").await;
    assert_eq!(result_text(&mut s, "SHOW TABLES").await, "");
}

#[tokio::test]
async fn a_database_is_created_with_its_tables() {
    let (_groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let databases = database.databases();
    let table = "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)";
    let index = "CREATE INDEX ByV ON t (v)";
    let sequence = "CREATE SEQUENCE s BIT_REVERSED_POSITIVE";
    let shop = databases.create("shop", &[table, index, sequence]).await.expect("it is new");
    // The client that creates `shop` builds its catalog without reading it back. That catalog must
    // match the one that another client reads.
    let other = Database::open(client).await.expect("opens");
    let read = other.databases().open("shop").await.expect("it exists").catalog().await;
    let created = shop.catalog().await;
    assert_eq!((created.since, &created.objects), (read.since, &read.objects));
    let definitions = [&created, &read].map(|catalog| {
        catalog.tables().map(|table| table.definition().clone()).collect::<Vec<_>>()
    });
    assert_eq!(definitions[0], definitions[1]);
    let mut s = shop.session();
    run_script(&mut s, "INSERT INTO t VALUES (1, 2)").await;
    assert_eq!(result_text(&mut s, "SELECT id FROM t@{FORCE_INDEX=ByV}").await, "1");
    let refused = databases.create("other", &["INSERT INTO t VALUES (1)"]).await;
    assert!(refused.is_err_and(|error| error.kind() == ErrorKind::Unsupported));
    assert_eq!(databases.list().await.expect("readable"), ["main", "shop"]);
}

#[tokio::test]
async fn a_copy_is_as_the_database_was() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    run_script(
        &mut s,
        "ALTER TABLE t ADD COLUMN at TIMESTAMP;
         ALTER TABLE t ADD ROW DELETION POLICY (OLDER_THAN(at, INTERVAL 1 DAY));
         CREATE VIEW names SQL SECURITY INVOKER AS SELECT t.v FROM t;
         INSERT INTO t (id, v) SELECT n, CONCAT('v', CAST(n AS STRING))
             FROM UNNEST(GENERATE_ARRAY(2, 40)) AS n",
    )
    .await;
    let now = || client.snapshot(TimestampBound::Strong).expect("the clock runs").timestamp();
    let at = now();
    run_script(
        &mut s,
        "DROP VIEW names; DELETE FROM t WHERE id > 1; UPDATE t SET v = 'later' WHERE TRUE",
    )
    .await;
    let (databases, names) = (database.databases(), ["main", "one", "two"].map(str::to_owned));
    let copied = |source: &'static str, at| databases.copy(source, at, &names, &|_| ());
    assert_eq!(copied("main", at).await, Ok("one".to_owned()));
    // The name `one` is taken now, so a copy of the copy gets the next name.
    assert_eq!(copied("one", now()).await, Ok("two".to_owned()));
    for name in ["one", "two"] {
        run_script(&mut s, &format!("USE {name}")).await;
        assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM names").await, "40");
        assert_eq!(
            result_text(&mut s, "SELECT id FROM t@{FORCE_INDEX=ByV} WHERE v = 'main'").await,
            "1"
        );
        let catalog = databases.open(name).await.expect("it exists").catalog().await;
        assert_eq!(catalog.find("t").expect("it was copied").definition().deletion, None);
        run_script(
            &mut s,
            "INSERT INTO t (id) VALUES (41); CREATE TABLE u (id INT64) PRIMARY KEY (id)",
        )
        .await;
    }
    let refused = copied("one", at).await.expect_err("there was no copy yet");
    assert!(refused.message().contains("database `one` did not exist at"), "{refused}");

    // If a copy is interrupted, the background work deletes its rows later.
    let (before, late) = (groups.rows(), ["late".to_owned()]);
    groups.hold_scans(true);
    let begun = async {
        while groups.rows() == before {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        ended = databases.copy("main", at, &late, &|_| ()) => unreachable!("{ended:?}"),
        () = begun => {}
    }
    groups.hold_scans(false);
    groups.time.advance(Duration::from_secs(600));
    let cleared = async {
        while groups.rows() > before {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = databases.work() => {}
        () = cleared => {}
    }
    assert_eq!(databases.list().await.expect("readable"), ["main", "one", "two"]);
}

#[tokio::test]
async fn an_interrupted_restore_leaves_no_database() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    let snapshot = client.snapshot(TimestampBound::Strong).expect("the clock runs");
    let catalog = snapshot.scan_all(&store::rows_range(Prefix::MAIN)).await.expect("readable");
    let saved = SavedDatabase {
        prefix: Prefix::MAIN,
        catalog,
        at: snapshot.timestamp(),
        settings: Default::default(),
    };
    let rows = snapshot.scan_all(&saved.range()).await.expect("readable");
    let (databases, before) = (database.databases(), groups.rows());

    // The error comes after 1,001 rows, so the first transaction of 1,000 rows has already
    // committed.
    let (written, error) = (AtomicU64::new(0), Error::internal("a file is missing"));
    let on_progress = |count: u64| written.store(count, Ordering::Relaxed);
    let broken = rows.iter().cycle().take(1_001).cloned().map(Ok).chain([Err(error.clone())]);
    assert_eq!(databases.restore(&saved, broken, "shop", &on_progress).await, Err(error));
    assert_eq!(written.load(Ordering::Relaxed), 1_000);
    assert!(groups.rows() > before + rows.len());
    assert_eq!(databases.list().await.expect("readable"), ["main"]);

    groups.time.advance(Duration::from_secs(600));
    let cleared = async {
        while groups.rows() > before {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = databases.work() => {}
        () = cleared => {}
    }
    assert_eq!(
        databases.restore(&saved, rows.into_iter().map(Ok), "shop", &on_progress).await,
        Ok(())
    );
    run_script(&mut s, "USE shop").await;
    assert_eq!(
        result_text(&mut s, "SELECT id FROM t@{FORCE_INDEX=ByV} WHERE v = 'main'").await,
        "1"
    );
}

#[tokio::test]
async fn a_copy_writes_no_rows_into_a_database_that_is_in_use() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    run_script(&mut database.session(), SCHEMA).await;
    let now = || client.snapshot(TimestampBound::Strong).expect("the clock runs");
    let (databases, names, at) = (database.databases(), ["late".to_owned()], now().timestamp());
    groups.hold_scans(true);
    let put_into_use = async {
        let notes = KeyRange::prefix(&root_rows::key(root_rows::JOB, b""));
        let prefix = loop {
            let found = now().scan_all(&notes).await.expect("readable");
            let mut prefixes = found.iter().map(|row| Prefix::of(&row.key[notes.start.len()..]));
            if let Some(prefix) = prefixes.find(|prefix| *prefix != Prefix::MAIN) {
                break prefix;
            }
            tokio::task::yield_now().await;
        };
        let publish = |txn: ReadWrite| async move {
            let head = proto::Value::from_static(br#"{"next_id":1,"name":"live"}"#);
            txn.put(store::head_key(prefix), head);
            Ok::<(), Error>(())
        };
        client.run(publish).await.expect("commits");
        groups.hold_scans(false);
        prefix
    };
    let on_progress = |_| ();
    let (copied, prefix) =
        tokio::join!(databases.copy("main", at, &names, &on_progress), put_into_use);
    assert_eq!(copied.expect_err("it has lost its prefix").message(), "the copy was dropped");
    let rows = now().scan_all(&prefix.range()).await.expect("readable");
    assert_eq!(rows.len(), 1, "there are other rows than the head");
}
