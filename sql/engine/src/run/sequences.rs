//! The calls of sequence functions. A row that reaches one is suspended, as for a subquery, and the
//! host answers the calls of a whole batch together.

use crate::host::Host;
use crate::plan::node::Call;
use scalar::Datum;
use scalar::functions::sequences::{COUNTER, NEXT_VALUE};
use std::collections::BTreeMap;
use tables::Error;
use tables::Result;

/// One call for one row: the address of the call, and the seed of the row.
type Use = (usize, u64);

/// What the rows of a batch have asked of sequences.
#[derive(Default)]
pub(super) struct Requests {
    answers: BTreeMap<Use, Datum>,
    /// The uses without an answer, in their order, by the sequence and by whether they take a number.
    open: BTreeMap<(u32, bool), Vec<Use>>,
}

impl Requests {
    /// Whether the host answers the call.
    pub(super) fn include(call: &Call) -> bool {
        *call.function == NEXT_VALUE || *call.function == COUNTER
    }

    /// Returns the result of a call for the row with this seed, or `None` if the row has to wait.
    pub(super) fn ask(&mut self, call: &Call, seed: u64, id: &Datum) -> Result<Option<Datum>> {
        let request = (std::ptr::from_ref(call).addr(), seed);
        if let Some(answer) = self.answers.get(&request) {
            return Ok(Some(answer.clone()));
        }
        let id = u32::try_from(id.int()?).map_err(|_| Error::internal("invalid sequence id"))?;
        self.open.entry((id, *call.function == NEXT_VALUE)).or_default().push(request);
        Ok(None)
    }

    pub(super) async fn answer(&mut self, host: &dyn Host) -> Result<()> {
        for ((id, takes_numbers), uses) in std::mem::take(&mut self.open) {
            let values: Vec<Datum> = if takes_numbers {
                host.numbers(id, uses.len()).await?.into_iter().map(Datum::Int64).collect()
            } else {
                vec![host.counter(id).await?.map_or(Datum::Null, Datum::Int64); uses.len()]
            };
            self.answers.extend(uses.into_iter().zip(values));
        }
        Ok(())
    }
}
