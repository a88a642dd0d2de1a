//! Locks a table in one of PostgreSQL's modes (G45).

use super::ReadWrite;
use super::patience::Conflict;
use super::read_write::State;
use proto::keys::key_after;
use proto::locking::{Aim, Part, TableMode};
use proto::retired::table_of;
use proto::{Error, Key, KeyRange};

impl State {
    /// Notes the table of a read with a lock such as `FOR UPDATE`.
    pub(super) fn note_asked(&mut self, key: &Key) {
        if let Some(table) = table_of(key).filter(|_| self.is_eager()) {
            let number = self.numbers.next();
            self.numbers.statement_tables.entry(Key::copy_from_slice(table)).or_insert(number);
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
                Err(_) if self.has_met(Conflict::InTheWay) => {
                    let passing = std::mem::take(&mut self.shared.state.lock().patience.passing);
                    self.free(since.0, None, Part::Yielded(passing)).await?;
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
        match self.transaction_snapshot() {
            Some(snapshot) => self.verify_locked(&snapshot, std::slice::from_ref(range)).await,
            None => Ok(()),
        }
    }

    /// Notes that a statement has asked for locks in the table with these keys.
    pub fn note_locked(&self, range: &KeyRange) {
        let numbers = &mut self.shared.state.lock().numbers;
        let number = numbers.next();
        numbers.tables.entry(range.start.clone()).or_insert(number);
    }

    /// Ends a run of a statement. If its result counts, so do the locks that it has asked for (G31).
    pub fn end_run(&self, counts: bool) {
        let numbers = &mut self.shared.state.lock().numbers;
        for (table, number) in
            std::mem::take(&mut numbers.statement_tables).into_iter().filter(|_| counts)
        {
            numbers.tables.entry(table).or_insert(number);
        }
    }

    /// Whether the attempt still has such locks in the table with this first key.
    pub fn has_locked(&self, start: &Key) -> bool {
        self.shared.state.lock().numbers.tables.contains_key(start)
    }
}
