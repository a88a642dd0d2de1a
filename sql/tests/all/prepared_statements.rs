//! `Database::prepare`, and the codes, subjects and positions of errors.

use crate::universe::{database, run_script};
use sql::{Code, Database, Element, Error, Field, Params, Row, StatementKind, Type, Value, params};
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE crew (id STRING(20) NOT NULL, name STRING(3) NOT NULL, age INT64, born DATE,
        CONSTRAINT adult CHECK (age >= 18)) PRIMARY KEY (id);
    CREATE UNIQUE INDEX by_name ON crew (name);
    CREATE TABLE trips (id INT64, chief STRING(20),
        CONSTRAINT led FOREIGN KEY (chief) REFERENCES crew (id)) PRIMARY KEY (id);
    INSERT INTO crew (id, name, age) VALUES ('a` is UNIQUE;', 'Ann', 30);
    INSERT INTO trips (id, chief) VALUES (1, 'a` is UNIQUE;')";

async fn crew() -> Arc<Database> {
    let (_, database) = database().await;
    run_script(&mut database.session(), SCHEMA).await;
    database
}

async fn run(database: &Arc<Database>, sql: &str) -> Result<Vec<Row>, Error> {
    let statement = database.prepare(sql, &[]).await?;
    database.session().run(&statement, &Params::new()).await?.collect().await
}

fn shown(fields: &[Field]) -> Vec<(&str, Type)> {
    fields.iter().map(|field| (&field.name[..], field.data_type)).collect()
}

#[tokio::test]
async fn a_statement_is_described_without_running() {
    let database = crew().await;
    let sql = "UPDATE crew SET age = @Age WHERE born < @day THEN RETURN age";
    let statement = database.prepare(sql, &[]).await.expect(sql);
    assert_eq!(statement.kind(), StatementKind::Change);
    assert_eq!(shown(statement.parameters()), [("age", Type::Int64), ("day", Type::Date)]);
    assert_eq!(shown(statement.columns()), [("age", Type::Int64)]);
    let statement = database.prepare("DROP TABLE trips", &[]).await.expect("valid");
    assert_eq!((statement.kind(), statement.columns().len()), (StatementKind::Other, 0));
    assert_eq!(run(&database, "SELECT id FROM trips").await, Ok(vec![vec![Value::Int64(1)]]));
}

#[tokio::test]
async fn a_parameter_has_the_type_that_its_place_demands() {
    let database = crew().await;
    let text = Some(Type::String(None));
    for (sql, expected) in [
        ("SELECT @p", None),
        ("SELECT @p = @p, COALESCE(@p, NULL)", None),
        ("SELECT 1 FROM ships WHERE id = @p", None),
        ("SELECT 1 FROM crew WHERE @p IS NULL OR age = @p", Some(Type::Int64)),
        ("SELECT 1 FROM (SELECT born AS day FROM crew) WHERE day = @p", Some(Type::Date)),
        ("SELECT (SELECT MAX(age) FROM crew WHERE name LIKE @p)", text),
        ("SELECT 1 FROM crew WHERE born IN UNNEST(@p)", Some(Type::Array(Element::Date))),
        ("SELECT SUBSTR(name, @p) FROM crew", Some(Type::Int64)),
        ("SELECT 1 FROM crew LIMIT @p", Some(Type::Int64)),
        ("INSERT INTO crew (id, name) VALUES (@p, 'Bo')", text),
        ("DELETE FROM crew WHERE TRUE ASSERT_ROWS_MODIFIED @p", Some(Type::Int64)),
    ] {
        assert_eq!(database.parameters(sql).await.expect(sql)["p"], expected, "{sql}");
    }
    let declared = [Field::new("a", Type::Date)];
    let statement = database.prepare("SELECT @a = @b", &declared).await.expect("valid");
    assert_eq!(shown(statement.parameters()), [("a", Type::Date), ("b", Type::Date)]);
}

#[tokio::test]
async fn a_null_of_another_declared_type_fits_a_condition() {
    let database = crew().await;
    let sql = "SELECT id FROM crew WHERE age = @p";
    let null = params(&[("p", Value::Null)]);
    let parsed = database.parse(sql).expect(sql);
    let parsed = parsed.typed(&[Field::new("p", Type::String(None))], &null);
    let result = database.session().run_parsed(&parsed, &null).await.expect(sql);
    assert_eq!(result.collect().await, Ok(Vec::new()));
}

#[tokio::test]
async fn declared_types_outlast_values_without_a_type() {
    let database = crew().await;
    let dates = Type::Array(Element::Date);
    let types = [Field::new("Day", Type::Date), Field::new("days", dates)];
    let sql = "SELECT @day, @days AS days, '@day' AS text";
    let statement = database.prepare(sql, &types).await.expect(sql);
    let expected = [("@day", Type::Date), ("days", dates), ("text", Type::String(None))];
    assert_eq!(shown(statement.columns()), expected);

    let empty = params(&[("day", Value::Null), ("days", Value::Array(Vec::new()))]);
    let result = database.session().run(&statement, &empty).await.expect(sql);
    let columns = result.columns.iter().map(|column| (&column.name[..], column.data_type));
    assert_eq!(columns.collect::<Vec<_>>(), expected);
    let row = vec![Value::Null, Value::Array(Vec::new()), Value::from("@day")];
    assert_eq!(result.collect().await, Ok(vec![row]));

    let wrong = params(&[("day", Value::Bool(true)), ("days", Value::Null)]);
    let error = database.session().run(&statement, &wrong).await.expect_err("not a DATE");
    assert_eq!(error.code(), Code::Type);
}

#[tokio::test]
async fn an_example_value_cannot_fail_a_valid_statement() {
    let database = crew().await;
    let sql = "SELECT CAST(@text AS INT64) AS n FROM crew WHERE born < @text LIMIT @rows";
    let statement = database.prepare(sql, &[Field::new("text", Type::String(None))]).await;
    assert_eq!(shown(statement.expect(sql).columns()), [("n", Type::Int64)]);
}

#[tokio::test]
async fn errors_carry_their_subject() {
    let database = crew().await;
    let insert = |values: &str| format!("INSERT INTO crew (id, name, age) VALUES ({values})");
    for (sql, code, subject) in [
        (insert("'a` is UNIQUE;', 'Bo', 20"), Code::AlreadyExists, ["crew", "", ""]),
        (insert("'b', 'Ann', 20"), Code::UniqueViolation, ["crew", "", "by_name"]),
        (insert("') of table `x', 'Bo', 9"), Code::CheckFailed, ["crew", "", "adult"]),
        (insert("'b', NULL, 20"), Code::NotNull, ["crew", "name", ""]),
        (insert("'b', 'Bodil', 20"), Code::ValueTooLong, ["crew", "name", ""]),
        (
            "INSERT INTO trips (id, chief) VALUES (2, 'x')".into(),
            Code::ForeignKey,
            ["trips", "", "led"],
        ),
        ("DELETE FROM crew WHERE TRUE".into(), Code::ForeignKey, ["trips", "", "led"]),
        ("UPDATE crew SET rank = 1 WHERE TRUE".into(), Code::UnknownColumn, ["crew", "rank", ""]),
        ("SELECT 1 FROM ships".into(), Code::UnknownTable, ["ships", "", ""]),
        ("SELECT ERROR('column `a` of table `b`: no')".into(), Code::OutOfRange, ["", "", ""]),
    ] {
        let error = run(&database, &sql).await.expect_err(&sql);
        let found = [error.table(), error.column(), error.constraint()];
        assert_eq!((error.code(), found.map(Option::unwrap_or_default)), (code, subject), "{sql}");
    }
}

#[tokio::test]
async fn the_position_is_at_the_use_of_an_unknown_name() {
    let database = crew().await;
    // The unknown name follows the mark.
    for marked in [
        "SELECT 'ships' AS ships /* ships */ FROM ^ships",
        "SELECT id AS total FROM crew WHERE id = 'total' AND ^total > 1",
        "UPDATE crew SET age = 1 WHERE id = 'total' AND ^total > 1",
        "SELECT c.age FROM crew c JOIN trips t ON t.^age = 1",
        "SELECT 1 AS nope, ^NOPE(1)",
    ] {
        let error = run(&database, &marked.replace('^', "")).await.expect_err(marked);
        let offset = error.position().map(|position| position.column as usize - 1);
        assert_eq!(offset, marked.find('^'), "{marked}");
    }
}

/// Cloud Spanner reports `OUT_OF_RANGE` for the parameter, and `INVALID_ARGUMENT` for the literal.
#[tokio::test]
async fn text_that_is_no_date_is_a_bad_value_in_a_parameter() {
    let database = database().await.1;
    let mut session = database.session();
    let script = "CREATE TABLE days (id DATE, day DATE) PRIMARY KEY (id);
                  INSERT INTO days (id, day) VALUES ('2020-01-01', '2020-01-01')";
    run_script(&mut session, script).await;
    let text = sql::params(&[("p", "x".into())]);
    for (filter, code) in [
        ("id = @p", sql::Code::InvalidValue),
        ("day = @p", sql::Code::InvalidValue),
        ("day = @p AND id = '1999-01-01'", sql::Code::InvalidValue),
        ("day = 'y'", sql::Code::InvalidLiteral),
    ] {
        let parsed = database.parse(&format!("SELECT id FROM days WHERE {filter}")).expect(filter);
        let rows = async { session.run_parsed(&parsed, &text).await?.collect().await };
        assert_eq!(rows.await.expect_err(filter).code(), code, "{filter}");
    }
}
