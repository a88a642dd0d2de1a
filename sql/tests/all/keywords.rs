//! Keywords that are not reserved, as names in statements.

use language::googlesql::parse::parse;
use language::syntax::{Ast, Dml, SchemaCommand};
use sqlparser::keywords::ALL_KEYWORDS;
use std::collections::BTreeMap;

/// GoogleSQL's reserved words.
const RESERVED: &str = "ALL AND ANY ARRAY AS ASC ASSERT_ROWS_MODIFIED AT BETWEEN BY CASE CAST \
    COLLATE CONTAINS CREATE CROSS CUBE CURRENT DEFAULT DEFINE DESC DISTINCT ELSE END ENUM ESCAPE \
    EXCEPT EXCLUDE EXISTS EXTRACT FALSE FETCH FOLLOWING FOR FROM FULL GRAPH_TABLE GROUP GROUPING \
    GROUPS HASH HAVING IF IGNORE IN INNER INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE LIMIT \
    LOOKUP MERGE NATURAL NEW NO NOT NULL NULLS OF ON OR ORDER OUTER OVER PARTITION PRECEDING PROTO \
    RANGE RECURSIVE RESPECT RIGHT ROLLUP ROWS SELECT SET SOME STRUCT TABLESAMPLE THEN TO TREAT \
    TRUE UNBOUNDED UNION UNNEST USING WHEN WHERE WINDOW WITH WITHIN";

/// Functions that need no parentheses. Columns with these names must be quoted, or qualified with
/// their table.
const CALLS: [&str; 3] = ["CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"];

fn tree_text(statement: Ast) -> String {
    match statement {
        Ast::Query(query) => format!("{query:?}"),
        Ast::Dml(Dml::Insert(insert), _) => format!("{insert:?}"),
        Ast::Dml(Dml::Update(update), _) => format!("{update:?}"),
        Ast::Schema(SchemaCommand::Change(change)) => format!("{change:?}"),
        _ => "another kind of statement".into(),
    }
}

#[test]
fn words_that_are_not_reserved_parse_as_names() {
    let statements = [
        "SELECT ?, ?.?, 1 ? FROM ? ? WHERE ? = 1 ORDER BY ?",
        "CREATE TABLE ? (? INT64) PRIMARY KEY (?)",
        "INSERT ? (?) VALUES (1)",
        "UPDATE ? ? SET ? = ? WHERE ?",
    ];
    let reserved: Vec<&str> = RESERVED.split_whitespace().chain(CALLS).collect();
    let words = ALL_KEYWORDS.iter().filter(|word| !reserved.contains(*word) && !word.contains('-'));
    let words: Vec<String> = words.map(|word| word.to_lowercase()).collect();
    let mut wrong = Vec::new();
    for statement in statements {
        let tree = |name: &str| parse(&statement.replace('?', name)).map(tree_text);
        // A keyword used as a name must produce the same syntax tree as an ordinary name. The
        // ordinary name is chosen to have the same length, so that the positions match too.
        let mut plain_trees = BTreeMap::new();
        let mut is_wrong = |word: &str| {
            let plain = "z".repeat(word.len());
            let expected =
                plain_trees.entry(word.len()).or_insert_with(|| tree(&plain).expect("valid"));
            tree(word).ok() != Some(expected.replace(&format!("{plain:?}"), &format!("{word:?}")))
        };
        let failed: Vec<&String> = words.iter().filter(|word| is_wrong(word)).collect();
        if !failed.is_empty() {
            wrong.push(format!("{statement}: {failed:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
