//! The clock that a cluster client uses.

use super::map_cache::{MapCache, present};
use super::wire::Wire;
use crate::ConnectError;
use futures::future::select_ok;
use futures::future::{BoxFuture, FutureExt};
use proto::Error;
use proto::control::{ControlReply, ControlRequest};
use proto::round_trip::{FAR, ROUND_TRIP_MAX};
use rpc::{CallError, Target};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use truetime::providers::Nodes;
use truetime::{Interval, TrueTime};
use txn::client::ClientClock;

/// How often the client asks a node for the time while the clock is in use.
const UPDATE_EVERY: Duration = Duration::from_secs(1);
/// The number of update intervals between two time requests while the clock is idle. ε stays far
/// below its maximum between the requests.
const IDLE_TURNS: u32 = 10;
/// The timeout for one request. A slower response would yield too wide a bound.
const REQUEST_TIMEOUT: Duration = ROUND_TRIP_MAX;
/// The timeout for the first request, which may have to open a connection.
pub(super) const FIRST_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of requests sent before the first reading. The shortest round trip gives the
/// narrowest bound.
const FIRST_REQUESTS: u32 = 4;

/// The client's clock, as seen by the transaction layer.
pub(super) struct ClusterClock {
    clock: TrueTime,
    used: Arc<AtomicBool>,
}

impl ClusterClock {
    /// Creates the clock. Each reading sets `used`, so that [`ClockUpdater`] knows whether the
    /// clock is in use.
    pub fn new(clock: TrueTime, used: Arc<AtomicBool>) -> ClusterClock {
        ClusterClock { clock, used }
    }
}

impl ClientClock for ClusterClock {
    fn expiry_limit(&self) -> Option<truetime::Timestamp> {
        self.clock.expiry_limit()
    }

    fn now(&self) -> Result<Interval, Error> {
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        let now = self.clock.now();
        now.map_err(|error| Error::ClockUnavailable { reason: error.to_string() })
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        tokio::time::sleep(duration).boxed()
    }
}

/// Fetches the time from the nodes, for clients without a clock of their own. Keeps using the same
/// node for as long as it responds quickly, because half of the round trip adds to ε.
pub(super) struct ClockUpdater {
    wire: Arc<dyn Wire>,
    map: Arc<MapCache>,
    clock: Nodes,
    used: Arc<AtomicBool>,
    turn: usize,
    /// Whether the last answer came from afar.
    is_far: bool,
}

impl ClockUpdater {
    /// Creates an updater for `clock`.
    pub fn new(
        wire: Arc<dyn Wire>,
        map: Arc<MapCache>,
        clock: Nodes,
        used: Arc<AtomicBool>,
    ) -> ClockUpdater {
        ClockUpdater { wire, map, clock, used, turn: 0, is_far: false }
    }

    /// Asks the nodes for the time, so that the clock gets its first bound.
    ///
    /// # Errors
    /// No node has a bound, or none can be reached. The error lists their responses.
    pub async fn get_first_bound(&mut self) -> Result<(), ConnectError> {
        self.update(FIRST_TIMEOUT).await.map_err(no_bound)?;
        for _ in 1..FIRST_REQUESTS {
            // Ignore errors, because the first answer already gave a bound. The other requests only
            // serve to narrow ε: they are faster, because the connection is now open.
            let _ = self.update(REQUEST_TIMEOUT).await;
        }
        Ok(())
    }

    /// Polls for the time until the task is aborted.
    pub async fn run(mut self) {
        let mut idle = 0;
        loop {
            tokio::time::sleep(UPDATE_EVERY).await;
            idle = if self.used.swap(false, Ordering::Relaxed) { 0 } else { idle + 1 };
            if idle % IDLE_TURNS == 0 {
                // Ignore errors. If no node answers, ε grows, and the clock readings reflect that.
                let _ = self.update(REQUEST_TIMEOUT).await;
            }
        }
    }

    /// Asks the nodes in turn until one answers, each at most once. After a distant answer, all
    /// nodes are asked together first, to find the nearest.
    async fn update(&mut self, within: Duration) -> Result<(), Vec<(Target, CallError)>> {
        let map = self.map.get();
        let nodes: Vec<_> =
            present(&map).map(|info| Target::node(info.node, &info.address)).collect();
        let began = Instant::now();
        if self.is_far
            && let Some(nearest) = self.update_from_nearest(&nodes, within).await
        {
            (self.turn, self.is_far) = (nearest, began.elapsed() >= FAR);
            return Ok(());
        }
        let mut failures = Vec::new();
        for _ in 0..nodes.len() {
            let to = nodes[self.turn % nodes.len()].clone();
            match self.update_from(&to, within).await {
                Ok(()) => {
                    self.is_far = began.elapsed() >= FAR;
                    return Ok(());
                }
                Err(error) => failures.push((to, error)),
            }
            self.turn = self.turn.wrapping_add(1);
        }
        Err(failures)
    }

    /// Returns the position of the node that has answered first.
    async fn update_from_nearest(&self, nodes: &[Target], within: Duration) -> Option<usize> {
        nodes.first()?;
        let ask = |at: usize| {
            async move { self.update_from(&nodes[at], within).await.map(|()| at) }.boxed()
        };
        select_ok((0..nodes.len()).map(ask)).await.ok().map(|(at, _)| at)
    }

    async fn update_from(&self, to: &Target, within: Duration) -> Result<(), CallError> {
        let name = to.node.map_or_else(|| to.address.clone(), |node| node.to_string());
        let request = self.clock.ask();
        match self.wire.control(to.clone(), ControlRequest::Now, within).await {
            Ok(ControlReply::Now(interval)) => {
                self.clock.take(request, &name, interval);
                Ok(())
            }
            Ok(_) => Err(Error::InvalidArgument("unexpected answer".into()).into()),
            Err(error) => Err(error),
        }
    }
}

/// Explains why no node has told the time. The client has its map from an address that works, so
/// if it reaches no node, it cannot use the addresses that the nodes advertise.
pub(super) fn no_bound(failures: Vec<(Target, CallError)>) -> ConnectError {
    let reason = |error: &CallError| match error {
        CallError::Refused(error) => error.to_string(),
        CallError::Unreachable { reason, .. } | CallError::Lost { reason, .. } => reason.clone(),
    };
    if failures.iter().any(|(_, error)| matches!(error, CallError::Refused(_))) {
        let all = failures.iter().map(|(to, error)| format!("{to}: {}", reason(error)));
        return ConnectError::NoTime(all.collect::<Vec<String>>().join("; "));
    }
    let advice = "a node advertises this address, and clients must reach it; see --advertise";
    let tried = failures
        .into_iter()
        .map(|(to, error)| (to.address, format!("{} ({advice})", reason(&error))));
    ConnectError::Unreachable { tried: tried.collect() }
}
