//! Adds a run of versions to a tablet as one table file (I1).
//!
//! The file gets no sequence number, so those of the write-ahead log stay without gaps
//! ([`super::torn_tail`]). RocksDB then refuses a file that overlaps a stored key or a running
//! compaction, or that a snapshot would see.

use super::keys::{put_version_key, put_version_value, timestamp};
use super::{Rocks, VERSIONS, family, finish, storage_error, versions, world};
use crate::storage::load::{Ingests, place};
use crate::storage::{Durability, StorageError, WriteOp};
use proto::keys::key_after;
use proto::{GroupId, Key, KeyRange};
use rocksdb::{ErrorKind, IngestExternalFileOptions, Options, SstFileWriter};
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;
use truetime::Timestamp;

/// The least size of a run that becomes a file. Each file costs four syncs.
pub(super) const RUN_BYTES: u64 = 512 << 10;
/// The name of the file while it is written.
const DRAFT: &str = "ingesting";

impl Ingests for Rocks {
    fn first_stored(&self, group: GroupId, from: &Key) -> Result<Option<Key>, StorageError> {
        let rest = KeyRange { start: from.clone(), end: Key::new() };
        let all = |options: &mut _| versions::find_all(options, Timestamp::MIN, Timestamp::MAX);
        for mut cursor in self.cursors(group, &rest, all) {
            cursor.seek_to_first();
            if let Some((stored, value)) = cursor.item() {
                return Ok(Some(versions::version(group, stored, value)?.0));
            }
            finish(&cursor, || format!("versions of {group}"))?;
        }
        Ok(None)
    }

    fn ingest(&self, run: &[WriteOp]) -> Result<bool, StorageError> {
        let ends = run.first().and_then(place).zip(run.last().and_then(place));
        let Some(((group, first), (_, last))) = ends else { return Ok(false) };
        let options = self.ingesting.lock();
        let tablets = self.tablets.read();
        let range = KeyRange { start: first.clone(), end: key_after(last) };
        let tablet = tablets.live(group, first);
        let is_one_part =
            tablet == tablets.live(group, last) && tablets.parts(group, &range).len() == 1;
        let Some(tablet) = tablet.filter(|_| is_one_part) else { return Ok(false) };

        remove_draft(&self.path)?;
        let draft = self.path.join(DRAFT);
        write_file(&draft, &options, &tablet.prefix(), run).map_err(storage_error)?;
        // I2: the file survives a crash, so the batch that has created its tablet must too.
        self.make_durable(Durability::Synced)?;
        self.written.lock().note(run);
        let mut how = IngestExternalFileOptions::default();
        how.set_move_files(true);
        how.set_allow_global_seqno(false);
        how.set_allow_blocking_flush(false);
        match self.db.ingest_external_file_cf_opts(family(&self.db, VERSIONS), &how, vec![draft]) {
            Ok(()) => {}
            // RocksDB takes the file over with a hard link, which some file systems refuse. If the
            // disk has failed instead, the write of the batch fails too.
            Err(error)
                if matches!(error.kind(), ErrorKind::InvalidArgument | ErrorKind::IOError) =>
            {
                tracing::debug!(%group, %error, "a run of versions is written without a file");
                return remove_draft(&self.path).map(|()| false);
            }
            Err(error) => return Err(self.refused(storage_error(error))),
        }
        self.rows.written(run);
        let bytes = run.iter().map(WriteOp::payload_bytes).sum();
        self.bytes_logged.fetch_add(bytes, Ordering::Relaxed);
        self.bytes_ingested.fetch_add(bytes, Ordering::Relaxed);
        tracing::debug!(%group, versions = run.len(), bytes, "ingested a file");
        Ok(true)
    }
}

/// Removes a draft. One that a crash has left may be a second name of a live table file, so it must
/// never be overwritten.
pub(super) fn remove_draft(folder: &Path) -> Result<(), StorageError> {
    match std::fs::remove_file(folder.join(DRAFT)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(world(folder, &error)),
        _ => Ok(()),
    }
}

fn write_file(
    path: &Path,
    options: &Options,
    prefix: &[u8],
    run: &[WriteOp],
) -> Result<(), rocksdb::Error> {
    let mut file = SstFileWriter::create(options);
    file.open(path)?;
    let (mut stored_key, mut stored_value) = (Vec::new(), Vec::new());
    for op in run {
        let WriteOp::PutVersion { key, at, value, .. } = op else { continue };
        put_version_key(&mut stored_key, prefix, key);
        match value {
            Some(value) => {
                put_version_value(&mut stored_value, *at, value);
                file.put_with_ts(&stored_key, timestamp(*at), &stored_value)?;
            }
            None => file.delete_with_ts(&stored_key, timestamp(*at))?,
        }
    }
    file.finish()
}

#[cfg(test)]
mod tests {
    use super::super::damage_tests::image;
    use super::super::tests::{G, put};
    use super::*;
    use crate::storage::Engine;

    const ROW: &[u8] = &[7; 996];

    /// Rows of 1,000 bytes with the even keys of a range.
    fn rows(keys: std::ops::Range<u32>, at: u64) -> Vec<WriteOp> {
        keys.step_by(2).map(|key| put(&key.to_be_bytes(), at, Some(ROW))).collect()
    }

    fn count(engine: &Rocks) -> usize {
        let page = engine.scan(G, &KeyRange::all(), Timestamp::MAX, usize::MAX, usize::MAX);
        page.unwrap().rows.len()
    }

    fn ingested(engine: &Rocks) -> u64 {
        engine.bytes_ingested.load(Ordering::Relaxed) / 1_000
    }

    #[test]
    fn long_runs_between_stored_keys_become_files() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let stored = [1_201_u32, 1_401].map(|key| put(&key.to_be_bytes(), 1, None));
        engine.write(&stored, Durability::Buffered).unwrap();
        engine.load(&rows(0..3_000, 2)).unwrap();
        assert_eq!((count(&engine), ingested(&engine)), (1_500, 1_400));
        // Neither a second commit of these keys nor a replay finds a run.
        engine.load(&[rows(0..3_000, 2), rows(0..3_000, 3)].concat()).unwrap();
        assert_eq!((count(&engine), ingested(&engine)), (1_500, 1_400));
        let found = engine.get(G, &8_u32.to_be_bytes(), Timestamp::from_micros(2)).unwrap();
        assert_eq!(found, Some((Timestamp::from_micros(2), ROW.into())));
    }

    #[test]
    fn many_small_files_are_merged() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        for start in (0..400).step_by(10) {
            assert!(engine.ingest(&rows(start..start + 10, 2)).unwrap());
        }
        assert_eq!(engine.db.live_files().unwrap().len(), 40);
        engine.note_deletions(Timestamp::from_micros(2)).unwrap();
        while engine.reclaim().unwrap() {}
        assert_eq!((engine.db.live_files().unwrap().len(), count(&engine)), (9, 200));
    }

    #[test]
    fn a_pinned_view_does_not_see_a_later_load() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let view = engine.pin().unwrap();
        engine.load(&rows(0..2_000, 2)).unwrap();
        assert_eq!((count(&engine), ingested(&engine)), (1_000, 0));
        assert_eq!(view.read_versions(G, None, usize::MAX).unwrap().versions, []);
        assert!(!folder.path().join(DRAFT).exists());
    }

    #[test]
    fn a_file_survives_a_crash_with_its_tablet_and_a_draft_does_no_harm() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let anew = [put(b"old", 1, Some(ROW)), WriteOp::InstallStage { group: G }];
        engine.write(&anew, Durability::Buffered).unwrap();
        engine.write(&[put(b"", 1, Some(ROW))], Durability::Buffered).unwrap();
        engine.load(&rows(0..2_000, 2)).unwrap();
        assert_eq!(ingested(&engine), 1_000);
        let crashed = image(folder.path());
        let table = engine.db.live_files().unwrap().remove(0).name;
        std::fs::hard_link(crashed.path().join(&table[1..]), crashed.path().join(DRAFT)).unwrap();
        let engine = Rocks::open(crashed.path()).unwrap();
        engine.load(&rows(2_000..4_000, 3)).unwrap();
        assert_eq!((count(&engine), ingested(&engine)), (2_001, 1_000));
    }
}
