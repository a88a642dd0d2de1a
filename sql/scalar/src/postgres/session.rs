//! The functions that ask about the connection or the catalog. Those of the catalog are queries of
//! `pg_catalog`, whose tables have hidden columns with the definitions (G19).

use super::signature::{Row, asked, lax, sql, strict, varying};
use super::text;
use crate::Volatility::{Statement, Volatile};
use crate::functions::requests::SecureContext;
use crate::{Call, Datum, Function, Request};
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The version that clients see. A higher one makes tools ask for newer columns of the catalog.
pub const SERVER_VERSION: &str = concat!("15.0 (Meridian ", env!("CARGO_PKG_VERSION"), ")");

/// What functions know about the client of a statement.
pub trait Connection: Send + Sync + std::fmt::Debug {
    /// When the transaction began, in microseconds since 1970. The first call in a transaction
    /// passes the present time.
    fn transaction_start(&self, now: i64) -> i64;

    /// The name of the database.
    fn database(&self) -> String;

    /// The value of a setting, if the client has it.
    fn setting(&self, name: &str) -> Option<String>;

    /// What the client has attached to its request. Only the Cloud Spanner API has a place for it.
    fn secure_context(&self) -> Option<&SecureContext> {
        None
    }

    /// Returns `None` if the client does not use the PostgreSQL port.
    fn port(&self) -> Option<&dyn Port>;
}

/// What only a connection to the PostgreSQL port has.
pub trait Port {
    /// The number that identifies the connection.
    fn process_id(&self) -> i32;

    /// Changes a setting, and returns its new value. `None` is the default.
    ///
    /// # Errors
    /// The setting does not exist or cannot have this value.
    fn set(&self, name: &str, value: Option<&str>, is_local: bool) -> Result<String>;

    /// Delays the end of the statement.
    fn sleep(&self, seconds: f64);
}

/// Of the relations with one name, only the first in the path is visible.
const VISIBLE: &str = "(SELECT nspname = ANY (current_schemas(true)) AND NOT EXISTS (\
    SELECT FROM pg_catalog.pg_class o, pg_catalog.pg_namespace m WHERE o.relname = c.relname AND m.oid = o.relnamespace \
    AND array_position(current_schemas(true), m.nspname) < array_position(current_schemas(true), n.nspname)) \
    FROM pg_catalog.pg_class c, pg_catalog.pg_namespace n WHERE c.oid = a1 AND n.oid = relnamespace)";

pub(super) static ROWS: &[Row] = &[
    strict("version", "> text", |_, _| Ok(format!("PostgreSQL {SERVER_VERSION}").into())),
    varying("current_database current_catalog", "> name", Statement, |c, _| {
        Ok(connection(c)?.database().into())
    }),
    varying("pg_backend_pid", "> int4", Statement, |c, _| {
        Ok(i64::from(port(c)?.process_id()).into())
    }),
    asked("pg_blocking_pids", "int4 > int4[]", Request::Blockers),
    sql("pg_isolation_test_session_is_blocked", "int4 int4[] > bool", "pg_blocking_pids(a1) && a2"),
    asked("pg_cancel_backend", "int4 > bool", Request::EndSession { disconnects: false }),
    asked("pg_terminate_backend", "int4 > bool", Request::EndSession { disconnects: true }),
    sql(
        "current_user current_role user",
        "> name",
        "coalesce(nullif(current_setting('role'), 'none')::name, session_user)",
    ),
    sql("session_user", "> name", "current_setting('session_authorization')::name"),
    varying("pg_has_role", "name text > bool", Statement, has_role),
    sql("current_schema", "> name", "(current_schemas(false))[1]"),
    sql(
        "current_schemas",
        "bool > name[]",
        "ARRAY(SELECT nspname FROM pg_catalog.pg_namespace WHERE a1 AND nspname = 'pg_temp' \
        AND current_setting('search_path') !~ '(^|,)[ \"]*pg_temp[ \"]*(,|$)') || CASE WHEN a1 THEN '{pg_catalog}'::name[] END || ARRAY(\
        SELECT nspname FROM unnest(string_to_array(current_setting('search_path'), ',')) WITH ORDINALITY p(name, n), \
        pg_catalog.pg_namespace WHERE nspname = CASE btrim(p.name, ' \"') WHEN '$user' THEN current_user::text ELSE btrim(p.name, ' \"') END ORDER BY p.n)",
    ),
    varying("current_setting", "text bool? > text", Statement, current_setting),
    varying("set_config", "text text bool > text", Volatile, |c, a| {
        Ok(port(c)?.set(a[0].text()?, a[1].text().ok(), a[2].is_true())?.into())
    }),
    varying("pg_sleep", "float8 > void", Volatile, |c, a| {
        port(c)?.sleep(a[0].float().unwrap_or(0.0));
        Ok("".into())
    }),
    lax("format_type", "oid int4 > text", |_, a| {
        Ok(a[0].int().ok().map(|oid| text::type_name(oid, a[1].int().ok())).into())
    }),
    strict("pg_encoding_to_char", "int4 > name", |_, a| {
        Ok(if a[0].int()? == 6 { "UTF8" } else { "" }.into())
    }),
    sql(
        "pg_char_to_encoding",
        "name > int4",
        "CASE WHEN upper(a1) IN ('UTF8', 'UTF-8') THEN 6 ELSE -1 END",
    ),
    sql("getdatabaseencoding pg_client_encoding", "> name", "'UTF8'::name"),
    sql("pg_is_in_recovery", "> bool", "false"),
    sql(
        "pg_my_temp_schema",
        "> oid",
        "coalesce((SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = 'pg_temp'), 0::oid)",
    ),
    sql("pg_is_other_temp_schema pg_relation_is_publishable", "oid > bool", "a1 IS NULL"),
    sql("pg_table_is_visible", "oid > bool", VISIBLE),
    sql(
        "pg_function_is_visible pg_collation_is_visible pg_opclass_is_visible pg_statistics_obj_is_visible",
        "oid > bool",
        "a1 < 16384",
    ),
    sql(
        "pg_get_userbyid",
        "oid > name",
        "(SELECT rolname FROM pg_catalog.pg_roles WHERE oid = a1)",
    ),
    sql("pg_get_expr", "text oid > text", "a1"),
    sql(
        "pg_get_expr",
        "text oid bool > text",
        "CASE WHEN a3 THEN coalesce((SELECT pretty FROM pg_catalog.pg_attrdef WHERE adrelid = a2 AND adbin = a1 LIMIT 1), \
         (SELECT pretty_predicate FROM pg_catalog.pg_index WHERE indrelid = a2 AND indpred = a1 LIMIT 1), a1) ELSE a1 END",
    ),
    sql("pg_get_indexdef", "oid > text", "pg_get_indexdef(a1, 0, false)"),
    sql(
        "pg_get_indexdef",
        "oid int4 bool > text",
        "(SELECT CASE WHEN a2 > 0 THEN columns[a2] WHEN a3 THEN pretty ELSE definition END FROM pg_catalog.pg_index WHERE indexrelid = a1)",
    ),
    sql("pg_get_constraintdef", "oid > text", "pg_get_constraintdef(a1, false)"),
    sql(
        "pg_get_constraintdef",
        "oid bool > text",
        "(SELECT CASE WHEN a2 THEN pretty ELSE definition END FROM pg_catalog.pg_constraint WHERE oid = a1)",
    ),
    sql(
        "pg_get_viewdef",
        "oid bool? > text",
        "(SELECT definition FROM pg_catalog.pg_class WHERE oid = a1)",
    ),
    sql("pg_get_viewdef", "text bool? > text", "pg_get_viewdef(a1::regclass::oid)"),
    sql(
        "pg_get_serial_sequence",
        "text text > text",
        "(SELECT c.qualified FROM pg_catalog.pg_depend d, pg_catalog.pg_attribute t, \
        pg_catalog.pg_class c WHERE t.attrelid = a1::regclass AND t.attname = a2 AND d.refobjid = t.attrelid AND d.refobjsubid = t.attnum AND c.oid = d.objid AND c.relkind = 'S' LIMIT 1)",
    ),
    sql(
        "to_regclass",
        "text > regclass",
        "(SELECT oid::regclass FROM pg_catalog.pg_class WHERE relname = unqualified_name(a1) \
        AND (normalized_name(a1) IN (qualified, quote_ident(current_database()) || '.' || qualified) \
        OR quote_ident(relname) = normalized_name(a1) AND pg_table_is_visible(oid)) LIMIT 1)",
    ),
    sql(
        "to_regnamespace",
        "text > regnamespace",
        "(SELECT oid::regnamespace FROM pg_catalog.pg_namespace WHERE quote_ident(nspname) = normalized_name(a1))",
    ),
    sql(
        "to_regtype",
        "text > regtype",
        "(SELECT oid::regtype FROM pg_catalog.pg_type WHERE lower(replace(a1, '\"', '')) IN (typname, 'pg_catalog.' || typname, format_type(oid, NULL)) AND oid < 16384 \
         OR normalized_name(a1) IN (qualified, shown, typnamespace::regnamespace || '.' || quote_ident(typname)) OR (lower(a1), typname::text) IN (('int', 'int4'), ('decimal', 'numeric'), ('float', 'float8')) LIMIT 1)",
    ),
    strict("unqualified_name", "text > text", |_, a| Ok(name_parts(a[0].text()?).pop().into())),
    strict("normalized_name", "text > text", |_, a| {
        Ok(Vec::from_iter(
            name_parts(a[0].text()?).iter().map(|part| super::strings::quote_ident(part)),
        )
        .join(".")
        .into())
    }),
    // Meridian has no triggers, functions, partitions or extended statistics.
    sql("pg_get_triggerdef pg_get_ruledef", "oid bool? > text", "NULL::text"),
    sql(
        "pg_get_partkeydef pg_get_statisticsobjdef_columns pg_get_function_arguments pg_get_function_result pg_get_function_identity_arguments pg_get_functiondef pg_get_statisticsobjdef pg_tablespace_location",
        "oid > text",
        "NULL::text",
    ),
    strict("pg_partition_ancestors", "regclass > set relid:regclass", |_, _| {
        Ok(Vec::<Datum>::new().into())
    }),
];

/// Fails if the first argument is NULL, although the second, which is the name of a relation, is not.
pub static FOUND: Function = Function::new("FOUND", |_, values| match values {
    [Datum::Null, Datum::String(name)] => {
        Err(SqlState::UndefinedTable.error(format!("relation \"{name}\" does not exist")))
    }
    _ => Ok(values[0].clone()),
})
.taking_null();

/// The number of rows in `LIMIT` or, if the second argument is true, in `OFFSET`. It may be NULL.
pub static ROW_COUNT: Function =
    Function::new("ROW_COUNT", |_, values| match (&values[0], values[1].is_true()) {
        (Datum::Null, is_offset) => Ok(Datum::Int64(if is_offset { 0 } else { i64::MAX })),
        (Datum::Int64(..0), false) => {
            Err(SqlState::InvalidRowCountInLimit.error("LIMIT must not be negative"))
        }
        (Datum::Int64(..0), true) => {
            Err(SqlState::InvalidRowCountInOffset.error("OFFSET must not be negative"))
        }
        (count, _) => Ok(count.clone()),
    })
    .taking_null();

/// The parts of a dotted name in a text. Those without quotes are folded.
pub fn name_parts(text: &str) -> Vec<String> {
    let part =
        |part: &str| match part.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            Some(quoted) => quoted.replace("\"\"", "\""),
            None => part.trim().to_ascii_lowercase(),
        };
    let mut is_quoted = false;
    text.split(|char| {
        is_quoted ^= char == '"';
        char == '.' && !is_quoted
    })
    .map(part)
    .collect()
}

fn connection<'c>(call: &Call<'c>) -> Result<&'c dyn Connection> {
    call.context.connection.ok_or_else(needs_port)
}

fn port<'c>(call: &Call<'c>) -> Result<&'c dyn Port> {
    connection(call)?.port().ok_or_else(needs_port)
}

fn needs_port() -> Error {
    Error::unsupported("this function needs a connection to the PostgreSQL port")
}

/// `CURRENT_USER` in GoogleSQL.
pub static CURRENT_USER: Function = Function::new("CURRENT_USER", |call, _| {
    let client = connection(call)?;
    let role = client.setting("role").filter(|role| role != "none");
    Ok(role.or_else(|| client.setting("session_authorization")).into())
})
.with_volatility(Statement);

/// An administrator has every role, and no one else has one of PostgreSQL's own.
fn has_role(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let Ok(role) = values[0].text() else { return Ok(Datum::Null) };
    let client = connection(call)?;
    let is = |setting, value| client.setting(setting).is_some_and(|found| found == value);
    let has = is("is_superuser", "on") || is("role", role) || is("session_authorization", role);
    if has || role.starts_with("pg_") {
        return Ok(has.into());
    }
    Err(Error::unsupported("pg_has_role is not supported for this role"))
}

/// The error for a setting that does not exist.
pub fn unknown_setting(name: &str) -> Error {
    SqlState::UndefinedObject.error(format!("unrecognized configuration parameter \"{name}\""))
}

fn current_setting(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let Ok(name) = values[0].text() else { return Ok(Datum::Null) };
    if call.context.connection.is_none() && name == "search_path" {
        return Ok("public".into());
    }
    let found = connection(call)?.setting(name);
    if found.is_none() {
        port(call)?;
        if !values.get(1).is_some_and(Datum::is_true) {
            return Err(unknown_setting(name));
        }
    }
    Ok(found.into())
}
