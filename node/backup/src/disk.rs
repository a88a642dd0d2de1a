//! The local file system as a [`Store`].

use crate::error::{BackupError, Result, on};
use crate::store::Store;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The extension of a file that is being written. The file is synced, and then renamed.
pub(crate) const NEW: &str = "new";

/// The local file system. Only their owner can open new files.
#[derive(Debug)]
pub struct Disk;

impl Store for Disk {
    fn put(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let new = path.with_added_extension(NEW);
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(new, path)?;
        path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        fs::read(file)
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        let mut sizes = BTreeMap::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            // A link counts as its target, if that can be read.
            match fs::metadata(entry.path()).or_else(|_| entry.metadata()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                found => drop(sizes.insert(entry.file_name(), found?.len())),
            }
        }
        Ok(sizes)
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        fs::remove_file(file)
    }

    fn delete_folder(&self, folder: &Path) -> io::Result<()> {
        match fs::remove_dir(folder) {
            // The files of other programs stay, and so does their folder.
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
            Err(error) if crate::folder::is_absent(&error) => Ok(()),
            removed => removed,
        }
    }

    fn claim(&self, folder: &Path) -> Result<Box<dyn Send + Sync>> {
        on(folder, "made", create_folder(folder))?;
        let lock = on(folder, "read", File::open(folder))?;
        match lock.try_lock() {
            Ok(()) => Ok(Box::new(lock)),
            Err(TryLockError::WouldBlock) => Err(BackupError::InUse { folder: folder.to_owned() }),
            Err(TryLockError::Error(error)) => on(folder, "locked", Err(error)),
        }
    }

    fn absolute(&self, folder: &Path) -> PathBuf {
        fs::canonicalize(folder).unwrap_or_else(|_| folder.to_owned())
    }
}

/// Creates a folder and its missing parents. Syncs the parent of each new folder, so that a power
/// failure cannot lose a folder that holds a finished backup. Only the owner can open a new folder.
fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    create_folder(parent)?;
    match DirBuilder::new().mode(0o700).create(path) {
        // Another process created it first.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
        created => created?,
    }
    File::open(parent)?.sync_all()
}
