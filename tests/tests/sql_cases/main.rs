//! Runs the SQL cases of `tests/sql/` through the ports of `meridian emulator`: [`api`] and
//! [`port`]. The tests of `client` run them without a program.

mod api;
mod port;
#[allow(dead_code, reason = "these routes show no plans")]
#[path = "../../../client/tests/cases/runner/mod.rs"]
mod runner;
#[path = "../support/mod.rs"]
mod support;
#[allow(dead_code, reason = "the tests of the protocol use the rest")]
#[path = "../postgres/wire.rs"]
mod wire;

use api::Api;
use port::Port;

#[test]
fn cases_have_their_answers_through_the_api() {
    runner::check_files(&Api::start());
}

#[test]
fn cases_have_the_answers_of_postgres_in_simple_queries() {
    runner::check_files(&Port::start(false));
}

#[test]
fn cases_have_the_answers_of_postgres_in_extended_queries() {
    runner::check_files(&Port::start(true));
}

#[test]
fn a_wrong_answer_is_reported_with_its_line() {
    runner::check_wrong_answers(&Api::start());
}
