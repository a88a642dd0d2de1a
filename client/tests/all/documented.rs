//! The names that the manual of the previous release shows outside its Rust blocks. A program that
//! uses them must keep working. `manual.rs` has the blocks.

use client::api::details::{Timestamp, Value};
use client::api::*;
use client::types::{BigDecimal, DateTime, Json, NaiveDate, Utc, Uuid};
use client::{ErrorKind, GroupStatus, ResultSet, Universe};
use std::time::Duration;

const BOOKS: &str = "CREATE TABLE books (id INT64 NOT NULL, pages INT64) PRIMARY KEY (id)";

#[derive(Debug, PartialEq, FromRow, ToRow)]
struct Book {
    id: i64,
    pages: i64,
}

fn insertion(id: i64) -> Mutation {
    Mutation::new(MutationKind::Insert, "books", &["id", "pages"], vec![id.into(), 10.into()])
}

#[tokio::test]
async fn the_calls_of_the_reference_work() -> Result<(), Error> {
    let db = Db::open("temporary").await?;
    db.run_script(BOOKS).await?;
    db.set_query_memory_limit(64 << 20);
    let first: Timestamp = db.apply(vec![insertion(1)]).await?.timestamp;
    db.run(|txn| async move { txn.buffer_all(&[insertion(2)]).await }).await?;
    let groups = db.mutate_groups(vec![vec![insertion(2)], vec![insertion(3)]]).await;
    assert_eq!(groups[0].as_ref().map_err(Error::kind).err(), Some(ErrorKind::AlreadyExists));

    let count = "SELECT COUNT(*) FROM books WHERE id >= @least";
    let least = params! { "least" => 2 };
    let result: ResultSet = db.session().execute_with(count, &least).await?;
    assert_eq!(result.collect().await?, [[Value::Int64(2)]]);
    let prepared = db.prepare(count, &[]).await?;
    assert_eq!(db.query_scalar::<i64>(prepared.bind(least)).await?, 2);
    let before = db.snapshot(TimestampBound::ReadTimestamp(first)).await?;
    assert_eq!(before.query_all::<Book>("SELECT * FROM books").await?, [Book { id: 1, pages: 10 }]);

    db.exec("CREATE ROLE clerk").await?;
    let (handle, clerk) = (db.as_role("clerk").await?, db.with_role("clerk").await?);
    for read in [handle.get::<Book>("books", 1).await, clerk.get("books", 1).await] {
        assert_eq!(read.expect_err("the role has no rights").code(), Code::PermissionDenied);
    }
    for done in
        [clerk.create_database("shop", &[]).await.map(drop), clerk.drop_database("shop").await]
    {
        assert_eq!(done.expect_err("the role has no rights").code(), Code::PermissionDenied);
    }
    Ok(())
}

#[tokio::test]
async fn rows_databases_and_faults_have_their_calls() -> Result<(), Error> {
    let db = Db::builder().open("temporary").await?;
    let shop = db.create_database("shop", &[BOOKS]).await?;
    let book = Book { id: 7, pages: 1 };
    db.faults()?.abort_next_commit();
    shop.mutate([book.to_insert("books"), book.to_update("books"), book.to_upsert("books")])
        .await?;
    db.faults()?.delay_next_commit(Duration::from_millis(1));
    shop.exec(("UPDATE books SET pages = @pages + 1 WHERE id = @id", book.to_params())).await?;
    let record: Record = db.open_database("shop").await?.query_one("SELECT * FROM books").await?;
    assert_eq!(record.column::<i64>("pages")?, 2);
    assert_eq!(shop.delete_keys("books", 7..=7).await?, 1);
    db.drop_database("shop").await?;
    db.databases().create_postgres("ledger").await?;
    assert_eq!(db.list_databases().await?, ["main", "ledger"]);
    Ok(())
}

#[tokio::test]
async fn values_have_their_types() -> Result<(), Error> {
    let db = Db::open("temporary").await?;
    let select =
        "SELECT NUMERIC '1.5', DATE '1970-01-01', JSON '1', NEW_UUID(), INTERVAL 1 DAY, @at";
    let at = Value::timestamp_with_nanos(1, 2);
    let (number, day, json, _, interval, at): (
        BigDecimal,
        NaiveDate,
        Json,
        Uuid,
        String,
        NanoTimestamp,
    ) = db.query_one((select, params! { "at" => at })).await?;
    assert_eq!(
        (number.normalized().to_string(), day, json),
        ("1.5".into(), NaiveDate::default(), 1.into())
    );
    assert_eq!(interval, "P1D");
    assert_eq!(DateTime::<Utc>::from(at), DateTime::from_timestamp_nanos(1_002));
    Ok(())
}

#[tokio::test]
async fn a_universe_shows_its_groups() {
    let universe = Universe::builder().temporary().await.expect("it opens");
    let groups: Vec<GroupStatus> = universe.status().await;
    assert!(!groups.is_empty() && groups.iter().all(|group| group.stopped.is_none()));
}
