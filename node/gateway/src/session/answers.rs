//! The answers to a transaction's DML requests. A client repeats a request if its answer was lost,
//! and the request must not run twice.
//!
//! A request is a repetition only if both its sequence number and its content are those of an
//! earlier request. The call id is not enough, because some clients send one id with all
//! statements. New requests run in order of arrival, because concurrent requests can overtake each
//! other.

use crate::convert::failure;
use crate::data::results::{Head, Pages, weight};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::ExecuteBatchDmlResponse;
use prost::Message;
use sql::Row;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tonic::Status;

/// The size of the answers that a transaction keeps, apart from the newest one.
const BYTES_MAX: usize = 16 << 20;
/// The approximate size of an answer without rows and messages.
const BYTES_EACH: usize = 512;
/// The number of rows that are copied out of an answer at a time.
const PAGE_ROWS: usize = 16;

/// The identity of a DML request within its transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Change {
    /// The sequence number, or 0 if the client does not number its requests.
    pub number: i64,
    /// A digest of the statements and their parameters.
    digest: u64,
    /// The call id, which distinguishes requests without a number.
    call: Option<String>,
}

impl Change {
    pub fn new(number: i64, digest: u64, call: Option<String>) -> Change {
        Change { number, digest, call: call.filter(|_| number == 0) }
    }

    /// Whether only the content identifies the request.
    fn is_anonymous(&self) -> bool {
        self.number == 0 && self.call.is_none()
    }
}

/// The answer to a DML request.
#[derive(Clone)]
pub(crate) enum Answer {
    One(Arc<Changed>),
    Batch(ExecuteBatchDmlResponse),
    Failed(Status),
}

impl Answer {
    fn bytes(&self) -> usize {
        let content = match self {
            Answer::One(one) => {
                one.head.metadata.encoded_len() + one.rows.iter().map(weight).sum::<usize>()
            }
            Answer::Batch(batch) => batch.encoded_len(),
            Answer::Failed(status) => status.message().len(),
        };
        BYTES_EACH + content
    }
}

/// The result of a DML statement, with the rows of `THEN RETURN`.
pub(crate) struct Changed {
    pub head: Head,
    pub rows: Vec<Row>,
}

impl Changed {
    pub fn pages(&self) -> impl Pages + '_ {
        self.rows.chunks(PAGE_ROWS)
    }
}

impl Pages for std::slice::Chunks<'_, Row> {
    async fn next(&mut self) -> Result<Option<Vec<Row>>, Status> {
        Ok(Iterator::next(self).map(<[Row]>::to_vec))
    }
}

/// The answers that one transaction has given.
#[derive(Default)]
pub(crate) struct Answers {
    kept: BTreeMap<Change, Answer>,
    /// The keys of `kept`, oldest first.
    order: VecDeque<Change>,
    bytes: usize,
    /// The highest sequence number whose answer is no longer kept.
    forgotten: Option<i64>,
}

impl Answers {
    /// Returns the answer if the request is a repetition, and `None` if it is new. `is_resumed`
    /// says that the request has a resume token, so it has certainly run.
    ///
    /// # Errors
    /// `ABORTED` if the request may have run, but its answer is not kept. `INVALID_ARGUMENT` if a
    /// different request has succeeded under this sequence number.
    pub fn find(&self, change: &Change, is_resumed: bool) -> Result<Option<Answer>, Status> {
        if let Some(answer) = self.kept.get(change) {
            return Ok(Some(answer.clone()));
        }
        let number = change.number;
        if is_resumed || (number != 0 && Some(number) <= self.forgotten) {
            return Err(failure::aborted("The answer to the repeated request is no longer kept"));
        }
        let from = self.kept.range(Change { number, ..Change::default() }..);
        let mut same = from.take_while(|(known, _)| number != 0 && known.number == number);
        if same.any(|(_, answer)| !matches!(answer, Answer::Failed(_))) {
            let message =
                format!("Sequence number {number} was already used by a different request");
            return Err(failure::invalid(message));
        }
        Ok(None)
    }

    /// Keeps the answer to a new request.
    pub fn add(&mut self, change: Change, answer: Answer) {
        // An equal request that follows other requests is not a repetition.
        if let Some(last) = self.order.pop_back_if(|last| last.is_anonymous()) {
            self.remove(&last);
        }
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.forgotten = self.forgotten.max(Some(oldest.number));
            self.remove(&oldest);
        }
        self.bytes += answer.bytes();
        self.order.push_back(change.clone());
        self.kept.insert(change, answer);
    }

    fn remove(&mut self, change: &Change) {
        self.bytes -= self.kept.remove(change).map_or(0, |answer| answer.bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic::Code;

    fn change(number: i64, digest: u64, call: Option<&str>) -> Change {
        Change::new(number, digest, call.map(str::to_owned))
    }

    /// Returns whether the request is a repetition, and keeps its answer if it is new.
    fn send(answers: &mut Answers, change: Change) -> Result<bool, Code> {
        let found = answers.find(&change, false).map_err(|status| status.code())?;
        if found.is_none() {
            answers.add(change, Answer::Batch(ExecuteBatchDmlResponse::default()));
        }
        Ok(found.is_some())
    }

    #[test]
    fn a_repetition_has_the_same_number_and_content() {
        let answers = &mut Answers::default();
        assert_eq!(send(answers, change(3, 7, Some("a"))), Ok(false));
        assert_eq!(send(answers, change(4, 7, Some("a"))), Ok(false), "one id for all calls");
        assert_eq!(send(answers, change(1, 8, Some("a"))), Ok(false), "it was overtaken");
        assert_eq!(send(answers, change(3, 7, Some("b"))), Ok(true));
        assert_eq!(send(answers, change(3, 8, Some("a"))), Err(Code::InvalidArgument));
    }

    #[test]
    fn requests_without_numbers_differ_by_call_or_by_order() {
        let answers = &mut Answers::default();
        assert_eq!(send(answers, change(0, 7, Some("a"))), Ok(false));
        assert_eq!(send(answers, change(0, 7, Some("b"))), Ok(false));
        assert_eq!(send(answers, change(0, 8, Some("b"))), Ok(false));
        assert_eq!(send(answers, change(0, 7, Some("a"))), Ok(true));
        assert_eq!(send(answers, change(0, 7, None)), Ok(false));
        assert_eq!(send(answers, change(0, 7, None)), Ok(true));
        assert_eq!(send(answers, change(0, 8, None)), Ok(false));
        assert_eq!(send(answers, change(0, 7, None)), Ok(false));
    }

    #[test]
    fn a_request_whose_answer_is_forgotten_does_not_run_again() {
        let answers = &mut Answers::default();
        let count = i64::try_from(2 * BYTES_MAX / BYTES_EACH).expect("small");
        for number in 1..=count {
            assert_eq!(send(answers, change(number, 7, None)), Ok(false));
        }
        assert!(answers.bytes <= BYTES_MAX + BYTES_EACH);
        assert_eq!(send(answers, change(1, 7, None)), Err(Code::Aborted));
        assert_eq!(send(answers, change(count, 7, None)), Ok(true));
        let resumed = answers.find(&change(count + 1, 7, None), true);
        assert_eq!(resumed.err().map(|status| status.code()), Some(Code::Aborted));
    }
}
