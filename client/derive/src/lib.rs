//! # The derive macros for typed rows
//!
//! `#[derive(FromRow)]` and `#[derive(ToRow)]` read and write a struct as a row.
//! `#[derive(SqlValue)]` stores an enum or a newtype in one column. `include_migrations!` embeds a
//! folder of SQL files. The `client` crate re-exports them, so programs do not depend on this crate
//! directly. A procedural macro needs a crate of its own, because the compiler runs it.

mod migrations;
mod options;
mod rows;
mod values;

use proc_macro::TokenStream;
use syn::{DeriveInput, LitStr, parse_macro_input};

/// Derives `FromRow`, reading each struct field from the column of the same name.
///
/// | on a field | effect |
/// |---|---|
/// | `#[row(rename = "…")]` | uses a different column |
/// | `#[row(default)]` | uses `Default::default()` if the result has no such column |
/// | `#[row(rows)]` | reads an array of STRUCTs as a vector of a type that implements `FromRow` |
/// | `#[row(auto)]` | is left to its default by an insert, but written by an update or upsert |
/// | `#[row(generated)]` | is read, but never written |
/// | `#[row(commit_timestamp)]` | is read; a write stores the commit timestamp in place of its value |
/// | `#[row(skip)]` | is no column, and gets `Default::default()` |
///
/// On the struct, `#[row(crate = "…")]` sets the path to the `client` crate, in case the program
/// renames it. The default is `::client`.
#[proc_macro_derive(FromRow, attributes(row))]
pub fn from_row(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    rows::from_row(&input).unwrap_or_else(|error| error.to_compile_error()).into()
}

/// Derives `ToRow`, writing each struct field to the column of the same name. It has the options of
/// [`FromRow`], and leaves out fields with `rows`, `generated` or `skip`.
#[proc_macro_derive(ToRow, attributes(row))]
pub fn to_row(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    rows::to_row(&input).unwrap_or_else(|error| error.to_compile_error()).into()
}

/// Derives `FromValue` and `ToValue`.
///
/// A struct with one field is stored as that field. An enum without fields is stored as a STRING:
/// the name of its variant, or that of `#[row(rename = "…")]`. `#[row(rename_all = "snake_case")]`
/// on the enum changes all names. If every variant has a number, as in `Low = 1`, the enum is stored
/// as an INT64.
#[proc_macro_derive(SqlValue, attributes(row))]
pub fn sql_value(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    values::sql_value(&input).unwrap_or_else(|error| error.to_compile_error()).into()
}

/// Embeds the SQL files of a folder as a `&[(name, text)]`, for `migrate_embedded`. The path is
/// relative to the package's `Cargo.toml`.
///
/// Cargo notices a changed file, but not a new one. So give the package this `build.rs`:
///
/// ```text
/// fn main() {
///     println!("cargo::rerun-if-changed=migrations");
/// }
/// ```
#[proc_macro]
pub fn include_migrations(input: TokenStream) -> TokenStream {
    let folder = parse_macro_input!(input as LitStr);
    migrations::include(&folder).unwrap_or_else(|error| error.to_compile_error()).into()
}
