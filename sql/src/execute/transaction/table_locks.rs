//! Locks tables by their names (G45).

use super::Transaction;
use proto::locking::TableMode;
use tables::Result;
use tables::catalog::{Access, Table};

impl Transaction {
    /// `LOCK TABLE`. During the wait, the table can get other keys, or another table its name.
    pub(crate) async fn lock_table(
        &self,
        name: &str,
        mode: TableMode,
        may_wait: bool,
    ) -> Result<()> {
        let locking = if may_wait { self.txn.clone() } else { self.txn.clone().without_waiting() };
        let mut locked = None;
        while let table = self.table(name).await?
            && locked.replace(table.path().id()) != Some(table.path().id())
        {
            self.check_locking(&table, mode)?;
            if let Err(error) = locking.lock_table(&table.range(), table.path().id(), mode).await {
                return Err(self.reported(error.into()).await);
            }
        }
        self.txn.note_locked(&self.table(name).await?.range());
        Ok(())
    }

    fn check_locking(&self, table: &Table, mode: TableMode) -> Result<()> {
        let check = |access| self.catalog().check(table, access);
        match mode {
            TableMode::AccessShare if check(Access::Select(&[])).is_ok() => Ok(()),
            TableMode::RowExclusive if check(Access::Insert(&[])).is_ok() => Ok(()),
            _ => check(Access::Update(&[])).or_else(|_| check(Access::Delete)),
        }
    }
}
