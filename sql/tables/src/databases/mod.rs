//! One process's view of the databases in a universe.
//!
//! ```text
//! 00000000 'h' name       a database: its name, and the prefix of its keys    ┐ in the root group
//! 00000000 'j' prefix …   records of jobs, and notes about dropped databases  ┘
//! prefix 00000000 'n'     head of its catalog, and so on: as in `main`
//! ```
//! - All keys in a database begin with its random [`Prefix`] (D1). Creating a database writes only
//!   that database's rows, so concurrent creations do not wait for each other (D2).
//! - Creating a database locks the key of the new catalog head, and checks that the head does not
//!   exist. A dropped database's head is deleted last, so a prefix is reused only after all rows
//!   under it are gone (D3).
//! - The first database is named `main`. It has no prefix, and cannot be dropped.
//!
//! A drop is first announced like any schema change. Once it takes effect, no client is using the
//! database. The name is then freed, and a worker deletes the rows.

mod clear;
mod copy;
mod load;
mod names;
mod restored;
pub(crate) mod retention;
mod settings;
mod worker;

pub use copy::CopyProgress;
pub use load::SavedDatabase;
pub use names::{Named, check_name};
pub use settings::{RETENTION_DEFAULT, StoredSettings, all_keys};
pub use worker::Report;

use crate::batch;
use crate::catalog::Dialect;
use crate::catalog::Switch;
use crate::catalog::clauses::ALL_LETTERS;
use crate::catalog::object::SETTING;
use crate::catalog::timeline::Timeline;
use crate::catalog::{Catalog, Definition, store};
use crate::change::Element;
use crate::change::{Change, Changes, Draft, named};
use crate::encoding::Prefix;
use crate::error::{Error, ErrorKind, Result, nearest};
use crate::lease::{Schema, Settings, remembered};
use futures::future::BoxFuture;
use futures::lock::Mutex as AsyncMutex;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::Client;

/// The name of the default database, whose keys have no prefix.
pub const MAIN: &str = "main";
/// The database that the PostgreSQL port creates. Tools connect to it when they need none.
pub const POSTGRES: &str = "postgres";
/// The number of distinct prefixes.
const PREFIXES: u32 = 1 << 31;

/// A database's schema, once it has been loaded. The lock is held while the schema is loading.
type Slot = AsyncMutex<Option<Arc<Schema>>>;

/// Creates, opens and drops the databases in a universe.
pub struct Databases {
    client: Client,
    settings: Settings,
    /// The loaded schemas. A process has only one [`Schema`] for each database, because a schema
    /// change without a lease waits only for the commits that are registered in its own `Schema`
    /// (see [`crate::lease`]).
    loaded: Mutex<BTreeMap<Prefix, Arc<Slot>>>,
    /// The number of possible prefixes. A new database gets one of them at random.
    prefixes: u32,
    /// How long an incomplete copy is kept if the copying process stops.
    copy_lease: Duration,
    /// See [`obstacles`](Self::obstacles).
    obstacles: Mutex<Vec<String>>,
    /// Receives a line for each repair of a catalog.
    log: fn(&str),
}

impl Databases {
    /// Creates a handle to the databases in a client's universe.
    pub fn new(client: Client, settings: Settings) -> Databases {
        let settings = Settings { raise: remembered(settings.raise), ..settings };
        let loaded = Mutex::default();
        let copy_lease = copy::LEASE;
        Databases {
            client,
            settings,
            loaded,
            prefixes: PREFIXES,
            copy_lease,
            obstacles: Mutex::default(),
            log: |_| {},
        }
    }

    /// Sets the function that receives a line for each repair of a damaged catalog.
    #[must_use]
    pub fn with_log(self, log: fn(&str)) -> Databases {
        Databases { log, ..self }
    }

    /// Limits the number of prefixes, so that a simulation reuses the prefixes of dropped
    /// databases.
    #[must_use]
    pub fn with_prefixes(self, prefixes: u32) -> Databases {
        Databases { prefixes, ..self }
    }

    /// Sets how long an incomplete copy is kept if the copying process stops. A simulation uses a
    /// short time, so that the lease expires during the run.
    #[must_use]
    pub fn with_copy_lease(self, copy_lease: Duration) -> Databases {
        Databases { copy_lease, ..self }
    }

    /// Returns the names and prefixes of all databases, `main` first.
    ///
    /// # Errors
    /// The names cannot be read.
    pub async fn list(&self) -> Result<Vec<Named>> {
        let mut all = vec![Named::main()];
        all.extend(names::list(&self.client).await?);
        Ok(all)
    }

    /// Looks up a database by name, ignoring case.
    ///
    /// # Errors
    /// The database does not exist.
    pub async fn find(&self, name: &str) -> Result<Named> {
        if name.eq_ignore_ascii_case(MAIN) {
            return Ok(Named::main());
        }
        if let Some(named) = names::find(&self.client, name).await? {
            return Ok(named);
        }
        let all = self.list().await?;
        let error = unknown(name);
        Err(match nearest(name, all.iter().map(|named| &named.name[..])) {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None => error.with_hint("SHOW DATABASES lists the databases; CREATE DATABASE adds one"),
        })
    }

    /// Looks up a database by name, and returns it with its schema. `main` opens even if its catalog
    /// is invalid or closed to the user, because sessions begin there. Only its statements fail (J11).
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub fn open<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        Box::pin(async move {
            let named = self.find(name).await?;
            let schema = self.schema(&named).await?;
            if named.prefix != Prefix::MAIN {
                schema.check_valid()?;
            }
            Ok((named, schema))
        })
    }

    /// Returns a database's schema. If the schema is not in memory, loads it. If no other process
    /// uses the universe, also continues its batches and jobs.
    fn schema<'a>(&'a self, named: &'a Named) -> BoxFuture<'a, Result<Arc<Schema>>> {
        self.schema_or(named, async {
            let loaded = Schema::load(&self.client, named.prefix, self.settings.clone()).await;
            let schema = match loaded {
                Err(error) if named.prefix == Prefix::MAIN => {
                    return self.unread_main(error);
                }
                loaded => loaded?,
            };
            // The catalog is already repaired in memory. The worker reports errors that last.
            let _ = self.repair(named, &schema).await;
            batch::start(&schema).await;
            Ok(schema)
        })
    }

    /// If the servers refuse to show the catalog of `main` (U11), returns an empty schema whose
    /// lease has expired. Each statement then asks again, and fails with the servers' reason.
    fn unread_main(&self, error: Error) -> Result<Arc<Schema>> {
        if error.kind() != ErrorKind::TransactionState || self.settings.lease.is_none() {
            return Err(error);
        }
        let empty = Timeline::new(Prefix::MAIN, Timestamp::MIN, &[])?;
        Ok(Schema::new(&self.client, Prefix::MAIN, self.settings.clone(), empty, Timestamp::MIN))
    }

    /// Stores and logs the repairs of a catalog that an older program has damaged.
    async fn repair(&self, named: &Named, schema: &Arc<Schema>) -> Result<()> {
        for repair in schema.repair().await? {
            (self.log)(&format!(
                "repaired the catalog of database `{}`: dropped {}, which used a column that does \
                 not exist; all rows are kept",
                named.name, repair.part
            ));
        }
        Ok(())
    }

    /// Like [`schema`](Self::schema), but uses `load` to get the schema if it is not in memory.
    fn schema_or<'a>(
        &'a self,
        named: &'a Named,
        load: impl Future<Output = Result<Arc<Schema>>> + Send + 'a,
    ) -> BoxFuture<'a, Result<Arc<Schema>>> {
        Box::pin(async move {
            let slot = self.loaded.lock().entry(named.prefix).or_default().clone();
            let mut slot = slot.lock().await;
            // The cached schema may belong to a dropped database that had the same prefix.
            let is_its =
                |schema: &Schema| named.prefix == Prefix::MAIN || schema.name() == named.name;
            let loaded = slot.as_ref().filter(|schema| is_its(schema) && !schema.last().is_dropped);
            if let Some(schema) = loaded {
                return Ok(schema.clone());
            }
            let schema = load.await?;
            if !is_its(&schema) {
                return Err(unknown(&named.name));
            }
            *slot = Some(schema.clone());
            Ok(schema)
        })
    }

    /// Creates a database with the schema that `statements` define, and returns it as
    /// [`open`](Self::open) does.
    ///
    /// # Errors
    /// The name is invalid or taken, or a statement violates a schema rule.
    pub fn create<'a>(
        &'a self,
        name: &'a str,
        statements: &'a [Change],
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        self.create_in(name, Dialect::GoogleSql, None, &[], statements)
    }

    /// Like [`create`](Self::create), but also sets the `default_time_zone` option, which the
    /// statements can override, and turns on the `switches`.
    ///
    /// # Errors
    /// The same as for [`create`](Self::create).
    pub fn create_in<'a>(
        &'a self,
        name: &'a str,
        dialect: Dialect,
        time_zone: Option<&'a str>,
        switches: &'a [Switch],
        statements: &'a [Change],
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        Box::pin(async move {
            let empty = Catalog::empty(dialect);
            let mut draft = Draft::new(&empty, 1);
            draft.set_time_zone(time_zone)?;
            if dialect == Dialect::Postgres {
                let locale =
                    (format!("{SETTING}{}", ALL_LETTERS.0), Some(ALL_LETTERS.1.to_owned()));
                draft.apply(&Change::SetOptions(Element::Database, vec![locale]))?;
            }
            for (index, statement) in statements.iter().enumerate() {
                let applied = draft.apply_checked(statement, &*self.settings.formulas);
                applied.map_err(|error| named(error, statements, index))?;
            }
            let switches = switches.to_vec();
            self.create_with(name, Changes { switches, ..draft.finish(Timestamp::MIN) }).await
        })
    }

    /// Creates an empty database with the same schema as `model`.
    ///
    /// # Errors
    /// Fails if the database `model` does not exist, or for the same reasons as
    /// [`create`](Self::create).
    pub fn create_like<'a>(
        &'a self,
        name: &'a str,
        model: &'a str,
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        Box::pin(async move {
            let (_, schema) = self.open(model).await?;
            let catalog = schema.newest().await;
            schema.check_valid()?;
            if catalog.is_dropped {
                return Err(unknown(model));
            }
            let empty = Catalog::empty(catalog.dialect);
            let mut draft = Draft::new(&empty, next_id(&catalog));
            draft.set_time_zone(catalog.time_zone.as_deref())?;
            let switches = catalog.switches().collect();
            let catalog = catalog.proven()?;
            catalog.tables().for_each(|table| draft.set(table.definition().clone().at_rest()));
            draft.copy_objects(&catalog.objects.with_empty_streams(None));
            self.create_with(name, Changes { switches, ..draft.finish(Timestamp::MIN) }).await
        })
    }

    async fn create_with(&self, name: &str, mut changes: Changes) -> Result<(Named, Arc<Schema>)> {
        check_name(name)?;
        changes.begin_streams(self.client.now()?.earliest());
        if name.eq_ignore_ascii_case(MAIN) {
            return Err(exists(name));
        }
        store::check_new(&changes)?;
        (self.settings.raise)(changes.level()).await?;
        let mut created = names::create(&self.client, name, &changes, self.prefixes).await?;
        // The name may still belong to a database whose drop was interrupted. In that case, free
        // the name and try again.
        if created.is_none()
            && let Some(named) = names::find(&self.client, name).await?
            && names::is_dropped(&self.client, &named).await?
        {
            names::forget(&self.client, &named).await?;
            created = names::create(&self.client, name, &changes, self.prefixes).await?;
        }
        let (named, at) = created.ok_or_else(|| exists(name))?;
        let prefix = named.prefix;
        let settings = self.settings.clone();
        let load = async {
            let timeline = store::created(prefix, changes, at)?.of(&named.name);
            Ok(Schema::new(&self.client, prefix, settings, timeline, at))
        };
        let schema = self.schema_or(&named, load).await?;
        Ok((named, schema))
    }

    /// Raises the universe's level before rows that need it are written.
    ///
    /// # Errors
    /// A program that uses the universe is too old to read data at this level.
    pub async fn raise(&self, level: u32) -> Result<()> {
        (self.settings.raise)(level).await
    }

    /// Assigns names to the databases restored from a backup. `at` is the backup timestamp.
    ///
    /// # Errors
    /// A read or write failed. In that case, call this function again.
    pub async fn adopt(&self, at: Timestamp) -> Result<()> {
        self.adopt_with(at, true).await
    }

    /// Drops a database. When this returns, its name is free, and a worker deletes its rows.
    ///
    /// # Errors
    /// The database does not exist, or is `main`.
    pub fn drop_database<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let named = self.find(name).await?;
            if named.prefix == Prefix::MAIN {
                return Err(Error::schema("the database `main` cannot be dropped")
                    .with_hint("drop its tables instead"));
            }
            names::check_right(&self.client, &named).await?;
            self.schema(&named).await?.end().await?;
            names::forget(&self.client, &named).await?;
            retention::forget(&self.client, named.prefix).await?;
            self.loaded.lock().remove(&named.prefix);
            let client = self.client.clone();
            // Ignore errors, because a background worker deletes the remaining rows later.
            (self.settings.spawn)(Box::pin(async move { drop(clear::one(&client, &named).await) }));
            Ok(())
        })
    }
}

fn exists(name: &str) -> Error {
    Error::duplicate_name("database", name)
}

fn unknown(name: &str) -> Error {
    Error::schema(format!("database `{name}` does not exist"))
}

/// Returns one more than the highest id of any table, index, constraint or object in `catalog`.
fn next_id(catalog: &Catalog) -> u32 {
    let ids = |table: &Definition| {
        let indexes = table.indexes.iter().map(|index| index.id);
        let checks = table.checks.iter().map(|check| check.id);
        let keys = table.foreign_keys.iter().map(|key| key.id);
        indexes.chain(checks).chain(keys).chain([table.id]).max().unwrap_or(0)
    };
    let tables = catalog.tables().map(|table| ids(table.definition()));
    tables.chain(catalog.objects.iter().map(|object| object.id)).max().unwrap_or(0) + 1
}
