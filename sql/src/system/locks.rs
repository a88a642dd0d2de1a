//! The locks that transactions in any process hold or are waiting for, as reported by the group
//! leaders.

use super::Rows;
use super::intervals::sum;
use futures::FutureExt;
use futures::future::{BoxFuture, Either, join_all, select, try_join_all};
use proto::claim::{Claim, Columns};
use proto::keys::{Span, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::locking::TableMode;
use proto::locks::{Lock, Locks};
use proto::operation::Operation;
use proto::request::ReplyBody;
use proto::{GroupId, TxnId};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::catalog::{Catalog, Column};
use tables::lease::Schema;
use tables::{Error, Row, Value};
use truetime::Timestamp;
use txn::server::locks::Mode;

const WAITS: &str =
    "INTERVAL_END TIMESTAMP, ROW_RANGE_START_KEY BYTES(MAX), LOCK_WAIT_SECONDS FLOAT64;
    SAMPLE_LOCK_REQUESTS ARRAY<LOCK_REQUEST>, SAMPLE_LOCK_REQUESTS_JSON_STRING";
const TOTAL: &str = "INTERVAL_END TIMESTAMP, TOTAL_LOCK_WAIT_SECONDS FLOAT64";

pub(super) const TABLES: &[(&str, &str, Rows)] = &[
    (
        "LOCKS",
        "ROW_RANGE_START_KEY, LOCK_MODE, TRANSACTION_ID, START_TIME TIMESTAMP, BLOCKED_BY NULL, \
         LOCKED_COLUMNS",
        Rows::Stored(locks),
    ),
    ("LOCK_STATS_TOP_MINUTE", WAITS, Rows::Stored(waits::<1>)),
    ("LOCK_STATS_TOP_10MINUTE", WAITS, Rows::Stored(waits::<10>)),
    ("LOCK_STATS_TOP_HOUR", WAITS, Rows::Stored(waits::<60>)),
    ("LOCK_STATS_TOTAL_MINUTE", TOTAL, Rows::Stored(total::<1>)),
    ("LOCK_STATS_TOTAL_10MINUTE", TOTAL, Rows::Stored(total::<10>)),
    ("LOCK_STATS_TOTAL_HOUR", TOTAL, Rows::Stored(total::<60>)),
];

/// How long [`read_soon`] waits for a group.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// For each group that stores keys of a database, a request for their locks.
fn asks(schema: &Schema) -> Vec<(GroupId, BoxFuture<'_, Result<Locks>>)> {
    let client = schema.client();
    let mut range = schema.prefix().range();
    // The range of `main` begins with root rows, which are in no table and closed to its users.
    range.start = range.start.max(prefix_end(&ROOT_PREFIX));
    let pieces = client.placement().pieces_of(&range);
    let groups: BTreeSet<GroupId> = pieces.into_iter().map(|(group, _)| group).collect();
    let ask = |group| {
        let operation = Operation::Locks { range: range.clone(), lists_claims: true };
        let answer = async move {
            match client.router().call(group, operation).await?.body {
                ReplyBody::Locks(locks) => Ok(locks),
                other => Err(Error::internal(format!("unexpected answer: {other:?}"))),
            }
        };
        (group, answer.boxed())
    };
    groups.into_iter().map(ask).collect()
}

/// Fetches the locks on a database's keys from the groups that store them.
pub(crate) async fn read(schema: &Schema) -> Result<Locks> {
    let mut all = Locks::default();
    let (_, asks): (Vec<_>, Vec<_>) = asks(schema).into_iter().unzip();
    for locks in try_join_all(asks).await? {
        all.present.extend(locks.present);
        all.past.extend(locks.past);
    }
    Ok(all)
}

/// Like [`read`], but returns the present locks, and the groups that have not answered in time.
pub(crate) async fn read_soon(schema: &Schema) -> (Vec<Lock>, Vec<GroupId>) {
    let (groups, asks): (Vec<_>, Vec<_>) = asks(schema).into_iter().unzip();
    let mut soon = Vec::new();
    for ask in asks {
        soon.push(select(ask, schema.client().pause(ANSWER_WITHIN).boxed()));
    }
    let (mut present, mut silent) = (Vec::new(), Vec::new());
    for (group, answer) in groups.into_iter().zip(join_all(soon).await) {
        match answer {
            Either::Left((Ok(locks), _)) => present.extend(locks.present),
            _ => silent.push(group),
        }
    }
    (present, silent)
}

pub(super) fn locks<'a>(
    schema: &'a Arc<Schema>,
    catalog: &'a Catalog,
) -> BoxFuture<'a, Result<Vec<Row>>> {
    Box::pin(async move {
        let row = |lock: Lock| {
            let blocked_by: Vec<String> = lock.blocked_by.iter().map(TxnId::to_string).collect();
            let claim = of_rows(Claim::from_text(&lock.mode)?);
            Some(vec![
                name(catalog, &lock.span, claim.path())?.into(),
                Mode::of(&claim).name().into(),
                lock.txn.to_string().into(),
                lock.since.into(),
                (!blocked_by.is_empty()).then(|| blocked_by.join(", ")).into(),
                columns(catalog, &claim).into(),
            ])
        };
        let mut present = read(schema).await?.present;
        present.sort_by_key(|lock| lock.blocked_by.is_empty());
        Ok(present.into_iter().filter_map(row).collect())
    })
}

/// The claim that stands for the modes of a table lock. Other claims stay as they are.
fn of_rows(claim: Claim) -> Claim {
    let Some((path, modes)) = TableMode::of(&claim) else { return claim };
    modes.last().and_then(|mode| mode.rows(path)).unwrap_or(Claim::reader(path, Columns::NONE))
}

/// The columns that a lock writes, or else those that it reads. `*` stands for the whole row, and
/// `_exists` is Cloud Spanner's name for its existence.
fn columns(catalog: &Catalog, claim: &Claim) -> String {
    let is_shared = Mode::of(claim) == Mode::Shared;
    let claimed = if is_shared { claim.reads() } else { claim.writes() };
    let table = claim.path().and_then(|id| catalog.by_id(id));
    let (Some(table), false) = (table, claimed == Columns::ALL) else { return "*".into() };
    let others = table.columns().iter().zip(table.key_places()).filter(|(_, part)| part.is_none());
    let is_claimed = |column: &&Column| claimed.contains(Columns::of([column.id]));
    let names = others.map(|(column, _)| column).filter(is_claimed).map(|column| &column.name[..]);
    is_shared.then_some("_exists").into_iter().chain(names).collect::<Vec<_>>().join(", ")
}

fn waits<'a, const MINUTES: u64>(
    schema: &'a Arc<Schema>,
    catalog: &'a Catalog,
) -> BoxFuture<'a, Result<Vec<Row>>> {
    Box::pin(async move {
        let past = read(schema).await?.past.into_iter();
        let now = schema.client().now()?.latest();
        let named = past.filter_map(|wait| {
            Some((wait.until, name(catalog, &wait.span, None)?, wait.waited_us))
        });
        let row = |((end, name), waited_us): ((Timestamp, String), u64)| {
            vec![end.into(), name.into_bytes().into(), Value::Float64(waited_us as f64 / 1e6)]
        };
        Ok(sum(named, MINUTES, now).into_iter().map(row).collect())
    })
}

/// Sums the waits that the leaders have kept.
fn total<'a, const MINUTES: u64>(
    schema: &'a Arc<Schema>,
    _: &'a Catalog,
) -> BoxFuture<'a, Result<Vec<Row>>> {
    Box::pin(async move {
        let past = read(schema).await?.past.into_iter();
        let now = schema.client().now()?.latest();
        let waits = past.map(|wait| (wait.until, (), wait.waited_us));
        let row = |((end, ()), waited_us): ((Timestamp, ()), u64)| {
            vec![end.into(), Value::Float64(waited_us as f64 / 1e6)]
        };
        Ok(sum(waits, MINUTES, now).into_iter().map(row).collect())
    })
}

/// Formats the key of a row or index entry as Cloud Spanner does: `albums(2,1)`, or `albums(2,1+)`
/// for a range that starts there. Returns `None` if the key does not belong to any table.
/// `claimed` is the id of the lock's table or index, if it has one.
fn name(catalog: &Catalog, span: &Span, claimed: Option<u32>) -> Option<String> {
    let start = span.start();
    let paths = catalog.tables().flat_map(|table| {
        let indexes = table.indexes().iter().map(|index| (index.name(), index.path()));
        indexes.chain([(table.name(), table.path())])
    });
    let paths = paths.filter(|(_, path)| claimed.is_none_or(|id| id == path.id()));
    let matching = paths.filter_map(|(name, path)| {
        let parts = path.layout().whole_parts(start);
        let known = path.layout().encode_prefix(&parts);
        // Several tables or indexes can match, because interleaved keys share a prefix. Prefer the
        // one that decodes the most bytes of the key, and then the one with the fewest key columns.
        let closeness = (known.len(), Reverse(path.parts().len()));
        (claimed.is_some() || start.starts_with(&known)).then_some((closeness, name, parts))
    });
    let (_, name, parts) = matching.max_by_key(|(closeness, ..)| *closeness)?;
    let parts: Vec<String> = parts.iter().map(Value::to_string).collect();
    let more = if let Span::Range(_) = span { "+" } else { "" };
    Some(format!("{name}({}{more})", parts.join(",")))
}
