//! A printed value reads back.

use engine::{Inputs, Plan, Settings};
use language::bind::{self, Environment, Parameters};
use language::googlesql::parse::hints::StatementHints;
use language::googlesql::parse::{Literal, generated};
use proptest::prelude::*;
use scalar::Type;
use std::sync::Arc;
use tables::Value;
use tables::catalog::Catalog;

/// Computes a literal as `INSERT` does for a column of the type `of`.
fn read(literal: &str, wanted: Type) -> Value {
    let environment = Environment {
        postgres: None,
        catalog: &Catalog::default(),
        zone: None,
        parameters: &Parameters::default(),
        hints: &StatementHints::default(),
        system: bind::no_system_tables,
        steps: &[],
        files: None,
        quotes: None,
    };
    let rows = [vec![generated(literal).expect(literal)]];
    let bound = bind::values(environment, &rows, &[bind::Receiver::of(wanted)]).expect(literal);
    let plan = Arc::new(Plan::new(bound.tree, Settings::default()).expect(literal));
    plan.evaluate(Inputs::default()).expect(literal)[0][0].clone()
}

fn values() -> impl Strategy<Value = Value> {
    let float = prop_oneof![any::<f64>(), any::<i64>().prop_map(|int| int as f64)];
    let edges = [f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -0.0, f64::MAX, 5e-324, 1e16];
    let marks = r#"[a'"`\\:{}%;#\-/*\r\n\t\x00\x7f\u{85}é\u{feff}\u{2028}😀 ]{0,12}"#;
    prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::Bool),
        prop_oneof![any::<i64>(), Just(i64::MIN), Just(i64::MAX)].prop_map(Value::Int64),
        prop_oneof![float, proptest::sample::select(edges.to_vec())].prop_map(Value::Float64),
        prop_oneof![any::<String>(), marks].prop_map(Value::String),
        any::<Vec<u8>>().prop_map(Value::Bytes),
        marks.prop_map(|text| Value::Bytes(text.into())),
        (-719_162..2_932_896).prop_map(Value::Date),
        (-62_135_596_800_000_000_i64..253_402_300_800_000_000).prop_map(Value::from_micros),
    ]
}

proptest! {
    #[test]
    fn literals_read_back(value in values()) {
        let literal = Literal(&value).to_string();
        prop_assert!(!literal.contains(char::is_control), "{literal:?}");
        prop_assert!(!literal.contains(":{"), "{literal}");
        let wanted = value.type_of().as_ref().map_or(Type::String, Type::from);
        prop_assert_eq!(read(&literal, wanted), value);
    }
}
