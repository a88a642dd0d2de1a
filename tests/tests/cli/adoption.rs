//! A folder becomes a cluster, and the cluster grows.

use crate::levels::unpack;
use crate::support::node::{Node, http, ready, until};
use crate::support::{Process, meridian, run};
use client::{Cluster, ConnectOptions};
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Moves a folder of an earlier release into a node's empty folder.
fn put_folder(level: u32, name: &str, into: &Path) {
    let unpacked = tempfile::tempdir().expect("a temporary folder");
    fs::rename(unpack(level, name, unpacked.path()), into).expect("both are temporary folders");
}

/// The lines of a dump, without its comments.
fn dump(target: [&str; 2]) -> Vec<String> {
    let dump = run(meridian().arg("dump").args(target)).ok();
    dump.lines().filter(|line| !line.starts_with("--")).map(str::to_owned).collect()
}

/// Inserts rows into `log` until it is told to stop, and counts them.
#[tokio::main(flavor = "current_thread")]
async fn write(address: String, written: &AtomicUsize, stop: &AtomicBool) {
    let cluster = Cluster::connect(&[address], ConnectOptions::default()).await;
    let cluster = cluster.expect("it connects");
    let mut session = cluster.database().session();
    while !stop.load(Ordering::Relaxed) {
        let insert = format!("INSERT INTO log (id) VALUES ({})", written.load(Ordering::Relaxed));
        session.execute(&insert).await.expect("no write fails while the cluster grows");
        written.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn a_folder_of_an_earlier_release_becomes_three_servers_under_a_writer() {
    for (level, name) in [(4, "one"), (1, "three")] {
        let [first, second, third] = Node::all();
        put_folder(level, name, first.folder.path());
        let folder = ["--data", first.folder.path().to_str().expect("a path in UTF-8")];
        let before = dump(folder);
        let mut unasked = meridian();
        let refused = run(unasked.args(["server", "--node=1", "--join=127.0.0.1:1"]).args(folder));
        assert!(refused.stderr.contains("start with --node 1 --init"), "{refused:?}");

        let founder = first.start();
        first.ask(&["sql", "-e", "CREATE TABLE log (id INT64) PRIMARY KEY (id)"]).ok();
        let (written, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
        let _others = std::thread::scope(|scope| {
            scope.spawn(|| write(first.address(), &written, &stop));
            let grown = scope.spawn(|| {
                until("the client writes", || written.load(Ordering::Relaxed) > 0);
                let others = [second.start(), third.start()];
                first.until_three_voters();
                others
            });
            let grown = grown.join();
            stop.store(true, Ordering::Relaxed);
            grown.expect("the cluster grows")
        });

        // Only the new servers can answer now.
        drop(founder);
        let script = "SELECT COUNT(*) AS n FROM log; DROP TABLE log";
        let counted = third.ask(&["sql", "--format=csv", "-e", script]).ok();
        assert_eq!(counted, format!("n\n{}\n", written.into_inner()));
        assert_eq!(dump(["--connect", &second.address()]), before);
        run(meridian().args(["sql", "-e", "SELECT 1"]).args(folder)).fails(&["to a server"]);
    }
}

/// A replica that has left a group keeps a configuration in which it votes.
#[test]
fn servers_stay_ready_when_their_replicas_move_to_new_servers() {
    let nodes: [Node; 5] = Node::all();
    let _old: Vec<Process> = nodes[..3].iter().map(Node::start).collect();
    nodes[0].until_three_voters();
    let _new: Vec<Process> = nodes[3..].iter().map(Node::start).collect();
    let has_moved = |group: &serde_json::Value| group["voters"] != serde_json::json!([1, 2, 3]);
    until("a replica moves", || nodes[0].groups().iter().any(has_moved));
    // A voter counts as current for three seconds.
    let moved = std::time::Instant::now();
    let is_ready = |node: &Node| http(node.http, "GET /readyz", &["Host: x"]).contains(" 200 ");
    until("all are ready", || nodes.iter().all(is_ready) && moved.elapsed().as_secs() >= 4);
}

#[test]
fn a_server_joins_through_one_without_a_replica_of_the_root_group() {
    let [first, second, mut third] = Node::all();
    let _old = [ready(first.command().arg("--replicas=1")), second.start()];
    let voters = || Vec::from_iter(first.groups().iter().map(|group| group["voters"].to_string()));
    let is_settled = |voters: Vec<String>| voters == ["[1]", "[2]"] || voters == ["[2]", "[1]"];
    until("each server has one group", || is_settled(voters()));
    third.first = if voters()[0] == "[1]" { second.port } else { first.port };
    let _new = Process::start(&mut third.command());
    until("it has joined", || first.ask(&["admin", "status"]).stdout.contains(&third.address()));
}
