//! Tests long-running schema changes in `meridian sql`: the progress bar, Ctrl-C, and a killed
//! client.
//!
//! Another session locks a row, which blocks the work on the stored rows for as long as the test
//! needs. Each test has only one server, because a new leader would not know about the lock.

use crate::support::Process;
use crate::support::servers::Servers;
use crate::terminal::Terminal;
use std::io::Write;
use std::process::{ChildStdin, Stdio};

const CREATE: &str = "CREATE INDEX ByV ON t (v);";

/// A session that holds a lock on one row in table `t`.
struct Holder {
    process: Process,
    stdin: ChildStdin,
}

impl Holder {
    fn release(mut self) {
        self.stdin.write_all(b"ROLLBACK; SELECT 1 AS released;\n").expect("it reads");
        while self.process.line().expect("it answers") != "released" {}
    }
}

/// Creates a table, and locks one of its rows.
fn lock(servers: &Servers) -> Holder {
    let schema = "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id);
                  INSERT INTO t VALUES (1, 1), (2, 2), (3, 3);";
    servers.sql(1, schema).ok();
    let mut command = servers.command(&["sql", "--format", "csv"], &servers.all());
    let mut process = Process::start(command.args(["-f", "-"]).stdin(Stdio::piped()));
    let mut stdin = process.stdin().expect("it is piped");
    let lock = b"BEGIN; UPDATE t SET v = 7 WHERE id = 2; SELECT 1 AS locked;\n";
    stdin.write_all(lock).expect("it reads");
    assert_eq!(process.line().as_deref(), Some("locked"));
    Holder { process, stdin }
}

fn indexes(servers: &Servers) -> String {
    servers.sql(1, "SHOW INDEXES;").ok()
}

/// Runs `meridian sql` in a terminal.
fn terminal(servers: &Servers, arguments: &[&str]) -> Terminal {
    let mut command = servers.command(&["sql"], &servers.all());
    command.args(arguments).env("XDG_STATE_HOME", servers.beside("state"));
    Terminal::open(&command, 40, 120)
}

#[test]
fn a_user_sees_the_progress_and_decides_at_ctrl_c() {
    let servers = Servers::one();
    let holder = lock(&servers);
    let mut terminal = terminal(&servers, &[]);
    terminal.shows("meridian> ");
    terminal.types(&format!("{CREATE}\r"));
    terminal.shows("filling ByV: 0 rows");
    // Ctrl-C asks whether to cancel the work. The user answers no, so the work continues.
    terminal.types("\x03");
    terminal.shows("Cancel the work? [y/N] ");
    terminal.types("\r");
    terminal.shows("the work continues in the background");
    terminal.shows("CANCEL JOB fill_2 cancels it");
    terminal.shows("meridian> ");
    assert!(indexes(&servers).contains("building"));
    terminal.types("CANCEL JOB fill_2;\r");
    terminal.shows("(CANCEL JOB");
    // This time the user answers yes, so the work is cancelled.
    terminal.types("CREATE INDEX Second ON t (v);\r");
    terminal.shows("filling Second: 0 rows");
    terminal.types("\x03");
    terminal.shows("Cancel the work? [y/N] ");
    terminal.types("y\r");
    terminal.shows("error: job fill_3 was cancelled: index `Second` is dropped again");
    terminal.shows("meridian> ");
    terminal.types("\\q\r");
    holder.release();
    servers.until("no index is left", || indexes(&servers).lines().count() == 1);
}

#[test]
fn a_script_that_is_stopped_says_what_continues() {
    let servers = Servers::one();
    let holder = lock(&servers);
    let mut terminal = terminal(&servers, &["-e", CREATE]);
    terminal.shows("filling ByV: 0 rows");
    terminal.types("\x03");
    terminal
        .shows("index `ByV` is still being filled (0 rows so far); the work continues at a server");
    terminal.shows("SHOW JOBS shows the progress, CANCEL JOB fill_2 cancels it");
    assert_eq!(terminal.code(), 130);
    holder.release();
    servers.until("a server fills the index", || indexes(&servers).contains("public"));
}

#[test]
fn a_server_continues_the_work_of_a_killed_client() {
    let servers = Servers::one();
    let holder = lock(&servers);
    let mut command = servers.command(&["sql", "-e", CREATE], &servers.all());
    let client = Process::start(command.stdin(Stdio::null()));
    servers.until("the index is being filled", || {
        servers.sql(1, "SHOW JOBS;").ok().contains("fill_2,fill,ByV")
    });
    client.kill();
    // The index does not become visible until the schema lease has expired, so wait for it.
    servers.until("the index is being built", || {
        let indexes = indexes(&servers);
        assert!(!indexes.contains("public"), "{indexes}: the row is locked");
        indexes.contains("building")
    });
    holder.release();
    servers.until("a server fills the index", || indexes(&servers).contains("public"));
    let mut check = servers.command(&["check", "indexes"], &servers.all());
    let checked = crate::support::run(&mut check).ok();
    assert!(checked.contains("t.ByV |    3 |       3 |           0"), "{checked}");
}
