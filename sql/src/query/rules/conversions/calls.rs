//! Converts the arguments of scalar functions, casts and aggregate functions.

use super::{Operands, done, incomparable, is_own, replace};
use crate::query::dialect::arrays;
use crate::query::functions::by_value::{external, is_by_value};
use crate::query::functions::{bytes, casts, decimals, expressions, forms, safe, string_agg, sums};
use crate::query::rules::nans;
use crate::query::rules::operands::{self, Known, common_type, convert, converted};
use crate::query::scan::convert::arrow_type;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{AggregateUDF, Expr, ExprSchemable, cast};
use std::sync::Arc;
use tables::{Code, Element, Error, Type, kind_name};

/// The DataFusion functions that treat a NUMERIC argument as a FLOAT64.
const OF_FLOATS: [&str; 8] = ["ASINH", "ATAN", "ATAN2", "CBRT", "COS", "SIN", "TAN", "TANH"];

impl Operands<'_> {
    pub(super) fn function(&self, call: ScalarFunction) -> Result<Transformed<Expr>> {
        let ScalarFunction { func, mut args } = call;
        let name = func.name();
        let changed = match name {
            safe::SAFE => {
                return safe::protected(args.swap_remove(0), self.schema).map(Transformed::yes);
            }
            "coalesce" | "if" => self.combine(&mut args, "COALESCE")?,
            "nullif" | "greatest" | "least" => {
                let name = name.to_uppercase();
                self.all_ordered(&args, &name)?;
                let changed = self.combine(&mut args, &name)?;
                if let ("NULLIF", [_, other]) = (&name[..], &mut args[..]) {
                    *other = nans::unreached(std::mem::take(other), self.schema);
                }
                changed
            }
            operands::ARRAY => self.combine(&mut args, "an array")?,
            "array_concat" => self.combine(&mut args, "ARRAY_CONCAT")?,
            "array_includes_all" | "array_includes_any" | "generate_array" => {
                let name = name.to_uppercase();
                self.combine(&mut args, &name)?
            }
            "ieee_divide" if common_type(&self.known_all(&args)) == Ok(Some(Type::Float32)) => {
                self.combine(&mut args, "IEEE_DIVIDE")?
            }
            // `EXTRACT` from an untyped NULL
            "date_part"
                if args.len() == 2
                    && matches!(args[1].get_type(self.schema), Ok(DataType::Null)) =>
            {
                args[1] = cast(std::mem::take(&mut args[1]), arrow_type(&Type::Timestamp));
                true
            }
            "array_sum"
                if self.known_all(&args) == [Known::Typed(Type::Array(Element::Int64))]
                    && let Some(exact) = forms::function("$int_array_sum") =>
            {
                return Ok(Transformed::yes(exact.call(args)));
            }
            arrays::CONTAINS => self.member(&mut args, 0)?,
            "array_includes" => self.member(&mut args, 1)?,
            _ if expressions::is_arithmetic(name) => self.adapt(&mut args)?,
            _ if self.are_bytes(&args)
                && let Some(function) = bytes::function_for(name) =>
            {
                let call = ScalarFunction::new_udf(function, args);
                return Ok(Transformed::yes(Expr::ScalarFunction(call)));
            }
            _ if is_by_value(&func) => return self.own(ScalarFunction { func, args }),
            _ if name.starts_with('$') || name.starts_with("array") => false,
            _ => {
                let first = args.first().map(|first| self.known(first));
                if let Some(function) = decimals::function_for(name)
                    && first.as_ref().is_some_and(|first| first.own_type() == Some(&Type::Numeric))
                {
                    let call = ScalarFunction::new_udf(function, args);
                    return Ok(Transformed::yes(Expr::ScalarFunction(call)));
                }
                let is_kept = |own: &Type| {
                    !is_own(own)
                        || *own == Type::Float32
                            && matches!(name, "abs" | "signum" | "ceil" | "floor")
                };
                let changed = self.only_floats(&name.to_uppercase(), &mut args, &is_kept)?;
                if matches!(name, "sin" | "cos" | "tan") {
                    // For an infinite argument, these functions return a NaN with the sign bit set.
                    // `narrow` clears the bit.
                    let call = ScalarFunction { func, args };
                    return Ok(Transformed::yes(sums::narrow(Expr::ScalarFunction(call))));
                }
                changed
            }
        };
        Ok(done(Expr::ScalarFunction(ScalarFunction { func, args }), changed))
    }

    pub(super) fn are_bytes(&self, args: &[Expr]) -> bool {
        let first = args.first().map(|first| self.known(first));
        first.is_some_and(|first| matches!(first.own_type(), Some(Type::Bytes(_))))
    }

    /// Converts a search value and the array being searched to a common type. `index` is the index
    /// of the value in `operands`.
    fn member(&self, operands: &mut [Expr], index: usize) -> Result<bool> {
        if let [one, other] = operands
            && self.are_structs(one, other)?
        {
            return Ok(false);
        }
        let known = self.known_all(operands);
        let (Some(value), Some(array)) = (known.get(index), known.get(1 - index)) else {
            return Ok(false);
        };
        let Some(Type::Array(element)) = array.own_type() else { return Ok(false) };
        let both = [value.clone(), Known::Typed((*element).into())];
        let common = common_type(&both).map_err(|pair| incomparable(operands, &both, pair))?;
        let Some(common) = common else { return Ok(false) };
        let array = common.as_element().map(Type::Array).unwrap_or(common);
        let expected = if index == 0 { [common, array] } else { [array, common] };
        let mut changed = false;
        for ((operand, known), expected) in operands.iter_mut().zip(&known).zip(&expected) {
            if known.own_type().is_some_and(|own| !own.same_kind(expected)) {
                *operand = convert(std::mem::take(operand), known, expected, self.zone)?;
                changed = true;
            }
        }
        Ok(changed)
    }

    /// Removes casts to the same type. Uses DataFusion's cast where it gives the same result.
    fn own(&self, call: ScalarFunction) -> Result<Transformed<Expr>> {
        // Convert a number literal to NUMERIC from its text, which may have more digits than a
        // FLOAT64 can hold.
        if let Some((Type::Numeric, _)) = casts::target(call.func.name())
            && let [argument] = &call.args[..]
            && let known @ Known::Literal(Type::Float64, _) = self.known(argument)
            && let exact @ Expr::Literal(..) =
                convert(argument.clone(), &known, &Type::Numeric, self.zone)?
        {
            return Ok(Transformed::yes(exact));
        }
        if let Some((to, false)) = casts::target(call.func.name())
            && let [argument] = &call.args[..]
        {
            let known = self.known(argument);
            let is_array = matches!(to, Type::Array(_));
            let is_float_literal = matches!(known, Known::Literal(Type::Float64, _));
            match known.own_type() {
                // Without the cast, the literal could take the type of another operand.
                Some(_) if is_float_literal && to == Type::Float64 => {
                    return Ok(Transformed::yes(cast(argument.clone(), arrow_type(&to))));
                }
                Some(own) if own.same_kind(&to) => {
                    return Ok(Transformed::yes(argument.clone()));
                }
                Some(own) if casts::is_native(own, &to) => {
                    let argument = converted(argument.clone(), Some(own), &to, self.zone);
                    return Ok(Transformed::yes(argument));
                }
                None if !is_array => {
                    let to = arrow_type(&to);
                    return Ok(Transformed::yes(cast(argument.clone(), to)));
                }
                _ => {}
            }
        }
        Ok(Transformed::no(Expr::ScalarFunction(call)))
    }

    /// Converts arithmetic operands if one of them is a NUMERIC or a FLOAT32.
    fn adapt(&self, operands: &mut [Expr]) -> Result<bool> {
        let known = self.known_all(operands);
        let has_own = known.iter().filter_map(Known::own_type).any(is_own);
        let common = match common_type(&known) {
            Ok(Some(Type::Float32)) => Type::Float64,
            Ok(Some(common)) if has_own => common,
            _ => return Ok(false), // the operator checks its operands
        };
        replace(operands, &known, &common, self.zone, |known| {
            known.own_type().is_some_and(|own| !own.same_kind(&common))
        })
    }

    /// Converts the arguments of an aggregate function.
    pub(super) fn aggregate(
        &self,
        func: &mut Arc<AggregateUDF>,
        args: &mut Vec<Expr>,
    ) -> Result<bool> {
        if func.name() == "string_agg" && self.are_bytes(args) {
            string_agg::collect(func, args);
            return Ok(true);
        }
        let is_array = |of: &Expr| matches!(self.known(of).own_type(), Some(Type::Array(_)));
        match func.name() {
            name @ ("min" | "max") => {
                self.all_ordered(args, &name.to_uppercase())?;
                Ok(false)
            }
            "array_agg" if args.iter().any(is_array) => {
                Err(external(Error::new(Code::NotAllowed, "arrays of arrays are not supported")))
            }
            "sum" | "avg" | "count" | "array_agg" | "first_value" | "last_value" | "any_value"
            | "nth_value" => Ok(false),
            name => self.only_floats(&name.to_uppercase(), args, &|own| !is_own(own)),
        }
    }

    /// Converts FLOAT32 to FLOAT64, and also NUMERIC for the functions in [`OF_FLOATS`]. Refuses
    /// all other types for which `is_kept` is false.
    fn only_floats(
        &self,
        name: &str,
        args: &mut [Expr],
        is_kept: &dyn Fn(&Type) -> bool,
    ) -> Result<bool> {
        let mut changed = false;
        for index in 0..args.len() {
            let known = self.known(&args[index]);
            match known.own_type() {
                Some(own) if is_kept(own) => {}
                None => {}
                Some(own)
                    if *own == Type::Float32
                        || *own == Type::Numeric && OF_FLOATS.contains(&name) =>
                {
                    let argument = std::mem::take(&mut args[index]);
                    args[index] = converted(argument, Some(own), &Type::Float64, self.zone);
                    changed = true;
                }
                Some(own) => {
                    let error = format!("{name} does not accept {}", kind_name(own));
                    let error = Error::type_error(error);
                    return Err(external(match own {
                        Type::Numeric => error.with_hint("convert it with CAST(… AS FLOAT64)"),
                        Type::Uuid => error.with_hint("convert it with CAST(… AS STRING)"),
                        _ => error,
                    }));
                }
            }
        }
        Ok(changed)
    }
}
