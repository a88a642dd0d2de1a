//! The text of `GetDatabaseDdl`.

use crate::registry::TIME_ZONE;
use sql::catalog::{Catalog, Dialect, Statements};
use tables::catalog::{DEFAULT_SEQUENCE_KIND, options_text};

/// Returns the statements that recreate a schema in another database through the API. `retention` is
/// the period, unless the database has the default one.
///
/// The API gives new databases the zone [`TIME_ZONE`], whereas one without that option uses UTC.
pub(super) fn statements(
    catalog: &Catalog,
    database: &str,
    retention: Option<String>,
) -> Vec<String> {
    let zone =
        Some(catalog.time_zone.as_deref().unwrap_or("UTC")).filter(|zone| *zone != TIME_ZONE);
    let own =
        [("default_time_zone", zone.map(str::to_owned)), ("version_retention_period", retention)];
    let own = own.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    let name = catalog.dialect.name(database);
    let set = |option: (String, String)| match catalog.dialect {
        Dialect::GoogleSql => {
            format!("ALTER DATABASE {name} SET OPTIONS ({})", options_text(&vec![option]))
        }
        Dialect::Postgres => {
            format!(
                "ALTER DATABASE {name} SET spanner.{} = {}",
                option.0,
                catalog.dialect.string(&option.1)
            )
        }
    };
    let mut options = catalog.objects.database_options();
    // This option would change the kind of an older `serial` column.
    let has_serial =
        catalog.dialect == Dialect::Postgres && catalog.objects.iter().any(|of| of.ascends);
    let late = options.extract_if(.., |(name, _)| has_serial && name == DEFAULT_SEQUENCE_KIND);
    let late = Vec::from_iter(late.map(set));
    let is_portable = catalog.dialect == Dialect::Postgres && catalog.is_strict();
    let schema = Statements::as_google_prints(catalog)
        .into_iter()
        .map(|text| if is_portable { sql::portable(&text) } else { text });
    own.chain(options).map(set).chain(schema).chain(late).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::Prefix;
    use truetime::Timestamp;

    #[test]
    fn only_other_zones_are_part_of_the_schema() {
        let usual = Catalog::in_zone(Prefix::MAIN, Timestamp::MIN, &[], Some(TIME_ZONE.into()));
        assert_eq!(statements(&usual.expect("whole"), "db", None), [""; 0]);
        let expected = "ALTER DATABASE `my-db` SET OPTIONS (default_time_zone = 'UTC')";
        assert_eq!(statements(&Catalog::default(), "my-db", None), [expected]);
    }
}
