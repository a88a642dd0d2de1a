//! Checks that all replicas of a group have the same rows (P2). The check runs on the root group
//! leader, while the groups continue to serve requests.
//!
//! ```text
//!   a page of each replica, at one timestamp ── equal ──▶ the next page …, then a pause
//!                        │ the same replica differs twice in a row
//!                        ▼
//!   the replica hands over if it leads; then it is removed, and drops its tablet (P9)
//!                        ▼
//!   the driver sees that a replica is missing and adds one, which gets a snapshot (P7)
//! ```
//! The comparison uses ordinary reads, so nodes running different program versions can be compared.
//! Such nodes may return pages of different lengths.

use crate::driver::{has_all_heartbeats, start};
use crate::root::Root;
use placement::{Action, Step};
use proto::control::Heartbeat;
use proto::request::Members;
use proto::{Fragment, GroupId, Key, KeyRange, NodeId};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Pause between page comparisons. A page is about 1 MiB of rows, read from each replica.
const PAGE_EVERY: Duration = Duration::from_secs(1);
/// Minimum time from the start of one round over all keys to the start of the next.
const ROUND_EVERY: Duration = Duration::from_secs(3_600);
/// If comparing a page fails this many times, the rest of its range is skipped.
const ATTEMPTS_MAX: u32 = 10;

/// The progress of one round over all keys.
#[derive(Default)]
struct Round {
    /// The first key that has not been compared yet.
    next: Key,
    /// Number of failed attempts to compare the current page.
    attempts: u32,
    /// The replicas that differed the previous time the current page was compared, and the group's
    /// members at that time.
    suspects: (Members, Vec<NodeId>),
}

impl Round {
    /// The next range to compare, and its group.
    fn range(&self, held: &[Fragment]) -> Option<(GroupId, KeyRange)> {
        let ahead = |held: &&Fragment| held.range.end.is_empty() || held.range.end > self.next;
        let Fragment { range, group, .. } = held.iter().find(ahead)?;
        let start = self.next.clone().max(range.start.clone());
        Some((*group, KeyRange { start, end: range.end.clone() }))
    }

    /// Advances to the next page, or to the next range if `resume` is `None`. Returns `false` at
    /// the end of the round.
    fn advance(&mut self, range: &KeyRange, resume: Option<Key>) -> bool {
        let next = resume.unwrap_or_else(|| range.end.clone());
        let more = !next.is_empty();
        *self = Round { next, ..Round::default() };
        more
    }

    /// Returns a replica that has differed from the majority in two comparisons in a row. A single
    /// difference is not enough to remove a replica. The membership must be the same in both
    /// comparisons; otherwise the two results could refer to different replicas.
    fn confirm(&mut self, members: &Members, differing: Vec<NodeId>) -> Option<NodeId> {
        let (before, suspects) = &self.suspects;
        let again = differing.iter().find(|node| before == members && suspects.contains(node));
        let again = again.copied();
        self.suspects = (members.clone(), differing);
        again
    }

    /// Retries the page later, or skips the rest of its range after too many attempts. Returns
    /// `false` at the end of the round.
    fn retry(&mut self, range: &KeyRange) -> bool {
        self.attempts += 1;
        self.attempts < ATTEMPTS_MAX || self.advance(range, None)
    }
}

/// Compares all replicas in repeated rounds, until the node stops.
pub(crate) async fn audit(root: Arc<Root>) {
    loop {
        let began = Instant::now();
        let mut round = Round::default();
        while compare_next(&root, &mut round).await {
            tokio::time::sleep(PAGE_EVERY).await;
        }
        tokio::time::sleep_until(began + ROUND_EVERY).await;
    }
}

/// Compares the next page. Returns `false` at the end of the round.
async fn compare_next(root: &Arc<Root>, round: &mut Round) -> bool {
    if root.check_leader().await.is_err() || !has_all_heartbeats(root) {
        return true; // this node is not the root group leader, or only just became it
    }
    let Some((group, range)) = round.range(&root.layout.get().joined()) else { return false };
    let Some(members) = steady_members(root, group) else { return round.retry(&range) };
    let full: Vec<NodeId> = members.voters.difference(&members.witnesses).copied().collect();
    if full.len() < 3 {
        // With fewer than three replicas, no majority can settle a mismatch.
        return round.advance(&range, None);
    }
    match root.client.compare(group, &range, &full).await {
        Ok(compared) if compared.differing.is_empty() => round.advance(&range, compared.resume),
        Ok(compared) => {
            // If the membership has changed since the comparison, removing a replica could be
            // unsafe.
            if steady_members(root, group).as_ref() != Some(&members) {
                return round.retry(&range);
            }
            if let Some(node) = round.confirm(&members, compared.differing) {
                replace(root, group, &members, node);
            }
            true
        }
        // The replicas may all differ from each other, so the operator must learn of the gap.
        Err(error) if round.attempts + 1 >= ATTEMPTS_MAX => {
            tracing::warn!(%group, %error, "the replicas of a range could not be compared");
            round.advance(&range, None)
        }
        Err(error) => {
            tracing::debug!(%group, %error, "replicas are not compared");
            round.retry(&range)
        }
    }
}

/// Returns a group's members, or `None` while a membership change or leadership transfer is in
/// progress.
fn steady_members(root: &Root, group: GroupId) -> Option<Members> {
    let state = root.state.lock();
    let changes_it = |beat: &Heartbeat| beat.changing.iter().any(|(of, _)| *of == group);
    let changes = state.recent_heartbeats().any(changes_it);
    if changes || state.pending.contains_key(&group) {
        return None;
    }
    drop(state);
    Some(root.map_cache.get().groups.get(&group)?.members.clone())
}

/// Starts replacing a replica whose rows differ from the majority's. If the replica is the leader,
/// this call only transfers leadership, and the next comparison removes the replica.
fn replace(root: &Arc<Root>, group: GroupId, members: &Members, node: NodeId) {
    root.differing.fetch_add(1, Ordering::Relaxed);
    let reason = format!("{node} holds other rows of {group} than the majority of its replicas");
    tracing::error!(%group, %node, "{reason}");
    if root.map_cache.get().paused {
        let reason = format!("{reason}; placement is paused, so it is not replaced");
        return root.operations.lock().record(Some(group), reason);
    }
    let leads = |beat: &proto::control::Heartbeat| beat.leads.contains(&group);
    let leader = root.state.lock().heartbeats.get(&node).is_some_and(|(_, beat)| leads(beat));
    let others = members.voters.difference(&members.witnesses).find(|other| **other != node);
    let action = match others.filter(|_| leader) {
        Some(to) => Action::Lead { group, to: *to },
        None => {
            let mut members = members.clone();
            members.voters.remove(&node);
            Action::Members { group, members }
        }
    };
    start(root, Step { action, reason });
}

#[cfg(test)]
mod tests {
    use super::*;
    use truetime::Timestamp;

    fn held(start: &'static str, end: &'static str, group: u32) -> Fragment {
        let range = KeyRange { start: start.into(), end: end.into() };
        Fragment { range, group: GroupId(group), since: Timestamp::MIN }
    }

    #[test]
    fn a_round_compares_every_key_once() {
        let all = [held("", "g", 1), held("g", "p", 2), held("p", "", 1)];
        let mut round = Round::default();
        let mut seen = Vec::new();
        loop {
            let (group, range) = round.range(&all).expect("there is more");
            seen.push((group.0, range.start.clone()));
            let resume = (range.start == "g").then(|| Key::from("k"));
            if !round.advance(&range, resume) {
                break;
            }
        }
        let expected = [(1, ""), (2, "g"), (2, "k"), (1, "p")];
        assert_eq!(seen, expected.map(|(group, start)| (group, Key::from(start))));
    }

    #[test]
    fn a_replica_must_differ_twice_in_a_row_under_the_same_members() {
        let members = |voters: [u32; 3]| {
            let voters = voters.map(NodeId).into_iter().collect();
            Members { voters, ..Members::default() }
        };
        let before = members([1, 2, 3]);
        let after = members([1, 2, 4]);
        let mut round = Round::default();
        assert_eq!(round.confirm(&before, vec![NodeId(1)]), None);
        assert_eq!(round.confirm(&before, vec![NodeId(2)]), None);
        assert_eq!(round.confirm(&after, vec![NodeId(2)]), None);
        assert_eq!(round.confirm(&after, vec![NodeId(2), NodeId(1)]), Some(NodeId(2)));
    }
}
