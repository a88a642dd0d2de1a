//! Finds or begins a request's transaction.

use super::results::Resume;
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::gateway::{Gateway, Session};
use crate::session::transactions::{OpenTransaction, is_read_write};
use bytes::{Buf, BufMut, Bytes};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::read_write::ReadLockMode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::{
    IsolationLevel, Mode, ReadOnly, read_only::TimestampBound as Wanted,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    DirectedReadOptions, Transaction, TransactionOptions, TransactionSelector,
};
use sql::{Database, ErrorKind, ReadOnlyTransaction};
use sql::{IsolationRequest, Level, ReadLocks};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tables::encoding::Prefix;
use tonic::Status;
use truetime::Timestamp;
use txn::client::TimestampBound;

/// The first byte of a read-only transaction id. The rest of the id holds the read timestamp and
/// the database prefix, so any server can accept it.
const READ_ONLY: u8 = b'r';
/// The first byte of a partitioned DML transaction id. It is followed by the database prefix.
const PARTITIONED: u8 = b'p';
/// The same for a transaction that change streams may leave out.
const EXCLUDED: u8 = b'x';
/// How far in the future a read timestamp may be. The read waits until then.
const AHEAD_MAX: Duration = Duration::from_secs(3_600);

/// The transaction that a request runs in.
pub(super) enum Chosen {
    /// A read-only transaction, and its description if the response must contain one.
    ReadOnly(Box<ReadOnlyTransaction>, Option<Box<Transaction>>),
    /// A read-write transaction. `is_new` is true if this request began it.
    ReadWrite { open: Arc<OpenTransaction>, is_new: bool },
    /// Partitioned DML: the statement runs in transactions of its own.
    Partitioned { is_excluded: bool },
}

/// Finds or begins the transaction that a request specifies. If the request resumes a stream,
/// `resume` is its position.
///
/// # Errors
/// Fails if the options are invalid, or if the session's database has no such transaction.
pub(super) async fn choose(
    gateway: &Gateway,
    session: &Session,
    selector: Option<TransactionSelector>,
    resume: Option<Resume>,
) -> Result<Chosen, Status> {
    match selected(gateway, session, selector, resume).await? {
        Chosen::ReadOnly(early, reply) if early.catalog().since == Timestamp::MIN => {
            Ok(Chosen::ReadOnly(Box::pin(as_created(gateway, session, early)).await?, reply))
        }
        chosen => Ok(chosen),
    }
}

/// A read before `CreateDatabase` sees that call's tables, without rows, as in Cloud Spanner.
async fn as_created(
    gateway: &Gateway,
    session: &Session,
    early: Box<ReadOnlyTransaction>,
) -> Result<Box<ReadOnlyTransaction>, Status> {
    match gateway.created_empty(&session.name).await?.filter(|at| *at > early.timestamp()) {
        Some(at) => {
            at_bound(&session.database, TimestampBound::ReadTimestamp(at)).await.map(Box::new)
        }
        None => Ok(early),
    }
}

async fn selected(
    gateway: &Gateway,
    session: &Session,
    selector: Option<TransactionSelector>,
    resume: Option<Resume>,
) -> Result<Chosen, Status> {
    let database = &session.database;
    let mut selector = selector.and_then(|selector| selector.selector);
    if let Some(resume) = resume {
        resume.check(database.prefix())?;
        selector = continued(selector, resume)?;
    }
    let resumed = resume.map(|resume| resume.at).filter(|at| *at > Timestamp::MIN);
    match selector {
        None => read_only(database, &ReadOnly::default(), true, resumed).await,
        Some(Selector::SingleUse(options)) => match options.mode {
            None => read_only(database, &ReadOnly::default(), true, resumed).await,
            Some(Mode::ReadOnly(options)) => read_only(database, &options, true, resumed).await,
            Some(_) => Err(failure::invalid(
                "A single-use transaction of a query or read must be read-only",
            )),
        },
        Some(Selector::Begin(options)) => match &options.mode {
            Some(Mode::ReadOnly(options)) => read_only(database, options, false, resumed).await,
            Some(Mode::ReadWrite(_)) => {
                let open = begin_read_write(gateway, session, &options).await?;
                Ok(Chosen::ReadWrite { open, is_new: true })
            }
            _ => Err(failure::invalid("BeginTransaction begins a transaction of this kind")),
        },
        Some(Selector::Id(id)) if is_read_write(&id) => {
            let open = gateway.transactions.find_own(database, &id)?;
            Ok(Chosen::ReadWrite { open, is_new: false })
        }
        Some(Selector::Id(id)) if is_partitioned(database.prefix(), &id) => {
            Ok(Chosen::Partitioned { is_excluded: id[0] == EXCLUDED })
        }
        Some(Selector::Id(id)) => {
            let at = timestamp_of(database.prefix(), &id);
            let at = at.ok_or_else(|| Status::not_found("Transaction not found"))?;
            let transaction = at_bound(database, TimestampBound::ReadTimestamp(at)).await?;
            Ok(Chosen::ReadOnly(Box::new(transaction), None))
        }
    }
}

/// The selector for the rest of a stream. Clients repeat their first selector, or send the id from
/// the stream's metadata, which is empty for a single-use transaction.
fn continued(selector: Option<Selector>, resume: Resume) -> Result<Option<Selector>, Status> {
    match selector {
        Some(Selector::Id(id)) if id.is_empty() => Ok(None),
        // A new transaction would have neither the locks nor the writes behind the rows so far.
        Some(Selector::Begin(TransactionOptions { mode: Some(Mode::ReadWrite(_)), .. })) => {
            let lost = || failure::aborted("A stream cannot be resumed in a new transaction");
            Ok(Some(Selector::Id(Bytes::copy_from_slice(&resume.begun.ok_or_else(lost)?))))
        }
        other => Ok(other),
    }
}

/// Rejects directed reads (reads that choose their replicas) unless the transaction is read-only.
///
/// # Errors
/// `INVALID_ARGUMENT`.
pub(super) fn check_directed(
    selector: Option<&TransactionSelector>,
    directed: Option<&DirectedReadOptions>,
) -> Result<(), Status> {
    let writes = match selector.and_then(|selector| selector.selector.as_ref()) {
        Some(Selector::Begin(options)) => matches!(options.mode, Some(Mode::ReadWrite(_))),
        Some(Selector::Id(id)) => {
            is_read_write(id) || matches!(id.first(), Some(&PARTITIONED | &EXCLUDED))
        }
        Some(Selector::SingleUse(_)) | None => false,
    };
    if writes && directed.is_some() {
        let message = "Directed reads can only be performed in a read-only transaction";
        return Err(failure::invalid(message));
    }
    Ok(())
}

/// Rejects `Commit` and `Rollback` for the kinds of transactions that have no end.
///
/// # Errors
/// `FAILED_PRECONDITION`.
pub(super) fn check_can_end(database: Prefix, id: &Bytes) -> Result<(), Status> {
    if timestamp_of(database, id).is_some() || is_partitioned(database, id) {
        let message = "A read-only or partitioned DML transaction has no commit and no rollback";
        return Err(Status::failed_precondition(message));
    }
    Ok(())
}

/// Begins a transaction, for `BeginTransaction`.
///
/// # Errors
/// Fails if the options are invalid.
pub(super) async fn begin(
    gateway: &Gateway,
    session: &Session,
    options: &TransactionOptions,
) -> Result<Transaction, Status> {
    match &options.mode {
        Some(Mode::ReadOnly(options)) => {
            let chosen = read_only(&session.database, options, false, None).await?;
            let Chosen::ReadOnly(_, Some(reply)) = chosen else {
                return Err(Status::internal("A transaction has no description"));
            };
            Ok(*reply)
        }
        Some(Mode::ReadWrite(_)) => {
            let open = begin_read_write(gateway, session, options).await?;
            Ok(Transaction { id: open.id.clone(), ..Transaction::default() })
        }
        Some(Mode::PartitionedDml(_)) => {
            let kind = if options.exclude_txn_from_change_streams { EXCLUDED } else { PARTITIONED };
            let id = [&[kind], session.database.prefix().as_bytes()].concat().into();
            Ok(Transaction { id, ..Transaction::default() })
        }
        None => Err(failure::invalid("The options of the transaction have no mode")),
    }
}

async fn begin_read_write(
    gateway: &Gateway,
    session: &Session,
    options: &TransactionOptions,
) -> Result<Arc<OpenTransaction>, Status> {
    let level = IsolationLevel::try_from(options.isolation_level)
        .map_err(|_| failure::invalid("The isolation level does not exist"))?;
    let level = match level {
        IsolationLevel::RepeatableRead => Level::RepeatableRead,
        IsolationLevel::Serializable | IsolationLevel::Unspecified => Level::Serializable,
    };
    let (previous, locks) = match &options.mode {
        Some(Mode::ReadWrite(mode)) => {
            (mode.multiplexed_session_previous_transaction_id.clone(), mode.read_lock_mode)
        }
        _ => Default::default(),
    };
    let locks = ReadLockMode::try_from(locks)
        .map_err(|_| failure::invalid("The read lock mode does not exist"))?;
    let locks = match locks {
        ReadLockMode::Unspecified => ReadLocks::Unspecified,
        ReadLockMode::Pessimistic => ReadLocks::Pessimistic,
        ReadLockMode::Optimistic => ReadLocks::Optimistic,
    };
    let begun = gateway.transactions.begin(
        &gateway.ambient,
        &session.database,
        &previous,
        session.regular.as_deref(),
        IsolationRequest::SpannerApi(level, locks),
    );
    let open = begun.await?;
    open.is_excluded.store(options.exclude_txn_from_change_streams, Ordering::Relaxed);
    Ok(open)
}

async fn read_only(
    database: &Database,
    options: &ReadOnly,
    is_single_use: bool,
    resumed: Option<Timestamp>,
) -> Result<Chosen, Status> {
    let is_open = matches!(
        options.timestamp_bound,
        Some(Wanted::MinReadTimestamp(_) | Wanted::MaxStaleness(_))
    );
    if is_open && !is_single_use {
        return Err(failure::invalid(
            "min_read_timestamp and max_staleness are only for single-use transactions",
        ));
    }
    let bound = match (resumed, &options.timestamp_bound) {
        (Some(at), _) => TimestampBound::ReadTimestamp(at),
        (None, None | Some(Wanted::Strong(_))) => TimestampBound::Strong,
        (None, Some(Wanted::ReadTimestamp(at))) => {
            TimestampBound::ReadTimestamp(convert::read_timestamp(at)?)
        }
        (None, Some(Wanted::MinReadTimestamp(at))) => {
            TimestampBound::MinReadTimestamp(convert::read_timestamp(at)?)
        }
        (None, Some(Wanted::ExactStaleness(age))) => {
            TimestampBound::ExactStaleness(convert::read_duration(age)?)
        }
        (None, Some(Wanted::MaxStaleness(age))) => {
            TimestampBound::MaxStaleness(convert::read_duration(age)?)
        }
    };
    let transaction = at_bound(database, bound).await?;
    let is_wanted = !is_single_use || options.return_read_timestamp;
    if !is_wanted {
        return Ok(Chosen::ReadOnly(Box::new(transaction), None));
    }
    let at = transaction.settle().await;
    let at = at.map_err(|error| failure::status(&error, Request::Sql))?;
    let id = if is_single_use { Bytes::new() } else { id_of(database.prefix(), at) };
    let read_timestamp = options.return_read_timestamp.then(|| convert::write_timestamp(at));
    let reply = Transaction { id, read_timestamp, ..Transaction::default() };
    Ok(Chosen::ReadOnly(Box::new(transaction), Some(Box::new(reply))))
}

/// Begins a read-only transaction. If its timestamp is in the future, waits until then.
async fn at_bound(
    database: &Database,
    bound: TimestampBound,
) -> Result<ReadOnlyTransaction, Status> {
    let begun = database.begin_read_only(bound).await;
    let status = |error| failure::status(&error, Request::Sql);
    match (&begun, bound) {
        (Err(error), TimestampBound::ReadTimestamp(at) | TimestampBound::MinReadTimestamp(at))
            if error.kind() == ErrorKind::FutureTimestamp =>
        {
            let client = database.client();
            let now = client.now().map_err(|error| status(error.into()))?.latest();
            if at.since(now) > AHEAD_MAX {
                let message = "The read timestamp is more than an hour in the future";
                return Err(Status::deadline_exceeded(message));
            }
            client.passed(at).await.map_err(|error| status(error.into()))?;
            database.begin_read_only(bound).await.map_err(status)
        }
        _ => begun.map_err(status),
    }
}

fn is_partitioned(database: Prefix, id: &[u8]) -> bool {
    matches!(id.strip_suffix(database.as_bytes()), Some([PARTITIONED | EXCLUDED]))
}

fn id_of(database: Prefix, at: Timestamp) -> Bytes {
    let mut id = vec![READ_ONLY];
    id.put_u64(at.micros());
    id.put_slice(database.as_bytes());
    id.into()
}

fn timestamp_of(database: Prefix, id: &Bytes) -> Option<Timestamp> {
    let mut rest = id.strip_prefix(&[READ_ONLY])?.strip_suffix(database.as_bytes())?;
    (rest.len() == 8).then(|| Timestamp::from_micros(rest.get_u64()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_read_only_transaction_has_its_timestamp_and_its_database() {
        let at = Timestamp::from_micros(1_700_000_000_123_456);
        let databases = [Prefix::MAIN, Prefix::from_bits(1), Prefix::from_bits(2)];
        for database in databases {
            let id = id_of(database, at);
            for other in databases {
                assert_eq!(timestamp_of(other, &id), (other == database).then_some(at));
            }
            assert_eq!(timestamp_of(database, &Bytes::from_static(b"r1")), None);
            assert_eq!(
                timestamp_of(database, &[&[PARTITIONED], database.as_bytes()].concat().into()),
                None
            );
            assert!(!is_read_write(&id));
        }
    }
}
