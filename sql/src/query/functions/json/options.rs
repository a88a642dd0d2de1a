//! Optional named arguments, such as `create_if_missing => FALSE`.
//!
//! The dialect moves these options in front of the other arguments: `JSON_SET(doc, path, 5)`
//! becomes `$json_set(TRUE, doc, path, 5)`. A function therefore always gets all of its options,
//! and cannot mistake an option for a path or a value.

use crate::query::dialect::syntax::literal_of;
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident,
    ObjectName,
};
use tables::internal::Result;
use tables::{Error, Type, Value, kind_name};

/// Returns a function's options in order, with their default values. The result is empty if the
/// function has no options.
fn options(function: &str) -> Vec<(&'static str, Value)> {
    match function {
        "JSON_SET" => vec![("create_if_missing", Value::Bool(true))],
        "JSON_ARRAY_APPEND" => vec![("append_each_element", Value::Bool(true))],
        "JSON_ARRAY_INSERT" => vec![("insert_each_element", Value::Bool(true))],
        "JSON_STRIP_NULLS" => {
            vec![("include_arrays", Value::Bool(true)), ("remove_empty", Value::Bool(false))]
        }
        "JSON_KEYS" => vec![("mode", Value::from("strict"))],
        _ => Vec::new(),
    }
}

/// Rewrites a call to a function that has options. `name` is the function name in upper case.
/// Returns `None` if the function has no options.
///
/// # Errors
/// `Type` if the call names an unknown option, names an option twice, or has a positional argument
/// after an option.
pub(crate) fn rewrite(name: &str, function: &Function) -> Result<Option<Expr>> {
    let known = options(name);
    let FunctionArguments::List(list) = &function.args else { return Ok(None) };
    if known.is_empty() {
        return Ok(None);
    }
    let mut values: Vec<Option<Expr>> = vec![None; known.len()];
    let mut others = Vec::new();
    for argument in &list.args {
        match argument {
            FunctionArg::Named { name: option, arg: FunctionArgExpr::Expr(value), .. } => {
                let is_it = |(known, _): &(&str, Value)| option.value.eq_ignore_ascii_case(known);
                let index = known.iter().position(is_it).ok_or_else(|| {
                    let names: Vec<&str> = known.iter().map(|(known, _)| *known).collect();
                    let error = format!("{name} has no optional argument `{option}`");
                    Error::type_error(error).with_hint(format!("it has {}", names.join(", ")))
                })?;
                if values[index].replace(value.clone()).is_some() {
                    let error = format!("{name} has two arguments `{option}`");
                    return Err(Error::type_error(error));
                }
            }
            _ if values.iter().any(Option::is_some) => {
                let error = format!("the named arguments of {name} must be the last ones");
                return Err(Error::type_error(error));
            }
            other => others.push(other.clone()),
        }
    }
    let values = known.iter().zip(values).map(|((_, default), value)| {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value.unwrap_or_else(|| literal_of(default))))
    });
    let args = values.chain(others).collect();
    Ok(Some(Expr::Function(Function {
        name: ObjectName::from(Ident::new(format!("${}", name.to_lowercase()))),
        args: FunctionArguments::List(FunctionArgumentList { args, ..list.clone() }),
        ..function.clone()
    })))
}

/// Checks the option types, and returns the types of the other arguments.
///
/// # Errors
/// `Type`.
pub(super) fn check<'a>(function: &str, of: &'a [Option<Type>]) -> Result<&'a [Option<Type>]> {
    let known = options(function);
    for ((option, default), given) in known.iter().zip(of) {
        if let (Some(given), Some(expected)) = (given, default.type_of())
            && !given.same_kind(&expected)
        {
            let given = kind_name(given);
            let expected = kind_name(&expected);
            let error = format!("`{option}` of {function} must be a {expected}, not {given}");
            return Err(Error::type_error(error));
        }
    }
    Ok(of.get(known.len()..).unwrap_or_default())
}
