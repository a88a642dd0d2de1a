//! Replica configuration and limits.

use proto::NodeId;

/// The configuration of a replica.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node that hosts this replica.
    pub node: NodeId,
    /// Duration of a timed vote (L1).
    pub lease_ms: u64,
    /// Interval between leader heartbeats. None are sent while the group is asleep.
    pub heartbeat_ms: u64,
    /// The maximum random delay between the expiry of a replica's vote and the start of its
    /// campaign.
    pub election_jitter_ms: u64,
    /// The seed for random election delays and new seats. It must be different each time the
    /// process starts.
    pub seed: u64,
    /// Memory and message limits.
    pub limits: Limits,
}

/// Limits on the data that a replica keeps and sends. Sizes are payload sizes in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum total size of the entries in one message. A single entry may exceed it.
    pub message_bytes: usize,
    /// The maximum number of entries per message.
    pub message_slots: usize,
    /// The maximum number of unacknowledged entries per member. The last message may exceed the
    /// limit. It grows with the round trip, as does `ahead_bytes`.
    pub ahead_slots: u64,
    /// The maximum total size of unacknowledged entries per member. The last message may exceed the
    /// limit.
    pub ahead_bytes: usize,
    /// The number of unchosen entries at which new requests are rejected.
    pub unchosen_slots: u64,
    /// The total size of unchosen entries at which new requests are rejected.
    pub unchosen_bytes: usize,
    /// The maximum number of entries that a leader keeps for silent members. A member is silent if
    /// it has not replied for several lease periods.
    pub log_slots: u64,
    /// The maximum total size of the entries that a leader keeps for silent members. Once the log
    /// reaches four times `log_bytes` or `log_slots`, the leader truncates all applied entries. The
    /// factor grows to at most sixteen if snapshots are outdated on arrival, which happens when the
    /// log is truncated further during the transfer.
    pub log_bytes: usize,
    /// Delay between snapshot parts (P7), in microseconds.
    pub chunk_us: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            message_bytes: 1 << 20,
            message_slots: 1_024,
            ahead_slots: 8_192,
            ahead_bytes: 8 << 20,
            unchosen_slots: 65_536,
            unchosen_bytes: 64 << 20,
            log_slots: 100_000,
            log_bytes: 32 << 20,
            chunk_us: 5_000,
        }
    }
}

impl Config {
    /// Checks that the durations are consistent with each other and with the clock's error bound
    /// (L7).
    ///
    /// # Errors
    /// Returns a message that says which setting is invalid and why.
    pub fn validate(&self, epsilon_us_worst: u64) -> Result<(), String> {
        if self.lease_ms * 1_000 <= 2 * epsilon_us_worst {
            return Err(format!(
                "lease of {} ms is too short: it must exceed twice the clock bound of \
                 {epsilon_us_worst} µs",
                self.lease_ms
            ));
        }
        if self.heartbeat_ms * 2 > self.lease_ms {
            return Err(format!(
                "heartbeat interval of {} ms is too long: the limit is half the lease of {} ms",
                self.heartbeat_ms, self.lease_ms
            ));
        }
        Ok(())
    }
}
