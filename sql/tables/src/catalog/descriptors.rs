//! Reads type names from a serialised `google.protobuf.FileDescriptorSet`.
//!
//! Only names are needed, so this module reads the wire format itself and skips everything else.

use super::bundle::ProtoKind;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a full type name, in bytes. It also limits how deeply messages can nest.
const NAME_BYTES_MAX: usize = 512;
/// The field number of `file` in a set, and of `name` in a file, message or enum.
const FIRST: u64 = 1;
/// The field number of `package` in a file.
const PACKAGE: u64 = 2;
/// The field numbers of a file descriptor's message list and enum list.
const IN_FILE: [u64; 2] = [4, 5];
/// The field numbers of a message descriptor's nested message list and nested enum list.
const IN_MESSAGE: [u64; 2] = [3, 4];

/// The description of one `.proto` file.
pub(crate) struct Described<'b> {
    name: &'b str,
    /// The messages and enums, keyed by full name.
    pub(crate) types: BTreeMap<String, ProtoKind>,
    /// A set with only this file. Sets are joined by concatenation.
    pub(crate) set: &'b [u8],
}

/// Adds the old files that can share a set with the new ones. An old file qualifies if no new file
/// has the same name or declares any of the same types.
pub(crate) fn joined<'b>(
    mut new: Vec<Described<'b>>,
    mut old: Vec<Described<'b>>,
) -> Vec<Described<'b>> {
    let names: BTreeSet<&str> = new.iter().map(|file| file.name).collect();
    let types: BTreeSet<&String> = new.iter().flat_map(|file| file.types.keys()).collect();
    old.retain(|file| {
        !names.contains(file.name) && !file.types.keys().any(|name| types.contains(name))
    });
    new.extend(old);
    new
}

/// Returns the files in a set, or `None` if the bytes are not a descriptor set.
pub(crate) fn files(set: &[u8]) -> Option<Vec<Described<'_>>> {
    let mut files = Vec::new();
    for file in parts(set)?.into_iter().filter(|part| part.number == FIRST) {
        let inside = parts(file.content)?;
        let mut types = BTreeMap::new();
        add_types(&inside, IN_FILE, text(&inside, PACKAGE)?, &mut types)?;
        files.push(Described { name: text(&inside, FIRST)?, types, set: file.whole });
    }
    Some(files)
}

/// Adds the types that a file or a message declares. `scope` is the file's package or the message's
/// full name.
fn add_types(
    declarations: &[Part<'_>],
    [messages, enums]: [u64; 2],
    scope: &str,
    types: &mut BTreeMap<String, ProtoKind>,
) -> Option<()> {
    for part in declarations.iter().filter(|part| part.number == messages || part.number == enums) {
        let inside = parts(part.content)?;
        let own = text(&inside, FIRST)?;
        if own.is_empty() || scope.len() + own.len() >= NAME_BYTES_MAX {
            return None;
        }
        let name = if scope.is_empty() { own.to_owned() } else { format!("{scope}.{own}") };
        if part.number == messages {
            add_types(&inside, IN_MESSAGE, &name, types)?;
            types.insert(name, ProtoKind::Message);
        } else {
            types.insert(name, ProtoKind::Enum);
        }
    }
    Some(())
}

/// A length-delimited field, which holds a string or a message.
struct Part<'b> {
    number: u64,
    content: &'b [u8],
    /// The content, preceded by the field number and the length.
    whole: &'b [u8],
}

/// Returns a message's length-delimited fields, or `None` if the bytes are not a message.
fn parts(message: &[u8]) -> Option<Vec<Part<'_>>> {
    let mut rest = message;
    let mut found = Vec::new();
    while !rest.is_empty() {
        let start = rest;
        let tag = varint(&mut rest)?;
        let length = match tag & 7 {
            0 => varint(&mut rest).map(|_| 0)?,
            1 => 8,
            2 => usize::try_from(varint(&mut rest)?).ok()?,
            5 => 4,
            _ => return None,
        };
        let (content, after) = rest.split_at_checked(length)?;
        rest = after;
        if tag & 7 == 2 {
            let whole = &start[..start.len() - rest.len()];
            found.push(Part { number: tag >> 3, content, whole });
        }
    }
    Some(found)
}

/// Consumes a varint from the start of `rest`.
fn varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().take(10).position(|byte| *byte < 0x80)?;
    let (digits, after) = rest.split_at(last + 1);
    *rest = after;
    Some(digits.iter().rev().fold(0_u64, |number, byte| (number << 7) | u64::from(byte & 0x7f)))
}

/// Returns the string field `number`, or an empty string if the message lacks it. Returns `None` if
/// the field is not valid UTF-8.
fn text<'b>(parts: &[Part<'b>], number: u64) -> Option<&'b str> {
    let found = parts.iter().rfind(|part| part.number == number);
    found.map_or(Some(""), |part| std::str::from_utf8(part.content).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file `f` with the package `p`, the message `M` and its nested enum `E`. A varint field
    /// follows the file.
    const SET: &[u8] = b"\x0a\x13\x0a\x01f\x12\x01p\x22\x08\x0a\x01M\x22\x03\x0a\x01E\x50\x81\x01";

    #[test]
    fn nested_types_have_full_names() {
        let found = files(SET).expect("valid");
        let types: Vec<(&str, ProtoKind)> =
            found[0].types.iter().map(|(name, kind)| (&name[..], *kind)).collect();
        assert_eq!(types, [("p.M", ProtoKind::Message), ("p.M.E", ProtoKind::Enum)]);
        assert_eq!((found.len(), found[0].name, found[0].set), (1, "f", SET));
    }

    /// Comparing every old file with every new one would take minutes.
    #[test]
    fn large_sets_are_joined() {
        let set = |numbers: std::ops::Range<u32>| -> Vec<u8> {
            numbers.flat_map(|number| format!("\x0a\x08\x0a\x06{number:06}").into_bytes()).collect()
        };
        let new = set(0..100_000);
        let old = set(99_000..200_000);
        let all = joined(files(&new).expect("valid"), files(&old).expect("valid"));
        assert_eq!(all.len(), 200_000);
    }

    #[test]
    fn a_new_file_replaces_one_with_a_type_in_common() {
        let mut renamed = SET.to_vec();
        renamed[4] = b'g';
        let all = joined(files(&renamed).expect("valid"), files(SET).expect("valid"));
        assert_eq!((all.len(), all[0].name), (1, "g"));
    }

    #[test]
    fn incomplete_sets_are_refused() {
        for end in 1..SET.len() {
            assert!(files(&SET[..end]).is_none(), "{end} bytes");
        }
        assert!(files(&[0xff; 20]).is_none());
    }
}
