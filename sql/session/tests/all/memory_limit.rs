//! The query memory limit.

use crate::fake_groups::{database, result_text, run_script};
use tokio::task::yield_now;

/// A million distinct numbers, which take up 8 MB.
const MANY: &str = "(SELECT a * 1000 + b AS n
    FROM UNNEST(GENERATE_ARRAY(1, 1000)) AS a, UNNEST(GENERATE_ARRAY(1, 1000)) AS b)";
const SMALL: &str = "SELECT n FROM UNNEST([2, 3, 1]) AS n ORDER BY n";

#[tokio::test]
async fn a_large_query_fails_alone_and_names_the_limit() {
    let (_, database) = database().await;
    database.set_query_memory_limit(2 << 20);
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
        while database.query_memory_used() > 0 {
            yield_now().await;
        }
    }
}

#[tokio::test]
async fn writes_count_until_their_transaction_ends() {
    let (_, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE t (id INT64, v STRING(MAX)) PRIMARY KEY (id)").await;
    database.set_query_memory_limit(2 << 20);
    let insert = |id: usize| format!("INSERT INTO t (id, v) VALUES ({id}, REPEAT('x', 100000))");
    for end in ["ROLLBACK", "COMMIT"] {
        run_script(&mut s, "BEGIN").await;
        let mut count = 0;
        while !result_text(&mut s, &insert(count)).await.contains("the memory limit of 2 MiB") {
            count += 1;
            assert!(count < 30, "3 MB of writes have passed the limit");
        }
        assert!(database.query_memory_used() > 1_500_000);
        assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM t").await, count.to_string());
        run_script(&mut s, end).await;
        assert_eq!(database.query_memory_used(), 0, "after {end}");
    }
}
