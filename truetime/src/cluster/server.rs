//! A server's questions and answers (T8, T9), and what it stores.

use super::bounds::{Answers, Bounds, Range};
use super::list::Keepers;
use super::quorum::Quorums;
use super::steering::{Course, REACH_NS};
use super::walls::Distance;
use super::{CLIENT_LIFE_NS, LIFE_NS, MS, NUMBER_MAX, RATES_PPM, Trial, WIDENING_PPM};
use crate::plants;
use crate::{ClockError, Interval, Status, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How long a report describes its server.
const RECENT_NS: u64 = 1_500 * MS;
const DAY_US: u64 = 86_400_000_000;
/// How long two oscillators must keep pace again before their servers trust each other.
const DISTRUST_NS: u64 = 2 * LIFE_NS;

/// What a server keeps on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// No reader has derived a later time from the server's answers (T11). It is 0 on a new disk.
    pub ceiling_ns: u64,
    /// The list that the server names (T12).
    pub keepers: Keepers,
    /// After a leap, nothing expires before this time (T19).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_from_ns: Option<u64>,
}

impl Stored {
    /// Whether a number is so high that only damage explains it.
    pub fn is_absurd(&self) -> bool {
        self.ceiling_ns.max(self.keepers.number) > NUMBER_MAX
    }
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
    /// Its `--clock cluster:after` (T17).
    #[serde(default)]
    pub(super) after_ns: u64,
    /// Whether it is silent for a jump to the wall range (T18).
    #[serde(default)]
    pub(super) is_jumping: bool,
}

impl Report {
    /// Whether a number is near overflow. A ceiling that is merely years ahead may be right.
    pub fn is_absurd(&self) -> bool {
        let times = [self.ceiling_ns, self.time_ns.unwrap_or(0), self.after_ns];
        times.into_iter().chain([self.keepers.number]).any(|number| number > NUMBER_MAX)
    }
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

impl Peer {
    /// Where its wall clock stands.
    pub fn wall_ns(&self, local_ns: u64) -> i128 {
        let passed = i128::from(local_ns) - i128::from(self.trip[0].midpoint(self.trip[1]));
        i128::from(self.report.wall_ns) + passed
    }
}

/// A server's view, for the status and the metrics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overview {
    /// The present list, with both sides.
    pub keepers: BTreeSet<u32>,
    /// Whether the list is joint, so that the failure of a keeper on its old side may stop the time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_joint: bool,
    /// The keepers that give this server answers.
    pub answering: BTreeSet<u32>,
    /// How far the universe's time is ahead of the wall range, if both are known (T17).
    pub ahead_us: Option<i64>,
    /// The last round trip to the nearest quorum.
    pub round_trip_us: Option<u64>,
}

/// A server's part in cluster time. Every server runs a clock, but only those of keepers count.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub struct ServerTime {
    pub(super) node: u32,
    pub(super) run: u32,
    after_ns: u64,
    pub(super) distance: Distance,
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
        if trial.has(plants::CEILING_FORGOTTEN) {
            stored.ceiling_ns = 0;
        }
        let (servers, peers, answers) = Default::default();
        let mut time = ServerTime {
            node,
            run,
            after_ns: 0,
            distance: Distance::default(),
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
        time.distance.last_ns = time.stored.ceiling_ns;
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

    /// Forgets all answers and open questions, because the oscillator may have stood still (T22).
    /// The own clock runs on, or a step of all wall clocks would stop the universe.
    pub fn paused(&mut self, local_ns: u64) {
        if !self.trial.has(plants::PAUSE_UNNOTICED) {
            self.awake_since_ns = local_ns;
            self.answers.clear();
            self.answered(self.node, local_ns, self.report(local_ns), local_ns);
        }
    }

    /// Takes `--clock cluster:after`.
    pub fn start_after(&mut self, at: Timestamp) {
        if at > Timestamp::MIN {
            self.after_ns = at.micros().saturating_mul(1_000).saturating_add(MS);
        }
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
                && self.keepers().is_quorum(|node| self.heard(node, local_ns).is_some()),
            wall_ns: super::bounds::saturated(i128::from(local_ns) + self.wall_offset_ns),
            oscillator_ns: local_ns,
            run: self.run,
            after_ns: self.after_ns,
            is_jumping: self.is_jumping(),
        }
    }

    /// Takes the report in another server's probe. Its age is unknown, so only its list counts.
    pub fn called(&mut self, report: &Report) {
        if !report.is_absurd() {
            self.learn(&report.keepers);
        }
    }

    /// Takes the answer to a probe that left at `asked_ns`.
    pub fn answered(&mut self, from: u32, asked_ns: u64, report: Report, local_ns: u64) {
        if asked_ns < self.awake_since_ns || report.is_absurd() {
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
        self.keepers().is_quorum(|node| self.distrusted(local_ns).any(|other| *other == node))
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

    /// Whether a server's last report had a time. Its answer may be void.
    pub(super) fn says_it_runs(&self, node: u32, local_ns: u64) -> bool {
        self.heard(node, local_ns).is_some_and(|peer| peer.report.time_ns.is_some())
    }

    pub(super) fn some_keeper_runs(&self, local_ns: u64) -> bool {
        self.keepers().members.keys().any(|node| self.says_it_runs(*node, local_ns))
    }

    fn widening_ppm(&self) -> u64 {
        if self.trial.has(plants::ANSWERS_TOO_NARROW) { RATES_PPM } else { WIDENING_PPM }
    }

    fn filed_under(&self, list: u64) -> u64 {
        if self.trial.has(plants::ANSWER_FOR_ANY_LIST) { 0 } else { list }
    }

    /// The range that a quorum of one list gives.
    fn by_list(&self, list: u64, quorums: &Quorums, at_ns: u64) -> Option<Range> {
        let list = self.filed_under(list);
        let answers = self.answers.range((list, 0)..=(list, u32::MAX));
        let members =
            answers.filter(|((_, node), _)| quorums.sides.iter().any(|of| of.contains(node)));
        let clocks = members.filter_map(|((_, node), answers)| Some((*node, answers.best(at_ns)?)));
        Range::of_quorum(&Vec::from_iter(clocks), quorums)
    }

    fn with_faults(&self, mut quorums: Quorums) -> Quorums {
        if self.trial.has(plants::ONE_KEEPER_SUFFICES) {
            quorums.sides = quorums.sides.iter().flatten().map(|node| [*node].into()).collect();
        }
        quorums.one_suffices = self.trial.has(plants::ONE_KEEPER_SUFFICES)
            || self.trial.has(plants::ONE_SIDE_SUFFICES);
        quorums
    }

    /// The bounds from now on.
    pub fn bounds(&self, local_ns: u64) -> Bounds {
        if self.is_evicted(local_ns) {
            return Bounds::none(Status::Broken, self.lack(local_ns));
        }
        let keepers = self.keepers();
        let [present, before] =
            [keepers.quorums(), keepers.quorums_before()].map(|of| self.with_faults(of));
        let best = |at_ns| {
            let lists = [
                self.by_list(keepers.number, &present, at_ns),
                self.by_list(keepers.number.saturating_sub(1), &before, at_ns),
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
        if let Some([stored, wall]) = self.doubted_start(local_ns) {
            return format!(
                "the wall clocks say {}, but the universe's time has stopped at {}; correct the \
                 clocks, or confirm the date: restart most keepers with --clock cluster:after={}",
                date(wall),
                date(stored),
                // The message must be the same on all servers, and for a while.
                wall.micros() / DAY_US * DAY_US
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
        let sides =
            Vec::from_iter(self.keepers().quorums().sides.iter().map(|of| names(of.iter())));
        format!(
            "it lacks recent answers from a majority of the keepers {}{}",
            sides.join(", and of "),
            String::from_iter(causes)
        )
    }

    /// The interval for a client. Its answers outlast the client's use of it (T13).
    ///
    /// # Errors
    /// Those answers give no bound.
    pub fn for_client(&self, local_ns: u64) -> Result<Interval, ClockError> {
        self.bounds(local_ns).lasting(
            local_ns,
            if self.trial.has(plants::CLIENT_OUTLASTS) { 0 } else { CLIENT_LIFE_NS },
        )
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
        let trips = answering()
            .map(|(node, peer)| (node, i128::from(peer.trip[0]) - i128::from(peer.trip[1])));
        let middle_us = self
            .bounds(local_ns)
            .lasting(local_ns, 0)
            .ok()
            .map(|now| now.earliest().micros() + now.epsilon_us());
        Overview {
            keepers: self.keepers().members.keys().copied().collect(),
            is_joint: !self.keepers().sides.is_empty(),
            answering: answering().map(|(node, _)| node).collect(),
            ahead_us: middle_us
                .and_then(|us| self.lead(i128::from(us) * 1_000, local_ns))
                .map(|lead| (lead / 1_000) as i64),
            round_trip_us: self.keepers().quorums().reached(trips).map(|of| (-of / 1_000) as u64),
        }
    }
}

fn date(at: Timestamp) -> chrono::NaiveDate {
    chrono::DateTime::from_timestamp_micros(at.micros().cast_signed())
        .unwrap_or_default()
        .date_naive()
}

fn names<'n>(nodes: impl Iterator<Item = &'n u32>) -> String {
    Vec::from_iter(nodes.map(|node| format!("n{node}"))).join(", ")
}
