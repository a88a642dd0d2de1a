//! A draft schema change, which statements are applied to before it is written.

use super::list::Base;
use super::statement::{Change, TableChange};
use crate::catalog::SameName;
use crate::catalog::changes::Changes;
use crate::catalog::formula::NoFormulas;
use crate::catalog::options::change_options;
use crate::catalog::store::Stored;
use crate::catalog::{
    Catalog, Definition, ElementKind, Index, Object, ObjectKind, Record, TEMPORARY_IDS,
    unknown_table,
};
use crate::error::{Code, Error, Result};
use crate::formula::Formulas;
use proto::keys::Write;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use truetime::Timestamp;

/// The first id that a [plan](Draft::plan) assigns to new tables and indexes. No real catalog
/// reaches this id.
const PLANNED_ID: u32 = 1 << 30;

/// The newest definitions, and the changes that a list of statements has made to them.
#[derive(Clone)]
pub struct Draft<'c> {
    pub(super) catalog: Base<'c>,
    /// The changed definitions, keyed by table id. `None` means that the table is dropped.
    changed: BTreeMap<u32, Option<Definition>>,
    /// Every name that a changed table or one of its indexes has had, in lower case. Without it, each
    /// statement of a batch would search all tables that the earlier ones have created.
    changed_names: BTreeSet<String>,
    /// The changed views, sequences, named schemas and roles, keyed by id. `None` means that the
    /// object is dropped.
    pub(super) objects: BTreeMap<u32, Option<Object>>,
    /// The ids of the changed sequences whose counters keep their values.
    pub(super) continued: BTreeSet<u32>,
    /// The new value of the `default_time_zone` option, or `None` if it is unchanged.
    pub(super) time_zone: Option<Option<String>>,
    /// The same for `default_leader`.
    pub(super) leader_zone: Option<Option<String>>,
    /// The indexes that new constraints need on existing tables, each paired with its table's id.
    pub(super) first: Vec<(u32, Index)>,
    /// The tables that the last statement has changed, each with the draft's previous definition.
    /// `None` means that the draft had none.
    pub(super) replaced: BTreeMap<u32, Option<Definition>>,
    /// The ids that each text of an older program uses. They are resolved once for all statements.
    pub(super) older_uses: Arc<OnceLock<BTreeMap<u32, BTreeSet<u32>>>>,
    /// Whether the database is in strict mode, where unnamed constraints get other names.
    pub(super) is_strict: bool,
    /// Whether a transaction does the work on stored rows itself (G30).
    pub(crate) is_transactional: bool,
    /// The table that it must write anew, perhaps with a column and the expression for its values.
    pub(crate) rewritten: Option<(u32, Option<(u32, String)>)>,
    first_id: u32,
    pub(super) next_id: u32,
    notes: Vec<Write>,
}

impl<'c> Draft<'c> {
    /// Creates a draft that has no changes yet.
    pub fn new(catalog: &'c Catalog, next_id: u32) -> Draft<'c> {
        Draft::over(Base::Borrowed(catalog), next_id)
    }

    /// Creates a draft for checking statements before they run. It is never written.
    pub fn plan(catalog: Arc<Catalog>) -> Draft<'static> {
        Draft::over(Base::Shared(catalog), PLANNED_ID)
    }

    pub(super) fn over(catalog: Base<'_>, next_id: u32) -> Draft<'_> {
        Draft {
            catalog,
            changed: BTreeMap::new(),
            changed_names: BTreeSet::new(),
            objects: BTreeMap::new(),
            continued: BTreeSet::new(),
            time_zone: None,
            leader_zone: None,
            first: Vec::new(),
            replaced: BTreeMap::new(),
            older_uses: Arc::default(),
            is_strict: false,
            is_transactional: false,
            rewritten: None,
            first_id: next_id,
            next_id,
            notes: Vec::new(),
        }
    }

    /// Adds the differences between its catalog and a later one, in the elements with these ids.
    pub(crate) fn follow(&mut self, later: &Catalog, ids: &BTreeSet<u32>) {
        for id in ids {
            let [old, new] =
                [&self.catalog, later].map(|of| of.by_id(*id).map(|table| table.definition()));
            if old != new {
                self.changed_names.extend(new.into_iter().flat_map(names_of));
                self.changed.insert(*id, new.cloned());
            }
            let [old, new] = [&self.catalog, later].map(|of| of.objects.by_id(*id));
            self.objects.extend((old != new).then(|| (*id, new.cloned())));
        }
    }

    /// Discards all changes.
    pub(super) fn reset(&mut self) {
        self.changed.clear();
        self.changed_names.clear();
        self.objects.clear();
        self.continued.clear();
        self.time_zone = None;
        self.leader_zone = None;
        self.notes.clear();
        self.rewritten = None;
        self.next_id = self.first_id;
    }

    /// Applies a statement.
    ///
    /// # Errors
    /// The statement violates a schema rule. The message says which one.
    pub fn apply(&mut self, statement: &Change) -> Result<()> {
        self.apply_guarded(statement, &NoFormulas)
    }

    pub(super) fn apply_change(&mut self, statement: &Change, binder: &dyn Formulas) -> Result<()> {
        let catalog = &*self.catalog;
        if catalog
            .tables()
            .all(|table| table.check_writable().and(catalog.check_enums(table)).is_ok())
        {
            return self.apply_unchecked(statement, binder);
        }
        // A rejected statement must leave no changes, because the batch continues after it.
        // Apply it to a copy of the draft first.
        let mut tried = self.clone();
        tried.apply_unchecked(statement, binder)?;
        tried.check_writable()?;
        tried.check_none_outdated()?;
        *self = tried;
        Ok(())
    }

    /// Lets an outdated temporary table only be dropped. Any other change could make it look valid,
    /// with rows that have the old labels (G51).
    fn check_none_outdated(&self) -> Result<()> {
        let kept = self.changed.iter().filter(|(_, table)| table.is_some());
        kept.filter_map(|(id, _)| self.catalog.by_id(*id))
            .try_for_each(|table| self.catalog.check_enums(table))
    }

    /// Rejects a change to a table that only a newer program may write (E7). The new record would
    /// lose the level that protects the table from this program.
    pub(crate) fn check_writable(&self) -> Result<()> {
        let ids = self.changed.keys().chain(self.first.iter().map(|(table, _)| table));
        ids.filter_map(|id| self.catalog.by_id(*id)).try_for_each(|table| table.check_writable())
    }

    fn apply_unchecked(&mut self, change: &Change, binder: &dyn Formulas) -> Result<()> {
        match change {
            Change::CreateTable(statement) => {
                self.with_clauses(change, &statement.name, |draft| draft.create_table(statement))
            }
            Change::DropTable { name, if_exists } => self.drop_table(name, *if_exists, false),
            Change::DropTableAndIndexes { name, if_exists } => {
                self.drop_table(name, *if_exists, true)
            }
            Change::AlterTable { name, clauses, .. }
                if clauses.if_exists && self.find(name).is_none() =>
            {
                Ok(())
            }
            Change::AlterTable { name, change: altered, .. } => {
                self.with_clauses(change, name, |draft| draft.alter_table(name, altered))
            }
            Change::CreateIndex(statement) => {
                self.with_clauses(change, &statement.table, |draft| draft.create_index(statement))
            }
            Change::AlterIndex(statement) => self.alter_index(statement),
            Change::DropIndex { name, if_exists, kind } => {
                kind.map_or(Ok(()), |kind| self.check_kind_of_index(name, kind))?;
                if self.object(name).is_some_and(|of| of.vector_index().is_some()) {
                    self.drop_object(ElementKind::VectorIndex, name, false)
                } else {
                    self.drop_index(name, *if_exists)
                }
            }
            Change::CreateObject(statement) => self.create_object(statement),
            Change::AlterSequence { name, if_exists: true, .. }
                if self.named_sequence(name).is_err() =>
            {
                Ok(())
            }
            Change::AlterSequence { name, start, skip, .. } => {
                self.alter_sequence(name, *start, *skip)
            }
            Change::SetTimeZone(zone) => self.set_time_zone(zone.as_deref()),
            Change::DropObject { what: ElementKind::ChangeStream, name, if_exists } => {
                self.drop_stream(name, *if_exists)
            }
            Change::DropObject { what: ElementKind::LocalityGroup, name, .. } => {
                self.drop_locality_group(name)
            }
            Change::DropObject { what, name, if_exists } => {
                self.drop_object(*what, name, *if_exists)
            }
            Change::Edit(name, edit) => self.edit_object(name, edit),
            Change::CreateRole(name) => self.create_role(name),
            Change::DropRole(name) => self.drop_role(name, false),
            Change::DropRoleIfExists(name) => self.drop_role(name, true),
            Change::Grant(statement) => self.grant(statement),
            Change::CreateBundle(change) => self.create_bundle(change),
            Change::AlterBundle(change) => self.alter_bundle(change),
            Change::DropBundle => self.drop_bundle(),
            Change::RenameTables(names) => self.whole(|draft| {
                names.iter().try_for_each(|(name, to)| {
                    draft.alter_table(name, &TableChange::Rename { to: to.clone(), synonym: None })
                })
            }),
            Change::SetInterleave { table, parent, on_delete } => {
                self.set_interleave(table, parent, *on_delete)
            }
            Change::SetNumberedDefault { table, column, default, sequence } => {
                self.set_numbered_default(table, column, default, sequence)
            }
            Change::SetOptions(element, options) => self.set_options(element, options),
            Change::CreateLocalityGroup(name, options) => self.create_locality_group(name, options),
            Change::CreateSearchIndex(new) => self.create_search_index(new),
            Change::CreateVectorIndex(index, options) => self.create_vector_index(index, options),
            Change::RebuildIndex(name) => self.rebuild_index(name),
            Change::CreateStream { name, if_not_exists: true, .. } if self.stream(name).is_ok() => {
                Ok(())
            }
            Change::CreateStream { name, watched, options, .. } => {
                self.whole(|draft| draft.create_stream(name, watched, options))
            }
            Change::AlterStream { name, watched, options } => {
                self.whole(|draft| draft.alter_stream(name, watched.as_ref(), options))
            }
            Change::CreateFunction { name, or_replace, if_not_exists, function } => {
                self.create_function(name, [*or_replace, *if_not_exists], function)
            }
            Change::CreateGraph { name, or_replace, if_not_exists, graph } => {
                self.create_graph(name, [*or_replace, *if_not_exists], graph, binder)
            }
        }
    }

    /// Makes several changes, or none of them after an error.
    fn whole(&mut self, work: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let before = self.clone();
        work(self).inspect_err(|_| *self = before)
    }

    /// Applies a statement about a table with `apply`, and then its further clauses.
    fn with_clauses(
        &mut self,
        change: &Change,
        table: &str,
        apply: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let Some(clauses) = change.clauses().filter(|clauses| clauses.concern_table()) else {
            return apply(self);
        };
        clauses.options.iter().try_for_each(|(_, options)| self.check_locality_group(options))?;
        let before = self.find(table).cloned();
        if clauses.adds_policy && before.as_ref().is_some_and(|before| before.deletion.is_some()) {
            let message = format!("table `{table}` already has a row deletion policy");
            let error = Error::new(Code::InvalidDefinition, message).with_table(table);
            return Err(error.with_hint("REPLACE ROW DELETION POLICY changes it"));
        }
        apply(self)?;
        let mut after = self.table(table)?.clone();
        let is_altered = matches!(change, Change::AlterTable { change, .. } if !matches!(change, TableChange::AddColumn { .. }));
        if before.as_ref() == Some(&after) && !is_altered {
            return Ok(()); // IF NOT EXISTS
        }
        if clauses.is_unproven {
            let checks = after.checks.iter_mut().map(|check| (check.id, &mut check.phase));
            let all =
                checks.chain(after.foreign_keys.iter_mut().map(|key| (key.id, &mut key.phase)));
            if let Some((id, phase)) = all.max_by_key(|(id, _)| *id) {
                *phase = crate::catalog::Phase::Public;
                after.unproven.push(id);
            }
        }
        after.shapes.extend(
            after.indexes.last().map(|index| index.id).zip(clauses.shape.as_deref().cloned()),
        );
        if clauses.has_nanos {
            self.give_nanos(&mut after, before.map_or(0, |before| before.next_column));
        }
        after.spell(&clauses.spellings);
        let newest = after.foreign_keys.iter().rev().map(|key| key.id);
        after.restricted.extend(newest.zip(clauses.restricts.iter().rev().copied()));
        if !clauses.restricts.is_empty() {
            super::constraint::check_nulled(&after)?;
        }
        if clauses.is_loose {
            after.set_loose(true);
        }
        for (column, new) in &clauses.options {
            let options = match (column, change, after.indexes.last_mut()) {
                (None, Change::CreateIndex(_), Some(index)) => &mut index.options,
                (None, ..) => &mut after.options,
                (Some(name), ..) => {
                    let position = super::alter::column(&after, name)?;
                    &mut after.columns[position].options
                }
            };
            change_options(options, new);
        }
        self.set(after);
        Ok(())
    }

    /// Adds a row outside the catalog, to be written in the same transaction as the change.
    pub fn note(&mut self, row: Write) {
        self.notes.push(row);
    }

    /// Whether the draft has rows outside the catalog.
    pub(crate) fn has_notes(&self) -> bool {
        !self.notes.is_empty()
    }

    /// Returns the changed tables that may have rows, each before and after the change.
    pub(super) fn altered(&self) -> impl Iterator<Item = (&Definition, Option<&Definition>)> {
        let old = self.changed.range(..self.first_id);
        old.filter_map(|(id, after)| Some((self.catalog.by_id(*id)?.definition(), after.as_ref())))
    }

    /// The ids of the changed tables.
    pub fn touched(&self) -> Vec<u32> {
        self.changed.keys().copied().collect()
    }

    /// Whether the draft contains no changes.
    pub fn is_empty(&self) -> bool {
        self.changed.is_empty() && self.objects.is_empty() && self.time_zone.is_none()
    }

    /// The ids of the changed views, sequences, named schemas and roles.
    pub fn objects_changed(&self) -> impl Iterator<Item = u32> {
        self.objects.keys().copied()
    }

    /// Whether the change can take effect as soon as it commits. This is possible if every
    /// transaction that relies on the old definitions can also commit under the new ones (see
    /// [`Catalog::extends`]), and if a client that misses a new name reads the catalog again. It
    /// does so for tables, views and sequences.
    pub fn counts_at_once(&self) -> bool {
        let is_harmless =
            |(id, new): (&u32, &Option<Object>)| match (self.catalog.objects.by_id(*id), new) {
                (Some(old), _) => old.has_no_effect(),
                (None, Some(new)) => {
                    matches!(new.kind, ObjectKind::View(_) | ObjectKind::Sequence(_))
                        || new.is_schema()
                        || new.has_no_effect()
                }
                (None, None) => true,
            };
        let keeps_zone = self.time_zone() == self.catalog.time_zone.as_deref();
        if !keeps_zone || !self.objects.iter().all(is_harmless) {
            return false;
        }
        self.changed.iter().all(|(id, now)| match (self.catalog.by_id(*id), now) {
            (Some(before), Some(now)) => before.definition().for_writers() == now.for_writers(),
            (Some(_), None) => false,
            // A new table must not depend on an existing table, because a client that has not seen
            // the new table yet could delete a parent row or a referenced row.
            (None, Some(now)) => now.related().all(|related| self.is_new(related)),
            (None, None) => true,
        })
    }

    /// Returns the records for the change. The new definitions take effect at `from`, or as soon as
    /// they commit if `from` is [`Timestamp::MIN`].
    pub fn finish(self, from: Timestamp) -> Changes {
        let record = |(id, now): (u32, Option<Definition>)| {
            let before = self.catalog.by_id(id).map(|table| table.definition().clone());
            match (before, now) {
                // A table that was never in use has no rows to delete.
                (None, None) => None,
                (Some(_), Some(now)) if from == Timestamp::MIN => {
                    Some((id, Some(Record::new(None, from, Some(now)))))
                }
                (before, now) => Some((id, Some(Record::new(before, from, now)))),
            }
        };
        let records = self.changed.into_iter().filter_map(record).collect();
        let objects = self.objects;
        let continued = self.continued;
        let notes = self.notes;
        let time_zone = self.time_zone;
        let dialect = self.catalog.dialect;
        Changes {
            objects,
            continued,
            time_zone,
            leader_zone: self.leader_zone,
            dialect,
            notes,
            ..Changes::of(records, self.next_id)
        }
    }

    /// Returns an unused id for a table, an index, a constraint or an object.
    pub(super) fn take_id(&mut self) -> u32 {
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// Whether a table was created by this list of statements.
    pub(super) fn is_new(&self, id: u32) -> bool {
        (self.first_id..self.next_id).contains(&id)
    }

    /// Whether a table or an object is temporary. For a new one, its schema decides.
    pub(crate) fn is_temporary(&self, id: u32) -> bool {
        if !self.is_new(id) {
            return TEMPORARY_IDS.contains(&id);
        }
        match (self.by_id(id), self.object_by_id(id)) {
            (Some(table), _) => self.catalog.is_temporary_name(&table.name),
            (_, Some(object)) => match object.owning_table().filter(|_| object.is_unnamed()) {
                Some(owner) => self.is_temporary(owner),
                None => self.catalog.is_temporary_name(&object.name),
            },
            (None, None) => false,
        }
    }

    /// Returns the current definitions of all tables.
    pub fn tables(&self) -> impl Iterator<Item = &Definition> {
        let kept = self.catalog.tables().map(|table| table.definition());
        let kept = kept.filter(|table| !self.changed.contains_key(&table.id));
        kept.chain(self.changed.values().flatten())
    }

    /// Looks up a table's current definition by id.
    pub fn by_id(&self, id: u32) -> Option<&Definition> {
        match self.changed.get(&id) {
            Some(changed) => changed.as_ref(),
            None => self.catalog.by_id(id).map(|table| table.definition()),
        }
    }

    /// The changed tables, unless none of them or their indexes can have this name.
    fn changed_with(&self, name: &str) -> impl Iterator<Item = &Definition> {
        let may_have_it = self.changed_names.contains(&name.to_lowercase());
        may_have_it.then(|| self.changed.values().flatten()).into_iter().flatten()
    }

    /// Looks up a table's current definition by name.
    pub(super) fn find(&self, name: &str) -> Option<&Definition> {
        let is_named = |table: &&Definition| {
            let mut names = table.synonyms.iter().chain([&table.name]);
            names.any(|own| own.is_same_name(name))
        };
        if let Some(changed) = self.changed_with(name).find(is_named) {
            return Some(changed);
        }
        let table = self.catalog.find(name)?.definition();
        (!self.changed.contains_key(&table.id)).then_some(table)
    }

    /// Like [`find`](Self::find), but returns an error if the table is unknown.
    ///
    /// # Errors
    /// `UnknownTable`, with the closest matching name as a hint.
    pub(super) fn table(&self, name: &str) -> Result<&Definition> {
        self.find(name)
            .ok_or_else(|| unknown_table(name, self.tables().map(|table| &table.name[..])))
    }

    /// Returns the table that owns the index `name`.
    pub(super) fn table_of_index(&self, name: &str) -> Option<&Definition> {
        let has = |table: &Definition| {
            let mut written = table.indexes.iter().filter(|index| index.is_written());
            written.any(|index| index.is_named(name))
        };
        if let Some(changed) = self.changed_with(name).find(|table| has(table)) {
            return Some(changed);
        }
        let table = self.catalog.table_of_index(name)?.definition();
        (!self.changed.contains_key(&table.id)).then_some(table)
    }

    /// Rejects a name that is reserved, or already used by a table, index, view, sequence or named
    /// schema.
    pub(super) fn check_free(&self, name: &str) -> Result<()> {
        check_reserved(name)?;
        let what = match (self.find(name), self.table_of_index(name), self.object(name)) {
            (Some(_), _, _) => "table",
            (None, Some(_), _) => "index",
            (None, None, Some(object)) => object.what(),
            (None, None, None) => return Ok(()),
        };
        Err(Error::duplicate_name(what, name))
    }

    /// Returns the names of a table's direct children, in alphabetical order.
    pub(super) fn children_of(&self, id: u32) -> Vec<&str> {
        let is_child = |table: &&Definition| table.parent.is_some_and(|parent| parent.parent == id);
        let mut names: Vec<&str> = self.tables().filter(is_child).map(|t| &t.name[..]).collect();
        names.sort_unstable();
        names
    }

    /// Replaces a table's definition.
    pub fn set(&mut self, mut table: Definition) {
        let id = table.id;
        if self.is_new(id) {
            table.indexes.retain(Index::is_written); // there are no entries to delete
        }
        table.prune();
        self.changed_names.extend(names_of(&table));
        let previous = self.changed.insert(id, Some(table)).flatten();
        self.replaced.entry(id).or_insert(previous);
    }

    pub(super) fn remove(&mut self, id: u32) {
        self.changed.insert(id, None);
    }
}

/// The names and synonyms of a table and its indexes, in lower case.
fn names_of(table: &Definition) -> impl Iterator<Item = String> {
    let of_indexes =
        table.indexes.iter().flat_map(|index| index.synonym.iter().chain([&index.name]));
    table.synonyms.iter().chain([&table.name]).chain(of_indexes).map(|name| name.to_lowercase())
}

/// Rejects the names `information_schema` and `spanner_sys`, which belong to system schemas.
pub(super) fn check_reserved(name: &str) -> Result<()> {
    if ["information_schema", "spanner_sys"].contains(&&name.to_lowercase()[..]) {
        return Err(Error::schema(format!("the name `{name}` is reserved")));
    }
    Ok(())
}

impl Stored {
    /// Returns the changes that delete a dropped table's record once its rows are gone. Returns
    /// `None` if another process has already deleted the record, or if a child table still needs
    /// it. The id is not reused.
    pub fn forget(&self, id: u32) -> Option<Changes> {
        self.records.get(&id).filter(|record| record.after.is_none())?;
        // Decoding a child table's keys requires its parent's definition, so child records are
        // deleted first.
        let is_below = |table: &Definition| table.parent.is_some_and(|parent| parent.parent == id);
        let mut definitions = self.records.values().flat_map(|r| r.before.iter().chain(&r.after));
        if definitions.any(is_below) {
            return None;
        }
        let next_id = self.head.next_id;
        Some(Changes::of([(id, None)].into(), next_id))
    }
}
