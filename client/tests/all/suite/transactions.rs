//! Tests for transactions in closures and sessions, for mutations, and for reads at past
//! timestamps.

use client::api::Queries;
use client::{
    Database, Error, ErrorKind, Mutation, MutationKind, SessionToken, TimestampBound, Transaction,
    TransactionOptions, Value, params,
};
use std::sync::Arc;
use std::time::Duration;

const ACCOUNTS: i64 = 5;

async fn create_accounts(db: &Arc<Database>) {
    let mut session = db.session();
    for sql in [
        "CREATE TABLE accounts (id INT64 NOT NULL, units INT64 NOT NULL) PRIMARY KEY (id)",
        "INSERT INTO accounts (id, units) VALUES (0, 0), (1, 0), (2, 0), (3, 0), (4, 0)",
    ] {
        session.execute(sql).await.unwrap_or_else(|error| panic!("{}", error.render(sql)));
    }
}

/// Adds one unit to every account.
async fn add(txn: Transaction) -> Result<u64, Error> {
    txn.execute("UPDATE accounts SET units = units + 1 WHERE true", &params! {}).await
}

/// The sum of all accounts.
async fn sum(db: &Database, bound: TimestampBound) -> i64 {
    let read = db.read_only(bound).await.expect("a good bound");
    read.query_scalar("SELECT SUM(units) FROM accounts").await.expect("one row")
}

pub async fn a_transaction_commits_all_or_nothing(db: Arc<Database>) {
    create_accounts(&db).await;
    let change = "UPDATE accounts SET units = units + @by WHERE id = @id";
    let failed = db.run(|txn| async move {
        txn.execute(change, &params! { "by" => 7, "id" => 0 }).await?;
        txn.execute("INSERT INTO accounts (id, units) VALUES (0, 0)", &params! {}).await
    });
    assert_eq!(failed.await.expect_err("the row exists").kind(), ErrorKind::AlreadyExists);
    assert_eq!(sum(&db, TimestampBound::Strong).await, 0);

    let moved = db.run(|txn| async move {
        txn.execute(change, &params! { "by" => 10, "id" => 0 }).await?;
        txn.execute(change, &params! { "by" => -3, "id" => 1 }).await?;
        txn.query_optional::<(i64,)>("SELECT SUM(units) FROM accounts").await
    });
    let (own, receipt) = moved.await.expect("it commits");
    assert_eq!(own, Some((7,)), "a transaction reads its own writes");
    let at = receipt.timestamp;
    assert_eq!(sum(&db, TimestampBound::ReadTimestamp(at)).await, 7);
    assert_eq!(sum(&db, TimestampBound::ReadTimestamp(at.prev())).await, 0);
}

pub async fn every_bound_sees_whole_transactions(db: Arc<Database>) {
    create_accounts(&db).await;
    let before = db.client().now().expect("a clock").latest();
    let mut session = SessionToken::default();
    for round in 1..=8 {
        let (_, receipt) = db.run(add).await.expect("it commits");
        session.observe(receipt.timestamp);
        assert_eq!(sum(&db, TimestampBound::Strong).await, ACCOUNTS * round, "R3");
        let token = session.to_string().parse().expect("its own text");
        assert_eq!(sum(&db, TimestampBound::Session(token)).await, ACCOUNTS * round, "R4");
        let at = receipt.timestamp;
        assert_eq!(sum(&db, TimestampBound::ReadTimestamp(at)).await, ACCOUNTS * round);
        let old = sum(&db, TimestampBound::ReadTimestamp(at.prev())).await;
        assert_eq!(old, ACCOUNTS * (round - 1));
        assert_eq!(sum(&db, TimestampBound::MinReadTimestamp(at)).await, ACCOUNTS * round);
        // A read at any timestamp since `before` sees whole transactions only.
        let some = sum(&db, TimestampBound::MinReadTimestamp(before)).await;
        assert!(some % ACCOUNTS == 0 && some <= ACCOUNTS * round, "{some} in round {round}");
    }
}

pub async fn conflicting_transactions_run_again(db: Arc<Database>) {
    create_accounts(&db).await;
    let tasks = (0..4).map(|_| {
        let db = db.clone();
        tokio::spawn(async move {
            for _ in 0..5 {
                db.run(add).await.expect("it commits in the end");
            }
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await.expect("no panic");
    }
    assert_eq!(sum(&db, TimestampBound::Strong).await, 4 * 5 * ACCOUNTS);
}

pub async fn a_session_has_transactions(db: Arc<Database>) {
    create_accounts(&db).await;
    let mut session = db.session();
    for (end, left) in [("ROLLBACK", ACCOUNTS), ("COMMIT", ACCOUNTS - 1)] {
        for sql in ["BEGIN", "DELETE FROM accounts WHERE id = 3", end] {
            session.execute(sql).await.unwrap_or_else(|error| panic!("{}", error.render(sql)));
        }
        let found = db.query_optional::<(i64,)>("SELECT COUNT(*) FROM accounts").await;
        assert_eq!(found.expect("one row"), Some((left,)), "{end}");
    }
}

pub async fn mutations_are_applied_together(db: Arc<Database>) {
    create_accounts(&db).await;
    let insert = |id: i64| Mutation {
        kind: MutationKind::Insert,
        table: "accounts".into(),
        columns: vec!["id".into(), "units".into()],
        values: vec![Value::Int64(id), Value::Int64(1)],
    };
    let refused = db.apply(vec![insert(8), insert(4)]).await.expect_err("account 4 exists");
    assert_eq!(refused.kind(), ErrorKind::AlreadyExists, "{refused}");
    assert_eq!(sum(&db, TimestampBound::Strong).await, 0);
    db.apply(vec![insert(8), insert(9)]).await.expect("both are new");
    assert_eq!(sum(&db, TimestampBound::Strong).await, 2);
}

pub async fn a_deadline_ends_the_wait_for_a_lock(db: Arc<Database>) {
    create_accounts(&db).await;
    let timeout = Some(Duration::from_millis(200));
    let options = TransactionOptions { timeout, ..Default::default() };
    // A change of leader frees the older transaction's locks, and aborts it.
    for _ in 0..5 {
        let before = sum(&db, TimestampBound::Strong).await;
        let older = db.begin_transaction(None).await.expect("it begins");
        let locked = add(older.clone()).await;
        let late = db.run_with(options, add).await;
        let committed = match locked {
            Ok(_) => older.commit().await,
            Err(error) => Err(error),
        };
        match committed {
            Err(error) => assert_eq!(error.kind(), ErrorKind::Aborted, "{error}"),
            Ok(_) => {
                let late = late.expect_err("the locks are not free");
                assert_eq!(late.kind(), ErrorKind::DeadlineExceeded, "{late}");
                let after = sum(&db, TimestampBound::Strong).await;
                return assert_eq!(after, before + ACCOUNTS, "only one has committed");
            }
        }
    }
    panic!("the older transaction never keeps its locks");
}

pub async fn a_commit_delay_has_a_limit(db: Arc<Database>) {
    create_accounts(&db).await;
    let within = |ms| db.transaction().max_commit_delay(Duration::from_millis(ms));
    within(500).run(add).await.expect("it commits");
    let refused = within(501).run(add).await.expect_err("the delay is too long");
    assert_eq!(refused.kind(), ErrorKind::Limit);
    assert_eq!(refused.message(), "max_commit_delay is 501ms; the limit is 500ms");
    assert_eq!(sum(&db, TimestampBound::Strong).await, ACCOUNTS, "only one has committed");
}

pub async fn a_tag_is_shown_in_system_tables(db: Arc<Database>) {
    let order = db.transaction().tag("order").timeout(Duration::from_secs(60));
    let shown = order.run(|txn| async move {
        let tags = "SELECT TRANSACTION_TAG FROM SPANNER_SYS.ACTIVE_TRANSACTIONS";
        txn.query_optional::<(Option<String>,)>(tags).await
    });
    let (shown, _) = shown.await.expect("it commits");
    assert_eq!(shown, Some((Some("order".to_owned()),)));

    let page = db.transaction().tag("page").snapshot(TimestampBound::Strong).await;
    let tags = "SELECT REQUEST_TAG FROM SPANNER_SYS.OLDEST_ACTIVE_QUERIES";
    let found = page.expect("it begins").query_optional::<(String,)>(tags).await;
    assert_eq!(found.expect("a row"), Some(("page".to_owned(),)));
}
