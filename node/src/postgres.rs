//! The PostgreSQL port of a server or an emulator.

use crate::lifecycle::RETRY_EVERY;
use crate::port::Port;
use crate::{Error, LOG, Threads};
use access::Guard;
use futures::FutureExt;
use futures::future::BoxFuture;
use gateway::postgres::{PostgresPort, create_default_database};
use rpc::{ConnectionLimit, Security};
use sql::Databases;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// An open port.
pub struct Postgres {
    /// Where it listens.
    pub address: SocketAddr,
    /// Completes if the port is no longer served.
    pub serving: BoxFuture<'static, Result<(), Error>>,
    port: Arc<PostgresPort>,
}

impl Postgres {
    /// Opens the address of `--pg-listen`, and waits until the database `postgres` exists. The
    /// connections run on the threads `statements`.
    ///
    /// # Errors
    /// The address is taken, or other hosts reach it without TLS although it is not `insecure`.
    pub async fn open(
        address: &str,
        (security, insecure): (Security, bool),
        databases: Arc<Databases>,
        guard: Arc<Guard>,
        statements: &Threads,
        limit: Arc<ConnectionLimit>,
    ) -> Result<Postgres, Error> {
        let bound = Port::bind("--pg-listen", address).await?;
        security.check_listen(bound.address, insecure).map_err(Error::PostgresExposed)?;
        // Other servers may still be joining, and no later step would create the database.
        while let Err(error) = create_default_database(&databases).await {
            tracing::warn!(target: LOG, "cannot create the database postgres yet: {error}");
            tokio::time::sleep(RETRY_EVERY).await;
        }
        let port = PostgresPort::new(databases, guard, security);
        Ok(Postgres::serve(bound, port, statements, limit))
    }

    /// This is not `async`, so that only this crate compiles the work of a connection.
    fn serve(
        bound: Port,
        port: Arc<PostgresPort>,
        statements: &Threads,
        limit: Arc<ConnectionLimit>,
    ) -> Postgres {
        let (address, served) = (bound.address, port.clone());
        let serving = statements.run(bound.serve(async |listener| {
            served.serve(listener, limit).map(Err::<(), Infallible>).await
        }));
        Postgres { address, serving, port }
    }

    /// Gives open transactions the time `grace` to end, and closes the port.
    pub async fn stop(self, grace: Duration) {
        drop(self.serving);
        self.port.stop(grace).await;
    }
}
