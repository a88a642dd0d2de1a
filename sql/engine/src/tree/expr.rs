//! Typed expressions.

use super::{Col, Rel};
use scalar::functions::casts::{CAST, standard::SHORT_CAST};
use scalar::functions::{casts, operators, sequences};
use scalar::order::Comparison;
use scalar::{Datum, Function, Request, Type, Volatility};
use std::sync::Arc;

/// An expression whose names are resolved, and whose conversions are explicit (B4).
#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    /// What it computes.
    pub kind: ExprKind,
    /// The type of its value.
    pub data_type: Type,
}

/// What an expression computes. The planner looks for keys in conditions, so their operators are
/// variants. All other operators are calls.
#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    /// A column of the current row, or of an enclosing query's row.
    Column(Col),
    /// The value at this position in the statement's parameters.
    Parameter(usize),
    /// A constant.
    Literal(Datum),
    /// A call of a function.
    Call(&'static Function, Vec<Expr>),
    /// A call that returns NULL if the function rejects its values. Errors of arguments remain.
    SafeCall(&'static Function, Vec<Expr>),
    /// A comparison of two values of one type.
    Compare(Comparison, Box<[Expr; 2]>),
    /// `value IN UNNEST(array)`. It is false for an array that is empty or NULL.
    In(Box<[Expr; 2]>),
    /// `IS NULL`.
    IsNull(Box<Expr>),
    /// `NOT`.
    Not(Box<Expr>),
    /// `AND`. It stops at the first operand that is false.
    And(Vec<Expr>),
    /// `OR`. It stops at the first operand that is true.
    Or(Vec<Expr>),
    /// `CASE`: pairs of a condition and a result, and then the result for all other rows.
    Case(Vec<Expr>),
    /// The first operand that is not NULL. Later ones are not computed.
    Coalesce(Vec<Expr>),
    /// Computes the first operand once, and then the second with the column set to that value (B6).
    Let(Col, Box<[Expr; 2]>),
    /// A query in an expression.
    Subquery(Arc<Subquery>),
}

/// A query in an expression. `x IN (SELECT …)` is [`ExprKind::In`] with an array of its rows.
#[derive(Clone, Debug)]
pub struct Subquery {
    /// How the rows become a value.
    pub kind: SubqueryKind,
    /// The rows.
    pub rel: Rel,
    /// The columns of enclosing queries that it uses.
    pub outer: Vec<Col>,
    /// Whether each row draws its own random values, even without outer columns.
    draws_for_each_row: bool,
    can_fail: bool,
    has_effect: bool,
    volatility: Volatility,
}

/// How the rows of a subquery become a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubqueryKind {
    /// Whether there is a row.
    Exists,
    /// The column of the only row, or NULL if there is none.
    Scalar(Col),
    /// An array with the column of each row.
    Array(Col),
}

impl Subquery {
    /// Whether two runs with the same outer values can differ.
    pub fn is_volatile(&self) -> bool {
        self.volatility == Volatility::Volatile
    }

    /// Whether one run serves all rows.
    pub fn runs_once(&self) -> bool {
        self.outer.is_empty() && !(self.draws_for_each_row && self.is_volatile())
    }
}

/// Two subqueries never share their columns, so each equals only itself.
impl PartialEq for Subquery {
    fn eq(&self, other: &Subquery) -> bool {
        std::ptr::eq(self, other)
    }
}

#[allow(missing_docs, reason = "see `ExprKind`")]
impl Expr {
    /// Whether this is the condition that locks a row of `FOR UPDATE`.
    pub(crate) fn locks_row(&self) -> bool {
        matches!(self.kind, ExprKind::Call(function, _) if matches!(function.request, Some(scalar::Request::LockRow(_))))
    }

    pub fn column(column: Col, data_type: Type) -> Expr {
        Expr { kind: ExprKind::Column(column), data_type }
    }

    pub fn literal(value: impl Into<Datum>, data_type: Type) -> Expr {
        Expr { kind: ExprKind::Literal(value.into()), data_type }
    }

    pub fn call(function: &'static Function, arguments: Vec<Expr>, data_type: Type) -> Expr {
        Expr { kind: ExprKind::Call(function, arguments), data_type }
    }

    pub fn compare(comparison: Comparison, left: Expr, right: Expr) -> Expr {
        Expr::condition(ExprKind::Compare(comparison, Box::new([left, right])))
    }

    pub fn is_in(self, array: Expr) -> Expr {
        Expr::condition(ExprKind::In(Box::new([self, array])))
    }

    pub fn is_null(self) -> Expr {
        Expr::condition(ExprKind::IsNull(Box::new(self)))
    }

    #[must_use]
    pub fn negated(self) -> Expr {
        Expr::condition(ExprKind::Not(Box::new(self)))
    }

    /// `AND`. Operands that are an `AND` themselves are merged into it.
    pub fn and(operands: impl IntoIterator<Item = Expr>) -> Expr {
        Expr::condition(ExprKind::And(operands.into_iter().flat_map(Expr::conjuncts).collect()))
    }

    /// `OR`. Operands that are an `OR` themselves are merged into it.
    pub fn or(operands: impl IntoIterator<Item = Expr>) -> Expr {
        let branches = |operand: Expr| match operand.kind {
            ExprKind::Or(branches) => branches,
            _ => vec![operand],
        };
        Expr::condition(ExprKind::Or(operands.into_iter().flat_map(branches).collect()))
    }

    pub fn subquery(kind: SubqueryKind, rel: Rel, data_type: Type) -> Expr {
        Expr::query(kind, rel, data_type, false)
    }

    /// A subquery that implements a loop in an expression, such as a lambda over an array.
    pub fn loop_over(kind: SubqueryKind, rel: Rel, data_type: Type) -> Expr {
        Expr::query(kind, rel, data_type, true)
    }

    fn query(kind: SubqueryKind, mut rel: Rel, data_type: Type, draws_for_each_row: bool) -> Expr {
        rel.defer_failures();
        let mut can_fail = matches!(kind, SubqueryKind::Scalar(_)) && !rel.has_one_row_at_most();
        let (mut has_effect, mut volatility) = (false, Volatility::Immutable);
        rel.each_expr(&mut |expr| {
            can_fail |= expr.can_fail();
            has_effect |= expr.has_effect();
            volatility = volatility.max(expr.volatility());
        });
        let outer = rel.outer_columns();
        if let SubqueryKind::Scalar(column) | SubqueryKind::Array(column) = kind {
            debug_assert!(rel.columns().contains(&column), "a subquery returns its own column");
        }
        let subquery =
            Subquery { kind, rel, outer, draws_for_each_row, can_fail, has_effect, volatility };
        Expr { kind: ExprKind::Subquery(Arc::new(subquery)), data_type }
    }

    fn condition(kind: ExprKind) -> Expr {
        Expr { kind, data_type: Type::Bool }
    }
}

impl Expr {
    /// The operands. The expressions inside a subquery are not among them.
    pub fn operands(&self) -> &[Expr] {
        use ExprKind as K;
        match &self.kind {
            K::Column(_) | K::Parameter(_) | K::Literal(_) | K::Subquery(_) => &[],
            K::Call(_, all) | K::SafeCall(_, all) => all,
            K::And(all) | K::Or(all) | K::Case(all) | K::Coalesce(all) => all,
            K::Compare(_, pair) | K::In(pair) | K::Let(_, pair) => &pair[..],
            K::IsNull(operand) | K::Not(operand) => std::slice::from_ref(operand),
        }
    }

    /// See [`operands`](Self::operands).
    pub fn operands_mut(&mut self) -> &mut [Expr] {
        use ExprKind as K;
        match &mut self.kind {
            K::Column(_) | K::Parameter(_) | K::Literal(_) | K::Subquery(_) => &mut [],
            K::Call(_, all) | K::SafeCall(_, all) => all,
            K::And(all) | K::Or(all) | K::Case(all) | K::Coalesce(all) => all,
            K::Compare(_, pair) | K::In(pair) | K::Let(_, pair) => &mut pair[..],
            K::IsNull(operand) | K::Not(operand) => std::slice::from_mut(operand),
        }
    }

    /// Whether `test` holds for the expression, or for an operand at any depth.
    pub fn any(&self, test: &impl Fn(&Expr) -> bool) -> bool {
        test(self) || self.operands().iter().any(|operand| operand.any(test))
    }

    /// The number of nodes, without those inside subqueries.
    pub fn size(&self) -> usize {
        1 + self.operands().iter().map(Expr::size).sum::<usize>()
    }

    /// Splits a condition at `AND`.
    pub fn conjuncts(self) -> Vec<Expr> {
        match self.kind {
            ExprKind::And(operands) => operands,
            _ => vec![self],
        }
    }

    /// Returns the column, if the expression is a plain column reference.
    pub fn as_column(&self) -> Option<Col> {
        if let ExprKind::Column(column) = self.kind { Some(column) } else { None }
    }

    /// Calls `visit` for each column that the expression needs from its surroundings.
    pub fn each_column(&self, visit: &mut dyn FnMut(Col)) {
        match &self.kind {
            ExprKind::Column(column) => visit(*column),
            ExprKind::Subquery(subquery) => subquery.outer.iter().copied().for_each(visit),
            ExprKind::Let(variable, pair) => {
                pair[0].each_column(visit);
                pair[1].each_column(&mut |column| {
                    if column != *variable {
                        visit(column);
                    }
                });
            }
            _ => self.operands().iter().for_each(|operand| operand.each_column(visit)),
        }
    }

    /// Whether two expressions are equal, apart from the columns that their `Let`s create.
    pub fn is_like(&self, other: &Expr) -> bool {
        self.is_like_with(other, &mut Vec::new())
    }

    /// `pairs` has the columns of the `Let`s that correspond to each other.
    fn is_like_with(&self, other: &Expr, pairs: &mut Vec<[Col; 2]>) -> bool {
        use ExprKind as K;
        let has_same_head = match (&self.kind, &other.kind) {
            (K::Let(left, _), K::Let(right, _)) => {
                pairs.push([*left, *right]);
                true
            }
            (K::Column(left), K::Column(right)) => {
                left == right || pairs.contains(&[*left, *right])
            }
            (K::Call(left, _), K::Call(right, _))
            | (K::SafeCall(left, _), K::SafeCall(right, _)) => {
                left == right
                    || [left, right].iter().all(|cast| [&CAST, &SHORT_CAST].contains(cast))
            }
            (K::Compare(left, _), K::Compare(right, _)) => left == right,
            (left @ (K::Parameter(_) | K::Literal(_) | K::Subquery(_)), right) => left == right,
            (left, right) => std::mem::discriminant(left) == std::mem::discriminant(right),
        };
        let [left_operands, right_operands] = [self, other].map(Expr::operands);
        has_same_head
            && self.data_type == other.data_type
            && left_operands.len() == right_operands.len()
            && left_operands
                .iter()
                .zip(right_operands)
                .all(|(left, right)| left.is_like_with(right, pairs))
    }

    /// Whether `test` holds for a column that the expression needs.
    pub fn uses(&self, test: impl Fn(Col) -> bool) -> bool {
        let mut found = false;
        self.each_column(&mut |column| found |= test(column));
        found
    }

    /// Whether the expression has a subquery.
    pub fn has_subquery(&self) -> bool {
        self.any(&|expr| matches!(expr.kind, ExprKind::Subquery(_)))
    }

    /// What the value depends on, besides columns and parameters.
    pub fn volatility(&self) -> Volatility {
        let volatility = match &self.kind {
            ExprKind::Call(function, _) | ExprKind::SafeCall(function, _) => function.volatility,
            ExprKind::Subquery(subquery) => subquery.volatility,
            _ => Volatility::Immutable,
        };
        self.operands().iter().map(Expr::volatility).fold(volatility, Volatility::max)
    }

    /// Whether the expression calls one of PostgreSQL's functions that do more than return a value.
    pub fn has_effect(&self) -> bool {
        use Request::{AdvisoryLock, AdvisoryUnlock, EndSession, SetValue};
        self.any(&|expr| match &expr.kind {
            ExprKind::Call(function, _) => {
                **function == sequences::NEXTVAL
                    || matches!(
                        function.request,
                        Some(SetValue | AdvisoryLock { .. } | AdvisoryUnlock | EndSession { .. })
                    )
                    || matches!(function.name, "set_config" | "pg_sleep")
            }
            ExprKind::Subquery(subquery) => subquery.has_effect,
            _ => false,
        })
    }

    /// Whether two evaluations for one row can differ.
    pub fn is_volatile(&self) -> bool {
        self.volatility() == Volatility::Volatile
    }

    /// Whether the expression can fail. A constant that fails counts too: its error would show that
    /// a row has reached it.
    pub fn can_fail(&self) -> bool {
        let can_fail_itself = match &self.kind {
            ExprKind::Subquery(subquery) => subquery.can_fail,
            ExprKind::Call(function, arguments) => match &arguments[..] {
                [value] if **function == casts::CAST => {
                    casts::can_fail(&value.data_type, &self.data_type)
                }
                // A run reads its parameters before its first row.
                [Expr { kind: ExprKind::Parameter(_), .. }] if **function == casts::READ => false,
                [_, Expr { kind: ExprKind::Literal(pattern), .. }]
                    if **function == operators::LIKE =>
                {
                    pattern.bytes().is_ok_and(|bytes| bytes.ends_with(b"\\"))
                }
                _ => function.can_fail,
            },
            _ => false,
        };
        can_fail_itself || self.operands().iter().any(Expr::can_fail)
    }
}
