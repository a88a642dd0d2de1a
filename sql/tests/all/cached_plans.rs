//! Property: cached plans and plans with literals give the same results (Q3).

use crate::universe::{database, run_script, text};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sql::{Database, Params, Session, Value};
use std::sync::Arc;

const TABLES: &str = "
    CREATE TABLE p (a STRING(9), b INT64) PRIMARY KEY (a, b DESC);
    CREATE TABLE t (a STRING(9), b INT64, c NUMERIC, x INT64) PRIMARY KEY (a, b DESC, c),
      INTERLEAVE IN PARENT p;
    CREATE INDEX by_x ON t (x DESC);
    INSERT INTO p (a, b) SELECT a, b FROM UNNEST([NULL, '', 'a', 'ab']) AS a, UNNEST([NULL, -1, 0, 2]) AS b;
    INSERT INTO t (a, b, c, x)
      SELECT a, b, CAST(c AS NUMERIC), b * c FROM p, UNNEST([NULL, 0, 1, 2]) AS c;
";

/// The table and the key columns of each access path (primary key or index), as `ORDER BY` names
/// them.
const PATHS: [(&str, &[&str]); 3] =
    [("p", &["a", "b DESC"]), ("t", &["a", "b DESC", "c"]), ("t", &["x DESC", "a", "b DESC", "c"])];

async fn filled() -> (Arc<Database>, Session) {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, TABLES).await;
    (database, session)
}

/// A value in both parameter and literal form. Most values match the column's type.
fn value(column: &str) -> impl Strategy<Value = (Value, String)> + use<> {
    let int = |n: i64| (Value::Int64(n), n.to_string());
    let string = |text: &str| (Value::from(text), format!("'{text}'"));
    let numeric =
        |n: i64| (Value::Numeric(i128::from(n) * 1_000_000_000), format!("NUMERIC '{n}'"));
    let own = match column {
        "a" => ["", "a", "aa", "ab"].map(string),
        "c" => [0, 1, 2, 3].map(numeric),
        _ => [-1, 0, 1, 2].map(int),
    };
    let float = (Value::Float64(0.5), "CAST('0.5' AS FLOAT64)".into());
    let other = vec![(Value::Null, "NULL".into()), float, int(1), string("a")];
    prop_oneof![12 => select(own.to_vec()), 1 => select(other)]
}

/// One query, written once with parameters and once with literals. Both versions omit the `SELECT`
/// list.
#[derive(Debug, Default)]
struct Drawn {
    with_params: String,
    with_literals: String,
    params: Params,
}

impl Drawn {
    fn add(&mut self, words: &str) {
        self.with_params += words;
        self.with_literals += words;
    }

    fn add_value(&mut self, (value, literal): (Value, String)) {
        let name = format!("p{}", self.params.len());
        self.with_params += &format!("@{name}");
        self.with_literals += &literal;
        self.params.insert(name, value);
    }
}

fn draw<S: Strategy>(runner: &mut TestRunner, strategy: S) -> S::Value {
    strategy.new_tree(runner).expect("a value").current()
}

/// Generates equality conditions on a path's leading columns, bounds on the next column, an order
/// and a limit.
fn query(runner: &mut TestRunner) -> Drawn {
    let (table, key) = draw(runner, select(&PATHS[..]));
    let (mut drawn, fixed) = (Drawn::default(), draw(runner, 0..key.len()));
    let bounds: [&[&str]; 7] = [&[], &["<"], &["<="], &[">"], &[">="], &[">", "<="], &[">=", "<"]];
    let bounds = draw(runner, select(bounds.to_vec())).iter().map(|op| (key[fixed], *op));
    let conditions = key[..fixed].iter().map(|column| (*column, "=")).chain(bounds);
    drawn.add(&format!("FROM {table}"));
    for (index, (column, op)) in conditions.enumerate() {
        drawn.add(&format!(" {} {} {op} ", if index == 0 { "WHERE" } else { "AND" }, &column[..1]));
        drawn.add_value(draw(runner, value(&column[..1])));
    }
    let order = key[draw(runner, 0..=fixed)..].join(", ");
    let is_against_the_key = draw(runner, proptest::bool::weighted(0.2));
    let order = if is_against_the_key { order.replace(" DESC", "") } else { order };
    drawn.add(&format!(" ORDER BY {order}"));
    if let Some(rows) = draw(runner, proptest::option::of(0i64..6)) {
        drawn.add(" LIMIT ");
        drawn.add_value((rows.into(), rows.to_string()));
    }
    drawn
}

async fn answer(session: &mut Session, sql: &str, params: &Params) -> String {
    let rows = async { text(session.execute_with(sql, params).await?).await };
    rows.await.unwrap_or_else(|error| format!("{:?}", error.kind()))
}

#[tokio::test]
async fn ranges_kept_plans_and_literals_give_the_same_answers() {
    let (_, mut session) = filled().await;
    let (mut runner, none) = (TestRunner::default(), Params::new());
    let mut with_rows = 0;
    for _ in 0..200 {
        let Drawn { with_params, with_literals, params } = query(&mut runner);
        let planned = format!("SELECT a, b + 0 {with_literals}");
        let expected = answer(&mut session, &planned, &none).await;
        for sql in [format!("SELECT a, b {with_params}"), format!("SELECT a, b + 0 {with_params}")]
        {
            assert_eq!(
                answer(&mut session, &sql, &params).await,
                expected,
                "{sql} with {params:?}"
            );
        }
        with_rows += usize::from(expected.contains('|'));
    }
    assert!(with_rows > 50, "only {with_rows} queries had rows");
}

#[tokio::test]
async fn a_range_reads_only_its_rows() {
    let (database, mut session) = filled().await;
    let many = "INSERT INTO p (a, b) SELECT 'z', b FROM UNNEST(GENERATE_ARRAY(1, 1001)) AS b";
    run_script(&mut session, many).await;
    for (rest, rows) in [("AND b > 1", 1_000), ("LIMIT 3", 3), ("", 1_001)] {
        let before = database.rows_read();
        let sql = format!("SELECT b FROM p WHERE a = 'z' {rest}");
        let found = session.execute(&sql).await.expect("runs").collect().await.expect("reads");
        assert_eq!((found.len(), database.rows_read() - before), (rows, rows as u64), "{sql}");
    }
}

/// A cached plan must use the parameter's current value, because that value determines how a float
/// comparison is converted, and whether the comparison excludes NULL.
#[tokio::test]
async fn a_kept_plan_converts_a_comparison_with_its_value() {
    let (_, mut session) = filled().await;
    let script = "CREATE TABLE f (id INT64, f FLOAT32) PRIMARY KEY (id);
        CREATE NULL_FILTERED INDEX by_f ON f (f);
        INSERT INTO f VALUES (1, 0.5), (2, 1.5), (3, NULL)";
    run_script(&mut session, script).await;
    let sql = "SELECT id FROM f@{FORCE_INDEX=by_f} WHERE f > @x";
    for (x, ids) in [(Value::Int64(1), "2"), (Value::Int64(2), "")] {
        assert_eq!(answer(&mut session, sql, &sql::params(&[("x", x)])).await, ids);
    }
}
