//! A database's default time zone, in parameters and in the catalog.

use crate::universe::{database, result_text, run_script};
use sql::catalog::Statements;
use sql::{Session, Value, params};
use txn::client::TimestampBound;

const SET: &str = "ALTER DATABASE SET OPTIONS (default_time_zone = 'America/Los_Angeles')";

/// Returns a session on a new database whose default time zone is `America/Los_Angeles`.
async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SET).await;
    session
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
        assert_eq!(result_text(&mut s, &same).await, "true|true|true", "{text}");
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

#[tokio::test]
async fn the_statements_of_a_schema_begin_with_the_zone() {
    let mut s = session().await;
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64, day DATE DEFAULT (CURRENT_DATE())) PRIMARY KEY (id)",
    )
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

/// A read of a single row bypasses the query engine. The second query uses it.
#[tokio::test]
async fn a_text_parameter_is_a_time_in_the_zone() {
    let mut s = session().await;
    let script = "CREATE TABLE t (at TIMESTAMP, v INT64) PRIMARY KEY (at);
        INSERT INTO t (at, v) VALUES ('2024-07-01T19:00:00Z', 1), ('2024-07-01T12:00:00Z', 2)";
    run_script(&mut s, script).await;
    let at = params(&[("at", "2024-07-01 12:00:00".into())]);
    for sql in ["SELECT v FROM t WHERE at = @at", "SELECT v FROM t WHERE at = @at AND v < 9"] {
        let found = s.execute_with(sql, &at).await.expect("valid").collect().await;
        assert_eq!(found.expect("there"), [[Value::Int64(1)]], "{sql}");
    }
}
