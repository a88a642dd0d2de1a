//! Finds the transactions that a message is about, for filtered traces and for pictures.

use paxos::{Accept, Accepted, Message as Paxos, Payload};
use proto::{Command, GroupId, NodeId, Slot, TxnId, codec};
use spanserver::Message;
use std::collections::BTreeMap;

fn of_entry(payload: &Payload) -> Option<TxnId> {
    let Payload::Command(bytes) = payload else { return None };
    match codec::decode(bytes).ok()? {
        Command::Commit(record) => Some(record.txn),
        Command::Prepare(record) | Command::PrepareStamped(record, _) => Some(record.txn),
        Command::Abort { txn, .. } | Command::Decide { txn, .. } => Some(txn),
        _ => None,
    }
}

/// Follows the messages between servers. A follower's answer names only a slot, so the
/// transactions of the unanswered slots are kept.
#[derive(Debug, Default)]
pub(crate) struct Subjects {
    unanswered: BTreeMap<(GroupId, NodeId), BTreeMap<Slot, TxnId>>,
}

impl Subjects {
    /// The transactions of a message. Call it once for each message, in order.
    pub fn of_message(&mut self, from: NodeId, to: NodeId, message: &Message) -> Vec<TxnId> {
        match message {
            Message::Txn(message) => vec![message.txn],
            Message::Paxos {
                group, message: Paxos::Accept(Accept { prev, entries, .. }), ..
            } => {
                let slots = (prev.slot.0 + 1..).map(Slot).zip(entries);
                let slots =
                    slots.filter_map(|(slot, entry)| Some((slot, of_entry(&entry.payload)?)));
                let slots: Vec<(Slot, TxnId)> = slots.collect();
                self.unanswered.entry((*group, to)).or_default().extend(slots.iter().copied());
                slots.into_iter().map(|(_, txn)| txn).collect()
            }
            Message::Paxos { group, message: Paxos::Accepted(Accepted { upto, .. }), .. } => {
                let slots = self.unanswered.entry((*group, from)).or_default();
                slots.extract_if(..=*upto, |_, _| true).map(|(_, txn)| txn).collect()
            }
            _ => Vec::new(),
        }
    }
}
