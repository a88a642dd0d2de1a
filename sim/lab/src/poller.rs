//! The production time daemon, stepped on demand.
//!
//! What a daemon hears depends only on the scenario, never on the servers. So it needs no place in
//! a world's queue: it catches up when its clock is read. A client can then have a daemon too, and
//! a fleet of daemons needs no servers.

use std::collections::BTreeMap;
use truetime::daemon::{Answer, Ask, Daemon, MasterKind};
use truetime::{Bound, Synchronization, Verdict};

/// A master's interval, if it knows the time.
pub type Content = Option<(u64, u64)>;

/// What a daemon depends on. Arguments are absolute times.
pub trait Environment {
    /// The time of the local oscillator.
    fn local_ns(&self, at_ns: u64) -> u64;

    /// Asks a master. Returns when the answer arrives, and what it says, or `None` if none does.
    fn ask(&mut self, master: usize, at_ns: u64) -> Option<(u64, Content)>;

    /// The daemon's interval between polls and its applied drift, if they may change.
    fn tuning(&self, _at_ns: u64) -> Option<(u64, u32)> {
        None
    }

    /// When the machine handles something that is due at `at_ns`.
    fn awake_ns(&self, at_ns: u64) -> u64 {
        at_ns
    }
}

/// A round of a daemon. Its intervals are relative to true time.
#[derive(Clone, Debug)]
pub struct Poll {
    /// When it ended.
    pub at_ns: u64,
    pub answers: Vec<(Option<[i64; 2]>, Verdict)>,
    /// What the daemon has believed.
    pub agreed: Option<[i64; 2]>,
    pub has_majority: bool,
}

/// A daemon, and the answers that are on their way to it.
pub struct Poller {
    daemon: Daemon,
    pub bound: Bound,
    wake_ns: u64,
    /// The answers by their arrival and master.
    answers: BTreeMap<(u64, usize), (Ask, Content)>,
    /// The local and the absolute time of each arrival since the last poll.
    arrivals: Vec<(u64, u64)>,
}

/// What a step of the daemon has ended.
struct Stepped {
    at_ns: u64,
    has_bound: bool,
    poll: Option<Poll>,
}

impl Poller {
    pub fn new(daemon: Daemon, start_ns: u64) -> Poller {
        let bound = Bound::none("no master has answered yet");
        Poller { daemon, bound, wake_ns: start_ns, answers: BTreeMap::new(), arrivals: Vec::new() }
    }

    /// Runs until the bound changes, and returns when it did. Returns `None` on reaching `until_ns`.
    pub fn next_bound(&mut self, until_ns: u64, environment: &mut impl Environment) -> Option<u64> {
        let mut steps = std::iter::from_fn(|| self.step(until_ns, environment));
        steps.find(|step| step.has_bound).map(|step| step.at_ns)
    }

    /// Like [`next_bound`](Self::next_bound), until a poll ends.
    pub fn next_poll(&mut self, until_ns: u64, environment: &mut impl Environment) -> Option<Poll> {
        std::iter::from_fn(|| self.step(until_ns, environment)).find_map(|step| step.poll)
    }

    fn step(&mut self, until_ns: u64, environment: &mut impl Environment) -> Option<Stepped> {
        let arrival_ns = self.answers.keys().next().map_or(u64::MAX, |(at_ns, _)| *at_ns);
        let now_ns = environment.awake_ns(self.wake_ns.min(arrival_ns));
        if now_ns > until_ns {
            return None;
        }
        let local_ns = environment.local_ns(now_ns);
        let arrived = self.answers.extract_if(..(now_ns + 1, 0), |_, _| true);
        let answers = Vec::from_iter(arrived.map(|(_, (Ask { master, id }, content))| Answer {
            master,
            id,
            received_ns: local_ns,
            kind: MasterKind::Gps,
            content,
        }));
        self.arrivals.extend((!answers.is_empty()).then_some((local_ns, now_ns)));
        if let Some((poll_ns, applied_ppm)) = environment.tuning(now_ns) {
            self.daemon.tune(poll_ns, applied_ppm);
        }
        let ended_ns = |daemon: &Daemon| daemon.vote().map(|vote| vote.ended_ns);
        let before = ended_ns(&self.daemon);
        let output = self.daemon.step(local_ns, answers);
        self.wake_ns = now_ns + output.wake_at_ns.saturating_sub(local_ns).max(1_000);
        for ask in output.ask {
            if let Some((at_ns, content)) = environment.ask(ask.master, now_ns) {
                self.answers.insert((at_ns, ask.master), (ask, content));
            }
        }
        let has_bound = output.bound.map(|bound| self.bound = bound).is_some();
        let poll = (ended_ns(&self.daemon) != before).then(|| self.take_poll(now_ns)).flatten();
        Some(Stepped { at_ns: now_ns, has_bound, poll })
    }

    fn take_poll(&mut self, at_ns: u64) -> Option<Poll> {
        let (vote, arrivals) = (self.daemon.vote()?, std::mem::take(&mut self.arrivals));
        let relative = |time: Option<Synchronization>| {
            let time = time?;
            let (_, true_ns) = arrivals.iter().rfind(|(local_ns, _)| *local_ns == time.local_ns)?;
            Some(
                [time.earliest_ns, time.latest_ns]
                    .map(|ns| ns.wrapping_sub(*true_ns).cast_signed()),
            )
        };
        Some(Poll {
            at_ns,
            answers: vote
                .answers
                .iter()
                .map(|(time, verdict)| (relative(*time), *verdict))
                .collect(),
            agreed: relative(vote.agreed),
            has_majority: vote.has_majority,
        })
    }
}
