//! The elements of a schema that an attempt has used. The kernel only keeps their ids (G31).

use super::ReadWrite;
use std::collections::BTreeSet;

impl ReadWrite {
    /// Notes that a statement relies on these tables or objects, whether or not it reads a row.
    pub fn note_uses(&self, ids: &[u32]) {
        self.shared.state.lock().uses.extend(ids);
    }

    /// The ids that were noted so far.
    pub fn uses(&self) -> BTreeSet<u32> {
        self.shared.state.lock().uses.clone()
    }
}
