//! Who is at the other end of a connection, according to its certificate (U6, U10).

use crate::ids::NodeId;
use core::net::SocketAddr;
use std::fmt;
use std::sync::Arc;

/// The end of a node's name in a certificate, as in `n3.node.meridian`.
const NODE: &str = ".node.meridian";
/// The end of a user's name in a certificate, as in `ada.client.meridian`.
const CLIENT: &str = ".client.meridian";

/// What a connection proves.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Identity {
    /// The connection has no TLS.
    Plaintext,
    /// The connection has no TLS, and comes from another account of this host than the server's.
    /// Only the native listener of a universe with users tells it from `Plaintext`.
    OtherAccount,
    /// The connection has TLS, but no client certificate.
    Anonymous,
    /// The certificate names neither a node nor a user.
    Unnamed,
    /// The certificate names this user, in lower case.
    User(Arc<str>),
    /// The certificate names these nodes. The list is empty for the name `*.node.meridian`.
    Nodes(Arc<[NodeId]>),
}

/// The other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its address.
    pub address: SocketAddr,
    /// What it has proved.
    pub identity: Identity,
}

impl Identity {
    /// The identity of a verified certificate with these DNS names. Names of nodes count first.
    pub fn of<'n>(names: impl Iterator<Item = &'n str>) -> Identity {
        let names: Vec<String> = names.map(str::to_ascii_lowercase).collect();
        let labels = |suffix| names.iter().filter_map(move |name| name.strip_suffix(suffix));
        if labels(NODE).any(|label| label == "*") {
            return Identity::Nodes([].into());
        }
        let node = |label: &str| Some(NodeId(label.strip_prefix('n')?.parse().ok()?));
        let nodes: Arc<[NodeId]> = labels(NODE).filter_map(node).collect();
        match labels(CLIENT).next() {
            _ if !nodes.is_empty() => Identity::Nodes(nodes),
            Some(user) => Identity::User(user.into()),
            None => Identity::Unnamed,
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Identity::Plaintext | Identity::Anonymous => f.write_str("(no certificate)"),
            Identity::OtherAccount => f.write_str("(another account)"),
            Identity::Unnamed => f.write_str("(unnamed certificate)"),
            Identity::User(name) => f.write_str(name),
            Identity::Nodes(nodes) => match &nodes[..] {
                [node] => write!(f, "({node})"),
                _ => f.write_str("(a node)"),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_in_a_certificate_give_an_identity() {
        let of = |names: &[&str]| Identity::of(names.iter().copied());
        assert_eq!(of(&["localhost", "Ada.client.meridian"]), Identity::User("ada".into()));
        let node = Identity::Nodes([NodeId(3)].into());
        assert_eq!(of(&["ada.client.meridian", "n3.node.meridian"]), node);
        assert_eq!(of(&["*.node.meridian"]), Identity::Nodes([].into()));
        assert_eq!(of(&["n3.node.meridian.example", "x.node.meridian"]), Identity::Unnamed);
    }
}
