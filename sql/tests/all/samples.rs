//! The samples of tables: their storage, their refresh, and the plans that follow from them.

use crate::universe::{database, result_text, run_script};
use sql::{Database, Session};
use std::sync::Arc;
use std::time::Duration;
use tables::samples;

const TABLE: &str =
    "CREATE TABLE t (id INT64, kind INT64, n INT64, note STRING(MAX)) PRIMARY KEY (id);
    CREATE INDEX by_kind ON t (kind); CREATE INDEX by_n ON t (n)";
const SIZE: &str = "SELECT ROW_COUNT FROM SPANNER_SYS.TABLE_SAMPLES";

/// Inserts rows of the kind 1. Each hundredth has the kind 2.
async fn fill(session: &mut Session, first: i64, last: i64) {
    let rows = format!("UNNEST(GENERATE_ARRAY({first}, {last})) AS id");
    let insert =
        format!("INSERT INTO t SELECT id, IF(MOD(id, 100) = 0, 2, 1), -id, 'x' FROM {rows}");
    run_script(session, &insert).await;
}

async fn analyzed(rows: i64) -> (Arc<crate::universe::Groups>, Arc<Database>, u32) {
    let (groups, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, TABLE).await;
    fill(&mut session, 1, rows).await;
    run_script(&mut session, "ANALYZE").await;
    let id = database.catalog().await.table("t").expect("exists").id();
    (groups, database, id)
}

async fn restarted(database: &Database) -> Session {
    Database::open(database.client().clone()).await.expect("opens").session()
}

async fn await_size(session: &mut Session, rows: &str) {
    let wait = async {
        while result_text(session, SIZE).await != rows {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), wait).await.expect("the sample is replaced");
}

#[tokio::test]
async fn another_process_takes_the_stored_sample_until_it_is_old() {
    let (groups, database, _) = analyzed(300).await;
    fill(&mut database.session(), 301, 400).await;
    let mut other = restarted(&database).await;
    assert_eq!(result_text(&mut other, SIZE).await, "300");
    groups.time.advance(Duration::from_hours(1));
    await_size(&mut other, "400").await;
}

#[tokio::test]
async fn a_scan_far_above_its_estimate_replaces_the_sample() {
    let (_groups, database, _) = analyzed(200).await;
    let mut session = database.session();
    fill(&mut session, 201, 4_200).await;
    assert_eq!(result_text(&mut session, SIZE).await, "200");
    assert_eq!(result_text(&mut session, "SELECT COUNT(note) FROM t").await, "4200");
    await_size(&mut session, "4200").await;
}

#[tokio::test]
async fn a_damaged_sample_counts_as_missing_or_changes_no_answer() {
    let (_groups, database, id) = analyzed(200).await;
    let stored = samples::read(&database.schema, id).await.expect("reads").expect("is stored");
    let table = database.catalog().await.by_id(id).expect("exists").clone();
    assert!(engine::Sample::decode(&stored[..stored.len() / 2], &table).is_none());
    for place in (0..60).chain((60..stored.len()).step_by(211)) {
        let mut damaged = stored.to_vec();
        damaged[place] ^= 0x45;
        samples::write(&database.schema, id, damaged).await.expect("writes");
        let query = "SELECT id FROM t WHERE kind = 2 AND n < -50 ORDER BY id LIMIT 5";
        assert_eq!(
            result_text(&mut restarted(&database).await, query).await,
            "100\n200",
            "{place}"
        );
    }
}

#[tokio::test]
async fn the_estimates_of_a_result_give_its_order_again_after_a_new_sample() {
    let (_groups, database, _) = analyzed(2_000).await;
    let parsed =
        database.parse("SELECT id, note FROM t WHERE kind = @kind AND n > -210").expect("parses");
    let params = sql::params(&[("kind", 2.into())]);
    let run = async |session: &mut Session, parsed: &sql::Parsed| {
        let result = session.run_parsed(parsed, &params).await.expect("runs");
        (
            result.estimates.clone().expect("has samples"),
            crate::universe::text(result).await.expect("reads"),
        )
    };
    let mut session = database.session();
    let (estimates, first) = run(&mut session, &parsed).await;
    run_script(
        &mut session,
        "UPDATE t SET kind = 2 WHERE id > 210; DELETE FROM t WHERE kind = 1; ANALYZE",
    )
    .await;
    assert_eq!(
        (&first[..], &run(&mut session, &parsed).await.1[..]),
        ("100|x\n200|x", "200|x\n100|x")
    );
    for mut session in [session, restarted(&database).await] {
        assert_eq!(
            run(&mut session, &parsed.with(|run| run.estimates = Some(estimates[..].into()))).await,
            (estimates.clone(), first.clone())
        );
    }
}

#[tokio::test]
async fn a_wide_table_keeps_its_indexed_columns_within_the_size() {
    let (_groups, database, id) = analyzed(1_100).await;
    run_script(
        &mut database.session(),
        "UPDATE t SET note = REPEAT('secret', 50) WHERE true; ANALYZE",
    )
    .await;
    let stored = samples::read(&database.schema, id).await.expect("reads").expect("is stored");
    assert!((27_000..40_000).contains(&stored.len()), "{} bytes", stored.len());
}

#[tokio::test]
async fn the_samples_of_dropped_tables_and_old_ones_are_deleted() {
    for is_dropped in [true, false] {
        let (groups, database, id) = analyzed(1).await;
        let is_stored = async || {
            database.databases().stored().expire().await.expect("expires");
            samples::read(&database.schema, id).await.expect("reads").is_some()
        };
        assert!(is_stored().await);
        if is_dropped {
            run_script(
                &mut database.session(),
                "DROP INDEX by_n; DROP INDEX by_kind; DROP TABLE t",
            )
            .await;
        } else {
            groups.time.advance(Duration::from_hours(7 * 24 + 1));
        }
        assert!(!is_stored().await, "dropped: {is_dropped}");
    }
}

#[tokio::test]
async fn the_stored_form_keeps_its_bytes() {
    let (_groups, database, id) = analyzed(3).await;
    let table = database.catalog().await.by_id(id).expect("exists").clone();
    let text = include_str!("../../../tests/levels/samples/row.txt").trim();
    let pairs = (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16));
    let bytes = pairs.collect::<Result<Vec<u8>, _>>().expect("is hexadecimal");
    let new = samples::read(&database.schema, id).await.expect("reads").expect("is stored");
    let sample = engine::Sample::decode(&bytes, &table).unwrap_or_else(|| panic!("today: {new:x}"));
    assert!(sample.rows() == 3.0 && sample.fits(&table));
    assert_eq!(sample.encode().expect("encodes"), bytes);
}
