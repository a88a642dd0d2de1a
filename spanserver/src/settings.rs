//! Settings for all groups of a server.

use crate::levels::Levels;
use proto::{GroupId, NodeId};
use truetime::key::Key;

/// Settings for all groups of a server.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The shortest lease, as in [`paxos::Config`]. Distant servers grant longer ones (L9).
    pub lease_ms: u64,
    /// Leader heartbeat interval, as in [`paxos::Config`].
    pub heartbeat_ms: u64,
    /// Maximum random delay before an election, as in [`paxos::Config`].
    pub election_jitter_ms: u64,
    /// Log and message limits; see [`paxos::Config`].
    pub limits: paxos::Limits,
    /// Transaction manager settings; see [`txn::server::Config`].
    pub txn: txn::server::Config,
    /// The random seed, which differs each time the process starts.
    pub seed: u64,
    /// The key that seals certificates (X13). If `None`, certificates are not sealed.
    pub certificate_key: Option<Key>,
    /// The levels at process startup.
    pub levels: Levels,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            lease_ms: 500,
            heartbeat_ms: 100,
            election_jitter_ms: 150,
            limits: paxos::Limits::default(),
            txn: txn::server::Config::default(),
            seed: 0,
            certificate_key: None,
            levels: Levels::default(),
        }
    }
}

impl Settings {
    /// Checks that these settings are compatible with each other (L7).
    ///
    /// # Errors
    /// Returns a message that names the invalid setting and explains the problem.
    pub fn validate(&self, epsilon_us_worst: u64) -> Result<(), String> {
        self.paxos(GroupId::ROOT, NodeId(0)).validate(epsilon_us_worst)
    }

    pub(crate) fn paxos(&self, group: GroupId, node: NodeId) -> paxos::Config {
        paxos::Config {
            node,
            lease_ms: self.lease_ms,
            heartbeat_ms: self.heartbeat_ms,
            election_jitter_ms: self.election_jitter_ms,
            seed: self.seed ^ (u64::from(group.0) << 32) ^ u64::from(node.0),
            limits: self.limits,
        }
    }
}
