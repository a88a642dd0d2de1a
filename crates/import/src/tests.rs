//! Tests that import whole files, written either by other tools or by Meridian.

use super::batches::RowReader;
use super::columns::{Columns, tests::columns};
use super::options::{DateOrder, Format, Quote};
use super::separators::Separators;
use crate::file::rows::{ReadError, Rows};
use crate::values::bytes;
use clap::Parser;
use meridian_command::output::{self, Heading, Printer};
use proptest::prelude::*;
use sql::numeric::MAX;
use sql::{Element, Row, Type, Value};
use std::sync::Arc;

/// Reads a file. For each row, returns its values in table column order, or the reason it was
/// rejected.
fn read(file: &[u8], columns: &Columns, format: &Format) -> Vec<Result<Row, String>> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("file");
    std::fs::write(&path, file).expect("a temporary file");
    let columns = Arc::new(columns.clone());
    let opened = Rows::open(&path, format, &columns)
        .and_then(|(rows, _)| Ok((rows, bytes::forms(&path, format, &columns)?)));
    let (rows, forms) = match opened {
        Ok(opened) => opened,
        Err(message) => return vec![Err(message)],
    };
    let separators = Separators::new(&path, format, &columns);
    let mut reader = RowReader::new(rows, columns.clone(), &format.value_format, forms, separators);
    let mut found = Vec::new();
    loop {
        found.push(match reader.next() {
            Ok(Some(row)) => {
                let mut values = vec![Value::Null; columns.targets.len()];
                for (column, value) in row.origin.column_indexes.iter().zip(row.values) {
                    values[*column] = value;
                }
                Ok(values)
            }
            Ok(None) => return found,
            Err(ReadError::Row(rejected)) => Err(rejected.describe("file")),
            Err(ReadError::File(error)) => panic!("the file can be read: {error}"),
        });
    }
}

/// Like [`read`], but formats each row as a string such as `1|Ada|NULL`.
fn texts(file: &[u8], declared: &str, format: &Format) -> Vec<String> {
    let text = |row: Row| row.iter().map(Value::to_string).collect::<Vec<_>>().join("|");
    let rows = read(file, &columns(declared), format).into_iter();
    rows.map(|row| row.map_or_else(|message| message, text)).collect()
}

const PERSON: &str = "id INT64 NOT NULL KEY, name STRING";

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn files_of_other_tools_give_the_clean_table() {
    let id = "id INT64 NOT NULL KEY";
    let with = |column: &str| format!("{id}, {column}");
    let table: &[(&[u8], &str, &[&str])] = &[
        (b"id,name\n1,\"\"\n2,\n", PERSON, &["1|", "2|NULL"]),
        (b"id;name\r\n1;Zo\xc3\xab\r\n", PERSON, &["1|Zoë"]),
        (b"id\tname\r1\tAda\r", PERSON, &["1|Ada"]),
        (&utf16("id\tname\r\n1\tZoë\r\n"), PERSON, &["1|Zoë"]),
        (b"\xef\xbb\xbfid,name\n1,Ada\n", PERSON, &["1|Ada"]),
        (b"sep=,\r\nid,name\r\n1,Ada\r\n", PERSON, &["1|Ada"]),
        (b"id,name,\n1,Ada,\n", PERSON, &["1|Ada"]),
        (b",id,name\n0,1,Ada\n", PERSON, &["1|Ada"]),
        (b"id,name,Remarks\n1,Ada,checked\n", PERSON, &["1|Ada"]),
        (b"id, name\n1, \"Lind, Ada\"\n", PERSON, &["1|Lind, Ada"]),
        (b"Members,\n,\nid,name\n1,Ada\n   \n2,Sam\n,\n,\n", PERSON, &["1|Ada", "2|Sam"]),
        (b"id,Last Seen\n1,2024-01-31\n", &with("last_seen DATE"), &["1|2024-01-31"]),
        (b"id,visits\n1,3.0\n2,\n", &with("visits INT64"), &["1|3", "2|NULL"]),
        (b"id,paid\n1,t\n2,0\n", &with("paid BOOL"), &["1|true", "2|false"]),
        (b"id,photo\n1,aGk=\n2,beef\n", &with("photo BYTES"), &["1|b'hi'", "2|b'm\\xe7\\x9f'"]),
        (b"id,photo\n1,\\x6869\n", &with("photo BYTES"), &["1|b'hi'"]),
        (
            b"{\"id\":1,\"name\":\"Ada\",\"note\":0}\n\n{\"name\":null,\"id\":2}\n{\"id\":3}\n",
            PERSON,
            &["1|Ada", "2|NULL", "3|NULL"],
        ),
    ];
    for (file, declared, expected) in table {
        let text = String::from_utf8_lossy(file);
        assert_eq!(texts(file, declared, &Format::default()), *expected, "{text}");
    }
}

#[test]
fn errors_name_the_line_the_column_and_the_option() {
    let note = "id INT64 NOT NULL KEY, size INT64, note STRING";
    let table: &[(&str, &str, &[&str])] = &[
        (
            "id,size,note\n1,3,a\n2,5,\"5 inch\n3,7,b\n",
            note,
            &["line 3, column note", "--quote none"],
        ),
        ("id,name\n1,\"The \\\"Old\\\" Reel\"\n", PERSON, &["line 2, column name", "--escape"]),
        ("id,size\r\n1,5\r\n2,x\r\n", note, &["line 3, column size: cannot read 'x' as INT64"]),
        ("id,name\n1,Lind, Ada\n", PERSON, &["line 2: 3 cells where 2 are expected"]),
        ("id,name\n1\n", PERSON, &["line 2: 1 cell where 2 are expected"]),
        ("id,name\n,Ada\n", PERSON, &["line 2, column id: is empty", "NOT NULL"]),
        ("id,born\n1,03/04/2024\n", "id INT64 KEY, born DATE", &["'03/04/2024'", "--date-format"]),
        ("1,Ada\n", PERSON, &["no line names columns of table t", "--no-header"]),
        ("id,nom\n1,Ada\n", PERSON, &["no column nom", "--map 'nom=name'"]),
        ("[{\"id\":1}]", PERSON, &["JSON array", "jq"]),
        ("{\"id\":1}\n{\"id\":\"x\"}\n", PERSON, &["line 2, column id", "'x'"]),
        ("// exported\n{\"id\":1}\n", PERSON, &["start on line 2", "--skip-lines 1"]),
        ("{}\n", PERSON, &["line 1: ", "every row needs: id"]),
        ("", PERSON, &["is empty"]),
    ];
    for (file, declared, words) in table {
        let found = texts(file.as_bytes(), declared, &Format::default());
        let message = found.iter().find(|row| words.iter().all(|word| row.contains(word)));
        assert!(message.is_some(), "no {words:?} in {found:?}");
    }
    let damaged = texts(b"id,name\n1,Zo\xeb\n2,Ada\n", PERSON, &Format::default());
    assert!(damaged[0].contains("line 2: ") && damaged[0].contains("--encoding"), "{damaged:?}");
    assert_eq!(damaged[1], "2|Ada");
    let damaged = texts(b"{\"id\":1,\"name\":\"Zo\xeb\"}\n", PERSON, &Format::default());
    assert!(damaged[0].contains("--encoding"), "{damaged:?}");
}

#[test]
fn options_override_detection() {
    let mut format = Format { quote: Some(Quote(None)), skip_lines: 1, ..Format::default() };
    assert_eq!(texts(b"id,name\nid,name\n1,5\"\n", PERSON, &format), ["1|5\""]);
    format = Format { escape: Some(b'\\'), ..Format::default() };
    assert_eq!(texts(b"id,name\n1,\"a \\\"b\\\"\"\n", PERSON, &format), ["1|a \"b\""]);
    format = Format { encoding: Some(encoding_rs::WINDOWS_1252), ..Format::default() };
    assert_eq!(texts(b"id,name\n1,Zo\xeb\n", PERSON, &format), ["1|Zoë"]);
    format =
        Format { columns: vec!["name".into(), String::new(), "id".into()], ..Format::default() };
    assert_eq!(texts(b"Ada,x,1\n", PERSON, &format), ["1|Ada"]);
    format = Format::default();
    format.value_format.date_format = Some(DateOrder::Dmy);
    assert_eq!(texts(b"id\n03/04/2024\n", "id DATE KEY", &format), ["2024-04-03"]);
    format.value_format.null = vec!["NULL".into()];
    let file = b"id,size\n1,NULL\n2,\n3,5\n";
    assert_eq!(texts(file, "id INT64 KEY, size INT64", &format), ["1|NULL", "2|NULL", "3|5"]);
}

/// Parses the format from space-separated flags.
fn flags(line: &str) -> Result<Format, String> {
    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        format: Format,
    }
    let parsed = Flags::try_parse_from(std::iter::once("import").chain(line.split_whitespace()));
    parsed.map(|flags| flags.format).map_err(|error| error.to_string())
}

/// Like [`texts`], but takes the format from the flags in `line`, and joins the rows with newlines.
fn with_flags(line: &str, file: &str, declared: &str) -> String {
    texts(file.as_bytes(), declared, &flags(line).expect(line)).join("\n")
}

#[test]
fn the_separator_can_be_set() {
    let colons = "id:name\n1:Lind, Ada\n";
    assert!(with_flags("", colons, PERSON).contains("no line names columns"));
    assert_eq!(with_flags("--delimiter :", colons, PERSON), "1|Lind, Ada");
    let tabs = "id\tname\n1\ta;b\n";
    assert_eq!(with_flags("--delimiter tab", tabs, PERSON), "1|a;b");
    assert!(with_flags("--delimiter ;", tabs, PERSON).contains("no line names columns"));
    assert_eq!(with_flags("--delimiter ,", "sep=;\nid,name\n1,Ada\n", PERSON), "1|Ada");
    assert!(flags("--delimiter ::").expect_err("two characters").contains("one ASCII character"));
}

#[test]
fn the_first_line_can_be_declared_a_header() {
    let foreign = "Nr,Nom\n1,Ada\n";
    assert!(with_flags("--columns id,name", foreign, PERSON).contains("line 1, column id"));
    assert_eq!(with_flags("--header --columns id,name", foreign, PERSON), "1|Ada");
    let titled = "Members\nid,name\n1,Ada\n";
    assert_eq!(with_flags("", titled, PERSON), "1|Ada");
    assert!(with_flags("--header", titled, PERSON).contains("has no column Members"));
}

#[test]
fn the_first_line_can_be_declared_a_row() {
    assert_eq!(with_flags("--no-header", "1;Ada\n2;Sam\n", PERSON), "1|Ada\n2|Sam");
    let file = "word,kind\ntea,noun\n";
    let words = "word STRING KEY, kind STRING";
    assert_eq!(with_flags("", file, words), "tea|noun");
    assert_eq!(with_flags("--no-header", file, words), "word|kind\ntea|noun");
    assert!(flags("--header --no-header").expect_err("a conflict").contains("cannot be used with"));
}

#[test]
fn booleans_and_timestamps_of_other_tools_are_read() {
    let paid = "id INT64 KEY, paid BOOL";
    assert_eq!(with_flags("", "id,paid\n1,f\n2,t\n", paid), "1|false\n2|true");
    assert_eq!(with_flags("", "id,paid\n1,0\n2,1\n", paid), "1|false\n2|true");
    let seen = "id INT64 KEY, seen TIMESTAMP";
    let expected = "1|2025-06-30T08:15:00.000000Z";
    assert_eq!(with_flags("", "id,seen\n1,2025-06-30T08:15:00+0000\n", seen), expected);
    let nanos = "id,seen\n1,2025-06-30 08:15:00.000000007+00:00\n";
    let refused = with_flags("", nanos, seen);
    assert!(refused.contains("line 2, column seen") && refused.contains("--truncate"), "{refused}");
    assert_eq!(with_flags("--truncate", nanos, seen), expected);
}

/// Imports cells into a column `n`. Returns their values, with `?` for each one that is refused
/// with a hint to use `--decimal`.
fn numbers(line: &str, data_type: &str, cells: &str) -> String {
    let file = cells.split(';').fold("n;id\n".to_owned(), |file, cell| file + cell + ";1\n");
    let declared = format!("n {data_type}, id INT64 KEY");
    let rows = texts(file.as_bytes(), &declared, &flags(line).expect(line));
    let shown = rows.iter().map(|row| match row.strip_suffix("|1") {
        Some(value) => value,
        None if row.contains("--decimal") => "?",
        None => row,
    });
    shown.collect::<Vec<&str>>().join(";")
}

#[test]
fn zero_is_not_a_group_of_thousands() {
    assert_eq!(numbers("", "INT64", "0,125;-0,500;00,250;0 125;3"), "?;?;?;?;3");
    assert_eq!(numbers("", "INT64", "1,234;10,000;1,000,125"), "1234;10000;1000125");
    for data_type in ["INT64", "FLOAT32", "FLOAT64", "NUMERIC"] {
        assert_eq!(numbers("--decimal .", data_type, "0,125;1,125"), "?;1125", "{data_type}");
        assert_eq!(numbers("--decimal ,", data_type, "0.125;1.125"), "?;1125", "{data_type}");
    }
}

#[test]
fn a_decimal_comma_makes_other_numbers_ambiguous() {
    for data_type in ["FLOAT32", "FLOAT64", "NUMERIC"] {
        for (line, cells, expected) in [
            ("", "1.250;7;980,50;-12.500", "?;7;?;?"),
            ("", "1.250;1.000.000,5", "?;?"),
            ("--decimal ,", "1.250;980,50", "1250;980.5"),
            ("--decimal .", "1.250;980,50", "1.25;?"),
            ("", "1.250;12.500", "1.25;12.5"),
            // One stray comma does not outweigh the points.
            ("", "1.250;0.5;2.75;3,5", "1.25;0.5;2.75;?"),
        ] {
            assert_eq!(numbers(line, data_type, cells), expected, "{line} {cells} as {data_type}");
        }
    }
    assert_eq!(numbers("", "INT64", "1,250;4;2,5"), "?;4;?");
    let declared = "id INT64 KEY, kg FLOAT64, price NUMERIC";
    let rows = with_flags("", "id;kg;price\n1;1.250;3\n2;4;9,99\n", declared);
    assert!(rows.starts_with("file, line 2, column kg: '1.250' is ambiguous"), "{rows}");
    let rows = with_flags("", "id;kg;price\n1;1.250;3\n2;4.5;9,99\n", declared);
    assert!(rows.starts_with("1|1.25|3\n"), "{rows}");
}

#[test]
fn a_point_in_a_json_number_is_the_decimal_point() {
    for line in ["", "--decimal .", "--decimal ,"] {
        for data_type in ["FLOAT32", "FLOAT64", "NUMERIC"] {
            let file = "{\"n\":1.125}\n{\"n\":-2.5}\n{\"n\":\"3,5\"}\n";
            let rows = with_flags(line, file, &format!("n {data_type} KEY"));
            assert!(rows.starts_with("1.125\n-2.5\n"), "{line} {data_type}: {rows}");
            assert_eq!(rows.ends_with("\n3.5"), line == "--decimal ,", "{line} {data_type}");
        }
        let rows = with_flags(line, "{\"n\":2.000}\n{\"n\":1.125}\n", "n INT64 KEY");
        assert!(rows.starts_with("2\n") && rows.contains("a whole number"), "{line}: {rows}");
    }
}

#[test]
fn a_name_with_other_letters_needs_a_map() {
    let file = "id,First Day,Größe\n1,2025-06-30,XL\n";
    let declared = "id INT64 KEY, first_day DATE, groesse STRING";
    let refused = with_flags("", file, declared);
    assert!(refused.contains("--map 'Größe=groesse'"), "{refused}");
    let format = flags("--map Größe=groesse").expect("the hint is valid");
    let columns = Columns { map: format.map.clone(), ..columns(declared) };
    let rows = read(file.as_bytes(), &columns, &format);
    let [Ok(row)] = &rows[..] else { panic!("not one row: {rows:?}") };
    assert_eq!(row.iter().map(Value::to_string).collect::<Vec<_>>(), ["1", "2025-06-30", "XL"]);
}

const TYPES: [(&str, Type); 13] = [
    ("a BOOL", Type::Bool),
    ("b INT64", Type::Int64),
    ("c FLOAT64", Type::Float64),
    ("d STRING", Type::String(None)),
    ("e BYTES", Type::Bytes(None)),
    ("f DATE", Type::Date),
    ("g TIMESTAMP", Type::Timestamp),
    ("h FLOAT32", Type::Float32),
    ("i NUMERIC", Type::Numeric),
    ("j JSON", Type::Json),
    ("k UUID", Type::Uuid),
    ("l ARRAY<STRING(MAX)>", Type::Array(Element::String(None))),
    ("m ARRAY<JSON>", Type::Array(Element::Json)),
];

/// A pattern that generates strings containing any of the characters that are special in a file.
const TEXT: &str = "[a-zë\"',;|\t\\\\ \r\n{}:=#-]{0,6}|NULL|.{0,4}";

fn row() -> impl Strategy<Value = Row> {
    let days = -719_162_i32..2_932_896;
    let micros = -62_135_596_800_000_000_i64..253_402_300_800_000_000;
    let cells = (
        any::<Option<bool>>(),
        any::<Option<i64>>(),
        proptest::option::of(any::<f64>()),
        proptest::option::of(TEXT),
        any::<Option<Vec<u8>>>(),
        proptest::option::of(days.prop_map(Value::Date)),
        proptest::option::of(micros.prop_map(Value::Timestamp)),
    );
    let document = || {
        let texts = prop_oneof![Just("null"), Just("5"), Just("1.5"), Just("{\"a\":[1,\"b\"]}")];
        let quoted = TEXT.prop_map(|text| sql::json::Json::String(text).to_string());
        prop_oneof![texts.prop_map(str::to_owned), quoted].prop_map(Value::Json)
    };
    let array = |element: BoxedStrategy<Value>| {
        let elements = proptest::collection::vec(proptest::option::of(element), 0..3);
        elements.prop_map(|all| Value::Array(all.into_iter().map(Value::from).collect()))
    };
    let newer = (
        proptest::option::of(any::<f32>()),
        proptest::option::of((-MAX..=MAX).prop_map(Value::Numeric)),
        proptest::option::of(document()),
        proptest::option::of(any::<[u8; 16]>().prop_map(Value::Uuid)),
        proptest::option::of(array(TEXT.prop_map(Value::from).boxed())),
        proptest::option::of(array(document().boxed())),
    );
    (cells, newer).prop_map(|((a, b, c, d, e, f, g), (h, i, j, k, l, m))| {
        let newer = [h.into(), i.into(), j.into(), k.into(), l.into(), m.into()];
        let cells = [a.into(), b.into(), c.into(), d.into(), e.into(), f.into(), g.into()];
        cells.into_iter().chain(newer).collect()
    })
}

proptest! {
    #[test]
    fn export_then_import_gives_the_same_table(
        rows in proptest::collection::vec(row(), 0..8),
        format in prop_oneof![Just(output::Format::Csv), Just(output::Format::Json)],
        column_indexes in proptest::sample::subsequence((0..TYPES.len()).collect::<Vec<_>>(), 1..=TYPES.len()),
    ) {
        let pick = |row: &Row| column_indexes.iter().map(|column| row[*column].clone()).collect::<Row>();
        let rows: Vec<Row> = rows.iter().map(pick).collect();
        let declared: Vec<&str> = column_indexes.iter().map(|column| TYPES[*column].0).collect();
        let heading = |column: &usize| Heading::new(&TYPES[*column].0[..1], TYPES[*column].1);
        let mut file = Vec::new();
        let mut printer = Printer::new(&mut file, format, column_indexes.iter().map(heading).collect())?;
        rows.iter().try_for_each(|row| printer.row(row.clone()))?;
        printer.end()?;
        let columns = columns(&declared.join(","));
        let expected: Vec<_> = rows.into_iter().map(Ok).collect();
        let shown = String::from_utf8_lossy(&file).into_owned();
        if !(expected.is_empty() && format == output::Format::Json) {
            prop_assert_eq!(read(&file, &columns, &Format::default()), expected, "{}", shown);
        }
    }
}
