//! Translates calls of GoogleSQL's functions to those of DataFusion and of this crate.

use super::syntax::{arguments, binary, call, case, cast, number, renamed, text};
use super::{arrays, composed, extremes, prefixes, sequences, types};
use crate::parser::sequence::NEXT_VALUE;
use crate::query::functions::pending::PENDING;
use crate::query::{counters, functions};
use sqlparser::ast::{
    BinaryOperator, DataType, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments,
    Ident, ObjectNamePart, TimezoneInfo, Value as Literal,
};
use std::iter::once;
use tables::internal::Result;
use tables::{Error, Type};

/// The characters that `TRIM` removes.
pub(super) const WHITESPACE: &str = "\t\n\u{b}\u{c}\r \u{85}\u{a0}\u{1680}\u{2000}\u{2001}\u{2002}\u{2003}\u{2004}\u{2005}\u{2006}\
    \u{2007}\u{2008}\u{2009}\u{200a}\u{2028}\u{2029}\u{202f}\u{205f}\u{3000}";

/// The functions whose results are unsigned in DataFusion. Beside an INT64 they would become
/// decimals.
const UNSIGNED: [&str; 5] = ["APPROX_COUNT_DISTINCT", "DENSE_RANK", "NTILE", "RANK", "ROW_NUMBER"];

/// Rewrites a function call. Returns `None` if the call needs no rewriting.
pub(super) fn rewrite(function: &Function) -> Result<Option<Expr>> {
    let translated = translated(function)?;
    if !UNSIGNED.contains(&&function.name.to_string().to_uppercase()[..]) {
        return Ok(translated);
    }
    let unsigned = translated.unwrap_or_else(|| Expr::Function(function.clone()));
    Ok(Some(cast(unsigned, types::name_of(&Type::Int64))))
}

/// Turns named optional arguments into positional ones. They already come last, so no reordering is
/// needed.
fn unnamed(function: &Function) -> Option<Expr> {
    let FunctionArguments::List(list) = &function.args else { return None };
    let value = |argument: &FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Some(value.clone()),
        FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), .. } => {
            let known = ["wide_number_mode", "stringify_wide_numbers"];
            known.contains(&&name.value.to_lowercase()[..]).then(|| value.clone())
        }
        _ => None,
    };
    let arguments = list.args.iter().map(value).collect::<Option<Vec<Expr>>>()?;
    Some(renamed(function, &function.name.to_string().to_lowercase(), arguments))
}

/// Translates a call. Returns `None` if the call needs no translation.
pub(super) fn translated(function: &Function) -> Result<Option<Expr>> {
    let [ObjectNamePart::Identifier(name)] = &function.name.0[..] else {
        return prefixes::rewrite(function);
    };
    let name = name.value.to_uppercase();
    if name == NEXT_VALUE {
        return Err(sequences::misplaced());
    }
    counters::refuse(&name)?;
    if let Some(call) = extremes::rewrite(&name, function)? {
        return Ok(Some(call));
    }
    if let Some(call) = functions::json::options::rewrite(&name, function)? {
        return Ok(Some(call));
    }
    let Some(args) = arguments(function) else { return Ok(unnamed(function)) };
    if let Some(call) = functions::calendar::rewrite(&name, &args)? {
        return Ok(Some(call));
    }
    let rename = |to: &str| Some(renamed(function, to, args.clone()));
    Ok(match (&name[..], &args[..]) {
        ("IF", [condition, then, otherwise]) => {
            Some(case(condition.clone(), then.clone(), Some(otherwise.clone())))
        }
        ("COUNTIF", [condition]) => {
            Some(renamed(function, "count", vec![case(condition.clone(), number("1"), None)]))
        }
        ("MOD", [left, right]) => Some(binary(left.clone(), BinaryOperator::Modulo, right.clone())),
        ("DATE", [of]) => Some(cast(of.clone(), DataType::Date)),
        ("TIMESTAMP", [of]) => {
            Some(cast(of.clone(), DataType::Timestamp(None, TimezoneInfo::None)))
        }
        ("CURRENT_TIMESTAMP", []) => {
            let now = renamed(function, "now", vec![]);
            Some(cast(now, DataType::Timestamp(None, TimezoneInfo::None)))
        }
        ("CURRENT_DATE", [zone]) => {
            let now = cast(call("now", vec![]), DataType::Timestamp(None, TimezoneInfo::None));
            Some(call("date", vec![now, zone.clone()]))
        }
        ("DATE_DIFF", [left, right, Expr::Identifier(unit)])
            if unit.value.eq_ignore_ascii_case("DAY") =>
        {
            let days = |expr: &Expr| {
                let days = cast(cast(expr.clone(), DataType::Date), DataType::Int32);
                cast(days, DataType::Int64)
            };
            Some(binary(days(left), BinaryOperator::Minus, days(right)))
        }
        ("DATE_DIFF", [left, right, unit]) => {
            let days = |expr: &Expr| cast(expr.clone(), DataType::Date);
            let unit = text(&unit.to_string().to_uppercase());
            Some(call("date_diff", vec![days(left), days(right), unit]))
        }
        ("STRING", [of, zone @ ..]) if zone.len() < 2 && is_timestamp_text(of) => {
            let all = once(arrays::cast(of, &Type::Timestamp, false)).chain(zone.iter().cloned());
            Some(call(if zone.is_empty() { "string" } else { "$string_in" }, all.collect()))
        }
        ("STRING", [of, zone]) => Some(call("$string_in", vec![of.clone(), zone.clone()])),
        ("SIGN", _) => rename("signum"),
        ("LTRIM" | "RTRIM", [of]) => {
            Some(renamed(function, &name.to_lowercase(), vec![of.clone(), text(WHITESPACE)]))
        }
        ("STRING_AGG", [of]) => Some(renamed(function, "string_agg", vec![of.clone(), text(",")])),
        ("TIMESTAMP_DIFF", [left, right, Expr::Identifier(unit)]) => {
            Some(timestamp_diff(left, right, unit)?)
        }
        ("TIMESTAMP_DIFF", _) => {
            let error = Error::type_error("TIMESTAMP_DIFF does not accept these arguments");
            return Err(error.with_hint("write TIMESTAMP_DIFF(later, earlier, SECOND)"));
        }
        ("FORMAT_DATE", [format, of]) => {
            Some(call("format_date", vec![format.clone(), arrays::cast(of, &Type::Date, false)]))
        }
        ("FORMAT_TIMESTAMP", [format, of, zone @ ..]) => {
            let at = arrays::cast(of, &Type::Timestamp, false);
            let all = [format.clone(), at].into_iter().chain(zone.iter().cloned());
            Some(call("format_timestamp", all.collect()))
        }
        ("CONCAT", _) => {
            let text = |of: &Expr| call(functions::strings::concat::TEXT, vec![of.clone()]);
            Some(renamed(function, "concat", args.iter().map(text).collect()))
        }
        ("CEILING", _) => rename("ceil"),
        ("INSTR", [_, _]) => rename("strpos"),
        ("NORMALIZE" | "NORMALIZE_AND_CASEFOLD", [of, Expr::Identifier(form)]) => {
            Some(renamed(function, &name.to_lowercase(), vec![of.clone(), text(&form.value)]))
        }
        // DataFusion gives `[]` the type ARRAY<INT64>, which has no common type with many other
        // array types.
        ("IFNULL" | "COALESCE", [of, other])
            if arrays::elements(other).is_some_and(|elements| elements.is_empty()) =>
        {
            Some(call(arrays::OR_EMPTY, vec![of.clone()]))
        }
        ("ARRAY_TO_STRING", [of, texts @ ..])
            if arrays::elements(of).is_some_and(|elements| elements.is_empty()) =>
        {
            let is_typed =
                |of: &&Expr| !matches!(of, Expr::Value(value) if value.value == Literal::Null);
            let element = texts.iter().find(is_typed).cloned().unwrap_or_else(|| text(""));
            let all = once(call(arrays::EMPTY, vec![element])).chain(texts.iter().cloned());
            Some(renamed(function, "array_to_string", all.collect()))
        }
        ("IFNULL", _) => rename("coalesce"),
        // DataFusion's `any_value` does not support moving frames.
        ("ANY_VALUE", _) if function.over.is_some() => rename("first_value"),
        ("LOGICAL_AND", _) => rename("bool_and"),
        ("LOGICAL_OR", _) => rename("bool_or"),
        ("VARIANCE", _) => rename("var_samp"),
        ("APPROX_COUNT_DISTINCT", _) => rename("approx_distinct"),
        ("BYTE_LENGTH", _) => rename("octet_length"),
        ("GENERATE_UUID", []) => rename("uuid"),
        ("NEW_UUID", []) => {
            let text = renamed(function, "uuid", vec![]);
            Some(call(&functions::casts::name(&Type::Uuid, false), vec![text]))
        }
        ("PENDING_COMMIT_TIMESTAMP", []) => rename(PENDING),
        _ => composed::rewrite(&name, function, &args)?,
    })
}

/// Whether an expression is a string literal that can stand for a TIMESTAMP.
fn is_timestamp_text(of: &Expr) -> bool {
    let Expr::Value(literal) = of else { return false };
    let Literal::SingleQuotedString(text) = &literal.value else { return false };
    functions::casts::cast(text[..].into(), &Type::Timestamp).is_ok()
}

/// The number of whole units between two timestamps.
fn timestamp_diff(left: &Expr, right: &Expr, unit: &Ident) -> Result<Expr> {
    let micros = match &unit.value.to_uppercase()[..] {
        "NANOSECOND" => {
            let micros = timestamp_diff(left, right, &Ident::new("MICROSECOND"))?;
            return Ok(binary(micros, BinaryOperator::Multiply, number("1000")));
        }
        "MICROSECOND" => "1",
        "MILLISECOND" => "1000",
        "SECOND" => "1000000",
        "MINUTE" => "60000000",
        "HOUR" => "3600000000",
        "DAY" => "86400000000",
        other => {
            let error = Error::type_error(format!("TIMESTAMP_DIFF does not accept {other}"));
            return Err(error.with_hint("use DAY or a smaller unit, or DATE_DIFF for dates"));
        }
    };
    let timestamp = DataType::Timestamp(None, TimezoneInfo::None);
    let as_int = |expr: &Expr| cast(cast(expr.clone(), timestamp.clone()), DataType::Int64);
    let difference = binary(as_int(left), BinaryOperator::Minus, as_int(right));
    Ok(call("div", vec![difference, number(micros)]))
}
