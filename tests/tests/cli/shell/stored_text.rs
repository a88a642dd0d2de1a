//! Tests that stored text cannot control a terminal through a message.

use crate::support::{Ended, Universe, run};

/// Text that sets the title, clears the screen, overwrites its line and reverses the line's rest.
const TEXT: &str = "a\x1b]0;title\x07\u{9b}2J\r\u{202e}z";
const LITERAL: &str = r"'a\u001b]0;title\u0007\u009b2J\r\u202ez'";

#[track_caller]
fn assert_escaped(ended: &Ended) {
    assert!(ended.stderr.contains("title"), "the message lacks the text: {ended:?}");
    let is_active = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    assert!(!ended.stderr.contains(is_active), "{ended:?}");
}

#[test]
fn messages_escape_stored_text() {
    let schema = format!(
        "CREATE TABLE t (s STRING(MAX), n INT64) PRIMARY KEY (s);
         INSERT INTO t (s) VALUES ({LITERAL});"
    );
    let universe = Universe::with(1, &schema);
    for statement in [
        "SELECT CAST(s AS INT64) FROM t",
        "SELECT CAST(s AS DATE) FROM t",
        "SELECT ERROR(s) FROM t",
        "INSERT INTO t (s) SELECT s FROM t",
    ] {
        assert_escaped(&universe.sql(statement));
    }
    universe.sql(r"SELECT ERROR('one\ntwo')").fails(&[r"one\ntwo"]);
    let file = universe.file("t.csv", &format!("s,n\nb,\"{TEXT}\"\n"));
    assert_escaped(&universe.import("t", &file));
    let mut import = universe.command("import");
    import.args(["--table", "t", "--rejects"]).arg(universe.beside("bad.csv")).arg(&file);
    assert_escaped(&run(&mut import));
    assert_eq!(universe.sql("SELECT s FROM t").ok(), format!("s\n\"{TEXT}\"\n"), "CSV is exact");
}
