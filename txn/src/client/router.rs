//! Finds a group's leader and retries a request until it is answered or times out. A request that
//! any replica can serve goes to the nearest replica, and also to another one if the first is slow.
//!
//! Every operation is safe to resend. Reads change nothing except the transaction's locks. All other
//! requests in a transaction carry its id, so servers can recognise duplicates (X9, X12).

mod detours;
mod direct;
mod directed;
mod distance;
mod lookout;
mod nearest;
mod round_trips;
mod routes;
mod waits;

use super::network::Network;
use super::options::{Limits, micros, too_late};
use super::{ClientClock, ClientConfig, Placement};
pub use directed::{Direction, Replicas};
use distance::Distances;
use futures::future::BoxFuture;
use futures::future::{self, Either};
use lookout::{Lookout, Sightings};
use parking_lot::Mutex;
use proto::operation::{Call, Operation, Question};
use proto::request::Reply;
use proto::universe::Descriptor;
use proto::{Ballot, Error, Fragment, GroupId, NodeId};
use rand::{RngExt, SeedableRng};
use round_trips::RoundTrips;
use routes::Routes;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;

/// The delay before retrying a group that has no leader.
const RETRY_PAUSE_MS: u64 = 5;
/// The furthest in the future that a request's deadline may be. Servers reject deadlines more than
/// 20 s away.
const REQUEST_US_MAX: u64 = 15_000_000;
/// The maximum delay before retrying an overloaded node.
const FULL_PAUSE_MS_MAX: u64 = 320;

/// The answer of a node.
pub(crate) type Served = Result<Reply, Error>;

/// The state of the search for a leader.
#[derive(Default)]
struct Search {
    /// The cursor in the list of replicas: the node most recently taken from that list.
    turn: NodeId,
    /// Whether the most recently asked node was chosen because another node named it as the leader.
    hinted: bool,
    /// The number of times that all replicas have been tried without success.
    rounds: usize,
    /// Whether the most recently asked node is outside the group's known replicas. Nodes that were
    /// asked because of a hint are ignored here.
    strays: bool,
    /// The nodes that most recently replied `ClockUnavailable` (T5), each with the reason that it
    /// gave.
    timeless: BTreeMap<NodeId, String>,
    /// The number of consecutive answers that reported overload.
    full: u32,
    /// The reason in the last of them.
    full_because: String,
    /// The number of unanswered requests.
    silent: u32,
    /// The node that got the last of them.
    last_silent: Option<NodeId>,
    /// The last wait that the leader has confirmed.
    waits: Option<Question>,
}

/// A group's last known leader. A node that is no longer the leader rejects the request (X12).
#[derive(Clone, Copy, Debug)]
struct Leader {
    node: NodeId,
    ballot: Option<Ballot>,
}

/// Finds the nodes that can answer a request; see the [module documentation](self).
pub struct Router {
    transport: Arc<dyn Network>,
    clock: Arc<dyn ClientClock>,
    /// The map from keys to groups, which is updated when a group refuses keys that have moved.
    placement: Arc<dyn Placement>,
    leaders: Mutex<BTreeMap<GroupId, Leader>>,
    routes: Mutex<Routes>,
    detours: Mutex<detours::Detours>,
    distances: Mutex<Distances>,
    round_trips: Mutex<RoundTrips>,
    sightings: Mutex<BTreeMap<GroupId, Sightings>>,
    /// The random number generator for pause jitter.
    rng: Mutex<SeededRng>,
    attempt: Duration,
    attempt_max: Duration,
    operation: Duration,
    outlasts_waits: bool,
}

impl Router {
    /// Creates a router that knows nothing about the groups yet.
    pub(crate) fn new(
        transport: Arc<dyn Network>,
        clock: Arc<dyn ClientClock>,
        placement: Arc<dyn Placement>,
        config: &ClientConfig,
    ) -> Router {
        Router {
            outlasts_waits: config.operation_ms == ClientConfig::default().operation_ms
                || transport.sizes().lifts_limits,
            transport,
            clock,
            placement,
            leaders: Mutex::new(BTreeMap::new()),
            routes: Mutex::default(),
            detours: Mutex::default(),
            distances: Mutex::default(),
            round_trips: Mutex::default(),
            sightings: Mutex::default(),
            // Use a separate random number generator, so that the router's pauses do not change the
            // client's other random numbers.
            rng: Mutex::new(SeededRng::seed_from_u64(config.seed.wrapping_add(1))),
            attempt: Duration::from_millis(config.attempt_ms),
            attempt_max: Duration::from_millis(config.attempt_ms_max),
            operation: Duration::from_millis(config.operation_ms),
        }
    }

    /// Sends an operation to the leader of a group.
    ///
    /// # Errors
    /// Returns any error from the leader. If no leader replies within the operation time limit, returns
    /// `ClockUnavailable` if a majority of the nodes have no clock bound (T5), and
    /// `DeadlineExceeded` otherwise. Neither error says whether the operation took effect. Use the
    /// transaction id to find out (X9).
    pub async fn call(&self, group: GroupId, operation: Operation) -> Result<Reply, Error> {
        self.call_within(group, operation, None, self.limits()).await
    }

    /// Like [`call`](Self::call), with time limits. If `pinned` is set, the operation is valid only
    /// under that ballot, and a later leader refuses it (X3).
    /// The box keeps each caller from compiling this loop again.
    pub(crate) fn call_within(
        &self,
        group: GroupId,
        operation: Operation,
        pinned: Option<Ballot>,
        limits: Limits,
    ) -> BoxFuture<'_, Served> {
        Box::pin(async move {
            let mut now = self.clock.now()?;
            let mut give_up = limits.give_up_at(now)?;
            let mut target = self.leader(group);
            let mut search = Search { turn: target.node, ..Search::default() };
            let mut lookout = Lookout::new(self, group);
            loop {
                let call = Call {
                    group,
                    generation: self.generation(group),
                    ballot: pinned.or(target.ballot),
                    deadline: give_up.min(now.latest().plus_micros(REQUEST_US_MAX)),
                    onward: None,
                    operation: operation.clone(),
                };
                let timeout = self.time_to_answer(search.silent) + limits.transfer;
                let timeout = timeout.min(give_up.since(now.latest()));
                let attempt = pin!(self.attempt(target.node, call, timeout));

                let answer = match future::select(
                    attempt,
                    pin!(lookout.successor(target.node, now.latest())),
                )
                .await
                {
                    Either::Left((answer, _)) => answer,
                    Either::Right((leader, _)) => {
                        search.hinted = false;
                        Some(Err(Error::NotLeader { hint: Some(leader) }))
                    }
                };
                if matches!(answer, None | Some(Err(Error::DeadlineExceeded(_))))
                    && (limits.outlasts_waits || self.clock.now()?.latest() < give_up)
                {
                    search.waits =
                        Box::pin(self.confirm_wait(target.node, group, &operation, &mut lookout))
                            .await;
                    if search.waits.is_some() {
                        now = self.clock.now()?;
                        if limits.outlasts_waits {
                            give_up = limits.give_up_at(now)?;
                        }
                        if now.latest() < give_up {
                            continue;
                        }
                        return Err(self.given_up(group, &search, limits, give_up));
                    }
                }
                search.timeless.remove(&target.node);
                let full = matches!(answer, Some(Err(Error::ResourceExhausted(_))));
                search.full = if full { search.full + 1 } else { 0 };
                if answer.is_some() {
                    search.waits = None;
                }
                match answer {
                    Some(Ok(reply)) => {
                        self.measure(target.node, now.latest(), &reply);
                        self.remember(
                            group,
                            Leader { node: target.node, ballot: Some(reply.ballot) },
                        );
                        return Ok(reply);
                    }
                    Some(Err(Error::StaleBallot { ballot })) if pinned.is_none() => {
                        target.ballot = Some(ballot);
                        self.remember(group, target);
                        now = self.clock.now()?;
                        if now.latest() < give_up {
                            continue; // rejected immediately, so no pause is needed
                        }
                    }
                    Some(Err(Error::StaleRoute { descriptor: Some(descriptor) }))
                        if self.reroute((*descriptor).clone()) =>
                    {
                        if !self.replicas(group).contains(&target.node) {
                            target = self.next_target(group, &mut search, None);
                        }
                        now = self.clock.now()?;
                        if now.latest() < give_up {
                            continue; // rejected immediately, so no pause is needed
                        }
                    }
                    Some(Err(Error::StaleRoute { .. })) => {
                        self.transport.lost();
                        target = self.next_target(group, &mut search, None);
                    }
                    Some(Err(Error::NotLeader { hint })) => {
                        target = self.next_target(group, &mut search, hint);
                        if search.hinted {
                            // Remember this leader now. If the caller drops this future, `post` must
                            // send the rollback to this node, which has the locks.
                            self.remember(group, target);
                        }
                    }
                    Some(Err(Error::ClockUnavailable { reason })) => {
                        search.timeless.insert(target.node, reason);
                        target = self.next_target(group, &mut search, None);
                    }
                    None => {
                        search.silent += 1;
                        search.last_silent = Some(target.node);
                        target = self.next_target(group, &mut search, None);
                    }
                    Some(Err(Error::ResourceExhausted(reason))) => search.full_because = reason,
                    Some(Err(Error::Moved { fragment })) => {
                        // Only a leader returns this error for a transactional request. Remember this
                        // node as the leader, so that a later rollback reaches it.
                        self.remember(group, Leader { node: target.node, ballot: None });
                        return Err(self.moved(fragment));
                    }
                    Some(Err(error)) => return Err(error),
                }
                now = self.clock.now()?;
                if now.latest() >= give_up {
                    return Err(self.given_up(group, &search, limits, give_up));
                }
                let pause = self.pause(search.full).min(give_up.since(now.latest()));
                self.clock.sleep(pause).await;
                now = self.clock.now()?;
            }
        })
    }

    fn given_up(
        &self,
        group: GroupId,
        search: &Search,
        limits: Limits,
        give_up: Timestamp,
    ) -> Error {
        if limits.deadline == Some(give_up) {
            return too_late(give_up); // the leader may still be up, so remember it
        }
        if let Some(question) = search.waits {
            return waits::too_long(group, question);
        }
        self.forget(group);
        self.no_leader(group, search)
    }

    /// How long to wait for an answer after `silent` requests have gone unanswered. A commit over
    /// several groups takes up to four round trips.
    fn time_to_answer(&self, silent: u32) -> Duration {
        let set = (self.attempt * (1 << silent.min(8))).min(self.attempt.max(self.attempt_max));
        set.max(5 * self.longest_round_trip())
    }

    /// The delay before the next attempt. It is short while searching for a leader, and grows, with
    /// jitter, while servers are overloaded.
    fn pause(&self, full: u32) -> Duration {
        if full == 0 {
            return Duration::from_millis(RETRY_PAUSE_MS);
        }
        let ceiling_us = (RETRY_PAUSE_MS << full.min(8)).min(FULL_PAUSE_MS_MAX) * 1_000;
        Duration::from_micros(self.rng.lock().random_range(ceiling_us / 4..=ceiling_us))
    }

    /// The error to return when no leader has replied. If a majority of the group's nodes have no
    /// clock bound, the group cannot have a leader, and the operator must repair the clocks.
    fn no_leader(&self, group: GroupId, search: &Search) -> Error {
        let nodes = self.replicas(group);
        let timeless = || search.timeless.iter().filter(|(node, _)| nodes.contains(node));
        let count = timeless().count();
        let of = nodes.len();
        match timeless().next() {
            Some((node, reason)) if count > of / 2 => {
                let reason = format!("{count} of {of} nodes have no clock bound; {node}: {reason}");
                Error::ClockUnavailable { reason }
            }
            _ if search.full > 0 => Error::DeadlineExceeded(format!(
                "no answer from the leader of {group}: {}",
                search.full_because
            )),
            _ => Error::DeadlineExceeded(format!("no answer from the leader of {group}")),
        }
    }

    /// Sends a request to one node, whether or not it is the group's leader. The request is not
    /// resent if no reply arrives.
    ///
    /// # Errors
    /// Returns the node's error, or `DeadlineExceeded`.
    pub async fn call_node(
        &self,
        node: NodeId,
        group: GroupId,
        operation: Operation,
    ) -> Result<Reply, Error> {
        let deadline = self.limits().give_up_at(self.clock.now()?)?;
        loop {
            let generation = self.generation(group);
            let operation = operation.clone();
            let call = Call { group, generation, ballot: None, deadline, onward: None, operation };
            return match self.attempt(node, call, self.time_to_answer(0)).await {
                Some(Err(Error::StaleRoute { descriptor: Some(descriptor) })) => {
                    self.reroute((*descriptor).clone());
                    if self.generation(group) > generation {
                        continue; // the node has a newer descriptor, which this client now knows
                    }
                    Err(Error::StaleRoute { descriptor: Some(descriptor) })
                }
                Some(answer) => answer,
                None => Err(Error::DeadlineExceeded(format!("no answer from {node}"))),
            };
        }
    }

    /// Sends a request to the known leader and ignores the answer.
    pub fn post(&self, group: GroupId, operation: Operation) {
        let target = self.leader(group);
        let relay = self.detours.lock().relay_for(target.node);
        let (next, onward) = relay.map_or((target.node, None), |relay| (relay, Some(target.node)));
        let now = self.clock.now();
        if let Ok(deadline) = now.and_then(|now| self.limits().give_up_at(now)) {
            let generation = self.generation(group);
            let call = Call { group, generation, ballot: None, deadline, onward, operation };
            self.transport.post(next, call);
        }
    }

    /// The nodes that requests can be sent to.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.transport.nodes()
    }

    /// Sends a call once. Returns `None` if no reply arrives in time.
    async fn attempt(&self, node: NodeId, call: Call, timeout: Duration) -> Option<Served> {
        let answer = async {
            let relay = self.detours.lock().relay_for(node);
            if let Some(relay) = relay {
                return Box::pin(self.by_detour(node, relay, call)).await;
            }
            self.transport.send(node, call).await
        };
        // A call that is answered at once needs no timer.
        let late = async { self.clock.sleep(timeout).await };
        match future::select(pin!(answer), pin!(late)).await {
            Either::Left((answer, _)) => answer,
            Either::Right(_) => None,
        }
    }

    /// The limits for requests outside transactions.
    pub(crate) fn limits(&self) -> Limits {
        Limits {
            operation: self.operation,
            deadline: None,
            transfer: Duration::ZERO,
            outlasts_waits: self.outlasts_waits,
        }
    }

    fn leader(&self, group: GroupId) -> Leader {
        let known = self.leaders.lock().get(&group).copied();
        known.unwrap_or_else(|| {
            // If no node is known, use the default id. Requests to it get no answer.
            let node = self.replicas(group).first().copied().unwrap_or_default();
            Leader { node, ballot: None }
        })
    }

    /// The nodes that may have a replica of a group, or all nodes if none is known.
    pub(super) fn replicas(&self, group: GroupId) -> Vec<NodeId> {
        let known = self.routes.lock().nodes(group, self.transport.as_ref());
        if known.is_empty() { self.transport.nodes() } else { known }
    }

    /// The descriptor generation that this client knows for the group (X12).
    fn generation(&self, group: GroupId) -> u64 {
        self.routes.lock().generation(group, self.transport.as_ref())
    }

    /// Records that keys have moved, and returns the error for the caller. The error names the new
    /// group only if this client did not know about the move before.
    fn moved(&self, fragment: Option<Box<Fragment>>) -> Error {
        Error::Moved { fragment: fragment.filter(|fragment| self.placement.learn(fragment)) }
    }

    /// Stores a group descriptor that a server has returned. Returns `false` if it is not newer
    /// than the known one.
    fn reroute(&self, descriptor: Descriptor) -> bool {
        self.routes.lock().learn(descriptor, self.transport.as_ref())
    }

    fn remember(&self, group: GroupId, leader: Leader) {
        let before = self.leaders.lock().insert(group, leader);
        if let Some(before) = before.filter(|before| before.node != leader.node) {
            self.forget_round_trips(before.node);
        }
    }

    fn forget(&self, group: GroupId) {
        self.leaders.lock().remove(&group);
    }

    /// Returns the node to ask next: the hinted one, or the next replica in the list. The client
    /// never follows two hints in a row. Otherwise, two nodes that name each other as the leader
    /// could keep it from asking the other nodes. After each round, the client also tries one node
    /// that is not known to have a replica, because the group may have left all the known nodes.
    fn next_target(&self, group: GroupId, search: &mut Search, hint: Option<NodeId>) -> Leader {
        let nodes = self.replicas(group);
        let known = |hint: &NodeId| nodes.contains(hint) || self.transport.nodes().contains(hint);
        let hint = hint.filter(|hint| !search.hinted && known(hint));
        search.hinted = hint.is_some();
        let node = hint.unwrap_or_else(|| {
            // If the cursor's node has left the group, do not start again at one that was silent.
            let after = |node| Some(nodes.iter().position(|n| *n == node)? + 1);
            let index = after(search.turn).or_else(|| after(search.last_silent?)).unwrap_or(0);
            if index == nodes.len() && !search.strays {
                self.transport.lost(); // a full round found no leader
                let mut others = self.transport.nodes();
                others.retain(|node| !nodes.contains(node));
                search.rounds += 1;
                if let Some(other) = others.get((search.rounds - 1) % others.len().max(1)) {
                    search.strays = true;
                    return *other;
                }
            }
            search.strays = false;
            search.turn = nodes.get(index).or(nodes.first()).copied().unwrap_or_default();
            search.turn
        });
        Leader { node, ballot: None }
    }
}

#[cfg(test)]
mod tests;
