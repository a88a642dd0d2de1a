//! E1: the JSON rows that published programs have written keep their meaning and their bytes.

use crate::batch::record::Record as Batch;
use crate::catalog::store::Head;
use crate::catalog::{Object, Record};
use crate::databases::Named;
use crate::databases::retention::Asked;
use crate::encoding::Prefix;
use crate::jobs::claim;
use proto::keys::Row;
use serde::Serialize;
use truetime::Timestamp;

/// Each line has a key in hexadecimal, and the row.
const CATALOGS: &str = include_str!("../../../tests/levels/4/rows.txt");
const BATCHES: &str = include_str!("../../../tests/levels/batches/rows.txt");

/// The files that define the types in [`CATALOGS`].
const CATALOG_TYPES: [&str; 10] = [
    include_str!("catalog/bundle.rs"),
    include_str!("catalog/definition.rs"),
    include_str!("catalog/object/mod.rs"),
    include_str!("catalog/object/codec.rs"),
    include_str!("catalog/record.rs"),
    include_str!("catalog/role.rs"),
    include_str!("catalog/store.rs"),
    include_str!("databases/names.rs"),
    include_str!("databases/retention.rs"),
    include_str!("catalog/work.rs"),
];
const BATCH_TYPES: [&str; 2] =
    [include_str!("batch/record.rs"), include_str!("change/statement.rs")];

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("a record has text keys only")
}

/// Decodes a row as the type that its key names, and encodes it again.
fn rewritten(key: &[u8], row: &[u8]) -> Vec<u8> {
    let prefix = Prefix::of(key);
    match &key[prefix.as_bytes().len() + 4..] {
        [b'n'] => Head::decode(row).expect("a head").encode(prefix),
        [b't', ..] => Record::decode(row).expect("a table").encode().1,
        [b'o', ..] => json(&serde_json::from_slice::<Object>(row).expect("an object")),
        [b'h', ..] | [b'j', _, _, _, _] => {
            json(&serde_json::from_slice::<Named>(row).expect("a name"))
        }
        [b'j', ids @ ..] => {
            let progress = claim::decode(row).expect("a job");
            assert_eq!(ids[8], progress.kind as u8, "the kind of job in the key");
            json(&progress)
        }
        [b'k', ..] => json(&serde_json::from_slice::<Asked>(row).expect("a period")),
        [b'm', ..] => {
            let stored: Batch = serde_json::from_slice(row).expect("a batch");
            let row = Row {
                key: key.to_vec().into(),
                value: row.to_vec().into(),
                written: Timestamp::MAX,
            };
            assert_eq!(Batch::decode(&row).expect("a batch").commits.len(), stored.applied);
            json(&stored)
        }
        other => panic!("unknown kind of row {other:?}"),
    }
}

#[test]
fn stored_rows_keep_their_bytes() {
    for line in CATALOGS.lines().chain(BATCHES.lines()) {
        let (key, row) = line.split_once(' ').expect("a key and a row");
        let key = hex::decode(key).expect("hexadecimal digits");
        assert_eq!(String::from_utf8_lossy(&rewritten(&key, row.as_bytes())), row);
    }
}

/// Returns the stored names of the fields and variants of a file's serialisable types, in lower
/// case.
fn stored_names(source: &str) -> Vec<String> {
    let mut names = Vec::new();
    for item in source.split("Serialize, Deserialize)]\n").skip(1) {
        let lines = item.lines().take_while(|line| *line != "}");
        let mut attribute = "";
        for line in lines.filter(|line| line.starts_with(' ')).map(str::trim) {
            if line.starts_with("#[") {
                attribute = line;
            } else if line.starts_with(char::is_alphabetic) {
                let name = line.trim_start_matches("pub ").split([':', '(', ',', ' ']).next();
                let renamed = attribute
                    .split_once("rename = \"")
                    .and_then(|(_, rest)| rest.split('"').next());
                if !["#[serde(skip)]", "#[serde(flatten)]"].contains(&attribute) {
                    names.extend(renamed.or(name).map(str::to_lowercase));
                }
                attribute = "";
            }
        }
    }
    names
}

fn without_fixture(sources: &[&str], rows: &str) -> Vec<String> {
    let rows = rows.to_lowercase();
    let names = sources.iter().flat_map(|source| stored_names(source));
    names.filter(|name| !rows.contains(&format!("\"{name}\""))).collect()
}

/// A renamed field would pass the test above, because unknown fields are written back.
#[test]
fn every_stored_field_and_variant_has_a_fixture() {
    assert_eq!(without_fixture(&CATALOG_TYPES, CATALOGS), [""; 0]);
    assert_eq!(without_fixture(&BATCH_TYPES, BATCHES), [""; 0]);
    let renamed = CATALOG_TYPES[1].replace("pub hidden:", "pub invisible:");
    assert_eq!(without_fixture(&[&renamed], CATALOGS), ["invisible"]);
}
