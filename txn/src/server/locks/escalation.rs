//! Lets the locks of a large transaction grow into ranges, once memory is scarce (Z5, Z23).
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
use super::reaches::{Reach, Reaches, SPANS_BYTES_MAX};
use crate::plants;
use crate::sizes::Sizes;
use proto::claim::Claim;
use proto::keys::{Span, key_after};
use proto::layout::ROOT_PREFIX;
use proto::locking::Detail;
use proto::plant::has_fault;
use proto::{Key, KeyRange, TxnId};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// While memory is scarce, the locks of all tables escalate at this multiple of the limit for one.
const TABLES: usize = 5;
/// How many of a transaction's last locks a new range is compared with.
const NEIGHBOURS_MAX: usize = 32;

/// The limits of the ranges that may join a request.
pub struct Escalation<'a> {
    /// Beyond so many locks of a transaction, those of every table escalate.
    pub locks_max: usize,
    /// Whether the locks of the server exceed their budget. Otherwise only `locks_max` counts.
    pub is_scarce: bool,
    /// The parts of a range that the group holds.
    pub parts_of: &'a dyn Fn(&Span) -> Vec<Span>,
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
pub(super) fn family_of(key: &Key) -> Key {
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
        let ranges = self.ranges_for(txn, spans, detail, escalation);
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
        Escalation { locks_max, is_scarce, .. }: &Escalation<'_>,
    ) -> Vec<(Span, Claim)> {
        let Some(owner) = self.owners.get(&txn) else { return Vec::new() };
        let (held, Sizes { escalation_spans, portion_keys, .. }) = (owner.held.len(), self.sizes);
        let bytes = owner.bytes + spans.iter().map(|(span, _)| bytes_of(span)).sum::<usize>();
        let is_full = |more: usize| {
            let are_many = held + more > TABLES * escalation_spans || bytes > SPANS_BYTES_MAX;
            held + more > *locks_max || *is_scarce && are_many
        };
        let has_escalated = owner.reaches.as_ref().is_some_and(|of| of.has_escalated);
        let may_escalate = *is_scarce && held + spans.len() >= escalation_spans;
        if !has_escalated && !may_escalate && !is_full(spans.len()) {
            return Vec::new();
        }
        spans.retain(|(span, claim)| !self.keeps(txn, span, claim, detail));
        let is_full = is_full(spans.len());
        self.summarise(txn);
        let Some(reaches) = &mut self.owner(txn).reaches else { return Vec::new() };
        let mut wanted: BTreeMap<(Claim, Key), Reach> = BTreeMap::new();
        for (span, claim) in spans.iter() {
            wanted.entry(reaches.name(span, *claim, portion_keys)).or_default().add(span);
        }
        let mut ranges = Vec::new();
        for ((claim, table), Reach { spans, hull, .. }) in wanted {
            let reach = reaches.all.entry((claim, table)).or_default();
            let escalates = is_full
                || reach.escalated.is_some()
                || *is_scarce && reach.spans + spans >= escalation_spans;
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

    /// Whether the memory allows a request that may not wait. A range could meet the locks of others,
    /// so its locks never escalate.
    pub(in crate::server) fn can_stay_exact(
        &self,
        txn: TxnId,
        spans: &[(Span, Claim)],
        Escalation { locks_max, is_scarce, .. }: &Escalation<'_>,
    ) -> bool {
        let Some(owner) = self.owners.get(&txn) else { return true };
        let is_crowded = |span: &Span, claim: Claim| {
            let name = |of: &Reaches| of.name(span, claim, self.sizes.portion_keys);
            let reach = owner.reaches.as_ref().and_then(|of| of.all.get(&name(of)));
            *is_scarce && reach.is_some_and(|of| of.spans >= self.sizes.escalation_spans)
        };
        spans.iter().all(|(span, claim)| {
            owner.held.len() < *locks_max && !is_crowded(span, *claim)
                || self.holds(txn, span, claim)
        })
    }

    /// Finds a range of an escalated transaction that a new one continues. Returns its position
    /// among the owner's spans, and both ranges as one.
    pub(super) fn continued(&self, txn: TxnId, span: &Span, claim: Claim) -> Option<(usize, Span)> {
        let Span::Range(new) = span else { return None };
        let owner = self.owners.get(&txn).filter(|of| !of.grants.has(span))?;
        owner.reaches.as_ref().filter(|of| of.has_escalated)?;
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
