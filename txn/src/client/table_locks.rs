//! Locks a table in one of PostgreSQL's modes (G45).

use super::views::Reads;
use super::{Mark, ReadWrite};
use proto::keys::key_after;
use proto::locking::{Aim, TableMode};
use proto::retired::table_of;
use proto::{Conflict, Error, Key, KeyRange};
use std::collections::BTreeMap;

/// The tables in which statements have asked for locks, as `FOR UPDATE` does. Each has its first key,
/// and the point of its first such request.
#[derive(Default)]
pub(super) struct LockedTables {
    of_earlier_statements: BTreeMap<Key, Mark>,
    /// The running statement may still run again under another schema.
    of_running_statement: BTreeMap<Key, Mark>,
}

impl LockedTables {
    /// Notes the table of a key for which the running statement asks.
    pub fn note_key(&mut self, key: &Key, at: Mark) {
        if let Some(table) = table_of(key) {
            self.of_running_statement.entry(Key::copy_from_slice(table)).or_insert(at);
        }
    }

    pub fn forget_since(&mut self, mark: Mark) {
        self.of_earlier_statements.retain(|_, first| *first < mark);
    }

    fn note_table(&mut self, start: Key, at: Mark) {
        self.of_earlier_statements.entry(start).or_insert(at);
    }

    fn end_run(&mut self, counts: bool) {
        let tables = std::mem::take(&mut self.of_running_statement);
        if counts {
            tables.into_iter().for_each(|(start, at)| self.note_table(start, at));
        }
    }
}

impl ReadWrite {
    /// Locks the table with these keys and this path. The mode comes first, on the first key, so two
    /// calls never share the groups between them.
    ///
    /// # Errors
    /// As for a read.
    pub async fn lock_table(
        &self,
        range: &KeyRange,
        path: u32,
        mode: TableMode,
    ) -> Result<(), Error> {
        let first = KeyRange { start: range.start.clone(), end: key_after(&range.start) };
        let rest = KeyRange { start: first.end.clone(), end: range.end.clone() };
        let (since, whole) = (self.mark(), ReadWrite { aim: (Aim::Table, 0), ..self.locking() });
        loop {
            let locked = async {
                let claim = mode.claim(path);
                whole.claiming(claim).lock(&first, claim.mode()).await?;
                let Some(claim) = mode.rows(path) else { return Ok(()) };
                whole.claiming(claim).lock(&rest, claim.mode()).await
            };
            match locked.await {
                Err(Error::Conflict(Conflict::InTheWay(passing))) => {
                    self.yield_since(since, passing).await?;
                }
                done => return done,
            }
        }
    }

    /// Like [`lock_table`](Self::lock_table) in a strong mode, and waits as [`freeze`](Self::freeze)
    /// does. Under snapshot isolation, the table must be as in the snapshot.
    ///
    /// # Errors
    /// `Aborted` if it has changed, and as for a read.
    pub async fn freeze_table(
        &self,
        range: &KeyRange,
        path: u32,
        mode: TableMode,
    ) -> Result<(), Error> {
        Box::pin(self.validate()).await?;
        self.lock_table(range, path, mode).await?;
        self.shared.inner.passed(self.newest_seen()).await?;
        let snapshot = match &self.shared.state.lock().reads {
            Reads::Snapshot(reads) if !self.isolation().is_read_committed() => {
                reads.snapshot().cloned()
            }
            _ => None,
        };
        match snapshot {
            Some(snapshot) => self.verify_locked(&snapshot, std::slice::from_ref(range)).await,
            None => Ok(()),
        }
    }

    /// Notes that a statement has asked for locks in the table with these keys.
    pub fn note_locked(&self, range: &KeyRange) {
        let state = &mut *self.shared.state.lock();
        state.locked_tables.note_table(range.start.clone(), state.numbers.next());
    }

    /// Ends a run of a statement. If its result counts, so do the locks that it has asked for (G31).
    pub fn end_run(&self, counts: bool) {
        self.shared.state.lock().locked_tables.end_run(counts);
    }

    /// Whether the attempt still has such locks in the table with this first key.
    pub fn has_locked(&self, start: &Key) -> bool {
        self.shared.state.lock().locked_tables.of_earlier_statements.contains_key(start)
    }
}
