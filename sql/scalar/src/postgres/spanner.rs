//! The functions that Cloud Spanner adds to the dialect. Most have the body of GoogleSQL's function.

use super::signature::{Row, aggregate, shared, sql};
use crate::aggregates::COUNT_DISTINCT;
use crate::functions::arrays::vectors::{
    APPROX_COSINE_DISTANCE, APPROX_DOT_PRODUCT, APPROX_EUCLIDEAN_DISTANCE, COSINE_DISTANCE,
    DOT_PRODUCT, EUCLIDEAN_DISTANCE,
};
use crate::functions::json::conversions::{
    BOOL_ARRAY, FLOAT32_ARRAY, FLOAT64_ARRAY, INT64_ARRAY, STRING_ARRAY,
};
use crate::functions::json::queries::JSON_QUERY_ARRAY;
use crate::functions::numbers::BIT_REVERSE;
use crate::functions::requests::SECURE_CONTEXT;
use crate::functions::strings::{FARM_FINGERPRINT, GENERATE_UUID, SOUNDEX, SPLIT_SUBSTR};

const VECTORS: &str = "float8[] float8[] > float8";
const VECTORS_AND_OPTIONS: &str = "float8[] float8[] jsonb? > float8";

#[rustfmt::skip]
pub(super) static ROWS: &[Row] = &[
    shared("spanner.bit_reverse", "int8 bool > int8", &BIT_REVERSE),
    shared("spanner.farm_fingerprint", "T > int8 for text bytea", &FARM_FINGERPRINT),
    shared("spanner.generate_uuid", "> text", &GENERATE_UUID),
    shared("spanner.secure_context", "text > text", &SECURE_CONTEXT),
    shared("spanner.soundex", "text > text", &SOUNDEX),
    shared("spanner.split_substr", "text text int8 int8? > text", &SPLIT_SUBSTR),

    aggregate("spanner.approx_count_distinct", "any > int8", &COUNT_DISTINCT),
    sql("pg.ilike", "text text > bool", "a1 ILIKE a2"),
    sql("pg.not_ilike", "text text > bool", "a1 NOT ILIKE a2"),

    shared("spanner.cosine_distance", VECTORS, &COSINE_DISTANCE),
    shared("spanner.dot_product", VECTORS, &DOT_PRODUCT),
    shared("spanner.euclidean_distance", VECTORS, &EUCLIDEAN_DISTANCE),
    shared("spanner.approx_cosine_distance", VECTORS_AND_OPTIONS, &APPROX_COSINE_DISTANCE),
    shared("spanner.approx_dot_product", VECTORS_AND_OPTIONS, &APPROX_DOT_PRODUCT),
    shared("spanner.approx_euclidean_distance", VECTORS_AND_OPTIONS, &APPROX_EUCLIDEAN_DISTANCE),

    shared("spanner.bool_array", "jsonb > bool[]", &BOOL_ARRAY),
    shared("spanner.float32_array", "jsonb > float4[]", &FLOAT32_ARRAY),
    shared("spanner.float64_array", "jsonb > float8[]", &FLOAT64_ARRAY),
    shared("spanner.int64_array", "jsonb > int8[]", &INT64_ARRAY),
    shared("spanner.string_array", "jsonb > text[]", &STRING_ARRAY),
    shared("spanner.jsonb_query_array", "jsonb > jsonb[]", &JSON_QUERY_ARRAY),

    // Cloud Spanner reads these texts as PostgreSQL reads an interval.
    sql("spanner.date", "timestamptz text > date", "(a1 AT TIME ZONE a2)::date"),
    sql("spanner.date_bin", "text timestamptz timestamptz > timestamptz", "date_bin(a1::interval, a2, a3)"),
    sql("spanner.timestamptz_add", "timestamptz text > timestamptz", "a1 + a2::interval"),
    sql("spanner.timestamptz_subtract", "timestamptz text > timestamptz", "a1 - a2::interval"),

    // PostgreSQL's internal names, which Cloud Spanner documents.
    sql("dexp", "float8 > float8", "exp(a1)"),
    sql("dlog1", "float8 > float8", "ln(a1)"),
    sql("dlog10", "float8 > float8", "log(a1)"),
    sql("dpow", "float8 float8 > float8", "power(a1, a2)"),
    sql("dsqrt", "float8 > float8", "sqrt(a1)"),
    sql("textcat", "text text > text", "a1 || a2"),
];
