//! What views and functions use. Only the binder can tell (J14), and each keeps the ids that it has
//! resolved. An older program ignores them, and drops them with a replaced text. So they need no
//! level.

use super::{Catalog, Column, Object, ObjectKind};
use crate::value::{BaseType, Element, Field, Type};
use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};

/// What the binder has found for the names in the text of one view or function.
#[derive(Clone, Debug, Default)]
pub struct Uses {
    /// The ids of the tables, views, functions and sequences.
    pub ids: BTreeSet<u32>,
    /// For each name of a value, the ids of its table and column, unless the value is computed.
    pub columns: Vec<Option<(u32, u32)>>,
    /// How the values of those columns behave. A stored view in GoogleSQL does not keep that (G38).
    pub behaviours: Vec<Behaviour>,
    /// For each name of a value, its line and column, and the depth of the scope that has it.
    pub scopes: BTreeSet<(u64, u64, usize)>,
    /// The fields of each whole row of a subquery or a join. Unlike those of a table's row, they do
    /// not follow the table.
    pub row_fields: Vec<String>,
    /// The ids of the indexes that hints force.
    pub indexes: BTreeSet<u32>,
    /// The columns of the view, the result of the function, or the properties of the graph.
    pub results: Vec<Field>,
}

/// The part of a column's type that decides how its values compare and compute. Widths do not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behaviour {
    stored: Discriminant<Type>,
    element: Option<Discriminant<Element>>,
    /// The declared type, unless it is a kind of integer or of plain text.
    base: Option<BaseType>,
    enum_id: Option<u32>,
}

impl Behaviour {
    fn of(column: &Column) -> Behaviour {
        use BaseType::{Int2, Int4, Int8, Text, Varchar};
        let base = column.declared.map(|declared| declared.base);
        Behaviour {
            stored: discriminant(&column.data_type),
            element: if let Type::Array(of) = &column.data_type {
                Some(discriminant(of))
            } else {
                None
            },
            base: base.filter(|base| !matches!(base, Int2 | Int4 | Int8 | Text | Varchar)),
            enum_id: column.declared.and_then(|declared| Some(declared.as_enum()?.id)),
        }
    }
}

impl Object {
    /// Whether the object is a view, a function or a graph.
    pub(crate) fn has_text(&self) -> bool {
        self.view().is_some() || self.function().is_some() || self.graph().is_some()
    }

    /// The same view with another text.
    pub(crate) fn with_query(&self, query: String) -> Object {
        let mut object = self.clone();
        if let ObjectKind::View(view) = &mut object.kind {
            view.query = query;
        }
        object
    }

    /// The kind and the name, for messages.
    pub(crate) fn described(&self) -> String {
        format!("{} `{}`", self.what(), self.name)
    }
}

impl Catalog {
    /// The value of [`Uses::behaviours`] for [`Uses::columns`].
    pub fn behaviours(&self, columns: &[Option<(u32, u32)>]) -> Vec<Behaviour> {
        let named = columns.iter().flatten();
        let found = named.filter_map(|(table, id)| self.by_id(*table)?.definition().column(*id));
        found.map(Behaviour::of).collect()
    }

    /// Returns the ids that the binder has resolved in a view or function. Without these, returns
    /// those of the tables and views in its `FROM` clauses.
    pub(crate) fn sources(&self, user: &Object) -> BTreeSet<u32> {
        user.resolved.clone().unwrap_or_else(|| {
            let names = user.function().into_iter().flat_map(|function| &function.tables);
            let elements = user.graph().into_iter().flat_map(|graph| &graph.elements);
            let names = names.chain(elements.map(|element| &element.table));
            let ids = user.view().into_iter().flat_map(|view| view.uses.clone());
            ids.chain(names.filter_map(|name| self.id_of(name))).collect()
        })
    }

    /// The id of the table or object with this name.
    pub fn id_of(&self, name: &str) -> Option<u32> {
        self.find(name).map(|table| table.id()).or_else(|| Some(self.objects.find(name)?.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::Dialect;

    #[test]
    fn a_stored_view_has_its_resolved_ids() {
        let row = include_str!("../../../../tests/levels/resolved/view.txt").trim_end().as_bytes();
        let view = Object::decode(row, Dialect::GoogleSql).expect("it is whole");
        assert_eq!(view.resolved, Some([1, 2].into()));
        assert_eq!(view.encode(Dialect::GoogleSql), row);
    }
}
