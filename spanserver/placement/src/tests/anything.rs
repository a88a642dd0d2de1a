//! Property tests which check that the plan is valid and deterministic for any input, however
//! unusual.

use super::*;
use proptest::prelude::*;
use proto::universe::NodeState;

fn some_node() -> impl Strategy<Value = Node> {
    let states = [
        NodeState::Active,
        NodeState::Active,
        NodeState::Draining,
        NodeState::Decommissioning,
        NodeState::Removed,
    ];
    (0usize..3, 0usize..5, 0u8..4, 0u64..600, proptest::option::of(0u32..8)).prop_map(
        move |(zone, state, alive, silent, by)| Node {
            zone: ["a", "b", "c"][zone].to_owned(),
            state: states[state],
            alive: alive > 0,
            silent: Duration::from_secs(silent),
            replaced_by: by.map(NodeId),
        },
    )
}

/// A group that may have members missing from the node list.
fn some_group() -> impl Strategy<Value = Group> {
    let nodes = || proptest::collection::btree_set((1u32..8).prop_map(NodeId), 0..5);
    let name = proptest::option::of(prop::sample::select(vec!["x", "y", "gone"]));
    (nodes(), nodes(), nodes(), 0u32..10, any::<bool>(), name).prop_map(
        |(voters, witnesses, learners, leader, changing, options)| {
            let members = Members {
                witnesses: witnesses.intersection(&voters).copied().collect(),
                learners: learners.difference(&voters).copied().collect(),
                voters,
            };
            Group {
                leader: members.voters.contains(&NodeId(leader)).then_some(NodeId(leader)),
                changing: changing.then(|| members.clone()).filter(|_| leader > 7),
                members,
                tried: leader % 3,
                options: options.map(str::to_owned),
            }
        },
    )
}

fn some_key() -> impl Strategy<Value = Key> {
    proptest::collection::vec(prop::sample::select(vec![0u8, 1, 128, 255]), 0..5)
        .prop_map(Key::from)
}

/// A fragment; the caller sets its range.
fn some_fragment() -> impl Strategy<Value = Fragment> {
    let figure = || prop::sample::select(vec![0, 1, 1_000, 5_000, 1 << 26, 1 << 30, u64::MAX]);
    let name = proptest::option::of(prop::sample::select(vec!["x", "y"]));
    let keys = || proptest::collection::vec(some_key(), 0..40);
    let middle = proptest::option::of(some_key());
    (0u32..9, figure(), figure(), figure(), name, (keys(), keys(), middle), any::<bool>()).prop_map(
        |(group, bytes, rate, age, options, (mut writes, reads, middle), sorted)| {
            if sorted {
                writes.sort();
            }
            let ages = (0..writes.len() as u64).rev().map(Duration::from_secs);
            Fragment {
                bytes,
                rate,
                age: Duration::from_secs(age),
                options: options.map(str::to_owned),
                writes: ages.zip(writes).map(|(age, key)| Sample { age, key }).collect(),
                reads,
                middle,
                ..Fragment::quiet(KeyRange::all(), GroupId(group))
            }
        },
    )
}

fn some_situation() -> impl Strategy<Value = Situation> {
    let nodes = proptest::collection::vec(some_node(), 0..7);
    let groups = proptest::collection::vec(some_group(), 0..8);
    let held = proptest::collection::btree_map(some_key(), some_fragment(), 0..6);
    (nodes, groups, held, 0u32..6).prop_map(|(nodes, groups, held, replicas)| {
        let ends = held.keys().skip(1).cloned().chain([Key::new()]).collect::<Vec<_>>();
        let fragments = held.into_iter().zip(ends).map(|((start, fragment), end)| Fragment {
            range: KeyRange { start, end },
            ..fragment
        });
        Situation {
            fragments: fragments.collect(),
            replicas,
            nodes: (1..).map(NodeId).zip(nodes).collect(),
            groups: (0..).map(GroupId).zip(groups).collect(),
            options: [
                (
                    "x".to_owned(),
                    options(&[("a", 1, 1, 0), ("b", 1, 0, 0), ("c", 0, 0, 1)], Some("a")),
                ),
                ("y".to_owned(), options(&[("b", 1, 0, 0)], None)),
            ]
            .into(),
            cut: |key| Key::copy_from_slice(&key[..key.len().min(2)]),
            ..Situation::default()
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_plan_is_sound(s in some_situation()) {
        let steps = plan(&s);
        prop_assert_eq!(&steps, &plan(&s), "the same again");
        let mut touched = BTreeSet::new();
        let mut moved: Vec<KeyRange> = Vec::new();
        for Step { action, reason } in steps {
            prop_assert!(!reason.is_empty());
            match action {
                Action::Members { group, members } => {
                    let old = &s.groups[&group];
                    prop_assert!(touched.insert(group), "{} twice", group);
                    prop_assert!(old.changing.is_none() && old.leader.is_some() && members != old.members);
                    prop_assert!(members.witnesses.is_subset(&members.voters));
                    prop_assert!(members.voters.difference(&members.witnesses).next().is_some());
                    prop_assert!(members.voters.is_disjoint(&members.learners));
                    let alive = |node: &&NodeId| s.nodes.get(*node).is_some_and(|node| node.alive);
                    for voters in [&old.members.voters, &members.voters] {
                        prop_assert!(2 * voters.iter().filter(alive).count() > voters.len());
                    }
                }
                Action::Lead { group, to } => {
                    let old = &s.groups[&group];
                    prop_assert!(touched.insert(group), "{} twice", group);
                    prop_assert!(old.changing.is_none() && old.leader != Some(to));
                    prop_assert!(old.members.voters.contains(&to) && !old.members.witnesses.contains(&to));
                }
                Action::Found { group, members, .. } => {
                    prop_assert!(!s.groups.contains_key(&group));
                    prop_assert!(members.voters.iter().all(|node| s.nodes[node].alive));
                }
                Action::Move { range, from, to, .. } => {
                    prop_assert!(!range.is_empty() && from != to && to != GroupId::ROOT);
                    prop_assert!(s.groups.contains_key(&to) && from != GroupId::ROOT);
                    prop_assert!(moved.iter().all(|other| !other.overlaps(&range)), "{:?}", range);
                    for held in s.fragments.iter().filter(|held| held.range.overlaps(&range)) {
                        prop_assert_eq!(held.group, from);
                    }
                    moved.push(range);
                }
                Action::Retire { node } => {
                    let used = s.groups.values().any(|group| group.members.voters.contains(&node));
                    prop_assert!(!used);
                }
            }
        }
        for group in s.groups.keys() {
            prop_assert!(!why(&s, *group).is_empty());
        }
    }
}
