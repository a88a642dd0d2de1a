//! `--data DIR` or `--connect HOST:PORT,…`: the universe that a command uses. The universe is
//! either opened in this process or served by other processes. Code that uses [`Opened`] works with
//! both.

use crate::caches::Caches;
use crate::clock::{Clocks, show};
use crate::data::{check_exists, refused};
use crate::exit::Exit;
use crate::shadow::Shadow;
use clap::{ArgGroup, Args};
use client::{
    Builder, Cluster, ControlReply, ControlRequest, GroupStatus, NodeReport, Security, Universe,
};
use futures::future::join_all;
use proto::NodeId;
use sql::Database;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The flags that select a universe.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("universe").required(true)))]
pub struct Target {
    /// Open the universe in this folder.
    #[arg(long, value_name = "DIR", group = "universe")]
    data: Option<PathBuf>,
    /// Connect to servers of a universe. One address is enough; the client discovers the others.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', group = "universe")]
    connect: Vec<String>,
    #[command(flatten)]
    tls: Tls,
    /// Create the universe with this many replicas of each group: 1 or 3 [default: 1]. An existing
    /// universe must have the same number.
    #[arg(long, value_name = "N", conflicts_with = "connect")]
    replicas: Option<u32>,
    #[command(flatten)]
    clocks: Clocks,
    #[command(flatten)]
    caches: Caches,
}

/// The `--database` flag, which selects a database other than `main`.
#[derive(Clone, Debug, Default, Args)]
pub struct DatabaseChoice {
    /// Use this database of the universe [default: main].
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
}

impl DatabaseChoice {
    /// Opens the database that the flag names, or `main` if the flag is absent.
    ///
    /// # Errors
    /// The database does not exist.
    pub async fn open(&self, opened: &Opened) -> Result<Arc<Database>, Exit> {
        let main = opened.database();
        let Some(name) = &self.database else { return Ok(main) };
        main.databases().open(name).await.map_err(|error| {
            let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
            Exit::failed(format!("--database: {}{hint}", error.message()))
        })
    }
}

/// The TLS flags.
#[derive(Clone, Debug, Default, Args)]
pub struct Tls {
    /// Present this client certificate to the servers (PEM file).
    #[arg(long, value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// Use this private key of the client certificate (PEM file).
    #[arg(long, value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// Accept only servers with a certificate from this authority (PEM file).
    #[arg(long, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
}

impl Tls {
    /// Rejects the TLS flags. Call this for an in-process universe, which uses no connections.
    ///
    /// # Errors
    /// One of the flags is present.
    pub fn refuse(&self) -> Result<(), Exit> {
        let Tls { tls_cert, tls_key, tls_ca } = self;
        if tls_cert.is_some() || tls_key.is_some() || tls_ca.is_some() {
            let message = "--tls-cert, --tls-key and --tls-ca are for connections: add --connect";
            return Err(Exit::Usage(message.into()));
        }
        Ok(())
    }

    /// Reads the certificate files.
    ///
    /// # Errors
    /// A file is missing or invalid.
    pub fn security(&self) -> Result<Security, Exit> {
        let Tls { tls_cert, tls_key, tls_ca } = self.clone();
        Security::from_files(tls_cert, tls_key, tls_ca).map_err(Exit::failed)
    }
}

impl Target {
    /// Opens the universe in the folder, or connects to the servers. If the folder is new or empty,
    /// creates a universe in it.
    ///
    /// # Errors
    /// The universe cannot be opened. The message includes the error's hint, if there is one.
    pub async fn open(&self) -> Result<Opened, Exit> {
        self.open_with(Universe::builder()).await
    }

    /// Like [`open`](Self::open), but uses a preconfigured builder for an in-process universe.
    ///
    /// # Errors
    /// Same as [`open`](Self::open).
    pub async fn open_with(&self, builder: Builder) -> Result<Opened, Exit> {
        let Some(folder) = &self.data else {
            self.caches.refuse()?;
            return connect(&self.connect, &self.tls, &self.clocks).await;
        };
        self.open_folder(folder, builder).await
    }

    /// Like [`open_with`](Self::open_with), for a command that need not write. If the folder's disk
    /// is full, this opens a shadow, which the caller must keep until it has closed the universe.
    ///
    /// # Errors
    /// Same as [`open`](Self::open).
    pub async fn open_to_read(&self, builder: Builder) -> Result<(Opened, Option<Shadow>), Exit> {
        match (self.open_with(builder.clone()).await, &self.data) {
            (Err(Exit::Disk(full)), Some(folder)) if folder.join("universe.toml").exists() => {
                let shadow = Shadow::of(folder).map_err(|error| {
                    Exit::Disk(format!("{full}, or set TMPDIR to a disk with room: {error}"))
                })?;
                let opened = self.open_folder(shadow.path(), builder).await?;
                let folder = folder.display();
                eprintln!("meridian: the disk of {folder} is full, so the universe is read-only");
                Ok((opened, Some(shadow)))
            }
            (opened, _) => Ok((opened?, None)),
        }
    }

    async fn open_folder(&self, folder: &Path, builder: Builder) -> Result<Opened, Exit> {
        self.tls.refuse()?;
        let mut builder = self.clocks.apply(self.caches.apply(builder))?;
        if let Some(replicas) = self.replicas {
            if replicas != 1 && replicas != 3 {
                return Err(Exit::Usage(format!("--replicas {replicas}: choose 1 or 3")));
            }
            builder = builder.replicas(replicas);
        }
        Ok(Opened::Folder(Box::new(builder.open(folder).await.map_err(refused)?)))
    }

    /// Like [`open`](Self::open), but does not create a universe.
    ///
    /// # Errors
    /// Fails like [`open`](Self::open), and also if the folder holds no universe.
    pub async fn open_existing(&self) -> Result<Opened, Exit> {
        self.check_exists()?;
        self.open().await
    }

    /// Checks that the folder of `--data`, if there is one, is not missing or empty.
    ///
    /// # Errors
    /// The folder holds no universe.
    pub fn check_exists(&self) -> Result<(), Exit> {
        self.data.as_deref().map_or(Ok(()), check_exists)
    }

    /// Reads the certificate files of the TLS flags.
    ///
    /// # Errors
    /// A file is missing or invalid.
    pub fn security(&self) -> Result<Security, Exit> {
        self.tls.security()
    }

    /// Rejects the flags of the caches. Call this if another process has opened the folder.
    ///
    /// # Errors
    /// One of them is present.
    pub fn refuse_caches(&self) -> Result<(), Exit> {
        self.caches.refuse()
    }

    /// Whether the flags set a clock.
    pub fn has_clocks(&self) -> bool {
        self.clocks.is_given()
    }

    /// Whether the flags select a universe.
    pub fn is_given(&self) -> bool {
        self.data.is_some() || !self.connect.is_empty()
    }

    /// The folder of `--data`.
    pub fn folder(&self) -> Option<&Path> {
        self.data.as_deref()
    }

    /// Selects the universe in `folder`.
    pub fn set_folder(&mut self, folder: &Path) {
        self.data = Some(folder.to_owned());
    }

    /// Whether other processes serve the universe.
    pub fn is_remote(&self) -> bool {
        self.data.is_none() && !self.connect.is_empty()
    }
}

/// Connects to servers.
///
/// # Errors
/// The connection fails, or a flag is wrong. The message includes the error's hint, if there is
/// one.
pub async fn connect(addresses: &[String], tls: &Tls, clocks: &Clocks) -> Result<Opened, Exit> {
    let specs = clocks.specs()?;
    if let Some(node) = specs.nodes.keys().next() {
        return Err(Exit::Usage(format!(
            "--clock n{node}=…: a server sets its clock when it starts; with --connect, set only \
             the clock of this client: --clock SPEC"
        )));
    }
    let clock = clocks.is_given().then(|| specs.of_client().clone());
    match Cluster::connect(addresses, client::ConnectOptions { security: tls.security()?, clock })
        .await
    {
        Ok(cluster) => Ok(Opened::Servers(Arc::new(cluster))),
        Err(error) => {
            let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
            Err(Exit::failed(format!("{error}{hint}")))
        }
    }
}

/// An open universe.
pub enum Opened {
    /// The universe's servers run in this process.
    Folder(Box<Universe>),
    /// The universe's servers run in other processes.
    Servers(Arc<Cluster>),
}

/// Counters for an in-process universe or a cluster; see [`client::UniverseStats`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// Number of replicas of each group, as configured.
    pub replicas: u32,
    /// Number of groups, including the root group.
    pub groups: u32,
    /// Disk syncs across all logs since the servers started, or `None` if a server did not respond.
    pub syncs: Option<u64>,
    /// Bytes that the storage engines have written to disk since the servers started. `None` for
    /// remote servers, which do not report it.
    pub bytes_written: Option<u64>,
}

impl Opened {
    /// The `main` database.
    pub fn database(&self) -> Arc<Database> {
        match self {
            Opened::Folder(universe) => universe.database().clone(),
            Opened::Servers(cluster) => cluster.database().clone(),
        }
    }

    /// The universe's identity.
    pub fn id(&self) -> String {
        match self {
            Opened::Folder(universe) => universe.id().to_owned(),
            Opened::Servers(cluster) => cluster.id(),
        }
    }

    /// Returns a fingerprint of the key that seals certificates (X13). It is empty for remote
    /// servers, which do not reveal it.
    pub fn key_fingerprint(&self) -> String {
        match self {
            Opened::Folder(universe) => universe.key_fingerprint().to_owned(),
            Opened::Servers(_) => String::new(),
        }
    }

    /// Returns each group's status from every replica that responds.
    pub async fn status(&self) -> Vec<GroupStatus> {
        match self {
            Opened::Folder(universe) => universe.status().await,
            Opened::Servers(cluster) => cluster.status().await,
        }
    }

    /// The current counters.
    pub async fn counts(&self) -> Counts {
        match self {
            Opened::Folder(universe) => {
                let stats = universe.stats();
                let replicas = stats.replicas;
                let groups = stats.groups;
                let bytes_written = Some(stats.bytes_written);
                Counts { replicas, groups, syncs: Some(stats.syncs), bytes_written }
            }
            Opened::Servers(cluster) => {
                let reports = reports(cluster).await;
                let syncs = reports.iter().map(|(_, report)| report.as_ref().ok().map(|r| r.syncs));
                let map = cluster.map();
                let replicas = map.founding.replicas;
                let groups = map.groups.len() as u32;
                Counts { replicas, groups, syncs: syncs.sum(), bytes_written: None }
            }
        }
    }

    /// Returns all clock readings, one line per clock. For an in-process universe, each time master
    /// gets a line too.
    pub async fn clock_lines(&self) -> Vec<String> {
        match self {
            Opened::Folder(universe) => show::lines(&universe.clocks()),
            Opened::Servers(cluster) => {
                let reports = reports(cluster).await;
                let reading = cluster.clock();
                let sources = cluster.clock_sources();
                show::remote_lines(&reports, &reading, &sources)
            }
        }
    }

    /// Stops the servers if they run in this process. Remote servers keep running.
    pub fn close(self) {
        if let Opened::Folder(universe) = self {
            universe.close();
        }
    }
}

/// Returns each server's report, or the reason it is missing.
pub async fn reports(cluster: &Cluster) -> Vec<(NodeId, Result<NodeReport, String>)> {
    let ask = |node: NodeId| async move {
        let report = match cluster.control(node, ControlRequest::Node).await {
            Ok(ControlReply::Node(report)) => Ok(*report),
            Ok(other) => Err(format!("unexpected answer {other:?}")),
            Err(error) => Err(error.to_string()),
        };
        (node, report)
    };
    join_all(cluster.nodes().into_iter().map(ask)).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        target: Target,
    }

    fn parse(line: &str) -> Result<Target, clap::Error> {
        let words = std::iter::once("test").chain(line.split_whitespace());
        Line::try_parse_from(words).map(|line| line.target)
    }

    #[test]
    fn a_folder_or_servers_and_not_both() {
        assert!(!parse("--data u --replicas 3").unwrap().is_remote());
        let servers = parse("--connect a:1,b:2 --connect c:3 --tls-ca x").unwrap();
        assert!(servers.is_remote());
        assert_eq!(servers.connect, ["a:1", "b:2", "c:3"]);
        for (wrong, words) in [
            ("", "--data <DIR>|--connect <HOST:PORT,…>"),
            ("--data u --connect a:1", "cannot be used with"),
            ("--connect a:1 --replicas 3", "cannot be used with"),
        ] {
            let error = parse(wrong).expect_err(wrong);
            assert_eq!(error.exit_code(), 2);
            assert!(error.to_string().contains(words), "{wrong}: {error}");
        }
    }

    #[tokio::test]
    async fn invalid_flags_are_refused_before_a_connection() {
        let refused = parse("--connect 127.0.0.1:1 --clock n2=local").unwrap().open().await;
        let Err(Exit::Usage(message)) = refused else { panic!("opened") };
        assert!(message.contains("n2") && message.contains("--clock SPEC"), "{message}");
        let incomplete = parse("--connect 127.0.0.1:1 --tls-cert c.pem").unwrap().open().await;
        let Err(Exit::Failed(message)) = incomplete else { panic!("opened") };
        assert!(message.contains("--tls-key"), "{message}");
        let nowhere = parse("--data does-not-exist --tls-ca x").unwrap().open().await;
        let Err(Exit::Usage(message)) = nowhere else { panic!("opened") };
        assert!(message.contains("add --connect"), "{message}");
        let unreachable = parse("--connect 127.0.0.1:1").unwrap().open().await;
        let Err(Exit::Failed(message)) = unreachable else { panic!("opened") };
        assert!(message.contains("127.0.0.1:1: ") && message.contains("Hint: "), "{message}");
    }
}
