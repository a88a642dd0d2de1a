//! The queries and transactions running in this process, and the `SPANNER_SYS` tables that list
//! them.
//!
//! Statements run in the client's process, so each process shows only its own queries and
//! transactions. Lookups by full key, and single rows without a table, are too short to be listed.

use super::Rows;
use super::attempts::Attempts;
use super::statements::{Statements, Totals};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use siphasher::sip::SipHasher13;
use std::collections::BTreeMap;
use std::hash::Hasher;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};
use tables::Author;
use tables::lease::Schema;
use tables::{Code, Error, Prefix, Row, Value};
use tokio::sync::oneshot;
use truetime::Timestamp;
use txn::minutes::Minutes;

pub(super) const TABLES: &[(&str, &str, Rows)] = &[
    (
        "OLDEST_ACTIVE_QUERIES",
        "START_TIME TIMESTAMP, TEXT_FINGERPRINT INT64, TEXT, TEXT_TRUNCATED BOOL, QUERY_ID,
            TRANSACTION_TYPE, REQUEST_TAG NULL;
            SESSION_ID, CLIENT_IP_ADDRESS, API_CLIENT_HEADER, USER_AGENT_HEADER, SERVER_REGION,
            PRIORITY",
        Rows::Activity(queries),
    ),
    (
        "ACTIVE_QUERIES_SUMMARY",
        "ACTIVE_COUNT INT64, OLDEST_START_TIME TIMESTAMP NULL, COUNT_OLDER_THAN_1S INT64,
            COUNT_OLDER_THAN_10S INT64, COUNT_OLDER_THAN_100S INT64",
        Rows::Activity(summary),
    ),
    (
        "ACTIVE_TRANSACTIONS",
        "START_TIME TIMESTAMP, TRANSACTION_ID, TRANSACTION_TAG NULL",
        Rows::Activity(transactions),
    ),
];

/// The queries and transactions of this process, and the schemas and samples of its open databases.
#[derive(Default)]
pub(crate) struct Activity {
    running: Mutex<Running>,
    past: Mutex<BTreeMap<Prefix, Past>>,
    /// All statements since the process started.
    pub(super) totals: Mutex<Totals>,
    /// Statements that take so long are logged.
    pub slow: std::sync::OnceLock<Duration>,
    pub samples: Arc<crate::query::samples::Samples>,
    /// The schemas and the names of the open databases.
    schemas: Mutex<BTreeMap<Prefix, (Weak<Schema>, String)>>,
}

/// This process's per-minute statistics for one database.
#[derive(Default)]
pub(super) struct Past {
    pub statements: Minutes<Statements>,
    pub attempts: Minutes<Attempts>,
}

/// The running queries and transactions, in the order in which they began.
#[derive(Default)]
struct Running {
    last: u64,
    entries: BTreeMap<u64, Entry>,
    /// Ends the statement with this id.
    cancels: BTreeMap<u64, oneshot::Sender<()>>,
}

/// A running query or transaction.
#[derive(Clone)]
struct Entry {
    database: Prefix,
    began: SystemTime,
    work: Work,
    /// The client-supplied tag.
    tag: Tag,
}

/// An optional request or transaction tag.
pub(crate) type Tag = Option<Arc<str>>;

/// A query or a transaction.
#[derive(Clone)]
pub(crate) enum Work {
    Query { text: Arc<str>, is_read_write: bool },
    Transaction(proto::TxnId),
}

/// Keeps a query or transaction listed in an [`Activity`] until this value is dropped.
pub(crate) struct Active {
    pub(super) activity: Arc<Activity>,
    pub(super) database: Prefix,
    pub(super) began: Instant,
    id: u64,
    /// What change streams record about a transaction.
    author: Mutex<Author>,
}

impl Activity {
    /// Registers a query or transaction that is starting now.
    pub(crate) fn begin(self: &Arc<Self>, database: Prefix, work: Work, tag: Tag) -> Active {
        let mut running = self.running.lock();
        running.last += 1;
        let id = running.last;
        running.entries.insert(id, Entry { database, began: SystemTime::now(), work, tag });
        Active {
            activity: self.clone(),
            database,
            began: Instant::now(),
            id,
            author: Mutex::default(),
        }
    }

    /// Registers the schema of a newly opened database.
    pub(crate) fn open(&self, schema: &Arc<Schema>, name: &str) {
        let mut schemas = self.schemas.lock();
        schemas.retain(|_, (schema, _)| schema.strong_count() > 0);
        schemas.insert(schema.prefix(), (Arc::downgrade(schema), name.to_owned()));
        self.past.lock().retain(|database, _| schemas.contains_key(database));
    }

    /// Updates a database's statistics.
    pub(super) fn note(&self, database: Prefix, change: impl FnOnce(&mut Past)) {
        change(self.past.lock().entry(database).or_default());
    }

    /// The databases that have statistics.
    pub(super) fn databases(&self) -> Vec<Prefix> {
        self.past.lock().keys().copied().collect()
    }

    /// Reads a database's statistics.
    pub(super) fn past<T>(&self, database: Prefix, read: impl FnOnce(&Past) -> T) -> T {
        read(self.past.lock().entry(database).or_default())
    }

    /// Returns the schema of an open database.
    pub(crate) fn schema(&self, database: Prefix) -> Option<Arc<Schema>> {
        self.schemas.lock().get(&database)?.0.upgrade()
    }

    /// Returns the name of an open database.
    pub(super) fn name(&self, database: Prefix) -> Option<String> {
        self.schemas.lock().get(&database).map(|(_, name)| name.clone())
    }

    /// Returns a database's running queries and transactions, oldest first.
    fn of(&self, database: Prefix) -> Vec<(u64, Entry)> {
        let running = self.running.lock();
        let own = running.entries.iter().filter(|(_, entry)| entry.database == database);
        own.map(|(id, entry)| (*id, entry.clone())).collect()
    }
}

impl Activity {
    /// Numbers later statements from `first` on.
    pub(crate) fn number_from(&self, first: u64) {
        self.running.lock().last = first;
    }

    /// The running statements: id, database, start and text.
    pub(crate) fn running_queries(&self) -> Vec<(u64, Prefix, SystemTime, Arc<str>)> {
        let query = |(id, entry): (&u64, &Entry)| match &entry.work {
            Work::Query { text, .. } => Some((*id, entry.database, entry.began, text.clone())),
            Work::Transaction(_) => None,
        };
        self.running.lock().entries.iter().filter_map(query).collect()
    }

    /// Ends a statement. Returns whether it was running.
    pub(crate) fn cancel(&self, id: u64) -> bool {
        self.running.lock().cancels.remove(&id).is_some_and(|cancel| cancel.send(()).is_ok())
    }
}

impl Active {
    /// Completes with the statement's error if `CANCEL QUERY` ends it (Y17).
    pub(crate) fn cancelled(&self) -> BoxFuture<'static, Error> {
        let (cancel, cancelled) = oneshot::channel();
        self.activity.running.lock().cancels.insert(self.id, cancel);
        Box::pin(async {
            if cancelled.await.is_err() {
                return std::future::pending().await; // it has ended by itself
            }
            Error::new(Code::Cancelled, "an administrator has cancelled the statement")
        })
    }

    pub(crate) fn author(&self) -> Author {
        self.author.lock().clone()
    }

    pub(crate) fn set_author(&self, author: Author) {
        *self.author.lock() = author;
    }

    pub(crate) fn exclude(&self) {
        self.author.lock().is_excluded = true;
    }

    /// Changes the tag.
    pub(crate) fn set_tag(&self, tag: &str) {
        tag.clone_into(&mut self.author.lock().tag);
        if let Some(entry) = self.activity.running.lock().entries.get_mut(&self.id) {
            entry.tag = Some(tag.into());
        }
    }
}

impl Drop for Active {
    fn drop(&mut self) {
        let mut running = self.activity.running.lock();
        running.entries.remove(&self.id);
        running.cancels.remove(&self.id);
    }
}

fn queries(activity: &Activity, database: Prefix) -> Vec<Row> {
    let row = |(id, Entry { began, work, tag, .. }): (u64, Entry)| {
        let Work::Query { text, is_read_write } = work else { return None };
        Some(vec![
            time(began),
            fingerprint(&text),
            text[..].into(),
            false.into(),
            id.to_string().into(),
            if is_read_write { "READ_WRITE" } else { "READ_ONLY" }.into(),
            tag.as_deref().into(),
        ])
    };
    activity.of(database).into_iter().filter_map(row).collect()
}

fn summary(activity: &Activity, database: Prefix) -> Vec<Row> {
    let work = activity.of(database).into_iter();
    let queries = work.filter(|(_, entry)| matches!(entry.work, Work::Query { .. }));
    let began: Vec<SystemTime> = queries.map(|(_, entry)| entry.began).collect();
    let older_than = |seconds: u64| {
        let age = Duration::from_secs(seconds);
        count(began.iter().filter(|began| began.elapsed().is_ok_and(|passed| passed > age)).count())
    };
    vec![vec![
        count(began.len()),
        began.first().map_or(Value::Null, |began| time(*began)),
        older_than(1),
        older_than(10),
        older_than(100),
    ]]
}

fn transactions(activity: &Activity, database: Prefix) -> Vec<Row> {
    let row = |(_, Entry { began, work, tag, .. }): (u64, Entry)| match work {
        Work::Transaction(id) => {
            Some(vec![time(began), id.to_string().into(), tag.as_deref().into()])
        }
        Work::Query { .. } => None,
    };
    activity.of(database).into_iter().filter_map(row).collect()
}

/// Returns the hash that system tables use to identify a statement's text. It is the same in all
/// releases, because users store it.
pub(super) fn fingerprint(text: &str) -> Value {
    let mut hasher = SipHasher13::new();
    hasher.write(text.as_bytes());
    hasher.write(&[0xff]);
    hasher.finish().cast_signed().into()
}

/// Returns the current time according to the local system clock.
pub(super) fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_micros(u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

fn count(count: usize) -> Value {
    Value::Int64(i64::try_from(count).unwrap_or(i64::MAX))
}

fn time(at: SystemTime) -> Value {
    let since = at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Value::from_micros(i64::try_from(since.as_micros()).unwrap_or(i64::MAX))
}

#[test]
fn a_fingerprint_is_that_of_earlier_releases() {
    assert_eq!(fingerprint("SELECT 1"), Value::Int64(2_471_740_627_094_129_215));
}
