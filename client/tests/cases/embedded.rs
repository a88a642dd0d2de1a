//! The embedded route: sessions of a universe in this process.

use crate::Shared;
use crate::runner::answer::{Answer, Column, Failure, Format, Outcome};
use crate::runner::expected::PLAN;
use crate::runner::{Database, Lines, Result, Route};
use client::Universe;
use sql::{Error, Session, kind_name};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::runtime::Runtime;

pub struct Embedded(pub Shared);

impl Route for Embedded {
    fn name(&self) -> &'static str {
        "embedded"
    }

    fn create_database(&self) -> Result<Box<dyn Database + '_>> {
        let Shared { universe, runtime, .. } = &self.0;
        let database = runtime.block_on(universe.databases().create(&self.0.new_name(), &[]))?;
        Ok(Box::new(Case { sessions: BTreeMap::new(), database, _universe: None, runtime }))
    }

    fn create_universe(&self) -> Result<Box<dyn Database + '_>> {
        let runtime = &self.0.runtime;
        let universe = runtime.block_on(Universe::temporary())?;
        let database = universe.database();
        let _universe = Some(universe);
        Ok(Box::new(Case { sessions: BTreeMap::new(), database, _universe, runtime }))
    }
}

struct Case<'r> {
    sessions: BTreeMap<String, Session>,
    database: Arc<sql::Database>,
    _universe: Option<Universe>,
    runtime: &'r Runtime,
}

impl Database for Case<'_> {
    fn execute(&mut self, session: &str, sql: &str, format: Format) -> Result<Lines> {
        let session =
            self.sessions.entry(session.to_owned()).or_insert_with(|| self.database.session());
        Ok(self.runtime.block_on(async {
            let mut lines = execute(session, sql).await?.lines(format);
            if format.has_plan
                && let Answer::Rows { rows, .. } =
                    execute(session, &format!("EXPLAIN {sql}")).await?
            {
                lines.extend(rows.iter().map(|row| format!("{PLAN}{}", row[0])));
            }
            Ok(lines)
        }))
    }

    fn open_with_role(&mut self, session: &str, role: &str) -> Result<()> {
        let limited = self.runtime.block_on(self.database.as_role(role))?;
        self.sessions.insert(session.to_owned(), limited.session());
        Ok(())
    }
}

/// Runs a statement, and reads all its rows.
async fn execute(session: &mut Session, sql: &str) -> Outcome {
    let failure =
        |error: Error| Failure { code: format!("{:?}", error.kind()), text: error.render(sql) };
    let result = session.execute(sql).await.map_err(failure)?;
    if result.columns.is_empty() {
        return Ok(result.affected.map_or(Answer::Done, Answer::Changed));
    }
    let columns = result.columns.iter().enumerate().map(|(index, column)| Column {
        name: if result.is_named(index) { column.name.clone() } else { String::new() },
        type_name: kind_name(&column.data_type),
    });
    let columns = columns.collect();
    Ok(Answer::Rows { columns, rows: result.collect().await.map_err(failure)? })
}
