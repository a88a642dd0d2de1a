//! A connection of a client of PostgreSQL, without its socket. It turns each [`Request`] into
//! [`Reply`]s, and runs its statements in a [`Session`].
//!
//! ```text
//! messages     the requests and the replies
//! statements   prepared statements and portals
//! run          executes a portal, and sends its rows
//! pipeline     finds the changes whose keys are read together
//! blocks       translates BEGIN, COMMIT and errors for the session
//! rules        how the session must differ for a client of PostgreSQL
//! copy         COPY and its three formats
//! settings     SET and SHOW; `state` shares them with the functions of a statement
//! report       errors, in the words that clients look for
//! transcript   a client in the same process
//! ```

mod blocks;
pub(crate) mod copy;
mod messages;
mod omissions;
mod pipeline;
mod report;
mod rules;
mod run;
mod settings;
mod state;
mod statements;
mod transcript;

pub use language::postgres::{functions, returns_rows};
pub use messages::{Client, Column, Formats, Reply, Request, Status, Target};
pub use pipeline::CHANGES_AT_ONCE;
pub use report::Report;
pub use settings::isolation_level;
pub(crate) use settings::stored_setting;
pub use state::Interrupt;
pub(crate) use state::{Named, Settings, State};
pub(crate) use statements::declared_of;
pub use tables::postgres::{Declared, quote_ident, quote_path, type_text};
pub use transcript::Transcript;

use crate::execute::{Database, Session};
use crate::parser::{StatementText, split_in};
use crate::query::parsed::Parsed;
use crate::sessions::{Doing, Presence};
use futures::future::BoxFuture;
use statements::{Portal, Statement};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::catalog::Dialect;
use tables::{Error, Result};

const RETRY_HINT: &str = "Run the transaction again, or choose READ COMMITTED with ALTER DATABASE … SET \
    default_transaction_isolation, or with the server's flag --pg-isolation.";

/// The user and the settings of a new connection.
pub struct Start<'s> {
    /// The number that `pg_backend_pid()` returns.
    pub process_id: i32,
    /// The name of the user.
    pub user: &'s str,
    /// Whether the user administers the universe.
    pub is_admin: bool,
    /// The settings that `RESET` returns to.
    pub settings: &'s [(String, String)],
}

/// See the [module](self). Dropping a connection rolls its transaction back.
pub struct Connection {
    session: Session,
    dialect: Dialect,
    state: Arc<State>,
    statements: BTreeMap<String, Arc<Statement>>,
    portals: BTreeMap<String, Box<Portal>>,
    /// Whether the client has been told that the connection waits for it.
    is_ready: bool,
    /// Whether no request has been answered yet.
    is_new: bool,
    /// Whether an error has made the connection skip requests until `Sync`.
    skips: bool,
    /// Whether a statement has asked to write since the last transaction ended.
    has_written: bool,
    /// Whether the batch has committed a change of the schema, because of a statement such as `CREATE USER`.
    has_defined: bool,
    /// The schema of the last commit with DDL in the batch. Its error may name a new table.
    last_draft: Option<Arc<tables::catalog::Catalog>>,
    /// The database with the rights before a change of the role that is not committed yet.
    former_role: Option<Arc<Database>>,
    /// The text that positions of errors refer to, and the characters before it.
    source: (Arc<str>, usize),
    /// See [`vary`](Self::vary).
    varied: Option<Box<engine::Settings>>,
    pipeline: pipeline::Pipeline,
}

impl Connection {
    /// Opens a connection to a database in any dialect (G2).
    ///
    /// # Errors
    /// A setting is unknown or invalid.
    pub fn new(database: Arc<Database>, start: &Start<'_>) -> Result<Connection> {
        let state = Arc::new(State::new(database.clone(), start)?);
        let session = Session::with_rules(database.stored(), state.clone());
        Ok(Connection {
            state,
            dialect: database.dialect(),
            session,
            has_written: false,
            statements: BTreeMap::new(),
            portals: BTreeMap::new(),
            is_ready: false,
            is_new: true,
            skips: false,
            has_defined: false,
            last_draft: None,
            former_role: None,
            source: ("".into(), 0),
            varied: None,
            pipeline: Default::default(),
        })
    }

    /// The handle with which another task stops the running statement.
    pub fn interrupt(&self) -> Arc<Interrupt> {
        self.state.presence.interrupt.clone()
    }

    /// The connection's entry in the list of sessions.
    pub fn presence(&self) -> Arc<Presence> {
        self.state.presence.clone()
    }

    /// Returns a test whether the connection is in a read-write transaction.
    pub fn holds_locks(&self) -> impl Fn() -> bool + Send + Unpin + use<> {
        let state = self.state.clone();
        move || state.is_read_write()
    }

    /// Completes when a change of this connection waits for a lock, or is repeated.
    pub fn held_up(&self) -> futures::future::BoxFuture<'static, ()> {
        Box::pin(self.state.clone().held_up())
    }

    /// How long the client may stay silent now.
    pub fn idle_limit(&self) -> Option<Duration> {
        self.state
            .values()
            .idle_in_transaction
            .filter(|_| self.is_ready && self.status() != Status::Idle)
    }

    /// Answers one request. The first one must be `Sync`, which reports the settings.
    pub fn handle<'a>(
        &'a mut self,
        request: Request<'a>,
        client: &'a mut dyn Client,
    ) -> BoxFuture<'a, ()> {
        let presence = self.presence();
        Box::pin(presence.own(async move {
            let ends_batch = matches!(request, Request::Sync | Request::Query(_));
            if self.skips && !matches!(request, Request::Sync) {
                return;
            }
            if std::mem::take(&mut self.is_ready) {
                self.state.presence.interrupt.clear();
            }
            let begins_dump = std::mem::take(&mut self.is_new)
                && self.state.values().get("application_name") == Some("pg_dump");
            let mut done = if begins_dump { Box::pin(self.check_dump()).await } else { Ok(()) };
            if done.is_ok() {
                done = self.answer(request, client).await;
            }
            if ends_batch && done.is_ok() {
                done = self.end_implicit().await;
            }
            let remarks = self.state.take_remarks();
            remarks.actions.iter().for_each(|action| client.send(Reply::Administered(action)));
            for warning in remarks.warnings {
                let warning = tables::postgres::SqlState::Warning.error(warning);
                client.send(Reply::Notice(&Report::new("WARNING", &warning)));
            }
            if let Err(error) = done {
                Box::pin(self.report(&error, client)).await;
            }
            if ends_batch {
                self.end_batch(client);
            }
        }))
    }

    /// Whether an error makes it ignore all requests until the next `Sync`.
    pub fn is_skipping(&self) -> bool {
        self.skips
    }

    /// Rolls the open transaction back, so that its locks are free at once.
    pub async fn close(mut self) {
        self.roll_back().await;
        self.state.advisory.unlock_all(false).await;
    }

    /// Checks that the connection still has its advisory locks (G26).
    ///
    /// # Errors
    /// The reason for which the connection must end.
    pub fn check_locks(&self) -> Result<()> {
        self.state.advisory.check()
    }

    async fn check_dump(&mut self) -> Result<()> {
        let database = self.session.database().clone();
        let snapshot = database.client().snapshot(txn::client::TimestampBound::Strong)?;
        let all = tables::databases::StoredSettings::read(database.client(), &snapshot).await?;
        let placements = all.of_database(database.prefix(), database.prefix()).placements;
        omissions::check(&*database.catalog().await, !placements.is_empty())
    }

    async fn answer(&mut self, request: Request<'_>, client: &mut dyn Client) -> Result<()> {
        match request {
            Request::Query(script) => {
                Box::pin(self.script(scalar::postgres::binary::utf8(script)?, client)).await?
            }
            Request::Parse { name, text, types } => {
                Box::pin(self.prepare_named(name, scalar::postgres::binary::utf8(text)?, types))
                    .await?;
                client.send(Reply::Parsed);
            }
            Request::Bind { portal, statement, formats, values, results } => {
                self.check_current(statement).await?;
                self.bind(portal, statement, &formats, &values, results)?;
                client.send(Reply::Bound);
            }
            Request::Describe(target) => self.describe(target, client).await?,
            Request::Execute { portal, limit, is_last } => {
                if self.begins_pipeline(portal) && !is_last {
                    Box::pin(self.look_at_requests(client.arrived())).await;
                }
                Box::pin(self.execute(portal, limit, is_last, client)).await?
            }
            Request::Close(target) => {
                match target {
                    Target::Statement(name) => drop(self.statements.remove(name)),
                    Target::Portal(name) => drop(self.portals.remove(name)),
                }
                client.send(Reply::Closed);
            }
            Request::Sync => {}
            Request::Invalid(error) => return Err(error),
        }
        Ok(())
    }

    /// Runs the statements of a simple query. None runs if one has an error of syntax.
    async fn script(&mut self, script: &str, client: &mut dyn Client) -> Result<()> {
        self.statements.remove("");
        self.portals.remove("");
        self.source = (script.into(), 0);
        let (mut all, mut before, mut counted) = (Vec::new(), 0, 0);
        for StatementText { sql, offset, .. } in split_in(script, Dialect::Postgres) {
            before += script[counted..offset].chars().count();
            counted = offset;
            all.push((self.parse(sql, before)?, before));
        }
        if all.is_empty() {
            client.send(Reply::Empty);
        }
        let count = all.len();
        for (index, (parsed, before)) in all.iter().enumerate() {
            self.source = (parsed.text.clone(), *before);
            self.look_at_script(parsed, all[index + 1..].iter().map(|(later, _)| later));
            self.run_simple(parsed, index + 1 == count, client).await?;
        }
        Ok(())
    }

    fn parse(&mut self, text: &str, before: usize) -> Result<Arc<Parsed>> {
        let parsed = self.session.database().engine.parse(text, Dialect::Postgres);
        let parsed = parsed.inspect_err(|_| self.source = (text.into(), before))?;
        if !parsed.is_postgres() && parsed.needs_session() {
            return Err(Error::unsupported(
                "this statement is not supported at the PostgreSQL port",
            ));
        }
        Ok(parsed)
    }

    async fn report(&mut self, error: &Error, client: &mut dyn Client) {
        let database = self.session.database();
        let stored = database.schema.last();
        let mut report = Report::of_statement(
            error,
            &self
                .session
                .draft()
                .or(self.last_draft.take())
                .unwrap_or_else(|| database.shown(stored.clone()).unwrap_or(stored)),
            &self.source.0,
            self.source.1,
        );
        if report.state == tables::postgres::SqlState::SerializationFailure
            && !self.state.is_read_committed()
        {
            report.hint = Some(RETRY_HINT.to_owned());
        }
        if self.has_defined {
            report.context = Some(
                "Earlier statements of this batch have changed the schema. Those changes stay."
                    .into(),
            );
        }
        self.fail(error).await;
        self.state.advisory.settle().await;
        self.skips = true;
        client.send(Reply::Error(&report));
    }

    fn end_batch(&mut self, client: &mut dyn Client) {
        if self.status() == Status::Idle {
            self.portals.retain(|_, portal| portal.holds);
        }
        for (name, value) in self.state.unreported() {
            client.send(Reply::Setting(name, &value));
        }
        (self.is_ready, self.skips, self.has_defined) = (true, false, false);
        (self.last_draft, self.pipeline) = Default::default();
        self.state.presence.rest(match self.status() {
            Status::Idle => Doing::Idle,
            Status::InTransaction => Doing::InTransaction,
            Status::Failed => Doing::Failed,
        });
        client.send(Reply::Ready(self.status()));
    }
}
