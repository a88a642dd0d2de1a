//! Time zones.

use std::sync::Arc;
use tables::catalog::Catalog;
use tables::internal::Result;

/// A time zone.
#[derive(Clone, Debug)]
pub struct Zone {
    name: Arc<str>,
}

impl Zone {
    /// Returns a database's default time zone, or `None` for UTC.
    pub fn of(catalog: &Catalog) -> Result<Option<Zone>> {
        catalog.time_zone.as_deref().map_or(Ok(None), Zone::find)
    }

    /// Looks up a default time zone by name. Returns `None` for UTC.
    pub fn find(name: &str) -> Result<Option<Zone>> {
        Ok((name != "UTC").then(|| Zone { name: name.into() }))
    }

    /// The name.
    pub fn name(&self) -> &str {
        &self.name
    }
}
