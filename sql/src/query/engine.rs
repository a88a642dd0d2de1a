//! What the statements of all databases of a universe share.

use super::ambient::Ambient;
use super::ambient::Time;
use super::memory::Memory;
use super::parsed::Parsed;
use super::texts::Texts;
use crate::system::activity::Activity;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tables::Result;
use tables::catalog::{Catalog, Dialect};

/// The maximum length of a cached statement in bytes.
const PARSED_BYTES_MAX: usize = 4_096;

/// The ways to read a text.
#[derive(Clone, Copy)]
pub(crate) enum Grammar {
    GoogleSql,
    Postgres,
    /// With the integers of Cloud Spanner (G35).
    WidePostgres,
}

impl From<Dialect> for Grammar {
    fn from(dialect: Dialect) -> Grammar {
        match dialect {
            Dialect::GoogleSql => Grammar::GoogleSql,
            Dialect::Postgres => Grammar::Postgres,
        }
    }
}

pub(crate) struct Engine {
    pub(crate) ambient: Arc<Ambient>,
    pub(crate) memory: Arc<Memory>,
    /// For each grammar.
    parsed: [Mutex<Texts<Arc<Parsed>>>; 3],
    pub(crate) activity: Arc<Activity>,
    pub(crate) admission: Arc<super::admission::Admission>,
    /// The number of rows that queries have read from tables.
    pub(crate) rows_read: Arc<AtomicU64>,
    /// The number of rows that statements have handed to the row writer.
    pub(crate) rows_changed: AtomicU64,
    /// Whether all databases are in strict mode, whatever their options.
    is_always_strict: AtomicBool,
    /// Whether queries may force `NULL_FILTERED` indexes that may lack rows.
    pub(crate) skips_index_check: AtomicBool,
}

impl Engine {
    /// Creates the engine.
    pub(crate) fn new(time: Time, memory: Arc<Memory>) -> Result<Engine> {
        Ok(Engine {
            ambient: Arc::new(Ambient::new(time)?),
            memory,
            admission: Arc::default(),
            parsed: std::array::from_fn(|_| Mutex::new(Texts::new())),
            activity: Arc::default(),
            rows_read: Arc::default(),
            rows_changed: AtomicU64::new(0),
            is_always_strict: AtomicBool::new(false),
            skips_index_check: AtomicBool::new(false),
        })
    }

    /// Puts all databases into strict mode.
    pub(crate) fn make_strict(&self) {
        self.is_always_strict.store(true, Ordering::Relaxed);
        self.parsed.iter().for_each(|texts| *texts.lock() = Texts::new());
    }

    /// Whether the database with this catalog is in strict mode.
    pub(crate) fn is_strict(&self, catalog: &Catalog) -> bool {
        catalog.is_strict() || self.is_always_strict.load(Ordering::Relaxed)
    }

    /// Returns a statement from the cache.
    pub(crate) fn kept(&self, sql: &str, grammar: Grammar) -> Option<Arc<Parsed>> {
        self.parsed[grammar as usize].lock().get(sql)
    }

    /// Parses a statement, or returns it from the cache.
    pub(crate) fn parse(&self, sql: &str, grammar: impl Into<Grammar>) -> Result<Arc<Parsed>> {
        let grammar = grammar.into();
        if let Some(known) = self.kept(sql, grammar) {
            return Ok(known);
        }
        let mut parsed = match grammar {
            Grammar::Postgres => Parsed::in_postgres(sql)?,
            Grammar::WidePostgres => Parsed::with_width(sql, true)?,
            Grammar::GoogleSql => {
                let checks_index = !self.skips_index_check.load(Ordering::Relaxed);
                Parsed::with_index_check(sql, checks_index)?
            }
        };
        parsed.run.is_always_strict = self.is_always_strict.load(Ordering::Relaxed);
        let parsed = Arc::new(parsed);
        if sql.len() <= PARSED_BYTES_MAX && parsed.is_repeatable() {
            self.parsed[grammar as usize].lock().insert(sql, parsed.clone());
        }
        Ok(parsed)
    }

    /// The number of rows that queries have read from tables since the engine was created.
    pub(crate) fn rows_read(&self) -> u64 {
        self.rows_read.load(Ordering::Relaxed)
    }
}
