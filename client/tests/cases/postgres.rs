//! The route for PostgreSQL's dialect: a connection of its protocol, without a socket.

use crate::Shared;
use crate::runner::answer::Format;
use crate::runner::{Database, Lines, Result, Route};
use sql::postgres::{Connection, Start, Transcript};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

pub struct Postgres {
    pub shared: Shared,
    /// Whether statements take the extended protocol.
    pub is_extended: bool,
}

impl Route for Postgres {
    fn name(&self) -> &'static str {
        if self.is_extended { "extended queries" } else { "simple queries" }
    }

    fn is_postgres(&self) -> bool {
        true
    }

    fn create_database(&self) -> Result<Box<dyn Database + '_>> {
        let (name, main) = (self.shared.new_name(), self.shared.universe.database());
        let database = self.shared.runtime.block_on(async {
            let created = connect(&main)?.ask(&format!("CREATE DATABASE {name}"), "").await;
            assert!(created.error.is_none(), "{created:?}");
            main.databases().open(&name).await
        })?;
        Ok(Box::new(Case { connections: BTreeMap::new(), database, route: self }))
    }
}

fn connect(database: &Arc<sql::Database>) -> Result<Connection, sql::Error> {
    let settings = &[("TimeZone".to_owned(), "UTC".to_owned())];
    let start = Start { process_id: 1, user: "postgres", is_admin: true, settings };
    Connection::new(database.clone(), &start)
}

struct Case<'r> {
    connections: BTreeMap<String, Connection>,
    database: Arc<sql::Database>,
    route: &'r Postgres,
}

impl Database for Case<'_> {
    fn execute(&mut self, session: &str, sql: &str, _: Format) -> Result<Lines> {
        let connection = match self.connections.entry(session.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(connect(&self.database)?),
        };
        let runtime = &self.route.shared.runtime;
        Ok(Ok(lines(if self.route.is_extended {
            runtime.block_on(connection.ask_extended(&[sql]))
        } else {
            runtime.block_on(connection.ask(sql, ""))
        })))
    }
}

/// The answer, as the plain client of the end-to-end tests writes it.
fn lines(Transcript { names, types, rows, tags, error, .. }: Transcript) -> Vec<String> {
    if let Some(error) = error {
        return vec![format!("{} {}", error.severity, error.state.text())];
    }
    let columns = names.map(|names| {
        let columns = names.iter().zip(&types).map(|(name, oid)| format!("{name}:{oid}"));
        format!("columns {}", Vec::from_iter(columns).join("|"))
    });
    let rows = rows.iter().map(|row| {
        let values = row.iter().map(|value| value.as_deref().unwrap_or("NULL"));
        format!("row {}", Vec::from_iter(values).join("|"))
    });
    columns.into_iter().chain(rows).chain(tags).collect()
}
