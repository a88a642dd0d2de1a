//! The Rust code blocks from `docs/use/rust.md`. `tests/tests/repository/documents/passages.rs`
//! checks that each of them is in this file.

use client::api::*;
use std::time::Duration;

#[allow(dead_code, reason = "only compiled: it would create a folder in the repository")]
mod quick_start {
    use client::api::*;

    #[derive(Debug, FromRow, ToRow)]
    struct Book {
        id: i64,
        title: String,
        pages: Option<i64>,
    }

    #[tokio::main]
    async fn main() -> Result<(), Error> {
        let db = Db::open("./library").await?;
        let schema = "CREATE TABLE IF NOT EXISTS books (
                    id INT64 NOT NULL, title STRING(200) NOT NULL, pages INT64
                  ) PRIMARY KEY (id)";
        db.run_script(schema).await?;
        db.upsert("books", [Book { id: 1, title: "Clocks".into(), pages: Some(312) }]).await?;
        let thick = "SELECT * FROM books WHERE pages > @pages";
        let books: Vec<Book> = db.query_all((thick, params! { "pages" => 300 })).await?;
        println!("{books:?}");
        Ok(())
    }
}

#[allow(dead_code, reason = "only compiled: it could connect to other hosts")]
async fn embedded_or_connected() -> Result<Db, Error> {
    let address = std::env::var("UNIVERSE").unwrap_or_else(|_| "temporary".into());
    let db = Db::open(&address).await?;
    Ok(db)
}

/// Time is simulated, so the deadline in `transactions` does not depend on the machine.
#[test]
fn rows_and_transactions_behave_as_described() -> Result<(), Box<dyn std::error::Error>> {
    let report = Db::builder().simulate(1, |simulator| async move {
        let db = simulator.db();
        rows(&db).await?;
        prepared_statements(&db).await?;
        transactions(&db).await
    })?;
    report.into_value()?;
    Ok(())
}

async fn rows(db: &Db) -> anyhow::Result<()> {
    let schema =
        "CREATE TABLE copies (id INT64 AUTO_INCREMENT PRIMARY KEY, book_id INT64, state STRING(9))";
    db.exec(schema).await?;

    #[derive(Clone, Debug, PartialEq, SqlValue)]
    #[row(rename_all = "snake_case")]
    enum State {
        OnShelf,
        Lent,
    }

    #[derive(FromRow, ToRow)]
    struct Copy {
        #[row(auto)]
        id: i64,
        #[row(rename = "book_id")]
        book: i64,
        state: State,
    }

    db.insert("copies", [Copy { id: 0, book: 1, state: State::OnShelf }]).await?;
    let lend = "UPDATE copies SET state = @state WHERE book_id = 1 THEN RETURN id";
    let id: i64 = db.query_scalar((lend, params! { "state" => State::Lent })).await?;
    let copy: Option<Copy> = db.get("copies", id).await?;

    db.upsert("copies", &copy).await?;
    assert_eq!(copy.map(|copy| (copy.id, copy.state)), Some((id, State::Lent)));
    assert_eq!(db.query_scalar::<String>("SELECT state FROM copies").await?, "lent");
    Ok(())
}

async fn prepared_statements(db: &Db) -> Result<(), Error> {
    let schema = "CREATE TABLE seats (
                    id INT64, price INT64, CONSTRAINT positive_price CHECK (price > 0)
                  ) PRIMARY KEY (id)";
    db.exec(schema).await?;

    let insert = db.prepare("INSERT INTO seats (id, price) VALUES (@id, @price)", &[]).await?;
    db.exec(insert.bind(params! { "id" => 1, "price" => 20 })).await?;
    let refused = db.exec(insert.bind(params! { "id" => 2, "price" => -5 })).await;
    let Err(error) = refused else { panic!("a negative price was accepted") };
    assert_eq!(error.code(), Code::CheckFailed);
    assert_eq!((error.table(), error.constraint()), (Some("seats"), Some("positive_price")));
    Ok(())
}

async fn transactions(db: &Db) -> anyhow::Result<()> {
    create_accounts(db).await?;

    async fn add(txn: &Transaction, id: i64, units: i64) -> Result<i64, Error> {
        let add = "UPDATE accounts SET units = units + @units WHERE id = @id THEN RETURN units";
        txn.query_scalar((add, params! { "id" => id, "units" => units })).await
    }

    let (_, receipt) = db
        .transact(|txn| async move {
            let left = add(&txn, 1, -30).await?;
            anyhow::ensure!(left >= 0, "account 1 has too few units");
            add(&txn, 2, 30).await?;
            Ok(())
        })
        .await?;
    println!("committed at {}", receipt.timestamp);

    let delete = "DELETE FROM accounts WHERE units = 0";
    let closing = db.transaction().tag("closing").timeout(Duration::from_secs(2));
    let (rows, _) = closing.transact(|txn| async move { txn.exec(delete).await }).await?;
    assert_eq!(rows, 1);

    let before = TimestampBound::ReadTimestamp(receipt.timestamp.prev());
    let past = db.snapshot(before).await?;
    let accounts: Vec<(i64, i64)> = past.query_all("SELECT * FROM accounts ORDER BY id").await?;
    assert_eq!(accounts, [(1, 100), (2, 100), (3, 0)]);

    let insert = "INSERT INTO accounts (id, units) VALUES (1, 100)";
    match db.exec(insert).await {
        Err(error) if error.code() == Code::AlreadyExists => println!("account 1 exists"),
        Err(error) => eprintln!("{}", error.render(insert)),
        Ok(_) => println!("created"),
    }

    let found: Vec<(i64, i64)> = db.query_all("SELECT id, units FROM accounts ORDER BY id").await?;
    assert_eq!(found, [(1, 70), (2, 130)]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_timestamp_in_a_row_names_its_snapshot() -> anyhow::Result<()> {
    #[derive(FromRow, ToRow)]
    struct Price {
        id: i64,
        cents: i64,
        #[row(commit_timestamp)]
        changed: NanoTimestamp,
    }

    let parent = tempfile::tempdir()?;
    let db = Db::open_path(parent.path().join("temporary")).await?;
    let schema = "CREATE TABLE prices (id INT64 PRIMARY KEY, cents INT64,
                    changed TIMESTAMP OPTIONS (allow_commit_timestamp = true))";
    db.exec(schema).await?;
    db.insert("prices", [Price { id: 1, cents: 5, changed: NanoTimestamp::default() }]).await?;
    let first: Price = db.query_one("SELECT * FROM prices").await?;
    db.upsert("prices", [Price { cents: 7, ..first }]).await?;
    let second: NanoTimestamp = db.query_scalar("SELECT changed FROM prices").await?;
    let second = details::Timestamp::from(second);
    assert!(second > first.changed.read_timestamp());
    for (time, cents) in [(first.changed.into(), 5), (TimestampBound::ReadTimestamp(second), 7)] {
        let past = db.snapshot(time).await?;
        assert_eq!(past.query_scalar::<i64>("SELECT cents FROM prices").await?, cents);
    }
    assert!(parent.path().join("temporary").is_dir());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_account_is_empty() -> Result<(), Error> {
    let db = Db::open("temporary").await?;
    db.exec("CREATE TABLE accounts (id INT64, units INT64) PRIMARY KEY (id)").await?;
    assert_eq!(db.query_scalar::<i64>("SELECT COUNT(*) FROM accounts").await?, 0);
    Ok(())
}

#[test]
fn units_are_never_lost() -> Result<(), Error> {
    for seed in 0..10 {
        let report = Db::builder().simulate(seed, |simulator| async move {
            let db = simulator.db();
            create_accounts(&db).await?;
            simulator.begin_faults(FaultRates::default());
            transfer(&db, 1, 2, 30).await?;
            simulator.end_faults();
            db.query_scalar::<i64>("SELECT SUM(units) FROM accounts").await
        })?;
        assert_eq!(report.anomalies(), [""; 0]);
        assert_eq!(report.into_value()?, 200);
    }
    Ok(())
}

async fn create_accounts(db: &Db) -> Result<(), Error> {
    db.exec("CREATE TABLE accounts (id INT64, units INT64) PRIMARY KEY (id)").await?;
    let insert = "INSERT INTO accounts (id, units) VALUES (1, 100), (2, 100), (3, 0)";
    db.exec(insert).await?;
    Ok(())
}

async fn transfer(db: &Db, from: i64, to: i64, units: i64) -> Result<(), Error> {
    let moved = db.transact(|txn| async move {
        let change = "UPDATE accounts SET units = units + @by WHERE id = @id";
        txn.exec((change, params! { "by" => -units, "id" => from })).await?;
        txn.exec((change, params! { "by" => units, "id" => to })).await
    });
    moved.await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_db_has_settings_databases_and_faults() -> Result<(), Error> {
    let db = Db::builder().replicas(3).caches(0, 1 << 20).open("temporary").await?;
    let shop = db.create_database("shop", &["CREATE TABLE t (id INT64) PRIMARY KEY (id)"]).await?;
    shop.faults()?.lose_next_outcome();
    let lost = shop.exec("INSERT INTO t (id) VALUES (1)").await;
    assert_eq!(lost.map_err(|error| error.code()), Err(Code::OutcomeUnknown));
    assert_eq!(db.list_databases().await?, ["main", "shop"]);
    db.drop_database("shop").await?;
    assert_eq!(db.list_databases().await?, ["main"]);
    let cluster = Db::builder().replicas(3).open("meridian://127.0.0.1:1").await;
    assert_eq!(cluster.err().map(|error| error.code()), Some(Code::InvalidArgument));
    Ok(())
}
