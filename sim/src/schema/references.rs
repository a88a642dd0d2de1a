//! Processes write rows that reference another table, and delete rows from that table. The foreign
//! key is dropped and re-added while they run.

use super::process::Process;
use super::{Notes, SchemaScenario, SharedNotes, shown};
use crate::options::Options;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::Key;
use rand::RngExt;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::{OnDelete, Phase, Table};
use tables::change::{Change, ColumnDefinition, CreateTable, NewForeignKey, TableChange};
use tables::databases::MAIN;
use tables::lease::Schema;
use tables::write::{Mutation, MutationKind, Writer};
use tables::{Error, Prefix, Result, Type, Value, jobs};
use truetime::SeededRng;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound};

const AUTHORS: &str = "authors";
const BOOKS: &str = "books";
const KEY: &str = "by_author";
/// The number of past timestamps at which the tables are compared.
const LOOKS: usize = 12;
/// The maximum number of attempts to complete the schema change jobs at the end.
const TRIES_MAX: u32 = 100;

/// The scenario with a foreign key between two tables.
pub(super) struct References {
    authors: u32,
    commits: Arc<Mutex<Vec<Timestamp>>>,
}

impl References {
    pub fn new(options: &Options) -> References {
        References { authors: options.keys.clamp(2, 6), commits: Arc::default() }
    }
}

fn create(name: &str, columns: &[&str]) -> CreateTable {
    let column = |name: &&str| ColumnDefinition::new(name, Type::Int64, *name == "id");
    CreateTable {
        name: name.into(),
        if_not_exists: true,
        columns: columns.iter().map(column).collect(),
        primary_key: Some(vec![("id".into(), false)]),
        ..CreateTable::default()
    }
}

fn foreign_key(cascades: bool) -> NewForeignKey {
    NewForeignKey {
        name: Some(KEY.into()),
        columns: vec!["author".into()],
        table: AUTHORS.into(),
        referenced: Vec::new(),
        on_delete: if cascades { OnDelete::Cascade } else { OnDelete::NoAction },
        is_enforced: true,
    }
}

impl SchemaScenario for References {
    fn open<'a>(&'a self, process: &'a Process) -> BoxFuture<'a, Result<()>> {
        async move {
            let books = CreateTable {
                foreign_keys: vec![foreign_key(false)],
                ..create(BOOKS, &["id", "author"])
            };
            let tables = [create(AUTHORS, &["id"]), books].map(Change::CreateTable);
            let (_, schema) = process.databases.open(MAIN).await?;
            schema.apply(&tables.map(Into::into)).await.map(drop)
        }
        .boxed()
    }

    fn work(&self, process: Process, _: SharedNotes) -> BoxFuture<'static, ()> {
        if process.number() == 1 {
            change(process).boxed()
        } else {
            write(process, self.authors, self.commits.clone()).boxed()
        }
    }

    fn judge(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        judge(process, self.commits.clone(), notes).boxed()
    }

    fn cuts(&self) -> Vec<Key> {
        (2..6u32).map(|id| Prefix::MAIN.key(&id.to_be_bytes())).collect()
    }
}

/// Drops the foreign key and adds it again. Adding the key fails if rows violate it.
async fn change(mut process: Process) {
    for turn in 0..process.options.operations / 2 {
        process.think().await;
        let change = match turn % 2 {
            0 => TableChange::DropConstraint { name: KEY.into() },
            _ => TableChange::AddForeignKey(foreign_key(process.rng.random_bool(0.5))),
        };
        let statement =
            Change::AlterTable { name: BOOKS.into(), change, clauses: Default::default() };
        let done = process.risk(|_, databases| async move {
            let (_, schema) = databases.open(MAIN).await?;
            schema.apply(&[statement]).await.map(drop)
        });
        let _: Option<Result<()>> = done.await;
    }
}

async fn write(mut process: Process, authors: u32, commits: Arc<Mutex<Vec<Timestamp>>>) {
    for _ in 0..process.options.operations {
        process.think().await;
        let mutation = mutation(&mut process.rng, authors);
        let done = process.risk(|client, databases| async move {
            let (_, schema) = databases.open(MAIN).await?;
            apply(&client, &schema, &mutation).await
        });
        // Many writes violate the foreign key and are rejected.
        if let Some(Ok(at)) = done.await {
            commits.lock().push(at);
        }
    }
}

fn mutation(rng: &mut SeededRng, authors: u32) -> Mutation {
    let author = Value::Int64(i64::from(rng.random_range(0..authors)));
    let book = Value::Int64(rng.random_range(0..i64::from(3 * authors)));
    match rng.random_range(0..10) {
        0..=2 => Mutation::new(MutationKind::InsertOrUpdate, AUTHORS, &["id"], vec![author]),
        3..=4 => Mutation::new(MutationKind::Delete, AUTHORS, &["id"], vec![author]),
        5..=6 => Mutation::new(MutationKind::Delete, BOOKS, &["id"], vec![book]),
        _ => {
            let values = vec![book, author];
            Mutation::new(MutationKind::InsertOrUpdate, BOOKS, &["id", "author"], values)
        }
    }
}

fn apply<'a>(
    client: &'a Client,
    schema: &'a Arc<Schema>,
    change: &'a Mutation,
) -> BoxFuture<'a, Result<Timestamp>> {
    let attempt = move |txn: ReadWrite| async move {
        let pin = schema.enter().await?;
        let mut writer = Writer::new(&txn, pin.catalog()).with(schema);
        writer.apply(std::slice::from_ref(change)).await?;
        writer.finish().await?;
        pin.bind(&txn).await
    };
    async move { Ok(client.run(attempt).await?.1.timestamp) }.boxed()
}

async fn judge(mut process: Process, commits: Arc<Mutex<Vec<Timestamp>>>, notes: SharedNotes) {
    if let Err(error) = complete(&mut process).await {
        return notes.lock().violate("jobs_end", "J5", error.to_string());
    }
    let commits = std::mem::take(&mut *commits.lock());
    notes.lock().committed += commits.len();
    let mut looks = vec![None];
    for _ in 0..LOOKS.min(commits.len()) {
        looks.push(Some(commits[process.rng.random_range(0..commits.len())]));
    }
    for at in looks {
        if let Err(error) = compare(&process, at, &notes).await {
            notes.lock().violate("references", "W8", error.to_string());
        }
    }
}

/// Completes all schema change jobs.
async fn complete(process: &mut Process) -> Result<()> {
    let (_, schema) = process.databases.open(MAIN).await?;
    for _ in 0..TRIES_MAX {
        // Ignore errors, because the next attempt resumes the jobs.
        let _ = schema.work().await;
        // Another task may have announced that a job has finished. The announcement takes effect
        // after one schema lease, so wait for it.
        process.client.passed(schema.last().since).await?;
        if jobs::needed(&*schema.newest().await).is_empty() {
            return Ok(());
        }
        process.think().await;
    }
    Err(Error::internal("some jobs do not end"))
}

/// Checks that each book references an existing author at timestamp `at`, provided that the foreign
/// key is public at that timestamp. `None` means now.
async fn compare(process: &Process, at: Option<Timestamp>, notes: &Mutex<Notes>) -> Result<()> {
    let bound = at.map_or(TimestampBound::Strong, TimestampBound::ReadTimestamp);
    let snapshot = process.client.snapshot(bound)?;
    let (_, schema) = process.databases.open(MAIN).await?;
    let catalog = schema.fresh_at(&snapshot).await?;
    let authors = catalog.table(AUTHORS)?;
    let books = catalog.table(BOOKS)?;
    let mut keys = books.definition().foreign_keys.iter();
    if !keys.any(|key| key.phase == Phase::Public) {
        return Ok(());
    }
    let known: BTreeSet<i64> = column(&snapshot, authors, 0).await?;
    let used: BTreeSet<i64> = column(&snapshot, books, 1).await?;
    notes.lock().checked += 1;
    match used.difference(&known).next() {
        None => Ok(()),
        Some(author) => {
            let at = shown(snapshot.timestamp());
            Err(Error::internal(format!(
                "at {at} a book refers to author {author}, who is missing"
            )))
        }
    }
}

/// Returns the distinct values in a column.
async fn column(snapshot: &Snapshot, table: &Table, index: usize) -> Result<BTreeSet<i64>> {
    let mut values = BTreeSet::new();
    for row in snapshot.scan_all(&table.range()).await? {
        if let Some(row) = table.decode(&row.key, &row.value)?
            && let Value::Int64(value) = row[index]
        {
            values.insert(value);
        }
    }
    Ok(values)
}
