//! Tests the flags of `meridian emulator`, its backups, and its end.

use crate::insertion;
use crate::plain::{SCHEMA, SHOP, connect, query, rest, session};
use crate::support::node::http;
use crate::support::ports::free_port;
use crate::support::{Process, meridian, run};
use std::fs;
use tonic::Code;

#[tokio::test]
async fn the_flags_of_the_other_emulator_choose_host_and_ports() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (grpc, http) = (free_port(), free_port());
    let mut command = meridian();
    // `--hostname` and `--grpc_port` must override the host and port in `--host-port`.
    command.args(["emulator", "--host-port", ":0", "--hostname", "127.0.0.1"]);
    command.args(["--grpc_port", &grpc.to_string(), "--http_port", &http.to_string()]);
    command.args(["--create", SHOP, "--data"]).arg(folder.path().join("data"));
    let mut emulator = Process::start(&mut command);
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    let name = session(&mut connect(grpc).await, SHOP).await;
    let (status, found) = rest(http, "GET", &name, b"").expect("an answer");
    assert_eq!((status, found["name"].as_str()), (200, Some(name.as_str())));
}

#[test]
fn the_temporary_folder_is_removed_at_the_end() {
    let parent = tempfile::tempdir().expect("a temporary folder");
    let folders = || {
        let entries = std::fs::read_dir(parent.path()).expect("it exists");
        let names = entries.map(|entry| entry.expect("an entry").file_name());
        names.filter(|name| name.to_string_lossy().starts_with("meridian-emulator-")).count()
    };
    let mut command = meridian();
    command.args(["emulator", "--host-port", "127.0.0.1:0", "--rest-port", "0", "--create", SHOP]);
    let mut emulator = Process::start(command.env("TMPDIR", parent.path()));
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    assert_eq!(folders(), 1);
    assert_eq!(emulator.interrupt().1, Some(0));
    assert_eq!(folders(), 0);
}

#[tokio::test]
async fn the_command_and_switches_of_googles_image_work() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (port, schema, log) = (free_port(), folder.path().join("sql"), folder.path().join("log"));
    let tables = "CREATE TABLE t (a INT64, b INT64) PRIMARY KEY (a);
        CREATE NULL_FILTERED INDEX i ON t (b)";
    fs::write(&schema, tables).expect("a temporary file");
    let mut command = meridian();
    // The image's launcher puts its own flags first.
    command.args(["emulator", "--host-port=0.0.0.0:1", "--rest-port=0", "./gateway_main"]);
    command.args(["--host_port", &format!("127.0.0.1:{port}"), "--log_requests"]);
    command.args(["--enable_fault_injection", "--disable_query_null_filtered_index_check=true"]);
    command.args(["--override_max_databases_per_instance", "500", "--create", SHOP, "--schema"]);
    command.arg(schema).env("TMPDIR", folder.path());
    let mut emulator = Process::start_logging(&mut command, &log);
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));

    let mut client = connect(port).await;
    let session = session(&mut client, SHOP).await;
    let forced = query(&session, "SELECT a FROM t@{FORCE_INDEX=i}");
    client.execute_sql(forced).await.expect("the index is not checked");
    let mut codes = Vec::new();
    for key in 0..100 {
        let request = insertion(&mut client, &session, key).await;
        codes.extend(client.commit(request).await.err().map(|status| status.code()));
    }
    assert!((1..20).contains(&codes.len()) && codes.iter().all(|code| *code == Code::Aborted));
    let log = fs::read_to_string(log).expect("a log");
    assert!(log.contains(&format!("\nServer address: 127.0.0.1:{port}\n")), "{log}");
    assert!(log.contains("Spanner/Commit: Aborted") && !log.contains("SELECT"), "{log}");
}

#[tokio::test]
async fn a_running_emulator_has_metrics_and_can_be_backed_up() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let (port, pages) = (free_port(), free_port());
    fs::write(path("sql"), SCHEMA).expect("a temporary file");
    let mut command = meridian();
    command.args(["emulator", "--rest-port=0", "--create", SHOP, "--schema", &path("sql")]);
    command.args([format!("--host-port=127.0.0.1:{port}"), format!("--http=127.0.0.1:{pages}")]);
    let mut emulator = Process::start(command.args(["--data", &path("data")]));
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    let mut client = connect(port).await;
    let session = session(&mut client, SHOP).await;
    let commits = || -> Option<u32> {
        let page = http(pages, "GET /metrics", &["Host: x"]);
        page.lines().find_map(|line| line.strip_prefix("meridian_commits_total ")?.parse().ok())
    };
    for (key, backup) in [(1, vec![path("full")]), (2, vec![path("more"), path("full")])] {
        let request = insertion(&mut client, &session, key).await;
        let before = commits().expect("a counter");
        client.commit(request).await.expect("committed");
        assert_eq!(commits(), Some(before + 1));
        let mut command = meridian();
        command.args(["backup", "--data", &path("data"), "--to"]);
        run(command.args(backup.iter().flat_map(|name| ["--since", name]).skip(1))).ok();
    }

    run(meridian().args(["restore", "--from", &path("more"), "--data", &path("copy")])).ok();
    let mut read = meridian();
    read.args(["sql", "--format=csv", "--database=shop", "--data", &path("copy")]);
    assert_eq!(run(read.args(["-e", "SELECT a FROM t"])).ok(), "a\n1\n2\n");
}

#[test]
fn the_cache_of_rows_has_metrics_and_can_be_switched_off() {
    let cached_bytes = |percent: &str| -> u64 {
        let (folder, pages) = (tempfile::tempdir().expect("a temporary folder"), free_port());
        let mut command = meridian();
        command.args(["emulator", "--host-port=127.0.0.1:0", "--rest-port=0", "--create", SHOP]);
        command.args(["--row-cache-percent", percent, &format!("--http=127.0.0.1:{pages}")]);
        let mut emulator = Process::start(command.env("TMPDIR", folder.path()));
        assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
        let page = http(pages, "GET /metrics", &["Host: x"]);
        let value = page.lines().find_map(|line| line.strip_prefix("meridian_row_cache_bytes "));
        value.expect("a gauge").parse().expect("a number")
    };
    assert!(cached_bytes("50") > 0);
    assert_eq!(cached_bytes("0"), 0);
}
