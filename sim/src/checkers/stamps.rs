//! C3: a value with a stamp contains its transaction's commit timestamp.
//!
//! A transaction's timestamp appears in every receipt that its client gets, even for a repeated
//! commit request. It also appears in the versions that every replica stores, and in the answers to
//! reads. All these timestamps must be equal.

use crate::history::Violation;
use crate::workloads::stamped;
use proto::request::{Found, ReplyBody};
use proto::{NodeId, TxnId};
use spanserver::storage::WriteOp;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The timestamp of each transaction that has a receipt or a stamp.
#[derive(Debug, Default)]
pub struct CommitStamps(BTreeMap<TxnId, Timestamp>);

impl CommitStamps {
    /// Checks a commit receipt.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn committed(&mut self, txn: TxnId, at: Timestamp) -> Result<(), Violation> {
        let known = *self.0.entry(txn).or_insert(at);
        if known == at {
            return Ok(());
        }
        let message = format!("{txn} has the timestamps {known} and {at}");
        Err(Violation::new("stamps", "C3", message))
    }

    /// Checks the versions that a node stores.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn stored(&mut self, node: NodeId, ops: &[WriteOp]) -> Result<(), Violation> {
        ops.iter().try_for_each(|op| match op {
            WriteOp::PutVersion { at, value: Some(value), .. }
            | WriteOp::StageVersion { at, value: Some(value), .. } => self.value(node, *at, value),
            _ => Ok(()),
        })
    }

    /// Checks the values in a node's answer.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn answered(&mut self, node: NodeId, body: &ReplyBody) -> Result<(), Violation> {
        let (ReplyBody::Read { found, .. } | ReplyBody::Snapshot { found, .. }) = body else {
            return Ok(());
        };
        match found {
            Found::Values(values) => {
                values.iter().flatten().try_for_each(|(at, value)| self.value(node, *at, value))
            }
            Found::Page(page) => {
                page.rows.iter().try_for_each(|row| self.value(node, row.written, row.value))
            }
            Found::History(page) => page.versions.iter().try_for_each(|version| {
                version.value.iter().try_for_each(|value| self.value(node, version.at, value))
            }),
            Found::Collected(_) | Found::Cuts(_) | Found::Size(_) => Ok(()),
        }
    }

    /// Checks the stamp in a value, if there is one. The stamp must equal both the version's
    /// timestamp and the writer's commit timestamp.
    fn value(&mut self, node: NodeId, at: Timestamp, value: &[u8]) -> Result<(), Violation> {
        let Some((cell, Some(stamp))) = stamped::decode(value) else { return Ok(()) };
        if stamp != at {
            let message =
                format!("{node}: the version of {} at {at} contains {stamp}", cell.writer);
            return Err(Violation::new("stamps", "C3", message));
        }
        self.committed(cell.writer, stamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Cell;
    use proto::{GroupId, Key, Value};

    const NODE: NodeId = NodeId(1);
    const TXN: TxnId = TxnId { client: 1, seq: 7 };

    fn t(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    fn value(stamp: u64) -> Value {
        [&b"s"[..], &stamp.to_le_bytes(), &Cell::number(TXN, 1).encode()].concat().into()
    }

    fn version(at: u64, stamp: u64) -> [WriteOp; 1] {
        let value = Some(value(stamp));
        [WriteOp::PutVersion { group: GroupId(1), key: Key::new(), at: t(at), value }]
    }

    #[test]
    fn catches_a_stamp_that_is_not_the_commit_timestamp() {
        let mut stamps = CommitStamps::default();
        assert!(stamps.stored(NODE, &version(9, 9)).is_ok());
        assert!(stamps.committed(TXN, t(9)).is_ok());
        assert!(stamps.stored(NODE, &version(9, 8)).is_err());
        assert!(stamps.stored(NODE, &version(8, 8)).is_err(), "it has a receipt");
        assert!(stamps.committed(TXN, t(8)).is_err());
        let read = |stamp| ReplyBody::Snapshot {
            at: t(20),
            found: Found::Values(vec![None, Some((t(9), value(stamp)))]),
        };
        assert!(stamps.answered(NODE, &read(9)).is_ok());
        assert!(stamps.answered(NODE, &read(0)).is_err());
    }
}
