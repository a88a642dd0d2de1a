//! Reads the history in a folder written by commit `5c79e31` (E1).
//!
//! Old versions are kept for an hour, so the clock is set back. The test uses the Rust API, because
//! `--clock` accepts offsets of at most a day.

use client::{ClockSpec, Error, Session, Universe};
use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};
use truetime::Timestamp;
use truetime::spec::SimulatedSpec;

/// 2026-12-21T23:27:00Z, in microseconds. The folder was written during the following minute.
const WRITTEN_US: u64 = 1_797_895_620_000_000;
const MINUTE_US: u64 = 60_000_000;

/// Unpacks the folder, and opens it with the clock set to ten minutes after the folder was written.
async fn open(into: &Path) -> Universe {
    let packed = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/levels/1/one.tar.gz");
    let unpacked = Command::new("tar").arg("xzf").arg(packed).arg("-C").arg(into).status();
    assert!(unpacked.expect("tar runs").success());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    let offset_us = (WRITTEN_US + 10 * MINUTE_US) as i64 - now.as_micros() as i64;
    let clock = SimulatedSpec { offset_us, evict: false, ..SimulatedSpec::default() };
    let builder = Universe::builder().clock(ClockSpec::Simulated(clock));
    builder.open(&into.join("one")).await.expect("it opens")
}

/// Runs a statement and returns the result values, separated by commas.
async fn run(session: &mut Session, sql: &str) -> Result<String, Error> {
    let rows = session.execute(sql).await?.collect().await?;
    Ok(rows.iter().flatten().map(ToString::to_string).collect::<Vec<String>>().join(","))
}

async fn read_at(session: &mut Session, at_us: u64, query: &str) -> Result<String, Error> {
    let at = sql::timestamp_text(Timestamp::from_micros(at_us));
    run(session, &format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {at}'")).await?;
    run(session, query).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_of_level_1_is_read_at_old_timestamps() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = open(dir.path()).await;
    let mut s = universe.database().session();
    for change in [
        "ALTER TABLE singers ADD COLUMN fee INT64 DEFAULT (10)",
        "UPDATE singers SET born = DATE '2000-01-01' WHERE name = 'Nina'",
        "CREATE INDEX Late ON singers (born)",
    ] {
        run(&mut s, change).await.expect(change);
    }
    let singers = "SELECT * FROM singers ORDER BY name";
    let now = run(&mut s, singers).await.expect("it reads");
    assert_eq!(now, "Nina,2000-01-01,10,Édith,1915-12-19,10");
    let then = read_at(&mut s, WRITTEN_US + MINUTE_US, singers).await.expect("it reads");
    assert_eq!(then, "Nina,1933-02-21,Édith,1915-12-19");

    // Find the first singer's commit timestamp by binary search. Just before that timestamp, the
    // table is empty.
    let mut without = WRITTEN_US;
    let mut with = WRITTEN_US + MINUTE_US;
    while with - without > 1 {
        let middle = without.midpoint(with);
        match read_at(&mut s, middle, singers).await {
            Ok(rows) if !rows.is_empty() => with = middle,
            _ => without = middle,
        }
    }
    assert_eq!(read_at(&mut s, without, singers).await.expect("the table exists"), "");
    let refused = read_at(&mut s, WRITTEN_US, singers).await.expect_err("there was no table yet");
    assert!(refused.message().contains("`singers` does not exist"), "{refused}");
    drop(s);
    universe.close();
}
