//! The arguments that say where a backup is, and with which key it opens.

use super::refused;
use crate::paths;
use backup::Store;
use backup::stores::{SCHEME, is_url};
use clap::Args;
use command::exit::Exit;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

/// A folder, or a URL in S3. It is not a `PathBuf`, because such arguments refuse all URLs.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Place(pub PathBuf);

impl Place {
    /// Checks the scheme. The message has no part of the URL that can contain a password.
    ///
    /// # Errors
    /// The scheme is unknown, or the URL has credentials.
    pub fn checked(&self) -> Result<&Path, Exit> {
        let text = self.0.to_string_lossy();
        match text.strip_prefix(SCHEME) {
            Some(rest) if rest.contains('@') && !rest.split('/').next().is_some_and(is_bucket) => {
                let hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
                Err(Exit::Usage(format!("an s3:// URL takes no credentials\nHint: {hint}")))
            }
            Some(_) => Ok(&self.0),
            None => paths::check(&self.0).map(|()| self.0.as_path()).map_err(Exit::Usage),
        }
    }

    /// The same place for a process with another working directory.
    pub(super) fn absolute(&self) -> io::Result<Place> {
        if is_url(&self.0) { Ok(self.clone()) } else { absolute(&self.0).map(Place) }
    }
}

fn is_bucket(name: &str) -> bool {
    !name.contains([':', '@'])
}

impl From<std::ffi::OsString> for Place {
    fn from(text: std::ffi::OsString) -> Place {
        Place(text.into())
    }
}

/// The key of an encrypted backup.
#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub struct Encryption {
    /// Encrypt or decrypt the backup with the key in this file; `openssl rand -hex 32` prints one.
    #[arg(long, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
}

impl Encryption {
    /// Opens the store.
    ///
    /// # Errors
    /// The key file cannot be used.
    pub fn store(&self) -> Result<Arc<dyn Store>, Exit> {
        backup::stores::open(self.key_file.as_deref()).map_err(refused)
    }
}
