//! Notices if a name in a temporary table or view has got another meaning (G51).
//!
//! Other sessions do not see such a table or view. So they cannot rewrite its rows or its text when
//! they rename a column, or a label of an enum.

use super::uses::Behaviour;
use super::{Catalog, Object, Table, Uses};
use crate::error::{Error, Result};
use crate::postgres::Declared;
use crate::value::Type;

/// The columns and enums that the text of a temporary view can name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meanings {
    /// The id of each column's table, its own id, and its name.
    columns: Vec<(u32, u32, String)>,
    enums: Vec<EnumVersion>,
    /// The columns that the binder has found, as in [`Uses::columns`].
    found: Vec<Option<(u32, u32)>>,
    behaviours: Vec<Behaviour>,
    /// See [`Uses::row_fields`].
    row_fields: Vec<String>,
    /// The view's own columns.
    results: Vec<(String, Type)>,
}

impl Object {
    /// Refuses a temporary view if a name in it now finds another table, type or column, or if such a
    /// column has another type.
    ///
    /// # Errors
    /// `Schema`.
    pub fn check_found(&self, uses: &Uses) -> Result<()> {
        let is_kept =
            self.meanings.as_ref().is_none_or(|meanings| {
                self.resolved.as_ref() == Some(&uses.ids)
                    && meanings.found == uses.columns
                    && meanings.behaviours == uses.behaviours
                    && meanings.row_fields == uses.row_fields
                    && meanings.results.iter().zip(&uses.results).all(|((name, old), new)| {
                        *name != new.name || old.same_kind(&new.data_type)
                    })
            });
        if is_kept { Ok(()) } else { Err(outdated(self)) }
    }

    /// The same temporary view, after its own session has changed what it reads.
    pub(crate) fn with_found(&self, uses: &Uses) -> Option<Object> {
        let (found, behaviours) = (uses.columns.clone(), uses.behaviours.clone());
        let meanings = Meanings { found, behaviours, ..self.meanings.clone()? };
        Some(Object { meanings: Some(meanings), ..self.clone() })
    }
}

fn outdated(view: &Object) -> Error {
    let message = format!("view `{}` uses a table, a column or a type that has changed", view.name);
    Error::schema(message).with_hint("create the view again")
}

/// An enum at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EnumVersion {
    pub declared: Declared,
    /// See [`Object::renames`]. The labels alone do not show a rename if the old name was added again.
    renames: u32,
}

impl EnumVersion {
    fn labels(self) -> &'static [String] {
        self.declared.as_enum().map_or(&[], |of| &of.labels)
    }

    /// Whether each label has the same meaning in a later version, which may have more.
    pub fn is_kept_in(self, later: EnumVersion) -> bool {
        self.labels() == later.labels()
            || self.renames == later.renames
                && self.labels().iter().all(|label| later.labels().contains(label))
    }

    /// Whether labels have only got new names. A text with an old name then fails by itself.
    fn keeps_places_in(self, later: EnumVersion) -> bool {
        let (earlier, later) = (self.labels(), later.labels());
        earlier.len() == later.len()
            && earlier.iter().zip(later).all(|(old, new)| old == new || !earlier.contains(new))
    }
}

impl Catalog {
    /// What the names of a view mean now, if the view is temporary.
    pub(crate) fn meanings_in(&self, view: &Object, uses: &Uses) -> Option<Meanings> {
        if !self.is_temporary_name(&view.name) {
            return None;
        }
        let mut meanings = Meanings {
            columns: Vec::new(),
            enums: Vec::new(),
            found: uses.columns.clone(),
            behaviours: uses.behaviours.clone(),
            row_fields: uses.row_fields.clone(),
            results: uses
                .results
                .iter()
                .map(|field| (field.name.clone(), field.data_type))
                .collect(),
        };
        for id in self.sources(view) {
            meanings.enums.extend(self.enum_version(id));
            for column in self.by_id(id).into_iter().flat_map(|table| table.columns()) {
                meanings.columns.push((id, column.id, column.name.clone()));
                let used = column.declared.and_then(Declared::as_enum);
                meanings.enums.extend(used.and_then(|used| self.enum_version(used.id)));
            }
        }
        Some(meanings)
    }

    /// The version of the enum with this id.
    pub(super) fn enum_version(&self, id: u32) -> Option<EnumVersion> {
        let object = self.objects.by_id(id)?;
        Some(EnumVersion { declared: object.declared()?, renames: object.renames })
    }

    /// Refuses a temporary view if the name of a column or of a label may mean another one by now.
    ///
    /// # Errors
    /// `Schema`.
    pub fn check_meanings(&self, view: &Object) -> Result<()> {
        let Some(Meanings { columns, enums, .. }) = &view.meanings else { return Ok(()) };
        let is_replaced = |(table, id, name): &(u32, u32, String)| {
            let named = self.by_id(*table).and_then(|table| table.definition().column_named(name));
            named.is_some_and(|column| column.id != *id)
        };
        let is_renamed = |old: &EnumVersion| {
            let now = old.declared.as_enum().and_then(|of| self.enum_version(of.id));
            now.is_some_and(|now| !old.is_kept_in(now) && !old.keeps_places_in(now))
        };
        if columns.iter().any(is_replaced) || enums.iter().any(is_renamed) {
            return Err(outdated(view));
        }
        Ok(())
    }

    /// Refuses a temporary table if another session has renamed a label of one of its enums, or has
    /// dropped the enum. That session could not change the table's rows.
    ///
    /// # Errors
    /// `Schema`.
    pub fn check_enums(&self, table: &Table) -> Result<()> {
        let columns = table.columns().iter().filter(|_| table.is_temporary());
        for used in columns.filter_map(|column| column.declared?.as_enum()) {
            let present = self.objects.by_id(used.id).and_then(Object::declared);
            if present
                .and_then(|present| present.as_enum())
                .is_none_or(|present| present.labels != used.labels)
            {
                let message =
                    format!("type `{}` has changed since `{}` was filled", used.name, table.name());
                return Err(Error::schema(message)
                    .with_hint("drop the temporary table, and create it again"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::Dialect;

    #[test]
    fn a_stored_enum_counts_its_renames() {
        let row = include_str!("../../../../tests/levels/9/schemas.txt").trim_end().as_bytes();
        let stored = Object::decode(row, Dialect::Postgres).expect("it is whole");
        assert_eq!(stored.renames, 2);
        assert_eq!(stored.encode(Dialect::Postgres), row);
    }
}
