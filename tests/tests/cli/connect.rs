//! Tests clients that connect to one server on the loopback interface and discover the others.
//! Tests with faults are in `tests/cluster/`.

use crate::support::servers::Servers;
use crate::support::{Process, flights, meridian, run};
use std::path::Path;

#[track_caller]
fn judged(what: &str, file: &Path) -> String {
    run(meridian().args(["check", what]).arg(file)).ok()
}

#[test]
fn what_one_client_did_at_one_server_another_sees_at_another() {
    let servers = Servers::three();
    let schema = "CREATE TABLE t (k INT64 NOT NULL, v STRING(10)) PRIMARY KEY (k);";
    servers.sql(1, schema).ok();
    servers.sql(2, "INSERT INTO t (k, v) VALUES (1, 'one'), (2, 'two');").ok();
    assert_eq!(servers.sql(3, "SELECT k, v FROM t ORDER BY k;").ok(), "k,v\n1,one\n2,two\n");
    servers.sql(3, "UPDATE t SET v = 'zwei' WHERE k = 2;").ok();
    assert_eq!(servers.sql(1, "SELECT v FROM t WHERE k = 2;").ok(), "v\nzwei\n");

    let names = ["n1", "n2", "n3", "client"];
    let is_shown = |(line, name): (&str, &str)| line.starts_with(name) && line.contains('±');
    servers.until("n2 knows all servers, and shows their clocks", || {
        let clocks = servers.sql(2, "\\clock\n").ok();
        clocks.lines().count() == names.len() && clocks.lines().zip(names).all(is_shown)
    });
    let refused = servers.sql(2, "\\clock n1 offset=5ms\n").fails(&["n1", "Hint: "]);
    assert!(refused.contains("--allow-faults"), "{refused}");

    servers.sql(1, "CREATE TABLE airlines (carrier STRING(2) NOT NULL, name STRING(100)) PRIMARY KEY (carrier);").ok();
    let mut import = servers.command(&["import", "--table", "airlines"], &servers.all());
    let imported = run(import.arg(flights("airlines.csv"))).ok();
    assert!(imported.starts_with("imported 16 rows into airlines"), "{imported}");
    assert_eq!(servers.sql(2, "SELECT COUNT(*) AS n FROM airlines;").ok(), "n\n16\n");
}

#[test]
fn workloads_at_servers_leave_histories_that_hold() {
    let servers = Servers::three();
    let (bank, lists) = (servers.beside("bank"), servers.beside("lists"));
    let certificates = servers.beside("certificates");
    let mut command = servers.command(&["bench", "transfer", "--json"], &servers.all());
    command.args(["--clients", "8", "--seconds", "3", "--history"]).arg(&bank);
    let mut transfers = Process::start(command.arg("--certificates").arg(&certificates));
    let mut command = servers.command(&["bench", "append", "--json"], &servers.all());
    command.args(["--clients", "4", "--seconds", "3", "--seed", "5", "--history"]).arg(&lists);
    let mut appends = Process::start(&mut command);
    for (process, workload) in [(&mut transfers, "transfer"), (&mut appends, "append")] {
        let told = process.line().expect("an object at the end");
        println!("{told}");
        assert!(told.contains(&format!("\"workload\":\"{workload}\"")), "{told}");
        assert!(told.contains("\"longest_stall_ms\":"), "{told}");
        assert!(!told.contains("\"commits\":0,"), "{told}");
    }
    assert!(judged("history", &bank).contains("no violation"));
    assert!(judged("history", &lists).contains("no violation"));
    assert!(judged("certificates", &certificates).contains("nothing wrong"));

    let mut write = servers.command(&["bench", "write", "--writers", "4"], &servers.all());
    let written = run(write.args(["--seconds", "1"])).ok();
    assert!(written.contains("rows intact     yes"), "{written}");

    // After Ctrl-C, the history contains everything up to that point.
    let stopped = servers.beside("stopped");
    let mut command = servers.command(&["bench", "append"], &servers.all());
    let appends = Process::start(command.args(["--seconds", "600", "--history"]).arg(&stopped));
    servers.until("the clients run", || std::fs::metadata(&stopped).is_ok_and(|f| f.len() > 0));
    let (_, code) = appends.interrupt();
    assert_eq!(code, Some(130));
    assert!(judged("history", &stopped).contains("no violation"));
}

#[test]
fn who_cannot_connect_hears_why() {
    let nobody = run(meridian().args(["sql", "--connect", "127.0.0.1:1", "-e", "SELECT 1"]));
    nobody.fails(&["no server answers", "127.0.0.1:1", "Hint: start the servers"]);
    let wrong = run(meridian().args(["sql", "--connect", "nowhere", "-e", "SELECT 1"]));
    wrong.fails(&["invalid address `nowhere`", "HOST:PORT"]);
    for words in [
        &["sql", "--connect", "a:1", "--data", "u"][..],
        &["sql"],
        &["sql", "--connect", "a:1", "--clock", "n2=local"],
        &["sql", "--connect", "a:1", "--allow-clock-faults"],
        &["import", "--table", "t", "f.csv"],
        &["bench", "transfer", "--connect", "a:1", "--replicas", "3"],
        &["bench", "write", "--tls-ca", "ca.pem"],
    ] {
        let refused = run(meridian().args(words));
        assert_eq!(refused.code, Some(2), "{words:?}: {}", refused.stderr);
    }
}
