//! Runs the production server on the test's thread. Its disk lies in memory, and needs no time.

use super::time::Time;
use bytes::Bytes;
use futures::channel::oneshot;
use proto::level::NEWEST;
use proto::operation::Call;
use proto::request::Reply;
use proto::{Error, GroupId, Key, NodeId};
use spanserver::storage::reads::{execute, execute_scan};
use spanserver::storage::{Durability, Engine, Memory, WriteOp};
use spanserver::{Envelope, Input, Levels, Output, Server, Settings};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::{Interval, Timestamp};
use txn::server::RequestId;

pub const NODE: NodeId = NodeId(1);
/// Tests advance the clock by days. Neither a lease nor an open transaction may end because of that.
const LONG_MS: u64 = 100 * 24 * 3_600_000;

/// All versions of all rows.
pub type History = BTreeMap<Key, BTreeMap<Timestamp, Option<Bytes>>>;

/// The reply to a call, once the server has one.
pub type Awaited = oneshot::Receiver<Result<Reply, Error>>;

pub struct Host {
    server: Server,
    disk: Memory,
    time: Arc<Time>,
    callers: BTreeMap<RequestId, oneshot::Sender<Result<Reply, Error>>>,
    next_id: u64,
    wake_after: Timestamp,
    /// What the server has written to its disk.
    pub history: History,
}

impl Host {
    /// Starts a server with the root group and `count` others, and lets it win their elections.
    pub fn new(count: u32, time: Arc<Time>) -> Host {
        let groups = Vec::from_iter((0..=count).map(GroupId));
        let settings = Settings {
            lease_ms: LONG_MS,
            txn: txn::server::Config { txn_timeout_ms: LONG_MS, ..Default::default() },
            levels: Levels { folder: NEWEST, universe: NEWEST, ..Levels::default() },
            ..Settings::default()
        };
        let disk = Memory::new();
        spanserver::found(&disk, groups.clone(), &[NODE]).expect("memory writes");
        let server = Server::recover(NODE, groups, &settings, &disk).expect("memory reads");
        let (callers, history) = Default::default();
        let mut host =
            Host { server, disk, time, callers, next_id: 0, wake_after: Timestamp::MIN, history };
        host.await_leaders();
        host
    }

    /// Lets time pass until the server leads all its groups.
    fn await_leaders(&mut self) {
        for _ in 0..100 {
            self.run(Vec::new());
            if self.server.groups().all(|(_, group)| group.manager().serving().is_some()) {
                return;
            }
            self.time.advance(Duration::from_millis(100));
        }
        panic!("a group has no leader: {:#?}", self.server);
    }

    /// How long the server can wait for its next step. Another call may need an earlier one.
    pub fn rest_us(&self) -> u64 {
        self.wake_after.micros().saturating_sub(self.time.tick().micros()).min(100_000) + 1
    }

    pub fn call(&mut self, call: Call) -> Awaited {
        let (caller, awaited) = oneshot::channel();
        self.next_id += 1;
        self.callers.insert(RequestId(self.next_id), caller);
        self.run(vec![Input::Call(RequestId(self.next_id), call)]);
        awaited
    }

    /// Takes steps until the server waits for a client, or for a later time.
    pub fn run(&mut self, mut inputs: Vec<Input>) {
        loop {
            let now = self.time.tick();
            if inputs.is_empty() && now <= self.wake_after {
                return;
            }
            let now = Interval::new(now, now);
            let output = self.server.advance(now, inputs);
            inputs = self.carry_out(output, now);
        }
    }

    /// Returns the inputs of the next step.
    fn carry_out(&mut self, output: Output, now: Interval) -> Vec<Input> {
        let Output { apply, persist, send, pace, read, scans, reply, wake_after, .. } = output;
        let mut inputs = Vec::new();
        self.wake_after = wake_after;
        self.write(&apply);
        if let Some(persist) = persist {
            self.write(&persist.ops);
            inputs.push(Input::Persisted { batch: persist.batch });
        }
        for (_, message) in send {
            inputs.push(Input::Envelope(NODE, Envelope::new(message, pace)));
        }
        for (group, job) in read {
            let found = execute(&self.disk, group, &job).expect("memory reads");
            inputs.push(Input::ReadDone { group, tag: job.tag, found });
        }
        for (group, scan) in scans {
            let found = execute_scan(&self.disk, group, &scan).expect("memory reads");
            inputs.push(Input::ReadDone { group, tag: scan.tag, found });
        }
        for (id, result) in reply.into_iter().map(|answer| answer.leave(now)) {
            if let Some(caller) = self.callers.remove(&id) {
                drop(caller.send(result)); // the client may have given up
            }
        }
        inputs
    }

    fn write(&mut self, ops: &[WriteOp]) {
        self.disk.write(ops, Durability::Synced).expect("memory writes");
        for op in ops {
            if let WriteOp::PutVersion { key, at, value, .. } = op {
                self.history.entry(key.clone()).or_default().insert(*at, value.clone());
            }
        }
    }
}
