//! The client's view of which nodes host each group. It comes from the transport's copy of the map
//! and from newer descriptors that servers have returned (X12). A transaction never waits for a
//! look-up.

use crate::client::network::Network;
use proto::universe::Descriptor;
use proto::{GroupId, NodeId};
use std::collections::BTreeMap;

/// The known location of each group; see the [module documentation](self).
#[derive(Debug, Default)]
pub(super) struct Routes {
    /// Descriptors that servers have returned, and that are newer than the transport's copy.
    corrected: BTreeMap<GroupId, Descriptor>,
}

impl Routes {
    /// The nodes with a replica of the group. Empty if unknown.
    pub fn nodes(&mut self, group: GroupId, transport: &dyn Network) -> Vec<NodeId> {
        self.newest(group, transport).map(|descriptor| descriptor.nodes()).unwrap_or_default()
    }

    /// The generation of the known descriptor. It is 0 if there is no descriptor or only the
    /// initial one.
    pub fn generation(&mut self, group: GroupId, transport: &dyn Network) -> u64 {
        self.newest(group, transport).map_or(0, |descriptor| descriptor.generation)
    }

    /// Stores a descriptor that a server has returned. Returns `false` if it is not newer.
    pub fn learn(&mut self, descriptor: Descriptor, transport: &dyn Network) -> bool {
        let group = descriptor.group;
        let news = descriptor.generation > self.generation(group, transport);
        if news {
            self.corrected.insert(group, descriptor);
        }
        news
    }

    /// Returns the newest known descriptor. Removes the entry in `corrected` once the transport's
    /// copy is at least as new.
    pub fn newest(&mut self, group: GroupId, transport: &dyn Network) -> Option<Descriptor> {
        let copy = transport.locate(group);
        let corrected = self.corrected.get(&group);
        let caught_up = |corrected: &Descriptor| {
            copy.as_ref().is_some_and(|copy| copy.generation >= corrected.generation)
        };
        if corrected.is_some_and(caught_up) {
            self.corrected.remove(&group);
        }
        self.corrected.get(&group).cloned().or(copy)
    }
}
