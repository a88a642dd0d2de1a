//! STRUCT in the description of results, in plans and in parameters.

use crate::universe::{database, run_script};
use sql::{Element, Field, Session, Struct, Type, Value, params};
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE orders (Id INT64 NOT NULL, customer INT64, state STRING(9), price NUMERIC) PRIMARY KEY (Id);
    INSERT INTO orders (Id, customer, state, price) VALUES
      (10, 1, 'new', 5), (11, 1, 'paid', 7.5), (12, 2, NULL, 1), (13, NULL, 'new', NULL);";

async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    session
}

#[tokio::test]
async fn results_describe_the_fields() {
    let mut s = session().await;
    let sql = "SELECT 1 AS n, [STRUCT(2 AS a, [STRUCT(DATE '2024-02-29' AS day)] AS list)] AS v";
    let result = s.execute(sql).await.expect("it is valid");
    assert_eq!(result.columns[1].data_type, Type::Array(Element::Struct));
    let day: Arc<[Field]> = [Field::new("day", Type::Date)].into();
    let list = Field { fields: day, ..Field::new("list", result.columns[1].data_type) };
    let fields: Arc<[Field]> = [Field::new("a", Type::Int64), list].into();
    assert_eq!((result.fields(0), result.fields(1)), (&[][..], &fields[..]));
    let rows = result.collect().await.expect("a row");
    let Value::Array(found) = &rows[0][1] else { unreachable!("{rows:?}") };
    let Value::Struct(found) = &found[0] else { unreachable!("{found:?}") };
    assert_eq!(found.fields, fields);
    assert_eq!(found.values[0], Value::Int64(2));
}

/// If a condition compares tuples that contain the primary key, the rows are found without a scan
/// of the table.
#[tokio::test]
async fn tuples_find_keys() {
    let mut s = session().await;
    let plan =
        s.execute("EXPLAIN SELECT state FROM orders WHERE (Id, customer) IN ((10, 1), (12, 2))");
    let plan = plan.await.expect("it is valid").collect().await.expect("lines");
    let text: String = plan.iter().flatten().map(ToString::to_string).collect();
    assert!(text.contains("keys=") && !text.contains("whole table"), "{text}");
}

#[tokio::test]
async fn parameters_can_be_structs() {
    let mut s = session().await;
    let fields: Arc<[Field]> =
        [Field::new("Id", Type::Int64), Field::new("state", Type::String(None))].into();
    let key = |id: i64, state: Value| {
        Value::from(Struct { fields: fields.clone(), values: vec![id.into(), state] })
    };
    let keys =
        Value::Array(vec![key(10, "new".into()), key(11, Value::Null), key(12, "new".into())]);
    let given = params(&[("keys", keys), ("key", key(11, "paid".into()))]);
    let tuple = |id: i64, state: Value| Value::from(Struct::unnamed(vec![id.into(), state]));
    for keys in [
        vec![tuple(10, "new".into()), tuple(11, Value::Null)],
        vec![tuple(11, Value::Null), tuple(10, "new".into())],
        vec![tuple(11, Value::Null)],
    ] {
        let (count, given) = (keys.len() - 1, params(&[("keys", Value::Array(keys))]));
        let sql = "SELECT COUNT(*) FROM orders WHERE (Id, state) IN UNNEST(@keys)";
        let result = s.execute_with(sql, &given).await.expect(sql);
        assert_eq!(result.collect().await.expect(sql)[0][0].to_string(), count.to_string());
    }
    for (sql, expected) in [
        ("SELECT Id FROM orders WHERE (Id, state) IN UNNEST(@keys)", "10"),
        ("SELECT Id FROM orders WHERE (Id, state) = @key", "11"),
        ("SELECT Id FROM orders WHERE Id = @key.id AND state = @key.State", "11"),
        ("SELECT COUNT(*) FROM orders o JOIN UNNEST(@keys) AS k ON k.Id = o.Id", "3"),
        ("SELECT COUNT(*) FROM UNNEST(@keys) WHERE state IS NULL", "1"),
    ] {
        let result =
            s.execute_with(sql, &given).await.unwrap_or_else(|e| unreachable!("{sql}: {e}"));
        let rows = result.collect().await.expect(sql);
        assert_eq!(rows[0][0].to_string(), expected, "{sql}");
    }
}

#[tokio::test]
async fn a_parameter_can_be_a_struct_without_fields() {
    let database = sql::Database::open(crate::universe::groups().1).await.expect("opens");
    let given = params(&[("r", Value::from(Struct::unnamed(Vec::new())))]);
    let (mut s, sql) = (database.session(), "SELECT @r IS NULL, @r IS NOT NULL");
    let result = s.execute_with(sql, &given).await.expect(sql);
    assert_eq!(result.collect().await.expect(sql), [[Value::Bool(false), Value::Bool(true)]]);
}
