//! `meridian check plans`: compares the chosen plans of random statements with their other plans.

use super::seeds;
use fuzz::Summary;
use fuzz::plans::{self, Tally};
use meridian_command::exit::Exit;
use std::ops::Range;

/// The rows of the largest table, by the remainder of the seed.
const ROWS: [usize; 3] = [5_000, 10_000, 20_000];

/// Runs the check for each seed. `shows_slow` prints each slow plan.
///
/// # Errors
/// The universe cannot be opened, an answer is wrong, or too many plans are slow.
pub fn run(seeds: Range<u64>, shows_slow: bool) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let (databases, mut tally) = (universe.databases().live(), Tally::default());
        let check = async |seed: u64| {
            let mut checked = plans::answers(databases, seed, &mut tally).await;
            if checked.is_ok() {
                let rows = ROWS[seed as usize % ROWS.len()];
                checked = plans::costs(databases, (seed, rows), plans::COSTED, &mut tally).await;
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
