//! Columns of a subquery that have one name. The name is ambiguous, unless the subquery equates the
//! columns, as in `SELECT id FROM (SELECT * FROM t JOIN u ON t.id = u.id)`.

use super::scope::Named;
use engine::tree::{Col, Expr, ExprKind, JoinKind, Rel};
use scalar::order::Comparison;
use std::collections::{BTreeMap, BTreeSet};

/// Marks each column that repeats the value of the first one with its name.
pub(super) fn mark(names: &mut [Named], rel: &Rel) {
    let mut firsts: BTreeMap<String, Option<Col>> = BTreeMap::new();
    let mut equalities = None;
    for named in names.iter_mut().filter(|named| named.is_named) {
        let column = named.value.expr.as_column();
        if let Some(Some(first)) = firsts.get(&named.name.to_lowercase()) {
            let equal = equal_to(*first, equalities.get_or_insert_with(|| equalities_in(rel)));
            named.is_repeat = column.is_some_and(|column| equal.contains(&column));
        } else {
            firsts.insert(named.name.to_lowercase(), column);
        }
    }
}

fn equal_to(first: Col, equalities: &[[Col; 2]]) -> BTreeSet<Col> {
    let mut found = BTreeSet::from([first]);
    let mut open = vec![first];
    while let Some(column) = open.pop() {
        let partners = equalities.iter().filter(|[left, _]| *left == column);
        open.extend(partners.map(|[_, right]| *right).filter(|right| found.insert(*right)));
    }
    found
}

/// Pairs in which the second column equals the first, or is the padding of a left join.
fn equalities_in(rel: &Rel) -> Vec<[Col; 2]> {
    let mut pairs = Vec::new();
    rel.each(&mut |rel| match rel {
        Rel::Filter { conditions, .. } => pairs.extend(both_ways(conditions)),
        Rel::Join(join) if join.kind == JoinKind::Inner => pairs.extend(both_ways(&join.on)),
        Rel::Join(join) if join.kind == JoinKind::Left => {
            let padded = join.right.columns();
            pairs.extend(both_ways(&join.on).filter(|[_, right]| padded.contains(right)));
        }
        _ => {}
    });
    pairs
}

fn both_ways(conditions: &[Expr]) -> impl Iterator<Item = [Col; 2]> {
    let sides = |condition: &Expr| match &condition.kind {
        ExprKind::Compare(Comparison::Equal, sides) => {
            Some([sides[0].as_column()?, sides[1].as_column()?])
        }
        _ => None,
    };
    conditions.iter().filter_map(sides).flat_map(|[left, right]| [[left, right], [right, left]])
}
