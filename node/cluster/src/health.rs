//! Measures a node's health periodically. A readiness check uses the latest measurement, so it does
//! not have to wait for the shard threads, which run the groups.

use crate::catch_up::Voters;
use crate::http::Health;
use parking_lot::Mutex;
use proto::operation::Operation;
use proto::staging;
use proto::universe::NodeState;
use proto::{GroupId, NodeId};
use spanserver::Server;
use spanserver::runtime::Node;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use truetime::Interval;
use txn::client::router::Router;

/// Interval between measurements.
pub(crate) const MEASURE_EVERY: Duration = Duration::from_millis(500);
/// The shard threads are considered stuck if the latest measurement is older than this.
const STUCK_AFTER: Duration = Duration::from_secs(10);
/// A node can serve for this long after it has reached the root group's leader.
const CONNECTED_FOR: Duration = Duration::from_secs(3);
/// For this long after its start, a node expects a leader in each of its groups.
const STARTING_FOR: Duration = Duration::from_secs(10);
/// Maximum number of groups that one "not ready" reason lists by name.
const NAMED_MAX: usize = 5;

/// The result of a measurement.
#[derive(Clone, Debug, Default)]
pub(crate) struct Measurement {
    /// The number of replicas on the node.
    pub replicas: u32,
    /// The number of groups that this node leads. A group counts only if it is asleep or its lease
    /// is valid.
    pub leads: u32,
    /// The groups that this node leads under an expired lease.
    lapsed: Vec<GroupId>,
    /// The groups in which this node is a voter but knows of no leader.
    leaderless: Vec<GroupId>,
    /// One reason for each replica on this node that has stopped applying log entries (E6).
    stopped: Vec<String>,
}

/// Measures a node's health periodically; see the [module documentation](self).
pub(crate) struct HealthMonitor {
    begun: Instant,
    last: Mutex<Option<(Instant, Measurement)>>,
    /// `None` until the voters have been checked once.
    voters: Mutex<Option<Voters>>,
    /// The program's own reason for which the node is not ready, such as a port that is not open.
    unready: Mutex<Option<&'static str>>,
    /// Whether the node should answer as a keeper, but does not (T10).
    is_silent_keeper: AtomicBool,
    /// When the node last had no troubled replica, or else reached the root group's leader.
    connected_at: Mutex<Option<Instant>>,
}

impl HealthMonitor {
    pub fn new(unready: Option<&'static str>) -> HealthMonitor {
        HealthMonitor {
            begun: Instant::now(),
            last: Mutex::default(),
            voters: Mutex::default(),
            is_silent_keeper: false.into(),
            connected_at: Mutex::default(),
            unready: Mutex::new(unready),
        }
    }

    /// Stores the latest state of the node's voters.
    pub fn set_voters(&self, voters: Voters) {
        *self.voters.lock() = Some(voters);
    }

    /// Sets or removes the program's own reason for which the node is not ready.
    pub fn set_unready(&self, reason: Option<&'static str>) {
        *self.unready.lock() = reason;
    }

    pub fn set_silent_keeper(&self, is_silent: bool) {
        self.is_silent_keeper.store(is_silent, Relaxed);
    }

    /// The shortcomings that are not about replicas.
    fn own_reasons(&self) -> impl Iterator<Item = String> {
        let silence = self
            .is_silent_keeper
            .load(Relaxed)
            .then_some("the node does not answer as a keeper of time yet");
        (*self.unready.lock()).into_iter().chain(silence).map(str::to_owned)
    }

    /// The reasons for which the node is not ready although it may serve requests. While there is
    /// one, stopping another node can interrupt the service.
    pub fn shortcomings(&self) -> Vec<String> {
        let behind = self.voters.lock().as_ref().map(|voters| voters.behind(Instant::now()));
        let behind = match behind {
            None => Some("the node has not compared its replicas with their leaders".to_owned()),
            Some(groups) if groups.is_empty() => None,
            Some(groups) => Some(format!("the node has not caught up in {}", named(&groups))),
        };
        self.own_reasons().chain(behind).collect()
    }

    /// Those shortcomings that keep clients away. A node that can serve must only have caught up
    /// once with each leader that it hears, so that a rolling restart waits for it.
    pub fn reasons_to_avoid(&self) -> Vec<String> {
        if self.can_serve() && !self.voters.lock().as_ref().is_none_or(Voters::has_newcomer) {
            return self.own_reasons().collect();
        }
        self.shortcomings()
    }

    /// Whether calls from here reach the leaders, whatever the state of this node's replicas (P15).
    fn can_serve(&self) -> bool {
        let has_started = self.begun.elapsed() > STARTING_FOR
            || self.voters.lock().as_ref().is_some_and(Voters::have_all_caught_up_once);
        has_started && self.connected_at.lock().is_some_and(|at| at.elapsed() < CONNECTED_FOR)
    }

    /// While a replica is in trouble, asks the root group's leader, if need be through a relay.
    pub async fn follow_connection(&self, router: &Router) {
        loop {
            let Measurement { leaderless, lapsed, .. } = self.last();
            let is_well =
                leaderless.is_empty() && lapsed.is_empty() && self.shortcomings().is_empty();
            // Only a leader with a lease lists locks, and the root group has none of these keys.
            let ask = || {
                router.call(
                    GroupId::ROOT,
                    Operation::Locks { range: staging::all_keys(), lists_claims: false },
                )
            };
            if is_well || ask().await.is_ok() {
                *self.connected_at.lock() = Some(Instant::now());
            }
            tokio::time::sleep(MEASURE_EVERY).await;
        }
    }

    /// Takes a measurement now.
    pub async fn measure(&self, node: &Node) {
        let me = node.id();
        let now = node.clock().now().ok();
        let mut all = Measurement::default();
        for part in node.inspect(move |server| measure(server, me, now)).await {
            all.replicas += part.replicas;
            all.leads += part.leads;
            all.lapsed.extend(part.lapsed);
            all.leaderless.extend(part.leaderless);
            all.stopped.extend(part.stopped);
        }
        let known = self.last().stopped;
        for reason in all.stopped.iter().filter(|reason| !known.contains(reason)) {
            tracing::error!("{reason}");
        }
        *self.last.lock() = Some((Instant::now(), all));
    }

    /// Returns the latest measurement.
    pub fn last(&self) -> Measurement {
        self.last.lock().as_ref().map(|(_, last)| last.clone()).unwrap_or_default()
    }

    /// Returns whether the node is live and can serve requests, based on the latest measurement and
    /// the arguments. A ready node also has no [reasons](Self::reasons_to_avoid) to avoid it.
    pub fn health(&self, joined: bool, has_time: bool, state: NodeState, stopping: bool) -> Health {
        let last = self.last.lock().clone();
        let live = last.as_ref().map_or(self.begun, |(at, _)| *at).elapsed() < STUCK_AFTER;
        let mut reasons = Vec::new();
        let mut lacks = |label: &str| reasons.push(label.to_owned());
        if !live {
            lacks("the threads that own groups do not answer");
        }
        if !joined {
            lacks("the node has not received the map from the root group yet");
        }
        if !has_time {
            lacks("the clock has no error bound");
        }
        if stopping {
            lacks("the node is stopping");
        } else if state == NodeState::Draining {
            lacks("the node is draining");
        }
        let last = last.map(|(_, last)| last);
        if let Some(last) = &last {
            for (label, groups) in [
                ("no known leader for", &last.leaderless),
                ("the lease has expired for", &last.lapsed),
            ] {
                if !groups.is_empty() && !self.can_serve() {
                    lacks(&format!("{label} {}", named(groups)));
                }
            }
            last.stopped.iter().take(NAMED_MAX).for_each(|reason| lacks(reason));
        } else {
            lacks("the node has just started");
        }
        Health { live, ready: reasons.is_empty(), reasons }
    }
}

/// Lists the first groups by name.
fn named(groups: &[GroupId]) -> String {
    let names: Vec<String> = groups.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let more = if groups.len() > NAMED_MAX { " and others" } else { "" };
    format!("{}{more}", names.join(", "))
}

fn measure(server: &Server, me: NodeId, now: Option<Interval>) -> Measurement {
    let mut last = Measurement::default();
    // A removed replica can keep an old configuration in which it still votes.
    for (id, group) in server.groups().filter(|(_, group)| !group.replica().is_removed()) {
        let replica = group.replica();
        let (_, configuration) = replica.configuration();
        last.replicas += u32::from(configuration.members.contains_key(&me));
        last.stopped.extend(group.stopped());
        if replica.leading().is_some() && replica.leader_hint() == Some(me) {
            // While a group is asleep, heartbeats between the servers renew its lease, and the
            // replica does not know when that lease ends. So a sleeping leader counts as having a
            // lease. So does a sole member, which renews its lease when a request arrives.
            let asleep = group.is_dormant();
            let holds = |end| now.is_some_and(|now| now.before(end));
            if asleep || replica.lease_end().is_some_and(holds) {
                last.leads += 1;
            } else {
                last.lapsed.push(id);
            }
        } else if configuration.is_voter(me) && replica.leader_hint().is_none() {
            last.leaderless.push(id);
        }
    }
    last
}
