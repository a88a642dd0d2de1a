//! One polling round, with its requests and the best answer from each master.

use super::MasterKind;
use crate::Verdict;
use crate::bound::{Synchronization, drift_ns};
use rand::RngExt;

/// A request to a master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ask {
    /// Index of the master in the configuration.
    pub master: usize,
    /// The request id, which the answer echoes.
    pub id: u64,
}

/// A master's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// Index of the master in the configuration. The receiver must check that the answer comes from
    /// this master.
    pub master: usize,
    /// The request id, from [`Ask::id`].
    pub id: u64,
    /// Local time at which the answer arrived, in nanoseconds.
    pub received_ns: u64,
    /// The master's time source.
    pub kind: MasterKind,
    /// The earliest and latest time that the master reported, in nanoseconds since the epoch.
    /// `None` if the master does not know the time.
    pub content: Option<(u64, u64)>,
}

/// How a round has ended. All its intervals refer to one local time.
#[derive(Clone, Debug)]
pub struct Vote {
    /// The local time of its end.
    pub ended_ns: u64,
    /// Each master's interval, with the round trip added.
    pub answers: Vec<(Option<Synchronization>, Verdict)>,
    /// The interval that the daemon has believed.
    pub agreed: Option<Synchronization>,
    /// Whether a majority of the masters has agreed.
    pub has_majority: bool,
}

impl Vote {
    /// Whether the daemon has believed the span of masters that disagree.
    pub fn is_span(&self) -> bool {
        self.agreed.is_some() && !self.has_majority
    }
}

/// The best answer from one master in this round; see [`Round::add`].
#[derive(Clone, Copy, Debug)]
pub(super) struct BestAnswer {
    pub received_ns: u64,
    pub delay_ns: u64,
    pub kind: MasterKind,
    /// The time that the master reported, as in [`Answer::content`]. The earliest time is never
    /// above the latest.
    pub content: Option<(u64, u64)>,
}

/// One polling round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    /// The requests, and the local time at which each was sent.
    requests: Vec<(Ask, u64)>,
    best: Vec<Option<BestAnswer>>,
    again_at_ns: Option<u64>,
    ends_at_ns: u64,
}

impl Round {
    pub fn new(masters: usize, local_ns: u64, answer_within_ns: u64) -> Round {
        Round {
            requests: Vec::new(),
            best: vec![None; masters],
            again_at_ns: Some(local_ns.saturating_add(answer_within_ns / 2)),
            ends_at_ns: local_ns.saturating_add(answer_within_ns),
        }
    }

    pub fn ask_all(&mut self, local_ns: u64, rng: &mut impl RngExt) -> Vec<Ask> {
        self.ask(local_ns, rng, |_| true)
    }

    /// Retries the silent masters halfway through the round, in case a datagram was lost.
    pub fn ask_again(&mut self, local_ns: u64, rng: &mut impl RngExt) -> Vec<Ask> {
        if self.again_at_ns.is_none_or(|at_ns| local_ns < at_ns) {
            return Vec::new();
        }
        self.again_at_ns = None;
        self.ask(local_ns, rng, |best| best.is_none())
    }

    fn ask(
        &mut self,
        local_ns: u64,
        rng: &mut impl RngExt,
        predicate: impl Fn(&Option<BestAnswer>) -> bool,
    ) -> Vec<Ask> {
        let masters = self.best.iter().enumerate().filter(|(_, best)| predicate(best));
        let asks: Vec<Ask> = masters.map(|(master, _)| Ask { master, id: rng.random() }).collect();
        self.requests.extend(asks.iter().map(|ask| (*ask, local_ns)));
        asks
    }

    /// Stores an answer if it belongs to this round and is better than the one already stored for
    /// that master. An answer that contains a time beats one that does not. Otherwise, the shorter
    /// round trip wins.
    pub fn add(&mut self, answer: Answer) {
        let Answer { master, id, received_ns, kind, content } = answer;
        let request = self.requests.iter().find(|(ask, _)| (ask.master, ask.id) == (master, id));
        let Some((_, asked_ns)) = request.copied() else { return };
        let delay_ns = received_ns.saturating_sub(asked_ns);
        let content = content.filter(|(earliest, latest)| earliest <= latest);
        let better = |best: BestAnswer| match (best.content, content) {
            (None, Some(_)) => true,
            (Some(_), None) => false,
            _ => delay_ns < best.delay_ns,
        };
        if self.best[master].is_some_and(|best| !better(best)) {
            return;
        }
        self.best[master] = Some(BestAnswer { received_ns, delay_ns, kind, content });
    }

    pub fn best(&self, master: usize) -> Option<&BestAnswer> {
        self.best[master].as_ref()
    }

    pub fn is_over(&self, local_ns: u64) -> bool {
        local_ns >= self.ends_at_ns || self.best.iter().all(Option::is_some)
    }

    pub fn wake_at_ns(&self) -> u64 {
        self.again_at_ns.unwrap_or(self.ends_at_ns)
    }

    /// Returns the local time at which the last of the stored answers arrived.
    pub fn answered_ns(&self) -> Option<u64> {
        self.best.iter().flatten().map(|best| best.received_ns).max()
    }

    /// Returns the bounds on absolute time that each master's answer implies at local time `at_ns`,
    /// assuming that the local clock drifts by at most `drift_ppm`.
    pub fn times(&self, at_ns: u64, drift_ppm: u32) -> Vec<Option<Synchronization>> {
        let time = |best: &BestAnswer| {
            let (earliest_ns, latest_ns) = best.content?;
            // Add a nanosecond, because the send and receive times were rounded down.
            let trip_ns = best.delay_ns.saturating_add(drift_ns(best.delay_ns, drift_ppm) + 1);
            let latest_ns = latest_ns.saturating_add(trip_ns);
            let then = Synchronization::new(best.received_ns, earliest_ns, latest_ns);
            Some(then.at(at_ns, drift_ppm))
        };
        self.best.iter().map(|best| best.as_ref().and_then(time)).collect()
    }
}
