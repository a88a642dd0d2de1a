//! Tests the tables and JSON objects against sample clusters.

use super::super::samples::{self, silence, without_bound};
use super::super::{groups, nodes};
use super::*;

fn text(print: impl FnOnce(&mut (dyn Write + Send)) -> io::Result<()>) -> String {
    let mut out = Vec::new();
    print(&mut out).expect("a vector takes everything");
    String::from_utf8(out).expect("tables are text")
}

/// Checks that `text` consists of exactly the lines in `expected`.
#[track_caller]
fn assert_lines(text: &str, expected: &[&str]) {
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines, expected, "\n{text}");
}

#[test]
fn a_healthy_cluster_has_no_warnings() {
    let cluster = samples::healthy();
    assert_lines(
        &text(|out| print(out, &cluster)),
        &[
            "cluster  00c0ffee00c0ffee, healthy",
            "nodes    3, all answer",
            "groups   3, all led, 3 replicas each, 1 asleep",
            "root     led by n1",
            "lag      2 entries: g1 at n3, newest write 250 ms old",
            "",
            " node | zone | address  | state  | clock              | ε     | leads | replicas | disk   | free    | links | up",
            "------+------+----------+--------+--------------------+-------+-------+----------+--------+---------+-------+-------",
            " n1   | a    | db1:7101 | active | local synchronized | 50 µs |     1 |        3 | 12 MiB | 100 GiB | 2/2   | 5 min",
            " n2   | b    | db2:7101 | active | local synchronized | 50 µs |     1 |        3 | 12 MiB | 100 GiB | 2/2   | 5 min",
            " n3   | c    | db3:7101 | active | local synchronized | 50 µs |     1 |        3 | 12 MiB | 100 GiB | 2/2   | 5 min",
        ],
    );
    let object = object(&cluster);
    assert_eq!(object["healthy"], true);
    assert_eq!(object["warnings"].as_array().map(Vec::len), Some(0));
    assert_eq!(object["root_leader"], 1);
    assert_eq!(object["groups"]["with_leader"], 3);
    assert_eq!(object["lag"]["entries"], 2);
    assert_eq!(object["nodes"][1]["epsilon_us"], 50);
}

#[test]
fn losses_come_first_with_a_hint() {
    let mut cluster = samples::healthy();
    silence(&mut cluster, 3, "connection refused");
    let first = text(|out| print(out, &cluster));
    assert_lines(
        &first.lines().take(6).collect::<Vec<_>>().join("\n"),
        &[
            "critical: g2 has no leader",
            "  Hint: wait: an election takes some seconds",
            "warning: n3 (zone c, db3:7101) does not answer: connection refused",
            "  Hint: start it again with its data folder; if the folder is lost, start a new node \
             and run `meridian admin replace-node n3`",
            "",
            "cluster  00c0ffee00c0ffee, see above",
        ],
    );
    assert!(first.contains("n3   | c    | db3:7101 | silent | -  "), "{first}");
    silence(&mut cluster, 2, "connection refused");
    let object = object(&cluster);
    assert_eq!((&object["healthy"], &object["serving"]), (&false.into(), &false.into()));
    let worst = object["warnings"][0]["what"].as_str().unwrap_or_default();
    assert!(worst.starts_with("each of g0, g1, g2 cannot be served"), "{worst}");
    let hint = object["warnings"][0]["hint"].as_str().unwrap_or_default();
    assert!(hint.starts_with("start n2, n3 again; ") && hint.ends_with("salvage`"), "{hint}");
    assert_eq!(object["nodes"][2]["error"], "connection refused");
    assert_eq!(object["nodes"][2]["leads"], serde_json::Value::Null);
}

#[test]
fn a_node_that_is_not_ready_fails_the_check() {
    let mut cluster = samples::healthy();
    let answer = cluster.answers.values_mut().flatten().last().expect("there are three");
    answer.unready.push("the node has not caught up in g1".into());
    let text = text(|out| print(out, &cluster));
    assert!(
        text.starts_with("warning: n3 is not ready: the node has not caught up in g1\n"),
        "{text}"
    );
    assert_eq!(object(&cluster)["healthy"], false);
}

#[test]
fn keepers_that_lag_behind_the_voters_fail_the_check_before_a_node_reports_it() {
    let is_healthy = |keepers: &[u32], is_joint| {
        let keepers = std::collections::BTreeSet::from_iter(keepers.iter().copied());
        let (answering, ahead_us, round_trip_us) = (keepers.clone(), None, None);
        let time = cluster::Overview { keepers, is_joint, answering, ahead_us, round_trip_us };
        object(&ClusterState { time: Some(time), ..samples::healthy() })["healthy"] == true
    };
    assert!(is_healthy(&[1, 2, 3], false));
    assert!(!is_healthy(&[1, 2, 3], true));
    assert!(!is_healthy(&[1], false));
}

#[tokio::test]
async fn a_node_that_withholds_its_conditions_fails_the_check() {
    for (mute, is_healthy) in [(None, true), (Some(proto::NodeId(2)), false)] {
        let mut cluster = samples::healthy();
        let ask = async |node, _| (Some(node) != mute).then(|| json!([]));
        super::super::gather::add_warnings(&mut cluster, ask).await;
        assert_eq!(object(&cluster)["healthy"], is_healthy);
    }
}

#[test]
fn a_clock_without_bound_leads_nothing() {
    let mut cluster = samples::healthy();
    without_bound(&mut cluster, 1);
    let text = text(|out| print(out, &cluster));
    for words in [
        "critical: g0 has no leader",
        "warning: n1 has no clock bound: the clock of local is broken",
    ] {
        assert!(text.contains(words), "no '{words}' in:\n{text}");
    }
    assert!(text.contains("the clock of local is broken | no bound |"), "{text}");
}

#[test]
fn missing_replicas_are_reported() {
    let mut cluster = samples::healthy();
    for descriptor in cluster.map.groups.values_mut() {
        descriptor.members.voters.remove(&proto::NodeId(3));
    }
    for answer in cluster.answers.values_mut().flatten() {
        answer.groups.iter_mut().for_each(|group| {
            group.members.voters.remove(&proto::NodeId(3));
        });
    }
    cluster.map.nodes.remove(&proto::NodeId(3));
    cluster.answers.remove(&proto::NodeId(3));
    let warnings = crate::commands::admin::warnings::of(&cluster);
    let few = warnings.iter().find(|warning| warning.message.contains("fewer replicas than 3"));
    assert_eq!(
        few.map(|few| few.hint.as_str()),
        Some("one more node is needed: start it with --join")
    );
}

#[test]
fn removed_nodes_are_not_counted_as_voters() {
    let mut cluster = samples::healthy();
    cluster.answers.remove(&proto::NodeId(3));
    let lost = cluster.map.nodes.get_mut(&proto::NodeId(3)).expect("there are three");
    lost.state = proto::universe::NodeState::Removed;
    let text = text(|out| print(out, &cluster));
    assert!(text.contains("warning: each of g0, g1, g2 has fewer replicas than 3"), "{text}");
    assert!(text.contains("Hint: one more node is needed"), "{text}");
    assert!(text.contains("3 with too few replicas"), "{text}");
    assert_eq!(object(&cluster)["healthy"], false);
}

#[test]
fn groups_are_compared_with_their_placement() {
    let mut cluster = samples::healthy();
    let placement_with = |voters| {
        let zone = proto::universe::Replicas { read_write: voters, ..Default::default() };
        let zones = [("a".to_owned(), zone)].into();
        proto::universe::PlacementOptions { zones, leader_zone: None }
    };
    cluster.map.following.insert(GroupId(1), "p".into());
    cluster.map.placements.insert("p".into(), placement_with(3));
    assert_eq!(object(&cluster)["healthy"], true);
    assert!(cluster.is_settled(3));
    cluster.map.placements.insert("p".into(), placement_with(5));
    let text = text(|out| print(out, &cluster));
    assert!(text.contains("warning: g1 has fewer replicas than its placement says"), "{text}");
    assert_eq!(groups::object(&cluster, &cluster.groups()[1])["replicas_wanted"], 5);

    cluster.map.placements.insert("p".into(), placement_with(1));
    assert_eq!(object(&cluster)["healthy"], true, "more than enough");
    cluster.map.groups.get_mut(&GroupId(1)).expect("it is there").members.voters =
        [NodeId(1)].into();
    for answer in cluster.answers.values_mut().flatten() {
        let statuses = answer.groups.iter_mut().filter(|status| status.group == GroupId(1));
        statuses.for_each(|status| status.members.voters = [NodeId(1)].into());
    }
    let text = self::text(|out| print(out, &cluster));
    assert!(text.contains("warning: g1 cannot be served when one node fails"), "{text}");
    assert_eq!(object(&cluster)["healthy"], false);
}

#[test]
fn groups_have_a_line_each() {
    let mut cluster = samples::healthy();
    assert_lines(
        &text(|out| groups::print(out, &cluster)),
        &[
            " group | leader | lease  | ballot | last | applied | replicas          | remarks",
            "-------+--------+--------+--------+------+---------+-------------------+---------",
            " g0    | n1     | 4 s    | b2.n1  |   40 |      40 | n1(a) n2(b) n3(c) |",
            " g1    | n2     | 4 s    | b2.n2  |   42 |      40 | n1(a) n2(b) n3(c) |",
            " g2    | n3     | asleep | b2.n3  |    7 |       7 | n1(a) n2(b) n3(c) |",
        ],
    );
    silence(&mut cluster, 3, "gone");
    let text = text(|out| groups::print(out, &cluster));
    assert!(text.contains("n1(a) n2(b) n3(c)?"), "{text}");
    let two = cluster.groups()[1].clone();
    let object = groups::object(&cluster, &two);
    assert_eq!((&object["leader"], &object["applied_everywhere"]), (&2.into(), &42.into()));
    assert_eq!(object["voters"].to_string(), "[1,2,3]");
    assert_eq!(object["replicas"][2]["answers"], false);
}

#[test]
fn one_group_has_a_line_for_each_replica() {
    let cluster = samples::healthy();
    let group = &cluster.groups()[1];
    let safe = [(proto::NodeId(2), samples::now().earliest())].into();
    let lines = text(|out| groups::print_one(out, &cluster, group, &safe));
    assert_lines(
        &lines,
        &[
            "group    g1, led by n2",
            "members  voters n1, n2, n3; generation 5",
            "lease    until 2026-01-01T00:00:04.000050Z",
            "",
            " replica | zone | role  | ballot | first | last | chosen | applied | lag | lease | newest write | safe time  | prepared | locks | remarks",
            "---------+------+-------+--------+-------+------+--------+---------+-----+-------+--------------+------------+----------+-------+---------",
            " n1      | a    | voter | b2.n2  |     1 |   42 |     42 |      42 |   0 | -     | 200 ms ago   | -          |        0 |     0 |",
            " n2      | b    | voter | b2.n2  |     1 |   42 |     42 |      42 |   0 | 4 s   | 200 ms ago   | 100 µs ago |        1 |     2 |",
            " n3      | c    | voter | b2.n2  |     1 |   42 |     41 |      40 |   2 | -     | 250 ms ago   | -          |        0 |     0 |",
        ],
    );
    let object = groups::object_one(&cluster, group, &safe);
    assert_eq!(object["replicas"][1]["safe_time_age_ms"], 0.1);
    assert_eq!(object["replicas"][0]["safe_time_age_ms"], serde_json::Value::Null);
}

#[test]
fn drained_and_removed_nodes_are_named_so() {
    let mut cluster = samples::healthy();
    let state = |cluster: &mut ClusterState, node, state| {
        cluster.map.nodes.get_mut(&proto::NodeId(node)).expect("it is there").state = state;
    };
    state(&mut cluster, 2, proto::universe::NodeState::Draining);
    state(&mut cluster, 3, proto::universe::NodeState::Removed);
    cluster.answers.remove(&proto::NodeId(3));
    let states: Vec<String> =
        nodes::objects(&cluster).iter().map(|node| node["state"].to_string()).collect();
    assert_eq!(states, ["\"active\"", "\"draining\"", "\"removed\""]);
    let text = text(|out| print(out, &cluster));
    assert!(text.contains("note: n2 is draining"), "{text}");
}
