//! Lets the locks of a large transaction grow into ranges (Z5).
//!
//! ```text
//!   held        ·  · ·   ·           many keys of one table, with one claim
//!   requested              ·  ·
//!   locked      ├─────────────┤      a later request extends the range
//! ```
//!
//! The ranges only join a request, before its own spans. So they wait and wound like any lock (X2),
//! and the spans then need no entries. Earlier locks stay, because their number is bounded.

use super::LockTable;
use crate::plants;
use proto::claim::Claim;
use proto::keys::{Span, key_after};
use proto::layout::ROOT_PREFIX;
use proto::locking::Detail;
use proto::plant::has_fault;
use proto::{Key, KeyRange, TxnId};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// All further locks escalate once the spans have this size. A prepare record lists them (Z3).
const SPANS_BYTES_MAX: usize = 4 << 20;
/// The locks are not counted while they are below this fraction of a limit.
const COUNTED_FROM: usize = 16;
/// How many of a transaction's last locks a new range is compared with.
const NEIGHBOURS_MAX: usize = 32;

/// The limits of the ranges that may join a request.
pub struct Escalation<'a> {
    /// Beyond so many locks of a transaction, those of every table escalate.
    pub locks_max: usize,
    /// The parts of a range that the group holds.
    pub parts_of: &'a dyn Fn(&Span) -> Vec<Span>,
}

/// The locks of a transaction, for each claim and table.
#[derive(Clone, Debug, Default)]
pub(super) struct Reaches {
    all: BTreeMap<(Claim, Key), Reach>,
    /// How many of the owner's spans are in `all`.
    counted: usize,
    has_escalated: bool,
}

#[derive(Clone, Debug, Default)]
struct Reach {
    spans: usize,
    hull: Option<KeyRange>,
    /// The range that was last requested in their place.
    escalated: Option<KeyRange>,
}

impl Reaches {
    /// Notes that the owner's span at this position is gone.
    pub fn forget_from(&mut self, position: usize) {
        if position < self.counted {
            *self = Reaches::default();
        }
    }
}

impl Reach {
    fn add(&mut self, span: &Span) {
        self.spans += 1;
        widen(self.hull.get_or_insert_with(|| range_of(span)), span);
    }
}

/// The keys of a span.
pub(in crate::server) fn range_of(span: &Span) -> KeyRange {
    match span {
        Span::Key(key) => KeyRange { start: key.clone(), end: key_after(key) },
        Span::Range(range) => range.clone(),
    }
}

/// Extends a range until it covers a span.
pub(crate) fn widen(hull: &mut KeyRange, span: &Span) {
    if matches!(span, Span::Key(key) if hull.contains(key)) {
        return;
    }
    let KeyRange { start, end } = range_of(span);
    if start < hull.start {
        hull.start = start;
    }
    if !hull.end.is_empty() && (end.is_empty() || end > hull.end) {
        hull.end = end;
    }
}

/// The start of a key that names its database and its root table or index.
pub(crate) fn table_of(key: &Key) -> Key {
    let length = if key.first().is_some_and(|first| *first >= 0x80) { 8 } else { 4 };
    key.slice(..key.len().min(length))
}

/// A shorter start, for keys that SQL has not written. It still keeps databases apart (U11).
fn family_of(key: &Key) -> Key {
    let is_prefix = key.starts_with(&[0x80]) || key.starts_with(&ROOT_PREFIX);
    key.slice(..key.len().min(if is_prefix { 4 } else { 1 }))
}

pub(super) fn bytes_of(span: &Span) -> usize {
    match span {
        Span::Key(key) => key.len(),
        Span::Range(range) => range.start.len() + range.end.len(),
    }
}

impl LockTable {
    /// Puts ranges before the spans of a request, if its transaction has many locks. Returns how many
    /// of the spans remain.
    pub(super) fn escalate(
        &mut self,
        txn: TxnId,
        spans: &mut Vec<(Span, Claim)>,
        detail: Detail,
        escalation: &Escalation<'_>,
        now: Timestamp,
    ) -> usize {
        let ranges = self.ranges_for(txn, spans, detail, escalation.locks_max);
        let own = spans.len();
        for (range, claim) in ranges {
            for part in (escalation.parts_of)(&range) {
                if has_fault(plants::ESCALATION_SKIPS_CONFLICTS) {
                    self.hold(txn, part.clone(), claim, now);
                }
                spans.insert(0, (part, claim));
            }
        }
        own
    }

    /// Returns the ranges to request before `spans`, and may remove spans that are held already.
    fn ranges_for(
        &mut self,
        txn: TxnId,
        spans: &mut Vec<(Span, Claim)>,
        detail: Detail,
        total_max: usize,
    ) -> Vec<(Span, Claim)> {
        let Some(owner) = self.owners.get(&txn) else { return Vec::new() };
        let (held, threshold) = (owner.held.len(), self.sizes.escalation_spans);
        let bytes = owner.bytes + spans.iter().map(|(span, _)| bytes_of(span)).sum::<usize>();
        if held + spans.len() <= threshold.min(total_max) / COUNTED_FROM && bytes <= SPANS_BYTES_MAX
        {
            return Vec::new();
        }
        spans.retain(|(span, claim)| !self.keeps(txn, span, claim, detail));
        let is_full = held + spans.len() > total_max || bytes > SPANS_BYTES_MAX;
        let has_too_many = |reaches: &Reaches| reaches.all.len() > self.sizes.portion_keys;
        let name = if is_full && has_too_many(&owner.reaches) { family_of } else { table_of };
        let mut wanted: BTreeMap<(Claim, Key), Reach> = BTreeMap::new();
        for (span, claim) in spans.iter() {
            wanted.entry((*claim, name(span.start()))).or_default().add(span);
        }
        let Some(reaches) = self.count_reaches(txn) else { return Vec::new() };
        let mut ranges = Vec::new();
        for ((claim, table), Reach { spans, hull, .. }) in wanted {
            let reach = reaches.all.entry((claim, table)).or_default();
            let escalates =
                is_full || reach.escalated.is_some() || reach.spans + spans >= threshold;
            let Some(mut hull) = hull.filter(|_| escalates) else { continue };
            for earlier in reach.hull.iter().chain(&reach.escalated) {
                widen(&mut hull, &Span::Range(earlier.clone()));
            }
            let new = match reach.escalated.replace(hull.clone()) {
                Some(before) => hull.without(&before),
                None => vec![hull],
            };
            ranges.extend(new.into_iter().map(|range| (Span::Range(range), claim)));
            reaches.has_escalated = true;
        }
        ranges
    }

    /// Counts the locks that a transaction has got since the last call.
    fn count_reaches(&mut self, txn: TxnId) -> Option<&mut Reaches> {
        let owner = self.owners.get_mut(&txn)?;
        let from = std::mem::replace(&mut owner.reaches.counted, owner.held.len());
        for span in &owner.held[from..] {
            for (claim, _) in self.held.get(span).into_iter().flat_map(|of| of.claims_of(txn)) {
                owner.reaches.all.entry((claim, table_of(span.start()))).or_default().add(span);
            }
        }
        Some(&mut owner.reaches)
    }

    /// Finds a range of an escalated transaction that a new one continues. Returns its position
    /// among the owner's spans, and both ranges as one.
    pub(super) fn continued(&self, txn: TxnId, span: &Span, claim: Claim) -> Option<(usize, Span)> {
        let Span::Range(new) = span else { return None };
        let owner =
            self.owners.get(&txn).filter(|of| of.reaches.has_escalated && !of.grants.has(span))?;
        let meets = |one: &KeyRange, next: &KeyRange| !one.end.is_empty() && one.end == next.start;
        let mut last = owner.held.iter().enumerate().rev().take(NEIGHBOURS_MAX);
        let (position, old) = last.find(|(_, held)| {
            matches!(held, Span::Range(old) if meets(old, new) || meets(new, old))
                && !owner.grants.has(held)
                && self.own_claims(txn, held).eq([claim])
        })?;
        let mut both = new.clone();
        widen(&mut both, old);
        let both = Span::Range(both);
        let is_new = self.own_claims(txn, &both).next().is_none();
        is_new.then_some((position, both))
    }
}
