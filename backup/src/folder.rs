//! The backup folder.
//!
//! ```text
//! backup.json       the manifest; written last, so it marks a complete backup
//! part-000001 …     rows, in the order of keys
//! journal           only during the backup: its description, and a line for each finished part
//! *.new             a file that is being written
//! ```
//! Every file is written as `*.new`, synced and then renamed. If the file is a part, it is then
//! recorded in the journal. A process can therefore be killed at any moment, and the next one
//! resumes after the last recorded part. The journal is read up to the first line that is
//! incomplete or damaged, or that refers to a part that is missing or has the wrong size.

use crate::disk::{Disk, create_folder};
use crate::error::{BackupError, Result, on};
use crate::manifest::{About, Manifest, Part};
use crate::part::{Draft, Record, decode};
use crate::seal;
use proto::Key;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

const MANIFEST: &str = "backup.json";
const JOURNAL: &str = "journal";
const PART: &str = "part-";
const NEW: &str = ".new";

/// The folder for a backup in progress, locked by this process.
pub(crate) struct Folder<'a> {
    path: PathBuf,
    disk: &'a dyn Disk,
    /// A handle to the folder. The lock is held until the handle is closed.
    _lock: File,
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
    pub fn lock(path: &Path, disk: &'a dyn Disk) -> Result<Folder<'a>> {
        on(path, "made", create_folder(path))?;
        let lock = on(path, "read", File::open(path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(BackupError::InUse { folder: path.to_owned() });
            }
            Err(TryLockError::Error(error)) => return on(path, "locked", Err(error)),
        }
        let taken = |what: String| Err(BackupError::Taken { folder: path.to_owned(), what });
        if path.join(MANIFEST).exists() {
            return taken("a finished backup already".into());
        }
        for entry in on(path, "read", fs::read_dir(path))? {
            let name = on(path, "read", entry)?.file_name().to_string_lossy().into_owned();
            let plain = name.strip_suffix(NEW).unwrap_or(&name);
            let ours =
                plain.starts_with(PART) || [MANIFEST, JOURNAL, "lost+found"].contains(&plain);
            if !ours {
                return taken(format!("other files: {name}"));
            }
        }
        Ok(Folder { path: path.to_owned(), disk, _lock: lock })
    }

    /// Reads the progress of an unfinished backup.
    ///
    /// # Errors
    /// If the journal cannot be read, or its first line is damaged.
    pub fn unfinished(&self) -> Result<Option<UnfinishedBackup>> {
        let file = self.path.join(JOURNAL);
        let text = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => on(&file, "read", text)?,
        };
        let mut lines = text.split_inclusive(|byte| *byte == b'\n');
        let about = seal::open(lines.next().unwrap_or_default());
        let about = about.map_err(|what| BackupError::Journal { file, what })?;
        let mut unfinished = UnfinishedBackup { about, parts: Vec::new() };
        let whole = lines.map_while(|line| line.ends_with(b"\n").then(|| seal::open(line).ok())?);
        let follow = whole.take_while(|part: &Part| {
            let length = fs::metadata(self.path.join(&part.file)).map(|found| found.len());
            length.is_ok_and(|length| length == part.bytes)
        });
        unfinished.parts.extend(follow);
        Ok(Some(unfinished))
    }

    /// Starts a journal with the parts that are already finished.
    pub fn begin(&self, about: &About, parts: &[Part]) -> Result<()> {
        let parts = parts.iter().map(seal::line);
        let lines: String = std::iter::once(seal::line(about)).chain(parts).collect();
        self.write_whole(JOURNAL, lines.as_bytes())
    }

    /// Writes a part and records it in the journal. Parts are numbered from 1.
    pub fn add(&self, number: usize, range: (Key, Key), draft: &Draft) -> Result<Part> {
        let part = Part {
            file: format!("{PART}{number:06}"),
            from: range.0,
            to: range.1,
            rows: draft.rows(),
            bytes: draft.len() as u64,
            sha256: seal::sha256(draft.bytes()),
        };
        self.write_whole(&part.file, draft.bytes())?;
        let journal = self.path.join(JOURNAL);
        on(&journal, "written", self.disk.append(&journal, seal::line(&part).as_bytes()))?;
        Ok(part)
    }

    /// Completes the backup: writes the manifest, and removes the journal.
    pub fn finish(&self, manifest: &Manifest) -> Result<()> {
        // Remove part files that an earlier process wrote and that the manifest does not list.
        for entry in on(&self.path, "read", fs::read_dir(&self.path))? {
            let name = on(&self.path, "read", entry)?.file_name().to_string_lossy().into_owned();
            if name.starts_with(PART) && !manifest.parts.iter().any(|part| part.file == name) {
                self.remove(&name)?;
            }
        }
        self.write_whole(MANIFEST, seal::text(manifest).as_bytes())?;
        self.remove(JOURNAL)
    }

    fn write_whole(&self, name: &str, bytes: &[u8]) -> Result<()> {
        let file = self.path.join(name);
        let new = self.path.join(format!("{name}{NEW}"));
        on(&new, "written", self.disk.write(&new, bytes))?;
        on(&file, "written", self.disk.rename(&new, &file))
    }

    fn remove(&self, name: &str) -> Result<()> {
        let file = self.path.join(name);
        on(&file, "removed", self.disk.remove(&file))
    }
}

/// Reads the manifest of the backup in a folder.
///
/// # Errors
/// If the manifest is missing or damaged.
pub(crate) fn manifest(folder: &Path) -> Result<Manifest> {
    let file = folder.join(MANIFEST);
    let text = match fs::read(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let unfinished = folder.join(JOURNAL).exists();
            return Err(BackupError::None { folder: folder.to_owned(), unfinished });
        }
        text => on(&file, "read", text)?,
    };
    let manifest: std::result::Result<Manifest, String> = seal::open(&text);
    let checked = manifest.and_then(|manifest| manifest.check().map(|()| manifest));
    checked.map_err(|what| BackupError::Damaged { file, what })
}

/// Checks that a part exists and has the right size.
///
/// # Errors
/// If the part is missing or has the wrong size.
pub(crate) fn check_size(folder: &Path, part: &Part) -> Result<()> {
    let file = folder.join(&part.file);
    match fs::metadata(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(BackupError::Missing { file }),
        found => has_length(&file, on(&file, "read", found)?.len(), part),
    }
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
pub(crate) fn read_part(folder: &Path, part: &Part) -> Result<Vec<Record>> {
    let file = folder.join(&part.file);
    let bytes = match fs::read(&file) {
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
    match decode(bytes.into()) {
        Some(records) if records.len() as u64 == part.rows => Ok(records),
        _ => damaged("the rows cannot be decoded".into()),
    }
}
