//! # Multi-Paxos with a stable, leased leader
//!
//! A group of replicas agrees on a log. Each *slot* holds one value, which never changes (P2).
//! Leadership is divided into *ballots*, each owned by one node. The crate is a pure state machine:
//! it takes a message or the current time ([`Replica::step`], [`Replica::tick`]) and produces an
//! [`Output`] of writes and messages. It never touches a clock, disk or socket. The caller reports
//! that a write is durable by delivering a message from the replica to itself.
//!
//! ```text
//!   candidate                voters                     leader                members
//!      | Prepare(b, last) ---->|                           | Accept(b, prev, entries, chosen) -->|
//!      |                       | promise b, grant lease    |                     write, renew lease
//!      |<-- Promise(b) --------|  (on disk first, P1)      |<----- Accepted(b, upto) ------------|
//!   quorum: lead                                        quorum: chosen grows
//!   open the ballot with a no-op                        (own copy counts when it is on disk, P4)
//! ```
//!
//! ## From *Paxos Made Simple* to this crate
//! *Phase 1* (`election`). A voter promises a ballot only to a candidate whose log is at least as
//! complete as its own. Logs are compared by the [`Position`] of their last entry: first by ballot,
//! then by slot. Any value that may have been chosen is stored on a majority of the voters. Every
//! promise quorum includes one of those voters, which would reject a candidate that lacks the
//! value. So the winner already *has* every value that may have been chosen, and learns nothing
//! from the promises. Textbook Paxos picks the value with the highest ballot for each slot; here
//! that decision is made once for the whole log. Deciding slot by slot would also be safe, but it
//! could mix the logs of several leaders, and command timestamps would then not always increase
//! with the slot number (`docs/internals/decisions/0004` and `0006`). Every replica's log is
//! contiguous, so there are no holes to fill.
//!
//! *Phase 2* (`proposer`). Entries keep the ballot under which they were first proposed. A member
//! accepts entries if its log contains the preceding entry with a matching ballot. By induction,
//! its log then matches the leader's up to that point, so `Accepted(upto)` means that it has
//! accepted every slot up to `upto` under the leader's ballot. The leader considers entries chosen
//! only after a majority has accepted the no-op that opens its ballot (P3). It is not enough for a
//! majority to hold an entry from an *older* ballot, because a more complete log may still replace
//! that entry. Accepts are pipelined and batched (P5), subject to a per-member window of slots and
//! bytes (`progress`).
//!
//! *Pre-vote* (`election`, P8). Before raising its ballot, a replica sends `PreVote` to find out
//! whether a quorum would promise. If not, nothing changes, so a partitioned replica does not
//! disrupt the group when it rejoins. `rivals` keeps several candidates from splitting the votes.
//!
//! ## Leases (`lease`, L1–L7)
//! A voter that promises a ballot or accepts entries also grants the sender a timed vote: it will
//! not promise any other ballot until a given time has definitely passed. The leader measures its
//! lease from an instant *before* its request, so two leaders' leases never overlap (L3). A vote is
//! persisted before it is sent. The voter persists a later expiry time than the one it grants, so
//! most heartbeats need no sync. After a restart, the vote lasts until the persisted time. A leader
//! that hands over or shuts down gracefully (`transfer`, P10) releases its votes once all its
//! timestamps have passed (L5), so that its successor does not have to wait. Voters persist the
//! release, so it survives a restart.
//!
//! ## Members (`configuration`, `membership`, P9)
//! A [`Configuration`] is a log entry that takes effect as soon as it is appended. If the entry is
//! later cut from the log, the previous configuration takes effect again. New members are learners
//! until they have caught up. The group then goes through a joint configuration, in which a quorum
//! needs a majority of both the old *and* the new voters. A single step is enough if only one voter
//! is added or removed. A replica is identified by its node *and its seat*, a random number. A
//! replica that lost its disk or was removed rejoins with a new seat, so its replies do not count
//! for the old seat. Witnesses vote and keep the log, but have no *tablet* (the data written by the
//! applied entries). A witness that becomes the leader hands over to a full member as soon as it
//! can.
//!
//! ## Members that are behind (`catch_up`)
//! If a member's log does not match, the member replies with a position at which the logs may
//! agree. Finding the right position takes one round trip per mismatched ballot (P6). If the leader
//! has truncated the entries after that position, the member gets a snapshot, sent in checksummed
//! parts (P7). Entries are truncated once all members have applied them. The leader keeps entries
//! for silent members until the log reaches a size limit. For slow members it allows four times
//! that limit, or more if their snapshots are outdated on arrival.
//!
//! ## Damage (`acceptor`, [`Repair`])
//! A replica with damaged entries has lost values that it accepted. It keeps its other entries, and
//! does not promise to any candidate that may be missing the lost ones. Once a leader has resent
//! the lost entries, the replica is a normal voter again. A replica with a damaged *tablet* has lost
//! nothing that it promised. It votes and accepts as before, and asks for a snapshot (`refill`).
//!
//! ## Sleep (`sleep`, `rest`)
//! An idle group has no timers. Its lease is renewed by a single server-to-server heartbeat that
//! all idle groups share. A sole member lets its lease lapse instead.
//!
//! ## The order of positions
//! ```text
//!   base ≤ applied ≤ chosen ≤ last         (slots; asserted after every change)
//!          applied ≤ durable ≤ last        (an effect is never ahead of the log on disk)
//! ```
//!
//! ## Contents
//! `ballot`, `log`, `quorum` and `configuration` define the data types. `acceptor` is the part that
//! is active in every replica, whatever its role. `election`, `proposer`, `lease`, `progress`,
//! `catch_up`, `membership`, `transfer`, `sleep`, `rest` and `room` add more; `replica` ties them
//! together.
//! [`Message`] lists every message, along with the writes that must be on disk before it is sent.
//! `tests/scripts/paxos` has example runs.
//!
//! ## Deliberately absent
//! The crate does not handle reads, because the lease lets the leader and its group serve them
//! without Paxos. It does not handle timestamps, because commands are opaque bytes. There are no
//! flexible quorums (every quorum is a majority) and no leaderless rounds (only a leader proposes
//! entries).
//!
//! Sources: Lamport, *Paxos Made Simple*; Corbett et al., *Spanner*, OSDI 2012, §4.1.1 and appendix
//! A; Ongaro, *Consensus: Bridging Theory and Practice*, 2014, for log matching, joint consensus
//! and the log completeness arguments; Howard and Mortier, *Paxos vs Raft*, 2020, for a comparison
//! of the two protocols.
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

mod acceptor;
mod ballot;
mod catch_up;
mod config;
mod configuration;
mod early;
mod election;
mod lease;
mod log;
mod membership;
mod message;
mod own_disk;
pub mod plants;
mod progress;
mod proposer;
pub mod quorum;
mod refill;
mod replica;
mod rest;
mod rivals;
mod room;
mod sleep;
mod transfer;

pub use acceptor::{HardState, Repair};
pub use ballot::Position;
pub use catch_up::SNAPSHOT_PART_BYTES;
pub use config::{Config, Limits};
pub use configuration::{Configuration, Member, Wanted};
pub use message::{
    Accept, Accepted, Base, Chunk, ChunkContent, ChunkId, ChunkWanted, Entry, Gap, Invitation,
    Message, Output, Payload, Prepare, ReplicaId, SnapshotId, Write,
};
pub use replica::{Replica, Slots, Stored, new_seat};
pub use room::Shortages;
pub use sleep::Asleep;
