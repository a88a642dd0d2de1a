//! The reader of the drill `streams`. It creates a change stream, follows it, stops and resumes. At the
//! end, the database is restored from an earlier timestamp, and old records are deleted.
//!
//! | checker | checks |
//! |---|---|
//! | `replay` | the records, applied to a snapshot, give the tables at the timestamp of each batch |
//! | `once` | batches ascend, and a reader that would miss or repeat a change gets an error |

use crate::cast::Cast;
use crate::fronts::Stop;
use client::{Timestamp, TimestampBound};
use sim::history::Violation;
use sql::{ChangeBatch, ChangeKind, Code, Database, Error, SavedDatabase, StoredSettings, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const STREAM: &str =
    "CREATE CHANGE STREAM IF NOT EXISTS changes FOR ALL OPTIONS (retention_period = '1d')";
const RETENTION_US: u64 = 86_400_000_000;
const HEARTBEAT: Duration = Duration::from_millis(300);
const SUBJECT: &str = "the change stream";

/// The column `n` of each row, by its table and key.
type Rows = BTreeMap<(String, Vec<i64>), Option<i64>>;

/// The tables as the records up to a position have made them.
pub struct Replica {
    rows: Rows,
    /// The timestamp of its snapshot, and that of each batch.
    positions: Vec<Timestamp>,
}

impl Replica {
    pub fn batches(&self) -> usize {
        self.positions.len() - 1
    }

    fn position(&self) -> Timestamp {
        self.positions[self.batches()]
    }
}

impl Cast<'_> {
    /// Creates the stream if necessary, and follows it for so many batches.
    pub async fn replicate(
        &self,
        database: &Arc<Database>,
        batches: usize,
    ) -> Result<(), Violation> {
        let earlier = self.journal.borrow_mut().replica.take();
        let mut replica = match earlier {
            Some(replica) => replica,
            None => {
                let create =
                    async || database.session().execute(STREAM).await.map_err(Stop::passing);
                self.persist(STREAM, create).await?;
                self.snapshot(database, TimestampBound::Strong).await?
            }
        };
        self.advance(&mut replica, database, batches, None).await?;
        self.journal.borrow_mut().replica = Some(replica);
        Ok(())
    }

    /// Reads the stream to its end. Then restores the database as it was in the middle of the run, and
    /// deletes the older records.
    pub(super) async fn audit_replica(&self) -> Result<(), Violation> {
        let Some(mut replica) = self.journal.borrow_mut().replica.take() else { return Ok(()) };
        let database = &self.database;
        let end = self.snapshot(database, TimestampBound::Strong).await?.position();
        self.advance(&mut replica, database, usize::MAX, Some(end)).await?;
        let (start, middle) =
            (replica.positions[0], replica.positions[replica.positions.len() / 3]);
        self.journal.borrow_mut().replica = Some(replica);

        self.keep_versions("2d").await?;
        let restored =
            self.persist("a restore", async || Ok(restore(database, middle).await?)).await?;
        // Otherwise the copy could inherit the period from `main`.
        self.keep_versions("3d").await?;
        let kept = self.persist("the settings", async || Ok(settings(database).await?)).await?;
        let kept = kept.retention(restored.prefix());
        if kept != Some(Duration::from_hours(48)) {
            let message = format!("a restore has made {kept:?} of a retention of two days");
            return Err(Violation::new("replay", "F13", message));
        }
        let mut replica = self.snapshot(database, TimestampBound::ReadTimestamp(start)).await?;
        self.advance(&mut replica, &restored, usize::MAX, Some(middle)).await?;
        if middle < end {
            self.refuses(&restored, end, "F13", "whose changes a restore has undone").await?;
        }
        let later = end.plus_micros(RETENTION_US);
        let trim =
            async || database.leased_schema().trim_streams(later).await.map_err(Stop::passing);
        self.persist("the deletion of old records", trim).await?;
        self.refuses(database, start, "F12", "whose records are deleted").await
    }

    async fn keep_versions(&self, period: &str) -> Result<(), Violation> {
        let sql = format!("ALTER DATABASE SET OPTIONS (version_retention_period = '{period}')");
        let alter = async || self.database.session().execute(&sql).await.map_err(Stop::passing);
        self.persist(&sql, alter).await.map(drop)
    }

    /// Applies so many batches of a database's stream, or those up to a timestamp.
    async fn advance(
        &self,
        replica: &mut Replica,
        source: &Arc<Database>,
        batches: usize,
        until: Option<Timestamp>,
    ) -> Result<(), Violation> {
        let mut builder = source.watch("changes").after(replica.position()).heartbeat(HEARTBEAT);
        if let Some(until) = until {
            builder = builder.until(until);
        }
        let mut watch = self.persist(SUBJECT, async || Ok(builder.clone().start().await?)).await?;
        for _ in 0..batches {
            let next = self.persist(SUBJECT, async || Ok(watch.next().await?)).await?;
            let Some(batch) = next else {
                return self
                    .compare(replica, until.expect("F18: only `until` ends a stream"))
                    .await;
            };
            self.apply(replica, &batch).await?;
        }
        Ok(())
    }

    /// Applies a batch, and compares the result with the tables.
    async fn apply(&self, replica: &mut Replica, batch: &ChangeBatch) -> Result<(), Violation> {
        let at = batch.timestamp();
        let is_whole = batch.records().last().is_none_or(|last| last.number + 1 == last.total);
        if at <= replica.position() || !is_whole {
            let message =
                format!("the batch at {at} is incomplete, or not after {}", replica.position());
            return Err(Violation::new("once", "F18", message));
        }
        for change in batch.changes() {
            let key = (
                change.table().to_owned(),
                change.key().filter_map(|(_, part)| number(part)).collect(),
            );
            if change.kind() == ChangeKind::Delete {
                replica.rows.remove(&key);
            } else if let Some((_, n)) = change.new_values().find(|(name, _)| *name == "n") {
                replica.rows.insert(key, number(n));
            }
        }
        replica.positions.push(at);
        self.compare(replica, at).await
    }

    async fn compare(&self, replica: &Replica, at: Timestamp) -> Result<(), Violation> {
        let stored = self.snapshot(&self.database, TimestampBound::ReadTimestamp(at)).await?.rows;
        if stored == replica.rows {
            return Ok(());
        }
        let message =
            format!("at {at}, the records give {:?}, but the tables have {stored:?}", replica.rows);
        Err(Violation::new("replay", "F10", message))
    }

    /// Checks that no reader can begin at a position.
    async fn refuses(
        &self,
        database: &Database,
        after: Timestamp,
        rule: &str,
        why: &str,
    ) -> Result<(), Violation> {
        let begins = async || match database.watch("changes").after(after).start().await {
            Err(error) if error.code() == Code::OutOfRange => Ok(false),
            started => Ok(started.map(|_| true)?),
        };
        if self.persist(SUBJECT, begins).await? {
            return Err(Violation::new("once", rule, format!("a reader begins at {after}, {why}")));
        }
        Ok(())
    }

    async fn snapshot(
        &self,
        database: &Database,
        bound: TimestampBound,
    ) -> Result<Replica, Violation> {
        const ALL: &str = "SELECT 'owners', [id], n FROM owners UNION ALL SELECT 'items', [id, item], n FROM items";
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
            Ok(Replica { rows, positions: vec![snapshot.timestamp()] })
        };
        self.persist(ALL, read).await
    }
}

async fn restore(database: &Database, at: Timestamp) -> Result<Arc<Database>, Error> {
    let (databases, prefix) = (database.databases(), database.prefix());
    if let Ok(restored) = databases.open("restored").await {
        return Ok(restored);
    }
    let snapshot = database.client().snapshot(TimestampBound::ReadTimestamp(at))?;
    let catalog = snapshot.scan_all(&sql::catalog::store::rows_range(prefix)).await?;
    let saved = SavedDatabase { prefix, catalog, at, settings: settings(database).await? };
    let rows = snapshot.scan_all(&saved.range()).await?;
    databases.restore(&saved, rows.into_iter().map(Ok), "restored", &|_| {}).await?;
    databases.open("restored").await
}

async fn settings(database: &Database) -> Result<StoredSettings, Error> {
    let snapshot = database.client().snapshot(TimestampBound::Strong)?;
    Ok(StoredSettings::read(database.client(), &snapshot).await?)
}

fn number(value: &Value) -> Option<i64> {
    if let Value::Int64(number) = value { Some(*number) } else { None }
}
