//! Transactions, staleness, schema changes and the Rust API, tested on in-memory groups.

use crate::universe::{Groups, database, drop_table, groups, result_text, run_script};
use proto::request::Receipt;
use sql::catalog::store;
use sql::{
    Database, Error, ErrorKind, Mutation, MutationKind, Prefix, Result, Session, Value, params,
    timestamp_text,
};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{TimestampBound, TransactionOptions};

const SCHEMA: &str = "
    CREATE TABLE accounts (id INT64 NOT NULL, owner STRING(20), balance INT64 NOT NULL) PRIMARY KEY (id);
    CREATE TABLE entries (id INT64 NOT NULL, n INT64 NOT NULL, amount INT64) PRIMARY KEY (id, n),
      INTERLEAVE IN PARENT accounts ON DELETE CASCADE;
    INSERT INTO accounts VALUES (1, 'ann', 100), (2, 'bob', 50);
";

async fn bank() -> (Arc<Groups>, Arc<Database>, Session) {
    let (groups, database) = database().await;
    database.fix_samples();
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    groups.request_counts();
    (groups, database, session)
}

#[tokio::test]
async fn the_state_of_a_transaction_is_guarded() {
    let (groups, _, mut s) = bank().await;
    let state = "TransactionState: ";
    for (sql, answer) in [
        ("COMMIT", "there is no transaction to commit\nHint: start one with BEGIN"),
        ("ROLLBACK", "there is no transaction to roll back"),
        (
            "SET TRANSACTION READ ONLY",
            "SET TRANSACTION needs an open transaction\nHint: start one with BEGIN",
        ),
        (
            "SHOW VARIABLE READ_TIMESTAMP",
            "this session has no read timestamp yet\nHint: it is set by a read-only query",
        ),
    ] {
        assert_eq!(result_text(&mut s, sql).await, format!("{state}{answer}"));
    }
    run_script(&mut s, "BEGIN; SET TRANSACTION READ ONLY; SELECT * FROM accounts").await;
    for (sql, answer) in [
        ("BEGIN", "a transaction is already open\nHint: end it with COMMIT or ROLLBACK"),
        ("DELETE FROM accounts WHERE true", "cannot change data in a read-only transaction"),
        (
            "CREATE TABLE t (a INT64) PRIMARY KEY (a)",
            "cannot change the schema in a read-only transaction",
        ),
        (
            "SET READ_ONLY_STALENESS = 'STRONG'",
            "READ_ONLY_STALENESS cannot change inside a transaction\nHint: run COMMIT or ROLLBACK first",
        ),
        (
            "SET TRANSACTION READ WRITE",
            "the transaction has already read or written\nHint: SET TRANSACTION must follow BEGIN directly",
        ),
    ] {
        assert_eq!(result_text(&mut s, sql).await, format!("{state}{answer}"));
    }
    run_script(&mut s, "COMMIT; BEGIN; UPDATE accounts SET owner = 'x' WHERE id = 1").await;
    groups.abort_next(1);
    let aborted = result_text(&mut s, "COMMIT").await;
    assert!(
        aborted.starts_with("Aborted: transaction aborted: the test asked for it"),
        "{aborted}"
    );
    assert!(!s.in_transaction());
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts WHERE id = 1").await, "ann");
}

#[tokio::test]
async fn a_transaction_aborted_while_its_rows_are_read_is_over() {
    let (groups, _, mut s) = bank().await;
    run_script(&mut s, "INSERT INTO entries (id, n) SELECT 1, id + 10 * n FROM accounts, UNNEST([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]) AS u(n)").await;
    run_script(&mut s, "BEGIN; UPDATE accounts SET owner = 'x' WHERE id = 1").await;
    groups.abort_scan_after(2);
    // The expression forces the query to use a plan, which reads rows lazily.
    let result = s.execute("SELECT n + 1 FROM entries WHERE id = 1").await.expect("plans");
    assert_eq!(result.collect().await.expect_err("pages end").kind(), ErrorKind::Aborted);
    for sql in ["SELECT 1", "COMMIT"] {
        let over = result_text(&mut s, sql).await;
        assert!(over.starts_with("TransactionState: the transaction was aborted: "), "{over}");
    }
    assert!(s.is_failed());
    assert_eq!(result_text(&mut s, "ROLLBACK").await, "OK");
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts WHERE id = 1").await, "ann");
}

#[tokio::test]
async fn changes_outside_transactions_are_run_again_when_aborted() {
    let (groups, _, mut s) = bank().await;
    groups.abort_next(3);
    assert_eq!(
        result_text(&mut s, "UPDATE accounts SET balance = balance + 1 WHERE id = 1").await,
        "(1 rows)"
    );
    assert_eq!(result_text(&mut s, "SELECT balance FROM accounts WHERE id = 1").await, "101");
}

#[tokio::test]
async fn timestamps_go_out_and_come_back() {
    let (_, database, mut s) = bank().await;
    assert_eq!(
        result_text(&mut s, "UPDATE accounts SET owner = 'new' WHERE id = 1").await,
        "(1 rows)"
    );
    let commit = result_text(&mut s, "SHOW VARIABLE COMMIT_TIMESTAMP").await;
    assert_eq!(commit, timestamp_text(s.last_commit().expect("committed").timestamp));
    run_script(&mut s, "UPDATE accounts SET owner = 'newer' WHERE id = 1").await;
    assert_eq!(
        result_text(&mut s, &format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {commit}'")).await,
        "OK"
    );
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts WHERE id = 1").await, "new");
    assert_eq!(result_text(&mut s, "SHOW VARIABLE READ_TIMESTAMP").await, commit);
    assert_eq!(
        result_text(&mut s, "SHOW VARIABLE READ_ONLY_STALENESS").await,
        format!("READ_TIMESTAMP {commit}")
    );
    // A read-only transaction uses the timestamp that was set.
    run_script(&mut s, "BEGIN READ ONLY").await;
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts ORDER BY id").await, "new\nbob");
    run_script(&mut s, "COMMIT; SET READ_ONLY_STALENESS = 'EXACT_STALENESS 0s'").await;
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts WHERE id = 1").await, "newer");
    let created = database.catalog().await.since;
    let before = timestamp_text(Timestamp::from_micros(created.micros() - 1_000_000));
    run_script(&mut s, &format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {before}'")).await;
    let missing = result_text(&mut s, "SELECT * FROM accounts").await;
    assert!(missing.contains(&format!("as of {before}; the table was created later")), "{missing}");
    for (bound, answer) in [
        ("READ_TIMESTAMP 2099-01-01T00:00:00Z", "FutureTimestamp: "),
        (
            "READ_TIMESTAMP 2001-01-01T00:00:00Z",
            "SnapshotTooOld: read timestamp 2001-01-01T00:00:00.000000Z is older",
        ),
    ] {
        run_script(&mut s, &format!("SET READ_ONLY_STALENESS = '{bound}'")).await;
        let refused = result_text(&mut s, "SELECT * FROM accounts").await;
        assert!(refused.starts_with(answer), "{refused}");
    }
    let wrong = result_text(&mut s, "SET READ_ONLY_STALENESS = 'MAX_STALENESS 10'").await;
    assert!(wrong.starts_with("Syntax: cannot read '10' as a duration\n"), "{wrong}");
}

#[tokio::test]
async fn a_session_sees_what_it_has_seen() {
    let (groups, database, mut s) = bank().await;
    groups.hold_safe_time(s.last_commit().expect("committed").timestamp);
    let owner = "SELECT owner FROM accounts WHERE id = 1";
    run_script(&mut s, "UPDATE accounts SET owner = 'new' WHERE id = 1").await;
    run_script(&mut s, "SET READ_ONLY_STALENESS = 'MAX_STALENESS 10m'").await;
    assert_eq!(result_text(&mut s, owner).await, "ann", "as old as can be had without waiting");
    run_script(&mut s, "SET READ_ONLY_STALENESS = 'SESSION'").await;
    assert_eq!(result_text(&mut s, owner).await, "new", "but not older than its own write");
    assert_eq!(result_text(&mut s, "SHOW VARIABLE READ_ONLY_STALENESS").await, "SESSION");

    let mut other = database.session();
    run_script(&mut other, "SET READ_ONLY_STALENESS = 'SESSION'").await;
    assert_eq!(result_text(&mut other, owner).await, "ann", "another session has seen nothing");
    let token = result_text(&mut s, "SHOW VARIABLE SESSION_TOKEN").await;
    assert_eq!(token, s.token().to_string());
    let set = format!("SET READ_ONLY_STALENESS = 'SESSION {token}'");
    assert_eq!(result_text(&mut other, &set).await, "OK");
    assert_eq!(result_text(&mut other, owner).await, "new", "unless it is told");
    assert!(other.token() >= s.token(), "and then it has");

    // Locking reads advance the session token, even in a transaction that writes nothing.
    let mut third = database.session();
    run_script(&mut third, "BEGIN; SELECT owner FROM accounts; ROLLBACK").await;
    run_script(&mut third, "SET READ_ONLY_STALENESS = 'SESSION'").await;
    assert_eq!(result_text(&mut third, owner).await, "new");
}

#[tokio::test]
async fn a_transaction_fails_after_its_timeout() {
    let (groups, database, _s) = bank().await;
    groups.abort_next(u32::MAX);
    let options =
        TransactionOptions { timeout: Some(Duration::from_secs(150)), ..Default::default() };
    let groups = &groups;
    let run = database.run_with(options, |txn| async move {
        // The time runs out between two attempts. During a commit, its outcome would be unknown.
        groups.time.advance(Duration::from_secs(60));
        txn.execute("UPDATE accounts SET balance = 0 WHERE id = 1", &params(&[])).await
    });
    assert_eq!(run.await.expect_err("no time").kind(), ErrorKind::DeadlineExceeded);
}

#[tokio::test]
async fn old_reads_use_the_old_schema() {
    let (_, _, mut s) = bank().await;
    let before = timestamp_text(s.last_commit().expect("committed").timestamp);
    run_script(&mut s, "DROP TABLE entries; DROP TABLE accounts; CREATE TABLE accounts (k STRING(5)) PRIMARY KEY (k)").await;
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM accounts").await, "0");
    run_script(&mut s, &format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {before}'")).await;
    assert_eq!(
        result_text(&mut s, "SELECT id, balance FROM accounts ORDER BY id").await,
        "1|100\n2|50"
    );
    assert_eq!(result_text(&mut s, "SELECT owner FROM accounts WHERE id = 2").await, "bob");
    run_script(&mut s, "SET READ_ONLY_STALENESS = 'STRONG'").await;
    assert!(result_text(&mut s, "SELECT id FROM accounts").await.starts_with("UnknownColumn"));
}

#[tokio::test]
async fn the_schema_shows_and_survives() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    let again = Database::open(client).await.expect("opens again");
    let mut s = again.session();
    assert_eq!(
        result_text(&mut s, "SHOW TABLES").await,
        "accounts|id|NULL|NULL\nentries|id, n|accounts|CASCADE"
    );
    assert_eq!(
        result_text(&mut s, "DESCRIBE Entries").await,
        "id|INT64|NO|1\nn|INT64|NO|2\namount|INT64|YES|NULL"
    );
    let create = result_text(&mut s, "SHOW CREATE TABLE entries").await;
    assert_eq!(
        create,
        "CREATE TABLE entries (\n  id INT64 NOT NULL,\n  n INT64 NOT NULL,\n  amount INT64,\n) PRIMARY KEY (id, n),\n  INTERLEAVE IN PARENT accounts ON DELETE CASCADE"
    );
    let refused = result_text(&mut s, "DROP TABLE accounts").await;
    assert_eq!(
        refused,
        "Schema: cannot drop table `accounts` while other tables are interleaved in it: entries\n  DROP TABLE accounts\n             ^\nHint: drop those tables first"
    );
    run_script(&mut s, "INSERT INTO entries VALUES (1, 1, 1), (1, 2, 2), (2, 1, 3)").await;
    let rows = groups.rows();
    run_script(&mut s, "DROP TABLE entries; DROP TABLE IF EXISTS entries").await;
    assert_eq!(groups.rows(), rows - 3 - 1, "the rows and the descriptor are gone");
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM accounts").await, "2");
    run_script(&mut s, "CREATE TABLE IF NOT EXISTS accounts (x INT64) PRIMARY KEY (x)").await;
    // Table ids are not reused, so a new table with the old name is empty.
    run_script(&mut s, &create).await;
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM entries").await, "0");
    run_script(&mut s, "DROP TABLE entries; DROP TABLE accounts").await;
    assert_eq!(groups.rows(), 1, "only the next id is left");
}

#[tokio::test]
async fn a_drop_that_a_crash_cut_short_is_finished_at_the_next_opening() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    run_script(&mut s, "INSERT INTO entries VALUES (1, 1, 1), (2, 2, 2)").await;
    let half = client.run(|txn| async move {
        let locked = store::lock(&txn, Prefix::MAIN).await?;
        drop_table(&txn, &locked, "entries", Timestamp::MIN)
    });
    half.await.expect("commits");
    let rows = groups.rows();
    let database = Database::open(client).await.expect("opens again");
    let mut s = database.session();
    assert_eq!(result_text(&mut s, "SHOW TABLES").await, "accounts|id|NULL|NULL");
    for _ in 0..1_000 {
        if groups.rows() == rows - 3 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(groups.rows(), rows - 3, "two rows and the descriptor");
    assert_eq!(result_text(&mut s, "DELETE FROM accounts WHERE true").await, "(2 rows)");
}

#[tokio::test]
async fn programs_run_closures_as_transactions() {
    let (groups, database, mut s) = bank().await;
    groups.abort_next(2);
    let transfer = |from: i64, to: i64, amount: i64| {
        database.run(move |txn| async move {
            let row = txn.read("accounts", &[from.into()]).await?;
            let Some(Value::Int64(balance)) = row.map(|row| row[2].clone()) else {
                return Err(Error::new(ErrorKind::NotFound, "no such account"));
            };
            let change = "UPDATE accounts SET balance = balance + @by WHERE id = @id";
            txn.execute(change, &params(&[("id", from.into()), ("by", (-amount).into())])).await?;
            txn.execute(change, &params(&[("id", to.into()), ("BY", amount.into())])).await?;
            let columns = ["id", "n", "amount"];
            let entry = vec![to.into(), 1.into(), amount.into()];
            txn.buffer(Mutation::new(MutationKind::Insert, "entries", &columns, entry)).await?;
            let rows = txn
                .query("SELECT SUM(balance) FROM accounts", &params(&[]))
                .await?
                .collect()
                .await?;
            assert_eq!(rows, [vec![Value::Int64(150)]]);
            Ok(balance)
        })
    };
    let (before, receipt): (i64, Receipt) = transfer(1, 2, 30).await.expect("commits");
    assert_eq!(before, 100);
    assert_eq!(transfer(9, 2, 30).await.expect_err("no account").kind(), ErrorKind::NotFound);
    assert_eq!(result_text(&mut s, "SELECT balance FROM accounts ORDER BY id").await, "70\n80");
    let then =
        database.read_only(TimestampBound::ReadTimestamp(receipt.timestamp)).await.expect("reads");
    let row = then.read("entries", &[2.into(), 1.into()]).await.expect("reads");
    assert_eq!(row, Some(vec![Value::Int64(2), Value::Int64(1), Value::Int64(30)]));
    let earlier = database
        .read_only(TimestampBound::ReadTimestamp(receipt.timestamp.prev()))
        .await
        .expect("reads");
    assert_eq!(earlier.read("entries", &[2.into(), 1.into()]).await, Ok(None));
}

#[tokio::test]
async fn parameters_are_bound_by_name_on_every_path() {
    let (_, _, mut s) = bank().await;
    let bound = params(&[
        ("id", 1.into()),
        ("Name", "it's".into()),
        ("low", i64::MIN.into()),
        ("f", 0.5.into()),
    ]);
    for (sql, expected) in [
        ("SELECT owner FROM accounts WHERE id = @id", vec!["ann"]),
        (
            "SELECT @name, @LOW, @f, id FROM accounts WHERE id > @id - 1 ORDER BY id LIMIT 1",
            vec!["it's", "-9223372036854775808", "0.5", "1"],
        ),
    ] {
        let rows = s.execute_with(sql, &bound).await.expect("runs").collect().await.expect("rows");
        let texts: Vec<String> = rows[0].iter().map(ToString::to_string).collect();
        assert_eq!(texts, expected, "{sql}");
    }
    for sql in [
        "SELECT owner FROM accounts WHERE id = @no",
        "SELECT COUNT(*) FROM accounts WHERE id < @no",
    ] {
        let error = s.execute_with(sql, &bound).await.expect_err("not bound");
        assert_eq!(
            (error.kind(), error.message()),
            (ErrorKind::Parameter, "parameter @no has no value")
        );
    }
}

#[tokio::test]
async fn mutations_are_checked_together() {
    let (groups, database, mut s) = bank().await;
    let entry = |id: i64, n: i64| {
        let values = vec![id.into(), n.into(), Value::Null];
        Mutation::new(MutationKind::Insert, "Entries", &["id", "n", "amount"], values)
    };
    groups.request_counts();
    let many: Vec<Mutation> = (0..1_000).map(|n| entry(1 + n % 2, n)).collect();
    database.apply(many).await.expect("applies");
    let (reads, scans, commits) = groups.request_counts();
    assert!(reads <= 4 && scans == 0 && commits == 1, "{reads} {scans} {commits}");
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM entries WHERE id = 2").await, "500");
    let refuse =
        async |mutation: Mutation| -> Result<Receipt> { database.apply(vec![mutation]).await };
    assert_eq!(refuse(entry(1, 0)).await.expect_err("exists").kind(), ErrorKind::AlreadyExists);
    assert_eq!(refuse(entry(9, 0)).await.expect_err("no parent").kind(), ErrorKind::ParentMissing);
    let columns = ["id", "n", "amount"];
    let update = |n: i64, v: Value| {
        Mutation::new(MutationKind::Update, "entries", &columns, vec![1.into(), n.into(), v])
    };
    assert_eq!(
        refuse(update(5_000, 1.into())).await.expect_err("none").kind(),
        ErrorKind::NotFound
    );
    assert_eq!(refuse(update(0, "x".into())).await.expect_err("type").kind(), ErrorKind::Type);
    refuse(update(0, 7.into())).await.expect("updates");
    assert_eq!(result_text(&mut s, "SELECT amount FROM entries WHERE id = 1 AND n = 0").await, "7");
    let delete = Mutation::new(MutationKind::Delete, "accounts", &["id"], vec![2.into()]);
    refuse(delete).await.expect("deletes");
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM entries").await, "500");
}

#[tokio::test]
async fn the_fast_path_is_one_request() {
    let (groups, _, mut s) = bank().await;
    for (sql, counts) in [
        ("SELECT owner FROM accounts WHERE id = 1", (1, 0, 0)),
        ("UPDATE accounts SET balance = balance + 1 WHERE id = 1", (1, 0, 1)),
        ("INSERT INTO accounts VALUES (7, 'x', 1)", (0, 0, 1)),
        // The key exists now, so the first commit aborts. The second attempt reads the key, and
        // finds the row.
        ("INSERT INTO accounts VALUES (7, 'x', 1)", (1, 0, 0)),
        ("INSERT OR UPDATE INTO accounts VALUES (7, 'y', 1)", (0, 0, 1)),
        ("DELETE FROM entries WHERE id = 7 AND n = 1", (1, 0, 1)),
        ("SELECT COUNT(*) FROM entries WHERE id = 1", (0, 1, 0)),
        ("SELECT COUNT(*) FROM accounts WHERE id IN (1, 2)", (2, 0, 0)),
    ] {
        let answer = result_text(&mut s, sql).await;
        assert_eq!(groups.request_counts(), counts, "{sql}: {answer}");
    }
}

#[tokio::test]
async fn a_transaction_asks_once_for_a_row() {
    let (groups, _, mut s) = bank().await;
    run_script(&mut s, "BEGIN").await;
    for (sql, reads) in [
        ("SELECT * FROM accounts WHERE id = 1", 1),
        ("SELECT owner FROM accounts WHERE id = 1", 0),
        ("UPDATE accounts SET balance = 0 WHERE id = 1", 0),
        ("SELECT owner FROM accounts WHERE id = 2", 1),
        ("SELECT owner FROM accounts WHERE id = 2", 0),
        // Another transaction may have changed this column since the first read.
        ("SELECT balance FROM accounts WHERE id = 2", 1),
        ("SELECT owner FROM accounts WHERE id = 9", 1),
        ("SELECT balance FROM accounts WHERE id = 9", 0),
        ("SELECT owner FROM accounts WHERE id = 2 FOR UPDATE", 1),
    ] {
        let answer = result_text(&mut s, sql).await;
        assert_eq!(groups.request_counts(), (reads, 0, 0), "{sql}: {answer}");
    }
}

#[tokio::test]
async fn later_writes_do_not_change_the_rows_of_a_query() {
    let (_, database, mut s) = bank().await;
    run_script(
        &mut s,
        "INSERT INTO entries SELECT 1, n, 1 FROM UNNEST(GENERATE_ARRAY(1, 3000)) AS n",
    )
    .await;
    let (txn, none) = (database.begin_transaction(None).await.expect("begins"), params(&[]));
    let change = async |sql: &str| txn.execute(sql, &none).await.expect(sql);
    change("UPDATE entries SET amount = 2 WHERE id = 1 AND n = 3000").await;
    let result = txn.query("SELECT SUM(amount) FROM entries", &none).await.expect("it runs");
    change("UPDATE entries SET amount = 50 WHERE id = 1 AND n = 3000").await;
    change("DELETE FROM entries WHERE id = 1 AND n = 2999").await;
    change("INSERT INTO entries VALUES (2, 1, 700)").await;
    assert_eq!(result.collect().await.expect("rows"), [[Value::Int64(3_001)]]);
}

#[tokio::test]
async fn an_unused_transaction_survives_a_schema_change() {
    let (_, database, mut s) = bank().await;
    let empty = database.begin_transaction(None).await.expect("begins");
    let writer = database.begin_transaction(None).await.expect("begins");
    run_script(&mut s, "ALTER TABLE accounts ADD COLUMN note STRING(MAX)").await;
    empty.commit().await.expect("it has relied on no schema");
    let update = "UPDATE accounts SET note = 'x' WHERE id = 1";
    assert_eq!(writer.execute(update, &params(&[])).await, Ok(1));
    writer.commit().await.expect("commits");
}

#[tokio::test]
async fn a_generated_key_finds_its_row_and_never_changes() {
    let (_, database, mut s) = bank().await;
    run_script(
        &mut s,
        "CREATE TABLE tags (name STRING(9), id STRING(9) AS (LOWER(name)) STORED, n INT64) PRIMARY KEY (id);
         INSERT INTO tags (name, n) VALUES (NULL, 0), ('Red', 0)",
    )
    .await;
    let update =
        Mutation::new(MutationKind::Update, "tags", &["name", "n"], vec!["RED".into(), 1.into()]);
    database.apply(vec![update]).await.expect("applies");
    for sql in [
        "UPDATE tags SET name = 'Blue' WHERE id = 'red'",
        "UPDATE tags SET name = 'Blue' WHERE n = 1",
        "INSERT INTO tags (name) VALUES ('red') ON CONFLICT (id) DO UPDATE SET name = 'Blue'",
    ] {
        let refused = result_text(&mut s, sql).await;
        assert!(refused.contains("would change its generated primary key"), "{sql}: {refused}");
    }
    assert_eq!(result_text(&mut s, "SELECT name, id, n FROM tags WHERE n = 1").await, "RED|red|1");
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM tags").await, "2");
}
