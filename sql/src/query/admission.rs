//! Lets only a few long statements compute at once, so that these finish in time (Y17).
//!
//! ```text
//!   first turn ──▶ waits for a slot ──▶ computes ──▶ waits for a lock or its reader
//!   needs none        │ too long           ▲                │ gives up its slot
//!                     ▼                    └── goes first ──┘
//!                  refused
//! ```
//! Waiters are served in order. Under overload the newest is next, because the client of an old one
//! has probably given up. Statements that have computed for long take turns in a second set of slots,
//! so that they do not keep out shorter ones. A statement with a low priority takes only a slot that no other
//! one waits for, and is never refused.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tables::{Code, Error, Result};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// A server is overloaded if it has this many waiters for each slot.
const WAITERS_PER_SLOT: usize = 4;

/// The times of admission.
struct Waits {
    /// How long a new statement waits under overload.
    overloaded: Duration,
    /// How long it waits otherwise.
    longest: Duration,
    /// A statement is old this long after its first slot.
    old_after: Duration,
}

impl Default for Waits {
    fn default() -> Waits {
        let [overloaded, longest, old_after] = [500, 20_000, 2_000].map(Duration::from_millis);
        Waits { overloaded, longest, old_after }
    }
}

/// How a statement waits for its first slot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    High,
    Low,
    /// Low, but others may wait for the locks of its transaction. It queues with them, and is never refused.
    Inherited,
}

/// The slots of a process.
#[derive(Default)]
pub(crate) struct Admission {
    /// With 0, every statement computes at once.
    slots: AtomicUsize,
    waits: Waits,
    /// Whether the process was overloaded at the last change of the state.
    was_overloaded: AtomicBool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    last_id: u64,
    /// The statements with a slot, each with the time of its first one.
    holders: BTreeMap<u64, Instant>,
    old: VecDeque<Waiter>,
    /// The other waiters that have had a slot.
    started: VecDeque<Waiter>,
    fresh: VecDeque<Waiter>,
    /// The waiters with a low priority, unless they have begun and others may wait for their locks.
    low: VecDeque<Waiter>,
    refused: u64,
    last_refusal: Option<Instant>,
}

struct Waiter {
    id: u64,
    first_slot: Option<Instant>,
    has_locks: bool,
    admit: oneshot::Sender<()>,
}

/// How the slots of a process are used.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    /// The statements that wait for a slot.
    pub waiting: usize,
    /// The statements that were refused.
    pub refused: u64,
    /// The time since the last refusal.
    pub since_refusal: Option<Duration>,
}

impl Admission {
    pub fn set_slots(&self, slots: usize) {
        self.slots.store(slots, Relaxed);
    }

    pub fn load(&self) -> Load {
        let state = self.state.lock();
        let since_refusal = state.last_refusal.map(|at| at.elapsed());
        Load {
            waiting: state.old.len() + state.started.len() + state.fresh.len() + state.low.len(),
            refused: state.refused,
            since_refusal,
        }
    }

    /// A statement's ticket, unless the process has no limit.
    pub fn ticket(self: &Arc<Self>, has_locks: bool, priority: Priority) -> Option<Ticket> {
        (self.slots.load(Relaxed) > 0).then(|| Ticket {
            admission: self.clone(),
            id: OnceLock::new(),
            has_locks,
            priority,
            has_slot: false.into(),
            first_slot: tokio::sync::Mutex::default(),
        })
    }

    fn is_overloaded(&self, state: &State) -> bool {
        state.fresh.len() > WAITERS_PER_SLOT * self.slots.load(Relaxed)
    }

    fn is_old(&self, first_slot: Instant) -> bool {
        first_slot.elapsed() >= self.waits.old_after
    }

    /// Gives the free slots to waiters.
    fn admit(&self, state: &mut State) {
        while let Some(Waiter { id, first_slot, admit, .. }) = self.next(state) {
            if admit.send(()).is_ok() {
                state.holders.insert(id, first_slot.unwrap_or_else(Instant::now));
            }
        }
        self.was_overloaded.store(self.is_overloaded(state), Relaxed);
    }

    /// Takes the waiter that gets a free slot.
    fn next(&self, state: &mut State) -> Option<Waiter> {
        let slots = self.slots.load(Relaxed);
        let old = state.holders.values().filter(|first| self.is_old(**first)).count();
        if old < slots && !state.old.is_empty() {
            state.old.pop_front()
        } else if state.holders.len() - old >= slots {
            None
        } else if !state.started.is_empty() {
            state.started.pop_front()
        } else if old + state.old.len() > WAITERS_PER_SLOT * slots {
            None // more of them would only delay each other
        } else if state.fresh.is_empty() {
            let has_room = |waiter: &Waiter| {
                old < slots || !waiter.first_slot.is_some_and(|first| self.is_old(first))
            };
            state.low.remove(state.low.iter().position(has_room)?)
        } else if self.is_overloaded(state) {
            let holder = state.fresh.iter().rposition(|waiter| waiter.has_locks);
            state.fresh.remove(holder.unwrap_or(state.fresh.len() - 1))
        } else {
            let holder = state.fresh.iter().position(|waiter| waiter.has_locks);
            state.fresh.remove(holder.unwrap_or(0))
        }
    }
}

/// One statement's claim to a slot. Dropping it frees the slot.
pub(crate) struct Ticket {
    admission: Arc<Admission>,
    /// Drawn when the statement first asks.
    id: OnceLock<u64>,
    has_locks: bool,
    priority: Priority,
    has_slot: AtomicBool,
    /// Locked while one part of the statement waits for all of them.
    first_slot: tokio::sync::Mutex<Option<Instant>>,
}

impl Ticket {
    /// Waits for a slot, unless the statement is young and has one.
    pub async fn turn(&self) -> Result<()> {
        let admission = &*self.admission;
        let mut first_slot = self.first_slot.lock().await;
        let is_old = first_slot.is_some_and(|first| admission.is_old(first));
        if self.has_slot.load(Relaxed) && !is_old {
            return Ok(());
        }
        self.rest();
        let ((admit, mut admitted), asked) = (oneshot::channel(), Instant::now());
        let id = {
            let mut state = admission.state.lock();
            state.last_id += 1;
            let id = *self.id.get_or_init(|| state.last_id);
            let is_low = self.priority == Priority::Low;
            let queue = match (is_old, first_slot.is_some()) {
                (_, has_begun) if is_low && !(has_begun && self.has_locks) => &mut state.low,
                (true, _) => &mut state.old,
                (false, true) => &mut state.started,
                (false, false) => &mut state.fresh,
            };
            queue.push_back(Waiter {
                id,
                first_slot: *first_slot,
                has_locks: self.has_locks,
                admit,
            });
            admission.admit(&mut state);
            id
        };
        while timeout(admission.waits.overloaded, &mut admitted).await.is_err() {
            let mut state = admission.state.lock();
            admission.admit(&mut state); // holders have grown old
            let is_hopeless = self.priority == Priority::High
                && (admission.is_overloaded(&state) || asked.elapsed() > admission.waits.longest);
            if let Some(at) = state.fresh.iter().position(|waiter| waiter.id == id && is_hopeless) {
                state.fresh.remove(at);
                state.refused += 1;
                state.last_refusal = Some(Instant::now());
                let message = "the server is overloaded, and has refused the statement";
                return Err(Error::new(Code::Overloaded, message).with_hint("try again later"));
            }
        }
        first_slot.get_or_insert_with(Instant::now);
        self.has_slot.store(true, Relaxed);
        Ok(())
    }

    /// Under overload, the first turns of refused statements would use up the processors.
    pub fn must_wait(&self) -> bool {
        self.admission.was_overloaded.load(Relaxed) && !self.has_slot.load(Relaxed)
    }

    /// Gives up the slot until the next turn.
    pub fn rest(&self) {
        if self.has_slot.swap(false, Relaxed) {
            self.leave();
        }
    }

    fn leave(&self) {
        let Some(id) = self.id.get() else { return };
        let mut state = self.admission.state.lock();
        state.holders.remove(id);
        state.old.retain(|waiter| !waiter.admit.is_closed());
        state.started.retain(|waiter| !waiter.admit.is_closed());
        state.fresh.retain(|waiter| !waiter.admit.is_closed());
        state.low.retain(|waiter| !waiter.admit.is_closed());
        self.admission.admit(&mut state);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use futures::future::join_all;

    const NEVER: Duration = Duration::from_secs(86_400);
    const SOON: Duration = Duration::from_millis(1);

    fn tickets(
        count: usize,
        longest: Duration,
        old_after: Duration,
    ) -> (Arc<Admission>, Vec<Ticket>) {
        let waits = Waits { overloaded: SOON, longest, old_after };
        let admission = Arc::new(Admission { waits, ..Admission::default() });
        admission.set_slots(1);
        let tickets =
            (0..count).map(|_| admission.ticket(false, Priority::High).unwrap()).collect();
        (admission, tickets)
    }

    #[tokio::test]
    async fn waiters_go_in_order_after_started_statements_and_lock_holders() {
        let (admission, all) = tickets(3, NEVER, NEVER);
        let locker = admission.ticket(true, Priority::High).unwrap();
        all[0].turn().await.unwrap();
        let mut waiting = [&all[1], &all[2], &locker].map(|ticket| ticket.turn().boxed());
        assert!(waiting.iter_mut().all(|turn| turn.now_or_never().is_none()));
        for (holder, next) in [(&all[0], 2), (&locker, 0), (&all[1], 1)] {
            holder.rest();
            assert_eq!((&mut waiting[next]).now_or_never(), Some(Ok(())));
        }
        assert_eq!(admission.load().waiting, 0);
    }

    #[tokio::test]
    async fn under_overload_the_newest_is_next_and_the_oldest_are_refused() {
        let (admission, all) = tickets(11, NEVER, NEVER);
        all[0].turn().await.unwrap();
        let mut waiting = Vec::from_iter(all[1..].iter().map(|ticket| ticket.turn().boxed()));
        assert!(waiting.iter_mut().all(|turn| turn.now_or_never().is_none()));
        assert!(all[1].must_wait() && !all[0].must_wait());
        all[0].rest();
        assert_eq!(waiting.pop().unwrap().now_or_never(), Some(Ok(())));
        let refusals = join_all(waiting.drain(..5)).await;
        assert!(refusals.iter().all(|turn| turn.as_ref().unwrap_err().code() == Code::Overloaded));
        assert_eq!((admission.load().refused, admission.load().waiting), (5, 4));
    }

    #[tokio::test]
    async fn a_low_priority_yields_and_is_never_refused() {
        let (admission, all) = tickets(3, SOON, NEVER);
        let [low, locker] =
            [false, true].map(|has_locks| admission.ticket(has_locks, Priority::Low).unwrap());
        all[0].turn().await.unwrap();
        let mut waiting = [&low, &locker].map(|ticket| ticket.turn().boxed());
        assert!(waiting.iter_mut().all(|turn| turn.now_or_never().is_none()));
        assert_eq!(all[1].turn().await.unwrap_err().code(), Code::Overloaded);
        let mut later = all[2].turn().boxed();
        assert_eq!((&mut later).now_or_never(), None);
        let [mut low_turn, locker_turn] = waiting;
        all[0].rest();
        assert_eq!((later.await, (&mut low_turn).now_or_never()), (Ok(()), None));
        all[2].rest();
        assert_eq!(low_turn.await, Ok(()));
        low.rest();
        assert_eq!((locker_turn.await, admission.load().refused), (Ok(()), 1));
    }

    #[tokio::test]
    async fn a_low_priority_does_not_yield_while_it_holds_locks() {
        let (admission, all) = tickets(3, SOON, NEVER);
        let holder = admission.ticket(true, Priority::Inherited).unwrap();
        all[0].turn().await.unwrap();
        let mut turn = holder.turn().boxed();
        let refused = futures::future::select(&mut turn, all[1].turn().boxed()).await;
        assert!(matches!(refused, futures::future::Either::Right((Err(_), _))));
        drop(refused);
        let mut later = all[2].turn().boxed();
        assert_eq!(((&mut turn).now_or_never(), (&mut later).now_or_never()), (None, None));
        all[0].rest();
        assert_eq!((turn.await, admission.load().refused), (Ok(()), 1));
    }

    #[tokio::test]
    async fn a_statement_with_locks_can_be_refused_before_its_first_slot() {
        let (admission, all) = tickets(1, SOON, NEVER);
        all[0].turn().await.unwrap();
        let locker = admission.ticket(true, Priority::High).unwrap();
        assert_eq!(locker.turn().await.unwrap_err().code(), Code::Overloaded);
    }

    #[tokio::test]
    async fn old_statements_take_turns_and_let_some_more_in() {
        let (admission, mut all) = tickets(WAITERS_PER_SLOT + 2, SOON, Duration::ZERO);
        let last = all.pop().unwrap();
        for ticket in &all {
            assert_eq!(ticket.turn().now_or_never(), Some(Ok(())));
        }
        assert_eq!(last.turn().await.unwrap_err().code(), Code::Overloaded);
        all.truncate(2);
        let mut first = all[0].turn().boxed();
        assert_eq!((&mut first).now_or_never(), None);
        let mut second = all[1].turn().boxed();
        assert_eq!(((&mut second).now_or_never(), first.now_or_never()), (None, Some(Ok(()))));
        assert_eq!((last.turn().now_or_never(), admission.load().waiting), (Some(Ok(())), 1));
    }
}
