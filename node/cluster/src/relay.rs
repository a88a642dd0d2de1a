//! Passes calls on for callers that cannot reach a leader (Z20). Their rights are checked before.

use crate::transport::NodeTransport;
use parking_lot::Mutex;
use proto::operation::{Call, Operation};
use proto::request::Reply;
use proto::{Error, GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::network::Network;

/// Further callers are not reported when they leave. Their locks time out instead (X4).
const CALLERS_MAX: usize = 10_000;
const REPORT_WITHIN: Duration = Duration::from_secs(5);

/// For each client and group, the leader and the generation that it has last called through here.
#[derive(Default)]
pub(crate) struct Relay(Mutex<BTreeMap<(u64, GroupId), (NodeId, u64)>>);

impl Relay {
    /// Forwards a call once, with its deadline.
    pub async fn pass_on(
        &self,
        transport: &NodeTransport,
        to: NodeId,
        call: Call,
    ) -> Result<Reply, Error> {
        if let Some(txn) = call.operation.txn() {
            let mut callers = self.0.lock();
            if callers.len() < CALLERS_MAX {
                callers.insert((txn.client, call.group), (to, call.generation));
            }
        }
        let answer = transport.send(to, Call { onward: None, ..call }).await;
        answer.unwrap_or(Err(Error::NotLeader { hint: None }))
    }

    /// Tells the leaders that a client has lost its connection (X25).
    pub fn client_left(&self, transport: &NodeTransport, client: u64) {
        let now = transport.node.clock().now().map_or(Timestamp::MIN, |now| now.latest());
        let own = (client, GroupId::ROOT)..=(client, GroupId(u32::MAX));
        for ((_, group), (to, generation)) in self.0.lock().extract_if(own, |_, _| true) {
            let (deadline, operation) = (now.plus(REPORT_WITHIN), Operation::Left(client));
            transport.post(
                to,
                Call { group, generation, ballot: None, deadline, onward: None, operation },
            );
        }
    }
}
