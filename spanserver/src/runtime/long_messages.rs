//! Sends long messages to other nodes on a separate thread.
//!
//! Encoding a 100 MiB commit is slow, and is done once for each of the other replicas. On the shard
//! thread, this work would delay heartbeats.

use super::{Outbound, spawn};
use crate::envelope::Envelope;
use proto::NodeId;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};

/// Sends messages to other nodes, using a separate thread for long ones; see the [module
/// documentation](self).
pub(super) struct LongMessages {
    direct: Arc<dyn Outbound>,
    /// The queue for the thread that sends long messages. The thread exits when this sender is
    /// dropped.
    queue: Sender<(NodeId, Envelope)>,
    /// The number of messages in `queue` that the thread has not sent yet.
    waiting: Arc<AtomicUsize>,
}

impl LongMessages {
    /// Starts the thread that sends a node's long messages.
    pub fn new(node: NodeId, direct: Arc<dyn Outbound>) -> LongMessages {
        let (queue, messages) = channel::<(NodeId, Envelope)>();
        let waiting = Arc::new(AtomicUsize::new(0));
        let outbound = direct.clone();
        let left = waiting.clone();
        spawn(format!("{node}-messages"), move || {
            for (to, message) in messages {
                outbound.send(to, message);
                left.fetch_sub(1, Ordering::Release);
            }
        });
        LongMessages { direct, queue, waiting }
    }
}

impl Outbound for LongMessages {
    fn send(&self, to: NodeId, envelope: Envelope) {
        let message = &envelope.message;
        // Log entries must stay in order, so short entries also go through the queue while it has a
        // backlog.
        let at_once = || !message.is_long() && self.waiting.load(Ordering::Acquire) == 0;
        if message.overtakes() || at_once() {
            return self.direct.send(to, envelope);
        }
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _ = self.queue.send((to, envelope)); // the thread lives as long as this sender
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::{LONG_BYTES, Message};
    use parking_lot::Mutex;
    use paxos::{Accept, Entry, Payload, Position};
    use proto::{Ballot, GroupId, Seat, Slot};
    use std::sync::mpsc::{Receiver, Sender};
    use truetime::Timestamp;

    /// A test connection. It reports the size of each entry that it sends, and waits before it
    /// sends a long one.
    struct Slow {
        sent: Mutex<Sender<Option<usize>>>,
        go_on: Mutex<Receiver<()>>,
    }

    impl Outbound for Slow {
        fn send(&self, _: NodeId, Envelope { message, .. }: Envelope) {
            if message.is_long() {
                self.go_on.lock().recv().unwrap();
            }
            let Message::Paxos { message: paxos::Message::Accept(Accept { entries, .. }), .. } =
                message
            else {
                panic!("only accepts are sent")
            };
            let size = entries.first().map(|entry| entry.payload.len());
            self.sent.lock().send(size).unwrap();
        }
    }

    /// Builds an accept message with an entry of size `bytes`, or a heartbeat if `bytes` is `None`.
    fn accept(bytes: Option<usize>) -> Message {
        let entry = |bytes| Entry {
            ballot: Ballot::default(),
            payload: Payload::Command(vec![0; bytes].into()),
        };
        let message = paxos::Message::Accept(Accept {
            ballot: Ballot::default(),
            prev: Position::default(),
            entries: bytes.map(entry).into_iter().collect(),
            chosen: Slot::ZERO,
            truncate: Slot::ZERO,
            sleep: false,
            sent: Timestamp::from_micros(1),
        });
        Message::Paxos { group: GroupId(1), seat: Seat::FOUNDER, message }
    }

    #[test]
    fn heartbeats_overtake_long_messages_and_entries_do_not() {
        let (sent, order) = channel();
        let (go_on, gate) = channel();
        let slow = Slow { sent: Mutex::new(sent), go_on: Mutex::new(gate) };
        let messages = LongMessages::new(NodeId(1), Arc::new(slow));
        for bytes in [Some(1), Some(LONG_BYTES), Some(2), None] {
            messages.send(NodeId(2), accept(bytes).into());
        }
        let next = || order.recv().unwrap();
        assert_eq!([next(), next()], [Some(1), None]);
        go_on.send(()).unwrap();
        assert_eq!([next(), next()], [Some(LONG_BYTES), Some(2)]);
        while messages.waiting.load(Ordering::Acquire) > 0 {
            std::thread::yield_now();
        }
        messages.send(NodeId(2), accept(Some(3)).into());
        assert_eq!(next(), Some(3));
    }
}
