//! Runs every function of the reference in the places that evaluate single rows: generated columns,
//! `CHECK`, `DEFAULT` and `THEN RETURN`. Each result must be that of a query.

use crate::function_signatures::{TYPES, calls, column, create};
use crate::universe::{assert_answers, database, run_script};
use sql::declarations::{Declaration, listed};
use sql::{ErrorKind, Row, Session};

/// The number of calls per table.
const BATCH: usize = 40;

/// A call, with its type and its value for each row of table `t`.
struct Call {
    text: String,
    data_type: String,
    values: Row,
}

/// Returns an `INSERT` of a row with a value of each type, and of a row of NULLs.
fn insert(table: &str) -> String {
    let pair = |(of, value): &(&str, &str)| {
        [(column(of), (*value).to_owned()), (column(&format!("ARRAY<{of}>")), format!("[{value}]"))]
    };
    let (names, values): (Vec<String>, Vec<String>) = TYPES.iter().flat_map(pair).unzip();
    let nulls = ", NULL".repeat(names.len());
    let (names, values) = (names.join(", "), values.join(", "));
    format!("INSERT INTO {table} (id, {names}) VALUES (1, {values}), (2{nulls})")
}

async fn session() -> Session {
    let mut session = database().await.1.session();
    run_script(&mut session, &format!("{}; {}", create(), insert("t"))).await;
    session
}

async fn rows(session: &mut Session, sql: &str) -> Vec<Row> {
    session.execute(sql).await.expect(sql).collect().await.expect(sql)
}

/// Runs a call in a query. Returns `None` if the function has no result for the values in `t`.
async fn queried(session: &mut Session, text: &str) -> Option<Call> {
    let result = session.execute(&format!("SELECT {text} FROM t ORDER BY id")).await.ok()?;
    // No column holds an interval.
    if result.columns[0].data_type == sql::Type::Interval {
        return Box::pin(queried(session, &format!("CAST({text} AS STRING)"))).await;
    }
    let data_type = result.columns[0].data_type.to_string();
    let values = result.collect().await.ok()?.concat();
    Some(Call { text: text.to_owned(), data_type, values })
}

/// Joins one text for each call. `text` gets the call and its position.
fn list(calls: &[Call], text: impl Fn(usize, &Call) -> String) -> String {
    let texts = calls.iter().enumerate().map(|(index, call)| text(index, call));
    texts.collect::<Vec<String>>().join(", ")
}

fn assert_values(clause: &str, calls: &[Call], rows: &[Row]) {
    for (at, call) in calls.iter().enumerate() {
        let found: Row = rows.iter().map(|row| row[at].clone()).collect();
        // The texts are compared, because NaN differs from itself.
        assert_eq!(format!("{found:?}"), format!("{:?}", call.values), "{} in {clause}", call.text);
    }
}

/// Creates a table with the columns of `t` and with `more`, and inserts the rows of `t`. Returns
/// the values of `returned`.
async fn inserted(session: &mut Session, more: &str, returned: &str) -> Vec<Row> {
    let table = create().replace("TABLE t (", &format!("TABLE u ({more}, "));
    run_script(session, &table).await;
    let found = rows(session, &format!("{} THEN RETURN {returned}", insert("u"))).await;
    run_script(session, "DROP TABLE u").await;
    found
}

/// Checks calls in generated columns, in `CHECK` and in `THEN RETURN`.
async fn check_over_rows(session: &mut Session, calls: &[Call]) {
    let declared = list(calls, |at, Call { text, data_type, .. }| {
        format!(
            "v{at} {data_type} AS ({text}) STORED, CHECK (FORMAT('%T', {text}) = FORMAT('%T', v{at}) IS TRUE)"
        )
    });
    let generated = list(calls, |at, _| format!("v{at}"));
    let returned = list(calls, |_, call| call.text.clone());
    let mut found = inserted(session, &declared, &format!("{generated}, {returned}")).await;
    let returned: Vec<Row> = found.iter_mut().map(|row| row.split_off(calls.len())).collect();
    assert_values("a generated column", calls, &found);
    assert_values("THEN RETURN", calls, &returned);
}

/// All functions except those over several rows. `ARRAY` takes a subquery, and a table has no request.
fn of_one_row() -> impl Iterator<Item = &'static Declaration> {
    let is_special = |name| matches!(name, "ARRAY" | "SECURE_CONTEXT");
    listed()
        .iter()
        .copied()
        .filter(move |function| !function.help().is_aggregate() && !is_special(function.name))
}

#[tokio::test]
async fn every_example_has_its_result_in_all_four_places() {
    let mut s = session().await;
    let mut examples = Vec::new();
    for function in of_one_row().filter(|function| !function.help().varies()) {
        examples.push(queried(&mut s, function.help().example).await.expect(function.name));
    }
    for calls in examples.chunks(BATCH) {
        check_over_rows(&mut s, calls).await;
        let declared =
            list(calls, |at, of| format!("v{at} {} DEFAULT ({})", of.data_type, of.text));
        let found = inserted(&mut s, &declared, &list(calls, |at, _| format!("v{at}"))).await;
        assert_values("DEFAULT", calls, &found);
    }
}

#[tokio::test]
async fn every_signature_takes_columns_outside_a_query() {
    let mut s = session().await;
    let (mut valid, mut count) = (Vec::new(), 0);
    for (text, _) in of_one_row().filter(|function| !function.help().varies()).flat_map(calls) {
        valid.extend(queried(&mut s, &text).await);
        count += 1;
    }
    assert!(valid.len() * 3 > count * 2, "only {} of {count} calls have a result", valid.len());
    for calls in valid.chunks(BATCH) {
        check_over_rows(&mut s, calls).await;
    }
}

#[tokio::test]
async fn functions_whose_results_vary_work_in_defaults_and_then_return() {
    let mut s = session().await;
    for function in of_one_row().filter(|function| function.help().varies()) {
        let Call { text, data_type, .. } =
            queried(&mut s, function.help().example).await.expect(function.name);
        let declared = format!("v {data_type} DEFAULT ({text})");
        let found = inserted(&mut s, &declared, &format!("v, {text}")).await.concat();
        assert_eq!(found.iter().filter(|value| !value.is_null()).count(), 4, "{text}");
    }
}

#[tokio::test]
async fn functions_over_several_rows_are_refused_in_all_four_places() {
    let mut s = database().await.1.session();
    run_script(&mut s, "CREATE TABLE t (x INT64) PRIMARY KEY (x)").await;
    for example in listed()
        .iter()
        .filter(|function| function.help().is_aggregate())
        .map(|function| function.help().example)
    {
        let value = format!("{example} IS NULL");
        let constant = value.replace('x', "1");
        for sql in [
            format!("CREATE TABLE u (x INT64, v BOOL AS ({value}) STORED) PRIMARY KEY (x)"),
            format!("CREATE TABLE u (x INT64, CHECK ({value})) PRIMARY KEY (x)"),
            format!("CREATE TABLE u (x INT64, v BOOL DEFAULT ({constant})) PRIMARY KEY (x)"),
            format!("INSERT INTO t (x) VALUES (1) THEN RETURN {value}"),
        ] {
            let error = s.execute(&sql).await.expect_err(&sql);
            assert_ne!(error.kind(), ErrorKind::Internal, "{sql}: {}", error.message());
        }
    }
    assert_answers(
        &mut s,
        &[
            (
                "ALTER TABLE t ADD COLUMN v ARRAY<INT64> DEFAULT (ARRAY(SELECT 1))",
                "Unsupported: a subquery is not allowed",
            ),
            ("INSERT INTO t (x) VALUES (1) THEN RETURN ARRAY(SELECT x)", "[1]"),
        ],
    )
    .await;
}

/// `ALTER COLUMN` compares the stored text with one that an earlier release may have written.
#[test]
fn a_stored_expression_has_the_text_of_earlier_releases() {
    for (written, stored) in [
        (r#"a != "'x'""#, r"a <> '\'x\''"),
        (r#"a IN ("it's", "dogs'")"#, "a IN ('it''s', 'dogs''')"),
        ("-+a+~-a+-~a=1", "-+a + ~-a + -~a = 1"),
        ("a IN UNNEST(ARRAY<BYTES>[b'a'])", "a IN UNNEST(CAST([X'61'] AS ARRAY<BYTES>))"),
    ] {
        let text = format!("CREATE TABLE t (a INT64, CHECK ({written})) PRIMARY KEY (a)");
        let parsed = language::googlesql::parse::parse(&text).expect(&text);
        let Some(tables::change::Change::CreateTable(table)) = parsed.schema_change() else {
            panic!("no CREATE TABLE: {text}")
        };
        assert_eq!(table.checks[0].condition.text, stored);
    }
}
