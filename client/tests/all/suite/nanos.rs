//! Timestamps with nanoseconds in typed rows.

use client::Value;
use client::api::*;
use client::types::{DateTime, Utc};
use serde::Deserialize;
use std::sync::Arc;

const TAKEN: &str = "1969-12-31T23:59:59.999998042Z";
const ALL: &str = "SELECT * FROM photos";

#[derive(Clone, Debug, PartialEq, SqlValue, Deserialize)]
struct Edit(NanoTimestamp);

#[derive(Debug, PartialEq, FromRow, ToRow, Deserialize)]
struct Photo {
    taken: NanoTimestamp,
    edits: Vec<Option<Edit>>,
}

async fn stored_photo(db: &Database) -> Photo {
    let schema =
        "CREATE TABLE photos (taken TIMESTAMP, edits ARRAY<TIMESTAMP>) PRIMARY KEY (taken)";
    db.exec(schema).await.unwrap();
    db.exec(format!("INSERT INTO photos VALUES ('{TAKEN}', [NULL, TIMESTAMP '{TAKEN}'])"))
        .await
        .unwrap();
    let taken = TAKEN.parse().unwrap();
    Photo { taken, edits: vec![None, Some(Edit(taken))] }
}

pub async fn a_row_that_is_written_back_keeps_its_key(db: Arc<Database>) {
    let expected = stored_photo(&db).await;
    let photo: Photo = db.query_one(ALL).await.unwrap();
    assert_eq!(db.get("photos", photo.taken).await.unwrap().as_ref(), Some(&expected));
    db.upsert("photos", [&photo]).await.unwrap();
    assert_eq!(db.insert("photos", [&photo]).await.unwrap_err().code(), Code::AlreadyExists);
    let update =
        "UPDATE photos SET edits = @edits WHERE taken = @taken AND taken IN UNNEST(@edits)";
    assert_eq!(db.exec((update, photo.to_params())).await.unwrap(), 1);
    assert_eq!(db.query_all::<Photo>(ALL).await.unwrap(), [expected]);

    db.exec("CREATE TABLE prints (size INT64, taken TIMESTAMP) PRIMARY KEY (size, taken)")
        .await
        .unwrap();
    let key = (9, photo.taken);
    let insert = "INSERT INTO prints (size, taken) SELECT 9, taken FROM photos WHERE (9, taken) IN UNNEST(@keys)";
    db.exec((insert, params! { "keys" => vec![key] })).await.unwrap();
    assert_eq!(db.get("prints", key).await.unwrap(), Some(key));
}

pub async fn every_typed_call_reads_nanoseconds(db: Arc<Database>) {
    let photo = stored_photo(&db).await;
    let taken = photo.taken;
    let reads = db.read_only(TimestampBound::Strong).await.unwrap();
    let nested: Record =
        db.query_one("SELECT ARRAY(SELECT AS STRUCT * FROM photos)").await.unwrap();
    let locked =
        db.transact(|txn| async move { Ok::<_, Error>(txn.get("photos", taken).await?.unwrap()) });
    let found: [Photo; 6] = [
        locked.await.unwrap().0,
        reads.query_optional(ALL).await.unwrap().unwrap(),
        db.session().query_one(ALL).await.unwrap(),
        db.query_one::<Record>(ALL).await.unwrap().deserialize().unwrap(),
        nested.rows(0).unwrap().remove(0),
        db.query_one("DELETE FROM photos WHERE true THEN RETURN *").await.unwrap(),
    ];
    assert_eq!(found.each_ref(), [&photo; 6]);
    let echoed: NanoTimestamp =
        db.query_scalar(("SELECT @taken", photo.to_params())).await.unwrap();
    assert_eq!(echoed.to_string(), TAKEN);
}

pub async fn values_and_documents_keep_nanoseconds(db: Arc<Database>) {
    let taken = stored_photo(&db).await.taken;
    let exact = Value::timestamp_with_nanos(-2, 42);
    let row = vec![exact.clone(), Value::Array(vec![Value::Null, exact])];
    let record: Record = db.query_one(ALL).await.unwrap();
    let document: serde_json::Value = record.deserialize().unwrap();
    assert_eq!(document["taken"], TAKEN);
    assert_eq!(record.into_values(), row);
    assert_eq!(db.session().execute(ALL).await.unwrap().collect().await.unwrap()[0], row);
    let reads = db.snapshot(TimestampBound::Strong).await.unwrap();
    assert_eq!(reads.read("photos", &[taken.into()]).await.unwrap(), Some(row));
}

#[derive(Debug, PartialEq, FromRow, ToRow)]
struct Event {
    at: DateTime<Utc>,
    n: i64,
}

pub async fn a_date_time_is_an_exact_key(db: Arc<Database>) {
    let script = "CREATE TABLE events (`at` TIMESTAMP, n INT64) PRIMARY KEY (`at`);
        INSERT INTO events VALUES (TIMESTAMP '2024-01-01 00:00:00.000000001', 1)";
    db.run_script(script).await.unwrap();
    let read: Event = db.query_one("SELECT * FROM events").await.unwrap();
    assert_eq!(db.get("events", read.at).await.unwrap().as_ref(), Some(&read));

    db.upsert("events", [Event { n: 2, ..read }]).await.unwrap();
    let numbers = "SELECT n FROM events ORDER BY `at`";
    assert_eq!(db.query_all::<i64>(numbers).await.unwrap(), [2]);

    let next = Event { at: read.at + chrono::TimeDelta::nanoseconds(1), n: 3 };
    db.insert("events", [next]).await.unwrap();
    assert_eq!(db.query_all::<i64>(numbers).await.unwrap(), [2, 3]);
}
