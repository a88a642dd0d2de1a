//! Explains connection errors to operators.

use rustls::{AlertDescription, CertificateError, Error};
use std::io::{self, ErrorKind};

/// Describes a connection error.
pub(crate) fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(error) => explain_tls(error),
        None => match error.kind() {
            ErrorKind::UnexpectedEof => "the peer closed the connection".into(),
            ErrorKind::ConnectionRefused => "no server listens there".into(),
            ErrorKind::ConnectionReset => "the peer reset the connection".into(),
            _ => error.to_string(),
        },
    }
}

fn explain_tls(error: &Error) -> String {
    match error {
        Error::NoCertificatesPresented => {
            "the peer sent no certificate, which this server requires".into()
        }
        Error::InvalidCertificate(error) => explain_certificate(error),
        Error::InvalidMessage(_) => "the peer does not speak TLS".into(),
        Error::AlertReceived(alert) => explain_alert(*alert),
        Error::PeerIncompatible(_) => format!("the peer does not support TLS 1.3 ({error})"),
        error => error.to_string(),
    }
}

/// Describes a problem with the peer's certificate.
fn explain_certificate(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "the peer's certificate is not signed by our certificate authority (--tls-ca)".into()
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            format!("the peer's certificate has expired ({error})")
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            format!("the peer's certificate is not valid yet; check both clocks ({error})")
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            format!("the peer's certificate is for another name ({error})")
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            format!("the peer's certificate is for another purpose ({error})")
        }
        error => format!("the peer's certificate is invalid: {error}"),
    }
}

/// Describes why the peer refused the connection.
fn explain_alert(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::CertificateRequired => {
            "the peer refused the connection: we sent no certificate".into()
        }
        AlertDescription::UnknownCA | AlertDescription::DecryptError => {
            "the peer refused our certificate: not signed by its certificate authority".into()
        }
        AlertDescription::CertificateExpired => {
            "the peer refused our certificate: expired, or not valid yet, by its clock".into()
        }
        AlertDescription::BadCertificate
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::CertificateUnknown => {
            format!("the peer refused our certificate ({alert:?})")
        }
        AlertDescription::ProtocolVersion => {
            "the peer refused the connection: it does not support TLS 1.3".into()
        }
        alert => format!("the peer refused the connection ({alert:?})"),
    }
}
