//! A whole run as data, which `web/timeline.js` draws. Times are microseconds since its start.

use crate::picture::decisions::{self, Decision};
use crate::picture::{Picture, Subject};
use crate::run::ClockCourse;
use history::{Cell, Operation};
use proto::{Key, TxnId};
use serde::Serialize;
use sim::{Activity, Hop, Party, Phase, Recording};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use truetime::Verdict;

/// The title of the moment that shows the clocks through the whole run.
pub const CLOCKS: &str = "The clocks";
const LEADER: &str = "leader";
/// A longer run keeps the details that are nearest to its first moment.
const DETAILS_MAX: usize = 300_000;
const READINGS_MAX: usize = 4_000;
/// The number of rows that a transaction lists as read, and as written, and the length of each.
const ROWS_TOLD: usize = 8;
const LETTERS_TOLD: usize = 120;
/// A history may date an event this much later than the world.
const LAG_US: i64 = 2;

/// What a report shows of one run: the timeline on its page, and the pictures in its folder.
#[derive(Clone, Debug)]
pub struct Exhibit {
    pub timeline: Timeline,
    pub pictures: Vec<Picture>,
}

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Timeline {
    pub end: i64,
    /// The latest time that an event of the scenario can have.
    pub duration: i64,
    /// Whether the clocks claim to contain true time.
    pub has_bounds: bool,
    /// Whether the processes decide by intervals.
    #[serde(skip)]
    pub has_intervals: bool,
    /// Whether they take the latest time for certain.
    #[serde(skip)]
    pub is_hasty: bool,
    /// What has happened in the whole run.
    pub caption: String,
    /// Those of `parties`, and then the time masters.
    pub lanes: Vec<Lane>,
    #[serde(skip)]
    pub parties: Vec<Party>,
    pub transactions: Vec<Transaction>,
    pub faults: Vec<Fault>,
    /// Start, end and cause.
    pub outages: Vec<(i64, i64, String)>,
    polls: Vec<Poll>,
    /// The most telling one is first.
    pub moments: Vec<Moment>,
    bars: Vec<Bar>,
    brackets: Vec<Bracket>,
    pub messages: Vec<Message>,
    /// The time that has all its details, unless that is the whole run.
    detailed: Option<[i64; 2]>,
    #[serde(skip)]
    zero_ns: u64,
    /// The position of each transaction, by its lane and start.
    #[serde(skip)]
    starts: BTreeMap<(usize, i64), usize>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Lane {
    pub name: String,
    role: &'static str,
    pub region: String,
    pub clock: Readings,
}

/// When a clock's interval changed, with its ends relative to true time. `None` means no bound.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Readings(Vec<(i64, Option<[i64; 2]>)>);

/// A poll of the time masters, with intervals relative to true time.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Poll {
    at: i64,
    lane: usize,
    answers: Vec<(Option<[i64; 2]>, Verdict)>,
    agreed: Option<[i64; 2]>,
    has_majority: bool,
}

impl Readings {
    /// The times without a bound. The last may end at `i64::MAX`.
    pub fn gaps(&self) -> Vec<Range<i64>> {
        let ends = self.0.iter().skip(1).map(|next| next.0).chain([i64::MAX]);
        let gaps = self.0.iter().zip(ends).filter(|((_, interval), _)| interval.is_none());
        gaps.map(|((start, _), end)| *start..end).collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = (i64, Option<[i64; 2]>)> {
        self.0.iter().copied()
    }

    /// Each time, and how far the clock is ahead from then on.
    pub fn errors(&self) -> impl Iterator<Item = (i64, Option<i64>)> {
        self.0.iter().map(|(at, ends)| (*at, ends.map(|[low, high]| low.midpoint(high))))
    }

    /// Keeps about `most` readings. A short jump or gap stays, and so does the reading after it.
    fn thin(&mut self, most: usize) {
        let reach = |(_, it): &(usize, &(i64, Option<[i64; 2]>))| {
            it.1.map_or(i64::MAX, |[low, high]| high.max(-low))
        };
        let telling = |chunk: &[(i64, Option<[i64; 2]>)]| {
            let widest = chunk.iter().enumerate().max_by_key(reach).map_or(0, |it| it.0);
            let kept = BTreeSet::from([0, widest, (widest + 1).min(chunk.len() - 1)]);
            Vec::from_iter(kept.into_iter().map(|at| chunk[at]))
        };
        if self.0.len() > most {
            self.0 = self.0.chunks(1 + 3 * self.0.len() / most).flat_map(telling).collect();
        }
    }

    fn lacks_bound(&self, at: i64) -> bool {
        self.0[..self.0.partition_point(|(since, _)| *since <= at)]
            .last()
            .is_some_and(|(_, ends)| ends.is_none())
    }

    /// Adds a reading, unless it is within a hundredth of the last.
    pub fn add(&mut self, at_ns: i64, ends_ns: Option<[i64; 2]>) {
        let ends = ends_ns.map(|ends| ends.map(|ns| ns / 1_000));
        let is_known = self.0.last().is_some_and(|(_, last)| match (*last, ends) {
            (Some([low, high]), Some(new)) => {
                (new[0] - low).abs().max((new[1] - high).abs()) <= 1 + high.max(-low) / 100
            }
            (last, new) => last == new,
        });
        if !is_known {
            self.0.push((at_ns / 1_000, ends));
        }
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Transaction {
    pub name: String,
    pub lane: usize,
    pub start: i64,
    pub end: i64,
    pub latency: i64,
    /// Whether it only reads.
    pub reads: bool,
    pub stamp: Option<i64>,
    /// The keys and values, in words.
    pub rows: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anomaly: Option<&'static str>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Fault {
    pub label: String,
    pub start: i64,
    pub end: i64,
    /// Empty if it is not about certain machines.
    pub lanes: Vec<usize>,
}

/// A time that is worth a look.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Moment {
    pub title: String,
    pub caption: String,
    pub start: i64,
    pub end: i64,
    /// The transactions of the caption, with their names in it.
    pub subjects: Vec<(usize, String)>,
    /// Where the cursor stands, unless that is the start.
    pub cursor: Option<i64>,
    /// Whether the clocks get most of the height, and not the lanes.
    pub is_of_clocks: bool,
}

/// Start, end, transaction, lane, kind and group.
type Bar = (i64, i64, Option<usize>, usize, &'static str, u32);
/// Start, end, transaction, sender, receiver and label. A lost message ends at its start.
pub type Message = (i64, i64, Option<usize>, usize, usize, &'static str);

/// The true time of a reading, its ends, transaction and lane, whether `latest` decides, and what.
type Bracket = (i64, [i64; 2], Option<usize>, usize, bool, &'static str);

impl Timeline {
    /// An empty timeline for an absolute time.
    pub fn new(during_ns: Range<u64>, parties: BTreeSet<Party>) -> Timeline {
        let lane = |party: Party| {
            let role = match party {
                Party::Client(_) => "client",
                Party::Server(_) => "server",
                Party::Oracle => "oracle",
            };
            Lane {
                name: party.to_string(),
                role,
                region: String::new(),
                clock: Readings::default(),
            }
        };
        Timeline {
            end: 1 + (during_ns.end - during_ns.start).cast_signed() / 1_000,
            has_bounds: true,
            has_intervals: true,
            lanes: parties.iter().copied().map(lane).collect(),
            parties: parties.into_iter().collect(),
            zero_ns: during_ns.start,
            ..Timeline::default()
        }
    }

    /// Converts an absolute time.
    pub fn time(&self, at_ns: u64) -> i64 {
        ((i128::from(at_ns) - i128::from(self.zero_ns)) / 1_000) as i64
    }

    pub fn lane(&self, party: Party) -> Option<usize> {
        self.parties.binary_search(&party).ok()
    }

    pub fn lane_named(&self, name: &str) -> Option<usize> {
        self.lanes.iter().position(|lane| lane.name == name)
    }

    /// Gives the lanes their clocks and polls, and adds a lane for each master.
    pub fn add_clocks(&mut self, clocks: &[ClockCourse], masters: &[ClockCourse]) {
        self.lanes.extend(masters.iter().map(|master| Lane {
            name: master.name.clone(),
            role: "master",
            region: master.region.clone(),
            clock: master.notes.readings.clone(),
        }));
        let micros = |ends_ns: Option<[i64; 2]>| ends_ns.map(|ends| ends.map(|ns| ns / 1_000));
        for ClockCourse { name, region, notes, .. } in clocks {
            let Some(lane) = self.lane_named(name) else { continue };
            self.lanes[lane].region = region.clone();
            self.lanes[lane].clock = notes.readings.clone();
            for poll in &notes.polls {
                self.polls.push(Poll {
                    at: self.time(poll.at_ns),
                    lane,
                    answers: poll.answers.iter().map(|(ends, it)| (micros(*ends), *it)).collect(),
                    agreed: micros(poll.agreed),
                    has_majority: poll.has_majority,
                });
            }
        }
        self.polls.sort_by_key(|poll| poll.at);
    }

    pub fn add(&mut self, client: u32, transaction: Transaction) {
        let Some(lane) = self.lane(Party::Client(client)) else { return };
        self.starts.insert((lane, transaction.start), self.transactions.len());
        self.transactions.push(Transaction { lane, ..transaction });
    }

    /// The transaction that a party runs at an absolute time.
    pub fn running(&self, party: Party, at_ns: u64) -> Option<usize> {
        let (lane, at) = (self.lane(party)?, self.time(at_ns));
        let (_, position) =
            self.starts.range((lane, i64::MIN)..=(lane, at + LAG_US)).next_back()?;
        (at <= self.transactions[*position].end).then_some(*position)
    }

    /// Gives a transaction the timestamp and the rows of an attempt. `value` describes a version.
    pub fn describe(
        &mut self,
        attempt: &Operation,
        value: &dyn Fn(&Key, &Cell) -> Option<String>,
        recording: &Recording,
    ) -> Option<&mut Transaction> {
        let row = |key: &Key, cell: Option<&Cell>| {
            let value = cell.map_or(Some("no row".into()), |cell| value(key, cell));
            let text = String::from_utf8_lossy(key).into_owned()
                + &value.map(|value| format!(" = {value}")).unwrap_or_default();
            text.char_indices()
                .nth(LETTERS_TOLD)
                .map(|(end, _)| format!("{}…", &text[..end]))
                .unwrap_or(text)
        };
        let reads = list("reads", attempt.reads.iter().map(|(key, cell)| row(key, cell.as_ref())));
        let writes = list("writes", attempt.writes.iter().map(|(key, cell)| row(key, Some(cell))));
        let stamp = attempt.at().map(|at| self.time(recording.when(at)));
        // A read may be dated at its end, when the next transaction begins.
        let began_ns = attempt.began_ns.min(attempt.ended_ns.saturating_sub(3_000));
        let position = self.running(Party::Client(attempt.client), began_ns)?;
        self.add_brackets(decisions::of(&Subject::new("", attempt), recording), Some(position));
        let transaction = &mut self.transactions[position];
        if writes.is_some() || transaction.stamp.is_none() {
            transaction.rows = Vec::from_iter(reads.into_iter().chain(writes)).join("; ");
            transaction.stamp = stamp;
        }
        Some(transaction)
    }

    fn add_brackets(&mut self, decisions: Vec<Decision>, transaction: Option<usize>) {
        for decision in decisions {
            let Decision { party, at_ns, ends_ns, by_latest, label } =
                decision.hastened(self.is_hasty);
            let lane = self.lane(party).filter(|_| self.time(at_ns) <= self.end);
            self.brackets.extend(lane.map(|lane| {
                (
                    self.time(at_ns),
                    ends_ns.map(|ns| self.time(ns)),
                    transaction,
                    lane,
                    by_latest,
                    label,
                )
            }));
        }
    }

    /// Widens each moment to the intervals in it, unless they lie far away.
    fn frame_brackets(&mut self) {
        for moment in self.moments.iter_mut().filter(|moment| moment.subjects.is_empty()) {
            let (during, reach) = (moment.start..moment.end, moment.end - moment.start);
            let ends = self.brackets.iter().filter(|it| during.contains(&it.0)).flat_map(|it| it.1);
            for end in ends.filter(|end| (during.start - reach..during.end + reach).contains(end)) {
                (moment.start, moment.end) =
                    (moment.start.min(end - reach / 50), moment.end.max(end));
            }
        }
    }

    /// Adds the moment that a picture shows.
    pub fn show(&mut self, picture: &Picture, title: &str, caption: &str) {
        let subject = |it: &Subject| {
            Some((self.running(Party::Client(it.client), it.began_ns)?, it.name.clone()))
        };
        let subjects = picture.subjects().filter_map(subject).collect();
        let (start, end) = (self.time(picture.window.start), self.time(picture.window.end));
        self.moments.push(Moment {
            title: title.into(),
            caption: caption.into(),
            start,
            end,
            subjects,
            ..Moment::default()
        });
    }

    /// Adds the messages and what the servers did. Transactions and moments must be complete.
    pub fn finish(mut self, recording: &Recording) -> Timeline {
        let hops = || recording.hops.iter().chain(&recording.other_hops);
        let mut attempts: BTreeMap<TxnId, usize> = BTreeMap::new();
        for (txn, position) in
            hops().filter_map(|hop| hop.txn.zip(self.running(hop.from, hop.during.start)))
        {
            attempts
                .entry(txn)
                .and_modify(|first| *first = position.min(*first))
                .or_insert(position);
        }
        self.messages = hops().filter_map(|hop| self.message(hop, &attempts)).collect();
        let gaps = Vec::from_iter(self.lanes.iter().map(|lane| lane.clock.gaps()));
        let bars = recording.phases().iter().filter_map(|phase| self.bar(phase, &attempts));
        self.bars = bars.flat_map(|bar| outside(bar, &gaps[bar.3])).collect();
        self.messages.sort_by_key(|message| message.0);
        self.bars.sort_by_key(|bar| bar.0);
        self.add_brackets(decisions::of_leases(recording).collect(), None);
        self.brackets.retain(|(at, _, _, lane, ..)| {
            self.has_intervals && !self.lanes[*lane].clock.lacks_bound(*at)
        });
        self.frame_brackets();
        self
    }

    fn message(&self, hop: &Hop, attempts: &BTreeMap<TxnId, usize>) -> Option<Message> {
        let transaction = match hop.txn {
            Some(txn) => attempts.get(&txn).copied(),
            None => {
                [hop.from, hop.to].into_iter().find_map(|end| self.running(end, hop.during.start))
            }
        };
        let start = self.time(hop.during.start);
        let end = self.time(hop.during.end).max(start + i64::from(!hop.during.is_empty()));
        Some((start, end, transaction, self.lane(hop.from)?, self.lane(hop.to)?, hop.label))
    }

    fn bar(&self, phase: &Phase, attempts: &BTreeMap<TxnId, usize>) -> Option<Bar> {
        let (kind, txn) = match phase.activity {
            Activity::Lease => ("lease", None),
            Activity::Leading => (LEADER, None),
            Activity::Election => ("election", None),
            Activity::LockWait(txn) => ("lock wait", Some(txn)),
            Activity::Preparing(txn) => ("prepare", Some(txn)),
            Activity::Prepared(txn) => ("prepared", Some(txn)),
            Activity::Committing(txn) => ("commit", Some(txn)),
            Activity::CommitWait(txn) => ("commit wait", Some(txn)),
        };
        let (start, end) =
            (self.time(phase.during.start), self.time(phase.during.end).min(self.end));
        let transaction = txn.and_then(|txn| attempts.get(&txn).copied());
        Some((start, end, transaction, self.lane(Party::Server(phase.node))?, kind, phase.group.0))
    }

    fn abridge(&mut self) {
        self.lanes.iter_mut().for_each(|lane| lane.clock.thin(READINGS_MAX));
        let centre = self.moments.first().map_or(0, |moment| moment.start.midpoint(moment.end));
        let starts = self.messages.iter().map(|it| it.0).chain(self.bars.iter().map(|it| it.0));
        let mut distances = Vec::from_iter(starts.map(|start| (start - centre).abs()));
        if distances.len() <= DETAILS_MAX {
            return;
        }
        let reach = *distances.select_nth_unstable(DETAILS_MAX).1;
        let subjects =
            BTreeSet::from_iter(self.moments.iter().flat_map(|it| &it.subjects).map(|it| it.0));
        let is_kept = |start: i64, transaction: Option<usize>| {
            (start - centre).abs() < reach || transaction.is_some_and(|it| subjects.contains(&it))
        };
        self.messages.retain(|message| is_kept(message.0, message.2));
        self.bars.retain(|bar| bar.2.is_none() || is_kept(bar.0, bar.2));
        self.brackets.retain(|bracket| is_kept(bracket.0, bracket.2));
        self.detailed = Some([(centre - reach).max(0), (centre + reach).min(self.end)]);
    }
}

/// The parts of a bar. A server leads nothing in the `gaps` of its bound.
fn outside(bar: Bar, gaps: &[Range<i64>]) -> Vec<Bar> {
    let (start, end, transaction, lane, kind, group) = bar;
    if kind != LEADER {
        return vec![bar];
    }
    let starts = [start].into_iter().chain(gaps.iter().map(|gap| gap.end.max(start)));
    let ends = gaps.iter().map(|gap| gap.start.min(end)).chain([end]);
    let parts = starts.zip(ends).filter(|(start, end)| start < end);
    parts.map(|(start, end)| (start, end, transaction, lane, kind, group)).collect()
}

fn list(verb: &str, rows: impl ExactSizeIterator<Item = String>) -> Option<String> {
    let more = (rows.len() > ROWS_TOLD).then(|| format!("and {} more", rows.len() - ROWS_TOLD));
    let told = Vec::from_iter(rows.take(ROWS_TOLD).chain(more));
    (!told.is_empty()).then(|| format!("{verb} {}", told.join(", ")))
}

/// Describes a version of a workload without SQL.
pub fn number(_: &Key, cell: &Cell) -> Option<String> {
    cell.as_number().map(|number| number.to_string())
}

impl Exhibit {
    /// As much of it as a page can hold.
    pub fn abridged(&self) -> Exhibit {
        let mut exhibit = self.clone();
        exhibit.timeline.abridge();
        exhibit
    }

    /// The recorded part of an experiment's run, which opens at its picture.
    pub fn around(picture: Picture, history: &[Operation], recording: &Recording) -> Exhibit {
        let times = recording.samples.values().flatten().map(|sample| sample.at_ns);
        let during_ns = times.clone().min().unwrap_or(0)..times.fold(picture.window.end, u64::max);
        let mut timeline = Timeline::new(
            during_ns.clone(),
            recording.hops.iter().flat_map(|hop| [hop.from, hop.to]).collect(),
        );
        timeline.is_hasty = picture.is_hasty;
        for (lane, party) in timeline.lanes.iter_mut().zip(&timeline.parties) {
            for sample in recording.samples.get(party).into_iter().flatten() {
                lane.clock.add(
                    (sample.at_ns - during_ns.start).cast_signed(),
                    Some([sample.earliest_ns, sample.latest_ns]),
                );
            }
        }
        let others = history.iter().map(|operation| Subject::new("", operation));
        for subject in others.chain(picture.subjects().filter(|_| history.is_empty()).cloned()) {
            let (start, end) = (
                timeline.time(subject.began_ns),
                subject.ended_ns.map_or(timeline.end, |ns| timeline.time(ns)),
            );
            let name = if subject.txn.is_some() { "write" } else { "read" }.into();
            let stamp = subject
                .at
                .filter(|_| history.is_empty())
                .map(|at| timeline.time(at.micros() * 1_000));
            timeline.add(
                subject.client,
                Transaction {
                    name,
                    start,
                    end,
                    latency: end - start,
                    stamp,
                    reads: subject.txn.is_none(),
                    ..Transaction::default()
                },
            );
        }
        for subject in picture.subjects().filter(|_| history.is_empty()) {
            timeline.add_brackets(
                decisions::of(subject, recording),
                timeline.running(Party::Client(subject.client), subject.began_ns),
            );
        }
        for operation in history {
            timeline.describe(operation, &number, recording);
        }
        timeline.show(&picture, &picture.title, &picture.caption);
        Exhibit { timeline: timeline.finish(recording), pictures: vec![picture] }.abridged()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Question, Silent};

    fn timeline(text: &str) -> Timeline {
        Question::text("", text).answer(0, &[], &Silent).unwrap().exhibits.remove(0).timeline
    }

    #[test]
    fn a_new_leader_follows_the_lease_of_a_crashed_one() {
        let Timeline { bars, moments, faults, .. } = timeline(
            "duration = '2s'\ncluster.lease = '500ms'\nworkload = { name = 'bank', pause = '5ms' }
             events = [{ at = '0.5s', crash = 'leader' }]",
        );
        let of_group = |kind| Vec::from_iter(bars.iter().filter(|bar| (bar.4, bar.5) == (kind, 1)));
        let ([old, new], [lease, _]) = (&of_group("leader")[..], &of_group("lease")[..]) else {
            panic!("{bars:?}")
        };
        assert!(old.1 == 500_000 && old.1 < lease.1 && lease.1 < new.0);
        assert!(of_group("election").iter().any(|bar| (bar.1, bar.3) == (new.0, new.3)));
        assert_eq!((&*faults[0].label, &faults[0].lanes[..]), ("n1 down", &[old.3][..]));
        assert!(moments[0].start < old.1 && new.0 < moments[0].end, "{moments:?}");
        for kind in ["lock wait", "prepare", "prepared", "commit", "commit wait"] {
            assert!(bars.iter().any(|bar| bar.4 == kind && bar.2.is_some()), "{kind}");
        }
    }

    #[test]
    fn a_transaction_in_sql_has_its_values() {
        let timeline = timeline(
            "workload.setup = 'CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT t VALUES (1, 5)'
             workload.script = [{ client = 'c1', sql = 'UPDATE t SET n = n + 1 WHERE id = 1' },
                                { client = 'c2', sql = 'SELECT n FROM t WHERE id = 1' },
                                { client = 'c2', sql = 'SELECT n FROM t' }]",
        );
        assert_eq!(
            Vec::from_iter(timeline.transactions.iter().map(|it| &it.rows)),
            [
                "reads t(1) = (1, 5); writes t(1) = (1, 6)",
                "reads t(1) = (1, 6)",
                "reads t(1) = (1, 6)"
            ]
        );
    }
}
