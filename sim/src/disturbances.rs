//! Crashes, pauses and partitions that hit a leader at a specific [`Point`] in two-phase commit.
//!
//! If the point is the arrival of a message, the process is disturbed before it handles the
//! message. If the point is reached during a step, the process is disturbed before or between that
//! step's effects.

use crate::crash_points::Point;
use crate::effects::Effect;
use crate::node::{Action, PendingFault};
use crate::tally::Fault;
use crate::world::World;
use paxos::{Payload, Slots};
use proto::operation::Operation;
use proto::peer::{PeerBody, PeerMessage};
use proto::request::{Outcome, Reply, ReplyBody};
use proto::{Command, GroupId, NodeId, Slot, TxnId, codec};
use rand::RngExt;
use spanserver::{Envelope, Message};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum number of leader disturbances in one run. The limit lets the run make progress.
const DISTURBANCES_MAX: u32 = 12;

/// The probability that a leader is disturbed when it reaches this run's crash point.
const PROBABILITY: f64 = 0.4;

/// A way to disturb a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disturbance {
    /// Kills the leader's process.
    Crash,
    /// Pauses the process for the given number of nanoseconds.
    Pause(u64),
    /// Cuts the node off from all other nodes for the given number of nanoseconds.
    CutOff(u64),
}

/// The progress of a multi-group commit, as the world sees it.
#[derive(Debug)]
struct CommitProgress {
    coordinator: GroupId,
    participants: BTreeSet<GroupId>,
    /// The participants that got a prepare request.
    asked: BTreeSet<GroupId>,
    /// The participants whose answer to the prepare request has reached the coordinator.
    ready: BTreeSet<GroupId>,
    /// The participants that have acknowledged the decision.
    acknowledged: BTreeSet<GroupId>,
}

/// The commits that can be disturbed, and the disturbances so far.
#[derive(Debug, Default)]
pub(crate) struct Disturbances {
    commits: BTreeMap<TxnId, CommitProgress>,
    /// The last slot examined in each leader's log.
    examined: BTreeMap<(NodeId, GroupId), Slot>,
    /// The log slots of the commands that `appended` has found. A slot stays here until `waits`
    /// sees that it has been chosen or applied.
    pending: Vec<(NodeId, GroupId, Slot)>,
    count: u32,
    /// How many more portions the leaders may store or write, before one of them is disturbed.
    pub portions_left: Option<u32>,
    /// How far each leader has come with its portions.
    portions: BTreeMap<(GroupId, TxnId), (u32, u32)>,
}

impl Disturbances {
    /// Records a client's commit request, unless the commit involves only one group.
    pub fn commit(&mut self, txn: TxnId, coordinator: GroupId, participants: &[GroupId]) {
        if participants.is_empty() {
            return;
        }
        self.commits.entry(txn).or_insert_with(|| CommitProgress {
            coordinator,
            participants: participants.iter().copied().collect(),
            asked: BTreeSet::new(),
            ready: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
        });
    }
}

/// The kind of a commit-related message, and the transaction it belongs to.
enum CommitMessage {
    Commit(TxnId),
    Prepare(TxnId),
    Ready(TxnId, GroupId),
    Decided(TxnId),
    Acknowledged(TxnId, GroupId),
}

fn commit_message(action: &Action) -> Option<(NodeId, GroupId, CommitMessage)> {
    match action {
        Action::Request { to, call, .. } => {
            let commit_message = match &call.operation {
                Operation::Commit(commit) => CommitMessage::Commit(commit.txn),
                Operation::Prepare(prepare) => CommitMessage::Prepare(prepare.txn),
                _ => return None,
            };
            Some((*to, call.group, commit_message))
        }
        Action::Deliver {
            to, envelope: Envelope { message: Message::Txn(message), .. }, ..
        } => {
            let PeerMessage { from, to: group, txn, body } = message;
            let commit_message = match body {
                PeerBody::Prepared(_) | PeerBody::Validated { .. } => {
                    CommitMessage::Ready(*txn, *from)
                }
                PeerBody::Decided(_) => CommitMessage::Decided(*txn),
                PeerBody::Acknowledged => CommitMessage::Acknowledged(*txn, *from),
                PeerBody::Refused | PeerBody::Wound => return None,
            };
            Some((*to, *group, commit_message))
        }
        _ => None,
    }
}

fn over_several_groups(command: &Command) -> bool {
    matches!(command, Command::Commit(record) if !record.participants.is_empty())
}

impl World {
    fn leads(&self, node: NodeId, group: GroupId) -> bool {
        let server = self.nodes[&node].server.as_ref();
        let group = server.and_then(|s| s.groups().find(|(id, _)| *id == group));
        group.is_some_and(|(_, group)| group.manager().serving().is_some())
    }

    /// Decides at random whether, and how, to disturb a leader that has reached `point`.
    fn draw_disturbance(&mut self, point: Point) -> Option<Disturbance> {
        let desired = self.options.crash_point == Some(point) && self.faults.injecting;
        if !desired
            || self.disturbances.count >= DISTURBANCES_MAX
            || !self.faults.rng.random_bool(PROBABILITY)
        {
            return None;
        }
        self.disturbances.count += 1;
        Some(self.any_disturbance())
    }

    fn any_disturbance(&mut self) -> Disturbance {
        match self.faults.rng.random_range(0..10) {
            0..=1 => Disturbance::Pause(self.leases_ns(1.0, 3.0)),
            2..=3 => Disturbance::CutOff(self.leases_ns(1.5, 5.0)),
            _ => Disturbance::Crash,
        }
    }

    /// May disturb a leader whose step has stored or written a portion (Z8, Z10). Returns whether the
    /// process continues.
    pub(crate) fn disturb_between_portions(
        &mut self,
        node: NodeId,
        effects: &mut VecDeque<Effect>,
    ) -> bool {
        let Disturbances { portions_left: Some(left), portions, .. } = &mut self.disturbances
        else {
            return true;
        };
        let mut has_advanced = false;
        for (id, group) in self.nodes[&node].server.iter().flat_map(|server| server.groups()) {
            let manager = group.manager();
            for (txn, staged) in manager.staged().iter().filter(|_| manager.serving().is_some()) {
                let progress = (staged.count, staged.written);
                has_advanced |= portions.insert((id, *txn), progress) != Some(progress);
            }
        }
        *left = left.saturating_sub(u32::from(has_advanced));
        if *left > 0 || !self.faults.injecting {
            return true;
        }
        self.disturbances.portions_left = None;
        self.faults.count(Fault::BetweenPortions);
        self.note(|| format!("{node} is struck between portions"));
        let disturbance = self.any_disturbance();
        self.disturb(node, disturbance, None, effects)
    }

    /// Immediately crashes, pauses or cuts off a node, depending on `disturbance`. Returns whether
    /// the node's process continues the current step.
    pub(crate) fn disturb(
        &mut self,
        node: NodeId,
        disturbance: Disturbance,
        point: Option<Point>,
        effects: &mut VecDeque<Effect>,
    ) -> bool {
        if let Some(point) = point {
            self.tally.points.add(point);
            self.note(|| format!("{node} is struck {point}"));
        }
        match disturbance {
            Disturbance::Crash => {
                self.note(|| format!("{node} has {} effects to go", effects.len()));
                self.faults.count(Fault::CrashMidStep);
                self.crash(node);
                false
            }
            Disturbance::Pause(pause_ns) => {
                self.faults.count(Fault::PauseMidStep);
                self.stall(node, pause_ns, std::mem::take(effects));
                false
            }
            Disturbance::CutOff(for_ns) => {
                self.faults.count(Fault::Isolation);
                self.part(vec![node], for_ns);
                true
            }
        }
    }

    /// If the arrival of a message is the run's crash point, disturbs the receiver before it
    /// handles the message. Returns the message, unless the disturbance delays or drops it.
    pub(crate) fn disturb_on_arrival(&mut self, action: Action) -> Option<Action> {
        if self.options.crash_point.is_none() {
            return Some(action);
        }
        let Some((node, group, commit_message)) = commit_message(&action) else {
            return Some(action);
        };
        let point = self.point_of_arrival(node, group, commit_message);
        let Some(disturbance) = point.and_then(|point| self.draw_disturbance(point)) else {
            return Some(action);
        };
        let goes_on = self.disturb(node, disturbance, point, &mut VecDeque::new());
        if goes_on {
            return Some(action);
        }
        if let Some(waiting) = &mut self.node(node).stalled {
            waiting.push(action);
        }
        None
    }

    /// Returns the point in the commit that a leader reaches when it receives this message, or
    /// `None` if the message does not mark one.
    fn point_of_arrival(
        &mut self,
        node: NodeId,
        group: GroupId,
        commit_message: CommitMessage,
    ) -> Option<Point> {
        let leads = self.up(node) && self.leads(node, group);
        let (CommitMessage::Commit(txn)
        | CommitMessage::Prepare(txn)
        | CommitMessage::Ready(txn, _)
        | CommitMessage::Decided(txn)
        | CommitMessage::Acknowledged(txn, _)) = commit_message;
        let progress = self.disturbances.commits.get_mut(&txn).filter(|_| leads)?;
        match commit_message {
            CommitMessage::Commit(_) => progress.asked.is_empty().then_some(Point::BeforePrepares),
            CommitMessage::Prepare(_) => {
                progress.asked.insert(group).then_some(Point::BeforeLogged)
            }
            CommitMessage::Ready(_, from) if progress.coordinator == group => {
                let news = progress.ready.insert(from);
                let all = progress.ready == progress.participants;
                (news && all).then_some(Point::AllPrepared)
            }
            CommitMessage::Decided(_) => Some(Point::OutcomeReceived),
            CommitMessage::Acknowledged(_, from) if progress.coordinator == group => {
                let news = progress.acknowledged.insert(from);
                let all = progress.acknowledged == progress.participants;
                (news && all).then_some(Point::BeforeCollected)
            }
            CommitMessage::Ready(..) | CommitMessage::Acknowledged(..) => None,
        }
    }

    /// If the step that just finished brought a leader to the crash point, disturbs the leader
    /// before or between that step's effects. Returns whether the process continues.
    pub(crate) fn disturb_after_step(
        &mut self,
        node: NodeId,
        received: Option<TxnId>,
        effects: &mut VecDeque<Effect>,
    ) -> bool {
        let Some(point) = self.options.crash_point else { return true };
        if !self.up(node) {
            return true;
        }
        let Some(place) = self.place_of(point, node, received, effects) else { return true };
        let Some(disturbance) = self.draw_disturbance(point) else { return true };
        if place == 0 {
            return self.disturb(node, disturbance, Some(point), effects);
        }
        self.set_pending_fault(
            node,
            PendingFault { effects: place as u32, disturbance, point: Some(point) },
        );
        true
    }

    /// Returns the index of the first effect to be carried out after the leader reaches `point`, or
    /// `None` if this step does not reach it.
    fn place_of(
        &mut self,
        point: Point,
        node: NodeId,
        received: Option<TxnId>,
        effects: &mut VecDeque<Effect>,
    ) -> Option<usize> {
        let several = |txn: &TxnId| self.disturbances.commits.contains_key(txn);
        let sends = |effect: &Effect, kind: fn(&PeerBody) -> bool| match effect {
            Effect::Send(_, Envelope { message: Message::Txn(message), .. }) => {
                kind(&message.body) && several(&message.txn)
            }
            _ => false,
        };
        let tells = |effect: &Effect| {
            sends(effect, |body| matches!(body, PeerBody::Decided(Outcome::Committed(_))))
        };
        let answers = |effect: &Effect| match effect {
            Effect::Reply(answer) => match &answer.result {
                Ok(Reply { body: ReplyBody::Committed(_), .. }) => {
                    self.commit_of(answer.id).is_some_and(|txn| several(&txn))
                }
                _ => false,
            },
            _ => false,
        };
        let prepared = |effect: &Effect| sends(effect, |b| matches!(b, PeerBody::Prepared(_)));
        let acknowledges = |effect: &Effect| sends(effect, |b| *b == PeerBody::Acknowledged);
        let place = |wanted: &dyn Fn(&Effect) -> bool| effects.iter().position(wanted);
        let applies = matches!(effects.front(), Some(Effect::Apply(_)));
        match point {
            Point::SomePrepared => {
                let progress = self.disturbances.commits.get(&received?)?;
                let some = !progress.ready.is_empty() && progress.ready != progress.participants;
                (some && self.leads(node, progress.coordinator)).then_some(0)
            }
            Point::Proposed => {
                self.appended(node, over_several_groups).then(|| self.among_the_first(effects))
            }
            Point::PrepareProposed => {
                let prepare = |command: &Command| {
                    matches!(command, Command::Prepare(_) | Command::PrepareStamped(..))
                };
                self.appended(node, prepare).then(|| self.among_the_first(effects))
            }
            Point::CommitWait => self.waits(node).then_some(0),
            Point::BeforeAck => {
                let place = place(&answers)?;
                Some(self.faults.rng.random_range(0..=place))
            }
            Point::BeforeNotify => {
                // At this crash point, the client's answer has been sent but no participant's
                // decision has, so move the answer ahead of the decisions. This is allowed because
                // the order of outgoing messages is not guaranteed.
                let told = place(&tells)?;
                let answered = place(&answers)?;
                let answer = effects.remove(answered)?;
                effects.insert(told.min(answered), answer);
                Some(told.min(answered) + 1)
            }
            Point::SomeNotified => {
                let first = place(&tells)?;
                let more = effects.iter().filter(|effect| tells(effect)).count() > 1;
                more.then_some(first + 1)
            }
            Point::BeforeReply => place(&prepared),
            Point::InDoubt => Some(place(&prepared)? + 1),
            Point::BeforeApply => place(&acknowledges).filter(|_| applies).map(|_| 0),
            Point::BeforeAcknowledged => place(&acknowledges).filter(|_| applies),
            Point::BeforePrepares
            | Point::AllPrepared
            | Point::BeforeCollected
            | Point::BeforeLogged
            | Point::OutcomeReceived => None,
        }
    }

    /// Picks a random effect before which to disturb the leader, and returns its index. Half the
    /// time, it is one of the step's first effects. Otherwise, all messages to other groups are
    /// moved to the front, and the leader is disturbed right after them. Moving them is allowed
    /// because the order of outgoing messages is not guaranteed.
    fn among_the_first(&mut self, effects: &mut VecDeque<Effect>) -> usize {
        if self.faults.rng.random_bool(0.5) {
            return self.faults.rng.random_range(0..=effects.len().min(3));
        }
        let to_others = |effect: &Effect| {
            matches!(effect, Effect::Send(_, Envelope { message: Message::Txn(_), .. }))
        };
        let (told, rest): (VecDeque<_>, VecDeque<_>) =
            std::mem::take(effects).into_iter().partition(to_others);
        let place = told.len();
        effects.extend(told);
        effects.extend(rest);
        place
    }

    /// Whether a node has, as leader, appended a command matching `predicate` since the previous
    /// call. Adds the slots of any such commands to `pending`.
    fn appended(&mut self, node: NodeId, predicate: impl Fn(&Command) -> bool) -> bool {
        let mut found = false;
        for group in self.groups.clone() {
            let leads = self.leads(node, group);
            let Some(replica) = self.replica(node, group) else { continue };
            let Slots { first, last, .. } = replica.slots();
            let known = self.disturbances.examined.get(&(node, group)).copied().unwrap_or_default();
            let mut new = Vec::new();
            let mut slot = known.next().max(first);
            while leads && slot <= last {
                if let Some(Payload::Command(bytes)) = replica.entry(slot).map(|e| &e.payload)
                    && codec::decode(bytes).is_ok_and(|command: Command| predicate(&command))
                {
                    new.push((node, group, slot));
                }
                slot = slot.next();
            }
            found |= !new.is_empty();
            self.disturbances.examined.insert((node, group), last);
            self.disturbances.pending.extend(new);
        }
        found
    }

    /// Whether one of this leader's commit records has just been chosen but not yet applied, which
    /// means that the leader is in commit wait.
    fn waits(&mut self, node: NodeId) -> bool {
        self.appended(
            node,
            |command| matches!(command, Command::Commit(record) if !record.participants.is_empty()),
        );
        let mut found = false;
        let pending = std::mem::take(&mut self.disturbances.pending);
        for (at, group, slot) in pending {
            let Some(replica) = self.replica(at, group) else { continue };
            let Slots { chosen, applied, .. } = replica.slots();
            if at == node && chosen >= slot && applied < slot {
                found = true; // each commit is reported once
            } else if applied < slot {
                self.disturbances.pending.push((at, group, slot));
            }
        }
        found
    }
}
