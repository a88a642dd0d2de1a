//! Checks whether the voters on this node have caught up with their leaders.
//!
//! A follower cannot tell by itself: it knows only the chosen entries that it has received. So the
//! node asks the leader of each awake group for its last chosen slot, and waits until the replica
//! has applied that slot. The replica is then *current* as of the time of the question. A sleeping
//! replica has applied its leader's whole log (P5), so idle groups cause no requests.

use crate::server::Inner;
use futures::{StreamExt, stream};
use proto::operation::{Call, Operation};
use proto::request::ReplyBody;
use proto::{GroupId, NodeId, Slot};
use spanserver::Server;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use txn::client::network::Network;

/// A voter has caught up if it has applied all entries that were chosen this long ago.
const LAG_MAX: Duration = Duration::from_secs(3);
/// The pause between two rounds, while all voters have caught up and while one has not.
const CHECK_EVERY: Duration = Duration::from_millis(500);
const CHECK_EVERY_BEHIND: Duration = Duration::from_millis(100);
/// How long the leaders have to answer in one round.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// How long the replicas have to apply the entries that were on their way during the questions.
const APPLY_WITHIN: Duration = Duration::from_millis(50);
/// Maximum number of concurrent questions.
const QUESTIONS_MAX: usize = 64;

/// How far the voters on a node have come.
#[derive(Clone, Debug, Default)]
pub(crate) struct Voters(BTreeMap<GroupId, Progress>);

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The replica has applied all entries that were chosen before this time.
    current_at: Option<Instant>,
    /// The leader's last chosen slot and the time of the question, until the replica applies it.
    target: Option<(Slot, Instant)>,
    leader: Option<NodeId>,
}

/// A voter's own view of its state.
#[derive(Clone, Copy, Debug)]
struct Voter {
    group: GroupId,
    applied: Slot,
    leader: Option<NodeId>,
    /// Whether the replica sleeps or leads, and therefore lacks no chosen entry.
    is_current: bool,
}

impl Voters {
    /// The groups whose voter on this node has not caught up.
    pub fn behind(&self, now: Instant) -> Vec<GroupId> {
        let is_recent = |at: Instant| now.saturating_duration_since(at) < LAG_MAX;
        let behind = self.0.iter().filter(|(_, voter)| !voter.current_at.is_some_and(is_recent));
        behind.map(|(group, _)| *group).collect()
    }

    /// Whether a voter knows its leader, and has never caught up with it.
    pub fn has_newcomer(&self) -> bool {
        self.0.values().any(|voter| voter.current_at.is_none() && voter.leader.is_some())
    }

    pub fn have_all_caught_up_once(&self) -> bool {
        self.0.values().all(|voter| voter.current_at.is_some())
    }

    /// Records the state that all voters had at the time `at` or later.
    fn observe(&mut self, voters: &[Voter], at: Instant) {
        let advance = |voter: &Voter| {
            let mut progress = self.0.get(&voter.group).copied().unwrap_or_default();
            let reached = progress.target.take_if(|(slot, _)| voter.applied >= *slot);
            let current_at = voter.is_current.then_some(at).or(reached.map(|(_, asked)| asked));
            progress.current_at = progress.current_at.max(current_at);
            progress.leader = voter.leader.filter(|_| !voter.is_current);
            (voter.group, progress)
        };
        self.0 = voters.iter().map(advance).collect();
    }

    /// The groups that need a new target, with their leaders. The least current come first, because
    /// a round may not have time for all.
    fn questions(&self) -> Vec<(GroupId, NodeId)> {
        let mut due: Vec<_> = self.0.iter().filter(|(_, voter)| voter.target.is_none()).collect();
        due.sort_by_key(|(_, voter)| voter.current_at);
        due.into_iter().filter_map(|(group, voter)| Some((*group, voter.leader?))).collect()
    }

    /// Records that a group's leader had chosen `slot` after the time `asked`.
    fn expect(&mut self, group: GroupId, slot: Slot, asked: Instant) {
        self.0.entry(group).or_default().target = Some((slot, asked));
    }
}

pub(crate) async fn follow_connection(inner: Arc<Inner>) {
    inner.health.follow_connection(inner.root.client.router()).await;
}

/// Follows the node's voters for as long as the node runs, and reports them to its health monitor.
pub(crate) async fn follow_voters(inner: Arc<Inner>) {
    let mut voters = Voters::default();
    loop {
        observe(&inner, &mut voters).await;
        let questions = voters.questions();
        if !questions.is_empty() {
            let asked = Instant::now();
            for (group, slot) in ask_leaders(&inner, questions).await {
                voters.expect(group, slot, asked);
            }
            sleep(APPLY_WITHIN).await;
            observe(&inner, &mut voters).await;
        }
        inner.health.set_voters(voters.clone());
        let is_behind = !voters.behind(Instant::now()).is_empty();
        sleep(if is_behind { CHECK_EVERY_BEHIND } else { CHECK_EVERY }).await;
    }
}

async fn observe(inner: &Inner, voters: &mut Voters) {
    let me = inner.node.id();
    let at = Instant::now();
    let seen = inner.node.inspect(move |server| voters_of(server, me)).await;
    voters.observe(&seen.concat(), at);
}

fn voters_of(server: &Server, me: NodeId) -> Vec<Voter> {
    let replicas = server.groups().map(|(id, group)| (id, group.replica()));
    let voters = replicas
        .filter(|(_, replica)| !replica.is_removed() && replica.configuration().1.is_voter(me));
    voters
        .map(|(group, replica)| Voter {
            group,
            applied: replica.slots().applied,
            leader: replica.leader_hint().filter(|leader| *leader != me),
            is_current: replica.asleep().is_some() || replica.opened(),
        })
        .collect()
}

/// Returns the last chosen slot of each group whose leader answers in time.
async fn ask_leaders(inner: &Inner, questions: Vec<(GroupId, NodeId)>) -> Vec<(GroupId, Slot)> {
    let Ok(now) = inner.node.clock().now() else { return Vec::new() };
    let turns = questions.len().div_ceil(QUESTIONS_MAX) as u32;
    let within = ANSWER_WITHIN + turns * inner.root.client.router().longest_round_trip();
    let deadline = now.latest().plus_micros(within.as_micros() as u64);
    let transport = inner.root.transport.clone();
    let ask = move |(group, leader): (GroupId, NodeId)| {
        let operation = Operation::Status;
        transport.send(
            leader,
            Call { group, generation: 0, ballot: None, deadline, onward: None, operation },
        )
    };
    let mut answers = stream::iter(questions).map(ask).buffer_unordered(QUESTIONS_MAX);
    let until = tokio::time::Instant::now() + within;
    let mut chosen = Vec::new();
    while let Ok(Some(answer)) = tokio::time::timeout_at(until, answers.next()).await {
        if let Some(Ok(reply)) = answer
            && let ReplyBody::Status(status) = reply.body
            && status.lease_end.is_some()
        {
            chosen.push((status.group, status.chosen));
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = GroupId(1);

    fn follower(applied: u64) -> [Voter; 1] {
        [Voter { group: GROUP, applied: Slot(applied), leader: Some(NodeId(2)), is_current: false }]
    }

    #[test]
    fn a_voter_is_behind_until_it_has_applied_recent_entries() {
        let mut voters = Voters::default();
        let start = Instant::now();
        voters.observe(&follower(5), start);
        assert_eq!(voters.behind(start), [GROUP], "its leader has not answered");
        assert_eq!(voters.questions(), [(GROUP, NodeId(2))]);
        voters.expect(GROUP, Slot(7), start);
        voters.observe(&follower(6), start);
        assert_eq!(voters.behind(start), [GROUP], "one entry can be large");

        let later = start + LAG_MAX;
        voters.observe(&follower(7), later);
        assert_eq!(voters.behind(later), [GROUP], "the leader may have gone on meanwhile");
        voters.expect(GROUP, Slot(9), later);
        voters.observe(&follower(9), later);
        assert_eq!(voters.behind(later), []);
        assert_eq!(voters.behind(later + LAG_MAX), [GROUP], "it can fall behind again");
    }

    #[test]
    fn sleeping_and_former_voters_are_not_behind() {
        let mut voters = Voters::default();
        let start = Instant::now();
        voters.observe(&follower(5).map(|voter| Voter { is_current: true, ..voter }), start);
        assert_eq!(voters.behind(start), []);
        assert_eq!(voters.questions(), []);
        voters.observe(&[], start);
        assert_eq!(voters.behind(start + LAG_MAX), []);
    }
}
