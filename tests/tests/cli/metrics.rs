//! The metrics of a server count its work, and the files that name them name real ones.

use crate::support::node::{Node, http, ready, until};
use crate::support::{repository, run};
use client::{Cluster, ConnectOptions};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

const SERIES: [&str; 3] = ["_bucket", "_sum", "_count"];

fn page(node: &Node) -> String {
    http(node.http, "GET /metrics", &["Host: x"])
}

fn value(node: &Node, series: &str) -> f64 {
    let page = page(node);
    let found = page.lines().find_map(|line| line.strip_prefix(&format!("meridian_{series} ")));
    found.and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("no {series} in {page}"))
}

/// The words of a text that look like the names of metrics.
fn names(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("meridian_")).map(str::to_owned).collect()
}

#[test]
fn alerts_dashboard_and_manual_name_the_real_metrics() {
    let [first, second] = Node::all();
    let _servers = [first.start(), second.start()];
    first.ask(&["sql", "-e", "CREATE USER ada ADMIN"]).ok();
    // Some metrics need a schedule, a verification or a certificate.
    let folder = tempfile::tempdir().expect("a temporary folder");
    let place = folder.path().display();
    let ([secure], script) = (Node::all(), repository().join("scripts/certificates.sh"));
    for words in ["ca", "node 1 127.0.0.1"] {
        run(Command::new(&script).arg(folder.path()).args(words.split(' '))).ok();
    }
    let files = [("cert", "n1.crt"), ("key", "n1.key"), ("ca", "ca.crt")];
    let _secure = ready(
        secure
            .command()
            .arg("--clock=cluster")
            .args(files.map(|(flag, file)| format!("--tls-{flag}={place}/{file}"))),
    );
    first.ask(&["sql", "-e", &format!("CREATE BACKUP SCHEDULE s TO '{place}/backups'")]).ok();
    first.ask(&["admin", "verify"]).ok();
    // Leases are reported only for groups that are awake.
    let mut real = names(&page(&secure));
    until("a group is awake", || {
        real.append(&mut names(&(page(&first) + &page(&second))));
        real.contains("meridian_lease_left_seconds_min")
            && real.contains("meridian_backup_age_seconds")
    });
    let named = |file| names(&fs::read_to_string(repository().join(file)).expect("it exists"));
    for file in ["deploy/alerts.yaml", "deploy/grafana.json"] {
        let named = named(file);
        let unknown: Vec<_> = named.difference(&real).collect();
        assert!(named.len() > 10 && unknown.is_empty(), "{file}: {unknown:?}");
    }
    let is_series = |name: &String| SERIES.iter().any(|suffix| name.ends_with(suffix));
    let mut manual = named("docs/operate/monitoring.md");
    manual.retain(|name| !is_series(name));
    real.retain(|name| !is_series(name));
    assert_eq!(manual, real);
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_reads_waits_and_aborts_are_counted() {
    let [node] = Node::all();
    let _server = node.start();
    let table = "CREATE TABLE t (a INT64, b INT64) PRIMARY KEY (a); INSERT t (a, b) VALUES (1, 0)";
    node.ask(&["sql", "-e", table]).ok();
    let counted = ["commits_total", "commit_seconds_count", "commit_wait_seconds_count"];
    let before = counted.map(|series| value(&node, series));
    let (reads, syncs) = (value(&node, "reads_total"), value(&node, "log_sync_seconds_count"));

    let cluster = Cluster::connect(&[node.address()], ConnectOptions::default()).await;
    let cluster = cluster.expect("it connects");
    let [mut old, mut young, mut waiter] = [(); 3].map(|()| cluster.database().session());
    for session in [&mut old, &mut young] {
        session.execute("BEGIN").await.expect("it begins");
        session.execute("SELECT b FROM t").await.expect("a query").collect().await.expect("rows");
    }
    let update = "UPDATE t SET b = b + 1 WHERE a = 1";
    let waited = tokio::spawn(async move { waiter.execute(update).await.map(drop) });
    let locks = || node.ask(&["admin", "group", "1", "--locks"]).ok();
    tokio::task::block_in_place(|| until("the update waits", || locks().contains("waits")));
    old.execute(update).await.expect("the oldest wins");
    old.execute("COMMIT").await.expect("it commits");
    waited.await.expect("no panic").expect("it commits");

    assert_eq!(counted.map(|series| value(&node, series) - 2.0), before);
    assert!(value(&node, "aborts_total{cause=\"conflict\"}") >= 1.0);
    assert!(value(&node, "lock_wait_seconds_sum") > 0.0);
    assert!(value(&node, "reads_total") >= reads + 3.0);
    assert!(value(&node, "log_sync_seconds_count") >= syncs + 2.0);
}
