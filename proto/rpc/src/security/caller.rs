//! Caller identity.

use crate::account;
use crate::limit::ExcessConnection;
use proto::NodeId;
use proto::identity::{Identity, Peer};
use rustls::pki_types::{CertificateDer, ServerName};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use webpki::EndEntityCert;

/// The name in a node's certificate: `n3.node.meridian`.
pub fn node_name(node: NodeId) -> String {
    format!("{node}.node.meridian")
}

/// The other end of an incoming connection.
#[derive(Clone, Debug)]
pub struct Caller {
    peer: Peer,
    /// For a connection without TLS to the native listener: its end there, and the peer once its
    /// account has been looked up (U6).
    native: Option<Arc<(SocketAddr, OnceLock<Peer>)>>,
    /// The certificate that the handshake verified, if there is one.
    certificate: Option<CertificateDer<'static>>,
    /// Why this caller's requests must be refused, or `None` if they can be served.
    refusal: Option<Arc<ExcessConnection>>,
    /// The newest level that the caller can read.
    speaks: u32,
    /// Whether a request on this connection has been admitted (Y18).
    is_known: Arc<AtomicBool>,
}

impl Caller {
    /// A caller without a certificate: it uses plaintext, or is in the same process.
    pub fn unchecked(address: SocketAddr) -> Caller {
        let peer = Peer { address, identity: Identity::Plaintext };
        Caller {
            peer,
            native: None,
            certificate: None,
            refusal: None,
            speaks: 1,
            is_known: Arc::default(),
        }
    }

    /// A caller without TLS that has connected to the native listener at `server`.
    pub(crate) fn native(address: SocketAddr, server: SocketAddr) -> Caller {
        Caller { native: Some(Arc::new((server, OnceLock::new()))), ..Caller::unchecked(address) }
    }

    /// A caller after a TLS handshake, which has verified its certificate if it has one.
    pub(crate) fn checked(
        address: SocketAddr,
        certificate: Option<CertificateDer<'static>>,
    ) -> Caller {
        let identity = match certificate.as_ref().map(EndEntityCert::try_from) {
            Some(Ok(parsed)) => Identity::of(parsed.valid_dns_names()),
            Some(Err(_)) => Identity::Unnamed,
            None => Identity::Anonymous,
        };
        Caller {
            peer: Peer { address, identity },
            native: None,
            certificate,
            refusal: None,
            speaks: 1,
            is_known: Arc::default(),
        }
    }

    /// Returns this caller with its newest readable level set to `speaks`.
    pub(crate) fn speaking(self, speaks: u32) -> Caller {
        Caller { speaks, ..self }
    }

    /// The newest level that the caller can read.
    pub fn speaks(&self) -> u32 {
        self.speaks
    }

    /// Records that the caller has authenticated, so that its connection stays open (Y18).
    pub fn set_known(&self) {
        self.is_known.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_known(&self) -> bool {
        self.is_known.load(Ordering::Relaxed)
    }

    /// Returns this caller with its refusal reason set to `refusal`.
    pub(crate) fn refused(self, refusal: Option<Arc<ExcessConnection>>) -> Caller {
        Caller { refusal, ..self }
    }

    /// Why this caller's requests must be refused, if at all.
    pub(crate) fn refusal(&self) -> Option<&ExcessConnection> {
        self.refusal.as_deref()
    }

    /// The error message for a caller that is over the server's connection limit.
    pub fn refusal_reason(&self) -> Option<&str> {
        self.refusal().map(|refusal| refusal.reason.as_str())
    }

    /// The caller's address.
    pub fn address(&self) -> SocketAddr {
        self.peer.address
    }

    /// The caller's address, and the name in its certificate.
    pub fn peer(&self) -> &Peer {
        let Some((server, known)) = self.native.as_deref().filter(|_| account::is_required())
        else {
            return &self.peer;
        };
        known.get_or_init(|| {
            let address = self.peer.address;
            let is_trusted = account::of_caller(address, *server).is_some_and(account::is_trusted);
            let identity = if is_trusted { Identity::Plaintext } else { Identity::OtherAccount };
            Peer { address, identity }
        })
    }

    /// Checks that the caller may act as a node. Without TLS every trusted [`account`] may.
    ///
    /// # Errors
    /// Returns an explanation if the caller's certificate does not contain the node's name.
    pub fn may_speak_as(&self, node: NodeId) -> Result<(), String> {
        match self.peer().identity {
            Identity::Plaintext => return Ok(()),
            Identity::OtherAccount => {
                return Err(format!(
                    "{} belongs to another account than this server, so it is not {node}; with \
                     users, servers need one account or TLS",
                    self.address()
                ));
            }
            _ => {}
        }
        let name = node_name(node);
        let refused = |reason: &dyn std::fmt::Display| {
            format!("the certificate of {} does not make it {node}: {reason}", self.address())
        };
        let certificate = self.certificate.as_ref().ok_or_else(|| refused(&"it has none"))?;
        let expected = ServerName::try_from(name.clone()).map_err(|error| refused(&error))?;
        let certificate = EndEntityCert::try_from(certificate).map_err(|error| refused(&error))?;
        certificate.verify_is_valid_for_subject_name(&expected).map_err(|error| match error {
            webpki::Error::CertNotValidForName(_) => refused(&format!("it lacks the name {name}")),
            error => refused(&error),
        })
    }
}
