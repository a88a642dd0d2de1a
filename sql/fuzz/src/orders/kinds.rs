//! The column types of sorted queries, with expressions for each.
//!
//! In an expression, `{A}` stands for a column, and `{B}` for a column or a constant. Both are of
//! the kind's type.

/// A column type.
#[derive(Debug, PartialEq)]
pub(super) struct Kind {
    /// Converts an INT64 column to this type. `None` if the type is INT64.
    pub conversion: Option<&'static str>,
    pub constants: &'static [&'static str],
    /// Expressions of the same type.
    pub same: &'static [&'static str],
    /// Expressions of other types.
    pub other: &'static [&'static str],
    pub conditions: &'static [&'static str],
}

/// The kinds to choose from.
pub(super) static KINDS: [Kind; 5] = [
    Kind {
        conversion: None,
        constants: &["-1", "0", "1", "2", "CAST(NULL AS INT64)"],
        same: &[
            "{A} + {B}",
            "{B} - {A}",
            "{A} * {B}",
            "-{A}",
            "ABS({A})",
            "SIGN({A})",
            "DIV({A}, 2)",
            "CAST({A} > {B} AS INT64)",
        ],
        other: &["CAST({A} * 7 AS STRING)", "CAST({A} AS BOOL)", "CAST({A} AS FLOAT64)", "{A} / 2"],
        conditions: &["CAST({A} AS BOOL)", "{A} / 2 = 0.5", "{A} > 0.5", "{A} BETWEEN 1 AND {B}"],
    },
    Kind {
        conversion: Some("{A} / 2"),
        constants: &["-0.5", "0.0", "0.5", "1.0", "CAST(NULL AS FLOAT64)"],
        same: &["{A} + {B}", "{A} * {B}", "-{A}", "SIGN({A})", "FLOOR({A})", "ROUND({A})"],
        other: &["CAST({A} AS INT64)", "CAST({A} AS FLOAT32)", "CAST({A} AS NUMERIC)", "COS({A})"],
        conditions: &["CAST({A} AS INT64) = 1", "{A} BETWEEN 0 AND {B}"],
    },
    Kind {
        conversion: Some("TIMESTAMP_SECONDS({A} * 40000)"),
        constants: &[
            "TIMESTAMP '1970-01-01 00:00:00Z'",
            "TIMESTAMP '1970-01-01 11:06:40Z'",
            "CAST(NULL AS TIMESTAMP)",
        ],
        same: &[
            "TIMESTAMP_TRUNC({A}, DAY)",
            "TIMESTAMP_ADD({A}, INTERVAL 1 DAY)",
            "TIMESTAMP(DATE({A}))",
        ],
        other: &[
            "DATE({A})",
            "EXTRACT(HOUR FROM {A})",
            "UNIX_SECONDS({A})",
            "TIMESTAMP_DIFF({A}, {B}, DAY)",
        ],
        conditions: &[
            "DATE({A}) = '1970-01-01'",
            "DATE({A}) > DATE({B})",
            "EXTRACT(YEAR FROM {A}) = 1970",
            "TIMESTAMP_DIFF({A}, {B}, DAY) = 0",
        ],
    },
    Kind {
        conversion: Some("DATE_FROM_UNIX_DATE({A} * 20)"),
        constants: &["DATE '1970-01-01'", "DATE '1970-01-21'", "CAST(NULL AS DATE)"],
        same: &["DATE_TRUNC({A}, MONTH)", "{A} + 20", "DATE_ADD({A}, INTERVAL 1 MONTH)"],
        other: &["EXTRACT(DAY FROM {A})", "TIMESTAMP({A})", "DATE_DIFF({A}, {B}, DAY)"],
        conditions: &[
            "EXTRACT(YEAR FROM {A}) = 1970",
            "TIMESTAMP({A}) > '1970-01-01 12:00:00Z'",
            "DATE_DIFF({A}, {B}, DAY) = 20",
        ],
    },
    Kind {
        conversion: Some("CAST({A} * {A} * {A} * 7 AS STRING)"),
        constants: &["''", "'0'", "'7'", "CAST(NULL AS STRING)"],
        same: &["{A} || {B}", "CONCAT({B}, {A})", "SUBSTR({A}, 1, 1)", "REVERSE({A})"],
        other: &["SAFE_CAST({A} AS INT64)", "LENGTH({A})", "CAST({A} AS BYTES)"],
        conditions: &["{A} LIKE '1%'", "STARTS_WITH({A}, {B})"],
    },
];
