//! A server's data folder.
//!
//! ```text
//!     node.toml         the node's number, written first, and its universe, written last
//!     certificate.key   seals certificates; the same on every node of a universe
//!     map               the last copy of the map, to find the other nodes after a restart
//!     time.json         with cluster time: the ceiling and the keepers (T11, T12)
//!     meridian.lock     locked (flock) by the process that uses the folder
//!     access.log        sign-ins, refusals and administration (U17)
//!     db/               RocksDB
//! ```
//!
//! `instance` in `node.toml` is a random id for the folder. It reveals when a node with a known
//! number comes back with a new disk. The votes and promises on the lost disk are unknown, so such
//! a node is rejected and must take a new number (P9).

use crate::error::StartError;
use proto::universe::{Founding, UniverseMap};
use proto::{NodeId, codec};
use serde::{Deserialize, Serialize};
use spanserver::storage::folder::{LockError, create_folder, take_lock, write_whole};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use truetime::cluster::Stored;
use truetime::key::Key;
use truetime::providers::{KeyFileError, read_key_file};

/// The two format numbers for `node.toml`. A `FORMAT_LEVELS` file stores its level in the `level`
/// field. A `FORMAT` file lacks that field and has level 1.
const FORMAT: u32 = 2;
const FORMAT_LEVELS: u32 = 3;
const NODE: &str = "node.toml";
const LOCK: &str = "meridian.lock";
pub(crate) const KEY: &str = "certificate.key";
const MAP: &str = "map";
const TIME: &str = "time.json";
pub(crate) const DATABASE: &str = "db";

/// The content of `node.toml`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    format: u32,
    /// The folder's level. The folder contains no data that needs a newer level (E4).
    #[serde(default = "first_level", skip_serializing_if = "is_first_level")]
    pub level: u32,
    /// The node number.
    pub node: u32,
    /// This folder's random id.
    pub instance: String,
    /// Whether this node created the universe. The creating node begins as the only voter of every
    /// group.
    pub founder: bool,
    /// The universe, or `None` until the node belongs to one.
    pub founding: Option<Founding>,
    /// Whether the universe may have users (U4).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub users: bool,
}

impl Identity {
    /// The identity of a new folder.
    pub fn new(node: NodeId) -> Identity {
        Identity {
            format: FORMAT,
            level: first_level(),
            node: node.0,
            instance: format!("{:016x}", rand::random::<u64>()),
            founder: false,
            founding: None,
            users: false,
        }
    }
}

pub(crate) fn first_level() -> u32 {
    1
}

fn is_first_level(level: &u32) -> bool {
    *level == first_level()
}

/// A data folder, locked for this process until this value is dropped.
pub(crate) struct Folder {
    path: PathBuf,
    pub identity: Identity,
    _lock: File,
}

impl Folder {
    /// Locks the folder for this process, and creates the folder if necessary. Returns an error if
    /// the folder's level is above `newest`.
    pub fn lock(path: &Path, node: NodeId, newest: u32) -> Result<Folder, StartError> {
        let creating = || format!("creating {}", path.display());
        create_folder(path).map_err(|e| StartError::io(creating())(e))?;
        if !path.join(NODE).exists() && !is_blank(path)? {
            return Err(StartError::NotOurs { folder: path.to_owned() });
        }
        let lock = lock(path)?;
        let identity = match read(path, NODE)? {
            Some(bytes) => identity(path, &bytes, newest)?,
            None => Identity::new(node),
        };
        if identity.node != node.0 {
            let folder = path.to_owned();
            let owner = NodeId(identity.node);
            return Err(StartError::OtherNode { folder, owner, asked: node });
        }
        let folder = Folder { path: path.to_owned(), identity, _lock: lock };
        folder.write_identity()?;
        Ok(folder)
    }

    /// Records the universe that the folder belongs to.
    pub fn set_universe(&mut self, founding: &Founding, founder: bool) -> Result<(), StartError> {
        self.identity.founding = Some(founding.clone());
        self.identity.founder = founder;
        self.write_identity()
    }

    pub fn write_identity(&self) -> Result<(), StartError> {
        write_identity(&self.path, &self.identity)
    }

    /// The RocksDB folder.
    pub fn database(&self) -> PathBuf {
        self.path.join(DATABASE)
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The key that seals certificates, or `None` until the node belongs to a universe.
    pub fn key(&self) -> Result<Option<Key>, StartError> {
        let file = self.path.join(KEY);
        match read_key_file(&file) {
            Ok(key) => Ok(Some(key)),
            Err(KeyFileError::Io(e)) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(KeyFileError::Io(e)) => {
                Err(StartError::io(format!("reading {}", file.display()))(e))
            }
            Err(error) => Err(damaged(&self.path, format!("{KEY}: {error}"))),
        }
    }

    /// Saves the key that seals certificates, in a file that only its owner can read.
    pub fn save_key(&self, key: &Key) -> Result<(), StartError> {
        use std::io::Write;
        use std::os::unix::fs::OpenOptionsExt;
        let draft = self.path.join(format!("{KEY}.new"));
        let write = || {
            match fs::remove_file(&draft) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
            let mut options = fs::OpenOptions::new();
            let mut out = options.write(true).create_new(true).mode(0o600).open(&draft)?;
            writeln!(out, "{}", key.to_hex())?;
            out.sync_all()?;
            fs::rename(&draft, self.path.join(KEY))?;
            File::open(&self.path)?.sync_all()
        };
        write().map_err(StartError::io(format!("writing {KEY}")))
    }

    /// The state of cluster time.
    pub fn time(&self) -> Result<Stored, StartError> {
        let stored = read(&self.path, TIME)?
            .map_or(Ok(Stored::default()), |bytes| serde_json::from_slice(&bytes));
        let reason = match stored {
            Ok(stored) if !stored.is_absurd() => return Ok(stored),
            Ok(_) => "a number is near overflow".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(damaged(
            &self.path,
            format!("{TIME}: {reason}; remove it, and start this server while any others run"),
        ))
    }

    /// The last saved copy of the map. A damaged copy is ignored, since the map can be fetched
    /// again.
    pub fn map(&self) -> Option<UniverseMap> {
        codec::decode(&read(&self.path, MAP).ok()??).ok()
    }
}

/// Locks a folder until the file is closed. An embedded universe locks the same file.
pub(crate) fn lock(path: &Path) -> Result<File, StartError> {
    take_lock(path, LOCK).map_err(|error| match error {
        LockError::InUse(holder) => StartError::InUse { folder: path.to_owned(), holder },
        LockError::Io(error) => StartError::io(format!("locking {}", path.display()))(error),
    })
}

/// Records that the universe has users (U4). The folder's level is at most `newest`.
pub(crate) fn expect_users(path: &Path, newest: u32) -> Result<(), StartError> {
    let bytes = read(path, NODE)?.ok_or_else(|| damaged(path, format!("{NODE} is gone")))?;
    write_identity(path, &Identity { users: true, ..identity(path, &bytes, newest)? })
}

/// Raises a data folder's level (E4). Replaces `node.toml` atomically (E8).
///
/// # Errors
/// `node.toml` is missing or damaged, or cannot be replaced. After an error, the folder has either
/// the old or the new level.
pub(crate) fn raise_level(path: &Path, level: u32) -> Result<(), StartError> {
    let bytes = read(path, NODE)?.ok_or_else(|| damaged(path, format!("{NODE} is gone")))?;
    let identity = identity(path, &bytes, level)?;
    write_identity(path, &Identity { level, ..identity })
}

/// Decodes `node.toml`. Returns an error if the file's level is above `newest`. The `format` and
/// `level` fields are decoded first, because a newer level may have changed the other fields.
fn identity(path: &Path, bytes: &[u8], newest: u32) -> Result<Identity, StartError> {
    #[derive(Deserialize)]
    struct Written {
        format: u32,
        #[serde(default = "first_level")]
        level: u32,
    }
    let text = String::from_utf8_lossy(bytes);
    let wrong = |error: toml::de::Error| damaged(path, format!("{NODE}: {error}"));
    let Written { format, level } = toml::from_str(&text).map_err(wrong)?;
    let newer = |how: String| {
        let folder = path.display();
        StartError::Invalid(format!(
            "{folder} was written {how}, this program reads up to level {newest}: start the newer program"
        ))
    };
    match format {
        FORMAT | FORMAT_LEVELS if level > newest => Err(newer(format!("at level {level}"))),
        FORMAT | FORMAT_LEVELS => toml::from_str(&text).map_err(wrong),
        format if format > FORMAT_LEVELS => Err(newer(format!("in format {format}"))),
        format => Err(damaged(path, format!("{NODE} has the unknown format {format}"))),
    }
}

pub(crate) fn write_identity(path: &Path, identity: &Identity) -> Result<(), StartError> {
    let format = if is_first_level(&identity.level) { FORMAT } else { FORMAT_LEVELS };
    let identity = Identity { format, ..identity.clone() };
    let text = toml::to_string(&identity).map_err(|e| StartError::Invalid(e.to_string()))?;
    let message = format!("writing {}", path.join(NODE).display());
    write_whole(path, NODE, text.as_bytes()).map_err(StartError::io(message))
}

/// Saves a copy of the map in a data folder.
///
/// # Errors
/// Returns the operating system error.
pub(crate) fn save_map(folder: &Path, map: &UniverseMap) -> io::Result<()> {
    write_whole(folder, MAP, &codec::encode(map))
}

pub(crate) fn save_time(folder: &Path, stored: &Stored) -> io::Result<()> {
    write_whole(folder, TIME, &serde_json::to_vec(stored)?)
}

/// The ceiling of cluster time in a server's folder, if it has an intact one (T11).
pub fn ceiling_in(folder: &Path) -> Option<truetime::Timestamp> {
    let stored: Stored = serde_json::from_slice(&read(folder, TIME).ok()??).ok()?;
    let is_intact = stored.ceiling_ns > 0 && !stored.is_absurd();
    is_intact.then(|| truetime::Timestamp::from_micros(stored.ceiling_ns / 1_000))
}

/// Removes the state of cluster time, once the universe has another clock.
pub(crate) fn remove_time(folder: &Path) -> io::Result<()> {
    match fs::remove_file(folder.join(TIME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| File::open(folder)?.sync_all()),
    }
}

fn read(path: &Path, name: &str) -> Result<Option<Vec<u8>>, StartError> {
    match fs::read(path.join(name)) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StartError::io(format!("reading {}", path.join(name).display()))(error)),
    }
}

pub(crate) fn damaged(path: &Path, what: String) -> StartError {
    StartError::Damaged { folder: path.to_owned(), what }
}

/// Whether a folder is empty. Ignores `lost+found`, and files left by an interrupted first start.
fn is_blank(path: &Path) -> Result<bool, StartError> {
    let reading = || format!("reading {}", path.display());
    let entries = fs::read_dir(path).map_err(|e| StartError::io(reading())(e))?;
    for entry in entries {
        let name = entry.map_err(|e| StartError::io(reading())(e))?.file_name();
        if !matches!(name.to_string_lossy().as_ref(), LOCK | "node.toml.new" | "lost+found") {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn lock(path: &Path, node: u32) -> Result<Folder, StartError> {
        Folder::lock(path, NodeId(node), 1)
    }

    /// E3, E4: at level 1, `node.toml` is byte for byte what the first release wrote.
    #[test]
    fn a_folder_names_its_level() {
        let dir = tempfile::tempdir().unwrap();
        let old = "format = 2\nnode = 1\ninstance = \"74718b7bee5c4c0b\"\nfounder = true\n\n[founding]\n\
                   cluster = \"f3eb708dec87b7c5\"\ndata_groups = 4\nreplicas = 3\nretention_s = 3600\n";
        let file = dir.path().join(NODE);
        let text = || fs::read_to_string(&file).unwrap();
        fs::write(&file, old).unwrap();
        drop(Folder::lock(dir.path(), NodeId(1), 2).unwrap());
        assert_eq!(text(), old, "opening changes nothing");

        raise_level(dir.path(), 2).unwrap();
        assert!(text().starts_with("format = 3\nlevel = 2\nnode = 1\n"), "{}", text());
        let newer = text();
        let Err(refused) = lock(dir.path(), 1) else { panic!("a program of level 1 took it") };
        assert!(refused.to_string().contains("at level 2, this program reads up to level 1"));
        assert_eq!(text(), newer, "a refused file stays unchanged");
        let folder = Folder::lock(dir.path(), NodeId(1), 2).unwrap();
        assert_eq!((folder.identity.level, text()), (2, newer));
        drop(folder);
        fs::write(&file, "format = 9\nwhat = \"else\"").unwrap();
        let Err(refused) = lock(dir.path(), 1) else { panic!("format 9 is unknown") };
        assert!(refused.to_string().contains("in format 9, this program reads"), "{refused}");
    }

    /// E4, E8: raising the level replaces `node.toml` in one atomic step, so the folder can be
    /// opened no matter where the raise is interrupted. Older programs can open the folder until
    /// that step.
    #[test]
    fn an_interrupted_raise_leaves_a_folder_that_opens() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(NODE);
        let draft = dir.path().join("node.toml.new");
        drop(lock(dir.path(), 1).unwrap());
        let old = fs::read(&file).unwrap();
        let link = dir.path().join("link");
        fs::hard_link(&file, &link).unwrap();
        raise_level(dir.path(), 2).unwrap();
        assert_eq!(fs::read(link).unwrap(), old, "the file is replaced, not overwritten");
        let new = fs::read(&file).unwrap();
        let opens = |newest| Folder::lock(dir.path(), NodeId(1), newest).is_ok();
        for written in [0, new.len() / 2, new.len()] {
            for newest in [1, 2] {
                fs::write(&file, &old).unwrap();
                fs::write(&draft, &new[..written]).unwrap();
                assert!(opens(newest), "{written} bytes of the draft, level {newest}");
            }
            fs::write(&draft, &new[..written]).unwrap();
            raise_level(dir.path(), 2).unwrap();
            assert!(!opens(1) && opens(2));
        }
    }

    #[test]
    fn a_folder_belongs_to_one_node() {
        let dir = tempfile::tempdir().unwrap();
        let folder = lock(dir.path(), 2).unwrap();
        assert!(matches!(lock(dir.path(), 2), Err(StartError::InUse { .. })));
        let instance = folder.identity.instance.clone();
        drop(folder);
        assert!(matches!(lock(dir.path(), 3), Err(StartError::OtherNode { .. })));
        let mut folder = lock(dir.path(), 2).unwrap();
        assert_eq!(folder.identity.instance, instance);
        assert_eq!(folder.identity.founding, None);
        let founding = Founding { cluster: "c".into(), ..Founding::default() };
        folder.set_universe(&founding, true).unwrap();
        drop(folder);
        let folder = lock(dir.path(), 2).unwrap();
        assert_eq!(
            (folder.identity.founding.clone(), folder.identity.founder),
            (Some(founding), true)
        );
    }

    #[test]
    fn other_folders_stay_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("thesis.tex"), "").unwrap();
        assert!(matches!(lock(dir.path(), 1), Err(StartError::NotOurs { .. })));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        fs::write(dir.path().join(NODE), "format = \"x\"").unwrap();
        assert!(matches!(lock(dir.path(), 1), Err(StartError::Damaged { .. })));
    }

    #[test]
    fn the_key_is_private_and_the_map_is_read_back() {
        let dir = tempfile::tempdir().unwrap();
        let folder = lock(dir.path(), 1).unwrap();
        assert!(folder.key().unwrap().is_none() && folder.map().is_none());
        let key = Key::from_hex(&"5a".repeat(32)).unwrap();
        folder.save_key(&key).unwrap();
        folder.save_key(&key).unwrap();
        assert_eq!(folder.key().unwrap().unwrap().to_hex(), key.to_hex());
        let mode = fs::metadata(dir.path().join(KEY)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let map = UniverseMap::default();
        save_map(dir.path(), &map).unwrap();
        assert_eq!(folder.map(), Some(map));
        fs::write(dir.path().join(MAP), "damaged").unwrap();
        assert_eq!(folder.map(), None);
    }
}
