//! `TABLESAMPLE` draws a new sample for each query.

use crate::universe::{database, result_text, run_script};

#[tokio::test]
async fn two_samples_differ() {
    let mut s = database().await.1.session();
    let script = "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
        INSERT INTO t SELECT x, MOD(x, 7) FROM UNNEST(GENERATE_ARRAY(1, 1000)) AS x";
    run_script(&mut s, script).await;
    let sample = "SELECT id FROM t TABLESAMPLE RESERVOIR (20 ROWS) ORDER BY id";
    assert_ne!(result_text(&mut s, sample).await, result_text(&mut s, sample).await);
}
