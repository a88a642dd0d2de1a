//! Drop protection. The Cloud Spanner API stores it in its registry, and it binds every caller.

use super::Databases;
use prost::Message;
use tables::Result;
use tables::read::TableRows;
use tables::{Error, Value};
use txn::client::TimestampBound;

/// The database in which the Cloud Spanner API keeps its resources.
pub const REGISTRY: &str = "spanner-names";
/// Its table. A row has a resource's name in the API, its name in the universe, and its message.
pub const RESOURCES: &str = "Resources";

/// A part of the API's message `Database`.
#[derive(Message)]
struct Options {
    #[prost(bool, tag = "11")]
    enable_drop_protection: bool,
}

impl Databases {
    /// Refuses to drop a protected database, or the registry while it protects one.
    pub(super) async fn check_unprotected(&self, name: &str) -> Result<()> {
        if !self.list().await?.iter().any(|known| known == REGISTRY) {
            return Ok(());
        }
        let catalog = self.known.open(REGISTRY).await?.1.last();
        let Some(table) = catalog.find(RESOURCES) else { return Ok(()) };
        let mut rows = TableRows::new(self.client.snapshot(TimestampBound::Strong)?, table.clone());
        while let Some(page) = rows.next_page().await? {
            page.iter().try_for_each(|row| check_resource(row, name))?;
        }
        Ok(())
    }
}

fn check_resource(row: &[Value], dropped: &str) -> Result<()> {
    let [Value::String(path), Value::String(target), Value::Bytes(record), ..] = row else {
        return Ok(());
    };
    let is_database = path.rsplit('/').nth(1) == Some("databases");
    let is_affected =
        dropped.eq_ignore_ascii_case(target) || dropped.eq_ignore_ascii_case(REGISTRY);
    let damaged = |error| Error::internal(format!("the record of {path} is damaged: {error}"));
    if is_database
        && is_affected
        && Options::decode(&record[..]).map_err(damaged)?.enable_drop_protection
    {
        let hint = format!("turn off enable_drop_protection of {path} in the Cloud Spanner API");
        return Err(
            Error::schema(format!("database `{target}` has drop protection")).with_hint(hint)
        );
    }
    Ok(())
}
