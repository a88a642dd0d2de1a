//! Tests inserts that skip the read: the requests sent by the first attempt, and the second
//! attempt, which does read.

use super::world::World;
use crate::client::{Client, ReadWrite};
use bytes::Bytes;
use proto::operation::{Commit, Operation, Prepare};
use proto::{Error, GroupId, Key};

/// The requests that lock or write, with their groups.
fn asked(world: &World) -> Vec<(GroupId, &'static str)> {
    let kind = |body: Operation| match body {
        Operation::Read(_) => Some("read"),
        Operation::Prepare(Prepare { writes, .. }) if writes.absent.is_empty() => Some("prepare"),
        Operation::Commit(Commit { writes, .. }) if writes.absent.is_empty() => Some("commit"),
        Operation::Prepare(_) => Some("prepare if absent"),
        Operation::Commit(_) => Some("commit if absent"),
        _ => None,
    };
    let arrived = world.arrivals().into_iter();
    let mut asked: Vec<_> =
        arrived.filter_map(|(_, group, body)| Some((group, kind(body)?))).collect();
    asked.sort_unstable();
    asked
}

/// Inserts keys in one transaction, as `tables` does. If some of them already have rows, inserts
/// nothing and returns the keys that have rows.
async fn insert(client: &Client, keys: &[Key]) -> Result<Vec<Key>, Error> {
    let insert = |txn: ReadWrite| async move {
        txn.assume_new_keys();
        let found = txn.read_new(keys).await?;
        let found = keys.iter().zip(found).filter(|(_, row)| row.is_some());
        let found: Vec<Key> = found.map(|(key, _)| key.clone()).collect();
        if found.is_empty() {
            keys.iter().for_each(|key| txn.put(key.clone(), key.clone()));
        }
        Ok::<_, Error>(found)
    };
    client.run(insert).await.map(|(found, _)| found)
}

/// Returns a client that knows both groups' ballots.
fn client(world: &World) -> Client {
    let client = world.client(1);
    let keys = [world.key(1, 9), world.key(2, 9)];
    let known = client.clone();
    world.run(async move { insert(&known, &keys).await }).expect("inserts");
    world.arrivals();
    client
}

#[test]
fn new_keys_need_one_request_for_each_group() {
    let world = World::new(0, 1, 2);
    let client = client(&world);
    let keys = [world.key(1, 0), world.key(1, 1), world.key(2, 0)];
    let inserts = client.clone();
    let same = keys.clone();
    assert_eq!(world.run(async move { insert(&inserts, &same).await }), Ok(Vec::new()));
    let both = [(GroupId(1), "commit if absent"), (GroupId(2), "prepare if absent")];
    assert_eq!(asked(&world), both);

    // The next transaction inserts a key that already has a row. Its first attempt aborts, and its
    // second attempt reads the keys.
    let there = keys[2].clone();
    let new = world.key(1, 2);
    let more = [there.clone(), new.clone()];
    assert_eq!(world.run(async move { insert(&client, &more).await }), Ok(vec![there]));
    let asked = asked(&world);
    assert!(asked.contains(&(GroupId(1), "read")) && asked.contains(&(GroupId(2), "read")));
    assert_eq!(world.0.lock().groups.group(1).rows.get(&new), None);
}

#[test]
fn a_key_stays_new_whatever_is_written_to_it() {
    let world = World::new(0, 1, 2);
    let client = client(&world);
    let key = world.key(1, 0);
    let other = world.key(1, 1);
    let absent = |world: &World| {
        let commits = world.arrivals().into_iter().map(|(_, _, body)| body);
        let mut commits = commits.filter(|body| !matches!(body, Operation::Rollback { .. }));
        commits.next_back().expect("a request").writes().expect("a commit").check().expect("valid")
    };
    let txn = client.begin().expect("a clock");
    let keys = [key.clone()];
    let first = key.clone();
    world.run(async move {
        txn.assume_new_keys();
        txn.read_new(&keys).await.expect("assumes");
        txn.put(first.clone(), Bytes::new());
        txn.delete(first.clone());
        txn.put(first, Bytes::new());
        txn.commit().await.expect("commits");
    });
    assert_eq!(absent(&world), [key]);

    // A rollback to a savepoint also undoes the assumption that the key has no row.
    let txn = client.begin().expect("a clock");
    let keys = [other.clone()];
    world.run(async move {
        txn.assume_new_keys();
        let savepoint = txn.savepoint();
        txn.read_new(&keys).await.expect("assumes");
        txn.rollback_to(savepoint);
        txn.put(other, Bytes::new());
        txn.commit().await.expect("commits");
    });
    assert!(absent(&world).is_empty());
}

#[test]
fn only_a_first_attempt_assumes() {
    let world = World::new(0, 1, 2);
    let client = client(&world);
    let key = world.key(1, 0);
    world.run(async move {
        let txn = client.begin().expect("a clock").again();
        txn.assume_new_keys();
        txn.read_new(&[key]).await.expect("reads");
        assert!(!txn.has_assumed());
        txn.rollback().await;
    });
    assert_eq!(asked(&world), [(GroupId(1), "read")]);
}
