//! Whole types for the expressions that use their names, as `CAST(size AS STRING)` does.
//!
//! A column keeps each such type in a file that has the type's name. Without that file, an enum is a
//! number to the expressions of the table, and a message is bytes.

use super::{Types, Use, decoded};
use crate::catalog::{Column, Definition};
use crate::error::{Error, Result};
use base64::prelude::{BASE64_STANDARD, Engine};
use prost::Message;
use prost_types::{
    DescriptorProto, EnumValueDescriptorProto, FileDescriptorProto, FileDescriptorSet,
};
use std::collections::{BTreeMap, BTreeSet};

/// Gives columns the whole types among `uses`.
pub(super) fn pin(
    table: &mut Definition,
    before: Option<&Definition>,
    types: &Types,
    uses: &[Use],
) {
    let kept: BTreeSet<String> =
        before.iter().flat_map(|before| &before.columns).flat_map(kept_names).collect();
    // Stored values and keys were computed without the names of such a type, and must stay valid.
    let is_unnamed = |name: &str| {
        !kept.contains(name) && uses.iter().any(|used| used.is_old && used.name == name)
    };
    for column in &mut table.columns {
        let needed = uses.iter().filter(|used| used.column == column.id && types.has(&used.name));
        let mut files = types.files(needed.map(|used| used.name.clone()));
        files.retain(|file| !is_unnamed(file.name()));
        set_files(column, files);
    }
}

/// Returns a table whose whole types are those of a new bundle.
///
/// # Errors
/// The bundle lacks or changes a value of such an enum.
pub(super) fn renewed(table: &Definition, types: &Types) -> Result<Definition> {
    let mut renewed = table.clone();
    for column in &mut renewed.columns {
        let old = Types::of(files_of(column).filter(|file| file.name.is_some()));
        for (name, values) in &old.enums {
            let is_lost = |value: &&EnumValueDescriptorProto| {
                let mut new = types.enums.get(name).into_iter().flat_map(|new| &new.value);
                !new.any(|new| new.name == value.name && new.number == value.number)
            };
            if let Some(value) = values.value.iter().find(is_lost) {
                return Err(Error::schema(format!(
                    "cannot change value `{}` of `{}`: an expression of table `{}` uses its name",
                    value.name(),
                    &name[1..],
                    table.name
                )));
            }
        }
        set_files(column, types.files(kept_names(column)));
    }
    Ok(renewed)
}

fn files_of(column: &Column) -> std::vec::IntoIter<FileDescriptorProto> {
    column.fields.as_deref().and_then(decoded).unwrap_or_default().file.into_iter()
}

pub(super) fn kept_names(column: &Column) -> Vec<String> {
    files_of(column).filter_map(|file| file.name).collect()
}

impl Column {
    /// Whether the column has a type of the bundle, or keeps it for an expression.
    pub(in crate::change) fn needs_type(&self, name: &str) -> bool {
        let is_kept = || kept_names(self).iter().any(|kept| kept.strip_prefix('.') == Some(name));
        self.proto.as_deref() == Some(name) || is_kept()
    }
}

/// Replaces the whole types of a column, and keeps its extracts.
pub(super) fn set_files(column: &mut Column, whole: Vec<FileDescriptorProto>) {
    let file = files_of(column).filter(|file| file.name.is_none()).chain(whole).collect();
    let set = Some(FileDescriptorSet { file }).filter(|set| !set.file.is_empty());
    column.fields = set.map(|set| BASE64_STANDARD.encode(set.encode_to_vec()));
}

impl Types {
    /// One file for each of these types, and for each type that they contain.
    pub(super) fn files(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> Vec<FileDescriptorProto> {
        let mut open: Vec<String> = names.into_iter().collect();
        let mut files = BTreeMap::new();
        while let Some(name) = open.pop() {
            let parts = name.rsplit_once('.').filter(|_| !files.contains_key(&name));
            let Some((scope, last)) = parts else { continue };
            let fields = self.messages.get(&name);
            open.extend(fields.into_iter().flatten().filter_map(|field| field.type_name.clone()));
            let message = fields.map(|fields| DescriptorProto {
                name: Some(last.to_owned()),
                field: fields.clone(),
                ..DescriptorProto::default()
            });
            let file = FileDescriptorProto {
                name: Some(name.clone()),
                package: Some(scope.trim_start_matches('.').to_owned()),
                message_type: Vec::from_iter(message),
                enum_type: Vec::from_iter(self.enums.get(&name).cloned()),
                ..FileDescriptorProto::default()
            };
            files.insert(name, file);
        }
        files.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Type;

    /// The enum `p.Tone`, as a column keeps it.
    const FIXTURE: &str = include_str!("../../../../../tests/levels/6/whole_types.txt");

    #[test]
    fn only_a_new_expression_brings_the_names_of_a_type() {
        let types = Types::of(decoded(FIXTURE.trim()).expect("valid").file);
        let tone =
            Column { proto: Some("p.Tone".into()), ..Column::new(1, "tone", Type::Int64, false) };
        let table = Definition::new(1, "t", vec![tone], Vec::new());
        let pinned = |table: &Definition, before: Option<&Definition>| {
            let mut table = table.clone();
            let used = Use { column: 1, name: ".p.Tone".into(), is_old: before.is_some() };
            pin(&mut table, before, &types, &[used]);
            table
        };
        let new = pinned(&table, None);
        assert_eq!(new.columns[0].fields.as_deref(), Some(FIXTURE.trim()));
        assert_eq!(pinned(&new, Some(&new)), new);
        assert_eq!(pinned(&table, Some(&table)), table);
    }
}
