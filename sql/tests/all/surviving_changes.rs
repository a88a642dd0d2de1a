//! A schema change aborts only the transactions that have used what it changes (G31).

use crate::universe::{database, result_text, run_script};

const SCHEMA: &str = "
    ALTER DATABASE SET OPTIONS (snapshot_isolation = true);
    CREATE TABLE own (id INT64, n INT64) PRIMARY KEY (id);
    CREATE TABLE other (id INT64, n INT64) PRIMARY KEY (id);
    CREATE TABLE child (id INT64, n INT64) PRIMARY KEY (id, n),
        INTERLEAVE IN PARENT other ON DELETE CASCADE;
    CREATE TABLE empty (id INT64) PRIMARY KEY (id);
    CREATE VIEW constant SQL SECURITY INVOKER AS SELECT 1 AS n;
    CREATE FUNCTION twice(n INT64) RETURNS INT64 AS (2 * n);
    CREATE SEQUENCE numbers BIT_REVERSED_POSITIVE;
    CREATE ROLE clerk;
    CREATE ROLE guest;
    GRANT SELECT, UPDATE ON TABLE own, other TO ROLE clerk;
    GRANT SELECT ON TABLE own TO ROLE guest;
    INSERT INTO own (id, n) VALUES (1, 0);
    INSERT INTO other (id, n) VALUES (1, 0)";

const WRITE: &str = "UPDATE own SET n = 1 WHERE id = 1";

/// Runs a transaction that writes `own`, with a change between its two scripts. Returns whether it commits.
async fn commits(begin: &str, before: &str, change: &str, after: &str) -> bool {
    let (_, database) = database().await;
    let (mut changer, mut session) = (database.session(), database.session());
    run_script(&mut changer, SCHEMA).await;
    run_script(&mut session, &format!("{begin}; {WRITE}; {before}")).await;
    run_script(&mut changer, change).await;
    let mut answers = Vec::new();
    for statement in [after, "COMMIT"].into_iter().filter(|statement| !statement.is_empty()) {
        answers.push(result_text(&mut session, statement).await);
    }
    let is_aborted = answers.iter().any(|answer| answer.starts_with("Aborted"));
    let stored = result_text(&mut changer, "SELECT n FROM own").await;
    assert_eq!(stored, if is_aborted { "0" } else { "1" }, "{change}: {answers:?}");
    !is_aborted
}

#[tokio::test]
async fn a_change_aborts_the_users_of_what_it_changes() {
    let cases = [
        ("SELECT n FROM other WHERE id = 1", "CREATE INDEX by_n ON other (n)"),
        ("SELECT n FROM other WHERE FALSE", "ALTER TABLE other DROP COLUMN n"),
        ("SELECT * FROM empty LIMIT 0", "DROP TABLE empty"),
        (
            "SELECT n FROM constant",
            "CREATE OR REPLACE VIEW constant SQL SECURITY INVOKER AS SELECT 2 AS n",
        ),
        ("SELECT twice(1)", "DROP FUNCTION twice"),
        ("SELECT GET_NEXT_SEQUENCE_VALUE(SEQUENCE numbers)", "DROP SEQUENCE numbers"),
        ("SELECT COUNT(*) FROM INFORMATION_SCHEMA.TABLES", "DROP TABLE empty"),
    ];
    for begin in ["BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"] {
        for (usage, change) in cases {
            assert!(commits(begin, "", change, "").await, "{begin}: {change}");
            assert!(!commits(begin, usage, change, "").await, "{begin}: {usage}; {change}");
        }
        let child =
            "CREATE TABLE part (id INT64, n INT64) PRIMARY KEY (id, n), INTERLEAVE IN PARENT own";
        assert!(!commits(begin, "", child, "").await, "{begin}");
    }
}

#[tokio::test]
async fn a_change_that_was_undone_has_used_the_tables_that_refer_to_its_own() {
    let change =
        "CREATE TABLE later (id INT64, FOREIGN KEY (id) REFERENCES other (id)) PRIMARY KEY (id)";
    assert!(commits("BEGIN", "SELECT n FROM other", change, "").await);
    let undone = "SAVEPOINT s; DELETE FROM other WHERE id = 1; ROLLBACK TO s";
    assert!(!commits("BEGIN", undone, change, "").await);
    assert!(!commits("BEGIN", undone, "ALTER TABLE child SET ON DELETE NO ACTION", "").await);
    assert!(commits("BEGIN", undone, "DROP TABLE empty", "").await);
}

#[tokio::test]
async fn nextval_uses_its_sequence() {
    let (_, main) = database().await;
    run_script(&mut main.session(), "CREATE DATABASE shop DIALECT POSTGRESQL").await;
    let shop = main.databases().open("shop").await.expect("it exists");
    let (mut changer, mut session) = (shop.session(), shop.session());
    run_script(&mut changer, "CREATE TABLE t (id bigint PRIMARY KEY); CREATE SEQUENCE s").await;
    run_script(&mut session, "BEGIN; INSERT INTO t VALUES (nextval('s'))").await;
    run_script(&mut changer, "DROP SEQUENCE s").await;
    let answer = result_text(&mut session, "COMMIT").await;
    assert!(answer.starts_with("Aborted"), "{answer}");
}

#[tokio::test]
async fn a_transaction_needs_only_the_rights_that_it_had() {
    let begin = "SET ROLE clerk; BEGIN";
    for (change, survives) in [
        ("REVOKE SELECT ON TABLE own FROM ROLE guest", true),
        ("GRANT INSERT ON TABLE own TO ROLE clerk", true),
        ("REVOKE UPDATE ON TABLE own FROM ROLE clerk", false),
    ] {
        assert_eq!(commits(begin, "", change, "").await, survives, "{change}");
    }
}

#[tokio::test]
async fn only_a_transaction_without_a_snapshot_can_use_the_changed_table_afterwards() {
    let (change, usage) =
        ("CREATE UNIQUE INDEX by_n ON other (n)", "UPDATE other SET n = 5 WHERE id = 1");
    let read = "SELECT n FROM own";
    assert!(commits("BEGIN", read, change, usage).await);
    assert!(!commits("BEGIN ISOLATION LEVEL REPEATABLE READ", read, change, usage).await);
}
