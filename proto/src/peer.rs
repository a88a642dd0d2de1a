//! Messages exchanged between groups during two-phase commit. Any of them may be lost, duplicated
//! or delayed. Those that need an answer are resent every 500 ms.

use crate::ids::{GroupId, TxnId};
use crate::request::Outcome;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A message from the leader of one group to the leader of another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerMessage {
    /// The sending group.
    pub from: GroupId,
    /// The receiving group.
    pub to: GroupId,
    /// The transaction.
    pub txn: TxnId,
    /// The content.
    pub body: PeerBody,
}

/// The kinds of peer messages.
///
/// *Disk first* names the entry that must be chosen, and so be on the disks of a majority, before
/// the message is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerBody {
    /// Participant to coordinator: the transaction is prepared at this timestamp, and the prepare
    /// is logged. The participant repeats this message until it learns the outcome. A coordinator
    /// that knows the outcome answers with `Decided` (X10). Disk first: the prepare record.
    Prepared(Timestamp),
    /// Participant to coordinator: the transaction made no writes in this group, so nothing was
    /// logged. Its read locks are valid for any commit timestamp between `at` and `until` (X6).
    /// Repeated when `until` grows.
    Validated {
        /// The lowest commit timestamp allowed. It is larger than every timestamp that the
        /// participant has assigned.
        at: Timestamp,
        /// The highest commit timestamp allowed. No other transaction writes to the spans that this
        /// transaction read at or before this timestamp. It falls within the leader's lease, so the
        /// guarantee survives a leader change.
        until: Timestamp,
    },
    /// Participant to coordinator: this group will not prepare. Its locks are lost, its leader has
    /// changed, or the client has given up.
    Refused,
    /// Coordinator to participant: the outcome. Repeated until acknowledged (X10). Disk first: the
    /// commit record, or the abort, which must also be applied.
    Decided(Outcome),
    /// Participant to coordinator: an older transaction is waiting for this transaction's locks.
    /// The participant cannot abort this transaction itself, because the transaction is prepared or
    /// validated (X2). The coordinator aborts it unless the outcome is already decided.
    Wound,
    /// Participant to coordinator: the participant has applied the outcome, or has nothing to
    /// apply. Disk first: the `Decide` entry, if the group had prepared.
    Acknowledged,
}
