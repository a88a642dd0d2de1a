//! Servers with `--clock cluster`, whose wall clocks disagree (T7 to T22).

use crate::namespaces::Net;
use crate::nodes::{Cluster, Plan};
use crate::support::{feed, meridian, run};
use crate::verdict::{Fault, cannot, judge};
use crate::work::Load;
use proto::NodeId;
use proto::control::ControlRequest;
use serde_json::{Value, json};

/// Waits until these servers keep the time, and only its distance from the wall clocks may be amiss.
#[track_caller]
fn kept_by(cluster: &Cluster, keepers: [u32; 3]) {
    cluster.until("the keepers answer", |cluster| {
        std::thread::sleep(std::time::Duration::from_millis(250));
        let said = cluster.command(&["admin", "status", "--json"]);
        let status: Value = said.stdout.parse().map_err(|_| said.stderr)?;
        let is_kept =
            ["keepers", "answering"].iter().all(|list| status["time"][list] == json!(keepers));
        let is_mild = |warning: &Value| {
            warning["severity"] == "note" || warning["what"].to_string().contains("wall clocks")
        };
        (is_kept && status["warnings"].as_array().is_some_and(|all| all.iter().all(is_mild)))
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
    // This client runs only inside `block_on`, so it sleeps through the change.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let addresses = cluster.addresses();
    let addresses = Vec::from_iter(addresses.split(','));
    let clock = Some("simulated:offset=3600s,evict=off".parse().unwrap());
    let options = client::ConnectOptions { clock, ..Default::default() };
    let sleeper = runtime.block_on(client::Cluster::connect(&addresses, options)).unwrap();
    let (mut session, count) = (sleeper.database().session(), "SELECT COUNT(*) FROM t");
    assert!(runtime.block_on(session.execute(count)).is_ok());
    restart_all(&mut cluster, "cluster");
    cluster.until("n1 answers", |cluster| cluster.report(1).map(drop));
    let order = sql(&cluster, "INSERT t (id, stamp) VALUES (2, PENDING_COMMIT_TIMESTAMP());
        SELECT STRING_AGG(CAST(id AS STRING), '<' ORDER BY stamp) FROM t WHERE stamp < CURRENT_TIMESTAMP();");
    assert_eq!(order.lines().last(), Some("1<2"));
    let read =
        runtime.block_on(async { session.execute(count).await?.next_batch().await.map(drop) });
    let error = read.unwrap_err().to_string();
    assert!(error.contains("connect again"), "{error}");
    // At this machine's time, the table did not exist yet.
    let dump = cluster.command(&["dump", "--at", "-1ms"]).ok();
    assert!(dump.contains("CREATE TABLE t"), "{dump}");
    kept_by(&cluster, [1, 2, 3]);
    let status = cluster.command(&["admin", "status", "--check"]);
    let says = |words| status.stdout.contains(words);
    assert!(
        status.code == Some(1) && says("kept by n1, n2, n3") && says("over a minute ahead of"),
        "{status:?}"
    );
    for node in 1..=3 {
        cluster.tell(node, ControlRequest::Clock("offset=3600s".into()));
        cluster.ask(node, ControlRequest::Now).expect("a step of a wall clock fails no request");
    }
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

#[test]
fn a_start_in_another_year_waits_for_its_confirmation() {
    let mut cluster = Cluster::start(Plan {
        nodes: 1,
        replicas: 1,
        groups: 1,
        clock: "cluster",
        ..Plan::default()
    });
    cluster.stop();
    let file = cluster.member(1).data.join("time.json");
    let mut stored: Value = std::fs::read_to_string(&file).unwrap().parse().unwrap();
    let mut restart = |ceiling_ns: u64| {
        stored["ceiling_ns"] = json!(ceiling_ns);
        std::fs::write(&file, stored.to_string()).unwrap();
        cluster.run(1);
        (ceiling_ns == u64::MAX).then(|| cluster.ended(1))
    };
    assert!(!restart(u64::MAX).unwrap().success());
    restart(1_600_000_000_000_000_000);
    assert!(cluster.logged(1).contains("near overflow"));
    let mut hint = String::new();
    cluster.until("n1 names the way out", |cluster| {
        let reason = cluster.report(1)?.clock;
        let rest = reason
            .split_once("has stopped at 2020-09-13")
            .and_then(|(_, rest)| rest.split_once("--clock "));
        hint = rest.ok_or(reason.clone())?.1.to_owned();
        Ok(())
    });
    cluster.stop();
    cluster.member(1).clock = hint;
    cluster.run(1);
    cluster.until("n1 has a bound", |cluster| cluster.ask(1, ControlRequest::Now).map(drop));
}
