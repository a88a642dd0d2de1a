//! Tells a server when a statement must leave the thread of its connection (Q11).
//!
//! The server polls a statement [`on_connection`]. Before work that may be long, the statement
//! awaits [`leave_connection`]. It then pauses, and the server moves it to another thread.

use crate::plants;
use proto::plant::has_fault;
use std::cell::Cell;
use std::future::poll_fn;
use std::task::Poll;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Elsewhere,
    Connection,
    Leaving,
}

thread_local! {
    /// The place of the statement that this thread is polling.
    static PLACE: Cell<Place> = const { Cell::new(Place::Elsewhere) };
}

/// Polls a statement once. Also returns whether it has asked to leave. `poll` must not panic.
pub fn on_connection<T>(poll: impl FnOnce() -> T) -> (T, bool) {
    let before = PLACE.replace(Place::Connection);
    let polled = poll();
    (polled, PLACE.replace(before) == Place::Leaving)
}

/// Continues on another thread, if this one serves connections.
pub async fn leave_connection() {
    poll_fn(|context| {
        if PLACE.get() == Place::Elsewhere || has_fault(plants::LONG_STATEMENT_STAYS) {
            return Poll::Ready(());
        }
        PLACE.set(Place::Leaving);
        // A set of futures polls only those that were woken.
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
