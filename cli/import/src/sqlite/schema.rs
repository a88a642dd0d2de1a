//! Reads the declarations in a SQLite file.

use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags, Params, Result, Row};
use std::path::Path;

pub struct SourceColumn {
    pub name: String,
    pub declared: String,
    pub not_null: bool,
    pub default: Option<String>,
    /// The place in the primary key, from 1; otherwise 0.
    pub key_place: i64,
    pub is_generated: bool,
}

pub struct SourceIndex {
    pub name: String,
    pub is_unique: bool,
    pub is_key: bool,
    pub is_partial: bool,
    pub has_collation: bool,
    /// Each column, or `None` for an expression, and whether it descends.
    pub parts: Vec<(Option<String>, bool)>,
}

/// One column of a foreign key.
pub struct Reference {
    pub key_id: i64,
    pub parent: String,
    pub from: String,
    /// `None` stands for the parent's primary key.
    pub to: Option<String>,
    pub on_update: String,
    pub on_delete: String,
}

/// A table, a virtual table, a view or a trigger.
pub struct Object {
    pub kind: String,
    pub name: String,
    pub statement: String,
}

/// Opens a file for reading. All reads see one state of it.
pub fn open(path: &Path) -> Result<Connection> {
    // SQLite would take a name that begins with `file:` for an address.
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let file = Connection::open_with_flags(Path::new(".").join(path), flags)?;
    file.execute_batch("PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON; BEGIN")?;
    Ok(file)
}

pub fn objects(file: &Connection) -> Result<Vec<Object>> {
    let query = "SELECT CASE l.type WHEN 'virtual' THEN 'virtual table' ELSE s.type END, s.name, s.sql \
        FROM sqlite_schema AS s LEFT JOIN pragma_table_list AS l ON l.name = s.name \
        WHERE s.type != 'index' AND s.name NOT GLOB 'sqlite_*' AND l.type IS NOT 'shadow' \
        ORDER BY s.rowid";
    all(file, query, [], |row| {
        Ok(Object { kind: row.get(0)?, name: row.get(1)?, statement: row.get(2)? })
    })
}

pub fn columns(file: &Connection, table: &str) -> Result<Vec<SourceColumn>> {
    let query = "SELECT name, type, [notnull], dflt_value, pk, hidden \
        FROM pragma_table_xinfo(?) WHERE hidden != 1"; // 1 marks the arguments of a virtual table
    all(file, query, [table], |row| {
        Ok(SourceColumn {
            name: row.get(0)?,
            declared: row.get(1)?,
            not_null: row.get(2)?,
            default: row.get(3)?,
            key_place: row.get(4)?,
            is_generated: row.get(5)?,
        })
    })
}

pub fn indexes(file: &Connection, table: &str) -> Result<Vec<SourceIndex>> {
    let query = "SELECT name, [unique], origin = 'pk', partial, \
        EXISTS (SELECT 1 FROM pragma_index_xinfo(l.name) WHERE [key] AND upper(coll) != 'BINARY') \
        FROM pragma_index_list(?) AS l ORDER BY name";
    all(file, query, [table], |row| {
        let name: String = row.get(0)?;
        let parts = "SELECT name, [desc] FROM pragma_index_xinfo(?) WHERE [key] ORDER BY seqno";
        let parts = all(file, parts, [&name[..]], |part| Ok((part.get(0)?, part.get(1)?)))?;
        Ok(SourceIndex {
            name,
            is_unique: row.get(1)?,
            is_key: row.get(2)?,
            is_partial: row.get(3)?,
            has_collation: row.get(4)?,
            parts,
        })
    })
}

pub fn references(file: &Connection, table: &str) -> Result<Vec<Reference>> {
    let query = "SELECT id, [table], [from], [to], on_update, on_delete \
        FROM pragma_foreign_key_list(?) ORDER BY id DESC, seq";
    all(file, query, [table], |row| {
        Ok(Reference {
            key_id: row.get(0)?,
            parent: row.get(1)?,
            from: row.get(2)?,
            to: row.get(3)?,
            on_update: row.get(4)?,
            on_delete: row.get(5)?,
        })
    })
}

/// The highest key that `AUTOINCREMENT` has given to a row of the table, or 0.
pub fn last_increment(file: &Connection, table: &str) -> Result<i64> {
    if columns(file, "sqlite_sequence")?.is_empty() {
        return Ok(0);
    }
    let query = "SELECT COALESCE(MAX(CAST(seq AS INTEGER)), 0) FROM sqlite_sequence WHERE name = ?";
    file.query_row(query, [table], |row| row.get(0))
}

/// The query for all rows of a table, in their stored order.
pub fn rows_of(table: &str) -> String {
    format!("SELECT * FROM \"{}\" NOT INDEXED", table.replace('"', "\"\""))
}

pub fn values<'r>(row: &'r Row<'_>, width: usize) -> Result<Vec<ValueRef<'r>>> {
    (0..width).map(|column| row.get_ref(column)).collect()
}

fn all<T>(
    file: &Connection,
    query: &str,
    params: impl Params,
    read: impl FnMut(&Row<'_>) -> Result<T>,
) -> Result<Vec<T>> {
    file.prepare(query)?.query_map(params, read)?.collect()
}
