//! Transfers money between accounts from several concurrent tasks. The total stays the same,
//! because each transfer is one transaction. If another transaction aborts a transfer, `transact`
//! retries it.
//!
//! ```text
//! cargo run --profile quick -p client --example bank
//! ```

use client::api::*;

const SCHEMA: &str = "
CREATE TABLE accounts (id INT64 NOT NULL, units INT64 NOT NULL, transfers INT64 NOT NULL)
PRIMARY KEY (id);
INSERT INTO accounts (id, units, transfers) SELECT id, 100, 0 FROM UNNEST(GENERATE_ARRAY(0, 4)) AS id;";

#[tokio::main]
async fn main() -> Result<(), Error> {
    let db = Db::open("temporary").await?;
    open_accounts(&db).await?;
    transfer_at_once(&db, 8, 20).await?;
    let (transfers, sum) = totals(&db).await?;
    println!("{transfers} transfers; the sum is {sum}");
    Ok(())
}

/// Creates five accounts with 100 units each.
pub async fn open_accounts(db: &Db) -> Result<(), Error> {
    db.run_script(SCHEMA).await
}

/// Runs several tasks, each of which makes `count` transfers.
pub async fn transfer_at_once(db: &Db, tasks: i64, count: i64) -> Result<(), Error> {
    let tasks = (0..tasks).map(|task| tokio::spawn(transfers(db.clone(), task, count)));
    for task in tasks.collect::<Vec<_>>() {
        task.await.expect("a task does not panic")?;
    }
    Ok(())
}

/// Returns the number of transfers, and the sum of all accounts.
pub async fn totals(db: &Db) -> Result<(i64, i64), Error> {
    db.query_one("SELECT SUM(transfers), SUM(units) FROM accounts").await
}

async fn transfers(db: Db, task: i64, count: i64) -> Result<(), Error> {
    for number in 0..count {
        let ids = &params! { "from" => (task + number) % 5, "to" => (task + 2 * number + 1) % 5 };
        db.transact(|txn| async move {
            let take = "UPDATE accounts SET units = units - 1, transfers = transfers + 1
                        WHERE id = @from AND units > 0";
            if txn.exec((take, ids)).await? == 1 {
                txn.exec(("UPDATE accounts SET units = units + 1 WHERE id = @to", ids)).await?;
            }
            Ok::<(), Error>(())
        })
        .await?;
    }
    Ok(())
}
