//! `meridian check backup`: verifies the checksums of a backup and of the earlier backups that it
//! is based on.

use crate::commands::backup::{line, refused};
use crate::commands::restore;
use backup::Chain;
use clap::Args;
use meridian_command::exit::Exit;
use std::path::PathBuf;

pub const AFTER_HELP: &str = "\
This command compares the SHA-256 of each file with backup.json. When a file is missing or damaged,
it prints the name and exits with code 1. `sha256sum` prints the same checksums.

Example:
  meridian check backup /backups/tuesday";

/// Arguments for `meridian check backup`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Folder of the backup.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

/// Runs the command.
///
/// # Errors
/// A file is missing or damaged.
pub fn run(arguments: &Arguments) -> Result<(), Exit> {
    let backup = Chain::open(&arguments.folder).map_err(refused)?;
    restore::check(&backup)?;
    for link in backup.links() {
        println!("{}: complete: {}", link.folder.display(), line(&link.manifest));
    }
    Ok(())
}
