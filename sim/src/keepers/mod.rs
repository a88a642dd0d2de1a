//! Worlds with [cluster time](truetime::cluster). Any scenario can run [with it](with_cluster_time).
//!
//! - `fleet` has the production state machines of all servers and clients. It checks T7 at every reading.
//! - `hosted` gives the fleet a world's network, disks and faults.
//! - `alone` is the scenario `keepers`, which needs no world. Every second seed plays one of `episodes`.

mod alone;
mod episodes;
mod fleet;
mod hosted;

pub(crate) use fleet::Event;
pub use fleet::Hardware;
pub use hosted::FleetClock;
pub(crate) use hosted::Hosted;

use crate::history::Violation;
use crate::options::Options;
use crate::scenario::Report;
use crate::tally::{Fault, Tally};
use crate::trace::Trace;
use crate::{plants, world};
use proto::plant::has_fault;
use std::cell::Cell;
use truetime::cluster::Flaw;

thread_local! {
    static IS_WANTED: Cell<bool> = const { Cell::new(false) };
}

/// Gives cluster time to the worlds that `run` creates.
pub fn with_cluster_time<T>(run: impl FnOnce() -> T) -> T {
    let before = IS_WANTED.replace(true);
    let result = run();
    IS_WANTED.set(before);
    result
}

/// Waits while a client has no bound. Its calls then fail at once, so a loop would let no time pass.
pub(crate) async fn await_bound(client: &txn::client::Client) {
    while is_wanted() && client.now().is_err() {
        client.pause(std::time::Duration::from_millis(100)).await;
    }
}

pub(crate) fn is_wanted() -> bool {
    IS_WANTED.get()
}

/// `truetime` lies below the crate that plants faults, so it gets its fault as a value.
fn planted() -> Option<Flaw> {
    let all = [
        (plants::ANSWERS_TOO_NARROW, Flaw::Narrow),
        (plants::ONE_KEEPER_SUFFICES, Flaw::Minority),
        (plants::JUMP_WITHOUT_SILENCE, Flaw::NoSilence),
        (plants::CEILING_FORGOTTEN, Flaw::NoCeiling),
        (plants::ANSWER_FOR_ANY_LIST, Flaw::AnyList),
        (plants::LISTS_WITHOUT_WAIT, Flaw::NoWait),
        (plants::CLIENT_OUTLASTS, Flaw::FreshClient),
        (plants::CLIENT_TOO_NARROW, Flaw::NarrowClient),
        (plants::ONE_SIDE_SUFFICES, Flaw::OneSide),
        (plants::NO_JOINT_LIST, Flaw::NoJoint),
        (plants::ONE_WALL_DECIDES, Flaw::OwnWall),
        (plants::LOUD_JUMP, Flaw::LoudJump),
        (plants::ANY_YEAR, Flaw::AnyYear),
        (plants::EXPIRY_BY_TIME, Flaw::TimeExpires),
        (plants::WEAK_PULL, Flaw::WeakPull),
        (plants::PAUSE_UNNOTICED, Flaw::PauseIgnored),
    ];
    all.into_iter().find(|(fault, _)| has_fault(*fault)).map(|(_, flaw)| flaw)
}

/// Runs one seed of the scenario `keepers`. Its commits are the changes of the list.
///
/// # Errors
/// A reading has broken T7, the time has left its limits, or the clock has not recovered.
pub fn one(seed: u64, trace: Trace) -> Result<Report, Violation> {
    let mut run = alone::Alone::new(world::stream(seed, 1), planted());
    let verdict = if seed.is_multiple_of(2) { run.run() } else { run.play(seed / 2) };
    let mut tally =
        Tally { events: run.events, simulated_us: run.elapsed_ns() / 1_000, ..Tally::default() };
    for (at_ns, fault, node) in run.faults {
        use alone::Fault as F;
        if trace.is_on() {
            println!("{:>12.6} {node} {fault:?}", at_ns as f64 / 1e9);
        }
        let counted = match fault {
            F::Voters => continue,
            F::Reboot | F::PowerCut | F::OldDisk => Fault::Crash,
            F::Stop | F::Suspension | F::Pause => Fault::Pause,
            F::Partition | F::OneWay | F::CutLink => Fault::Cut,
            F::SlowDisk => Fault::SlowDisk,
            F::WallStep => Fault::ClockStep,
            F::LostDisk | F::LostZone => Fault::Gone,
        };
        tally.faults.add(counted, 1);
    }
    verdict.map_err(|(checker, rule, message)| Violation::new(checker, rule, message))?;
    let (trace_hash, committed) =
        (run.fleet.highest.micros() ^ run.events << 40, run.changes as usize);
    Ok(Report {
        options: Options::quiet(),
        trace_hash,
        tally,
        operator: Default::default(),
        committed,
        snapshots: 0,
        unknown: 0,
    })
}
