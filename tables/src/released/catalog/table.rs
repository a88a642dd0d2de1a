//! A table, with views of its definition that are built on first use.

use crate::catalog::{Column, Definition, Index};
use crate::catalog::{Interleave, KeyPart, TableState};
use crate::convert::{Release, ToLive, wraps};
use crate::encoding::key::KeyLayout;
use crate::formula::{Formulas, live_formulas};
use crate::released::value::{in_place, rows_in_place};
use crate::{Result, Row, SqlError, Value};
use proto::{Key, KeyRange};
use std::borrow::Cow;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// A table with its key layout, indexes and column positions.
pub struct Table(Arc<live::catalog::Table>);

struct Views {
    definition: Definition,
    path: Path,
    indexes: Vec<TableIndex>,
    rules: OnceLock<Rules>,
}

/// A secondary index with the layout of its entries.
#[derive(Debug)]
pub struct TableIndex {
    live: live::catalog::TableIndex,
    definition: Index,
    path: Path,
}

/// An access path to a table's rows, through either its primary key or an index. Columns are
/// identified by their position in the table.
#[derive(Debug)]
pub struct Path {
    live: live::catalog::Path,
    layout: KeyLayout,
    missing: Row,
    columns: Arc<Columns>,
}

/// The columns of a table, in both forms.
#[derive(Debug)]
struct Columns {
    released: Vec<Column>,
    live: Vec<live::catalog::Column>,
}

/// A table's compiled expressions, in the order in which a writer applies them.
pub struct Rules(live::catalog::Rules);

wraps!(Table => Arc<live::catalog::Table>, Rules => live::catalog::Rules);

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Views {
    fn of(table: &live::catalog::Table) -> Views {
        let live = table.columns().to_vec();
        let columns = Arc::new(Columns { released: live.clone().release(), live });
        let path = |path: &live::catalog::Path| Path {
            live: path.clone(),
            layout: path.layout().clone().release(),
            missing: (0..columns.live.len())
                .map(|column| path.missing(column).clone().release())
                .collect(),
            columns: columns.clone(),
        };
        let index = |index: &live::catalog::TableIndex| TableIndex {
            live: index.clone(),
            definition: index.definition().clone().release(),
            path: path(index.path()),
        };
        Views {
            definition: table.definition().clone().release(),
            path: path(table.path()),
            indexes: table.indexes().iter().map(index).collect(),
            rules: OnceLock::new(),
        }
    }
}

impl Table {
    /// Returns the id.
    pub fn id(&self) -> u32 {
        self.0.id()
    }

    /// Returns the name as declared.
    pub fn name(&self) -> &str {
        self.0.name()
    }

    /// Checks that this program may write rows.
    pub fn check_writable(&self) -> Result<()> {
        Ok(self.0.check_writable()?)
    }

    /// Returns the expressions that writers evaluate, or `None` if the table has none.
    pub fn rules(&self, formulas: &dyn Formulas) -> Result<Option<&Rules>> {
        let rules = live_formulas(formulas, |formulas| self.0.rules(formulas))?;
        Ok(rules.map(|rules| self.views().rules.get_or_init(|| Rules(rules.clone()))))
    }

    /// Returns the definition in the catalog.
    pub fn definition(&self) -> &Definition {
        &self.views().definition
    }

    /// Returns the columns in declared order. An altered column keeps its former type and defaults
    /// until its stored rows are checked.
    pub fn columns(&self) -> &[Column] {
        &self.path().columns.released
    }

    /// Returns the parts of the primary key.
    pub fn key(&self) -> &[KeyPart] {
        self.0.key()
    }

    /// Returns the parent table's id and the `ON DELETE` action, if there is a parent.
    pub fn interleave(&self) -> Option<Interleave> {
        self.0.interleave()
    }

    /// Returns the primary key's access path.
    pub fn path(&self) -> &Path {
        &self.views().path
    }

    /// Returns all indexes, including those that queries cannot use.
    pub fn indexes(&self) -> &[TableIndex] {
        &self.views().indexes
    }

    /// Returns the indexes, including those created automatically for constraints. Leaves out
    /// dropped indexes, and indexes that a new index is about to replace.
    pub fn declared_indexes(&self) -> impl Iterator<Item = &TableIndex> {
        self.0.declared_indexes().filter_map(|index| {
            self.indexes().iter().find(|view| view.definition.id == index.definition().id)
        })
    }

    /// Returns an index by name.
    pub fn index(&self, name: &str) -> Option<&TableIndex> {
        self.indexes().iter().find(|index| index.name().eq_ignore_ascii_case(name))
    }

    /// Returns the key layout.
    pub fn layout(&self) -> &KeyLayout {
        self.path().layout()
    }

    /// Returns, for each column, its position in the primary key.
    pub fn key_places(&self) -> &[Option<usize>] {
        self.0.key_places()
    }

    /// Returns the position of a column in `columns`.
    pub fn column(&self, name: &str) -> Result<usize> {
        Ok(self.0.column(name)?)
    }

    /// Returns the table's key range. It includes the rows of all tables with the same root table.
    pub fn range(&self) -> KeyRange {
        self.0.range()
    }

    /// Returns when the table is in use.
    pub fn state(&self) -> TableState {
        self.0.state()
    }

    /// Returns a row as a later read would return it: -0.0 in a key column becomes 0.0.
    pub fn as_stored<'r>(&self, row: &'r [Value]) -> Cow<'r, [Value]> {
        match self.0.as_stored(&row.to_live()) {
            Cow::Borrowed(_) => Cow::Borrowed(row),
            Cow::Owned(changed) => Cow::Owned(changed.release()),
        }
    }

    /// Returns the primary key of a row.
    pub fn key_values(&self, row: &[Value]) -> Row {
        self.path().key_values(row)
    }

    /// Encodes the key of a row.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        Ok(self.0.encode_key(&row.to_live())?)
    }

    /// Encodes the value of a row.
    pub fn encode_row(&self, row: &[Value]) -> Result<proto::Value> {
        Ok(self.0.encode_row(&row.to_live())?)
    }

    /// Decodes a row. Returns `None` if the key belongs to another table.
    pub fn decode(&self, key: &[u8], value: &[u8]) -> Result<Option<Row>, SqlError> {
        self.0.decode(key, value).release()
    }

    /// Converts a row's values to the column types, and checks lengths and NOT NULL.
    pub fn check_row(&self, row: &mut Row) -> Result<()> {
        in_place(row, |row| self.0.check_row(row))
    }

    /// Like `check_row`, but checks only the columns selected by `is_wanted`.
    pub fn check_some(&self, row: &mut Row, is_wanted: &dyn Fn(usize) -> bool) -> Result<()> {
        in_place(row, |row| self.0.check_some(row, is_wanted))
    }

    /// Like `check_row`, for one column.
    pub fn check_value(&self, column: &Column, value: &mut Value) -> Result<()> {
        let column = self.path().live_columns(std::slice::from_ref(column));
        in_place(value, |value| self.0.check_value(&column[0], value))
    }

    /// Formats a key for display, as in `(UA, 1545)`.
    pub fn key_text(&self, key: &[Value]) -> String {
        self.0.key_text(&key.to_live())
    }

    /// Returns the column names, separated by commas.
    pub fn column_names(&self, ids: &[u32]) -> String {
        self.0.column_names(ids)
    }

    /// Returns the `CREATE TABLE` statement. `parent` is the name of the parent table. References
    /// to other tables and to sequences are left out; [`super::Statements::table`] includes them.
    pub fn create_statement(&self, parent: Option<&str>) -> String {
        self.0.create_statement(parent)
    }

    /// Returns an index's `CREATE INDEX` statement. `parent` names the table that the index is
    /// interleaved in.
    pub fn create_index_statement(&self, index: &TableIndex, parent: Option<&str>) -> String {
        self.0.create_index_statement(index.live(), parent)
    }

    /// The live table.
    #[doc(hidden)]
    pub fn live(&self) -> &Arc<live::catalog::Table> {
        &self.0
    }

    fn views(&self) -> &Views {
        self.0.attached(|| Views::of(&self.0))
    }
}

impl TableIndex {
    /// Returns the definition.
    pub fn definition(&self) -> &Index {
        &self.definition
    }

    /// Returns the name as declared.
    pub fn name(&self) -> &str {
        self.live.name()
    }

    /// Whether queries can use the index.
    pub fn is_public(&self) -> bool {
        self.live.is_public()
    }

    /// Returns the layout of the entries.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the positions of the indexed columns.
    pub fn indexed(&self) -> &[usize] {
        self.live.indexed()
    }

    /// Returns the entry for a row, or `None` if the index omits the row.
    pub fn entry(&self, columns: &[Column], row: &[Value]) -> Result<Option<(Key, proto::Value)>> {
        Ok(self.live.entry(&self.path.live_columns(columns), &row.to_live())?)
    }

    /// Returns the indexed values of a row.
    pub fn values(&self, row: &[Value]) -> Row {
        self.indexed().iter().map(|column| row[*column].clone()).collect()
    }

    pub(crate) fn live(&self) -> &live::catalog::TableIndex {
        &self.live
    }
}

impl Path {
    /// Returns the key layout.
    pub fn layout(&self) -> &KeyLayout {
        &self.layout
    }

    /// Returns the column for each key part.
    pub fn parts(&self) -> &[usize] {
        self.live.parts()
    }

    /// Returns, for each column, the index of the key part that contains it.
    pub fn places(&self) -> &[Option<usize>] {
        self.live.places()
    }

    /// Returns the columns that the value can contain, sorted by id. These are the columns outside
    /// the key. An index also lists the FLOAT columns in its key, because a key cannot hold `-0.0`.
    pub fn packed(&self) -> &[usize] {
        self.live.packed()
    }

    /// Returns the value to use for a column in rows that do not store it.
    pub fn missing(&self, column: usize) -> &Value {
        self.missing.get(column).unwrap_or(&Value::Null)
    }

    /// Whether the path contains a column.
    pub fn covers(&self, column: usize) -> bool {
        self.live.covers(column)
    }

    /// Returns the path's key range. It may include rows from other tables with the same root
    /// table.
    pub fn range(&self) -> KeyRange {
        self.live.range()
    }

    /// Returns a row's key values.
    pub fn key_values(&self, row: &[Value]) -> Row {
        self.parts().iter().map(|column| row[*column].clone()).collect()
    }

    /// Encodes the key of a row.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        Ok(self.live.encode_key(&row.to_live())?)
    }

    /// Encodes the value of a row.
    pub fn encode_value(&self, columns: &[Column], row: &[Value]) -> Result<proto::Value> {
        Ok(self.live.encode_value(&self.live_columns(columns), &row.to_live())?)
    }

    /// Decodes the columns that the path contains, and sets the other columns to NULL. Returns
    /// `None` if the key belongs to another table or index.
    pub fn decode(
        &self,
        columns: &[Column],
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Row>, SqlError> {
        self.live.decode(&self.live_columns(columns), key, value).release()
    }

    #[doc(hidden)]
    pub fn live(&self) -> &live::catalog::Path {
        &self.live
    }

    /// Programs usually pass the table's own columns, which need no conversion.
    fn live_columns(&self, columns: &[Column]) -> Cow<'_, [live::catalog::Column]> {
        let Columns { released, live } = &*self.columns;
        let start = released
            .iter()
            .position(|known| columns.first().is_some_and(|first| first.id == known.id));
        let own = start
            .map(|start| start..start + columns.len())
            .filter(|own| released.get(own.clone()) == Some(columns));
        own.map_or_else(|| Cow::Owned(columns.to_live()), |own| Cow::Borrowed(&live[own]))
    }
}

impl Rules {
    /// Compiles the expressions of a table.
    pub fn new(formulas: &dyn Formulas, table: &Definition) -> Result<Rules> {
        live_formulas(formulas, |formulas| live::catalog::Rules::new(formulas, &table.to_live()))
            .release()
    }

    /// Checks that the type of each expression fits its column.
    pub fn check_types(&self, table: &Definition) -> Result<()> {
        Ok(self.0.check_types(&table.to_live())?)
    }

    /// Returns the position of each column that takes its default from a sequence, paired with the
    /// sequence id.
    pub fn sequences(&self) -> &[(usize, u32)] {
        self.0.sequences()
    }

    /// Fills in the default for each column that has no value.
    pub fn set_defaults(&self, rows: &mut [Row], is_missing: &dyn Fn(usize) -> bool) -> Result<()> {
        rows_in_place(rows, |rows| self.0.set_defaults(rows, is_missing))
    }

    /// Applies `ON UPDATE` to the columns that an update does not set.
    pub fn set_on_update(
        &self,
        rows: &mut [Row],
        is_missing: &dyn Fn(usize) -> bool,
    ) -> Result<()> {
        rows_in_place(rows, |rows| self.0.set_on_update(rows, is_missing))
    }

    /// Computes the generated columns.
    pub fn generate(&self, rows: &mut [Row]) -> Result<()> {
        rows_in_place(rows, |rows| self.0.generate(rows))
    }

    /// Whether a column's `DEFAULT` or `AS` expression can return different values for identical
    /// rows, for example because it calls a random function. Also true if any other expression that
    /// is evaluated together with it can do so.
    pub fn is_volatile(&self, column: usize) -> bool {
        self.0.is_volatile(column)
    }

    /// Checks that rows satisfy the `CHECK` constraints.
    pub fn check(&self, table: &Table, rows: &[Row]) -> Result<()> {
        Ok(self.0.check(table.live(), &rows.to_live())?)
    }
}
