//! Binds `TABLESAMPLE`. Each row draws a random number. `BERNOULLI` keeps the rows below a bound,
//! and `RESERVOIR` those with the least numbers.

use super::Binder;
use crate::googlesql::bind::{signature, syntax};
use engine::tree::{Expr, ExprKind, Rel, SortKey};
use scalar::order::Comparison::{GreaterOrEqual, Less, LessOrEqual};
use scalar::{Datum, Type};
use sqlparser::ast::{
    self, TableSample, TableSampleKind, TableSampleMethod, TableSampleQuantity, TableSampleUnit,
};
use tables::Result;
use tables::{Code, Error};

const HINT: &str = "write TABLESAMPLE BERNOULLI (10 PERCENT) or TABLESAMPLE RESERVOIR (100 ROWS)";
const PERCENT_RULE: &str = "the percentage of TABLESAMPLE must be from 0 to 100";

impl Binder<'_> {
    pub(super) fn sampled(&mut self, rel: Rel, sample: Option<&TableSampleKind>) -> Result<Rel> {
        use TableSampleKind::{AfterTableAlias, BeforeTableAlias};
        let Some(BeforeTableAlias(clause) | AfterTableAlias(clause)) = sample else {
            return Ok(rel);
        };
        self.sample(rel, clause)
    }

    pub(super) fn sample(&mut self, rel: Rel, clause: &TableSample) -> Result<Rel> {
        let refused = || Error::unsupported(format!("{clause} is not supported")).with_hint(HINT);
        let TableSample {
            modifier: _,
            name,
            quantity: Some(TableSampleQuantity { value, unit, parenthesized: _ }),
            seed: None,
            bucket: None,
            offset: None,
        } = clause
        else {
            return Err(refused());
        };
        let random = signature::call("RAND", Vec::new(), None)?;
        match (name, unit) {
            (Some(TableSampleMethod::Bernoulli), Some(TableSampleUnit::Percent)) => {
                Ok(rel.filter(vec![Expr::compare(Less, random, self.share(value)?)]))
            }
            // The parser does not know RESERVOIR, so `parse::spelling` removes it.
            (None, Some(TableSampleUnit::Rows)) => {
                let limit = Some(self.count("the number of rows of TABLESAMPLE", value)?);
                let column = self.new_column("random");
                let input = Box::new(rel.map(vec![(column, random)]));
                let keys = vec![SortKey::new(column, false)];
                Ok(Rel::Order { input, keys, offset: None, limit })
            }
            _ => Err(refused()),
        }
    }

    /// Binds a percentage as a number from 0 to 1.
    fn share(&mut self, percent: &ast::Expr) -> Result<Expr> {
        let hint = self.environment.postgres.map_or(HINT, |_| "write TABLESAMPLE BERNOULLI (10)");
        let percent = self.constant("TABLESAMPLE", percent)?;
        if !self.dialect.converts(&percent, &Type::Float64) {
            return Err(Error::type_error(PERCENT_RULE).with_hint(hint));
        }
        let percent = self.convert(percent, &Type::Float64)?;
        if let ExprKind::Literal(literal) = &percent.kind
            && !matches!(literal, Datum::Float64(0.0..=100.0))
        {
            return Err(Error::new(Code::InvalidArgument, PERCENT_RULE).with_hint(hint));
        }
        let number = |value: f64| Expr::literal(value, Type::Float64);
        let bound = |comparison, value| Expr::compare(comparison, percent.clone(), number(value));
        let is_valid = Expr::and([bound(GreaterOrEqual, 0.0), bound(LessOrEqual, 100.0)]);
        let rule = Expr::literal(PERCENT_RULE, Type::String);
        let error = signature::call("ERROR", vec![rule.into()], None)?;
        let error = syntax::cast(error.into(), &Type::Float64, false)?.expr;
        let share =
            signature::call("IEEE_DIVIDE", vec![percent.into(), number(100.0).into()], None)?;
        Ok(Expr { kind: ExprKind::Case(vec![is_valid, share, error]), data_type: Type::Float64 })
    }
}
