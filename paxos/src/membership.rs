//! Membership changes (P9), which are driven by the leader.
//!
//! ```text
//!   wanted: n4 instead of n3
//!     Greet ─▶ n4, which answers with its seat
//!     learner    {1,2,3} + learner 4      chosen; then n4 catches up, in rounds
//!     joint      {1,2,4} and {1,2,3}      chosen by both majorities
//!     simple     {1,2,4}                  chosen; n3 is told that it is removed
//! ```
//! If only one voter is added or removed, the joint step is skipped, because the old and new
//! majorities overlap. Only one change runs at a time. A leader starts a change only after it has
//! applied an entry from its own ballot. If a new leader finds a joint configuration, it completes
//! that change. It does not resume a change that has not reached the joint step, so the caller must
//! request such a change again.

use crate::ballot::Position;
use crate::configuration::{Configuration, Member, Wanted};
use crate::log::Configured;
use crate::message::{Invitation, Message, Output, Payload, ReplicaId, Write};
use crate::plants;
use crate::progress::Progress;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::{NodeId, Seat, Slot};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// The maximum number of catch-up rounds. After the last one, a learner is promoted to voter even
/// if it is still behind.
const ROUNDS_MAX: u32 = 10;
/// How many lease periods a prospective voter may stay silent before the leader abandons the
/// membership change. As long as all prospective voters respond, the leader waits for them to catch
/// up.
const GIVE_UP_LEASES: u64 = 60;
/// How many lease periods of silence pass before a member asks whether it still belongs to the
/// group. Applies to members that cannot campaign, such as learners.
const SILENT_LEASES: u64 = 16;

/// A membership change in progress.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    wanted: Wanted,
    /// The seats that the new members have reported.
    seats: BTreeMap<NodeId, Seat>,
    round: Option<Round>,
    give_up_after: Timestamp,
}

/// A catch-up round for the new voters.
#[derive(Clone, Copy, Debug)]
struct Round {
    /// The round ends when the new voters have accepted this slot.
    target: Slot,
    began: Timestamp,
    /// The round number, starting at 1.
    count: u32,
}

impl Replica {
    /// Starts a membership change. Once the change is over, [`changing`](Self::changing) returns
    /// false and [`configuration`](Self::configuration) shows the result. A new request replaces a
    /// change that has not reached its joint step, because the old change may be stuck waiting for
    /// a failed node.
    ///
    /// # Errors
    /// Returns the reason if the change cannot start now.
    pub fn change(
        &mut self,
        now: Interval,
        wanted: Wanted,
        out: &mut Output,
    ) -> Result<(), String> {
        let Configured { at, configuration } = self.acceptor.log.in_force().clone();
        let opened = self.opened() || has_fault(plants::CONFIG_WITHOUT_OWN_BALLOT);
        let give_up_after = self.give_up_after(now);
        let chosen = self.chosen;
        let Role::Leader(leading) = &mut self.role else {
            return Err(format!("{} does not lead", self.config.node));
        };
        wanted.validate(&configuration)?;
        if !opened {
            return Err("this leader has not opened its ballot yet: try again".into());
        }
        if configuration.is_joint() || at.slot > chosen {
            return Err("another change is under way".into());
        }
        if leading.change.as_ref().is_some_and(|change| change.wanted == wanted) {
            return Ok(()); // the same change is already in progress
        }
        if leading.transfer.is_some() {
            return Err("a transfer of the leadership is under way".into());
        }
        leading.change =
            Some(Change { wanted, seats: BTreeMap::new(), round: None, give_up_after });
        self.wake(now);
        self.greet(out);
        self.drive_change(now, out);
        Ok(())
    }

    fn give_up_after(&self, now: Interval) -> Timestamp {
        now.latest().plus_micros(GIVE_UP_LEASES * self.config.lease_ms * 1_000)
    }

    /// Returns whether this replica is the leader and a membership change is in progress.
    pub fn changing(&self) -> bool {
        let joint = self.acceptor.log.configuration().is_joint();
        matches!(&self.role, Role::Leader(leading) if joint || leading.change.is_some())
    }

    /// Returns the target membership of the change in progress, or `None` if there is no change or
    /// this replica is not the leader.
    pub fn changing_to(&self) -> Option<Wanted> {
        let Role::Leader(leading) = &self.role else { return None };
        let configuration = self.acceptor.log.configuration();
        let ending = || Wanted {
            voters: configuration.voters.clone(),
            witnesses: configuration
                .voters
                .iter()
                .copied()
                .filter(|n| configuration.is_witness(*n))
                .collect(),
            learners: configuration.learners().collect(),
        };
        let begun = leading.change.as_ref().map(|change| change.wanted.clone());
        begun.or_else(|| configuration.is_joint().then(ending))
    }

    /// Performs the next step of the membership change, if it is due.
    pub(crate) fn drive_change(&mut self, now: Interval, out: &mut Output) {
        if !self.changing() {
            return; // usually there is nothing to do
        }
        let Configured { at, configuration } = self.acceptor.log.in_force().clone();
        let opened = self.opened() || has_fault(plants::CONFIG_WITHOUT_OWN_BALLOT);
        let Role::Leader(leading) = &mut self.role else { return };
        if at.slot > self.chosen || !opened {
            return; // the previous step must be chosen, and the opening no-op applied
        }
        if configuration.is_joint() {
            return self.leave_joint(now, configuration, out);
        }
        let Some(change) = &mut leading.change else { return };
        let everyone = change.wanted.everyone();
        let done = everyone.iter().eq(configuration.members.keys())
            && change.wanted.voters == configuration.voters;
        if done || now.after(change.give_up_after) {
            leading.change = None;
            return;
        }
        let strangers = everyone.iter().filter(|node| !configuration.members.contains_key(node));
        let strangers: Vec<NodeId> = strangers.copied().collect();
        if strangers.iter().any(|node| !change.seats.contains_key(node)) {
            return; // `Greet` is repeated at every heartbeat
        }
        if !strangers.is_empty() {
            return self.add_learners(now, configuration, &strangers, out);
        }
        if self.caught_up(now) {
            self.change_voters(now, configuration, out);
        }
    }

    /// Asks the new members for their seats. The request is repeated on every heartbeat.
    pub(crate) fn greet(&mut self, out: &mut Output) {
        let Configured { at, configuration } = self.acceptor.log.in_force();
        let Role::Leader(leading) = &self.role else { return };
        let Some(change) = &leading.change else { return };
        for node in change.wanted.everyone() {
            if !configuration.members.contains_key(&node) && !change.seats.contains_key(&node) {
                let invitation = Invitation { ballot: leading.ballot, at: *at };
                out.send.push((node, Message::Greet { invitation }));
            }
        }
    }

    pub(crate) fn on_greeted(
        &mut self,
        now: Interval,
        from: NodeId,
        seat: Seat,
        invitation: Invitation,
        out: &mut Output,
    ) {
        let Configured { at, configuration } = self.acceptor.log.in_force();
        let current = |ballot| invitation == Invitation { ballot, at: *at };
        let stranger = !configuration.members.contains_key(&from);
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(change) = &mut leading.change else { return };
        if current(leading.ballot) && stranger && change.wanted.everyone().contains(&from) {
            change.seats.insert(from, seat);
            self.drive_change(now, out);
        }
    }

    fn add_learners(
        &mut self,
        now: Interval,
        mut configuration: Configuration,
        strangers: &[NodeId],
        out: &mut Output,
    ) {
        let Role::Leader(leading) = &self.role else { return };
        let Some(change) = &leading.change else { return };
        for node in strangers {
            let witness = change.wanted.witnesses.contains(node);
            let Some(seat) = change.seats.get(node) else { return };
            configuration.members.insert(*node, Member { seat: *seat, witness });
        }
        self.configure(now, configuration, out);
    }

    /// Returns whether the new voters have caught up, which may take several rounds. A round is
    /// complete when the new voters have every entry that was in the log at the start of the round.
    /// If a round takes at most half a lease period, few entries were added during it, so no
    /// further round is needed.
    fn caught_up(&mut self, now: Interval) -> bool {
        let last = self.acceptor.log.last_slot();
        let lease_ms = self.config.lease_ms;
        let me = self.config.node;
        let give_up_after = self.give_up_after(now);
        let Role::Leader(leading) = &mut self.role else { return false };
        let Some(change) = &mut leading.change else { return false };
        let first = Round { target: last, began: now.latest(), count: 1 };
        let Round { target, began, count } = *change.round.get_or_insert(first);
        let has = |node: &NodeId| {
            *node == me || leading.peers.get(node).is_some_and(|peer| peer.accepted >= target)
        };
        // Existing voters need not catch up: a slow or failed one may be the reason for the change.
        let voters = &self.acceptor.log.configuration().voters;
        let mut coming = change.wanted.voters.difference(voters);
        if !coming.clone().all(has) {
            let there = |node| {
                leading.peers.get(node).is_some_and(|peer| peer.is_responsive(now, lease_ms))
            };
            if coming.all(there) {
                change.give_up_after = give_up_after;
            }
            return false;
        }
        let short = !now.after(began.plus_micros(lease_ms * 1_000 / 2));
        if short || count >= ROUNDS_MAX {
            return true;
        }
        change.round = Some(Round { count: count + 1, ..first });
        false
    }

    fn change_voters(&mut self, now: Interval, old: Configuration, out: &mut Output) {
        let Role::Leader(leading) = &self.role else { return };
        let Some(change) = &leading.change else { return };
        let desired = change.wanted.clone();
        let mut new = old.clone();
        new.voters = desired.voters.clone();
        if !old.differs_by_one(&desired.voters) && !has_fault(plants::SINGLE_STEP_MEMBERSHIP) {
            new.outgoing = old.voters;
            // Learners that are not in the requested membership leave now. Old voters leave in the
            // next step.
            let keep = desired.everyone();
            new.members.retain(|node, _| keep.contains(node) || new.outgoing.contains(node));
        } else {
            new.members.retain(|node, _| desired.everyone().contains(node));
        }
        if self.is_alive(now, &new) && self.leaves_a_tablet(&new) {
            self.configure(now, new, out);
        }
    }

    /// Returns whether at least one of the new voters has a tablet and all chosen entries. Without
    /// such a voter, the next leader could be a witness, and a witness cannot send a snapshot to a
    /// voter that needs truncated entries.
    fn leaves_a_tablet(&self, configuration: &Configuration) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        let full = configuration.voters.iter().filter(|node| !configuration.is_witness(**node));
        full.into_iter().any(|node| match leading.peers.get(node) {
            Some(peer) => peer.accepted >= self.chosen,
            None => *node == self.config.node,
        })
    }

    /// Returns whether a quorum of `configuration` has responded recently. Without such a quorum,
    /// the group could neither choose this configuration nor replace it.
    fn is_alive(&self, now: Interval, configuration: &Configuration) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        configuration.is_quorum(|node| match leading.peers.get(&node) {
            Some(peer) => peer.is_responsive(now, self.config.lease_ms),
            None => node == self.config.node,
        })
    }

    fn leave_joint(&mut self, now: Interval, mut configuration: Configuration, out: &mut Output) {
        let outgoing = std::mem::take(&mut configuration.outgoing);
        let voters = &configuration.voters;
        configuration.members.retain(|node, _| voters.contains(node) || !outgoing.contains(node));
        self.configure(now, configuration, out);
    }

    /// Appends a configuration, which takes effect immediately.
    fn configure(&mut self, now: Interval, configuration: Configuration, out: &mut Output) {
        self.append(Payload::Configuration(configuration), out);
        self.update_peers(now, out);
        self.flush(now, out);
    }

    /// Updates the leader's peers to match the current configuration.
    pub(crate) fn update_peers(&mut self, now: Interval, out: &mut Output) {
        let configuration = self.acceptor.log.configuration();
        let me = self.config.node;
        // Start probing a new peer at the second-to-last entry, which the peer probably has.
        let next = self.acceptor.log.last_slot();
        let Role::Leader(leading) = &mut self.role else { return };
        leading.peers.retain(|node, peer| {
            let stays = configuration.members.contains_key(node);
            out.forget.extend(peer.sending().filter(|_| !stays).map(|sending| sending.id));
            stays
        });
        for node in configuration.members.keys().filter(|node| **node != me) {
            leading.peers.entry(*node).or_insert_with(|| Progress::new(next, now.latest()));
        }
    }

    /// If this replica is the leader, sends `Removed` to each member of `before` that is not in
    /// `after` (P9). `after` is the configuration that was just applied.
    pub(crate) fn announce_removals(
        &self,
        before: &Configuration,
        after: &Configuration,
        out: &mut Output,
    ) {
        let at = self.acceptor.log.in_force_at(self.applied).at;
        if self.leading().is_none() {
            return;
        }
        let gone = before.members.iter().filter(|(node, _)| !after.members.contains_key(node));
        // The leader does not notify itself, because it has to hand over first.
        for (node, member) in gone.filter(|(node, _)| **node != self.config.node) {
            out.send.push((*node, Message::Removed { seat: member.seat, at }));
        }
    }

    /// Sends `Removed` to a replica that has asked for votes, if that replica is no longer a member
    /// (P9).
    pub(crate) fn tell_removed(&self, replica: ReplicaId, out: &mut Output) {
        let ReplicaId { node, seat } = replica;
        let Configured { at, configuration: applied } = self.acceptor.log.in_force_at(self.applied);
        let belongs = applied.has(node, seat) || self.acceptor.log.configuration().has(node, seat);
        if !belongs && !applied.members.is_empty() {
            out.send.push((node, Message::Removed { seat, at: *at }));
        }
    }

    /// Returns when this replica should ask whether it still belongs to the group. This matters for
    /// members that cannot campaign, such as learners. If such a member missed its `Removed`
    /// message, it would otherwise never learn that it was removed.
    pub(crate) fn asks_at(&self) -> Timestamp {
        if self.removed || self.voting_peers().is_empty() {
            return Timestamp::MAX;
        }
        self.election_at.plus_micros(SILENT_LEASES * self.config.lease_ms * 1_000)
    }

    /// Sends `PreVote` to the voters once [`asks_at`](Self::asks_at) has passed, without starting a
    /// campaign. The voters reply with `Removed` if this replica was removed.
    pub(crate) fn ask_after_silence(&mut self, now: Interval, out: &mut Output) {
        if !now.after(self.asks_at()) {
            return;
        }
        self.reset_election_timer(now);
        let ballot = self.acceptor.hard.promised;
        let last = self.acceptor.log.last();
        let question = Message::PreVote { ballot, last };
        out.send.extend(self.voting_peers().into_iter().map(|peer| (peer, question.clone())));
    }

    pub(crate) fn on_removed(&mut self, now: Interval, seat: Seat, at: Position, out: &mut Output) {
        // The sender may have an old configuration. Ignore the message if this replica's
        // configuration or invitation is newer.
        let Configured { at: own_at, configuration: own } = self.acceptor.log.in_force();
        let outside = at == *own_at && !own.has(self.config.node, self.seat);
        let newer = (at > *own_at || outside) && at > self.invited.at;
        if seat == self.seat && newer && !self.removed {
            self.follow(now, None, out);
            self.bury(out);
        }
    }

    /// Returns whether this replica has been removed: the last applied configuration excludes it,
    /// and that configuration is newer than the replica's invitation.
    pub(crate) fn has_left(&self) -> bool {
        let Configured { at, configuration: applied } = self.acceptor.log.in_force_at(self.applied);
        let belongs = applied.has(self.config.node, self.seat);
        !applied.members.is_empty() && !belongs && *at > self.invited.at
    }

    pub(crate) fn bury(&mut self, out: &mut Output) {
        self.leaving = false;
        self.removed = true;
        out.writes.push(Write::Bury(self.seat));
    }

    pub(crate) fn on_greet(
        &mut self,
        now: Interval,
        from: NodeId,
        invitation: Invitation,
        out: &mut Output,
    ) {
        // Ignore invitations older than the last one that this replica accepted.
        if invitation < self.invited {
            return;
        }
        if invitation != self.invited {
            let never_invited = self.invited == Invitation::default();
            self.invited = invitation;
            if never_invited && self.is_blank() {
                out.writes.push(Write::Invited(self.seat, invitation));
            } else {
                self.rebirth(now, out);
            }
        }
        out.send_after.push((from, Message::Greeted { invitation }));
    }

    /// Returns the other members, which all receive the log.
    pub(crate) fn peers(&self) -> BTreeSet<NodeId> {
        let me = self.config.node;
        let members = self.acceptor.log.configuration().members.keys();
        members.copied().filter(|node| *node != me).collect()
    }

    /// Returns the other voters.
    pub(crate) fn voting_peers(&self) -> BTreeSet<NodeId> {
        let configuration = self.acceptor.log.configuration();
        let me = self.config.node;
        let voters = configuration.voters.union(&configuration.outgoing);
        voters.copied().filter(|node| *node != me).collect()
    }
}
