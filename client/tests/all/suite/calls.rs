//! Statements and typed rows in one call, errors of any type, and scripts.

use client::Error;
use client::api::*;
use client::types::BigDecimal;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

const SCHEMA: &str = "
CREATE TABLE stock (shop INT64, item STRING(9), units INT64) PRIMARY KEY (shop, item);
INSERT INTO stock (shop, item, units) VALUES (1, 'nut', 5), (1, 'bolt', 7);";
const TOTAL: &str = "SELECT SUM(units) FROM stock";

fn code<T>(result: Result<T, Error>) -> Option<Code> {
    result.err().map(|error| error.code())
}

pub async fn a_call_checks_the_shape_of_its_result(db: Arc<Database>) {
    db.run_script(SCHEMA).await.expect("it is valid");
    let all = "SELECT units FROM stock ORDER BY units";
    let none = "SELECT units FROM stock WHERE false";
    assert_eq!(db.query_all::<(i64,)>(all).await, Ok(vec![(5,), (7,)]));
    assert_eq!(db.query_optional::<(i64,)>(none).await, Ok(None));
    assert_eq!(code(db.query_optional::<(i64,)>(all).await), Some(Code::OutOfRange));
    assert_eq!(code(db.query_one::<(i64,)>(none).await), Some(Code::NotFound));
    assert_eq!(code(db.query_scalar::<i64>("SELECT 1, 2").await), Some(Code::Type));
    assert_eq!(code(db.query_all::<i64>("DROP TABLE stock").await), Some(Code::NotAllowed));
    let among =
        ("SELECT units FROM stock WHERE units IN UNNEST(@all)", params! { "all" => [5, 6] });
    assert_eq!(db.query_all::<i64>(among).await, Ok(vec![5]));
    assert_eq!(code(db.exec("BEGIN").await), Some(Code::TransactionState));
    let reads = db.read_only(TimestampBound::Strong).await.expect("it begins");
    assert_eq!(reads.query_scalar(("SELECT @a + 1", params! { "a" => 1 })).await, Ok(2));
    assert_eq!(reads.get("stock", (1, "nut")).await, Ok(Some((1, "nut".to_owned(), 5))));
    assert_eq!(db.get::<(i64,)>("stock", (2, "nut")).await, Ok(None));
}

pub async fn a_change_whose_rows_do_not_fit_has_no_effect(db: Arc<Database>) {
    db.run_script(SCHEMA).await.expect("it is valid");
    let both = "UPDATE stock SET units = 0 WHERE true THEN RETURN units";
    assert_eq!(code(db.query_one::<(i64,)>(both).await), Some(Code::OutOfRange));
    let silent = "DELETE FROM stock WHERE true";
    assert_eq!(code(db.query_all::<(i64,)>(silent).await), Some(Code::NotAllowed));
    let run = db.transact(|txn| async move {
        assert_eq!(code(txn.query_all::<(String,)>(both).await), Some(Code::Type));
        txn.query_scalar::<i64>("DELETE FROM stock WHERE item = 'nut' THEN RETURN units").await
    });
    assert_eq!(run.await.map(|(units, _)| units), Ok(5));
    assert_eq!(db.query_scalar(TOTAL).await, Ok(7));
}

#[derive(Clone, Debug, PartialEq, SqlValue)]
struct Id(i64);

#[derive(Clone, Debug, PartialEq, SqlValue)]
enum Size {
    Small,
    #[row(rename = "XL")]
    Large,
}

#[derive(Clone, Debug, PartialEq, SqlValue)]
enum Rank {
    Low = -1,
    High = 10,
}

#[derive(Debug, PartialEq, FromRow, ToRow)]
#[row(rename_all = "PascalCase")]
struct Shirt {
    shirt_id: Id,
    sizes: Vec<Size>,
    rank: Option<Rank>,
    price: BigDecimal,
    #[row(skip)]
    note: String,
}

pub async fn structs_enums_and_newtypes_are_written_and_read(db: Arc<Database>) {
    let schema = "CREATE TABLE shirts (
      ShirtId INT64, Sizes ARRAY<STRING(5)>, Rank INT64, Price NUMERIC) PRIMARY KEY (ShirtId)";
    db.exec(schema).await.expect("it is valid");
    let price = "12.50".parse().expect("a number");
    let sizes = vec![Size::Small, Size::Large];
    let mut shirt =
        Shirt { shirt_id: Id(1), sizes, rank: Some(Rank::Low), price, note: String::new() };
    db.insert("shirts", [&shirt]).await.expect("it is new");
    assert_eq!(code(db.insert("shirts", [&shirt]).await), Some(Code::AlreadyExists));
    let stored = db.query_one("SELECT ARRAY_TO_STRING(Sizes, ' '), Rank FROM shirts").await;
    assert_eq!(stored, Ok(("Small XL".to_owned(), -1)));
    shirt.rank = Some(Rank::High);
    db.apply(vec![shirt.to_update("shirts")]).await.expect("it exists");
    let count = "SELECT COUNT(*) FROM shirts WHERE Rank = @rank AND Price = @price";
    assert_eq!(db.query_scalar((count, shirt.to_params())).await, Ok(1));
    assert_eq!(db.get::<Shirt>("shirts", Id(1)).await.expect("it fits").as_ref(), Some(&shirt));
    assert_eq!(code(db.query_scalar::<Size>("SELECT 'Large'").await), Some(Code::Type));
    shirt.price = "1e40".parse().expect("a number");
    assert_eq!(code(db.upsert("shirts", [shirt]).await), Some(Code::InvalidLiteral));
}

pub async fn any_error_leaves_a_transaction(db: Arc<Database>) {
    db.run_script(SCHEMA).await.expect("it is valid");
    let run = db.transact(|txn| async move {
        txn.exec("TRUNCATE stock").await?;
        anyhow::Ok("many".parse::<i64>()?)
    });
    assert!(run.await.expect_err("it is no number").is::<std::num::ParseIntError>());
    assert_eq!(db.query_scalar(TOTAL).await, Ok(12));
}

pub async fn an_abort_is_retried_even_if_its_error_is_replaced(db: Arc<Database>) {
    db.run_script(SCHEMA).await.expect("it is valid");
    let mut older = db.session();
    older.execute("BEGIN").await.expect("it begins");
    older.execute("SELECT 1").await.expect("it gets its age");
    let older = &futures::lock::Mutex::new(older);
    let attempts = &AtomicU32::new(0);
    let run = db.transact(|txn| async move {
        txn.get::<(i64,)>("stock", (1, "nut")).await?;
        if attempts.fetch_add(1, Ordering::Relaxed) == 0 {
            let mut older = older.lock().await;
            older.execute("UPDATE stock SET units = 9 WHERE true").await?;
            older.execute("COMMIT").await?;
        }
        let bolt = txn.get::<(i64, String, i64)>("stock", (1, "bolt")).await;
        bolt.map_err(|_| anyhow::anyhow!("no bolts today"))
    });
    assert_eq!(run.await.expect("it runs again").0, Some((1, "bolt".to_owned(), 9)));
    assert_eq!(attempts.load(Ordering::Relaxed), 2);
}

pub async fn an_abort_is_retried_even_if_its_error_is_ignored(db: Arc<Database>) {
    db.run_script(SCHEMA).await.expect("it is valid");
    let add_to_both = |items: [&'static str; 2]| {
        db.transact(move |txn| async move {
            for item in items {
                let add = "UPDATE stock SET units = units + 1 WHERE shop = 1 AND item = @item";
                let _ = txn.exec((add, params! { "item" => item })).await;
            }
            Ok::<(), Error>(())
        })
    };
    let orders = [["nut", "bolt"], ["bolt", "nut"]].into_iter().cycle().take(12);
    futures::future::try_join_all(orders.map(add_to_both)).await.expect("all commit");
    assert_eq!(db.query_scalar(TOTAL).await, Ok(36));
}

pub async fn a_script_names_the_line_of_its_error(db: Arc<Database>) {
    let script = format!("{SCHEMA}\n\nSELECT 1; SELECT nothing FROM stock;\nTRUNCATE stock;");
    let error = db.run_script(&script).await.expect_err("the column is unknown");
    assert_eq!(error.position().map(|at| (at.line, at.column)), Some((5, 18)));
    assert_eq!(code(db.run_script("BEGIN; TRUNCATE stock").await), Some(Code::TransactionState));
    assert_eq!(db.query_scalar(TOTAL).await, Ok(12));
}
