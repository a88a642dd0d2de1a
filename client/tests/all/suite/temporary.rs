//! Temporary tables.

use client::api::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const TABLES: &str = "
CREATE TABLE kept (id INT64, n INT64) PRIMARY KEY (id);
CREATE CHANGE STREAM everything FOR ALL;";

/// Both tables get the same statements, some of which fail or are rolled back.
pub async fn a_temporary_table_follows_a_stored_one(db: Arc<Database>) {
    db.run_script(TABLES).await.unwrap();
    let mut session = db.session();
    session.exec("CREATE TEMP TABLE own (id INT64, n INT64) PRIMARY KEY (id)").await.unwrap();
    for table in ["kept", "own"] {
        session.exec(format!("CREATE UNIQUE INDEX {table}_n ON {table} (n)")).await.unwrap();
    }
    for step in 0..24_i64 {
        let (id, is_block) = (step * 7 % 10, step % 3 == 0);
        if is_block {
            session.exec("BEGIN").await.unwrap();
        }
        let mut results = BTreeMap::new();
        for table in ["kept", "own"] {
            let change = match step % 4 {
                0 | 1 => format!("INSERT INTO {table} (id, n) VALUES ({id}, {})", step % 9),
                2 => format!("UPDATE {table} SET n = n + 10 WHERE id >= {id}"),
                _ => format!("DELETE FROM {table} WHERE n = {}", step % 5),
            };
            results.insert(table, session.exec(&change).await.map_err(|error| error.code()));
        }
        assert_eq!(results["kept"], results["own"], "step {step}");
        if is_block {
            session.exec(if step % 2 == 0 { "COMMIT" } else { "ROLLBACK" }).await.unwrap();
        }
        let all = |table| format!("SELECT id, n FROM {table} WHERE n >= 0 ORDER BY n DESC");
        let kept: Vec<(i64, i64)> = session.query_all(all("kept")).await.unwrap();
        assert_eq!(session.query_all(all("own")).await, Ok(kept), "step {step}");
    }
    assert_ne!(session.query_scalar("SELECT COUNT(*) FROM own").await, Ok(0));
}

pub async fn only_its_session_has_a_temporary_table(db: Arc<Database>) {
    const CREATE: &str = "CREATE TEMP TABLE own AS SELECT 1 AS n UNION ALL SELECT 2";
    const SUM: &str = "SELECT SUM(n) FROM own";
    let mut session = db.session();
    session.exec(CREATE).await.unwrap();
    let open = session.query_stream::<i64>("SELECT n FROM own").await.unwrap();
    session.exec("UPDATE own SET n = 0 WHERE true").await.unwrap();
    assert_eq!(open.try_collect::<Vec<_>>().await.map(|rows| rows.iter().sum()), Ok(3));
    let code = |result: Result<i64, Error>| result.map_err(|error| error.code());
    assert_eq!(code(session.database().session().query_scalar(SUM).await), Err(Code::UnknownTable));
    assert!(db.exec(CREATE).await.is_err(), "the table would end with the call");
    // No server has a row or a definition, so a kill or a backup finds none.
    let stored = db.client().snapshot(TimestampBound::Strong).unwrap();
    for row in stored.scan_all(&proto::KeyRange::all()).await.unwrap() {
        assert!(!row.value.windows(5).any(|bytes| bytes == b"\"own\""), "{row:?}");
    }
    let keys = proto::KeyRange { start: db.prefix().key(&[0x20]), end: db.prefix().key(&[0x40]) };
    assert_eq!(stored.scan_all(&keys).await.unwrap(), []);
}
