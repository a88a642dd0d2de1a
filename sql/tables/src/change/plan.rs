//! Checks the statements of a batch before any of them runs (J8).

use super::Change;
use super::draft::Draft;
use super::list::Base;
use crate::catalog::formula::Formulas;
use crate::catalog::{Catalog, Definition};
use crate::error::Result;
use std::sync::Arc;

/// The schema that a list of statements leaves if no stored row breaks a rule. It is never written.
#[derive(Clone)]
pub struct Plan {
    /// The change that the newest statements share.
    draft: Draft<'static>,
    /// The same change before its first statement.
    empty: Draft<'static>,
    /// The statements in `draft`.
    shared: Vec<Change>,
}

impl Plan {
    /// Begins a plan without statements.
    pub fn new(catalog: Arc<Catalog>) -> Plan {
        Plan::of(Draft::plan(catalog))
    }

    fn of(empty: Draft<'static>) -> Plan {
        Plan { draft: empty.clone(), empty, shared: Vec::new() }
    }

    /// Adds a statement.
    ///
    /// # Errors
    /// The statement is invalid after the earlier ones. The plan is then unchanged.
    pub fn add(&mut self, statement: &Change, formulas: &dyn Formulas) -> Result<()> {
        match self.draft.apply_checked(statement, formulas) {
            Ok(()) if self.draft.needs_jobs() => self.end_change(),
            Ok(()) => {
                self.shared.push(statement.clone());
                Ok(())
            }
            Err(error) => {
                self.draft = self.empty.clone();
                for earlier in &self.shared {
                    self.draft.apply_checked(earlier, formulas)?;
                }
                Err(error)
            }
        }
    }

    /// Returns the catalog as it will be once all jobs have ended.
    ///
    /// # Errors
    /// `Internal` if the statements leave an invalid catalog.
    pub fn catalog(&self) -> Result<Catalog> {
        self.draft.catalog_after(Definition::at_rest)
    }

    /// Continues as if the change had committed, and its jobs had succeeded.
    fn end_change(&mut self) -> Result<()> {
        let catalog = Base::Shared(Arc::new(self.catalog()?));
        *self = Plan::of(Draft::over(catalog, self.draft.next_id));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_keeps_the_options_of_its_database() {
        let plan = Plan::new(Arc::new(Catalog::default().with_strict(true)));
        assert!(plan.catalog().expect("it is valid").is_strict());
    }
}
