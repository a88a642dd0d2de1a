//! A store for backups in memory, which can fail.

use backup::Store;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard};

#[derive(Debug, Default)]
pub struct Memory {
    files: Mutex<BTreeMap<PathBuf, Vec<u8>>>,
    /// Counts down to the write that fails.
    pub failing_write: AtomicU32,
}

impl Memory {
    fn files(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Vec<u8>>> {
        self.files.lock().expect("a panic ends the run")
    }
}

impl Store for Memory {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        if self.failing_write.fetch_sub(1, Ordering::Relaxed) == 1 {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.files().insert(file.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        self.files().get(file).cloned().ok_or(io::ErrorKind::NotFound.into())
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        let entry = |(path, bytes): (&PathBuf, &Vec<u8>)| {
            Some((path.strip_prefix(folder).ok()?.iter().next()?.to_owned(), bytes.len() as u64))
        };
        Ok(self.files().iter().filter_map(entry).collect())
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.files().remove(file).map(drop).ok_or(io::ErrorKind::NotFound.into())
    }
}
