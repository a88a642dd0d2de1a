//! Terms, which are additions to a request (X14, X15).
//!
//! The encoding of [`Request`] is frozen. A [`Call`] therefore carries a request and its terms:
//!
//! ```text
//!   without terms    01 request            the bytes of the request alone
//!   with terms       02 request terms      an older program reports these bytes as newer (E5)
//! ```
//! Terms change no stored data. They need [`LEVEL`] on the connection, but not in the universe.

use crate::claim::{Change, Claim};
use crate::codec::{self, CodecError};
use crate::error::Error;
use crate::filter::Filter;
use crate::keys::KeyRange;
use crate::level::Word;
use crate::ranges::RangeRead;
use crate::request::{Body, Request};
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
    /// A locking read locks only this, and not all that its mode stands for (X17).
    Claim(Claim),
    /// A commit or a prepare locks only these columns of the listed writes (X19).
    Changes(Vec<Change>),
    /// A keep-alive lets any transaction that needs the locks take them (X25).
    Idle,
    /// A request for an outcome aborts a commit that is not proposed yet (X24).
    Cancel,
    /// In a list of locks, each mode is the [text of a claim](Claim::to_text).
    ListClaims,
}

/// What the terms of one request ask for.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Terms {
    /// The read, if a term describes its ranges.
    pub read: Option<RangeRead>,
    /// See [`Term::Claim`].
    pub claim: Option<Claim>,
    /// See [`Term::Changes`].
    pub changes: Vec<Change>,
    /// See [`Term::Idle`].
    pub is_idle: bool,
    /// See [`Term::Cancel`].
    pub cancels: bool,
    /// See [`Term::ListClaims`].
    pub lists_claims: bool,
}

impl Terms {
    /// Checks the terms of a request.
    ///
    /// # Errors
    /// `InvalidArgument` if a term occurs twice or does not fit the body (X15).
    pub fn of(body: &Body, terms: Vec<Term>) -> Result<Terms, Error> {
        let mut found = Terms::default();
        let mut others = Vec::new();
        for term in terms {
            match (term, body) {
                (Term::Claim(claim), Body::Read { mode, .. })
                    if found.claim.is_none() && claim.fits(*mode) =>
                {
                    found.claim = Some(claim);
                }
                (Term::Changes(changes), _) if found.changes.is_empty() && fit(&changes, body) => {
                    found.changes = changes;
                }
                (Term::Idle, Body::KeepAlive { .. }) if !found.is_idle => found.is_idle = true,
                (Term::Cancel, Body::Resolve { .. }) if !found.cancels => found.cancels = true,
                (Term::ListClaims, Body::Locks(_)) if !found.lists_claims => {
                    found.lists_claims = true;
                }
                (term, _) => others.push(term),
            }
        }
        Ok(Terms { read: RangeRead::from_request(body, others)?, ..found })
    }
}

/// Whether the changes name only writes of the body, and each at most once.
fn fit(changes: &[Change], body: &Body) -> bool {
    let (Body::Commit { writes, .. }
    | Body::CommitStamped { writes, .. }
    | Body::CommitIfAbsent { writes, .. }
    | Body::Prepare { writes, .. }
    | Body::PrepareStamped { writes, .. }
    | Body::PrepareIfAbsent { writes, .. }) = body
    else {
        return false;
    };
    let mut is_free = vec![true; writes.len()];
    let mut named = changes.iter().flat_map(|change| &change.writes);
    !changes.is_empty()
        && named.all(|write| is_free.get_mut(*write as usize).is_some_and(std::mem::take))
}

impl Term {
    /// Whether the reply is still correct if the server does not get the term (X15).
    pub fn is_optional(&self) -> bool {
        match self {
            Term::LockPage
            | Term::Filter(_)
            | Term::Claim(_)
            | Term::Changes(_)
            | Term::Cancel
            | Term::ListClaims => true,
            Term::Backward | Term::MoreRanges(_) | Term::Idle => false,
        }
    }

    fn level(&self) -> u32 {
        // No wildcard, so that the compiler requires a level for each new variant.
        match self {
            Term::LockPage
            | Term::Backward
            | Term::MoreRanges(_)
            | Term::Filter(_)
            | Term::Claim(_)
            | Term::Changes(_)
            | Term::Idle
            | Term::Cancel
            | Term::ListClaims => LEVEL,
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

impl<T: Serialize, X: Serialize> Extended<T, X> {
    /// Encodes a message. Without extras, these are the bytes of the frozen message.
    pub fn encode(&self) -> Vec<u8> {
        if self.extras.is_empty() {
            codec::encode(&self.base)
        } else {
            codec::encode_as(VERSION, self)
        }
    }
}

impl Word for Call {
    fn level(&self) -> u32 {
        self.extras.iter().map(Term::level).fold(self.base.level(), u32::max)
    }

    fn encoded(&self) -> Vec<u8> {
        self.encode()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::claim::Columns;
    use crate::keys::Write;
    use crate::level::{TooNew, encode_for};
    use crate::request::{Age, LockMode, ReadSet};
    use crate::{GroupId, TxnId};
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

    #[test]
    fn a_term_must_fit_its_body() {
        let txn = TxnId::default();
        let age = Age::default();
        let what = ReadSet::Keys(Vec::new());
        let read = Body::Read { txn, age, holds_locks: false, mode: LockMode::Shared, what };
        let writes = vec![Write { key: "a".into(), value: None }];
        let participants = Vec::new();
        let commit =
            Body::Commit { txn, age, holds_locks: false, writes, participants, before: None };
        let reader = || Term::Claim(Claim::reader(1, Columns::NONE));
        let change =
            |writes| Term::Changes(vec![Change { path: 1, columns: Columns::ALL, writes }]);
        let fits = |body: &Body, terms| Terms::of(body, terms).is_ok();
        assert!(fits(&read, vec![reader()]) && fits(&commit, vec![change(vec![0])]));
        assert!(!fits(&read, vec![reader(), reader()]));
        assert!(!fits(&read, vec![Term::Claim(Claim::EXCLUSIVE)]));
        assert!(!fits(&read, vec![Term::Claim(Claim::APPEND)]));
        assert!(!fits(&read, vec![Term::Idle]) && !fits(&commit, vec![Term::Cancel]));
        assert!(!fits(&commit, vec![change(vec![1])]) && !fits(&commit, vec![change(vec![0, 0])]));
    }

    proptest! {
        #[test]
        fn arbitrary_terms_never_panic(terms in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = Call::decode(&[codec::encode_as(VERSION, &request()), terms].concat());
        }
    }
}
