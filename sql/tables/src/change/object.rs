//! Views, sequences and named schemas.

use super::draft::Draft;
use super::statement::{CreateObject, NewObject, Skip};
use super::table::check_name_in;
use crate::catalog::SameName;
use crate::catalog::spelling;
use crate::catalog::{
    Column, Definition, ElementKind, Namespace, Object, ObjectKind, Objects, Sequence, View,
    unknown_table,
};
use crate::error::SqlState;
use crate::error::{Code, Error, Result};

impl Draft<'_> {
    /// Returns the current views, sequences, named schemas and roles.
    pub(super) fn all_objects(&self) -> impl Iterator<Item = &Object> {
        let kept = self.catalog.objects.iter();
        let kept = kept.filter(|object| !self.objects.contains_key(&object.id));
        kept.chain(self.objects.values().flatten())
    }

    /// Adds the views, sequences, named schemas and roles from another database.
    pub fn copy_objects(&mut self, objects: &Objects) {
        self.objects.extend(objects.iter().map(|object| (object.id, Some(object.clone()))));
    }

    /// Looks up an object that shares its namespace with tables.
    pub(super) fn object(&self, name: &str) -> Option<&Object> {
        self.named(Namespace::Main, name)
    }

    pub(super) fn named(&self, namespace: Namespace, name: &str) -> Option<&Object> {
        let mut objects = self.all_objects().filter(|object| object.namespace() == Some(namespace));
        objects.find(|object| object.name.is_same_name(name))
    }

    /// Adds an object, or replaces the one with the id `old`.
    pub(super) fn put_object(&mut self, old: Option<u32>, name: &str, kind: ObjectKind) {
        let id = old.unwrap_or_else(|| self.take_id());
        self.objects.insert(id, Some(Object::new(id, name, kind)));
    }

    /// Adds an object to the main namespace, or replaces the one with its name.
    pub(super) fn put_named(&mut self, name: &str, kind: ObjectKind) {
        self.put_object(self.object(name).map(|object| object.id), name, kind);
    }

    /// Describes a change stream or vector index that names a table, or one of its columns.
    pub(super) fn object_using(&self, table: &Definition, column: Option<u32>) -> Option<String> {
        let has = |ids: &[u32]| column.is_none_or(|column| ids.contains(&column));
        let uses = |object: &&Object| match &object.kind {
            ObjectKind::ChangeStream(stream) => stream.tables.iter().any(|(id, columns)| {
                *id == table.id && has(columns.as_deref().unwrap_or_default())
            }),
            ObjectKind::VectorIndex(index) => {
                index.table == table.id
                    && [&index.columns, &index.storing, &index.filter]
                        .into_iter()
                        .any(|ids| has(ids))
            }
            _ => false,
        };
        self.all_objects().find(uses).map(Object::described)
    }

    pub(super) fn object_by_id(&self, id: u32) -> Option<&Object> {
        self.objects.get(&id).map_or_else(|| self.catalog.objects.by_id(id), Option::as_ref)
    }

    pub(super) fn create_object(&mut self, statement: &CreateObject) -> Result<()> {
        let name = &statement.name;
        let existing = self.object(name).map(|object| (object.id, object.what()));
        let kind = match &statement.kind {
            NewObject::Schema => ObjectKind::Schema,
            NewObject::Sequence(sequence) => ObjectKind::Sequence(sequence.clone()),
            NewObject::View { query, is_definer, tables, names } => {
                let uses = tables.iter().map(|table| self.id_of_source(table));
                let uses = uses.collect::<Result<Vec<u32>>>()?;
                let query = query.clone();
                let names = names.clone();
                ObjectKind::View(View { query, is_definer: *is_definer, uses, names })
            }
        };
        let mut expected = Object::new(0, name, kind).ascending(statement.clauses.ascends);
        expected.spellings = spelling::differing(statement.clauses.spellings.clone());
        let id = match existing {
            Some((_, what)) if statement.if_not_exists && what == expected.what() => return Ok(()),
            Some((id, what)) if statement.or_replace && what == expected.what() => {
                if self.reads(id, &expected) {
                    return Err(Error::schema(format!("view `{name}` would read itself")));
                }
                id
            }
            _ => {
                self.check_free(name)?;
                if expected.is_schema() {
                    check_name_in(self.catalog.dialect, "schema", name)?
                } else {
                    self.check_qualified(expected.what(), name)?
                }
                self.take_id()
            }
        };
        let object = Object {
            id,
            comment: self.object_by_id(id).and_then(|old| old.comment.clone()),
            ..expected
        };
        self.objects.insert(id, Some(object.clone()));
        if statement.clauses.counting.is_empty() {
            Ok(())
        } else {
            self.set_counting(object, None, &statement.clauses.counting)
        }
    }

    /// Returns the id of a table or view that a query reads.
    pub(super) fn id_of_source(&self, name: &str) -> Result<u32> {
        let view = || self.object(name).filter(|object| object.view().is_some());
        let id = self.find(name).map(|table| table.id).or_else(|| Some(view()?.id));
        let names = self.tables().map(|table| &table.name[..]);
        id.ok_or_else(|| unknown_table(name, names).with_code(Code::UnknownTableInView))
    }

    /// Whether `view` reads the view with the id `other`, directly or through other views.
    fn reads(&self, other: u32, view: &Object) -> bool {
        let uses = view.view().map_or(&[][..], |view| &view.uses);
        uses.iter().any(|id| {
            let used = || self.all_objects().find(|object| object.id == *id);
            *id == other || used().is_some_and(|used| self.reads(other, used))
        })
    }

    pub(super) fn alter_sequence(
        &mut self,
        name: &str,
        start: Option<u64>,
        skip: Option<Skip>,
    ) -> Result<()> {
        let found = self.object(name).and_then(|object| Some((object.clone(), object.sequence()?)));
        let Some((object, old)) = found else { return Err(missing("sequence", name)) };
        let sequence = Sequence {
            start: start.unwrap_or(old.start),
            skip: skip.map_or(Ok(old.skip), |skip| skip.apply(old.skip))?,
            identity_of: old.identity_of,
        };
        // Without a new start, the counter keeps its value, so that no number is handed out twice
        // (C4).
        let is_stored = !self.objects.contains_key(&object.id);
        match start {
            None if is_stored => drop(self.continued.insert(object.id)),
            None => {}
            Some(_) => drop(self.continued.remove(&object.id)),
        }
        let kind = ObjectKind::Sequence(sequence);
        self.objects.insert(object.id, Some(Object { kind, ..object }));
        Ok(())
    }

    pub(super) fn drop_object(
        &mut self,
        kind: ElementKind,
        name: &str,
        if_exists: bool,
    ) -> Result<()> {
        let Some(object) = self.object(name).filter(|object| object.element() == Some(kind)) else {
            return if if_exists { Ok(()) } else { Err(missing(kind.words(), name)) };
        };
        let id = object.id;
        let is_schema = object.is_schema();
        if let Some(user) = self.numbered_by(id) {
            let message = format!("cannot drop {kind} `{name}`: {user} uses it");
            return Err(Error::schema(message).with_state(SqlState::DependentObjectsStillExist));
        }
        let prefix = format!("{}.", name.to_lowercase());
        let is_inside = |name: &str| is_schema && name.to_lowercase().starts_with(&prefix);
        let tables = self.tables().flat_map(|table| table.synonyms.iter().chain([&table.name]));
        let mut names = tables.chain(
            self.all_objects()
                .filter(|object| object.namespace() != Some(Namespace::LocalityGroups))
                .map(|object| &object.name),
        );
        if let Some(inside) = names.find(|name| is_inside(name)) {
            let message = format!("cannot drop schema `{name}`: it contains `{inside}`");
            return Err(Error::schema(message).with_state(SqlState::DependentObjectsStillExist));
        }
        drop(names);
        self.revoke_on(id, None);
        self.check_not_granted(kind.words(), name, id, None)?;
        self.objects.insert(id, None);
        Ok(())
    }

    /// Describes a column that takes numbers from the sequence `id`, if there is one.
    pub(super) fn numbered_by(&self, id: u32) -> Option<String> {
        let takes_numbers = |column: &&Column| {
            let former = column.former_defaults().and_then(|former| former.sequence);
            column.sequence == Some(id) || former == Some(id)
        };
        self.tables().find_map(|table| {
            let column = table.columns.iter().find(takes_numbers)?;
            Some(format!("column `{}` of table `{}`", column.name, table.name))
        })
    }

    /// Checks a name that may be qualified with a schema, such as `sales.leads`.
    pub(super) fn check_qualified(&self, what: &str, name: &str) -> Result<()> {
        // Only a session has the temporary schema, so a batch lacks it.
        let is_temporary = self.catalog.is_temporary_name(name)
            && (self.is_transactional || self.catalog.is_draft());
        let Some((schema, name)) = name.split_once('.') else {
            return check_name_in(self.catalog.dialect, what, name);
        };
        if !is_temporary && !self.object(schema).is_some_and(Object::is_schema) {
            return Err(missing("schema", schema).with_hint("CREATE SCHEMA adds one"));
        }
        check_name_in(self.catalog.dialect, what, name)
    }
}

fn missing(what: &'static str, name: &str) -> Error {
    Error::unknown_object(what, name)
}
