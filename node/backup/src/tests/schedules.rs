//! Y10, Y11: a schedule restores every time since its first backup, also if its store fails for
//! longer than the retention.

use super::memory::{World, catalog, in_table};
use super::{value, wanted_of, world};
use crate::disk::Disk;
use crate::error::BackupError;
use crate::schedule::{Scheduler, schedules};
use crate::series::{check_owner, folder_of, open_all, open_at};
use crate::store::Store;
use futures::executor::block_on;
use proto::schedule::{self, Schedule, Taken};
use proto::{Key, NodeId};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use std::{fs, io};
use truetime::SeededRng;
use truetime::Timestamp;

const HOUR: Duration = Duration::from_secs(3_600);

/// A disk that fails after a number of requests.
#[derive(Debug)]
struct Failing(AtomicU64);

impl Failing {
    fn disk(&self) -> io::Result<Disk> {
        let left = self.0.try_update(Relaxed, Relaxed, |left| left.checked_sub(1));
        left.map(|_| Disk).map_err(|_| io::Error::other("the store is down"))
    }
}

impl Store for Failing {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.disk()?.put(file, bytes)
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        self.disk()?.get(file)
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        self.disk()?.list(folder)
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.disk()?.delete(file)
    }

    fn claim(&self, folder: &Path) -> Result<Box<dyn Send + Sync>, BackupError> {
        Disk.claim(folder)
    }
}

/// A universe with one schedule.
struct Scheduled {
    world: World,
    target: tempfile::TempDir,
    clients: u64,
}

impl Scheduled {
    fn new(rows: usize, full_every: Duration, keep: Duration) -> Scheduled {
        let (world, target) = (world(rows), tempfile::tempdir().unwrap());
        let schedule = Schedule {
            name: "s".into(),
            id: 7,
            target: target.path().display().to_string(),
            every_s: 60,
            full_every_s: full_every.as_secs(),
            keep_s: keep.as_secs(),
            ..Schedule::default()
        };
        world.write([(schedule::key("s"), Some(serde_json::to_vec(&schedule).unwrap().into()))]);
        Scheduled { world, target, clients: 0 }
    }

    fn row(&self) -> Schedule {
        block_on(schedules(&self.world.client(0, u64::MAX))).unwrap().remove(0)
    }

    /// Takes a backup. The server dies, and the store fails, after these numbers of requests.
    fn take(&mut self, node: u32, server: u64, store: u64) -> Result<bool, BackupError> {
        self.clients += 1;
        let client = self.world.client(self.clients, server);
        let scheduler =
            Scheduler { client, catalog: catalog(), universe: "u1".into(), node: NodeId(node) };
        block_on(scheduler.take(&self.row(), || Ok(Arc::new(Failing(store.into())))))
    }

    fn take_whole(&mut self) -> Timestamp {
        self.take(1, u64::MAX, u64::MAX).unwrap();
        self.row().last.unwrap().at
    }

    fn restores(&self, at: Timestamp) -> Result<(), String> {
        let chain =
            open_at(&disk(), self.target.path(), Some(at)).map_err(|error| error.to_string())?;
        let rows = chain.rows_from(&Key::new()).map(Result::unwrap);
        let rows = BTreeMap::from_iter(rows.map(|row| (row.key, row.value.unwrap())));
        (rows == wanted_of(&self.world, at)).then_some(()).ok_or(format!("other rows at {at}"))
    }
}

fn disk() -> Arc<dyn Store> {
    Arc::new(Disk)
}

/// Restores to the time of each commit, and to the microsecond before.
fn run(seed: u64) -> Result<(), String> {
    let mut rng = SeededRng::seed_from_u64(seed);
    let mut universe = Scheduled::new(12, 5 * HOUR, 1_000 * HOUR);
    let mut times = vec![universe.take_whole()];
    for step in 0..12 {
        for write in 0..rng.random_range(0..4) {
            let key = in_table(&format!("{:04}", rng.random_range(0..20)));
            let new = value(&format!("{step}.{write}")).filter(|_| rng.random_bool(0.7));
            let at = universe.world.write([(key, new)]);
            times.extend([at.prev(), at]);
        }
        // The retention is one hour.
        universe.world.pass(HOUR * rng.random_range(2..80) / 50);
        let mut limit =
            |most| if rng.random_bool(0.3) { rng.random_range(0..most) } else { u64::MAX };
        let _ = universe.take(1 + step % 2, limit(40), limit(12)); // it may fail
    }
    universe.world.pass(HOUR);
    universe.take_whole();
    times.into_iter().try_for_each(|at| universe.restores(at))
}

#[test]
fn every_time_is_restored_although_servers_and_the_store_fail() {
    (0..20).for_each(|seed| assert_eq!(run(seed), Ok(()), "seed {seed}"));
}

#[cfg(feature = "plants")]
#[test]
fn a_pin_that_advances_before_the_manifest_loses_history() {
    proto::plant::plant_in_thread(Some(crate::plants::PIN_BEFORE_MANIFEST));
    let gap = (0..20).find_map(|seed| run(seed).err()).expect("no seed finds the planted fault");
    assert!(gap.contains("does not have the state"), "{gap}");
}

#[test]
fn after_a_day_the_pin_lapses_and_a_new_chain_begins() {
    let mut universe = Scheduled::new(3, 1_000 * HOUR, 1_000 * HOUR);
    let first = universe.take_whole();
    universe.take(1, u64::MAX, 0).unwrap_err();
    assert!(universe.row().error.unwrap().contains("the store is down"));
    let lost = universe.world.write([(in_table("0001"), None)]);
    universe.world.pass(26 * HOUR);
    let second = universe.take_whole();
    assert_eq!((universe.restores(first), universe.restores(second)), (Ok(()), Ok(())));
    assert!(universe.restores(lost).unwrap_err().contains("does not have the state"));
    assert_eq!(universe.row().error, None);
}

#[test]
fn expiry_removes_whole_chains_and_covers_the_kept_time() {
    let mut universe = Scheduled::new(3, 2 * HOUR, 3 * HOUR);
    let first = universe.take_whole();
    for _ in 0..10 {
        universe.world.pass(HOUR);
        let oldest = universe.take_whole().minus(3 * HOUR).max(first);
        assert_eq!(universe.restores(oldest), Ok(()));
        assert!(open_all(&disk(), universe.target.path()).unwrap().len() <= 3);
    }
    assert!(universe.restores(first).is_err());
}

#[test]
fn an_idle_interval_needs_the_same_requests_at_any_size() {
    let is_enough = |rows, requests| {
        let mut universe = Scheduled::new(rows, 1_000 * HOUR, 1_000 * HOUR);
        universe.take_whole();
        universe.take(1, requests, 14).is_ok()
    };
    let needed = (1..200).find(|requests| is_enough(100, *requests)).expect("200 are too few");
    assert!(is_enough(1_000, needed), "ten times the rows need more than {needed} requests");
}

#[test]
fn a_base_that_is_missing_for_a_while_costs_no_history() {
    let mut universe = Scheduled::new(3, 1_000 * HOUR, 1_000 * HOUR);
    universe.take_whole();
    let between = universe.world.write([(in_table("0001"), None)]);
    let (target, aside) = (universe.target.path().to_owned(), tempfile::tempdir().unwrap());
    fs::rename(&target, aside.path()).unwrap();
    universe.world.pass(2 * HOUR);
    universe.take(1, u64::MAX, 2).unwrap_err();
    universe.world.pass(2 * HOUR);
    let _ = fs::remove_dir_all(&target); // the attempt may have left folders
    fs::rename(aside.path(), &target).unwrap();
    universe.take_whole();
    assert_eq!(universe.restores(between), Ok(()));
}

#[test]
fn a_chain_without_its_full_backup_ends() {
    let mut universe = Scheduled::new(3, 1_000 * HOUR, 1_000 * HOUR);
    let chain = universe.take_whole();
    universe.take_whole();
    fs::remove_dir_all(folder_of(universe.target.path(), Taken { chain, at: chain })).unwrap();
    assert!(universe.take(1, u64::MAX, u64::MAX).unwrap(), "the gap is not reported");
    assert_eq!(universe.restores(universe.row().last.unwrap().at), Ok(()));
}

#[test]
fn a_missing_or_damaged_file_begins_a_new_chain() {
    for (link, file) in [0, 1, 3].into_iter().flat_map(|link| [(link, 0), (link, 1)]) {
        let mut universe = Scheduled::new(3, 24 * HOUR, 1_000 * HOUR);
        let times = [(); 4].map(|()| universe.take_whole());
        let target = universe.target.path().to_owned();
        let folder = folder_of(&target, Taken { chain: times[0], at: times[link] });
        let name = Disk.list(&folder).unwrap().into_keys().nth(file).unwrap();
        fs::write(folder.join(&name), "?").unwrap();
        universe.world.pass(HOUR);
        assert!(universe.take(1, u64::MAX, u64::MAX).unwrap(), "{name:?} of backup {link}");
        assert_eq!(universe.restores(universe.row().last.unwrap().at), Ok(()));
        assert!(open_all(&disk(), &target).unwrap()[1].is_ok());
        assert!(check_owner(&Disk, &target, "u1").is_ok());
    }
}

#[test]
fn an_unreadable_manifest_or_a_file_in_place_of_a_folder_begins_a_new_chain() {
    for replaces_chain in [false, true] {
        let mut universe = Scheduled::new(3, 24 * HOUR, 1_000 * HOUR);
        let chain = universe.take_whole();
        let full = folder_of(universe.target.path(), Taken { chain, at: chain });
        if replaces_chain {
            fs::remove_dir_all(full.parent().unwrap()).unwrap();
            fs::write(full.parent().unwrap(), "").unwrap();
        } else {
            fs::remove_file(full.join("backup.json")).unwrap();
            fs::create_dir(full.join("backup.json")).unwrap();
        }
        assert!(universe.take(1, u64::MAX, u64::MAX).unwrap(), "the gap is not reported");
        assert_eq!(universe.restores(universe.row().last.unwrap().at), Ok(()));
    }
}

#[test]
fn a_foreign_file_does_not_stop_the_expiry() {
    let mut universe = Scheduled::new(3, HOUR, 1_000 * HOUR);
    let chain = universe.take_whole();
    let target = universe.target.path().to_owned();
    let foreign = folder_of(&target, Taken { chain, at: chain }).join(".DS_Store");
    fs::write(&foreign, "x").unwrap();
    universe.world.pass(2 * HOUR);
    let second = universe.take_whole();
    crate::series::expire(&Disk, &target, "u1", second).unwrap();
    assert!(foreign.exists() && universe.restores(chain).is_err());
}

#[test]
fn the_folder_of_a_single_backup_is_no_target() {
    let mut universe = Scheduled::new(3, HOUR, HOUR);
    universe.take_whole();
    let single = folder_of(universe.target.path(), universe.row().last.unwrap());
    let refusal = check_owner(&Disk, &single, "u1").unwrap_err();
    assert!(refusal.to_string().contains("holds a single backup"), "{refusal}");
}

#[test]
fn the_target_of_another_universe_is_refused() {
    let mut universe = Scheduled::new(3, HOUR, HOUR);
    universe.take_whole();
    assert!(check_owner(&Disk, universe.target.path(), "u1").is_ok());
    let refusal = check_owner(&Disk, universe.target.path(), "u2").unwrap_err();
    assert!(refusal.to_string().contains("backups of universe u1"), "{refusal}");
}

#[test]
fn a_server_that_fails_leaves_the_schedule_to_the_others() {
    let mut universe = Scheduled::new(3, HOUR, HOUR);
    universe.take_whole();
    assert!(matches!(universe.take(2, u64::MAX, u64::MAX), Err(BackupError::TakenOver)));
    universe.take(1, u64::MAX, 0).unwrap_err();
    universe.take(2, u64::MAX, u64::MAX).unwrap();
}

#[test]
fn a_copy_of_the_universe_adds_no_backup_and_is_reported() {
    let mut universe = Scheduled::new(3, HOUR, HOUR);
    let shared = universe.take_whole();
    let mut copy = Scheduled::new(0, HOUR, HOUR);
    copy.world
        .write(universe.world.at(shared.plus(HOUR)).into_iter().map(|(key, row)| (key, Some(row))));
    let later = universe.take_whole();
    copy.world.pass(HOUR / 2);
    let refusal = copy.take(1, u64::MAX, u64::MAX).unwrap_err().to_string();
    assert!(refusal.contains("a copy of this one"), "{refusal}");
    assert_eq!(universe.restores(shared), Ok(()));
    assert!(universe.restores(later).unwrap_err().contains("two copies"));

    universe.take(1, u64::MAX, u64::MAX).unwrap_err();
    let Schedule { last, error, .. } = universe.row();
    assert!(last.unwrap().at > later);
    fs::remove_file(error.unwrap().rsplit_once("delete ").unwrap().1).unwrap();
    assert_eq!(universe.restores(last.unwrap().at), Ok(()));
}
