//! Checks a certificate against every list of revoked ones. Rustls reads only the first list of an
//! authority, so each list gets its own verifier.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime};
use rustls::server::VerifierBuilderError;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;

type List = CertificateRevocationListDer<'static>;

/// Verifiers that differ only in their list. All must accept a certificate.
#[derive(Debug)]
pub(super) struct EveryList<V: ?Sized> {
    first: Arc<V>,
    others: Vec<Arc<V>>,
}

impl<V: ?Sized> EveryList<V> {
    pub fn new(
        lists: &[List],
        verifier: impl Fn(Option<List>) -> Result<Arc<V>, VerifierBuilderError>,
    ) -> Result<Arc<Self>, VerifierBuilderError> {
        let mut lists = lists.iter().cloned();
        let first = verifier(lists.next())?;
        let others = lists.map(Some).map(verifier).collect::<Result<_, _>>()?;
        Ok(Arc::new(EveryList { first, others }))
    }
}

/// The methods that both traits have, and that read no list.
macro_rules! signatures {
    () => {
        signatures!(verify_tls12_signature);
        signatures!(verify_tls13_signature);

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.first.supported_verify_schemes()
        }
    };
    ($verify:ident) => {
        fn $verify(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.first.$verify(message, certificate, signature)
        }
    };
}

impl ServerCertVerifier for EveryList<WebPkiServerVerifier> {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        for other in &self.others {
            other.verify_server_cert(own, chain, name, ocsp, now)?;
        }
        self.first.verify_server_cert(own, chain, name, ocsp, now)
    }

    signatures!();
}

impl ClientCertVerifier for EveryList<dyn ClientCertVerifier> {
    fn offer_client_auth(&self) -> bool {
        self.first.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.first.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.first.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        for other in &self.others {
            other.verify_client_cert(own, chain, now)?;
        }
        self.first.verify_client_cert(own, chain, now)
    }

    signatures!();
}
