//! E1: the JSON rows that published programs have written keep their meaning and their bytes.

use crate::batch::record::Record as Batch;
use crate::catalog::Dialect::{GoogleSql, Postgres};
use crate::catalog::store::Head;
use crate::catalog::{Column, Object, Record, Unknown, ZoneSource};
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

/// A row of a table, an object or a batch for each property and statement of level 5.
const ROWS_5: &str = include_str!("level_tests.txt");
/// The same for level 6.
const ROWS_6: &str = include_str!("../../../tests/levels/6/schemas.txt");
const ROWS_7: &str = include_str!("../../../tests/levels/7/schemas.txt");
const ROWS_8: &str = include_str!("../../../tests/levels/8/schemas.txt");
const ROWS_9: &str = include_str!("../../../tests/levels/9/schemas.txt");
/// Heads with options. `store` and `former` test them.
const HEADS: [&str; 2] = [
    include_str!("../../../tests/levels/5/rows.txt"),
    include_str!("../../../tests/levels/announced/head.txt"),
];

/// The head of a database with PostgreSQL's dialect.
const POSTGRES: &str = include_str!("../../../tests/levels/6/head.txt");

/// A head with a pause.
const PAUSED: &str = include_str!("../../../tests/levels/7/head.txt");

/// A job that cannot go on.
const HINDERED: &str = include_str!("../../../tests/levels/8/rows.txt");

/// The files that define the stored types.
const TYPES: [&str; 20] = [
    include_str!("catalog/bundle.rs"),
    include_str!("catalog/definition.rs"),
    include_str!("catalog/graph.rs"),
    include_str!("catalog/object.rs"),
    include_str!("catalog/stored/object.rs"),
    include_str!("catalog/stored/codec.rs"),
    include_str!("catalog/record.rs"),
    include_str!("catalog/role.rs"),
    include_str!("catalog/store.rs"),
    include_str!("databases/names.rs"),
    include_str!("databases/retention.rs"),
    include_str!("catalog/work.rs"),
    include_str!("batch/record.rs"),
    include_str!("change/codec.rs"),
    include_str!("change/statement.rs"),
    include_str!("value/precision.rs"),
    include_str!("value/enums.rs"),
    include_str!("catalog/clauses.rs"),
    include_str!("change/edit/mod.rs"),
    include_str!("catalog/vectors.rs"),
];

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("a record has text keys only")
}

/// Decodes a row as the type that its key names, and encodes it again.
fn rewritten(key: &[u8], row: &[u8]) -> Vec<u8> {
    let prefix = Prefix::of(key);
    match &key[prefix.as_bytes().len() + 4..] {
        [b'n'] => Head::decode(row).expect("a head").encode(),
        [b't', ..] => Record::decode(row).expect("a table").encode(),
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
            assert_eq!(
                Batch::decode(&row, GoogleSql).expect("a batch").commits.len(),
                stored.applied
            );
            json(&stored)
        }
        other => panic!("unknown kind of row {other:?}"),
    }
}

#[test]
fn stored_rows_keep_their_bytes() {
    for line in [CATALOGS, BATCHES, POSTGRES, PAUSED, HINDERED].into_iter().flat_map(str::lines) {
        let (key, row) = line.split_once(' ').expect("a key and a row");
        let key = hex::decode(key).expect("hexadecimal digits");
        assert_eq!(String::from_utf8_lossy(&rewritten(&key, row.as_bytes())), row);
    }
}

#[test]
fn rows_from_level_5_on_keep_their_bytes() {
    for row in [ROWS_5, ROWS_6, ROWS_7, ROWS_8].into_iter().flat_map(str::lines) {
        let members: Unknown = serde_json::from_str(row).expect("an object");
        let rewritten = if members.contains_key("statements") {
            let (key, value) = (proto::Key::new(), row.as_bytes().to_vec().into());
            let batch =
                Batch::decode(&Row { key: key.clone(), value, written: Timestamp::MAX }, GoogleSql);
            let Batch { commits, .. } = serde_json::from_str(row).expect("a batch");
            Batch { commits, ..batch.expect("a batch") }
                .write(&key, GoogleSql)
                .value
                .expect("a row")
                .to_vec()
        } else if members.contains_key("after") {
            Record::decode(row.as_bytes()).expect("a table").encode()
        } else {
            Object::decode(row.as_bytes(), GoogleSql).expect("an object").encode(GoogleSql)
        };
        assert_eq!(String::from_utf8_lossy(&rewritten), row);
    }
}

#[test]
fn decoded_texts_have_their_present_meaning_and_no_marks() {
    let row = |rows: &'static str, line: usize| rows.lines().nth(line).expect("a row");
    let day = |row: &str| {
        let table = Record::decode(row.as_bytes()).expect("a table").after.expect("it is in use");
        let Column { default, generated, .. } = table.column_named("day").expect("it exists");
        let formula = default.clone().or(generated.clone()).expect("an expression");
        (table.written(&formula).to_owned(), formula.text, formula.zone)
    };
    let marked = row(ROWS_7, 0);
    assert_eq!(day(marked), ("s::date".into(), "s::DATE".into(), ZoneSource::Database));
    let older = marked.replace("/* level 7 */ ", "");
    let converted = ("s::PLAIN_DATE".into(), "s::PLAIN_DATE".into(), ZoneSource::Database);
    assert_eq!(day(&older), converted);
    let rewritten = Record::decode(older.as_bytes()).expect("a table").encode();
    assert_eq!(day(str::from_utf8(&rewritten).expect("JSON")), converted);
    let in_tokyo = ZoneSource::Writer { declared: Some("Asia/Tokyo".into()) };
    assert_eq!(day(row(ROWS_8, 0)), ("current_date".into(), "current_date".into(), in_tokyo));

    let older = row(ROWS_7, 2).replace("/* level 7 */ ", "");
    for (dialect, count) in [(GoogleSql, "INTERVAL ('36')"), (Postgres, "INTERVAL '36'")] {
        let view = Object::decode(older.as_bytes(), dialect).expect("a view");
        assert!(view.view().expect("a view").query.contains(count), "{view:?}");
    }
}

/// Returns the stored names of the fields and variants of a file's serialisable types, in lower
/// case.
fn stored_names(source: &str) -> Vec<String> {
    let mut names = Vec::new();
    for item in source.split("Serialize, Deserialize)]\n").skip(1) {
        if item.starts_with("#[serde(from") {
            continue; // the codec has the names
        }
        let lines = item.lines().take_while(|line| *line != "}");
        let mut attribute = String::new();
        for line in lines.filter(|line| line.starts_with(' ')).map(str::trim) {
            if line.starts_with("#[") || !(attribute.is_empty() || attribute.ends_with(']')) {
                attribute.push_str(line);
            } else if line.starts_with(char::is_alphabetic) {
                let name = line
                    .trim_start_matches("pub(crate) ")
                    .trim_start_matches("pub ")
                    .split([':', '(', ',', ' '])
                    .next();
                let renamed = attribute
                    .split_once("rename = \"")
                    .and_then(|(_, rest)| rest.split('"').next());
                let is_unnamed = ["(skip)", "(flatten)", "(untagged)", "skip_deserializing"];
                if !is_unnamed.iter().any(|word| attribute.contains(word)) {
                    names.extend(renamed.or(name).map(|name| name.to_lowercase().replace('_', "")));
                }
                attribute.clear();
            }
        }
    }
    names
}

fn without_fixture(sources: &[&str], rows: &str) -> Vec<String> {
    let rows = rows.to_lowercase().replace('_', "");
    let names = sources.iter().flat_map(|source| stored_names(source));
    names.filter(|name| !rows.contains(&format!("\"{name}\""))).collect()
}

/// A renamed field would pass the test above, because unknown fields are written back.
#[test]
fn every_stored_field_and_variant_has_a_fixture() {
    let levels = [ROWS_5, ROWS_6, ROWS_7, ROWS_8, ROWS_9].concat();
    let rows =
        [CATALOGS, BATCHES, &levels, HEADS[0], HEADS[1], POSTGRES, PAUSED, HINDERED].concat();
    assert_eq!(without_fixture(&TYPES, &rows), [""; 0]);
    let renamed = TYPES[1].replace("pub hidden:", "pub invisible:");
    assert_eq!(without_fixture(&[&renamed], &rows), ["invisible"]);
}
