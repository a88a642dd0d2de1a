//! Entries that have overtaken their predecessors.
//!
//! The leader would send them again, but from afar that delays their commits by a round trip. So a
//! member keeps them until the gap is closed. The effect is that of a message that arrives twice.

use crate::message::{Accept, Output};
use crate::replica::Replica;
use proto::round_trip::FAR;
use std::time::Duration;

/// The most messages that a member keeps.
const EARLY_MAX: usize = 64;

impl Replica {
    /// Keeps a message of the current leader if it begins beyond the end of the log.
    pub(crate) fn keep_if_early(&mut self, accept: &Accept) {
        let is_early = accept.prev.slot > self.last().slot && !accept.entries.is_empty();
        if !is_early || Duration::from_micros(self.round_trip_us) < FAR {
            return;
        }
        let entries = self.early.values().chain([accept]).flat_map(|kept| &kept.entries);
        let bytes: usize = entries.map(|entry| entry.payload.len()).sum();
        if self.early.len() < EARLY_MAX && bytes <= self.config.limits.message_bytes {
            self.early.insert(accept.prev.slot, accept.clone());
        }
    }

    /// Accepts the kept entries that now follow the log. Returns whether the log has grown.
    pub(crate) fn accept_early(&mut self, out: &mut Output) -> bool {
        let (before, promised) = (self.acceptor.held, self.promised());
        self.early.retain(|_, kept| kept.ballot == promised);
        while let Some(next) =
            self.early.first_entry().filter(|next| *next.key() <= self.acceptor.held)
        {
            let Accept { prev, entries, .. } = next.remove();
            // The leader already knows of the gap, and sends again what does not fit.
            let _ = self.acceptor.accept(prev, entries, self.chosen, out);
        }
        self.acceptor.held > before
    }
}
