//! The functions that a schema declares.

use super::{Declaration, named};
use tables::Row;
use tables::catalog::Catalog;
use tables::internal::Function;

pub(super) const TABLES: &[Declaration] = &[
    Declaration { name: "PARAMETERS", columns: "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, ORDINAL_POSITION INT64, PARAMETER_NAME,
            DATA_TYPE, PARAMETER_DEFAULT NULL", rows: parameters },
    Declaration { name: "ROUTINES", columns: "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, ROUTINE_CATALOG, ROUTINE_SCHEMA,
            ROUTINE_NAME, ROUTINE_TYPE, DATA_TYPE, ROUTINE_BODY, ROUTINE_DEFINITION, SECURITY_TYPE", rows: routines },
];

fn functions(catalog: &Catalog) -> impl Iterator<Item = (Row, Function)> {
    let known = catalog.objects.iter().filter(|object| super::privileges::knows(catalog, object));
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
