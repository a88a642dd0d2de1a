//! A client-side clock that asks the database nodes for the time.
//!
//! A node replies with an interval that contained absolute time when the reply was created (T1). On
//! the client's local clock, that moment lies between sending the request and receiving the reply:
//!
//! ```text
//!   local clock   ──┬── request is sent ─────────── answer arrives ──►
//!                   │      └───────── [e, l] was valid ──┘
//!   as of the question:  not before  e − round trip,  not after  l
//! ```
//!
//! As the diagram shows, ε includes half the round trip. It then grows at the applied drift rate
//! (T3). Older answers remain valid, so the clock intersects each new answer with the known bound.
//!
//! ## Wrong answers
//! The clock uses one node at a time. A database client has to trust the servers anyway, because a
//! server with a wrong clock breaks external consistency whether or not the client detects it (T6).
//! If two answers contradict each other, at least one of them is wrong. Until two consecutive
//! answers agree again, the clock returns an interval that covers both, or no bound if that
//! interval is too wide (T5).

use super::host::{self, Bracket};
use super::machine::Mark;
use super::steered::{Oscillator, Steered};
use crate::bound::{Bound, Known, Synchronization};
use crate::clock::{MasterSeen, Sources, Verdict};
use crate::{Clock, ClockError, Interval, Reading, Status};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The provider's name.
const PROVIDER: &str = "nodes";

/// The configuration of a [`Nodes`] clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodesConfig {
    /// The maximum drift of `CLOCK_BOOTTIME` between answers, in microseconds per second (T3).
    pub drift_ppm: u32,
    /// How long the clock can go without an answer before it enters holdover, in milliseconds.
    pub holdover_after_ms: u64,
    /// The maximum valid ε, in milliseconds.
    pub epsilon_max_ms: u64,
}

impl Default for NodesConfig {
    fn default() -> NodesConfig {
        // The oscillator may be off by 200 µs/s, and the kernel may slew the clock by 500 µs/s
        // more.
        NodesConfig { drift_ppm: 700, holdover_after_ms: 5_000, epsilon_max_ms: 500 }
    }
}

/// A clock that asks the nodes for the time. ε includes half the round trip, and then grows at the
/// applied drift rate (T3). If two answers contradict each other, the interval covers both until a
/// later answer confirms the newer one (T5). Clones share their state.
#[derive(Clone, Debug)]
pub struct Nodes {
    config: NodesConfig,
    steered: Steered,
    state: Arc<Mutex<State>>,
}

/// The state that the clones of a [`Nodes`] clock share.
#[derive(Debug, Default)]
struct State {
    last: Option<Synchronization>,
    /// The state of the machine before the last request.
    mark: Mark,
    /// The node that gave the last answer.
    from: String,
    /// The number of answers that contradicted the previous answer.
    contradictions: u64,
}

/// A request in flight; see [`Nodes::ask`].
#[derive(Clone, Copy, Debug)]
pub struct Asked {
    mark: Mark,
    before_ns: u64,
}

impl Nodes {
    /// Creates a clock without a bound.
    pub fn new(config: NodesConfig) -> Nodes {
        let steered = Steered::new(PROVIDER, Oscillator::Boot);
        Nodes { config, steered, state: Arc::default() }
    }

    /// Marks the start of a request. Call it before the request is sent.
    pub fn ask(&self) -> Asked {
        Asked { mark: self.steered.mark(), before_ns: host::boot_ns() }
    }

    /// Processes the interval `answer` reported by node `from`. If the machine was interrupted
    /// since the request, this answer and all older ones are discarded.
    pub fn take(&self, request: Asked, from: &str, answer: Interval) {
        let Asked { mark, before_ns } = request;
        let interrupted = mark.check(&self.steered.mark());
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if interrupted.is_err() || state.mark.check(&mark).is_err() {
            state.last = None;
        }
        state.mark = mark;
        drop(state);
        if let Err(reason) = interrupted {
            return self.steered.publish_since(mark, Bound::none(reason));
        }
        self.update(from, &Bracket { before_ns, value: answer, after_ns: host::boot_ns() });
    }

    fn update(&self, from: &str, answer: &Bracket<Interval>) {
        let ns = |at: crate::Timestamp| at.micros().saturating_mul(1_000);
        let drift_ppm = self.config.drift_ppm;
        let earliest_ns = ns(answer.value.earliest());
        let latest_ns = ns(answer.value.latest());
        let new = answer.synchronization(earliest_ns, latest_ns, drift_ppm);
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let before = state.last.map(|last| last.at(new.local_ns, drift_ppm));
        let (known, verdict) = match before.map(|before| (before, before.intersect(&new))) {
            None => (Ok(new), Verdict::Accepted),
            Some((_, Some(both))) => (Ok(both), Verdict::Accepted),
            Some((before, None)) => {
                state.contradictions += 1;
                let known = self.cover_both(before, new, &state.from, from);
                (known, Verdict::NoMajority)
            }
        };
        // The next answer is compared with `state.last`. After a contradiction, that is the new
        // answer alone, not the interval that covers both answers.
        state.last =
            Some(if verdict == Verdict::Accepted { known.clone().unwrap_or(new) } else { new });
        from.clone_into(&mut state.from);
        let bound = match known {
            Ok(since) => Bound {
                known: Known::Since(since),
                drift_ppm,
                holdover_after_ns: self.config.holdover_after_ms.saturating_mul(1_000_000),
                epsilon_max_ns: self.epsilon_max_ns(),
            },
            Err(reason) => Bound::without(Status::Broken, reason),
        };
        self.steered.publish_since(state.mark, bound);
        self.report_source(&state, &new, before, answer, verdict);
    }

    /// Returns an interval that covers two contradictory answers, because either may be right.
    fn cover_both(
        &self,
        before: Synchronization,
        new: Synchronization,
        earlier: &str,
        later: &str,
    ) -> Result<Synchronization, String> {
        let hull = Synchronization::new(
            new.local_ns,
            before.earliest_ns.min(new.earliest_ns),
            before.latest_ns.max(new.latest_ns),
        );
        if hull.epsilon_ns() <= self.epsilon_max_ns() {
            return Ok(hull);
        }
        let gap_ns = before.earliest_ns.max(new.earliest_ns) - before.latest_ns.min(new.latest_ns);
        Err(format!(
            "the times of {later} and, before it, {earlier} are at least {} ms apart",
            gap_ns / 1_000_000
        ))
    }

    fn epsilon_max_ns(&self) -> u64 {
        self.config.epsilon_max_ms.saturating_mul(1_000_000)
    }

    fn report_source(
        &self,
        state: &State,
        new: &Synchronization,
        before: Option<Synchronization>,
        answer: &Bracket<Interval>,
        verdict: Verdict,
    ) {
        let middle = |of: &Synchronization| of.earliest_ns.midpoint(of.latest_ns);
        let name = match state.contradictions {
            0 => state.from.clone(),
            count => format!("{} ({count} contradictions so far)", state.from),
        };
        let seen = MasterSeen {
            name,
            kind: Some("node".to_owned()),
            offset_ns: before.map(|before| middle(new).wrapping_sub(middle(&before)) as i64),
            delay_ns: Some(answer.width_ns()),
            uncertainty_ns: Some(answer.value.epsilon_us().saturating_mul(1_000)),
            answered_ago: None,
            verdict,
        };
        self.steered.tell(Sources {
            drift_applied_ppm: Some(f64::from(self.config.drift_ppm)),
            drift_measured_ppm: None,
            synchronized_ago: None,
            masters: vec![seen],
        });
    }
}

impl Clock for Nodes {
    fn read(&self) -> Result<Reading, ClockError> {
        self.steered.read()
    }

    fn sources(&self) -> Sources {
        let mut sources = self.steered.sources();
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let since = state.last.map(|last| host::boot_ns().saturating_sub(last.local_ns));
        sources.synchronized_ago = since.map(Duration::from_nanos);
        sources
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;
    use crate::providers::vm_clock::page;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    const MS: u64 = 1_000_000;

    fn interval(earliest_us: u64, latest_us: u64) -> Interval {
        Interval::new(Timestamp::from_micros(earliest_us), Timestamp::from_micros(latest_us))
    }

    /// Returns the interval of `clock` at local time `local_ns`.
    fn at(clock: &Nodes, local_ns: u64) -> Result<Interval, ClockError> {
        let bound = clock.steered.bound();
        bound.read(local_ns, PROVIDER).map(|reading| reading.interval)
    }

    #[test]
    fn the_round_trip_is_part_of_the_bound() {
        let clock = Nodes::new(NodesConfig::default());
        let before_ns = 1_000 * MS;
        let after_ns = 1_010 * MS;
        clock.update("n1", &Bracket { before_ns, value: interval(5_000_000, 5_000_100), after_ns });
        let then = at(&clock, before_ns).unwrap();
        // The round trip took 10 ms, in which the local clock may have drifted by 700 µs/s.
        assert_eq!(then.earliest().micros(), 5_000_000 - 10_000 - 8);
        assert_eq!(then.latest().micros(), 5_000_100);
        let later = at(&clock, before_ns + 1_000 * MS).unwrap();
        assert_eq!(later.latest().micros(), 6_000_100 + 701, "T3");
    }

    #[test]
    fn without_an_answer_there_is_no_bound_and_one_that_is_too_old_is_none() {
        let clock = Nodes::new(NodesConfig::default());
        assert_eq!(clock.read().unwrap_err().status, Status::Unsynchronized);
        clock.take(clock.ask(), "n1", interval(7, 8));
        let reading = clock.read().unwrap();
        assert_eq!((reading.provider, reading.status), ("nodes", Status::Synchronized));
        assert_eq!(clock.sources().masters[0].name, "n1");
        let hour_ns = host::boot_ns() + 3_600_000 * MS;
        assert_eq!(
            clock.steered.bound().read(hour_ns, "").unwrap_err().status,
            Status::Unsynchronized
        );
    }

    #[test]
    fn an_answer_to_a_request_before_an_interruption_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let device = folder.path().join("vmclock0");
        std::fs::write(&device, page(2, 7, 0)).unwrap();
        let steered = Steered::with_vm_clock(PROVIDER, Oscillator::Boot, &device);
        let clock = Nodes { steered, ..Nodes::new(NodesConfig::default()) };
        clock.take(clock.ask(), "n1", interval(7, 8));
        let request = clock.ask();
        std::fs::write(&device, page(4, 8, 0)).unwrap();
        assert!(clock.read().is_err());
        clock.take(request, "n1", interval(7, 8));
        assert!(clock.read().is_err());
        clock.take(clock.ask(), "n1", interval(5_000_000, 5_000_008));
        assert!(clock.read().is_ok());
        assert_eq!(clock.state.lock().unwrap().contradictions, 0, "the earlier answer is void");
    }

    #[test]
    fn after_a_contradiction_the_bound_covers_both_nodes() {
        let clock = Nodes::new(NodesConfig::default());
        let hear = |from, local_ns, middle_us: u64| {
            let value = interval(middle_us - 50, middle_us + 50);
            clock.update(from, &Bracket { before_ns: local_ns, value, after_ns: local_ns });
        };
        hear("n1", 0, 1_000_000);
        hear("n2", 1_000 * MS, 2_100_000); // 100 ms ahead of n1
        let both = at(&clock, 1_000 * MS).unwrap();
        assert!(both.earliest().micros() <= 2_000_000 && both.latest().micros() >= 2_100_000);
        hear("n2", 2_000 * MS, 3_100_000);
        assert!(
            at(&clock, 2_000 * MS).unwrap().epsilon_us() < 1_000,
            "confirmed by a second answer"
        );
        hear("n3", 3_000 * MS, 9_000_000); // five seconds ahead of n1
        let broken = at(&clock, 3_000 * MS).unwrap_err();
        assert_eq!(broken.status, Status::Broken, "T5");
        assert!(broken.reason.contains("n3 and, before it, n2"), "{broken}");
        hear("n3", 4_000 * MS, 10_000_000);
        assert!(at(&clock, 4_000 * MS).is_ok());
        assert!(clock.sources().masters[0].name.contains("2 contradictions"));
    }

    /// Property test: if the nodes are right, the interval always contains absolute time, whatever
    /// the delays and the allowed drift.
    #[test]
    fn absolute_time_is_always_inside() {
        let seed: u64 = rand::rng().random();
        println!("seed {seed}");
        let mut random = StdRng::seed_from_u64(seed);
        for _ in 0..200 {
            let config = NodesConfig::default();
            let clock = Nodes::new(config);
            // The rate at which absolute time gains on the local clock.
            let ppm = random.random_range(-0.95..0.95) * f64::from(config.drift_ppm);
            let absolute_ns = |local_ns: u64| {
                let gained_ns = (local_ns as f64 * ppm / 1e6) as i64;
                (1_700_000_000_000 * MS + local_ns).saturating_add_signed(gained_ns)
            };
            let mut local_ns = random.random_range(0..1_000 * MS);
            for _ in 0..20 {
                let before_ns = local_ns;
                let answered_ns = before_ns + random.random_range(0..80 * MS);
                let after_ns = answered_ns + random.random_range(0..80 * MS);
                let epsilon_ns = random.random_range(1_000..5 * MS);
                let off_ns = random.random_range(0..2 * epsilon_ns);
                let middle_ns = absolute_ns(answered_ns) + epsilon_ns - off_ns;
                let value = Interval::around_ns(middle_ns, epsilon_ns);
                clock.update("n1", &Bracket { before_ns, value, after_ns });
                for _ in 0..5 {
                    local_ns = after_ns + random.random_range(0..3_000 * MS);
                    let now = at(&clock, local_ns).expect("a bound");
                    let absolute_us = absolute_ns(local_ns) / 1_000;
                    let inside = now.earliest().micros() <= absolute_us
                        && absolute_us <= now.latest().micros();
                    assert!(inside, "T1: {absolute_us} is not in {now:?} (seed {seed})");
                }
            }
            assert_eq!(clock.state.lock().unwrap().contradictions, 0, "seed {seed}");
        }
    }
}
