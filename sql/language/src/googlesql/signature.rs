//! Signatures, and the choice among those of one name (B5).

use super::conversions::{common_type, convert, cost};
use crate::bind::Operand;
use engine::tree::Expr;
use scalar::{Function, Type, Zone};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use tables::internal::Result;
use tables::{Code, Error};

/// One way to call a function or an aggregate `F`.
pub struct Signature<F: 'static> {
    /// The name, in upper case.
    pub name: &'static str,
    /// The types of the arguments.
    pub arguments: &'static [Pattern],
    /// The number of arguments that a call must have.
    pub required: usize,
    /// The number of arguments at the end that a call may repeat as a group.
    pub repeated: usize,
    /// The type of the result.
    pub result: Pattern,
    /// What the call computes.
    pub function: &'static F,
}

/// A type in a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "most are named after their types")]
pub enum Pattern {
    Bool,
    Int64,
    Float32,
    Float64,
    Numeric,
    String,
    Bytes,
    Date,
    Timestamp,
    Interval,
    Json,
    Uuid,
    Array(&'static Pattern),
    /// The common type of all arguments in such places.
    T,
    /// Any type. The argument is not converted.
    Any,
}

/// A signature whose arguments are all required.
pub(crate) const fn signature<F>(
    name: &'static str,
    arguments: &'static [Pattern],
    result: Pattern,
    function: &'static F,
) -> Signature<F> {
    Signature { name, arguments, required: arguments.len(), repeated: 0, result, function }
}

impl<F> Signature<F> {
    /// Makes the last `count` arguments optional.
    pub(crate) const fn optional(self, count: usize) -> Self {
        Signature { required: self.arguments.len() - count, ..self }
    }

    /// Lets a call repeat the last `count` arguments.
    pub(crate) const fn repeating(self, count: usize) -> Self {
        Signature { repeated: count, ..self }
    }

    /// The pattern of each of `count` arguments, if the signature takes that many.
    fn patterns(&self, count: usize) -> Option<impl Iterator<Item = &'static Pattern>> {
        let listed = self.arguments.len();
        let fits = match self.repeated {
            0 => count <= listed,
            group => count <= listed - group || count.abs_diff(listed).is_multiple_of(group),
        };
        let again = self.arguments[listed - self.repeated..].iter().cycle();
        (fits && count >= self.required).then(|| self.arguments.iter().chain(again).take(count))
    }

    /// The cost of the conversions, the types of the arguments, and the type of the result.
    fn fit(&self, operands: &[Operand]) -> Option<(u32, Vec<Type>, Type)> {
        let generic = self.generic(operands)?;
        let mut total = 0;
        let mut types = Vec::with_capacity(operands.len());
        for (pattern, operand) in self.patterns(operands.len())?.zip(operands) {
            let to = pattern.instance(&generic).unwrap_or_else(|| operand.expr.of.clone());
            // A string literal becomes BYTES only beside other BYTES.
            let own = operand.expr.of.element().unwrap_or(&operand.expr.of);
            if *own == Type::String
                && matches!(pattern, Pattern::Bytes | Pattern::Array(Pattern::Bytes))
            {
                return None;
            }
            total += cost(operand, &to)?;
            types.push(to);
        }
        Some((total, types, self.result.instance(&generic)?))
    }

    /// The type that [`Pattern::T`] stands for.
    fn generic(&self, operands: &[Operand]) -> Option<Type> {
        let mut elements = Vec::new();
        let mut values = Vec::new();
        for (pattern, operand) in self.patterns(operands.len())?.zip(operands) {
            match pattern {
                Pattern::T => values.push(operand),
                Pattern::Array(Pattern::T) => elements.push(operand.element()?),
                _ => {}
            }
        }
        common_type(values.into_iter().chain(&elements)).ok()
    }
}

impl Pattern {
    /// The type that the pattern stands for, or `None` for any type.
    fn instance(&self, generic: &Type) -> Option<Type> {
        Some(match self {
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
            Pattern::Array(element) => element.instance(generic)?.array(),
            Pattern::T => generic.clone(),
            Pattern::Any => return None,
        })
    }
}

/// Chooses the signature with the cheapest conversions, or the first of several. Returns its
/// function, the converted arguments, and the type of the result.
pub(crate) fn resolve<F>(
    name: &str,
    candidates: impl Iterator<Item = &'static Signature<F>>,
    operands: Vec<Operand>,
    zone: Option<&Zone>,
) -> Result<(&'static F, Vec<Expr>, Type)> {
    let fitting = candidates.filter_map(|signature| Some((signature, signature.fit(&operands)?)));
    let Some((signature, (_, types, result))) = fitting.min_by_key(|(_, (cost, ..))| *cost) else {
        return Err(misuse(name, &operands));
    };
    let arguments = operands.into_iter().zip(&types).map(|(of, to)| convert(of, to, zone));
    Ok((signature.function, arguments.collect::<Result<_>>()?, result))
}

/// Binds a call of a scalar function or an operator. `name` is in upper case.
///
/// # Errors
/// No function has the name, or none of its signatures takes the operands.
pub fn call(name: &str, operands: Vec<Operand>, zone: Option<&Zone>) -> Result<Expr> {
    static BY_NAME: LazyLock<BTreeMap<&str, Vec<&Signature<Function>>>> = LazyLock::new(|| {
        let mut by_name: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        super::functions().for_each(|own| by_name.entry(own.name).or_default().push(own));
        by_name
    });
    let Some(candidates) = BY_NAME.get(name) else {
        return Err(unknown(name));
    };
    let (function, arguments, result) = resolve(name, candidates.iter().copied(), operands, zone)?;
    Ok(Expr::call(function, arguments, result))
}

/// The error for a name that no function has.
fn unknown(name: &str) -> Error {
    /// The functions that have no signature.
    const SPECIAL: &str = "ADDDATE ARRAY_FILTER ARRAY_TRANSFORM COALESCE COSINE_DISTANCE CUME_DIST DATE_ADD DATE_DIFF DATE_SUB \
        DATE_TRUNC DENSE_RANK DOT_PRODUCT EUCLIDEAN_DISTANCE EXTRACT FIRST_VALUE \
        GENERATE_DATE_ARRAY GREATEST IF IFNULL LAG LAST_VALUE LEAD LEAST NTH_VALUE NTILE NULLIF \
        PERCENT_RANK RANK REPLACE_FIELDS ROW_NUMBER SAFE_CAST SUBDATE TIMESTAMP_ADD TIMESTAMP_DIFF TIMESTAMP_SUB \
        TIMESTAMP_TRUNC";
    let written = name.to_lowercase();
    let message = format!("function `{written}` does not exist");
    let error = Error::new(Code::UnknownFunction, message).with_object("function", &written);
    let is_legacy = |name: &str| super::legacy::SIGNATURES.iter().any(|own| own.name == name);
    let scalars = super::functions().map(|own| own.name).filter(|name| !is_legacy(name));
    let known = scalars.chain(super::aggregates().map(|own| own.name)).chain(SPECIAL.split(' '));
    match tables::nearest(name, known.filter(|name| name.starts_with(char::is_alphabetic))) {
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
