//! `SAVEPOINT`, `ROLLBACK TO` and `RELEASE`. Rolling back discards writes. It frees locks only at the
//! PostgreSQL port, below SERIALIZABLE (G48).

use super::{Session, State, failed, state_error};
use crate::execute::strict::Ledger;
use crate::execute::transaction::Draft;
use crate::parser::Name;
use crate::query::result::{Command, ResultSet};
use std::sync::Arc;
use tables::Result;
use tables::write::Modes;
use tables::{Error, ErrorKind};

/// The most savepoints that a transaction can have at a time.
const SAVEPOINTS_MAX: usize = 100_000;

/// A named place in the open transaction.
pub(super) struct Savepoint {
    name: String,
    /// `None` in a read-only transaction.
    work: Option<Work>,
}

/// All that a rollback restores.
struct Work {
    writes: txn::client::Savepoint,
    locks: Option<txn::client::Mark>,
    ledger: Ledger,
    draft: Option<Arc<Draft>>,
    /// The modes of the deferred keys, and the number of their notes.
    modes: Option<(Modes, usize)>,
}

impl Session {
    pub(super) async fn set_savepoint(&mut self, name: &Name) -> Result<ResultSet> {
        self.start_transaction().await?;
        let work = match &self.state {
            State::Idle => return Err(no_transaction()),
            State::Failed(reason) => return Err(failed(reason)),
            State::ReadWrite(transaction, _) => Some(Work {
                writes: transaction.txn.savepoint(),
                locks: self.connection.as_ref().map(|_| transaction.txn.mark()),
                ledger: transaction.ledger.lock().clone(),
                draft: transaction.draft.clone(),
                modes: transaction
                    .deferred
                    .as_ref()
                    .map(|keys| (keys.modes.lock().clone(), keys.count())),
            }),
            State::Begun(_) | State::ReadOnly(_) => None,
        };
        if self.savepoints.len() == SAVEPOINTS_MAX {
            let message = format!("a transaction can have {SAVEPOINTS_MAX} savepoints");
            return Err(Error::new(ErrorKind::Limit, message).with_hint("RELEASE the old ones"));
        }
        self.savepoints.push(Savepoint { name: name.text.clone(), work });
        Ok(ResultSet::done(Command::Set))
    }

    /// Discards the writes and savepoints after a savepoint, which stays.
    pub(super) async fn roll_back_to(&mut self, name: &Name) -> Result<ResultSet> {
        let index = self.find_savepoint(name)?;
        self.savepoints.truncate(index + 1);
        if let (
            State::ReadWrite(transaction, _),
            Some(Work { writes, locks, ledger, draft, modes }),
        ) = (&mut self.state, &self.savepoints[index].work)
        {
            transaction.draft.clone_from(draft);
            if let (Some(keys), Some((modes, notes))) = (&transaction.deferred, modes) {
                keys.modes.lock().clone_from(modes);
                keys.truncate(*notes);
            }
            transaction.txn.rollback_to(*writes);
            transaction.ledger.lock().clone_from(ledger);
            transaction.written.set(transaction.txn.bytes_in_memory())?;
            if let Some(mark) = *locks {
                let freed = transaction.free_since(mark).await.map_err(|error| {
                    Error::new(ErrorKind::Aborted, format!("its locks cannot be freed: {error}"))
                });
                self.fail_on_abort(freed).await?;
            }
        }
        Ok(ResultSet::done(Command::Rollback))
    }

    /// Forgets a savepoint and the later ones.
    pub(super) fn release(&mut self, name: &Name) -> Result<ResultSet> {
        let index = self.find_savepoint(name)?;
        self.savepoints.truncate(index);
        Ok(ResultSet::done(Command::Set))
    }

    /// Finds the newest savepoint with a name.
    fn find_savepoint(&self, name: &Name) -> Result<usize> {
        match &self.state {
            State::Idle => return Err(no_transaction()),
            State::Failed(reason) => return Err(failed(reason)),
            _ => {}
        }
        let has_name =
            |savepoint: &Savepoint| self.database.dialect().same_name(&savepoint.name, &name.text);
        self.savepoints.iter().rposition(has_name).ok_or_else(|| {
            state_error(&format!("savepoint `{}` does not exist", name.text)).at(name.position)
        })
    }
}

fn no_transaction() -> Error {
    state_error("a savepoint needs an open transaction").with_hint("start one with BEGIN")
}
