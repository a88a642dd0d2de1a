//! Batches reads. If a task starts several reads of one group before it next waits, for example
//! with `join_all`, all their keys go in one message.
//!
//! ```text
//!   get(a) ─┐ join, then wait for the rest of this turn   ─┐
//!   get(b) ─┼─────────────────────────────────────────────┼─► one ReadSet::Keys ─► one answer
//!   get(c) ─┘                                             ┘      for all three
//! ```
//!
//! No single read owns a batch. The first read to be polled a second time sends the batch, and all
//! reads in it share the reply. Dropping one read's future does not affect the others. The batch is
//! dropped when its last read is dropped.

use futures::FutureExt;
use futures::future::{BoxFuture, Shared, poll_fn};
use parking_lot::Mutex;
use proto::request::Versioned;
use proto::{Error, Key};
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, OnceLock, Weak};
use std::task::Poll;

/// Per-message limits on the number of keys and their total size in bytes. The size limit applies
/// only when several reads are combined; a single read may exceed it.
pub(super) const KEYS_MAX: usize = 1_024;
const BYTES_MAX: usize = 256 << 10;

/// The value of each requested key, in request order.
pub(super) type Values = Vec<Option<Versioned>>;

/// The latest batch for each destination. Keys can be added to it until it is sent.
pub(super) struct Batches<To>(Mutex<BTreeMap<To, Weak<Batch>>>);

/// The keys in a batch, or `None` once the batch has been sent.
type Gathered = Arc<Mutex<Option<Vec<Key>>>>;

struct Batch {
    keys: Gathered,
    /// Sends the keys when it is first polled. It moves to `shared` if several reads wait for it.
    answer: Mutex<Option<Answer>>,
    shared: OnceLock<Shared<Answer>>,
}

type Answer = BoxFuture<'static, Result<Arc<Values>, Error>>;

impl Batch {
    /// A shared future wakes its own task when it ends, and a runtime then wakes another thread.
    /// So a lone read does not share.
    async fn values(self: Arc<Batch>) -> Result<Arc<Values>, Error> {
        let take = |batch: &Batch| batch.answer.lock().take().expect("only one read takes it");
        let batch = match Arc::try_unwrap(self) {
            Ok(alone) if alone.shared.get().is_none() => return take(&alone).await,
            Ok(last) => Arc::new(last),
            Err(batch) => batch,
        };
        batch.shared.get_or_init(|| take(&batch).shared()).clone().await
    }
}

impl<To> Default for Batches<To> {
    fn default() -> Batches<To> {
        Batches(Mutex::new(BTreeMap::new()))
    }
}

impl<To: Ord> Batches<To> {
    /// Reads keys as part of a batch. If this read starts a new batch, `send` is called once, with
    /// all keys of the batch. Otherwise `send` is not used.
    ///
    /// # Errors
    /// If `send` fails, every read in the batch returns its error.
    pub async fn read<F, Fut>(&self, to: To, keys: Vec<Key>, send: F) -> Result<Values, Error>
    where
        F: FnOnce(Vec<Key>) -> Fut + Send + 'static,
        Fut: Future<Output = Result<Values, Error>> + Send + 'static,
    {
        let count = keys.len();
        let (batch, first) = self.join(to, keys, send);
        yield_now().await;
        let values = batch.values().await?;
        Ok(values[first..first + count].to_vec())
    }

    /// Adds keys to a batch. Returns the batch, and the index of the first added key within the
    /// batch.
    fn join<F, Fut>(&self, to: To, keys: Vec<Key>, send: F) -> (Arc<Batch>, usize)
    where
        F: FnOnce(Vec<Key>) -> Fut + Send + 'static,
        Fut: Future<Output = Result<Values, Error>> + Send + 'static,
    {
        let mut open = self.0.lock();
        if let Some(batch) = open.get(&to).and_then(Weak::upgrade)
            && let Some(gathered) = batch.keys.lock().as_mut()
            && fits(gathered, &keys)
        {
            let first = gathered.len();
            gathered.extend(keys);
            return (batch.clone(), first);
        }
        let keys = Arc::new(Mutex::new(Some(keys)));
        let answer = answer(keys.clone(), send).boxed();
        let batch =
            Arc::new(Batch { keys, answer: Mutex::new(Some(answer)), shared: OnceLock::new() });
        open.insert(to, Arc::downgrade(&batch));
        (batch, 0)
    }
}

fn fits(gathered: &[Key], more: &[Key]) -> bool {
    let bytes: usize = gathered.iter().chain(more).map(Key::len).sum();
    gathered.len() + more.len() <= KEYS_MAX && bytes <= BYTES_MAX
}

async fn answer<F, Fut>(keys: Gathered, send: F) -> Result<Arc<Values>, Error>
where
    F: FnOnce(Vec<Key>) -> Fut,
    Fut: Future<Output = Result<Values, Error>>,
{
    let keys = keys.lock().take().unwrap_or_default();
    let count = keys.len();
    counted(send(keys).await?, count).map(Arc::new)
}

/// Checks that an answer has a value for each key.
pub(super) fn counted(values: Values, count: usize) -> Result<Values, Error> {
    if values.len() != count {
        let answered = values.len();
        let message = format!("the server answered {answered} values for {count} keys");
        return Err(Error::FailedPrecondition(message));
    }
    Ok(values)
}

/// Yields once, so that the task can first do any other work that is ready.
pub async fn yield_now() {
    let mut waited = false;
    poll_fn(|context| {
        if std::mem::replace(&mut waited, true) {
            Poll::Ready(())
        } else {
            context.waker().wake_by_ref();
            Poll::Pending
        }
    })
    .await;
}
