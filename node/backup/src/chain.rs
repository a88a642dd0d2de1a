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

use crate::error::{BackupError, Result};
use crate::folder::{check_sizes, manifest, read_part};
use crate::manifest::{About, Extras, Manifest};
use crate::part::Record;
use crate::plants;
use crate::store::Store;
use crate::time::{span_text, text};
use proto::keys::Row;
use proto::plant::has_fault;
use proto::retired;
use proto::{Key, KeyRange};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::iter::Peekable;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::vec::IntoIter;
use truetime::Timestamp;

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
    /// The identity of the state that the chain shows.
    about: About,
    /// The backups, starting with the newest and ending with the full backup. Never empty.
    links: Vec<Link>,
    store: Arc<dyn Store>,
}

impl Chain {
    /// Reads the manifests of a backup and its bases. Looks for each base in its original
    /// folder, and in the folders next to the backup.
    ///
    /// # Errors
    /// If the folder has no backup, or if a base is missing or damaged.
    pub fn open(store: Arc<dyn Store>, folder: &Path) -> Result<Chain> {
        let manifest = manifest(&*store, folder)?;
        let about = manifest.about.clone();
        let mut links = vec![Link { folder: folder.to_owned(), manifest }];
        while let Some(base) = find_base(&*store, &links[links.len() - 1])? {
            links.push(base);
        }
        Ok(Chain { about, links, store })
    }

    /// Returns the state at an earlier time (Y10).
    ///
    /// # Errors
    /// The time is not among the [restorable ones](Self::times).
    pub fn at(mut self, at: Timestamp) -> Result<Chain> {
        let times = self.times();
        if !times.iter().any(|times| times.contains(&at)) {
            return Err(outside(at, &times));
        }
        let later =
            self.links.iter().take_while(|link| link.manifest.about.timestamp >= at).count();
        self.links.drain(..later - 1);
        // Users have no history, so those of the last backup before that time count.
        if let [newest, base, ..] = &mut self.links[..]
            && at < newest.manifest.about.timestamp
            && !base.manifest.extras.users.is_empty()
        {
            newest.manifest.extras.users.clone_from(&base.manifest.extras.users);
        }
        let levels = self.links.iter().map(|link| link.manifest.about.level);
        let level = levels.max().unwrap_or(self.about.level);
        self.about = About { timestamp: at, level, ..self.links[0].manifest.about.clone() };
        Ok(self)
    }

    /// The times that can be restored, oldest first.
    pub fn times(&self) -> Vec<RangeInclusive<Timestamp>> {
        let mut times: Vec<RangeInclusive<Timestamp>> = Vec::new();
        for Link { manifest: Manifest { about, extras, .. }, .. } in self.links.iter().rev() {
            let end = about.timestamp;
            let start = times.pop_if(|_| extras.has_history).map_or(end, |before| *before.start());
            times.push(start..=end);
        }
        times
    }

    /// Lets a restore leave out the placements.
    pub fn forget_placements(&mut self) {
        let settings = &mut self.links[0].manifest.extras.settings;
        *settings = settings.without_placements();
    }

    /// The extras of the newest backup.
    pub fn extras(&self) -> &Extras {
        &self.links[0].manifest.extras
    }

    /// Returns the backup's universe, timestamp and base.
    pub fn about(&self) -> &About {
        &self.about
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
                read_part(&*self.store, &link.folder, part, &link.manifest.extras)?;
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
        // The marker of a table lies before its rows.
        let marker = retired::table_of(start)
            .map(retired::marker)
            .filter(|marker| marker < start && !proto::directory::is_of_system(start));
        let first = marker.as_ref().unwrap_or(start);
        let cursors = (0..self.links.len()).map(|index| Cursor::new(self, index, first));
        Rows {
            start: start.clone(),
            cursors: cursors.collect(),
            heads: BinaryHeap::new(),
            unread: (0..self.links.len()).collect(),
        }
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

/// The error for a time that a backup cannot restore.
pub(crate) fn outside(at: Timestamp, times: &[RangeInclusive<Timestamp>]) -> BackupError {
    let times = Vec::from_iter(times.iter().map(span_text)).join(", ");
    BackupError::Catalog(format!(
        "the backup does not have the state at {}; it has {times}",
        text(at)
    ))
}

fn find_base(store: &dyn Store, link: &Link) -> Result<Option<Link>> {
    let About { universe, timestamp, base, .. } = &link.manifest.about;
    let Some(base) = base else { return Ok(None) };
    let fits = |found: &Manifest| {
        (&found.about.universe, found.about.timestamp) == (universe, base.timestamp)
    };
    let here = store.absolute(&link.folder);
    // A chain that has moved as a whole needs no search.
    let moved = base.folder.file_name().map(|name| here.with_file_name(name));
    if let Some(folder) = moved.filter(|folder| *folder != base.folder)
        && let Ok(manifest) = manifest(store, &folder)
        && fits(&manifest)
    {
        return Ok(Some(Link { folder, manifest }));
    }
    let was = match manifest(store, &base.folder) {
        Ok(manifest) if fits(&manifest) => {
            return Ok(Some(Link { folder: base.folder.clone(), manifest }));
        }
        // A store that fails is not searched, so that the message names the cause.
        Err(error @ BackupError::File { .. }) if here.parent() == base.folder.parent() => {
            return Err(error);
        }
        was => was,
    };
    let mut damaged = was.err().filter(|error| matches!(error, BackupError::Damaged { .. }));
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
    chain: &'a Chain,
    /// The index of its link.
    index: usize,
    next_part: usize,
    rows: Peekable<IntoIter<Record>>,
    start: Key,
    /// Number of rows that have been read or skipped. Rows below `start` are skipped.
    seen: u64,
}

impl<'a> Cursor<'a> {
    fn new(chain: &'a Chain, index: usize, start: &Key) -> Cursor<'a> {
        let link = &chain.links[index];
        let next_part = link.manifest.parts.partition_point(|part| part.is_before(start));
        let seen = link.manifest.parts[..next_part].iter().map(|part| part.rows).sum();
        let rows = Vec::new().into_iter().peekable();
        Cursor { chain, index, next_part, rows, start: start.clone(), seen }
    }

    fn peek(&mut self) -> Result<Option<&Key>> {
        while self.rows.peek().is_none() {
            let link = &self.chain.links[self.index];
            let extras = &link.manifest.extras;
            let Some(part) = link.manifest.parts.get(self.next_part) else { return Ok(None) };
            self.next_part += 1;
            if part.rows == 0 {
                continue;
            }
            let mut rows = read_part(&*self.chain.store, &link.folder, part, extras)?;
            rows.drain(..rows.partition_point(|row| row.key < self.start));
            if extras.has_history {
                // Keep the newest version of each key up to the chain's time.
                rows.retain(|row| row.written <= self.chain.about.timestamp);
                rows.reverse();
                rows.dedup_by(|older, newer| older.key == newer.key);
                rows.reverse();
            }
            self.seen += part.rows - rows.len() as u64;
            self.rows = rows.into_iter().peekable();
        }
        Ok(self.rows.peek().map(|row| &row.key))
    }

    /// Skips the rows below `key`. Parts that lie entirely below `key` are not read, and no part is
    /// read twice.
    fn skip_to(&mut self, key: &Key) {
        if *key <= self.start {
            return;
        }
        let later = Cursor::new(self.chain, self.index, key);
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
    /// The next key of each cursor with its index, smallest first.
    heads: BinaryHeap<Reverse<(Key, usize)>>,
    /// The cursors whose next key is not in `heads` yet.
    unread: Vec<usize>,
    /// The first key to return.
    start: Key,
}

impl Rows<'_> {
    /// Returns how many of the rows counted by [`Chain::rows`] have been read or skipped.
    pub fn seen(&self) -> u64 {
        self.cursors.iter().map(|cursor| cursor.seen).sum()
    }

    /// Skips the rows below `key`.
    pub(crate) fn skip_to(&mut self, key: &Key) {
        self.skip_from(0, key);
    }

    /// Skips the rows below `key` in one backup and its bases.
    fn skip_from(&mut self, link: usize, key: &Key) {
        self.cursors[link..].iter_mut().for_each(|cursor| cursor.skip_to(key));
        self.heads.clear();
        self.unread = (0..self.cursors.len()).collect();
    }

    fn first_key(&mut self) -> Result<Option<Key>> {
        while let Some(&index) = self.unread.last() {
            self.heads.extend(self.cursors[index].peek()?.map(|key| Reverse((key.clone(), index))));
            self.unread.pop();
        }
        Ok(self.heads.peek().map(|Reverse((key, _))| key.clone()))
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
            let (mut newest, mut newest_with_row) = (None, None);
            while let Some(head) = self.heads.peek_mut().filter(|head| head.0.0 == first) {
                let Reverse((_, index)) = PeekMut::pop(head);
                let record = self.cursors[index].next_if(&first);
                newest_with_row = newest_with_row
                    .or(record.as_ref().and_then(|of| of.value.as_ref()).map(|_| index));
                newest = newest.or(record);
                self.unread.push(index);
            }
            if let Some((range, link)) = retired::range_of(&first).zip(newest_with_row) {
                // No later backup has deletions for these rows (Z13).
                if !has_fault(plants::RESTORE_REVIVES) {
                    self.skip_from(link, &range.end);
                }
            } else if first < self.start {
                self.skip_to(&self.start.clone());
            } else if let Some(row) = newest.filter(|row| row.value.is_some()) {
                return Some(Ok(row));
            }
        }
    }
}
