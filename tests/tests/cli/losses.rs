//! Commands refuse what would lose data without an error: a lost file (Y1), a URL in place of a
//! folder, and the drop of a protected database.

use crate::support::node::{Node, until};
use crate::support::{Universe, meridian, run};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

const ROWS: &str =
    "CREATE TABLE jars (id INT64) PRIMARY KEY (id); INSERT INTO jars VALUES (4), (5)";

fn log_file(database: &Path) -> PathBuf {
    let files = database.read_dir().expect("a folder").flatten().map(|file| file.path());
    files.filter(|file| file.extension().is_some_and(|kind| kind == "log")).max().expect("a log")
}

#[test]
fn a_folder_is_refused_until_its_lost_file_returns() {
    let universe = Universe::with(1, ROWS);
    for file in [log_file(&universe.data().join("n1")), universe.data().join("universe.toml")] {
        fs::rename(&file, universe.beside("lost")).expect("it moves");
        let refused = universe.sql("SELECT 1");
        let name = file.file_name().expect("a name").to_string_lossy();
        assert!(refused.code != Some(0) && refused.stderr.contains(&*name), "{refused:?}");
        fs::rename(universe.beside("lost"), &file).expect("it moves");
        assert_eq!(universe.query("SELECT id FROM jars ORDER BY id"), ["4", "5"]);
    }
}

#[test]
fn a_killed_server_notices_an_empty_log() {
    let [node] = Node::all();
    let server = node.start();
    let database = node.folder.path().join("db");
    until("the mark covers a write", || {
        let mark = fs::read_to_string(database.join("SYNCED")).expect("a mark");
        mark.split(' ').nth(1) != Some("0")
    });
    server.kill();
    fs::write(log_file(&database), "").expect("it is emptied");
    let refused = run(&mut node.command());
    assert!(refused.stderr.contains(".log is missing or damaged"), "{refused:?}");
}

#[test]
fn a_url_never_becomes_a_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for line in [
        "backup --data u --to store://a/b",
        "backup --data u --to store:/a/b",
        "backup --data u --to b --since store://a/b",
        "restore --data u --from store://a/b",
        "check backup store://a/b",
        "dump --data u --csv store://a/b",
        "sql --data store://a/b",
        "server --node 1 --listen 127.0.0.1:0 --data store://a/b",
    ] {
        let ended = run(meridian().args(line.split(' ')).current_dir(folder.path()));
        assert!(ended.stderr.contains("unknown scheme store://"), "{line}: {ended:?}");
        assert_eq!((ended.code, folder.path().read_dir().expect("a folder").count()), (Some(2), 0));
    }
}

#[test]
fn drop_protection_binds_sql() {
    let [node] = Node::all();
    let _server = node.start();
    let sql = |text| node.ask(&["sql", "-e", text]);
    let protect = |is_on: bool| {
        let body = format!("{{\"enableDropProtection\":{is_on}}}");
        let request = format!(
            "PATCH /v1/projects/p/instances/default/databases/vault?updateMask=enableDropProtection \
             HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(("127.0.0.1", node.api)).expect("it listens");
        stream.write_all(request.as_bytes()).expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("it answers");
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    };
    sql("CREATE DATABASE vault; CREATE DATABASE spare").ok();
    protect(true);
    for text in ["DROP DATABASE IF EXISTS Vault", "DROP DATABASE `spanner-names`"] {
        sql(text).fails(&["`vault` has drop protection"]);
    }
    sql("DROP DATABASE spare").ok();
    protect(false);
    sql("DROP DATABASE vault").ok();
}

#[test]
fn an_emptied_folder_is_refused_and_stays_empty() {
    let universe = Universe::with(1, ROWS);
    let database = universe.data().join("n1");
    fs::remove_dir_all(&database).and_then(|()| fs::create_dir(&database)).expect("it is emptied");
    assert!(universe.sql("SELECT 1").stderr.contains("CURRENT is missing"));
    assert_eq!(database.read_dir().expect("a folder").count(), 0);
}
