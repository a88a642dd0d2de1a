//! The catalog: the tables of a database at a timestamp.

mod definition;
mod handle;
pub mod object;
mod role;
mod statements;
pub mod store;
mod table;
pub mod timeline;
pub mod v1;

pub use definition::{Column, Definition, Index, Rule};
pub use handle::Catalog;
pub use live::catalog::{
    Access, Bundle, Check, Defaults, Deletion, ForeignKey, Formula, INFO_READER, Interleave,
    KeyColumn, KeyPart, OnDelete, PUBLIC, Phase, ProtoKind, SYS_READER, SYSTEM_ROLES, Sequence,
    TableState, Unknown, View, action, is_system, quoted_name,
};
pub use object::{Object, ObjectKind, Objects};
pub use record::Record;
pub use role::{Grant, Privilege, Rights, Role};
pub use statements::Statements;
pub use table::{Path, Rules, Table, TableIndex};
pub use v1::Descriptor;

/// The limits of a table, and its descriptor.
pub mod create {
    pub use super::v1::describe;
    pub use live::change::{
        BYTES_MAX, COLUMNS_MAX, DEPTH_MAX, KEY_PARTS_MAX, NAME_CHARS_MAX, STRING_CHARS_MAX,
        TABLES_MAX,
    };
}

/// A row of the catalog.
pub mod record {
    pub use super::definition::Record;
    pub use live::catalog::record::{LEVEL, LEVEL_3, LEVEL_4, Needs};
}

/// Copies a catalog to another universe.
pub mod transfer {
    use crate::Result;
    use proto::keys::{Row, Write};
    use truetime::Timestamp;

    /// Returns the writes that restore a backup's tables into an empty catalog.
    pub fn adopt(there: &[Row], restored: &[Row], at: Timestamp) -> Result<Vec<Write>> {
        Ok(live::catalog::transfer::adopt(there, restored, at)?)
    }

    /// Returns the names of all tables in the catalog's rows, whether or not they are in use.
    pub fn names(rows: &[Row]) -> Result<Vec<String>> {
        Ok(live::catalog::transfer::names(rows)?)
    }

    /// Returns the write that reserves a backup's table ids. Otherwise a new table could get an id
    /// under which restored rows are already stored.
    pub fn reserve(there: &[Row], restored: &[Row]) -> Result<Vec<Write>> {
        Ok(live::catalog::transfer::reserve(there, restored)?)
    }
}
