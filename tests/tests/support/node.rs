//! A server whose ports are known before it starts.

use super::ports::free_port;
use super::{Ended, Process, meridian, run};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

/// The folder and the ports of a server.
pub struct Node {
    pub number: u32,
    pub folder: tempfile::TempDir,
    /// The port of the first node.
    pub first: u16,
    pub port: u16,
    pub http: u16,
    pub api: u16,
}

impl Node {
    pub fn all<const COUNT: usize>() -> [Node; COUNT] {
        let first = free_port();
        std::array::from_fn(|index| Node {
            number: index as u32 + 1,
            folder: tempfile::tempdir().expect("a temporary folder"),
            first,
            port: if index == 0 { first } else { free_port() },
            http: free_port(),
            api: free_port(),
        })
    }

    pub fn command(&self) -> Command {
        let mut command = meridian();
        command.args(["server", "--node", &self.number.to_string()]);
        let ports = [("listen", self.port), ("http", self.http), ("spanner-listen", self.api)];
        command.args(ports.map(|(flag, port)| format!("--{flag}=127.0.0.1:{port}")));
        match self.number {
            1 => command.args(["--init", "--groups=1"]),
            _ => command.arg(format!("--join=127.0.0.1:{}", self.first)),
        };
        command.arg("--data").arg(self.folder.path());
        command
    }

    /// The address for clients of Meridian's own protocol.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn start(&self) -> Process {
        ready(&mut self.command())
    }

    /// Runs a command that connects to this node.
    pub fn ask(&self, words: &[&str]) -> Ended {
        run(meridian().args(words).args(["--connect", &self.address()]))
    }

    /// The state of each group, from `meridian admin groups`.
    pub fn groups(&self) -> Vec<serde_json::Value> {
        let lines = self.ask(&["admin", "groups", "--json"]).ok();
        lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    pub fn until_three_voters(&self) {
        let has_three = |group: &serde_json::Value| group["voters"] == serde_json::json!([1, 2, 3]);
        until("each group has three voters", || self.groups().iter().all(has_three));
    }
}

/// Starts a server, and waits until it is ready.
#[track_caller]
pub fn ready(command: &mut Command) -> Process {
    let mut process = Process::start(command);
    assert!(process.line().is_some_and(|line| line.starts_with("ready: ")));
    process
}

#[track_caller]
pub fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < PATIENCE, "not within {PATIENCE:?}: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Sends an HTTP/1.1 request without a body, and returns the answer in lower case.
pub fn http(port: u16, target: &str, headers: &[&str]) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    let headers = headers.join("\r\n");
    let request = format!("{target} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    answer.to_lowercase()
}
