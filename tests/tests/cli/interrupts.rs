//! A command that serves ends at a Ctrl-C that directly follows its first line.

use crate::support::meridian;
use crate::support::ports::free_port;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, BufRead, BufReader};

/// The time between the first line and the wait for a signal is short, so one start proves little.
const STARTS: usize = 10;

/// A lost signal makes this wait until the test runner ends it.
fn ends_after_its_first_line(words: &str) {
    for _ in 0..STARTS {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (output, writer) = io::pipe().expect("a pipe");
        let mut child = meridian()
            .args(words.split(' '))
            .current_dir(folder.path())
            .env("TMPDIR", folder.path())
            .stderr(writer.try_clone().expect("a second end"))
            .stdout(writer)
            .spawn()
            .expect("the binary runs");
        let mut lines = BufReader::new(output).lines().map_while(Result::ok);
        let first = lines.next().expect("a first line");
        kill_process(Pid::from_child(&child), Signal::INT).expect("it can be signalled");
        let rest: Vec<String> = lines.collect();
        let status = child.wait().expect("it is ours to wait for");
        assert_eq!(status.code(), Some(0), "{first}\n{}", rest.join("\n"));
    }
}

#[test]
fn a_time_master_ends() {
    ends_after_its_first_line("timemaster --kind gps --listen 127.0.0.1:0");
}

#[test]
fn a_server_ends() {
    let port = free_port();
    ends_after_its_first_line(&format!(
        "server --data n1 --node 1 --init --listen 127.0.0.1:{port} --http off"
    ));
}

#[test]
fn an_emulator_ends() {
    ends_after_its_first_line("emulator --host-port 127.0.0.1:0 --rest-port 0");
}
