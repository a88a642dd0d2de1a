//! The threads of a node, from one opening of its storage to the next.
//!
//! Two repairs need a closed database: RocksDB refuses all writes once a compaction has met damage,
//! and it cannot drop a damaged file while it is open (Y5). The node then stops its threads, opens
//! the storage again, and recovers its groups, as after a crash. Ports and links stay open.

use super::mailbox::Mailbox;
use super::node::Shared;
use super::shard::{Shard, ShardEvent, Workers};
use super::station::Station;
use super::{fatal, housekeeper, log_writer, reader, spawn, version_writer};
use crate::snapshot::Unread;
use crate::storage::{Engine, StorageError};
use crate::{Server, Settings};
use crossbeam::channel::{self, Sender};
use proto::GroupId;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long the leaders get to step down before a planned opening.
const RETIRE_WITHIN: Duration = Duration::from_secs(2);
/// The pause between two checks whether other threads still use the engine.
const RELEASE_EVERY: Duration = Duration::from_millis(1);

/// What stays the same from one start of the threads to the next.
pub(super) struct Plan {
    pub settings: Settings,
    pub readers: usize,
    pub collect_every: Duration,
}

/// The running threads.
pub(super) struct Threads {
    plan: Plan,
    threads: Vec<JoinHandle<()>>,
    log: Arc<Mailbox<log_writer::Job>>,
    reads: Arc<Mailbox<reader::Job>>,
    versions: Sender<version_writer::Job>,
}

impl Threads {
    /// Recovers the groups and starts the threads.
    pub fn start(
        shared: &Arc<Shared>,
        plan: Plan,
        groups: &[GroupId],
        engine: &Arc<dyn Engine>,
    ) -> Result<Threads, StorageError> {
        let shards = shared.stations.len();
        let recover = |index: usize| {
            let mine = groups.iter().copied().filter(|group| group.0 as usize % shards == index);
            let shard = GroupId(u32::try_from(index).unwrap_or(u32::MAX));
            Server::recover_shard(shared.node, shard, mine, &plan.settings, engine.as_ref())
        };
        let servers = (0..shards).map(recover).collect::<Result<Vec<_>, _>>()?;
        let log = Arc::new(Mailbox::default());
        let reads = Arc::new(Mailbox::default());
        let (versions, version_jobs) = channel::unbounded();
        let (house, compactions) = channel::bounded(1);
        shared.long_writes.store(0, Ordering::Relaxed);
        *shared.engine.lock() = Some(engine.clone());
        *shared.house.lock() = Some(house);
        let mut threads = vec![
            log_writer::start(shared.clone(), engine.clone(), log.clone()),
            version_writer::start(shared.clone(), engine.clone(), version_jobs),
            housekeeper::start(shared.clone(), engine.clone(), compactions, plan.collect_every),
        ];
        for _ in 0..plan.readers.max(1) {
            threads.push(reader::start(shared.clone(), engine.clone(), reads.clone()));
        }
        for (index, server) in servers.into_iter().enumerate() {
            let workers =
                Workers { log: log.clone(), reads: reads.clone(), versions: versions.clone() };
            let settings = plan.settings.clone();
            let shard =
                Shard::new(shared.clone(), index, engine.clone(), server, settings, workers);
            threads.push(Station::start(shared, index, shard));
        }
        Ok(Threads { plan, threads, log, reads, versions })
    }

    /// Stops the threads and waits for them. Pending requests get no reply.
    pub fn stop(self, shared: &Shared) -> Plan {
        shared.tell(|| ShardEvent::Stop);
        self.log.send(log_writer::Job::Stop);
        let _ = self.versions.send(version_writer::Job::Stop);
        shared.house.lock().take();
        for _ in &self.threads {
            self.reads.send(reader::Job::Stop);
        }
        for thread in self.threads {
            let _ = thread.join();
        }
        self.plan
    }
}

impl Shared {
    /// Handles an error of a write. The calling thread must do no further work.
    pub fn write_failed(self: &Arc<Self>, engine: &dyn Engine, doing: &str, error: &StorageError) {
        if !engine.note_damage(error) {
            fatal(doing, error);
        }
        self.reopen(Duration::ZERO);
    }

    /// Handles an error of a read. The caller fails the request.
    pub fn read_failed(&self, engine: &dyn Engine, doing: &str, error: &StorageError) {
        if !engine.note_damage(error) {
            fatal(doing, error);
        }
        self.report_damage(engine);
    }

    /// Handles a part of a snapshot that was not read.
    pub fn part_failed(&self, engine: &dyn Engine, unread: Unread) {
        match unread {
            Unread::Disk(error) => self.read_failed(engine, "reading a snapshot", &error),
            Unread::Refused(error) => tracing::warn!(%error, "cannot send a part of a snapshot"),
        }
    }

    /// Tells the shards which tablets are damaged.
    pub fn report_damage(&self, engine: &dyn Engine) {
        for group in engine.damage().groups {
            self.inbox(group).send(ShardEvent::Core(crate::Input::Damaged(group)));
        }
    }

    /// Lets the leaders step down, and then opens the storage again.
    pub fn remove_damage(self: &Arc<Self>) {
        self.reopen(RETIRE_WITHIN);
    }

    fn reopen(self: &Arc<Self>, retire_within: Duration) {
        if self.is_reopening.swap(true, Ordering::AcqRel) {
            return;
        }
        let shared = self.clone();
        spawn(format!("{}-reopen", self.node), move || {
            let mut threads = shared.threads.lock();
            let Some(old) = threads.take() else { return }; // the node has stopped
            let deadline = Instant::now() + retire_within;
            for told in shared.retire() {
                let _ = told.recv_deadline(deadline); // a late leader loses its lease instead
            }
            let plan = old.stop(&shared);
            shared.is_reopening.store(false, Ordering::Release);
            let new = shared.start_again(plan);
            *threads = Some(new.unwrap_or_else(|error| fatal("opening the storage again", &error)));
        });
    }

    fn start_again(self: &Arc<Self>, mut plan: Plan) -> Result<Threads, StorageError> {
        tracing::warn!("opening the storage again, to repair it");
        *self.repaired.lock() = Some(Instant::now());
        let old = self.engine.lock().take().expect("a running node has an engine");
        let reopen = old.reopener().expect("only an engine that can be reopened notes damage");
        while Arc::strong_count(&old) > 1 {
            std::thread::sleep(RELEASE_EVERY);
        }
        drop(old);
        let engine = reopen()?;
        // The results of the former threads mean nothing to the new ones.
        self.stations.iter().for_each(|station| station.inbox.retain(ShardEvent::outlives_crew));
        plan.settings.seed = plan.settings.seed.wrapping_add(1); // new seats must differ
        Threads::start(self, plan, &crate::hosted(engine.as_ref())?, &engine)
    }
}
