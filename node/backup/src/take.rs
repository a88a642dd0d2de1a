//! Takes a backup of a universe.
//!
//! All keys are read once, in ascending order, at one timestamp. The rows (all of them, or only the
//! changes since the [base](Difference)) are written to parts of bounded size.

use crate::catalog::Catalog;
use crate::chain::Chain;
use crate::database;
use crate::difference::{self, Difference};
use crate::error::{BackupError, Result};
use crate::folder::{Folder, UnfinishedBackup};
use crate::level;
use crate::manifest::{About, Base, Extras, Manifest, Part};
use crate::part::PART_BYTES;
use crate::source::{self, PinnedSnapshot};
use crate::store::Store;
use crate::time::text;
use crate::writer::Writer;
use proto::keys::Row;
use proto::{Key, KeyRange};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tables::Prefix;
use truetime::Timestamp;
use txn::client::{Client, Snapshot};

/// Backup options.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// The universe id.
    pub universe: String,
    /// The backup timestamp. `None` means the current time or, if the folder holds an unfinished
    /// backup, that backup's timestamp.
    pub at: Option<Timestamp>,
    /// The base's folder, for an incremental backup.
    pub since: Option<PathBuf>,
    /// Whether to discard an unfinished backup in the folder.
    pub restart: bool,
}

/// The progress of a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Rows read by this process.
    pub rows: u64,
    /// Size of the backup so far, in bytes.
    pub bytes: u64,
}

/// How a backup is written.
pub struct Output {
    /// The store of the backup and its base.
    pub store: Arc<dyn Store>,
    /// Size at which a part is closed, in bytes.
    pub part_bytes: usize,
    /// Whether parts are compressed.
    pub compresses: bool,
    /// Whether an incremental backup keeps every version (Y10).
    pub keeps_history: bool,
    /// Whether the users are saved.
    pub saves_users: bool,
}

impl Output {
    /// An output without compression, history and users.
    pub fn plain(store: Arc<dyn Store>) -> Output {
        let part_bytes = PART_BYTES;
        Output { store, part_bytes, compresses: false, keeps_history: false, saves_users: false }
    }

    /// The extras of a backup of this snapshot: of all databases, or `only` of one.
    pub(crate) async fn extras(
        &self,
        client: &Client,
        snapshot: &Snapshot,
        only: Option<Prefix>,
    ) -> Result<Extras> {
        let all = source::settings(client, snapshot).await?;
        let settings = only.map_or(all.clone(), |database| all.of_database(database, database));
        let (is_compressed, has_history) = (self.compresses, self.keeps_history);
        let found = source::users(client, snapshot).await?;
        let text = |row: &Row| (hex::encode(&row.key), String::from_utf8_lossy(&row.value).into());
        let users = found.iter().filter(|_| self.saves_users).map(text).collect();
        Ok(Extras {
            is_compressed,
            has_history,
            is_salvaged: false,
            is_protected: !found.is_empty(),
            users,
            settings,
        })
    }
}

/// Writes a backup to a folder of `output`, or resumes an unfinished one there. It is safe to
/// interrupt at any point, including by dropping the future.
///
/// With a `name`, it saves only the database that has this name at the backup's timestamp. The
/// base, if any, must then be a backup of the same database.
///
/// # Errors
/// See [`BackupError`]; [`BackupError::Catalog`] if the database does not exist.
pub async fn back_up_to(
    output: &Output,
    client: &Client,
    catalog: &Catalog,
    wanted: &Wanted,
    name: Option<&str>,
    path: &Path,
    on_progress: &(dyn Fn(Progress) + Sync),
) -> Result<Manifest> {
    let universe =
        name.map_or(wanted.universe.clone(), |name| database::identity(&wanted.universe, name));
    let wanted = &Wanted { universe, ..wanted.clone() };
    let open = |folder| Chain::open(output.store.clone(), folder);
    let base = wanted.since.as_deref().map(open).transpose()?;
    if let Some(base) = &base {
        base.glance()?;
    }
    let folder = Folder::lock(path, &*output.store)?;
    let unfinished = resumable(client, &folder, wanted.restart).await?;
    let continues = unfinished.is_some();
    let UnfinishedBackup { about, mut parts } = match unfinished {
        Some(unfinished) => check_unfinished(unfinished, wanted, base.as_ref(), path)?,
        None => UnfinishedBackup {
            about: begin(&*output.store, client, catalog, wanted, name, base.as_ref()).await?,
            parts: Vec::new(),
        },
    };
    let remembers = match &base {
        Some(base) => source::has_mark(client, base.about()).await?,
        None => false,
    };
    let history = base.as_ref().filter(|_| output.keeps_history);
    let since = history.map(|base| base.about().timestamp);
    let gone = || history_is_gone(history.map_or(path, |base| &base.links()[0].folder));
    if output.keeps_history && !remembers {
        return Err(gone());
    }
    let pinned = PinnedSnapshot::pin(client, &about, since.unwrap_or(about.timestamp), continues);

    let mut pinned = match pinned.await {
        Err(BackupError::TooOld { .. }) if since.is_some() => return Err(gone()),
        pinned => pinned?,
    };
    let keys = database::keys(client, name, about.timestamp).await?;
    let extras =
        output.extras(client, &pinned.snapshot, name.map(|_| Prefix::of(&keys.start))).await?;
    // Parts that were written with other options are written again.
    let is_same = |part: &&Part| part.file.trim_start_matches(|c| c != '.') == extras.extension();
    parts.truncate(parts.iter().take_while(is_same).count());

    let manifest = Manifest { about, parts, extras };
    let mut writer = Writer::new(&folder, catalog, keys, manifest, output.part_bytes);
    writer.has_journal = true;
    let mut difference = base.as_ref().map(|base| Difference::to(base, remembers));
    let written = async {
        folder.begin(&writer.manifest.about, &writer.manifest.parts)?;
        let mut rows = 0;
        while let Some(range) = writer.next_range() {
            let snapshot = &pinned.snapshot;
            let found = match (since, &mut difference) {
                (Some(since), _) => {
                    difference::history(client, snapshot, &range, since).await?.ok_or_else(gone)?
                }
                (None, Some(difference)) => difference.read(client, snapshot, &range).await?,
                (None, None) => source::page(client, snapshot, &range).await?.into(),
            };
            rows += found.read;
            writer.add(range, found)?;
            on_progress(Progress { rows, bytes: writer.bytes() });
            pinned.renew().await?;
        }
        source::write_mark(client, &writer.manifest.about).await?;
        folder.finish(&writer.manifest)
    };
    let written = written.await;
    if writer.manifest.parts.is_empty()
        || matches!(written, Ok(()) | Err(BackupError::Taken { .. }))
    {
        pinned.release().await;
    }
    written.map(|()| writer.manifest)
}

/// Returns the unfinished backup in a folder, unless it is discarded. One without a part may have
/// lost its pin, and is always discarded.
async fn resumable(
    client: &Client,
    folder: &Folder<'_>,
    restart: bool,
) -> Result<Option<UnfinishedBackup>> {
    match folder.unfinished() {
        Ok(Some(found)) if restart || found.parts.is_empty() => {
            source::release_pin(client, &found.about).await;
            Ok(None)
        }
        Err(_) if restart => Ok(None),
        found => found,
    }
}

/// The error for a base since which the universe may not have every version.
pub(crate) fn history_is_gone(base: &Path) -> BackupError {
    let what = "the universe no longer has every version since then, so --history would have gaps";
    BackupError::WrongBase { folder: base.to_owned(), what: what.into() }
}

/// Creates the identity of a new backup.
async fn begin(
    store: &dyn Store,
    client: &Client,
    catalog: &Catalog,
    wanted: &Wanted,
    name: Option<&str>,
    base: Option<&Chain>,
) -> Result<About> {
    let timestamp = match wanted.at {
        Some(at) => at,
        None => source::now(client)?.timestamp(),
    };
    let universe = wanted.universe.clone();
    let mark = client.unique();
    let keys = database::keys(client, name, timestamp).await?;
    let level = level::needed(client, catalog, &keys, timestamp).await?;
    let Some(base) = base else {
        return Ok(About { universe, timestamp, mark, base: None, level });
    };
    let folder = &base.links()[0].folder;
    let wrong = |what| Err(BackupError::WrongBase { folder: folder.clone(), what });
    if base.about().universe != universe {
        return wrong(format!(
            "it belongs to universe {}, not to {universe}",
            base.about().universe
        ));
    }
    if base.about().timestamp >= timestamp {
        let base = text(base.about().timestamp);
        let this = text(timestamp);
        return wrong(format!("its timestamp {base} is not before {this}"));
    }
    if name.is_some() && has_other_keys(base, &keys)? {
        return wrong("it has an earlier database with this name, which was dropped".into());
    }
    let folder = store.absolute(folder);
    // JSON needs valid Unicode, so invalid bytes in the path are replaced. The base can then still
    // be found if it is next to the backup.
    let folder = PathBuf::from(folder.to_string_lossy().into_owned());
    let base = Some(Base { timestamp: base.about().timestamp, folder });
    Ok(About { universe, timestamp, mark, base, level })
}

/// Returns whether the rows of a single-database backup lie outside `keys`. If so, the backup
/// belongs to a database with a different key prefix.
fn has_other_keys(backup: &Chain, keys: &KeyRange) -> Result<bool> {
    let first = backup.rows_from(&Key::new()).next().transpose()?;
    Ok(first.is_some_and(|first| !keys.contains(&first.key)))
}

/// Returns the unfinished backup if it matches the options.
fn check_unfinished(
    unfinished: UnfinishedBackup,
    wanted: &Wanted,
    base: Option<&Chain>,
    folder: &Path,
) -> Result<UnfinishedBackup> {
    let words = |universe: &str, at: Timestamp, base: Option<Timestamp>| {
        let base = base.map_or("in full".into(), |base| format!("since {}", text(base)));
        format!("of universe {universe} at {}, {base}", text(at))
    };
    let About { universe, timestamp, base: its_base, .. } = &unfinished.about;
    let was = words(universe, *timestamp, its_base.as_ref().map(|base| base.timestamp));
    let at = wanted.at.unwrap_or(*timestamp);
    let is = words(&wanted.universe, at, base.map(|base| base.about().timestamp));
    if was == is {
        Ok(unfinished)
    } else {
        Err(BackupError::OtherBegun { folder: folder.to_owned(), begun: was, wanted: is })
    }
}
