//! Checks the statements of a batch before any of them runs (J8).

use super::Change;
use super::draft::Draft;
use super::list::Base;
use crate::catalog::{Catalog, Record};
use crate::error::Result;
use crate::formula::Formulas;
use std::sync::Arc;
use truetime::Timestamp;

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
                self.draft.try_apply_all(&self.shared)?;
                Err(error)
            }
        }
    }

    /// Returns the catalog as it will be once all jobs have ended.
    ///
    /// # Errors
    /// `Internal` if the statements leave an invalid catalog.
    pub fn catalog(&self) -> Result<Catalog> {
        let draft = &self.draft;
        let records = draft.tables().map(|table| {
            let mut table = table.clone();
            let id = table.id;
            let needed = draft.first.iter().filter(|(owner, _)| *owner == id);
            table.indexes.extend(needed.map(|(_, index)| index.clone()));
            Record::new(None, Timestamp::MIN, Some(table.at_rest()))
        });
        let records: Vec<Record> = records.collect();
        let zone = draft.time_zone().map(Arc::from);
        let mut catalog = Catalog::in_zone(draft.catalog.prefix, Timestamp::MIN, &records, zone)?;
        catalog.objects = draft.all_objects().cloned().collect();
        Ok(catalog)
    }

    /// Continues as if the change had committed, and its jobs had succeeded.
    fn end_change(&mut self) -> Result<()> {
        let catalog = Base::Shared(Arc::new(self.catalog()?));
        *self = Plan::of(Draft::over(catalog, self.draft.next_id));
        Ok(())
    }
}
