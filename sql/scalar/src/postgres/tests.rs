//! No bytes make a decoder panic, and what it accepts returns through both formats.

use super::{binary, text, type_of};
use crate::{Context, Datum, Type, Zone};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

/// The OID of a type, and a valid text.
const SAMPLES: &[(u32, &str)] = &[
    (16, "true"),
    (17, r"\x00ff"),
    (17, r"a\001\\"),
    (21, "-32768"),
    (20, "9223372036854775807"),
    (700, "1.5e-38"),
    (701, "-Infinity"),
    (1042, "é "),
    (1082, "March 1, 2026"),
    (1083, "11:59:59.999999 pm"),
    (1114, "9999-12-31T23:59:59.5"),
    (1184, "0001-01-02 03:04:05+05:30"),
    (1184, "20260329 023000 Europe/Berlin"),
    (1186, "1 year -2 mons 3.5 days 04:05:06.7 ago"),
    (1186, "P1Y2M3DT4H5M6.7S"),
    (1700, "-12345.678900e3"),
    (2950, "{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}"),
    (114, r#"{"a": [1e2, "\ud83d\ude00"], "a": null}"#),
    (3802, r#"{"b": [1.50, "\u00e9"], "a": {}}"#),
    (1009, r#"{a,"b \" c",NULL}"#),
    (1231, "{1.0,NaN}"),
    (1187, r#"{"1 day"}"#),
];

/// A place, the bytes to remove there, and those to insert.
type Edit = (Index, usize, Vec<u8>);

fn edits() -> impl Strategy<Value = Vec<Edit>> {
    let byte = prop_oneof![any::<u8>(), select(&b"0199999-+.:e {}\",\\\x00\x7f\xff"[..])];
    vec((any::<Index>(), 0..3_usize, vec(byte, 0..4)), 0..4)
}

fn edited(mut bytes: Vec<u8>, edits: &[Edit]) -> Vec<u8> {
    for (place, removed, inserted) in edits {
        let at = place.index(bytes.len() + 1);
        bytes.splice(at..bytes.len().min(at + removed), inserted.iter().copied());
    }
    bytes
}

fn encoded(value: &Datum, of: &Type) -> Vec<u8> {
    let mut bytes = Vec::new();
    binary::write_sized(&mut bytes, value, of).expect("it has a binary format");
    bytes.split_off(4)
}

fn check_returns(value: &Datum, of: &Type, context: &Context<'_>) {
    let shown = text::show(value, of, None).expect("it has a text");
    let again = [text::read(&shown, of, context), binary::read(&encoded(value, of), of, context)];
    for read in again {
        assert_eq!(
            read.and_then(|value| text::show(&value, of, None)).as_ref(),
            Ok(&shown),
            "{of}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: ProptestConfig::default().cases * 20,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn damaged_values_are_refused_or_return((oid, sample) in select(SAMPLES), edits in edits()) {
        let (of, zone) = (type_of(oid).expect("a type"), Zone::of_setting("America/Los_Angeles"));
        let context = Context::new(zone.as_ref(), 0, 0);
        let valid = text::read(sample, &of, &context).expect(sample);
        let damaged = edited(sample.into(), &edits);
        let from_text = binary::utf8(&damaged).and_then(|text| text::read(text, &of, &context));
        let from_bytes = binary::read(&edited(encoded(&valid, &of), &edits), &of, &context);
        for value in from_text.iter().chain(&from_bytes) {
            check_returns(value, &of, &context);
        }
    }
}
