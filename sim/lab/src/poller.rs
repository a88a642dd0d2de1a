//! The production time daemon, stepped on demand.
//!
//! What a daemon hears depends only on the scenario, never on the servers. So it needs no place in
//! a world's queue: it catches up when its clock is read. A client can then have a daemon too, and
//! a fleet of daemons needs no servers.

use std::collections::BTreeMap;
use truetime::Bound;
use truetime::daemon::{Answer, Ask, Daemon, DaemonConfig, MasterKind};

/// What a daemon depends on. Arguments are absolute times.
pub trait Environment {
    /// The time of the local oscillator.
    fn local_ns(&self, at_ns: u64) -> u64;

    /// Asks a master. Returns when the answer arrives, and its interval, or `None` if none does.
    fn ask(&mut self, master: usize, at_ns: u64) -> Option<(u64, (u64, u64))>;

    /// When the machine handles something that is due at `at_ns`.
    fn awake_ns(&self, at_ns: u64) -> u64 {
        at_ns
    }
}

/// A daemon, and the answers that are on their way to it.
pub struct Poller {
    daemon: Daemon,
    pub bound: Bound,
    wake_ns: u64,
    /// The answers by their arrival and master.
    answers: BTreeMap<(u64, usize), (Ask, (u64, u64))>,
}

impl Poller {
    pub fn new(config: DaemonConfig, start_ns: u64) -> Poller {
        let bound = Bound::none("no master has answered yet");
        Poller { daemon: Daemon::new(config), bound, wake_ns: start_ns, answers: BTreeMap::new() }
    }

    /// Runs until the bound changes, and returns when it did. Returns `None` on reaching `until_ns`.
    pub fn next_bound(&mut self, until_ns: u64, environment: &mut impl Environment) -> Option<u64> {
        loop {
            let arrival_ns = self.answers.keys().next().map_or(u64::MAX, |(at_ns, _)| *at_ns);
            let now_ns = environment.awake_ns(self.wake_ns.min(arrival_ns));
            if now_ns > until_ns {
                return None;
            }
            let local_ns = environment.local_ns(now_ns);
            let arrived = self.answers.extract_if(..(now_ns + 1, 0), |_, _| true);
            let answers = arrived.map(|(_, (Ask { master, id }, interval))| Answer {
                master,
                id,
                received_ns: local_ns,
                kind: MasterKind::Gps,
                content: Some(interval),
            });
            let output = self.daemon.step(local_ns, answers.collect());
            self.wake_ns = now_ns + output.wake_at_ns.saturating_sub(local_ns).max(1_000);
            for ask in output.ask {
                if let Some((at_ns, interval)) = environment.ask(ask.master, now_ns) {
                    self.answers.insert((at_ns, ask.master), (ask, interval));
                }
            }
            if let Some(bound) = output.bound {
                self.bound = bound;
                return Some(now_ns);
            }
        }
    }
}
