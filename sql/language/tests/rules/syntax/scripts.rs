//! A script is split into statements and parts.

use language::syntax::split::*;
use proptest::prelude::*;
use tables::catalog::Dialect;

#[test]
fn a_script_of_postgres_has_its_own_strings_and_comments() {
    let statements = [
        r"SELECT 'a\', E'\';''\';' # 1",
        "SELECT $x$;$$;$x$, a$b$, $1",
        "SELECT /* /* ; */ ; */ \";`\"",
    ];
    let script = statements.join(";\n") + "; -- ;";
    assert_eq!(
        Vec::from_iter(split_in(&script, Dialect::Postgres).iter().map(|one| one.sql)),
        statements
    );
}

fn texts(script: &str) -> Vec<&str> {
    split(script).into_iter().map(|statement| statement.sql).collect()
}

#[test]
fn semicolons_in_texts_names_and_comments_do_not_count() {
    assert_eq!(texts("a; b;"), ["a", "b"]);
    assert_eq!(texts("SELECT ';', \"a;'b\"; c"), ["SELECT ';', \"a;'b\"", "c"]);
    assert_eq!(texts("`a;b`; '''x;'y''';"), ["`a;b`", "'''x;'y'''"]);
    assert_eq!(texts("'it\\';s'; r'\\\\'; b"), ["'it\\';s'", "r'\\\\'", "b"]);
    assert_eq!(texts("r'\\';'; rb\"\\\";\"; b"), ["r'\\';'", "rb\"\\\";\"", "b"]);
    assert_eq!(texts("a -- x;y\n; # z;\n b /* ; */ c"), ["a -- x;y", "# z;\n b /* ; */ c"]);
    assert_eq!(texts("'a''''b;'; ''; `a\\`; c"), ["'a''''b;'", "''", "`a\\`", "c"]);
    assert_eq!(texts(" ; -- nothing\n;"), [""; 0]);
}

#[test]
fn says_where_and_whether_the_last_is_whole() {
    let statements = split("a;\n\n  b 'x;");
    assert_eq!(statements[0], StatementText { sql: "a", offset: 0, line: 1, terminated: true });
    let open = StatementText { sql: "b 'x;", offset: 6, line: 3, terminated: false };
    assert_eq!(statements[1], open);
}

#[test]
fn texts_and_quoted_names_are_found() {
    let sql = r#"SELECT 'a''b', `c` -- 'no'
        , r"\"" /* 'no' */ '''x'''"#;
    let found: Vec<&str> = quoted(sql).into_iter().map(|range| &sql[range]).collect();
    assert_eq!(found, ["'a''b'", "`c`", r#""\"""#, "'''x'''"]);
    assert_eq!(quoted("'open").len(), 1);
}

#[test]
fn a_statement_has_parts() {
    let sql = "SELECT r'a;', `b`.c, 1.5 -- no\n/* x */ FROM é 'open";
    let found: Vec<(&str, PartKind)> =
        parts(sql).into_iter().map(|part| (&sql[part.range], part.kind)).collect();
    use PartKind::{Comment, Number, QuotedName, Sign, String, Word};
    let description = [
        ("SELECT", Word),
        ("r'a;'", String),
        (",", Sign),
        ("`b`", QuotedName),
        (".", Sign),
        ("c", Word),
        (",", Sign),
        ("1", Number),
        (".", Sign),
        ("5", Number),
        ("-- no", Comment),
        ("/* x */", Comment),
        ("FROM", Word),
        ("é", Word),
        ("'open", String),
    ];
    assert_eq!(found, description);
}

proptest! {
    /// Scanning line by line finds the same semicolons as scanning the whole script.
    #[test]
    fn lines_are_scanned_as_the_whole(script in "[a-z;'\"`#/*\\-\\\\ \n]{0,60}") {
        let mut whole = Scanner::default();
        let mut by_line = Scanner::default();
        let mut description = Vec::new();
        let mut found = Vec::new();
        let mut from = 0;
        while let Some(semicolon) = whole.semicolon(&script, from) {
            from = semicolon.at + 1;
            description.push(semicolon);
        }
        let mut start = 0;
        for line in script.split_inclusive('\n') {
            let mut from = 0;
            while let Some(semicolon) = by_line.semicolon(line, from) {
                from = semicolon.at + 1;
                found.push(Semicolon { at: start + semicolon.at, ..semicolon });
            }
            start += line.len();
        }
        prop_assert_eq!(found, description);
        prop_assert_eq!(by_line.is_open(), whole.is_open());
    }

    #[test]
    fn never_panics(script in "[a-z;'\"`#/*\\-\\\\ \n]{0,40}|.{0,40}") {
        for part in parts(&script) {
            prop_assert!(!script[part.range].is_empty());
        }
        for statement in split(&script) {
            prop_assert!(script[statement.offset..].starts_with(statement.sql));
        }
    }
}
