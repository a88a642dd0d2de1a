//! Values that contain the commit timestamp (C3). About half of the cells that clients write are
//! prefixed with a stamp:
//!
//! ```text
//!   's' timestamp:8 cell      with a stamp
//!   cell                      without; it begins with the version of the codec
//! ```
//! Whether a cell gets a stamp depends on the transaction and the key. The choice uses no random
//! number, so runs with and without stamps have the same events.

use crate::history::Cell;
use proto::Key;
use truetime::Timestamp;
use txn::client::ReadWrite;

const MARK: u8 = b's';
/// The length of a stamp in bytes, consisting of the `MARK` byte and the timestamp.
const HEAD: usize = 9;

/// Buffers a cell write in `txn`. About half of
/// the cells get a stamp, which will hold the commit timestamp.
pub(crate) fn put(txn: &ReadWrite, key: Key, cell: &Cell) {
    let sum = key.iter().fold(txn.id().seq, |sum, byte| sum + u64::from(*byte));
    if sum.is_multiple_of(2) {
        return txn.put(key, cell.encode());
    }
    let value = [&[MARK][..], &[0; HEAD - 1], &cell.encode()].concat();
    txn.put_stamped(key, value.into(), vec![1]);
}

/// Decodes a value into its cell and its stamp, if it has one. Returns `None` if the value is not a
/// cell, which means that no workload client wrote it.
pub(crate) fn decode(value: &[u8]) -> Option<(Cell, Option<Timestamp>)> {
    if value.first() != Some(&MARK) {
        return Some((Cell::decode(value).ok()?, None));
    }
    let (head, cell) = value.split_at_checked(HEAD)?;
    let micros = u64::from_le_bytes(head[1..].try_into().ok()?);
    Some((Cell::decode(cell).ok()?, Some(Timestamp::from_micros(micros))))
}
