//! Protocol buffer fields and types in the expressions of a table.
//!
//! A column keeps the descriptors of the fields that the table's expressions read. So a writer needs
//! no bundle. `ALTER PROTO BUNDLE` must keep these fields, because a dump declares the table again.
//!
//! These descriptors are extracts, in files without names. [`whole`] adds named files.

mod whole;

use super::draft::Draft;
use crate::catalog::formula::{Formulas, Text};
use crate::catalog::{Column, Definition, Formula};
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
    pub(super) fn pin_fields(
        &mut self,
        id: u32,
        before: Option<&Definition>,
        formulas: &dyn Formulas,
    ) {
        let (Some(table), Some((_, bundle))) = (self.by_id(id), self.bundle()) else { return };
        if !table.has_formulas() && table.columns.iter().all(|column| column.fields.is_none()) {
            return;
        }
        let types = Types::of(decoded(&bundle.descriptors).unwrap_or_default().file);
        let declared = types.files(bundle.types.keys().map(|name| format!(".{name}")));
        let uses = uses(table, before, declared, formulas);
        let mut pinned = table.clone();
        for column in pinned.columns.iter_mut().filter(|column| type_of(column).is_some()) {
            let id = column.id;
            let readers =
                |table| expressions(table).filter(|(_, formula)| formula.uses.contains(&id));
            if before.is_none_or(|before| readers(before).ne(readers(table))) {
                let fields = uses.iter().filter(|used| used.column == id && !types.has(&used.name));
                let names = fields.filter_map(|used| used.name.rsplit('.').next()).collect();
                column.fields = only(&bundle.descriptors, &names);
            }
        }
        whole::pin(&mut pinned, before, &types, &uses);
        if pinned != *table {
            self.set(pinned);
        }
    }

    /// Gives the columns that keep whole types the new fields and values of these descriptors.
    pub(super) fn renew_pinned(&mut self, descriptors: &str) -> Result<()> {
        let types = Types::of(decoded(descriptors).unwrap_or_default().file);
        let mut changed = Vec::new();
        for table in self.tables() {
            changed.extend(Some(whole::renewed(table, &types)?).filter(|new| new != table));
        }
        changed.into_iter().for_each(|table| self.set(table));
        Ok(())
    }

    /// Refuses new descriptors that lack or change a field that an expression reads.
    pub(super) fn check_pinned(&self, descriptors: &str) -> Result<()> {
        let new = messages(descriptors);
        for (table, column) in
            self.tables().flat_map(|of| of.columns.iter().map(move |own| (of, own)))
        {
            let mut pinned = column.fields.as_deref().map(messages).unwrap_or_default();
            let mut open =
                Vec::from_iter(type_of(column).into_iter().chain(whole::kept_names(column)));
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
    Types::of(decoded(descriptors).unwrap_or_default().file).messages
}

/// Messages and enums, by their full names after a dot.
#[derive(Default)]
struct Types {
    messages: BTreeMap<String, Vec<FieldDescriptorProto>>,
    enums: BTreeMap<String, EnumDescriptorProto>,
}

impl Types {
    fn has(&self, name: &str) -> bool {
        self.messages.contains_key(name) || self.enums.contains_key(name)
    }

    fn of(files: impl IntoIterator<Item = FileDescriptorProto>) -> Types {
        let scoped = |file: FileDescriptorProto| {
            let package = file.package.filter(|name| !name.is_empty());
            let scope = package.map_or(String::new(), |name| format!(".{name}"));
            (scope, file.message_type, file.enum_type)
        };
        let mut open: Vec<_> = files.into_iter().map(scoped).collect();
        let mut all = Types::default();
        while let Some((scope, messages, enums)) = open.pop() {
            for values in enums {
                all.enums.insert(format!("{scope}.{}", values.name()), values);
            }
            for message in messages {
                let name = format!("{scope}.{}", message.name());
                open.push((name.clone(), message.nested_type, message.enum_type));
                all.messages.entry(name).or_default().extend(message.field);
            }
        }
        all
    }
}

fn type_of(column: &Column) -> Option<String> {
    column.proto.as_ref().map(|name| format!(".{name}"))
}

/// The id of the column or the check that has an expression.
#[derive(PartialEq)]
enum Owner {
    Column(u32),
    Check(u32),
    /// `DEFAULT` or `ON UPDATE`. A statement can replace these, so the text tells them apart.
    Default(u32, String),
}

fn expressions(table: &Definition) -> impl Iterator<Item = (Owner, &Formula)> {
    let columns = table.columns.iter();
    let generated =
        columns.filter_map(|column| Some((Owner::Column(column.id), column.generated.as_ref()?)));
    let defaults = table.columns.iter().flat_map(|column| {
        let former = column
            .former_defaults()
            .into_iter()
            .flat_map(|former| former.default.iter().chain(&former.on_update));
        let all = column.default.iter().chain(&column.on_update).chain(former);
        all.map(|formula| (Owner::Default(column.id, formula.text.clone()), formula))
    });
    let checks = table.checks.iter().map(|check| (Owner::Check(check.id), &check.formula));
    generated.chain(checks).chain(defaults)
}

/// A field or a whole type that an expression over a column needs.
struct Use {
    column: u32,
    /// The full name, after a dot.
    name: String,
    /// Whether the table had the expression before this statement.
    is_old: bool,
}

/// Asks the binder what the expressions of a table use, if they can see all `declared` types.
fn uses(
    table: &Definition,
    before: Option<&Definition>,
    declared: Vec<FileDescriptorProto>,
    formulas: &dyn Formulas,
) -> Vec<Use> {
    let mut described = table.columns.clone();
    if let Some(first) = described.first_mut() {
        whole::set_files(first, declared);
    }
    let mut uses = Vec::new();
    for (owner, formula) in expressions(table) {
        let is_old = before.into_iter().flat_map(expressions).any(|(old, _)| old == owner);
        let target = match owner {
            Owner::Column(id) | Owner::Default(id, _) => table.column(id),
            Owner::Check(_) => None,
        };
        // The columns with a type of the bundle keep the descriptors. Without one, any other does.
        let is_typed = |id: &u32| table.column(*id).is_some_and(|column| column.proto.is_some());
        let mut holders = Vec::from_iter(formula.uses.iter().copied().filter(is_typed));
        let other = target.map(|target| target.id).or(formula.uses.first().copied());
        holders.extend(other.filter(|_| holders.is_empty()));
        for name in formulas.proto_names(&described, Text::of(formula, target)) {
            let used = |&column| Use { column, name: format!(".{name}"), is_old };
            uses.extend(holders.iter().map(used));
        }
    }
    uses
}

/// Reduces descriptors to the fields with these names. `None` if there is no such field.
fn only(descriptors: &str, names: &BTreeSet<&str>) -> Option<String> {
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
    names: &BTreeSet<&str>,
    types: &mut BTreeSet<String>,
) -> Vec<DescriptorProto> {
    let reduce = |DescriptorProto { name, mut field, nested_type, enum_type, .. }| {
        field.retain(|field| names.contains(field.name()));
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
