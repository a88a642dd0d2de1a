//! Databases with this dialect in the shell, in imports, in dumps and in backups.

use crate::Emulator;
use crate::support::{Ended, feed, meridian, repository, run};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Reads all that the script of the fixture has stored.
const ROWS: &str = "SELECT k::text FROM kinds k ORDER BY price, id; SELECT t::text FROM shop.late t ORDER BY 1; TABLE cheap;
    SELECT at = '2026-03-01' AS is_whole FROM moments ORDER BY at;
    SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1; SELECT indexdef FROM pg_indexes ORDER BY 1;
    SELECT table_name, column_name, udt_name, is_nullable, is_identity FROM information_schema.columns WHERE table_schema <> 'pg_catalog' ORDER BY 1, 2";

fn command(name: &str, data: &Path) -> Command {
    let mut command = meridian();
    command.args([name, "--database=postgres", "--data"]).arg(data);
    command
}

fn sql(data: &Path, script: &str) -> Ended {
    feed(command("sql", data).args(["--format=csv", "-f", "-"]), script)
}

fn fixture(name: &str) -> String {
    fs::read_to_string(repository().join("tests/levels/6").join(name)).expect("a fixture")
}

fn create(data: &Path) {
    run(meridian()
        .args(["sql", "-e", "CREATE DATABASE postgres DIALECT POSTGRESQL", "--data"])
        .arg(data))
    .ok();
}

#[test]
fn a_stored_database_opens_and_goes_through_a_dump_and_a_backup() {
    let folder = tempfile::tempdir().expect("a folder");
    let [old, dumped, backup, restored] =
        ["postgres", "dumped", "backup", "restored"].map(|name| folder.path().join(name));
    run(Command::new("tar")
        .arg("xzf")
        .arg(repository().join("tests/levels/6/postgres.tar.gz"))
        .arg("-C")
        .arg(folder.path()))
    .ok();
    create(&dumped);
    sql(&dumped, &run(&mut command("dump", &old)).ok()).ok();
    run(meridian().args(["backup", "--data"]).arg(&old).arg("--to").arg(&backup)).ok();
    run(meridian().args(["restore", "--from"]).arg(&backup).arg("--data").arg(&restored)).ok();
    for data in [old, dumped, restored] {
        assert_eq!(sql(&data, ROWS).ok(), fixture("postgres.csv"), "{}", data.display());
        assert_eq!(
            sql(&data, "INSERT INTO kinds (price) VALUES (7) RETURNING id > 3 AS is_new").ok(),
            "is_new\ntrue\n"
        );
        sql(&data, "INSERT INTO kinds (price) VALUES (1.5)").fails(&["kinds_price_key"]);
        run(meridian().args(["check", "indexes", "--database=postgres", "--data"]).arg(&data)).ok();
    }
}

#[test]
fn the_script_of_the_fixture_still_stores_the_same() {
    let emulator = Emulator::start();
    for statement in fixture("postgres.sql").split(";\n") {
        emulator.wire().rows(statement);
    }
    assert_eq!(emulator.process.interrupt().1, Some(0));
    assert_eq!(sql(&emulator.folder.path().join("data"), ROWS).ok(), fixture("postgres.csv"));
}

#[test]
fn an_import_creates_a_table_in_this_dialect() {
    let folder = tempfile::tempdir().expect("a folder");
    let (data, file) = (folder.path().join("data"), folder.path().join("prices.csv"));
    create(&data);
    fs::write(&file, "order,price,day\n7,1.50,2026-03-01\n7,1.50,2026-03-01\n").expect("a file");
    let printed = run(command("import", &data).arg("--create").arg(&file)).ok();
    assert!(printed.contains("\"order\" bigint"), "{printed}");
    let query = "INSERT INTO prices (\"order\") VALUES (1); SELECT sum(\"order\"), max(day) + 1 AS next FROM prices";
    assert_eq!(sql(&data, query).ok(), "sum,next\n15,2026-03-02\n");
}

#[test]
fn a_dump_loads_a_serial_with_nulls_and_an_exhausted_sequence() {
    let folder = tempfile::tempdir().expect("a folder");
    let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
    create(&old);
    create(&new);
    let script = "CREATE TABLE t (id serial, v int); ALTER TABLE t ALTER id DROP NOT NULL;
        INSERT INTO t VALUES (NULL, 71); CREATE SEQUENCE s MAXVALUE 2;
        SELECT nextval('s') FROM generate_series(1, 2)";
    sql(&old, script).ok();
    for _ in 0..2 {
        let _ = sql(&old, "SELECT nextval('s')");
    }
    sql(&new, &run(&mut command("dump", &old)).ok()).ok();
    assert!(sql(&new, "SELECT v FROM t WHERE id IS NULL").ok().contains("71"));
}

#[test]
fn a_default_names_the_schema_of_its_sequence() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE SCHEMA app; SET search_path = app; CREATE SEQUENCE s");
    wire.rows("CREATE TABLE t (code text DEFAULT 'x' || nextval('s'))");
    drop(wire);
    assert_eq!(emulator.process.interrupt().1, Some(0));
    let dump = run(&mut command("dump", &emulator.folder.path().join("data"))).ok();
    assert!(dump.contains("nextval('app.s')"), "{dump}");
}

#[test]
fn pg_dump_is_refused_if_it_would_omit_something() {
    use crate::wire::{Wire, greeting};
    let emulator = Emulator::start();
    let refusal = || {
        let mut wire = Wire::silent(emulator.port);
        let start = "user\0postgres\0database\0postgres\0application_name\0pg_dump\0";
        let mut lines = wire.ask(&[greeting(3 << 16, start)]);
        lines.push(wire.run("SELECT 1"));
        lines.iter().any(|line| line.contains("0A000")).then(|| wire.error.concat())
    };
    emulator.wire().rows("CREATE TABLE p (id bigint PRIMARY KEY)");
    assert_eq!(refusal(), None);
    emulator.wire().rows("CREATE TABLE c (id bigint PRIMARY KEY) INTERLEAVE IN PARENT p");
    assert!(refusal().is_some_and(|text| text.contains("interleaving")));
    emulator.wire().rows("CREATE VIEW v SQL SECURITY INVOKER AS SELECT id FROM p");
    assert!(refusal().is_some_and(|text| text.contains("SQL SECURITY INVOKER")));
}

#[test]
fn the_catalog_shows_grants_and_retention_as_pg_dump_reads_them() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE TABLE t (id bigint PRIMARY KEY, pay bigint); CREATE ROLE clerk");
    wire.rows("GRANT SELECT, INSERT ON t TO clerk; GRANT UPDATE (pay) ON t TO clerk");
    let lists = wire.rows(
        "SELECT relacl FROM pg_class WHERE relname = 't';
        SELECT attacl FROM pg_attribute WHERE attname = 'pay'",
    );
    assert_eq!(lists, ["{postgres=arwdDxt/postgres,clerk=ar/postgres}", "{clerk=w/postgres}"]);
    wire.rows("ALTER DATABASE postgres SET spanner.version_retention_period TO '3d'");
    let settings = wire.rows("SELECT setconfig FROM pg_db_role_setting");
    assert_eq!(settings, ["{spanner.version_retention_period=3d}"]);
}

#[test]
fn the_functions_behind_the_lists_of_psql_answer() {
    let emulator = Emulator::start();
    let found = emulator.wire().rows(
        "SELECT name FROM pg_available_extensions() ae(name, default_version, comment) WHERE name = 'vector';
        SELECT pg_char_to_encoding(getdatabaseencoding());
        SELECT count(*) FROM pg_statistic_ext WHERE pg_statistics_obj_is_visible(oid);
        SELECT pg_has_role('pg_read_all_stats', 'USAGE')",
    );
    assert_eq!(found, ["vector", "6", "0", "t"]);
}

#[test]
fn statistics_show_no_constants() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE TABLE t (card text)");
    for card in ["card-1", "card-2"] {
        wire.rows(&format!("INSERT INTO t VALUES ('{card}')"));
    }
    let found =
        wire.rows("SELECT query || calls FROM pg_stat_statements WHERE query LIKE 'INSERT%'");
    assert_eq!(found, ["INSERT INTO t VALUES (?)2"]);
}
