//! Fault injection for this process's messages and calls.
//!
//! A rule ([`LinkFault`]) applies to messages that this process *sends*, so it affects one
//! direction. To partition two processes completely, set a rule in each of them. A rule never
//! closes a link, because the link also carries messages in the other direction. The decisions are
//! random, but reproducible: they depend only on a seed and the order of the messages.
//!
//! | fault | message on a link | call to a node |
//! |---|---|---|
//! | drop | not sent | gets no reply; with 1000 ‰ no connection is made either |
//! | duplicate | sent twice | – |
//! | reorder | delayed, while later ones pass it | – |
//! | delay, jitter | delayed, together with later ones | starts later |

use parking_lot::Mutex;
use proto::NodeId;
use proto::control::LinkFault;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use truetime::SeededRng;

/// The additional delay of a reordered message.
const REORDER: Duration = Duration::from_millis(20);
/// A probability of 100 %, in thousandths.
const PERMILLE: u32 = 1_000;

/// A process's fault injection rules for its links and calls.
#[derive(Debug)]
pub struct Faults {
    seed: u64,
    /// Whether any rule is set. If not, sending a message only checks this flag and takes no lock.
    active: AtomicBool,
    rules: Mutex<BTreeMap<NodeId, Rule>>,
}

#[derive(Debug)]
struct Rule {
    fault: LinkFault,
    rng: SeededRng,
    /// The time at which the previous message is due to be sent. Later messages are not sent
    /// earlier, so that delays do not reorder messages.
    due: Option<Instant>,
}

/// What happens to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Treatment {
    /// The message is lost.
    Lost,
    /// The message is sent.
    Sent {
        /// The number of copies: 1 or 2.
        copies: u32,
        /// When to send the message. `None` means immediately.
        due: Option<Instant>,
    },
}

impl Faults {
    /// Creates an empty set of rules.
    pub fn new(seed: u64) -> Faults {
        Faults { seed, active: AtomicBool::new(false), rules: Mutex::default() }
    }

    /// Replaces all rules. Rules without any fault are ignored.
    pub fn set(&self, faults: Vec<LinkFault>) {
        let mut rules = self.rules.lock();
        rules.clear();
        for fault in faults {
            let harmless = LinkFault { to: fault.to, ..LinkFault::default() };
            if fault != harmless {
                let seed = self.seed ^ u64::from(fault.to.0).wrapping_mul(0x9e37_79b9_7f4a_7c15);
                let rng = SeededRng::seed_from_u64(seed);
                rules.insert(fault.to, Rule { fault, rng, due: None });
            }
        }
        self.active.store(!rules.is_empty(), Ordering::Release);
    }

    /// Returns the current rules.
    pub fn rules(&self) -> Vec<LinkFault> {
        self.rules.lock().values().map(|rule| rule.fault.clone()).collect()
    }

    /// Decides whether, when and how many times the next message to a node is sent.
    pub(crate) fn message(&self, to: NodeId, now: Instant) -> Treatment {
        let sent = Treatment::Sent { copies: 1, due: None };
        let mut treatment = self.with(to, |rule| rule.message(now)).unwrap_or(sent);
        if let (Treatment::Sent { due, .. }, Some(delay)) = (&mut treatment, crate::delays::to(to))
        {
            *due = Some(due.unwrap_or(now) + delay);
        }
        treatment
    }

    /// Decides what happens to the next call to a node. Returns the call's delay, or `None` if the
    /// call is lost.
    pub(crate) fn call(&self, to: NodeId) -> Option<Duration> {
        self.with(to, Rule::call).unwrap_or(Some(Duration::ZERO))
    }

    fn with<T>(&self, to: NodeId, decide: impl FnOnce(&mut Rule) -> T) -> Option<T> {
        if !self.active.load(Ordering::Acquire) {
            return None;
        }
        self.rules.lock().get_mut(&to).map(decide)
    }
}

impl Rule {
    fn draw(&mut self, permille: u32) -> bool {
        self.rng.random_range(0..PERMILLE) < permille
    }

    fn delay(&mut self) -> Duration {
        let jitter_us = self.rng.random_range(0..=u64::from(self.fault.jitter_ms) * 1_000);
        Duration::from_millis(self.fault.delay_ms.into()) + Duration::from_micros(jitter_us)
    }

    fn message(&mut self, now: Instant) -> Treatment {
        // Always draw all random values, even for a message that is dropped. That way, changing one
        // probability does not change the other decisions.
        let drop = self.draw(self.fault.drop_permille);
        let duplicate = self.draw(self.fault.duplicate_permille);
        let reorder = self.draw(self.fault.reorder_permille);
        let delay = self.delay();
        if drop {
            return Treatment::Lost;
        }
        let copies = if duplicate { 2 } else { 1 };
        if reorder {
            return Treatment::Sent { copies, due: Some(now + delay + REORDER) };
        }
        let due = self.due.filter(|due| *due > now).unwrap_or(now).max(now + delay);
        self.due = Some(due);
        Treatment::Sent { copies, due: (due > now).then_some(due) }
    }

    fn call(&mut self) -> Option<Duration> {
        let drop = self.draw(self.fault.drop_permille);
        let delay = self.delay();
        (!drop).then_some(delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TO: NodeId = NodeId(2);

    fn faults(fault: LinkFault) -> Faults {
        let faults = Faults::new(7);
        faults.set(vec![LinkFault { to: TO, ..fault }]);
        faults
    }

    fn fates(fault: LinkFault, count: usize, now: Instant) -> Vec<Treatment> {
        let faults = faults(fault);
        (0..count).map(|_| faults.message(TO, now)).collect()
    }

    #[test]
    fn without_rules_nothing_happens() {
        let faults = Faults::new(7);
        let now = Instant::now();
        let sent = Treatment::Sent { copies: 1, due: None };
        assert_eq!(faults.message(TO, now), sent);
        assert_eq!(faults.call(TO), Some(Duration::ZERO));
        faults.set(vec![LinkFault { to: TO, drop_permille: 1_000, ..LinkFault::default() }]);
        assert_eq!(faults.message(TO, now), Treatment::Lost);
        assert_eq!(faults.message(NodeId(3), now), sent, "a rule is for one node");
        faults.set(vec![LinkFault { to: TO, ..LinkFault::default() }]);
        assert_eq!(faults.rules(), [], "a rule without a fault is ignored");
        assert_eq!(faults.message(TO, now), sent);
    }

    #[test]
    fn the_same_seed_decides_the_same() {
        let now = Instant::now();
        let fault = LinkFault {
            drop_permille: 300,
            duplicate_permille: 200,
            reorder_permille: 100,
            jitter_ms: 9,
            ..LinkFault::default()
        };
        let fates = |seed| {
            let faults = Faults::new(seed);
            faults.set(vec![LinkFault { to: TO, ..fault.clone() }]);
            (0..500).map(|_| faults.message(TO, now)).collect::<Vec<_>>()
        };
        assert_eq!(fates(1), fates(1));
        assert_ne!(fates(1), fates(2));
    }

    #[test]
    fn probabilities_are_thousandths() {
        let now = Instant::now();
        let count = |fault, predicate: fn(&Treatment) -> bool| {
            fates(fault, 10_000, now).iter().filter(|fate| predicate(fate)).count()
        };
        let dropped = LinkFault { drop_permille: 100, ..LinkFault::default() };
        let lost = count(dropped, |fate| *fate == Treatment::Lost);
        assert!((900..1_100).contains(&lost), "{lost}");
        let twice = LinkFault { duplicate_permille: 250, ..LinkFault::default() };
        let twice = count(twice, |fate| matches!(fate, Treatment::Sent { copies: 2, .. }));
        assert!((2_300..2_700).contains(&twice), "{twice}");
        let cut = LinkFault { drop_permille: 1_000, ..LinkFault::default() };
        assert_eq!(count(cut.clone(), |fate| *fate == Treatment::Lost), 10_000);
        assert!((0..100).all(|_| faults(cut.clone()).call(TO).is_none()));
    }

    #[test]
    fn jitter_keeps_the_order_and_reordering_does_not() {
        let now = Instant::now();
        let dues = |reorder_permille| {
            let fault =
                LinkFault { delay_ms: 50, jitter_ms: 10, reorder_permille, ..LinkFault::default() };
            let due = |fate| match fate {
                Treatment::Sent { due: Some(due), .. } => due,
                fate => panic!("{fate:?}"),
            };
            fates(fault, 200, now).into_iter().map(due).collect::<Vec<_>>()
        };
        let delayed = dues(0);
        assert!(delayed.is_sorted());
        let least = Duration::from_millis(50);
        let most = Duration::from_millis(60);
        assert!(delayed.iter().all(|due| (least..=most).contains(&(*due - now))));
        assert!(!dues(300).is_sorted());
    }
}
