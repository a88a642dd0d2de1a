//! How long transactions have waited for locks.

use super::LockTable;
use crate::histogram::Histogram;
use crate::minutes::{Minutes, add_to_largest};
use proto::KeyRange;
use proto::keys::Span;
use proto::locks::Wait;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// How many keys and ranges are kept per minute. Those with the longest waits are kept.
const SPANS_MAX: usize = 20;

/// The lock waits in the last two hours.
#[derive(Debug, Default)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub(super) struct Waits {
    minutes: Minutes<BTreeMap<Span, u64>>,
    /// The waits that the manager has not counted yet.
    pub uncounted: Option<Box<Histogram>>,
}

impl LockTable {
    /// Returns the waits that have ended since the last call.
    pub(crate) fn take_waits(&mut self) -> Option<Box<Histogram>> {
        self.waits.uncounted.take()
    }
}

impl Waits {
    /// Adds a wait that ends now.
    pub fn add(&mut self, now: Timestamp, since: Timestamp, span: &Span) {
        let waited_us = now.micros().saturating_sub(since.micros());
        add_to_largest(self.minutes.at(now), SPANS_MAX, span.clone(), waited_us);
        self.uncounted.get_or_insert_default().record(waited_us);
    }

    /// Returns the waits for keys in `range`.
    pub fn within(&self, range: &KeyRange) -> Vec<Wait> {
        let range = Span::Range(range.clone());
        let all = self.minutes.iter().flat_map(|(until, spans)| {
            spans.iter().map(move |(span, waited_us)| (until, span, *waited_us))
        });
        let inside = all.filter(|(_, span, _)| span.overlaps(&range));
        let wait = |(until, span, waited_us): (Timestamp, &Span, u64)| Wait {
            until,
            span: span.clone(),
            waited_us,
        };
        inside.map(wait).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::Key;

    #[test]
    fn waits_for_a_range_are_found() {
        let at = Timestamp::from_micros;
        let key = |byte: u8| Span::Key(Key::from(vec![byte]));
        let mut waits = Waits::default();
        for (byte, since) in [(1, 1_000), (2, 900), (2, 700)] {
            waits.add(at(1_100), at(since), &key(byte));
        }
        let found = waits.within(&KeyRange::prefix(&[2]));
        assert_eq!(found, [Wait { until: at(60_000_000), span: key(2), waited_us: 600 }]);
        assert_eq!(waits.within(&KeyRange::all()).len(), 2);
    }
}
