//! Runs `deploy/haproxy.cfg` in front of three servers.

use crate::support::node::{Node, until};
use crate::support::ports::free_port;
use crate::support::{Process, repository};
use crate::{client, expect, plain};
use std::io::Write;
use std::process::{Command, Stdio};

#[test]
fn transfers_are_exact_while_each_server_behind_a_load_balancer_is_killed() {
    let port = free_port();
    let address = format!("127.0.0.1:{port}");
    // This also installs HAProxy.
    let mut transfers = client(&address, "python3", "transfers.py");
    let nodes: [Node; 3] = Node::all();
    let mut servers = nodes.each_ref().map(|node| Some(node.start()));
    nodes[0].until_three_voters();

    let mut haproxy = Command::new("haproxy");
    haproxy.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default()));
    haproxy.args(["-db", "-f"]).arg(repository().join("deploy/haproxy.cfg"));
    for Node { number, api, http, .. } in &nodes {
        haproxy.env(format!("MERIDIAN_API_{number}"), format!("127.0.0.1:{api}"));
        haproxy.env(format!("MERIDIAN_HTTP_PORT_{number}"), http.to_string());
    }
    let _haproxy = Process::start(haproxy.env("MERIDIAN_BALANCER", &address));
    until("HAProxy listens", || plain::open(port).is_ok());

    let mut transfers = Process::start(transfers.arg("3").stdin(Stdio::piped()));
    let mut stdin = transfers.stdin().expect("it is piped");
    expect(&mut transfers, "restart");
    for (server, node) in servers.iter_mut().zip(&nodes) {
        // The server stays down until more transfers have committed without it.
        *server = None;
        writeln!(stdin, "go on").expect("the client reads");
        expect(&mut transfers, if node.number == 3 { "done" } else { "restart" });
        *server = Some(node.start());
    }
}
