//! The protocol between time daemons and time masters: one datagram in each direction.
//!
//! A request is the same size as an answer, so that a master cannot be used to amplify traffic to a
//! forged source address. All datagrams have the following layout, with little-endian integers:
//!
//! | bytes | field | in a request | in an answer |
//! |---|---|---|---|
//! | 0–3 | magic | `MTIM` | `MTIM` |
//! | 4 | version | 1 | 1 |
//! | 5 | form | 0: request | 1: time, 2: no time, 3: too many requests |
//! | 6 | kind of master | 0 | 1: GPS, 2: atomic |
//! | 7 | reserved | 0 | 0 |
//! | 8–15 | request id, random | r | the same r |
//! | 16–23 | `earliest`, in nanoseconds since the epoch | 0 | only with form 1, else 0 |
//! | 24–31 | `latest`, in nanoseconds since the epoch | 0 | only with form 1, else 0 |
//! | 32–35 | CRC-32 of bytes 0–31 | | |
//! | 36–51 | [`Tag`] of bytes 0–35 | | |
//!
//! The checksum only distinguishes a damaged datagram from a forged one; it is the tag that
//! prevents forgery. The random request id makes it possible to detect replayed answers. Each
//! message has exactly one encoding, because unused fields must be zero.

use crate::daemon::MasterKind;
use crate::key::{Key, TAG_BYTES, Tag};
use thiserror::Error;

/// Length of a datagram in either direction.
pub const DATAGRAM_BYTES: usize = TAG_AT + TAG_BYTES;

const MAGIC: [u8; 4] = *b"MTIM";
const VERSION: u8 = 1;
const CHECKSUM_AT: usize = 32;
const TAG_AT: usize = CHECKSUM_AT + 4;

const REQUEST: u8 = 0;
const TIME: u8 = 1;
const NO_TIME: u8 = 2;
const REFUSED: u8 = 3;

/// An encoded datagram.
pub type Datagram = [u8; DATAGRAM_BYTES];

/// A request for the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// A random request id, which the answer echoes.
    pub id: u64,
}

/// A master's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The request id.
    pub id: u64,
    /// The master's time source.
    pub kind: MasterKind,
    /// The time, or why there is none.
    pub content: Content,
}

/// The content of an [`Answer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// An interval that contained absolute time at some instant after the request arrived and
    /// before the answer was sent. Invariant: `earliest_ns ≤ latest_ns`, checked when decoding.
    Time {
        /// The beginning of the interval, in nanoseconds since the epoch.
        earliest_ns: u64,
        /// The end of the interval, in nanoseconds since the epoch.
        latest_ns: u64,
    },
    /// The master does not know the time.
    NoTime,
    /// Too many requests have come from the client's address.
    Refused,
}

/// Why a datagram is invalid. The variants are listed in the order in which they are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The length is wrong.
    #[error("{0} bytes instead of {DATAGRAM_BYTES}")]
    Length(usize),
    /// The datagram does not belong to this protocol.
    #[error("not a datagram of a time master")]
    Magic,
    /// The version is not supported.
    #[error("unsupported version {0}; expected {VERSION}")]
    Version(u8),
    /// The datagram was damaged in transit.
    #[error("damaged: the checksum is wrong")]
    Checksum,
    /// The datagram was authenticated with a different key, or not at all.
    #[error("forged, or made with another key")]
    Forged,
    /// The tag is valid, but a field has an unexpected value.
    #[error("invalid: {0}")]
    Nonsense(&'static str),
}

impl Request {
    /// Encodes the request.
    pub fn encode(&self, key: &Key) -> Datagram {
        Body { form: REQUEST, kind: 0, id: self.id, earliest_ns: 0, latest_ns: 0 }.encode(key)
    }

    /// Decodes a request.
    ///
    /// # Errors
    /// Returns [`DecodeError`] if `bytes` is not a request authenticated with `key`.
    pub fn decode(bytes: &[u8], key: &Key) -> Result<Request, DecodeError> {
        let body = Body::decode(bytes, key)?;
        if body.form != REQUEST {
            return Err(DecodeError::Nonsense("an answer instead of a request"));
        }
        if body.kind != 0 {
            return Err(DecodeError::Nonsense("a request with a kind of master"));
        }
        body.without_time()?;
        Ok(Request { id: body.id })
    }
}

impl Answer {
    /// Encodes the answer.
    pub fn encode(&self, key: &Key) -> Datagram {
        let kind = match self.kind {
            MasterKind::Gps => 1,
            MasterKind::Atomic => 2,
        };
        let (form, earliest_ns, latest_ns) = match self.content {
            Content::Time { earliest_ns, latest_ns } => (TIME, earliest_ns, latest_ns),
            Content::NoTime => (NO_TIME, 0, 0),
            Content::Refused => (REFUSED, 0, 0),
        };
        Body { form, kind, id: self.id, earliest_ns, latest_ns }.encode(key)
    }

    /// Decodes an answer.
    ///
    /// # Errors
    /// Returns [`DecodeError`] if `bytes` is not an answer authenticated with `key`.
    pub fn decode(bytes: &[u8], key: &Key) -> Result<Answer, DecodeError> {
        let body = Body::decode(bytes, key)?;
        let content = match body.form {
            TIME if body.earliest_ns > body.latest_ns => {
                return Err(DecodeError::Nonsense("earliest is later than latest"));
            }
            TIME => Content::Time { earliest_ns: body.earliest_ns, latest_ns: body.latest_ns },
            NO_TIME => body.without_time().map(|()| Content::NoTime)?,
            REFUSED => body.without_time().map(|()| Content::Refused)?,
            REQUEST => {
                return Err(DecodeError::Nonsense("a request instead of an answer"));
            }
            _ => return Err(DecodeError::Nonsense("unknown form")),
        };
        let kind = match body.kind {
            1 => MasterKind::Gps,
            2 => MasterKind::Atomic,
            _ => return Err(DecodeError::Nonsense("unknown kind of master")),
        };
        Ok(Answer { id: body.id, kind, content })
    }
}

/// The fields between the version and the checksum.
struct Body {
    form: u8,
    kind: u8,
    id: u64,
    earliest_ns: u64,
    latest_ns: u64,
}

impl Body {
    fn encode(&self, key: &Key) -> Datagram {
        let mut datagram = [0; DATAGRAM_BYTES];
        datagram[0..4].copy_from_slice(&MAGIC);
        datagram[4..7].copy_from_slice(&[VERSION, self.form, self.kind]);
        datagram[8..16].copy_from_slice(&self.id.to_le_bytes());
        datagram[16..24].copy_from_slice(&self.earliest_ns.to_le_bytes());
        datagram[24..32].copy_from_slice(&self.latest_ns.to_le_bytes());
        let checksum = crc32fast::hash(&datagram[..CHECKSUM_AT]);
        datagram[CHECKSUM_AT..TAG_AT].copy_from_slice(&checksum.to_le_bytes());
        let tag = key.tag(&datagram[..TAG_AT]);
        datagram[TAG_AT..].copy_from_slice(&tag);
        datagram
    }

    fn decode(bytes: &[u8], key: &Key) -> Result<Body, DecodeError> {
        let datagram: &Datagram = bytes.try_into().map_err(|_| DecodeError::Length(bytes.len()))?;
        if datagram[0..4] != MAGIC {
            return Err(DecodeError::Magic);
        }
        if datagram[4] != VERSION {
            return Err(DecodeError::Version(datagram[4]));
        }
        let checksum = crc32fast::hash(&datagram[..CHECKSUM_AT]);
        if datagram[CHECKSUM_AT..TAG_AT] != checksum.to_le_bytes() {
            return Err(DecodeError::Checksum);
        }
        let tag: Tag = array(datagram, TAG_AT);
        if !key.verifies(&datagram[..TAG_AT], &tag) {
            return Err(DecodeError::Forged);
        }
        if datagram[7] != 0 {
            return Err(DecodeError::Nonsense("a reserved field that is not zero"));
        }
        Ok(Body {
            form: datagram[5],
            kind: datagram[6],
            id: u64::from_le_bytes(array(datagram, 8)),
            earliest_ns: u64::from_le_bytes(array(datagram, 16)),
            latest_ns: u64::from_le_bytes(array(datagram, 24)),
        })
    }

    fn without_time(&self) -> Result<(), DecodeError> {
        if (self.earliest_ns, self.latest_ns) != (0, 0) {
            return Err(DecodeError::Nonsense("an unexpected time"));
        }
        Ok(())
    }
}

/// Copies `N` bytes, starting at index `at`. The datagram must be long enough.
fn array<const N: usize>(datagram: &Datagram, at: usize) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.copy_from_slice(&datagram[at..at + N]);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = Key::PUBLIC;

    fn answers() -> [Answer; 4] {
        let time = Content::Time { earliest_ns: 1_700_000_000_000_000_000, latest_ns: u64::MAX };
        let instant = Content::Time { earliest_ns: 7, latest_ns: 7 };
        [
            Answer { id: 1, kind: MasterKind::Gps, content: time },
            Answer { id: u64::MAX, kind: MasterKind::Atomic, content: instant },
            Answer { id: 0, kind: MasterKind::Gps, content: Content::NoTime },
            Answer { id: 2, kind: MasterKind::Atomic, content: Content::Refused },
        ]
    }

    /// Sets one byte, and computes a new checksum and tag.
    fn sealed(mut datagram: Datagram, at: usize, byte: u8) -> Datagram {
        datagram[at] = byte;
        let checksum = crc32fast::hash(&datagram[..CHECKSUM_AT]);
        datagram[CHECKSUM_AT..TAG_AT].copy_from_slice(&checksum.to_le_bytes());
        let tag = KEY.tag(&datagram[..TAG_AT]);
        datagram[TAG_AT..].copy_from_slice(&tag);
        datagram
    }

    #[test]
    fn encoded_datagrams_can_be_decoded() {
        let request = Request { id: 0x0123_4567_89ab_cdef };
        assert_eq!(Request::decode(&request.encode(&KEY), &KEY), Ok(request));
        for answer in answers() {
            assert_eq!(Answer::decode(&answer.encode(&KEY), &KEY), Ok(answer));
        }
    }

    #[test]
    fn the_layout_is_stable() {
        let content = Content::Time { earliest_ns: 0x0102, latest_ns: 0x0304 };
        let datagram = Answer { id: 0x0506, kind: MasterKind::Atomic, content }.encode(&KEY);
        let hex = hex::encode(datagram);
        let body = "4d54494d01010200060500000000000002010000000000000403000000000000";
        assert_eq!(hex[..64], *body);
        assert_eq!(hex.len(), 104);
    }

    #[test]
    fn a_datagram_is_refused_for_its_first_error() {
        let good = Request { id: 9 }.encode(&KEY);
        let refused = |datagram: Datagram| Request::decode(&datagram, &KEY).unwrap_err();
        let with = |at: usize, byte: u8| {
            let mut datagram = good;
            datagram[at] = byte;
            datagram
        };
        assert_eq!(Request::decode(&good[1..], &KEY), Err(DecodeError::Length(51)));
        assert_eq!(Request::decode(&[], &KEY), Err(DecodeError::Length(0)));
        assert_eq!(refused(with(0, b'N')), DecodeError::Magic);
        assert_eq!(refused(with(4, 2)), DecodeError::Version(2));
        assert_eq!(refused(with(8, 0)), DecodeError::Checksum);
        assert_eq!(refused(with(DATAGRAM_BYTES - 1, !good[51])), DecodeError::Forged);
        let other = Key::from_hex(&"ab".repeat(32)).unwrap();
        assert_eq!(Request::decode(&good, &other), Err(DecodeError::Forged));
    }

    #[test]
    fn invalid_answers_with_the_right_key_are_refused() {
        let request = Request { id: 9 }.encode(&KEY);
        let [time, _, no_time, _] = answers().map(|answer| answer.encode(&KEY));
        let nonsense = |result: Result<(), DecodeError>| {
            assert!(matches!(result, Err(DecodeError::Nonsense(_))), "{result:?}");
        };
        for datagram in [time, sealed(request, 6, 1), sealed(request, 7, 1), sealed(request, 16, 1)]
        {
            nonsense(Request::decode(&datagram, &KEY).map(drop));
        }
        let inverted = sealed(sealed(time, 31, 0), 30, 0);
        for datagram in [
            request,
            inverted,
            sealed(time, 5, 4),
            sealed(time, 6, 0),
            sealed(time, 6, 3),
            sealed(time, 7, 1),
            sealed(no_time, 24, 1),
        ] {
            nonsense(Answer::decode(&datagram, &KEY).map(drop));
        }
    }
}
