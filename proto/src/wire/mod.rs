//! The encoding of calls: each becomes the oldest [`Request`] that fits, and terms for the rest.
//!
//! Some operations have no request of their own. Each travels as a request that nobody would send
//! otherwise. A veto, for example, is an empty prepare under a ballot that no leader has.

mod request;

pub(crate) use request::Request;

use crate::claim::{Change, Claim};
use crate::codec::{self, CodecError, Extended};
use crate::command::Retention;
use crate::control::{ControlReply, ControlRequest};
use crate::error::Error;
use crate::filter::Filter;
use crate::ids::{Ballot, GroupId, NodeId, TxnId};
use crate::keys::KeyRange;
use crate::level::Encoded;
use crate::locking::{Detail, Release};
use crate::operation::Manner;
use crate::operation::{
    Call, Commit, Intent, NodeOperation, Operation, Prepare, Question, Read, Readiness, Selection,
    Stage, Writes,
};
use crate::ranges::{RANGES_MAX, RangeRead};
use crate::reduction::Reduction;
use crate::request::{Age, ReadSet};
use request::Body;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// [`Operation::Collect`]. Version 0 never replaces a retention. The period distinguishes this
/// value from the retention of a new universe, which has version 0 too.
const COLLECT: Retention = Retention { version: 0, period_ms: u64::MAX, pins: BTreeMap::new() };

/// [`NodeOperation::Readiness`]. No group has this number.
const READINESS: ControlRequest = ControlRequest::Locks(GroupId(u32::MAX));

/// A call as it is sent.
type Message = Extended<Request, Term>;

/// An addition to a request.
///
/// A request with terms begins with the encoding version 2 (X14). A server answers
/// `InvalidArgument` if a term occurs twice or does not fit the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Term {
    /// A locking read of a range locks only up to the last row of a full page (X21).
    LockPage,
    /// A read of a range returns its last rows, in descending order (R7).
    Backward,
    /// A read of a range also covers these ranges, which follow it in ascending order (R8).
    MoreRanges(Vec<KeyRange>),
    /// A snapshot's page may lack the rows that fail this filter (R9).
    Filter(Filter),
    /// A locking read locks only this, and not all that its mode stands for (X17).
    Claim(Claim),
    /// A commit or a prepare locks only these columns of the listed writes (X19).
    Changes(Vec<Change>),
    /// A keep-alive lets any transaction that needs the locks take them (X25).
    Idle,
    /// A request for an outcome aborts a commit that is not proposed yet (X24).
    Cancel,
    /// In a list of locks, each mode is the [text of a claim](Claim::to_text).
    ListClaims,
    /// A snapshot's page may have only some columns, and folded rows (R13).
    Reduction(Arc<Reduction>),
    /// A commit may be returned without an effect (Z19).
    Yield,
    /// A commit or a prepare includes so many staged portions (Z9).
    Portions(u32),
    /// A prepare stands for [`Operation::Stage`].
    Stage(Intent),
    /// A request for the status stands for [`Operation::Ask`].
    Ask(Question),
    /// A request for the status stands for [`Operation::Left`].
    Left(u64),
    /// The receiver passes the call on to this node (Z20).
    Onward(NodeId),
    /// A locking read or a stage does not wound as usual (G23, G25).
    Manner(Manner),
    /// A keep-alive stands for [`Operation::Stall`].
    Stall(bool),
    /// A locking read has a number, an aim or a snapshot.
    Detail(Detail),
    /// A keep-alive stands for [`Operation::Release`].
    Release(Release),
}

impl Encoded for Message {
    fn encoded(&self) -> Vec<u8> {
        self.encode()
    }
}

impl Call {
    /// Decodes a call. The inner error is the answer to a call whose terms do not fit (X15).
    ///
    /// # Errors
    /// [`CodecError`] if the bytes are no call.
    pub fn decode(bytes: &[u8]) -> Result<Result<Call, Error>, CodecError> {
        let (request, terms) = Message::decode(bytes)?.into_parts();
        let mut call = Call::from(request);
        let has_terms = !terms.is_empty();
        let fits = |term| match term {
            Term::Onward(node) => call.onward.replace(node).is_none(),
            term => add_term(&mut call.operation, term),
        };
        if !terms.into_iter().all(fits) {
            let why = "a term occurs twice, or does not fit the request";
            return Ok(Err(Error::InvalidArgument(why.into())));
        }
        if let Operation::Prepare(Prepare { txn, age, coordinator, .. }) = call.operation
            && call.ballot == Some(Ballot::default())
            && call.operation == Operation::Prepare(empty_prepare(txn, age, coordinator))
        {
            (call.ballot, call.operation) = (None, Operation::Veto { txn, age, coordinator });
        }
        Ok(match call.operation.selection() {
            Some(Selection::Ranges(read)) if has_terms => read.check().map(|()| call),
            _ => Ok(call),
        })
    }

    /// Returns the message that carries this call.
    pub fn into_message(self) -> impl Encoded {
        let Call { group, generation, ballot, deadline, onward, operation } = self;
        let is_veto = matches!(operation, Operation::Veto { .. });
        let ballot = if is_veto { Some(Ballot::default()) } else { ballot };
        let mut terms = Vec::from_iter(onward.map(Term::Onward));
        let body = body_of(operation, &mut terms);
        Message::new(Request { group, generation, ballot, deadline, body }, terms)
    }
}

impl Operation {
    /// The parts of the operation that travel beside its request, for traces.
    pub fn terms(&self) -> Vec<impl std::fmt::Debug + use<>> {
        let mut terms = Vec::new();
        body_of(self.clone(), &mut terms);
        terms
    }
}

impl From<Request> for Call {
    fn from(request: Request) -> Call {
        let Request { group, generation, ballot, deadline, body } = request;
        Call { group, generation, ballot, deadline, onward: None, operation: body.into() }
    }
}

impl From<Body> for Operation {
    fn from(body: Body) -> Operation {
        match body {
            Body::Read { txn, age, holds_locks, mode, what } => {
                let (claim, what) = (mode.into(), what.into());
                Operation::Read(Read {
                    txn,
                    age,
                    holds_locks,
                    claim,
                    what,
                    manner: Manner::Wounding,
                    detail: Detail::default(),
                })
            }
            Body::Snapshot { at, what } => Operation::Snapshot { at, what: what.into() },
            Body::SafeTime { what } => Operation::SafeTime { what },
            Body::Prepare { .. }
            | Body::PrepareStamped { .. }
            | Body::Commit { .. }
            | Body::CommitStamped { .. } => body.with_absent(Vec::new()).into(),
            Body::PrepareIfAbsent {
                txn,
                age,
                holds_locks,
                coordinator,
                writes: rows,
                handover,
                stamps,
                absent,
            } => {
                let stamps = stamps.unwrap_or_default();
                let writes = Writes { rows, stamps, absent, ..Writes::default() };
                Operation::Prepare(Prepare { txn, age, holds_locks, coordinator, writes, handover })
            }
            Body::CommitIfAbsent {
                txn,
                age,
                holds_locks,
                writes: rows,
                participants,
                before,
                stamps,
                absent,
            } => {
                let is_stamped = stamps.is_some();
                let stamps = stamps.unwrap_or_default();
                let writes = Writes { rows, stamps, absent, ..Writes::default() };
                let commit = Commit {
                    txn,
                    age,
                    holds_locks,
                    writes,
                    participants,
                    before,
                    is_stamped,
                    yields: false,
                };
                Operation::Commit(commit)
            }
            Body::Rollback { txn } => Operation::Rollback { txn },
            Body::KeepAlive { txn } => Operation::KeepAlive { txn, is_idle: false },
            Body::Resolve { txn } => Operation::Resolve { txn, cancels: false },
            Body::Copy(part) => Operation::Copy(part),
            Body::Copied(range) => Operation::Copied(range),
            Body::Retain(retention) if retention == COLLECT => Operation::Collect,
            Body::Retain(retention) => Operation::Retain(retention),
            Body::Status => Operation::Status,
            Body::Members(members) => Operation::Members(members),
            Body::Transfer { to } => Operation::Transfer { to },
            Body::Locks(range) => Operation::Locks { range, lists_claims: false },
        }
    }
}

/// Returns the oldest body that fits, and appends the terms that it lacks.
fn body_of(operation: Operation, terms: &mut Vec<Term>) -> Body {
    match operation {
        Operation::Read(Read { txn, age, holds_locks, claim, what, manner, detail }) => {
            let (what, mode) = (read_set_of(what, terms), claim.mode());
            terms.extend((claim != mode.into()).then_some(Term::Claim(claim)));
            terms.extend((manner != Manner::Wounding).then_some(Term::Manner(manner)));
            terms.extend((detail != Detail::default()).then_some(Term::Detail(detail)));
            Body::Read { txn, age, holds_locks, mode, what }
        }
        Operation::Snapshot { at, what } => Body::Snapshot { at, what: read_set_of(what, terms) },
        Operation::SafeTime { what } => Body::SafeTime { what },
        Operation::Prepare(Prepare { txn, age, holds_locks, coordinator, writes, handover }) => {
            let body =
                |writes| Body::Prepare { txn, age, holds_locks, coordinator, writes, handover };
            with_writes(body, writes, false, terms)
        }
        Operation::Veto { txn, age, coordinator } => {
            body_of(Operation::Prepare(empty_prepare(txn, age, coordinator)), terms)
        }
        Operation::Commit(commit) => {
            let Commit { txn, age, holds_locks, writes, participants, before, is_stamped, yields } =
                commit;
            terms.extend(yields.then_some(Term::Yield));
            let body =
                |writes| Body::Commit { txn, age, holds_locks, writes, participants, before };
            with_writes(body, writes, is_stamped, terms)
        }
        Operation::Stage(Stage { txn, age, holds_locks, writes, intent, manner }) => {
            let (coordinator, handover) = (GroupId::ROOT, None);
            let prepare = Prepare { txn, age, holds_locks, coordinator, writes, handover };
            let body = body_of(Operation::Prepare(prepare), terms);
            terms.push(Term::Stage(intent));
            terms.extend((manner != Manner::Wounding).then_some(Term::Manner(manner)));
            body
        }
        Operation::Stall { txn, is_stalled } => {
            terms.push(Term::Stall(is_stalled));
            Body::KeepAlive { txn }
        }
        Operation::Release(txn, release) => {
            terms.push(Term::Release(release));
            Body::KeepAlive { txn }
        }
        Operation::Left(client) => {
            terms.push(Term::Left(client));
            Body::Status
        }
        Operation::Ask(question) => {
            terms.push(Term::Ask(question));
            Body::Status
        }
        Operation::Rollback { txn } => Body::Rollback { txn },
        Operation::KeepAlive { txn, is_idle } => {
            terms.extend(is_idle.then_some(Term::Idle));
            Body::KeepAlive { txn }
        }
        Operation::Resolve { txn, cancels } => {
            terms.extend(cancels.then_some(Term::Cancel));
            Body::Resolve { txn }
        }
        Operation::Copy(part) => Body::Copy(part),
        Operation::Copied(range) => Body::Copied(range),
        Operation::Retain(retention) => Body::Retain(retention),
        Operation::Collect => Body::Retain(COLLECT),
        Operation::Status => Body::Status,
        Operation::Members(members) => Body::Members(members),
        Operation::Transfer { to } => Body::Transfer { to },
        Operation::Locks { range, lists_claims } => {
            terms.extend(lists_claims.then_some(Term::ListClaims));
            Body::Locks(range)
        }
    }
}

fn empty_prepare(txn: TxnId, age: Age, coordinator: GroupId) -> Prepare {
    Prepare { txn, age, holds_locks: true, coordinator, writes: Writes::default(), handover: None }
}

fn with_writes(
    plain: impl FnOnce(Vec<crate::keys::Write>) -> Body,
    writes: Writes,
    is_stamped: bool,
    terms: &mut Vec<Term>,
) -> Body {
    let Writes { rows, stamps, absent, changes, portions } = writes;
    terms.extend((portions > 0).then_some(Term::Portions(portions)));
    let mut body = plain(rows);
    if is_stamped || !stamps.is_empty() {
        body = body.with_stamps(stamps);
    }
    terms.extend((!changes.is_empty()).then_some(Term::Changes(changes)));
    if absent.is_empty() { body } else { body.with_absent(absent) }
}

fn read_set_of(selection: Selection, terms: &mut Vec<Term>) -> ReadSet {
    let RangeRead { ranges, rows, is_backward, locks_page, filter, reduction } = match selection {
        Selection::Plain(read_set) => return read_set,
        Selection::Ranges(read) => read,
    };
    let mut ranges = ranges.into_iter();
    let range = ranges.next().expect("`Selection::ranges` needs a range");
    terms.extend(locks_page.then_some(Term::LockPage));
    terms.extend(is_backward.then_some(Term::Backward));
    terms.extend((ranges.len() > 0).then(|| Term::MoreRanges(ranges.collect())));
    terms.extend((!filter.is_empty()).then_some(Term::Filter(filter)));
    terms.extend(reduction.map(Term::Reduction));
    ReadSet::Range { range, max_rows: rows }
}

/// Returns `false` if the term does not fit the operation, or if that has it already.
fn add_term(operation: &mut Operation, term: Term) -> bool {
    match (term, &mut *operation) {
        (Term::Claim(wanted), Operation::Read(Read { claim, .. })) => {
            let mode = claim.mode();
            wanted.fits(mode) && std::mem::replace(claim, wanted) == mode.into()
        }
        (
            Term::Changes(changes),
            Operation::Prepare(Prepare { writes, .. }) | Operation::Commit(Commit { writes, .. }),
        ) => !changes.is_empty() && std::mem::replace(&mut writes.changes, changes).is_empty(),
        (
            Term::Portions(count),
            Operation::Prepare(Prepare { writes, .. }) | Operation::Commit(Commit { writes, .. }),
        ) => std::mem::replace(&mut writes.portions, count) == 0,
        (
            Term::Stage(intent),
            &mut Operation::Prepare(Prepare {
                txn,
                age,
                holds_locks,
                ref mut writes,
                handover: None,
                ..
            }),
        ) => {
            let writes = std::mem::take(writes);
            *operation = Operation::Stage(Stage {
                txn,
                age,
                holds_locks,
                writes,
                intent,
                manner: Manner::Wounding,
            });
            true
        }
        (
            Term::Manner(wanted),
            Operation::Read(Read { manner, .. }) | Operation::Stage(Stage { manner, .. }),
        ) => wanted != Manner::Wounding && std::mem::replace(manner, wanted) == Manner::Wounding,
        (Term::Stall(is_stalled), &mut Operation::KeepAlive { txn, is_idle: false }) => {
            *operation = Operation::Stall { txn, is_stalled };
            true
        }
        (Term::Detail(wanted), Operation::Read(Read { detail, .. })) => {
            wanted != Detail::default() && std::mem::replace(detail, wanted) == Detail::default()
        }
        (Term::Release(release), &mut Operation::KeepAlive { txn, is_idle: false }) => {
            *operation = Operation::Release(txn, release);
            true
        }
        (Term::Left(client), Operation::Status) => {
            *operation = Operation::Left(client);
            true
        }
        (Term::Ask(question), Operation::Status) => {
            *operation = Operation::Ask(question);
            true
        }
        (Term::Yield, Operation::Commit(Commit { yields: flag, .. }))
        | (Term::Idle, Operation::KeepAlive { is_idle: flag, .. })
        | (Term::Cancel, Operation::Resolve { cancels: flag, .. })
        | (Term::ListClaims, Operation::Locks { lists_claims: flag, .. }) => {
            !std::mem::replace(flag, true)
        }
        (Term::Filter(_) | Term::Reduction(_), Operation::Read(_))
        | (Term::LockPage, Operation::Snapshot { .. }) => false,
        (term, Operation::Read(Read { what, .. }) | Operation::Snapshot { what, .. }) => {
            add_range_term(what, term)
        }
        _ => false,
    }
}

fn add_range_term(selection: &mut Selection, term: Term) -> bool {
    if let Selection::Plain(ReadSet::Range { range, max_rows }) = selection {
        *selection = Selection::Ranges(RangeRead::new(vec![range.clone()], *max_rows));
    }
    let Selection::Ranges(read) = selection else { return false };
    match term {
        Term::LockPage if !read.locks_page => read.locks_page = true,
        Term::Backward if !read.is_backward => read.is_backward = true,
        Term::MoreRanges(more)
            if read.ranges.len() == 1 && (1..=RANGES_MAX).contains(&more.len()) =>
        {
            read.ranges.extend(more);
        }
        Term::Filter(filter) if read.filter.is_empty() && filter.is_valid() => read.filter = filter,
        Term::Reduction(reduction) if read.reduction.is_none() && reduction.is_valid() => {
            read.reduction = Some(reduction);
        }
        _ => return false,
    }
    true
}

impl NodeOperation {
    /// Decodes an operation.
    ///
    /// # Errors
    /// [`CodecError`] if the bytes are no operation.
    pub fn decode(bytes: &[u8]) -> Result<NodeOperation, CodecError> {
        Ok(match codec::decode(bytes)? {
            READINESS => NodeOperation::Readiness,
            request => NodeOperation::Control(request),
        })
    }

    /// Returns the message that carries this operation.
    pub fn into_message(self) -> ControlRequest {
        match self {
            NodeOperation::Control(request) => request,
            NodeOperation::Readiness => READINESS,
        }
    }
}

impl Readiness {
    /// Returns the message that carries this answer.
    pub fn into_message(self) -> ControlReply {
        ControlReply::Locks(self.shortcomings.join("\n"))
    }

    /// Reads the answer of a node.
    ///
    /// # Errors
    /// The node's error, or `FailedPrecondition` for an answer of another kind.
    pub fn from_message(answer: Result<ControlReply, Error>) -> Result<Readiness, Error> {
        match answer {
            Ok(ControlReply::Locks(lines)) => {
                Ok(Readiness { shortcomings: lines.lines().map(str::to_owned).collect() })
            }
            Ok(other) => Err(Error::FailedPrecondition(format!("unexpected answer: {other:?}"))),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests;
