//! Roles and their privileges, and the rows that a session with a role may see.

use super::activity::fingerprint;
use super::statements::without_literals;
use super::{Declaration, SPANNER_SYS, SystemTable, is_system_schema, named};
use tables::Result;
use tables::catalog::Object;
use tables::catalog::{
    ALL_READER, Catalog, Grant, INFO_READER, Privilege, Role, SYS_READER, SYSTEM_ROLES, Table,
    is_system,
};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration { name: "ROLES", columns: "ROLE_NAME, IS_SYSTEM BOOL", rows: roles },
    Declaration { name: "ROLE_GRANTEES", columns: "ROLE_NAME, GRANTEE", rows: members },
    Declaration {
        name: "TABLE_PRIVILEGES",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, PRIVILEGE_TYPE, GRANTEE",
        rows: on_tables,
    },
    Declaration {
        name: "COLUMN_PRIVILEGES",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, PRIVILEGE_TYPE, GRANTEE",
        rows: on_columns,
    },
    Declaration {
        name: "ROLE_TABLE_GRANTS",
        columns: "GRANTOR NULL, GRANTEE, TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, PRIVILEGE_TYPE,
            IS_GRANTABLE",
        rows: table_grants,
    },
    Declaration {
        name: "ROLE_COLUMN_GRANTS",
        columns: "GRANTOR NULL, GRANTEE, TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME,
            PRIVILEGE_TYPE, IS_GRANTABLE",
        rows: column_grants,
    },
];

/// Checks that the session may read a system table. Every role may read `INFORMATION_SCHEMA`.
///
/// # Errors
/// `PermissionDenied`.
pub(super) fn check(table: &SystemTable, catalog: &Catalog) -> Result<()> {
    match &catalog.rights {
        Some(rights) if table.schema == SPANNER_SYS && !rights.includes(SYS_READER) => {
            let name = format!("{}.{}", table.schema, table.name);
            Err(rights.refuse("table", &name, &format!("membership in {SYS_READER}")))
        }
        _ => Ok(()),
    }
}

/// Hides the values of rows that statistics quote, unless the session may read all rows anyway.
pub(super) fn conceal(of: &SystemTable, rows: &mut [Row], catalog: &Catalog) {
    if catalog.rights.as_ref().is_none_or(|rights| rights.includes(ALL_READER)) {
        return;
    }
    let place = |name: &str| of.columns.iter().position(|column| column.name == name);
    let statement = place("TEXT").zip(place("TEXT_FINGERPRINT"));
    let key = place("ROW_RANGE_START_KEY");
    for row in rows {
        if let Some((written, print)) = statement {
            let shown = without_literals(text(&row[written]), catalog.dialect);
            (row[print], row[written]) = (fingerprint(&shown), shown.into());
        }
        // A key is written as `albums(2,1)`.
        let hidden = |key: &str| format!("{}(?)", key.split('(').next().unwrap_or_default());
        match key.map(|key| &mut row[key]) {
            Some(Value::String(key)) => *key = hidden(key),
            Some(Value::Bytes(key)) => *key = hidden(&String::from_utf8_lossy(key)).into_bytes(),
            _ => {}
        }
    }
}

/// Filters out rows that describe tables and columns on which the session's role has no privileges.
pub(super) fn visible(of: &SystemTable, mut rows: Vec<Row>, catalog: &Catalog) -> Vec<Row> {
    let Some(rights) = catalog.rights.as_ref().filter(|rights| !rights.includes(INFO_READER))
    else {
        return rows;
    };
    let place = |name: &str| of.columns.iter().position(|column| column.name == name);
    let schema = place("TABLE_SCHEMA");
    let table = place("TABLE_NAME");
    let (Some(schema), Some(table)) = (schema, table) else { return rows };
    let column = place("COLUMN_NAME");
    rows.retain(|row| {
        let schema = text(&row[schema]);
        let table = text(&row[table]);
        if is_system_schema(schema) {
            return true;
        }
        let name = if schema.is_empty() { table.to_owned() } else { format!("{schema}.{table}") };
        match catalog.find(&name) {
            Some(table) => {
                let column = column.and_then(|place| table.column(text(&row[place])).ok());
                rights.knows(table.id(), column.map(|place| table.columns()[place].id))
            }
            None => {
                let object = catalog.objects.find(&name);
                object.is_some_and(|object| rights.knows(object.id, None))
            }
        }
    });
    rows
}

/// Whether the session may see an object in the system tables.
pub(super) fn knows(catalog: &Catalog, object: &Object) -> bool {
    catalog
        .rights
        .as_ref()
        .is_none_or(|rights| rights.includes(INFO_READER) || rights.knows(object.id, None))
}

fn text(value: &Value) -> &str {
    if let Value::String(text) = value { text } else { "" }
}

/// Returns the declared roles, and `public` if it has privileges.
pub(super) fn declared(catalog: &Catalog) -> impl Iterator<Item = (&str, &Role)> {
    let objects = catalog.objects.iter();
    objects.filter_map(|object| Some((&object.name[..], object.role()?)))
}

/// Whether the session may see the grants of `role`. If the session runs with a role, that role
/// must be a member of `role` or of [`INFO_READER`].
pub(super) fn sees(catalog: &Catalog, role: &str) -> bool {
    let rights = catalog.rights.as_ref();
    rights.is_none_or(|rights| rights.includes(role) || rights.includes(INFO_READER))
}

fn roles(catalog: &Catalog) -> Vec<Row> {
    let declared = declared(catalog).map(|(name, _)| name).filter(|name| !is_system(name));
    let all = SYSTEM_ROLES.into_iter().chain(declared).filter(|name| sees(catalog, name));
    all.map(|name| vec![name.into(), is_system(name).into()]).collect()
}

fn members(catalog: &Catalog) -> Vec<Row> {
    let of_role = |(name, role): (&str, &Role)| -> Vec<Row> {
        let row = |above: &String| vec![above[..].into(), name.into()];
        role.member_of.iter().map(row).collect()
    };
    declared(catalog).filter(|(name, _)| sees(catalog, name)).flat_map(of_role).collect()
}

/// A privilege on a table or view, with the role that has it.
struct Granted<'c> {
    role: &'c str,
    grant: &'c Grant,
    /// The `TABLE_CATALOG`, `TABLE_SCHEMA` and `TABLE_NAME` column values.
    names: Row,
    /// The table, or `None` if the privilege is on a view.
    table: Option<&'c Table>,
}

fn granted(catalog: &Catalog) -> Vec<Granted<'_>> {
    let mut all = Vec::new();
    for (role, grants) in declared(catalog) {
        for grant in grants
            .grants
            .iter()
            .filter(|grant| !matches!(grant.privilege, Privilege::Usage | Privilege::Execute))
        {
            let table = catalog.by_id(grant.on).map(|table| &**table);
            let view = || {
                catalog
                    .objects
                    .by_id(grant.on)
                    .filter(|of| of.view().is_some())
                    .map(|view| &view.name[..])
            };
            if let Some(name) = table.map(Table::name).or_else(view) {
                all.push(Granted { role, grant, names: named(name), table });
            }
        }
    }
    all
}

impl Granted<'_> {
    /// Whether the privilege is limited to specific columns.
    fn is_limited(&self) -> bool {
        !self.grant.columns.is_empty()
    }

    /// The names of the columns on which the role has the privilege.
    fn columns(&self) -> Vec<&str> {
        let columns = self.table.map_or(&[][..], |table| table.columns());
        let is_included = |id| !self.is_limited() || self.grant.columns.contains(&id);
        let included = columns.iter().filter(|column| is_included(column.id));
        included.map(|column| &column.name[..]).collect()
    }

    fn privilege(&self) -> Value {
        self.grant.privilege.to_string().into()
    }
}

fn on_tables(catalog: &Catalog) -> Vec<Row> {
    let whole = granted(catalog).into_iter().filter(|of| !of.is_limited());
    let row = |of: Granted<'_>| {
        let end = vec![of.privilege(), of.role.into()];
        [of.names, end].concat()
    };
    whole.map(row).collect()
}

fn on_columns(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for of in granted(catalog).into_iter().filter(Granted::is_limited) {
        for column in of.columns() {
            let end = vec![column.into(), of.privilege(), of.role.into()];
            rows.push([of.names.clone(), end].concat());
        }
    }
    rows
}

fn table_grants(catalog: &Catalog) -> Vec<Row> {
    let all = granted(catalog).into_iter();
    let whole = all.filter(|of| !of.is_limited() && sees(catalog, of.role));
    let row = |of: Granted<'_>| {
        let end = vec![of.privilege(), "NO".into()];
        [vec![Value::Null, of.role.into()], of.names, end].concat()
    };
    whole.map(row).collect()
}

/// Returns the column privileges, including those implied by a table-level privilege.
fn column_grants(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for of in granted(catalog) {
        if of.grant.privilege == Privilege::Delete || !sees(catalog, of.role) {
            continue;
        }
        for column in of.columns() {
            let end = vec![column.into(), of.privilege(), "NO".into()];
            rows.push([vec![Value::Null, of.role.into()], of.names.clone(), end].concat());
        }
    }
    rows
}
