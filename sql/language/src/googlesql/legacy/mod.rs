//! Functions that GoogleSQL lacks, and that earlier releases took from Apache DataFusion. Stored
//! expressions may call them, so they accept the same arguments for ever.
//!
//! A call either [expands](macros) to GoogleSQL, or runs a body of [`scalar::functions::legacy`].
//! Its arguments then follow the [conversions] of those releases.

pub(super) mod aggregates;
mod arrow;
mod conversions;
mod macros;
mod names;
mod time;

pub(super) use macros::filled;
pub(crate) use names::without_names;
pub(crate) use time::zoned;
pub(super) use time::{dated, part_named};

use crate::bind::construct;
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::signature::{self, misuse};
use crate::googlesql::bind::standard;
use crate::googlesql::bind::time::{operands, usual};
use conversions::{converted, union};
use engine::tree::{Expr, ExprKind};
use scalar::declarations::{self, Binding};
use scalar::functions::legacy::{arrays, strings};
use scalar::{Datum, Field, Function, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Error;
use tables::Result;

/// A call with bound arguments.
struct Call<'c> {
    /// The function's main name.
    name: &'static str,
    written: &'c [&'c ast::Expr],
    operands: Vec<Operand>,
}

/// Binds a call that no signature can describe.
type Bind = fn(Call<'_>) -> Result<Expr>;

const SPECIAL: &[(&str, Bind)] = &[
    ("ARRAYS_ZIP", zip),
    ("ARROW_CAST", arrow::cast),
    ("ARROW_FIELD", arrow::field),
    ("ARROW_METADATA", arrow::metadata),
    ("ARROW_TRY_CAST", arrow::cast),
    ("ARROW_TYPEOF", arrow::type_name),
    ("CAST_TO_TYPE", arrow::cast_to_type),
    ("CONCAT_WS", concatenate),
    ("DATETRUNC", time::truncate),
    ("DATE_BIN", time::bin),
    ("DATE_PART", time::part),
    ("FROM_UNIXTIME", time::from_seconds),
    ("NAMED_STRUCT", named_struct),
    ("NVL", first_present),
    ("NVL2", by_presence),
    ("ROW", row),
    ("TO_CHAR", time::to_text),
    ("TO_DATE", time::of_local_time),
    ("TO_LOCAL_TIME", time::in_zone),
    ("TO_TIME", time::of_local_time),
    ("TRY_CAST_TO_TYPE", arrow::cast_to_type),
    ("WITH_METADATA", arrow::with_metadata),
];

/// Binds a call if its function belongs here. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let Some(written) = arguments(call) else { return Ok(None) };
    if let Some(expanded) = macros::expand(name, call, &written)? {
        return binder.expr(&expanded).map(Some);
    }
    let Some(name) = main_name(name) else { return usual::call(binder, name, &written) };
    let mut operands = operands(binder, &written)?;
    if name == "GENERATE_SERIES" {
        standard::widen_dates(binder, &mut operands)?;
    }
    let operands = operands.into_iter().map(|operand| conversions::admitted(name, operand));
    let operands = operands.collect::<Result<_>>()?;
    let call = Call { name, written: &written, operands };
    let bound = match SPECIAL.iter().find(|(own, _)| *own == name) {
        Some((_, bind)) => bind(call),
        None => call.resolve(),
    };
    let is_utc = binder.zone().is_some() && time::IN_UTC.contains(&name);
    Ok(Some(if is_utc { time::in_utc(bound?) } else { bound? }.into()))
}

/// Resolves an alias. Each `ARRAY_…` may also be written `LIST_…`. Returns `None` if the function
/// does not belong here.
fn main_name(name: &str) -> Option<&'static str> {
    let declaration = declarations::find_with_aliases(name)
        .or_else(|| declarations::find(&format!("ARRAY_{}", name.strip_prefix("LIST_")?)))?;
    (declaration.binding == Binding::Legacy).then_some(declaration.name)
}

/// The arguments of a call, if all are plain expressions.
fn arguments(call: &ast::Function) -> Option<Vec<&ast::Expr>> {
    let list = match &call.args {
        FunctionArguments::None => &[][..],
        FunctionArguments::List(list) => &list.args,
        FunctionArguments::Subquery(_) => return None,
    };
    let plain = list.iter().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    plain.collect()
}

fn text(value: &str) -> Expr {
    Expr::literal(value, Type::String)
}

impl Call<'_> {
    /// Binds the call by its signatures.
    fn resolve(self) -> Result<Expr> {
        signature::call(self.name, conversions::adapted(self.name, self.operands), None)
    }

    /// Takes the arguments, if there are exactly `N`.
    fn exactly<const N: usize>(self) -> Result<[Operand; N]> {
        self.operands.try_into().map_err(|all: Vec<Operand>| misuse(self.name, &all))
    }

    /// An argument that must be a string literal.
    fn constant(&self, index: usize) -> Result<String> {
        match self.operands.get(index).map(|operand| &operand.expr.kind) {
            Some(ExprKind::Literal(Datum::String(text))) => Ok(text.as_str().to_owned()),
            _ => {
                Err(self.misuse().with_hint(format!("argument {} is a string literal", index + 1)))
            }
        }
    }

    /// The types of the arguments, except those of NULL.
    fn types(&self) -> impl Iterator<Item = &Type> {
        let typed = self.operands.iter().filter(|operand| !matches!(operand.form, Form::Null));
        typed.map(|operand| &operand.expr.data_type)
    }

    fn misuse(&self) -> Error {
        misuse(self.name, &self.operands)
    }

    /// Calls a function with the arguments as they are.
    fn run(self, function: &'static Function, result: Type) -> Expr {
        Expr::call(function, self.operands.into_iter().map(|of| of.expr).collect(), result)
    }
}

/// `NVL(a, b)`. It converts all values except booleans and numbers to text.
fn first_present(call: Call<'_>) -> Result<Expr> {
    let of = match () {
        () if call.types().all(|of| *of == Type::Bool) => Type::Bool,
        () if call.types().all(|of| *of == Type::Int64) => Type::Int64,
        () if call.types().all(Type::is_number) => Type::Float64,
        () => Type::String,
    };
    let both = call.exactly::<2>()?.map(|operand| converted(operand, &of).expr);
    Ok(Expr { kind: ExprKind::Coalesce(both.into()), data_type: of })
}

/// `NVL2(tested, if present, if NULL)`. The tested value also counts for the type of the result.
fn by_presence(call: Call<'_>) -> Result<Expr> {
    let has = |wanted: &Type| call.types().any(|of| of == wanted);
    let strongest = [Type::Timestamp, Type::Date, Type::Bytes, Type::String].into_iter().find(has);
    let of = strongest.or_else(|| union(call.types())).ok_or_else(|| call.misuse())?;
    let [tested, present, absent] = call.exactly()?.map(|operand| converted(operand, &of).expr);
    Ok(Expr { kind: ExprKind::Case(vec![tested.is_null(), absent, present]), data_type: of })
}

/// `CONCAT_WS(separator, part, …)`.
fn concatenate(mut call: Call<'_>) -> Result<Expr> {
    if call.operands.len() < 2 {
        return Err(call.misuse());
    }
    let has = |wanted: Type| call.types().any(|of| *of == wanted);
    let of = if has(Type::Bytes) && !has(Type::String) { Type::Bytes } else { Type::String };
    call.operands = call.operands.into_iter().map(|operand| converted(operand, &of)).collect();
    Ok(call.run(&strings::CONCAT_WS, of))
}

/// `ARRAYS_ZIP(array, …)`. The fields are named `1`, `2` and so on.
fn zip(call: Call<'_>) -> Result<Expr> {
    let field = |(operand, number): (&Operand, u32)| {
        Some(Field { name: number.to_string(), of: operand.element()?.expr.data_type })
    };
    let fields: Option<Vec<Field>> = call.operands.iter().zip(1..).map(field).collect();
    let fields = fields.filter(|all| !all.is_empty()).ok_or_else(|| call.misuse())?;
    Ok(call.run(&arrays::ARRAYS_ZIP, Type::Struct(fields.into()).array()))
}

/// `ROW(value, …)`. The fields are named `c0`, `c1` and so on.
fn row(call: Call<'_>) -> Result<Expr> {
    if call.operands.is_empty() {
        return Err(call.misuse());
    }
    let field = |(index, operand): (usize, Operand)| (format!("c{index}"), operand.expr);
    Ok(structure(call.operands.into_iter().enumerate().map(field)))
}

/// `NAMED_STRUCT(name, value, …)`.
fn named_struct(call: Call<'_>) -> Result<Expr> {
    let count = call.operands.len();
    if count == 0 || count % 2 == 1 {
        return Err(call.misuse());
    }
    let names = (0..count).step_by(2).map(|index| call.constant(index));
    let names = names.collect::<Result<Vec<String>>>()?;
    let values = call.operands.into_iter().skip(1).step_by(2).map(|value| value.expr);
    Ok(structure(names.into_iter().zip(values)))
}

fn structure(fields: impl IntoIterator<Item = (String, Expr)>) -> Expr {
    let field =
        |(name, value): (String, Expr)| (Field { name, of: value.data_type.clone() }, value);
    let (fields, values): (Vec<Field>, Vec<Expr>) = fields.into_iter().map(field).unzip();
    construct(values, Type::Struct(fields.into()))
}
