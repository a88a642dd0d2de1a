//! A universe in one process: its servers, the transport between them, and the database.

use crate::clocks::{Clocks, NodeClock, Whose};
use crate::error::OpenError;
use crate::faults::{Faults, Faulty};
use crate::folder::{Description, Folder};
use proto::level::{NEWEST, OLDEST};
use proto::operation::Operation;
use proto::request::{GroupStatus, ReplyBody};
use proto::seal::fingerprint;
use proto::{GroupId, NodeId};
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, TokioClock, readers_for_all_cores};
use spanserver::storage::{CacheLimits, Engine, Rocks, StorageError};
use sql::{Database, Databases, Error, ErrorKind, MAIN};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use truetime::spec::{ClockSpec, ClockSpecs};
use truetime::{Timestamp, TrueTime};
use txn::client::network::Network;
use txn::client::{Client, ClientConfig, SharedLayout};
use txn::server::Origin;

/// The maximum time to wait for a response before a request is retried. It can be long, because
/// in-process messages are never lost.
const ATTEMPT_MS_MAX: u64 = 8_000;
/// The number of data groups in a new universe, excluding the root group.
const GROUPS_DEFAULT: u32 = 4;
/// How long to wait for the clocks to get error bounds when a universe is opened.
const CLOCK_WAIT_DEFAULT: Duration = Duration::from_secs(15);
/// How long a closing universe waits for its leaders to give up their leases, so that the next
/// process can elect leaders immediately. Waiting longer would cost more time than it saves.
const RETIRE_MAX: Duration = Duration::from_millis(250);

/// Options for opening or creating a universe.
#[derive(Clone, Debug, Default)]
pub struct Builder {
    pub(crate) replicas: Option<u32>,
    groups: Option<u32>,
    retention: Option<Duration>,
    pub(crate) clocks: ClockSpecs,
    clock_faults_allowed: bool,
    on_wait: Option<fn(&str)>,
    caches: CacheLimits,
}

impl Builder {
    /// Sets the number of replicas per group to 1 (the default) or 3. For an existing universe,
    /// this must match its current number.
    pub fn replicas(mut self, replicas: u32) -> Builder {
        self.replicas = Some(replicas);
        self
    }

    /// Sets the number of data groups in a new universe, from 1 to 256 (default 4).
    pub fn groups(mut self, groups: u32) -> Builder {
        self.groups = Some(groups);
        self
    }

    /// Sets how long a new universe keeps old versions (default one hour, at most seven days).
    pub fn retention(mut self, retention: Duration) -> Builder {
        self.retention = Some(retention);
        self
    }

    /// Sets the clock for all nodes and clients (default: the host's
    /// clock, ε 50 µs). Each node opens its own instance of the clock, and the clients share
    /// another one.
    pub fn clock(mut self, spec: ClockSpec) -> Builder {
        self.clocks.all = spec;
        self
    }

    /// Sets all clocks at once.
    pub fn clocks(mut self, specs: ClockSpecs) -> Builder {
        self.clocks = specs;
        self
    }

    /// Allows [`Clocks::set`] to inject faults into simulated clocks (off by default).
    pub fn allow_clock_faults(mut self, allowed: bool) -> Builder {
        self.clock_faults_allowed = allowed;
        self
    }

    /// Sets a callback that receives a message for the user if opening the universe has to wait.
    pub fn on_wait(mut self, tell: fn(&str)) -> Builder {
        self.on_wait = Some(tell);
        self
    }

    /// Opens the universe in a folder, or creates it.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn open(self, path: impl AsRef<Path>) -> Result<Universe, OpenError> {
        Universe::open_with(self, path.as_ref()).await
    }

    /// Creates a universe in a new folder, which is removed when the universe is closed. If a
    /// signal kills the process, the folder is left behind.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn temporary(self) -> Result<Universe, OpenError> {
        let folder = tempfile::Builder::new().prefix("meridian-").tempdir();
        let failed = |source| OpenError::Io { what: "cannot create a folder".into(), source };
        let folder = folder.map_err(failed)?;
        let mut universe = Universe::open_with(self, &folder.path().join("universe")).await?;
        universe._temporary = Some(folder);
        Ok(universe)
    }

    pub(crate) fn describe(&self) -> Result<Description, OpenError> {
        let replicas = self.replicas.unwrap_or(1);
        if replicas != 1 && replicas != 3 {
            return Err(OpenError::Invalid(format!("{replicas} replicas: choose 1 or 3")));
        }
        let groups = self.groups.unwrap_or(GROUPS_DEFAULT);
        if !(1..=256).contains(&groups) {
            return Err(OpenError::Invalid(format!("{groups} groups: choose 1 to 256")));
        }
        let retention_s = self.retention.unwrap_or(sql::RETENTION_DEFAULT).as_secs();
        if !(1..=7 * 86_400).contains(&retention_s) {
            return Err(OpenError::Invalid(format!(
                "retention of {retention_s} s: choose 1 s to 7 d"
            )));
        }
        Ok(Description::new(rand::random(), replicas, groups, retention_s))
    }
}

#[doc(hidden)]
impl Builder {
    /// Sets the memory that each node keeps of the newest rows, and of the blocks of its files
    /// (default 128 MiB each). A `row_bytes` of 0 switches the cache of rows off.
    pub fn caches(mut self, row_bytes: usize, block_bytes: usize) -> Builder {
        self.caches = CacheLimits { rows: row_bytes, blocks: block_bytes };
        self
    }
}

/// Counters, summed over all servers.
#[derive(Clone, Copy, Debug, Default)]
pub struct UniverseStats {
    /// The number of log syncs since startup.
    pub syncs: u64,
    /// Bytes on disk.
    pub disk_bytes: u64,
    /// Bytes of keys and values written to the storage engines since startup.
    pub bytes_logged: u64,
    /// Bytes that the storage engines wrote to disk since startup, including logs, files and
    /// compaction.
    pub bytes_written: u64,
    /// The number of replicas per group.
    pub replicas: u32,
    /// The number of groups, including the root group.
    pub groups: u32,
}

/// A running universe. Dropping it [closes](Universe::close) it. Acknowledged writes are on disk.
pub struct Universe {
    nodes: Vec<Arc<Node>>,
    client: Client,
    database: Arc<Database>,
    description: Description,
    clocks: Clocks,
    faults: Faults,
    key_fingerprint: String,
    /// The task that completes schema changes.
    worker: JoinHandle<()>,
    _folder: Arc<Folder>,
    /// The folder of a temporary universe, which is removed after the servers have stopped.
    _temporary: Option<TempDir>,
}

impl Universe {
    /// Creates a universe in a new folder, which is removed when the universe is closed. It starts
    /// in a few milliseconds, so each test can have its own universe.
    ///
    /// If a signal such as Ctrl-C kills the process, the folder is left behind in the system's
    /// temporary directory. A program that handles the signal can close its universe first.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn temporary() -> Result<Universe, OpenError> {
        Universe::builder().temporary().await
    }

    /// Opens the universe in a folder, or creates it with one replica.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn open(path: impl AsRef<Path>) -> Result<Universe, OpenError> {
        Universe::builder().open(path).await
    }

    /// Returns a builder for opening or creating a universe with custom settings.
    pub fn builder() -> Builder {
        Builder::default()
    }

    async fn open_with(builder: Builder, path: &Path) -> Result<Universe, OpenError> {
        let requested = builder.describe()?;
        let folder = Folder::lock(path)?;
        let existing = folder.description(NEWEST)?;
        if let (Some(existing), Some(asked)) = (&existing, builder.replicas)
            && existing.replicas != asked
        {
            let existing = existing.replicas;
            return Err(OpenError::Replicas { folder: path.to_owned(), existing, asked });
        }
        let description = existing.clone().unwrap_or(requested);
        let has_database = folder.node(1).join("CURRENT").exists();
        if existing.is_some() && description.replicas == 1 && !has_database {
            let what = "n1/CURRENT is missing; put the lost files back, or restore a backup".into();
            return Err(OpenError::Damaged { folder: path.to_owned(), what });
        }
        let clocks =
            Clocks::open(&builder.clocks, description.replicas, builder.clock_faults_allowed)?;
        clocks.wait(CLOCK_WAIT_DEFAULT, builder.on_wait).await?;
        let folders = (1..=description.replicas).map(|node| folder.node(node)).collect();
        let key = folder.certificate_key()?;
        let engines = open_engines(folders)?;
        engines.iter().for_each(|engine| engine.limit_caches(builder.caches));
        let key_fingerprint = fingerprint(&key);
        if existing.is_none() {
            engines.iter().try_for_each(|engine| check_unused(engine, path))?;
            // Create the groups only in a new universe. If a server loses its disk later, it must
            // not start again as if it had never voted (P9).
            let voters: Vec<NodeId> = (1..=description.replicas).map(NodeId).collect();
            for engine in &engines {
                spanserver::found(engine, (0..=description.groups).map(GroupId), &voters)?;
            }
            folder.describe(&description)?;
        }
        let nodes = start_nodes(&description, engines, &clocks, key)?;
        let faults = Faults::default();
        let client =
            make_client(&description, &nodes, clocks.of(Whose::Client), &faults, &|own| own);
        let folder = Arc::new(folder);
        let raise = raise(&folder, &nodes);
        let databases = sql::Databases::new(client.clone(), sql::Options::default(), Some(raise));
        databases.set_user_service(crate::users::service(client.clone(), &folder));
        let database = match databases.open(MAIN).await {
            // The first read waits for an election, which can outlast a short retention period.
            Err(error) if error.kind() == ErrorKind::SnapshotTooOld => databases.open(MAIN).await,
            opened => opened,
        };
        let database = database.map_err(OpenError::NotServing)?;
        client.look_up_layout().await.map_err(|e| OpenError::NotServing(e.into()))?;
        // The folder has opened whole, so earlier releases may now be shut out (E4).
        folder.raise(OLDEST)?;
        let _folder = folder;
        let worker = tokio::spawn(async move { databases.work().await });
        Ok(Universe {
            nodes,
            client,
            database,
            description,
            clocks,
            faults,
            key_fingerprint,
            worker,
            _folder,
            _temporary: None,
        })
    }

    /// Returns this universe's `main` database.
    pub fn database(&self) -> Arc<Database> {
        self.database.clone()
    }

    /// Opens another database in this universe.
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub async fn open_database(&self, name: &str) -> Result<Arc<Database>, Error> {
        self.databases().open(name).await
    }

    /// Returns a handle for creating, listing and dropping this universe's databases.
    pub fn databases(&self) -> &Arc<Databases> {
        self.database.databases()
    }

    /// Returns the underlying transaction layer, which works with keys and values rather than
    /// tables.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns a handle for injecting faults into upcoming commits, for tests.
    pub fn faults(&self) -> &Faults {
        &self.faults
    }

    /// Returns the status of each group at each replica. Replicas that do not respond are omitted.
    pub async fn status(&self) -> Vec<GroupStatus> {
        Universe::status_through(&self.client, self.description.groups + 1).await
    }

    /// Returns the counters.
    pub fn stats(&self) -> UniverseStats {
        let stats: Vec<_> = self.nodes.iter().map(|node| node.stats()).collect();
        UniverseStats {
            syncs: stats.iter().map(|s| s.syncs).sum(),
            disk_bytes: stats.iter().map(|s| s.disk_bytes).sum(),
            bytes_logged: stats.iter().map(|s| s.bytes_logged).sum(),
            bytes_written: stats.iter().map(|s| s.bytes_written).sum(),
            replicas: self.description.replicas,
            groups: self.description.groups + 1,
        }
    }

    /// Returns the universe's identity, as recorded in its folder.
    pub fn id(&self) -> &str {
        &self.description.id
    }

    /// Returns the universe's folder.
    pub fn folder(&self) -> &Path {
        self._folder.path()
    }

    /// Returns a fingerprint of the key that seals this universe's certificates. The key
    /// itself is stored as `certificate.key` in the folder.
    pub fn key_fingerprint(&self) -> &str {
        &self.key_fingerprint
    }

    /// Returns `now().latest` from the client clock, if that clock has a bound.
    pub fn now(&self) -> Option<Timestamp> {
        self.clocks.of(Whose::Client).now().ok().map(|now| now.latest())
    }

    /// Reads all clocks. The node clocks come first, sorted by node number, followed by the client
    /// clock.
    pub fn clocks(&self) -> Vec<NodeClock> {
        self.clocks.all()
    }

    /// Returns a handle to the clocks, with which other tasks can read and change them.
    pub fn clock_handle(&self) -> Clocks {
        self.clocks.clone()
    }

    /// The transport to the servers, for tests that add a network.
    #[cfg(test)]
    pub(crate) fn transport(&self) -> InProcess {
        InProcess::new(&self.nodes)
    }

    /// Stops the servers and waits for their threads. Open transactions fail.
    ///
    /// Leaders first give up their leases, so that the next process can elect leaders immediately.
    /// This usually takes a few milliseconds, and at most a quarter of a second.
    pub fn close(self) {
        drop(self);
    }
}

#[doc(hidden)]
impl Universe {
    /// Compacts the disk of one server, and returns its size before and after, in bytes.
    ///
    /// # Errors
    /// The server does not exist or is already compacting, or the compaction fails.
    pub async fn compact_disk(&self, node: NodeId) -> Result<(u64, u64), proto::Error> {
        let unknown = || proto::Error::InvalidArgument(format!("unknown node {node}"));
        self.nodes.iter().find(|each| each.id() == node).ok_or_else(unknown)?.compact().await
    }

    /// Asks each server that `client` reaches about the first `groups` groups.
    pub async fn status_through(client: &Client, groups: u32) -> Vec<GroupStatus> {
        let mut all = Vec::new();
        for group in 0..groups {
            for node in client.router().nodes() {
                let answer =
                    client.router().call_node(node, GroupId(group), Operation::Status).await;
                if let Ok(reply) = answer
                    && let ReplyBody::Status(status) = reply.body
                {
                    all.push(status);
                }
            }
        }
        all
    }

    /// The servers of the universe.
    pub fn nodes(&self) -> &[Arc<Node>] {
        &self.nodes
    }

    /// Whether the folder recorded users when it was opened.
    pub fn has_users(&self) -> bool {
        self.description.users
    }

    /// Returns a new client, as a restarted process would have. Its requests pass through the transport
    /// that `wrap` returns. The universe's own worker stops, so that it takes over none of its jobs.
    pub fn replace_client(&self, wrap: &dyn Fn(Arc<dyn Network>) -> Arc<dyn Network>) -> Client {
        self.worker.abort();
        let clock = self.clocks.of(Whose::Client);
        make_client(&self.description, &self.nodes, clock, &self.faults, wrap)
    }
}

impl Drop for Universe {
    fn drop(&mut self) {
        self.worker.abort();
        Node::close(&self.nodes, RETIRE_MAX);
        self.faults.close();
    }
}

/// Returns the function that raises a folder's level when a statement needs it, and then notifies
/// the servers.
fn raise(folder: &Arc<Folder>, nodes: &[Arc<Node>]) -> sql::Raise {
    // A database that is still in use must not keep the folder locked.
    let folder = Arc::downgrade(folder);
    let nodes: Vec<Weak<Node>> = nodes.iter().map(Arc::downgrade).collect();
    Arc::new(move |level| {
        let folder = folder.upgrade();
        let nodes = nodes.clone();
        Box::pin(async move {
            if level > NEWEST {
                let message =
                    format!("this needs level {level}, this program reads up to {NEWEST}");
                return Err(sql::Error::unsupported(message).with_hint("use the newer program"));
            }
            let folder = folder
                .ok_or_else(|| sql::Error::new(ErrorKind::Unavailable, "the universe is closed"))?;
            let refused = |error: OpenError| {
                sql::Error::new(ErrorKind::Unavailable, error.to_string())
                    .with_hint("nothing was changed; try again when the folder can be written")
            };
            let level = folder.raise(level).map_err(refused)?;
            nodes.iter().filter_map(Weak::upgrade).for_each(|node| node.may_write(level));
            Ok(())
        })
    })
}

/// Opens the storage engines in parallel, because replaying a log takes time.
fn open_engines(folders: Vec<PathBuf>) -> Result<Vec<Rocks>, OpenError> {
    let open = |path: PathBuf| move || Rocks::open(&path);
    let opened: Vec<Result<Rocks, StorageError>> = std::thread::scope(|scope| {
        let threads: Vec<_> = folders.into_iter().map(|path| scope.spawn(open(path))).collect();
        let join = |thread: std::thread::ScopedJoinHandle<'_, _>| {
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        };
        threads.into_iter().map(join).collect()
    });
    Ok(opened.into_iter().collect::<Result<_, _>>()?)
}

/// Refuses to create a universe over one that has only lost its settings.
fn check_unused(engine: &dyn spanserver::storage::Engine, folder: &Path) -> Result<(), OpenError> {
    let (root, keys) = (GroupId(0), proto::KeyRange::all());
    let page = engine.scan(root, &keys, truetime::Timestamp::MAX, 1, usize::MAX)?;
    if page.rows.is_empty() && engine.read_log(root, proto::Slot(0))?.is_empty() {
        return Ok(());
    }
    let what = "it has data, but universe.toml is missing; put that file back".into();
    Err(OpenError::Damaged { folder: folder.to_owned(), what })
}

fn start_nodes(
    description: &Description,
    engines: Vec<Rocks>,
    clocks: &Clocks,
    key: truetime::key::Key,
) -> Result<Vec<Arc<Node>>, OpenError> {
    let voters: Vec<NodeId> = (1..=description.replicas).map(NodeId).collect();
    let certificate_key = Some(key);
    let mut settings = Settings { seed: rand::random(), certificate_key, ..Settings::default() };
    settings.txn.retention_ms = description.retention_s * 1_000;
    settings.txn.origin = Origin::Layout;
    let alone = description.replicas == 1;
    let mut nodes = Vec::new();
    for (node, engine) in voters.into_iter().zip(engines) {
        nodes.push(Arc::new(Node::start(NodeConfig {
            node,
            groups: (0..=description.groups).map(GroupId).collect(),
            settings: settings.clone(),
            engine: Arc::new(engine) as Arc<dyn Engine>,
            clock: clocks.of(Whose::Node(node)),
            shards: if alone { 2 } else { 1 },
            readers: readers_for_all_cores(),
        })?));
    }
    nodes.iter().for_each(|node| node.may_write(description.level));
    Node::connect(&nodes);
    Ok(nodes)
}

fn make_client(
    description: &Description,
    nodes: &[Arc<Node>],
    clock: TrueTime,
    faults: &Faults,
    wrap: &dyn Fn(Arc<dyn Network>) -> Arc<dyn Network>,
) -> Client {
    let config = ClientConfig {
        client: rand::random(),
        seed: rand::random(),
        retention: Duration::from_secs(description.retention_s),
        attempt_ms_max: ATTEMPT_MS_MAX,
        ..ClientConfig::default()
    };
    let clock = Arc::new(TokioClock::new(clock));
    let transport = Faulty::new(InProcess::new(nodes), clock.clone(), faults.clone());
    Client::new(wrap(Arc::new(transport)), clock, Arc::new(SharedLayout::default()), config)
}
