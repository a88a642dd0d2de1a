//! Array functions, as specified in the GoogleSQL documentation.

use super::by_value::{Function, compute, misuse, udf};
use crate::query::dialect::arrays;
use crate::query::rules::operands;
use datafusion::logical_expr::{Expr, ScalarUDF};
use scalar::Datum;
use scalar::functions::arrays as body;
use scalar::order::Comparison;
use std::cmp::Ordering;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Code, Element, Error, ErrorKind, Type, Value};

/// The maximum number of elements that a function generates.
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
    /// Returns `None` for the functions that only the dialect and the rules call.
    fn body(self) -> Option<&'static scalar::Function> {
        Some(match self {
            List::Element { first: 0, is_safe: false } => &body::OFFSET,
            List::Element { first: 0, is_safe: true } => &body::SAFE_OFFSET,
            List::Element { is_safe: false, .. } => &body::ORDINAL,
            List::Element { is_safe: true, .. } => &body::SAFE_ORDINAL,
            List::Length => &body::ARRAY_LENGTH,
            List::Concatenate => &body::ARRAY_CONCAT,
            List::Reverse => &body::ARRAY_REVERSE,
            List::ToText => &body::ARRAY_TO_STRING,
            List::Includes => &body::ARRAY_INCLUDES,
            List::IncludesAll => &body::ARRAY_INCLUDES_ALL,
            List::IncludesAny => &body::ARRAY_INCLUDES_ANY,
            List::Slice => &body::ARRAY_SLICE,
            List::Extreme(Ordering::Less) => &body::ARRAY_MIN,
            List::Extreme(_) => &body::ARRAY_MAX,
            List::IsDistinct => &body::ARRAY_IS_DISTINCT,
            List::First => &body::ARRAY_FIRST,
            List::Last => &body::ARRAY_LAST,
            List::Generate => &body::GENERATE_ARRAY,
            List::Of | List::Contains | List::Offsets | List::Only => return None,
            List::OrEmpty | List::Empty | List::Null => return None,
        })
    }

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
        if let Some(body) = self.function.body() {
            return compute(body, &of);
        }
        Ok(match (self.function, &mut of[..]) {
            (List::Of, _) => Value::Array(of),
            (List::Null, _) => Value::Null,
            (List::Empty, _) | (List::OrEmpty, [Value::Null]) => Value::Array(Vec::new()),
            (List::OrEmpty, _) => of.swap_remove(0),
            (List::Contains, [expected, Value::Array(elements)]) => contains(elements, expected),
            (List::Contains, _) => Value::Bool(false),
            (List::Offsets, [Value::Array(elements)]) => {
                Value::Array((0..elements.len() as i64).map(Value::Int64).collect())
            }
            (List::Only, [Value::Array(elements)]) if elements.len() > 1 => {
                return Err(several_rows());
            }
            (List::Only, [Value::Array(elements)]) => elements.pop().unwrap_or(Value::Null),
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
        (Value::Json(_) | Value::Array(_), _) => Some(false),
        _ if one.type_of() != other.type_of() => Some(false),
        _ => Comparison::Equal.holds(&Datum::from(one), &Datum::from(other)),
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
}
