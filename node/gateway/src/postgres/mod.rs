//! # The PostgreSQL port
//!
//! Version 3.0 of PostgreSQL's protocol, with the users and certificates of the other ports (G16).
//! This module has no SQL logic: it hands each request to a [`sql::postgres::Connection`].
//!
//! ```text
//! start      TLS, the start-up packet, cancel requests and the sign-in
//! input      reads whole messages within a budget of memory; `decode` turns one into a request
//! encode     turns a reply into a message
//! serve      the life of a connection
//! ```

mod decode;
mod encode;
mod inbox;
mod input;
mod serve;
mod start;

use access::Guard;
use rpc::{ConnectionLimit, Security, Socket};
use sql::Databases;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tables::databases::POSTGRES;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

/// How long interrupted connections have to say why they end.
const CLOSE_WITHIN: Duration = Duration::from_millis(500);

/// How far the port has come in stopping.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Phase {
    Serving,
    /// Only open transactions go on.
    Draining,
    Stopped,
}

/// Creates the database `postgres`, unless it exists. Clients use it if they name no other.
///
/// # Errors
/// The universe cannot store it now, for example because a group has no leader.
pub async fn create_default_database(databases: &Arc<Databases>) -> tables::Result<()> {
    // A database whose catalog is damaged does not open, so only its name counts.
    let exists = async || {
        let names = databases.list().await;
        names.map(|names| names.iter().any(|name| name.eq_ignore_ascii_case(POSTGRES)))
    };
    if exists().await? {
        return Ok(());
    }
    match databases.create_postgres(POSTGRES).await {
        // Another server may have been faster.
        Err(error) if !exists().await? => Err(error),
        _ => Ok(()),
    }
}

/// What all connections of a port share.
pub struct PostgresPort {
    databases: Arc<Databases>,
    guard: Arc<Guard>,
    security: Security,
    /// The bytes that large messages may take together.
    budget: Arc<Semaphore>,
    /// Each connection has a receiver.
    phase: watch::Sender<Phase>,
}

impl PostgresPort {
    /// Creates a port for the callers that `guard` admits.
    pub fn new(
        databases: Arc<Databases>,
        guard: Arc<Guard>,
        security: Security,
    ) -> Arc<PostgresPort> {
        Arc::new(PostgresPort {
            databases,
            guard,
            security,
            budget: Arc::new(Semaphore::new(input::BUDGET_BYTES)),
            phase: watch::Sender::new(Phase::Serving),
        })
    }

    /// Accepts connections. Each runs its statements as a task of the current runtime.
    pub async fn serve(
        self: Arc<Self>,
        listener: TcpListener,
        limit: Arc<ConnectionLimit>,
    ) -> Infallible {
        loop {
            tokio::spawn(serve::connection(self.clone(), Socket::accept(&listener, &limit).await));
        }
    }

    /// Gives open transactions the time `grace` to end, and then ends all connections.
    pub async fn stop(&self, grace: Duration) {
        for (phase, limit) in [(Phase::Draining, grace), (Phase::Stopped, CLOSE_WITHIN)] {
            self.phase.send_replace(phase);
            // The connections that remain are closed with their threads.
            let _ = timeout(limit, self.phase.closed()).await;
        }
    }
}
