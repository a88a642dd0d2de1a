//! Transfers money between accounts from several concurrent tasks. The total stays the same,
//! because each transfer is one transaction. If another transaction aborts a transfer, `transact`
//! retries it.
//!
//! ```text
//! cargo run --profile quick -p client --example bank
//! ```

use client::api::*;

const SCHEMA: &str = "
CREATE TABLE accounts (id INT64 NOT NULL, units INT64 NOT NULL) PRIMARY KEY (id);
INSERT INTO accounts (id, units) SELECT id, 100 FROM UNNEST(GENERATE_ARRAY(0, 4)) AS id;";
const TASKS: i64 = 8;
const TRANSFERS: i64 = 20;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let db = Db::open("temporary").await?;
    db.run_script(SCHEMA).await?;
    let tasks = (0..TASKS).map(|task| tokio::spawn(transfers(db.clone(), task)));
    for task in tasks.collect::<Vec<_>>() {
        task.await??;
    }
    let sum: i64 = db.query_scalar("SELECT SUM(units) FROM accounts").await?;
    println!("{} transfers; the sum is {sum}", TASKS * TRANSFERS);
    Ok(())
}

async fn transfers(db: Db, task: i64) -> Result<(), Error> {
    for number in 0..TRANSFERS {
        let ids = &params! { "from" => (task + number) % 5, "to" => (task + 2 * number + 1) % 5 };
        db.transact(|txn| async move {
            let take = "UPDATE accounts SET units = units - 1 WHERE id = @from AND units > 0";
            if txn.exec((take, ids)).await? == 1 {
                txn.exec(("UPDATE accounts SET units = units + 1 WHERE id = @to", ids)).await?;
            }
            Ok::<(), Error>(())
        })
        .await?;
    }
    Ok(())
}
