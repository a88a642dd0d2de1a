//! A database's default time zone. The expected results for `America/Los_Angeles` come from the
//! Cloud Spanner emulator.

use crate::double::{all, answers, database, groups, say};
use parking_lot::Mutex;
use sql::catalog::Statements;
use sql::{Databases, MAIN, Options, Raise, Session, Value, params};
use std::sync::Arc;
use txn::client::TimestampBound;

const SET: &str = "ALTER DATABASE SET OPTIONS (default_time_zone = 'America/Los_Angeles')";

/// Returns a session on a new database whose default time zone is `America/Los_Angeles`.
async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    all(&mut session, SET).await;
    session
}

#[tokio::test]
async fn functions_use_the_default_zone() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT TIMESTAMP '2024-02-29', TIMESTAMP '2024-07-01 12:00:00 UTC'", "2024-02-29T08:00:00.000000Z|2024-07-01T12:00:00.000000Z"),
        ("SELECT TIMESTAMP('2024-07-01 12:00:00'), TIMESTAMP('2024-07-01 12:00:00+02')", "2024-07-01T19:00:00.000000Z|2024-07-01T10:00:00.000000Z"),
        ("SELECT CAST(DATE '2024-02-29' AS TIMESTAMP), TIMESTAMP(DATE '2024-07-01')", "2024-02-29T08:00:00.000000Z|2024-07-01T07:00:00.000000Z"),
        ("SELECT DATE(TIMESTAMP '2024-01-01T02:00:00Z'), CAST(TIMESTAMP '2024-01-01T02:00:00Z' AS DATE)", "2023-12-31|2023-12-31"),
        ("SELECT TIMESTAMP_TRUNC(TIMESTAMP '2024-02-29T12:34:56Z', MONTH), TIMESTAMP_TRUNC(TIMESTAMP '1969-12-31T12:00:00Z', DAY)", "2024-02-01T08:00:00.000000Z|1969-12-31T08:00:00.000000Z"),
        ("SELECT TIMESTAMP_TRUNC(TIMESTAMP '2024-02-29T12:34:56Z', ISOWEEK), TIMESTAMP_TRUNC(TIMESTAMP '2024-02-29T12:34:56Z', DAY, 'UTC')", "2024-02-26T08:00:00.000000Z|2024-02-29T00:00:00.000000Z"),
        ("SELECT EXTRACT(HOUR FROM TIMESTAMP '2024-02-29T12:34:56.789Z'), EXTRACT(DAYOFWEEK FROM TIMESTAMP '2024-03-03T00:00:00Z'), EXTRACT(DATE FROM TIMESTAMP '2024-03-03T23:00:00Z')", "4|7|2024-03-03"),
        ("SELECT EXTRACT(HOUR FROM TIMESTAMP '2024-02-29T12:34:56Z' AT TIME ZONE 'UTC'), EXTRACT(DATE FROM TIMESTAMP '2024-02-29T02:00:00Z' AT TIME ZONE 'UTC')", "12|2024-02-29"),
        ("SELECT FORMAT_TIMESTAMP('%F %T', TIMESTAMP '2024-02-29T12:34:56Z'), PARSE_TIMESTAMP('%F %T', '2024-02-29 12:34:56')", "2024-02-29 04:34:56|2024-02-29T20:34:56.000000Z"),
        ("SELECT STRING(TIMESTAMP '2024-02-29T12:34:56Z'), CAST(TIMESTAMP '2024-07-01T12:00:00.5Z' AS STRING), STRING(JSON '\"a\"')", "2024-02-29 04:34:56-08|2024-07-01 05:00:00.500-07|a"),
        ("SELECT CONCAT(TIMESTAMP '2024-07-02', '!'), FORMAT('%t %T', TIMESTAMP '2024-07-02', [TIMESTAMP '2024-07-02'])", "2024-07-02 00:00:00-07!|2024-07-02 07:00:00+00 [TIMESTAMP \"2024-07-02 07:00:00+00\"]"),
        ("SELECT CURRENT_DATE = CURRENT_DATE('America/Los_Angeles'), CURRENT_DATE() = DATE(CURRENT_TIMESTAMP()), SAFE_CAST('x' AS TIMESTAMP)", "true|true|NULL"),
        ("SELECT CAST(['2024-07-01 12:00:00', NULL] AS ARRAY<TIMESTAMP>)", "[\"2024-07-01T19:00:00.000000Z\",null]"),
        ("SELECT TIMESTAMP '9999-12-31 23:00:00'", "OutOfRange: the result is not a TIMESTAMP"),
        ("SELECT TIMESTAMP 'today'", "Type: cannot read 'today' as TIMESTAMP"),
    ]).await;
}

#[tokio::test]
async fn the_date_of_a_text_is_that_of_its_timestamp() {
    let mut s = session().await;
    for (text, date) in [
        ("2024-06-01T02:00:00Z", "2024-05-31"),
        ("2024-06-01 08:00:00+02", "2024-05-31"),
        ("2024-06-01 23:00:00-07:00", "2024-06-01"),
        ("2024-06-01 09:00:00 Asia/Tokyo", "2024-05-31"),
        ("2024-06-01 02:00:00", "2024-06-01"),
        ("2024-06-01", "2024-06-01"),
    ] {
        let sql = format!(
            "SELECT DATE('{text}'), SAFE.DATE('{text}'), DATE(@at), DATE(at), DATE(TIMESTAMP(at))
             FROM UNNEST([@at]) AS at"
        );
        let found = s.execute_with(&sql, &params(&[("at", text.into())])).await.expect(text);
        let dates = found.collect().await.expect(text).concat();
        assert_eq!(dates.iter().map(Value::to_string).collect::<Vec<_>>(), [date; 5], "{text}");
        let same = format!(
            "SELECT STRING('{text}') = STRING(at), STRING('{text}', 'UTC') = STRING(at, 'UTC'),
               EXTRACT(DAY FROM '{text}') = EXTRACT(DAY FROM at) FROM UNNEST([TIMESTAMP '{text}']) AS at"
        );
        assert_eq!(say(&mut s, &same).await, "true|true|true", "{text}");
    }
}

#[tokio::test]
async fn a_parameter_can_name_the_zone() {
    let mut s = session().await;
    let sql = "SELECT EXTRACT(HOUR FROM TIMESTAMP '2024-02-29T12:34:56Z' AT TIME ZONE @zone)";
    for (zone, hour) in [("UTC", 12), ("America/Los_Angeles", 4), ("Asia/Tokyo", 21)] {
        let found = s.execute_with(sql, &params(&[("zone", zone.into())])).await.expect("valid");
        assert_eq!(found.collect().await.expect("there"), [[Value::Int64(hour)]], "{zone}");
    }
}

/// The clocks go forward at 02:00 on 10 March, and back on 3 November.
#[tokio::test]
async fn summer_time_counts() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT TIMESTAMP '2024-03-10 01:59:59', TIMESTAMP '2024-03-10 03:00:00'", "2024-03-10T09:59:59.000000Z|2024-03-10T10:00:00.000000Z"),
        ("SELECT TIMESTAMP '2024-11-03 00:30:00', TIMESTAMP '2024-11-03 02:00:00'", "2024-11-03T07:30:00.000000Z|2024-11-03T10:00:00.000000Z"),
        ("SELECT UNIX_SECONDS(TIMESTAMP '2024-03-11') - UNIX_SECONDS(TIMESTAMP '2024-03-10')", "82800"),
        ("SELECT STRING(TIMESTAMP '2024-11-03T08:30:00Z'), STRING(TIMESTAMP '2024-11-03T09:30:00Z')", "2024-11-03 01:30:00-07|2024-11-03 01:30:00-08"),
    ]).await;
}

/// The zone tables end in 2099. In 2100 the clocks go forward on 14 March, and back on 7 November.
#[tokio::test]
async fn summer_time_continues_after_the_zone_tables_end() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT EXTRACT(HOUR FROM TIMESTAMP '2200-07-01T12:00:00Z'), EXTRACT(HOUR FROM TIMESTAMP '2200-07-01T12:00:00Z' AT TIME ZONE 'Australia/Sydney')", "5|22"),
        ("SELECT EXTRACT(HOUR FROM t) FROM UNNEST([TIMESTAMP '9999-07-01T12:00:00Z', NULL, TIMESTAMP '2104-02-29T12:00:00Z']) AS t ORDER BY t", "NULL\n4\n5"),
        ("SELECT DATE(TIMESTAMP '2200-07-01T07:30:00Z'), EXTRACT(DATE FROM TIMESTAMP '2200-07-01T07:30:00Z' AT TIME ZONE 'America/Los_Angeles')", "2200-07-01|2200-07-01"),
        ("SELECT STRING(TIMESTAMP '2100-03-14T09:59:59Z'), STRING(TIMESTAMP '2100-03-14T10:00:00Z')", "2100-03-14 01:59:59-08|2100-03-14 03:00:00-07"),
        ("SELECT TIMESTAMP '2100-03-14 02:30:00', TIMESTAMP '2100-11-07 01:30:00'", "2100-03-14T10:30:00.000000Z|2100-11-07T08:30:00.000000Z"),
        ("SELECT FORMAT_TIMESTAMP('%T', TIMESTAMP '2200-07-01T12:00:00Z'), PARSE_TIMESTAMP('%F', '2200-07-01')", "05:00:00|2200-07-01T07:00:00.000000Z"),
        ("SELECT TIMESTAMP_TRUNC(TIMESTAMP '2200-07-01T07:30:00Z', DAY)", "2200-07-01T07:00:00.000000Z"),
        ("SELECT EXTRACT(EPOCH FROM TIMESTAMP '2024-07-01T12:00:00Z') = 1719835200", "true"),
    ]).await;
}

/// Single-row reads and writes bypass the query engine, but must produce the same values as it
/// does.
#[tokio::test]
async fn single_rows_agree_with_the_query_engine() {
    let mut s = session().await;
    all(
        &mut s,
        "
        CREATE TABLE t (at TIMESTAMP, v INT64, also TIMESTAMP, days ARRAY<TIMESTAMP>) PRIMARY KEY (at);
        INSERT INTO t (at, v, days) VALUES ('2024-07-01 12:00:00', 1, ['2024-07-01']);
        INSERT INTO t (at, v) VALUES (TIMESTAMP '2024-07-02 12:00:00', 2), (TIMESTAMP('2024-07-03 12:00:00'), 3);
        INSERT INTO t (at, v) SELECT '2024-07-04 12:00:00', 4;
        UPDATE t SET also = '2024-01-01' WHERE at = '2024-07-01 12:00:00';
        UPDATE t SET also = '2024-01-01' WHERE v = 2;
        UPDATE t SET also = TIMESTAMP '2024-01-01' WHERE v > 2",
    )
    .await;
    let rows: Vec<String> = (1..5)
        .map(|v| format!("2024-07-0{v}T19:00:00.000000Z|{v}|2024-01-01T08:00:00.000000Z"))
        .collect();
    assert_eq!(say(&mut s, "SELECT at, v, also FROM t ORDER BY at").await, rows.join("\n"));
    answers(&mut s, &[
        ("SELECT v, days FROM t WHERE at = '2024-07-01 12:00:00'", "1|[\"2024-07-01T07:00:00.000000Z\"]"),
        ("SELECT v FROM t WHERE at = TIMESTAMP '2024-07-02 12:00:00'", "2"),
        ("SELECT v FROM t WHERE at IN ('2024-07-02 12:00:00', '2024-07-03T19:00:00Z') ORDER BY v", "2\n3"),
        ("SELECT v FROM t WHERE at > '2024-07-04'", "4"),
        ("SELECT v FROM t WHERE at < DATE '2024-07-02' OR at >= DATE '2024-07-04' ORDER BY v", "1\n4"),
        ("SELECT v FROM t WHERE DATE(at) = DATE '2024-07-03' AND EXTRACT(HOUR FROM at) = 12", "3"),
        ("SELECT COUNT(*) FROM t WHERE EXTRACT(YEAR FROM also) = 2024", "4"),
        ("SELECT COALESCE(NULL, DATE '2024-07-01', at) FROM t WHERE v = 1", "2024-07-01T07:00:00.000000Z"),
        ("SELECT DATE '2024-07-01' AS x UNION ALL SELECT at FROM t WHERE v = 2 ORDER BY x", "2024-07-01T07:00:00.000000Z\n2024-07-02T19:00:00.000000Z"),
        ("SELECT DATE(at) AS day, COUNT(*) FROM t WHERE v < 3 GROUP BY day ORDER BY day", "2024-07-01|1\n2024-07-02|1"),
        ("INSERT INTO t (at, v) VALUES ('2024-07-05', 5) THEN RETURN STRING(at)", "2024-07-05 00:00:00-07"),
        ("DELETE FROM t WHERE at = '2024-07-05'", "(1 rows)"),
        ("INSERT INTO t (at) VALUES ('9999-12-31 23:00:00')", "OutOfRange: the result is not a TIMESTAMP"),
        ("INSERT INTO t (at) VALUES ('today')", "Type: column `at` of table `t`: cannot read 'today'"),
    ]).await;
    let at = params(&[("at", "2024-07-01 12:00:00".into())]);
    for sql in ["SELECT v FROM t WHERE at = @at", "SELECT v FROM t WHERE at = @at AND v < 9"] {
        let found = s.execute_with(sql, &at).await.expect("valid").collect().await;
        assert_eq!(found.expect("there"), [[Value::Int64(1)]], "{sql}");
    }
}

#[tokio::test]
async fn expressions_of_tables_and_views_use_the_zone() {
    let mut s = session().await;
    all(
        &mut s,
        "
        CREATE TABLE t (
          id INT64, at TIMESTAMP DEFAULT ('2024-07-01 12:00:00'),
          day DATE AS (DATE(at)) STORED,
          CONSTRAINT evening CHECK (EXTRACT(HOUR FROM at) < 22),
        ) PRIMARY KEY (id);
        CREATE VIEW days SQL SECURITY INVOKER AS SELECT id, STRING(at) AS shown FROM t;
        INSERT INTO t (id) VALUES (1);
        INSERT INTO t (id, at) VALUES (2, TIMESTAMP '2024-07-02T03:00:00Z');
        ALTER TABLE t ADD COLUMN since TIMESTAMP DEFAULT (TIMESTAMP '2024-01-01')",
    )
    .await;
    answers(&mut s, &[
        ("SELECT * FROM t ORDER BY id", "1|2024-07-01T19:00:00.000000Z|2024-07-01|2024-01-01T08:00:00.000000Z\n2|2024-07-02T03:00:00.000000Z|2024-07-01|2024-01-01T08:00:00.000000Z"),
        ("SELECT shown FROM days WHERE id = 2", "2024-07-01 20:00:00-07"),
        ("INSERT INTO t (id, at) VALUES (3, '2024-07-01 22:00:00')", "CheckFailed: row (3) of table `t` breaks constraint `evening`"),
    ]).await;
}

#[tokio::test]
async fn the_option_changes_only_without_tables() {
    let mut s = session().await;
    let options = "SELECT option_name, option_value FROM information_schema.database_options ORDER BY option_name";
    answers(&mut s, &[
        (options, "database_dialect|GOOGLE_STANDARD_SQL\ndefault_time_zone|America/Los_Angeles"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = 'Mars')", "Schema: unknown time zone `Mars`"),
        ("ALTER TABLE t SET OPTIONS (default_time_zone = 'UTC')", "Unsupported: default_time_zone applies to the whole database"),
        ("CREATE TABLE t (id INT64) PRIMARY KEY (id)", "OK"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = 'UTC')", "Schema: default_time_zone cannot change while the database has tables: `t`"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = NULL)", "Schema: default_time_zone cannot change"),
        (SET, "OK"),
        ("DROP TABLE t", "OK"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = NULL)", "OK"),
        (options, "database_dialect|GOOGLE_STANDARD_SQL"),
        ("SELECT TIMESTAMP '2024-02-29'", "2024-02-29T00:00:00.000000Z"),
        ("START BATCH DDL", "OK"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = 'Asia/Tokyo')", "OK"),
        ("CREATE TABLE t (id INT64, at TIMESTAMP DEFAULT (TIMESTAMP '2024-01-01')) PRIMARY KEY (id)", "OK"),
        ("ALTER DATABASE SET OPTIONS (default_time_zone = NULL)", "Schema: default_time_zone cannot change"),
        ("RUN BATCH", "OK"),
        ("INSERT INTO t (id) VALUES (1)", "(1 rows)"),
        ("SELECT at FROM t", "2023-12-31T15:00:00.000000Z"),
    ]).await;
}

#[tokio::test]
async fn each_database_has_its_own_zone() {
    let mut s = session().await;
    all(
        &mut s,
        "
        CREATE DATABASE plain;
        CREATE DATABASE twin LIKE main;
        CREATE DATABASE tokyo;
        ALTER DATABASE tokyo SET OPTIONS (default_time_zone = 'Asia/Tokyo')",
    )
    .await;
    for (name, midnight) in [
        ("main", "2024-02-29T08:00:00.000000Z"),
        ("plain", "2024-02-29T00:00:00.000000Z"),
        ("twin", "2024-02-29T08:00:00.000000Z"),
        ("tokyo", "2024-02-28T15:00:00.000000Z"),
    ] {
        all(&mut s, &format!("USE {name}")).await;
        assert_eq!(say(&mut s, "SELECT TIMESTAMP '2024-02-29'").await, midnight, "{name}");
    }
}

#[tokio::test]
async fn the_statements_of_a_schema_begin_with_the_zone() {
    let mut s = session().await;
    all(&mut s, "CREATE TABLE t (id INT64, day DATE DEFAULT (CURRENT_DATE())) PRIMARY KEY (id)")
        .await;
    let database = s.database().clone();
    let reads = database.read_only(TimestampBound::Strong).await.expect("readable");
    let catalog = reads.current_catalog().await.expect("readable");
    let statements = Statements::new(&catalog).all();
    assert_eq!(statements[0], SET);
    let statements: Vec<&str> = statements.iter().map(String::as_str).collect();
    let copy = database.databases().create("copy", &statements).await.expect("valid");
    assert_eq!(copy.catalog().await.time_zone, catalog.time_zone);
    // `create_in` gives a new database a zone. If a statement sets the option to NULL, the database
    // keeps that zone.
    let reset = "ALTER DATABASE other SET OPTIONS (default_time_zone = NULL)";
    for (name, statements, zone) in [
        ("a", &statements[..], "America/Los_Angeles"),
        ("b", &statements[1..], "Asia/Tokyo"),
        ("c", &[reset][..], "Asia/Tokyo"),
    ] {
        let created = database.databases().create_in(name, "Asia/Tokyo", statements).await;
        let catalog = created.expect("valid").catalog().await;
        assert_eq!(catalog.time_zone.as_deref(), Some(zone), "{name}");
    }
}

/// The universe's level is raised before the option is set. This locks out older programs, which do
/// not understand the option.
#[tokio::test]
async fn the_option_needs_a_level() {
    let (_groups, client) = groups();
    let raised = Arc::new(Mutex::new(Vec::new()));
    let levels = raised.clone();
    let raise: Raise = Arc::new(move |level| {
        levels.lock().push(level);
        Box::pin(async { Ok(()) })
    });
    let databases = Databases::new(client, Options::default(), Some(raise));
    let mut s = databases.open(MAIN).await.expect("it is there").session();
    all(&mut s, "CREATE TABLE t (id INT64) PRIMARY KEY (id); DROP TABLE t").await;
    assert!(!raised.lock().contains(&4));
    all(&mut s, SET).await;
    assert!(raised.lock().contains(&4));
}
