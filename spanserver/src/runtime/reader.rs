//! Threads for long reads, so that a scan does not delay commits.

use super::mailbox::Mailbox;
use super::node::Shared;
use super::shard::{ShardEvent, Stepper};
use super::spawn;
use crate::Input;
use crate::snapshot::ChunkJob;
use crate::storage::Engine;
use crate::storage::reads::{execute, execute_scan};
use proto::GroupId;
use std::sync::Arc;
use std::thread::JoinHandle;
use txn::server::{ReadJob, Scan};

pub(super) enum Job {
    Read {
        group: GroupId,
        job: Box<ReadJob>,
    },
    Scan {
        group: GroupId,
        scan: Box<Scan>,
    },
    /// The next part of a snapshot.
    Chunk(Box<ChunkJob>),
    Stop,
}

pub(super) fn start(
    shared: Arc<Shared>,
    engine: Arc<dyn Engine>,
    jobs: Arc<Mailbox<Job>>,
) -> JoinHandle<()> {
    let name = format!("{}-reader", shared.node);
    spawn(name, move || {
        loop {
            let (group, tag, found) = match jobs.next() {
                Job::Read { group, job } => (group, job.tag, execute(&*engine, group, &job)),
                Job::Scan { group, scan } => {
                    (group, scan.tag, execute_scan(&*engine, group, &scan))
                }
                Job::Chunk(job) => {
                    match job.read() {
                        Ok(chunk) => {
                            _ = shared
                                .inbox(chunk.group)
                                .send(ShardEvent::Core(Input::ChunkRead(chunk)))
                        }
                        Err(unread) => shared.part_failed(&*engine, unread),
                    }
                    continue;
                }
                Job::Stop => return,
            };
            let done = match found {
                Ok(found) => Input::ReadDone { group, tag, found },
                Err(error) => {
                    shared.read_failed(&*engine, "reading versions", &error);
                    Input::ReadFailed(group, tag)
                }
            };
            shared.hand_in(shared.shard_of(group), ShardEvent::Core(done), Some(Stepper::Thread));
        }
    })
}
