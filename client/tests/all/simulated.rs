//! Tests programs in simulated universes. Runs are reproducible from their seed, stay correct under
//! faults, and go wrong if the clocks are wrong.

#[path = "../../examples/simulate_my_app.rs"]
mod simulate_my_app;

use chrono::{DateTime, TimeDelta, Utc};
use client::api::Queries;
use client::{
    Anomaly, ClockSpecs, Database, Error, ErrorKind, FaultRates, Faults, SimulatedRun,
    SimulatedUniverse, SimulationError, Universe, params,
};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

const ACCOUNTS: i64 = 4;
const SCHEMA: &str = "CREATE TABLE accounts (
  id INT64, owner STRING(9), units INT64, changed TIMESTAMP,
) PRIMARY KEY (id)";

async fn open(db: &Arc<Database>) -> Result<(), Error> {
    let mut session = db.session();
    session.execute(SCHEMA).await?;
    session.execute("CREATE INDEX owners ON accounts (owner)").await?;
    for id in 0..ACCOUNTS {
        let insert = "INSERT INTO accounts (id, owner, units, changed)
                      VALUES (@id, @owner, 100, CURRENT_TIMESTAMP())";
        let owner = if id < 2 { "ada" } else { "bob" };
        session.execute_with(insert, &params! { "id" => id, "owner" => owner }).await?;
    }
    Ok(())
}

async fn transfer(db: &Database, from: i64, to: i64) -> Result<(), Error> {
    let moved = db.run(|txn| async move {
        let change = "UPDATE accounts SET units = units + @by, changed = CURRENT_TIMESTAMP()
                      WHERE id = @id";
        txn.execute(change, &params! { "id" => from, "by" => -1_i64 }).await?;
        txn.execute(change, &params! { "id" => to, "by" => 1_i64 }).await
    });
    moved.await.map(drop)
}

/// Returns each owner's total units.
async fn sums(db: &Arc<Database>) -> Result<Vec<(String, i64)>, Error> {
    let sums = "SELECT a.owner, SUM(b.units) FROM accounts a JOIN accounts b USING (id)
                GROUP BY a.owner ORDER BY a.owner";
    db.query_all(sums).await
}

/// Two processes transfer units and add them up, while servers and the network fail.
async fn bank(universe: SimulatedUniverse) -> Result<Vec<(String, i64)>, Error> {
    let db = universe.database();
    open(&db).await?;
    universe.begin_faults(FaultRates {
        crash_every: Duration::from_secs(1),
        cut_every: Duration::from_secs(1),
        leader_move_every: Duration::from_millis(300),
        ..FaultRates::default()
    });
    let other = universe.connect().await?;
    let work = |db: Arc<Database>, first: i64| async move {
        for turn in first..first + 6 {
            transfer(&db, turn % ACCOUNTS, (turn + first) % ACCOUNTS).await?;
            let total: i64 = sums(&db).await?.iter().map(|(_, units)| units).sum();
            assert_eq!(total, 100 * ACCOUNTS);
            db.client().pause(Duration::from_millis(200)).await;
        }
        Ok::<(), Error>(())
    };
    let tasks = [tokio::spawn(work(db.clone(), 1)), tokio::spawn(work(other, 2))];
    for task in tasks {
        task.await.expect("no panic")?;
    }
    universe.end_faults();
    sums(&db).await
}

#[test]
fn a_seed_repeats_a_run() {
    let run = |seed| {
        let run = Universe::simulated(seed).run(bank).expect("the servers keep their rules");
        let SimulatedRun { value, anomalies, tally, trace_hash } = run;
        assert!(anomalies.is_empty(), "{}", anomalies[0]);
        (value.expect("the bank ends"), tally.events, tally.simulated_us, trace_hash)
    };
    let first = run(3);
    assert_eq!(run(3), first);
    assert_ne!(run(4).3, first.3);
}

#[test]
fn a_false_bound_breaks_an_application() {
    simulate_my_app::main().expect("an anomaly with the false bound only");
}

#[test]
fn a_client_with_a_late_clock_reads_old_rows() {
    let clock = ClockSpecs::parse(&["client=simulated:offset=-30ms,epsilon=1ms,evict=off"]);
    let simulation = Universe::builder().clocks(clock.expect("a clock")).simulated(1);
    let run = simulation.run(|universe| async move {
        let db = universe.database();
        open(&db).await?;
        db.client().pause(Duration::from_secs(1)).await;
        transfer(&db, 0, 2).await?;
        let soon = sums(&db).await?;
        db.client().pause(Duration::from_secs(1)).await;
        Ok::<_, Error>((soon, sums(&db).await?))
    });
    let run = run.expect("the clocks of the servers are right");
    let units = |ada, bob| vec![("ada".to_owned(), ada), ("bob".to_owned(), bob)];
    assert_eq!(run.value.expect("two reads"), (units(200, 200), units(199, 201)));
    let stale = run.anomalies.iter().find(|story| story.anomaly == Anomaly::StaleRead);
    let text = stale.expect("the first read is stale").to_string();
    assert!(text.contains("accounts("), "{text}");
}

#[test]
fn a_drifting_clock_reads_old_rows_once_it_has_left_its_bound() {
    // The client's clock loses 5 ms per second, so its error exceeds the 25 ms bound five seconds
    // after a process starts.
    let clock = ClockSpecs::parse(&["client=simulated:drift=-5000,epsilon=25ms,evict=off"]);
    let simulation = Universe::builder().clocks(clock.expect("a clock")).simulated(1);
    let run = simulation.run(|universe| async move {
        open(&universe.database()).await?;
        universe.database().client().pause(Duration::from_secs(1)).await;
        let db = universe.connect().await?;
        transfer(&db, 0, 2).await?;
        let within = sums(&db).await?;
        db.client().pause(Duration::from_secs(14)).await;
        transfer(&db, 0, 2).await?;
        let beyond = sums(&db).await?;
        db.client().pause(Duration::from_secs(1)).await;
        Ok::<_, Error>([within, beyond, sums(&db).await?])
    });
    let run = run.expect("the clocks of the servers are right");
    let units = |ada, bob| vec![("ada".to_owned(), ada), ("bob".to_owned(), bob)];
    let expected = [units(199, 201), units(199, 201), units(198, 202)];
    assert_eq!(run.value.expect("three reads"), expected);
    assert!(run.anomalies.iter().any(|story| story.anomaly == Anomaly::StaleRead));
}

/// Adds an account, and counts the attempts.
async fn add(db: &Database, id: i64, attempts: &Cell<u32>) -> Result<(), Error> {
    let added = db.run(|txn| async move {
        attempts.set(attempts.get() + 1);
        let insert = "INSERT INTO accounts (id, owner, units) VALUES (@id, 'cyd', 1)";
        txn.execute(insert, &params! { "id" => id }).await
    });
    added.await.map(drop)
}

/// Injects faults into individual commits, and checks what the program observes.
async fn fail_commits(db: Arc<Database>, faults: &Faults) -> Result<(), Error> {
    open(&db).await?;
    let attempts = Cell::new(0);
    faults.abort_next_commit();
    faults.abort_next_commit();
    add(&db, 10, &attempts).await?;
    assert!(attempts.get() >= 3, "{} attempts, of which two were aborted", attempts.get());
    faults.lose_next_outcome();
    let unknown = add(&db, 11, &attempts).await.expect_err("the outcome is lost");
    assert_eq!(unknown.kind(), ErrorKind::OutcomeUnknown, "{unknown}");
    assert!(!unknown.is_retryable());
    let again = add(&db, 11, &attempts).await.expect_err("the commit has taken effect");
    assert_eq!(again.kind(), ErrorKind::AlreadyExists, "{again}");
    add(&db, 12, &attempts).await
}

#[tokio::test]
async fn commits_fail_on_request_in_an_embedded_universe() {
    let universe = Universe::temporary().await.expect("it opens");
    fail_commits(universe.database(), universe.faults()).await.expect("the other commits succeed");
}

#[tokio::test]
async fn a_stored_sample_takes_no_requested_fault() {
    let universe = Universe::temporary().await.expect("it opens");
    let db = universe.databases().create("other", &[]).await.expect("it is new");
    open(&db).await.expect("it is filled");
    universe.faults().lose_next_outcome();
    db.session().execute("ANALYZE").await.expect("it samples");
    let unknown = add(&db, 11, &Cell::new(0)).await.expect_err("the outcome is lost");
    assert_eq!(unknown.kind(), ErrorKind::OutcomeUnknown, "{unknown}");
}

#[test]
fn commits_fail_on_request_in_a_simulated_universe() {
    let run = Universe::simulated(5).run(|universe| async move {
        fail_commits(universe.database(), universe.faults()).await?;
        let began = universe.elapsed();
        universe.faults().delay_next_commit(Duration::from_millis(400));
        transfer(&universe.database(), 0, 1).await?;
        assert!(universe.elapsed() - began >= Duration::from_millis(400));
        Ok::<(), Error>(())
    });
    let run = run.expect("the servers keep their rules");
    run.value.expect("the other commits succeed");
    assert!(run.anomalies.is_empty(), "{}", run.anomalies[0]);
}

#[test]
fn queries_have_simulated_time() {
    let run = Universe::simulated(6).run(|universe| async move {
        universe.database().query_optional::<(DateTime<Utc>,)>("SELECT CURRENT_TIMESTAMP()").await
    });
    let (now,) = run.expect("it opens").value.expect("a query").expect("a row");
    let start = "2026-01-01T00:00:00Z".parse::<DateTime<Utc>>().expect("a time");
    assert!((start..start + TimeDelta::minutes(1)).contains(&now), "{now}");
}

#[test]
fn bad_settings_and_endless_programs_are_reported() {
    let open = |clock: &str| {
        let clocks = ClockSpecs::parse(&[clock]).expect("a clock");
        let run = Universe::builder().clocks(clocks).simulated(1).run(|_| async {});
        run.expect_err("the clock is refused").to_string()
    };
    assert_eq!(open("n4=local"), "cannot set the clock of n4: the nodes are n1 to n3");
    assert!(open("client=system").contains("measures real time"));
    assert!(open("n2=local:epsilon=1s").contains("lease"));
    let simulation = Universe::simulated(1).time_limit(Duration::from_secs(5));
    let endless = simulation.run(|_| std::future::pending::<()>());
    assert!(matches!(endless, Err(SimulationError::Endless(_))), "{endless:?}");
}
