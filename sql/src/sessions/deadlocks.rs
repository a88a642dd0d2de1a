//! Finds the deadlocks of the PostgreSQL port's sessions (G49).
//!
//! A session that has waited for `deadlock_timeout` looks at all waits of its database. Each session
//! decides only about itself. All use the same rules on the same waits, so a cycle has one victim.
//!
//! - A wait is *soft* if its blocker can let it pass. The blocker then does so, and nobody fails.
//! - In a cycle of other waits, the session with the newest wait fails.
//! - A look is no snapshot. So a cycle counts only if a second look finds the same waits.

use super::Presence;
use super::waits::{Look, Party, Wait};
use crate::{Database, plants};
use futures::future::BoxFuture;
use proto::plant::has_fault;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Arbiter, Verdict};

/// The sessions of a process share a look that is younger than this part of their period.
const SHARED_FRACTION: u32 = 2;

/// The last look of this process at a database, and when it began.
pub(super) type LastLook = Arc<futures::lock::Mutex<Option<(i64, Arc<Graph>)>>>;

/// The waits that may be in a cycle.
#[derive(Default)]
pub(super) struct Graph {
    waits: BTreeSet<Wait>,
    victims: BTreeSet<Party>,
}

/// The arbiter of one connection.
pub(crate) struct Judge {
    pub database: Arc<Database>,
    pub presence: Arc<Presence>,
    pub period: parking_lot::Mutex<Duration>,
}

impl Arbiter for Judge {
    fn admit(&self, attempt: proto::TxnId) {
        self.presence.note_judged(attempt);
    }

    fn period(&self) -> Duration {
        *self.period.lock()
    }

    fn judge(&self, may_fail: bool) -> BoxFuture<'_, Verdict> {
        Box::pin(async move {
            let own = Party::Session(self.presence.id());
            let first = self
                .recent(if may_fail { self.period() / SHARED_FRACTION } else { Duration::ZERO })
                .await;
            if may_fail && first.victims.contains(&own) && !has_fault(plants::NO_VICTIM) {
                let second = Look::take(&self.database).await.waits();
                if Graph::of(&first.waits & &second).victims.contains(&own) {
                    return Verdict::Fail;
                }
            }
            let passing = first.passing(own);
            if passing.is_empty() || has_fault(plants::NO_WAITER_PASSES) {
                return Verdict::Wait;
            }
            self.presence.note_passed(&passing);
            Verdict::LetPass(passing.into_iter().map(|(attempt, _)| attempt).collect())
        })
    }
}

impl Judge {
    /// A look that began at most `age` before this call.
    async fn recent(&self, age: Duration) -> Arc<Graph> {
        let ambient = &self.database.engine.ambient;
        let oldest = ambient.now() - age.as_micros() as i64;
        let shared = self.database.databases.sessions.last_look(self.database.prefix());
        let mut last = shared.lock().await;
        if let Some((_, graph)) = last.as_ref().filter(|(began, _)| *began >= oldest) {
            return graph.clone();
        }
        let began = ambient.now();
        let graph = Arc::new(Graph::of(Look::take(&self.database).await.waits()));
        last.insert((began, graph)).1.clone()
    }
}

/// For each party, those that it waits for.
type Edges = BTreeMap<Party, Vec<Party>>;

fn edges<'w>(waits: impl Iterator<Item = &'w Wait>) -> Edges {
    let mut edges = Edges::new();
    waits.for_each(|wait| edges.entry(wait.waiter).or_default().push(wait.blocker));
    edges
}

/// The parties that `start` waits for, directly or through those that `counts` accepts.
fn reachable(edges: &Edges, start: Party, counts: impl Fn(&Party) -> bool) -> BTreeSet<Party> {
    let (mut found, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(party) = open.pop() {
        let next = edges.get(&party).into_iter().flatten();
        open.extend(next.filter(|next| counts(next) && found.insert(**next)));
    }
    found
}

impl Graph {
    fn of(mut waits: BTreeSet<Wait>) -> Graph {
        // Most waiters end at a party that runs, or block nobody.
        loop {
            let (count, ends) = (waits.len(), waits.iter().map(|of| (of.waiter, of.blocker)));
            let (waiters, blockers): (BTreeSet<Party>, BTreeSet<Party>) = ends.unzip();
            waits.retain(|wait| waiters.contains(&wait.blocker) && blockers.contains(&wait.waiter));
            if waits.len() == count {
                break;
            }
        }
        let hard = edges(waits.iter().filter(|wait| !wait.is_soft));
        let mut newest: BTreeMap<Party, Timestamp> = BTreeMap::new();
        for wait in waits.iter().filter(|wait| wait.may_fail) {
            let since = newest.entry(wait.waiter).or_default();
            *since = wait.since.max(*since);
        }
        // Each session joins in the order of the waits, and fails if it closes a cycle.
        let mut absent = BTreeSet::from_iter(newest.keys().copied());
        for (_, party) in BTreeSet::from_iter(newest.into_iter().map(|(party, at)| (at, party))) {
            absent.remove(&party);
            if reachable(&hard, party, |other| !absent.contains(other)).contains(&party) {
                absent.insert(party);
            }
        }
        Graph { waits, victims: absent }
    }

    /// The soft waits for a party that close a cycle. Only the blocker of the newest one yields: two
    /// that yield to each other at once would meet again.
    fn passing(&self, own: Party) -> Vec<(proto::TxnId, Timestamp)> {
        let all = edges(self.waits.iter());
        let mut cycle = reachable(&all, own, |_| true);
        let back =
            self.waits.iter().map(|of| Wait { waiter: of.blocker, blocker: of.waiter, ..*of });
        let waiters = reachable(&edges(Vec::from_iter(back).iter()), own, |_| true);
        cycle.retain(|party| waiters.contains(party));
        let is_inside =
            |wait: &&Wait| cycle.contains(&wait.waiter) && cycle.contains(&wait.blocker);
        let soft = || self.waits.iter().filter(|wait| wait.is_soft).filter(is_inside);
        let yielder = soft().max_by_key(|wait| wait.since).map(|wait| wait.blocker);
        let own = soft().filter(|wait| wait.blocker == own && yielder == Some(own));
        own.filter_map(|wait| Some((wait.attempt?, wait.since))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each wait is newer than the one before.
    fn graph(waits: &[(i32, i32, bool)]) -> Graph {
        let wait = |(at, (waiter, blocker, is_soft)): (u64, &(i32, i32, bool))| Wait {
            waiter: Party::Session(*waiter),
            blocker: Party::Session(*blocker),
            since: Timestamp::from_micros(at),
            attempt: Some(proto::TxnId { client: 0, seq: *waiter as u64 }),
            may_fail: true,
            is_soft: *is_soft,
        };
        Graph::of((1..).zip(waits).map(wait).collect())
    }

    #[test]
    fn only_the_wait_that_closes_a_cycle_fails() {
        let victims =
            |waits: &[_]| Vec::from_iter(graph(waits).victims.iter().filter_map(|of| of.id()));
        assert_eq!(victims(&[(1, 2, false), (2, 3, false), (4, 1, false)]), [0; 0]);
        assert_eq!(victims(&[(2, 1, false), (1, 2, false), (3, 1, false)]), [1]);
        // The first victim ends the second cycle too.
        assert_eq!(victims(&[(1, 2, false), (2, 1, false), (2, 3, false), (3, 2, false)]), [2]);
    }

    #[test]
    fn only_one_party_of_a_cycle_yields() {
        let graph = graph(&[(1, 2, true), (2, 1, true)]);
        assert_eq!([1, 2].map(|id| graph.passing(Party::Session(id)).len()), [1, 0]);
    }

    #[test]
    fn a_cycle_through_a_queue_has_no_victim() {
        let graph = graph(&[(1, 2, false), (3, 1, true), (4, 1, true), (2, 3, false)]);
        assert!(graph.victims.is_empty());
        let passing = graph.passing(Party::Session(1));
        assert_eq!(Vec::from_iter(passing.iter().map(|(attempt, _)| attempt.seq)), [3]);
    }
}
