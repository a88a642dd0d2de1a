//! Hints for the spellings of other databases: each names the spelling that works here.

use crate::syntax::split::{Part, PartKind, parts};
use tables::{Error, Position, nearest};

/// The hint for a statement that resembles none.
pub const STATEMENTS: &str = "the shell's \\h lists the statements, and so does the SQL reference";

/// The first words of all statements, for typos.
const FIRST_WORDS: &str = "ABORT ALTER ANALYZE BEGIN CANCEL COMMIT CREATE DELETE DESCRIBE DROP \
    EXPLAIN GRANT GRAPH INSERT MOVE PARTITIONED RELEASE RESET REVOKE ROLLBACK RUN SAVEPOINT SELECT SET \
    SHOW START TRUNCATE UPDATE USE WITH";

/// The hint for a query that names a file.
pub const FROM_FILE: &str = "only a query or a change in meridian sql reads a file, as in \
    FROM 'sales.csv'; meridian import --create makes a table of it";

/// The first words of a statement, words at the place of its error, and a hint. `*` is any part,
/// and `'` any string.
#[rustfmt::skip]
const SPELLINGS: &[(&str, &str, &str)] = &[
    ("", "AS OF", "write SET READ_ONLY_STALENESS = 'EXACT_STALENESS 1s' before the query"),
    ("", "INTERVAL '", "add a unit: INTERVAL '1 day' or INTERVAL 1 DAY"),
    ("", "GRAPH_TABLE", GRAPHS),
    ("", "/ /", "write DIV(a, b) for a whole quotient"),
    ("", "( MODEL *", "models are not supported"),
    ("BEGIN", "ISOLATION LEVEL *", "the levels are SERIALIZABLE, which is the default, and REPEATABLE READ"),
    ("BEGIN", "RO *", "write SET READ_ONLY_STALENESS = 'EXACT_STALENESS 60s' before BEGIN RO"),
    ("CLOSE", "", "write COMMIT"),
    ("COMMENT", "", "the schema stores no comments; write -- and a comment in your script"),
    ("COPY", "", "only meridian sql runs COPY in GoogleSQL, because it has the files"),
    ("CREATE TEMP", "CREATE TEMP", TEMPORARY),
    ("CREATE TEMPORARY", "CREATE TEMPORARY", TEMPORARY),
    ("CREATE TABLE", "WITH NO DATA", "write LIMIT 0"),
    ("DESCRIBE SELECT", "", "write SELECT … LIMIT 0 for the columns, or EXPLAIN SELECT … for the plan"),
    ("EXPLAIN (", "", "write EXPLAIN or EXPLAIN ANALYZE, without parentheses"),
    ("MATCH", "", GRAPHS),
    ("MERGE", "", UPSERT),
    ("PIVOT", "", "write SELECT * FROM name PIVOT (SUM(amount) FOR year IN (2023, 2024))"),
    ("UNPIVOT", "", "write SELECT * FROM name UNPIVOT (amount FOR month IN (jan, feb))"),
    ("REPLACE", "", UPSERT),
    ("UPSERT", "", UPSERT),
    ("SET TIME ZONE", "", TIME_ZONE),
    ("SET TIMEZONE", "", TIME_ZONE),
    ("SUMMARIZE", "", "write \\summarize NAME at the prompt"),
    ("TRUNCATE", "", "write TRUNCATE TABLE name for each table, without options"),
    ("VACUUM", "", "old versions are removed in the background; meridian admin compact frees their space now"),
];

const GRAPHS: &str =
    "write GRAPH name MATCH … RETURN …, or FROM GRAPH_TABLE(name MATCH … RETURN …)";
const TEMPORARY: &str = "only a table or a view can be temporary";
const TIME_ZONE: &str = "write the zone in the query, as in DATE(time, 'Europe/Paris'); \
    before the first table, ALTER DATABASE SET OPTIONS (default_time_zone = 'Europe/Paris')";
const UPSERT: &str = "write INSERT OR UPDATE INTO …, or INSERT … ON CONFLICT (key) DO UPDATE SET …";

/// The first words of a statement, their spelling here, an ending, and what the result means.
#[rustfmt::skip]
const RESPELLINGS: &[(&str, &str, &str, &str)] = &[
    ("DELETE", "DELETE", " WHERE true", "for every row"),
    ("UPDATE", "UPDATE", " WHERE true", "for every row"),
    ("REPLACE", "INSERT OR UPDATE", "", KEEPS),
    ("UPSERT", "INSERT OR UPDATE", "", KEEPS),
];
const KEEPS: &str = "to keep the other columns of a row that exists";
/// A longer statement is not repeated in a hint.
const RESPELLED_MAX: usize = 300;

/// The user's statement in a spelling that `is_valid`, if a known change gives one.
fn respelled(sql: &str, parts: &[Part], is_valid: fn(&str) -> bool) -> Option<String> {
    let last = parts.iter().rfind(|part| &sql[part.range.clone()] != ";");
    let end = last.filter(|_| sql.len() <= RESPELLED_MAX)?.range.end;
    RESPELLINGS.iter().find_map(|(written, meant, ending, meaning)| {
        let mut start = 0;
        for (index, word) in written.split(' ').enumerate() {
            start = parts.get(index).filter(|part| is_word(sql, part, word))?.range.end;
        }
        let statement = format!("{meant}{}{ending}", &sql[start..end]);
        is_valid(&statement).then(|| format!("{meaning}, write {statement}"))
    })
}

/// Gives the error of a statement that cannot be parsed the hint for a spelling that it has.
pub(super) fn explain(error: Error, sql: &str, is_valid: fn(&str) -> bool) -> Error {
    let mut parts = parts(sql);
    parts.retain(|part| part.kind != PartKind::Comment);
    if let Some(hint) = respelled(sql, &parts, is_valid) {
        return error.with_hint(hint);
    }
    let has_at = |index: usize, words: &str| {
        words
            .split_whitespace()
            .zip(index..)
            .all(|(word, index)| parts.get(index).is_some_and(|part| is_word(sql, part, word)))
    };
    if (0..parts.len()).any(|index| has_at(index, "ASOF JOIN")) {
        return Error::unsupported("ASOF JOIN is not supported").with_hint(
            "join the rows, and keep the nearest with QUALIFY ROW_NUMBER() OVER (…) = 1",
        );
    }
    let offset = error.position().map_or(sql.len(), |position| offset_of(sql, position));
    let place = parts.partition_point(|part| part.range.end <= offset);
    let is_near = |words: &str| {
        let count = words.split_whitespace().count();
        (place.saturating_sub(count)..=place).any(|index| has_at(index, words))
    };
    let found = SPELLINGS.iter().find(|(first, near, _)| has_at(0, first) && is_near(near));
    match found {
        Some((.., hint)) => error.with_hint(*hint),
        None => error,
    }
}

fn is_word(sql: &str, part: &Part, word: &str) -> bool {
    match word {
        "*" => true,
        "'" => part.kind == PartKind::String,
        _ => sql[part.range.clone()].eq_ignore_ascii_case(word),
    }
}

fn offset_of(sql: &str, position: Position) -> usize {
    let above = sql.split_inclusive('\n').take((position.line as usize).saturating_sub(1));
    let start: usize = above.map(str::len).sum();
    let column = sql[start..].char_indices().nth((position.column as usize).saturating_sub(1));
    column.map_or(sql.len(), |(at, _)| start + at)
}

/// The hint for a statement with an unknown first word.
pub(super) fn statement_like(word: &str) -> String {
    match nearest(&word.to_uppercase(), FIRST_WORDS.split_whitespace()) {
        Some(meant) => format!("did you mean {meant}?"),
        None => STATEMENTS.into(),
    }
}

/// The column type that resembles a type which Meridian lacks. `name` is in upper case.
pub(super) fn type_like(name: &str) -> Option<&'static str> {
    Some(match name {
        "CLOB" => "STRING(MAX)",
        "INT32" => "INT64",
        "BIGNUMERIC" | "HUGEINT" | "MONEY" | "NUMBER" => "NUMERIC",
        "BINARY" => "BYTES(MAX)",
        _ => return None,
    })
}
