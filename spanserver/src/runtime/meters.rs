//! What a node measures about its work, for metrics. Requests to the root group do not count,
//! because servers send them even when no client does.

use crate::Server;
use proto::GroupId;
use proto::request::{Reply, ReplyBody};
use std::time::Duration;
use txn::histogram::Histogram;
use txn::server::tally::Tally;

/// A node's measurements since it started.
#[derive(Clone, Copy, Debug, Default)]
pub struct Meters {
    /// From the arrival of a successful commit request to its reply.
    pub commits: Histogram,
    /// From the arrival of a successful read request to its reply.
    pub reads: Histogram,
    /// The part of each commit wait that replication did not hide (X8).
    pub commit_waits: Histogram,
    /// Each write and sync of the log.
    pub syncs: Histogram,
    /// Aborts and lock waits.
    pub tally: Tally,
    /// The number of chosen entries that the slowest follower lacks now, in the groups led here.
    pub follower_lag: u64,
    /// The longest step of a shard (Z1).
    pub longest_step_us: u64,
}

impl Meters {
    /// Records a successful request that has taken this long.
    pub(super) fn record(&mut self, reply: &Reply, took: Duration) {
        match &reply.body {
            ReplyBody::Read { .. } | ReplyBody::Snapshot { .. } => self.reads.record(micros(took)),
            ReplyBody::Committed(receipt) => {
                self.commits.record(micros(took));
                if let Some(certificate) = &receipt.certificate {
                    let timing = certificate.timing;
                    self.commit_waits.record(timing.wait_us.saturating_sub(timing.overlap_us));
                }
            }
            _ => {}
        }
    }
}

/// The tally and the follower lag of one shard's groups.
pub(super) fn of_groups(server: &Server) -> (Tally, u64) {
    let mut tally = Tally::default();
    let mut lag = 0;
    for (id, group) in server.groups() {
        if id != GroupId::ROOT {
            tally += group.manager().tally();
        } else {
            tally.elections += group.manager().tally().elections;
        }
        lag = lag.max(group.replica().follower_lag());
    }
    (tally, lag)
}

pub(super) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
