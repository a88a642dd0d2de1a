//! System tables that show the state of sessions, locks and statistics.

use crate::universe::{database, result_text, run_script, sorted, text};
use proto::keys::Span;
use proto::locks::{Lock, Locks, Wait};
use proto::{KeyRange, TxnId};
use sql::{Params, Session};
use tables::Value;
use truetime::Timestamp;
use txn::client::TimestampBound;

const SCHEMA: &str = "
    CREATE TABLE Labels (Id INT64 NOT NULL, Title STRING(60) NOT NULL, Logo BYTES(MAX)) PRIMARY KEY (Id);
    CREATE TABLE Records (Id INT64 NOT NULL, Nr INT64 NOT NULL, Released TIMESTAMP, Price FLOAT64)
      PRIMARY KEY (Id, Nr DESC), INTERLEAVE IN PARENT Labels ON DELETE CASCADE;
    CREATE UNIQUE NULL_FILTERED INDEX LabelsByTitle ON Labels (Title);
    CREATE INDEX RecordsByDate ON Records (Id, Released DESC) STORING (Price), INTERLEAVE IN Labels;
";

async fn records() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    session
}

macro_rules! assert_answers {
    ($session:expr, $($sql:expr => $answer:expr),+ $(,)?) => {$(
        assert_eq!(result_text(&mut $session, $sql).await, $answer, "{}", $sql);
    )+};
}

#[tokio::test]
async fn every_system_table_has_its_declared_columns() {
    let mut s = records().await;
    let tables = result_text(
        &mut s,
        "SELECT table_schema, table_name FROM information_schema.tables
                              WHERE table_type = 'VIEW'",
    )
    .await;
    assert!(tables.lines().count() > 40, "{tables}");
    for table in tables.lines() {
        let (schema, table) = table.split_once('|').expect("two values");
        let found = s.execute(&format!("SELECT * FROM {schema}.{table}")).await;
        let found = found.unwrap_or_else(|error| unreachable!("{schema}.{table}: {error}"));
        let names: Vec<&str> = found.columns.iter().map(|column| &column.name[..]).collect();
        let declared = format!(
            "SELECT column_name FROM information_schema.columns
            WHERE table_schema = '{schema}' AND table_name = '{table}' ORDER BY ordinal_position"
        );
        assert_eq!(names.join("\n"), result_text(&mut s, &declared).await, "{schema}.{table}");
        found.collect().await.expect("its rows match its columns");
    }
}

#[tokio::test]
async fn a_query_describes_the_schema_of_its_timestamp() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE old (id INT64) PRIMARY KEY (id)").await;
    let before = result_text(&mut s, "SHOW VARIABLE COMMIT_TIMESTAMP").await;
    groups.time.advance(std::time::Duration::from_secs(1));
    run_script(&mut s, "DROP TABLE old; CREATE TABLE new (id INT64) PRIMARY KEY (id)").await;
    let names = "SELECT table_name FROM information_schema.tables WHERE table_schema = ''";
    assert_eq!(result_text(&mut s, names).await, "new");
    run_script(&mut s, &format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {before}'")).await;
    assert_eq!(result_text(&mut s, names).await, "old");
    run_script(&mut s, "SET READ_ONLY_STALENESS = 'STRONG'").await;
    run_script(&mut s, "BEGIN").await;
    assert_eq!(result_text(&mut s, names).await, "new");
}

#[tokio::test]
async fn printed_statements_create_the_same_table() {
    let (_, database) = database().await;
    let mut s = database.session();
    let schema = "
        CREATE TABLE `Order` (`check` INT64 NOT NULL, `Select` STRING(9), date DATE) PRIMARY KEY (`check`);
        CREATE TABLE `Group` (`check` INT64 NOT NULL, `From` INT64) PRIMARY KEY (`check`, `From` DESC),
          INTERLEAVE IN PARENT `Order`;
        CREATE INDEX `By` ON `Group` (`check`, `From`), INTERLEAVE IN `Order`;
        CREATE INDEX `Is` ON `Order` (`Select`) STORING (date);";
    run_script(&mut s, schema).await;
    let printed = result_text(&mut s, "SHOW CREATE TABLE `Order`").await;
    let children = result_text(&mut s, "SHOW CREATE TABLE `group`").await;
    assert!(printed.contains("CREATE TABLE `Order` (\n  `check` INT64 NOT NULL,"), "{printed}");
    run_script(&mut s, "DROP INDEX `By`; DROP INDEX `Is`; DROP TABLE `Group`; DROP TABLE `Order`")
        .await;
    for text in [&printed, &children] {
        for statement in text.replace("\nCREATE", ";\nCREATE").split(';') {
            run_script(&mut s, statement).await;
        }
    }
    assert_eq!(result_text(&mut s, "SHOW CREATE TABLE `Order`").await, printed);
    assert_eq!(sorted(&result_text(&mut s, "SHOW CREATE TABLE `Group`").await), sorted(&children));
}

#[tokio::test]
async fn spanner_sys_shows_running_queries_and_transactions() {
    let (_, database) = database().await;
    let (mut s, mut other) = (database.session(), database.session());
    let queries = "SELECT text, transaction_type FROM spanner_sys.oldest_active_queries";
    let transactions = "SELECT COUNT(*) FROM spanner_sys.active_transactions";
    assert_answers!(s,
        queries => &format!("{queries}|READ_ONLY")[..],
        "SELECT active_count, count_older_than_100s FROM SPANNER_SYS.ACTIVE_QUERIES_SUMMARY" => "1|0",
        transactions => "0",
    );
    run_script(
        &mut other,
        "CREATE TABLE t (id INT64) PRIMARY KEY (id); BEGIN; INSERT INTO t VALUES (1)",
    )
    .await;
    assert_answers!(s, transactions => "1");
    let long = "SELECT id + n FROM t, UNNEST(GENERATE_ARRAY(1, 5000)) AS n";
    let reading = other.execute(long).await.expect("reads");
    assert_answers!(s, "SELECT text, transaction_type FROM spanner_sys.oldest_active_queries LIMIT 1" =>
        &format!("{long}|READ_WRITE")[..]);
    drop(reading);
    run_script(&mut other, "ROLLBACK").await;
    assert_answers!(s, transactions => "0", queries => &format!("{queries}|READ_ONLY")[..]);

    let tagged = database.begin_transaction(None).await.expect("begins");
    tagged.set_tag("order");
    assert_answers!(s, "SELECT transaction_tag FROM spanner_sys.active_transactions" => "order");
    let reads = database.read_only(TimestampBound::Strong).await.expect("begins");
    let reads = reads.with_request_tag(Some("page"));
    let sql = "SELECT request_tag FROM spanner_sys.oldest_active_queries";
    let found = reads.query(sql, &Params::new()).await.expect("reads");
    assert_eq!(text(found).await, Ok("page".to_owned()));
    assert_answers!(s, sql => "NULL");
}

#[tokio::test]
async fn spanner_sys_shows_locks() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE singers (id INT64) PRIMARY KEY (id);
         CREATE TABLE albums (id INT64, nr INT64, title STRING(9)) PRIMARY KEY (id, nr),
           INTERLEAVE IN PARENT singers;
         CREATE INDEX by_title ON albums (title)",
    )
    .await;
    let catalog = database.catalog().await;
    let albums = catalog.table("albums").expect("exists");
    let entries = albums.indexes()[0].path();
    let album = albums.layout().encode(&[2i64, 7].map(Value::from)).expect("short");
    let prefix = |path: &tables::catalog::Path, parts: &[Value]| {
        Span::Range(KeyRange::prefix(&path.layout().encode_prefix(parts)))
    };
    let txn = |seq: u64| TxnId { client: 1, seq };
    let lock = |span: Span, seq: u64, blocked_by: Vec<TxnId>| Lock {
        span,
        txn: txn(seq),
        mode: "shared".into(),
        since: Timestamp::from_micros(1_000_000),
        blocked_by,
    };
    let until = database.client().now().expect("a clock").latest();
    let wait = |waited_us: u64| Wait { until, span: Span::Key(album.clone()), waited_us };
    groups.set_locks(Locks {
        present: vec![
            lock(Span::Key(album.clone()), 1, Vec::new()),
            lock(prefix(albums.path(), &[Value::from(2i64)]), 2, vec![txn(1), txn(3)]),
            lock(prefix(albums.path(), &[]), 3, Vec::new()),
            lock(prefix(entries, &[Value::from("Blue")]), 4, Vec::new()),
            lock(Span::Range(KeyRange::all()), 5, Vec::new()),
        ],
        past: vec![wait(1_000_000), wait(500_000)],
    });
    assert_answers!(s,
        "SELECT row_range_start_key, transaction_id, blocked_by FROM spanner_sys.locks" =>
            "albums(2+)|t1.2|t1.1, t1.3\nalbums(2,7)|t1.1|NULL\nsingers(+)|t1.3|NULL\nby_title(Blue+)|t1.4|NULL",
        "SELECT lock_mode, start_time FROM spanner_sys.locks WHERE transaction_id = 't1.1'" =>
            "shared|1970-01-01T00:00:01.000000Z",
        "SELECT CAST(row_range_start_key AS STRING), lock_wait_seconds FROM spanner_sys.lock_stats_top_hour" =>
            "albums(2,7)|1.5",
        "SELECT sample_lock_requests IS NULL FROM spanner_sys.lock_stats_top_hour" => "true",
        "SELECT total_lock_wait_seconds FROM spanner_sys.lock_stats_total_hour" => "1.5",
    );
}

#[tokio::test]
async fn spanner_sys_shows_sizes() {
    let (_, database) = database().await;
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
         CREATE TABLE c (id INT64, nr INT64) PRIMARY KEY (id, nr), INTERLEAVE IN PARENT t;
         CREATE TABLE empty (id INT64) PRIMARY KEY (id);
         CREATE INDEX by_n ON t (n);
         INSERT INTO t VALUES (1, 7), (2, 7)",
    )
    .await;
    assert_answers!(s,
        "SELECT table_name, used_bytes > 0 FROM spanner_sys.table_sizes_stats_1hour ORDER BY 1" =>
            "by_n|true\nempty|false\nt|true",
        "SELECT COUNT(*) FROM spanner_sys.table_sizes_stats_1hour WHERE interval_end =
           (SELECT MAX(interval_end) FROM spanner_sys.table_sizes_stats_1hour)" => "3",
    );
}

#[tokio::test]
async fn spanner_sys_counts_statements_and_transactions() {
    let (groups, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE t (id INT64) PRIMARY KEY (id)").await;
    groups.abort_next(1);
    run_script(
        &mut s,
        "INSERT INTO t VALUES (1), (2); BEGIN; SELECT id FROM t WHERE id = 1; COMMIT",
    )
    .await;
    assert!(result_text(&mut s, "INSERT INTO t VALUES (1)").await.starts_with("AlreadyExists"));
    assert_answers!(s,
        "SELECT id FROM t WHERE id = 1" => "1",
        "SELECT id FROM t WHERE id < 9 ORDER BY id" => "1\n2",
    );
    // The query uses sums, because the statistics span two intervals if the hour changes during the
    // test. Inserting an existing key takes two attempts, because the first assumes that the key is
    // new and its commit aborts.
    assert_answers!(s,
        "SELECT text, SUM(execution_count), MAX(avg_rows), SUM(all_failed_execution_count),
             SUM(run_in_rw_transaction_execution_count), COUNTIF(text_truncated)
           FROM spanner_sys.query_stats_top_hour WHERE text LIKE '%FROM t %' OR text LIKE '%(1)'
           GROUP BY text ORDER BY text" =>
            "INSERT INTO t VALUES (1)|2|0|1|2|0\nSELECT id FROM t WHERE id < 9 ORDER BY id|1|2|0|0|0\n\
             SELECT id FROM t WHERE id = 1|2|1|0|1|0",
        "SELECT SUM(execution_count) >= 6 FROM spanner_sys.query_stats_total_hour" => "true",
        "SELECT SUM(attempt_count), SUM(commit_attempt_count), SUM(commit_abort_count), SUM(commit_retry_count)
           FROM spanner_sys.txn_stats_total_hour" => "5|4|2|2",
    );
}

#[tokio::test]
async fn spanner_sys_cuts_long_texts() {
    let (_, database) = database().await;
    let mut s = database.session();
    let long = format!("SELECT LENGTH('{}')", "ü".repeat(2_000));
    assert_answers!(s,
        &long => "2000",
        "SELECT text_truncated, LENGTH(text) FROM spanner_sys.query_stats_top_minute" => "true|1000",
    );
}

#[tokio::test]
async fn spanner_sys_shows_only_the_database_of_the_session() {
    let (_, database) = database().await;
    let (mut main, mut shop) = (database.session(), database.session());
    run_script(
        &mut main,
        "CREATE TABLE t (id INT64) PRIMARY KEY (id); CREATE DATABASE shop LIKE main",
    )
    .await;
    run_script(
        &mut shop,
        "USE shop; CREATE TABLE u (id INT64) PRIMARY KEY (id); INSERT INTO t VALUES (1)",
    )
    .await;
    let sizes =
        "SELECT table_name, used_bytes > 0 FROM spanner_sys.table_sizes_stats_1hour ORDER BY 1";
    assert_answers!(main, sizes => "t|false");
    assert_answers!(shop, sizes => "t|true\nu|false");

    let query = "SELECT id FROM t WHERE id = 1";
    assert_answers!(main, query => "");
    assert_answers!(shop, query => "1", query => "1");
    let executions = "SELECT SUM(execution_count), MAX(avg_rows)
        FROM spanner_sys.query_stats_top_hour WHERE text LIKE 'SELECT id FROM t%'";
    assert_answers!(main, executions => "1|0");
    assert_answers!(shop, executions => "2|1");

    let mut writer = database.session();
    run_script(&mut writer, "USE shop; BEGIN; INSERT INTO t VALUES (2)").await;
    let transactions = "SELECT COUNT(*) FROM spanner_sys.active_transactions";
    assert_answers!(main, transactions => "0");
    assert_answers!(shop, transactions => "1");
}
