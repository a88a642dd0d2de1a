//! The versions of the query optimizer. Meridian has one.

use super::Rows;
use super::activity::Activity;
use tables::{Prefix, Row, Value};

pub(super) const TABLES: &[(&str, &str, Rows)] = &[(
    "SUPPORTED_OPTIMIZER_VERSIONS",
    "VERSION INT64, RELEASE_DATE DATE NULL, IS_DEFAULT BOOL",
    Rows::Activity(versions),
)];

fn versions(_: &Activity, _: Prefix) -> Vec<Row> {
    vec![vec![Value::Int64(1), Value::Null, true.into()]]
}
