//! Receives from a channel without sleeping when events arrive in quick succession.
//!
//! Waking a thread takes about 10 µs, which is more than half the cost of an embedded point read.

use crossbeam::channel::{Receiver, RecvTimeoutError};
use futures::FutureExt;
use std::time::{Duration, Instant};

/// How long the receiver polls before it sleeps.
const POLL_MAX: Duration = Duration::from_micros(30);

/// Polls only if the previous event came within [`POLL_MAX`], so an idle thread does not poll.
#[derive(Default)]
pub(super) struct Polling {
    is_busy: bool,
}

impl Polling {
    /// Like [`Receiver::recv_timeout`].
    pub(super) fn receive<T>(
        &mut self,
        queue: &Receiver<T>,
        timeout: Duration,
    ) -> Result<T, RecvTimeoutError> {
        let began = Instant::now();
        while self.is_busy && queue.is_empty() && began.elapsed() < POLL_MAX.min(timeout) {
            std::thread::yield_now();
        }
        let received = queue.recv_timeout(timeout.saturating_sub(began.elapsed()));
        self.is_busy = received.is_ok() && began.elapsed() < POLL_MAX;
        received
    }
}

/// Polls a future for [`POLL_MAX`], and blocks the thread meanwhile.
pub(super) fn briefly<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
    let began = Instant::now();
    loop {
        let output = future.now_or_never();
        if output.is_some() || began.elapsed() >= POLL_MAX {
            return output;
        }
        std::thread::yield_now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_loses_no_event_and_ends_with_a_timeout() {
        let (sender, queue) = crossbeam::channel::unbounded();
        let mut polling = Polling { is_busy: true };
        sender.send(7).unwrap();
        assert_eq!(polling.receive(&queue, Duration::ZERO), Ok(7));
        polling.is_busy = true;
        assert_eq!(polling.receive(&queue, POLL_MAX * 2), Err(RecvTimeoutError::Timeout));
        assert!(!polling.is_busy);
        drop(sender);
        assert_eq!(polling.receive(&queue, POLL_MAX), Err(RecvTimeoutError::Disconnected));
    }
}
