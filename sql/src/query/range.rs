//! The fast path for short ranges of a primary key, or of an index that covers all needed columns.
//!
//! ```text
//! PRIMARY KEY (chat, sent DESC, id)
//! WHERE chat = @chat AND sent < @before ORDER BY sent DESC LIMIT 20
//!       └─ prefix ─┘     └── bound ───┘ └─ as in the key ─┘
//! ```
//!
//! It gives the same rows as DataFusion (Q3). DataFusion runs the query instead if a value needs a
//! conversion or is invalid, and if the range turns out to be long.

use super::Params;
use super::dialect::zones;
use super::functions::pending;
use super::functions::zones::Zone;
use super::result::{ResultColumn, ResultSet, RowStream, Tag};
use super::scalar::{Scalar, column};
use super::scan::Reader;
use super::simple::{Condition, Simple, conditions};
use crate::parser::Ast;
use sqlparser::ast::{Expr, LimitClause, OrderBy, OrderByExpr, OrderByKind, Query};
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Path, Table};
use tables::internal::Result;
use tables::read::{Comparison, Constraints, Span, TableRows, Way, choose};
use tables::{Row, Type, Value};

/// The maximum number of rows in a short range.
const ROWS_MAX: u32 = 1_000;
/// The maximum total size, in bytes, of the strings and arrays in a short range.
const BYTES_MAX: usize = 16 << 20;
/// The minimum number of rows to request for each page after the first, because interleaved rows
/// can take up most of a page.
const SPARSE_PAGE_ROWS: u32 = 256;

/// A query that reads a single key range.
#[derive(Debug)]
pub(crate) struct Range {
    table: Arc<Table>,
    way: Way,
    /// The values of the leading key columns.
    prefix: Vec<Scalar>,
    /// The bounds on the next column.
    lower: Option<Bound>,
    upper: Option<Bound>,
    limit: Option<Scalar>,
    columns: Vec<usize>,
    names: Vec<ResultColumn>,
    /// The columns that the query refers to anywhere.
    needed: Vec<usize>,
}

#[derive(Debug)]
struct Bound {
    value: Scalar,
    is_included: bool,
}

impl Range {
    /// Compiles a query. Returns `None` if the query is invalid, or does not read exactly one range
    /// of keys.
    pub(crate) fn compile(statement: &Ast, catalog: &Catalog) -> Option<Range> {
        let zone = Zone::of(catalog).ok()?;
        let statement = zones::in_zone(statement, zone.as_ref()).ok()?;
        let Ast::Query(query) = &*statement else { return None };
        let simple = Simple::of(query, catalog)?;
        // If a query selects `*` plus other columns, a name can be ambiguous. So leave the query
        // to DataFusion.
        if simple.has_star_and_more {
            return None;
        }
        let Simple { table, alias, filter, .. } = simple;
        let conditions = filter.map_or(Some(Vec::new()), |of| conditions(of, table, alias))?;
        let order = order(query.order_by.as_ref(), &simple)?;
        let mut needed = simple.columns.clone();
        needed.extend(conditions.iter().map(|condition| condition.column));
        needed.extend(order.iter().map(|(column, _)| *column));
        let mut range = Range {
            table: table.clone(),
            way: way(table, &conditions, &needed)?,
            prefix: Vec::new(),
            lower: None,
            upper: None,
            limit: limit(query)?,
            columns: simple.columns,
            names: simple.names,
            needed,
        };
        range.narrow(conditions)?;
        (range.is_likely_short() && range.has_order(&order)).then_some(range)
    }

    /// Whether the session may read all columns that the query refers to.
    pub(crate) fn is_allowed(&self, catalog: &Catalog) -> bool {
        catalog.try_check(&self.table, Access::Select(&self.needed)).is_ok()
    }

    /// Runs the query. Returns `None` if DataFusion must run it instead.
    ///
    /// # Errors
    /// A read failed.
    pub(crate) async fn read(&self, reader: &Reader, params: &Params) -> Result<Option<ResultSet>> {
        let (Some(span), Some(wanted)) = (self.span(params), self.wanted(params)) else {
            return Ok(None);
        };
        let index = if let Way::Entries(index) = self.way { Some(index) } else { None };
        let mut pages = TableRows::within(reader.clone(), self.table.clone(), index, &[span])?;
        let mut rows = Vec::new();
        let mut missing = wanted;
        let mut page_rows = wanted;
        let mut bytes = 0;
        while let Some(page) = pages.next_page_of(page_rows).await? {
            for row in page.iter().take(missing as usize) {
                self.needed
                    .iter()
                    .try_for_each(|position| pending::refuse_to_read(&row[*position]))?;
                let row: Row = self.columns.iter().map(|position| row[*position].clone()).collect();
                bytes += row.iter().map(heap_bytes).sum::<usize>();
                rows.push(row);
                missing -= 1;
            }
            if missing == 0 || bytes > BYTES_MAX {
                return Ok((missing == 0 && wanted <= ROWS_MAX).then(|| self.result(rows)));
            }
            page_rows = missing.max(SPARSE_PAGE_ROWS);
        }
        Ok(Some(self.result(rows)))
    }

    fn path(&self) -> &Path {
        self.way.path(&self.table)
    }

    fn result(&self, rows: Vec<Row>) -> ResultSet {
        ResultSet::rows(Tag::Select, self.names.clone(), RowStream::Ready(rows))
            .of_columns(&self.table, &self.columns)
    }

    /// Turns the conditions into the prefix and the bounds. Returns `None` if a condition fits
    /// neither the prefix nor the bounds.
    fn narrow(&mut self, mut conditions: Vec<Condition<'_>>) -> Option<()> {
        let parts = self.path().parts().to_vec();
        for part in &parts {
            let is_equality =
                |of: &Condition<'_>| of.column == *part && of.comparison == Comparison::Equal;
            let Some(index) = conditions.iter().position(is_equality) else { break };
            self.prefix.push(Scalar::constant(conditions.swap_remove(index).value)?);
        }
        let next = *parts.get(self.prefix.len())?;
        for Condition { column, comparison, value } in conditions {
            let (side, is_included) = match comparison {
                Comparison::Equal => return None,
                Comparison::Greater => (&mut self.lower, false),
                Comparison::GreaterOrEqual => (&mut self.lower, true),
                Comparison::Less => (&mut self.upper, false),
                Comparison::LessOrEqual => (&mut self.upper, true),
            };
            let bound = Bound { value: Scalar::constant(value)?, is_included };
            if column != next || side.replace(bound).is_some() {
                return None;
            }
        }
        Some(())
    }

    fn is_likely_short(&self) -> bool {
        let has_two_ends = self.lower.is_some() && self.upper.is_some();
        self.limit.is_some() || !self.prefix.is_empty() || has_two_ends
    }

    /// Whether the range's key order satisfies `ORDER BY`.
    fn has_order(&self, order: &[(usize, bool)]) -> bool {
        let path = self.path();
        let fixed = &path.parts()[..self.prefix.len()];
        let demanded = order.iter().filter(|(column, _)| !fixed.contains(column));
        demanded.zip(fixed.len()..).all(|((column, desc), part)| {
            path.parts().get(part) == Some(column) && path.layout().is_desc(part) == *desc
        })
    }

    /// Returns the number of rows to read. Without a `LIMIT`, this is `ROWS_MAX + 1`, which detects
    /// a long range. Returns `None` if the `LIMIT` is not a number from 1 to `ROWS_MAX`.
    fn wanted(&self, params: &Params) -> Option<u32> {
        let Some(limit) = &self.limit else { return Some(ROWS_MAX + 1) };
        match limit.value(&[], params).ok()? {
            Value::Int64(rows) => u32::try_from(rows).ok().filter(|n| (1..=ROWS_MAX).contains(n)),
            _ => None,
        }
    }

    fn span(&self, params: &Params) -> Option<Span> {
        let prefix = self.prefix.iter().enumerate().map(|(part, of)| self.value(part, of, params));
        let prefix: Row = prefix.collect::<Option<_>>()?;
        let key = |last: Value| prefix.iter().cloned().chain([last]).collect::<Row>();
        let end = |bound: &Bound| {
            Some((key(self.value(prefix.len(), &bound.value, params)?), bound.is_included))
        };
        let low = match (&self.lower, &self.upper) {
            (Some(lower), _) => end(lower)?,
            // Start after NULL: it is the smallest key, but satisfies no comparison.
            (None, Some(_)) => (key(Value::Null), false),
            (None, None) => (prefix.clone(), true),
        };
        let high = self.upper.as_ref().map_or_else(|| Some((prefix.clone(), true)), end)?;
        let is_desc = self.path().layout().is_desc(prefix.len());
        let ((start, start_included), (end, end_included)) =
            if is_desc { (high, low) } else { (low, high) };
        Some(Span::Between { start, start_included, end, end_included })
    }

    /// Evaluates `of` as the value for key column `part`. Returns `None` if the value is NULL or
    /// its type differs from the column's. Floats also give `None`, because keys and comparisons
    /// order NaN differently.
    fn value(&self, part: usize, of: &Scalar, params: &Params) -> Option<Value> {
        let value = of.value(&[], params).ok()?;
        pending::refuse_to_read(&value).ok()?;
        let own = value.type_of().filter(|own| !matches!(own, Type::Float64 | Type::Float32))?;
        own.same_kind(&self.table.columns()[self.path().parts()[part]].data_type).then_some(value)
    }
}

/// The number of bytes that a value holds on the heap.
fn heap_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(all) => all.iter().map(|one| size_of::<Value>() + heap_bytes(one)).sum(),
        _ => 0,
    }
}

/// Chooses the primary key or an index, as a DataFusion scan would. Returns `None` if the scan
/// would read an index and then look up the rows.
fn way(table: &Table, conditions: &[Condition<'_>], needed: &[usize]) -> Option<Way> {
    let mut known = Constraints::new();
    for condition in conditions {
        // `true` is a dummy value: the choice is the same for all values except NULL.
        known.entry(condition.column).or_default().compare(condition.comparison, true.into());
    }
    choose(table, &known, needed, None).ok().filter(|way| !matches!(way, Way::Rows(_)))
}

/// Returns a query's `LIMIT`, if it has one. The outer `Option` is `None` if the query has an
/// `OFFSET`, or if the limit is neither a literal nor a parameter.
fn limit(query: &Query) -> Option<Option<Scalar>> {
    match &query.limit_clause {
        None => Some(None),
        Some(LimitClause::LimitOffset {
            limit: Some(rows @ Expr::Value(_)),
            offset: None,
            limit_by,
        }) if limit_by.is_empty() => Scalar::constant(rows).map(Some),
        Some(_) => None,
    }
}

/// Returns the `ORDER BY` columns, and whether each is `DESC`. Returns `None` if a sort key is not
/// a plain column of the table.
fn order(order_by: Option<&OrderBy>, simple: &Simple<'_>) -> Option<Vec<(usize, bool)>> {
    let Some(order_by) = order_by else { return Some(Vec::new()) };
    let OrderByKind::Expressions(keys) = &order_by.kind else { return None };
    let key = |by: &OrderByExpr| {
        let index = column(&by.expr, simple.table, simple.alias)?;
        let name = &simple.table.columns()[index].name;
        // In ORDER BY, an alias hides a column of the same name.
        let mut outputs = simple.names.iter().zip(&simple.columns);
        let is_hidden =
            outputs.any(|(out, of)| *of != index && out.name.eq_ignore_ascii_case(name));
        let is_plain = by.options.nulls_first.is_none() && by.with_fill.is_none();
        (is_plain && !is_hidden).then_some((index, by.options.asc == Some(false)))
    };
    keys.iter().map(key).collect()
}
