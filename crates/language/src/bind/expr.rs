//! Binds the expressions that need a scope: names, parameters, subqueries and aggregates. The
//! dialect binds all others.

use super::{Binder, Form, Operand, Output, Relation, SUBQUERY_DEPTH_MAX, refusal, refuse_if};
use crate::googlesql::conversions::{common_type, construct, convert};
use crate::googlesql::{self, signature, syntax};
use crate::parse::aggregates::is_aggregate;
use engine::tree::{AggregateCall, Col, Expr, SubqueryKind};
use scalar::aggregates::COUNT;
use scalar::{Field, Type};
use sqlparser::ast::{
    self, AccessExpr, DuplicateTreatment, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArguments, Ident, NullTreatment,
};
use tables::internal::Result;
use tables::{Error, ErrorKind};

/// The functions that may be called without parentheses.
const BARE_FUNCTIONS: [&str; 3] = ["CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"];

impl Binder<'_> {
    /// Binds an expression.
    pub(crate) fn expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        use ast::Expr as E;
        if let Some(name) = super::sequences::function_of(expr) {
            return self.sequence_call(name, expr).map(Operand::from);
        }
        match expr {
            E::Identifier(name) => {
                let is_function =
                    BARE_FUNCTIONS.iter().any(|own| name.value.eq_ignore_ascii_case(own));
                if is_function && self.find(std::slice::from_ref(name))?.is_none() {
                    return syntax::bind(self, expr);
                }
                self.path(std::slice::from_ref(name))
            }
            E::CompoundIdentifier(path) => self.path(path),
            E::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            E::Value(ast::ValueWithSpan { value: ast::Value::Placeholder(name), .. }) => {
                self.environment.parameters.bind(name)
            }
            E::Subquery(query) => self.value_of(query, SubqueryKind::Scalar),
            E::Exists { subquery, negated } => {
                let rel = self.subquery(subquery)?.rel;
                Ok(negated_if(*negated, Expr::subquery(SubqueryKind::Exists, rel, Type::Bool)))
            }
            E::InSubquery { expr, subquery, negated } => {
                Ok(negated_if(*negated, self.is_in(expr, subquery)?))
            }
            E::Function(ast::Function {
                name, args: FunctionArguments::Subquery(query), ..
            }) if name.to_string().eq_ignore_ascii_case("ARRAY") => {
                self.value_of(query, SubqueryKind::Array)
            }
            E::Function(call) if is_aggregate(expr) => self.aggregate(call).map(Operand::from),
            _ => syntax::bind(self, expr),
        }
    }

    /// Binds an expression that must have the type BOOL. `place` names its clause or operator.
    pub(crate) fn condition(&mut self, expr: &ast::Expr, place: &str) -> Result<Expr> {
        let operand = self.expr(expr)?;
        if operand.expr.of != Type::Bool && !matches!(operand.form, Form::Null) {
            return Err(Error::type_error(format!(
                "{place} needs a BOOL, not {}",
                operand.expr.of
            )));
        }
        convert(operand, &Type::Bool, self.zone())
    }

    fn path(&mut self, path: &[Ident]) -> Result<Operand> {
        let (named, count) = self.find(path)?.ok_or_else(|| self.unknown_column(path))?;
        path[count..].iter().try_fold(named.value, syntax::member)
    }

    /// The parser does not know how many names at the start of a chain belong to a column.
    fn access(&mut self, root: &ast::Expr, chain: &[AccessExpr]) -> Result<Operand> {
        let ast::Expr::Identifier(first) = root else {
            let root = self.expr(root)?;
            return syntax::access(self, root, chain);
        };
        let more = chain.iter().map_while(|part| match part {
            AccessExpr::Dot(ast::Expr::Identifier(name)) => Some(name),
            _ => None,
        });
        let path: Vec<Ident> = [first].into_iter().chain(more).cloned().collect();
        let root = self.path(&path)?;
        syntax::access(self, root, &chain[path.len() - 1..])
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

    /// Binds a subquery with one column. Several columns become a STRUCT if the query asks for
    /// that, or if `is_row`.
    fn one_column(&mut self, query: &ast::Query, is_row: bool) -> Result<Relation> {
        let Relation { rel, outputs, is_struct } = self.subquery(query)?;
        if !is_struct && outputs.len() == 1 {
            return Ok(Relation { rel, outputs, is_struct });
        }
        if !is_struct && !is_row {
            return Err(Error::type_error("a subquery in an expression must return one column"));
        }
        let field = |output: &Output| Field {
            name: if output.is_named { output.name.clone() } else { String::new() },
            of: output.of.clone(),
        };
        let of = Type::Struct(outputs.iter().map(field).collect());
        let row = construct(outputs.iter().map(Output::expr).collect(), of.clone());
        let column = self.new_column("row");
        let output = Output {
            name: String::new(),
            is_named: false,
            column,
            of,
            proto: None,
            flexible: None,
        };
        Ok(Relation { rel: rel.map(vec![(column, row)]), outputs: vec![output], is_struct: false })
    }

    fn value_of(&mut self, query: &ast::Query, kind: fn(Col) -> SubqueryKind) -> Result<Operand> {
        let Relation { rel, mut outputs, .. } = self.one_column(query, false)?;
        let Output { column, mut of, .. } = outputs.remove(0);
        if let SubqueryKind::Array(_) = kind(column) {
            refuse_if(of.element().is_some(), "an array of arrays")?;
            of = of.array();
        }
        Ok(Expr::subquery(kind(column), rel, of).into())
    }

    fn is_in(&mut self, value: &ast::Expr, query: &ast::Query) -> Result<Expr> {
        let value = self.expr(value)?;
        let relation = self.one_column(query, matches!(value.expr.of, Type::Struct(_)))?;
        let of = common_type([&value, &relation.outputs[0].operand()])?;
        refuse_if(matches!(of, Type::Json | Type::Array(_)), "IN for this type")?;
        let to = Output { of: of.clone(), ..relation.outputs[0].clone() };
        let (rel, columns) = self.converted(relation, &[to])?;
        let value = convert(value, &of, self.zone())?;
        Ok(value.is_in(Expr::subquery(SubqueryKind::Array(columns[0]), rel, of.array())))
    }

    /// Adds a call to the innermost `SELECT`, and returns its column.
    fn aggregate(&mut self, call: &ast::Function) -> Result<Expr> {
        let name = call.name.to_string().to_uppercase();
        let level = self.level();
        let Some(mut calls) = level.aggregates.take() else {
            return Err(Error::syntax(format!(
                "aggregate or window function {name} is not allowed here"
            )));
        };
        // The arguments see the rows before they are grouped.
        let aliases = std::mem::take(&mut level.aliases);
        let (call, of) = self.aggregate_call(&name, call)?;
        let is_same = |(_, own): &&(Col, AggregateCall)| {
            *own == call && !call.arguments.iter().any(Expr::is_volatile)
        };
        let column = calls.iter().find(is_same).map(|(column, _)| *column).unwrap_or_else(|| {
            let column = self.new_column(&name.to_lowercase());
            calls.push((column, call));
            column
        });
        self.level().aliases = aliases;
        self.level().aggregates = Some(calls);
        Ok(Expr::column(column, of))
    }

    fn aggregate_call(
        &mut self,
        name: &str,
        call: &ast::Function,
    ) -> Result<(AggregateCall, Type)> {
        let ast::Function {
            name: _,
            uses_odbc_syntax: false,
            parameters: FunctionArguments::None,
            filter: None,
            null_treatment: None,
            over: None,
            args:
                FunctionArguments::List(ast::FunctionArgumentList {
                    duplicate_treatment,
                    args,
                    clauses,
                }),
            within_group,
        } = call
        else {
            return Err(refusal("a window, or this form of an aggregate"));
        };
        refuse_if(!within_group.is_empty(), "WITHIN GROUP")?;
        let is_distinct = *duplicate_treatment == Some(DuplicateTreatment::Distinct);
        let (function, arguments, of) = match &args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]
                if name == "COUNT" && !is_distinct =>
            {
                (&COUNT, Vec::new(), Type::Int64)
            }
            _ => {
                let operands = args.iter().map(|argument| match argument {
                    FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => self.expr(expr),
                    _ => Err(refusal("this argument")),
                });
                let operands = operands.collect::<Result<_>>()?;
                let candidates = googlesql::aggregates().filter(|own| own.name == name);
                signature::resolve(name, candidates, operands, self.zone())?
            }
        };
        let needs_order = is_distinct || matches!(name, "MIN" | "MAX");
        refuse_if(
            needs_order && !arguments.iter().all(|of| of.of.has_order()),
            "this type in an aggregate",
        )?;
        refuse_if(
            of.element().is_some_and(|element| element.element().is_some()),
            "an array of arrays",
        )?;
        let mut call = AggregateCall { is_distinct, ..AggregateCall::new(function, arguments) };
        clauses.iter().try_for_each(|clause| self.modify(&mut call, clause))?;
        Ok((call, of))
    }

    fn modify(&mut self, call: &mut AggregateCall, clause: &FunctionArgumentClause) -> Result<()> {
        match clause {
            FunctionArgumentClause::IgnoreOrRespectNulls(treatment)
                if !call.function.skips_null =>
            {
                call.skips_null = *treatment == NullTreatment::IgnoreNulls;
            }
            FunctionArgumentClause::OrderBy(order) => {
                let keys = self.order_by(order, &[])?;
                let is_argument = |(key, _): &(Expr, _)| call.arguments.first() == Some(key);
                refuse_if(
                    call.is_distinct && !keys.iter().all(is_argument),
                    "this order with DISTINCT",
                )?;
                let first = self.level().first.unwrap_or(Col(0));
                let mut computed = Vec::new();
                call.order = self.sort_keys(keys, first, &mut computed);
                self.level().computed.extend(computed);
            }
            _ => return Err(refusal("this clause of an aggregate")),
        }
        Ok(())
    }
}

fn negated_if(is_negated: bool, condition: Expr) -> Operand {
    if is_negated { condition.negated() } else { condition }.into()
}
