//! The functions with which tools ask about sequences, comments, sizes and privileges (G19, G39).

use super::session::name_parts;
use super::signature::{Row, asked, sql, strict};
use crate::{Datum, Request};

pub(super) static ROWS: &[Row] = &[
    // The binder replaces the name of a sequence by its id.
    asked("setval", "int8 int8 bool? > int8", Request::SetValue),
    asked("currval", "int8 > int8", Request::CurrentValue),
    asked("lastval", "> int8", Request::CurrentValue),
    asked("pg_sequence_last_value", "int8 bool? > int8", Request::LastValue),
    sql("obj_description", "oid name? > text", "col_description(a1, 0)"),
    // Databases and roles have no comments.
    sql("shobj_description", "oid name > text", "NULL::text"),
    sql(
        "col_description",
        "oid int4 > text",
        "(SELECT description FROM pg_catalog.pg_description WHERE objoid = a1 AND objsubid = a2)",
    ),
    sql(
        "pg_type_is_visible",
        "oid > bool",
        "a1 < 16384 OR (SELECT shown <> qualified FROM pg_catalog.pg_type WHERE oid = a1)",
    ),
    sql(
        "pg_index_column_has_property",
        "regclass int4 text > bool",
        "(SELECT CASE lower(a3) WHEN 'asc' THEN o & 1 = 0 WHEN 'desc' THEN o & 1 = 1 WHEN 'nulls_first' THEN o >= 2 \
         WHEN 'nulls_last' THEN o < 2 WHEN 'orderable' THEN o >= 0 END \
         FROM (SELECT indoption[a2 - 1]::int FROM pg_catalog.pg_index WHERE indexrelid = a1) i(o))",
    ),
    asked("estimated_size", "regclass bool bool > int8", Request::RelationSize),
    sql("pg_table_size pg_relation_size", "regclass > int8", "estimated_size(a1, true, false)"),
    sql("pg_indexes_size", "regclass > int8", "estimated_size(a1, false, true)"),
    sql("pg_total_relation_size", "regclass > int8", "estimated_size(a1, true, true)"),
    asked("pg_database_size", "name > int8", Request::DatabaseSize),
    sql(
        "pg_database_size",
        "oid > int8",
        "pg_database_size((SELECT datname FROM pg_catalog.pg_database WHERE oid = a1))",
    ),
    strict("pg_size_pretty", "int8 > text", |_, a| Ok(pretty_size(a[0].int()?).into())),
    sql("pg_size_pretty", "numeric > text", "pg_size_pretty(a1::int8)"),
    asked(
        "has_table_privilege has_sequence_privilege has_schema_privilege",
        "oid text > bool",
        Request::HasPrivilege,
    ),
    sql(
        "has_table_privilege has_sequence_privilege",
        "text text > bool",
        "has_table_privilege(a1::regclass::oid, a2)",
    ),
    sql(
        "has_schema_privilege",
        "text text > bool",
        "has_schema_privilege(quote_ident(a1)::regnamespace::oid, a2)",
    ),
    sql(
        "has_database_privilege",
        "text text > bool",
        "CASE WHEN a1 = current_database() THEN has_schema_privilege(0::oid, a2) ELSE current_setting('is_superuser')::bool END",
    ),
    sql(
        "has_database_privilege",
        "oid text > bool",
        "has_database_privilege((SELECT datname::text FROM pg_catalog.pg_database WHERE oid = a1), a2)",
    ),
    sql(
        "oidvectortypes",
        "oidvector > text",
        "array_to_string(ARRAY(SELECT format_type(t, NULL) FROM unnest(a1::oid[]) t), ', ')",
    ),
    strict("parse_ident", "text > text[]", |_, a| {
        Ok(Vec::from_iter(name_parts(a[0].text()?).into_iter().map(Datum::from)).into())
    }),
    strict("pg_options_to_table", "text[] > set option_name:text option_value:text", |_, a| {
        let pair = |text: &str| {
            let mut parts = text.splitn(2, '=');
            Datum::Struct([parts.next().into(), parts.next().into()].into())
        };
        let Datum::Array(options) = &a[0] else { return Ok(Datum::Null) };
        Ok(Vec::from_iter(options.iter().flat_map(Datum::text).map(pair)).into())
    }),
    sql(
        "pg_get_keywords",
        "> set word:text catcode:char barelabel:bool catdesc:text",
        "ARRAY(SELECT (word, catcode, catcode <> 'R', catdesc) FROM pg_catalog.pg_keywords)",
    ),
    sql(
        "pg_available_extensions",
        "> set name:name default_version:text comment:text",
        "ARRAY(SELECT (name, default_version, comment) FROM pg_catalog.pg_available_extensions)",
    ),
    sql(
        "acldefault",
        "char oid > text[]",
        "ARRAY[format('%1$I=%2$s/%1$I', pg_get_userbyid(a2), CASE a1 WHEN 'r' THEN 'arwdDxt' WHEN 's' THEN 'rwU' WHEN 'n' THEN 'UC' WHEN 'd' THEN 'CTc' ELSE 'U' END)]",
    ),
];

/// A size in the first unit in which it has less than 10,240.
fn pretty_size(bytes: i64) -> String {
    let units = ["bytes", "kB", "MB", "GB", "TB", "PB"];
    let count = |unit: usize| ((i128::from(bytes).abs() * 2) >> (10 * unit)).saturating_add(1) / 2;
    let unit = (0..units.len()).find(|unit| count(*unit) < 10_240).unwrap_or(units.len() - 1);
    format!("{} {}", count(unit) * i128::from(bytes.signum()), units[unit])
}
