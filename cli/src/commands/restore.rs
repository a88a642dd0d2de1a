//! `meridian restore`: restores a backup's tables into an empty universe, or a single database from
//! a backup into any universe.

mod database;

use super::backup::{per_second, refused};
use backup::{Chain, restore, text};
use clap::Args;
use client::Universe;
use database::Chosen;
use indicatif::{HumanBytes, HumanCount};
use meridian_command::backups::catalog;
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use meridian_command::output::progress::ProgressDisplay;
use meridian_command::target::{Opened, Target};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Instant;

const AFTER_HELP: &str = "\
Without --database, the universe must be empty. Its numbers of groups, nodes and replicas need not
match the backup. With --data, a new folder becomes a universe.

First the checksums of all files are verified, so nothing is written from a damaged backup. Then the
rows are written in transactions. The schema comes last, so all tables appear at once. An
interrupted restore continues when you run the same command again.

With --database, one database of the backup becomes a new database of the universe. Other databases
do not change. The name must be free: `main` always exists, so it needs --as. Only the files with
this database are verified. If such a restore is interrupted, no database appears, and the next
attempt starts from the beginning.

Placement options and version_retention_period are not restored: set them again in SQL.

An incremental backup needs all backups that it is based on. They are searched at their former paths
and beside the backup.

Examples:
  meridian restore --from /backups/tuesday --connect new1:7100,new2:7100
  meridian restore --from /backups/tuesday --data ./copy --replicas 3 --groups 8
  meridian restore --from /backups/tuesday --connect db1:7100 --database shop --as shop_tuesday
  meridian sql --data ./copy -e 'SELECT COUNT(*) FROM flights'";

/// Arguments for `meridian restore`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// Read the backup from this folder.
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    #[command(flatten)]
    target: Target,
    /// Restore only this database of the backup; the universe may have other databases.
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// Give the restored database this name [default: its name in the backup].
    #[arg(long = "as", value_name = "NEW", requires = "database")]
    new_name: Option<String>,
    /// Create the universe with this many data groups (with --data).
    #[arg(long, value_name = "N", conflicts_with = "connect")]
    groups: Option<u32>,
}

/// Runs the command.
///
/// # Errors
/// This backup cannot be restored into this universe. The message includes a hint.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let backup = Chain::open(&arguments.from).map_err(refused)?;
    let chosen = arguments.database.as_deref().map(|name| Chosen::find(&backup, name));
    let chosen = chosen.transpose()?;
    if chosen.is_none() {
        check(&backup)?;
    }
    let builder = Universe::builder();
    let builder = match arguments.groups {
        Some(groups) => builder.groups(groups),
        None => builder,
    };
    let opened = arguments.target.open_with(builder).await?;
    let result = match &chosen {
        Some(chosen) => chosen.write(&opened, arguments.new_name.as_deref()).await,
        None => write(&opened, &backup).await,
    };
    if result.is_ok() {
        eprintln!("meridian: note: a backup contains no users, and no grants to users");
    }
    opened.close();
    result
}

/// Verifies the checksum of every file in a backup and its bases.
///
/// # Errors
/// A file is missing or damaged.
pub fn check(backup: &Chain) -> Result<(), Exit> {
    let total = backup.bytes();
    let mut checked = 0;
    let began = Instant::now();
    let progress = ProgressDisplay::new(Some(total));
    let result = backup.check(|bytes| {
        checked += bytes;
        let rate = HumanBytes(per_second(checked, began.elapsed()));
        let message =
            || format!("{} of {} checked, {rate}/s", HumanBytes(checked), HumanBytes(total));
        progress.update(checked, message);
    });
    progress.end();
    result.map_err(refused)
}

/// Returns a function that shows how many of `total` rows have been restored. The rate excludes the
/// rows reported in the first call, because a resumed restore skips rows that were already written.
fn reporter(progress: &ProgressDisplay, total: u64) -> impl Fn(u64) + Sync + '_ {
    let first: OnceLock<(u64, Instant)> = OnceLock::new();
    move |rows: u64| {
        let (skipped, began) = *first.get_or_init(|| (rows, Instant::now()));
        let rate = HumanCount(per_second(rows.saturating_sub(skipped), began.elapsed()));
        let done = HumanCount(rows);
        let total = HumanCount(total);
        progress.update(rows, || format!("{done} of {total} rows restored, {rate} rows/s"));
    }
}

async fn write(opened: &Opened, backup: &Chain) -> Result<(), Exit> {
    let began = Instant::now();
    let client = opened.database().client().clone();
    let catalog = catalog();
    let databases = opened.database().databases().clone();
    let about = backup.about();
    databases.raise(about.level).await.map_err(Exit::failed)?;
    let total = backup.rows();
    let progress = ProgressDisplay::new(Some(total));
    let report = reporter(&progress, total);
    let restored = tokio::select! {
        ended = restore(&client, &catalog, backup, &report) => ended.map_err(refused),
        () = interrupt::ctrl_c() => {
            let message = "restore interrupted; run the same command again to continue";
            Err(Exit::Interrupted(message.into()))
        }
    };
    progress.end();
    let restored = restored?;
    let at = text(about.timestamp);
    databases.adopt(about.timestamp).await.map_err(Exit::failed)?;
    if restored.already {
        println!("this backup, as of {at}, has already been restored: nothing to do");
        return Ok(());
    }
    let rows = HumanCount(restored.rows);
    let seconds = began.elapsed().as_secs_f64();
    println!("restored {rows} rows and index entries, as of {at}, in {seconds:.1} s");
    Ok(())
}
