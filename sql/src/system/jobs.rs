//! The jobs that adapt stored rows to a schema change, as `SHOW JOBS` lists them.

use super::Rows;
use super::intervals::int;
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::lease::Schema;
use tables::{Row, jobs};

pub(super) const TABLES: &[(&str, &str, Rows)] = &[(
    "JOBS",
    "JOB_TYPE, ELEMENT_NAME, ROWS_DONE INT64, START_TIME TIMESTAMP, ERROR_MESSAGE NULL",
    Rows::Stored(rows),
)];

/// Reads a database's job records.
fn rows<'a>(schema: &'a Arc<Schema>, _: &'a Catalog) -> BoxFuture<'a, Result<Vec<Row>>> {
    Box::pin(async move {
        let row = |job: jobs::Progress| {
            vec![
                job.kind.to_string().to_uppercase().into(),
                job.name.clone().into(),
                int(job.rows),
                job.began.into(),
                job.trouble().into(),
            ]
        };
        Ok(jobs::list(schema).await?.into_iter().map(row).collect())
    })
}
