//! Lets a view in PostgreSQL's dialect keep its tables and columns (G38).
//!
//! Its stored text always says what it means, so dumps and older programs need nothing else. A
//! statement that would change the meaning gives the view another text, with the old meaning.

use super::draft::Draft;
use crate::catalog::formula::Formulas;
use crate::catalog::uses::Uses;
use crate::catalog::{Catalog, Definition, Object};
use crate::error::Result;

impl Draft<'_> {
    /// Restates the views whose meaning has changed since `before`. Describes the first for which no
    /// text has the old meaning, although its own is valid.
    pub(super) fn restate_views(
        &mut self,
        before: &Draft<'_>,
        is_replacement: bool,
        binder: &dyn Formulas,
    ) -> Result<Option<String>> {
        let users = Vec::from_iter(self.affected(before, binder).into_iter().cloned());
        if users.is_empty() {
            return Ok(None);
        }
        let (old, mut new) =
            (before.catalog_after(Definition::at_rest)?, self.catalog_after(Definition::at_rest)?);
        for user in users {
            // An outdated temporary view must not become valid with its wrong meaning.
            let was = old.check_meanings(&user).and_then(|()| binder.resolve(&old, &user));
            let Some(was) = was.ok().filter(|was| user.check_found(was).is_ok()) else { continue };
            let kept = |catalog: &Catalog, view: &Object| {
                let is = binder.resolve(catalog, view).ok();
                is.filter(|is| means_the_same(&was, is, is_replacement))
            };
            if kept(&new, &user).is_some() {
                continue;
            }
            let unfinished = self.catalog_after(|table| table)?;
            let mut texts =
                binder.restate(&old, &new, &user).into_iter().map(|text| user.with_query(text));
            let with_meaning = |view: Object| {
                kept(&new, &view)
                    .filter(|_| kept(&unfinished, &view).is_some())
                    .map(|is| (view, is))
            };
            match texts.find_map(with_meaning) {
                Some((view, is)) => {
                    let meanings = new.meanings_in(&view, &is);
                    self.objects.insert(view.id, Some(Object { meanings, ..view }));
                }
                None if binder.resolve(&new, &user).is_ok() => {
                    return Ok(Some(self.describe_user(&user)));
                }
                None => continue,
            }
            new = self.catalog_after(Definition::at_rest)?;
        }
        Ok(None)
    }
}

/// A temporary view with a list of columns for each `*`. Another session that adds a column cannot
/// restate the view, so it gets these lists when it is created.
pub(super) fn without_stars(
    catalog: &Catalog,
    view: &Object,
    was: &Uses,
    binder: &dyn Formulas,
) -> Option<Object> {
    view.meanings.as_ref()?;
    let listed = view.with_query(binder.restate(catalog, catalog, view).pop()?);
    let is = binder.resolve(catalog, &listed).ok()?;
    means_the_same(was, &is, false).then_some(listed)
}

/// Behind a replaced view, the columns of tables may be others.
fn means_the_same(was: &Uses, is: &Uses, is_replacement: bool) -> bool {
    let mut results = was.results.iter().zip(&is.results);
    was.ids == is.ids
        && was.row_fields == is.row_fields
        && (is_replacement || was.columns == is.columns && was.behaviours == is.behaviours)
        && (was.columns.len(), was.results.len()) == (is.columns.len(), is.results.len())
        && results.all(|(old, new)| old.name == new.name && old.data_type.same_kind(&new.data_type))
}
