//! The columns of tables and views.

use super::declaration::spanner_type;
use super::option_row;
use super::{Declaration, TABLES as SYSTEM_TABLES, in_schema, named, yes};
use crate::query::NO_PARAMS;
use crate::query::parsed::Parsed;
use tables::catalog::{Catalog, Column, Formula, Object, Statements, Table, View};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "COLUMNS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, ORDINAL_POSITION INT64,
            COLUMN_DEFAULT NULL, DATA_TYPE NULL, IS_NULLABLE NULL, SPANNER_TYPE NULL, IS_GENERATED,
            IS_HIDDEN BOOL, GENERATION_EXPRESSION NULL, ON_UPDATE_EXPRESSION NULL, IS_STORED NULL,
            SPANNER_STATE NULL, IS_IDENTITY NULL, IDENTITY_GENERATION NULL, IDENTITY_KIND NULL,
            IDENTITY_START_WITH_COUNTER NULL, IDENTITY_SKIP_RANGE_MIN NULL,
            IDENTITY_SKIP_RANGE_MAX NULL",
        rows: columns,
    },
    Declaration {
        name: "COLUMN_OPTIONS",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, OPTION_NAME, OPTION_TYPE,
            OPTION_VALUE",
        rows: options,
    },
    Declaration {
        name: "COLUMN_COLUMN_USAGE",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, DEPENDENT_COLUMN",
        rows: usage,
    },
];

fn columns(catalog: &Catalog) -> Vec<Row> {
    let statements = Statements::new(catalog);
    let mut rows = Vec::new();
    for table in catalog.tables() {
        for (column, index) in table.columns().iter().filter(|of| !of.serves_index).zip(1..) {
            let state = if column.filling { "VALIDATING" } else { "COMMITTED" };
            let identity = identity(catalog, column);
            let text = |formula: &Formula| table.definition().written(formula).to_owned();
            let texts = Texts {
                default: statements.written_default(table, column),
                generated: column.generated.as_ref().map(text),
                on_update: column.on_update.as_ref().map(text),
            };
            let names = in_schema(table.name());
            rows.push(row(names, index, column, Some(state), texts, identity));
        }
    }
    for table in SYSTEM_TABLES.iter() {
        let columns = table.columns.iter().zip(1..);
        let names = [table.schema, table.name];
        rows.extend(columns.map(|(c, index)| row(names, index, c, None, Texts::default(), None)));
    }
    rows
}

/// Returns the `COLUMNS` rows for views.
pub(super) fn of_views(catalog: &Catalog, is_wanted: &dyn Fn(&str) -> bool) -> Vec<Row> {
    // The columns of a view depend neither on the session's rights nor on strict mode.
    let mut unlimited = catalog.clone().with_strict(false);
    unlimited.rights = None;
    let describe = |view: &View| {
        let program = Parsed::new(&view.query)?.query_program(&unlimited, &NO_PARAMS, true);
        program.map(|program| program.fields())
    };
    let mut rows = Vec::new();
    for object in catalog.objects.iter().filter(|object| is_wanted(&object.name)) {
        // A later schema change can invalidate a view. Skip such a view, so that it does not fail
        // the whole `COLUMNS` query. Querying the view itself reports the error.
        let Some(Ok(fields)) = object.view().map(describe) else { continue };
        for (field, index) in fields.iter().zip(1..) {
            let plain = Column::new(0, &field.name, field.data_type, false);
            let proto = field.proto.clone();
            let column = Column { proto, ..plain };
            rows.push(row(
                in_schema(&object.name),
                index,
                &column,
                Some("COMMITTED"),
                Texts::default(),
                None,
            ));
        }
    }
    rows
}

/// Returns the sequence behind an identity column.
fn identity<'c>(catalog: &'c Catalog, column: &Column) -> Option<&'c Object> {
    let object = catalog.objects.by_id(column.sequence?)?;
    object.sequence()?.identity_of.is_some().then_some(object)
}

/// The expressions of a column, as they were declared.
#[derive(Default)]
struct Texts {
    default: Option<String>,
    generated: Option<String>,
    on_update: Option<String>,
}

fn row(
    [schema, table]: [&str; 2],
    index: i64,
    column: &Column,
    state: Option<&str>,
    texts: Texts,
    identity: Option<&Object>,
) -> Row {
    let is_generated = column.generated.is_some();
    let kind = identity
        .map(|of| if of.ascends { "ASCENDING_SEQUENCE" } else { "BIT_REVERSED_POSITIVE_SEQUENCE" });
    let identity = identity.and_then(Object::sequence);
    let skip = identity.and_then(|sequence| sequence.skip);
    vec![
        "".into(),
        schema.into(),
        table.into(),
        column.name[..].into(),
        index.into(),
        texts.default.into(),
        Value::Null, // DATA_TYPE: always NULL, as in Cloud Spanner
        yes(!column.not_null).into(),
        spanner_type(column).into(),
        if is_generated { "ALWAYS" } else { "NEVER" }.into(),
        column.hidden.into(),
        texts.generated.into(),
        texts.on_update.into(),
        is_generated.then_some(yes(column.is_stored)).into(),
        state.into(),
        yes(identity.is_some()).into(),
        identity.map(|_| "BY DEFAULT").into(),
        kind.into(),
        identity.map(|sequence| sequence.start.to_string()).into(),
        skip.map(|(first, _)| first.to_string()).into(),
        skip.map(|(_, last)| last.to_string()).into(),
    ]
}

fn options(catalog: &Catalog) -> Vec<Row> {
    let row = |table: &Table, column: &Column| {
        let option = ["allow_commit_timestamp", "BOOL", "TRUE"].map(Value::from);
        [named(table.name()), vec![column.name[..].into()], option.to_vec()].concat()
    };
    let mut rows = Vec::new();
    for table in catalog.tables() {
        let columns = table.columns().iter().filter(|column| column.commit_timestamp);
        rows.extend(columns.map(|column| row(table, column)));
        for column in table.columns() {
            let names = [named(table.name()), vec![column.name[..].into()]].concat();
            rows.extend(
                column
                    .options
                    .clone()
                    .iter()
                    .map(|option| [names.clone(), option_row(option)].concat()),
            );
        }
    }
    rows
}

/// Returns a row for each column that a generated column uses.
fn usage(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for table in catalog.tables() {
        for column in table.columns() {
            let used = column.generated.iter().flat_map(|formula| &formula.uses);
            for used in used.filter_map(|id| table.definition().column(*id)) {
                let columns = [&used.name, &column.name].map(|name| Value::from(&name[..]));
                rows.push([named(table.name()), columns.to_vec()].concat());
            }
        }
    }
    rows
}
