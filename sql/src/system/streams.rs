//! Change streams. Only the tables, columns and options that a statement has named are listed.

use super::{Declaration, named, option_row};
use tables::Row;
use tables::catalog::Stream;
use tables::catalog::{Catalog, Object, Privilege};

pub(super) const TABLES: &[Declaration] = &[
    Declaration { name: "CHANGE_STREAMS", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, ALL BOOL", rows: streams },
    Declaration { name: "CHANGE_STREAM_COLUMNS", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, TABLE_CATALOG,
            TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME", rows: columns },
    Declaration { name: "CHANGE_STREAM_OPTIONS", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, OPTION_NAME, OPTION_TYPE,
            OPTION_VALUE", rows: options },
    Declaration { name: "CHANGE_STREAM_PRIVILEGES", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, PRIVILEGE_TYPE, GRANTEE", rows: privileges },
    Declaration { name: "CHANGE_STREAM_TABLES", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, TABLE_CATALOG,
            TABLE_SCHEMA, TABLE_NAME, ALL_COLUMNS BOOL", rows: tables },
    Declaration { name: "ROLE_CHANGE_STREAM_GRANTS", columns: "CHANGE_STREAM_CATALOG, CHANGE_STREAM_SCHEMA, CHANGE_STREAM_NAME, PRIVILEGE_TYPE, GRANTEE", rows: privileges },
];

/// Puts the name of each stream that the session knows before each of its rows.
fn of_each(catalog: &Catalog, rows: impl Fn(&Object, Stream) -> Vec<Row>) -> Vec<Row> {
    let known =
        catalog.objects.streams().filter(|(object, _)| super::privileges::knows(catalog, object));
    known
        .flat_map(|(object, stream)| {
            rows(object, stream.clone()).into_iter().map(|row| [named(&object.name), row].concat())
        })
        .collect()
}

fn streams(catalog: &Catalog) -> Vec<Row> {
    of_each(catalog, |_, stream| vec![vec![stream.is_for_all.into()]])
}

fn tables(catalog: &Catalog) -> Vec<Row> {
    let row = |(id, columns): &(u32, Option<Vec<u32>>)| {
        Some([named(catalog.by_id(*id)?.name()), vec![columns.is_none().into()]].concat())
    };
    of_each(catalog, |_, stream| stream.tables.iter().filter_map(row).collect())
}

fn columns(catalog: &Catalog) -> Vec<Row> {
    let row = |table: u32, column: u32| {
        let table = catalog.by_id(table)?;
        Some(
            [named(table.name()), vec![table.definition().column(column)?.name[..].into()]]
                .concat(),
        )
    };
    of_each(catalog, |_, stream| {
        let ids = stream
            .tables
            .iter()
            .flat_map(|(table, columns)| columns.iter().flatten().map(|column| (*table, *column)));
        ids.filter_map(|(table, column)| row(table, column)).collect()
    })
}

fn options(catalog: &Catalog) -> Vec<Row> {
    of_each(catalog, |_, stream| stream.options.iter().map(option_row).collect())
}

fn privileges(catalog: &Catalog) -> Vec<Row> {
    of_each(catalog, |stream, _| {
        let reads = |role: &&Object| {
            let mut grants = role.role().into_iter().flat_map(|role| &role.grants);
            grants.any(|grant| grant.on == stream.id && grant.privilege == Privilege::Select)
        };
        let roles = catalog
            .objects
            .iter()
            .filter(reads)
            .filter(|role| super::privileges::sees(catalog, &role.name));
        roles.map(|role| vec!["SELECT".into(), role.name[..].into()]).collect()
    })
}
