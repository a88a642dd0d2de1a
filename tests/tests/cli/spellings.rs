//! What the shell does about the spellings of other databases.

use crate::support::Universe;

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, kind TEXT); INSERT INTO t VALUES (1, 'kind'), (2, 't'), (3, NULL), (4, '?')";

#[test]
fn a_script_stops_before_a_change_that_cannot_be_meant() {
    let universe = Universe::with(1, TABLE);
    for condition in [
        r#""kind" <> 'a'"#,
        r#"id > 0 AND ("Kind" NOT IN ('a', 'b'))"#,
        r#"'a'::text != substr("kind", 1, 1)"#,
    ] {
        universe.sql(&format!("DELETE FROM t WHERE {condition}")).fails(&["is a string here"]);
    }
    universe.sql("INSERT INTO t (kind) VALUES ('a')").fails(&["leaves out the key `id`"]);
    universe
        .sql(r#"UPDATE t SET kind = "id" WHERE kind = "kind"; DELETE FROM t WHERE "id" = kind"#)
        .ok();
    assert_eq!(universe.query("SELECT id FROM t ORDER BY id"), ["2", "3", "4"]);
}

#[test]
fn the_shell_counts_the_values_that_became_null() {
    let ended = Universe::with(1, TABLE)
        .sql("SELECT kind::boolean, SAFE_CAST(kind AS DATE) FROM t; SELECT 1");
    assert!(
        ended.stderr.contains("2 values became NULL") && ended.stderr.lines().count() == 1,
        "{}",
        ended.stderr
    );
}

#[test]
fn the_lists_of_tables_and_views_work_in_postgresqls_dialect() {
    let script = "CREATE DATABASE p DIALECT POSTGRESQL; USE p; CREATE TABLE t (id int PRIMARY KEY);
        CREATE VIEW v AS SELECT 1;\n\\format csv\n\\d+\n\\dv";
    let printed = Universe::new(1).sql(script).ok();
    let names: Vec<&str> = printed.lines().filter_map(|line| line.split(',').next()).collect();
    assert_eq!(names, ["table", "t", "view", "v"], "{printed}");
}
