//! Lets a strong snapshot read several groups for one round trip (R17).
//!
//! A join reads its tables one after the other, and each leader is a round trip away. A follower in
//! the client's process asks its leader only once (R2). The first read makes all of them ask.

use super::Inner;
use super::options::Limits;
use super::router::{Router, Served};
use futures::future::{Either, join_all, select};
use proto::operation::Operation;
use proto::request::{ReadAt, ReadSet};
use proto::{GroupId, Key, KeyRange, NodeId};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use truetime::Timestamp;

/// A statement over more groups probably reads only some of them.
const GROUPS_MAX: usize = 8;

/// The followers in this process that a snapshot is going to read, each with one of its keys.
pub(super) struct Followers {
    groups: BTreeMap<GroupId, (NodeId, Key)>,
    at: Timestamp,
    have_asked: AtomicBool,
}

impl Followers {
    /// Returns `None` unless the ranges have several such followers.
    pub fn find(
        inner: &Inner,
        ranges: impl Iterator<Item = KeyRange>,
        at: Timestamp,
    ) -> Option<Followers> {
        let mut groups = BTreeMap::new();
        for (group, piece) in ranges.flat_map(|range| inner.placement.pieces_of(&range)) {
            groups
                .extend(inner.router.local_follower(group).map(|own| (group, (own, piece.start))));
            if groups.len() > GROUPS_MAX {
                return None;
            }
        }
        (groups.len() > 1).then(|| Followers { groups, at, have_asked: AtomicBool::new(false) })
    }

    /// Sends a read. The other followers read a key beside the first one, until that has ended.
    pub async fn call(
        &self,
        router: &Router,
        group: GroupId,
        read: Operation,
        limits: Limits,
    ) -> Served {
        let own = self.groups.get(&group).map(|(node, _)| *node);
        let read = router.call_first(own, group, read, Some(self.at), limits);
        if self.have_asked.swap(true, Relaxed) {
            return read.await;
        }
        let others = self.groups.iter().filter(|(other, _)| **other != group);
        let others = join_all(others.map(|(other, (node, key))| {
            let what = ReadSet::Keys(vec![key.clone()]).into();
            let read = Operation::Snapshot { at: ReadAt::Exactly(self.at), what };
            router.call_first(Some(*node), *other, read, Some(self.at), limits)
        }));
        match select(others, pin!(read)).await {
            Either::Left((_, read)) => read.await,
            Either::Right((reply, _)) => reply,
        }
    }
}
