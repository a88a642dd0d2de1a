//! GoogleSQL's answers to the binder's questions: its conversions, its calls and its syntax.
//! [`scalar::declarations`] has the names and the signatures of its functions.

pub(crate) mod aggregates;
pub(crate) mod arrays;
pub(crate) mod conversions;
mod expr;
pub(crate) mod json;
pub(crate) mod search;
pub mod signature;
pub(crate) mod standard;
pub(crate) mod strings;
pub(crate) mod syntax;
mod tables;
pub(crate) mod time;
mod windows;

pub use super::legacy::aggregates::within_group;
pub use aggregates::aggregate;
pub(crate) use standard::assign;
pub(crate) use time::make_storable;

use crate::bind::aggregate::Written;
use crate::bind::dialect::{Dialect, RangeBound, Rules};
use crate::bind::from::Source;
use crate::bind::graph::check_returned;
use crate::bind::items::{fields_of, implicit_name, unnested};
use crate::bind::scope::Named;
use crate::bind::{Binder, Bound, Form, Operand, Output, Receiver, Relation, not_allowed};
use crate::googlesql::bind::conversions::{convert, cost, find_common, unify};
use crate::googlesql::parse::nested::Nested;
use crate::googlesql::strict;
use ::tables::{Code, Error, Result};
use engine::tree::{Expr, ExprKind, WindowFunction};
use scalar::aggregates::Aggregate;
use scalar::order::Comparison;
use scalar::{Datum, Type};
use sqlparser::ast;

pub(crate) struct GoogleSql;

impl Dialect for GoogleSql {
    fn rules(&self) -> Rules {
        Rules { has_visible_aliases: true, has_standard_groups: false, has_standard_tables: false }
    }

    fn table_name(&self, binder: &Binder<'_>, written: &str) -> Result<String> {
        Ok(binder.meant(written).into_owned())
    }

    fn imported(&self, value: Expr) -> Expr {
        value
    }

    fn sortable(&self, key: Expr) -> Expr {
        key
    }

    fn expr(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand> {
        if binder.is_strict() { binder.strict_expr(expr) } else { binder.any_expr(expr) }
    }

    fn condition(&self, binder: &mut Binder<'_>, operand: Operand, place: &str) -> Result<Expr> {
        if operand.expr.data_type != Type::Bool && !matches!(operand.form, Form::Null) {
            return Err(Error::type_error(format!(
                "{place} needs a BOOL, not {}",
                operand.expr.data_type
            )));
        }
        convert(operand, &Type::Bool, binder.zone())
    }

    fn converts(&self, operand: &Operand, to: &Type) -> bool {
        cost(operand, to).is_some()
    }

    fn convert(&self, binder: &mut Binder<'_>, operand: Operand, to: &Type) -> Result<Expr> {
        convert(operand, to, binder.zone())
    }

    fn unify(&self, binder: &mut Binder<'_>, operands: Vec<Operand>) -> Result<Vec<Expr>> {
        unify(operands, binder.zone())
    }

    fn column_type(&self, operands: &[Operand], index: usize, place: &str) -> Result<Type> {
        find_common(operands).map_err(|mut mismatch| {
            mismatch.sort_by_key(|data_type| {
                operands.iter().position(|operand| operand.expr.data_type == *data_type)
            });
            let found = match mismatch {
                _ if matches!(operands[0].expr.data_type, Type::Struct(_)) => {
                    "has STRUCTs of different types".to_owned()
                }
                [left, right] => format!("is {left} and {right}"),
            };
            Error::type_error(format!("column {} of {place} {found}", index + 1))
        })
    }

    fn equality(&self, binder: &mut Binder<'_>, left: Operand, right: Operand) -> Result<Expr> {
        syntax::compare(binder, Comparison::Equal, left, right)
    }

    fn check_order(&self, clause: &str, data_type: &Type) -> Result<()> {
        if data_type.has_equality() || *data_type == Type::Json {
            return Ok(());
        }
        Err(Error::type_error(format!("{clause} does not accept {data_type}")))
    }

    fn collated(
        &self,
        binder: &mut Binder<'_>,
        key: Expr,
        collation: &ast::ObjectName,
    ) -> Result<Expr> {
        syntax::collated(binder, key, collation)
    }

    fn row_count(&self, binder: &mut Binder<'_>, clause: &str, count: &ast::Expr) -> Result<Expr> {
        let count = binder.constant(clause, count)?;
        if count.expr.data_type != Type::Int64 && !matches!(count.form, Form::Null) {
            return Err(Error::type_error(format!(
                "{clause} needs an INT64, not {}",
                count.expr.data_type
            )));
        }
        if let ExprKind::Literal(Datum::Int64(rows @ ..0)) = count.expr.kind {
            let message = format!("{clause} must not be negative or NULL, but is {rows}");
            return Err(Error::new(Code::InvalidArgument, message));
        }
        convert(count, &Type::Int64, None)
    }

    fn aggregate(
        &self,
        binder: &mut Binder<'_>,
        written: &Written<'_>,
    ) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
        binder.aggregate_arguments(written)
    }

    fn window_arguments(
        &self,
        binder: &mut Binder<'_>,
        function: WindowFunction,
        written: &Written<'_>,
    ) -> Result<(Vec<Expr>, Type)> {
        binder.window_arguments(function, written)
    }

    fn range_bound(
        &self,
        binder: &mut Binder<'_>,
        key: &Expr,
        distance: &ast::Expr,
        is_lower: bool,
    ) -> Result<RangeBound> {
        binder.range_bound(key, distance, is_lower)
    }

    /// `UNNEST` of a STRUCT gives a column for each field. All other expressions give one.
    fn unnamed(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Vec<Named>> {
        if let Some(argument) = unnested(expr) {
            let value = binder.expr(argument)?;
            if matches!(value.expr.data_type, Type::Struct(_)) {
                let unnamed = |field: Named| Named { is_named: false, ..field };
                return Ok(fields_of(&value)?.into_iter().map(unnamed).collect());
            }
            let element = binder.element(value)?;
            return Ok(vec![Named {
                is_named: false,
                ..Named::new("", &expr.to_string(), element)
            }]);
        }
        Ok(vec![binder.item(expr, implicit_name(expr))?])
    }

    fn table_function(
        &self,
        binder: &mut Binder<'_>,
        call: &ast::TableFactor,
        left: [&[Named]; 2],
    ) -> Result<Source> {
        binder.array_table(call, left)
    }

    /// Unlike a subquery, the outermost query cannot return a STRUCT column.
    fn result(&self, _: &mut Binder<'_>, relation: Relation) -> Result<Relation> {
        relation
            .outputs
            .iter()
            .try_for_each(|output| check_returned(&output.name, &output.data_type))?;
        if relation.outputs.iter().any(|output| output.has_tokens) {
            return Err(not_allowed("a TOKENLIST cannot be returned")
                .with_hint("pass it to SEARCH or SCORE"));
        }
        if relation.outputs.iter().any(|output| matches!(output.data_type, Type::Struct(_))) {
            let error = Error::unsupported("a STRUCT cannot be returned as a column value");
            return Err(
                error.with_hint("return its fields as columns, or an array of STRUCTs: [value]")
            );
        }
        Ok(relation)
    }

    fn returned(&self, _: &mut Binder<'_>, value: Operand) -> Result<Operand> {
        check_returned(&value.type_name(), &value.expr.data_type).map(|()| value)
    }

    fn new_value(
        &self,
        binder: &mut Binder<'_>,
        expr: &ast::Expr,
        to: &Receiver<'_>,
    ) -> Result<Expr> {
        if let Some(nested) = Nested::of(expr) {
            return binder.nested(&nested);
        }
        let is_new = |set: &&str| binder.pinned.iter().all(|known| known != set);
        let pinned = to.pinned.filter(is_new).map(str::to_owned);
        binder.pinned.extend(pinned);
        let value = syntax::for_column(binder, expr, &to.data_type, to.proto)?;
        check_returned(&value.data_type.to_string(), &value.data_type)?;
        if binder.is_strict() {
            strict::types::check_assigned(&value, &to.data_type)?;
        }
        Ok(value)
    }

    /// A number literal takes the type of its column, as in `VALUES`.
    fn inserted(
        &self,
        mut binder: Binder<'_>,
        mut relation: Relation,
        types: &[Receiver<'_>],
    ) -> Result<Bound> {
        relation = self.result(&mut binder, relation)?;
        let mut computed = Vec::new();
        for (output, to @ Receiver { data_type, .. }) in relation.outputs.iter_mut().zip(types) {
            let mut value = output.operand();
            if to.proto.is_none() {
                assign(&binder, &mut value, data_type)?;
                if binder.is_strict() && strict::types::type_of(&value).is_some() {
                    strict::types::check_assigned(&value.expr, data_type)?;
                }
            }
            if matches!(value.form, Form::Number(_))
                && matches!(data_type, Type::Numeric | Type::Float32)
                && cost(&value, data_type).is_some()
            {
                *output = Output::unnamed(binder.new_column("value"), data_type.clone());
                computed.push((output.column, convert(value, data_type, binder.zone())?));
            } else if value.expr.data_type != output.data_type {
                *output = Output::unnamed(binder.value_column(to), value.expr.data_type.clone());
                computed.push((output.column, value.expr));
            } else if to.has_micros {
                let value = output.expr();
                output.column = binder.value_column(to);
                computed.push((output.column, value));
            }
        }
        relation.rel = relation.rel.map(computed);
        let mut bound = binder.finish(relation);
        make_storable(&mut bound.tree);
        Ok(bound)
    }
}
