//! The module `ranges` works as it did in 5c79e31.

use crate::{database, run_script};
use datafusion::prelude::{col, lit};
use sql::scan::ranges::{KeySet, is_useful, key_set};
use sql::{Result, Value};

#[tokio::test]
async fn filters_of_a_scan_become_keys() -> Result<()> {
    let (_groups, database) = database().await;
    let schema = "CREATE TABLE trips (seats INT64, id INT64) PRIMARY KEY (id DESC)";
    run_script(&mut database.session(), schema).await;
    let catalog = database.catalog().await;
    let trips = catalog.table("trips")?;
    let on_key = col("id").eq(lit(4_i64));
    let on_other = col("seats").eq(lit(4_i64));
    assert!(is_useful(trips, &on_key));
    assert!(!is_useful(trips, &on_other));
    let key = trips.encode_key(&[Value::Null, Value::Int64(4)])?;
    assert_eq!(key_set(trips, &[on_key]), KeySet::Points(vec![key]));
    assert_eq!(key_set(trips, &[on_other]), KeySet::Ranges(vec![trips.range()]));
    Ok(())
}
