//! Graceful process shutdown (P10).
//!
//! ```text
//!   Input::Retire   every group refuses requests, starts no election and stays awake
//!        │          leaders wait until after(s_max) (L5), then release their voters
//!        ▼          all voters record the release
//!   has_retired()   no group is led here, and the disk has synced
//! ```
//! Votes for leaders on other servers stay valid, because only those leaders can release them. When
//! a whole universe stops, its servers therefore retire together. When all have retired, each
//! server is asked to retire again, to make sure that it has stored the releases from the other
//! servers.

use super::{Output, Server, Touched};
use crate::group::Group;
use truetime::Interval;

impl Server {
    /// Whether this server has finished retiring after [`Input::Retire`](super::Input::Retire): it
    /// leads no group, and all its writes are on disk. After that, a vote that a leader has
    /// released stays released across a restart.
    pub fn has_retired(&self) -> bool {
        let mut here = self.groups.values().map(Group::replica);
        self.held.is_empty() && here.all(|replica| replica.has_retired())
    }

    pub(super) fn retire(&mut self, now: Interval, out: &mut Output, touched: &mut Touched) {
        self.each_awake(|id, group| group.retire(now, out, touched.of(id)));
    }
}
