//! A displayable view of the lock table: holders, waiting requests, and what each request is
//! waiting for.

use super::by_claim::ByClaim;
use super::{LockTable, Mode, Rank};
use proto::claim::Claim;
use proto::keys::Span;
use proto::locks::{Lock, Locks};
use proto::request::Age;
use proto::{KeyRange, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use truetime::Timestamp;

/// The maximum number of waiting requests reported per span.
const WAITERS_MAX: usize = 100;
/// The maximum number of blocking transactions reported per request.
const BLOCKERS_MAX: usize = 100;

/// A point-in-time view of a lock table. Prints one line per holder and per waiting request,
/// followed by a line of totals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockReport {
    /// The number of transactions that hold locks or wait for them.
    pub transactions: usize,
    /// The number of waiting requests.
    pub waiting: usize,
    /// The spans that are locked or waited for, sorted by start key.
    pub spans: Vec<SpanReport>,
    /// The number of locked or awaited spans that are not in `spans`.
    pub omitted: usize,
}

/// One span with its holders and waiting requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpanReport {
    /// The key or the range.
    pub span: Span,
    /// The transactions that hold the span.
    pub holders: Vec<HolderReport>,
    /// Up to 100 requests waiting for the span, in the order in which they will be granted.
    pub waiters: Vec<WaiterReport>,
}

/// A transaction that holds a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HolderReport {
    /// The attempt.
    pub txn: TxnId,
    /// The transaction's age.
    pub age: Age,
    /// The lock mode. A lock on some columns has the weakest mode that covers it.
    pub mode: Mode,
    /// The leader's `now().latest` when the transaction acquired this lock, or when the leader took
    /// over.
    pub since: Timestamp,
    /// Whether the transaction is prepared, validated (X6) or being decided. If so, it is never
    /// wounded (X2).
    pub immune: bool,
}

/// A request that is waiting for a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaiterReport {
    /// The attempt.
    pub txn: TxnId,
    /// The transaction's age.
    pub age: Age,
    /// The mode that the transaction requests.
    pub mode: Mode,
    /// The leader's `now().latest` when the request started waiting for this span.
    pub since: Timestamp,
    /// Up to 100 transactions that block the request. These are holders, and older transactions
    /// waiting in a conflicting mode.
    pub blocked_by: BTreeSet<TxnId>,
}

/// One claim that a transaction holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The key or the range.
    pub span: Span,
    /// The attempt.
    pub txn: TxnId,
    /// What the lock protects.
    pub claim: Claim,
    /// As in [`HolderReport::immune`].
    pub immune: bool,
}

impl LockTable {
    /// Lists holders and waiting requests for at most `spans_max` spans.
    ///
    /// ```
    /// # use proto::{Key, TxnId, keys::Span, request::Age};
    /// # use truetime::Timestamp;
    /// # use txn::server::locks::{Changes, LockTable, Mode};
    /// # let (mut table, mut changes) = (LockTable::default(), Changes::default());
    /// # let txn = TxnId { client: 1, seq: 1 };
    /// # let age = Age { start: Timestamp::from_micros(1), first: txn };
    /// # let wanted = vec![(Span::Key(Key::from_static(b"apple")), Mode::Exclusive)];
    /// table.request(1, txn, age, wanted, Timestamp::from_micros(7), &mut changes);
    /// let report = table.report(100);
    /// assert_eq!(report.spans[0].holders[0].since, Timestamp::from_micros(7));
    /// assert!(report.to_string().starts_with("apple: t1.1 holds it, exclusive"));
    /// ```
    pub fn report(&self, spans_max: usize) -> LockReport {
        let mut spans: BTreeMap<(Vec<u8>, Span), SpanReport> = BTreeMap::new();
        let held = self
            .held
            .iter()
            .filter(|(_, holders)| self.has_owner(holders))
            .map(|(place, _)| place.span());
        let awaited = self.queues.iter().map(|(place, _)| place.span());
        let all: BTreeSet<Span> = held.chain(awaited).collect();
        let omitted = all.len().saturating_sub(spans_max);
        for span in all.into_iter().take(spans_max) {
            let report = SpanReport {
                holders: self.holders(&span).into_iter().map(|(holder, _)| holder).collect(),
                waiters: self
                    .waiters(&span, WAITERS_MAX)
                    .into_iter()
                    .map(|(waiter, _)| waiter)
                    .collect(),
                span: span.clone(),
            };
            spans.insert((span.start().to_vec(), span), report);
        }
        LockReport {
            transactions: self.transactions(),
            waiting: self.waiting(),
            spans: spans.into_values().collect(),
            omitted,
        }
    }

    /// The claims on at most `spans_max` spans.
    pub(in crate::server) fn claims(&self, spans_max: usize) -> Vec<Held> {
        let all = self
            .held
            .iter()
            .filter(|(_, holders)| self.has_owner(holders))
            .take(spans_max)
            .flat_map(|(place, holders)| {
                holders.iter().map(move |(txn, claim, _)| (place.span(), *txn, claim))
            });
        all.filter_map(|(span, txn, claim)| {
            Some(Held { span, txn, claim, immune: self.owners.get(&txn)?.immune })
        })
        .collect()
    }

    fn has_owner(&self, holders: &ByClaim<TxnId, Timestamp>) -> bool {
        holders.iter().any(|(txn, ..)| self.knows(*txn))
    }

    /// Lists the locks in a range and the requests waiting for them, for at most `spans_max` spans.
    /// Spans that are waited for are never left out in favour of others. Also lists the longest
    /// waits in the range during the last two hours.
    pub fn list(&self, range: &KeyRange, spans_max: usize) -> Locks {
        self.list_as(range, spans_max, |claim| Mode::of(claim).name().into())
    }

    /// Like [`list`](Self::list). `mode` gives the text for a claim.
    pub(in crate::server) fn list_as(
        &self,
        range: &KeyRange,
        spans_max: usize,
        mode: fn(&Claim) -> String,
    ) -> Locks {
        let range_span = Span::Range(range.clone());
        // Keys and ranges are each listed in ascending order. So it is enough to take `spans_max`
        // keys and `spans_max` ranges, sort them together, and keep the first `spans_max`.
        let held = self.held.first_overlapping(&range_span, spans_max);
        let held = held.map(|(place, _)| place.span());
        let awaited = self.queues.first_overlapping(&range_span, spans_max);
        let awaited = awaited.map(|(place, _)| place.span());
        let mut spans: Vec<Span> =
            held.chain(awaited).collect::<BTreeSet<_>>().into_iter().collect();
        spans.sort_by_cached_key(|span| (self.queues.get(span).is_none(), span.start().clone()));
        spans.truncate(spans_max);
        spans.sort_by(|a, b| a.start().cmp(b.start()));
        let mut present = Vec::new();
        for span in &spans {
            let lock = |txn, claim, since, blocked_by: BTreeSet<TxnId>| Lock {
                span: span.clone(),
                txn,
                mode: mode(&claim),
                since,
                blocked_by: blocked_by.into_iter().collect(),
            };
            for (HolderReport { txn, since, .. }, claim) in self.holders(span) {
                present.push(lock(txn, claim, since, BTreeSet::new()));
            }
            // A deadlock may pass through any of them (G49).
            for (WaiterReport { txn, since, blocked_by, .. }, claim) in
                self.waiters(span, usize::MAX)
            {
                present.push(lock(txn, claim, since, blocked_by));
            }
        }
        Locks { present, past: self.waits.within(range) }
    }

    fn holders(&self, span: &Span) -> Vec<(HolderReport, Claim)> {
        let holders = self.held.get(span).into_iter().flat_map(|holders| holders.iter());
        let report = |(txn, claim, since): (&TxnId, Claim, &Timestamp)| {
            let owner = &self.owners[txn];
            let age = owner.who.age;
            let immune = owner.immune;
            (HolderReport { txn: *txn, age, mode: Mode::of(&claim), since: *since, immune }, claim)
        };
        let mut reports: Vec<_> =
            holders.filter(|(txn, ..)| self.knows(**txn)).map(report).collect();
        reports.sort_by_key(|(holder, _)| holder.txn);
        reports
    }

    /// At most `max` requests. Only the first ones name all that they queue behind.
    fn waiters(&self, span: &Span, max: usize) -> Vec<(WaiterReport, Claim)> {
        let groups = self.queues.get(span).into_iter().flat_map(|queue| queue.groups());
        let first: BTreeSet<(Rank, Claim)> = groups
            .flat_map(|(claim, group)| group.keys().take(max).map(|rank| (*rank, *claim)))
            .collect();
        let report = |(place, (rank, claim)): (usize, (Rank, Claim))| {
            let txn = rank.who.txn();
            let holders = self.blockers(Some(txn), span, claim).into_iter();
            let is_early = place < WAITERS_MAX;
            let mut blocked_by =
                BTreeSet::from_iter(holders.take(if is_early { max } else { BLOCKERS_MAX }));
            let room = (if is_early { BLOCKERS_MAX } else { 1 }).saturating_sub(blocked_by.len());
            blocked_by.extend(self.ahead_of(rank.who, span, claim).take(room));
            let since = self.waiting[&rank.ticket].since;
            (
                WaiterReport { txn, age: rank.who.age, mode: Mode::of(&claim), since, blocked_by },
                claim,
            )
        };
        first.into_iter().take(max).enumerate().map(report).collect()
    }
}

impl fmt::Display for LockReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for SpanReport { span, holders, waiters } in &self.spans {
            let name = name(span);
            for HolderReport { txn, mode, since, immune, .. } in holders {
                let immune = if *immune { ", never wounded" } else { "" };
                writeln!(f, "{name}: {txn} holds it, {} since {since}{immune}", mode.name())?;
            }
            for WaiterReport { txn, mode, since, blocked_by, .. } in waiters {
                let blocked_by: Vec<String> = blocked_by.iter().map(TxnId::to_string).collect();
                let blocked_by = blocked_by.join(", ");
                let mode = mode.name();
                writeln!(f, "{name}: {txn} waits for it, {mode} since {since}, for {blocked_by}")?;
            }
        }
        write!(f, "transactions: {}, waiting: {}", self.transactions, self.waiting)?;
        match self.omitted {
            0 => Ok(()),
            omitted => write!(f, ", more spans: {omitted}"),
        }
    }
}

/// Formats a span: `a` for a key, `[a, c)` for a range, and `[a, …)` for an unbounded range.
fn name(span: &Span) -> String {
    match span {
        Span::Key(key) => key.escape_ascii().to_string(),
        Span::Range(range) if range.end.is_empty() => {
            format!("[{}, …)", range.start.escape_ascii())
        }
        Span::Range(range) => {
            format!("[{}, {})", range.start.escape_ascii(), range.end.escape_ascii())
        }
    }
}
