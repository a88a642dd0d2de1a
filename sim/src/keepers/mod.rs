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
use crate::world;
use proto::plant::{self, has_fault};
use std::cell::Cell;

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

/// The planted fault of cluster time. A machine gets it as a value, so that models can run side by side.
fn planted() -> Option<plant::Fault> {
    truetime::plants::ALL.iter().copied().find(|fault| has_fault(*fault))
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
