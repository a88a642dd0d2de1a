//! Finds the readings of clocks that have decided something.

use super::Subject;
use sim::history::Kind;
use sim::{Activity, Party, Phase, Recording};

pub const HASTY: &str = "takes latest for certain";

/// A reading, in absolute time.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub party: Party,
    pub at_ns: u64,
    /// `earliest` and `latest`.
    pub ends_ns: [u64; 2],
    /// Whether `latest` decides, and not `earliest`.
    pub by_latest: bool,
    pub label: &'static str,
}

impl Decision {
    /// Without commit wait, a process takes `latest` for the time, whatever it decides.
    pub fn hastened(self, is_hasty: bool) -> Decision {
        if is_hasty { Decision { by_latest: true, label: HASTY, ..self } } else { self }
    }
}

fn reading(
    recording: &Recording,
    party: Party,
    at_ns: u64,
    by_latest: bool,
    label: &'static str,
) -> Option<Decision> {
    let sample = recording.sample(party, at_ns)?;
    Some(Decision {
        party,
        at_ns,
        ends_ns: [sample.earliest_ns, sample.latest_ns].map(|ns| at_ns.saturating_add_signed(ns)),
        by_latest,
        label,
    })
}

/// The choice of a transaction's timestamp, and the end of its commit wait.
pub fn of(subject: &Subject, recording: &Recording) -> Vec<Decision> {
    if subject.kind == Kind::Strong {
        return Vec::from_iter(reading(
            recording,
            Party::Client(subject.client),
            subject.began_ns,
            true,
            "reads at latest",
        ));
    }
    let Some(((node, wait), at)) =
        subject.txn.and_then(|txn| recording.waits.get(&txn)).zip(subject.at)
    else {
        return Vec::new();
    };
    let at_leader =
        |at_ns, by_latest, label| reading(recording, Party::Server(*node), at_ns, by_latest, label);
    // The reading is that of the request's arrival, unless a later timestamp was necessary.
    let choice = at_leader(wait.start, true, "timestamp ≥ latest").and_then(|last| {
        at_leader(
            wait.start.saturating_sub(last.ends_ns[1].saturating_sub(recording.when(at))),
            true,
            last.label,
        )
    });
    let end = at_leader(wait.end, false, "wait ends: earliest > timestamp")
        .filter(|_| wait.end - wait.start >= super::WAIT_NS_MIN);
    choice.into_iter().chain(end).collect()
}

/// The readings by which a lease has ended: for its living holder, and for a candidate.
pub fn of_leases(recording: &Recording) -> impl Iterator<Item = Decision> {
    let leaders = Vec::from_iter(
        recording.phases().iter().filter(|phase| phase.activity == Activity::Leading),
    );
    recording.phases().iter().filter_map(move |Phase { node, group, activity, during }| {
        let leads_at = |at_ns| {
            leaders.iter().any(|it| {
                (it.node, it.group) == (*node, *group)
                    && (it.during.start..=it.during.end).contains(&at_ns)
            })
        };
        match activity {
            Activity::Lease if leads_at(during.end) => {
                reading(recording, Party::Server(*node), during.end, true, "lease may have ended")
            }
            Activity::Election => {
                reading(recording, Party::Server(*node), during.start, false, "old lease has ended")
            }
            _ => None,
        }
    })
}
