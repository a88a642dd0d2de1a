//! Creates files and folders that only their owner can open, for everything that holds users' data.
//! An existing file or folder keeps its mode.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Seek};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::NamedTempFile;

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
    target: Option<PathBuf>,
}

fn open_to_overwrite(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// Creates a successor beside a file, with its owner and mode. `None` if a rename would break a link,
/// or would replace anything but a writable file.
fn successor(path: &Path) -> Option<NamedTempFile> {
    let old = match fs::symlink_metadata(path) {
        Ok(old) if old.is_file() && old.nlink() == 1 => Some(old),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        _ => return None,
    };
    let path = std::path::absolute(path).ok()?;
    let draft = tempfile::Builder::new().prefix(".meridian-").tempfile_in(path.parent()?).ok()?;
    if let Some(old) = old {
        open_to_overwrite(&path).ok()?;
        fchown(draft.as_file(), Some(old.uid()), Some(old.gid())).ok()?;
        draft.as_file().set_permissions(old.permissions()).ok()?;
    }
    Some(draft)
}

impl Replacement {
    /// Begins the new content of a file, which need not exist.
    ///
    /// # Errors
    /// Returns the operating system error.
    pub fn of(path: &Path) -> io::Result<Replacement> {
        // A draft has no name, so that a killed process leaves none.
        let target = Some(path.to_owned());
        if let Some(beside) = successor(path) {
            let draft = tempfile::tempfile_in(beside.path().with_file_name(""))?;
            return Ok(Replacement { draft: draft.into(), target });
        }
        let file = open_to_overwrite(path)?;
        if !file.metadata()?.is_file() {
            return Ok(Replacement { draft: file.into(), target: None });
        }
        // The file's own disk is the one with room, but its folder may be read-only.
        let beside = tempfile::tempfile_in(path.canonicalize()?.with_file_name(""));
        Ok(Replacement { draft: beside.or_else(|_| tempfile::tempfile())?.into(), target })
    }

    /// Renames a copy of the draft, or else overwrites the file.
    ///
    /// # Errors
    /// Returns the operating system error.
    pub fn complete(self) -> io::Result<()> {
        let Some(path) = &self.target else { return Ok(()) };
        if let Some(mut copy) = successor(path) {
            self.copy_to(copy.as_file_mut())?;
            copy.as_file().sync_all()?;
            // The rename fails if the file is a mount point, as in a container.
            if copy.persist(path).is_ok() {
                return Ok(());
            }
        }
        self.copy_to(&mut open_to_overwrite(path)?)
    }

    fn copy_to(&self, file: &mut File) -> io::Result<()> {
        let mut draft = &*self.draft;
        draft.rewind()?;
        let length = io::copy(&mut draft, file)?;
        file.set_len(length)
    }
}

/// Opens a file for appending, and creates it if it is missing.
///
/// # Errors
/// Returns the operating system error.
pub fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::os::unix::fs::{PermissionsExt, symlink};

    fn begin(path: &Path, text: &str) -> Replacement {
        let mut file = Replacement::of(path).unwrap();
        file.draft.write_all(text.as_bytes()).unwrap();
        file
    }

    #[test]
    fn a_replacement_is_whole_or_absent_and_keeps_modes_and_links() {
        let folder = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|name| folder.path().join(name));
        drop(begin(&file, "a part"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);

        fs::write(&file, "the old content").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        symlink(&file, &link).unwrap();
        for (path, text) in [(&file, "renamed"), (&link, "copy")] {
            begin(path, text).complete().unwrap();
            drop(begin(path, "a part"));
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
            assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o640);
        }
        assert!(link.is_symlink());
    }
}
