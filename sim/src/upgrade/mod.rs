//! The `upgrade` scenario, in which the nodes get newer programs one at a time under load. During
//! the upgrade, a client tries to use a feature that needs the newer level.
//!
//! ```text
//!   programs   8 8 8 ── 8 9 8 ── 9 9 8 ── 9 9 9 ── every node restarts once more
//!   feature    refused: a node reads only level 8 │ works, from now on
//! ```
//! The feature is the `Retain` command, which this scenario assigns to the newer level
//! ([`spanserver::Levels`]). It is production code that rejects commands that are too new and
//! raises the universe's level ([`raise()`]).

pub mod machines;

use crate::checkers::levels::{self, Use};
use crate::history::Violation;
use crate::options::Options;
use crate::workloads::key_in;
use crate::world::{World, stream};
use futures::FutureExt;
use machines::{Machines, Order};
use parking_lot::Mutex;
use proto::command::Retention;
use proto::operation::Operation;
use proto::{Error, GroupId, NodeId};
use rand::RngExt;
use rand::seq::SliceRandom;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use txn::client::{ClientClock, RaiseSteps, ReadWrite, raise};

/// How often the `tell_levels` task asks every process for its levels.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// Old versions are kept for the whole run.
const RETENTION_MS: u64 = 3_600_000;

/// The state that the tasks share with the checkers.
#[derive(Default)]
struct Notes {
    /// Every attempt to use the `Retain` command.
    uses: Vec<Use>,
    /// The number of programs that were replaced.
    replaced: u64,
    /// Whether all nodes have the newer program and no more replacements will follow.
    is_complete: bool,
    /// Whether the `Retain` command has succeeded since `is_complete` became true.
    is_used: bool,
    /// The violation, if a group stopped serving while one node was down.
    outage: Option<Violation>,
}

impl Notes {
    fn has_worked(&self) -> bool {
        self.uses.iter().any(|one| one.answer.is_ok())
    }
}

type SharedNotes = Arc<Mutex<Notes>>;

/// The upgrade performed during a run.
pub(crate) struct Upgrade {
    notes: SharedNotes,
    /// The newer program's level.
    level: u32,
}

impl Upgrade {
    /// Starts replacing programs and using the `Retain` command.
    pub fn begin(world: &mut World, seed: u64) -> Upgrade {
        let notes = SharedNotes::default();
        let options = world.options.clone();
        let mut worker = |number: u64| Worker {
            machines: Machines::new(world, seed, 2_000 + number),
            rng: stream(seed, 2_000 + number),
            options: options.clone(),
            notes: notes.clone(),
        };
        let tasks = [
            worker(0).replace_programs().boxed(),
            worker(1).use_feature().boxed(),
            worker(2).tell_levels().boxed(),
        ];
        tasks.into_iter().for_each(|task| world.spawn(task));
        Upgrade { notes, level: options.levels.retain }
    }

    /// Checks the answers to the `Retain` commands, and that all groups kept serving while a node
    /// was down.
    pub fn judge(&self) -> Result<(), Violation> {
        let mut notes = self.notes.lock();
        levels::check(self.level, &notes.uses)?;
        notes.outage.take().map_or(Ok(()), Err)
    }

    /// Returns how many programs were replaced, and how many `Retain` commands were rejected.
    pub fn counts(&self) -> (u64, u64) {
        let notes = self.notes.lock();
        let refused = |one: &&Use| matches!(one.answer, Err(Error::FailedPrecondition(_)));
        (notes.replaced, notes.uses.iter().filter(refused).count() as u64)
    }
}

/// One of an upgrade's three tasks, which replace programs, use the `Retain` command, and tell the
/// processes the universe's level.
struct Worker {
    machines: Machines,
    rng: SeededRng,
    options: Options,
    notes: SharedNotes,
}

impl Worker {
    async fn sleep_us(&mut self, longest_us: u64) {
        let pause_us = self.rng.random_range(0..=longest_us);
        self.machines.port.sleep(Duration::from_micros(pause_us)).await;
    }

    fn in_random_order(&mut self) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = self.machines.nodes.iter().copied().collect();
        nodes.shuffle(&mut self.rng);
        nodes
    }

    async fn replace_programs(mut self) {
        let older = self.options.levels.program;
        let newer = self.options.levels.retain;
        for node in self.in_random_order() {
            self.replace(node, newer).await;
            if self.rng.random_bool(0.2) {
                self.replace(node, older).await; // E3: nothing needs the newer program yet
                self.replace(node, newer).await;
            }
        }
        while !self.notes.lock().has_worked() {
            self.sleep_us(self.options.upgrade_every_us).await;
        }
        // Restart every node once more, to test that a new process learns the universe's level.
        for node in self.in_random_order() {
            self.replace(node, newer).await;
        }
        self.notes.lock().is_complete = true;
    }

    /// Stops a node and starts the program that reads levels up to `program`. If that program
    /// refuses to open the node's data folder, starts the newest program instead.
    async fn replace(&mut self, node: NodeId, program: u32) {
        self.sleep_us(self.options.upgrade_every_us).await;
        if self.rng.random_bool(0.5) && self.machines.order(node, Order::Retire).await.is_ok() {
            self.sleep_us(self.options.lease_ms * 1_000).await;
        }
        let stopped = self.machines.order(node, Order::Stop).await;
        stopped.expect("every process can be stopped");
        if self.options.is_calm() {
            self.check_service(node).await;
        }
        self.sleep_us(self.options.outage_us).await;
        if self.machines.order(node, Order::Start(program)).await.is_err() {
            let newer = Order::Start(self.options.levels.retain);
            self.machines.order(node, newer).await.expect("it reads every folder of the run");
        }
        if self.options.is_calm() && crate::keepers::is_wanted() {
            // An operator waits for `/readyz`, which a keeper reports only after its silence.
            self.machines.port.sleep(truetime::cluster::SILENCE + Duration::from_millis(500)).await;
        }
        self.notes.lock().replaced += 1;
    }

    /// P8: checks that every group accepts writes while a node is down, since the other nodes form
    /// a majority.
    async fn check_service(&mut self, away: NodeId) {
        for group in (1..=self.options.groups).map(GroupId) {
            let key = &key_in(self.options.groups, group, "upgrade");
            let write = |txn: ReadWrite| async move {
                txn.put(key.clone(), away.to_string().into());
                Ok::<(), Error>(())
            };
            if let Err(error) = self.machines.client.run(write).await {
                let message = format!("{group} takes no writes while {away} is away: {error}");
                let outage = Violation::new("progress", "P8", message);
                self.notes.lock().outage.get_or_insert(outage);
            }
        }
    }

    async fn use_feature(mut self) {
        let mut version = 0;
        loop {
            self.sleep_us(self.options.upgrade_every_us).await;
            let is_complete = self.notes.lock().is_complete;
            version += 1;
            let used = self.try_feature(version).await;
            let works = used.answer.is_ok();
            let mut notes = self.notes.lock();
            notes.uses.push(used);
            if works && is_complete {
                notes.is_used = true;
                return;
            }
        }
    }

    /// Uses the `Retain` command once, sometimes without raising the universe's level first. A
    /// correct client always raises the level, but the servers must reject the command if a client
    /// skips that step.
    async fn try_feature(&mut self, version: u64) -> Use {
        let mut is_allowed = self.notes.lock().has_worked();
        let mut answer = Ok(());
        if self.rng.random_bool(0.5) {
            let level = self.options.levels.retain;
            answer = raise(level, &self.machines.nodes, &self.machines).await;
            is_allowed |= answer.is_ok();
        }
        if answer.is_ok() {
            answer = self.retain(version).await;
        }
        let mut folders = Vec::new();
        for node in &self.machines.nodes {
            let levels = self.machines.order(*node, Order::Look).await;
            folders.extend(levels.map(|levels| (*node, levels.folder)));
        }
        Use { is_allowed, answer, folders }
    }

    async fn retain(&self, version: u64) -> Result<(), Error> {
        let retention = Retention { version, period_ms: RETENTION_MS, ..Retention::default() };
        for group in (1..=self.options.groups).map(GroupId) {
            self.machines.client.router().call(group, Operation::Retain(retention.clone())).await?;
        }
        Ok(())
    }

    /// Tells every process the universe's level. As in `cluster`, a process is told only if the
    /// level in its data folder is higher than the universe level that it last learned.
    async fn tell_levels(self) {
        while !self.notes.lock().is_used {
            for node in &self.machines.nodes {
                let Ok(levels) = self.machines.order(*node, Order::Ask).await else { continue };
                if levels.universe < levels.folder
                    && let Ok(level) = self.machines.current().await
                    && level > levels.universe
                {
                    // If the process has exited in the meantime, the next round informs its
                    // replacement.
                    let _ = self.machines.order(*node, Order::MayWrite(level)).await;
                }
            }
            self.machines.port.sleep(ASK_EVERY).await;
        }
    }
}
