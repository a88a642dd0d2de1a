//! Tests for formatting and parsing values, and for converting them to other types.

use super::json::{Json, Numbers};
use super::text::MICROS;
use super::*;
use proptest::prelude::*;

fn text(value: &str, expected: Type) -> String {
    match Value::parse(value, &expected) {
        Ok(value) => value.to_string(),
        Err(error) => error.message().to_owned(),
    }
}

#[test]
fn reads_strictly_and_prints_as_documented() {
    assert_eq!(text("abc", Type::Int64), "cannot read 'abc' as INT64");
    assert_eq!(
        text("9223372036854775808", Type::Int64),
        "cannot read '9223372036854775808' as INT64"
    );
    assert_eq!(text("TRUE", Type::Bool), "true");
    assert_eq!(text("1", Type::Bool), "cannot read '1' as BOOL");
    assert_eq!(text("1.0", Type::Float64), "1");
    assert_eq!(text("1e300", Type::Float64), "1e300");
    assert_eq!(text("1e400", Type::Float64), "cannot read '1e400' as FLOAT64");
    assert_eq!(text("inf", Type::Float64), "inf");
    assert_eq!(text("0.1", Type::Float32), "0.1");
    assert_eq!(text("1e39", Type::Float32), "cannot read '1e39' as FLOAT32");
    assert_eq!(text("héllo", Type::String(Some(5))), "héllo");
    assert_eq!(
        text("hello!", Type::String(Some(5))),
        "a value of 6 characters is too long for STRING(5)"
    );
    assert_eq!(text("2013-02-29", Type::Date), "cannot read '2013-02-29' as DATE");
    assert_eq!(text("2013-1-5", Type::Date), "2013-01-05");
    assert_eq!(text("b'a\\x00\\''", Type::Bytes(None)), "b'a\\x00\\''");
    assert_eq!(text("b'\\a\\b\\f\\v'", Type::Bytes(None)), "b'\\x07\\x08\\x0c\\x0b'");
    let at = "2014-10-02T15:01:23.045123Z";
    assert_eq!(text(at, Type::Timestamp), at);
    assert_eq!(
        text("2014-10-02 15:01:23.045123+02:00", Type::Timestamp),
        "2014-10-02T13:01:23.045123Z"
    );
    assert_eq!(text("2014-10-02", Type::Timestamp), "2014-10-02T00:00:00.000000Z");
    assert_eq!(
        text("2014-10-02 25:00", Type::Timestamp),
        "cannot read '2014-10-02 25:00' as TIMESTAMP"
    );
    assert!(Value::parse("2014-10-02T15:01:23.0451234Z", &Type::Timestamp).is_err());
    // The year range 1 to 9999 is checked after converting to UTC.
    for (at, expected) in [
        ("0001-01-01 00:00-01", "0001-01-01T01:00:00.000000Z"),
        ("0001-01-01 00:00+14", "cannot read '0001-01-01 00:00+14' as TIMESTAMP"),
        ("9999-12-31 23:59+01", "9999-12-31T22:59:00.000000Z"),
        ("9999-12-31 23:59-01", "cannot read '9999-12-31 23:59-01' as TIMESTAMP"),
    ] {
        assert_eq!(text(at, Type::Timestamp), expected);
    }
    let cut = timestamp_from_text("2014-10-02T15:01:23.045123456Z").expect("reads");
    assert_eq!(timestamp_text(cut), at);
}

#[test]
fn numbers_documents_and_uuids_have_one_text() {
    assert_eq!(text("012.50", Type::Numeric), "12.5");
    let error = Value::parse("0.0000000001", &Type::Numeric).expect_err("ten digits");
    assert_eq!(error.message(), "cannot read '0.0000000001' as NUMERIC");
    assert!(error.hint().expect("a hint").contains("9 digits"));
    assert_eq!(text("{\"b\": 1, \"a\": [ ]}", Type::Json), "{\"a\":[],\"b\":1}");
    let error = Value::parse("{a: 1}", &Type::Json).expect_err("no quotes");
    assert_eq!(error.hint(), Some("expected a name in double quotes at character 2"));
    let uuid = "f47ac10b-58cc-4372-a567-0e02b2c3d479";
    for written in
        [uuid, &uuid.to_uppercase(), &uuid.replace('-', ""), "f4-7ac10b58cc4372a5670e02b2c3d479"]
    {
        assert_eq!(text(written, Type::Uuid), uuid);
    }
    for wrong in
        ["", "f47ac10b", &format!("-{uuid}"), &uuid.replace('-', "--"), &uuid.replace('f', "g")]
    {
        assert!(Value::parse(wrong, &Type::Uuid).is_err(), "{wrong}");
    }
}

#[test]
fn structs_keep_the_order_of_their_fields() {
    let fields = ["b", "a", ""].map(|name| Field::new(name, Type::Int64)).into();
    let of = |values: [Value; 3]| Value::from(Struct { fields, values: values.into() });
    let array = Value::Array(vec![of([1.into(), Value::Null, Value::Numeric(1)]), Value::Null]);
    assert_eq!(array.to_string(), r#"[{"b":1,"a":null,"":"0.000000001"},null]"#);
    assert_eq!(Json::from(&array).to_string(), r#"[{"":"0.000000001","a":null,"b":1},null]"#);
    let kind = Type::Array(Element::Struct);
    assert_eq!((array.type_of(), kind_name(&kind)), (Some(kind), "ARRAY<STRUCT>".into()));
    let error = array.clone().coerce(&Type::Json).expect_err("no column can store it");
    assert_eq!(error.message(), "a value of type ARRAY<STRUCT> cannot be stored as JSON");
    let stored = crate::encoding::row::encode([(1, &array)].into_iter());
    assert_eq!(stored.expect_err("as before").message(), "a column cannot contain a STRUCT");
}

#[test]
fn arrays_are_written_as_json() {
    let array = |name: &str| name.parse::<Type>().expect(name);
    for (of, written, printed) in [
        ("ARRAY<INT64>", "[ 1, null, -5 ]", "[1,null,-5]"),
        ("ARRAY<FLOAT64>", "[1.50, \"NaN\", 3]", "[1.5,\"NaN\",3.0]"),
        (
            "ARRAY<NUMERIC>",
            "[1.10, \"99999999999999999999999999999.999999999\"]",
            "[\"1.1\",\"99999999999999999999999999999.999999999\"]",
        ),
        ("ARRAY<STRING(3)>", "[\"a\\\"b\", \"\"]", "[\"a\\\"b\",\"\"]"),
        ("ARRAY<BOOL>", "[true]", "[true]"),
        ("ARRAY<DATE>", "[\"2013-1-5\"]", "[\"2013-01-05\"]"),
        ("ARRAY<BYTES(MAX)>", "[\"b'a'\"]", "[\"b'a'\"]"),
        (
            "ARRAY<JSON>",
            "[{\"b\":1, \"a\":2}, \"\\\"x\\\"\", \"null\", null, 5]",
            "[{\"a\":2,\"b\":1},\"\\\"x\\\"\",\"null\",null,5]",
        ),
        ("ARRAY<INT64>", "[]", "[]"),
        ("ARRAY<INT64>", "[1.5]", "cannot read '1.5' as INT64"),
        ("ARRAY<INT64>", "[[1]]", "cannot read '[1]' as INT64"),
        ("ARRAY<INT64>", "1", "cannot read '1' as ARRAY<INT64>"),
        ("ARRAY<STRING(3)>", "[1]", "cannot read '1' as STRING"),
        ("ARRAY<STRING(3)>", "[\"abcd\"]", "a value of 4 characters is too long for STRING(3)"),
    ] {
        assert_eq!(text(written, array(of)), printed, "{written}");
    }
}

#[test]
fn coerces_what_the_rules_allow() {
    assert_eq!(Value::Int64(2).coerce(&Type::Float64), Ok(Value::Float64(2.0)));
    assert_eq!(Value::Int64(2).coerce(&Type::Float32), Ok(Value::Float32(2.0)));
    assert_eq!(Value::Int64(-2).coerce(&Type::Numeric), Ok(Value::Numeric(-2_000_000_000)));
    assert_eq!(Value::from("1970-01-02").coerce(&Type::Date), Ok(Value::Date(1)));
    let uuid = "00000000-0000-0000-0000-000000000001";
    assert_eq!(
        Value::from(uuid).coerce(&Type::Uuid).map(|value| value.to_string()),
        Ok(uuid.into())
    );
    assert!(Value::from("1").coerce(&Type::Int64).is_err());
    assert!(Value::from("{}").coerce(&Type::Json).is_err());
    assert!(Value::Float64(1.0).coerce(&Type::Int64).is_err());
    assert!(Value::Float64(1.0).coerce(&Type::Numeric).is_err());
    assert_eq!(Value::Null.coerce(&Type::Int64), Ok(Value::Null));
}

#[test]
fn the_elements_of_arrays_are_coerced_and_checked() {
    let days = Type::Array(Element::Date);
    let array = |values: &[Value]| Value::Array(values.to_vec());
    let coerced = array(&["1970-01-02".into(), Value::Null]).coerce(&days);
    assert_eq!(coerced, Ok(array(&[Value::Date(1), Value::Null])));
    assert_eq!(array(&[]).coerce(&days), Ok(array(&[])));
    let error = |values: &[Value], expected| {
        array(values).coerce(&expected).expect_err("refused").message().to_owned()
    };
    let short = Type::Array(Element::String(Some(2)));
    assert_eq!(error(&["abc".into()], short), "a value of 3 characters is too long for STRING(2)");
    assert_eq!(error(&[1.into()], short), "a value of type INT64 cannot be stored as STRING");
    assert_eq!(
        error(&["a".into()], Type::Int64),
        "a value of type ARRAY<STRING> cannot be stored as INT64"
    );
    assert!(array(&[array(&[])]).coerce(&Type::Array(Element::Int64)).is_err());
}

/// A non-NULL value of any type other than ARRAY and STRUCT.
pub(crate) fn scalars() -> impl Strategy<Value = Value> {
    let documents = prop_oneof![
        any::<String>().prop_map(Json::String),
        Just(Json::Null),
        any::<i64>().prop_map(|int| Json::Array(vec![Json::Number(int.to_string())])),
    ];
    prop_oneof![
        any::<bool>().prop_map(Value::Bool),
        any::<i64>().prop_map(Value::Int64),
        any::<f64>().prop_map(Value::Float64),
        any::<String>().prop_map(Value::String),
        any::<Vec<u8>>().prop_map(Value::Bytes),
        (-719_162i32..2_932_896).prop_map(Value::Date),
        MICROS.prop_map(Value::from_micros),
        any::<f32>().prop_map(Value::Float32),
        (-numeric::MAX..=numeric::MAX).prop_map(Value::Numeric),
        documents.prop_map(|json| Value::Json(json.to_string())),
        any::<[u8; 16]>().prop_map(Value::Uuid),
    ]
}

/// A value of any type.
pub(crate) fn values() -> impl Strategy<Value = Value> {
    let array = scalars().prop_flat_map(|first| {
        // All elements must have the same type, so each is a copy of one value, or NULL.
        let element = prop_oneof![Just(first), Just(Value::Null)];
        proptest::collection::vec(element, 0..4).prop_map(Value::Array)
    });
    prop_oneof![3 => scalars(), 1 => array]
}

proptest! {
    #[test]
    fn text_reads_back(value in values()) {
        let expected = value.type_of().expect("not NULL");
        prop_assert_eq!(Value::parse(&value.to_string(), &expected), Ok(value.clone()));
        prop_assert_eq!(value.clone().coerce(&expected), Ok(value));
    }

    #[test]
    fn arrays_are_valid_json(value in scalars()) {
        let text = Value::Array(vec![value]).to_string();
        prop_assert!(Json::parse(&text, Numbers::AsWritten).is_ok(), "{}", text);
    }
}
