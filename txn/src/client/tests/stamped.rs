//! Tests writes whose values receive the commit timestamp (C3): what the transaction reads back,
//! what it sends, and what the groups store. [`ledger`](super::ledger) tests such writes over a
//! network that drops and duplicates messages.

use super::world::World;
use crate::client::ReadWrite;
use bytes::Bytes;
use proto::directory::TAG_TIMESTAMP;
use proto::operation::{Commit, Operation, Prepare};
use proto::request::LockMode;
use proto::stamp::{self, IN_KEY};
use proto::{Error, GroupId, Key, KeyRange};
use std::collections::BTreeSet;
use truetime::Timestamp;

/// A value with room for a timestamp at byte 2.
fn value() -> Bytes {
    Bytes::from_static(b"at????????!")
}

fn filled(at: Timestamp) -> Bytes {
    Bytes::from([&b"at"[..], &at.micros().to_le_bytes(), b"!"].concat())
}

/// Commits the writes that `buffer` makes. Returns the timestamp and the stored values of the keys.
fn commit(
    world: &World,
    keys: &[Key],
    buffer: impl FnOnce(&ReadWrite),
) -> (Timestamp, Vec<Option<Bytes>>) {
    let client = world.client(world.now_us());
    let keys = keys.to_vec(); // a new client id each time
    let txn = client.begin().expect("a clock");
    buffer(&txn);
    world.run(async move {
        let at = txn.commit().await.expect("commits").timestamp;
        let after = client.begin().expect("a clock");
        (at, after.get_many(&keys, LockMode::Shared).await.expect("reads"))
    })
}

/// The groups that were asked to commit or prepare, and whether each request had stamps.
fn asked(world: &World) -> BTreeSet<(GroupId, bool)> {
    let arrived = world.arrivals().into_iter();
    let kinds = arrived.filter_map(|(_, group, body)| match body {
        Operation::Commit(Commit { is_stamped, .. }) => Some((group, is_stamped)),
        Operation::Prepare(Prepare { writes, .. }) => Some((group, !writes.stamps.is_empty())),
        _ => None,
    });
    kinds.collect()
}

#[test]
fn every_group_stores_the_commit_timestamp() {
    let world = World::new(0, 1, 2);
    let keys = [world.key(1, 0), world.key(1, 1), world.key(2, 0)];
    let (at, found) = commit(&world, &keys, |txn| {
        txn.put_stamped(keys[0].clone(), value(), vec![2]);
        txn.put(keys[1].clone(), value());
        txn.put_stamped(keys[2].clone(), value(), vec![2]);
    });
    assert_eq!(found, [Some(filled(at)), Some(value()), Some(filled(at))]);
    assert_eq!(asked(&world), BTreeSet::from([(GroupId(1), true), (GroupId(2), true)]));
}

/// The coordinator learns of stamps in any group.
#[test]
fn only_stamps_make_a_stamped_commit() {
    let world = World::new(0, 1, 2);
    let keys = [world.key(1, 0), world.key(1, 1), world.key(2, 0)];
    commit(&world, &keys, |txn| keys.iter().for_each(|key| txn.put(key.clone(), value())));
    assert_eq!(asked(&world), BTreeSet::from([(GroupId(1), false), (GroupId(2), false)]));
    let (at, found) = commit(&world, &keys, |txn| {
        txn.put_stamped(keys[0].clone(), value(), Vec::new()); // no stamp: an ordinary write
        txn.put(keys[1].clone(), value());
        txn.put_stamped(keys[2].clone(), value(), vec![2]);
    });
    assert_eq!(found, [Some(value()), Some(value()), Some(filled(at))]);
    assert_eq!(asked(&world), BTreeSet::from([(GroupId(1), true), (GroupId(2), true)]));
    let (_, found) = commit(&world, &keys, |txn| {
        txn.put_stamped(keys[0].clone(), value(), vec![2]);
        txn.put(keys[0].clone(), value());
        txn.put(keys[2].clone(), value());
    });
    assert_eq!(found[0], Some(value()), "the later write counts");
    assert_eq!(asked(&world), BTreeSet::from([(GroupId(1), false), (GroupId(2), false)]));
}

#[test]
fn stamped_writes_are_buffered_like_others() {
    let world = World::new(0, 1, 1);
    let keys = [world.key(1, 0), world.key(1, 1), world.key(1, 2)];
    let read = |txn: &ReadWrite| {
        let txn = txn.clone();
        let key = keys[0].clone();
        world.run(async move { txn.get(&key).await.expect("reads") })
    };
    let (at, found) = commit(&world, &keys, |txn| {
        txn.put_stamped(keys[0].clone(), value(), vec![2]);
        assert_eq!(txn.written_bytes(), keys[0].len() + value().len());
        assert_eq!(read(txn), Some(value()), "as buffered");
        let savepoint = txn.savepoint();
        txn.delete(keys[0].clone());
        txn.put_stamped(keys[1].clone(), value(), vec![2]);
        assert_eq!(read(txn), None);
        txn.rollback_to(savepoint);
        assert_eq!(read(txn), Some(value()));
        txn.put_stamped(keys[2].clone(), value(), vec![2]);
        txn.delete(keys[2].clone());
    });
    assert_eq!(found, [Some(filled(at)), None, None]);
}

#[test]
fn a_stamp_outside_of_its_value_is_refused_before_anything_is_sent() {
    let world = World::new(0, 1, 2);
    let txn = world.client(1).begin().expect("a clock");
    txn.put(world.key(1, 0), value());
    txn.put_stamped(world.key(2, 0), value(), vec![4]);
    let refused = txn.clone();
    let answer = world.run(async move { refused.commit().await });
    let Err(Error::InvalidArgument(why)) = answer else { panic!("{answer:?}") };
    assert!(why.contains("11 bytes") && why.contains("byte 4"), "{why}");
    assert!(asked(&world).is_empty());
    txn.put_stamped(world.key(2, 0), value(), vec![3]);
    assert!(world.run(async move { txn.commit().await }).is_ok(), "the transaction stays open");
}

/// An event key, made of a name and a timestamp.
fn event(at: Timestamp) -> Key {
    let key = Key::from([&[b'e', TAG_TIMESTAMP][..], &[0; 8]].concat());
    stamp::key_at(&key, &[IN_KEY + 2], at)
}

#[test]
fn ranges_are_unreadable_while_a_key_in_them_is_unknown() {
    let world = World::new(0, 1, 1);
    let txn = world.client(1).begin().expect("a clock");
    let later = event(Timestamp::MAX);
    let places = vec![2, IN_KEY + 2];
    let read = |txn: &ReadWrite, start: Key| {
        let txn = txn.clone();
        let range = KeyRange { start, end: Key::new() };
        world
            .run(async move { txn.scan_all(&range, LockMode::Shared).await.map(|rows| rows.len()) })
    };
    let savepoint = txn.savepoint();
    txn.put_stamped(later.clone(), value(), places.clone());
    assert!(txn.has_unknown_keys());
    assert!(matches!(read(&txn, Key::new()), Err(Error::FailedPrecondition(_))));
    assert_eq!(read(&txn, Key::from_static(b"f")), Ok(0), "behind the events");
    txn.rollback_to(savepoint);
    assert!(!txn.has_unknown_keys());
    assert_eq!(read(&txn, Key::new()), Ok(0));
    txn.put_stamped(later.clone(), value(), places);
    assert_eq!(txn.written(&later), Some(value()));

    let client = world.client(2);
    let (at, found) = world.run(async move {
        let at = txn.commit().await.expect("commits").timestamp;
        let after = client.begin().expect("a clock");
        let keys = [event(at), later];
        (at, after.get_many(&keys, LockMode::Shared).await.expect("reads"))
    });
    assert_eq!(found, [Some(filled(at)), None]);
}

/// A disk whose files cannot be read.
struct Unreadable;

impl crate::sorter::Disk for Unreadable {
    fn create(&self) -> crate::sorter::Result<Box<dyn crate::sorter::Scratch>> {
        Ok(Box::new(Unreadable))
    }
}

impl crate::sorter::Scratch for Unreadable {
    fn append(&mut self, _: &[u8]) -> crate::sorter::Result<()> {
        Ok(())
    }

    fn read(&self, _: u64, _: &mut [u8]) -> crate::sorter::Result<()> {
        Err(crate::sorter::DiskError {
            is_full: false,
            message: "a bad sector".into(),
            hint: "replace the disk",
        })
    }
}

#[test]
fn a_scan_reports_a_file_that_cannot_be_read() {
    let world = World::new(0, 1, 1);
    let client = world.client(1);
    world.clone().run(async move {
        let txn = client.begin().expect("a clock");
        txn.allow_large(Some(std::sync::Arc::new(Unreadable)), 0);
        txn.put_stamped(event(Timestamp::MAX), value(), vec![2, IN_KEY + 2]);
        txn.spill().await.expect("the file takes it");
        let scanned = txn.scan_all(&KeyRange::all(), LockMode::Shared).await;
        let error = scanned.map(drop).expect_err("the file cannot be read");
        assert!(error.to_string().contains("a bad sector"), "{error}");
    });
}
