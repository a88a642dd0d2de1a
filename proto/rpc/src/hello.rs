//! The first message on a link, which carries a node's identity and supported versions.

use crate::wire;
use proto::NodeId;
use proto::level::{NEWEST, OLDEST, OLDEST_RELEASE};

/// A range of versions. A version defines the encoding of `proto::codec` and the meaning of
/// messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The oldest version.
    pub min: u32,
    /// The newest version.
    pub max: u32,
}

impl Versions {
    /// The versions that this program supports.
    pub const OURS: Versions = Versions { min: OLDEST, max: NEWEST };

    /// The newest version that is in both ranges, if any.
    pub fn common(self, other: Versions) -> Option<u32> {
        let newest = self.max.min(other.max);
        (newest >= self.min.max(other.min)).then_some(newest)
    }
}

/// The reason to refuse a program from before the previous release.
pub(crate) fn too_old(who: impl std::fmt::Display) -> String {
    format!("{who} is older than Meridian {OLDEST_RELEASE}: upgrade it")
}

/// The information that a node sends about itself when a link is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The node's universe id.
    pub cluster: String,
    /// The node number, starting at 1.
    pub node: NodeId,
    /// The id of the node's data folder. A node with a known number but a different data folder
    /// counts as a different node (P9).
    pub instance: String,
    /// The versions that the node supports.
    pub versions: Versions,
    /// The address at which other nodes reach this node, as `HOST:PORT`.
    pub address: String,
    /// The node's host, as in [`NodeInfo::host`](proto::universe::NodeInfo::host). It is needed
    /// because nodes that use their host's clock must all run on one host.
    pub host: String,
    /// The node's clock provider.
    pub clock: String,
}

impl Hello {
    /// Converts this Hello to its wire format.
    pub(crate) fn to_wire(&self) -> wire::Hello {
        wire::Hello {
            cluster: self.cluster.clone(),
            node: self.node.0,
            instance: self.instance.clone(),
            version_min: self.versions.min,
            version_max: self.versions.max,
            address: self.address.clone(),
            host: self.host.clone(),
            clock: self.clock.clone(),
            // The `links` module fills in these two fields when it opens a stream.
            stream: 0,
            link: 0,
        }
    }

    /// Converts a received Hello without checking it. [`meet`](Self::meet) does the checks.
    pub(crate) fn from_wire(hello: wire::Hello) -> Hello {
        Hello {
            cluster: hello.cluster,
            node: NodeId(hello.node),
            instance: hello.instance,
            versions: Versions { min: hello.version_min, max: hello.version_max },
            address: hello.address,
            host: hello.host,
            clock: hello.clock,
        }
    }

    /// Checks that two nodes are compatible, and returns the newest version that both support.
    ///
    /// # Errors
    /// Returns a reason that is worded to make sense in either node's log.
    pub fn meet(&self, other: &Hello) -> Result<u32, String> {
        let me = self.node;
        let it = other.node;
        if it == NodeId(0) {
            return Err("invalid node number 0; numbers start at 1".into());
        }
        if self.cluster != other.cluster {
            let ours = &self.cluster;
            let its = &other.cluster;
            return Err(format!("{me} belongs to cluster {ours}, {it} to cluster {its}"));
        }
        if me == it {
            let here = &self.address;
            let there = &other.address;
            return Err(format!("both are {me}: one at {here}, one at {there}"));
        }
        if other.versions.max < OLDEST {
            return Err(too_old(it));
        }
        self.versions.common(other.versions).ok_or_else(|| {
            let ours = self.versions;
            let its = other.versions;
            format!(
                "no version in common: {me} supports {} to {}, {it} supports {} to {}",
                ours.min, ours.max, its.min, its.max
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello(node: u32) -> Hello {
        Hello {
            cluster: "c1".into(),
            node: NodeId(node),
            instance: format!("i{node}"),
            versions: Versions { min: 8, max: 10 },
            address: format!("127.0.0.1:{node}"),
            host: "h".into(),
            clock: "local".into(),
        }
    }

    #[test]
    fn the_newest_common_version_is_spoken() {
        let ours = Versions { min: 2, max: 4 };
        let common = |min, max| ours.common(Versions { min, max });
        assert_eq!(common(2, 4), Some(4));
        assert_eq!(common(1, 2), Some(2));
        assert_eq!(common(3, 9), Some(4));
        assert_eq!(common(4, 9), Some(4));
        assert_eq!(common(0, 1), None);
        assert_eq!(common(5, 9), None);
        assert_eq!(common(4, 2), None, "an inverted range is empty");
    }

    #[test]
    fn other_nodes_are_refused_with_a_reason() {
        let me = hello(2);
        assert_eq!(me.meet(&hello(1)), Ok(10));
        let refused = |other: Hello| me.meet(&other).expect_err("refused");
        assert!(refused(Hello { cluster: "c2".into(), ..hello(1) }).contains("cluster c2"));
        assert!(refused(hello(2)).contains("both are n2"));
        assert!(refused(hello(0)).contains("node number 0"));
        let newer = Hello { versions: Versions { min: 11, max: 12 }, ..hello(1) };
        assert!(refused(newer).contains("n2 supports 8 to 10, n1 supports 11 to 12"));
        let older = Hello { versions: Versions { min: 1, max: 7 }, ..hello(1) };
        assert_eq!(refused(older), "n1 is older than Meridian 0.1.6: upgrade it");
    }

    #[test]
    fn the_wire_keeps_every_field() {
        assert_eq!(Hello::from_wire(hello(7).to_wire()), hello(7));
    }
}
