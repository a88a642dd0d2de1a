//! Parameters: their types, and the clauses that accept them.

use crate::universe::{database, groups, result_text, run_script, text};
use sql::catalog::store;
use sql::{
    Database, Error, ErrorKind, Field, Session, StatementKind, Struct, Type, Value, kind_of, params,
};
use std::sync::Arc;
use tables::change::Change;
use tables::change::{ColumnDefinition, CreateTable, Draft};
use truetime::Timestamp;

async fn pets() -> Arc<Database> {
    let database = database().await.1;
    run_script(
        &mut database.session(),
        "CREATE TABLE owners (id INT64, name STRING(9)) PRIMARY KEY (id);
         CREATE TABLE pets (id INT64, keeper INT64) PRIMARY KEY (id);
         INSERT owners (id, name) VALUES (1, 'Ida'), (2, 'Max');
         INSERT pets (id, keeper) VALUES (10, 1), (11, 1)",
    )
    .await;
    database
}

async fn stock() -> Session {
    let mut session = database().await.1.session();
    run_script(
        &mut session,
        "CREATE TABLE stock (id INT64 NOT NULL, code STRING(9), units INT64 DEFAULT (7),
           changed TIMESTAMP OPTIONS (allow_commit_timestamp = true), CHECK (units >= 0)
         ) PRIMARY KEY (id);
         CREATE UNIQUE NULL_FILTERED INDEX by_code ON stock (code);
         INSERT stock (id, code, units) VALUES (1, 'a', 10), (2, 'b', 20)",
    )
    .await;
    session
}

#[tokio::test]
async fn a_count_can_be_a_parameter_but_not_in_partitioned_dml() {
    let (database, two) = (pets().await, &params(&[("n", 2_i64.into())]));
    let sql = "DELETE pets WHERE true ASSERT_ROWS_MODIFIED @n";
    let refused = database.execute_partitioned(sql, two).await.expect_err("is refused");
    assert_eq!(refused.kind(), ErrorKind::Unsupported);
    let run = database.run(|txn| async move { txn.execute(sql, two).await }).await;
    assert_eq!(run.map(|(count, _)| count), Ok::<u64, Error>(2));
}

#[tokio::test]
async fn programs_learn_the_kind_and_the_parameters_of_on_conflict() {
    let s = stock().await;
    let sql = "INSERT stock (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET units = @units
               WHERE EXCLUDED.changed > @since";
    assert_eq!(kind_of(sql).expect("valid"), StatementKind::Change);
    let types = s.database().parameters(sql).await.expect("valid");
    assert_eq!((types["units"], types["since"]), (Some(Type::Int64), Some(Type::Timestamp)));
}

#[tokio::test]
async fn a_numeric_is_stored_in_a_float64_column() {
    let mut s = Database::open(groups().1).await.expect("opens").session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, x FLOAT64) PRIMARY KEY (id);
         INSERT INTO t (id, x) VALUES (1, NUMERIC '1.5'), (2, NULL);
         UPDATE t SET x = NUMERIC '2.5' WHERE id > 1;
         INSERT INTO t (id, x) SELECT 3, NUMERIC '3.5'",
    )
    .await;
    let given = params(&[("x", Value::Numeric(250_000_000))]);
    for sql in ["INSERT INTO t (id, x) VALUES (4, @x)", "UPDATE t SET x = @x WHERE id = 3"] {
        assert_eq!(s.execute_with(sql, &given).await.expect(sql).affected, Some(1));
    }
    assert_eq!(result_text(&mut s, "SELECT x FROM t ORDER BY id").await, "1.5\n2.5\n0.25\n0.25");
    let refused = result_text(&mut s, "INSERT INTO t (id) VALUES (NUMERIC '5')").await;
    assert!(refused.contains("NUMERIC cannot be stored as INT64"), "{refused}");
}

#[tokio::test]
async fn an_int64_parameter_is_a_literal_only_where_it_counts_rows() {
    let mut s = Database::open(groups().1).await.expect("opens").session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, f FLOAT32) PRIMARY KEY (id);
         INSERT INTO t (id, f) VALUES (1, 16777216), (2, 1), (3, 2)",
    )
    .await;
    // The smallest positive integer that FLOAT32 cannot represent.
    let odd = Value::Int64(16_777_217);
    let given = params(&[
        ("odd", odd.clone()),
        ("odds", Value::Array(vec![odd])),
        ("one", Value::Int64(1)),
        ("float", Value::Float64(1.0)),
    ]);
    for (sql, expected) in [
        ("SELECT CASE WHEN id = 1 THEN @odd ELSE f END FROM t ORDER BY id", "16777217\n1\n2"),
        ("SELECT NULLIF(@odd, f), GREATEST(@odd, f) FROM t WHERE id = 1", "16777217|16777217"),
        ("SELECT COUNT(*) FROM t WHERE f = 16777217", "1"),
        ("SELECT COUNT(*) FROM t WHERE f = @odd", "0"),
        ("SELECT COUNT(*) FROM t WHERE f IN UNNEST(@odds)", "0"),
        ("SELECT SUM(id * @one), SUM(id * 1), SUM(id * @float) FROM t", "6|6|6"),
        ("SELECT id FROM t ORDER BY @one, id DESC", "3\n2\n1"),
        ("SELECT id + 1 FROM t WHERE f >= @one ORDER BY id LIMIT @one OFFSET @one", "3"),
        ("SELECT id + @one FROM t ORDER BY id LIMIT @one OFFSET @one", "3"),
        ("SELECT SUM(id) OVER (ORDER BY id ROWS @one PRECEDING) FROM t ORDER BY id", "1\n3\n5"),
        (
            "SELECT SUM(id) OVER w FROM t WINDOW w AS (ORDER BY id ROWS @one PRECEDING) ORDER BY id",
            "1\n3\n5",
        ),
        ("SELECT LAG(id, @one, @odd) OVER (ORDER BY id) FROM t ORDER BY id", "16777217\n1\n2"),
        ("SELECT DATE_ADD(DATE '2024-02-28', INTERVAL @one DAY)", "2024-02-29"),
    ] {
        let result = s.execute_with(sql, &given).await.expect(sql);
        assert_eq!(text(result).await.expect(sql), expected, "{sql}");
    }
}

/// The statements are repeated, because the later runs use a stored plan.
#[tokio::test]
async fn a_nan_parameter_equals_nothing() {
    let mut s = database().await.1.session();
    let script = "CREATE TABLE t (id INT64, long FLOAT64, short FLOAT32) PRIMARY KEY (id);
        INSERT INTO t VALUES (1, CAST('nan' AS FLOAT64), CAST('nan' AS FLOAT32)), (2, 1, 1)";
    run_script(&mut s, script).await;
    let conditions = [
        "X = @nan",
        "X IN (@nan)",
        "X IN (7, 8.5, @nan)",
        "X IN (5, 6, 7, 8, 9, @nan)",
        "NOT (X NOT IN (7, @nan))",
        "X IN UNNEST([@nan])",
        "X IN UNNEST(@nans)",
        "X IN (SELECT @nan)",
        "(X, 1) IN ((@nan, 1), (7.0, 1))",
        "X BETWEEN @nan AND @nan",
        "CASE X WHEN 7 THEN true WHEN @nan THEN true ELSE false END",
        "NULLIF(X, @nan) IS NULL",
    ];
    for schema in ["", "CREATE INDEX ByLong ON t (long); CREATE INDEX ByShort ON t (short)"] {
        run_script(&mut s, schema).await;
        for nan in [Value::Float64(f64::NAN), Value::Float32(f32::NAN)] {
            let nans = Value::Array(vec![nan.clone(); 5]);
            let params = params(&[("nan", nan), ("nans", nans)]);
            for (condition, x) in
                conditions.iter().flat_map(|c| ["long", "short", "@nan"].map(|x| (c, x)))
            {
                let sql = format!("SELECT id FROM t WHERE {}", condition.replacen('X', x, 1));
                for _ in 0..3 {
                    let result = s.execute_with(&sql, &params).await.expect(&sql);
                    assert_eq!(text(result).await.expect(&sql), "", "{sql} with {params:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn a_star_keeps_the_field_names_of_a_parameter() {
    let mut s = database().await.1.session();
    let fields = [Field::new("BandId", Type::Int64)].into();
    let rows = Value::Array(vec![Struct { fields, values: vec![1.into()] }.into()]);
    let result = s.execute_with("SELECT * FROM UNNEST(@rows)", &params(&[("rows", rows)])).await;
    assert_eq!(result.expect("valid").columns[0].name, "BandId");
}

#[tokio::test]
async fn a_null_count_is_refused() {
    let mut s = database().await.1.session();
    let script = "CREATE TABLE t (id INT64, team INT64, n INT64) PRIMARY KEY (id);
                  INSERT INTO t VALUES (1, 1, 10), (2, 2, 20), (3, 1, 40), (4, 1, 80)";
    run_script(&mut s, script).await;
    let null = params(&[("n", Value::Null)]);
    for statement in [
        "SELECT id FROM t ?",
        "SELECT id FROM t WHERE id = 1 ?",
        "SELECT id FROM t WHERE id > 1 ORDER BY id ?",
        "SELECT id FROM t UNION ALL SELECT 9 ?",
        "SELECT ARRAY(SELECT id FROM t ORDER BY id ?)",
        "SELECT id FROM t WHERE EXISTS (SELECT 1 FROM t AS u WHERE u.id > t.id ?)",
        "SELECT id FROM t |> ?",
        "DELETE FROM t WHERE id IN (SELECT id FROM t ORDER BY id ?)",
        "UPDATE t SET n = 0 WHERE id IN (SELECT id FROM t ?)",
        "INSERT INTO t (id) SELECT id + 10 FROM t ?",
    ] {
        for count in ["NULL", "@n", "CAST(@n AS INT64)", "1 + NULLIF(1, 1)"] {
            for clause in [format!("LIMIT {count}"), format!("LIMIT 2 OFFSET {count}")] {
                let sql = statement.replace('?', &clause);
                let error = s.execute_with(&sql, &null).await.expect_err(&sql);
                assert_eq!(error.kind(), ErrorKind::OutOfRange, "{sql}: {}", error.message());
            }
        }
    }
    assert_eq!(result_text(&mut s, "SELECT COUNT(*), SUM(n) FROM t").await, "4|150");
}

#[tokio::test]
async fn a_parameter_needs_no_space_after_a_sign() -> Result<(), Error> {
    let sql = "SELECT 1<@n, 1^@n, 1<<@n, 4<@`n`, @ n";
    let result = pets().await.session().execute_with(sql, &params(&[("n", 3_i64.into())])).await?;
    assert_eq!(text(result).await?, "true|2|8|false|3");
    Ok(())
}

/// A database whose table `coarse` has microseconds, and whose table `fine` has nanoseconds.
async fn two_precisions() -> Result<Arc<Database>, Error> {
    let client = groups().1;
    let create = client.run(|txn| async move {
        let column = |name| ColumnDefinition::new(name, tables::Type::Timestamp, false);
        let table = CreateTable {
            name: "coarse".into(),
            columns: vec![column("seen"), column("other")],
            primary_key: Some(vec![("seen".into(), false)]),
            ..CreateTable::default()
        };
        let locked = store::lock(&txn, sql::Prefix::MAIN).await?;
        let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
        draft.apply(&Change::CreateTable(table))?;
        locked.write(&txn, &draft.finish(Timestamp::from_micros(1)));
        Ok::<(), Error>(())
    });
    create.await?;
    let database = Database::open(client).await?;
    let script = "CREATE TABLE fine (seen TIMESTAMP) PRIMARY KEY (seen);
        CREATE VIEW latest AS SELECT MAX(seen) AS moment FROM coarse";
    run_script(&mut database.session(), script).await;
    Ok(database)
}

#[tokio::test]
async fn a_parameter_loses_nanoseconds_only_at_a_column_with_microseconds() -> Result<(), Error> {
    let database = two_precisions().await?;
    let mut session = database.session();
    let time = Value::Timestamp(tables::Timestamp { micros: 5, nanos: 7 });
    let given = params(&[("t", time.clone()), ("times", Value::Array(vec![time]))]);
    for (sql, expected) in [
        ("INSERT coarse SELECT @t, CAST(CONCAT('2024', '-01-01') AS TIMESTAMP)", "(1 rows)"),
        ("INSERT fine SELECT @t FROM coarse WHERE seen = @t", "(1 rows)"),
        ("SELECT EXTRACT(NANOSECOND FROM seen) FROM coarse", "5000"),
        ("SELECT EXTRACT(NANOSECOND FROM seen) FROM fine WHERE seen = @t -- coarse", "5007"),
        ("SELECT seen IN (@t), seen IN UNNEST(@times), seen < @t FROM coarse", "true|true|false"),
        ("SELECT seen + INTERVAL 7 NANOSECOND = @t FROM coarse", "true"),
        ("SELECT (c.seen, f.seen) = (@t, @t), c.seen = f.seen FROM coarse c, fine f", "true|false"),
        (
            "SELECT moment BETWEEN @t AND @t, @t IN (SELECT seen FROM coarse) FROM latest",
            "true|true",
        ),
        ("WITH c AS (SELECT seen FROM coarse) SELECT 1 FROM c, c d WHERE d.seen = @t", "1"),
        (
            "SELECT 1 FROM UNNEST(@times) t JOIN coarse c ON c.seen = t JOIN fine f ON f.seen = t",
            "1",
        ),
        ("UPDATE coarse SET other = @t WHERE seen = @t THEN RETURN other = @t", "true"),
        ("INSERT coarse (seen) VALUES ('2001-01-01'), ('2002-01-01')", "(2 rows)"),
    ] {
        assert_eq!(text(session.execute_with(sql, &given).await?).await?, expected, "{sql}");
    }
    let before = database.rows_read();
    let deleted = session.execute_with("DELETE coarse WHERE seen = @t", &given).await?;
    assert_eq!((deleted.affected, database.rows_read() - before), (Some(1), 1));
    Ok(())
}
