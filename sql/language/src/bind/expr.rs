//! Binds the expressions that need a scope: names, parameters and subqueries. The dialect binds all
//! others.

use super::aggregate::Written;
use super::items::unnested;
use super::window::needs_over;
use super::{Binder, Form, Operand, Output, Relation, SUBQUERY_DEPTH_MAX, not_allowed};
use crate::googlesql::conversions::convert;
use crate::googlesql::{legacy, syntax};
use crate::parse::aggregates::is_aggregate;
use crate::parse::chains::check_depth;
use crate::parse::forms;
use crate::strict::refusal;
use engine::tree::{Col, Expr, SubqueryKind};
use scalar::Type;
use scalar::order::Comparison;
use sqlparser::ast::{self, FunctionArguments};
use tables::Result;
use tables::{Error, ErrorKind};

/// The functions that may be called without parentheses.
const BARE_FUNCTIONS: [&str; 3] = ["CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"];

impl Binder<'_> {
    /// Binds an expression.
    pub(crate) fn expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        check_depth(self.depth)?;
        self.depth += 1;
        let bound = if self.is_strict() { self.strict_expr(expr) } else { self.any_expr(expr) };
        self.depth -= 1;
        bound
    }

    pub(super) fn any_expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        use ast::Expr as E;
        if let Some(name) = super::sequences::function_of(expr) {
            return self.sequence_call(name, expr).map(Operand::from);
        }
        if let E::Function(call) = expr
            && let Some(bound) = self.declared_call(call)?
        {
            return Ok(bound);
        }
        if let Some(call) = legacy::without_names(expr).filter(|_| !self.is_strict()) {
            return self.expr(&call);
        }
        match expr {
            E::Function(call) if call.name.to_string().eq_ignore_ascii_case("GROUPING") => {
                self.grouping(call)
            }
            E::Identifier(name)
                if name.value.eq_ignore_ascii_case("LOCALTIMESTAMP")
                    && self.find(std::slice::from_ref(name))?.is_none() =>
            {
                self.refuse_if_strict("LOCALTIMESTAMP", "write CURRENT_TIMESTAMP()")?;
                syntax::bind(self, &forms::call("CURRENT_TIMESTAMP", Vec::new()))
            }
            E::Identifier(name) => {
                let is_function =
                    BARE_FUNCTIONS.iter().any(|bare| name.value.eq_ignore_ascii_case(bare));
                if is_function && self.find(std::slice::from_ref(name))?.is_none() {
                    return syntax::bind(self, expr);
                }
                self.path(std::slice::from_ref(name))
            }
            E::CompoundIdentifier(path) => self.path(path),
            E::CompoundFieldAccess { .. } => {
                let (value, steps) = self.start_of(expr)?;
                syntax::access(self, value, &steps)
            }
            E::Value(ast::ValueWithSpan { value: ast::Value::Placeholder(name), .. }) => {
                self.environment.parameters.bind(name)
            }
            E::Subquery(query) => {
                self.once(expr, |binder| binder.value_of(query, SubqueryKind::Scalar))
            }
            E::Exists { subquery, negated } => self.once(expr, |binder| {
                let rel = binder.subquery(subquery)?.rel;
                Ok(negated_if(*negated, Expr::subquery(SubqueryKind::Exists, rel, Type::Bool)))
            }),
            E::InSubquery { expr: value, subquery, negated } => {
                self.once(expr, |binder| Ok(negated_if(*negated, binder.is_in(value, subquery)?)))
            }
            E::Function(ast::Function {
                name, args: FunctionArguments::Subquery(query), ..
            }) if name.to_string().eq_ignore_ascii_case("ARRAY") => {
                self.once(expr, |binder| binder.value_of(query, SubqueryKind::Array))
            }
            E::Function(call) if is_aggregate(expr) && call.name.0.len() == 1 => {
                let written = Written::of(call)?;
                let result = self.without_variables(|binder| match &call.over {
                    Some(window) => binder.window(&written, window),
                    None => binder.aggregate(&written),
                });
                let form = if written.is_extreme_of_null() { Form::Null } else { Form::Fixed };
                Ok(Operand { expr: result?, form })
            }
            E::Function(call) if needs_over(call) => {
                Err(Error::syntax(format!("window function {} needs OVER", call.name)))
            }
            _ => match unnested(expr) {
                Some(array) => {
                    let array = self.expr(array)?;
                    self.element(array).map(Operand::from)
                }
                None => syntax::bind(self, expr),
            },
        }
    }

    /// Reports a feature that Cloud Spanner lacks, and that the syntax tree alone does not show.
    pub(crate) fn refuse_if_strict(&self, feature: &str, hint: &str) -> Result<()> {
        if self.is_strict() { Err(refusal(feature, hint)) } else { Ok(()) }
    }

    /// Binds an expression that must have the type BOOL. `place` names its clause or operator.
    pub(crate) fn condition(&mut self, expr: &ast::Expr, place: &str) -> Result<Expr> {
        let operand = self.expr(expr)?;
        if operand.expr.data_type != Type::Bool && !matches!(operand.form, Form::Null) {
            return Err(Error::type_error(format!(
                "{place} needs a BOOL, not {}",
                operand.expr.data_type
            )));
        }
        convert(operand, &Type::Bool, self.zone())
    }

    /// Binds a subquery, or reuses an identical one of the same `SELECT`. Subqueries that are bound
    /// separately are never equal, so a select item could not match its key in `GROUP BY`.
    fn once(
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
    fn subquery(&mut self, query: &ast::Query) -> Result<Relation> {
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
    pub(super) fn one_column(&mut self, query: &ast::Query, is_row: bool) -> Result<Relation> {
        let relation = self.subquery(query)?;
        match relation.outputs.len() {
            1 => Ok(relation),
            _ if is_row => Ok(self.as_struct(relation)),
            _ => Err(Error::type_error("a subquery in an expression must return one column")
                .with_hint("write SELECT AS STRUCT to return several")),
        }
    }

    fn value_of(&mut self, query: &ast::Query, kind: fn(Col) -> SubqueryKind) -> Result<Operand> {
        let Relation { rel, mut outputs, .. } = self.one_column(query, false)?;
        let mut form = outputs[0].operand().form;
        let Output { column, mut data_type, .. } = outputs.remove(0);
        if let SubqueryKind::Array(_) = kind(column) {
            if data_type.element().is_some() {
                return Err(not_allowed("arrays of arrays are not supported"));
            }
            data_type = data_type.array();
        }
        if !matches!(form, Form::Null) || data_type.element().is_some() {
            form = Form::Fixed;
        }
        Ok(Operand { expr: Expr::subquery(kind(column), rel, data_type), form })
    }

    fn is_in(&mut self, value: &ast::Expr, query: &ast::Query) -> Result<Expr> {
        let value = self.expr(value)?;
        let relation = self.one_column(query, matches!(value.expr.data_type, Type::Struct(_)))?;
        let element = relation.outputs[0].operand();
        let value = syntax::compare(self, Comparison::Equal, value, element)?.operands()[0].clone();
        let data_type = value.data_type.clone();
        let to = Output { data_type: data_type.clone(), ..relation.outputs[0].clone() };
        let (rel, columns) = self.converted(relation, &[to])?;
        Ok(value.is_in(Expr::subquery(SubqueryKind::Array(columns[0]), rel, data_type.array())))
    }
}

fn negated_if(is_negated: bool, condition: Expr) -> Operand {
    if is_negated { condition.negated() } else { condition }.into()
}
