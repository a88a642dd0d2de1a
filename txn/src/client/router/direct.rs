//! Offers a read to a replica in this process, before it becomes a call (R15).

use super::Router;
use crate::direct::{DirectRead, Sought};
use proto::GroupId;
use proto::request::Found;
use truetime::Timestamp;

/// A read of more keys or ranges is not short, nor is a scan that asks for larger pages.
const PARTS_MAX: usize = 64;
const PAGE_ROWS_MAX: u32 = 1_024;

impl Router {
    pub(crate) fn try_read(&self, at: Timestamp, what: Sought<'_>) -> Option<Found> {
        let group = self.transport.reads_directly().then(|| self.only_group(what))??;
        let node =
            self.transport.local().or_else(|| Some(self.leaders.lock().get(&group)?.node))?;
        self.transport.try_read(node, DirectRead { group, at, what })
    }

    /// The group that has all rows of a short read.
    fn only_group(&self, what: Sought<'_>) -> Option<GroupId> {
        let of_hull = || match self.placement.pieces_of(&what.hull()?)[..] {
            [(group, _)] => Some(group),
            _ => None,
        };
        match what {
            Sought::Keys([first, others @ ..]) if others.len() < PARTS_MAX => {
                of_hull().or_else(|| {
                    let group = self.placement.group_of(first);
                    others.iter().all(|key| self.placement.group_of(key) == group).then_some(group)
                })
            }
            Sought::Page(read) if read.ranges.len() <= PARTS_MAX && read.rows <= PAGE_ROWS_MAX => {
                read.check().ok().and_then(|()| of_hull())
            }
            _ => None,
        }
    }
}
