//! Binds the costs of edges, whose sums `CHEAPEST` compares.

use super::walk::Walker;
use crate::bind::Operand;
use crate::bind::scope::{Level, Named};
use crate::googlesql::bind::syntax::cast;
use crate::googlesql::parse::graph::ast::{Chain, Filler};
use engine::tree::Expr;
use scalar::functions::graphs::COST;
use scalar::functions::operators::ADD;
use scalar::{Datum, Type};
use tables::{Error, Result};

impl Walker<'_, '_> {
    /// The type in which the costs of a path are added.
    pub(super) fn cost_type(&mut self, chain: &Chain) -> Result<Type> {
        let mut common = Type::Int64;
        for (filler, ..) in chain.fillers() {
            let of =
                filler.variable.as_ref().map(|name| self.variables.type_of(name)).transpose()?;
            let edge = of.map(|of| Expr::literal(Datum::Null, of.clone()).into());
            let Some(cost) = self.written_cost(filler, edge)? else { continue };
            common = match (common, cost.expr.data_type) {
                (common, Type::Int64) | (common @ Type::Float64, Type::Numeric) => common,
                (_, Type::Numeric) => Type::Numeric,
                (_, Type::Float32 | Type::Float64) => Type::Float64,
                (_, other) => {
                    return Err(Error::type_error(format!("a COST must be a number, not {other}")));
                }
            };
        }
        Ok(common)
    }

    /// The cost of an edge that has been joined. It fails unless it is positive.
    pub(super) fn cost(&mut self, filler: &Filler, of: &Type) -> Result<Option<Expr>> {
        let is_own = |named: &&Named| filler.variable.iter().any(|own| named.has_name(&own.value));
        let edge = self.names.iter().find(is_own).map(|named| named.value.clone());
        let Some(cost) = self.written_cost(filler, edge)? else { return Ok(None) };
        Ok(Some(Expr::call(&COST, vec![cast(cost, of, false)?.expr], of.clone())))
    }

    /// A cost sees only its own edge, because a search can begin at either end.
    fn written_cost(&mut self, filler: &Filler, edge: Option<Operand>) -> Result<Option<Operand>> {
        let Some(cost) = &filler.cost else { return Ok(None) };
        let mut names = self.given.to_vec();
        for (name, value) in filler.variable.iter().zip(edge) {
            names.retain(|named| !named.has_name(&name.value));
            names.push(Named::new("", &name.value, value));
        }
        let level = Level { folds_arrays: true, ..Level::of(names) };
        Ok(Some(self.binder.within(level, |binder| binder.expr(cost))?.0))
    }
}

/// Adds values of one type.
pub(super) fn sum(terms: impl IntoIterator<Item = Expr>) -> Option<Expr> {
    terms.into_iter().reduce(|sum, more| {
        let data_type = sum.data_type.clone();
        Expr::call(&ADD, vec![sum, more], data_type)
    })
}
