//! `meridian check backup`: verifies the checksums of a backup and of the earlier backups that it
//! is based on.

use crate::commands::backup::place::{Encryption, Place};
use crate::commands::backup::{line, refused};
use crate::commands::restore;
use backup::{open_all, span_text};
use clap::Args;
use command::exit::Exit;

pub const AFTER_HELP: &str = "\
This command compares the SHA-256 of each file with backup.json. When a file is missing or damaged,
it prints the name and exits with code 1. Without encryption, `sha256sum` prints the same
checksums. The last lines have the times that `meridian restore --at` accepts.

Example:
  meridian check backup /backups/tuesday";

/// Arguments for `meridian check backup`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The folder or URL of a backup, or the target of a schedule.
    #[arg(value_name = "DIR")]
    folder: Place,
    #[command(flatten)]
    encryption: Encryption,
}

/// Runs the command.
///
/// # Errors
/// A file is missing or damaged.
pub fn run(arguments: &Arguments) -> Result<(), Exit> {
    let chains =
        open_all(&arguments.encryption.store()?, arguments.folder.checked()?).map_err(refused)?;
    let (mut restorable, mut failure) = (Vec::new(), None);
    for chain in chains {
        match chain.map_err(refused).and_then(|chain| restore::check(&chain).map(|()| chain)) {
            Ok(chain) => {
                let state = if chain.extras().is_salvaged { "salvaged" } else { "complete" };
                for link in chain.links() {
                    println!("{}: {state}: {}", link.folder.display(), line(&link.manifest));
                }
                restorable.extend(chain.times());
            }
            Err(error) => failure = Some(error),
        }
    }
    restorable.iter().for_each(|times| println!("restorable: {}", span_text(times)));
    failure.map_or(Ok(()), Err)
}
