//! Forwards two-phase commit messages to the leader of the receiving group (X6, X10).
//!
//! ```text
//!   leader of g1 on n1 ──────────✗──────────▶ leader of g2 on n2        the link is cut
//!            └────────▶ follower of g2 on n3 ────────▲                  n3 relays
//! ```
//! Two leaders may each have a quorum but no link to each other. Without relays, every commit
//! across both groups would wait until the link works again, holding its locks the whole time. A
//! follower relays a message if it comes from the sending group's leader and the follower knows its
//! own leader. A message is relayed only once, because the next receiver does not get it from the
//! sending group's leader.
//!
//! A follower without a replica of the sending group does not know that group's leader. Such a
//! follower relays only the second copy of a message. The sender repeats a message until it is
//! answered, so a second copy shows that the first one did not arrive. It never relays a message
//! from a node that has a replica of the receiving group, because that node may itself be a relay.

use super::{Message, Output, Server};
use proto::peer::{PeerBody, PeerMessage};
use proto::{GroupId, NodeId, TxnId};
use std::collections::VecDeque;
use std::mem::{Discriminant, discriminant};
use truetime::Interval;

/// Maximum number of messages remembered for duplicate detection.
const STRAYS_MAX: usize = 64;

/// Messages that arrived once and were not relayed, oldest first. Each entry holds the sending
/// group, receiving group, transaction and message kind.
#[derive(Debug, Default)]
pub(super) struct Unrelayed(VecDeque<(GroupId, GroupId, TxnId, Discriminant<PeerBody>)>);

impl Unrelayed {
    /// Returns whether this message has arrived before. If so, removes it from the list, so that
    /// every second copy is relayed.
    fn comes_again(&mut self, message: &PeerMessage) -> bool {
        let PeerMessage { from, to, txn, body } = message;
        let stray = (*from, *to, *txn, discriminant(body));
        if let Some(index) = self.0.iter().position(|before| *before == stray) {
            self.0.remove(index);
            return true;
        }
        if self.0.len() == STRAYS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(stray);
        false
    }
}

impl Server {
    /// Forwards a message for a group that this node does not lead. `leader` is the group's leader
    /// according to this node's replica.
    pub(super) fn forward(
        &mut self,
        now: Interval,
        from: NodeId,
        leader: Option<NodeId>,
        message: PeerMessage,
        out: &mut Output,
    ) {
        match leader {
            Some(leader) if from == self.node && self.misses(now, message.from, leader) => {
                self.pass_on(from, message, out);
            }
            Some(leader) if from == self.node => out.send.push((leader, Message::Txn(message))),
            Some(leader) if leader != from && self.relays(from, &message) => {
                out.send.push((leader, Message::Txn(message)));
            }
            // Do not relay. Either the message was already relayed, or it comes from a former
            // leader, or `relays` waits for a second copy. In each case the sender will repeat the
            // message.
            Some(_) => {}
            // This replica does not know the leader, perhaps because it was removed from the group.
            // If the message is from a group on this node, send it to the nodes that host the other
            // replicas.
            None => self.pass_on(from, message, out),
        }
    }

    /// If a message comes from a group on this node, sends it to all other nodes that may have a
    /// replica of the receiving group.
    pub(super) fn pass_on(&self, from: NodeId, message: PeerMessage, out: &mut Output) {
        if from == self.node {
            let places = self.places.get(&message.to).into_iter().flatten();
            let others = places.filter(|node| **node != self.node);
            out.send.extend(others.map(|node| (*node, Message::Txn(message.clone()))));
        }
    }

    /// Whether this server is the group's leader and the member on `node` is unresponsive.
    fn misses(&self, now: Interval, group: GroupId, node: NodeId) -> bool {
        self.groups.get(&group).is_some_and(|group| group.replica().misses(now, node))
    }

    /// Returns whether to relay a message from the node `from`. A relay is needed if that node
    /// leads the sending group and cannot reach the leader of the receiving group.
    fn relays(&mut self, from: NodeId, message: &PeerMessage) -> bool {
        if let Some(group) = self.groups.get(&message.from) {
            return group.replica().leader_hint() == Some(from);
        }
        let relayed = self.places.get(&message.to).is_none_or(|nodes| nodes.contains(&from));
        !relayed && self.unrelayed.comes_again(message)
    }
}
