//! The types of aggregates, window functions and frames, and the query that an aggregate belongs to.

use super::calls::{Resolved, unresolved};
use super::{Postgres, given};
use crate::bind::aggregate::Written;
use crate::bind::dialect::{Dialect, RangeBound};
use crate::bind::scope::Level;
use crate::bind::{Binder, Operand, refusal, refuse_if};
use crate::postgres::resolve::{Failure, common_type};
use crate::syntax::walk;
use engine::tree::{Expr, ExprKind, WindowFunction};
use scalar::Type;
use scalar::aggregates::Aggregate;
use scalar::postgres::aggregates::{OF_DOCUMENTS, ORDERED_SETS};
use scalar::postgres::casts::RELABEL;
use scalar::postgres::signature::Implementation;
use sqlparser::ast::{self, Visitor};
use std::ops::ControlFlow;
use tables::Result;
use tables::postgres::{BaseType, SqlState};

/// Finds the innermost level whose columns an expression names outside its own subqueries.
struct Innermost<'s, 'b> {
    binder: &'s Binder<'b>,
    depth: Option<usize>,
    subqueries: usize,
    has_subquery: bool,
}

impl Visitor for Innermost<'_, '_> {
    type Break = ();

    fn pre_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        (self.subqueries, self.has_subquery) = (self.subqueries + 1, true);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        self.subqueries -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        let depth = match expr {
            _ if self.subqueries > 0 => None,
            ast::Expr::Identifier(name) => self.binder.depth_of(std::slice::from_ref(name)),
            ast::Expr::CompoundIdentifier(path) => self.binder.depth_of(path),
            _ => None,
        };
        self.depth = self.depth.max(depth);
        ControlFlow::Continue(())
    }
}

impl Binder<'_> {
    /// An aggregate of outer columns alone belongs to the query that has them.
    pub(super) fn aggregate_of_its_level(&mut self, call: &ast::Function) -> Result<Expr> {
        let mut innermost =
            Innermost { binder: self, depth: None, subqueries: 0, has_subquery: false };
        let _ = walk::visit(call, &mut innermost);
        let (depth, has_subquery) =
            (innermost.depth.map_or(self.levels.len(), |depth| depth + 1), innermost.has_subquery);
        refuse_if(
            has_subquery && depth < self.levels.len(),
            "an aggregate of outer columns with a subquery",
        )?;
        let inner = self.levels.split_off(depth);
        let bound = self.without_sets(|binder| binder.aggregate(&Written::of(call)?));
        self.levels.truncate(depth);
        let is_outer = !inner.is_empty();
        self.levels.extend(inner);
        // The column of the result is newer than the subquery, which would take it for its own.
        bound.map(|value| {
            if is_outer {
                Expr::call(&RELABEL, vec![value.clone()], value.data_type)
            } else {
                value
            }
        })
    }

    pub(super) fn postgres_aggregate(
        &mut self,
        written: &Written<'_>,
    ) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
        let name = &written.name.to_lowercase()[..];
        if ORDERED_SETS.contains(&name) == written.within_group.is_empty() {
            return Err(SqlState::WrongObjectType
                .error(format!("WITHIN GROUP does not match the aggregate function {name}")));
        }
        let all = written
            .within_group
            .iter()
            .map(|key| &key.expr)
            .chain(written.arguments.iter().copied());
        let mut operands = all.map(|argument| self.expr(argument)).collect::<Result<Vec<_>>>()?;
        let first = operands.first().map_or(Type::Bool, |first| first.expr.data_type.clone());
        if let ("array_agg", [_], Some(_), Implementation::Aggregate(function)) = (
            name,
            &operands[..],
            first.element(),
            scalar::postgres::signature::signatures("array_agg")[0].implementation,
        ) {
            return Ok((function, vec![operands.remove(0).expr], first.array()));
        }
        let is_ranked = matches!(name, "min" | "max")
            && scalar::postgres::order::is_ranked(first.element().unwrap_or(&first));
        operands.extend(is_ranked.then(|| Postgres.sortable(operands[0].expr.clone()).into()));
        let name = &if is_ranked { format!("{name}_by_key") } else { name.to_owned() }[..];
        let Resolved { signature, mut arguments, result } = self.resolved(name, operands, None)?;
        let Implementation::Aggregate(function) = signature.implementation else {
            return Err(refusal(name));
        };
        if written.is_distinct {
            arguments
                .iter()
                .try_for_each(|argument| Postgres.check_order("DISTINCT", &argument.data_type))?;
        }
        if OF_DOCUMENTS.contains(&name) {
            let between = if arguments[0].data_type.base().is_none() { ", \n " } else { ", " };
            let converted = arguments
                .into_iter()
                .map(|argument| self.plain_function("to_json", vec![argument.into()]));
            arguments = converted.collect::<Result<_>>()?;
            arguments.extend((arguments.len() == 1).then(|| Expr::literal(between, Type::String)));
        }
        Ok((function, arguments, result))
    }

    pub(super) fn postgres_window_arguments(
        &mut self,
        function: WindowFunction,
        written: &Written<'_>,
    ) -> Result<(Vec<Expr>, Type)> {
        use WindowFunction as F;
        refuse_if(
            written.is_distinct || written.filter.is_some(),
            "DISTINCT or FILTER in this window function",
        )?;
        let operands = written
            .arguments
            .iter()
            .map(|argument| self.expr(argument))
            .collect::<Result<Vec<Operand>>>()?;
        let (int, values) =
            (Type::from(BaseType::Int4), Vec::from_iter(operands.iter().step_by(2).map(given)));
        let data_type = match (function, operands.len()) {
            (F::RowNumber | F::Rank | F::DenseRank, 0) => Some(Type::Int64),
            (F::PercentRank | F::CumeDist, 0) => Some(Type::Float64),
            (F::Ntile, 1) => Some(int.clone()),
            (F::FirstValue | F::LastValue, 1) | (F::NthValue, 2) | (F::Lag | F::Lead, 1..=3) => {
                common_type(&values, "").ok()
            }
            _ => None,
        };
        let fits = |data_type: &Type| {
            operands
                .iter()
                .zip([data_type, &int, data_type])
                .all(|(operand, to)| Postgres.converts(operand, to))
        };
        let data_type = data_type.filter(fits).ok_or_else(|| {
            unresolved(&Failure::NoneFits, &written.name.to_lowercase(), &operands)
        })?;
        let arguments = operands
            .into_iter()
            .zip([&data_type, &int, &data_type])
            .map(|(operand, to)| self.convert(operand, to));
        Ok((arguments.collect::<Result<_>>()?, data_type))
    }

    /// Binds a value of a clause that sees outer queries, but not the rows of its own.
    pub(super) fn row_independent(&mut self, clause: &str, value: &ast::Expr) -> Result<Operand> {
        let is_frame = !matches!(clause, "LIMIT" | "OFFSET");
        let locals = is_frame.then(|| self.level().locals.clone());
        let (value, _) = self.within(Level::default(), |binder| binder.expr(value))?;
        if locals.is_some_and(|locals| value.expr.uses(|column| locals.contains(column))) {
            return Err(SqlState::InvalidColumnReference
                .error(format!("argument of {clause} must not contain variables")));
        }
        Ok(value)
    }

    pub(super) fn postgres_range_bound(
        &mut self,
        key: &Expr,
        distance: &ast::Expr,
        is_lower: bool,
    ) -> Result<RangeBound> {
        use BaseType as B;
        let distance = self.row_independent("RANGE", distance)?;
        // A time of day moves as an interval, so that it does not wrap at midnight.
        let (key_type, distance_type) = match key.data_type.base() {
            Some(B::Int2 | B::Int4 | B::Int8) => (B::Int8, B::Int8),
            Some(B::Float4 | B::Float8) => (B::Float8, B::Float8),
            Some(B::Numeric) => (B::Numeric, B::Numeric),
            Some(B::Date | B::Timestamp) => (B::Timestamp, B::Interval),
            Some(B::Timestamptz) => (B::Timestamptz, B::Interval),
            Some(B::Time | B::Interval) => (B::Interval, B::Interval),
            _ => return Err(refusal("RANGE with an offset for this type")),
        };
        refuse_if(
            !Postgres.converts(&distance, &distance_type.into()),
            "RANGE with an offset of this type",
        )?;
        let (key, distance) = (
            self.convert(key.clone().into(), &key_type.into())?,
            self.convert(distance, &distance_type.into())?,
        );
        let mut value = self.operator(
            if is_lower { "-" } else { "+" },
            vec![key.clone().into(), distance.clone().into()],
        )?;
        if let ExprKind::Call(function, operands) = value.kind {
            value.kind = ExprKind::SafeCall(function, operands);
        }
        Ok(RangeBound { key: Postgres.sortable(key), value: Postgres.sortable(value), distance })
    }
}
