//! Tests the binary in a real terminal: the `meridian sql` prompt, progress bars and logs.

use crate::support::Universe;
use crate::support::servers::Servers;
use crate::terminal::Terminal;
use std::os::unix::fs::PermissionsExt;

const SCHEMA: &str =
    "CREATE TABLE singers (id INT64 NOT NULL, name STRING(40), born DATE) PRIMARY KEY (id);
INSERT INTO singers (id, name) VALUES (1, 'Ada'), (2, 'Bo');";

/// A prompt on a universe with a table.
struct Prompt {
    terminal: Terminal,
    universe: Universe,
}

fn prompt_with(variables: &[(&str, &str)], lines: u16, columns: u16) -> Prompt {
    let universe = Universe::with(1, SCHEMA);
    let mut command = universe.command("sql");
    command.env("XDG_STATE_HOME", universe.beside("state")).envs(variables.iter().copied());
    let terminal = Terminal::open(&command, lines, columns);
    terminal.waits_at("meridian>");
    Prompt { terminal, universe }
}

fn prompt() -> Prompt {
    prompt_with(&[], 24, 80)
}

#[test]
fn names_are_completed_and_statements_have_colours() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("SELECT bor\t");
    terminal.waits_at("meridian> SELECT born");
    terminal.types(" FROM sin\t");
    terminal.waits_at("meridian> SELECT born FROM singers");
    assert!(terminal.is_coloured("SELECT") && !terminal.is_coloured("singers"));
    terminal.types(" WHERE id = 1;\r");
    terminal.shows("NULL");
    terminal.shows("(1 row");
}

#[test]
fn completion_and_help_follow_the_dialect() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("select name from singers group by rol\t");
    terminal.waits_at("meridian> select name from singers group by rollup");
    terminal.types(" (name); CREATE DATABASE p DIALECT POSTGRESQL; USE p;\r");
    terminal.waits_at("meridian:p>");
    terminal.types("\\df jsonb_pret\t\r");
    terminal.shows("jsonb_pretty | (jsonb) -> text");
    terminal.waits_at("meridian:p>");
    terminal.types("\\h refresh\r");
    terminal.shows("REFRESH MATERIALIZED VIEW [CONCURRENTLY]");
    terminal.waits_at("meridian:p>");
    terminal.types("create mat\t");
    terminal.waits_at("meridian:p> create materialized");
}

#[test]
fn a_password_stays_out_of_the_history() {
    let Prompt { mut terminal, universe } = prompt();
    terminal.types("CREATE USER ada ADMIN\rPASSWORD 'a marker password';\r");
    terminal.types("SELECT 6 * 700;\r");
    terminal.shows("4200");
    terminal.waits_at("meridian>");
    terminal.types("\\q\r");
    assert_eq!(terminal.code(), 0);
    let history = std::fs::read_to_string(universe.beside("state/meridian/history"));
    let history = history.expect("a history");
    assert!(history.contains("6 * 700") && !history.contains("marker"), "{history}");
}

#[test]
fn a_statement_of_several_lines_is_one_entry_of_the_history() {
    let Prompt { mut terminal, universe } = prompt();
    terminal.types("SELECT name\rFROM singers\rWHERE id = 2;\r");
    terminal.shows(" Bo");
    terminal.waits_at("meridian>");
    terminal.types("\x1b[A"); // the up arrow
    terminal.waits_at("WHERE id = 2;");
    terminal.types("\r");
    terminal.shows(" Bo");
    terminal.waits_at("meridian>");
    terminal.types("\\q\r");
    assert_eq!(terminal.code(), 0);
    // The statement is also in the next session's history. Ctrl-R searches the history.
    let mut command = universe.command("sql");
    command.env("XDG_STATE_HOME", universe.beside("state"));
    let mut terminal = Terminal::open(&command, 24, 80);
    terminal.waits_at("meridian>");
    terminal.types("\x12FROM sing");
    terminal.displays("WHERE id = 2;");
    terminal.types("\r");
    terminal.shows(" Bo");
}

#[test]
fn a_wide_result_fits_a_narrow_terminal() {
    let Prompt { mut terminal, universe: _universe } = prompt_with(&[], 24, 40);
    let query = "SELECT id, name, REPEAT('x', 30) AS long FROM singers WHERE id = 1;\r";
    terminal.types("SELECT id, REPEAT('x', 30) AS long, name FROM singers WHERE id = 1;\r");
    terminal.shows(&format!("  1 | {}… | Ada", "x".repeat(24)));
    terminal.shows("(long values are shortened; \\G shows all)");
    terminal.types("\\G\r");
    terminal.shows(&format!("long | {}", "x".repeat(30)));
    terminal
        .types("SELECT id, GENERATE_UUID() AS a, CURRENT_TIMESTAMP() AS b, name FROM singers;\r");
    terminal.shows("(3 of 4 columns; \\G shows all)");
    terminal.types("EXPLAIN SELECT name FROM singers WHERE id > 1 ORDER BY name;\r");
    terminal.shows("\n plan\r\n");
    terminal.types("SELECT CURRENT_TIMESTAMP() AS a, CURRENT_TIMESTAMP() AS b;\r");
    terminal.shows("-[ 1 ]");
    terminal.waits_at("meridian>");
    terminal.resize(24, 100);
    terminal.types(query);
    terminal.shows(" id | name | long");
    terminal.waits_at("meridian>");
    // Control characters in values do not reach the terminal.
    terminal.types("SELECT CODE_POINTS_TO_STRING([27, 91, 50, 74]) AS clear;\r");
    terminal.shows("\\u{1b}[2J");
}

#[test]
fn a_long_result_is_shown_in_the_pager() {
    let Prompt { mut terminal, universe: _universe } =
        prompt_with(&[("PAGER", "sed 's/^/paged/'")], 24, 80);
    terminal.types("SELECT n FROM UNNEST(GENERATE_ARRAY(1, 100)) AS n;\r");
    terminal.shows("paged");
    terminal.shows(" 100");
    terminal.waits_at("meridian>");
    terminal.types("SELECT n FROM UNNEST(GENERATE_ARRAY(1, 3)) AS n;\r\\pager off\r");
    terminal.shows("\r\n 3\r\n");
    terminal.waits_at("meridian>");
    // Quitting the pager early brings up the next prompt immediately.
    let Prompt { mut terminal, universe: _universe } =
        prompt_with(&[("PAGER", "head -n 1")], 24, 80);
    let endless = "SELECT a.n FROM UNNEST(GENERATE_ARRAY(1, 100000)) AS a, UNNEST(GENERATE_ARRAY(1, 100000)) AS b";
    terminal.types(&format!("{};\r", endless.replace("a.n", "a")));
    terminal.shows(" a");
    terminal.waits_at("meridian>");
}

#[test]
fn ctrl_c_ends_the_statement_and_not_the_prompt() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    let long = "SELECT COUNT(*) AS n FROM UNNEST(GENERATE_ARRAY(1, 300000)) AS a
                JOIN UNNEST(GENERATE_ARRAY(1, 300000)) AS b ON a < b;";
    terminal.types(&format!("BEGIN;\rSELECT 1;\r{}\r", long.replace('\n', " ")));
    terminal.shows("running"); // progress appears after a second
    terminal.types("\x03");
    terminal.shows("the transaction of the stopped statement is rolled back");
    terminal.waits_at("meridian>");
    terminal.types("SELECT 40 + 2;\r");
    terminal.shows(" 42");
    // Ctrl-C in an unfinished statement discards it.
    terminal.types("SELECT\r1\x03");
    terminal.waits_at("meridian>");
}

#[test]
fn an_error_says_what_became_of_the_transaction() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("BEGIN;\r");
    terminal.waits_at("meridian*>");
    terminal.types("SELECT nme FROM singers;\r");
    terminal.shows("column `nme` does not exist");
    terminal.shows("       ^");
    terminal.shows("did you mean `name`?");
    terminal.shows("The transaction is still open, without this statement.");
    terminal.waits_at("meridian*>");
}

#[test]
fn the_prompt_shows_staleness_quotes_and_continued_statements() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("SET READ_ONLY_STALENESS = 'MAX_STALENESS 10s';\r");
    terminal.waits_at("meridian[MAX_STALENESS 10s]>");
    terminal.types("RESET ALL;\r");
    terminal.waits_at("meridian>");
    terminal.types("SELECT 'a;\r");
    terminal.waits_at("       '>");
    terminal.types("\x03");
    terminal.waits_at("meridian>");
    terminal.types("SELECT /* a\r");
    terminal.waits_at("      /*>");
    terminal.types("*/ s.name FROM singers AS s\r");
    terminal.waits_at("       ->");
    terminal.types("WHERE s.bo\t");
    terminal.waits_at("       -> WHERE s.born");
    terminal.types(" IS NULL\\G\r");
    terminal.shows("name | Bo");
}

#[test]
fn an_error_says_how_much_of_a_paste_is_dropped() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("\x1b[200~SELECT nothing;\nTRUNCATE singers;\nSELECT 1;\nSELECT\x1b[201~\r");
    terminal.shows("Dropped the rest of the input: 3 statements, from `TRUNCATE singers` on.");
    terminal.waits_at("meridian>");
    terminal.types("SELECT name FROM singers;\r");
    terminal.shows("(2 rows");
}

#[test]
fn a_change_with_a_column_in_double_quotes_asks() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("DELETE FROM singers WHERE name = \"Cy\";\r");
    terminal.shows("(0 rows affected");
    for (answer, result) in [("\r", "has not run"), ("y\r", "(2 rows affected")] {
        terminal.waits_at("meridian>");
        terminal.types("DELETE FROM singers WHERE \"name\" <> 'Ada';\r");
        terminal.waits_at("Run the statement with the string? [y/N]");
        terminal.types(answer);
        terminal.shows(result);
    }
}

#[test]
fn commands_of_psql_work() {
    let Prompt { mut terminal, universe } = prompt_with(&[], 50, 100);
    let folder = universe.data().display().to_string();
    for (typed, shown) in [
        ("CREATE INDEX by_name ON singers (name);", "(CREATE INDEX"),
        ("\\d singers", "CREATE INDEX by_name"),
        ("\\dt s*S", " singers | id"),
        ("\\h select", "[GROUP BY"),
        ("\\conninfo", &folder),
        ("\\set x 20\r\\echo x is :x", "x is 20"),
        ("SELECT :x + :{x} AS n;", " 40"),
        ("\\! echo $((6 * 7))", "42"),
    ] {
        terminal.types(&format!("{typed}\r"));
        terminal.shows(shown);
        terminal.waits_at("meridian>");
    }
}

#[test]
fn a_file_becomes_the_table_of_a_temporary_universe() {
    let folder = Universe::new(1);
    let mut command = crate::support::meridian();
    command.arg("sql").arg(folder.file("My Stock.csv", "Item;Price\nnut;0,5\nnut;1.250\n"));
    let mut terminal =
        Terminal::open(command.env("XDG_STATE_HOME", folder.beside("state")), 24, 80);
    terminal.shows("CREATE TABLE my_stock");
    terminal.waits_at("meridian>");
    terminal.types("SELECT SUM(price) FROM my_stock;\r");
    terminal.shows("1250.5");
    terminal.types("\\q\r");
    assert_eq!(terminal.code(), 0);
}

/// The steps of the tutorial.
#[test]
fn a_leader_with_a_wrong_clock_causes_a_stale_read() {
    let universe = Universe::with(3, SCHEMA);
    let mut command = universe.command("sql");
    command.args(["--clock", "simulated:epsilon=5ms", "--allow-clock-faults"]);
    let mut terminal =
        Terminal::open(command.env("XDG_STATE_HOME", universe.beside("state")), 40, 120);
    for (typed, shown) in [
        ("\\leaders g1 n1", "| n1     | n1 n2 n3 | ±5 ms"),
        ("\\leaders g9 n1", "unknown group g9"),
        (
            "\\clock n2 evict=off offset=5s applied=50 check=2s",
            "evict=off, applied=50, check=2000ms",
        ),
        ("\\leaders g1 n2", "ahead by 5 s"),
        (
            "UPDATE singers SET name = 'Cy' WHERE id = 1; SELECT name FROM singers WHERE id = 1;",
            " Ada",
        ),
    ] {
        terminal.waits_at("meridian>");
        terminal.types(&format!("{typed}\r"));
        terminal.shows(shown);
    }
}

#[test]
fn an_import_needs_the_end_of_the_transaction() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types(
        "BEGIN;\rDELETE FROM singers WHERE true;\r\\copy singers from singers.csv --replace\r",
    );
    terminal.shows("end the open one first");
    terminal.waits_at("meridian*>");
}

#[test]
fn a_full_disk_does_not_end_the_prompt() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("BEGIN;\r\\o /dev/full\rSELECT 1;\r");
    terminal.shows("error: No space left on device");
    terminal.waits_at("meridian*>");
}

#[test]
fn a_pasted_script_runs_at_once() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    let rows: Vec<String> = (100..10_100).map(|id| format!("({id}, 'pasted')")).collect();
    let script = format!("INSERT INTO singers (id, name) VALUES\n{};", rows.join(",\n"));
    terminal.types(&format!("\x1b[200~{script}\x1b[201~\r"));
    terminal.shows("10000 rows affected");
    terminal.waits_at("meridian>");
}

#[test]
fn commands_describe_copy_and_repeat() {
    let Prompt { mut terminal, universe } = prompt_with(&[], 50, 100);
    let file = universe.beside("singers.csv");
    let file = file.display();
    terminal.types("\\d+ singers\r");
    terminal.shows("2 rows, ");
    terminal.types(&format!("\\copy singers to {file}\r"));
    terminal.shows("2 rows written to");
    terminal.waits_at("meridian>");
    terminal.types(&format!("DELETE FROM singers WHERE true;\r\\copy singers from {file}\r"));
    terminal.shows("imported 2 rows into singers");
    terminal.types("SELECT name FROM singers WHERE id = 1 \\gx\r");
    terminal.shows("name | Ada");
    terminal.types("SELECT 'again' AS a \\watch 0.01\r");
    terminal.shows(" again");
    terminal.shows(" again");
    terminal.types("\x03");
    terminal.waits_at("meridian>");
    terminal.types("\\df starts_\r");
    terminal.shows("STARTS_WITH(");
    terminal.shows("(STRING,");
    terminal.types("\\x off\r\\null -\r\\format markdown\rSELECT NULL AS nothing;\r");
    terminal.shows("| nothing |");
    terminal.types("CREATE DATABASE shop;\r\\c shop\r");
    terminal.waits_at("meridian:shop>");
}

#[test]
fn the_last_statement_can_be_edited() {
    let variables = [("VISUAL", ""), ("EDITOR", "sed -i s/1/2/")];
    let Prompt { mut terminal, universe: _universe } = prompt_with(&variables, 24, 80);
    terminal.types("SELECT name FROM singers WHERE id = 1;\r");
    terminal.shows(" Ada");
    terminal.waits_at("meridian>");
    terminal.types("\\e\r");
    terminal.waits_at("meridian> SELECT name FROM singers WHERE id = 2");
    terminal.types(";\r");
    terminal.shows(" Bo");
}

#[test]
fn the_terminal_is_restored_after_the_prompt() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    assert!(terminal.has_other_modes(), "the line editor reads single keys");
    terminal.types("\\q\r");
    assert_eq!(terminal.code(), 0);
    terminal.is_restored();
}

#[test]
fn the_terminal_is_restored_after_ctrl_c() {
    let Prompt { mut terminal, universe: _universe } = prompt();
    terminal.types("SELECT 1 \\watch 600\r");
    terminal.shows("(1 row");
    terminal.types("\x03"); // while a command runs, Ctrl-C is a signal
    terminal.waits_at("meridian>");
    terminal.types("SELECT 2");
    terminal.waits_at("meridian> SELECT 2");
    terminal.types("\x03"); // in the line editor, Ctrl-C is a key press
    terminal.waits_at("meridian>");
    terminal.types("\x04"); // Ctrl-D
    assert_eq!(terminal.code(), 0);
    terminal.is_restored();
}

#[test]
fn the_terminal_is_restored_for_the_pager_and_after_it() {
    let pager = "sed 's/^/paged/'; read -r line </dev/tty";
    let Prompt { mut terminal, universe: _universe } = prompt_with(&[("PAGER", pager)], 24, 80);
    terminal.types("SELECT n FROM UNNEST(GENERATE_ARRAY(1, 100)) AS n;\r");
    terminal.shows("paged(100 rows");
    terminal.is_restored();
    terminal.types("\r"); // quits the pager
    terminal.waits_at("meridian>");
    terminal.types("\\q\r");
    assert_eq!(terminal.code(), 0);
    terminal.is_restored();
}

#[test]
fn a_prompt_outlives_its_server() {
    let mut servers = Servers::one();
    servers.sql(1, SCHEMA).ok();
    let mut command = servers.command(&["sql"], &servers.all());
    command.env("XDG_STATE_HOME", servers.beside("state"));
    let mut terminal = Terminal::open(&command, 24, 100);
    terminal.waits_at("meridian>");
    terminal.types("BEGIN;\rUPDATE singers SET name = 'Cy' WHERE id = 1;\r");
    terminal.shows("1 row affected");
    servers.restart(1, &[]);
    terminal.types("COMMIT;\r");
    terminal.shows("error: ");
    terminal.shows("nothing was written; run the whole transaction again");
    terminal.waits_at("meridian>"); // no asterisk, which would mark an open transaction
    terminal.types("SELECT name FROM singers WHERE id = 1;\r");
    terminal.shows(" Ada");
}

#[test]
fn without_a_universe_the_prompt_has_a_temporary_one() {
    let mut command = crate::support::meridian();
    let state = tempfile::tempdir().expect("a temporary folder");
    command.arg("sql").env("XDG_STATE_HOME", state.path()).env("TMPDIR", state.path());
    let mut terminal = Terminal::open(&command, 24, 100);
    terminal.shows("This universe is temporary");
    terminal.waits_at("meridian>");
    terminal.types("SELECT 1;\r\\q\r");
    assert_eq!(terminal.code(), 0);
    let left = std::fs::read_dir(state.path()).expect("it exists").filter_map(Result::ok);
    let left: Vec<_> = left.map(|entry| entry.file_name()).collect();
    assert_eq!(left, ["meridian"], "only the history is left");
    let refused = crate::support::feed(crate::support::meridian().arg("sql"), "SELECT 1;");
    assert_eq!(refused.code, Some(2));
    assert!(refused.stderr.contains("--temporary"), "{}", refused.stderr);
    let given = crate::support::feed(
        crate::support::meridian().args(["sql", "--temporary"]),
        "SELECT 1 AS one;",
    );
    assert!(given.ok().contains(" one"));
}

#[test]
fn a_temporary_universe_is_private() {
    let parent = tempfile::tempdir().expect("a temporary folder");
    let mut command = crate::support::meridian();
    command.arg("sql").env("XDG_STATE_HOME", parent.path()).env("TMPDIR", parent.path());
    let terminal = Terminal::open(&command, 24, 100);
    terminal.waits_at("meridian>");
    let mut all = std::fs::read_dir(parent.path()).expect("it exists").filter_map(Result::ok);
    let folder = all.find(|entry| entry.file_name().to_string_lossy().starts_with("meridian-sql-"));
    let folder = folder.expect("the universe has a folder");
    assert_eq!(folder.metadata().expect("it exists").permissions().mode() & 0o777, 0o700);
}

/// An import in a terminal shows a progress bar. The first batch always draws the bar, so the test
/// does not depend on how fast the import is.
#[test]
fn an_import_shows_rows_rate_and_remaining_time() {
    let universe = Universe::with(1, SCHEMA);
    let file = universe.file("singers.csv", "id,name\n3,Cy\n4,Di\n5,Ed\n");
    let mut command = universe.command("import");
    command.args(["--table", "singers"]).arg(file);
    let mut terminal = Terminal::open(&command, 24, 80);
    for text in ["% of 23 B, 3 rows, ", " rows/s, ", " left", "imported 3 rows"] {
        terminal.shows(text);
    }
    assert_eq!(terminal.code(), 0);
    assert!(!terminal.screen().contains("% of"), "the bar is removed:\n{}", terminal.screen());
}

#[test]
fn the_log_of_a_server_has_colours_unless_they_are_disabled() {
    for (no_color, is_coloured) in [(None, true), (Some(""), true), (Some("1"), false)] {
        let universe = Universe::new(1);
        let mut command = universe.command("server");
        command.args(["--init", "--node", "1", "--zone", "z1"]);
        command.args(["--listen", "127.0.0.1:0", "--http", "off"]);
        command.envs(no_color.map(|value| ("NO_COLOR", value)));
        let terminal = Terminal::open(&command, 100, 200);
        terminal.shows("listening on");
        assert_eq!(terminal.is_coloured("INFO"), is_coloured, "NO_COLOR is {no_color:?}");
    }
}

/// Checks that `docs/images/shell.svg` matches the shell's screen. Set `MERIDIAN_WRITE_DOCS=1` to
/// update the file.
#[test]
fn the_picture_of_the_shell_is_up_to_date() {
    let Prompt { mut terminal, universe: _universe } = prompt_with(&[], 24, 76);
    terminal.types("CREATE INDEX singers_by_name ON singers (name);\r");
    terminal.shows("(CREATE INDEX");
    terminal.waits_at("meridian>");
    terminal.types("\\timing off\r\x0c"); // Ctrl-L clears the screen
    terminal.waits_at("meridian>");
    terminal.types("\\d singers\r");
    terminal.shows("(3 rows)");
    terminal.waits_at("meridian>");
    terminal.types(
        "SELECT id, name -- names are completed with Tab\rFROM singers\rWHERE name > 'A';\r",
    );
    terminal.shows("(2 rows)");
    terminal.waits_at("meridian>");
    let path = crate::support::repository().join("docs/images/shell.svg");
    let picture = terminal.picture();
    if std::env::var_os("MERIDIAN_WRITE_DOCS").is_some() {
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        std::fs::write(&path, &picture).expect("the picture is written");
    }
    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(written == picture, "run this test with MERIDIAN_WRITE_DOCS=1 and commit docs/images");
}
