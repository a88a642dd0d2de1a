//! Table validation rules and their error messages.

use language::googlesql::parse::parse;
use tables::catalog::{Catalog, Record};
use tables::change::{COLUMNS_MAX, DEPTH_MAX, Draft, KEY_PARTS_MAX};
use tables::{Error, Prefix};
use truetime::Timestamp;

/// Builds a catalog from these table definitions, or returns the error for the first invalid one.
fn catalog(statements: &[&str]) -> Result<Catalog, String> {
    let none = Catalog::default();
    let mut draft = Draft::new(&none, 1);
    let text = |error: Error| error.message().to_owned();
    for statement in statements {
        let change = parse(statement).map_err(text)?.schema_change().expect(statement);
        draft.apply(&change).map_err(text)?;
    }
    let records = draft.finish(Timestamp::MIN).records.into_values().flatten();
    let records: Vec<Record> = records.collect();
    Catalog::in_zone(Prefix::MAIN, Timestamp::MIN, &records, None).map_err(text)
}

fn refusal(statements: &[&str]) -> String {
    catalog(statements).err().unwrap_or_default()
}

const PARENT: &str = "CREATE TABLE p (a INT64 NOT NULL, b STRING(9)) PRIMARY KEY (a, b DESC)";

#[test]
fn each_rule_has_its_refusal() {
    for (statement, message) in [
        ("CREATE TABLE t (a INT64), INTERLEAVE IN PARENT p", "table `t` has no primary key"),
        (
            "CREATE TABLE t (a INT64) PRIMARY KEY (b)",
            "column `b` of the primary key does not exist",
        ),
        (
            "CREATE TABLE t (a INT64) PRIMARY KEY (a, A)",
            "column `A` appears twice in the primary key",
        ),
        ("CREATE TABLE t (a INT64, A BOOL) PRIMARY KEY (a)", "column `A` is declared twice"),
        ("CREATE TABLE P (a INT64) PRIMARY KEY (a)", "table `P` already exists"),
        (
            "CREATE TABLE information_schema (a INT64) PRIMARY KEY (a)",
            "the name `information_schema` is reserved",
        ),
        (
            "CREATE TABLE `a b` (a INT64) PRIMARY KEY (a)",
            "invalid table name `a b`: use letters, digits and underscores, and no digit first",
        ),
        (
            "CREATE TABLE t (a STRING(0)) PRIMARY KEY (a)",
            "the length of column `a` must be from 1 to 2621440, not 0",
        ),
        (
            "CREATE TABLE t (a BYTES(10485761)) PRIMARY KEY (a)",
            "the length of column `a` must be from 1 to 10485760, not 10485761",
        ),
    ] {
        assert_eq!(refusal(&[PARENT, statement]), message, "{statement}");
    }
}

#[test]
fn a_child_key_begins_with_its_parents() {
    let rule = "the primary key of `c` must begin with the primary key of its parent `p`";
    for (columns, key, message) in [
        ("a INT64 NOT NULL", "a", format!("{rule}: column `b` is missing")),
        ("a INT64 NOT NULL, x INT64", "a, x", format!("{rule}: column 2 is `x`, not `b`")),
        (
            "a INT64 NOT NULL, b STRING(8)",
            "a, b DESC",
            format!("{rule}: `b` is STRING(8), but STRING(9) in the parent"),
        ),
        (
            "a INT64 NOT NULL, b STRING(9)",
            "a, b",
            format!("{rule}: `b` is ASC in one table and DESC in the other"),
        ),
        (
            "a INT64, b STRING(9)",
            "a, b DESC",
            format!("{rule}: `a` is NOT NULL in only one of the two tables"),
        ),
        ("a INT64 NOT NULL, B STRING(9), n INT64", "A, b DESC, n", String::new()),
    ] {
        let child =
            format!("CREATE TABLE c ({columns}) PRIMARY KEY ({key}), INTERLEAVE IN PARENT P");
        assert_eq!(refusal(&[PARENT, &child]), message);
    }
    let orphan = "CREATE TABLE c (a INT64) PRIMARY KEY (a), INTERLEAVE IN PARENT q";
    assert_eq!(refusal(&[PARENT, orphan]), "table `q` does not exist");
}

#[test]
fn limits_are_those_published() {
    let columns: Vec<String> = (0..=COLUMNS_MAX).map(|n| format!("c{n} INT64")).collect();
    let wide = format!("CREATE TABLE t ({}) PRIMARY KEY (c0)", columns.join(", "));
    assert_eq!(refusal(&[&wide]), "table `t` has 1025 columns; the limit is 1024");
    let names: Vec<String> = (0..=KEY_PARTS_MAX).map(|n| format!("c{n}")).collect();
    let deep_key =
        format!("CREATE TABLE t ({}) PRIMARY KEY ({})", columns[..20].join(", "), names.join(", "));
    assert_eq!(refusal(&[&deep_key]), "a primary key can have at most 16 columns");
    let chain: Vec<String> = (0..=DEPTH_MAX)
        .map(|depth| {
            let parent = match depth {
                0 => String::new(),
                _ => format!(", INTERLEAVE IN PARENT t{}", depth - 1),
            };
            format!("CREATE TABLE t{depth} (a INT64) PRIMARY KEY (a){parent}")
        })
        .collect();
    let chain: Vec<&str> = chain.iter().map(String::as_str).collect();
    assert_eq!(refusal(&chain), "tables can be interleaved at most 7 levels deep");
    let whole = catalog(&chain[..DEPTH_MAX]).expect("seven are fine");
    assert_eq!(whole.descendants(1).len(), DEPTH_MAX - 1);
}
