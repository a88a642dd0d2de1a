//! Terms, which are additions to a request (X14, X15).
//!
//! The encoding of [`Request`] is frozen. A [`Call`] therefore carries a request and its terms:
//!
//! ```text
//!   without terms    01 request            the bytes of the request alone
//!   with terms       02 request terms      an older program reports these bytes as newer (E5)
//! ```
//! Terms change no stored data. They need [`LEVEL`] on the connection, but not in the universe.

use crate::codec::{self, CodecError};
use crate::error::Error;
use crate::filter::Filter;
use crate::keys::KeyRange;
use crate::level::Word;
use crate::request::Request;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The level that a server needs to read terms.
pub const LEVEL: u32 = 5;

/// The first byte of a message with extras.
const VERSION: u8 = 2;

/// A frozen message and its additions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Extended<T, X> {
    base: T,
    extras: Vec<X>,
}

/// A request and its terms.
pub type Call = Extended<Request, Term>;

/// An addition to a request. Each term may occur once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Term {
    /// A locking read of a range locks only up to the last row of a full page (X21).
    LockPage,
    /// A read of a range returns its last rows, in descending order (R7).
    Backward,
    /// A read of a range also covers these ranges, which follow it in ascending order (R8).
    MoreRanges(Vec<KeyRange>),
    /// A snapshot's page may lack the rows that fail this filter (R9).
    Filter(Filter),
}

impl Term {
    /// Whether the reply is still correct if the server does not get the term (X15).
    pub fn is_optional(&self) -> bool {
        match self {
            Term::LockPage | Term::Filter(_) => true,
            Term::Backward | Term::MoreRanges(_) => false,
        }
    }

    fn level(&self) -> u32 {
        // No wildcard, so that the compiler requires a level for each new variant.
        match self {
            Term::LockPage | Term::Backward | Term::MoreRanges(_) | Term::Filter(_) => LEVEL,
        }
    }
}

/// The error for terms that a server or a transport does not support.
pub fn unsupported() -> Error {
    Error::FailedPrecondition(format!("this request needs level {LEVEL}: upgrade the server"))
}

impl<T, X> Extended<T, X> {
    /// Adds extras to a message.
    pub fn new(base: T, extras: Vec<X>) -> Extended<T, X> {
        Extended { base, extras }
    }

    /// The frozen message.
    pub fn base(&self) -> &T {
        &self.base
    }

    /// The additions.
    pub fn extras(&self) -> &[X] {
        &self.extras
    }

    /// Returns the frozen message and its additions.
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
    /// Returns [`CodecError`] if [`Word::encoded`] has not written the bytes.
    pub fn decode(bytes: &[u8]) -> Result<Extended<T, X>, CodecError> {
        if bytes.first() != Some(&VERSION) {
            return codec::decode::<T>(bytes).map(Extended::from);
        }
        let (base, extras) = codec::decode_as(VERSION, bytes)?;
        Ok(Extended { base, extras })
    }
}

impl Word for Call {
    fn level(&self) -> u32 {
        self.extras.iter().map(Term::level).fold(self.base.level(), u32::max)
    }

    fn encoded(&self) -> Vec<u8> {
        if self.extras.is_empty() { self.base.encoded() } else { codec::encode_as(VERSION, self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::GroupId;
    use crate::level::{TooNew, encode_for};
    use crate::request::Body;
    use proptest::prelude::*;
    use truetime::Timestamp;

    fn request() -> Request {
        let deadline = Timestamp::from_micros(7);
        Request { group: GroupId(3), generation: 2, ballot: None, deadline, body: Body::Status }
    }

    #[test]
    fn a_call_without_terms_has_the_bytes_of_its_request() {
        let bytes = codec::encode(&request());
        assert_eq!(encode_for(&Call::from(request()), 1).as_ref(), Ok(&bytes));
        assert_eq!(Call::decode(&bytes), Ok(request().into()));
    }

    #[test]
    fn an_older_program_reports_terms_as_newer() {
        let call = Call::new(request(), vec![Term::Backward]);
        assert_eq!(encode_for(&call, 4), Err(TooNew { needs: 5, reads: 4 }));
        let bytes = encode_for(&call, 5).unwrap();
        assert_eq!(Call::decode(&bytes), Ok(call));
        assert!(codec::decode::<Request>(&bytes).unwrap_err().is_newer());
        let unknown_term = [&bytes[..bytes.len() - 1], &[99]].concat();
        assert!(Call::decode(&unknown_term).unwrap_err().is_newer());
    }

    proptest! {
        #[test]
        fn arbitrary_terms_never_panic(terms in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = Call::decode(&[codec::encode_as(VERSION, &request()), terms].concat());
        }
    }
}
