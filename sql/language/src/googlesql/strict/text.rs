//! Checks the spellings that leave no trace in the syntax tree.

use super::{is_listed, limits, refusal, refuse_if};
use crate::googlesql::parse::{Part, PartKind, parts};
use sqlparser::ast::Ident;
use tables::Error;
use tables::Result;

/// The words that are names only between backticks.
const RESERVED: &str = "ALL AND ANY ARRAY AS ASC ASSERT_ROWS_MODIFIED AT BETWEEN BY CASE CAST \
    COLLATE CONTAINS CREATE CROSS CUBE CURRENT DEFAULT DEFINE DESC DISTINCT ELSE END ENUM ESCAPE \
    EXCEPT EXCLUDE EXISTS EXTRACT FALSE FETCH FOLLOWING FOR FROM FULL GROUP GROUPING GROUPS HASH \
    HAVING IF IGNORE IN INNER INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE LIMIT LOOKUP MERGE \
    NATURAL NEW NO NOT NULL NULLS OF ON OR ORDER OUTER OVER PARTITION PRECEDING PROTO RANGE \
    RECURSIVE RESPECT RIGHT ROLLUP ROWS SELECT SET SOME STRUCT TABLESAMPLE THEN TO TREAT TRUE \
    UNBOUNDED UNION UNNEST USING WHEN WHERE WINDOW WITH WITHIN";

/// The text of a statement.
pub(super) struct Text<'t> {
    sql: &'t str,
    /// Its parts, without comments.
    parts: Vec<Part>,
}

impl<'t> Text<'t> {
    pub fn new(sql: &'t str) -> Text<'t> {
        let mut parts = parts(sql);
        parts.retain(|part| part.kind != PartKind::Comment);
        Text { sql, parts }
    }

    fn of(&self, part: &Part) -> &'t str {
        self.sql.get(part.range.clone()).unwrap_or_default()
    }

    /// Whether the parts from `index` on are these words or signs, which spaces separate.
    fn has_at(&self, index: usize, words: &str) -> bool {
        words.split(' ').zip(index..).all(|(word, index)| {
            self.parts.get(index).is_some_and(|part| self.of(part).eq_ignore_ascii_case(word))
        })
    }

    /// Whether the statement has these words or signs in a row.
    pub fn has(&self, words: &str) -> bool {
        (0..self.parts.len()).any(|index| self.has_at(index, words))
    }

    /// Checks the length of any statement, and its literals and signs.
    pub fn check(&self) -> Result<()> {
        limits::STATEMENT_BYTES.check(self.sql.len())?;
        for (index, part) in self.parts.iter().enumerate() {
            let written = self.of(part);
            match part.kind {
                PartKind::Number if !is_number(written) => {
                    let hint = "write only digits, and a space before an alias";
                    return Err(refusal(format!("the number `{written}`"), hint));
                }
                PartKind::String | PartKind::QuotedName => {
                    let hint = "write a backslash before the quote";
                    refuse_if(has_doubled_quote(written), "a doubled quote", hint)?;
                }
                PartKind::Word | PartKind::Sign if written.chars().any(is_foreign_letter) => {
                    let hint = "use ASCII letters, or write an alias between backticks";
                    return Err(refusal(format!("`{written}` in a name without backticks"), hint));
                }
                PartKind::Sign => refuse_if(written == "$", "`$`", "write strings as '…'")?,
                PartKind::Word => self.check_limit(index)?,
                _ => {}
            }
            self.parts.get(index + 1).map_or(Ok(()), |next| self.check_pair(part, next))?;
        }
        Ok(())
    }

    fn check_pair(&self, first: &Part, second: &Part) -> Result<()> {
        use PartKind::{Sign, String, Word};
        let touch = first.range.end == second.range.start;
        let (feature, hint) = match (first.kind, second.kind, self.of(first)) {
            (String, String, _) => ("two strings in a row", "join them with ||"),
            (Word, String, "x" | "X") if touch => ("x'…'", "write b'\\x…' or FROM_HEX('…')"),
            (Word, String, "e" | "E") if touch => ("E'…'", "leave out the E"),
            (Sign, Sign, "=") if self.of(second) == "=" => ("`==`", "write ="),
            _ => return Ok(()),
        };
        Err(refusal(feature, hint))
    }

    fn check_limit(&self, index: usize) -> Result<()> {
        refuse_if(self.has_at(index, "LIMIT ALL"), "LIMIT ALL", "leave it out")?;
        let count = if self.has_at(index, "OFFSET @") { index + 2 } else { index + 1 };
        let is_count = count > index + 1
            || self.parts.get(count).is_some_and(|part| part.kind == PartKind::Number);
        let is_swapped =
            is_count && self.has_at(index, "OFFSET") && self.has_at(count + 1, "LIMIT");
        // A graph query has this order.
        let is_swapped = is_swapped && !self.has("GRAPH") && !self.has("GRAPH_TABLE");
        refuse_if(is_swapped, "OFFSET before LIMIT", "write LIMIT … OFFSET …")
    }

    /// Refuses a reserved word without backticks, for a name that the syntax tree stores unquoted.
    pub fn check_name(&self, name: &str) -> Result<()> {
        let first = name.split('.').next().unwrap_or(name);
        if is_listed(RESERVED, first) && !self.has(&format!("`{first}`")) {
            return Err(reserved(first));
        }
        Ok(())
    }

    /// Refuses `CASCADE` or `RESTRICT` after the name that a statement drops.
    pub fn check_drop(&self, name: &str) -> Result<()> {
        let is_option = |word: &&str| is_listed("CASCADE RESTRICT", word.trim_matches('`'));
        let count = self.parts.iter().map(|part| self.of(part)).filter(is_option).count();
        let has_option = count > name.split('.').filter(is_option).count();
        refuse_if(has_option, "CASCADE or RESTRICT after DROP", "leave it out")
    }

    /// Checks the order of the clauses in `CREATE TABLE` and `ALTER TABLE`. `depth` is the number of
    /// parentheses around a column.
    pub fn check_clauses(&self, depth: usize) -> Result<()> {
        const ORDER: [&[&str]; 4] = [
            &["NOT NULL"],
            &["DEFAULT (", "AS (", "GENERATED BY", "AUTO_INCREMENT"],
            &["PRIMARY KEY"],
            &["OPTIONS ("],
        ];
        let mut open = 0_usize;
        let mut last = None;
        for (index, part) in self.parts.iter().enumerate() {
            match self.of(part) {
                "(" => open += 1,
                ")" => open = open.saturating_sub(1),
                "," if open == depth => last = None,
                _ => {}
            }
            let begins = |all: &&[&str]| all.iter().any(|words| self.has_at(index, words));
            if let Some(rank) = ORDER.iter().position(begins).filter(|_| open == depth) {
                let hint = "write NOT NULL, then DEFAULT or AS, then PRIMARY KEY, then OPTIONS";
                refuse_if(last >= Some(rank), "this order of a column's clauses", hint)?;
                last = Some(rank);
            }
        }
        let hint = "write INTERLEAVE IN PARENT first";
        refuse_if(self.has("DAY ) ) , INTERLEAVE"), "this order of a table's clauses", hint)
    }
}

/// Whether a string or a name has its own quote inside, without a backslash before it.
fn has_doubled_quote(written: &str) -> bool {
    let quoted = written.trim_start_matches(|char: char| char.is_ascii_alphabetic()).as_bytes();
    let [quote, inside @ .., _] = quoted else { return false };
    if inside.starts_with(&[*quote; 2]) {
        return false; // triple quotes
    }
    let mut bytes = inside.iter();
    while let Some(byte) = bytes.next() {
        if byte == quote {
            return true;
        }
        if *byte == b'\\' {
            bytes.next();
        }
    }
    false
}

fn is_foreign_letter(char: char) -> bool {
    !char.is_ascii() && !char.is_whitespace()
}

fn is_number(written: &str) -> bool {
    let digits = written.trim_start_matches(|char: char| char.is_ascii_digit());
    match digits.split_at_checked(1) {
        Some(("e" | "E", rest)) => rest.bytes().all(|byte| byte.is_ascii_digit()),
        Some(("x" | "X", rest)) => written.starts_with('0') && !rest.is_empty(),
        _ => digits.is_empty(),
    }
}

/// Checks a name that is not preceded by a period.
pub(super) fn check_ident(name: &Ident) -> Result<()> {
    let error = match name.quote_style {
        None if is_listed(RESERVED, &name.value) => reserved(&name.value),
        None | Some('`') => return Ok(()),
        Some(_) => refusal("a string as a name", format!("write `{}`", name.value)),
    };
    Err(error.at(crate::googlesql::parse::position(name.span)))
}

fn reserved(word: &str) -> Error {
    refusal(
        format!("the reserved word {} as a name", word.to_uppercase()),
        format!("write `{word}`"),
    )
}

/// Checks the text of a schema change in a request of the Cloud Spanner API. Tools that read
/// scripts remove semicolons before they send a statement.
///
/// # Errors
/// `NotInCloudSpanner`.
pub fn check_request(sql: &str) -> Result<()> {
    for part in parts(sql) {
        let is_end = sql.get(part.range) == Some(";");
        refuse_if(is_end, "a semicolon after a schema change", "remove it from the request")?;
    }
    Ok(())
}
