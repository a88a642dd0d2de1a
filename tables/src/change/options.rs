//! Database options.

use super::draft::Draft;
use crate::SqlError;
use crate::error::Result;

impl Draft<'_> {
    /// Returns the `default_time_zone` option, or `None` if it is not set.
    pub(super) fn time_zone(&self) -> Option<&str> {
        match &self.time_zone {
            Some(changed) => changed.as_deref(),
            None => self.catalog.time_zone.as_deref(),
        }
    }

    /// Sets the `default_time_zone` option. Passing `None` removes it.
    ///
    /// # Errors
    /// `Schema` if the database has tables, because their expressions and stored values depend on
    /// the zone.
    pub fn set_time_zone(&mut self, zone: Option<&str>) -> Result<(), SqlError> {
        if self.time_zone() == zone {
            return Ok(());
        }
        // Also check the tables that this draft drops, because they stay in use until the change
        // takes effect.
        let before = self.catalog.tables().map(|table| table.name());
        let table = self.tables().map(|table| &table.name[..]).chain(before).next();
        if let Some(table) = table {
            let message = "default_time_zone cannot change while the database has tables";
            return Err(SqlError::schema(format!("{message}: `{table}`"))
                .with_hint("set the option before the first CREATE TABLE"));
        }
        self.time_zone = Some(zone.map(str::to_owned));
        Ok(())
    }
}
