//! The plans that `EXPLAIN` shows.

use crate::universe::{database, result_text, run_script};
use sql::Session;

const SCHEMA: &str = "
    CREATE TABLE Airlines (Carrier STRING(2) NOT NULL, Name STRING(MAX)) PRIMARY KEY (Carrier);
    CREATE TABLE Flights (
      Carrier STRING(2) NOT NULL, Flight INT64 NOT NULL, Day DATE NOT NULL, Delay INT64, Miles FLOAT64,
    ) PRIMARY KEY (Carrier, Flight, Day DESC), INTERLEAVE IN PARENT Airlines ON DELETE CASCADE;
    CREATE TABLE Notes (Carrier STRING(2) NOT NULL, Flight INT64 NOT NULL, Day DATE NOT NULL, N INT64, T STRING(5))
      PRIMARY KEY (Carrier, Flight, Day DESC, N), INTERLEAVE IN PARENT Flights;
    CREATE TABLE Types (Id INT64, B BOOL, F FLOAT64, S STRING(MAX), Y BYTES(3), D DATE, T TIMESTAMP) PRIMARY KEY (Id);
    INSERT INTO Airlines VALUES ('AA', 'American'), ('UA', 'United'), ('WN', NULL);
    INSERT INTO Flights (Carrier, Flight, Day, Delay, Miles) VALUES
      ('AA', 1, '2013-01-01', 5, 100), ('AA', 1, '2013-01-02', -3, 100.5), ('AA', 2, '2013-01-01', NULL, 7),
      ('UA', 1, '2013-01-01', 60, 2000);
";

pub async fn flights() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    session
}

#[tokio::test]
async fn plans_show_keys_and_groups() {
    let mut s = flights().await;
    let plan = result_text(&mut s, "EXPLAIN SELECT * FROM airlines WHERE carrier = 'AA'").await;
    assert!(plan.starts_with("PointRead: table=Airlines, key=(AA), groups=[g"), "{plan}");
    let plan =
        result_text(&mut s, "EXPLAIN SELECT day FROM flights WHERE carrier = 'AA' AND flight > 1")
            .await;
    assert!(plan.contains("TabletScan: table=Flights, columns=["), "{plan}");
    assert!(plan.contains("keys=[(AA") && plan.matches("groups=[g").count() == 1, "{plan}");
    let plan = result_text(&mut s, "EXPLAIN SELECT * FROM flights").await;
    assert!(plan.contains("whole table") && plan.contains("groups=[g1, g2, g3, g4]"), "{plan}");
    let plan = result_text(&mut s, "EXPLAIN ANALYZE SELECT COUNT(*) FROM flights").await;
    assert!(plan.contains("rows=4"), "{plan}");
    let plan =
        result_text(&mut s, "EXPLAIN SELECT carrier FROM airlines ORDER BY carrier LIMIT 2").await;
    assert!(plan.starts_with("Limit: 2\n  TabletScan: "), "{plan}");
}

#[tokio::test]
async fn plans_show_locks_and_fit_a_terminal() {
    let mut s = flights().await;
    run_script(&mut s, "BEGIN").await;
    let flights =
        "SELECT f.* FROM airlines a JOIN flights f USING (carrier) WHERE a.carrier = 'AA'";
    let change = "UPDATE airlines SET name = 'x' WHERE carrier IN (SELECT carrier FROM flights WHERE carrier = 'UA')";
    for (sql, first, locks) in [
        (flights.to_owned(), "LookupJoin: inner", ["shared", "shared"]),
        (format!("{flights} FOR UPDATE"), "LookupJoin: inner", ["exclusive", "exclusive"]),
        (
            format!("@{{LOCK_SCANNED_RANGES=exclusive}} {flights}"),
            "LookupJoin: inner",
            ["exclusive", "exclusive"],
        ),
        (
            flights.replace("JOIN", "JOIN @{JOIN_METHOD=HASH_JOIN}"),
            "HashJoin: inner",
            ["shared", "shared"],
        ),
        (change.to_owned(), "Update: table=Airlines", ["exclusive", "shared"]),
    ] {
        let plan = result_text(&mut s, &format!("EXPLAIN {sql}")).await;
        let found: Vec<&str> =
            plan.lines().filter_map(|line| Some(line.split_once("lock=")?.1)).collect();
        assert_eq!(found, locks, "{plan}");
        assert!(plan.starts_with(first), "{plan}");
        assert!(plan.lines().all(|line| line.chars().count() <= 100), "{plan}");
    }
    let changed = "SELECT COUNT(*) FROM airlines WHERE name = 'x'";
    assert_eq!(result_text(&mut s, changed).await, "0");
    let plan = result_text(&mut s, &format!("EXPLAIN ANALYZE {change}")).await;
    assert!(
        plan.starts_with("Update: table=Airlines, rows=1\n") && plan.contains("requests=1"),
        "{plan}"
    );
    assert_eq!(result_text(&mut s, changed).await, "1");
}

#[tokio::test]
async fn a_read_only_transaction_refuses_for_update() {
    let refused = result_text(&mut flights().await, "SELECT name FROM airlines FOR UPDATE").await;
    assert!(
        refused.starts_with("Unsupported: FOR UPDATE needs a read-write transaction"),
        "{refused}"
    );
}

const PLAYERS: &str = "
    CREATE TABLE teams (id INT64 NOT NULL) PRIMARY KEY (id);
    CREATE TABLE players (id INT64 NOT NULL, team INT64, name STRING(9) NOT NULL, score INT64) PRIMARY KEY (id);
    INSERT INTO teams (id) VALUES (1), (2);
    INSERT INTO players (id, team, name, score) VALUES
      (1, 1, 'ann', 9), (2, 2, 'bob', 5), (3, 1, 'eve', 7), (4, 1, 'joe', NULL), (5, 2, 'kim', 1);";

/// Without an order, any two rows are right.
#[tokio::test]
async fn limits_stay_where_they_are() {
    let mut s = database().await.1.session();
    run_script(&mut s, PLAYERS).await;
    let rows =
        result_text(&mut s, "SELECT * FROM (SELECT id FROM players LIMIT 2 OFFSET 2) ORDER BY id");
    assert_eq!(rows.await.lines().count(), 2);
    let counts = "SELECT id, COUNT(*) OVER () FROM players ORDER BY id LIMIT 2";
    assert_eq!(result_text(&mut s, counts).await, "1|5\n2|5");
}

#[tokio::test]
async fn analyze_counts_the_requests_that_follow_each_other() {
    let (_groups, database) = database().await;
    database.fix_samples();
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    run_script(&mut s, "INSERT INTO Types (Id, S) VALUES (1, 'AA'), (2, 'UA'); BEGIN").await;
    for (query, trips) in [
        ("SELECT S FROM Types WHERE Id = 3", 1),
        ("SELECT Name FROM Types JOIN Airlines ON Carrier = S WHERE Id = 1", 2),
    ] {
        let plan = result_text(&mut s, &format!("EXPLAIN ANALYZE {query}")).await;
        assert!(plan.contains(&format!("\nTotal: round_trips={trips}, lock_wait=")), "{plan}");
    }
    run_script(&mut s, "COMMIT").await;
}
