//! The route through the PostgreSQL port. With `POSTGRES_PORT`, the cases run at that port of
//! loopback, so a real PostgreSQL can confirm them.

use crate::runner::answer::Format;
use crate::runner::{Database, Lines, Result, Route};
use crate::support::emulator::PostgresEmulator;
use crate::wire::{Wire, query, sync, unnamed};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

pub struct Port {
    number: u16,
    is_extended: bool,
    /// The number of databases that were created.
    databases: AtomicU32,
    _emulator: Option<PostgresEmulator>,
}

impl Port {
    pub fn start(is_extended: bool) -> Port {
        let other = std::env::var("POSTGRES_PORT").ok().map(|port| port.parse().expect("a port"));
        let emulator = other.is_none().then(PostgresEmulator::start);
        let number = other.or(emulator.as_ref().map(|emulator| emulator.port)).expect("a port");
        Port { number, is_extended, databases: AtomicU32::new(0), _emulator: emulator }
    }
}

impl Route for Port {
    fn name(&self) -> &'static str {
        if self.is_extended { "port, extended queries" } else { "port, simple queries" }
    }

    fn is_postgres(&self) -> bool {
        true
    }

    fn create_database(&self) -> Result<Box<dyn Database + '_>> {
        let count = self.databases.fetch_add(1, Ordering::Relaxed);
        let name = format!("case{count}_{}", self.is_extended);
        Wire::connect(self.number, "postgres").rows(&format!("CREATE DATABASE {name}"));
        Ok(Box::new(Case { wires: BTreeMap::new(), name, port: self }))
    }
}

struct Case<'p> {
    wires: BTreeMap<String, Wire>,
    name: String,
    port: &'p Port,
}

impl Database for Case<'_> {
    fn execute(&mut self, session: &str, sql: &str, _: Format) -> Result<Lines> {
        let connect = || Wire::connect(self.port.number, &self.name);
        let wire = self.wires.entry(session.to_owned()).or_insert_with(connect);
        let mut lines = if self.port.is_extended {
            wire.ask(&[unnamed(sql), sync()])
        } else {
            wire.ask(&[query(sql)])
        };
        let is_hidden =
            |line: &str| ["ready ", "set ", "NOTICE "].iter().any(|start| line.starts_with(start));
        lines.retain(|line| line.len() > 1 && !is_hidden(line));
        // A server may describe and send rows before it finds an error.
        lines.drain(..lines.iter().position(|line| line.starts_with("ERROR ")).unwrap_or(0));
        Ok(Ok(lines))
    }
}
