//! Stale reads. Every read without locks sees a single snapshot, and can choose that snapshot's
//! timestamp.
//!
//! ```text
//! cargo run --profile quick -p client --example stale_reads
//! ```

use client::api::*;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), Error> {
    let db = Db::open("temporary").await?;
    let schema = "CREATE TABLE prices (item STRING(20) NOT NULL, cents INT64) PRIMARY KEY (item)";
    db.exec(schema).await?;
    let write = "INSERT OR UPDATE INTO prices (item, cents) VALUES ('tea', @cents)";
    let mut commits = Vec::new();
    for cents in [100, 120, 90] {
        let price = &params! { "cents" => cents };
        let (_, receipt) = db.transact(|txn| async move { txn.exec((write, price)).await }).await?;
        commits.push(receipt.timestamp);
    }
    for at in &commits {
        println!("at {at}: {}", price(&db, TimestampBound::ReadTimestamp(*at)).await?);
    }
    // A read that tolerates data up to ten seconds old goes to the nearest replica, and does not
    // wait.
    let recent = TimestampBound::MaxStaleness(Duration::from_secs(10));
    println!("recently: {}", price(&db, recent).await?);
    println!("now: {}", price(&db, TimestampBound::Strong).await?);
    Ok(())
}

async fn price(db: &Database, bound: TimestampBound) -> Result<i64, Error> {
    db.snapshot(bound).await?.query_scalar("SELECT cents FROM prices WHERE item = 'tea'").await
}
