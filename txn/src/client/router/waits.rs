//! Tells a request that waits from one that is lost (Z10, Z19).

use super::Router;
use super::lookout::Lookout;
use futures::future::{self, BoxFuture, Either};
use proto::operation::{Call, Operation, Question};
use proto::{Error, GroupId, NodeId};
use std::pin::pin;

/// The question may take this fraction of the time of a request. It waits for nothing.
const QUESTION_FRACTION: u32 = 2;

impl Router {
    /// Asks a leader whether an unanswered operation waits. Returns the question if it does.
    pub(super) fn confirm_wait<'a>(
        &'a self,
        node: NodeId,
        group: GroupId,
        operation: &'a Operation,
        lookout: &'a mut Lookout<'_>,
    ) -> BoxFuture<'a, Option<Question>> {
        Box::pin(async move {
            let question = match operation {
                Operation::Read(_) | Operation::Stage(_) => Question::Waits(operation.txn()?),
                Operation::Snapshot { .. } => Question::Unstages,
                _ => return None,
            };
            let (now, timeout) =
                (self.clock.now().ok()?.latest(), self.time_to_answer(0) / QUESTION_FRACTION);
            if !lookout.has_seen_lead(node, now.minus(self.time_to_answer(0))) {
                return None; // a question would only delay the search for the next leader
            }
            let (generation, operation) = (self.generation(group), Operation::Ask(question));
            let call = Call {
                group,
                generation,
                ballot: None,
                deadline: now.plus(timeout),
                onward: None,
                operation,
            };
            match future::select(
                pin!(self.attempt(node, call, timeout)),
                pin!(lookout.successor(node, now)),
            )
            .await
            {
                Either::Left((Some(Ok(_)), _)) => Some(question),
                _ => None,
            }
        })
    }
}

/// The error for a confirmed wait that has outlasted a time-out.
pub(super) fn too_long(group: GroupId, question: Question) -> Error {
    Error::DeadlineExceeded(match question {
        Question::Waits(_) => format!("another transaction still holds a lock in {group}"),
        _ => format!("{group} is still writing the rows of a large commit"),
    })
}
