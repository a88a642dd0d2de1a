//! Plans a view or a function of the schema, to learn what it uses (J14).

use super::failures::{from_panic, with_signatures};
use super::program::Program;
use super::{NO_PARAMS, stack};
use crate::parser::hints::StatementHints;
use crate::system;
use engine::Settings;
use language::bind::{self, Environment, Parameters};
use language::postgres::restate::Places;
use scalar::Zone;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tables::Result;
use tables::catalog::Uses;
use tables::catalog::{Catalog, Dialect, Object};
use tables::{Code, Error};

/// See [`Formulas::resolve`](tables::formula::Formulas::resolve). The result depends neither on a
/// session's rights nor on strict mode.
pub(crate) fn resolve(catalog: &Catalog, object: &Object) -> Result<Uses> {
    planned(catalog, object).map(|(uses, _)| uses)
}

/// See [`Formulas::restate`](tables::formula::Formulas::restate).
pub(crate) fn restate(old: &Catalog, new: &Catalog, view: &Object) -> Vec<String> {
    let found = (old.dialect == Dialect::Postgres).then(|| planned(old, view).ok()).flatten();
    found.map_or(Vec::new(), |(_, places)| places.restated(old, new, view))
}

fn planned(catalog: &Catalog, object: &Object) -> Result<(Uses, Places)> {
    let mut catalog = catalog.clone().with_strict(false);
    catalog.rights = None;
    let zone = Zone::of(&catalog)?;
    let options = language::postgres::Options::default();
    let plan = AssertUnwindSafe(|| {
        let environment = Environment {
            postgres: (catalog.dialect == Dialect::Postgres).then_some(&options),
            catalog: &catalog,
            zone: zone.as_ref(),
            parameters: &Parameters::of(&NO_PARAMS),
            hints: &StatementHints::default(),
            system: system::columns,
            steps: &[],
            files: None,
            quotes: None,
        };
        let (bound, uses, places) = bind::declared(environment, object)?;
        if bound.is_for_update {
            let message = format!("a {} cannot have FOR UPDATE", object.what());
            return Err(Error::new(Code::NotAllowed, message));
        }
        // Only the planner knows whether a forced index can serve the query.
        Program::new(bound, Vec::new(), Settings::default()).map(|_| (uses, places))
    });
    let planned =
        stack::parsing(|| catch_unwind(plan)).unwrap_or_else(|panic| Err(from_panic(&*panic)));
    // A position would refer to the stored text, and not to the statement.
    planned.map_err(|error| with_signatures(error).without_position())
}
