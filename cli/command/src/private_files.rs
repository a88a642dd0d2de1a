//! Creates files and folders that only their owner can open, for everything that holds users' data.
//! An existing file or folder keeps its mode.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Seek};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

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

/// New content for a file, which keeps its old content until the new one is complete.
pub struct Replacement {
    /// Takes the new content.
    pub draft: Arc<File>,
    /// `None` for a pipe or a device, which is written directly.
    target: Option<File>,
}

impl Replacement {
    /// Opens a file, and creates it if it is missing.
    ///
    /// # Errors
    /// Returns the operating system error.
    pub fn of(path: &Path) -> io::Result<Replacement> {
        let file =
            OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
        if !file.metadata()?.is_file() {
            return Ok(Replacement { draft: file.into(), target: None });
        }
        // The file's own disk is the one with room, but its folder may be read-only.
        let beside = tempfile::tempfile_in(path.canonicalize()?.with_file_name(""));
        Ok(Replacement {
            draft: beside.or_else(|_| tempfile::tempfile())?.into(),
            target: Some(file),
        })
    }

    /// Copies the draft into the file. A rename would lose the file's owner and its other links.
    ///
    /// # Errors
    /// Returns the operating system error.
    pub fn complete(self) -> io::Result<()> {
        let Some(mut target) = self.target else { return Ok(()) };
        let mut draft = &*self.draft;
        draft.rewind()?;
        let length = io::copy(&mut draft, &mut target)?;
        target.set_len(length)
    }
}

/// Opens a file for appending, and creates it if it is missing.
///
/// # Errors
/// Returns the operating system error.
pub fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}
