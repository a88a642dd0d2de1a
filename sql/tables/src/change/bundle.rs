//! `CREATE`, `ALTER` and `DROP PROTO BUNDLE`, and columns with protocol buffer types.

use super::draft::Draft;
use super::statement::{BundleChange, ColumnDefinition};
use super::table::{check_name, limit};
use crate::catalog::descriptors::{Described, files, joined};
use crate::catalog::{Bundle, Object, ObjectKind, ProtoKind};
use crate::error::{Error, Result};
use crate::value::{Element, Type};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use std::collections::BTreeMap;

/// The maximum size of a database's descriptors, in bytes. Every client reads them along with the
/// catalog.
const DESCRIPTORS_BYTES_MAX: usize = 4 << 20;
/// The bundle's object name. It cannot clash with a declared name, because those never contain a
/// dollar sign.
const NAME: &str = "$bundle";

impl Draft<'_> {
    pub(super) fn bundle(&self) -> Option<(&Object, &Bundle)> {
        self.all_objects().find_map(|object| Some((object, object.bundle()?)))
    }

    pub(super) fn create_bundle(&mut self, change: &BundleChange) -> Result<()> {
        if self.bundle().is_some() {
            return Err(Error::schema("the database already has a proto bundle")
                .with_hint("ALTER PROTO BUNDLE changes it"));
        }
        let kind = ObjectKind::Bundle(self.changed_bundle(&Bundle::default(), change)?);
        let id = self.take_id();
        self.objects.insert(id, Some(Object::new(id, NAME, kind)));
        Ok(())
    }

    pub(super) fn alter_bundle(&mut self, change: &BundleChange) -> Result<()> {
        let (object, bundle) = self.bundle().ok_or_else(no_bundle)?;
        let changed = self.changed_bundle(bundle, change)?;
        self.check_pinned(&changed.descriptors)?;
        let object = object.clone();
        self.renew_pinned(&changed.descriptors)?;
        let object = Object { kind: ObjectKind::Bundle(changed), ..object };
        self.objects.insert(object.id, Some(object));
        Ok(())
    }

    pub(super) fn drop_bundle(&mut self) -> Result<()> {
        let (object, bundle) = self.bundle().ok_or_else(no_bundle)?;
        bundle.types.keys().try_for_each(|name| self.check_no_column("delete", name))?;
        let id = object.id;
        self.objects.insert(id, None);
        Ok(())
    }

    /// Returns the bundle that results from a change. Its descriptors must cover the new and
    /// the updated types.
    fn changed_bundle(&self, old: &Bundle, change: &BundleChange) -> Result<Bundle> {
        let mut named = change.update.iter().chain(&change.delete);
        if let Some(name) = named.find(|name| !old.types.contains_key(*name)) {
            return Err(not_in_bundle(name));
        }
        if let Some(name) = change.insert.iter().find(|name| old.types.contains_key(*name)) {
            return Err(Error::schema(format!("type `{name}` is already in the proto bundle")));
        }
        change.delete.iter().try_for_each(|name| self.check_no_column("delete", name))?;
        let new = change.descriptors.as_deref().unwrap_or_default();
        if new.is_empty() && (old.descriptors.is_empty() || !change.update.is_empty()) {
            return Err(Error::schema("the statement needs proto descriptors")
                .with_hint("send proto_descriptors, or add WITH DESCRIPTORS and their base64"));
        }
        let (descriptors, described) = merged(&old.descriptors, new)?;
        let kept = old.types.keys().filter(|name| !change.delete.contains(*name));
        let mut types = BTreeMap::new();
        for name in kept.chain(&change.insert) {
            name.split('.').try_for_each(|part| check_name("type", part))?;
            // A migration may replace the descriptors first, and delete a type later.
            let former = old.types.get(name).filter(|_| !change.update.contains(name));
            let Some(kind) = described.get(name).or(former) else {
                let message = format!("the proto descriptors have no message or enum `{name}`");
                return Err(Error::schema(message));
            };
            if old.types.get(name).is_some_and(|before| before != kind) {
                self.check_no_column("change the kind of", name)?;
            }
            types.insert(name.clone(), *kind);
        }
        Ok(Bundle { types, descriptors })
    }

    /// Rejects a change to a protocol buffer type that a column uses. `verb` names the change in
    /// the error.
    fn check_no_column(&self, verb: &str, name: &str) -> Result<()> {
        for table in self.tables() {
            let found = table.columns.iter().find(|column| column.needs_type(name));
            if let Some(column) = found {
                let user = format!("column `{}` of table `{}`", column.name, table.name);
                let message = format!("cannot {verb} type `{name}`: {user} uses it");
                return Err(Error::schema(message));
            }
        }
        Ok(())
    }

    /// Returns a declared column with its final data type. A protocol buffer type is looked up in
    /// the bundle: a message becomes `BYTES`, and an enum becomes `INT64`.
    pub(super) fn resolved(&self, declared: &ColumnDefinition) -> Result<ColumnDefinition> {
        let Some(name) = &declared.proto else { return Ok(declared.clone()) };
        let element = match self.bundle().and_then(|(_, bundle)| bundle.types.get(name)) {
            Some(ProtoKind::Message) => Element::Bytes(None),
            Some(ProtoKind::Enum) => Element::Int64,
            None => return Err(not_in_bundle(name)),
        };
        let is_array = matches!(declared.data_type, Type::Array(_));
        let data_type = if is_array { Type::Array(element) } else { element.into() };
        Ok(ColumnDefinition { data_type, ..declared.clone() })
    }
}

/// Merges two base64-encoded descriptor sets. New files replace any old files that they conflict
/// with. Returns the merged set and its types.
fn merged(old: &str, new: &str) -> Result<(String, BTreeMap<String, ProtoKind>)> {
    let invalid = || {
        Error::schema("the proto descriptors are not a serialised FileDescriptorSet")
            .with_hint("write one with protoc --include_imports --descriptor_set_out")
    };
    let old = BASE64_STANDARD.decode(old).map_err(|_| invalid())?;
    let new = BASE64_STANDARD.decode(new).map_err(|_| invalid())?;
    check_size(&new)?;
    let all = joined(files(&new).ok_or_else(invalid)?, files(&old).ok_or_else(invalid)?);
    if all.is_empty() {
        return Err(invalid());
    }
    let set: Vec<u8> = all.iter().flat_map(|file| &file.set).copied().collect();
    check_size(&set)?;
    let types = all.into_iter().flat_map(|file: Described| file.types).collect();
    Ok((BASE64_STANDARD.encode(set), types))
}

fn check_size(set: &[u8]) -> Result<()> {
    if set.len() <= DESCRIPTORS_BYTES_MAX {
        return Ok(());
    }
    let size = set.len();
    Err(limit(format!(
        "the proto descriptors have {size} bytes; the limit is {DESCRIPTORS_BYTES_MAX}"
    )))
}

fn no_bundle() -> Error {
    Error::schema("the database has no proto bundle").with_hint("CREATE PROTO BUNDLE adds one")
}

fn not_in_bundle(name: &str) -> Error {
    Error::schema(format!("type `{name}` is not in the proto bundle"))
        .with_hint("add it with CREATE PROTO BUNDLE or ALTER PROTO BUNDLE INSERT")
}
