//! Switches for the repairs, which are this crate's corrections to DataFusion's rules.
//!
//! In builds with the `plants` feature, a test can switch off one correction. The query checker
//! must then find wrong results. In ordinary builds `is_on` is a constant `true`.

/// A correction that tests can switch off. Each variant's comment describes the behaviour while the
/// correction is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repair {
    /// `IN (SELECT …)` is NULL where SQL requires it, not TRUE or FALSE.
    Membership,
    /// Part of `Membership`: `x NOT IN (SELECT …)` allows for `x` being NULL, even if all its
    /// columns are NOT NULL.
    NullNotIn,
    /// Part of `Membership`: `constant NOT IN (SELECT …)` keeps an outer row even if the subquery
    /// uses a column that is NULL in that row.
    CorrelatedNotIn,
    /// Columns that are compared with an outer query have unique names.
    Correlation,
    /// Scalar subqueries may return NULL.
    Values,
    /// Columns with the same name are not confused in physical plans.
    Names,
    /// Conditions stay above an aggregate without `GROUP BY`.
    Aggregates,
    /// Comparisons are normalised before they are merged.
    Comparisons,
    /// Only joins on `a.x = b.y` are reordered.
    JoinOrder,
    /// Joins on `IS NOT DISTINCT FROM` get no additional join keys.
    JoinKeys,
    /// A query is planned again if DataFusion loses track of its sort orders.
    Attempts,
    /// Projections are not moved below filters that drop columns.
    Projections,
    /// Sorts and limits are not moved past windows or other limits.
    Fences,
    /// A constant column is no longer constant after an outer join has padded it with NULLs.
    Padding,
    /// No rule assumes that one column determines another.
    Dependencies,
    /// A sort does not assume that the groups of an aggregate are unique.
    Keys,
    /// The order of an expression is not derived from the orders of two operands.
    Orders,
    /// The results of a running `MIN`, `MAX` or `COUNT` do not count as sorted.
    Windows,
    /// The range of a column is not derived from a condition on an expression.
    Ranges,
    /// Subqueries that DataFusion would convert to wrong joins are not converted.
    Refusals,
    /// A `LIMIT` is not pushed into a `DISTINCT` step that has ordered input.
    Distinct,
    /// A merge of sorted partitions uses all of their sort keys.
    Merges,
    /// Positive and negative zero are equal in lists, partitions and `DISTINCT` aggregates.
    Zeros,
}

impl Repair {
    /// All repairs.
    pub const ALL: [Repair; 23] = [
        Repair::Membership,
        Repair::NullNotIn,
        Repair::CorrelatedNotIn,
        Repair::Correlation,
        Repair::Values,
        Repair::Names,
        Repair::Aggregates,
        Repair::Comparisons,
        Repair::JoinOrder,
        Repair::JoinKeys,
        Repair::Attempts,
        Repair::Projections,
        Repair::Fences,
        Repair::Padding,
        Repair::Dependencies,
        Repair::Keys,
        Repair::Orders,
        Repair::Windows,
        Repair::Ranges,
        Repair::Refusals,
        Repair::Distinct,
        Repair::Merges,
        Repair::Zeros,
    ];
}

#[cfg(feature = "plants")]
mod chosen {
    use super::Repair;
    use std::cell::Cell;

    thread_local! {
        static OFF: Cell<Option<Repair>> = const { Cell::new(None) };
    }

    /// Switches off one repair for queries planned on this thread. `None` switches all repairs on.
    pub fn switch_off(repair: Option<Repair>) {
        OFF.set(repair);
    }

    pub(crate) fn is_on(repair: Repair) -> bool {
        OFF.get() != Some(repair)
    }
}

#[cfg(feature = "plants")]
pub(crate) use chosen::is_on;
#[cfg(feature = "plants")]
pub use chosen::switch_off;

#[cfg(not(feature = "plants"))]
pub(crate) const fn is_on(_: Repair) -> bool {
    true
}
