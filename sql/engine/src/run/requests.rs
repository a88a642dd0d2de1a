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
    /// The uses without an answer, in their order, and their arguments.
    open: BTreeMap<Request, (Vec<Use>, Vec<Vec<Datum>>)>,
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
        self.open.entry(request).or_default().extend([(own, arguments)]);
        None
    }

    pub(super) async fn answer(&mut self, host: &dyn Host) -> Result<()> {
        for (request, (uses, calls)) in std::mem::take(&mut self.open) {
            self.answers.extend(uses.into_iter().zip(host.answer(request, &calls).await?));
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
