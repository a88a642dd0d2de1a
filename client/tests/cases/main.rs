//! Runs the SQL cases of `tests/sql/` in this process, so that they need no program.
//!
//! [`embedded`] is the route for GoogleSQL, and [`postgres`] the one for PostgreSQL's dialect.

mod embedded;
mod postgres;
mod runner;

use client::Universe;
use embedded::Embedded;
use postgres::Postgres;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::runtime::Runtime;

/// The universe that all files of a route share.
struct Shared {
    universe: Universe,
    /// The number of databases that were created.
    databases: AtomicU32,
    runtime: Runtime,
}

impl Shared {
    fn start() -> Shared {
        let runtime = Runtime::new().expect("a runtime");
        let universe = runtime.block_on(Universe::temporary()).expect("a universe");
        Shared { universe, databases: AtomicU32::new(0), runtime }
    }

    fn new_name(&self) -> String {
        format!("case{}", self.databases.fetch_add(1, Ordering::Relaxed))
    }
}

#[test]
fn cases_have_their_answers() {
    runner::check_files(&Embedded(Shared::start()));
}

#[test]
fn cases_have_the_answers_of_postgres_in_simple_queries() {
    runner::check_files(&Postgres { shared: Shared::start(), is_extended: false });
}

#[test]
fn cases_have_the_answers_of_postgres_in_extended_queries() {
    runner::check_files(&Postgres { shared: Shared::start(), is_extended: true });
}

#[test]
fn a_wrong_answer_is_reported_with_its_line() {
    runner::check_wrong_answers(&Embedded(Shared::start()));
}
