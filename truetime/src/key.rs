//! The secret key that time masters share with their clients.

use hex::FromHex;
use hmac::{Hmac, KeyInit, Mac};
use rand::RngExt;
use sha2::Sha256;
use std::fmt;
use thiserror::Error;

/// Length of a [`Tag`].
pub const TAG_BYTES: usize = 16;

/// Authenticates a datagram. It is the first half of the datagram's HMAC-SHA256 under the key.
pub type Tag = [u8; TAG_BYTES];

/// A shared secret of 32 bytes, written as 64 hexadecimal digits.
///
/// Any program that holds the key can act as either a master or a client. The key keeps other
/// programs out, but does not distinguish between its holders. `Debug` hides the key, and there is
/// no `Display`, so the key cannot be printed by accident.
#[derive(Clone)]
pub struct Key([u8; Key::BYTES]);

/// An error from parsing a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum KeyError {
    /// The string is too short or too long.
    #[error("a key has 64 hexadecimal digits, this has {0} characters")]
    Length(usize),
    /// The string contains a character that is not a hexadecimal digit.
    #[error("character {0} of the key is not a hexadecimal digit")]
    Digit(usize),
}

impl Key {
    /// Length of a key in bytes.
    pub const BYTES: usize = 32;

    /// The key used if no secret key is configured. Because it is public, it is only for loopback
    /// addresses. [`Master`](crate::providers::Master) and [`Masters`](crate::providers::Masters)
    /// reject it for any other address.
    pub const PUBLIC: Key = Key(*b"this key is known to everybody!!");

    /// Generates a new key. `rng` must be unpredictable, for example seeded by the operating
    /// system.
    pub fn draw(rng: &mut impl RngExt) -> Key {
        Key(rng.random())
    }

    /// Parses 64 hexadecimal digits, ignoring surrounding whitespace.
    ///
    /// # Errors
    /// Returns a [`KeyError`] with the incorrect length or the position of the invalid character.
    /// The error does not include the input, which may be secret.
    pub fn from_hex(text: &str) -> Result<Key, KeyError> {
        let text = text.trim();
        let length = text.chars().count();
        if length != 2 * Key::BYTES {
            return Err(KeyError::Length(length));
        }
        <[u8; Key::BYTES]>::from_hex(text).map(Key).map_err(|_| {
            let digits = text.chars().take_while(char::is_ascii_hexdigit);
            KeyError::Digit(digits.count() + 1)
        })
    }

    /// Returns the key as 64 hexadecimal digits. Store them only where no other user can read them.
    pub fn to_hex(&self) -> String {
        hex::encode(self.0)
    }

    /// Returns whether this is [`Key::PUBLIC`].
    pub fn is_public(&self) -> bool {
        self.0 == Key::PUBLIC.0
    }

    /// Computes the tag of `bytes`.
    pub fn tag(&self, bytes: &[u8]) -> Tag {
        self.tagger().tag(bytes)
    }

    /// Prepares the key for many tags.
    pub fn tagger(&self) -> Tagger {
        Tagger(self.mac(&[]))
    }

    /// Returns whether `tag` is the tag of `bytes`, in constant time.
    pub fn verifies(&self, bytes: &[u8], tag: &Tag) -> bool {
        self.mac(bytes).verify_truncated_left(tag).is_ok()
    }

    fn mac(&self, bytes: &[u8]) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("a key of 32 bytes");
        mac.chain_update(bytes)
    }
}

/// A key whose two blocks are hashed already.
pub struct Tagger(Hmac<Sha256>);

impl Tagger {
    /// See [`Key::tag`].
    pub fn tag(&self, bytes: &[u8]) -> Tag {
        let whole = self.0.clone().chain_update(bytes).finalize().into_bytes();
        let mut tag = Tag::default();
        tag.copy_from_slice(&whole[..TAG_BYTES]);
        tag
    }
}

impl fmt::Debug for Tagger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tagger")
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_public() { "Key(public)" } else { "Key(secret)" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    #[test]
    fn the_tag_is_hmac_sha256() {
        // The expected tag was computed with a different HMAC implementation.
        let key = Key::from_hex(&"0b".repeat(32)).unwrap();
        let hex = hex::encode(key.tag(b"Hi There"));
        assert_eq!(hex, "198a607eb44bfbc69903a0f1cf2bbdc5");
    }

    #[test]
    fn other_bytes_or_another_key_have_other_tags() {
        let mut rng = StdRng::seed_from_u64(1);
        let key = Key::draw(&mut rng);
        let other = Key::draw(&mut rng);
        let tag = key.tag(b"a");
        assert!(key.verifies(b"a", &tag));
        assert!(!key.verifies(b"b", &tag) && !other.verifies(b"a", &tag));
        assert!(!key.verifies(b"a", &Tag::default()));
    }

    #[test]
    fn is_written_and_read_as_hexadecimal_digits() {
        let key = Key::draw(&mut StdRng::seed_from_u64(2));
        let text = key.to_hex();
        assert_eq!(text.len(), 64);
        assert_eq!(Key::from_hex(&format!("{}\n", text.to_uppercase())).unwrap().to_hex(), text);
        assert_eq!(Key::from_hex(&text[1..]).unwrap_err(), KeyError::Length(63));
        assert_eq!(Key::from_hex("").unwrap_err(), KeyError::Length(0));
        let digit = format!("{}ü{}", &text[..9], &text[10..]);
        assert_eq!(Key::from_hex(&digit).unwrap_err(), KeyError::Digit(10));
    }

    #[test]
    fn debug_output_hides_the_key() {
        let key = Key::draw(&mut StdRng::seed_from_u64(3));
        assert_eq!(format!("{key:?}"), "Key(secret)");
        assert!(Key::PUBLIC.is_public() && !key.is_public());
    }
}
