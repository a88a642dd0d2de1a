//! Binds expressions through the dialect, and supplies it with subqueries.

use super::{Binder, Operand, Relation, SUBQUERY_DEPTH_MAX};
use crate::googlesql::strict::refusal;
use crate::syntax::chains::check_depth;
use engine::tree::Expr;
use scalar::Type;
use sqlparser::ast;
use tables::Result;
use tables::{Error, ErrorKind};

impl Binder<'_> {
    /// Binds an expression.
    pub(crate) fn expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        check_depth(self.depth)?;
        self.note_quotes(expr);
        self.depth += 1;
        let bound = self.dialect.expr(self, expr);
        self.depth -= 1;
        bound
    }

    /// Reports a feature that Cloud Spanner lacks, and that the syntax tree alone does not show.
    pub(crate) fn refuse_if_strict(&self, feature: &str, hint: &str) -> Result<()> {
        if self.is_strict() { Err(refusal(feature, hint)) } else { Ok(()) }
    }

    /// Binds an expression that must have the type BOOL. `place` names its clause or operator.
    pub(crate) fn condition(&mut self, expr: &ast::Expr, place: &str) -> Result<Expr> {
        let operand = self.expr(expr)?;
        self.dialect.condition(self, operand, place)
    }

    /// Applies an implicit conversion.
    pub(crate) fn convert(&mut self, operand: Operand, to: &Type) -> Result<Expr> {
        self.dialect.convert(self, operand, to)
    }

    /// Binds a subquery, or reuses an identical one of the same `SELECT`. Subqueries that are bound
    /// separately are never equal, so a select item could not match its key in `GROUP BY`.
    pub(crate) fn once(
        &mut self,
        expr: &ast::Expr,
        bind: impl FnOnce(&mut Self) -> Result<Operand>,
    ) -> Result<Operand> {
        let Some(level) = self.levels.last().filter(|enclosing| enclosing.subqueries.is_some())
        else {
            return bind(self);
        };
        if level.has_alias_in(expr) {
            return bind(self);
        }
        if let Some((_, known)) =
            level.subqueries.iter().flatten().find(|(written, _)| written == expr)
        {
            return Ok(known.clone());
        }
        let bound = bind(self)?;
        let level = self.level();
        let value = &bound.expr;
        if !value.is_volatile() && !level.is_aggregated(value) && !level.is_windowed(value) {
            level.subqueries.get_or_insert_default().push((expr.clone(), bound.clone()));
        }
        Ok(bound)
    }

    /// `FOR UPDATE` does not reach a subquery in an expression (O23).
    pub(crate) fn subquery(&mut self, query: &ast::Query) -> Result<Relation> {
        if self.subquery_depth == SUBQUERY_DEPTH_MAX {
            let message =
                format!("subqueries in expressions are nested more than {SUBQUERY_DEPTH_MAX} deep");
            return Err(Error::new(ErrorKind::Limit, message));
        }
        self.subquery_depth += 1;
        let relation = self.with_lock(self.least_lock(), |binder| binder.query(query));
        self.subquery_depth -= 1;
        relation
    }

    /// Binds a subquery with one column. With `is_row`, several columns become a STRUCT.
    pub(crate) fn one_column(&mut self, query: &ast::Query, is_row: bool) -> Result<Relation> {
        let relation = self.subquery(query)?;
        match relation.outputs.len() {
            1 => Ok(relation),
            _ if is_row => Ok(self.as_struct(relation)),
            _ => Err(Error::type_error("a subquery in an expression must return one column")
                .with_hint("write SELECT AS STRUCT to return several")),
        }
    }
}
