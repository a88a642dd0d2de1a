//! Folders of numbered files.

use client::api::*;
use std::fs;
use std::sync::Arc;

const FIRST: &str = "CREATE TABLE log (id INT64 AUTO_INCREMENT PRIMARY KEY, n INT64);
INSERT INTO log (n) VALUES (1);";
const SUM: &str = "SELECT SUM(n) FROM log";

pub async fn each_statement_is_applied_once(db: Arc<Database>) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).expect(name);
    write("9_log.sql", FIRST);
    write("9_log.down.sql", "DROP TABLE log");
    let second = "INSERT INTO log (n) VALUES (10);\nALTER TABLE log ADD COLUMN m INT64;
        INSERT INTO log (n) VALUES (100);\nUPDATE log SET wrong = 1 WHERE true;";
    write("10_more.sql", second);
    let error = db.migrate(&folder).await.expect_err("the column is unknown");
    assert!(error.message().starts_with("10_more.sql: line 4: "), "{error}");
    assert_eq!(db.query_scalar(SUM).await, Ok(11));

    write("10_more.sql", &second.replace("wrong", "m"));
    assert_eq!(db.migrate(&folder).await, Ok(vec!["10_more.sql".to_owned()]));
    write("9_log.sql", &format!("-- a comment\r\n{FIRST}"));
    assert_eq!(db.migrate(&folder).await, Ok(vec![]));
    assert_eq!(db.query_scalar(SUM).await, Ok(111));

    write("9_log.sql", &FIRST.replace("(1)", "(2)"));
    assert_eq!(db.migrate(&folder).await.map_err(|error| error.code()), Err(Code::Schema));
    write("09_twin.sql", "");
    assert_eq!(db.migrate(&folder).await.map_err(|error| error.code()), Err(Code::InvalidArgument));
}

pub async fn one_of_several_processes_applies_a_file(db: Arc<Database>) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("1.sql"), FIRST).expect("a file");
    let all = futures::future::try_join_all((0..3).map(|_| db.migrate(&folder))).await;
    assert_eq!(all.map(|applied| applied.concat()), Ok(vec!["1.sql".to_owned()]));
    assert_eq!(db.query_scalar(SUM).await, Ok(1));
}

pub async fn a_transaction_of_a_file_is_atomic(db: Arc<Database>) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (rest, is_valid, sum) in [
        ("SELECT 1; SELECT 1 / 0; COMMIT", false, 1),
        ("DROP TABLE log; SELECT 1 / 0; COMMIT", false, 1),
        ("SELECT 1", false, 1),
        (
            "SAVEPOINT a; TRUNCATE log; ROLLBACK TO a; COMMIT; BEGIN; TRUNCATE log; ROLLBACK",
            true,
            2,
        ),
    ] {
        let script = format!("{FIRST} BEGIN; UPDATE log SET n = n + 1 WHERE true; {rest}");
        fs::write(folder.path().join("1.sql"), script).expect("a file");
        assert_eq!(db.migrate(&folder).await.is_ok(), is_valid, "{rest}");
        assert_eq!(db.query_scalar(SUM).await, Ok(sum), "{rest}");
    }
}
