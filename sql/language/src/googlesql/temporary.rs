//! Gives the names in a schema change their temporary schema, where they mean something in it (G51).

use crate::names::meant;
use tables::catalog::clauses::in_schema_of;
use tables::catalog::{Catalog, ElementKind};
use tables::change::{
    Change, CreateIndex, CreateTable, Element, Granted, NewObject, TableChange, Watched,
};

/// Replaces each written name by its full name.
pub fn resolve(change: &mut Change, catalog: &Catalog) {
    let names = Names(catalog);
    match change {
        Change::CreateTable(table) => names.of_table(table),
        Change::AlterTable { name, change, .. } => {
            names.existing(name);
            names.of_alteration(name, change);
        }
        Change::RenameTables(pairs) => {
            for (name, to) in pairs {
                names.existing(name);
                names.beside(name, to);
            }
        }
        Change::CreateIndex(index) | Change::CreateVectorIndex(index, _) => names.of_index(index),
        Change::CreateSearchIndex(search) => names.of_index(&mut search.index),
        Change::AlterIndex(index) => names.existing(&mut index.name),
        Change::SetInterleave { table, parent, .. } => names.all([table, parent]),
        Change::DropTable { name, .. }
        | Change::DropTableAndIndexes { name, .. }
        | Change::DropIndex { name, .. }
        | Change::RebuildIndex(name)
        | Change::DropObject { what: ElementKind::View | ElementKind::VectorIndex, name, .. }
        | Change::SetNumberedDefault { table: name, .. }
        | Change::SetOptions(
            Element::Table(name) | Element::Column(name, _) | Element::Index(name),
            _,
        ) => {
            names.existing(name);
        }
        Change::CreateObject(object) => {
            if let NewObject::View { tables, .. } = &mut object.kind {
                names.all(tables);
            }
        }
        // These cannot use a temporary table, and must not take a stored namesake for it.
        Change::Grant(grant) => {
            if let Granted::Privileges { names: granted, .. } = &mut grant.what {
                names.all(granted);
            }
        }
        Change::CreateStream { watched: Watched::Tables(tables), .. }
        | Change::AlterStream { watched: Some(Watched::Tables(tables)), .. } => {
            names.all(tables.iter_mut().map(|(name, _)| name));
        }
        Change::CreateGraph { graph, .. } => {
            names.all(graph.elements.iter_mut().map(|element| &mut element.table));
        }
        _ => {}
    }
}

struct Names<'c>(&'c Catalog);

impl Names<'_> {
    fn existing(&self, name: &mut String) {
        *name = meant(self.0, name).into_owned();
    }

    fn all<'n>(&self, names: impl IntoIterator<Item = &'n mut String>) {
        for name in names {
            self.existing(name);
        }
    }

    /// A new index or name of a temporary table lies in its schema.
    fn beside(&self, table: &str, new: &mut String) {
        if self.0.is_temporary_name(table) && !new.is_empty() && !new.contains('.') {
            *new = in_schema_of(table, new);
        }
    }

    fn of_table(&self, table: &mut CreateTable) {
        for synonym in &mut table.synonyms {
            self.beside(&table.name, synonym);
        }
        for key in &mut table.foreign_keys {
            let mut itself = key.table.clone();
            self.beside(&table.name, &mut itself);
            if self.0.dialect.same_name(&itself, &table.name) {
                key.table = itself;
            } else {
                self.existing(&mut key.table);
            }
        }
        self.all(table.interleave.as_mut().map(|(parent, _)| parent));
    }

    fn of_index(&self, index: &mut CreateIndex) {
        self.existing(&mut index.table);
        self.beside(&index.table, &mut index.name);
        self.all(&mut index.interleave_in);
    }

    fn of_alteration(&self, table: &str, change: &mut TableChange) {
        match change {
            TableChange::IfExists(change) => self.of_alteration(table, change),
            TableChange::AddForeignKey(key) => self.existing(&mut key.table),
            TableChange::AddSynonym(name) | TableChange::DropSynonym(name) => {
                self.beside(table, name)
            }
            TableChange::Rename { to, synonym } => {
                for name in synonym.iter_mut().chain([to]) {
                    self.beside(table, name);
                }
            }
            _ => {}
        }
    }
}
