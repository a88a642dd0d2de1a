//! The entry points that 5c79e31 has and 03f5a21d lacks work as they did in 5c79e31.

use crate::fake_groups::groups;
use released::catalog::store::{self, Locked};
use released::catalog::{Catalog, Descriptor, KeyPart, Record, TableState, create, v1};
use released::parse::{Statement, parse};
use released::{Database, ErrorKind, Prefix, Result};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite};

const TRIPS: &str =
    "CREATE TABLE IF NOT EXISTS trips (seats INT64, id INT64) PRIMARY KEY (id DESC)";
const TURN: Timestamp = Timestamp::from_micros(50);

fn describe(sql: &str, catalog: &Catalog) -> Result<Descriptor> {
    let Statement::CreateTable(statement) = parse(sql)? else { panic!("no CREATE TABLE: {sql}") };
    create::describe(&statement, 7, TURN, catalog)
}

fn catalog_with_trips() -> Result<Catalog> {
    Catalog::new(Prefix::MAIN, TURN, &[Record::from(describe(TRIPS, &Catalog::default())?)])
}

/// Runs `work` in a transaction that has locked the catalog.
async fn with_catalog<T>(
    client: &Client,
    work: impl Fn(&ReadWrite, &Locked) -> Result<T>,
) -> Result<T> {
    let work = &work;
    let run = client.run(|txn| async move { work(&txn, &store::lock(&txn, Prefix::MAIN).await?) });
    Ok(run.await?.0)
}

#[test]
fn a_statement_is_described_or_refused() -> Result<()> {
    let trips = describe(TRIPS, &Catalog::default())?;
    assert_eq!((trips.id, trips.name.as_str()), (7, "trips"));
    assert_eq!(trips.key, [v1::KeyPart { column: 1, desc: true }]);
    assert_eq!(trips.state, TableState::Live { from: TURN });

    let catalog = catalog_with_trips()?;
    let refusal = |sql| describe(sql, &catalog).map_err(|error| error.kind);
    assert_eq!(refusal(TRIPS), Err(ErrorKind::Schema));
    let newer = "CREATE TABLE notes (id INT64, body JSON) PRIMARY KEY (id)";
    assert_eq!(describe(newer, &Catalog::default()).unwrap_err().kind, ErrorKind::Unsupported);
    Ok(())
}

#[test]
fn a_state_says_when_its_table_is_in_use() -> Result<()> {
    let earlier = Timestamp::from_micros(49);
    let live = catalog_with_trips()?.table("trips")?.state();
    assert_eq!([earlier, TURN].map(|at| live.counts_at(at)), [false, true]);
    let dropping = TableState::Dropping { until: TURN };
    assert_eq!([earlier, TURN].map(|at| dropping.counts_at(at)), [true, false]);
    Ok(())
}

#[test]
fn a_key_part_keeps_its_bytes() {
    let part = KeyPart { column: 3, desc: true };
    assert_eq!(proto::codec::encode(&part), [1, 3, 1]);
    assert_eq!(proto::codec::decode::<KeyPart>(&[1, 3, 1]).ok(), Some(part));
}

#[tokio::test]
async fn a_table_is_dropped_in_two_steps() -> Result<()> {
    let (_groups, client) = groups();
    Database::open(client.clone()).await?.session().execute(TRIPS).await?;
    let until = Timestamp::MIN;
    let start = |target| {
        with_catalog(&client, move |txn, locked| store::start_drop(txn, locked, target, until))
    };
    let dropping = || with_catalog(&client, |_, locked| Ok(locked.timeline.dropping()));

    assert_eq!(start(("trips", false)).await, Ok(true));
    assert_eq!(start(("trips", true)).await, Ok(false));
    assert_eq!(start(("trips", false)).await.unwrap_err().kind, ErrorKind::UnknownTable);
    let dropped = dropping().await?;
    assert_eq!(dropped[0].state(), TableState::Dropping { until });

    let finish = |txn: &ReadWrite, locked: &Locked| {
        store::finish_drop(txn, locked, dropped[0].id());
        Ok(())
    };
    with_catalog(&client, finish).await?;
    assert!(dropping().await?.is_empty());
    Ok(())
}
