//! Passwords, tokens and cookies, and what is stored instead of them (U7).

use crate::Error;
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::{hmac, pbkdf2};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

/// The beginning of a verifier in PostgreSQL's format.
const SCHEME: &str = "SCRAM-SHA-256$";
const ITERATIONS: NonZeroU32 = NonZeroU32::new(32_768).unwrap();
/// The iterations of a ready verifier. The limit bounds the work of a sign-in.
const ITERATIONS_ACCEPTED: RangeInclusive<u32> = 4_096..=1_000_000;
/// The length of a password, in characters.
const LENGTHS: RangeInclusive<usize> = 12..=1_024;
const SALT_BYTES: RangeInclusive<usize> = 8..=64;

/// 256 random bits as text: a token, a cookie, or the key in a link.
pub struct Secret(Zeroizing<String>);

impl Secret {
    /// Draws a secret.
    pub fn random() -> Secret {
        Secret(Zeroizing::new(hex::encode(random::<32>())))
    }

    /// The text, for its owner only.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// What is stored instead of the secret.
    pub fn digest(&self) -> Digest {
        Digest::of(self.0.as_bytes())
    }
}

/// The SHA-256 of a [`Secret`], in hexadecimal. Comparing digests reveals nothing about a secret,
/// so it need not take constant time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Digest(String);

impl Digest {
    /// The digest of what a caller presents as a secret.
    pub fn of(secret: &[u8]) -> Digest {
        Digest(hex::encode(digest(&SHA256, secret)))
    }
}

/// A SCRAM-SHA-256 verifier (RFC 5802, RFC 7677). Its text is that of PostgreSQL:
/// `SCRAM-SHA-256$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Verifier {
    pub(crate) iterations: NonZeroU32,
    pub(crate) salt: Vec<u8>,
    pub(crate) stored_key: [u8; 32],
    pub(crate) server_key: [u8; 32],
}

impl Verifier {
    /// The verifier of a new password. If `password` is itself a verifier, returns that.
    ///
    /// # Errors
    /// `Invalid` if the password is too short or too long, or the verifier is malformed.
    pub fn new(password: &str) -> Result<Verifier, Error> {
        if password.starts_with(SCHEME) {
            return Verifier::try_from(password.to_owned());
        }
        if !LENGTHS.contains(&password.chars().count()) {
            let (least, most) = LENGTHS.into_inner();
            return Err(Error::Invalid(format!("a password has {least} to {most} characters")));
        }
        Ok(Verifier::derive(password, random::<16>().to_vec(), ITERATIONS))
    }

    /// A verifier that accepts no password, after the same work as a real one (U9).
    pub(crate) fn invented(name: &str) -> Verifier {
        let salt = digest(&SHA256, name.as_bytes()).as_ref()[..16].to_vec();
        Verifier { iterations: ITERATIONS, salt, stored_key: [0; 32], server_key: [0; 32] }
    }

    /// Whether this is the verifier of `password`. Takes some milliseconds of processor time.
    pub fn accepts(&self, password: &str) -> bool {
        let derived = Verifier::derive(password, self.salt.clone(), self.iterations);
        derived.stored_key.ct_eq(&self.stored_key).into()
    }

    pub(crate) fn derive(password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> Verifier {
        // Like PostgreSQL, use the password as it is if SASLprep refuses it.
        let prepared = stringprep::saslprep(password).unwrap_or(password.into());
        let prepared = Zeroizing::new(prepared.into_owned());
        let mut salted = Zeroizing::new([0; 32]);
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
        pbkdf2::derive(algorithm, iterations, &salt, prepared.as_bytes(), &mut *salted);
        let key = hmac::Key::new(hmac::HMAC_SHA256, &*salted);
        let whole = |bytes: &[u8]| bytes.try_into().expect("SHA-256 has 32 bytes");
        let stored_key = whole(digest(&SHA256, hmac::sign(&key, b"Client Key").as_ref()).as_ref());
        let server_key = whole(hmac::sign(&key, b"Server Key").as_ref());
        Verifier { iterations, salt, stored_key, server_key }
    }

    fn parse(text: &str) -> Option<Verifier> {
        let (parameters, keys) = text.strip_prefix(SCHEME)?.split_once('$')?;
        let (iterations, salt) = parameters.split_once(':')?;
        let (stored_key, server_key) = keys.split_once(':')?;
        let key = |text| BASE64.decode(text).ok()?.try_into().ok();
        let iterations = iterations.parse().ok().filter(|n| ITERATIONS_ACCEPTED.contains(n))?;
        Some(Verifier {
            iterations: NonZeroU32::new(iterations)?,
            salt: BASE64.decode(salt).ok().filter(|salt| SALT_BYTES.contains(&salt.len()))?,
            stored_key: key(stored_key)?,
            server_key: key(server_key)?,
        })
    }
}

impl TryFrom<String> for Verifier {
    type Error = Error;

    fn try_from(text: String) -> Result<Verifier, Error> {
        Verifier::parse(&text).ok_or_else(|| {
            let (least, most) = ITERATIONS_ACCEPTED.into_inner();
            Error::Invalid(format!(
                "a verifier has the form {SCHEME}ITERATIONS:SALT$STORED_KEY:SERVER_KEY, with \
                 {least} to {most} iterations"
            ))
        })
    }
}

impl From<Verifier> for String {
    fn from(Verifier { iterations, salt, stored_key, server_key }: Verifier) -> String {
        let [salt, stored_key, server_key] =
            [&salt[..], &stored_key, &server_key].map(|bytes| BASE64.encode(bytes));
        format!("{SCHEME}{iterations}:{salt}${stored_key}:{server_key}")
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Verifier")
    }
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    let filled = aws_lc_rs::rand::SecureRandom::fill(&SystemRandom::new(), &mut bytes);
    filled.expect("the system has random numbers");
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys must reproduce the exchange in section 3 of RFC 7677.
    #[test]
    fn the_keys_are_those_of_rfc_7677() {
        let salt = "W22ZaJ0SNY7soEsUEjb6gQ==";
        let iterations = NonZeroU32::new(4_096).unwrap();
        let verifier = Verifier::derive("pencil", BASE64.decode(salt).unwrap(), iterations);
        let first = "rOprNGfwEbeRWgbNEkqO";
        let nonce = format!("{first}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let exchange = format!("n=user,r={first},r={nonce},s={salt},i=4096,c=biws,r={nonce}");
        let sign = |key| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), exchange.as_bytes());
        let signature = BASE64.encode(sign(&verifier.server_key));
        assert_eq!(signature, "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        let proof = BASE64.decode("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=").unwrap();
        let mask = sign(&verifier.stored_key);
        let client_key: Vec<u8> = proof.iter().zip(mask.as_ref()).map(|(a, b)| a ^ b).collect();
        assert_eq!(digest(&SHA256, &client_key).as_ref(), verifier.stored_key);
    }

    #[test]
    fn a_verifier_accepts_only_its_password_in_any_normal_form() {
        let verifier = Verifier::new("caf\u{e9} au lait, please").unwrap();
        assert!(verifier.accepts("cafe\u{301} au lait, please"));
        assert!(!verifier.accepts("cafe au lait, please"));
        assert_eq!(Verifier::new(&String::from(verifier.clone())), Ok(verifier));
    }

    #[test]
    fn short_passwords_and_malformed_verifiers_are_refused() {
        let key = BASE64.encode([1; 32]);
        let costly = format!("{SCHEME}4000000000:{key}${key}:{key}");
        for text in ["eleven char", "SCRAM-SHA-256$4096:long enough", &costly] {
            assert!(matches!(Verifier::new(text), Err(Error::Invalid(_))), "{text}");
        }
    }
}
