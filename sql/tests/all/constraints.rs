//! CHECK and FOREIGN KEY, in new tables and in tables that already have rows.

use crate::double::{all, answers, groups, say};
use sql::{Database, Session};

async fn session() -> Session {
    Database::open(groups().1).await.expect("opens").session()
}

#[tokio::test]
async fn rows_keep_checks() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, lo INT64, hi INT64, state STRING(9),
           CONSTRAINT lo_below_hi CHECK (lo < hi), CHECK (state IN ('on', 'off'))) PRIMARY KEY (id);
         INSERT INTO t VALUES (1, 1, 2, 'on'), (2, NULL, 2, NULL)",
    )
    .await;
    for change in [
        "INSERT INTO t VALUES (3, 3, 2, 'on')",
        "INSERT INTO t VALUES (3, 1, 2, 'on'), (4, 2, 2, 'on')",
        "UPDATE t SET lo = 5 WHERE id = 1",
        "UPDATE t SET lo = hi WHERE true",
        "INSERT OR UPDATE INTO t (id, lo) VALUES (2, 9)",
    ] {
        let refused = say(&mut s, change).await;
        assert!(refused.contains("breaks constraint `lo_below_hi`"), "{change}: {refused}");
    }
    let refused = say(&mut s, "INSERT INTO t VALUES (3, 1, 2, 'no')").await;
    assert!(refused.starts_with("CheckFailed: row (3) of table `t`"), "{refused}");
    assert_eq!(say(&mut s, "SELECT COUNT(*) FROM t").await, "2");
}

#[tokio::test]
async fn a_new_check_reads_all_rows() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
         INSERT INTO t VALUES (1, 1), (2, 5);
         ALTER TABLE t ADD CONSTRAINT positive CHECK (n > 0)",
    )
    .await;
    let refused = say(&mut s, "ALTER TABLE t ADD CONSTRAINT small CHECK (n < 5)").await;
    assert!(refused.contains("row (2) of table `t` breaks constraint `small`"), "{refused}");
    all(&mut s, "INSERT INTO t VALUES (3, 9)").await;
    let refused = say(&mut s, "INSERT INTO t VALUES (4, -1)").await;
    assert!(refused.contains("breaks constraint `positive`"), "{refused}");
    all(&mut s, "ALTER TABLE t DROP CONSTRAINT positive; INSERT INTO t VALUES (4, -1)").await;
    let refused = say(&mut s, "ALTER TABLE t DROP CONSTRAINT positive").await;
    assert!(refused.contains("table `t` has no constraint `positive`"), "{refused}");
}

const BOOKS: &str = "
    CREATE TABLE authors (id INT64 NOT NULL, name STRING(9)) PRIMARY KEY (id);
    CREATE TABLE books (id INT64 NOT NULL, author INT64,
      CONSTRAINT by_author FOREIGN KEY (author) REFERENCES authors (id)) PRIMARY KEY (id);
    CREATE TABLE reviews (id INT64 NOT NULL, author INT64,
      FOREIGN KEY (author) REFERENCES authors (id) ON DELETE CASCADE) PRIMARY KEY (id);
    INSERT INTO authors VALUES (1, 'Ann'), (2, 'Bo'), (3, 'Cy');
    INSERT INTO books VALUES (1, 1), (2, NULL);
    INSERT INTO reviews VALUES (1, 1), (2, 2), (3, 2)";

#[tokio::test]
async fn references_lead_to_rows() {
    let mut s = session().await;
    all(&mut s, BOOKS).await;
    for change in ["INSERT INTO books VALUES (3, 9)", "UPDATE books SET author = 9 WHERE id = 1"] {
        let refused = say(&mut s, change).await;
        assert!(refused.contains("(author) = (9)") && refused.contains("`by_author`"), "{refused}");
    }
    let refused = say(&mut s, "DELETE FROM authors WHERE id = 1").await;
    assert!(refused.contains("row (1) of table `books` refers to it"), "{refused}");
    all(&mut s, "DELETE FROM authors WHERE id = 2").await;
    assert_eq!(say(&mut s, "SELECT id FROM reviews").await, "1", "they are deleted too");
    // A transaction may change both the referencing row and the referenced row.
    all(
        &mut s,
        "BEGIN; UPDATE books SET author = 3 WHERE id = 1; DELETE FROM authors WHERE id = 1; COMMIT",
    )
    .await;
    assert_eq!(say(&mut s, "SELECT COUNT(*) FROM reviews").await, "0");
    let refused = say(&mut s, "DROP TABLE authors").await;
    assert!(refused.contains("other tables have foreign keys to it: books, reviews"), "{refused}");
    all(&mut s, "DROP TABLE books; DROP TABLE reviews; DROP TABLE authors").await;
}

#[tokio::test]
async fn rows_can_refer_to_their_own_table() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE staff (id INT64 NOT NULL, boss INT64, FOREIGN KEY (boss) REFERENCES staff (id))
           PRIMARY KEY (id);
         INSERT INTO staff VALUES (3, 2), (2, 1), (1, NULL)",
    )
    .await;
    let refused = say(&mut s, "DELETE FROM staff WHERE id = 1").await;
    assert!(refused.contains("row (2) of table `staff` refers to it"), "{refused}");
    all(&mut s, "DELETE FROM staff WHERE id < 3 AND false; DELETE FROM staff WHERE true").await;
}

#[tokio::test]
async fn a_foreign_key_is_added_to_full_tables() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE users (id INT64 NOT NULL, email STRING(9)) PRIMARY KEY (id);
         CREATE TABLE posts (id INT64 NOT NULL, email STRING(9)) PRIMARY KEY (id);
         INSERT INTO users VALUES (1, 'a'), (2, 'b'), (3, NULL), (4, NULL);
         INSERT INTO posts VALUES (1, 'a'), (2, NULL);
         ALTER TABLE posts ADD CONSTRAINT of_user FOREIGN KEY (email) REFERENCES users (email)",
    )
    .await;
    let refused = say(&mut s, "INSERT INTO posts VALUES (3, 'x')").await;
    assert!(refused.starts_with("ForeignKey"), "{refused}");
    let refused = say(&mut s, "UPDATE users SET email = 'z' WHERE id = 1").await;
    assert!(refused.contains("cannot be changed: row (1) of table `posts`"), "{refused}");
    let refused = say(&mut s, "INSERT INTO users VALUES (5, 'b')").await;
    assert!(refused.starts_with("AlreadyExists"), "referenced values are unique: {refused}");
    all(&mut s, "ALTER TABLE posts DROP CONSTRAINT of_user; INSERT INTO posts VALUES (3, 'x')")
        .await;
    let refused = say(
        &mut s,
        "ALTER TABLE posts ADD CONSTRAINT of_user FOREIGN KEY (email) REFERENCES users (email)",
    )
    .await;
    assert!(refused.contains("(email) = (x)"), "{refused}");
    all(&mut s, "INSERT INTO users VALUES (5, 'b'); DROP TABLE users; DROP TABLE posts").await;
}

#[tokio::test]
async fn a_key_that_is_not_enforced_accepts_stored_rows() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE authors (id INT64) PRIMARY KEY (id);
         CREATE TABLE notes (id INT64, author INT64) PRIMARY KEY (id);
         INSERT INTO notes VALUES (1, 7)",
    )
    .await;
    let add = "ALTER TABLE notes ADD FOREIGN KEY (author) REFERENCES authors (id)";
    assert!(say(&mut s, add).await.contains("7"));
    assert_eq!(say(&mut s, &format!("{add} NOT ENFORCED")).await, "OK");
}

#[tokio::test]
async fn a_violation_names_the_constraint_the_table_and_the_row() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE authors (id INT64 NOT NULL) PRIMARY KEY (id);
         CREATE TABLE books (shelf STRING(1), id INT64, author INT64, editor INT64, isbn INT64,
           CONSTRAINT by_author FOREIGN KEY (author) REFERENCES authors (id)) PRIMARY KEY (shelf, id);
         CREATE UNIQUE INDEX by_isbn ON books (isbn);
         INSERT INTO authors VALUES (1);
         INSERT INTO books VALUES ('a', 1, 1, 1, 10), ('a', 2, 1, 8, 20)",
    )
    .await;
    let wanted = [
        (
            "INSERT INTO books VALUES ('b', 3, 1, 1, 30), ('b', 4, 9, 1, 40)",
            "ForeignKey: row (b, 4) of table `books` has (author) = (9), but the row to which \
             foreign key `by_author` refers does not exist",
        ),
        (
            "ALTER TABLE books ADD CONSTRAINT by_editor FOREIGN KEY (editor) REFERENCES authors (id)",
            "ForeignKey: row (a, 2) of table `books` has (editor) = (8), but the row to which \
             foreign key `by_editor` refers does not exist",
        ),
        (
            "INSERT INTO books VALUES ('b', 3, 1, 1, 20)",
            "AlreadyExists: table `books` has two rows with (isbn) = (20), but index `by_isbn` is \
             UNIQUE; their keys are (a, 2) and (b, 3)",
        ),
        (
            "INSERT INTO books VALUES ('b', 4, 1, 1, 30), ('b', 3, 1, 1, 30)",
            "AlreadyExists: table `books` has two rows with (isbn) = (30), but index `by_isbn` is \
             UNIQUE; their keys are (b, 3) and (b, 4)",
        ),
        (
            "CREATE UNIQUE INDEX one_each ON books (author)",
            "AlreadyExists: table `books` has two rows with (author) = (1), but index `one_each` is \
             UNIQUE; their keys are (a, 1) and (a, 2)",
        ),
        ("SELECT COUNT(*) FROM books", "2"),
    ];
    answers(&mut s, &wanted).await;
}

#[tokio::test]
async fn a_cascade_ends_in_a_cycle() {
    let (groups, client) = groups();
    let mut s = Database::open(client).await.expect("opens").session();
    all(
        &mut s,
        "CREATE TABLE ring (id INT64 NOT NULL, after_id INT64,
           FOREIGN KEY (after_id) REFERENCES ring (id) ON DELETE CASCADE) PRIMARY KEY (id);
         INSERT INTO ring VALUES (1, 2), (2, 3), (3, 1), (4, 3), (5, 5), (6, 7), (7, 6);
         CREATE TABLE a (id INT64 NOT NULL, b INT64) PRIMARY KEY (id);
         CREATE TABLE b (id INT64 NOT NULL, a INT64,
           FOREIGN KEY (a) REFERENCES a (id) ON DELETE CASCADE) PRIMARY KEY (id);
         ALTER TABLE a ADD FOREIGN KEY (b) REFERENCES b (id) ON DELETE CASCADE;
         INSERT INTO a VALUES (1, NULL), (2, NULL), (3, NULL);
         INSERT INTO b VALUES (1, 2), (2, 1), (3, 3);
         UPDATE a SET b = id WHERE true",
    )
    .await;
    let before = groups.rows();
    let wanted = [
        ("DELETE FROM ring WHERE id = 1", "(1 rows)"),
        ("DELETE FROM ring WHERE after_id = 5", "(1 rows)"),
        ("SELECT id FROM ring ORDER BY id", "6\n7"),
        ("DELETE FROM a WHERE id = 1", "(1 rows)"),
        ("SELECT * FROM a", "3|3"),
        ("SELECT * FROM b", "3|3"),
    ];
    answers(&mut s, &wanted).await;
    assert_eq!(before - groups.rows(), 2 * 9, "nine rows, each with its entry");
}

/// A row that is deleted by the cascade does not block the deletion of the rows it references.
#[tokio::test]
async fn no_action_is_judged_after_all_cascades() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE staff (id INT64 NOT NULL, boss INT64, mentor INT64,
           CONSTRAINT has_mentor FOREIGN KEY (mentor) REFERENCES staff (id),
           FOREIGN KEY (boss) REFERENCES staff (id) ON DELETE CASCADE) PRIMARY KEY (id);
         INSERT INTO staff VALUES (1, 3, NULL), (2, 1, NULL), (3, 2, 1), (4, NULL, 3)",
    )
    .await;
    let wanted = [
        (
            "DELETE FROM staff WHERE id = 1",
            "ForeignKey: the row with key (3) cannot be deleted: row (4) of table `staff` refers \
             to it (foreign key `has_mentor`)",
        ),
        ("SELECT COUNT(*) FROM staff", "4"),
        ("UPDATE staff SET mentor = NULL WHERE id = 4", "(1 rows)"),
        ("DELETE FROM staff WHERE id = 1", "(1 rows)"),
        ("SELECT id FROM staff", "4"),
    ];
    answers(&mut s, &wanted).await;
}

#[tokio::test]
async fn an_index_stays_while_another_foreign_key_uses_it() {
    let mut s = session().await;
    all(
        &mut s,
        "CREATE TABLE pairs (a INT64, b INT64) PRIMARY KEY (a, b);
         CREATE TABLE ones (a INT64) PRIMARY KEY (a);
         CREATE TABLE t (id INT64, a INT64, b INT64,
           CONSTRAINT to_pair FOREIGN KEY (a, b) REFERENCES pairs (a, b),
           CONSTRAINT to_one FOREIGN KEY (a) REFERENCES ones (a)) PRIMARY KEY (id);
         INSERT INTO ones VALUES (1);
         INSERT INTO t VALUES (7, 1, NULL);
         ALTER TABLE t DROP CONSTRAINT to_pair",
    )
    .await;
    let refused = say(&mut s, "DELETE FROM ones WHERE a = 1").await;
    assert!(refused.contains("row (7) of table `t` refers to it"), "{refused}");
    all(&mut s, "ALTER TABLE t DROP CONSTRAINT to_one").await;
    assert_eq!(say(&mut s, "SHOW INDEXES").await, "");
}

#[tokio::test]
async fn referring_rows_are_not_looked_up_in_an_index_that_lacks_some() {
    let mut s = session().await;
    let script = "
        CREATE TABLE p (id INT64 NOT NULL) PRIMARY KEY (id);
        CREATE TABLE c (id INT64 NOT NULL, a INT64, b INT64) PRIMARY KEY (id);
        CREATE NULL_FILTERED INDEX filtered ON c (a, b);
        ALTER TABLE c ADD CONSTRAINT known FOREIGN KEY (a) REFERENCES p (id);
        INSERT INTO p (id) VALUES (1);
        INSERT INTO c (id, a) VALUES (7, 1)";
    all(&mut s, script).await;
    answers(&mut s, &[("DELETE FROM p WHERE id = 1", "ForeignKey: the row with key")]).await;
}

#[tokio::test]
async fn columns_without_an_order_cannot_have_an_enforced_foreign_key() {
    let mut s = session().await;
    all(&mut s, "CREATE TABLE t (id INT64, list ARRAY<INT64>, doc JSON) PRIMARY KEY (id)").await;
    for column in ["list", "doc"] {
        let add = format!(
            "ALTER TABLE t ADD CONSTRAINT f FOREIGN KEY ({column}) REFERENCES t ({column})"
        );
        let refused = say(&mut s, &add).await;
        let message = format!("Schema: column `{column}` cannot be part of foreign key `f`");
        assert!(refused.starts_with(&message), "{refused}");
    }
}
