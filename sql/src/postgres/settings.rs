//! The settings of a connection. A setting that would change results is obeyed or refused.

use crate::execute::isolation::Level;
use crate::parser::session::staleness;
use crate::query::postgres::Scope;
use language::postgres::Options;
use scalar::Zone;
use scalar::postgres::session::{SERVER_VERSION, name_parts, unknown_setting};
use scalar::postgres::text::Spelling;
use scalar::postgres::text::read_bool;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::postgres::SqlState;
use txn::client::TimestampBound;

/// The most settings of a connection, and the most bytes of a value.
const SETTINGS_MAX: usize = 1_000;
const VALUE_BYTES_MAX: usize = 64 << 10;

/// A look for deadlocks asks all servers, so a lower `deadlock_timeout` counts as this.
const LOOKS_APART: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
pub(super) enum Kind {
    /// It cannot be set.
    Fixed,
    /// Any text.
    Free,
    Bool,
    /// An integer from 1 to this one.
    Count(u16),
    Duration,
    Zone,
    Staleness,
    /// Spellings without blanks and signs, each with the value that it stands for.
    Choice(&'static [(&'static str, &'static str)]),
}

const ON: Kind = Kind::Choice(&[("on", "on"), ("true", "on")]);
const LEVELS: Kind = Kind::Choice(&[
    ("serializable", "serializable"),
    ("repeatableread", "repeatable read"),
    ("readcommitted", "read committed"),
    ("readuncommitted", "read committed"),
]);

/// The settings that a client is told about whenever they change.
pub(super) const REPORTED: usize = 13;
pub(super) const KNOWN: &[(&str, &str, Kind)] = &[
    ("application_name", "", Kind::Free),
    (
        "client_encoding",
        "UTF8",
        Kind::Choice(&[("utf8", "UTF8"), ("unicode", "UTF8"), ("sqlascii", "SQL_ASCII")]),
    ),
    (
        "DateStyle",
        "ISO, MDY",
        Kind::Choice(&[
            ("iso", "ISO, MDY"),
            ("isomdy", "ISO, MDY"),
            ("mdy", "ISO, MDY"),
            ("isous", "ISO, MDY"),
        ]),
    ),
    ("default_transaction_read_only", "off", Kind::Bool),
    ("in_hot_standby", "off", Kind::Fixed),
    ("integer_datetimes", "on", Kind::Fixed),
    (
        "IntervalStyle",
        "postgres",
        Kind::Choice(&[("postgres", "postgres"), ("iso8601", "iso_8601")]),
    ),
    ("is_superuser", "off", Kind::Fixed),
    ("server_encoding", "UTF8", Kind::Fixed),
    ("server_version", SERVER_VERSION, Kind::Fixed),
    ("session_authorization", "", Kind::Fixed),
    ("standard_conforming_strings", "on", ON),
    ("TimeZone", "UTC", Kind::Zone),
    ("bytea_output", "hex", Kind::Choice(&[("hex", "hex"), ("escape", "escape")])),
    ("check_function_bodies", "on", Kind::Bool),
    ("client_min_messages", "notice", Kind::Free),
    ("deadlock_timeout", "1s", Kind::Duration),
    ("default_table_access_method", "heap", Kind::Free),
    ("default_tablespace", "", Kind::Free),
    ("default_transaction_deferrable", "off", Kind::Bool),
    (ISOLATION, "serializable", LEVELS),
    ("default_with_oids", "off", Kind::Choice(&[("off", "off"), ("false", "off")])),
    ("enable_bitmapscan", "on", Kind::Bool),
    ("enable_hashagg", "on", Kind::Bool),
    ("enable_hashjoin", "on", Kind::Bool),
    ("enable_indexonlyscan", "on", Kind::Bool),
    ("enable_indexscan", "on", Kind::Bool),
    ("enable_material", "on", Kind::Bool),
    ("enable_mergejoin", "on", Kind::Bool),
    ("enable_nestloop", "on", Kind::Bool),
    ("enable_seqscan", "on", Kind::Bool),
    ("enable_sort", "on", Kind::Bool),
    ("escape_string_warning", "on", Kind::Bool),
    ("extra_float_digits", "1", Kind::Free),
    ("hnsw.ef_search", "40", Kind::Count(1_000)),
    ("idle_in_transaction_session_timeout", "0", Kind::Duration),
    ("ivfflat.probes", "1", Kind::Count(32_768)),
    ("jit", "off", Kind::Bool),
    ("lc_collate", "C", Kind::Fixed),
    ("lc_ctype", "C", Kind::Fixed),
    ("lock_timeout", "0", Kind::Duration),
    ("maintenance_work_mem", "64MB", Kind::Free),
    ("max_identifier_length", "63", Kind::Fixed),
    ("max_index_keys", "16", Kind::Fixed),
    ("max_parallel_maintenance_workers", "2", Kind::Free),
    ("max_parallel_workers_per_gather", "2", Kind::Free),
    ("plan_cache_mode", "auto", Kind::Free),
    ("role", NO_ROLE, Kind::Fixed),
    ("row_security", "on", Kind::Bool),
    ("search_path", "\"$user\", public", Kind::Free),
    ("server_version_num", "150000", Kind::Fixed),
    (
        "spanner.autocommit_dml_mode",
        "transactional",
        Kind::Choice(&[
            ("transactional", "transactional"),
            ("partitionednonatomic", "partitioned_non_atomic"),
        ]),
    ),
    ("spanner.read_only_staleness", "strong", Kind::Staleness),
    ("statement_timeout", "0", Kind::Duration),
    ("synchronize_seqscans", "on", Kind::Bool),
    ("synchronous_commit", "on", Kind::Free),
    ("transaction_isolation", "serializable", Kind::Fixed),
    ("transaction_read_only", "off", Kind::Fixed),
    ("transaction_timeout", "0", Kind::Choice(&[("0", "0")])),
    ("work_mem", "4MB", Kind::Free),
    ("xmloption", "content", Kind::Free),
];

pub(super) const NO_ROLE: &str = "none";

pub(super) const ISOLATION: &str = "default_transaction_isolation";

/// The milliseconds of each unit of time.
const UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];

/// The values of all settings, and what they mean.
#[derive(Clone, Debug)]
pub(super) struct Values {
    /// Those that differ from [`KNOWN`], by their names in lower case.
    changed: BTreeMap<String, String>,
    pub scope: Arc<Scope>,
    /// The same at READ COMMITTED.
    pub committed_scope: Arc<Scope>,
    pub lock_timeout: Option<Duration>,
    pub deadlock_timeout: Duration,
    pub timeout: Option<Duration>,
    pub idle_in_transaction: Option<Duration>,
    pub staleness: TimestampBound,
    pub is_read_only: bool,
    pub level: Level,
    pub is_partitioned: bool,
}

fn known(name: &str) -> Option<&'static (&'static str, &'static str, Kind)> {
    KNOWN.iter().find(|(known, ..)| known.eq_ignore_ascii_case(name))
}

/// The name of a setting as `SHOW` prints it.
pub(super) fn spelled(name: &str) -> &str {
    known(name).map_or(name, |(known, ..)| known)
}

pub(super) fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Checks a new value, and returns it as `SHOW` prints it.
pub(super) fn checked(name: &str, value: &str) -> Result<String> {
    let kind = known(name).map(|(.., kind)| *kind).or(name.contains('.').then_some(Kind::Free));
    let found = match kind.ok_or_else(|| unknown_setting(name))? {
        Kind::Fixed => {
            return Err(SqlState::CantChangeRuntimeParameter
                .error(format!("parameter \"{name}\" cannot be changed")));
        }
        _ if value.len() > VALUE_BYTES_MAX => {
            return Err(SqlState::ProgramLimitExceeded.error("the value of a setting is too long"));
        }
        Kind::Free => Some(value.to_owned()),
        Kind::Bool => read_bool(value).map(|is_on| on_or_off(is_on).to_owned()),
        Kind::Count(most) => value
            .trim()
            .parse()
            .ok()
            .filter(|count| (1..=most).contains(count))
            .map(|count: u16| count.to_string()),
        Kind::Duration => milliseconds(value).map(|total| {
            let unit = UNITS.iter().find(|(_, size)| total > 0 && total % size == 0);
            unit.map_or("0".to_owned(), |(unit, size)| format!("{}{unit}", total / size))
        }),
        Kind::Zone => Zone::of_setting(&zone_name(value)).map(|zone| zone.name().to_owned()),
        Kind::Staleness => Some(staleness(value).map(|_| value.to_owned())?),
        Kind::Choice(all) => {
            let bare = String::from_iter(
                value.to_ascii_lowercase().chars().filter(char::is_ascii_alphanumeric),
            );
            all.iter().find(|(spelling, _)| *spelling == bare).map(|(_, meant)| (*meant).to_owned())
        }
    };
    found.ok_or_else(|| {
        SqlState::InvalidParameterValue.error(format!(
            "invalid or unsupported value for parameter \"{}\": \"{value}\"",
            spelled(name)
        ))
    })
}

/// Checks a change of a database's setting. `None` removes it.
pub(crate) fn stored_setting(name: &str, value: Option<&str>) -> Result<Option<String>> {
    let default = known(name).map_or("", |(_, default, _)| default);
    Ok(value.is_some().then_some(checked(name, value.unwrap_or(default))?))
}

/// Checks the name of an isolation level, such as `read-committed`.
///
/// # Errors
/// With the names, if it is none of them.
pub fn isolation_level(text: &str) -> Result<String, String> {
    checked(ISOLATION, text)
        .map_err(|_| "expected read-committed, repeatable-read or serializable".to_owned())
}

fn milliseconds(text: &str) -> Option<u64> {
    let (number, unit) =
        text.trim().split_at(text.trim().find(char::is_alphabetic).unwrap_or(text.trim().len()));
    let size = if unit.is_empty() { 1 } else { UNITS.iter().find(|(known, _)| *known == unit)?.1 };
    let total = (number.trim().parse::<f64>().ok()? * size as f64).round();
    (0.0..=f64::from(i32::MAX)).contains(&total).then_some(total as u64)
}

/// A number of hours or an interval counts east of Greenwich, unlike the offset in a name.
fn zone_name(value: &str) -> String {
    use scalar::postgres::time::{SECOND, intervals};
    let interval = value
        .strip_prefix("INTERVAL '")
        .and_then(|rest| intervals::read(rest.trim_end_matches('\''), SECOND).ok());
    let hours = value
        .parse::<f64>()
        .ok()
        .filter(|hours| hours.abs() < 168.0)
        .map(|hours| (hours * 60.0) as i64);
    let Some(minutes) = interval.map(|span| span.micros() / SECOND / 60).or(hours) else {
        return value.to_owned();
    };
    let (hours, rest) = (minutes.abs() / 60, minutes.abs() % 60);
    let size = if rest == 0 { format!("{hours:02}") } else { format!("{hours:02}:{rest:02}") };
    if minutes < 0 { format!("<-{size}>+{size}") } else { format!("<+{size}>-{size}") }
}

impl Values {
    /// Takes values that need no check.
    pub fn new(changed: BTreeMap<String, String>) -> Result<Values> {
        if changed.len() > SETTINGS_MAX {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("a connection can have {SETTINGS_MAX} settings")));
        }
        let get = |name: &str| {
            changed
                .get(name)
                .map(String::as_str)
                .or(known(name).map(|(_, value, _)| *value))
                .unwrap_or_default()
        };
        let limit = |name: &str| {
            milliseconds(get(name)).filter(|total| *total > 0).map(Duration::from_millis)
        };
        let user = Some(get("role"))
            .filter(|role| *role != NO_ROLE)
            .unwrap_or(get("session_authorization"));
        let schemas = get("search_path")
            .split(',')
            .flat_map(name_parts)
            .map(|schema| if schema == "$user" { user.to_owned() } else { schema })
            .filter(|schema| !schema.is_empty());
        let options =
            Options { search_path: schemas.collect(), is_of_port: true, ..Options::default() };
        let mut zone = Zone::of_setting(get("timezone"));
        let spelling = Spelling {
            has_iso_intervals: get("intervalstyle") == "iso_8601",
            escapes_bytes: get("bytea_output") == "escape",
        };
        zone.iter_mut().for_each(|zone| zone.spelling = spelling);
        let scope = |options| Arc::new(Scope { options, zone: zone.clone() });
        Ok(Values {
            committed_scope: scope(Options { is_read_committed: true, ..options.clone() }),
            scope: scope(options),
            lock_timeout: limit("lock_timeout"),
            deadlock_timeout: limit("deadlock_timeout").unwrap_or_default().max(LOOKS_APART),
            timeout: limit("statement_timeout"),
            idle_in_transaction: limit("idle_in_transaction_session_timeout"),
            staleness: staleness(get("spanner.read_only_staleness"))?,
            is_read_only: get("default_transaction_read_only") == "on"
                || read_bool(get("spanner.readonly")) == Some(true),
            level: [Level::ReadCommitted, Level::RepeatableRead]
                .into_iter()
                .find(|level| level.name() == get(ISOLATION))
                .unwrap_or(Level::Serializable),
            is_partitioned: get("spanner.autocommit_dml_mode") != "transactional",
            changed,
        })
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.changed
            .get(&name.to_ascii_lowercase())
            .map(String::as_str)
            .or(known(name).map(|(_, value, _)| *value))
    }

    /// Returns these values with one that needs no check.
    pub fn with(&self, name: &str, value: &str) -> Result<Arc<Values>> {
        let mut changed = self.changed.clone();
        changed.insert(name.to_ascii_lowercase(), value.to_owned());
        Values::new(changed).map(Arc::new)
    }
}
