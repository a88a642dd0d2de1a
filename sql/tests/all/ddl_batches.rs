//! `START BATCH DDL`: several schema changes with the effect that they have one by one (J8 to J11).

use crate::universe::{Groups, database, result_text, run_script};
use fuzz::schemas::{self, Wrap};
use sql::catalog::Record;
use sql::{Database, Error, ErrorKind, Prefix, Session};
use sql::{Ddl, finish_batch, run_batch_once};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tables::catalog::store;
use tables::change::Draft;
use txn::client::{Client, ClientConfig, ReadWrite};

async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, "CREATE TABLE old (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)")
        .await;
    run_script(&mut session, "INSERT INTO old VALUES (1, 7), (2, 7)").await;
    session
}

macro_rules! assert_answers {
    ($session:expr, $($sql:expr => $answer:expr),+ $(,)?) => {$(
        let answer = result_text(&mut $session, $sql).await;
        assert!(answer.starts_with($answer), "{}: {answer}", $sql);
    )+};
}

#[tokio::test]
async fn a_batch_runs_or_is_discarded_as_a_whole() {
    let mut s = session().await;
    assert_answers!(s,
        "START BATCH DDL" => "OK",
        "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)" => "OK",
        "CREATE INDEX ByV ON t (v)" => "OK",
        "ALTER TABLE old ADD COLUMN w STRING(5)" => "OK",
        "CREATE INDEX ByW ON old (w)" => "OK",
    );
    assert!(s.in_batch());
    let before = s.last_commit().map(|receipt| receipt.timestamp);
    assert_answers!(s, "RUN BATCH" => "OK", "SHOW TABLES" => "old|id|NULL|NULL\nt|id|NULL|NULL");
    assert_ne!(s.last_commit().map(|receipt| receipt.timestamp), before);
    let indexes = result_text(&mut s, "SHOW INDEXES").await;
    assert_eq!(indexes, "ByW|old|w||NO|NO|public\nByV|t|v||NO|NO|public");
    assert_answers!(s, "START BATCH DDL" => "OK", "DROP INDEX ByW" => "OK", "ABORT BATCH" => "OK");
    assert_eq!(result_text(&mut s, "SHOW INDEXES").await, indexes);
}

#[tokio::test]
async fn an_error_names_the_statement() {
    let mut s = session().await;
    let mut other = s.database().session();
    // Another session creates the table `t` before the batch runs.
    run_script(&mut s, "START BATCH DDL; CREATE INDEX ByV ON old (v); DROP TABLE IF EXISTS x")
        .await;
    run_script(&mut s, "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id)").await;
    run_script(&mut other, "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id)").await;
    assert_answers!(s, "RUN BATCH" => "Schema: statement 3, CREATE TABLE t: table `t` already exists");
    assert_eq!(result_text(&mut s, "SHOW INDEXES").await, "", "no statement has run");
    // The stored rows violate the new UNIQUE index.
    run_script(&mut s, "START BATCH DDL; CREATE TABLE u (id INT64 NOT NULL) PRIMARY KEY (id)")
        .await;
    run_script(&mut s, "CREATE UNIQUE INDEX ByV ON old (v); CREATE INDEX ByV2 ON old (v)").await;
    let refused = result_text(&mut s, "RUN BATCH").await;
    let (message, hint) = refused.split_once("\nHint: ").expect("it has a hint");
    assert!(
        message
            .starts_with("AlreadyExists: statement 2, CREATE INDEX ByV: table `old` has two rows"),
        "{message}"
    );
    assert!(hint.ends_with("only the first of the 3 statements is in effect"), "{hint}");
    assert_eq!(result_text(&mut s, "SHOW INDEXES").await, "", "the third statement has not run");
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM u").await, "0");
}

/// Returns the first batch of these seeds that differs from its statements, in a report that
/// contains `symptom`.
pub async fn first_difference(seeds: Range<u64>, symptom: &str) -> Option<String> {
    let (groups, database) = database().await;
    let clients = AtomicU64::new(2);
    let connect = |wrap: Wrap<'_>| {
        let (clock, placement) = groups.clock_and_placement();
        let client = clients.fetch_add(1, Ordering::Relaxed);
        let config = ClientConfig { client, ..ClientConfig::default() };
        Client::new(wrap(groups.network()), clock, Arc::new(placement), config)
    };
    for seed in seeds {
        let report = match schemas::run(database.databases(), &connect, seed).await {
            Ok(Ok(_)) => continue,
            Ok(Err(failure)) => failure.to_string(),
            Err(error) => format!("seed {seed}: {error}"),
        };
        if report.contains(symptom) {
            return Some(report);
        }
    }
    None
}

#[tokio::test]
async fn random_batches_end_as_their_statements_do_also_after_kills() {
    if let Some(failure) = first_difference(0..24, "").await {
        panic!("{failure}");
    }
}

/// Runs a batch, and returns the number of commits that have written rows.
async fn commits(groups: &Groups, session: &mut Session, statements: &[String]) -> usize {
    run_script(session, &format!("START BATCH DDL; {}", statements.join("; "))).await;
    groups.writes();
    run_script(session, "RUN BATCH").await;
    groups.writes().iter().filter(|writes| writes.iter().sum::<usize>() > 0).count()
}

#[tokio::test]
async fn statements_without_jobs_share_one_change() {
    let (groups, database) = database().await;
    let mut s = database.session();
    let of_table = |n: usize| {
        let other = n.saturating_sub(1);
        [
            format!("CREATE TABLE t{n} (id INT64 NOT NULL, a INT64, b INT64) PRIMARY KEY (id)"),
            format!("CREATE UNIQUE INDEX i{n} ON t{n} (a)"),
            format!("ALTER TABLE t{n} ADD FOREIGN KEY (b) REFERENCES t{other} (a)"),
            format!("ALTER TABLE t{n} ALTER COLUMN a INT64 NOT NULL"),
            format!("CREATE INDEX j{n} ON t{n} (a, b)"),
        ]
    };
    let new: Vec<String> = (0..106).flat_map(of_table).collect();
    assert_eq!((new.len(), commits(&groups, &mut s, &new).await), (530, 1));
    run_script(&mut s, "INSERT INTO t0 (id, a) VALUES (1, 1)").await;
    let columns = [
        "ALTER TABLE t0 ADD COLUMN c INT64 DEFAULT (1)",
        "ALTER TABLE t0 ALTER COLUMN c SET DEFAULT (2)",
        "ALTER TABLE t1 ADD COLUMN c INT64",
    ];
    assert_eq!(commits(&groups, &mut s, &columns.map(str::to_owned)).await, 1);
    run_script(&mut s, "INSERT INTO t0 (id, a) VALUES (2, 2)").await;
    assert_eq!(result_text(&mut s, "SELECT c FROM t0 ORDER BY id").await, "1\n2");
}

#[tokio::test]
async fn a_batch_with_a_name_runs_once_and_is_forgotten_after_a_day() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE t (id INT64 NOT NULL, v INT64) PRIMARY KEY (id)").await;
    run_script(&mut s, "INSERT INTO t VALUES (1, 7), (2, 7)").await;
    let statements = [
        "ALTER TABLE t ADD COLUMN w INT64",
        "CREATE INDEX ByW ON t (w)",
        "CREATE UNIQUE INDEX ByV ON t (v)",
        "ALTER TABLE t ADD COLUMN late INT64",
    ];
    let statements = statements.map(|sql| Ddl::parse(sql, Default::default()).expect("valid"));
    assert!(finish_batch(&database, "late").await.1.is_err(), "no such batch has begun");
    assert!(run_batch_once(&database, "late", &statements).await.1.is_err(), "nor does it later");
    let (commits, first) = run_batch_once(&database, "m", &statements).await;
    assert!(matches!(commits[..], [column, index] if column < index), "{commits:?}");
    let (again, second) = run_batch_once(&database, "m", &statements).await;
    assert_eq!(again, commits);
    assert_eq!(finish_batch(&database, "m").await.0, commits);
    assert_eq!(second.expect_err("it failed").message(), first.expect_err("duplicates").message());

    let rows = groups.rows();
    groups.time.advance(tables::batch::RESULT_KEPT + Duration::from_secs(1));
    // The worker deletes the records of the failed job and of the batch.
    let deleted = async {
        while groups.rows() > rows - 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = database.databases().work() => unreachable!("the worker does not end"),
        () = deleted => {}
    }
    let (_, third) = run_batch_once(&database, "m", &statements).await;
    assert!(third.expect_err("it runs anew").message().ends_with("already has a column `w`"));
}

#[tokio::test]
async fn a_column_that_is_being_computed_cannot_be_used_yet() {
    let (groups, database) = database().await;
    let (mut s, mut other) = (database.session(), database.session());
    run_script(&mut s, "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id); INSERT t VALUES (0)")
        .await;
    groups.hold_scans(true);
    let meanwhile = async {
        while !result_text(&mut other, "SHOW JOBS").await.contains("compute") {
            tokio::task::yield_now().await;
        }
        let refused = "Schema: cannot use column `c` yet";
        assert_answers!(other,
            "CREATE INDEX i ON t (c)" => refused,
            "ALTER TABLE t ADD CHECK (c > 0)" => refused,
            "ALTER TABLE t ADD COLUMN d INT64 AS (c) STORED" => refused,
            "ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES t (c)" => refused,
        );
        groups.hold_scans(false);
    };
    let add = result_text(&mut s, "ALTER TABLE t ADD COLUMN c INT64 AS (DIV(1, id)) STORED");
    assert!(tokio::join!(add, meanwhile).0.starts_with("OutOfRange"));
    assert_eq!(result_text(&mut s, "SELECT * FROM t").await, "0");
}

#[tokio::test]
async fn a_change_that_would_damage_the_catalog_is_refused() {
    let (_, database) = database().await;
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64, v INT64) PRIMARY KEY (id); CREATE INDEX i ON t (v)",
    )
    .await;
    let settings = tables::lease::Settings {
        lease: None,
        spawn: Arc::new(|work| drop(tokio::spawn(work))),
        raise: Arc::new(|_| Box::pin(async { Ok(()) })),
        fill_rows: 1,
        formulas: Arc::new(tables::formula::NoFormulas),
    };
    let schema = tables::lease::Schema::load(database.client(), Prefix::MAIN, settings).await;
    let lose_column = |draft: &mut Draft<'_>| {
        let mut table = draft.tables().next().expect("there is one").clone();
        table.columns.pop();
        draft.set(table);
        Ok(())
    };
    let refused = schema.expect("it loads").change(&lose_column).await.expect_err("it is invalid");
    let message = "the change would damage the catalog: index `i` of table `t` lacks a column";
    assert_eq!((refused.kind(), refused.message()), (ErrorKind::Internal, message));
}

/// Makes a database's only table its own parent, which no repair can undo.
async fn damage(txn: ReadWrite, prefix: Prefix) -> Result<(), Error> {
    let locked = store::lock(&txn, prefix).await?;
    let mut table = locked.timeline.last().table("t")?.definition().clone();
    let on_delete = sql::catalog::OnDelete::Cascade;
    table.parent = Some(sql::catalog::Interleave { parent: table.id, on_delete });
    let key = store::record_key(prefix, table.id);
    txn.put(key, Record::new(None, truetime::Timestamp::MIN, Some(table)).encode().into());
    Ok(())
}

#[tokio::test]
async fn an_invalid_catalog_blocks_only_its_own_statements() {
    let (_, database) = database().await;
    let table = "CREATE TABLE t (id INT64) PRIMARY KEY (id)";
    let script = format!("{table}; CREATE DATABASE bad LIKE main; CREATE DATABASE good LIKE main");
    run_script(&mut database.session(), &script).await;
    let bad = database.databases().open("bad").await.expect("it is whole").prefix();
    let client = database.client().clone();
    for prefix in [Prefix::MAIN, bad] {
        client.run(|txn| damage(txn, prefix)).await.expect("it commits");
    }
    let mut s = Database::open(client).await.expect("`main` opens").session();
    let invalid = "Internal: table `t` is its own ancestor";
    assert_answers!(s,
        "SELECT * FROM t" => invalid,
        "INSERT t VALUES (1)" => invalid,
        "CREATE TABLE u (id INT64) PRIMARY KEY (id)" => invalid,
        "CREATE DATABASE twin LIKE main" => invalid,
        "USE bad" => invalid,
        "USE good" => "OK",
        "INSERT t VALUES (1)" => "(1 rows)",
        "DROP DATABASE bad" => "OK",
        "SHOW DATABASES" => "main",
    );
    assert_eq!(s.database().databases().list().await.expect("readable"), ["main", "good"]);
}
