//! Query profiles: the statistics for each step of a plan.

use crate::universe::{database, run_script, text};
use sql::{ErrorKind, params};
use txn::client::TimestampBound;

#[tokio::test]
async fn a_profile_has_the_figures_of_the_only_run() {
    let (_, database) = database().await;
    let script = "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
                  INSERT INTO t (id, n) VALUES (1, 10), (2, 20), (3, 30);";
    run_script(&mut database.session(), script).await;
    let snapshot = database.read_only(TimestampBound::Strong).await.expect("it begins");
    let none = params(&[]);
    for (query, answer, scanned, step) in [
        ("SELECT SUM(n) FROM t", "60", 3, "  TabletScan: table=t, "),
        ("SELECT n FROM t WHERE id = 2", "20", 1, "PointRead: table=t, "),
    ] {
        let before = database.rows_read();
        let result = snapshot.profile(query, &none).await.expect("valid");
        let profile = result.profile().expect("it was asked for");
        assert_eq!(text(result).await.expect("rows"), answer);
        assert_eq!(database.rows_read() - before, scanned as u64);
        let steps = profile.steps();
        let scan = steps.last().expect("a step");
        assert!(scan.line.contains(step), "{steps:?}");
        assert_eq!((steps[0].rows, scan.rows), (Some(1), Some(scanned)), "{steps:?}");
        assert!(scan.latency.is_some() && scan.compute.is_some(), "{steps:?}");
        let plain = snapshot.query(query, &none).await.expect("valid");
        assert!(plain.profile().is_none());
        assert_eq!(text(plain).await.expect("rows"), answer);
    }
    let change = snapshot.profile("DELETE FROM t WHERE TRUE", &none).await;
    assert_eq!(change.expect_err("no query").kind(), ErrorKind::Unsupported);
}
