//! `GET_INTERNAL_SEQUENCE_STATE` and `GET_TABLE_COLUMN_IDENTITY_STATE`.
//!
//! The counters are read first, and the calls become literals. Such plans are not cached.

use super::Params;
use super::dialect::columns::unnamed;
use super::dialect::syntax::{cast, literal_of};
use super::engine::Engine;
use super::parsed::Parsed;
use super::result::{ResultSet, Tag};
use super::scan::Reader;
use crate::parser::sequence::{SEQUENCE_STATE, argument_of};
use sqlparser::ast::{
    DataType, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, Query, SelectItem,
    SetExpr, Value as Literal, visit_expressions, visit_expressions_mut,
};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use tables::catalog::{Catalog, Sequence};
use tables::internal::Result;
use tables::{Error, Field, Value};

/// The function that reads the counter of an identity column.
const IDENTITY_STATE: &str = "GET_TABLE_COLUMN_IDENTITY_STATE";

/// The owner of a counter, as a call names it.
enum Owner {
    Sequence(String),
    /// `table.column`.
    Column(String),
}

/// Whether a query reads a counter.
pub(crate) fn is_read_by(query: &Query) -> bool {
    let found = visit_expressions(query, |expr: &Expr| match owner_of(expr) {
        Some(_) => ControlFlow::Break(()),
        None => ControlFlow::Continue(()),
    });
    found.is_break()
}

/// Refuses a call that [`run`] has not replaced. `name` is in upper case.
pub(crate) fn refuse(name: &str) -> Result<()> {
    if name != SEQUENCE_STATE && name != IDENTITY_STATE {
        return Ok(());
    }
    Err(Error::unsupported(format!("{name} is not supported here"))
        .with_hint("call it in a read-only query, with a name that is not computed"))
}

/// Runs a query for which [`is_read_by`] is true.
pub(crate) async fn run(
    engine: &Engine,
    catalog: &Catalog,
    reader: &Reader,
    parsed: &Parsed,
    query: &Query,
    params: &Params,
) -> Result<ResultSet> {
    // A lock on a counter would block the transaction that reserves its next numbers.
    let (Reader::Snapshot(snapshot), None) = (reader, &catalog.rights) else {
        let message = "only a read-only query without a role can read the counter of a sequence";
        return Err(Error::unsupported(message));
    };
    let counters = tables::sequence::counters(snapshot, catalog).await?;
    let replaced = replace(query, catalog, &counters)?;
    let within = parsed.within.as_ref();
    let planned = engine.plan_within(catalog, reader, &replaced, params, within).await?;
    let mut columns = planned.columns.clone();
    let places = unnamed(query, catalog, &columns);
    name_calls(query, &mut columns);
    Ok(ResultSet::of_query(Tag::Select, columns, planned.stream()?).with_unnamed(places))
}

/// Names a result column after its call, because the planner only sees the substituted literal.
fn name_calls(query: &Query, columns: &mut [Field]) {
    let SetExpr::Select(select) = &*query.body else { return };
    // If `*` expands to several columns, the positions do not match.
    if select.projection.len() != columns.len() {
        return;
    }
    for (item, column) in select.projection.iter().zip(columns) {
        if let SelectItem::UnnamedExpr(expr) = item
            && owner_of(expr).is_some()
        {
            column.name = expr.to_string();
        }
    }
}

/// Replaces each call with the first counter value that no process has reserved, or with NULL if
/// the counter is still at its start.
fn replace(query: &Query, catalog: &Catalog, counters: &BTreeMap<u32, u64>) -> Result<Query> {
    let mut query = query.clone();
    let failed = visit_expressions_mut(&mut query, |expr: &mut Expr| {
        let Some(owner) = owner_of(expr) else { return ControlFlow::Continue(()) };
        let (id, sequence) = match find(&owner, catalog) {
            Ok(found) => found,
            Err(error) => return ControlFlow::Break(error),
        };
        let next = counters.get(&id).copied().filter(|next| *next > sequence.start.max(1));
        // The counter of an exhausted sequence is 2^63.
        let next = next.map(|next| i64::try_from(next).unwrap_or(i64::MAX));
        *expr = cast(literal_of(&next.map_or(Value::Null, Value::Int64)), DataType::Int64);
        ControlFlow::Continue(())
    });
    match failed {
        ControlFlow::Break(error) => Err(error),
        ControlFlow::Continue(()) => Ok(query),
    }
}

fn owner_of(expr: &Expr) -> Option<Owner> {
    if let Expr::Function(Function { name, args: FunctionArguments::List(list), .. }) = expr
        && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(literal)))] = &list.args[..]
        && let Literal::SingleQuotedString(column) = &literal.value
        && name.to_string().eq_ignore_ascii_case(IDENTITY_STATE)
    {
        return Some(Owner::Column(column.clone()));
    }
    argument_of(expr, SEQUENCE_STATE).map(Owner::Sequence)
}

/// Returns the id and the options of a sequence.
fn find<'c>(owner: &Owner, catalog: &'c Catalog) -> Result<(u32, &'c Sequence)> {
    match owner {
        Owner::Sequence(name) => catalog.objects.try_sequence(name),
        Owner::Column(name) => identity(name, catalog).ok_or_else(|| {
            Error::schema(format!("`{name}` is not an identity column"))
                .with_hint("write its name as 'table.column'")
        }),
    }
}

fn identity<'c>(name: &str, catalog: &'c Catalog) -> Option<(u32, &'c Sequence)> {
    let (table, column) = name.rsplit_once('.')?;
    let id = catalog.find(table)?.definition().column_named(column)?.sequence?;
    let sequence = catalog.objects.by_id(id)?.sequence()?;
    sequence.identity_of.is_some().then_some((id, sequence))
}
