//! `meridian check queries`: compares the results of random statements with a naive evaluator,
//! and with other forms of the same statements.

use super::seeds;
use client::Session;
use command::exit::Exit;
use fuzz::{Summary, forms};
use std::ops::Range;

/// Runs the check for each seed.
///
/// # Errors
/// The universe cannot be opened, or a result is wrong.
pub fn run(seeds: Range<u64>) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let mut session = universe.database().session();
        fuzz::create(&mut session).await.map_err(Exit::failed)?;
        fuzz::create_indexes(&mut session).await.map_err(Exit::failed)?;
        forms::create(&mut session).await.map_err(Exit::failed)?;
        let check = async |seed| run_seed(&mut session, seed).await;
        seeds::run(seeds, "agreed", "wrong answer", check).await
    })
}

async fn run_seed(session: &mut Session, seed: u64) -> sql::Result<Result<Summary, String>> {
    let summary = match fuzz::run(session, seed).await? {
        Ok(summary) => summary,
        Err(failure) => return Ok(Err(failure.to_string())),
    };
    Ok(match forms::run(session, seed).await? {
        Ok(more) => Ok(Summary { agreed: summary.agreed + more.agreed, ..summary }),
        Err(failure) => Err(failure.to_string()),
    })
}
