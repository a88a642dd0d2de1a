//! Background work that adapts stored data to a new schema.

use crate::catalog::{Catalog, Table};
use crate::convert::{FromLive, Release, ToLive};
use crate::lease::Schema;
use crate::{Result, SqlError};
use std::sync::Arc;

pub use live::jobs::{Kind, Progress, Watcher};

/// Work that the schema requires on a table, an index, a column or a constraint.
#[derive(Clone, Debug)]
pub struct Job {
    /// The kind.
    pub kind: Kind,
    /// The table.
    pub table: Arc<Table>,
    /// The id of the index, column or constraint, or `None` for the table itself.
    pub element: Option<u32>,
}

impl ToLive for Job {
    type Live = live::jobs::Job;
    fn to_live(&self) -> Self::Live {
        live::jobs::Job { kind: self.kind, table: self.table.live().clone(), element: self.element }
    }
}

impl FromLive<live::jobs::Job> for Job {
    fn from_live(live::jobs::Job { kind, table, element }: live::jobs::Job) -> Job {
        Job { kind, table: table.release(), element }
    }
}

impl Job {
    /// Returns the job id, such as `fill_7` or `check_3_2`. A single number is an index, constraint
    /// or table id. Two numbers are a table id and a column id. These ids are never reused, so only
    /// a later check of the same column can get the same job id.
    pub fn id(&self) -> String {
        self.to_live().id()
    }

    /// The element's name: `t`, `t.column`, `t.constraint` or an index name.
    pub fn name(&self) -> String {
        self.to_live().name()
    }
}

/// Returns a database's current jobs, and any that failed within the last hour.
pub async fn list(schema: &Arc<Schema>) -> Result<Vec<Progress>, SqlError> {
    Ok(live::jobs::list(schema.live()).await?)
}

/// Returns the jobs that a catalog needs. Child tables are cleared before their parents.
pub fn needed(catalog: &Catalog) -> Vec<Job> {
    live::jobs::needed(catalog.live()).release()
}

/// Starts a worker in the background if there are jobs, and no other process uses the universe.
pub fn start(schema: &Arc<Schema>) {
    live::jobs::start(schema.live())
}
