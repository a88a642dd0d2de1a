//! Commits that are conditional on keys having no rows, for transactions that insert those keys.
//!
//! ```text
//!   commit request ──▶ exclusive locks ──▶ read the keys ──┬─ no row ──▶ commit
//!                                                          └─ a row ───▶ abort
//! ```
//! Without this condition, the client needs a separate call to read the keys under locks first.
//! With it, the group reads the keys after locking them (X1). The group reads them only once,
//! because a repeated request gets the recorded outcome (X9).

use crate::error::Error;
use crate::keys::{Key, Write};

/// Returns the keys of the writes selected by `absent`, a list of indexes in ascending order.
pub(crate) fn keys(writes: &[Write], absent: &[u32]) -> Result<Vec<Key>, Error> {
    let count = writes.len();
    let mut next = 0;
    let key = |index: &u32| {
        let write = writes.get(*index as usize).filter(|_| *index >= next);
        next = index.saturating_add(1);
        write.map(|write| write.key.clone()).ok_or_else(|| {
            Error::InvalidArgument(format!(
                "write {index} of {count}, whose key must have no row, is not in order, or it does \
                 not exist"
            ))
        })
    };
    absent.iter().map(key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_on_missing_writes_is_refused() {
        let writes = ["a", "b", "c"].map(|key| Write { key: key.into(), value: None });
        assert_eq!(keys(&writes, &[0, 2]), Ok(vec!["a".into(), "c".into()]));
        for absent in [&[3][..], &[u32::MAX], &[1, 0], &[1, 1], &[u32::MAX, 0]] {
            assert!(matches!(keys(&writes, absent), Err(Error::InvalidArgument(_))), "{absent:?}");
        }
    }
}
