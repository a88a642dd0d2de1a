//! Date and time functions that DataFusion lacks.

use super::forms::{Form, STRING, form};
use scalar::functions::time::{calendar, conversions as body, formats, parsing};
use tables::Type;

const INT: Type = Type::Int64;
const DATE: Type = Type::Date;
const TIMESTAMP: Type = Type::Timestamp;

pub(super) const FORMS: &[Form] = &[
    form("unix_seconds", &[TIMESTAMP], INT, &body::UNIX_SECONDS),
    form("unix_millis", &[TIMESTAMP], INT, &body::UNIX_MILLIS),
    form("unix_micros", &[TIMESTAMP], INT, &body::UNIX_MICROS),
    form("timestamp_seconds", &[INT], TIMESTAMP, &body::TIMESTAMP_SECONDS),
    form("timestamp_millis", &[INT], TIMESTAMP, &body::TIMESTAMP_MILLIS),
    form("timestamp_micros", &[INT], TIMESTAMP, &body::TIMESTAMP_MICROS),
    form("unix_date", &[DATE], INT, &body::UNIX_DATE),
    form("date_from_unix_date", &[INT], DATE, &body::DATE_FROM_UNIX_DATE),
    form("date", &[INT, INT, INT], DATE, &body::DATE),
    form("date", &[TIMESTAMP, STRING], DATE, &body::DATE),
    form("timestamp", &[DATE, STRING], TIMESTAMP, &body::TIMESTAMP),
    form("timestamp", &[STRING, STRING], TIMESTAMP, &body::TIMESTAMP),
    form("$string_in", &[TIMESTAMP, STRING], STRING, &body::STRING),
    form("date_diff", &[DATE, DATE, STRING], INT, &calendar::DATE_DIFF),
    form("format_date", &[STRING, DATE], STRING, &formats::FORMAT_DATE),
    form("format_timestamp", &[STRING, TIMESTAMP], STRING, &formats::FORMAT_TIMESTAMP),
    form("format_timestamp", &[STRING, TIMESTAMP, STRING], STRING, &formats::FORMAT_TIMESTAMP),
    form("parse_date", &[STRING, STRING], DATE, &parsing::PARSE_DATE),
    form("parse_timestamp", &[STRING, STRING], TIMESTAMP, &parsing::PARSE_TIMESTAMP),
    form("parse_timestamp", &[STRING, STRING, STRING], TIMESTAMP, &parsing::PARSE_TIMESTAMP),
];
