//! What the console and the metrics read. Unlike queries of `SPANNER_SYS`, these calls do not appear
//! in the statistics themselves. They check no rights, except for [`Database::plan`].

use super::statements::{Recent, Totals};
use super::{locks, sizes};
use crate::execute::prepared::example_value;
use crate::query::Params;
use crate::{Database, Databases};
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::catalog::Catalog;
use tables::databases::Named;
use tables::{Field, Prefix, Row, Type, jobs};

/// A job, and an estimate of the rows in its table.
type SizedJob = (jobs::Progress, Option<u64>);

#[doc(hidden)]
impl Databases {
    /// All databases with their prefixes, `main` first.
    pub fn named(&self) -> BoxFuture<'_, Result<Vec<Named>>> {
        Box::pin(async { self.known.list().await })
    }

    /// The statements that this process has run.
    pub fn statement_totals(&self) -> Totals {
        self.engine.get().map(|engine| engine.activity.totals()).unwrap_or_default()
    }

    /// The statements that this process has run in the last hour, each with its database.
    pub fn recent_statements(&self) -> Vec<(Prefix, Recent)> {
        self.engine.get().map(|engine| engine.activity.recent()).unwrap_or_default()
    }
}

#[doc(hidden)]
impl Database {
    /// The current catalog, with the rights of this handle.
    pub fn limited_catalog(&self) -> BoxFuture<'_, Result<Arc<Catalog>>> {
        Box::pin(async {
            self.catalog().await; // picks up the tables that other clients have just created
            Ok(self.enter().await?.catalog().clone())
        })
    }

    /// The rows of `SPANNER_SYS.LOCKS`.
    pub fn locks(&self) -> BoxFuture<'_, Result<Vec<Row>>> {
        Box::pin(async { locks::locks(&self.schema, self.schema.enter().await?.catalog()).await })
    }

    /// The rows of `SPANNER_SYS.TABLE_SIZES_STATS_1HOUR`.
    pub fn sizes(&self) -> BoxFuture<'_, Result<Vec<Row>>> {
        Box::pin(async { sizes::rows(&self.schema, self.schema.enter().await?.catalog()).await })
    }

    /// The jobs, each with an estimate of the rows in its table.
    pub fn jobs(&self) -> BoxFuture<'_, Result<Vec<SizedJob>>> {
        Box::pin(async {
            let jobs = jobs::list(&self.schema).await?;
            let catalog = self.schema.last();
            let table =
                |job: &jobs::Progress| catalog.by_id(job.table).filter(|_| job.error.is_none());
            let samples = &self.engine.activity.samples;
            for table in Vec::from_iter(jobs.iter().filter_map(table)) {
                samples.recount(&self.schema, table, Duration::from_hours(1)).await;
            }
            let rows = |job: &jobs::Progress| samples.rows(catalog.prefix, table(job)?);
            Ok(jobs
                .into_iter()
                .map(|job| (rows(&job), job))
                .map(|(rows, job)| (job, rows))
                .collect())
        })
    }

    /// The rows of `EXPLAIN` for a statement. Its parameters get example values.
    pub fn plan<'a>(&'a self, sql: &'a str) -> BoxFuture<'a, Result<Vec<Row>>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            let inferred = self.infer_parameters(&parsed, &[]).await.into_iter();
            let fields: Vec<Field> =
                inferred.map(|(name, of)| Field::new(&name, of.unwrap_or(Type::Int64))).collect();
            let value = |field: &Field| (field.name.clone(), example_value(field.data_type));
            let params: Params = fields.iter().map(value).collect();
            let explained = parsed.typed(&fields, &params).explained()?.shown_as("EXPLAIN …");
            self.new_session().run_parsed(&explained, &params).await?.collect().await
        })
    }
}
