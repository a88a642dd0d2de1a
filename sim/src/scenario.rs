//! Runs a scenario: a safety phase with faults, a liveness phase in which only lasting faults
//! remain, and the final checks.

use crate::checkers::progress::Bounds;
use crate::checkers::{external_consistency, snapshot, spread};
use crate::driver::{self, Driver};
use crate::executor::ClientPort;
use crate::history::{self, Ending, Operation, Violation};
use crate::operator::{Desk, Done, Operator, Orders};
use crate::options::{Lasting, Options};
use crate::plants;
use crate::schema;
use crate::tally::Tally;
use crate::terms;
use crate::trace::Trace;
use crate::upgrade::Upgrade;
use crate::workloads::{self, History, Kind, Worker, Workload, settling};
use crate::world::{World, stream};
use futures::FutureExt;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use txn::client::ClientClock;

/// The simulated scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    /// Transactions across four groups on three servers.
    Bank,
    /// One or two groups on three or five servers, with short leases, leadership transfers, and all
    /// faults except lost disks.
    Paxos,
    /// One group on five servers, three or four of which are its initial members. Membership
    /// changes constantly, and disks may be lost.
    Membership,
    /// Several groups with short leases, leadership transfers, membership changes, and all faults
    /// except lost disks. Transactions append their ids to lists.
    ListAppend,
    /// Like `ListAppend`, with single-key writers and multi-key readers.
    LongFork,
    /// Like `ListAppend`, but each write starts only after the previous one has finished.
    CausalReverse,
    /// Like `ListAppend`, with pairs of keys whose sum must not fall below zero.
    WriteSkew,
    /// Like `ListAppend`, with reads of all kinds at any replica.
    FollowerReads,
    /// Like `ListAppend`, but all clients increment one row.
    HotRow,
    /// Like `ListAppend`, but coordinator leaders are disturbed at one of nine points in the
    /// commit.
    CoordinatorCrash,
    /// Like `ListAppend`, but participant leaders are disturbed at one of seven points in the
    /// commit.
    ParticipantCrash,
    /// Like `ListAppend`, but clients may die after any message in a transaction.
    ClientCrash,
    /// Like `ListAppend`, but individual directories move between groups.
    Movedir,
    /// Like `ListAppend`, but key ranges of any size move between groups.
    SplitMerge,
    /// Like `ListAppend`, but old versions are kept only briefly. Pinned snapshots must stay
    /// readable.
    Gc,
    /// The production planner places replicas, leaders and keys while nodes die, leave and join.
    Placement,
    /// Clients write rows to a table while its indexes and columns are created and dropped.
    Schema,
    /// Clients create, fill, copy and drop databases.
    Databases,
    /// Clients write rows that reference a second table, and delete rows from that table.
    References,
    /// Clients add rows with the commit timestamp in their keys, and count those rows.
    Events,
    /// Like `ListAppend`, but the nodes are upgraded to newer programs one at a time.
    Upgrade,
    /// Clients read ranges page by page. Keys are spread by hash, so every group has rows of a range.
    Hashed,
    /// Like `Hashed`, but key ranges move between groups.
    Moving,
    /// Clients leave transactions idle, cancel commits, and use snapshot isolation.
    Yielding,
    /// Optimistic transactions run beside locking ones.
    Validating,
    /// Like `Moving`, and servers load versions in parts, as they do for large commits.
    Loading,
    /// Transactions of a hundred portions run among faults and moves.
    Size,
    /// Like `Size` without faults, so no leader may change. Clients reach one node only through relays.
    Steady,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: [Scenario; 28] = [
        Scenario::Bank,
        Scenario::Paxos,
        Scenario::Membership,
        Scenario::ListAppend,
        Scenario::LongFork,
        Scenario::CausalReverse,
        Scenario::WriteSkew,
        Scenario::FollowerReads,
        Scenario::HotRow,
        Scenario::CoordinatorCrash,
        Scenario::ParticipantCrash,
        Scenario::ClientCrash,
        Scenario::Movedir,
        Scenario::SplitMerge,
        Scenario::Gc,
        Scenario::Placement,
        Scenario::Schema,
        Scenario::Databases,
        Scenario::References,
        Scenario::Events,
        Scenario::Upgrade,
        Scenario::Hashed,
        Scenario::Moving,
        Scenario::Yielding,
        Scenario::Validating,
        Scenario::Loading,
        Scenario::Size,
        Scenario::Steady,
    ];

    /// The scenario's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Scenario::Bank => "bank",
            Scenario::Paxos => "paxos",
            Scenario::Membership => "membership",
            Scenario::ListAppend => "list-append",
            Scenario::LongFork => "long-fork",
            Scenario::CausalReverse => "causal-reverse",
            Scenario::WriteSkew => "write-skew",
            Scenario::FollowerReads => "follower-reads",
            Scenario::HotRow => "hot-row",
            Scenario::CoordinatorCrash => "coordinator-crash",
            Scenario::ParticipantCrash => "participant-crash",
            Scenario::ClientCrash => "client-crash",
            Scenario::Movedir => "movedir",
            Scenario::SplitMerge => "split-merge",
            Scenario::Gc => "gc",
            Scenario::Placement => "placement",
            Scenario::Schema => "schema",
            Scenario::Databases => "databases",
            Scenario::References => "references",
            Scenario::Events => "events",
            Scenario::Upgrade => "upgrade",
            Scenario::Hashed => "hashed",
            Scenario::Moving => "moving",
            Scenario::Yielding => "yielding",
            Scenario::Validating => "validating",
            Scenario::Loading => "loading",
            Scenario::Size => "size",
            Scenario::Steady => "steady",
        }
    }

    /// The scenario's default client workload. In some scenarios, `Options::draw` picks a random
    /// workload instead.
    pub(crate) fn workload(self) -> Kind {
        match self {
            Scenario::LongFork => Kind::LongFork,
            Scenario::CausalReverse => Kind::CausalReverse,
            Scenario::WriteSkew => Kind::WriteSkew,
            Scenario::FollowerReads => Kind::FollowerReads,
            Scenario::HotRow => Kind::HotRow,
            Scenario::ListAppend => Kind::ListAppend,
            Scenario::Bank | Scenario::Paxos | Scenario::Membership => Kind::Bank,
            Scenario::CoordinatorCrash
            | Scenario::ParticipantCrash
            | Scenario::ClientCrash
            | Scenario::Movedir
            | Scenario::SplitMerge
            | Scenario::Placement
            | Scenario::Upgrade => Kind::ListAppend,
            Scenario::Schema | Scenario::Databases | Scenario::References | Scenario::Events => {
                Kind::Tables
            }
            Scenario::Gc => Kind::Pinned,
            _ => unreachable!("`terms` chooses the workload of {self}"),
        }
    }

    /// Whether the scenario exercises the terms of requests (X14), under the faults of another one.
    pub fn has_terms(self) -> bool {
        use Scenario::{Hashed, Loading, Moving, Size, Steady, Validating, Yielding};
        matches!(self, Hashed | Moving | Yielding | Validating | Loading | Size | Steady)
    }

    /// Whether the scenario has several groups with changing leaders and members.
    pub(crate) fn has_many_groups(self) -> bool {
        !matches!(self, Scenario::Bank | Scenario::Paxos | Scenario::Membership)
    }

    fn bounds(self, options: &Options) -> Bounds {
        let level_us = 2_000 * options.txn_timeout_ms + 20_000_000;
        match self {
            Scenario::Paxos | Scenario::Membership => Bounds { finish_us: 60_000_000, level_us },
            _ => Bounds { finish_us: 120_000_000, level_us },
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The result of one run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The options drawn from the seed.
    pub options: Options,
    /// The trace hash. Identical runs have the same hash.
    pub trace_hash: u64,
    /// Counts of the events and faults in the world.
    pub tally: Tally,
    /// Counts of the operator's actions.
    pub operator: Done,
    /// Committed transactions.
    pub committed: usize,
    /// Snapshots that were read.
    pub snapshots: usize,
    /// Attempts with an unknown outcome.
    pub unknown: usize,
}

/// The options that [`run`] draws from a seed.
pub fn options(scenario: Scenario, seed: u64) -> Options {
    let rng = &mut stream(seed, 1);
    match scenario {
        Scenario::Size | Scenario::Steady => terms::large_options(scenario, seed, rng),
        _ if scenario.has_terms() => terms::options(scenario, rng),
        _ => Options::draw(scenario, rng),
    }
}

/// Runs one seed.
///
/// # Errors
/// The first violation.
pub fn run(scenario: Scenario, seed: u64, trace: Trace) -> Result<Report, Violation> {
    run_with(options(scenario, seed), seed, trace)
}

/// Like [`run`], with other options than the seed would draw.
///
/// # Errors
/// The first violation.
pub fn run_with(options: Options, seed: u64, trace: Trace) -> Result<Report, Violation> {
    let scenario = options.scenario;
    if trace.is_on() {
        println!("seed {seed}: {options}");
    }
    let mut world = World::new(seed, options.clone());
    world.set_trace(trace);
    world.listen_to(plants::only(scenario));
    match scenario {
        Scenario::Size | Scenario::Steady => return terms::run_large(&mut world, seed),
        _ if scenario.has_terms() => return terms::run(&mut world, seed),
        _ => world.shrink_by_seed(seed),
    }
    if scenario.workload() == Kind::Tables {
        return schema::run_in(&mut world, scenario, seed, options);
    }
    play(&mut world, seed, workloads::of(&options))
}

/// Runs a workload in a new world, through all phases of the world's scenario.
pub(crate) fn play(
    world: &mut World,
    seed: u64,
    workload: Arc<dyn Workload>,
) -> Result<Report, Violation> {
    let options = world.options.clone();
    let scenario = options.scenario;
    let bounds = scenario.bounds(&options);
    let history: History = Arc::new(Mutex::new(Vec::new()));
    let mut workers: Vec<_> =
        (0..=options.clients).map(|number| Worker::new(seed, number, world, &history)).collect();

    // One client opens the accounts, and the other clients start once they are open. In the bank
    // scenario, faults occur even while the accounts are being opened.
    let is_plain = matches!(scenario, Scenario::Bank | Scenario::Steady);
    if is_plain {
        world.begin_faults();
    }
    let opening = settling::open(workers.remove(0), workload.clone(), world.asked());
    world.spawn(opening.boxed());
    if !world.run(options.safety_us)? {
        world.heal()?;
        bounds.finished(world.run(bounds.finish_us)?, "to open the accounts")?;
    }
    if !is_plain {
        world.begin_faults();
    }
    let desk = Desk::default();
    let done = Arc::new(Mutex::new(Done::default()));
    if scenario == Scenario::Placement {
        let driver = Driver::new(world, seed, desk.clone(), done.clone());
        world.spawn(driver.work().boxed());
    } else if !is_plain {
        let keys = workload.opening().into_iter().map(|(key, _)| key).collect();
        let operator = Operator::new(world, seed, keys, desk.clone(), done.clone());
        world.spawn(operator.work().boxed());
    }
    let upgrade = (scenario == Scenario::Upgrade).then(|| Upgrade::begin(world, seed));
    for worker in workers {
        world.spawn(worker.work(workload.clone()).boxed());
    }
    let finished = world.run(options.safety_us)?;
    calm_down(world, &desk, &options)?;
    let probe = world.start_probe();
    if !finished {
        let done = world.run(bounds.finish_us)?;
        bounds.finished(done, "to finish after the faults had ended")?;
    }
    if options.mortality > 0.0 {
        // X4, X9, X10: wait until the servers have ended the dead clients' transactions. They must
        // do so even though no client asks for the outcomes.
        rest_until_level(world, bounds)?;
    }
    let last = Worker::new(seed, options.clients + 1, world, &history);
    let settling = settling::settle(last, workload.clone(), world.asked(), history.clone());
    world.spawn(settling.boxed());
    let settled = world.run(bounds.finish_us)?;
    bounds.finished(settled, "to settle unknown outcomes and read the final state")?;
    rest_until_level(world, bounds)?;

    let history = history.lock();
    judge(world, &history, workload.as_ref())?;
    if let Orders::Placed(placed) = &*desk.lock() {
        world.judge(spread::check(placed, driver::REPLICAS))?;
    }
    world.check_progress(probe)?;
    let mut operator = *done.lock();
    if let Some(upgrade) = upgrade {
        world.judge(upgrade.judge())?;
        (operator.programs, operator.too_new) = upgrade.counts();
    }
    Ok(report(world, options, operator, &history))
}

/// Ends all faults, waits for the operator's current membership change to complete, and then starts
/// the lasting faults. The wait is needed because losing a node during the change could cost a
/// group its quorum.
pub(crate) fn calm_down(
    world: &mut World,
    desk: &Desk,
    options: &Options,
) -> Result<(), Violation> {
    *desk.lock() = Orders::Stop;
    world.heal()?;
    let mut lasting = options.lasting;
    if options.change_every_us > 0 {
        let mut quiet_ms = 0;
        for _ in 0..300 {
            world.run(50_000)?;
            let quiet = *desk.lock() == Orders::Stopped && world.all_agree_on_members();
            quiet_ms = if quiet { quiet_ms + 50 } else { 0 };
            if quiet_ms >= 700 {
                break; // no operator request is still in flight
            }
        }
        if quiet_ms == 0 {
            lasting = Lasting::Nothing;
        }
    }
    *desk.lock() = Orders::PutInOrder(world.leave_out(lasting));
    Ok(())
}

/// Waits until silent clients have lost their locks and all replicas have applied the same entries.
fn rest_until_level(world: &mut World, bounds: Bounds) -> Result<(), Violation> {
    let rester = Arc::new(world.client_port());
    let began_us = world.elapsed_us();
    loop {
        let missing = world.check_level();
        if bounds.level(world.elapsed_us() - began_us, missing)? {
            return Ok(());
        }
        world.spawn(rest(rester.clone(), Duration::from_millis(100)).boxed());
        world.run(bounds.finish_us)?;
    }
}

async fn rest(clock: Arc<ClientPort>, duration: Duration) {
    clock.sleep(duration).await;
}

/// Runs all checks on the history and the final state.
fn judge(
    world: &mut World,
    history: &[Operation],
    workload: &dyn Workload,
) -> Result<(), Violation> {
    let atomic = world.check_atomicity();
    let verdicts = [
        atomic,
        world.check_cover().map(|_| ()),
        snapshot::check(history),
        workload.judge(history),
        external_consistency::check(history),
        history::check(history),
    ];
    verdicts.into_iter().try_for_each(|verdict| world.judge(verdict))
}

fn report(world: &World, options: Options, operator: Done, history: &[Operation]) -> Report {
    let committed = |op: &&Operation| matches!(op.ending, Ending::At(_)) && !op.read_only();
    Report {
        options,
        trace_hash: world.trace_hash(),
        tally: world.tally(),
        operator,
        committed: history.iter().filter(committed).count(),
        snapshots: history.iter().filter(|op| op.read_only()).count(),
        unknown: history.iter().filter(|op| op.ended_ns == u64::MAX).count(),
    }
}
