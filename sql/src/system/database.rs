//! Tables that describe the database's options and sequences.

use super::option_row;
use super::privileges::knows;
use super::{Declaration, named, none};
use crate::parser::placement::retention_text;
use tables::Result;
use tables::catalog::ObjectKind;
use tables::catalog::{Catalog, Dialect, Object, Sequence};
use tables::databases::Databases;
use tables::lease::Schema;
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "DATABASE_OPTIONS",
        columns: "CATALOG_NAME, SCHEMA_NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE",
        rows: options,
    },
    Declaration {
        name: "SPANNER_STATISTICS",
        columns: "CATALOG_NAME, SCHEMA_NAME, PACKAGE_NAME, ALLOW_GC BOOL",
        rows: none,
    },
    Declaration {
        name: "LOCALITY_GROUP_OPTIONS",
        columns: "LOCALITY_GROUP_NAME, OPTION_NAME, OPTION_VALUE NULL",
        rows: locality_groups,
    },
    Declaration { name: "SEQUENCES", columns: "CATALOG, SCHEMA, NAME, DATA_TYPE", rows: sequences },
    Declaration {
        name: "SEQUENCE_OPTIONS",
        columns: "CATALOG, SCHEMA, NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE",
        rows: sequence_options,
    },
];

fn options(catalog: &Catalog) -> Vec<Row> {
    let name =
        if catalog.dialect == Dialect::Postgres { "POSTGRESQL" } else { "GOOGLE_STANDARD_SQL" };
    let dialect = ["", "", "database_dialect", "STRING", name];
    let zone = catalog.time_zone.as_deref();
    let zone = zone.map(|zone| ["", "", "default_time_zone", "STRING", zone]);
    let switches = catalog.switches().map(|switch| ["", "", switch.name(), "BOOL", "TRUE"]);
    [dialect]
        .into_iter()
        .chain(zone)
        .chain(switches)
        .map(|row| row.map(Value::from).to_vec())
        .chain(
            catalog
                .objects
                .database_options()
                .iter()
                .map(|option| [vec!["".into(), "".into()], option_row(option)].concat()),
        )
        .collect()
}

fn locality_groups(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for object in catalog.objects.iter() {
        let ObjectKind::LocalityGroup(options) = &object.kind else { continue };
        let group = &object.name[..];
        rows.extend(
            options
                .iter()
                .cloned()
                .map(|(name, value)| vec![group.into(), name.into(), value.into()]),
        );
    }
    rows
}

/// Returns the `DATABASE_OPTIONS` row for the retention period, which is not stored in the catalog.
/// Returns `None` if the period equals the universe's initial period.
pub(super) async fn retention(schema: &Schema) -> Result<Option<Row>> {
    let period = Databases::retention_of(schema.client(), schema.prefix()).await?;
    let text = retention_text(period);
    let row = ["", "", "version_retention_period", "STRING", &text[..]];
    Ok((period != schema.client().founding_retention()).then(|| row.map(Value::from).to_vec()))
}

/// The explicitly created sequences that the session may see. Those behind identity columns are
/// excluded.
fn declared(catalog: &Catalog) -> impl Iterator<Item = (&Object, &Sequence)> {
    let all = catalog.objects.iter().filter_map(|object| Some((object, object.sequence()?)));
    all.filter(move |(object, sequence)| sequence.identity_of.is_none() && knows(catalog, object))
}

fn sequences(catalog: &Catalog) -> Vec<Row> {
    let row =
        |(object, _): (&Object, &Sequence)| [named(&object.name), vec!["INT64".into()]].concat();
    declared(catalog).map(row).collect()
}

fn sequence_options(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for (object, sequence) in declared(catalog) {
        let mut add = |option: &str, data_type: &str, value: String| {
            let values = vec![option.into(), data_type.into(), value.into()];
            rows.push([named(&object.name), values].concat());
        };
        let kind = if object.ascends { "ascending" } else { "bit_reversed_positive" };
        add("sequence_kind", "STRING", kind.into());
        if sequence.start > 1 {
            add("start_with_counter", "INT64", sequence.start.to_string());
        }
        if let Some((first, last)) = sequence.skip {
            add("skip_range_min", "INT64", first.to_string());
            add("skip_range_max", "INT64", last.to_string());
        }
    }
    rows
}
