//! Hints: conditions that follow from the written ones, and that can become keys.
//!
//! | written | hint | rule |
//! |---|---|---|
//! | `a = b AND b = @x` | `a = @x` | O5 |
//! | `c = b AND b = a` | `c = a`, which is checked instead of `c = b` | O5 |
//! | `(a = b AND p) OR (a = b AND q)` | `a = b` | O5 |
//! | `(p(a) AND q(b)) OR (r(a) AND s(b))` | `p(a) OR r(a)`, which is also checked | O5 |
//! | `EXISTS (SELECT … FROM t WHERE t.a = b AND p)` | `b IN (SELECT t.a FROM t WHERE p)` | O12 |

use super::condition::Condition;
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, ExprKind, Rel, Subquery, SubqueryKind};
use proto::plant::has_fault;
use scalar::functions::operators::STRUCT;
use scalar::order::Comparison;
use scalar::{Field, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::Result;

/// An `OR` is searched for common conditions only if its first branch has at most this many.
const FACTORS_MAX: usize = 16;

impl Planner {
    /// Returns the conditions of a clause, with the hints that each gives by itself.
    pub(super) fn derived(&mut self, written: &[Expr]) -> Result<Vec<Condition>> {
        let mut all = Vec::with_capacity(written.len());
        for expr in written {
            all.push(Condition::new(expr.clone()));
            match &expr.kind {
                ExprKind::Not(inner) if has_fault(plants::WRONG_EXISTS_AS_KEYS) => {
                    all.extend(self.derived(std::slice::from_ref(inner))?.drain(1..));
                }
                ExprKind::Or(branches) if self.has(Rule::Equivalence) => {
                    all.extend(common_equalities(branches));
                }
                ExprKind::Subquery(subquery) if subquery.kind == SubqueryKind::Exists => {
                    all.extend(self.keys_of_exists(subquery)?);
                }
                _ => {}
            }
        }
        Ok(all)
    }

    /// Returns the hint of an `EXISTS`, unless its subquery would scan a whole table.
    fn keys_of_exists(&mut self, exists: &Arc<Subquery>) -> Result<Option<Condition>> {
        let address = Arc::as_ptr(exists).addr();
        if let Some(known) = self.key_hints.get(&address) {
            return Ok(known.clone());
        }
        let mut hint = None;
        if self.has(Rule::ExistsAsKeys)
            && let Some(Uncorrelated { outer, inner, rel, .. }) = uncorrelated(exists)
        {
            // This column exists only inside the new subquery, and no plan shows its name.
            let key = inner.as_column().unwrap_or(Col(u32::MAX));
            self.needed.insert(key);
            let array_type = inner.data_type.clone().array();
            let rel = if inner.as_column().is_some() { rel } else { rel.map(vec![(key, inner)]) };
            let keys = Expr::subquery(SubqueryKind::Array(key), rel, array_type);
            if self.elements(&keys)?.open_scans == 0 {
                hint = Some(Condition::new(outer.is_in(keys)).hint());
            }
        }
        self.key_hints.insert(address, hint.clone());
        Ok(hint)
    }
}

/// The parts of a correlated `EXISTS`.
pub(super) struct Uncorrelated {
    /// A key of the outer query, and the inner key that equals it.
    pub outer: Expr,
    pub inner: Expr,
    /// Rows that contain all inner keys. Their conditions may have lost guards, so they can fail.
    pub rel: Rel,
    /// Whether they contain no others.
    pub is_exact: bool,
}

pub(super) fn uncorrelated(exists: &Subquery) -> Option<Uncorrelated> {
    let mut rel = &exists.rel;
    let mut is_exact = true;
    while let Rel::Map { input, .. } | Rel::Order { input, .. } = rel {
        is_exact &= matches!(rel, Rel::Map { .. });
        rel = input;
    }
    let Rel::Filter { input, conditions } = rel else { return None };
    let is_outer = |column: Col| exists.outer.contains(&column);
    let mut keys = (Vec::new(), Vec::new());
    let mut rest = Vec::new();
    for condition in
        conditions.iter().cloned().map(Condition::new).filter(|condition| !condition.is_volatile)
    {
        let sides = condition.equality(|column| !is_outer(column), is_outer);
        if let Some((inner, outer)) = sides.filter(|_| !condition.can_fail) {
            keys.0.push(outer.clone());
            keys.1.push(inner.clone());
        } else if !condition.expr.uses(is_outer) {
            rest.push(Expr::clone(&condition.expr));
        }
    }
    let mut is_safe = !keys.0.is_empty() && input.outer_columns().is_empty();
    input.each_expr(&mut |expr| is_safe &= !expr.can_fail() && !expr.is_volatile());
    is_exact &= keys.0.len() + rest.len() == conditions.len();
    let rel = is_safe.then(|| Rel::clone(input).filter(rest))?;
    Some(Uncorrelated { outer: row(keys.0), inner: row(keys.1), rel, is_exact })
}

fn row(mut parts: Vec<Expr>) -> Expr {
    if parts.len() == 1 {
        return parts.remove(0);
    }
    let fields = parts.iter().map(|part| Field { name: String::new(), of: part.data_type.clone() });
    let data_type = Type::Struct(fields.collect());
    Expr::call(&STRUCT, parts, data_type)
}

fn conjuncts(branch: &Expr) -> &[Expr] {
    if let ExprKind::And(all) = &branch.kind { all } else { std::slice::from_ref(branch) }
}

/// Returns what an `OR` over several inputs of a join demands of the one with these columns.
pub(super) fn implied(condition: &Condition, local: &BTreeSet<Col>) -> Option<Condition> {
    let ExprKind::Or(branches) = &condition.expr.kind else { return None };
    if condition.is_volatile
        || condition.is_hint()
        || condition.columns.iter().all(|column| local.contains(column))
    {
        return None;
    }
    let is_local = |conjunct: &&Expr| {
        conjunct.uses(|_| true)
            && !conjunct.uses(|used| !local.contains(&used))
            && !conjunct.has_subquery()
    };
    let demands = |branch: &Expr| {
        let demanded: Vec<Expr> = conjuncts(branch).iter().filter(is_local).cloned().collect();
        (!demanded.is_empty()).then(|| Expr::and(demanded))
    };
    Some(Condition::new(Expr::or(branches.iter().map(demands).collect::<Option<Vec<_>>>()?)).copy())
}

fn common_equalities(branches: &[Expr]) -> Vec<Condition> {
    let first = branches.first().map(conjuncts).filter(|all| all.len() <= FACTORS_MAX);
    let is_common = |expr: &&Expr| {
        matches!(expr.kind, ExprKind::Compare(Comparison::Equal, _))
            && !expr.is_volatile()
            && branches.iter().all(|branch| {
                conjuncts(branch).contains(expr) || has_fault(plants::WRONG_EQUIVALENCE)
            })
    };
    let common = first.unwrap_or_default().iter().filter(is_common);
    common.map(|expr| Condition::new(expr.clone()).hint()).collect()
}

/// Returns `a = value` for each column `a` that equals a column with such a condition. `local` are
/// the columns of the joined rows, which a value must not use.
pub(super) fn equivalences(conditions: &[Condition], local: &BTreeSet<Col>) -> Vec<Condition> {
    let mut partners: BTreeMap<Col, Vec<Col>> = BTreeMap::new();
    let mut values: BTreeMap<Col, &Expr> = BTreeMap::new();
    for condition in conditions.iter().filter(|condition| !condition.is_volatile) {
        let ExprKind::Compare(Comparison::Equal, sides) = &condition.expr.kind else { continue };
        for (left, right) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            let Some(column) = left.as_column().filter(|column| local.contains(column)) else {
                continue;
            };
            if !right.uses(|used| local.contains(&used)) {
                values.insert(column, right);
            } else if let Some(partner) = right.as_column() {
                partners.entry(column).or_default().push(partner);
            }
        }
    }
    let mut hints = Vec::new();
    let mut open: Vec<Col> = values.keys().copied().collect();
    while let Some(column) = open.pop() {
        let value = values[&column];
        for partner in partners.remove(&column).unwrap_or_default() {
            if values.contains_key(&partner) {
                continue;
            }
            values.insert(partner, value);
            open.push(partner);
            let partner = Expr::column(partner, value.data_type.clone());
            hints.push(
                Condition::new(Expr::compare(Comparison::Equal, partner, value.clone())).hint(),
            );
        }
    }
    hints
}

/// Replaces `c = b` by `c = a` if `b = a` holds too, and only `a` is joined. The input of `c` can
/// then be joined before that of `b`. `are_apart` tells whether two columns belong to different
/// inputs of the join.
pub(super) fn shorten_chains(
    conditions: &mut [Condition],
    joined: &BTreeSet<Col>,
    are_apart: impl Fn(Col, Col) -> bool,
) {
    let is_joined = |column: Col| joined.contains(&column);
    let links = conditions.iter().flat_map(equal_columns);
    let links = links.filter(|[(b, _), (a, _)]| !is_joined(*b) && is_joined(*a));
    let links: BTreeMap<Col, Expr> = links.map(|[(b, _), (_, a)]| (b, a.clone())).collect();
    for condition in conditions {
        let shorter = equal_columns(condition).find_map(|[(c, side), (b, _)]| {
            let a = links.get(&b).filter(|_| !is_joined(c) && are_apart(c, b))?;
            Some(Expr::compare(Comparison::Equal, side.clone(), a.clone()))
        });
        if let Some(shorter) = shorter {
            *condition = Condition::new(shorter);
        }
    }
}

/// The sides of a checked equality of two columns, in both orders.
fn equal_columns(condition: &Condition) -> impl Iterator<Item = [(Col, &Expr); 2]> {
    let sides = match &condition.expr.kind {
        ExprKind::Compare(Comparison::Equal, sides) if condition.is_original() => {
            let [left, right] = sides.each_ref().map(|side| Some((side.as_column()?, side)));
            left.zip(right)
        }
        _ => None,
    };
    sides.into_iter().flat_map(|(left, right)| [[left, right], [right, left]])
}
