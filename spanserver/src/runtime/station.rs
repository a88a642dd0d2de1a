//! Decides which thread steps a shard (P16). Waking another thread costs more than a short step.
//!
//! ```text
//!   a short call, or a finished sync ── the shard is free, and nothing waits ──▶ step it here
//!                                    └─ otherwise ──▶ inbox ──▶ the shard's thread
//! ```
//! The shard's thread takes events only while it has the lock, so no visitor overtakes one.

use super::mailbox::Mailbox;
use super::meters::micros;
use super::node::Shared;
use super::shard::{Shard, ShardEvent, Stepper};
use super::{ending_on_panic, spawn};
use crate::Input;
use crate::storage::{AT_ONCE_BYTES_MAX, AT_ONCE_ROWS_MAX};
use parking_lot::{Mutex, MutexGuard};
use proto::operation::{Call, Operation, Selection};
use proto::request::Found;
use proto::request::ReadSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Instant;
use txn::direct::DirectRead;
use txn::sizes::Sizes;

/// An event weighs as much as so many keys, besides its own. So a step has at most 512 events.
const EVENT_KEYS: usize = 2;
/// How far into the inbox a step looks for heartbeats and votes.
const OVERTAKEN_MAX: usize = 4_096;
/// A read looks so often whether another one has ended. That takes some tens of microseconds.
const SPINS_MAX: usize = 500;

/// A shard, and the events that wait for it.
#[derive(Default)]
pub(super) struct Station {
    pub inbox: Mailbox<ShardEvent>,
    /// The longest step of the shard's thread, with its waits for a processor or the disk.
    pub longest_step_us: AtomicU64,
    /// See [`Server::owed_bytes`](crate::Server::owed_bytes).
    pub owed_bytes: AtomicU64,
    /// See [`Server::lock_bytes`](crate::Server::lock_bytes).
    pub lock_bytes: AtomicUsize,
    /// `None` while the node has no threads.
    shard: Mutex<Option<Shard>>,
    /// Whether a read has the shard.
    is_read: AtomicBool,
}

impl Station {
    /// Starts the shard's thread. It also runs the timers.
    pub fn start(shared: &Arc<Shared>, index: usize, shard: Shard) -> JoinHandle<()> {
        *shared.stations[index].shard.lock() = Some(shard);
        let shared = shared.clone();
        spawn(format!("{}-shard-{index}", shared.node), move || shared.stations[index].run())
    }

    fn run(&self) {
        loop {
            let mut place = self.shard.lock();
            let Some(shard) = place.as_mut().filter(|shard| !shard.has_failed()) else {
                return drop(place.take());
            };
            let mut events = self.inbox.take(Sizes::REAL.portion_keys, weight);
            events.extend(self.inbox.pick(OVERTAKEN_MAX, overtakes));
            if events.iter().any(|event| matches!(event, ShardEvent::Stop)) {
                for event in events.into_iter().filter(ShardEvent::outlives_crew) {
                    self.inbox.send(event); // for the next crew, if any
                }
                return drop(place.take());
            }
            let began = Instant::now();
            shard.step(events);
            self.longest_step_us.fetch_max(micros(began.elapsed()), Ordering::Relaxed);
            self.owed_bytes.store(shard.server().owed_bytes(), Ordering::Relaxed);
            self.lock_bytes.store(shard.server().lock_bytes(), Ordering::Relaxed);
            let sleep = shard.plan_sleep();
            leave(place);
            self.inbox.wait(sleep);
        }
    }

    /// Answers a read if the shard is free and no event waits. Readers must not starve commits.
    pub fn try_read(&self, read: DirectRead<'_>) -> Option<Found> {
        // Another read is short. Going through the inbox would send all later reads there too.
        for _ in (0..SPINS_MAX).take_while(|_| self.is_read.load(Ordering::Relaxed)) {
            std::hint::spin_loop();
        }
        let (mut place, mut found) =
            (self.shard.try_lock().filter(|_| self.inbox.is_empty())?, None);
        self.is_read.store(true, Ordering::Relaxed);
        ending_on_panic(|| found = place.as_mut().and_then(|shard| shard.try_read(read)));
        drop(place);
        self.is_read.store(false, Ordering::Relaxed);
        found
    }

    /// Steps the shard on this thread, if it is free and no event waits. Otherwise returns the event.
    pub fn visit(&self, event: ShardEvent, stepper: Stepper) -> Option<ShardEvent> {
        let Some(mut place) = self.shard.try_lock() else { return Some(event) };
        let Some(shard) = place.as_mut() else { return Some(event) };
        if !self.inbox.is_empty() {
            return Some(event);
        }
        let mut declined = None;
        ending_on_panic(|| declined = shard.try_step(event, stepper));
        if declined.is_some() {
            return declined;
        }
        let is_needed = shard.needs_its_thread();
        leave(place);
        if is_needed {
            self.inbox.ring();
        }
        None
    }
}

/// The work of an event, in keys (Z1).
fn weight(event: &ShardEvent) -> usize {
    let (keys, bytes) = match event {
        ShardEvent::Envelope(_, envelope) => (0, envelope.message.bulk_bytes()),
        ShardEvent::Request { call, .. } => {
            match (call.operation.writes(), call.operation.selection()) {
                (Some(writes), _) => (
                    writes.rows.len(),
                    writes.rows.iter().flat_map(|row| &row.value).map(|value| value.len()).sum(),
                ),
                (_, Some(Selection::Plain(ReadSet::Keys(keys)))) => (keys.len(), 0),
                (_, Some(Selection::Ranges(read))) => (read.ranges.len(), 0),
                _ => (0, 0),
            }
        }
        _ => (0, 0),
    };
    EVENT_KEYS + keys.max(bytes / (Sizes::REAL.portion_bytes / Sizes::REAL.portion_keys))
}

/// Whether a lease may depend on an event (Z2).
fn overtakes(event: &ShardEvent) -> bool {
    match event {
        ShardEvent::Envelope(_, envelope) => envelope.message.overtakes(),
        event => matches!(event, ShardEvent::Core(Input::Persisted { .. })),
    }
}

/// Frees the shard before it wakes the callers, because their next calls may follow at once.
fn leave(mut place: MutexGuard<'_, Option<Shard>>) {
    let answers = place.as_mut().map(Shard::take_answers).unwrap_or_default();
    drop(place);
    for (responder, answer) in answers {
        let _ = responder.send(answer); // fails when the client is gone
    }
}

/// Whether a caller may step the shard for this call. Commits beside `others` wait in the inbox,
/// because those of one step share their messages.
pub(super) fn is_short(call: &Call, others: usize) -> bool {
    match &call.operation {
        Operation::Commit(_) | Operation::Prepare(_) => {
            let rows = call.operation.writes().map_or(&[][..], |writes| &writes.rows);
            let values = rows.iter().filter_map(|row| row.value.as_ref());
            others == 0
                && rows.len() <= AT_ONCE_ROWS_MAX
                && values.map(|value| value.len()).sum::<usize>() <= AT_ONCE_BYTES_MAX
        }
        operation => match operation.selection() {
            Some(Selection::Plain(ReadSet::Keys(keys))) => keys.len() <= AT_ONCE_ROWS_MAX,
            Some(Selection::Plain(ReadSet::Range { .. })) => true,
            Some(Selection::Ranges(read)) => read.ranges.len() <= AT_ONCE_ROWS_MAX,
            Some(Selection::Plain(_)) | None => false,
        },
    }
}
