//! E1: catalog rows keep the encodings of every published level. E7: a table that needs a higher
//! level for writing is read-only.

#[path = "../../../tests/levels/samples.rs"]
mod samples;

use crate::universe::{assert_answers, groups, run_script};
use proto::codec;
use samples::Words;
use sql::catalog::Phase;
use sql::catalog::stored::v1::Descriptor;
use sql::{Database, Error, Prefix};
use tables::catalog::store;
use tables::change::{Change, Draft};
use truetime::Timestamp;
use txn::client::ReadWrite;

#[test]
fn catalog_rows_of_level_1_keep_their_bytes() {
    let mut words = Words::of(&[include_str!("../../../tests/levels/1/words/catalog.txt")]);
    words.check::<u32>("NextId");
    words.check::<Descriptor>("Table");
    words.end();
}

/// Marks a table as needing a higher level for writing, as a newer program would.
async fn add_newer_feature(txn: ReadWrite, table: &str) -> Result<(), Error> {
    let locked = store::lock(&txn, Prefix::MAIN).await?;
    let catalog = locked.timeline.last();
    let id = catalog.table(table)?.id();
    let mut record = (*locked.stored.records[&id]).clone();
    record.needs.write = proto::level::NEWEST + 1;
    record.unknown.insert("triggers".into(), true.into());
    let mut changes = Draft::new(catalog, locked.stored.head.next_id).finish(Timestamp::MIN);
    changes.records.insert(id, Some(record));
    locked.write(&txn, &changes);
    Ok(())
}

#[tokio::test]
async fn a_table_with_a_feature_of_a_newer_program_can_only_be_read() {
    let (_groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let tables = "
        CREATE TABLE p (a INT64 NOT NULL) PRIMARY KEY (a);
        CREATE TABLE c (a INT64 NOT NULL, b INT64 NOT NULL, n INT64) PRIMARY KEY (a, b),
            INTERLEAVE IN PARENT p ON DELETE CASCADE;
        INSERT INTO p (a) VALUES (1), (2);
        INSERT INTO c (a, b, n) VALUES (1, 1, 7);";
    run_script(&mut database.session(), tables).await;
    client.run(|txn| add_newer_feature(txn, "c")).await.expect("commits");

    let database = Database::open(client).await.expect("opens again");
    let refused = "Unsupported: table `c` has a feature of a newer program";
    let expected = [
        ("INSERT INTO c (a, b) VALUES (1, 2)", refused),
        ("INSERT OR UPDATE INTO c (a, b, n) VALUES (1, 1, 8)", refused),
        ("UPDATE c SET n = 8 WHERE true", refused),
        ("DELETE FROM c WHERE true", refused),
        ("DELETE FROM p WHERE a = 1", refused),
        ("ALTER TABLE c ADD COLUMN m INT64", refused),
        ("DROP TABLE c", refused),
        ("DELETE FROM p WHERE a = 2", "(1 rows)"),
        ("SELECT * FROM c", "1|1|7"),
    ];
    assert_answers(&mut database.session(), &expected).await;
}

/// Puts a table's indexes back into the phase in which a job fills them.
async fn begin_filling(txn: ReadWrite, table: &str) -> Result<(), Error> {
    let locked = store::lock(&txn, Prefix::MAIN).await?;
    let catalog = locked.timeline.last();
    let mut definition = catalog.table(table)?.definition().clone();
    definition.indexes.iter_mut().for_each(|index| index.phase = Phase::Building);
    let mut draft = Draft::new(catalog, locked.stored.head.next_id);
    draft.set(definition);
    locked.write(&txn, &draft.finish(Timestamp::MIN));
    Ok(())
}

#[tokio::test]
async fn the_record_of_such_a_table_is_not_rewritten_on_the_side() {
    let (_groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let tables = "
        CREATE TABLE p (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
        CREATE TABLE q (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
        CREATE INDEX by_code ON q (code);
        CREATE TABLE c (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
        ALTER TABLE c ADD CONSTRAINT coded FOREIGN KEY (code) REFERENCES p (code)";
    run_script(&mut database.session(), tables).await;
    client.run(|txn| begin_filling(txn, "q")).await.expect("commits");
    client.run(|txn| add_newer_feature(txn, "p")).await.expect("commits");
    client.run(|txn| add_newer_feature(txn, "q")).await.expect("commits");

    let database = Database::open(client).await.expect("opens again");
    let job = tables::jobs::needed(&*database.catalog().await).remove(0);
    let cancel = format!("CANCEL JOB {}", job.id());
    let refused = "Unsupported: table `q` has a feature of a newer program";
    let expected = [
        (&cancel[..], refused),
        ("ALTER TABLE c ADD CONSTRAINT other FOREIGN KEY (code) REFERENCES q (code)", refused),
        ("ALTER TABLE c DROP CONSTRAINT coded", "OK"),
        ("INSERT INTO p (id) VALUES (1)", "Unsupported: table `p` has a feature"),
        ("INSERT INTO q (id) VALUES (1)", refused),
    ];
    assert_answers(&mut database.session(), &expected).await;
}

#[tokio::test]
async fn a_statement_that_is_refused_for_such_a_table_leaves_nothing_in_the_draft() {
    let (_groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let tables = "
        CREATE TABLE p (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
        CREATE TABLE c (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
        ALTER TABLE c ADD CONSTRAINT coded FOREIGN KEY (id) REFERENCES p (code)";
    run_script(&mut database.session(), tables).await;
    client.run(|txn| add_newer_feature(txn, "c")).await.expect("commits");

    let database = Database::open(client).await.expect("opens again");
    let mut draft = Draft::plan(database.catalog().await);
    let statement = Change::DropTable { name: "c".into(), if_exists: false };
    let refused = draft.apply(&statement).expect_err("the table can only be read");
    assert!(refused.message().contains("a feature of a newer program"), "{refused}");
    assert!(draft.is_empty(), "the index of `p` is released");
}

/// Gives table `t` volatile expressions, which older programs accepted.
async fn make_volatile(txn: ReadWrite) -> Result<(), Error> {
    let locked = store::lock(&txn, Prefix::MAIN).await?;
    let catalog = locked.timeline.last();
    let mut definition = catalog.table("t")?.definition().clone();
    definition.columns[1].generated.as_mut().expect("is generated").text = "GENERATE_UUID()".into();
    definition.checks[0].formula.text = "id < UNIX_DATE(CURRENT_DATE())".into();
    let mut draft = Draft::new(catalog, locked.stored.head.next_id);
    draft.set(definition);
    locked.write(&txn, &draft.finish(Timestamp::MIN));
    Ok(())
}

#[tokio::test]
async fn a_stored_table_with_volatile_expressions_can_be_written_and_altered() {
    let (_groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let table =
        "CREATE TABLE t (id INT64, u STRING(36) AS ('x') STORED, CHECK (id < 9)) PRIMARY KEY (id)";
    run_script(&mut database.session(), table).await;
    client.run(make_volatile).await.expect("commits");

    let database = Database::open(client).await.expect("opens again");
    let expected = [
        ("ALTER TABLE t ADD COLUMN n INT64", "OK"),
        ("ALTER TABLE t ALTER COLUMN u STRING(40) AS (GENERATE_UUID()) STORED", "OK"),
        ("INSERT t (id) VALUES (10) THEN RETURN LENGTH(u)", "36"),
    ];
    assert_answers(&mut database.session(), &expected).await;
}
