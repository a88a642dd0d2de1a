//! The two workloads, each in its own process: transfers that preserve a total, and transactions
//! that append to lists.

use crate::figures::{Figures, Moment, commits_after};
use crate::nodes::{Cluster, LOOK_EVERY, PATIENCE, signal_to};
use crate::support::{Ended, meridian};
use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::thread::sleep;
use std::time::Instant;

/// The number of clients per workload.
const CLIENTS: &str = "4";
/// A workload counts as running once its history file has reached this size.
const SWING_BYTES: u64 = 16 << 10;
/// So many transfers reach each account, and so each group.
const LAST_COMMITS: usize = 100;
/// Ends a workload whose test was killed.
const SECONDS_MAX: &str = "1800";

/// A running workload.
struct Work {
    name: &'static str,
    child: Option<Child>,
    history: PathBuf,
}

/// The two workloads, which run before, during and after a fault.
pub struct Load {
    works: Vec<Work>,
    certificates: PathBuf,
}

/// A finished workload.
pub struct FinishedWorkload {
    pub name: &'static str,
    pub history: PathBuf,
    pub ended: Ended,
}

impl Load {
    /// Starts both workloads, and waits until they are under way.
    pub fn start(cluster: &Cluster) -> Load {
        let certificates = cluster.path("certificates.jsonl");
        let mut works = Vec::new();
        for name in ["transfer", "append"] {
            let history = cluster.path(&format!("{name}.jsonl"));
            let _ = std::fs::remove_file(&history); // an earlier workload may have left it behind
            let mut command = meridian();
            command.args(["bench", name, "--connect", &cluster.addresses()]);
            command
                .args(["--clients", CLIENTS, "--seconds", SECONDS_MAX, "--history"])
                .arg(&history);
            if name == "transfer" {
                command.arg("--certificates").arg(&certificates);
            }
            let file = |kind: &str| {
                let path = cluster.path(&format!("{name}.{kind}"));
                File::create(path).expect("a file for its output")
            };
            let command = command.stdin(Stdio::null()).stdout(file("out")).stderr(file("err"));
            let child = Some(command.spawn().expect("the binary runs"));
            works.push(Work { name, child, history });
        }
        let mut load = Load { works, certificates };
        load.swings(cluster);
        load
    }

    fn swings(&mut self, cluster: &Cluster) {
        for work in &mut self.works {
            let begun = Instant::now();
            let written =
                |work: &Work| std::fs::metadata(&work.history).map_or(0, |file| file.len());
            while written(work) < SWING_BYTES {
                let child = work.child.as_mut().expect("it runs");
                let early = child.try_wait().expect("it is ours to wait for");
                if early.is_some() || begun.elapsed() > PATIENCE {
                    let said = output(cluster, work.name);
                    panic!("{} does not start: {early:?} {said:?}", work.name);
                }
                sleep(LOOK_EVERY);
            }
        }
    }

    /// Lets each workload make [`LAST_COMMITS`] more commits, and then ends it.
    pub fn end(mut self, cluster: &Cluster) -> (Vec<FinishedWorkload>, PathBuf) {
        let from = Moment::now();
        for work in &self.works {
            cluster.until("a workload commits after the fault", |cluster| {
                match commits_after(&work.history, from) {
                    LAST_COMMITS.. => Ok(()),
                    count => {
                        Err(format!("{count} of {}: {:?}", work.name, output(cluster, work.name)))
                    }
                }
            });
        }
        for child in self.works.iter().flat_map(|work| &work.child) {
            signal_to(child.id(), "-TERM");
        }
        let until = Instant::now() + PATIENCE;
        let mut worked = Vec::new();
        for mut work in std::mem::take(&mut self.works) {
            let child = work.child.as_mut().expect("it runs");
            let status = loop {
                if let Some(status) = child.try_wait().expect("it is ours to wait for") {
                    break status;
                }
                if Instant::now() > until {
                    let said = output(cluster, work.name);
                    panic!("{} does not end: {said:?}", work.name);
                }
                sleep(LOOK_EVERY);
            };
            let (stdout, stderr) = output(cluster, work.name);
            let ended = Ended { code: status.code(), stdout, stderr };
            worked.push(FinishedWorkload { name: work.name, history: work.history.clone(), ended });
        }
        (worked, self.certificates.clone())
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // The process may have already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl FinishedWorkload {
    pub fn figures(&self, from: Moment, over: Moment) -> Figures {
        Figures::read(&self.history, from, over)
    }
}

fn output(cluster: &Cluster, name: &str) -> (String, String) {
    let read = |kind: &str| {
        std::fs::read_to_string(cluster.path(&format!("{name}.{kind}"))).unwrap_or_default()
    };
    (read("out"), read("err"))
}
