//! A column from a release before 0.1.3 keeps microseconds. No statement can create one today.

use client::api::*;
use client::types::{DateTime, Utc};
use tables::catalog::store;
use tables::change::{Change, ColumnDefinition, CreateTable, Draft};

#[derive(Debug, PartialEq, FromRow, ToRow)]
struct Event {
    seen: DateTime<Utc>,
    n: i64,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_with_microseconds_cuts_a_date_time() {
    let universe = client::Universe::temporary().await.unwrap();
    let client = universe.client();
    let create = client.run(|txn| async move {
        let table = CreateTable {
            name: "events".into(),
            columns: vec![
                ColumnDefinition::new("seen", tables::Type::Timestamp, false),
                ColumnDefinition::new("n", tables::Type::Int64, false),
            ],
            primary_key: Some(vec![("seen".into(), false)]),
            ..CreateTable::default()
        };
        let locked = store::lock(&txn, sql::Prefix::MAIN).await?;
        let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
        draft.apply(&Change::CreateTable(table))?;
        locked.write(&txn, &draft.finish(truetime::Timestamp::from_micros(1)));
        Ok::<(), Error>(())
    });
    create.await.unwrap();
    let db = Database::open(universe.client()).await.unwrap();

    let at = DateTime::from_timestamp_nanos;
    db.insert("events", [Event { seen: at(1_999), n: 1 }]).await.unwrap();
    let insert = "INSERT INTO events (seen, n) VALUES (@seen, 2)";
    db.exec((insert, params! { "seen" => at(5_999) })).await.unwrap();
    for (written, stored, n) in [(1_999, 1_000, 1), (5_999, 5_000, 2)] {
        let expected = Some(Event { seen: at(stored), n });
        assert_eq!(db.get("events", at(written)).await.unwrap(), expected);
        let select = "SELECT * FROM events WHERE seen = @seen";
        let select = (select, params! { "seen" => at(written) });
        assert_eq!(db.query_optional(select).await.unwrap(), expected);
        db.delete("events", [at(written)]).await.unwrap();
    }
    assert_eq!(db.query_scalar::<i64>("SELECT COUNT(*) FROM events").await.unwrap(), 0);
}
