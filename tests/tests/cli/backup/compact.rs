//! Tests `meridian admin compact` on a folder and on a cluster.

use crate::support::servers::Servers;
use crate::support::{Ended, Universe, meridian, run};
use serde_json::Value;
use std::time::{Duration, Instant};

/// The size of the rows in each of the two tables. Hashes cannot be compressed.
const TABLE_BYTES: u64 = 2_000 * 1_024;

/// Fills two tables. Then deletes all rows of one table but the first, and drops the other.
fn script() -> String {
    let hashes: Vec<String> =
        (0..16).map(|part| format!("SHA512(CONCAT('{part} ', CAST(n AS STRING)))")).collect();
    let rows = format!(
        "SELECT n, CONCAT({}) FROM UNNEST(GENERATE_ARRAY(1, 2000)) AS n",
        hashes.join(", ")
    );
    format!(
        "CREATE TABLE kept (id INT64, b BYTES(MAX)) PRIMARY KEY (id);
         CREATE TABLE gone (id INT64, b BYTES(MAX)) PRIMARY KEY (id);
         INSERT INTO kept (id, b) {rows};
         INSERT INTO gone (id, b) {rows};
         DELETE FROM kept WHERE id > 1;
         DROP TABLE gone;"
    )
}

/// A read must end within this period, also on a busy machine.
const SHORT_RETENTION: &str = "ALTER DATABASE SET OPTIONS (version_retention_period = '5s');";

/// The size of each node after the command.
fn sizes(compacted: Ended) -> Vec<u64> {
    let size = |line: &str| serde_json::from_str::<Value>(line).unwrap()["bytes_after"].as_u64();
    compacted.ok().lines().map(|line| size(line).unwrap()).collect()
}

/// Compacts until the retention period has passed the deletions, and their space has returned. The
/// time limit ends before a server would return the space by itself.
fn compact_until_small(compact: impl Fn() -> Ended) {
    let began = Instant::now();
    loop {
        let sizes = sizes(compact());
        assert_eq!(sizes.len(), 3);
        if sizes.iter().all(|bytes| *bytes < TABLE_BYTES / 2) {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(50), "the nodes have {sizes:?} bytes");
        std::thread::sleep(Duration::from_millis(500));
    }
}

#[test]
fn a_folder_shrinks_when_the_retention_period_allows_it() {
    let universe = Universe::with(3, &script());
    let compact = |flags: &[&str]| {
        run(meridian().args(["admin", "compact", "--data"]).arg(universe.data()).args(flags))
    };
    let within_retention = sizes(compact(&["--json", "--node", "2"]));
    assert!(
        matches!(within_retention[..], [bytes] if bytes > 2 * TABLE_BYTES),
        "{within_retention:?}"
    );
    universe.sql(SHORT_RETENTION).ok();
    compact_until_small(|| compact(&["--json"]));
    assert_eq!(universe.query("SELECT id, LENGTH(b) FROM kept"), ["1,1024"]);
    compact(&["--node", "4"]).fails(&["unknown node n4; this universe has n1, n2, n3"]);
}

#[test]
fn every_server_of_a_cluster_shrinks() {
    let servers = Servers::three();
    let all = servers.all();
    let is_healthy =
        || run(&mut servers.command(&["admin", "status", "--check"], &all)).code == Some(0);
    servers.until("all groups have three replicas", is_healthy);
    servers.sql(1, &format!("{}\n{SHORT_RETENTION}", script())).ok();
    compact_until_small(|| run(&mut servers.command(&["admin", "compact", "--json"], &all)));
    assert_eq!(servers.sql(2, "SELECT id FROM kept;").ok(), "id\n1\n");
}
