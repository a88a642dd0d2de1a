//! Advances a group's horizon on request, instead of at its next step (R5).

use super::Group;
use proto::Command;
use proto::command::Retention;
use proto::request::Body;
use std::collections::BTreeMap;
use truetime::Interval;

/// The request that makes a leader advance its group's horizon at once, as far as the retention
/// period and the pinned snapshots allow. The reply follows when the leader has applied the step.
///
/// It is a `Retain` with version 0, which never replaces a group's retention. So it needs no new
/// level, and an older leader answers it without any effect.
#[doc(hidden)]
pub fn collect_request() -> Body {
    Body::Retain(COLLECT)
}

/// The period distinguishes this value from the retention of a new universe, which has version 0
/// too.
const COLLECT: Retention = Retention { version: 0, period_ms: u64::MAX, pins: BTreeMap::new() };

impl Group {
    /// Whether the group holds keys. A group without keys is not told about pinned snapshots.
    pub(crate) fn holds_keys(&self) -> bool {
        self.manager.holdings().ranges().next().is_some()
    }

    /// The command to propose before a request, if it is the [`collect_request`].
    pub(super) fn collection_for(&self, now: Interval, body: &Body) -> Option<Command> {
        let is_asked = matches!(body, Body::Retain(retention) if *retention == COLLECT);
        (is_asked && self.holds_keys()).then(|| Command::Collect { at: now.earliest() })
    }
}
