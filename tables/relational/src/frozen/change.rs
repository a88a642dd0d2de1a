//! The functions of [`crate::change`] that return an [`SqlError`](super::SqlError).

use super::Result;
use crate::change::Change;
use crate::change::{Draft, Skip, Statement};
use crate::formula::Formulas;

impl<'c> Draft<'c> {
    /// Applies a statement.
    pub fn apply(&mut self, statement: &Statement) -> Result<()> {
        Ok(self.try_apply(statement)?)
    }
}

impl Draft<'_> {
    /// Compiles the expressions in changed tables, and determines which values their new columns
    /// have in existing rows.
    pub fn check_formulas(&mut self, formulas: &dyn Formulas) -> Result<()> {
        Ok(self.try_check_formulas(formulas)?)
    }

    /// Applies a list of statements.
    pub fn apply_all(&mut self, statements: &[Statement]) -> Result<()> {
        Ok(self.try_apply_all(&Change::of_all(statements))?)
    }
}

impl Skip {
    /// Returns the range that results from applying this change to `old`.
    pub fn apply(self, old: Option<(i64, i64)>) -> Result<Option<(i64, i64)>> {
        Ok(self.try_apply(old)?)
    }
}
