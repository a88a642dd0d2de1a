//! The constraints that a query's filters impose on a column.

use crate::value::Value;
use std::collections::BTreeMap;

/// A query's constraints, keyed by column position.
pub type Constraints = BTreeMap<usize, Constraint>;

/// A comparison of a column with a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// `=`
    Equal,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
}

/// The conditions on one column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Constraint {
    /// The column has one of these values.
    pub among: Option<Vec<Value>>,
    /// The lower bound, and whether it is inclusive.
    pub lower: Option<(Value, bool)>,
    /// The upper bound, and whether it is inclusive.
    pub upper: Option<(Value, bool)>,
    /// Whether the filter has `IS NOT NULL`.
    pub not_null: bool,
}

impl Constraint {
    /// Adds the condition that the column has one of these values.
    pub fn narrow(&mut self, values: Vec<Value>) {
        self.among = Some(match self.among.take() {
            Some(known) => known.into_iter().filter(|value| values.contains(value)).collect(),
            None => values,
        });
    }

    /// Adds a comparison. If there are several lower bounds, or several upper bounds, only the
    /// first is used.
    pub fn compare(&mut self, comparison: Comparison, value: Value) {
        match comparison {
            Comparison::Equal => self.narrow(vec![value]),
            Comparison::Greater => drop(self.lower.get_or_insert((value, false))),
            Comparison::GreaterOrEqual => drop(self.lower.get_or_insert((value, true))),
            Comparison::Less => drop(self.upper.get_or_insert((value, false))),
            Comparison::LessOrEqual => drop(self.upper.get_or_insert((value, true))),
        }
    }

    /// Whether the filters reject every row that has NULL in the column.
    pub fn excludes_null(&self) -> bool {
        let among = self.among.as_ref();
        self.not_null
            || self.lower.is_some()
            || self.upper.is_some()
            || among.is_some_and(|values| !values.iter().any(Value::is_null))
    }
}
