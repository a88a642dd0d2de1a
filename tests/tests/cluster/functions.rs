//! Calls functions both on servers and on a local folder, and compares the results. The calls are
//! the same ones that `meridian check queries` makes.

use crate::nodes::{Cluster, Plan};
use client::{Cluster as Connection, ConnectOptions, Universe};
use fuzz::functions::{self, Calls};
use fuzz::random::Random;
use fuzz::templates::{Template, expression};
use sql::declarations::listed;
use sql::{Row, Session, Value};
use std::collections::BTreeSet;

/// The number of functions that are called with random arguments.
const RANDOM_CALLS: u64 = 20;
/// The number of calls in one statement.
const BATCH: usize = 25;

#[test]
fn functions_have_the_same_values_on_servers_and_in_a_folder() {
    let cluster = Cluster::start(Plan::default());
    cluster.runtime.block_on(async {
        let universe = Universe::temporary().await.expect("it opens");
        let addresses = cluster.addresses();
        let addresses: Vec<&str> = addresses.split(',').collect();
        let connection = Connection::connect(&addresses, ConnectOptions::default()).await;
        let connection = connection.expect("it connects");
        let mut embedded = universe.database().session();
        let mut connected = connection.database().session();
        for session in [&mut embedded, &mut connected] {
            session.execute(&functions::create()).await.expect("the table is new");
        }
        let mut rows = 0;
        for seed in 0..RANDOM_CALLS {
            let calls = Calls::random(&mut Random::new(seed));
            let here = calls.answers(&mut embedded).await.expect("the table is filled");
            let there = calls.answers(&mut connected).await.expect("the table is filled");
            assert_eq!(here.len(), there.len(), "{calls:?}");
            for (here, there) in here.iter().zip(&there) {
                assert!(here.agrees(there), "seed {seed}: {here:?}, but on servers {there:?}");
                rows += here.found.as_ref().map_or(0, Vec::len);
            }
        }
        assert!(rows > 0, "every call has failed");
        compare_all_functions([&mut embedded, &mut connected]).await;
    });
}

/// Calls each function in the function reference with its example arguments, passed as literals, as
/// columns of one row, and as columns of several rows. All forms must return the same rows in both
/// sessions.
async fn compare_all_functions(mut sessions: [&mut Session; 2]) {
    let templates: Vec<Template> = listed().iter().copied().map(Template::of_function).collect();
    let mut values: Vec<&Value> = Vec::new();
    for value in templates.iter().flat_map(|template| &template.arguments) {
        if !values.contains(&value) {
            values.push(value);
        }
    }
    for session in &mut sessions {
        for statement in examples(&values) {
            session.execute(&statement).await.expect(&statement);
        }
    }
    for forms in batches(&templates, &values) {
        let mut wanted = None;
        for statement in &forms {
            for session in &mut sessions {
                let result = session.execute(statement).await.expect(statement);
                let rows = result.collect().await.expect(statement);
                let found: BTreeSet<String> = rows.iter().map(line).collect();
                assert_eq!(&found, &*wanted.get_or_insert_with(|| found.clone()), "{statement}");
            }
        }
    }
}

/// Returns the statements that set up the `examples` table, which has three rows and one column per
/// value.
fn examples(values: &[&Value]) -> [String; 2] {
    let column = |(place, value): (usize, &&Value)| {
        format!(", v{place} {}", value.type_of().expect("it is not NULL"))
    };
    let columns: String = values.iter().enumerate().map(column).collect();
    let row = values.iter().copied().map(literal).collect::<Vec<String>>().join(", ");
    [
        format!("CREATE TABLE examples (id INT64 NOT NULL{columns}) PRIMARY KEY (id)"),
        format!("INSERT INTO examples VALUES (1, {row}), (2, {row}), (3, {row})"),
    ]
}

/// Splits the function calls into batches, and returns the alternative SQL forms of each batch.
fn batches(templates: &[Template], values: &[&Value]) -> Vec<Vec<String>> {
    let column = |value: &Value| {
        format!("v{}", values.iter().position(|known| *known == value).expect("it has a column"))
    };
    let (aggregates, scalars): (Vec<&Template>, Vec<&Template>) =
        templates.iter().partition(|template| template.is_aggregate);
    let (windows, aggregates): (Vec<&Template>, Vec<&Template>) =
        aggregates.into_iter().partition(|template| template.texts[0].contains(" OVER "));
    let mut all = Vec::new();
    for batch in scalars.chunks(BATCH) {
        let stored = format!("{} FROM examples", select(batch, column));
        all.push(vec![select(batch, literal), format!("{stored} WHERE id = 1"), stored]);
    }
    for batch in aggregates.chunks(BATCH).chain(windows.chunks(BATCH)) {
        let sources = ["UNNEST([1, 2, 3]) AS x", "(SELECT id AS x FROM examples)"];
        all.push(
            sources.map(|source| format!("{} FROM {source}", select(batch, literal))).to_vec(),
        );
    }
    all
}

fn select(batch: &[&Template], argument: impl Fn(&Value) -> String) -> String {
    let mut items = Vec::new();
    for (number, template) in batch.iter().enumerate() {
        let call = template.call(|place| argument(&template.arguments[place]));
        items.push(format!("{call} AS c{number}"));
    }
    format!("SELECT {}", items.join(", "))
}

fn literal(value: &Value) -> String {
    expression(value, &value.type_of().expect("it is not NULL"))
}

/// Formats a row. The last digits of a floating-point aggregate depend on the order of its input
/// rows.
fn line(row: &Row) -> String {
    let text = |value: &Value| match value {
        Value::Float64(float) => format!("{float:.9e}"),
        other => format!("{other:?}"),
    };
    row.iter().map(text).collect::<Vec<String>>().join("|")
}
