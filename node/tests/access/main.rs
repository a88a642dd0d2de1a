//! Users and their rights, at every listener of real servers with TLS (U1 to U17).
//!
//! The servers run in this process, so that `plants` can put faults into them.

#[path = "../../../proto/rpc/tests/all/support/certificates.rs"]
#[allow(dead_code, reason = "the tests of `rpc` use the rest")]
mod certificates;
mod console;
mod keys;
mod lifetimes;
mod listeners;
mod matrix;
#[cfg(feature = "plants")]
mod plants;
#[path = "../../../tests/tests/support/ports.rs"]
mod ports;
mod postgres;
mod refusals;
mod universe;
