//! What a dialect decides (G5). Scopes, joins, grouping, windows and privileges are the binder's.

pub(super) use crate::googlesql::bind::GoogleSql;
pub(super) use crate::postgres::bind::Postgres;
pub use crate::postgres::bind::deparsed;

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
pub(crate) struct RangeBound {
    /// The sort key of a row, in the type of `value`.
    pub key: Expr,
    /// The key at which the frame ends. It is NULL if it overflows.
    pub value: Expr,
    pub distance: Expr,
}

/// Where the clauses of the dialects differ.
#[derive(Clone, Copy)]
pub(crate) struct Rules {
    /// Whether expressions after the select list see its aliases. Otherwise only a whole key of
    /// `ORDER BY` or `GROUP BY` can name an item.
    pub has_visible_aliases: bool,
    /// Whether grouping follows the standard: `HAVING` alone makes one group, a grouped primary key
    /// supplies its table's columns, and an aggregate belongs to the query whose columns it uses.
    pub has_standard_groups: bool,
    /// Whether `FROM` follows the standard: no two tables have one name, an alias may list only the
    /// first columns, and a select list may be empty.
    pub has_standard_tables: bool,
}

pub(crate) trait Dialect: Sync {
    fn rules(&self) -> Rules;

    /// The name under which the catalog has a table, a view or a system table.
    fn table_name(&self, binder: &Binder<'_>, written: &str) -> Result<String>;

    /// Converts a column or a parameter to a type that the dialect has.
    fn imported(&self, value: Expr) -> Expr;

    /// A value that the engine sorts as the dialect sorts the key.
    fn sortable(&self, key: Expr) -> Expr;

    /// Binds an operator, a call, a literal or a name.
    fn expr(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand>;

    /// Converts an operand to a truth value. `place` names its clause or operator.
    fn condition(&self, binder: &mut Binder<'_>, operand: Operand, place: &str) -> Result<Expr>;

    /// Whether an implicit conversion exists.
    fn converts(&self, operand: &Operand, to: &Type) -> bool;

    /// Applies an implicit conversion.
    fn convert(&self, binder: &mut Binder<'_>, operand: Operand, to: &Type) -> Result<Expr>;

    /// Converts operands to their common type.
    fn unify(&self, binder: &mut Binder<'_>, operands: Vec<Operand>) -> Result<Vec<Expr>>;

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

    /// Converts a value that a client receives.
    fn returned(&self, binder: &mut Binder<'_>, value: Operand) -> Result<Operand>;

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
