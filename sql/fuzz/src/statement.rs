//! Query syntax trees and their SQL text. Every column is qualified with its table, so that the
//! evaluator and the database resolve names in the same way.

use ::tables::{Row, Type, Value, kind_name};
use std::fmt;

/// `SELECT … FROM … WHERE … GROUP BY … HAVING … ORDER BY … LIMIT …`.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// The selected expressions, with the aliases `c0`, `c1` and so on.
    pub columns: Vec<Expr>,
    /// `SELECT DISTINCT`.
    pub distinct: bool,
    /// The `FROM` clause.
    pub from: Source,
    /// `WHERE`.
    pub filter: Option<Expr>,
    /// The `GROUP BY` clause, or empty if there is none.
    pub groups: Vec<Expr>,
    /// `HAVING`.
    pub having: Option<Expr>,
    /// `ORDER BY`, `LIMIT` and `OFFSET`.
    pub page: Option<Page>,
    /// A set operation with another query that has the same number of columns.
    pub set: Option<(SetOperation, Box<Query>)>,
}

/// `ORDER BY … LIMIT … OFFSET …`, which selects a slice of the sorted rows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Page {
    /// `LIMIT`. [`usize::MAX`] means no limit.
    pub limit: usize,
    /// `OFFSET`.
    pub offset: usize,
    /// The number of leading columns that form a key, if the query has one. The rows are sorted by
    /// the key, or by all columns for a query without one. Either way, the result is deterministic.
    pub key: Option<usize>,
}

/// A set operation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum SetOperation {
    /// `UNION ALL`.
    UnionAll,
    /// `UNION DISTINCT`.
    Union,
    /// `INTERSECT DISTINCT`.
    Intersect,
    /// `EXCEPT DISTINCT`.
    Except,
}

/// An item in a `FROM` clause.
#[derive(Clone, Debug, PartialEq)]
pub enum Source {
    /// A table and its alias.
    Table(String, String),
    /// A derived table and its alias.
    Derived(Box<Query>, String),
    /// A join. Without a condition it is a cross join.
    Join(JoinKind, Box<Source>, Box<Source>, Option<Expr>),
}

/// The join type.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum JoinKind {
    /// `JOIN`.
    Inner,
    /// `LEFT JOIN`.
    Left,
    /// `RIGHT JOIN`.
    Right,
    /// `FULL JOIN`.
    Full,
}

/// An expression.
#[derive(Clone, Debug, PartialEq)]
pub enum Expr {
    /// A table alias and a column name.
    Column(String, String),
    /// A literal. A NULL literal is untyped.
    Literal(Value),
    /// `CAST(NULL AS …)`.
    Null(Type),
    /// SQL text from a [coding](super::codings). The evaluator does not read it.
    Sql(String),
    /// An operator or function call.
    Call(Function, Vec<Expr>),
    /// An expression with a subquery.
    Subquery(Quantifier, Vec<Expr>, Box<Query>),
    /// An aggregate over the group, or over a window with the given `PARTITION BY` expressions.
    Aggregate(Aggregate, Box<Expr>, Option<Vec<Expr>>),
}

/// Operators and functions.
#[derive(Clone, Copy, Debug, PartialEq)]
#[expect(missing_docs, reason = "named as in SQL")]
pub enum Function {
    Not,
    And,
    Or,
    IsNull,
    IsNotNull,
    IsTrue,
    IsNotTrue,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Distinct,
    NotDistinct,
    Between,
    In,
    NotIn,
    Add,
    Subtract,
    Multiply,
    If,
    Coalesce,
    NullIf,
    Text,
}

/// How an expression uses a subquery.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Quantifier {
    /// `EXISTS (…)`.
    Exists,
    /// `x IN (…)`.
    In,
    /// `x NOT IN (…)`.
    NotIn,
    /// A scalar subquery.
    Scalar,
    /// `ARRAY(…)` of strings.
    Array,
}

/// Aggregate functions.
#[derive(Clone, Copy, Debug, PartialEq)]
#[expect(missing_docs, reason = "named as in SQL")]
pub enum Aggregate {
    CountAll,
    Count,
    CountDistinct,
    Sum,
    Min,
    Max,
}

impl Source {
    /// Returns the table aliases from left to right.
    pub fn names(&self) -> Vec<&str> {
        match self {
            Source::Table(_, name) | Source::Derived(_, name) => vec![name],
            Source::Join(_, left, right, _) => {
                left.names().into_iter().chain(right.names()).collect()
            }
        }
    }
}

impl Query {
    /// Creates `SELECT columns FROM source`.
    pub fn of(columns: Vec<Expr>, from: Source) -> Query {
        Query {
            columns,
            distinct: false,
            from,
            filter: None,
            groups: Vec::new(),
            having: None,
            page: None,
            set: None,
        }
    }

    /// Returns the query with other expressions and sources, also in the other part of a set.
    pub(super) fn mapped(
        &self,
        expr: &dyn Fn(&Expr) -> Expr,
        source: &dyn Fn(&Source) -> Source,
    ) -> Query {
        let other =
            |(operation, other): &(_, Box<Query>)| (*operation, other.mapped(expr, source).into());
        Query {
            columns: self.columns.iter().map(expr).collect(),
            distinct: self.distinct,
            from: source(&self.from),
            filter: self.filter.as_ref().map(expr),
            groups: self.groups.iter().map(expr).collect(),
            having: self.having.as_ref().map(expr),
            page: self.page,
            set: self.set.as_ref().map(other),
        }
    }

    /// Whether the query aggregates all rows into one result row, even if it has no input rows.
    pub fn is_aggregate(&self) -> bool {
        self.groups.is_empty()
            && (self.having.is_some() || self.columns.iter().any(Expr::has_aggregate))
    }
}

impl Expr {
    /// Whether the expression aggregates its own query's rows. Window functions and aggregates
    /// inside subqueries do not count.
    pub fn has_aggregate(&self) -> bool {
        match self {
            Expr::Aggregate(_, _, over) => over.is_none(),
            Expr::Call(_, parts) | Expr::Subquery(_, parts, _) => {
                parts.iter().any(Expr::has_aggregate)
            }
            _ => false,
        }
    }
}

fn list(f: &mut fmt::Formatter<'_>, items: &[Expr]) -> fmt::Result {
    for (index, item) in items.iter().enumerate() {
        let comma = if index > 0 { ", " } else { "" };
        write!(f, "{comma}{item}")?;
    }
    Ok(())
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.distinct { "SELECT DISTINCT " } else { "SELECT " })?;
        for (index, column) in self.columns.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}{column} AS c{index}")?;
        }
        write!(f, " FROM {}", self.from)?;
        if let Some(filter) = &self.filter {
            write!(f, " WHERE {filter}")?;
        }
        if !self.groups.is_empty() {
            f.write_str(" GROUP BY ")?;
            list(f, &self.groups)?;
        }
        if let Some(having) = &self.having {
            write!(f, " HAVING {having}")?;
        }
        if let Some((operation, other)) = &self.set {
            write!(f, " {operation} {other}")?;
        }
        if let Some(Page { limit, offset, key }) = self.page {
            let places = 1..=key.unwrap_or(self.columns.len());
            let places: Vec<String> = places.map(|index| index.to_string()).collect();
            write!(f, " ORDER BY {}", places.join(", "))?;
            if limit != usize::MAX {
                write!(f, " LIMIT {limit} OFFSET {offset}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for SetOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            SetOperation::UnionAll => "UNION ALL",
            SetOperation::Union => "UNION DISTINCT",
            SetOperation::Intersect => "INTERSECT DISTINCT",
            SetOperation::Except => "EXCEPT DISTINCT",
        })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Table(table, name) if table == name => f.write_str(table),
            Source::Table(table, name) => write!(f, "{table} AS {name}"),
            Source::Derived(query, name) => write!(f, "({query}) AS {name}"),
            Source::Join(_, left, right, None) => write!(f, "{left} CROSS JOIN {right}"),
            Source::Join(kind, left, right, Some(on)) => {
                let kind = match kind {
                    JoinKind::Inner => "JOIN",
                    JoinKind::Left => "LEFT JOIN",
                    JoinKind::Right => "RIGHT JOIN",
                    JoinKind::Full => "FULL JOIN",
                };
                write!(f, "{left} {kind} {right} ON {on}")
            }
        }
    }
}

impl fmt::Display for Expr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expr::Column(table, name) => write!(f, "{table}.{name}"),
            Expr::Literal(value) => write!(f, "{value}"),
            Expr::Null(data_type) => write!(f, "CAST(NULL AS {})", kind_name(data_type)),
            Expr::Sql(text) => f.write_str(text),
            Expr::Call(function, arguments) => call(f, *function, arguments),
            Expr::Subquery(quantifier, arguments, query) => match quantifier {
                Quantifier::Exists => write!(f, "EXISTS ({query})"),
                Quantifier::In => write!(f, "({} IN ({query}))", arguments[0]),
                Quantifier::NotIn => write!(f, "({} NOT IN ({query}))", arguments[0]),
                Quantifier::Scalar => write!(f, "({query})"),
                Quantifier::Array => write!(f, "ARRAY({query})"),
            },
            Expr::Aggregate(aggregate, of, over) => {
                match aggregate {
                    Aggregate::CountAll => f.write_str("COUNT(*)")?,
                    Aggregate::Count => write!(f, "COUNT({of})")?,
                    Aggregate::CountDistinct => write!(f, "COUNT(DISTINCT {of})")?,
                    Aggregate::Sum => write!(f, "SUM({of})")?,
                    Aggregate::Min => write!(f, "MIN({of})")?,
                    Aggregate::Max => write!(f, "MAX({of})")?,
                }
                let Some(over) = over else { return Ok(()) };
                f.write_str(if over.is_empty() { " OVER (" } else { " OVER (PARTITION BY " })?;
                list(f, over)?;
                f.write_str(")")
            }
        }
    }
}

fn call(f: &mut fmt::Formatter<'_>, function: Function, arguments: &[Expr]) -> fmt::Result {
    use Function as F;
    let (name, end) = match function {
        F::Not => return write!(f, "(NOT {})", arguments[0]),
        F::Text => return write!(f, "CAST({} AS STRING)", arguments[0]),
        F::IsNull => return write!(f, "({} IS NULL)", arguments[0]),
        F::IsNotNull => return write!(f, "({} IS NOT NULL)", arguments[0]),
        F::IsTrue => return write!(f, "({} IS TRUE)", arguments[0]),
        F::IsNotTrue => return write!(f, "({} IS NOT TRUE)", arguments[0]),
        F::Between => {
            return write!(f, "({} BETWEEN {} AND {})", arguments[0], arguments[1], arguments[2]);
        }
        F::In | F::NotIn => {
            let operator = if function == F::In { "IN" } else { "NOT IN" };
            write!(f, "({} {operator} (", arguments[0])?;
            list(f, &arguments[1..])?;
            return f.write_str("))");
        }
        F::If => ("IF(", ")"),
        F::Coalesce => ("COALESCE(", ")"),
        F::NullIf => ("NULLIF(", ")"),
        F::And => (" AND ", ""),
        F::Or => (" OR ", ""),
        F::Equal => (" = ", ""),
        F::NotEqual => (" != ", ""),
        F::Less => (" < ", ""),
        F::LessOrEqual => (" <= ", ""),
        F::Greater => (" > ", ""),
        F::GreaterOrEqual => (" >= ", ""),
        F::Distinct => (" IS DISTINCT FROM ", ""),
        F::NotDistinct => (" IS NOT DISTINCT FROM ", ""),
        F::Add => (" + ", ""),
        F::Subtract => (" - ", ""),
        F::Multiply => (" * ", ""),
    };
    if end.is_empty() {
        return write!(f, "({}{name}{})", arguments[0], arguments[1]);
    }
    f.write_str(name)?;
    list(f, arguments)?;
    f.write_str(end)
}

/// Formats rows, one per line, in the given order.
pub(super) fn lines_in_order(rows: &[Row]) -> Vec<String> {
    let line = |row: &Row| row.iter().map(ToString::to_string).collect::<Vec<_>>().join("|");
    rows.iter().map(line).collect()
}

/// Formats rows, one per line, and sorts the lines.
pub fn lines(rows: &[Row]) -> Vec<String> {
    let mut lines = lines_in_order(rows);
    lines.sort();
    lines
}
