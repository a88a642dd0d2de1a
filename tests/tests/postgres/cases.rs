//! The cases in `tests/postgres` have PostgreSQL's answers, in both protocols.
//!
//! A case is a statement, a line `----`, and its answer. An empty line ends it. With
//! `POSTGRES_PORT`, the cases run at that port of loopback, so a real PostgreSQL can confirm them.

use crate::Emulator;
use crate::support::repository;
use crate::wire::{Wire, query, sync, unnamed};
use std::fs;

fn differences(port: u16, is_extended: bool) -> Vec<String> {
    let (mut found, mut count) = (Vec::new(), 0);
    for file in fs::read_dir(repository().join("tests/postgres")).expect("a folder") {
        let path = file.expect("a file").path();
        let database = format!("{}_{is_extended}", path.file_stem().expect("a name").display());
        Wire::connect(port, "postgres").rows(&format!("CREATE DATABASE {database}"));
        let mut wire = Wire::connect(port, &database);
        for (sql, expected) in fs::read_to_string(&path)
            .expect("text")
            .split("\n\n")
            .filter_map(|case| case.split_once("\n----\n"))
        {
            let lines = wire.ask(&if is_extended {
                [unnamed(sql), sync()]
            } else {
                [query(sql), Vec::new()]
            });
            let is_shown = |line: &String| {
                line.len() > 1
                    && !["ready ", "set ", "NOTICE "].iter().any(|start| line.starts_with(start))
            };
            let mut lines = Vec::from_iter(lines.into_iter().filter(is_shown));
            // A server may describe and send rows before it finds an error.
            lines.drain(..lines.iter().position(|line| line.starts_with("ERROR ")).unwrap_or(0));
            count += 1;
            if lines.join("\n") != expected.trim_end_matches('\n') {
                found.push(format!(
                    "{}: {sql}\nexpected:\n{expected}\nfound:\n{}\n{:?}",
                    path.display(),
                    lines.join("\n"),
                    wire.error
                ));
            }
        }
    }
    assert!(count > 100, "only {count} cases");
    found
}

fn check(is_extended: bool) {
    let other = std::env::var("POSTGRES_PORT").ok().map(|port| port.parse().expect("a port"));
    let emulator = other.is_none().then(Emulator::start);
    let found = differences(
        other.or(emulator.as_ref().map(|emulator| emulator.port)).expect("a port"),
        is_extended,
    );
    assert!(found.is_empty(), "{} differences:\n{}", found.len(), found.join("\n\n"));
}

#[test]
fn simple_queries_have_the_answers_of_postgres() {
    check(false);
}

#[test]
fn extended_queries_have_the_answers_of_postgres() {
    check(true);
}
