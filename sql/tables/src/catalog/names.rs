//! Compares names, and quotes them for use in SQL statements.

use super::Dialect;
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

pub(super) fn is_reserved(name: &str) -> bool {
    RESERVED.split(' ').any(|word| word.eq_ignore_ascii_case(name))
}

/// [`Dialect::quoted`] for GoogleSQL.
pub fn quoted_name(name: &str) -> Cow<'_, str> {
    Dialect::GoogleSql.quoted(name).into()
}

impl Dialect {
    /// Whether two names mean the same. GoogleSQL ignores letter case. PostgreSQL's parser has folded
    /// the names without quotes.
    pub fn same_name(self, left: &str, right: &str) -> bool {
        match self {
            Dialect::Postgres => left == right,
            Dialect::GoogleSql if left.is_ascii() && right.is_ascii() => {
                left.eq_ignore_ascii_case(right)
            }
            Dialect::GoogleSql => left.to_lowercase() == right.to_lowercase(),
        }
    }
}

/// The key of a name in the catalog's maps.
pub(super) fn lower_case(name: &str) -> Cow<'_, str> {
    let is_lower = name.bytes().all(|byte| byte.is_ascii() && !byte.is_ascii_uppercase());
    if is_lower { name.into() } else { name.to_lowercase().into() }
}

/// The comparison by which no two names of a catalog may be the same, in either dialect (G12). It
/// agrees with the catalog's maps, whose keys are in lower case.
pub(crate) trait SameName {
    /// Whether two names differ at most in letter case.
    fn is_same_name(&self, other: &str) -> bool;
}

impl SameName for str {
    fn is_same_name(&self, other: &str) -> bool {
        Dialect::GoogleSql.same_name(self, other)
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
