//! The demo's nodes, with their ports and folders.

use super::{Arguments, Regions};
use command::exit::Exit;
use serde::{Deserialize, Serialize};
use spanserver::storage::folder::create_folder;
use std::fs;
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The first node's port, if it is free.
const PORT: u16 = 7_101;
const NODES: u32 = 3;
/// The file that stores the plan if the folder is kept after the demo. The next run must reuse the
/// addresses, because the nodes find each other by address.
const FILE: &str = "demo.toml";

/// The nodes of a demo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Number of replicas of each group.
    pub replicas: u32,
    /// Number of data groups.
    pub groups: u32,
    /// The nodes. The first one creates the cluster.
    pub nodes: Vec<Node>,
    /// The distances between the zones in this run.
    #[serde(skip)]
    pub regions: Option<Regions>,
    /// The first node's `--pg-listen`.
    #[serde(skip)]
    pub pg_listen: Option<String>,
    /// The first node's `--spanner-listen`.
    pub spanner_listen: Option<String>,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The node number.
    pub number: u32,
    /// The node's port on the loopback interface.
    pub port: u16,
    /// The name of the node's zone.
    pub zone: String,
}

impl Node {
    /// The node's address.
    pub fn address(&self) -> String {
        format!("{}:{}", Ipv4Addr::LOCALHOST, self.port)
    }
}

impl Plan {
    /// Creates a plan from the arguments, or reads the plan stored in an existing folder.
    ///
    /// # Errors
    /// The folder holds a different plan, or no ports are free.
    pub fn make(folder: &Folder, arguments: &Arguments) -> Result<Plan, Exit> {
        let path = folder.path().join(FILE);
        let failed =
            |error: &dyn std::fmt::Display| Exit::failed(format!("{}: {error}", path.display()));
        let known = match fs::read_to_string(&path) {
            Ok(text) => Some(toml::from_str(&text).map_err(|error| failed(&error))?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(failed(&error)),
        };
        let plan = match known {
            Some(known) => Plan::reuse(known, arguments)?,
            None => Plan::new(arguments)?,
        };
        if folder.is_kept() {
            let text = toml::to_string(&plan).map_err(|error| failed(&error))?;
            fs::write(&path, text).map_err(|error| failed(&error))?;
        }
        Ok(Plan {
            regions: arguments.regions,
            pg_listen: arguments.pg_listen.clone(),
            spanner_listen: arguments.spanner_listen.clone(),
            ..plan
        })
    }

    /// The flag that puts a process into the region of a node.
    pub fn delays(&self, beside: &Node) -> Option<String> {
        self.regions?.flag(self, beside)
    }

    fn new(arguments: &Arguments) -> Result<Plan, Exit> {
        let count = arguments.nodes.unwrap_or(NODES);
        let ports = ports(count, arguments.base_port)?;
        let node = |(number, port)| Node { number, port, zone: zone(&arguments.zones, number) };
        let nodes = (1..).zip(ports).map(node).collect();
        let replicas = if count < 3 { 1 } else { 3 };
        Ok(Plan {
            replicas,
            groups: arguments.groups,
            nodes,
            regions: None,
            pg_listen: None,
            spanner_listen: None,
        })
    }

    /// Returns the plan stored in an existing folder, unless the arguments contradict it.
    fn reuse(known: Plan, arguments: &Arguments) -> Result<Plan, Exit> {
        let refuse = |flag: &str, existing: String| {
            Err(Exit::Usage(format!(
                "{flag}: the folder has a cluster of {existing}\nHint: leave out {flag}, or choose \
                 another folder"
            )))
        };
        let count = known.nodes.len();
        if arguments.nodes.is_some_and(|nodes| nodes as usize != count) {
            return refuse("--nodes", format!("{count} nodes"));
        }
        let first = known.nodes.first().map_or(0, |node| node.port);
        if arguments.base_port.is_some_and(|port| port != first) {
            return refuse("--base-port", format!("nodes with ports from {first} on"));
        }
        let zones: Vec<&str> = known.nodes.iter().map(|node| node.zone.as_str()).collect();
        let differs = |node: &Node| node.zone != zone(&arguments.zones, node.number);
        if !arguments.zones.is_empty() && known.nodes.iter().any(differs) {
            return refuse(
                if arguments.regions.is_some() { "--regions" } else { "--zones" },
                format!("nodes in {}", zones.join(",")),
            );
        }
        Ok(known)
    }
}

/// Returns a node's zone. If there are fewer zones than nodes, zones are assigned round-robin.
fn zone(zones: &[String], number: u32) -> String {
    let index = number as usize - 1;
    match zones.len() {
        0 => char::from(b'a' + (index % 26) as u8).to_string(),
        count => zones[index % count].clone(),
    }
}

/// Finds consecutive ports for the nodes, starting at `base`. Without `base`, tries consecutive
/// ports starting at 7101, and falls back to any free ports if one of those is in use. If another
/// process takes a port before the node starts, the node reports the error.
fn ports(count: u32, base: Option<u16>) -> Result<Vec<u16>, Exit> {
    let row = (0..count).map(|more| base.unwrap_or(PORT).checked_add(more as u16));
    let Some(row) = row.collect::<Option<Vec<u16>>>() else {
        return Err(Exit::Usage(format!(
            "--base-port: {count} consecutive ports would exceed 65535"
        )));
    };
    let taken = row.iter().find(|port| listener(**port).is_err());
    match (taken, base) {
        (None, _) => Ok(row),
        (Some(taken), Some(_)) => Err(Exit::failed(format!(
            "port {taken} is in use\nHint: choose another --base-port, or leave it out to use any \
             free ports"
        ))),
        (Some(_), None) => {
            // Keep all listeners open until the last port is found, so that all ports differ.
            let held: io::Result<Vec<TcpListener>> = (0..count).map(|_| listener(0)).collect();
            let ports = held.and_then(|held| {
                held.iter().map(|one| one.local_addr().map(|address| address.port())).collect()
            });
            ports.map_err(|error| Exit::failed(format!("no free ports: {error}")))
        }
    }
}

fn listener(port: u16) -> io::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
}

/// The folder that holds every node's data and log.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    stays: bool,
}

impl Folder {
    /// Creates the named folder, or a temporary one that is removed when the value is dropped.
    ///
    /// # Errors
    /// The folder cannot be created.
    pub fn make(named: Option<&Path>) -> Result<Folder, Exit> {
        let cannot = |path: &Path, error: io::Error| {
            Exit::failed(format!("cannot create {}: {error}", path.display()))
        };
        if let Some(path) = named {
            create_folder(path).map_err(|error| cannot(path, error))?;
            let path = path.canonicalize().map_err(|error| cannot(path, error))?;
            return Ok(Folder { path, stays: true });
        }
        let process = std::process::id();
        let mut attempt = 0;
        loop {
            let path = std::env::temp_dir().join(format!("meridian-demo-{process}-{attempt}"));
            match fs::DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => return Ok(Folder { path, stays: false }),
                // The folder exists, for example because a killed process with the same id left it
                // behind. Try another name.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => attempt += 1,
                Err(error) => return Err(cannot(&path, error)),
            }
        }
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the folder is kept after the demo.
    pub fn is_kept(&self) -> bool {
        self.stays
    }

    /// A node's data folder.
    pub fn data(&self, number: u32) -> PathBuf {
        self.path.join(format!("n{number}"))
    }

    /// A node's log file.
    pub fn log(&self, number: u32) -> PathBuf {
        self.path.join(format!("n{number}.log"))
    }

    /// Removes the folder if it is temporary. Returns a suffix for the demo's final message that
    /// says where the data is, or that it was removed.
    pub fn finish(self) -> String {
        let path = self.path.display().to_string();
        if self.stays {
            return format!("; the data is in {path}");
        }
        match self.remove() {
            Ok(()) => format!("; {path} has been removed"),
            Err(error) => format!("; {path} cannot be removed: {error}"),
        }
    }

    fn remove(&self) -> io::Result<()> {
        match fs::remove_dir_all(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if !self.stays {
            // Ignore errors here. `finish` reports them.
            let _ = self.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn arguments(nodes: Option<u32>, zones: &[&str], base_port: Option<u16>) -> Arguments {
        let zones = zones.iter().map(|zone| (*zone).to_owned()).collect();
        Arguments {
            nodes,
            zones,
            regions: None,
            data: None,
            base_port,
            pg_listen: None,
            spanner_listen: None,
            groups: 4,
        }
    }

    fn zones(plan: &Plan) -> Vec<&str> {
        plan.nodes.iter().map(|node| node.zone.as_str()).collect()
    }

    #[test]
    fn zones_start_over() {
        let plan = Plan::new(&arguments(Some(4), &["x", "y"], None)).unwrap();
        assert_eq!(zones(&plan), ["x", "y", "x", "y"]);
        let plan = Plan::new(&arguments(None, &[], None)).unwrap();
        assert_eq!((zones(&plan), plan.replicas), (vec!["a", "b", "c"], 3));
        assert_eq!(Plan::new(&arguments(Some(2), &[], None)).unwrap().replicas, 1);
    }

    #[test]
    fn a_port_in_use_is_reported_and_skipped() {
        let held = listener(0).unwrap();
        let port = held.local_addr().unwrap().port();
        let refused = ports(1, Some(port)).unwrap_err();
        let words = format!("port {port} is in use");
        assert!(matches!(refused, Exit::Failed(text) if text.contains(&words)));
        let free = ports(3, None).unwrap();
        assert!(!free.contains(&port));
        assert_eq!(free.iter().collect::<BTreeSet<_>>().len(), 3);
        assert!(matches!(ports(3, Some(65_534)), Err(Exit::Usage(_))));
    }

    #[test]
    fn a_kept_folder_stores_its_plan() {
        let base = tempfile::tempdir().unwrap();
        let folder = Folder::make(Some(&base.path().join("new"))).unwrap();
        let first = Plan::make(&folder, &arguments(Some(3), &["x", "y", "z"], None)).unwrap();
        assert_eq!(Plan::make(&folder, &arguments(None, &[], None)).unwrap(), first);
        let port = first.nodes[0].port;
        let same = arguments(Some(3), &["x", "y", "z"], Some(port));
        assert_eq!(Plan::make(&folder, &same).unwrap(), first);
        for other in [
            arguments(Some(4), &[], None),
            arguments(None, &["x"], None),
            arguments(None, &[], Some(port ^ 1)),
        ] {
            assert!(matches!(Plan::make(&folder, &other), Err(Exit::Usage(_))), "{other:?}");
        }
        assert!(folder.finish().contains("the data is in "));
        assert!(base.path().join("new").join(FILE).exists());
    }

    #[test]
    fn a_temporary_folder_is_removed() {
        let folder = Folder::make(None).unwrap();
        let path = folder.path().to_owned();
        fs::write(folder.log(1), "x").unwrap();
        assert!(path.is_dir() && !folder.is_kept());
        assert!(folder.finish().contains("has been removed") && !path.exists());
        let folder = Folder::make(None).unwrap();
        let path = folder.path().to_owned();
        drop(folder);
        assert!(!path.exists(), "dropping the value removes the folder");
    }
}
