//! The sessions of all servers: who is connected, what each does, and whom it waits for.
//!
//! ```text
//!   presence   one session of this process
//!   waits      joins the sessions of a database with the locks that its leaders report
//!   deadlocks  finds the cycles among those waits
//! ```
//! Each process lists its own sessions. A reader asks all servers, and nothing is stored.

pub(crate) mod deadlocks;
mod presence;
pub(crate) mod waits;

pub(crate) use presence::Outranking;
pub use presence::{Awaited, Doing, Interface, Presence, SessionEntry};

use crate::execute::users::convert;
use crate::{Database, Databases};
use access::{Ended, Ending, Question, SESSION_IDS};
use deadlocks::LastLook;
use parking_lot::Mutex;
use proto::NodeId;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tables::postgres::SqlState;
use tables::{Error, Prefix, Result};

/// With more databases, the looks that are not in use are dropped.
const LOOKS_MAX: usize = 64;

/// The sessions of this process.
#[derive(Default)]
pub(crate) struct Sessions(Mutex<Registry>);

#[derive(Default)]
struct Registry {
    /// See [`access::session_base`].
    base: i32,
    /// The last id, without the base.
    last: i32,
    /// The number of sessions so far. It tells those apart to which a program has given one id.
    count: u64,
    present: BTreeMap<(i32, u64), Weak<Presence>>,
    looks: BTreeMap<Prefix, LastLook>,
}

/// The sessions of all servers.
#[derive(Default)]
pub struct SessionList {
    /// Each with its server. An embedded universe has none.
    pub entries: Vec<(Option<NodeId>, SessionEntry)>,
    /// The servers that have not answered.
    pub silent: Vec<NodeId>,
}

impl Sessions {
    fn last_look(&self, database: Prefix) -> LastLook {
        let looks = &mut self.0.lock().looks;
        if looks.len() >= LOOKS_MAX {
            looks.retain(|_, look| Arc::strong_count(look) > 1);
        }
        looks.entry(database).or_default().clone()
    }

    fn new_id(&self) -> i32 {
        let Registry { base, last, present, .. } = &mut *self.0.lock();
        for _ in 0..SESSION_IDS {
            *last = *last % (SESSION_IDS - 1) + 1;
            let id = *base + *last;
            if present.range((id, 0)..=(id, u64::MAX)).next().is_none() {
                break;
            }
        }
        *base + *last
    }

    fn add(&self, id: i32, presence: Weak<Presence>) -> u64 {
        let registry = &mut *self.0.lock();
        registry.count += 1;
        registry.present.insert((id, registry.count), presence);
        registry.count
    }

    fn remove(&self, id: i32, number: u64) {
        self.0.lock().present.remove(&(id, number));
    }

    fn present(&self, ids: std::ops::RangeInclusive<i32>) -> Vec<Arc<Presence>> {
        let range = (*ids.start(), 0)..=(*ids.end(), u64::MAX);
        self.0.lock().present.range(range).filter_map(|(_, of)| of.upgrade()).collect()
    }

    fn list(&self, database: Option<&str>, owner: Option<u64>) -> Vec<SessionEntry> {
        let all = self.present(i32::MIN..=i32::MAX).into_iter();
        let wanted = all.filter(|presence| presence.is_of(database, owner));
        wanted.filter_map(|presence| presence.entry()).collect()
    }

    fn end(&self, ending: &Ending) -> Ended {
        let found = self.present(ending.id..=ending.id).pop();
        found.map_or(Ended::Unknown, |presence| presence.obey(ending))
    }
}

#[doc(hidden)]
impl Databases {
    /// Gives the sessions the ids of a server. `start` keeps a restart from repeating the last ones.
    pub fn number_sessions(&self, node: NodeId, start: i64) {
        let registry = &mut *self.sessions.0.lock();
        registry.base = access::session_base(node);
        registry.last = start.rem_euclid(SESSION_IDS.into()) as i32;
    }

    /// An id that no other session of the universe has.
    pub fn new_session_id(&self) -> i32 {
        self.sessions.new_id()
    }

    /// Answers [`Question::Sessions`] and [`Question::EndSession`] for this process.
    pub fn answer_about_sessions(&self, question: &Question) -> serde_json::Value {
        match question {
            Question::Sessions { database, owner } => {
                json!(self.sessions.list(database.as_deref(), *owner))
            }
            Question::EndSession(ending) => json!(self.sessions.end(ending)),
            _ => serde_json::Value::Null,
        }
    }

    /// Lists the sessions of all servers, perhaps only those of a database or of a user.
    pub async fn list_sessions(&self, database: Option<&str>, owner: Option<u64>) -> SessionList {
        let question = Question::Sessions { database: database.map(str::to_owned), owner };
        let mut list = SessionList::default();
        let Some(answers) = self.ask_servers(question).await else {
            list.entries
                .extend(self.sessions.list(database, owner).into_iter().map(|of| (None, of)));
            return list;
        };
        for (node, answer) in answers {
            match answer.map(serde_json::from_value::<Vec<SessionEntry>>) {
                Ok(Ok(entries)) => {
                    list.entries.extend(entries.into_iter().map(|entry| (Some(node), entry)))
                }
                _ => list.silent.push(node),
            }
        }
        list
    }

    /// Passes a request to the session, at any server. Returns whether that exists.
    ///
    /// # Errors
    /// The session is another user's, or its server does not answer.
    pub async fn end_session(&self, ending: Ending) -> Result<bool> {
        let mut ended = self.sessions.end(&ending);
        if ended == Ended::Unknown {
            let answers = self.ask_servers(Question::EndSession(ending.clone())).await;
            for (node, answer) in answers.unwrap_or_default() {
                if ended == Ended::Unknown && Question::EndSession(ending.clone()).concerns(node) {
                    ended = serde_json::from_value(answer.map_err(convert)?)
                        .map_err(|error| Error::internal(format!("{node} answers: {error}")))?;
                }
            }
        }
        if ended == Ended::Denied {
            let message = "only an administrator can end the work of another user";
            return Err(SqlState::InsufficientPrivilege.error(message));
        }
        Ok(ended == Ended::Done)
    }
}

#[doc(hidden)]
impl Database {
    /// The id of the handle's user, if that may see and end only its own sessions.
    pub fn restricted_user(&self) -> Option<u64> {
        self.user.as_ref().filter(|account| !account.is_admin()).map(|account| account.user.id)
    }

    /// Ends a session or its statement, with the rights of this handle.
    ///
    /// # Errors
    /// As for [`Databases::end_session`].
    pub async fn end_session(&self, id: i32, disconnects: bool) -> Result<bool> {
        let ending = Ending { id, disconnects, owner: self.restricted_user(), secret: None };
        self.databases.end_session(ending).await
    }
}
