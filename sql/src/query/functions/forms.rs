//! Functions with fixed types. Modules such as `bytes` and `numbers` list the forms of their
//! functions. Each form gives the argument types, the result type and the body.

use super::by_value::{Function, compute, misuse, udf};
use super::{bytes, network, numbers, operators, texts, times};
use datafusion::logical_expr::ScalarUDF;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use tables::internal::Result;
use tables::{Element, Error, ErrorKind, Type, Value, numeric};

/// One form of a function. If an argument is NULL, the result is NULL, and `body` is not called.
pub(super) struct Form {
    name: &'static str,
    of: &'static [Type],
    result: Type,
    body: &'static scalar::Function,
}

/// Declares a form: its name, its argument and result types, and the function that evaluates it.
pub(super) const fn form(
    name: &'static str,
    of: &'static [Type],
    result: Type,
    body: &'static scalar::Function,
) -> Form {
    Form { name, of, result, body }
}

/// Short type names for use in the lists of forms.
pub(super) const STRING: Type = Type::String(None);
pub(super) const BYTES: Type = Type::Bytes(None);
pub(super) const INTS: Type = Type::Array(Element::Int64);
pub(super) const FLOATS: Type = Type::Array(Element::Float64);

static FORMS: LazyLock<BTreeMap<&str, Vec<&Form>>> = LazyLock::new(|| {
    let mut forms: BTreeMap<&str, Vec<&Form>> = BTreeMap::new();
    let all = [
        bytes::FORMS,
        network::FORMS,
        numbers::FORMS,
        operators::FORMS,
        texts::FORMS,
        times::FORMS,
    ];
    for form in all.into_iter().flatten() {
        forms.entry(form.name).or_default().push(form);
    }
    forms
});

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let (name, forms) = FORMS.get_key_value(name)?;
    Some(udf(*name, Forms { name, forms }))
}

struct Forms {
    name: &'static str,
    forms: &'static [&'static Form],
}

impl Forms {
    /// Returns the first form that accepts the arguments unchanged. If there is none, returns the
    /// first form that accepts them after a conversion.
    fn find(&self, of: &[Option<Type>]) -> Option<&'static Form> {
        let fit = |is_accepted: fn(&Type, &Type) -> bool| {
            self.forms.iter().copied().find(|form| {
                let mut pairs = of.iter().zip(form.of);
                form.of.len() == of.len()
                    && pairs.all(|(of, expected)| of.is_none_or(|of| is_accepted(&of, expected)))
            })
        };
        fit(Type::same_kind)
            .or_else(|| fit(|of, expected| of.same_kind(expected) || widens(of, expected)))
    }
}

/// Whether numbers of type `of` are implicitly converted for a function that expects type `to`.
fn widens(of: &Type, to: &Type) -> bool {
    match (of, to) {
        (Type::Int64, Type::Float64 | Type::Numeric) => true,
        (Type::Float32 | Type::Numeric, Type::Float64) => true,
        (Type::Array(of), Type::Array(to)) => widens(&(*of).into(), &(*to).into()),
        _ => false,
    }
}

/// Converts a value that [`widens`] accepts.
fn widened(of: Value, to: &Type) -> Result<Value> {
    match (of, to) {
        (Value::Float32(float), Type::Float64) => Ok(Value::Float64(float.into())),
        (Value::Numeric(units), Type::Float64) => Ok(Value::Float64(numeric::to_float(units))),
        (Value::Array(all), Type::Array(element)) => {
            let element = Type::from(*element);
            let all = all.into_iter().map(|value| widened(value, &element));
            all.collect::<Result<Vec<Value>>>().map(Value::Array)
        }
        (of @ (Value::String(_) | Value::Bytes(_)), _) => Ok(of),
        (of, to) => of.try_coerce(to),
    }
}

impl Function for Forms {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let name = ["$bytes_", "$"]
            .into_iter()
            .find_map(|prefix| self.name.strip_prefix(prefix))
            .unwrap_or(self.name);
        let form = self.find(of).ok_or_else(|| misuse(&name.to_uppercase(), of))?;
        Ok(form.result)
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let types: Vec<Option<Type>> = of.iter().map(Value::type_of).collect();
        let missing = || Error::internal("the arguments were checked before");
        let form = self.find(&types).ok_or_else(missing)?;
        let of = of.into_iter().zip(form.of).map(|(of, expected)| widened(of, expected));
        compute(form.body, &of.collect::<Result<Vec<Value>>>()?)
    }
}

/// The error for a value that a function does not accept.
pub(super) fn out_of_range(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::OutOfRange, message)
}

/// The internal error for arguments of the wrong type, which [`Forms::find`] should have refused.
pub(super) fn unchecked() -> Error {
    Error::internal("a function got other arguments than its form names")
}
