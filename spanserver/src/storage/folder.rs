//! Data folder utilities: an exclusive process lock and atomic file writes.
//!
//! New folders and files are private to their owner. RocksDB's files have the default mode, and
//! rely on the mode of their folder.

use rustix::fs::{FlockOperation, flock};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use thiserror::Error;

/// Why a folder cannot be locked.
#[derive(Debug, Error)]
pub enum LockError {
    /// Another process has locked the folder.
    #[error("in use by another process{0}")]
    InUse(
        /// The process that holds the lock, if known, formatted as ` (process 123)`.
        String,
    ),
    /// The operating system returned an error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Creates a folder and its missing parents durably. Each parent is synced after a folder is
/// created in it, so that the new folder survives a power failure. Only the owner can open a
/// new folder; an existing folder keeps its mode.
///
/// # Errors
/// Returns the operating system error.
pub fn create_folder(path: &Path) -> io::Result<()> {
    create_with(path, &mut |parent| File::open(parent)?.sync_all())
}

fn create_with(path: &Path, sync: &mut impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    create_with(parent, sync)?;
    match DirBuilder::new().mode(0o700).create(path) {
        // Another process has created the folder in the meantime.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
        created => created?,
    }
    sync(parent)
}

/// Locks a folder for this process until the returned file is dropped. The lock is an flock on the
/// file `name` in the folder. That file also contains the process id.
///
/// # Errors
/// See [`LockError`].
pub fn take_lock(folder: &Path, name: &str) -> Result<File, LockError> {
    let path = folder.join(name);
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(0o600);
    let mut file = options.open(path)?;
    if flock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
        let mut holder = String::new();
        let _ = file.read_to_string(&mut holder); // the process id is used only in the message
        return Err(LockError::InUse(match holder.trim() {
            "" => String::new(),
            pid => format!(" (process {pid})"),
        }));
    }
    file.set_len(0)?;
    file.rewind()?;
    match write!(file, "{}", std::process::id()) {
        // The lock holds without the id, and a folder on a full disk can still be read.
        Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(error.into()),
        _ => Ok(file),
    }
}

/// Writes a file atomically and durably: after a crash it has either the old or the new content.
///
/// # Errors
/// Returns the operating system error.
pub fn write_whole(folder: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let draft = folder.join(format!("{name}.new"));
    let mut out =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    out.write_all(content)?;
    out.sync_all()?;
    fs::rename(&draft, folder.join(name))?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_folder_is_synced_into_the_one_above_it() {
        let outer = tempfile::tempdir().unwrap();
        let first = outer.path().join("a");
        let second = outer.path().join("a/b");
        let mut synced = Vec::new();
        let mut create = |path: &Path| {
            synced.clear();
            create_with(path, &mut |parent| {
                synced.push(parent.to_owned());
                Ok(())
            })?;
            io::Result::Ok(synced.clone())
        };
        assert_eq!(create(&second.join("c")).unwrap(), [outer.path(), &first, &second]);
        assert_eq!(create(&second.join("d")).unwrap(), [&*second]);
        assert!(create(&second.join("d")).unwrap().is_empty(), "it already exists");
        fs::write(first.join("file"), "").unwrap();
        assert!(create(&first.join("file")).is_err());
        assert!(create_folder(&second.join("e/f")).is_ok() && second.join("e/f").is_dir());
    }
}
