//! X1, X2, X10: no two transactions hold conflicting locks, and a prepared transaction holds its
//! write locks under every leader. (At the end of a run, the world checks that no locks are left.)

use crate::history::Violation;
use proto::TxnId;
use proto::command::PrepareRecord;
use proto::keys::Span;
use proto::stamp::{self, Stamps};
use std::collections::BTreeMap;
use txn::server::locks::{Held, LockReport, Mode};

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
    let held = report.spans.iter().flat_map(|of| {
        of.holders.iter().map(|holder| Held {
            span: of.span.clone(),
            txn: holder.txn,
            claim: holder.mode.claim(),
            immune: false,
        })
    });
    check_claims(&held.collect::<Vec<_>>(), prepared)
}

/// Like [`check`], for locks on columns (X17). A new leader restores whole keys, so the locks of two
/// prepared transactions may overlap (X20).
pub(crate) fn check_claims<'p>(
    held: &[Held],
    prepared: impl Iterator<Item = (&'p PrepareRecord, &'p [Stamps])>,
) -> Result<(), Violation> {
    for (index, one) in held.iter().enumerate() {
        if let Some(other) = held[index + 1..].iter().find(|other| excludes(one, other)) {
            let message = format!("{} and {} both hold {:?}", one.txn, other.txn, one.span);
            return Err(Violation::new("locks", "X1/X2", message));
        }
    }
    let mut exclusive: BTreeMap<TxnId, Vec<&Span>> = BTreeMap::new();
    for one in held.iter().filter(|one| Mode::of(&one.claim) == Mode::Exclusive) {
        exclusive.entry(one.txn).or_default().push(&one.span);
    }
    for (record, stamps) in prepared {
        check_recorded(held, record)?;
        let held = exclusive.get(&record.txn).map(Vec::as_slice).unwrap_or_default();
        let spans = stamp::spans(&record.writes, stamps, record.timestamp).zip(&record.writes);
        // Z25: these chunks share their lock.
        for (written, _) in spans.filter(|(_, of)| !proto::directory::names_coordinator(&of.key)) {
            if !held.iter().any(|span| span.overlaps(&written)) {
                let message = format!("{} is prepared but does not hold {written:?}", record.txn);
                return Err(Violation::new("locks", "X2/X10", message));
            }
        }
    }
    Ok(())
}

/// A new leader restores only what the record lists. So it must list each read of columns (X20).
fn check_recorded(held: &[Held], record: &PrepareRecord) -> Result<(), Violation> {
    let is_written = |span: &Span| matches!(span, Span::Key(key) if record.writes.iter().any(|write| write.key == key));
    let lists = |read: &Span, held: &Span| match (read, held) {
        (Span::Range(hull), Span::Range(range)) => hull.covers(range),
        (Span::Range(hull), Span::Key(key)) => hull.contains(key),
        (Span::Key(_), _) => read == held,
    };
    let mut own = held.iter().filter(|one| one.txn == record.txn && one.claim.path().is_some());
    let forgotten = own.find(|one| {
        Mode::of(&one.claim) == Mode::Shared
            && !record.reads.iter().any(|read| lists(read, &one.span))
            && !is_written(&one.span)
    });
    let Some(Held { txn, span, .. }) = forgotten else { return Ok(()) };
    Err(Violation::new("locks", "X20", format!("the prepare record of {txn} lacks {span:?}")))
}

fn excludes(a: &Held, b: &Held) -> bool {
    let is_restored = |held: &Held| held.immune && held.claim.path().is_none();
    let is_read_and_written = Mode::of(&a.claim) != Mode::of(&b.claim);
    a.txn != b.txn
        && a.claim.conflicts(&b.claim)
        && a.span.overlaps(&b.span)
        && !(is_restored(a) && is_restored(b) && is_read_and_written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::keys::Write;
    use proto::request::Age;
    use proto::{GroupId, Key};
    use truetime::Timestamp;
    use txn::server::locks::{HolderReport, SpanReport};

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
