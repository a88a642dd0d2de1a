//! Tests replica placement.

use super::*;
use proto::universe::NodeState;

fn silent(situation: &mut Situation, node: u32, seconds: u64) {
    let node = situation.nodes.get_mut(&NodeId(node)).unwrap();
    (node.alive, node.silent) = (false, Duration::from_secs(seconds));
}

#[test]
fn one_node_and_two_nodes_keep_one_replica() {
    for zones in [&["a"][..], &["a", "b"]] {
        assert_eq!(plan(&situation(zones, &[group(&[1], 1)])), []);
    }
}

#[test]
fn the_only_replica_is_not_moved_to_be_even() {
    let founded: Vec<_> = (0..5).map(|_| group(&[1], 1)).collect();
    let mut two = situation(&["a", "b"], &founded);
    assert_eq!(change(&two), None, "three are wanted: the others come with the next node");
    two.replicas = 1;
    assert!(change(&two).is_some(), "one is wanted, and n2 has none");
}

#[test]
fn with_a_third_node_both_come_in_one_change() {
    let s = situation(&["a", "b", "c"], &[group(&[1], 1)]);
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 3]));
}

#[test]
fn zones_come_before_numbers() {
    let s = situation(&["a", "a", "b", "a", "c"], &[group(&[1], 1)]);
    assert_eq!(change(&s).unwrap().0, set(&[1, 3, 5]));
}

#[test]
fn a_node_that_was_given_up_is_replaced_by_whom_was_named() {
    let mut s = situation(&["a", "b", "c", "c", "b"], &[group(&[1, 2, 3], 1)]);
    silent(&mut s, 3, 5);
    s.nodes.get_mut(&NodeId(3)).unwrap().state = NodeState::Removed;
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 4]), "the same zone");
    s.nodes.get_mut(&NodeId(3)).unwrap().replaced_by = Some(NodeId(5));
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 5]), "the one that was named");
    silent(&mut s, 4, 5);
    silent(&mut s, 5, 5);
    assert_eq!(plan(&s), [], "no node can replace it");
}

#[test]
fn where_the_first_choice_fails_again_and_again_another_one_is_tried() {
    let mut s = situation(&["a", "b", "c", "c", "c", "b"], &[group(&[1, 2, 3], 1)]);
    silent(&mut s, 3, 400);
    let tries = (0..9).map(|tried| {
        s.groups.get_mut(&GroupId(0)).unwrap().tried = tried;
        change(&s).unwrap().0.last().unwrap().0
    });
    assert_eq!(tries.collect::<Vec<_>>(), [4, 4, 4, 5, 5, 5, 4, 4, 4]);
}

#[test]
fn a_silent_node_is_replaced_after_the_grace_time_and_not_before() {
    let mut s = situation(&["a", "b", "c", "c"], &[group(&[1, 2, 3], 1)]);
    silent(&mut s, 3, 299);
    assert_eq!(plan(&s), []);
    silent(&mut s, 3, 312);
    let (voters, reason) = change(&s).unwrap();
    assert_eq!(voters, set(&[1, 2, 4]));
    assert_eq!(
        reason,
        "n3 has been silent for 312 s; n4 in zone c replaces it in g0; g0 has no \
         other voter there"
    );
    s.nodes.get_mut(&NodeId(3)).unwrap().alive = true;
    assert_eq!(plan(&s), [], "it is back in time");
}

#[test]
fn nothing_is_begun_that_could_not_be_agreed_on() {
    let mut s = situation(&["a", "b", "c", "d", "e"], &[group(&[1, 2, 3], 1)]);
    silent(&mut s, 2, 400);
    silent(&mut s, 3, 400);
    assert_eq!(plan(&s), []);
    silent(&mut s, 2, 10);
    assert_eq!(plan(&s), [], "one of three");
    s.nodes.get_mut(&NodeId(2)).unwrap().alive = true;
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 4]));
}

#[test]
fn five_become_three_when_two_are_lost_but_three_do_not_become_one() {
    let mut s = situation(&["a", "b", "c", "d", "e"], &[group(&[1, 2, 3, 4, 5], 1)]);
    s.replicas = 5;
    silent(&mut s, 4, 400);
    assert_eq!(plan(&s), []);
    silent(&mut s, 5, 400);
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 3]));
    let mut s = situation(&["a", "b", "c"], &[group(&[1, 2, 3], 1)]);
    silent(&mut s, 3, 400);
    assert_eq!(plan(&s), []);
}

#[test]
fn a_node_is_emptied_and_then_retired() {
    let mut s = situation(&["a", "b", "c", "d"], &[group(&[1, 2, 3], 1)]);
    s.nodes.get_mut(&NodeId(1)).unwrap().state = NodeState::Decommissioning;
    let steps = plan(&s);
    assert_eq!(changes(&steps)[&0].voters, set(&[2, 3, 4]));
    assert!(steps[0].reason.starts_with("n1 is being emptied"), "{}", steps[0].reason);
    s.groups.insert(GroupId(0), Group { changing: None, ..group(&[2, 3, 4], 2) });
    assert_eq!(plan(&s)[0].action, Action::Retire { node: NodeId(1) });
    let under_way = Members { voters: set(&[1, 3, 4]), ..Members::default() };
    s.groups.get_mut(&GroupId(0)).unwrap().changing = Some(under_way);
    assert_eq!(plan(&s), [], "a replica may still be on its way there");
}

#[test]
fn a_learner_that_was_left_behind_is_used() {
    let mut left = group(&[1], 1);
    left.members.learners = set(&[4]);
    let s = situation(&["a", "b", "b", "b"], &[left]);
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 4]));
}

#[test]
fn what_is_under_way_is_left_alone_and_bounded() {
    let mut groups = vec![group(&[1], 1); 40];
    groups[3].changing = Some(Members { voters: set(&[1, 2, 3]), ..Members::default() });
    let s = situation(&["a", "b", "c"], &groups);
    let steps = plan(&s);
    assert_eq!(changes(&steps).len(), s.limits.changes_max - 1);
    assert!(steps.iter().all(|step| step.group() != Some(GroupId(3))));
}

#[test]
fn groups_that_cannot_be_changed_do_not_keep_the_others_waiting() {
    let mut groups = vec![group(&[1], 1); 40];
    groups[..16].iter_mut().for_each(|group| group.tried = 3);
    groups[20].leader = None;
    let changed = changes(&plan(&situation(&["a", "b", "c"], &groups)));
    assert_eq!(changed.len(), 16);
    assert!(changed.keys().all(|group| *group >= 16 && *group != 20), "{changed:?}");
}

/// Executes the planned membership changes for group 0 until no more are planned.
fn settle(s: &mut Situation) -> Vec<Members> {
    let mut seen = Vec::new();
    while let Some(members) = changes(&plan(s)).remove(&0) {
        assert!(seen.len() < 20, "the plans do not converge: {seen:?}");
        let group = s.groups.get_mut(&GroupId(0)).unwrap();
        let full = members.voters.difference(&members.witnesses).copied();
        group.leader =
            group.leader.filter(|l| full.clone().any(|n| n == *l)).or(full.clone().min());
        group.members = members.clone();
        seen.push(members);
    }
    seen
}

#[test]
fn options_say_which_kinds_are_where() {
    let mut s = situation(&["a", "a", "b", "c", "b"], &[group(&[1, 3, 4], 1)]);
    s.options
        .insert("near".into(), options(&[("a", 1, 1, 0), ("b", 1, 0, 0), ("c", 0, 0, 1)], None));
    s.groups.get_mut(&GroupId(0)).unwrap().options = Some("near".into());
    let seen = settle(&mut s);
    let expected = Members { voters: set(&[1, 3, 4]), witnesses: set(&[4]), learners: set(&[2]) };
    assert_eq!(seen.last(), Some(&expected));
    // n4's replica cannot change its kind, so n4 leaves first.
    assert_eq!(
        seen[0],
        Members { voters: set(&[1, 3]), learners: set(&[2]), ..Members::default() }
    );
    s.groups.get_mut(&GroupId(0)).unwrap().options = None;
    let last = settle(&mut s).pop().unwrap();
    assert_eq!((last.voters.len(), last.witnesses.len(), last.learners.len()), (3, 0, 0));
}

#[test]
fn a_zone_without_a_node_is_waited_for() {
    let mut s = situation(&["a", "b", "c", "d"], &[group(&[1, 2, 4], 1)]);
    s.options
        .insert("abc".into(), options(&[("a", 1, 0, 0), ("b", 1, 0, 0), ("c", 1, 0, 0)], None));
    s.groups.get_mut(&GroupId(0)).unwrap().options = Some("abc".into());
    silent(&mut s, 3, 10);
    assert_eq!(plan(&s), [], "n4 keeps the slot");
    s.nodes.get_mut(&NodeId(3)).unwrap().alive = true;
    assert_eq!(change(&s).unwrap().0, set(&[1, 2, 3]));
}

#[test]
fn replicas_move_only_for_a_difference_of_two() {
    let mut groups = vec![group(&[1, 2, 3], 1); 4];
    groups.push(group(&[1, 2, 4], 2));
    groups.push(group(&[1, 3, 4], 3));
    groups.push(group(&[2, 3, 4], 4));
    let mut s = situation(&["z"; 4], &groups); // the nodes have 6, 6, 6 and 3 replicas
    let mut moved = 0;
    while let Some((id, members)) = changes(&plan(&s)).pop_first() {
        assert!(members.voters.contains(&NodeId(4)));
        let group = s.groups.get_mut(&GroupId(id)).unwrap();
        group.leader =
            group.leader.filter(|leader| members.voters.contains(leader)).or(Some(NodeId(4)));
        group.members = members;
        moved += 1;
    }
    assert_eq!(moved, 2); // now they have 5, 5, 6 and 5
}

#[test]
fn a_new_zone_is_used() {
    let s = situation(&["a", "a", "b", "c"], &[group(&[1, 2, 3], 1)]);
    assert_eq!(change(&s).unwrap().0, set(&[1, 3, 4]));
}

#[test]
fn the_root_group_follows_the_widest_placement_and_keeps_its_voters() {
    let of = |count| options(&[("a", count, 2, 0)], None);
    assert_eq!(
        [0, 2, 3, 4, 5, 6, 9].map(|count| root_voters([of(1), of(count)].iter())),
        [1, 1, 3, 3, 5, 5, 7]
    );
    let mut s =
        situation(&["a", "b", "c", "a", "d", "e"], &[group(&[1, 2, 3], 2), group(&[4, 2, 3], 3)]);
    for (root_voters, voters) in [(5, &[1, 2, 3, 5, 6][..]), (1, &[1, 2, 3])] {
        s.root_voters = root_voters;
        let steps = plan(&s);
        assert!(
            changes(&steps)[&0].voters.iter().map(|node| node.0).eq(voters.iter().copied()),
            "{steps:?}"
        );
        assert!(changes(&steps).get(&1).is_none_or(|members| members.voters.len() == 3));
        s.groups.get_mut(&GroupId::ROOT).unwrap().members = changes(&steps)[&0].clone();
    }
}
