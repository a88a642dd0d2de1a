//! A server's questions and answers (T8, T9), and what it stores.

use super::bounds::{Answers, Bounds, Range};
use super::list::{Keepers, majority};
use super::steering::{Course, REACH_NS};
use super::{CLIENT_LIFE_NS, Flaw, LIFE_NS, MS, RATES_PPM, Trial, WIDENING_PPM};
use crate::{ClockError, Interval, Status, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How long a report describes its server.
const RECENT_NS: u64 = 1_500 * MS;
/// How long two oscillators must keep pace again before their servers trust each other.
const DISTRUST_NS: u64 = 2 * LIFE_NS;

/// What a server keeps on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// No reader has derived a later time from the server's answers (T11). It is 0 on a new disk.
    pub ceiling_ns: u64,
    /// The list that the server names (T12).
    pub keepers: Keepers,
}

/// A server's part of a probe, or of the answer to one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub(super) keepers: Keepers,
    /// How long the server has named that list.
    pub(super) named_ns: u64,
    /// Its clock, unless it is silent.
    pub(super) time_ns: Option<u64>,
    pub(super) ceiling_ns: u64,
    /// Whether its silence is over.
    pub(super) is_rested: bool,
    /// Whether its clock could start a universe in which none runs.
    pub(super) can_start: bool,
    wall_ns: u64,
    oscillator_ns: u64,
    /// Readings of the oscillator can be compared only within one run.
    run: u32,
}

/// What a server knows about another one, or about itself.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub report: Report,
    /// The local times of the question and of the answer.
    trip: [u64; 2],
    /// Where its oscillator must stand, if it and the local one are right.
    oscillator: Range,
    distrusted_until_ns: u64,
}

/// A server's view, for the status and the metrics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overview {
    /// The present list.
    pub keepers: BTreeSet<u32>,
    /// The keepers that give this server answers.
    pub answering: BTreeSet<u32>,
    /// The universe's time minus the median of the keepers' wall clocks, if there is a bound (T14).
    pub ahead_us: Option<i64>,
    /// The last round trip to the nearest majority.
    pub round_trip_us: Option<u64>,
}

/// A server's part in cluster time. Every server runs a clock, but only those of keepers count.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub struct ServerTime {
    pub(super) node: u32,
    pub(super) run: u32,
    /// The state to store.
    pub(super) wanted: Stored,
    /// The least that the disk holds.
    stored: Stored,
    named_since_ns: u64,
    /// The servers of the universe, with their addresses.
    pub(super) servers: BTreeMap<u32, String>,
    /// `None` while the clock stands.
    pub(super) course: Option<Course>,
    pub(super) silent_until_ns: u64,
    /// Whether a reading has replaced the ceiling since that silence.
    pub(super) has_new_ceiling: bool,
    /// The answer to an earlier question is void.
    awake_since_ns: u64,
    /// The wall clock minus the oscillator.
    wall_offset_ns: i128,
    peers: BTreeMap<u32, Peer>,
    /// By the number of a list, and by server.
    answers: BTreeMap<(u64, u32), Answers>,
    /// Only a simulation sets this.
    pub trial: Trial,
}

impl ServerTime {
    /// Starts a process. `run` must be random. Call [`tick`](Self::tick) next.
    pub fn new(node: u32, run: u32, mut stored: Stored, trial: Trial, local_ns: u64) -> ServerTime {
        let has_answered = stored.ceiling_ns > 0;
        if trial.has(Flaw::NoCeiling) {
            stored.ceiling_ns = 0;
        }
        let (servers, peers, answers) = Default::default();
        let mut time = ServerTime {
            node,
            run,
            wanted: stored.clone(),
            stored,
            named_since_ns: local_ns,
            servers,
            course: None,
            silent_until_ns: 0,
            has_new_ceiling: false,
            awake_since_ns: 0,
            wall_offset_ns: 0,
            peers,
            answers,
            trial,
        };
        if has_answered {
            time.fall_silent(local_ns);
        }
        time
    }

    /// Forgets all that relied on the oscillator, which has stood still.
    pub fn interrupted(&mut self, local_ns: u64) {
        self.run = self.run.wrapping_add(1);
        self.awake_since_ns = local_ns;
        self.peers.clear();
        self.answers.clear();
        self.fall_silent(local_ns);
    }

    /// Keeps a cold start above a timestamp that another clock has given. Call it before a tick.
    pub fn start_above(&mut self, at: Timestamp, local_ns: u64) {
        let ceiling_ns = at.micros().saturating_mul(1_000);
        if ceiling_ns > self.wanted.ceiling_ns {
            self.wanted.ceiling_ns = ceiling_ns.saturating_add(MS);
            self.fall_silent(local_ns);
        }
    }

    /// Sets the servers of the universe, with this one.
    pub fn set_servers(&mut self, servers: BTreeMap<u32, String>) {
        self.servers = servers;
    }

    /// Lets time pass.
    pub fn tick(&mut self, wall_ns: u64, local_ns: u64) {
        self.wall_offset_ns = i128::from(wall_ns) - i128::from(local_ns);
        self.answers.retain(|_, answers| answers.best(local_ns).is_some());
        self.answered(self.node, local_ns, self.report(local_ns), local_ns);
    }

    /// The report for a probe or its answer.
    pub fn report(&self, local_ns: u64) -> Report {
        let is_covered = |time_ns: &u64| time_ns.saturating_add(REACH_NS) <= self.stored.ceiling_ns;
        let is_rested = local_ns >= self.silent_until_ns;
        Report {
            keepers: self.stored.keepers.clone(),
            named_ns: local_ns.saturating_sub(self.named_since_ns),
            time_ns: self.course.map(|course| course.at(local_ns)).filter(is_covered),
            // A keeper that starts at the same moment must not jump to a ceiling that is still unused.
            ceiling_ns: if self.course.is_some() { &self.stored } else { &self.wanted }.ceiling_ns,
            is_rested,
            can_start: is_rested
                && self.course.is_none()
                && self.heard_keepers(local_ns).count() >= self.majority(),
            wall_ns: super::bounds::saturated(i128::from(local_ns) + self.wall_offset_ns),
            oscillator_ns: local_ns,
            run: self.run,
        }
    }

    /// Takes the report in another server's probe. Its age is unknown, so only its list counts.
    pub fn called(&mut self, report: &Report) {
        self.learn(&report.keepers);
    }

    /// Takes the answer to a probe that left at `asked_ns`.
    pub fn answered(&mut self, from: u32, asked_ns: u64, report: Report, local_ns: u64) {
        if asked_ns < self.awake_since_ns {
            return;
        }
        self.learn(&report.keepers);
        let (list, trip) = (self.filed_under(report.keepers.number), [asked_ns, local_ns]);
        if let Some(time_ns) = report.time_ns {
            let range = Range::new([time_ns; 2], trip, self.widening_ppm(), LIFE_NS);
            self.answers.entry((list, from)).or_default().add(range, local_ns);
        }
        self.compare_rates(from, trip, report);
        if self.peers[&from].distrusted_until_ns > local_ns {
            self.answers.retain(|(_, server), _| *server != from);
        }
        self.found_list(local_ns);
        self.steer(local_ns);
    }

    /// Keeps a report, and checks that the two oscillators have kept pace (T8).
    fn compare_rates(&mut self, from: u32, trip: [u64; 2], report: Report) {
        let oscillator = Range::new([report.oscillator_ns; 2], trip, RATES_PPM, 0);
        let mut new = Peer { report, trip, oscillator, distrusted_until_ns: 0 };
        if let Some(old) = self.peers.get(&from) {
            new.distrusted_until_ns = old.distrusted_until_ns;
            let both = old.oscillator.intersect(oscillator);
            match both.at(trip[1], RATES_PPM) {
                _ if old.report.run != new.report.run => {}
                [low, high] if low <= high => new.oscillator = both,
                _ => new.distrusted_until_ns = trip[1] + DISTRUST_NS,
            }
        }
        self.peers.insert(from, new);
    }

    /// The keepers whose oscillators have another rate than this one.
    fn distrusted(&self, local_ns: u64) -> impl Iterator<Item = &u32> {
        self.keepers().members.keys().filter(move |node| {
            self.peers.get(node).is_some_and(|peer| peer.distrusted_until_ns > local_ns)
        })
    }

    pub(super) fn is_evicted(&self, local_ns: u64) -> bool {
        self.distrusted(local_ns).count() >= self.majority()
    }

    /// A server that has answered lately, with an oscillator that keeps pace.
    pub(super) fn heard(&self, node: u32, local_ns: u64) -> Option<&Peer> {
        self.peers
            .get(&node)
            .filter(|peer| (peer.distrusted_until_ns..peer.trip[1] + RECENT_NS).contains(&local_ns))
    }

    pub(super) fn heard_keepers(&self, local_ns: u64) -> impl Iterator<Item = (u32, &Peer)> {
        self.keepers()
            .members
            .keys()
            .filter_map(move |node| Some((*node, self.heard(*node, local_ns)?)))
    }

    /// Where the clock of a server stands, if it gives answers.
    pub(super) fn clock_of(&self, node: u32, local_ns: u64) -> Option<[i128; 2]> {
        let report = &self.heard(node, local_ns)?.report;
        let answers = report
            .time_ns
            .and(self.answers.get(&(self.filed_under(report.keepers.number), node)))?;
        Some(answers.best(local_ns)?.at(local_ns, self.widening_ppm()))
    }

    /// The lower median of the keepers' wall clocks. The only keeper of a first list asks all servers.
    pub(super) fn wall_ns(&self, local_ns: u64) -> i128 {
        let offset = |peer: &Peer| {
            i128::from(peer.report.wall_ns) - i128::from(peer.trip[0].midpoint(peer.trip[1]))
        };
        let Keepers { members, before, .. } = self.keepers();
        let asked = if members.len() == 1 && before.is_empty() { &self.servers } else { members };
        let mut offsets =
            Vec::from_iter(asked.keys().filter_map(|node| self.heard(*node, local_ns)).map(offset));
        offsets.sort_unstable();
        i128::from(local_ns)
            + offsets.get(offsets.len().saturating_sub(1) / 2).unwrap_or(&self.wall_offset_ns)
    }

    fn widening_ppm(&self) -> u64 {
        if self.trial.has(Flaw::Narrow) { RATES_PPM } else { WIDENING_PPM }
    }

    fn filed_under(&self, list: u64) -> u64 {
        if self.trial.has(Flaw::AnyList) { 0 } else { list }
    }

    /// The range that a majority of one list gives.
    fn by_list<'k>(
        &self,
        list: u64,
        members: impl ExactSizeIterator<Item = &'k u32>,
        at_ns: u64,
    ) -> Option<Range> {
        let count = if self.trial.has(Flaw::Minority) { 1 } else { majority(members.len()) };
        let clocks = members
            .filter_map(|node| self.answers.get(&(self.filed_under(list), *node))?.best(at_ns));
        Range::of_some(clocks.collect(), count)
    }

    /// The bounds from now on.
    pub fn bounds(&self, local_ns: u64) -> Bounds {
        if self.is_evicted(local_ns) {
            return Bounds::none(Status::Broken, self.lack(local_ns));
        }
        let Keepers { number, members, before } = self.keepers();
        let best = |at_ns| {
            let lists = [
                self.by_list(*number, members.keys(), at_ns),
                self.by_list(number.saturating_sub(1), before.iter(), at_ns),
            ];
            lists.into_iter().flatten().reduce(Range::intersect)
        };
        Bounds::new(local_ns, self.widening_ppm(), best, self.lack(local_ns))
    }

    /// Why there is no bound, once the answers have expired.
    fn lack(&self, local_ns: u64) -> String {
        let (members, distrusted) = (&self.keepers().members, names(self.distrusted(local_ns)));
        if members.is_empty() {
            return format!(
                "it knows no keepers yet; their first list needs all of {} to run with this clock",
                names(self.servers.keys())
            );
        }
        if !distrusted.is_empty() {
            return format!(
                "its oscillator differs by over {} µs/s from that of {distrusted}",
                RATES_PPM - 1
            );
        }
        let silent = members.keys().filter(|node| self.clock_of(**node, local_ns).is_none());
        let causes = silent.map(|node| {
            format!(
                "; n{node} {}",
                if self.heard(*node, local_ns).is_some() {
                    "waits to resume"
                } else {
                    "does not answer"
                }
            )
        });
        format!(
            "it lacks recent answers from a majority of the keepers {}{}",
            names(members.keys()),
            String::from_iter(causes)
        )
    }

    /// The interval for a client. Its answers outlast the client's use of it (T13).
    ///
    /// # Errors
    /// Those answers give no bound.
    pub fn for_client(&self, local_ns: u64) -> Result<Interval, ClockError> {
        self.bounds(local_ns)
            .lasting(local_ns, if self.trial.has(Flaw::FreshClient) { 0 } else { CLIENT_LIFE_NS })
    }

    /// The state to write and sync, if it has changed. Call [`written`](Self::written) before the
    /// next call.
    pub fn begin_write(&mut self) -> Option<Stored> {
        let write = (self.wanted != self.stored).then(|| self.wanted.clone())?;
        self.stored.ceiling_ns = self.stored.ceiling_ns.min(write.ceiling_ns);
        Some(write)
    }

    /// Notes that the disk holds this state.
    pub fn written(&mut self, stored: Stored, local_ns: u64) {
        if stored.keepers != self.stored.keepers {
            self.named_since_ns = local_ns;
        }
        self.stored = stored;
        self.answered(self.node, local_ns, self.report(local_ns), local_ns);
    }

    /// Describes the keepers.
    pub fn overview(&self, local_ns: u64) -> Overview {
        let answering =
            || self.heard_keepers(local_ns).filter(|(_, peer)| peer.report.time_ns.is_some());
        let mut trips = Vec::from_iter(
            answering().map(|(_, peer)| peer.trip[1].saturating_sub(peer.trip[0]) / 1_000),
        );
        trips.sort_unstable();
        let middle_us = self
            .bounds(local_ns)
            .lasting(local_ns, 0)
            .ok()
            .map(|now| now.earliest().micros() + now.epsilon_us());
        Overview {
            keepers: self.keepers().members.keys().copied().collect(),
            answering: answering().map(|(node, _)| node).collect(),
            ahead_us: middle_us.map(|us| (i128::from(us) - self.wall_ns(local_ns) / 1_000) as i64),
            round_trip_us: trips.get(self.majority() - 1).copied(),
        }
    }
}

fn names<'n>(nodes: impl Iterator<Item = &'n u32>) -> String {
    Vec::from_iter(nodes.map(|node| format!("n{node}"))).join(", ")
}
