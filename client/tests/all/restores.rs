//! The pins of backups, and the last step of a restore.

use client::{TimestampBound, Universe};
use std::time::Duration;

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[tokio::test]
async fn a_pin_is_listed_until_it_is_dropped() -> Outcome {
    let folder = tempfile::tempdir()?;
    let universe = Universe::open(folder.path()).await?;
    let database = universe.database().clone();
    let (client, mut session) = (database.client(), database.session());
    let id = client.pin(client.now()?.earliest(), Duration::from_secs(600)).await?.id;
    let listed = session.execute("SHOW BACKUP PINS").await?.collect().await?;
    assert_eq!(Vec::from_iter(listed.iter().map(|row| row[0].to_string())), [id.to_string()]);
    let release = format!("DROP BACKUP PIN {id}");
    session.execute(&release).await?;
    assert!(client.retention().await?.pins.is_empty());
    assert!(session.execute(&release).await.is_err());
    Ok(())
}

#[tokio::test]
async fn a_restore_fails_until_a_taken_name_is_free() -> Outcome {
    let folder = tempfile::tempdir()?;
    let (old, new) = (
        Universe::open(folder.path().join("old")).await?,
        Universe::open(folder.path().join("new")).await?,
    );
    let shop =
        old.databases().create("shop", &["CREATE TABLE t (a INT64) PRIMARY KEY (a)"]).await?;
    let rows =
        &shop.client().snapshot(TimestampBound::Strong)?.scan_all(&shop.prefix().range()).await?;
    let (databases, at) = (new.databases(), shop.client().now()?.latest());
    let load = databases.client().run(|txn| async move {
        rows.iter().for_each(|row| txn.put(row.key.clone(), row.value.clone()));
        Ok::<_, proto::Error>(())
    });
    load.await?;
    databases.create("shop", &[]).await?;
    let error = databases.adopt(at).await.expect_err("the name is taken");
    assert!(error.message().contains("`shop` is not restored"), "{error}");
    databases.drop_database("shop").await?;
    databases.adopt(at).await?;
    assert!(databases.open("shop").await?.catalog().await.table("t").is_ok());
    Ok(())
}
