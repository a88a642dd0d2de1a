//! Tests leader selection.

use super::*;
use proto::universe::NodeState;

fn leads(s: &Situation, steps: &[Step]) -> BTreeMap<NodeId, usize> {
    let mut leaders: BTreeMap<GroupId, NodeId> =
        s.groups.iter().filter_map(|(id, group)| Some((*id, group.leader?))).collect();
    for step in steps {
        if let Action::Lead { group, to } = &step.action {
            leaders.insert(*group, *to);
        }
    }
    let mut counts = BTreeMap::new();
    leaders.values().for_each(|leader| *counts.entry(*leader).or_default() += 1);
    counts
}

fn apply(s: &mut Situation, steps: &[Step]) {
    for step in steps {
        if let Action::Lead { group, to } = &step.action {
            s.groups.get_mut(group).unwrap().leader = Some(*to);
        }
    }
}

#[test]
fn leaders_spread_even_over_others_between_them() {
    // n1 and n3 share no group, so leadership moves between them by way of n2.
    let mut groups = vec![group(&[1, 2], 1); 3];
    groups.extend([group(&[2, 3], 2), group(&[2, 3], 2)]);
    let mut s = situation(&["a"; 3], &groups);
    s.replicas = 2;
    groups.iter().enumerate().for_each(|(at, _)| {
        // None of these groups has had a failed membership change.
        s.groups.get_mut(&GroupId(at as u32)).unwrap().tried = 0;
    });
    s.limits.changes_max = 0;
    s.limits.spreads_max = 0;
    let steps = plan(&s);
    assert_eq!(leads(&s, &steps), [(NodeId(1), 2), (NodeId(2), 2), (NodeId(3), 1)].into());
}

#[test]
fn a_node_that_drains_leads_nothing_and_keeps_its_replicas() {
    let mut s = situation(&["a", "b", "c"], &vec![group(&[1, 2, 3], 2); 6]);
    s.nodes.get_mut(&NodeId(2)).unwrap().state = NodeState::Draining;
    for _ in 0..6 {
        let steps = plan(&s);
        assert!(changes(&steps).is_empty());
        apply(&mut s, &steps);
    }
    assert_eq!(leads(&s, &[]), [(NodeId(1), 3), (NodeId(3), 3)].into());
}

#[test]
fn the_preferred_zone_comes_before_equal_numbers() {
    let mut s = situation(&["a", "b", "b"], &vec![group(&[1, 2, 3], 1); 4]);
    let near = options(&[("a", 1, 0, 0), ("b", 2, 0, 0)], Some("b"));
    s.options.insert("near".into(), near);
    s.groups.values_mut().for_each(|group| group.options = Some("near".into()));
    let steps = plan(&s);
    assert_eq!(leads(&s, &steps), [(NodeId(2), 2), (NodeId(3), 2)].into());
    assert!(steps[0].reason.contains("prefers a leader in zone b"), "{}", steps[0].reason);
    apply(&mut s, &steps);
    assert_eq!(plan(&s), []);
    s.nodes.get_mut(&NodeId(2)).unwrap().alive = false;
    s.nodes.get_mut(&NodeId(3)).unwrap().alive = false;
    s.groups.values_mut().for_each(|group| group.leader = Some(NodeId(1)));
    assert_eq!(plan(&s), [], "better there than nowhere");
}

#[test]
fn a_witness_does_not_lead() {
    let mut with = group(&[1, 2, 3], 1);
    with.members.witnesses = set(&[2]);
    with.options = Some("w".into());
    let mut s = situation(&["a", "b", "c"], &vec![with; 4]);
    s.options.insert("w".into(), options(&[("a", 1, 0, 0), ("b", 0, 0, 1), ("c", 1, 0, 0)], None));
    let steps = plan(&s);
    assert_eq!(leads(&s, &steps), [(NodeId(1), 2), (NodeId(3), 2)].into());
}

#[test]
fn two_busy_groups_do_not_share_a_node() {
    let leaders = [1, 2, 2, 3, 1, 3];
    let groups: Vec<Group> = leaders.iter().map(|leader| group(&[1, 2, 3], *leader)).collect();
    let mut s = situation(&["a", "b", "c"], &groups);
    let busy = |at: u8, rate| Fragment {
        rate,
        ..Fragment::quiet(KeyRange::prefix(&[at]), GroupId(u32::from(at)))
    };
    s.fragments = vec![busy(1, 2_000), busy(2, 2_000), busy(3, 100), busy(4, 100), busy(5, 100)];
    let steps = plan(&s);
    assert_eq!(steps.len(), 2, "one goes, one comes: {steps:?}");
    assert_eq!(leads(&s, &steps), leads(&s, &[]), "as many as before");
    apply(&mut s, &steps);
    assert_ne!(s.groups[&GroupId(1)].leader, s.groups[&GroupId(2)].leader);
    assert_eq!(plan(&s), []);
}

#[test]
fn a_default_leader_yields_to_a_placement_and_to_a_newer_one() {
    let mut s = situation(&["a", "b", "c"], &vec![group(&[1, 2, 3], 1); 4]);
    let keys = |prefix: &str| KeyRange::prefix(prefix.as_bytes());
    let fragment = |(group, prefix)| Fragment::quiet(keys(prefix), GroupId(group));
    s.fragments = [(1, "pa"), (2, "pb"), (3, "pc"), (3, "q")].map(fragment).into();
    let all = [("a", 1, 0, 0), ("b", 1, 0, 0), ("c", 1, 0, 0)];
    s.options.insert("own".into(), options(&all, Some("a")));
    s.groups.get_mut(&GroupId(2)).unwrap().options = Some("own".into());
    let zones = [("p", "moon"), ("q", "c"), ("p", "b")].map(|(of, zone)| (keys(of), zone.into()));
    s.leader_zones = zones.into();
    for _ in 0..3 {
        let steps = plan(&s);
        apply(&mut s, &steps);
    }
    let leaders = [1, 2, 3].map(|group| s.groups[&GroupId(group)].leader.unwrap().0);
    assert_eq!(leaders, [2, 1, 3]);
}
