//! Keeps views, functions and graphs valid (J14).
//!
//! A new text is bound once. After a statement that changes what it uses, it is bound again, and
//! must mean the same. A text that was invalid before the statement forbids nothing.

use super::draft::Draft;
use super::restate::without_stars;
use super::statement::{CreateObject, NewObject};
use super::{Change, TableChange};
use crate::catalog::formula::Formulas;
use crate::catalog::uses::Uses;
use crate::catalog::work::pending;
use crate::catalog::{Catalog, Definition, Object, quoted_name};
use crate::catalog::{Dialect, Function, ObjectKind};
use crate::error::{Code, Error, ErrorKind, Result};
use crate::plants;
use crate::value::Field;
use proto::plant::has_fault;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Turns a definition into the one that its jobs leave.
type Outcome = fn(Definition) -> Definition;

impl Draft<'_> {
    /// Applies a statement, unless it would break a view or a function.
    pub(super) fn apply_guarded(&mut self, change: &Change, binder: &dyn Formulas) -> Result<()> {
        self.is_strict = self.catalog.is_strict() || binder.is_always_strict();
        let refusal = self.refusal(change).filter(|_| self.all_objects().any(Object::has_text));
        let before = refusal
            .filter(|_| !has_fault(plants::DEPENDENTS_IGNORED))
            .map(|refusal| (refusal, self.clone()));
        let former = change.declared_text().and_then(|name| self.object(name).cloned());
        self.apply_change(change, binder)?;
        let declared = change.declared_text().and_then(|name| self.object(name).cloned());
        if let Some(declared) = declared.filter(|declared| Some(declared) != former.as_ref()) {
            self.resolve_new(declared, binder)?;
        }
        let Some((refusal, before)) = before else { return Ok(()) };
        let changed = match self.catalog.dialect {
            Dialect::GoogleSql => None,
            Dialect::Postgres => self.restate_views(&before, former.is_some(), binder)?,
        };
        let broken = self.first_broken(&before, former.is_some(), binder)?;
        let Some((user, reason)) = broken.or(changed.map(|user| (user, None))) else {
            return self.renew_temporary_views(&before, binder);
        };
        *self = before;
        let message = format!("{}: {user} uses it", refusal.message());
        let hint = refusal.hint().map(str::to_owned).or(reason);
        Err(hint.into_iter().fold(
            refusal
                .with_message(message)
                .with_state(crate::error::SqlState::DependentObjectsStillExist),
            Error::with_hint,
        ))
    }

    /// Keeps the temporary views valid that were so `before`. Their session has made the change, so it
    /// has been checked against them.
    fn renew_temporary_views(&mut self, before: &Draft<'_>, binder: &dyn Formulas) -> Result<()> {
        if self.all_objects().all(|object| object.meanings.is_none()) {
            return Ok(());
        }
        let (old, new) =
            (before.catalog_after(Definition::at_rest)?, self.catalog_after(Definition::at_rest)?);
        let renewed = |view: &Object| {
            old.check_meanings(view).ok()?;
            view.check_found(&binder.resolve(&old, view).ok()?).ok()?;
            view.with_found(&binder.resolve(&new, view).ok()?).filter(|renewed| renewed != view)
        };
        for view in Vec::from_iter(self.affected(before, binder).into_iter().filter_map(renewed)) {
            self.objects.insert(view.id, Some(view));
        }
        Ok(())
    }

    /// The kind and the name of a view or a function. A materialized view has a hidden view.
    pub(super) fn describe_user(&self, user: &Object) -> String {
        let owner = self
            .tables()
            .find(|table| table.materialized.as_ref().is_some_and(|of| of.view == user.id));
        owner
            .map_or_else(|| user.described(), |table| format!("materialized view `{}`", table.name))
    }

    /// Binds a new view or function, and stores what it uses. A schema from Cloud Spanner must load
    /// even if a text has a feature that Meridian does not support.
    fn resolve_new(&mut self, mut object: Object, binder: &dyn Formulas) -> Result<()> {
        let mut listed = None;
        for outcome in self.outcomes() {
            let catalog = self.catalog_after(outcome)?;
            match binder.resolve(&catalog, &object) {
                Ok(uses) => {
                    object.resolved = Some(uses.ids.clone());
                    object.meanings = catalog.meanings_in(&object, &uses);
                    listed = without_stars(&catalog, &object, &uses, binder);
                }
                Err(error) if error.kind() == ErrorKind::Unsupported => {}
                Err(error) => return Err(in_text(error)),
            }
        }
        self.objects.insert(object.id, Some(listed.unwrap_or(object)));
        Ok(())
    }

    /// Describes a view or function that was valid `before` and is not now, perhaps with a reason.
    /// `is_replacement`: the statement gives another one a new text, with other columns behind it.
    fn first_broken(
        &self,
        before: &Draft<'_>,
        is_replacement: bool,
        binder: &dyn Formulas,
    ) -> Result<Option<(String, Option<String>)>> {
        let users = self.affected(before, binder);
        for outcome in before.outcomes().filter(|_| !users.is_empty()) {
            let (old, new) = (before.catalog_after(outcome)?, self.catalog_after(outcome)?);
            for user in &users {
                let reason = match (binder.resolve(&old, user), binder.resolve(&new, user)) {
                    (Ok(was), Ok(is)) => match difference(&was, &is, is_replacement) {
                        None => continue,
                        reason => reason,
                    },
                    (Err(was), _) if was.kind() != ErrorKind::Unsupported => continue,
                    (Err(_), Ok(_)) => continue,
                    (Err(_), Err(is)) if is.kind() == ErrorKind::Unsupported => {
                        if keeps_sources(user, &old, &new) {
                            continue;
                        }
                        None
                    }
                    (_, Err(is)) if !is_replacement && misses_name(&is) => None,
                    (_, Err(is)) => Some(format!("it would fail: {}", is.message())),
                };
                return Ok(Some((self.describe_user(user), reason)));
            }
        }
        Ok(None)
    }

    /// Returns the unchanged views, and then functions, that may use what has changed since `before`.
    pub(super) fn affected(&self, before: &Draft<'_>, binder: &dyn Formulas) -> Vec<&Object> {
        let is_changed = |id: &u32| {
            self.by_id(*id) != before.by_id(*id)
                || self.object_by_id(*id) != before.object_by_id(*id)
        };
        let touched = self.touched().into_iter().chain(self.objects_changed());
        let mut changed: BTreeSet<u32> = touched.filter(is_changed).collect();
        // A text has no id for a type of the bundle, for a vector index, or for a built-in function
        // that a new one hides.
        let affects_all = changed.iter().any(|id| match before.object_by_id(*id) {
            Some(old) => old.bundle().is_some() || old.vector_index().is_some(),
            None => self.object_by_id(*id).is_some_and(|new| hides_built_in(new, binder)),
        });
        let users =
            self.all_objects().filter(|user| user.has_text() && !changed.contains(&user.id));
        let mut rest = Vec::from_iter(users.map(|user| (user, self.ids_in(user, binder))));
        let mut affected: Vec<&Object> = Vec::new();
        loop {
            let count = affected.len();
            let found = rest.extract_if(.., |(_, ids)| {
                affects_all || ids.as_ref().is_none_or(|ids| !ids.is_disjoint(&changed))
            });
            affected.extend(found.map(|(user, _)| user));
            if affected.len() == count {
                return affected;
            }
            affected[count..].sort_by_key(|user| (user.view().is_none(), user.id));
            changed.extend(affected[count..].iter().map(|user| user.id));
        }
    }

    /// Returns the ids that a text uses, or `None` if it cannot be bound.
    fn ids_in(&self, user: &Object, binder: &dyn Formulas) -> Option<BTreeSet<u32>> {
        let stored = user.resolved.clone();
        if stored.is_some() || self.objects.contains_key(&user.id) {
            return stored;
        }
        let resolve_all = || {
            let texts = self.catalog.objects.iter().filter(|object| object.has_text());
            let older = texts.filter(|text| text.resolved.is_none());
            older
                .filter_map(|text| Some((text.id, binder.resolve(&self.catalog, text).ok()?.ids)))
                .collect()
        };
        self.older_uses.get_or_init(resolve_all).get(&user.id).cloned()
    }

    /// A text must be valid whether the jobs of earlier statements fail or succeed.
    fn outcomes(&self) -> impl Iterator<Item = Outcome> + use<> {
        let has_jobs = self.tables().any(|table| !pending(table).is_empty());
        let unfinished: Outcome = |table| table;
        has_jobs.then_some(unfinished).into_iter().chain([Definition::at_rest as Outcome])
    }

    /// Returns the catalog that the draft leaves.
    pub(super) fn catalog_after(&self, outcome: Outcome) -> Result<Catalog> {
        let tables = self.tables().map(|table| {
            let needed = self.first.iter().filter(|(owner, _)| *owner == table.id);
            let mut table = table.clone();
            table.indexes.extend(needed.map(|(_, index)| index.clone()));
            outcome(table)
        });
        let mut catalog = self.catalog.emptied();
        catalog.time_zone = self.time_zone().map(Arc::from);
        catalog.objects = self.all_objects().cloned().collect();
        let mut catalog = catalog.with_tables(tables)?;
        catalog.draft.clone_from(&self.catalog.draft); // names may mean temporary tables
        Ok(catalog)
    }

    /// Returns the start of the error for a statement that can break a view or a function.
    fn refusal(&self, change: &Change) -> Option<Error> {
        let action = match change {
            Change::Edit(name, _) => format!("change `{name}`"),
            Change::RenameTables(_) => "rename a table".to_owned(),
            Change::SetNumberedDefault { column, .. } => format!("change column `{column}`"),
            Change::CreateFunction { name, .. } => match self.object(name) {
                Some(_) => format!("replace function `{name}`"),
                None => format!("hide the built-in function `{name}`"),
            },
            Change::AlterTable { name, change, .. } => return refusal_for_table(name, change),
            Change::DropTable { name, .. } | Change::DropTableAndIndexes { name, .. } => {
                format!("drop table `{name}`")
            }
            Change::DropIndex { name, .. } => format!("drop index `{name}`"),
            Change::DropObject { what, name, .. } => format!("drop {what} `{name}`"),
            Change::CreateObject(new) => format!("replace {}", self.object(&new.name)?.described()),
            Change::CreateGraph { name, .. } => {
                format!("replace {}", self.object(name)?.described())
            }
            Change::AlterBundle(_) | Change::DropBundle => "change the proto bundle".to_owned(),
            _ => return None,
        };
        Some(cannot(&action))
    }
}

impl Change {
    /// The name of the view, function or graph that the statement creates or replaces.
    pub fn declared_text(&self) -> Option<&str> {
        match self {
            Change::CreateFunction { name, .. }
            | Change::CreateGraph { name, .. }
            | Change::CreateObject(CreateObject { name, kind: NewObject::View { .. }, .. }) => {
                Some(name)
            }
            _ => None,
        }
    }
}

fn refusal_for_table(table: &str, change: &TableChange) -> Option<Error> {
    Some(match change {
        TableChange::IfExists(change) => return refusal_for_table(table, change),
        TableChange::AddCheck(_) | TableChange::AddForeignKey(_) => return None,
        TableChange::DropColumn { name } | TableChange::RenameColumn { name, .. } => {
            cannot(&format!("drop or rename column `{name}`")).with_column(name)
        }
        TableChange::AlterColumn(column) | TableChange::SetType(column) => {
            cannot(&format!("change column `{}`", column.name))
        }
        TableChange::DropSynonym(name) => cannot(&format!("drop synonym `{name}`")),
        TableChange::Rename { to, .. } => cannot(&format!("rename table `{table}`"))
            .with_hint(format!("add a synonym: RENAME TO {to}, ADD SYNONYM {table}")),
        _ => cannot(&format!("change table `{table}` in this way")),
    })
}

fn cannot(action: &str) -> Error {
    Error::schema(format!("cannot {action}"))
}

/// Whether an object is a function whose name the binder also knows in an empty database.
fn hides_built_in(object: &Object, binder: &dyn Formulas) -> bool {
    let Some(function) = object.function() else { return false };
    let body = format!("{}(NULL)", quoted_name(&object.name));
    let caller = Function { parameters: Vec::new(), returns: None, body, ..function.clone() };
    let caller = Object::new(object.id, "caller", ObjectKind::Function(caller));
    let mut catalog = Catalog::default();
    catalog.objects = [caller.clone()].into_iter().collect();
    !binder.resolve(&catalog, &caller).is_err_and(|error| error.code() == Code::UnknownFunction)
}

fn misses_name(error: &Error) -> bool {
    use Code::{UnknownColumn, UnknownFunction, UnknownIndex, UnknownObject, UnknownTable};
    [UnknownColumn, UnknownFunction, UnknownIndex, UnknownObject, UnknownTable]
        .contains(&error.code())
}

/// Says how the meaning of a text has changed. The columns of a `*` may come and go.
fn difference(was: &Uses, is: &Uses, is_replacement: bool) -> Option<String> {
    let has_other_columns = !is_replacement && was.columns != is.columns;
    if was.ids != is.ids || was.scopes != is.scopes || has_other_columns {
        return Some("one of its names would get another meaning".to_owned());
    }
    let changes_type = |old: &&Field| {
        let mut namesakes = is.results.iter().filter(|new| new.name == old.name).peekable();
        namesakes.peek().is_some()
            && !namesakes
                .any(|new| new.data_type.same_kind(&old.data_type) && new.proto == old.proto)
    };
    was.results
        .iter()
        .find(changes_type)
        .map(|old| format!("`{}` would get another type", old.name))
}

/// For a text that cannot be bound: whether its tables and views keep their names, and the columns
/// that it may name.
fn keeps_sources(user: &Object, old: &Catalog, new: &Catalog) -> bool {
    let names =
        user.view().map(|view| view.names.clone()).or_else(|| Some(user.function()?.names.clone()));
    old.sources(user).into_iter().all(|id| match (old.by_id(id), new.by_id(id)) {
        (Some(was), Some(is)) => {
            let mut own_names = was.definition().synonyms.iter().chain([&was.definition().name]);
            let is_lost = |name: &String| was.column(name).is_ok() && is.column(name).is_err();
            own_names.all(|name| new.id_of(name) == Some(id))
                && !names.iter().flatten().any(is_lost)
        }
        (Some(_), None) => false,
        (None, _) => old.objects.by_id(id).is_none() || new.objects.by_id(id).is_some(),
    })
}

/// Gives an error of the binder the code that it has in a declaration.
fn in_text(error: Error) -> Error {
    match error.code() {
        Code::UnknownTable => error.with_code(Code::UnknownTableInView),
        Code::UnknownColumn | Code::AmbiguousColumn => {
            error.with_code(Code::UnknownColumnInDefinition)
        }
        _ => error,
    }
}
