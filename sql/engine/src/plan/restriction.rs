//! Finds what conditions say about the key of a table or an index (O7).
//!
//! A restriction may admit more rows than the conditions do, because the scan checks them again
//! (O8). So whatever this file does not understand becomes [`Restriction::None`].

use super::selectivity::TRUTHS;
use crate::tree::{Col, Expr, ExprKind, Scan};
use scalar::functions::casts::CAST;
use scalar::functions::operators::{IS_NOT_DISTINCT, LIKE, STARTS_WITH, STRUCT};
use scalar::order::Comparison;
use scalar::{Type, postgres};
use std::collections::BTreeMap;
use tables::catalog::Path;

/// A condition on the parts of a key. A `value` is a position in the list of the scan's values.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Restriction {
    /// Any key.
    None,
    And(Vec<Restriction>),
    Or(Vec<Restriction>),
    /// A branch of an `OR` that depends only on parameters: any key if the value is true, and
    /// otherwise none. The planner expects it to be false, as in `@id IS NULL OR id = @id`.
    If {
        value: usize,
    },
    /// The value may have a wider type than the part.
    Compare {
        part: usize,
        comparison: Comparison,
        value: usize,
    },
    /// The part equals the value, which may be NULL.
    Same {
        part: usize,
        value: usize,
    },
    IsNull {
        part: usize,
    },
    IsNotNull {
        part: usize,
    },
    /// The part is an element of an array.
    In {
        part: usize,
        value: usize,
    },
    /// The parts are the fields of an element of an array. `None` is a field outside the key.
    RowIn {
        parts: Vec<Option<usize>>,
        value: usize,
    },
    /// The part is compared with one field of a row.
    Field {
        part: usize,
        comparison: Comparison,
        value: usize,
        field: usize,
    },
    /// The part begins with the value, or with the fixed start of a `LIKE` pattern.
    Prefix {
        part: usize,
        value: usize,
        is_pattern: bool,
    },
}

/// How far a restriction narrows one part of the key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Narrowing {
    /// The part has one of about this many values.
    Values(f64),
    /// Whether the part has a lower bound, and an upper bound.
    Bounds(bool, bool),
}

impl Narrowing {
    const FREE: Narrowing = Narrowing::Bounds(false, false);

    pub fn and(self, other: Narrowing) -> Narrowing {
        use Narrowing::{Bounds, Values};
        match (self, other) {
            (Values(left), Values(right)) => Values(left.min(right)),
            (Values(count), _) | (_, Values(count)) => Values(count),
            (Bounds(a, b), Bounds(c, d)) => Bounds(a || c, b || d),
        }
    }

    fn or(self, other: Narrowing) -> Narrowing {
        use Narrowing::{Bounds, Values};
        match (self, other) {
            (Values(left), Values(right)) => Values(left + right),
            (Values(_), bounds) | (bounds, Values(_)) => bounds,
            (Bounds(a, b), Bounds(c, d)) => Bounds(a && c, b && d),
        }
    }
}

impl Restriction {
    /// `lengths` has the expected number of elements for each value that is an array.
    pub(super) fn narrowing(&self, key_part: usize, lengths: &[f64]) -> Narrowing {
        use Restriction as R;
        let each = |all: &[Restriction], join: fn(Narrowing, Narrowing) -> Narrowing| {
            all.iter()
                .map(|child| child.narrowing(key_part, lengths))
                .reduce(join)
                .unwrap_or(Narrowing::FREE)
        };
        match self {
            R::And(all) => each(all, Narrowing::and),
            R::Or(all) => each(all, Narrowing::or),
            R::If { .. } => Narrowing::Values(0.0),
            R::Compare { part, comparison, .. } | R::Field { part, comparison, .. }
                if *part == key_part =>
            {
                match comparison {
                    Comparison::Equal => Narrowing::Values(1.0),
                    Comparison::Less | Comparison::LessOrEqual => Narrowing::Bounds(false, true),
                    _ => Narrowing::Bounds(true, false),
                }
            }
            R::Same { part, .. } | R::IsNull { part } if *part == key_part => {
                Narrowing::Values(1.0)
            }
            R::In { part, value } if *part == key_part => Narrowing::Values(lengths[*value]),
            R::RowIn { parts, value } if parts.contains(&Some(key_part)) => {
                Narrowing::Values(lengths[*value])
            }
            R::Prefix { part, .. } if *part == key_part => Narrowing::Bounds(true, true),
            _ => Narrowing::FREE,
        }
    }

    /// The first part that the restriction names.
    pub(super) fn first_part(&self) -> usize {
        use Restriction as R;
        match self {
            R::None | R::If { .. } => usize::MAX,
            R::And(all) | R::Or(all) => all.iter().map(R::first_part).min().unwrap_or(usize::MAX),
            R::RowIn { parts, .. } => parts.iter().flatten().min().copied().unwrap_or(usize::MAX),
            R::Compare { part, .. }
            | R::Same { part, .. }
            | R::IsNull { part }
            | R::IsNotNull { part }
            | R::In { part, .. }
            | R::Field { part, .. }
            | R::Prefix { part, .. } => *part,
        }
    }

    /// Collects the values that restrict the parts before `end`.
    pub(super) fn values_before(&self, end: usize, values: &mut Vec<usize>) {
        use Restriction as R;
        match self {
            R::And(all) | R::Or(all) => {
                all.iter().for_each(|child| child.values_before(end, values))
            }
            R::Compare { value, .. }
            | R::Same { value, .. }
            | R::In { value, .. }
            | R::RowIn { value, .. }
            | R::Field { value, .. }
            | R::Prefix { value, .. } => values.extend((self.first_part() < end).then_some(*value)),
            R::None | R::If { .. } | R::IsNull { .. } | R::IsNotNull { .. } => {}
        }
    }

    /// The leading parts come first, because a run drops what makes too many combinations.
    pub(super) fn and(all: impl IntoIterator<Item = Restriction>) -> Restriction {
        let mut all: Vec<Restriction> =
            all.into_iter().filter(|restriction| *restriction != Restriction::None).collect();
        all.sort_by_cached_key(Restriction::first_part);
        if all.len() > 1 { Restriction::And(all) } else { all.pop().unwrap_or(Restriction::None) }
    }

    pub(super) fn or(all: impl IntoIterator<Item = Restriction>) -> Restriction {
        let all: Vec<Restriction> = all.into_iter().collect();
        let has_key =
            all.is_empty() || all.iter().any(|branch| !matches!(branch, Restriction::If { .. }));
        if all.contains(&Restriction::None) || !has_key {
            Restriction::None
        } else {
            Restriction::Or(all)
        }
    }
}

/// Reads conditions for one path of a scan.
pub(super) struct Restrictor<'e> {
    /// For each column of the scan, the part of the key that holds it.
    parts: BTreeMap<Col, Option<usize>>,
    /// The expressions that the restrictions refer to.
    pub values: Vec<&'e Expr>,
}

impl<'e> Restrictor<'e> {
    pub fn new(scan: &Scan, path: &Path) -> Restrictor<'e> {
        let parts =
            scan.columns.iter().map(|scanned| (scanned.column, path.places()[scanned.position]));
        Restrictor { parts: parts.collect(), values: Vec::new() }
    }

    pub fn restriction(&mut self, condition: &'e Expr) -> Restriction {
        let known = self.values.len();
        let found = self.find(condition).unwrap_or(Restriction::None);
        if found == Restriction::None {
            self.values.truncate(known);
        }
        found
    }

    fn branch(&mut self, branch: &'e Expr) -> Restriction {
        let is_switch = branch.any(&|expr| matches!(expr.kind, ExprKind::Parameter(_)))
            && !branch.uses(|_| true)
            && !branch.has_subquery();
        match is_switch.then(|| self.value(branch)).flatten() {
            Some(value) => Restriction::If { value },
            None => self.restriction(branch),
        }
    }

    fn find(&mut self, condition: &'e Expr) -> Option<Restriction> {
        Some(match &condition.kind {
            ExprKind::And(all) => {
                Restriction::and(all.iter().map(|conjunct| self.restriction(conjunct)))
            }
            ExprKind::Or(all) => Restriction::or(all.iter().map(|branch| self.branch(branch))),
            ExprKind::Compare(Comparison::NotEqual, _) => return None,
            ExprKind::Compare(comparison, sides) => self
                .compare(&sides[0], *comparison, &sides[1])
                .or_else(|| self.compare(&sides[1], comparison.swapped(), &sides[0]))?,
            ExprKind::In(pair) => match fields(&pair[0]) {
                Some(fields) => {
                    let parts: Vec<_> = fields.iter().map(|field| self.widened(field)).collect();
                    parts.iter().flatten().next()?;
                    Restriction::RowIn { parts, value: self.value(&pair[1])? }
                }
                None => {
                    Restriction::In { part: self.widened(&pair[0])?, value: self.value(&pair[1])? }
                }
            },
            ExprKind::IsNull(operand) => Restriction::IsNull { part: self.part(operand)? },
            ExprKind::Column(_) => self.is(condition, true)?,
            ExprKind::Not(inner) => match &inner.kind {
                ExprKind::IsNull(operand) => Restriction::IsNotNull { part: self.part(operand)? },
                _ => self.is(inner, false)?,
            },
            ExprKind::Call(function, arguments) if **function == IS_NOT_DISTINCT => {
                let (key, operand) =
                    if self.part(&arguments[0]).is_some() { (0, 1) } else { (1, 0) };
                Restriction::Same {
                    part: self.part(&arguments[key])?,
                    value: self.value(&arguments[operand])?,
                }
            }
            ExprKind::Call(function, arguments)
                if **function == STARTS_WITH || **function == LIKE =>
            {
                let is_pattern = **function == LIKE;
                if is_pattern && begins_with_wildcard(&arguments[1]) {
                    return None;
                }
                Restriction::Prefix {
                    part: self.part(&arguments[0])?,
                    value: self.value(&arguments[1])?,
                    is_pattern,
                }
            }
            _ => return None,
        })
    }

    /// A BOOL column as a condition.
    fn is(&mut self, column: &Expr, value: bool) -> Option<Restriction> {
        let part = self.part(column)?;
        Some(Restriction::Same { part, value: self.value(&TRUTHS[usize::from(value)])? })
    }

    fn compare(
        &mut self,
        key: &Expr,
        comparison: Comparison,
        operand: &'e Expr,
    ) -> Option<Restriction> {
        let Some(fields) = fields(key) else {
            let part = self.widened(key)?;
            return Some(Restriction::Compare { part, comparison, value: self.value(operand)? });
        };
        let value = self.value(operand)?;
        let field = |field: usize, comparison: Comparison| match self.widened(&fields[field]) {
            Some(part) => Restriction::Field { part, comparison, value, field },
            None => Restriction::None,
        };
        let equal_before = |end: usize| (0..end).map(|before| field(before, Comparison::Equal));
        let strict = match comparison {
            Comparison::Less | Comparison::LessOrEqual => Comparison::Less,
            Comparison::Greater | Comparison::GreaterOrEqual => Comparison::Greater,
            _ => return Some(Restriction::and(equal_before(fields.len()))),
        };
        // `(a, b) >= (x, y)` is `a > x OR (a = x AND b >= y)`.
        let decided_by = |index: usize| {
            let last = field(index, if index + 1 == fields.len() { comparison } else { strict });
            Restriction::and(equal_before(index).chain([last]))
        };
        (!fields.is_empty()).then(|| Restriction::or((0..fields.len()).map(decided_by)))
    }

    /// The part of the key, if the expression is its column.
    pub fn part(&self, expr: &Expr) -> Option<usize> {
        *self.parts.get(&expr.as_column()?)?
    }

    /// Like [`part`](Self::part), but sees through a conversion that keeps the order.
    fn widened(&self, expr: &Expr) -> Option<usize> {
        self.part(narrower(expr).unwrap_or(expr))
    }

    /// Whether an expression can be computed before the scan starts.
    pub fn is_known(&self, expr: &Expr) -> bool {
        !expr.uses(|column| self.parts.contains_key(&column)) && !expr.is_volatile()
    }

    fn value(&mut self, expr: &'e Expr) -> Option<usize> {
        self.is_known(expr).then(|| {
            self.values.push(expr);
            self.values.len() - 1
        })
    }
}

/// The operand of a conversion that keeps the order.
pub(super) fn narrower(expr: &Expr) -> Option<&Expr> {
    let ExprKind::Call(function, arguments) = &expr.kind else { return None };
    let types = (&arguments.first()?.data_type, &expr.data_type);
    let keeps_order = match types {
        (Type::Date, to) if **function == postgres::casts::CAST => {
            to.stored() == tables::Type::Timestamp
        }
        (Type::Int64 | Type::Numeric | Type::Float32, Type::Float64)
        | (Type::Int64, Type::Numeric)
        | (Type::Date, Type::Timestamp) => **function == CAST,
        _ => false,
    };
    arguments.first().filter(|_| keeps_order)
}

/// The fields of a row such as `(a, b)`.
fn fields(expr: &Expr) -> Option<&[Expr]> {
    match &expr.kind {
        ExprKind::Call(function, fields) if **function == STRUCT => Some(fields),
        _ => None,
    }
}

fn begins_with_wildcard(pattern: &Expr) -> bool {
    matches!(&pattern.kind, ExprKind::Literal(text)
        if matches!(text.bytes(), Ok([b'%' | b'_', ..])))
}
