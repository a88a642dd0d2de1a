//! Tests that import whole files, written either by other tools or by Meridian.

use super::batches::RowReader;
use super::columns::{Columns, tests::columns};
use super::create::{Request, design};
use super::file::document::Document;
use super::file::rows::{Input, ReadError};
use super::options::{DateOrder, Format, Quote};
use clap::Parser;
use command::output::{Heading, Printer, RowFormat};
use proptest::prelude::*;
use sql::numeric::MAX;
use sql::{Element, Row, Type, Value};
use std::sync::Arc;

fn open<T>(
    file: &[u8],
    format: &Format,
    examine: impl Fn(Document) -> Result<T, String>,
) -> Result<T, String> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("file");
    std::fs::write(&path, file).expect("a temporary file");
    Document::open(&path, format, examine)
}

/// Reads a file. For each row, returns its values in table column order, or the reason it was
/// rejected.
fn read(file: &[u8], columns: &Columns, format: &Format) -> Vec<Result<Row, String>> {
    let columns = Arc::new(columns.clone());
    let reader = |document| {
        RowReader::new(&Input { document, format: format.clone(), columns: columns.clone() })
    };
    let mut reader = match open(file, format, reader) {
        Ok(reader) => reader,
        Err(message) => return vec![Err(message)],
    };
    let mut found = Vec::new();
    loop {
        found.push(match reader.next() {
            Ok(Some(row)) => {
                let mut values = vec![Value::Null; columns.targets.len()];
                for (column, value) in row.matched.written.iter().zip(row.values) {
                    values[*column] = value;
                }
                Ok(values)
            }
            Ok(None) => return found,
            Err(ReadError::Row(rejected)) => Err(rejected.describe("file")),
            Err(ReadError::File(error)) => return [found, vec![Err(error)]].concat(),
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
        (b"id, name\n1, \"Lind, Ada\"\n", PERSON, &["1|Lind, Ada"]),
        (b"Members,\n,\nid,name\n1,Ada\n   \n2,Sam\n,\n,\n", PERSON, &["1|Ada", "2|Sam"]),
        (b"id,name\n1,Ada\n\xef\xbb\xbfID,Name\n2,Sam\n", PERSON, &["1|Ada", "2|Sam"]),
        (b"id,n\n1,5\n,\n", "id INT64 KEY, n INT64", &["1|5"]),
        (b"a,b\n1,5\n,\n", "a INT64, b INT64", &["1|5", "NULL|NULL"]),
        (b"id;;\n1;;\n", PERSON, &["1|NULL"]),
        (b"[id],[name]\n1,Ada\n", PERSON, &["1|Ada"]),
        (b" [{\"id\":1,\n\"name\":\"]}\"}, {\"id\":2}]\n", PERSON, &["1|]}", "2|NULL"]),
        (b"{\n \"id\": 1\n}\n{\n \"id\": 2, \"name\": NaN\n}", PERSON, &["1|NULL", "2|NULL"]),
        (b"id,Last Seen\n1,2024-01-31\n", &with("last_seen DATE"), &["1|2024-01-31"]),
        (b"id,visits\n1,3.0\n2,\n", &with("visits INT64"), &["1|3", "2|NULL"]),
        (b"id,paid\n1,t\n2,0\n", &with("paid BOOL"), &["1|true", "2|false"]),
        (b"id,photo\n1,aGk=\n2,beef\n", &with("photo BYTES"), &["1|b'hi'", "2|b'm\\xe7\\x9f'"]),
        (b"id,photo\n1,\\x6869\n", &with("photo BYTES"), &["1|b'hi'"]),
        (
            b"{\"id\":1,\"name\":\"Ada\"}\n\n{\"name\":null,\"id\":2}\n{\"id\":3}\n",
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
fn a_similar_name_does_not_take_the_place_of_an_exact_one() {
    let mut columns = crate::columns::tests::columns(PERSON);
    columns.map.push(("*".into(), String::new()));
    for file in [&b"\"Id\n(no.)\",name,id\n7,Ada,1\n"[..], b"id,name %,name\n1,5,Ada\n"] {
        let rows = read(file, &columns, &Format::default());
        assert_eq!(rows, [Ok(vec![Value::Int64(1), "Ada".into()])]);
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
        ("[{\"id\":1},", PERSON, &["ends before the `]`"]),
        ("[\n{\"id\":1},\n7]", PERSON, &["line 3: is not a JSON object"]),
        ("id\tname\n1\t\"Big\n2\t12\"\n", PERSON, &["line 2: ", "line 3", "--quote none"]),
        ("tea\nword\nzebra\n", "word STRING KEY", &["line 1 above it", "--no-header"]),
        ("a,b\n1,2\nb,a\n", "a STRING KEY, b STRING", &["line 3 repeats", "another order"]),
        ("{\"id\":1,\"name\":\"a\"}\n{\"id\":2,\"nme\":1}", PERSON, &["line 2: ", "no column nme"]),
        ("PK\x03\x04rest", PERSON, &["zip archive", "Hint: "]),
        ("PAR1\x15\x04rest", PERSON, &["cannot be read as Parquet"]),
        ("1,Ada\n\nid,name\n2,Sam\n", PERSON, &["line 1 above it"]),
        ("BZh9", PERSON, &["bzip2 -d"]),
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
    let named = with_flags("--columns word,kind", "word,noun\ntea,noun\n", words);
    assert!(named.contains("line 1 can be a header or a row"), "{named}");
    assert!(with_flags("", "tea,\nword,\n", words).contains("line 1 above it"));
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
    assert_eq!(with_flags("", nanos, seen), "1|2025-06-30T08:15:00.000000007Z");
    let refused = with_flags("", "id,seen\n1,30.06.2025 08:15:00.000000007\n", seen);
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
fn a_column_of_whole_numbers_has_one_notation() {
    for (line, cells, expected) in [
        ("", "0,125;3", "?;3"),
        ("", "1,234;10,000", "?;?"), // the file has semicolons
        ("", "1,234;1,000,000", "1234;1000000"),
        ("", "1,250;4;2,5", "?;4;?"),
        ("", "1.250;1.000.125", "1250;1000125"),
        ("", "1.000;7", "?;7"),
        ("", "1,000;2,50;1.000", "?;?;?"),
        ("--decimal .", "0,125;1,125", "?;1125"),
        ("--decimal ,", "0.125;1.125", "?;1125"),
    ] {
        assert_eq!(numbers(line, "INT64", cells), expected, "{line} {cells}");
    }
}

#[test]
fn a_column_of_decimals_has_one_notation() {
    for data_type in ["FLOAT32", "FLOAT64", "NUMERIC"] {
        for (line, cells, expected) in [
            ("", "1.250;7;980,50;-12.500", "1250;7;980.5;-12500"),
            ("", "1,250;0.5", "1250;0.5"),
            ("", "1.250;0.5", "1.25;0.5"),
            ("", "1,250;7", "?;7"),
            // The file has semicolons, so a point is not taken for granted.
            ("", "1.250;12.500", "?;?"),
            ("", "1.250;0.5;3,5", "?;0.5;?"),
            ("--decimal .", "1.250;980,50", "1.25;?"),
            ("", "$1,200.50;($3);\u{2212}2", "1200.5;-3;-2"),
            ("", "12,5 %;0;7%", "12.5;0;7"),
        ] {
            assert_eq!(numbers(line, data_type, cells), expected, "{line} {cells} as {data_type}");
        }
    }
    let declared = "id INT64 KEY, kg FLOAT64, price NUMERIC";
    assert_eq!(with_flags("", "id,kg\n1,1.250\n", declared), "1|1.25|NULL");
    assert_eq!(with_flags("", "id;kg;price\n1;1.250;9.99\n", declared), "1|1.25|9.99");
    let rows = with_flags("", "id|kg|price\n1|1.250|3\n2|4|9,99\n", declared);
    assert!(rows.contains("column kg") && rows.contains("'9,99' on line 3 has"), "{rows}");
}

#[test]
fn a_contradiction_names_both_lines() {
    for (data_type, cells, hint) in [
        ("FLOAT64", "0.5\n2,5", "--decimal"),
        ("DATE", "1/31/2024\n31/1/2024", "--date-format"),
        ("DATE", "1/31/2024\n03.04.2024", "--date-format"),
        ("NUMERIC", "$5\n5 €", "one unit"),
        ("FLOAT64", "0.5\n5%", "one unit"),
    ] {
        let rows = with_flags("--delimiter ;", &format!("n\n{cells}\n"), &format!("n {data_type}"));
        assert!(["on line 2", "on line 3", hint].iter().all(|word| rows.contains(word)), "{rows}");
    }
}

#[test]
fn cells_are_read_in_the_notation_of_their_column() {
    for (line, data_type, cells, expected) in [
        ("", "BOOL", "No\nt", "false\ntrue"),
        ("", "INT64", " 7 \n+5\n1.2e1", "7\n5\n12"),
        ("", "FLOAT64", "NaN\n-inf\n1e2", "NaN\n-inf\n100"),
        ("", "DATE", "2/1/2024\n1/31/2024", "2024-02-01\n2024-01-31"),
        ("", "DATE", "2.1.2024\n31.1.2024", "2024-01-02\n2024-01-31"),
        ("", "DATE", "4/4/2024\n20170429", "2024-04-04\n2017-04-29"),
        ("--years-from 1950", "DATE", "1/31/99\n2/1/49", "1999-01-31\n2049-02-01"),
        ("--epoch seconds", "TIMESTAMP", "86400.5", "1970-01-02T00:00:00.500000Z"),
        ("", "TIMESTAMP", "1/31/2024 3:15 PM", "2024-01-31T15:15:00.000000Z"),
        ("--null NA --null -", "INT64", "NA\n-", "NULL\nNULL"),
        ("--null NA", "STRING", "NA\n\"NA\"\n a ", "NULL\nNA\n a "),
        ("", "UUID", "F47AC10B58CC4372A5670E02B2C3D479", "f47ac10b-58cc-4372-a567-0e02b2c3d479"),
    ] {
        let declared = format!("n {data_type}");
        assert_eq!(with_flags(line, &format!("n\n{cells}\n"), &declared), expected, "{cells}");
    }
}

#[test]
fn other_cells_are_refused_with_a_hint() {
    for (data_type, text, expected) in [
        ("BOOL", "2", "yes or no"),
        ("FLOAT64", "n/a", "--null 'n/a'"),
        ("INT64", "3.5", "cannot read '3.5' as INT64"),
        ("DATE", "31-Jan-24", "--years-from"),
        ("TIMESTAMP", "1706700000", "--epoch"),
        ("BYTES", "hi", "--bytes"),
        ("NUMERIC", "0.0000000001", "at most 9 digits"),
        ("JSON", "{a:1}", "expected a name in double quotes"),
        ("ARRAY<INT64>", "1", "write an array as JSON"),
    ] {
        let found = with_flags("", &format!("n\n{text}\n"), &format!("n {data_type}"));
        assert!(found.contains(expected), "{text} as {data_type}: no {expected} in {found}");
    }
}

#[test]
fn a_json_string_stays_one_unless_its_column_has_only_documents() {
    let read = |line: &str, first: &str, second: &str| {
        with_flags(line, &format!("{{\"j\":{first}}}\n{{\"j\":{second}}}\n"), "j JSON")
    };
    assert_eq!(read("", r#""123""#, "5"), "\"123\"\n5");
    assert_eq!(read("", r#""null""#, r#""hello""#), "\"null\"\n\"hello\"");
    assert_eq!(read("", r#""null""#, r#""\"x\"""#), "null\n\"x\"");
    assert_eq!(read("--json-strings documents", r#""123""#, "5"), "123\n5");
    assert_eq!(read("--json-strings text", r#""null""#, "5"), "\"null\"\n5");
}

/// Returns the columns and the key of a new table for a file, or the reason for its refusal.
fn designed(line: &str, file: &str) -> String {
    let format = flags(line).expect(line);
    let document = open(file.as_bytes(), &format, Ok).expect("it opens");
    let request = Request { table: "t".into(), format, ..Request::default() };
    match design(document, &request) {
        Ok(design) => {
            let words: Vec<&str> = design.statement.split_whitespace().skip(4).collect();
            words.join(" ").replace(", ) PRIMARY KEY", ";").replace("(MAX)", "")
        }
        Err(ReadError::File(reason)) => reason,
        Err(ReadError::Row(row)) => row.describe("file"),
    }
}

#[test]
fn a_line_with_a_hash_is_a_comment_only_if_it_has_other_cells() {
    let long = format!("{}id,name\n1,Ada\n", "# a, b, c; d\n".repeat(50));
    for (file, expected, remark) in [
        ("# v2\nid,name\n1,Ada\n# restart\n", &["1|Ada"][..], "line 1 and 1 more: skipped as a c"),
        ("id,name\n#a b c\n1,Ada\n", &["1|Ada"], "line 2: skipped as a comment"),
        (&long, &["1|Ada"], "line 1 and 49 more: skipped as a comment"),
        ("name,id\n#1,7\n", &["7|#1"], ""),
        ("# id,name\n1,Ada\n", &["1|Ada"], ""),
        ("#id,name\n1,Ada,\n", &["1|Ada"], ""),
    ] {
        let format = Format::default();
        assert_eq!(texts(file.as_bytes(), PERSON, &format), expected, "{file}");
        let document = open(file.as_bytes(), &format, Ok).expect("it opens");
        let input = Input { document, format, columns: Arc::new(columns(PERSON)) };
        let mut rows = input.rows().expect("it fits");
        while rows.next_valid().expect("it reads").is_some() {}
        let remarks = rows.remarks.lines().concat();
        assert!(
            remarks.starts_with(remark) && remarks.is_empty() == remark.is_empty(),
            "{remarks}"
        );
        assert!(designed("", file).contains("id INT64"), "{file}");
    }
}

#[test]
fn rows_that_begin_with_a_hash_are_never_comments() {
    let found = |file: &str| texts(file.as_bytes(), PERSON, &Format::default()).join("\n");
    let damaged = found("name,id\n#a,1\n# note\n#b,c,2\n");
    assert!(damaged.starts_with("1|#a\nfile, line 4: 3 cells"), "{damaged}");
    let footer = found("#name,id\n#a,1\n#b,2\nMade by Ada, in Rome, today\nPage 1, of 1, end\n");
    assert!(footer.starts_with("1|#a\n2|#b\nfile, line 4: 3 cells"), "{footer}");
}

/// Returns a workbook whose cells are texts, with `|` between those of a row.
fn workbook(sheets: &[(&str, &[&str])]) -> Vec<u8> {
    let mut workbook = rust_xlsxwriter::Workbook::new();
    for (name, rows) in sheets {
        let sheet = workbook.add_worksheet().set_name(*name).expect("a valid name");
        sheet.write_row_matrix(0, 0, rows.iter().map(|row| row.split('|'))).expect("they fit");
    }
    workbook.save_to_buffer().expect("it is valid")
}

#[test]
fn a_first_sheet_is_skipped_only_if_it_holds_no_table() {
    let read = |first: &[&str], second: &[&str]| {
        let format = Format::default();
        let file = workbook(&[("A", first), ("B", second)]);
        let document = open(&file, &format, Ok).expect("it opens");
        document.read(&format).expect("it reads").description
    };
    let (table, notes) = (&["id|name", "1|Ada"][..], &["Read me", "Prices are in euros."][..]);
    for first in [notes, &["Report"], &["Made by Ada", "Made on Monday"], &[]] {
        let found = read(first, table);
        assert!(
            found.starts_with("sheet A is skipped, because it holds no table; sheet B"),
            "{found}"
        );
    }
    for first in [table, &["name", "Ada", "Sam"], &["id|name"]] {
        assert!(read(first, table).starts_with("sheet A ("), "{first:?}");
    }
    assert!(read(notes, notes).starts_with("sheet A ("));
}

#[test]
fn a_second_sheet_for_the_same_table_is_not_left_out() {
    let columns = Arc::new(crate::columns::tests::columns("id INT64 KEY, name STRING"));
    let check = |second: &[&str], sheet: Option<&str>| {
        let format = Format { sheet: sheet.map(str::to_owned), ..Format::default() };
        let file = workbook(&[("A", &["id|name", "1|Ada"]), ("B", second)]);
        let document = open(&file, &format, Ok).expect("it opens");
        Input { document, format: format.clone(), columns: columns.clone() }
            .check_no_other_sheet(&format)
    };
    let refusal = check(&["February", "name|id", "Sam|2"], None).expect_err("both fit");
    assert!(refusal.contains("sheet B would be left out"), "{refusal}");
    assert_eq!(check(&["id|name", "2|Sam"], Some("A")), Ok(()));
    assert!(check(&["id|name|note", "2|Sam|new"], None).is_err());
    assert_eq!(check(&["id|name"], None), Ok(()));
    assert_eq!(check(&["id|price", "1|5"], None), Ok(()));
}

#[test]
fn a_text_of_a_workbook_stays_one() {
    let file = workbook(&[("A", &["id|version|size", "1|1.1|1.5", "2|1.10|2"])]);
    let document = open(&file, &Format::default(), Ok).expect("it opens");
    let design = design(document, &Request { table: "t".into(), ..Request::default() });
    let statement = design.expect("it fits").statement;
    assert!(statement.contains("version STRING(MAX),\n  size STRING(MAX)"), "{statement}");
}

#[test]
fn json_in_a_cell_keeps_its_type() {
    assert_eq!(
        designed("", "id,doc\n1,\"{\n\"\"a\"\":\n[\n7]}\"\n2,plain\n"),
        "id INT64 NOT NULL, doc STRING; (id)"
    );
    let nested = |number: &str| designed("", &format!("{{\"id\":1,\"place\":{{\"x\":{number}}}}}"));
    assert_eq!(nested("0.39240506000000003"), "id INT64 NOT NULL, place JSON; (id)");
    assert!(nested("0.392405060000000031234").contains("STRING"));
}

#[test]
fn a_new_column_gets_the_type_that_keeps_all_its_cells() {
    for (cells, expected) in [
        ("1|NA|-3", "INT64"),
        ("1|2.5|NaN", "FLOAT64"),
        ("1,5|2", "FLOAT64"),
        ("1,234|7", "INT64"),
        ("$1.50|$2", "NUMERIC"),
        ("12345678901234567890|1", "NUMERIC"),
        ("01234|99501", "STRING"),
        ("+4712345678|1", "STRING"),
        ("10.100.200.123|192.168.100.200", "STRING"),
        ("$1|€2", "STRING"),
        ("Yes|no", "BOOL"),
        ("1/31/2024|2/1/2024", "DATE"),
        ("2024-01-31|2024-01-31 10:00", "TIMESTAMP"),
        ("1.2.10|1.3.11", "STRING"),
        ("NA|", "STRING"),
    ] {
        let file = cells
            .split('|')
            .zip(1..)
            .fold("id\tx\n".to_owned(), |all, (cell, id)| format!("{all}{id}\t{cell}\n"));
        assert_eq!(
            designed("", &file),
            format!("id INT64 NOT NULL, x {expected}; (id)"),
            "{cells}"
        );
    }
}

#[test]
fn a_new_table_gets_names_and_a_key() {
    for (line, file, expected) in [
        (
            "",
            "Stock;;\n;;\nOrder;Item no.;Item no\n1;a;2\n1;b;3\n;;\n",
            "`order` INT64, item_no STRING NOT NULL, item_no_2 INT64; (item_no)",
        ),
        ("", ",id\n0,7\n1,8\n", "column_1 INT64, id INT64 NOT NULL; (id)"),
        ("", ",id\n,7\n,8\n", "id INT64 NOT NULL; (id)"),
        ("--no-header", "1,a\n", "column_1 INT64 NOT NULL, column_2 STRING; (column_1)"),
        ("--map b= --map a=c", "a,b\n1,x\n", "c INT64 NOT NULL; (c)"),
        (
            "",
            "{\"a\":\"1\",\"b\":[1]}\n{\"a\":\"2\",\"c\":{}}",
            "a STRING NOT NULL, b ARRAY<INT64>, c JSON; (a)",
        ),
        ("", "n\n1\n1.0e0\n", "n FLOAT64, rowid INT64 NOT NULL GENERATED BY DEFAULT"),
        ("", "n\n\"1,000\"\n1000\n", "n INT64, rowid INT64"),
        ("", "id;v;w\n1;1,250;0,5\n", "id INT64 NOT NULL, v STRING, w FLOAT64"),
        ("--decimal ,", "id;v\n1;1,250\n", "id INT64 NOT NULL, v FLOAT64"),
        ("", "name,,\nAda,Oslo,NO\nBo,Lyon,FR\n", "the header can be line 1 or line 2"),
        ("", "name,,\n\nAda,x,NA\nBo,y,3\nCy,z,6\n", "the header can be line 1 or line 3"),
        ("", ",,Q1,Q2\nland,town,in,out\na,b,1,2\n", "the header can be line 1 or line 2"),
        ("", "// note\n[{\"id\":1}]", "has JSON"),
        ("", "1,Ada\n2,Sam\n", "line 1 can be a header or a row"),
        ("", "id,day\n1,2/1/2024\n", "id INT64 NOT NULL, day STRING"),
    ] {
        let found = designed(line, file);
        assert!(found.starts_with(expected), "{file}: {found}");
    }
}

#[test]
fn a_point_in_a_json_number_is_the_decimal_point() {
    for line in ["", "--decimal .", "--decimal ,"] {
        for data_type in ["FLOAT32", "FLOAT64", "NUMERIC"] {
            let file = "{\"n\":1.125}\n{\"n\":-2.5}\n{\"n\":\"3,5\"}\n";
            let rows = with_flags(line, file, &format!("n {data_type} KEY"));
            assert!(rows.starts_with("1.125\n-2.5\n"), "{line} {data_type}: {rows}");
            assert_eq!(rows.ends_with("\n3.5"), line != "--decimal .", "{line} {data_type}");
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
        proptest::option::of(micros.prop_map(Value::from_micros)),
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
        format in prop_oneof![Just(RowFormat::Csv), Just(RowFormat::Json), Just(RowFormat::Parquet)],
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
        if !(expected.is_empty() && format == RowFormat::Json) {
            prop_assert_eq!(read(&file, &columns, &Format::default()), expected, "{}", shown);
        }
    }
}
