//! Tests with slow, failing and full disks. `strace -e inject` makes system calls fail, and a small
//! tmpfs serves as the full disk. A server whose disk fails must exit, because its later answers
//! would be unreliable (P1).

use crate::figures::fault_lasts;
use crate::nodes::{Cluster, LOOK_EVERY, PATIENCE, Plan, signal_to};
use crate::placement::{insist, mark_groups};
use crate::support::skip::skip;
use crate::support::{meridian, run};
use crate::verdict::{Fault, cannot, judge};
use crate::work::Load;
use proto::GroupId;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Instant;

/// The exit code after a disk failure.
const EXIT_DISK: i32 = 74;
/// Large enough for a few groups' replicas, but small enough to fill within a second.
const SMALL_DISK: &str = "size=256m";

/// An strace process attached to a server. It detaches when this value is dropped.
struct Injection {
    child: Child,
}

impl Injection {
    /// Makes a running server's system calls fail or take longer, as specified by `how`. Returns
    /// `None` if strace is missing or not permitted.
    fn begin(cluster: &Cluster, node: u32, how: &str) -> Option<Injection> {
        let log = cluster.path(&format!("n{node}.strace"));
        let mut command = Command::new("strace");
        command.args(["-f", "-e", &format!("trace={}", how.split(':').next()?)]);
        command.args(["-e", &format!("inject={how}"), "-p", &cluster.pid(node).to_string()]);
        let file = File::create(&log).expect("a log");
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn().ok()?;
        let begun = Instant::now();
        loop {
            let said = fs::read_to_string(&log).unwrap_or_default();
            if said.contains("attached") {
                return Some(Injection { child });
            }
            if child.try_wait().expect("it is ours to wait for").is_some() {
                return None;
            }
            assert!(begun.elapsed() < PATIENCE, "{said}");
            sleep(LOOK_EVERY);
        }
    }
}

impl Drop for Injection {
    fn drop(&mut self) {
        // On SIGTERM, strace detaches cleanly. After SIGKILL, a system call that strace has just
        // modified could fail with a different error.
        if self.child.try_wait().is_ok_and(|ended| ended.is_none()) {
            signal_to(self.child.id(), "-TERM");
        }
        let _ = self.child.wait();
    }
}

/// P10: slows down a leader's disk until its group has a different leader. Returns `None` if strace
/// is missing or not permitted.
///
/// Each sync still finishes well within a lease, so without a hand-over the leader would keep its
/// lease.
fn slow_down_until_handed_over(cluster: &Cluster) -> Option<()> {
    mark_groups(cluster);
    let slow = cluster.leader(GroupId(1));
    let _injection = Injection::begin(cluster, slow, "fsync,fdatasync:delay_enter=200000")?;
    cluster.until("g1 has another leader", |cluster| {
        insist(cluster, &"UPDATE markers SET n = n + 1 WHERE id = 1;".repeat(5));
        if cluster.leader(GroupId(1)) == slow {
            Err(format!("n{slow} still leads it"))
        } else {
            Ok(())
        }
    });
    Some(())
}

#[test]
fn the_leaders_disk_is_slow() {
    let name = "slow disk";
    let mut cluster = Cluster::start(Plan::default());
    if slow_down_until_handed_over(&cluster).is_none() {
        return cannot(name, "strace is missing or not permitted");
    }
    cluster.settled(&[1, 2, 3]);
    let load = Load::start(&cluster);
    let leader = cluster.busiest();
    let mut fault = Fault::begins(name, "each sync of the leader's takes 100 ms more (strace)");
    let calls = "fsync,fdatasync:delay_enter=100000";
    let Some(injection) = Injection::begin(&cluster, leader, calls) else {
        return cannot(name, "strace is missing or not permitted");
    };
    sleep(fault_lasts());
    drop(injection);
    fault.is_over();
    judge(&mut cluster, load, &fault);
}

#[test]
fn the_leaders_disk_fails() {
    let name = "failing disk";
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let leader = cluster.busiest();
    let fault =
        Fault::begins(name, "the leader's syncs fail with EIO (strace); started again later");
    let Some(injection) = Injection::begin(&cluster, leader, "fsync,fdatasync:error=EIO") else {
        return cannot(name, "strace is missing or not permitted");
    };
    assert_eq!(cluster.ended(leader).code(), Some(EXIT_DISK));
    drop(injection);
    let log = cluster.logged(leader);
    // The failed write may belong to the log or to the row versions, so check only the start of the
    // message.
    assert!(log.contains("fatal: writing "), "{log}");
    sleep(fault_lasts());
    cluster.run(leader);
    judge(&mut cluster, load, &fault);
}

/// A small file system. It is unmounted when this value is dropped.
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    pub fn mount(at: &Path) -> Option<SmallDisk> {
        fs::create_dir_all(at).expect("a folder");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", SMALL_DISK, "tmpfs"]).arg(at);
        let mounted = mount.stdin(Stdio::null()).output().is_ok_and(|ended| ended.status.success());
        mounted.then(|| SmallDisk(at.to_owned()))
    }

    /// Fills the file system with one file, and returns its path so that it can be removed later.
    fn fill(&self) -> PathBuf {
        let ballast = self.0.join("ballast");
        let mut file = File::options().append(true).create(true).open(&ballast).expect("a file");
        while file.write_all(&[1; 4 << 10]).is_ok() {}
        ballast
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        run(Command::new("umount").arg("-l").arg(&self.0));
    }
}

#[test]
fn a_disk_is_full() {
    let name = "full disk";
    let mut cluster = Cluster::of(Plan::default());
    for node in 1..=3 {
        cluster.add(node, None);
    }
    let Some(disk) = SmallDisk::mount(&cluster.path("small")) else {
        return cannot(name, "only root may mount a tmpfs");
    };
    // The server needs an empty folder, so the file that fills the disk goes next to that folder.
    cluster.member(3).data = cluster.path("small").join("n3");
    cluster.found();
    // The workloads must run until the disk is full.
    let load = Load::start(&cluster);
    let fault = Fault::begins(name, "no room on a server's tmpfs; room again later");
    let ballast = disk.fill();
    // Another program has taken the reserve at once, so a write may come before the server looks.
    cluster.until("n3 has noticed", |cluster| {
        disk.fill(); // the server deletes its own ballast first
        let log = cluster.logged(3);
        if log.contains("has no room for") || log.contains("fatal: ") { Ok(()) } else { Err(log) }
    });
    sleep(fault_lasts());
    cluster.kill(3);
    fs::remove_file(ballast).expect("the ballast");
    cluster.run(3);
    judge(&mut cluster, load, &fault);
}

/// M2.
#[test]
fn commits_do_not_fill_one_small_disk() {
    let mut cluster = Cluster::of(Plan { groups: 1, ..Plan::default() });
    for node in 1..=3 {
        cluster.add(node, None);
    }
    let Some(disk) = SmallDisk::mount(&cluster.path("small")) else {
        return skip("only root may mount a tmpfs");
    };
    cluster.member(3).data = disk.0.join("n3");
    cluster.found();
    insist(&cluster, "CREATE TABLE t (id INT64, v STRING(MAX)) PRIMARY KEY (id)");
    // Each round writes 6 MB that hardly compress.
    let add = |cluster: &Cluster, round: u32| {
        let rows = format!("GENERATE_ARRAY({round}00, {round}99)");
        let text = "(SELECT STRING_AGG(TO_BASE64(SHA512(CAST(id * 1000 + n AS STRING)))) \
            FROM UNNEST(GENERATE_ARRAY(1, 700)) AS n)";
        insist(
            cluster,
            &format!("INSERT OR UPDATE t (id, v) SELECT id, {text} FROM UNNEST({rows}) AS id"),
        );
    };
    let mut round = 0;
    while !cluster.logged(3).contains("has no room for") {
        round += 1;
        assert!(round < 100 && cluster.goes_on(3), "{}", cluster.logged(3));
        add(&cluster, round);
    }
    (round + 1..round + 12).for_each(|round| add(&cluster, round));
    assert!(cluster.goes_on(3), "{}", cluster.logged(3));
    let status = cluster.command(&["admin", "status"]).stdout;
    assert!(status.contains("the disk of n3 is nearly full"), "{status}");

    run(Command::new("mount").args(["-o", "remount,size=2g"]).arg(&disk.0)).ok();
    // Without n2, a commit needs n3, which must have caught up.
    cluster.kill(2);
    add(&cluster, round + 12);
    assert!(cluster.goes_on(3), "{}", cluster.logged(3));
}

#[test]
fn a_start_on_a_full_disk_has_the_exit_code_of_a_disk_failure() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let Some(disk) = SmallDisk::mount(&folder.path().join("small")) else {
        return skip("only root may mount a tmpfs");
    };
    disk.fill();
    let server = ["server", "--node=1", "--init", "--listen=127.0.0.1:0", "--http=off"];
    for words in [&server[..], &["sql", "-e", "SELECT 1"]] {
        let ended = run(meridian().args(words).arg("--data").arg(disk.0.join(words[0])));
        assert_eq!(ended.code, Some(EXIT_DISK), "{ended:?}");
    }
}

#[test]
fn a_folder_on_a_full_disk_can_be_read_and_backed_up() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let Some(disk) = SmallDisk::mount(&folder.path().join("small")) else {
        return skip("only root may mount a tmpfs");
    };
    let (data, backup, copy) = (disk.0.join("u"), folder.path().join("b"), folder.path().join("c"));
    let on = |data: &Path, words: &[&str]| run(meridian().args(words).arg("--data").arg(data));
    let sql = |data: &Path, text| on(data, &["sql", "--format=csv", "-e", text]);
    // The second start moves the first row from the log to a table file.
    for text in [
        "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t (id) VALUES (1)",
        "INSERT INTO t (id) VALUES (2)",
    ] {
        assert_eq!(sql(&data, text).code, Some(0));
    }
    let ballast = disk.fill();
    let read = sql(&data, "SELECT id FROM t");
    assert!(read.stdout == "id\n1\n2\n" && read.stderr.contains("is full"), "{read:?}");
    assert_eq!(sql(&data, "DELETE FROM t WHERE true").code, Some(EXIT_DISK));
    assert!(on(&data, &["dump"]).stdout.contains("(2)"));
    let backup = backup.to_str().expect("a path in UTF-8");
    assert_eq!(on(&data, &["backup", "--to", backup]).code, Some(0));
    assert_eq!(on(&copy, &["restore", "--from", backup]).code, Some(0));
    fs::remove_file(ballast).expect("the ballast");
    for data in [copy, data] {
        let read = sql(&data, "SELECT id FROM t");
        assert_eq!((&read.stdout[..], &read.stderr[..]), ("id\n1\n2\n", ""));
    }
}
