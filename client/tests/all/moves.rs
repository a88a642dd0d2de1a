//! Directories move between groups while clients read and write them (S3).

use client::{Database, Error, Session, TimestampBound, Universe, Value, params};
use proto::{GroupId, KeyRange};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

const SCHEMA: &str = "
    CREATE TABLE airline (id STRING(2) NOT NULL) PRIMARY KEY (id);
    CREATE TABLE flight (id STRING(2) NOT NULL, n INT64 NOT NULL, seats INT64 NOT NULL)
      PRIMARY KEY (id, n), INTERLEAVE IN PARENT airline ON DELETE CASCADE;
    INSERT INTO airline VALUES ('AA'), ('UA'), ('WN')";
/// The number of flights per airline, and the initial number of seats per flight.
const FLIGHTS: i64 = 50;
const SEATS: i64 = 100;

async fn open(replicas: u32) -> (tempfile::TempDir, Universe, Session) {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::builder().replicas(replicas).open(dir.path()).await.expect("it opens");
    let mut session = universe.database().session();
    for statement in sql::split(SCHEMA) {
        run(&mut session, statement.sql).await;
    }
    for airline in ["AA", "UA", "WN"] {
        let rows: Vec<String> =
            (1..=FLIGHTS).map(|n| format!("('{airline}', {n}, {SEATS})")).collect();
        run(&mut session, &format!("INSERT INTO flight VALUES {}", rows.join(", "))).await;
    }
    (dir, universe, session)
}

/// Runs a statement and returns the result rows, one per line.
async fn run(session: &mut Session, sql: &str) -> String {
    let result = session.execute(sql).await.unwrap_or_else(|e| panic!("{}", e.render(sql)));
    let rows = result.collect().await.expect("the rows come");
    let line = |row: &Vec<Value>| row.iter().map(ToString::to_string).collect::<Vec<_>>().join("|");
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

async fn refusal(session: &mut Session, sql: &str) -> String {
    let error = session.execute(sql).await.err().unwrap_or_else(|| panic!("{sql} was done"));
    error.render(sql)
}

/// Moves a seat from one flight to another, which may belong to another airline.
async fn rebook(db: &Database, turn: i64) -> Result<(), Error> {
    let from = turn % FLIGHTS + 1;
    let to = (turn * 7 + 3) % FLIGHTS + 1;
    let airline = if turn % 5 == 0 { "AA" } else { "UA" };
    let change = |txn: client::Transaction| async move {
        for (id, n, by) in [("UA", from, -1), (airline, to, 1)] {
            let given = params(&[("id", id.into()), ("n", n.into()), ("by", by.into())]);
            let sql = "UPDATE flight SET seats = seats + @by WHERE id = @id AND n = @n";
            assert_eq!(txn.execute(sql, &given).await?, 1, "the row is there");
        }
        Ok(())
    };
    db.run(change).await.map(|_| ())
}

/// Starts a writer and a reader that run until `stop` is set. Each returns its transaction count.
fn busy(db: Arc<Database>, stop: Arc<AtomicBool>) -> [tokio::task::JoinHandle<i64>; 2] {
    let commits = Arc::new(AtomicI64::new(0));
    let writer = {
        let db = db.clone();
        let stop = stop.clone();
        tokio::spawn(async move {
            while !stop.load(Ordering::Relaxed) {
                rebook(&db, commits.fetch_add(1, Ordering::Relaxed)).await.expect("it commits");
            }
            commits.load(Ordering::Relaxed)
        })
    };
    let reader = tokio::spawn(async move {
        let mut session = db.session();
        let mut reads = 0;
        while !stop.load(Ordering::Relaxed) {
            let all = run(&mut session, "SELECT COUNT(*), SUM(seats) FROM flight").await;
            assert_eq!(
                all,
                format!("{}|{}", 3 * FLIGHTS, 3 * FLIGHTS * SEATS),
                "no row twice, none missing"
            );
            reads += 1;
        }
        reads
    });
    [writer, reader]
}

async fn move_under_load(replicas: u32) {
    let (_dir, universe, mut s) = open(replicas).await;
    let db = universe.database();
    assert_eq!(run(&mut s, "SHOW RANGES").await, "airline|-∞|∞|g1");
    let every = "SELECT id, n, seats FROM flight ORDER BY id, n";
    let before = run(&mut s, every).await;
    let old = TimestampBound::ReadTimestamp(s.last_read().expect("it has read"));

    let heard = Arc::new(AtomicI64::new(0));
    let hears = heard.clone();
    s.watch_moves(Some(Arc::new(move |done| {
        hears.fetch_max(done.versions as i64, Ordering::Relaxed);
    })));
    let stop = Arc::new(AtomicBool::new(false));
    let others = busy(db.clone(), stop.clone());
    for group in [3, 2, 4, 3] {
        let sql = format!("MOVE DIRECTORY airline ('UA') TO GROUP {group}");
        let result = s.execute(&sql).await.unwrap_or_else(|e| panic!("{}", e.render(&sql)));
        let names: Vec<String> = result.columns.iter().map(|column| column.name.clone()).collect();
        assert_eq!(names, ["versions", "bytes", "moved_at", "locked_ms"]);
        let rows = result.collect().await.expect("one row");
        let [Value::Int64(versions), Value::Int64(bytes), Value::Timestamp(_), Value::Float64(_)] =
            rows[0][..]
        else {
            panic!("{rows:?}")
        };
        assert!(
            versions > FLIGHTS && bytes > versions,
            "all rows and their old versions: {rows:?}"
        );
        assert_eq!(heard.swap(0, Ordering::Relaxed), versions, "the watcher hears of them");
        let found = run(&mut s, "EXPLAIN SELECT seats FROM flight WHERE id = 'UA' AND n = 1").await;
        assert!(found.ends_with(&format!("groups=[g{group}]")), "{found}");
        // Old versions have moved with their rows.
        let past = db.read_only(old).await.expect("the past is there");
        let past =
            past.query(every, &params(&[])).await.expect("it reads").collect().await.expect("rows");
        let line =
            |row: &Vec<Value>| row.iter().map(ToString::to_string).collect::<Vec<_>>().join("|");
        assert_eq!(past.iter().map(line).collect::<Vec<_>>().join("\n"), before);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    stop.store(true, Ordering::Relaxed);
    for other in others {
        assert!(other.await.expect("it went well") > 4, "they worked all the while");
    }
    let ranges = "airline|-∞|(UA)|g1\nairline|(UA)|after (UA)|g3\nairline|after (UA)|∞|g1";
    assert_eq!(run(&mut s, "SHOW RANGES FROM airline").await, ranges);
    let again = run(&mut s, "MOVE DIRECTORY airline ('UA') TO GROUP 3").await;
    assert!(again.starts_with("0|0|NULL|"), "it is there: {again}");
    run(&mut s, "MOVE TABLE airline TO GROUP 2").await;
    assert_eq!(run(&mut s, "SHOW RANGES FROM airline").await, "airline|-∞|∞|g2");
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_directory_moves_while_it_is_read_and_written() {
    move_under_load(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_directory_moves_between_groups_of_three_replicas() {
    move_under_load(3).await;
}

/// Two clients concurrently move the same keys to the same group. Both succeed, although one of
/// them finds nothing left to move.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_clients_that_move_the_same_keys_both_succeed() {
    let (_dir, universe, mut s) = open(1).await;
    let client = universe.client();
    let airline =
        universe.database().catalog().await.table("airline").expect("it is there").range();
    for turn in 0..8 {
        let to = GroupId(2 + turn % 3);
        let on_progress = |_| {};
        let (one, other) = tokio::join!(
            client.move_range(&airline, to, &on_progress),
            client.move_range(&airline, to, &on_progress)
        );
        one.and(other).unwrap_or_else(|error| panic!("move {turn}: {error}"));
        let ranges = run(&mut s, "SHOW RANGES FROM airline").await;
        assert_eq!(ranges, format!("airline|-∞|∞|{to}"));
    }
    let flights = run(&mut s, "SELECT COUNT(*) FROM flight").await;
    assert_eq!(flights, (3 * FLIGHTS).to_string());
    universe.close();
}

/// Moves part of a directory to another group, as the cluster does if a directory is too large for
/// one group. `SHOW RANGES` names the first row of each part.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_of_a_directory_are_shown_by_their_rows() {
    let (_dir, universe, mut s) = open(1).await;
    let catalog = universe.database().catalog().await;
    let flight = catalog.table("flight").expect("it is there");
    let key = |n: i64| flight.layout().encode(&["UA".into(), n.into()]).expect("short");
    let part = KeyRange { start: key(10), end: key(256) };
    universe.client().move_range(&part, GroupId(2), &|_| {}).await.expect("it moves");
    assert_eq!(
        run(&mut s, "SHOW RANGES FROM airline").await,
        "airline|-∞|flight (UA, 10)|g1\nairline|flight (UA, 10)|flight (UA, 256)|g2\n\
         airline|flight (UA, 256)|∞|g1"
    );
    assert_eq!(
        run(&mut s, "SELECT COUNT(*) FROM flight WHERE id = 'UA'").await,
        FLIGHTS.to_string()
    );
    let nowhere = refusal(&mut s, "MOVE TABLE airline TO GROUP 9").await;
    assert!(
        nowhere.contains("group g9 does not exist") && nowhere.contains("g1 to g4"),
        "{nowhere}"
    );
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_takes_its_indexes_along() {
    let (_dir, universe, mut s) = open(1).await;
    run(&mut s, "CREATE INDEX by_seats ON flight (seats)").await;
    assert_eq!(run(&mut s, "SHOW RANGES FROM by_seats").await, "by_seats|-∞|∞|g1");
    let moved = run(&mut s, "MOVE TABLE airline TO GROUP 3").await;
    let versions: i64 = moved.split('|').next().and_then(|n| n.parse().ok()).expect("a number");
    assert!(versions >= 3 + 2 * 3 * FLIGHTS, "rows and entries: {moved}");
    for name in ["airline", "by_seats"] {
        assert_eq!(
            run(&mut s, &format!("SHOW RANGES FROM {name}")).await,
            format!("{name}|-∞|∞|g3")
        );
    }
    let by_index = "SELECT COUNT(*) FROM flight@{FORCE_INDEX=by_seats} WHERE seats = 100";
    assert_eq!(run(&mut s, by_index).await, (3 * FLIGHTS).to_string());
    universe.close();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_retention_decides_how_far_back_can_be_read() {
    let (dir, universe, mut s) = open(1).await;
    let count = "SELECT COUNT(*) FROM flight";
    run(&mut s, count).await;
    let old = TimestampBound::ReadTimestamp(s.last_read().expect("it has read"));
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    universe.database().read_only(old).await.expect("an hour is kept");
    run(&mut s, "ALTER DATABASE SET OPTIONS (version_retention_period = '1s')").await;
    let read = async || {
        let past = universe.database().read_only(old).await?;
        past.query(count, &params(&[])).await?.collect().await
    };
    let refused = read().await.expect_err("a second is kept");
    assert_eq!(refused.kind(), client::ErrorKind::SnapshotTooOld, "{refused}");
    run(&mut s, "ALTER DATABASE SET OPTIONS (version_retention_period = '2d')").await;
    drop(s);
    universe.close();
    let universe = Universe::open(dir.path()).await.expect("it opens again");
    let mut s = universe.database().session();
    assert_eq!(run(&mut s, "SHOW VARIABLE VERSION_RETENTION_PERIOD").await, "2d");
    universe.close();
}

/// Indexes can be verified even if that takes longer than the retention period, because the
/// snapshot is pinned.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexes_are_compared_at_one_timestamp_for_any_time() {
    let (_dir, universe, mut s) = open(1).await;
    run(&mut s, "CREATE INDEX by_seats ON flight (seats)").await;
    run(&mut s, "CREATE INDEX by_n ON flight (n)").await;
    run(&mut s, "ALTER DATABASE SET OPTIONS (version_retention_period = '1s')").await;
    let db = universe.database();
    let wait = |_: &str, _| std::thread::sleep(Duration::from_millis(600));
    let verified = db.verify_indexes(&wait).await.expect("the snapshot stays readable");
    let found: Vec<(u64, u64)> = verified.iter().map(|(_, v)| (v.rows, v.differences)).collect();
    assert_eq!(found, [(3 * FLIGHTS as u64, 0); 2]);
    let retention = universe.client().retention().await.expect("readable");
    assert!(retention.pins.is_empty(), "the pin is released: {retention:?}");
    universe.close();
}
