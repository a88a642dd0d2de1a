//! The default time zone of databases. A database without the `default_time_zone` option uses UTC,
//! but Cloud Spanner clients expect [`TIME_ZONE`]. The option is therefore set on databases created
//! through the API, and statements that change it behave as in Cloud Spanner.

use crate::registry::TIME_ZONE;
use sql::catalog::{Catalog, Statements};

/// Returns the statements that recreate a schema in another database through the API.
pub(super) fn schema(catalog: &Catalog, database: &str) -> Vec<String> {
    let zone = catalog.time_zone.as_deref().unwrap_or("UTC");
    let option = (zone != TIME_ZONE).then(|| set(database, zone));
    let mut statements = Statements::new(catalog);
    statements.has_descriptors = false; // the reply has a separate field for the descriptors
    option.into_iter().chain(statements.elements()).collect()
}

fn set(database: &str, zone: &str) -> String {
    format!("ALTER DATABASE `{database}` SET OPTIONS (default_time_zone = '{zone}')")
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::Prefix;
    use truetime::Timestamp;

    #[test]
    fn only_other_zones_are_part_of_the_schema() {
        let usual = Catalog::in_zone(Prefix::MAIN, Timestamp::MIN, &[], Some(TIME_ZONE.into()));
        assert_eq!(schema(&usual.expect("whole"), "db"), [""; 0]);
        assert_eq!(schema(&Catalog::default(), "db"), [set("db", "UTC")]);
    }
}
