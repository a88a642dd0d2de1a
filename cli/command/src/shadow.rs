//! Reads a folder whose disk is full.
//!
//! Opening a universe writes: RocksDB begins a new log, and each group elects a leader. So a command
//! that only reads opens a *shadow* on another disk. The shadow has links to RocksDB's table files,
//! which never change, and copies of the other files. The folder itself stays as it is.

use crate::temporary::TemporaryFolder;
use access::{Account, DatabaseId, Grant, Level};
use spanserver::storage::folder::{LockError, take_lock};
use sql::Database;

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, symlink};
use std::path::Path;
use std::sync::Arc;

const LOCK: &str = "meridian.lock";

/// A temporary copy of a universe's folder.
pub struct Shadow {
    folder: TemporaryFolder,
    /// Another process must not open the original, because it would delete table files.
    _lock: File,
}

impl Shadow {
    /// Creates the shadow of a universe in the folder for temporary files.
    pub(crate) fn of(original: &Path) -> io::Result<Shadow> {
        let lock = take_lock(original, LOCK).map_err(|error| match error {
            LockError::InUse(_) => io::ErrorKind::ResourceBusy.into(),
            LockError::Io(error) => error,
        })?;
        let folder = TemporaryFolder::inside(&std::env::temp_dir(), "shadow")?;
        mirror(&original.canonicalize()?, folder.path())?;
        Ok(Shadow { folder, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Returns a handle that can only read. A change would vanish with the shadow.
///
/// # Errors
/// The databases cannot be listed.
pub async fn read_only(database: &Database) -> Result<Arc<Database>, sql::Error> {
    let mut reader = Account::default();
    reader.user.name = "reader of a full disk".into();
    for named in database.databases().named().await? {
        let mut grant = Grant::default();
        grant.level = Some(Level::Reader);
        reader.grants.insert(DatabaseId::of(named.prefix.as_bytes()), grant);
    }
    database.as_user(&Arc::new(reader)).await
}

/// Fills a folder with links to the table files of another, and with copies of its other files.
///
/// # Errors
/// A file cannot be read or written.
pub fn mirror(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if entry.file_name() == "lost+found" {
            continue;
        } else if from.is_dir() {
            DirBuilder::new().mode(0o700).create(&to)?;
            mirror(&from, &to)?;
        } else if from.extension().is_some_and(|extension| extension == "sst") {
            symlink(from, to)?;
        } else if from.is_file() {
            let mut copy = File::options().write(true).create_new(true).mode(0o600).open(to)?;
            io::copy(&mut File::open(from)?, &mut copy)?;
        }
    }
    Ok(())
}
