//! The work that a definition demands, and the record of its progress.

use super::{Definition, Phase, Unknown};
use serde::{Deserialize, Serialize};
use std::fmt;
use truetime::Timestamp;

/// The kind of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Writes the entries of an index.
    Fill,
    /// Checks the values of a column.
    Check,
    /// Deletes the rows of a table, or the entries of an index.
    Clear,
    /// Computes the values of a new column.
    Compute,
    /// Checks the rows against a new constraint.
    Validate,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Fill => "fill",
            Kind::Check => "check",
            Kind::Clear => "clear",
            Kind::Compute => "compute",
            Kind::Validate => "validate",
        })
    }
}

/// Returns the kind and the element of each job that a table in use needs.
pub(crate) fn pending(table: &Definition) -> Vec<(Kind, u32)> {
    let mut jobs = Vec::from_iter((!table.old_keys.is_empty()).then_some((Kind::Clear, table.id)));
    for index in &table.indexes {
        match index.phase {
            Phase::Building => jobs.push((Kind::Fill, index.id)),
            Phase::Leaving => jobs.push((Kind::Clear, index.id)),
            Phase::Public => {}
        }
    }
    let unchecked = table.columns.iter().filter(|column| column.unchecked.is_some());
    jobs.extend(unchecked.map(|column| (Kind::Check, column.id)));
    let filling = table.columns.iter().filter(|column| column.filling);
    jobs.extend(filling.map(|column| (Kind::Compute, column.id)));
    let checks = table.checks.iter().map(|check| (check.phase, check.id));
    let keys = table.foreign_keys.iter().map(|key| (key.phase, key.id));
    let parents = table.parent_rule.map(|rule| (rule.phase, rule.id));
    let building = checks.chain(keys).chain(parents).filter(|(phase, _)| *phase == Phase::Building);
    jobs.extend(building.map(|(_, id)| (Kind::Validate, id)));
    jobs
}

/// A job record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The job's id, which is stored in the record's key.
    #[serde(skip)]
    pub id: String,
    /// The id of the job's table.
    #[serde(skip)]
    pub table: u32,
    /// The job kind.
    pub kind: Kind,
    /// The name of the table, index, column or constraint.
    pub name: String,
    /// The number of rows that the job has processed.
    pub rows: u64,
    /// When the job began.
    pub began: Timestamp,
    /// The worker that has claimed the job.
    pub worker: u64,
    /// The time when the claim expires. For a failed job, the time when the record is deleted.
    pub until: Timestamp,
    /// The key at which to resume, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
    /// Why the job did not succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Why the job cannot go on for now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// Fields written by newer programs.
    #[serde(flatten)]
    pub(crate) unknown: Unknown,
}

impl Progress {
    /// Why the job has failed, or waits.
    pub fn trouble(&self) -> Option<String> {
        self.error.clone().or_else(|| Some(format!("waits: {}", self.obstacle.as_ref()?)))
    }
}
