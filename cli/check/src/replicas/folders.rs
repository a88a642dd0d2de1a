//! Opens the folders that hold the replicas to compare. The folders belong either to a
//! single-process universe or to a cluster's servers.

use command::exit::Exit;
use proto::NodeId;
use proto::level::NEWEST;
use spanserver::storage::Rocks;
use spanserver::storage::folder::{LockError, take_lock};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// A folder's lock file, held by the process that is using the folder.
const LOCK: &str = "meridian.lock";
/// The file that marks a single-process universe's folder.
const UNIVERSE: &str = "universe.toml";
/// The file that marks a server's folder.
const SERVER: &str = "node.toml";

/// Open disks. Their folders stay locked until the value is dropped.
pub struct Disks {
    /// The storage of each node.
    pub engines: BTreeMap<NodeId, Rocks>,
    _locks: Vec<File>,
}

/// Opens the disks in `folders`.
///
/// # Errors
/// A folder is missing, in use or damaged, or the folders do not belong to the same universe.
pub fn open_disks(folders: &[PathBuf]) -> Result<Disks, Exit> {
    let mut disks = Disks { engines: BTreeMap::new(), _locks: Vec::new() };
    let mut first: Option<(String, &Path)> = None;
    for folder in folders {
        let name = folder.display();
        let level = level(folder).filter(|level| *level > NEWEST);
        if let Some(level) = level {
            return Err(Exit::failed(format!(
                "{name} was written at level {level}, this program reads up to level {NEWEST}"
            )));
        }
        if folder.join(SERVER).is_file() {
            disks._locks.push(lock(folder)?);
            let (node, cluster) = owner(folder)?;
            match &first {
                Some((other, at)) if *other != cluster => {
                    return Err(Exit::failed(format!(
                        "{name} belongs to the universe {cluster}, but {} to {other}",
                        at.display()
                    )));
                }
                Some(_) => {}
                None => first = Some((cluster, folder)),
            }
            let engine = open(node, &folder.join("db"))?;
            if disks.engines.insert(node, engine).is_some() {
                return Err(Exit::failed(format!("{name} is a second folder of {node}")));
            }
        } else if !folder.join(UNIVERSE).is_file() {
            return Err(Exit::failed(format!("{name} contains no universe")));
        } else if folders.len() > 1 {
            return Err(Exit::failed(format!(
                "{name} has all replicas of its universe\nHint: pass it alone; repeat --data only \
                 for folders of servers"
            )));
        } else {
            disks._locks.push(lock(folder)?);
            let folders = (1..).map(|node| (NodeId(node), folder.join(format!("n{node}"))));
            for (node, folder) in folders.take_while(|(_, folder)| folder.is_dir()) {
                disks.engines.insert(node, open(node, &folder)?);
            }
        }
    }
    Ok(disks)
}

/// The databases in the folders of one stopped universe.
pub struct Stopped {
    /// The universe id.
    pub universe: String,
    /// Each node with its RocksDB folder. A node can have several copies.
    pub databases: Vec<(NodeId, PathBuf)>,
    _locks: Vec<File>,
}

/// Finds the databases, and keeps servers out of the folders. Changes no file.
///
/// # Errors
/// A folder is in use, is of another universe, or was written by a newer program.
pub fn stopped(folders: &[PathBuf]) -> Result<Stopped, Exit> {
    let mut found = Stopped { universe: String::new(), databases: Vec::new(), _locks: Vec::new() };
    for folder in folders {
        let refuse = |why: &str| Err(Exit::failed(format!("{} {why}", folder.display())));
        if level(folder).is_some_and(|level| level > NEWEST) {
            return refuse("was written by a newer program");
        }
        if let Ok(lock) = File::open(folder.join(LOCK)) {
            if lock.try_lock_shared().is_err() {
                return refuse("is in use\nHint: stop its server first");
            }
            found._locks.push(lock);
        }
        let universe = if folder.join(SERVER).is_file() {
            let (node, cluster) = owner(folder)?;
            found.databases.push((node, folder.join("db")));
            cluster
        } else if let Ok(text) = fs::read_to_string(folder.join(UNIVERSE)) {
            let nodes = (1..=3).map(|node| (NodeId(node), folder.join(format!("n{node}"))));
            found.databases.extend(nodes.filter(|(_, database)| database.is_dir()));
            let settings = text.parse::<toml::Table>().unwrap_or_default();
            settings.get("id").and_then(|id| id.as_str()).unwrap_or("unknown").to_owned()
        } else {
            return refuse(&format!("has neither {SERVER} nor {UNIVERSE}"));
        };
        if !found.universe.is_empty() && found.universe != universe {
            return refuse(&format!(
                "belongs to the universe {universe}, not to {}",
                found.universe
            ));
        }
        found.universe = universe;
    }
    Ok(found)
}

/// Locks a folder in the same way as a process that uses it.
fn lock(folder: &Path) -> Result<File, Exit> {
    take_lock(folder, LOCK).map_err(|error| match error {
        LockError::InUse(holder) => Exit::failed(format!(
            "another process uses the universe in {}{holder}\nHint: stop that process first",
            folder.display()
        )),
        LockError::Io(error) => {
            Exit::failed(format!("locking {}: {error}", folder.join(LOCK).display()))
        }
    })
}

/// Returns the data level recorded in a folder's settings file, or `None` if the file has no level.
fn level(folder: &Path) -> Option<u32> {
    let text =
        [SERVER, UNIVERSE].iter().find_map(|file| fs::read_to_string(folder.join(file)).ok())?;
    let table: toml::Table = text.parse().ok()?;
    u32::try_from(table.get("level")?.as_integer()?).ok()
}

/// Returns the node and universe that a server's folder belongs to.
fn owner(folder: &Path) -> Result<(NodeId, String), Exit> {
    let file = folder.join(SERVER);
    let failed = |message: String| Exit::failed(format!("{}: {message}", file.display()));
    let text = fs::read_to_string(&file).map_err(|error| failed(error.to_string()))?;
    let table: toml::Table = text.parse().map_err(|error| failed(format!("{error}")))?;
    let node = table.get("node").and_then(toml::Value::as_integer);
    let node = node.and_then(|node| u32::try_from(node).ok());
    let founding = table.get("founding").and_then(toml::Value::as_table);
    let cluster = founding.and_then(|founding| founding.get("cluster")?.as_str());
    match (node, cluster) {
        (Some(node), Some(cluster)) => Ok((NodeId(node), cluster.to_owned())),
        (None, _) => Err(failed("the file has no node number".into())),
        (_, None) => Err(failed("the server has not joined a universe yet".into())),
    }
}

fn open(node: NodeId, folder: &Path) -> Result<Rocks, Exit> {
    Rocks::open(folder).map_err(|error| Exit::failed(format!("the folder of {node}: {error}")))
}
