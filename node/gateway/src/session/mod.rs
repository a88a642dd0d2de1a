//! Sessions. A session name contains the session's database, kind and role, so any server can
//! accept it, even after a restart.
//!
//! A process keeps only two lists in memory: the regular sessions that it has created, with their
//! labels, and the sessions that it has deleted.

pub(crate) mod answers;
pub(crate) mod calls;
pub(crate) mod tags;
pub(crate) mod transactions;

use crate::admin::filter::Filter;
use crate::convert;
use crate::convert::failure;
use crate::names::DatabaseName;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::Session;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use tables::encoding::Prefix;
use tonic::Status;
use truetime::Timestamp;

/// The prefixes of session names, after `sessions/`. A multiplexed session can run any number of
/// concurrent transactions, whereas a regular session runs one at a time.
const MULTIPLEXED: &str = "m-";
const REGULAR: &str = "s-";
/// The number of hexadecimal digits after `m-` or `s-` in a session name. If the session has a
/// role, `-role` follows.
const DIGITS: usize = 32;
/// Begins the digits. The next eight are the prefix of the session's database.
const HAS_PREFIX: &str = "d47aba5e";
/// Maximum number of entries in each of the two lists: created sessions and deleted sessions.
const KNOWN_MAX: usize = 10_000;

/// The regular sessions that this process has created or deleted.
#[derive(Default)]
pub(crate) struct Sessions {
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    created: BTreeMap<String, Session>,
    deleted: BTreeSet<String>,
}

/// A session named in a request.
pub(crate) struct Named {
    pub database: DatabaseName,
    /// The name, if the session is a regular one.
    pub regular: Option<String>,
    /// The role, if the session has one.
    pub role: Option<String>,
    /// The prefix of the database in which the session was created.
    prefix: u32,
}

impl Named {
    /// Whether the session was created in another database, which had or has the same name.
    pub fn is_of_other(&self, database: &sql::Database) -> bool {
        self.prefix != number_of(database.prefix())
    }

    /// In Cloud Spanner, a session ends with its database. Outside strict mode it goes on.
    pub fn has_ended(&self, database: &sql::Database) -> bool {
        self.is_of_other(database) && database.is_strict()
    }
}

/// A prefix as a number. That of the first database is 0.
fn number_of(prefix: Prefix) -> u32 {
    prefix.as_bytes().iter().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

impl Sessions {
    /// Creates a session. `template` supplies its labels, role and kind.
    pub fn create(
        &self,
        database: &DatabaseName,
        prefix: Prefix,
        id: u64,
        template: Session,
        now: Timestamp,
    ) -> Session {
        let kind = if template.multiplexed { MULTIPLEXED } else { REGULAR };
        let prefix = number_of(prefix);
        let mut name = format!("{database}/sessions/{kind}{HAS_PREFIX}{prefix:08x}{id:016x}");
        if !template.creator_role.is_empty() {
            name = format!("{name}-{}", template.creator_role);
        }
        let time = Some(convert::write_timestamp(now));
        let session = Session {
            name: name.clone(),
            create_time: time,
            approximate_last_use_time: time,
            ..template
        };
        if !session.multiplexed {
            let mut known = self.known.lock();
            if known.created.len() >= KNOWN_MAX {
                known.created.pop_first();
            }
            known.created.insert(name, session.clone());
        }
        session
    }

    /// Finds a session by its name.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub fn find(&self, name: &str) -> Result<Named, Status> {
        let missing = || failure::no_session(name);
        let (database, rest) = DatabaseName::split(name).map_err(|_| missing())?;
        let id = rest.strip_prefix("sessions/").ok_or_else(missing)?;
        let role = id.get(REGULAR.len() + DIGITS..).and_then(|rest| rest.strip_prefix('-'));
        let role = role.map(str::to_owned);
        let prefix =
            id.get(REGULAR.len()..).and_then(|rest| rest.strip_prefix(HAS_PREFIX)?.get(..8));
        let prefix = prefix.and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let prefix = prefix.ok_or_else(missing)?;
        if id.starts_with(MULTIPLEXED) {
            return Ok(Named { database, regular: None, role, prefix });
        }
        if !id.starts_with(REGULAR) || self.known.lock().deleted.contains(name) {
            return Err(missing());
        }
        Ok(Named { database, regular: Some(name.to_owned()), role, prefix })
    }

    /// Describes a session.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub fn describe(&self, name: &str) -> Result<Session, Status> {
        let Named { regular, role, .. } = self.find(name)?;
        let known = self.known.lock().created.get(name).cloned();
        let unknown = || Session {
            name: name.to_owned(),
            multiplexed: regular.is_none(),
            creator_role: role.unwrap_or_default(),
            ..Session::default()
        };
        Ok(known.unwrap_or_else(unknown))
    }

    /// Deletes a session, if it exists.
    pub fn delete(&self, name: &str) {
        let mut known = self.known.lock();
        known.created.remove(name);
        if known.deleted.len() >= KNOWN_MAX {
            known.deleted.pop_first();
        }
        known.deleted.insert(name.to_owned());
    }

    /// Lists the regular sessions that this process has created for a database, and that match a
    /// [`Filter`].
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the filter is invalid.
    pub fn list(&self, database: &DatabaseName, filter: &str) -> Result<Vec<Session>, Status> {
        let filter = Filter::parse(filter)?;
        let (known, prefix) = (self.known.lock(), format!("{database}/sessions/"));
        let own = known.created.range(prefix.clone()..);
        let mut found = Vec::new();
        for (_, session) in own.take_while(|(name, _)| name.starts_with(&prefix)) {
            if filter.accepts("google.spanner.v1.Session", session)? {
                found.push(session.clone());
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_good_at_every_server() {
        let database = DatabaseName::parse("projects/p/instances/i/databases/d").expect("valid");
        let here = Sessions::default();
        let multiplexed = Session { multiplexed: true, ..Session::default() };
        let labels = [("env".to_owned(), "test".to_owned())].into();
        let labelled = Session { labels, ..Session::default() };
        let one = here.create(&database, Prefix::MAIN, 1, multiplexed, Timestamp::MIN);
        let other = here.create(&database, Prefix::MAIN, 2, labelled, Timestamp::MIN);
        assert!(one.multiplexed && !other.multiplexed);
        let elsewhere = Sessions::default();
        assert!(elsewhere.find(&one.name).expect("known").regular.is_none());
        assert_eq!(elsewhere.find(&other.name).expect("known").database, database);
        assert_eq!(elsewhere.find(&other.name).expect("known").role, None);
        let limited = Session { creator_role: "reader_1".into(), ..Session::default() };
        let limited = here.create(&database, Prefix::MAIN, 3, limited, Timestamp::MIN).name;
        assert_eq!(elsewhere.find(&limited).expect("known").role.as_deref(), Some("reader_1"));
        assert_eq!(elsewhere.describe(&limited).expect("known").creator_role, "reader_1");

        assert_eq!(here.list(&database, "labels.env:test").expect("valid").len(), 1);
        assert_eq!(here.list(&database, "labels.env:other").expect("valid").len(), 0);
        here.delete(&other.name);
        here.delete(&limited);
        assert_eq!(here.list(&database, "").expect("valid").len(), 0);
        assert!(here.find(&other.name).is_err());
        assert!(here.find("projects/p/instances/i/databases/d/sessions/x").is_err());
    }
}
