//! Schema changes, which turn statements into new catalog records.

mod draft;
mod statement;

pub use draft::{Changes, Draft};
pub use live::change::{
    AlterIndex, BYTES_MAX, BundleChange, COLUMNS_MAX, DEPTH_MAX, Expression, INDEXES_MAX,
    KEY_PARTS_MAX, NAME_CHARS_MAX, NewCheck, NewForeignKey, NewObject, ROLES_MAX, STRING_CHARS_MAX,
    TABLES_MAX,
};
pub use statement::{
    ColumnDefinition, CreateIndex, CreateObject, CreateTable, GrantOrRevoke, Granted, Skip,
    Statement, TableChange,
};
