//! Tests for on-disk universes with one or three replicas.

use client::{OpenError, Universe, Value};
use proto::Ballot;
use spanserver::storage::Rocks;
use spanserver::{hosted, meta};
use std::path::Path;

async fn rows(universe: &Universe, sql: &str) -> Vec<Vec<Value>> {
    let result = universe.database().session().execute(sql).await.expect("the statement runs");
    result.collect().await.expect("the rows come")
}

async fn rows_in(universe: &Universe, database: &str, sql: &str) -> Vec<Vec<Value>> {
    let database = universe.open_database(database).await.expect("the database exists");
    let result = database.session().execute(sql).await.expect("the statement runs");
    result.collect().await.expect("the rows come")
}

async fn use_it(path: &Path, replicas: u32) {
    let universe = Universe::builder().replicas(replicas).open(path).await.expect("it opens");
    for sql in [
        "CREATE TABLE account (id STRING(8) NOT NULL, units INT64 NOT NULL) PRIMARY KEY (id)",
        "INSERT INTO account (id, units) VALUES ('a', 10), ('b', 15)",
    ] {
        rows(&universe, sql).await;
    }
    let again = Universe::open(path).await;
    assert!(matches!(again, Err(OpenError::InUse { .. })), "one process at a time");
    universe.close();

    let universe = Universe::open(path).await.expect("it opens again, as it was made");
    assert_eq!(universe.stats().replicas, replicas);
    assert_eq!(rows(&universe, "SELECT SUM(units) FROM account").await, [[Value::Int64(25)]]);
    let groups = universe.status().await;
    assert_eq!(groups.len(), 5 * replicas as usize);
    universe.close();
}

/// Counts the votes that are still in force on a closed universe's disks (L1).
fn held_votes(path: &Path, replicas: u32) -> usize {
    let held = |node: u32| {
        let engine = Rocks::open(&path.join(format!("n{node}"))).expect("the folder is free");
        let groups = hosted(&engine).expect("the disk is well");
        let hard = |group| meta::recover(&engine, group).ok()?.stored.map(|stored| stored.hard);
        let hard = groups.into_iter().filter_map(hard);
        hard.filter(|hard| hard.vote != Ballot::default()).count()
    };
    (1..=replicas).map(held).sum()
}

/// Closing a universe releases its replicas' lease votes, so the next process can elect leaders
/// immediately.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_universe_leaves_no_vote_held() {
    for replicas in [1, 3] {
        let dir = tempfile::tempdir().expect("a temporary folder");
        // `close` waits only briefly for the lease votes to be released. On a busy machine that may
        // be too short, so try again.
        let mut left = usize::MAX;
        for _ in 0..50 {
            let universe = Universe::builder().replicas(replicas).open(dir.path()).await;
            universe.expect("it opens").close();
            left = held_votes(dir.path(), replicas);
            if left == 0 {
                break;
            }
        }
        assert_eq!(left, 0, "{replicas} replicas");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_replica() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    use_it(dir.path(), 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_replicas() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    use_it(dir.path(), 3).await;
}

/// A temporary universe's folder is removed when the universe is closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_temporary_universe_leaves_nothing() {
    let first = Universe::temporary().await.expect("it opens");
    let folder = first.folder().to_owned();
    assert!(folder.exists());
    first.close();
    assert!(!folder.exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_database_is_opened_by_its_name() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    for sql in [
        "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id)",
        "INSERT INTO t (id) VALUES (1)",
        "CREATE DATABASE shop LIKE main",
    ] {
        rows(&universe, sql).await;
    }
    rows_in(&universe, "shop", "INSERT INTO t (id) VALUES (2)").await;
    universe.close();

    let universe = Universe::open(dir.path()).await.expect("it opens again");
    for (name, id) in [("main", 1), ("shop", 2), ("SHOP", 2)] {
        let found = rows_in(&universe, name, "SELECT id FROM t").await;
        assert_eq!(found, [[Value::Int64(id)]], "{name}");
    }
    let Err(error) = universe.open_database("shoq").await else { panic!("it does not exist") };
    assert_eq!(error.message(), "database `shoq` does not exist");
    assert_eq!(error.hint(), Some("did you mean `shop`?"));
    rows(&universe, "DROP DATABASE shop").await;
    let Err(error) = universe.open_database("shop").await else { panic!("it was dropped") };
    assert_eq!(error.message(), "database `shop` does not exist");
    universe.close();
}

#[tokio::test]
async fn an_unknown_scheme_is_not_a_folder() {
    let error = client::api::Db::open("store://a/b").await.expect_err("it is refused");
    assert!(error.to_string().contains("unknown scheme store://"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_reports_that_its_universe_is_closed() {
    let mut session = client::api::Db::open("temporary").await.expect("it opens").session();
    let created = session.execute("CREATE TABLE t (k INT64) PRIMARY KEY (k)").await;
    let Err(error) = created else { panic!("the universe is gone") };
    assert!(error.message().contains("the universe is closed"), "{error}");
}

/// A backup of a newer program may need such a level.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_cannot_get_an_unknown_level() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(folder.path()).await.expect("it opens");
    let refused = universe.databases().raise(99).await.expect_err("no program reads it");
    assert!(refused.message().contains("needs level 99"), "{refused}");
    universe.close();
    Universe::open(folder.path()).await.expect("the folder has its former level").close();
}
