//! Finds the precision and the scale of results, which `CREATE TABLE … AS` keeps.

use engine::tree::{Col, Expr, ExprKind, Rel};
use scalar::Datum;
use scalar::functions::casts::standard::{FIT_NUMERIC, FIT_TIMESTAMP};
use std::collections::BTreeMap;
use tables::Precision;

/// Adds the columns whose digits a table or a cast declares.
pub(super) fn collect(rel: &Rel, found: &mut BTreeMap<Col, Precision>) {
    rel.inputs().into_iter().for_each(|input| collect(input, found));
    match rel {
        Rel::Scan(scan) => found.extend(scan.columns.iter().filter_map(|read| {
            Some((read.column, scan.table.columns()[read.position].precision?))
        })),
        Rel::Map { columns, .. } => {
            for (column, value) in columns {
                found.extend(of_value(value, found).map(|digits| (*column, digits)));
            }
        }
        Rel::Union { columns, inputs } => {
            for (at, column) in columns.iter().enumerate() {
                let each = inputs.iter().map(|(_, own)| found.get(&own[at]).copied());
                let common = each.reduce(|left, right| left.filter(|_| left == right)).flatten();
                found.extend(common.map(|digits| (*column, digits)));
            }
        }
        _ => {}
    }
}

fn of_value(value: &Expr, known: &BTreeMap<Col, Precision>) -> Option<Precision> {
    let size = |at: usize| match value.operands()[at].kind {
        ExprKind::Literal(Datum::Int64(size)) => u8::try_from(size).ok(),
        _ => None,
    };
    match &value.kind {
        ExprKind::Column(column) => known.get(column).copied(),
        ExprKind::Call(fit, _) if **fit == FIT_NUMERIC => {
            Some(Precision::Numeric(size(1)?, size(2)?))
        }
        ExprKind::Call(fit, _) if **fit == FIT_TIMESTAMP => size(1).map(Precision::Timestamp),
        _ => None,
    }
}
