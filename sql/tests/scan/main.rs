//! Tests `sql::scan` on simulated groups.

#[path = "../../session/tests/all/fake_groups.rs"]
#[allow(dead_code, reason = "the tests of sessions use the rest")]
mod fake_groups;
mod pages;
mod ranges;
