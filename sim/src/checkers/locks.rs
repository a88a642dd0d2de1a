//! X1, X2, X10: no two transactions hold conflicting locks, and a prepared transaction holds its
//! write locks under every leader. (At the end of a run, the world checks that no locks are left.)

use crate::history::Violation;
use proto::TxnId;
use proto::command::PrepareRecord;
use proto::keys::Span;
use proto::stamp::{self, Stamps};
use std::collections::BTreeMap;
use txn::server::locks::{HolderReport, LockReport, Mode};

/// Checks a group leader's lock table. `prepared` yields the prepared transactions whose decision
/// has not been chosen yet. Each comes with its stamps, which are the positions in its writes that
/// receive the commit timestamp.
///
/// # Errors
/// The violation, if there is one.
pub fn check<'p>(
    report: &LockReport,
    prepared: impl Iterator<Item = (&'p PrepareRecord, &'p [Stamps])>,
) -> Result<(), Violation> {
    let holders = || {
        let spans = report.spans.iter();
        spans.flat_map(|span| span.holders.iter().map(move |holder| (&span.span, holder)))
    };
    for (index, (span, holder)) in holders().enumerate() {
        let others = holders().skip(index + 1);
        let mut in_conflict =
            others.filter(|(at, other)| excludes(holder, other) && at.overlaps(span));
        if let Some((_, other)) = in_conflict.next() {
            let message = format!("{} and {} both hold {span:?}", holder.txn, other.txn);
            return Err(Violation::new("locks", "X1/X2", message));
        }
    }
    let mut exclusive: BTreeMap<TxnId, Vec<&Span>> = BTreeMap::new();
    for (span, holder) in holders().filter(|(_, holder)| holder.mode == Mode::Exclusive) {
        exclusive.entry(holder.txn).or_default().push(span);
    }
    for (record, stamps) in prepared {
        let held = exclusive.get(&record.txn).map(Vec::as_slice).unwrap_or_default();
        for written in stamp::spans(&record.writes, stamps, record.timestamp) {
            if !held.iter().any(|span| span.overlaps(&written)) {
                let message = format!("{} is prepared but does not hold {written:?}", record.txn);
                return Err(Violation::new("locks", "X2/X10", message));
            }
        }
    }
    Ok(())
}

fn excludes(a: &HolderReport, b: &HolderReport) -> bool {
    a.txn != b.txn && (a.mode != b.mode || a.mode == Mode::Exclusive)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::keys::Write;
    use proto::request::Age;
    use proto::{GroupId, Key};
    use truetime::Timestamp;
    use txn::server::locks::SpanReport;

    fn held(holders: &[(u64, Mode)]) -> LockReport {
        let holder = |(seq, mode): &(u64, Mode)| HolderReport {
            txn: TxnId { client: 1, seq: *seq },
            age: Age::default(),
            mode: *mode,
            since: Timestamp::MIN,
            immune: false,
        };
        let span = Span::Key(Key::from_static(b"k"));
        let holders = holders.iter().map(holder).collect();
        let spans = vec![SpanReport { span, holders, waiters: Vec::new() }];
        LockReport { spans, ..LockReport::default() }
    }

    #[test]
    fn catches_two_that_exclude_each_other() {
        use Mode::{Append, Exclusive, Shared};
        let none = || std::iter::empty();
        assert!(check(&held(&[(1, Shared), (2, Shared)]), none()).is_ok());
        assert!(check(&held(&[(1, Append), (2, Append)]), none()).is_ok());
        assert!(check(&held(&[(1, Append), (2, Shared)]), none()).is_err());
        assert!(check(&held(&[(1, Exclusive)]), none()).is_ok());
        let both = check(&held(&[(1, Shared), (2, Exclusive)]), none());
        assert_eq!(both.unwrap_err().checker, "locks");
    }

    #[test]
    fn catches_a_prepared_one_without_its_locks() {
        let record = PrepareRecord {
            txn: TxnId { client: 1, seq: 1 },
            age: Age::default(),
            timestamp: Timestamp::MIN,
            coordinator: GroupId(1),
            writes: vec![Write { key: Key::from_static(b"k"), value: None }],
            reads: Vec::new(),
            handover: None,
        };
        let prepared = || std::iter::once((&record, &[][..]));
        assert!(check(&held(&[(1, Mode::Exclusive)]), prepared()).is_ok());
        assert!(check(&held(&[(1, Mode::Shared)]), prepared()).is_err());
        assert!(check(&held(&[]), prepared()).is_err());
    }
}
