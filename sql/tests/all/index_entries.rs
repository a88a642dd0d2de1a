//! Stored index entries and interleaved rows. Tests how schema changes affect them, how many keys a
//! commit writes for them, and how corruption is detected.

use crate::universe::{
    GROUPS, Groups, assert_answers, data_groups, database, groups, result_text, run_script,
};
use sql::{Database, Session, Value};
use std::sync::Arc;
use tables::verify::Verified;
use txn::client::ReadWrite;

const SCHEMA: &str = "
    CREATE TABLE users (id INT64 NOT NULL, city STRING(MAX), note STRING(MAX)) PRIMARY KEY (id);
    CREATE TABLE orders (id INT64 NOT NULL, n INT64 NOT NULL, item STRING(MAX))
      PRIMARY KEY (id, n), INTERLEAVE IN PARENT users ON DELETE NO ACTION;
    CREATE INDEX ByCity ON users (city);
    CREATE INDEX ByItem ON orders (item);
    INSERT INTO users VALUES (1, 'Oslo', 'a'), (2, 'Rome', 'b'), (3, NULL, 'c');
    INSERT INTO orders VALUES (1, 1, 'pen'), (1, 2, 'ink'), (2, 1, 'pen')";

async fn shop() -> (Arc<Groups>, Arc<Database>, Session) {
    let (groups, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    (groups, database, session)
}

/// Compares an index, named `table.index`, with its table.
async fn verified(database: &Database, index: &str) -> Verified {
    let found = database.verify_indexes(&|_, _| {}).await.expect("readable");
    found.into_iter().find(|(name, _)| name == index).expect("the index is public").1
}

/// Returns the expected verification result for a correct index on a table with `rows` rows.
fn right(rows: u64) -> Verified {
    Verified { rows, entries: rows, ..Verified::default() }
}

#[tokio::test]
async fn alter_index_adds_and_drops_a_stored_column() {
    let (groups, database, mut s) = shop().await;
    let query = "SELECT note FROM users WHERE city = 'Oslo'";
    let check = async |s: &mut Session, path: &str, note: &str| {
        let plan = result_text(s, &format!("EXPLAIN {query}")).await;
        assert!(plan.contains(path), "{plan}");
        assert_eq!(result_text(s, query).await, note);
        assert_eq!(verified(&database, "users.ByCity").await, right(3));
    };
    // The first job pins a snapshot, which creates one more key: the row that stores the retention
    // settings.
    let keys = groups.rows() + 1;
    check(&mut s, "index=ByCity then rows, ", "a").await;

    run_script(&mut s, "ALTER INDEX ByCity ADD STORED COLUMN note").await;
    check(&mut s, "index=ByCity, ", "a").await;
    assert_eq!(groups.rows(), keys, "the former entries are deleted");
    run_script(&mut s, "UPDATE users SET note = 'new' WHERE id = 1").await;
    check(&mut s, "index=ByCity, ", "new").await;
    let refused = result_text(&mut s, "ALTER INDEX ByCity ADD STORED COLUMN note").await;
    assert!(refused.contains("contains column `note` already"), "{refused}");
    let refused = result_text(&mut s, "ALTER TABLE users DROP COLUMN note").await;
    assert!(refused.contains("index `ByCity` contains it"), "{refused}");

    run_script(&mut s, "ALTER INDEX ByCity DROP STORED COLUMN note").await;
    check(&mut s, "index=ByCity then rows, ", "new").await;
    assert_eq!(groups.rows(), keys, "the former entries are deleted");
    let refused = result_text(&mut s, "ALTER INDEX ByCity DROP STORED COLUMN note").await;
    assert!(refused.contains("does not store column `note`"), "{refused}");
    // The next statement in a migration can drop the column.
    run_script(&mut s, "ALTER TABLE users DROP COLUMN note").await;
}

#[tokio::test]
async fn set_on_delete_decides_whether_children_are_deleted() {
    let (_, database, mut s) = shop().await;
    let orders = "SELECT id, n FROM orders ORDER BY id, n";
    let script = [
        ("DELETE FROM users WHERE id = 1", "ChildrenExist: row (1) of table `users` has child"),
        (orders, "1|1\n1|2\n2|1"),
        ("ALTER TABLE orders SET ON DELETE CASCADE", "OK"),
        ("DELETE FROM users WHERE id = 1", "(1 rows)"),
        (orders, "2|1"),
        ("ALTER TABLE orders SET ON DELETE NO ACTION", "OK"),
        ("DELETE FROM users WHERE id = 2", "ChildrenExist: row (2) of table `users` has child"),
        (orders, "2|1"),
        ("ALTER TABLE users SET ON DELETE CASCADE", "Schema: table `users` is not interleaved"),
    ];
    assert_answers(&mut s, &script).await;
    assert_eq!(verified(&database, "orders.ByItem").await, right(1));
}

/// Adds indexes one by one. With n indexes, a commit must write n more keys, all in one group.
async fn each_index_costs_one_key(count: u32, indexes: [&str; 3]) {
    let (groups, client) = data_groups(count);
    let database = Database::open(client).await.expect("opens");
    let mut s = database.session();
    let tables = "
        CREATE TABLE p (k INT64 NOT NULL) PRIMARY KEY (k);
        CREATE TABLE t (k INT64 NOT NULL, id INT64 NOT NULL, a INT64, b INT64, note STRING(MAX))
          PRIMARY KEY (k, id), INTERLEAVE IN PARENT p;
        INSERT INTO p VALUES (1)";
    run_script(&mut s, tables).await;
    for n in 0..=indexes.len() {
        for (statement, keys) in [
            ("INSERT INTO t VALUES (1, 2, 3, 4, 'old')", 1 + n),
            ("UPDATE t SET note = 'in no index' WHERE k = 1 AND id = 2", 1),
            ("DELETE FROM t WHERE k = 1 AND id = 2", 1 + n),
        ] {
            groups.writes();
            run_script(&mut s, statement).await;
            assert_eq!(groups.writes(), [[keys]], "{n} indexes: {statement}");
        }
        if let Some(index) = indexes.get(n) {
            run_script(&mut s, index).await;
        }
    }
}

#[tokio::test]
async fn an_index_in_the_group_of_its_table_costs_one_key() {
    let indexes = [
        "CREATE INDEX ByA ON t (a)",
        "CREATE UNIQUE INDEX ByB ON t (b)",
        "CREATE NULL_FILTERED INDEX Stores ON t (a DESC) STORING (b)",
    ];
    each_index_costs_one_key(1, indexes).await;
}

#[tokio::test]
async fn an_interleaved_index_costs_one_key_and_no_other_group() {
    let indexes = [
        "CREATE INDEX ByA ON t (k, a), INTERLEAVE IN p",
        "CREATE UNIQUE INDEX ByB ON t (k, b), INTERLEAVE IN p",
        "CREATE NULL_FILTERED INDEX Stores ON t (k, a DESC) STORING (b), INTERLEAVE IN p",
    ];
    each_index_costs_one_key(GROUPS, indexes).await;
}

#[tokio::test]
async fn an_index_can_be_interleaved_in_its_own_table() {
    let (_, database, mut s) = shop().await;
    let script = [
        ("CREATE INDEX Notes ON users (id, note), INTERLEAVE IN users", "OK"),
        ("CREATE UNIQUE INDEX Items ON orders (id, n, item), INTERLEAVE IN orders", "OK"),
        ("UPDATE users SET note = 'new' WHERE id = 1", "(1 rows)"),
        ("INSERT INTO orders VALUES (2, 2, 'cup')", "(1 rows)"),
        ("DELETE FROM orders WHERE id = 1 AND n = 1", "(1 rows)"),
        // An index entry is not a child row, so it does not block the deletion.
        ("DELETE FROM users WHERE id = 3", "(1 rows)"),
        ("SELECT id, note FROM users@{FORCE_INDEX=Notes} ORDER BY id", "1|new\n2|b"),
        ("SELECT item FROM orders@{FORCE_INDEX=Items} WHERE id = 2 ORDER BY n", "pen\ncup"),
        ("SELECT item FROM orders@{FORCE_INDEX=_BASE_TABLE} ORDER BY id, n", "ink\npen\ncup"),
    ];
    assert_answers(&mut s, &script).await;
    assert_eq!(verified(&database, "users.Notes").await, right(2));
    assert_eq!(verified(&database, "orders.Items").await, right(3));
    run_script(&mut s, "DROP INDEX Notes").await;
    assert_eq!(verified(&database, "users.ByCity").await, right(2));
}

/// Writes or deletes a user's entry in `ByCity` without touching the table.
async fn damage(database: &Database, id: i64, city: &str, is_written: bool) {
    let catalog = database.catalog().await;
    let users = catalog.table("users").expect("exists");
    let row = [Value::from(id), Value::from(city), Value::Null];
    let entry = users.indexes()[0].entry(users.columns(), &row).expect("the key is short");
    let (key, value) = &entry.expect("the index has all rows");
    let write = |txn: ReadWrite| async move {
        if is_written {
            txn.put(key.clone(), value.clone())
        } else {
            txn.delete(key.clone())
        }
        Ok::<(), proto::Error>(())
    };
    database.client().run(write).await.expect("it commits");
}

#[tokio::test]
async fn verification_reports_missing_and_surplus_entries() {
    let (_, database, _) = shop().await;
    assert_eq!(verified(&database, "users.ByCity").await, right(3));

    damage(&database, 2, "Rome", false).await;
    let found = verified(&database, "users.ByCity").await;
    assert_eq!((found.rows, found.entries, found.differences), (3, 2, 1));
    assert_eq!(found.told, ["row (2) has no entry"]);
    damage(&database, 2, "Rome", true).await;

    damage(&database, 9, "Bonn", true).await;
    damage(&database, 1, "Pisa", true).await;
    let found = verified(&database, "users.ByCity").await;
    assert_eq!((found.rows, found.entries, found.differences), (3, 5, 2));
    let surplus = [
        "entry (Bonn) names row (9), which does not exist",
        "entry (Pisa) names row (1), which has other values",
    ];
    assert_eq!(found.told, surplus);
    assert_eq!(verified(&database, "orders.ByItem").await, right(3));
}

#[tokio::test]
async fn a_cascade_ends_in_a_cycle() {
    let (groups, client) = groups();
    let mut s = Database::open(client).await.expect("opens").session();
    run_script(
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
    let expected = [
        ("DELETE FROM ring WHERE id = 1", "(1 rows)"),
        ("DELETE FROM ring WHERE after_id = 5", "(1 rows)"),
        ("SELECT id FROM ring ORDER BY id", "6\n7"),
        ("DELETE FROM a WHERE id = 1", "(1 rows)"),
        ("SELECT * FROM a", "3|3"),
        ("SELECT * FROM b", "3|3"),
    ];
    assert_answers(&mut s, &expected).await;
    assert_eq!(before - groups.rows(), 2 * 9, "nine rows, each with its entry");
}

#[tokio::test]
async fn no_cascade_drops_a_later_mutation() {
    use sql::MutationKind::{Delete, Insert, InsertOrUpdate, Update};
    let database = Database::open(groups().1).await.expect("opens");
    let script = "CREATE TABLE hives (id INT64) PRIMARY KEY (id);
        CREATE TABLE bees (id INT64, hive INT64,
          FOREIGN KEY (hive) REFERENCES hives (id) ON DELETE CASCADE) PRIMARY KEY (id);
        CREATE TABLE mites (id INT64, bee INT64,
          FOREIGN KEY (bee) REFERENCES bees (id) ON DELETE CASCADE) PRIMARY KEY (id);
        CREATE TABLE wings (id INT64, side INT64) PRIMARY KEY (id, side),
          INTERLEAVE IN PARENT bees ON DELETE CASCADE;
        INSERT INTO hives VALUES (1), (2);
        INSERT INTO bees VALUES (1, 1), (2, 2)";
    run_script(&mut database.session(), script).await;
    let hive = |kind| sql::Mutation::new(kind, "hives", &["id"], vec![1_i64.into()]);
    let row = |kind, table, column, values: [i64; 2]| {
        sql::Mutation::new(kind, table, &["id", column], values.map(Into::into).into())
    };
    for later in [
        row(Insert, "bees", "hive", [3, 1]),
        row(Update, "bees", "hive", [2, 1]),
        row(InsertOrUpdate, "bees", "hive", [1, 1]),
        row(Insert, "mites", "bee", [1, 1]),
        row(Insert, "wings", "side", [1, 0]),
    ] {
        let refused = database.apply(vec![hive(Delete), later.clone()]).await.expect_err("no hive");
        assert_eq!(refused.kind(), sql::ErrorKind::ForeignKey, "{later:?}");
        database.apply(vec![hive(Delete), later, hive(Insert)]).await.expect("the hive is back");
    }
    let moved = [row(Update, "bees", "hive", [2, 1]), row(InsertOrUpdate, "bees", "hive", [2, 2])];
    let earlier = [row(Insert, "mites", "bee", [2, 1]), hive(Delete)];
    database.apply([earlier, moved].concat()).await.expect("no later write is dropped");
    assert_eq!(result_text(&mut database.session(), "SELECT * FROM bees").await, "2|2");
}

#[tokio::test]
async fn a_cascade_counts_only_the_interleaved_rows_that_it_deletes() {
    use sql::MutationKind::{Delete, Insert};
    let database = Database::open(groups().1).await.expect("opens");
    let script = "CREATE TABLE hives (id INT64) PRIMARY KEY (id);
        CREATE TABLE bees (id INT64, hive INT64,
          FOREIGN KEY (hive) REFERENCES hives (id) ON DELETE CASCADE) PRIMARY KEY (id);
        CREATE TABLE trips (id INT64, day INT64, hive INT64,
          FOREIGN KEY (hive) REFERENCES hives (id) ON DELETE CASCADE) PRIMARY KEY (id, day),
          INTERLEAVE IN bees;
        INSERT INTO hives VALUES (1), (2);
        INSERT INTO bees VALUES (1, 1), (2, 2)";
    run_script(&mut database.session(), script).await;
    let delete = |table, id: i64| sql::Mutation::new(Delete, table, &["id"], vec![id.into()]);
    let trip = |values: [i64; 3]| {
        sql::Mutation::new(Insert, "trips", &["id", "day", "hive"], values.map(Into::into).into())
    };
    let outlives_its_bee = vec![delete("hives", 1), trip([2, 5, 1]), delete("bees", 2)];
    let refused = database.apply(outlives_its_bee).await.expect_err("its hive is gone");
    assert_eq!(refused.kind(), sql::ErrorKind::ForeignKey);
    database.apply(vec![delete("hives", 1), trip([1, 5, 2])]).await.expect("only the bee goes");
    assert_eq!(result_text(&mut database.session(), "SELECT * FROM trips").await, "1|5|2");
}
