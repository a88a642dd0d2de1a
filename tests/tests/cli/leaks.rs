//! Stored text stays text, deleted rows do not live on, and no port or account is open by default.

use crate::support::node::{Node, ready, until};
use crate::support::skip::skip;
use crate::support::{Process, Universe, feed, meridian, run};
use crate::terminal::Terminal;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

#[test]
fn no_format_sends_control_codes_to_a_terminal() {
    let universe = Universe::with(1, r"CREATE TABLE t AS SELECT 'a\x1b[2Jb' AS v");
    for words in [
        &["dump"][..],
        &["sql", "--format=csv", "-e", "SELECT v FROM t"],
        &["sql", "--format=tsv", "-e", "SELECT v FROM t"],
        &["sql", "--format=insert", "-e", "SELECT v FROM t"],
        &["sql", "-e", r"\copy t to stdout csv"],
    ] {
        let mut command = universe.command(words[0]);
        let mut terminal = Terminal::open(command.args(&words[1..]), 50, 120);
        terminal.displays("[2Jb");
        assert_eq!(terminal.code(), 0, "{words:?}");
    }
    assert_eq!(universe.query("SELECT v FROM t"), ["a\x1b[2Jb"]);
}

#[test]
fn only_a_named_format_writes_a_formula() {
    let universe = Universe::with(1, "CREATE TABLE t AS SELECT '=1+1' AS v, '-5' AS signed");
    let export =
        |script: &str| feed(universe.command("sql").current_dir(universe.beside("")), script);
    for refused in
        [r"\copy t to a.csv", r"\copy t to a.tsv", r"\copy t to a.csv header", "COPY t TO 'a.csv';"]
    {
        export(refused).fails(&["row 1, column `v`", "formula", ".xlsx"]);
    }
    assert!(!universe.beside("a.csv").exists());
    export(r"\copy t to a.xlsx").ok();
    export(r"\copy (SELECT '' AS v) to a.xlsx").fails(&["empty text", "FORMAT xlsx"]);
    export(r"\copy (SELECT NULL AS v) to a.xlsx").fails(&["a row of NULLs"]);
    export("COPY (SELECT '' AS v) TO 'a.xlsx' (FORMAT xlsx);").ok();
    export(r"\copy (SELECT signed FROM t) to a.csv").ok();
    for exact in [r"\copy t to a.csv csv header", "COPY t TO 'a.csv' (FORMAT csv);"] {
        export(exact).ok();
        let written = fs::read_to_string(universe.beside("a.csv")).expect("it was written");
        assert_eq!(written, "v,signed\n=1+1,-5\n", "{exact}");
    }
}

#[test]
fn a_backup_has_no_sample_of_deleted_rows() {
    let universe = Universe::with(
        1,
        "CREATE DATABASE shop; USE shop;
        CREATE TABLE t AS SELECT 'secret-' || CAST(n AS STRING) AS v FROM UNNEST(GENERATE_ARRAY(1, 300)) AS n;
        ANALYZE; DELETE FROM t WHERE v != 'secret-7'",
    );
    let saved = universe.beside("saved");
    let mut backup = meridian();
    run(backup
        .args(["backup", "--no-compress", "--to"])
        .arg(&saved)
        .arg("--data")
        .arg(universe.data()))
    .ok();
    assert_eq!(secrets_in(&saved), 1);
}

fn secrets_in(backup: &Path) -> usize {
    let files = backup.read_dir().expect("a backup").map(|file| file.expect("a file").path());
    let bytes = Vec::from_iter(files.flat_map(|file| fs::read(file).expect("it can be read")));
    bytes.windows(7).filter(|window| window == b"secret-").count()
}

#[test]
fn an_incremental_backup_has_no_key_of_a_row_that_came_and_went() {
    let schema = "CREATE TABLE t (k STRING(MAX)) PRIMARY KEY (k); INSERT INTO t (k) VALUES ('old')";
    let universe = Universe::with(1, schema);
    let command =
        |line: &str| run(meridian().args(line.split(' ')).current_dir(universe.beside("")));
    command("backup --data data --to full").ok();
    universe.sql("INSERT INTO t (k) VALUES ('secret-1'); DELETE FROM t WHERE TRUE").ok();
    command("backup --data data --to later --since full --no-compress").ok();
    assert_eq!(secrets_in(&universe.beside("later")), 0);
    command("restore --data copy --from later").ok();
    assert_eq!(command("sql --data copy --format csv -e SELECT*FROM`t`").ok(), "k\n");
}

#[test]
fn a_signal_removes_the_temporary_universe() {
    for signal in ["-HUP", "-TERM", "-PROF", "-PWR"] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut command = meridian();
        command.args(["sql", "--temporary", "-e", "SELECT 1", "-e", r"\watch 60"]);
        let mut process = Process::start(command.env("TMPDIR", folder.path()));
        process.line().expect("a result");
        let count = || folder.path().read_dir().expect("a folder").count();
        assert_eq!(count(), 1);
        run(Command::new("kill").args([signal, &process.id().to_string()])).ok();
        assert_ne!(process.wait(), Some(0));
        assert_eq!(count(), 0, "{signal}");
    }
}

#[test]
fn the_emulator_keeps_its_postgres_port_on_loopback() {
    let flags = ["--host-port=127.0.0.1:0", "--rest-port=0", "--pg-listen=0.0.0.0:0"];
    let refused = run(meridian().arg("emulator").args(flags));
    assert!(refused.code == Some(2) && refused.stderr.contains("--insecure"), "{refused:?}");
}

/// U6. A thread of this process takes another account, and relays a command's connections.
#[cfg(target_os = "linux")]
#[test]
fn with_users_another_account_of_the_host_is_refused() {
    if !rustix::process::geteuid().is_root() {
        return skip("only root may change its account");
    }
    let [node] = Node::all();
    let _server = ready(&mut node.command());
    let relay = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (through, server) = (relay.local_addr().expect("an address").to_string(), node.address());
    std::thread::spawn(move || {
        let nobody = rustix::process::Uid::from_raw(65_534);
        rustix::thread::set_thread_uid(nobody).expect("root may do this");
        for client in relay.incoming().flatten() {
            let server = TcpStream::connect(&server).expect("the server listens");
            for (from, to) in [(&client, &server), (&server, &client)] {
                let [mut from, mut to] = [from, to].map(|of| of.try_clone().expect("a socket"));
                std::thread::spawn(move || {
                    let mut bytes = [0; 1 << 14];
                    while let Ok(count @ 1..) = from.read(&mut bytes)
                        && to.write_all(&bytes[..count]).is_ok()
                    {}
                });
            }
        }
    });
    let show = || run(meridian().args(["sql", "-e", "SHOW TABLES", "--connect", &through]));
    show().ok();
    node.ask(&["sql", "-e", "CREATE USER ada ADMIN"]).ok();
    until("the other account is refused", || show().stderr.contains("the server's own account"));
    node.ask(&["sql", "-e", "SHOW USERS"]).ok();
}
