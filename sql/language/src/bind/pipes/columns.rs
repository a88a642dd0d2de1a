//! The pipe operators that change the list of columns: `EXTEND`, `SET`, `DROP` and `RENAME`.
//!
//! The alias of a table still reaches the columns that it had.

use crate::bind::aggregate::Written;
use crate::bind::from::Source;
use crate::bind::scope::{Level, Named, meaning};
use crate::bind::select::Shape;
use crate::bind::{Binder, is_same};
use crate::googlesql::parse::position;
use sqlparser::ast::{self, AssignmentTarget, Ident, SelectItem};
use std::collections::BTreeMap;
use tables::{Error, Result};

impl Binder<'_> {
    pub(super) fn extend(&mut self, source: Source, items: &[SelectItem]) -> Result<Source> {
        let mut names = source.names.clone();
        let listed = names.iter().filter(|named| named.is_listed()).count();
        // The `*` rules out aggregate functions, so the rows keep all their columns.
        let items = [&[SelectItem::Wildcard(Default::default())], items].concat();
        let extended = self.selected(source, &Shape::of_items(&items))?;
        let added = extended.names.into_iter().skip(listed);
        names.extend(added.map(|named| Named { table: String::new(), ..named }));
        Ok(Source { rel: extended.rel, names })
    }

    pub(super) fn set_columns(
        &mut self,
        source: Source,
        all: &[ast::Assignment],
    ) -> Result<Source> {
        let (mut targets, mut items) = (Vec::new(), Vec::new());
        for ast::Assignment { target, value } in all {
            let name = match target {
                AssignmentTarget::ColumnName(name) if name.0.len() == 1 => name.0[0].as_ident(),
                _ => None,
            };
            let name = name.ok_or_else(|| needs_names("SET"))?;
            targets.push(name);
            items.push(SelectItem::ExprWithAlias { expr: value.clone(), alias: name.clone() });
        }
        let places = self.places(&source, &targets)?;
        let count = source.names.len();
        let mut source = self.extend(source, &items)?;
        let values = source.names.split_off(count);
        Ok(replace(source, places.into_iter().zip(values).collect()))
    }

    pub(super) fn rename_columns(
        &self,
        source: Source,
        all: &[ast::IdentWithAlias],
    ) -> Result<Source> {
        let places = self.places(&source, &Vec::from_iter(all.iter().map(|pair| &pair.ident)))?;
        let renamed = |(place, pair): (usize, &ast::IdentWithAlias)| {
            let (table, name) = (String::new(), pair.alias.value.clone());
            (place, Named { table, name, is_named: true, ..source.names[place].clone() })
        };
        let new = places.into_iter().zip(all).map(renamed).collect();
        Ok(replace(source, new))
    }

    pub(super) fn drop_columns(&self, mut source: Source, call: &ast::Function) -> Result<Source> {
        let arguments = Written::of(call)?.arguments;
        if arguments.is_empty() {
            return Err(needs_names("DROP"));
        }
        for argument in arguments {
            let ast::Expr::Identifier(name) = argument else { return Err(needs_names("DROP")) };
            self.place(&source, name)?;
            let dropped = source
                .names
                .iter_mut()
                .filter(|named| named.has_name(&name.value) || is_same(&named.name, &name.value));
            dropped.for_each(|named| named.needs_table = true);
        }
        if !source.names.iter().any(Named::is_listed) {
            return Err(Error::syntax("|> DROP leaves no column"));
        }
        Ok(source)
    }

    /// The position of the one column that each name means.
    fn places(&self, source: &Source, names: &[&Ident]) -> Result<Vec<usize>> {
        let mut places = Vec::new();
        for name in names {
            meaning(source.names.iter().filter(|named| named.is_listed()), name, self.case())?;
            let place = self.place(source, name)?;
            if places.contains(&place) {
                let message = format!("column `{}` is named twice", name.value);
                return Err(Error::syntax(message).at(position(name.span)));
            }
            places.push(place);
        }
        Ok(places)
    }

    fn place(&self, source: &Source, name: &Ident) -> Result<usize> {
        let is_meant = |named: &Named| named.is_listed() && named.has_name(&name.value);
        source.names.iter().position(is_meant).ok_or_else(|| {
            let listed = source.names.iter().filter(|named| named.is_listed());
            Level::of(listed.cloned().collect()).unknown(std::slice::from_ref(name), self)
        })
    }
}

/// Puts new columns in the places of old ones, which stay with their tables.
fn replace(mut source: Source, new: BTreeMap<usize, Named>) -> Source {
    for (place, named) in new.into_iter().rev() {
        source.names[place].needs_table = true;
        source.names.insert(place, named);
    }
    source
}

fn needs_names(operator: &str) -> Error {
    Error::syntax(format!("|> {operator} takes names of columns, without their table"))
}
