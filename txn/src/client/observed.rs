//! Tells the layer above which attempts begin, so that it can say whose they are.

use super::phase::Phase;
use super::read_write::Shared;
use super::{Client, ReadWrite};
use proto::TxnId;
use std::sync::{Arc, Weak};
use truetime::Timestamp;

/// The functions that the layer above gives to [`Client::observe_attempts`].
#[derive(Clone, Copy)]
pub struct Observer {
    /// The start of a new transaction's age, if it must be older than it is (X2).
    pub start: fn() -> Option<Timestamp>,
    /// Is called with each new attempt.
    pub begun: fn(&ReadWrite),
}

/// An attempt. Unlike a [`ReadWrite`], this value does not keep its locks.
#[derive(Clone)]
pub struct Observed(Weak<Shared>);

impl Observed {
    /// The attempt's id, until it has ended.
    pub fn id(&self) -> Option<TxnId> {
        let shared = self.0.upgrade()?;
        let phase = shared.state.lock().phase;
        let has_ended = matches!(phase, Phase::Committed(_) | Phase::Aborted | Phase::Closed);
        (!has_ended).then_some(shared.txn)
    }

    /// Makes the groups abort the attempt, unless its commit has begun.
    pub fn give_up_locks(&self) {
        self.0.upgrade().into_iter().for_each(|shared| ReadWrite::of(shared).give_up_locks());
    }
}

impl ReadWrite {
    /// Returns a reference that does not keep the attempt.
    pub fn observed(&self) -> Observed {
        Observed(Arc::downgrade(&self.shared))
    }
}

impl Client {
    /// Tells `observer` of each new attempt. Only the first call has an effect.
    pub fn observe_attempts(&self, observer: Observer) {
        self.inner.observer.get_or_init(|| observer);
    }
}
