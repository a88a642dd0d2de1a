//! A server's check of its own certificate (Y16).

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, Error};
use std::time::{Duration, SystemTime};

/// A time after the end of every certificate: the year 10,000.
const NEVER: Duration = Duration::from_secs(253_402_300_800);

/// Verifies a chain as a peer would, and returns the time at which it expires.
pub(super) fn verify(
    verifier: &dyn ServerCertVerifier,
    chain: &[CertificateDer<'static>],
    name: String,
) -> Result<SystemTime, Error> {
    let name = ServerName::try_from(name).map_err(|error| Error::General(error.to_string()))?;
    let (own, others) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
    let verify_at = |time| verifier.verify_server_cert(own, others, &name, &[], time);
    verify_at(UnixTime::now())?;
    // Only an error reveals a date. Each one names the first certificate that has expired.
    let mut end = UnixTime::since_unix_epoch(NEVER);
    while let Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) =
        verify_at(end)
        && not_after < end
    {
        end = not_after;
    }
    Ok(SystemTime::UNIX_EPOCH + Duration::from_secs(end.as_secs()))
}
