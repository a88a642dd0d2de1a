//! Vector indexes: their recall as rows change, their cost, and what they see (N1 to N9).

use crate::universe::{database, result_text, run_script};
use sql::{Database, Session};
use std::collections::BTreeSet;
use std::sync::Arc;

const POINTS: &str =
    "CREATE TABLE points (id INT64 PRIMARY KEY, place ARRAY<FLOAT64>(vector_length=>3))";
const INDEX: &str = "CREATE VECTOR INDEX near ON points (place) WHERE place IS NOT NULL
    OPTIONS (distance_type = 'EUCLIDEAN')";
const ROWS: usize = 4_000;

/// Writes points that are spread over a cube, or over another one for another `salt`.
fn scatter(first: usize, count: usize, salt: usize) -> String {
    let number = |axis| {
        format!("{salt} + MOD(FARM_FINGERPRINT(CONCAT('{axis}', CAST(id AS STRING))), 1000) / 1000")
    };
    format!(
        "INSERT OR UPDATE INTO points (id, place) SELECT id, [{}]
         FROM UNNEST(GENERATE_ARRAY({first}, {first} + {count} - 1)) AS id",
        ["x", "y", "z"].map(number).join(", ")
    )
}

fn search(prefix: &str, place: f64, condition: &str) -> String {
    format!(
        "SELECT id FROM points WHERE {condition}
         ORDER BY {prefix}EUCLIDEAN_DISTANCE(place, [{place}, {place}, {place} + 0.1]) LIMIT 10"
    )
}

async fn ids(session: &mut Session, sql: &str) -> BTreeSet<i64> {
    let text = result_text(session, sql).await;
    text.lines().map(|id| id.parse().unwrap_or_else(|_| panic!("{sql}: {text}"))).collect()
}

/// The entries that a search of so many leaves reads, or one with the default.
async fn entries(session: &mut Session, place: f64, leaves: Option<u32>) -> usize {
    let options =
        leaves.map(|count| format!(", options => JSON '{{\"num_leaves_to_search\": {count}}}'"));
    let plan = format!(
        "EXPLAIN ANALYZE SELECT id FROM points ORDER BY APPROX_EUCLIDEAN_DISTANCE(place,
         [{place}, {place}, 0.1 + {place}]{}) LIMIT 1",
        options.unwrap_or_default()
    );
    let plan = result_text(session, &plan).await;
    let rest = plan.split_once("nearest leaves, rows=").unwrap_or_else(|| panic!("{plan}")).1;
    rest.split(',').next().and_then(|count| count.parse().ok()).expect("a count")
}

async fn assert_whole(database: &Arc<Database>) {
    let verified = database.verify_indexes(&|_, _| {}).await.expect("compares");
    assert!(matches!(&verified[..], [(_, found)] if found.told.is_empty()), "{verified:?}");
}

#[tokio::test]
async fn searches_stay_good_and_cheap_after_growth_and_after_all_rows_are_replaced() {
    let (_, database) = database().await;
    let session = &mut database.session();
    run_script(session, &format!("{POINTS}; {INDEX}")).await;
    for salt in [0, 5] {
        for first in (0..ROWS).step_by(1_000) {
            run_script(session, &scatter(first, 1_000, salt)).await;
            while database.leased_schema().balance().await.expect("balances") {}
        }
        let mut hits = 0;
        for place in (-5..5).map(|step| salt as f64 + f64::from(step) / 6.0) {
            let exact = ids(session, &search("", place, "TRUE")).await;
            hits += (&exact & &ids(session, &search("APPROX_", place, "TRUE")).await).len();
        }
        assert!(hits >= 95, "{hits} of 100");
        let read = entries(session, salt as f64, Some(1)).await;
        // Notes are drawn, so a leaf can exceed its limit of 256 for a while.
        assert!((1..ROWS / 4).contains(&read), "{read} entries");
        assert_eq!(entries(session, salt as f64, Some(1_000)).await, ROWS, "all leaves");
        let by_default = entries(session, salt as f64, None).await;
        assert!(by_default < ROWS * 4 / 5, "a default search reads {by_default} entries");
        assert_whole(&database).await;
    }
}

#[tokio::test]
async fn equal_vectors_and_rare_rows_fill_the_limit() {
    let (_, database) = database().await;
    let session = &mut database.session();
    let equal = "INSERT INTO points (id, place) SELECT id, [9.0, 9, 9]
        FROM UNNEST(GENERATE_ARRAY(-3000, -1)) AS id";
    let invalid = "INSERT INTO points (id, place) VALUES (-4000, [CAST('NaN' AS FLOAT64), 9, 9])";
    let rows = scatter(0, 1_000, 0);
    run_script(session, &format!("{POINTS}; {rows}; {INDEX}; {equal}; {invalid}")).await;
    while database.leased_schema().balance().await.expect("balances") {}
    let found = ids(session, &search("APPROX_", 9.0, "TRUE")).await;
    assert!(found.len() == 10 && found.iter().all(|id| (-3_000..0).contains(id)), "{found:?}");
    let rare = ids(session, &search("APPROX_", 9.0, "MOD(id, 400) = 7 OR id = -4000")).await;
    assert_eq!(rare, [7, 407, 807].into());
    run_script(session, "INSERT INTO points (id, place) VALUES (5000, [1e30, 0, 0])").await;
    let far = search("APPROX_", 9.0, "id + 0 > 0").replace("LIMIT 10", "LIMIT 1");
    assert_ne!(ids(session, &far).await, [5_000].into());
    assert_whole(&database).await;
}

#[tokio::test]
async fn a_search_sees_its_own_writes_and_an_old_snapshot() {
    let (_, database) = database().await;
    let [writer, reader] = &mut [database.session(), database.session()];
    run_script(writer, &format!("{POINTS}; {}; {INDEX}", scatter(0, 1_000, 0))).await;
    let [nearest, exact] = ["APPROX_", ""].map(|prefix| search(prefix, 5.0, "TRUE"));
    run_script(reader, "BEGIN READ ONLY").await;
    let before = ids(reader, &nearest).await;
    assert_eq!(before, ids(reader, &exact).await);

    run_script(writer, &format!("BEGIN; {}", scatter(0, 600, 5))).await;
    let own = ids(writer, &nearest).await;
    assert!(own != before && own == ids(writer, &exact).await, "{own:?}");
    run_script(writer, "COMMIT; ANALYZE").await;
    assert_eq!(ids(writer, &nearest).await, own);
    assert_eq!(ids(reader, &nearest).await, before);
}
