//! The names and signatures.

use crate::googlesql::signature::Pattern::{self, *};
use crate::googlesql::signature::{Signature, signature};
use scalar::Function;
use scalar::functions::legacy::{arrays, numbers, sets, strings, time, vectors};
use scalar::functions::time::conversions::{CURRENT_TIMESTAMP, DATE};

const ARRAY: Pattern = Array(&T);
const INTEGERS: Pattern = Array(&Int64);
const STRINGS: Pattern = Array(&String);
const VECTOR: Pattern = Array(&Float64);

/// The other names of functions. Each `ARRAY_…` may also be written `LIST_…`.
pub(super) const ALIASES: &[(&str, &[&str])] = &[
    ("ARRAYS_ZIP", &["LIST_ZIP"]),
    ("ARRAY_APPEND", &["ARRAY_PUSH_BACK", "LIST_PUSH_BACK"]),
    ("ARRAY_CAT", &["LIST_CONCAT"]),
    ("ARRAY_ELEMENT", &["ARRAY_EXTRACT", "LIST_EXTRACT"]),
    ("ARRAY_HAS", &["ARRAY_CONTAINS", "LIST_CONTAINS"]),
    ("ARRAY_HAS_ANY", &["ARRAYS_OVERLAP"]),
    ("ARRAY_JOIN", &["LIST_TO_STRING"]),
    ("ARRAY_POSITION", &["ARRAY_INDEXOF", "LIST_INDEXOF"]),
    ("ARRAY_PREPEND", &["ARRAY_PUSH_FRONT", "LIST_PUSH_FRONT"]),
    ("ARRAY_SUM", &["$INT_ARRAY_SUM"]),
    ("DATE_PART", &["DATEPART"]),
    ("EMPTY", &["ARRAY_EMPTY", "LIST_EMPTY"]),
    ("MAKE_ARRAY", &["MAKE_LIST", "$ARRAY"]),
    ("NAMED_STRUCT", &["$STRUCT"]),
    ("ROW", &["STRUCT"]),
    ("STRING_TO_ARRAY", &["STRING_TO_LIST"]),
    ("SUBSTR_INDEX", &["SUBSTRING_INDEX"]),
    ("TO_CHAR", &["DATE_FORMAT"]),
];

pub(crate) static SIGNATURES: &[Signature<Function>] = &[
    // Numbers
    signature("DEGREES", &[Float64], Float64, &numbers::DEGREES),
    signature("RADIANS", &[Float64], Float64, &numbers::RADIANS),
    signature("LOG2", &[Float64], Float64, &numbers::LOG2),
    signature("ISZERO", &[Float64], Bool, &numbers::ISZERO),
    signature("NANVL", &[Float64, Float64], Float64, &numbers::NANVL),
    signature("FACTORIAL", &[Int64], Int64, &numbers::FACTORIAL),
    signature("GCD", &[Int64, Int64], Int64, &numbers::GCD),
    signature("LCM", &[Int64, Int64], Int64, &numbers::LCM),
    // Strings and bytes
    signature("BIT_LENGTH", &[String], Int64, &strings::BIT_LENGTH),
    signature("CONTAINS", &[String, String], Bool, &strings::CONTAINS),
    signature("FIND_IN_SET", &[String, String], Int64, &strings::FIND_IN_SET),
    signature("LEVENSHTEIN", &[String, String], Int64, &strings::LEVENSHTEIN),
    signature("SPLIT_PART", &[String, String, Int64], String, &strings::SPLIT_PART),
    signature("SUBSTR_INDEX", &[String, String, Int64], String, &strings::SUBSTR_INDEX),
    signature("STRING_TO_ARRAY", &[String, String, String], STRINGS, &strings::STRING_TO_ARRAY)
        .optional(1),
    signature("REGEXP_LIKE", &[String, String, String], Bool, &strings::REGEXP_LIKE).optional(1),
    signature("REGEXP_MATCH", &[String, String, String], STRINGS, &strings::REGEXP_MATCH)
        .optional(1),
    signature("REGEXP_COUNT", &[String, String, Int64, String], Int64, &strings::REGEXP_COUNT)
        .optional(2),
    signature("ENCODE", &[String, String], String, &strings::ENCODE),
    signature("ENCODE", &[Bytes, String], String, &strings::ENCODE),
    signature("DECODE", &[String, String], Bytes, &strings::DECODE),
    signature("DECODE", &[Bytes, String], Bytes, &strings::DECODE),
    signature("DIGEST", &[String, String], Bytes, &strings::DIGEST),
    signature("DIGEST", &[Bytes, String], Bytes, &strings::DIGEST),
    signature("SHA224", &[String], Bytes, &strings::SHA224),
    signature("SHA224", &[Bytes], Bytes, &strings::SHA224),
    signature("SHA384", &[String], Bytes, &strings::SHA384),
    signature("SHA384", &[Bytes], Bytes, &strings::SHA384),
    // Dates and times
    signature("MAKE_DATE", &[Int64, Int64, Int64], Date, &DATE),
    signature("MAKE_TIME", &[Int64, Int64, Int64], String, &time::MAKE_TIME),
    signature("NOW", &[], Timestamp, &CURRENT_TIMESTAMP),
    signature("CURRENT_TIME", &[], String, &time::CURRENT_TIME),
    signature("DATE_BIN", &[Interval, Any, Any], Timestamp, &time::DATE_BIN).optional(1),
    signature("TO_CHAR", &[Any, String, String], String, &time::TO_CHAR),
    signature("TO_LOCAL_TIME", &[Timestamp, String], Timestamp, &time::TO_LOCAL_TIME),
    signature("TO_DATE", &[Any, String], Date, &time::TO_DATE).optional(1).repeating(1),
    signature("TO_TIME", &[Any, String], String, &time::TO_TIME).optional(1).repeating(1),
    signature("TO_UNIXTIME", &[Any, String], Int64, &time::TO_UNIXTIME).optional(1).repeating(1),
    signature("TO_TIMESTAMP", &[Any, String], Timestamp, &time::TO_TIMESTAMP)
        .optional(1)
        .repeating(1),
    signature("TO_TIMESTAMP_SECONDS", &[Any, String], Timestamp, &time::TO_TIMESTAMP_SECONDS)
        .optional(1)
        .repeating(1),
    signature("TO_TIMESTAMP_MILLIS", &[Any, String], Timestamp, &time::TO_TIMESTAMP_MILLIS)
        .optional(1)
        .repeating(1),
    signature("TO_TIMESTAMP_MICROS", &[Any, String], Timestamp, &time::TO_TIMESTAMP_MICROS)
        .optional(1)
        .repeating(1),
    signature("TO_TIMESTAMP_NANOS", &[Any, String], Timestamp, &time::TO_TIMESTAMP_NANOS)
        .optional(1)
        .repeating(1),
    // Building arrays
    signature("RANGE", &[Int64, Int64, Int64], INTEGERS, &time::RANGE).optional(2),
    signature("RANGE", &[Timestamp, Timestamp, Interval], Array(&Timestamp), &time::RANGE),
    signature("RANGE", &[Date, Date, Interval], Array(&Date), &time::RANGE),
    signature("GENERATE_SERIES", &[Int64, Int64, Int64], INTEGERS, &time::GENERATE_SERIES)
        .optional(2),
    signature(
        "GENERATE_SERIES",
        &[Timestamp, Timestamp, Interval],
        Array(&Timestamp),
        &time::GENERATE_SERIES,
    ),
    signature("GENERATE_SERIES", &[Date, Date, Interval], Array(&Date), &time::GENERATE_SERIES),
    signature("MAKE_ARRAY", &[T], ARRAY, &arrays::MAKE_ARRAY).optional(1).repeating(1),
    signature("ARRAY_REPEAT", &[T, Int64], ARRAY, &arrays::ARRAY_REPEAT),
    signature("ARRAY_APPEND", &[ARRAY, T], ARRAY, &arrays::ARRAY_APPEND),
    signature("ARRAY_PREPEND", &[T, ARRAY], ARRAY, &arrays::ARRAY_PREPEND),
    signature("ARRAY_CAT", &[ARRAY], ARRAY, &arrays::ARRAY_CAT).repeating(1),
    signature("ARRAY_RESIZE", &[ARRAY, Int64, T], ARRAY, &arrays::ARRAY_RESIZE).optional(1),
    // Taking arrays apart
    signature("ARRAY_ELEMENT", &[ARRAY, Int64], T, &arrays::ARRAY_ELEMENT),
    signature("LIST_SLICE", &[ARRAY, Int64, Int64, Int64], ARRAY, &arrays::LIST_SLICE).optional(1),
    signature("ARRAY_POP_FRONT", &[ARRAY], ARRAY, &arrays::ARRAY_POP_FRONT),
    signature("ARRAY_POP_BACK", &[ARRAY], ARRAY, &arrays::ARRAY_POP_BACK),
    signature("ARRAY_COMPACT", &[ARRAY], ARRAY, &arrays::ARRAY_COMPACT),
    signature("ARRAY_ANY_VALUE", &[ARRAY], T, &arrays::ARRAY_ANY_VALUE),
    signature("LIST_MAX", &[ARRAY], T, &arrays::LIST_MAX),
    signature("ARRAY_SORT", &[ARRAY, String, String], ARRAY, &arrays::ARRAY_SORT).optional(2),
    signature("ARRAY_JOIN", &[ARRAY, String, String], String, &arrays::ARRAY_JOIN).optional(1),
    signature("EMPTY", &[ARRAY], Bool, &arrays::EMPTY),
    signature("CARDINALITY", &[ARRAY], Int64, &arrays::LIST_LENGTH),
    signature("LIST_LENGTH", &[ARRAY, Int64], Int64, &arrays::LIST_LENGTH).optional(1),
    signature("ARRAY_NDIMS", &[ARRAY], Int64, &arrays::ARRAY_NDIMS),
    signature("ARRAY_DIMS", &[ARRAY], INTEGERS, &arrays::ARRAY_DIMS),
    signature("FLATTEN", &[ARRAY], ARRAY, &arrays::ARRAY_CAT),
    // Searching in arrays
    signature("ARRAY_HAS", &[ARRAY, T], Bool, &sets::ARRAY_HAS),
    signature("ARRAY_HAS_ALL", &[ARRAY, ARRAY], Bool, &sets::ARRAY_HAS_ALL),
    signature("ARRAY_HAS_ANY", &[ARRAY, ARRAY], Bool, &sets::ARRAY_HAS_ANY),
    signature("ARRAY_POSITION", &[ARRAY, T, Int64], Int64, &sets::ARRAY_POSITION).optional(1),
    signature("ARRAY_POSITIONS", &[ARRAY, T], INTEGERS, &sets::ARRAY_POSITIONS),
    signature("ARRAY_REMOVE", &[ARRAY, T], ARRAY, &sets::ARRAY_REMOVE),
    signature("ARRAY_REMOVE_N", &[ARRAY, T, Int64], ARRAY, &sets::ARRAY_REMOVE_N),
    signature("ARRAY_REMOVE_ALL", &[ARRAY, T], ARRAY, &sets::ARRAY_REMOVE_ALL),
    signature("ARRAY_REPLACE", &[ARRAY, T, T], ARRAY, &sets::ARRAY_REPLACE),
    signature("ARRAY_REPLACE_N", &[ARRAY, T, T, Int64], ARRAY, &sets::ARRAY_REPLACE_N),
    signature("ARRAY_REPLACE_ALL", &[ARRAY, T, T], ARRAY, &sets::ARRAY_REPLACE_ALL),
    signature("ARRAY_DISTINCT", &[ARRAY], ARRAY, &sets::ARRAY_DISTINCT),
    signature("ARRAY_UNION", &[ARRAY, ARRAY], ARRAY, &sets::ARRAY_UNION),
    signature("ARRAY_INTERSECT", &[ARRAY, ARRAY], ARRAY, &sets::ARRAY_INTERSECT),
    signature("ARRAY_EXCEPT", &[ARRAY, ARRAY], ARRAY, &sets::ARRAY_EXCEPT),
    // Vectors
    signature("ARRAY_SUM", &[INTEGERS], Float64, &vectors::ARRAY_SUM),
    signature("ARRAY_SUM", &[VECTOR], Float64, &vectors::ARRAY_SUM),
    signature("ARRAY_AVG", &[VECTOR], Float64, &vectors::ARRAY_AVG),
    signature("ARRAY_PRODUCT", &[VECTOR], Float64, &vectors::ARRAY_PRODUCT),
    signature("ARRAY_SCALE", &[VECTOR, Float64], VECTOR, &vectors::ARRAY_SCALE),
    signature("ARRAY_NORMALIZE", &[VECTOR], VECTOR, &vectors::ARRAY_NORMALIZE),
    signature("ARRAY_ADD", &[VECTOR, VECTOR], VECTOR, &vectors::ARRAY_ADD),
    signature("ARRAY_SUBTRACT", &[VECTOR, VECTOR], VECTOR, &vectors::ARRAY_SUBTRACT),
    signature("ARRAY_DISTANCE", &[VECTOR, VECTOR], Float64, &vectors::ARRAY_DISTANCE),
    signature("INNER_PRODUCT", &[VECTOR, VECTOR], Float64, &vectors::INNER_PRODUCT),
];
