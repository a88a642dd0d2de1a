//! Who waits for whom in one database.

use super::{Awaited, Doing, SessionEntry, SessionList};
use crate::system::locks;
use crate::{Database, Databases};
use futures::future::{join, join_all};
use proto::keys::key_after;
use proto::locks::Lock;
use proto::retired::table_of;
use proto::{Span, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::Timestamp;

/// One look at the sessions of a database, and at its locks.
#[derive(Default)]
pub(crate) struct Look {
    pub sessions: Vec<SessionEntry>,
    pub locks: Vec<Lock>,
    /// Each names a server or a group that has not answered.
    pub warnings: Vec<String>,
    owners: BTreeMap<TxnId, i32>,
}

/// A session with all its attempts, or an attempt of no session, such as one of a Rust program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Party {
    Session(i32),
    Attempt(TxnId),
}

/// One party waits for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Wait {
    pub waiter: Party,
    pub blocker: Party,
    pub since: Timestamp,
    /// The attempt that waits, if it waits in a lock table.
    pub attempt: Option<TxnId>,
    /// Whether the wait fails if its session is a victim.
    pub may_fail: bool,
    /// Whether the blocker may end it, by letting it pass (G49).
    pub is_soft: bool,
}

impl SessionList {
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.silent.iter().map(|node| format!("{node} does not answer: its sessions are left out"))
    }
}

impl Look {
    pub async fn take(database: &Database) -> Look {
        let sessions = database.databases.list_sessions(Some(database.name()), None);
        let (list, (locks, silent)) = join(sessions, locks::read_soon(&database.schema)).await;
        let silent =
            silent.iter().map(|group| format!("{group} does not answer: its locks are left out"));
        let warnings = list.warnings().chain(silent).collect();
        let sessions = list.entries.into_iter().map(|(_, entry)| entry).collect();
        Look { warnings, ..Look::of(sessions, locks) }
    }

    pub fn of(sessions: Vec<SessionEntry>, locks: Vec<Lock>) -> Look {
        let attempts = |entry: &SessionEntry| {
            Vec::from_iter(entry.attempts.iter().map(|attempt| (*attempt, entry.id)))
        };
        let owners = sessions.iter().flat_map(attempts).collect();
        Look { sessions, locks, warnings: Vec::new(), owners }
    }

    pub fn party(&self, attempt: TxnId) -> Party {
        self.owners.get(&attempt).map_or(Party::Attempt(attempt), |id| Party::Session(*id))
    }

    /// The waits for locks of the leaders, and for advisory locks.
    pub fn waits(&self) -> BTreeSet<Wait> {
        let mut waits = BTreeSet::new();
        let judged = self.sessions.iter().flat_map(|of| of.judged.iter().map(move |id| (*id, of)));
        let judged = BTreeMap::from_iter(judged);
        let waiting = || self.locks.iter().filter(|lock| !lock.blocked_by.is_empty());
        // An attempt that waits for a range may have an incomplete table lock. That begins with the
        // first key (G45), which only other table locks meet.
        let is_first = |span: &Span| table_of(span.start()) == Some(span.start());
        let is_only_first = |span: &Span| {
            is_first(span)
                && matches!(span, Span::Range(range) if range.end == key_after(&range.start))
        };
        let ranges = waiting().filter(|lock| matches!(lock.span, Span::Range(_)));
        let ranges = ranges.map(|of| (of.txn, table_of(of.span.start()), is_only_first(&of.span)));
        let ranges = BTreeSet::from_iter(ranges);
        let may_yield = |blocker: TxnId, span: &Span| {
            let has = |only_first| ranges.contains(&(blocker, table_of(span.start()), only_first));
            has(false) || is_first(span) && has(true)
        };
        let has_passed = |own: &TxnId, other: &TxnId| {
            judged.get(own).is_some_and(|of| of.passed.iter().any(|(id, _)| id == other))
        };
        for Lock { txn, since, blocked_by, span, .. } in waiting() {
            let wait = |blocker: &TxnId| Wait {
                waiter: self.party(*txn),
                blocker: self.party(*blocker),
                since: *since,
                attempt: Some(*txn),
                may_fail: judged.contains_key(txn),
                is_soft: may_yield(*blocker, span)
                    && !(has_passed(txn, blocker) && has_passed(blocker, txn))
                    && judged.get(blocker).is_some_and(|of| !of.passed.contains(&(*txn, *since))),
            };
            waits.extend(blocked_by.iter().map(wait));
        }
        let mut holders = BTreeMap::new();
        for entry in &self.sessions {
            holders.extend(entry.advisory.iter().map(|numbers| (numbers, entry.id)));
        }
        for entry in &self.sessions {
            let Some((awaited, since)) = &entry.awaited else { continue };
            let blockers = match awaited {
                Awaited::Attempts(attempts) => attempts.iter().map(|id| self.party(*id)).collect(),
                Awaited::Advisory(numbers) => {
                    let holder = holders.get(numbers).filter(|id| **id != entry.id);
                    Vec::from_iter(holder.map(|id| Party::Session(*id)))
                }
            };
            waits.extend(blockers.into_iter().map(|blocker| Wait {
                waiter: Party::Session(entry.id),
                blocker,
                since: Timestamp::from_micros(since.cast_unsigned()),
                attempt: None,
                may_fail: true,
                is_soft: false,
            }));
        }
        waits
    }

    /// For each session that waits, the ids of those that block it. A party without an id is 0.
    pub fn blockers(&self) -> BTreeMap<i32, BTreeSet<i32>> {
        let mut all: BTreeMap<i32, BTreeSet<i32>> = BTreeMap::new();
        for Wait { waiter, blocker, .. } in self.waits() {
            if let Party::Session(id) = waiter {
                all.entry(id).or_default().insert(blocker.id().unwrap_or(0));
            }
        }
        all
    }
}

impl Party {
    pub fn id(self) -> Option<i32> {
        if let Party::Session(id) = self { Some(id) } else { None }
    }
}

#[doc(hidden)]
impl Databases {
    /// For each of these sessions that waits, the ids of those that block it.
    pub async fn blockers_of(self: &Arc<Self>, list: &SessionList) -> BTreeMap<i32, BTreeSet<i32>> {
        let active = list.entries.iter().filter(|(_, entry)| entry.doing == Doing::Active);
        let mut looks = Vec::new();
        for name in BTreeSet::from_iter(active.map(|(_, entry)| &entry.database[..])) {
            // A database that was dropped has no waits.
            let Ok(database) = self.open(name).await else { continue };
            looks.push(async move {
                if list.silent.is_empty() {
                    return Look::take(&database).await;
                }
                let own = list.entries.iter().filter(|(_, entry)| entry.database == name);
                let own = own.map(|(_, entry)| entry.clone()).collect();
                Look::of(own, locks::read_soon(&database.schema).await.0)
            });
        }
        join_all(looks).await.iter().flat_map(Look::blockers).collect()
    }
}
