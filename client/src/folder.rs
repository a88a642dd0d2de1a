//! A universe's folder, with its lock, description and key.
//!
//! ```text
//! universe.toml     format, level, id, replicas, groups, retention; written last: a folder with
//!                   this file is complete
//! certificate.key   seals certificates; readable by the owner only
//! meridian.lock     locked (flock) by the process that has the universe open
//! n1/ n2/ n3/       the RocksDB of each server
//! ```

use crate::error::{OpenError, io};
use parking_lot::Mutex;
use proto::level::NEWEST;
use serde::{Deserialize, Serialize};
use spanserver::storage::folder::{LockError, create_folder, take_lock, write_whole};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use truetime::key::Key;
use truetime::providers::{KeyFileError, new_key_file, read_key_file};

/// The two formats of `universe.toml`. Only `FORMAT_LEVELS` has the `level` field. `FORMAT` implies
/// level 1.
const FORMAT: u32 = 3;
const FORMAT_LEVELS: u32 = 4;
const DESCRIPTION: &str = "universe.toml";
const LOCK: &str = "meridian.lock";
const KEY: &str = "certificate.key";
const KEY_DRAFT: &str = "certificate.key.new";

/// A universe's settings and the level of its data. Only `level` and `users` change after the
/// universe is created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Description {
    format: u32,
    /// The level of the universe. The folder contains no data that needs a newer level.
    #[serde(default = "first_level", skip_serializing_if = "is_first_level")]
    pub level: u32,
    /// The identity of the universe.
    pub id: String,
    /// The number of servers. Each has a replica of every group.
    pub replicas: u32,
    /// The number of data groups, excluding the root group.
    pub groups: u32,
    /// How long old versions are kept.
    pub retention_s: u64,
    /// Whether the universe may have users. They count when a server opens a port for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub users: bool,
}

fn first_level() -> u32 {
    1
}

fn is_first_level(level: &u32) -> bool {
    *level == first_level()
}

/// A universe's folder, locked for this process until it is dropped.
pub(crate) struct Folder {
    path: PathBuf,
    /// Held while the settings are being replaced.
    describing: Mutex<()>,
    /// The open lock file. The folder stays locked until this file is closed.
    _lock: File,
}

impl Folder {
    /// The folder's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Locks a folder for this process, creating it if it does not exist. A folder that contains
    /// other programs' files is rejected and left unchanged.
    pub fn lock(path: &Path) -> Result<Folder, OpenError> {
        io(|| format!("creating {}", path.display()), create_folder(path))?;
        let described = path.join(DESCRIPTION).exists();
        if !described && !is_blank(path)? {
            return Err(OpenError::NotOurs { folder: path.to_owned() });
        }
        let lock = take_lock(path, LOCK).map_err(|error| match error {
            LockError::InUse(holder) => OpenError::InUse { folder: path.to_owned(), holder },
            LockError::Io(source) => {
                OpenError::Io { what: format!("opening {}", path.join(LOCK).display()), source }
            }
        })?;
        Ok(Folder { path: path.to_owned(), describing: Mutex::default(), _lock: lock })
    }

    /// Reads the universe's settings, or returns `None` if it has not been created yet. Rejects a
    /// universe whose data may need a newer level than `newest`.
    pub fn description(&self, newest: u32) -> Result<Option<Description>, OpenError> {
        let file = self.path.join(DESCRIPTION);
        if !file.exists() {
            return Ok(None);
        }
        let text = io(|| format!("reading {}", file.display()), fs::read_to_string(&file))?;
        let damaged = |what: String| OpenError::Damaged { folder: self.path.clone(), what };
        let wrong = |error: toml::de::Error| damaged(format!("{DESCRIPTION}: {error}"));
        let Written { format, level } = toml::from_str(&text).map_err(wrong)?;
        let folder = self.path.clone();
        if !(FORMAT..=FORMAT_LEVELS).contains(&format) {
            return Err(OpenError::Format { folder, found: format, known: FORMAT_LEVELS });
        }
        if level > newest {
            return Err(OpenError::Invalid(format!(
                "{folder} was written at level {level}, this program reads up to level {newest}: start \
                 the newer program",
                folder = folder.display()
            )));
        }
        let description: Description = toml::from_str(&text).map_err(wrong)?;
        for node in 1..=description.replicas {
            if !self.node(node).is_dir() {
                return Err(damaged(format!("the folder n{node} of a server is missing")));
            }
        }
        Ok(Some(description))
    }

    /// Writes the settings, which completes the creation of a universe. Later calls record a newer
    /// level before any data needs it.
    pub fn describe(&self, description: &Description) -> Result<(), OpenError> {
        let format = if is_first_level(&description.level) { FORMAT } else { FORMAT_LEVELS };
        let description = Description { format, ..description.clone() };
        let text = toml::to_string(&description).map_err(|e| OpenError::Invalid(e.to_string()))?;
        let file = self.path.join(DESCRIPTION);
        let written = write_whole(&self.path, DESCRIPTION, text.as_bytes());
        io(|| format!("writing {}", file.display()), written)
    }

    /// Raises the universe's level before data of that level is written. Does nothing if
    /// `level` is lower than the current level. Returns the resulting level.
    pub fn raise(&self, level: u32) -> Result<u32, OpenError> {
        let _one_at_a_time = self.describing.lock();
        match self.description(NEWEST)? {
            Some(description) if description.level < level => {
                self.describe(&Description { level, ..description })?;
                Ok(level)
            }
            description => Ok(description.map_or(first_level(), |known| known.level)),
        }
    }

    /// Records that the universe has users, before the first one commits.
    pub fn expect_users(&self) -> Result<(), OpenError> {
        let _one_at_a_time = self.describing.lock();
        let description = self.description(NEWEST)?;
        description.map_or(Ok(()), |known| self.describe(&Description { users: true, ..known }))
    }

    /// Reads the key that seals certificates, and creates it if the file is missing.
    /// Certificates sealed with a lost key can no longer be verified.
    pub fn certificate_key(&self) -> Result<Key, OpenError> {
        let file = self.path.join(KEY);
        let what = || format!("reading {}", file.display());
        match read_key_file(&file) {
            Ok(key) => Ok(key),
            Err(KeyFileError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {
                io(|| format!("writing {}", file.display()), self.make_key(&file))
            }
            Err(KeyFileError::Io(error)) => io(what, Err(error)),
            Err(error) => {
                let what = format!("{KEY}: {error}");
                Err(OpenError::Damaged { folder: self.path.clone(), what })
            }
        }
    }

    /// Writes a new key to a temporary file, then renames the file. Otherwise a crash could leave a
    /// partial key, which would be treated as damaged.
    fn make_key(&self, file: &Path) -> io::Result<Key> {
        let draft = self.path.join(KEY_DRAFT);
        match fs::remove_file(&draft) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let key = new_key_file(&draft)?;
        fs::rename(&draft, file)?;
        File::open(&self.path)?.sync_all()?;
        Ok(key)
    }

    /// Returns one server's folder.
    pub fn node(&self, node: u32) -> PathBuf {
        self.path.join(format!("n{node}"))
    }
}

impl Description {
    pub fn new(id: u64, replicas: u32, groups: u32, retention_s: u64) -> Description {
        let (format, level, id) = (FORMAT_LEVELS, proto::level::OLDEST, format!("{id:016x}"));
        Description { format, level, id, replicas, groups, retention_s, users: false }
    }
}

/// The fields of `universe.toml` that are read first, because a newer format may give the other
/// fields a different meaning.
#[derive(Deserialize)]
struct Written {
    format: u32,
    #[serde(default = "first_level")]
    level: u32,
}

/// Whether a folder is empty, or holds only files left by an interrupted creation.
fn is_blank(path: &Path) -> Result<bool, OpenError> {
    let message = || format!("reading {}", path.display());
    let mut locked = false;
    let mut others = Vec::new();
    for entry in io(message, fs::read_dir(path))? {
        let name = io(message, entry)?.file_name().to_string_lossy().into_owned();
        match name.as_str() {
            LOCK => locked = true,
            "lost+found" => {}
            _ => others.push(name),
        }
    }
    let ours = |name: &String| {
        matches!(name.as_str(), "n1" | "n2" | "n3" | "universe.toml.new" | KEY | KEY_DRAFT)
    };
    Ok(others.is_empty() || (locked && others.iter().all(ours)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn only_empty_folders_and_universes_are_locked_and_only_once() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        assert!(matches!(Folder::lock(dir.path()), Err(OpenError::InUse { .. })));
        assert_eq!(folder.description(proto::level::OLDEST).unwrap(), None);
        let description = Description::new(7, 1, 4, 3_600);
        fs::create_dir(folder.node(1)).unwrap();
        folder.describe(&description).unwrap();
        assert_eq!(folder.description(proto::level::OLDEST).unwrap(), Some(description));
        fs::remove_dir(folder.node(1)).unwrap();
        assert!(matches!(folder.description(proto::level::OLDEST), Err(OpenError::Damaged { .. })));
        drop(folder);

        let other = tempfile::tempdir().unwrap();
        fs::write(other.path().join("thesis.tex"), "").unwrap();
        assert!(matches!(Folder::lock(other.path()), Err(OpenError::NotOurs { .. })));
        let left: Vec<_> = fs::read_dir(other.path()).unwrap().collect();
        assert_eq!(left.len(), 1, "a folder that is not ours stays as it is");
    }

    /// E3, E4: at level 1, `universe.toml` is byte for byte what the first release wrote.
    #[test]
    fn a_folder_names_its_level() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        fs::create_dir(folder.node(1)).unwrap();
        let old =
            "format = 3\nid = \"5466d7117c023562\"\nreplicas = 1\ngroups = 4\nretention_s = 3600\n";
        let file = dir.path().join(DESCRIPTION);
        fs::write(&file, old).unwrap();
        let description = folder.description(2).unwrap().unwrap();
        folder.describe(&description).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), old);

        folder.raise(2).unwrap();
        assert!(fs::read_to_string(&file).unwrap().starts_with("format = 4\nlevel = 2\nid"));
        assert_eq!(folder.description(2).unwrap().unwrap().level, 2);
        folder.raise(1).unwrap();
        assert_eq!(folder.description(2).unwrap().unwrap().level, 2, "a level never falls");
        let refused = folder.description(1).unwrap_err().to_string();
        assert!(refused.contains("at level 2, this program reads up to level 1"), "{refused}");
        fs::write(&file, "format = 9\nwhat = \"else\"").unwrap();
        assert!(matches!(folder.description(2), Err(OpenError::Format { found: 9, .. })));
    }

    /// E4, E8: raising the level replaces `universe.toml` atomically, so the folder can be opened
    /// after any interruption. Older programs can open the folder until the file is replaced.
    #[test]
    fn an_interrupted_raise_leaves_a_folder_that_opens() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(DESCRIPTION);
        let draft = dir.path().join("universe.toml.new");
        let folder = Folder::lock(dir.path()).unwrap();
        fs::create_dir(folder.node(1)).unwrap();
        let first = Description { level: 1, ..Description::new(7, 1, 4, 3_600) };
        let raised = Description { level: 2, ..first.clone() };
        folder.describe(&first).unwrap();
        let old = fs::read(&file).unwrap();
        let link = dir.path().join("link");
        fs::hard_link(&file, &link).unwrap();
        folder.describe(&raised).unwrap();
        assert_eq!(fs::read(link).unwrap(), old, "the file is replaced, not overwritten");
        drop(folder);
        let new = fs::read(&file).unwrap();
        let opens = |newest| Folder::lock(dir.path()).unwrap().description(newest).is_ok();
        for written in [0, new.len() / 2, new.len()] {
            fs::write(&file, &old).unwrap();
            fs::write(&draft, &new[..written]).unwrap();
            assert!(opens(1) && opens(2), "{written} bytes of the draft");
            Folder::lock(dir.path()).unwrap().describe(&raised).unwrap();
            assert!(!opens(1) && opens(2));
        }
    }

    #[test]
    fn the_key_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        fs::write(dir.path().join(KEY_DRAFT), "half of a k").unwrap();
        let key = folder.certificate_key().unwrap();
        assert_eq!(folder.certificate_key().unwrap().to_hex(), key.to_hex());
        let file = dir.path().join(KEY);
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        drop(folder);
        let folder = Folder::lock(dir.path()).expect("an interrupted making can be repeated");
        fs::write(&file, "1234").unwrap();
        let damaged = folder.certificate_key();
        assert!(matches!(damaged, Err(OpenError::Damaged { .. })), "a key is never made up anew");
    }
}
