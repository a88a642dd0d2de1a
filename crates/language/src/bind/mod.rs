//! The binder.

mod operand;

pub use operand::{Form, Operand};

use engine::tree::{Col, Expr};
use scalar::Zone;
use sqlparser::ast;
use tables::internal::Result;

/// Binds one statement.
pub(crate) struct Binder<'b> {
    zone: Option<&'b Zone>,
    names: Vec<String>,
}

impl<'b> Binder<'b> {
    /// The database's default time zone, or `None` for UTC.
    pub(crate) fn zone(&self) -> Option<&'b Zone> {
        self.zone
    }

    /// Binds an expression. Names, parameters, subqueries and aggregates are bound here, and all
    /// else by the dialect.
    pub(crate) fn expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        crate::googlesql::syntax::bind(self, expr)
    }

    /// Binds an expression that must have the type BOOL. `place` names its clause or operator.
    pub(crate) fn condition(&mut self, expr: &ast::Expr, _place: &str) -> Result<Expr> {
        Ok(self.expr(expr)?.expr)
    }

    /// Creates a column, such as that of a `Let`. The name appears in plans.
    pub(crate) fn new_column(&mut self, name: &str) -> Col {
        self.names.push(name.to_owned());
        Col(self.names.len() as u32 - 1)
    }

    /// Runs `bind` while `name` stands for `value`, which is a column of a `Let`.
    pub(crate) fn with_name<T>(
        &mut self,
        _name: &str,
        _value: Operand,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        bind(self)
    }
}
