//! Reads a backup and its bases (the earlier backups it depends on) as one set of rows.
//!
//! ```text
//!   full      a=1  b=1  c=1            as of Monday
//!   tuesday        b=2  c gone
//!   wednesday                d=4
//!             ───  ───       ───
//!             a=1  b=2       d=4       the rows on Wednesday
//! ```
//! Each backup is sorted by key, so the backups can be merged as they are read. If several backups
//! contain the same key, the newest one wins. At most one part per backup is held in memory.

use crate::disk::Disk;
use crate::error::{BackupError, Result};
use crate::folder::{check_sizes, manifest, read_part};
use crate::manifest::{About, Manifest};
use crate::part::Record;
use crate::store::Store;
use proto::keys::Row;
use proto::{Key, KeyRange};
use std::iter::Peekable;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::vec::IntoIter;

/// One backup in its folder.
#[derive(Clone, Debug)]
pub struct Link {
    /// The backup folder.
    pub folder: PathBuf,
    /// The manifest in this folder.
    pub manifest: Manifest,
}

/// A backup with all its bases.
#[derive(Clone, Debug)]
pub struct Chain {
    /// The backups, starting with the newest and ending with the full backup. Never empty.
    links: Vec<Link>,
    store: Arc<dyn Store>,
}

impl Chain {
    /// Reads the manifests of a backup and its bases. Looks for each base first in its original
    /// folder, then in the folders next to the backup.
    ///
    /// # Errors
    /// If the folder has no backup, or if a base is missing or damaged.
    pub fn open(folder: &Path) -> Result<Chain> {
        Chain::open_in(Arc::new(Disk), folder)
    }

    /// Like [`open`](Self::open), for a folder of any store.
    #[doc(hidden)]
    pub fn open_in(store: Arc<dyn Store>, folder: &Path) -> Result<Chain> {
        let mut links =
            vec![Link { folder: folder.to_owned(), manifest: manifest(&*store, folder)? }];
        while let Some(base) = find_base(&*store, &links[links.len() - 1])? {
            links.push(base);
        }
        Ok(Chain { links, store })
    }

    /// Returns the backup's universe, timestamp and base.
    pub fn about(&self) -> &About {
        &self.links[0].manifest.about
    }

    /// Returns the backups in the chain, newest first.
    pub fn links(&self) -> &[Link] {
        &self.links
    }

    /// Returns the total row count across all backups. A row is counted once for each backup that
    /// contains it.
    pub fn rows(&self) -> u64 {
        self.links.iter().map(|link| link.manifest.rows()).sum()
    }

    /// Returns the total size of the parts across all backups, in bytes.
    pub fn bytes(&self) -> u64 {
        self.links.iter().map(|link| link.manifest.bytes()).sum()
    }

    /// Checks that all files exist and have the right size. [`check`](Self::check) also verifies
    /// the checksums.
    ///
    /// # Errors
    /// Returns an error for the first missing or damaged file.
    pub fn glance(&self) -> Result<()> {
        for link in &self.links {
            check_sizes(&*self.store, &link.folder, &link.manifest.parts)?;
        }
        Ok(())
    }

    /// Reads all files and verifies their checksums. Calls `on_progress` with the size of each
    /// file.
    ///
    /// # Errors
    /// Returns an error for the first missing or damaged file.
    pub fn check(&self, mut on_progress: impl FnMut(u64)) -> Result<()> {
        for link in &self.links {
            for part in &link.manifest.parts {
                read_part(&*self.store, &link.folder, part)?;
                on_progress(part.bytes);
            }
        }
        Ok(())
    }

    /// Finds the part that contains `key` in each backup, and returns the smallest end key among
    /// those parts. Returns `None` if they are all unbounded.
    pub(crate) fn part_end(&self, key: &Key) -> Option<&Key> {
        let parts = self.links.iter().filter_map(|link| {
            let parts = &link.manifest.parts;
            parts.get(parts.partition_point(|part| part.is_before(key)))
        });
        parts.map(|part| &part.to).filter(|to| !to.is_empty()).min()
    }

    /// Returns the rows as of the backup's timestamp, starting at `start`.
    pub fn rows_from(&self, start: &Key) -> Rows<'_> {
        let cursor = |link| Cursor::new(&*self.store, link, start);
        Rows { cursors: self.links.iter().map(cursor).collect() }
    }

    /// Returns the rows in `range` as of the backup's timestamp. Errors name the missing or damaged
    /// file.
    pub fn rows_in<'a>(&'a self, range: &'a KeyRange) -> impl Iterator<Item = Result<Row>> + 'a {
        let is_inside = move |record: &Result<Record>| match record {
            Ok(record) => range.contains(&record.key),
            Err(_) => true,
        };
        // The value is always present, because `Rows` skips deleted rows.
        let row = |Record { key, value, written }: Record| Row {
            key,
            value: value.unwrap_or_default(),
            written,
        };
        self.rows_from(&range.start).take_while(is_inside).map(move |record| record.map(row))
    }
}

fn find_base(store: &dyn Store, link: &Link) -> Result<Option<Link>> {
    let About { universe, timestamp, base, .. } = &link.manifest.about;
    let Some(base) = base else { return Ok(None) };
    let fits = |found: &Manifest| {
        (&found.about.universe, found.about.timestamp) == (universe, base.timestamp)
    };
    let was = manifest(store, &base.folder);
    let was = match was {
        Ok(manifest) if fits(&manifest) => {
            return Ok(Some(Link { folder: base.folder.clone(), manifest }));
        }
        was => was,
    };
    let mut damaged = was.err().filter(|error| matches!(error, BackupError::Damaged { .. }));
    let here = store.absolute(&link.folder);
    let beside = here.parent().and_then(|parent| store.list(parent).ok());
    for folder in beside.into_iter().flatten().map(|(name, _)| here.with_file_name(name)) {
        match manifest(store, &folder) {
            Ok(manifest) if fits(&manifest) => {
                return Ok(Some(Link { folder, manifest }));
            }
            Err(error @ BackupError::Damaged { .. }) => damaged = damaged.or(Some(error)),
            _ => {}
        }
    }
    // The base was not found. If the search came across a damaged manifest, report that instead,
    // because its folder may hold the base.
    Err(damaged.unwrap_or_else(|| BackupError::MissingBase {
        folder: link.folder.clone(),
        timestamp: *timestamp,
        base: base.timestamp,
        was_in: base.folder.clone(),
    }))
}

/// Reads one backup's rows in key order, one part at a time.
struct Cursor<'a> {
    store: &'a dyn Store,
    link: &'a Link,
    next_part: usize,
    rows: Peekable<IntoIter<Record>>,
    start: Key,
    /// Number of rows that have been read or skipped. Rows below `start` are skipped.
    seen: u64,
}

impl<'a> Cursor<'a> {
    fn new(store: &'a dyn Store, link: &'a Link, start: &Key) -> Cursor<'a> {
        let next_part = link.manifest.parts.partition_point(|part| part.is_before(start));
        let seen = link.manifest.parts[..next_part].iter().map(|part| part.rows).sum();
        let rows = Vec::new().into_iter().peekable();
        Cursor { store, link, next_part, rows, start: start.clone(), seen }
    }

    fn peek(&mut self) -> Result<Option<&Key>> {
        while self.rows.peek().is_none() {
            let Some(part) = self.link.manifest.parts.get(self.next_part) else { return Ok(None) };
            let mut rows = read_part(self.store, &self.link.folder, part)?;
            let before = rows.partition_point(|row| row.key < self.start);
            rows.drain(..before);
            self.seen += before as u64;
            self.rows = rows.into_iter().peekable();
            self.next_part += 1;
        }
        Ok(self.rows.peek().map(|row| &row.key))
    }

    /// Skips the rows below `key`. Parts that lie entirely below `key` are not read, and no part is
    /// read twice.
    fn skip_to(&mut self, key: &Key) {
        let later = Cursor::new(self.store, self.link, key);
        if later.next_part >= self.next_part {
            *self = later;
        }
        while self.rows.next_if(|row| row.key < *key).is_some() {
            self.seen += 1;
        }
    }

    fn next_if(&mut self, key: &Key) -> Option<Record> {
        let row = self.rows.next_if(|row| row.key == *key);
        self.seen += u64::from(row.is_some());
        row
    }
}

/// The rows of a [`Chain`], sorted by key, excluding deleted rows.
pub struct Rows<'a> {
    /// One cursor per backup, newest first.
    cursors: Vec<Cursor<'a>>,
}

impl Rows<'_> {
    /// Returns how many of the rows counted by [`Chain::rows`] have been read or skipped.
    pub fn seen(&self) -> u64 {
        self.cursors.iter().map(|cursor| cursor.seen).sum()
    }

    /// Skips the rows below `key`.
    pub(crate) fn skip_to(&mut self, key: &Key) {
        self.cursors.iter_mut().for_each(|cursor| cursor.skip_to(key));
    }

    fn first_key(&mut self) -> Result<Option<Key>> {
        let mut first: Option<Key> = None;
        for cursor in &mut self.cursors {
            if let Some(key) = cursor.peek()?
                && first.as_ref().is_none_or(|first| key < first)
            {
                first = Some(key.clone());
            }
        }
        Ok(first)
    }
}

impl Iterator for Rows<'_> {
    /// A row, or an error that names the missing or damaged file.
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Result<Record>> {
        loop {
            let first = match self.first_key() {
                Ok(first) => first?,
                Err(error) => return Some(Err(error)),
            };
            let same = self.cursors.iter_mut().filter_map(|cursor| cursor.next_if(&first));
            let newest = same.reduce(|newest, _| newest);
            if let Some(row) = newest.filter(|row| row.value.is_some()) {
                return Some(Ok(row));
            }
        }
    }
}
