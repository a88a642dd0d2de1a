//! Tracks commits in flight, so that a schema change in this process can wait for them.
//!
//! If only one process uses the universe, a change takes effect as soon as it commits, without a
//! lease:
//!
//! ```text
//!   commits      ──┤ ├──┤ ├──┤        wait, then rely on the new schema
//!   gate            open     │ closed ─ change commits ─ catalog is read │ open
//!                            └ waits for commits in flight
//! ```
//! Invariant: while a change commits, no other commit is in flight, except those that the client
//! has abandoned. Each abandoned commit has a deadline for its timestamp. The change first waits
//! until that deadline has passed.

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use parking_lot::Mutex;
use std::sync::Arc;
use truetime::Timestamp;

/// Counts the commits in flight, and holds back new ones while a schema change commits.
#[derive(Default)]
pub(super) struct Gate {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Completes when the gate reopens. `None` while the gate is open.
    closed: Option<Shared<oneshot::Receiver<()>>>,
    in_flight: usize,
    /// Notifies the waiting change when the last commit in flight finishes. `None` if no change is
    /// waiting.
    landed: Option<oneshot::Sender<()>>,
    /// Every commit with an unknown outcome either has an earlier timestamp than this, or did not
    /// happen.
    given_up_below: Timestamp,
}

/// A commit in flight. If this value is dropped without calling [`land`](Self::land), the commit's
/// outcome is treated as unknown.
pub(super) struct Flight {
    gate: Arc<Gate>,
    /// The exclusive upper bound on the commit timestamp.
    before: Timestamp,
    is_known: bool,
}

impl Flight {
    /// Records that the commit has finished with a known outcome.
    pub fn land(mut self) {
        self.is_known = true;
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        let mut state = self.gate.state.lock();
        state.in_flight -= 1;
        if !self.is_known {
            state.given_up_below = state.given_up_below.max(self.before);
        }
        if state.in_flight == 0
            && let Some(landed) = state.landed.take()
        {
            let _ = landed.send(()); // the waiting change may have been dropped
        }
    }
}

/// A guard that keeps the gate closed until the guard is dropped.
pub(super) struct Closed {
    gate: Arc<Gate>,
    _open: oneshot::Sender<()>,
}

impl Drop for Closed {
    fn drop(&mut self) {
        self.gate.state.lock().closed = None;
    }
}

impl Gate {
    /// Waits until the gate is open.
    pub async fn opened(&self) {
        loop {
            let Some(closed) = self.state.lock().closed.clone() else { return };
            let _ = closed.await; // the wait ends when the sender is dropped
        }
    }

    /// Starts a commit whose timestamp must be earlier than `before`. Returns `None` if the gate is
    /// closed.
    pub fn start(self: &Arc<Self>, before: Timestamp) -> Option<Flight> {
        let mut state = self.state.lock();
        if state.closed.is_some() {
            return None;
        }
        state.in_flight += 1;
        Some(Flight { gate: self.clone(), before, is_known: false })
    }

    /// Closes the gate, and waits until no commit is in flight. Also returns the timestamp that
    /// must pass before a change may commit.
    pub async fn close(self: &Arc<Self>) -> (Closed, Timestamp) {
        let closed = loop {
            self.opened().await;
            let (open, opened) = oneshot::channel();
            let mut state = self.state.lock();
            if state.closed.is_none() {
                state.closed = Some(opened.shared());
                break Closed { gate: self.clone(), _open: open };
            }
        };
        let landing = {
            let mut state = self.state.lock();
            (state.in_flight > 0).then(|| {
                let (landed, landing) = oneshot::channel();
                state.landed = Some(landed);
                landing
            })
        };
        if let Some(landing) = landing {
            let _ = landing.await;
        }
        let given_up_below = self.state.lock().given_up_below;
        (closed, given_up_below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::pin::pin;
    use std::task::Poll;

    fn at(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    #[test]
    fn a_change_waits_for_commits_and_they_wait_for_it() {
        futures::executor::block_on(async {
            let gate = Arc::new(Gate::default());
            let one = gate.start(at(5)).unwrap();
            let two = gate.start(at(9)).unwrap();
            let mut closing = pin!(gate.close());
            assert!(poll!(&mut closing).is_pending(), "two commits are in flight");
            assert!(gate.start(at(20)).is_none(), "the gate is closed");
            one.land();
            assert!(poll!(&mut closing).is_pending(), "one commit is in flight");
            drop(two);
            let Poll::Ready((closed, given_up_below)) = poll!(&mut closing) else {
                panic!("nothing is in flight");
            };
            assert_eq!(given_up_below, at(9), "the outcome of the second is unknown");
            let mut opened = pin!(gate.opened());
            let mut second = pin!(gate.close());
            assert!(poll!(&mut opened).is_pending() && poll!(&mut second).is_pending());
            drop(closed);
            assert!(poll!(&mut opened).is_ready());
            assert!(poll!(&mut second).is_ready(), "one change after the other");
        });
    }

    #[test]
    fn a_change_that_is_given_up_opens_the_gate() {
        futures::executor::block_on(async {
            let gate = Arc::new(Gate::default());
            let flight = gate.start(at(5));
            {
                let mut closing = pin!(gate.close());
                assert!(poll!(&mut closing).is_pending());
            }
            assert!(gate.start(at(5)).is_some(), "it is open again");
            drop(flight);
        });
    }
}
