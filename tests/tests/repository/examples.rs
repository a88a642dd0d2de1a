//! Runs the Rust API examples in `client/examples/`.

use crate::support::servers::Servers;
use crate::support::{Process, folder_of_builds, run};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

/// A command that runs an example. `make test` builds them.
fn example(name: &str) -> Command {
    Command::new(folder_of_builds().join("examples").join(name))
}

#[test]
fn a_program_embeds_a_universe() {
    let printed = run(&mut example("embedded")).ok();
    assert!(printed.ends_with("2 books with 312 pages\n"), "{printed}");
}

#[test]
fn transfers_keep_the_sum() {
    assert_eq!(run(&mut example("bank")).ok(), "160 transfers; the sum is 500\n");
}

#[test]
fn a_program_reads_the_past() {
    let printed = run(&mut example("stale_reads")).ok();
    let prices: Vec<&str> = printed.lines().filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(prices[..3], ["100", "120", "90"], "{printed}");
    assert_eq!(prices.last(), Some(&"90"), "{printed}");
}

/// Sends a request without a body, and returns the last line of the response.
fn ask(address: &str, method: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("the service listens");
    let request = format!("{method} {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("it reads the request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    answer.lines().last().unwrap_or_default().to_owned()
}

/// Starts the web service on a universe, and counts visits.
fn count_visits(universe: &str) {
    let mut command = example("axum_service");
    let mut service =
        Process::start(command.env("UNIVERSE", universe).env("LISTEN", "127.0.0.1:0"));
    let line = service.line().expect("it says where it listens");
    let address = line.strip_prefix("listening on http://").expect(&line);
    for count in ["1", "2"] {
        assert_eq!(ask(address, "POST", "/visits/home"), count);
    }
    assert_eq!(ask(address, "GET", "/visits/home"), "2");
    assert_eq!(ask(address, "GET", "/visits/other"), "0");
    assert_eq!(service.interrupt().1, Some(0));
}

#[test]
fn one_setting_decides_whether_a_service_is_embedded_or_connected() {
    count_visits("temporary");
    let servers = Servers::three();
    count_visits(&format!("meridian://{}", servers.all()));
}
