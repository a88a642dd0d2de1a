//! GoogleSQL's types of aggregates, window functions and frames.

use crate::bind::aggregate::Written;
use crate::bind::dialect::RangeBound;
use crate::bind::{Binder, Operand, not_allowed};
use crate::googlesql::bind::conversions::{common_type, convert, cost, unify};
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::bind::syntax;
use engine::tree::{Expr, ExprKind, WindowFunction};
use scalar::Type;
use scalar::aggregates::{Aggregate, COUNT};
use sqlparser::ast::{self, BinaryOperator, Ident};
use tables::{Error, Result};

impl Binder<'_> {
    pub(super) fn aggregate_arguments(
        &mut self,
        written: &Written<'_>,
    ) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
        let name = &written.name;
        let sorted = written.within_group.iter().map(|key| &key.expr);
        let operands =
            sorted.chain(written.arguments.iter().copied()).map(|operand| self.expr(operand));
        let operands: Vec<Operand> = operands.collect::<Result<_>>()?;
        if let ("MIN" | "MAX", [value]) = (&name[..], &operands[..]) {
            self.dialect.check_order(name, &value.expr.data_type)?;
        }
        let (mut function, arguments, data_type) = if name == "COUNT" && operands.is_empty() {
            (&COUNT, Vec::new(), Type::Int64)
        } else {
            super::aggregate(name, operands, self.zone())?
        };
        if let Some(key) = written.within_group.first() {
            function =
                super::within_group(function, key.options.sort == Some(ast::OrderBySort::Desc))?;
        }
        if written.is_distinct {
            arguments
                .iter()
                .try_for_each(|argument| self.check_sortable("DISTINCT", &argument.data_type))?;
        }
        if data_type.element().is_some_and(|element| element.element().is_some()) {
            return Err(not_allowed("arrays of arrays are not supported"));
        }
        Ok((function, arguments, data_type))
    }

    /// Binds the arguments of a non-aggregate window function. Also returns its result type.
    pub(super) fn window_arguments(
        &mut self,
        function: WindowFunction,
        written: &Written<'_>,
    ) -> Result<(Vec<Expr>, Type)> {
        use WindowFunction as F;
        let operands = written.arguments.iter().map(|argument| self.expr(argument));
        let operands: Vec<Operand> = operands.collect::<Result<_>>()?;
        let is_number = |operand: &Operand| cost(operand, &Type::Int64).is_some();
        let data_type = match (function, &operands[..]) {
            _ if written.is_distinct || written.filter.is_some() => None,
            (F::RowNumber | F::Rank | F::DenseRank, []) => Some(Type::Int64),
            (F::PercentRank | F::CumeDist, []) => Some(Type::Float64),
            (F::Ntile, [buckets]) => is_number(buckets).then_some(Type::Int64),
            (F::FirstValue | F::LastValue | F::Lag | F::Lead, [value]) => {
                Some(value.expr.data_type.clone())
            }
            (F::NthValue | F::Lag | F::Lead, [value, offset]) => {
                is_number(offset).then(|| value.expr.data_type.clone())
            }
            (F::Lag | F::Lead, [value, offset, default]) => is_number(offset).then(|| {
                common_type([value, default]).unwrap_or_else(|_| value.expr.data_type.clone())
            }),
            _ => None,
        };
        let data_type = data_type.ok_or_else(|| misuse(&written.name, &operands))?;
        let converted = |(operand, to): (Operand, &Type)| match cost(&operand, to) {
            Some(_) => convert(operand, to, self.zone()),
            None => Ok(syntax::cast(operand, to, false)?.expr),
        };
        let arguments =
            operands.into_iter().zip([&data_type, &Type::Int64, &data_type]).map(converted);
        Ok((arguments.collect::<Result<_>>()?, data_type))
    }

    pub(super) fn range_bound(
        &mut self,
        key: &Expr,
        distance: &ast::Expr,
        is_lower: bool,
    ) -> Result<RangeBound> {
        let key = match key.data_type {
            Type::Float32 => convert(key.clone().into(), &Type::Float64, None)?,
            _ => key.clone(),
        };
        let distance = self.range_distance(&key.data_type, distance)?;
        let value = self.moved(&key, &distance, is_lower)?;
        let mut both = unify(vec![key.into(), value.into()], self.zone())?;
        Ok(RangeBound { key: both.remove(0), value: both.remove(0), distance })
    }

    fn range_distance(&mut self, key: &Type, distance: &ast::Expr) -> Result<Expr> {
        let distance = self.constant("RANGE", distance)?;
        let to = match (key, &distance.expr.data_type) {
            (Type::Date, Type::Int64) => &Type::Int64,
            (Type::Date | Type::Timestamp | Type::Interval, _) => &Type::Interval,
            _ if key.is_number() => key,
            _ => {
                let message = format!("RANGE with an offset does not accept {key}");
                return Err(Error::type_error(message).with_hint("use ROWS"));
            }
        };
        if cost(&distance, to).is_none() {
            let message = format!("RANGE over {key} needs an {to}, not {}", distance.type_name());
            return Err(Error::type_error(message));
        }
        convert(distance, to, self.zone())
    }

    /// `key - distance` or `key + distance`. It is NULL if it overflows.
    fn moved(&mut self, key: &Expr, distance: &Expr, is_lower: bool) -> Result<Expr> {
        let name = |name: &str| Box::new(ast::Expr::Identifier(Ident::new(name)));
        let op = if is_lower { BinaryOperator::Minus } else { BinaryOperator::Plus };
        let sum = ast::Expr::BinaryOp { left: name("key"), op, right: name("distance") };
        let Operand { mut expr, .. } = self.with_name("key", key.clone().into(), |binder| {
            binder.with_name("distance", distance.clone().into(), |binder| binder.expr(&sum))
        })?;
        if let ExprKind::Call(function, operands) = expr.kind {
            expr.kind = ExprKind::SafeCall(function, operands);
        }
        Ok(expr)
    }
}
