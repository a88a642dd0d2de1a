//! Binds paths: a name or a value, followed by steps such as `.field` and `[OFFSET(0)]`.

use super::scope::Locals;
use super::{Binder, Operand};
use crate::googlesql::bind::syntax;
use engine::tree::{Expr, Rel, SubqueryKind};
use sqlparser::ast::{self, AccessExpr, Ident};
use tables::Result;

impl Binder<'_> {
    pub(crate) fn path(&mut self, path: &[Ident]) -> Result<Operand> {
        let (value, count) = self.find(path)?.ok_or_else(|| self.unknown_column(path))?;
        self.note_value(path, &value);
        path[count..].iter().try_fold(value, |value, name| self.member(value, name))
    }

    /// Binds the start of a path, and returns the steps that are left. The parser does not know how
    /// many names belong to the column.
    pub(crate) fn start_of(&mut self, expr: &ast::Expr) -> Result<(Operand, Vec<AccessExpr>)> {
        let step = |name: &Ident| AccessExpr::Dot(ast::Expr::Identifier(name.clone()));
        let (first, mut steps): (_, Vec<AccessExpr>) = match expr {
            ast::Expr::CompoundIdentifier(path) => (&path[0], path[1..].iter().map(step).collect()),
            ast::Expr::CompoundFieldAccess { root, access_chain } => match &**root {
                ast::Expr::Identifier(first) => (first, access_chain.clone()),
                value => return Ok((self.expr(value)?, access_chain.clone())),
            },
            value => return Ok((self.expr(value)?, Vec::new())),
        };
        let more = steps.iter().map_while(|step| match step {
            AccessExpr::Dot(ast::Expr::Identifier(name)) => Some(name),
            _ => None,
        });
        let path: Vec<Ident> = [first].into_iter().chain(more).cloned().collect();
        let (value, count) = self.find(&path)?.ok_or_else(|| self.unknown_column(&path))?;
        self.note_value(&path, &value);
        Ok((value, steps.split_off(count - 1)))
    }

    /// Binds the argument of `UNNEST`. Its path may lead through arrays: `orders.items.price` has
    /// the price of each item of each order.
    pub(crate) fn flattened(&mut self, expr: &ast::Expr) -> Result<Operand> {
        let (mut value, steps) = self.start_of(expr)?;
        let mut rows = None;
        for step in &steps {
            if matches!(step, AccessExpr::Dot(_)) {
                value = self.each_element(value, &mut rows)?;
            }
            value = syntax::access(self, value, std::slice::from_ref(step))?;
        }
        if rows.is_none() {
            return Ok(value);
        }
        let value = self.each_element(value, &mut rows)?.expr;
        let data_type = value.data_type.clone().array();
        let mut computed = Vec::new();
        let column = self.column_for(value, "element", &Locals::all(), &mut computed);
        let rel = rows.unwrap_or_else(Rel::unit).map(computed);
        Ok(Expr::subquery(SubqueryKind::Array(column), rel, data_type).into())
    }

    /// If the value is an array, joins its elements to `rows`, and returns the element.
    fn each_element(&mut self, value: Operand, rows: &mut Option<Rel>) -> Result<Operand> {
        let Some(element_type) = value.expr.data_type.element().cloned() else { return Ok(value) };
        self.count_layer()?;
        let element = self.new_column("element");
        self.pass_proto(&value.expr, element);
        let right = Rel::Unnest { array: value.expr, element, offset: self.new_column("offset") };
        *rows = Some(match rows.take() {
            None => right,
            Some(left) => left.cross_join(right),
        });
        Ok(Expr::column(element, element_type).into())
    }
}
