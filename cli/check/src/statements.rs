//! `meridian check statements`: runs mutated statements, and looks for those that break the
//! database.

use super::seeds;
use command::exit::Exit;
use fuzz::texts::{self, Sandbox};
use fuzz::trial::{PATIENCE, watch_panics};
use std::fs;
use std::ops::Range;
use std::path::Path;

/// Runs the check for each seed.
///
/// # Errors
/// The universe cannot be opened, or a statement fails.
pub fn run(seeds: Range<u64>) -> Result<(), Exit> {
    watch_panics();
    seeds::in_universe(async |universe, folder| {
        let mut sandbox = Sandbox::new(universe.databases().clone(), writer(folder), PATIENCE);
        let check = async |seed| Ok(texts::run(&mut sandbox, seed).await?);
        seeds::run(seeds, "answered", "fault", check).await
    })
}

/// Returns a function that writes each statement to the file `statement`.
pub(crate) fn writer(folder: &Path) -> texts::Watcher {
    let file = folder.join("statement");
    Box::new(move |statement| {
        if let Err(error) = fs::write(&file, statement) {
            eprintln!("meridian: warning: {}: {error}", file.display());
        }
    })
}
