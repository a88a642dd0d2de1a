//! Applies lists of statements, and decides which of them share a change (J8).

use super::Change;
use super::draft::Draft;
use crate::catalog::Catalog;
use crate::catalog::formula::{Formulas, NoFormulas};
use crate::catalog::work::{Kind, pending};
use crate::error::{Error, Result};
use crate::plants;
use proto::plant::has_fault;
use std::ops::Deref;
use std::sync::Arc;

/// The catalog that a draft is based on.
#[derive(Clone)]
pub(super) enum Base<'c> {
    Borrowed(&'c Catalog),
    Shared(Arc<Catalog>),
}

impl Deref for Base<'_> {
    type Target = Catalog;

    fn deref(&self) -> &Catalog {
        match self {
            Base::Borrowed(catalog) => catalog,
            Base::Shared(catalog) => catalog,
        }
    }
}

impl Draft<'_> {
    /// Applies a list of statements.
    ///
    /// # Errors
    /// A statement violates a schema rule. If the list has several statements, the message names
    /// the one that failed.
    pub fn apply_all(&mut self, statements: &[Change]) -> Result<()> {
        let apply = |(index, statement)| {
            self.apply_guarded(statement, &NoFormulas)
                .map_err(|error| named(error, statements, index))
        };
        statements.iter().enumerate().try_for_each(apply)
    }

    /// Applies a statement, checks its expressions, and fixes the values that old rows have in its
    /// new column. Later statements in the draft cannot change these values.
    ///
    /// # Errors
    /// The statement is invalid. The draft must then be discarded.
    pub(crate) fn apply_checked(
        &mut self,
        statement: &Change,
        formulas: &dyn Formulas,
    ) -> Result<()> {
        self.replaced.clear();
        self.apply_guarded(statement, formulas)?;
        for (id, before) in std::mem::take(&mut self.replaced) {
            let before = before.or_else(|| Some(self.catalog.by_id(id)?.definition().clone()));
            self.check_formulas_of(id, before.as_ref(), formulas)?;
            if let Some(before) = &before {
                self.check_computed(before)?;
            }
        }
        if self.catalog.dialect == crate::catalog::Dialect::Postgres {
            self.check_sequences_kept()?;
        }
        self.check_prerequisites()
    }

    /// Applies as many of the first statements as can share a change, and returns their number.
    /// The draft must be empty.
    ///
    /// # Errors
    /// The first statement is invalid.
    pub(crate) fn apply_neighbours(
        &mut self,
        statements: &[Change],
        formulas: &dyn Formulas,
    ) -> Result<usize> {
        let mut count = 0;
        while let Some(statement) = statements.get(count) {
            let applied = self.apply_checked(statement, formulas);
            if applied.is_ok() && (!self.needs_jobs() || has_fault(plants::JOBS_SHARED)) {
                count += 1;
            } else if count == 0
                || (!self.first.is_empty() && has_fault(plants::PREREQUISITES_SHARED))
            {
                return applied.map(|()| 1);
            } else {
                // The statement begins the next change, so make this one again without it.
                self.first.clear();
                self.reset();
                return self.apply_neighbours(&statements[..count], formulas);
            }
        }
        if has_fault(plants::LAST_DEFAULT_WINS) {
            self.check_formulas(formulas)?;
        }
        Ok(count)
    }

    /// Whether the change leaves work on stored rows.
    pub(super) fn needs_jobs(&self) -> bool {
        !self.first.is_empty() || !self.jobs().is_empty()
    }

    /// Returns the kind, the table and the element of each job that the change starts.
    pub(crate) fn jobs(&self) -> Vec<(Kind, u32, Option<u32>)> {
        let mut jobs = Vec::new();
        for (before, after) in self.altered() {
            let Some(after) = after else {
                jobs.push((Kind::Clear, before.id, None));
                continue;
            };
            let earlier = pending(before);
            let started = pending(after).into_iter().filter(|job| !earlier.contains(job));
            jobs.extend(started.map(|(kind, element)| (kind, after.id, Some(element))));
        }
        jobs
    }
}

/// If there are several statements, adds the failed statement's number and first words to an error.
pub(crate) fn named(mut error: Error, statements: &[Change], index: usize) -> Error {
    let failed = statements.iter().skip(index).find(|change| change.column_of_index().is_none());
    if let Some(failed) = failed.filter(|_| written(statements) > 1) {
        let number = written(&statements[..index]) + 1;
        error = error.within(format!("statement {number}, {}", failed.title()));
    }
    error
}

/// The number of statements that these changes stand for.
pub(crate) fn written(changes: &[Change]) -> usize {
    changes.iter().filter(|change| change.column_of_index().is_none()).count()
}
