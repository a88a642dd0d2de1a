//! Generates certificate files for tests.

use proto::NodeId;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType,
    IsCa, KeyIdMethod, KeyPair, RevokedCertParams, SerialNumber, date_time_ymd,
};
use rpc::Security;
use rpc::security::node_name;
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

/// A certificate authority, and the folder with the certificates that it signed.
pub struct Authority {
    folder: TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

/// Whether a certificate is valid now.
#[derive(Clone, Copy)]
pub enum Valid {
    Now,
    /// The certificate has expired.
    Before,
    /// The certificate is not valid yet.
    Later,
}

fn serial(name: &str) -> SerialNumber {
    SerialNumber::from_slice(&name.as_bytes()[..name.len().min(20)])
}

impl Authority {
    pub fn new(name: &str) -> Authority {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        let issuer = CertifiedIssuer::self_signed(params, key).expect("self-signed");
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("ca.crt"), issuer.pem()).expect("written");
        Authority { folder, issuer }
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    /// Signs a certificate and writes `NAME.crt` and `NAME.key`.
    pub fn sign(&self, name: &str, names: &[String], valid: Valid) {
        let mut params = CertificateParams::new(names.to_vec()).expect("names");
        params.distinguished_name.push(DnType::CommonName, name);
        (params.not_before, params.not_after) = match valid {
            Valid::Now => (date_time_ymd(2020, 1, 1), date_time_ymd(2120, 1, 1)),
            Valid::Before => (date_time_ymd(2020, 1, 1), date_time_ymd(2021, 1, 1)),
            Valid::Later => (date_time_ymd(2119, 1, 1), date_time_ymd(2120, 1, 1)),
        };
        params.serial_number = Some(serial(name));
        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &self.issuer).expect("signed");
        fs::write(self.path(&format!("{name}.crt")), certificate.pem()).expect("written");
        fs::write(self.path(&format!("{name}.key")), key.serialize_pem()).expect("written");
    }

    /// Writes a list that revokes the certificate `name`, and returns its path.
    pub fn revoke(&self, name: &str) -> PathBuf {
        let revoked = RevokedCertParams {
            serial_number: serial(name),
            revocation_time: date_time_ymd(2021, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2021, 1, 1),
            next_update: date_time_ymd(2120, 1, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: vec![revoked],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.issuer).and_then(|list| list.pem()).expect("signed");
        fs::write(self.path("revoked.crl"), list).expect("written");
        self.path("revoked.crl")
    }

    /// The configuration with the certificate `name`, trusting this authority.
    pub fn security(&self, name: &str) -> Security {
        self.security_trusting(name, self)
    }

    /// The configuration with the certificate `name`, trusting another authority.
    pub fn security_trusting(&self, name: &str, other: &Authority) -> Security {
        Security::from_files(
            Some(self.path(&format!("{name}.crt"))),
            Some(self.path(&format!("{name}.key"))),
            Some(other.path("ca.crt")),
        )
        .expect("good files")
    }

    /// The configuration of a node.
    pub fn node(&self, node: u32) -> Security {
        let name = format!("n{node}");
        self.sign(&name, &[node_name(NodeId(node)), "127.0.0.1".into()], Valid::Now);
        self.security(&name)
    }

    /// The configuration of a client.
    pub fn client(&self) -> Security {
        self.sign("client", &["alice.example".into()], Valid::Now);
        self.security("client")
    }
}
