//! Backup and restore tests on an in-memory universe, covering damage, kills and random histories.

mod damage;
mod histories;
mod kills;
mod memory;
mod retired;
mod schedules;
mod writers;

use crate::disk::Disk;
use crate::error::Result;
use crate::store::Store;
use crate::take::{Output, back_up_to};
use crate::{Chain, Manifest, Restored, Wanted, restore};
use futures::executor::block_on;
use memory::{World, catalog, in_root, in_table};
use proto::Key;
use proto::keys::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// A small part size, so that a backup has several parts.
const PART_BYTES: usize = 200;

fn value(text: &str) -> Option<Value> {
    Some(Value::copy_from_slice(text.as_bytes()))
}

/// Creates a universe with one table of `rows` rows, and with rows that describe the universe
/// itself.
fn world(rows: usize) -> World {
    let world = World::new(4);
    let mut writes = vec![
        (in_root("a"), value("its own")),
        (in_root("n"), value("2")),
        (in_root("t1"), value("flights")),
        (in_root("u"), value("its own")),
    ];
    writes.extend((0..rows).map(|n| (in_table(&format!("{n:04}")), value(&format!("row {n}")))));
    world.write(writes);
    world
}

/// Returns the rows that a backup of the universe must contain.
fn wanted_of(world: &World, at: Timestamp) -> BTreeMap<Key, Value> {
    let mut rows = world.at(at);
    rows.retain(|key, _| catalog().range.contains(key) || *key >= in_table(""));
    rows
}

/// Returns the rows in a backup.
fn content(folder: &Path) -> BTreeMap<Key, Value> {
    let chain = open(folder).expect("the backup is incomplete");
    let rows = chain.rows_from(&Key::new()).map(|row| row.expect("a damaged part"));
    rows.map(|row| (row.key, row.value.expect("a deleted row"))).collect()
}

fn wanted(since: Option<&Path>) -> Wanted {
    Wanted { universe: "u1".into(), since: since.map(Path::to_owned), ..Wanted::default() }
}

fn back_up(world: &World, folder: &Path, wanted: &Wanted) -> Result<Manifest> {
    back_up_on(Disk, world, folder, wanted)
}

fn back_up_on(
    store: impl Store + 'static,
    world: &World,
    folder: &Path,
    wanted: &Wanted,
) -> Result<Manifest> {
    let output = Output { part_bytes: PART_BYTES, ..Output::plain(Arc::new(store)) };
    let client = world.client(1, u64::MAX);
    block_on(back_up_to(&output, &client, &catalog(), wanted, None, folder, &|_| ()))
}

fn restore_into(world: &World, folder: &Path) -> Result<Restored> {
    let chain = open(folder)?;
    chain.check(|_| ())?;
    block_on(restore(None, &world.client(2, u64::MAX), &catalog(), &chain, &|_| ()))
}

/// Returns the files in a folder, with their contents.
fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = std::fs::read_dir(folder).expect("not a folder");
    let paths = entries.map(|entry| entry.expect("cannot read").path());
    paths.map(|path| (path.clone(), std::fs::read(path).expect("cannot read"))).collect()
}

fn open(folder: &Path) -> Result<Chain> {
    Chain::open(Arc::new(Disk), folder)
}

#[test]
fn a_backup_is_the_universe_at_its_timestamp() {
    let world = world(100);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    let manifest = back_up(&world, &path, &wanted(None)).expect("the backup failed");
    world.write([(in_table("0000"), value("later")), (in_table("0001"), None)]);
    assert!(manifest.parts.len() > 5, "{manifest:?}");
    assert_eq!(content(&path), wanted_of(&world, manifest.about.timestamp));
    assert_eq!(manifest.rows(), 102);
    assert_eq!(manifest.table_rows(), 100);

    // Restore into a universe with more groups.
    let other = World::new(9);
    let done = restore_into(&other, &path).expect("the restore failed");
    assert_eq!(done, Restored { rows: 100, already: false });
    let now = Timestamp::MAX;
    assert_eq!(wanted_of(&other, now), wanted_of(&world, manifest.about.timestamp));
    assert!(
        !other.at(now).contains_key(&in_root("u")),
        "the state of the old universe was restored"
    );
    let again = restore_into(&other, &path).expect("the restore failed");
    assert_eq!(again, Restored { rows: 0, already: true });
}

/// Restoring a backup requires only the level that its rows need, even if the program that took the
/// backup supports a newer level.
#[test]
fn the_level_is_the_newest_that_a_catalog_names() {
    let world = world(20);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let level = |name: &str| {
        let manifest = back_up(&world, &folder.path().join(name), &wanted(None));
        manifest.expect("the backup failed").about.level
    };
    let write = |database: u8, rest: &str, text: &str| {
        let key = Key::from([&[0x80, 0, 0, database], &in_root(rest)[..]].concat());
        world.write([(key, value(text))]);
    };
    assert_eq!(level("main"), 8);
    write(1, "n", r#"{"next_id":1,"name":"shop"}"#);
    write(1, "t1", r#"{"needs":{"read":3,"write":3}}"#);
    assert_eq!(level("earlier"), 8);
    write(7, "n", r#"{"next_id":2,"name":"bank"}"#);
    write(7, "t1", r#"{"needs":{"read":9,"write":9}}"#);
    (0..9).for_each(|row| write(7, &format!("x{row}"), r#"{"needs":{"read":12,"write":12}}"#));
    assert_eq!(level("two"), 9, "a row of a table is not a record");
    world.write([(in_root("n"), value(r#"{"next_id":2,"needs":{"read":10,"write":10}}"#))]);
    assert_eq!(level("options"), 10);
}

/// All catalogs are found in a chain of two backups, even if a database begins in the middle of a
/// part or in a later part.
#[test]
fn the_catalogs_of_all_databases_are_found() {
    let world = world(20);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let full = folder.path().join("full");
    let later = folder.path().join("later");
    let key = |database: u8, rest: Key| Key::from([&[0x80, 0, 0, database], &rest[..]].concat());
    let create = |database: u8, rows: usize| {
        world.write(["n", "t1"].map(|row| (key(database, in_root(row)), value("record"))));
        world.write((0..rows).map(|n| (key(database, in_table(&format!("{n:04}"))), value("row"))));
    };
    [(1, 1), (2, 40), (4, 2), (5, 1)].into_iter().for_each(|(id, rows)| create(id, rows));
    back_up(&world, &full, &wanted(None)).expect("the backup failed");
    create(3, 30);
    world.write([(key(4, in_root("t1")), None)]);
    back_up(&world, &later, &wanted(Some(&full))).expect("the backup failed");
    let chain = open(&later).expect("the backup is incomplete");
    let (found, damage) = chain.catalogs(&catalog());
    assert!(damage.is_none(), "{damage:?}");
    let found: Vec<_> = found.iter().map(|(at, rows)| (at.last().copied(), rows.len())).collect();
    let others = [(1, 2), (2, 2), (3, 2), (4, 1), (5, 2)].map(|(id, rows)| (Some(id), rows));
    assert_eq!(found[0], (None, 2));
    assert_eq!(found[1..], others);
}

#[test]
fn impossible_backups_are_refused() {
    let world = world(3);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = |name: &str| folder.path().join(name);
    let full = back_up(&world, &path("full"), &wanted(None)).expect("the backup failed");
    let at = |at: Timestamp| Wanted { at: Some(at), ..wanted(None) };
    let fails = |name: &str, wanted: &Wanted, words: &str| {
        let error = back_up(&world, &path(name), wanted).expect_err(words).to_string();
        assert!(error.contains(words), "{error}");
    };
    let now = full.about.timestamp;
    fails("full", &wanted(None), "a finished backup already");
    fails("x", &at(now.plus_micros(9_000_000)), "lies in the future: it is 2023-");
    fails("x", &at(now.minus_micros(7_200_000_000)), "keeps old versions since 2023-");
    fails("x", &Wanted { at: Some(now), ..wanted(Some(&path("full"))) }, "is not before");
    let other = Wanted { universe: "u2".into(), ..wanted(Some(&path("full"))) };
    fails("x", &other, "it belongs to universe u1, not to u2");
    fails("x", &wanted(Some(&path("nowhere"))), "holds no backup");
    std::fs::create_dir(path("letters")).expect("the folder exists");
    std::fs::write(path("letters").join("to_mother.txt"), "").expect("cannot write");
    std::fs::write(path("letters").join(".keep"), "").expect("cannot write");
    fails("letters", &wanted(None), "other files: to_mother.txt");
}

#[test]
fn only_an_empty_universe_is_restored_into() {
    let of_one = world(20);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    back_up(&of_one, &path, &wanted(None)).expect("the backup failed");
    let fails = |world: &World, words: &str| {
        let before = world.at(Timestamp::MAX);
        let error = restore_into(world, &path).expect_err(words).to_string();
        assert!(error.contains(words), "{error}");
        assert_eq!(world.at(Timestamp::MAX), before, "the universe was changed");
    };
    fails(&world(0), "it has tables: flights");
    let with_rows = World::new(1);
    with_rows.write([(in_table("x"), value("1"))]);
    fails(&with_rows, "still being deleted");
}

/// Each time a restore retries writing rows, it doubles the time limit.
#[test]
fn a_slow_universe_gets_more_time() {
    let world = world(5);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    let at = back_up(&world, &path, &wanted(None)).expect("the backup failed").about.timestamp;
    let other = World::new(1);
    other.slow_down(Duration::from_secs(35));
    restore_into(&other, &path).expect("the restore failed");
    assert_eq!(wanted_of(&other, Timestamp::MAX), wanted_of(&world, at));
}

/// The universe no longer keeps the versions since the base's timestamp, so deletions are found by
/// comparison.
#[test]
fn deletions_are_split_into_parts_too() {
    let world = world(100);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let full = folder.path().join("full");
    let later = folder.path().join("later");
    back_up(&world, &full, &wanted(None)).expect("the backup failed");
    world.write((0..100).map(|n| (in_table(&format!("{n:04}")), None)));
    world.pass(Duration::from_secs(7_200));
    let manifest = back_up(&world, &later, &wanted(Some(&full))).expect("the backup failed");
    assert_eq!(manifest.rows(), 100);
    let large = manifest.parts.iter().filter(|part| part.bytes > 3 * PART_BYTES as u64);
    assert_eq!(large.count(), 0, "{:?}", manifest.parts);
    assert_eq!(content(&later), wanted_of(&world, manifest.about.timestamp));
}

/// If a universe was rolled back to old copies of its folders, its history diverges from its
/// backups.
#[test]
fn a_base_with_another_history_is_compared_row_by_row() {
    for remembers in [false, true] {
        let lost = world(20);
        let world = world(20);
        let folder = tempfile::tempdir().expect("no temporary folder");
        let full = folder.path().join("full");
        let later = folder.path().join("later");
        lost.write([(in_table("0003"), value("never was")), (in_table("0004"), None)]);
        back_up(&lost, &full, &wanted(None)).expect("the backup failed");
        world.pass(Duration::from_secs(if remembers { 60 } else { 7_200 }));
        world.write([(in_table("0005"), value("new"))]);
        let manifest = back_up(&world, &later, &wanted(Some(&full))).expect("the backup failed");
        assert_eq!(manifest.rows(), 3);
        assert_eq!(content(&later), wanted_of(&world, manifest.about.timestamp));
    }
}

/// Each catalog spans several parts. Damage to a part in one catalog does not hide the other
/// catalogs.
#[test]
fn a_damaged_part_hides_only_the_catalogs_near_it() {
    let world = world(40);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let key = |database: u8, rest: Key| Key::from([&[0x80, 0, 0, database], &rest[..]].concat());
    for id in 1..=3 {
        let rows = (0..40).flat_map(|n| [in_root(&format!("t{n:02}")), in_table(&format!("{n}"))]);
        world.write(rows.map(|rest| (key(id, rest), value("a row or a record"))));
    }
    let path = folder.path().join("full");
    let manifest = back_up(&world, &path, &wanted(None)).expect("the backup failed");
    let chain = open(&path).expect("the backup is incomplete");
    let damaged = key(2, in_root("t20"));
    let part = manifest.parts.iter().find(|part| !part.is_before(&damaged)).expect("no part");
    std::fs::write(path.join(&part.file), "damaged").expect("cannot write");
    let (found, damage) = chain.catalogs(&catalog());
    let found: Vec<_> = found.iter().map(|(at, rows)| (at.last().copied(), rows.len())).collect();
    assert_eq!(found, [(None, 2), (Some(1), 40), (Some(3), 40)]);
    assert!(damage.expect("the damage is not reported").to_string().contains(&part.file));
}

#[test]
fn a_backup_without_tables_in_main_is_restored_again_after_a_drop() {
    let world = World::new(4);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let key = |rest: Key| Key::from([&[0x80, 0, 0, 1], &rest[..]].concat());
    let keys = [in_root("n"), in_root("t1"), in_table("0001")].map(key);
    world.write([(in_root("n"), value("1"))]);
    world.write(keys.clone().map(|key| (key, value(r#"{"name":"shop"}"#))));
    let path = folder.path().join("full");
    back_up(&world, &path, &wanted(None)).expect("the backup failed");
    let other = World::new(2);
    let restored = || restore_into(&other, &path).expect("the restore failed");
    assert_eq!(restored(), Restored { rows: 3, already: false });
    assert_eq!(restored(), Restored { rows: 0, already: true });
    other.write(keys.map(|key| (key, None)));
    assert_eq!(restored(), Restored { rows: 3, already: false });
}
