//! `meridian restore`: restores a backup's tables into an empty universe, or a single database from
//! a backup into any universe.

mod database;
mod table;
mod users;

use super::backup::place::{Encryption, Place};
use super::backup::{Moment, per_second, refused};
use backup::stores::{catalog, catalog_without_policies};
use backup::{Chain, text};
use backup::{open_at, restore};
use clap::Args;
use client::Universe;
use command::exit::Exit;
use command::interrupt;
use command::output::progress::ProgressDisplay;
use command::target::{Opened, Target};
use database::{Chosen, failed, note_policies};
use indicatif::{HumanBytes, HumanCount};
use sql::{Prefix, SavedDatabase};
use std::sync::OnceLock;
use std::time::Instant;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite};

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

With --table, the rows of one table become a new table of a database that is in use. It has the
columns and the primary key, but no indexes, defaults or constraints.

--at needs a backup with --history, or the target of a schedule. `meridian check backup` prints the
times that can be restored.

Placements and version_retention_period are restored. A universe that lacks the zones of a placement
is refused, unless you add --without-placements. Row deletion policies are switched off, and the
command prints the statements that add them again.

An incremental backup needs all backups that it is based on. They are searched at their former paths
and beside the backup.

Examples:
  meridian restore --from /backups/tuesday --connect new1:7100,new2:7100
  meridian restore --from /backups/tuesday --data ./copy --replicas 3 --groups 8
  meridian restore --from /backups/tuesday --connect db1:7100 --database shop --as shop_tuesday
  meridian restore --from s3://backups/main --at -2h --connect db1:7100 --table orders --as old_orders
  meridian sql --data ./copy -e 'SELECT COUNT(*) FROM flights'";

/// Arguments for `meridian restore`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP, group = clap::ArgGroup::new("part").multiple(true))]
pub struct Arguments {
    /// Read the backup from this folder or s3://bucket/prefix, or from the target of a schedule.
    #[arg(long, value_name = "DIR")]
    from: Place,
    /// Restore the state at this time, for example 2026-03-01T12:00:00Z or -10m [default: the newest].
    #[arg(long, value_name = "TIMESTAMP", value_parser = Moment::parse, allow_hyphen_values = true)]
    at: Option<Moment>,
    #[command(flatten)]
    encryption: Encryption,
    #[command(flatten)]
    target: Target,
    /// Restore only this database of the backup; the universe may have other databases.
    #[arg(long, value_name = "NAME", group = "part")]
    database: Option<String>,
    /// Restore only the rows of this table, into the database of the same name (--database, or main).
    #[arg(long, value_name = "NAME", group = "part")]
    table: Option<String>,
    /// Give the restored table, or else the database, this name [default: its name in the backup].
    #[arg(long = "as", value_name = "NEW", requires = "part")]
    new_name: Option<String>,
    /// Also restore the users, if the backup has them and the universe has none.
    #[arg(long, conflicts_with = "part")]
    with_users: bool,
    /// Let a cluster without users have the data of a universe that had some.
    #[arg(long, conflicts_with = "with_users")]
    without_users: bool,
    /// Leave out the placements, so that the rows may go to any zone.
    #[arg(long)]
    without_placements: bool,
    /// Keep the row deletion policies. They delete at once the rows that have expired since the backup.
    #[arg(long, conflicts_with = "table")]
    keep_deletion_policies: bool,
    /// Create the universe with this many data groups (with --data).
    #[arg(long, value_name = "N", conflicts_with = "connect")]
    groups: Option<u32>,
}

/// Runs the command.
///
/// # Errors
/// This backup cannot be restored into this universe. The message includes a hint.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let (store, from) = (arguments.encryption.store()?, arguments.from.checked()?);
    let mut backup = open_at(&store, from, wanted_time(&arguments).await?).map_err(refused)?;
    if arguments.without_placements {
        backup.forget_placements();
    }
    let name = arguments.database.as_deref().or(arguments.table.as_ref().map(|_| "main"));
    let chosen = name.map(|name| Chosen::find(&backup, name));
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
    let result = async {
        users::prepare(&arguments, &opened, backup.extras()).await?;
        let new_name = arguments.new_name.as_deref();
        match (&chosen, &arguments.table) {
            (Some(chosen), Some(name)) => {
                return table::write(chosen, name, &opened, new_name).await;
            }
            (Some(chosen), None) => {
                chosen.write(&opened, new_name, arguments.keep_deletion_policies).await?
            }
            (None, _) => write(&opened, &backup, arguments.keep_deletion_policies).await?,
        }
        if !arguments.with_users {
            eprintln!("meridian: note: no users were restored, and no grants to users");
            if backup.extras().is_protected && !arguments.target.is_remote() {
                eprintln!(
                    "meridian: note: the backup is of a universe with users; a server on this folder \
                     admits every local client until you create some"
                );
            }
        }
        Ok(())
    };
    let result = result.await;
    if result.is_ok() {
        warn_if_ahead(opened.database().client(), backup.about().timestamp);
    }
    opened.close();
    result?;
    if !backup.extras().is_salvaged || arguments.table.is_some() {
        return Ok(());
    }
    // An embedded universe reads the restored schema of `main` only when it opens.
    let opened = arguments.target.open_with(Universe::builder()).await?;
    let result = repair(&opened, arguments.new_name.as_deref().or(name)).await;
    opened.close();
    result
}

/// Y8: rebuilds the indexes of a salvaged backup, and lists broken foreign keys.
async fn repair(opened: &Opened, only: Option<&str>) -> Result<(), Exit> {
    let databases = opened.database().databases().clone();
    let names = match only {
        Some(name) => vec![name.to_owned()],
        None => databases.list().await.map_err(Exit::failed)?,
    };
    for name in names {
        let database = databases.open(&name).await.map_err(Exit::failed)?;
        for finding in database.repair().await.map_err(Exit::failed)? {
            println!("database {name}: {finding}");
        }
    }
    println!("the backup was salvaged: its indexes are rebuilt, and its foreign keys are checked");
    Ok(())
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

async fn write(opened: &Opened, backup: &Chain, keeps_policies: bool) -> Result<(), Exit> {
    let began = Instant::now();
    let client = opened.database().client().clone();
    let catalog = if keeps_policies { catalog() } else { catalog_without_policies() };
    let databases = opened.database().databases().clone();
    let about = backup.about();
    databases.raise(about.level).await.map_err(Exit::failed)?;
    let unused =
        databases.stored().unused_default().await.map_err(failed)?.map(|prefix| prefix.range());
    let total = backup.rows();
    let progress = ProgressDisplay::new(Some(total));
    let report = reporter(&progress, total);
    let restored = tokio::select! {
        ended = restore(unused, &client, &catalog, backup, &report) => ended.map_err(refused),
        () = interrupt::ctrl_c() => {
            let message = "restore interrupted; run the same command again to continue";
            Err(Exit::Interrupted(format!("{message}, with --at {}", text(about.timestamp))))
        }
    };
    progress.end();
    let restored = restored?;
    let at = text(about.timestamp);
    let before = databases.list().await.map_err(failed)?;
    databases.stored().adopt_with(about.timestamp, keeps_policies).await.map_err(failed)?;
    if restored.already && before == databases.list().await.map_err(failed)? {
        println!("this backup, as of {at}, has already been restored: nothing to do");
        if keeps_policies {
            eprintln!("meridian: note: row deletion policies stay as that restore has left them");
        }
        return Ok(());
    }
    let rows = HumanCount(restored.rows);
    let seconds = began.elapsed().as_secs_f64();
    println!("restored {rows} rows and index entries, as of {at}, in {seconds:.1} s");
    for (prefix, catalog) in backup.catalogs(&catalog).0 {
        let (prefix, settings) = (Prefix::of(&prefix), Default::default());
        let saved = SavedDatabase { prefix, catalog, at: about.timestamp, settings };
        let Some(name) = saved.name().map_err(failed)? else { continue };
        place_leaders(&client, &saved, prefix).await.map_err(failed)?;
        if !keeps_policies {
            note_policies(&saved, &name);
        }
    }
    Ok(())
}

/// Applies the `default_leader` of a restored database. Placement reads it from the root group,
/// which is not in a backup.
async fn place_leaders(
    client: &Client,
    saved: &SavedDatabase,
    to: Prefix,
) -> Result<(), sql::Error> {
    // A salvaged catalog can be invalid.
    let options = saved.tables().map(|catalog| catalog.objects.database_options());
    let options = options.unwrap_or_default();
    let found = options.iter().find(|(name, _)| name == sql::DEFAULT_LEADER);
    let Some((_, zone)) = found else { return Ok(()) };
    let place = |txn: ReadWrite| async move {
        txn.set_leader_zone(to.as_bytes(), Some(zone.as_str()));
        Ok::<(), sql::Error>(())
    };
    client.run(place).await.map(drop)
}

/// The time of `--at`. A relative one counts from the time of the cluster that gets the rows.
async fn wanted_time(arguments: &Arguments) -> Result<Option<Timestamp>, Exit> {
    let Some(at) = arguments.at else { return Ok(None) };
    if !at.is_relative || arguments.target.folder().is_some() {
        return Ok(Some(at.at));
    }
    let opened = arguments.target.open_existing().await?;
    let at = at.in_universe(opened.database().client());
    opened.close();
    at.map(Some)
}

/// Warns if the restored rows can have commit timestamps that this universe has not reached.
fn warn_if_ahead(client: &Client, at: Timestamp) {
    if let Ok(ahead_s @ 1..) = client.now().map(|now| at.since(now.latest()).as_secs()) {
        eprintln!(
            "warning: the backup is {ahead_s} s ahead of this universe's clock; until then, new commit timestamps lie below restored ones"
        );
    }
}
