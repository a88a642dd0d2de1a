//! The row with the counter of a sequence.

use super::Object;
use crate::encoding::Prefix;
use proto::{Key, codec};
use txn::client::ReadWrite;

/// The key of a sequence's counter.
pub(crate) fn counter_key(prefix: Prefix, id: u32) -> Key {
    prefix.key(&[&id.to_be_bytes()[..], &[0]].concat())
}

/// Resets a sequence's counter to its start value. The caller does this only if the sequence is new
/// or has a new start. `object` is `None` for a dropped sequence, whose counter is deleted.
pub(crate) fn restart(txn: &ReadWrite, prefix: Prefix, id: u32, object: Option<&Object>) {
    match object.map(Object::sequence) {
        Some(Some(sequence)) => {
            txn.put(counter_key(prefix, id), codec::encode(&sequence.start.max(1)).into());
        }
        Some(None) => {}
        None => txn.delete(counter_key(prefix, id)),
    }
}

/// The counters of the sequences that a transaction has created or restarted, by their ids (G29).
pub(crate) type Counters = std::collections::BTreeMap<u32, std::sync::Arc<parking_lot::Mutex<u64>>>;
