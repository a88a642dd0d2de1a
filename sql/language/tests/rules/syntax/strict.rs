//! Strict mode's limits and names of functions.

use language::googlesql::strict::check;
use language::googlesql::strict::{REPLACEMENTS, check_name};
use scalar::declarations;
use tables::Code;

#[test]
fn each_limit_accepts_its_maximum_and_no_more() {
    // The start of a statement, a part that it repeats, its end, and the most repetitions.
    let cases = [
        ("SELECT '", "x", "'", (1 << 20) - 9),
        ("SELECT 1 IN (0", ", @p", ")", 950),
        ("SELECT 1 IN (0", ", -1", ")", 9_999),
        ("SELECT FALSE", " OR a = 1", "", 999),
        ("SELECT a", " + a", "", 75),
        ("SELECT 1 FROM t, UNNEST([1])", " CROSS JOIN t", "", 20),
        ("SELECT 1", " UNION ALL SELECT 1", "", 199),
        ("SELECT 1 FROM t GROUP BY a", ", a", "", 999),
        ("SELECT STRUCT(1", ", 1", ")", 999),
    ];
    for (start, part, end, max) in cases {
        let verdict = |count| {
            check(
                &format!("{start}{}{end}", part.repeat(count)),
                &tables::catalog::Catalog::default(),
            )
        };
        assert_eq!(verdict(max).map_err(|error| error.code()), Ok(()), "{part}");
        assert_eq!(verdict(max + 1).map_err(|error| error.code()), Err(Code::Limit), "{part}");
    }
}

#[test]
fn no_legacy_alias_is_accepted() {
    assert!(check_name("AVG").is_ok());
    let aliases = declarations::all().flat_map(|declaration| declaration.legacy_aliases);
    assert_eq!(aliases.copied().find(|alias| check_name(alias).is_ok()), None);
}

#[test]
fn no_accepted_function_has_a_replacement() {
    let names = REPLACEMENTS.iter().flat_map(|(names, _)| names.split(' '));
    assert_eq!(names.filter(|name| check_name(name).is_ok()).collect::<Vec<_>>(), [""; 0]);
}
