//! The messages that replicas exchange, and the output of a step.

use crate::acceptor::HardState;
use crate::ballot::Position;
use crate::configuration::Configuration;
use bytes::Bytes;
use proto::{Ballot, NodeId, Seat, Slot};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// The content of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Payload {
    /// An empty entry that opens a ballot (P3).
    Noop,
    /// A group command, opaque to Paxos.
    Command(Bytes),
    /// The group's membership, effective from this slot (P9).
    Configuration(Configuration),
}

impl Payload {
    /// Returns the approximate size of the payload in a message, in bytes. A no-op has size zero.
    #[allow(clippy::len_without_is_empty)] // a size, not a collection
    pub fn len(&self) -> usize {
        match self {
            Payload::Noop => 0,
            Payload::Command(bytes) => bytes.len(),
            Payload::Configuration(c) => 24 * (c.members.len() + c.voters.len() + c.outgoing.len()),
        }
    }
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Entry {
    /// The ballot under which the value was first proposed. It is preserved when the value is
    /// proposed again.
    pub ballot: Ballot,
    /// The value.
    pub payload: Payload,
}

/// The start of a log: the last truncated position, and the configuration in force there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Base {
    /// Position of the last truncated entry.
    pub position: Position,
    /// Position of the configuration that is in force at `position`.
    pub configured_at: Position,
    /// The configuration that is in force at `position`.
    pub configuration: Configuration,
}

/// A leader's invitation to join the group (P9). The replica takes a new seat for each new
/// invitation and reports it in its reply, so the leader never mistakes a late reply from the old
/// seat for one from the new seat. The only exception is a blank replica that has never been
/// invited, which keeps its seat.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Invitation {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// Position of the leader's configuration, which is chosen and does not contain the receiver.
    pub at: Position,
}

/// Identifies a snapshot that a leader sends to a member.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct SnapshotId {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The snapshot's sequence number, counted per leader.
    pub number: u64,
}

/// One part of a snapshot (P7).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Chunk {
    /// The snapshot that this part belongs to.
    pub id: SnapshotId,
    /// The zero-based index of the part.
    pub index: u64,
    /// The last applied position in the snapshot, and its configuration.
    pub base: Base,
    /// The content, opaque to Paxos.
    pub data: Bytes,
    /// CRC-32 of `data`.
    pub checksum: u32,
    /// Whether this is the last part.
    pub last: bool,
}

/// A message between replicas of the same group. It may be lost, duplicated, delayed or reordered.
///
/// *Disk first* names what the sender must have synced (P1); such a message goes into
/// [`Output::send_after`]. The others need no sync. A replica answers questions from any sender,
/// but counts only answers from a node and seat of its configuration (P9).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Sent by a replica before it campaigns, to ask whether the voters would promise this ballot.
    /// The request changes no state, so a replica that cannot win does not disrupt the group (P8).
    /// A member that has heard nothing for 16 leases asks too, and so learns if it was removed.
    #[serde(rename = "Canvass")] // the name of this variant in level 1
    PreVote {
        /// The ballot that the sender would campaign with.
        ballot: Ballot,
        /// Position of the last entry in the sender's log.
        last: Position,
    },
    /// The reply to `PreVote`.
    #[serde(rename = "Canvassed")]
    PreVoteReply {
        /// Echoes `PreVote::ballot`.
        ballot: Ballot,
        /// Whether the voter would promise the ballot now.
        free: bool,
        /// The highest ballot that the voter has promised.
        promised: Ballot,
    },
    /// Sent by a candidate to ask the voters to promise a ballot and grant their timed votes. It
    /// follows a quorum of `free` replies, or a handover. Disk first: the candidate's own promise.
    Prepare(Prepare),
    /// Sent by a voter to a candidate, which may be itself. Disk first: its promise and the end of
    /// its timed vote.
    Promise {
        /// The promised ballot.
        ballot: Ballot,
        /// Echoes `Prepare::sent`.
        sent: Timestamp,
    },
    /// Sent by a voter to reject a candidate's or leader's ballot. The ballot is not above the
    /// promised one, another timed vote is in force, the voter's log is more complete, or the voter
    /// is in repair.
    Reject {
        /// The rejected ballot.
        ballot: Ballot,
        /// The highest ballot that the voter has promised. It may be lower than `ballot` if the
        /// rejection is due to the voter's timed vote or to the candidate's incomplete log.
        promised: Ballot,
    },
    /// Sent by the leader to ask a member to accept entries. With no entries, it serves as a
    /// heartbeat. It renews the timed vote. It needs no sync, because the leader's own copy counts
    /// only after its own `Accepted` (P4).
    Accept(Accept),
    /// Sent by a member to the leader, which may be itself. Confirms that its log matches the
    /// leader's up to a slot, and renews the timed vote. Disk first: the entries, and the hard
    /// state if the ballot is new or the vote has outgrown its recorded end.
    Accepted(Accepted),
    /// Sent by a member to the leader if `Accept::prev` is not in the member's log. Also renews the
    /// timed vote. Disk first: the hard state, as for `Accepted`.
    Gap(Gap),
    /// Sent by a replica to itself. The log is durable up to `last`, unless its tail has been cut
    /// since. Newer entries may not be applied. Disk first: the entries.
    Durable {
        /// How many times the log's tail had been cut when the write started.
        cuts: u64,
        /// The last slot in the log when the write started.
        last: Slot,
    },
    /// A snapshot part, sent by the leader to a member that needs truncated entries (P6).
    Chunk {
        /// The leader's ballot.
        ballot: Ballot,
        /// The part.
        chunk: Chunk,
    },
    /// Sent by a member to the leader to request part `next`. The last part is acknowledged with
    /// `Accepted` instead. Disk first: the incoming part.
    ChunkTaken {
        /// The leader's ballot.
        ballot: Ballot,
        /// The snapshot.
        id: SnapshotId,
        /// Index of the part that the member needs next, or 0 if it does not recognize the
        /// snapshot.
        next: u64,
    },
    /// Sent by a leader to the other members after it has given up its lease, so that the voters
    /// may vote for another candidate (P10, L5). The transfer target gets `TimeoutNow` instead. A
    /// leader that is about to exit sends it even without a successor. A candidate that gives up
    /// sends it to the voters that have promised (P14).
    Release {
        /// The leader's ballot.
        ballot: Ballot,
    },
    /// Sent by a leader to its successor after it has given up its lease. Tells the successor to
    /// campaign immediately (P10). By then the successor is up to date, the leader has applied all
    /// entries, and all its timestamps have passed (L5).
    TimeoutNow {
        /// The leader's ballot.
        ballot: Ballot,
    },
    /// Sent by the leader to ask a new member for its seat. The replica may take a new seat before
    /// it replies; see [`Invitation`] (P9). Repeated at each heartbeat until answered.
    Greet {
        /// The invitation, which the reply must echo.
        invitation: Invitation,
    },
    /// The reply to `Greet`. The sender's [`ReplicaId`] contains the seat. Disk first: the new
    /// seat.
    Greeted {
        /// Echoes `Greet::invitation`.
        invitation: Invitation,
    },
    /// Tells a removed replica that its seat no longer belongs to the group (P9). The leader sends
    /// it once that configuration is applied. Any member sends it to a non-member that asks for
    /// votes.
    Removed {
        /// The removed seat.
        seat: Seat,
        /// Position of the chosen configuration that excludes the seat.
        at: Position,
    },
}

/// The body of [`Message::Prepare`]: a candidate's request for a promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Prepare {
    /// The candidate's ballot.
    pub ballot: Ballot,
    /// Position of the candidate's last entry. Only a candidate with a complete log gets promises
    /// (P8).
    pub last: Position,
    /// The candidate's `now().earliest`, read before it sent the request (L2).
    pub sent: Timestamp,
    /// The ballot of the leader that has handed its lease to this candidate (P10).
    pub released: Option<Ballot>,
}

/// The body of [`Message::Accept`]: entries from the leader, or a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Accept {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The position in the leader's log that immediately precedes `entries`.
    pub prev: Position,
    /// The entries, in slot order.
    pub entries: Vec<Entry>,
    /// The last slot that the leader knows to be chosen.
    pub chosen: Slot,
    /// Entries up to this slot may be truncated once they are applied.
    pub truncate: Slot,
    /// Whether the leader expects no new entries soon. If so, a member that has the whole log may
    /// sleep.
    pub sleep: bool,
    /// The leader's `now().earliest`, read before it sent this message (L2). `Timestamp::MIN` means
    /// that the leader sent a separate heartbeat to extend the lease, and this message only checks
    /// whether earlier entries have arrived.
    pub sent: Timestamp,
}

/// The body of [`Message::Accepted`]: how far a member's log matches the leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Accepted {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The member's log matches the leader's up to this slot.
    pub upto: Slot,
    /// Last slot that the member has applied.
    pub applied: Slot,
    /// Whether the member is now asleep. It stays asleep until the leader or its own server wakes
    /// it.
    pub asleep: bool,
    /// Echoes [`Accept::sent`].
    pub sent: Timestamp,
}

/// The body of [`Message::Gap`]: where the leader's and the member's logs may match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Gap {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The slot of [`Accept::prev`].
    pub prev: Slot,
    /// The highest position at which the logs may agree (P6).
    pub hint: Position,
    /// Echoes [`Accept::sent`].
    pub sent: Timestamp,
}

/// The sender of a message: a node, and the seat of its replica. A `(NodeId, Seat)` pair converts
/// to this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaId {
    /// The node.
    pub node: NodeId,
    /// The seat.
    pub seat: Seat,
}

impl From<(NodeId, Seat)> for ReplicaId {
    fn from((node, seat): (NodeId, Seat)) -> ReplicaId {
        ReplicaId { node, seat }
    }
}

impl Message {
    /// Returns whether the message may overtake earlier messages to the same member. Three kinds
    /// must stay in order: entries, snapshot parts, and messages that check whether entries have
    /// arrived. All other messages are short, and a lease may depend on their timely arrival.
    pub fn overtakes(&self) -> bool {
        match self {
            Message::Accept(accept) => accept.entries.is_empty() && accept.sent > Timestamp::MIN,
            Message::Chunk { .. } => false,
            _ => true,
        }
    }

    /// Returns whether the message is valid. A correct replica sends only valid messages, and a
    /// delay does not make them invalid. Invalid messages are dropped on arrival, so the handlers
    /// can assert these conditions.
    pub fn is_sane(&self) -> bool {
        match self {
            Message::Accept(Accept { ballot, prev, entries, chosen, truncate, .. }) => {
                let ballots = entries.iter().map(|entry| entry.ballot);
                let rise = ballots.clone().is_sorted() && ballots.clone().all(|b| b >= prev.ballot);
                let configurations = entries.iter().all(|entry| match &entry.payload {
                    Payload::Configuration(configuration) => configuration.is_sound(),
                    Payload::Noop | Payload::Command(_) => true,
                });
                rise && ballots.max().is_none_or(|last| last <= *ballot)
                    && configurations
                    && [prev.slot, *chosen, *truncate].iter().all(|slot| *slot <= SLOT_MAX)
            }
            Message::Accepted(accepted) => accepted.upto.max(accepted.applied) <= SLOT_MAX,
            Message::Gap(gap) => gap.prev.max(gap.hint.slot) <= SLOT_MAX,
            Message::Chunk { ballot, chunk } => {
                let Base { position, configured_at, configuration } = &chunk.base;
                let ordered = configured_at.slot <= position.slot && position.ballot <= *ballot;
                // The configuration in a snapshot may be empty: the leader may not have applied any
                // configuration yet since it joined the group.
                let sound = configuration.members.is_empty() || configuration.is_sound();
                ordered && position.slot <= SLOT_MAX && sound
            }
            _ => true,
        }
    }
}

/// A slot that no real log reaches.
const SLOT_MAX: Slot = Slot(u64::MAX / 2);

/// A disk write. All writes from one step form an atomic batch, applied in the order of
/// [`Output::writes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Replaces the hard state.
    HardState(HardState),
    /// Writes or overwrites a log entry.
    Entry {
        /// The slot.
        slot: Slot,
        /// The entry.
        entry: Entry,
    },
    /// Removes the entries up to and including `Base::position`. All of them are applied.
    Truncate(Base),
    /// Removes the entries after a slot. None of them was chosen.
    CutTail {
        /// The last slot to keep.
        after: Slot,
    },
    /// Stores the first part of a snapshot alongside the current tablet, and discards any
    /// previously incoming parts.
    StageFirst(Bytes),
    /// Stores the next part of the snapshot.
    StageMore(Bytes),
    /// Atomically replaces the tablet and all applied state with the incoming snapshot (P6). Removes
    /// the log entries up to the snapshot's position, or the whole log if `keep_log` is `false`.
    Install {
        /// The last applied position in the snapshot, and its configuration.
        base: Base,
        /// Whether to keep the log entries after `base`.
        keep_log: bool,
    },
    /// Records that this seat was permanently removed from the group (P9).
    Bury(Seat),
    /// Records the invitation to join the group with this seat (P9).
    Invited(Seat, Invitation),
    /// Deletes all of the replica's state and starts over with this seat (P9).
    Rebirth(Seat, Invitation),
}

/// A snapshot part that the server must read from the tablet and pass to
/// [`Replica::chunk_read`](crate::Replica::chunk_read).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkWanted {
    /// The snapshot. A new id starts a snapshot of the currently applied state.
    pub id: SnapshotId,
    /// Index of the part.
    pub index: u64,
    /// Whether the receiver is a witness, which needs no content.
    pub empty: bool,
}

/// Identifies a snapshot part. Can be converted from a tuple of its two fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkId {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// Index of the part.
    pub index: u64,
}

impl From<(SnapshotId, u64)> for ChunkId {
    fn from((snapshot, index): (SnapshotId, u64)) -> ChunkId {
        ChunkId { snapshot, index }
    }
}

/// The content of a snapshot part. Can be converted from a tuple of its two fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkContent {
    /// The content, opaque to Paxos.
    pub data: Bytes,
    /// Whether this is the last part.
    pub last: bool,
}

impl From<(Bytes, bool)> for ChunkContent {
    fn from((data, last): (Bytes, bool)) -> ChunkContent {
        ChunkContent { data, last }
    }
}

/// The writes, messages and reads that a step requests from the server.
#[derive(Debug, Default)]
pub struct Output {
    /// Disk writes to perform.
    pub writes: Vec<Write>,
    /// Messages to send now.
    pub send: Vec<(NodeId, Message)>,
    /// Messages to send once `writes`, and all earlier writes, are on disk (P1). A message to the
    /// replica itself must be delivered like any other.
    pub send_after: Vec<(NodeId, Message)>,
    /// Snapshot parts to read.
    pub read: Vec<ChunkWanted>,
    /// Snapshots that are no longer needed.
    pub forget: Vec<SnapshotId>,
}
