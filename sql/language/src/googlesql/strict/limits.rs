//! The documented limits of Cloud Spanner that are lower than those of Meridian.

use super::syntax::flow;
use crate::syntax::aggregates::is_aggregate;
use crate::syntax::walk;
use sqlparser::ast::{
    BinaryOperator, Expr, FunctionArguments, GroupByExpr, InTarget, Query, Select, SetExpr,
    TableFactor, TableWithJoins, UnaryOperator, Value as Literal, Visitor,
};
use std::ops::ControlFlow;
use tables::Result;
use tables::Subject;
use tables::change::STRING_CHARS_MAX;
use tables::{Code, Error, Value};

/// A limit: the maximum, the name of the counted items, and the hint for the error.
pub(super) struct Limit(usize, &'static str, &'static str);

const SPLIT: &str = "split the statement";
const USE_ARRAY: &str = "pass the values in one array, as in `id IN UNNEST(@ids)`";

pub(super) const STATEMENT_BYTES: Limit =
    Limit(1 << 20, "bytes in a statement", "pass long values as parameters");
const PARAMETERS: Limit = Limit(950, "parameters in a statement", USE_ARRAY);
const IN_VALUES: Limit = Limit(10_000, "values after IN", USE_ARRAY);
const CALLS: Limit = Limit(1_000, "functions and operators in a statement", USE_ARRAY);
const NESTED_CALLS: Limit = Limit(75, "levels of functions and operators", SPLIT);
const JOINS: Limit = Limit(20, "joins in a statement", SPLIT);
const SET_INPUTS: Limit = Limit(200, "queries in a set operation", SPLIT);
const GROUP_KEYS: Limit = Limit(1_000, "keys in GROUP BY", SPLIT);
const STRUCT_FIELDS: Limit = Limit(1_000, "fields in a STRUCT", "use an array");
const STORED_LEVELS: Limit = Limit(
    19,
    "levels of functions and operators in an expression of a table",
    "add a generated column",
);
const MUTATIONS: Limit = Limit(
    80_000,
    "mutations in a commit",
    "use several transactions or partitioned DML; each written value and index entry counts",
);

impl Limit {
    pub fn check(&self, count: usize) -> Result<()> {
        let Limit(max, what, hint) = *self;
        if count <= max {
            return Ok(());
        }
        let message = format!("strict mode: Cloud Spanner accepts at most {max} {what}");
        Err(Error::new(Code::Limit, message).with_hint(hint))
    }
}

/// Checks the number of mutations of a transaction.
///
/// # Errors
/// `Limit`.
pub fn check_mutations(count: usize) -> Result<()> {
    MUTATIONS.check(count).map_err(|error| error.with_subject(Subject::Mutations))
}

/// Checks the new value of a column. `STRING(MAX)` holds more in Meridian.
///
/// # Errors
/// `ValueTooLong`.
pub fn check_value(value: &Value) -> Result<()> {
    let max = STRING_CHARS_MAX as usize;
    match value {
        Value::Array(elements) => elements.iter().try_for_each(check_value),
        Value::String(text) if text.len() > max && text.chars().count() > max => {
            let message =
                format!("strict mode: Cloud Spanner accepts at most {max} characters in a STRING");
            Err(Error::new(Code::ValueTooLong, message).with_hint("use BYTES(MAX)"))
        }
        _ => Ok(()),
    }
}

/// The size of the part of a statement that a visitor has seen.
#[derive(Default)]
pub(super) struct Size {
    parameters: usize,
    joins: usize,
    calls: usize,
    /// The enclosing expressions: the nesting of calls at each, and its operator if that is `AND` or
    /// `OR`.
    open: Vec<(usize, Option<BinaryOperator>)>,
}

impl Size {
    pub fn enter(&mut self, expr: &Expr) -> Result<()> {
        let chain = match expr {
            Expr::BinaryOp { op: op @ (BinaryOperator::And | BinaryOperator::Or), .. } => Some(op),
            _ => None,
        };
        let (depth, outer) =
            self.open.last().map_or((0, None), |(depth, op)| (*depth, op.as_ref()));
        // A whole chain of `AND` or of `OR` is one call.
        let calls = if chain.is_some() && chain == outer { 0 } else { calls_of(expr) };
        self.open.push((depth + calls, chain.cloned()));
        self.calls += calls;
        CALLS.check(self.calls)?;
        NESTED_CALLS.check(depth + calls)?;
        match expr {
            Expr::Value(literal) if matches!(literal.value, Literal::Placeholder(_)) => {
                self.parameters += 1;
                PARAMETERS.check(self.parameters)
            }
            Expr::In { target: InTarget::List(list), .. } => IN_VALUES.check(list.len()),
            Expr::Struct { values, .. } => STRUCT_FIELDS.check(values.len()),
            _ => Ok(()),
        }
    }

    pub fn leave(&mut self) {
        self.open.pop();
    }

    pub fn add_select(&mut self, select: &Select) -> Result<()> {
        self.joins += select.from.iter().map(tables_in).sum::<usize>().saturating_sub(1);
        JOINS.check(self.joins)?;
        match &select.group_by {
            GroupByExpr::Expressions(keys, _) => GROUP_KEYS.check(keys.len()),
            GroupByExpr::All(_) => Ok(()),
        }
    }
}

/// Checks the nesting of a default, a generated column or a check.
pub(super) fn check_stored(expr: &Expr) -> Result<()> {
    struct Levels(Size);

    impl Visitor for Levels {
        type Break = Error;

        fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Error> {
            flow(self.0.enter(expr))?;
            flow(STORED_LEVELS.check(self.0.open.last().map_or(0, |(depth, _)| *depth)))
        }

        fn post_visit_expr(&mut self, _: &Expr) -> ControlFlow<Error> {
            self.0.leave();
            ControlFlow::Continue(())
        }
    }

    walk::visit(expr, &mut Levels(Size::default())).break_value().map_or(Ok(()), Err)
}

pub(super) fn check_set_inputs(query: &Query) -> Result<()> {
    let inputs = std::iter::successors(Some(&*query.body), |body| match body {
        SetExpr::SetOperation { left, .. } => Some(&**left),
        _ => None,
    });
    SET_INPUTS.check(inputs.count())
}

/// An array is not joined as a table is.
fn tables_in(item: &TableWithJoins) -> usize {
    let count = |factor: &TableFactor| match factor {
        TableFactor::UNNEST { .. } => 0,
        TableFactor::NestedJoin { table_with_joins, .. } => tables_in(table_with_joins),
        _ => 1,
    };
    item.joins.iter().map(|join| &join.relation).chain([&item.relation]).map(count).sum()
}

/// The calls that Cloud Spanner counts for one node. `NOT` is a call of its own.
fn calls_of(expr: &Expr) -> usize {
    use Expr as E;
    match expr {
        E::UnaryOp { op: UnaryOperator::Plus, .. } => 0,
        E::UnaryOp { op: UnaryOperator::Minus, expr } => {
            usize::from(!matches!(**expr, E::Value(_)))
        }
        E::Function(call) => {
            usize::from(!is_aggregate(expr) && !matches!(call.args, FunctionArguments::Subquery(_)))
        }
        E::In { target: InTarget::List(_), negated, .. }
        | E::In { target: InTarget::Unnest(_), negated, .. } => 1 + usize::from(*negated),
        E::Like { negated, .. } | E::Between { negated, .. } => 1 + usize::from(*negated),
        E::IsNotNull(_) | E::IsNotTrue(_) | E::IsNotFalse(_) | E::IsNotUnknown(_) => 2,
        E::IsNull(_) | E::IsTrue(_) | E::IsFalse(_) | E::IsUnknown(_) => 1,
        E::IsDistinctFrom(..) | E::IsNotDistinctFrom(..) => 1,
        E::UnaryOp { .. } | E::BinaryOp { .. } | E::Case { .. } | E::Extract { .. } => 1,
        E::Ceil { .. } | E::Floor { .. } | E::Substring { .. } | E::Trim { .. } => 1,
        _ => 0,
    }
}
