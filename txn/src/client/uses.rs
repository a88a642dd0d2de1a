//! The elements of a schema that an attempt has used. The kernel only keeps their ids (G31).

use super::ReadWrite;
use proto::KeyRange;
use std::collections::BTreeSet;

/// The tables and objects that an attempt has used.
#[derive(Default)]
pub(super) struct Uses {
    /// The key ids of the root tables in which the attempt has locked or written keys (Z14).
    touched: BTreeSet<u32>,
    /// The ids of the tables and objects that its statements rely on (G31).
    relied_on: BTreeSet<u32>,
    /// Whether the attempt has returned to a savepoint.
    has_undone: bool,
}

impl Uses {
    /// Notes the table of a key.
    pub fn touch(&mut self, key: &[u8]) {
        self.touched.extend(table_id(key));
    }

    pub fn note_undone(&mut self) {
        self.has_undone = true;
    }

    /// Whether the table of a key may have been touched.
    fn may_have_touched(&self, key: &[u8]) -> bool {
        table_id(key).is_none_or(|id| self.touched.contains(&id))
    }
}

fn table_id(key: &[u8]) -> Option<u32> {
    proto::retired::table_of(key)?.last_chunk().copied().map(u32::from_be_bytes)
}

impl ReadWrite {
    /// Notes that a statement relies on these tables or objects, whether or not it reads a row.
    pub fn note_uses(&self, ids: &[u32]) {
        self.shared.state.lock().uses.relied_on.extend(ids);
    }

    /// The ids that were noted so far.
    pub fn uses(&self) -> BTreeSet<u32> {
        self.shared.state.lock().uses.relied_on.clone()
    }

    /// Whether the attempt has locked or written keys of a root table with such a key id.
    pub fn has_touched(&self, is_meant: impl Fn(&u32) -> bool) -> bool {
        self.shared.state.lock().uses.touched.iter().any(is_meant)
    }

    /// Whether the attempt has returned to a savepoint, and so may have written more than it holds.
    pub fn has_undone(&self) -> bool {
        self.shared.state.lock().uses.has_undone
    }

    /// Whether the attempt may have written a key of this range, which lies in one root table.
    pub fn has_written_in(&self, range: &KeyRange) -> bool {
        let state = self.shared.state.lock();
        // Staged writes have left the buffer.
        state.participants.has_portions() && state.uses.may_have_touched(&range.start)
            || state.buffer.own_in(range, false, usize::MAX).next().is_some()
    }
}
