//! `\summarize`: counts, the range and a histogram of each column, from one scan in bounded memory.

use super::ShellError;
use super::files::StatementFiles;
use super::quotes::Judge;
use command::interrupt::ctrl_c;
use command::output::Heading;
use sql::{Error, Row, Session, Type, Value};
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

/// Distinct values are counted up to this number.
const DISTINCT_MAX: usize = 10_000;
/// A histogram shows a sample of this many values.
const SAMPLE_VALUES: usize = 4_096;
const BARS: usize = 8;
const HEIGHTS: [char; 9] = ['·', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// The most characters of a text that are shown.
const SHOWN_MAX: usize = 24;

pub fn headings() -> Vec<Heading> {
    let heading = |name| match name {
        "count" | "nulls" => Heading::new(name, Type::Int64),
        _ => Heading::new(name, Type::String(None)),
    };
    ["column", "type", "count", "nulls", "distinct", "min", "max", "histogram"].map(heading).into()
}

/// Returns a row for each column of a table, a view or a query.
///
/// # Errors
/// The rows cannot be read.
pub async fn of(session: &mut Session, source: &str, judge: Judge) -> Result<Vec<Row>, ShellError> {
    if source.is_empty() {
        return Err(ShellError::command("write \\summarize TABLE or \\summarize QUERY"));
    }
    let first = sql::parts(source).first().map(|part| source[part.range.clone()].to_uppercase());
    let query = match first.as_deref() {
        Some("SELECT" | "WITH" | "FROM") => format!("SELECT * FROM ({source}\n)"),
        _ => format!("SELECT * FROM {source}"),
    };
    tokio::select! {
        rows = scan(session, &query, judge) => rows.map_err(|error| ShellError::statement(&error, &query)),
        () = ctrl_c() => Err(ShellError::Interrupted),
    }
}

async fn scan(session: &mut Session, query: &str, judge: Judge) -> Result<Vec<Row>, Error> {
    let parsed = session
        .database()
        .parse(query)?
        .with_files(Arc::new(StatementFiles::new(Default::default())));
    let parsed = parsed.with_judge(Arc::new(judge));
    let mut result = session.run_parsed(&parsed, &sql::NO_PARAMS).await?;
    let mut summaries = vec![Summary::default(); result.columns.len()];
    while let Some(batch) = result.next_batch().await? {
        for row in batch {
            summaries.iter_mut().zip(&row).for_each(|(summary, value)| summary.add(value));
        }
        tokio::task::yield_now().await; // lets Ctrl-C through
    }
    let columns = result.columns.iter().zip(summaries);
    Ok(columns.map(|(column, summary)| summary.row(&column.name, column.data_type)).collect())
}

#[derive(Clone, Default)]
struct Summary {
    /// The values other than NULL.
    count: u64,
    nulls: u64,
    distinct: HashSet<u64>,
    range: Option<(Value, Value)>,
    /// A uniform sample: the hash of each value, and its position.
    sample: Vec<(u64, Option<f64>)>,
}

impl Summary {
    fn add(&mut self, value: &Value) {
        if value.is_null() {
            self.nulls += 1;
            return;
        }
        self.count += 1;
        let identity = match value {
            Value::Int64(number) => hash(number),
            Value::Float64(number) => hash((number + 0.0).to_bits()),
            Value::String(text) => hash(text),
            Value::Timestamp(at) => hash(at),
            other => hash(other.to_string()),
        };
        if self.distinct.len() <= DISTINCT_MAX {
            self.distinct.insert(identity);
        }
        match &mut self.range {
            Some((least, _)) if precedes(value, least) == Some(true) => *least = value.clone(),
            Some((_, most)) if precedes(most, value) == Some(true) => *most = value.clone(),
            None if precedes(value, value).is_some() => {
                self.range = Some((value.clone(), value.clone()))
            }
            _ => {}
        }
        if self.sample.len() < SAMPLE_VALUES {
            self.sample.push((identity, position(value)));
        } else if let Some(replaced) = self.sample.get_mut((hash(self.count) % self.count) as usize)
        {
            *replaced = (identity, position(value));
        }
    }

    fn row(self, name: &str, data_type: Type) -> Row {
        let distinct = match self.distinct.len() {
            count @ ..=DISTINCT_MAX => count.to_string(),
            _ => format!(">{DISTINCT_MAX}"),
        };
        let counts = self.spread().unwrap_or_else(|| self.commonest());
        let highest = counts.iter().copied().max().unwrap_or(1);
        let bar = |count: &usize| HEIGHTS[(count * (HEIGHTS.len() - 1)).div_ceil(highest)];
        let (least, most) = self.range.unwrap_or((Value::Null, Value::Null));
        vec![
            Value::String(name.into()),
            Value::String(sql::kind_name(&data_type)),
            Value::Int64(self.count as i64),
            Value::Int64(self.nulls as i64),
            Value::String(distinct),
            shown(least),
            shown(most),
            Value::String(counts.iter().map(bar).collect()),
        ]
    }

    /// Counts the values in equal parts of their range. `None` if they have no finite range.
    fn spread(&self) -> Option<Vec<usize>> {
        let (least, most) = self.range.as_ref()?;
        let start = position(least)?;
        let width = Some(position(most)? - start).filter(|width| width.is_normal())?;
        // A few whole numbers get a bar each, since bars of one and of two would alternate.
        let is_narrow = matches!(least, Value::Int64(_) | Value::Date(_)) && width < 12.0;
        let bars = if is_narrow { width as usize + 1 } else { BARS };
        let mut counts = vec![0_usize; bars];
        for at in self.sample.iter().filter_map(|(_, at)| *at) {
            counts[(((at - start) / width * bars as f64) as usize).min(bars - 1)] += 1;
        }
        // The sample may lack the extremes.
        for end in [0, bars - 1] {
            counts[end] = counts[end].max(1);
        }
        Some(counts)
    }

    fn commonest(&self) -> Vec<usize> {
        let mut counts: HashMap<u64, usize> = HashMap::new();
        self.sample.iter().for_each(|(identity, _)| *counts.entry(*identity).or_default() += 1);
        let mut counts: Vec<usize> = counts.into_values().collect();
        counts.sort_unstable();
        counts.into_iter().rev().take(BARS).collect()
    }
}

/// The place of a number or a time on its axis.
fn position(value: &Value) -> Option<f64> {
    let position = match value {
        Value::Int64(number) => *number as f64,
        Value::Float64(number) => *number,
        Value::Float32(number) => f64::from(*number),
        Value::Numeric(units) => *units as f64,
        Value::Decimal(_) => value.to_string().parse().ok()?,
        Value::Date(days) => f64::from(*days),
        Value::Timestamp(at) => at.micros as f64,
        _ => return None,
    };
    Some(position).filter(|position| !position.is_nan())
}

/// Returns `None` for NaN, and for types without an order.
fn precedes(one: &Value, other: &Value) -> Option<bool> {
    Some(match (one, other) {
        (Value::Bool(one), Value::Bool(other)) => one < other,
        (Value::Int64(one), Value::Int64(other)) => one < other,
        (Value::Numeric(one), Value::Numeric(other)) => one < other,
        (Value::String(one), Value::String(other)) => one < other,
        (Value::Bytes(one), Value::Bytes(other)) => one < other,
        (Value::Uuid(one), Value::Uuid(other)) => one < other,
        (Value::Timestamp(one), Value::Timestamp(other)) => one < other,
        _ => position(one)? < position(other)?,
    })
}

fn shown(value: Value) -> Value {
    let text = value.to_string();
    match (value, text.char_indices().nth(SHOWN_MAX)) {
        (Value::Null, _) => Value::Null,
        (Value::String(_) | Value::Bytes(_), Some((end, _))) => {
            Value::String(format!("{}…", &text[..end]))
        }
        (Value::Timestamp(_), _) => Value::String(text.replace(".000000Z", "Z")),
        _ => Value::String(text),
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
