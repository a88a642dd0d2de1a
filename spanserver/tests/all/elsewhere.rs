//! Groups hosted on different servers. Two-phase commit works between them (X6, X10), and a server
//! rejects requests for a group that it does not host (X12).

use crate::cluster::Cluster;
use proto::keys::Write;
use proto::operation::{Commit, Operation, Prepare};
use proto::request::{Age, Members, Reply, ReplyBody};
use proto::{Error, GroupId, Key, NodeId, TxnId};
use spanserver::Settings;
use std::collections::BTreeMap;

const HERE: GroupId = GroupId(1);
const THERE: GroupId = GroupId(2);

/// Creates five servers. n1 to n3 host `HERE`, and n3 to n5 host `THERE`. n3 is the only server
/// with both groups, and is the leader of neither.
fn apart() -> Cluster {
    let led_by_others = |c: &Cluster| [HERE, THERE].iter().all(|g| c.leader(*g) != Some(NodeId(3)));
    (0..100).map(seeded).find(led_by_others).expect("one of the seeds")
}

fn seeded(seed: u64) -> Cluster {
    hosting(Settings { seed, ..Settings::default() })
}

fn hosting(settings: Settings) -> Cluster {
    let hosted = BTreeMap::from([
        (NodeId(1), vec![HERE]),
        (NodeId(2), vec![HERE]),
        (NodeId(3), vec![HERE, THERE]),
        (NodeId(4), vec![THERE]),
        (NodeId(5), vec![THERE]),
    ]);
    let mut cluster = Cluster::hosting(settings, hosted);
    cluster.pass(3_000);
    cluster
}

fn write(key: &str) -> Vec<Write> {
    let key = Key::copy_from_slice(key.as_bytes());
    vec![Write { value: Some(key.clone()), key }]
}

/// Commits a transaction across both groups, with one of them as the coordinator.
fn commit(c: &mut Cluster, coordinator: GroupId, participant: GroupId) -> Result<Reply, Error> {
    let txn = TxnId { client: 9, seq: c.us };
    let age = Age { start: c.now().latest(), first: txn };
    let writes = write("a");
    c.ask_leader(
        participant,
        Operation::Prepare(Prepare {
            txn,
            age,
            holds_locks: false,
            coordinator,
            writes: writes.clone().into(),
            handover: None,
        }),
    );
    let participants = vec![participant];
    let id = c.ask_leader(
        coordinator,
        Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: writes.into(),
            participants,
            before: None,
            is_stamped: false,
            yields: false,
        }),
    );
    for _ in 0..100 {
        c.pass(50);
        if let Some(answer) = c.answers.remove(&id) {
            return answer;
        }
    }
    panic!("the transaction does not finish");
}

#[test]
fn groups_apart_commit_together() {
    let mut c = apart();
    for (coordinator, participant) in [(HERE, THERE), (THERE, HERE)] {
        let answer = commit(&mut c, coordinator, participant).expect("it commits");
        assert!(matches!(answer.body, ReplyBody::Committed(_)), "{answer:?}");
        c.pass(1_000);
        for server in c.servers.values() {
            for (id, group) in server.groups() {
                let prepared = group.manager().replicated().prepared.len();
                assert_eq!(prepared, 0, "{id}: the outcome arrived");
                assert_eq!(group.manager().lock_holders(), 0, "{id}: no lock is left");
            }
        }
    }
}

/// X10: two groups commit together, although the link between their leaders is cut and no remaining
/// server has replicas of both groups.
#[test]
fn leaders_apart_that_cannot_reach_each_other_commit_together() {
    let mut c = apart();
    c.cut_off.insert(NodeId(3));
    let [here, there] = [HERE, THERE].map(|group| c.leader(group).expect("somebody leads"));
    c.cut.extend([(here, there), (there, here)]);
    for (coordinator, participant) in [(HERE, THERE), (THERE, HERE)] {
        let answer = commit(&mut c, coordinator, participant).expect("it commits");
        assert!(matches!(answer.body, ReplyBody::Committed(_)), "{answer:?}");
    }
}

#[test]
fn without_knowing_where_it_does_not_end() {
    let mut c = apart();
    for server in c.servers.values_mut() {
        server.set_places(std::sync::Arc::default());
    }
    let txn = TxnId { client: 9, seq: 1 };
    let age = Age { start: c.now().latest(), first: txn };
    let body = Operation::Prepare(Prepare {
        txn,
        age,
        holds_locks: false,
        coordinator: HERE,
        writes: write("a").into(),
        handover: None,
    });
    c.ask_leader(THERE, body);
    c.pass(3_000);
    let there = c.leader(THERE).expect("the group has a leader");
    let group = c.servers[&there]
        .groups()
        .find(|(id, _)| *id == THERE)
        .expect("the server has the group")
        .1;
    assert_eq!(group.manager().replicated().prepared.len(), 1, "it cannot ask for the outcome");
}

/// R5: n3 has replicas of both groups. One group loses its other replicas, so it has no leader. The
/// other group can still collect old versions.
#[test]
fn a_group_without_a_leader_does_not_keep_the_history_of_others() {
    let mut settings = Settings::default();
    settings.txn.retention_ms = 1_000;
    let mut c = hosting(settings);
    for group in [HERE, THERE] {
        c.write(group, "a", "old");
    }
    c.pass(500);
    assert!([HERE, THERE].iter().all(|group| c.leader(*group).is_some()));
    c.cut_off.extend([NodeId(4), NodeId(5)]);
    c.pass(5_000);
    let lost = c.now().earliest();
    for _ in 0..100 {
        c.write(HERE, "a", "new");
        c.pass(200);
        if c.servers[&NodeId(3)].horizon().is_some_and(|horizon| horizon > lost) {
            return;
        }
    }
    panic!("n3 still keeps all versions since {:?}", c.servers[&NodeId(3)].horizon());
}

fn configuration(c: &Cluster, node: NodeId) -> &paxos::Configuration {
    let (_, group) =
        c.servers[&node].groups().find(|(id, _)| *id == HERE).expect("the server has the group");
    group.replica().configuration().1
}

fn members(voters: [u32; 3]) -> Operation {
    Operation::Members(Members { voters: voters.map(NodeId).into(), ..Members::default() })
}

/// Changes the voters of `HERE`, and waits until its leader reports them.
fn change(c: &mut Cluster, voters: [u32; 3]) {
    for _ in 0..100 {
        if let Some(leader) = c.leader(HERE) {
            let there = configuration(c, leader);
            if there.members.keys().copied().eq(voters.map(NodeId)) && !there.is_joint() {
                return;
            }
            c.ask_leader(HERE, members(voters));
        }
        c.pass(500);
    }
    panic!("the voters are not {voters:?}");
}

/// Returns a follower of `HERE` and the group's two other servers.
fn one_and_others(c: &Cluster) -> (NodeId, [u32; 2]) {
    let away = (1..=3).find(|node| c.leader(HERE) != Some(NodeId(*node))).expect("two follow");
    let others: Vec<u32> = (1..=3).filter(|node| *node != away).collect();
    (NodeId(away), [others[0], others[1]])
}

/// Reconnects the server `away`, which was removed from the group while it was cut off. The other
/// voters that it knew (`gone`) are unreachable. Checks that the server learns of its removal only
/// after it receives the group's current location.
fn comes_back(c: &mut Cluster, away: NodeId, gone: [u32; 2], voters: [u32; 3]) {
    let is_removed = |c: &Cluster| {
        let mut groups = c.servers[&away].groups();
        groups
            .find(|(id, _)| *id == HERE)
            .expect("the server has the group")
            .1
            .replica()
            .is_removed()
    };
    c.cut_off = gone.map(NodeId).into();
    c.pass(20_000);
    assert!(!is_removed(c), "it does not know yet");
    let places = BTreeMap::from([(HERE, voters.map(NodeId).into())]);
    c.servers.get_mut(&away).expect("it was started").set_places(places.into());
    c.pass(20_000);
    assert!(is_removed(c));
}

/// P9: a removed server learns of its removal from members that joined the group after the server
/// was cut off.
#[test]
fn who_was_removed_is_told_by_those_it_never_knew() {
    let mut c = apart();
    let (away, [one, other]) = one_and_others(&c);
    c.cut_off.insert(away);
    change(&mut c, [one, other, 4]);
    change(&mut c, [other, 4, 5]);
    comes_back(&mut c, away, [one, other], [other, 4, 5]);
}

/// P9: a removed server learns of its removal from voters that were still learners when the server
/// was cut off.
#[test]
fn who_was_removed_is_told_by_those_it_knew_as_learners() {
    let mut c = apart();
    let (away, [one, other]) = one_and_others(&c);
    c.ask_leader(HERE, members([one, 4, 5]));
    while !configuration(&c, away).members.contains_key(&NodeId(4)) {
        c.pass(1);
    }
    assert!(!configuration(&c, away).is_joint(), "it must not know the new configuration");
    c.cut_off.insert(away);
    change(&mut c, [one, 4, 5]);
    comes_back(&mut c, away, [one, other], [one, 4, 5]);
}

#[test]
fn whoever_asks_the_wrong_server_is_told() {
    let mut c = apart();
    let id = c.ask(NodeId(5), HERE, Operation::Status);
    assert_eq!(c.answers[&id], Err(Error::StaleRoute { descriptor: None }));
}
