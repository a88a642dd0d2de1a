//! Converts DataFusion errors to this crate's errors.

mod words;

use super::rules::subqueries;
use crate::functions::FUNCTIONS;
use datafusion::common::SchemaError;
use datafusion::error::DataFusionError;
use std::any::Any;
use tables::{Code, Error, ErrorKind, SqlError, nearest};

/// The message prefix for a panic during query planning or execution.
pub(crate) const PANIC: &str = "the query engine failed: ";

pub(crate) fn from_panic(panic: &(dyn Any + Send)) -> Error {
    let text = text_of_panic(panic);
    // Arrow panics instead of building an array with 2 GiB of string data.
    if text.contains("offset overflow") {
        return batch_too_large();
    }
    Error::internal(format!("{PANIC}{text}"))
}

/// The error for a column whose values do not fit into one batch.
pub(crate) fn batch_too_large() -> Error {
    Error::new(ErrorKind::Limit, "the values for one batch of rows are larger than 1 GiB")
        .with_hint("compute shorter values, or select fewer rows")
}

/// Returns the message of a panic.
pub(crate) fn text_of_panic(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_default()
}

/// Converts a DataFusion error. `columns` lists the known columns, which are used for suggestions.
pub(crate) fn from_datafusion(error: DataFusionError, columns: &[&str]) -> Error {
    with_signatures(from_root(error.find_root(), columns))
}

/// Whether an error may be caused by two result columns with the same name.
pub(crate) fn repeats_name(error: &DataFusionError) -> bool {
    match error.find_root() {
        DataFusionError::Plan(text) => text.contains("unique expression names"),
        // `SELECT a AS k, t.k` is reported with the qualified name.
        DataFusionError::SchemaError(error, _) => {
            matches!(&**error, SchemaError::AmbiguousReference { field } if field.relation.is_some())
        }
        _ => false,
    }
}

/// Adds a function's signatures as a hint, if the error is about its arguments and has no hint yet.
pub(crate) fn with_signatures(error: Error) -> Error {
    let name = error.object().map(|(_, name)| name).filter(|_| error.code() == Code::Type);
    match name.and_then(accepted) {
        Some(hint) if error.hint().is_none() => error.with_hint(hint),
        _ => error,
    }
}

/// Returns a hint that lists a function's signatures, or `None` if the function is not in
/// `FUNCTIONS`.
fn accepted(name: &str) -> Option<String> {
    let function = FUNCTIONS.iter().find(|function| function.name.eq_ignore_ascii_case(name))?;
    Some(format!("the types of {} are {}", function.name, function.signatures().join(" or ")))
}

fn from_root(root: &DataFusionError, columns: &[&str]) -> Error {
    match root {
        DataFusionError::External(inner) => from_external(&**inner),
        DataFusionError::SchemaError(schema, _) => from_schema(schema, columns),
        DataFusionError::ArrowError(arrow, _) => from_arrow(arrow),
        DataFusionError::NotImplemented(text) if text.contains("<subquery>") => {
            Error::unsupported("a subquery is not supported here")
        }
        DataFusionError::NotImplemented(text) if shows_tree(text) => no_expression(),
        DataFusionError::NotImplemented(text) => Error::unsupported(first_line(text)),
        DataFusionError::ResourcesExhausted(_) => {
            Error::new(ErrorKind::Limit, "the query exceeds its memory limit")
                .with_hint("sort, join or group fewer rows")
        }
        DataFusionError::Plan(text) => from_plan(text),
        DataFusionError::Execution(text) => from_execution(text),
        DataFusionError::SQL(parser, _) => Error::syntax(parser.to_string()),
        DataFusionError::Collection(all) => {
            let first = all.first().map(ToString::to_string);
            Error::internal(first.unwrap_or_default())
        }
        DataFusionError::Internal(text) if text.contains("unnest on invalid data type") => {
            let found = text.rsplit("data type ").next().unwrap_or_default();
            Error::type_error(format!("UNNEST needs an ARRAY, not {}", first_line(found)))
        }
        other => Error::internal(first_line(&other.strip_backtrace())),
    }
}

/// Returns the error that our own code has passed through DataFusion.
fn from_external(error: &(dyn std::error::Error + 'static)) -> Error {
    let released = || error.downcast_ref::<SqlError>().cloned().map(Error::from);
    let own = error.downcast_ref::<Error>().cloned().or_else(released);
    own.unwrap_or_else(|| Error::internal(error.to_string()))
}

/// Whether a message contains the syntax tree of an expression.
fn shows_tree(text: &str) -> bool {
    text.contains(" { ")
}

fn no_expression() -> Error {
    Error::unsupported("the statement has an expression that is not supported in its place")
}

/// Substrings of the DataFusion errors that report the wrong type or number of arguments.
const MISUSES: [&str; 5] = [
    "nsupported data type",
    "nsupported argument",
    "was called with",
    "only accept",
    "Cannot access",
];
/// Substrings of the DataFusion errors that indicate a bug. No statement should cause these errors.
const BUGS: [&str; 5] = [
    "downcast",
    "PARTITION BY expression",
    "Invalid batch column",
    "panicked",
    "Cannot find state",
];

/// Converts an error raised while a function or operator runs. Most such errors mean that the
/// function rejected a value.
fn from_execution(text: &str) -> Error {
    let is_one_of = |parts: [&str; 5]| parts.iter().any(|part| text.contains(part));
    let kind = match () {
        () if is_one_of(BUGS) => ErrorKind::Internal,
        () if is_one_of(MISUSES) => ErrorKind::Type,
        () => ErrorKind::OutOfRange,
    };
    Error::new(kind, first_line(text))
}

/// Rewrites a message such as `Cannot cast string 'x' to value of Int64 type` to use GoogleSQL type
/// names.
fn no_value(text: &str) -> Error {
    let found = text.strip_prefix("Cannot cast string '").and_then(|rest| {
        let (value, rest) = rest.rsplit_once("' to value of ")?;
        let name = match rest.split(['(', ' ']).next()? {
            "Int64" => "INT64",
            "Float64" => "FLOAT64",
            "Boolean" => "BOOL",
            "Date32" => "DATE",
            "Timestamp" => "TIMESTAMP",
            _ => return None,
        };
        // Only literals reach Arrow's casts to dates and times.
        let is_literal = matches!(name, "DATE" | "TIMESTAMP");
        let code = if is_literal { Code::InvalidLiteral } else { Code::InvalidValue };
        Some(Error::new(code, format!("cannot read '{value}' as {name}")))
    });
    let code = if text.starts_with("Invalid timezone") { Code::InvalidValue } else { Code::Type };
    found.unwrap_or_else(|| Error::new(code, first_line(text)))
}

fn unfit(function: &str) -> Error {
    let message = format!("function `{function}` does not accept these arguments");
    let hint = accepted(function).unwrap_or_else(|| "convert them with CAST(… AS …)".to_owned());
    Error::type_error(message).with_hint(hint)
}

/// Converts a DataFusion message about operands or a condition of the wrong type.
fn from_operands(text: &str) -> Option<Error> {
    // "Cannot coerce arithmetic expression Int64 % Boolean to valid types", "Cannot infer common
    // argument type for comparison operation Int64 > Boolean", "… temporal operation …: …"
    if let Some(rest) = text.strip_prefix("Cannot ")
        && let Some((_, operands)) =
            rest.split_once(" operation ").or_else(|| rest.split_once(" arithmetic expression "))
    {
        // Translate the types first, because a STRUCT's type name contains a colon.
        let operands = first_line(operands.split(" to valid types").next().unwrap_or_default());
        let operands = operands.split(": ").next().unwrap_or_default();
        let message = format!("the operator does not accept these types: {operands}");
        return Some(Error::type_error(message).with_hint("convert them with CAST(… AS …)"));
    }
    // "Cannot create filter with non-boolean predicate 'x' returning Int64", "Join condition must
    // be boolean type, but got Utf8", "Unary operator 'NOT' requires a boolean expression, got Utf8"
    let is_condition = ["non-boolean predicate", "must be boolean", "requires a boolean"]
        .iter()
        .any(|words| text.contains(words));
    let (_, found) = text.rsplit_once(" returning ").or_else(|| text.rsplit_once(" got "))?;
    let message = format!("a condition must be a BOOL, not {}", first_line(found));
    is_condition.then(|| Error::type_error(message))
}

fn from_plan(text: &str) -> Error {
    // Even in the second attempt to plan the query, DataFusion does not see that rows are sorted.
    if text.contains("does not satisfy order requirements") {
        return Error::unsupported("these keys of a sort or window are not supported here")
            .with_hint("leave constant and repeated keys out of ORDER BY and PARTITION BY");
    }
    // The parser accepts literals from other dialects, such as `N'text'`.
    if text.starts_with("Unsupported Value") {
        return Error::syntax("a literal has a prefix that GoogleSQL does not have")
            .with_hint("the prefixes are b for BYTES, and r for raw strings");
    }
    if text.starts_with("Projections require unique expression names") {
        return Error::unsupported("two columns of a subquery have the same name")
            .with_hint("give one of them another name with AS");
    }
    // "…: While expanding wildcard, column "t.c" must appear in the GROUP BY clause or …"
    if let Some((_, rest)) = text.split_once("column \"")
        && let Some((column, _)) = rest.split_once("\" must appear in the GROUP BY")
    {
        let column = column.rsplit('.').next().unwrap_or(column).trim_matches('"');
        let message =
            format!("column `{column}` must appear in GROUP BY or in an aggregate function");
        let hint = format!("add it to GROUP BY, or use ANY_VALUE({column})");
        return Error::type_error(message).with_column(column).with_hint(hint);
    }
    if ["Correlated ", "scalar correlated", "outer reference columns"]
        .iter()
        .any(|words| text.contains(words))
    {
        return subqueries::too_far();
    }
    // "… External error: DIV does not accept (BYTES, INT64). No function matches the given name and
    // argument types 'div(Binary, Int64)'. …"
    if let Some((before, call)) = text.split_once("No function matches the given name") {
        if let Some((_, own)) = before.rsplit_once("External error: ") {
            let name = own.split_once(" does not accept (").map_or("", |(name, _)| name);
            return Error::type_error(first_line(own.trim_end())).with_object("function", name);
        }
        let call = call.split('\'').nth(1).unwrap_or_default();
        return unfit(call.split('(').next().unwrap_or_default());
    }
    if shows_tree(text) {
        return no_expression();
    }
    if let Some(error) = from_operands(text) {
        return error;
    }
    // "Failed to coerce arguments to satisfy a call to 'concat' function: …"
    if let Some((_, rest)) = text.split_once("to satisfy a call to '") {
        return unfit(rest.split('\'').next().unwrap_or_default());
    }
    // "Internal error: Function 'sum' failed to match any signature, errors: …"
    if text.contains("failed to match any signature") {
        return unfit(text.split('\'').nth(1).unwrap_or_default());
    }
    match text.strip_prefix("Invalid function '").and_then(|rest| rest.split_once('\'')) {
        Some((name, _)) => {
            let message = format!("function `{name}` does not exist");
            let error =
                Error::new(ErrorKind::UnknownFunction, message).with_object("function", name);
            let known = FUNCTIONS.iter().map(|function| function.name);
            match nearest(&name.to_uppercase(), known) {
                Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
                None => error,
            }
        }
        None => Error::type_error(first_line(text)),
    }
}

fn first_line(text: &str) -> String {
    words::of_google(text.lines().next().unwrap_or_default().trim_end_matches('.'))
}

fn from_schema(error: &SchemaError, columns: &[&str]) -> Error {
    match error {
        SchemaError::FieldNotFound { field, valid_fields } => {
            let name = field.name();
            let error =
                Error::new(ErrorKind::UnknownColumn, format!("column `{name}` does not exist"))
                    .with_column(name)
                    .with_object("column", &field.flat_name());
            let known = valid_fields.iter().map(|column| &column.name[..]);
            match nearest(
                name,
                known.chain(columns.iter().copied().filter(|_| valid_fields.is_empty())),
            ) {
                Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
                None => error,
            }
        }
        SchemaError::AmbiguousReference { field } => Error::new(
            Code::AmbiguousColumn,
            format!("column `{}` is ambiguous: several tables have it", field.name()),
        )
        .with_column(field.name())
        .with_object("column", &field.flat_name())
        .with_hint("write table.column"),
        // DataFusion names an aggregate after its text, but leaves subqueries out.
        SchemaError::DuplicateUnqualifiedField { name }
            if name.contains('(')
                || name.split(' ').any(|word| matches!(word, "IN" | "EXISTS")) =>
        {
            Error::unsupported(
                "two aggregates that differ only in their subqueries are not supported",
            )
            .with_hint("compute their arguments as columns of a subquery in FROM")
        }
        other => Error::new(ErrorKind::UnknownColumn, other.to_string()),
    }
}

fn from_arrow(error: &datafusion::arrow::error::ArrowError) -> Error {
    use datafusion::arrow::error::ArrowError as A;
    match error {
        A::DivideByZero => Error::new(ErrorKind::OutOfRange, "division by zero"),
        A::ArithmeticOverflow(_) => Error::new(ErrorKind::OutOfRange, "INT64 overflow"),
        A::ComputeError(text) if text.contains("overflow") => {
            Error::new(ErrorKind::OutOfRange, "INT64 overflow")
        }
        // A subquery refers to a column of an enclosing UNION. The subquery was planned with the
        // column's type in the first part of the UNION, but a later part has a different type.
        A::InvalidArgumentError(text) if text.starts_with("Invalid comparison operation") => {
            let message =
                "a subquery cannot name a column whose type differs between parts of a UNION";
            Error::unsupported(message).with_hint("CAST the column in the first part")
        }
        // For example `FIRST_VALUE()`.
        A::InvalidArgumentError(text) if text.starts_with("column types must match") => {
            Error::type_error("a function has too few arguments, or arguments of other types")
        }
        A::InvalidArgumentError(text) | A::ComputeError(text) => {
            Error::type_error(first_line(text))
        }
        A::CastError(text) | A::ParseError(text) => no_value(text),
        A::ExternalError(inner) => from_external(&**inner),
        other => Error::type_error(first_line(&other.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_that_arrow_cannot_store_is_a_limit() {
        assert_eq!(from_panic(&"offset overflow").kind(), ErrorKind::Limit);
        assert_eq!(from_panic(&"out of bounds").kind(), ErrorKind::Internal);
    }

    #[test]
    fn errors_of_running_queries_have_their_kinds() {
        let kind =
            |text: &str| from_datafusion(DataFusionError::Execution(text.into()), &[]).kind();
        assert_eq!(kind("NTILE requires a positive integer"), ErrorKind::OutOfRange);
        assert_eq!(kind("Unsupported data type Int64 for function `initcap`"), ErrorKind::Type);
        assert_eq!(kind("Expects PARTITION BY expression to be ordered"), ErrorKind::Internal);
    }
}
