//! Creates files and folders that only their owner can open, for everything that holds users' data.
//! An existing file or folder keeps its mode.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// Creates a folder and its missing parents.
///
/// # Errors
/// Returns the operating system error.
pub fn create_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Creates a file, or truncates an existing one.
///
/// # Errors
/// Returns the operating system error.
pub fn create_file(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// Like [`create_file`], but keeps the content of an existing file.
///
/// # Errors
/// Returns the operating system error.
pub fn open_or_create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// Opens a file for appending, and creates it if it is missing.
///
/// # Errors
/// Returns the operating system error.
pub fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}
