//! Keeps the programs of one statement (Q2).

use super::program::Program;
use crate::query::Params;
use language::bind::{Declared, Parameters};
use parking_lot::Mutex;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::{Error, ErrorKind, Prefix};
use truetime::Timestamp;

/// The most programs that a statement keeps. NULLs among its parameters give it several.
const ENTRIES_MAX: usize = 16;

/// A part of a statement that has its own program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// A query, or the search for the rows of a change.
    Rows,
    Returning,
    /// The condition of `DO UPDATE`.
    ConflictFilter,
    /// The value of `DO UPDATE` for the column at this position.
    ConflictValue(usize),
}

/// The entries, the oldest first.
#[derive(Default)]
pub(crate) struct Cache(Mutex<Vec<Entry>>);

struct Entry {
    part: Part,
    /// The database, and the time of its schema.
    schema: (Prefix, Timestamp),
    parameters: Parameters,
    program: Result<Arc<Program>>,
}

impl Cache {
    pub(crate) fn get(
        &self,
        part: Part,
        catalog: &Catalog,
        params: &Params,
        declared: &Declared,
        compile: impl FnOnce(&Parameters) -> Result<Program>,
    ) -> Result<Arc<Program>> {
        let schema = (catalog.prefix, catalog.since);
        let fits = |entry: &&Entry| {
            (entry.part, entry.schema) == (part, schema) && entry.parameters.fit(params, declared)
        };
        if let Some(entry) = self.0.lock().iter().find(fits) {
            return entry.program.clone();
        }
        let parameters = Parameters::declared(params, declared);
        let program = compile(&parameters).map(Arc::new);
        // Errors for unknown tables and columns are not cached. A catalog with the same timestamp
        // may have a new table, and the hint for a column must not reach a session with a role.
        let kind = program.as_ref().err().map(Error::kind);
        if !matches!(kind, Some(ErrorKind::UnknownTable | ErrorKind::UnknownColumn)) {
            let mut entries = self.0.lock();
            if entries.len() >= ENTRIES_MAX {
                entries.remove(0);
            }
            entries.push(Entry { part, schema, parameters, program: program.clone() });
        }
        program
    }
}
