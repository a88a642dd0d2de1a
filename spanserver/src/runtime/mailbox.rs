//! A queue for threads. Unlike with a channel, a thread can wait without taking anything, so
//! an empty mailbox means that no event is on its way to a step (P16). It never polls.

use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::time::Duration;

pub(super) struct Mailbox<T> {
    state: Mutex<State<T>>,
    bell: Condvar,
}

struct State<T> {
    items: VecDeque<T>,
    /// Whether the next wait ends at once.
    is_rung: bool,
    is_closed: bool,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Mailbox<T> {
        let state = State { items: VecDeque::new(), is_rung: false, is_closed: false };
        Mailbox { state: Mutex::new(state), bell: Condvar::new() }
    }
}

impl<T> Mailbox<T> {
    /// Adds an item. A closed mailbox drops it, and returns `false`.
    pub fn send(&self, item: T) -> bool {
        let mut state = self.state.lock();
        if state.is_closed {
            return false;
        }
        state.items.push_back(item);
        drop(state);
        self.bell.notify_one();
        true
    }

    pub fn len(&self) -> usize {
        self.state.lock().items.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Ends the current or the next wait.
    pub fn ring(&self) {
        self.state.lock().is_rung = true;
        self.bell.notify_one();
    }

    /// Waits for an item or a ring. Returns `false` if the time has passed without either.
    pub fn wait(&self, limit: Duration) -> bool {
        let mut state = self.state.lock();
        let is_quiet = |state: &mut State<T>| state.items.is_empty() && !state.is_rung;
        let waited = self.bell.wait_while_for(&mut state, is_quiet, limit);
        state.is_rung = false;
        !waited.timed_out()
    }

    /// Waits for an item, and removes it. Several threads may do so.
    pub fn next(&self) -> T {
        let mut state = self.state.lock();
        loop {
            match state.items.pop_front() {
                Some(item) => return item,
                None => self.bell.wait(&mut state),
            }
        }
    }

    /// Removes the first items, until their weights reach `most`.
    pub fn take(&self, most: usize, weight: impl Fn(&T) -> usize) -> Vec<T> {
        let (mut state, mut sum) = (self.state.lock(), 0);
        let last = state.items.iter().position(|item| {
            sum += weight(item);
            sum >= most
        });
        let count = last.map_or(state.items.len(), |last| last + 1);
        state.items.drain(..count).collect()
    }

    /// Removes the chosen ones among the first `count` items.
    pub fn pick(&self, count: usize, is_chosen: impl Fn(&T) -> bool) -> Vec<T> {
        let items = &mut self.state.lock().items;
        let Some(last) = items.iter().take(count).rposition(&is_chosen) else { return Vec::new() };
        let (chosen, others): (Vec<T>, Vec<T>) = items.drain(..=last).partition(is_chosen);
        others.into_iter().rev().for_each(|item| items.push_front(item));
        chosen
    }

    pub fn retain(&self, keep: impl FnMut(&T) -> bool) {
        self.state.lock().items.retain(keep);
    }

    /// Drops all items, and those that are sent later.
    pub fn close(&self) {
        self.state.lock().is_closed = true;
        drop(self.take(1, |_| 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_takes_nothing_and_a_ring_ends_one_wait() {
        let mailbox = Mailbox::default();
        assert!(mailbox.send(1) && mailbox.send(2));
        assert!(mailbox.wait(Duration::MAX));
        assert_eq!((mailbox.take(1, |_| 1), mailbox.take(9, |_| 1)), (vec![1], vec![2]));
        mailbox.ring();
        assert!(mailbox.wait(Duration::MAX) && !mailbox.wait(Duration::ZERO));
        mailbox.send(3);
        mailbox.close();
        assert!(!mailbox.send(4) && mailbox.is_empty());
    }
}
