//! Relations: the parts of a statement that produce rows.

use super::{Col, Expr, Window};
use proto::KeyRange;
use proto::claim::Columns;
use proto::request::LockMode;
use scalar::aggregates::Aggregate;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::Table;

/// A relation.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Rel {
    /// The rows of a table.
    Scan(Scan),
    /// Rows that the statement lists.
    Values { columns: Vec<Col>, rows: Vec<Vec<Expr>> },
    /// Rows that the caller supplies, such as those of `THEN RETURN`.
    Given { columns: Vec<Col> },
    /// The rows of the system table at `index` in [`Inputs::system`](crate::Inputs::system). Each
    /// of its columns has a counterpart. It can look rows up by those among `keys`.
    System { name: String, index: usize, columns: Vec<Col>, keys: Vec<Col> },
    /// The rows of a file. Each of its columns has a counterpart.
    File { table: Arc<dyn crate::FileTable>, columns: Vec<Col> },
    /// A row for each element of an array, with its position from 0.
    Unnest { array: Expr, element: Col, offset: Col },
    /// The rows for which all conditions are true.
    Filter { input: Box<Rel>, conditions: Vec<Expr> },
    /// The rows, with more columns.
    Map { input: Box<Rel>, columns: Vec<(Col, Expr)> },
    /// Pairs of rows.
    Join(Box<Join>),
    /// A row for each group of rows with equal keys. Without keys there is always one group.
    Aggregate { input: Box<Rel>, keys: Vec<Col>, calls: Vec<(Col, AggregateCall)> },
    /// The rows, with the results of window functions.
    Window { input: Box<Rel>, window: Window },
    /// A sort with its limit, which no rule may separate. Either may be absent.
    Order { input: Box<Rel>, keys: Vec<SortKey>, offset: Option<Expr>, limit: Option<Expr> },
    /// The rows of a query that locks or is volatile (G50). No limit or order enters it.
    Fence {
        input: Box<Rel>,
        /// Whether conditions stay outside too, as for a `WITH` query.
        is_closed: bool,
    },
    /// The rows of all inputs. Each input names its counterparts of the columns.
    Union { columns: Vec<Col>, inputs: Vec<(Rel, Vec<Col>)> },
    /// The rows of `WITH RECURSIVE`, or the paths of a quantified graph pattern.
    Recursion(Box<Recursion<Rel>>),
}

/// The rows of a start, and those of a step that is repeated until it finds none. Each row is one STRUCT.
#[derive(Clone, Debug)]
pub struct Recursion<Input> {
    /// The column of the result.
    pub row: Col,
    /// An outer column of the step: the array of the rows that the last round has found.
    pub previous: Col,
    /// The start and the step, each with its counterpart of `row`.
    pub inputs: [(Input, Col); 2],
    /// Which of the rows go to the result, and to the next round.
    pub keep: Keep,
}

/// Which rows a [`Recursion`] keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// All.
    All,
    /// Those that equal no earlier row.
    Distinct,
    /// The first rows with each key. The first field of a row is the quota of rows for a key.
    /// A NULL quota keeps all rows of the first round that has the key.
    ///
    /// The second field is NULL, or an array of keys. The recursion ends when each has its quota.
    Nearest {
        /// The number of fields after those two that form the key.
        key: usize,
    },
    /// As `Nearest` without goals, but a row counts only against those that cost as much or more.
    /// Its cost is the second field after the key. A NULL quota keeps those of the least cost.
    Cheapest {
        /// See `Nearest`.
        key: usize,
    },
}

impl Keep {
    /// The most keys that can end a recursion. More are ignored, because each run pays for them.
    pub const GOALS_MAX: usize = 100;
}

/// One use of a table.
#[derive(Clone, Debug)]
pub struct Scan {
    /// The table.
    pub table: Arc<Table>,
    /// The columns that the statement can name.
    pub columns: Vec<ScanColumn>,
    /// The locks that a read-write transaction takes (O22, O23).
    pub lock: LockMode,
    /// Whether the query has `FOR SHARE`, which widens a shared lock to whole rows.
    pub is_for_share: bool,
    /// What an exclusive lock claims, if that is more than the columns that are read (G47).
    pub strength: Option<tables::catalog::claims::RowLock>,
    /// The columns that the statement changes, if the table is the target of a change.
    pub changes: Option<Columns>,
    /// The index of `FORCE_INDEX`.
    pub forced: Option<String>,
    /// Whether the planner ignores a forced `NULL_FILTERED` index that may lack rows. Otherwise
    /// such an index is an error.
    pub is_forced_loosely: bool,
    /// The only primary keys that the scan sees. Partitioned DML sets this.
    pub within: Option<KeyRange>,
    /// The predicates of the partial indexes that the statement may use (K10).
    pub predicates: Vec<Predicate>,
}

/// The condition under which a row has an entry in a partial index.
#[derive(Clone, Debug)]
pub struct Predicate {
    /// The position of the hidden column that is NULL in all other rows.
    pub position: usize,
    /// The operands of its `AND`.
    pub conjuncts: Vec<Expr>,
}

/// A column of a [`Scan`].
#[derive(Clone, Copy, Debug)]
pub struct ScanColumn {
    /// The column in the statement.
    pub column: Col,
    /// Its position in the table.
    pub position: usize,
    /// Whether a change only writes the value back. It may then be a pending commit timestamp.
    pub is_carried: bool,
}

/// A join. The right side may use the columns of the left one as outer columns.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "SQL names them")]
pub struct Join {
    pub kind: JoinKind,
    pub left: Rel,
    pub right: Rel,
    pub on: Vec<Expr>,
    pub hints: JoinHints,
}

/// Which rows without a partner a join keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// None.
    Inner,
    /// Those of the left side.
    Left,
    /// Those of both sides.
    Full,
}

/// The hints that apply to a join.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JoinHints {
    /// `JOIN_METHOD`.
    pub method: Option<JoinMethod>,
    /// `FORCE_JOIN_ORDER`: the left side drives the join.
    pub keeps_order: bool,
}

/// How a join finds the partners of a left row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinMethod {
    /// It reads the right side for that row.
    Lookup,
    /// It reads the right side once, into a hash table.
    Hash,
}

/// A call of an aggregate function.
#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    /// The function.
    pub function: &'static Aggregate,
    /// The arguments.
    pub arguments: Vec<Expr>,
    /// `DISTINCT`.
    pub is_distinct: bool,
    /// Whether a row is left out if its first argument is NULL.
    pub skips_null: bool,
    /// `ORDER BY`.
    pub order: Vec<SortKey>,
    /// `FILTER`: a row is left out unless this column is true.
    pub filter: Option<Col>,
    /// `HAVING MAX` if it descends, else `HAVING MIN`: only the rows that sort first count.
    pub extreme: Option<SortKey>,
    /// `LIMIT`: the column with the number of rows that count.
    pub limit: Option<Col>,
}

impl AggregateCall {
    /// A call without clauses.
    pub fn new(function: &'static Aggregate, arguments: Vec<Expr>) -> AggregateCall {
        AggregateCall {
            function,
            arguments,
            is_distinct: false,
            skips_null: function.skips_null,
            order: Vec::new(),
            filter: None,
            extreme: None,
            limit: None,
        }
    }

    /// The columns that the clauses read.
    pub(crate) fn clause_columns(&self) -> impl Iterator<Item = Col> {
        let keys = self.order.iter().chain(&self.extreme).map(|key| key.column);
        keys.chain(self.filter).chain(self.limit)
    }
}

/// A key of a sort. NaN sorts before all other numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortKey {
    /// The column.
    pub column: Col,
    /// `DESC`.
    pub is_descending: bool,
    /// `NULLS FIRST`.
    pub has_nulls_first: bool,
}

impl SortKey {
    /// A key for which NULL is the least value, as it is in the keys of tables.
    pub fn new(column: Col, is_descending: bool) -> SortKey {
        SortKey { column, is_descending, has_nulls_first: !is_descending }
    }
}

impl Rel {
    /// Whether computing a row locks one, or calls a volatile function.
    pub fn has_effects(&self) -> bool {
        let mut has_effects = false;
        self.each_expr(&mut |expr| has_effects |= expr.is_volatile() || expr.locks_row());
        has_effects
    }

    /// Encloses the rows, if they [have effects](Self::has_effects).
    #[must_use]
    pub fn fenced(self, is_closed: bool) -> Rel {
        if self.has_effects() { Rel::Fence { input: Box::new(self), is_closed } } else { self }
    }

    /// The scan whose key ranges divide the result: each row comes from one of its rows alone.
    pub fn driving_scan(&mut self) -> Option<&mut Scan> {
        match self {
            Rel::Scan(scan) => Some(scan).filter(|scan| scan.forced.is_none()),
            Rel::Filter { input, .. } | Rel::Map { input, .. } => input.driving_scan(),
            Rel::Join(join) if join.kind != JoinKind::Full => join.left.driving_scan(),
            _ => None,
        }
    }

    /// One row without columns.
    pub fn unit() -> Rel {
        Rel::Values { columns: Vec::new(), rows: vec![Vec::new()] }
    }

    /// Adds a filter, unless there are no conditions.
    #[must_use]
    pub fn filter(self, conditions: Vec<Expr>) -> Rel {
        if conditions.is_empty() { self } else { Rel::Filter { input: Box::new(self), conditions } }
    }

    /// Adds columns, if there are any.
    #[must_use]
    pub fn map(self, columns: Vec<(Col, Expr)>) -> Rel {
        if columns.is_empty() { self } else { Rel::Map { input: Box::new(self), columns } }
    }

    /// Adds a join without hints.
    #[must_use]
    pub fn join(self, kind: JoinKind, right: Rel, on: Vec<Expr>) -> Rel {
        Rel::Join(Box::new(Join { kind, left: self, right, on, hints: JoinHints::default() }))
    }

    /// Pairs each row with each row of `right`, which may use its columns.
    #[must_use]
    pub fn cross_join(self, right: Rel) -> Rel {
        self.join(JoinKind::Inner, right, Vec::new())
    }

    /// The relations directly below this one.
    pub fn inputs(&self) -> Vec<&Rel> {
        match self {
            Rel::Scan(_)
            | Rel::Values { .. }
            | Rel::Given { .. }
            | Rel::System { .. }
            | Rel::File { .. }
            | Rel::Unnest { .. } => vec![],
            Rel::Filter { input, .. }
            | Rel::Map { input, .. }
            | Rel::Aggregate { input, .. }
            | Rel::Window { input, .. }
            | Rel::Fence { input, .. }
            | Rel::Order { input, .. } => vec![input],
            Rel::Recursion(recursion) => recursion.inputs.iter().map(|(input, _)| input).collect(),
            Rel::Join(join) => vec![&join.left, &join.right],
            Rel::Union { inputs, .. } => inputs.iter().map(|(input, _)| input).collect(),
        }
    }

    /// The expressions of this node alone.
    pub fn exprs(&self) -> Vec<&Expr> {
        match self {
            Rel::Scan(_)
            | Rel::Given { .. }
            | Rel::System { .. }
            | Rel::File { .. }
            | Rel::Window { .. }
            | Rel::Recursion(_)
            | Rel::Fence { .. }
            | Rel::Union { .. } => vec![],
            Rel::Values { rows, .. } => rows.iter().flatten().collect(),
            Rel::Unnest { array, .. } => vec![array],
            Rel::Filter { conditions, .. } => conditions.iter().collect(),
            Rel::Map { columns, .. } => columns.iter().map(|(_, expr)| expr).collect(),
            Rel::Join(join) => join.on.iter().collect(),
            Rel::Aggregate { calls, .. } => {
                calls.iter().flat_map(|(_, call)| &call.arguments).collect()
            }
            Rel::Order { offset, limit, .. } => offset.iter().chain(limit).collect(),
        }
    }

    /// Calls `visit` for this node and all below it, but not for those of subqueries.
    pub fn each(&self, visit: &mut dyn FnMut(&Rel)) {
        visit(self);
        self.inputs().into_iter().for_each(|input| input.each(visit));
    }

    /// Calls `visit` for the expressions of this node and all below it.
    pub fn each_expr(&self, visit: &mut dyn FnMut(&Expr)) {
        self.each(&mut |rel| rel.exprs().into_iter().for_each(&mut *visit));
    }

    /// Like [`each_expr`](Self::each_expr), for a visitor that changes them.
    pub fn each_expr_mut(&mut self, visit: &mut dyn FnMut(&mut Expr)) {
        let (inputs, exprs): (Vec<&mut Rel>, Vec<&mut Expr>) = match self {
            Rel::Scan(_) | Rel::Given { .. } | Rel::System { .. } | Rel::File { .. } => return,
            Rel::Values { rows, .. } => (vec![], rows.iter_mut().flatten().collect()),
            Rel::Unnest { array, .. } => (vec![], vec![array]),
            Rel::Filter { input, conditions } => (vec![input], conditions.iter_mut().collect()),
            Rel::Map { input, columns } => {
                (vec![input], columns.iter_mut().map(|(_, expr)| expr).collect())
            }
            Rel::Join(join) => {
                (vec![&mut join.left, &mut join.right], join.on.iter_mut().collect())
            }
            Rel::Aggregate { input, calls, .. } => {
                (vec![input], calls.iter_mut().flat_map(|(_, call)| &mut call.arguments).collect())
            }
            Rel::Window { input, .. } | Rel::Fence { input, .. } => (vec![input], vec![]),
            Rel::Order { input, offset, limit, .. } => {
                (vec![input], offset.iter_mut().chain(limit).collect())
            }
            Rel::Union { inputs, .. } => {
                (inputs.iter_mut().map(|(input, _)| input).collect(), vec![])
            }
            Rel::Recursion(of) => (of.inputs.iter_mut().map(|(input, _)| input).collect(), vec![]),
        };
        exprs.into_iter().for_each(&mut *visit);
        inputs.into_iter().for_each(|input| input.each_expr_mut(visit));
    }

    /// The columns that this node creates.
    fn own_columns(&self) -> Vec<Col> {
        match self {
            Rel::Scan(scan) => scan.columns.iter().map(|scanned| scanned.column).collect(),
            Rel::Values { columns, .. }
            | Rel::Given { columns }
            | Rel::System { columns, .. }
            | Rel::File { columns, .. }
            | Rel::Union { columns, .. } => columns.clone(),
            Rel::Recursion(recursion) => vec![recursion.row, recursion.previous],
            Rel::Unnest { element, offset, .. } => vec![*element, *offset],
            Rel::Map { columns, .. } => columns.iter().map(|(column, _)| *column).collect(),
            Rel::Aggregate { calls, .. } => calls.iter().map(|(column, _)| *column).collect(),
            Rel::Window { window, .. } => window.calls.iter().map(|(column, _)| *column).collect(),
            Rel::Filter { .. } | Rel::Join(_) | Rel::Order { .. } | Rel::Fence { .. } => vec![],
        }
    }

    /// The columns of the rows.
    pub fn columns(&self) -> BTreeSet<Col> {
        let mut columns = BTreeSet::new();
        let mut open = vec![self];
        while let Some(rel) = open.pop() {
            columns.extend(rel.own_columns());
            match rel {
                Rel::Aggregate { keys, .. } => columns.extend(keys),
                Rel::Recursion(recursion) => _ = columns.remove(&recursion.previous),
                Rel::Union { .. } => {}
                _ => open.extend(rel.inputs()),
            }
        }
        columns
    }

    /// The columns that the relation uses but does not produce, in ascending order.
    pub fn outer_columns(&self) -> Vec<Col> {
        let mut used = BTreeSet::new();
        self.each_expr(&mut |expr| expr.each_column(&mut |column| _ = used.insert(column)));
        self.each(&mut |rel| rel.own_columns().iter().for_each(|column| _ = used.remove(column)));
        used.into_iter().collect()
    }

    /// Whether the shape of the tree alone proves that it returns at most one row.
    pub(crate) fn has_one_row_at_most(&self) -> bool {
        match self {
            Rel::Values { rows, .. } => rows.len() <= 1,
            Rel::Aggregate { keys, .. } => keys.is_empty(),
            Rel::Order { limit: Some(limit), .. }
                if *limit == Expr::literal(1, limit.data_type.clone()) =>
            {
                true
            }
            Rel::Filter { input, .. } | Rel::Map { input, .. } | Rel::Order { input, .. } => {
                input.has_one_row_at_most()
            }
            _ => false,
        }
    }
}
