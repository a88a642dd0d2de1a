//! Foreign keys that a transaction may break until it commits (G33).
//!
//! Each statement checks them like any other key, but only notes the values that fail. The later
//! check asks whether a row still refers to such values while no row has them. It depends only on
//! the rows, so a rollback to a savepoint need not remove a note.

use super::{Released, referenced_key, referring, target, unknown};
use crate::catalog::clauses::{Action, Deferral};
use crate::catalog::{Catalog, ForeignKey, Table};
use crate::error::{Error, ErrorKind, Result, Subject};
use crate::value::{Row, Value};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use txn::client::ReadWrite;

/// The most broken references that a transaction can carry.
const NOTES_MAX: usize = 2_000_000;
const CHECKS_AT_ONCE: usize = 32;

/// The effect of `SET CONSTRAINTS`: whether the key with an id is deferred. `None` stands for all.
pub type Modes = BTreeMap<Option<u32>, bool>;

/// The notes that a check covers.
#[derive(Clone, Copy)]
pub enum Due {
    /// All, as before a commit.
    All,
    /// Those of the keys that are no longer deferred.
    Immediate,
    /// Those of the keys from or to the table with this id.
    Table(u32),
}

#[derive(Clone)]
struct Note {
    from: Arc<Table>,
    constraint: usize,
    values: Row,
    /// Whether the referring row was written, and not the referenced one removed.
    is_new: bool,
}

/// The broken references of one transaction.
#[derive(Default)]
pub struct Deferred {
    /// See [`Modes`].
    pub modes: Mutex<Modes>,
    notes: Mutex<Vec<Note>>,
    defers_all: bool,
}

/// Notes the error of a foreign key if that is deferred, and returns it otherwise.
pub(super) fn postpone(
    deferred: Option<&Deferred>,
    from: &Arc<Table>,
    constraint: usize,
    values: &[Value],
    error: Error,
) -> Result<()> {
    let key = &from.definition().foreign_keys[constraint];
    let Some(deferred) = deferred.filter(|of| of.defers(from, key)) else { return Err(error) };
    let mut notes = deferred.notes.lock();
    if notes.len() >= NOTES_MAX {
        return Err(Error::new(
            ErrorKind::Limit,
            format!("a transaction can defer {NOTES_MAX} broken references"),
        ));
    }
    notes.push(Note {
        from: from.clone(),
        constraint,
        values: values.to_vec(),
        is_new: error.subject() == Some(&Subject::Referenced),
    });
    Ok(())
}

impl Deferred {
    /// Defers every key, for one statement that consists of several changes.
    pub fn of_all_keys() -> Deferred {
        Deferred { defers_all: true, ..Deferred::default() }
    }

    fn defers(&self, from: &Table, key: &ForeignKey) -> bool {
        let (declared, modes) = (from.definition().conduct(key).deferral, self.modes.lock());
        let chosen = modes.get(&Some(key.id)).or(modes.get(&None)).copied();
        self.defers_all
            || declared != Deferral::NotDeferrable
                && chosen.unwrap_or(declared == Deferral::Deferred)
    }

    /// Whether no reference was broken.
    pub fn is_empty(&self) -> bool {
        self.notes.lock().is_empty()
    }

    /// Checks that references are whole again.
    ///
    /// # Errors
    /// `ForeignKey`, and those of a read.
    pub async fn check(&self, txn: &ReadWrite, catalog: &Catalog, due: Due) -> Result<()> {
        let count = self.notes.lock().len();
        for first in (0..count).step_by(CHECKS_AT_ONCE) {
            let mut some = self.notes.lock()[first..count.min(first + CHECKS_AT_ONCE)].to_vec();
            some.retain(|note| match due {
                Due::All => true,
                Due::Immediate => !self.defers(&note.from, note.key()),
                Due::Table(id) => [note.from.id(), note.key().table].contains(&id),
            });
            let checks = Vec::from_iter(some.into_iter().map(|note| note.check(txn, catalog)));
            futures::future::join_all(checks).await.into_iter().collect::<Result<()>>()?;
        }
        Ok(())
    }
}

impl Note {
    fn key(&self) -> &ForeignKey {
        &self.from.definition().foreign_keys[self.constraint]
    }

    async fn check(self, txn: &ReadWrite, catalog: &Catalog) -> Result<()> {
        // The transaction may have dropped the key since.
        let Some(from) = catalog.by_id(self.from.id()) else { return Ok(()) };
        let keys = &from.definition().foreign_keys;
        let is_same =
            |key: &ForeignKey| (key.id, &key.columns) == (self.key().id, &self.key().columns);
        let Some(constraint) = keys.iter().position(is_same) else { return Ok(()) };
        let (_, key) =
            referenced_key(target(catalog, &keys[constraint])?, &keys[constraint], &self.values)?;
        let gone = Released {
            key,
            from: from.clone(),
            constraint,
            values: self.values,
            successor: None,
            action: Action::NoAction,
            is_deleted: false,
            after_write: 0,
        };
        let values = from.key_text(&gone.values);
        let checked = if self.is_new && from.definition().unproven.contains(&keys[constraint].id) {
            Box::pin(check_written(txn, gone)).await
        } else {
            referring(txn, &gone, &mut None).await.map(drop)
        };
        checked.map_err(|error| match error.kind() {
            ErrorKind::ForeignKey if self.is_new => {
                let message = format!(
                    "a row of table `{}` refers to {values}, which does not exist (foreign key `{}`)",
                    from.name(),
                    keys[constraint].name
                );
                let error = error.with_message(message).with_subject(Subject::Referenced);
                catalog.conceal(error.with_key(values))
            }
            _ => catalog.conceal(error),
        })
    }
}

/// Fails if a row that the transaction has written refers to a missing key. Other rows may do so
/// while the foreign key is `NOT VALID`.
async fn check_written(txn: &ReadWrite, gone: Released) -> Result<()> {
    // For a cascade, `referring` returns the rows, and does not fail at the first.
    let gone = Released { action: Action::Cascade, is_deleted: true, ..gone };
    let (from, mut resume) = (&gone.from, None);
    loop {
        for row in referring(txn, &gone, &mut resume).await? {
            if txn.written(&from.encode_key(&row)?).is_some() {
                return Err(unknown(from, gone.constraint, &from.key_values(&row), &gone.values));
            }
        }
        if resume.is_none() {
            return Ok(());
        }
    }
}
