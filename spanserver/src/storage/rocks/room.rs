//! Keeps compactions from filling the disk (Z22).
//!
//! A compaction writes all its files before it deletes any, and cannot be stopped. A write of the log
//! that meets a full disk meanwhile ends the process. So on a *tight* disk the files and the levels are
//! small, and automatic compactions are *held* while the largest possible one would not fit.

use super::space::{File, files};
use super::{Rocks, VERSIONS, family, storage_error};
use crate::storage::StorageError;
use rustix::fs::statvfs;
use std::cmp::Reverse;
use std::path::Path;

const MIB: u64 = 1 << 20;
/// A disk is tight below this room, and stays so until it has twice as much.
const TIGHT_BYTES: u64 = 1_024 * MIB;
/// No compaction has this size.
const AMPLE_BYTES: u64 = 8 * TIGHT_BYTES;
/// What an automatic compaction leaves for the flushes and the log, and what a requested one does.
const MARGIN_BYTES: u64 = 64 * MIB;
pub(super) const REQUESTED_MARGIN_BYTES: u64 = 16 * MIB;

/// Each option, with RocksDB's default and its value on a tight disk.
const OPTIONS: [(&str, [&str; 2]); 4] = [
    ("target_file_size_base", ["64M", "8M"]),
    ("max_bytes_for_level_base", ["256M", "32M"]),
    ("max_compaction_bytes", ["1600M", "64M"]),
    ("level0_file_num_compaction_trigger", ["4", "2"]),
];

/// The options that RocksDB has now. It opens without automatic compactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Mode {
    pub is_tight: bool,
    pub compacts: bool,
}

pub(super) fn free_bytes(path: &Path) -> u64 {
    statvfs(path).map_or(u64::MAX, |stat| stat.f_bavail.saturating_mul(stat.f_frsize))
}

impl Rocks {
    /// Adapts the compactions to so many free bytes. A damaged file stops them too.
    pub(super) fn fit_compactions(&self, room: u64) -> Result<(), StorageError> {
        let mut mode = self.mode.lock();
        let is_tight = room < TIGHT_BYTES * if mode.is_tight { 2 } else { 1 };
        let fits =
            room > AMPLE_BYTES || largest_compaction(&files(&self.db)?) + MARGIN_BYTES < room;
        let new = Mode { is_tight, compacts: fits && !self.is_damaged() };
        if std::mem::replace(&mut *mode, new) == new {
            return Ok(());
        }
        let mut options = OPTIONS.map(|(name, of)| (name, of[usize::from(is_tight)])).to_vec();
        options.push(("disable_auto_compactions", if new.compacts { "false" } else { "true" }));
        self.db.set_options_cf(family(&self.db, VERSIONS), &options).map_err(storage_error)
    }
}

/// The files that a compaction of level 0 reads: all of that level, and those below them in the next.
pub(super) fn from_level_0(files: &[File]) -> Vec<&File> {
    let top = Vec::from_iter(files.iter().filter(|file| file.level == 0));
    let first = top.iter().map(|file| &file.span.first).min();
    let last = top.iter().map(|file| &file.span.last).max();
    let is_within = |file: &&File| Some(&file.span.last) >= first && Some(&file.span.first) <= last;
    top.iter().copied().chain(next_level(files, 0).filter(is_within)).collect()
}

fn next_level(files: &[File], above: i32) -> impl Iterator<Item = &File> {
    let next = files.iter().map(|file| file.level).filter(|level| *level > above).min();
    files.iter().filter(move |file| Some(file.level) == next)
}

/// The most bytes that one automatic compaction reads. Below level 0, RocksDB takes the file with the
/// least ratio of the bytes that it overlaps to its own (`kMinOverlappingRatio`).
fn largest_compaction(files: &[File]) -> u64 {
    let levels = std::collections::BTreeSet::from_iter(files.iter().map(|file| file.level));
    let chosen = levels.into_iter().filter(|level| *level > 0).filter_map(|level| {
        let next = Vec::from_iter(next_level(files, level));
        let ratio_and_cost = |file: &File| {
            let below = next.iter().filter(|other| other.span.overlaps(&file.span));
            let overlapped = below.map(|other| other.bytes).sum::<u64>();
            (overlapped * 1_024 / file.bytes.max(1), Reverse(file.bytes + overlapped))
        };
        let own = files.iter().filter(|file| file.level == level && !next.is_empty());
        own.map(ratio_and_cost).min().map(|(_, Reverse(cost))| cost)
    });
    chosen.fold(from_level_0(files).iter().map(|file| file.bytes).sum(), u64::max)
}

#[cfg(test)]
mod tests {
    use super::super::tests::put;
    use super::*;
    use crate::storage::{Durability, Engine};

    #[test]
    fn the_expected_compaction_has_the_least_ratio_of_overlap() {
        let file = File::sized;
        let files = [file(1, 1, 10), file(2, 1, 50), file(1, 2, 100), file(2, 2, 200)];
        assert_eq!(largest_compaction(&files), 300);
    }

    #[test]
    fn compactions_wait_for_room_and_shrink_on_a_tight_disk() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let flush = |at| {
            engine.write(&[put(b"k", at, Some(b"v"))], Durability::Buffered).unwrap();
            engine.db.flush_cf(family(&engine.db, VERSIONS)).unwrap();
        };
        let top = || files(&engine.db).unwrap().iter().filter(|file| file.level == 0).count();
        engine.fit_compactions(MARGIN_BYTES).unwrap();
        let settle = || engine.db.wait_for_compact(&Default::default()).unwrap();
        (1..=3).for_each(flush);
        settle();
        assert_eq!(top(), 3);
        engine.fit_compactions(2 * MARGIN_BYTES).unwrap();
        settle();
        assert_eq!(top(), 0, "three files are due only on a tight disk");
    }
}
