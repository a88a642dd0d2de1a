//! Exports and imports tables with the real binary. Existing rows are replaced, and rejected rows
//! are written to a file.

mod new_tables;
mod sqlite;

use crate::support::{Universe, feed, meridian, repository, run};

const SCHEMA: &str = "CREATE TABLE things (
  id      INT64 NOT NULL,
  word    STRING(MAX),
  bytes   BYTES(MAX),
  weight  FLOAT64,
  is_good BOOL,
  day     DATE,
  moment  TIMESTAMP,
) PRIMARY KEY (id);
CREATE TABLE parts (
  id   INT64 NOT NULL,
  part INT64 NOT NULL,
) PRIMARY KEY (id, part), INTERLEAVE IN PARENT things;
";

const THINGS: &str = "INSERT INTO things VALUES
  (1, '', b'', -0.0, true, DATE '0001-01-01', TIMESTAMP '2024-01-31 10:00:00.000001Z'),
  (2, NULL, NULL, NULL, NULL, NULL, NULL),
  (3, 'NULL', b'a,\\x00\"', 0.1, false, DATE '9999-12-31', TIMESTAMP '1969-12-31 23:59:59Z'),
  (4, ' \"a\",\\n''b'';\\r\\n', b'\\x27', 1e300, true, DATE '2024-02-29', TIMESTAMP '2024-02-29');
";

#[test]
fn an_export_comes_back_as_the_same_table() {
    let universe = Universe::with(1, SCHEMA);
    universe.sql(THINGS).ok();
    for format in ["csv", "json"] {
        let all = "SELECT * FROM things ORDER BY id";
        let export = || run(universe.command("sql").args(["--format", format, "-e", all])).ok();
        let exported = export();
        let file = universe.file("things", &exported);
        let mut import = universe.command("import");
        import.args(["--table", "things"]).arg(file);
        let summary = run(&mut import).ok();
        assert!(summary.contains("0 inserted, 0 replaced, 4 unchanged"), "{summary}");
        universe.sql("DELETE FROM things WHERE true;").ok();
        let summary = run(&mut import).ok();
        assert!(summary.contains("4 inserted, 0 replaced, 0 rejected"), "{summary}");
        assert_eq!(export(), exported);
    }
}

#[test]
fn an_export_that_fails_late_keeps_the_old_file() {
    let universe = Universe::with(1, SCHEMA);
    let file = universe.file("out.csv", "the old content\n");
    let export = |last: u32| {
        let query = format!("SELECT DIV(1, 15000 - i) a FROM UNNEST(GENERATE_ARRAY(1, {last})) i");
        universe.sql(&format!("\\copy ({query}) to {}\n", file.display()))
    };
    export(15_000).fails(&["division by zero"]);
    assert_eq!(std::fs::read_to_string(&file).expect("it stays"), "the old content\n");
    export(1).ok();
    assert_eq!(std::fs::read_to_string(&file).expect("it is new"), "a\n0\n");
}

#[test]
fn the_export_of_an_empty_table_can_be_imported() {
    let universe = Universe::with(1, SCHEMA);
    for format in ["csv", "json"] {
        let all = "SELECT * FROM things";
        let exported = run(universe.command("sql").args(["--format", format, "-e", all])).ok();
        let file = universe.file(&format!("things.{format}"), &exported);
        let summary = universe.import("things", &file).ok();
        assert!(summary.starts_with("imported 0 rows"), "{summary}");
    }
    universe.import("things", &universe.file("empty.csv", "")).fails(&["is empty"]);
}

#[test]
fn refused_rows_are_collected_and_can_be_imported_when_they_are_right() {
    let universe = Universe::with(1, SCHEMA);
    universe.sql("INSERT INTO things (id) VALUES (1), (2);").ok();
    // The second row has no parent, the third has a non-numeric value, and the fifth duplicates the
    // first.
    let file = universe.file("parts.csv", "id;part\n1;1\n9;1\n1;x\n2;1\n1;1\n");
    let rejects = universe.beside("refused.csv");
    let mut import = universe.command("import");
    import.args(["--table", "parts", "--rejects"]).arg(&rejects).arg(&file);
    let ended = run(&mut import);
    for word in ["separator `;`", "line 4, column part: cannot read 'x'", "line 3: ", "things"] {
        assert!(ended.stderr.contains(word), "no {word} in {}", ended.stderr);
    }
    let summary = ended.ok();
    let wanted = "imported 3 rows into parts, of which 1 had the key of an earlier line \
                  (first: line 6, id 1, part 1), in ";
    assert!(summary.starts_with(wanted), "{summary}");
    assert!(summary.contains("2 inserted, 0 replaced, 1 unchanged, 2 rejected"), "{summary}");
    let refused = std::fs::read_to_string(&rejects).expect("it is written");
    assert_eq!(refused, "\u{feff}id;part\n1;x\n9;1\n");

    universe.file("refused.csv", &refused.replace('x', "3").replace('9', "2"));
    run(universe.command("import").args(["--table", "parts"]).arg(&rejects)).ok();
    assert_eq!(universe.query("SELECT * FROM parts ORDER BY id, part"), ["1,1", "1,3", "2,1"]);

    // The file for rejected rows must not be the file being imported.
    let mut same = universe.command("import");
    same.args(["--table", "parts", "--rejects"]).arg(&file).arg(&file);
    run(&mut same).fails(&["this is the imported file"]);
}

#[test]
fn with_replace_the_last_line_with_a_key_wins() {
    let universe = Universe::with(1, SCHEMA);
    let file = universe.file("things.csv", "id,word\n7,early\n8,other\n7,late\n");
    let summary = universe.replace("things", &file).ok();
    let wanted = "imported 3 rows into things, of which 1 had the key of an earlier line \
                  (first: line 4, id 7), in ";
    assert!(summary.starts_with(wanted), "{summary}");
    assert_eq!(universe.query("SELECT id, word FROM things ORDER BY id"), ["7,late", "8,other"]);
}

#[test]
fn floats_with_other_bits_can_be_one_key() {
    let universe = Universe::with(1, "CREATE TABLE t (f FLOAT64, n INT64) PRIMARY KEY (f);");
    universe.replace("t", &universe.file("t.csv", "f,n\nNaN,1\n0,2\n-NaN,3\n-0.0,4\n")).ok();
    assert_eq!(universe.query("SELECT n FROM t ORDER BY n"), ["3", "4"]);
}

/// I3. The file has just enough rows to be sorted.
#[test]
fn a_sorted_import_keeps_the_last_line_of_a_key_and_names_a_refused_line() {
    const ROWS: u64 = 20_010;
    let table = "CREATE TABLE t (id INT64, n INT64, CHECK (n >= 0)) PRIMARY KEY (id DESC);";
    let universe = Universe::with(1, table);
    let lines: String = (0..ROWS).map(|n| format!("{},{n}\n", n * 7 % ROWS)).collect();
    let file = universe.file("t.csv", &format!("id,n\n{lines}7,99999\n{ROWS},-1\n"));
    universe.replace("t", &file).fails(&[
        "line 20013",
        "the condition is",
        "from all over the file",
    ]);

    let universe = Universe::with(1, table);
    let file = universe.file("t.csv", &format!("id,n\n{lines}7,99999\n"));
    universe.import("t", &file).fails(&["line 20012", "--replace"]);
    let universe = Universe::with(1, table);
    let file = universe.file("t.csv", &format!("id,n\n{lines}7,99999\n"));
    let summary = universe.replace("t", &file).ok();
    assert!(summary.contains("20010 inserted, 1 replaced"), "{summary}");
    let others = format!("SELECT id, n FROM t WHERE id != MOD(n * 7, {ROWS})");
    assert_eq!(universe.query(&others), ["7,99999"]);
}

/// A batch has 40,000 rows, so the two lines of the last key lie in different ones.
#[test]
fn encoded_rows_keep_their_columns_their_lines_and_their_order() {
    let tables = "CREATE TABLE p (a INT64) PRIMARY KEY (a); INSERT INTO p (a) VALUES (1);
        CREATE TABLE t (a INT64, id INT64, n INT64) PRIMARY KEY (a, id), INTERLEAVE IN PARENT p;
        CREATE TABLE u (a INT64, id INT64, n INT64) PRIMARY KEY (a, id), INTERLEAVE IN PARENT p;";
    let universe = Universe::with(1, tables);
    let file = |rows: u64, last: &str| {
        let lines: String = (0..rows).map(|n| format!("{n},{},1\n", n * 7 % rows)).collect();
        universe.file("t.csv", &format!("n,id,a\n{lines}{last}\n"))
    };
    universe.import("t", &file(20_010, "5,5,0")).fails(&["line 20012", "has no parent row"]);
    universe.import("t", &file(20_010, "5,-5,1")).ok();
    assert_eq!(universe.query("SELECT id, n FROM t WHERE id != MOD(n * 7, 20010)"), ["-5,5"]);
    assert_eq!(universe.query("SELECT COUNT(*) FROM t"), ["20011"]);

    let summary = universe.replace("u", &file(40_000, "0,39999,1")).ok();
    assert!(
        summary.contains("first: line 40002") && summary.contains("40000 inserted, 1 replaced"),
        "{summary}"
    );
    assert_eq!(universe.query("SELECT id, n FROM u WHERE id != MOD(n * 7, 40000)"), ["39999,0"]);
}

#[test]
fn a_sorted_import_keeps_nanoseconds() {
    let table = "CREATE TABLE t (a TIMESTAMP, b TIMESTAMP, c ARRAY<TIMESTAMP>) PRIMARY KEY (b);";
    let universe = Universe::with(1, table);
    let at = |nanos: u32| format!("2024-01-01T00:00:00.{nanos:09}Z");
    let line = |n| format!("{},{},\"[null,\"\"{}\"\"]\"\n", at(0), at(n), at(n + 1));
    let lines: String = (0..20_010).rev().map(line).collect();
    universe.import("t", &universe.file("t.csv", &format!("a,b,c\n{lines}"))).ok();
    let right = "SELECT COUNT(*) FROM t WHERE a = '2024-01-01T00:00:00Z' \
        AND TIMESTAMP_DIFF(c[OFFSET(1)], b, NANOSECOND) = 1";
    assert_eq!(universe.query(right), ["20010"]);
}

#[test]
fn a_file_may_omit_what_the_table_supplies() {
    let schema = "CREATE TABLE t (
      id INT64 NOT NULL AUTO_INCREMENT, n INT64, state STRING(9) NOT NULL DEFAULT ('new'),
      twice INT64 NOT NULL AS (n * 2) STORED) PRIMARY KEY (id);
    CREATE TABLE u (n INT64, half INT64 AS (DIV(n, 2)) STORED, note STRING(9)) PRIMARY KEY (half, n);";
    let universe = Universe::with(1, schema);
    let ended = universe.import("t", &universe.file("t.csv", "n,twice\n5,0\n5,0\n"));
    assert!(ended.stderr.contains("computes the values: twice"), "{}", ended.stderr);
    assert_eq!(universe.query("SELECT n, state, twice FROM t"), ["5,new,10", "5,new,10"]);
    let summary = universe.replace("u", &universe.file("u.csv", "n,note\n4,a\n6,b\n4,c\n")).ok();
    assert!(summary.contains("2 inserted, 1 replaced"), "{summary}");
    assert_eq!(universe.query("SELECT * FROM u ORDER BY n"), ["4,2,c", "6,3,b"]);
}

#[test]
fn rows_that_break_constraints_are_collected() {
    let schema = "CREATE TABLE t (id INT64, badge INT64, boss INT64, CHECK (badge > 0),
      FOREIGN KEY (boss) REFERENCES t (id)) PRIMARY KEY (id);
    CREATE UNIQUE INDEX badges ON t (badge);";
    let universe = Universe::with(1, schema);
    let file = universe.file("t.csv", "id,badge,boss\n1,5,4\n2,-1,\n3,7,9\n4,6,\n5,5,\n6,8,1\n");
    let rejects = universe.beside("refused.csv");
    let mut import = universe.command("import");
    run(import.args(["--table", "t", "--batch", "4", "--rejects"]).arg(&rejects).arg(&file)).ok();
    assert_eq!(universe.query("SELECT id FROM t ORDER BY id"), ["1", "4", "6"]);
    let refused = std::fs::read_to_string(&rejects).expect("it is written");
    assert_eq!(refused, "\u{feff}id,badge,boss\n2,-1,\n3,7,9\n5,5,\n");
}

#[test]
fn a_table_is_created_from_parquet_and_from_a_pipe() {
    let universe = Universe::with(1, SCHEMA);
    universe.sql(THINGS).ok();
    let file = universe.beside("copy.parquet");
    universe.sql(&format!("\\copy things to {}\n", file.display())).ok();
    let printed = run(universe.command("import").arg("--create").arg(&file)).ok();
    assert!(printed.starts_with("CREATE TABLE copy (\n  id INT64 NOT NULL,"), "{printed}");
    assert_eq!(universe.query("SELECT * FROM copy"), universe.query("SELECT * FROM things"));
    run(universe.command("import").arg("--create").arg(&file)).fails(&["already exists"]);

    let mut piped = universe.command("import");
    piped.args(["--create", "--table", "days", "/dev/stdin"]);
    let ended = feed(&mut piped, "day\n2/1/2024\n1/31/2024\nNA\n2/1/2024\n");
    assert!(!ended.stderr.contains("'NA'"), "{}", ended.stderr);
    let days = universe.query("SELECT rowid, * FROM days ORDER BY rowid");
    assert_eq!(days, ["1,2024-02-01", "2,2024-01-31", "3,", "4,2024-02-01"]);
}

/// The workbook has a sheet of notes, and then one with a title, a date, a time and a formula.
#[test]
fn a_workbook_gives_the_sheet_that_fits() {
    let universe = Universe::with(1, SCHEMA);
    let file = repository().join("tests/files/things.xlsx");
    let ended = universe.import("things", &file);
    assert!(
        ended.stderr.contains("sheet Things (--sheet reads another: Notes)"),
        "{}",
        ended.stderr
    );
    let rows =
        universe.query("SELECT id, word, weight, is_good, day, moment FROM things ORDER BY id");
    let first = "1,\"a, \"\"b\"\"\",1.125,true,2024-01-31,2024-01-31T15:15:00.000000Z";
    assert_eq!(rows, [first, "2,007,,,,"]);
}

/// Opens a file as a table, and returns its names and sorted rows on one line, or the refusal.
fn opened(file: &std::path::Path) -> String {
    let query =
        format!("SELECT * FROM {} ORDER BY 1, 2", file.file_stem().expect("a name").display());
    let ended = run(meridian().args(["sql", "--format=csv", "-e", &query]).arg(file));
    if ended.code == Some(1) { ended.stderr } else { ended.ok().trim_end().replace('\n', "|") }
}

#[test]
fn a_file_keeps_its_names_and_all_its_rows() {
    let folder = Universe::new(1);
    for (text, expected) in [
        ("{\"$key\":\"x\",\"key\":7}", "key_2,key|x,7"),
        ("Cost %,Cost\n1,2\n", "cost_2,cost|1,2"),
        ("a,a,a_2\n1,2,3\n", "a,a_3,a_2|1,2,3"),
        (",column_1\n1,2\n", "column_1_2,column_1|1,2"),
        (",,lo,hi\na,b,,\nc,d,1,2\ne,f,3,4\n", "column_1,column_2,lo,hi|a,b,,|c,d,1,2|e,f,3,4"),
        (",,hi\na,b,N/A\nc,d,1\n", "column_1,column_2,hi|a,b,|c,d,1"),
        ("k,,,hi\na,b,c,NULL\nd,e,f,1\n", "k,column_2,column_3,hi|a,b,c,|d,e,f,1"),
        ("Games,May,,\nk,NA,EU,JP\na,1,2,3\n", "k,na,eu,jp|a,1,2,3"),
        ("k,v\r1,a\r2,b\r\n", "k,v|1,a|2,b"),
        ("k,v\r1,\"a\nb\"\r2,c\n3,d\n\n", "k,v|1,\"a|b\"|2,c|3,d"),
        ("k,\"v\rw\"\r1,a\r", "k,v_w|1,a"),
        ("k,v\r\r\n1,a\r\r\n", "k,v|1,a"),
        ("[k],[v]\n1,a\n", "k,v|1,a"),
    ] {
        assert_eq!(opened(&folder.file("t.txt", text)), expected, "{text:?}");
    }
}

#[test]
fn a_file_that_would_lose_rows_is_refused() {
    let folder = Universe::new(1);
    for (name, text, expected) in [
        ("t.txt", "[[\"x\",NaN],[\"y\",4]]", "must be an object"),
        ("t.txt", "[\"x\",\"y\"]\n[\"z\",\"w\"]\n", "must be an object"),
        ("t.txt", "[\n  true,\n  false\n]", "must be an object"),
        ("t.json", "null", "the value on line 1"),
        ("t.txt", "\"k\n", "line 1: the quote"),
        ("t.txt", "k,,,n\na,b,c,unknown\nd,e,f,1\n", "line 1 or line 2"),
        ("t.txt", "k,\"v\na,b\nc,d\n", "line 1: the quote"),
        ("t.txt", "k,,\na,b,NA\nc,d,1\n", "line 1 or line 2"),
    ] {
        let found = opened(&folder.file(name, text));
        assert!(found.contains(expected), "{text:?}: {found}");
    }
}

#[test]
fn times_keep_their_fractions_of_a_second() {
    let rows = |name| opened(&repository().join("tests/files").join(name));
    assert_eq!(rows("times.xlsx"), "id,took|1,00:01:59.996|2,26:00:00.040|3,08:30:00");
    let first = r#"1,2001-09-09T01:46:40.123456789Z,"[""1970-01-01T00:00:00.000001001Z""]""#;
    let expected = format!("id,taken,more|{first}|2,1969-12-31T23:59:59.999999999Z,[]|3,,");
    assert_eq!(rows("int96.parquet"), expected);
}

#[test]
fn stored_rows_are_compared_with_their_nanoseconds() {
    let universe = Universe::with(1, SCHEMA);
    for (digits, counts) in
        [("000001007", "1 inserted"), ("000001007", "1 unchanged"), ("000001", "1 replaced")]
    {
        let moment = format!("2031-05-06T07:08:09.{digits}Z");
        let file = universe.file("things.csv", &format!("id,moment\n1,{moment}\n"));
        let summary = universe.replace("things", &file).ok();
        assert!(summary.contains(counts), "{summary}");
        assert_eq!(universe.query("SELECT moment FROM things"), [moment]);
    }
}
