//! The *mark*: a file that says how much of the database has been synced (Y1).
//!
//! RocksDB tracks only closed files of its write-ahead log. If the live file or the manifest loses
//! its end, RocksDB assumes a power failure, and opens an older state. The mark exposes that. It
//! names only what is durable, so it stays true after a crash, and after an older program has used
//! the folder without updating it.

use super::options::Checks;
use super::{Db, existing_families, options, storage_error, torn_tail, world};
use crate::storage::StorageError;
use crate::storage::folder::write_whole;
use rocksdb::DBRecoveryMode;
use std::fs::{self, File};
use std::io;
use std::path::Path;

pub(super) const FILE: &str = "SYNCED";
const ADVICE: &str = "keep this folder, and put the lost file back; otherwise replace the node, \
                      restore a backup, or run `meridian salvage`";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mark {
    /// The last synced sequence number.
    sequence: u64,
    /// The live file of the write-ahead log. It serves only messages, because a flush deletes it.
    log: String,
    /// The manifest, which lists the table files. The log can reach `sequence` without them.
    manifest: String,
    manifest_bytes: u64,
}

impl Mark {
    /// Reads the mark of a folder, if it has one.
    pub fn read(folder: &Path) -> Result<Option<Mark>, StorageError> {
        let path = folder.join(FILE);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| world(&path, &error))?,
        };
        Mark::parse(&String::from_utf8_lossy(&bytes)).map(Some).ok_or_else(|| {
            StorageError::Corruption(format!(
                "{} is damaged, so the log cannot be checked; delete it if no other file has changed",
                path.display()
            ))
        })
    }

    /// Writes the mark of a database that has just been opened.
    pub fn begin(folder: &Path, synced: u64) -> Result<Mark, StorageError> {
        let written = Mark::current(folder, synced).and_then(|mark| mark.write(folder));
        written.map_err(|error| world(&folder.join(FILE), &error))
    }

    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Writes a new mark, if the database has advanced.
    pub fn advance(&mut self, folder: &Path, synced: u64) -> Result<(), StorageError> {
        let failed = |error| world(&folder.join(FILE), &error);
        let current = Mark::current(folder, synced.max(self.sequence)).map_err(failed)?;
        if current != *self {
            *self = current.write(folder).map_err(failed)?;
        }
        Ok(())
    }

    /// Refuses a folder that has less than the mark says. Changes no file.
    pub fn check(&self, folder: &Path, checks: Checks) -> Result<(), StorageError> {
        let (manifest, bytes) = manifest(folder).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => lost(folder, "CURRENT, or the file that it names, is lost"),
            _ => world(folder, &error),
        })?;
        if manifest == self.manifest && bytes < self.manifest_bytes {
            let loss = format!("{manifest} has {bytes} of {} synced bytes", self.manifest_bytes);
            return Err(lost(folder, &loss));
        }
        match last_sequence(folder, checks) {
            Err(StorageError::Corruption(damage)) => {
                Err(lost(folder, &format!("a log or table file is lost or damaged: {damage}")))
            }
            found => self.check_sequence(folder, found?),
        }
    }

    /// Refuses a database whose last sequence number is below the mark's.
    fn check_sequence(&self, folder: &Path, found: u64) -> Result<(), StorageError> {
        let Mark { sequence, log, .. } = self;
        if found < *sequence {
            let loss = format!(
                "the write-ahead log {log} is missing or damaged: {found} of {sequence} synced \
                 writes are left"
            );
            return Err(lost(folder, &loss));
        }
        Ok(())
    }

    fn current(folder: &Path, sequence: u64) -> io::Result<Mark> {
        let log = torn_tail::log_files(folder)?.pop().unwrap_or_default();
        let log = log.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (manifest, manifest_bytes) = manifest(folder)?;
        Ok(Mark { sequence, log, manifest, manifest_bytes })
    }

    fn write(self, folder: &Path) -> io::Result<Mark> {
        // The length may include a record that RocksDB has not synced yet.
        File::open(folder.join(&self.manifest))?.sync_data()?;
        write_whole(folder, FILE, self.text().as_bytes()).map(|()| self)
    }

    fn text(&self) -> String {
        let Mark { sequence, log, manifest, manifest_bytes } = self;
        let fields = format!("{log} {sequence} {manifest} {manifest_bytes}");
        format!("{fields} {:08x}\n", crc32fast::hash(fields.as_bytes()))
    }

    fn parse(text: &str) -> Option<Mark> {
        let mut fields = text.split(' ');
        let mark = Mark {
            log: fields.next()?.to_owned(),
            sequence: fields.next()?.parse().ok()?,
            manifest: fields.next()?.to_owned(),
            manifest_bytes: fields.next()?.parse().ok()?,
        };
        (mark.text() == text).then_some(mark)
    }
}

/// The name and the length of the live manifest.
pub(super) fn manifest(folder: &Path) -> io::Result<(String, u64)> {
    let current = fs::read_to_string(folder.join("CURRENT"))?;
    let name = current.strip_suffix('\n').ok_or(io::ErrorKind::NotFound)?;
    Ok((name.to_owned(), fs::metadata(folder.join(name))?.len()))
}

/// The last sequence number that a recovery would reach.
fn last_sequence(folder: &Path, checks: Checks) -> Result<u64, StorageError> {
    let options = options::database(DBRecoveryMode::PointInTime, checks);
    let families = existing_families(folder, &options, &options::cache(), Default::default())?;
    let db = Db::open_cf_descriptors_read_only(&options, folder, families, false);
    Ok(db.map_err(storage_error)?.latest_sequence_number())
}

fn lost(folder: &Path, loss: &str) -> StorageError {
    StorageError::Corruption(format!("{}: {loss}; {ADVICE}", folder.display()))
}

#[cfg(test)]
mod tests {
    use super::super::damage_tests::image;
    use super::super::tests::{G, entry, newest_log, put};
    use super::super::{Rocks, log_family, open::open_db};
    use super::*;
    use crate::storage::{Durability, Engine, WriteOp};
    use proto::{KeyRange, Slot};
    use std::collections::BTreeMap;
    use std::ffi::OsString;
    use truetime::Timestamp;

    fn write(engine: &Rocks, number: u8) {
        let ops = [entry(number.into(), &[number; 300]), put(&[number], 1, Some(b"row"))];
        engine.write(&ops, Durability::Synced).unwrap();
    }

    /// The numbers of log entries and of rows.
    fn counts(folder: &Path) -> Result<(usize, usize), StorageError> {
        let engine = Rocks::open(folder)?;
        let page = engine.scan(G, &KeyRange::all(), Timestamp::MAX, 999, 999_999)?;
        Ok((engine.read_log(G, Slot(0))?.len(), page.rows.len()))
    }

    fn marked_image(folder: &Path) -> tempfile::TempDir {
        let copy = image(folder);
        fs::copy(folder.join(FILE), copy.path().join(FILE)).unwrap();
        copy
    }

    fn files(folder: &Path) -> BTreeMap<OsString, Vec<u8>> {
        let files = fs::read_dir(folder).unwrap().flatten();
        files.map(|file| (file.file_name(), fs::read(file.path()).unwrap())).collect()
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let text = include_str!("../../../../tests/levels/marks/SYNCED");
        let (log, manifest) = ("000012.log".into(), "MANIFEST-000013".into());
        let mark = Mark { sequence: 345, log, manifest, manifest_bytes: 678 };
        assert_eq!(Mark::parse(text), Some(mark));
        assert_eq!(Mark::parse(&text.replace("345", "344")), None);
    }

    #[test]
    fn the_loss_of_any_file_leaves_all_rows_or_an_unchanged_folder() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        for number in 1..=8 {
            write(&engine, number);
            match number {
                2 | 4 => engine.settle(false),
                6 => engine.db.flush_cf(log_family(&engine.db)).unwrap(),
                _ => {}
            }
        }
        drop(engine);
        assert_eq!(counts(marked_image(folder.path()).path()), Ok((8, 8)));
        for (name, bytes) in files(marked_image(folder.path()).path()) {
            for length in [None, Some(0), Some(bytes.len() / 2)] {
                let copy = marked_image(folder.path());
                let file = copy.path().join(&name);
                match length {
                    Some(length) => fs::write(file, &bytes[..length]).unwrap(),
                    None => fs::remove_file(file).unwrap(),
                }
                let before = files(copy.path());
                match counts(copy.path()) {
                    Ok(found) => assert_eq!(found, (8, 8), "{name:?} {length:?}"),
                    Err(error) => {
                        assert!(files(copy.path()) == before, "{name:?} {length:?}: {error}");
                    }
                }
            }
        }
    }

    #[test]
    fn only_the_mark_shows_that_a_killed_process_has_lost_its_log() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        write(&engine, 1);
        engine.mark_syncs().unwrap();
        let killed = marked_image(folder.path());
        let log = newest_log(killed.path());
        fs::remove_file(&log).unwrap();
        let refusal = counts(killed.path()).unwrap_err().to_string();
        assert!(refusal.contains(log.file_name().unwrap().to_str().unwrap()), "{refusal}");
        fs::remove_file(killed.path().join(FILE)).unwrap();
        assert_eq!(counts(killed.path()), Ok((0, 0)));
    }

    /// An older program replaces the log and the manifest, and leaves the mark as it is.
    #[test]
    fn a_healthy_folder_opens_after_a_kill_a_flush_and_an_older_program() {
        let last_writes = [
            put(b"absent", 2, None),
            WriteOp::DropMeta { prefix: b"absent".to_vec() },
            WriteOp::TruncateLog { group: G, upto: Slot(0) },
            WriteOp::CutLogTail { group: G, after: Slot(1) },
        ];
        for last in last_writes {
            let folder = tempfile::tempdir().unwrap();
            let engine = Rocks::open(folder.path()).unwrap();
            write(&engine, 1);
            engine.write(std::slice::from_ref(&last), Durability::Synced).unwrap();
            engine.write(&[put(b"unsynced", 2, None)], Durability::Buffered).unwrap();
            engine.mark_syncs().unwrap();
            let [killed, reopened] = [(); 2].map(|()| marked_image(folder.path()));
            let strict = DBRecoveryMode::AbsoluteConsistency;
            drop(open_db(reopened.path(), &options::cache(), strict, Checks::Strict).unwrap());
            engine.db.disable_file_deletions().unwrap();
            engine.db.flush().unwrap();
            engine.settle(true);
            for copy in [killed, reopened, marked_image(folder.path())] {
                assert_eq!(counts(copy.path()), Ok((1, 1)), "{last:?}");
                assert_eq!(counts(copy.path()), Ok((1, 1)), "{last:?}, again");
            }
        }
    }
}
