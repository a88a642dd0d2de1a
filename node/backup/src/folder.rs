//! The backup folder.
//!
//! ```text
//! backup.json       the manifest; written last, so it marks a complete backup
//! part-000001 …     rows, in the order of keys
//! journal           only during the backup: its description, and a line for each earlier part
//! part-000001.MARK  only during the backup: the line for a part that is younger than the journal
//! *.new             a file that is being written
//! ```
//! Each part is recorded after it is stored. A process can therefore be killed at any moment, and
//! the next one resumes after the last recorded part. The lines are read up to the first that is
//! damaged, or that refers to a part that is missing or has the wrong size.
//!
//! A store without claims cannot keep a second writer out. There, a part's name also has the
//! backup's mark and the start of its checksum, so no writer replaces another's rows. The first
//! manifest counts, and only its writer removes files.

use crate::disk::NEW;
use crate::error::{BackupError, Result, on};
use crate::manifest::{About, Extras, Manifest, Part};
use crate::part::{Draft, Record, decode, expand};
use crate::seal;
use crate::store::Store;
use proto::Key;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

const MANIFEST: &str = "backup.json";
const JOURNAL: &str = "journal";
const PART: &str = "part-";

/// The folder for a backup in progress, locked by this process.
pub(crate) struct Folder<'a> {
    path: PathBuf,
    store: &'a dyn Store,
    _claim: Box<dyn Send + Sync>,
}

/// The progress that an earlier process recorded in the journal.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct UnfinishedBackup {
    pub about: About,
    pub parts: Vec<Part>,
}

impl<'a> Folder<'a> {
    /// Locks a folder for this process. Creates the folder if necessary.
    ///
    /// # Errors
    /// If the folder contains a finished backup or other files, or if another process has locked
    /// it.
    pub fn lock(path: &Path, store: &'a dyn Store) -> Result<Folder<'a>> {
        let claim = store.claim(path)?;
        let taken = |what: String| Err(BackupError::Taken { folder: path.to_owned(), what });
        let files = on(path, "read", store.list(path))?;
        if files.contains_key(OsStr::new(MANIFEST)) {
            return Err(finished_already(path));
        }
        for name in files.keys().map(|name| name.to_string_lossy()) {
            let plain = name.strip_suffix(&format!(".{NEW}")).unwrap_or(&name);
            let ours =
                plain.starts_with(PART) || [MANIFEST, JOURNAL, "lost+found"].contains(&plain);
            // Tools mark folders with such files, for example `.keep` and `.DS_Store`.
            let is_marker = name.starts_with('.') || name.ends_with("_$folder$");
            if !ours && !is_marker {
                return taken(format!("other files: {name}"));
            }
        }
        Ok(Folder { path: path.to_owned(), store, _claim: claim })
    }

    /// Reads the progress of an unfinished backup.
    ///
    /// # Errors
    /// If the journal cannot be read, or its first line is damaged.
    pub fn unfinished(&self) -> Result<Option<UnfinishedBackup>> {
        let file = self.path.join(JOURNAL);
        let text = match self.store.get(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => on(&file, "read", text)?,
        };
        let mut lines = text.split_inclusive(|byte| *byte == b'\n');
        let about = seal::open(lines.next().unwrap_or_default());
        let about = about.map_err(|what| BackupError::Journal { file, what })?;
        let sizes = on(&self.path, "read", self.store.list(&self.path))?;
        let mut parts: Vec<Part> = Vec::new();
        loop {
            let note = || self.store.get(&self.path.join(note_name(&about, parts.len() + 1))).ok();
            let line = lines.next().map(<[u8]>::to_vec).or_else(note);
            let follows = |part: &Part| {
                sizes.get(OsStr::new(&part.file)) == Some(&part.bytes)
                    && parts.last().is_none_or(|last| last.to == part.from)
            };
            match line.and_then(|line| seal::open(&line).ok()).filter(follows) {
                Some(part) => parts.push(part),
                None => return Ok(Some(UnfinishedBackup { about, parts })),
            }
        }
    }

    /// Starts a journal with the parts that are already finished.
    pub fn begin(&self, about: &About, parts: &[Part]) -> Result<()> {
        let parts = parts.iter().map(seal::line);
        let lines: String = std::iter::once(seal::line(about)).chain(parts).collect();
        self.write_whole(JOURNAL, lines.as_bytes())
    }

    /// Writes a part. Parts are numbered from 1.
    pub fn add(
        &self,
        about: &About,
        extras: &Extras,
        number: usize,
        range: (Key, Key),
        draft: &Draft,
    ) -> Result<Part> {
        let compressed = extras.is_compressed.then(|| draft.compressed()).transpose();
        let compressed = on(&self.path, "compressed", compressed)?;
        let bytes = compressed.as_deref().unwrap_or(draft.bytes());

        let (rows, sha256) = (draft.rows(), seal::sha256(bytes));
        let mut file = format!("{PART}{number:06}");
        if !self.store.has_claims(&self.path) {
            file += &format!("-{:016x}{}", about.mark, &sha256[..16]);
        }
        file += &extras.extension();
        self.write_whole(&file, bytes)?;
        Ok(Part { file, from: range.0, to: range.1, rows, bytes: bytes.len() as u64, sha256 })
    }

    /// Records a part, so that another process can continue after it.
    pub fn record(&self, about: &About, number: usize, part: &Part) -> Result<()> {
        self.write_whole(&note_name(about, number), seal::line(part).as_bytes())
    }

    /// Writes the manifest, which completes a backup without a journal.
    pub fn seal(&self, manifest: &Manifest) -> Result<()> {
        let file = self.path.join(MANIFEST);
        // Some services ignore the condition of `create`.
        if !self.store.has_claims(&self.path) && self.names()?.contains(MANIFEST) {
            return Err(finished_already(&self.path));
        }
        match self.store.create(&file, manifest.sealed().as_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Err(finished_already(&self.path))
            }
            created => on(&file, "written", created),
        }
    }

    /// Completes the backup: writes the manifest, and removes the journal.
    pub fn finish(&self, manifest: &Manifest) -> Result<()> {
        if !self.store.has_claims(&self.path) {
            self.seal(manifest)?;
            // The backup is whole, also in a store that lets nobody delete.
            let _ = self.remove_unlisted(manifest).and_then(|()| self.remove(JOURNAL));
            return check_sizes(self.store, &self.path, &manifest.parts);
        }
        self.begin(&manifest.about, &manifest.parts)?;
        self.remove_unlisted(manifest)?;
        self.seal(manifest)?;
        self.remove(JOURNAL)
    }

    /// Removes the notes, and the parts of other processes.
    fn remove_unlisted(&self, manifest: &Manifest) -> Result<()> {
        let listed = BTreeSet::from_iter(manifest.parts.iter().map(|part| part.file.clone()));
        self.names()?
            .difference(&listed)
            .filter(|name| name.starts_with(PART))
            .try_for_each(|name| self.remove(name))
    }

    fn names(&self) -> Result<BTreeSet<String>> {
        let files = on(&self.path, "read", self.store.list(&self.path))?;
        Ok(files.keys().map(|name| name.to_string_lossy().into_owned()).collect())
    }

    fn write_whole(&self, name: &str, bytes: &[u8]) -> Result<()> {
        let file = self.path.join(name);
        on(&file, "written", self.store.put(&file, bytes))
    }

    fn remove(&self, name: &str) -> Result<()> {
        let file = self.path.join(name);
        on(&file, "removed", self.store.delete(&file))
    }
}

fn finished_already(folder: &Path) -> BackupError {
    BackupError::Taken { folder: folder.to_owned(), what: "a finished backup already".into() }
}

/// The name of the file that records a part. The mark keeps it apart from those of a discarded
/// backup.
fn note_name(about: &About, number: usize) -> String {
    format!("{PART}{number:06}.{:016x}", about.mark)
}

/// Reads the manifest of the backup in a folder.
///
/// # Errors
/// If the manifest is missing or damaged.
pub(crate) fn manifest(store: &dyn Store, folder: &Path) -> Result<Manifest> {
    let file = folder.join(MANIFEST);
    let text = match store.get(&file) {
        Err(error) if is_absent(&error) => {
            let unfinished = store.get(&folder.join(JOURNAL)).is_ok();
            return Err(BackupError::None { folder: folder.to_owned(), unfinished });
        }
        Err(error) if fails_alone(store, folder, &error) => {
            return on(&file, "read", Err(io::Error::new(io::ErrorKind::InvalidData, error)));
        }
        text => on(&file, "read", text)?,
    };
    let checked = seal::open(&text).and_then(|found: Manifest| found.check().map(|()| found));
    checked.map_err(|what| BackupError::Damaged { file, what })
}

/// Whether an error means that a path does not exist. A file may be in the place of its folder.
pub(crate) fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Whether the manifest stays unreadable, although a part beside it can be read. Neither the store
/// nor the key is then at fault.
fn fails_alone(store: &dyn Store, folder: &Path, error: &io::Error) -> bool {
    // `Other` is a time-out or a failure of a service. `InvalidData` is known to be damage.
    if matches!(error.kind(), io::ErrorKind::Other | io::ErrorKind::InvalidData) {
        return false;
    }
    let files = store.list(folder).unwrap_or_default();
    let part =
        files.iter().find(|(name, size)| name.to_string_lossy().starts_with(PART) && **size > 0);
    part.is_some_and(|(name, _)| store.get(&folder.join(name)).is_ok())
        && store.get(&folder.join(MANIFEST)).is_err()
}

/// Removes the files of a backup, its manifest first, and then its folder.
pub(crate) fn remove(store: &dyn Store, folder: &Path) -> Result<()> {
    let files = match store.list(folder) {
        Err(error) if is_absent(&error) => return Ok(()),
        files => on(folder, "read", files)?,
    };
    let names = files.keys().map(|name| name.to_string_lossy());
    // The names are sorted, so the manifest comes first.
    for name in
        names.filter(|name| [MANIFEST, JOURNAL, PART].iter().any(|ours| name.starts_with(ours)))
    {
        let file = folder.join(&*name);
        on(&file, "removed", store.delete(&file))?;
    }
    on(folder, "removed", store.delete_folder(folder))
}

/// Checks that all parts exist and have the right size.
///
/// # Errors
/// If a part is missing or has the wrong size.
pub(crate) fn check_sizes(store: &dyn Store, folder: &Path, parts: &[Part]) -> Result<()> {
    let sizes = on(folder, "read", store.list(folder))?;
    parts.iter().try_for_each(|part| {
        let file = folder.join(&part.file);
        match sizes.get(OsStr::new(&part.file)) {
            Some(size) => has_length(&file, *size, part),
            None => Err(BackupError::Missing { file }),
        }
    })
}

fn has_length(file: &Path, bytes: u64, part: &Part) -> Result<()> {
    if bytes == part.bytes {
        return Ok(());
    }
    let what = format!("it has {bytes} bytes instead of {}", part.bytes);
    Err(BackupError::Damaged { file: file.to_owned(), what })
}

/// Reads a part and verifies its checksum.
///
/// # Errors
/// If the part is missing or damaged.
pub(crate) fn read_part(
    store: &dyn Store,
    folder: &Path,
    part: &Part,
    extras: &Extras,
) -> Result<Vec<Record>> {
    let file = folder.join(&part.file);
    let bytes = match store.get(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(BackupError::Missing { file });
        }
        bytes => on(&file, "read", bytes)?,
    };
    let damaged = |what: String| Err(BackupError::Damaged { file: file.clone(), what });
    has_length(&file, bytes.len() as u64, part)?;
    if seal::sha256(&bytes) != part.sha256 {
        return damaged("the checksum is wrong".into());
    }
    let bytes = if extras.is_compressed { expand(&bytes) } else { Some(bytes) };
    match bytes.and_then(|bytes| decode(bytes.into(), extras.has_history)) {
        Some(records) if records.len() as u64 == part.rows => Ok(records),
        _ => damaged("the rows cannot be decoded".into()),
    }
}
