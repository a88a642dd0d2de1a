//! File writes, renames and removals, behind a trait so that tests can interrupt them.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// File operations. `append` and `rename` are durable when they return. A file created by `write`
/// becomes durable once it is renamed. A removed file may reappear after a power failure.
pub(crate) trait Disk: Send + Sync {
    /// Writes a file, replacing any existing one.
    fn write(&self, file: &Path, bytes: &[u8]) -> io::Result<()>;
    /// Appends to a file.
    fn append(&self, file: &Path, bytes: &[u8]) -> io::Result<()>;
    /// Renames a file within its folder, replacing any existing one.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, file: &Path) -> io::Result<()>;
}

/// The real file system. Only their owner can open new files.
pub(crate) struct Real;

impl Disk for Real {
    fn write(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(file)?;
        file.write_all(bytes)?;
        file.sync_all()
    }

    fn append(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).open(file)?;
        file.write_all(bytes)?;
        file.sync_all()
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)?;
        to.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    }

    fn remove(&self, file: &Path) -> io::Result<()> {
        fs::remove_file(file)
    }
}

/// Creates a folder and its missing parents. Syncs the parent of each new folder, so that a power
/// failure cannot lose a folder that holds a finished backup. Only the owner can open a new folder.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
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
