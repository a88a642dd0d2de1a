//! `meridian salvage`: writes a backup from the folders of stopped servers (Y7, Y8).

use super::backup::place::{Encryption, Place};
use super::backup::{now, refused};
use backup::stores::catalog;
use backup::write_salvaged;
use backup::{BackupError, text};
use check::replicas::folders::stopped;
use clap::Args;
use command::exit::Exit;
use command::private_files::create_folder;
use command::shadow::mirror;
use command::temporary::TemporaryFolder;
use indicatif::{HumanBytes, HumanCount};
use proto::{Key, KeyRange, Page};
use spanserver::salvage::{Salvage, Stretch};
use spanserver::storage::{Engine, Rocks};
use std::cell::RefCell;
use std::path::PathBuf;

const AFTER_HELP: &str = "\
Use this when a majority of the servers is lost for good, or when no replica is intact. Stop the
remaining servers, and give all folders that are left. None of them changes.

Each group is taken from its most complete log. A damaged block is read from another folder. Groups
may end at different times, so a transaction can be present in part; the command prints each group's
last time. Restore the backup into a new universe. That rebuilds the indexes, and lists the broken
foreign keys.

Examples:
  meridian salvage --data /var/lib/meridian --to /backups/salvaged
  meridian salvage --data ./n1 --data ./n3 --to ./saved --accept-loss
  meridian restore --from ./saved --connect new1:7100";

/// Arguments for `meridian salvage`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// Read the folders of these stopped servers, or of an embedded universe.
    #[arg(long, value_name = "DIR", required = true, num_args = 1..)]
    data: Vec<PathBuf>,
    /// Write the backup to this folder or s3://bucket/prefix.
    #[arg(long, value_name = "DIR")]
    to: Place,
    /// Write the backup although no folder has some of the keys.
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    encryption: Encryption,
}

/// Runs the command.
///
/// # Errors
/// A folder cannot be read, or keys are missing without `--accept-loss`.
pub fn run(arguments: &Arguments) -> Result<(), Exit> {
    let (store, to) = (arguments.encryption.store()?, arguments.to.checked()?);
    let folders = stopped(&arguments.data)?;
    let scratch = TemporaryFolder::inside(&std::env::temp_dir(), "salvage")?;
    let mut engines = Vec::new();
    for (index, (node, database)) in folders.databases.iter().enumerate() {
        let copy = scratch.path().join(index.to_string());
        let copied = create_folder(&copy).and_then(|()| mirror(&database.canonicalize()?, &copy));
        let opened = copied.map_err(|error| error.to_string());
        let open =
            || Rocks::open_remains(&copy).and_then(|disk| Salvage::check(&disk.0).map(|()| disk));
        match opened.and_then(|()| open().map_err(|error| error.to_string())) {
            Ok((engine, lost)) => {
                if lost > 0 {
                    println!(
                        "lost: the write-ahead log of {} lacks its last {lost} synced writes; unless \
                         another folder has them, acknowledged commits are missing",
                        database.display()
                    );
                }
                engines.push((*node, engine));
            }
            Err(why) if arguments.accept_loss => {
                println!("{} is left out: {why}", database.display())
            }
            Err(why) => {
                let hint = "leave this folder out, or add --accept-loss";
                return Err(Exit::failed(format!("{}: {why}\nHint: {hint}", database.display())));
            }
        }
    }
    let disks = Vec::from_iter(engines.iter().map(|(node, engine)| (*node, engine as &dyn Engine)));
    let salvage = Salvage::of(&disks).map_err(Exit::failed)?;
    let Some(newest) = salvage.groups.values().max() else {
        return Err(Exit::failed("the folders have no replica of any group"));
    };
    for (group, last) in &salvage.groups {
        let last = if last.micros() == 0 { "no transaction".to_owned() } else { text(*last) };
        println!("{group} ends with {last}");
    }
    for txn in &salvage.dropped {
        println!("dropped: transaction {txn} was prepared, and no folder has its outcome");
    }
    let missing = RefCell::new(Vec::new());
    let read = |range: &KeyRange| read(&salvage, range, &mut missing.borrow_mut());
    let accept = || match missing.borrow().len() {
        count if count == 0 || arguments.accept_loss => Ok(()),
        count => Err(BackupError::Catalog(format!(
            "{count} ranges of keys are missing, so the backup was not completed\nHint: give more \
             folders, or add --accept-loss"
        ))),
    };
    // Schema changes take effect after their commits, so the backup's time must be later.
    // A ceiling lies seconds above the last cluster time, which may be far from this machine's.
    let ceiling = arguments.data.iter().filter_map(|folder| cluster::ceiling_in(folder)).max();
    let identity = (&folders.universe[..], ceiling.unwrap_or_else(now).max(*newest));
    let manifest =
        write_salvaged((&*store, to), &catalog(), identity, read, accept).map_err(refused)?;
    let (rows, bytes) = (HumanCount(manifest.table_rows()), HumanBytes(manifest.bytes()));
    println!("{}: {rows} rows and index entries, {bytes}", to.display());
    Ok(())
}

/// Reads the first rows of a range. Keys that cannot be read are printed, and added to `missing`.
fn read(
    salvage: &Salvage<'_>,
    range: &KeyRange,
    missing: &mut Vec<KeyRange>,
) -> Result<Page, BackupError> {
    let mut owned =
        salvage.ranges.iter().filter_map(|(keys, group)| Some((keys.common(range)?, *group)));
    let Some((keys, group)) = owned.next() else { return Ok(Page::default()) };
    let resume = |end: &Key| (*end != range.end).then(|| end.clone());
    let found = group.map(|group| salvage.read(group, &keys)).transpose();
    let (lost, why) = match found.map_err(|error| BackupError::Catalog(error.to_string()))? {
        Some(Stretch::Rows(page)) => {
            for retired in page.rows.iter().filter_map(|row| proto::retired::range_of(row.key)) {
                let (rows, keys) = (HumanCount(count(salvage, &retired)), described(&retired));
                println!("omitted: {rows} rows of a dropped or truncated table or index, {keys}");
            }
            return Ok(Page { resume: page.resume.or_else(|| resume(&keys.end)), ..page });
        }
        Some(Stretch::Unreadable(lost)) => (lost, "they are damaged in every folder"),
        None => (keys, "no folder has their group"),
    };
    println!("missing: {}: {why}", described(&lost));
    let page = Page { resume: resume(&lost.end), ..Page::default() };
    missing.push(lost);
    Ok(page)
}

fn described(KeyRange { start, end }: &KeyRange) -> String {
    let end = if end.is_empty() { "the end".to_owned() } else { end.escape_ascii().to_string() };
    format!("the keys from {} to {end}", start.escape_ascii())
}

/// The rows of a range, up to the first damage in each group.
fn count(salvage: &Salvage<'_>, range: &KeyRange) -> u64 {
    let mut rows = 0;
    for (keys, group) in &salvage.ranges {
        let mut next = keys.common(range).zip(*group);
        while let Some((rest, group)) = next.take()
            && let Ok(Stretch::Rows(page)) = salvage.read(group, &rest)
        {
            rows += page.rows.len() as u64;
            next = page.resume.map(|start| (KeyRange { start, ..rest }, group));
        }
    }
    rows
}
