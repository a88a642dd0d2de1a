//! The inputs that released programs give to a server.

use crate::server::{Actions, Input, Message, Output, Server};
use crate::snapshot::{Chunk, Pins};
use crate::storage::{Engine, StorageError};
use bytes::Bytes;
use paxos::{Base, ChunkContent, ChunkId, ChunkWanted, SnapshotId};
use proto::request::{Found, Request};
use proto::{GroupId, NodeId};
use truetime::Interval;
use txn::server::{ReadTag, RequestId};

/// An input to the server.
#[derive(Debug)]
pub enum Event {
    /// A client's request.
    Request {
        /// An id that is echoed in the reply.
        id: RequestId,
        /// The request.
        request: Request,
    },
    /// A message from a server, which may be this one.
    Message {
        /// The sender.
        from: NodeId,
        /// The message.
        message: Message,
    },
    /// The disk has synced this batch and all earlier ones.
    Persisted {
        /// The batch number, as in [`Persist::batch`](crate::Persist::batch).
        batch: u64,
    },
    /// A read has finished.
    ReadDone {
        /// The group.
        group: GroupId,
        /// The read's tag, as in [`ReadJob::tag`](txn::server::ReadJob::tag).
        tag: ReadTag,
        /// The result.
        found: Found,
    },
    /// A snapshot part was read by [`Pins::read`](crate::Pins::read).
    ChunkRead {
        /// The group.
        group: GroupId,
        /// The snapshot.
        id: SnapshotId,
        /// The part index.
        index: u64,
        /// The snapshot's position and configuration.
        base: Base,
        /// The part's contents.
        data: Bytes,
        /// Whether this is the last part.
        last: bool,
    },
    /// The process is shutting down gracefully. The server steps down in every group as soon as all
    /// timestamps that it assigned have passed (P10, L5). [`Server::has_retired`] then returns
    /// true.
    Retire,
}

impl From<Event> for Input {
    fn from(event: Event) -> Input {
        match event {
            Event::Request { id, request } => Input::Call(id, request.into()),
            Event::Message { from, message } => Input::Envelope(from, message.into()),
            Event::Persisted { batch } => Input::Persisted { batch },
            Event::ReadDone { group, tag, found } => Input::ReadDone { group, tag, found },
            Event::ChunkRead { group, id, index, base, data, last } => {
                let id = ChunkId { snapshot: id, index };
                Input::ChunkRead(Chunk { group, id, base, content: ChunkContent { data, last } })
            }
            Event::Retire => Input::Retire,
        }
    }
}

impl Server {
    /// Processes a batch of events at one instant.
    pub fn step(&mut self, now: Interval, events: impl IntoIterator<Item = Event>) -> Output {
        let Actions { output, scans, .. } = self.advance(now, events.into_iter().map(Input::from));
        assert!(scans.is_empty(), "X16: only calls with terms cause scans");
        output
    }
}

impl Pins {
    /// Reads a snapshot part. Before the call, execute the operations in [`Output::apply`] from the
    /// same step.
    ///
    /// # Errors
    /// I/O errors and corruption, which are fatal.
    pub fn read(
        &mut self,
        engine: &dyn Engine,
        group: GroupId,
        wanted: ChunkWanted,
    ) -> Result<Event, StorageError> {
        let Chunk { group, id, base, content } = self.read_chunk(engine, group, wanted)?;
        let (ChunkId { snapshot: id, index }, ChunkContent { data, last }) = (id, content);
        Ok(Event::ChunkRead { group, id, index, base, data, last })
    }
}
