//! The locks that a pipeline takes before its statements run (K13).
//!
//! They must close no cycle that the statements would not close by themselves. So the requests for
//! them do not wait. And a statement that has to wait first frees those that no earlier one has used.

use super::read_write::State;
use super::{Conflict, Mark, ReadWrite};
use proto::operation::Selection;
use proto::request::ReadSet;
use proto::{Error, Key};
use std::collections::BTreeSet;
use std::time::Duration;

/// A statement waits this long before it frees early locks.
const WAIT_MAX: Duration = Duration::from_millis(20);

/// The early locks of the last pipeline.
#[derive(Default)]
pub(super) struct EarlyLocks {
    /// The number of their first request.
    first: u32,
    /// The keys that no statement has read.
    unused: BTreeSet<Key>,
    /// Those that only the running statement has read.
    in_use: Vec<Key>,
    /// Whether that statement can run again.
    is_hurried: bool,
    /// Whether a wait of it has reached its limit.
    pub has_waited: bool,
}

impl EarlyLocks {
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
    pub fn limit(&self, own: Option<Duration>) -> Option<Duration> {
        if self.is_hurried { Some(own.map_or(WAIT_MAX, |own| own.min(WAIT_MAX))) } else { own }
    }
}

impl State {
    /// Takes the early locks that neither an earlier statement nor a write needs.
    fn take_spare_locks(&mut self) -> Result<(Mark, Vec<Key>), Error> {
        let EarlyLocks { first, unused, in_use, .. } = std::mem::take(&mut self.early_locks);
        let mut spare = Vec::new();
        for key in unused.into_iter().chain(in_use) {
            if self.own(&key, usize::MAX)?.is_none() {
                spare.push(key);
            }
        }
        Ok((Mark(first), spare))
    }
}

/// Cuts the waits of a statement short, until it is dropped.
pub struct Hurried<'t>(&'t ReadWrite, Mark);

impl Drop for Hurried<'_> {
    fn drop(&mut self) {
        self.0.shared.state.lock().early_locks.is_hurried = false;
    }
}

impl Hurried<'_> {
    /// Whether a wait was cut short.
    pub fn has_waited(&self) -> bool {
        self.0.shared.state.lock().early_locks.has_waited
    }

    /// Frees the locks of the statement, and the early ones. Its writes must be undone.
    ///
    /// # Errors
    /// A release fails.
    pub async fn make_way(self) -> Result<(), Error> {
        self.0.free_since(self.1).await?;
        let (since, keys) = self.0.shared.state.lock().take_spare_locks()?;
        self.0.free_keys_since(since, keys).await
    }
}

impl ReadWrite {
    /// Awaits reads whose locks come earlier than a statement would take them. In an
    /// [eager](Self::is_eager) attempt they must not wait, and one refusal frees them all. They return
    /// the keys that no statement would lock. `later` has their keys, if other statements come first.
    ///
    /// # Errors
    /// A read or the release fails.
    pub async fn tentatively(
        &self,
        reads: impl Future<Output = Result<Vec<Key>, Error>>,
        later: Option<BTreeSet<Key>>,
    ) -> Result<(), Error> {
        if !self.is_eager() {
            return reads.await.map(drop);
        }
        let since = self.mark();
        let absent = match reads.await {
            Ok(absent) => absent,
            Err(error) if error.is_aborted() => return Err(error),
            Err(_) => {
                self.has_met(Conflict::Busy);
                return self.free_since(since).await;
            }
        };
        if let Some(mut unused) = later {
            absent.iter().for_each(|key| _ = unused.remove(key));
            self.shared.state.lock().early_locks =
                EarlyLocks { first: since.0, unused, ..EarlyLocks::default() };
        }
        if absent.is_empty() { Ok(()) } else { self.free_keys_since(since, absent).await }
    }

    /// Call it before a change runs. Returns `None` if no early lock is unused.
    pub fn hurry(&self) -> Option<Hurried<'_>> {
        {
            let early = &mut self.shared.state.lock().early_locks;
            if early.unused.is_empty() {
                return None;
            }
            early.in_use.clear();
            (early.is_hurried, early.has_waited) = (true, false);
        }
        Some(Hurried(self, self.mark()))
    }
}
