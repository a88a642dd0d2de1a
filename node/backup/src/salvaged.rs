//! Writes a backup of rows that were read from the disks of stopped servers (Y7).

use crate::catalog::Catalog;
use crate::error::Result;
use crate::folder::Folder;
use crate::manifest::{About, Extras, Manifest};
use crate::part::PART_BYTES;
use crate::store::Store;
use crate::writer::Writer;
use proto::keys::prefix_end;
use proto::{KeyRange, Page, root_rows};
use std::path::Path;
use tables::databases::{RETENTION_DEFAULT, StoredSettings};
use truetime::Timestamp;

/// Writes a full backup. `read` returns the first rows of a range. The manifest is written only
/// if `accept` then succeeds.
///
/// # Errors
/// See [`BackupError`](crate::BackupError).
pub fn write_salvaged(
    (store, path): (&dyn Store, &Path),
    catalog: &Catalog,
    (universe, timestamp): (&str, Timestamp),
    mut read: impl FnMut(&KeyRange) -> Result<Page>,
    accept: impl FnOnce() -> Result<()>,
) -> Result<Manifest> {
    let folder = Folder::lock(path, store)?;
    // Its own id keeps it from becoming the base of a backup.
    let universe = format!("{universe} (salvaged)");
    let about = About { universe, timestamp, mark: 0, base: None, level: proto::level::OLDEST };
    let start = root_rows::key(root_rows::USER, b"");
    let is_protected = !read(&KeyRange { end: prefix_end(&start), start })?.rows.is_empty();
    let mut rows: [Vec<_>; 5] = Default::default();
    for (rows, KeyRange { start, end }) in rows.iter_mut().zip(StoredSettings::ranges()) {
        let mut next = Some(start);
        while let Some(start) = next {
            let page = read(&KeyRange { start, end: end.clone() })?;
            rows.extend(page.rows);
            next = page.resume;
        }
    }
    let settings = StoredSettings::from_rows(&rows, RETENTION_DEFAULT)?;
    let extras = Extras {
        is_compressed: true,
        is_salvaged: true,
        is_protected,
        settings,
        ..Extras::default()
    };
    let manifest = Manifest { about, parts: Vec::new(), extras };
    let mut writer = Writer::new(&folder, catalog, KeyRange::all(), manifest, PART_BYTES);
    while let Some(range) = writer.next_range() {
        let page = read(&range)?;
        writer.add(range, page.into())?;
    }
    accept()?;
    folder.finish(&writer.manifest)?;
    Ok(writer.manifest)
}
