//! A sole member writes nothing while it is idle, and serves only under a vote on its disk (L10).

use crate::catches;
use proto::operation::{Call, Operation};
use proto::request::{ReadAt, ReadSet};
use proto::{GroupId, NodeId};
use spanserver::storage::{Durability, Engine, Memory};
use spanserver::{Input, Server, Settings};
use truetime::{Interval, Timestamp};
use txn::server::RequestId;

const G: GroupId = GroupId(1);

/// One server. The test decides when its syncs end.
struct Alone {
    server: Server,
    engine: Memory,
    now: Timestamp,
    unsynced: Option<u64>,
    syncs: u64,
    /// The reads that have begun, and the refusals.
    reads: usize,
    refusals: usize,
}

impl Alone {
    fn idle() -> Alone {
        let engine = Memory::new();
        spanserver::found(&engine, [G], &[NodeId(1)]).unwrap();
        let server = Server::recover(NodeId(1), [G], &Settings::default(), &engine).unwrap();
        let now = Timestamp::from_micros(1 << 50);
        let mut alone =
            Alone { server, engine, now, unsynced: None, syncs: 0, reads: 0, refusals: 0 };
        alone.pass(5_000, true);
        alone
    }

    fn step(&mut self, input: Option<Input>) {
        let out = self.server.advance(Interval::new(self.now, self.now), input);
        self.engine.write(&out.apply, Durability::Buffered).unwrap();
        if let Some(persist) = out.persist {
            self.engine.write(&persist.ops, Durability::Synced).unwrap();
            self.unsynced = Some(persist.batch);
        }
        self.reads += out.read.len();
        self.refusals += out.reply.len();
    }

    fn pass(&mut self, ms: u64, disk_works: bool) {
        for _ in 0..ms / 10 {
            self.now = self.now.plus_micros(10_000);
            let synced = self.unsynced.take_if(|_| disk_works);
            self.syncs += u64::from(synced.is_some());
            self.step(synced.map(|batch| Input::Persisted { batch }));
        }
    }

    fn ask(&mut self, operation: Operation) {
        let deadline = self.now.plus_micros(10_000_000);
        let call = Call {
            group: G,
            generation: u64::MAX,
            ballot: None,
            deadline,
            onward: None,
            operation,
        };
        self.step(Some(Input::Call(RequestId(1), call)));
    }

    fn read_now(&mut self) {
        let what = ReadSet::Keys(vec!["key".into()]).into();
        self.ask(Operation::Snapshot { at: ReadAt::Exactly(self.now), what });
    }
}

#[test]
fn a_request_after_a_rest_waits_for_one_sync() {
    catches(paxos::plants::LAPSED_LEASE_SERVES, || {
        let mut alone = Alone::idle();
        let before = alone.syncs;
        alone.pass(20_000, true);
        alone.ask(Operation::Status);
        assert_eq!((alone.syncs, alone.unsynced), (before, None), "an idle server writes nothing");
        alone.refusals = 0;
        alone.read_now();
        alone.pass(50, false);
        if alone.reads > 0 {
            return Err("a read was served before the vote was on disk".into());
        }
        assert!(alone.server.groups().all(|(_, group)| group.status().asleep), "it has a leader");
        alone.pass(10, true);
        assert_eq!((alone.reads, alone.refusals), (1, 0));
        alone.pass(4_000, true);
        assert_eq!(alone.syncs, before + 1);
        Ok(())
    });
}

#[test]
fn a_request_does_not_wait_for_a_disk_that_hangs() {
    let _turn = crate::TURN.lock();
    let mut alone = Alone::idle();
    alone.ask(Operation::Collect);
    alone.pass(2_000, false);
    assert_eq!(alone.refusals, 1);
    alone.pass(3_000, true);
    alone.read_now();
    alone.pass(10, true);
    assert_eq!(alone.reads, 1, "the member leads again");
}
