//! Protocol buffer fields in generated columns and checks.
//!
//! A column keeps the descriptors of the fields that the table's expressions read. So a writer needs
//! no bundle. `ALTER PROTO BUNDLE` must keep these fields, because a dump declares the table again.

use super::draft::Draft;
use crate::catalog::{Definition, Formula};
use crate::error::{Error, Result};
use base64::prelude::{BASE64_STANDARD, Engine};
use prost::Message;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    FileDescriptorSet,
};
use std::collections::{BTreeMap, BTreeSet};

impl Draft<'_> {
    /// Gives the columns of a table the descriptors for its expressions.
    pub(super) fn pin_fields(&mut self, id: u32, before: Option<&Definition>) {
        let (Some(table), Some((_, bundle))) = (self.by_id(id), self.bundle()) else { return };
        let mut pinned = table.clone();
        for column in
            pinned.columns.iter_mut().filter(|of| of.proto.is_some() && !of.is_tokenlist())
        {
            let names = members(table, column.id);
            if before.is_none_or(|before| members(before, column.id) != names) {
                column.set_fields(only(&bundle.descriptors, &names));
            }
        }
        if pinned != *table {
            self.set(pinned);
        }
    }

    /// Refuses new descriptors that lack or change a field that an expression reads.
    pub(super) fn check_pinned(&self, descriptors: &str) -> Result<()> {
        let new = messages(descriptors);
        for (table, column) in
            self.tables().flat_map(|of| of.columns.iter().map(move |own| (of, own)))
        {
            let mut pinned = column.fields().map(messages).unwrap_or_default();
            let mut open: Vec<String> =
                column.proto.iter().map(|name| format!(".{name}")).collect();
            while let Some(name) = open.pop() {
                for field in pinned.remove(&name).unwrap_or_default() {
                    if !new
                        .get(&name)
                        .into_iter()
                        .flatten()
                        .any(|own| meaning(own) == meaning(&field))
                    {
                        return Err(Error::schema(format!(
                            "cannot change field `{}` of `{}`: an expression of table `{}` reads it",
                            field.name(),
                            &name[1..],
                            table.name
                        )));
                    }
                    open.extend(field.type_name);
                }
            }
        }
        Ok(())
    }
}

/// The parts of a field's description that decide its value.
fn meaning(of: &FieldDescriptorProto) -> impl PartialEq {
    (of.name(), of.number, of.label, of.r#type, of.type_name(), of.default_value())
}

fn decoded(descriptors: &str) -> Option<FileDescriptorSet> {
    FileDescriptorSet::decode(&BASE64_STANDARD.decode(descriptors).ok()?[..]).ok()
}

/// The fields of each message, by its full name after a dot.
fn messages(descriptors: &str) -> BTreeMap<String, Vec<FieldDescriptorProto>> {
    let scoped = |file: FileDescriptorProto| {
        let package = file.package.filter(|name| !name.is_empty());
        (package.map_or(String::new(), |name| format!(".{name}")), file.message_type)
    };
    let mut open: Vec<_> =
        decoded(descriptors).unwrap_or_default().file.into_iter().map(scoped).collect();
    let mut all = BTreeMap::new();
    while let Some((scope, messages)) = open.pop() {
        for message in messages {
            let name = format!("{scope}.{}", message.name());
            open.push((name.clone(), message.nested_type));
            all.insert(name, message.field);
        }
    }
    all
}

/// The words after a dot in the expressions that use a column, in lower case.
fn members(table: &Definition, column: u32) -> BTreeSet<String> {
    let generated = table.columns.iter().filter_map(|column| column.generated.as_ref());
    let all = generated.chain(table.checks.iter().map(|check| &check.formula));
    let after_dots = all
        .filter(|of: &&Formula| of.uses.contains(&column))
        .flat_map(|of| of.text.split('.').skip(1));
    let words = after_dots.filter_map(|rest| {
        rest.trim_start_matches('`')
            .split(|char: char| !char.is_alphanumeric() && char != '_')
            .next()
    });
    words.map(str::to_lowercase).collect()
}

/// Reduces descriptors to the fields with these names. `None` if there is no such field.
fn only(descriptors: &str, names: &BTreeSet<String>) -> Option<String> {
    let set = decoded(descriptors)?;
    let mut types = BTreeSet::new();
    let reduce = |file: FileDescriptorProto| FileDescriptorProto {
        package: file.package,
        message_type: with_fields(file.message_type, names, &mut types),
        enum_type: file.enum_type,
        ..FileDescriptorProto::default()
    };
    let mut file: Vec<FileDescriptorProto> = set.file.into_iter().map(reduce).collect();
    file.retain_mut(|file| keep_used(&mut file.message_type, &mut file.enum_type, &types));
    (!types.is_empty()).then(|| BASE64_STANDARD.encode(FileDescriptorSet { file }.encode_to_vec()))
}

/// Removes all other fields. Adds the last part of each remaining field's type name to `types`.
fn with_fields(
    messages: Vec<DescriptorProto>,
    names: &BTreeSet<String>,
    types: &mut BTreeSet<String>,
) -> Vec<DescriptorProto> {
    let reduce = |DescriptorProto { name, mut field, nested_type, enum_type, .. }| {
        field.retain(|field| {
            let name = field.name().to_lowercase();
            names.contains(&name) || names.contains(&format!("has_{name}"))
        });
        types.extend(
            field.iter().filter_map(|of| of.type_name().rsplit('.').next()).map(String::from),
        );
        let nested_type = with_fields(nested_type, names, types);
        DescriptorProto { name, field, nested_type, enum_type, ..DescriptorProto::default() }
    };
    messages.into_iter().map(reduce).collect()
}

/// Removes unused enums and empty messages. Returns whether anything is left.
fn keep_used(
    messages: &mut Vec<DescriptorProto>,
    enums: &mut Vec<EnumDescriptorProto>,
    types: &BTreeSet<String>,
) -> bool {
    enums.retain(|own| types.contains(own.name()));
    messages.retain_mut(|own| {
        keep_used(&mut own.nested_type, &mut own.enum_type, types) || !own.field.is_empty()
    });
    !messages.is_empty() || !enums.is_empty()
}
