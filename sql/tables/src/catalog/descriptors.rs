//! Reads type names from a serialised `google.protobuf.FileDescriptorSet`.
//!
//! Only names are needed, so the messages here declare no other fields.

use super::bundle::ProtoKind;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a full type name, in bytes.
const NAME_BYTES_MAX: usize = 512;

/// `FileDescriptorSet`. Each file keeps its bytes, with the fields that are unknown here.
#[derive(Message)]
struct Set {
    #[prost(bytes, repeated, tag = 1)]
    files: Vec<Vec<u8>>,
}

/// `FileDescriptorProto`
#[derive(Message)]
struct File {
    #[prost(string, tag = 1)]
    name: String,
    #[prost(string, tag = 2)]
    package: String,
    #[prost(message, repeated, tag = 4)]
    messages: Vec<Declared>,
    #[prost(message, repeated, tag = 5)]
    enums: Vec<Named>,
}

/// `DescriptorProto`
#[derive(Message)]
struct Declared {
    #[prost(string, tag = 1)]
    name: String,
    #[prost(message, repeated, tag = 3)]
    messages: Vec<Declared>,
    #[prost(message, repeated, tag = 4)]
    enums: Vec<Named>,
}

/// `EnumDescriptorProto`
#[derive(Message)]
struct Named {
    #[prost(string, tag = 1)]
    name: String,
}

/// The description of one `.proto` file.
pub(crate) struct Described {
    name: String,
    /// The messages and enums, keyed by full name.
    pub(crate) types: BTreeMap<String, ProtoKind>,
    /// A set with only this file. Sets are joined by concatenation.
    pub(crate) set: Vec<u8>,
}

/// Adds the old files that can share a set with the new ones. An old file qualifies if no new file
/// has the same name or declares any of the same types.
pub(crate) fn joined(mut new: Vec<Described>, mut old: Vec<Described>) -> Vec<Described> {
    let names: BTreeSet<&str> = new.iter().map(|file| &file.name[..]).collect();
    let types: BTreeSet<&String> = new.iter().flat_map(|file| file.types.keys()).collect();
    old.retain(|file| {
        !names.contains(&file.name[..]) && !file.types.keys().any(|name| types.contains(name))
    });
    new.extend(old);
    new
}

/// Returns the files in a set, or `None` if the bytes are not a descriptor set.
pub(crate) fn files(set: &[u8]) -> Option<Vec<Described>> {
    let described = |bytes: Vec<u8>| {
        let (file, mut types) = (File::decode(&bytes[..]).ok()?, BTreeMap::new());
        add_types(&file.messages, &file.enums, &file.package, &mut types)?;
        Some(Described { name: file.name, types, set: Set { files: vec![bytes] }.encode_to_vec() })
    };
    Set::decode(set).ok()?.files.into_iter().map(described).collect()
}

/// Adds the types that a file or a message declares. `scope` is the file's package or the message's
/// full name.
fn add_types(
    messages: &[Declared],
    enums: &[Named],
    scope: &str,
    types: &mut BTreeMap<String, ProtoKind>,
) -> Option<()> {
    let full_name = |own: &str| {
        let is_valid = !own.is_empty() && scope.len() + own.len() < NAME_BYTES_MAX;
        is_valid.then(|| if scope.is_empty() { own.to_owned() } else { format!("{scope}.{own}") })
    };
    for message in messages {
        let name = full_name(&message.name)?;
        add_types(&message.messages, &message.enums, &name, types)?;
        types.insert(name, ProtoKind::Message);
    }
    for named in enums {
        types.insert(full_name(&named.name)?, ProtoKind::Enum);
    }
    Some(())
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
        assert_eq!((found.len(), &found[0].name[..], &found[0].set[..]), (1, "f", SET));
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
        assert_eq!((all.len(), &all[0].name[..]), (1, "g"));
    }

    #[test]
    fn incomplete_sets_are_refused() {
        for end in 1..SET.len() {
            assert!(files(&SET[..end]).is_none(), "{end} bytes");
        }
        assert!(files(&[0xff; 20]).is_none());
    }
}
