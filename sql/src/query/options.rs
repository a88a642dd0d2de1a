//! What differs between the runs of one statement, besides the values of its parameters.

use super::cache::Cache;
use super::postgres::Scope;
use crate::postgres::State;
use engine::Settings;
use language::bind::{Declared, Files, Quotes};
use proto::KeyRange;
use scalar::functions::requests::SecureContext;
use std::sync::Arc;

/// The options of one run of a statement.
#[derive(Clone, Default)]
pub struct RunOptions {
    /// Whether the result keeps its plan for profiling.
    pub is_profiled: bool,
    /// Whether the statement waits for all others under overload (Y17).
    pub has_low_priority: bool,
    /// What `SECURE_CONTEXT` reads. No plan holds these values.
    pub secure_context: Option<Arc<SecureContext>>,
    /// The estimates of an earlier result. The query then has that result's plan, whatever the samples
    /// say now, so its rows come in the same order.
    pub estimates: Option<Arc<[u8]>>,
    /// The parameters that got an example value, because the client sent none. A plan shows their names.
    pub examples: Vec<String>,
    /// Whether strict mode applies in every database.
    pub(super) is_always_strict: bool,
    pub(super) declared: Arc<Declared>,
    /// Set if the statement may read files.
    pub(super) files: Option<Arc<dyn Files>>,
    /// The settings of a statement in PostgreSQL's dialect.
    pub(crate) scope: Option<Arc<Scope>>,
    /// Set if the statement comes through the PostgreSQL port.
    pub(crate) connection: Option<Arc<State>>,
    variant: Option<Arc<Variant>>,
}

/// The options that change a plan, although the statement's cache does not tell them apart. A run with
/// one of them has its own cache.
#[derive(Default)]
struct Variant {
    settings: Settings,
    within: Option<KeyRange>,
    quotes: Option<Arc<Quotes>>,
    programs: Cache,
}

impl RunOptions {
    /// Restricts a partitioned change or query to a range of primary keys.
    pub fn restrict(&mut self, within: Option<KeyRange>) {
        self.vary(|variant| variant.within = within);
    }

    /// Chooses the settings of the planner.
    pub(crate) fn plan_with(&mut self, settings: Settings) {
        if settings != self.settings() {
            self.vary(|variant| variant.settings = settings);
        }
    }

    /// Lets the binder report strings that look like columns.
    pub(super) fn report(&mut self, quotes: Quotes) {
        self.vary(|variant| variant.quotes = Some(Arc::new(quotes)));
    }

    /// Declares the types of parameters.
    pub(crate) fn declare(&mut self, declared: Declared) {
        self.declared = Arc::new(declared);
    }

    fn vary(&mut self, change: impl FnOnce(&mut Variant)) {
        let mut variant = Variant {
            settings: self.settings(),
            within: self.within().cloned(),
            quotes: self.variant.as_ref().and_then(|variant| variant.quotes.clone()),
            programs: Cache::default(),
        };
        change(&mut variant);
        self.variant = Some(Arc::new(variant));
    }

    /// The options for a statement that runs as a part of this one.
    pub(super) fn of_part(&self) -> RunOptions {
        let mut part = RunOptions { is_profiled: false, estimates: None, ..self.clone() };
        if part.variant.is_some() {
            part.restrict(None);
        }
        part
    }

    pub(super) fn settings(&self) -> Settings {
        self.variant.as_ref().map_or_else(Settings::default, |variant| variant.settings)
    }

    pub(crate) fn within(&self) -> Option<&KeyRange> {
        self.variant.as_ref()?.within.as_ref()
    }

    pub(crate) fn quotes(&self) -> Option<&Quotes> {
        self.variant.as_ref()?.quotes.as_deref()
    }

    pub(super) fn own_programs(&self) -> Option<&Cache> {
        self.variant.as_ref().map(|variant| &variant.programs)
    }
}
