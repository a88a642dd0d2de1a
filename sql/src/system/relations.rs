//! Schemas, tables and views.

use super::intervals::int;
use super::{
    Declaration, INFORMATION_SCHEMA, SPANNER_SYS, TABLES as SYSTEM_TABLES, in_schema, named,
    option_row,
};
use tables::catalog::Dialect;
use tables::catalog::{Catalog, Object, Statements, Table, action};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "SCHEMATA",
        columns: "CATALOG_NAME, SCHEMA_NAME, PROTO_BUNDLE NULL, EFFECTIVE_TIMESTAMP INT64 NULL,
            SCHEMA_OWNER NULL",
        rows: schemata,
    },
    Declaration {
        name: "TABLES",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, PARENT_TABLE_NAME NULL,
            ON_DELETE_ACTION NULL, TABLE_TYPE, SPANNER_STATE NULL, INTERLEAVE_TYPE NULL,
            ROW_DELETION_POLICY_EXPRESSION NULL",
        rows: tables,
    },
    Declaration {
        name: "TABLE_OPTIONS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE",
        rows: options,
    },
    Declaration {
        name: "TABLE_SYNONYMS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, SYNONYM_CATALOG, SYNONYM_SCHEMA,
            SYNONYM_TABLE_NAME",
        rows: synonyms,
    },
    Declaration {
        name: "VIEWS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, VIEW_DEFINITION NULL, SECURITY_TYPE",
        rows: views,
    },
];

/// The default schema comes first, because Google's export reads the proto bundle from the first
/// row. Schemas have no owner.
fn schemata(catalog: &Catalog) -> Vec<Row> {
    let schema = |name: &str, bundle: Option<&str>| -> Row {
        vec!["".into(), name.into(), bundle.into(), int(catalog.since.micros()), "".into()]
    };
    let bundle = catalog.objects.iter().find_map(Object::bundle);
    let default = schema("", bundle.map(|bundle| &bundle.descriptors[..]));
    let system =
        |name: &str| -> Row { vec!["".into(), name.into(), Value::Null, Value::Null, "".into()] };
    let own = catalog.objects.iter().filter(|object| object.is_schema());
    let own = own.map(|object| schema(&object.name, None));
    [default, system(INFORMATION_SCHEMA), system(SPANNER_SYS)].into_iter().chain(own).collect()
}

fn tables(catalog: &Catalog) -> Vec<Row> {
    let statements = Statements::new(catalog);
    let own = catalog.tables().map(|table| table_row(catalog, &statements, table));
    let view = |mut row: Row| {
        row.extend([Value::Null, Value::Null, "VIEW".into()]);
        row.extend([Value::Null, "".into(), Value::Null]);
        row
    };
    let views = catalog.objects.iter().filter(|object| object.view().is_some());
    let views = views.map(|object| view(named(&object.name)));
    let system = SYSTEM_TABLES
        .iter()
        .map(|table| view(vec!["".into(), table.schema.into(), table.name.into()]));
    own.chain(views).chain(system).collect()
}

fn table_row(catalog: &Catalog, statements: &Statements<'_>, table: &Table) -> Row {
    let is_loose = table.definition().is_loose;
    let mut row = named(table.name());
    row.extend([
        Value::from(catalog.parent(table).map(|parent| in_schema(parent.name())[1])),
        table
            .interleave()
            .filter(|_| !is_loose)
            .map(|interleave| action(interleave.on_delete))
            .into(),
        "BASE TABLE".into(),
        "COMMITTED".into(),
        table.interleave().map_or("", |_| if is_loose { "IN" } else { "IN PARENT" }).into(),
        statements.deletion(table).into(),
    ]);
    row
}

fn options(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for table in catalog.tables() {
        let options = table.definition().options.clone();
        rows.extend(
            options.iter().map(|option| [named(table.name()), option_row(option)].concat()),
        );
    }
    rows
}

fn synonyms(catalog: &Catalog) -> Vec<Row> {
    let row = |table: &Table, synonym: &String| [named(table.name()), named(synonym)].concat();
    let of_table = |table| -> Vec<Row> {
        let table: &Table = table;
        table.definition().synonyms.iter().map(|synonym| row(table, synonym)).collect()
    };
    catalog.tables().flat_map(|table| of_table(table)).collect()
}

fn views(catalog: &Catalog) -> Vec<Row> {
    let row = |object: &Object| {
        let view = object.view()?;
        let security = if view.is_definer { "DEFINER" } else { "INVOKER" };
        let mut row = named(&object.name);
        let query = match catalog.dialect {
            Dialect::GoogleSql => object.written(&view.query),
            Dialect::Postgres => view.query.clone(),
        };
        row.extend([Value::from(query), security.into()]);
        Some(row)
    };
    catalog.objects.iter().filter_map(row).collect()
}
