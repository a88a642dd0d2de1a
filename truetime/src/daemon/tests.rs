//! Tests the daemon against masters and an oscillator with known errors.

use super::*;
use proptest::prelude::{ProptestConfig, prop_assert, proptest};

const S: u64 = 1_000_000_000;
const MS: u64 = 1_000_000;
const US: u64 = 1_000;

/// A simulated master.
#[derive(Clone, Copy, Debug)]
struct Master {
    off_ns: i64,
    uncertainty_ns: u64,
    silent: bool,
}

const HONEST: Master = Master { off_ns: 0, uncertainty_ns: US, silent: false };

/// A daemon with a simulated local clock, masters and absolute time.
struct Bench {
    daemon: Daemon,
    rng: SeededRng,
    absolute_ns: u64,
    /// The local clock reading, in nanoseconds.
    local_ns: f64,
    /// The rate at which the local clock gains, in microseconds per second.
    rate_ppm: f64,
    masters: Vec<Master>,
    /// The minimum and maximum one-way delay.
    delay_ns: (u64, u64),
    /// Fixed request and response delays, which override the random delays.
    ways: Option<(u64, u64)>,
    /// Probability that a request or its answer is lost.
    loss: f64,
    /// Answers in flight, each with its absolute arrival time.
    coming: Vec<(u64, Answer)>,
    wake_at_ns: u64,
    bound: Bound,
    /// Published bounds, each with the absolute time at which it was published.
    published: Vec<(u64, Bound)>,
}

impl Bench {
    fn new(masters: &[Master], change: impl FnOnce(&mut DaemonConfig)) -> Bench {
        let names = (1..=masters.len()).map(|n| format!("m{n}")).collect();
        let mut config = DaemonConfig::new(names, 7);
        change(&mut config);
        Bench {
            daemon: Daemon::new(config),
            rng: SeededRng::seed_from_u64(8),
            absolute_ns: 1_000_000 * S,
            local_ns: 5e9,
            rate_ppm: 0.0,
            masters: masters.to_vec(),
            delay_ns: (MS, MS),
            ways: None,
            loss: 0.0,
            coming: Vec::new(),
            wake_at_ns: 0,
            bound: Bound::none("not stepped"),
            published: Vec::new(),
        }
    }

    fn local(&self) -> u64 {
        self.local_ns as u64
    }

    /// Advances time in steps of at most 20 ms, and calls `look` before each step.
    fn run(&mut self, seconds: u64, mut look: impl FnMut(&Bench)) {
        let end = self.absolute_ns + seconds * S;
        while self.absolute_ns < end {
            let mut answers = Vec::new();
            self.coming.retain(|(at, answer)| {
                let come = *at <= self.absolute_ns;
                if come {
                    answers.push(Answer { received_ns: self.local_ns as u64, ..*answer });
                }
                !come
            });
            if !answers.is_empty() || self.local() >= self.wake_at_ns {
                let out = self.daemon.step(self.local(), answers);
                self.wake_at_ns = out.wake_at_ns;
                out.ask.into_iter().for_each(|ask| self.ask(ask));
                if let Some(bound) = out.bound {
                    self.published.push((self.absolute_ns, bound.clone()));
                    self.bound = bound;
                }
            }
            look(self);
            let next = self.coming.iter().map(|(at, _)| *at).min().unwrap_or(u64::MAX);
            let step = next.saturating_sub(self.absolute_ns).clamp(10 * US, 20 * MS);
            self.absolute_ns += step;
            self.local_ns += step as f64 * (1.0 + self.rate_ppm / 1e6);
        }
    }

    fn ask(&mut self, ask: Ask) {
        let Master { off_ns, uncertainty_ns, silent } = self.masters[ask.master];
        if silent || self.rng.random_bool(self.loss) {
            return;
        }
        let (shortest, longest) = self.delay_ns;
        let mut way = || self.rng.random_range(shortest..=longest);
        let (go, come) = self.ways.unwrap_or_else(|| (way(), way()));
        let there = self.absolute_ns + go;
        let back = there + come;
        let says = there.saturating_add_signed(off_ns);
        let content = Some((says - uncertainty_ns, says + uncertainty_ns));
        let Ask { master, id } = ask;
        let answer = Answer { master, id, received_ns: 0, kind: MasterKind::Gps, content };
        self.coming.push((back, answer));
    }

    fn reading(&self) -> Result<Synchronization, Status> {
        let read = self.bound.read(self.local(), "masters");
        read.map_err(|error| error.status)?;
        let since = match &self.bound.known {
            Known::Since(since) => since,
            Known::Nothing { .. } => unreachable!("it could be read"),
        };
        Ok(since.at(self.local(), self.bound.drift_ppm))
    }

    fn epsilon_us(&self) -> u64 {
        self.reading().unwrap().epsilon_ns() / US
    }

    /// T1: a reading contains absolute time.
    fn assert_honest(&self) {
        if let Ok(now) = self.reading() {
            let truth = self.absolute_ns;
            assert!(
                now.earliest_ns <= truth && truth <= now.latest_ns,
                "T1: {truth} outside {now:?} at {} µs/s",
                self.rate_ppm
            );
        }
    }

    fn verdicts(&self) -> Vec<Verdict> {
        self.daemon.sources(self.local()).masters.iter().map(|master| master.verdict).collect()
    }
}

/// T3: with a poll every 30 s, a drift rate of 200 µs/s and a delay of 1 ms, ε grows from 1 to 7 ms
/// after each poll. The mean is 4 ms.
#[test]
fn epsilon_is_a_sawtooth() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(120, Bench::assert_honest); // until the rate is measured
    let mut least = u64::MAX;
    let mut most = 0;
    let mut sum = 0;
    let mut count = 0;
    bench.published.clear();
    bench.run(600, |bench| {
        let epsilon = bench.epsilon_us();
        (least, most) = (least.min(epsilon), most.max(epsilon));
        sum += epsilon;
        count += 1;
    });
    assert!((1_000..1_010).contains(&least), "{least}");
    assert!((6_600..7_030).contains(&most), "{most}");
    let mean = sum / count;
    assert!((3_800..4_100).contains(&mean), "{mean}");
    assert!((20..=22).contains(&bench.published.len()), "{}", bench.published.len());
}

#[test]
fn the_first_bound_grows_faster_until_the_rate_is_measured() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(30, Bench::assert_honest);
    let rates: Vec<u32> = bench.published.iter().map(|(_, bound)| bound.drift_ppm).collect();
    assert!(matches!(bench.published[0].1.known, Known::Nothing { .. }));
    assert!((1_900..2_300).contains(&rates[1]), "±2 ms in a second: {rates:?}");
    assert!(rates[1..].windows(2).all(|pair| pair[0] > pair[1]), "{rates:?}");
    bench.run(30, Bench::assert_honest);
    assert_eq!(bench.bound.drift_ppm, 200);
}

/// T5: a clock whose rate is wrong from the start never returns a wrong interval.
#[test]
fn a_clock_that_never_ran_well_is_never_wrong() {
    for rate_ppm in [-20_000.0, -2_000.0, -400.0, -250.0, 190.0, 230.0, 300.0, 1_000.0, 2_000.0] {
        let mut bench = Bench::new(&[HONEST; 3], |_| {});
        bench.rate_ppm = rate_ppm;
        bench.run(300, Bench::assert_honest);
        let broken = bench.reading() == Err(Status::Broken);
        assert_eq!(broken, rate_ppm.abs() > 200.0, "{rate_ppm} µs/s");
        let measured = bench.daemon.sources(bench.local()).drift_measured_ppm;
        if let Some((low, high)) = measured {
            assert!(low <= rate_ppm && rate_ppm <= high, "{low} {rate_ppm} {high}");
        }
    }
}

/// If a clock drifts exactly at the applied rate, every poll still gives a new bound, although the
/// measured rate varies a little.
#[test]
fn a_clock_at_the_applied_rate_keeps_its_sawtooth() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.rate_ppm = -200.0;
    bench.run(300, Bench::assert_honest);
    bench.run(900, |bench| {
        bench.assert_honest();
        assert!(bench.epsilon_us() < 8_000, "{}", bench.epsilon_us());
    });
}

/// Shows that `assert_honest` can fail: a fast clock that is never declared broken returns wrong
/// intervals.
#[test]
fn without_eviction_a_fast_clock_leaves_its_bound() {
    let mut bench = Bench::new(&[HONEST; 3], |config| config.evict = false);
    bench.rate_ppm = 2_000.0;
    let mut outside = 0;
    bench.run(60, |bench| {
        let now = bench.reading().ok();
        outside += u64::from(now.is_some_and(|now| now.earliest_ns > bench.absolute_ns));
    });
    assert!(outside > 1_000, "{outside}");
}

#[test]
fn a_clock_with_a_wrong_rate_is_broken_at_the_next_poll_and_used_again_later() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(200, Bench::assert_honest);
    bench.rate_ppm = 2_000.0;
    bench.run(31, |_| {});
    assert_eq!(bench.reading(), Err(Status::Broken));
    let error = bench.bound.read(bench.local(), "masters").unwrap_err().to_string();
    assert!(error.contains("µs/s off its masters"), "{error}");
    bench.rate_ppm = 0.0;
    bench.run(150, Bench::assert_honest);
    assert_eq!(bench.reading(), Err(Status::Broken), "the fault is too recent");
    bench.run(120, Bench::assert_honest);
    assert!(bench.reading().is_ok());
}

/// If the clock is only slightly too fast, the daemon needs several polls to prove it. Until then
/// the intervals are off by less than 2 ms.
#[test]
fn a_slightly_too_fast_clock_is_broken_within_a_few_polls() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(400, Bench::assert_honest);
    bench.rate_ppm = 250.0;
    let mut wrong_us = 0;
    bench.run(130, |bench| {
        let now = bench.reading().ok();
        let ahead = now.map_or(0, |now| now.earliest_ns.saturating_sub(bench.absolute_ns));
        wrong_us = wrong_us.max(ahead / US);
    });
    assert_eq!(bench.reading(), Err(Status::Broken));
    assert!(wrong_us < 2_000, "{wrong_us}");
}

/// After an hour-long outage, the daemon measures the clock's rate from scratch, because an average
/// over the whole hour would hide the current rate.
#[test]
fn a_clock_is_measured_again_after_an_outage() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(400, Bench::assert_honest);
    bench.masters.iter_mut().for_each(|master| master.silent = true);
    bench.run(3_480, |_| {});
    bench.rate_ppm = 3_000.0;
    bench.run(120, |_| {});
    bench.masters.iter_mut().for_each(|master| master.silent = false);
    bench.run(120, Bench::assert_honest);
}

/// A clock is broken if its time jumps, even if its rate is within the limit. Such a jump happens
/// after a suspend if the boot clock does not include time spent suspended.
#[test]
fn a_clock_that_jumps_is_broken() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(200, Bench::assert_honest);
    bench.local_ns -= 50e6;
    bench.run(31, |_| {});
    assert_eq!(bench.reading(), Err(Status::Broken));
}

#[test]
fn without_masters_the_bound_grows_and_ends() {
    let mut bench = Bench::new(&[HONEST; 3], |config| config.epsilon_max_ns = 40 * MS);
    bench.run(100, Bench::assert_honest);
    let good = bench.masters.clone();
    bench.masters.iter_mut().for_each(|master| master.silent = true);
    bench.run(60, Bench::assert_honest);
    let status = |bench: &Bench| bench.bound.read(bench.local(), "masters").map(|r| r.status);
    assert_eq!(status(&bench).unwrap(), Status::Holdover);
    assert!(bench.epsilon_us() > 12_000, "{}", bench.epsilon_us());
    assert_eq!(bench.verdicts(), [Verdict::Silent; 3]);
    bench.run(180, Bench::assert_honest);
    assert_eq!(status(&bench).unwrap_err().status, Status::Unsynchronized);
    bench.masters = good;
    bench.run(31, Bench::assert_honest);
    assert_eq!(status(&bench).unwrap(), Status::Synchronized);
}

#[test]
fn a_wrong_minority_of_masters_is_rejected() {
    let mut bench = Bench::new(&[HONEST; 5], |_| {});
    bench.run(100, Bench::assert_honest);
    bench.masters[1].off_ns = 50_000_000;
    bench.masters[3].off_ns = -300_000_000;
    bench.run(31, Bench::assert_honest);
    let good = Verdict::Accepted;
    let bad = Verdict::Rejected;
    assert_eq!(bench.verdicts(), [good, bad, good, bad, good]);
    let offset_ns = bench.daemon.sources(bench.local()).masters[1].offset_ns.unwrap();
    assert!((offset_ns - 50_000_000).unsigned_abs() < 7 * MS, "{offset_ns}");
    bench.run(60, Bench::assert_honest);
    assert!(bench.epsilon_us() <= 7_030);
}

/// If only two of three masters answer, the clock must not move to a wrong time, because one answer
/// may be wrong while the silent master is right.
#[test]
fn a_wrong_and_a_silent_master_of_three_do_not_move_the_clock() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(200, Bench::assert_honest);
    bench.masters[0].off_ns = -1_500_000; // an error small enough to pass as message delay
    bench.masters[1].silent = true;
    bench.run(31, Bench::assert_honest);
    bench.delay_ns = (10 * MS, 10 * MS);
    for round in 0..20 {
        bench.masters[1].silent = round % 2 == 0;
        bench.masters[0].off_ns = if round % 4 < 2 { -19_000_000 } else { 19_000_000 };
        bench.run(31, |bench| {
            bench.assert_honest();
            assert!(bench.reading().is_ok(), "{:?}", bench.bound);
        });
    }
}

/// A round with long delays gives a wide interval. The daemon must keep the better bound and rate
/// that it already knows.
#[test]
fn one_slow_round_does_not_make_epsilon_grow_faster() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(400, Bench::assert_honest);
    let count = bench.published.len();
    bench.delay_ns = (200 * MS, 200 * MS);
    while bench.published.len() == count {
        bench.run(1, Bench::assert_honest);
    }
    bench.delay_ns = (MS, MS);
    let mut worst_us = 0;
    bench.run(300, |bench| {
        bench.assert_honest();
        assert_eq!(bench.bound.drift_ppm, 200);
        worst_us = worst_us.max(bench.epsilon_us());
    });
    assert!(worst_us < 14_000, "two polls' worth: {worst_us}");
}

#[test]
fn a_wide_agreement_does_not_replace_the_bound() {
    let mut bench = Bench::new(&[HONEST; 3], |config| config.poll_ns = S);
    bench.run(100, Bench::assert_honest);
    bench.masters.iter_mut().for_each(|master| master.uncertainty_ns = 3 * S);
    bench.run(60, |bench| {
        bench.assert_honest();
        assert!(bench.epsilon_us() < 20_000);
    });
}

/// If the poll interval is as short as the round trip, a single poll gives a poor estimate of the
/// rate. Many polls together still give a bound.
#[test]
fn a_healthy_clock_polled_often_keeps_its_bound() {
    for (poll_ms, delay_ms) in [(1, 1), (1, 5), (10, 20), (100, 20), (1_000, 20), (1_000, 100)] {
        let mut bench = Bench::new(&[HONEST; 3], |config| config.poll_ns = poll_ms * MS);
        bench.delay_ns = (delay_ms * MS, delay_ms * MS);
        bench.run(150, Bench::assert_honest);
        let mut most_us = 0;
        bench.run(50, |bench| {
            bench.assert_honest();
            most_us = most_us.max(bench.epsilon_us());
        });
        let expected_us = delay_ms * 1_000 + poll_ms;
        assert!(most_us < 2 * expected_us, "every {poll_ms} ms, {delay_ms} ms away: {most_us} µs");
    }
}

#[test]
fn the_end_of_the_local_clock_is_no_panic() {
    let mut config = DaemonConfig::new(vec!["m1".into()], 1);
    (config.poll_ns, config.answer_within_ns) = (u64::MAX, u64::MAX);
    let mut daemon = Daemon::new(config);
    daemon.step(u64::MAX, Vec::new());
    daemon.step(u64::MAX, Vec::new());
}

/// The intervals stay correct even if the oscillator is worse than any real one and all of the
/// round-trip delay is in one direction.
#[test]
fn a_clock_far_beyond_its_rate_returns_no_wrong_interval() {
    for rate_ppm in [-50_000.0, -20_000.0, 20_000.0] {
        for there_ms in [0, 390] {
            let mut bench = Bench::new(&[HONEST], |_| {});
            bench.rate_ppm = rate_ppm;
            bench.ways = Some((there_ms * MS, (390 - there_ms) * MS));
            bench.run(60, Bench::assert_honest);
        }
    }
}

#[test]
fn a_majority_of_masters_that_contradict_each_other_is_rejected() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(100, Bench::assert_honest);
    bench.masters[0].off_ns = 50_000_000;
    bench.masters[1].off_ns = -50_000_000;
    bench.run(60, Bench::assert_honest);
    assert_eq!(bench.verdicts(), [Verdict::NoMajority; 3]);
    assert!(bench.epsilon_us() > 12_000);
}

#[test]
fn a_wrong_majority_that_agrees_breaks_the_clock() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(100, Bench::assert_honest);
    bench.masters[0].off_ns = 50_000_000;
    bench.masters[1].off_ns = 50_000_000;
    bench.run(150, Bench::assert_honest);
    assert_eq!(bench.reading(), Err(Status::Broken));
    let good = Verdict::Accepted;
    let bad = Verdict::Rejected;
    assert_eq!(bench.verdicts(), [good, good, bad]);
}

#[test]
fn late_repeated_and_foreign_answers_are_ignored() {
    let mut bench = Bench::new(&[HONEST], |_| {});
    let ask = bench.daemon.step(0, Vec::new()).ask[0];
    let answer = |id, received_ns| Answer {
        master: 0,
        id,
        received_ns,
        kind: MasterKind::Atomic,
        content: Some((5 * S, 5 * S)),
    };
    assert_eq!(bench.daemon.step(MS, vec![answer(ask.id ^ 1, MS)]).bound, None);
    assert!(bench.daemon.step(MS, vec![answer(ask.id, MS)]).bound.is_some());
    assert_eq!(bench.daemon.step(2 * MS, vec![answer(ask.id, 2 * MS)]).bound, None);
}

#[test]
fn invalid_times_of_a_master_are_ignored() {
    for content in [None, Some((9, 3)), Some((u64::MAX, u64::MAX)), Some((0, u64::MAX))] {
        let mut bench = Bench::new(&[HONEST], |_| {});
        let ask = bench.daemon.step(0, Vec::new()).ask[0];
        let answer =
            Answer { master: 0, id: ask.id, received_ns: MS, kind: MasterKind::Gps, content };
        bench.daemon.step(MS, vec![answer]);
        assert!(bench.reading().is_err());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// T1: a bound contains absolute time, even if the delays are asymmetric. This also holds if so
    /// many answers are lost that half of the remaining answers are wrong.
    #[test]
    fn a_bound_contains_the_truth_while_a_majority_is_honest(
        seed: u64,
        rate_ppm in -200.0..200.0,
        honest in 1usize..4,
        lies in proptest::collection::vec(-400_000_000i64..400_000_000, 0..3),
        longest_us in 100u64..60_000,
        poll_s in 2u64..40,
        loss in 0.0..0.5,
    ) {
        let mut masters = vec![HONEST; honest];
        for off_ns in lies.into_iter().take(honest - 1) {
            masters.insert(0, Master { off_ns, ..HONEST });
        }
        let mut bench = Bench::new(&masters, |config| {
            config.seed = seed;
            config.poll_ns = poll_s * S;
        });
        bench.rate_ppm = rate_ppm;
        bench.rng = SeededRng::seed_from_u64(seed);
        bench.delay_ns = (50 * US, longest_us * US);
        bench.loss = if seed % 2 == 0 { loss } else { 0.0 };
        let mut read = 0u64;
        bench.run(200, |bench| {
            bench.assert_honest();
            read += u64::from(bench.reading().is_ok());
        });
        prop_assert!(read > 0 || bench.loss > 0.0, "there was never a bound");
        prop_assert!(bench.reading() != Err(Status::Broken), "honest clocks are not evicted");
    }
}

/// The daemon measures the clock from scratch after a virtual machine was paused for an hour with
/// its clock stopped.
#[test]
fn an_interrupted_clock_is_measured_anew() {
    let mut bench = Bench::new(&[HONEST; 3], |_| {});
    bench.run(60, Bench::assert_honest);
    assert!(bench.reading().is_ok());
    bench.bound = bench.daemon.begin_anew("it was paused".into());
    bench.absolute_ns += 3_600 * S;
    bench.coming.clear();
    bench.wake_at_ns = 0;
    assert_eq!(bench.reading(), Err(Status::Unsynchronized));
    bench.run(5, Bench::assert_honest);
    assert!(bench.reading().is_ok(), "two agreements, a second apart");
}

#[test]
fn only_a_span_keeps_the_bound_between_two_camps() {
    for spans in [false, true] {
        let mut bench = Bench::new(&[HONEST; 4], |config| config.epsilon_max_ns = 40 * MS);
        bench.daemon = bench.daemon.spanning(spans);
        bench.run(60, Bench::assert_honest);
        bench.masters[2..].fill(Master { off_ns: -30_000_000, ..HONEST });
        bench.run(300, Bench::assert_honest);
        assert_eq!(bench.verdicts(), [Verdict::NoMajority; 4]);
        assert_eq!([bench.reading().is_ok(), bench.daemon.vote().unwrap().is_span()], [spans; 2]);
        bench.masters[2..].fill(Master { off_ns: -100_000_000, ..HONEST });
        bench.run(300, Bench::assert_honest);
        assert_eq!(bench.reading(), Err(Status::Unsynchronized), "the limit on ε still applies");
    }
}
