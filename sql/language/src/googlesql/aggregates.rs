//! The signatures of aggregate functions.

use super::legacy::aggregates as legacy;
use super::signature::Pattern::{
    Any, Array, Bool, Bytes, Date, Float32, Float64, Int64, Interval, Numeric, String, T,
    Timestamp, Uuid,
};
use super::signature::{Signature, resolve, signature};
use crate::bind::Operand;
use engine::tree::Expr;
use scalar::aggregates::*;
use scalar::{Type, Zone};
use tables::internal::Result;
use tables::{Code, Error};

/// Binds a call of an aggregate function. `name` is in upper case. Returns the function, the
/// converted arguments, and the type of the result.
///
/// # Errors
/// No signature of the function takes the operands.
pub fn aggregate(
    name: &str,
    operands: Vec<Operand>,
    zone: Option<&Zone>,
) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
    let main = legacy::main_name(name);
    let candidates = SIGNATURES.iter().chain(legacy::SIGNATURES).filter(|own| own.name == main);
    if candidates.clone().next().is_none() {
        let message = format!("no aggregate or window function has the name {name}");
        return Err(Error::new(Code::UnknownFunction, message).with_object("function", name));
    }
    resolve(name, candidates, legacy::adapted(main, operands), zone)
}

pub(super) static SIGNATURES: &[Signature<Aggregate>] = &[
    signature("ANY_VALUE", &[T], T, &ANY_VALUE),
    signature("ARRAY_AGG", &[T], Array(&T), &ARRAY_AGG),
    signature("ARRAY_CONCAT_AGG", &[Array(&T)], Array(&T), &ARRAY_CONCAT_AGG),
    signature("AVG", &[Int64], Float64, &AVG),
    signature("AVG", &[Float64], Float64, &AVG),
    signature("AVG", &[Numeric], Numeric, &AVG),
    signature("AVG", &[Interval], Interval, &AVG),
    signature("BIT_AND", &[Int64], Int64, &BIT_AND),
    signature("BIT_OR", &[Int64], Int64, &BIT_OR),
    signature("BIT_XOR", &[Int64], Int64, &BIT_XOR),
    signature("CORR", &[Float64, Float64], Float64, &CORR),
    signature("COUNT", &[Any], Int64, &COUNT).optional(1),
    signature("COUNTIF", &[Bool], Int64, &COUNTIF),
    signature("COVAR_POP", &[Float64, Float64], Float64, &COVAR_POP),
    signature("COVAR_SAMP", &[Float64, Float64], Float64, &COVAR_SAMP),
    signature("LOGICAL_AND", &[Bool], Bool, &LOGICAL_AND),
    signature("LOGICAL_OR", &[Bool], Bool, &LOGICAL_OR),
    signature("MAX", &[Int64], Int64, &MAX),
    signature("MAX", &[Float32], Float32, &MAX),
    signature("MAX", &[Float64], Float64, &MAX),
    signature("MAX", &[Numeric], Numeric, &MAX),
    signature("MAX", &[Interval], Interval, &MAX),
    signature("MAX", &[Bool], Bool, &MAX),
    signature("MAX", &[String], String, &MAX),
    signature("MAX", &[Bytes], Bytes, &MAX),
    signature("MAX", &[Date], Date, &MAX),
    signature("MAX", &[Timestamp], Timestamp, &MAX),
    signature("MAX", &[Uuid], Uuid, &MAX),
    signature("MIN", &[Int64], Int64, &MIN),
    signature("MIN", &[Float32], Float32, &MIN),
    signature("MIN", &[Float64], Float64, &MIN),
    signature("MIN", &[Numeric], Numeric, &MIN),
    signature("MIN", &[Interval], Interval, &MIN),
    signature("MIN", &[Bool], Bool, &MIN),
    signature("MIN", &[String], String, &MIN),
    signature("MIN", &[Bytes], Bytes, &MIN),
    signature("MIN", &[Date], Date, &MIN),
    signature("MIN", &[Timestamp], Timestamp, &MIN),
    signature("MIN", &[Uuid], Uuid, &MIN),
    signature("STDDEV", &[Float64], Float64, &STDDEV_SAMP),
    signature("STDDEV", &[Numeric], Float64, &STDDEV_SAMP),
    signature("STDDEV_POP", &[Float64], Float64, &STDDEV_POP),
    signature("STDDEV_POP", &[Numeric], Float64, &STDDEV_POP),
    signature("STDDEV_SAMP", &[Float64], Float64, &STDDEV_SAMP),
    signature("STDDEV_SAMP", &[Numeric], Float64, &STDDEV_SAMP),
    signature("STRING_AGG", &[String, String], String, &STRING_AGG).optional(1),
    signature("STRING_AGG", &[Bytes, Bytes], Bytes, &STRING_AGG).optional(1),
    signature("STRING_AGG", &[Bytes, String], Bytes, &STRING_AGG),
    signature("SUM", &[Int64], Int64, &SUM),
    signature("SUM", &[Float64], Float64, &SUM),
    signature("SUM", &[Numeric], Numeric, &SUM),
    signature("SUM", &[Interval], Interval, &SUM),
    signature("VARIANCE", &[Float64], Float64, &VAR_SAMP),
    signature("VARIANCE", &[Numeric], Float64, &VAR_SAMP),
    signature("VAR_POP", &[Float64], Float64, &VAR_POP),
    signature("VAR_POP", &[Numeric], Float64, &VAR_POP),
    signature("VAR_SAMP", &[Float64], Float64, &VAR_SAMP),
    signature("VAR_SAMP", &[Numeric], Float64, &VAR_SAMP),
];
