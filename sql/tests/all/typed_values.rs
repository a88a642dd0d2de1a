//! The Rust values of FLOAT32, NUMERIC, JSON, UUID and ARRAY, in results and in parameters.

use crate::universe::{database, run_script};
use sql::{Element, Row, Session, Type, Value, params};

const SCHEMA: &str = "
    CREATE TABLE things (
      id UUID NOT NULL, price NUMERIC, weight FLOAT32, doc JSON, tags ARRAY<STRING(9)>, counts ARRAY<INT64>,
      n INT64, f FLOAT64, day DATE,
    ) PRIMARY KEY (id);
    CREATE TABLE prices (price NUMERIC NOT NULL, weight FLOAT32 NOT NULL, v INT64) PRIMARY KEY (price, weight DESC);
    CREATE UNIQUE INDEX by_price ON things (price) STORING (doc, tags);
    INSERT INTO things (id, price, weight, doc, tags, counts, n, f, day) VALUES
      ('00000000-0000-0000-0000-000000000001', 12.50, 0.1, JSON '{\"b\": [1, {\"C\": null}], \"a\": \"x\"}', ['red', 'new'], [1, 2, 3], 1, 1.5, '2024-01-01'),
      ('00000000-0000-0000-0000-000000000002', -0.000000001, 2.5, JSON '[1, 2.50]', [], [NULL, 5], 2, 2.5, '2024-01-02'),
      ('00000000-0000-0000-0000-000000000003', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
    INSERT INTO prices (price, weight, v) VALUES (1, 1, 1), (1.5, 2, 2), (1.5, 1, 3), (-20, 0.5, 4);";

async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    session
}

const FIRST: &str = "00000000-0000-0000-0000-000000000001";

#[tokio::test]
async fn results_have_their_types() {
    let mut s = session().await;
    let types = async |s: &mut Session, sql: &str| -> (Vec<Type>, Vec<Row>) {
        let result = s.execute(sql).await.unwrap_or_else(|error| unreachable!("{sql}: {error}"));
        let types = result.columns.iter().map(|column| column.data_type).collect();
        (types, result.collect().await.unwrap())
    };
    let (found, rows) = types(&mut s, "SELECT id, price, weight, doc, tags, counts, price + 1, IF(n = 1, price, 1), SUM(price) OVER () FROM things WHERE n = 1").await;
    let text = Type::Array(Element::String(None));
    let numeric = Type::Numeric;
    assert_eq!(
        found,
        [
            Type::Uuid,
            numeric,
            Type::Float32,
            Type::Json,
            text,
            Type::Array(Element::Int64),
            numeric,
            numeric,
            numeric
        ]
    );
    assert_eq!(rows[0][1], Value::Numeric(12_500_000_000));
    assert_eq!(rows[0][2], Value::Float32(0.1));
    let (found, _) = types(&mut s, "SELECT 1 AS v UNION ALL SELECT 1.5").await;
    assert_eq!(found, [Type::Float64]);
    let (found, rows) = types(
        &mut s,
        "SELECT n FROM things WHERE n = 1 UNION ALL SELECT price FROM things WHERE n = 1",
    )
    .await;
    assert_eq!((found, rows.len()), (vec![numeric], 2));
}

#[tokio::test]
async fn parameters_have_all_types() {
    let mut s = session().await;
    let array = |elements: Vec<Value>| Value::Array(elements);
    for (value, text) in [
        (Value::Float32(0.1), "0.1"),
        (Value::Float32(f32::NAN), "NaN"),
        (Value::Numeric(-1), "-0.000000001"),
        (Value::Json("{\"a\":\"it's\"}".into()), "{\"a\":\"it's\"}"),
        (Value::Uuid([7; 16]), "07070707-0707-0707-0707-070707070707"),
        (array(vec![]), "[]"),
        (array(vec![Value::Null]), "[null]"),
        (array(vec![Value::from("a"), Value::Null]), "[\"a\",null]"),
        (array(vec![Value::Numeric(1), Value::Numeric(2_000_000_000)]), "[\"0.000000001\",\"2\"]"),
        (array(vec![Value::Date(0)]), "[\"1970-01-01\"]"),
        (array(vec![Value::Json("null".into())]), "[\"null\"]"),
    ] {
        let result = s.execute_with("SELECT @v", &params(&[("v", value)])).await.expect(text);
        let rows = result.collect().await.expect(text);
        assert_eq!(rows[0][0].to_string(), text);
    }
    for (name, value, sql, expected) in [
        ("v", array(vec![]), "SELECT COUNT(*) FROM things WHERE n IN UNNEST(@v)", 0),
        (
            "v",
            array(vec![1.into(), 2.into()]),
            "SELECT COUNT(*) FROM things WHERE n IN UNNEST(@v)",
            2,
        ),
        (
            "v",
            array(vec!["red".into()]),
            "SELECT COUNT(*) FROM things, UNNEST(tags) AS tag WHERE tag IN UNNEST(@v)",
            1,
        ),
        ("v", Value::Float64(1.5), "SELECT COUNT(*) FROM prices WHERE price = @v", 2),
        ("v", Value::Float64(1.5), "SELECT v - 1 FROM prices WHERE price = @v AND weight = 2", 1),
        ("v", Value::from(FIRST), "SELECT n FROM things WHERE id = @v", 1),
    ] {
        let result = s.execute_with(sql, &params(&[(name, value)])).await;
        let rows = result.unwrap_or_else(|error| unreachable!("{sql}: {error}")).collect().await;
        assert_eq!(rows.expect(sql), [[Value::Int64(expected)]], "{sql}");
    }
}
