//! Starts servers on the loopback interface, each in its own process.

use super::{Ended, Process, feed, meridian};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

/// One or three servers, each with its own folder and address.
pub struct Servers {
    folder: tempfile::TempDir,
    running: Vec<Process>,
    addresses: Vec<String>,
}

impl Servers {
    /// Creates a universe with three servers.
    pub fn three() -> Servers {
        Servers::founded(&[])
    }

    /// Creates a universe with three servers. The first server gets additional flags.
    pub fn founded(options: &[&str]) -> Servers {
        Servers::of(3, options)
    }

    /// Creates a universe with one server.
    pub fn one() -> Servers {
        Servers::of(1, &["--replicas", "1"])
    }

    fn of(count: u32, options: &[&str]) -> Servers {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut servers = Servers { folder, running: Vec::new(), addresses: Vec::new() };
        for node in 1..=count {
            let options = if node == 1 { options } else { &[] };
            let (process, address) = servers.start(node, "127.0.0.1:0", options);
            servers.running.push(process);
            servers.addresses.push(address);
        }
        servers
    }

    /// Starts a server, waits until it can serve requests, and returns its address.
    #[track_caller]
    fn start(&self, node: u32, listen: &str, options: &[&str]) -> (Process, String) {
        let mut command = meridian();
        command.args(["server", "--node", &node.to_string(), "--listen", listen]);
        command.args(["--http", "off", "--zone", &format!("z{node}")]);
        command.arg("--data").arg(self.beside(&format!("n{node}")));
        match node {
            1 => command.arg("--init"),
            _ => command.args(["--join", &self.addresses[0]]),
        };
        command.args(options);
        let mut process = Process::start(&mut command);
        let line = process.line().unwrap_or_default();
        // The line has the form `ready: n1 at 127.0.0.1:7101`, possibly followed by more text.
        let place = line.strip_prefix(&format!("ready: n{node} at ")).unwrap_or_default();
        let address = place.split([',', ' ']).next().unwrap_or_default().to_owned();
        assert!(!address.is_empty(), "expected a ready line, found `{line}`");
        (process, address)
    }

    /// Kills the last server with `kill -9`.
    pub fn kill_last(&mut self) {
        self.running.pop().expect("a server runs").kill();
    }

    /// Kills a server with `kill -9`, and restarts it at the same address.
    #[track_caller]
    pub fn restart(&mut self, node: u32, options: &[&str]) {
        let place = node as usize - 1;
        self.running.remove(place).kill();
        let (process, _) = self.start(node, &self.addresses[place], options);
        self.running.insert(place, process);
    }

    /// The path of a file next to the servers' folders.
    pub fn beside(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The addresses of all servers, separated by commas.
    pub fn all(&self) -> String {
        self.addresses.join(",")
    }

    /// A command that runs the binary and connects to the addresses in `connect`.
    pub fn command(&self, words: &[&str], connect: &str) -> Command {
        let mut command = meridian();
        command.args(words).args(["--connect", connect]);
        command
    }

    /// Runs statements on one server.
    pub fn sql(&self, node: usize, script: &str) -> Ended {
        let address = &self.addresses[node - 1];
        feed(self.command(&["sql", "--format", "csv"], address).args(["-f", "-"]), script)
    }

    /// Waits for a condition.
    #[track_caller]
    pub fn until(&self, what: &str, is_so: impl Fn() -> bool) {
        let began = Instant::now();
        while !is_so() {
            assert!(began.elapsed() < PATIENCE, "not within {PATIENCE:?}: {what}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}
