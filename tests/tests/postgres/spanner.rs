//! What the dialect has beyond PostgreSQL: Cloud Spanner's clauses, and its refusals (G36).

use crate::Emulator;
use crate::support::{feed, meridian, run};
use crate::wire::{Wire, query};

const SCHEMA: &str = r#"CREATE TABLE "Big Shops" (id bigint PRIMARY KEY, town varchar(9), at spanner.commit_timestamp);
    CREATE TABLE sales (id bigint, sale bigint, day timestamptz, PRIMARY KEY (id, sale))
        INTERLEAVE IN PARENT "Big Shops" ON DELETE CASCADE TTL INTERVAL '3 days' ON day;
    CREATE INDEX by_town ON "Big Shops" (town DESC);
    ALTER INDEX by_town ADD INCLUDE COLUMN at;
    CREATE VIEW towns SQL SECURITY INVOKER AS SELECT town FROM "Big Shops" /*@ FORCE_INDEX = by_town */;
    CREATE CHANGE STREAM news FOR "Big Shops"(town), sales() WITH (exclude_delete = true);
    ALTER CHANGE STREAM news SET (retention_period = '2d');
    ALTER CHANGE STREAM news RESET (exclude_delete);
    CREATE TABLE moments (at timestamptz PRIMARY KEY, others timestamptz[]);
    INSERT INTO moments SELECT at, ARRAY[at, NULL, '2026-03-01'] FROM spanner.timestamp_with_nanos('2026-03-01T00:00:00.0000001Z') at;
    INSERT INTO moments VALUES ('2026-03-01 00:00Z');
    CREATE ROLE clerk;
    GRANT USAGE ON SCHEMA public TO clerk;
    GRANT SELECT (town), INSERT ON "Big Shops" TO clerk;
    GRANT SELECT ON towns TO clerk;
    GRANT EXECUTE ON FUNCTION spanner.read_json_news TO clerk"#;

fn with_schema() -> (Emulator, Wire) {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    for statement in SCHEMA.split(";\n") {
        wire.rows(statement);
    }
    (emulator, wire)
}

fn state(wire: &mut Wire, sql: &str) -> String {
    let lines = wire.ask(&[query(sql)]);
    lines.iter().find_map(|line| line.strip_prefix("ERROR ")).unwrap_or("none").to_owned()
}

#[test]
fn the_information_schema_shows_the_clauses() {
    let (_emulator, mut wire) = with_schema();
    wire.rows("ALTER DATABASE postgres SET spanner.version_retention_period TO '2d'");
    for (items, rest, expected) in [
        (
            "parent_table_name, on_delete_action, row_deletion_policy_expression",
            "tables WHERE table_name = 'sales'",
            "Big Shops|CASCADE|INTERVAL '3 days' ON day",
        ),
        (
            "spanner_type",
            "columns WHERE table_name = 'Big Shops' ORDER BY ordinal_position",
            "bigint, character varying(9), spanner.commit_timestamp",
        ),
        ("table_schema, is_unique", "indexes WHERE index_name = 'by_town'", "public|NO"),
        (
            "column_name, column_ordering, spanner_type",
            "index_columns WHERE index_name = 'by_town' AND ordinal_position = 1",
            "town|DESC|character varying(9)",
        ),
        ("change_stream_name, \"all\"", "change_streams", "news|NO"),
        ("table_name, all_columns", "change_stream_tables ORDER BY 1", "Big Shops|NO, sales|NO"),
        ("column_name", "change_stream_columns", "town"),
        ("option_name, option_value", "change_stream_options", "retention_period|2d"),
        (
            "option_value",
            "database_options WHERE option_name ~ 'dialect|retention' ORDER BY 1",
            "2d, POSTGRESQL",
        ),
    ] {
        let sql = format!("SELECT {items} FROM information_schema.{rest}");
        assert_eq!(wire.rows(&sql).join(", "), expected, "{sql}");
    }
}

#[test]
fn a_dump_keeps_the_clauses_and_the_privileges() {
    let (emulator, _) = with_schema();
    assert_eq!(emulator.process.interrupt().1, Some(0));
    let command = |name: &str, database: &str| {
        let mut command = meridian();
        command
            .args([name, "--database", database, "--data"])
            .arg(emulator.folder.path().join("data"));
        command
    };
    let dump = |database| {
        let text = run(&mut command("dump", database)).ok();
        Vec::from_iter(text.lines().filter(|line| !line.starts_with("--"))).join("\n")
    };
    let first = dump("postgres");
    for text in [
        "SQL SECURITY INVOKER",
        "00:00:00.0000001",
        "WITH (retention_period = '2d')",
        "SELECT(town) ON TABLE \"Big Shops\" TO clerk",
    ] {
        assert!(first.contains(text), "{text}: {first}");
    }
    run(command("sql", "postgres").args(["-e", "CREATE DATABASE copy"])).ok();
    feed(command("sql", "copy").args(["-f", "-"]), &first).ok();
    assert_eq!(dump("copy"), first);
}

#[test]
fn hints_choose_the_plan() {
    let (_emulator, mut wire) = with_schema();
    let mut plan = |sql: &str| wire.rows(&format!("EXPLAIN SELECT * FROM {sql}")).join("\n");
    assert!(
        plan("\"Big Shops\" /*@ FORCE_INDEX = by_town */ s WHERE s.id = 1").contains("by_town")
    );
    assert!(!plan("\"Big Shops\" s WHERE s.id = 1").contains("by_town"));
    let [hashed, looked_up] = ["HASH_JOIN", "APPLY_JOIN"].map(|method| {
        plan(&format!("sales a JOIN /*@ JOIN_METHOD = {method} */ sales b ON b.id = a.sale"))
    });
    assert_ne!(hashed, looked_up);
    assert_eq!(
        state(
            &mut wire,
            "WITH sales AS (SELECT 1) SELECT * FROM sales /*@ FORCE_INDEX = _base_table */"
        ),
        "0A000"
    );
    assert_eq!(state(&mut wire, "/*@ nonsense = 1 */ SELECT 1"), "0A000");
    assert_eq!(
        state(&mut wire, "SELECT * FROM spanner.read_json_news(now(), NULL, NULL, 1000, NULL)"),
        "0A000"
    );
}

#[test]
fn a_role_has_only_what_is_granted() {
    let (emulator, mut wire) = with_schema();
    wire.rows("SET ROLE clerk");
    let insert = |returned| {
        format!(
            "WITH new AS (INSERT INTO \"Big Shops\" (id) VALUES (1) RETURNING {returned}) TABLE new"
        )
    };
    for sql in [&insert("id")[..], "TABLE sales", "GRANT SELECT ON sales TO clerk"] {
        assert_eq!(state(&mut wire, sql), "42501", "{sql}");
    }
    assert_eq!(wire.rows(&insert("town")), ["NULL"]);
    emulator.wire().rows("REVOKE SELECT ON towns FROM clerk");
    assert_eq!(state(&mut wire, "TABLE towns"), "42501");
}

#[test]
fn one_statement_cannot_change_a_row_twice() {
    let (_emulator, mut wire) = with_schema();
    for first in ["UPDATE sales SET day = now()", "DELETE FROM \"Big Shops\""] {
        assert_eq!(
            state(&mut wire, &format!("WITH a AS ({first}) UPDATE sales SET day = NULL")),
            "0A000"
        );
    }
}

#[test]
fn strict_mode_refuses_the_tables_that_cloud_spanner_refuses() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("ALTER DATABASE postgres SET spanner.strict = true");
    assert_eq!(state(&mut wire, "CREATE TABLE t (id serial PRIMARY KEY)"), "0A000");
    wire.rows(
        "ALTER DATABASE postgres SET spanner.default_sequence_kind = 'bit_reversed_positive'",
    );
    wire.rows("CREATE TABLE t (id bigint PRIMARY KEY, a varchar(3)[], b numeric, c jsonb, e uuid, f bigserial)");
    for of in ["smallint", "char(3)", "timestamp", "numeric(5)", "json"] {
        assert_eq!(state(&mut wire, &format!("ALTER TABLE t ADD d {of}")), "0A000", "{of}");
    }
    for rest in ["(id bigint UNIQUE)", "(id numeric PRIMARY KEY)", "AS TABLE t"] {
        assert_eq!(state(&mut wire, &format!("CREATE TABLE u {rest}")), "0A000", "{rest}");
    }
}
