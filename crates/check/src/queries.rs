//! `meridian check queries`: compares the results of random statements with a naive evaluator.

use super::seeds;
use meridian_command::exit::Exit;
use sql::check;
use std::ops::Range;

/// Runs the check for each seed.
///
/// # Errors
/// The universe cannot be opened, or a result is wrong.
pub fn run(seeds: Range<u64>) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let mut session = universe.database().session();
        check::create(&mut session).await.map_err(Exit::failed)?;
        check::create_indexes(&mut session).await.map_err(Exit::failed)?;
        let check = async |seed| check::run(&mut session, seed).await;
        seeds::run(seeds, "agreed", "wrong answer", check).await
    })
}
