//! Starts, signals, restarts and wipes a cluster's servers. All processes and folders are removed
//! at the end of a test, even after a panic.

use crate::support::ports::{free_port, reserve};
use crate::support::{Ended, binary, meridian, run};
use rpc::security::Security;
use rpc::{Connections, Faults};
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// If a step takes longer than this, the test fails.
pub const PATIENCE: Duration = Duration::from_secs(60);
pub const LOOK_EVERY: Duration = Duration::from_millis(20);
/// The number of lines to show from the end of each log if a test fails.
const LINES_SHOWN: usize = 25;

/// While measurements for the fault table are being taken, this lock allows only one cluster at a
/// time. Two clusters would disturb each other's measurements.
static ONE: Mutex<()> = Mutex::new(());

/// The configuration of a new cluster.
#[derive(Clone)]
pub struct Plan {
    pub nodes: u32,
    pub replicas: u32,
    pub groups: u32,
    pub clock: &'static str,
    /// Additional flags for all servers.
    pub flags: &'static [&'static str],
}

impl Default for Plan {
    fn default() -> Plan {
        Plan { nodes: 3, replicas: 3, groups: 4, clock: "local", flags: &[] }
    }
}

/// A server and its process.
pub struct Member {
    pub address: String,
    pub data: PathBuf,
    /// A prefix for the command that starts the process, for example to run it in another network
    /// namespace.
    pub within: Vec<String>,
    pub clock: String,
    /// The port of its metrics.
    pub http: u16,
    /// Additional flags for this server.
    pub flags: Vec<String>,
    child: Option<Child>,
}

pub struct Cluster {
    pub plan: Plan,
    pub members: BTreeMap<u32, Member>,
    pub connections: Connections,
    pub runtime: tokio::runtime::Runtime,
    folder: tempfile::TempDir,
    _one: Option<MutexGuard<'static, ()>>,
}

impl Cluster {
    /// Starts a cluster, and waits until every group has its replicas and a leader.
    pub fn start(plan: Plan) -> Cluster {
        let mut cluster = Cluster::of(plan);
        for node in 1..=cluster.plan.nodes {
            cluster.add(node, None);
        }
        cluster.found();
        cluster
    }

    /// Creates a cluster with no servers.
    pub fn of(plan: Plan) -> Cluster {
        let is_measured = std::env::var_os("MERIDIAN_FAULT_TABLE").is_some();
        let one = is_measured.then(|| ONE.lock().unwrap_or_else(PoisonError::into_inner));
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let faults = Arc::new(Faults::new(1));
        Cluster {
            plan,
            members: BTreeMap::new(),
            connections: Connections::new(Security::Plaintext, faults, 1),
            runtime,
            folder: tempfile::tempdir().expect("a temporary folder"),
            _one: one,
        }
    }

    /// Adds a server without starting it. It uses the loopback interface unless `address` is given.
    pub fn add(&mut self, node: u32, address: Option<String>) {
        let address = address.unwrap_or_else(|| format!("127.0.0.1:{}", free_port()));
        let data = self.path(&format!("n{node}"));
        let clock = self.plan.clock.to_owned();
        let (within, flags) = (Vec::new(), Vec::new());
        let member = Member { address, data, within, clock, http: free_port(), flags, child: None };
        self.members.insert(node, member);
    }

    /// Starts all servers, the first one with --init. Waits until they can serve requests.
    pub fn found(&mut self) {
        let begun = Instant::now();
        let all: Vec<u32> = self.members.keys().copied().collect();
        for node in &all {
            self.run(*node);
        }
        self.settled(&all);
        println!("{} servers serve after {} ms", all.len(), begun.elapsed().as_millis());
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The addresses of all servers, for `--connect`.
    pub fn addresses(&self) -> String {
        let all: Vec<&str> = self.members.values().map(|member| member.address.as_str()).collect();
        all.join(",")
    }

    /// Runs a command with `--connect`.
    pub fn command(&self, words: &[&str]) -> Ended {
        run(meridian().args(words).args(["--connect", &self.addresses()]))
    }

    /// Starts a server without waiting for it.
    pub fn run(&mut self, node: u32) {
        let mut command = self.server(node);
        let out = self.log(node, "out");
        // The server exits when its standard input is closed, so it does not outlive this process.
        let command = command.stdin(Stdio::piped()).stdout(out).stderr(self.log(node, "log"));
        let child = command.process_group(0).spawn().expect("the binary runs");
        self.member(node).child = Some(child);
    }

    fn server(&self, node: u32) -> Command {
        let member = &self.members[&node];
        let mut command = match member.within.split_first() {
            None => meridian(),
            Some((first, rest)) => {
                let mut command = Command::new(first);
                command.args(rest).arg(binary());
                command
            }
        };
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("MERIDIAN_") {
                command.env_remove(name);
            }
        }
        command.args(["server", "--until-stdin-closes", "--allow-faults"]);
        command.arg(format!("--http=127.0.0.1:{}", member.http)).args(&member.flags);
        command.args(["--node", &node.to_string(), "--zone", zone_of(node)]);
        command.args(["--listen", &member.address, "--clock", &member.clock]);
        command.arg("--data").arg(&member.data).args(self.plan.flags);
        if !member.address.starts_with("127.") {
            command.arg("--insecure");
        }
        match node {
            1 => {
                let (groups, replicas) =
                    (self.plan.groups.to_string(), self.plan.replicas.to_string());
                command.args(["--init", "--groups", &groups, "--replicas", &replicas]);
            }
            _ => {
                command.args(["--join", &self.members[&1].address]);
            }
        }
        command
    }

    fn log(&self, node: u32, kind: &str) -> File {
        let name = self.path(&format!("n{node}.{kind}"));
        File::options().create(true).append(true).open(name).expect("a log")
    }

    pub fn logged(&self, node: u32) -> String {
        std::fs::read_to_string(self.path(&format!("n{node}.log"))).unwrap_or_default()
    }

    pub fn member(&mut self, node: u32) -> &mut Member {
        self.members.get_mut(&node).expect("the server exists")
    }

    pub fn runs(&self, node: u32) -> bool {
        self.members[&node].child.is_some()
    }

    pub fn running(&self) -> Vec<u32> {
        self.members.keys().copied().filter(|node| self.runs(*node)).collect()
    }

    pub fn pid(&self, node: u32) -> u32 {
        self.members[&node].child.as_ref().expect("it runs").id()
    }

    pub fn kill(&mut self, node: u32) {
        let mut child = self.member(node).child.take().expect("it runs");
        child.kill().expect("it can be killed");
        child.wait().expect("it is ours to wait for");
    }

    pub fn signal(&self, node: u32, signal: &str) {
        signal_to(self.pid(node), signal);
    }

    pub fn goes_on(&mut self, node: u32) -> bool {
        let child = self.member(node).child.as_mut().expect("it runs");
        child.try_wait().expect("it is ours to wait for").is_none()
    }

    /// Waits until a server has exited on its own.
    #[track_caller]
    pub fn ended(&mut self, node: u32) -> ExitStatus {
        let begun = Instant::now();
        loop {
            let child = self.member(node).child.as_mut().expect("it runs");
            if let Some(status) = child.try_wait().expect("it is ours to wait for") {
                self.member(node).child = None;
                return status;
            }
            assert!(begun.elapsed() < PATIENCE, "n{node} still runs");
            sleep(LOOK_EVERY);
        }
    }

    /// Removes a stopped server's data.
    pub fn wipe(&mut self, node: u32) {
        assert!(!self.runs(node));
        std::fs::remove_dir_all(&self.members[&node].data).expect("its folder");
    }

    /// Kills all servers in quick succession.
    pub fn stop(&mut self) {
        for node in self.running() {
            self.kill(node);
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.stop();
        if std::thread::panicking() {
            for node in self.members.keys() {
                let log = self.logged(*node);
                let lines: Vec<&str> = log.lines().collect();
                let last = &lines[lines.len().saturating_sub(LINES_SHOWN)..];
                println!("---- the end of the log of n{node}\n{}", last.join("\n"));
            }
        }
    }
}

/// A node's zone. Each node has its own.
pub fn zone_of(node: u32) -> &'static str {
    ["a", "b", "c", "d", "e"][node as usize - 1]
}

pub fn signal_to(pid: u32, signal: &str) {
    let sent = Command::new("kill").args([signal, &pid.to_string()]).status();
    assert!(sent.is_ok_and(|status| status.success()), "process {pid} can be signalled");
}

/// `reserve` keeps no per-process state, so another process would get the same answer.
#[test]
fn a_port_without_its_server_is_not_chosen_again() {
    let port = free_port();
    assert!(reserve(port).is_none());
    assert_ne!(free_port(), port);
}
