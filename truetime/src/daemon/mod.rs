//! The time daemon, which computes the error bound for a server's clock (T4, T5).
//!
//! Once per poll interval, the daemon asks *all* its masters for the time. Each response
//! ([`Answer`]) is turned into an interval. The time range that a majority of the intervals agree
//! on is called an *agreement* ([`crate::marzullo`]). Two agreements determine the local clock's
//! rate ([`Rate`]). The result is a [`Bound`] for the caller to publish. The daemon never reads a
//! clock or opens a socket. It takes the local time and the responses as input, and returns the
//! requests to send and the time of its next step.
//!
//! ```text
//!             ask all                 answers, or half a second
//!   ┌──────┐ ─────────► ┌──────────┐ ────────────────────────────► majority?
//!   │ idle │            │  round   │                                 │ no: the bound grows on,
//!   └──────┘ ◄───────── └──────────┘                                 │     ask again soon
//!      ▲    poll interval, or 1, 2, 4 … s at first                   │ yes
//!      │                                                             ▼
//!      │            the clock broke its rate, or agreement and bound exclude each other?
//!      │                  │ yes: broken, no bound          │ no: a new bound
//!      └──────────────────┴────────────────────────────────┘
//! ```
//!
//! **What an answer means.** The master read its clock at some point between the request and the
//! answer. So when the answer arrives, absolute time is at least the master's `earliest`, and at
//! most its `latest` plus the whole round trip.
//!
//! **How ε grows.** ε grows at the applied drift rate of 200 µs/s (T3), the worst-case error of a
//! working oscillator. The daemon measures whether the local oscillator stays within that rate.
//! This takes two agreements, so the clock has no bound until the second one. Until the measured
//! rate is known to be within the applied rate, ε grows at the highest rate that is still possible.
//! So even a clock whose rate is wrong from the start never returns a wrong interval. If a clock
//! goes wrong later, a large error is detected at the next poll, and a small one a few polls later.
//! Until then the intervals may be wrong.
//!
//! **Broken clocks.** A clock has no bound (T5) if its rate has definitely exceeded the applied
//! rate, or if its bound contradicts a majority of masters. It regains a bound after it has been
//! correct for at least three rounds and four poll intervals, and for at least as long as it took
//! to prove the fault. A node cannot tell if a majority of the masters go wrong in the same way.
//! However, their new time contradicts the node's current bound, so the clock is first marked
//! broken and only later follows the wrong masters. This gives the operator time to react.
//!
//! **Two camps.** Two of four masters are no majority, however little the camps differ. With the
//! setting `span`, such a round counts as an agreement on an interval that holds both camps.
//!
//! **No averaging.** The new bound is either the masters' agreement or the previous bound widened
//! by drift. Both are valid, so the daemon picks the one that will be narrower at the next poll.

mod rate;
mod round;

pub use rate::Rate;
pub use round::{Answer, Ask, Vote};

use crate::SeededRng;
use crate::bound::{Bound, Known, Synchronization};
use crate::clock::{MasterSeen, Sources, Status, Verdict};
use crate::marzullo::{agree, span};
use rand::{RngExt, SeedableRng};
use rate::Meter;
use round::Round;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The delay before the second round, in nanoseconds. It doubles each round, up to the poll
/// interval.
const PAUSE_FIRST_NS: u64 = 1_000_000_000;
/// The maximum drift rate assumed until the rate has been measured, in microseconds per second. No
/// real oscillator exceeds it.
const UNMEASURED_PPM: u32 = 10_000;
/// The number of consecutive correct rounds required before a broken clock is used again.
const GOOD_ROUNDS: u32 = 3;
/// The number of poll intervals for which a broken clock must be correct before it is used again.
const GOOD_POLLS: u64 = 4;
/// The window over which the clock's rate is measured against the masters' agreements, in
/// nanoseconds. It is extended to [`GOOD_POLLS`] poll intervals if that is longer.
const MEASURED_NS: u64 = 120_000_000_000;
/// The upper limit for configured durations: one day, in nanoseconds.
const TIME_MAX_NS: u64 = 86_400_000_000_000;

/// A master's time source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MasterKind {
    /// A satellite receiver.
    Gps,
    /// An atomic clock. It keeps time even if all satellite receivers fail together (the paper's
    /// "Armageddon" masters).
    Atomic,
}

impl fmt::Display for MasterKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            MasterKind::Gps => "gps",
            MasterKind::Atomic => "atomic",
        })
    }
}

/// The configuration of a [`Daemon`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DaemonConfig {
    /// Names of the masters. All of them are polled in every round.
    pub masters: Vec<String>,
    /// The interval between rounds, in nanoseconds. Each interval is randomly shortened by up to
    /// 5%, so that the servers do not all poll at the same time.
    pub poll_ns: u64,
    /// The applied drift rate, in microseconds per second (T3).
    pub drift_ppm: u32,
    /// How long a round waits for answers, in nanoseconds. A master that has not answered by the
    /// halfway point is asked once more.
    pub answer_within_ns: u64,
    /// The maximum valid ε, in nanoseconds.
    pub epsilon_max_ns: u64,
    /// Whether the daemon checks the clock, and treats it as broken if it exceeds the applied drift
    /// rate (T5). `false` is for experiments only.
    pub evict: bool,
    /// The seed for the poll jitter and the request ids.
    pub seed: u64,
}

impl DaemonConfig {
    /// Creates a configuration with the default settings: a poll every 30 s, a drift rate of 200
    /// µs/s, and no bound if ε would exceed half a second.
    pub fn new(masters: Vec<String>, seed: u64) -> DaemonConfig {
        DaemonConfig {
            masters,
            poll_ns: 30_000_000_000,
            drift_ppm: 200,
            answer_within_ns: 500_000_000,
            epsilon_max_ns: 500_000_000,
            evict: true,
            seed,
        }
    }
}

/// The result of [`Daemon::step`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Output {
    /// Requests to the masters. The caller must send them immediately, because the daemon treats
    /// the time of this step as their send time.
    pub ask: Vec<Ask>,
    /// The clock's new bound, or `None` if it is unchanged.
    pub bound: Option<Bound>,
    /// The local time at which the caller must call [`Daemon::step`] again. The caller must also
    /// call `step` whenever an answer arrives.
    pub wake_at_ns: u64,
}

/// The time daemon; see the [module documentation](self).
#[derive(Clone, Debug)]
pub struct Daemon {
    config: DaemonConfig,
    /// Whether a round without a majority takes the span of the answers.
    spans: bool,
    rng: SeededRng,
    round: Option<Round>,
    vote: Option<Vote>,
    /// The local time at which the next round starts, and the delay after that round.
    next_ns: u64,
    pause_ns: u64,
    /// Whether the last round ended without an agreement.
    failed: bool,
    meter: Meter,
    bound: Bound,
    /// For a broken clock: the number of correct rounds since the fault was found, and the local
    /// time before which the clock is not used again.
    good_rounds: u32,
    good_at_ns: u64,
    /// For a broken clock: whether its latest fault was its rate.
    has_wrong_rate: bool,
    seen: Vec<MasterSeen>,
    /// Local time of each master's last answer.
    answered_ns: Vec<Option<u64>>,
}

impl Daemon {
    /// Creates a daemon that polls in its first step. Durations in `config` are capped at one day.
    pub fn new(mut config: DaemonConfig) -> Daemon {
        config.poll_ns = config.poll_ns.clamp(1, TIME_MAX_NS);
        config.answer_within_ns = config.answer_within_ns.clamp(1, TIME_MAX_NS);
        let seen = |name: &String| MasterSeen {
            name: name.clone(),
            kind: None,
            offset_ns: None,
            delay_ns: None,
            uncertainty_ns: None,
            answered_ago: None,
            verdict: Verdict::Unknown,
        };
        Daemon {
            rng: SeededRng::seed_from_u64(config.seed),
            spans: false,
            round: None,
            vote: None,
            next_ns: 0,
            pause_ns: PAUSE_FIRST_NS.min(config.poll_ns),
            failed: false,
            meter: Meter::new(MEASURED_NS.max(GOOD_POLLS * config.poll_ns)),
            bound: Bound::none("no majority of the time masters has answered yet"),
            good_rounds: 0,
            good_at_ns: 0,
            has_wrong_rate: false,
            seen: config.masters.iter().map(seen).collect(),
            answered_ns: vec![None; config.masters.len()],
            config,
        }
    }

    /// Lets a round without a majority take the interval that spans the masters' camps.
    #[must_use]
    pub fn spanning(self, spans: bool) -> Daemon {
        Daemon { spans, ..self }
    }

    /// Changes the interval between rounds and the applied drift rate, from the next round on.
    pub fn tune(&mut self, poll_ns: u64, drift_ppm: u32) {
        (self.config.poll_ns, self.config.drift_ppm) = (poll_ns.clamp(1, TIME_MAX_NS), drift_ppm);
        self.meter.measure_over(MEASURED_NS.max(GOOD_POLLS * self.config.poll_ns));
    }

    /// The last round that has ended.
    pub fn vote(&self) -> Option<&Vote> {
        self.vote.as_ref()
    }

    /// Processes the answers that arrived before local time `local_ns`.
    pub fn step(&mut self, local_ns: u64, answers: Vec<Answer>) -> Output {
        let mut out = Output::default();
        if let Some(round) = &mut self.round {
            answers.into_iter().for_each(|answer| round.add(answer));
            if round.is_over(local_ns) {
                self.evaluate_round(local_ns, &mut out);
            } else if let Some(round) = &mut self.round {
                out.ask = round.ask_again(local_ns, &mut self.rng);
            }
        }
        if self.round.is_none() && local_ns >= self.next_ns {
            let mut round = Round::new(self.seen.len(), local_ns, self.config.answer_within_ns);
            out.ask = round.ask_all(local_ns, &mut self.rng);
            self.round = Some(round);
        }
        out.wake_at_ns = self.round.as_ref().map_or(self.next_ns, |round| round.wake_at_ns());
        out
    }

    /// Resets the daemon after the local clock was interrupted. All measurements are discarded, and
    /// the next step polls all masters. Returns a [`Bound`] that marks the clock as having no bound
    /// because of `reason`. The caller must publish it and keep it in place until a step returns a
    /// new bound.
    pub fn begin_anew(&mut self, reason: String) -> Bound {
        *self = Daemon {
            // Keep the random number generator so that new requests get new ids. That way, a late
            // answer to an old request cannot match a new one.
            rng: self.rng.clone(),
            spans: self.spans,
            bound: Bound::none(reason),
            seen: std::mem::take(&mut self.seen),
            answered_ns: std::mem::take(&mut self.answered_ns),
            ..Daemon::new(self.config.clone())
        };
        self.bound.clone()
    }

    /// Describes the masters and the clock at local time `local_ns`.
    pub fn sources(&self, local_ns: u64) -> Sources {
        let ago = |then_ns: u64| Duration::from_nanos(local_ns.saturating_sub(then_ns));
        let masters = self.seen.iter().zip(&self.answered_ns);
        Sources {
            drift_applied_ppm: Some(f64::from(self.bound.drift_ppm.max(self.config.drift_ppm))),
            drift_measured_ppm: self.meter.rate().map(|rate| (rate.low_ppm, rate.high_ppm)),
            synchronized_ago: self.since().map(|since| ago(since.local_ns)),
            masters: masters
                .map(|(seen, then_ns)| MasterSeen {
                    answered_ago: then_ns.map(ago),
                    ..seen.clone()
                })
                .collect(),
        }
    }

    /// Whether the daemon has withdrawn the bound because the clock drifts too fast (T5).
    pub fn is_evicted_for_drift(&self) -> bool {
        self.is_broken() && self.has_wrong_rate
    }

    fn is_broken(&self) -> bool {
        matches!(self.bound.known, Known::Nothing { status: Status::Broken, .. })
    }

    fn since(&self) -> Option<&Synchronization> {
        match &self.bound.known {
            Known::Since(since) => Some(since),
            Known::Nothing { .. } => None,
        }
    }

    /// Evaluates a finished round.
    fn evaluate_round(&mut self, local_ns: u64, out: &mut Output) {
        let Some(round) = self.round.take() else { return };
        // Compare the answers as of the last one's arrival, not the end of the round. Using the
        // later time would widen every interval by the drift in between.
        let at_ns = round.answered_ns().unwrap_or(local_ns);
        let applied_ppm = self.config.drift_ppm;
        let drift_ppm = match (self.config.evict, self.meter.rate()) {
            (false, _) => applied_ppm,
            (true, None) => applied_ppm.max(UNMEASURED_PPM),
            // Take the applied or the measured drift rate, whichever is larger, and double it,
            // because this round may measure a slightly higher rate. For a healthy clock and a
            // round trip of a few milliseconds, the doubling widens the intervals by less than a
            // microsecond.
            (true, Some(rate)) => applied_ppm.max(rate.worst_ppm()).saturating_mul(2),
        };
        let times = round.times(at_ns, drift_ppm);
        let agreement = agree(&times);
        self.record_results(
            &round,
            &times,
            agreement.as_ref().map(|agreement| &agreement.accepted[..]),
        );
        let (has_majority, agreed) = match agreement {
            Some(agreement) => (true, Some(agreement.time)),
            None => (false, span(&times).filter(|_| self.spans)),
        };
        let verdicts = self.seen.iter().map(|seen| seen.verdict);
        let answers = times.into_iter().zip(verdicts).collect();
        self.vote = Some(Vote { ended_ns: local_ns, answers, agreed, has_majority });
        let Some(agreed) = agreed else {
            // T4: without an agreement, the old bound keeps growing. Poll again soon, with
            // back-off.
            if !std::mem::replace(&mut self.failed, true) {
                self.pause_ns = PAUSE_FIRST_NS.min(self.config.poll_ns);
            }
            return self.schedule_next(local_ns);
        };
        self.failed = false;
        let was_broken = self.is_broken();
        let bound = match self.find_fault(agreed) {
            Some((reason, proof_ns)) => {
                self.good_rounds = 0;
                let on_trial_ns = proof_ns.max(GOOD_POLLS * self.config.poll_ns);
                self.good_at_ns = at_ns.saturating_add(on_trial_ns);
                self.meter.begin_anew();
                Some(Bound::without(Status::Broken, reason))
            }
            None if was_broken => {
                self.good_rounds += 1;
                let good = self.good_rounds >= GOOD_ROUNDS && at_ns >= self.good_at_ns;
                if good { self.choose_bound(agreed, drift_ppm) } else { None }
            }
            None => {
                if self.meter.rate().is_none() {
                    // The clock's rate is unknown after startup or an outage. Poll again soon,
                    // because measuring the rate takes a second agreement.
                    self.pause_ns = PAUSE_FIRST_NS.min(self.config.poll_ns);
                }
                self.choose_bound(agreed, drift_ppm)
            }
        };
        if let Some(bound) = bound {
            self.bound = bound.clone();
            out.bound = Some(bound);
        }
        self.schedule_next(local_ns);
    }

    /// Checks whether the masters' new agreement proves that the clock is broken (T5). If so,
    /// returns the reason and how long it took to prove the fault, in nanoseconds.
    fn find_fault(&mut self, agreed: Synchronization) -> Option<(String, u64)> {
        let allowed = self.since().map(|since| since.at(agreed.local_ns, self.bound.drift_ppm));
        let fast = self.meter.add(agreed, self.config.drift_ppm);
        if !self.config.evict {
            return None;
        }
        if let Some((Rate { low_ppm, high_ppm }, proof_ns)) = fast {
            let applied = self.config.drift_ppm;
            let reason = format!(
                "it runs {low_ppm:+.0} to {high_ppm:+.0} µs/s off its masters, allowed are \
                 ±{applied} µs/s"
            );
            self.has_wrong_rate = true;
            return Some((reason, proof_ns));
        }
        let allowed = allowed?;
        if allowed.intersect(&agreed).is_some() {
            return None;
        }
        let ahead = allowed.earliest_ns > agreed.latest_ns;
        let gap_ns = if ahead {
            allowed.earliest_ns - agreed.latest_ns
        } else {
            agreed.earliest_ns.saturating_sub(allowed.latest_ns)
        };
        let gap_us = gap_ns / 1_000;
        let side = if ahead { "ahead of" } else { "behind" };
        let reason = format!("its bound lies at least {gap_us} µs {side} the majority of masters");
        self.has_wrong_rate = false;
        Some((reason, 0))
    }

    /// Chooses the clock's next bound: the masters' agreement or the old bound, whichever will be
    /// narrower at the next poll. `None` leaves the bound unchanged. `agreed` is valid only if the
    /// local clock drifts by at most `assumed_ppm`.
    fn choose_bound(&self, agreed: Synchronization, assumed_ppm: u32) -> Option<Bound> {
        let DaemonConfig { poll_ns, drift_ppm, answer_within_ns, epsilon_max_ns, evict, .. } =
            self.config;
        let bound = |since, drift_ppm| Bound {
            known: Known::Since(since),
            drift_ppm,
            holdover_after_ns: poll_ns + 2 * answer_within_ns,
            epsilon_max_ns,
        };
        if !evict {
            return Some(bound(agreed, drift_ppm));
        }
        let grown = self.since().map(|since| since.at(agreed.local_ns, self.bound.drift_ppm));
        // The agreement gives a bound only if the clock's rate has been measured, and is within the
        // rate that this round assumed.
        let rate = self.meter.rate().map(|rate| drift_ppm.max(rate.worst_ppm()));
        let Some(worst_ppm) = rate.filter(|worst_ppm| *worst_ppm <= assumed_ppm.max(drift_ppm))
        else {
            let first = grown.is_none().then(|| Bound::none("its rate is being measured"));
            return first.filter(|first| *first != self.bound);
        };
        let next_ns = agreed.local_ns.saturating_add(poll_ns);
        let later_ns = |since: &Synchronization, ppm| since.at(next_ns, ppm).epsilon_ns();
        match grown {
            Some(old) if later_ns(&old, self.bound.drift_ppm) < later_ns(&agreed, worst_ppm) => {
                Some(bound(old, self.bound.drift_ppm))
            }
            _ => Some(bound(agreed, worst_ppm)),
        }
    }

    /// Schedules the next round. The delay doubles each time, up to the poll interval.
    fn schedule_next(&mut self, local_ns: u64) {
        let DaemonConfig { poll_ns, .. } = self.config;
        let pause_ns = self.pause_ns.min(poll_ns);
        let jitter_ns = self.rng.random_range(0..=pause_ns / 20);
        self.next_ns = local_ns.saturating_add(pause_ns - jitter_ns);
        self.pause_ns = (pause_ns * 2).min(poll_ns);
    }

    /// Records the result of the round for each master.
    fn record_results(
        &mut self,
        round: &Round,
        times: &[Option<Synchronization>],
        ok: Option<&[bool]>,
    ) {
        let since = self.since().copied();
        let middle = |of: &Synchronization| of.earliest_ns / 2 + of.latest_ns / 2;
        for (index, seen) in self.seen.iter_mut().enumerate() {
            let Some(answer) = round.best(index) else {
                seen.verdict = Verdict::Silent;
                continue;
            };
            self.answered_ns[index] = Some(answer.received_ns);
            seen.kind = Some(answer.kind.to_string());
            seen.delay_ns = Some(answer.delay_ns);
            let Some((time, (earliest_ns, latest_ns))) = times[index].zip(answer.content) else {
                seen.verdict = Verdict::Unsynchronized;
                continue;
            };
            seen.uncertainty_ns = Some((latest_ns - earliest_ns).div_ceil(2));
            let mine = since.map(|since| since.at(time.local_ns, self.bound.drift_ppm));
            seen.offset_ns = mine.map(|mine| middle(&time).wrapping_sub(middle(&mine)) as i64);
            seen.verdict = match ok.map(|accepted| accepted[index]) {
                None => Verdict::NoMajority,
                Some(true) => Verdict::Accepted,
                Some(false) => Verdict::Rejected,
            };
        }
    }
}

#[cfg(test)]
mod tests;
