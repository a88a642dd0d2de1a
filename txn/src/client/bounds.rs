//! The limits that higher layers put on a commit timestamp: the phase `Binding` (S1, G26).

use super::{ReadWrite, phase::Phase};
use futures::future::BoxFuture;
use proto::{Error, operation::CommitReply};
use std::sync::Arc;
use truetime::Timestamp;

/// The steps of a commit that a higher layer performs.
pub trait SchemaHook: Send + Sync {
    /// Limits the commit timestamp anew (S1). `is_large` tells that an abort would lose much work.
    fn bind<'a>(&'a self, txn: &'a ReadWrite, is_large: bool) -> BoxFuture<'a, Result<(), Error>>;
}

/// A lease that the commits of a session rely on (G26).
pub trait CommitLease: Send + Sync {
    /// Announces a commit request, and returns the exclusive bound on its timestamp, if it has one.
    fn begin_commit(&self) -> Option<Timestamp>;
    /// Reports that the outcome of that request is known.
    fn end_commit(&self);
}

/// The limits on the commit timestamp, and the layers that set them.
#[derive(Default)]
pub(super) struct Bounds {
    /// The commit timestamp must be below this one.
    before: Option<Timestamp>,
    hook: Option<Arc<dyn SchemaHook>>,
    /// The phase after `Executing`, once the caller relies on it.
    first_phase: Option<Phase>,
    /// Called when the outcome of the commit is known.
    when_settled: Option<Box<dyn FnOnce() + Send>>,
}

impl Bounds {
    pub fn before(&self) -> Option<Timestamp> {
        self.before
    }

    pub fn hook(&self) -> Option<&Arc<dyn SchemaHook>> {
        self.hook.as_ref()
    }

    pub fn first_phase(&self) -> Option<Phase> {
        self.first_phase
    }

    /// Lowers the limit to `bound`, unless it is lower already.
    fn tighten(&mut self, bound: Timestamp) {
        self.before = Some(self.before.map_or(bound, |before| before.min(bound)));
    }
}

impl ReadWrite {
    /// Makes the commit abort unless its timestamp is below `before`. Use this for data that no
    /// lock protects, such as the schema, which is known to be valid only up to some timestamp
    /// (S1). Only the last call before [`commit`](Self::commit) takes effect.
    pub fn commit_before(&self, before: Timestamp) {
        self.shared.state.lock().bounds.before = Some(before);
    }

    /// Calls `on_settled` once the outcome of the next commit is known. If the commit fails with
    /// `OutcomeUnknown` or its future is dropped, `on_settled` is dropped without being called.
    pub fn when_settled(&self, on_settled: Box<dyn FnOnce() + Send>) {
        self.shared.state.lock().bounds.when_settled = Some(on_settled);
    }

    /// Lets the commit call `hook` after a wait. Returns whether it certainly does. Otherwise the
    /// caller binds now.
    pub fn bind_with(&self, hook: Arc<dyn SchemaHook>) -> bool {
        let mut state = self.shared.state.lock();
        (state.bounds.hook, state.bounds.first_phase) = (Some(hook), None);
        let first = self.first_phase(&state);
        !matches!(state.bounds.first_phase.insert(first), Phase::Binding)
    }

    /// Makes the commit call `hook` once all writes are staged or locked (G28).
    pub fn bind_late(&self, hook: Arc<dyn SchemaHook>) {
        let bounds = &mut self.shared.state.lock().bounds;
        (bounds.hook, bounds.first_phase) = (Some(hook), Some(Phase::Locking));
    }

    /// Sends the commit within its bounds, and tells their owners when it is settled.
    pub(super) async fn send_bounded(&self, yields: bool) -> Result<CommitReply, Error> {
        let when_settled = self.shared.state.lock().bounds.when_settled.take();
        let lease = &self.shared.lease;
        if let Some(bound) = lease.as_ref().and_then(|lease| lease.begin_commit()) {
            self.shared.state.lock().bounds.tighten(bound);
        }
        let answer = self.send_commit(yields).await;
        if !matches!(answer, Err(Error::OutcomeUnknown { .. })) {
            lease.iter().for_each(|lease| lease.end_commit());
            when_settled.into_iter().for_each(|on_settled| on_settled());
        }
        answer
    }

    /// Reports that no commit request is under way.
    pub(super) fn note_settled(&self) {
        let when_settled = self.shared.state.lock().bounds.when_settled.take();
        when_settled.into_iter().for_each(|on_settled| on_settled());
    }
}
