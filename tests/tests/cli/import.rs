//! Exports and imports tables with the real binary. Existing rows are replaced, and rejected rows
//! are written to a file.

use crate::support::{Universe, run};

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
    let wanted = "imported 3 rows into parts, of which 1 replaced an earlier line of the file \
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
fn the_last_line_with_a_key_wins() {
    let universe = Universe::with(1, SCHEMA);
    let file = universe.file("things.csv", "id,word\n7,early\n8,other\n7,late\n");
    let summary = universe.import("things", &file).ok();
    let wanted = "imported 3 rows into things, of which 1 replaced an earlier line of the file \
                  (first: line 4, id 7), in ";
    assert!(summary.starts_with(wanted), "{summary}");
    assert_eq!(universe.query("SELECT id, word FROM things ORDER BY id"), ["7,late", "8,other"]);
}
