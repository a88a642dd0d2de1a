//! `meridian check schemas`: compares random batches of schema statements with the same statements
//! sent one by one.

use super::seeds::{self, Arguments};
use crate::exit::Exit;
use proto::level::NEWEST;
use sql::check::schemas::{self, Wrap};

pub const AFTER_HELP: &str = "\
Each seed fills three small tables in a temporary universe, and draws a batch of two to eight schema
statements. The batch must end as its statements do one by one: with the same error, schema and
rows, and with indexes that match their tables. This must also hold if its process is killed after a
commit. A batch with an invalid statement must change nothing.

`agreed` counts the runs of batches, with and without a kill. `refused` counts the batches that
have failed, as they should. A failure prints its seed, the statements, and the lines that differ.

Examples:
  meridian check schemas                       run the first 200 seeds
  meridian check schemas --seeds 0..10000      run many seeds
  meridian check schemas --seeds 42..43        repeat one seed

The exit code is 1 when there is a difference.";

/// Runs the command.
///
/// # Errors
/// The universe cannot be opened, or a batch differs from its statements.
pub fn run(arguments: Arguments) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let databases = universe.databases();
        databases.raise(NEWEST).await.map_err(Exit::failed)?;
        let connect = |wrap: Wrap<'_>| client::internal::replace_client(universe, wrap);
        let check = async |seed| schemas::run(databases, &connect, seed).await;
        seeds::run(arguments.seeds, "agreed", "difference", check).await
    })
}
