//! Connection authentication and encryption: mutual TLS or plaintext.
//!
//! With TLS, both ends must have certificates from the same authority. Every such certificate
//! identifies a client. A *node* also needs its name in the certificate: `n3.node.meridian` for
//! node 3 ([`node_name`]). A server checks the name on `Hello`, `Join` and `Heartbeat`, and a
//! process that connects to a node checks it too. A client therefore cannot impersonate a node, and
//! nodes cannot impersonate each other.
//!
//! Only TLS 1.3 is supported, since both ends are Meridian programs. Sessions are not resumed, so
//! an expired certificate is detected on the next connection.
//!
//! Plaintext has no authentication. It is allowed only on loopback addresses or with an explicit
//! option ([`Security::check_listen`]).

mod caller;
mod lists;
mod own;
mod reason;

pub use caller::{Caller, node_name};
pub(crate) use reason::explain;

use lists::EveryList;
use parking_lot::Mutex;
use proto::NodeId;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use thiserror::Error;

/// Minimum interval between checks for changed certificate and key files. The check runs when a
/// connection is opened.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// The protocol that TLS negotiates: HTTP/2.
const ALPN: &[u8] = b"h2";
/// The protocol of most clients that speak JSON.
const ALPN_JSON: &[u8] = b"http/1.1";

/// Who may complete a TLS handshake with a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clients {
    /// Only clients with a certificate.
    Certified,
    /// Clients with a valid certificate, and those without one (U10).
    MaybeCertified,
    /// Browsers. The server asks for no certificate, so they show no dialog.
    Browsers,
}

/// How connections are protected.
#[derive(Clone, Debug, Default)]
pub enum Security {
    /// Plaintext: every client that can reach the port has full access.
    #[default]
    Plaintext,
    /// Mutual TLS.
    Tls(Arc<Tls>),
}

/// Why the security configuration is invalid.
#[derive(Debug, Error)]
pub enum SecurityError {
    /// A file cannot be read.
    #[error("reading {path}: {source}", path = .path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The operating system error.
        source: std::io::Error,
    },
    /// A file is not valid PEM.
    #[error("{path} is damaged: {reason}", path = .path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The kind of damage.
        reason: String,
    },
    /// A file has no certificate.
    #[error("{path} has no certificate (no line -----BEGIN CERTIFICATE-----)", path = .path.display())]
    NoCertificate {
        /// The file.
        path: PathBuf,
    },
    /// A file has no private key.
    #[error("{path} has no private key (no line -----BEGIN PRIVATE KEY-----)", path = .path.display())]
    NoKey {
        /// The file.
        path: PathBuf,
    },
    /// A file's contents cannot be used.
    #[error("{path} cannot be used: {reason}", path = .path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// The key does not match the certificate.
    #[error("{key} is not the key of the certificate in {cert}", key = .key.display(), cert = .cert.display())]
    Mismatch {
        /// The certificate file.
        cert: PathBuf,
        /// The key file.
        key: PathBuf,
    },
    /// Only some of the three files (certificate, private key, certificate authority) were given.
    #[error(
        "{missing} is missing: TLS needs a certificate, its key, and the certificate authority of both ends"
    )]
    Incomplete {
        /// The flag that is missing.
        missing: &'static str,
    },
    /// Without TLS, the server would listen on an address that other hosts can reach.
    #[error(
        "{address} can be reached from other hosts, and without TLS every client can read and change everything; \
         pass --tls-cert, --tls-key and --tls-ca, listen on 127.0.0.1, or pass --insecure"
    )]
    Exposed {
        /// The address to listen on.
        address: SocketAddr,
    },
}

impl Security {
    /// Returns the TLS configuration from three files, or plaintext if no file is given.
    ///
    /// # Errors
    /// [`SecurityError::Incomplete`] for one or two files, otherwise the errors of [`Tls::read`].
    pub fn from_files(
        cert: Option<PathBuf>,
        key: Option<PathBuf>,
        ca: Option<PathBuf>,
    ) -> Result<Security, SecurityError> {
        match (cert, key, ca) {
            (None, None, None) => Ok(Security::Plaintext),
            (Some(cert), Some(key), Some(ca)) => {
                Ok(Security::Tls(Arc::new(Tls::read(TlsFiles { cert, key, ca })?)))
            }
            (None, ..) => Err(SecurityError::Incomplete { missing: "--tls-cert" }),
            (_, None, _) => Err(SecurityError::Incomplete { missing: "--tls-key" }),
            (.., None) => Err(SecurityError::Incomplete { missing: "--tls-ca" }),
        }
    }

    /// Checks that a server may listen on an address. Plaintext is allowed on loopback addresses.
    /// On other addresses it is allowed only with `insecure`.
    ///
    /// # Errors
    /// [`SecurityError::Exposed`].
    pub fn check_listen(&self, address: SocketAddr, insecure: bool) -> Result<(), SecurityError> {
        match self {
            Security::Plaintext if !insecure && !address.ip().is_loopback() => {
                Err(SecurityError::Exposed { address })
            }
            _ => Ok(()),
        }
    }

    /// Whether connections use TLS, which authenticates peers.
    pub fn is_tls(&self) -> bool {
        matches!(self, Security::Tls(_))
    }
}

/// A server's or client's PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The file with the certificate, followed by intermediate certificates, if any.
    pub cert: PathBuf,
    /// The file with the certificate's private key.
    pub key: PathBuf,
    /// The file with the trusted CA certificates.
    pub ca: PathBuf,
}

/// A server's or client's certificates. They are reloaded when the files change.
pub struct Tls {
    files: TlsFiles,
    loaded: Mutex<Loaded>,
}

/// The TLS configurations that were built from the PEM files, and the state of these files at that
/// time.
struct Loaded {
    /// Indexed by [`Clients`].
    server: [Arc<ServerConfig>; 3],
    client: Arc<ClientConfig>,
    stamps: Stamps,
    looked: Instant,
    role: Role,
    material: Arc<Material>,
    /// When a node's certificate expires, or was found to be revoked.
    expires: Option<SystemTime>,
    /// Why the changed files are not in use.
    refusal: Option<String>,
}

/// The contents of [`TlsFiles`].
struct Material {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    roots: Arc<RootCertStore>,
}

/// What a server adds to its files.
#[derive(Clone, Default)]
struct Role {
    /// The node that the certificate must identify.
    node: Option<NodeId>,
    /// The file with the lists of revoked certificates.
    revoked: Option<PathBuf>,
}

/// The modification time and length of each file, to detect changes.
type Stamps = [Option<(SystemTime, u64)>; 4];

impl Tls {
    /// Reads the PEM files.
    ///
    /// # Errors
    /// Reports which file is invalid, and why.
    pub fn read(files: TlsFiles) -> Result<Tls, SecurityError> {
        let loaded = load(&files, Role::default())?;
        Ok(Tls { files, loaded: Mutex::new(loaded) })
    }

    /// Checks immediately whether the files have changed, instead of waiting up to a minute. If
    /// they have, new connections use the new certificates. Returns whether they have changed.
    ///
    /// # Errors
    /// Reports which changed file is invalid. The previous certificates stay in use.
    pub fn refresh(&self) -> Result<bool, SecurityError> {
        let mut loaded = self.loaded.lock();
        loaded.looked = Instant::now();
        let found = stamps(&self.files, &loaded.role);
        let has_changed = std::mem::replace(&mut loaded.stamps, found) != found;
        // A refused certificate may have become valid.
        if !has_changed && loaded.refusal.is_none() {
            return Ok(false);
        }
        let error = match load(&self.files, loaded.role.clone()) {
            Ok(new) => {
                *loaded = new;
                return Ok(true);
            }
            Err(_) if !has_changed => return Ok(false),
            Err(error) => error,
        };
        // New revocations count whatever is wrong with the other files.
        if let Ok((former, verdict)) =
            configure(&self.files, loaded.role.clone(), loaded.material.clone(), found)
        {
            let ended = || loaded.expires.min(Some(SystemTime::now()));
            *loaded = Loaded { expires: verdict.unwrap_or_else(|_| ended()), ..former };
        }
        loaded.refusal = Some(error.to_string());
        Err(error)
    }

    /// Requires a valid certificate of this node, now and at each reload (Y16). Peers whose
    /// certificates are listed in the file `revoked` are refused.
    ///
    /// # Errors
    /// Reports which file is invalid, and why.
    pub fn serve_as(&self, node: NodeId, revoked: Option<PathBuf>) -> Result<(), SecurityError> {
        *self.loaded.lock() = load(&self.files, Role { node: Some(node), revoked })?;
        Ok(())
    }

    /// When the node's certificate expires, and why changed files are not in use.
    pub fn state(&self) -> (Option<SystemTime>, Option<String>) {
        self.check_files();
        let loaded = self.loaded.lock();
        (loaded.expires, loaded.refusal.clone())
    }

    /// The configuration for incoming connections.
    pub(crate) fn server(&self, clients: Clients) -> Arc<ServerConfig> {
        self.check_files();
        self.loaded.lock().server[clients as usize].clone()
    }

    /// The configuration for outgoing connections.
    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        self.check_files();
        self.loaded.lock().client.clone()
    }

    fn check_files(&self) {
        if self.loaded.lock().looked.elapsed() < CHECK_EVERY {
            return;
        }
        match self.refresh() {
            Ok(true) => tracing::info!("reloaded the TLS certificates"),
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot reload the TLS certificates; the previous ones stay in use");
            }
        }
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.files).finish()
    }
}

fn stamps(files: &TlsFiles, role: &Role) -> Stamps {
    [Some(&files.cert), Some(&files.key), Some(&files.ca), role.revoked.as_ref()].map(|path| {
        let metadata = std::fs::metadata(path?).ok()?;
        Some((metadata.modified().ok()?, metadata.len()))
    })
}

/// Whom a process trusts.
struct Trust {
    roots: Arc<RootCertStore>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

fn load(files: &TlsFiles, role: Role) -> Result<Loaded, SecurityError> {
    // Read the modification times before the contents. If a file changes in between, the next check
    // notices the change.
    let stamps = stamps(files, &role);
    let chain = certificates(&files.cert)?;
    let key = key(&files.key)?;
    let material = Material { chain, key, roots: Arc::new(roots(&files.ca)?) };
    let (loaded, verdict) = configure(files, role, Arc::new(material), stamps)?;
    Ok(Loaded { expires: verdict?, ..loaded })
}

/// When a node's certificate expires, or why its peers would refuse it.
type Verdict = Result<Option<SystemTime>, SecurityError>;

/// Builds the configurations, with the present lists of revoked certificates.
fn configure(
    files: &TlsFiles,
    role: Role,
    material: Arc<Material>,
    stamps: Stamps,
) -> Result<(Loaded, Verdict), SecurityError> {
    let (chain, key) = (material.chain.clone(), material.key.clone_key());
    let revoked = role.revoked.as_deref().map(revocations).transpose()?.unwrap_or_default();
    let trust = Trust { roots: material.roots.clone(), revoked };
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = EveryList::new(&trust.revoked, |list| {
        WebPkiServerVerifier::builder_with_provider(trust.roots.clone(), provider.clone())
            .with_crls(list)
            .allow_unknown_revocation_status()
            .build()
    })
    .map_err(|error| unusable(role.revoked.as_ref().unwrap_or(&files.ca), &error))?;
    let server = |clients| {
        server_config(files, &provider, &trust, clients, chain.clone(), key.clone_key())
            .map(Arc::new)
    };
    let server =
        [server(Clients::Certified)?, server(Clients::MaybeCertified)?, server(Clients::Browsers)?];
    let verified = role.node.map(|node| {
        let refused =
            |error| unusable(&files.cert, &format!("peers would refuse it as {node}: {error}"));
        own::verify(&*verifier, &chain, node_name(node)).map_err(refused)
    });
    let loaded = Loaded {
        server,
        material,
        expires: None,
        client: Arc::new(client_config(files, &provider, verifier, chain, key)?),
        stamps,
        looked: Instant::now(),
        role,
        refusal: None,
    };
    Ok((loaded, verified.transpose()))
}

fn server_config(
    files: &TlsFiles,
    provider: &Arc<CryptoProvider>,
    trust: &Trust,
    clients: Clients,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, SecurityError> {
    let verifier = EveryList::new(&trust.revoked, |list| {
        let verifier =
            WebPkiClientVerifier::builder_with_provider(trust.roots.clone(), provider.clone())
                .with_crls(list)
                .allow_unknown_revocation_status();
        match clients {
            Clients::Certified => verifier.build(),
            Clients::MaybeCertified => verifier.allow_unauthenticated().build(),
            Clients::Browsers => Ok(WebPkiClientVerifier::no_client_auth()),
        }
    });
    let verifier = verifier.map_err(|error| unusable(&files.ca, &error))?;
    let mut config = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| unusable(&files.cert, &error))?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)
        .map_err(|error| key_error(files, error))?;
    config.alpn_protocols = vec![ALPN.to_vec(), ALPN_JSON.to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn client_config(
    files: &TlsFiles,
    provider: &Arc<CryptoProvider>,
    verifier: Arc<EveryList<WebPkiServerVerifier>>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, SecurityError> {
    let mut config = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| unusable(&files.cert, &error))?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_auth_cert(chain, key)
        .map_err(|error| key_error(files, error))?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn key_error(files: &TlsFiles, error: rustls::Error) -> SecurityError {
    match error {
        rustls::Error::InconsistentKeys(_) => {
            SecurityError::Mismatch { cert: files.cert.clone(), key: files.key.clone() }
        }
        rustls::Error::InvalidCertificate(_) => unusable(&files.cert, &error),
        error => unusable(&files.key, &error),
    }
}

fn unusable(path: &Path, reason: &dyn fmt::Display) -> SecurityError {
    SecurityError::Unusable { path: path.to_owned(), reason: reason.to_string() }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, SecurityError> {
    let text = read(path)?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let found = found.map_err(|error| damaged(path, &error))?;
    if found.is_empty() {
        return Err(SecurityError::NoCertificate { path: path.to_owned() });
    }
    Ok(found)
}

fn revocations(path: &Path) -> Result<Vec<CertificateRevocationListDer<'static>>, SecurityError> {
    let text = read(path)?;
    let found: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(&text).collect();
    let found = found.map_err(|error| damaged(path, &error))?;
    if found.is_empty() {
        return Err(unusable(path, &"it has no line -----BEGIN X509 CRL-----"));
    }
    Ok(found)
}

fn key(path: &Path) -> Result<PrivateKeyDer<'static>, SecurityError> {
    PrivateKeyDer::from_pem_slice(&read(path)?).map_err(|error| match error {
        pem::Error::NoItemsFound => SecurityError::NoKey { path: path.to_owned() },
        error => damaged(path, &error),
    })
}

fn roots(path: &Path) -> Result<RootCertStore, SecurityError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path)? {
        roots.add(certificate).map_err(|error| unusable(path, &error))?;
    }
    Ok(roots)
}

fn read(path: &Path) -> Result<Vec<u8>, SecurityError> {
    std::fs::read(path).map_err(|source| SecurityError::Read { path: path.to_owned(), source })
}

fn damaged(path: &Path, error: &pem::Error) -> SecurityError {
    SecurityError::Damaged { path: path.to_owned(), reason: error.to_string() }
}
