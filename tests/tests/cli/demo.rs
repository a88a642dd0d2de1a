//! Tests that the `meridian demo` cluster serves clients and operators. No matter how the demo
//! exits, it leaves no processes behind. After Ctrl-C, it leaves no temporary files either.

use crate::support::ports::free_port;
use crate::support::skip::skip;
use crate::support::{Process, binary, feed, meridian, repository, run};
use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use tokio_postgres::NoTls;

/// Allows only one demo at a time, because each demo looks for free ports.
fn alone_here() -> File {
    let lock = File::open(binary()).expect("the binary exists");
    lock.lock().expect("it can be locked");
    lock
}

const PATIENCE: Duration = Duration::from_secs(60);

/// A command that runs the binary without the user's `MERIDIAN_` variables, and with its own folder
/// for temporary files.
fn alone(temporary: &Path) -> Command {
    let mut command = meridian();
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("MERIDIAN_") {
            command.env_remove(name);
        }
    }
    command.env("TMPDIR", temporary);
    command
}

/// A node, as the demo prints it.
#[derive(Debug)]
struct Node {
    address: String,
    process: PathBuf,
}

impl Node {
    fn of(line: &str) -> Option<Node> {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [name, address, "zone", _, "pid", pid] if name.starts_with('n') => {
                Some(Node { address: (*address).to_owned(), process: Path::new("/proc").join(pid) })
            }
            _ => None,
        }
    }

    /// Whether the process is running. A process that has exited may linger as a zombie, which does
    /// not count.
    fn runs(&self) -> bool {
        let state = std::fs::read_to_string(self.process.join("stat")).unwrap_or_default();
        let after_name = state.rsplit_once(')').map_or("", |(_, rest)| rest);
        !matches!(after_name.split_whitespace().next(), None | Some("Z" | "X"))
    }
}

/// A running demo and its nodes.
struct Demo {
    process: Process,
    nodes: Vec<Node>,
    /// The address that it prints for psql.
    postgres: Option<String>,
    temporary: tempfile::TempDir,
}

impl Demo {
    fn start(more: &[&str]) -> Demo {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let mut command = alone(temporary.path());
        let mut process = Process::start(command.arg("demo").args(more));
        let (mut nodes, mut postgres) = (Vec::new(), None);
        loop {
            let line = process.line().expect("the demo serves");
            match Node::of(&line) {
                Some(node) => nodes.push(node),
                None if line.starts_with("Press Ctrl-C") => break,
                None => postgres = postgres.or(line.strip_prefix("  psql ").map(str::to_owned)),
            }
        }
        Demo { process, nodes, postgres, temporary }
    }

    /// Runs a command on one of the nodes, and returns its output.
    #[track_caller]
    fn ask(&self, node: usize, words: &[&str]) -> String {
        let mut command = alone(self.temporary.path());
        run(command.args(words).args(["--connect", &self.nodes[node].address])).ok()
    }

    #[track_caller]
    fn json(&self, node: usize, words: &[&str]) -> Vec<serde_json::Value> {
        let text = self.ask(node, &[words, &["--json"]].concat());
        text.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect()
    }

    /// Whether a command succeeds on one of the nodes.
    fn says(&self, node: usize, words: &[&str]) -> bool {
        let mut command = alone(self.temporary.path());
        run(command.args(words).args(["--connect", &self.nodes[node].address])).code == Some(0)
    }

    fn folders(&self) -> Vec<PathBuf> {
        let entries = self.temporary.path().read_dir().expect("the test's own");
        entries.map(|entry| entry.expect("it can be read").path()).collect()
    }
}

#[track_caller]
fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < PATIENCE, "not within {PATIENCE:?}: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Only the ports and the process ids differ from the page.
#[test]
fn the_session_of_the_readme_survives_its_leader() {
    if Command::new("psql").arg("--version").output().is_err() {
        return skip("psql is not installed");
    }
    let page = std::fs::read_to_string(repository().join("README.md")).expect("the page exists");
    let session = page.split("```console\n").nth(1).and_then(|rest| rest.split("```").next());
    let (start, typed) = session.and_then(|of| of.split_once("$ psql ")).expect("a session");
    let _one = alone_here();
    let port = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr());
    let port = port.expect("a free port").to_string();
    let start = start.replace("127.0.0.1:5432", &port);
    let command = start.lines().next().and_then(|line| line.strip_prefix("$ meridian demo "));
    let demo =
        Demo::start(&Vec::from_iter(command.expect("a demo").split(' ').filter(|of| *of != "&")));
    let shown = Vec::from_iter(start.lines().filter_map(Node::of));
    assert_eq!(shown.len(), demo.nodes.len());

    let pid = |node: &Node| node.process.file_name().expect("an id").display().to_string();
    let typed = typed
        .replace(
            &format!("kill -9 {}", pid(&shown[1])),
            &format!("kill -9 {}", pid(&demo.nodes[1])),
        )
        .replace("127.0.0.1:5432", &port)
        .replace(
            &format!("--connect {}", shown[0].address),
            &format!("--connect {}", demo.nodes[0].address),
        )
        .replace("\\! meridian", &format!("\\! '{}'", binary().display()));
    assert!(typed.contains(&format!("kill -9 {}\n", pid(&demo.nodes[1]))), "{typed}");
    let (arguments, lines) = typed.split_once('\n').expect("statements");
    let (input, output): (Vec<&str>, Vec<&str>) =
        lines.lines().partition(|of| of.starts_with("postgres="));
    let input = input.iter().map(|line| format!("{}\n", &line["postgres=# ".len()..]));
    let input = input.collect::<String>() + "SHOW RANGES FROM account;\n";
    let mut psql = Command::new("psql");
    let printed =
        feed(psql.args(["-X", "-vON_ERROR_STOP=1"]).args(arguments.split(' ')), &input).ok();
    let mut printed = Vec::from_iter(printed.lines());
    assert!(printed.pop().is_some_and(|range| range.ends_with("|g1")), "g1 has the rows");
    assert_eq!(printed, output);
    until("n2 has ended", || !demo.nodes[1].runs());
}

#[test]
fn three_nodes_serve_and_leave_nothing() {
    let _one = alone_here();
    let demo = Demo::start(&["--nodes", "3", "--zones", "x,y,z"]);
    assert_eq!(demo.nodes.len(), 3);
    assert!(demo.nodes.iter().all(Node::runs), "{:?}", demo.nodes);
    assert_eq!(demo.folders().len(), 1);

    // Clients can connect to any node.
    let table = "CREATE TABLE t (id INT64 NOT NULL, v STRING(10)) PRIMARY KEY (id);
                 INSERT INTO t (id, v) VALUES (1, 'one'), (2, 'two');";
    demo.ask(0, &["sql", "-e", table]);
    let rows = demo.ask(2, &["sql", "--format", "csv", "-e", "SELECT v FROM t ORDER BY id"]);
    assert_eq!(rows, "v\none\ntwo\n");

    // Operators can connect to any node too.
    until("it is healthy, which also needs 1 GiB of free disk space", || {
        demo.says(1, &["admin", "status", "--check"])
    });
    let status = &demo.json(1, &["admin", "status"])[0];
    assert_eq!(status["groups"]["total"], 5);
    let zones: Vec<&str> = demo_zones(status);
    assert_eq!(zones, ["x", "y", "z"]);
    assert_eq!(demo.json(2, &["admin", "nodes"]).len(), 3);
    let groups = demo.json(2, &["admin", "groups"]);
    assert!(
        groups.iter().all(|group| group["voters"] == serde_json::json!([1, 2, 3])),
        "{groups:?}"
    );
    // A busy server may miss one request, so retry the command.
    until("every clock has a bound", || {
        demo.json(0, &["admin", "clock"]).iter().all(|clock| clock["epsilon_us"].is_u64())
    });
    until("all replicas of g1 answer", || {
        let group = &demo.json(0, &["admin", "group", "g1"])[0];
        group["replicas"].as_array().map(Vec::len) == Some(3)
    });
    until("all nodes answer", || demo.ask(1, &["admin", "status"]).contains("3, all answer"));
    let group = demo.ask(1, &["admin", "group", "1"]);
    assert!(group.contains("voters n1, n2, n3"), "{group}");
    until("g1 has a leader", || demo.says(1, &["admin", "group", "1", "--locks"]));

    // Ctrl-C stops all of the demo's processes and removes the data.
    let Demo { process, nodes, temporary, .. } = demo;
    let (_, code) = process.interrupt();
    assert_eq!(code, Some(0));
    assert!(!nodes.iter().any(Node::runs), "a node still runs");
    assert_eq!(temporary.path().read_dir().expect("the test's own").count(), 0);
}

fn demo_zones(status: &serde_json::Value) -> Vec<&str> {
    let nodes = status["nodes"].as_array().expect("a list");
    nodes.iter().filter_map(|node| node["zone"].as_str()).collect()
}

#[test]
fn leaders_go_where_they_are_told() {
    let _one = alone_here();
    let demo = Demo::start(&[]);
    // One of the nodes is already g2's leader, so at least two of these commands must move the
    // leadership. The cluster may move it again to balance the load.
    for node in 1..=3 {
        let moved = &demo.json(0, &["admin", "move-leader", "2", &format!("n{node}")])[0];
        assert_eq!((&moved["done"], &moved["leader"]), (&true.into(), &node.into()), "{moved}");
    }
    let drained = &demo.json(0, &["admin", "drain", "2"])[0];
    assert_eq!((&drained["done"], &drained["draining"]), (&true.into(), &true.into()));
    // The cluster may move a leader to balance the load, which briefly leaves the group without
    // one.
    until("other nodes lead all groups", || {
        let groups = demo.json(0, &["admin", "groups"]);
        groups.iter().all(|group| group["leader"].is_u64() && group["leader"] != 2)
    });
    // The node that answers may learn of the change slightly later.
    until("the status shows it", || {
        demo.ask(0, &["admin", "status"]).contains("note: n2 is draining")
    });
    demo.ask(0, &["admin", "drain", "2", "--off"]);
    until("it is active again", || demo.json(0, &["admin", "nodes"])[1]["state"] == "active");

    let refused = |words: &[&str]| {
        let mut command = alone(demo.temporary.path());
        run(command.arg("admin").args(words).args(["--connect", &demo.nodes[0].address]))
    };
    refused(&["move-leader", "77", "1"]).fails(&["unknown group g77", "g4"]);
    refused(&["drain", "9"]).fails(&["unknown node n9", "n1 (zone a)"]);
    refused(&["replace-node", "3"]).fails(&["n3 answers", "--force"]);
}

#[test]
fn nodes_do_not_outlive_a_demo_that_is_killed() {
    let _one = alone_here();
    let Demo { process, nodes, temporary: _temporary, .. } = Demo::start(&[]);
    process.kill();
    until("all nodes end", || !nodes.iter().any(Node::runs));
}

#[test]
fn a_folder_that_is_named_stays_and_comes_back() {
    let _one = alone_here();
    let own = tempfile::tempdir().expect("a temporary folder");
    let data = own.path().join("data");
    let data = data.to_str().expect("it has a plain name");
    let demo = Demo::start(&["--data", data]);
    let table =
        "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id); INSERT INTO t (id) VALUES (7);";
    demo.ask(0, &["sql", "-e", table]);
    assert!(demo.folders().is_empty(), "nothing is temporary");
    let (_, code) = demo.process.interrupt();
    assert_eq!(code, Some(0));
    let demo = Demo::start(&["--data", data]);
    let rows = demo.ask(1, &["sql", "--format", "csv", "-e", "SELECT id FROM t"]);
    assert_eq!(rows, "id\n7\n");
}

#[test]
fn a_node_that_does_not_start_is_named_and_the_others_end() {
    let _one = alone_here();
    let temporary = tempfile::tempdir().expect("a temporary folder");
    let data = temporary.path().join("data");
    std::fs::create_dir(&data).expect("a folder");
    std::fs::write(data.join("n2"), "not a folder").expect("a file");
    let mut command = alone(temporary.path());
    run(command.arg("demo").arg("--data").arg(&data))
        .fails(&["n2 has ended (exit code 1)", "n2.log"]);

    let taken = TcpListener::bind("127.0.0.1:0").expect("there is a port");
    let port = taken.local_addr().expect("it is bound").port().to_string();
    let mut command = alone(temporary.path());
    let ended = run(command.args(["demo", "--nodes", "1", "--base-port", &port]));
    ended.fails(&[&format!("port {port} is in use")]);
}

#[test]
fn the_lease_changes_while_the_cluster_runs_and_the_status_shows_distances() {
    let _alone = alone_here();
    let demo = Demo::start(&[]);
    let status = || demo.json(0, &["admin", "status"]).remove(0);
    until("three round trips", || {
        status()["round_trips"][2]["zones"] == serde_json::json!(["b", "c"])
    });
    for (length, ms) in [("3s", 3_000), ("500ms", 500)] {
        demo.ask(1, &["admin", "lease", length]);
        until("the new lease", || status()["lease_ms"] == ms);
        until("a healthy cluster", || demo.says(2, &["admin", "status", "--check"]));
    }
    for length in ["499ms", "31s", "soon"] {
        assert!(!demo.says(0, &["admin", "lease", length]), "{length}");
    }
}

#[test]
fn three_continents_serve_transfers_and_outlive_a_region() {
    let _alone = alone_here();
    let demo = Demo::start(&["--regions", "three-continents", "--groups", "2"]);
    let status = demo.json(0, &["admin", "status"]).remove(0);
    let widest = &status["round_trips"][0];
    assert_eq!(widest["zones"], serde_json::json!(["asia", "eu"]));
    assert!(widest["us"].as_u64() >= Some(220_000), "{status}");
    let from_europe =
        |sql| demo.ask(1, &["--delays=n1=40ms,n3=110ms", "sql", "--format", "csv", "-e", sql]);
    from_europe(
        "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id); INSERT t (id, n) VALUES (1, 9), (2, 0);
         MOVE DIRECTORY t (1) TO GROUP 1; MOVE DIRECTORY t (2) TO GROUP 2",
    );
    let transfer =
        "UPDATE t SET n = n + IF(id = 1, -1, 1) WHERE id IN (1, 2); SELECT n FROM t ORDER BY id";
    assert_eq!(from_europe(transfer), "n\n8\n1\n");
    let pid = demo.nodes[0].process.file_name().expect("a process id");
    run(Command::new("kill").arg("-9").arg(pid)).ok();
    assert_eq!(from_europe(transfer), "n\n7\n2\n");
}

#[tokio::test]
async fn the_address_for_psql_takes_the_statements_of_postgres() {
    let _alone = alone_here();
    let demo = Demo::start(&["--pg-listen", &format!("127.0.0.1:{}", free_port())]);
    let address = demo.postgres.as_deref().expect("the demo prints an address");
    let (client, connection) = tokio_postgres::connect(address, NoTls).await.expect(address);
    tokio::spawn(connection);
    let create = "CREATE TABLE account (id serial PRIMARY KEY, tags text[], notes jsonb)";
    client.batch_execute(create).await.expect(create);
}
