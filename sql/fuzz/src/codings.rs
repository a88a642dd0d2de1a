//! Runs the generated queries over columns of other types.
//!
//! A coding maps integers to values of another type, and keeps their order. A query then has the
//! same result over coded tables, once its literals and its arithmetic are coded too. So the
//! evaluator needs only numbers, while the database joins, groups, sorts and scans dates, strings
//! and floats:
//!
//! ```text
//! SELECT COUNT(*) FROM a WHERE a.x < 2
//! SELECT DATE_FROM_UNIX_DATE(COUNT(*)) FROM a_date AS a WHERE a.x < DATE '1970-01-03'
//! ```

use super::statement::{Aggregate, Expr, Function, Query, Source};
use ::tables::{Row, Type, Value, kind_name};

/// A mapping from integers to another type. In the SQL fragments, `{}` stands for an expression.
#[derive(Debug)]
pub struct Coding {
    /// The type of the columns that hold numbers.
    pub data_type: Type,
    /// Converts an INT64 to a coded value.
    encode: &'static str,
    /// Converts a coded value to an INT64.
    decode: &'static str,
    /// Returns the SQL for a coded constant.
    constant: fn(i64) -> String,
}

/// Leaves the numbers as they are.
pub static PLAIN: Coding =
    Coding { data_type: Type::Int64, encode: "{}", decode: "{}", constant: |n| n.to_string() };

/// Added to a number that is coded as text, so that all texts have the same length.
const TEXT_OFFSET: i64 = 5_000_000_000_000;
const MICROS_PER_SECOND: i64 = 1_000_000;

/// The other codings. In the first two, constants and computed values stay INT64, so that queries
/// mix two types.
pub static CODINGS: [Coding; 7] = [
    Coding { data_type: Type::Numeric, decode: "CAST({} AS INT64)", ..PLAIN },
    Coding { data_type: Type::Float64, decode: "CAST({} AS INT64)", ..PLAIN },
    Coding {
        data_type: Type::Float64,
        encode: "CAST({} AS FLOAT64)",
        decode: "CAST({} AS INT64)",
        constant: |n| format!("{n}.0"),
    },
    Coding {
        data_type: Type::Date,
        encode: "DATE_FROM_UNIX_DATE({})",
        decode: "UNIX_DATE({})",
        constant: |n| format!("DATE '{}'", Value::Date(n as i32)),
    },
    Coding {
        data_type: Type::Timestamp,
        encode: "TIMESTAMP_SECONDS({})",
        decode: "UNIX_SECONDS({})",
        constant: |n| format!("TIMESTAMP '{}'", Value::from_micros(n * MICROS_PER_SECOND)),
    },
    Coding {
        data_type: Type::String(None),
        encode: "CAST({} + 5000000000000 AS STRING)",
        decode: "(CAST({} AS INT64) - 5000000000000)",
        constant: |n| format!("'{}'", n + TEXT_OFFSET),
    },
    Coding {
        data_type: Type::Bytes(None),
        encode: "CAST(CAST({} + 5000000000000 AS STRING) AS BYTES)",
        decode: "(CAST(CAST({} AS STRING) AS INT64) - 5000000000000)",
        constant: |n| format!("b'{}'", n + TEXT_OFFSET),
    },
];

impl Coding {
    /// Returns one coding for each set of tables. Codings of the same type share their tables.
    pub fn with_own_tables() -> Vec<&'static Coding> {
        let mut all: Vec<&Coding> = [&PLAIN].into_iter().chain(&CODINGS).collect();
        all.dedup_by_key(|coding| coding.data_type);
        all
    }

    /// Whether this is [`PLAIN`].
    pub fn is_plain(&self) -> bool {
        self.data_type == Type::Int64
    }

    /// Returns the name of the coded copy of a table or an index, such as `a_date`.
    pub fn name(&self, plain: &str) -> String {
        if self.is_plain() {
            return plain.to_owned();
        }
        format!("{plain}_{}", kind_name(&self.data_type)).to_lowercase()
    }

    /// Returns the SQL for a coded value.
    pub fn literal(&self, value: &Value) -> String {
        match value {
            Value::Int64(number) => (self.constant)(*number),
            other => other.to_string(),
        }
    }

    /// Returns the query for the coded tables.
    pub fn query(&self, query: &Query) -> Query {
        query.mapped(&|expr| self.expr(expr), &|source| self.source(source))
    }

    /// Returns the `FROM` clause for the coded tables.
    pub fn source(&self, source: &Source) -> Source {
        match source {
            Source::Table(table, alias) => Source::Table(self.name(table), alias.clone()),
            Source::Derived(query, alias) => {
                Source::Derived(self.query(query).into(), alias.clone())
            }
            Source::Join(kind, left, right, on) => {
                let on = on.as_ref().map(|on| self.expr(on));
                Source::Join(*kind, self.source(left).into(), self.source(right).into(), on)
            }
        }
    }

    /// Returns the expression for the coded tables.
    pub fn expr(&self, expr: &Expr) -> Expr {
        use Function::{Add, Multiply, Subtract, Text};
        let numbers = |parts: &[Expr]| parts.iter().map(|part| self.number(part)).collect();
        match expr {
            Expr::Literal(value) => Expr::Sql(self.literal(value)),
            Expr::Null(Type::Int64) => Expr::Null(self.data_type),
            Expr::Column(..) | Expr::Null(_) | Expr::Sql(_) => expr.clone(),
            Expr::Call(Text, parts) => Expr::Call(Text, numbers(parts)),
            Expr::Call(operator @ (Add | Subtract | Multiply), parts) => {
                apply(self.encode, &Expr::Call(*operator, numbers(parts)))
            }
            Expr::Call(function, parts) => Expr::Call(*function, self.exprs(parts)),
            Expr::Subquery(quantifier, parts, query) => {
                Expr::Subquery(*quantifier, self.exprs(parts), self.query(query).into())
            }
            Expr::Aggregate(aggregate, of, over) => {
                let over = over.as_deref().map(|by| self.exprs(by));
                let of = if *aggregate == Aggregate::Sum { self.number(of) } else { self.expr(of) };
                let call = Expr::Aggregate(*aggregate, of.into(), over);
                let is_coded = matches!(aggregate, Aggregate::Min | Aggregate::Max);
                if is_coded { call } else { apply(self.encode, &call) }
            }
        }
    }

    fn exprs(&self, exprs: &[Expr]) -> Vec<Expr> {
        exprs.iter().map(|expr| self.expr(expr)).collect()
    }

    /// Like [`Coding::expr`], but the result is a number again.
    fn number(&self, expr: &Expr) -> Expr {
        apply(self.decode, &self.expr(expr))
    }
}

fn apply(fragment: &str, expr: &Expr) -> Expr {
    Expr::Sql(fragment.replace("{}", &expr.to_string()))
}

/// Replaces the coded values in a query's rows with their numbers.
pub(super) fn decoded(mut rows: Vec<Row>) -> Vec<Row> {
    for value in rows.iter_mut().flatten() {
        if let Some(number) = number_of(value) {
            *value = Value::Int64(number);
        }
    }
    rows
}

fn number_of(value: &Value) -> Option<i64> {
    let of_text = |text: &str| text.parse::<i64>().ok()?.checked_sub(TEXT_OFFSET);
    match value {
        Value::Float64(float) if float.fract() == 0.0 => Some(*float as i64),
        Value::Date(days) => Some(i64::from(*days)),
        Value::Timestamp(at) if at.micros % MICROS_PER_SECOND == 0 && at.nanos == 0 => {
            Some(at.micros / MICROS_PER_SECOND)
        }
        Value::String(text) => of_text(text),
        Value::Bytes(bytes) => of_text(std::str::from_utf8(bytes).ok()?),
        _ => None,
    }
}
