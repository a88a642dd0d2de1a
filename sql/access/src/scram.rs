//! The server's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), without channel binding.

use crate::secret::Verifier;
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use subtle::ConstantTimeEq;

/// An exchange that waits for the client's proof.
pub struct Exchange {
    pub(crate) name: String,
    pub(crate) verifier: Verifier,
    /// How the client's second message must begin.
    expected: String,
    /// The client's first message without its header.
    first: String,
    challenge: String,
}

impl Exchange {
    /// Reads the client's first message. The name in it has no meaning, as in PostgreSQL.
    pub(crate) fn new(
        name: &str,
        verifier: Verifier,
        sent: &str,
        own_nonce: &str,
    ) -> Option<Exchange> {
        let (header, first) =
            sent.split_at_checked(3).filter(|(header, _)| matches!(*header, "n,," | "y,,"))?;
        let nonce = first.strip_prefix("n=")?.split(',').nth(1)?.strip_prefix("r=")?;
        let (salt, iterations) = (BASE64.encode(&verifier.salt), verifier.iterations);
        Some(Exchange {
            name: name.to_owned(),
            verifier,
            expected: format!("c={},r={nonce}{own_nonce}", BASE64.encode(header)),
            first: first.to_owned(),
            challenge: format!("r={nonce}{own_nonce},s={salt},i={iterations}"),
        })
    }

    /// The server's first message.
    pub fn challenge(&self) -> &str {
        &self.challenge
    }

    /// Returns the server's last message, if the client's second one proves the password.
    pub(crate) fn verify(&self, sent: &str) -> Option<String> {
        let (bare, proof) = sent.rsplit_once(",p=").filter(|(bare, _)| *bare == self.expected)?;
        let proof: [u8; 32] = BASE64.decode(proof).ok()?.try_into().ok()?;
        let all = format!("{},{},{bare}", self.first, self.challenge);
        let signed =
            |key: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), all.as_bytes());
        let signature = signed(&self.verifier.stored_key);
        let key = Vec::from_iter(
            proof.iter().zip(signature.as_ref()).map(|(proof, signature)| proof ^ signature),
        );
        let is_right = digest(&SHA256, &key).as_ref().ct_eq(&self.verifier.stored_key);
        bool::from(is_right)
            .then(|| format!("v={}", BASE64.encode(signed(&self.verifier.server_key))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_rfc_7677_succeeds_and_no_other_proof_does() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("valid");
        let verifier = Verifier::derive("pencil", salt, 4_096.try_into().expect("not zero"));
        let own = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let exchange = Exchange::new("user", verifier, "n,,n=user,r=rOprNGfwEbeRWgbNEkqO", own)
            .expect("valid");
        let last = format!(
            "c=biws,r=rOprNGfwEbeRWgbNEkqO{own},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        assert_eq!(
            exchange.verify(&last).as_deref(),
            Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
        );
        for wrong in [
            last.replace("p=dH", "p=dI"),
            last.replace("biws", "eSws"),
            last.replace("k0", "k1"),
            String::new(),
        ] {
            assert_eq!(exchange.verify(&wrong), None, "{wrong}");
        }
    }
}
