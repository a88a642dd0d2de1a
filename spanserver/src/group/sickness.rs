//! A replica on a sick disk: a damaged tablet (Y4), and too little free space (Y19).
//!
//! A replica with a damaged tablet applies and serves nothing, but votes and keeps its log. Paxos
//! hands its leadership over, and fetches a snapshot. A group's only replica has nothing to wait
//! for. It goes on, and only the reads that meet the damage fail.

use super::{Group, GroupOutput};
use crate::disks::{Disks, Shortage};
use crate::plants;
use crate::server::Output;
use crate::storage::WriteOp;
use proto::directory::{is_of_streams, is_of_system};
use proto::keys::Write;
use proto::operation::{Intent, Operation, Stage};
use proto::plant::has_fault;
use proto::{Error, NodeId, Slot, Value, retired};
use truetime::Interval;
use txn::server::{Effects, ReadTag};

/// A commit is on the disk so many times: its entry and its rows, in the write-ahead log and in files.
const COPIES: u64 = 4;
/// A commit of this size passes even without room, because `DROP` needs some.
const SHORT_BYTES: u64 = 64 << 10;
/// The leaders on other servers are assumed to admit as much as this one.
const LEADERS: u64 = 3;

const TOO_LARGE: &str = "transaction of this size";
const IN_BATCHES: &str =
    "write or delete the rows in batches of a few thousand, drop a table, or enlarge the disks";
const DROP_STREAM: &str = "drop the change stream or a table, and run `meridian admin compact`";
const DROP_TABLE: &str = "enlarge the disks, or drop a table";
const START_SERVERS: &str = "start the servers that are down, or enlarge the disks";
const MAKE_ROOM: &str = "drop a table, or delete rows in batches, and run `meridian admin compact`";

impl Group {
    /// Takes the report that the tablet is damaged. It is repeated until the tablet is replaced.
    pub(crate) fn damaged(&mut self, now: Interval, mine: &mut GroupOutput) {
        if !self.replica.is_settled() || self.is_only_copy() || has_fault(plants::DAMAGE_IGNORED) {
            return;
        }
        if self.replica.is_removed() || self.replica.slots().applied == Slot::ZERO {
            mine.apply.push(WriteOp::DropTablet { group: self.id }); // it has no rows
        } else {
            self.replica.lose_tablet(now);
        }
    }

    /// Fails the request of a read that has met damage.
    pub(crate) fn read_failed(
        &mut self,
        now: Interval,
        tag: ReadTag,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let error = if self.is_only_copy() {
            Error::FailedPrecondition(format!(
                "some of these rows are damaged on the disk of {}, which has the only replica of \
                 {}; keep its folder, and restore a backup or run `meridian salvage`",
                self.node, self.id
            ))
        } else {
            Error::NotLeader { hint: self.hint() }
        };
        let mut fx = Effects::default();
        self.manager.read_failed(now, tag, error, &mut fx);
        self.carry_out(fx, out, mine);
    }

    fn is_only_copy(&self) -> bool {
        let (_, configuration) = self.replica.configuration();
        let with_tablets = configuration.voters.iter();
        with_tablets.filter(|node| !configuration.is_witness(**node)).eq([&self.node])
    }

    /// See [`paxos::Replica::is_log_full`].
    pub(crate) fn is_log_full(&self) -> bool {
        self.replica.is_log_full()
    }

    /// The space that this replica's unwritten portions will need (Z22).
    pub(crate) fn owed_bytes(&self) -> u64 {
        if self.replica.is_removed() { 0 } else { self.manager.owed_bytes() }
    }

    /// A replica that has no room for the rows of its portions (Z22).
    pub(super) fn starved(&self, disks: &Disks) -> Option<NodeId> {
        let is_starved =
            |(node, of): &(&NodeId, &Shortage)| of.is_starved && self.stores(**node, of);
        let own = disks.own.is_starved.then_some(self.node);
        own.or_else(|| disks.full.iter().find(is_starved).map(|(node, _)| *node))
    }

    /// Whether a node stores each portion of this group, and then its rows.
    fn stores(&self, node: NodeId, shortage: &Shortage) -> bool {
        let (_, configuration) = self.replica.configuration();
        shortage.answers
            && configuration.members.contains_key(&node)
            && !configuration.is_witness(node)
    }

    /// Y19, Z22, M2: refuses what the disks have no room for. P17: lets changes of rows wait while the log
    /// is full.
    pub(super) fn check_space(
        &self,
        now: Interval,
        operation: &Operation,
        disks: &mut Disks,
    ) -> Result<(), Error> {
        if self.is_log_full() && changes_rows(operation) {
            return Err(Error::ResourceExhausted(format!(
                "the log of {} is full, because only one tablet has its rows",
                self.id
            )));
        }
        let (_, configuration) = self.replica.configuration();
        let Disks { full, own, admitted, .. } = disks;
        let has_room = full.is_empty() || configuration.is_quorum(|of| !full.contains_key(&of));
        let mut nodes = Vec::from_iter(full.keys().copied());
        nodes.retain(|node| configuration.members.contains_key(node));
        let stores = |node: &NodeId| self.stores(*node, &full[node]);
        let bytes =
            Some(size(operation, |_| true)).filter(|bytes| *bytes > SHORT_BYTES).unwrap_or(0);
        // A deletion writes the old values into a change stream.
        let recorded_max = if own.is_starved { 0 } else { SHORT_BYTES };
        let records = || size(operation, |row| is_of_streams(&row.key) && row.value.is_some());
        let (refused, advice) = match operation {
            _ if has_fault(plants::RESERVE_IGNORED) => return Ok(()),
            Operation::Stage(Stage { intent: Intent::Store(_), .. })
                if !has_room || nodes.iter().any(stores) =>
            {
                (TOO_LARGE, IN_BATCHES)
            }
            _ if !has_room && adds_data(operation) => ("new data", MAKE_ROOM),
            // The client asks for the outcome of a refused commit, and that answer needs an entry too.
            _ if self.replica.is_blocked(now)
                && (changes_rows(operation) || matches!(operation, Operation::Resolve { .. })) =>
            {
                ("changes of rows", START_SERVERS)
            }
            _ if changes_rows(operation) && self.replica.lacks_room() => {
                ("changes of rows", DROP_TABLE)
            }
            _ if changes_rows(operation) && self.replica.is_spared(self.node)
                || COPIES * bytes > own.room && self.replica.successor_with_room(now).is_some() =>
            {
                let message = format!("{} has no room, and hands {} over", self.node, self.id);
                return Err(Error::ResourceExhausted(message));
            }
            _ if !has_room && records() > recorded_max => ("change records", DROP_STREAM),
            _ if COPIES * bytes > own.room => {
                nodes = vec![self.node];
                (TOO_LARGE, IN_BATCHES)
            }
            _ if bytes > 0 && COPIES * (bytes + LEADERS * *admitted) > own.room => {
                return Err(Error::ResourceExhausted(format!("the disk of {} is busy", self.node)));
            }
            _ => {
                *admitted += bytes;
                return Ok(());
            }
        };
        let nodes = Vec::from_iter(nodes.iter().map(ToString::to_string)).join(", ");
        Err(Error::DiskFull(format!(
            "the disks of {nodes} are nearly full, so {} accepts no {refused}; {advice}",
            self.id
        )))
    }
}

/// The bytes of some of an operation's writes.
fn size(operation: &Operation, counts: impl Fn(&&Write) -> bool) -> u64 {
    let rows = operation.writes().into_iter().flat_map(|writes| &writes.rows).filter(counts);
    rows.map(|row| (row.key.len() + row.value.as_ref().map_or(0, Value::len)) as u64).sum()
}

/// Like [`adds_data`], but deletions count: they take room in the log too.
fn changes_rows(operation: &Operation) -> bool {
    let mut rows = operation.writes().into_iter().flat_map(|writes| &writes.rows);
    matches!(operation, Operation::Copy(_)) || rows.any(|write| !is_of_system(&write.key))
}

/// Whether an operation stores rows of tables. Schemas, markers and the records of change streams do
/// not count, because `DROP` and `DELETE` write them. Nor does the move of an empty range.
fn adds_data(operation: &Operation) -> bool {
    let rows = operation.writes().into_iter().flat_map(|writes| &writes.rows);
    let mut stored = rows.filter(|write| write.value.is_some()).map(|write| &write.key);
    matches!(operation, Operation::Copy(part) if !part.versions.is_empty())
        || stored.any(|key| {
            !is_of_system(key) && !is_of_streams(key) && retired::range_of(key).is_none()
        })
}
