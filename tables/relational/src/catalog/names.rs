//! Quotes names for use in SQL statements.

use std::borrow::Cow;

/// GoogleSQL's reserved words, and the words that begin a constraint in `CREATE TABLE`.
const RESERVED: &str = "\
    ALL AND ANY ARRAY AS ASC ASSERT_ROWS_MODIFIED AT BETWEEN BY CASE CAST CHECK COLLATE CONSTRAINT \
    CONTAINS CREATE CROSS CUBE CURRENT DEFAULT DEFINE DESC DISTINCT ELSE END ENUM ESCAPE EXCEPT \
    EXCLUDE EXISTS EXTRACT FALSE FETCH FOLLOWING FOR FOREIGN FROM FULL GROUP GROUPING GROUPS HASH \
    HAVING IF IGNORE IN INNER INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE LIMIT LOOKUP MERGE \
    NATURAL NEW NO NOT NULL NULLS OF ON OR ORDER OUTER OVER PARTITION PRECEDING PRIMARY PROTO RANGE \
    RECURSIVE RESPECT RIGHT ROLLUP ROWS SELECT SET SOME STRUCT TABLESAMPLE THEN TO TREAT TRUE \
    UNBOUNDED UNION UNIQUE UNNEST USING WHEN WHERE WINDOW WITH WITHIN";

/// Formats a name for use in a statement, adding backquotes if it is a reserved word.
pub fn quoted_name(name: &str) -> Cow<'_, str> {
    if let Some((schema, name)) = name.split_once('.') {
        return format!("{}.{}", quoted_name(schema), quoted_name(name)).into();
    }
    if RESERVED.split(' ').any(|word| word.eq_ignore_ascii_case(name)) {
        format!("`{name}`").into()
    } else {
        name.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reserved_words_need_quotes() {
        let names = ["Order", "orders", "check", "date", "GROUPS", "sales.order"];
        let quoted = names.map(|name| quoted_name(name).into_owned());
        assert_eq!(quoted, ["`Order`", "orders", "`check`", "date", "`GROUPS`", "sales.`order`"]);
    }
}
