//! Tests in which keys move, nodes join and leave, and tables grow, while workloads run.

use crate::nodes::{Cluster, LOOK_EVERY, PATIENCE, Plan};
use crate::support::{feed, meridian, run};
use crate::verdict::{Fault, judge};
use crate::work::Load;
use proto::control::ControlRequest;
use proto::universe::NodeState;
use proto::{GroupId, NodeId};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::process::Stdio;
use std::thread::sleep;
use std::time::Instant;

/// The number of rows appended between checks.
const APPENDED: u64 = 60_000;

/// Runs statements, retrying on failure because a server may have just been killed. A failed
/// attempt may have had an effect, so they must be safe to repeat.
pub fn insist(cluster: &Cluster, statements: &str) -> String {
    let begun = Instant::now();
    loop {
        let mut sql = meridian();
        sql.args(["sql", "--format", "csv", "--connect", &cluster.addresses()]);
        let ended = feed(&mut sql, statements);
        if ended.code == Some(0) {
            return ended.stdout;
        }
        println!("an attempt has failed: {}", ended.stderr.trim_end());
        assert!(begun.elapsed() < PATIENCE, "{statements}: {ended:?}");
        sleep(LOOK_EVERY);
    }
}

/// The number of groups that hold a table's ranges, and the number of ranges.
fn spread(cluster: &Cluster, table: &str) -> (usize, usize) {
    let ranges = insist(cluster, &format!("SHOW RANGES FROM {table};"));
    let mut parts = BTreeMap::new();
    for line in ranges.lines().skip(1) {
        *parts.entry(line.rsplit(',').next().unwrap_or_default().to_owned()).or_insert(0) += 1;
    }
    (parts.len(), parts.values().sum())
}

/// Creates the `markers` table with one row per data group, so that the row with id N is in group
/// N. Then waits until the leaders are spread evenly across three servers, so that placement no
/// longer moves them.
pub fn mark_groups(cluster: &Cluster) {
    let mut script =
        "CREATE TABLE IF NOT EXISTS markers (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);\n"
            .to_owned();
    for id in 1..=cluster.plan.groups {
        writeln!(script, "INSERT OR UPDATE INTO markers (id, n) VALUES ({id}, 0);").expect("text");
        writeln!(script, "MOVE DIRECTORY markers ({id}) TO GROUP {id};").expect("text");
    }
    insist(cluster, &script);
    cluster.until("three nodes have equal parts", |cluster| is_even(cluster, &[1, 2, 3]));
    assert_eq!(spread(cluster, "markers").0, cluster.plan.groups as usize);
}

#[test]
fn keys_move_while_their_groups_lose_leaders() {
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let mut fault = Fault::begins(
        "keys move",
        "splits, merges and single directories, with a leader killed in the middle",
    );
    let mut moves = 0;
    for (turn, carrier) in ["AA", "DL", "UA", "WN", "HA", "B6"].into_iter().enumerate() {
        let killed = (turn == 2).then(|| {
            let leader = cluster.leader(GroupId(1));
            cluster.kill(leader);
            leader
        });
        let to = 1 + turn % 4;
        insist(&cluster, &format!("MOVE DIRECTORY bench_recorded ('{carrier}') TO GROUP {to};"));
        moves += 1;
        if let Some(node) = killed {
            cluster.run(node);
        }
    }
    // Move the whole table into one group, which merges its ranges. Then split it again.
    insist(&cluster, "MOVE TABLE bench_recorded TO GROUP 2;");
    assert_eq!(spread(&cluster, "bench_recorded"), (1, 1));
    insist(&cluster, "MOVE DIRECTORY bench_recorded ('OO') TO GROUP 4;");
    assert_eq!(spread(&cluster, "bench_recorded"), (2, 3));
    cluster.drain(cluster.leader(GroupId(2)), true);
    fault.is_over();
    println!("{} moves in {:?}", moves + 2, fault.from.elapsed());
    judge(&mut cluster, load, &fault);
}

/// Checks that `nodes` hold all replicas and that every group has a leader. Their replica counts
/// may differ by at most one, and so may their leader counts.
fn is_even(cluster: &Cluster, nodes: &[u32]) -> Result<(), String> {
    let map = cluster.map(nodes[0])?;
    let leaders = cluster.leaders();
    let replicas = |node: &u32| {
        map.groups.values().filter(|group| group.members.voters.contains(&NodeId(*node))).count()
    };
    let leads = |node: &u32| leaders.values().filter(|group| group.node == NodeId(*node)).count();
    let counts: Vec<(usize, usize)> = nodes.iter().map(|n| (replicas(n), leads(n))).collect();
    let within = |of: &dyn Fn(&(usize, usize)) -> usize| {
        let (least, most) = (counts.iter().map(of).min(), counts.iter().map(of).max());
        most <= least.map(|least| least + 1)
    };
    let all = counts.iter().map(|(replicas, _)| replicas).sum::<usize>();
    let whole = all == map.groups.len() * cluster.plan.replicas as usize;
    let led = leaders.len() == map.groups.len();
    if whole && led && within(&|count| count.0) && within(&|count| count.1) {
        Ok(())
    } else {
        Err(format!("replicas and leaderships of {nodes:?}: {counts:?}"))
    }
}

#[test]
fn nodes_come_and_go_under_load() {
    let plan = Plan { flags: &["--grace-seconds", "5"], groups: 9, ..Plan::default() };
    let mut cluster = Cluster::start(plan);
    let load = Load::start(&cluster);
    let mut fault =
        Fault::begins("nodes come and go", "two join, one is decommissioned, one is lost");
    for node in [4, 5] {
        cluster.add(node, None);
        cluster.run(node);
    }
    cluster.until("five nodes have equal parts", |cluster| is_even(cluster, &[1, 2, 3, 4, 5]));
    println!("spread over five nodes after {:?}", fault.from.elapsed());

    let begun = Instant::now();
    cluster.order(ControlRequest::Decommission { node: NodeId(2), on: true });
    cluster.until("n2 is empty and removed", |cluster| {
        let state = cluster.map(1)?.nodes.get(&NodeId(2)).map(|info| info.state);
        if state != Some(NodeState::Removed) {
            return Err(format!("{state:?}"));
        }
        is_even(cluster, &[1, 3, 4, 5])
    });
    println!("n2 is empty after {:?}", begun.elapsed());
    cluster.ended(2); // the cluster tells this server that it was removed

    let begun = Instant::now();
    cluster.kill(5);
    cluster.until("the replicas of n5 have moved", |cluster| is_even(cluster, &[1, 3, 4]));
    println!("full replication again {:?} after a death", begun.elapsed());
    fault.is_over();
    judge(&mut cluster, load, &fault);
}

#[test]
fn a_table_that_grows_at_its_end_is_cut_ahead() {
    let plan = Plan { flags: &["--split-rate", "20"], ..Plan::default() };
    let cluster = Cluster::start(plan);
    insist(
        &cluster,
        "CREATE TABLE IF NOT EXISTS log (id INT64 NOT NULL, text STRING(MAX)) PRIMARY KEY (id);",
    );
    assert_eq!(spread(&cluster, "log"), (1, 1));
    // Now one group has the whole table. Every few seconds, the end of the table moves to another
    // group.
    let mut appended = 0;
    let mut logged: BTreeMap<GroupId, u64> = BTreeMap::new();
    let begun = Instant::now();
    loop {
        let entries = append(&cluster, appended..appended + APPENDED);
        appended += APPENDED;
        entries.into_iter().for_each(|(group, n)| *logged.entry(group).or_default() += n);
        let all: u64 = logged.values().sum();
        if logged.values().filter(|entries| **entries * 10 > all).count() > 2 {
            break;
        }
        assert!(begun.elapsed() < 3 * PATIENCE, "the load does not move: {logged:?}");
    }
    let (groups, parts) = spread(&cluster, "log");
    println!("{appended} rows after {:.1?}: {parts} parts in {groups} groups", begun.elapsed());
    println!("entries of logs by group, in all: {logged:?}");
    let counted = insist(&cluster, "SELECT COUNT(*) AS n, MAX(id) AS last FROM log;");
    assert_eq!(counted.lines().last(), Some(format!("{appended},{}", appended - 1).as_str()));
}

/// Imports rows with the given ids, and returns how many log entries each group added.
fn append(cluster: &Cluster, ids: std::ops::Range<u64>) -> BTreeMap<GroupId, u64> {
    let mut rows = "id,text\n".to_owned();
    for id in ids {
        writeln!(rows, "{id},row {id} of a table that grows").expect("memory takes it");
    }
    let file = cluster.path("log.csv");
    std::fs::write(&file, rows).expect("a file");
    let logged = || -> BTreeMap<GroupId, u64> {
        let leaders = cluster.leaders();
        let data = leaders.into_iter().filter(|(group, _)| *group != GroupId::ROOT);
        data.map(|(group, status)| (group, status.last.0)).collect()
    };
    let before = logged();
    let mut import = meridian();
    import.args(["import", "--connect", &cluster.addresses(), "--table", "log", "--batch", "100"]);
    run(import.arg(&file).stdin(Stdio::null())).ok();
    let since = |(group, last)| (group, last - before.get(&group).copied().unwrap_or_default());
    logged().into_iter().map(since).collect()
}
