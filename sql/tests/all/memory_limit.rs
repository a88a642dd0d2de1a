//! The query memory limit.

use crate::universe::{database, result_text, run_script};
use tokio::task::yield_now;

/// A million distinct numbers, which take up 8 MB.
const MANY: &str = "(SELECT a * 1000 + b AS n
    FROM UNNEST(GENERATE_ARRAY(1, 1000)) AS a, UNNEST(GENERATE_ARRAY(1, 1000)) AS b)";
const SMALL: &str = "SELECT n FROM UNNEST([2, 3, 1]) AS n ORDER BY n";

#[tokio::test]
async fn a_large_query_fails_alone_and_names_the_limit() {
    let (_, database) = database().await;
    database.set_query_memory_limit(2 << 20);
    database.databases().query_memory().set_disk_limit(0);
    let (mut one, mut other) = (database.session(), database.session());
    for large in [
        format!("SELECT n FROM {MANY} ORDER BY n"),
        format!("SELECT n, COUNT(*) FROM {MANY} GROUP BY n"),
        format!("SELECT COUNT(*) FROM {MANY} AS l JOIN {MANY} AS r ON l.n = r.n"),
    ] {
        let (refused, small) =
            tokio::join!(result_text(&mut one, &large), result_text(&mut other, SMALL));
        let expected = "Limit: the query exceeds the memory limit of 2 MiB";
        assert!(refused.starts_with(expected), "{large}: {refused:.200}");
        assert_eq!(small, "1\n2\n3");
        while database.databases().query_memory().used() > 0 {
            yield_now().await;
        }
    }
}

#[tokio::test]
async fn spilling_changes_neither_rows_nor_their_order() {
    let (_, database) = database().await;
    let (memory, mut s) = (database.databases().query_memory().clone(), database.session());
    let rows = "(SELECT i, MOD(i * 7919, 20011) AS n, IF(i < 9, NULL, CAST(i AS STRING)) AS s \
                FROM generate_series(1, 30000) AS i)";
    let kinds = "i > 5, i / 3, NUMERIC '1.5', DATE '2020-01-02', TIMESTAMP '2020-01-02', b'x', \
                 JSON '[1]', INTERVAL i MINUTE, [STRUCT(s, CAST(i AS FLOAT32))]";
    for query in [
        format!("SELECT s, {kinds} FROM {rows} WHERE i < 6000 ORDER BY MOD(n, 100) DESC"),
        format!("SELECT n, STRING_AGG(s), SUM(i / 7) FROM {rows} GROUP BY n"),
        format!("SELECT COUNT(DISTINCT s), SUM(DISTINCT n) FROM {rows}"),
        format!("SELECT l.i, r.s FROM {rows} l FULL JOIN {rows} r ON l.i = r.n AND l.n < r.i"),
        format!("SELECT k, r.i FROM UNNEST([1, 5, 1]) k FULL JOIN {rows} r ON k = MOD(r.i, 2)"),
    ] {
        let mut answer = async |bytes, disk_bytes| {
            memory.set_limit(bytes);
            memory.set_disk_limit(disk_bytes);
            result_text(&mut s, &query).await
        };
        let (unlimited, spilled) = (answer(1 << 30, 0).await, answer(4 << 20, 1 << 30).await);
        assert!(spilled == unlimited, "{query}: {spilled:.200}");
        let refused = answer(4 << 20, 1).await;
        assert!(refused.contains("exceeds the disk limit"), "{query}: {refused:.200}");
        assert_eq!(memory.disk_used(), 0);
    }
}

#[tokio::test]
async fn returned_rows_spill_and_keep_their_order() {
    let (_, database) = database().await;
    let (memory, mut s) = (database.databases().query_memory().clone(), database.session());
    run_script(&mut s, "CREATE TABLE t (id INT64, v STRING(MAX)) PRIMARY KEY (id)").await;
    let changes = [
        "INSERT t SELECT i, REPEAT('x', 300) FROM generate_series(1, 20000) AS i",
        "UPDATE t SET v = CONCAT(v, 'y') WHERE TRUE",
        "DELETE t WHERE TRUE",
    ];
    let mut answers = Vec::new();
    for bytes in [1 << 30, 16 << 20] {
        memory.set_limit(bytes);
        for change in changes {
            let returning =
                "THEN RETURN WITH ACTION id, v, v, v, NUMERIC '1.5', [1.5, NULL], JSON '[1]'";
            answers.push(result_text(&mut s, &format!("{change} {returning}")).await);
        }
    }
    for (unlimited, spilled) in answers[..3].iter().zip(&answers[3..]) {
        assert!(unlimited.len() > 16 << 20 && spilled == unlimited, "{spilled:.200}");
    }
    assert_eq!(memory.disk_used(), 0);
}

#[tokio::test]
async fn without_a_disk_writes_count_until_their_transaction_ends() {
    let (_, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE t (id INT64, v STRING(MAX)) PRIMARY KEY (id)").await;
    database.set_query_memory_limit(2 << 20);
    database.databases().query_memory().set_disk_limit(0);
    let insert = |id: usize| format!("INSERT INTO t (id, v) VALUES ({id}, REPEAT('x', 100000))");
    for end in ["ROLLBACK", "COMMIT"] {
        run_script(&mut s, "BEGIN").await;
        let mut count = 0;
        while !result_text(&mut s, &insert(count)).await.contains("the memory limit of 2 MiB") {
            count += 1;
            assert!(count < 30, "3 MB of writes have passed the limit");
        }
        assert!(database.databases().query_memory().used() > 1_500_000);
        assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM t").await, count.to_string());
        run_script(&mut s, end).await;
        assert_eq!(database.databases().query_memory().used(), 0, "after {end}");
    }
}
