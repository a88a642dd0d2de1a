//! Checks the foreign keys that a batch of changes may have violated.
//!
//! | change | check at the end of the batch (W5) | lock |
//! |---|---|---|
//! | a row refers to another key | the key exists | the existence of the referenced key; at the PostgreSQL port, all keys of its row (G47) |
//! | a key is deleted or changed | no row refers to it, or those rows are deleted too | the range of referring rows |
//!
//! As a result, a transaction that adds a reference conflicts with one that deletes the referenced
//! row (W8).

mod deferred;
mod spilled;

pub use deferred::{Deferred, Due, Modes};

use crate::catalog::Phase;
use crate::catalog::claims::RowLock;
use crate::catalog::clauses::Action;
use crate::catalog::{Catalog, ForeignKey, OnDelete, Path, Table};
use crate::error::{Error, ErrorKind, Result, Subject};
use crate::lease::Schema;
use crate::plants;
use crate::read::Reader;
use crate::value::{Row, Value};
use futures::future::try_join_all;
use proto::claim::{Claim, Columns};
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use spilled::{Gone, Spilled};
use std::collections::BTreeMap;
use std::sync::Arc;
use txn::client::ReadWrite;
use txn::sizes::Sizes;

/// The maximum number of referring rows to read at a time.
const PAGE_ROWS: u32 = 1_024;

/// The foreign keys that must be checked at the end of a batch of changes.
#[derive(Default)]
pub(super) struct References {
    /// The referenced keys that must exist, indexed by constraint id and referring row key.
    needed: BTreeMap<(u32, Key), Needed>,
    /// The referenced keys that the batch may have removed, indexed by constraint id and referenced
    /// key.
    released: BTreeMap<(u32, Key), Released>,
    /// Like `released`, for the keys that are deleted with an action on their referring rows.
    cascading: BTreeMap<(u32, Key), Released>,
    /// The same for changed keys, by the id of their constraint (G33).
    moved: BTreeMap<u32, Vec<Released>>,
    /// Where the failures of deferred keys go. Without it, all keys are checked at once.
    pub deferred: Option<Arc<Deferred>>,
    /// The rows that were written while a cascade waited, each with the number of its write.
    written: BTreeMap<Key, u64>,
    writes: u64,
    /// Whether the writes come from an action. A cascade may delete such rows.
    pub is_acting: bool,
    /// While a cascade runs, its [`Released::after_write`].
    cascade_after: Option<u64>,
    /// The number of the last write that the running cascade has deleted, or 0.
    last_deleted: u64,
    spilled: Spilled,
}

/// A referenced key that must exist at the end of the batch.
struct Needed {
    key: Key,
    /// The id of the table or index that has the key.
    path: u32,
    from: Arc<Table>,
    constraint: usize,
    /// The primary key of the referring row.
    row: Key,
    /// The values of the referring columns.
    values: Row,
}

/// A referenced key that the batch may have removed.
pub(super) struct Released {
    key: Key,
    /// The table whose rows may refer to the key.
    pub from: Arc<Table>,
    constraint: usize,
    pub values: Row,
    /// The values that the referenced row has now, if it was changed.
    pub successor: Option<Row>,
    pub action: Action,
    /// Whether the row with this key was deleted. Otherwise, its referenced values were changed.
    is_deleted: bool,
    /// The number of the last write before the change that has caused this one.
    after_write: u64,
}

impl Released {
    pub fn foreign_key(&self) -> &ForeignKey {
        &self.from.definition().foreign_keys[self.constraint]
    }

    /// Whether the rows that refer to the key are deleted too.
    pub fn cascades(&self) -> bool {
        self.is_deleted && self.action == Action::Cascade
    }

    /// Whether no row can refer to both keys, and both delete their rows (K11).
    pub fn cascades_beside(&self, next: &Released) -> bool {
        let is_same_key = self.foreign_key().id == next.foreign_key().id;
        is_same_key && self.key < next.key && self.cascades() && next.cascades()
    }

    /// Drops the rows that an index has found, although an action has given them another key.
    pub fn still_referring(&self, catalog: &Catalog, found: Vec<Row>) -> Result<Vec<Row>> {
        let (key, mut rows) = (self.foreign_key(), Vec::new());
        for row in found {
            let (_, now) = referenced_key(
                target(catalog, key)?,
                key,
                &values_of(&self.from, &key.columns, &row),
            )?;
            rows.extend((now == self.key).then_some(row));
        }
        Ok(rows)
    }
}

/// What a foreign key does now. It changes no row while a job still checks it (J12).
fn action(from: &Table, constraint: usize, is_deleted: bool) -> Action {
    let key = &from.definition().foreign_keys[constraint];
    let action = from.definition().conduct(key).action(key, is_deleted);
    if key.phase == Phase::Public || key.cascades() || !action.changes_rows() {
        action
    } else {
        Action::NoAction
    }
}

/// Whether a row needs a referenced row. With `MATCH FULL`, one with some NULLs finds none.
fn refers(table: &Table, key: &ForeignKey, values: &[Value]) -> bool {
    !values.iter().any(Value::is_null)
        || !values.iter().all(Value::is_null) && table.definition().conduct(key).is_full
}

impl References {
    /// Records that a row changes from `old` to `new`. `old` is `None` for an insert, and `new` is
    /// `None` for a delete.
    pub fn change(
        &mut self,
        catalog: &Catalog,
        table: &Arc<Table>,
        row: &Key,
        old: Option<&[Value]>,
        new: Option<&[Value]>,
    ) -> Result<()> {
        if new.is_none() {
            self.forget_write(row);
        } else if self.has_cascades() && !self.is_acting {
            self.writes += 1;
            self.written.insert(row.clone(), self.writes);
        }
        for (index, constraint) in table.definition().foreign_keys.iter().enumerate() {
            if constraint.is_enforced() {
                self.refer(catalog, table, index, row, old, new)?;
            }
        }
        let Some(old) = old else { return Ok(()) };
        for from in catalog.referring(table.id()) {
            for (index, constraint) in from.definition().foreign_keys.iter().enumerate() {
                if !constraint.is_enforced() || constraint.table != table.id() {
                    continue;
                }
                let values = values_of(table, &constraint.referenced, old);
                let is_kept =
                    new.is_some_and(|new| values_of(table, &constraint.referenced, new) == values);
                if is_kept || values.iter().any(Value::is_null) {
                    continue;
                }
                let (_, key) = referenced_key(table, constraint, &values)?;
                let released = Released {
                    key: key.clone(),
                    from: from.clone(),
                    constraint: index,
                    values,
                    is_deleted: new.is_none(),
                    successor: new.map(|new| values_of(table, &constraint.referenced, new)),
                    action: action(from, index, new.is_none()),
                    after_write: self.cascade_after.unwrap_or(self.writes),
                };
                self.release((constraint.id, key), released);
            }
        }
        Ok(())
    }

    /// Records that a row leaves its key, and will come back as `new` under another one.
    pub fn leave(
        &mut self,
        catalog: &Catalog,
        table: &Arc<Table>,
        row: &Key,
        old: &[Value],
        new: &[Value],
    ) -> Result<()> {
        self.change(catalog, table, row, Some(old), Some(new))?;
        for constraint in &table.definition().foreign_keys {
            self.needed.remove(&(constraint.id, row.clone()));
        }
        Ok(())
    }

    fn release(&mut self, id: (u32, Key), gone: Released) {
        self.released.remove(&id);
        self.cascading.remove(&id);
        match (gone.action.changes_rows(), gone.is_deleted) {
            (true, false) => self.moved.entry(id.0).or_default().push(gone),
            (true, true) => drop(self.cascading.insert(id, gone)),
            (false, _) => drop(self.released.insert(id, gone)),
        }
    }

    /// Ends an action. The default that it has set may be the very key that is gone.
    pub fn end_action(&mut self, gone: Released) {
        if gone.action == Action::SetDefault {
            self.release(
                (gone.foreign_key().id, gone.key.clone()),
                Released { action: Action::NoAction, ..gone },
            );
        }
    }

    /// Takes the changed keys of one constraint with an action.
    pub fn take_moved(&mut self) -> Option<Vec<Released>> {
        self.moved.pop_first().map(|(_, all)| all)
    }

    /// Records that a row is deleted, with its parent or by itself.
    pub fn forget_write(&mut self, row: &Key) {
        self.last_deleted = self.last_deleted.max(self.written.remove(row).unwrap_or(0));
    }

    /// Records that the key referenced by a new or changed row must exist at the end of the batch.
    fn refer(
        &mut self,
        catalog: &Catalog,
        table: &Arc<Table>,
        constraint: usize,
        row: &Key,
        old: Option<&[Value]>,
        new: Option<&[Value]>,
    ) -> Result<()> {
        let definition = &table.definition().foreign_keys[constraint];
        let was_changed = self.needed.remove(&(definition.id, row.clone())).is_some();
        let Some(new) = new else { return Ok(()) };
        let values = values_of(table, &definition.columns, new);
        let is_kept = old.is_some_and(|old| values_of(table, &definition.columns, old) == values);
        if (is_kept && !was_changed) || !refers(table, definition, &values) {
            return Ok(());
        }
        let (path, key) = referenced_key(target(catalog, definition)?, definition, &values)?;
        let from = table.clone();
        let needed = Needed { key, path, from, constraint, row: row.clone(), values };
        self.needed.insert((definition.id, row.clone()), needed);
        Ok(())
    }

    /// Takes the referenced keys that the batch may have removed. All cascades must have ended.
    pub fn take_released(&mut self, txn: &ReadWrite) -> Result<Gone> {
        let rest = std::mem::take(&mut self.released).into_values().collect();
        Ok(Gone { spilled: self.spilled.released.drain(txn)?, rest })
    }

    /// Whether the batch has removed a key with an action on its referring rows.
    pub fn has_cascades(&self) -> bool {
        !self.moved.is_empty() || !self.cascading.is_empty() || !self.spilled.cascading.is_empty()
    }

    /// Takes the deleted keys whose referring rows must be deleted too.
    pub fn take_cascades(&mut self, txn: &ReadWrite) -> Result<Gone> {
        let rest = std::mem::take(&mut self.cascading).into_values().collect();
        Ok(Gone { spilled: self.spilled.cascading.drain(txn)?, rest })
    }

    /// Notes that the next deletions follow from `gone`, until [`end_cascade`](Self::end_cascade).
    pub fn begin_cascade(&mut self, gone: &Released) {
        (self.cascade_after, self.last_deleted) = (Some(gone.after_write), 0);
    }

    /// Ends the cascade of `gone`.
    ///
    /// # Errors
    /// `ForeignKey` if it has deleted a row that was written after `gone` was deleted.
    pub fn end_cascade(&mut self, gone: &Released) -> Result<()> {
        self.cascade_after = None;
        if self.last_deleted > gone.after_write { Err(drops_a_write(gone)) } else { Ok(()) }
    }

    /// Checks that all needed keys exist.
    ///
    /// # Errors
    /// `ForeignKey` if a needed key does not exist.
    pub async fn check(
        mut self,
        txn: &ReadWrite,
        catalog: &Catalog,
        schema: Option<&Schema>,
    ) -> Result<()> {
        if !self.spilled.needed.is_empty() {
            Box::pin(self.check_spilled(txn, catalog)).await?;
        }
        if self.needed.is_empty() {
            return Ok(());
        }
        let deferred = self.deferred.as_deref().filter(|_| txn.isolation().locks_writes_at_once());
        let needed = self
            .needed
            .into_values()
            .map(|of| ((of.path, of.key.clone(), of.from.id(), of.constraint), of));
        let mut needed: Vec<Needed> = needed.collect::<BTreeMap<_, _>>().into_values().collect();
        needed.retain(|of| {
            !deferred.is_some_and(|later| later.takes(&of.from, of.constraint, &of.values, true))
        });
        let mut reads = Vec::new();
        for of_path in needed.chunk_by(|one, next| one.path == next.path) {
            let Needed { from, constraint, path, .. } = &of_path[0];
            let to = target(catalog, &from.definition().foreign_keys[*constraint])?;
            let keys = of_path.iter().map(|needed| needed.key.clone()).collect();
            reads.push(read_needed(txn, schema, (to, *path), keys));
        }
        let found = try_join_all(reads).await?.into_iter().flatten();
        for (Needed { from, constraint, row, values, .. }, _) in
            needed.iter().zip(found).filter(|(_, found)| found.is_none())
        {
            let error =
                unknown(from, *constraint, &from.layout().decode(row).unwrap_or_default(), values);
            deferred::postpone(self.deferred.as_deref(), from, *constraint, values, error)?;
        }
        Ok(())
    }

    /// Fails if a row refers to a key that is gone, unless that can wait for the commit.
    pub async fn check_unreferred(
        deferred: Option<&Deferred>,
        txn: &ReadWrite,
        gone: &Released,
    ) -> Result<()> {
        let later = deferred
            .filter(|_| txn.isolation().locks_writes_at_once() && gone.action == Action::NoAction);
        if later.is_some_and(|later| later.takes(&gone.from, gone.constraint, &gone.values, false))
        {
            return Ok(());
        }
        match referring(txn, gone, &mut None, 1).await {
            Err(error)
                if error.kind() == ErrorKind::ForeignKey && gone.action == Action::NoAction =>
            {
                deferred::postpone(deferred, &gone.from, gone.constraint, &gone.values, error)
            }
            other => other.map(drop),
        }
    }
}

/// Reads needed keys of one path, and locks their existence.
async fn read_needed(
    txn: &ReadWrite,
    schema: Option<&Schema>,
    (to, path): (&Table, u32),
    keys: Vec<Key>,
) -> Result<Vec<Option<proto::Value>>> {
    if txn.has_arbiter() && !has_fault(plants::REFERENCE_UNLOCKED) {
        return Box::pin(share_keys(txn, to, path, &keys)).await;
    }
    let reader = txn.claiming(Claim::reader(path, Columns::NONE));
    Ok(match schema {
        Some(schema) if has_fault(plants::REFERENCE_UNLOCKED) => {
            Box::pin(schema.read_unlocked(&keys)).await?
        }
        _ => Box::pin(reader.get_many(&keys, LockMode::Shared)).await?,
    })
}

/// Locks the referenced rows as `FOR KEY SHARE` does (G47). As in an update, a row comes before its
/// index entry.
async fn share_keys(
    txn: &ReadWrite,
    to: &Table,
    path: u32,
    keys: &[Key],
) -> Result<Vec<Option<proto::Value>>> {
    let rows = txn.claiming(to.row_lock(RowLock::KeyShare).claim);
    let Some(index) = to.indexes().iter().find(|index| index.path().id() == path) else {
        return Ok(rows.get_many(keys, LockMode::Shared).await?);
    };
    let owners = |entries: &[Option<proto::Value>]| -> Result<Vec<Key>> {
        let mut owners = Vec::new();
        for (key, entry) in
            keys.iter().zip(entries).filter_map(|(key, of)| Some((key, of.as_ref()?)))
        {
            owners.extend(
                index.path().decode(to.columns(), key, entry)?.map(|row| to.encode_key(&row)),
            );
        }
        owners.into_iter().collect()
    };
    let likely = owners(&txn.peek(keys).await?)?;
    rows.get_many(&likely, LockMode::Shared).await?;
    let entries =
        txn.claiming(Claim::reader(path, Columns::NONE)).get_many(keys, LockMode::Shared).await?;
    if let found = owners(&entries)?
        && found != likely
    {
        rows.get_many(&found, LockMode::Shared).await?;
    }
    Ok(entries)
}

/// Finds and locks the rows that refer to a removed key, for its action. If the
/// foreign key does not allow that, finding such a row is an error.
///
/// Returns about a page of rows from `resume` on, and sets `resume` if more may follow. So many
/// `searches` run at once, and share the memory of a change that is not large.
///
/// # Errors
/// `ForeignKey`.
pub(super) async fn referring(
    txn: &ReadWrite,
    gone: &Released,
    resume: &mut Option<Key>,
    searches: usize,
) -> Result<Vec<Row>> {
    let Sizes { portion_keys, large_portions, .. } = txn.sizes();
    let most = portion_keys.min((portion_keys * large_portions).div_ceil(searches));
    let page_rows = if searches > 1 { PAGE_ROWS.min(most as u32) } else { PAGE_ROWS };
    let start = resume.take();
    let found = txn.get_many(std::slice::from_ref(&gone.key), LockMode::Shared).await?;
    if (gone.action == Action::NoAction || gone.cascades())
        && found.into_iter().flatten().next().is_some()
    {
        return Ok(Vec::new()); // the batch has written the key again
    }
    let from = &gone.from;
    let constraint = gone.foreign_key();
    let path = referring_path(from, constraint)?;
    let values = in_order(from, path, &constraint.columns, &gone.values);
    let KeyRange { start: first, end } = KeyRange::prefix(&path.layout().encode_prefix(&values));
    let range = KeyRange { start: start.unwrap_or(first), end };
    let is_followed = gone.action.changes_rows();
    let mode = if is_followed { LockMode::Exclusive } else { LockMode::Shared };
    let mut keys: Vec<Key> = Vec::new();
    for (group, piece) in txn.pieces_of(&range) {
        let mut rest = Some(piece.clone());
        while let Some(part) = rest.take() {
            if keys.len() >= most {
                *resume = resume.take().into_iter().chain([part.start]).min();
                break;
            }
            let page = txn.scan_page(group, &part, page_rows, mode).await?;
            for row in page.rows.iter() {
                // Keys that the path cannot decode belong to rows of interleaved tables.
                let Some(row) = path.decode(from.columns(), row.key, row.value)? else {
                    continue;
                };
                if !is_followed {
                    return Err(in_use(gone, &row));
                }
                keys.push(from.encode_key(&row)?);
            }
            rest = page.resume.map(|start| KeyRange { start, end: piece.end.clone() });
        }
    }
    let found = txn.get_many(&keys, LockMode::Exclusive).await?;
    let rows = keys.iter().zip(found).filter_map(|(key, value)| Some((key, value?)));
    let rows = rows.map(|(key, value)| from.decode(key, &value));
    Ok(rows.collect::<Result<Vec<Option<Row>>, _>>()?.into_iter().flatten().collect())
}

/// Checks that stored rows satisfy a foreign key.
///
/// # Errors
/// `ForeignKey` if a referenced key does not exist.
pub(crate) async fn missing_references(
    reader: &Reader,
    catalog: &Catalog,
    table: &Arc<Table>,
    constraint: &ForeignKey,
    rows: &[Row],
) -> Result<()> {
    let to = target(catalog, constraint)?;
    let mut needed: BTreeMap<Key, &Row> = BTreeMap::new();
    for row in rows {
        let values = values_of(table, &constraint.columns, row);
        if refers(table, constraint, &values) {
            needed.entry(referenced_key(to, constraint, &values)?.1).or_insert(row);
        }
    }
    let keys: Vec<Key> = needed.keys().cloned().collect();
    let found = if keys.is_empty() { Vec::new() } else { reader.get_many(&keys).await? };
    let missing = needed.values().zip(found).find(|(_, found)| found.is_none());
    let index = table.definition().foreign_keys.iter().position(|key| key.id == constraint.id);
    match (missing, index) {
        (Some((row, _)), Some(index)) => {
            let values = values_of(table, &constraint.columns, row);
            Err(unknown(table, index, &table.key_values(row), &values))
        }
        _ => Ok(()),
    }
}

pub(super) fn target<'c>(catalog: &'c Catalog, constraint: &ForeignKey) -> Result<&'c Arc<Table>> {
    catalog.by_id(constraint.table).ok_or_else(|| {
        Error::internal(format!("the table of foreign key `{}` is missing", constraint.name))
    })
}

pub(super) fn values_of(table: &Table, ids: &[u32], row: &[Value]) -> Row {
    let place = |id: &u32| table.columns().iter().position(|column| column.id == *id);
    ids.iter().map(|id| place(id).map_or(Value::Null, |place| row[place].clone())).collect()
}

/// Reorders the values of the columns `ids` to match the column order in the path's key.
fn in_order(table: &Table, path: &Path, ids: &[u32], values: &[Value]) -> Row {
    let value = |part: &usize| {
        let index = ids.iter().position(|id| *id == table.columns()[*part].id);
        index.map_or(Value::Null, |index| values[index].clone())
    };
    path.parts()[..ids.len()].iter().map(value).collect()
}

/// Whether a path's key begins with the columns `ids`, in any order.
fn begins_with(table: &Table, path: &Path, ids: &[u32]) -> bool {
    let first = path.parts().get(..ids.len()).unwrap_or_default();
    first.len() == ids.len() && first.iter().all(|part| ids.contains(&table.columns()[*part].id))
}

/// Returns a key that exists if and only if the referenced row exists. This is either the row's own
/// key, or the key of its entry in a UNIQUE index. The id of its path comes first.
pub(super) fn referenced_key(
    table: &Table,
    constraint: &ForeignKey,
    values: &[Value],
) -> Result<(u32, Key)> {
    let ids = &constraint.referenced;
    let path = table.referenced_path(ids).ok_or_else(|| no_index(constraint))?;
    Ok((path.id(), path.layout().encode(&in_order(table, path, ids, values))?))
}

fn referring_path<'t>(table: &'t Table, constraint: &ForeignKey) -> Result<&'t Path> {
    let indexes =
        table.indexes().iter().filter(|index| index.definition().serves_foreign_key(false));
    let mut paths = [table.path()].into_iter().chain(indexes.map(|index| index.path()));
    let found = paths.find(|path| begins_with(table, path, &constraint.columns));
    found.ok_or_else(|| no_index(constraint))
}

fn no_index(constraint: &ForeignKey) -> Error {
    Error::internal(format!("foreign key `{}` lacks an index", constraint.name))
}

/// The error for a row whose `values` refer to a row that does not exist. `key` is the referring
/// row's primary key.
fn unknown(from: &Table, constraint: usize, key: &[Value], values: &[Value]) -> Error {
    let constraint = &from.definition().foreign_keys[constraint];
    let columns = from.column_names(&constraint.columns);
    let key = from.key_text(key);
    let values = from.key_text(values);
    Error::new(
        ErrorKind::ForeignKey,
        format!(
            "row {key} of table `{}` has ({columns}) = {values}, but the row to which foreign key `{}` refers does not exist",
            from.name(),
            constraint.name
        ),
    ).with_table(from.name()).with_constraint(&constraint.name).with_subject(Subject::Referenced).with_key(values)
}

fn in_use(gone: &Released, row: &[Value]) -> Error {
    let from = &gone.from;
    let constraint = gone.foreign_key();
    let key = from.key_text(&gone.values);
    let referring = from.key_text(&from.key_values(row));
    let verb = if gone.is_deleted { "deleted" } else { "changed" };
    let error = Error::new(
        ErrorKind::ForeignKey,
        format!(
            "the row with key {key} cannot be {verb}: row {referring} of table `{}` refers to it (foreign key `{}`)",
            from.name(),
            constraint.name
        ),
    ).with_table(from.name()).with_constraint(&constraint.name).with_key(key);
    if gone.is_deleted && constraint.on_delete == OnDelete::Cascade {
        return error.with_hint("the foreign key cascades once the stored rows are checked");
    }
    error
}

fn drops_a_write(gone: &Released) -> Error {
    let (from, constraint) = (gone.from.name(), &gone.foreign_key().name);
    let key = gone.from.key_text(&gone.values);
    let message = format!(
        "the row with key {key} cannot be deleted: foreign key `{constraint}` of table `{from}` would cascade to a row that a later mutation writes"
    );
    Error::new(ErrorKind::ForeignKey, message).with_table(from).with_constraint(constraint)
}
