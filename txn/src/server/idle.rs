//! Idle transactions, which keep their locks only until another transaction needs them (X25).
//!
//! A mark costs nothing without a conflict, and the transaction's next request removes it. So a
//! mark that is late or wrong can cause an abort, but never an anomaly.

use super::locks::Changes;
use super::roles::Role;
use super::{Effects, Leader, Manager, tickets_of};
use proto::TxnId;
use truetime::Interval;

impl Manager {
    /// Marks the transactions of a client that has lost its connection. Those that were waiting for
    /// a read are aborted, and those that have asked to commit continue.
    pub fn client_left(&mut self, now: Interval, client: u64, out: &mut Effects) {
        self.as_leader(|leader| leader.client_left(now, client, out));
    }
}

impl Leader<'_> {
    pub(super) fn client_left(&mut self, now: Interval, client: u64, out: &mut Effects) {
        let own = TxnId { client, seq: 0 }..=TxnId { client, seq: u64::MAX };
        for txn in Vec::from_iter(self.leading.roles.open().range(own).map(|(txn, _)| *txn)) {
            let mut waiting = self.leading.waiting.range(tickets_of(txn));
            if waiting.any(|(_, then)| then.before_commit().is_some()) {
                self.on_rollback(now, txn, out);
            } else {
                self.set_idle(now, txn, true, out);
            }
        }
    }

    /// Sets or removes the mark, unless the transaction's commit has arrived.
    pub(super) fn set_idle(&mut self, now: Interval, txn: TxnId, is_idle: bool, out: &mut Effects) {
        let is_idle = is_idle && matches!(self.leading.roles.get(txn), Some(Role::Active(_)));
        let mut changes = Changes::default();
        self.leading.locks.set_idle(txn, is_idle, now.latest(), &mut changes);
        self.after_locks(now, changes, out);
    }
}
