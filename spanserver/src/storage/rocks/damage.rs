//! Damaged table files of `versions` (Y4, Y5).
//!
//! ```text
//!   a read or a compaction fails ─▶ the file DAMAGED names the file, and the tablets in it
//!                                   compaction pauses, because meeting the file stops all writes
//!   snapshots replace the tablets ─▶ no live tablet is named
//!   the next opening              ─▶ removes the file from RocksDB's manifest
//! ```
//! So nothing is deleted before an intact copy is on this disk. If `DAMAGED` is lost, the file's
//! checksums expose the damage again.

use super::keys::TabletId;
use super::space::without_timestamp;
use super::tablets::Tablets;
use super::{
    Db, VERSIONS, existing_families, family, mark, options, storage_error, torn_tail, world,
};
use crate::storage::folder::write_whole;
use crate::storage::{Damage, StorageError};
use proto::{GroupId, KeyRange};
use rocksdb::{DBRecoveryMode, LiveFile, WriteBatch};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const FILE: &str = "DAMAGED";
/// The tags of two fields in a record of RocksDB's manifest (`db/version_edit.h`).
const DELETED_FILE: u8 = 6;
const FAMILY: u8 = 200;
/// The length of a write batch before the id of its first operation's family.
const BATCH_HEAD_BYTES: usize = 13;

/// The damaged files by name, each with the tablets that may have rows in it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Damaged(BTreeMap<String, Vec<TabletId>>);

impl Damaged {
    /// Reads the record of a folder. An unreadable one counts as empty.
    pub fn read(folder: &Path) -> Damaged {
        let text = fs::read_to_string(folder.join(FILE));
        text.ok().and_then(|text| Damaged::parse(&text)).unwrap_or_default()
    }

    pub fn write(&self, folder: &Path) -> Result<(), StorageError> {
        let path = folder.join(FILE);
        let written = match self.0.len() {
            0 if path.exists() => fs::remove_file(&path),
            0 => Ok(()),
            _ => write_whole(folder, FILE, self.text().as_bytes()),
        };
        written.map_err(|error| world(&path, &error))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a file, with the tablets of `groups` that its keys overlap. Returns whether it is new.
    pub fn add(&mut self, file: &LiveFile, groups: &[GroupId], tablets: &Tablets) -> bool {
        if self.0.contains_key(name(file)) {
            return false;
        }
        let first = without_timestamp(file.start_key.clone().unwrap_or_default());
        let last = file.end_key.clone().map(without_timestamp);
        let mut inside = Vec::new();
        for group in groups {
            let incoming = tablets.incoming(*group).map(super::parts::Part::whole);
            for part in tablets.parts(*group, &KeyRange::all()).into_iter().chain(incoming) {
                let (start, end) = part.stored_range();
                if last.as_ref().is_none_or(|last| start <= *last)
                    && (end.is_empty() || first < end)
                {
                    inside.push(part.tablet);
                }
            }
        }
        inside.dedup();
        self.0.insert(name(file).to_owned(), inside);
        true
    }

    pub fn report(&self, tablets: &Tablets) -> Damage {
        let live = self.0.values().flatten().filter(|tablet| is_live(**tablet, tablets));
        let groups = BTreeSet::from_iter(live.map(|tablet| tablet.group));
        Damage {
            files: self.0.keys().cloned().collect(),
            groups: groups.into_iter().collect(),
            is_removable: self.0.values().any(|inside| is_unused(inside, tablets)),
        }
    }

    /// Forgets the files that are gone or unused. Returns the manifest records that remove the latter.
    pub fn take_unused(
        &mut self,
        db: &Db,
        tablets: &Tablets,
    ) -> Result<Vec<Vec<u8>>, StorageError> {
        let mut records = Vec::new();
        let mut known = std::mem::take(&mut self.0);
        for file in db.live_files().map_err(storage_error)? {
            match known.remove_entry(name(&file)) {
                Some((_, inside)) if is_unused(&inside, tablets) => {
                    records.extend(removal(db, &file))
                }
                Some((name, inside)) => drop(self.0.insert(name, inside)),
                None => {}
            }
        }
        Ok(records)
    }

    fn text(&self) -> String {
        let mut lines = String::new();
        for (name, tablets) in &self.0 {
            let ids = tablets.iter().map(|id| format!(" {}/{}", id.group.0, id.generation));
            lines += &format!("{name}{}\n", String::from_iter(ids));
        }
        format!("{lines}{:08x}\n", crc32fast::hash(lines.as_bytes()))
    }

    fn parse(text: &str) -> Option<Damaged> {
        let tablet = |word: &str| {
            let (group, generation) = word.split_once('/')?;
            Some(TabletId {
                group: GroupId(group.parse().ok()?),
                generation: generation.parse().ok()?,
            })
        };
        let file = |line: &str| {
            let mut words = line.split(' ');
            Some((words.next()?.to_owned(), words.map(tablet).collect::<Option<_>>()?))
        };
        let damaged = Damaged(text.lines().rev().skip(1).map(file).collect::<Option<_>>()?);
        (damaged.text() == text).then_some(damaged)
    }
}

fn is_live(tablet: TabletId, tablets: &Tablets) -> bool {
    tablets.parts(tablet.group, &KeyRange::all()).iter().any(|part| part.tablet == tablet)
}

fn is_unused(inside: &[TabletId], tablets: &Tablets) -> bool {
    !inside.iter().any(|tablet| is_live(*tablet, tablets))
}

fn name(file: &LiveFile) -> &str {
    file.name.trim_start_matches('/')
}

/// The table file that an error is about. RocksDB reports it only in the error's text.
pub(super) fn file_of(db: &Db, error: &StorageError) -> Option<LiveFile> {
    let StorageError::Corruption(words) = error else { return None };
    db.live_files().ok()?.into_iter().find(|file| words.contains(&file.name))
}

/// Whether an error at the opening comes only from wrong bytes in a file of `versions`. RocksDB
/// opens such a folder if it tolerates all damage, so the rest is checked here.
pub(super) fn is_tolerable(folder: &Path, error: &StorageError) -> Result<bool, StorageError> {
    let options = options::database(DBRecoveryMode::PointInTime, options::Checks::Lenient);
    let families = existing_families(folder, &options, &options::cache(), Default::default())?;
    let db = Db::open_cf_descriptors_read_only(&options, folder, families, false);
    let db = db.map_err(storage_error)?;
    let is_whole = |file: &LiveFile| {
        fs::metadata(folder.join(name(file))).is_ok_and(|data| data.len() == file.size as u64)
    };
    Ok(file_of(&db, error).is_some_and(|file| file.column_family_name == VERSIONS)
        && db.live_files().map_err(storage_error)?.iter().all(is_whole)
        && torn_tail::is_intact(folder).map_err(|error| world(folder, &error))?)
}

/// The manifest record that removes a file of `versions`. RocksDB's API can remove a file only by
/// reading it.
fn removal(db: &Db, file: &LiveFile) -> Option<Vec<u8>> {
    let number = name(file).strip_suffix(".sst")?.parse().ok()?;
    // Only a batch reveals the id of a family. The lengths of its key and its value follow.
    let mut batch = WriteBatch::default();
    batch.put_cf(family(db, VERSIONS), [], []);
    let id = &batch.data()[BATCH_HEAD_BYTES..];
    let id = &id[..=id.iter().position(|byte| *byte < 0x80)?];
    let fields = [DELETED_FILE.into(), u64::try_from(file.level).ok()?, number, FAMILY.into()];
    Some(fields.into_iter().flat_map(varint).chain(id.iter().copied()).collect())
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// Appends a record to the manifest of a closed database.
pub(super) fn append_to_manifest(folder: &Path, record: &[u8]) -> Result<(), StorageError> {
    let appended =
        mark::manifest(folder).and_then(|(name, _)| torn_tail::append(&folder.join(name), record));
    appended.map_err(|error| world(folder, &error))
}

#[cfg(test)]
mod tests {
    use super::super::Rocks;
    use super::super::tests::{G, put};
    use super::*;
    use crate::storage::{Durability, Engine, WriteOp};
    use proto::{Key, NodeId};
    use truetime::Timestamp;

    const OTHER: GroupId = GroupId(G.0 + 1);

    fn rows(engine: &Rocks, group: GroupId) -> Result<usize, StorageError> {
        let page = engine.scan(group, &KeyRange::all(), Timestamp::MAX, usize::MAX, usize::MAX)?;
        Ok(page.rows.len())
    }

    /// A folder with one file for 2,000 rows of `G`, which has a wrong bit, and one for `OTHER`.
    fn damaged(is_compacted: bool, place: impl Fn(usize) -> usize) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        crate::found(&engine, [G, OTHER], &[NodeId(1)]).unwrap();
        let row = |number: u32| {
            let value = crc32fast::hash(&number.to_be_bytes()).to_be_bytes();
            put(&number.to_be_bytes(), 1, Some(&value))
        };
        engine.write(&Vec::from_iter((0..2_000).map(row)), Durability::Synced).unwrap();
        engine.settle(is_compacted);
        let (key, at) = (Key::from("key"), Timestamp::from_micros(1));
        let other = WriteOp::PutVersion { group: OTHER, key, at, value: Some("row".into()) };
        engine.write(&[other], Durability::Synced).unwrap();
        let files = engine.db.live_files().unwrap();
        let file = files.iter().find(|file| file.column_family_name == VERSIONS).unwrap();
        let path = folder.path().join(name(file));
        drop(engine);
        let mut bytes = fs::read(&path).unwrap();
        let at = place(bytes.len());
        bytes[at] ^= 16;
        fs::write(path, bytes).unwrap();
        folder
    }

    #[test]
    fn a_damaged_file_stays_until_its_tablets_are_replaced() {
        let places: [fn(usize) -> usize; 3] = [|_| 9, |bytes| bytes / 3, |bytes| bytes - 3];
        for (is_compacted, place) in [false, true].into_iter().flat_map(|a| places.map(|b| (a, b)))
        {
            let folder = damaged(is_compacted, place);
            let engine = Rocks::open(folder.path()).unwrap();
            assert!(engine.note_damage(&engine.verify(&[], usize::MAX).unwrap_err()));
            drop(engine);

            let engine = Rocks::open(folder.path()).unwrap();
            let Damage { files, groups, is_removable } = engine.damage();
            assert_eq!((files.len(), groups, is_removable), (1, vec![G], false));
            assert!(rows(&engine, G).is_err());
            let (key, at) = (Key::from("new"), Timestamp::from_micros(2));
            let new = WriteOp::StageVersion { group: G, key, at, value: Some("row".into()) };
            engine.write(&[new, WriteOp::InstallStage { group: G }], Durability::Synced).unwrap();
            assert!(engine.damage().groups.is_empty() && engine.damage().is_removable);
            drop(engine);

            let engine = Rocks::open(folder.path()).unwrap();
            assert_eq!(engine.damage(), Damage::default());
            assert!(!folder.path().join(&files[0]).exists());
            engine.settle(true);
            assert_eq!(engine.verify(&[], usize::MAX), Ok(None));
            assert_eq!((rows(&engine, G), rows(&engine, OTHER)), (Ok(1), Ok(1)));
        }
    }

    #[test]
    fn writes_go_on_after_a_compaction_has_met_the_damage() {
        let folder = damaged(false, |bytes| bytes / 3);
        let engine = Rocks::open(folder.path()).unwrap();
        let write = |engine: &Rocks| engine.write(&[put(&[0, 0, 1], 2, None)], Durability::Synced);
        write(&engine).unwrap();
        engine.db.compact_range_cf(family(&engine.db, VERSIONS), None::<&[u8]>, None::<&[u8]>);
        assert!(engine.note_damage(&write(&engine).unwrap_err()));
        drop(engine);
        let engine = Rocks::open(folder.path()).unwrap();
        assert!(engine.compact_from(&[]).is_err());
        assert_eq!((write(&engine), engine.damage().groups), (Ok(()), vec![G]));
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let text = include_str!("../../../../tests/levels/marks/DAMAGED");
        let tablet = |group, generation| TabletId { group: GroupId(group), generation };
        let files = [("000012.sst".into(), vec![tablet(1, 0), tablet(4, 2)])];
        assert_eq!(Damaged::parse(text), Some(Damaged(files.into())));
        assert_eq!(Damaged::parse(&text.replace("4/2", "4/3")), None);
    }
}
