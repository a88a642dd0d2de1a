//! Network lines with limited bandwidth, which determine how long a message takes to leave its
//! node.
//!
//! As in `rpc::links`, a node sends over two streams. Messages that may overtake others use the
//! second stream. They wait behind first-stream messages only if those are already in the sockets.

use proto::{NodeId, codec};
use spanserver::Message;
use std::collections::BTreeMap;

/// The maximum number of bytes in a node's sockets. No message can overtake these bytes.
const IN_SOCKETS_BYTES: u64 = 512 << 10;

/// The number of streams per link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Streams {
    /// One stream for all messages. This is a deliberate fault for tests, which makes heartbeats
    /// wait behind large rows.
    One,
    /// A second stream for messages that may overtake others.
    Two,
}

/// Each node's outgoing network line. All messages that a node sends share its line's bandwidth.
#[derive(Debug)]
pub struct Lines {
    bytes_per_s: u64,
    streams: Streams,
    /// When each of a node's streams will finish sending its queued messages. `Streams::One` stands
    /// for the first stream, and `Streams::Two` for the second.
    free_ns: BTreeMap<(NodeId, Streams), u64>,
}

impl Lines {
    /// Creates lines with a bandwidth of `bytes_per_s`.
    pub fn new(bytes_per_s: u64, streams: Streams) -> Lines {
        Lines { bytes_per_s, streams, free_ns: BTreeMap::new() }
    }

    /// Queues a message at `now_ns`. Returns how many nanoseconds it takes to leave the node.
    pub fn take(&mut self, now_ns: u64, from: NodeId, message: &Message) -> u64 {
        let takes_ns = |bytes: u64| bytes * 1_000_000_000 / self.bytes_per_s;
        let length_ns = takes_ns(codec::encode(message).len() as u64);
        let free_ns = |stream| self.free_ns.get(&(from, stream)).map_or(now_ns, |f| now_ns.max(*f));
        let overtakes = self.streams == Streams::Two && message.overtakes();
        let stream = if overtakes { Streams::Two } else { Streams::One };
        let sent_ns = free_ns(stream) + length_ns;
        let in_sockets_ns = if overtakes {
            (free_ns(Streams::One) - now_ns).min(takes_ns(IN_SOCKETS_BYTES))
        } else {
            0
        };
        self.free_ns.insert((from, stream), sent_ns);
        sent_ns + in_sockets_ns - now_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Violation;
    use crate::options::Options;
    use crate::stage::{Stage, key_in, steady};
    use bytes::Bytes;
    use futures::FutureExt;
    use parking_lot::Mutex;
    use paxos::Limits;
    use proto::GroupId;
    use std::sync::Arc;
    use txn::client::ClientConfig;

    /// 100 Mbit/s.
    const BYTES_PER_S: u64 = 12_500_000;
    const ROW_BYTES: usize = 10_000_000;
    const GROUPS: u32 = 2;
    /// A time limit that no test in this file reaches, even with elections.
    const PATIENCE_US: u64 = 300_000_000;

    /// Writes rows to both groups concurrently. Returns the number of commits.
    fn write_rows(stage: &mut Stage, rows: u32) -> Result<u32, Violation> {
        let committed = Arc::new(Mutex::new(0));
        for group in (1..=GROUPS).map(GroupId) {
            let config = ClientConfig {
                attempt_ms: 60_000,
                operation_ms: 60_000,
                ..ClientConfig::default()
            };
            let client = stage.client_of(stage.world.nodes(), config).0;
            let key = key_in(group, GROUPS, "row");
            let committed = committed.clone();
            let write = async move {
                for number in 0..rows {
                    let Ok(txn) = client.begin() else { return };
                    txn.put(key.clone(), Bytes::from(vec![number as u8; ROW_BYTES]));
                    if txn.commit().await.is_ok() {
                        *committed.lock() += 1;
                    }
                }
            };
            stage.world.spawn(write.boxed());
        }
        stage.world.run(PATIENCE_US)?;
        Ok(*committed.lock())
    }

    /// Writes large rows while a node that was down receives snapshots of both groups. Returns the
    /// number of elections.
    fn elections(streams: Streams) -> Result<u64, Violation> {
        let limits = Limits { log_bytes: 8 << 20, ..Limits::default() };
        let options = Options { groups: GROUPS, lease_ms: 500, limits, ..Options::quiet() };
        let mut stage = Stage::open(5, options, &[steady(0, 0); 3], &[NodeId(1), NodeId(2)])?;
        let away = NodeId(3);
        stage.world.kill(away);
        assert_eq!(write_rows(&mut stage, 2)?, 2 * GROUPS, "on wide lines");
        stage.world.run_for(5_000_000)?; // the logs drop entries that the absent node lacks
        let before = stage.world.tally();
        stage.world.narrow_lines(Lines::new(BYTES_PER_S, streams));
        stage.world.revive(away)?;
        let committed = write_rows(&mut stage, 3)?;
        stage.world.run_for(30_000_000)?;
        let after = stage.world.tally();
        if streams == Streams::Two {
            assert_eq!(committed, 3 * GROUPS);
            let installed = after.snapshots_installed - before.snapshots_installed;
            assert!(installed >= u64::from(GROUPS), "{installed} snapshots");
        }
        Ok(after.elections - before.elections)
    }

    #[test]
    fn large_rows_and_snapshots_depose_no_leader() {
        assert_eq!(elections(Streams::Two).unwrap(), 0);
    }

    #[test]
    fn on_one_stream_they_do() {
        assert!(elections(Streams::One).unwrap() > 0);
    }
}
