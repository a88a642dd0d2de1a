//! What a dialect decides (G5). Scopes, joins, grouping, windows and privileges are the binder's.

mod googlesql;

pub(super) use googlesql::GoogleSql;

use super::aggregate::Written;
use super::from::Source;
use super::scope::Named;
use super::{Binder, Bound, Operand, Receiver, Relation};
use engine::tree::{Expr, WindowFunction};
use scalar::Type;
use scalar::aggregates::Aggregate;
use sqlparser::ast;
use tables::Result;

/// One end of a frame with `RANGE`.
pub(super) struct RangeBound {
    /// The sort key of a row, in the type of `value`.
    pub key: Expr,
    /// The key at which the frame ends. It is NULL if it overflows.
    pub value: Expr,
    pub distance: Expr,
}

pub(super) trait Dialect: Sync {
    /// Binds an operator, a call, a literal or a name.
    fn expr(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand>;

    /// Converts an operand to a truth value. `place` names its clause or operator.
    fn condition(&self, binder: &Binder<'_>, operand: Operand, place: &str) -> Result<Expr>;

    /// Whether an implicit conversion exists.
    fn converts(&self, operand: &Operand, to: &Type) -> bool;

    /// Applies an implicit conversion.
    fn convert(&self, binder: &Binder<'_>, operand: Operand, to: &Type) -> Result<Expr>;

    /// Converts operands to their common type.
    fn unify(&self, binder: &Binder<'_>, operands: Vec<Operand>) -> Result<Vec<Expr>>;

    /// The type of the column at `index` of a set operation or of `VALUES`.
    fn column_type(&self, operands: &[Operand], index: usize, place: &str) -> Result<Type>;

    /// Compares the keys of a join with `USING`.
    fn equality(&self, binder: &mut Binder<'_>, left: Operand, right: Operand) -> Result<Expr>;

    /// Checks that a clause can sort or group values of a type.
    fn check_order(&self, clause: &str, data_type: &Type) -> Result<()>;

    /// The sort key for `ORDER BY key COLLATE collation`.
    fn collated(
        &self,
        binder: &mut Binder<'_>,
        key: Expr,
        collation: &ast::ObjectName,
    ) -> Result<Expr>;

    /// Binds the number of rows in a clause such as `LIMIT`.
    fn row_count(&self, binder: &mut Binder<'_>, clause: &str, count: &ast::Expr) -> Result<Expr>;

    /// Finds an aggregate function, and returns its arguments and the type of its result.
    fn aggregate(
        &self,
        binder: &mut Binder<'_>,
        written: &Written<'_>,
    ) -> Result<(&'static Aggregate, Vec<Expr>, Type)>;

    /// Binds the arguments of a window function that is no aggregate. Also returns its type.
    fn window_arguments(
        &self,
        binder: &mut Binder<'_>,
        function: WindowFunction,
        written: &Written<'_>,
    ) -> Result<(Vec<Expr>, Type)>;

    /// Binds `key - distance` or, without `is_lower`, `key + distance`.
    fn range_bound(
        &self,
        binder: &mut Binder<'_>,
        key: &Expr,
        distance: &ast::Expr,
        is_lower: bool,
    ) -> Result<RangeBound>;

    /// Binds and names an item of a select list that has no alias.
    fn unnamed(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Vec<Named>>;

    /// Binds a function in `FROM`. `left` has the names that its arguments may use.
    fn table_function(
        &self,
        binder: &mut Binder<'_>,
        call: &ast::TableFactor,
        left: [&[Named]; 2],
    ) -> Result<Source>;

    /// Checks and completes the result of the outermost query.
    fn result(&self, binder: &mut Binder<'_>, relation: Relation) -> Result<Relation>;

    /// Binds the new value of a column.
    fn new_value(
        &self,
        binder: &mut Binder<'_>,
        expr: &ast::Expr,
        to: &Receiver<'_>,
    ) -> Result<Expr>;

    /// Converts the rows of `INSERT … SELECT` for their columns.
    fn inserted(
        &self,
        binder: Binder<'_>,
        relation: Relation,
        types: &[Receiver<'_>],
    ) -> Result<Bound>;
}
