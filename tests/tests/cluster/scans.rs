//! Kills servers in the middle of a scan. The table has more pages than a query reads ahead of its
//! caller.

use crate::import::connected;
use crate::nodes::{Cluster, Plan};
use crate::support::{feed, run};
use client::{Cluster as Connection, ConnectOptions};
use proto::GroupId;
use sql::Value;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The number of rows, which fill twelve pages.
const ROWS: u64 = 3_000;
/// The length of the string in each row.
const LETTERS: u64 = 4_096;
/// The maximum number of rows in a page. A server ends a page at 1 MiB.
const PAGE_ROWS: u64 = (1 << 20) / LETTERS;
/// The maximum number of pages that a scan has requested but not decoded.
const PAGES_AHEAD: u64 = 2;
const TABLE: &str = "CREATE TABLE notes (id INT64 NOT NULL, body STRING(MAX)) PRIMARY KEY (id);";

#[test]
fn scans_are_right_while_servers_are_killed() {
    let mut cluster = Cluster::start(Plan { groups: 1, ..Plan::default() });
    let bodies: Vec<String> = (0..ROWS).map(body).collect();
    fill(&cluster, &bodies);
    // When RocksDB is opened, it moves the rows from its log to files.
    cluster.stop();
    cluster.found();

    for node in 1..=3 {
        scan_across(&mut cluster, &bodies, |cluster| cluster.kill(node));
        cluster.run(node);
        cluster.settled(&[1, 2, 3]);
    }
    // With several threads, a client reads the parts of the table side by side (Q8).
    let mut sql = connected(&cluster, "sql");
    let query = "SELECT COUNT(*), SUM(id) = MAX(id) * (MAX(id) + 1) / 2 FROM notes;";
    let totals = feed(sql.args(["--format", "csv"]), query).ok();
    assert!(totals.contains(&format!("{ROWS},true")), "{totals}");
    // The client chooses a replica for each page. This kill includes the chosen one in every run.
    scan_across(&mut cluster, &bodies, |cluster| {
        cluster.stop();
        cluster.found();
    });
}

/// Reads the first page of the table, calls `fault`, and reads the other pages. Asserts that some
/// pages were not requested before the fault, and that the scan returns every row once.
fn scan_across(cluster: &mut Cluster, bodies: &[String], fault: impl FnOnce(&mut Cluster)) {
    // This runtime runs the client only inside `block_on`, so the scan pauses during the fault.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime");
    let addresses = cluster.addresses();
    let addresses: Vec<&str> = addresses.split(',').collect();
    let connection = runtime.block_on(Connection::connect(&addresses, ConnectOptions::default()));
    let connection = connection.expect("it connects");
    let (session, scan, mut rows) = runtime.block_on(async {
        let mut session = connection.database().session();
        let mut scan = session.execute("SELECT id, body FROM notes").await.expect("it begins");
        let rows = scan.next_batch().await.expect("a page is read").expect("it has rows");
        (session, scan, rows)
    });

    fault(cluster);
    let decoded = connection.database().rows_read();
    assert!(decoded + PAGES_AHEAD * PAGE_ROWS < ROWS, "{decoded} rows were read before the fault");

    rows.extend(runtime.block_on(async move {
        let rest = scan.collect().await.expect("the scan continues");
        drop((session, connection));
        rest
    }));
    assert_eq!(rows.len(), bodies.len());
    for (id, (row, body)) in (0..).zip(rows.iter().zip(bodies)) {
        assert_eq!(*row, [Value::Int64(id), Value::String(body.clone())]);
    }
}

/// Creates and fills the table, and waits until every replica has its rows.
fn fill(cluster: &Cluster, bodies: &[String]) {
    feed(&mut connected(cluster, "sql"), TABLE).ok();
    let rows: String =
        bodies.iter().enumerate().map(|(id, body)| format!("{id},{body}\n")).collect();
    let file = cluster.path("notes.csv");
    std::fs::write(&file, format!("id,body\n{rows}")).expect("the file is written");
    run(connected(cluster, "import").args(["--table", "notes", "--batch", "250"]).arg(file)).ok();
    cluster.until("every replica has applied the rows", |cluster| {
        let leaders = cluster.leaders();
        let chosen = leaders.get(&GroupId(1)).ok_or("g1 has no leader")?.chosen;
        for node in cluster.running() {
            let groups = cluster.groups(node)?;
            if !groups.iter().any(|group| group.group == GroupId(1) && group.applied >= chosen) {
                return Err(format!("n{node} is behind"));
            }
        }
        Ok(())
    });
}

/// A string of [`LETTERS`] hexadecimal digits. A quarter of it does not compress, because a server
/// splits a range only if it takes up at least 1 MiB in files.
fn body(id: u64) -> String {
    let mut hasher = DefaultHasher::new();
    let digits = |place: u64| {
        (id, place).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    };
    (0..LETTERS / 4 / 16).map(digits).collect::<String>().repeat(4)
}
