//! Reads and writes key files.

use crate::key::{Key, KeyError};
use rand::rngs::StdRng;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;
use thiserror::Error;

/// The maximum size of a key file.
const BYTES_MAX: u64 = 1_024;

/// An error from reading a key file.
#[derive(Debug, Error)]
pub enum KeyFileError {
    /// The file cannot be read.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// Users other than the owner and the group can read the file, so the key is not secret.
    #[error("all users of this host can read it (mode {mode:o}); run chmod 600 on it")]
    Open {
        /// The permissions of the file.
        mode: u32,
    },
    /// The content is not a key.
    #[error("{0}")]
    Key(#[from] KeyError),
}

/// Reads a key from a file that contains 64 hexadecimal digits.
///
/// # Errors
/// [`KeyFileError`].
pub fn read_key_file(path: &Path) -> Result<Key, KeyFileError> {
    let file = File::open(path)?;
    let mode = file.metadata()?.permissions().mode() & 0o777;
    if mode & 0o007 != 0 {
        return Err(KeyFileError::Open { mode });
    }
    let mut text = String::new();
    file.take(BYTES_MAX).read_to_string(&mut text)?;
    Ok(Key::from_hex(&text)?)
}

/// Generates a key and writes it to a new file that only the owner can read.
///
/// # Errors
/// Fails if the file already exists ([`io::ErrorKind::AlreadyExists`]) or cannot be written.
pub fn new_key_file(path: &Path) -> io::Result<Key> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    let key = Key::draw(&mut rand::make_rng::<StdRng>());
    file.write_all(format!("{}\n", key.to_hex()).as_bytes())?;
    file.sync_all()?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, Permissions};

    #[test]
    fn a_new_file_has_a_new_key_and_is_private() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let key = new_key_file(&path("a")).unwrap();
        assert_eq!(fs::metadata(path("a")).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(read_key_file(&path("a")).unwrap().to_hex(), key.to_hex());
        assert_ne!(new_key_file(&path("b")).unwrap().to_hex(), key.to_hex());
    }

    #[test]
    fn an_existing_file_stays_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        fs::write(&path, "precious").unwrap();
        assert_eq!(new_key_file(&path).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "precious");
    }

    #[test]
    fn public_keys_and_invalid_files_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        assert!(matches!(read_key_file(&path), Err(KeyFileError::Io(_))));
        new_key_file(&path).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        assert!(matches!(read_key_file(&path), Err(KeyFileError::Open { mode: 0o644 })));
        fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        assert!(read_key_file(&path).is_ok());
        fs::write(&path, "12345").unwrap();
        assert!(matches!(read_key_file(&path), Err(KeyFileError::Key(KeyError::Length(5)))));
    }
}
