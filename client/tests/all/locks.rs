//! Tests which statements of two transactions wait for each other (X17, X19).

use client::api::Queries;
use client::{Database, Error, Scripts, Universe};
use futures::future::Either;
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE posts (
      id INT64, title STRING(9), score INT64, doubled INT64 AS (score * 2) STORED, topic INT64,
    ) PRIMARY KEY (id);
    CREATE INDEX by_topic ON posts (topic) STORING (title);
    CREATE TABLE notes (id INT64, n INT64, body STRING(9)) PRIMARY KEY (id, n),
      INTERLEAVE IN PARENT posts ON DELETE CASCADE;
    CREATE TABLE votes (v INT64, post INT64, FOREIGN KEY (post) REFERENCES posts (id))
      PRIMARY KEY (v);
    INSERT INTO posts (id, title, score, topic) VALUES (1, 'a', 0, 5), (2, 'b', 0, 5);
    INSERT INTO notes (id, n, body) VALUES (1, 1, 'x');
";
const SCORE: &str = "UPDATE posts SET score = 1 WHERE id = 1";
const NEW_NOTE: &str = "INSERT INTO notes (id, n) VALUES (1, 2)";
const NEW_VOTE: &str = "INSERT INTO votes (v, post) VALUES (1, 1)";
const DELETE: &str = "DELETE FROM posts WHERE id = 1";

/// Whether `second` cannot commit while an older transaction that has run `first` is open.
async fn waits(db: &Arc<Database>, first: &str, second: &str) -> Result<bool, Error> {
    let mut older = db.session();
    older.execute("BEGIN").await?;
    older.execute(first).await?.collect().await?;
    let mut younger = db.session();
    let change = std::pin::pin!(younger.execute(second));
    let blocked = std::pin::pin!(async {
        let waiting = "SELECT 1 FROM spanner_sys.locks WHERE blocked_by IS NOT NULL";
        while db.query_all::<(i64,)>(waiting).await?.is_empty() {}
        Ok::<(), Error>(())
    });
    match futures::future::select(change, blocked).await {
        Either::Left((done, _)) => done.map(|_| false),
        Either::Right((seen, _)) => seen.map(|()| true),
    }
}

#[track_caller]
fn assert_waits(expected: bool, pairs: &[(&'static str, &'static str)]) {
    for (first, second) in pairs {
        let run = Universe::simulated(1).run(|universe| async move {
            let db = universe.database();
            db.run_script(SCHEMA).await?;
            waits(&db, first, second).await
        });
        assert_eq!(run.unwrap().value.unwrap(), expected, "{first}; {second}");
    }
}

#[test]
fn statements_that_need_different_data_do_not_wait() {
    assert_waits(
        false,
        &[
            ("SELECT title FROM posts WHERE id = 1", SCORE),
            ("SELECT COUNT(*) FROM posts", SCORE),
            ("SELECT title FROM posts WHERE topic = 5", SCORE),
            (NEW_NOTE, SCORE),
            (NEW_VOTE, SCORE),
            ("SELECT * FROM posts", NEW_NOTE),
            ("SELECT * FROM notes", SCORE),
            (SCORE, NEW_NOTE),
            (SCORE, NEW_VOTE),
        ],
    );
}

#[test]
fn statements_that_need_the_same_data_wait() {
    assert_waits(
        true,
        &[
            ("SELECT score FROM posts WHERE id = 1", SCORE),
            ("SELECT title FROM posts WHERE score = 0", SCORE),
            ("SELECT doubled FROM posts WHERE id = 1", SCORE),
            ("SELECT title FROM posts WHERE id = 1 FOR UPDATE", SCORE),
            ("UPDATE posts SET title = 'c' WHERE id = 1", SCORE),
            ("SELECT COUNT(*) FROM posts", "INSERT INTO posts (id) VALUES (3)"),
            (
                "SELECT title FROM posts WHERE topic = 5",
                "UPDATE posts SET title = 'c' WHERE id = 1",
            ),
            ("SELECT body FROM notes", DELETE),
            (NEW_NOTE, DELETE),
            (NEW_VOTE, DELETE),
        ],
    );
}

#[test]
fn the_list_of_locks_names_their_columns() {
    let run = Universe::simulated(1).run(|universe| async move {
        let db = universe.database();
        db.run_script(SCHEMA).await?;
        let mut open = db.session();
        open.execute("BEGIN").await?;
        open.execute("SELECT title FROM posts WHERE id = 2").await?.collect().await?;
        open.execute("UPDATE notes SET body = 'y' WHERE id = 1 AND n = 1").await?;
        let locks = "SELECT row_range_start_key || ' ' || lock_mode || ' ' || locked_columns
                     FROM spanner_sys.locks ORDER BY 1";
        db.query_all::<(String,)>(locks).await
    });
    let locks: Vec<String> = run.unwrap().value.unwrap().into_iter().map(|(lock,)| lock).collect();
    assert_eq!(locks, ["notes(1,1) exclusive body", "posts(2) shared _exists, title"]);
}
