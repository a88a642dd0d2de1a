//! The definition of a change stream.
//!
//! The [`Stream`] is an object, and serves readers. Each watched table also has a [`Watch`] in its
//! own definition. So writers follow a stream from the timestamp of that definition (F1).

use super::ObjectKind;
use super::Options;
use super::{Definition, Object, Objects};
use crate::error::{Error, Result};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use truetime::Timestamp;
use truetime::parse_nanoseconds;

const DAY: Duration = Duration::from_secs(86_400);
const RETENTION_DAYS: u32 = 7;
const RETENTION_DAYS_MAX: u32 = 30;
const CAPTURE: &str = "value_capture_type";
const RETENTION: &str = "retention_period";
/// The options that are true or false.
pub const SWITCHES: [&str; 5] = [
    "exclude_insert",
    "exclude_update",
    "exclude_delete",
    "exclude_ttl_deletes",
    "allow_txn_exclusion",
];

/// A change stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// Whether it is declared `FOR ALL`.
    pub is_for_all: bool,
    /// The ids of the tables after `FOR`, each with the ids of its columns if it names any.
    pub tables: Vec<(u32, Option<Vec<u32>>)>,
    /// The declared options.
    pub options: Options,
    /// The stream has all changes after this timestamp. `None` until its first commit.
    pub since: Option<Timestamp>,
    /// For each restore, the timestamps of its backup and of itself (F13).
    pub gaps: Vec<(Timestamp, Timestamp)>,
}

/// Which values a record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Capture {
    /// The old and new values of the assigned columns.
    OldAndNewValues,
    /// The new values of the assigned columns.
    NewValues,
    /// All new values.
    NewRow,
    /// All new values, and the old values of the assigned columns.
    NewRowAndOldValues,
}

/// What one stream records of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Watch {
    pub stream: u32,
    /// The ids of the columns. `None` means all, also later ones.
    pub columns: Option<Vec<u32>>,
    pub capture: Capture,
    /// The value of each of [`SWITCHES`].
    pub switches: [bool; SWITCHES.len()],
}

impl Capture {
    const ALL: [Capture; 4] = [
        Capture::OldAndNewValues,
        Capture::NewValues,
        Capture::NewRow,
        Capture::NewRowAndOldValues,
    ];

    /// The value of the option `value_capture_type`.
    pub fn name(self) -> &'static str {
        match self {
            Capture::OldAndNewValues => "OLD_AND_NEW_VALUES",
            Capture::NewValues => "NEW_VALUES",
            Capture::NewRow => "NEW_ROW",
            Capture::NewRowAndOldValues => "NEW_ROW_AND_OLD_VALUES",
        }
    }

    fn parse(text: &str) -> Option<Capture> {
        Capture::ALL.into_iter().find(|capture| capture.name() == text)
    }
}

fn period(text: &str) -> Option<Duration> {
    let period = Duration::from_nanos(parse_nanoseconds(text, None)?.try_into().ok()?);
    (DAY..=DAY * RETENTION_DAYS_MAX).contains(&period).then_some(period)
}

impl Stream {
    fn option(&self, name: &str) -> Option<&str> {
        self.options.iter().find(|(own, _)| own == name).map(|(_, value)| &value[..])
    }

    /// How long records are kept.
    pub fn retention(&self) -> Duration {
        self.option(RETENTION).and_then(period).unwrap_or(DAY * RETENTION_DAYS)
    }

    pub(crate) fn check_options(&self) -> Result<()> {
        for (name, value) in &self.options {
            let expected = match &name[..] {
                CAPTURE if Capture::parse(value).is_none() => {
                    Capture::ALL.map(Capture::name).join(", ")
                }
                RETENTION if period(value).is_none() => format!("1d to {RETENTION_DAYS_MAX}d"),
                "partition_mode" if value != "IMMUTABLE_KEY_RANGE" => {
                    return Err(Error::unsupported(format!(
                        "partition_mode {value} is not supported"
                    )));
                }
                CAPTURE | RETENTION | "partition_mode" => continue,
                _ if !SWITCHES.contains(&&name[..]) => {
                    let hint =
                        format!("options are {CAPTURE}, {RETENTION}, {}", SWITCHES.join(", "));
                    return Err(Error::syntax(format!("unknown option {name}")).with_hint(hint));
                }
                _ if value == "true" || value == "false" => continue,
                _ => "true or false".to_owned(),
            };
            let error = Error::schema(format!("invalid {name} `{value}`"));
            return Err(error.with_hint(format!("write {expected}")));
        }
        Ok(())
    }

    /// What the stream with this id records of a table.
    pub(crate) fn watch(&self, id: u32, table: &Definition) -> Option<Watch> {
        let named = self.tables.iter().find(|(own, _)| *own == table.id);
        let columns =
            named.map(|(_, columns)| columns.clone()).or(self.is_for_all.then_some(None))?;
        Some(Watch {
            stream: id,
            columns,
            capture: self
                .option(CAPTURE)
                .and_then(Capture::parse)
                .unwrap_or(Capture::OldAndNewValues),
            switches: SWITCHES.map(|name| self.option(name) == Some("true")),
        })
    }
}

impl Object {
    /// Returns the object, or a changed copy if it is a change stream.
    pub(crate) fn with_stream(&self, change: impl FnOnce(&mut Stream)) -> Object {
        let mut object = self.clone();
        if let ObjectKind::ChangeStream(stream) = &mut object.kind {
            change(stream);
        }
        object
    }
}

impl Objects {
    /// The objects of a copy, whose streams begin at `since`.
    pub(crate) fn with_empty_streams(&self, since: Option<Timestamp>) -> Objects {
        let empty = |stream: &mut Stream| (stream.since, stream.gaps) = (since, Vec::new());
        self.iter().map(|object| object.with_stream(empty)).collect()
    }

    /// The objects of a database that was saved at `saved`, and is restored at `now` (F13).
    pub(crate) fn with_gap(&self, saved: Timestamp, now: Timestamp) -> Objects {
        let add = |stream: &mut Stream| {
            if stream.gaps.last().is_none_or(|(last, _)| *last != saved) {
                stream.gaps.push((saved, now));
            }
        };
        self.iter().map(|object| object.with_stream(add)).collect()
    }
}

const READ: &str = "READ_";

/// The name of the table function that reads a stream.
pub fn function_of_stream(stream: &str) -> String {
    match stream.split_once('.') {
        Some((schema, name)) => format!("{schema}.{READ}{name}"),
        None => format!("{READ}{stream}"),
    }
}

/// The inverse of [`function_of_stream`].
pub fn stream_of_function(function: &str) -> Option<String> {
    let start = function.rfind('.').map_or(0, |dot| dot + 1);
    let (word, name) = function[start..].split_at_checked(READ.len())?;
    word.eq_ignore_ascii_case(READ).then(|| format!("{}{name}", &function[..start]))
}
