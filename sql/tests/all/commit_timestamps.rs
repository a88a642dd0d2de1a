//! Values that get the commit timestamp of their transaction.

use crate::universe::{database, result_text, run_script};
use sql::Session;

const TABLE: &str = "CREATE TABLE posts (
      id INT64 NOT NULL,
      text STRING(MAX),
      at TIMESTAMP OPTIONS (allow_commit_timestamp = true),
      changed TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP()) ON UPDATE (PENDING_COMMIT_TIMESTAMP())
        OPTIONS (allow_commit_timestamp = true),
      plain TIMESTAMP
    ) PRIMARY KEY (id);
    CREATE INDEX by_text ON posts (text) STORING (at);";

async fn posts() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, TABLE).await;
    session
}

async fn committed(session: &mut Session) -> String {
    let at = result_text(session, "SHOW VARIABLE COMMIT_TIMESTAMP").await;
    result_text(session, &format!("SELECT TIMESTAMP '{at}'")).await
}

#[tokio::test]
async fn rows_and_entries_get_the_commit_timestamp() {
    let mut s = posts().await;
    run_script(&mut s, "INSERT INTO posts (id, text, at) VALUES (1, 'a', PENDING_COMMIT_TIMESTAMP()), (2, 'b', NULL)")
        .await;
    let first = committed(&mut s).await;
    assert_eq!(
        result_text(&mut s, "SELECT id, at, changed FROM posts ORDER BY id").await,
        format!("1|{first}|{first}\n2|NULL|{first}")
    );
    let by_index = "SELECT at FROM posts@{FORCE_INDEX=by_text} WHERE text = 'a'";
    assert_eq!(result_text(&mut s, by_index).await, first);
    run_script(&mut s, "UPDATE posts SET text = 'c' WHERE id = 1").await;
    let second = committed(&mut s).await;
    assert_ne!(first, second);
    assert_eq!(
        result_text(&mut s, "SELECT at, changed FROM posts WHERE id = 1").await,
        format!("{first}|{second}")
    );
    run_script(&mut s, "UPDATE posts SET at = PENDING_COMMIT_TIMESTAMP() WHERE true").await;
    let third = committed(&mut s).await;
    assert_eq!(
        result_text(&mut s, "SELECT DISTINCT at, changed FROM posts").await,
        format!("{third}|{third}")
    );
}

#[tokio::test]
async fn a_transaction_cannot_read_its_own_timestamp() {
    let mut s = posts().await;
    run_script(&mut s, "BEGIN; INSERT INTO posts (id, text) VALUES (1, 'a')").await;
    let refused =
        "Unsupported: the commit timestamp of this transaction cannot be read before the commit";
    for query in ["SELECT changed FROM posts WHERE id = 1", "SELECT MAX(changed) FROM posts"] {
        assert_eq!(result_text(&mut s, query).await, refused, "{query}");
    }
    assert_eq!(result_text(&mut s, "SELECT text FROM posts").await, "a");
    run_script(&mut s, "UPDATE posts SET text = 'b' WHERE id = 1; COMMIT").await;
    let at = committed(&mut s).await;
    assert_eq!(result_text(&mut s, "SELECT text, changed FROM posts").await, format!("b|{at}"));
}

const EVENTS: &str = "CREATE TABLE users (id INT64 NOT NULL) PRIMARY KEY (id);
    CREATE TABLE events (
      id INT64 NOT NULL,
      at TIMESTAMP NOT NULL OPTIONS (allow_commit_timestamp = true),
      n INT64 NOT NULL,
      text STRING(MAX)
    ) PRIMARY KEY (id, at DESC, n), INTERLEAVE IN PARENT users ON DELETE CASCADE;
    CREATE INDEX by_time ON events (at) STORING (text);
    INSERT INTO users (id) VALUES (1), (2)";

#[tokio::test]
async fn keys_get_the_commit_timestamp() {
    // These groups divide keys by a hash, which the commit timestamp would change.
    let database = sql::Database::open(crate::universe::data_groups(1).1).await.expect("it opens");
    let mut s = database.session();
    run_script(&mut s, EVENTS).await;
    let insert = "INSERT INTO events (id, at, n, text) VALUES (1, PENDING_COMMIT_TIMESTAMP(), ";
    run_script(&mut s, &format!("{insert} 1, 'a'), (1, PENDING_COMMIT_TIMESTAMP(), 2, 'b')")).await;
    let first = committed(&mut s).await;
    run_script(&mut s, &format!("{insert} 1, 'c')")).await;
    let second = committed(&mut s).await;
    let rows = format!("{first}|1|a\n{first}|2|b\n{second}|1|c");
    for path in ["_BASE_TABLE", "by_time"] {
        let query = format!("SELECT at, n, text FROM events@{{FORCE_INDEX={path}}} ORDER BY at, n");
        assert_eq!(result_text(&mut s, &query).await, rows, "{path}");
    }
    let one =
        format!("SELECT text FROM events WHERE id = 1 AND at = TIMESTAMP '{first}' AND n = 2");
    assert_eq!(result_text(&mut s, &one).await, "b");
    let of = format!("DELETE FROM events WHERE at = TIMESTAMP '{first}'");
    assert_eq!(result_text(&mut s, &of).await, "(2 rows)");
    let left = "SELECT text FROM events@{FORCE_INDEX=by_time}";
    assert_eq!(result_text(&mut s, left).await, "c");
}
