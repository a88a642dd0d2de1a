//! Cuts a parameter to microseconds where it meets a column with microseconds.
//!
//! Such a column drops the nanoseconds of a parameter that is written to it. A comparison with the
//! column drops them too, so that the same parameter finds that row. All other uses keep them.

use super::parameter_uses;
use engine::tree::{Col, Expr, ExprKind, Rel, Subquery, SubqueryKind};
use scalar::Type;
use scalar::functions::operators::{ARRAY, NULLIF, STRUCT};
use scalar::functions::time::conversions::{STORABLE, WITHOUT_NANOS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::catalog::Column;

/// Whether a column has timestamps, and keeps only their microseconds.
pub(super) fn has_micros(column: &Column) -> bool {
    !column.has_nanos && has_timestamps(&(&column.data_type).into())
}

/// Inserts the cuts. `micros` has the columns of the statement, outside of scans, that are read from
/// or written to a column with microseconds.
pub(super) fn cut_parameters(rel: &mut Rel, micros: &BTreeSet<Col>) {
    if parameter_uses(rel).iter().any(|(_, data_type)| has_timestamps(data_type)) {
        Cutter { micros, origins: BTreeMap::new(), subqueries: BTreeMap::new() }.visit_rel(rel);
    }
}

/// Where the timestamps in a value come from. A mixture counts as the last of its origins.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// Literals, or a value without timestamps.
    #[default]
    Constant,
    /// Columns with microseconds.
    Micros,
    Parameter,
    /// Other columns, and calculations with any column.
    Nanos,
}

struct Cutter<'c> {
    micros: &'c BTreeSet<Col>,
    origins: BTreeMap<Col, Origin>,
    /// Each visited subquery and its replacement, by address. Several expressions may share one.
    subqueries: BTreeMap<usize, [Arc<Subquery>; 2]>,
}

impl Cutter<'_> {
    fn visit_rel(&mut self, rel: &mut Rel) {
        match rel {
            Rel::Scan(scan) => {
                let columns = scan.columns.iter();
                let columns = columns.filter(|at| has_micros(&scan.table.columns()[at.position]));
                self.origins.extend(columns.map(|at| (at.column, Origin::Micros)));
            }
            Rel::Given { .. } | Rel::System { .. } | Rel::File { .. } => {}
            Rel::Values { columns, rows } => {
                let cells = rows.iter_mut().flat_map(|row| columns.iter().zip(row));
                cells.for_each(|(column, value)| self.define(*column, value));
            }
            Rel::Unnest { array, element, .. } => self.define(*element, array),
            Rel::Filter { input, conditions } => {
                self.visit_rel(input);
                conditions.iter_mut().for_each(|condition| self.visit(condition));
            }
            Rel::Map { input, columns } => {
                self.visit_rel(input);
                columns.iter_mut().for_each(|(column, value)| self.define(*column, value));
            }
            Rel::Join(join) => {
                self.visit_rel(&mut join.left);
                self.visit_rel(&mut join.right);
                join.on.iter_mut().for_each(|condition| self.visit(condition));
            }
            Rel::Aggregate { input, calls, .. } => {
                self.visit_rel(input);
                for (column, call) in calls {
                    call.arguments.iter_mut().for_each(|value| self.define(*column, value));
                }
            }
            Rel::Window { input, window } => {
                self.visit_rel(input);
                for (column, call) in &window.calls {
                    call.arguments.iter().take(1).for_each(|from| self.copy(*from, *column));
                }
            }
            Rel::Order { input, .. } | Rel::Fence { input, .. } => self.visit_rel(input),
            Rel::Recursion(recursion) => {
                for (input, source) in &mut recursion.inputs {
                    self.visit_rel(input);
                    self.copy(*source, recursion.row);
                    self.copy(*source, recursion.previous);
                }
            }
            Rel::Union { columns, inputs } => {
                for (input, sources) in inputs {
                    self.visit_rel(input);
                    sources.iter().zip(&*columns).for_each(|(from, to)| self.copy(*from, *to));
                }
            }
        }
    }

    fn visit(&mut self, expr: &mut Expr) {
        let is_comparison = match &mut expr.kind {
            ExprKind::Subquery(query) => return self.visit_subquery(query),
            ExprKind::Let(column, parts) => {
                self.define(*column, &mut parts[0]);
                return self.visit(&mut parts[1]);
            }
            ExprKind::Compare(..) | ExprKind::In(_) => true,
            ExprKind::Call(function, _) | ExprKind::SafeCall(function, _) => {
                expr.data_type == Type::Bool || **function == NULLIF
            }
            _ => false,
        };
        expr.operands_mut().iter_mut().for_each(|operand| self.visit(operand));
        if is_comparison && let [left, right, ..] = expr.operands_mut() {
            self.meet(left, right);
            self.meet(right, left);
        }
    }

    fn visit_subquery(&mut self, query: &mut Arc<Subquery>) {
        let address = Arc::as_ptr(query).addr();
        if let Some([_, replacement]) = self.subqueries.get(&address) {
            *query = replacement.clone();
            return;
        }
        let original = query.clone();
        self.visit_rel(&mut Arc::make_mut(query).rel);
        self.subqueries.insert(address, [original, query.clone()]);
    }

    /// Cuts the parts of `value` that are compared with a column with microseconds in `partner`.
    fn meet(&self, value: &mut Expr, partner: &Expr) {
        match (&mut value.kind, &partner.kind) {
            (ExprKind::Call(function, fields), ExprKind::Call(partner, others))
                if **function == STRUCT && **partner == STRUCT =>
            {
                fields
                    .iter_mut()
                    .zip(others)
                    .for_each(|(field, partner)| self.meet(field, partner));
            }
            (ExprKind::Call(function, elements), _) if **function == ARRAY => {
                elements.iter_mut().for_each(|element| self.meet(element, partner));
            }
            _ if self.origin(partner) == Origin::Micros => self.cut(value),
            _ => {}
        }
    }

    /// Cuts the parameters that a value may be. The literals beside them stay exact.
    fn cut(&self, value: &mut Expr) {
        let passes_operands = match &value.kind {
            ExprKind::Call(function, _) => [&ARRAY, &STRUCT, &STORABLE].contains(function),
            kind => matches!(kind, ExprKind::Case(_) | ExprKind::Coalesce(_)),
        };
        if passes_operands {
            value.operands_mut().iter_mut().for_each(|operand| self.cut(operand));
        } else if self.origin(value) == Origin::Parameter {
            *value = Expr::call(&WITHOUT_NANOS, vec![value.clone()], value.data_type.clone());
        }
    }

    fn define(&mut self, column: Col, value: &mut Expr) {
        self.visit(value);
        if self.micros.contains(&column) {
            self.cut(value);
        }
        self.add_origin(column, self.origin(value));
    }

    fn copy(&mut self, from: Col, to: Col) {
        self.add_origin(to, self.column_origin(from));
    }

    fn add_origin(&mut self, column: Col, origin: Origin) {
        let known = self.origins.entry(column).or_default();
        *known = origin.max(*known);
    }

    fn column_origin(&self, column: Col) -> Origin {
        let given = if self.micros.contains(&column) { Origin::Micros } else { Origin::Nanos };
        self.origins.get(&column).copied().unwrap_or(given)
    }

    fn origin(&self, expr: &Expr) -> Origin {
        match &expr.kind {
            _ if !has_timestamps(&expr.data_type) => Origin::Constant,
            ExprKind::Parameter(_) => Origin::Parameter,
            ExprKind::Column(column) => self.column_origin(*column),
            ExprKind::Let(_, parts) => self.origin(&parts[1]),
            ExprKind::Subquery(query) => match query.kind {
                SubqueryKind::Scalar(column) | SubqueryKind::Array(column) => {
                    self.column_origin(column)
                }
                SubqueryKind::Exists => Origin::Constant,
            },
            _ => match expr.operands().iter().map(|operand| self.origin(operand)).max() {
                Some(Origin::Micros) if is_calculation(expr) => Origin::Nanos,
                origin => origin.unwrap_or_default(),
            },
        }
    }
}

/// Whether a call makes a timestamp from another one and something else, such as an interval.
fn is_calculation(expr: &Expr) -> bool {
    let (ExprKind::Call(_, operands) | ExprKind::SafeCall(_, operands)) = &expr.kind else {
        return false;
    };
    let timestamps = operands.iter().filter(|operand| operand.data_type == Type::Timestamp).count();
    expr.data_type == Type::Timestamp && (1..operands.len()).contains(&timestamps)
}

fn has_timestamps(data_type: &Type) -> bool {
    match data_type.element().unwrap_or(data_type) {
        Type::Struct(fields) => fields.iter().any(|field| has_timestamps(&field.of)),
        scalar => *scalar == Type::Timestamp,
    }
}
