//! What a leader is to each attempt, in the terms of the paper's §4.2.1.
//!
//! ```text
//!   participant   Active ─► Preparing ─► Prepared ─► Settling
//!   only reads    Active ─► Validated ─► Ended
//!   coordinator   Active ◄► Collecting ─► Proposed ─► Chosen
//!   aborts        Active ─► Ended       Collecting, Ended ─► Doomed ─► Aborting
//! ```
//!
//! [`Roles::set`] lists all legal changes. An attempt loses its role when the group applies its outcome. Roles are only in memory: a new
//! leader starts the prepared attempts at `Prepared`, and other attempts with portions at `Ended`.

use super::RequestId;
use super::coordinator::Deciding;
use super::participant::Validated;
use proto::{Error, TxnId};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// The state of one attempt at a leader.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// It takes locks under wound-wait, and its client sends keep-alives (X2, X4).
    Active(Active),
    /// A participant has the write locks and logs its prepare record. The requests wait for that.
    Preparing(Vec<RequestId>),
    /// The participant has notified the coordinator. Only the outcome frees its locks (X6).
    Prepared,
    /// The participant logs the outcome.
    Settling,
    /// A participant without writes logs nothing, and promises to keep its read locks (X6).
    Validated(Validated),
    /// The coordinator acquires its write locks and hears from the participants. A participant's
    /// message may precede the commit request.
    Collecting(Box<Deciding>),
    /// The coordinator has picked the commit timestamp, and logs the commit record (X7).
    Proposed(Box<Deciding>),
    /// Paxos has chosen the record. Commit wait keeps it from being applied (X8).
    Chosen(Box<Deciding>),
    /// The coordinator must abort with this error, as soon as its lease has room for a timestamp.
    Doomed(Box<Deciding>, Error),
    /// The coordinator logs the abort (X9).
    Aborting(Box<Deciding>, Error),
    /// It was wounded, or has otherwise ended without a record. Its late requests are refused (X3).
    /// If it has committed without writes, a repeated commit gets the timestamp `read_at` (X9).
    Ended { at: Timestamp, read_at: Option<Timestamp> },
}

/// An attempt that may take further locks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Active {
    pub last_seen: Timestamp,
    /// Whether its commit was returned. A copy of that request is then returned too (Z19).
    pub has_yielded: bool,
    /// When it arrived, and how many keys it has locked or read since (Z11).
    pub since: Timestamp,
    pub keys: usize,
    /// Requests with numbers from 1 to this one are refused (G48).
    pub freed_upto: u32,
}

impl Active {
    pub fn new(now: Interval) -> Active {
        Active {
            last_seen: now.latest(),
            has_yielded: false,
            since: now.latest(),
            keys: 0,
            freed_upto: 0,
        }
    }
}

impl Role {
    /// Whether the group is a participant that has voted to commit, or is about to.
    pub fn is_promised(&self) -> bool {
        matches!(self, Role::Preparing(_) | Role::Prepared | Role::Settling | Role::Validated(_))
    }

    /// Whether the attempt can no longer be wounded (X2).
    pub fn is_immune(&self) -> bool {
        self.is_promised() || matches!(self, Role::Proposed(_) | Role::Chosen(_))
    }

    /// Whether the attempt can no longer commit through this leader.
    pub fn is_lost(&self) -> bool {
        matches!(self, Role::Doomed(..) | Role::Aborting(..) | Role::Ended { .. })
    }

    pub fn deciding(&mut self) -> Option<&mut Deciding> {
        match self {
            Role::Collecting(of) | Role::Proposed(of) | Role::Chosen(of) => Some(of),
            Role::Doomed(of, _) | Role::Aborting(of, _) => Some(of),
            _ => None,
        }
    }

    /// The requests that wait for this role's next step.
    pub fn into_requests(mut self) -> Vec<RequestId> {
        match self {
            Role::Preparing(requests) => requests,
            _ => self.deciding().map(|deciding| deciding.requests()).unwrap_or_default(),
        }
    }
}

/// The roles of all attempts. Only [`set`](Self::set) changes one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roles {
    open: BTreeMap<TxnId, Role>,
    /// A busy group has thousands of these, and most periodic work skips them.
    ended: BTreeMap<TxnId, Role>,
}

impl Roles {
    /// Changes the role of an attempt, and returns the old one.
    pub fn set(&mut self, txn: TxnId, next: impl Into<Option<Role>>) -> Option<Role> {
        use Role::*;
        let (old, next) = (self.open.remove(&txn).or_else(|| self.ended.remove(&txn)), next.into());
        assert!(
            matches!(
                (&old, &next),
                (None, Some(Active(_) | Collecting(_) | Prepared | Ended { .. }))
                    | (Some(Active(_)), None | Some(Collecting(_) | Ended { .. }))
                    | (Some(Active(_)), Some(Preparing(_) | Validated(_)))
                    | (Some(Preparing(_)), Some(Prepared))
                    | (Some(Prepared), Some(Settling))
                    | (Some(Collecting(_)), None | Some(Active(_) | Proposed(_) | Doomed(..)))
                    | (Some(Proposed(_)), Some(Chosen(_)))
                    | (Some(Doomed(..)), Some(Aborting(..)))
                    | (Some(Validated(_) | Collecting(_) | Doomed(..)), Some(Ended { .. }))
                    | (Some(Ended { .. }), Some(Ended { .. } | Doomed(..)))
                    | (None | Some(Prepared | Settling), None)
                    | (Some(Proposed(_) | Chosen(_) | Aborting(..)), None)
            ),
            "{txn} cannot go from {old:?} to {next:?}"
        );
        let map = if matches!(next, Some(Ended { .. })) { &mut self.ended } else { &mut self.open };
        map.extend(next.map(|role| (txn, role)));
        old
    }

    /// Gives a coordinator's records to its next role.
    pub fn pass_on(
        &mut self,
        txn: TxnId,
        next: impl FnOnce(Box<Deciding>) -> Role,
    ) -> &mut Deciding {
        let deciding = std::mem::take(self.deciding(txn).expect("it coordinates"));
        self.set(txn, next(Box::new(deciding)));
        self.deciding(txn).expect("it still does")
    }

    pub fn get(&self, txn: TxnId) -> Option<&Role> {
        self.open.get(&txn).or_else(|| self.ended.get(&txn))
    }

    /// The role of an attempt that has not ended.
    pub fn get_mut(&mut self, txn: TxnId) -> Option<&mut Role> {
        self.open.get_mut(&txn)
    }

    /// `None` if the attempt is unknown, or takes no further locks.
    pub fn active(&mut self, txn: TxnId) -> Option<&mut Active> {
        match self.get_mut(txn)? {
            Role::Active(active) => Some(active),
            Role::Collecting(deciding) => deciding.active.as_mut(),
            _ => None,
        }
    }

    /// `None` unless this group coordinates the attempt.
    pub fn deciding(&mut self, txn: TxnId) -> Option<&mut Deciding> {
        self.get_mut(txn)?.deciding()
    }

    /// The attempts that have not ended.
    pub fn open(&self) -> &BTreeMap<TxnId, Role> {
        &self.open
    }

    /// Those of them whose roles pass a test.
    pub fn select(&self, is_meant: impl Fn(&Role) -> bool) -> Vec<TxnId> {
        self.open.iter().filter(|(_, role)| is_meant(role)).map(|(txn, _)| *txn).collect()
    }

    #[cfg(feature = "plants")]
    pub fn all(&self) -> impl Iterator<Item = &Role> {
        self.open.values().chain(self.ended.values())
    }

    pub fn forget_ended(&mut self, before: Timestamp) {
        self.ended.retain(|_, role| matches!(role, Role::Ended { at, .. } if *at >= before));
    }

    pub fn into_requests(self) -> impl Iterator<Item = RequestId> {
        self.open.into_values().flat_map(Role::into_requests)
    }
}
