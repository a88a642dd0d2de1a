//! Infers the types of parameters, because some clients send values without types (B4).
//!
//! The binder gives a NULL the type that its context requires, so the statement is bound with NULL
//! for each parameter. A NULL without such a context keeps the default type. A second binding with
//! another default detects this case.

use super::dml::search::Statement;
use crate::parser::Ast;
use crate::query::Params;
use crate::query::parsed::Parsed;
use language::bind::{Declared, parameter_name};
use sqlparser::ast::{self, Expr};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::{Field, Type, Value};

/// Returns all parameters of a query or a change, each with its type if the statement determines
/// it, and whether the statement is valid. An invalid statement determines no type.
pub(super) fn infer(
    parsed: &Parsed,
    catalog: &Arc<Catalog>,
    declared: &[Field],
) -> (BTreeMap<String, Option<Type>>, bool) {
    if !matches!(parsed.statement(), Ast::Query(_) | Ast::Explain { .. } | Ast::Dml(..)) {
        return (BTreeMap::new(), true);
    }
    let params: Params =
        parsed.parameter_names().into_iter().map(|name| (name, Value::Null)).collect();
    let uses = |other_nulls| {
        let parsed = parsed.with(|run| {
            run.declare(Declared { types: declared.to_vec(), other_nulls, ..Declared::default() })
        });
        types_of_uses(Statement { parsed: &parsed, catalog, params: &params })
    };
    if parsed.is_postgres() {
        let found = uses(scalar::Type::String);
        let types = found.iter().flatten().map(|uses| Some(decided(uses).stored()));
        let types = types.chain(std::iter::repeat(None));
        return (params.keys().cloned().zip(types).collect(), found.is_ok());
    }
    let first = uses(scalar::Type::Int64);
    let is_valid = first.is_ok();
    let first = first.unwrap_or_default();
    let second = uses(scalar::Type::Float64).unwrap_or_else(|_| first.clone());
    let asserted = parsed.asserted().and_then(name_of);
    let typed = |(index, name): (usize, &String)| {
        let mut own = first.get(index).into_iter().flatten();
        let demanded = own.find(|of| second[index].contains(of)).map(scalar::Type::stored);
        (name.clone(), demanded.or((asserted.as_ref() == Some(name)).then_some(Type::Int64)))
    };
    (params.keys().enumerate().map(typed).collect(), is_valid)
}

/// The type of a parameter with these uses in PostgreSQL's dialect, where `text` is the default.
pub(crate) fn decided(uses: &[scalar::Type]) -> scalar::Type {
    uses.iter().find(|used| **used != scalar::Type::String).cloned().unwrap_or(scalar::Type::String)
}

/// Returns for each parameter the types that its uses have.
pub(crate) fn types_of_uses(statement: Statement<'_>) -> Result<Vec<Vec<scalar::Type>>> {
    let mut types = vec![Vec::new(); statement.params.len()];
    for program in statement.programs()? {
        program.parameters.iter().for_each(|(index, of)| types[*index].push(of.clone()));
    }
    Ok(types)
}

fn name_of(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Value(ast::ValueWithSpan { value: ast::Value::Placeholder(name), .. }) => {
            parameter_name(name)
        }
        _ => None,
    }
}
