//! Binds `generate_series(first, last, step)` in `FROM`, and `range`, which ends before `last`.

use super::aggregate::arguments;
use super::from::Source;
use super::scope::Named;
use super::{Binder, Operand};
use crate::googlesql::bind::conversions::convert;
use crate::googlesql::bind::signature;
use crate::googlesql::parse::forms::call_with;
use crate::googlesql::parse::generated;
use engine::tree::{Expr, ExprKind, Rel};
use scalar::Type;
use scalar::order::Comparison;
use sqlparser::ast;
use tables::Result;

pub(crate) const SERIES: &str = "generate_series";
pub(crate) const RANGE: &str = "range";
/// An array has a limit, so a series of whole numbers consists of arrays of this length.
const PIECE: i64 = 10_000;

impl Binder<'_> {
    /// The only column has the name of the table.
    pub(crate) fn series(
        &mut self,
        function: &str,
        written: &[ast::FunctionArg],
        name: &str,
    ) -> Result<Source> {
        let list = ast::FunctionArgumentList {
            duplicate_treatment: None,
            args: written.to_vec(),
            clauses: Vec::new(),
        };
        let whole = self.expr(&call_with(function, ast::FunctionArguments::List(list)))?;
        let is_divisible = whole.expr.data_type == Type::Int64.array() && !whole.expr.is_volatile();
        let (rel, value) = match arguments(function, written, false)?[..] {
            [first, last] if is_divisible && function == SERIES => {
                self.in_pieces(first, last, name)?
            }
            [end] | [_, end] if is_divisible && function == RANGE => {
                let zero = generated("0")?;
                let first = arguments(function, written, false)?.into_iter().rev().nth(1);
                let last = ast::Expr::BinaryOp {
                    left: Box::new(end.clone()),
                    op: ast::BinaryOperator::Minus,
                    right: Box::new(generated("1")?),
                };
                self.in_pieces(first.unwrap_or(&zero), &last, name)?
            }
            _ => self.terms(whole, name)?,
        };
        Ok(Source { rel, names: vec![Named::new(name, name, value)] })
    }

    fn in_pieces(
        &mut self,
        first: &ast::Expr,
        last: &ast::Expr,
        name: &str,
    ) -> Result<(Rel, Expr)> {
        let [first, last] = [self.expr(first)?, self.expr(last)?];
        let number = |number: i64| Operand::from(Expr::literal(number, Type::Int64));
        let call = |name, operands| signature::call(name, operands, None).map(Operand::from);
        let starts = call("GENERATE_ARRAY", vec![first, last.clone(), number(PIECE)])?;
        let (starts, start) = self.terms(starts, "start")?;
        let last = convert(last, &Type::Int64, None)?;
        let end = call("SAFE_ADD", vec![start.clone().into(), number(PIECE - 1)])?.expr;
        let is_inside = Expr::compare(Comparison::Less, end.clone(), last.clone());
        let end = Expr { kind: ExprKind::Case(vec![is_inside, end, last]), data_type: Type::Int64 }
            .into();
        let (piece, value) = self.terms(call("GENERATE_ARRAY", vec![start.into(), end])?, name)?;
        Ok((starts.cross_join(piece), value))
    }

    fn terms(&mut self, array: Operand, name: &str) -> Result<(Rel, Expr)> {
        let [element, offset] = [name, "offset"].map(|name| self.new_column(name));
        let value = Expr::column(element, super::from::element_type(&array)?);
        Ok((Rel::Unnest { array: array.expr, element, offset }, value))
    }
}
