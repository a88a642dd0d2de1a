//! Tasks that run for the lifetime of a server.

use crate::hand_over::HandOver;
use crate::health;
use crate::root::Root;
use crate::rows;
use crate::server::Inner;
use proto::universe::{NodeState, UniverseMap};
use rpc::links::Links;
use spanserver::Places;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval between attempts to write a new universe's first map to the root group.
const ROWS_EVERY: Duration = Duration::from_millis(20);
/// How often a draining node checks whether it has become a leader again.
const DRAIN_EVERY: Duration = Duration::from_millis(500);

/// Whenever the map changes, passes the node addresses to the links, the group locations to this
/// node's spanserver, and the removed nodes to its guard.
pub(crate) async fn update_locations(inner: Arc<Inner>, links: Links) {
    let mut changes = inner.map_cache.subscribe();
    loop {
        links.set_peers(inner.map_cache.peers());
        let map = inner.map_cache.get();
        inner.guard.set_removed(inner.map_cache.removed());
        let places: Places = map.groups.iter().map(|(group, d)| (*group, d.nodes())).collect();
        inner.node.set_places(&Arc::new(places));
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Measures the node's health periodically.
pub(crate) async fn measure_health(inner: Arc<Inner>) {
    loop {
        inner.health.measure(&inner.node).await;
        tokio::time::sleep(health::MEASURE_EVERY).await;
    }
}

/// Transfers leaderships to other nodes for as long as this node is marked as draining, or
/// cannot be called (Y14).
pub(crate) async fn drain_while_marked(inner: Arc<Inner>, links: Links) {
    let mut hand_over = HandOver::new(&inner.node, &inner.map_cache, &links);
    loop {
        if inner.is_uncallable() || inner.map_cache.own_state() == NodeState::Draining {
            hand_over.start_transfers(&BTreeSet::new()).await;
        }
        tokio::time::sleep(DRAIN_EVERY).await;
    }
}

/// Writes the first map to the root group's rows, unless they already contain a map. The node that
/// created the universe calls this after each start, because an earlier process may have crashed
/// before it wrote the map.
pub(crate) async fn write_first_map(root: Arc<Root>, map: Arc<UniverseMap>) {
    while let Err(error) = rows::write_first_map(&root.client, &map, root.level.get()).await {
        tracing::debug!(%error, "cannot write the first map yet");
        tokio::time::sleep(ROWS_EVERY).await;
    }
    if let Err(error) = root.reload().await {
        tracing::debug!(%error, "cannot read the first map yet");
    }
}

/// Logs why the clock has no bound: when it loses one, and then once a minute (T22).
pub(crate) async fn log_bound(inner: Arc<Inner>) {
    /// A start with cluster time has no bound at first.
    const FIRST_AFTER: Duration = Duration::from_secs(8);
    const AGAIN_AFTER: Duration = Duration::from_secs(60);
    let (mut next, mut has_warned) = (Instant::now() + FIRST_AFTER, false);
    loop {
        match inner.clock.clock.now() {
            Ok(_) => {
                if std::mem::take(&mut has_warned) {
                    tracing::info!("the clock has a bound again");
                }
                next = Instant::now();
            }
            Err(error) if Instant::now() >= next => {
                tracing::warn!(
                    "the clock has no bound, so the server serves nothing: {}",
                    error.reason
                );
                (next, has_warned) = (Instant::now() + AGAIN_AFTER, true);
            }
            Err(_) => {}
        }
        tokio::time::sleep(health::MEASURE_EVERY).await;
    }
}
