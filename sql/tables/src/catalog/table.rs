//! A table with its key layout, indexes and column positions.

use super::Catalog;
use super::definition::{Column, Definition, Interleave};
use super::index::TableIndex;
use super::names::quoted_name;
use super::path::{Path, has_tail, is_negative_zero};
use super::rules::Rules;
use super::statements::Statements;
use crate::catalog::formula::{Formulas, InZone};
use crate::encoding::Prefix;
use crate::encoding::key::{KeyLayout, Level};
use crate::error::{Code, Error, ErrorKind, Result, nearest};
use crate::value::{Row, Value};
use proto::{Key, KeyRange};
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// One part of a primary key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPart {
    /// The position of the column in [`Table::columns`].
    pub column: usize,
    /// Whether the order is descending.
    pub desc: bool,
}

/// A table with its key layout, indexes and column positions.
pub struct Table {
    definition: Definition,
    /// The definition that statements use while a job checks a column (J12).
    former: Option<Box<Definition>>,
    key: Vec<KeyPart>,
    path: Path,
    indexes: Vec<TableIndex>,
    /// Maps lowercase column names to positions.
    names: BTreeMap<String, usize>,
    /// The number of ancestors.
    pub(super) depth: usize,
    /// The level that a program must support to write rows.
    pub(super) needs: u32,
    /// The database's default time zone, which is used to evaluate expressions.
    pub(super) time_zone: Option<Arc<str>>,
    /// The table's expressions, compiled on first use.
    rules: OnceLock<Result<Rules>>,
    attached: OnceLock<Box<dyn Any + Send + Sync>>,
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Table").field(&self.definition).finish()
    }
}

/// Returns the levels of a key layout, one for each of `tables`. The root table comes first.
pub(super) fn levels(tables: &[&Definition]) -> Vec<Level> {
    let mut placed = 0;
    let level = |table: &&Definition| {
        let parts = table.key.iter().skip(placed).map(|part| part.desc).collect();
        placed = table.key.len();
        Level { table: table.key_id(table.id), parts }
    };
    tables.iter().map(level).collect()
}

/// Returns the position of a column. `owner` is the table or index to name in error messages.
pub(super) fn place_of(columns: &[Column], id: u32, owner: &str) -> Result<usize> {
    columns.iter().position(|column| column.id == id).ok_or_else(|| {
        Error::internal(format!("the catalog is damaged: `{owner}` has no column {id}"))
    })
}

impl Table {
    /// Creates a table. `ancestors` lists the tables that it is interleaved in, root first.
    pub(super) fn new(
        prefix: Prefix,
        definition: Definition,
        ancestors: &[&Definition],
    ) -> Result<Table> {
        let former = definition.with_former_columns().map(Box::new);
        let columns = &former.as_deref().unwrap_or(&definition).columns;
        let tables: Vec<&Definition> = ancestors.iter().copied().chain([&definition]).collect();
        let key = definition.key.iter().map(|part| {
            let column = place_of(columns, part.column, &definition.name)?;
            Ok(KeyPart { column, desc: part.desc })
        });
        let key = key.collect::<Result<Vec<KeyPart>>>()?;
        let parts: Vec<usize> = key.iter().map(|part| part.column).collect();
        let is_packed = |at: &usize| !parts.contains(at) || has_tail(&columns[*at].data_type);
        let packed = (0..columns.len()).filter(is_packed).collect();
        let layout = KeyLayout::new(levels(&tables)).within(prefix);
        let path = Path::new(columns, layout, parts, packed);
        let indexes = definition.indexes.iter();
        let indexes = indexes.map(|index| TableIndex::new(prefix, &definition, index, &tables));
        let indexes = indexes.collect::<Result<Vec<TableIndex>>>()?;
        let names = columns.iter().enumerate().filter(|(_, column)| !column.filling);
        let names = names
            .flat_map(|(at, column)| column.names().map(move |name| (name.to_lowercase(), at)))
            .collect();
        let depth = ancestors.len();
        let rules = OnceLock::new();
        let needs = 1;
        let time_zone = None;
        Ok(Table {
            definition,
            former,
            key,
            path,
            indexes,
            names,
            depth,
            needs,
            time_zone,
            rules,
            attached: OnceLock::new(),
        })
    }

    /// Returns the id.
    pub fn id(&self) -> u32 {
        self.definition.id
    }

    /// Returns the name as declared.
    pub fn name(&self) -> &str {
        &self.definition.name
    }

    /// Checks that this program may write rows. It may not if a newer program has given the table
    /// an unknown feature (E7).
    ///
    /// # Errors
    /// `Unsupported`.
    pub fn check_writable(&self) -> Result<()> {
        if self.needs <= proto::level::NEWEST {
            return Ok(());
        }
        let name = self.name();
        Err(Error::unsupported(format!("table `{name}` has a feature of a newer program"))
            .with_hint("this program can only read it; upgrade it to write"))
    }

    /// Returns the expressions that writers evaluate, or `None` if the table has none.
    ///
    /// # Errors
    /// An expression cannot be compiled.
    pub fn rules(&self, formulas: &dyn Formulas) -> Result<Option<&Rules>> {
        if !self.in_use().has_formulas() {
            return Ok(None);
        }
        let formulas = InZone { formulas, zone: self.time_zone.as_deref() };
        let rules = self.rules.get_or_init(|| Rules::new(&formulas, self.in_use()));
        rules.as_ref().map(Some).map_err(Clone::clone)
    }

    /// Returns the definition in the catalog.
    pub fn definition(&self) -> &Definition {
        &self.definition
    }

    /// Returns what `derive` has made of this table, which lives as long as the table. All callers
    /// must use the same type.
    pub fn attached<T: Any + Send + Sync>(&self, derive: impl FnOnce() -> T) -> &T {
        let attached = self.attached.get_or_init(|| Box::new(derive()));
        attached.downcast_ref().expect("only the package `tables` attaches something")
    }

    fn in_use(&self) -> &Definition {
        self.former.as_deref().unwrap_or(&self.definition)
    }

    /// Returns the columns in declared order. An altered column keeps its former type and defaults
    /// until its stored rows are checked.
    pub fn columns(&self) -> &[Column] {
        &self.in_use().columns
    }

    /// Returns the parts of the primary key.
    pub fn key(&self) -> &[KeyPart] {
        &self.key
    }

    /// Returns the parent table's id and the `ON DELETE` action, if there is a parent.
    pub fn interleave(&self) -> Option<Interleave> {
        self.definition.parent
    }

    /// Returns the primary key's access path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns all indexes, including those that queries cannot use.
    pub fn indexes(&self) -> &[TableIndex] {
        &self.indexes
    }

    /// Returns the indexes, including those created automatically for constraints. Leaves out
    /// dropped indexes, and indexes that a new index is about to replace.
    pub fn declared_indexes(&self) -> impl Iterator<Item = &TableIndex> {
        let written = || self.indexes.iter().filter(|index| index.definition().is_written());
        let replaced: Vec<u32> = written().filter_map(|i| i.definition().replaces).collect();
        written().filter(move |index| !replaced.contains(&index.definition().id))
    }

    /// Returns an index by name.
    pub fn index(&self, name: &str) -> Option<&TableIndex> {
        self.indexes.iter().find(|index| index.definition().is_named(name))
    }

    /// Returns the key layout.
    pub fn layout(&self) -> &KeyLayout {
        self.path.layout()
    }

    /// Returns, for each column, its position in the primary key.
    pub fn key_places(&self) -> &[Option<usize>] {
        self.path.places()
    }

    /// Returns the position of a column in [`columns`](Self::columns).
    ///
    /// # Errors
    /// `UnknownColumn`, with the closest matching name as a hint.
    pub fn column(&self, name: &str) -> Result<usize> {
        if let Some(index) = self.names.get(name) {
            return Ok(*index);
        }
        self.names.get(&name.to_lowercase()).copied().ok_or_else(|| {
            let names = self.columns().iter().map(|column| &column.name[..]);
            unknown_column(self.name(), name, names)
        })
    }

    /// Returns the table's key range. It includes the rows of all tables with the same root table.
    pub fn range(&self) -> KeyRange {
        self.path.range()
    }

    /// Returns a row as a later read would return it: -0.0 in a key column becomes 0.0.
    pub fn as_stored<'r>(&self, row: &'r [Value]) -> Cow<'r, [Value]> {
        let is_changed = |part: &&KeyPart| is_negative_zero(&row[part.column]);
        let changed: Vec<usize> =
            self.key.iter().filter(is_changed).map(|part| part.column).collect();
        if changed.is_empty() {
            return Cow::Borrowed(row);
        }
        let mut row = row.to_vec();
        for column in changed {
            row[column] = match row[column] {
                Value::Float32(_) => Value::Float32(0.0),
                _ => Value::Float64(0.0),
            };
        }
        Cow::Owned(row)
    }

    /// Returns the primary key of a row.
    pub fn key_values(&self, row: &[Value]) -> Row {
        self.path.key_values(row)
    }

    /// Encodes the key of a row.
    ///
    /// # Errors
    /// `Limit` if the key is too long.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        self.path.encode_key(row)
    }

    /// Encodes the columns outside the primary key.
    ///
    /// # Errors
    /// `Limit` if a value is too large.
    pub fn encode_row(&self, row: &[Value]) -> Result<proto::Value> {
        self.path.encode_value(self.columns(), row)
    }

    /// Decodes a row. Returns `None` if the key belongs to another table.
    ///
    /// # Errors
    /// `Internal` if the row is damaged.
    pub fn decode(&self, key: &[u8], value: &[u8]) -> Result<Option<Row>> {
        self.path.decode(self.columns(), key, value)
    }

    /// Converts a row's values to the column types, and checks lengths and NOT NULL.
    ///
    /// # Errors
    /// `Type`, `OutOfRange` or `NotNull`. `Unsupported` if the column does not accept the commit
    /// timestamp ([`Value::PENDING_COMMIT_TIMESTAMP`]). The message names the column.
    pub fn check_row(&self, row: &mut Row) -> Result<()> {
        for (column, value) in self.columns().iter().zip(row) {
            self.check_value(column, value)?;
        }
        Ok(())
    }

    /// Like [`check_row`](Self::check_row), but checks only the columns selected by `is_wanted`.
    ///
    /// # Errors
    /// The same as for [`check_row`](Self::check_row).
    pub fn check_some(&self, row: &mut Row, is_wanted: &dyn Fn(usize) -> bool) -> Result<()> {
        for (index, (column, value)) in self.columns().iter().zip(row).enumerate() {
            if is_wanted(index) {
                self.check_value(column, value)?;
            }
        }
        Ok(())
    }

    /// Like [`check_row`](Self::check_row), for one column.
    ///
    /// # Errors
    /// The same as for [`check_row`](Self::check_row).
    pub fn check_value(&self, column: &Column, value: &mut Value) -> Result<()> {
        if column.takes_as_given(value) {
            return Ok(());
        }
        self.check_rule(column, value)?;
        if column.unchecked.is_some() {
            self.check_new_rule(column, value)?;
        }
        Ok(())
    }

    /// Whether [`check_row`](Self::check_row) would certainly accept a row and leave it unchanged.
    pub(crate) fn takes_as_given(&self, row: &[Value]) -> bool {
        let fits = |(column, value): (&Column, &Value)| {
            column.generated.is_none() && column.takes_as_given(value)
        };
        row.len() == self.columns().len() && self.columns().iter().zip(row).all(fits)
    }

    /// Checks a value against the rule that its column will have if the job's check succeeds.
    pub(crate) fn check_new_rule(&self, column: &Column, value: &Value) -> Result<()> {
        let altered = self.definition.column(column.id).unwrap_or(column);
        self.check_rule(altered, &mut value.clone().recoded(&altered.data_type))
    }

    fn check_rule(&self, column: &Column, value: &mut Value) -> Result<()> {
        if value.is_null() {
            if column.not_null {
                return Err(Error::new(
                    ErrorKind::NotNull,
                    format!(
                        "NULL is not allowed in column `{}` of table `{}`",
                        column.name,
                        self.name()
                    ),
                )
                .with_table(self.name())
                .with_column(&column.name));
            }
            return Ok(());
        }
        if *value == Value::PENDING_COMMIT_TIMESTAMP {
            return self.check_stamp(column);
        }
        let taken = std::mem::replace(value, Value::Null);
        *value = column.fit(taken).map_err(|error| error.in_column(self.name(), &column.name))?;
        self.check_vector(column, value)
    }

    /// Checks an array against the `vector_length` of its column, if the column has one.
    fn check_vector(&self, column: &Column, value: &Value) -> Result<()> {
        let (Some(length), Value::Array(elements)) = (column.vector_length, value) else {
            return Ok(());
        };
        let why = if elements.len() != length as usize {
            format!("the vector_length is {length}, but the array has length {}", elements.len())
        } else if elements.iter().any(Value::is_null) {
            "an array with a vector_length cannot contain NULL".to_owned()
        } else {
            return Ok(());
        };
        Err(Error::new(Code::InvalidArgument, why).in_column(self.name(), &column.name))
    }

    /// Checks that a column accepts the commit timestamp.
    fn check_stamp(&self, column: &Column) -> Result<()> {
        let refused = |code: Code, why: &str| {
            let name = &column.name;
            let message = format!("column `{name}` cannot get the commit timestamp: {why}");
            Err(Error::new(code, message).with_table(self.name()).with_column(name))
        };
        if !column.commit_timestamp {
            return refused(
                Code::CommitTimestampNotAllowed,
                "it is declared without OPTIONS (allow_commit_timestamp = true)",
            );
        }
        if column.precision.is_some() {
            return refused(Code::Unsupported, "it is declared with a precision");
        }
        if column.has_future() {
            return refused(Code::Unsupported, "the values of older rows are still being checked");
        }
        Ok(())
    }

    /// Formats a key for display, as in `(UA, 1545)`.
    pub fn key_text(&self, key: &[Value]) -> String {
        let parts: Vec<String> = key.iter().map(Value::to_string).collect();
        format!("({})", parts.join(", "))
    }

    /// Returns the column names, separated by commas.
    pub fn column_names(&self, ids: &[u32]) -> String {
        let name = |id: &u32| Some(&self.definition.column(*id)?.name[..]);
        ids.iter().filter_map(name).collect::<Vec<&str>>().join(", ")
    }

    /// Returns the `CREATE TABLE` statement. `parent` is the name of the parent table. References
    /// to other tables and to sequences are left out; [`Statements::table`] includes them.
    pub fn create_statement(&self, parent: Option<&str>) -> String {
        Statements::new(&Catalog::default()).create(self, parent, false)
    }

    pub(super) fn key_columns(&self, columns: impl Iterator<Item = (usize, bool)>) -> String {
        let part = |(column, desc): (usize, bool)| {
            let desc = if desc { " DESC" } else { "" };
            format!("{}{desc}", quoted_name(&self.columns()[column].name))
        };
        columns.map(part).collect::<Vec<String>>().join(", ")
    }
}

/// The error for a column that a table does not have.
pub(crate) fn unknown_column<'n>(
    table: &str,
    name: &str,
    names: impl Iterator<Item = &'n str>,
) -> Error {
    let error = Error::unknown_column(table, name);
    match nearest(name, names) {
        Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
        None => error,
    }
}
