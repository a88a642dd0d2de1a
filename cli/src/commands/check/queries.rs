//! `meridian check queries`: compares the results of random statements with a naive evaluator.

use super::seeds::{self, Arguments};
use crate::exit::Exit;
use sql::check;

pub const AFTER_HELP: &str = "\
Each seed fills three small tables and runs about forty statements on them, in a temporary
universe. Some use copies of the tables with dates, strings or floats. Six properties are checked:

  - a query returns the rows that a naive evaluator computes from the same tables
  - the rows of p, NOT p and p IS NULL together are all rows
  - SELECT, UPDATE and DELETE with the same WHERE affect the same rows
  - each index of a table gives the same rows as its primary key
  - a function has the same values for literals, parameters and columns
  - ORDER BY sorts the rows, also after window functions with frames

A failure prints its seed, the statement, the smallest statement that fails in the same way, and
both results.

Examples:
  meridian check queries                       run the first 200 seeds
  meridian check queries --seeds 0..100000     run many seeds
  meridian check queries --seeds 42..43        repeat one seed

The exit code is 1 when an answer is wrong.";

/// Runs the command.
///
/// # Errors
/// The universe cannot be opened, or a result is wrong.
pub fn run(arguments: Arguments) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let mut session = universe.database().session();
        check::create(&mut session).await.map_err(Exit::failed)?;
        check::create_indexes(&mut session).await.map_err(Exit::failed)?;
        let check = async |seed| check::run(&mut session, seed).await;
        seeds::run(arguments.seeds, "agreed", "wrong answer", check).await
    })
}
