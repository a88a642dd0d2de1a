//! Tests the explanations shown to the user.

use super::*;
use proto::universe::NodeState;

fn told(s: &Situation) -> String {
    why(s, GroupId(0)).join("\n")
}

#[test]
fn a_group_that_is_fine() {
    let s = situation(&["a", "b", "c"], &[group(&[1, 2, 3], 2)]);
    assert_eq!(
        why(&s, GroupId(0)),
        [
            "g0 follows the default: 3 voters, in different zones",
            "g0 has the voters n1 (a), n2 (b), n3 (c); n2 leads",
            "no change is needed",
        ]
    );
    assert_eq!(why(&s, GroupId(5)), ["unknown group g5; the number of groups is 1"]);
}

#[test]
fn obstacles_are_named() {
    let mut s = situation(&["a", "b", "c"], &[group(&[1, 2, 3], 2)]);
    let lost = s.nodes.get_mut(&NodeId(3)).unwrap();
    (lost.alive, lost.silent) = (false, Duration::from_secs(100));
    assert!(told(&s).contains("n3 has been silent for 100 s; after 300 s it will be replaced"));
    s.nodes.get_mut(&NodeId(3)).unwrap().silent = Duration::from_secs(400);
    assert!(told(&s).contains("no node is available as a voter (n3 has been silent for 400 s)"));
    s.nodes.insert(NodeId(4), node("c"));
    assert!(told(&s).contains("next step: n3 has been silent for 400 s; n4"));
    s.paused = true;
    assert_eq!(plan(&s), []);
    let says = told(&s);
    assert!(says.contains("next step, if placement were not paused: n3"), "{says}");
    assert!(says.ends_with("placement is paused"));
    s.paused = false;
    s.groups.get_mut(&GroupId(0)).unwrap().leader = None;
    assert!(told(&s).contains("its leader is unknown, so nothing can be changed"));
    let members = s.groups[&GroupId(0)].members.clone();
    s.groups.get_mut(&GroupId(0)).unwrap().changing = Some(members);
    assert!(told(&s).contains("a change is under way"));
}

#[test]
fn options_are_shown() {
    let mut s = situation(&["a", "b"], &[group(&[1], 1)]);
    s.groups.get_mut(&GroupId(0)).unwrap().options = Some("near".into());
    assert!(told(&s).contains("near, which does not exist: the default applies"));
    s.options.insert("near".into(), options(&[("a", 1, 0, 0), ("c", 2, 0, 0)], Some("a")));
    let says = told(&s);
    assert!(
        says.contains("uses placement near: 1 read-write in a, 2 read-write in c, leaders in a")
    );
    assert!(says.contains("no node in zone c is available as a voter"), "{says}");
    s.nodes.get_mut(&NodeId(1)).unwrap().state = NodeState::Draining;
    assert!(told(&s).contains("n1 should no longer lead it, but no other voter can"), "{says}");
}
