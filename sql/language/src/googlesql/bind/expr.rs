//! GoogleSQL's expressions that need a scope: names, parameters and subqueries.

use crate::bind::aggregate::Written;
use crate::bind::items::unnested;
use crate::bind::window::needs_over;
use crate::bind::{Binder, Form, Operand, Output, Relation, not_allowed, sequences};
use crate::googlesql::bind::syntax;
use crate::googlesql::legacy;
use crate::googlesql::parse::forms;
use crate::syntax::aggregates::{is_aggregate, takes_clauses};
use crate::syntax::calls::{clause_of, refuse_clauses};
use engine::tree::{Col, Expr, SubqueryKind};
use scalar::Type;
use scalar::order::Comparison;
use scalar::postgres::session::CURRENT_USER;
use sqlparser::ast::{self, FunctionArguments, InTarget};
use tables::{Error, Result};

/// The functions that may be called without parentheses.
const BARE_FUNCTIONS: [&str; 3] = ["CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"];

fn is_user(name: &str) -> bool {
    name.eq_ignore_ascii_case("CURRENT_USER")
}

impl Binder<'_> {
    pub(crate) fn any_expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        // An unknown function is the more useful error, so the clauses are examined last.
        let bound = self.by_kind(expr)?;
        match expr {
            ast::Expr::Function(call) if clause_of(call).is_some() && !takes_clauses(expr) => {
                refuse_clauses(call).map(|()| bound)
            }
            _ => Ok(bound),
        }
    }

    fn by_kind(&mut self, expr: &ast::Expr) -> Result<Operand> {
        use ast::Expr as E;
        if let Some(name) = sequences::function_of(expr) {
            return self.sequence_call(name, expr).map(Operand::from);
        }
        if let E::Function(call) = expr
            && let Some(bound) = self.declared_call(call)?
        {
            return Ok(bound);
        }
        if let Some(bound) = self.graph_expr(expr)? {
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
            E::Identifier(name)
                if is_user(&name.value)
                    && name.quote_style.is_none()
                    && self.find(std::slice::from_ref(name))?.is_none() =>
            {
                self.user()
            }
            E::Function(call)
                if is_user(&call.name.to_string())
                    && super::time::positional(call).is_some_and(|all| all.is_empty()) =>
            {
                self.user()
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
            E::Value(ast::ValueWithSpan { value: ast::Value::Placeholder(name), span: _ }) => {
                self.environment.parameters.bind(name, '@')
            }
            E::Subquery(query) => {
                self.once(expr, |binder| binder.value_of(query, SubqueryKind::Scalar))
            }
            E::Exists { subquery, negated } => self.once(expr, |binder| {
                let rel = binder.subquery(subquery)?.rel;
                Ok(negated_if(*negated, Expr::subquery(SubqueryKind::Exists, rel, Type::Bool)))
            }),
            E::In { expr: value, target: InTarget::Subquery(subquery), negated, global: false } => {
                self.once(expr, |binder| Ok(negated_if(*negated, binder.is_in(value, subquery)?)))
            }
            E::Function(call)
                if let FunctionArguments::Subquery(query) = &call.args
                    && call.over.is_none()
                    && call.name.to_string().eq_ignore_ascii_case("ARRAY") =>
            {
                self.once(expr, |binder| binder.value_of(query, SubqueryKind::Array))
            }
            E::Function(call) if is_aggregate(expr) && call.name.0.len() == 1 => {
                let written = Written::of(call)?;
                let result = self.without_variables(|binder| match written.over {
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

    fn user(&self) -> Result<Operand> {
        if self.is_in_formula {
            return Err(not_allowed("CURRENT_USER is not allowed in an expression of the schema"));
        }
        self.refuse_if_strict("CURRENT_USER", "pass the name as a parameter")?;
        Ok(Expr::call(&CURRENT_USER, Vec::new(), Type::String).into())
    }

    fn value_of(&mut self, query: &ast::Query, kind: fn(Col) -> SubqueryKind) -> Result<Operand> {
        let Relation { rel, mut outputs, .. } = self.one_column(query, false)?;
        let mut form = outputs[0].operand().form;
        let Output { column, mut data_type, zone, .. } = outputs.remove(0);
        if let SubqueryKind::Array(_) = kind(column) {
            if data_type.element().is_some() {
                return Err(not_allowed("arrays of arrays are not supported"));
            }
            data_type = data_type.array();
        }
        if !matches!(form, Form::Null) || data_type.element().is_some() {
            form = Form::Fixed;
        }
        let zone = zone.filter(|_| data_type == Type::Timestamp);
        Ok(Operand {
            expr: legacy::zoned(Expr::subquery(kind(column), rel, data_type), zone),
            form,
        })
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
