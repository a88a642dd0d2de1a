//! Every read must match a model that executes the committed transactions serially in timestamp
//! order (R1, R6, X1). This also checks P1, because a lost write would be missing from later reads.

use crate::history::{Cell, Ending, Operation, Violation};
use bytes::Bytes;
use std::collections::BTreeMap;
use truetime::Timestamp;

type Versions = BTreeMap<Bytes, BTreeMap<Timestamp, Cell>>;

/// Checks a history. The caller must have resolved all unknown outcomes.
///
/// # Errors
/// The violation, with the read and the expected writer.
pub fn check(history: &[Operation]) -> Result<(), Violation> {
    let versions = model(history)?;
    for op in history {
        let Ending::At(s) = op.ending else { continue };
        for (key, seen) in &op.reads {
            // A snapshot at s includes writes at s. A transaction that writes at s sees only
            // earlier writes.
            let upto = if op.read_only() { s } else { s.prev() };
            let newest = versions.get(key).and_then(|v| v.range(..=upto).next_back());
            let expected = newest.map(|(_, cell)| cell);
            if seen.as_ref() != expected {
                let kind = if op.read_only() { "snapshot" } else { "transaction" };
                let message = format!(
                    "{kind} {} at {s} read {key:?} = {seen:?}, expected {expected:?}",
                    op.txn
                );
                return Err(Violation::new("snapshot", "R1/X1/P1", message));
            }
        }
    }
    Ok(())
}

fn model(history: &[Operation]) -> Result<Versions, Violation> {
    let mut versions = Versions::new();
    for op in history {
        let Ending::At(s) = op.ending else { continue };
        for (key, cell) in &op.writes {
            let before = versions.entry(key.clone()).or_default().insert(s, cell.clone());
            if let Some(before) = before {
                let message = format!("{} and {} wrote {key:?} at {s}", before.writer, op.txn);
                return Err(Violation::new("snapshot", "L4", message));
            }
        }
    }
    Ok(versions)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::external_consistency::tests::op;

    #[test]
    fn catches_a_lost_write() {
        let written = op(1, 0, 10, 5, Some(7));
        let mut reader = op(2, 11, 20, 9, None);
        reader.reads.insert(Bytes::from_static(b"k"), written.writes.values().next().cloned());
        assert!(check(&[written.clone(), reader.clone()]).is_ok());
        reader.reads.insert(Bytes::from_static(b"k"), None);
        assert_eq!(check(&[written, reader]).unwrap_err().checker, "snapshot");
    }

    #[test]
    fn catches_two_writes_at_one_timestamp() {
        assert!(check(&[op(1, 0, 1, 5, Some(1)), op(2, 0, 1, 5, Some(2))]).is_err());
    }
}
