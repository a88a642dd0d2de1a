//! The state of another node, as seen by the links.

use super::outbound::{Counters, Outbound};
use parking_lot::Mutex;
use proto::NodeId;
use proto::control::PeerReport;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// Another node. This value lives until the process exits, and outlasts individual links to the
/// node.
#[derive(Debug)]
pub(super) struct Peer {
    pub node: NodeId,
    pub counters: Arc<Counters>,
    /// The address to dial. `None` if it is unknown, or if the other node dials this one.
    pub address: watch::Sender<Option<String>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The current link.
    link: Option<Arc<Outbound>>,
    /// The number of the current link, as in its Hellos; `None` if this node opened it.
    id: Option<u64>,
    /// The id of the node's data folder, from its first Hello.
    instance: Option<String>,
    /// The most recent error: why a link could not be opened, or why the previous link ended.
    error: String,
    /// The task that dials the node.
    dialler: Option<AbortHandle>,
}

impl Peer {
    pub fn new(node: NodeId) -> Arc<Peer> {
        let address = watch::Sender::new(None);
        Arc::new(Peer { node, counters: Arc::default(), address, state: Mutex::default() })
    }

    /// The current link.
    pub fn link(&self) -> Option<Arc<Outbound>> {
        self.state.lock().link.clone()
    }

    /// The current link, if its id is `id`.
    pub fn link_with(&self, id: u64) -> Option<Arc<Outbound>> {
        let state = self.state.lock();
        state.link.clone().filter(|_| state.id == Some(id))
    }

    /// Registers a new link and closes the previous one. `id` is `None` if this node has opened the
    /// link.
    ///
    /// # Errors
    /// Fails if the node's data folder has changed (P9).
    pub fn register(
        &self,
        instance: &str,
        link: Arc<Outbound>,
        id: Option<u64>,
    ) -> Result<(), String> {
        let mut state = self.state.lock();
        match &state.instance {
            Some(known) if known != instance => {
                return Err(format!(
                    "{} has another data folder than before ({instance} instead of {known}); a node \
                     that lost its disk needs a new number",
                    self.node
                ));
            }
            _ => state.instance = Some(instance.to_owned()),
        }
        let older = state.link.replace(link);
        state.id = id;
        state.error.clear();
        drop(state);
        if let Some(older) = older {
            older.close("a newer link replaced it");
        }
        self.counters.connects.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Removes a link that has ended, unless a new one has already replaced it.
    pub fn remove_link(&self, link: &Arc<Outbound>, reason: &str) {
        let mut state = self.state.lock();
        if state.link.as_ref().is_some_and(|held| Arc::ptr_eq(held, link)) {
            state.link = None;
            state.error = reason.to_owned();
        }
    }

    /// Stops dialling and closes the link.
    pub fn disconnect(&self, reason: &str) {
        self.set_dialler(None);
        if let Some(link) = self.link() {
            link.close(reason);
            self.remove_link(&link, reason); // the dialler was aborted, so it cannot do this
        }
    }

    /// Records why no link could be opened. Returns whether the reason is new.
    pub fn record_failure(&self, reason: &str) -> bool {
        let mut state = self.state.lock();
        let new = state.error != reason;
        state.error = reason.to_owned();
        new
    }

    /// Whether this node dials the other one.
    pub fn has_dialler(&self) -> bool {
        self.state.lock().dialler.is_some()
    }

    /// Sets the task that dials the node, and aborts the previous one.
    pub fn set_dialler(&self, dialler: Option<AbortHandle>) {
        let older = std::mem::replace(&mut self.state.lock().dialler, dialler);
        older.into_iter().for_each(|older| older.abort());
    }

    pub fn report(&self) -> PeerReport {
        let (state, counters) = (self.state.lock(), &self.counters);
        PeerReport {
            connected: state.link.is_some(),
            sent: counters.sent.load(Ordering::Relaxed),
            received: counters.received.load(Ordering::Relaxed),
            dropped: counters.dropped.load(Ordering::Relaxed),
            connects: counters.connects.load(Ordering::Relaxed),
            error: state.error.clone(),
        }
    }
}
