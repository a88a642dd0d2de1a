//! System tables. `INFORMATION_SCHEMA` describes the schema, using the same columns as Cloud
//! Spanner. `SPANNER_SYS` shows running and past queries and transactions, and table sizes.
//!
//! Each file defines the tables for one topic: their columns, and the functions that build their
//! rows. `INFORMATION_SCHEMA` rows are built from a catalog, so a query sees the schema as of its
//! timestamp (R6).
//!
//! A table's columns are declared in a single string, which [`declaration`] describes. A row may
//! omit nullable columns at its end.

mod absent;
pub(crate) mod activity;
pub(crate) mod attempts;
mod columns;
mod constraints;
mod database;
mod declaration;
mod graphs;
mod indexes;
mod intervals;
mod jobs;
pub(crate) mod locks;
mod lookup;
pub(crate) mod observe;
mod optimizer;
pub(crate) mod postgres;
mod privileges;
mod relations;
mod routines;
mod samples;
pub(crate) mod sizes;
pub(crate) mod statements;
mod streams;
mod unmeasured;

use crate::parser::{INFORMATION_SCHEMA, SPANNER_SYS, is_system_schema};
use crate::postgres::State;
use activity::Activity;
use engine::SystemRows;
use futures::future::BoxFuture;
use language::postgres::{CATALOG, STEPS};
use language::syntax::walk;
use lookup::{Lookup, Wanted, wants};
use scalar::Datum;
use sqlparser::ast::{ObjectName, Query};
use std::ops::ControlFlow;
use std::sync::{Arc, LazyLock};
use tables::Result;
use tables::catalog::{Catalog, Column};
use tables::lease::Schema;
use tables::{Error, ErrorKind, Prefix, Row, nearest};

/// The tables of `INFORMATION_SCHEMA` in which each row belongs to one table, and the position of its name.
const BY_TABLE: [&str; 5] = ["COLUMNS", "COLUMN_OPTIONS", "INDEXES", "INDEX_COLUMNS", "TABLES"];
const TABLE_NAME: usize = 2;

/// The declaration of an `INFORMATION_SCHEMA` table.
struct Declaration {
    name: &'static str,
    /// The columns as a single string, in the format that [`declaration`] describes.
    columns: &'static str,
    rows: fn(&Catalog) -> Vec<Row>,
}

/// A system table.
#[derive(Debug)]
struct SystemTable {
    schema: &'static str,
    name: &'static str,
    columns: Vec<Column>,
    rows: Rows,
}

/// The source of a table's rows.
#[derive(Clone, Copy, Debug)]
enum Rows {
    Schema(fn(&Catalog) -> Vec<Row>),
    Activity(fn(&Activity, Prefix) -> Vec<Row>),
    /// Rows that are built from data requested from the groups.
    Stored(Ask),
    Sampled,
}

/// Asks the groups for the rows of a system table.
type Ask = for<'a> fn(&'a Arc<Schema>, &'a Catalog) -> BoxFuture<'a, Result<Vec<Row>>>;

/// All system tables, sorted by schema and name.
static TABLES: LazyLock<Vec<SystemTable>> = LazyLock::new(|| {
    let groups = [
        absent::TABLES,
        columns::TABLES,
        constraints::TABLES,
        database::TABLES,
        graphs::TABLES,
        indexes::TABLES,
        privileges::TABLES,
        relations::TABLES,
        routines::TABLES,
        streams::TABLES,
    ];
    let declared = groups.into_iter().flatten().map(|table| {
        let rows = Rows::Schema(table.rows);
        SystemTable::new(INFORMATION_SCHEMA, table.name, table.columns, rows)
    });
    let groups = [
        activity::TABLES,
        attempts::TABLES,
        jobs::TABLES,
        locks::TABLES,
        optimizer::TABLES,
        samples::TABLES,
        sizes::TABLES,
        statements::TABLES,
    ];
    let own = groups.into_iter().flatten();
    let own = own.map(|(name, columns, rows)| SystemTable::new(SPANNER_SYS, name, columns, *rows));
    let empty = unmeasured::TABLES.iter().map(|(name, columns)| {
        SystemTable::new(SPANNER_SYS, name, &format!(";{columns}"), Rows::Schema(none))
    });
    let mut tables: Vec<SystemTable> = declared.chain(own).chain(empty).collect();
    tables.sort_by_key(|table| (table.schema, table.name));
    tables
});

/// Whether a query refers to a system table.
pub(crate) fn is_read_by(query: &Query) -> bool {
    let names_one = |name: &ObjectName| match &name.0[..] {
        [schema, _] if schema.as_ident().is_some_and(|schema| is_system_schema(&schema.value)) => {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    };
    walk::relations(query, names_one).is_break()
}

/// Returns the columns of a system table.
pub(crate) fn columns(schema: &str, name: &str) -> Result<&'static [Column]> {
    if schema == CATALOG {
        return postgres::columns(name);
    }
    Ok(&find(schema, name)?.columns)
}

/// Returns the rows of each of the `named` tables that the session may see.
///
/// # Errors
/// Fails if a group does not respond, or with `PermissionDenied`.
pub(crate) async fn load(
    named: &[[String; 2]],
    catalog: &Arc<Catalog>,
    activity: &Arc<Activity>,
    connection: Option<&Arc<State>>,
    steps: &[(&str, Vec<Row>)],
) -> Result<Vec<Arc<dyn SystemRows>>> {
    let mut loaded = Vec::with_capacity(named.len());
    let closed = || Error::internal("the database of this query is not open");
    for [schema, name] in named {
        if schema == STEPS {
            let (_, rows) = steps.iter().find(|(own, _)| own == name).ok_or_else(|| {
                Error::unsupported(
                    "a change of rows in WITH needs an ordinary read-write transaction",
                )
            })?;
            loaded.push(Lookup::of(
                rows.iter().map(|row| row.iter().map(Datum::from).collect()).collect(),
            ));
            continue;
        }
        if schema.eq_ignore_ascii_case(CATALOG) {
            loaded.push(postgres::load(&name.to_lowercase(), catalog, activity, connection).await?);
            continue;
        }
        let table = find(schema, name)?;
        privileges::check(table, catalog)?;
        let mut rows = match table.rows {
            Rows::Schema(rows) if BY_TABLE.contains(&table.name) => {
                let catalog = catalog.clone();
                let build = move |wanted: Option<&Wanted>| table.of_tables(rows, &catalog, wanted);
                loaded.push(Lookup::lazy(vec![TABLE_NAME], Box::new(build)));
                continue;
            }
            Rows::Schema(rows) => rows(catalog),
            Rows::Activity(rows) => rows(activity, catalog.prefix),
            Rows::Stored(rows) => {
                let schema = activity.schema(catalog.prefix).ok_or_else(closed)?;
                rows(&schema, catalog).await?
            }
            Rows::Sampled => {
                let schema = activity.schema(catalog.prefix).ok_or_else(closed)?;
                samples::rows(&activity.samples, &schema, catalog).await?
            }
        };
        if (table.schema, table.name) == (INFORMATION_SCHEMA, "DATABASE_OPTIONS") {
            let schema = activity.schema(catalog.prefix).ok_or_else(closed)?;
            rows.extend(database::retention(&schema).await?);
        }
        privileges::conceal(table, &mut rows, catalog);
        let visible = privileges::visible(table, rows, catalog);
        loaded.push(Lookup::of(visible.iter().map(|row| table.complete(row)).collect()));
    }
    Ok(loaded)
}

/// Looks up a system table by schema and name, ignoring case.
///
/// # Errors
/// `UnknownTable`, with the closest matching name as a hint.
fn find(schema: &str, name: &str) -> Result<&'static SystemTable> {
    let tables = || TABLES.iter().filter(move |table| table.schema.eq_ignore_ascii_case(schema));
    let found = tables().find(|table| table.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| {
        let message = format!("table `{schema}.{name}` does not exist");
        let error =
            Error::new(ErrorKind::UnknownTable, message).with_table(&format!("{schema}.{name}"));
        match nearest(name, tables().map(|table| table.name)) {
            Some(meant) => error.with_hint(format!("did you mean `{schema}.{meant}`?")),
            None => error.with_hint("INFORMATION_SCHEMA.TABLES lists all tables"),
        }
    })
}

impl SystemTable {
    fn new(schema: &'static str, name: &'static str, columns: &str, rows: Rows) -> SystemTable {
        SystemTable { schema, name, columns: declaration::parse(columns), rows }
    }

    /// Builds the rows of one of [`BY_TABLE`].
    fn of_tables(
        &self,
        build: fn(&Catalog) -> Vec<Row>,
        catalog: &Catalog,
        wanted: Option<&Wanted>,
    ) -> Vec<Vec<Datum>> {
        let is_wanted = |name: &str| wants(wanted, 0, name);
        let listed = wanted.map(|_| catalog.listing(|table| is_wanted(table.name())));
        let mut rows = build(listed.as_ref().unwrap_or(catalog));
        if self.name == "COLUMNS" {
            rows.extend(columns::of_views(catalog, &is_wanted));
        }
        privileges::visible(self, rows, catalog).iter().map(|row| self.complete(row)).collect()
    }

    /// Converts a row, and adds NULL for each column that it omits.
    fn complete(&self, row: &Row) -> Vec<Datum> {
        let omitted = &self.columns[row.len()..];
        debug_assert!(omitted.iter().all(|column| !column.not_null), "{}", self.name);
        row.iter().map(Datum::from).chain(omitted.iter().map(|_| Datum::Null)).collect()
    }
}

/// The rows of a table that is always empty.
fn none(_: &Catalog) -> Vec<Row> {
    Vec::new()
}

/// Splits `schema.name` into its two parts. The schema is empty if the name has no dot.
fn in_schema(name: &str) -> [&str; 2] {
    name.split_once('.').map_or(["", name], |(schema, name)| [schema, name])
}

/// Returns the `…_CATALOG`, `…_SCHEMA` and `…_NAME` column values for a table, index or other
/// element.
fn named(name: &str) -> Row {
    let [schema, name] = in_schema(name);
    vec!["".into(), schema.into(), name.into()]
}

/// Returns the `OPTION_NAME`, `OPTION_TYPE` and `OPTION_VALUE` column values.
fn option_row((name, value): &(String, String)) -> Row {
    let (of, value) = match &value[..] {
        "true" | "false" => ("BOOL", value.to_uppercase()),
        _ if value.parse::<i64>().is_ok() => ("INT64", value.clone()),
        _ => ("STRING", value.clone()),
    };
    vec![name[..].into(), of.into(), value.into()]
}

/// Formats a boolean as `YES` or `NO`, following the SQL standard.
fn yes(is_true: bool) -> &'static str {
    if is_true { "YES" } else { "NO" }
}
