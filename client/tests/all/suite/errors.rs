//! Tests what an error tells a program: the table and column involved, and whether a retry can
//! help.

use client::{Database, Error, ErrorKind, Mutation, MutationKind, Transaction, Value, params};
use std::sync::Arc;
use std::time::Duration;

const SHELVES: &str = "CREATE TABLE shelves (
  id STRING(80) NOT NULL, code STRING(3) NOT NULL, width INT64,
  CONSTRAINT some_width CHECK (width > 0),
) PRIMARY KEY (id)";
const BOOKS: &str = "CREATE TABLE books (id STRING(80) NOT NULL, n INT64 NOT NULL)
  PRIMARY KEY (id, n), INTERLEAVE IN PARENT shelves ON DELETE NO ACTION";
const LOANS: &str = "CREATE TABLE loans (
  n INT64 NOT NULL, shelf STRING(80), FOREIGN KEY (shelf) REFERENCES shelves (id),
) PRIMARY KEY (n)";
const CODES: &str = "CREATE UNIQUE INDEX codes ON shelves (code)";

async fn create(db: &Arc<Database>, statements: &[&str]) {
    let mut session = db.session();
    for sql in statements {
        session.execute(sql).await.unwrap_or_else(|error| panic!("{}", error.render(sql)));
    }
}

fn shelf(id: &str, code: &str, width: i64) -> Mutation {
    let values = vec![id.into(), code.into(), width.into()];
    Mutation::new(MutationKind::Insert, "shelves", &["id", "code", "width"], values)
}

fn book(shelf: &str) -> Mutation {
    Mutation::new(MutationKind::Insert, "books", &["id", "n"], vec![shelf.into(), Value::Int64(1)])
}

fn loan(n: i64, shelf: &str) -> Mutation {
    Mutation::new(MutationKind::Insert, "loans", &["n", "shelf"], vec![n.into(), shelf.into()])
}

fn removal(shelf: &str) -> Mutation {
    Mutation::new(MutationKind::Delete, "shelves", &["id"], vec![shelf.into()])
}

async fn refused(db: &Database, mutation: Mutation) -> Error {
    db.apply(vec![mutation]).await.expect_err("the mutation is refused")
}

#[track_caller]
fn assert_names(error: &Error, kind: ErrorKind, table: Option<&str>, column: Option<&str>) {
    assert_eq!((error.kind(), error.table(), error.column()), (kind, table, column), "{error}");
    assert!(!error.is_retryable(), "{error}");
}

pub async fn errors_of_statements_name_table_and_column(db: Arc<Database>) {
    use ErrorKind as K;
    create(&db, &[SHELVES]).await;
    let shelves = Some("shelves");
    let insert = "INSERT INTO shelves (id, code) VALUES ('a', @code)";
    for (sql, code, kind, table, column) in [
        ("SELECT id FROM racks", Value::Null, K::UnknownTable, Some("racks"), None),
        ("SELECT depth FROM shelves", Value::Null, K::UnknownColumn, None, Some("depth")),
        (
            "UPDATE shelves SET depth = 1 WHERE true",
            Value::Null,
            K::UnknownColumn,
            shelves,
            Some("depth"),
        ),
        (insert, Value::Null, K::NotNull, shelves, Some("code")),
        (insert, Value::from("long"), K::OutOfRange, shelves, Some("code")),
        (insert, Value::Bool(true), K::Type, shelves, Some("code")),
        ("SELECT (", Value::Null, K::Syntax, None, None),
    ] {
        let failed = db.session().execute_with(sql, &params(&[("code", code)])).await.map(drop);
        assert_names(&failed.expect_err(sql), kind, table, column);
    }
}

pub async fn errors_of_rows_name_their_table(db: Arc<Database>) {
    use ErrorKind as K;
    create(&db, &[SHELVES, BOOKS, LOANS, CODES]).await;
    // These keys look like table and column names when they appear in an error message. The error
    // must not report them as its table or column.
    let full = "table `a`";
    let lent = "column `b` of table `c`";
    let new = "in table `d`";
    let rows = vec![shelf(full, "f", 1), book(full), shelf(lent, "`l`", 1), loan(1, lent)];
    db.apply(rows).await.expect("the rows fit");
    let update = Mutation { kind: MutationKind::Update, ..shelf(new, "n", 1) };
    for (mutation, kind, table) in [
        (shelf(full, "n", 1), K::AlreadyExists, "shelves"),
        (shelf(new, "`l`", 1), K::AlreadyExists, "shelves"),
        (update, K::NotFound, "shelves"),
        (shelf(new, "n", 0), K::CheckFailed, "shelves"),
        (book(new), K::ParentMissing, "books"),
        (removal(full), K::ChildrenExist, "shelves"),
        (loan(2, new), K::ForeignKey, "loans"),
        (removal(lent), K::ForeignKey, "loans"),
    ] {
        assert_names(&refused(&db, mutation).await, kind, Some(table), None);
    }

    // This key and this table name imitate the wording of the error message.
    let key = "x) of table `loans` has no parent row (x";
    assert_names(&refused(&db, book(key)).await, K::ParentMissing, Some("books"), None);
    let unknown = Mutation { table: "loans` does not exist `x".into(), ..book(new) };
    assert_names(
        &refused(&db, unknown).await,
        K::UnknownTable,
        Some("loans` does not exist `x"),
        None,
    );
}

/// Reads seat 1 and then inserts it. The read makes any wait for the lock happen before the commit
/// begins.
async fn take_seat(txn: Transaction) -> Result<u64, Error> {
    txn.read("seats", &[Value::Int64(1)]).await?;
    txn.execute("INSERT INTO seats (id) VALUES (1)", &params! {}).await
}

pub async fn a_retryable_call_succeeds_later(db: Arc<Database>) {
    create(&db, &["CREATE TABLE seats (id INT64 NOT NULL) PRIMARY KEY (id)"]).await;
    let key: &[Value] = &[Value::Int64(1)];
    // A change of leader frees the older transaction's lock, and aborts it.
    for _ in 0..5 {
        let older = db.begin_transaction(None).await.expect("it begins");
        older.read_to_change("seats", &[key]).await.expect("it gets the lock");
        let hurried = db.transaction().timeout(Duration::from_millis(200));
        let late = hurried.run(take_seat).await;
        if older.commit().await.is_ok() {
            let late = late.expect_err("the lock is not free");
            assert!(late.is_retryable(), "{late}");
            db.run(take_seat).await.expect("the first call has inserted nothing");
            return;
        }
        db.session().execute("DELETE FROM seats WHERE true").await.expect("the seat is free");
    }
    panic!("the older transaction never keeps its lock");
}
