//! Placement statements, tested on in-memory groups that cannot move keys.
//! `client/tests/all/moves.rs` tests moves with real groups.

use crate::universe::{database, result_text, run_script};
use bytes::Bytes;
use proto::NodeId;
use proto::universe::NodeInfo;
use sql::{Database, Session};
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE Airlines (Carrier STRING(2) NOT NULL) PRIMARY KEY (Carrier);
    CREATE TABLE Flights (Carrier STRING(2) NOT NULL, Flight INT64) PRIMARY KEY (Carrier, Flight),
      INTERLEAVE IN PARENT Airlines ON DELETE CASCADE;
    CREATE TABLE Days (Year INT64 NOT NULL, Day DATE) PRIMARY KEY (Year, Day DESC)";

async fn airlines() -> (Arc<Database>, Session) {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    (database, session)
}

/// Writes the node rows of a cluster, with one node in each zone.
async fn with_zones(database: &Database, zones: &[&str]) {
    let write = |txn: txn::client::ReadWrite| async move {
        for (node, zone) in (1..).zip(zones) {
            let info = NodeInfo {
                node: NodeId(node),
                instance: String::new(),
                address: String::new(),
                zone: (*zone).to_owned(),
                state: Default::default(),
                replaced_by: None,
                host: String::new(),
                clock: String::new(),
            };
            let key = [&sql::CATALOG_PREFIX[..], b"un", &node.to_be_bytes()].concat();
            txn.put(Bytes::from(key), proto::codec::encode(&info).into());
        }
        Ok::<(), proto::Error>(())
    };
    database.client().run(write).await.expect("it commits");
}

macro_rules! assert_answers {
    ($session:expr, $($sql:expr => $answer:expr),+ $(,)?) => {$(
        assert_eq!(result_text(&mut $session, $sql).await, $answer, "{}", $sql);
    )+};
}

#[tokio::test]
async fn placements_are_defined_assigned_and_dropped() {
    let (database, mut s) = airlines().await;
    with_zones(&database, &["a", "b", "c"]).await;
    assert_answers!(s,
        "CREATE PLACEMENT Wide OPTIONS (read_write = 'a, b', witness = 'c', leader_zone = 'a')" => "OK",
        "CREATE PLACEMENT far OPTIONS (read_write = 'c')" => "OK",
        "CREATE PLACEMENT IF NOT EXISTS wide OPTIONS (read_write = 'a')" => "OK",
        "CREATE PLACEMENT wide OPTIONS (read_write = 'a')" =>
            "Schema: placement `wide` already exists; use ALTER PLACEMENT to change it\n  CREATE PLACEMENT wide OPTIONS (read_write = 'a')\n                   ^",
        "CREATE PLACEMENT moon OPTIONS (read_write = 'moon')" =>
            "Schema: unknown zone \"moon\"; this universe has a, b, c\n  CREATE PLACEMENT moon OPTIONS (read_write = 'moon')\n                   ^",
        "ALTER DATABASE SET OPTIONS (placement = 'wide')" => "OK",
        "ALTER TABLE days SET OPTIONS (placement = 'FAR')" => "OK",
        "ALTER DIRECTORY days (2013) SET OPTIONS (placement = 'wide')" => "OK",
        "ALTER DIRECTORY days (2013, '2013-01-31') SET OPTIONS (placement = 'far')" => "OK",
        "ALTER PLACEMENT far SET OPTIONS (read_only = 'a', leader_zone = 'c')" => "OK",
        "SHOW PLACEMENTS" =>
            "far|1 read-only in a, 1 read-write in c, leaders in c|TABLE Days\n\
             far|1 read-only in a, 1 read-write in c, leaders in c|DIRECTORY Days (2013, 2013-01-31)\n\
             wide|1 read-write in a, 1 read-write in b, 1 witness in c, leaders in a|DATABASE\n\
             wide|1 read-write in a, 1 read-write in b, 1 witness in c, leaders in a|DIRECTORY Days (2013)",
        "DROP PLACEMENT far" =>
            "Schema: placement `far` is assigned in several places\n  DROP PLACEMENT far\n                 ^\nHint: SHOW PLACEMENTS lists assignments; ALTER … SET OPTIONS (placement = NULL) removes one",
        "ALTER DATABASE SET OPTIONS (placement = NULL)" => "OK",
        "DROP TABLE days" => "OK",
        "SHOW PLACEMENTS" =>
            "far|1 read-only in a, 1 read-write in c, leaders in c|NULL\n\
             wide|1 read-write in a, 1 read-write in b, 1 witness in c, leaders in a|NULL",
        "DROP PLACEMENT far" => "OK",
        "DROP PLACEMENT far" =>
            "Schema: placement `far` does not exist\n  DROP PLACEMENT far\n                 ^\nHint: SHOW PLACEMENTS lists the placements",
        "DROP PLACEMENT IF EXISTS far" => "OK",
        "ALTER TABLE airlines SET OPTIONS (placement = 'far')" =>
            "Schema: placement `far` does not exist\n  ALTER TABLE airlines SET OPTIONS (placement = 'far')\n                                                ^\nHint: SHOW PLACEMENTS lists the placements; CREATE PLACEMENT adds one",
    );
}

#[tokio::test]
async fn indexes_have_the_placement_of_their_table() {
    let (database, mut s) = airlines().await;
    with_zones(&database, &["a", "b"]).await;
    assert_answers!(s,
        "CREATE PLACEMENT far OPTIONS (read_write = 'b')" => "OK",
        "CREATE INDEX ByFlight ON flights (flight)" => "OK",
        "CREATE INDEX ByDay ON days (day)" => "OK",
        "ALTER TABLE airlines SET OPTIONS (placement = 'far')" => "OK",
        "CREATE INDEX Later ON flights (flight DESC)" => "OK",
        "CREATE INDEX Inside ON flights (carrier, flight DESC), INTERLEAVE IN airlines" => "OK",
        "SHOW PLACEMENTS" =>
            "far|1 read-write in b|TABLE Airlines\n\
             far|1 read-write in b|INDEX ByFlight\n\
             far|1 read-write in b|INDEX Later",
        "DROP INDEX ByFlight" => "OK",
        "ALTER TABLE airlines SET OPTIONS (placement = NULL)" => "OK",
        "SHOW PLACEMENTS" => "far|1 read-write in b|NULL",
        "SHOW RANGES FROM inside" =>
            "Schema: index `inside` is stored with the rows of a table\n  SHOW RANGES FROM inside\n                   ^\nHint: SHOW CREATE TABLE shows the table in which it is interleaved",
    );
}

#[tokio::test]
async fn an_index_gets_its_placement_in_the_commit_that_creates_it() {
    let (database, mut s) = airlines().await;
    with_zones(&database, &["a", "b"]).await;
    let placed = "CREATE PLACEMENT far OPTIONS (read_write = 'b');
        ALTER TABLE days SET OPTIONS (placement = 'far');
        BEGIN; CREATE INDEX Undone ON days (day); ROLLBACK;
        BEGIN; CREATE INDEX Kept ON days (day)";
    run_script(&mut s, placed).await;
    let receipt = s.execute("COMMIT").await.expect("it commits").receipt.expect("a commit");
    assert_answers!(s,
        "SHOW PLACEMENTS" => "far|1 read-write in b|TABLE Days\nfar|1 read-write in b|INDEX Kept",
    );
    let rows = proto::KeyRange::prefix(&proto::root_rows::key(proto::root_rows::ASSIGNED, b""));
    let snapshot =
        database.client().snapshot(txn::client::TimestampBound::Strong).expect("a clock");
    let rows = snapshot.scan_all(&rows).await.expect("readable");
    assert_eq!(rows.iter().map(|row| row.written).max(), Some(receipt.timestamp));
}

/// The name of the placement that applies to a table's rows.
async fn placement_of(main: &Database, database: &str, table: &str) -> Option<String> {
    let catalog = main.databases().open(database).await.expect("it exists").catalog().await;
    let range = catalog.table(table).expect("it exists").range();
    let placements = main.client().placements().await.expect("readable");
    placements.of(&range.start).map(str::to_owned)
}

#[tokio::test]
async fn a_second_database_has_its_own_placements() {
    let (main, mut s) = airlines().await;
    with_zones(&main, &["a", "b"]).await;
    assert_answers!(s,
        "CREATE PLACEMENT far OPTIONS (read_write = 'b')" => "OK",
        "CREATE PLACEMENT near OPTIONS (read_write = 'a')" => "OK",
        "CREATE DATABASE shop LIKE main" => "OK",
        "ALTER DATABASE shop SET OPTIONS (placement = 'far')" => "OK",
        "SHOW PLACEMENTS" => "far|1 read-write in b|another database\nnear|1 read-write in a|NULL",
        "USE shop" => "OK",
        "ALTER TABLE days SET OPTIONS (placement = 'near')" => "OK",
        "SHOW PLACEMENTS" => "far|1 read-write in b|DATABASE\nnear|1 read-write in a|TABLE Days",
    );
    assert_eq!(placement_of(&main, "shop", "airlines").await.as_deref(), Some("far"));
    assert_eq!(placement_of(&main, "shop", "days").await.as_deref(), Some("near"));
    assert_eq!(placement_of(&main, "main", "airlines").await, None);
    assert_eq!(placement_of(&main, "main", "days").await, None);

    // The other databases default to the placement of `main`.
    run_script(&mut s, "USE main; ALTER DATABASE SET OPTIONS (placement = 'near')").await;
    assert_eq!(placement_of(&main, "shop", "airlines").await.as_deref(), Some("far"));
    run_script(&mut s, "ALTER DATABASE shop SET OPTIONS (placement = NULL)").await;
    assert_eq!(placement_of(&main, "shop", "airlines").await.as_deref(), Some("near"));

    // A dropped database's assignments are removed in the background.
    run_script(&mut s, "DROP DATABASE shop").await;
    while main.client().placements().await.expect("readable").assigned.len() > 1 {
        tokio::task::yield_now().await;
    }
    assert_answers!(s, "SHOW PLACEMENTS" => "far|1 read-write in b|NULL\nnear|1 read-write in a|DATABASE");
}

#[tokio::test]
async fn the_universe_keeps_the_longest_retention() {
    let (database, mut s) = airlines().await;
    let counts = async || database.client().retention().await.expect("readable").period_ms / 60_000;
    assert_answers!(s,
        "CREATE DATABASE shop" => "OK",
        "CREATE DATABASE other" => "OK",
        "ALTER DATABASE shop SET OPTIONS (version_retention_period = '3h')" => "OK",
        "SHOW VARIABLE VERSION_RETENTION_PERIOD" => "1h",
    );
    assert_eq!(counts().await, 180);
    assert_answers!(s,
        "ALTER DATABASE SET OPTIONS (version_retention_period = '10m')" => "OK",
        "SHOW VARIABLE VERSION_RETENTION_PERIOD" => "10m",
        "USE other" => "OK",
        "SHOW VARIABLE VERSION_RETENTION_PERIOD" => "10m",
        "USE shop" => "OK",
        "SHOW VARIABLE VERSION_RETENTION_PERIOD" => "3h",
    );
    assert_eq!(counts().await, 180);
    assert_answers!(s, "USE main" => "OK", "DROP DATABASE shop" => "OK");
    assert_eq!(counts().await, 10);
}
