//! The typed tree, which says what a statement computes, and not how.
//!
//! Every column of a statement has its own [`Col`], so no pass looks at names (B1). A column that a
//! subtree uses but does not produce is an *outer column*. Correlated subqueries and lateral joins
//! need no other notation.

mod defer;
mod expr;
mod rel;
mod window;

pub use expr::{Expr, ExprKind, Subquery, SubqueryKind};
pub use rel::{
    AggregateCall, Join, JoinHints, JoinKind, JoinMethod, Keep, Predicate, Recursion, Rel, Scan,
    ScanColumn, SortKey,
};
pub use window::{Distance, Frame, FrameBound, Window, WindowCall, WindowFunction};

/// A bound statement.
#[derive(Clone, Debug)]
pub struct Tree {
    /// The rows.
    pub rel: Rel,
    /// The columns of the result, with their types.
    pub outputs: Vec<(Col, scalar::Type)>,
    /// The name of each column of the statement, for `EXPLAIN`.
    pub names: Vec<String>,
    /// The database's default time zone, or `None` for UTC.
    pub zone: Option<scalar::Zone>,
}

/// A column. Its number is unique within a statement, and is its position in the list of names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Col(pub u32);
