//! A link's send queue.
//!
//! ```text
//!   Links::send ──push──► queue ◄──poll── the connection, when the other end has room
//!                  │
//!                  └─ full or expired: dropped and counted
//! ```
//!
//! When the receiver has room, the connection asks for the next frame. The frame takes as many
//! queued messages as fit. Messages therefore wait only in this queue, which limits their number,
//! size and age. A busy link also sends a few large frames instead of many small ones.
//!
//! An idle connection is lent to the queue. The sender of a short message then writes to it without
//! blocking, and wakes no other thread (P11).

use super::frame::frame;
use super::framed::Line;
use crate::wire::Frame;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::timeout;

/// The sender writes a message of up to this size itself.
const DIRECT_BYTES_MAX: usize = 128 << 10;
/// A message that follows a direct write sooner than this is queued, so that a burst shares a frame.
const DIRECT_EVERY: Duration = Duration::from_micros(50);

/// Limits on a link's send queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueLimits {
    /// Maximum number of queued messages.
    pub count_max: usize,
    /// Maximum total size of the queued messages, in bytes. A single message may be larger.
    pub bytes_max: usize,
    /// How long a message may stay queued before it is dropped as stale.
    pub age_max: Duration,
    /// Maximum total size of the messages in one frame, in bytes. A single message may be larger.
    pub frame_bytes_max: usize,
}

impl Default for QueueLimits {
    fn default() -> QueueLimits {
        QueueLimits {
            count_max: 65_536,
            bytes_max: 64 << 20,
            age_max: Duration::from_secs(10),
            frame_bytes_max: 1 << 20,
        }
    }
}

/// Counts the messages on all links to one node.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub sent: AtomicU64,
    pub received: AtomicU64,
    pub dropped: AtomicU64,
    pub connects: AtomicU64,
}

/// The send queue of one stream of a link. The queue of the first stream also holds the state of
/// the whole link.
///
/// # Invariants
/// - `queue.bytes` is the total length of the messages in `queue.messages`, which are sorted by
///   age, oldest first.
/// - Every message that was pushed is counted once, either as sent or as dropped.
/// - After `close` the queue is empty and remains so.
#[derive(Debug)]
pub(super) struct Outbound {
    limits: QueueLimits,
    counters: Arc<Counters>,
    queue: Mutex<Queue>,
    /// The second stream of the link, for messages that may overtake others. It is closed along
    /// with the first stream.
    second: OnceLock<Arc<Outbound>>,
    /// The newest level that both ends support; 0 until the link is registered. Only the first
    /// stream has this value.
    pub level: AtomicU32,
    /// Why this stream ended; `None` while it is open.
    ended: watch::Sender<Option<String>>,
}

#[derive(Debug, Default)]
struct Queue {
    /// The first frame, which contains the Hello; `None` once it has been sent.
    first: Option<Frame>,
    messages: VecDeque<(Instant, Bytes)>,
    bytes: usize,
    closed: bool,
    waker: Option<Waker>,
    /// The connection, while its task waits for the next frame.
    idle: Option<Line>,
    /// Whether the task has taken a frame since it lent the connection.
    is_sending: bool,
    /// When a sender last wrote to `idle`.
    written_at: Option<Instant>,
}

impl Outbound {
    /// Creates a stream's send queue. `first` is the first frame to send.
    pub fn new(limits: QueueLimits, counters: Arc<Counters>, first: Frame) -> Arc<Outbound> {
        let queue = Mutex::new(Queue { first: Some(first), ..Queue::default() });
        let second = OnceLock::new();
        let level = AtomicU32::new(0);
        let ended = watch::Sender::new(None);
        Arc::new(Outbound { limits, counters, queue, second, level, ended })
    }

    /// Adds the second stream.
    ///
    /// # Errors
    /// Fails if the link already has a second stream.
    pub fn set_second(&self, second: Arc<Outbound>) -> Result<(), String> {
        self.second.set(second.clone()).map_err(|_| "the link has two streams already")?;
        // Check `ended` only after `set`. If the link ends at the same time, either `close` finds
        // the second stream, or this check closes it.
        if let Some(reason) = self.ended.borrow().clone() {
            second.close(reason);
        }
        Ok(())
    }

    /// The stream for messages that may overtake others: the second stream, or the first one
    /// until that is open.
    pub fn fast(&self) -> &Outbound {
        self.second.get().map_or(self, |second| second)
    }

    /// Queues a message; returns `false` if it was dropped.
    pub fn push(&self, message: Bytes, now: Instant) -> bool {
        let mut queue = self.queue.lock();
        if let Some(line) = queue.free_line(message.len(), now) {
            self.counters.sent.fetch_add(1, Ordering::Relaxed);
            if !line.try_send(&frame(vec![message])) {
                queue.waker.take().into_iter().for_each(Waker::wake);
            }
            return true;
        }
        let expired = queue.expire(now, self.limits.age_max);
        let taken = queue.has_room(message.len(), &self.limits);
        self.count_dropped(expired + u64::from(!taken));
        if taken {
            queue.bytes += message.len();
            queue.messages.push_back((now, message));
            let waker = queue.waker.take();
            drop(queue);
            waker.into_iter().for_each(Waker::wake);
        }
        taken
    }

    /// Closes this stream. If it is the first one, closes the whole link. Only the first reason is
    /// kept.
    pub fn close(&self, reason: impl Into<String>) {
        let mut queue = self.queue.lock();
        queue.closed = true;
        queue.first = None;
        queue.idle = None;
        self.count_dropped(queue.messages.len() as u64);
        queue.messages = VecDeque::new();
        queue.bytes = 0;
        let waker = queue.waker.take();
        drop(queue);
        waker.into_iter().for_each(Waker::wake);
        let reason = reason.into();
        self.ended.send_if_modified(|ended| {
            let first = ended.is_none();
            if first {
                *ended = Some(reason.clone());
            }
            first
        });
        if let Some(second) = self.second.get() {
            second.close(reason);
        }
    }

    /// Waits for this stream to end and returns the reason.
    pub async fn ended(&self) -> String {
        let mut ended = self.ended.subscribe();
        // The wait cannot fail, because `self` owns the channel's sender.
        let reason = ended.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        reason.unwrap_or_default()
    }

    /// The total size of the queued messages, in bytes.
    #[cfg(test)]
    fn bytes(&self) -> usize {
        self.queue.lock().bytes
    }

    fn count_dropped(&self, count: u64) {
        self.counters.dropped.fetch_add(count, Ordering::Relaxed);
    }

    /// Lends the connection to the senders, until there is a frame to send, the connection needs
    /// its task, or `within` has passed. Returns `None` if the stream is closed.
    pub async fn next(&self, line: Line, within: Duration) -> Option<(Line, Option<Frame>)> {
        self.queue.lock().lend(line);
        let wanted = poll_fn(|cx| match self.poll_frame(cx) {
            Poll::Pending if self.queue.lock().idle.as_ref().is_some_and(Line::is_behind) => {
                Poll::Ready(None)
            }
            polled => polled,
        });
        let frame = timeout(within, wanted).await.ok().flatten();
        let mut queue = self.queue.lock();
        let line = queue.idle.take()?;
        (!queue.closed).then_some((line, frame))
    }

    fn poll_frame(&self, cx: &mut Context<'_>) -> Poll<Option<Frame>> {
        let mut queue = self.queue.lock();
        if queue.closed {
            return Poll::Ready(None);
        }
        if let Some(first) = queue.first.take() {
            queue.is_sending = true;
            return Poll::Ready(Some(first));
        }
        if !queue.messages.is_empty() {
            self.count_dropped(queue.expire(Instant::now(), self.limits.age_max));
        }
        let messages = queue.take(self.limits.frame_bytes_max);
        if messages.is_empty() {
            queue.waker = Some(cx.waker().clone());
            return Poll::Pending;
        }
        // No later message may overtake this frame.
        queue.is_sending = true;
        drop(queue);
        self.counters.sent.fetch_add(messages.len() as u64, Ordering::Relaxed);
        Poll::Ready(Some(frame(messages)))
    }
}

impl Queue {
    fn lend(&mut self, line: Line) {
        self.idle = Some(line);
        self.is_sending = false;
    }

    /// The connection, if the sender of a message may write to it now.
    fn free_line(&mut self, length: usize, now: Instant) -> Option<&mut Line> {
        let is_next = self.first.is_none() && self.messages.is_empty() && !self.is_sending;
        let is_alone = self.written_at.is_none_or(|at| now >= at + DIRECT_EVERY);
        let may_write = is_next && is_alone && length <= DIRECT_BYTES_MAX;
        let line = self.idle.as_mut().filter(|line| may_write && !line.is_behind())?;
        self.written_at = Some(now);
        Some(line)
    }

    /// Drops messages that have been queued for too long, and returns how many it dropped.
    fn expire(&mut self, now: Instant, age_max: Duration) -> u64 {
        let mut count = 0;
        while let Some((since, message)) = self.messages.front()
            && now.saturating_duration_since(*since) > age_max
        {
            self.bytes -= message.len();
            self.messages.pop_front();
            count += 1;
        }
        count
    }

    fn has_room(&self, length: usize, limits: &QueueLimits) -> bool {
        let room =
            self.messages.len() < limits.count_max && self.bytes + length <= limits.bytes_max;
        !self.closed && (room || self.messages.is_empty())
    }

    /// Removes as many of the oldest messages as fit in one frame, and at least one unless the
    /// queue is empty.
    fn take(&mut self, frame_bytes_max: usize) -> Vec<Bytes> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some((_, message)) = self.messages.front() {
            if !taken.is_empty() && bytes + message.len() > frame_bytes_max {
                break;
            }
            bytes += message.len();
            taken.extend(self.messages.pop_front().map(|(_, message)| message));
        }
        self.bytes -= bytes;
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use futures::task::noop_waker;

    const LIMITS: QueueLimits = QueueLimits {
        count_max: 4,
        bytes_max: 100,
        age_max: Duration::from_secs(10),
        frame_bytes_max: 50,
    };

    fn outbound() -> Arc<Outbound> {
        let outbound = Outbound::new(LIMITS, Arc::default(), Frame::default());
        assert_eq!(next(&outbound), Some(vec![]), "the first frame goes first");
        outbound
    }

    fn message(length: usize) -> Bytes {
        vec![length as u8; length].into()
    }

    /// The lengths of the messages in the next frame; `None` if there is nothing to send.
    fn next(outbound: &Outbound) -> Option<Vec<usize>> {
        match outbound.poll_frame(&mut Context::from_waker(&noop_waker())) {
            Poll::Ready(Some(frame)) => Some(frame.messages.iter().map(Bytes::len).collect()),
            _ => None,
        }
    }

    fn dropped(outbound: &Outbound) -> u64 {
        outbound.counters.dropped.load(Ordering::Relaxed)
    }

    #[test]
    fn frames_are_bounded_and_in_order() {
        let outbound = outbound();
        let now = Instant::now();
        for length in [10, 39, 2, 49] {
            assert!(outbound.push(message(length), now));
        }
        assert_eq!(next(&outbound), Some(vec![10, 39]));
        assert_eq!(next(&outbound), Some(vec![2]), "51 bytes exceed the limit");
        assert_eq!(next(&outbound), Some(vec![49]));
        assert_eq!(next(&outbound), None);
        assert_eq!((outbound.bytes(), dropped(&outbound)), (0, 0));
        assert!(outbound.push(message(500), now), "a large message is sent alone");
        assert!(!outbound.push(message(1), now));
        assert_eq!(next(&outbound), Some(vec![500]));
    }

    #[test]
    fn messages_beyond_the_limit_are_counted() {
        let outbound = outbound();
        let now = Instant::now();
        assert!((0..4).all(|_| outbound.push(message(1), now)));
        assert!(!outbound.push(message(1), now), "the limit is four");
        assert_eq!((dropped(&outbound), outbound.bytes()), (1, 4));
        assert_eq!(next(&outbound), Some(vec![1; 4]));
        assert!(outbound.push(message(60), now));
        assert!(!outbound.push(message(41), now), "101 bytes exceed the limit");
        assert!(outbound.push(message(40), now));
        assert_eq!((dropped(&outbound), outbound.bytes()), (2, 100));
    }

    #[test]
    fn old_messages_are_dropped_first() {
        let outbound = outbound();
        let long_ago = Instant::now();
        assert!((0..4).all(|_| outbound.push(message(1), long_ago)));
        let now = long_ago + LIMITS.age_max;
        assert!(!outbound.push(message(2), now));
        assert!(outbound.push(message(3), now + Duration::from_millis(1)));
        assert_eq!((dropped(&outbound), outbound.bytes()), (5, 3));
        assert_eq!(next(&outbound), Some(vec![3]));
    }

    #[test]
    fn a_closed_queue_counts_its_messages() {
        let outbound = outbound();
        let now = Instant::now();
        assert!(outbound.push(message(1), now));
        assert!(outbound.push(message(2), now));
        outbound.close("first");
        outbound.close("second");
        assert!(!outbound.push(message(3), now));
        assert_eq!((dropped(&outbound), outbound.bytes()), (3, 0));
        assert_eq!(outbound.ended.borrow().as_deref(), Some("first"));
        let polled = outbound.poll_frame(&mut Context::from_waker(&noop_waker()));
        assert_eq!(polled, Poll::Ready(None));
    }
}
