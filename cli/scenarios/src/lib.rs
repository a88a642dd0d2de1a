//! The scenarios that run the production SQL layer on simulated servers. They are not in `sim`, so that
//! the simulator builds without SQL.
//!
//! `everything` has all features that write, all faults, and any distance:
//!
//! ```text
//!   seed ─ draw ─► plan ─ cast ─► fronts ─► sessions, library, API, port, importer ─► simulated servers
//!                           └───► records ─► judge
//! ```
//! - `plan` is a run as data. `draw` and `scripts` make one from a seed, and `stored` helps to write it as JSON.
//! - `cast` does its tasks, with `transactions`, `changes`, `stream` and `copies`.
//! - `judge` has the model, and `text` says the same in SQL.
//! - `extras` draws the sizes and the `chores`. `pairs` counts the features and faults that overlap in time.
//! - `drills` has six smaller scenarios, with their own tables and tasks.
//!
//! `docs/internals/testing.md` lists the checkers.

mod cast;
mod changes;
mod chores;
mod copies;
mod draw;
mod drills;
mod extras;
mod fronts;
mod judge;
mod pairs;
mod plan;
#[cfg(test)]
mod round_trips;
mod scripts;
mod setup;
mod store;
mod stored;
mod stream;
mod text;
mod transactions;

pub use drills::Drill;
pub use pairs::{LONG_RUN, Pair, Pairs};
pub use plan::Plan;

use cast::{Cast, unexplained};
use client::{ClockSpec, SimulatedRun, SimulatedUniverse, Simulation, SimulationError, Universe};
use drills::Journal;
use futures::TryFutureExt;
use futures::future::try_join;
use judge::Judge;
use judge::records::{Attempt, Ending, Records};
use plan::{BLACKOUT, Work};
use proto::plant::Fault;
use rand::RngExt;
use sim::After;
use sim::Trace;
use sim::history::Violation;
use sim::operator::Done;
use sim::run::guarded;
use sim::scenario::Report;
use sim::world::World;
use std::collections::BTreeSet;
use std::time::Duration;
use truetime::SeededRng;

/// The planted faults that `everything` must find within [`SEEDS`], with their checkers.
pub const CONTROLS: [(Fault, &str); 11] = [
    (txn::plants::RETRY_WITHOUT_SNAPSHOT, "model"),
    (tables::plants::UNPROVEN_CASCADE, "model"),
    (tables::plants::EARLY_SYNONYM, "model"),
    (tables::plants::SHORT_SCHEMA_LEASE, "progress"),
    (paxos::plants::SPLIT_VOTE, "progress"),
    (txn::plants::RUN_UNREAD, "statements"),
    (txn::plants::PREFETCH_UNLOCKED, "model"),
    (txn::plants::PREFETCH_HIDES_OWN_WRITE, "model"),
    (tables::plants::BLOCK_REUSED, "sequences"),
    (sql::plants::RANGE_SKIPPED, "partitioned"),
    (sql::plants::TRUNCATE_SKIPPED, "loads"),
];
/// See [`CONTROLS`].
pub const SEEDS: u64 = 2_000;

/// With tiny portions between continents, one schema change takes a minute.
const TIME_LIMIT: Duration = Duration::from_secs(1_800);
const GROUPS: u32 = 3;
/// The random stream that draws a plan. The world uses the lower ones.
const SETUP_STREAM: u64 = 100;
/// How long the locks of dead clients and the lag of replicas may last after the work.
const LEVEL_WITHIN: Duration = Duration::from_secs(90);
/// No vote lasts longer (L9).
const VOTE_MAX: Duration = Duration::from_millis(2_100);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The audit only reads results, so it gets a network without distances.
const AUDIT_LATENCY_US: (u64, u64) = (50, 100);

/// No clock has a bound with a wider ε.
const CLUSTER_EPSILON_US: u64 = 1_000_000;

/// Runs a plan.
///
/// # Errors
/// The first violation.
pub fn run(plan: &Plan, trace: Trace) -> Result<Report, Violation> {
    run_counting(plan, trace).map(|(report, _)| report)
}

/// Like [`run`], and also returns the features and the faults that have met.
///
/// # Errors
/// The first violation.
pub fn run_counting(plan: &Plan, trace: Trace) -> Result<(Report, BTreeSet<Pair>), Violation> {
    let run = || run_and_judge(plan, trace);
    if plan.has_cluster_time { sim::keepers::with_cluster_time(run) } else { run() }
}

fn run_and_judge(plan: &Plan, trace: Trace) -> Result<(Report, BTreeSet<Pair>), Violation> {
    if trace.is_on() {
        println!("seed {}: {}", plan.seed, plan.summary());
    }
    let (options, mut epsilon_us) = (plan.servers.options(), plan.servers.epsilon_us);
    let universe = Universe::builder().clock(ClockSpec::Local { epsilon_us });
    let simulation = universe
        .simulated(plan.seed)
        .with_options(options.clone(), plan.sizes)
        .traced(trace)
        .time_limit(TIME_LIMIT);
    let first = std::cell::OnceCell::new();
    let run = simulate(simulation, |universe| {
        if universe.with_world(|world| world.has_cluster_time()) {
            epsilon_us = CLUSTER_EPSILON_US;
        }
        Box::pin(play(universe, plan, trace).inspect_err(|found| _ = first.set(found.clone())))
    });
    // After a violation, the universe may be unable to end.
    let run =
        run.map_err(|later| first.into_inner().filter(|_| later.rule == "P8").unwrap_or(later))?;
    let (records, mut journal, operator, met) = run.value?;
    let (committed, snapshots, unknown) = if plan.drill.is_some() {
        let (committed, snapshots) = journal.check()?;
        // `everything` and `migrations` have weaker levels, which this checker would report.
        if let Some(story) = run.anomalies.first().filter(|_| plan.drill != Some(Drill::Migrations))
        {
            return Err(Violation::new("history", story.anomaly.rule(), story.to_string()));
        }
        (committed, snapshots, journal.unknown)
    } else {
        Judge::new(&records, scripts::first_rows(), plan.parts.clone(), epsilon_us).check()?;
        let count = |filter: fn(&&Attempt) -> bool| records.attempts.iter().filter(filter).count();
        (
            count(|attempt| !attempt.logged.is_empty()),
            count(|attempt| attempt.mode.is_snapshot() && attempt.ending != Ending::Undone),
            count(|attempt| attempt.ending == Ending::Unknown),
        )
    };
    let (trace_hash, tally) = (run.trace_hash, run.tally);
    Ok((Report { options, trace_hash, tally, operator, committed, snapshots, unknown }, met))
}

async fn play(
    universe: SimulatedUniverse,
    plan: &Plan,
    trace: Trace,
) -> Result<(Records, Journal, Done, BTreeSet<Pair>), Violation> {
    universe.with_world(|world| world.has_near_clients = plan.has_near_clients);
    let main = &universe.database().clone();
    let database = match plan.drill {
        Some(drill) => Box::pin(drill.create(main)).await,
        None => Box::pin(setup::create(main, plan)).await,
    };
    let database = database.map_err(|stop| unexplained("the setup", &stop))?;
    let cast = Cast::new(plan, universe, database.clone(), trace.is_on());
    perform_under_faults(&cast).await?;
    cast.await_jobs().await?;
    lose_a_minority(&cast).await?;
    cast.universe.with_world(|world| {
        let options = world.options_mut();
        (options.latency_us, options.client_latency_us) = (AUDIT_LATENCY_US, AUDIT_LATENCY_US);
    });
    if let Some(drill) = plan.drill {
        Box::pin(cast.audit_drill(drill)).await?;
    } else {
        Box::pin(cast.audit_all()).await?;
        cast.follow(&database, Duration::ZERO).await?;
        if plan.has_chores() {
            Box::pin(cast.audit_chores()).await?;
        }
        if plan.has_chores() && plan.dialect == sql::catalog::Dialect::Postgres {
            Box::pin(cast.audit_migrations()).await?;
        }
        cast.settle_changes().await?;
        cast.find_commits();
    }
    cast.universe.with_world(|world| world.check_atomicity())?;
    Ok((
        cast.records.take(),
        cast.journal.take(),
        *cast.done.lock(),
        cast.meetings.take().into_pairs(),
    ))
}

/// Does the tasks. Faults last for the span of the plan, or in a drill until its last task is done.
async fn perform_under_faults(cast: &Cast<'_>) -> Result<(), Violation> {
    let Plan { noise, span, drill, tasks, .. } = cast.plan;
    cast.universe.with_world(|world| {
        noise.iter().for_each(|noise| noise.add_to(world.options_mut()));
        world.begin_faults();
    });
    if drill.is_some() {
        cast.perform().await?;
        return recover(cast).await;
    }
    let has_blackout = tasks.iter().any(|task| matches!(task.work, Work::Blackout));
    let faults = async {
        cast.pause(*span + BLACKOUT * u32::from(has_blackout)).await;
        recover(cast).await
    };
    try_join(faults, cast.perform()).await.map(drop)
}

/// Ends the faults, and checks that the groups recover in time.
async fn recover(cast: &Cast<'_>) -> Result<(), Violation> {
    let servers = cast.plan.servers;
    cast.universe.end_faults();
    // P15 counts from the moment at which cluster time has recovered.
    let mut must_wait = cast.universe.with_world(|world| world.has_cluster_time());
    while must_wait {
        cast.pause(LOOK_EVERY).await;
        must_wait = cast.universe.with_world(|world| world.time_trouble().is_some());
    }
    let probe = cast.universe.with_world(|world| {
        world
            .nodes()
            .into_iter()
            .for_each(|node| world.set_lease(node, servers.options().lease_ms));
        world.probe()
    });
    probe.commits(After::ManyFaults).await?;
    while cast.universe.with_world(|world| world.has_long_leases()) {
        cast.pause(LOOK_EVERY).await;
    }
    cast.pause(VOTE_MAX).await;
    Ok(())
}

/// Waits until the cluster is quiet. Then checks that it gets over one more fault quickly.
async fn lose_a_minority(cast: &Cast<'_>) -> Result<(), Violation> {
    let universe = &cast.universe;
    let give_up = universe.elapsed() + LEVEL_WITHIN;
    while let Err(missing) = universe.with_world(World::check_level) {
        if universe.elapsed() > give_up {
            return Err(missing);
        }
        cast.pause(LOOK_EVERY).await;
    }
    let probe = universe.with_world(World::probe);
    probe.nothing_aborts().await?;
    universe.with_world(|world| {
        world.all_agree_on_members().then(|| world.leave_out(cast.plan.lasting))
    });
    probe.commits(After::OneFault).await
}

/// Runs a program. A violation of the servers keeps its rule.
fn simulate<F: Future>(
    simulation: Simulation,
    program: impl FnOnce(SimulatedUniverse) -> F,
) -> Result<SimulatedRun<F::Output>, Violation> {
    let mut kept = None;
    let run = guarded(|| Ok(simulation.run(|universe| program(kept.insert(universe).clone()))))?;
    let first_rule = |world: &mut World| {
        Some(
            world
                .verdicts()
                .found()
                .values()
                .min_by_key(|found| found.first_ns)?
                .first
                .rule
                .clone(),
        )
    };
    run.map_err(|error| match error {
        SimulationError::Failed(_) => {
            let rule = kept.and_then(|universe| universe.with_world(first_rule));
            Violation::new("servers", rule.as_deref().unwrap_or("?"), error.to_string())
        }
        _ => Violation::new("progress", "P8", error.to_string()),
    })
}

fn pick<T: Copy>(rng: &mut SeededRng, items: &[T]) -> T {
    items[rng.random_range(0..items.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_pass_and_repeat_their_traces() {
        pass_twice(3);
    }

    #[test]
    fn seeds_pass_and_repeat_their_traces_with_many_seeds() {
        pass_twice(8);
    }

    fn pass_twice(seeds: u64) {
        let mut all = sim::run::Summary::default();
        for seed in 0..seeds {
            let run = || {
                run(&Plan::draw(seed), Trace::Off)
                    .unwrap_or_else(|found| panic!("seed {seed}: {found}"))
            };
            let report = run();
            assert_eq!(run().trace_hash, report.trace_hash, "seed {seed}");
            all.add(&report);
        }
        let counts = [all.committed, all.snapshots, all.operator.moves, all.tally.leader_changes];
        assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
    }

    /// Few seeds have such a plan. `SEEDS` sets how many of them run.
    #[test]
    fn nothing_aborts_between_continents_without_a_fault_or_a_conflict() {
        let count = std::env::var("SEEDS").map_or(2, |count| count.parse().expect("a number"));
        let is_distant = |plan: &Plan| plan.servers.one_way_us >= 100_000;
        let plans = (0..).map(Plan::draw).filter(|plan| plan.is_calm() && is_distant(plan));
        let failed =
            plans.take(count).filter_map(|plan| Some((plan.seed, run(&plan, Trace::Off).err()?)));
        assert_eq!(Vec::from_iter(failed), []);
    }
}
