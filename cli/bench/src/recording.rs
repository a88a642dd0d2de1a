//! Records transactions as their clients see them, for `meridian check history`.

use super::failed;
use crate::recorder::Recorder;
use ::history::file::{Header, write_header, write_operation};
use ::history::{Cell, Ending, Kind, Operation};
use bytes::Bytes;
use client::{CommitReceipt, Database, Error, Transaction};
use command::exit::Exit;
use proto::request::{Outcome, ReplyBody};
use proto::{Key, TxnId};
use sql::ErrorKind;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use truetime::Timestamp;

/// How many times a group is asked about an unknown outcome. The router also retries each request.
const SETTLE_ROUNDS: u32 = 3;

/// The reads and writes of a running transaction.
#[derive(Clone)]
pub struct Draft(Arc<Mutex<Operation>>);

impl Draft {
    /// Adds a read.
    pub fn read(&self, key: impl Into<Bytes>, cell: Option<Cell>) {
        lock(&self.0).reads.insert(key.into(), cell);
    }

    /// Adds a write.
    pub fn write(&self, key: impl Into<Bytes>, cell: Cell) {
        lock(&self.0).writes.insert(key.into(), cell);
    }
}

/// Records transactions. Clones are cheap.
#[derive(Clone)]
pub struct Recording {
    database: Arc<Database>,
    recorder: Arc<Recorder>,
    /// Transactions with an unknown outcome.
    unknown: Arc<Mutex<Vec<Operation>>>,
    /// The number to assign to the next read-only transaction, since these have no id of their own.
    next_reader: Arc<AtomicU64>,
}

/// A running transaction. If this value is dropped before the transaction finishes, the client must
/// have been stopped. The outcome is then unknown: the transaction may have committed, and other
/// transactions may have read its writes.
struct OpenTransaction<'a> {
    draft: Draft,
    unknown: &'a Mutex<Vec<Operation>>,
    ended: bool,
}

impl Drop for OpenTransaction<'_> {
    fn drop(&mut self) {
        let op = lock(&self.draft.0);
        if !self.ended && op.txn != TxnId::default() {
            lock(self.unknown).push(op.clone());
        }
    }
}

/// The result of a read without locks.
pub struct ReadResult {
    /// The kind of read.
    pub kind: Kind,
    /// When the read began, as returned by [`Recording::now_ns`].
    pub began_ns: u64,
    /// The read timestamp.
    pub at: Timestamp,
    /// The values that the read returned.
    pub reads: BTreeMap<Bytes, Option<Cell>>,
}

impl Recording {
    /// Creates the history file and starts recording.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn begin(database: Arc<Database>, file: &Path, header: Header) -> Result<Recording, Exit> {
        let recorder = Recorder::create(file, |out, zero_us| {
            write_header(out, &Header { zero_us, ..header })
        })?;
        let unknown = Arc::default();
        let next_reader = Arc::default();
        Ok(Recording { database, recorder: Arc::new(recorder), unknown, next_reader })
    }

    /// The database in which the transactions run.
    pub fn database(&self) -> &Arc<Database> {
        &self.database
    }

    /// Nanoseconds since the recording began.
    pub fn now_ns(&self) -> u64 {
        self.recorder.now_ns()
    }

    /// Runs and records a transaction, and returns the id of the committed attempt and its receipt.
    ///
    /// # Errors
    /// Returns the usual transaction errors. [`settle`](Self::settle) resolves unknown outcomes.
    pub async fn run<F, Fut>(
        &self,
        client: u32,
        mut work: F,
    ) -> Result<(TxnId, CommitReceipt), Error>
    where
        F: FnMut(Transaction, Draft) -> Fut,
        Fut: Future<Output = Result<(), Error>>,
    {
        let draft = Draft(Arc::new(Mutex::new(Operation {
            client,
            txn: TxnId::default(),
            kind: Kind::ReadWrite,
            began_ns: self.now_ns(),
            ended_ns: u64::MAX,
            ending: Ending::Unknown,
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
        })));
        let mut open =
            OpenTransaction { draft: draft.clone(), unknown: &self.unknown, ended: false };
        let ended = self.database.run(|txn| {
            let draft = draft.clone();
            {
                // `Database::run` calls this closure again only if the previous attempt was
                // aborted.
                let mut op = lock(&draft.0);
                op.txn = txn.inner().id();
                op.reads.clear();
                op.writes.clear();
            }
            work(txn, draft)
        });
        let ended = ended.await;
        open.ended = true;
        let mut op = lock(&draft.0).clone();
        match ended {
            Ok(((), receipt)) => {
                op.ended_ns = self.now_ns();
                op.ending = Ending::At(receipt.timestamp);
                self.record(&op)?;
                Ok((op.txn, receipt))
            }
            Err(error) => {
                // Every error except `OutcomeUnknown` means that the transaction was aborted.
                // Aborted transactions are not recorded.
                if error.kind() == ErrorKind::OutcomeUnknown {
                    lock(&self.unknown).push(op);
                }
                Err(error)
            }
        }
    }

    /// Records a read that ran without locks and has just finished.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn record_read(&self, client: u32, seen: ReadResult) -> Result<(), Error> {
        let ReadResult { kind, began_ns, at, reads } = seen;
        // A read-only transaction has no id, so make one up with `client` 0. Real ids have a random
        // `client`, which is practically never 0.
        let txn = TxnId { client: 0, seq: self.next_reader.fetch_add(1, Ordering::Relaxed) };
        self.record(&Operation {
            client,
            txn,
            kind,
            began_ns,
            ended_ns: self.now_ns(),
            ending: Ending::At(at),
            writes: BTreeMap::new(),
            reads,
        })
    }

    /// Resolves the transactions whose outcome is unknown, and completes the history file. Returns
    /// the number of outcomes that remain unknown. `key_of` converts a history key to a row key.
    ///
    /// # Errors
    /// The file cannot be written.
    pub async fn settle(&self, key_of: impl Fn(&[u8]) -> Option<Key>) -> Result<usize, Exit> {
        let unknown = std::mem::take(&mut *lock(&self.unknown));
        let mut left = 0;
        for mut op in unknown {
            op.ending = self.resolve(&op, &key_of).await;
            left += usize::from(op.ending == Ending::Unknown);
            self.record(&op).map_err(failed)?;
        }
        self.recorder.finish().map_err(Exit::failed)?;
        Ok(left)
    }

    /// Asks all groups for the outcome of a transaction. A group that does not know the transaction
    /// reports it as aborted, so the transaction is known to have aborted only if every group says
    /// so.
    async fn resolve(&self, op: &Operation, key_of: &impl Fn(&[u8]) -> Option<Key>) -> Ending {
        let client = self.database.client();
        if op.writes.keys().chain(op.reads.keys()).any(|key| key_of(key).is_none()) {
            return Ending::Unknown;
        }
        // Ask all groups, because the keys may have moved to another group.
        let Ok(groups) = client.groups_there().await else { return Ending::Unknown };
        let mut aborted = 0;
        for group in &groups {
            for _ in 0..SETTLE_ROUNDS {
                let body = proto::operation::Operation::Resolve { txn: op.txn, cancels: false };
                match client.router().call(*group, body).await.map(|reply| reply.body) {
                    Ok(ReplyBody::Outcome(Outcome::Committed(at))) => return Ending::At(at),
                    Ok(ReplyBody::Outcome(Outcome::Aborted)) => {
                        aborted += 1;
                        break;
                    }
                    _ => {}
                }
            }
        }
        if aborted == groups.len() { Ending::Nothing } else { Ending::Unknown }
    }

    fn record(&self, op: &Operation) -> Result<(), Error> {
        let failed = |error: io::Error| {
            Error::new(ErrorKind::Internal, format!("the history cannot be written: {error}"))
        };
        self.recorder.record(|line| write_operation(line, op)).map_err(failed)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
