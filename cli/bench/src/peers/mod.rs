//! Measures other databases over gRPC, using the same clients and workloads as the other
//! benchmarks.
//!
//! `scripts/peers.sh` starts the servers, and puts the results next to Meridian's.

pub mod etcd;
pub mod spanner;

use super::load::Load;
use super::results::Results;
use client::Error;
use command::exit::Exit;
use sql::ErrorKind;
use std::time::Duration;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

const HEADER: &str = "operation       clients  per second   p50 ms   p99 ms";

/// Prints a line of results aligned with [`HEADER`], and adds it to `results`.
fn print(name: &str, clients: u16, load: &Load, results: &mut Results<'_>) {
    let measured = load.measured(name, clients);
    let per_second = measured.per_second;
    let p50_ms = measured.p50_ms;
    let p99_ms = measured.p99_ms;
    println!("{name:<15} {clients:>7} {per_second:>11.0} {p50_ms:>8.2} {p99_ms:>8.2}");
    results.add(measured);
}

/// Returns a channel to `address`. The channel connects when it is first used.
///
/// # Errors
/// The address is invalid.
fn channel(address: &str) -> Result<Channel, Exit> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.map_err(|error| Exit::Usage(format!("`{address}`: {error}")))?;
    Ok(endpoint.connect_lazy())
}

fn refused(status: Status) -> Error {
    Error::new(ErrorKind::Unavailable, format!("{:?}: {}", status.code(), status.message()))
}

fn internal_error(message: String) -> Error {
    Error::new(ErrorKind::Internal, message)
}

/// Sleeps for `seconds` seconds. A measurement runs until this future completes.
async fn some_seconds(seconds: u32) -> Result<(), Error> {
    tokio::time::sleep(Duration::from_secs(u64::from(seconds))).await;
    Ok(())
}
