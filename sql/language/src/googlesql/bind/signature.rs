//! The choice among the signatures of one name (B5).

use super::conversions::{common_type, convert, cost};
use crate::bind::Operand;
use engine::tree::Expr;
use scalar::declarations::{self, Availability, Binding, Declaration, Pattern, Signature};
use scalar::{Type, Zone};
use tables::Result;
use tables::{Code, Error};

/// Binds a call of a scalar function or an operator. `name` is in upper case.
///
/// # Errors
/// No function has the name, or none of its signatures takes the operands.
pub fn call(name: &str, operands: Vec<Operand>, zone: Option<&Zone>) -> Result<Expr> {
    let declaration = declarations::find(name)
        .filter(|found| !found.scalar.is_empty() && found.binding != Binding::Subscript)
        .ok_or_else(|| unknown(name))?;
    let (function, arguments, result) = resolve(name, declaration.scalar, operands, zone)?;
    Ok(Expr::call(function, arguments, result))
}

/// Chooses the signature with the cheapest conversions, or the first of several. Returns its
/// function, the converted arguments, and the type of the result.
pub(crate) fn resolve<F>(
    name: &str,
    candidates: &[Signature<F>],
    operands: Vec<Operand>,
    zone: Option<&Zone>,
) -> Result<(&'static F, Vec<Expr>, Type)> {
    let fitting =
        candidates.iter().filter_map(|signature| Some((signature, fit(signature, &operands)?)));
    let Some((signature, (_, types, result))) = fitting.min_by_key(|(_, (cost, ..))| *cost) else {
        return Err(misuse(name, &operands));
    };
    let arguments =
        operands.into_iter().zip(&types).map(|(operand, to)| convert(operand, to, zone));
    Ok((signature.function, arguments.collect::<Result<_>>()?, result))
}

/// The cost of the conversions, the types of the arguments, and the type of the result.
fn fit<F>(signature: &Signature<F>, operands: &[Operand]) -> Option<(u32, Vec<Type>, Type)> {
    let generic = generic(signature, operands)?;
    let mut total = 0;
    let mut types = Vec::with_capacity(operands.len());
    for (pattern, operand) in patterns(signature, operands.len())?.zip(operands) {
        let to = instance(pattern, &generic).unwrap_or_else(|| operand.expr.data_type.clone());
        // A string literal becomes BYTES only beside other BYTES.
        let element = operand.expr.data_type.element().unwrap_or(&operand.expr.data_type);
        if *element == Type::String
            && matches!(pattern, Pattern::Bytes | Pattern::Array(Pattern::Bytes))
        {
            return None;
        }
        total += cost(operand, &to)?;
        types.push(to);
    }
    Some((total, types, instance(&signature.result, &generic)?))
}

/// The type that [`Pattern::T`] stands for.
fn generic<F>(signature: &Signature<F>, operands: &[Operand]) -> Option<Type> {
    let mut elements = Vec::new();
    let mut values = Vec::new();
    for (pattern, operand) in patterns(signature, operands.len())?.zip(operands) {
        match pattern {
            Pattern::T => values.push(operand),
            Pattern::Array(Pattern::T) => elements.push(operand.element()?),
            _ => {}
        }
    }
    common_type(values.into_iter().chain(&elements)).ok()
}

/// The type that the pattern stands for, or `None` for any type.
fn instance(pattern: &Pattern, generic: &Type) -> Option<Type> {
    Some(match pattern {
        Pattern::Bool => Type::Bool,
        Pattern::Int64 => Type::Int64,
        Pattern::Float32 => Type::Float32,
        Pattern::Float64 => Type::Float64,
        Pattern::Numeric => Type::Numeric,
        Pattern::String => Type::String,
        Pattern::Bytes => Type::Bytes,
        Pattern::Date => Type::Date,
        Pattern::Timestamp => Type::Timestamp,
        Pattern::Interval => Type::Interval,
        Pattern::Json => Type::Json,
        Pattern::Uuid => Type::Uuid,
        Pattern::Array(element) => instance(element, generic)?.array(),
        Pattern::T => generic.clone(),
        Pattern::Any => return None,
    })
}

/// The pattern of each of `count` arguments, if the signature takes that many.
fn patterns<F>(
    signature: &Signature<F>,
    count: usize,
) -> Option<impl Iterator<Item = &'static Pattern>> {
    let listed = signature.arguments.len();
    let fits = match signature.repeated {
        0 => count <= listed,
        group => count <= listed - group || count.abs_diff(listed).is_multiple_of(group),
    };
    let again = signature.arguments[listed - signature.repeated..].iter().cycle();
    (fits && count >= signature.required)
        .then(|| signature.arguments.iter().chain(again).take(count))
}

/// The error for a name that no function has.
pub(crate) fn unknown(name: &str) -> Error {
    let written = name.to_lowercase();
    let message = format!("function `{written}` does not exist");
    let error = Error::new(Code::UnknownFunction, message).with_object("function", &written);
    let is_suggested = |declaration: &&Declaration| {
        (declaration.availability == Availability::Spanner || declaration.help.is_some())
            && declaration.binding != Binding::Subscript
            && declaration.name != name
    };
    let known = declarations::all().filter(is_suggested).map(|declaration| declaration.name);
    match tables::nearest(name, known) {
        Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
        None => error,
    }
}

/// The error for arguments of the wrong type or number.
pub(crate) fn misuse(name: &str, operands: &[Operand]) -> Error {
    let kinds: Vec<String> = operands.iter().map(Operand::type_name).collect();
    Error::type_error(format!("{name} does not accept ({})", kinds.join(", ")))
        .with_object("function", name)
}
