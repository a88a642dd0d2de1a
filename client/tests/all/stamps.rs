//! Values that contain the commit timestamp (C3) need level 3. An embedded universe can be raised
//! to this level while it is open, and keeps the level after a restart (E2 to E4).

use client::Universe;
use proto::{Error, Key, Value};

/// Writes a value that is replaced by the commit timestamp. Returns whether the stored value is the
/// commit timestamp.
async fn write(universe: &Universe) -> Result<bool, Error> {
    let key = Key::from_static(b"\x7fstamped");
    let client = universe.client();
    let txn = client.begin()?;
    txn.put_stamped(key.clone(), vec![0; 8].into(), vec![0]);
    let at = txn.commit().await?.timestamp;
    let stored = client.begin()?.get(&key).await?;
    Ok(stored == Some(Value::copy_from_slice(&at.micros().to_le_bytes())))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_universe_is_raised_before_it_stores_stamps() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let universe = Universe::open(dir.path()).await.expect("it opens");
    let Err(Error::FailedPrecondition(why)) = write(&universe).await else {
        panic!("the universe has level 1");
    };
    assert!(why.contains("needs level 3, and the universe has level 1"), "{why}");
    universe.databases().raise(3).await.expect("the folder can be written");
    assert_eq!(write(&universe).await, Ok(true));
    universe.close();

    let universe = Universe::open(dir.path()).await.expect("it opens again");
    universe.databases().raise(2).await.expect("a lower level has no effect");
    assert_eq!(write(&universe).await, Ok(true));
    // A backup made by a newer program may need a level that this program cannot read.
    let refused = universe.databases().raise(99).await.expect_err("no program reads it");
    assert!(refused.message().contains("needs level 99"), "{refused}");
    universe.close();
    Universe::open(dir.path()).await.expect("the folder has its former level").close();
}
