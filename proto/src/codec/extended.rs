//! Messages that have grown since their first level.
//!
//! ```text
//!   without extras    01 message           the bytes of the message alone
//!   with extras       02 message extras    an older program reports these bytes as newer (E5)
//! ```

use crate::codec::{self, CodecError};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The first byte of a message with extras.
const VERSION: u8 = 2;

/// A message and its additions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Extended<T, X> {
    base: T,
    extras: Vec<X>,
}

impl<T, X> Extended<T, X> {
    /// Adds extras to a message.
    pub fn new(base: T, extras: Vec<X>) -> Extended<T, X> {
        Extended { base, extras }
    }

    /// Returns the message and its additions.
    pub fn into_parts(self) -> (T, Vec<X>) {
        (self.base, self.extras)
    }
}

impl<T, X> From<T> for Extended<T, X> {
    fn from(base: T) -> Extended<T, X> {
        Extended::new(base, Vec::new())
    }
}

impl<T: DeserializeOwned, X: DeserializeOwned> Extended<T, X> {
    /// Decodes a message with or without extras.
    ///
    /// # Errors
    /// Returns [`CodecError`] if [`encode`](Self::encode) has not written the bytes.
    pub fn decode(bytes: &[u8]) -> Result<Extended<T, X>, CodecError> {
        if bytes.first() != Some(&VERSION) {
            return codec::decode::<T>(bytes).map(Extended::from);
        }
        let (base, extras) = codec::decode_as(VERSION, bytes)?;
        Ok(Extended { base, extras })
    }
}

impl<T: Serialize, X: Serialize> Extended<T, X> {
    /// Encodes a message. Without extras, these are the bytes of the message.
    pub fn encode(&self) -> Vec<u8> {
        if self.extras.is_empty() {
            codec::encode(&self.base)
        } else {
            codec::encode_as(VERSION, self)
        }
    }
}
