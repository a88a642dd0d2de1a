//! Runs the same SQL workload on Meridian or on PostgreSQL.
//!
//! A [`Backend`] is the system that the flags select. It loads a [`Dataset`] into a [`Store`],
//! which is a database of Meridian or a schema of PostgreSQL. Each client has a [`Connection`] to
//! the store. Statements are written in the GoogleSQL that PostgreSQL also accepts, after the names
//! of types and parameters are translated.

mod connection;
mod meridian;
pub mod postgres;

use super::failed;
use super::load::each;
use super::processor::ProcessorTime;
use clap::Args;
use client::{Database, Error, Params};
use command::exit::Exit;
use command::target::{Opened, Target};
pub use connection::{Answer, Connection, integer, text};
use sql::{Row, Value};
use std::sync::Arc;

/// The flags that select the measured system.
#[derive(Debug, Args)]
pub struct Flags {
    #[command(flatten)]
    target: Target,
    /// Measure this PostgreSQL database instead of a universe, without TLS, for example
    /// postgres://bench@127.0.0.1:5432/postgres.
    #[arg(long, value_name = "URL", group = "universe",
          conflicts_with_all = ["replicas", "clock", "tls_cert", "tls_key", "tls_ca", "Caches"])]
    postgres: Option<String>,
    /// Also measure the processor time of the process PID and its children (Linux only).
    #[arg(long, value_name = "PID", conflicts_with = "data")]
    server_pid: Option<u32>,
}

impl Flags {
    /// Opens the system.
    ///
    /// # Errors
    /// A flag is wrong, or the universe cannot be opened.
    pub async fn open(&self) -> Result<Backend, Exit> {
        self.processor_time()?; // reports a wrong --server-pid before the tables are loaded
        match &self.postgres {
            Some(url) => Ok(Backend::Postgres(postgres::Server::parse(url)?)),
            None => Ok(Backend::Meridian(self.target.open().await?)),
        }
    }

    /// Reads the processor time of this process and of the server.
    ///
    /// # Errors
    /// The process of `--server-pid` does not exist.
    pub fn processor_time(&self) -> Result<ProcessorTime, Exit> {
        ProcessorTime::now(self.server_pid)
    }
}

/// Tables with generated rows.
pub trait Dataset: Copy + Send + 'static {
    /// The name of the store.
    const NAME: &'static str;
    /// The statements that create the tables and indexes.
    const SCHEMA: &'static str;

    /// Describes the size. A store with a different description is replaced.
    fn origin(self) -> String;

    /// The number of parts. Each part is small enough to be held in memory.
    fn parts(self) -> u64;

    /// Generates the rows of one part, which is numbered from 0.
    fn generate(self, part: u64) -> Vec<Batch>;
}

/// The name of a table, and whole rows for it.
pub type Batch = (&'static str, Vec<Row>);

/// A marker table in each store. [`Dataset::origin`] is written to it once all rows are loaded.
const ORIGIN: &str =
    "CREATE TABLE bench_origin (origin STRING(200) NOT NULL, PRIMARY KEY (origin))";
/// Number of parts that are loaded concurrently.
const PARTS_AT_ONCE: u16 = 4;

/// The measured system.
pub enum Backend {
    Meridian(Opened),
    Postgres(postgres::Server),
}

impl Backend {
    /// Returns the first line of a report, which names the system.
    ///
    /// # Errors
    /// PostgreSQL does not answer.
    pub async fn headline(&self) -> Result<String, Exit> {
        Ok(match self {
            Backend::Meridian(opened) => {
                let counts = opened.counts().await;
                format!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups)
            }
            Backend::Postgres(server) => {
                format!("PostgreSQL      {}", server.version().await.map_err(failed)?)
            }
        })
    }

    /// Returns the store of an earlier run if it was completely loaded with the same size.
    /// Otherwise replaces it.
    ///
    /// # Errors
    /// The system fails, or the name of the store is in use for other tables.
    pub async fn load<D: Dataset>(&self, dataset: D) -> Result<Store, Exit> {
        let origin = vec![vec![Value::from(dataset.origin())]];
        if let Some(store) = self.existing(D::NAME).await.map_err(failed)? {
            if store.origin().await.map_err(failed)? == origin {
                return Ok(store);
            }
            store.remove().await.map_err(failed)?;
        }
        let schema = format!("{ORIGIN};\n{}", D::SCHEMA);
        let store = self.create(D::NAME, &schema).await.map_err(failed)?;
        let filling = store.clone();
        let insert = move |part| filling.clone().insert(dataset.generate(part));
        let loaded = each(PARTS_AT_ONCE, dataset.parts(), insert).await?;
        if let Store::Postgres(schema) = &store {
            schema.analyze().await.map_err(failed)?;
        }
        store.clone().insert(vec![("bench_origin", origin)]).await.map_err(failed)?;
        println!("loaded          in {:.1} s", loaded.took.as_secs_f64());
        Ok(store)
    }

    async fn existing(&self, name: &'static str) -> Result<Option<Store>, Error> {
        Ok(match self {
            Backend::Meridian(opened) => {
                meridian::existing(opened, name).await?.map(Store::Meridian)
            }
            Backend::Postgres(server) => server.existing(name).await?.map(Store::Postgres),
        })
    }

    async fn create(&self, name: &'static str, schema: &str) -> Result<Store, Error> {
        Ok(match self {
            Backend::Meridian(opened) => {
                Store::Meridian(meridian::create(opened, name, schema).await?)
            }
            Backend::Postgres(server) => Store::Postgres(server.create(name, schema).await?),
        })
    }

    /// Stops the servers if they run in this process.
    pub fn close(self) {
        if let Backend::Meridian(opened) = self {
            opened.close();
        }
    }
}

/// The place of a dataset's tables.
#[derive(Clone)]
pub enum Store {
    Meridian(Arc<Database>),
    Postgres(postgres::Schema),
}

impl Store {
    /// Opens a connection for one client.
    ///
    /// # Errors
    /// PostgreSQL refuses the connection.
    pub async fn connect(&self) -> Result<Connection, Error> {
        Ok(match self {
            Store::Meridian(database) => {
                Connection::Meridian(Box::new(meridian::Connection::new(database)))
            }
            Store::Postgres(schema) => Connection::Postgres(Box::new(schema.connect().await?)),
        })
    }

    async fn origin(&self) -> Result<Vec<Row>, Error> {
        self.connect().await?.query("SELECT origin FROM bench_origin", &Params::new()).await
    }

    async fn insert(self, batches: Vec<Batch>) -> Result<(), Error> {
        match self {
            Store::Meridian(database) => meridian::insert(&database, batches).await,
            Store::Postgres(schema) => schema.insert(batches).await,
        }
    }

    async fn remove(self) -> Result<(), Error> {
        match self {
            Store::Meridian(database) => {
                Ok(database.databases().drop_database(database.name()).await?)
            }
            Store::Postgres(schema) => schema.remove().await,
        }
    }
}
