//! Processes create databases, write rows to them, copy them, and drop them. There are only a few
//! key prefixes, so the prefixes of dropped databases get reused. Each row contains its database's
//! name. A copy's name starts with the original's name, and its rows contain the original's name.

use super::process::Process;
use super::{SchemaScenario, SharedNotes};
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use proto::Key;
use rand::RngExt;
use std::sync::Arc;
use std::time::Duration;
use tables::change::{Change, ColumnDefinition, CreateTable};
use tables::databases::MAIN;
use tables::lease::Schema;
use tables::write::{Mutation, MutationKind, Writer};
use tables::{Error, Prefix, Result, Type, Value};
use txn::client::{Client, ReadWrite, TimestampBound};

const TABLE: &str = "t";
const ROWS: i64 = 4;

/// The scenario with several databases.
pub(super) struct Databases;

impl SchemaScenario for Databases {
    fn open<'a>(&'a self, process: &'a Process) -> BoxFuture<'a, Result<()>> {
        async move {
            if process.has_large_tables() {
                process.client.set_retention(Duration::from_secs(1)).await?;
            }
            process.databases.list().await.map(drop)
        }
        .boxed()
    }

    fn work(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        work(process, notes).boxed()
    }

    fn judge(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        async move {
            while process.client.set_retention(Duration::from_secs(3_600)).await.is_err() {
                crate::keepers::await_bound(&process.client).await;
            }
            if let Err(error) = check_all(&process.client, &process.databases, &notes).await {
                notes.lock().violate("foreign_rows", "D1", error.to_string());
            }
        }
        .boxed()
    }

    fn cuts(&self) -> Vec<Key> {
        (0..6).map(|bits| Prefix::from_bits(bits).range().start).collect()
    }
}

async fn work(mut process: Process, notes: SharedNotes) {
    for turn in 0..process.options.operations {
        process.think().await;
        let name = format!("d{}_{turn}", process.number());
        let action = process.rng.random_range(0..10);
        let index = process.rng.random_range(0..100);
        let id = process.rng.random_range(0..ROWS);
        let is_large = process.has_large_tables();
        let done = process.risk(|client, databases| async move {
            if action < 3 {
                return databases.create(&name, &[table()]).await.map(drop);
            }
            if action == 6 {
                if is_large {
                    databases.clear_retired().await?;
                }
                return databases.clear().await;
            }
            let all = databases.list().await?;
            let named = &all[index % all.len()];
            match action {
                _ if named.name == MAIN => Ok(()),
                3 => databases.drop_database(&named.name).await,
                4 => {
                    // Drop the database twice concurrently. Two workers then delete its rows, and
                    // one of them may be slow.
                    let drop_it = || databases.drop_database(&named.name);
                    let (one, other) = join(drop_it(), drop_it()).await;
                    one.or(other)
                }
                5 => {
                    let at = client.snapshot(TimestampBound::Strong)?.timestamp();
                    let copy = format!("{}-{name}", owner(&named.name));
                    databases.copy(&named.name, at, &[copy], &|_| ()).await.map(drop)
                }
                _ => {
                    let (_, schema) = databases.open(&named.name).await?;
                    if is_large && action == 7 {
                        for id in 1..ROWS {
                            insert(&client, &schema, id, owner(&named.name)).await?;
                        }
                        super::retired::truncate(&schema, TABLE).await?;
                    }
                    insert(&client, &schema, id, owner(&named.name)).await
                }
            }
        });
        // An error is not a violation, because another process may have dropped the database.
        if let Some(Ok(())) = done.await {
            notes.lock().committed += 1;
        }
    }
}

/// Returns the name that a database's rows must contain. This is the database's own name or, for a
/// copy, the original's name.
fn owner(database: &str) -> &str {
    database.split('-').next().unwrap_or(database)
}

fn table() -> Change {
    let column = |name: &str, data_type| ColumnDefinition::new(name, data_type, true);
    Change::CreateTable(CreateTable {
        name: TABLE.into(),
        columns: vec![column("id", Type::Int64), column("owner", Type::String(None))],
        primary_key: Some(vec![("id".into(), false)]),
        ..CreateTable::default()
    })
}

fn insert<'a>(
    client: &'a Client,
    schema: &'a Arc<Schema>,
    id: i64,
    owner: &'a str,
) -> BoxFuture<'a, Result<()>> {
    let attempt = move |txn: ReadWrite| async move {
        let pin = schema.enter().await?;
        let catalog = pin.catalog().clone();
        let values = vec![Value::Int64(id), Value::from(owner)];
        let row = Mutation::new(MutationKind::InsertOrUpdate, TABLE, &["id", "owner"], values);
        let mut writer = Writer::new(&txn, &catalog);
        writer.apply(&[row]).await?;
        writer.finish().await?;
        pin.bind(&txn).await
    };
    async move { client.run(attempt).await.map(drop) }.boxed()
}

/// Checks that every row contains its database's name. Rows in a copy contain the original's name.
async fn check_all(
    client: &Client,
    databases: &tables::databases::Databases,
    notes: &SharedNotes,
) -> Result<()> {
    for named in databases.list().await? {
        let opened = databases.open(&named.name).await;
        // A background task may have completed a drop since the list was read.
        if opened.is_err() && databases.list().await?.iter().all(|now| now.name != named.name) {
            continue;
        }
        let (_, schema) = opened?;
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        // If the database has no catalog, it is being dropped.
        let Ok(catalog) = schema.fresh_at(&snapshot).await else { continue };
        let Some(table) = catalog.find(TABLE) else { continue };
        for row in snapshot.scan_all(&table.range()).await? {
            let row = table.decode(&row.key, &row.value)?.unwrap_or_default();
            if row.get(1) != Some(&Value::from(owner(&named.name))) {
                let message = format!("database {} has the row {row:?}", named.name);
                return Err(Error::internal(message));
            }
        }
        notes.lock().checked += 1;
    }
    Ok(())
}
