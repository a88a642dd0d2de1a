//! Users through the command: the first one, secrets, and certificates (U2 to U8).

use crate::support::node::{Node, ready, until};
use crate::support::{Ended, Process, feed, meridian, repository, run};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const MARKER: &str = "marker-5ecret-passw0rd";

/// The files of `scripts/certificates.sh`.
struct Certificates(tempfile::TempDir);

impl Certificates {
    fn new(orders: &[&str]) -> Certificates {
        let folder = tempfile::tempdir().expect("a temporary folder");
        for order in ["ca"].iter().chain(orders) {
            let mut script = Command::new(repository().join("scripts/certificates.sh"));
            run(script.arg(folder.path()).args(order.split(' '))).ok();
        }
        Certificates(folder)
    }

    fn flags(&self, name: &str) -> Vec<String> {
        let files = [("cert", name, "crt"), ("key", name, "key"), ("ca", "ca", "crt")];
        let folder = self.0.path().display();
        files.map(|(flag, name, kind)| format!("--tls-{flag}={folder}/{name}.{kind}")).into()
    }

    fn start(&self, node: &Node) -> Process {
        ready(node.command().args(self.flags(&format!("n{}", node.number))))
    }

    fn ask(&self, node: &Node, name: &str, words: &[&str]) -> Ended {
        run(meridian().args(words).args(["--connect", &node.address()]).args(self.flags(name)))
    }
}

fn password_file(folder: &Path) -> String {
    let file = folder.join("password");
    fs::write(&file, format!("{MARKER}\r\n")).expect("a temporary file");
    file.display().to_string()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = folder.read_dir().expect("a folder").map(|entry| entry.expect("an entry").path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

#[test]
fn a_running_universe_gets_users_and_a_removed_node_loses_its_rights() {
    let certificates =
        Certificates::new(&["node 1 127.0.0.1", "node 2 127.0.0.1", "client app", "client guest"]);
    let [first, second] = Node::all();
    let _first = certificates.start(&first);
    // A replica that has left n1 could return only after half a minute.
    certificates.ask(&first, "guest", &["admin", "placement", "--pause"]).ok();
    let _second = certificates.start(&second);
    let show = |name| certificates.ask(&first, name, &["sql", "-e", "SHOW TABLES"]);
    show("guest").ok();
    show("n2").ok();

    certificates.ask(&first, "guest", &["admin", "decommission", "n2", "--no-wait"]).ok();
    certificates.ask(&first, "guest", &["admin", "placement", "--resume"]).ok();
    until("n2's certificate is refused", || show("n2").stderr.contains("was removed"));

    let file = password_file(certificates.0.path());
    let init = ["admin", "users", "init", "ada", "--adopt=app", "--password-file", &file];
    certificates.ask(&first, "app", &init).ok();
    show("app").ok();
    show("n1").ok();
    show("guest").fails(&["`guest`, who is not a user"]);
    show("n2").fails(&["was removed"]);
    certificates.ask(&first, "app", &init).fails(&["already has users"]);
    certificates.ask(&first, "app", &["sql", "-e", "CREATE USER guest"]).ok();
    certificates.ask(&first, "guest", &["admin", "status"]).fails(&["needs MONITOR or ADMIN"]);
    let history = certificates.ask(&first, "app", &["sql", "-e", "SHOW USER HISTORY"]).ok();
    assert!(history.contains("ada"), "{history}");
}

#[test]
fn users_and_insecure_exclude_each_other() {
    let [node] = Node::all();
    let server = ready(node.command().arg("--insecure"));
    node.ask(&["sql", "-e", "CREATE USER ada ADMIN"]).fails(&["exclude each other"]);
    drop(server);
    let server = node.start();
    node.ask(&["sql", "-e", "CREATE USER ada"]).fails(&["must be ADMIN"]);
    node.ask(&["sql", "-e", "CREATE USER ada ADMIN"]).ok();
    drop(server);
    let refused = run(node.command().arg("--insecure"));
    assert!(refused.stderr.contains("exclude each other"), "{refused:?}");
}

/// U17.
#[test]
fn administration_that_runs_in_the_client_is_logged() {
    let certificates = Certificates::new(&["node 1 127.0.0.1", "client app"]);
    let [node] = Node::all();
    let _server = certificates.start(&node);
    let log = node.folder.path().join("access.log");
    let logged = |words: &[&str]| {
        fs::write(&log, "").expect("the log is emptied");
        certificates.ask(&node, "app", words).ok();
        fs::read_to_string(&log).expect("a log")
    };
    logged(&["sql", "-e", "CREATE USER app ADMIN"]);
    let saved = certificates.0.path().join("saved").display().to_string();
    for (words, action) in [
        (&["backup", "--to", &saved][..], "\"backup\""),
        (&["restore", "--from", &saved], "\"restore\""),
        (&["dump"], "snapshot"),
        (&["sql", "-e", "CREATE DATABASE attic"], "a database"),
        (
            &["sql", "-e", "ALTER DATABASE attic SET OPTIONS (version_retention_period = '2h')"],
            "retention",
        ),
        (&["sql", "-e", "DROP DATABASE attic"], "a database"),
    ] {
        let lines = logged(words);
        let is_logged = lines.lines().any(|line| line.contains(action) && line.contains("\"app\""));
        assert!(is_logged, "{words:?}: {lines}");
    }
    assert_eq!(logged(&["sql", "-e", "CREATE TABLE t AS SELECT 1 AS a; SELECT a FROM t"]), "");
}

/// U8. The shell's history has its own test.
#[test]
fn a_password_appears_in_no_output_and_no_file() {
    let [node] = Node::all();
    let (secret, out) = (Certificates::new(&[]), tempfile::tempdir().expect("a temporary folder"));
    let path = |name: &str| out.path().join(name).display().to_string();
    let file = password_file(secret.0.path());
    let mut command = node.command();
    command.args(["--admin-password-file", &file, "--console=127.0.0.1:0", "--log-level=trace"]);
    let mut server = Process::start_logging(&mut command, Path::new(&path("log")));
    let mut output = vec![format!("{:?}", server.line())];
    let mut codes = Vec::new();
    for statement in [
        "CREATE USER ada PASSWORD 'MARKER'",
        "ALTER USER ada PASSWORD 'MARKER' MONITOR",
        "SHOW USERS; SHOW USER HISTORY; SELECT * FROM SPANNER_SYS.QUERY_STATS_TOP_MINUTE",
        "CREATE USER ada PASSWORD 'MARKER'",
        "CREATE USER bob PASSWORD 'MARKER' SUPERUSER",
        "CREATE USER bob PASSWORD MARKER",
        "CREATE USER bob PASSWORD 'MARKER",
        "CREATE USER bob IDENTIFIED BY 'MARKER'",
        "CRATE USER bob PASSWORD 'MARKER'",
        "ALTER ROLE ada WITH PASSWORD 'MARKER'",
        "EXPLAIN CREATE USER bob PASSWORD 'MARKER'",
        "ALTER USER ada PASSWORD 'MARKER'; SELECT nothing",
    ] {
        let script = statement.replace("MARKER", MARKER);
        let ended = feed(meridian().args(["sql", "--connect", &node.address()]), &script);
        codes.extend(ended.code);
        output.push(format!("{ended:?}"));
    }
    assert_eq!(codes, [0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1, 1], "{output:#?}");
    for words in [
        &["admin", "users", "password", "ada", "--password-file", &file][..],
        &["admin", "status"],
        &["dump"],
        &["backup", "--to", &path("backup")],
    ] {
        output.push(node.ask(words).ok());
    }
    let restore = ["restore", "--from", &path("backup"), "--data", &path("copy")];
    let restored = run(meridian().args(restore));
    assert!(format!("{restored:?}").contains("users"), "{restored:?}");
    let users = run(meridian().args(["sql", "-e", "SHOW USERS", "--data", &path("copy")])).ok();
    assert!(!users.contains("ada"), "{users}");
    output.extend(server.kill());

    let has_marker = |text: &str| text.contains("5ecret");
    assert!(!output.iter().any(|text| has_marker(text)), "{output:#?}");
    let read = |file: &Path| String::from_utf8_lossy(&fs::read(file).expect("a file")).into_owned();
    assert!(has_marker(&read(Path::new(&file))), "the search finds the marker where it is");
    for file in files(node.folder.path()).into_iter().chain(files(out.path())) {
        assert!(!has_marker(&read(&file)), "{}", file.display());
    }
    assert!(read(&node.folder.path().join("access.log")).contains("CREATE USER ada"));
}
