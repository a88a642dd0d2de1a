//! Records what each replica does over time: elections, leases, lock waits and commits.

use proto::{GroupId, NodeId, TxnId};
use spanserver::Server;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use truetime::Interval;

/// After a longer silence, a request for votes begins a new election.
const SILENCE_NS: u64 = 1_000_000_000;

/// What a replica does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// It has a lease, by its own clock. A lease outlasts a crash.
    Lease,
    /// It leads its group.
    Leading,
    /// It asks for votes.
    Election,
    /// An attempt waits for a lock there.
    LockWait(TxnId),
    /// As a participant, it has prepared and awaits the outcome.
    Prepared(TxnId),
    /// As the coordinator, it waits until all participants have prepared.
    Preparing(TxnId),
    /// As the coordinator, it replicates the commit record.
    Committing(TxnId),
    /// As the coordinator, it waits until the commit timestamp has passed.
    CommitWait(TxnId),
}

/// An activity with its place and its absolute time. It ends at `u64::MAX` if it still goes on.
#[derive(Clone, Debug)]
pub struct Phase {
    /// The node of the replica.
    pub node: NodeId,
    /// Its group.
    pub group: GroupId,
    /// What it does.
    pub activity: Activity,
    /// The start and the end, in nanoseconds.
    pub during: Range<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Phases {
    pub all: Vec<Phase>,
    /// The positions in `all` of the phases that go on.
    open: BTreeMap<NodeId, BTreeMap<(GroupId, Activity), usize>>,
    /// The position of each candidacy since its group last got a leader.
    elections: BTreeMap<(GroupId, NodeId), usize>,
}

impl Phases {
    /// Compares a server with its previous step. `now` is what its clock says at `at_ns`.
    pub fn observe(&mut self, at_ns: u64, now: Interval, node: NodeId, server: &Server) {
        let mut current = BTreeSet::new();
        for (id, group) in server.groups().filter(|(_, group)| group.replica().leading().is_some())
        {
            let manager = group.manager();
            let lease_end = group.replica().lease_end().filter(|end| now.before(*end));
            let activities = (manager.blocked().map(Activity::LockWait))
                .chain(manager.replicated().prepared.keys().copied().map(Activity::Prepared))
                .chain(lease_end.map(|_| Activity::Lease))
                .chain([Activity::Leading]);
            for activity in activities {
                current.insert((id, activity));
                let position = self.go_on(at_ns, node, id, activity);
                if let (Activity::Lease, Some(end)) = (activity, lease_end) {
                    self.all[position].during.end =
                        at_ns + end.since(now.latest()).as_nanos() as u64;
                }
            }
        }
        let open = self.open.entry(node).or_default();
        for (_, position) in open.extract_if(.., |key, _| !current.contains(key)) {
            let end = &mut self.all[position].during.end;
            *end = at_ns.min(*end);
        }
    }

    /// The position of an open phase, which begins now if it is new.
    fn go_on(&mut self, at_ns: u64, node: NodeId, group: GroupId, activity: Activity) -> usize {
        *self.open.entry(node).or_default().entry((group, activity)).or_insert_with(|| {
            if activity == Activity::Leading {
                if let Some(won) = self.elections.get(&(group, node)) {
                    self.all[*won].during.end = at_ns;
                }
                self.elections.retain(|(other, _), _| *other != group);
            }
            self.all.push(Phase { node, group, activity, during: at_ns..u64::MAX });
            self.all.len() - 1
        })
    }

    /// Notes a request for a vote, which is on its way `during` this time.
    pub fn campaign(&mut self, node: NodeId, group: GroupId, during: Range<u64>) {
        match self.elections.get(&(group, node)).map(|position| &mut self.all[*position].during) {
            Some(known) if during.start < known.end + SILENCE_NS => {
                known.end = known.end.max(during.end);
            }
            _ => {
                self.elections.insert((group, node), self.all.len());
                self.all.push(Phase { node, group, activity: Activity::Election, during });
            }
        }
    }

    pub fn crash(&mut self, at_ns: u64, node: NodeId) {
        for ((_, activity), position) in self.open.remove(&node).unwrap_or_default() {
            if activity != Activity::Lease {
                self.all[position].during.end = at_ns;
            }
        }
    }
}
