//! # Where backups are kept
//!
//! [`open`] returns one [`Store`] for local folders and for `s3://` URLs (Y9). The path of each file
//! decides, so a backup and its base may lie in different places.
//!
//! - `s3`: S3 and compatible services, through `object_store`.
//! - `cipher`: encrypts every file of a backup, its manifest too.

mod catalog;
mod cipher;
mod s3;

pub use catalog::{catalog, catalog_without_policies};
pub use s3::{SCHEME, is_url};

use crate::BackupError;
use crate::{Disk, Store};
use cipher::Cipher;
use s3::S3;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Opens the store. With a key file, it writes and reads only encrypted files.
///
/// # Errors
/// The key file cannot be read, or is too short.
pub fn open(key_file: Option<&Path>) -> Result<Arc<dyn Store>, BackupError> {
    let read = |file: &Path| {
        let unusable =
            |source| BackupError::File { file: file.to_owned(), done: "used as a key", source };
        Cipher::read(file).map_err(unusable)
    };
    Ok(Arc::new(Stores { s3: S3::default(), cipher: key_file.map(read).transpose()? }))
}

#[derive(Debug)]
struct Stores {
    s3: S3,
    cipher: Option<Cipher>,
}

impl Stores {
    fn of(&self, path: &Path) -> &dyn Store {
        if is_url(path) { &self.s3 } else { &Disk }
    }

    fn sealed(&self, file: &Path, bytes: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.cipher.as_ref().map(|cipher| cipher.seal(file, bytes)).transpose()
    }
}

impl Store for Stores {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.of(file).put(file, self.sealed(file, bytes)?.as_deref().unwrap_or(bytes))
    }

    fn create(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.of(file).create(file, self.sealed(file, bytes)?.as_deref().unwrap_or(bytes))
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        cipher::open(self.cipher.as_ref(), file, self.of(file).get(file)?)
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        let mut sizes = self.of(folder).list(folder)?;
        if self.cipher.is_some() {
            sizes.values_mut().for_each(|size| *size = size.saturating_sub(cipher::ADDED_BYTES));
        }
        Ok(sizes)
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.of(file).delete(file)
    }

    fn delete_folder(&self, folder: &Path) -> io::Result<()> {
        self.of(folder).delete_folder(folder)
    }

    fn claim(&self, folder: &Path) -> Result<Box<dyn Send + Sync>, BackupError> {
        self.of(folder).claim(folder)
    }

    fn has_claims(&self, folder: &Path) -> bool {
        self.of(folder).has_claims(folder)
    }

    fn absolute(&self, folder: &Path) -> PathBuf {
        self.of(folder).absolute(folder)
    }
}
