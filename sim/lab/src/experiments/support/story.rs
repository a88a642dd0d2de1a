//! Describes an external consistency violation by listing the events of its two transactions in
//! absolute time, alongside the clock readings.

use super::relay::Track;
use crate::picture::{Picture, Subject};
use crate::timeline::Exhibit;
use proto::NodeId;
use sim::checkers::external_consistency::{Disorder, disorders};
use sim::history::Operation;
use sim::world::World;
use truetime::{Interval, Timestamp};

/// One line of a story: the absolute time in nanoseconds, the node or client, and the event.
type Line = (u64, String, String);

/// Describes the first violation that is easy to understand: two writes in the wrong order, or a
/// read that misses a written row. If there is no such violation, describes the first violation of
/// any kind.
pub fn first(track: &Track, world: &World) -> Option<Story> {
    let pair = clearest(track)?;
    Some(Story { is_plain: is_plain(&pair), lines: describe(&pair, track, world) })
}

/// Draws the violation that [`first`] describes, and ends the world's recording.
/// `hasty_ns` is the ε of servers that take their latest time for certain.
pub(crate) fn exhibit(track: &Track, world: &mut World, hasty_ns: Option<u64>) -> Option<Exhibit> {
    let pair = clearest(track)?;
    let caption = describe(&pair, track, world).pop()?;
    let is_stale = misses_write(pair.earlier, pair.later);
    let title = if is_stale { "Stale read" } else { "Wrong order of timestamps" };
    let subjects = [Subject::new("T1", pair.earlier), Subject::new("T2", pair.later)];
    let mut recording = world.take_recording();
    let servers = recording.samples.iter_mut().filter(|it| matches!(it.0, sim::Party::Server(_)));
    for sample in servers.flat_map(|(_, samples)| samples) {
        sample.earliest_ns =
            hasty_ns.map_or(sample.earliest_ns, |ns| sample.latest_ns - 2 * ns.cast_signed());
    }
    let mut picture = Picture::new(title, &caption, &subjects, &recording);
    picture.is_hasty = hasty_ns.is_some();
    Some(Exhibit::around(picture, &track.history, &recording))
}

fn clearest(track: &Track) -> Option<Disorder<'_>> {
    let disorders = disorders(&track.history);
    disorders.iter().find(|pair| is_plain(pair)).or(disorders.first()).copied()
}

/// The description of a violation.
#[derive(Clone, Debug)]
pub struct Story {
    /// Whether the violation is easy to understand.
    pub is_plain: bool,
    /// The lines of the description.
    pub lines: Vec<String>,
}

fn is_plain(disorder: &Disorder<'_>) -> bool {
    let Disorder { earlier, later, .. } = *disorder;
    !earlier.read_only() && (!later.read_only() || misses_write(earlier, later))
}

/// Whether a read missed a write to a key that it asked for.
fn misses_write(earlier: &Operation, later: &Operation) -> bool {
    earlier.writes.keys().any(|key| later.reads.contains_key(key))
}

/// Describes a violation. Times and timestamps are in milliseconds since the earlier transaction
/// began.
fn describe(disorder: &Disorder<'_>, track: &Track, world: &World) -> Vec<String> {
    let Disorder { earlier, earlier_at, later, later_at } = *disorder;
    let describer = Describer { zero_ns: earlier.began_ns, track, world };
    let mut lines = vec![format!("{:>13}  {:<9} event", "absolute time", "source")];
    for (name, op, at) in [("T1", earlier, earlier_at), ("T2", later, later_at)] {
        let mut events = describer.operation(name, op, at);
        events.sort_by_key(|(at_ns, ..)| *at_ns);
        for (at_ns, source, what) in events {
            lines.push(format!("{:>10.3} ms  {source:<9} {what}", describer.since(at_ns)));
        }
    }
    let early = describer.show(earlier_at);
    let late = describer.show(later_at);
    let after = later.began_ns.saturating_sub(earlier.ended_ns) as f64 / 1e6;
    let so = if !later.read_only() {
        format!(
            "T2 has the lower timestamp, {late} instead of {early} or more: a read at a timestamp \
             in between sees T2 but not T1."
        )
    } else if misses_write(earlier, later) {
        format!("T2 reads at {late}, below {early}: it misses the write of T1.")
    } else {
        format!(
            "T2 reads at {late}, below {early}: if it had read that row too, it would have missed \
             the write."
        )
    };
    lines.push(format!("T1 had been acknowledged for {after:.3} ms when T2 began, but {so}"));
    lines
}

struct Describer<'a> {
    zero_ns: u64,
    track: &'a Track,
    world: &'a World,
}

impl Describer<'_> {
    fn since(&self, at_ns: u64) -> f64 {
        (at_ns as f64 - self.zero_ns as f64) / 1e6
    }

    fn show(&self, at: Timestamp) -> String {
        format!("{:.3} ms", self.since(at.micros() * 1_000))
    }

    /// Formats `said`, the interval that a clock returned at the absolute time `at_ns`. If the
    /// interval does not contain `at_ns`, adds the distance between them.
    fn clock(&self, at_ns: u64, said: Interval) -> String {
        let from_ns = said.earliest().micros() * 1_000;
        let to_ns = said.latest().micros() * 1_000;
        let shown = format!("[{:.3}, {:.3}]", self.since(from_ns), self.since(to_ns));
        let by = |ns: u64| format!("{:.3} ms", ns as f64 / 1e6);
        match () {
            () if at_ns < from_ns => {
                format!("its clock says {shown}: not before {} from now", by(from_ns - at_ns))
            }
            () if at_ns > to_ns => {
                format!("its clock says {shown}: not after {} ago", by(at_ns - to_ns))
            }
            () => format!("its clock says {shown}, which is true"),
        }
    }

    fn operation(&self, name: &str, op: &Operation, at: Timestamp) -> Vec<Line> {
        let client = format!("client {}", op.client);
        if op.read_only() {
            return self.read(name, op, at, client);
        }
        let Some(commit) = self.track.commits.get(&op.txn) else { return Vec::new() };
        let key = String::from_utf8_lossy(&commit.key);
        let group = commit.group;
        let begins = format!("begins {name}, to write {key} in {group}");
        let mut lines = vec![(op.began_ns, client.clone(), begins)];
        if let Some(handled) = self.world.handled(op.txn) {
            let node: NodeId = handled.node;
            if let Some(said) = commit.receipt.certificate.as_ref().map(|c| c.arrived) {
                let clock = self.clock(handled.arrived_ns, said);
                let message = format!("takes {name}; {clock}: {name} gets {}", self.show(at));
                lines.push((handled.arrived_ns, node.to_string(), message));
            }
            let waited = commit.receipt.certificate.as_ref().map(|c| c.waited);
            if let (Some(said), Some(left_ns)) = (waited, handled.left_ns) {
                let message = format!("acknowledges {name}; {}", self.clock(left_ns, said));
                lines.push((left_ns, node.to_string(), message));
            }
        }
        let receives = format!("receives the commit of {name}, at {}", self.show(at));
        lines.push((op.ended_ns, client, receives));
        lines
    }

    fn read(&self, name: &str, op: &Operation, at: Timestamp, client: String) -> Vec<Line> {
        let keys: Vec<_> = op.reads.keys().map(|key| String::from_utf8_lossy(key)).collect();
        let begins =
            format!("begins {name}, a strong read of {}, at {}", keys.join(", "), self.show(at));
        let seen = op.reads.values().flatten().map(|account| account.writer.to_string());
        let seen: Vec<String> = seen.collect();
        let sees = if seen.is_empty() {
            format!("{name} sees no rows")
        } else {
            format!("{name} sees the writes of {}", seen.join(", "))
        };
        vec![(op.began_ns, client.clone(), begins), (op.ended_ns, client, sees)]
    }
}
