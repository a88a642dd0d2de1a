//! The messages between servers.

use super::LONG_BYTES;
use proto::level::Encoded;
use proto::peer::PeerMessage;
use proto::{Ballot, GroupId, Seat, Slot};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;
use txn::server::MinNext;

/// A message between servers. Any message may be lost, duplicated or delayed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// A Paxos message for one group.
    Paxos {
        /// The group.
        group: GroupId,
        /// The incarnation of the sender's replica (P9).
        seat: Seat,
        /// The message.
        message: paxos::Message,
    },
    /// A two-phase commit message between two group leaders. The sender's own replica of the target
    /// group names the leader. If that leader cannot be reached, all members get the message, and
    /// may relay it.
    Txn(PeerMessage),
    /// Sent by a follower with waiting reads to ask its leader for a `MinNext` promise up to `at`
    /// (R2). Repeated after 50 ms.
    AskMinNext {
        /// The group.
        group: GroupId,
        /// The timestamp.
        at: Timestamp,
    },
    /// Sent by a leader to a member, on request or unsolicited. It promises that every entry after
    /// a given slot has a timestamp above a given value (R2). All entries up to that slot are
    /// chosen. An awake group sends it at each tick. It needs no sync, because the value lies
    /// within the lease.
    MinNext {
        /// The group.
        group: GroupId,
        /// The leader's ballot.
        ballot: Ballot,
        /// The promise.
        word: MinNext,
    },
    /// One heartbeat for many groups. It covers all sleeping groups that the sender leads and that
    /// have a replica on the receiver. Each shard sends one per heartbeat interval.
    Beat(Beat),
    /// The reply to `Beat`. Disk first: the end of the renewed votes, if they have outgrown the
    /// recorded one.
    BeatTaken(BeatTaken),
}

/// A heartbeat on behalf of sleeping groups; see [`Message::Beat`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beat {
    /// Any of the listed groups. Its id determines which shard processes the beat.
    pub anchor: GroupId,
    /// A hash of the groups with their ballots and last slots.
    pub digest: u64,
    /// The groups, with their ballots and last slots. If the list is empty, the receiver reuses the
    /// last list it received with the same digest.
    pub groups: Vec<(GroupId, Ballot, Slot)>,
    /// The promise that every entry after the listed slots has a timestamp above this value (R2).
    /// `Timestamp::MIN` means no promise.
    pub promise: Timestamp,
    /// `now().earliest` at the sender before it sent the beat (L2).
    pub sent: Timestamp,
}

/// The reply to a [`Beat`]; see [`Message::BeatTaken`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeatTaken {
    /// The same as [`Beat::anchor`].
    pub anchor: GroupId,
    /// The same as [`Beat::digest`].
    pub digest: u64,
    /// The same as [`Beat::sent`].
    pub sent: Timestamp,
    /// Whether all groups in the beat are also asleep on the replying server. If so, that server
    /// has renewed their votes (L1).
    pub agrees: bool,
    /// The groups in the beat that are awake on the replying server. An empty list with `agrees`
    /// false means that the server needs the group list to be resent.
    pub awake: Vec<GroupId>,
}

impl Encoded for Message {}

impl Message {
    /// The receiving group.
    pub fn group(&self) -> GroupId {
        match self {
            Message::Paxos { group, .. }
            | Message::AskMinNext { group, .. }
            | Message::MinNext { group, .. } => *group,
            Message::Txn(message) => message.to,
            Message::Beat(Beat { anchor, .. }) | Message::BeatTaken(BeatTaken { anchor, .. }) => {
                *anchor
            }
        }
    }

    /// Whether the message may overtake earlier ones. Heartbeats, votes and outcomes do not wait
    /// for entries and snapshots; see [`paxos::Message::overtakes`].
    pub fn overtakes(&self) -> bool {
        match self {
            Message::Paxos { message, .. } => message.overtakes(),
            _ => true,
        }
    }

    /// Whether the message is so large that encoding it would block the shard thread for too long.
    pub fn is_long(&self) -> bool {
        self.bulk_bytes() >= LONG_BYTES
    }

    /// The size of its entries, or of its part of a snapshot.
    pub(crate) fn bulk_bytes(&self) -> usize {
        let Message::Paxos { message, .. } = self else { return 0 };
        match message {
            paxos::Message::Accept(paxos::Accept { entries, .. }) => {
                entries.iter().map(|entry| entry.payload.len()).sum()
            }
            paxos::Message::Chunk { chunk, .. } => chunk.data.len(),
            _ => 0,
        }
    }

    /// Whether the message invites the receiver to join the group (P9). A server creates a missing
    /// replica only for such a message; see [`Server::open`](super::Server::open).
    pub fn is_invitation(&self) -> bool {
        matches!(self, Message::Paxos { message: paxos::Message::Greet { .. }, .. })
    }
}
