//! Runs the statements that only read, for both kinds of transactions.

use crate::execute::dml::search::Statement;
use crate::execute::locate::{locate, of_parameter};
use crate::execute::show;
use crate::parser::{Ast, Name, Show};
use crate::query::Params;
use crate::query::engine::Engine;
use crate::query::explain::{self, explain};
use crate::query::parsed::Parsed;
use crate::query::program::StatementContext;
use crate::query::result::ResultSet;
use crate::system::activity::{Active, Tag as RequestTag, Work};
use futures::future::{BoxFuture, Either, select};
use language::names::meant;
use tables::catalog::Catalog;
use tables::{Error, Result};

/// Makes an error refer to the statement as the user wrote it.
pub(super) fn as_written(
    result: Result<ResultSet>,
    parsed: &Parsed,
    params: &Params,
) -> Result<ResultSet> {
    result.map_err(|error| locate(of_parameter(error, params), parsed))
}

/// Lists a statement in `SPANNER_SYS` until the returned [`Active`] is dropped.
pub(super) fn begin(
    engine: &Engine,
    catalog: &Catalog,
    parsed: &Parsed,
    is_read_write: bool,
    tag: &RequestTag,
) -> Active {
    let work = Work::Query { text: parsed.text.clone(), is_read_write };
    engine.activity.begin(catalog.prefix, work, tag.clone())
}

pub(super) async fn run_query(
    context: StatementContext<'_>,
    parsed: &Parsed,
    tag: &RequestTag,
) -> Result<ResultSet> {
    let StatementContext { engine, catalog, params, .. } = context;
    let program = parsed.query_program(catalog, params, context.is_locking())?;
    // Such a query is not worth listing among the active ones.
    if program.plan.has_one_row() {
        return program.query(context, None, ()).await;
    }
    let active = begin(engine, catalog, parsed, context.is_locking(), tag);
    let mut cancelled = active.cancelled();
    let result = unless(
        &mut cancelled,
        Box::pin(program.query(context, parsed.run.estimates.as_ref(), active)),
    )
    .await?;
    Ok(result.until(cancelled))
}

/// Awaits a statement's work, and drops it if the statement is cancelled first.
pub(in crate::execute) async fn unless<T>(
    cancelled: &mut BoxFuture<'static, Error>,
    work: BoxFuture<'_, Result<T>>,
) -> Result<T> {
    match select(cancelled, work).await {
        Either::Left((error, _)) => Err(error),
        Either::Right((done, _)) => done,
    }
}

/// Runs a read-only statement. Returns `None` if the statement changes rows.
pub(super) async fn read_statement(
    context: StatementContext<'_>,
    parsed: &Parsed,
    tag: &RequestTag,
) -> Option<Result<ResultSet>> {
    let StatementContext { catalog, params, .. } = context;
    let table = |name: &Name| {
        catalog.table(&meant(catalog, &name.text)).map_err(|error| error.at(name.position))
    };
    Some(match parsed.statement() {
        Ast::Query(_) => run_query(context, parsed, tag).await,
        Ast::Explain { analyze, .. } => {
            Box::pin(explain(StatementContext { is_measured: *analyze, ..context }, parsed)).await
        }
        Ast::ExplainChange { analyze: false, .. } => {
            let change = parsed.explained_change()?;
            let lines = Statement { parsed: &change, catalog, params }.explain(context);
            Box::pin(lines).await.map(explain::result_of)
        }
        Ast::Show(Show::Tables) => Ok(show::tables(catalog)),
        Ast::Show(Show::Indexes(None)) => Ok(show::indexes(catalog.tables())),
        Ast::Show(Show::Indexes(Some(name))) => {
            table(name).map(|table| show::indexes(std::iter::once(table)))
        }
        Ast::Show(Show::Columns(name)) => {
            table(name).map(|table| show::describe(table)).or_else(|error| {
                show::describe_file(parsed.files().filter(|_| !catalog.is_strict()), &name.text)
                    .unwrap_or(Err(error))
            })
        }
        Ast::Show(Show::CreateTable(name)) => {
            table(name).and_then(|table| show::create_statement(table, catalog))
        }
        _ => return None,
    })
}
