//! The records of change streams, as `Database::watch` returns them.

use crate::universe::{groups, run_script};
use sql::{Code, Database, RowChange, Value};
use std::sync::Arc;
use truetime::Timestamp;

const SHELVES: &str = "
    CREATE TABLE shelves (id INT64, name STRING(9), width INT64 DEFAULT (80)) PRIMARY KEY (id);
    CREATE TABLE jars (id INT64, label STRING(9), made TIMESTAMP) PRIMARY KEY (id, label),
        INTERLEAVE IN PARENT shelves ON DELETE CASCADE,
        ROW DELETION POLICY (OLDER_THAN(made, INTERVAL 1 DAY))";

fn line(change: RowChange<'_>) -> String {
    let list = |values: &mut dyn Iterator<Item = (&str, &Value)>| {
        values.map(|(name, value)| format!("{name}={value}")).collect::<Vec<String>>().join(",")
    };
    let [key, old, new] =
        [list(&mut change.key()), list(&mut change.old_values()), list(&mut change.new_values())];
    format!("{}{} {} {key} [{old}] [{new}]", change.tag(), change.kind().name(), change.table())
}

/// A database with a stream `s`, and a timestamp before its first change.
async fn watched(stream: &str) -> (Arc<Database>, Timestamp) {
    let database = Database::open(groups().1).await.expect("opens");
    run_script(&mut database.session(), &format!("{SHELVES}; CREATE CHANGE STREAM s {stream}"))
        .await;
    let start = now(&database).await;
    (database, start)
}

async fn now(database: &Database) -> Timestamp {
    let now = database.client().now().expect("the clock works").latest();
    database.client().passed(now).await.expect("time passes");
    now
}

async fn changes(database: &Database, after: Timestamp) -> Vec<String> {
    let mut watch =
        database.watch("s").after(after).until(now(database).await).start().await.expect("opens");
    let mut lines = Vec::new();
    while let Some(batch) = watch.next().await.expect("reads") {
        lines.extend(batch.changes().map(line));
    }
    lines
}

#[tokio::test]
async fn a_transaction_has_one_change_for_each_row() {
    let (database, start) = watched("FOR ALL").await;
    let script = "
        INSERT INTO shelves (id, name) VALUES (1, 'a');
        BEGIN;
        INSERT INTO jars (id, label) VALUES (1, 'fig'), (1, 'gone');
        UPDATE shelves SET name = 'b' WHERE TRUE;
        UPDATE shelves SET name = 'c' WHERE TRUE;
        DELETE FROM jars WHERE label = 'gone';
        COMMIT;
        INSERT INTO jars (id, label, made) VALUES (1, 'old', '1960-01-01T00:00:00.000000001Z');
        RENAME TABLE shelves TO racks";
    run_script(&mut database.session(), script).await;
    assert_eq!(database.expire().await.expect("deletes"), 1);
    run_script(&mut database.session(), "DELETE FROM racks WHERE TRUE").await;
    let expected = [
        "INSERT shelves id=1 [] [name=a,width=80]",
        "UPDATE shelves id=1 [name=a] [name=c]",
        "INSERT jars id=1,label=fig [] [made=NULL]",
        "INSERT jars id=1,label=old [] [made=1960-01-01T00:00:00.000000001Z]",
        "RowDeletionPolicyDELETE jars id=1,label=old [made=1960-01-01T00:00:00.000000001Z] []",
        "DELETE racks id=1 [name=c,width=80] []",
        "DELETE jars id=1,label=fig [made=NULL] []",
    ];
    assert_eq!(changes(&database, start).await, expected);
}

#[tokio::test]
async fn options_and_columns_leave_changes_out() {
    let options =
        "value_capture_type = 'NEW_ROW', exclude_insert = true, allow_txn_exclusion = true";
    let (database, start) = watched(&format!("FOR shelves (name) OPTIONS ({options})")).await;
    let script = "INSERT INTO shelves (id) VALUES (1);
        UPDATE shelves SET width = 5 WHERE TRUE;
        UPDATE shelves SET name = 'a' WHERE TRUE";
    run_script(&mut database.session(), script).await;
    let excluded = database.run(|txn| async move {
        txn.exclude_from_change_streams();
        txn.execute("DELETE FROM shelves WHERE TRUE", &sql::Params::new()).await
    });
    assert_eq!(excluded.await.expect("commits").0, 1);
    assert_eq!(changes(&database, start).await, ["UPDATE shelves id=1 [] [name=a]"]);
}

#[tokio::test]
async fn a_reader_needs_its_privileges_its_start_and_its_stream() {
    let (database, start) = watched("FOR ALL").await;
    let owner = &mut database.session();
    let code = async |database: &Database, after| {
        database.watch("s").after(after).start().await.err().map(|error| error.code())
    };
    assert_eq!(code(&database, Timestamp::MIN).await, Some(Code::OutOfRange));
    run_script(owner, "CREATE ROLE r; GRANT SELECT ON CHANGE STREAM s TO ROLE r").await;
    let limited = database.as_role("r").await.expect("it exists");
    assert_eq!(code(&limited, start).await, Some(Code::PermissionDenied));
    run_script(owner, "GRANT EXECUTE ON TABLE FUNCTION READ_s TO ROLE r").await;
    let mut watch = limited.watch("s").start().await.expect("opens");
    let revoke = "REVOKE SELECT ON CHANGE STREAM s FROM ROLE r; REVOKE EXECUTE ON TABLE FUNCTION READ_s FROM ROLE r";
    run_script(owner, revoke).await;
    assert_eq!(watch.next().await.expect_err("the right is gone").code(), Code::PermissionDenied);
    let mut watch = database.watch("s").start().await.expect("opens");
    run_script(owner, "DROP CHANGE STREAM s").await;
    assert_eq!(watch.next().await.expect_err("the stream is gone").code(), Code::UnknownObject);
}
