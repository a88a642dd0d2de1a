//! The functions that a short statement may call (Q11). A turn cannot end within a call, so these
//! do little work, and return no more than they get.

use scalar::Function;
use scalar::functions::casts::standard::{FIT_NUMERIC, FIT_TIMESTAMP, SHORT_CAST, USUAL_CAST};
use scalar::functions::casts::{CAST, READ};
use scalar::functions::numbers::{ABS, ROUND};
use scalar::functions::operators::{
    ADD, ARRAY, DIV, DIVIDE, FIELD, GREATEST, IS_NOT_DISTINCT, LEAST, MOD, MULTIPLY, NEGATE,
    NULLIF, STARTS_WITH, STRUCT, SUBTRACT,
};
use scalar::functions::sequences::{NEXT_VALUE, NEXTVAL};
use scalar::functions::strings::{GENERATE_UUID, LENGTH, LOWER, NEW_UUID, SUBSTR, UPPER};
use scalar::functions::time::calendar::{TIMESTAMP_ADD, TIMESTAMP_SUB};
use scalar::functions::time::conversions::{CURRENT_DATE, CURRENT_TIMESTAMP};

static CHEAP: [&[&Function]; 5] = [
    &[&ADD, &SUBTRACT, &MULTIPLY, &DIVIDE, &NEGATE, &DIV, &MOD, &ABS, &ROUND],
    &[
        &CAST,
        &SHORT_CAST,
        &USUAL_CAST,
        &READ,
        &FIT_NUMERIC,
        &FIT_TIMESTAMP,
        &ARRAY,
        &STRUCT,
        &FIELD,
    ],
    &[&IS_NOT_DISTINCT, &NULLIF, &GREATEST, &LEAST, &STARTS_WITH, &LENGTH, &LOWER, &UPPER, &SUBSTR],
    &[&CURRENT_TIMESTAMP, &CURRENT_DATE, &TIMESTAMP_ADD, &TIMESTAMP_SUB],
    &[&NEW_UUID, &GENERATE_UUID, &NEXT_VALUE, &NEXTVAL],
];

pub(super) fn is_cheap(function: &Function) -> bool {
    CHEAP.iter().any(|kind| kind.contains(&function))
}
