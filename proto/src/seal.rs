//! Certificate seals (X13), which show that a certificate has not been modified since a server
//! issued it.
//!
//! A seal is a keyed hash, not a signature, so the key that verifies a seal can also create one.
//! Operators and auditors share the key, and the seal protects them from tampering by third
//! parties.

use crate::codec;
use crate::request::Certificate;
use bytes::Bytes;
use truetime::key::{Key, Tag, Tagger};

/// Prepended to the hashed bytes, so that a hash computed for another purpose is never a valid
/// seal.
const CONTEXT: &[u8] = b"meridian certificate 1\0";

impl Certificate {
    /// Adds the seal. All other fields must already be filled in.
    pub fn seal(&mut self, key: &Key) {
        self.seal_with(&key.tagger());
    }

    /// Like [`seal`](Self::seal), with a prepared key.
    pub fn seal_with(&mut self, key: &Tagger) {
        self.seal = Bytes::new();
        self.seal = Bytes::copy_from_slice(&key.tag(&self.sealed_bytes()));
    }

    /// Whether the certificate was sealed with this key and has not been changed since.
    pub fn is_sealed_by(&self, key: &Key) -> bool {
        let tag = Tag::try_from(self.seal.as_ref());
        let bare = Certificate { seal: Bytes::new(), ..self.clone() };
        tag.is_ok_and(|tag| key.verifies(&bare.sealed_bytes(), &tag))
    }

    /// Returns the bytes that the seal is computed from: `CONTEXT`, then the certificate, whose
    /// seal must be empty.
    fn sealed_bytes(&self) -> Vec<u8> {
        [CONTEXT, &codec::encode(self)].concat()
    }
}

/// The fingerprint of a certificate key: 16 hexadecimal digits that identify it without revealing
/// it.
pub fn fingerprint(key: &Key) -> String {
    let tag = key.tag(b"meridian certificate key\0");
    hex::encode(&tag[..8])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::{Provenance, Timing};
    use crate::{Ballot, GroupId, NodeId, TxnId};
    use truetime::{Interval, Timestamp};

    fn certificate() -> Certificate {
        let t = Timestamp::from_micros;
        Certificate {
            txn: TxnId { client: 7, seq: 9 },
            timestamp: t(1_005),
            prepared: vec![(GroupId(2), t(1_001))],
            arrived: Interval::new(t(996), t(1_004)),
            waited: Interval::new(t(1_006), t(1_014)),
            provenance: Provenance {
                node: NodeId(1),
                provider: "local".into(),
                status: "synchronized".into(),
            },
            group: GroupId(1),
            ballot: Ballot { round: 3, node: NodeId(1) },
            timing: Timing { epsilon_us: 4, ..Timing::default() },
            seal: Bytes::new(),
        }
    }

    fn key(digit: &str) -> Key {
        Key::from_hex(&digit.repeat(64)).expect("64 digits")
    }

    #[test]
    fn a_seal_is_of_one_key_and_one_certificate() {
        let mut sealed = certificate();
        assert!(!sealed.is_sealed_by(&key("1")), "not sealed yet");
        sealed.seal(&key("1"));
        assert!(sealed.is_sealed_by(&key("1")) && !sealed.is_sealed_by(&key("2")));
        let mut again = sealed.clone();
        again.seal(&key("1"));
        assert_eq!(again, sealed, "a seal does not cover itself");
        sealed.timestamp = sealed.timestamp.next();
        assert!(!sealed.is_sealed_by(&key("1")));
    }

    #[test]
    fn every_bit_of_a_seal_counts() {
        let mut sealed = certificate();
        sealed.seal(&key("1"));
        for bit in 0..sealed.seal.len() * 8 {
            let mut forged = sealed.clone();
            let mut seal = sealed.seal.to_vec();
            seal[bit / 8] ^= 1 << (bit % 8);
            forged.seal = seal.into();
            assert!(!forged.is_sealed_by(&key("1")), "bit {bit}");
        }
        sealed.seal = sealed.seal.slice(1..);
        assert!(!sealed.is_sealed_by(&key("1")), "too short");
    }

    #[test]
    fn a_fingerprint_is_not_the_key() {
        assert_ne!(fingerprint(&key("1")), fingerprint(&key("2")));
        assert_eq!(fingerprint(&key("1")).len(), 16);
        assert!(!key("1").to_hex().contains(&fingerprint(&key("1"))));
    }
}
