//! The pages that `sql::scan` reads, one partition at a time. The simulated groups return seven rows per
//! page.

use crate::universe::{GROUPS, Groups};
use crate::{database, run_script};
use datafusion::arrow::array::RecordBatch;
use futures::stream::{BoxStream, StreamExt, TryStreamExt};
use proto::request::LockMode;
use sql::scan::Reader;
use sql::scan::batch::{Projection, schema_of};
use sql::scan::convert;
use sql::scan::parts::{Part, divide};
use sql::scan::stream::batches;
use sql::{Database, ErrorKind, Result};
use std::sync::Arc;
use std::time::Duration;
use tables::catalog::Table;
use tables::read::{AccessPath, KeySet};
use txn::client::TimestampBound;

/// Creates a table with 30 rows in one group.
async fn albums() -> (Arc<Groups>, Arc<Database>) {
    let (groups, database) = database().await;
    let rows: Vec<String> = (0..30).map(|no| format!("(1, {no})")).collect();
    let script = format!(
        "CREATE TABLE singers (id INT64) PRIMARY KEY (id);
         CREATE TABLE albums (id INT64, no INT64) PRIMARY KEY (id, no), INTERLEAVE IN PARENT singers;
         INSERT INTO singers VALUES (1);
         INSERT INTO albums VALUES {};",
        rows.join(", ")
    );
    run_script(&mut database.session(), &script).await;
    (groups, database)
}

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// Scans the group that has the rows.
async fn scan(database: &Database, reader: Reader, limit: Option<usize>) -> Batches {
    let table = database.catalog().await.table("albums").expect("it exists").clone();
    let group = database
        .client()
        .placement()
        .group_of(&table.encode_key(&[1.into(), 0.into()]).expect("short"));
    let part = Part::Ranges(group, vec![table.range()]);
    let projection = Projection::new(table.clone(), AccessPath::Table, &[0, 1], schema_of(&table));
    batches(reader, Arc::new(projection), part, limit, None).boxed()
}

fn snapshot(database: &Database) -> Reader {
    Reader::Snapshot(database.client().snapshot(TimestampBound::Strong).expect("a clock"))
}

async fn rows(batches: &mut Batches) -> Option<Result<usize>> {
    batches.next().await.map(|batch| batch.map(|batch| batch.num_rows()))
}

#[tokio::test]
async fn a_snapshot_reads_one_page_ahead() {
    let (groups, database) = albums().await;
    let locking =
        || Reader::ReadWrite(database.client().begin().expect("a clock"), LockMode::Shared);
    for (reader, limit, pages) in
        [(snapshot(&database), None, 2), (snapshot(&database), Some(100), 1), (locking(), None, 1)]
    {
        let label = format!("{reader:?}, limit {limit:?}");
        groups.request_counts();
        let mut batches = scan(&database, reader, limit).await;
        // The first page also contains the singer's row.
        assert_eq!(rows(&mut batches).await, Some(Ok(6)), "{label}");
        assert_eq!(groups.request_counts().1, pages, "{label}");
        let mut rest = 0;
        while let Some(more) = rows(&mut batches).await {
            rest += more.expect("read");
        }
        assert_eq!((rest, groups.request_counts().1), (24, 5 - pages), "{label}");
    }
}

#[tokio::test]
async fn a_dropped_scan_reads_no_more_pages() {
    let (groups, database) = albums().await;
    groups.request_counts();
    let mut batches = scan(&database, snapshot(&database), None).await;
    assert_eq!(rows(&mut batches).await, Some(Ok(6)));
    groups.hold_scans(true);
    assert_eq!(rows(&mut batches).await, Some(Ok(7)), "this page was read ahead");
    drop(batches); // the request for the third page is pending
    groups.hold_scans(false);
    for _ in 0..100 {
        tokio::task::yield_now().await; // let the other tasks on this thread run
    }
    assert_eq!(groups.request_counts().1, 2);
}

#[tokio::test]
async fn an_error_in_a_later_page_ends_the_scan() {
    let (groups, database) = albums().await;
    let mut batches = scan(&database, snapshot(&database), None).await;
    assert_eq!(rows(&mut batches).await, Some(Ok(6)));
    groups.time.advance(Duration::from_secs(7_200)); // the snapshot becomes too old
    assert_eq!(rows(&mut batches).await, Some(Ok(7)), "this page was read ahead");
    let error = rows(&mut batches).await.expect("one more result").expect_err("too old");
    assert_eq!(error.kind(), ErrorKind::SnapshotTooOld);
    assert_eq!(rows(&mut batches).await, None);
}

/// Returns the rows of each part as text.
async fn texts(reader: &Reader, table: &Arc<Table>, parts: Vec<Part>) -> Vec<Vec<String>> {
    let columns: Vec<usize> = (0..table.columns().len()).collect();
    let projection = Projection::new(table.clone(), AccessPath::Table, &columns, schema_of(table));
    let projection = Arc::new(projection);
    let mut texts = Vec::new();
    for part in parts {
        let batches = batches(reader.clone(), projection.clone(), part, None, None);
        let batches: Vec<RecordBatch> = batches.try_collect().await.expect("read");
        let rows = batches.iter().flat_map(|batch| convert::rows(batch).expect("known types"));
        texts.push(rows.map(|row| format!("{row:?}")).collect());
    }
    texts
}

#[tokio::test]
async fn the_parts_of_a_group_have_all_its_rows_in_order() {
    let (groups, database) = albums().await;
    let script = "CREATE TABLE prizes (id INT64, year INT64) PRIMARY KEY (id, year), INTERLEAVE IN PARENT singers;
         CREATE TABLE deleted (id INT64) PRIMARY KEY (id);
         INSERT INTO prizes VALUES (1, 2001), (1, 2002);
         INSERT INTO deleted VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9);
         DELETE FROM deleted WHERE true;
         CREATE TABLE empty (id INT64) PRIMARY KEY (id);";
    run_script(&mut database.session(), script).await;
    groups.cut_ranges();
    let (catalog, reader) = (database.catalog().await, snapshot(&database));
    for (table, count, is_cut) in [
        ("singers", 1, true),
        ("albums", 30, true),
        ("prizes", 2, true),
        ("deleted", 0, true),
        ("empty", 0, false),
    ] {
        let table = catalog.table(table).expect("it exists");
        let keys = KeySet::Ranges(vec![table.range()]);
        let whole = divide(&reader, keys.clone(), false).await.expect("divided");
        let parts = divide(&reader, keys, true).await.expect("divided");
        assert_eq!((whole.len(), parts.len() > whole.len()), (GROUPS as usize, is_cut));
        let whole = texts(&reader, table, whole).await.concat();
        assert_eq!(whole.len(), count);
        assert_eq!(texts(&reader, table, parts).await.concat(), whole, "{}", table.name());
    }
}
