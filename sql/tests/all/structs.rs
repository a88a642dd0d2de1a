//! STRUCT in queries: constructors, fields, comparisons, and STRUCT arrays in results.

use crate::double::{all, answers, database};
use sql::{Element, Field, Session, Struct, Type, Value, params};
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE orders (Id INT64 NOT NULL, customer INT64, state STRING(9), price NUMERIC) PRIMARY KEY (Id);
    INSERT INTO orders (Id, customer, state, price) VALUES
      (10, 1, 'new', 5), (11, 1, 'paid', 7.5), (12, 2, NULL, 1), (13, NULL, 'new', NULL);";

async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    all(&mut session, SCHEMA).await;
    session
}

#[tokio::test]
async fn arrays_of_structs_are_results() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT [STRUCT(1 AS x, 'a' AS y), (2, NULL)]", r#"[{"x":1,"y":"a"},{"x":2,"y":null}]"#),
        ("SELECT [STRUCT(1 AS x), STRUCT(2.5), NULL]", r#"[{"x":1.0},{"x":2.5},null]"#),
        ("SELECT ARRAY<STRUCT<b INT64, a STRING>>[(1, 'x'), (NULL, 'y')]", r#"[{"b":1,"a":"x"},{"b":null,"a":"y"}]"#),
        ("SELECT ARRAY<STRUCT<a INT64>>[], CAST(NULL AS ARRAY<STRUCT<a INT64>>)", "[]|NULL"),
        ("SELECT ARRAY(SELECT AS STRUCT Id, state FROM orders ORDER BY price DESC LIMIT 2)", r#"[{"Id":11,"state":"paid"},{"Id":10,"state":"new"}]"#),
        ("SELECT ARRAY(SELECT AS STRUCT * EXCEPT (price, customer) FROM orders WHERE customer = 2)", r#"[{"Id":12,"state":null}]"#),
        ("SELECT ARRAY(SELECT AS STRUCT state, COUNT(*) AS N, MAX(Id) FROM orders GROUP BY state ORDER BY 1 DESC)",
         r#"[{"state":"paid","N":1,"":11},{"state":"new","N":2,"":13},{"state":null,"N":1,"":12}]"#),
        ("SELECT ARRAY(SELECT DISTINCT AS STRUCT state FROM orders ORDER BY state)", r#"[{"state":null},{"state":"new"},{"state":"paid"}]"#),
        ("SELECT ARRAY(SELECT DISTINCT AS STRUCT state FROM orders ORDER BY Id)", "Unsupported: ORDER BY is not supported here"),
        ("SELECT ARRAY(SELECT AS STRUCT Id FROM orders WHERE Id = 0)", "[]"),
        ("SELECT ARRAY_AGG(STRUCT(Id, price * 2 AS twice) ORDER BY Id) FROM orders WHERE customer = 1", r#"[{"Id":10,"twice":"10"},{"Id":11,"twice":"15"}]"#),
        ("SELECT ARRAY_REVERSE([STRUCT(1 AS x), STRUCT(2 AS x)]), ARRAY_LENGTH([STRUCT(1 AS x)])", r#"[{"x":2},{"x":1}]|1"#),
        ("SELECT IFNULL(CAST(NULL AS ARRAY<STRUCT<x INT64>>), []), IF(true, [], [STRUCT(1 AS x)])", "[]|[]"),
        ("SELECT STRUCT(1 AS x)", "Unsupported: a STRUCT cannot be returned as a column value"),
        ("SELECT AS STRUCT 1 AS a", "Unsupported: a STRUCT cannot be returned as a column value"),
        ("SELECT [STRUCT(1 AS x), STRUCT(1, 2)]", "Type: an array does not accept STRUCTs of different types"),
        ("INSERT INTO orders (Id, state) VALUES (1, [STRUCT(1 AS x)])", "Type: column `state` of table `orders`: a value of type ARRAY<STRUCT> cannot be stored as STRING"),
        ("UPDATE orders SET state = 'x' WHERE Id = 10 THEN RETURN [STRUCT(Id, state)]", r#"[{"Id":10,"state":"x"}]"#),
    ]).await;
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

#[tokio::test]
async fn fields_are_found_by_name() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT STRUCT(1 AS a, STRUCT(2 AS B) AS c).c.b, STRUCT<x INT64, y STRING>(1, 'z').Y", "2|z"),
        ("SELECT v.A, v.c.b FROM (SELECT STRUCT(1 AS a, STRUCT(2 AS b) AS c) AS v)", "1|2"),
        ("SELECT v.* FROM (SELECT STRUCT(1 AS a, 'x' AS b) AS v)", "1|x"),
        ("SELECT STRUCT(1 AS a, 'x' AS b).*", "1|x"),
        ("SELECT orders.* FROM orders JOIN (SELECT customer, COUNT(*) AS orders FROM orders GROUP BY customer) AS n ON n.customer = orders.customer WHERE orders.Id = 12", "12|2|NULL|1"),
        ("SELECT (SELECT AS STRUCT Id, state FROM orders WHERE Id = 11).state", "paid"),
        ("SELECT (SELECT AS STRUCT * FROM orders WHERE Id = 0).state", "NULL"),
        ("SELECT [STRUCT(1 AS a), STRUCT(2)][OFFSET(1)].a, ANY_VALUE(STRUCT(3 AS a)).a", "2|3"),
        ("SELECT IF(Id = 10, STRUCT(1 AS a), NULL).a FROM orders ORDER BY Id LIMIT 2", "1\nNULL"),
        ("SELECT TO_JSON(STRUCT(1 AS b, [2] AS a)), JSON_OBJECT('v', STRUCT(1 AS a))", r#"{"a":[2],"b":1}|{"v":{"a":1}}"#),
        ("SELECT STRUCT(1 AS a).b", "Type: the STRUCT has no field `b`"),
        ("SELECT STRUCT(1 AS a, 2 AS A).a", "Type: the STRUCT has several fields `a`"),
        ("SELECT [1][OFFSET(0)].a", "Type: a value of type INT64 has no fields"),
        ("SELECT `$member`(STRUCT(Id), 7) FROM orders", "Type: the STRUCT has no field at position 7"),
    ]).await;
}

#[tokio::test]
async fn arrays_of_structs_are_tables() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT r.a, b FROM UNNEST([STRUCT(1 AS a, 'x' AS b), (2, 'y')]) AS r ORDER BY a", "1|x\n2|y"),
        ("SELECT * FROM UNNEST([STRUCT(1 AS a, 'x' AS b), (2, NULL)]) WITH OFFSET ORDER BY a", "1|x|0\n2|NULL|1"),
        ("SELECT r.a FROM UNNEST(ARRAY<STRUCT<a INT64>>[]) AS r", ""),
        ("SELECT r.state FROM UNNEST(ARRAY(SELECT AS STRUCT state FROM orders WHERE customer = 1 ORDER BY Id)) AS r", "new\npaid"),
        ("SELECT o.Id, r.word FROM orders o JOIN UNNEST([STRUCT('new' AS s, 'fresh' AS word)]) AS r ON r.s = o.state ORDER BY Id", "10|fresh\n13|fresh"),
    ]).await;
}

/// If a field is NULL, the result of a comparison is NULL, unless another field differs.
#[tokio::test]
async fn structs_are_compared_field_by_field() {
    let mut s = session().await;
    answers(&mut s, &[
        ("SELECT (1, NULL) = (1, NULL), (1, NULL) = (2, NULL), (1, 2) = (1, 2.0), (1, 2) != (1, 3), (1, 2) != (1, 2)", "NULL|false|true|true|false"),
        ("SELECT Id FROM orders WHERE (customer, state) = (1, 'paid')", "11"),
        ("SELECT Id FROM orders WHERE (customer, state) IN ((1, 'new'), (NULL, 'new'), (2, NULL)) ORDER BY Id", "10"),
        ("SELECT Id FROM orders WHERE (customer, state) NOT IN ((1, 'new'), (2, 'new')) ORDER BY Id", "11"),
        ("SELECT Id FROM orders WHERE (customer, price) IN UNNEST([(1, 5), (2, 1)]) ORDER BY Id", "10\n12"),
        ("SELECT Id FROM orders WHERE STRUCT<a INT64, b STRING>(customer, state) IN UNNEST(ARRAY<STRUCT<INT64, STRING>>[(1, 'paid')])", "11"),
        ("SELECT Id FROM orders WHERE (customer, state) IN (SELECT AS STRUCT 1, 'new') ORDER BY Id", "10"),
        ("SELECT Id FROM orders WHERE (customer, state) IN (SELECT (customer, state) FROM orders) ORDER BY Id", "10\n11"),
        ("SELECT Id, (customer, state) IN (SELECT AS STRUCT 1, 'new') FROM orders ORDER BY Id", "10|true\n11|false\n12|false\n13|NULL"),
        ("SELECT (1, 2) IN UNNEST(ARRAY(SELECT AS STRUCT Id, Id FROM orders)), (1, 2) IN UNNEST([])", "false|false"),
        ("SELECT (1, 2) < (1, 3)", "Type: STRUCT values can only be compared with = and !="),
        ("SELECT (1, 2) = (1, 2, 3)", "Type: STRUCTs with 2 and 3 fields cannot be compared"),
        ("SELECT DISTINCT v FROM (SELECT STRUCT(1 AS a) AS v)", "Type: DISTINCT does not accept STRUCT"),
    ]).await;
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
    assert!(!text.contains("keys=whole table"), "{text}");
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
    for keys in
        [vec![tuple(10, "new".into()), tuple(11, Value::Null)], vec![tuple(11, Value::Null)]]
    {
        let (count, given) = (keys.len() - 1, params(&[("keys", Value::Array(keys))]));
        let sql = "SELECT COUNT(*) FROM orders WHERE (Id, state) IN UNNEST(@keys)";
        let result = s.execute_with(sql, &given).await.expect(sql);
        assert_eq!(result.collect().await.expect(sql)[0][0].to_string(), count.to_string());
    }
    for (sql, wanted) in [
        ("SELECT Id FROM orders WHERE (Id, state) IN UNNEST(@keys)", "10"),
        ("SELECT Id FROM orders WHERE (Id, state) = @key", "11"),
        ("SELECT Id FROM orders WHERE Id = @key.id AND state = @key.State", "11"),
        ("SELECT COUNT(*) FROM orders o JOIN UNNEST(@keys) AS k ON k.Id = o.Id", "3"),
        ("SELECT COUNT(*) FROM UNNEST(@keys) WHERE state IS NULL", "1"),
    ] {
        let result =
            s.execute_with(sql, &given).await.unwrap_or_else(|e| unreachable!("{sql}: {e}"));
        let rows = result.collect().await.expect(sql);
        assert_eq!(rows[0][0].to_string(), wanted, "{sql}");
    }
}

#[tokio::test]
async fn a_parameter_can_be_a_struct_without_fields() {
    let database = sql::Database::open(crate::double::groups().1).await.expect("opens");
    let given = params(&[("r", Value::from(Struct::unnamed(Vec::new())))]);
    let (mut s, sql) = (database.session(), "SELECT @r IS NULL, @r IS NOT NULL");
    let result = s.execute_with(sql, &given).await.expect(sql);
    assert_eq!(result.collect().await.expect(sql), [[Value::Bool(false), Value::Bool(true)]]);
}

#[tokio::test]
async fn a_union_matches_fields_by_position() {
    let mut s = session().await;
    let both = |one: &str, other: &str| {
        format!(
            "SELECT ARRAY(SELECT p FROM (SELECT 1 AS n, {one} AS p UNION ALL SELECT 2, {other}) ORDER BY n)"
        )
    };
    let first = "STRUCT(1 AS a, 2 AS b)";
    for (one, other, wanted) in [
        (first, "STRUCT(3 AS b, 4 AS a)", r#"[{"a":1,"b":2},{"a":3,"b":4}]"#),
        (first, "STRUCT(3 AS a, 4 AS c)", r#"[{"a":1,"b":2},{"a":3,"b":4}]"#),
        (first, "(NULL, 4.5)", r#"[{"a":1,"b":2.0},{"a":null,"b":4.5}]"#),
        (
            "STRUCT(DATE '2024-01-01' AS d)",
            "STRUCT('2024-01-02')",
            r#"[{"d":"2024-01-01"},{"d":"2024-01-02"}]"#,
        ),
        (first, "NULL", r#"[{"a":1,"b":2},null]"#),
        ("(NULL, 0.5)", "STRUCT('x' AS a, 4 AS b)", r#"[{"":null,"":0.5},{"":"x","":4.0}]"#),
        (
            "STRUCT([STRUCT(1 AS a, 2 AS b)] AS c)",
            "STRUCT([STRUCT(3 AS b, 4 AS a)] AS c)",
            r#"[{"c":[{"a":1,"b":2}]},{"c":[{"a":3,"b":4}]}]"#,
        ),
        (
            first,
            "STRUCT(3 AS a)",
            "Type: column 2 of a set operation has STRUCTs of different types",
        ),
        (
            first,
            "STRUCT('x' AS a, 4 AS b)",
            "Type: column 2 of a set operation has STRUCTs of different types",
        ),
    ] {
        answers(&mut s, &[(&both(one, other), wanted)]).await;
    }
    answers(&mut s, &[
        ("SELECT p.a, p.b FROM (SELECT STRUCT(1 AS a, 2 AS b) AS p UNION ALL SELECT STRUCT(3 AS b, 4 AS a)
          UNION ALL SELECT (Id, price) FROM orders WHERE Id = 11) WHERE p.a > 1 ORDER BY 1", "3|4\n11|7.5"),
        ("SELECT e.a FROM (SELECT [STRUCT(1 AS a, 2 AS b)] AS v UNION ALL SELECT [STRUCT(3 AS b, 4 AS a)]
          UNION ALL SELECT []), UNNEST(v) AS e ORDER BY 1", "1\n3"),
    ]).await;
}
