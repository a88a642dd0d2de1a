//! `meridian check plans`: compares the chosen plans of random statements with their other plans.

use super::seeds;
use client::Universe;
use command::exit::Exit;
use fuzz::Summary;
use fuzz::plans::{self, Settings, Tally};
use sim::options::Options;
use std::ops::Range;

/// The rows of the largest table, by the remainder of the seed.
const ROWS: [usize; 3] = [5_000, 10_000, 20_000];

/// Runs the check for each seed. `shows_slow` prints each slow plan.
///
/// # Errors
/// The universe cannot be opened, an answer is wrong, or too many plans are slow.
pub fn run(seeds: Range<u64>, shows_slow: bool) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let (databases, mut tally) = (universe.databases(), Tally::default());
        let check = async |seed: u64| {
            let mut checked = plans::answers(databases, seed, &mut tally).await;
            if checked.is_ok() {
                let rows = ROWS[seed as usize % ROWS.len()];
                checked = plans::costs(databases, (seed, rows), plans::COSTED, &mut tally).await;
            }
            if checked.is_ok() {
                // A simulation has its own runtime, which cannot start on a thread of this one.
                let counted = tokio::task::spawn_blocking(move || trips(seed, Settings::default()));
                checked = counted.await.unwrap_or_else(|error| Err(error.to_string()));
            }
            tally.examples.drain(..).filter(|_| shows_slow).for_each(|slow| println!("{slow}"));
            let agreed = std::mem::take(&mut tally.agreed);
            Ok(checked.map(|()| Summary { seeds: 1, agreed, ..Summary::default() }))
        };
        seeds::run(seeds, "agreed", "wrong answer", check).await?;
        println!("{tally}");
        if tally.is_good() {
            return Ok(());
        }
        Err(Exit::failed("too many plans are slow\nHint: --slow prints them"))
    })
}

/// Counts round trips in a simulated universe, because no request overtakes another one there.
fn trips(seed: u64, settings: Settings) -> Result<(), String> {
    let (latency_us, client_latency_us) = ((100, 100), (1_000, 1_000));
    let options =
        Options { latency_us, client_latency_us, straggler: 0.0, ..Options::program(1, 1) };
    let simulation = Universe::simulated(seed).with_options(options, Default::default());
    let run = simulation.run(|universe| async move {
        plans::trips(universe.database().databases(), seed, settings).await
    });
    run.map_err(|error| format!("seed {seed}: {error}"))?.value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_grow_only_without_prefetching() {
        assert_eq!(trips(0, Settings::default()), Ok(()));
        let found = trips(0, Settings::default().without(plans::Rule::Prefetch));
        assert!(found.is_err_and(|found| found.contains("the round trips grow")));
    }
}
