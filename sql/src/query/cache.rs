//! Keeps the programs of one statement (Q2).

use super::postgres::Scope;
use super::program::Program;
use crate::query::Params;
use language::bind::{Declared, Files, Parameters};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::{Error, ErrorKind, Field, Prefix, Type};
use truetime::Timestamp;

/// The most programs that a statement keeps. NULLs among its parameters give it several.
const ENTRIES_MAX: usize = 16;

/// A part of a statement that has its own program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// A query, or the search for the rows of a change.
    Rows,
    Returning,
    /// The same over the columns of joined tables too.
    JoinedReturning,
    /// The condition of `DO UPDATE`.
    ConflictFilter,
    /// The value of `DO UPDATE` for the column at this position.
    ConflictValue(usize),
}

/// The parameters of a statement, with the types that their places imply.
pub(crate) type Inferred = BTreeMap<String, Option<Type>>;

#[derive(Default)]
pub(crate) struct Cache {
    /// The oldest first.
    entries: Mutex<Vec<Entry>>,
    inference: Mutex<Option<Inference>>,
}

/// The types that were last inferred, with their schema and declarations.
struct Inference {
    schema: (Prefix, Timestamp),
    declared: Vec<Field>,
    types: Inferred,
}

struct Entry {
    part: Part,
    /// The database, and the time of its schema.
    schema: (Prefix, Timestamp),
    scope: Option<Arc<Scope>>,
    parameters: Parameters,
    program: Result<Arc<Program>>,
}

/// All that a program depends on, besides its statement.
#[derive(Clone, Copy)]
pub(crate) struct Key<'k> {
    pub(crate) catalog: &'k Catalog,
    pub(crate) params: &'k Params,
    pub(crate) declared: &'k Declared,
    pub(crate) scope: Option<&'k Arc<Scope>>,
    pub(crate) files: Option<&'k dyn Files>,
}

impl Entry {
    fn fits(&self, Key { catalog, params, declared, scope, .. }: Key<'_>) -> bool {
        self.schema == (catalog.prefix, catalog.since)
            && self.scope.as_ref() == scope
            && self.parameters.fit(params, declared)
    }
}

impl Cache {
    /// Whether programs for this schema and these parameters are kept, and all are short (Q11).
    pub(crate) fn is_short(&self, key: Key<'_>) -> bool {
        let entries = self.entries.lock();
        let mut kept = entries.iter().filter(|entry| entry.fits(key)).peekable();
        let is_short =
            |program: &Arc<Program>| program.plan.is_short() && program.system.is_empty();
        kept.peek().is_some() && kept.all(|entry| entry.program.as_ref().is_ok_and(is_short))
    }

    pub(crate) fn inferred(&self, catalog: &Catalog, declared: &[Field]) -> Option<Inferred> {
        let kept = self.inference.lock();
        let fits = |known: &&Inference| {
            known.schema == (catalog.prefix, catalog.since) && known.declared == declared
        };
        kept.as_ref().filter(fits).map(|known| known.types.clone())
    }

    pub(crate) fn keep_inferred(&self, catalog: &Catalog, declared: &[Field], types: Inferred) {
        let schema = (catalog.prefix, catalog.since);
        *self.inference.lock() = Some(Inference { schema, declared: declared.to_vec(), types });
    }

    pub(crate) fn get(
        &self,
        part: Part,
        key: Key<'_>,
        compile: impl FnOnce(&Parameters) -> Result<Program>,
    ) -> Result<Arc<Program>> {
        // A draft has the timestamp of the catalog that it began with (G29).
        if key.catalog.is_draft() {
            return compile(&Parameters::declared(key.params, key.declared)).map(Arc::new);
        }
        let fits = |entry: &&Entry| entry.part == part && entry.fits(key);
        if let Some(entry) = self.entries.lock().iter().rfind(fits) {
            return entry.program.clone();
        }
        let parameters = Parameters::declared(key.params, key.declared);
        let program = compile(&parameters).map(Arc::new);
        // Errors for unknown tables and columns are not cached. A catalog with the same timestamp
        // may have a new table, and the hint for a column must not reach a session with a role.
        let kind = program.as_ref().err().map(Error::kind);
        if !matches!(kind, Some(ErrorKind::UnknownTable | ErrorKind::UnknownColumn))
            && !key.files.is_some_and(Files::is_used)
        {
            let mut entries = self.entries.lock();
            if entries.len() >= ENTRIES_MAX {
                entries.remove(0);
            }
            let (schema, scope) = ((key.catalog.prefix, key.catalog.since), key.scope.cloned());
            entries.push(Entry { part, schema, scope, parameters, program: program.clone() });
        }
        program
    }
}
