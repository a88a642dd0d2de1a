//! Foreign keys that a transaction may break until it commits (G33).
//!
//! A statement notes the values that may fail. The later check asks whether a row still refers to such
//! values while no row has them. It depends only on the rows, so a needless note costs only locks.
//!
//! Below SERIALIZABLE at the PostgreSQL port, a key locks only when it is checked (G47). Otherwise, and
//! beyond [`UNCHECKED_MAX`] notes, each statement checks it at once, and notes only what fails.

use super::{Released, read_needed, referenced_key, referring, target, unknown};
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
const UNCHECKED_MAX: usize = 10_000;
const CHECKS_AT_ONCE: usize = 32;
const KEYS_AT_ONCE: usize = 4_096;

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
    /// Those that a change of this table's rows has caused.
    Rows(u32),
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

    /// Notes values without a check, if their key is deferred. Returns whether it did.
    pub(super) fn takes(
        &self,
        from: &Arc<Table>,
        constraint: usize,
        values: &[Value],
        is_new: bool,
    ) -> bool {
        let is_taken = self.defers(from, &from.definition().foreign_keys[constraint])
            && !self.defers_all
            && self.count() < UNCHECKED_MAX;
        if is_taken {
            self.notes.lock().push(Note {
                from: from.clone(),
                constraint,
                values: values.to_vec(),
                is_new,
            });
        }
        is_taken
    }

    /// The number of notes.
    pub fn count(&self) -> usize {
        self.notes.lock().len()
    }

    /// Forgets the notes since [`count`](Self::count), whose writes are undone.
    pub fn truncate(&self, count: usize) {
        self.notes.lock().truncate(count);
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
        for first in (0..count).step_by(KEYS_AT_ONCE) {
            let mut some = self.notes.lock()[first..count.min(first + KEYS_AT_ONCE)].to_vec();
            some.retain(|note| match due {
                Due::All => true,
                Due::Rows(id) => id == if note.is_new { note.from.id() } else { note.key().table },
                Due::Immediate => !self.defers(&note.from, note.key()),
                Due::Table(id) => [note.from.id(), note.key().table].contains(&id),
            });
            for some in without_whole(txn, catalog, some).await?.chunks(CHECKS_AT_ONCE) {
                let checks =
                    Vec::from_iter(some.iter().map(|note| note.clone().check(txn, catalog)));
                futures::future::join_all(checks).await.into_iter().collect::<Result<()>>()?;
            }
        }
        Ok(())
    }
}

/// Locks the keys that new rows refer to, in one read for each path. Returns the notes that remain.
async fn without_whole(txn: &ReadWrite, catalog: &Catalog, notes: Vec<Note>) -> Result<Vec<Note>> {
    let (mut rest, mut by_path) = (Vec::new(), BTreeMap::<_, (Vec<_>, Vec<_>)>::new());
    for note in notes {
        match note.current(catalog).filter(|_| note.is_new) {
            Some((from, constraint)) => {
                let key = &from.definition().foreign_keys[constraint];
                let (path, referenced) = referenced_key(target(catalog, key)?, key, &note.values)?;
                by_path.entry((key.table, path)).or_default().extend([(referenced, note)]);
            }
            None => rest.push(note),
        }
    }
    for ((_, path), (keys, notes)) in by_path {
        let to = target(catalog, notes[0].key())?;
        let found = read_needed(txn, None, (to, path), keys).await?;
        rest.extend(
            notes.into_iter().zip(found).filter_map(|(note, row)| row.is_none().then_some(note)),
        );
    }
    Ok(rest)
}

impl Note {
    fn key(&self) -> &ForeignKey {
        &self.from.definition().foreign_keys[self.constraint]
    }

    /// The table and the position of the key, unless the transaction has dropped that since.
    fn current<'c>(&self, catalog: &'c Catalog) -> Option<(&'c Arc<Table>, usize)> {
        let from = catalog.by_id(self.from.id())?;
        let is_same =
            |key: &ForeignKey| (key.id, &key.columns) == (self.key().id, &self.key().columns);
        Some((from, from.definition().foreign_keys.iter().position(is_same)?))
    }

    async fn check(self, txn: &ReadWrite, catalog: &Catalog) -> Result<()> {
        let Some((from, constraint)) = self.current(catalog) else { return Ok(()) };
        let keys = &from.definition().foreign_keys;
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
            referring(txn, &gone, &mut None, 1).await.map(drop)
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
        for row in referring(txn, &gone, &mut resume, 1).await? {
            if txn.written(&from.encode_key(&row)?).is_some() {
                return Err(unknown(from, gone.constraint, &from.key_values(&row), &gone.values));
            }
        }
        if resume.is_none() {
            return Ok(());
        }
    }
}
