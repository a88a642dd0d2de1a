//! Changes the schema, and records when each change has taken effect.

use super::cast::{Cast, unexplained};
use super::fronts::{Stop, api, port, session};
use super::judge::model::{Part, Refusal};
use super::judge::records::SchemaChange;
use super::plan::{Front, Task};
use client::TimestampBound;
use sim::history::Violation;
use sql::catalog::Catalog;
use std::sync::Arc;
use std::time::Duration;

/// The end of a change whose client has not learned the result. A worker may still finish it.
const OPEN: u64 = u64::MAX;

impl Cast<'_> {
    pub async fn toggle(&self, task: &Task, part: Part, front: Front) -> Result<(), Violation> {
        let adds = match self.records.borrow().changes.iter().rfind(|change| change.part == part) {
            None => !self.plan.parts.contains(&part),
            Some(last) if *last.window.end() == OPEN => return Ok(()),
            Some(last) => last.adds != last.at.is_some(),
        };
        let (sql, process) = (part.sql(adds, self.plan.dialect), self.process(task.actor).await?);
        let began_us = self.now_us();
        let work = async {
            match front {
                Front::Api(_) => {
                    api::change_schema(&process.gateway, &process.database, &sql).await
                }
                Front::Port(manners) => {
                    Box::pin(port::change_schema(&process.database, &sql, manners)).await
                }
                _ => session::change_schema(&process.database, &sql).await,
            }
        };
        let result = self.survive(task, &process, self.excused(work)).await;
        self.trace(format_args!("task of {:?}: {sql}: {result:?}", task.actor));
        let (at, refusal, ended_us) = match result {
            Some(Ok(at)) => (Some(at), None, self.now_us()),
            Some(Err(stop @ (Stop::Wrong(_) | Stop::Refused([Refusal::UnknownName], _)))) => {
                return Err(unexplained(sql, &stop));
            }
            Some(Err(Stop::Refused(refusals, _))) => (None, Some(refusals), self.now_us()),
            Some(Err(stop)) if !self.plan.has_faults() => return Err(unexplained(sql, &stop)),
            Some(Err(_)) | None => (None, None, OPEN),
        };
        self.records.borrow_mut().changes.push(SchemaChange {
            part,
            adds,
            window: began_us..=ended_us,
            at,
            refusal,
        });
        Ok(())
    }

    /// Waits until the worker has finished the jobs of dead processes (J5).
    pub async fn await_jobs(&self) -> Result<(), Violation> {
        while !tables::jobs::needed(&*self.catalog(TimestampBound::Strong).await?).is_empty() {
            self.pause(Duration::from_secs(1)).await;
        }
        Ok(())
    }

    /// Finds the timestamps and the ends of the open changes in the old versions of the catalog.
    pub async fn settle_changes(&self) -> Result<(), Violation> {
        let mut changes = self.records.borrow().changes.clone();
        for change in changes.iter_mut().filter(|change| *change.window.end() == OPEN) {
            let began_us = *change.window.start();
            let mut catalog = self.catalog(TimestampBound::Strong).await?;
            let mut ended_us = None;
            while catalog.since.micros() >= began_us {
                let before = TimestampBound::ReadTimestamp(catalog.since.minus_micros(1));
                let earlier = self.catalog(before).await?;
                let [was, is] = [state(change.part, &earlier)?, state(change.part, &catalog)?];
                if was != is {
                    ended_us.get_or_insert(catalog.since.micros());
                }
                if was.is_proven != is.is_proven {
                    change.at = Some(catalog.since.micros());
                }
                catalog = earlier;
            }
            change.window = began_us..=ended_us.unwrap_or(began_us);
        }
        self.records.borrow_mut().changes = changes;
        Ok(())
    }

    async fn catalog(&self, bound: TimestampBound) -> Result<Arc<Catalog>, Violation> {
        let database = &self.database;
        self.persist("the catalog", async || {
            Ok(database.read_only(bound).await?.current_catalog().await?)
        })
        .await
    }
}

/// How far one version of the catalog has a part.
#[derive(Clone, Copy, PartialEq)]
struct State {
    is_listed: bool,
    is_proven: bool,
}

fn state(part: Part, catalog: &Catalog) -> Result<State, Violation> {
    let proven = catalog.proven().map_err(|error| unexplained("the catalog", &error.into()))?;
    Ok(State { is_listed: part.is_in(catalog), is_proven: part.is_in(&proven) })
}
