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
fn a_script_stops_at_a_column_in_double_quotes_in_every_clause() {
    let universe = Universe::with(1, TABLE);
    for statement in [
        r#"UPDATE t SET kind = upper("kind") WHERE true"#,
        r#"PARTITIONED DELETE FROM t WHERE "kind" IS NOT NULL"#,
        r#"DELETE FROM t WHERE "kind" NOT IN (SELECT kind FROM t)"#,
        r#"DELETE FROM t WHERE id = 1 THEN RETURN "kind""#,
        r#"INSERT INTO t SELECT id + 10, "kind" FROM t"#,
        r#"INSERT INTO t VALUES (1, 'a') ON CONFLICT (id) DO UPDATE SET kind = "kind" || '!'"#,
        r#"CREATE TABLE u AS SELECT id, lower("kind") AS kind FROM t"#,
        r#"WITH w AS (SELECT kind AS sort FROM t) SELECT count(*) FROM w WHERE "sort" = 't'"#,
        r#"SELECT (SELECT max("kind") FROM UNNEST([1])) FROM t"#,
        r#"SELECT id FROM t WHERE "id" > 2"#,
    ] {
        universe.sql(statement).fails(&["is a string here", "for the column, or '"]);
    }
    assert_eq!(universe.query("SELECT count(*) FROM t WHERE kind = lower(kind)"), ["3"]);
}

#[test]
fn a_heading_in_double_quotes_stands_for_its_column() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("goods.csv");
    std::fs::write(&path, "Product Name,Price:,Tax %\ntea,1,5\nrice,2,7\n").expect("a file");
    let (universe, file) = (Universe::new(1), path.display());
    universe.sql(&format!("CREATE TABLE goods AS SELECT * FROM '{file}'")).ok();
    for (statement, column) in [
        (r#"DELETE FROM goods WHERE "Product Name" <> 'tea'"#, "write product_name for"),
        (r#"DELETE FROM goods WHERE "Price:" <> '1'"#, "write price for"),
        (r#"DELETE FROM goods WHERE trim("Tax %") <> '5'"#, "write tax for"),
        (&format!(r#"SELECT max("Product Name") FROM '{file}'"#), "write product_name for"),
    ] {
        universe.sql(statement).fails(&[column]);
    }
    assert_eq!(universe.query("SELECT count(*) FROM goods"), ["2"]);
}

#[test]
fn a_script_keeps_its_strings_where_strings_are_usual() {
    let universe = Universe::with(1, TABLE);
    let warnings = |statement: &str| {
        let ended = universe.sql(statement);
        assert_eq!(ended.code, Some(0), "{statement}: {ended:?}");
        ended.stderr.matches("is a string here").count()
    };
    for statement in [
        r#"SELECT id FROM t WHERE lower(kind) IN ("kind", "x") OR kind LIKE "kind""#,
        r#"SELECT CASE kind WHEN "id" THEN 1 END FROM t"#,
        r#"SELECT JSON_OBJECT("kind", kind)["kind"] FROM t"#,
        r#"SELECT "kind" AS k, STRUCT("kind" AS k).k FROM t UNION ALL SELECT "kind", kind FROM t"#,
        r#"SELECT to_json(t)->"kind" FROM t WHERE starts_with(kind, "kind")"#,
        r#"SELECT id FROM t WHERE kind LIKE ANY ("kind") OR kind IN UNNEST(ARRAY<STRING>["kind"])"#,
        r#"UPDATE t SET kind = "id" WHERE id = 4"#,
        r#"CREATE VIEW v SQL SECURITY INVOKER AS SELECT upper("kind") AS k FROM t"#,
        r#"CREATE TABLE u (id INT64 PRIMARY KEY, s STRING(9), CHECK ("s" != ''))"#,
    ] {
        assert_eq!(warnings(statement), 1, "{statement}");
    }
    for statement in [
        r#"SELECT concat("kind: ", kind, 'kind', """kind""", "t") FROM t WHERE kind LIKE "%id%""#,
        r#"INSERT INTO t VALUES (9, "kind")"#,
        r#"SELECT k, "x" FROM v"#,
    ] {
        assert_eq!(warnings(statement), 0, "{statement}");
    }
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
