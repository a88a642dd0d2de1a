//! Large tables that are dropped or truncated, and catalogs with many tables (Z12 to Z15).

use client::{TimestampBound, Universe};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[tokio::test]
async fn truncate_deletes_no_rows_and_spares_other_transactions() -> Outcome {
    let folder = tempfile::tempdir()?;
    let universe = Universe::open(folder.path()).await?;
    let databases = universe.databases();
    let shop = databases.create_postgres("shop").await?;
    let [mut admin, mut reader, mut other] = [(); 3].map(|()| shop.session());
    admin.execute("CREATE TABLE big (id int PRIMARY KEY, code int UNIQUE)").await?;
    admin.execute("CREATE TABLE small (id int PRIMARY KEY)").await?;
    admin.execute("INSERT INTO big SELECT n, n FROM generate_series(1, 8200) n").await?;
    admin.execute("MOVE TABLE big TO GROUP 2").await?;
    let (client, old) = (shop.client(), shop.catalog().await.table("big")?.range());
    let stored = async || client.snapshot(TimestampBound::Strong)?.scan_all(&old).await;
    let before = shop.read_only(TimestampBound::Strong).await?;
    for (session, statement) in [
        (&mut reader, "INSERT INTO small SELECT id FROM big WHERE code = 7"),
        (&mut other, "INSERT INTO small VALUES (1)"),
    ] {
        session.execute("BEGIN").await?;
        session.execute(statement).await?;
    }

    let mut late = shop.session();
    late.execute("BEGIN").await?;
    late.execute("INSERT INTO small VALUES (2)").await?;
    admin.execute("CREATE TABLE newer (id int PRIMARY KEY)").await?;
    late.execute("INSERT INTO newer VALUES (2)").await?;

    admin.execute("TRUNCATE big, newer").await?;
    assert!(late.execute("COMMIT").await.is_err_and(|error| error.is_retryable()));
    let new = shop.catalog().await.table("big")?.range();
    assert_eq!(client.placement().group_of(&new.start), proto::GroupId(2));
    other.execute("INSERT INTO big VALUES (7, 7)").await?;
    other.execute("COMMIT").await?;

    let pin = client.pin(before.timestamp(), Duration::from_secs(600)).await?;
    client.set_retention(Duration::from_secs(1)).await?;
    client.passed(client.now()?.latest().plus_micros(1_000_000)).await?;
    databases.stored().clear_retired().await?;
    assert_eq!(stored().await?.len(), 8_200, "the pin keeps the rows");
    client.unpin(pin).await?;
    databases.stored().clear_retired().await?;
    client.set_retention(Duration::from_secs(3_600)).await?;
    assert!(stored().await?.is_empty());
    assert!(reader.execute("COMMIT").await.is_err_and(|error| error.is_retryable()));
    assert_eq!(admin.execute("SELECT * FROM big, small").await?.collect().await?.len(), 1);
    Ok(())
}

#[tokio::test]
async fn a_change_shares_the_other_tables_and_equals_a_whole_load() -> Outcome {
    let folder = tempfile::tempdir()?;
    let universe = Universe::open(folder.path()).await?;
    let tables = Vec::from_iter(
        (0..20).map(|n| format!("CREATE TABLE t{n} (a INT64, b INT64) PRIMARY KEY (a)")),
    );
    let tables = Vec::from_iter(tables.iter().map(String::as_str));
    let shop = universe.databases().create("shop", &tables).await?;
    let mut session = shop.session();
    session
        .execute("CREATE SEQUENCE first OPTIONS (sequence_kind = 'bit_reversed_positive')")
        .await?;
    let unchanged = shop.catalog().await.table("t19")?.clone();
    for statement in [
        "CREATE TABLE child (a INT64, c INT64) PRIMARY KEY (a, c), INTERLEAVE IN PARENT t0",
        "ALTER TABLE t1 ADD CONSTRAINT up FOREIGN KEY (b) REFERENCES t0 (b)",
        "RENAME TABLE t0 TO spare, t2 TO t0, spare TO t2",
        "CREATE VIEW seen SQL SECURITY INVOKER AS SELECT t3.a FROM t3",
        "DROP VIEW seen",
        "DROP TABLE t1",
        "DROP TABLE child",
    ] {
        session.execute(statement).await?;
        let snapshot = shop.client().snapshot(TimestampBound::Strong)?;
        let whole = tables::catalog::store::load(&snapshot, shop.prefix()).await?;
        let advanced = shop.catalog().await;
        assert_eq!(format!("{advanced:?}"), format!("{:?}", whole.last()), "{statement}");
        assert!(Arc::ptr_eq(advanced.table("t19")?, &unchanged), "{statement}");
    }
    Ok(())
}

#[tokio::test]
async fn a_stored_marker_leads_to_its_clear() -> Outcome {
    let folder = tempfile::tempdir()?;
    let packed = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/levels/7/retired.tar.gz");
    assert!(Command::new("tar").args(["xzf", packed, "-C"]).arg(folder.path()).status()?.success());
    let universe = Universe::open(folder.path().join("retired")).await?;
    let databases = universe.databases();
    let shop = databases.open("shop").await?;
    shop.client().set_retention(Duration::from_secs(60)).await?;
    databases.stored().clear_retired().await?;
    let stored =
        shop.client().snapshot(TimestampBound::Strong)?.scan_all(&shop.prefix().range()).await?;
    assert_eq!(stored.len(), 4, "the head, the table, one row and its entry");
    let found = shop.session().execute("SELECT id FROM t WHERE code = 2").await?.collect().await?;
    assert_eq!(found, [[1_i64.into()]]);
    Ok(())
}
