//! The actors of a run, their processes, and what they have recorded.

use super::chores::Logbook;
use super::copies::Archive;
use super::drills::Journal;
use super::fronts::Stop;
use super::judge::records::Records;
use super::pairs::{Meetings, strikes};
use super::plan::{Actor, BLACKOUT, Plan, Task, Work};
use super::setup::move_keys;
use client::SimulatedUniverse;
use futures::future::try_join_all;
use gateway::Gateway;
use parking_lot::Mutex;
use proto::{NodeId, TxnId};
use sim::history::Violation;
use sim::operator::Done;
use sim::program::Port;
use sql::{Database, Databases};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The pause before a call is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The state that the actors share. They all run in one task.
pub struct Cast<'p> {
    pub plan: &'p Plan,
    pub universe: SimulatedUniverse,
    /// The database of the plan, in the process that has created it.
    pub database: Arc<Database>,
    pub is_traced: bool,
    /// When the tables had their first rows.
    pub start_us: u64,
    pub records: RefCell<Records>,
    /// The records of a drill.
    pub journal: RefCell<Journal>,
    /// For each recorded attempt, the ids that its process gave to transactions meanwhile.
    pub ids: RefCell<Vec<Range<TxnId>>>,
    pub logbook: RefCell<Logbook>,
    pub meetings: RefCell<Meetings>,
    pub archive: Archive,
    pub done: Arc<Mutex<Done>>,
    processes: RefCell<BTreeMap<Actor, Process>>,
    /// The living processes. They list each other's sessions, as servers do (G49).
    peers: Arc<Mutex<BTreeMap<NodeId, Weak<Databases>>>>,
}

/// A front end with its own client, clock and schema lease.
#[derive(Clone)]
pub struct Process {
    pub database: Arc<Database>,
    pub gateway: Gateway,
    port: Port,
}

impl Process {
    /// The number of its client, which the ids of its transactions have.
    pub fn number(&self) -> u64 {
        self.port.number().into()
    }
}

/// The violation for an error that nothing explains.
pub fn unexplained(subject: impl std::fmt::Display, stop: &Stop) -> Violation {
    Violation::new("statements", "O1", format!("{subject}\nfailed: {}", stop.message()))
}

impl<'p> Cast<'p> {
    pub fn new(
        plan: &'p Plan,
        universe: SimulatedUniverse,
        database: Arc<Database>,
        is_traced: bool,
    ) -> Cast<'p> {
        Cast {
            plan,
            database,
            is_traced,
            start_us: universe.with_world(|world| world.true_ns() / 1_000),
            universe,
            records: RefCell::default(),
            journal: RefCell::default(),
            ids: RefCell::default(),
            logbook: RefCell::default(),
            meetings: RefCell::default(),
            archive: Archive::default(),
            done: Arc::default(),
            processes: RefCell::default(),
            peers: Arc::default(),
        }
    }

    /// The time by which timestamps are judged (T14).
    pub fn now_us(&self) -> u64 {
        self.universe.with_world(|world| world.true_ns() / 1_000)
    }

    pub async fn pause(&self, duration: Duration) {
        self.universe.database().client().pause(duration).await;
    }

    /// Adds a line to the trace.
    pub fn trace(&self, line: std::fmt::Arguments<'_>) {
        if self.is_traced {
            println!("{:>12.6} {line}", self.universe.elapsed().as_secs_f64());
        }
    }

    /// Does all tasks of the plan.
    pub async fn perform(&self) -> Result<(), Violation> {
        let began = self.universe.elapsed();
        let act = async |actor: Actor| {
            for task in self.plan.tasks.iter().filter(|task| task.actor == actor) {
                self.pause(task.at.saturating_sub(self.universe.elapsed() - began)).await;
                self.trace(format_args!("task {task}"));
                let (began_us, before) =
                    (self.now_us(), self.universe.with_world(|world| strikes(world)));
                self.perform_task(task).await?;
                let strikes = [before, self.universe.with_world(|world| strikes(world))];
                self.meetings.borrow_mut().add(self.plan, task, began_us..=self.now_us(), strikes);
            }
            Ok(())
        };
        let actors = BTreeSet::from_iter(self.plan.tasks.iter().map(|task| task.actor));
        try_join_all(actors.into_iter().map(&act)).await.map(drop)
    }

    async fn perform_task(&self, task: &Task) -> Result<(), Violation> {
        let database = async || Ok::<_, Violation>(self.process(task.actor).await?.database);
        match task.work {
            Work::Script(ref script) => Box::pin(self.run_script(task, script)).await,
            Work::Exercise(ref exercise) => {
                Box::pin(self.exercise(&database().await?, exercise)).await
            }
            Work::Request(ref request) => Box::pin(self.request(task, request)).await,
            Work::Chore(ref chore) => Box::pin(self.do_chore(task, chore)).await,
            Work::Replicate { batches } => {
                Box::pin(self.replicate(&database().await?, batches)).await
            }
            Work::AddLanes => {
                // A fault may end it. The next one goes on.
                let _ = Box::pin(database().await?.leased_schema().tend_streams()).await;
                Ok(())
            }
            Work::Balance { rebuilds } => {
                Box::pin(self.tend_vectors(&database().await?, rebuilds)).await
            }
            Work::Toggle(part, front) => Box::pin(self.toggle(task, part, front)).await,
            Work::Backup { failing_write } => {
                Box::pin(self.back_up(&database().await?, failing_write)).await
            }
            Work::Dump => Box::pin(self.dump(&database().await?)).await,
            Work::Follow(time) => Box::pin(self.follow(&database().await?, time)).await,
            Work::Move { first, count, group } => {
                let database = database().await?;
                match self
                    .excused(Box::pin(move_keys(&database, self.plan, first, count, group)))
                    .await
                {
                    Ok(has_moved) => self.done.lock().moves += u64::from(has_moved),
                    Err(stop @ (Stop::Refused(..) | Stop::Wrong(_))) => {
                        return Err(unexplained(task, &stop));
                    }
                    // A fault or a lock may end a move. The keys then stay where they are.
                    Err(_) => self.done.lock().moves_given_up += 1,
                }
                Ok(())
            }
            Work::Blackout => self.black_out(BLACKOUT).await,
            Work::Fault(fault, seed) => {
                if let Some(work) =
                    self.universe.with_world(|world| world.suffer(fault, seed, &self.done))
                {
                    work.await;
                }
                Ok(())
            }
        }
    }

    /// Stops all servers for a time.
    pub async fn black_out(&self, time: Duration) -> Result<(), Violation> {
        self.universe.with_world(|world| world.black_out());
        self.pause(time).await;
        self.universe
            .with_world(|world| world.nodes().into_iter().try_for_each(|node| world.revive(node)))
    }

    /// Returns an actor's process, and starts it if necessary.
    pub async fn process(&self, actor: Actor) -> Result<Process, Violation> {
        let owner = if let Actor::Reader(number) = actor { Actor::Writer(number) } else { actor };
        if let Some(process) = self.processes.borrow().get(&owner) {
            return Ok(process.clone());
        }
        let connect = async || {
            let (main, port) = self.universe.connect_mortal().await?;
            let name = self.database.name();
            Ok((if main.name() == name { main } else { main.databases().open(name).await? }, port))
        };
        let (database, port) = self.persist("a connection", connect).await?;
        self.introduce(NodeId(port.number()), database.databases());
        let process =
            Process { gateway: Gateway::new(database.databases().clone()), database, port };
        Ok(self.processes.borrow_mut().entry(owner).or_insert(process).clone())
    }

    fn introduce(&self, node: NodeId, databases: &Arc<Databases>) {
        let peers = self.peers.clone();
        peers.lock().insert(node, Arc::downgrade(databases));
        databases.number_sessions(node, 0);
        databases.set_server_service(Arc::new(move |question| {
            let answer = |(node, peer): (&NodeId, &Weak<Databases>)| {
                Some((*node, Ok(peer.upgrade()?.answer_about_sessions(&question))))
            };
            Box::pin(std::future::ready(peers.lock().iter().filter_map(answer).collect()))
        }));
    }

    /// Runs `work`, unless the task's death comes first. The actor then gets a new process.
    pub async fn survive<T>(
        &self,
        task: &Task,
        process: &Process,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let Some((messages, death)) = task.death else { return Some(work.await) };
        let done = process.port.until_death(messages, death, work).await;
        if done.is_none() {
            self.processes.borrow_mut().remove(&task.actor);
            self.peers.lock().remove(&NodeId(process.port.number()));
        }
        done
    }

    /// Runs a call. If a full disk has refused any request meanwhile, that explains its error: the
    /// front ends have no code of their own for it.
    pub async fn excused<T>(&self, call: impl Future<Output = Result<T, Stop>>) -> Result<T, Stop> {
        let refusals = || self.universe.with_world(|world| world.refusals_for_space);
        let before = refusals();
        match call.await {
            Err(Stop::Wrong(text) | Stop::Refused(_, text)) if refusals() > before => {
                Err(Stop::Unavailable(text))
            }
            result => result,
        }
    }

    /// Repeats a call for as long as faults end it.
    pub async fn persist<T>(
        &self,
        subject: &str,
        mut call: impl AsyncFnMut() -> Result<T, Stop>,
    ) -> Result<T, Violation> {
        loop {
            match self.excused(Box::pin(call())).await {
                Ok(done) => return Ok(done),
                Err(stop @ (Stop::Refused(..) | Stop::Wrong(_))) => {
                    return Err(unexplained(subject, &stop));
                }
                // A drill asks for the outcome of each commit, and no other call may leave one open.
                Err(stop @ Stop::Unknown(_)) if self.plan.drill.is_some() => {
                    return Err(unexplained(subject, &stop));
                }
                Err(stop) => self.trace(format_args!("task: {subject} is repeated: {stop:?}")),
            }
            self.pause(RETRY_AFTER).await;
        }
    }
}
