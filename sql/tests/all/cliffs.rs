//! Statements in PostgreSQL's dialect that find their rows by a key give what a whole scan gives.

use crate::universe::{Groups, database};
use sql::postgres::{Connection, Start};
use std::sync::Arc;

async fn connect(script: &str) -> (Arc<Groups>, Arc<sql::Database>, Connection) {
    let (groups, main) = database().await;
    let database = main.databases().create_postgres("postgres").await.expect("creates");
    database.fix_samples();
    let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
    let mut connection = Connection::new(database.clone(), &start).expect("connects");
    for text in script.split(';') {
        ask(&mut connection, text).await;
    }
    (groups, database, connection)
}

async fn ask(connection: &mut Connection, text: &str) -> Vec<String> {
    let answer = connection.ask(text, "").await;
    assert!(answer.error.is_none(), "{text}: {:?}", answer.error);
    let line =
        |row: Vec<Option<String>>| Vec::from_iter(row.into_iter().map(Option::unwrap_or_default));
    answer.rows.into_iter().map(|row| line(row).join("|")).collect()
}

#[tokio::test]
async fn a_lookup_in_the_catalog_finds_the_rows_of_the_whole_table() {
    let schema = "CREATE SCHEMA s; CREATE TYPE mood AS ENUM ('a'); CREATE SEQUENCE numbers;
        CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE DEFAULT 1 CHECK (n > 0), m mood);
        CREATE TABLE s.t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int DEFAULT 2 REFERENCES t);
        CREATE INDEX by_n ON s.t (n); CREATE VIEW v AS TABLE t; CREATE MATERIALIZED VIEW w AS TABLE t;
        COMMENT ON COLUMN t.n IS 'n'; COMMENT ON INDEX t_pkey IS 'key'; COMMENT ON VIEW v IS 'v';
        COMMENT ON CONSTRAINT t_n_key ON t IS 'unique'; ALTER TABLE s.t RENAME TO u;
        BEGIN; CREATE TEMP TABLE brief (id int PRIMARY KEY, n int UNIQUE) ON COMMIT DROP";
    let (_groups, _, connection) = &mut connect(schema).await;
    let keys = "pg_attrdef.adrelid pg_attribute.attrelid pg_class.oid pg_class.relname \
        pg_constraint.oid pg_constraint.conrelid pg_description.objoid pg_index.indexrelid \
        pg_index.indrelid pg_sequence.seqrelid pg_type.oid";
    for (table, key) in keys.split(' ').filter_map(|both| both.split_once('.')) {
        let all = ask(connection, &format!("SELECT {key}, * FROM {table}")).await;
        let value_of = |row: &String| row.split('|').next().unwrap_or_default().to_owned();
        let mut values = Vec::from_iter(all.iter().map(value_of));
        values.dedup();
        assert!(!values.is_empty(), "{table}");
        // Most other rows are those of the system.
        for value in values.iter().take(24).chain(values.iter().rev().take(4)) {
            let query = format!("SELECT {key}, * FROM {table} WHERE {key} = '{value}'");
            let expected =
                Vec::from_iter(all.iter().filter(|row| value_of(row) == *value).cloned());
            assert_eq!(ask(connection, &query).await, expected, "{query}");
        }
    }
    assert_eq!(ask(connection, "SELECT 'brief'::regclass").await, ["brief"]);
    for query in [
        "SELECT attname FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid WHERE attrelid = 's.u'::regclass",
        "SELECT column_name FROM information_schema.columns WHERE table_name = 't'",
    ] {
        let plan = ask(connection, &format!("EXPLAIN {query}")).await;
        let plan = plan.join("\n");
        let scans = plan.matches("PG_CLASS").chain(plan.matches("PG_ATTR")).count();
        assert!(scans > 0 && plan.matches("key=").count() >= scans, "{plan}");
    }
}

#[tokio::test]
async fn pairs_and_timestamps_become_keys() {
    let schema = "CREATE TABLE t (a int, day date, copy date, PRIMARY KEY (day, a));
        INSERT INTO t SELECT n % 2, date '2020-01-01' + n / 2, date '2020-01-01' + n / 2
        FROM generate_series(0, 2999) n";
    let (_groups, database, connection) = &mut connect(schema).await;
    for zone in ["Pacific/Kiritimati", "UTC", "Etc/GMT+12"] {
        ask(connection, &format!("SET timezone = '{zone}'")).await;
        for (condition, rows) in [
            ("# >= '2024-01-01' AND # < date '2024-01-01' + interval '1 month'", 62),
            ("# = timestamptz '2024-01-05 00:00'", 2),
            ("timestamptz '2024-02-07 00:00' <= #", 4),
            ("(#, a) IN (('2024-01-01', 0), ('2024-01-02', 1), ('2024-01-03', NULL))", 2),
        ] {
            let query = format!("SELECT count(*) FROM t WHERE {condition}");
            let before = database.rows_read();
            assert_eq!(
                ask(connection, &query.replace('#', "day")).await,
                [rows.to_string()],
                "{query}"
            );
            assert!(database.rows_read() - before < rows + 9, "{query}");
            assert_eq!(
                ask(connection, &query.replace('#', "copy")).await,
                [rows.to_string()],
                "{query}"
            );
        }
    }
    ask(connection, "SET TIME ZONE -100").await;
    let far = "SELECT count(*) FROM t WHERE day = timestamptz '2024-01-05 00:00'
        AND copy = timestamptz '2024-01-05 00:00' AND (a, 1) IN ((a, 1), (1 / (a - a), 2))";
    assert_eq!(ask(connection, far).await, ["2"]);
    let unknown = "SELECT (1, 2) IN ((1, NULL), (3, 4)), (1, 2) IN ((5, NULL), (3, 4)), (1, 2) IN ((1, 2.0), (3, 4))";
    assert_eq!(ask(connection, unknown).await, ["|f|t"]);
}
