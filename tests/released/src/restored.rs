//! A typed use of each item that 5c79e31 has and 03f5a21d lacks, at its path in 5c79e31.

use serde::Serialize;
use serde::de::DeserializeOwned;
use sql::Result;
use sql::catalog::store::{self, Locked};
use sql::catalog::{Catalog, Descriptor, KeyPart, Table, TableState, create};
use sql::parse::ddl::{ColumnDefinition, CreateTable};
use std::fmt::Debug;
use truetime::Timestamp;
use txn::client::ReadWrite;

const _: [usize; 3] = [create::COLUMNS_MAX, create::KEY_PARTS_MAX, create::DEPTH_MAX];
const _: [usize; 2] = [create::TABLES_MAX, create::NAME_CHARS_MAX];
const _: [u32; 2] = [create::STRING_CHARS_MAX, create::BYTES_MAX];
const _: fn(&CreateTable, u32, Timestamp, &Catalog) -> Result<Descriptor> = create::describe;
const _: fn(&ReadWrite, &Locked, (&str, bool), Timestamp) -> Result<bool> = store::start_drop;
const _: fn(&ReadWrite, &Locked, u32) = store::finish_drop;
const _: fn(&Table) -> TableState = Table::state;
const _: fn(TableState, Timestamp) -> bool = TableState::counts_at;
const _: fn(CreateTable) -> sql::parse::CreateTable = |same| same;
const _: fn(ColumnDefinition) -> sql::parse::ColumnDefinition = |same| same;

const fn has_serde<T: Serialize + DeserializeOwned>() {}
const fn has_debug<T: Debug>() {}
const _: () = has_serde::<KeyPart>();
const _: () = has_debug::<Table>();

#[cfg(feature = "datafusion")]
mod scan {
    use super::Table;
    use datafusion::logical_expr::Expr;
    use proto::{GroupId, Key, KeyRange};
    use sql::scan::ranges::{self, KeySet};
    use sql::scan::stream::Part;

    const _: fn(&Table, &Expr) -> bool = ranges::is_useful;
    const _: fn(&Table, &[Expr]) -> KeySet = ranges::key_set;
    const _: fn(Vec<Key>) -> KeySet = KeySet::Points;
    const _: fn(Vec<KeyRange>) -> KeySet = KeySet::Ranges;
    const _: fn(Vec<Key>) -> Part = Part::Points;
    const _: fn(GroupId, Vec<KeyRange>) -> Part = Part::Ranges;
}
