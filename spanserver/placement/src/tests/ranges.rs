//! Tests how key ranges are assigned to groups.

use super::*;

/// Rounds a key down to its first two letters, which stand for a directory.
fn two_letters(key: &[u8]) -> Key {
    Key::copy_from_slice(&key[..key.len().min(2)])
}

fn key(text: &str) -> Key {
    Key::copy_from_slice(text.as_bytes())
}

fn range(start: &str, end: &str) -> KeyRange {
    KeyRange { start: key(start), end: key(end) }
}

/// The root group and three data groups on three nodes, with these fragments.
fn with(fragments: Vec<Fragment>) -> Situation {
    let groups: Vec<Group> = [1, 1, 2, 3].map(|leader| group(&[1, 2, 3], leader)).into();
    Situation { fragments, cut: two_letters, ..situation(&["a", "b", "c"], &groups) }
}

fn large(start: &str, end: &str, middle: &str) -> Fragment {
    let middle = Some(key(middle));
    Fragment { bytes: 600 << 20, middle, ..Fragment::quiet(range(start, end), GroupId(1)) }
}

fn busy(start: &str, end: &str, keys: &[&str]) -> Fragment {
    let reads = keys
        .iter()
        .cycle()
        .take(if keys.is_empty() { 0 } else { 60 })
        .map(|text| key(text))
        .collect();
    Fragment { rate: 3_000, reads, ..Fragment::quiet(range(start, end), GroupId(1)) }
}

/// Returns the only planned move, as its cause, start key, exclusive end key, old group and new
/// group.
fn moved(s: &Situation) -> Option<(Cause, String, String, u32, u32)> {
    let steps = plan(s);
    assert!(steps.len() <= 1, "{steps:#?}");
    steps.into_iter().next().map(|step| match step.action {
        Action::Move { range, from, to, cause } => {
            let text = |key: &Key| String::from_utf8_lossy(key).into_owned();
            (cause, text(&range.start), text(&range.end), from.0, to.0)
        }
        other => panic!("{other:?}"),
    })
}

fn split(start: &str, end: &str) -> Option<(Cause, String, String, u32, u32)> {
    Some((Cause::Split, start.to_owned(), end.to_owned(), 1, 2))
}

#[test]
fn a_large_fragment_is_cut_between_directories() {
    assert_eq!(moved(&with(vec![large("aa", "", "mmxx")])), split("mm", ""));
    assert_eq!(moved(&with(vec![large("aa", "zz", "aaxx")])), split("ab", "zz"), "the first alone");
    assert_eq!(moved(&with(vec![large("aa", "ab", "aaxx")])), split("aaxx", "ab"), "inside of one");
    let small = Fragment { bytes: 500 << 20, ..large("aa", "", "mmxx") };
    assert_eq!(moved(&with(vec![small])), None);
}

#[test]
fn a_busy_fragment_is_cut_where_that_halves_the_load() {
    let cut = |keys: &[&str]| moved(&with(vec![busy("aa", "", keys)]));
    assert_eq!(cut(&["ab1", "cd1", "ef1", "gh1"]), split("ef", ""));
    assert_eq!(cut(&["cd1", "cd2", "cd3", "cd4"]), split("cd3", ""), "one directory");
    assert_eq!(cut(&["cd1"]), None, "one row");
    let s = with(vec![busy("aa", "", &["cd1"])]);
    let says = why(&s, GroupId(1)).join("\n");
    assert!(
        says.contains("nearly all requests are for one key, which cannot be divided"),
        "{says}"
    );
    // If the fragment is also too large, it is split by size instead.
    let Fragment { bytes, middle, .. } = large("aa", "", "ef1");
    let s = with(vec![Fragment { bytes, middle, ..busy("aa", "", &["cd1"]) }]);
    assert_eq!(moved(&s), split("ef", ""));
}

#[test]
fn writes_that_go_through_the_keys_in_order_are_not_divided() {
    for down in [false, true] {
        let keys = (10..90).map(|at| key(&format!("k{}", if down { 99 - at } else { at })));
        let sample = |(at, key): (u64, Key)| Sample { age: Duration::from_secs(80 - at), key };
        let writes: Vec<Sample> = (0..).zip(keys).map(sample).collect();
        let mut s = with(vec![Fragment { writes, swept: true, ..busy("aa", "", &[]) }]);
        assert_eq!(moved(&s), None);
        assert!(why(&s, GroupId(1)).join("\n").contains("in order, so no cut"));
        // If there are no rows ahead of the writes, the fragment counts as growing at its end. The
        // plan then splits it ahead of the writes.
        s.fragments[0].swept = false;
        assert!(!plan(&s).is_empty());
    }
}

#[test]
fn what_has_just_moved_is_left_alone() {
    let young = Fragment { age: Duration::from_secs(30), ..large("aa", "", "mm") };
    assert_eq!(moved(&with(vec![young])), None);
    let mut neighbour = Fragment::quiet(range("pp", ""), GroupId(2));
    neighbour.age = Duration::from_secs(30);
    let rest = with(vec![large("aa", "pp", "mm"), neighbour]);
    assert_eq!(moved(&rest), None, "its figures may include the range that moved");
    let moving = Fragment { moving: true, ..large("aa", "", "mm") };
    assert_eq!(moved(&with(vec![moving])), None);
}

#[test]
fn a_group_is_founded_where_none_has_room() {
    let full = |start, end, group| Fragment {
        bytes: 4 << 30,
        ..Fragment::quiet(range(start, end), GroupId(group))
    };
    let mut s = with(vec![large("aa", "mm", "cc"), full("mm", "pp", 2), full("pp", "", 3)]);
    let found = plan(&s);
    let Action::Found { group: id, members, options: None } = &found[0].action else {
        panic!("{found:?}")
    };
    assert_eq!((found.len(), *id, &members.voters), (1, GroupId(4), &set(&[1, 2, 3])));
    s.groups.insert(*id, Group { members: members.clone(), ..Group::default() });
    assert_eq!(plan(&s), [], "it has no leader yet");
    let to = |s: &Situation| {
        plan(s).into_iter().find_map(|step| match step.action {
            Action::Move { to, .. } => Some(to),
            _ => None,
        })
    };
    // The new group has only one member so far. No keys move to it yet, because they would have
    // only one replica.
    s.groups.insert(*id, group(&[2], 2));
    assert_eq!((changes(&plan(&s)).len(), to(&s)), (1, None), "{:#?}", plan(&s));
    s.groups.insert(*id, Group { changing: Some(members.clone()), ..group(&[2], 2) });
    assert_eq!(plan(&s), [], "and none is founded beside it");
    s.groups.insert(*id, group(&[1, 2, 3], 2));
    assert_eq!(to(&s), Some(*id));
    s.groups.remove(id);
    s.limits.groups_max = 4;
    assert_eq!(plan(&s), []);
}

#[test]
fn small_cold_neighbours_come_together() {
    let of = |start, end, group, bytes: u64| Fragment {
        bytes: bytes << 20,
        ..Fragment::quiet(range(start, end), GroupId(group))
    };
    let fragments = vec![of("aa", "cc", 1, 30), of("cc", "ee", 2, 20), of("ee", "", 3, 60)];
    let merged = Some((Cause::Merge, "cc".to_owned(), "ee".to_owned(), 2, 1));
    assert_eq!(moved(&with(fragments.clone())), merged);
    for change in [
        |fragment: &mut Fragment| fragment.age = Duration::from_secs(500),
        |fragment: &mut Fragment| fragment.rate = 60,
        |fragment: &mut Fragment| fragment.group = GroupId::ROOT,
        |fragment: &mut Fragment| fragment.moving = true,
        |fragment: &mut Fragment| fragment.range.start = key("cd"),
    ] {
        let mut fragments = fragments.clone();
        change(&mut fragments[1]);
        assert_eq!(moved(&with(fragments)), None);
    }
}

#[test]
fn keys_go_where_their_options_want_them() {
    let mine =
        Fragment { options: Some("near".into()), ..Fragment::quiet(range("cc", "dd"), GroupId(1)) };
    let mut s = with(vec![mine]);
    s.options.insert("near".into(), options(&[("b", 1, 0, 0)], None));
    let steps = plan(&s);
    let Action::Found { group: id, members, options } = steps[0].action.clone() else {
        panic!("{steps:?}")
    };
    assert_eq!((&members.voters, options.as_deref()), (&set(&[2]), Some("near")));
    s.groups.insert(id, Group { members, options, leader: Some(NodeId(2)), ..Group::default() });
    let expected = Some((Cause::Options, "cc".to_owned(), "dd".to_owned(), 1, 4));
    assert_eq!(moved(&s), expected);
}

#[test]
fn a_node_with_too_much_to_do_gives_a_range_away() {
    let hot =
        |start, end, rate| Fragment { rate, ..Fragment::quiet(range(start, end), GroupId(1)) };
    let s = with(vec![hot("aa", "cc", 2_000), hot("dd", "ee", 1_500), hot("ff", "", 100)]);
    let expected = Some((Cause::Balance, "aa".to_owned(), "cc".to_owned(), 1, 2));
    assert_eq!(moved(&s), expected);
}
