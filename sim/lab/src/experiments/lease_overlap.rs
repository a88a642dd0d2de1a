//! The clock errors that let two leaders serve at the same time.

use super::support::stage::{Stage, key_in, steady};
use super::support::sweep::{failed, seed_of, sweep};
use super::support::{ms_ns, ms_us};
use crate::picture::{Picture, Subject};
use crate::report::{Axis, Chart, Report, Style, Table, number};
use crate::timeline::Exhibit;
use crate::{Experiment, LabError, Parameter, Progress, Setup};
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use proto::{GroupId, Key, NodeId, TxnId};
use sim::Recording;
use sim::executor::ClientPort;
use sim::history::Violation;
use sim::options::Options;
use sim::run::guarded;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use truetime::providers::{Drift, Skew};
use txn::client::{Client, ClientClock, ClientConfig, HashPlacement, TimestampBound};

/// The leader clock errors to test, as multiples of ε.
const STEPS: [f64; 4] = [0.0, 0.5, 1.0, 2.0];

/// The larger leader clock errors to test, as fractions of the lease duration.
const FAR_STEPS: [f64; 6] = [0.1, 0.2, 0.4, 0.6, 0.8, 0.96];

/// The number of concurrent readers.
const READERS: u32 = 6;

/// How often the experiment checks which nodes are serving as leader, in microseconds.
const LOOK_US: u64 = 500;

/// The leader with the faulty clock.
const OLD: NodeId = NodeId(1);
const GROUP: GroupId = GroupId(1);

const PARAMETERS: &[Parameter] = &[
    Parameter::measure("epsilon", "ms", 5.0, (0.5, 10.0), "the half-width that every clock claims"),
    Parameter::measure("lease", "ms", 500.0, (200.0, 5_000.0), "length of a lease"),
    Parameter::count("trials", "", 4, (1, 100), "runs with each error and different elections"),
];

/// The overlapping leaders experiment.
pub struct LeaseOverlap;

/// The ways in which the leader's clock can be wrong. D is the size of the error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// The clock is ahead by D when the lease begins. Then it runs slow, so that it is correct
    /// again about one lease later.
    AheadThenSlow,
    /// The clock is ahead by D when the lease begins. Then it jumps back to the correct time.
    SetBack,
    /// The clock is always ahead by D.
    Ahead,
    /// The clock is correct when the lease begins. Then it runs slow until it is behind by D, about
    /// one lease later, and keeps that offset.
    Slow,
}

impl Error {
    const ALL: [Error; 4] = [Error::AheadThenSlow, Error::SetBack, Error::Ahead, Error::Slow];

    fn name(self) -> &'static str {
        match self {
            Error::AheadThenSlow => "ahead, then slow",
            Error::SetBack => "ahead, then set back",
            Error::Ahead => "ahead all the time",
            Error::Slow => "running slow",
        }
    }
}

/// The configuration of one world. Times are in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Point {
    /// The kind of error.
    pub error: Error,
    /// The size D of the error.
    pub off_ms: f64,
    /// The half-width of every clock's interval.
    pub epsilon_ms: f64,
    /// The length of a lease.
    pub lease_ms: f64,
    /// The seed of the world.
    pub seed: u64,
}

impl Point {
    /// Whether a node is certain to detect that its clock was set back by `off_ms`. The node last
    /// read the clock at its latest heartbeat, up to a fifth of a lease ago. It detects the step if
    /// `off_ms` exceeds that time plus 2ε.
    fn is_noticed(&self) -> bool {
        self.off_ms > self.lease_ms / 5.0 + 2.0 * self.epsilon_ms
    }
}

/// The result of one world.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// How long two leaders would have served at the same time, in milliseconds.
    pub overlap_ms: f64,
    /// The number of strong reads that began after another node was elected.
    pub reads: u64,
    /// The number of reads that missed a write acknowledged before they began.
    pub stale: u64,
    /// The number of violations that the lease checker found.
    pub objections: u64,
    /// The events behind one of the first stale reads.
    pub story: Option<Vec<String>>,
}

/// A write or a read. Its start and end are in absolute time.
#[derive(Clone, Copy)]
struct Operation {
    /// The number written or read.
    number: u64,
    client: u32,
    txn: Option<TxnId>,
    began_ns: u64,
    ended_ns: u64,
    timestamp: Timestamp,
}

/// The writer's and readers' operations.
#[derive(Default)]
struct Operations {
    writes: Vec<Operation>,
    reads: Vec<Operation>,
}

/// Isolates a leader that has a faulty clock, and lets the other nodes elect a new leader. Clients
/// can still reach the old leader.
///
/// # Errors
/// Fails if a violation occurs even though the clock is within its bound, or if the expected leader
/// is missing.
pub fn measure(point: Point) -> Result<Outcome, Violation> {
    Ok(observe(point)?.0)
}

/// Like [`measure`], with a picture of the stale read.
fn observe(point: Point) -> Result<(Outcome, Option<Exhibit>), Violation> {
    let epsilon_ns = ms_ns(point.epsilon_ms);
    let off_ns = ms_ns(point.off_ms) as i64;
    let options = Options {
        epsilon_us: ms_us(point.epsilon_ms),
        lease_ms: point.lease_ms as u64,
        ..Options::quiet()
    };
    let right = steady(0, epsilon_ns);
    let at_first = if point.error == Error::Slow { right } else { steady(off_ns, epsilon_ns) };
    let mut stage = Stage::open(point.seed, options, &[right, right, right], &[OLD])?;
    stage.world.hashes_trace = false;
    if point.off_ms > point.epsilon_ms {
        stage.world.collect_violations();
    }
    stage.world.skew(OLD).set(|skew| *skew = at_first);
    let operations = Arc::new(Mutex::new(Operations::default()));
    let row = key_in(GROUP, 1, "row");
    start_clients(&mut stage, &row, 0, &operations);
    // Wait until all leases have been renewed under the changed clock. Also wait until absolute
    // time has passed any timestamps that were assigned while the clock was ahead.
    stage.world.run_for(2 * ms_us(point.lease_ms) + 2 * ms_us(point.off_ms))?;
    if stage.world.leader(GROUP) != Some(OLD) {
        return Err(Violation::new("progress", "P8", format!("{OLD} does not lead")));
    }
    let cut_ns = stage.world.absolute_ns();
    // When the old leader's lease expires, by its own clock. This is read in the loop below rather
    // than here, because a sleeping group does not yet know that heartbeats have renewed its lease.
    let mut lease_end = Timestamp::MIN;
    stage.world.cut_off(OLD);
    stage.world.start_recording();
    // How long a slow clock takes to lose `off_ms`. It must be longer than `off_ms`, so that the
    // clock never runs backwards.
    let slow_ms = point.lease_ms.max(1.25 * point.off_ms);
    let slow = |offset_ns| {
        let rate_ppm = -point.off_ms / slow_ms * 1e6;
        Skew::new(Drift::Linear { offset_ns, rate_ppm, since_ns: cut_ns }, epsilon_ns)
    };
    let (then, in_the_end) = match point.error {
        Error::AheadThenSlow => (slow(off_ns), right),
        Error::SetBack => (right, right),
        Error::Ahead => (at_first, at_first),
        Error::Slow => (slow(0), steady(-off_ns, epsilon_ns)),
    };
    stage.world.skew(OLD).set(|skew| *skew = then);
    start_clients(&mut stage, &row, READERS, &operations);
    let mut outcome = Outcome::default();
    let mut elected_ns = None;
    let end_ns = cut_ns + ms_ns(2.5 * point.lease_ms + point.off_ms);
    while stage.world.absolute_ns() < end_ns {
        stage.world.run_for(LOOK_US)?;
        if stage.world.absolute_ns() >= cut_ns + ms_ns(slow_ms) {
            stage.world.skew(OLD).set(|skew| *skew = in_the_end);
        }
        lease_end = lease_end.max(stage.world.lease_end(OLD, GROUP).unwrap_or_default());
        let new = stage.world.nodes().into_iter().skip(1).find(|n| stage.world.serves(*n, GROUP));
        if new.is_some() {
            elected_ns.get_or_insert(stage.world.absolute_ns());
            let both = stage.world.serves(OLD, GROUP);
            outcome.overlap_ms += if both { LOOK_US as f64 / 1e3 } else { 0.0 };
        }
    }
    let Some(elected_ns) = elected_ns else {
        return Err(Violation::new("progress", "P8", "no other node was elected"));
    };
    let operations = operations.lock();
    let reads = operations.reads.iter().filter(|read| read.began_ns >= elected_ns);
    outcome.reads = reads.clone().count() as u64;
    let mut stale = reads.filter_map(|read| Some((read, missed(&operations, read)?)));
    // The first write spends the whole election on retries, which would fill the picture.
    let clearest = stale.clone().find(|(_, write)| write.began_ns >= elected_ns);
    let first = clearest.or(stale.next());
    outcome.stale = u64::from(first.is_some()) + stale.count() as u64;
    outcome.objections = stage.world.verdicts().count("lease_disjoint");
    let first = first.map(|(read, write)| StaleRead {
        point,
        cut_ns,
        elected_ns,
        lease_end,
        write,
        read: *read,
    });
    outcome.story = first.as_ref().map(StaleRead::describe);
    let recording = stage.world.take_recording();
    Ok((outcome, first.map(|first| Exhibit::around(first.picture(&recording), &[], &recording))))
}

/// The newest write that was acknowledged before a read began, if the read missed it.
fn missed(operations: &Operations, read: &Operation) -> Option<Operation> {
    let before = operations.writes.iter().filter(|write| write.ended_ns < read.began_ns);
    before.max_by_key(|write| write.number).filter(|write| write.number > read.number).copied()
}

/// Starts one writer for the row, and `readers` readers. Without readers, the writer writes once
/// and can use any leader. With readers, it writes repeatedly and never contacts the old leader,
/// while every read tries the old leader first.
fn start_clients(stage: &mut Stage, row: &Key, readers: u32, operations: &Arc<Mutex<Operations>>) {
    let config = ClientConfig { attempt_ms: 20, operation_ms: 15_000, ..ClientConfig::default() };
    let absolute = stage.world.absolute();
    let mut nodes = stage.world.nodes();
    for _ in 0..readers {
        let (_, port) = stage.client_of(nodes.clone(), config.clone());
        let work = read(port, config.clone(), row.clone(), absolute.clone(), operations.clone());
        stage.world.spawn(work.boxed());
    }
    if readers > 0 {
        // Keep the writer away from the old leader. If the old leader accepted a write that it
        // could not replicate, that write would delay reads there (R1).
        nodes.retain(|node| *node != OLD);
    }
    let (writer, port) = stage.client_of(nodes, config);
    let row = row.clone();
    let operations = operations.clone();
    let work = async move {
        let mut numbers = if readers > 0 { 1..u64::MAX } else { 0..1 };
        let mut next = numbers.next();
        while let Some(number) = next {
            let began_ns = absolute.load(Ordering::Relaxed);
            if let Ok(txn) = writer.begin() {
                txn.put(row.clone(), Bytes::from(number.to_string()));
                if let Ok(receipt) = txn.commit().await {
                    let ended_ns = absolute.load(Ordering::Relaxed);
                    let timestamp = receipt.timestamp;
                    let write = Operation {
                        number,
                        client: port.number,
                        txn: Some(txn.id()),
                        began_ns,
                        ended_ns,
                        timestamp,
                    };
                    operations.lock().writes.push(write);
                    next = numbers.next();
                }
            }
            port.sleep(Duration::from_millis(5)).await;
        }
    };
    stage.world.spawn(work.boxed());
}

/// Runs strong reads, each from a new client that assumes the old leader is still the leader.
async fn read(
    port: Arc<ClientPort>,
    config: ClientConfig,
    row: Key,
    absolute: Arc<AtomicU64>,
    operations: Arc<Mutex<Operations>>,
) {
    let placement =
        HashPlacement { groups: 1, root_prefix: Key::new(), directory: |key| Some(key) };
    let placement = Arc::new(placement);
    loop {
        let client = Client::new(port.clone(), port.clone(), placement.clone(), config.clone());
        let began_ns = absolute.load(Ordering::Relaxed);
        if let Ok(snapshot) = client.snapshot(TimestampBound::Strong)
            && let Ok(Some(value)) = snapshot.get(&row).await
            && let Some(number) =
                std::str::from_utf8(&value).ok().and_then(|text| text.parse().ok())
        {
            let ended_ns = absolute.load(Ordering::Relaxed);
            let timestamp = snapshot.timestamp();
            operations.lock().reads.push(Operation {
                number,
                client: port.number,
                txn: None,
                began_ns,
                ended_ns,
                timestamp,
            });
        }
        port.sleep(Duration::from_millis(1)).await;
    }
}

/// A read that missed an acknowledged write.
struct StaleRead {
    point: Point,
    /// When the old leader was cut off, in absolute time.
    cut_ns: u64,
    /// When another node was elected.
    elected_ns: u64,
    /// When the old leader's lease expires, by its own clock.
    lease_end: Timestamp,
    write: Operation,
    read: Operation,
}

impl StaleRead {
    fn picture(&self, recording: &Recording) -> Picture {
        let subject = |name: &str, operation: Operation| Subject {
            name: name.into(),
            client: operation.client,
            txn: operation.txn,
            began_ns: operation.began_ns,
            ended_ns: Some(operation.ended_ns),
            at: Some(operation.timestamp),
            kind: if operation.txn.is_some() {
                sim::history::Kind::ReadWrite
            } else {
                sim::history::Kind::Strong
            },
        };
        let caption = "n1 is cut off, and a new leader commits T1. By the clock of n1, its own \
                       lease has not ended, so it answers T2 without the write of T1.";
        Picture::new(
            "Stale read",
            caption,
            &[subject("T1", self.write), subject("T2", self.read)],
            recording,
        )
    }

    /// Lists the events. Times are in milliseconds since the old leader was cut off.
    fn describe(&self) -> Vec<String> {
        let StaleRead { point, cut_ns, elected_ns, write, read, .. } = self;
        let since = |at_ns: u64| (at_ns as f64 - *cut_ns as f64) / 1e6;
        let stamp = |at: Timestamp| format!("{:.3} ms", since(at.micros() * 1_000));
        let off = format!("{:.1} ms", point.off_ms);
        let clock = match point.error {
            Error::AheadThenSlow => format!("{off} ahead, and runs slow until it is right"),
            Error::SetBack => format!("{off} ahead, and is set right"),
            Error::Ahead => format!("{off} ahead, and stays so"),
            Error::Slow => format!("right, and runs slow until it is {off} behind"),
        };
        let lease = stamp(self.lease_end);
        let number = write.number;
        let committed = stamp(write.timestamp);
        let mut lines = [
            (*cut_ns, "n1", format!("leads, and is cut off from n2 and n3; its clock is {clock}")),
            (*cut_ns, "n1", format!("holds a lease until {lease} by its own clock")),
            (*elected_ns, "n2, n3", "elect a new leader, because their votes have expired".into()),
            (write.began_ns, "writer", format!("begins to write {number}")),
            (write.ended_ns, "writer", format!("receives the commit of {number}, at {committed}")),
            (read.began_ns, "reader", {
                format!("sends a strong read to n1, at {}", stamp(read.timestamp))
            }),
            (read.ended_ns, "reader", format!("receives {}", read.number)),
        ];
        lines.sort_by_key(|(at_ns, ..)| *at_ns);
        let mut story = vec![format!("{:>13}  {:<6} event", "absolute time", "source")];
        let line =
            |(at_ns, source, event)| format!("{:>10.3} ms  {source:<6} {event}", since(at_ns));
        story.extend(lines.map(line));
        story.push(format!(
            "By the clock of n1, {lease} had not passed, so n1 served the read: it misses {number}."
        ));
        story
    }
}

impl Experiment for LeaseOverlap {
    fn name(&self) -> &'static str {
        "lease-overlap"
    }

    fn question(&self) -> &'static str {
        "How wrong must a leader's clock be for two leaders to serve at once and return stale reads?"
    }

    fn parameters(&self) -> &'static [Parameter] {
        PARAMETERS
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let mut points = Vec::new();
        for error in Error::ALL {
            let near = STEPS.map(|part| part * setup.get("epsilon"));
            let far = FAR_STEPS.map(|part| part * setup.get("lease"));
            for off_ms in near.into_iter().chain(far) {
                for _ in 0..setup.count("trials") {
                    points.push(Point {
                        error,
                        off_ms,
                        epsilon_ms: setup.get("epsilon"),
                        lease_ms: setup.get("lease"),
                        seed: seed_of(setup.seed(), points.len() as u64),
                    });
                }
            }
        }
        progress.begin(points.len() as u64);
        let observed =
            sweep(&points, progress, |point| guarded(|| observe(*point)).map_err(failed))?;
        let (outcomes, exhibits): (Vec<_>, Vec<_>) = observed.into_iter().unzip();
        let trials = setup.count("trials") as usize;
        let measured: Vec<(Point, Outcome)> = points
            .chunks(trials)
            .zip(outcomes.chunks(trials))
            .map(|(points, outcomes)| (points[0], sum(outcomes)))
            .collect();
        let mut study = self.report(setup, &measured);
        study.exhibits.extend(exhibits.into_iter().flatten().next());
        Ok(study)
    }
}

/// Sums the outcomes of all trials with the same clock error. For the overlap, takes the maximum
/// instead.
fn sum(outcomes: &[Outcome]) -> Outcome {
    let mut sum = Outcome::default();
    for outcome in outcomes {
        sum.overlap_ms = sum.overlap_ms.max(outcome.overlap_ms);
        sum.reads += outcome.reads;
        sum.stale += outcome.stale;
        sum.objections += outcome.objections;
        sum.story = sum.story.or(outcome.story.clone());
    }
    sum
}

impl LeaseOverlap {
    fn report(&self, setup: &Setup, measured: &[(Point, Outcome)]) -> Report {
        let mut report = Report::new(self, "Leases, and clocks beyond their bound", setup);
        let of = |error| measured.iter().filter(move |(point, _)| point.error == error);
        let off = || Axis::new("how far the leader's clock is off", "ms");
        let mut stale = Chart::new("Stale strong reads", off(), Axis::new("stale reads", ""))
            .caption("Reads that missed a write which the new leader had acknowledged before.")
            .mark(setup.get("epsilon"), "ε");
        let both = Axis::new("longest time with two leaders", "ms");
        let mut overlap = Chart::new("Two leaders at once", off(), both)
            .caption("How long both would have served a request, by their own clocks.")
            .mark(setup.get("epsilon"), "ε");
        let columns =
            ["the clock is", "by (ms)", "in ε", "two leaders (ms)", "reads", "stale", "objections"];
        let mut table = Table::new("What each error leads to", &columns);
        for error in Error::ALL {
            let points =
                |y: fn(&Outcome) -> f64| of(error).map(|at| (at.0.off_ms, y(&at.1))).collect();
            stale = stale.series(error.name(), Style::Line, points(|o| o.stale as f64));
            overlap = overlap.series(error.name(), Style::Line, points(|o| o.overlap_ms));
            for (point, outcome) in of(error) {
                table.row(vec![
                    error.name().into(),
                    format!("{:.1}", point.off_ms),
                    format!("{:.1}", point.off_ms / point.epsilon_ms),
                    format!("{:.1}", outcome.overlap_ms),
                    outcome.reads.to_string(),
                    outcome.stale.to_string(),
                    outcome.objections.to_string(),
                ]);
            }
        }
        report.draw(stale);
        report.draw(overlap);
        report.tabulate(table);
        let within = |point: &Point| point.off_ms <= point.epsilon_ms;
        let inside: Vec<_> = measured.iter().filter(|(point, _)| within(point)).collect();
        let (reads, bad) =
            inside.iter().fold((0, 0), |(all, bad), (_, o)| (all + o.reads, bad + o.stale));
        let longest = inside.iter().map(|(_, o)| o.overlap_ms).fold(0.0, f64::max);
        let stale_of = |error| of(error).map(|(_, o)| o.stale).sum::<u64>();
        let back = stale_of(Error::AheadThenSlow);
        let first =
            of(Error::AheadThenSlow).find(|(_, o)| o.stale > 0).map(|(point, _)| point.off_ms);
        report.figure("stale reads within the bound", "", bad as f64);
        report.figure("stale reads, clock ahead and then slow", "", back as f64);
        report.figure("smallest error with a stale read", "ms", first.unwrap_or(f64::NAN));
        report.summarize(match first {
            Some(off_ms) => format!(
                "Within its bound a leader's clock never lets it serve beside another. One that was \
                 {off_ms:.0} ms ahead while its lease was counted, {:.0} times its bound, and is \
                 right afterwards, gives out stale reads.",
                off_ms / setup.get("epsilon")
            ),
            None => "No error that was tried leads to a stale read.".into(),
        });
        report.find(
            "stale reads while the clock is within its bound",
            format!("{bad} of {}", number(reads as f64, 0)),
            "none",
            bad == 0 && reads > 0,
        );
        report.find(
            "two leaders at once while the clock is within its bound",
            format!("{longest:.1} ms"),
            "never",
            longest == 0.0,
        );
        report.find(
            "stale reads of a leader with a clock that was ahead and then slow",
            number(back as f64, 0),
            "some, far enough beyond the bound",
            back > 0,
        );
        let noticed = of(Error::SetBack).filter(|(point, _)| point.is_noticed());
        let jumps: u64 = noticed.map(|(_, outcome)| outcome.stale).sum();
        report.find(
            "stale reads of a leader with a clock that was ahead and is set back at once, by more \
             than a heartbeat",
            jumps.to_string(),
            "none: the clock contradicts itself, and the node gives up its leases",
            jumps == 0,
        );
        let others = stale_of(Error::Ahead) + stale_of(Error::Slow);
        report.find(
            "stale reads of a leader with a clock that is ahead or slow",
            others.to_string(),
            "none: the timestamp of a read must be inside the lease",
            others == 0,
        );
        let slow = of(Error::Slow).map(|(_, o)| o.overlap_ms).fold(0.0, f64::max);
        report.find(
            "two leaders at once when the clock is slow",
            format!("{slow:.1} ms"),
            "some, far enough beyond the bound",
            slow > 0.0,
        );
        report.note(
            "A leader is cut off from the other two nodes, and clients can still reach it. By its \
             own clock, its lease ends one lease after the earliest time at which it can have sent \
             the request. The votes of the others expire one lease after the latest time at which \
             they can have granted them.",
        );
        report.note(
            "A constant clock error does not affect a lease, because the clock measures both its \
             start and its end. A slow clock extends the lease in absolute time, so two nodes \
             believe that they lead. But a strong read has the reader's time as its timestamp, and \
             the leader refuses it if that is not below the end of the lease, whatever its clock \
             says. So a stale read needs a clock that was ahead when the lease was counted and has \
             lost that lead since, by more than the duration of the election.",
        );
        report.note(
            "A clock that is set back by more than twice ε contradicts its earlier readings. The \
             node detects that itself, gives up its leases, and answers no request until the time \
             has caught up. But it must have read the clock before the step: an idle leader reads \
             it once per heartbeat, a fifth of a lease, and does not detect a smaller step since. \
             A clock that slows down until the time has caught up never contradicts itself.",
        );
        if let Some(lines) = of(Error::AheadThenSlow).find_map(|(_, outcome)| outcome.story.clone())
        {
            report.tell("A stale read", lines);
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn reads_are_stale_only_beyond_the_bound() {
        let setup = Setup::new(PARAMETERS, 1, &[("trials".into(), "2".into())]).unwrap();
        let report = LeaseOverlap.run(&setup, &Silent).unwrap();
        assert!(report.holds(), "{:#?}", report.findings);
        assert!(report.history.is_some());
        let stale = |error: Error, in_epsilon: &str| {
            let rows = report.tables[0].rows.iter();
            let mut rows = rows.filter(|row| row[0] == error.name() && row[2] == in_epsilon);
            rows.next().unwrap()[5].parse::<u64>().unwrap()
        };
        for error in Error::ALL {
            assert_eq!((stale(error, "0.5"), stale(error, "1.0")), (0, 0));
        }
        assert!(stale(Error::AheadThenSlow, "60.0") > 0);
        assert_eq!(stale(Error::SetBack, "60.0"), 0);
    }
}
