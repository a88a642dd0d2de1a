//! Parses the string that declares the columns of a system table.
//!
//! A column is a non-nullable STRING, unless a type or `NULL` follows its name. The columns after a
//! semicolon are those that Meridian does not measure. They are nullable, and rows omit them.
//!
//! ```text
//! TABLE_NAME, PARENT_TABLE_NAME NULL, USED_BYTES FLOAT64; USED_SSD_BYTES FLOAT64
//! ```

use tables::catalog::Column;
use tables::{Element, Type};

/// The arrays of STRUCTs: the name that a declaration uses for the type, and the fields.
const STRUCTS: &[(&str, &str)] = &[
    (
        "ARRAY<DISTRIBUTION>",
        "COUNT INT64, MEAN FLOAT64, SUM_OF_SQUARED_DEVIATION FLOAT64, NUM_FINITE_BUCKETS INT64,
            GROWTH_FACTOR FLOAT64, SCALE FLOAT64, BUCKET_COUNTS ARRAY<INT64>",
    ),
    ("ARRAY<LOCK_REQUEST>", "COLUMN, LOCK_MODE, TRANSACTION_TAG"),
    ("ARRAY<OPERATIONS>", "TABLE_NAME, INSERT_OR_UPDATE_COUNT INT64, INSERT_OR_UPDATE_BYTES INT64"),
    ("ARRAY<SIZE_PERCENTILE>", "percentile INT64, value_at_percentile INT64"),
    ("ARRAY<DISTANCE_PERCENTILE>", "percentile INT64, value_at_percentile FLOAT64"),
];

/// Returns the declared columns. For an array of STRUCTs, [`Column::options`] holds the name and
/// the type of each field, because a [`Type`] has no fields.
pub(super) fn parse(text: &str) -> Vec<Column> {
    let (measured, others) = text.split_once(';').unwrap_or((text, ""));
    let measured = measured.split(',').map(|text| (text, true));
    let all = measured.chain(others.split(',').map(|text| (text, false)));
    let all = all.filter(|(text, _)| !text.trim().is_empty());
    all.zip(1..).map(|((text, not_null), id)| column(id, text, not_null)).collect()
}

fn column(id: u32, text: &str, not_null: bool) -> Column {
    let mut words = text.split_whitespace();
    let name = words.next().unwrap_or_default();
    let mut column = Column::new(id, name, Type::String(None), not_null);
    for word in words {
        if word == "NULL" {
            column.not_null = false;
        } else if let Some((_, fields)) = STRUCTS.iter().find(|(name, _)| *name == word) {
            let field = |field: &Column| (field.name.clone(), field.data_type.to_string());
            column.data_type = Type::Array(Element::Struct);
            column.options = parse(fields).iter().map(field).collect();
        } else {
            column.data_type = word.parse().expect("a test reads every table");
        }
    }
    column
}

/// Returns the `SPANNER_TYPE` of a column, including the fields of a declared array of STRUCTs.
pub(super) fn spanner_type(column: &Column) -> String {
    if column.data_type != Type::Array(Element::Struct) || column.options.is_empty() {
        return column.described_type();
    }
    let fields = column.options.iter().map(|(name, of)| format!("{name} {of}"));
    format!("ARRAY<STRUCT<{}>>", fields.collect::<Vec<String>>().join(", "))
}
