//! The outcome of a statement in GoogleSQL, and its text in a file.

use sql::{Row, Value};

/// What a statement returned.
pub type Outcome = Result<Answer, Failure>;

/// The result of a statement that succeeded.
pub enum Answer {
    /// A statement without a result, such as a schema change.
    Done,
    /// The number of rows that a statement without `THEN RETURN` changed.
    Changed(u64),
    Rows {
        columns: Vec<Column>,
        rows: Vec<Row>,
    },
}

pub struct Column {
    /// Empty if the column has no name.
    pub name: String,
    pub type_name: String,
}

/// The error of a statement.
pub struct Failure {
    /// The `ErrorKind`, or the gRPC code.
    pub code: String,
    /// The message, with its position and hint.
    pub text: String,
}

/// The tags of a statement that change the text of its rows.
#[derive(Clone, Copy, Default)]
pub struct Format {
    pub has_names: bool,
    pub has_types: bool,
    pub is_unordered: bool,
    /// Whether the lines of the plan follow the rows. The API has none.
    pub has_plan: bool,
}

impl Answer {
    /// Returns the lines of this answer in a file.
    pub fn lines(&self, format: Format) -> Vec<String> {
        let (columns, rows) = match self {
            Answer::Done => return Vec::new(),
            Answer::Changed(count) => return vec![format!("changed {count}")],
            Answer::Rows { columns, rows } => (columns, rows),
        };
        let mut lines = Vec::new();
        if format.has_names {
            lines.push(format!("names {}", line(columns, |column| quoted(&column.name))));
        }
        if format.has_types {
            lines.push(format!("types {}", line(columns, |column| column.type_name.clone())));
        }
        let mut rows: Vec<String> = rows.iter().map(|row| line(row, cell)).collect();
        rows.retain(|row| !row.contains(SAMPLE_AGE));
        if format.is_unordered {
            rows.sort();
        }
        if rows.is_empty() {
            rows.push("no rows".into());
        }
        [lines, rows].concat()
    }
}

/// A plan has these parts once a background task has sampled its table, so answers leave them out.
const ESTIMATE: &str = ", estimate=";
const SAMPLE_AGE: &str = "· sample_age=";

fn line<T>(cells: &[T], text: impl Fn(&T) -> String) -> String {
    cells.iter().map(text).collect::<Vec<String>>().join(" | ")
}

/// Writes a value so that NULL differs from 'NULL', and 1 from 1.0 and '1'.
fn cell(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text.split_once(ESTIMATE).map_or(text, |(step, _)| step)),
        // The API sends them as text.
        Value::Interval(_) | Value::Time(_) => quoted(&value.to_string()),
        Value::Float64(number) => format!("{number:?}"),
        Value::Float32(number) => format!("{number:?}"),
        other => other.to_string(),
    }
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'").replace('\n', "\\n"))
}
