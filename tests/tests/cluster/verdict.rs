//! The conditions that must hold after every fault, and the results table.

use crate::figures::{Figures, Moment, fault_lasts};
use crate::nodes::Cluster;
use crate::support::skip::skip;
use crate::support::{feed, meridian, run};
use crate::work::{FinishedWorkload, Load};
use std::io::Write;
use std::time::Duration;

/// The correct sum of all accounts.
const TOTAL: &str = "16000";
/// How long service may be interrupted beyond the duration of the fault. On an idle machine,
/// interruptions are much shorter. The limit is generous because other tests may be running
/// concurrently.
const BACK_WITHIN: Duration = Duration::from_secs(20);

/// A fault, with its start and end times.
pub struct Fault {
    /// The fault's name in the results table.
    pub name: &'static str,
    /// How the test causes the fault.
    pub how: String,
    pub from: Moment,
    /// When the fault ended. Equal to `from` if the test did not record an end.
    pub over: Moment,
    /// Whether the cluster cannot serve requests during the fault.
    pub is_outage: bool,
}

impl Fault {
    /// Records a fault that begins now.
    pub fn begins(name: &'static str, how: impl Into<String>) -> Fault {
        let now = Moment::now();
        Fault { name, how: how.into(), from: now, over: now, is_outage: false }
    }

    /// Records the end of a fault during which the cluster could not serve requests.
    pub fn was_outage(&mut self) {
        self.over = Moment::now();
        self.is_outage = true;
    }

    /// Records the end of a fault during which the other servers were required to keep serving.
    pub fn is_over(&mut self) {
        self.over = Moment::now();
    }
}

/// Waits for the workloads to finish, and checks the conditions that must hold after every fault.
/// Stops all servers to compare their replicas.
#[track_caller]
pub fn judge(cluster: &mut Cluster, load: Load, fault: &Fault) -> Vec<Figures> {
    let (worked, certificates) = load.end(cluster);
    let mut all = Vec::new();
    for work in &worked {
        let figures = work.figures(fault.from, fault.over);
        row(fault, work, &figures);
        assert_eq!(work.ended.code, Some(0), "{}: {:?}", work.name, work.ended);
        print!("{}", run(meridian().args(["check", "history"]).arg(&work.history)).ok());
        assert!(figures.commits_after > 0, "{}: no commit after the fault", work.name);
        let away = if fault.is_outage { figures.after } else { figures.back };
        assert!(
            away < BACK_WITHIN + fault_lasts(),
            "{}: {} was away for {away:?}",
            work.name,
            fault.name
        );
        all.push(figures);
    }
    let key = cluster.members[&1].data.join("certificate.key");
    let key = if key.exists() { key } else { cluster.members[&2].data.join("certificate.key") };
    let mut check = meridian();
    check.args(["check", "certificates"]).arg(certificates).arg("--key").arg(key);
    run(&mut check).ok();
    let mut sql = meridian();
    sql.args(["sql", "--format", "csv", "--connect", &cluster.addresses()]);
    let sum = feed(&mut sql, "SELECT SUM(balance) AS total FROM bench_recorded;").ok();
    assert_eq!(sum.lines().last(), Some(TOTAL), "{sum}");
    no_lock_is_left(cluster);
    same_on_disk(cluster);
    all
}

fn no_lock_is_left(cluster: &Cluster) {
    cluster.until("no transaction holds a lock", |cluster| {
        let leaders = cluster.leaders();
        if leaders.len() < cluster.plan.groups as usize + 1 {
            return Err(format!("{} groups have a leader", leaders.len()));
        }
        match leaders.values().find(|group| group.lock_holders + group.prepared > 0) {
            None => Ok(()),
            Some(group) => Err(format!("{group:?}")),
        }
    });
}

/// Kills all servers, and compares their replicas on disk.
fn same_on_disk(cluster: &mut Cluster) {
    cluster.stop();
    let mut check = meridian();
    check.args(["check", "replicas"]);
    for member in cluster.members.values().filter(|member| member.data.join("node.toml").exists()) {
        check.arg("--data").arg(&member.data);
    }
    run(&mut check).ok();
}

/// Prints a row of the results table, and appends it to the file named by `MERIDIAN_FAULT_TABLE`.
fn row(fault: &Fault, work: &FinishedWorkload, figures: &Figures) {
    let seconds = |time: Duration| format!("{:.2}", time.as_secs_f64());
    let after = if fault.is_outage { seconds(figures.after) } else { "–".to_owned() };
    let failures = work.ended.stdout.lines().find_map(|line| line.strip_prefix("failures"));
    let failures = failures.unwrap_or_default().trim();
    let verdict = if work.ended.code == Some(0) { "nothing lost" } else { "FAILED" };
    let row = format!(
        "| {} | {} | {} | {} | {} | {} | {} | {} | {failures} | {verdict} |",
        fault.name,
        fault.how,
        work.name,
        figures.commits,
        figures.unknown,
        seconds(figures.stall),
        seconds(figures.back),
        after,
    );
    println!("{row}");
    if let Some(file) = std::env::var_os("MERIDIAN_FAULT_TABLE") {
        let file = std::fs::File::options().create(true).append(true).open(file);
        writeln!(file.expect("the table's file"), "{row}").expect("the table is written");
    }
}

/// Skips the test of a fault that cannot be injected on this machine, and notes it in the table.
#[track_caller]
pub fn cannot(name: &str, why: &str) {
    skip(why);
    if let Some(file) = std::env::var_os("MERIDIAN_FAULT_TABLE") {
        let file = std::fs::File::options().create(true).append(true).open(file);
        writeln!(file.expect("the table's file"), "| {name} | not run: {why} |")
            .expect("the table is written");
    }
}
