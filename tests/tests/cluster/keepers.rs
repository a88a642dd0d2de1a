//! Servers with `--clock cluster`, whose wall clocks disagree (T7 to T14).

use crate::namespaces::Net;
use crate::nodes::{Cluster, Plan};
use crate::support::{feed, meridian, run};
use crate::verdict::{Fault, cannot, judge};
use crate::work::Load;
use proto::NodeId;
use proto::control::ControlRequest;
use serde_json::{Value, json};

/// Waits until the cluster is healthy, and these servers keep its time.
#[track_caller]
fn kept_by(cluster: &Cluster, keepers: [u32; 3]) {
    cluster.until("the keepers answer", |cluster| {
        std::thread::sleep(std::time::Duration::from_millis(250));
        let said = cluster.command(&["admin", "status", "--json"]);
        let status: Value = said.stdout.parse().map_err(|_| said.stderr)?;
        let is_kept =
            ["keepers", "answering"].iter().all(|list| status["time"][list] == json!(keepers));
        (is_kept && status["healthy"] == true)
            .then_some(())
            .ok_or(format!("{} {}", status["time"], status["warnings"]))
    });
}

fn sql(cluster: &Cluster, script: &str) -> String {
    feed(meridian().args(["sql", "--format", "csv", "--connect", &cluster.addresses()]), script)
        .ok()
}

fn restart_all(cluster: &mut Cluster, clock: &str) {
    cluster.stop();
    for node in 1..=3 {
        cluster.member(node).clock = clock.into();
        cluster.run(node);
    }
}

#[test]
fn a_universe_changes_to_cluster_time_and_no_timestamp_goes_back() {
    // The stored timestamps lie an hour ahead of the wall clocks that follow.
    let mut cluster = Cluster::start(Plan {
        groups: 1,
        clock: "simulated:offset=3600s,evict=off",
        ..Plan::default()
    });
    sql(&cluster, "CREATE TABLE t (id INT64, stamp TIMESTAMP OPTIONS (allow_commit_timestamp = true)) PRIMARY KEY (id);
        INSERT t (id, stamp) VALUES (1, PENDING_COMMIT_TIMESTAMP());");
    cluster.command(&["admin", "raise-level"]).ok();
    restart_all(&mut cluster, "cluster");
    cluster.until("n1 answers", |cluster| cluster.report(1).map(drop));
    let order = sql(&cluster, "INSERT t (id, stamp) VALUES (2, PENDING_COMMIT_TIMESTAMP());
        SELECT STRING_AGG(CAST(id AS STRING), '<' ORDER BY stamp) FROM t WHERE stamp < CURRENT_TIMESTAMP();");
    assert_eq!(order.lines().last(), Some("1<2"));
    kept_by(&cluster, [1, 2, 3]);
    let status = cluster.command(&["admin", "status"]).ok();
    assert!(
        status.contains("kept by n1, n2, n3") && status.contains("over a second ahead of"),
        "{status}"
    );
    cluster
        .command(&["sql", "--clock", "local", "-e", "SELECT 1"])
        .fails(&["cannot bring its own clock"]);
    cluster.kill(3);
    for (clock, refusal) in [
        ("local", "keep --clock cluster"),
        ("simulated:offset=3600s,evict=off", "mixes with no other"),
    ] {
        cluster.member(3).clock = clock.into();
        cluster.run(3);
        assert!(!cluster.ended(3).success() && cluster.logged(3).contains(refusal), "{clock}");
    }
    let shifted = run(meridian()
        .args(["server", "--node", "9", "--clock", "cluster:offset=1s", "--data"])
        .arg(cluster.path("n9")));
    assert!(shifted.code == Some(2) && shifted.stderr.contains("needs --allow-faults"));
}

#[test]
fn hosts_a_minute_apart_keep_their_order_under_faults() {
    let name = "cluster time";
    let mut cluster = Cluster::of(Plan::default());
    let Some(net) = Net::build(4) else {
        return cannot(name, "network namespaces need root, and `ip`");
    };
    let add = |cluster: &mut Cluster, node: u32| {
        net.add(cluster, node);
        cluster.member(node).clock = format!("cluster:offset={}s", 120 - 60 * i64::from(node));
    };
    (1..=3).for_each(|node| add(&mut cluster, node));
    cluster.found();
    kept_by(&cluster, [1, 2, 3]);
    let (load, mut fault) = (
        Load::start(&cluster),
        Fault::begins(name, "kills, cuts, a pause, steps of wall clocks, a new keeper"),
    );
    for (node, step) in [(1, "offset=-7200s"), (2, "offset=7200s")] {
        cluster.kill(node);
        cluster.run(node);
        kept_by(&cluster, [1, 2, 3]);
        cluster.tell(node, ControlRequest::Clock(step.into()));
    }
    net.set_link(1, "down");
    cluster.signal(2, "-STOP");
    cluster.until("n3 says why it has no bound", |cluster| match cluster.report(3)? {
        report if report.clock.contains("n1 does not answer; n2 does not answer") => Ok(()),
        other => Err(format!("{other:?}")),
    });
    cluster.signal(2, "-CONT");
    cluster
        .until("two keepers give a bound", |cluster| cluster.ask(3, ControlRequest::Now).map(drop));
    net.set_link(1, "up");
    kept_by(&cluster, [1, 2, 3]);
    restart_all(&mut cluster, "cluster:offset=-3600s");
    kept_by(&cluster, [1, 2, 3]);
    cluster.kill(3);
    cluster.wipe(3);
    add(&mut cluster, 4);
    cluster.run(4);
    cluster.order(ControlRequest::Replace { lost: NodeId(3), by: Some(NodeId(4)) });
    kept_by(&cluster, [1, 2, 4]);
    fault.was_outage();
    judge(&mut cluster, load, &fault);
    drop(cluster);
}
