//! Reads the rows of SQLite's tables, to choose types and keys that keep all of them.

use super::schema::{self, Object, Reference, SourceColumn, SourceIndex};
use super::types;
use crate::batches::hash_of;
use crate::create::distinct::Distinct;
use crate::file::cells::shortened;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};
use sql::keys::KEY_BYTES_MAX;
use sql::row::CELL_BYTES_MAX;
use sql::{Literal, Row, Type};
use std::io;

/// More than the prefix of a key, and the frame of one of its parts.
const PART_BYTES: usize = 64;

/// A table of the file.
pub struct Source {
    pub object: Object,
    pub columns: Vec<SourceColumn>,
    pub contents: Vec<Contents>,
    /// The positions of the columns of the primary key.
    pub key: Vec<usize>,
    pub indexes: Vec<SourceIndex>,
    pub references: Vec<Reference>,
    pub rows: u64,
    /// The number of the first row with a value that no column can hold.
    pub too_large: Option<u64>,
}

/// What the values of a column allow.
pub struct Contents {
    /// Best first.
    types: Vec<Type>,
    /// Why the column does not have its declared type.
    pub reason: Option<String>,
    /// The first value that changes in the column's type.
    pub altered: Option<String>,
    pub highest: i64,
    nulls: u64,
    follows_parent: bool,
}

impl Contents {
    pub fn data_type(&self) -> Type {
        self.types[0]
    }

    fn new(column: &SourceColumn) -> Contents {
        let declared = types::declared(&column.declared);
        let is_json_key = declared == Some(Type::Json) && column.key_place > 0;
        Contents {
            types: types::candidates(declared.filter(|_| !is_json_key)),
            reason: is_json_key.then(|| "a key cannot be JSON".into()),
            altered: None,
            highest: 0,
            nulls: 0,
            follows_parent: false,
        }
    }

    fn add(&mut self, value: ValueRef<'_>, row: u64) {
        match value {
            ValueRef::Null => self.nulls += 1,
            ValueRef::Integer(number) => self.highest = self.highest.max(number),
            _ => {}
        }
        let best = self.data_type();
        self.types.retain(|of| types::suggests(value, *of));
        if self.data_type() != best && self.reason.is_none() {
            self.reason = Some(format!("{best} does not fit {} in row {row}", shown(value)));
        }
    }
}

impl Source {
    pub fn read(file: &Connection, object: Object) -> Result<Source> {
        let columns = schema::columns(file, &object.name)?;
        let mut contents: Vec<Contents> = columns.iter().map(Contents::new).collect();
        let (mut rows, mut too_large) = (0, None);
        scan(file, &object.name, |row, values| {
            rows += 1;
            if values.iter().any(|value| bytes_of(*value).len() > CELL_BYTES_MAX) {
                too_large.get_or_insert(row);
            }
            contents.iter_mut().zip(values).for_each(|(of, value)| of.add(*value, row));
        })?;
        for (column, contents) in columns.iter().zip(&mut contents) {
            if contents.nulls == rows && types::declared(&column.declared).is_none() {
                contents.types = vec![Type::String(None)];
            }
        }
        let mut key: Vec<usize> =
            (0..columns.len()).filter(|at| columns[*at].key_place > 0).collect();
        key.sort_by_key(|at| columns[*at].key_place);
        let indexes = schema::indexes(file, &object.name)?;
        let references = schema::references(file, &object.name)?;
        Ok(Source { object, columns, contents, key, indexes, references, rows, too_large })
    }

    /// Notes the values that change in the final types. Returns why the key cannot be kept, if so.
    pub fn verify(&mut self, file: &Connection) -> io::Result<Option<&'static str>> {
        let Source { object, contents, key, .. } = self;
        let (mut distinct, mut added, mut is_long) = (Distinct::default(), Ok(()), false);
        let scanned = scan(file, &object.name, |row, values| {
            for (of, value) in contents.iter_mut().zip(values) {
                if of.altered.is_none() && types::is_altered(*value, of.data_type()) {
                    of.altered = types::convert(*value, of.data_type()).map(|new| {
                        let new = shortened(&Literal(&new).to_string());
                        format!("{} in row {row} is read as {new}", shown(*value))
                    });
                }
            }
            is_long |= key.iter().map(|at| key_bytes(values[*at])).sum::<usize>() > KEY_BYTES_MAX;
            if added.is_ok() && !key.is_empty() {
                let part = |at: &usize| types::convert(values[*at], contents[*at].data_type());
                added = distinct.add(hash_of(&key.iter().filter_map(part).collect::<Row>()));
            }
        });
        scanned.map_err(io::Error::other)?;
        added?;
        Ok(if key.iter().any(|at| contents[*at].nulls > 0) {
            Some("has NULLs")
        } else if is_long {
            Some("is too long")
        } else {
            (!distinct.finish()?).then_some("has values that are equal in their new type")
        })
    }

    fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|of| of.name.eq_ignore_ascii_case(column))
    }
}

/// Gives each column of a foreign key the type of its target, if its values allow that.
pub fn follow_parents(file: &Connection, sources: &mut [Source]) -> Result<()> {
    let mut open = links(sources);
    let type_at =
        |sources: &[Source], (table, column): Place| sources[table].contents[column].data_type();
    // A target may itself follow another column, so a link stays open while its types are equal.
    while let Some(at) =
        open.iter().position(|(from, to)| type_at(sources, *from) != type_at(sources, *to))
    {
        let ((table, column), target) = open.remove(at);
        let wanted = type_at(sources, target);
        let Source { object, contents, .. } = &mut sources[table];
        let contents = &mut contents[column];
        let mut fits = !contents.follows_parent && wanted != Type::Json;
        scan(file, &object.name, |_, values| {
            fits &= types::convert(values[column], wanted).is_some()
        })?;
        if fits {
            contents.types = vec![wanted];
            contents.reason = Some("it refers to a column of that type".into());
            contents.follows_parent = true;
        }
    }
    Ok(())
}

/// The positions of a table and of its column.
type Place = (usize, usize);

/// Each column of a foreign key, with its target.
fn links(sources: &[Source]) -> Vec<(Place, Place)> {
    let mut links = Vec::new();
    for (table, source) in sources.iter().enumerate() {
        let link = |(place, part): (usize, &Reference)| {
            let parent =
                sources.iter().position(|of| of.object.name.eq_ignore_ascii_case(&part.parent))?;
            let target = match &part.to {
                Some(name) => sources[parent].position(name)?,
                None => *sources[parent].key.get(place)?,
            };
            Some(((table, source.position(&part.from)?), (parent, target)))
        };
        let keys = source.references.chunk_by(|a, b| a.key_id == b.key_id);
        links.extend(keys.flat_map(|key| key.iter().enumerate()).filter_map(link));
    }
    links
}

/// Visits the rows with their numbers.
fn scan(file: &Connection, table: &str, mut visit: impl FnMut(u64, &[ValueRef<'_>])) -> Result<()> {
    let mut query = file.prepare(&schema::rows_of(table))?;
    let width = query.column_count();
    let mut rows = query.query([])?;
    let mut number = 0;
    while let Some(row) = rows.next()? {
        number += 1;
        visit(number, &schema::values(row, width)?);
    }
    Ok(())
}

/// The bytes of a text or a blob.
pub fn bytes_of(value: ValueRef<'_>) -> &[u8] {
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes,
        _ => &[],
    }
}

/// An upper bound for the size of a value in a key, where some bytes are escaped.
fn key_bytes(value: ValueRef<'_>) -> usize {
    let bytes = bytes_of(value);
    PART_BYTES + bytes.len() + bytes.iter().filter(|byte| matches!(byte, 0 | 0xff)).count()
}

fn shown(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Null => "NULL".into(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}"),
        ValueRef::Text(text) => format!("'{}'", shortened(&String::from_utf8_lossy(text))),
        ValueRef::Blob(_) => "a blob".into(),
    }
}
