//! Chooses the engine of a query.

use super::engine::Planned;
use super::parsed::Parsed;
use super::program::{Occasion, Program};
use super::scan::Reader;
use sqlparser::ast::Query;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::internal::Result;
use tables::{Code, ErrorKind};

/// A query with the plan of its engine.
pub(crate) enum Route {
    Native(Arc<Program>),
    DataFusion(Box<Planned>),
}

/// Plans a query. `is_locking` asks for the plan of a read-write transaction.
pub(crate) async fn route(
    occasion: &Occasion<'_>,
    catalog: &Catalog,
    parsed: &Parsed,
    query: &Query,
    is_locking: bool,
) -> Result<Route> {
    let Occasion { engine, params, .. } = *occasion;
    if let Some(program) = parsed.query_program(catalog, params, is_locking)? {
        return Ok(Route::Native(program));
    }
    let reader = match &occasion.reader {
        Reader::ReadWrite(txn, _) => Reader::ReadWrite(txn.clone(), parsed.least_lock()),
        snapshot => snapshot.clone(),
    };
    let error = match Box::pin(engine.plan_kept(catalog, &reader, parsed, query, params)).await {
        Ok(planned) => return Ok(Route::DataFusion(Box::new(planned))),
        Err(error) => error,
    };
    // A query that works under locks must work at a snapshot too.
    let is_refusal = error.code() == Code::Type
        || matches!(
            error.kind(),
            ErrorKind::Unsupported | ErrorKind::Syntax | ErrorKind::UnknownColumn
        );
    match parsed.query_program(catalog, params, true) {
        Ok(Some(program)) if is_refusal => Ok(Route::Native(program)),
        _ => Err(error),
    }
}
