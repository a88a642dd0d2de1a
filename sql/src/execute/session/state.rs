//! The one state machine of a session, for every interface (G17).
//!
//! ```text
//!          a batch of the port              BEGIN             an error at the port
//!   Idle ──────────────────────► Implicit ────────► Explicit ─────────────────────► Failed
//!     │                             │                ▲  │  ▲       ROLLBACK TO        │
//!     └─────────────────────────────│──── BEGIN ─────┘  │  └──────────────────────────┤
//!                                   └───────────────────┴──── a lost lock ──► Aborted ◄┘
//! ```
//!
//! `COMMIT` and `ROLLBACK` lead back to `Idle`. Only the PostgreSQL port reports errors to the
//! session. Elsewhere, a failed statement is undone, and the transaction goes on.

use super::KeepAlive;
use crate::execute::transaction::{ReadOnlyTransaction, Transaction};
use language::syntax::session::Characteristics;
use tables::Error;

/// Which statements a session accepts.
#[derive(Debug, Default, PartialEq)]
pub(crate) enum Phase {
    /// No transaction is open, so each statement is one by itself.
    #[default]
    Idle,
    /// The statements of one batch form a transaction, which ends with the batch.
    Implicit,
    /// `BEGIN` has opened a transaction.
    Explicit,
    /// A statement has failed. The transaction can only end, or return to a savepoint.
    Failed,
    /// The transaction has lost its locks, and can only end.
    Aborted { cause: Error, is_implicit: bool },
}

/// What happens to a transaction.
pub(super) enum Event {
    BeginImplicit,
    Begin,
    Fail,
    RollBackTo,
    Abort(Error),
    End,
}

impl Phase {
    /// Applies an event. One that does not fit the phase changes nothing.
    pub(super) fn advance(&mut self, event: Event) {
        use Phase::{Aborted, Explicit, Failed, Idle, Implicit};
        *self = match (std::mem::take(self), event) {
            (Idle, Event::BeginImplicit) => Implicit,
            (Idle | Implicit, Event::Begin) | (Failed, Event::RollBackTo) => Explicit,
            (Explicit, Event::Fail) => Failed,
            (Implicit, Event::Abort(cause)) => Aborted { cause, is_implicit: true },
            (Explicit | Failed, Event::Abort(cause)) => Aborted { cause, is_implicit: false },
            (_, Event::End) => Idle,
            (phase, _) => phase,
        };
    }
}

/// What the open transaction reads and writes with.
#[derive(Default)]
pub(super) enum Work {
    /// No transaction is open, or it has freed its locks after a failure.
    #[default]
    None,
    /// It has not read or written yet, so `SET TRANSACTION` can still choose its kind and its level.
    Announced(Characteristics),
    ReadWrite(Box<Transaction>, KeepAlive),
    ReadOnly(Box<ReadOnlyTransaction>),
}
