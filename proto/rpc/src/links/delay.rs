//! Messages delayed by injected faults.

use super::Inner;
use bytes::Bytes;
use parking_lot::Mutex;
use proto::NodeId;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Instant;
use tokio::sync::Notify;
use tokio::time::sleep_until;

/// Maximum number of delayed messages, and their maximum total size in bytes. Further messages are
/// dropped.
const COUNT_MAX: usize = 65_536;
const BYTES_MAX: usize = 64 << 20;

/// A message to a node, which an injected fault may delay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Message {
    pub to: NodeId,
    pub bytes: Bytes,
    /// Whether the message may overtake earlier ones.
    pub overtakes: bool,
}

/// Delayed messages, ordered by due time, then by arrival.
#[derive(Default)]
pub(super) struct Delayed {
    state: Mutex<DelayedState>,
    /// Notifies [`send_due`] that a message is due earlier than expected, or that the links are
    /// closed.
    changed: Notify,
}

#[derive(Default)]
struct DelayedState {
    messages: BTreeMap<(Instant, u64), Message>,
    bytes: usize,
    count: u64,
    closed: bool,
}

impl Delayed {
    /// Stores a message until it is due. Returns `false` if the queue is full, or if the links are
    /// closed.
    pub fn delay(&self, due: Instant, message: Message) -> bool {
        let mut state = self.state.lock();
        let full =
            state.messages.len() >= COUNT_MAX || state.bytes + message.bytes.len() > BYTES_MAX;
        if full || state.closed {
            return false;
        }
        state.count += 1;
        state.bytes += message.bytes.len();
        let place = (due, state.count);
        state.messages.insert(place, message);
        let first = state.messages.first_key_value().is_some_and(|(key, _)| *key == place);
        drop(state);
        if first {
            self.changed.notify_one();
        }
        true
    }

    /// Drops all messages and accepts no more.
    pub fn close(&self) {
        let mut state = self.state.lock();
        *state = DelayedState { closed: true, ..DelayedState::default() };
        drop(state);
        self.changed.notify_one();
    }

    /// Returns the messages that are due, the time at which the next one is due, and whether the
    /// links are closed.
    fn due(&self, now: Instant) -> (Vec<Message>, Option<Instant>, bool) {
        let mut state = self.state.lock();
        let later = state.messages.split_off(&(now, u64::MAX));
        let due: Vec<_> = std::mem::replace(&mut state.messages, later).into_values().collect();
        state.bytes -= due.iter().map(|message| message.bytes.len()).sum::<usize>();
        let next = state.messages.first_key_value().map(|((due, _), _)| *due);
        (due, next, state.closed)
    }
}

/// Sends messages when they are due. Sleeps while no message is delayed.
pub(super) async fn send_due(inner: Weak<Inner>, delayed: Arc<Delayed>) {
    loop {
        let now = Instant::now();
        let (due, next, closed) = delayed.due(now);
        if closed {
            return;
        }
        if !due.is_empty() {
            let Some(inner) = inner.upgrade() else { return };
            for message in due {
                inner.push(message, now);
            }
        }
        match next {
            Some(next) => tokio::select! {
                () = sleep_until(next.into()) => {}
                () = delayed.changed.notified() => {}
            },
            None => delayed.changed.notified().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn delayed_messages_are_sent_in_order() {
        let delayed = Delayed::default();
        let now = Instant::now();
        let at = |ms| now + Duration::from_millis(ms);
        let message = |text: &'static str| {
            let bytes = Bytes::from_static(text.as_bytes());
            Message { to: NodeId(1), bytes, overtakes: false }
        };
        for (ms, text) in [(20, "late"), (10, "first"), (10, "second"), (30, "last")] {
            assert!(delayed.delay(at(ms), message(text)));
        }
        let (due, next, closed) = delayed.due(at(20));
        assert_eq!(due, ["first", "second", "late"].map(message));
        assert_eq!((next, closed), (Some(at(30)), false));
        assert_eq!(delayed.state.lock().bytes, 4);
        delayed.close();
        assert!(!delayed.delay(at(1), message("x")));
    }
}
