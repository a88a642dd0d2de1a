//! Finds a key's directory (S2) from the key's bytes alone, without a schema.
//!
//! A key consists of `table:u32 count:u8` followed by `count` parts. The key of an interleaved row
//! continues with `table:u32` and more parts for each interleaved table. A part is a tag followed
//! by a value. The tag determines the length of a fixed-size value, while strings and byte strings
//! end with `00 01`. The bytes of a `DESC` part are inverted, so its tag has the high bit set. The
//! `tables` crate writes keys and documents how their values sort.
//!
//! Starting with level 3, the tag `0x20 + n` denotes an n-byte value of any type. This lets a
//! server split keys that contain types it does not know.
//!
//! In every database except `main`, keys begin with a four-byte prefix whose first byte has the
//! high bit set. The rest of the key has the format described above. The catalog of such a database
//! forms a single directory.

/// The tag for NULL, which has no value bytes.
pub const TAG_NULL: u8 = 0x02;
/// The tag for a one-byte BOOL.
pub const TAG_BOOL: u8 = 0x05;
/// The tag for an eight-byte INT64.
pub const TAG_INT64: u8 = 0x08;
/// The tag for an eight-byte FLOAT64.
pub const TAG_FLOAT64: u8 = 0x0a;
/// The tag for a STRING, which is terminated by `00 01`.
pub const TAG_STRING: u8 = 0x10;
/// The tag for BYTES, which are terminated by `00 01`.
pub const TAG_BYTES: u8 = 0x12;
/// The tag for a four-byte DATE.
pub const TAG_DATE: u8 = 0x14;
/// The tag for an eight-byte TIMESTAMP.
pub const TAG_TIMESTAMP: u8 = 0x16;

/// The tag for a four-byte FLOAT32 (level 3).
pub const TAG_FLOAT32: u8 = TAG_SIZED + 4;
/// The tag for a TIMESTAMP with nanoseconds (level 5): microseconds as above, then two bytes.
pub const TAG_NANOS: u8 = TAG_SIZED + 10;
/// The table id under which each database keeps the records of its change streams (level 5).
pub const STREAMS_TABLE: u32 = 0x7fff_ffff;
/// The tag for a 16-byte NUMERIC or UUID (level 3). The column type determines which.
pub const TAG_16_BYTES: u8 = TAG_SIZED + 16;

/// The base tag for other fixed-size types. Their tag is this number plus the value's size in
/// bytes.
const TAG_SIZED: u8 = 0x20;

/// Returns whether `key` belongs to a catalog, or to another row that no table has.
pub fn is_of_system(key: &[u8]) -> bool {
    let prefix = if key.first().is_some_and(|first| *first >= 0x80) { 4 } else { 0 };
    key.get(prefix..).is_some_and(|rest| rest.starts_with(&crate::layout::ROOT_PREFIX))
}

/// Returns the directory of `key`. This is its root row's key, which is a prefix of the key of
/// every row interleaved in that row. For a catalog key in a database other than `main`, returns
/// the catalog prefix. Returns `None` if `key` has no directory, as is the case for some range
/// bounds.
pub fn directory_of(key: &[u8]) -> Option<&[u8]> {
    let prefix = if key.first().is_some_and(|first| *first >= 0x80) { 4 } else { 0 };
    let count = prefix + 4;
    if prefix > 0 && key.get(prefix..count)? == [0; 4] {
        return Some(&key[..count]);
    }
    let mut length = count + 1;
    let count = *key.get(count)?;
    for _ in 0..count {
        length += part_length(&key[length..])?;
    }
    Some(&key[..length])
}

/// Whether a key lies among the records of change streams.
pub fn is_of_streams(key: &[u8]) -> bool {
    let prefix = if key.first().is_some_and(|first| *first >= 0x80) { 4 } else { 0 };
    key.get(prefix..).is_some_and(|rest| rest.starts_with(&STREAMS_TABLE.to_be_bytes()))
}

/// The first number of the chunks of a commit that has fixed its coordinator (Z25).
pub fn first_chunk_of(coordinator: crate::GroupId) -> u64 {
    (u64::from(coordinator.0) + 1) << 32
}

/// Whether a key is that of such a chunk. Its last part, an INT64, is the chunk's number.
pub fn names_coordinator(key: &[u8]) -> bool {
    let Some([TAG_INT64, number @ ..]) = key.last_chunk::<9>() else { return false };
    is_of_streams(key) && u64::from_be_bytes(*number) >= 1 << 63 | 1 << 32
}

/// Returns the length of the key part at the start of `bytes`, including the tag. Returns `None` if
/// the part is incomplete or its tag is unknown.
#[inline]
pub fn part_length(bytes: &[u8]) -> Option<usize> {
    let tag = *bytes.first()?;
    let (tag, inversion) = if tag < 0x80 { (tag, 0x00) } else { (!tag, 0xff) };
    let length = match tag {
        TAG_NULL => 1,
        TAG_BOOL => 2,
        TAG_DATE => 5,
        TAG_INT64 | TAG_FLOAT64 | TAG_TIMESTAMP => 9,
        TAG_STRING | TAG_BYTES => terminated_length(bytes, inversion)?,
        TAG_SIZED.. => 1 + usize::from(tag - TAG_SIZED),
        _ => return None,
    };
    (length <= bytes.len()).then_some(length)
}

/// Returns the length of a part terminated by `00 01`. A `00` byte inside the part is escaped as
/// `00 FF`.
fn terminated_length(bytes: &[u8], inversion: u8) -> Option<usize> {
    let mut at = 1;
    loop {
        if *bytes.get(at)? ^ inversion != 0x00 {
            at += 1;
        } else if *bytes.get(at + 1)? ^ inversion == 0x01 {
            return Some(at + 2);
        } else {
            at += 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_is_in_the_directory_of_its_root_row() {
        let root = [0, 0, 0, 7, 2, TAG_BOOL, 1, TAG_STRING, b'a', 0, 0xff, 0, 1];
        let child = [&root[..], &[0, 0, 0, 8, TAG_NULL]].concat();
        assert_eq!(directory_of(&child), Some(&root[..]));
        assert_eq!(directory_of(&root), Some(&root[..]));
        assert_eq!(directory_of(&root[..root.len() - 1]), None);
    }

    #[test]
    fn the_keys_of_other_databases_have_a_prefix() {
        let prefix = [0x80, 0, 0, 3];
        let row = [&prefix[..], &[0, 0, 0, 7, 1, TAG_BOOL, 1]].concat();
        let child = [&row[..], &[0, 0, 0, 8, TAG_NULL]].concat();
        assert_eq!(directory_of(&child), Some(&row[..]));
        assert_eq!(directory_of(&row[..row.len() - 1]), None);
        let catalog = [&prefix[..], &[0, 0, 0, 0]].concat();
        assert_eq!(directory_of(&[&catalog[..], b"t\0\0\0\x07"].concat()), Some(&catalog[..]));
        assert_eq!(directory_of(&prefix), None);
    }

    #[test]
    fn inverted_parts_have_the_same_length() {
        let uuid = [&[TAG_16_BYTES][..], &[7; 16]].concat();
        let text = vec![TAG_BYTES, 0, 0xff, 9, 0, 1];
        for part in [vec![TAG_DATE, 1, 2, 3, 4], text, vec![TAG_NULL], uuid] {
            let inverted: Vec<u8> = part.iter().map(|byte| !byte).collect();
            assert_eq!(part_length(&part), Some(part.len()));
            assert_eq!(part_length(&inverted), Some(part.len()));
        }
        assert_eq!(part_length(&[0x1f, 0, 0]), None, "no such tag");
    }

    /// The tag determines a key part's length, even for a type that this program does not know.
    #[test]
    fn the_tag_gives_the_size_of_unknown_types() {
        let nanoseconds = [&[0x2a][..], &[1; 10]].concat();
        assert_eq!(part_length(&nanoseconds), Some(11));
        assert_eq!(part_length(&nanoseconds[..10]), None);
        let key = [&[0, 0, 0, 7, 1][..], &nanoseconds, &[0, 0, 0, 8, TAG_NULL]].concat();
        assert_eq!(directory_of(&key), Some(&key[..16]));
    }
}
