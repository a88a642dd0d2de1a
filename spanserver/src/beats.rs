//! Heartbeats for sleeping groups. Each pair of servers exchanges one common heartbeat, a *beat*,
//! on behalf of all groups that are asleep on both servers.
//!
//! ```text
//!   n1 leads g3, g8, g9, all asleep            n2 follows n1 in them, all asleep
//!     │ Beat { digest, [g3,g8,g9], sent } ────────▶ all asleep here, with the same log end?
//!     │                                             renew the votes for n1 and record them on disk
//!     │ ◀──────────── BeatTaken { sent, agrees }
//!   agrees: extends the leases of all of them
//!     │ Beat { digest, sent } ────────────────────▶ from now on the digest identifies the list
//! ```
//!
//! A sleeping group has no timers and sends nothing. This module tracks its leader's lease and its
//! members' votes, which are passed to the group before it processes any event
//! ([`Beats::refresh`]). A group wakes up if the other server reports that its replica is awake. It
//! also wakes up if too much time has passed since that server last sent or accepted a beat.
//!
//! A beat also carries one promise for all of its groups: *no entry after the current end of their
//! logs has a timestamp at or below `promise`* (R2). A follower can then serve slightly stale reads
//! without a message. Future leaders of these groups do not know about the promise, but they assign
//! timestamps after the current lease ends (L3, L4). The promise is therefore made only while the
//! leases of all these groups are known to be valid. The promised timestamp is `now().earliest`.
//! This delays no commit, because later commits get larger timestamps anyway. A group that wakes up
//! receives the promise before it assigns a timestamp.

use crate::group::Group;
use crate::meta;
use crate::server::{Beat, BeatTaken, Message};
use crate::settings::Settings;
use crate::storage::WriteOp;
use paxos::Asleep;
use proto::plant::has_fault;
use proto::{Ballot, GroupId, NodeId, Slot};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use truetime::{Interval, Timestamp};
use txn::server::MinNext;

#[cfg(test)]
mod tests;

/// An entry in the group list of a [`Beat`]: the group id, its ballot, and its last log slot.
pub(crate) type Listing = (GroupId, Ballot, Slot);

/// A sleeping group.
#[derive(Clone, Copy, Debug)]
struct Sleeper {
    ballot: Ballot,
    /// The group's last log slot.
    level: Slot,
    /// When the group fell asleep.
    since: Timestamp,
}

/// The most recent list of sleeping groups that this server accepted from another server.
#[derive(Debug)]
struct Listed {
    digest: u64,
    /// The last log slot of each group.
    levels: BTreeMap<GroupId, Slot>,
    /// `true` until one of the listed groups wakes up on this server.
    whole: bool,
    /// The leader's promise for these groups: every entry after the listed slots has a timestamp
    /// above this value. The promise remains valid when `whole` becomes false.
    promise: Timestamp,
}

/// The sleeping groups that this server and another one have in common.
#[derive(Debug, Default)]
struct SharedGroups {
    /// Groups that this server leads.
    led: BTreeMap<GroupId, Sleeper>,
    /// When a group in `led` most recently fell asleep. That group may have woken up since.
    led_since: Timestamp,
    /// The digest of `led` that the other server has accepted. Beats can omit the group list until
    /// the digest changes.
    agreed: Option<u64>,
    /// Groups that the other server leads.
    followed: BTreeMap<GroupId, Sleeper>,
    /// The most recent list of sleeping groups that this server accepted from the other server. All
    /// listed groups were asleep here too, and their logs ended at the same slots on both servers.
    listed: Option<Listed>,
    /// The send time of the latest beat that the other server accepted. Leases are measured from
    /// this time (L2).
    counted: Timestamp,
    /// The votes for that beat do not expire before this time (L8).
    counted_until: Timestamp,
    /// When the other server last accepted a beat, or when beats started.
    heard: Timestamp,
    /// The groups in `listed` wake up if no further beat arrives before this time.
    wakes_at: Timestamp,
    /// The expiry time of the votes that the groups in `followed` granted to the other server (L1).
    granted: Timestamp,
    /// The value of `granted` that is on disk. It may be ahead of `granted`, so that most beats
    /// need no sync.
    granted_on_disk: Timestamp,
}

/// This server's sleeping groups and their beats; see the [module documentation](self).
///
/// Invariants: `granted ≤ granted_on_disk`. Each group in `asleep` is also in `between`, and vice
/// versa. A group that this server leads is in `led` for each of its members. Any other group is in
/// `followed` for its leader.
#[derive(Debug)]
pub(crate) struct Beats {
    node: NodeId,
    /// The lowest id that a group of this shard can have. It identifies the shard in the records on
    /// disk, even if the server has no group with this id.
    shard: GroupId,
    lease_us: u64,
    heartbeat_us: u64,
    between: BTreeMap<NodeId, SharedGroups>,
    /// The sleeping groups, each with the value of `promises` at the time it fell asleep.
    asleep: BTreeMap<GroupId, (Asleep, u64)>,
    beat_after: Timestamp,
    /// The send times of the most recent beats. The list is cleared if the clock turns out to have
    /// been wrong (T5).
    sent: VecDeque<Timestamp>,
    /// `promises` counts the ticks that sent beats with a promise (R2). `promised` is the highest
    /// timestamp promised so far.
    promises: u64,
    promised: Timestamp,
    /// No followed group has to wake up before this time. The value is cached, so that a step need
    /// not check every group. It is reset to `None` (unknown) whenever it could decrease.
    late_after: Option<Timestamp>,
}

/// For how many beats the votes on disk are written ahead. A restart waits that much longer.
const AHEAD_BEATS: u64 = 5;

/// Replies are accepted only for the last `SENT_MAX` beats.
const SENT_MAX: usize = 64;

/// The messages, disk writes and wake-ups that [`Beats`] requests.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub send: Vec<(NodeId, Message)>,
    /// Messages to send after `ops` are on disk.
    pub send_after: Vec<(NodeId, Message)>,
    pub ops: Vec<WriteOp>,
    pub wake: BTreeSet<GroupId>,
}

impl Beats {
    /// Creates the initial state, in which all groups are awake. `granted` is read from disk. It
    /// maps each node to the expiry time of the votes that sleeping groups have granted to that
    /// node (L1).
    pub fn new(
        node: NodeId,
        shard: GroupId,
        settings: &Settings,
        granted: BTreeMap<NodeId, Timestamp>,
    ) -> Beats {
        let between = granted.into_iter().map(|(node, until)| {
            let between =
                SharedGroups { granted: until, granted_on_disk: until, ..SharedGroups::default() };
            (node, between)
        });
        Beats {
            node,
            shard,
            lease_us: settings.lease_ms * 1_000,
            heartbeat_us: settings.heartbeat_ms * 1_000,
            between: between.collect(),
            asleep: BTreeMap::new(),
            beat_after: Timestamp::MIN,
            sent: VecDeque::new(),
            promises: 0,
            promised: Timestamp::MIN,
            late_after: None,
        }
    }

    /// Sets the length of the votes that this server grants from now on.
    pub fn set_lease(&mut self, lease_ms: u64) {
        if std::mem::replace(&mut self.lease_us, lease_ms * 1_000) > self.lease_us {
            self.late_after = None;
        }
    }

    /// Brings a sleeping group up to date: passes it the votes and promises from the beats, and
    /// extends its lease. Call this before the group processes an event.
    pub fn refresh(&self, id: GroupId, group: &mut Group) {
        let Some((asleep, promises)) = self.asleep.get(&id) else { return };
        let leader = asleep.ballot.node;
        if let Some(between) = self.between.get(&leader) {
            group.extend_vote(between.granted);
            let listed = between.listed.iter().filter(|listed| listed.promise > Timestamp::MIN);
            for Listed { levels, promise, .. } in listed {
                if let Some(slot) = levels.get(&id) {
                    group.hear(MinNext { slot: *slot, at: *promise });
                }
            }
        }
        if leader != self.node {
            return;
        }
        for member in asleep.peers.iter().chain([&self.node]) {
            let Some(between) = self.between.get(member) else { continue };
            // A beat that was sent before the group fell asleep does not extend its lease.
            let since = between.led.get(&id).map_or(Timestamp::MAX, |group| group.since);
            if between.counted > since {
                group.count_vote(*member, between.counted_until);
            }
        }
        if self.promises > *promises {
            group.promise_up_to(self.promised);
        }
    }

    /// Records whether a group is asleep, after it has processed events.
    pub fn note(&mut self, now: Interval, id: GroupId, asleep: Option<Asleep>) {
        if self.asleep.get(&id).map(|(before, _)| before) == asleep.as_ref() {
            return;
        }
        self.late_after = None;
        if let Some((old, _)) = self.asleep.remove(&id) {
            for peer in old.peers.into_iter().chain([self.node]) {
                let between = self.between.entry(peer).or_default();
                between.led.remove(&id);
                between.followed.remove(&id);
                if let Some(listed) = &mut between.listed {
                    listed.whole &= !listed.levels.contains_key(&id);
                }
            }
        }
        let Some(asleep) = asleep else { return };
        let leads = asleep.ballot.node == self.node;
        let sleeper = Sleeper { ballot: asleep.ballot, level: asleep.level, since: now.latest() };
        for peer in
            asleep.peers.iter().chain([&self.node]).filter(|peer| leads || **peer != self.node)
        {
            let between = self.between.entry(*peer).or_default();
            if leads {
                if between.led.is_empty() {
                    between.heard = now.latest();
                }
                between.led.insert(id, sleeper);
                between.led_since = now.latest().max(between.led_since);
            } else {
                between.followed.insert(id, sleeper);
            }
        }
        self.asleep.insert(id, (asleep, self.promises));
    }

    /// Sends beats that are due. Wakes a group if too much time has passed since the other server
    /// last sent or accepted a beat. `stirred` lists the groups that processed events in this step
    /// and may be waking up.
    pub fn tick<'a>(
        &mut self,
        now: Interval,
        mut stirred: impl Iterator<Item = &'a GroupId>,
        out: &mut Outcome,
    ) {
        for between in self.between.values() {
            let silent = now.after(between.heard.plus_micros(2 * self.lease_us));
            if silent && !between.led.is_empty() {
                out.wake.extend(between.led.keys());
            }
        }
        if now.after(self.late_after()) {
            for between in self.between.values() {
                let until = between.followed_until(self.lease_us);
                out.wake.extend(until.filter(|(_, until)| now.after(*until)).map(|(id, _)| id));
            }
            self.late_after = None; // the bound may be later now
        }
        if !now.after(self.beat_after) {
            return;
        }
        self.beat_after = now.latest().plus_micros(self.heartbeat_us);
        let sent = now.earliest();
        let leads =
            |id: &GroupId| self.asleep.get(id).is_some_and(|(a, _)| a.ballot.node == self.node);
        let promise = self.may_promise(now).filter(|_| !stirred.any(leads)).unwrap_or_default();
        let beats = self.between.iter().filter_map(|(peer, between)| {
            let anchor = *between.led.keys().next()?;
            let led = || between.led.iter().map(|(id, group)| (*id, group.ballot, group.level));
            let digest = digest(led());
            let known = between.agreed == Some(digest);
            let groups = if known { Vec::new() } else { led().collect() };
            Some((*peer, Beat { anchor, digest, groups, promise, sent }))
        });
        let beats: Vec<(NodeId, Beat)> = beats.collect();
        if promise > Timestamp::MIN && !beats.is_empty() {
            self.promises += 1;
            self.promised = promise.max(self.promised);
        }
        if !beats.is_empty() {
            self.sent.truncate(SENT_MAX - 1);
            self.sent.push_front(sent);
        }
        for (peer, beat) in beats {
            if peer == self.node {
                // This server's own vote counts only after the disk has synced, like any other vote
                // (P4).
                self.grant(now, peer, &Beat { digest: 0, ..beat }, out);
            } else {
                out.send.push((peer, Message::Beat(beat)));
            }
        }
    }

    /// Returns the timestamp that can be promised for all sleeping groups that this server leads.
    /// This is `now().earliest` if all their leases are valid, and `None` otherwise. The leases are
    /// assumed to end with the first vote of any server that hosts these groups.
    fn may_promise(&self, now: Interval) -> Option<Timestamp> {
        let mut lease_end = Timestamp::MAX;
        for between in self.between.values().filter(|between| !between.led.is_empty()) {
            if between.counted <= between.led_since {
                return None; // a group fell asleep after the accepted beat, so its lease is unknown
            }
            lease_end = between.counted_until.min(lease_end);
        }
        now.before(lease_end).then(|| now.earliest())
    }

    /// Discards the promise and the send times of earlier beats, because the clock was wrong (T5).
    /// Replies to those beats can then no longer extend a lease.
    pub fn clock_mended(&mut self) {
        self.between.values_mut().for_each(|between| between.counted = Timestamp::MIN);
        self.sent.clear();
        self.beat_after = Timestamp::MIN;
        self.promised = Timestamp::MIN;
    }

    /// Renews the votes for the node `to` in all sleeping groups that `to` leads (L1). The reply to
    /// the beat is sent after the disk has synced.
    fn grant(&mut self, now: Interval, to: NodeId, beat: &Beat, out: &mut Outcome) {
        let Beat { anchor, digest, sent, .. } = *beat;
        let until = now.latest().plus_micros(self.lease_us);
        let between = self.between.entry(to).or_default();
        between.granted = between.granted.max(until);
        between.wakes_at = between.wakes_at.max(until);
        if between.granted > between.granted_on_disk
            && !has_fault(paxos::plants::LEASE_VOTE_UNSYNCED)
        {
            // Record a later time than necessary, so that most beats need no sync.
            between.granted_on_disk =
                between.granted.plus_micros(self.lease_us.min(AHEAD_BEATS * self.heartbeat_us));
            out.ops.push(meta::granted_op(self.shard, to, between.granted_on_disk));
        }
        let taken = BeatTaken { anchor, digest, sent, agrees: true, awake: Vec::new() };
        out.send_after.push((to, Message::BeatTaken(taken)));
    }

    /// The time after which [`tick`](Self::tick) must be called.
    pub fn wake_after(&mut self) -> Timestamp {
        let led = self.between.values().any(|between| !between.led.is_empty());
        let beat = if led { self.beat_after } else { Timestamp::MAX };
        self.late_after().min(beat)
    }

    /// Returns the earliest time at which a followed group may have to wake up. Computes the time
    /// if it is not cached.
    fn late_after(&mut self) -> Timestamp {
        if let Some(known) = self.late_after {
            return known;
        }
        let followed = self.between.values().flat_map(|b| b.followed_until(self.lease_us));
        let first = followed.map(|(_, until)| until).fold(Timestamp::MAX, Timestamp::min);
        self.late_after = Some(first);
        first
    }

    /// Processes a beat from another server.
    pub fn on_beat(&mut self, now: Interval, from: NodeId, beat: Beat, out: &mut Outcome) {
        let Beat { anchor, digest, ref groups, promise, sent } = beat;
        let between = self.between.entry(from).or_default();
        let asleep = |(id, ballot, level): &Listing| {
            let followed = between.followed.get(id);
            followed.is_some_and(|group| (group.ballot, group.level) == (*ballot, *level))
        };
        let awake: Vec<GroupId> =
            groups.iter().filter(|group| !asleep(group)).map(|(id, ..)| *id).collect();
        if !groups.is_empty() && awake.is_empty() {
            let levels = groups.iter().map(|(id, _, level)| (*id, *level)).collect();
            let promise = Timestamp::MIN;
            between.listed = Some(Listed { digest, levels, whole: true, promise });
            self.late_after = None;
        }
        let listed = between.listed.as_mut().filter(|listed| listed.digest == digest);
        if let Some(listed) = listed.filter(|listed| listed.whole && awake.is_empty()) {
            listed.promise = MinNext::believed(now, promise).max(listed.promise);
            return self.grant(now, from, &beat, out);
        }
        let taken = BeatTaken { anchor, digest, sent, agrees: false, awake };
        out.send.push((from, Message::BeatTaken(taken)));
    }

    /// Processes the reply to a beat. The reply comes from another server, or from this server
    /// after its own vote is on disk.
    pub fn on_taken(
        &mut self,
        now: Interval,
        from: NodeId,
        taken: &BeatTaken,
        vote_ms: u64,
        out: &mut Outcome,
    ) {
        let BeatTaken { digest, sent, agrees, ref awake, .. } = *taken;
        let between = self.between.entry(from).or_default();
        between.agreed = agrees.then_some(digest);
        if agrees && self.sent.contains(&sent) {
            if sent > between.counted {
                let is_own = has_fault(paxos::plants::LEASE_LONGER_THAN_VOTE);
                between.counted = sent;
                between.counted_until =
                    sent.plus_micros(if is_own { self.lease_us } else { vote_ms * 1_000 });
            }
            between.heard = now.latest();
        }
        out.wake.extend(awake.iter().filter(|id| between.led.contains_key(id)));
    }
}

impl SharedGroups {
    /// The time at which each group in `followed` wakes up. Groups in the accepted list (`listed`)
    /// sleep as long as beats arrive. Other groups sleep for one lease duration.
    fn followed_until(&self, lease_us: u64) -> impl Iterator<Item = (GroupId, Timestamp)> {
        self.followed.iter().map(move |(id, group)| {
            let listed = self.listed.as_ref().filter(|listed| listed.whole);
            let until = group.since.plus_micros(lease_us);
            let listed = listed.is_some_and(|listed| listed.levels.contains_key(id));
            (*id, if listed { self.wakes_at.max(until) } else { until })
        })
    }
}

/// A hash of a list of sleeping groups (FNV-1a).
fn digest(groups: impl Iterator<Item = Listing>) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for (group, ballot, level) in groups {
        for number in [u64::from(group.0), ballot.round, u64::from(ballot.node.0), level.0] {
            for byte in number.to_le_bytes() {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
            }
        }
    }
    hash
}
