//! Tests for range deletes, and for mutation groups that commit independently.

use client::api::Queries;
use client::{Database, Error, ErrorKind, Mutation, MutationKind, Value};
use std::ops::Bound;
use std::sync::Arc;

const DAYS: &str = "CREATE TABLE days (d INT64 NOT NULL) PRIMARY KEY (d)";
const SLOTS: &str = "CREATE TABLE slots (d INT64 NOT NULL, n INT64 NOT NULL)
  PRIMARY KEY (d, n DESC), INTERLEAVE IN PARENT days ON DELETE NO ACTION";

fn key(values: &[i64]) -> Vec<Value> {
    values.iter().copied().map(Value::Int64).collect()
}

fn day(d: i64) -> Mutation {
    Mutation::new(MutationKind::Insert, "days", &["d"], key(&[d]))
}

async fn numbers(db: &Arc<Database>, sql: &str) -> Vec<i64> {
    db.query_all(sql).await.expect("numbers")
}

/// Creates days 1 to 5, each with slots 1 to 3.
async fn create_slots(db: &Arc<Database>) {
    for sql in [DAYS, SLOTS] {
        db.session().execute(sql).await.unwrap_or_else(|error| panic!("{}", error.render(sql)));
    }
    let mut rows: Vec<Mutation> = (1..=5).map(day).collect();
    for d in 1..=5 {
        for n in 1..=3 {
            rows.push(Mutation::new(MutationKind::Insert, "slots", &["d", "n"], key(&[d, n])));
        }
    }
    db.apply(rows).await.expect("the rows are new");
}

pub async fn ranges_and_prefixes_are_deleted(db: Arc<Database>) {
    create_slots(&db).await;
    let deleted = db.run(|txn| async move {
        txn.buffer(day(6)).await?;
        let after_four = (Bound::Excluded(key(&[4])), Bound::Unbounded);
        Ok::<_, Error>([
            txn.delete_range("slots", ..key(&[2])).await?,
            txn.delete_prefix("slots", &key(&[2])).await?,
            txn.delete_range("slots", key(&[3, 3])..key(&[3, 1])).await?,
            txn.delete_range("slots", key(&[4, 2])..=key(&[5])).await?,
            txn.delete_range("slots", key(&[4])..key(&[3])).await?,
            // The transaction sees its own writes: day 5 no longer has any slots, and day 6 exists.
            txn.delete_range("days", after_four).await?,
        ])
    });
    assert_eq!(deleted.await.expect("it commits").0, [3, 3, 2, 5, 0, 2]);
    assert_eq!(numbers(&db, "SELECT d * 10 + n AS slot FROM slots ORDER BY slot").await, [31, 43]);
    assert_eq!(numbers(&db, "SELECT d FROM days ORDER BY d").await, [1, 2, 3, 4]);
    let rest = db.run(|txn| async move { txn.delete_prefix("slots", &[]).await });
    assert_eq!(rest.await.expect("it commits").0, 2);
}

pub async fn a_refused_range_deletes_nothing(db: Arc<Database>) {
    create_slots(&db).await;
    let refused = db.run(|txn| async move {
        txn.delete_prefix("slots", &key(&[1])).await?;
        let errors = [
            txn.delete_range("days", key(&[1])..=key(&[2])).await,
            txn.delete_prefix("days", &key(&[1, 1])).await,
            txn.delete_prefix("days", &[Value::Bool(true)]).await,
            txn.delete_prefix("weeks", &[]).await,
        ];
        Ok::<_, Error>(errors)
    });
    let (errors, _) = refused.await.expect("the transaction continues");
    let [children, long, wrong, unknown] = errors.map(|error| error.expect_err("it is refused"));
    assert_eq!(children.kind(), ErrorKind::ChildrenExist, "{children}");
    assert_eq!(long.message(), "wrong number of key parts: expected 1, found 2");
    assert_eq!((wrong.kind(), wrong.column()), (ErrorKind::Type, Some("d")), "{wrong}");
    assert_eq!(unknown.kind(), ErrorKind::UnknownTable, "{unknown}");
    assert_eq!(numbers(&db, "SELECT d FROM days ORDER BY d").await, [1, 2, 3, 4, 5]);
}

pub async fn each_group_of_a_batch_commits_on_its_own(db: Arc<Database>) {
    db.session().execute(DAYS).await.expect("a new table");
    let groups = vec![vec![day(1), day(2)], vec![day(3), day(1)], vec![day(4)]];
    let results = db.batch_write(groups).await;
    let [Ok(first), Err(second), Ok(third)] = &results[..] else { panic!("{results:?}") };
    assert_eq!(second.kind(), ErrorKind::AlreadyExists, "{second}");
    assert!(first.timestamp < third.timestamp);
    assert_eq!(numbers(&db, "SELECT d FROM days ORDER BY d").await, [1, 2, 4]);
    assert!(db.batch_write(Vec::new()).await.is_empty());
}
