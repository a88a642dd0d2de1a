//! Secondary indexes: queries use them, and dropping them deletes their entries.

use crate::universe::{groups, result_text, run_script};
use sql::{Database, Session};
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE users (
      id INT64 NOT NULL, email STRING(MAX), city STRING(MAX), score FLOAT64, note STRING(MAX),
    ) PRIMARY KEY (id);
    CREATE TABLE orders (id INT64 NOT NULL, n INT64 NOT NULL, item STRING(MAX), units INT64)
      PRIMARY KEY (id, n), INTERLEAVE IN PARENT users ON DELETE CASCADE;
    INSERT INTO users VALUES
      (1, 'ann@x', 'Oslo', 1.5, 'a'), (2, 'bob@x', 'Rome', -0.0, 'b'), (3, NULL, 'Oslo', NULL, 'c'),
      (4, 'dan@x', NULL, 0.0, 'd');
    INSERT INTO orders VALUES (1, 1, 'pen', 5), (1, 2, 'ink', 1), (2, 1, 'pen', 2), (4, 1, NULL, 9)";

async fn shop() -> (Arc<Database>, Session) {
    let database = Database::open(groups().1).await.expect("opens");
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    (database, session)
}

async fn plan(session: &mut Session, sql: &str) -> String {
    let plan = result_text(session, &format!("EXPLAIN {sql}")).await;
    let scan = plan.lines().find(|line| line.contains("TabletScan") || line.contains("PointRead"));
    scan.unwrap_or(&plan).trim().to_owned()
}

#[tokio::test]
async fn queries_use_indexes() {
    let (_, mut s) = shop().await;
    run_script(&mut s, "CREATE INDEX ByCity ON users (city) STORING (score)").await;
    run_script(&mut s, "CREATE UNIQUE NULL_FILTERED INDEX ByEmail ON users (email)").await;
    for (sql, expected) in [
        ("SELECT id, score FROM users WHERE city = 'Oslo'", "index=ByCity, "),
        ("SELECT note FROM users WHERE city = 'Oslo'", "index=ByCity then rows, "),
        ("SELECT id FROM users WHERE city > 'M'", "index=ByCity, "),
        ("SELECT note FROM users WHERE city > 'M'", "index=ByCity then rows, "),
        ("SELECT note FROM users WHERE city BETWEEN 'M' AND 'N'", "index=ByCity then rows, "),
        ("SELECT id FROM users WHERE city = 'Oslo' AND id = 1", "PointRead: table=users, key=(1)"),
        (
            "SELECT score FROM users WHERE city = 'Oslo' AND id > 1",
            "keys=[(Oslo, 2), after (Oslo))",
        ),
        ("SELECT id FROM users WHERE email IS NULL", "table=users, columns"),
        ("SELECT id FROM users u WHERE u.email = 'ann@x'", "index=ByEmail"),
    ] {
        let plan = plan(&mut s, sql).await;
        assert!(plan.contains(expected), "{sql}: {plan}");
    }
    assert_eq!(result_text(&mut s, "SELECT note FROM users WHERE email = 'ann@x'").await, "a");
    assert_eq!(result_text(&mut s, "SELECT note FROM users WHERE email = 'no'").await, "");
    let refused = result_text(&mut s, "SELECT id FROM users@{FORCE_INDEX=ByEmail}").await;
    assert!(refused.contains("index `ByEmail` is NULL_FILTERED"), "{refused}");
    let refused = result_text(&mut s, "SELECT id FROM users@{FORCE_INDEX=ByMail}").await;
    assert!(refused.contains("table `users` has no index `bymail`"), "{refused}");
    let joined =
        "SELECT users.note FROM orders JOIN users@{FORCE_INDEX=ByCity} ON users.id = orders.id
                  WHERE city = 'Rome'";
    assert_eq!(result_text(&mut s, joined).await, "b");
}

#[tokio::test]
async fn dropped_indexes_and_columns_leave_nothing_behind() {
    let (groups, client) = groups();
    let database = Database::open(client).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SCHEMA).await;
    let rows = groups.rows();
    run_script(
        &mut s,
        "CREATE INDEX ByCity ON users (city); CREATE UNIQUE INDEX ByNote ON users (note)",
    )
    .await;
    assert_eq!(groups.rows(), rows + 8);
    let create = result_text(&mut s, "SHOW CREATE TABLE users").await;
    assert!(create.ends_with(
        "PRIMARY KEY (id)\nCREATE INDEX ByCity ON users (city)\nCREATE UNIQUE INDEX ByNote ON users (note)"
    ));
    let refused = result_text(&mut s, "ALTER TABLE users DROP COLUMN city").await;
    assert!(refused.contains("index `ByCity` contains it"), "{refused}");
    run_script(&mut s, "DROP INDEX ByCity; DROP INDEX IF EXISTS ByCity; DROP INDEX ByNote").await;
    assert_eq!(groups.rows(), rows);
    run_script(
        &mut s,
        "ALTER TABLE users DROP COLUMN city; ALTER TABLE users ADD COLUMN city INT64",
    )
    .await;
    assert_eq!(result_text(&mut s, "SELECT * FROM users WHERE id = 1").await, "1|ann@x|1.5|a|NULL");
    run_script(
        &mut s,
        "ALTER TABLE users RENAME COLUMN note TO remark; ALTER TABLE users RENAME TO people",
    )
    .await;
    assert_eq!(result_text(&mut s, "SELECT remark FROM people WHERE id = 1").await, "a");
}
