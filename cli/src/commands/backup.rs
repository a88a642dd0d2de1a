//! `meridian backup`: writes a universe's tables, as of one timestamp, to files. This module also
//! has helpers shared with `meridian restore` and `meridian check backup`.

pub mod place;
pub mod served;

use backup::stores::catalog;
use backup::{BackupError, Manifest, Progress, Wanted, from_text, text};
use backup::{Output, back_up_to};
use clap::Args;
use command::exit::Exit;
use command::interrupt;
use command::output::progress::ProgressDisplay;
use command::target::Target;
use indicatif::{HumanBytes, HumanCount};
use place::{Encryption, Place};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use truetime::Timestamp;
use txn::client::Client;

const AFTER_HELP: &str = "\
A backup contains the rows of all tables at one timestamp, across all groups, and the schema of that
time. Reads and writes continue meanwhile. The backup is a folder. Its file backup.json is written
last: a folder that has it is complete.

An incremental backup (--since) contains the changes since an earlier one. To restore it, you need
that one and all backups that it is based on: keep them side by side. Make a full backup now and
then. The earlier backup may have any age: changes that are older than the retention period are
found by comparing rows. With --history, the backup keeps every version since the earlier one, and
fails if the universe no longer has them all. CREATE BACKUP SCHEDULE lets the servers take such
backups continuously.

For s3://, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, and AWS_ENDPOINT_URL for
another service than Amazon's.

With --database, the backup contains only the database that has this name at the timestamp. An
incremental backup then needs an earlier backup of the same database.

If `meridian emulator` has the folder of --data open, it writes the backup for this command.

An interrupted backup continues at the same timestamp when you run the same command again. The
universe keeps the versions of that timestamp while the backup runs, and for at least two hours
after that.

Examples:
  meridian backup --connect db1:7100,db2:7100 --to /backups/monday
  meridian backup --connect db1:7100 --to /backups/tuesday --since /backups/monday
  meridian backup --data ./universe --to ./before --at 2026-03-01T12:00:00Z
  meridian backup --connect db1:7100 --database shop --to /backups/shop
  meridian backup --connect db1:7100 --to s3://backups/monday --key-file backup.key
  meridian check backup /backups/tuesday         verify the checksums of all files
  meridian restore --from /backups/tuesday --data ./copy";

/// Arguments for `meridian backup`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    order: Order,
}

/// What to back up, and where.
#[derive(Clone, Debug, Args, Serialize, Deserialize)]
pub struct Order {
    /// Write the backup to this folder or s3://bucket/prefix; each backup needs its own.
    #[arg(long, value_name = "DIR")]
    to: Place,
    /// Back up only this database [default: all databases].
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// Back up the state at this timestamp, for example 2026-03-01T12:00:00Z or -10m [default: now].
    #[arg(long, value_name = "TIMESTAMP", value_parser = Moment::parse, allow_hyphen_values = true)]
    at: Option<Moment>,
    /// Write only the changes since this earlier backup of the same universe.
    #[arg(long, value_name = "DIR")]
    since: Option<Place>,
    /// Discard what an interrupted backup has left in the folder.
    #[arg(long)]
    restart: bool,
    /// Keep every version since the earlier backup, so that `restore --at` can choose any time.
    #[arg(long, requires = "since")]
    #[serde(default)]
    history: bool,
    /// Also save the users, with the verifiers of their passwords and tokens.
    #[arg(long, conflicts_with = "database")]
    #[serde(default)]
    with_users: bool,
    /// Do not compress the files.
    #[arg(long)]
    #[serde(default)]
    no_compress: bool,
    #[command(flatten)]
    #[serde(default)]
    encryption: Encryption,
}

/// A time on the command line.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Moment {
    /// The time by this machine's clock.
    pub at: Timestamp,
    /// Whether it was given as a distance from now.
    #[serde(skip)]
    pub is_relative: bool,
}

impl Moment {
    pub fn parse(words: &str) -> Result<Moment, String> {
        let expected =
            || "write it with a time zone, for example 2026-03-01T12:00:00Z, or -10m".to_owned();
        let ago = words.strip_prefix('-').and_then(truetime::spec::parse_duration);
        let at =
            ago.map(|ago| now().minus(ago)).or_else(|| from_text(words)).ok_or_else(expected)?;
        Ok(Moment { at, is_relative: ago.is_some() })
    }

    /// The timestamp in a universe. Cluster time may be far from this machine's clock (T14).
    pub fn in_universe(self, client: &Client) -> Result<Timestamp, Exit> {
        if !self.is_relative || !client.has_cluster_time() {
            return Ok(self.at);
        }
        Ok(client.now().map_err(Exit::failed)?.earliest().minus(now().since(self.at)))
    }
}

/// The time of this machine.
pub(super) fn now() -> Timestamp {
    Timestamp::MIN.plus(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// Runs the command.
///
/// # Errors
/// The backup is not possible with this universe, folder or timestamp. The message includes a hint.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { target, order } = arguments;
    order.since.iter().chain([&order.to]).try_for_each(|place| place.checked().map(drop))?;
    let emulator = match target.folder() {
        Some(folder) => served::connect(folder).await,
        None => None,
    };
    if let Some(emulator) = emulator {
        target.refuse_caches()?;
        return show(&order, async |report| served::ask(emulator, &order, report).await).await;
    }
    target.check_exists()?;
    let (opened, _shadow) = target.open_to_read(client::Universe::builder()).await?;
    let client = opened.database().client().clone();
    let result =
        show(&order, async |report| write(&client, opened.id(), &order, report).await).await;
    opened.close();
    result
}

/// Receives the progress of a backup.
type Report<'r> = &'r (dyn Fn(Progress) + Sync);

/// Shows the progress and the result of a backup.
async fn show(
    order: &Order,
    write: impl AsyncFnOnce(Report<'_>) -> Result<String, String>,
) -> Result<(), Exit> {
    let began = Instant::now();
    let progress = ProgressDisplay::new(None);
    let report = |Progress { rows, bytes }| {
        let rate = HumanCount(per_second(rows, began.elapsed()));
        let rows = HumanCount(rows);
        let bytes = HumanBytes(bytes);
        progress.update(0, || format!("{rows} rows read, {rate} rows/s, {bytes} written"));
    };
    let line = tokio::select! {
        ended = write(&report) => ended.map_err(Exit::Failed),
        () = interrupt::ctrl_c() => {
            let message = "backup interrupted; run the same command again to continue";
            Err(Exit::Interrupted(message.into()))
        }
    };
    progress.end();
    println!("{}: {} in {:.1} s", order.to.0.display(), line?, began.elapsed().as_secs_f64());
    Ok(())
}

/// Writes a backup of the universe with this id, and describes it.
async fn write(
    client: &Client,
    universe: String,
    order: &Order,
    report: Report<'_>,
) -> Result<String, String> {
    let Order { to, database, at, since, restart, .. } = order.clone();
    let at = at
        .map(|at| at.in_universe(client))
        .transpose()
        .map_err(|exit| exit.message().to_owned())?;
    let wanted = Wanted { universe, at, since: since.map(|place| place.0), restart };
    let output = Output {
        compresses: !order.no_compress,
        keeps_history: order.history,
        saves_users: order.with_users,
        ..Output::plain(order.encryption.store().map_err(|exit| exit.message().to_owned())?)
    };
    let name = database.as_deref();
    let manifest = back_up_to(&output, client, &catalog(), &wanted, name, &to.0, report).await;
    Ok(line(&manifest.map_err(|error| with_hint(&error))?))
}

/// Returns the rate of an operation that processed `count` rows or bytes in `time`.
pub fn per_second(count: u64, time: Duration) -> u64 {
    u64::try_from(u128::from(count) * 1_000 / time.as_millis().max(1)).unwrap_or(u64::MAX)
}

/// Describes a backup in one line.
pub fn line(manifest: &Manifest) -> String {
    let rows = HumanCount(manifest.table_rows());
    let bytes = HumanBytes(manifest.bytes());
    let at = text(manifest.about.timestamp);
    let of = manifest.about.database().map_or(String::new(), |name| format!("database {name}, "));
    match &manifest.about.base {
        None => format!("{of}{rows} rows and index entries, {bytes}, as of {at}"),
        Some(base) => {
            let since = text(base.timestamp);
            format!("{of}{rows} changed rows and index entries, {bytes}, as of {at}, since {since}")
        }
    }
}

/// Converts a backup error and adds its hint.
pub fn refused(error: BackupError) -> Exit {
    Exit::Failed(with_hint(&error))
}

fn with_hint(error: &BackupError) -> String {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    format!("{error}{hint}")
}
