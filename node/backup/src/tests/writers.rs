//! Two writers in one folder of a store without claims, and a store that refuses requests.

use super::memory::World;
use super::{back_up_on, content, in_table, value, wanted, wanted_of, world};
use crate::disk::Disk;
use crate::store::Store;
use crate::{BackupError, Wanted};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::sync::Mutex;
use std::sync::mpsc::{SyncSender, sync_channel};
use truetime::Timestamp;

#[derive(Debug, Default)]
struct Bucket {
    /// Each write waits until this is received, or closed.
    gate: Mutex<Option<SyncSender<()>>>,
    /// The files whose names begin so cannot be written, and no file can be deleted.
    refused: Option<&'static str>,
}

impl Store for Bucket {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.gate.lock().unwrap().take_if(|gate| gate.send(()).and(gate.send(())).is_err());
        match self.refused {
            Some(start) if file.file_name().unwrap().to_str().unwrap().starts_with(start) => {
                Err(io::Error::other("refused"))
            }
            _ => Disk.put(file, bytes),
        }
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        Disk.get(file)
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        Disk.list(folder)
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.refused.map_or_else(|| Disk.delete(file), |_| Err(io::Error::other("refused")))
    }

    fn has_claims(&self, _: &Path) -> bool {
        false
    }
}

/// Stalls one backup before a write, and takes another. Returns the timestamp of the second.
fn overtake(world: &World, path: &Path, writes: usize, restart: bool) -> Timestamp {
    std::thread::scope(|scope| {
        let (gate, passed) = sync_channel(0);
        let slow = Bucket { gate: Some(gate).into(), refused: None };
        let first = scope.spawn(|| back_up_on(slow, world, path, &wanted(None)));
        passed.iter().nth(2 * writes).unwrap();
        world.write([(in_table("0001"), value("newer"))]);
        let second =
            back_up_on(Bucket::default(), world, path, &Wanted { restart, ..wanted(None) });
        drop(passed);
        assert!(matches!(first.join().unwrap(), Err(BackupError::Taken { .. })));
        second.unwrap().about.timestamp
    })
}

#[test]
fn a_slow_writer_does_not_damage_a_finished_backup() {
    for (writes, restart) in (0..7).flat_map(|writes| [(writes, true), (writes, false)]) {
        let (world, folder) = (world(60), tempfile::tempdir().unwrap());
        let at = overtake(&world, folder.path(), writes, restart);
        assert_eq!(content(folder.path()), wanted_of(&world, at), "{writes} {restart}");
        assert_eq!(world.pinned(), 0, "{writes} {restart}");
    }
}

#[test]
fn only_a_backup_that_can_be_resumed_keeps_its_pin() {
    for (refused, is_taken, pins) in
        [("journal", false, 0), ("part", false, 0), ("part-000003", false, 1), ("other", true, 0)]
    {
        let (world, folder) = (world(60), tempfile::tempdir().unwrap());
        let store = Bucket { refused: Some(refused), ..Bucket::default() };
        let taken = back_up_on(store, &world, folder.path(), &wanted(None));
        assert_eq!((taken.is_ok(), world.pinned()), (is_taken, pins), "{refused}");
    }
}
