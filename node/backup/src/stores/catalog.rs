//! Connects backups, which know only bytes, with the catalog of tables.

use crate::Catalog;
use tables::catalog::{store, transfer};

/// The catalog functions that backups need.
pub fn catalog() -> Catalog {
    Catalog {
        range: store::rows_range(tables::encoding::Prefix::MAIN),
        tables: |rows| transfer::names(rows).map_err(|error| error.to_string()),
        reserve: |existing, rows| {
            transfer::reserve(existing, rows).map_err(|error| error.to_string())
        },
        adopt: |existing, rows, at| {
            transfer::adopt(existing, rows, at).map_err(|error| error.to_string())
        },
    }
}

/// Like [`catalog`], for a restore that leaves the row deletion policies out.
pub fn catalog_without_policies() -> Catalog {
    Catalog {
        adopt: |existing, rows, at| {
            transfer::without_policies(tables::encoding::Prefix::MAIN, rows)
                .and_then(|rows| transfer::adopt(existing, &rows, at))
                .map_err(|error| error.to_string())
        },
        ..catalog()
    }
}
