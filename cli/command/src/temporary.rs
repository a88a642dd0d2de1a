//! Folders for universes that exist only while a command runs.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// A folder that is removed with its contents when the value is dropped.
pub struct TemporaryFolder {
    path: PathBuf,
}

impl TemporaryFolder {
    /// Creates a folder inside `parent` that only this user can open. A killed process leaves its
    /// folder behind, so the name includes the command to show where the folder came from. Random
    /// characters make the name unique.
    ///
    /// # Errors
    /// The folder cannot be created.
    pub fn inside(parent: &Path, command: &str) -> io::Result<TemporaryFolder> {
        let prefix = format!("meridian-{command}-");
        let folder = tempfile::Builder::new()
            .prefix(&prefix)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)?;
        // Take ownership of the folder from `TempDir`, which would hide a failed removal. This
        // type's `Drop` removes the folder instead.
        Ok(TemporaryFolder { path: folder.keep() })
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.path) {
            eprintln!("meridian: cannot remove {}: {error}", self.path.display());
        }
    }
}
