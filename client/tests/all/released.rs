//! The documentation examples from the released commit 5c79e31. They must compile and work
//! unchanged. If one fails, fix the API, not the example.
//!
//! Only folders, addresses and certificates differ from the originals. The tests also check results
//! that the originals print, ignore or check too weakly.

use crate::suite::servers::Servers;
use client::{Database, Value};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

/// The program from the README.
async fn bank(folder: &Path) -> Result<Vec<Vec<Value>>, Box<dyn Error>> {
    use client::{SqlError, TimestampBound, Universe, params};

    let universe = Universe::builder().replicas(1).open(folder).await?;
    let db = universe.database();
    let mut session = db.session();
    session
        .execute(
            "CREATE TABLE IF NOT EXISTS account (id STRING(16) NOT NULL, units INT64 NOT NULL)
             PRIMARY KEY (id)",
        )
        .await?;
    session.execute("INSERT OR IGNORE INTO account VALUES ('a', 100), ('b', 100)").await?;

    let ((), receipt) = db
        .run(|txn| async move {
            let change = "UPDATE account SET units = units + @by WHERE id = @id";
            txn.execute(change, &params(&[("id", "a".into()), ("by", (-30_i64).into())])).await?;
            txn.execute(change, &params(&[("id", "b".into()), ("by", 30_i64.into())])).await?;
            Ok::<_, SqlError>(())
        })
        .await?;
    println!("committed at {}: {:?}", receipt.timestamp, receipt.certificate);

    let before = TimestampBound::ReadTimestamp(receipt.timestamp.prev());
    let past = db.read_only(before).await?;
    let rows = past.query("SELECT id, units FROM account ORDER BY id", &params(&[])).await?;
    let rows = rows.collect().await?;
    universe.close();
    Ok(rows)
}

/// The first example in the crate documentation.
async fn transfer(folder: &Path) -> Result<u64, Box<dyn Error>> {
    let universe = client::Universe::open(folder).await?;
    let db = universe.database();
    let (moved, receipt) = db
        .run(|txn| async move {
            let none = sql::params(&[]);
            txn.execute("UPDATE account SET units = units - 1 WHERE id = 'a'", &none).await?;
            txn.execute("UPDATE account SET units = units + 1 WHERE id = 'b'", &none).await
        })
        .await?;
    println!("{moved:?} committed at {}", receipt.timestamp);
    Ok(moved)
}

/// The example that reads without locks.
async fn reads(db: Arc<Database>) -> Result<(), client::SqlError> {
    use client::{SessionToken, TimestampBound};
    use std::time::Duration;

    let now = db.read_only(TimestampBound::Strong).await?;
    let then = db.read_only(TimestampBound::ExactStaleness(Duration::from_secs(10))).await?;
    let soon = db.read_only(TimestampBound::MaxStaleness(Duration::from_secs(15))).await?;
    // Neither read is staler than its bound. The extra second covers the clock's uncertainty.
    assert!(then.timestamp() >= now.timestamp().minus(Duration::from_secs(11)));
    assert!(soon.timestamp() >= now.timestamp().minus(Duration::from_secs(16)));
    let later = db.read_only(TimestampBound::Strong).await?;
    assert!(then.timestamp() < later.timestamp());

    let (_, receipt) = db
        .run(|txn| async move {
            txn.execute("DELETE FROM account WHERE units = 0", &client::params(&[])).await
        })
        .await?;
    let cookie = SessionToken::at(receipt.timestamp).to_string();
    let token: SessionToken = cookie.parse()?;
    let mine = db.read_only(TimestampBound::Session(token)).await?;
    assert!(mine.timestamp() >= receipt.timestamp);
    Ok(())
}

/// The deadline example. On a slow machine, any of its three outcomes is possible.
async fn deadline(db: Arc<Database>) -> Result<(), client::SqlError> {
    use client::{ErrorKind, TransactionOptions};
    use std::time::Duration;

    let options =
        TransactionOptions { timeout: Some(Duration::from_secs(2)), ..Default::default() };
    let done = db.run_with(options, |txn| async move {
        txn.execute("UPDATE account SET units = units + 1 WHERE id = 'a'", &client::params(&[]))
            .await
    });
    match done.await {
        Ok((rows, receipt)) => {
            assert_eq!(rows, 1);
            println!("{rows} rows at {}", receipt.timestamp);
        }
        Err(error) if error.kind == ErrorKind::DeadlineExceeded => println!("nothing happened"),
        Err(error) if error.kind == ErrorKind::OutcomeUnknown => println!("read it to find out"),
        Err(error) => return Err(error),
    }
    Ok(())
}

/// The example that connects to servers. Returns the number of rows.
async fn connect(servers: [&str; 2]) -> Result<usize, Box<dyn Error>> {
    use client::{Cluster, ConnectOptions, Security};

    let security = Security::from_files(None, None, None)?;
    let options = ConnectOptions { security, ..ConnectOptions::default() };
    let cluster = Cluster::connect(&servers, options).await?;
    let mut session = cluster.database().session();
    let rows = session.execute("SELECT id, units FROM account").await?.collect().await?;
    println!("{} rows from {} servers", rows.len(), cluster.nodes().len());
    Ok(rows.len())
}

fn accounts(a: i64, b: i64) -> Vec<Vec<Value>> {
    vec![vec!["a".into(), a.into()], vec!["b".into(), b.into()]]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn embedded_programs_work_unchanged() -> Result<(), Box<dyn Error>> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path().join("bank");
    assert_eq!(bank(&folder).await?, accounts(100, 100));
    assert_eq!(transfer(&folder).await?, 1);
    assert_eq!(bank(&folder).await?, accounts(69, 131));
    let universe = client::Universe::open(&folder).await?;
    reads(universe.database()).await?;
    deadline(universe.database()).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connected_program_works_unchanged() -> Result<(), Box<dyn Error>> {
    let servers = Servers::three().await;
    let addresses = servers.addresses();
    let cluster = client::Cluster::connect(addresses, client::ConnectOptions::default()).await?;
    let mut session = cluster.database().session();
    session.execute("CREATE TABLE account (id STRING(16), units INT64) PRIMARY KEY (id)").await?;
    session.execute("INSERT INTO account (id, units) VALUES ('a', 100), ('b', 100)").await?;
    assert_eq!(connect([addresses[0].as_str(), addresses[1].as_str()]).await?, 2);
    cluster.close();
    servers.stop().await;
    Ok(())
}

/// A program may have added methods with the names that `client::api` uses.
#[allow(dead_code, unused_imports, reason = "only compiled")]
mod added_methods {
    use client::prelude::*;
    use client::*;

    trait Added {
        fn update(&self) {}
        fn query_stream(&self) {}
        fn snapshot(&self) {}
    }

    impl Added for Database {}

    fn are_not_ambiguous(db: &Database) {
        db.update();
        db.query_stream();
        db.snapshot();
    }
}
