//! Refuses queries whose plans would grow exponentially. Planning cannot be cancelled, so a short
//! statement could otherwise occupy a thread for hours.
//!
//! DataFusion checks a subquery in an expression twice for each level of such nesting. Also, some
//! parts of a query are copied, and nested copies multiply:
//!
//! | part | copies |
//! |---|---|
//! | a `WITH` query | one for each use |
//! | an argument of `COALESCE`, `IFNULL` or `NVL2`, except the last | 2 |
//! | the first argument of `NVL` | 3 |
//! | `x` in `EXTRACT(WEEK FROM x)` | 2 |
//! | `x` in `FLOOR(x)` or `EXTRACT(YEAR FROM x)`, if the result is compared | 2 to 6 |
//! | a condition of `CASE` or `IF` that contains nested subqueries | 3 |
//! | `x` in `x BETWEEN a AND b` | 2 |
//! | `x` in `x IN (a, b)` | one for all literals, and one for each other element |
//!
//! `x IN (SELECT …)` is copied only if it can be NULL. That depends on the columns, so
//! [`membership`](crate::query::rules::membership) counts those copies.
//!
//! Other conditions of `CASE` and `IF` are not counted, because [`cases`](super::cases) keeps their
//! copies from multiplying. That module does not see a `CASE` in a `WITH` query that a condition
//! reads.

use super::syntax::is_literal;
use sqlparser::ast::{
    BinaryOperator, DateTimeField, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments,
    ObjectName, Query, TableFactor, Visit, Visitor,
};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::ptr;
use tables::internal::Result;
use tables::{Error, ErrorKind};

/// The maximum nesting depth of subqueries in expressions.
const DEPTH_MAX: usize = 16;
/// The maximum number of parts in a query, counting copies. A larger query is allowed if it has at
/// most [`FACTOR_MAX`] times as many parts as were written.
pub(crate) const PARTS_MAX: usize = 100_000;
const FACTOR_MAX: usize = 10;
/// The number of parts that a table counts as. A table takes much longer to plan than an operator.
pub(crate) const TABLE_PARTS: usize = 50;

/// Checks a query whose views have already been expanded.
///
/// # Errors
/// `Limit` if subqueries are nested too deeply, or the query has too many copies.
pub(super) fn check(query: &Query) -> Result<()> {
    let mut growth = Growth::default();
    // This visitor never stops early.
    let _ = query.visit(&mut growth);
    if growth.largest.depth > DEPTH_MAX {
        let message = format!("subqueries in expressions are nested more than {DEPTH_MAX} deep");
        return Err(Error::new(ErrorKind::Limit, message)
            .with_hint("move some subqueries to FROM, and join with them"));
    }
    let most = PARTS_MAX.max(growth.written.saturating_mul(FACTOR_MAX));
    if growth.largest.parts > most {
        return Err(too_large(most));
    }
    Ok(())
}

/// The error for a query that has more than `most` parts.
pub(crate) fn too_large(most: usize) -> Error {
    let message = format!("the query expands to more than {most} parts");
    Error::new(ErrorKind::Limit, message).with_hint(
        "each use of a WITH query is a copy, and COALESCE, IFNULL, BETWEEN and IN copy their \
         operands; nest fewer of them",
    )
}

/// The size of an expression or a query, counting all copies.
#[derive(Clone, Copy, Default)]
struct Size {
    parts: usize,
    /// The nesting depth of subqueries in expressions.
    depth: usize,
    /// The parts that the next enclosing comparison may copy. See [`is_rounding`].
    rounded: usize,
}

#[derive(Default)]
struct Growth {
    /// The running sizes of the enclosing expressions and queries, outermost first.
    open: Vec<Size>,
    /// The `WITH` queries in scope, each with its lowercase name.
    with: Vec<(String, Size)>,
    /// For each enclosing query, the length of `with` when that query was entered.
    scopes: Vec<usize>,
    /// The names of the `WITH` queries that have not been measured yet, keyed by address.
    names: BTreeMap<*const Query, String>,
    /// How many times each expression is copied because of where it appears, keyed by address.
    copies: BTreeMap<*const Expr, usize>,
    /// The addresses of the conditions of `CASE` and `IF` that have not been measured yet.
    conditions: BTreeSet<*const Expr>,
    /// The number of parts, not counting copies.
    written: usize,
    /// The largest sizes seen so far. They are tracked because DataFusion plans even an unused
    /// `WITH` query.
    largest: Size,
}

impl Growth {
    /// Ends the innermost expression or query, and returns its size.
    fn close(&mut self) -> Size {
        let size = self.open.pop().unwrap_or_default();
        self.largest.parts = self.largest.parts.max(size.parts);
        self.largest.depth = self.largest.depth.max(size.depth);
        size
    }

    /// Adds a part to the innermost expression or query.
    fn add(&mut self, size: Size) {
        if let Some(open) = self.open.last_mut() {
            open.parts = open.parts.saturating_add(size.parts);
            open.rounded = open.rounded.saturating_add(size.rounded);
            open.depth = open.depth.max(size.depth);
        }
    }

    fn size_of_with(&self, name: &ObjectName) -> Option<Size> {
        let [name] = &name.0[..] else { return None };
        let name = name.as_ident()?.value.to_lowercase();
        self.with.iter().rfind(|(known, _)| *known == name).map(|(_, size)| *size)
    }
}

impl Visitor for Growth {
    type Break = Infallible;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Infallible> {
        for table in query.with.iter().flat_map(|with| &with.cte_tables) {
            self.names.insert(ptr::from_ref(&*table.query), table.alias.name.value.to_lowercase());
        }
        self.scopes.push(self.with.len());
        self.open.push(Size::default());
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &Query) -> ControlFlow<Infallible> {
        let size = self.close();
        self.with.truncate(self.scopes.pop().unwrap_or_default());
        match self.names.remove(&ptr::from_ref(query)) {
            Some(name) => self.with.push((name, size)),
            None => self.add(size),
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &TableFactor) -> ControlFlow<Infallible> {
        let size = match table {
            TableFactor::Table { name, .. } => self.size_of_with(name),
            TableFactor::Derived { .. } => Some(Size::default()),
            _ => None,
        };
        if size.is_none() {
            self.written += TABLE_PARTS;
        }
        self.add(size.unwrap_or(Size { parts: TABLE_PARTS, ..Size::default() }));
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Infallible> {
        for (operand, copies) in copied(expr) {
            self.copies.insert(ptr::from_ref(operand), copies);
        }
        self.conditions.extend(conditions(expr).into_iter().map(ptr::from_ref));
        self.written += 1;
        self.open.push(Size { parts: 1, ..Size::default() });
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Infallible> {
        let mut size = self.close();
        if is_rounding(expr) {
            size.rounded = size.parts;
        } else if let Some(bounds) = bounds(expr) {
            size.parts = size.parts.saturating_add(size.rounded.saturating_mul(bounds - 1));
            size.rounded = 0;
        }
        let depth = size.depth + usize::from(is_subquery(expr));
        let is_copied = self.conditions.remove(&ptr::from_ref(expr)) && depth > 1;
        let copies = self.copies.remove(&ptr::from_ref(expr));
        let copies = copies.unwrap_or(if is_copied { 3 } else { 1 });
        let rounded = size.rounded.saturating_mul(copies);
        self.add(Size { parts: size.parts.saturating_mul(copies), depth, rounded });
        ControlFlow::Continue(())
    }
}

fn is_subquery(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Subquery(_)
            | Expr::Exists { .. }
            | Expr::InSubquery { .. }
            | Expr::Function(Function { args: FunctionArguments::Subquery(_), .. })
    )
}

/// Returns the conditions of a `CASE` without an operand, or of an `IF`.
fn conditions(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::Case { operand: None, conditions, .. } => {
            conditions.iter().map(|branch| &branch.condition).collect()
        }
        Expr::Function(Function { args: FunctionArguments::List(list), .. })
            if is_call(expr, &["IF"]) =>
        {
            match list.args.first() {
                Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(condition))) => vec![condition],
                _ => Vec::new(),
            }
        }
        _ => Vec::new(),
    }
}

/// Whether DataFusion may rewrite a comparison of this expression to a range of its operand. For
/// example, `FLOOR(x) = 1` becomes `x >= 1 AND x < 2`.
fn is_rounding(expr: &Expr) -> bool {
    matches!(expr, Expr::Floor { .. } | Expr::Extract { .. })
        || is_call(expr, &["FLOOR", "DATE_PART", "DATEPART"])
}

/// Returns the maximum number of copies that a comparison makes of a rounded operand, if it copies
/// one. DataFusion rewrites lists of up to three elements.
fn bounds(expr: &Expr) -> Option<usize> {
    let searches = ["ARRAY_HAS", "ARRAY_CONTAINS", "LIST_HAS", "LIST_CONTAINS"];
    match expr {
        Expr::BinaryOp { op: BinaryOperator::Eq | BinaryOperator::NotEq, .. } => Some(2),
        Expr::IsDistinctFrom(..) | Expr::IsNotDistinctFrom(..) => Some(3),
        Expr::InList { .. } | Expr::InUnnest { .. } => Some(6),
        _ => is_call(expr, &searches).then_some(6),
    }
}

/// Whether an expression calls one of these functions. The names are in uppercase.
fn is_call(expr: &Expr, names: &[&str]) -> bool {
    let Expr::Function(function) = expr else { return false };
    let name = function.name.0.last().and_then(|part| part.as_ident());
    name.is_some_and(|name| names.contains(&&name.value.to_uppercase()[..]))
}

/// Returns the operands that an expression copies, each with its number of copies.
fn copied(expr: &Expr) -> Vec<(&Expr, usize)> {
    let comparisons = |list: &[Expr]| {
        list.iter().filter(|of| !is_literal(of)).count() + usize::from(list.iter().any(is_literal))
    };
    match expr {
        Expr::Between { expr, .. } => vec![(&**expr, 2)],
        Expr::InList { expr, list, .. } => vec![(&**expr, comparisons(list))],
        Expr::InUnnest { expr, array_expr, .. } => match &**array_expr {
            Expr::Array(array) => vec![(&**expr, comparisons(&array.elem))],
            _ => Vec::new(),
        },
        Expr::Extract { field: DateTimeField::Week(_), expr, .. } => vec![(&**expr, 2)],
        Expr::Function(Function { args: FunctionArguments::List(list), .. })
            if is_call(expr, &["COALESCE", "IFNULL", "NVL", "NVL2"]) =>
        {
            let copies = if is_call(expr, &["NVL"]) { 3 } else { 2 };
            let tested = list.args.iter().rev().skip(1).filter_map(|argument| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Some((value, copies)),
                _ => None,
            });
            tested.collect()
        }
        _ => Vec::new(),
    }
}
