//! The keys that filters select.

use datafusion::logical_expr::Expr;
use datafusion::logical_expr::{col, lit};
use language::googlesql::parse::parse;
use proto::{Key, KeyRange};
use sql::scan::filters::{constraints, is_useful};
use std::sync::Arc;
use tables::Prefix;
use tables::Value;
use tables::catalog::Table;
use tables::catalog::{Catalog, Record};
use tables::change::Draft;
use tables::read::{KeySet, keys};
use truetime::Timestamp;

fn table() -> Arc<Table> {
    let sql =
        "CREATE TABLE t (a STRING(MAX), b INT64, c INT64, x INT64) PRIMARY KEY (a, b DESC, c)";
    let change = parse(sql).expect(sql).schema_change().expect(sql);
    let none = Catalog::default();
    let mut draft = Draft::new(&none, 1);
    draft.apply(&change).expect("valid");
    let records: Vec<Record> =
        draft.finish(Timestamp::MIN).records.into_values().flatten().collect();
    let catalog = Catalog::in_zone(Prefix::MAIN, Timestamp::MIN, &records, None).expect("valid");
    catalog.table("t").expect("there").clone()
}

fn key(a: &str, b: i64, c: i64) -> Key {
    let values = [Value::from(a), Value::from(b), Value::from(c)];
    table().layout().encode(&values).expect("short")
}

fn key_set(table: &Table, filters: &[Expr]) -> KeySet {
    keys(table.path(), &constraints(table, filters))
}

fn ranges_of(filters: &[Expr]) -> Vec<KeyRange> {
    match key_set(&table(), filters) {
        KeySet::Ranges(ranges) => ranges,
        KeySet::Points(points) => unreachable!("{points:?}"),
    }
}

#[test]
fn equalities_and_lists_give_points() {
    let filters = [
        col("a").eq(lit("x")).and(lit(4i64).eq(col("c"))),
        col("b").eq(lit(3i64)).or(col("b").eq(lit(2i64))),
    ];
    let points = vec![key("x", 3, 4), key("x", 2, 4)];
    assert_eq!(key_set(&table(), &filters), KeySet::Points(points));
    let filters =
        [col("a").eq(lit("x")), col("b").in_list(vec![lit(2i64)], false), col("c").eq(lit(1i64))];
    assert_eq!(key_set(&table(), &filters), KeySet::Points(vec![key("x", 2, 1)]));
}

#[test]
fn bounds_narrow_the_prefix_in_either_order() {
    let [range] = &ranges_of(&[col("a").eq(lit("x")), col("b").gt(lit(2i64))])[..] else {
        unreachable!()
    };
    assert!(range.contains(&key("x", 3, -1)) && range.contains(&key("x", i64::MAX, 0)));
    assert!(!range.contains(&key("x", 2, 9)) && !range.contains(&key("y", 3, 0)));
    let [range] = &ranges_of(&[col("a").between(lit("b"), lit("c"))])[..] else { unreachable!() };
    assert!(range.contains(&key("b", 0, 0)) && range.contains(&key("c", 9, 9)));
    assert!(!range.contains(&key("a", 0, 0)) && !range.contains(&key("ca", 0, 0)));
}

#[test]
fn what_is_not_understood_reads_the_whole_table() {
    for filter in [col("b").eq(lit(1i64)), col("x").gt(lit(1i64)), col("a").eq(lit(1i64))] {
        assert_eq!(ranges_of(&[filter]), [table().range()]);
    }
    assert!(is_useful(&table(), &col("b").lt(lit(1i64))));
    assert!(!is_useful(&table(), &col("x").lt(lit(1i64))));
}
