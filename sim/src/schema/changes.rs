//! Some processes write rows to one table while others create and drop its indexes and columns.

use super::process::Process;
use super::{Notes, SchemaScenario, SharedNotes, shown};
use crate::options::Options;
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use parking_lot::Mutex;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use rand::RngExt;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::catalog::Catalog;
use tables::change::{Change, ColumnDefinition, CreateIndex, CreateTable, TableChange};
use tables::databases::MAIN;
use tables::lease::Schema;
use tables::verify::verify;
use tables::write::{EncodedRow, Mutation, MutationKind, NewRows, RowEncoder, Writer};
use tables::{Error, Prefix, Result, Type, Value, jobs};
use truetime::SeededRng;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

const TABLE: &str = "t";
/// A table that no schema change touches. Every fourth seed has it.
const SPARED: &str = "u";
/// The maximum number of commits to check against the schema in force at their timestamps.
const COMPARED_MAX: usize = 40;
/// The number of past timestamps at which indexes are compared with the table.
const LOOKS: usize = 6;
/// The maximum number of attempts to complete the schema change jobs at the end of a run.
const TRIES_MAX: u32 = 100;

/// The timestamp of each acknowledged commit, with the schema that the commit used.
type Commits = Arc<Mutex<Vec<(Timestamp, Arc<Catalog>)>>>;

/// The scenario that changes one table's schema.
pub(super) struct Changes {
    rows: u32,
    commits: Commits,
}

impl Changes {
    pub fn new(options: &Options) -> Changes {
        Changes { rows: options.keys.max(2), commits: Commits::default() }
    }
}

fn has_spared(process: &Process) -> bool {
    process.seed() % 4 == 3
}

fn column(name: &str, not_null: bool) -> ColumnDefinition {
    ColumnDefinition::new(name, Type::Int64, not_null)
}

impl SchemaScenario for Changes {
    fn open<'a>(&'a self, process: &'a Process) -> BoxFuture<'a, Result<()>> {
        async move {
            let table = CreateTable {
                name: TABLE.into(),
                if_not_exists: true,
                columns: vec![column("id", true), column("a", false), column("b", false)],
                primary_key: Some(vec![("id".into(), false)]),
                ..CreateTable::default()
            };
            let (_, schema) = process.databases.open(MAIN).await?;
            let spared = CreateTable { name: SPARED.into(), ..table.clone() };
            let tables = [table].into_iter().chain(has_spared(process).then_some(spared));
            schema.apply(&Vec::from_iter(tables.map(Change::CreateTable))).await.map(drop)
        }
        .boxed()
    }

    fn work(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        if process.number() % 3 == 1 {
            change(process, self.rows).boxed()
        } else {
            write(process, self.rows, self.commits.clone(), notes).boxed()
        }
    }

    fn judge(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        judge(process, self.commits.clone(), notes).boxed()
    }

    fn cuts(&self) -> Vec<Key> {
        // Return the keys at which the operator may split ranges. They lie between the table's
        // rows, and between the ranges of its first few indexes.
        let row = |id: i64| {
            let bytes = (id as u64 ^ 1 << 63).to_be_bytes();
            Key::from([&[0, 0, 0, 1, 1, proto::directory::TAG_INT64], &bytes[..]].concat())
        };
        let rows = (0..self.rows).map(|id| row(i64::from(id)));
        rows.chain((2..8u32).map(|id| Prefix::MAIN.key(&id.to_be_bytes()))).collect()
    }
}

/// Changes the schema. A change may fail because of the stored rows. It may also be interrupted if
/// the process dies, in which case another process completes its jobs.
async fn change(mut process: Process, rows: u32) {
    for _ in 0..process.options.operations {
        process.think().await;
        if process.has_large_tables() && process.rng.random_bool(0.15) {
            let truncate = process.risk(|_, databases| async move {
                super::retired::truncate(&databases.open(MAIN).await?.1, TABLE).await
            });
            let _: Option<Result<()>> = truncate.await;
        }
        if process.rng.random_bool(0.1) {
            part_twins(&mut process, rows).await;
            continue;
        }
        let statement = draw(&mut process.rng);
        let is_idle = process.rng.random_bool(0.3);
        let done = process.risk(|_, databases| async move {
            let (_, schema) = databases.open(MAIN).await?;
            if is_idle { schema.work().await } else { schema.apply(&[statement]).await.map(drop) }
        });
        let _: Option<Result<()>> = done.await;
    }
}

/// Gives two rows the same value, and changes one of them while a UNIQUE index is being filled. If
/// the unchanged row already has its index entry, that entry must be kept (W7).
async fn part_twins(process: &mut Process, rows: u32) {
    let same = i64::from(6 * rows + process.number());
    let pause = Duration::from_millis(process.rng.random_range(400..1_000));
    let row = |id: u32, a: i64| {
        let values = vec![Value::Int64(i64::from(id)), Value::Int64(a)];
        Mutation::new(MutationKind::InsertOrUpdate, TABLE, &["id", "a"], values)
    };
    let twins = [row(0, same), row(rows - 1, same)];
    let parted = [row(rows - 1, same + 10)];
    let index = CreateIndex {
        name: "twins".into(),
        table: TABLE.into(),
        columns: vec![("a".into(), false)],
        unique: true,
        ..CreateIndex::default()
    };
    let done = process.risk(|client, databases| async move {
        let (_, schema) = databases.open(MAIN).await?;
        let drop_it = Change::DropIndex { name: index.name.clone(), if_exists: true, kind: None };
        schema.apply(&[drop_it]).await?;
        apply(&client, &schema, &twins).await?;
        let part = async {
            client.pause(pause).await;
            apply(&client, &schema, &parted).await
        };
        let statement = [Change::CreateIndex(index)];
        let (created, parted) = join(schema.apply(&statement.map(Into::into)), part).await;
        created.and(parted.map(drop))
    });
    let _: Option<Result<()>> = done.await;
}

fn draw(rng: &mut SeededRng) -> Change {
    let name = format!("i{}", rng.random_range(0..3));
    let alter =
        |change| Change::AlterTable { name: TABLE.into(), change, clauses: Default::default() };
    match rng.random_range(0..10) {
        0..=4 => {
            let (first, second) = if rng.random_bool(0.7) { ("a", "b") } else { ("b", "a") };
            let stores = rng.random_bool(0.4);
            Change::CreateIndex(CreateIndex {
                clauses: Default::default(),
                name,
                table: TABLE.into(),
                columns: vec![(first.into(), rng.random_bool(0.3))],
                storing: if stores { vec![second.into()] } else { Vec::new() },
                unique: rng.random_bool(0.5),
                null_filtered: rng.random_bool(0.4),
                not_null: Vec::new(),
                if_not_exists: false,
                interleave_in: None,
            })
        }
        5..=7 => Change::DropIndex { name, if_exists: true, kind: None },
        8 => alter(TableChange::AlterColumn(column("b", rng.random_bool(0.5)))),
        _ if rng.random_bool(0.5) => {
            alter(TableChange::AddColumn { column: column("c", false), if_not_exists: true })
        }
        _ => alter(TableChange::DropColumn { name: "c".into() }),
    }
}

/// Writes rows with so few distinct values that they sometimes collide in a UNIQUE index.
async fn write(mut process: Process, rows: u32, commits: Commits, notes: SharedNotes) {
    for _ in 0..process.options.operations {
        process.think().await;
        if has_spared(&process) && process.rng.random_bool(0.4) {
            write_spared(&mut process, rows, &commits).await;
        }
        let changes =
            (0..process.rng.random_range(1..=3)).map(|_| mutation(&mut process.rng, rows));
        let changes: Vec<Mutation> = changes.collect();
        let done = process.risk(|client, databases| async move {
            let (_, schema) = databases.open(MAIN).await?;
            apply(&client, &schema, &changes).await
        });
        // Only acknowledged commits are recorded. A write that returned an error may still have
        // committed, in which case the checkers find it in the tables.
        if let Some(Ok(commit)) = done.await {
            commits.lock().push(commit);
            notes.lock().committed += 1;
        }
    }
}

/// Writes the spared table in a slow transaction, which may read the other one first. Only then must a
/// change of that table abort it (G31).
async fn write_spared(process: &mut Process, rows: u32, commits: &Commits) {
    let (id, reads) = (Value::Int64(process.number().into()), process.rng.random_bool(0.7));
    let read = Value::Int64(process.rng.random_range(0..rows).into());
    let pause = Duration::from_millis(process.rng.random_range(200..1_200));
    let row = [Mutation::new(MutationKind::InsertOrUpdate, SPARED, &["id"], vec![id])];
    let done = process.risk(|client, databases| async move {
        let (_, schema) = databases.open(MAIN).await?;
        // It has one attempt, because the pause can outlast the time limit for a silent client.
        let (txn, pin) = (client.begin()?, schema.enter().await?);
        let catalog = pin.catalog().clone();
        if reads {
            let key = catalog.table(TABLE)?.layout().encode(&[read])?;
            txn.get_many(&[key], LockMode::Shared).await?;
        }
        let mut writer = Writer::new(&txn, &catalog);
        writer.apply(&row).await?;
        writer.finish().await?;
        client.pause(pause).await;
        pin.bind(&txn).await?;
        Ok::<_, Error>((catalog, txn.commit().await?))
    });
    if let Some(Ok((catalog, receipt))) = done.await
        && reads
    {
        commits.lock().push((receipt.timestamp, catalog));
    }
}

fn mutation(rng: &mut SeededRng, rows: u32) -> Mutation {
    let id = Value::Int64(i64::from(rng.random_range(0..rows)));
    if rng.random_bool(0.25) {
        return Mutation::new(MutationKind::Delete, TABLE, &["id"], vec![id]);
    }
    let mut value = || {
        if rng.random_bool(0.04) {
            Value::Null
        } else {
            Value::Int64(rng.random_range(0..i64::from(6 * rows)))
        }
    };
    let values = vec![id, value(), value()];
    // Some mutations are plain inserts, which are rejected if the row already exists.
    let is_insert = matches!(values[1], Value::Int64(a) if a % 3 == 0);
    let kind = if is_insert { MutationKind::Insert } else { MutationKind::InsertOrUpdate };
    Mutation::new(kind, TABLE, &["id", "a", "b"], values)
}

/// Applies row changes in one transaction, as the `sql` crate does.
fn apply<'a>(
    client: &'a Client,
    schema: &'a Arc<Schema>,
    changes: &'a [Mutation],
) -> BoxFuture<'a, Result<(Timestamp, Arc<Catalog>)>> {
    let attempt = move |txn: ReadWrite| async move {
        txn.assume_new_keys();
        let pin = schema.enter().await?;
        let catalog = pin.catalog().clone();
        let mut writer = Writer::new(&txn, &catalog);
        match as_sorted(changes) {
            Some(rows) => {
                writer = writer.with(schema);
                match encoded(&catalog, &rows) {
                    Some((encoder, rows)) => writer.insert_encoded(&encoder, &rows).await?,
                    None => writer.insert_rows(TABLE, &[rows]).await?,
                }
            }
            None => writer.apply(changes).await?,
        }
        writer.finish().await?;
        pin.bind(&txn).await?;
        Ok::<_, Error>(catalog)
    };
    async move {
        let (catalog, receipt) = client.run(attempt).await?;
        Ok((receipt.timestamp, catalog))
    }
    .boxed()
}

/// Some lists of inserts take the way of a sorted import (I3).
fn as_sorted(changes: &[Mutation]) -> Option<NewRows<'_>> {
    let first =
        changes.first().filter(|it| matches!(it.values[0], Value::Int64(id) if id % 3 != 0))?;
    changes.iter().all(|change| change.kind == MutationKind::Insert).then(|| NewRows {
        columns: first.columns.clone(),
        rows: changes.iter().map(|change| &change.values).collect(),
        is_sorted: true,
    })
}

/// While the table has no index, such a list is encoded before it is sorted.
fn encoded(catalog: &Catalog, new: &NewRows<'_>) -> Option<(RowEncoder, Vec<EncodedRow>)> {
    let table = catalog.find(TABLE)?;
    let names = table.columns().iter().map(|column| &column.name);
    let encoder = RowEncoder::new(table).filter(|_| names.eq(&new.columns))?;
    let mut rows = new.rows.iter().map(|row| encoder.encode(row)).collect::<Option<Vec<_>>>()?;
    rows.sort();
    rows.is_sorted_by(|one, next| one.0 != next.0).then_some((encoder, rows))
}

async fn judge(mut process: Process, commits: Commits, notes: SharedNotes) {
    if let Err(error) = complete(&mut process).await {
        return notes.lock().violate("jobs_end", "J5", error.to_string());
    }
    let mut commits = std::mem::take(&mut *commits.lock());
    commits.sort_by_key(|(at, _)| *at);
    let mut looks: Vec<Option<Timestamp>> = vec![None];
    for _ in 0..LOOKS.min(commits.len()) {
        let index = process.rng.random_range(0..commits.len());
        looks.push(Some(commits[index].0));
    }
    for at in looks {
        if let Err(error) = compare(&process, at, &notes).await {
            notes.lock().violate("index_equals_table", "W2", error.to_string());
        }
    }

    let every = commits.len().div_ceil(COMPARED_MAX).max(1);
    for (at, used) in commits.into_iter().step_by(every) {
        if let Err(error) = same_schema(&process, at, &used, &notes).await {
            notes.lock().violate("one_schema", "J1", error.to_string());
        }
    }
    if let Err(error) = nothing_left(&process).await {
        notes.lock().violate("nothing_left", "J7", error.to_string());
    }
}

/// Completes all schema change jobs.
async fn complete(process: &mut Process) -> Result<()> {
    let (_, schema) = process.databases.open(MAIN).await?;
    let mut last = None;
    for _ in 0..TRIES_MAX {
        last = schema.work().await.err();
        // Another task may have announced that a job has finished. The announcement takes effect
        // after one schema lease, so wait for it.
        process.client.passed(schema.last().since).await?;
        if jobs::needed(&*schema.newest().await).is_empty() {
            return Ok(());
        }
        process.think().await;
    }
    let reason = last.map_or("no error".into(), |error| error.to_string());
    Err(Error::internal(format!("some jobs do not end: {reason}")))
}

/// Compares all public indexes with the table at timestamp `at`, or now if `at` is `None`.
async fn compare(process: &Process, at: Option<Timestamp>, notes: &Mutex<Notes>) -> Result<()> {
    let bound = at.map_or(TimestampBound::Strong, TimestampBound::ReadTimestamp);
    let snapshot = process.client.snapshot(bound)?;
    let (_, schema) = process.databases.open(MAIN).await?;
    let catalog = schema.fresh_at(&snapshot).await?;
    let table = catalog.table(TABLE)?;
    for index in table.indexes().iter().filter(|index| index.is_public()) {
        let verified = verify(&snapshot, table, index, &|_| {}).await?;
        if let Some(difference) = verified.told.first() {
            let at = shown(snapshot.timestamp());
            let message = format!("index {} at {at}: {difference}", index.name());
            return Err(Error::internal(message));
        }
    }
    notes.lock().checked += 1;
    Ok(())
}

/// Checks that all keys belong to the table or to an index that still exists.
async fn nothing_left(process: &Process) -> Result<()> {
    process.clear_during_move().await?;
    let (_, schema) = process.databases.open(MAIN).await?;
    let snapshot = process.client.snapshot(TimestampBound::Strong)?;
    let catalog = schema.fresh_at(&snapshot).await?;
    let table = catalog.table(TABLE)?;
    let indexes = table.indexes().iter().map(|index| index.path().id());
    let tables = catalog.tables().map(|table| table.path().id());
    let known: BTreeSet<u32> = indexes.chain(tables).collect();
    let all = KeyRange { start: Key::from_static(&[0, 0, 0, 1]), end: Key::new() };
    for row in snapshot.scan_all(&all).await? {
        let id = row.key.first_chunk().map_or(0, |id| u32::from_be_bytes(*id));
        if !known.contains(&id) {
            let message = format!("a key of {id}, which was dropped, is still there");
            return Err(Error::internal(message));
        }
    }
    Ok(())
}

/// Checks that a commit used the schema that was in force at its timestamp.
async fn same_schema(
    process: &Process,
    at: Timestamp,
    used: &Catalog,
    notes: &Mutex<Notes>,
) -> Result<()> {
    let snapshot = process.client.snapshot(TimestampBound::ReadTimestamp(at))?;
    let (_, schema) = process.databases.open(MAIN).await?;
    let then = schema.fresh_at(&snapshot).await?;
    notes.lock().checked += 1;
    if then.extends(used) {
        return Ok(());
    }
    let used = shown(used.since);
    let then = shown(then.since);
    let at = shown(at);
    let message =
        format!("a commit at {at} used the schema of {used}, but that of {then} was in force");
    Err(Error::internal(message))
}
