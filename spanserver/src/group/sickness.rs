//! A replica on a sick disk: a damaged tablet (Y4), and too little free space (Y19).
//!
//! A replica with a damaged tablet applies and serves nothing, but votes and keeps its log. Paxos
//! hands its leadership over, and fetches a snapshot. A group's only replica has nothing to wait
//! for. It goes on, and only the reads that meet the damage fail.

use super::{Group, GroupOutput};
use crate::plants;
use crate::server::Output;
use crate::storage::WriteOp;
use proto::directory::{is_of_streams, is_of_system};
use proto::operation::Operation;
use proto::plant::has_fault;
use proto::{Error, NodeId, Slot};
use std::collections::BTreeSet;
use truetime::Interval;
use txn::server::{Effects, ReadTag};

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

    /// Y19: refuses new data if the group has no majority without the nodes in `full`. P17: lets
    /// changes of rows wait while the log is full.
    pub(super) fn check_space(
        &self,
        operation: &Operation,
        full: &BTreeSet<NodeId>,
    ) -> Result<(), Error> {
        if self.is_log_full() && changes_rows(operation) {
            return Err(Error::ResourceExhausted(format!(
                "the log of {} is full, because only one tablet has its rows",
                self.id
            )));
        }
        let (_, configuration) = self.replica.configuration();
        let has_room = full.is_empty() || configuration.is_quorum(|node| !full.contains(&node));
        if has_room || !adds_data(operation) || has_fault(plants::RESERVE_IGNORED) {
            return Ok(());
        }
        let nodes = Vec::from_iter(full.iter().map(ToString::to_string)).join(", ");
        Err(Error::FailedPrecondition(format!(
            "the disks of {nodes} are nearly full, so {} accepts no new data; delete rows or drop \
             a table, and run `meridian admin compact`",
            self.id
        )))
    }
}

/// Like [`adds_data`], but deletions count: they take room in the log too.
fn changes_rows(operation: &Operation) -> bool {
    let mut rows = operation.writes().into_iter().flat_map(|writes| &writes.rows);
    matches!(operation, Operation::Copy(_)) || rows.any(|write| !is_of_system(&write.key))
}

/// Whether an operation stores rows of tables. Schemas and the records of change streams do not
/// count, because `DROP` and `DELETE` write them.
fn adds_data(operation: &Operation) -> bool {
    let rows = operation.writes().into_iter().flat_map(|writes| &writes.rows);
    let mut stored = rows.filter(|write| write.value.is_some());
    matches!(operation, Operation::Copy(_))
        || stored.any(|write| !is_of_system(&write.key) && !is_of_streams(&write.key))
}
