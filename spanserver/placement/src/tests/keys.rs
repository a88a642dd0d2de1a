//! Tests that use a small model of rows, writes and reads to execute all planned moves. A test runs
//! until no more moves are planned, or for a fixed time while rows are appended.

use super::tail::row;
use super::*;

/// A model of the rows and their groups.
struct Store {
    s: Situation,
    dice: Dice,
    /// Size and requests per second of each row.
    rows: BTreeMap<Key, (u64, u64)>,
    /// Maps each range's start key to its group and the time of its last move.
    layout: BTreeMap<Key, (GroupId, u64)>,
    now: u64,
    /// Time, cause and size in bytes of each move.
    moved: Vec<(u64, Cause, u64)>,
}

impl Store {
    /// Creates a store with the keys of all tables in group 1.
    fn new(seed: u64, nodes: usize, groups: usize) -> Store {
        let zones = vec!["a"; nodes];
        let groups: Vec<Group> =
            (0..=groups).map(|at| group(&[1, 2, 3], at as u32 % 3 + 1)).collect();
        let cut = |key: &[u8]| Key::copy_from_slice(&key[..key.len().min(14)]);
        Store {
            s: Situation { cut, ..situation(&zones, &groups) },
            dice: Dice::new(seed),
            rows: BTreeMap::new(),
            layout: [
                (Key::new(), (GroupId(0), 0)),
                (Key::from_static(&[0, 0, 0, 1]), (GroupId(1), 0)),
            ]
            .into(),
            now: 100_000,
            moved: Vec::new(),
        }
    }

    fn holder(&self, key: &Key) -> GroupId {
        self.layout.range::<Key, _>(..=key).next_back().unwrap().1.0
    }

    fn ranges(&self) -> Vec<(KeyRange, GroupId, u64)> {
        let ends = self.layout.keys().skip(1).cloned().chain([Key::new()]);
        let all = self.layout.iter().zip(ends);
        all.map(|((start, (group, since)), end)| {
            (KeyRange { start: start.clone(), end }, *group, *since)
        })
        .collect()
    }

    fn within(&self, range: &KeyRange) -> impl Iterator<Item = (&Key, &(u64, u64))> {
        let end = range.end.clone();
        let from = self.rows.range::<Key, _>(&range.start..);
        from.take_while(move |(key, _)| end.is_empty() || **key < end)
    }

    /// Collects the statistics that the leaders would report.
    fn look(&mut self) {
        let mut fragments = Vec::new();
        for (range, group, since) in self.ranges() {
            let rows: Vec<(Key, (u64, u64))> =
                self.within(&range).map(|(key, of)| (key.clone(), *of)).collect();
            let bytes: u64 = rows.iter().map(|(_, (bytes, _))| bytes).sum();
            let rate: u64 = rows.iter().map(|(_, (_, rate))| rate).sum();
            let mut left = bytes / 2;
            let mut middle = None;
            for (key, (bytes, _)) in &rows {
                middle = Some(key.clone());
                match left.checked_sub(*bytes) {
                    Some(rest) => left = rest,
                    None => break,
                }
            }
            let mut sample = || {
                let mut at = self.dice.below(rate as usize) as u64;
                let hit = rows.iter().find(|(_, (_, rate))| match at.checked_sub(*rate) {
                    Some(rest) => {
                        at = rest;
                        false
                    }
                    None => true,
                });
                hit.unwrap().0.clone()
            };
            let reads = if rate > 0 { (0..64).map(|_| sample()).collect() } else { Vec::new() };
            let age = Duration::from_secs(self.now - since);
            let quiet = Fragment::quiet(range, group);
            fragments.push(Fragment { bytes, rate, middle, reads, age, ..quiet });
        }
        self.s.fragments = fragments;
    }

    fn carry_out(&mut self, steps: Vec<Step>) {
        for Step { action, reason } in steps {
            match action {
                Action::Move { range, from, to, cause } => {
                    assert!(from != to && !range.is_empty(), "{reason}");
                    assert!(from != GroupId::ROOT && to != GroupId::ROOT, "{reason}");
                    assert_eq!(self.holder(&range.start), from, "{reason}");
                    let cuts =
                        self.layout.range::<Key, _>(&range.start..).map(|(key, _)| key.clone());
                    let inside: Vec<Key> = cuts.filter(|key| range.contains(key)).collect();
                    let bytes = self.within(&range).map(|(_, (bytes, _))| bytes).sum();
                    assert!(
                        cause != Cause::Ahead || bytes == 0,
                        "the range ahead has rows: {reason}"
                    );
                    if !range.end.is_empty() && !self.layout.contains_key(&range.end) {
                        let behind =
                            *self.layout.range::<Key, _>(..=&range.end).next_back().unwrap().1;
                        self.layout.insert(range.end.clone(), behind);
                    }
                    inside.iter().for_each(|key| {
                        assert_eq!(self.layout.remove(key).unwrap().0, from, "{reason}");
                    });
                    self.layout.insert(range.start, (to, self.now));
                    self.moved.push((self.now, cause, bytes));
                }
                Action::Found { group, members, options } => {
                    let leader = members.voters.iter().copied().nth(group.0 as usize % 3);
                    let new = Group { members, options, leader, ..Group::default() };
                    assert!(self.s.groups.insert(group, new).is_none(), "{reason}");
                }
                Action::Lead { group, to } => {
                    self.s.groups.get_mut(&group).unwrap().leader = Some(to);
                }
                Action::Members { group, members } => {
                    let group = self.s.groups.get_mut(&group).unwrap();
                    group.leader = group.leader.filter(|leader| members.voters.contains(leader));
                    group.leader = group.leader.or(members.voters.first().copied());
                    group.members = members;
                }
                Action::Retire { .. } => panic!("{reason}"),
            }
        }
    }

    /// Runs until no step has been planned for half an hour.
    fn settle(&mut self) {
        let mut quiet = 0;
        let mut rounds = 0;
        while quiet < 90 {
            self.now += 20;
            self.look();
            let steps = plan(&self.s);
            quiet = if steps.is_empty() { quiet + 1 } else { 0 };
            rounds += 1;
            assert!(rounds < 3_000, "the plans do not converge: {steps:#?}");
            self.carry_out(steps);
        }
    }

    fn of(&self, cause: Cause) -> usize {
        self.moved.iter().filter(|(_, other, _)| *other == cause).count()
    }
}

#[test]
fn what_is_large_or_busy_is_divided_and_comes_together_when_it_is_not_any_more() {
    for seed in 0..20 {
        println!("seed {seed}"); // shown if the test fails
        let mut dice = Dice::new(seed);
        let mut store = Store::new(seed, 3 + dice.below(3), 1 + dice.below(5));
        for _ in 0..1_500 {
            let row = row(dice.below(1 << 40) as i64);
            store.rows.insert(row, (dice.below(6 << 20) as u64, dice.below(10) as u64));
        }
        let hot = dice.below(1 << 40) as i64;
        for at in 0..200 {
            store.rows.insert(row(hot + at), (1_000, dice.below(60) as u64));
        }
        store.settle();
        let limits = store.s.limits.clone();
        for fragment in &store.s.fragments {
            assert!(fragment.bytes <= limits.split_bytes && fragment.rate <= limits.split_rate);
        }
        let used: BTreeSet<GroupId> = store.layout.values().map(|(group, _)| *group).collect();
        assert!(used.len() > 3, "{used:?}");
        assert_eq!(store.of(Cause::Merge), 0, "a new fragment was merged again");
        assert!(store.of(Cause::Split) + store.of(Cause::Balance) < 60, "{:?}", store.moved);

        // Delete nearly all rows, and set the request rate of the remaining ones to zero.
        store.rows =
            store.rows.into_iter().step_by(100).map(|(key, _)| (key, (1 << 20, 0))).collect();
        store.moved.clear();
        store.settle();
        let left = crate::ranges::join(&store.s.fragments);
        assert_eq!(left.len(), 2, "the root group's, and one: {left:#?}");
        assert_eq!(store.of(Cause::Merge), store.moved.len(), "a merged fragment was split again");
    }
}

/// Appends rows and samples some of the writes. Returns the number of writes that each leader
/// received in the second half of the run, along with the store.
fn append(
    seed: u64,
    per_second: u64,
    seconds: u64,
    limits: Limits,
    bytes: u64,
    down: bool,
) -> (Vec<u64>, Store) {
    let mut store = Store::new(seed, 3, 3);
    store.s.limits = limits;
    let (mut next, mut taken) = (0i64, BTreeMap::<NodeId, u64>::new());
    let mut lately: Vec<(u64, Key)> = Vec::new();
    let one_of = per_second.div_ceil(20);
    for second in 0..seconds {
        store.now += 1;
        for _ in 0..per_second / one_of {
            next += one_of as i64;
            // Concurrent clients write out of order.
            let number = next - store.dice.below(one_of as usize) as i64;
            let key = row(if down { -number } else { number });
            store.rows.insert(key.clone(), (bytes * one_of, 0));
            lately.push((store.now, key.clone()));
            let leader = store.s.groups[&store.holder(&key)].leader.unwrap();
            if second > seconds / 2 {
                *taken.entry(leader).or_default() += one_of;
            }
        }
        lately.retain(|(at, _)| at + 10 > store.now);
        store.look();
        for fragment in &mut store.s.fragments {
            let mine: Vec<_> =
                lately.iter().filter(|(_, key)| fragment.range.contains(key)).collect();
            fragment.rate = mine.len() as u64 * one_of / 10;
            let sample = |(at, key): &(u64, Key)| Sample {
                age: Duration::from_secs(store.now - at),
                key: key.clone(),
            };
            fragment.writes = mine.into_iter().map(sample).collect();
        }
        let steps = plan(&store.s);
        store.carry_out(steps);
    }
    (taken.into_values().collect(), store)
}

#[test]
fn a_tail_goes_round_all_nodes() {
    for (seed, down) in (0..3).flat_map(|seed| [(seed, false), (seed, true)]) {
        println!("seed {seed}, down: {down}");
        let (taken, store) = append(seed, 3_000, 600, Limits::default(), 100, down);
        let all: u64 = taken.iter().sum();
        assert!(taken.len() == 3 && taken.iter().all(|of| *of > all / 5), "{taken:?}");
        assert!(store.of(Cause::Ahead) > 20);
        assert_eq!(store.of(Cause::Split), 0, "a range with rows was moved: {:?}", store.moved);
    }
}

#[test]
fn a_slow_tail_fills_one_group_after_the_other() {
    let limits = Limits { split_bytes: 10 << 20, merge_bytes: 1 << 20, ..Limits::default() };
    for down in [false, true] {
        let (_, store) = append(1, 100, 2_000, limits.clone(), 500, down); // 100 MB
        assert_eq!(store.of(Cause::Split), 0, "{:?}", store.moved);
        assert!((8..40).contains(&store.of(Cause::Ahead)), "{:?}", store.moved);
        assert!(store.s.fragments.iter().all(|fragment| fragment.bytes < 12 << 20));
    }
}

#[test]
fn a_slow_stream_is_left_alone() {
    let (_, store) = append(1, 100, 1_000, Limits::default(), 500, false);
    assert_eq!(store.moved, []);
}
