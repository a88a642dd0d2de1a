//! Array functions, as specified in the GoogleSQL documentation.

use super::by_value::{self, Function, misuse, udf};
use super::strings::check_size;
use crate::query::dialect::arrays;
use crate::query::rules::operands;
use datafusion::logical_expr::{Expr, ScalarUDF};
use std::cmp::Ordering;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Code, Element, Error, ErrorKind, Type, Value, numeric};

/// The maximum number of elements that `GENERATE_ARRAY` returns.
pub(super) const GENERATED_MAX: usize = 1_000_000;

/// The function that concatenates the arrays for `ARRAY_CONCAT_AGG`.
pub(crate) const FLATTEN: &str = "$flatten";

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let function = match name {
        FLATTEN => return Some(udf(name, Flatten)),
        operands::ARRAY => List::Of,
        arrays::CONTAINS => List::Contains,
        arrays::OFFSET => List::Element { first: 0, is_safe: false },
        arrays::ORDINAL => List::Element { first: 1, is_safe: false },
        arrays::SAFE_OFFSET => List::Element { first: 0, is_safe: true },
        arrays::SAFE_ORDINAL => List::Element { first: 1, is_safe: true },
        arrays::OR_EMPTY => List::OrEmpty,
        arrays::EMPTY => List::Empty,
        arrays::NULL => List::Null,
        "array_length" => List::Length,
        "array_concat" => List::Concatenate,
        "array_reverse" => List::Reverse,
        "array_to_string" => List::ToText,
        "array_includes" => List::Includes,
        "array_includes_all" => List::IncludesAll,
        "array_includes_any" => List::IncludesAny,
        "array_slice" => List::Slice,
        "array_min" => List::Extreme(Ordering::Less),
        "array_max" => List::Extreme(Ordering::Greater),
        "array_is_distinct" => List::IsDistinct,
        "array_first" => List::First,
        "array_last" => List::Last,
        "generate_array" => List::Generate,
        _ => return None,
    };
    Some(udf(name, Named { name: name.trim_start_matches('$').to_uppercase(), function }))
}

/// Builds an expression that concatenates arrays.
pub(crate) fn joined(arrays: Vec<Expr>) -> Expr {
    let function = Named { name: "ARRAY_CONCAT".into(), function: List::Concatenate };
    udf("array_concat", function).call(arrays)
}

/// Builds an expression that returns the position of each element in an array.
pub(crate) fn positions(array: Expr) -> Expr {
    let function = Named { name: "WITH OFFSET".into(), function: List::Offsets };
    udf("$offsets", function).call(vec![array])
}

/// Builds an expression that returns an array's only element, or NULL if the array is empty.
pub(crate) fn only(array: Expr) -> Expr {
    let function = Named { name: "a subquery".into(), function: List::Only };
    udf("$only", function).call(vec![array])
}

/// The error for a scalar subquery that returns more than one row.
pub(crate) fn several_rows() -> Error {
    let error = "a subquery that stands for one value returned several rows";
    Error::new(ErrorKind::OutOfRange, error).with_hint("add LIMIT 1, or use ARRAY(SELECT …)")
}

/// Returns the byte length of the `ARRAY_TO_STRING` result. `rest` holds the separator and,
/// optionally, the string to use for NULL.
fn text_length(elements: &[Value], rest: &[Value]) -> usize {
    let length = |of: &Value| match of {
        Value::String(text) => Some(text.len()),
        Value::Bytes(bytes) => Some(bytes.len()),
        _ => None,
    };
    let between = rest.first().and_then(length).unwrap_or(0);
    let missing = rest.get(1).and_then(length);
    let parts = elements.iter().filter_map(|element| length(element).or(missing));
    parts.map(|part| part + between).sum::<usize>().saturating_sub(between)
}

/// Concatenates arrays, each wrapped in a single-field STRUCT. The second argument is one of the
/// arrays. It determines the result type, and is NULL only if all the arrays are NULL.
struct Flatten;

impl Function for Flatten {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [_, Some(Type::Array(element))] if *element != Element::Struct => {
                Ok(Type::Array(*element))
            }
            _ => Err(misuse("ARRAY_CONCAT_AGG", of.get(1..).unwrap_or_default())),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let Some(Value::Array(rows)) = of.first() else { return Err(unchecked()) };
        let mut all = Vec::new();
        for row in rows {
            if let Value::Struct(row) = row
                && let Some(Value::Array(elements)) = row.values.first()
            {
                all.extend_from_slice(elements);
            }
        }
        Ok(Value::Array(all))
    }
}

#[derive(Clone, Copy, PartialEq)]
enum List {
    /// `[a, b]`
    Of,
    /// `x IN UNNEST(array)`
    Contains,
    /// `array[OFFSET(n)]`, `array[ORDINAL(n)]` and their `SAFE_` forms.
    Element {
        first: i64,
        is_safe: bool,
    },
    /// The positions of the elements.
    Offsets,
    /// Extracts the value of a scalar subquery from the array of its rows.
    Only,
    /// Replaces NULL with an empty array.
    OrEmpty,
    /// Returns an empty array whose element type is the type of the argument.
    Empty,
    /// NULL of the same type as the argument.
    Null,
    Length,
    Concatenate,
    Reverse,
    ToText,
    Includes,
    IncludesAll,
    IncludesAny,
    Slice,
    Extreme(Ordering),
    IsDistinct,
    First,
    Last,
    Generate,
}

impl List {
    /// Whether an untyped NULL can stand for an `ARRAY<INT64>`.
    fn accepts_untyped_null(self) -> bool {
        use List::{Contains, Extreme, First, IsDistinct, Last, Length, OrEmpty, Reverse, Slice};
        matches!(
            self,
            Contains | Extreme(_) | First | IsDistinct | Last | Length | OrEmpty | Reverse | Slice
        )
    }
}

struct Named {
    name: String,
    function: List,
}

impl Function for Named {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let refuse = || misuse(&self.name, of);
        if self.function == List::Null {
            return Ok(of.first().copied().flatten().unwrap_or(Type::Int64));
        }
        if matches!(self.function, List::Of | List::Empty) {
            let element = of.iter().flatten().next().map_or(Some(Element::Int64), Type::as_element);
            return element
                .filter(|_| !of.iter().flatten().any(|of| matches!(of, Type::Array(_))))
                .map(Type::Array)
                .ok_or_else(|| Error::new(Code::NotAllowed, "arrays of arrays are not supported"));
        }
        if self.function == List::Generate {
            let is_number = |of: &Type| matches!(of, Type::Int64 | Type::Float64 | Type::Numeric);
            let first = of.iter().flatten().next().copied().unwrap_or(Type::Int64);
            let fits = matches!(of.len(), 2 | 3) && of.iter().flatten().all(is_number);
            return first.as_element().map(Type::Array).filter(|_| fits).ok_or_else(refuse);
        }
        let (index, count) = match self.function {
            List::Contains => (1, 2..=2),
            List::Concatenate => (0, 1..=usize::MAX),
            List::Element { .. } | List::Includes | List::IncludesAll | List::IncludesAny => {
                (0, 2..=2)
            }
            List::ToText => (0, 2..=3),
            List::Slice => (0, 3..=3),
            _ => (0, 1..=1),
        };
        let is_int = |of: &Option<Type>| matches!(of, None | Some(Type::Int64));
        let element = match of.get(index) {
            Some(Some(Type::Array(element))) => *element,
            // An untyped NULL is treated as an array of the separator's type, or of INT64 if that
            // type is unknown.
            Some(None) if self.function == List::ToText => {
                let separator = of.iter().flatten().next().and_then(Type::as_element);
                separator.unwrap_or(Element::String(None))
            }
            Some(None) if self.function.accepts_untyped_null() => Element::Int64,
            _ => return Err(refuse()),
        };
        let array = Type::Array(element);
        let fits = match self.function {
            List::Element { .. } | List::Slice => of[1..].iter().all(is_int),
            // An untyped NULL is not accepted as an array.
            List::Concatenate => of.iter().all(Option::is_some),
            List::ToText => {
                matches!(element, Element::String(_) | Element::Bytes(_))
                    && of[1..].iter().flatten().all(|of| of.same_kind(&Type::from(element)))
            }
            List::Contains => element == Element::Struct || Type::from(element).has_order(),
            List::Includes
            | List::IncludesAll
            | List::IncludesAny
            | List::Extreme(_)
            | List::IsDistinct => Type::from(element).has_order(),
            _ => true,
        };
        if !fits || !count.contains(&of.len()) {
            return Err(refuse());
        }
        Ok(match self.function {
            List::Contains
            | List::Includes
            | List::IncludesAll
            | List::IncludesAny
            | List::IsDistinct => Type::Bool,
            List::Length => Type::Int64,
            List::Offsets => Type::Array(Element::Int64),
            List::ToText if matches!(element, Element::Bytes(_)) => Type::Bytes(None),
            List::ToText => Type::String(None),
            List::Element { .. } | List::Extreme(_) | List::First | List::Last | List::Only => {
                element.into()
            }
            _ => array,
        })
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        match self.function {
            List::Of => return Ok(Value::Array(of)),
            List::Empty => return Ok(Value::Array(Vec::new())),
            List::Null => return Ok(Value::Null),
            List::Generate => return generate(&of),
            List::Contains => {
                let Value::Array(elements) = &of[1] else { return Ok(Value::Bool(false)) };
                return Ok(contains(elements, &of[0]));
            }
            List::OrEmpty => {
                let array = of.swap_remove(0);
                return Ok(if array.is_null() { Value::Array(Vec::new()) } else { array });
            }
            List::Concatenate => {
                check_size("ARRAY_CONCAT", of.iter().map(by_value::size).sum())?;
                let mut all = Vec::new();
                for array in of {
                    let Value::Array(elements) = array else { return Err(unchecked()) };
                    all.extend(elements);
                }
                return Ok(Value::Array(all));
            }
            _ => {}
        }
        let Value::Array(mut elements) = std::mem::replace(&mut of[0], Value::Null) else {
            return Err(unchecked());
        };
        if self.function == List::ToText {
            check_size("ARRAY_TO_STRING", text_length(&elements, &of[1..]))?;
        }
        let is_in = |expected: &Value| {
            !expected.is_null() && contains(&elements, expected) == Value::Bool(true)
        };
        Ok(match (self.function, &of[1..]) {
            (List::Length, _) => Value::Int64(elements.len() as i64),
            (List::Offsets, _) => {
                Value::Array((0..elements.len() as i64).map(Value::Int64).collect())
            }
            (List::Reverse, _) => {
                elements.reverse();
                Value::Array(elements)
            }
            (List::Element { first, is_safe }, [Value::Int64(position)]) => {
                let place =
                    position.checked_sub(first).and_then(|place| usize::try_from(place).ok());
                match place.filter(|place| *place < elements.len()) {
                    Some(place) => elements.swap_remove(place),
                    None if is_safe => Value::Null,
                    None => {
                        let count = elements.len();
                        let error =
                            format!("the array has {count} elements, and none at {position}");
                        let error = Error::new(ErrorKind::OutOfRange, error);
                        return Err(error.with_hint("SAFE_OFFSET and SAFE_ORDINAL return NULL"));
                    }
                }
            }
            (List::Only, _) if elements.len() > 1 => {
                return Err(several_rows());
            }
            (List::Only, _) => elements.pop().unwrap_or(Value::Null),
            (List::First | List::Last, _) => {
                let is_last = self.function == List::Last;
                let found = if is_last { elements.pop() } else { elements.drain(..).next() };
                found.ok_or_else(|| {
                    Error::new(ErrorKind::OutOfRange, format!("{}: the array is empty", self.name))
                })?
            }
            (List::ToText, [Value::String(between), rest @ ..]) => {
                let missing = rest.first().map(Value::to_string);
                let text = |value: Value| {
                    if value.is_null() { missing.clone() } else { Some(value.to_string()) }
                };
                let texts: Vec<String> = elements.into_iter().filter_map(text).collect();
                Value::String(texts.join(between))
            }
            (List::ToText, [Value::Bytes(between), rest @ ..]) => {
                let bytes = |value: Value| match (value, rest) {
                    (Value::Bytes(bytes), _) => Some(bytes),
                    (_, [Value::Bytes(missing)]) => Some(missing.clone()),
                    _ => None,
                };
                let parts: Vec<Vec<u8>> = elements.into_iter().filter_map(bytes).collect();
                Value::Bytes(parts.join(&between[..]))
            }
            (List::Includes, [expected]) => Value::Bool(is_in(expected)),
            (List::IncludesAll, [Value::Array(expected)]) => {
                Value::Bool(expected.iter().all(is_in))
            }
            (List::IncludesAny, [Value::Array(expected)]) => {
                Value::Bool(expected.iter().any(is_in))
            }
            (List::Slice, [Value::Int64(from), Value::Int64(to)]) => {
                let count = elements.len() as i64;
                let place = |position: i64| if position < 0 { position + count } else { position };
                let from = place(*from).max(0);
                let to = place(*to).min(count - 1);
                let length = usize::try_from(to.saturating_sub(from) + 1).unwrap_or(0);
                let from = usize::try_from(from).unwrap_or(0);
                Value::Array(elements.into_iter().skip(from).take(length).collect())
            }
            (List::Extreme(expected), _) => {
                let mut found = Value::Null;
                for element in elements.into_iter().filter(|element| !element.is_null()) {
                    if is_nan(&element) {
                        return Ok(element);
                    }
                    if found.is_null() || order(&element, &found) == Some(expected) {
                        found = element;
                    }
                }
                found
            }
            (List::IsDistinct, _) => {
                let is_twin = |(place, one): (usize, &Value)| {
                    elements[..place].iter().any(|other| {
                        one.is_null() && other.is_null()
                            || order(one, other) == Some(Ordering::Equal)
                    })
                };
                Value::Bool(!elements.iter().enumerate().any(is_twin))
            }
            _ => return Err(unchecked()),
        })
    }

    /// `ARRAY_CONCAT`, `ARRAY_TO_STRING` and `GENERATE_ARRAY` have their own limits. The other
    /// functions must work on the arrays that subqueries return, whatever their size.
    fn is_limited(&self) -> bool {
        false
    }

    fn is_strict(&self) -> bool {
        use List::{Contains, Empty, Null, Of, OrEmpty};
        !matches!(self.function, Of | Contains | OrEmpty | Empty | Null)
    }
}

fn unchecked() -> Error {
    Error::internal("the arguments of an array function were not checked")
}

fn is_nan(value: &Value) -> bool {
    matches!(value, Value::Float64(float) if float.is_nan())
        || matches!(value, Value::Float32(float) if float.is_nan())
}

/// Compares two values of the same type as SQL does.
fn order(one: &Value, other: &Value) -> Option<Ordering> {
    match (one, other) {
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        (Value::Int64(a), Value::Int64(b)) => Some(a.cmp(b)),
        (Value::Float64(a), Value::Float64(b)) => a.partial_cmp(b),
        (Value::Float32(a), Value::Float32(b)) => a.partial_cmp(b),
        (Value::Numeric(a), Value::Numeric(b)) => Some(a.cmp(b)),
        (Value::String(a), Value::String(b)) => Some(a.cmp(b)),
        (Value::Bytes(a), Value::Bytes(b)) => Some(a.cmp(b)),
        (Value::Date(a), Value::Date(b)) => Some(a.cmp(b)),
        (Value::Timestamp(a), Value::Timestamp(b)) => Some(a.cmp(b)),
        (Value::Uuid(a), Value::Uuid(b)) => Some(a.cmp(b)),
        _ => None,
    }
}

/// Whether two values are equal. Returns `None` if the comparison is NULL because a value or a
/// field is NULL.
fn are_equal(one: &Value, other: &Value) -> Option<bool> {
    match (one, other) {
        (Value::Null, _) | (_, Value::Null) => None,
        (Value::Struct(one), Value::Struct(other)) => {
            let mut fields = one.values.iter().zip(&other.values).map(|(a, b)| are_equal(a, b));
            // If one field differs, the result is false, even if another field is NULL.
            if fields.clone().any(|is_equal| is_equal == Some(false)) {
                Some(false)
            } else {
                fields.all(|is_equal| is_equal.is_some()).then_some(true)
            }
        }
        _ => Some(order(one, other) == Some(Ordering::Equal)),
    }
}

/// Evaluates `x IN (…)`. The result is NULL if no element matches and a comparison is NULL.
fn contains(elements: &[Value], expected: &Value) -> Value {
    let mut is_open = false;
    for element in elements {
        match are_equal(element, expected) {
            Some(true) => return Value::Bool(true),
            Some(false) => {}
            None => is_open = true,
        }
    }
    if is_open { Value::Null } else { Value::Bool(false) }
}

/// `GENERATE_ARRAY`: returns the numbers from the first argument to the second. The third argument
/// is the step.
fn generate(of: &[Value]) -> Result<Value> {
    let one = match of[0] {
        Value::Float64(_) => Value::Float64(1.0),
        Value::Numeric(_) => Value::Numeric(numeric::ONE),
        _ => Value::Int64(1),
    };
    let first = &of[0];
    let last = &of[1];
    let step = of.get(2).unwrap_or(&one);
    let direction = match step {
        Value::Float64(step) => step.partial_cmp(&0.0),
        Value::Numeric(step) => Some(step.cmp(&0)),
        Value::Int64(step) => Some(step.cmp(&0)),
        _ => None,
    };
    let Some(direction @ (Ordering::Less | Ordering::Greater)) = direction else {
        return Err(Error::new(ErrorKind::OutOfRange, "GENERATE_ARRAY needs a step other than 0"));
    };
    let mut elements = Vec::new();
    for count in 0_i64.. {
        // Multiply the step instead of adding it each time, which would accumulate rounding errors.
        let next = match (first, step) {
            (Value::Int64(first), Value::Int64(step)) => {
                step.checked_mul(count).and_then(|sum| first.checked_add(sum)).map(Value::Int64)
            }
            (Value::Numeric(first), Value::Numeric(step)) => step
                .checked_mul(count.into())
                .and_then(|sum| numeric::add(*first, sum))
                .map(Value::Numeric),
            (Value::Float64(first), Value::Float64(step)) => {
                Some(Value::Float64(first + step * count as f64))
            }
            _ => return Err(unchecked()),
        };
        let Some(next) = next else { break };
        match order(&next, last) {
            Some(Ordering::Equal) => {}
            Some(found) if found != direction => {}
            _ => break,
        }
        if elements.len() == GENERATED_MAX {
            let error = format!("GENERATE_ARRAY returns at most {GENERATED_MAX} elements");
            return Err(Error::new(ErrorKind::OutOfRange, error));
        }
        elements.push(next);
    }
    Ok(Value::Array(elements))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(function: List, of: &[Value]) -> String {
        let function = Named { name: "F".into(), function };
        function
            .value(of.to_vec())
            .map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    fn ints(of: &[i64]) -> Value {
        Value::Array(of.iter().copied().map(Value::Int64).collect())
    }

    #[test]
    fn numbers_are_generated_in_both_directions() {
        for (of, expected) in [
            (vec![1.into(), 4.into()], "[1,2,3,4]"),
            (vec![5.into(), 1.into(), Value::Int64(-2)], "[5,3,1]"),
            (vec![5.into(), 1.into()], "[]"),
            (vec![0.0.into(), 1.0.into(), 0.5.into()], "[0.0,0.5,1.0]"),
            (
                vec![Value::Int64(i64::MAX - 1), Value::Int64(i64::MAX)],
                "[9223372036854775806,9223372036854775807]",
            ),
            (vec![1.into(), 4.into(), 0.into()], "GENERATE_ARRAY needs a step other than 0"),
            (
                vec![0.into(), Value::Int64(i64::MAX)],
                "GENERATE_ARRAY returns at most 1000000 elements",
            ),
        ] {
            assert_eq!(call(List::Generate, &of), expected);
        }
    }

    #[test]
    fn nulls_leave_membership_open() {
        let some = Value::Array(vec![1.into(), Value::Null]);
        for (expected, array, result) in [
            (Value::Int64(1), some.clone(), "true"),
            (Value::Int64(2), some, "NULL"),
            (Value::Int64(2), ints(&[1]), "false"),
            (Value::Null, ints(&[1]), "NULL"),
            (Value::Null, ints(&[]), "false"),
            (Value::Int64(2), Value::Null, "false"),
        ] {
            assert_eq!(call(List::Contains, &[expected, array]), result);
        }
    }

    #[test]
    fn parts_are_selected() {
        let array = ints(&[4, 5, 6]);
        for (from, to, expected) in
            [(0, 1, "[4,5]"), (-2, 9, "[5,6]"), (2, 1, "[]"), (-9, -3, "[4]"), (3, 3, "[]")]
        {
            assert_eq!(call(List::Slice, &[array.clone(), from.into(), to.into()]), expected);
        }
        let offset = List::Element { first: 0, is_safe: false };
        assert_eq!(call(offset, &[array.clone(), 2.into()]), "6");
        assert_eq!(
            call(offset, &[array.clone(), 3.into()]),
            "the array has 3 elements, and none at 3"
        );
        let ordinal = List::Element { first: 1, is_safe: true };
        assert_eq!(call(ordinal, &[array, 0.into()]), "NULL");
    }
}
