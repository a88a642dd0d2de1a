//! The configuration of one server process.

use crate::error::StartError;
use rpc::security::Security;
use std::path::PathBuf;
use std::time::Duration;
use truetime::spec::ClockSpec;

/// Maximum number of data groups in a new universe.
const GROUPS_MAX: u32 = 10_000;

/// Options for a new universe. They are used once, by the node that creates it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Init {
    /// Number of data groups besides the root group, 1 to 10,000.
    pub groups: u32,
    /// Number of replicas of each group, once there are enough nodes: 1, 3, 5 or 7.
    pub replicas: u32,
    /// How long old versions of rows are kept.
    pub retention: Duration,
}

impl Default for Init {
    fn default() -> Init {
        Init { groups: 4, replicas: 3, retention: Duration::from_secs(3_600) }
    }
}

/// The configuration of one server process. `meridian server --help` describes the flags.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The node number, 1 or greater. A number must never be reused with a different data folder
    /// (P9).
    pub node: u32,
    /// The address to listen on, as `host:port`. Port 0 picks a free port.
    pub listen: String,
    /// The address advertised to other nodes and clients. `None` means the listening address.
    pub advertise: Option<String>,
    /// The data folder.
    pub data: PathBuf,
    /// Addresses of other nodes, as `host:port`, that a new node sends its join request to. Not
    /// needed when creating a universe or after the first start.
    pub join: Vec<String>,
    /// The node's zone. Nodes in the same zone may fail together.
    pub zone: String,
    /// The clock that this node uses (T6).
    pub clock: ClockSpec,
    /// The TLS configuration, or plaintext.
    pub security: Security,
    /// The address for metrics and health checks, as `host:port`. `None` disables them.
    pub http: Option<String>,
    /// The options for creating a universe. The node creates a universe only if its data folder is
    /// new and no node in `join` belongs to a universe. In all other cases, a node with a new data
    /// folder joins an existing universe.
    pub init: Option<Init>,
    /// The placement thresholds and limits, used while this node is the root group leader.
    pub limits: placement::Limits,
    /// Whether clients may inject faults into links and simulated clocks.
    pub allow_faults: bool,
    /// Whether plaintext may be served to other hosts.
    pub insecure: bool,
    /// The server is not ready until [`Handle::set_unready`](crate::Handle::set_unready) removes this reason.
    pub unready: Option<&'static str>,
    /// The file of the access log. The default is `access.log` in the data folder.
    pub access_log: Option<PathBuf>,
    /// Whether the program creates the first user. No client is admitted before that (U3).
    pub creates_users: bool,
    /// The file with the lists of revoked certificates (Y16).
    pub revoked: Option<PathBuf>,
    /// The free bytes below which the disk counts as full, in place of the default (Y19).
    pub disk_reserve: Option<u64>,
    /// The memory of the storage's caches.
    pub caches: spanserver::storage::CacheLimits,
    /// Cluster time, which replaces `clock`.
    pub cluster_time: Option<truetime::spec::ClusterSpec>,
    /// The program's part of the answer to [`access::Question::Report`].
    pub report: Option<std::sync::Arc<dyn crate::ReportFiles>>,
}

impl Config {
    /// Returns an error if any value would prevent the server from starting.
    pub(crate) fn check(&self) -> Result<(), StartError> {
        let invalid = |why: String| Err(StartError::Invalid(why));
        if self.node == 0 {
            return invalid("the node's number must be 1 or more".into());
        }
        if self.zone.is_empty() || self.zone.len() > 64 {
            return invalid("the zone's name must have 1 to 64 characters".into());
        }
        if let Some(init) = &self.init {
            if !(1..=GROUPS_MAX).contains(&init.groups) {
                return invalid(format!(
                    "invalid number of groups {}; choose 1 to {GROUPS_MAX}",
                    init.groups
                ));
            }
            if ![1, 3, 5, 7].contains(&init.replicas) {
                return invalid(format!(
                    "invalid number of replicas {}; choose 1, 3, 5 or 7",
                    init.replicas
                ));
            }
            if !(1..=7 * 86_400).contains(&init.retention.as_secs()) {
                return invalid("the retention must be 1 s to 7 d".into());
            }
        }
        Ok(())
    }
}
