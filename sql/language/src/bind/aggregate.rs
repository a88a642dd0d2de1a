//! Binds calls of aggregate functions, with their clauses.

use super::scope::{Level, Named};
use super::{Binder, not_allowed, refusal, refuse_if};
use crate::googlesql::parse::position;
use crate::syntax::walk;
use engine::tree::{AggregateCall, Col, Expr, ExprKind, SortKey};
use scalar::functions::strings::COLLATE;
use scalar::{Datum, Type};
use sqlparser::ast::{
    self, DuplicateTreatment, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArguments, HavingBound, HavingBoundKind, NullTreatment, Spanned,
};
use sqlparser::tokenizer::Span;
use std::ops::ControlFlow;
use tables::Error;
use tables::Result;
use tables::postgres::SqlState;

/// The parts of a call of an aggregate or a window function.
pub(crate) struct Written<'c> {
    /// The name in upper case.
    pub name: String,
    pub span: Span,
    pub over: Option<&'c ast::WindowType>,
    pub arguments: Vec<&'c ast::Expr>,
    /// The table in `COUNT(table.*)`.
    counted: Option<&'c ast::ObjectName>,
    pub is_distinct: bool,
    pub nulls: Option<NullTreatment>,
    pub filter: Option<&'c ast::Expr>,
    pub order: &'c [ast::OrderByExpr],
    pub within_group: &'c [ast::OrderByExpr],
    pub having: Option<&'c HavingBound>,
    pub limit: Option<&'c ast::Expr>,
}

impl<'c> Written<'c> {
    pub fn of(call: &'c ast::Function) -> Result<Written<'c>> {
        let ast::Function {
            name: path,
            over,
            uses_odbc_syntax: _,
            parameters: FunctionArguments::None,
            args: FunctionArguments::List(list),
            filter,
            null_treatment,
            within_group,
        } = call
        else {
            return Err(refusal(&format!("this form of {}", call.name.to_string().to_uppercase())));
        };
        let name = path.to_string().to_uppercase();
        let ast::FunctionArgumentList { duplicate_treatment, args, clauses } = list;
        let is_distinct = *duplicate_treatment == Some(DuplicateTreatment::Distinct);
        let mut written = Written {
            arguments: arguments(&name, args, is_distinct)?,
            counted: match &args[..] {
                [FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(table))] => Some(table),
                _ => None,
            },
            name,
            span: path.span(),
            over: over.as_ref(),
            is_distinct,
            nulls: *null_treatment,
            filter: filter.as_deref(),
            order: &[],
            within_group,
            having: None,
            limit: None,
        };
        for clause in clauses {
            match clause {
                FunctionArgumentClause::IgnoreOrRespectNulls(nulls) => written.nulls = Some(*nulls),
                FunctionArgumentClause::OrderBy(order) => written.order = order,
                FunctionArgumentClause::Having(having) if written.having.is_none() => {
                    written.having = Some(having)
                }
                FunctionArgumentClause::Limit(limit) => written.limit = Some(limit),
                clause => return Err(refusal(&format!("{clause} in {}", written.name))),
            }
        }
        if !written.order.is_empty() && !within_group.is_empty() {
            return Err(Error::syntax(format!("{} has ORDER BY and WITHIN GROUP", written.name)));
        }
        Ok(written)
    }

    /// Whether the call skips NULL. `always` is true for a function that cannot process NULL.
    pub fn skips_null(&self, always: bool) -> Result<bool> {
        match self.nulls {
            Some(NullTreatment::RespectNulls) if self.name == "PERCENTILE_CONT" => Ok(false),
            Some(NullTreatment::RespectNulls) if always => {
                Err(not_allowed(format!("{} does not accept RESPECT NULLS", self.name)))
            }
            nulls => Ok(always || nulls == Some(NullTreatment::IgnoreNulls)),
        }
    }

    /// Whether the call is `MIN(NULL)` or `MAX(NULL)`, which takes any type.
    pub fn is_extreme_of_null(&self) -> bool {
        matches!(&self.name[..], "MIN" | "MAX")
            && matches!(self.arguments[..], [ast::Expr::Value(literal)]
                if literal.value == ast::Value::Null)
    }

    pub fn misplaced(&self) -> Error {
        Error::syntax(format!("aggregate or window function {} is not allowed here", self.name))
            .at(position(self.span))
            .with_state(SqlState::GroupingError)
            .with_hint("compute it in a subquery")
    }
}

/// Whether a `SELECT` or its `ORDER BY` has `COUNT(table.*)`.
pub(super) fn counts_table(select: &ast::Select, order: &[ast::OrderByExpr]) -> bool {
    let find = |expr: &ast::Expr| match expr {
        ast::Expr::Function(call)
            if let FunctionArguments::List(list) = &call.args
                && let [FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(_))] =
                    &list.args[..] =>
        {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    };
    walk::expressions(select, find).is_break()
        || order.iter().any(|key| walk::expressions(&key.expr, find).is_break())
}

/// Returns the arguments of a call. The `*` of `COUNT(*)` does not count as one.
pub(super) fn arguments<'c>(
    name: &str,
    all: &'c [FunctionArg],
    is_distinct: bool,
) -> Result<Vec<&'c ast::Expr>> {
    use FunctionArgExpr::{QualifiedWildcard, Wildcard};
    if let [FunctionArg::Unnamed(Wildcard | QualifiedWildcard(_))] = all
        && name == "COUNT"
        && !is_distinct
    {
        return Ok(Vec::new());
    }
    let value = |argument: &'c FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Ok(expr),
        _ => Err(Error::type_error(format!("{name} does not accept `{argument}`"))),
    };
    all.iter().map(value).collect()
}

impl Binder<'_> {
    /// Adds a call to the innermost `SELECT`, and returns its column.
    pub(crate) fn aggregate(&mut self, written: &Written<'_>) -> Result<Expr> {
        // The arguments see the rows before they are grouped.
        let level = self.level();
        let is_visible = |item: &&Named| {
            !level.is_aggregated(&item.value.expr)
                && !level.is_windowed(&item.value.expr)
                && !level.columns.iter().any(|column| column.has_name(&item.name))
        };
        let visible = level.items.iter().filter(is_visible).cloned().collect();
        let mut calls = level.aggregates.take().ok_or_else(|| written.misplaced())?;
        let aliases = std::mem::replace(&mut level.aliases, visible);
        let windows = level.windows.take();
        let mut computed = std::mem::take(&mut level.computed);
        let (call, data_type) = self.aggregate_call(written, &mut computed)?;
        let is_same = |(_, known): &&(Col, AggregateCall)| {
            *known == call && !call.arguments.iter().any(Expr::is_volatile)
        };
        let column = calls.iter().find(is_same).map(|(column, _)| *column).unwrap_or_else(|| {
            let column = self.new_column(&written.name.to_lowercase());
            call.arguments.iter().for_each(|value| self.pass_collation(value, column));
            if ["ANY_VALUE", "ARRAY_AGG", "MAX", "MIN"]
                .iter()
                .any(|name| written.name.eq_ignore_ascii_case(name))
            {
                call.arguments.iter().take(1).for_each(|value| self.pass_proto(value, column));
            }
            calls.push((column, call));
            column
        });
        let level = self.level();
        *level =
            Level { aliases, windows, computed, aggregates: Some(calls), ..std::mem::take(level) };
        Ok(Expr::column(column, data_type))
    }

    /// Binds the function and its arguments, and the clauses that window functions have too.
    pub(super) fn plain_call(&mut self, written: &Written<'_>) -> Result<(AggregateCall, Type)> {
        let (function, mut arguments, data_type) = self.dialect.aggregate(self, written)?;
        if let Some(table) = written.counted {
            arguments.extend(self.presence_of(table)?);
        }
        let call = AggregateCall {
            is_distinct: written.is_distinct,
            skips_null: written.skips_null(function.skips_null)?,
            ..AggregateCall::new(function, arguments)
        };
        Ok((call, data_type))
    }

    /// A value that is NULL where `table.*` has no row, or `None` if it always has one.
    fn presence_of(&mut self, table: &ast::ObjectName) -> Result<Option<Expr>> {
        let parts =
            self.parts_of(&ast::SelectItemQualifiedWildcardKind::ObjectName(table.clone()))?;
        let path = Vec::from_iter(table.0.iter().filter_map(|part| part.as_ident().cloned()));
        let is_row = |named: &Named| {
            named.is_row && matches!(&path[..], [name] if named.has_name(&name.value))
        };
        // The name can stand for one value: an element of an array, a STRUCT, a node or an edge.
        if self.level().columns.iter().any(is_row)
            || !parts.is_empty() && parts.iter().all(|named| named.table.is_empty())
        {
            return Ok(Some(self.path(&path)?.expr));
        }
        let presence = parts.iter().find_map(|named| named.presence.clone());
        let is_unknown = presence.is_none() && parts.iter().any(|named| named.is_optional);
        refuse_if(is_unknown, "COUNT(table.*) for this outer join").map(|()| presence)
    }

    /// Binds `FILTER`. The arguments are not computed for the rows that it leaves out.
    pub(super) fn filter(
        &mut self,
        written: &Written<'_>,
        arguments: &mut [Expr],
    ) -> Result<Option<Expr>> {
        let Some(filter) = written.filter else { return Ok(None) };
        let condition = self.condition(filter, "FILTER")?;
        for argument in
            arguments.iter_mut().filter(|argument| argument.can_fail() && argument.uses(|_| true))
        {
            if condition.is_volatile() {
                return Err(refusal("a random FILTER for an argument that can fail"));
            }
            let null = Expr::literal(Datum::Null, argument.data_type.clone());
            argument.kind = ExprKind::Case(vec![condition.clone(), argument.clone(), null]);
        }
        Ok(Some(condition))
    }

    /// The operands of the clauses become columns in `computed`.
    fn aggregate_call(
        &mut self,
        written: &Written<'_>,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Result<(AggregateCall, Type)> {
        let (mut call, data_type) = self.plain_call(written)?;
        let locals = self.level().locals.clone();
        let is_sorted_by_call =
            written.order.is_empty() && self.dialect.rules().has_standard_groups;
        let keys = self
            .order_by(if is_sorted_by_call { written.within_group } else { written.order }, None)?;
        let is_argument = |(key, _): &(Expr, _)| {
            let key = match &key.kind {
                ExprKind::Call(function, operands) if **function == COLLATE => &operands[0],
                _ => key,
            };
            call.arguments
                .iter()
                .take(if self.dialect.rules().has_standard_groups { usize::MAX } else { 1 })
                .any(|argument| argument.is_like(key))
        };
        if call.is_distinct && !keys.iter().all(is_argument) {
            let message = format!("{}(DISTINCT …) can sort only by its argument", written.name);
            return Err(not_allowed(message).with_state(SqlState::InvalidColumnReference));
        }
        call.order = self.sort_keys(keys, &locals, computed);
        let is_collected =
            matches!(call.function.name, "ARRAY_AGG" | "string_agg" | "json_agg" | "jsonb_agg");
        if call.is_distinct
            && is_collected
            && call.order.is_empty()
            && self.dialect.rules().has_standard_groups
        {
            // Programs rely on the sort with which PostgreSQL finds the distinct values.
            let options = &ast::OrderByOptions { sort: None, nulls_first: Some(false) };
            let key = match &call.arguments[0].kind {
                ExprKind::Call(function, values) if function.name == "to_json" => &values[0],
                _ => &call.arguments[0],
            };
            call.order = self.sort_keys(vec![(key.clone(), options)], &locals, computed);
        }
        if let Some(condition) = self.filter(written, &mut call.arguments)? {
            call.filter = Some(self.column_for(condition, "filter", &locals, computed));
        }
        if let Some(HavingBound(kind, bound)) = written.having {
            let bound = self.expr(bound)?.expr;
            self.dialect.check_order(&format!("HAVING {kind}"), &bound.data_type)?;
            let column = self.column_for(bound, "key", &locals, computed);
            call.extreme = Some(SortKey::new(column, *kind == HavingBoundKind::Max));
        }
        if let Some(limit) = written.limit {
            let limit = self.count("LIMIT", limit)?;
            call.limit = Some(self.column_for(limit, "limit", &locals, computed));
        }
        Ok((call, data_type))
    }
}
