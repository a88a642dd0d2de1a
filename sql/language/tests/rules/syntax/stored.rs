//! Stored texts keep working although they have a clause that the binder refuses.

use language::googlesql::parse::parse;
use language::syntax::Ast;
use language::syntax::stored::remove_dropped;
use tables::catalog::Dialect;

#[test]
fn a_stored_query_loses_only_the_dropped_clauses() {
    for (stored, read) in [
        ("SELECT 1 FROM t WITH (UPDLOCK) FOR XML AUTO", "SELECT 1 FROM t"),
        ("SELECT a FROM (SELECT 1) AS t (a STRING)", "SELECT a FROM (SELECT 1) AS t (a)"),
        ("SELECT SUM(DISTINCT ABS(DISTINCT a))", "SELECT SUM(DISTINCT ABS(a))"),
        (
            "WITH w (a STRING) AS (SELECT 1) SELECT a FROM w",
            "WITH w (a) AS (SELECT 1) SELECT a FROM w",
        ),
        ("SELECT COUNT_IF(DISTINCT a)", "SELECT COUNT_IF(DISTINCT a)"),
        ("SELECT GROUPING(a) FILTER (WHERE b)", "SELECT GROUPING(a)"),
        ("SELECT RANK() WITHIN GROUP (ORDER BY a) OVER ()", "SELECT RANK() OVER ()"),
        ("SELECT ABS(a) FILTER (WHERE b)", "SELECT ABS(a) FILTER (WHERE b)"),
    ] {
        let Ok(Ast::Query(mut query)) = parse(stored) else { panic!("{stored}") };
        remove_dropped(&mut query, Dialect::GoogleSql);
        assert_eq!(query.to_string(), read);
    }
}
