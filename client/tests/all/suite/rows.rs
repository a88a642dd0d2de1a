//! Typed rows: structs, tuples, `serde` and streams.

use client::api::{Queries, Streams};
use client::{Database, Error, ErrorKind, FromRow, Record, params};
use futures::TryStreamExt;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

const SCHEMA: &str = "CREATE TABLE items (
  id INT64 NOT NULL, name STRING(40), price NUMERIC, tags ARRAY<STRING(MAX)>, made DATE, doc JSON,
) PRIMARY KEY (id)";

#[derive(Debug, PartialEq, FromRow)]
struct Item {
    id: u32,
    #[row(rename = "name")]
    title: Option<String>,
    tags: Vec<String>,
    made: Option<chrono::NaiveDate>,
    #[row(default)]
    missing: i64,
}

#[derive(Debug, PartialEq, FromRow)]
struct Keyed<T> {
    #[row(default)]
    id: T,
    name: Option<T>,
}

/// Stands in for the `client` crate under another name. It has its own `FromRow`, so that the test
/// fails if the macro implements `client::FromRow` instead.
mod renamed {
    pub use client::{Error, Record};

    pub trait FromRow: Sized {
        fn from_row(row: &Record) -> Result<Self, Error>;
    }
}

#[derive(FromRow)]
#[row(crate = "renamed")]
struct Renamed {
    id: i64,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Document {
    id: i64,
    name: Option<String>,
    price: String,
    doc: BTreeMap<String, Vec<i64>>,
}

async fn create_items(db: &Arc<Database>) {
    db.session().execute(SCHEMA).await.expect("a table");
    let made = chrono::NaiveDate::from_ymd_opt(2024, 2, 29).expect("a date");
    let values = params! {
        "id" => 7, "name" => "tea", "price" => "2.50".parse::<client::types::BigDecimal>().expect("a number"),
        "tags" => vec!["hot".to_owned(), "green".to_owned()], "made" => made,
        "doc" => serde_json::json!({"sizes": [1, 2]}),
    };
    let insert = "INSERT INTO items (id, name, price, tags, made, doc)
                  VALUES (@id, @name, @price, @tags, @made, @doc)";
    db.session().execute_with(insert, &values).await.expect("a row");
}

async fn rows<T: FromRow + Send + 'static>(db: &Arc<Database>, sql: &str) -> Result<Vec<T>, Error> {
    db.query_all(sql).await
}

pub async fn rows_become_types_of_the_program(db: Arc<Database>) {
    create_items(&db).await;
    let found: Vec<Item> = rows(&db, "SELECT * FROM items").await.expect("one row");
    let made = chrono::NaiveDate::from_ymd_opt(2024, 2, 29);
    let tags = vec!["hot".to_owned(), "green".to_owned()];
    assert_eq!(found, [Item { id: 7, title: Some("tea".into()), tags, made, missing: 0 }]);
    let found: Vec<(String, i64)> =
        rows(&db, "SELECT name, id * 2 FROM items").await.expect("one row");
    assert_eq!(found, [("tea".to_owned(), 14)]);
    let found: Vec<Record> = rows(&db, "SELECT * FROM items").await.expect("one row");
    let document: Document = found[0].deserialize().expect("it fits");
    let doc = BTreeMap::from([("sizes".to_owned(), vec![1, 2])]);
    assert_eq!(document, Document { id: 7, name: Some("tea".into()), price: "2.5".into(), doc });
    let many = "SELECT n FROM UNNEST(GENERATE_ARRAY(1, 20000)) AS n";
    let result = db.query_stream::<(i64,)>(many).await.expect("rows");
    let sum = result.try_fold(0, |sum, (n,)| async move { Ok(sum + n) }).await;
    assert_eq!(sum.expect("rows"), 200_010_000);
}

/// A customer with a nested list of orders.
#[derive(Debug, PartialEq, FromRow)]
struct Customer {
    name: String,
    #[row(rows)]
    orders: Vec<Order>,
    #[row(rows, default)]
    notes: Vec<(i64, String)>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, FromRow)]
struct Order {
    id: i64,
    total: Option<f64>,
}

pub async fn arrays_of_structs_are_rows(db: Arc<Database>) {
    create_items(&db).await;
    let sql = "SELECT 'Ann' AS name, [STRUCT(1 AS Id, 2.5 AS total), (2, NULL)] AS orders,
               [(7, 'late')] AS notes";
    let orders = vec![Order { id: 1, total: Some(2.5) }, Order { id: 2, total: None }];
    let found: Vec<Customer> = rows(&db, sql).await.expect("one row");
    let notes = vec![(7, "late".to_owned())];
    assert_eq!(found, [Customer { name: "Ann".into(), orders: orders.clone(), notes }]);
    let found: Vec<Record> = rows(&db, "SELECT 1 AS n, [STRUCT(1 AS id, 2.5 AS total)] AS orders")
        .await
        .expect("one row");
    let documents: BTreeMap<String, serde_json::Value> = found[0].deserialize().expect("a map");
    assert_eq!(documents["orders"], serde_json::json!([{"id": 1, "total": 2.5}]));
    let refused = found[0].rows::<Order>("n").expect_err("it has no rows");
    assert_eq!(
        refused.message(),
        "column `n` has a value of type INT64 that is no alloc::vec::Vec<tables::value::values::Value>"
    );
    let refused = rows::<Customer>(&db, "SELECT 'Bob' AS name, [1] AS orders").await;
    let refused = refused.expect_err("numbers are no rows");
    assert_eq!(refused.message(), "an element of column `orders` is no STRUCT");
}

pub async fn tuples_are_keys(db: Arc<Database>) {
    create_items(&db).await;
    let keys = params! { "keys" => vec![(7, "tea"), (8, "tea")] };
    for (sql, expected) in [
        ("SELECT id FROM items WHERE (id, name) IN UNNEST(@keys)", vec![7]),
        ("SELECT id FROM items WHERE (id, name) NOT IN UNNEST(@keys)", vec![]),
        ("SELECT id FROM items WHERE (id, 'tea') = @keys[OFFSET(0)]", vec![7]),
    ] {
        let found: Vec<(i64,)> = db.query_all((sql, &keys)).await.expect(sql);
        assert_eq!(found.into_iter().map(|(id,)| id).collect::<Vec<i64>>(), expected, "{sql}");
    }
}

pub async fn a_wrong_type_names_the_column(db: Arc<Database>) {
    create_items(&db).await;
    let refused = rows::<Item>(&db, "SELECT 'x' AS id, name, tags, made FROM items").await;
    let refused = refused.expect_err("a text is no number");
    assert_eq!(refused.kind(), ErrorKind::Type);
    assert_eq!(refused.message(), "column `id` has a value of type STRING(MAX) that is no u32");
    let refused = rows::<(i64,)>(&db, "SELECT CAST(NULL AS INT64)").await;
    let refused = refused.expect_err("NULL is no number");
    assert_eq!(refused.hint(), Some("read it as Option<i64>"));
    let refused = rows::<Item>(&db, "SELECT id FROM items").await.expect_err("no name");
    assert_eq!(refused.kind(), ErrorKind::UnknownColumn);
}

pub async fn two_columns_with_one_name_are_refused(db: Arc<Database>) {
    create_items(&db).await;
    let join = "SELECT * FROM items AS a JOIN items AS b ON a.id = b.id";
    let refused = rows::<Keyed<i64>>(&db, join).await.expect_err("two columns");
    assert_eq!(refused.kind(), ErrorKind::UnknownColumn);
    assert_eq!(refused.message(), "two columns are named `id`");
    assert_eq!(refused.hint(), Some("rename one with AS"));
    let found: Vec<Record> = rows(&db, join).await.expect("one row");
    assert!(found[0].has("ID") && !found[0].has("other"));
    assert_eq!(found[0].get::<i64>(0), Ok(7));
}

pub async fn structs_can_be_generic_and_name_the_crate(db: Arc<Database>) {
    create_items(&db).await;
    let sql = "SELECT 'a' AS id, 'b' AS name";
    let found: Vec<Keyed<String>> = rows(&db, sql).await.expect("one row");
    assert_eq!(found, [Keyed { id: "a".to_owned(), name: Some("b".to_owned()) }]);
    let found: Vec<Record> = rows(&db, "SELECT id FROM items").await.expect("one row");
    let renamed = <Renamed as renamed::FromRow>::from_row(&found[0]).expect("it fits");
    assert_eq!(renamed.id, 7);
}

pub async fn serde_reads_bytes_as_a_vector(db: Arc<Database>) {
    #[derive(Debug, PartialEq, Deserialize)]
    struct File {
        data: Vec<u8>,
        parts: Option<Vec<Vec<u8>>>,
    }

    create_items(&db).await;
    let sql = "SELECT b'ab' AS data, [b'a', b'b'] AS parts";
    let found: Vec<Record> = rows(&db, sql).await.expect("one row");
    let parts = Some(vec![b"a".to_vec(), b"b".to_vec()]);
    assert_eq!(found[0].deserialize::<File>(), Ok(File { data: b"ab".to_vec(), parts }));
}

/// A document that is nested more than 80 levels deep cannot be written to a JSON column.
pub async fn a_document_that_is_too_deep_is_refused(db: Arc<Database>) {
    create_items(&db).await;
    let deep = (0..90).fold(serde_json::json!(1), |inner, _| serde_json::json!([inner]));
    let values = params! { "doc" => deep };
    for sql in [
        "INSERT INTO items (id, doc) VALUES (8, @doc)",
        "UPDATE items SET doc = @doc WHERE id = 7",
        "UPDATE items SET doc = @doc WHERE id > 0",
    ] {
        let refused = db.session().execute_with(sql, &values).await;
        assert_eq!(refused.err().map(|error| error.kind()), Some(ErrorKind::Type), "{sql}");
    }
}
