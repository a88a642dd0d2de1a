//! Reports the types of operands to [strict mode](crate::googlesql::strict).

use super::{Binder, Operand};
use crate::googlesql::parse::position;
use crate::googlesql::strict::types;
use sqlparser::ast::{self, Spanned};
use tables::Result;

impl Binder<'_> {
    /// Whether strict mode applies to the current text. It does not apply to a stored view or
    /// property.
    pub(crate) fn is_strict(&self) -> bool {
        self.environment.catalog.is_strict() && self.view.is_none() && !self.is_in_property
    }

    /// Whether `concat`, `array_cat` and `||` of arrays give NULL for a NULL argument, as in Cloud
    /// Spanner. A stored text names that rule itself.
    pub(crate) fn has_null_rule(&self) -> bool {
        self.is_strict()
            && !self.is_in_fixed_text
            && self.environment.catalog.dialect == tables::catalog::Dialect::Postgres
    }

    /// Binds an expression, and checks the types of its operands.
    pub(crate) fn strict_expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        let outer = std::mem::take(&mut self.operand_types);
        let bound = self.any_expr(expr);
        let operands = std::mem::replace(&mut self.operand_types, outer);
        let bound = bound?;
        let checked = types::check(expr, &operands, &bound.expr.data_type);
        checked.map_err(|error| error.at(position(expr.span())))?;
        self.operand_types.extend(types::type_of(&bound));
        Ok(bound)
    }
}
