//! The server side of transactions: the per-group transaction manager.
//!
//! [`Manager`] is a pure state machine that runs alongside the group's Paxos replica. The two never
//! call each other. The inputs are requests, messages from other groups and the current clock
//! interval. The outputs are [`Effects`]: commands to replicate, replies, reads to run, and
//! messages to other groups. Chosen commands come back through [`Manager::apply`] on every replica.
//!
//! `two_phase.rs` has the steps of a commit, and `roles.rs` the states between them.
//!
//! Every replica has the replicated state ([`Replicated`]), which survives restarts. Only the
//! leader has `Leading` (`leader.rs`), which holds locks, assigned timestamps and requests in progress. A new
//! leader rebuilds it from the replicated state before it serves (X10).

mod absent;
mod apply;
mod blocks;
mod calls;
mod config;
mod coordinator;
mod early_release;
mod finer_locks;
pub mod holdings;
mod housekeeping;
mod idle;
mod leader;
pub mod locks;
#[cfg(feature = "plants")]
mod model;
mod participant;
mod pending;
mod portion_records;
mod reads;
mod retention;
mod roles;
mod safe_time;
mod scans;
pub mod staged;
mod staging;
pub mod tally;
#[cfg(test)]
mod tests;
mod unwritten;
mod usage;

pub use apply::{OutcomeRecord, StateChange};
pub use config::Config;
pub use holdings::{Holdings, Origin};
pub use reads::{Purpose, ReadJob, ReadTag, Unapplied};
pub use safe_time::MinNext;
pub use scans::Scan;
pub use usage::Usage;

use crate::plants;
use crate::sizes::Sizes;
use early_release::ReadingCommit;
use leader::{Leading, tickets_of, written};
use locks::{Held, LockReport, LockTable, Mode};
pub(crate) use participant::{Preparing, lease_ends};
use pending::Pending;
use proto::claim::Claim;
use proto::command::{PrepareRecord, Retention};
use proto::keys::Span;
use proto::peer::PeerMessage;
use proto::plant::has_fault;
use proto::request::ReplyBody;
use proto::stamp::Stamps;
use proto::{Ballot, Command, Error, GroupId, TxnId};
use reads::Reads;
use roles::Roles;
use std::collections::BTreeMap;
use tally::Tally;
use truetime::{Interval, Timestamp};
pub(crate) use {coordinator::Requested, leader::Leader, leader::Then, roles::Role};

/// The id of a client's request, unique within one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// The actions that a [`Manager`] call asks the group to perform.
#[derive(Debug, Default)]
pub struct Effects {
    /// Commands to replicate, in this order.
    pub propose: Vec<Command>,
    /// Answers to clients.
    pub reply: Vec<(RequestId, Result<ReplyBody, Error>)>,
    /// Reads to run. Their results come back through [`Manager::read_done`].
    pub read: Vec<ReadJob>,
    /// Messages to the leaders of other groups. They may be lost.
    pub send: Vec<PeerMessage>,
}

/// The state that is identical on all replicas that have applied the same entries.
/// [`Manager::apply`] changes it, and [`Manager::replaced`] overwrites it from a snapshot.
#[derive(Debug, Default)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub struct Replicated {
    /// Transactions that are prepared here and undecided.
    pub prepared: BTreeMap<TxnId, PrepareRecord>,
    /// The stamps of prepared transactions that have any (C3).
    pub stamps: BTreeMap<TxnId, Vec<Stamps>>,
    /// The outcomes of transactions, kept for [`Config::outcome_keep_ms`] (X9).
    pub outcomes: BTreeMap<TxnId, OutcomeRecord>,
    /// The highest timestamp among the applied entries. The replica's safe time for the log
    /// (`t_paxos`) is at least this timestamp (R1).
    pub applied_at: Timestamp,
    /// The keys that the group holds. `None` means the initial keys from [`Config::origin`].
    pub holdings: Option<Holdings>,
    /// How long old versions are kept. `None` means [`Config::retention_ms`].
    pub retention: Option<Retention>,
    /// Versions older than this may have been collected (R5).
    pub horizon: Timestamp,
}

impl Replicated {
    fn pending(&self) -> BTreeMap<TxnId, Pending> {
        let of = |(txn, record): (&TxnId, _)| (*txn, Pending::of(record, self.stamps.get(txn)));
        self.prepared.iter().map(of).collect()
    }
}

/// The transaction manager of one group; see the [module documentation](self).
#[derive(Debug)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub struct Manager {
    group: GroupId,
    config: Config,
    replicated: Replicated,
    /// An index of `replicated.prepared`.
    pending: BTreeMap<TxnId, Pending>,
    staged: staged::AllStaged,
    leading: Option<Leading>,
    reads: Reads,
    usage: Usage,
    tally: Tally,
    /// The keys that the group holds until a range moves into or out of it.
    at_first: Holdings,
    /// The time in which another group answers.
    round_trip_us: u64,
    sizes: Sizes,
    /// See [`take_work`](Self::take_work).
    work: usize,
}

impl Manager {
    /// Creates a group's manager from its replicated state.
    pub fn new(group: GroupId, config: Config, replicated: Replicated) -> Manager {
        Manager {
            group,
            at_first: config.origin.holdings(group),
            config,
            pending: replicated.pending(),
            replicated,
            staged: BTreeMap::new(),
            leading: None,
            reads: Reads::default(),
            usage: Usage::default(),
            tally: Tally::default(),
            round_trip_us: 0,
            sizes: Sizes::REAL,
            work: 0,
        }
    }

    /// Sets the time in which another group answers. Two-phase commit waits accordingly.
    pub fn set_round_trip(&mut self, round_trip_us: u64) {
        self.round_trip_us = round_trip_us;
    }

    /// Sets the sizes. Call this before the replica leads.
    pub fn set_sizes(&mut self, sizes: Sizes) {
        self.sizes = sizes;
    }

    /// The memory for the locks of large transactions (Z23).
    pub fn lock_bytes(&self) -> usize {
        self.leading.as_ref().map_or(0, |leading| leading.locks.memory_bytes())
    }

    /// Says whether the locks of the server exceed their budget. Many locks then grow into ranges.
    pub fn set_locks_scarce(&mut self, are_scarce: bool) {
        self.leading.iter_mut().for_each(|leading| leading.are_locks_scarce = are_scarce);
    }

    /// The keys and records that were handled since the last call (Z16).
    pub fn take_work(&mut self) -> usize {
        let locks = self.leading.as_mut().map_or(0, |of| std::mem::take(&mut of.locks.work));
        locks + std::mem::take(&mut self.work)
    }

    /// The later of two timestamps: the last one that this leader has assigned, and the one up to
    /// which it has promised to keep read locks. The leader gives up its lease only after this
    /// timestamp has passed (L5).
    pub fn bound_until(&self) -> Option<Timestamp> {
        let leading = self.leading.as_ref()?;
        Some(leading.roles.open().values().fold(leading.s_max, |until, role| match role {
            Role::Validated(validated) => until.max(validated.until),
            _ => until,
        }))
    }

    /// The group's replicated state.
    pub fn replicated(&self) -> &Replicated {
        &self.replicated
    }

    /// The number of transactions that hold locks or wait for them.
    pub fn lock_holders(&self) -> usize {
        self.leading.as_ref().map_or(0, |leading| leading.locks.transactions())
    }

    /// The transactions that wait for a lock.
    pub fn blocked(&self) -> impl Iterator<Item = proto::TxnId> {
        self.leading.iter().flat_map(|leading| leading.locks.blocked())
    }

    /// A report of the locks and waiting requests on at most `spans_max` keys and ranges. Empty
    /// unless this replica is the leader.
    pub fn lock_report(&self, spans_max: usize) -> LockReport {
        self.leading.as_ref().map_or_else(LockReport::default, |l| l.locks.report(spans_max))
    }

    /// The claims on at most `spans_max` keys and ranges. Empty unless this replica is the leader.
    pub fn claims(&self, spans_max: usize) -> Vec<Held> {
        self.leading.as_ref().map_or_else(Vec::new, |leading| leading.locks.claims(spans_max))
    }

    /// The ballot under which this replica is the leader.
    pub fn serving(&self) -> Option<Ballot> {
        self.leading.as_ref().map(|leading| leading.ballot)
    }

    /// The largest timestamp that this leader has assigned, or has promised not to use (L4, L5).
    pub fn s_max(&self) -> Option<Timestamp> {
        self.leading.as_ref().map(|leading| leading.s_max)
    }

    /// Starts serving as leader. The caller must first apply all entries from earlier leaders (P3).
    /// This rebuilds the locks of prepared transactions before the first request arrives (X10).
    /// Their records name no columns, so they get whole keys and ranges (X20).
    pub fn lead(&mut self, ballot: Ballot, lease_start: Timestamp, lease_end: Timestamp) {
        self.tally.elections += 1;
        let (mut locks, mut roles) = (LockTable::default(), Roles::default());
        locks.sizes = self.sizes;
        for (txn, record) in &self.replicated.prepared {
            let stamps = self.replicated.stamps.get(txn).map_or(&[][..], Vec::as_slice);
            let writes = written(&record.writes, stamps, record.timestamp, Mode::Exclusive);
            let reads = record.reads.iter().map(|span| (span.clone(), Mode::Shared));
            // A prepared move keeps its range locked under the next leader too.
            let moves = record.handover.iter().filter(|_| !has_fault(plants::SPLIT_DROPS_LOCKS));
            let moves = moves.map(|h| (Span::Range(h.range().clone()), Mode::Exclusive));
            let spans = moves.chain(reads).chain(writes);
            locks.restore(*txn, record.age, spans, lease_start);
            roles.set(*txn, Role::Prepared);
        }
        for (txn, staged) in self.staged.iter().filter(|(_, of)| of.committed.is_none()) {
            if !self.replicated.prepared.contains_key(txn) {
                // X3: its locks are gone, so further portions must not join these.
                roles.set(*txn, Role::Ended { at: lease_start, read_at: None });
                continue;
            }
            for range in &staged.ranges {
                for part in self.holdings().parts_of(&Span::Range(range.clone())) {
                    locks.hold(*txn, part, Claim::EXCLUSIVE, lease_start);
                }
            }
        }
        self.leading = Some(Leading {
            ballot,
            lease_end,
            // L4: start above every timestamp of earlier leaders. Such a timestamp is either
            // applied, or lies in a lease that ended before this lease began.
            s_max: lease_start.max(self.replicated.applied_at),
            table_times: finer_locks::TableTimes::from(lease_start.max(self.replicated.applied_at)),
            locks,
            roles,
            inherited_upto: self.replicated.applied_at,
            collect_at: self.next_collection(lease_start),
            ..Leading::default()
        });
    }

    /// Sets the end of the lease.
    pub fn lease(&mut self, lease_end: Timestamp) {
        if let Some(leading) = &mut self.leading {
            leading.lease_end = lease_end;
        }
    }

    /// Stops serving. Waiting requests are answered with `NotLeader`, so that their clients ask the
    /// next leader, which knows the outcome or can resolve it.
    pub fn follow(&mut self, out: &mut Effects) {
        let Some(leading) = self.leading.take() else { return };
        let mut requests = Vec::from_iter(leading.waiting.values().filter_map(Then::request));
        requests.extend(leading.copying.into_iter().filter_map(|(_, id)| id));
        requests.extend(leading.retaining);
        requests.extend(leading.staging.proposed.into_values().flatten());
        requests.extend(leading.roles.into_requests());
        requests.extend(leading.reading.into_iter().flat_map(ReadingCommit::into_ids));
        for id in requests {
            out.reply.push((id, Err(Error::NotLeader { hint: None })));
        }
    }

    /// Handles a message from another group's leader. A follower drops it, which is safe, because
    /// any message may be lost.
    pub fn peer(&mut self, now: Interval, message: PeerMessage, out: &mut Effects) {
        self.as_leader(|leader| leader.peer(now, message, out));
    }

    /// Returns the view for the code that only a leader runs, or `None` on a follower.
    fn leader(&mut self) -> Option<Leader<'_>> {
        Some(Leader {
            leading: self.leading.as_mut()?,
            group: self.group,
            config: &self.config,
            replicated: &self.replicated,
            holdings: self.replicated.holdings.as_ref().unwrap_or(&self.at_first),
            reads: &mut self.reads,
            usage: &mut self.usage,
            tally: &mut self.tally,
            round_trip_us: self.round_trip_us,
            sizes: self.sizes,
            work: &mut self.work,
            staged: &self.staged,
        })
    }

    /// Runs `work` if this replica is the leader.
    fn as_leader(&mut self, work: impl FnOnce(&mut Leader<'_>)) {
        if let Some(mut leader) = self.leader() {
            work(&mut leader);
        }
    }
}
