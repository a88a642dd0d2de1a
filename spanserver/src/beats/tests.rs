use super::*;

const ME: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
const BALLOT: Ballot = Ballot { round: 1, node: ME };

fn t(ms: u64) -> Timestamp {
    Timestamp::from_micros(1_000_000 + ms * 1_000)
}

fn now(ms: u64) -> Interval {
    Interval::new(t(ms).minus_micros(100), t(ms).plus_micros(100))
}

fn beats(node: NodeId) -> Beats {
    Beats::new(node, GroupId(1), &Settings::default(), BTreeMap::new())
}

fn asleep(level: u64, peer: NodeId) -> Option<Asleep> {
    Some(Asleep { ballot: BALLOT, level: Slot(level), peers: vec![peer] })
}

/// Returns the promise that a tick sends to the other server.
fn promised(beats: &mut Beats, at: Interval, stirred: &[GroupId]) -> Timestamp {
    let mut out = Outcome::default();
    beats.tick(at, stirred.iter(), &mut out);
    match out.send.as_slice() {
        [(PEER, Message::Beat(beat))] => beat.promise,
        other => panic!("{other:?}"),
    }
}

/// Makes `nodes` accept the beat that was sent at time `ms`.
fn taken_by(beats: &mut Beats, nodes: &[NodeId], ms: u64) {
    let anchor = GroupId(1);
    let sent = now(ms).earliest();
    let taken = BeatTaken { anchor, digest: 0, sent, agrees: true, awake: Vec::new() };
    for node in nodes {
        beats.on_taken(now(ms), *node, &taken, 500, &mut Outcome::default());
    }
}

fn taken(beats: &mut Beats, ms: u64) {
    taken_by(beats, &[ME, PEER], ms);
}

#[test]
fn nothing_is_promised_before_every_lease_is_known() {
    let mut beats = beats(ME);
    beats.note(now(0), GroupId(1), asleep(7, PEER));
    assert_eq!(promised(&mut beats, now(1), &[]), Timestamp::MIN);
    taken(&mut beats, 1);
    assert_eq!(promised(&mut beats, now(102), &[]), now(102).earliest());
    // Another group falls asleep. The earlier beat does not extend its lease.
    beats.note(now(150), GroupId(2), asleep(9, PEER));
    assert_eq!(promised(&mut beats, now(203), &[]), Timestamp::MIN);
    taken(&mut beats, 203);
    assert_eq!(promised(&mut beats, now(304), &[]), now(304).earliest());
}

#[test]
fn nothing_is_promised_beyond_a_lease() {
    let mut beats = beats(ME);
    beats.note(now(0), GroupId(1), asleep(7, PEER));
    promised(&mut beats, now(1), &[]);
    taken(&mut beats, 1);
    assert!(promised(&mut beats, now(490), &[]) > Timestamp::MIN);
    // This server's own vote is on disk, but the other server does not answer. The lease therefore
    // expires 500 ms after the last beat that the other server accepted.
    taken_by(&mut beats, &[ME], 490);
    assert_eq!(promised(&mut beats, now(591), &[]), Timestamp::MIN);
    taken_by(&mut beats, &[PEER], 591);
    assert!(promised(&mut beats, now(692), &[]) > Timestamp::MIN);
}

#[test]
fn nothing_is_promised_while_a_group_may_be_waking_up() {
    let mut beats = beats(ME);
    beats.note(now(0), GroupId(1), asleep(7, PEER));
    promised(&mut beats, now(1), &[]);
    taken(&mut beats, 1);
    assert_eq!(promised(&mut beats, now(102), &[GroupId(1)]), Timestamp::MIN);
    assert!(
        promised(&mut beats, now(203), &[GroupId(5)]) > Timestamp::MIN,
        "a group that is not asleep"
    );
}

#[test]
fn a_mended_clock_counts_nothing_of_before() {
    let mut beats = beats(ME);
    beats.note(now(0), GroupId(1), asleep(7, PEER));
    promised(&mut beats, now(60_000), &[]); // the clock was a minute ahead
    taken(&mut beats, 60_000);
    assert!(promised(&mut beats, now(60_101), &[]) > Timestamp::MIN);
    beats.clock_mended();
    assert_eq!(promised(&mut beats, now(102), &[]), Timestamp::MIN);
    beats.note(now(102), GroupId(1), None);
    beats.note(now(110), GroupId(1), asleep(7, PEER));
    taken(&mut beats, 60_101); // a late reply to the beat with the wrong time
    assert_eq!(promised(&mut beats, now(203), &[]), Timestamp::MIN);
}

#[test]
fn a_follower_at_another_place_of_the_log_is_not_level() {
    let mut beats = beats(PEER);
    beats.note(now(0), GroupId(1), asleep(7, ME));
    let mut hear = |digest, groups: &[Listing], promise| {
        let mut out = Outcome::default();
        let groups = groups.to_vec();
        let beat = Beat { anchor: GroupId(1), digest, groups, promise, sent: t(1) };
        beats.on_beat(now(1), ME, beat, &mut out);
        let promised = beats.between[&ME].listed.as_ref().map(|listed| listed.promise);
        (out.send_after.len(), promised)
    };
    let group = |slot| [(GroupId(1), BALLOT, Slot(slot))];
    assert_eq!(hear(1, &group(8), t(0)), (0, None), "an entry is missing here");
    assert_eq!(hear(2, &group(7), t(0)), (1, Some(t(0))));
    assert_eq!(hear(2, &[], t(1)), (1, Some(t(1))));
    assert_eq!(hear(2, &[], Timestamp::MIN), (1, Some(t(1))), "a promise is never withdrawn");
    assert_eq!(hear(3, &[], t(9)), (0, Some(t(1))), "another list");
    beats.note(now(2), GroupId(1), None);
    let mut out = Outcome::default();
    let groups = Vec::new();
    let beat = Beat { anchor: GroupId(1), digest: 2, groups, promise: t(9), sent: t(3) };
    beats.on_beat(now(3), ME, beat, &mut out);
    assert!(out.send_after.is_empty(), "the group is awake here");
    let listed = beats.between[&ME].listed.as_ref();
    assert_eq!(listed.map(|listed| listed.promise), Some(t(1)), "the promise remains valid");
}
