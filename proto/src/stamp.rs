//! Stamps: placeholders in written keys and values for the commit timestamp (C3).
//!
//! ```text
//!   buffered   … any 8 bytes …          … tag any 8 bytes …
//!   stored     …  timestamp  …          … tag  timestamp  …
//!                 ▲ place in a value          ▲ place in a key: IN_KEY + offset
//! ```
//! In a value, the timestamp is an i64 in microseconds, little endian. In a key, it is encoded like
//! a TIMESTAMP key column, and the preceding [tag](crate::directory) says whether the column is
//! ascending or `DESC`.
//!
//! The coordinator fills in the stamps in its own writes before it proposes the commit record, so
//! that record contains no stamps. A participant logs its stamps with the prepare record, and fills
//! them in when it applies the decision.
//!
//! Groups lock the written keys before the commit timestamp is chosen. The final value of a stamped
//! key is still unknown at that point, so the group locks the range of all its possible values
//! ([`span`]).

use crate::directory::{TAG_NANOS, TAG_TIMESTAMP};
use crate::error::Error;
use crate::keys::{Key, KeyRange, Span, Value, Write, prefix_end};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// The maximum number of stamps per write.
pub const PLACES_MAX: usize = 1_024;
/// A flag added to a stamp's byte offset to indicate that the offset refers to the key, not the
/// value.
pub const IN_KEY: u32 = 1 << 31;

/// The size of a timestamp in bytes.
const WIDTH: usize = 8;

/// The stamps in one write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamps {
    /// The index of the write within its request.
    pub write: u32,
    /// The byte offsets at which the commit timestamp is written. Offsets into the value come
    /// first, ascending and without overlap. Offsets into the key follow, each with [`IN_KEY`]
    /// added.
    pub places: Vec<u32>,
}

/// Splits `places` into value offsets and key offsets.
fn split(places: &[u32]) -> (&[u32], impl Iterator<Item = usize>) {
    let first = places.iter().position(|place| *place >= IN_KEY);
    let (value, key) = places.split_at(first.unwrap_or(places.len()));
    (value, key.iter().map(|place| (*place & !IN_KEY) as usize))
}

/// Whether any offset in `places` refers to the key.
pub fn is_in_key(places: &[u32]) -> bool {
    places.last().is_some_and(|place| *place >= IN_KEY)
}

/// Checks the stamp offsets (`places`) of one write.
///
/// # Errors
/// Returns `InvalidArgument` if there are too many offsets, if they are out of order, or if one
/// does not point to a valid position in the value or key.
pub fn check_places(key: &[u8], value: Option<&Value>, places: &[u32]) -> Result<(), Error> {
    let refused = |message: String| Err(Error::InvalidArgument(message));
    if places.len() > PLACES_MAX {
        let count = places.len();
        return refused(format!(
            "a write has {count} places for the commit timestamp; it may have {PLACES_MAX}"
        ));
    }
    if !places.is_sorted_by_key(|place| *place >= IN_KEY) {
        return refused(
            "the places for the commit timestamp in a value must come before those in the key"
                .into(),
        );
    }
    let (in_value, in_key) = split(places);
    let length = value.map_or(0, |value| value.len());
    let mut free = 0;
    for place in in_value.iter().map(|place| *place as usize) {
        if place + WIDTH > length {
            return refused(format!(
                "a value of {length} bytes has no room for the commit timestamp at byte {place}"
            ));
        }
        if place < free {
            return refused(format!(
                "the places for the commit timestamp must be in order and {WIDTH} bytes apart; \
                 byte {place} is not"
            ));
        }
        free = place + WIDTH;
    }
    free = 0;
    for place in in_key {
        let tag = place.checked_sub(1).and_then(|tag| key.get(tag));
        let tags = [TAG_TIMESTAMP, !TAG_TIMESTAMP, TAG_NANOS, !TAG_NANOS];
        let is_timestamp = tag.is_some_and(|tag| tags.contains(tag));
        if value.is_none() || !is_timestamp || place <= free || place + WIDTH > key.len() {
            return refused(format!(
                "a key of {} bytes has no place for the commit timestamp at byte {place}",
                key.len()
            ));
        }
        free = place + WIDTH;
    }
    Ok(())
}

/// Validates a request's stamps.
///
/// # Errors
/// Returns `InvalidArgument` if the stamps are not in the same order as the writes, refer to a
/// nonexistent write, or do not fit their write's key or value.
pub fn check(writes: &[Write], stamps: &[Stamps]) -> Result<(), Error> {
    let mut rest = writes.iter().enumerate();
    for Stamps { write, places } in stamps {
        let Some((_, stamped)) = rest.find(|(index, _)| *index == *write as usize) else {
            let count = writes.len();
            return Err(Error::InvalidArgument(format!(
                "the stamps of write {write} of {count} are not in order, or it does not exist"
            )));
        };
        check_places(&stamped.key, stamped.value.as_ref(), places)?;
    }
    Ok(())
}

/// Puts the commit timestamp `at` into the writes. The stamps must have passed [`check`].
pub fn fill(writes: &mut [Write], stamps: &[Stamps], at: Timestamp) {
    for Stamps { write, places } in stamps {
        let write = writes.get_mut(*write as usize);
        let write = write.expect("C3: stamps are checked when their request arrives");
        write.key = key_at(&write.key, places, at);
        let (in_value, _) = split(places);
        if let Some(value) = write.value.as_mut().filter(|_| !in_value.is_empty()) {
            let mut bytes = Vec::from(std::mem::take(value));
            for place in in_value.iter().map(|place| *place as usize) {
                bytes[place..place + WIDTH].copy_from_slice(&at.micros().to_le_bytes());
            }
            *value = Value::from(bytes);
        }
    }
}

/// Returns the key with the commit timestamp `at` filled in. `places` must have passed
/// [`check_places`].
pub fn key_at(key: &Key, places: &[u32], at: Timestamp) -> Key {
    if !is_in_key(places) {
        return key.clone();
    }
    let mut bytes = key.to_vec();
    for place in split(places).1 {
        let part = part(bytes[place - 1], at);
        bytes[place..place + WIDTH].copy_from_slice(&part);
    }
    Key::from(bytes)
}

/// Encodes a timestamp for a key. `tag` says whether the column is ascending or `DESC`.
fn part(tag: u8, at: Timestamp) -> [u8; WIDTH] {
    let ascending = at.micros() ^ (1 << 63);
    if tag < 0x80 { ascending.to_be_bytes() } else { (!ascending).to_be_bytes() }
}

/// Returns a span that covers every value that `key` can take if the commit timestamp is `from` or
/// later. `places` must have passed [`check_places`].
pub fn span(key: &Key, places: &[u32], from: Timestamp) -> Span {
    let Some(place) = split(places).1.next() else { return Span::Key(key.clone()) };
    let before = &key[..place];
    let tag = key[place - 1];
    let first = [before, &part(tag, from)].concat();
    Span::Range(match tag {
        ..0x80 => KeyRange { start: Key::from(first), end: prefix_end(before) },
        _ => KeyRange { start: Key::copy_from_slice(before), end: prefix_end(&first) },
    })
}

/// Like [`span`], for every key that a request writes.
pub fn spans<'w>(
    writes: &'w [Write],
    stamps: &'w [Stamps],
    from: Timestamp,
) -> impl Iterator<Item = Span> + 'w {
    let mut stamps = stamps.iter().peekable();
    writes.iter().zip(0_u32..).map(move |(write, index)| {
        let stamps = stamps.next_if(|stamps| stamps.write == index);
        span(&write.key, stamps.map_or(&[][..], |stamps| &stamps.places[..]), from)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(value: Option<&'static [u8]>) -> Write {
        Write { key: Key::from_static(b"k"), value: value.map(Value::from_static) }
    }

    fn stamps(write: u32, places: &[u32]) -> Stamps {
        Stamps { write, places: places.to_vec() }
    }

    #[test]
    fn timestamps_replace_the_bytes_at_their_places() {
        let text = b"0123456789abcdefghij";
        let mut writes = vec![write(Some(text)), write(None), write(Some(text))];
        let stamps = [stamps(0, &[12]), stamps(2, &[0, 9])];
        assert_eq!(check(&writes, &stamps), Ok(()));
        fill(&mut writes, &stamps, Timestamp::from_micros(0x0102_0304));
        let stamp = &[4, 3, 2, 1, 0, 0, 0, 0][..];
        let value = |n: usize| writes[n].value.clone().unwrap_or_default();
        assert_eq!(value(0), [&text[..12], stamp].concat());
        assert_eq!(writes[1].value, None);
        assert_eq!(value(2), [stamp, b"8", stamp, b"hij"].concat());
    }

    /// A key with one byte, an ascending and a descending timestamp, and one more byte.
    fn events(ascending: u64, descending: u64) -> Key {
        let ascending = (ascending ^ (1 << 63)).to_be_bytes();
        let descending = (!(descending ^ (1 << 63))).to_be_bytes();
        let parts = [&b"e"[..], &[TAG_TIMESTAMP], &ascending, &[!TAG_TIMESTAMP], &descending, b"z"];
        Key::from(parts.concat())
    }

    #[test]
    fn timestamps_replace_parts_of_keys() {
        let mut writes = [Write { key: events(1, 1), value: Some(Value::from_static(&[0; 9])) }];
        let stamps = [stamps(0, &[1, IN_KEY + 2, IN_KEY + 11])];
        assert_eq!(check(&writes, &stamps), Ok(()));
        fill(&mut writes, &stamps, Timestamp::from_micros(77));
        assert_eq!(writes[0].key, events(77, 77));
        assert_eq!(writes[0].value.as_deref(), Some(&[0, 77, 0, 0, 0, 0, 0, 0, 0][..]));
    }

    #[test]
    fn the_span_has_every_key_from_a_timestamp_on() {
        let write = Write { key: events(5, 5), value: Some(Value::new()) };
        let from = Timestamp::from_micros(1_000);
        type KeyAt = fn(u64) -> Key;
        let cases: [(Vec<u32>, KeyAt); 3] = [
            (vec![IN_KEY + 2], |at| events(at, 5)),
            (vec![IN_KEY + 11], |at| events(5, at)),
            (vec![IN_KEY + 2, IN_KEY + 11], |at| events(at, at)),
        ];
        for (places, at) in cases {
            let Span::Range(range) = span(&write.key, &places, from) else { panic!("{places:?}") };
            for (micros, inside) in [(5, false), (999, false), (1_000, true), (1 << 50, true)] {
                assert_eq!(range.contains(&at(micros)), inside, "{places:?} at {micros}");
                let key = key_at(&write.key, &places, Timestamp::from_micros(micros));
                assert_eq!(key, at(micros));
            }
        }
        let plain = Write { key: events(5, 5), value: None };
        let writes = [plain.clone(), write.clone(), plain];
        let found: Vec<Span> = spans(&writes, &[stamps(1, &[IN_KEY + 2])], from).collect();
        let key = Span::Key(events(5, 5));
        assert_eq!(found, [key.clone(), span(&write.key, &[IN_KEY + 2], from), key]);
    }

    #[test]
    fn stamps_that_do_not_fit_are_refused() {
        let writes = [write(Some(&[0; 20])), write(None), write(Some(&[0; 20]))];
        let many: Vec<u32> = (0..=PLACES_MAX as u32).collect();
        for (wrong, why) in [
            (vec![stamps(0, &[13])], "no room"),
            (vec![stamps(0, &[IN_KEY - 1])], "no room"),
            (vec![stamps(1, &[0])], "a value of 0 bytes"),
            (vec![stamps(0, &[8, 0])], "in order"),
            (vec![stamps(0, &[0, 7])], "in order"),
            (vec![stamps(0, &[3, 3])], "in order"),
            (vec![stamps(0, &many)], "1025 places"),
            (vec![stamps(3, &[0])], "write 3 of 3"),
            (vec![stamps(2, &[0]), stamps(0, &[0])], "write 0 of 3"),
            (vec![stamps(0, &[0]), stamps(0, &[8])], "write 0 of 3"),
            (vec![stamps(0, &[IN_KEY])], "a key of 1 bytes"),
            (vec![stamps(0, &[IN_KEY + 1])], "a key of 1 bytes"),
            (vec![stamps(0, &[u32::MAX])], "a key of 1 bytes"),
            (vec![stamps(0, &[IN_KEY, 0])], "must come before"),
            (vec![stamps(0, &[IN_KEY + 2, 11])], "must come before"),
        ] {
            let Err(Error::InvalidArgument(what)) = check(&writes, &wrong) else {
                panic!("accepted: {wrong:?}");
            };
            assert!(what.contains(why), "{what}");
        }
        let key = events(5, 5);
        for place in [0, 1, 3, 10, 12, 19, 20] {
            assert!(check_places(&key, Some(&Value::new()), &[IN_KEY + place]).is_err(), "{place}");
        }
        assert!(check_places(&key, None, &[IN_KEY + 2]).is_err(), "a deletion");
    }
}
