//! The calls that the host answers, such as those of sequences and locks. A row that reaches one is
//! suspended, as for a subquery, and the host answers the calls of a whole batch together.

use crate::host::Host;
use crate::plan::node::{Call, Code};
use scalar::{Datum, IfLocked, Request};
use std::collections::BTreeMap;
use tables::Result;

/// One call for one row: the address of the call, and the seed of the row.
type Use = (usize, u64);

/// What the rows of a batch have asked of the host.
#[derive(Default)]
pub(super) struct Requests {
    answers: BTreeMap<Use, Datum>,
    /// The last number that each row has taken from each sequence.
    drawn: BTreeMap<(u64, i64), Datum>,
    /// The uses without an answer, in their order, and their arguments.
    open: BTreeMap<Request, (Vec<Use>, Vec<Vec<Datum>>)>,
    /// The kind of the first of them.
    first: Option<Request>,
    /// Whether a call depends on the earlier ones. The host then answers one at a time.
    pub is_in_order: bool,
}

impl Requests {
    /// Returns the result of a call for the row with this seed, or `None` if the row has to wait.
    pub(super) fn ask(&mut self, call: &Call, seed: u64, arguments: Vec<Datum>) -> Option<Datum> {
        let (request, own) = (call.function.request?, (std::ptr::from_ref(call).addr(), seed));
        if let Some(answer) = self.answers.get(&own) {
            return Some(answer.clone());
        }
        if call.function.is_strict && arguments.iter().any(Datum::is_null) {
            return Some(Datum::Null);
        }
        // The host knows only the number of the batch's last row.
        if let (Request::CurrentValue, [Datum::Int64(id)]) = (request, &arguments[..])
            && let Some(number) = self.drawn.get(&(seed, *id))
        {
            return Some(self.answers.entry(own).or_insert(number.clone()).clone());
        }
        let first = *self.first.get_or_insert(request);
        let is_advisory = |of| matches!(of, Request::AdvisoryLock { .. } | Request::AdvisoryUnlock);
        self.is_in_order |= matches!(request, Request::SetValue | Request::CurrentValue)
            || request != first && is_advisory(request);
        self.open.entry(request).or_default().extend([(own, arguments)]);
        None
    }

    pub(super) async fn answer(&mut self, host: &dyn Host) -> Result<()> {
        let first = self.first.take();
        self.open.retain(|request, _| !self.is_in_order || first == Some(*request));
        for (request, (uses, mut calls)) in std::mem::take(&mut self.open) {
            if self.is_in_order {
                calls.truncate(1);
            }
            for ((own, call), answer) in
                uses.into_iter().zip(&calls).zip(host.answer(request, &calls).await?)
            {
                if request == Request::NextValue {
                    self.drawn.insert((own.1, call[0].int()?), answer.clone());
                }
                self.answers.insert(own, answer);
            }
        }
        Ok(())
    }
}

/// Whether a condition keeps the rows that it can lock. It must not see rows beyond a `LIMIT`.
pub(super) fn tries_locks(condition: &Code) -> bool {
    match condition {
        Code::Call(call) => matches!(
            call.function.request,
            Some(Request::LockRow(IfLocked::Skip) | Request::AdvisoryLock { .. })
        ),
        Code::And(all) | Code::All(all) => all.iter().any(tries_locks),
        _ => false,
    }
}

/// Whether it is the condition of `SKIP LOCKED`.
pub(super) fn skips_rows(condition: &Code) -> bool {
    match condition {
        Code::Call(call) => call.function.request == Some(Request::LockRow(IfLocked::Skip)),
        Code::And(all) | Code::All(all) => all.iter().all(skips_rows),
        _ => false,
    }
}
