//! Keeps zeros ahead of the end of the write-ahead log, so that a sync writes only data (P12).
//!
//! A sync of a growing file also writes the file's size, and takes twice as long. RocksDB writes at
//! its own position, so it overwrites the zeros that this module appends. The kernel appends at the
//! end of the file, so no zero replaces a record. RocksDB cuts the zeros off when it closes the
//! file, and skips them after a crash (`docs/internals/decisions/0036-files-and-zeros.md`).

use super::torn_tail::{BLOCK_BYTES, log_files};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The log is examined whenever it has grown by this much.
const STEP_BYTES: u64 = 256 << 10;
/// Zeros double the bytes that the disk writes. That does not pay if a sync has more than this.
const SYNC_BYTES_MAX: u64 = 64 << 10;

/// The writes since the log was last examined.
#[derive(Default)]
pub(super) struct Zeros {
    bytes: u64,
    syncs: u64,
}

impl Zeros {
    pub fn written(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
    }

    /// Counts a sync. Returns whether [`top_up`] is due before it.
    pub fn are_due(&mut self) -> bool {
        self.syncs += 1;
        if self.bytes < STEP_BYTES {
            return false;
        }
        let Zeros { bytes, syncs } = std::mem::take(self);
        bytes / syncs <= SYNC_BYTES_MAX
    }
}

/// Appends zeros to the newest log file, unless it has enough for the next step.
pub(super) fn top_up(folder: &Path) -> io::Result<()> {
    let Some(path) = log_files(folder)?.pop() else { return Ok(()) };
    match append(&path) {
        // RocksDB has just closed the file, and cut or deleted it.
        Err(error)
            if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof) =>
        {
            Ok(())
        }
        result => result,
    }
}

fn append(path: &Path) -> io::Result<()> {
    let mut file = File::options().read(true).append(true).open(path)?;
    let length = file.metadata()?.len();
    // Each block of the log begins with a header, which is never zero.
    let block = BLOCK_BYTES as u64;
    let mut header = [0; 8];
    file.read_exact_at(&mut header, length.saturating_sub(STEP_BYTES + block) / block * block)?;
    if header == [0; 8] {
        return Ok(());
    }
    let end = (length + 2 * STEP_BYTES).next_multiple_of(block);
    file.write_all(&vec![0; (end - length) as usize])
}

#[cfg(test)]
mod tests {
    use super::super::damage_tests::image;
    use super::super::tests::{G, entry, newest_log, overwrite};
    use super::super::{Rocks, log_family};
    use super::*;
    use crate::storage::{Durability, Engine, StorageError, WriteOp};
    use proto::Slot;
    use std::ops::RangeInclusive;

    fn write(engine: &Rocks, slots: RangeInclusive<u64>, bytes: usize) {
        for slot in slots {
            engine.write(&[entry(slot, &vec![7; bytes])], Durability::Synced).unwrap();
        }
    }

    fn slots(folder: &Path) -> Result<usize, StorageError> {
        Ok(Rocks::open(folder)?.read_log(G, Slot(0))?.len())
    }

    /// The length of a file without its final zeros, and the number of those.
    fn lengths(log: &Path) -> (u64, u64) {
        let bytes = std::fs::read(log).unwrap();
        let data = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        (data as u64, (bytes.len() - data) as u64)
    }

    #[test]
    fn small_syncs_overwrite_zeros_and_large_ones_get_none() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let log = newest_log(folder.path());
        write(&engine, 1..=6, 100_000);
        assert_eq!(lengths(&log).1, 0);
        write(&engine, 7..=20, 20_000);
        for slot in 21..=80 {
            write(&engine, slot..=slot, 20_000);
            assert!((1..4 * STEP_BYTES).contains(&lengths(&log).1), "{slot}: {:?}", lengths(&log));
        }
        assert!(lengths(&log).0 < 2_100_000, "the records have no zeros between them");
        assert_eq!(slots(image(folder.path()).path()), Ok(80));
        drop(engine);
        assert_eq!(slots(folder.path()), Ok(80));
    }

    #[test]
    fn zeros_do_not_make_a_flipped_bit_look_like_a_torn_write() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        write(&engine, 1..=20, 20_000);
        let (end, zeros) = lengths(&newest_log(folder.path()));
        assert!(zeros > 0);
        let flipped = image(folder.path());
        overwrite(&newest_log(flipped.path()), end - 10, &[0xff]);
        assert!(matches!(slots(flipped.path()), Err(StorageError::Corruption(_))));
        let torn = image(folder.path());
        overwrite(&newest_log(torn.path()), (end - 8_192) / 4_096 * 4_096, &[0; 4_096]);
        assert_eq!(slots(torn.path()), Ok(19));
    }

    /// A crash can come after RocksDB has begun the next file, and before it has cut the old one.
    #[test]
    fn an_older_file_may_end_in_zeros_but_not_lose_records() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let old = newest_log(folder.path());
        // This record is not flushed, so RocksDB keeps the old file.
        let vote = WriteOp::PutMeta { key: b"vote".to_vec(), value: b"n2".to_vec() };
        engine.write(&[vote], Durability::Synced).unwrap();
        write(&engine, 1..=1, 300);
        let first_end = lengths(&old).0;
        write(&engine, 2..=2, 300);
        let end = lengths(&old).0;
        engine.db.flush_cf(log_family(&engine.db)).unwrap();
        write(&engine, 3..=5, 300);
        for (from, zeros) in [(end, 3), (end, 100_000), (first_end, 100_000)] {
            let crashed = image(folder.path());
            overwrite(&crashed.path().join(old.file_name().unwrap()), from, &vec![0; zeros]);
            assert_eq!(slots(crashed.path()).ok(), (from == end).then_some(5), "{zeros}");
        }
    }
}
