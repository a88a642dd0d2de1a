//! Prefetched locks: those that a pipeline takes before its statements run (K13).
//!
//! They must close no cycle that the statements would not close by themselves. So the requests for
//! them do not wait. And a statement that has to wait first frees those that no earlier one has used.

use super::{Mark, ReadWrite};
use proto::operation::Selection;
use proto::request::ReadSet;
use proto::{Error, Key};
use std::collections::BTreeSet;
use std::time::Duration;

/// A statement waits this long before it frees prefetched locks.
const WAIT_MAX: Duration = Duration::from_millis(20);

/// The prefetched locks of the last pipeline.
#[derive(Default)]
pub(super) struct PrefetchedLocks {
    /// The point before their first request.
    since: Mark,
    /// The keys that no statement has read.
    unused: BTreeSet<Key>,
    /// Those that only the running statement has read.
    in_use: Vec<Key>,
    /// Whether that statement has a [`ShortWaits`].
    cuts_waits: bool,
    /// Whether a wait of it has reached its limit.
    has_timed_out: bool,
}

impl PrefetchedLocks {
    pub fn note_keys(&mut self, keys: &[Key]) {
        if !self.unused.is_empty() {
            self.in_use.extend(keys.iter().filter_map(|key| self.unused.take(key)));
        }
    }

    pub fn note_request(&mut self, what: &Selection) {
        let ranges = match what {
            Selection::Plain(ReadSet::Keys(keys)) => return self.note_keys(keys),
            Selection::Plain(ReadSet::Range { range, .. }) => std::slice::from_ref(range),
            Selection::Ranges(read) => &read.ranges,
            Selection::Plain(_) => &[],
        };
        let is_read = |key: &Key| ranges.iter().any(|range| range.contains(key));
        self.in_use.extend(self.unused.extract_if(.., is_read));
    }

    /// The limit for a wait, from that of the attempt.
    pub fn limit(&self, usual: Option<Duration>) -> Option<Duration> {
        if self.cuts_waits {
            Some(usual.map_or(WAIT_MAX, |usual| usual.min(WAIT_MAX)))
        } else {
            usual
        }
    }

    pub fn note_timeout(&mut self) {
        self.has_timed_out = true;
    }

    /// Cuts the waits of the next statement short, if any lock is unused. Returns whether one is.
    fn begin_statement(&mut self) -> bool {
        if self.unused.is_empty() {
            return false;
        }
        self.in_use.clear();
        (self.cuts_waits, self.has_timed_out) = (true, false);
        true
    }

    /// Takes the keys that no earlier statement has read.
    fn take(&mut self) -> (Mark, impl Iterator<Item = Key> + use<>) {
        let PrefetchedLocks { since, unused, in_use, .. } = std::mem::take(self);
        (since, unused.into_iter().chain(in_use))
    }
}

/// Cuts the waits of a statement short while its attempt holds prefetched locks, until it is dropped.
pub struct ShortWaits<'t> {
    txn: &'t ReadWrite,
    /// The point before the statement's requests.
    since: Mark,
}

impl Drop for ShortWaits<'_> {
    fn drop(&mut self) {
        self.txn.shared.state.lock().prefetched.cuts_waits = false;
    }
}

impl ShortWaits<'_> {
    /// Whether a wait was cut short.
    pub fn has_timed_out(&self) -> bool {
        self.txn.shared.state.lock().prefetched.has_timed_out
    }

    /// Frees the locks of the statement, and the prefetched ones that no write needs. The writes of the
    /// statement must be undone.
    ///
    /// # Errors
    /// A release fails.
    pub async fn free_locks(self) -> Result<(), Error> {
        self.txn.free_since(self.since).await?;
        let (since, keys) = self.txn.shared.state.lock().prefetched.take();
        let mut spare = Vec::new();
        for key in keys {
            if self.txn.shared.state.lock().buffer.own(&key, usize::MAX)?.is_none() {
                spare.push(key);
            }
        }
        self.txn.free_keys_since(since, spare).await
    }
}

impl ReadWrite {
    /// Awaits reads whose locks come earlier than a statement would take them. Where writes are
    /// locked at once, they must not wait, and one refusal frees them all. They return
    /// the keys that no statement would lock. `later` has their keys, if other statements come first.
    ///
    /// # Errors
    /// A read or the release fails.
    pub async fn tentatively(
        &self,
        reads: impl Future<Output = Result<Vec<Key>, Error>>,
        later: Option<BTreeSet<Key>>,
    ) -> Result<(), Error> {
        if !self.isolation().locks_writes_at_once() {
            return reads.await.map(drop);
        }
        let since = self.mark();
        let absent = match reads.await {
            Ok(absent) => absent,
            Err(error) if error.is_aborted() => return Err(error),
            Err(_) => return self.free_since(since).await,
        };
        if let Some(mut unused) = later {
            absent.iter().for_each(|key| _ = unused.remove(key));
            self.shared.state.lock().prefetched =
                PrefetchedLocks { since, unused, ..PrefetchedLocks::default() };
        }
        if absent.is_empty() { Ok(()) } else { self.free_keys_since(since, absent).await }
    }

    /// Call it before a change runs. Returns `None` if no prefetched lock is unused.
    pub fn shorten_waits(&self) -> Option<ShortWaits<'_>> {
        let has_unused = self.shared.state.lock().prefetched.begin_statement();
        has_unused.then(|| ShortWaits { txn: self, since: self.mark() })
    }
}
