//! A backup or restore that is killed at any moment and run again has the same result as an
//! uninterrupted one.

use super::{
    back_up, back_up_on, catalog, files, in_table, open, restore_into, value, wanted, world,
};
use crate::disk::{Disk, NEW};
use crate::folder::{Folder, manifest};
use crate::store::Store;
use crate::tests::memory::World;
use crate::{BackupError, Manifest, Wanted, restore};
use futures::executor::block_on;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use truetime::Timestamp;

/// Simulates the disk as seen by a process that is killed during an operation. Earlier operations
/// succeed. The interrupted operation takes effect fully, partly or not at all. Later operations
/// fail.
#[derive(Debug)]
struct Killed {
    left: AtomicU32,
    /// Whether the interrupted operation takes full effect even though it returns an error.
    whole: bool,
}

impl Killed {
    fn step(
        &self,
        work: impl Fn() -> io::Result<()>,
        half: impl Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let left = self.left.load(Ordering::SeqCst);
        self.left.store(left.saturating_sub(1), Ordering::SeqCst);
        let killed = Err(io::Error::other("killed"));
        match left {
            0 => killed,
            1 if self.whole => work().and(killed),
            1 => half().and(killed),
            _ => work(),
        }
    }
}

impl Store for Killed {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        let half = || std::fs::write(file.with_added_extension(NEW), &bytes[..bytes.len() / 2]);
        self.step(|| Disk.put(file, bytes), half)
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        Disk.get(file)
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        Disk.list(folder)
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.step(|| Disk.delete(file), || Ok(()))
    }

    fn claim(&self, folder: &Path) -> Result<Box<dyn Send + Sync>, BackupError> {
        Disk.claim(folder)
    }
}

/// Returns the manifest without its random `mark`, and the name and content of every other file.
/// The journal is left out, because a finished backup does not use it.
fn contents(folder: &Path) -> (Manifest, Vec<(String, Vec<u8>)>) {
    let mut manifest = manifest(&Disk, folder).expect("no manifest");
    manifest.about.mark = 0;
    let name = |path: &Path| {
        path.file_name().expect("a path without a name").to_string_lossy().into_owned()
    };
    let all = files(folder).into_iter().map(|(path, bytes)| (name(&path), bytes));
    (manifest, all.filter(|(name, _)| !["journal", "backup.json"].contains(&&name[..])).collect())
}

#[test]
fn a_backup_killed_at_any_write_can_be_continued() {
    let world = world(30);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let base = folder.path().join("base");
    back_up(&world, &base, &wanted(None)).expect("the backup failed");
    let changes = (0..25).map(|n| (in_table(&format!("{:04}", n * 2)), value("new")));
    world.write(changes.chain([(in_table("0001"), None)]));
    for (since, whole) in [(None, false), (None, true), (Some(&base), false), (Some(&base), true)] {
        let case = format!("{} {whole}", since.is_some());
        let right = folder.path().join(&case);
        let wanted = wanted(since.map(|base| base.as_path()));
        let at = back_up(&world, &right, &wanted).expect("the backup failed").about.timestamp;
        let wanted = Wanted { at: Some(at), ..wanted };
        for left in 1.. {
            let path = folder.path().join(format!("{case} {left}"));
            let disk = Killed { left: AtomicU32::new(left), whole };
            let pinned = world.pinned();
            if back_up_on(disk, &world, &path, &wanted).is_ok() {
                assert!(left > 12, "{case}: killed only {left} times");
                break;
            }
            match back_up(&world, &path, &wanted) {
                Ok(_) => assert_eq!(world.pinned(), pinned, "a pin is left"),
                // The backup was complete, but the process was killed before it returned.
                Err(BackupError::Taken { .. }) => assert!(path.join("backup.json").exists()),
                Err(error) => panic!("{case}, killed at {left}: {error}"),
            }
            assert_eq!(contents(&path), contents(&right), "{case}, killed at {left}");
        }
    }
}

#[test]
fn finished_parts_are_found_in_their_notes_and_in_the_journal() {
    let temporary = tempfile::tempdir().expect("no temporary folder");
    let path = temporary.path();
    let disk = Killed { left: AtomicU32::new(6), whole: true };
    back_up_on(disk, &world(60), path, &wanted(None)).expect_err("the backup was not killed");
    let folder = Folder::lock(path, &Disk).expect("it is free");
    let found = || folder.unfinished().expect("it is readable").expect("it has a journal");
    let noted = found();
    assert_eq!(noted.parts.len(), 2);

    // Older programs have appended the same lines to the journal.
    let mut journal = Disk.get(&path.join("journal")).expect("it exists");
    for part in ["part-000001", "part-000002"] {
        let note = path.join(format!("{part}.{:016x}", noted.about.mark));
        journal.extend(Disk.get(&note).expect("it exists"));
        Disk.delete(&note).expect("it exists");
    }
    assert_eq!(found().parts, []);
    journal.extend(b"{\"format\":1,");
    Disk.put(&path.join("journal"), &journal).expect("cannot write");
    assert_eq!(found(), noted);
}

#[test]
fn an_unfinished_backup_is_not_continued_as_another() {
    let world = world(60);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    let disk = Killed { left: AtomicU32::new(6), whole: false };
    back_up_on(disk, &world, &path, &wanted(None)).expect_err("the backup was not killed");

    let error = open(&path).expect_err("an unfinished backup was opened");
    assert!(error.to_string().contains("no finished backup"), "{error}");
    let other = Wanted { universe: "u2".into(), ..wanted(None) };
    let error =
        back_up(&world, &path, &other).expect_err("a backup of another universe was continued");
    assert!(matches!(error, BackupError::OtherBegun { .. }), "{error}");

    // The snapshot of an unfinished backup stays pinned, so the backup can resume two hours later.
    let copy = folder.path().join("copy");
    std::fs::create_dir(&copy).expect("the folder exists");
    for (file, contents) in files(&path) {
        std::fs::write(copy.join(file.file_name().expect("a path without a name")), contents)
            .expect("cannot write");
    }
    world.pass(Duration::from_secs(2 * 3_600));
    back_up(&world, &copy, &wanted(None)).expect("the backup was not continued");
    world.pass(Duration::from_secs(9 * 3_600));
    let error = back_up(&world, &path, &wanted(None)).expect_err("the timestamp is still kept");
    assert!(matches!(error, BackupError::TooOld { begun: true, .. }), "{error}");
    let anew = Wanted { restart: true, ..wanted(None) };
    let manifest = back_up(&world, &path, &anew).expect("the backup did not start again");
    assert_eq!(super::content(&path), super::wanted_of(&world, manifest.about.timestamp));
}

#[test]
fn a_restore_killed_at_any_request_can_be_continued() {
    let world = world(40);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    let at = back_up(&world, &path, &wanted(None)).expect("the backup failed").about.timestamp;
    let chain = open(&path).expect("the backup is incomplete");
    let mut late = 0;
    let mut kills = 0;
    for killed_at in 0.. {
        let other = World::new(3);
        let client = other.client(7, killed_at);
        let first = block_on(restore(None, &client, &catalog(), &chain, &|_| ()));
        if first.is_ok() {
            break;
        }
        kills += 1;
        restore_into(&other, &path)
            .unwrap_or_else(|error| panic!("killed at {killed_at}: {error}"));
        assert_eq!(super::wanted_of(&other, Timestamp::MAX), super::wanted_of(&world, at));
        // Write newer rows. The killed client's delayed commits must not overwrite them.
        other.write([(in_table("0007"), value("newer")), (in_table("0008"), None)]);
        let before = other.at(Timestamp::MAX);
        late += other.late_commits_arrive();
        assert_eq!(other.at(Timestamp::MAX), before, "killed at {killed_at}");
    }
    assert!(kills > 8 && late > 2, "killed {kills} times, {late} late commits");
}
