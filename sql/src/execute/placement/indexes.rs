//! Index key ranges. Index entries are stored separately from the table's rows, unless the index is
//! interleaved. `MOVE TABLE` and a table's placement also apply to its indexes.

use crate::parser::Name;
use engine::key_text;
use proto::{GroupId, Key, KeyRange};
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, Table, TableIndex};
use tables::{Error, Row, Value};

/// The ranges of all indexes on a root table and on the tables interleaved in it. An interleaved
/// index has no range of its own.
pub(super) fn ranges_of(catalog: &Catalog, root: &Arc<Table>) -> Vec<KeyRange> {
    let below = catalog.descendants(root.id());
    let indexes = [root].into_iter().chain(&below).flat_map(|table| table.indexes());
    indexes.filter(|index| has_range(index)).map(|index| index.path().range()).collect()
}

fn has_range(index: &TableIndex) -> bool {
    index.definition().is_written() && index.definition().interleaved_in.is_none()
}

/// The name of the index with this range.
pub(super) fn name_of<'c>(catalog: &'c Catalog, range: &KeyRange) -> Option<&'c str> {
    let mut indexes = catalog.tables().flat_map(|table| table.indexes());
    indexes.find(|index| has_range(index) && index.path().range() == *range).map(TableIndex::name)
}

/// The `SHOW RANGES` rows for one index.
pub(super) fn rows(
    table: &Table,
    name: &Name,
    pieces_of: impl Fn(&KeyRange) -> Vec<(GroupId, KeyRange)>,
) -> Result<Vec<Row>> {
    let Some(index) = table.index(&name.text).filter(|index| has_range(index)) else {
        let message = format!("index `{}` is stored with the rows of a table", name.text);
        return Err(Error::schema(message)
            .at(name.position)
            .with_hint("SHOW CREATE TABLE shows the table in which it is interleaved"));
    };
    let whole = index.path().range();
    let end = |key: &Key, whole: &Key, open: &str| {
        if key == whole { open.to_owned() } else { key_text(table, index.path(), key) }
    };
    let row = |(group, part): (GroupId, KeyRange)| {
        let from = end(&part.start, &whole.start, "-∞");
        let to = end(&part.end, &whole.end, "∞");
        [index.name().to_owned(), from, to, group.to_string()].map(Value::from).into()
    };
    Ok(pieces_of(&whole).into_iter().map(row).collect())
}
