//! Processes add events to logs. An event's key contains its commit timestamp (C3). In some
//! transactions, a process first counts the events in the log.
//!
//! ```text
//!   log 1   at 7, found 0    at 9, found 1    at 12    at 15, found 3
//! ```
//! At the end, each stored count must equal its event's position in the log. This check fails if a
//! transaction missed an event, or if an event overwrote another one with the same key.

use super::process::Process;
use super::{Notes, SchemaScenario, SharedNotes, shown};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::directory::{TAG_INT64, TAG_TIMESTAMP};
use proto::request::LockMode;
use proto::{Key, KeyRange, stamp};
use rand::RngExt;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::change::{Change, ColumnDefinition, CreateIndex, CreateTable};
use tables::databases::MAIN;
use tables::lease::Schema;
use tables::verify::verify;
use tables::write::{Mutation, MutationKind, Writer};
use tables::{Error, Result, Type, Value};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

const TABLE: &str = "events";
const COLUMNS: [&str; 4] = ["log", "at", "n", "found"];
/// The number of logs.
const LOGS: i64 = 3;
/// The number of past timestamps at which the logs are checked.
const LOOKS: usize = 6;
/// A timestamp soon after the start of the run. The operator can split the index's range at this
/// timestamp.
const SOON: Timestamp = Timestamp::from_micros(1_000_300_000);

/// The scenario with keys that contain the commit timestamp.
pub(super) struct Events {
    commits: Arc<Mutex<Vec<Timestamp>>>,
}

impl Events {
    pub fn new() -> Events {
        Events { commits: Arc::default() }
    }
}

impl SchemaScenario for Events {
    fn open<'a>(&'a self, process: &'a Process) -> BoxFuture<'a, Result<()>> {
        async move {
            let [log, at, n, found] = COLUMNS;
            let number = |name, not_null| ColumnDefinition::new(name, Type::Int64, not_null);
            let time = ColumnDefinition {
                commit_timestamp: true,
                ..ColumnDefinition::new(at, Type::Timestamp, true)
            };
            let table = CreateTable {
                name: TABLE.into(),
                if_not_exists: true,
                columns: vec![number(log, true), time, number(n, true), number(found, false)],
                primary_key: Some(vec![(log.into(), false), (at.into(), true), (n.into(), false)]),
                ..CreateTable::default()
            };
            let index = CreateIndex {
                name: "by_time".into(),
                table: TABLE.into(),
                columns: vec![(at.into(), false)],
                if_not_exists: true,
                ..CreateIndex::default()
            };
            let statements = [Change::CreateTable(table), Change::CreateIndex(index)];
            let (_, schema) = process.databases.open(MAIN).await?;
            schema.apply(&statements.map(Into::into)).await.map(drop)
        }
        .boxed()
    }

    fn work(&self, process: Process, _: SharedNotes) -> BoxFuture<'static, ()> {
        write(process, self.commits.clone()).boxed()
    }

    fn judge(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()> {
        judge(process, self.commits.clone(), notes).boxed()
    }

    fn cuts(&self) -> Vec<Key> {
        let log = |log: i64| {
            let bytes = (log as u64 ^ 1 << 63).to_be_bytes();
            Key::from([&[0, 0, 0, 1, 3, TAG_INT64], &bytes[..]].concat())
        };
        let entry = Key::from([&[0, 0, 0, 2, 3, TAG_TIMESTAMP][..], &[0; 8]].concat());
        let soon = stamp::key_at(&entry, &[stamp::IN_KEY + 6], SOON);
        (0..LOGS).map(log).chain([soon]).collect()
    }
}

async fn write(mut process: Process, commits: Arc<Mutex<Vec<Timestamp>>>) {
    for turn in 0..process.options.operations {
        process.think().await;
        let number = i64::from(process.number() * 1_000 + turn);
        let first = process.rng.random_range(0..LOGS);
        let logs = if process.rng.random_bool(0.3) {
            vec![first, (first + 1) % LOGS]
        } else {
            vec![first]
        };
        let counts = process.rng.random_bool(0.4);
        let done = process.risk(|client, databases| async move {
            let (_, schema) = databases.open(MAIN).await?;
            add(&client, &schema, &logs, number, counts).await
        });
        // Only acknowledged commits are recorded. A write that returned an error may still have
        // committed, in which case later counts include its event.
        if let Some(Ok(at)) = done.await {
            commits.lock().push(at);
        }
    }
}

/// Adds an event to each of the given logs. If `counts` is true, each event stores the number of
/// events that the transaction found in its log.
fn add<'a>(
    client: &'a Client,
    schema: &'a Arc<Schema>,
    logs: &'a [i64],
    number: i64,
    counts: bool,
) -> BoxFuture<'a, Result<Timestamp>> {
    let attempt = move |txn: ReadWrite| async move {
        let pin = schema.enter().await?;
        let table = pin.catalog().table(TABLE)?;
        let mut events = Vec::new();
        for log in logs.iter().copied().map(Value::Int64) {
            let found = if counts {
                let range =
                    KeyRange::prefix(&table.layout().encode_prefix(std::slice::from_ref(&log)));
                Value::Int64(txn.scan_all(&range, LockMode::Shared).await?.len() as i64)
            } else {
                Value::Null
            };
            let values = vec![log, Value::PENDING_COMMIT_TIMESTAMP, Value::Int64(number), found];
            events.push(Mutation::new(MutationKind::Insert, TABLE, &COLUMNS, values));
        }
        let mut writer = Writer::new(&txn, pin.catalog()).with(schema);
        writer.apply(&events).await?;
        writer.finish().await?;
        pin.bind(&txn).await
    };
    async move { Ok(client.run(attempt).await?.1.timestamp) }.boxed()
}

async fn judge(mut process: Process, commits: Arc<Mutex<Vec<Timestamp>>>, notes: SharedNotes) {
    let commits = std::mem::take(&mut *commits.lock());
    notes.lock().committed += commits.len();
    let mut looks = vec![None];
    for _ in 0..LOOKS.min(commits.len()) {
        looks.push(Some(commits[process.rng.random_range(0..commits.len())]));
    }
    for at in looks {
        if let Err(error) = check(&process, at, &notes).await {
            notes.lock().violate("events", "X1/C3", error.to_string());
        }
    }
}

/// Checks the logs and their index at timestamp `at`, or now if `at` is `None`.
async fn check(process: &Process, at: Option<Timestamp>, notes: &Mutex<Notes>) -> Result<()> {
    let bound = at.map_or(TimestampBound::Strong, TimestampBound::ReadTimestamp);
    let snapshot = process.client.snapshot(bound)?;
    let (_, schema) = process.databases.open(MAIN).await?;
    let catalog = schema.fresh_at(&snapshot).await?;
    let table = catalog.table(TABLE)?;
    let mut logs: BTreeMap<i64, Vec<(Timestamp, Value)>> = BTreeMap::new();
    for row in snapshot.scan_all(&table.range()).await? {
        let Some(values) = table.decode(&row.key, &row.value)? else { continue };
        let [Value::Int64(log), at, _, found] = &values[..] else { continue };
        if *at != Value::from(row.written) {
            let message = format!("the event of {at} was committed at {}", shown(row.written));
            return Err(Error::internal(message));
        }
        logs.entry(*log).or_default().push((row.written, found.clone()));
    }
    for (log, mut events) in logs {
        events.sort_by_key(|(at, _)| *at);
        for (position, (at, found)) in events.iter().enumerate() {
            if !found.is_null() && *found != Value::Int64(position as i64) {
                let at = shown(*at);
                let message =
                    format!("log {log}: the event of {at} is number {position}, not {found}");
                return Err(Error::internal(message));
            }
        }
    }
    for index in table.indexes() {
        if let Some(difference) = verify(&snapshot, table, index, &|_| {}).await?.told.first() {
            let at = shown(snapshot.timestamp());
            return Err(Error::internal(format!("index {} at {at}: {difference}", index.name())));
        }
    }
    notes.lock().checked += 1;
    Ok(())
}
