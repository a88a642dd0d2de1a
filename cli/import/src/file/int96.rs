//! INT96, Parquet's old type for timestamps. The library's rows keep only its milliseconds, so it
//! is read as twelve bytes, which have the same encodings.

use chrono::{DateTime, TimeDelta, Utc};
use parquet::basic::Type as Physical;
use parquet::schema::types::Type as Schema;
use std::sync::Arc;

/// The Julian day of 1970-01-01.
const EPOCH_DAY: i64 = 2_440_588;

pub fn is_int96(schema: &Schema) -> bool {
    matches!(schema, Schema::PrimitiveType { physical_type: Physical::INT96, .. })
}

/// Returns a schema that has bytes in place of each INT96.
pub fn as_bytes(schema: &Schema) -> Schema {
    let mut changed = schema.clone();
    match &mut changed {
        Schema::GroupType { fields, .. } => {
            fields.iter_mut().for_each(|field| *field = Arc::new(as_bytes(field)));
        }
        Schema::PrimitiveType { physical_type, type_length, .. } if is_int96(schema) => {
            (*physical_type, *type_length) = (Physical::FIXED_LEN_BYTE_ARRAY, 12);
        }
        Schema::PrimitiveType { .. } => {}
    }
    changed
}

/// Decodes the nanoseconds since midnight, and the Julian day.
pub fn time(bytes: &[u8]) -> Option<DateTime<Utc>> {
    let (nanos, day) = bytes.split_first_chunk()?;
    let days = i64::from(i32::from_le_bytes(day.try_into().ok()?)) - EPOCH_DAY;
    let midnight = DateTime::from_timestamp(days * 86_400, 0)?;
    midnight.checked_add_signed(TimeDelta::nanoseconds(i64::from_le_bytes(*nanos)))
}
