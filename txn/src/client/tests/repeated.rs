//! Tests a statement at READ COMMITTED that runs again, because its row has changed (G22).

use super::world::World;
use crate::client::{Client, ReadWrite};
use proto::operation::Operation;
use proto::{Error, Key, Value};

/// Appends a byte to a row, as an `UPDATE` does. Returns the row that it has read.
async fn append(txn: &ReadWrite, key: &Key) -> Result<Value, Error> {
    let old = txn.clone().viewing().get(key).await?.expect("a row");
    let before = txn.savepoint();
    txn.put(key.clone(), [&old[..], b"!"].concat().into());
    txn.verify_writes().await.inspect_err(|_| txn.rollback_to(before)).map(|()| old)
}

async fn put(client: &Client, key: &Key, value: &'static str) {
    let txn = client.begin().expect("begins");
    txn.put(key.clone(), value.into());
    txn.commit().await.expect("commits");
}

#[test]
fn the_second_run_sends_no_request_for_the_changed_row() {
    let world = World::new(0, 1, 1);
    let (client, key, seen) = (world.client(1), world.key(1, 0), world.clone());
    world.run(async move {
        put(&client, &key, "old").await;
        let txn = client.begin_as(crate::client::Isolation::ReadCommitted.into()).expect("begins");
        txn.begin_statement(false).await.expect("a snapshot");
        put(&client, &key, "new").await;
        assert_eq!(append(&txn, &key).await, Err(proto::Conflict::Outdated.into()));
        seen.arrivals();

        txn.begin_statement(true).await.expect("a snapshot");
        assert_eq!(append(&txn, &key).await, Ok("new".into()));
        let is_read =
            |body: &Operation| matches!(body, Operation::Read(_) | Operation::Snapshot { .. });
        assert!(!seen.arrivals().iter().any(|(.., body)| is_read(body)));
        txn.commit().await.expect("commits");
        assert_eq!(client.begin().expect("begins").get(&key).await, Ok(Some("new!".into())));
    });
}
