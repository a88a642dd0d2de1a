//! The functions that a schema declares, and the privileges to call functions.

use super::privileges::{declared, knows, sees};
use super::{Declaration, named};
use tables::catalog::{Catalog, Object, PUBLIC, Privilege};
use tables::catalog::{Function, function_of_stream};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "PARAMETERS",
        columns: "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, ORDINAL_POSITION INT64,
            PARAMETER_NAME, DATA_TYPE, PARAMETER_DEFAULT NULL",
        rows: parameters,
    },
    Declaration {
        name: "ROUTINES",
        columns:
            "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, ROUTINE_CATALOG, ROUTINE_SCHEMA,
            ROUTINE_NAME, ROUTINE_TYPE, DATA_TYPE, ROUTINE_BODY, ROUTINE_DEFINITION, SECURITY_TYPE",
        rows: routines,
    },
    Declaration {
        name: "ROUTINE_PRIVILEGES",
        columns: "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, PRIVILEGE_TYPE, GRANTEE",
        rows: privileges,
    },
    Declaration {
        name: "ROLE_ROUTINE_GRANTS",
        columns: "GRANTOR NULL, GRANTEE, SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME,
            PRIVILEGE_TYPE, IS_GRANTABLE",
        rows: grants,
    },
];

/// Whether the session may see a function. A role sees the functions that it may call.
fn is_visible(catalog: &Catalog, object: &Object) -> bool {
    knows(catalog, object)
        || catalog.rights.as_ref().is_some_and(|rights| rights.check_call(object).is_ok())
}

fn functions(catalog: &Catalog) -> impl Iterator<Item = (Row, Function)> {
    let known = catalog.objects.iter().filter(|object| is_visible(catalog, object));
    known.filter_map(|object| {
        let function = object.function()?;
        Some((
            named(&object.name),
            Function { body: object.written(&function.body), ..function.clone() },
        ))
    })
}

fn routines(catalog: &Catalog) -> Vec<Row> {
    let row = |(name, function): (Row, Function)| {
        let rest =
            ["FUNCTION", &function.returns.unwrap_or_default(), "SQL", &function.body, "INVOKER"]
                .map(Into::into);
        [name.clone(), name, rest.to_vec()].concat()
    };
    functions(catalog).map(row).collect()
}

fn parameters(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for (name, function) in functions(catalog) {
        for (of, position) in function.parameters.into_iter().zip(1_i64..) {
            rows.push(
                [
                    name.clone(),
                    vec![position.into(), of.name.into(), of.of.into(), of.default.into()],
                ]
                .concat(),
            );
        }
    }
    rows
}

/// Returns the role and the function's names for each `EXECUTE` privilege. The privilege can also
/// be on the function that reads a change stream.
fn executions(catalog: &Catalog) -> Vec<(&str, Row)> {
    let mut all = Vec::new();
    for (name, role) in declared(catalog) {
        let grants = role.grants.iter().filter(|grant| grant.privilege == Privilege::Execute);
        for object in grants.filter_map(|grant| catalog.objects.by_id(grant.on)) {
            if object.stream().is_some() {
                all.push((name, named(&function_of_stream(&object.name))));
            } else if object.function().is_some() {
                all.push((name, named(&object.name)));
            }
        }
    }
    all
}

fn privileges(catalog: &Catalog) -> Vec<Row> {
    let all = executions(catalog).into_iter();
    let visible = all.filter(|(role, _)| *role == PUBLIC || sees(catalog, role));
    visible.map(|(role, names)| [names, vec!["EXECUTE".into(), role.into()]].concat()).collect()
}

fn grants(catalog: &Catalog) -> Vec<Row> {
    let row = |(role, names): (&str, Row)| {
        [vec![Value::Null, role.into()], names, vec!["EXECUTE".into(), "NO".into()]].concat()
    };
    executions(catalog).into_iter().filter(|(role, _)| sees(catalog, role)).map(row).collect()
}
