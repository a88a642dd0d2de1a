//! Indexes and their columns. The primary key of each table counts as an index too.

use super::{Declaration, in_schema, named, option_row, yes};
use tables::catalog::VectorIndex;
use tables::catalog::{Catalog, Column, Phase, Table, TableIndex};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "INDEXES",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, INDEX_TYPE,
            PARENT_TABLE_NAME, IS_UNIQUE BOOL, IS_NULL_FILTERED BOOL, INDEX_STATE NULL,
            SPANNER_IS_MANAGED BOOL, FILTER NULL, SEARCH_PARTITION_BY ARRAY<STRING(MAX)> NULL,
            SEARCH_ORDER_BY ARRAY<STRING(MAX)> NULL",
        rows: indexes,
    },
    Declaration {
        name: "INDEX_COLUMNS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, INDEX_TYPE, COLUMN_NAME,
            ORDINAL_POSITION INT64 NULL, COLUMN_ORDERING NULL, IS_NULLABLE NULL, SPANNER_TYPE NULL,
            EXPRESSION NULL",
        rows: index_columns,
    },
    Declaration {
        name: "INDEX_OPTIONS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, INDEX_TYPE, OPTION_NAME,
            OPTION_TYPE, OPTION_VALUE",
        rows: options,
    },
];

/// The name and type of the index that represents a primary key.
const PRIMARY_KEY: &str = "PRIMARY_KEY";

fn indexes(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for table in catalog.tables() {
        rows.extend(table.declared_indexes().map(|index| index_row(catalog, table, index)));
        let mut row = names(table, PRIMARY_KEY, PRIMARY_KEY);
        row.extend(["".into(), true.into(), false.into(), Value::Null, false.into(), Value::Null]);
        rows.push(row);
    }
    for (name, table, index) in vector_indexes(catalog) {
        let mut row = names(table, name, "VECTOR");
        row.extend([
            "".into(),
            false.into(),
            false.into(),
            "READ_WRITE".into(),
            false.into(),
            filter(table, &index.filter),
        ]);
        rows.push(row);
    }
    rows
}

/// Those without entries.
fn vector_indexes(catalog: &Catalog) -> impl Iterator<Item = (&str, &Table, VectorIndex)> {
    catalog.objects.iter().filter_map(|object| {
        let index = object.vector_index()?;
        Some((&object.name[..], &**catalog.by_id(index.table)?, index.clone()))
    })
}

fn filter(table: &Table, columns: &[u32]) -> Value {
    (!columns.is_empty()).then(|| table.filter_text(columns)).into()
}

fn index_type(index: &TableIndex) -> &'static str {
    match () {
        _ if index.is_vector() => "VECTOR",
        _ if index.lists().is_empty() => "INDEX",
        _ => "SEARCH",
    }
}

fn index_row(catalog: &Catalog, table: &Table, index: &TableIndex) -> Row {
    let definition = index.definition();
    let parent = definition.interleaved_in.and_then(|id| catalog.by_id(id));
    let state = match definition.phase {
        Phase::Building | Phase::Leaving => "WRITE_ONLY",
        Phase::Public => "READ_WRITE",
    };
    let mut row = names(table, index.name(), index_type(index));
    row.extend([
        Value::from(parent.map_or("", |parent| in_schema(parent.name())[1])),
        definition.unique.into(),
        definition.null_filtered.into(),
        state.into(),
        definition.is_managed.into(),
        filter(table, &definition.filter),
    ]);
    if let Some(search) = &definition.search {
        row.push(clause(table, search.partition.iter().copied()));
        row.push(clause(table, search.order.iter().map(|(id, _)| *id)));
    }
    row
}

/// Lists the columns in a clause of a search index, or returns NULL if there are none. Entries have
/// no `DESC`, because Google's export quotes each one as a name.
fn clause(table: &Table, ids: impl Iterator<Item = u32>) -> Value {
    let columns = ids.filter_map(|id| table.definition().column(id));
    let names: Vec<Value> = columns.map(|column| Value::from(&column.name[..])).collect();
    if names.is_empty() { Value::Null } else { Value::Array(names) }
}

fn options(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut add = |index: Row, options: &[(String, String)]| {
        rows.extend(options.iter().map(|option| [index.clone(), option_row(option)].concat()));
    };
    for table in catalog.tables() {
        for index in table.declared_indexes() {
            add(names(table, index.name(), index_type(index)), &index.definition().options);
        }
    }
    for (name, table, index) in vector_indexes(catalog) {
        add(names(table, name, "VECTOR"), &index.options);
    }
    rows
}

fn index_columns(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for table in catalog.tables() {
        for index in table.declared_indexes() {
            rows.extend(columns_of_index(table, index));
        }
        for (part, position) in table.key().iter().zip(1..) {
            let column = &table.columns()[part.column];
            let order = Some((position, part.desc));
            rows.push(column_row([table.name(), PRIMARY_KEY, PRIMARY_KEY], column, order, false));
        }
    }
    for (name, table, index) in vector_indexes(catalog) {
        rows.extend(listed(table, [table.name(), name, "VECTOR"], &index.columns, &index.storing));
    }
    rows
}

/// The columns of an index without an order.
fn listed(table: &Table, names: [&str; 3], indexed: &[u32], stored: &[u32]) -> Vec<Row> {
    let all = indexed
        .iter()
        .zip((1..).map(|position| Some((position, false))))
        .chain(stored.iter().map(|id| (id, None)));
    all.filter_map(|(id, order)| {
        Some(column_row(names, table.definition().column(*id)?, order, false))
    })
    .collect()
}

fn columns_of_index(table: &Table, index: &TableIndex) -> Vec<Row> {
    let definition = index.definition();
    let names = [table.name(), index.name(), index_type(index)];
    if let Some(search) = &definition.search {
        return listed(table, names, &search.lists, &search.storing);
    }
    if let Some(declared) = definition.as_scann(table.id()) {
        return listed(table, names, &declared.columns, &declared.storing);
    }
    let column = |id: u32| table.definition().column(id);
    let key = definition.key.iter().zip(1..).filter_map(|(part, position)| {
        let order = Some((position, part.desc));
        let mut row = column_row(names, column(part.column)?, order, definition.null_filtered);
        *row.last_mut()? = table.expression_of(part.column).map(|text| format!("({text})")).into();
        Some(row)
    });
    let stored =
        definition.storing.iter().filter_map(|id| column(*id)).filter(|of| !of.serves_index);
    key.chain(stored.map(|column| column_row(names, column, None, false))).collect()
}

/// Returns an `INDEX_COLUMNS` row. `order` gives the column's position in the key and whether it is
/// descending. It is `None` for a stored column.
fn column_row(
    [table, index, index_type]: [&str; 3],
    column: &Column,
    order: Option<(i64, bool)>,
    has_no_null: bool,
) -> Row {
    let mut row = named(table);
    row.extend([
        Value::from(in_schema(index)[1]),
        index_type.into(),
        column.name[..].into(),
        order.map(|(position, _)| position).into(),
        order.map(|(_, desc)| if desc { "DESC" } else { "ASC" }).into(),
        yes(!column.not_null && !has_no_null).into(),
        column.described_type().into(),
        Value::Null,
    ]);
    row
}

/// The leading columns of a row that describes an index.
fn names(table: &Table, index: &str, index_type: &str) -> Row {
    [named(table.name()), vec![in_schema(index)[1].into(), index_type.into()]].concat()
}
