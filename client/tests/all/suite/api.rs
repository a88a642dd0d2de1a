//! The calls of `client::api`.

use client::api::*;
use client::{Field, Type};
use std::sync::Arc;
use std::time::Duration;

const SCHEMA: &str = "
CREATE TABLE stock (shop INT64, item STRING(9), units INT64) PRIMARY KEY (shop, item);
INSERT INTO stock (shop, item, units) VALUES (1, 'nut', 5), (1, 'bolt', 7);";
const TOTAL: &str = "SELECT SUM(units) FROM stock";
const CLEAR: &str = "UPDATE stock SET units = 0 WHERE true THEN RETURN units";

#[derive(Debug, PartialEq, FromRow, ToRow)]
struct Stock {
    shop: i64,
    item: String,
    units: i64,
}

fn stock(item: &str, units: i64) -> Stock {
    Stock { shop: 1, item: item.into(), units }
}

fn code<T>(result: Result<T, Error>) -> Option<Code> {
    result.err().map(|error| error.code())
}

pub async fn updates_and_deletions_are_atomic(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let updated = db.update("stock", [stock("nut", 1), stock("nail", 1)]).await;
    assert_eq!(code(updated), Some(Code::NotFound));
    assert_eq!(code(db.delete("stock", [1]).await), Some(Code::Type));
    assert_eq!(db.query_scalar(TOTAL).await, Ok(12));
    db.update("stock", [stock("nut", 1)]).await.unwrap();
    db.delete("stock", [(1, "bolt"), (1, "nail")]).await.unwrap();
    assert_eq!(db.query_scalar(TOTAL).await, Ok(1));
}

pub async fn mutations_and_ranges_need_no_older_call(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let insert = |item| stock(item, 1).to_insert("stock");
    assert_eq!(code(db.mutate([insert("a"), insert("nut")]).await), Some(Code::AlreadyExists));
    let results = db.mutate_groups(vec![vec![insert("nut")], vec![insert("a"), insert("c")]]).await;
    assert_eq!(Vec::from_iter(results.into_iter().map(code)), [Some(Code::AlreadyExists), None]);
    assert_eq!(db.delete_keys("stock", (1, "a")..(1, "c")).await, Ok(2));
    assert_eq!(code(db.delete_keys("stock", "a"..).await), Some(Code::Type));
    let report = db.transaction().tag("report").snapshot(TimestampBound::Strong).await.unwrap();
    assert_eq!(db.session().delete_keys("stock", 1..=1).await, Ok(2));
    assert_eq!(report.query_scalar(TOTAL).await, Ok(6));
}

pub async fn a_time_out_of_tokio_ends_the_wait_for_a_lock(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let holder = db.begin().await.unwrap();
    holder.query_all::<i64>("SELECT units FROM stock FOR UPDATE").await.unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await; // the next transaction is younger
    assert!(tokio::time::timeout(Duration::from_millis(50), db.exec(CLEAR)).await.is_err());
    holder.commit().await.unwrap();
}

pub async fn streams_and_prepared_statements_are_typed(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let select = "SELECT n FROM UNNEST(GENERATE_ARRAY(1, @last)) AS n ORDER BY n";
    let numbers = db.prepare(select, &[Field::new("last", Type::Int64)]).await.unwrap();
    let rows = db.query_stream::<i32>(numbers.bind(params! { "last" => 5_000 })).await.unwrap();
    assert_eq!(rows.try_collect::<Vec<i32>>().await, Ok(Vec::from_iter(1..=5_000)));
    let error = db.exec(numbers.bind(params! { "last" => true })).await.unwrap_err();
    assert!(error.message().starts_with("parameter `@last`"), "{error}");
    assert_eq!(code(db.query_stream::<i32>("DROP TABLE stock").await), Some(Code::NotAllowed));
    assert_eq!(code(db.query_stream::<String>(CLEAR).await), Some(Code::Type));
    assert_eq!(db.query_scalar(TOTAL).await, Ok(12));
}

pub async fn typed_calls_follow_the_state_of_a_session(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let mut session = db.session();
    assert_eq!(code(session.query_scalar::<i32>(CLEAR).await), Some(Code::OutOfRange));
    session.insert("stock", [stock("nail", 1)]).await.unwrap();
    assert!(session.last_commit().is_some());

    session.exec("BEGIN").await.unwrap();
    session.update("stock", [stock("nail", 2)]).await.unwrap();
    assert_eq!(code(session.query_scalar::<i32>(CLEAR).await), Some(Code::OutOfRange));
    assert_eq!(code(session.query_scalar::<i32>("COMMIT").await), Some(Code::NotAllowed));
    assert_eq!(session.get("stock", (1, "nail")).await, Ok(Some(stock("nail", 2))));
    session.exec("ROLLBACK").await.unwrap();

    session.exec("BEGIN READ ONLY").await.unwrap();
    assert_eq!(session.query_scalar(TOTAL).await, Ok(13));
    db.delete("stock", [(1, "nail")]).await.unwrap();
    assert_eq!(session.get("stock", (1, "nail")).await, Ok(Some(stock("nail", 1))));
    assert_eq!(code(session.delete("stock", [(1, "nut")]).await), Some(Code::TransactionState));
}

pub async fn a_manual_transaction_reports_its_abort(db: Arc<Database>) {
    db.run_script(SCHEMA).await.unwrap();
    let older = db.begin().await.unwrap();
    // A commit between them makes the ages differ.
    db.insert("stock", [stock("nail", 1)]).await.unwrap();
    let younger = db.begin().await.unwrap();
    assert_eq!(younger.query_scalar(TOTAL).await, Ok(13));
    younger.insert("stock", [stock("pin", 100)]).await.unwrap();
    older.update("stock", [stock("nut", 6)]).await.unwrap();
    older.commit().await.unwrap();
    assert_eq!(code(younger.commit().await), Some(Code::Aborted));
    assert_eq!(db.query_scalar(TOTAL).await, Ok(14));
}

pub async fn embedded_migrations_continue_those_of_a_folder(db: Arc<Database>) {
    db.migrate(concat!(env!("CARGO_MANIFEST_DIR"), "/examples/migrations")).await.unwrap();
    assert_eq!(db.migrate_embedded(include_migrations!("examples/migrations")).await, Ok(vec![]));
    let files = [("10.sql", "SELECT 1"), ("9.down.sql", "wrong"), ("9.sql", "SELECT 1")];
    assert_eq!(db.migrate_embedded(&files).await.unwrap(), ["9.sql", "10.sql"]);
    let atomic = |key: u8| {
        format!(
            "BEGIN; CREATE TABLE racks (id INT64 PRIMARY KEY); INSERT racks (id) VALUES (1), ({key}); COMMIT"
        )
    };
    assert_eq!(
        code(db.migrate_embedded(&[("12.sql", &atomic(1))]).await),
        Some(Code::AlreadyExists)
    );
    assert_eq!(db.migrate_embedded(&[("12.sql", &atomic(2))]).await.unwrap(), ["12.sql"]);
    for name in ["books.sql", "11_books"] {
        assert_eq!(code(db.migrate_embedded(&[(name, "")]).await), Some(Code::InvalidArgument));
    }
}
