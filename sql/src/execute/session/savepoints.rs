//! `SAVEPOINT`, `ROLLBACK TO` and `RELEASE`. Rolling back discards writes. Whether it also frees locks
//! and restores settings depends on the session's rules (G48).

use super::state::{Event, Work};
use super::{Session, state_error};
use crate::execute::strict::Ledger;
use crate::execute::transaction::Draft;
use crate::parser::Name;
use crate::postgres::Settings;
use crate::query::result::{Command, ResultSet};
use std::sync::Arc;
use tables::Result;
use tables::catalog::Dialect;
use tables::write::Modes;
use tables::{Error, ErrorKind};

/// The most savepoints that a transaction can have at a time.
const SAVEPOINTS_MAX: usize = 100_000;

/// A named place in the open transaction.
pub(super) struct Savepoint {
    name: String,
    /// `None` in a read-only transaction.
    saved: Option<Saved>,
    settings: Option<Settings>,
}

/// All that a rollback restores in a read-write transaction.
struct Saved {
    writes: txn::client::Savepoint,
    locks: Option<txn::client::Mark>,
    ledger: Ledger,
    draft: Option<Arc<Draft>>,
    /// The modes of the deferred keys, and the number of their notes.
    modes: Option<(Modes, usize)>,
}

impl Session {
    pub(crate) async fn set_savepoint(&mut self, name: &Name) -> Result<ResultSet> {
        self.start_transaction().await?;
        let saved = match &self.work {
            Work::None => return Err(no_transaction()),
            Work::ReadWrite(transaction, _) => Some(Saved {
                writes: transaction.txn.savepoint(),
                locks: self.rules.savepoints_free_locks().then(|| transaction.txn.mark()),
                ledger: transaction.ledger.lock().clone(),
                draft: transaction.draft.clone(),
                modes: transaction
                    .deferred
                    .as_ref()
                    .map(|keys| (keys.modes.lock().clone(), keys.count())),
            }),
            Work::Announced(_) | Work::ReadOnly(_) => None,
        };
        if self.savepoints.len() == SAVEPOINTS_MAX {
            let message = format!("a transaction can have {SAVEPOINTS_MAX} savepoints");
            return Err(Error::new(ErrorKind::Limit, message).with_hint("RELEASE the old ones"));
        }
        let (name, settings) = (name.text.clone(), self.rules.settings());
        self.savepoints.push(Savepoint { name, saved, settings });
        self.rules.note_savepoints(self.savepoints.len());
        Ok(ResultSet::done(Command::Set))
    }

    /// Returns to the savepoint at a position, which stays. A failed transaction can then go on.
    pub(crate) async fn roll_back_to(&mut self, index: usize) -> Result<()> {
        self.undo_since(index).await?;
        if let Some(settings) = &self.savepoints[index].settings {
            self.rules.restore(settings.clone());
        }
        self.rules.note_savepoints(self.savepoints.len());
        self.phase.advance(Event::RollBackTo);
        Ok(())
    }

    /// Discards the writes, the locks and the savepoints after the savepoint at a position.
    pub(super) async fn undo_since(&mut self, index: usize) -> Result<()> {
        self.savepoints.truncate(index + 1);
        if let Work::ReadWrite(transaction, _) = &mut self.work
            && let Some(Saved { writes, locks, ledger, draft, modes }) =
                &self.savepoints[index].saved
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
        self.rules.unlock_from(index + 1).await;
        Ok(())
    }

    /// Forgets the savepoint at a position, and the later ones.
    pub(crate) fn release(&mut self, index: usize) {
        self.savepoints.truncate(index);
        self.rules.note_savepoints(index);
    }

    /// The number of savepoints.
    pub(crate) fn savepoints(&self) -> usize {
        self.savepoints.len()
    }

    /// The position of the newest savepoint with a name, by the rules of a dialect for names.
    pub(crate) fn find_savepoint(&self, name: &str, dialect: Dialect) -> Option<usize> {
        self.savepoints.iter().rposition(|savepoint| dialect.same_name(&savepoint.name, name))
    }

    /// Like [`find_savepoint`](Self::find_savepoint), with the errors for a statement.
    pub(super) fn savepoint_named(&self, name: &Name) -> Result<usize> {
        self.check_usable()?;
        if !self.in_transaction() {
            return Err(no_transaction());
        }
        self.find_savepoint(&name.text, self.database.dialect()).ok_or_else(|| {
            state_error(&format!("savepoint `{}` does not exist", name.text)).at(name.position)
        })
    }
}

fn no_transaction() -> Error {
    state_error("a savepoint needs an open transaction").with_hint("start one with BEGIN")
}
