//! The functions of enums and of `inet`. Both are stored as texts (G41).

use super::signature::{Row, lax, sql, strict};
use crate::{Call, Datum};
use tables::Result;
use tables::postgres::{Inet, SqlState};

pub(super) static ROWS: &[Row] = &[
    lax("enum_range", "nonarray > array", |c, _| {
        range(c, &[Datum::Null, Datum::Null]).map(Datum::from)
    }),
    lax("enum_range", "nonarray nonarray > array", |c, a| range(c, a).map(Datum::from)),
    sql("enum_first", "nonarray > nonarray", "(enum_range(a1))[1]"),
    sql("enum_last", "nonarray > nonarray", "(enum_range(a1))[cardinality(enum_range(a1))]"),
    strict("host", "inet > text", |_, a| Ok(inet(&a[0])?.address.to_string().into())),
    strict("masklen", "inet > int4", |_, a| Ok(i64::from(inet(&a[0])?.bits).into())),
    strict("family", "inet > int4", |_, a| {
        Ok(Datum::Int64(if inet(&a[0])?.address.is_ipv4() { 4 } else { 6 }))
    }),
    strict("<<=", NETWORKS, |_, a| {
        let (inner, outer) = (inet(&a[0])?, inet(&a[1])?);
        Ok((inner.width() == outer.width()
            && inner.bits >= outer.bits
            && inner.prefix(outer.bits) == outer.prefix(outer.bits))
        .into())
    }),
    sql("<<", NETWORKS, "a1 <<= a2 AND masklen(a1) > masklen(a2)"),
    sql(">>=", NETWORKS, "a2 <<= a1"),
    sql(">>", NETWORKS, "a2 << a1"),
];

const NETWORKS: &str = "inet inet > bool";

fn inet(value: &Datum) -> Result<Inet> {
    Inet::parse(value.text()?)
}

/// The labels between two others. NULL leaves that end open.
fn range(call: &Call<'_>, ends: &[Datum]) -> Result<Vec<Datum>> {
    let of = call.arguments[0]
        .as_enum()
        .ok_or_else(|| SqlState::UndefinedFunction.error("this function needs an enum"))?;
    let first = ends[0].text().map_or(Ok(0), |label| of.rank(label))?;
    let last = ends[1].text().map_or(Ok(of.labels.len()), |label| of.rank(label))?;
    Ok(of.labels.iter().take(last + 1).skip(first).map(|label| label[..].into()).collect())
}
