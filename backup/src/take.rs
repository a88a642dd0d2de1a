//! Takes a backup of a universe.
//!
//! All keys are read once, in ascending order, at one timestamp. The rows (all of them, or only the
//! changes since the [base](Difference)) are written to parts of bounded size.

use crate::catalog::Catalog;
use crate::chain::Chain;
use crate::database;
use crate::difference::Difference;
use crate::disk::Disk;
use crate::error::{BackupError, Result};
use crate::folder::{Folder, UnfinishedBackup};
use crate::level;
use crate::manifest::{About, Base, Manifest, Part};
use crate::part::{Draft, PART_BYTES, Record};
use crate::source::{self, PinnedSnapshot};
use crate::store::Store;
use crate::time::text;
use proto::{Key, KeyRange};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::Client;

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
#[doc(hidden)]
pub struct Output {
    /// The store of the backup and its base.
    pub store: Arc<dyn Store>,
    /// Size at which a part is closed, in bytes.
    pub part_bytes: usize,
}

/// Writes a backup to a folder, or resumes an unfinished one there. It is safe to interrupt at any
/// point, including by dropping the future.
///
/// # Errors
/// See [`BackupError`].
pub async fn back_up(
    client: &Client,
    catalog: &Catalog,
    wanted: &Wanted,
    folder: &Path,
    on_progress: &(dyn Fn(Progress) + Sync),
) -> Result<Manifest> {
    let output = Output { store: Arc::new(Disk), part_bytes: PART_BYTES };
    back_up_to(&output, client, catalog, wanted, None, folder, on_progress).await
}

/// Like [`back_up`], but backs up only the database that has the given name at the backup's
/// timestamp. The base, if any, must be a backup of the same database.
///
/// # Errors
/// See [`BackupError`]; [`BackupError::Catalog`] if the database does not exist.
pub async fn back_up_database(
    client: &Client,
    catalog: &Catalog,
    wanted: &Wanted,
    name: &str,
    folder: &Path,
    on_progress: &(dyn Fn(Progress) + Sync),
) -> Result<Manifest> {
    let output = Output { store: Arc::new(Disk), part_bytes: PART_BYTES };
    back_up_to(&output, client, catalog, wanted, Some(name), folder, on_progress).await
}

/// Writes a backup to `output`. `name` is the database to back up; `None` means all databases.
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
    let open = |folder| Chain::open_in(output.store.clone(), folder);
    let base = wanted.since.as_deref().map(open).transpose()?;
    if let Some(base) = &base {
        base.glance()?;
    }
    let folder = Folder::lock(path, &*output.store)?;
    let mut unfinished = folder.unfinished();
    if wanted.restart {
        if let Ok(Some(UnfinishedBackup { about, .. })) = unfinished {
            source::release_pin(client, &about).await;
        }
        unfinished = Ok(None);
    }
    let unfinished = unfinished?;
    let continues = unfinished.is_some();
    let UnfinishedBackup { about, parts } = match unfinished {
        Some(unfinished) => check_unfinished(unfinished, wanted, base.as_ref(), path)?,
        None => UnfinishedBackup {
            about: begin(&*output.store, client, catalog, wanted, name, base.as_ref()).await?,
            parts: Vec::new(),
        },
    };
    let mut pinned = PinnedSnapshot::pin(client, &about, continues).await?;
    let keys = database::keys(client, name, about.timestamp).await?;
    folder.begin(&about, &parts)?;

    let bytes = parts.iter().map(|part| part.bytes).sum();
    let mut writer =
        Writer { folder: &folder, about: &about, parts, bytes, draft: Draft::default(), output };
    let mut progress = Progress::default();
    let mut next = writer.next();
    let mut difference = match &base {
        Some(base) => Some(Difference::to(base, source::has_mark(client, base.about()).await?)),
        None => None,
    };
    while let Some(from) = next {
        let range = catalog.range_from(&from.max(keys.start.clone())).common(&keys);
        let range = range.expect("a part begins after the last key");
        let found = match &mut difference {
            Some(difference) => difference.read(client, &pinned.snapshot, &range).await?,
            None => source::page(client, &pinned.snapshot, &range).await?.into(),
        };
        progress.rows += found.read;
        let end = found.resume.unwrap_or(range.end);
        // After the last key to back up, use the empty key, which means "no end". The last part is
        // always unbounded, even if keys from other databases follow.
        let end = if keys.contains(&end) { end } else { Key::new() };
        next = (!end.is_empty()).then(|| end.clone());
        // Close the part where the catalog ends, so that table rows can be counted separately.
        let closes = end.is_empty() || end == catalog.range.end;
        writer.add(&found.records, end, closes)?;
        progress.bytes = writer.bytes + writer.draft.len() as u64;
        on_progress(progress);
        pinned.renew().await?;
    }
    source::write_mark(client, &about).await?;
    let manifest = Manifest { parts: writer.parts, about };
    folder.finish(&manifest)?;
    pinned.release().await;
    Ok(manifest)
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

/// Writes rows to parts.
struct Writer<'a> {
    folder: &'a Folder<'a>,
    about: &'a About,
    parts: Vec<Part>,
    /// Size of all finished parts, in bytes.
    bytes: u64,
    draft: Draft,
    output: &'a Output,
}

impl Writer<'_> {
    /// Returns the key at which the unfinished part starts, or `None` after the last part.
    fn next(&self) -> Option<Key> {
        match self.parts.last() {
            None => Some(Key::new()),
            Some(last) => (!last.to.is_empty()).then(|| last.to.clone()),
        }
    }

    /// Adds the rows for all keys up to `end`. If `closes` is set, the part ends at `end` even if
    /// it is not full.
    fn add(&mut self, records: &[Record], end: Key, closes: bool) -> Result<()> {
        records.iter().for_each(|record| self.draft.add(record));
        if closes || self.draft.len() >= self.output.part_bytes {
            let from = self.next().expect("a part after the last one");
            let draft = std::mem::take(&mut self.draft);
            let part = self.folder.add(self.about, self.parts.len() + 1, (from, end), &draft)?;
            self.bytes += part.bytes;
            self.parts.push(part);
        }
        Ok(())
    }
}
