//! The names of types.

use tables::{Type, kind_name, unbounded};

#[test]
fn names_read_back() {
    for name in [
        "BOOL",
        "STRING(5)",
        "BYTES(MAX)",
        "FLOAT32",
        "NUMERIC",
        "JSON",
        "UUID",
        "ARRAY<INT64>",
        "ARRAY<STRING(36)>",
        "ARRAY<JSON>",
    ] {
        assert_eq!(name.parse::<Type>().expect(name).to_string(), name);
    }
    for name in ["", "STRING", "ARRAY<ARRAY<INT64>>", "ARRAY<>", "ARRAY<INT64", "STRUCT"] {
        assert!(name.parse::<Type>().is_err(), "{name}");
    }
}

#[test]
fn arrays_are_of_one_kind_if_their_elements_are() {
    let array = |name: &str| name.parse::<Type>().expect(name);
    assert!(array("ARRAY<STRING(5)>").same_kind(&array("ARRAY<STRING(MAX)>")));
    assert!(!array("ARRAY<STRING(5)>").same_kind(&array("ARRAY<INT64>")));
    assert_eq!(kind_name(&array("ARRAY<BYTES(5)>")), "ARRAY<BYTES>");
    assert_eq!(unbounded(&array("ARRAY<BYTES(5)>")), array("ARRAY<BYTES(MAX)>"));
}
