//! Handles a chosen command that this program cannot read (E6).
//!
//! ```text
//!   applied ── #17 readable, #18 newer or damaged, #19 … ── chosen
//!     the tablet stops here │
//! ```
//! The replica then works like a witness: it votes and keeps its log, but serves no requests. It
//! resumes applying entries when a newer program opens its folder, or when it installs a snapshot
//! that includes the effect of the command.

use super::Group;
use proto::Slot;
use proto::codec::CodecError;

impl Group {
    /// Stops applying the log at a slot with an unreadable command.
    pub(super) fn stop_at(&mut self, slot: Slot, error: CodecError) {
        self.unreadable = Some((slot, error));
        self.replica.stand_still(true);
    }

    /// Resumes applying entries after a snapshot has replaced the unreadable command.
    pub(super) fn go_on(&mut self) {
        self.unreadable = None;
        self.replica.stand_still(false);
    }

    /// Explains why the replica stopped applying entries and how to fix it. `None` if it has not
    /// stopped.
    pub fn stopped(&self) -> Option<String> {
        let (slot, error) = self.unreadable.as_ref().filter(|_| !self.replica.is_removed())?;
        let remedy = if error.is_newer() {
            "start a newer program on its folder"
        } else {
            "restore a backup into a new universe"
        };
        let group = self.id;
        let node = self.node;
        Some(format!(
            "the replica of {group} on {node} has stopped at {slot}: the command there was {error}; {remedy}"
        ))
    }

    /// Returns the reason why the group cannot serve requests, if this is its only replica and it
    /// has stopped applying its log.
    pub(super) fn unservable(&self) -> Option<String> {
        let (_, configuration) = self.replica.configuration();
        self.stopped().filter(|_| configuration.members.len() == 1)
    }
}
