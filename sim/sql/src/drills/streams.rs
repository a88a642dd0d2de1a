//! The scenario `streams`. Writers change two tables. Meanwhile a change stream is created and gets
//! lanes, and a reader follows it, stops and resumes. At the end, the database is restored from an
//! earlier timestamp, and old records are deleted.
//!
//! | checker | checks |
//! |---|---|
//! | `replay` | the records, applied to a snapshot, give the tables at the timestamp of each batch |
//! | `once` | batches ascend, and a reader that would miss or repeat a change gets an error |

use super::Setup;
use super::process::{Failure, Process, persist};
use client::{Timestamp, TimestampBound};
use futures::future::{Either, select, try_join_all};
use rand::Rng;
use sim::history::Violation;
use sql::{ChangeBatch, ChangeKind, Code, Database, Value};
use sql::{Error, SavedDatabase};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE owners (id INT64 NOT NULL, n INT64, note STRING(MAX)) PRIMARY KEY (id)",
    "CREATE TABLE items (id INT64 NOT NULL, item INT64 NOT NULL, n INT64, note STRING(MAX))
        PRIMARY KEY (id, item), INTERLEAVE IN PARENT owners ON DELETE CASCADE",
    "INSERT INTO owners (id, n) SELECT id, 0 FROM UNNEST(GENERATE_ARRAY(0, 7)) AS id",
    "INSERT INTO items (id, item, n) SELECT id, 0, 0 FROM owners",
];
const STREAM: &str =
    "CREATE CHANGE STREAM IF NOT EXISTS changes FOR ALL OPTIONS (retention_period = '1d')";
const RETENTION_US: u64 = 86_400_000_000;
const OWNERS: i64 = 8;
const CHANGES: &[&str] = &[
    "INSERT OR UPDATE INTO owners (id, n) VALUES (@id, @n)",
    "INSERT OR UPDATE INTO items (id, item, n) SELECT id, MOD(@n, 3), @n FROM owners WHERE id = @id",
    "UPDATE owners SET n = n + @n WHERE id >= @id",
    "UPDATE items SET n = @n WHERE id = @id",
    "DELETE FROM items WHERE id = @id AND item = MOD(@n, 3)",
    "DELETE FROM owners WHERE id = @id",
];
/// Together these need two chunks.
const LARGE: [&str; 2] = [
    "UPDATE owners SET note = REPEAT('x', 300000) WHERE id = @id",
    "UPDATE items SET note = REPEAT('x', 300000) WHERE id = @id AND item = 0",
];
const HEARTBEAT: Duration = Duration::from_millis(300);

/// The column `n` of each row, by its table and key.
type Rows = BTreeMap<(String, Vec<i64>), Option<i64>>;

/// Three timestamps of a run: the start of the reader, a time in the middle, and the end.
pub struct History([Timestamp; 3]);

/// The tables as the records up to a position have made them.
struct Replica {
    rows: Rows,
    position: Timestamp,
}

/// The first process reads, and the others write.
pub async fn work(processes: &mut [Process<'_>], setup: &Setup) -> Result<History, Violation> {
    let (reader, writers) = processes.split_first_mut().expect("a run has processes");
    let database = reader.database.clone();
    let has_stream = Cell::new(false);
    let end = Cell::new(None);
    let writing = async {
        try_join_all(writers.iter_mut().map(|writer| write(writer, setup, &has_stream))).await?;
        end.set(Some(rows_at(&database, TimestampBound::Strong).await?.position));
        Ok(())
    };
    let both = futures::future::try_join(writing, follow(reader, setup, &has_stream, &end));
    match select(pin!(both), pin!(add_lanes(&database))).await {
        Either::Left((done, _)) => Ok(done?.1),
        Either::Right((never, _)) => match never {},
    }
}

/// Does the work of a server's worker. A fault may end it.
async fn add_lanes(database: &Database) -> Infallible {
    loop {
        database.client().pause(HEARTBEAT).await;
        let _ = database.leased_schema().tend_streams().await;
    }
}

async fn write(
    process: &mut Process<'_>,
    setup: &Setup,
    has_stream: &Cell<bool>,
) -> Result<(), Violation> {
    let mut turns = 0;
    while turns < setup.turns {
        turns += u32::from(has_stream.get());
        process.pause(setup.pause).await;
        let rng = &mut process.rng;
        let params = sql::params(&[
            ("id", rng.random_range(0..OWNERS).into()),
            ("n", rng.random_range(1..1_000).into()),
        ]);
        let draw = |_| (CHANGES[rng.random_range(0..CHANGES.len())], rng.random_bool(0.2));
        let mut script: Vec<(&str, bool)> = (0..2).map(draw).collect();
        if rng.random_bool(0.005) {
            script = LARGE.map(|sql| (sql, false)).into();
        }
        let attempt = async || {
            let txn = process
                .database
                .begin_transaction(None)
                .await
                .map_err(Failure::of("a transaction"))?;
            for (sql, is_undone) in &script {
                let before = txn.inner().savepoint();
                if let Err(error) = txn.execute(sql, &params).await {
                    txn.rollback().await;
                    return Err(Failure::of(sql)(error));
                }
                if *is_undone {
                    txn.inner().rollback_to(before);
                }
            }
            process.commit(&txn).await
        };
        persist(&process.database, attempt).await?;
        process.journal.committed.update(|count| count + 1);
    }
    Ok(())
}

/// Creates the stream, and follows it until the writers have ended.
async fn follow(
    process: &mut Process<'_>,
    setup: &Setup,
    has_stream: &Cell<bool>,
    end: &Cell<Option<Timestamp>>,
) -> Result<History, Violation> {
    let database = process.database.clone();
    process.pause(setup.pause).await;
    let create =
        async || database.session().execute(STREAM).await.map(drop).map_err(|_| Failure::Passing);
    persist(&database, create).await?;
    has_stream.set(true);
    let mut replica = rows_at(&database, TimestampBound::Strong).await?;
    let mut positions = vec![replica.position];
    while end.get().is_none_or(|end| replica.position < end) {
        let builder = database.watch("changes").after(replica.position).heartbeat(HEARTBEAT);
        let mut watch =
            persist(&database, async || builder.clone().start().await.map_err(failure)).await?;
        for _ in 0..process.rng.random_range(1..30) {
            let batch = persist(&database, async || watch.next().await.map_err(failure)).await?;
            replica.apply(&database, &batch.expect("the stream has no end")).await?;
            positions.push(replica.position);
            process.journal.replayed.update(|count| count + 1);
        }
    }
    Ok(History([positions[0], positions[positions.len() / 3], replica.position]))
}

fn failure(error: sql::Error) -> Failure {
    Failure::of("the change stream")(error)
}

/// Restores the database as it was in the middle of the run, and then deletes the older records.
pub async fn audit(
    process: &Process<'_>,
    History([start, middle, end]): History,
) -> Result<(), Violation> {
    let database = &process.database;
    let restored = persist(database, async || {
        restore(database, middle).await.map_err(Failure::of("a restore"))
    })
    .await?;
    let mut replica = rows_at(database, TimestampBound::ReadTimestamp(start)).await?;
    let builder = restored.watch("changes").after(start).until(middle);
    let mut watch =
        persist(database, async || builder.clone().start().await.map_err(failure)).await?;
    while let Some(batch) = persist(database, async || watch.next().await.map_err(failure)).await? {
        replica.apply(database, &batch).await?;
    }
    if middle < end {
        refuses(&restored, end, "F13", "whose changes a restore has undone").await?;
    }
    let trim = async || {
        database
            .leased_schema()
            .trim_streams(end.plus_micros(RETENTION_US))
            .await
            .map_err(|_| Failure::Passing)
    };
    persist(database, trim).await?;
    refuses(database, start, "F12", "whose records are deleted").await
}

async fn restore(database: &Database, at: Timestamp) -> Result<std::sync::Arc<Database>, Error> {
    let (databases, prefix) = (database.databases(), database.prefix());
    if let Ok(restored) = databases.open("restored").await {
        return Ok(restored);
    }
    let snapshot = database.client().snapshot(TimestampBound::ReadTimestamp(at))?;
    let catalog = snapshot.scan_all(&sql::catalog::store::rows_range(prefix)).await?;
    let saved = SavedDatabase { prefix, catalog, at };
    let rows = snapshot.scan_all(&saved.range()).await?;
    databases.restore(&saved, rows.into_iter().map(Ok), "restored", &|_| {}).await?;
    databases.open("restored").await
}

/// Checks that no reader can begin at a position.
async fn refuses(
    database: &Database,
    after: Timestamp,
    rule: &str,
    why: &str,
) -> Result<(), Violation> {
    let attempt = async || match database.watch("changes").after(after).start().await {
        Err(error) if error.code() == Code::OutOfRange => Ok(()),
        Err(error) => Err(failure(error)),
        Ok(_) => Err(Failure::Wrong(Violation::new(
            "once",
            rule,
            format!("a reader begins at {after}, {why}"),
        ))),
    };
    persist(database, attempt).await
}

async fn rows_at(database: &Database, bound: TimestampBound) -> Result<Replica, Violation> {
    const ALL: &str =
        "SELECT 'owners', [id], n FROM owners UNION ALL SELECT 'items', [id, item], n FROM items";
    let read = async || {
        let snapshot = database.read_only(bound).await?;
        let mut rows = Rows::new();
        for row in snapshot.query(ALL, &sql::Params::new()).await?.collect().await? {
            if let [table, Value::Array(key), n] = &row[..] {
                rows.insert(
                    (table.to_string(), key.iter().filter_map(number).collect()),
                    number(n),
                );
            }
        }
        Ok(Replica { rows, position: snapshot.timestamp() })
    };
    persist(database, async || read().await.map_err(Failure::of(ALL))).await
}

fn number(value: &Value) -> Option<i64> {
    if let Value::Int64(number) = value { Some(*number) } else { None }
}

impl Replica {
    /// Applies a batch, and compares the result with the tables.
    async fn apply(&mut self, database: &Database, batch: &ChangeBatch) -> Result<(), Violation> {
        let at = batch.timestamp();
        let is_whole = batch.records().last().is_none_or(|last| last.number + 1 == last.total);
        if at <= self.position || !is_whole {
            let message =
                format!("the batch at {at} is incomplete, or not after {}", self.position);
            return Err(Violation::new("once", "F18", message));
        }
        for change in batch.changes() {
            let key = (
                change.table().to_owned(),
                change.key().filter_map(|(_, part)| number(part)).collect(),
            );
            if change.kind() == ChangeKind::Delete {
                self.rows.remove(&key);
            } else if let Some((_, n)) = change.new_values().find(|(name, _)| *name == "n") {
                self.rows.insert(key, number(n));
            }
        }
        self.position = at;
        let stored = rows_at(database, TimestampBound::ReadTimestamp(at)).await?.rows;
        if stored == self.rows {
            return Ok(());
        }
        let message =
            format!("at {at}, the records give {:?}, but the tables have {stored:?}", self.rows);
        Err(Violation::new("replay", "F10", message))
    }
}
