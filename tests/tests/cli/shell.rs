//! Tests `meridian sql` with statements from standard input, the command line and files.

mod files;
mod stored_text;

use crate::support::{Ended, Process, Universe, feed, run};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

const SCHEMA: &str = "CREATE TABLE singers (
  id   INT64 NOT NULL,
  name STRING(20),
) PRIMARY KEY (id);
CREATE TABLE albums (
  id    INT64 NOT NULL,
  album INT64 NOT NULL,
  title STRING(MAX) NOT NULL,
) PRIMARY KEY (id, album), INTERLEAVE IN PARENT singers ON DELETE CASCADE;
";

fn a_life_of_rows(replicas: u32) {
    let universe = Universe::with(replicas, SCHEMA);
    universe
        .sql("INSERT INTO singers (id, name) VALUES (1, 'Ada'), (2, NULL), (3, 'Cy, \"C\"')")
        .ok();
    // Each script runs in a new process, so any rows that it finds came from disk.
    let all = "SELECT id, name FROM singers ORDER BY id";
    assert_eq!(universe.query(all), ["1,Ada", "2,", "3,\"Cy, \"\"C\"\"\""]);
    universe
        .sql("UPDATE singers SET name = 'Bo' WHERE id = 2; DELETE FROM singers WHERE id = 3;")
        .ok();
    assert_eq!(universe.query(all), ["1,Ada", "2,Bo"]);

    // A transaction that writes to two directories commits both writes or neither.
    universe
        .sql(
            "BEGIN;
             UPDATE singers SET name = 'Ida' WHERE id = 1;
             INSERT INTO singers (id, name) VALUES (4, 'Di');
             SELECT name FROM singers WHERE id = 1;
             ROLLBACK;",
        )
        .ok();
    assert_eq!(universe.query(all), ["1,Ada", "2,Bo"]);
    let seen = universe
        .sql(
            "BEGIN;
             UPDATE singers SET name = 'Ida' WHERE id = 1;
             INSERT INTO albums (id, album, title) VALUES (1, 1, 'one'), (2, 1, 'two');
             SELECT name FROM singers WHERE id = 1;
             COMMIT;",
        )
        .ok();
    assert_eq!(seen, "name\nIda\n", "a transaction reads its own writes");
    let joined =
        "SELECT s.name, a.title FROM singers AS s JOIN albums AS a ON a.id = s.id ORDER BY s.id";
    assert_eq!(universe.query(joined), ["Ida,one", "Bo,two"]);
    universe.sql("DELETE FROM singers WHERE id = 1").ok();
    assert_eq!(universe.query(joined), ["Bo,two"], "children go with their parent");
}

#[test]
fn a_life_of_rows_on_one_replica() {
    a_life_of_rows(1);
}

#[test]
fn a_life_of_rows_on_three_replicas() {
    a_life_of_rows(3);
}

#[test]
fn texts_and_files_run_in_the_order_given() {
    let universe = Universe::new(1);
    let schema = universe.file("schema.sql", SCHEMA);
    let select = universe.file("select.sql", "-- a comment; first\nSELECT name FROM singers;\n");
    let mut command = universe.command("sql");
    command.arg("-f").arg(schema);
    command.args([
        "-e",
        "INSERT INTO singers (id, name) VALUES (7, 'Gus')",
        "--format",
        "json",
        "-f",
    ]);
    command.arg(select).args(["-e", "DELETE FROM singers WHERE true", "-e"]);
    command.arg("SELECT COUNT(*) AS n FROM singers");
    assert_eq!(run(&mut command).ok(), "{\"name\":\"Gus\"}\n{\"n\":0}\n");
}

#[test]
fn tables_are_aligned_and_changes_counted() {
    let universe = Universe::with(1, SCHEMA);
    let script = "INSERT INTO singers (id, name) VALUES (1, 'Ada'), (10, NULL);
                  SELECT id, name FROM singers ORDER BY id;";
    let wanted = "2 rows affected\n id | name\n----+------\n  1 | Ada\n 10 | NULL\n\n";
    assert_eq!(feed(&mut universe.command("sql"), script).ok(), wanted);
}

#[test]
fn the_first_cell_of_a_result_can_be_kept() {
    let universe = Universe::with(1, SCHEMA);
    let seen = universe
        .sql(
            "SELECT 'Ada' AS name, 1 AS other;
             \\set name
             INSERT INTO singers (id, name) VALUES (1, ':{name}');
             SELECT name FROM singers;",
        )
        .ok();
    assert_eq!(seen, "name,other\nAda,1\nname\nAda\n");
    let missing = "SELECT 1;\n\\set one\nSELECT ':{missing}';";
    universe.sql(missing).fails(&["standard input:3", "missing is not set"]);
    assert_eq!(universe.query("SELECT 'http://localhost:{port}'"), ["http://localhost:{port}"]);
}

#[test]
fn scripts_have_any_line_end_and_may_be_utf16() {
    let universe = Universe::with(1, SCHEMA);
    let script = "-- setup\rINSERT INTO singers VALUES (1, 'Zoë');\rSELECT name FROM singers;\r";
    assert_eq!(universe.sql(script).ok(), "name\nZoë\n");
    let windows = "\u{feff}SELECT name\r\nFROM singers;\r\n";
    let bytes: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let file = universe.beside("utf16.sql");
    std::fs::write(&file, bytes).expect("a temporary file");
    let mut command = universe.command("sql");
    assert_eq!(run(command.args(["--format", "csv", "-f"]).arg(file)).ok(), "name\nZoë\n");
}

/// If the output is closed, as in `meridian sql … | head -1`, the command exits without panicking.
#[test]
fn a_closed_output_is_no_panic() {
    let universe = Universe::with(1, SCHEMA);
    for statement in ["SELECT 1;", "\\?", "\\d", "\\clock"] {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let mut command = universe.command("sql");
        command.args(["-e", statement]).stdin(Stdio::null()).stdout(writer).stderr(Stdio::piped());
        let output = command.spawn().and_then(|child| child.wait_with_output());
        let ended = Ended::from(output.expect("the binary runs"));
        ended.fails(&["output closed"]);
    }
}

/// After `2>&1 | head`, the message about the closed output cannot be written either.
#[test]
fn a_closed_output_for_messages_is_no_panic() {
    let universe = Universe::with(1, SCHEMA);
    for statement in ["SELECT 1;", "SELEC 1;"] {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let mut command = universe.command("sql");
        command.args(["-e", statement]).stdin(Stdio::null());
        command.stdout(writer.try_clone().expect("a second handle")).stderr(writer);
        assert_eq!(command.status().expect("the binary runs").code(), Some(1), "{statement}");
    }
}

#[test]
fn a_script_stops_at_its_first_error_and_an_open_transaction_is_rolled_back() {
    let universe = Universe::with(1, SCHEMA);
    let script =
        "INSERT INTO singers (id) VALUES (1);\n\nSELEC 1;\nINSERT INTO singers (id) VALUES (2);";
    universe.sql(script).fails(&["standard input:3"]);
    assert_eq!(universe.query("SELECT id FROM singers"), ["1"]);
    universe.sql("BEGIN; INSERT INTO singers (id) VALUES (3);").fails(&["rolled back"]);
    assert_eq!(universe.query("SELECT id FROM singers"), ["1"]);
}

/// A statement can span many lines. Dumps from other databases need this, because they put each row
/// of an INSERT on its own line.
#[test]
fn an_insert_may_have_ten_thousand_lines() {
    let schema =
        "CREATE TABLE calls (id INT64 NOT NULL, note STRING(20), began TIMESTAMP) PRIMARY KEY (id)";
    let universe = Universe::with(1, schema);
    let row =
        |id: u32| format!("({id}, 'call; {id}', TIMESTAMP '2025-06-30 08:15:{:02}Z')", id % 60);
    let rows: Vec<String> = (1..=10_000).map(row).collect();
    let script = format!("INSERT INTO calls (id, note, began) VALUES\n{};\n", rows.join(",\n"));
    assert_eq!(feed(&mut universe.command("sql"), &script).ok(), "10000 rows affected\n");
    let last = universe.query("SELECT note, began FROM calls WHERE id = 10000");
    assert_eq!(last, ["call; 10000,2025-06-30T08:15:40.000000Z"]);
}

#[test]
fn integers_may_be_hexadecimal() {
    assert_eq!(Universe::new(1).query("SELECT 0x2A AS n, 0x2A + 1 AS m"), ["42,43"]);
}

#[test]
fn many_rows_stream() {
    let universe = Universe::with(1, SCHEMA);
    let csv: String = (0..5_000).map(|id| format!("{id},singer {id}\n")).collect();
    let file = universe.file("singers.csv", &format!("ID,Name\n{csv}"));
    universe.import("singers", &file).ok();
    assert_eq!(universe.number("SELECT COUNT(*) AS n FROM singers"), 5_000);
    let text = feed(&mut universe.command("sql"), "SELECT id, name FROM singers ORDER BY id;").ok();
    assert_eq!(text.lines().count(), 5_000 + 3);
    assert!(text.contains("\n 4999 | singer 4999\n"));
}

/// Stops a query whose join would take hours to compute.
#[test]
fn a_query_that_only_computes_can_be_stopped() {
    let universe = Universe::with(1, SCHEMA);
    let csv: String = (0..20_000).map(|id| format!("{id},x\n")).collect();
    universe.import("singers", &universe.file("singers.csv", &format!("id,name\n{csv}"))).ok();
    let mut command = universe.command("sql");
    let join = "SELECT COUNT(*) FROM singers a JOIN singers b ON a.id < b.id JOIN singers c ON b.id < c.id";
    let mut query = Process::start(command.args(["-e", "SELECT 'begun'", "-e", join]));
    while query.line().expect("the first statement has a result") != " begun" {}
    // The test cannot see when the query starts computing, so it waits briefly. If Ctrl-C arrives
    // before that, the result must be the same.
    std::thread::sleep(std::time::Duration::from_millis(500));
    assert_eq!(query.interrupt().1, Some(130));
}

/// The shell prints rows as they arrive, and stops when its output is closed. The last of the 10
/// million rows divides by zero, so a shell that computed all rows would report that error.
#[test]
fn a_huge_result_begins_at_once_and_ends_with_its_pipe() {
    let query = |a: u32, b: u32| {
        format!(
            "SELECT a, b, DIV(1, a + b - 11000) AS c
             FROM UNNEST(GENERATE_ARRAY({a}, 10000)) AS a, UNNEST(GENERATE_ARRAY({b}, 1000)) AS b"
        )
    };
    let universe = Universe::new(1);
    universe.sql(&query(9_999, 999)).fails(&["by zero"]);
    let mut command = universe.command("sql");
    command.args(["--format", "csv", "-e", &query(1, 1)]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary runs");
    let output = BufReader::new(child.stdout.take().expect("it is piped"));
    // This statement drops the reader, which closes the pipe.
    let first: Vec<String> = output.lines().map_while(Result::ok).take(4).collect();
    let ended = Ended::from(child.wait_with_output().expect("it is ours to wait for"));
    let said = ended.fails(&["output closed"]);
    assert!(!said.contains("by zero"), "{said}");
    assert_eq!(first.len(), 4, "{first:?}");
    assert_eq!(first[0], "a,b,c");
    assert!(first[1..].iter().all(|row| row.ends_with(",0")), "{first:?}");
}

#[test]
fn commands_list_tables_indexes_views_and_databases() {
    let more = "CREATE INDEX ByName ON singers (name);
                CREATE VIEW named SQL SECURITY INVOKER AS SELECT name FROM singers;
                CREATE DATABASE shop;";
    let universe = Universe::with(1, &format!("{SCHEMA}{more}"));
    assert_eq!(universe.query("\\dt"), ["albums,\"id, album\",singers,CASCADE", "singers,id,,"]);
    assert_eq!(universe.query("\\di"), ["ByName,singers,name,\"\",NO,NO,public"]);
    assert_eq!(universe.query("\\di albums"), [""; 0]);
    assert_eq!(universe.sql("\\dv").ok(), "view,definition\nnamed,SELECT name FROM singers\n");
    assert_eq!(universe.query("\\l"), ["main,YES", "shop,NO"]);
}

#[test]
fn a_table_is_described_with_its_indexes_and_constraints() {
    let songs = "CREATE TABLE songs (id INT64 NOT NULL, singer INT64, plays INT64,
                   CONSTRAINT positive CHECK (plays > 0),
                   CONSTRAINT by_singer FOREIGN KEY (singer) REFERENCES singers (id)) PRIMARY KEY (id);
                 CREATE UNIQUE INDEX ByPlays ON songs (plays DESC);
                 INSERT INTO songs (id, plays) VALUES (1, 5);";
    let universe = Universe::with(1, &format!("{SCHEMA}{songs}"));
    let lines = universe.query("\\d+ songs");
    // The lines for the three columns come first. The foreign key's index is not listed.
    let wanted = [
        "CREATE UNIQUE INDEX ByPlays ON songs (plays DESC)",
        "CONSTRAINT positive CHECK (plays > 0)",
        "CONSTRAINT by_singer FOREIGN KEY (singer) REFERENCES singers (id)",
    ];
    assert_eq!(lines[3..6], wanted, "{lines:?}");
    assert!(lines[6].starts_with("1 row, "), "{lines:?}");
    assert_eq!(universe.query("\\d+ albums")[3], "interleaved in singers, ON DELETE CASCADE");
}

#[test]
fn a_statement_can_be_run_again() {
    let universe = Universe::new(1);
    // `\c` runs a statement internally, but `\g` still repeats the user's previous statement.
    let script = "SELECT 1 AS one \\g\nSELECT 2 AS two;\n\\c main\n\\g";
    assert_eq!(universe.sql(script).ok(), "one\n1\ntwo\n2\ntwo\n2\n");
    universe.sql("\\g").fails(&["\\g needs a statement before it"]);
}

#[test]
fn a_script_can_run_another() {
    let universe = Universe::with(1, SCHEMA);
    let inner = universe.file("inner.sql", "INSERT INTO singers VALUES (1, 'Ada');\n");
    let script = format!("\\i {}\nSELECT name FROM singers;", inner.display());
    assert_eq!(universe.sql(&script).ok(), "name\nAda\n");
    universe.file("inner.sql", "SELECT 1;\nSELEC 2;\n");
    universe.sql(&script).fails(&["standard input:1: ", "inner.sql:2: "]);
}

#[test]
fn results_can_go_to_a_file_and_back() {
    let universe = Universe::new(1);
    let file = universe.beside("results.csv");
    let script =
        format!("\\o {}\nSELECT 1 AS a;\nSELECT 2 AS b;\n\\o\nSELECT 3 AS c;", file.display());
    assert_eq!(universe.sql(&script).ok(), "c\n3\n");
    assert_eq!(std::fs::read_to_string(file).expect("it is written"), "a\n1\nb\n2\n");
}

#[test]
fn durations_are_printed_on_request() {
    let universe = Universe::new(1);
    let script = "SELECT 1 AS one;\n\\timing on\n\\g\n\\timing off\n\\g";
    let text = feed(&mut universe.command("sql"), script).ok();
    let parts: Vec<&str> = text.split(" one\n-----\n   1\n\n").collect();
    let ["", "", duration, ""] = parts[..] else { panic!("not only one duration: {text}") };
    let number = duration.strip_suffix(" ms\n").or_else(|| duration.strip_suffix(" s\n"));
    assert!(number.is_some_and(|number| number.parse::<f64>().is_ok()), "{text}");
}

#[test]
fn without_arguments_the_next_steps_are_listed() {
    let Ended { code, stdout, stderr } = run(&mut crate::support::meridian());
    assert_eq!((code, stdout.as_str()), (Some(2), ""));
    assert!(stderr.lines().count() <= 10, "{stderr}");
    for step in ["meridian sql", "meridian import", "meridian demo", "meridian help"] {
        assert!(stderr.contains(step), "no {step} in {stderr}");
    }
}

#[test]
fn groups_can_be_looked_at() {
    let universe = Universe::with(3, SCHEMA);
    let mut command = crate::support::meridian();
    command.args(["admin", "groups", "--json", "--data"]).arg(universe.data());
    let text = run(&mut command).ok();
    for replica in 1..=3 {
        let word = format!("\"replica\":{replica}");
        assert!(text.lines().filter(|line| line.contains(&word)).count() >= 2, "{text}");
    }
}

#[test]
fn commands_with_a_dot_need_no_semicolon() {
    let universe = Universe::with(1, "CREATE TABLE pets (id INT64) PRIMARY KEY (id);");
    assert_eq!(universe.sql(".headers on\n.tables\n.quit\nwrong;").ok(), universe.sql("\\dt").ok());
    assert!(universe.sql(".schema p%\n").ok().starts_with("CREATE TABLE pets"));
    assert_eq!(universe.sql(".mode csv\nSELECT p\n.id FROM pets AS p;").ok(), "id\n");
    assert!(universe.sql(".schema --indent pets\n").ok().starts_with("CREATE TABLE pets"));
    let table = universe.sql(".mode table\nSELECT 1 AS n;").ok();
    assert!(universe.sql(".mode line\n.mode table\nSELECT 1 AS n;").ok().ends_with(&table));
    universe.sql(".mode list\n").fails(&[".mode csv"]);
    universe.sql(".import a.csv pets\n").fails(&["\\copy TABLE from FILE"]);
}

#[test]
fn a_summary_has_counts_ranges_and_histograms() {
    let script = "\\format csv\n\\summarize SELECT n, IF(n > 1, 'b', 'a') AS s FROM UNNEST([1, 1, 80, NULL]) AS n";
    let printed = Universe::new(1).sql(script).ok();
    let rows: Vec<&str> = printed.trim_end().lines().skip(1).collect();
    assert_eq!(rows, ["n,INT64,3,1,2,1,80,█······▄", "s,STRING,4,0,2,a,b,█▃"]);
}
