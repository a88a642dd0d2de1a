//! The parts of a plan.

use super::estimate::Estimate;
use super::restriction::Restriction;
use crate::plants;
use crate::tree::{Col, JoinKind, Recursion, ScanColumn, SortKey, Window};
use proto::KeyRange;
use proto::claim::{Claim, Columns, Need};
use proto::filter::Test;
use proto::plant::has_fault;
use proto::request::LockMode;
use scalar::aggregates::Aggregate;
use scalar::order::Comparison;
use scalar::{Datum, Function, IfLocked, Request, Type};
use std::sync::{Arc, Weak};
use tables::Error;
use tables::Result;
use tables::catalog::claims::RowLock;
use tables::catalog::{Path, Table};

/// The primary key or an index, as the source of a scan's rows.
pub(crate) use tables::read::AccessPath;

/// A step of a plan, with what the planner knows about its rows.
#[derive(Debug)]
pub(crate) struct Node {
    /// Identifies the step in the figures of a run.
    pub id: usize,
    /// The node itself, for the tasks of a run.
    pub this: Weak<Node>,
    /// The number of steps on the longest way down from here, also through subqueries.
    pub height: usize,
    pub operator: Operator,
    /// The columns of each row. The position of a column is its *slot*.
    pub columns: Vec<Col>,
    pub sorted: Sorted,
    pub estimate: Estimate,
}

#[derive(Debug)]
pub(crate) enum Operator {
    Scan(Scan),
    Values(Vec<Vec<Code>>),
    Given,
    /// The values at these positions in each row of a system table.
    System {
        name: String,
        index: usize,
        positions: Vec<usize>,
        /// The position of a column, and its value or an array of values.
        key: Option<(usize, Code)>,
    },
    /// The same for a file.
    File {
        table: Arc<dyn crate::FileTable>,
        positions: Vec<usize>,
    },
    Unnest(Code),
    Filter {
        input: Arc<Node>,
        condition: Code,
    },
    /// Appends values to each row.
    Map {
        input: Arc<Node>,
        values: Vec<Code>,
    },
    /// Runs the right side for each left row. That side checks the conditions of the join.
    LookupJoin {
        kind: JoinKind,
        left: Arc<Node>,
        right: Dependent,
    },
    HashJoin {
        kind: JoinKind,
        left: Arc<Node>,
        right: Hashed,
        condition: Option<Code>,
    },
    /// A hash table that all runs of a subquery share. Its probes use only outer columns (O14).
    Spool {
        cell: usize,
        table: Hashed,
    },
    Aggregate(Grouping),
    /// Appends the results of window functions to rows that are sorted for them.
    Window {
        input: Arc<Node>,
        window: Window,
    },
    Sort(Sort),
    Limit {
        input: Arc<Node>,
        offset: Option<Code>,
        limit: Option<Code>,
    },
    /// Runs the second plan if the leading scan of the first needs more than `rows` rows (K7). Each
    /// plan comes with the slots that it contributes.
    Fallback {
        plans: [(Arc<Node>, Vec<usize>); 2],
        rows: usize,
    },
    Nearest(Box<Nearest>),
    /// Each input with the slots that it contributes.
    Union(Vec<(Arc<Node>, Vec<usize>)>),
    Recursion(Recursion<Arc<Node>>),
}

/// Searches a vector index for the first rows by a distance (N8).
#[derive(Debug)]
pub(crate) struct Nearest {
    /// The plan for the rows of the candidates, and the exact one. Each has its limit, and comes
    /// with the slots that it contributes.
    pub plans: [(Arc<Node>, Vec<usize>); 2],
    /// The scan of the first plan.
    pub fetch: Arc<Node>,
    /// The position of the index in its table.
    pub index: usize,
    /// The vector to search for, and perhaps the options of `APPROX_…`.
    pub arguments: Vec<Code>,
    /// Whether the first plan may drop indexed rows.
    pub has_filter: bool,
}

/// Reads a table.
#[derive(Debug)]
pub(crate) struct Scan {
    pub table: Arc<Table>,
    /// One access, or one for each index of an `OR`.
    pub accesses: Vec<Access>,
    pub columns: Vec<ScanColumn>,
    /// The id and the slot of each column, in the order of a stored row.
    pub by_id: Vec<(u32, usize)>,
    /// The slots that may get [`Datum::Floats`].
    pub packed: Vec<usize>,
    pub lock: LockMode,
    /// Whether the query has `FOR SHARE`.
    pub is_for_share: bool,
    /// The columns that the lock protects. It reads them if it is shared, and else writes them.
    pub claimed: Columns,
    /// Whether the table is the target of a change.
    pub is_target: bool,
    pub is_backward: bool,
    pub within: Option<KeyRange>,
    /// The conditions without a column of the table. Unless they hold, nothing is read.
    pub gate: Option<Code>,
    /// The conditions that servers can check (O25).
    pub tests: Vec<ColumnTest>,
    /// If the next step checks the scan's conditions: the slots of those without a test (O26).
    pub untested: Option<Vec<usize>>,
}

/// A condition on the column with this id and slot.
#[derive(Debug)]
pub(crate) struct ColumnTest {
    pub id: u32,
    pub slot: usize,
    pub check: Check,
}

#[derive(Debug)]
pub(crate) enum Check {
    /// Compares the column to a constant, or for equality to the elements of an array.
    Compare(Comparison, Code),
    /// Compares a DATE column to a constant timestamp.
    Day(Comparison, Code),
    /// The column matches a constant pattern.
    Like(Code),
    /// The column is not NULL, so any value passes this test.
    Any(Test),
    /// Every vector that a server can measure passes. This has no test.
    Vector,
}

/// The *span template* of one path: expressions that become keys when the scan starts (O7).
#[derive(Debug)]
pub(crate) struct Access {
    pub access_path: AccessPath,
    pub values: Vec<Code>,
    /// What the values mean. `None` means that they are the parts of one whole key.
    pub restriction: Option<Restriction>,
}

/// A plan that runs for rows of another one.
#[derive(Debug)]
pub(crate) struct Dependent {
    pub node: Arc<Node>,
    /// The outer columns of the plan.
    pub outer: Vec<Col>,
    /// The code that gives their values.
    pub arguments: Vec<Code>,
}

/// Rows in a hash table.
#[derive(Debug)]
pub(crate) struct Hashed {
    pub input: Arc<Node>,
    /// The key of each row of the input.
    pub keys: Vec<Code>,
    /// The key to look for.
    pub probes: Vec<Code>,
}

/// Groups rows. A result row has the keys, and then the values of the calls.
#[derive(Debug)]
pub(crate) struct Grouping {
    pub input: Arc<Node>,
    pub keys: Vec<usize>,
    /// The keys by which the input is sorted. A change in them completes all groups.
    pub presorted: Vec<usize>,
    pub calls: Vec<Accumulation>,
}

#[derive(Debug)]
pub(crate) struct Accumulation {
    pub function: &'static Aggregate,
    pub arguments: Vec<Code>,
    pub types: Vec<Type>,
    pub is_distinct: bool,
    pub skips_null: bool,
    pub order: Vec<(usize, SortKey)>,
    /// See [`AggregateCall`](crate::tree::AggregateCall). The numbers are slots.
    pub filter: Option<usize>,
    pub extreme: Option<(usize, SortKey)>,
    pub limit: Option<usize>,
}

#[derive(Debug)]
pub(crate) struct Sort {
    pub input: Arc<Node>,
    pub keys: Vec<(usize, SortKey)>,
    /// The number of leading keys by which the input is sorted already.
    pub presorted: usize,
}

impl Sort {
    /// The rows after which it may stop reading. One more row shows that the rows with equal
    /// presorted keys have ended.
    pub fn demand_below(&self, demand: Option<usize>) -> Option<usize> {
        demand.filter(|_| self.presorted > 0).map(|rows| rows.saturating_add(1))
    }
}

/// The plan of a subquery.
#[derive(Debug)]
pub(crate) struct Subplan {
    pub node: Arc<Node>,
    pub result: SubplanResult,
    /// The outer columns of the plan.
    pub outer: Vec<Col>,
    /// The cell of its value, if it has no outer column. A key and its filter share that value.
    pub cell: Option<usize>,
    /// Whether equal arguments must not share a run.
    pub is_volatile: bool,
}

/// See [`SubqueryKind`](crate::tree::SubqueryKind). The numbers are slots.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SubplanResult {
    Exists,
    Scalar(usize),
    Array(usize),
}

/// An expression whose columns have slots. See [`ExprKind`](crate::tree::ExprKind).
#[derive(Debug)]
pub(crate) enum Code {
    Slot(usize, Col),
    /// An outer column, or that of a `Let`.
    Outer(Col),
    Parameter(usize),
    Literal(Datum),
    /// A value that is the same for all rows. A run computes it when it first needs it (O2).
    Once(usize, Box<Code>),
    /// A key that is computed ahead of the conditions that protect it. If it fails, it matches every
    /// row, and the condition that it came from decides later (O3).
    Try(Box<Code>),
    /// The copy of a condition, ahead of the conditions that protect it. It is true if it fails (O3).
    Early(Box<Code>),
    Call(Box<Call>),
    Compare(Comparison, Box<[Code; 2]>),
    /// An array that is the same for all rows has a cell, which holds it as a hash set.
    In(Option<usize>, Box<[Code; 2]>),
    IsNull(Box<Code>),
    Not(Box<Code>),
    And(Vec<Code>),
    /// The conditions of a filter. Unlike `AND`, they stop at NULL too.
    All(Vec<Code>),
    Or(Vec<Code>),
    Case(Vec<Code>),
    Coalesce(Vec<Code>),
    Let(Col, Box<[Code; 2]>),
    /// A subquery, with the values of its outer columns.
    Subquery(Arc<Subplan>, Vec<Code>),
}

#[derive(Debug)]
pub(crate) struct Call {
    pub function: &'static Function,
    pub arguments: Vec<Code>,
    pub types: Vec<Type>,
    pub result: Type,
    pub is_safe: bool,
}

/// The order of a node's rows. Only scans and sorts create it (O15).
///
/// It need not hold for the rows that a failed key or copy admits, because they reach no result.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sorted {
    pub keys: Vec<SortKey>,
    /// The columns that have one value in all rows.
    pub fixed: Vec<Col>,
    /// The keys that are never NULL, so that the place of NULL does not matter.
    pub never_null: Vec<Col>,
    /// Whether no two rows agree in all keys.
    pub is_unique: bool,
}

impl Sorted {
    /// Whether there is at most one row.
    pub fn is_single(&self) -> bool {
        self.is_unique && self.keys.is_empty()
    }

    /// The number of leading keys of `wanted` by which the rows are sorted.
    pub fn prefix_of(&self, wanted: &[SortKey]) -> usize {
        let mut keys = self.keys.iter().peekable();
        for (index, key) in wanted.iter().enumerate() {
            if self.is_unique && keys.peek().is_none() {
                break;
            }
            let is_same = |actual: &&SortKey| {
                (actual.column, actual.is_descending) == (key.column, key.is_descending)
                    && (*actual == key
                        || self.never_null.contains(&key.column)
                        || has_fault(plants::WRONG_ORDER))
            };
            if !self.fixed.contains(&key.column) && keys.next_if(is_same).is_none() {
                return index;
            }
        }
        wanted.len()
    }
}

impl Node {
    pub fn slot(&self, column: Col) -> Result<usize> {
        let slot = self.columns.iter().position(|candidate| *candidate == column);
        slot.ok_or_else(|| Error::internal("a plan lacks a column that its consumer needs"))
    }

    pub fn slots(&self, columns: impl Iterator<Item = Col>) -> Result<Vec<usize>> {
        columns.map(|column| self.slot(column)).collect()
    }

    pub fn inputs(&self) -> Vec<&Node> {
        match &self.operator {
            Operator::Scan(_)
            | Operator::Values(_)
            | Operator::Given
            | Operator::System { .. }
            | Operator::File { .. }
            | Operator::Unnest(_) => {
                vec![]
            }
            Operator::Filter { input, .. }
            | Operator::Map { input, .. }
            | Operator::Spool { table: Hashed { input, .. }, .. }
            | Operator::Aggregate(Grouping { input, .. })
            | Operator::Window { input, .. }
            | Operator::Sort(Sort { input, .. })
            | Operator::Limit { input, .. } => vec![input],
            Operator::LookupJoin { left, right, .. } => vec![left, &right.node],
            Operator::HashJoin { left, right, .. } => vec![left, &right.input],
            Operator::Recursion(recursion) => {
                recursion.inputs.iter().map(|(input, _)| &**input).collect()
            }
            Operator::Fallback { plans, .. } => plans.iter().map(|(plan, _)| &**plan).collect(),
            Operator::Nearest(nearest) => nearest.plans.iter().map(|(plan, _)| &**plan).collect(),
            Operator::Union(inputs) => inputs.iter().map(|(input, _)| &**input).collect(),
        }
    }

    fn codes(&self) -> Vec<&Code> {
        match &self.operator {
            Operator::Scan(scan) => {
                scan.accesses.iter().flat_map(|access| &access.values).collect()
            }
            Operator::Values(rows) => rows.iter().flatten().collect(),
            Operator::Unnest(code) | Operator::Filter { condition: code, .. } => vec![code],
            Operator::Map { values, .. } => values.iter().collect(),
            Operator::HashJoin { right, condition, .. } => {
                right.keys.iter().chain(&right.probes).chain(condition).collect()
            }
            Operator::Spool { table, .. } => table.keys.iter().chain(&table.probes).collect(),
            Operator::Aggregate(grouping) => {
                grouping.calls.iter().flat_map(|call| &call.arguments).collect()
            }
            Operator::Limit { offset, limit, .. } => offset.iter().chain(limit).collect(),
            Operator::Nearest(nearest) => nearest.arguments.iter().collect(),
            Operator::System { key, .. } => key.iter().map(|(_, value)| value).collect(),
            Operator::Given
            | Operator::File { .. }
            | Operator::Window { .. }
            | Operator::LookupJoin { .. }
            | Operator::Sort(_)
            | Operator::Recursion(_)
            | Operator::Fallback { .. }
            | Operator::Union(_) => {
                vec![]
            }
        }
    }

    /// The subqueries in this node's own expressions.
    pub fn subplans(&self) -> Vec<&Subplan> {
        let mut found = Vec::new();
        let mut open = self.codes();
        while let Some(code) = open.pop() {
            if let Code::Subquery(subplan, _) = code {
                found.push(&**subplan);
            }
            open.extend(code.operands());
        }
        found.reverse();
        found
    }

    /// Whether the node, or one of its subqueries, may read much of a table.
    pub(super) fn is_long(&self) -> bool {
        let mut seen = std::collections::BTreeSet::new();
        let mut open = vec![self];
        while let Some(node) = open.pop() {
            for Subplan { node, .. } in node.subplans() {
                if node.estimate.is_long() {
                    return true;
                }
                open.extend(seen.insert(node.id).then_some(&**node));
            }
            open.extend(node.inputs());
        }
        self.estimate.is_long()
    }

    /// The read of one key, or the one row of values, from which the whole result comes.
    pub(crate) fn source_of_only_row(&self) -> Option<&Operator> {
        match &self.operator {
            _ if !self.subplans().is_empty() => None,
            source @ Operator::Scan(scan) => scan.is_point().then_some(source),
            source @ Operator::Values(rows) => (rows.len() == 1).then_some(source),
            Operator::Filter { input, .. }
            | Operator::Map { input, .. }
            | Operator::Limit { input, .. } => input.source_of_only_row(),
            _ => None,
        }
    }

    /// The lock on the row of one primary key, if the statement is certain to take it when that row
    /// exists, and reads no other (K14).
    pub(super) fn lock_of_only_row(&self, asked: Option<RowLock>) -> Option<Need> {
        match &self.operator {
            _ if !self.subplans().is_empty() => None,
            Operator::Scan(scan) => {
                let path = scan.accesses.first()?.access_path.path(&scan.table);
                let is_by_key = scan.is_point() && path.id() == scan.table.path().id();
                let own = scan.is_target.then(|| scan.need_of_keys(path));
                asked.map(|strength| scan.table.row_lock(strength)).or(own).filter(|_| is_by_key)
            }
            Operator::Map { input, .. }
            | Operator::Limit {
                input,
                offset: None,
                limit: Some(Code::Literal(Datum::Int64(1..))),
            } => input.lock_of_only_row(asked),
            Operator::Filter { input, condition } if asked.is_none() => {
                input.lock_of_only_row(Some(condition.awaited_lock()?))
            }
            _ => None,
        }
    }
}

impl Access {
    /// Whether it reads a search index.
    pub fn is_search(&self, table: &Table) -> bool {
        self.access_path.index(table).is_some_and(|index| !index.lists().is_empty())
    }
}

impl Scan {
    /// The lock for single keys of a path (X17).
    pub fn need_of_keys(&self, path: &Path) -> Need {
        match self.lock {
            LockMode::Shared if self.is_for_share => Need::share(path.id()),
            LockMode::Shared => Claim::reader(path.id(), self.claimed).into(),
            LockMode::Exclusive if !self.is_target => Claim::writer(path.id(), self.claimed).into(),
            LockMode::Exclusive if path.id() == self.table.path().id() => {
                Need::change(path.id(), self.claimed)
            }
            LockMode::Exclusive => Need::change(path.id(), Columns::NONE),
        }
    }

    /// The lock for ranges of a path. Most rows that a change scans stay as they are, so it claims
    /// their columns only when it commits.
    pub fn need_of_ranges(&self, path: &Path) -> Need {
        if self.is_target {
            Need::change(path.id(), Columns::NONE)
        } else {
            self.need_of_keys(path)
        }
    }

    /// Whether the scan can meet a row twice: in several indexes, or under several terms.
    pub fn repeats_rows(&self) -> bool {
        self.accesses.len() > 1 || self.accesses.iter().any(|access| access.is_search(&self.table))
    }

    /// Whether the scan reads one whole key.
    pub fn is_point(&self) -> bool {
        matches!(self.accesses[..], [Access { restriction: None, .. }])
    }
}

impl Code {
    /// The strength, if the condition only locks a row and waits for that.
    fn awaited_lock(&self) -> Option<RowLock> {
        match self {
            Code::All(all) if all.len() == 1 => all[0].awaited_lock(),
            Code::Call(call) if call.function.request == Some(Request::LockRow(IfLocked::Wait)) => {
                let Code::Literal(strength) = call.arguments.get(1)? else { return None };
                RowLock::ALL.get(strength.int().ok()? as usize).copied()
            }
            _ => None,
        }
    }

    pub fn operands(&self) -> &[Code] {
        match self {
            Code::Slot(..) | Code::Outer(_) | Code::Parameter(_) | Code::Literal(_) => &[],
            Code::Once(_, operand)
            | Code::Try(operand)
            | Code::Early(operand)
            | Code::IsNull(operand)
            | Code::Not(operand) => std::slice::from_ref(operand),
            Code::Call(call) => &call.arguments,
            Code::Compare(_, pair) | Code::In(_, pair) | Code::Let(_, pair) => &pair[..],
            Code::And(all) | Code::All(all) | Code::Or(all) => all,
            Code::Case(all) | Code::Coalesce(all) | Code::Subquery(_, all) => all,
        }
    }
}
