//! Places the airlines from `examples/flights` in different zones, and moves one airline to another
//! zone while its flights are in use. `MERIDIAN_FLIGHTS` can point to a folder with more flights.

use crate::import::{TABLES, connected, data};
use crate::nodes::{Cluster, Plan, zone_of};
use crate::support::{feed, flights, meridian, run};
use client::{Cluster as Connection, ConnectOptions, Database, Error, Transaction, params};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// How many clients write (`WRITERS`) and read (`READERS`) during the move.
const WRITERS: usize = 2;
const READERS: usize = 2;
/// How long the clients run before and after the move.
const AROUND: Duration = Duration::from_secs(2);

/// A client's transaction count, and the duration of its longest transaction.
#[derive(Default)]
struct Done {
    count: i64,
    longest: Duration,
}

fn sql(cluster: &Cluster, script: &str) -> String {
    feed(connected(cluster, "sql").args(["--format", "csv"]), script).ok()
}

/// The group that holds an airline's rows, if they have their own range.
fn group_of(cluster: &Cluster, carrier: &str) -> Result<u32, String> {
    let ranges = sql(cluster, "SHOW RANGES FROM airlines;");
    let begins = format!("airlines,({carrier}),");
    let row = ranges.lines().find(|row| row.starts_with(&begins));
    let group = row.and_then(|row| row.rsplit(",g").next()?.parse().ok());
    group.ok_or_else(|| format!("{carrier} has no range of its own: {ranges}"))
}

/// Checks that the group holding an airline's rows has its leader in `zone`.
fn is_led_in(cluster: &Cluster, carrier: &str, zone: &str) -> Result<(), String> {
    let group = group_of(cluster, carrier)?;
    let leaders = cluster.leaders();
    let leader = leaders.iter().find(|(id, _)| id.0 == group).map(|(_, status)| status.node.0);
    match leader.map(zone_of) {
        Some(there) if there == zone => Ok(()),
        there => Err(format!("the leader of {carrier}, in g{group}, is in {there:?}")),
    }
}

/// Adds a loyalty point to airline UA. The database client retries the transaction after transient
/// errors, so this must not fail.
async fn earn(db: &Database) -> Result<(), Error> {
    let work = |txn: Transaction| async move {
        let add = "UPDATE loyalty SET points = points + 1 WHERE carrier = 'UA'";
        txn.execute(add, &params(&[])).await.map(|_| ())
    };
    db.run(work).await.map(|_| ())
}

async fn look(db: &Arc<Database>) -> Result<(), Error> {
    let seen = db
        .session()
        .execute("SELECT COUNT(*) FROM flights WHERE carrier = 'UA' AND flight < 200")
        .await?;
    seen.collect().await.map(|_| ())
}

fn keep_on(db: &Arc<Database>, stop: &Arc<AtomicBool>, writes: bool) -> JoinHandle<Done> {
    let (db, stop) = (db.clone(), stop.clone());
    tokio::spawn(async move {
        let mut done = Done::default();
        while !stop.load(Ordering::Relaxed) {
            let begun = Instant::now();
            let result = if writes { earn(&db).await } else { look(&db).await };
            result.expect("the client retries temporary errors");
            done.longest = done.longest.max(begun.elapsed());
            done.count += 1;
        }
        done
    })
}

#[test]
fn an_airline_moves_to_another_zone_while_it_is_used() {
    let cluster = Cluster::start(Plan::default());
    run(connected(&cluster, "sql").arg("-f").arg(flights("schema.sql"))).ok();
    for table in TABLES {
        let mut import = connected(&cluster, "import");
        run(import.args(["--table", table, "--null", "NA"]).arg(data(table))).ok();
    }
    sql(&cluster, "INSERT INTO loyalty (carrier, points) VALUES ('UA', 0);");
    let begun = Instant::now();
    run(connected(&cluster, "sql").arg("-f").arg(flights("zones.sql"))).ok();
    cluster.until("the airlines are in their zones", |cluster| {
        [("DL", "a"), ("UA", "b"), ("AS", "c"), ("VX", "c")]
            .iter()
            .try_for_each(|(carrier, zone)| is_led_in(cluster, carrier, zone))
    });
    println!("airlines in their zones after {:.1?}", begun.elapsed());
    let count = "SELECT COUNT(*) AS n FROM flights WHERE carrier = 'UA';";
    let there = sql(&cluster, count);

    let stop = Arc::new(AtomicBool::new(false));
    let connection = cluster.runtime.block_on(async {
        let options = ConnectOptions::default();
        Connection::connect(&[cluster.addresses().split(',').next().unwrap_or_default()], options)
            .await
    });
    let connection = connection.expect("it connects");
    let db = connection.database();
    let users: Vec<JoinHandle<Done>> = cluster.runtime.block_on(async {
        (0..WRITERS + READERS).map(|n| keep_on(&db, &stop, n < WRITERS)).collect()
    });
    std::thread::sleep(AROUND);
    let west = group_of(&cluster, "AS").expect("it is in its zone");
    // Pause placement, because it would otherwise move the airline first.
    let placement = |what| {
        let mut admin = meridian();
        run(admin.args(["admin", "placement", what, "--connect", &cluster.addresses()])).ok()
    };
    placement("--pause");
    let begun = Instant::now();
    let moved = sql(
        &cluster,
        &format!(
            "ALTER DIRECTORY airlines ('UA') SET OPTIONS (placement = 'west');
             MOVE DIRECTORY airlines ('UA') TO GROUP {west};"
        ),
    );
    println!(
        "{} UA flights: {}in {:.2?}",
        there.trim_start_matches("n\n").trim(),
        moved,
        begun.elapsed()
    );
    placement("--resume");
    std::thread::sleep(AROUND);
    stop.store(true, Ordering::Relaxed);
    let mut points = 0;
    for (place, user) in users.into_iter().enumerate() {
        let Done { count, longest } = cluster.runtime.block_on(user).expect("no error");
        let does = if place < WRITERS { "writes" } else { "reads" };
        println!("{count} {does}, none failed; the longest took {longest:.1?}");
        points += if place < WRITERS { count } else { 0 };
    }
    assert_eq!(group_of(&cluster, "UA"), Ok(west));
    cluster.until("it is led where its placement says", |cluster| is_led_in(cluster, "UA", "c"));
    assert_eq!(sql(&cluster, count), there, "no flight twice, none missing");
    let kept = sql(&cluster, "SELECT points FROM loyalty WHERE carrier = 'UA';");
    assert_eq!(kept, format!("points\n{points}\n"), "every write is there");
}
