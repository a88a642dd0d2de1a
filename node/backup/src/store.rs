//! Where the files of backups are kept.

use crate::error::Result;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt::Debug;
use std::io;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};

/// Whole files under their paths. A store can neither append to a file nor rename it.
pub trait Store: Debug + Send + Sync + RefUnwindSafe {
    /// Writes a file atomically and durably, replacing any existing one.
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()>;

    /// Like [`put`](Self::put), but fails if another writer has stored the file. The default suits
    /// a store in which [`claim`](Self::claim) keeps other writers out.
    fn create(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.put(file, bytes)
    }

    /// Reads a file. The error for a missing one is `NotFound`.
    fn get(&self, file: &Path) -> io::Result<Vec<u8>>;

    /// Returns the names in a folder, each with the size of its file.
    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>>;

    /// Removes a file. It may reappear after a power failure.
    fn delete(&self, file: &Path) -> io::Result<()>;

    /// Removes an empty folder, if the store has folders.
    fn delete_folder(&self, _folder: &Path) -> io::Result<()> {
        Ok(())
    }

    /// Reserves a folder for one writer, until the result is dropped.
    fn claim(&self, _folder: &Path) -> Result<Box<dyn Send + Sync>> {
        Ok(Box::new(()))
    }

    /// Whether [`claim`](Self::claim) keeps other writers out of a folder.
    fn has_claims(&self, _folder: &Path) -> bool {
        true
    }

    /// Returns the path under which any process finds a folder.
    fn absolute(&self, folder: &Path) -> PathBuf {
        folder.to_owned()
    }
}
