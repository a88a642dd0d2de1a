//! What the half of a connection that watches tells the half that answers.
//!
//! One task polls both halves, the watcher first. So the other half needs no waker, and a message
//! wakes no second thread.

use crate::postgres::input::{Message, lost};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll};
use tables::{Error, Result};

/// The most packets that wait for a running statement. The end of the input is noticed behind them.
const READ_AHEAD: usize = 64;

#[derive(Default)]
pub(super) struct Inbox {
    packets: Mutex<Packets>,
    /// Why the connection must end.
    pub reason: OnceLock<Error>,
    /// Whether the server has begun to stop.
    pub is_stopping: AtomicBool,
}

#[derive(Default)]
struct Packets {
    waiting: VecDeque<Vec<Message>>,
    is_closed: bool,
}

impl Inbox {
    /// Adds messages that have arrived together, and waits until there is room for more.
    pub async fn add(&self, messages: Vec<Message>) {
        self.packets.lock().waiting.push_back(messages);
        let has_room = || self.packets.lock().waiting.len() <= READ_AHEAD;
        poll_fn(|_| if has_room() { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    /// Says that no further message arrives.
    pub fn close(&self) {
        self.packets.lock().is_closed = true;
    }

    /// Takes the oldest packet. After the last one, it fails if the connection must end.
    pub fn poll_take(&self, context: &Context<'_>) -> Poll<Result<Vec<Message>>> {
        let mut packets = self.packets.lock();
        if packets.waiting.len() > READ_AHEAD {
            context.waker().wake_by_ref(); // the watcher waits for room
        }
        Poll::Ready(match (packets.waiting.pop_front(), self.reason.get()) {
            (Some(messages), _) => Ok(messages),
            (None, Some(reason)) => Err(reason.clone()),
            (None, None) if packets.is_closed => Err(lost()),
            (None, None) => return Poll::Pending,
        })
    }
}
