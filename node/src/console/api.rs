//! The calls of the pages, for a user who has signed in.

use crate::console::listener::Console;
use crate::console::{activity, cluster, data, history, statements};
use access::{Account, DatabaseId, Error, Level, Question, Rank, Visit};
use axum::http::StatusCode;
use futures::future::join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sql::{Database, ErrorKind, Prefix};
use std::sync::Arc;

/// Why a call fails: its HTTP status and a message.
pub(super) struct Failure(pub StatusCode, pub String);

impl Failure {
    pub fn unavailable(message: impl ToString) -> Failure {
        Failure(StatusCode::SERVICE_UNAVAILABLE, message.to_string())
    }

    pub fn not_found() -> Failure {
        Failure(StatusCode::NOT_FOUND, "the console has no such page".into())
    }

    /// The message quotes nothing, because the request may contain a password.
    pub fn malformed() -> Failure {
        Failure(StatusCode::BAD_REQUEST, "the request is not the JSON of this call".into())
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let status = match error {
            Error::Unauthenticated(_) => StatusCode::UNAUTHORIZED,
            Error::Denied(_) | Error::Invalid(_) => StatusCode::FORBIDDEN,
            Error::Throttled(_) => StatusCode::TOO_MANY_REQUESTS,
            Error::Unread | Error::Universe(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Failure(status, error.to_string())
    }
}

impl From<sql::Error> for Failure {
    fn from(error: sql::Error) -> Failure {
        let status = match error.kind() {
            ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
            ErrorKind::Unavailable | ErrorKind::DeadlineExceeded => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        };
        Failure(status, error.message().to_owned())
    }
}

/// One call, with its user.
#[derive(Clone, Copy)]
pub(super) struct Page<'a> {
    pub console: &'a Console,
    pub account: &'a Arc<Account>,
    pub visit: Visit<'a>,
}

/// The arguments of all calls.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Arguments {
    database: String,
    #[serde(alias = "text")]
    sql: String,
    session: i32,
}

pub(super) async fn answer(page: Page<'_>, call: &str, arguments: Value) -> Result<Value, Failure> {
    let Arguments { database, sql, session } =
        serde_json::from_value(arguments).map_err(|_| Failure::malformed())?;
    if matches!(call, "status" | "clocks" | "history") {
        page.account.check_rank(Rank::Monitor).map_err(|error| page.refused(call, error))?;
    }
    match call {
        "me" => Ok(me(page)),
        "status" => cluster::status(page).await,
        "clocks" => cluster::clocks(page).await,
        "history" => Ok(history::answer(page).await),
        "statements" => statements::answer(page).await,
        "plan" => statements::plan(&*page.open(call, &database).await?, &sql).await,
        "activity" => activity::answer(page).await,
        "end-session" => activity::end_session(page, session).await,
        "databases" => data::databases(page).await,
        "tables" => data::tables(page, &*page.open(call, &database).await?).await,
        "query" => data::query(page, &database, &sql).await,
        _ => Err(Failure::not_found()),
    }
}

fn me(Page { console, account, .. }: Page<'_>) -> Value {
    json!({
        "user": account.name(),
        "node": console.universe.node().to_string(),
        "kind": if console.universe.others().is_some() { "server" } else { "emulator" },
        "version": env!("CARGO_PKG_VERSION"),
        "sees_status": account.user.rank >= Rank::Monitor,
    })
}

impl Page<'_> {
    /// Logs a refusal.
    pub fn refused(&self, action: &str, error: Error) -> Failure {
        self.console.guard.log().refused(self.visit, action, error).into()
    }

    /// Whether the user may read all of a database.
    pub fn reads(&self, database: Prefix) -> bool {
        self.account.has(Level::Reader, DatabaseId::of(database.as_bytes()))
    }

    /// The names and prefixes of the databases that the user may read whole. Those in which the
    /// Cloud Spanner API keeps its names and backups are left out.
    pub async fn readable(&self) -> Result<Vec<(String, Prefix)>, Failure> {
        let mut all = self.all_databases().await?;
        all.retain(|(_, prefix)| self.reads(*prefix));
        Ok(all)
    }

    /// A note for a page that shows only `readable` databases, if there are more.
    pub async fn left_out(&self, readable: usize) -> Result<Option<&'static str>, Failure> {
        let note = "Databases on which you lack READER are left out.";
        Ok((self.all_databases().await?.len() > readable).then_some(note))
    }

    /// Like [`readable`](Self::readable), whatever the user's rights.
    pub async fn all_databases(&self) -> Result<Vec<(String, Prefix)>, Failure> {
        let all = self.console.databases.named().await?.into_iter();
        let own = all.filter(|named| !gateway::is_internal(&named.name));
        Ok(own.map(|named| (named.name, named.prefix)).collect())
    }

    /// Opens a database with the user's rights, which may be none.
    pub async fn as_user(&self, name: &str) -> Result<Arc<Database>, sql::Error> {
        self.console.databases.open(name).await?.as_user(self.account).await
    }

    /// Opens a database in which the user has some right.
    async fn open(&self, call: &str, name: &str) -> Result<Arc<Database>, Failure> {
        let database = self.as_user(name).await?;
        let entry = database.check_entry();
        entry.map_err(|error| self.refused(call, Error::Invalid(error.message().to_owned())))?;
        Ok(database)
    }

    /// What each server has measured about a topic, and the servers that have not answered.
    pub async fn measurements<T: DeserializeOwned>(&self, topic: &str) -> (Vec<T>, Vec<String>) {
        let Console { universe, recorder, .. } = self.console;
        let others = universe.others().unwrap_or_default();
        let asked =
            others.iter().map(|node| universe.ask(*node, Question::Measurements(topic.to_owned())));
        let (own, answers) =
            tokio::join!(recorder.measure(topic), join_all(asked.collect::<Vec<_>>()));
        let mut found = Vec::new();
        let mut missing = Vec::new();
        for (node, answer) in others.into_iter().zip(answers).chain([(universe.node(), Some(own))])
        {
            match answer.and_then(|answer| serde_json::from_value(answer).ok()) {
                Some(answer) => found.push(answer),
                None => missing.push(node.to_string()),
            }
        }
        (found, missing)
    }
}
